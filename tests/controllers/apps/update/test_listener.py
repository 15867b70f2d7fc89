"""The gateway's listener shares its connections among clients, and answers accepted requests before it stops."""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import ExitStack, closing

import pytest

from controllers.apps.update.listener import listen
from server.answer.gateway_client import exchange
from server.config import Address
from tools.polling import wait_until
from tools.ports import free_port


class SlowGateway:
    def __init__(self) -> None:
        self.received, self.may_answer = asyncio.Event(), asyncio.Event()

    async def handle(
        self, wire: bytes, client: str, udp: bool = False, group: str | None = None
    ) -> AsyncGenerator[bytes]:
        self.group = group
        self.received.set()
        await self.may_answer.wait()
        yield wire


async def test_drain_refuses_new_connections_and_waits_for_requests() -> None:
    gateway, port = SlowGateway(), free_port()
    async with listen(gateway, "127.0.0.1", port) as drain:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        with closing(writer):
            writer.write(b"\x00\x01x")
            writer.write_eof()
            await gateway.received.wait()
            draining = asyncio.ensure_future(drain())
            await asyncio.sleep(0)
            with pytest.raises(ConnectionRefusedError):
                await asyncio.open_connection("127.0.0.1", port)
            assert not draining.done()
            gateway.may_answer.set()
            await draining
            assert await reader.read() == b"\x00\x01x"
            assert gateway.group is None


@pytest.mark.parametrize("group", ["", "internal"])
async def test_name_server_sends_its_group_to_the_gateway(group: str) -> None:
    gateway, port = SlowGateway(), free_port()
    gateway.may_answer.set()
    async with listen(gateway, "127.0.0.1", port):
        replies = [each async for each in exchange(Address("127.0.0.1", port), b"x", "192.0.2.1", group)]
    assert (replies, gateway.group) == ([b"x"], group)


class EchoGateway:
    """A gateway that echoes requests, except that `wait` gets no response and `long` gets an endless one."""

    def __init__(self) -> None:
        self.requests: list[bytes] = []

    async def handle(
        self, wire: bytes, client: str, udp: bool = False, group: str | None = None
    ) -> AsyncGenerator[bytes]:
        self.requests.append(wire)
        if wire == b"wait":
            await asyncio.Event().wait()
        while wire == b"long":
            yield bytes(60_000)
        yield wire


async def connect(stack: ExitStack, port: int, source: str) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    reader, writer = await asyncio.open_connection("127.0.0.1", port, local_addr=(source, 0))
    stack.callback(writer.close)
    return reader, writer


@pytest.mark.real_process
@pytest.mark.parametrize(
    ("hostile", "per_client"),
    [
        pytest.param(b"", 4, id="silent"),
        pytest.param(b"\0\4long", 4, id="not reading"),
        pytest.param(b"\0\4wait", 2, id="in progress"),
    ],
)
async def test_flood_of_one_client_displaces_no_other(
    monkeypatch: pytest.MonkeyPatch, hostile: bytes, per_client: int
) -> None:
    monkeypatch.setattr("controllers.apps.update.listener.MAX_REQUESTS", 4)
    monkeypatch.setattr("controllers.apps.update.listener.MAX_CONNECTIONS_PER_CLIENT", per_client)
    port = free_port()
    with ExitStack() as stack:
        async with listen(EchoGateway(), "127.0.0.1", port):
            earlier = await connect(stack, port, "127.0.0.1")
            for _ in range(12):
                _, writer = await connect(stack, port, "127.0.0.2")
                writer.write(hostile)
            for reader, writer in (earlier, await connect(stack, port, "127.0.0.3")):
                writer.write(b"\0\1x")
                assert await reader.read(3) == b"\0\1x"


@pytest.mark.real_process
async def test_pipelined_requests_take_turns_with_other_connections() -> None:
    gateway, port = EchoGateway(), free_port()
    with ExitStack() as stack:
        async with listen(gateway, "127.0.0.1", port):
            _, flooding = await connect(stack, port, "127.0.0.1")
            _, other = await connect(stack, port, "127.0.0.1")
            flooding.write(b"\0\1a" * 1000)
            other.write(b"\0\1b")
            await wait_until(lambda: b"b" in gateway.requests, "the other request")
    assert gateway.requests.index(b"b") < 20
