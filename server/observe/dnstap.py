"""Export of queries and responses to a dnstap collector, using Frame Streams over a Unix socket."""

import asyncio
import importlib
from collections import deque
from enum import IntEnum
from pathlib import Path
from types import ModuleType
from typing import Final, override

import structlog

from lib.base.extras import missing_extra_message
from lib.base.ratelimit import Backoff
from server.observe.query_log import Exchange, Observer
from server.protocol.address import pack_address
from server.protocol.wire import Transport

_LENGTH_BYTES: Final = 4
_CONTENT_TYPE_FIELD: Final = 1
_MAX_CONTROL_BYTES: Final = 512


class ControlFrameType(IntEnum):
    ACCEPT = 1
    START = 2
    STOP = 3
    READY = 4
    FINISH = 5


class FrameStreamError(Exception):
    """A Frame Streams protocol violation or content type mismatch."""


class FrameSender:
    """The sending side of a Frame Streams connection."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, content_type: bytes) -> None:
        self._reader = reader
        self._writer = writer
        self._content_type = content_type

    async def open(self) -> None:
        """Perform the READY, ACCEPT, START handshake. Raises FrameStreamError, OSError or EOFError."""
        self._writer.write(encode_control(ControlFrameType.READY, self._content_type))
        kind, content_types = await self._read_control()
        if kind != ControlFrameType.ACCEPT or self._content_type not in content_types:
            raise FrameStreamError(f"expected an ACCEPT frame for dnstap, got frame type {kind} with {content_types}")
        self._writer.write(encode_control(ControlFrameType.START, self._content_type))
        await self._writer.drain()

    async def send(self, frames: list[bytes]) -> None:
        """Send data frames. Raises OSError if the connection is lost."""
        self._writer.write(b"".join(len(frame).to_bytes(_LENGTH_BYTES, "big") + frame for frame in frames))
        await self._writer.drain()

    async def close(self) -> None:
        """Send STOP, wait for the acknowledgement and close. Raises the same errors as `open`."""
        try:
            self._writer.write(encode_control(ControlFrameType.STOP))
            await self._read_control()
        finally:
            self._writer.close()

    async def _read_control(self) -> tuple[int, list[bytes]]:
        escape = await self._read_uint32()
        size = await self._read_uint32()
        if escape or not _LENGTH_BYTES <= size <= _MAX_CONTROL_BYTES:
            raise FrameStreamError(f"expected a control frame, got frame lengths {escape} and {size}")
        return decode_control(await self._reader.readexactly(size))

    async def _read_uint32(self) -> int:
        return int.from_bytes(await self._reader.readexactly(_LENGTH_BYTES), "big")


def decode_control(body: bytes) -> tuple[int, list[bytes]]:
    """Decode a control frame into its type and its content types."""
    position, content_types = 4, []
    while position + 8 <= len(body):
        field, size = (
            int.from_bytes(body[position : position + 4], "big"),
            int.from_bytes(body[position + 4 : position + 8], "big"),
        )
        position += 8
        if field == _CONTENT_TYPE_FIELD:
            content_types.append(body[position : position + size])
        position += size
    return int.from_bytes(body[:4], "big"), content_types


def encode_control(kind: ControlFrameType, content_type: bytes = b"") -> bytes:
    """Encode a control frame, including the zero-length escape that precedes it."""
    body = int(kind).to_bytes(4, "big")
    if content_type:
        body += _CONTENT_TYPE_FIELD.to_bytes(4, "big") + len(content_type).to_bytes(4, "big") + content_type
    return bytes(_LENGTH_BYTES) + len(body).to_bytes(_LENGTH_BYTES, "big") + body


CONTENT_TYPE: Final = b"protobuf:dnstap.Dnstap"

_MAX_QUEUED: Final = 20_000
_MAX_QUEUED_BYTES: Final = 32 * 1024 * 1024
_BATCH_SIZE: Final = 100
_IO_TIMEOUT_S: Final = 5.0
_CLOSE_TIMEOUT_S: Final = 1.0
_BACKOFF_RESET_S: Final = 10.0
_BACKOFF: Final = Backoff(first_s=0.1, base_s=0.5, cap_s=10.0)
_NANOSECONDS: Final = 1_000_000_000
_PROTOCOLS: Final = {Transport.UDP: "UDP", Transport.TCP: "TCP", Transport.TLS: "DOT"}

log = structlog.get_logger(__name__)


class DnstapMissingError(Exception):
    """The optional dnstap dependency is not installed."""


class DnstapSender(Observer):
    """A query observer that streams to the collector at `path` through a bounded queue."""

    def __init__(self, path: Path, identity: str, version: str) -> None:
        super().__init__(sample_interval=1)
        self.sent = 0
        self._path = path
        self._encoder = DnstapEncoder(identity, version)
        self._queue: deque[Exchange] = deque()
        self._queued_bytes = 0
        self._not_empty = asyncio.Event()
        self._sender: FrameSender | None = None

    @override
    def record(self, exchange: Exchange) -> None:
        size_bytes = self._queued_bytes + exchange.size_bytes
        if self._sender is None or len(self._queue) >= _MAX_QUEUED or size_bytes > _MAX_QUEUED_BYTES:
            self.dropped += 1
            return
        self._queue.append(exchange)
        self._queued_bytes = size_bytes
        self._not_empty.set()

    async def run(self) -> None:
        """Send and reconnect until cancelled. The connection is left open for `close`."""
        loop = asyncio.get_running_loop()
        failures = 0
        while True:
            started_s = loop.time()
            try:
                await self._connect_and_send()
            except (OSError, EOFError, FrameStreamError) as error:
                failures = 0 if loop.time() - started_s > _BACKOFF_RESET_S else failures + 1
                delay_s = _BACKOFF.delay_s(failures)
                log.warning(
                    "dnstap collector is unavailable; retrying.",
                    path=str(self._path),
                    error=str(error),
                    retry_s=round(delay_s, 1),
                )
            self.dropped += len(self._queue)
            self._queue.clear()
            self._queued_bytes = 0
            await asyncio.sleep(delay_s)

    async def close(self) -> None:
        """Flush the queue and end the stream. Call this after `run` has stopped."""
        if self._sender is None:
            return
        try:
            async with asyncio.timeout(_CLOSE_TIMEOUT_S):
                while self._queue:
                    await self._send_batch(self._sender)
                await self._sender.close()
        except (OSError, EOFError, FrameStreamError) as error:
            log.warning("Cannot flush the remaining dnstap messages.", path=str(self._path), error=str(error))
        self._sender = None

    async def _connect_and_send(self) -> None:
        async with asyncio.timeout(_IO_TIMEOUT_S):
            reader, writer = await asyncio.open_unix_connection(self._path)
        sender = FrameSender(reader, writer, CONTENT_TYPE)
        try:
            async with asyncio.timeout(_IO_TIMEOUT_S):
                await sender.open()
            log.info("Connected to the dnstap collector.", path=str(self._path))
            self._sender = sender
            await self._send_loop(sender)
        except OSError, EOFError, FrameStreamError:
            self._sender = None
            writer.close()
            raise

    async def _send_loop(self, sender: FrameSender) -> None:
        while True:
            await self._not_empty.wait()
            self._not_empty.clear()
            while self._queue:
                async with asyncio.timeout(_IO_TIMEOUT_S):
                    await self._send_batch(sender)
                await asyncio.sleep(0)  # Yield to query handling.

    async def _send_batch(self, sender: FrameSender) -> None:
        batch = [self._queue.popleft() for _ in range(min(_BATCH_SIZE, len(self._queue)))]
        self._queued_bytes -= sum(exchange.size_bytes for exchange in batch)
        frames = [frame for exchange in batch for frame in self._encoder.encode(exchange)]
        await sender.send(frames)
        self.sent += len(frames)


class DnstapEncoder:
    """An encoder of AUTH_QUERY and AUTH_RESPONSE messages. The constructor raises DnstapMissingError."""

    def __init__(self, identity: str, version: str) -> None:
        self._messages = _import_protobuf()
        self._identity = identity.encode()
        self._version = version.encode()

    def encode(self, exchange: Exchange) -> list[bytes]:
        kinds = self._messages.Message
        frames = [self._encode_frame(exchange, kinds.AUTH_QUERY, "query", exchange.query)]
        if exchange.reply is not None:
            frames.append(self._encode_frame(exchange, kinds.AUTH_RESPONSE, "response", exchange.reply))
        return frames

    def _encode_frame(self, exchange: Exchange, kind: int, part: str, octets: bytes) -> bytes:
        client, server = pack_address(exchange.client[0]), pack_address(exchange.server[0])
        seconds, nanoseconds = divmod(exchange.time_ns, _NANOSECONDS)
        tap = self._messages.Dnstap(identity=self._identity, version=self._version, type=self._messages.Dnstap.MESSAGE)
        message = tap.message
        message.type = kind
        message.socket_family = self._messages.INET if len(client) == 4 else self._messages.INET6
        message.socket_protocol = getattr(self._messages, _PROTOCOLS[exchange.transport])
        message.query_address, message.query_port = client, exchange.client[1]
        message.response_address, message.response_port = server, exchange.server[1]
        message.query_time_sec, message.query_time_nsec = seconds, nanoseconds
        if part == "response":
            message.response_time_sec, message.response_time_nsec = seconds, nanoseconds
        setattr(message, f"{part}_message", octets)
        encoded: bytes = tap.SerializeToString()
        return encoded


def _import_protobuf() -> ModuleType:
    """Import the dnstap schema lazily, because protobuf is an optional dependency."""
    try:
        return importlib.import_module("dnstap_pb.dnstap_pb2")
    except ImportError as error:
        raise DnstapMissingError(missing_extra_message("dnstap", "dnstap")) from error
