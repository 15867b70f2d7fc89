"""Exchanges with a primary server over TCP. The errors of the shared client are translated here."""

import asyncio
import socket
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass, field
from typing import Final, assert_never

import dns.rcode
import dns.tsig
import dns.update

from controllers.api.condition import Reason
from controllers.probe.address import DNS_PORT, Address, ServerName
from controllers.providers.rfc2136.config import NAME
from controllers.providers.shared.lifecycle.errors import ChangeRejectedError, ProviderError, Rejection, Scope
from controllers.providers.shared.lifecycle.rrset import RRset
from controllers.runtime.metrics import provider_call
from lib.base import system
from lib.kube.objects import ObjectKey
from lib.zonemodel import rdtype
from lib.zonemodel.name import WireName, to_wire
from lib.zonemodel.protocol.client import Budget, Client, Failure, PrimaryError
from lib.zonemodel.protocol.record import Record
from lib.zonemodel.protocol.tsig import TsigKey, tsig_bytes
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.model import name_text

TIMEOUT_S: Final = 10.0
"""For resolving a name."""
TRANSFER_TIMEOUT_S: Final = 120.0
MAX_TRANSFER_RECORDS: Final = 250_000
MAX_TRANSFER_BYTES: Final = 128 << 20

_MAX_MESSAGE_BYTES: Final = 65535
_FAILED_PREREQUISITES: Final = frozenset({dns.rcode.YXDOMAIN, dns.rcode.YXRRSET, dns.rcode.NXRRSET, dns.rcode.NXDOMAIN})
_UPDATE_CAUSES: Final = {  # RFC 2136 section 2.2
    dns.rcode.FORMERR: "It cannot interpret a record. Check that it supports the type, or see its log.",
    dns.rcode.NOTIMP: "It does not support dynamic updates or this record type. See its log.",
    dns.rcode.NOTZONE: "It considers the name to be outside the zone. Check its zones for a child of this one.",
}


class AccessDeniedError(ProviderError):
    """The server does not accept the key, or does not allow it the operation."""

    reason = Reason.PROVIDER_ACCESS_DENIED
    scope = Scope.ZONE


class _TransferRefusedError(AccessDeniedError):
    def __init__(self, domain: str, rcode: int, credential: str) -> None:
        super().__init__(f"The server refused to transfer {domain}. Allow transfers with {credential}.")
        self.rcode = rcode


class LostUpdateError(ProviderError):
    """An update was sent, but no valid response arrived."""

    outcome_unknown = True


@dataclass(frozen=True, slots=True)
class Primary:
    """A primary server and the key for it, from the identity `identity`. Without a key, requests are unsigned."""

    identity: ObjectKey
    server: Address | ServerName
    key: dns.tsig.Key | None = field(repr=False)


async def resolve(server: Address | ServerName) -> list[Address]:
    """Return a server's addresses from the system resolver, or none if that fails."""
    if isinstance(server, Address):
        return [server]
    try:
        async with asyncio.timeout(TIMEOUT_S):
            found = await asyncio.get_running_loop().getaddrinfo(server.name, None, type=socket.SOCK_STREAM)
    except OSError:
        return []
    return [Address(str(each[4][0]), server.port or DNS_PORT) for each in found]


class PrimaryClient:
    """The requests for one zone. Methods raise ProviderError, whose messages tenants may read."""

    def __init__(self, primary: Primary, domain: str) -> None:
        self._primary = primary
        self._domain = domain
        self._apex = to_wire(domain)
        self._key = TsigKey.from_dnspython(primary.key) if primary.key is not None else None
        self._credential = "the TSIG key" if primary.key is not None else "the manager's address"
        self.address: Address | None = None
        """The address that last accepted a connection."""
        self.signing_keys: list[bytes] = []
        """The DNSKEY rdata in the last transfer, if the zone was signed."""

    async def transfer(self) -> list[RRset] | None:
        """Return the zone's record sets (RFC 5936), or None if the server says that it does not have the zone."""
        try:
            zone = await self._request(
                "transfer", lambda client: client.fetch_zone(self._apex, Budget(MAX_TRANSFER_BYTES), TRANSFER_TIMEOUT_S)
            )
        except _TransferRefusedError as refusal:
            # Some servers also answer NOTAUTH if they have the zone and the key may not transfer it.
            if refusal.rcode == dns.rcode.NOTAUTH and not await self._is_authoritative():
                return None
            raise
        if len(zone.records) > MAX_TRANSFER_RECORDS:
            raise ProviderError(f"The zone exceeds {MAX_TRANSFER_RECORDS} records.")
        self.signing_keys = find_signing_keys(zone.records, self._apex)
        return await asyncio.to_thread(group_records, zone.records)

    async def update(self, update: dns.update.UpdateMessage) -> None:
        """Send an update. Raises ChangeRejectedError if the server applied none of it."""
        signature_bytes = tsig_bytes(self._key) if self._key is not None else 0
        request = update.to_wire(max_size=_MAX_MESSAGE_BYTES - signature_bytes)

        async def send(client: Client) -> None:
            reply = await client.exchange(request)
            if reply.rcode != dns.rcode.NOERROR:
                raise _update_error(dns.rcode.Rcode.make(reply.rcode), self._credential)

        await self._request("update", send, LostUpdateError)

    async def _is_authoritative(self) -> bool:
        reply = await self._request("query", lambda client: client.query_soa(self._apex))
        if reply.rcode == dns.rcode.SERVFAIL:
            raise ProviderError(f"The server returned SERVFAIL for {self._domain}. See its log.")
        # PowerDNS answers NOTAUTH without a TSIG error if it does not accept the key.
        if self._key is not None and reply.tsig_offset is None:
            raise self._key_rejected()
        return reply.is_authoritative and any(each.rdtype == rdtype.SOA for each in reply.answer)

    def _key_rejected(self) -> AccessDeniedError:
        return AccessDeniedError(
            f"The server did not accept the TSIG key for {self._domain}. Check the key's name, algorithm and "
            "secret, and that the server has this zone and allows the key to transfer and update it."
        )

    async def _request[T](
        self, operation: str, send: Callable[[Client], Awaitable[T]], no_response: type[ProviderError] = ProviderError
    ) -> T:
        """Call `send` for the first address that accepts a connection."""
        with provider_call(NAME):
            for address in [self.address] if self.address is not None else await resolve(self._primary.server):
                try:
                    result = await send(Client(address.host, address.port, self._key, system))
                except PrimaryError as error:
                    if error.failure is Failure.UNREACHABLE:
                        continue
                    self.address = address
                    raise self._translate(error, operation, no_response) from error
                self.address = address
                return result
            raise ProviderError(f"Cannot connect to the server of RFC2136Identity {self._primary.identity} over TCP.")

    def _translate(self, error: PrimaryError, operation: str, no_response: type[ProviderError]) -> ProviderError:
        match error.failure:
            case Failure.KEY:
                return self._key_rejected()
            case Failure.CLOCK:
                return no_response("The clocks of the server and dns-api differ too much for TSIG.")
            case Failure.RCODE if error.is_denied:
                return _TransferRefusedError(self._domain, error.rcode, self._credential)
            case Failure.RCODE | Failure.UNUSABLE:
                return ProviderError(f"Cannot transfer the zone from the server: {error}.")
            case Failure.NO_RESPONSE | Failure.UNREACHABLE:
                return no_response(f"The server sent no valid response to the {operation}.")
            case _:
                assert_never(error.failure)


def find_signing_keys(records: Iterable[Record], apex: WireName) -> list[bytes]:
    """Return the rdata of a zone's DNSKEY set. Without the private keys, a server can have the set but signs nothing."""
    at_apex = [each for each in records if each.owner == apex]
    signed_types = {int.from_bytes(each.rdata[:2]) for each in at_apex if each.rdtype == rdtype.RRSIG}
    if not signed_types >= {rdtype.SOA, rdtype.DNSKEY}:
        return []
    return [each.rdata for each in at_apex if each.rdtype == rdtype.DNSKEY]


def group_records(records: Iterable[Record]) -> list[RRset]:
    """Combine the records of each name and type, which a server may send in any order.

    Types that a RecordSet cannot declare are left out.
    """
    groups: dict[tuple[WireName, RecordType], list[Record]] = {}
    for record in records:
        if (record_type := RecordType.from_code(record.rdtype)) is not None:
            groups.setdefault((record.owner, record_type), []).append(record)
    return [
        RRset(name_text(owner), record_type, group[0].ttl_s, tuple(sorted({each.rdata for each in group})))
        for (owner, record_type), group in groups.items()
    ]


def _update_error(rcode: dns.rcode.Rcode, credential: str) -> ProviderError:
    if rcode in _FAILED_PREREQUISITES:
        message = "Another writer changed the records at this name after they were read; reading them again."
        return ChangeRejectedError(Rejection.STALE, Reason.PROVIDER_CONFLICT, message)
    if rcode == dns.rcode.NOTAUTH:
        return AccessDeniedError(
            f"The server returned NOTAUTH. Use the zone's primary, and allow updates with {credential}."
        )
    if rcode == dns.rcode.REFUSED:
        # A policy can refuse single names and types, so the rest of the batch may succeed.
        message = f"The server refused the update. Allow {credential} to update this name and type, or see its log."
        return ChangeRejectedError(Rejection.UNSPECIFIC, Reason.PROVIDER_ACCESS_DENIED, message)
    cause = _UPDATE_CAUSES.get(rcode, "See its log.")
    message = f"The server returned {dns.rcode.to_text(rcode)} for the update. {cause}"
    return ChangeRejectedError(Rejection.UNSPECIFIC, Reason.PROVIDER_INVALID_REQUEST, message)
