"""Tests for the health and metrics listener."""

import asyncio
import socket
from collections.abc import AsyncIterator, Iterator
from contextlib import ExitStack

import pytest
from aiohttp import web

from lib.base.http_server import MAX_CONNECTIONS, MonitoringServer

REQUEST = b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"


class Clients:
    """A factory for connections from chosen loopback addresses."""

    def __init__(self, stack: ExitStack, port: int) -> None:
        self._stack = stack
        self._port = port

    async def connect(self, client: str) -> socket.socket:
        instance = self._stack.enter_context(socket.socket())
        instance.setblocking(False)
        instance.bind((client, 0))
        await asyncio.get_running_loop().sock_connect(instance, ("127.0.0.1", self._port))
        return instance


async def send(connection: socket.socket, octets: bytes = REQUEST) -> bytes:
    """Return the response, or empty bytes if the connection is closed."""
    loop = asyncio.get_running_loop()
    try:
        await loop.sock_sendall(connection, octets)
        async with asyncio.timeout(5):
            return await loop.sock_recv(connection, 10_000)
    except ConnectionError:
        return b""


@pytest.fixture
async def server() -> AsyncIterator[MonitoringServer]:
    async def healthy(_request: web.Request) -> web.Response:
        return web.Response(text="ok\n")

    instance = MonitoringServer({"/healthz": healthy})
    await instance.listen("127.0.0.1", 0)
    yield instance
    await instance.stop()


@pytest.fixture
def clients(server: MonitoringServer) -> Iterator[Clients]:
    with ExitStack() as stack:
        yield Clients(stack, server.port)


@pytest.mark.real_process
async def test_connection_flood_evicts_only_the_flooding_client(clients: Clients) -> None:
    monitor = await clients.connect("127.0.0.2")
    assert b" 200 " in await send(monitor)
    attackers = [await clients.connect("127.0.0.3") for _ in range(2 * MAX_CONNECTIONS)]
    assert b" 200 " in await send(monitor)
    assert b" 200 " in await send(await clients.connect("127.0.0.4"))
    replies = [await send(attacker) for attacker in attackers]
    assert replies[: MAX_CONNECTIONS + 2] == [b""] * (MAX_CONNECTIONS + 2)
    assert all(b" 200 " in reply for reply in replies[MAX_CONNECTIONS + 2 :])


@pytest.mark.real_process
async def test_malformed_requests_are_rejected_without_logging(
    clients: Clients, caplog: pytest.LogCaptureFixture
) -> None:
    for octets in (b"GET /" + b"x" * 9000 + b" HTTP/1.1\r\n\r\n", b"\x16\x03\x01\r\n\r\n"):
        assert b" 400 " in await send(await clients.connect("127.0.0.2"), octets)
    assert not caplog.records
