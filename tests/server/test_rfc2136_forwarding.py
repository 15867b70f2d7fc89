"""Forwarding to the update gateway is bounded and does not block queries."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator
from functools import partial

import dns.message
import dns.tsig
import pytest

from server.answer.forward import exchange
from server.config import Address, ServerConfig
from tests.product.update.client import Updater
from tests.server.async_server import ANY_PORT, query_rdata, run_server, wait_until
from tools.ports import free_port

KEY = dns.tsig.Key("key.default", bytes(32))


async def test_stalled_gateway_gets_a_bounded_number_of_signed_updates(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("server.answer.forward.MAX_PENDING_PER_CLIENT", 2)
    received, resume = [], asyncio.Event()

    async def gateway(packet: bytes, client: str) -> AsyncGenerator[bytes]:
        received.append(packet)
        await resume.wait()
        yield dns.message.make_response(dns.message.from_wire(packet, KEY)).to_wire()

    async with run_server(ServerConfig((ANY_PORT,), update_gateway=gateway)) as server:
        updater = Updater(server.ports[0], "example.test", KEY)
        assert await Updater(updater.port, updater.domain, None).send() == "REFUSED"
        stalled = asyncio.gather(updater.send(), updater.send(), updater.send(udp=True))
        await wait_until(lambda: len(received) == 3, "the forwarded updates")
        assert await updater.send_wire(updater.build().to_wire()) == "SERVFAIL"
        assert await query_rdata(server, "example.test") == "REFUSED"
        resume.set()
        assert [*await stalled, await updater.send()] == ["NOERROR"] * 4


async def test_unreachable_gateway_fails_only_updates() -> None:
    gateway = partial(exchange, Address("127.0.0.1", free_port()))
    async with run_server(ServerConfig((ANY_PORT,), update_gateway=gateway)) as server:
        updater = Updater(server.ports[0], "example.test", KEY)
        assert await updater.send_wire(updater.build().to_wire()) == "SERVFAIL"
        assert await query_rdata(server, "example.test", "SOA") == "REFUSED"
