"""A TCP listener that leaves new connections to native code until they need an asyncio transport."""

import asyncio
import socket
from typing import Final, override

import structlog

from server._native import Acceptor, Tables
from server.config import Address
from server.listening.context import ListenerContext
from server.listening.tcp import TcpListener
from server.observe.query_log import Exchange
from server.protocol.wire import Transport

_MAX_NATIVE_CONNECTIONS: Final = 128
_HANDOVER_INTERVAL_S: Final = 0.1
"""The longest time before a connection becomes subject to the idle timeout and eviction."""
_ACCEPT_RETRY_S: Final = 1.0
_DRAIN_BATCHES: Final = 64
"""Enough batches to empty the listen backlog."""

log = structlog.get_logger(__name__)


class NativeTcpListener(TcpListener):
    """A listener for TCP without TLS or the PROXY protocol."""

    def __init__(self, sock: socket.socket, address: Address, context: ListenerContext, tables: Tables) -> None:
        super().__init__(sock, address, context)
        self._tables = tables
        self._loop = asyncio.get_running_loop()
        self._acceptor: Acceptor | None = Acceptor(sock.fileno())
        self._handovers: set[asyncio.Task[None]] = set()
        self._has_timer = False

    @override
    async def start(self) -> None:
        self._resume()

    def _resume(self) -> None:
        if self._acceptor is not None:
            self._loop.add_reader(self._acceptor.fileno(), self._poll)

    @override
    async def _stop_accepting(self) -> None:
        if self._acceptor is not None:
            for _ in range(_DRAIN_BATCHES):
                self._poll()
            self._take_over(everything=True)
            self._loop.remove_reader(self._acceptor.fileno())
            self._acceptor = None
        self._socket.close()
        await asyncio.gather(*self._handovers)

    def _poll(self) -> None:
        if self._acceptor is None:
            return
        context, counters = self._context, self._context.counters
        room = max(0, min(context.connection_limiter.room - len(self._handovers), _MAX_NATIVE_CONNECTIONS))
        activity = self._acceptor.poll(self._tables, room, bool(context.observers))
        counters.tcp_opened += activity.closed_connections
        rcodes = activity.rcodes
        for rcode in rcodes:
            counters.tcp[rcode] += 1
        if rcodes:
            counters.durations[Transport.TCP].add(activity.busy_s / len(rcodes), len(rcodes))
        for each in activity.exchanges:
            for observer in context.observers:
                observer.observe(Exchange(Transport.TCP, each.client, self._address, each.query, each.response))
        if activity.accept_error and self._loop.remove_reader(self._acceptor.fileno()):
            log.warning("Cannot accept TCP connections; retrying.", error=activity.accept_error)
            self._loop.call_later(_ACCEPT_RETRY_S, self._resume)
        self._take_over(everything=False)
        if not self._has_timer:
            self._has_timer = True
            self._loop.call_later(_HANDOVER_INTERVAL_S, self._on_timer)

    def _on_timer(self) -> None:
        self._has_timer = False
        self._take_over(everything=True)

    def _take_over(self, *, everything: bool) -> None:
        for each in self._acceptor.take_handovers(everything) if self._acceptor else ():
            task = self._loop.create_task(self._connect(socket.socket(fileno=each.fd), each.received, each.unsent))
            self._handovers.add(task)
            task.add_done_callback(self._handovers.discard)

    async def _connect(self, sock: socket.socket, received: bytes, unsent: bytes) -> None:
        try:
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            await self._loop.connect_accepted_socket(lambda: self._accept(received, unsent), sock)
        except OSError:  # The client reset the connection.
            sock.close()
