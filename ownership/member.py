"""Members: the individual records of a record set, identified by type and data but not TTL."""

import hashlib
import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Final

from lib.zonemodel.records import RecordBodies, RecordType, record_values
from lib.zonemodel.records.model import NotTextError, normalize_name
from ownership.errors import FormatError

MemberType = RecordType
"""A marker can describe a record of any type."""
PROXIED: Final = "proxied"
"""The substitute for the value of a proxied record. A hash would not do, because all IPv4 addresses can be tried."""
MAX_EXACT_OCTETS: Final = 800
"""A longer value is replaced by a digest. Up to this size, any entry fits in the smallest page that a service allows."""
SUBSTITUTE: Final = re.compile(rf"({PROXIED}|sha256:[0-9a-f]{{32}})\Z")
_SET_TAG_DIGITS: Final = 16
_ALPN: Final = re.compile(r'(?:^| )alpn="([\w,./-]+)"')


@dataclass(frozen=True, slots=True)
class Srv:
    """The 16-bit numeric fields of an SRV record (RFC 2782)."""

    priority: int
    weight: int
    port: int


@dataclass(frozen=True, slots=True)
class Https:
    """The fields of an HTTPS record (RFC 9460); `priority` is 0 to 65535. `params` lists the other parameters."""

    priority: int
    target_name: str
    alpn: str
    params: str = ""


@dataclass(frozen=True, slots=True)
class Member:
    """One record. `target` is its data as text, such as `PREFERENCE EXCHANGE` for MX or `FLAGS TAG VALUE` for CAA.

    Attributes:
        srv: Set only for an SRV record.
        https: Set only for an HTTPS record.
        substitute: PROXIED or a digest, in place of data that is not stored. `target` is then empty.
        set_tag: For a member of a routing policy, a hash of its set identifier.
    """

    type: MemberType
    target: str
    srv: Srv | None = None
    https: Https | None = None
    substitute: str = ""
    set_tag: str = ""

    @classmethod
    def from_text(cls, record_type: str, text: str) -> Member:
        """Build a member from the text form of a record (see `RecordModel`). Raises ValueError if either argument is invalid."""
        kind = MemberType(record_type)
        if kind is MemberType.SRV:
            priority, weight, port, target = text.split(" ", 3)
            return cls(kind, normalize_name(target) or ".", Srv(int(priority), int(weight), int(port)))
        if kind is MemberType.HTTPS:
            priority, target, params = f"{text} ".split(" ", 2)
            target, alpn = normalize_name(target) or ".", _ALPN.search(params)
            https = Https(int(priority), target, alpn[1] if alpn else "", _ALPN.sub("", params, 1).strip())
            return cls(kind, target, https=https)
        return cls(kind, text)

    @property
    def text(self) -> str:
        """The text form of the record; the inverse of `from_text`."""
        if self.substitute:
            return f"({self.substitute})"
        if srv := self.srv:
            return f"{srv.priority} {srv.weight} {srv.port} {self.target}"
        if https := self.https:
            alpn = f" alpn={https.alpn}" if https.alpn else ""
            return f"{https.priority} {https.target_name}{alpn} {https.params}".rstrip()
        return self.target

    @property
    def identity(self) -> Member:
        """The canonical form of the record, for comparisons. That of a long value is its digest."""
        if self.substitute:
            return self
        normalized = self._normalize()
        octets = normalized.text.encode(errors="surrogatepass")
        if len(octets) <= MAX_EXACT_OCTETS:
            return normalized
        digest = f"sha256:{hashlib.sha256(octets).hexdigest()[:32]}"
        return Member(self.type, "", substitute=digest, set_tag=self.set_tag)

    def _normalize(self) -> Member:
        if self.type not in (MemberType.SRV, MemberType.HTTPS):
            return Member(self.type, self.type.model.normalize_text(self.target), set_tag=self.set_tag)
        https = self.https and replace(self.https, target_name=normalize_name(self.https.target_name) or ".")
        return replace(self, target=normalize_name(self.target) or ".", https=https)

    def in_set(self, set_identifier: str) -> Member:
        """Return the same value as part of one member of a routing policy. An empty identifier means simple routing."""
        if not set_identifier:
            return self
        return replace(self, set_tag=hashlib.sha256(set_identifier.encode()).hexdigest()[:_SET_TAG_DIGITS])

    @property
    def is_valid(self) -> bool:
        """Whether the data is valid for the record type. Invalid data makes ownership ambiguous."""
        if self.substitute:
            return True
        model = self.type.model
        try:
            model.to_rdata(model.from_text(self.text))
        except ValueError:
            return False
        return True


def proxied_member(record_type: RecordType) -> Member:
    """Return the member that stands for all proxied records of one name and type."""
    return Member(record_type, "", substitute=PROXIED)


def members_of(record_type: RecordType, bodies: RecordBodies) -> Iterator[Member]:
    """Yield a member for each record in `bodies`. Raises FormatError for data that is not text, as TXT rdata can be."""
    try:
        values = record_values(record_type, bodies)
    except NotTextError as error:
        raise FormatError(f"ownership tracking needs UTF-8 text, but {error}") from error
    for value in values:
        yield Member.from_text(record_type, record_type.model.to_text(value))
