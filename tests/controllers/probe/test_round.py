"""Tests for probe rounds."""

import asyncio
from dataclasses import replace

import dns.message
import dns.rdatatype
import pytest

from controllers.probe.address import Address, ServerName
from controllers.probe.answer import (
    MAX_NAME_CHARS,
    NO_ROUTE,
    TIMED_OUT,
    Answer,
    AnswerKind,
    ProbeRecord,
    Question,
    build_question,
)
from controllers.probe.client import MAX_QUERIES_PER_ROUND
from controllers.probe.delegation import MAX_NS_NAMES
from controllers.probe.prober import ProbePlan, Prober
from controllers.probe.round import MAX_IN_FLIGHT, ProbeRound, Server
from lib.zonemodel.name import Fqdn
from tests.controllers.probe.fake_network import RESOLVER, FakeNetwork, build_network

ZONE = Fqdn("shop.test")
ONE, TWO = "192.0.2.11", "192.0.2.12"
WWW = Question("www.shop.test", dns.rdatatype.A)
PLAN = ProbePlan(ZONE, (ProbeRecord("www", dns.rdatatype.A),), resolvers=(RESOLVER,), timeout_s=1.0)


async def run_round(network: FakeNetwork, plan: ProbePlan = PLAN) -> ProbeRound:
    return await Prober(network, 53).probe(plan)


async def test_server_without_address_gets_placeholder_answers() -> None:
    network = build_network(
        "shop NS ns1.shop\nshop NS gone.example.\nns1.shop A 192.0.2.11\n",
        {ONE: "@ NS ns1\n@ NS gone.example.\nns1 A 192.0.2.11\nwww A 192.0.2.1\n"},
    )
    found = await run_round(network)
    replies = {name: (answer.outcome, answer.rcode) for name, answer in found.answers_for(WWW)}
    assert replies == {
        "ns1.shop.test": (AnswerKind.DATA, "NOERROR"),
        "gone.example": (AnswerKind.NOT_QUERIED, "NOADDRESS"),
    }
    assert [answer.rcode for _, answer in found.apex(dns.rdatatype.SOA)] == ["NOADDRESS", "NOERROR"]
    assert found.answers_for(Question("other.shop.test", dns.rdatatype.A)) == []


async def test_all_servers_are_reported_when_none_has_an_address() -> None:
    found = await run_round(build_network("shop NS gone.example.\nshop NS lost.example.\n", {}))
    assert [(name, answer.rcode) for name, answer in found.answers_for(WWW)] == [
        ("gone.example", "NOADDRESS"),
        ("lost.example", "NOADDRESS"),
    ]


@pytest.mark.parametrize(
    ("outcome", "incomplete"), [(each, each is AnswerKind.NO_RESPONSE) for each in AnswerKind], ids=str
)
def test_round_is_incomplete_after_timeout_or_failed_lookup(outcome: AnswerKind, incomplete: bool) -> None:
    here, there = Address("192.0.2.1"), Address("192.0.2.2")
    question = Question("shop.test", dns.rdatatype.SOA)
    answers = {here: {question: Answer(AnswerKind.DATA, "NOERROR")}, there: {question: Answer(outcome, "")}}
    servers = (Server("ns1", (here, there)),)
    assert ProbeRound("shop.test", servers, answers).incomplete is incomplete
    assert ProbeRound("shop.test", (), {}).incomplete
    assert ProbeRound("shop.test", (replace(servers[0], incomplete_reason="UNRESOLVED"),), {}).incomplete, (
        "a failed address lookup must be retried"
    )
    assert not ProbeRound("shop.test", (replace(servers[0], incomplete_reason="TOOMANY"),), {}).incomplete
    assert not ProbeRound("shop.test", (), {}, denied=True).incomplete


async def test_round_reports_unqueried_apex_name_servers() -> None:
    network = build_network("", {ONE: "@ NS ns1.example.\n@ NS ns2.example.\n"}, {"ns1.example": ONE})
    by_name = await run_round(network, replace(PLAN, name_servers=(ServerName(Fqdn("ns1.example")),)))
    assert by_name.unqueried_servers() == ("ns2.example",)
    # Servers configured by address cannot be matched to NS names.
    assert (await run_round(network, replace(PLAN, name_servers=(Address(ONE),)))).unqueried_servers() == ()
    assert (
        await run_round(network, replace(PLAN, servers=(Server("pod-a", (Address(ONE),)),)))
    ).unqueried_servers() == ()


async def test_round_records_monotonic_times_and_clock_id() -> None:
    seconds = iter((100.0, 107.5, 200.0, 201.0))
    prober = Prober(build_network("", {}), 53, clock=lambda: next(seconds))
    plan = replace(PLAN, name_servers=(Address(ONE),))
    one, other = await prober.probe(plan), await prober.probe(plan)
    assert (one.started_s, one.ended_s, other.started_s, other.ended_s) == (100.0, 107.5, 200.0, 201.0)
    assert one.clock == other.clock
    assert one.clock != (await run_round(build_network("", {}), plan)).clock


@pytest.mark.parametrize(
    "change",
    [
        {"domain": Fqdn("other.test")},
        {"servers": (Server("pod", ()),)},
        {"name_servers": (Address(ONE),)},
        {"resolvers": ()},
    ],
)
def test_has_same_servers_compares_domain_and_server_settings(change: dict[str, object]) -> None:
    assert PLAN.has_same_servers(replace(PLAN, records=(), stamp="x"))
    assert not PLAN.has_same_servers(replace(PLAN, **change))  # type: ignore[arg-type] # fields of a plan


LABEL = "0123456789abcdef0123"


def long_domain(chars: int) -> Fqdn:
    name = ".".join(["d" * 63] * 5)[-chars:]
    return Fqdn(f"x{name[1:]}" if name.startswith(".") else name)


@pytest.mark.parametrize(("domain_chars", "label_chars"), [(200, 20), (232, 20), (233, 19), (251, 1)])
async def test_random_wildcard_label_is_truncated_to_fit(domain_chars: int, label_chars: int) -> None:
    domain = long_domain(domain_chars)
    question = build_question("*", dns.rdatatype.A, domain, LABEL)
    assert question.name == f"{LABEL[:label_chars]}.{domain}"
    assert len(question.name) <= MAX_NAME_CHARS
    network = FakeNetwork()
    network.serve(ONE, domain, "@ NS ns1.example.\n* A 192.0.2.7\n")
    plan = ProbePlan(domain, (ProbeRecord("*", dns.rdatatype.A, proof=True),), name_servers=(Address(ONE),))
    found = await run_round(network, plan)
    assert {each.name.partition(".")[0] for each in found.questions} >= {found.label[:label_chars], "*"}


def test_build_question_replaces_only_wildcard_label() -> None:
    assert build_question("*.app", 1, ZONE, "new").name == "new.app.shop.test"
    assert build_question("app", 1, ZONE, "new").name == "app.shop.test"


class LossyNetwork(FakeNetwork):
    """A network that drops all queries except SOA queries and one in every `answer_every`."""

    count, answer_every = 0, 0

    async def query(
        self, server: Address, question: Question, timeout_s: float, *, recursion: bool = False
    ) -> dns.message.Message | Answer:
        number = self.count = self.count + 1
        await asyncio.sleep(0)
        known = question.type == dns.rdatatype.SOA or (self.answer_every and number % self.answer_every == 0)
        return await super().query(server, question, timeout_s, recursion=recursion) if known else TIMED_OUT


async def test_repeated_timeouts_skip_remaining_queries() -> None:
    network = LossyNetwork()
    network.serve(ONE, ZONE, "@ NS ns1.example.\n")
    names = tuple(ProbeRecord(f"n{number}", int(dns.rdatatype.A)) for number in range(200))
    found = await run_round(network, ProbePlan(ZONE, names, name_servers=(Address(ONE),)))
    assert network.count <= MAX_IN_FLIGHT + 8, "only queries already in flight may be sent"
    results = [found.answers_for(Question(f"n{number}.shop.test", dns.rdatatype.A)) for number in range(200)]
    assert {answer.outcome for replies in results for _, answer in replies} == {AnswerKind.NO_RESPONSE}
    assert all(results)


async def test_intermittent_timeouts_do_not_skip_queries() -> None:
    network = LossyNetwork()
    network.answer_every = 2
    network.serve(ONE, ZONE, "@ NS ns1.example.\n")
    names = tuple(ProbeRecord(f"n{number}", int(dns.rdatatype.A)) for number in range(200))
    await run_round(network, ProbePlan(ZONE, names, name_servers=(Address(ONE),)))
    assert network.count == 202


async def test_server_without_soa_is_lame_for_all_names() -> None:
    class NxdomainNetwork(FakeNetwork):
        async def query(
            self, server: Address, question: Question, timeout_s: float, *, recursion: bool = False
        ) -> dns.message.Message | Answer:
            assert question.type == dns.rdatatype.SOA, "only the SOA should be queried"
            return Answer(AnswerKind.NO_NAME, "NXDOMAIN")

    found = await run_round(NxdomainNetwork(), ProbePlan(ZONE, (ProbeRecord("www", 1),), name_servers=(Address(ONE),)))
    assert [answer.outcome for _, answer in found.apex(dns.rdatatype.SOA)] == [AnswerKind.NO_NAME]
    assert [answer.outcome for _, answer in found.answers_for(WWW)] == [AnswerKind.LAME]


async def test_cname_target_is_lame_when_server_drops_zone_mid_round() -> None:
    class ZoneDroppingNetwork(FakeNetwork):
        drops_zone = False

        async def query(
            self, server: Address, question: Question, timeout_s: float, *, recursion: bool = False
        ) -> dns.message.Message | Answer:
            reply = await super().query(server, question, timeout_s, recursion=recursion)
            if self.drops_zone and question.type == dns.rdatatype.A:
                self.hosts.clear()
                self.serve(ONE, "test", "@ NS ns1.example.\n")
            return reply

    targets = [Question(f"{name}.shop.test", int(dns.rdatatype.A)) for name in ("one", "two")]
    for drops_zone, count, outcome in ((True, 1, AnswerKind.LAME), (False, 2, AnswerKind.NO_NAME)):
        network = ZoneDroppingNetwork()
        network.drops_zone = drops_zone
        network.serve(ONE, ZONE, "@ NS ns1.example.\na CNAME one.shop.test.\nb CNAME two.shop.test.\n")
        proofs = tuple(ProbeRecord(name, int(dns.rdatatype.A), proof=True) for name in ("a", "b")[:count])
        found = await run_round(network, ProbePlan(ZONE, proofs, name_servers=(Address(ONE),)))
        replies = found.answers[Address(ONE)]
        assert [replies[each].outcome for each in targets[:count]] == [outcome] * count


def test_unreachable_server_is_reported_once() -> None:
    here, there = Address("192.0.2.1"), Address("192.0.2.2")
    for answers in ({here: NO_ROUTE, there: NO_ROUTE}, {here: NO_ROUTE, there: TIMED_OUT}):
        found = ProbeRound(ZONE, (Server("ns1", (here, there)),), {at: {WWW: each} for at, each in answers.items()})
        assert [answer for _, answer in found.answers_for(WWW)] == [answers[there]]


class CountingNetwork(FakeNetwork):
    """A network that records the peak number of concurrent queries."""

    in_flight = peak = 0

    async def query(
        self, server: Address, question: Question, timeout_s: float, *, recursion: bool = False
    ) -> dns.message.Message | Answer:
        self.in_flight += 1
        self.peak = max(self.peak, self.in_flight)
        await asyncio.sleep(0)
        self.in_flight -= 1
        return await super().query(server, question, timeout_s, recursion=recursion)


@pytest.mark.slow
async def test_round_limits_concurrent_queries() -> None:
    network = CountingNetwork()
    for number in range(40):
        network.serve(f"192.0.3.{number}", ZONE, "@ NS ns1.example.\nwww A 192.0.2.1\n")
    servers = tuple(Address(f"192.0.3.{number}") for number in range(40))
    records = tuple(ProbeRecord(f"n{number}", dns.rdatatype.A) for number in range(20))
    found = await run_round(network, replace(PLAN, records=records, name_servers=servers))
    assert network.peak == MAX_QUERIES_PER_ROUND
    assert {len(network.queries[each]) for each in servers} == {22}
    assert len(found.answers_for(Question("n19.shop.test", dns.rdatatype.A))) == 40


@pytest.mark.slow
async def test_ns_names_over_limit_are_reported_as_unqueried() -> None:
    many = [f"192.0.3.{number}" for number in range(20)]
    own = "".join(f"ns1 A {each}\n" for each in many[:10]) + "".join(f"ns2 A {each}\n" for each in many[10:])
    texts = {
        host: own + "@ NS ns1\n@ NS ns2\n" + "".join(f"@ NS n{number}.{index}.example.\n" for number in range(60))
        for index, host in enumerate(many)
    }
    parent_zone = f"shop NS ns1.shop\nshop NS ns2.shop\nns1.shop A {many[0]}\nns2.shop A {many[10]}\n"
    found = await run_round(build_network(parent_zone, texts))
    assert found.names is not None
    assert len(found.names) == MAX_NS_NAMES
    assert len(found.unqueried_servers()) == 20 * 60 + 2 - MAX_NS_NAMES
