"""The client for requests to a primary over TCP: SOA queries, AXFR, IXFR and updates.

See RFC 1034 section 4.3.5, RFC 1995, RFC 5936 and RFC 8945. Secondary zones, the RFC 2136 provider and `zone import`
all use it. A primary is not trusted: everything that it sends is counted against a `Budget` before more is read.
"""

import asyncio
import os
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from enum import Enum, auto
from struct import Struct
from typing import Final, Protocol, Self

import dns.rcode

from lib.zonemodel import rdtype
from lib.zonemodel.name import WireName
from lib.zonemodel.protocol.message_reader import Message, read_message
from lib.zonemodel.protocol.record import Record, read_soa
from lib.zonemodel.protocol.sequence import Axfr, SequenceError, TransferParser, TransferResult
from lib.zonemodel.protocol.tsig import ClockSkewError, SignatureError, TsigKey, TsigVerifier, sign_request

CONNECT_TIMEOUT_S: Final = 10.0
RECORD_OVERHEAD_BYTES: Final = 160
"""About the memory that a parsed record needs besides its name and data."""

_HEADER: Final = Struct("!2s5H")
_QUESTION: Final = Struct("!HH")
_RECORD: Final = Struct("!HHIH")
_CLASS_IN: Final = 1
_DENIED_RCODES: Final = (dns.rcode.REFUSED, dns.rcode.NOTAUTH)


class Failure(Enum):
    UNREACHABLE = auto()  # Nothing was sent.
    NO_RESPONSE = auto()  # The response is missing, incomplete or malformed.
    KEY = auto()
    CLOCK = auto()
    RCODE = auto()
    UNUSABLE = auto()  # The response is well-formed, but too large or not a valid zone.


class PrimaryError(Exception):
    """A failed request. Tenants may read the message, which is a clause about the primary."""

    def __init__(self, message: str, failure: Failure = Failure.UNUSABLE, rcode: int = 0) -> None:
        super().__init__(message)
        self.failure = failure
        self.rcode = rcode

    @property
    def is_denied(self) -> bool:
        """Whether requests fail until someone changes a key, a clock or an access list."""
        return self.failure in (Failure.KEY, Failure.CLOCK) or self.rcode in _DENIED_RCODES


class Budget:
    """A limit on the memory of received records. What is spent also counts against `parent`, until the `with` block ends.

    `subject` says in an error what is limited. Not thread-safe.
    """

    def __init__(self, limit_bytes: int, subject: str = "the transfer", parent: Budget | None = None) -> None:
        self._limit_bytes = limit_bytes
        self._subject = subject
        self._parent = parent
        self.used_bytes = 0

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._add(-self.used_bytes)

    def spend(self, size_bytes: int) -> None:
        """Raise PrimaryError if this budget or one of its parents has no room."""
        for each in self._lineage():
            if each.used_bytes + size_bytes > each._limit_bytes:
                raise PrimaryError(f"{each._subject} would exceed {each._limit_bytes // 2**20} MiB")
        self._add(size_bytes)

    def _add(self, size_bytes: int) -> None:
        for each in self._lineage():
            each.used_bytes += size_bytes

    def _lineage(self) -> Iterator[Budget]:
        yield self
        if self._parent is not None:
            yield from self._parent._lineage()


class System(Protocol):
    """The clock and randomness, as the module `lib.base.system` has them."""

    def time(self) -> float: ...

    def token_bytes(self, count: int, /) -> bytes: ...


@dataclass(frozen=True, slots=True)
class Client:
    """A client for one address of a primary. Methods raise PrimaryError.

    Attributes:
        idle_timeout_s: How long to wait for each message.
    """

    host: str
    port: int
    key: TsigKey | None
    system: System
    idle_timeout_s: float = 10.0

    async def exchange(self, request: bytes) -> Message:
        """Send a request and return its only response, with any RCODE. An error response may be unsigned."""
        async with self._send(request) as response:
            return await response.read()

    async def query_soa(self, apex: WireName) -> Message:
        """Return the response to an SOA query, like `exchange`."""
        return await self.exchange(self._build_query(apex, rdtype.SOA))

    async def query_serial(self, apex: WireName) -> int:
        message = await self.query_soa(apex)
        _require_success(message, "SOA query")
        soa_records = [each for each in message.answer if (each.owner, each.rdtype) == (apex, rdtype.SOA)]
        if len(soa_records) != 1 or not message.is_authoritative:
            raise PrimaryError("it is not authoritative for the zone")
        return read_soa(soa_records[0].rdata).serial

    async def fetch_zone(self, apex: WireName, budget: Budget, timeout_s: float | None = None) -> Axfr:
        """Transfer the whole zone."""
        result = await self.transfer(apex, None, budget, timeout_s)
        assert isinstance(result, Axfr), "the parser accepts nothing else without a serial"
        return result

    async def transfer(
        self, apex: WireName, since: int | None, budget: Budget, timeout_s: float | None = None
    ) -> TransferResult:
        """Ask for the changes after the serial `since`, or without one for the whole zone."""
        request = self._build_query(apex, rdtype.AXFR if since is None else rdtype.IXFR, since)
        parser = TransferParser(apex, since)
        async with self._send(request) as response, asyncio.timeout(timeout_s):
            while parser.result is None:
                message = await response.read()
                _require_success(message, "transfer")
                if not message.answer and response.count == 1:
                    raise PrimaryError("its response contains no records")
                # The size of a message does not bound memory, because a compressed name of 2 bytes can expand to 255.
                budget.spend(max(response.latest_bytes, _memory_bytes(message.answer)))
                parser.feed(message.answer)
            response.require_signed_end()
        return parser.result

    def _build_query(self, apex: WireName, qtype: int, since: int | None = None) -> bytes:
        header = _HEADER.pack(self.system.token_bytes(2), 0, 1, 0, int(since is not None), 0)
        query = header + apex + _QUESTION.pack(qtype, _CLASS_IN)
        if since is None:
            return query
        # Only the serial of this SOA record matters (RFC 1995 section 3).
        rdata = b"\0\0" + since.to_bytes(4) + bytes(16)
        return query + apex + _RECORD.pack(rdtype.SOA, _CLASS_IN, 0, len(rdata)) + rdata

    @asynccontextmanager
    async def _send(self, request: bytes) -> AsyncIterator[_Response]:
        try:
            async with asyncio.timeout(CONNECT_TIMEOUT_S):
                reader, writer = await asyncio.open_connection(self.host, self.port)
        except OSError as error:
            raise PrimaryError(_describe(error), Failure.UNREACHABLE) from error
        try:
            verifier = None
            if self.key is not None:
                request, verifier = sign_request(request, self.key, self.system.time())
            writer.write(len(request).to_bytes(2) + request)
            yield _Response(self, reader, request, verifier)
        except SignatureError as error:
            raise _signature_failure(error) from error
        except SequenceError as error:
            raise PrimaryError(str(error)) from error
        except (OSError, EOFError, ValueError) as error:
            raise PrimaryError(_describe(error), Failure.NO_RESPONSE) from error
        finally:
            writer.transport.abort()


class _Response:
    """A reader that parses and verifies the messages of one response. It has read `count` of them."""

    def __init__(
        self, client: Client, reader: asyncio.StreamReader, request: bytes, verifier: TsigVerifier | None
    ) -> None:
        self._client = client
        self._reader = reader
        self._id_and_opcode = request[:2], request[2] >> 3 & 0xF
        self._verifier = verifier
        self.count = 0
        self.latest_bytes = 0

    async def read(self) -> Message:
        async with asyncio.timeout(self._client.idle_timeout_s):
            self.latest_bytes = int.from_bytes(await self._reader.readexactly(2))
            wire = await self._reader.readexactly(self.latest_bytes)
        self.count += 1
        message = await asyncio.to_thread(read_message, wire)
        if (message.id_octets, message.opcode) != self._id_and_opcode or not message.is_reply:
            raise PrimaryError("its response does not match the request", Failure.NO_RESPONSE)
        # A server that does not accept the key cannot sign its refusal.
        is_unsigned_error = message.rcode != dns.rcode.NOERROR and message.tsig_offset is None
        if self._verifier is not None and not is_unsigned_error:
            try:
                self._verifier.verify(wire, message.tsig_offset, self._client.system.time())
            except SignatureError as error:
                raise _signature_failure(error, message.rcode) from error
        return message

    def require_signed_end(self) -> None:
        """Messages in the middle may be unsigned, because the next signature covers them (RFC 8945 section 5.3.1)."""
        if self._verifier is not None:
            self._verifier.finish()


def _signature_failure(error: SignatureError, rcode: int = 0) -> PrimaryError:
    if isinstance(error, ClockSkewError):
        return PrimaryError(f"{error}; check both clocks", Failure.CLOCK, rcode)
    return PrimaryError(f"{error}; check the TSIG key's name, algorithm and secret", Failure.KEY, rcode)


def _memory_bytes(records: tuple[Record, ...]) -> int:
    return sum(len(each.owner) + len(each.rdata) for each in records) + RECORD_OVERHEAD_BYTES * len(records)


def _require_success(message: Message, request: str) -> None:
    if message.rcode == dns.rcode.NOERROR:
        return
    problem = f"it answered the {request} with {dns.rcode.to_text(dns.rcode.Rcode.make(message.rcode))}"
    if message.rcode in _DENIED_RCODES:
        problem += "; check that it has the zone and allows transfers to us"
    raise PrimaryError(problem, Failure.RCODE, message.rcode)


def _describe(error: Exception) -> str:
    """Describe an error without quoting the response, which the Zone's owner may not be allowed to see."""
    match error:
        case TimeoutError():
            return "the request timed out"
        case EOFError():
            return "it closed the connection before the response was complete"
        case OSError():
            return f"the connection failed: {os.strerror(error.errno or 0)}"
        case _:
            return "its response is malformed, or has records of another class than IN or that are not zone data"
