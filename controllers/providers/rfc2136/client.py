"""Signed exchanges with a primary server over TCP. Network and DNS exceptions are translated here."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

import dns.exception
import dns.flags
import dns.message
import dns.query
import dns.rcode
import dns.rdatatype
import dns.tsig
import dns.update

from controllers.api.condition import Reason
from controllers.probe.address import DNS_PORT, Address, ServerName
from controllers.probe.client import MAX_INLINE_PARSE_OCTETS
from controllers.providers.rfc2136.codec import read_rrsets
from controllers.providers.rfc2136.config import NAME
from controllers.providers.shared.lifecycle.errors import ChangeRejectedError, ProviderError, Rejection
from controllers.providers.shared.lifecycle.rrset import RRset
from controllers.runtime.metrics import provider_call
from kube.objects import ObjectKey

TIMEOUT_S: Final = 10.0
"""For connecting, and for each response."""
TRANSFER_TIMEOUT_S: Final = 120.0
MAX_TRANSFER_RECORDS: Final = 250_000
MAX_TRANSFER_OCTETS: Final = 64 << 20

_DENIALS: Final = frozenset({dns.rcode.REFUSED, dns.rcode.NOTAUTH})
_FAILED_PREREQUISITES: Final = frozenset({dns.rcode.YXDOMAIN, dns.rcode.YXRRSET, dns.rcode.NXRRSET, dns.rcode.NXDOMAIN})
_TSIG_ERRORS: Final = (dns.tsig.PeerError, dns.tsig.BadSignature, dns.tsig.BadKey, dns.tsig.BadAlgorithm)


class AccessDeniedError(ProviderError):
    """The server does not accept the key, or does not allow it the operation."""

    reason = Reason.PROVIDER_ACCESS_DENIED


class LostUpdateError(ProviderError):
    """An update was sent, but no valid response arrived."""

    outcome_unknown = True


@dataclass(frozen=True, slots=True)
class Primary:
    """A primary server and the key for it, from the identity `identity`."""

    identity: ObjectKey
    server: Address | ServerName
    key: dns.tsig.Key = field(repr=False)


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


class _Exchange:
    """One signed request and its responses."""

    def __init__(self, reader: asyncio.StreamReader, request: dns.message.Message, key: dns.tsig.Key) -> None:
        self._reader = reader
        self._request = request
        self._key = key
        self._previous: dns.message.Message | None = None
        self.octets = 0

    async def receive(self) -> dns.message.Message:
        """Return the next response. Only an error, or a later message of a transfer, may be unsigned."""
        async with asyncio.timeout(TIMEOUT_S):
            size = int.from_bytes(await self._reader.readexactly(2), "big")
            wire = await self._reader.readexactly(size)
        self.octets += size
        parse = partial(
            dns.message.from_wire,
            wire,
            keyring=self._key,
            request_mac=self._request.mac,
            tsig_ctx=self._previous.tsig_ctx if self._previous is not None else None,
            multi=True,
            one_rr_per_rrset=True,
        )
        reply = await asyncio.to_thread(parse) if size > MAX_INLINE_PARSE_OCTETS else parse()
        if reply.id != self._request.id:
            raise dns.query.BadResponse
        if self._previous is None and reply.rcode() == dns.rcode.NOERROR and not reply.had_tsig:
            raise dns.tsig.BadSignature
        self._previous = reply
        return reply


class PrimaryClient:
    """The requests for one zone. Methods raise ProviderError, whose messages tenants may read."""

    def __init__(self, primary: Primary, domain: str) -> None:
        self._primary = primary
        self._domain = domain
        self.address: Address | None = None
        """The address that last accepted a connection."""

    async def transfer(self) -> list[RRset] | None:
        """Return the zone's record sets (RFC 5936), or None if the server says that it does not have the zone."""
        query = dns.message.make_query(self._domain, dns.rdatatype.AXFR, flags=0)
        async with self._exchange("transfer", query) as exchange, asyncio.timeout(TRANSFER_TIMEOUT_S):
            first = await exchange.receive()
            if first.rcode() not in _DENIALS:
                return await _read_transfer(exchange, first)
        # Some servers also answer NOTAUTH if they have the zone and the key may not transfer it.
        if first.rcode() == dns.rcode.NOTAUTH and not await self._is_authoritative():
            return None
        raise AccessDeniedError(f"The server refused to transfer {self._domain}. Allow transfers with the TSIG key.")

    async def update(self, update: dns.update.UpdateMessage) -> None:
        """Send an update. Raises ChangeRejectedError if the server applied none of it."""
        async with self._exchange("update", update, LostUpdateError) as exchange:
            rcode = (await exchange.receive()).rcode()
            if rcode != dns.rcode.NOERROR:
                raise _update_error(rcode)

    async def _is_authoritative(self) -> bool:
        query = dns.message.make_query(self._domain, dns.rdatatype.SOA, flags=0)
        async with self._exchange("query", query) as exchange:
            reply = await exchange.receive()
        if reply.rcode() == dns.rcode.SERVFAIL:
            raise ProviderError(f"The server returned SERVFAIL for {self._domain}. See its log.")
        if not reply.had_tsig:  # PowerDNS answers NOTAUTH without a TSIG error if it does not accept the key.
            raise self._key_rejected()
        has_soa = any(each.rdtype == dns.rdatatype.SOA for each in reply.answer)
        return has_soa and bool(reply.flags & dns.flags.AA)

    def _key_rejected(self) -> AccessDeniedError:
        return AccessDeniedError(
            f"The server did not accept the TSIG key for {self._domain}. Check the key's name, algorithm and "
            "secret, and that the server has this zone and allows the key to transfer and update it."
        )

    @asynccontextmanager
    async def _exchange(
        self, operation: str, request: dns.message.Message, no_response: type[ProviderError] = ProviderError
    ) -> AsyncIterator[_Exchange]:
        request.use_tsig(self._primary.key)
        wire = request.to_wire(max_size=65535, prepend_length=True)
        with provider_call(NAME, operation):
            reader, writer = await self._connect()
            try:
                writer.write(wire)
                yield _Exchange(reader, request, self._primary.key)
            except (dns.tsig.PeerBadTime, dns.tsig.BadTime) as error:
                raise no_response("The clocks of the server and dns-api differ too much for TSIG.") from error
            except _TSIG_ERRORS as error:
                raise self._key_rejected() from error
            except (OSError, EOFError, dns.exception.DNSException) as error:
                raise no_response(f"The server sent no valid response to the {operation}.") from error
            finally:
                writer.close()

    async def _connect(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        for address in [self.address] if self.address is not None else await resolve(self._primary.server):
            try:
                async with asyncio.timeout(TIMEOUT_S):
                    streams = await asyncio.open_connection(address.host, address.port)
            except OSError:
                continue
            self.address = address
            return streams
        raise ProviderError(f"Cannot connect to the server of RFC2136Identity {self._primary.identity} over TCP.")


async def _read_transfer(exchange: _Exchange, message: dns.message.Message) -> list[RRset]:
    """Read messages up to the second SOA record, which shows that the transfer is complete."""
    records: list[RRset] = []
    soa_count = 0
    while True:
        if message.rcode() != dns.rcode.NOERROR:
            raise ProviderError(f"The server returned {dns.rcode.to_text(message.rcode())} for the zone transfer.")
        records += read_rrsets(message, message.answer)
        if len(records) > MAX_TRANSFER_RECORDS or exchange.octets > MAX_TRANSFER_OCTETS:
            raise ProviderError(f"The zone exceeds {MAX_TRANSFER_RECORDS} records or {MAX_TRANSFER_OCTETS >> 20} MiB.")
        soa_count += sum(each.rdtype == dns.rdatatype.SOA for each in message.answer)
        if soa_count >= 2:
            break
        message = await exchange.receive()
    if not message.had_tsig:  # The last signature covers the unsigned messages before it (RFC 8945 section 5.3.1).
        raise dns.tsig.BadSignature
    return group_records(records)


def group_records(records: list[RRset]) -> list[RRset]:
    """Combine the records of each name and type, which a server may send in any order."""
    groups: dict[tuple[str, str], list[RRset]] = {}
    for record in records:
        groups.setdefault(record.name_and_type, []).append(record)
    return [
        replace(group[0], rdatas=tuple(sorted({rdata for record in group for rdata in record.rdatas})))
        for group in groups.values()
    ]


def _update_error(rcode: dns.rcode.Rcode) -> ProviderError:
    if rcode in _FAILED_PREREQUISITES:
        message = "Another writer changed the records at this name after they were read; reading them again."
        return ChangeRejectedError(Rejection.STALE, Reason.PROVIDER_CONFLICT, message)
    if rcode == dns.rcode.NOTAUTH:
        return AccessDeniedError("The server returned NOTAUTH. Use the zone's primary, and allow updates with the key.")
    if rcode == dns.rcode.REFUSED:
        # A policy can refuse single names and types, so the rest of the batch may succeed.
        message = "The server refused the update. Allow the TSIG key to update this name and type, or see its log."
        return ChangeRejectedError(Rejection.INVALID, Reason.PROVIDER_ACCESS_DENIED, message)
    message = f"The server returned {dns.rcode.to_text(rcode)} for the update. See its log."
    return ChangeRejectedError(Rejection.INVALID, Reason.PROVIDER_INVALID_REQUEST, message)
