"""A gateway that stops first answers the requests that it has accepted."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator
from contextlib import closing

import pytest

from controllers.apps.update.listener import listen
from server.answer.gateway_client import exchange
from server.config import Address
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
