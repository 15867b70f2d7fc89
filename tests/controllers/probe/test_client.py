"""Tests for the DNS client and response classification."""

import asyncio
import errno
import socket
import threading
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from typing import Any, cast

import dns.flags
import dns.message
import dns.name
import dns.rcode
import dns.rdata
import dns.rdatatype
import dns.rrset
import pytest
from prometheus_client import REGISTRY

from controllers.probe.address import Address
from controllers.probe.answer import (
    MAX_NAME_SERVERS,
    MAX_RECORDS,
    Answer,
    AnswerKind,
    Question,
    format_rdata,
    is_within,
    parse_answer,
)
from controllers.probe.client import (
    MAX_DATAGRAM_OCTETS,
    MAX_INLINE_PARSE_OCTETS,
    MAX_SOCKETS,
    NetworkDnsClient,
    has_route,
)
from controllers.probe.round import ProbeRound, Server, probe
from lib.base.ratelimit import KeyedRateLimiter, RateLimitPolicy
from lib.zonemodel.protocol.parser import parse_response

QUESTION = Question("www.shop.test", dns.rdatatype.A)
type Script = Callable[[dns.message.Message, int], list[bytes]]


def answer(query: dns.message.Message, *addresses: str, flags: dns.flags.Flag = dns.flags.AA) -> dns.message.Message:
    reply = dns.message.make_response(query)
    reply.flags |= flags
    if addresses:
        reply.answer.append(dns.rrset.from_text(query.question[0].name, 60, "IN", "A", *addresses))
    return reply


class _Scripted(asyncio.DatagramProtocol):
    def __init__(self, script: Script) -> None:
        self._script = script
        self.queries: list[dns.message.Message] = []

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.DatagramTransport, transport)

    def datagram_received(self, data: bytes, addr: tuple[str, int]) -> None:
        query = dns.message.from_wire(data)
        self.queries.append(query)
        for reply in self._script(query, len(self.queries)):
            self._transport.sendto(reply, addr)


@asynccontextmanager
async def scripted(script: Script) -> AsyncIterator[tuple[Address, _Scripted]]:
    loop = asyncio.get_running_loop()
    transport, server = await loop.create_datagram_endpoint(lambda: _Scripted(script), local_addr=("127.0.0.1", 0))
    host, port = transport.get_extra_info("sockname")[:2]
    try:
        yield Address(host, port), server
    finally:
        transport.close()


async def lookup(server: Address, timeout_s: float = 10.0) -> Answer:
    reply = await NetworkDnsClient(KeyedRateLimiter(RateLimitPolicy(1000.0))).query(server, QUESTION, timeout_s)
    return parse_answer(reply, QUESTION, "shop.test") if isinstance(reply, dns.message.Message) else reply


async def test_lost_query_is_retried_until_timeout() -> None:
    async with scripted(lambda query, count: [answer(query, "192.0.2.1").to_wire()] if count == 3 else []) as (
        at,
        server,
    ):
        assert (await lookup(at, 0.4)).values == {"192.0.2.1"}
        assert len({query.id for query in server.queries}) == 3
        assert (await lookup(at, 0.04)).outcome is AnswerKind.NO_RESPONSE
    assert len(server.queries) == 6


async def test_mismatched_udp_responses_are_ignored() -> None:
    def script(query: dns.message.Message, _: int) -> list[bytes]:
        forged = answer(query, "203.0.113.66")
        forged.id = query.id ^ 1
        other = dns.message.make_response(dns.message.make_query("other.test", "A"))
        other.id = query.id
        return [
            b"",
            b"\x00" * 5,
            forged.to_wire(),
            other.to_wire(),
            query.to_wire(),
            answer(query, "192.0.2.1").to_wire(),
        ]

    async with scripted(script) as (at, _):
        assert (await lookup(at)).values == {"192.0.2.1"}


@pytest.mark.real_process
async def test_large_datagrams_are_not_parsed_on_the_event_loop(monkeypatch: pytest.MonkeyPatch) -> None:
    parsed_on_loop = list[int]()

    def record_parse(wire: bytes, **options: Any) -> dns.message.Message:
        if threading.current_thread() is threading.main_thread():
            parsed_on_loop.append(len(wire))
        return parse_response(wire, **options)

    def script(query: dns.message.Message, _: int) -> list[bytes]:
        valid = answer(query, *(f"192.0.2.{number}" for number in range(50))).to_wire()
        return [b"\xff" * 4000, valid[:2] + b"\x80\0\xff\xff" + bytes(3994), valid]

    monkeypatch.setattr("controllers.probe.client.parse_response", record_parse)
    async with scripted(script) as (at, _):
        assert len((await lookup(at)).values) == 50
    assert max(parsed_on_loop, default=0) <= MAX_INLINE_PARSE_OCTETS


async def test_query_is_retried_without_edns_after_formerr() -> None:
    def script(query: dns.message.Message, _: int) -> list[bytes]:
        if query.edns == -1:
            return [answer(query, "192.0.2.1").to_wire()]
        reply = dns.message.Message(query.id)
        reply.flags |= dns.flags.QR
        reply.question = query.question
        reply.set_rcode(dns.rcode.FORMERR)
        return [reply.to_wire()]

    async with scripted(script) as (at, server):
        assert (await lookup(at)).values == {"192.0.2.1"}
    assert [query.edns for query in server.queries] == [0, -1]


async def test_truncated_response_times_out_when_tcp_is_unavailable() -> None:
    async with scripted(lambda query, _: [answer(query, flags=dns.flags.AA | dns.flags.TC).to_wire()]) as (at, _):
        assert (await lookup(at, 0.6)).outcome is AnswerKind.NO_RESPONSE


@asynccontextmanager
async def over_tcp(reply_of: Callable[[dns.message.Message], bytes]) -> AsyncIterator[Address]:
    """Run a server that truncates UDP responses and uses `reply_of` for TCP."""

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        query = dns.message.from_wire(await reader.readexactly(int.from_bytes(await reader.readexactly(2), "big")))
        reply = reply_of(query)
        writer.write(len(reply).to_bytes(2, "big") + reply)
        await writer.drain()
        writer.close()

    def truncate(query: dns.message.Message, _: int) -> list[bytes]:
        return [answer(query, flags=dns.flags.AA | dns.flags.TC).to_wire()]

    async with AsyncExitStack() as stack:
        server = None
        while server is None:  # A free UDP port may be in use for TCP.
            at, _ = await stack.enter_async_context(scripted(truncate))
            with suppress(OSError):
                server = await asyncio.start_server(serve, at.host, at.port)
        stack.callback(server.close)
        yield at


def long_answer(query: dns.message.Message) -> dns.message.Message:
    reply = answer(query, "192.0.2.1")
    names = [f"host{number}.shop.test." for number in range(400)]
    reply.additional = [dns.rrset.from_text(each, 60, "IN", "A", "192.0.2.2") for each in names]
    assert len(reply.to_wire(max_size=65535)) > MAX_DATAGRAM_OCTETS
    return reply


async def test_truncated_response_falls_back_to_tcp() -> None:
    async with over_tcp(lambda query: answer(query, "192.0.2.1").to_wire()) as at:
        assert (await lookup(at)).values == {"192.0.2.1"}
    async with over_tcp(lambda query: long_answer(query).to_wire(max_size=65535)) as at:
        assert (await lookup(at)).values == {"192.0.2.1"}


async def test_mismatched_tcp_response_is_malformed() -> None:
    def other(query: dns.message.Message) -> bytes:
        reply = answer(query, "203.0.113.66")
        reply.id = query.id ^ 1
        return reply.to_wire()

    async with over_tcp(other) as at:
        assert (await lookup(at)).rcode == "MALFORMED"
    async with over_tcp(lambda _: b"\x00" * 5) as at:
        assert (await lookup(at)).rcode == "MALFORMED"


async def test_oversized_udp_response_is_ignored() -> None:
    def script(query: dns.message.Message, _: int) -> list[bytes]:
        forged = long_answer(query)
        forged.answer = answer(query, "203.0.113.66").answer
        return [forged.to_wire(max_size=65535), answer(query, "192.0.2.1").to_wire()]

    async with scripted(script) as (at, _):
        assert (await lookup(at)).values == {"192.0.2.1"}


async def test_responses_are_classified_and_counted_by_rcode() -> None:
    expected = {
        dns.rcode.SERVFAIL: AnswerKind.FAILED,
        dns.rcode.REFUSED: AnswerKind.LAME,
        dns.rcode.NOTAUTH: AnswerKind.LAME,
        dns.rcode.NXDOMAIN: AnswerKind.NO_NAME,
        dns.rcode.NOERROR: AnswerKind.NO_DATA,
    }
    for code, outcome in expected.items():

        def script(query: dns.message.Message, _: int, code: dns.rcode.Rcode = code) -> list[bytes]:
            reply = answer(query)
            reply.set_rcode(code)
            return [reply.to_wire()]

        counted = "ok" if outcome.is_answer else dns.rcode.to_text(code)
        labels = {"provider": "external", "code": counted}
        before = REGISTRY.get_sample_value("dns_api_provider_calls_total", labels) or 0.0
        async with scripted(script) as (at, _):
            assert (await lookup(at)).outcome is outcome
        assert REGISTRY.get_sample_value("dns_api_provider_calls_total", labels) == before + 1
    no_authority = dns.flags.Flag(0)
    async with scripted(lambda query, _: [answer(query, "192.0.2.1", flags=no_authority).to_wire()]) as (at, _):
        assert (await lookup(at)).outcome is AnswerKind.LAME


@pytest.mark.real_process
async def test_unroutable_address_is_not_reported_as_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    nowhere = Address("2001:db8::1")

    def script(query: dns.message.Message, _: int) -> list[bytes]:
        reply = answer(query, "192.0.2.1")
        reply.answer.append(dns.rrset.from_text("shop.test.", 60, "IN", "SOA", "ns. h. 1 1 1 1 1"))
        return [reply.to_wire()]

    async with scripted(script) as (at, _):
        assert has_route(at)
        connect = socket.socket.connect

        def without_ipv6(self: socket.socket, address: Any) -> None:
            if self.family is socket.AF_INET6:
                raise OSError(errno.ENETUNREACH, "Network is unreachable")
            connect(self, address)

        monkeypatch.setattr(socket.socket, "connect", without_ipv6)
        assert (await lookup(nowhere)).outcome is AnswerKind.UNROUTABLE
        servers = [Server("ns1", (at, nowhere)), Server("ns2", (nowhere,))]
        answers = await probe(
            "shop.test", servers, [QUESTION], NetworkDnsClient(KeyedRateLimiter(RateLimitPolicy(1000.0))), 2.0
        )
    results = ProbeRound("shop.test", tuple(servers), answers).answers_for(QUESTION)
    # A server is reported as unroutable only if none of its addresses is routable.
    assert [(name, each.outcome) for name, each in results] == [
        (f"ns1 ({at})", AnswerKind.DATA),
        ("ns2", AnswerKind.UNROUTABLE),
    ]


@pytest.mark.parametrize(
    ("kind", "data"),
    [("AAAA", "::ffff:192.0.2.1"), ("AAAA", "::1:1"), ("AAAA", "2001:db8::1"), ("A", "192.0.2.1")],
)
def test_addresses_are_formatted_canonically(kind: str, data: str) -> None:
    rdata = dns.rdata.from_text("IN", kind, data)
    assert format_rdata(dns.rdata.from_wire("IN", kind, rdata.to_wire() or b"", 0, len(rdata.to_wire() or b""))) == data


@pytest.mark.parametrize("name", [f"{'a.' * 130}shop.test", f"{'a' * 64}.shop.test", "a..shop.test", "."])
async def test_invalid_query_name_returns_malformed_without_sending(name: str) -> None:
    async with scripted(lambda query, _: []) as (at, server):
        reply = await NetworkDnsClient(KeyedRateLimiter(RateLimitPolicy(1000.0))).query(
            at, Question(name, dns.rdatatype.A), 0.2
        )
    assert isinstance(reply, Answer)
    assert (reply.outcome, reply.rcode) == (AnswerKind.FAILED, "MALFORMED")
    assert server.queries == []


@pytest.mark.real_process
async def test_queries_over_socket_limit_wait_instead_of_failing(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    limit = 24  # The real limit would overflow the server's receive buffer.
    assert MAX_SOCKETS <= 256
    monkeypatch.setattr(
        "controllers.probe.client.MAX_SOCKETS", limit + 8
    )  # Eight sockets are reserved for other rounds.
    pending: list[tuple[bytes, tuple[str, int]]] = []
    freed = False
    full, marked = asyncio.Event(), asyncio.Event()

    class DelayingServer(_Scripted):
        def datagram_received(self, data: bytes, addr: tuple[str, int]) -> None:
            if data == b"mark":
                marked.set()
            elif freed:
                self.reply(data, addr)
            else:
                pending.append((data, addr))
                if len(pending) == limit:
                    full.set()

        def reply(self, data: bytes, addr: tuple[str, int]) -> None:
            self._transport.sendto(answer(dns.message.from_wire(data), "192.0.2.1").to_wire(), addr)

    loop = asyncio.get_running_loop()
    transport, server = await loop.create_datagram_endpoint(
        lambda: DelayingServer(lambda *_: []), local_addr=("127.0.0.1", 0)
    )
    host, port = transport.get_extra_info("sockname")[:2]
    # The limit is process-wide, so it applies across both clients.
    clients = [
        NetworkDnsClient(KeyedRateLimiter(RateLimitPolicy(1e9))),
        NetworkDnsClient(KeyedRateLimiter(RateLimitPolicy(1e9))),
    ]
    try:
        async with asyncio.TaskGroup() as tasks:
            queries = [
                tasks.create_task(clients[number % 2].query(Address(host, port), QUESTION, 60.0))
                for number in range(limit + 30)
            ]
            async with asyncio.timeout(30):
                await full.wait()
                with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as late:
                    late.sendto(b"mark", (host, port))
                    await marked.wait()  # All earlier datagrams have now arrived.
            assert not any(each.done() for each in queries)
            assert len({addr for _, addr in pending}) == limit
            freed = True
            for data, addr in pending:
                server.reply(data, addr)
    finally:
        transport.close()
    assert all(isinstance(each.result(), dns.message.Message) for each in queries)


@pytest.mark.parametrize(
    ("count", "outcome", "rcode"),
    [(MAX_RECORDS, AnswerKind.DATA, "NOERROR"), (MAX_RECORDS + 1, AnswerKind.FAILED, "TOOMANY")],
)
def test_oversized_rrset_fails_instead_of_being_truncated(count: int, outcome: AnswerKind, rcode: str) -> None:
    query = dns.message.make_query("www.shop.test.", "A")
    reply = answer(query, *(f"10.0.{number // 250}.{number % 250}" for number in range(count)))
    found = parse_answer(dns.message.from_wire(reply.to_wire()), QUESTION, "shop.test")
    assert (found.outcome, found.rcode) == (outcome, rcode)
    assert len(found.values) == (count if outcome is AnswerKind.DATA else 0)


@pytest.mark.parametrize(
    ("count", "outcome"), [(MAX_NAME_SERVERS, AnswerKind.DATA), (MAX_NAME_SERVERS + 1, AnswerKind.FAILED)]
)
def test_oversized_apex_ns_rrset_fails(count: int, outcome: AnswerKind) -> None:
    query = dns.message.make_query("shop.test.", "NS")
    reply = answer(query)
    names = [f"ns{number}.example." for number in range(count)]
    reply.answer = [dns.rrset.from_text("shop.test.", 300, "IN", "NS", *names)]
    question = Question("shop.test", dns.rdatatype.NS)
    assert parse_answer(reply, question, "shop.test").outcome is outcome
    # The lower limit applies only at the apex.
    assert parse_answer(reply, question, "test").outcome is AnswerKind.DATA


@pytest.mark.parametrize(
    ("name", "inside"),
    [
        ("shop.test", True),
        ("www.shop.test", True),
        ("a\\\\.shop.test", True),
        ("a\\.shop.test", False),
        ("a\\\\\\.shop.test", False),
        ("eshop.test", False),
        ("test", False),
    ],
)
def test_is_within_respects_escaped_dots(name: str, inside: bool) -> None:
    assert is_within(name, "shop.test") is inside
    parsed = dns.name.from_text(f"{name}.")
    assert parsed.is_subdomain(dns.name.from_text("shop.test.")) is inside


def test_cname_answer_uses_largest_ttl_in_chain() -> None:
    for alias_s, address_s in ((3000, 60), (60, 3000)):
        reply = answer(dns.message.make_query("www.shop.test", "A"))
        reply.answer.append(dns.rrset.from_text("www.shop.test.", alias_s, "IN", "CNAME", "app.shop.test."))
        reply.answer.append(dns.rrset.from_text("app.shop.test.", address_s, "IN", "A", "192.0.2.1"))
        found = parse_answer(reply, QUESTION, "shop.test")
        assert (found.outcome, found.ttl_s, found.values) == (AnswerKind.ALIAS, 3000, frozenset({"192.0.2.1"}))


@pytest.mark.parametrize(
    ("owner", "outcome"), [("www.shop.test.", AnswerKind.REFERRAL), ("shop.test.", AnswerKind.LAME)]
)
def test_referral_to_zone_apex_is_lame(owner: str, outcome: AnswerKind) -> None:
    reply = dns.message.make_response(dns.message.make_query("www.shop.test", "A"))
    reply.authority.append(dns.rrset.from_text(owner, 60, "IN", "NS", "ns.example."))
    assert parse_answer(reply, QUESTION, "shop.test").outcome is outcome
