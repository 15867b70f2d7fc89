"""DNS over TCP (RFC 7766) and TLS (RFC 7858): framing, backpressure and idle timeouts."""

import asyncio
import socket
import ssl
from collections.abc import Callable, Coroutine
from contextlib import aclosing
from typing import Final, cast, override

import structlog

from lib.base.remote_client import client_key
from lib.base.system import monotonic
from server.config import Address
from server.listening.connection_limit import BUFFER_THRESHOLD_BYTES
from server.listening.context import ListenerContext
from server.listening.proxy import ProxyError, decode_proxy_header
from server.listening.sockets import BACKLOG, allow_long_send_queue, reset_on_close, send_queue_bytes
from server.listening.tls import CertificateStore, TlsChannel
from server.listening.turns import TIME_SLICE_S
from server.observe.query_log import Endpoint, Exchange
from server.protocol.wire import DeferredReply, ForwardedReply, StreamedReply, Transport, read_rcode

_MIN_MESSAGE_BYTES: Final = 12
_WRITE_HIGH_WATER_BYTES: Final = 128 * 1024
"""Write buffer size at which the server stops reading a client's queries."""

_MAX_BATCH_QUERIES: Final = 32
"""Maximum number of queries answered on one connection in a turn of its client."""

_MAX_STREAMS: Final = 8
"""Maximum number of concurrent streamed or deferred replies per connection."""

_STREAM_OVERHEAD_BYTES: Final = 3072
"""The approximate memory of the task and generators of such a reply."""

_MIN_TRANSFER_PROGRESS_BYTES: Final = 64 * 1024
"""How much of a transfer a client must read in each idle timeout. A slower one would occupy the transfer quota."""

_DRAIN_IDLE_TIMEOUT_S: Final = 0.1
"""Idle timeout during shutdown."""

log = structlog.get_logger(__name__)


class Connection(asyncio.Protocol):
    """A client connection, which times out if the client stops sending queries or reading responses.

    `channel` is None for unencrypted TCP. The `closed` future completes when the connection ends.
    `received` and `unsent` are left over from I/O that the listener did on the socket.
    """

    def __init__(
        self, context: ListenerContext, server: Endpoint, channel: TlsChannel | None, received: bytes, unsent: bytes
    ) -> None:
        loop = asyncio.get_running_loop()
        self.closed: asyncio.Future[None] = loop.create_future()
        self.last_activity_s = loop.time()
        self.running_transfers = 0
        self._loop = loop
        self._context = context
        self._server = server
        self._channel = channel
        self._kind = Transport.TCP if channel is None else Transport.TLS
        self._rcode_counts = context.counters.replies(self._kind)
        self._durations = context.counters.durations[self._kind]
        self._transport: asyncio.Transport
        self._client: Endpoint = ("", 0)
        self._client_key = ""
        self._proxy_buffer = bytearray()
        self._awaits_proxy = False
        self._buffer = bytearray(received)
        self._unsent = unsent
        self._at_eof = False
        self._can_write = asyncio.Event()
        self._can_write.set()
        self._is_reading = True
        self._has_backlog = False
        self._over_buffer_threshold = False
        self._streams: dict[asyncio.Task[None], int] = {}
        """The replies in progress, each with the bytes that it keeps in memory."""
        self._largest_write_bytes = len(unsent)
        self._unconfirmed_bytes = len(unsent)
        """The bytes written that the client is not known to have received."""
        self._transfer_backlog_bytes = 0
        """The undelivered bytes at the last message or progress check of a transfer that has filled the kernel's queue."""
        self._idle_timeout_s = context.limits.tcp_idle_s
        self._idle_timer: asyncio.TimerHandle | None = None

    @override
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)  # uvloop's transport is not a subclass.
        peer = self._transport.get_extra_info("peername")
        self._client = (peer[0], peer[1]) if peer else ("", 0)
        self._awaits_proxy = self._client[0] in self._context.proxies
        if not self._context.connection_limiter.acquire(self):
            self._transport.abort()
            return
        if not self._awaits_proxy and not self._assign_client():
            self._transport.abort()
            return
        self._transport.set_write_buffer_limits(high=_WRITE_HIGH_WATER_BYTES)
        self._check_idle()
        if self._buffer or self._unsent:
            self._transport.write(self._unsent)
            self._unsent = b""
            self._wait_for_turn()

    def _assign_client(self) -> bool:
        self._client_key = client_key(self._client[0])
        return self._context.connection_limiter.assign_client(self, self._client_key)

    @override
    def connection_lost(self, exc: Exception | None) -> None:
        if self._idle_timer is not None:
            self._idle_timer.cancel()
        for stream in self._streams:
            stream.cancel()
        self._free_buffers()  # A turn can keep this object alive after the limiter has stopped counting it.
        self._can_write.set()
        self._context.connection_limiter.release(self)
        if not self.closed.done():
            self.closed.set_result(None)

    @override
    def data_received(self, data: bytes) -> None:
        if self._awaits_proxy and (data := self._consume_proxy_header(data)) == b"":
            self._report_buffer_size()
            return
        if self._channel is not None:
            try:
                data = self._channel.receive(data)
            except ssl.SSLError as error:
                self._context.counters.tls_errors += 1
                log.debug("TLS connection failed.", client=self._client[0], error=str(error))
                self._transport.write(self._channel.data_to_send())
                self._close_transport()
                return
            if answer := self._channel.data_to_send():
                self._transport.write(answer)
            self._at_eof = self._channel.at_eof
        self._buffer += data
        if self._has_backlog:
            self._set_reading(False)
        else:
            self._wait_for_turn()
        self._report_buffer_size()

    @override
    def eof_received(self) -> bool:
        """Keep the connection half-open until the buffered queries are answered."""
        self._at_eof = True
        if not self._has_backlog:
            self._schedule_next()
        return True

    @override
    def pause_writing(self) -> None:
        self._can_write.clear()

    @override
    def resume_writing(self) -> None:
        self._can_write.set()
        self._record_activity()
        self._schedule_next()

    def drain(self) -> None:
        """Answer pending queries, then close as soon as the connection is idle."""
        self._idle_timeout_s = _DRAIN_IDLE_TIMEOUT_S
        self.last_activity_s = self._loop.time()  # An unread query may already have arrived.
        self._check_idle()

    def close(self) -> None:
        """Close after flushing the write buffer, or abort if that takes longer than the idle timeout."""
        if self._transport.is_closing():
            return
        if self._channel is not None:
            self._transport.write(self._channel.close_notify())
        self._close_transport()

    def _close_transport(self) -> None:
        self._transport.close()
        if self._idle_timer is not None:
            self._idle_timer.cancel()
        if not self.closed.done():
            self._idle_timer = self._loop.call_later(self._idle_timeout_s, self._transport.abort)

    def evict(self) -> None:
        if self._kernel_bytes():
            reset_on_close(self._transport.get_extra_info("socket"))
        self._transport.abort()
        self._free_buffers()  # The event loop can read thousands of other sockets before it calls `connection_lost`.

    def _free_buffers(self) -> None:
        self._buffer.clear()
        self._proxy_buffer.clear()
        self._channel = None

    def _consume_proxy_header(self, data: bytes) -> bytes:
        """Parse the PROXY header and return the data after it, which is empty until the header is complete."""
        self._proxy_buffer += data
        try:
            header = decode_proxy_header(bytes(self._proxy_buffer))
        except ProxyError as error:
            self._context.counters.proxy_errors += 1
            log.debug("Invalid PROXY header.", proxy=self._client[0], error=str(error))
            self._transport.abort()
            return b""
        if header is None:
            return b""
        self._awaits_proxy = False
        self._client = header.client or self._client
        if not self._assign_client():
            self._transport.abort()
            return b""
        data = bytes(self._proxy_buffer[header.size :])
        self._proxy_buffer.clear()
        return data

    @property
    def _is_backpressured(self) -> bool:
        """Whether reading must pause because the write buffer is full or too many replies are in progress."""
        return not self._can_write.is_set() or len(self._streams) >= _MAX_STREAMS

    def _answer_buffered(self) -> None:
        """Answer one batch of complete messages from the read buffer."""
        buffer, start, replies = self._buffer, 0, bytearray()
        started_s, answered = monotonic(), 0
        while answered < _MAX_BATCH_QUERIES and len(replies) < _WRITE_HIGH_WATER_BYTES and not self._is_backpressured:
            if answered and monotonic() - started_s > TIME_SLICE_S:
                break
            if (end := _message_end(buffer, start)) is None:
                break
            message, start = bytes(buffer[start + 2 : end]), end
            if len(message) < _MIN_MESSAGE_BYTES:
                self._at_eof = True  # Shorter than a DNS header, so it cannot be answered.
                start = len(buffer)
                break
            answered += 1
            reply = self._call_safely(message, self._context.matcher.answer, message, self._client[0], self._kind)
            if isinstance(reply, bytes):
                self._record_response(message, reply)
                replies += len(reply).to_bytes(2, "big") + reply
            elif isinstance(reply, StreamedReply):
                self._start_task(message, self._send_stream(reply))
            elif isinstance(reply, DeferredReply):
                self._start_task(message, self._send_deferred(message, reply))
            else:
                self._record_response(message, None)
        if answered:
            self._durations.add((monotonic() - started_s) / answered, answered)
            self._record_activity()
        del buffer[:start]
        if replies:
            self._write(bytes(replies))
        self._schedule_next()

    def _schedule_next(self) -> None:
        """Schedule the next batch, pause or resume reading, or close the connection."""
        self._report_buffer_size()
        if self._has_backlog or self._transport.is_closing():
            return
        is_reading = False
        if not self._is_backpressured:
            if _message_end(self._buffer, 0) is not None:
                self._wait_for_turn()
            elif self._at_eof and not self._streams:
                self.close()
                return
            else:
                is_reading = True
        self._set_reading(is_reading)

    def _set_reading(self, is_reading: bool) -> None:
        if is_reading is not self._is_reading:
            self._is_reading = is_reading
            (self._transport.resume_reading if is_reading else self._transport.pause_reading)()

    def _wait_for_turn(self) -> None:
        self._has_backlog = True
        self._context.turns.add(self._client_key, self._process_backlog)

    def _process_backlog(self) -> None:
        self._has_backlog = False
        if not self._transport.is_closing():
            self._answer_buffered()

    def _call_safely[T](self, message: bytes, function: Callable[..., T], *arguments: object) -> T | None:
        """Call `function`; if it raises, log the query and return None. Safe to call from any thread."""
        try:
            return function(*arguments)
        except Exception:  # One failing query must not affect the others.
            log.exception("Query failed.", transport=self._kind.name.lower(), packet=message[:512].hex())
            return None

    def _record_response(self, message: bytes, reply: bytes | None) -> None:
        context = self._context
        if reply is None:
            context.counters.dropped += 1
        else:
            self._rcode_counts[read_rcode(reply)] += 1
        if context.observers:
            exchange = Exchange(self._kind, self._client, self._server, message, reply)
            for observer in context.observers:
                observer.observe(exchange)

    def _start_task(self, message: bytes, coroutine: Coroutine[None, None, None]) -> None:
        """Send a streamed or deferred reply in the background."""
        task = self._loop.create_task(coroutine)
        self._streams[task] = len(message) + _STREAM_OVERHEAD_BYTES
        task.add_done_callback(self._on_task_done)

    def _on_task_done(self, task: asyncio.Task[None]) -> None:
        del self._streams[task]
        if not task.cancelled() and task.exception() is not None:
            log.error(
                "Cannot complete the response; aborting the connection.",
                client=self._client[0],
                error=repr(task.exception()),
            )
            self._transport.abort()  # A clean close could make a partial reply look complete.
        else:
            self._schedule_next()

    async def _send_stream(self, streamed: StreamedReply) -> None:
        # Anyone can cause a forwarded reply, and many transfers can wait for the quota. The connection is therefore
        # protected from eviction only by a transfer, and only from the first message.
        is_transfer = not isinstance(streamed, ForwardedReply)
        is_protected = False
        try:
            async with aclosing(streamed.messages) as messages:  # Do not leave cleanup to the garbage collector.
                async for message in messages:
                    await self._can_write.wait()
                    if self._transport.is_closing():
                        return
                    if is_transfer and not is_protected:
                        is_protected = True
                        self._begin_transfer()
                    self._write(len(message).to_bytes(2, "big") + message)
                    self._rcode_counts[read_rcode(message)] += 1
                    self._record_activity()
                    if not is_transfer:  # The buffer limit does not count a running transfer.
                        self._report_buffer_size()
                    elif self._transport.get_write_buffer_size():
                        self._transfer_backlog_bytes = self._undelivered_bytes()
        finally:
            if is_protected:
                self._end_transfer()

    def _begin_transfer(self) -> None:
        self.running_transfers += 1
        self._report_buffer_size()
        allow_long_send_queue(self._transport.get_extra_info("socket"))

    def _end_transfer(self) -> None:
        self.running_transfers -= 1
        if self._undelivered_bytes():
            self._context.connection_limiter.protect_until_flushed(self)

    def _undelivered_bytes(self) -> int:
        return self._transport.get_write_buffer_size() + self._kernel_bytes()

    def _record_transfer_progress(self) -> None:
        """Count it as activity if the client has read part of a transfer from the kernel's queue.

        The kernel accepts more data only after about a third of a queue of several MiB is delivered. A secondary on a
        slow link needs longer than the idle timeout for that.
        """
        if not self._transfer_backlog_bytes:
            return
        backlog_bytes = self._undelivered_bytes()
        if self._transfer_backlog_bytes - backlog_bytes >= _MIN_TRANSFER_PROGRESS_BYTES:
            self._transfer_backlog_bytes = backlog_bytes
            self._record_activity()

    async def _send_deferred(self, message: bytes, deferred: DeferredReply) -> None:
        reply = await self._loop.run_in_executor(self._context.executor, self._call_safely, message, deferred.compute)
        if self._transport.is_closing():
            return
        self._record_response(message, reply)
        if reply is not None:
            self._write(len(reply).to_bytes(2, "big") + reply)
            self._record_activity()

    def _write(self, octets: bytes) -> None:
        if len(octets) > self._largest_write_bytes:
            self._largest_write_bytes = len(octets)
        self._unconfirmed_bytes += len(octets)
        self._transport.write(octets if self._channel is None else self._channel.encrypt(octets))

    @property
    def buffered_bytes(self) -> int:
        size_bytes = len(self._buffer)
        if unsent_bytes := self._transport.get_write_buffer_size():
            # The transport keeps all the data of a write until the last byte is sent.
            size_bytes += max(unsent_bytes, self._largest_write_bytes)
        if self._unconfirmed_bytes > BUFFER_THRESHOLD_BYTES:
            size_bytes += self._kernel_bytes()
        if self._streams:
            size_bytes += sum(self._streams.values())
        if self._awaits_proxy:
            size_bytes += len(self._proxy_buffer)
        return size_bytes if self._channel is None else size_bytes + self._channel.buffered_bytes

    def _kernel_bytes(self) -> int:
        """Return the size of the kernel's send queue. To save system calls, a queue that must be small counts as 0."""
        if self._unconfirmed_bytes <= BUFFER_THRESHOLD_BYTES or self._transport.is_closing():
            return 0
        size_bytes = send_queue_bytes(self._transport.get_extra_info("socket"))
        self._unconfirmed_bytes = size_bytes + self._transport.get_write_buffer_size()
        return size_bytes

    def _report_buffer_size(self) -> None:
        """Report the buffer size to the connection limiter if it is, or just was, above the threshold."""
        was_over_threshold, self._over_buffer_threshold = (
            self._over_buffer_threshold,
            self.buffered_bytes > BUFFER_THRESHOLD_BYTES,
        )
        if was_over_threshold or self._over_buffer_threshold:
            self._context.connection_limiter.enforce_buffer_limit(self)

    def _record_activity(self) -> None:
        self.last_activity_s = self._loop.time()
        self._context.connection_limiter.touch(self)

    def _check_idle(self) -> None:
        """Close the connection if it has timed out; otherwise restart the idle timer."""
        if self._transport.is_closing():
            return
        if self._idle_timer is not None:
            self._idle_timer.cancel()
        self._record_transfer_progress()
        remaining_s = self.last_activity_s + self._idle_timeout_s - self._loop.time()
        if remaining_s > 0:
            self._idle_timer = self._loop.call_later(remaining_s, self._check_idle)
        elif not self._can_write.is_set():
            self._context.counters.tcp_closed_slow += 1
            self._transport.abort()  # The client is not reading, so the buffer would never drain.
        elif self._streams or self._has_backlog:  # The client is waiting for the server.
            self._idle_timer = self._loop.call_later(self._idle_timeout_s, self._check_idle)
        else:
            self._context.counters.tcp_closed_idle += 1
            self.close()


def _message_end(buffer: bytearray, start: int) -> int | None:
    """Return the end offset of the length-prefixed message at `start`, or None if it is incomplete."""
    if len(buffer) - start < 2:
        return None
    end = start + 2 + int.from_bytes(buffer[start : start + 2], "big")
    return end if end <= len(buffer) else None


_ACCEPT_ITERATIONS: Final = 3
_CLOSE_GRACE_S: Final = 0.2
"""Time that clients still active after the drain period get to read their last responses."""


class TcpListener:
    """A listener on one TCP socket. It uses TLS if given a certificate."""

    def __init__(
        self,
        sock: socket.socket,
        address: Address,
        context: ListenerContext,
        certificate: CertificateStore | None = None,
    ) -> None:
        self._socket = sock
        self._address = (address.host, address.port)
        self._context = context
        self._certificate = certificate
        self.connections: dict[Connection, None] = {}  # in order of arrival
        self._server: asyncio.Server | None = None

    async def start(self) -> None:
        loop = asyncio.get_running_loop()
        self._server = await loop.create_server(self._accept, sock=self._socket, backlog=BACKLOG)

    async def _stop_accepting(self) -> None:
        if self._server is None:
            self._socket.close()
            return
        for _ in range(_ACCEPT_ITERATIONS):
            await asyncio.sleep(0)  # Accept the connections already in the kernel's backlog.
        self._server.close()

    async def stop(self) -> None:
        """Stop accepting connections, drain the open ones and close them."""
        await self._stop_accepting()
        for connection in list(self.connections):
            connection.drain()
        closed = [connection.closed for connection in self.connections]
        if closed:
            await asyncio.wait(closed, timeout=self._context.limits.drain_s)
        for connection in list(self.connections):
            connection.close()
        await asyncio.sleep(_CLOSE_GRACE_S if self.connections else 0)
        for connection in list(self.connections):
            connection.evict()

    def _accept(self, received: bytes = b"", unsent: bytes = b"") -> Connection:
        channel = None if self._certificate is None else TlsChannel(self._certificate.context)
        connection = Connection(self._context, self._address, channel, received, unsent)
        self.connections[connection] = None
        connection.closed.add_done_callback(lambda _: self.connections.pop(connection))
        return connection
