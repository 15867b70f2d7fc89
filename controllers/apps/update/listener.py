"""The UDP and TCP listener of a gateway that runs in its own process."""

import asyncio
import socket
from collections import Counter
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Coroutine
from contextlib import aclosing, asynccontextmanager, closing, suppress
from typing import Any, Final, Protocol, cast, override

from controllers.apps.update.timing import TIMEOUT_S
from lib.base.remote_client import client_key, limit_kernel_buffers
from lib.zonemodel.hosted_zone import GROUP_PREAMBLE

MAX_REQUESTS: Final = 512
"""The limit on open connections, and separately on unanswered datagrams."""
MAX_CONNECTIONS_PER_CLIENT: Final = 384
"""Most of the total, because a name server or another replica relays the requests of many clients."""
IDLE_TIMEOUT_S: Final = 10.0
DRAIN_TIMEOUT_S: Final = 2 * TIMEOUT_S + 10
"""Long enough for an update to wait in the queue, time out and be rolled back."""
DATAGRAM_PREAMBLE: Final = b"\0\0\x80datagram"
"""A TCP message from another replica, which says that the requests after it arrived over UDP."""
_DRAIN_IDLE_TIMEOUT_S: Final = 0.5


class Handler(Protocol):
    """The part of `UpdateGateway` that answers DNS messages."""

    def handle(
        self, wire: bytes, client: str, udp: bool = False, group: str | None = None
    ) -> AsyncGenerator[bytes]: ...


class _Listener(asyncio.DatagramProtocol):
    def __init__(self, gateway: Handler) -> None:
        self._gateway = gateway
        self._clients: dict[asyncio.StreamWriter, str] = {}
        """The client of each open connection."""
        self._idle: dict[asyncio.StreamWriter, None] = {}
        """The connections whose client has yet to send a request or to read a response, longest waiting first."""
        self._responding: set[asyncio.StreamWriter] = set()
        self.datagrams: set[asyncio.Task[None]] = set()
        self.connections: set[asyncio.Task[None]] = set()
        self.is_draining = False

    @override
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.DatagramTransport, transport)

    @override
    def datagram_received(self, data: bytes, addr: Any) -> None:
        if len(self.datagrams) < MAX_REQUESTS and not self.is_draining:
            _start(self.datagrams, self._answer_datagram(data, addr))

    def accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Serve a connection. At a limit, an idle connection is closed, which can be the new one."""
        host = (writer.get_extra_info("peername") or ("",))[0]
        self._clients[writer] = client_key(host)
        self._idle[writer] = None
        counts = Counter(self._clients.values())
        if len(self._clients) > MAX_REQUESTS or counts[self._clients[writer]] > MAX_CONNECTIONS_PER_CLIENT:
            self._abort(max(self._idle, key=lambda each: counts[self._clients[each]]))
        _start(self.connections, self._serve(reader, writer, host))

    def _abort(self, writer: asyncio.StreamWriter) -> None:
        """Free a connection at once. `close` would keep the socket for as long as the client leaves a response unread."""
        self._idle.pop(writer, None)
        if self._clients.pop(writer, None) is not None:
            writer.transport.abort()

    async def drain(self) -> None:
        """Answer the requests that have arrived. The next leader cannot start until this returns."""
        self.is_draining = True
        await asyncio.sleep(0)  # A connection that was just accepted gets its task.
        await self._wait_for_requests(_DRAIN_IDLE_TIMEOUT_S)
        for writer in self._idle:
            if writer not in self._responding:
                writer.close()
        await self._wait_for_requests(DRAIN_TIMEOUT_S)

    async def _wait_for_requests(self, timeout_s: float) -> None:
        if pending := self.datagrams | self.connections:
            await asyncio.wait(pending, timeout=timeout_s)

    async def _answer_datagram(self, wire: bytes, peer: Any) -> None:
        async for reply in self._gateway.handle(wire, peer[0], udp=True):
            self._transport.sendto(reply, peer)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, host: str) -> None:
        try:
            with suppress(OSError):
                with closing(writer), suppress(EOFError):
                    await self._answer_requests(reader, writer, host)
                async with self._waiting_for_client(writer):
                    await writer.wait_closed()
                self._clients.pop(writer, None)
        finally:
            self._abort(writer)

    async def _answer_requests(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, host: str) -> None:
        group, udp = None, False
        while True:
            async with self._waiting_for_client(writer):
                await asyncio.sleep(0)  # Reading pipelined requests from the buffer would never yield to other clients.
                wire = await reader.readexactly(int.from_bytes(await reader.readexactly(2), "big"))
            if wire.startswith(GROUP_PREAMBLE):
                group = wire.removeprefix(GROUP_PREAMBLE).decode("latin-1")
            elif wire == DATAGRAM_PREAMBLE:
                udp = True
            elif writer.is_closing():
                return
            else:
                await self._respond(writer, self._gateway.handle(wire, host, udp, group))
                if self.is_draining:
                    return

    async def _respond(self, writer: asyncio.StreamWriter, replies: AsyncGenerator[bytes]) -> None:
        self._responding.add(writer)
        try:
            async with aclosing(replies):
                async for reply in replies:
                    if writer.is_closing():
                        return
                    writer.write(len(reply).to_bytes(2, "big") + reply)
                    async with self._waiting_for_client(writer):
                        await writer.drain()
        finally:
            self._responding.remove(writer)

    @asynccontextmanager
    async def _waiting_for_client(self, writer: asyncio.StreamWriter) -> AsyncIterator[None]:
        """Count a connection as idle within the block. Raises OSError if it times out or was closed to make room."""
        if writer not in self._clients:
            raise ConnectionAbortedError("the connection was closed to make room")
        self._idle[writer] = None
        try:
            async with asyncio.timeout(IDLE_TIMEOUT_S):
                yield
        finally:
            self._idle.pop(writer, None)


def _start(tasks: set[asyncio.Task[None]], work: Coroutine[None, None, None]) -> None:
    task = asyncio.create_task(work)
    tasks.add(task)
    task.add_done_callback(tasks.discard)


@asynccontextmanager
async def listen(gateway: Handler, host: str | None, port: int) -> AsyncIterator[Callable[[], Awaitable[None]]]:
    """Serve UDP and TCP on one address, or on all if `host` is None. Raises OSError.

    Yields a function that refuses new connections and waits up to DRAIN_TIMEOUT_S for the requests in progress.
    """
    listener, loop = _Listener(gateway), asyncio.get_running_loop()
    address = (host or ("::" if socket.has_dualstack_ipv6() else "0.0.0.0"), port)
    with (
        closing(await asyncio.start_server(listener.accept, host, port, backlog=MAX_REQUESTS)) as server,
        closing((await loop.create_datagram_endpoint(lambda: listener, address))[0]),
    ):
        for bound in server.sockets:
            limit_kernel_buffers(bound)

        async def drain() -> None:
            server.close()
            await listener.drain()

        try:
            yield drain
        finally:
            tasks = listener.datagrams | listener.connections
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
