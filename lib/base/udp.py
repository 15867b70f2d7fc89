"""A UDP client socket that is closed even if the task that opens it is cancelled."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from typing import Any, Final, cast, override

type Endpoint = tuple[str, int]
MAX_QUEUED_DATAGRAMS: Final = 64
"""Further datagrams are dropped, as in a full receive buffer."""


class UdpSocket(asyncio.DatagramProtocol):
    """A socket returned by `open_udp_socket`."""

    def __init__(self) -> None:
        self._transport: asyncio.DatagramTransport | None = None
        self._closed = False
        self._received: asyncio.Queue[tuple[bytes, Endpoint] | Exception] = asyncio.Queue()

    def send(self, data: bytes, destination: Endpoint | None = None) -> None:
        """Send a datagram. Omit `destination` if the socket has a remote address."""
        assert self._transport is not None
        self._transport.sendto(data, destination)

    async def receive(self) -> tuple[bytes, Endpoint]:
        """Return the next datagram and its source. Raises OSError, for example after an ICMP error."""
        received = await self._received.get()
        if isinstance(received, Exception):
            raise received
        return received

    def close(self) -> None:
        self._closed = True
        if self._transport is not None:
            self._transport.close()

    @override
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.DatagramTransport, transport)
        if self._closed:
            transport.close()

    @override
    def datagram_received(self, data: bytes, addr: Endpoint) -> None:
        if self._received.qsize() < MAX_QUEUED_DATAGRAMS:
            self._received.put_nowait((data, addr))

    @override
    def error_received(self, exc: Exception) -> None:
        self._received.put_nowait(exc if isinstance(exc, OSError) else OSError(str(exc)))


@asynccontextmanager
async def open_udp_socket(**options: Any) -> AsyncIterator[UdpSocket]:
    """Open a socket with the options of `loop.create_datagram_endpoint`. Raises OSError.

    When that call is cancelled, uvloop (0.23) leaves the socket open, and closing the event loop then blocks forever.
    """
    with closing(UdpSocket()) as udp:
        await asyncio.get_running_loop().create_datagram_endpoint(lambda: udp, **options)
        yield udp
