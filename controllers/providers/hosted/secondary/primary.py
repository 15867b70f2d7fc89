"""SOA queries and zone transfers from a primary, over TCP (RFC 1034 section 4.3.5, RFC 1995, RFC 5936, RFC 8945)."""

from __future__ import annotations

import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from typing import Any, Final

import dns.exception
import dns.flags
import dns.message
import dns.name
import dns.rcode
import dns.rdataclass
import dns.rdatatype
import dns.rrset
import dns.tsig

from controllers.probe.address import Address
from controllers.providers.hosted.secondary.copy import CopyBuilder, InvalidCopyError, ZoneCopy

IDLE_TIMEOUT_S: Final = 10.0
TRANSFER_TIMEOUT_S: Final = 600.0
MAX_TRANSFER_BYTES: Final = 64 * 1024 * 1024

_DENIED_RCODES: Final = (dns.rcode.REFUSED, dns.rcode.NOTAUTH)
_TSIG_PROBLEMS: Final[dict[type[Exception], str]] = {
    dns.tsig.PeerBadKey: "it does not know the TSIG key (BADKEY); check the key's name and algorithm",
    dns.tsig.PeerBadSignature: "it rejected the TSIG signature (BADSIG); check the key's secret",
    dns.tsig.PeerBadTime: "it rejected the time of the TSIG signature (BADTIME); check both clocks",
    dns.tsig.BadSignature: "its response has a wrong TSIG signature",
    dns.tsig.BadTime: "the TSIG signature of its response is too old or too new; check both clocks",
}


class PrimaryError(Exception):
    """A failed request to a primary. `is_denied` means that it fails until someone changes a key or an access list."""

    def __init__(self, message: str, *, is_denied: bool = False) -> None:
        super().__init__(message)
        self.is_denied = is_denied


@dataclass(frozen=True, slots=True)
class Primary:
    """A client for one zone on one primary. Methods raise PrimaryError."""

    address: Address
    origin: dns.name.Name
    key: dns.tsig.Key | None

    async def query_serial(self) -> int:
        async with self._request(dns.rdatatype.SOA) as response:
            message = await response.read()
            response.require_signed_end()
        soa = [each for each in message.answer if (each.name, each.rdtype) == (self.origin, dns.rdatatype.SOA)]
        if not soa or not message.flags & dns.flags.AA:
            raise PrimaryError("it is not authoritative for the zone")
        return int(soa[0][0].serial)

    async def transfer(self, base: ZoneCopy | None = None) -> ZoneCopy:
        """Return the primary's version of the zone. With `base`, first ask only for the changes since then."""
        if base is not None:
            with suppress(PrimaryError):  # The primary may lack IXFR, or its diffs may not fit our copy.
                return await self._transfer(base)
        return await self._transfer(None)

    async def _transfer(self, base: ZoneCopy | None) -> ZoneCopy:
        builder = CopyBuilder(self.origin, base)
        async with self._request(dns.rdatatype.AXFR if base is None else dns.rdatatype.IXFR, base) as response:
            while not builder.is_complete:
                message = await response.read()
                await asyncio.to_thread(builder.add, message.answer)
            response.require_signed_end()
            return await asyncio.to_thread(builder.build)

    @asynccontextmanager
    async def _request(self, rdtype: dns.rdatatype.RdataType, base: ZoneCopy | None = None) -> AsyncIterator[_Response]:
        query = dns.message.make_query(self.origin, rdtype, flags=0)
        if base is not None:  # RFC 1995 section 3
            query.authority.append(dns.rrset.from_text(self.origin, 0, "IN", "SOA", f". . {base.serial} 0 0 0 0"))
        if self.key is not None:
            query.use_tsig(self.key)
        try:
            async with asyncio.timeout(IDLE_TIMEOUT_S):
                reader, writer = await asyncio.open_connection(self.address.host, self.address.port)
            try:
                writer.write(query.to_wire(prepend_length=True))
                async with asyncio.timeout(TRANSFER_TIMEOUT_S):
                    yield _Response(reader, query, self.key)
            finally:
                writer.transport.abort()
        except (OSError, EOFError, ValueError, dns.exception.DNSException) as error:
            raise _translate(error) from error


class _Response:
    """A reader that parses and verifies the messages of one response."""

    def __init__(self, reader: asyncio.StreamReader, query: dns.message.Message, key: dns.tsig.Key | None) -> None:
        self._reader = reader
        self._query = query
        self._key = key
        self._tsig_context: Any = None
        self._last_was_signed = False
        self._remaining_bytes = MAX_TRANSFER_BYTES

    async def read(self) -> dns.message.Message:
        async with asyncio.timeout(IDLE_TIMEOUT_S):
            length = int.from_bytes(await self._reader.readexactly(2))
            wire = await self._reader.readexactly(length)
        self._remaining_bytes -= length
        if self._remaining_bytes < 0:
            raise PrimaryError(f"its response exceeds {MAX_TRANSFER_BYTES // 2**20} MiB")

        message = await asyncio.to_thread(self._parse, wire)
        if message.id != self._query.id:
            raise PrimaryError("its response does not match the request")
        if rcode := message.rcode():
            raise self._rcode_error(rcode)
        if any(each.rdclass != dns.rdataclass.IN for each in message.answer):
            raise PrimaryError("its response has records of another class than IN")

        # Messages in the middle may be unsigned, because the next signature covers them (RFC 8945 section 5.3.1).
        is_first = self._tsig_context is None
        self._tsig_context, self._last_was_signed = message.tsig_ctx, message.had_tsig
        if is_first:
            self.require_signed_end()
        return message

    def require_signed_end(self) -> None:
        if self._key is not None and not self._last_was_signed:
            raise PrimaryError("its response is not signed with the TSIG key", is_denied=True)

    def _parse(self, wire: bytes) -> dns.message.Message:
        return dns.message.from_wire(
            wire,
            keyring=self._key,
            request_mac=self._query.mac,
            tsig_ctx=self._tsig_context,
            multi=True,
            one_rr_per_rrset=True,
        )

    def _rcode_error(self, rcode: dns.rcode.Rcode) -> PrimaryError:
        request = "transfer" if self._query.question[0].rdtype == dns.rdatatype.AXFR else "SOA query"
        problem = f"it answered the {request} with {dns.rcode.to_text(rcode)}"
        if rcode in _DENIED_RCODES:
            return PrimaryError(f"{problem}; check that it has the zone and allows transfers to us", is_denied=True)
        return PrimaryError(problem)


def _translate(error: Exception) -> PrimaryError:
    """Describe an error without quoting the response. The Zone's owner reads it, and may not be allowed to see that."""
    if problem := _TSIG_PROBLEMS.get(type(error)):
        return PrimaryError(problem, is_denied=True)
    match error:
        case InvalidCopyError():
            return PrimaryError(str(error))
        case TimeoutError():
            return PrimaryError("the request timed out")
        case EOFError():
            return PrimaryError("it closed the connection before the response was complete")
        case OSError():
            return PrimaryError(f"the connection failed: {os.strerror(error.errno or 0)}")
        case _:
            return PrimaryError(f"its response is invalid ({type(error).__name__})")
