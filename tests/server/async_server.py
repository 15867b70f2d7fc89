"""Helpers that run and query a name server on the test's event loop."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import dns.message
import dns.rcode

from lib.kube.client import Client
from lib.kube.transport import ClientConfig
from server.app import NameServer
from server.config import Address, ServerConfig
from tests.server.client import query_udp
from tests.server.hosted_api import FakeHostedApi

ANY_PORT = Address("127.0.0.1", 0)
WAIT_TIMEOUT_S = 60.0


@asynccontextmanager
async def run_server(config: ServerConfig) -> AsyncIterator[NameServer]:
    server = NameServer(config)
    await server.start()
    try:
        yield server
    finally:
        await server.stop()


@asynccontextmanager
async def run_hosted_server(api: FakeHostedApi, **options: Any) -> AsyncIterator[NameServer]:
    """Run a server that watches the fake API."""
    async with Client(ClientConfig(api.url), field_manager="server") as client:
        config = ServerConfig((ANY_PORT,), **{"name": "pod-a", "client": client, "http": (ANY_PORT,), **options})
        async with run_server(config) as server:
            yield server


async def query_server(server: NameServer, name: str, rdtype: str = "A") -> dns.message.Message:
    query = dns.message.make_query(name, rdtype, flags=0)
    return await query_udp(query, "127.0.0.1", WAIT_TIMEOUT_S, server.ports[0])


async def query_rdata(server: NameServer, name: str, rdtype: str = "A") -> list[str] | str:
    """Return the sorted answer RDATA, or the RCODE if it is not NOERROR."""
    reply = await query_server(server, name, rdtype)
    if reply.rcode() != dns.rcode.NOERROR:
        return dns.rcode.to_text(reply.rcode())
    return sorted(str(rdata) for rrset in reply.answer for rdata in rrset)


async def wait_for_answer(server: NameServer, name: str, expected: list[str] | str, rdtype: str = "A") -> None:
    found: list[str] | str = []
    try:
        async with asyncio.timeout(WAIT_TIMEOUT_S):
            while (found := await query_rdata(server, name, rdtype)) != expected:  # noqa: ASYNC110 - there is no event to await
                await asyncio.sleep(0.005)
    except TimeoutError:
        raise AssertionError(f"{name} {rdtype} is still {found}, expected {expected}") from None
