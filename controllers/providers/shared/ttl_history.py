"""Track how long resolvers may still cache the addresses that a zone no longer serves.

A RecordWithdrawal must wait until an address has left the caches, but the record with its TTL is gone by then. Suppose
that `www` had 192.0.2.1 with a TTL of 600 seconds, and is changed at 12:00. The history stores that TTL, and that the
address may be cached until 12:15: the TTL plus five minutes for the change to reach all name servers.
"""

import re
from collections.abc import Iterable
from datetime import datetime
from typing import Annotated, Final, NamedTuple

from pydantic import Field

from lib.base.model import Model
from lib.zonemodel.records import MAX_TTL_S, RecordType
from lib.zonemodel.records.address import format_address

ANY_ADDRESS: Final = "*"
BINDING_TYPES: Final = (RecordType.HTTPS, RecordType.SVCB)
RESOLVING_TYPES: Final = frozenset({RecordType.A, RecordType.AAAA, RecordType.CNAME, RecordType.DNAME, *BINDING_TYPES})
MAX_ADDRESSES: Final = 64
ROLLOUT_MARGIN_S: Final = 300
"""How long a name server is assumed to keep serving a record after it was replaced."""
DEFAULT_UNKNOWN_TTL_S: Final = 3600

UnknownTTL = Annotated[
    int,
    Field(
        alias="unknownTTL",
        ge=0,
        le=MAX_TTL_S,
        description="TTL in seconds that a RecordWithdrawal assumes for records that dns-api did not see. Defaults to 3600.",
    ),
]


def address_hints(record: str) -> list[str]:
    """Return the ipv4hint and ipv6hint addresses in the canonical text of an SVCB or HTTPS record."""
    params = re.findall(r' ([\w-]+)="((?:[^"\\]|\\.)*)"', record)
    hints = (each for key, value in params if key in ("ipv4hint", "ipv6hint") for each in value.split(","))
    return [format_address(each) for each in hints if each]


class Expiry(NamedTuple):
    ttl_s: int = 0
    until_s: int = 0

    def merge(self, other: Expiry) -> Expiry:
        return Expiry(max(self.ttl_s, other.ttl_s), max(self.until_s, other.until_s))


class TtlHistory(Model):
    """For each address that a zone has stopped serving, the address's TTL and the time until which it may be cached.

    Addresses that were removed before `since_s` may be missing. All times are Unix times.
    """

    since_s: int = 0
    expiries: dict[str, Expiry] = Field(default_factory=dict)

    def retire(self, replaced: Iterable[tuple[str, int]], now: datetime) -> TtlHistory:
        """Return a history that also has the `replaced` pairs of address and TTL, which the zone stops serving now.

        Expired entries are dropped. If more than MAX_ADDRESSES remain, the entries that expire first are merged into
        one entry, ANY_ADDRESS, which applies to every address.
        """
        now_s = int(now.timestamp())
        expiries = {address: each for address, each in self.expiries.items() if each.until_s > now_s}
        # Sort, because `replaced` can be a set, and the same history must always be serialized to the same text.
        for address, ttl_s in sorted(replaced):
            expiries[address] = Expiry(ttl_s, now_s + ttl_s + ROLLOUT_MARGIN_S).merge(expiries.get(address, Expiry()))
        for address in sorted(expiries.keys() - {ANY_ADDRESS}, key=lambda each: expiries[each].until_s)[
            :-MAX_ADDRESSES
        ]:
            expiries[ANY_ADDRESS] = expiries.pop(address).merge(expiries.get(ANY_ADDRESS, Expiry()))
        return TtlHistory(since_s=self.since_s, expiries=expiries)

    def remaining_s(self, address: str, now: datetime, unknown_ttl_s: int = 0) -> int:
        """Return for how many more seconds resolvers may cache an address that the zone no longer serves.

        An address without an entry may have been served until the history began, at `since_s`. It is assumed to have
        had the TTL `unknown_ttl_s`. The result never exceeds the TTL, even during the margin of ROLLOUT_MARGIN_S.
        """
        unknown = Expiry(unknown_ttl_s, self.since_s + unknown_ttl_s)
        expiries = (self.expiries.get(address, unknown), self.expiries.get(ANY_ADDRESS, Expiry()))
        return max(0, *(min(each.ttl_s, each.until_s - int(now.timestamp())) for each in expiries))
