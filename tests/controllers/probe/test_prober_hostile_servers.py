"""Tests that slow or malicious name servers affect only their own zone."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from itertools import count
from typing import Any

import dns.flags
import dns.message
import dns.rdatatype
import dns.rrset
import pytest

from controllers.api.condition import ConditionStatus, Reason
from controllers.probe.address import Address
from controllers.probe.answer import AnswerKind, ProbeRecord, Question
from controllers.probe.client import NetworkDnsClient
from controllers.probe.prober import MAX_CNAME_HOPS, ProbePlan, Prober, ProbeScheduler
from controllers.probe.round import CACHE_BASE_CHARS, CACHE_CHARS_PER_QUESTION, VALUE_OVERHEAD_CHARS, ProbeRound
from controllers.providers.external.comparison import DesiredRecordSet, compare_records, evaluate_zone_authority
from lib.base.ratelimit import KeyedRateLimiter, RateLimitPolicy
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordType

A, TXT = int(dns.rdatatype.A), int(dns.rdatatype.TXT)
type Responder = Callable[[str, str, dns.message.Message], None]


class HostileServer(asyncio.DatagramProtocol):
    """A server that answers SOA and NS queries immediately, and others through `respond` after `delay_s`."""

    def __init__(self, respond: Responder, delay_s: float) -> None:
        self.query_count = 0
        self._respond = respond
        self._delay_s = delay_s

    def connection_made(self, transport: Any) -> None:
        self._transport = transport

    def datagram_received(self, data: bytes, peer: Any) -> None:
        self.query_count += 1
        query = dns.message.from_wire(data)
        question = query.question[0]
        reply = dns.message.make_response(query)
        reply.flags |= dns.flags.AA
        name, kind = question.name.to_text(), dns.rdatatype.to_text(question.rdtype)
        if kind == "SOA":
            reply.answer.append(dns.rrset.from_text(name, 60, "IN", kind, "ns. h. 1 1 1 1 1"))
        elif kind == "NS":
            reply.answer.append(dns.rrset.from_text(name, 60, "IN", kind, "ns.example."))
        else:
            self._respond(name, kind, reply)
        wire = reply.to_wire(max_size=4000)
        delay_s = 0.0 if kind in ("SOA", "NS") else self._delay_s
        asyncio.get_running_loop().call_later(delay_s, self._answer, wire, peer)

    def _answer(self, wire: bytes, peer: Any) -> None:
        if not self._transport.is_closing():
            self._transport.sendto(wire, peer)


@asynccontextmanager
async def hostile(respond: Responder, delay_s: float = 0.0) -> AsyncIterator[tuple[Address, HostileServer]]:
    loop = asyncio.get_running_loop()
    transport, server = await loop.create_datagram_endpoint(lambda: HostileServer(respond, delay_s), ("127.0.0.1", 0))
    try:
        yield Address(*transport.get_extra_info("sockname")), server
    finally:
        transport.close()


def prober() -> Prober:
    return Prober(NetworkDnsClient(KeyedRateLimiter(RateLimitPolicy(100_000.0))), 53)


def respond_with_address(name: str, kind: str, reply: dns.message.Message) -> None:
    reply.answer.append(dns.rrset.from_text(name, 60, "IN", kind, "192.0.2.1"))


async def test_queries_past_round_deadline_are_reported_as_unavailable(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("controllers.probe.prober.MAX_TIMEOUTS_PER_ROUND", 1)
    monkeypatch.setattr("controllers.probe.prober.BUDGET_PER_QUESTION_S", 0.0)
    records = tuple(ProbeRecord(f"n{number}", A) for number in range(800))
    async with hostile(respond_with_address, delay_s=0.3) as (address, _):
        plan = ProbePlan(Fqdn("shop.test"), records, name_servers=(address,), timeout_s=3.0)
        async with asyncio.timeout(30.0):
            found = await prober().probe(plan)
    # Waiting for all 800 answers, 32 at a time, would take 7.5 s.
    assert found.ended_s - found.started_s < 6.0
    assert found.errors == ("the probe timed out after 3 s, before all servers had answered",)
    answers = [found.answers_for(Question(f"n{number}.shop.test", A))[0][1] for number in range(800)]
    assert {each.outcome for each in answers} == {AnswerKind.DATA, AnswerKind.NO_RESPONSE}
    assert {each.code for each in answers if each.outcome is AnswerKind.NO_RESPONSE} == {"OVERDUE"}
    desired = DesiredRecordSet(Fqdn("n799.shop.test"), RecordType.A, frozenset({"192.0.2.1"}), 60, ())
    late = compare_records(desired, found.answers_for(Question("n799.shop.test", A)), require_all=True)
    assert late.programmed.reason is Reason.PROVIDER_UNAVAILABLE
    assert not late.missing
    assert "the probe timed out after 3 s" in evaluate_zone_authority(found).message


async def test_discovery_timeout_reports_provider_unavailable(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.probe.prober.MAX_TIMEOUTS_PER_ROUND", 2)
    number = count()

    def respond(name: str, kind: str, reply: dns.message.Message) -> None:
        respond_with_address(name, "A" if kind == "AAAA" else kind, reply)

    async with hostile(respond, delay_s=0.2) as (address, _):
        plan = ProbePlan(
            Fqdn(f"z{next(number)}.a.b.c.test"), (), resolvers=(Address("127.0.0.1", 9), address), timeout_s=0.2
        )
        found = await Prober(NetworkDnsClient(KeyedRateLimiter(RateLimitPolicy(100_000.0))), address.port).probe(plan)
    result = evaluate_zone_authority(found)
    assert result.reason is Reason.PROVIDER_UNAVAILABLE
    assert result.status is ConditionStatus.FALSE


@pytest.mark.slow
async def test_endless_cname_chain_is_bounded_per_server() -> None:
    number = count()

    def respond(name: str, kind: str, reply: dns.message.Message) -> None:
        reply.answer.append(dns.rrset.from_text(name, 60, "IN", "CNAME", f"x{next(number)}.shop.test."))

    records = tuple(ProbeRecord(f"n{each}", A, proof=True) for each in range(10))
    async with hostile(respond) as (one, first), hostile(respond) as (two, second):
        plan = ProbePlan(Fqdn("shop.test"), records, name_servers=(one, two), timeout_s=30.0)
        found = await prober().probe(plan)
    max_queries = 2 + len(records) + MAX_CNAME_HOPS * (len(records) + 1)
    assert (first.query_count, second.query_count) == (max_queries, max_queries)
    assert sum(len(each) for each in found.answers.values()) <= 2 * max_queries


@pytest.mark.slow
async def test_answers_over_memory_limit_are_reported_as_too_many() -> None:
    number = count()

    def respond_with_txt(name: str, kind: str, reply: dns.message.Message) -> None:
        texts = [f'"{next(number):08}{"x" * 200}"' for _ in range(15)]
        reply.answer.append(dns.rrset.from_text(name, 60, "IN", kind, *texts))

    records = tuple(ProbeRecord(f"n{each}", TXT) for each in range(100))
    async with (
        hostile(respond_with_txt) as (one, _),
        hostile(respond_with_txt) as (two, _),
        hostile(respond_with_txt) as (three, _),
    ):
        plan = ProbePlan(Fqdn("shop.test"), records, name_servers=(one, two, three), timeout_s=30.0)
        found = await prober().probe(plan)
    answers = [answer for each in found.answers.values() for answer in each.values()]
    kept_chars = sum(len(value) + VALUE_OVERHEAD_CHARS for answer in answers for value in answer.values)
    assert kept_chars <= CACHE_BASE_CHARS + len(records) * CACHE_CHARS_PER_QUESTION + 4 * 500
    assert {each.code for each in answers} == {"NOERROR", "TOOMANY"}


@pytest.mark.slow
async def test_identical_answers_are_stored_once() -> None:
    def respond_with_txt(name: str, kind: str, reply: dns.message.Message) -> None:
        reply.answer.append(
            dns.rrset.from_text(name, 60, "IN", kind, *(f'"{each:03}{"x" * 200}"' for each in range(15)))
        )

    records = tuple(ProbeRecord(f"n{each}", TXT) for each in range(50))
    async with hostile(respond_with_txt) as (one, _), hostile(respond_with_txt) as (two, _):
        plan = ProbePlan(Fqdn("shop.test"), records, name_servers=(one, two), timeout_s=30.0)
        found = await prober().probe(plan)
    assert {answer.code for each in found.answers.values() for answer in each.values()} == {"NOERROR"}


@pytest.mark.slow
async def test_slow_zones_do_not_starve_other_zones(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.probe.prober.FAST_DEADLINE_S", 2.0)
    monkeypatch.setattr("controllers.probe.client.MAX_SOCKETS", 64)
    names = tuple(ProbeRecord(f"n{number}", A) for number in range(1500))
    done, changed = list[ObjectKey](), asyncio.Event()

    def on_done(zone: ObjectKey) -> None:
        done.append(zone)
        changed.set()

    async with hostile(respond_with_address, delay_s=0.1) as (slow, _), hostile(respond_with_address) as (quick, _):
        shared_prober: Prober = prober()

        async def probe(plan: ProbePlan) -> ProbeRound:
            return await shared_prober.probe(plan)

        scheduler = ProbeScheduler("test", probe, on_done, asyncio.get_running_loop().time)
        evil = {ObjectKey("evil", f"z{number}"): Fqdn(f"z{number}.test") for number in range(20)}
        for zone, domain in evil.items():
            scheduler.request(zone, ProbePlan(domain, names, name_servers=(slow,), timeout_s=4.0))
        workers = [asyncio.create_task(each.run()) for each in scheduler.controllers]
        try:
            good = ObjectKey("team", "shop")
            for request in range(3):
                plan = ProbePlan(Fqdn("shop.test"), names[:8], name_servers=(quick,), timeout_s=4.0, stamp=request)
                scheduler.request(good, plan)
                async with asyncio.timeout(30.0):
                    while done.count(good) <= request:
                        changed.clear()
                        await changed.wait()
                found = scheduler.request(good, plan)
                assert found is not None
                assert found.round.answers_for(Question("n7.shop.test", A))[0][1].outcome is AnswerKind.DATA
            assert not set(done) & evil.keys()
        finally:
            for each in evil:
                scheduler.forget(each)
            for task in workers:
                task.cancel()
            await asyncio.gather(*workers, return_exceptions=True)


async def test_new_round_uses_reserved_sockets(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.probe.client.MAX_SOCKETS", 16)
    names = tuple(ProbeRecord(f"n{number}", A) for number in range(8))
    held, full = count(1), asyncio.Event()

    def hold(name: str, kind: str, reply: dns.message.Message) -> None:
        if next(held) == 12:  # The other four sockets are reserved.
            full.set()

    async with hostile(hold, delay_s=60.0) as (slow, _), hostile(respond_with_address) as (quick, _):
        shared_prober = prober()
        evil = [
            asyncio.create_task(
                shared_prober.probe(ProbePlan(Fqdn(f"z{number}.test"), names, name_servers=(slow,), timeout_s=120.0))
            )
            for number in range(4)
        ]
        try:
            async with asyncio.timeout(25.0):  # The slow rounds hold their sockets for 30 s.
                await full.wait()
                found = await shared_prober.probe(
                    ProbePlan(Fqdn("shop.test"), names, name_servers=(quick,), timeout_s=30.0)
                )
        finally:
            for each in evil:
                each.cancel()
            await asyncio.gather(*evil, return_exceptions=True)
    assert found.answers_for(Question("n7.shop.test", A))[0][1].outcome is AnswerKind.DATA


@pytest.mark.real_process  # Must also hold for real sockets.
async def test_query_can_be_cancelled_at_every_step() -> None:
    async with hostile(respond_with_address) as (server, _):
        for steps in range(1, 30):
            task = asyncio.create_task(NetworkDnsClient().query(server, Question("www.shop.test", A), 60.0))
            for _step in range(steps):
                await asyncio.sleep(0)
            was_running = task.cancel()
            await asyncio.wait([task])
            assert task.cancelled() == was_running
