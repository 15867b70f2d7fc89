"""Forwarding to the update gateway is bounded and does not block queries."""

import asyncio
import socket
from collections.abc import AsyncGenerator
from contextlib import AsyncExitStack, aclosing, closing
from functools import partial
from pathlib import Path
from unittest.mock import Mock

import dns.message
import dns.query
import dns.rcode
import dns.tsig
import pytest

from lib.base.ratelimit import TokenBucket
from lib.base.udp import open_udp_socket
from lib.zonemodel.hosted_zone import GROUP_PREAMBLE
from server.answer.forward import UpdateForwarder
from server.answer.gateway_client import exchange
from server.answer.query import Query
from server.app import NameServer
from server.config import Address, Limits, ServerConfig, TlsConfig
from server.protocol.wire import ForwardedReply, Transport
from tests.product.update.client import Updater
from tests.server.async_server import ANY_PORT, query_rdata, run_server
from tests.server.certificate import write_certificate
from tests.server.client import framed
from tools.polling import wait_until
from tools.ports import free_port

pytestmark = pytest.mark.real_process  # The simulator has no Rust fast path.

KEY = dns.tsig.Key("key.default", bytes(32))
FORGED = dns.tsig.Key("forged.default", bytes(32))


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


async def test_ipv6_network_shares_the_limit_on_pending_requests(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("server.answer.forward.MAX_PENDING_PER_CLIENT", 1)
    forwarded = []

    async def gateway(packet: bytes, client: str) -> AsyncGenerator[bytes]:
        forwarded.append(client)
        yield packet

    forwarder = UpdateForwarder(gateway, Mock())
    async with AsyncExitStack() as stack:
        for host in ("2001:db8::1", "2001:db8::2", "2001:db8:0:1::1"):
            reply = forwarder.forward(Query(bytes(12), host, Transport.TCP), bytes(12), 512)
            assert isinstance(reply, ForwardedReply)
            await anext(await stack.enter_async_context(aclosing(reply.messages)))
    assert forwarded == ["2001:db8::1", "2001:db8:0:1::1"]


async def test_unreachable_gateway_fails_only_updates(monkeypatch: pytest.MonkeyPatch) -> None:
    gateway = partial(exchange, Address("127.0.0.1", free_port()))
    async with run_server(ServerConfig((ANY_PORT,), update_gateway=gateway)) as server:
        updater = Updater(server.ports[0], "example.test", KEY)
        monkeypatch.setattr("server.answer.gateway_client.LEADER_WAIT_S", 600)
        assert await query_rdata(server, "example.test", "SOA") == "REFUSED", "an unsigned query must not wait"
        monkeypatch.setattr("server.answer.gateway_client.LEADER_WAIT_S", 0.01)
        assert await updater.send_wire(updater.build().to_wire()) == "SERVFAIL"


@pytest.mark.parametrize("is_update", [True, False])
async def test_signed_request_waits_for_a_gateway_that_restarts(
    monkeypatch: pytest.MonkeyPatch, is_update: bool
) -> None:
    port, refused, connect = free_port(), asyncio.Event(), asyncio.open_connection

    async def observe_refusal(host: str, target: int) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        try:
            return await connect(host, target)
        except ConnectionRefusedError:
            refused.set()
            raise

    async def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(await reader.read())
        writer.close()

    monkeypatch.setattr(asyncio, "open_connection", observe_refusal)
    query = dns.message.make_query("example.test", "SOA")
    query.use_tsig(KEY)
    wire = (Updater(port, "example.test", KEY).build() if is_update else query).to_wire()
    async with aclosing(exchange(Address("127.0.0.1", port), wire, "192.0.2.1")) as replies:
        reply = asyncio.ensure_future(anext(replies))
        await refused.wait()
        async with await asyncio.start_server(echo, "127.0.0.1", port):
            assert (await reply, await anext(replies)) == (GROUP_PREAMBLE, wire)


@pytest.mark.parametrize(("is_answered", "rcode"), [(True, "NOERROR"), (False, "SERVFAIL")])
async def test_stopping_server_answers_what_it_has_forwarded(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, is_answered: bool, rcode: str
) -> None:
    monkeypatch.setattr("server.answer.forward.DRAIN_TIMEOUT_S", 60 if is_answered else 0)
    received, resume = [], asyncio.Event()

    async def gateway(packet: bytes, client: str) -> AsyncGenerator[bytes]:
        received.append(packet)
        await resume.wait()
        yield dns.message.make_response(dns.message.from_wire(packet, KEY)).to_wire()

    tls = TlsConfig((ANY_PORT,), *write_certificate(tmp_path, 1))
    server = NameServer(ServerConfig((ANY_PORT,), update_gateway=gateway, tls=tls, limits=Limits(drain_s=0)))
    await server.start()
    updater = Updater(server.ports[0], "example.test", KEY)
    wire = updater.build().to_wire()

    async def over_udp() -> str:
        async with open_udp_socket(family=socket.AF_INET) as udp:
            udp.send(wire, server.addresses[0])
            return dns.rcode.Rcode((await udp.receive())[0][3] & 0xF).name

    async def over_tls() -> str:
        context = dns.query.make_ssl_context(verify=False, check_hostname=False)
        reader, writer = await asyncio.open_connection(*server.tls_addresses[0], ssl=context)
        with closing(writer):
            writer.write(framed(wire))
            response = await reader.read()
        return dns.rcode.Rcode(response[5] & 0xF).name

    replies = asyncio.gather(updater.send_wire(wire), over_udp(), over_tls())
    await wait_until(lambda: len(received) == 3, "the forwarded updates")
    stopping = asyncio.create_task(server.stop())
    if is_answered:
        await asyncio.wait([stopping], timeout=0.3)  # Longer than a stop takes without forwarded requests.
        late = await updater.send_wire(wire)
        resume.set()
        assert late == "SERVFAIL", "new updates must not prolong the drain"
    assert list(await replies) == [rcode] * 3
    await stopping


async def accept_only_key(packet: bytes, client: str) -> AsyncGenerator[bytes]:
    request = dns.message.from_wire(packet, {key.name: key for key in (KEY, FORGED)})
    response = dns.message.make_response(request)
    response.set_rcode(dns.rcode.NOERROR if request.keyname == KEY.name else dns.rcode.NOTAUTH)
    yield response.to_wire()


async def test_excess_rejections_stall_only_their_connections(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("server.answer.forward.REJECTED_BYTES_PER_S", 1)
    monkeypatch.setattr("server.answer.forward.MAX_REJECTION_DELAY_S", 600)
    async with run_server(ServerConfig((ANY_PORT,), update_gateway=accept_only_key)) as server:
        valid, forged, unsigned = (Updater(server.ports[0], "example.test", key) for key in (KEY, FORGED, None))
        wires = (forged.build().to_wire(), unsigned.build().to_wire(), valid.build().to_wire()[:-1])
        stalled = [asyncio.create_task(valid.send_wire(wire)) for wire in wires]
        assert {await valid.send() for _ in range(10)} == {"NOERROR"}
        assert [task.cancel() for task in stalled] == [True] * 3
        await asyncio.wait(stalled)


async def test_forged_datagrams_do_not_lock_out_a_valid_key(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("server.answer.forward._new_bucket", lambda _: TokenBucket(0, 2, 0))
    async with run_server(ServerConfig((ANY_PORT,), update_gateway=accept_only_key)) as server:
        valid, forged = (Updater(server.ports[0], "example.test", key) for key in (KEY, FORGED))

        async def is_truncated(updater: Updater) -> bool:
            with socket.socket(type=socket.SOCK_DGRAM) as sock:
                sock.settimeout(60)
                sock.sendto(updater.build().to_wire(), ("127.0.0.1", updater.port))
                return bool((await asyncio.to_thread(sock.recv, 512))[2] & 0x02)

        assert [await is_truncated(forged) for _ in range(3)] == [False, False, True]
        assert await is_truncated(valid)
        assert await valid.send() == await valid.send(udp=True) == "NOERROR"
