"""Messages that we send of our own accord: the request, the local address it comes from, and one reply over UDP.

Owns IDs and sockets of the way out. Never retries.

The records of a transfer that comes in, put together in the order in which they arrive (RFC 5936 section 2.2, RFC 1995 section 4).

Owns which sequences of records are a transfer. Pure; never judges whether the result is a zone that can be served.

One request to a primary over TCP and the messages of its reply, their signatures checked.

Owns the connection and its time limits. Never judges records.

One refresh from one primary: is there something newer, and if so, what (RFC 1034 section 4.3.5, RFC 1995, RFC 5936).

Owns the order: SOA, then IXFR, then AXFR where IXFR led to nothing. Never changes what is served.
"""

from __future__ import annotations

import asyncio
import secrets
import time
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from enum import Enum, auto
from ipaddress import ip_address
from typing import Final

import dns.rcode
import structlog

from server.protocol.address import Address
from server.protocol.keyring import KeyStore
from server.protocol.presentation import format_name
from server.protocol.rdata import canonicalize_rdata
from server.protocol.tsig import SignatureError, TsigVerifier, sign_request
from server.protocol.wire import HEADER_BYTES, NOTIFY, QUERY
from server.transfer.config import Peer
from server.transfer.diff import ZoneDiff
from server.transfer.message_reader import Message, read_message
from server.transfer.message_writer import MessageBuilder
from server.transfer.record import Record, is_newer, read_soa, soa_record, zone_serial
from server.zone.index import ZoneIndex
from zonemodel import rdtype
from zonemodel.name import WireName

_CLASS_IN: Final = b"\x00\x01"


class SourceAddresses:
    """The local addresses that peers know us by: those that are listened on, as far as they are single ones."""

    def __init__(self, listen: Iterable[Address]) -> None:
        self._hosts = [address.host for address in listen if _is_specific_address(address.host)]

    def for_peer(self, host: str) -> tuple[str, int] | None:
        """Return where to send from, None for whatever the system chooses."""
        peer = ip_address(host.partition("%")[0])
        for text in self._hosts:
            local = ip_address(text.partition("%")[0])
            if (local.version, local.is_loopback) == (peer.version, peer.is_loopback):
                return text, 0
        return None


def _is_specific_address(host: str) -> bool:
    try:
        return not ip_address(host.partition("%")[0]).is_unspecified
    except ValueError:
        return False  # nobody can listen there either, which is told elsewhere


def build_request(opcode: int, apex: WireName, qtype: int) -> bytes:
    """Return a message that asks or tells about a zone, with an ID that nobody can guess."""
    flags = opcode << 3 | (0x04 if opcode == NOTIFY else 0)
    header = secrets.token_bytes(2) + bytes((flags, 0, 0, 1, 0, 0, 0, 0, 0, 0))
    return header + apex + qtype.to_bytes(2, "big") + _CLASS_IN


class _UdpClientProtocol(asyncio.DatagramProtocol):
    def __init__(self) -> None:
        self.received: asyncio.Queue[bytes | OSError] = asyncio.Queue()

    def datagram_received(self, data: bytes, addr: object) -> None:
        self.received.put_nowait(data)

    def error_received(self, exc: Exception) -> None:
        self.received.put_nowait(exc if isinstance(exc, OSError) else OSError(str(exc)))


async def exchange_datagram(message: bytes, peer: Address, source: tuple[str, int] | None, timeout_s: float) -> bytes:
    """Return the first datagram of the peer that has the message's ID and is a reply; raises OSError or TimeoutError."""
    transport, protocol = await asyncio.get_running_loop().create_datagram_endpoint(
        _UdpClientProtocol, local_addr=source, remote_addr=(peer.host, peer.port)
    )
    try:
        transport.sendto(message)
        async with asyncio.timeout(timeout_s):
            while True:
                received = await protocol.received.get()
                if isinstance(received, OSError):
                    raise received
                if received[:2] == message[:2] and len(received) >= 12 and received[2] & 0x80:
                    return received
    finally:
        transport.close()


class SequenceError(ValueError):
    """Records that are no transfer; the message says at which point."""


@dataclass(frozen=True, slots=True)
class UpToDate:
    """The primary has nothing newer."""


@dataclass(frozen=True, slots=True)
class Axfr:
    """A whole zone, its SOA first and once."""

    records: list[Record]


@dataclass(frozen=True, slots=True)
class Ixfr:
    """Differences that follow one another, from the version asked about to the primary's."""

    diffs: list[ZoneDiff]


TransferResult = UpToDate | Axfr | Ixfr


class _ParserState(Enum):
    FIRST = auto()
    SECOND = auto()
    AXFR = auto()
    REMOVED = auto()
    ADDED = auto()
    COMPLETE = auto()


@dataclass(slots=True)
class _PendingDiff:
    """A difference in the making."""

    old_soa: Record
    new_soa: Record | None = None
    removed: list[Record] = field(default_factory=list)
    added: list[Record] = field(default_factory=list)


class TransferParser:
    """Takes the records of one transfer; `have` is the serial that differences were asked from, None where the zone was."""

    def __init__(self, apex: WireName, current_serial: int | None) -> None:
        self._apex = apex
        self._current_serial = current_serial
        self._state = _ParserState.FIRST
        self._soa: Record
        self._records: list[Record] = []
        self._pending: _PendingDiff
        self._diffs: list[ZoneDiff] = []
        self._result: TransferResult | None = None

    @property
    def result(self) -> TransferResult | None:
        """What the records make, None as long as more are to come."""
        return self._result

    def feed(self, records: Iterable[Record]) -> None:
        """Take the records of the next message; raises SequenceError."""
        for record in records:
            if record.rdtype == rdtype.SOA:
                if record.owner != self._apex:
                    raise SequenceError(
                        f"a SOA record of {format_name(record.owner)} is in the transfer of another zone"
                    )
                self._feed_soa(record)
            else:
                self._feed_data(record)

    def _feed_soa(self, record: Record) -> None:
        serial = read_soa(record.rdata).serial
        match self._state:
            case _ParserState.FIRST:
                self._begin(record, serial)
            case _ParserState.SECOND if self._current_serial is not None and serial == self._current_serial:
                self._pending, self._state = _PendingDiff(record), _ParserState.REMOVED
            case _ParserState.SECOND | _ParserState.AXFR:
                if canonicalize_rdata(rdtype.SOA, record.rdata) != canonicalize_rdata(
                    rdtype.SOA, self._soa.rdata
                ):  # pointers may change case
                    raise SequenceError("the zone ends with another SOA record than it began with")
                self._finish(Axfr([self._soa, *self._records]))
            case _ParserState.REMOVED:
                self._pending.new_soa, self._state = record, _ParserState.ADDED
            case _ParserState.ADDED:
                self._close_diff(serial)
                if serial == read_soa(self._soa.rdata).serial:
                    self._finish(Ixfr(self._diffs))
                else:
                    self._pending, self._state = _PendingDiff(record), _ParserState.REMOVED
            case _ParserState.COMPLETE:
                raise SequenceError("records follow the end of the transfer")

    def _begin(self, record: Record, serial: int) -> None:
        self._soa, self._state = record, _ParserState.SECOND
        if self._current_serial is not None and not is_newer(serial, self._current_serial):
            self._finish(UpToDate())

    def _feed_data(self, record: Record) -> None:
        match self._state:
            case _ParserState.FIRST:
                raise SequenceError("the transfer does not begin with a SOA record")
            case _ParserState.SECOND | _ParserState.AXFR:
                self._state = _ParserState.AXFR
                self._records.append(record)
            case _ParserState.REMOVED:
                self._pending.removed.append(record)
            case _ParserState.ADDED:
                self._pending.added.append(record)
            case _ParserState.COMPLETE:
                raise SequenceError("records follow the end of the transfer")

    def _close_diff(self, serial: int) -> None:
        """End a difference; the SOA after it has to be the one that it leads to."""
        last, new_soa = self._pending, self._pending.new_soa
        assert new_soa is not None  # REMOVED goes before ADDED
        if read_soa(new_soa.rdata).serial != serial:
            raise SequenceError("a difference does not start where the one before it ended")
        self._diffs.append(ZoneDiff(last.old_soa, new_soa, tuple(last.removed), tuple(last.added)))

    def _finish(self, result: TransferResult) -> None:
        self._result, self._state = result, _ParserState.COMPLETE


CONNECT_TIMEOUT_S: Final = 10.0
READ_TIMEOUT_S: Final = 30.0
_MAX_TRANSFER_BYTES: Final = 2 * 1024**3
"""More than any zone that fits our memory: a reply without end has to end."""

_TRANSFER_ERRORS: Final = (OSError, TimeoutError, asyncio.IncompleteReadError, SignatureError)


class PrimaryError(Exception):
    """A primary that did not give what it was asked for; the message says why."""


class ReplyStream:
    """The messages of one reply, as they come."""

    def __init__(self, reader: asyncio.StreamReader, message_id: bytes, verifier: TsigVerifier | None) -> None:
        self._reader = reader
        self._message_id = message_id
        self._verifier = verifier
        self._remaining_bytes = _MAX_TRANSFER_BYTES

    async def read(self) -> Message:
        """Return the next message; raises PrimaryError."""
        try:
            async with asyncio.timeout(READ_TIMEOUT_S):
                length = int.from_bytes(await self._reader.readexactly(2), "big")
                octets = await self._reader.readexactly(length)
            message = await asyncio.to_thread(read_message, octets)
            if message.id_octets != self._message_id or not message.is_reply or message.opcode != QUERY:
                raise PrimaryError("the message is no reply to the request")
            if self._verifier is not None:
                self._verifier.verify(octets, message.tsig_offset, time.time())
        except (*_TRANSFER_ERRORS, ValueError) as error:
            raise PrimaryError(_describe_error(error)) from error
        if message.rcode:
            raise PrimaryError(f"the answer is {dns.rcode.to_text(dns.rcode.Rcode.make(message.rcode))}")
        self._remaining_bytes -= length
        if self._remaining_bytes < 0:
            raise PrimaryError("the reply has no end")
        return message

    def finish(self) -> None:
        """Judge the reply as a whole once nothing more is expected; raises PrimaryError when its end is not signed."""
        if self._verifier is not None:
            try:
                self._verifier.finish()
            except SignatureError as error:
                raise PrimaryError(str(error)) from error


@asynccontextmanager
async def open_request(
    message: bytes, target: Peer, sources: SourceAddresses, keys: KeyStore
) -> AsyncIterator[ReplyStream]:
    """Send a request and give its reply, for as long as the connection is wanted; raises PrimaryError."""
    message_id = message[:2]
    verifier: TsigVerifier | None = None
    if target.key is not None:
        key = keys.get(target.key)
        if key is None:
            raise PrimaryError(f"there is no key {format_name(target.key)}")
        message, verifier = sign_request(message, key, time.time())
    host, port = target.address
    try:
        async with asyncio.timeout(CONNECT_TIMEOUT_S):
            reader, writer = await asyncio.open_connection(host, port, local_addr=sources.for_peer(host))
            writer.write(len(message).to_bytes(2, "big") + message)
            await writer.drain()
    except _TRANSFER_ERRORS as error:
        raise PrimaryError(_describe_error(error)) from error
    try:
        yield ReplyStream(reader, message_id, verifier)
    finally:
        writer.transport.abort()


def _describe_error(error: BaseException) -> str:
    match error:
        case asyncio.IncompleteReadError():
            return "the connection ended before the reply did"
        case TimeoutError():
            return "there was no answer in time"
        case _:
            return str(error)


log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class PrimaryClient:
    """One primary and what is needed to talk to it."""

    target: Peer
    sources: SourceAddresses
    keys: KeyStore

    async def refresh(
        self, apex: WireName, current: ZoneIndex | None, serial: int, *, has_expired: bool = False
    ) -> TransferResult:
        """Return what the primary, which has this serial, has beyond `present`, None for nothing yet; raises PrimaryError.

        A version that `has_expired` binds nobody: a primary that began its serials anew has the zone then, whatever it is.
        """
        if current is None:
            return await self.fetch_axfr(apex)
        current_serial = zone_serial(current)
        if not is_newer(serial, current_serial):
            if has_expired:
                return await self.fetch_axfr(apex)
            raise PrimaryError(f"it has serial {serial}, which is older than {current_serial}")
        try:
            return await self._transfer(_build_ixfr_request(apex, soa_record(current)), apex, current_serial)
        except PrimaryError as error:
            log.info(
                "IXFR led to nothing, asking for the zone",
                zone=format_name(apex),
                primary=str(self.target),
                reason=str(error),
            )
            return await self.fetch_axfr(apex)

    async def fetch_axfr(self, apex: WireName) -> TransferResult:
        """Return the whole zone; raises PrimaryError."""
        return await self._transfer(build_request(QUERY, apex, rdtype.AXFR), apex, None)

    async def query_serial(self, apex: WireName) -> int:
        """Return the serial of the zone that the primary has; raises PrimaryError."""
        async with open_request(build_request(QUERY, apex, rdtype.SOA), self.target, self.sources, self.keys) as reply:
            message = await reply.read()
            reply.finish()
        soa_records = [record for record in message.answer if (record.owner, record.rdtype) == (apex, rdtype.SOA)]
        if len(soa_records) != 1 or not message.is_authoritative:
            raise PrimaryError("it does not answer for the zone with authority")
        return read_soa(soa_records[0].rdata).serial

    async def _transfer(self, request: bytes, apex: WireName, current_serial: int | None) -> TransferResult:
        parser = TransferParser(apex, current_serial)
        async with open_request(request, self.target, self.sources, self.keys) as reply:
            while parser.result is None:
                message = await reply.read()
                try:
                    parser.feed(message.answer)
                except SequenceError as error:
                    raise PrimaryError(str(error)) from error
                if not message.answer:
                    raise PrimaryError("a message of the transfer holds no records")
            reply.finish()
        return parser.result


def _build_ixfr_request(apex: WireName, soa: Record) -> bytes:
    """RFC 1995 section 3: the SOA of the version at hand stands in the authority section."""
    request = build_request(QUERY, apex, rdtype.IXFR)
    builder = MessageBuilder(request[HEADER_BYTES:])
    builder.add(soa)
    octets = builder.build(request[:4])
    return octets[:6] + b"\0\0" + b"\0\1" + octets[10:]
