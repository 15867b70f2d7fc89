"""What a round says of servers that were asked, that nobody could ask, and that nobody knew of."""

from __future__ import annotations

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
from tests.controllers.probe.fake_network import RESOLVER, FakeNetwork, build_network
from zonemodel.name import Fqdn

ZONE = Fqdn("shop.test")
ONE, TWO = "192.0.2.11", "192.0.2.12"
WWW = Question("www.shop.test", dns.rdatatype.A)
PLAN = ProbePlan(ZONE, (ProbeRecord("www", dns.rdatatype.A),), resolvers=(RESOLVER,), timeout_s=1.0)


async def probed(world: FakeNetwork, plan: ProbePlan = PLAN) -> ProbeRound:
    return await Prober(world, 53).probe(plan)


async def test_a_server_without_an_address_has_its_word_on_everything_that_is_asked() -> None:
    world = build_network(
        "shop NS ns1.shop\nshop NS gone.example.\nns1.shop A 192.0.2.11\n",
        {ONE: "@ NS ns1\n@ NS gone.example.\nns1 A 192.0.2.11\nwww A 192.0.2.1\n"},
    )
    found = await probed(world)
    told = {name: (answer.outcome, answer.rcode) for name, answer in found.answers_for(WWW)}
    assert told == {
        "ns1.shop.test": (AnswerKind.DATA, "NOERROR"),
        "gone.example": (AnswerKind.UNASKED, "NOADDRESS"),
    }
    assert [answer.rcode for _, answer in found.apex(dns.rdatatype.SOA)] == ["NOADDRESS", "NOERROR"]
    assert found.answers_for(Question("other.shop.test", dns.rdatatype.A)) == []


async def test_when_no_server_has_an_address_each_of_them_has_its_word() -> None:
    found = await probed(build_network("shop NS gone.example.\nshop NS lost.example.\n", {}))
    assert [(name, answer.rcode) for name, answer in found.answers_for(WWW)] == [
        ("gone.example", "NOADDRESS"),
        ("lost.example", "NOADDRESS"),
    ]


@pytest.mark.parametrize(
    ("outcome", "unheard"), [(each, each is AnswerKind.SILENT) for each in AnswerKind], ids=lambda value: str(value)
)
def test_a_round_that_somebody_was_silent_in_is_told_from_one_with_answers(outcome: AnswerKind, unheard: bool) -> None:
    here, there = Address("192.0.2.1"), Address("192.0.2.2")
    question = Question("shop.test", dns.rdatatype.SOA)
    answers = {here: {question: Answer(AnswerKind.DATA, "NOERROR")}, there: {question: Answer(outcome, "")}}
    servers = (Server("ns1", (here, there)),)
    assert ProbeRound("shop.test", servers, answers).incomplete is unheard
    assert ProbeRound("shop.test", (), {}).incomplete
    assert ProbeRound("shop.test", (replace(servers[0], incomplete_reason="UNRESOLVED"),), {}).incomplete, (
        "a resolver's answer may have got lost"
    )
    assert not ProbeRound("shop.test", (replace(servers[0], incomplete_reason="TOOMANY"),), {}).incomplete
    assert not ProbeRound("shop.test", (), {}, denied=True).incomplete


async def test_a_name_server_that_the_apex_names_and_nobody_asked_is_known() -> None:
    world = build_network("", {ONE: "@ NS ns1.example.\n@ NS ns2.example.\n"}, {"ns1.example": ONE})
    by_name = await probed(world, replace(PLAN, name_servers=(ServerName(Fqdn("ns1.example")),)))
    assert by_name.unqueried_servers() == ("ns2.example",)
    # Whose an address is cannot be told from a name.
    assert (await probed(world, replace(PLAN, name_servers=(Address(ONE),)))).unqueried_servers() == ()
    assert (await probed(world, replace(PLAN, servers=(Server("pod-a", (Address(ONE),)),)))).unqueried_servers() == ()


async def test_a_round_tells_how_long_it_took_by_a_clock_of_its_own() -> None:
    seconds = iter((100.0, 107.5, 200.0, 201.0))
    prober = Prober(build_network("", {}), 53, clock=lambda: next(seconds))
    plan = replace(PLAN, name_servers=(Address(ONE),))
    one, other = await prober.probe(plan), await prober.probe(plan)
    assert (one.started_s, one.ended_s, other.started_s, other.ended_s) == (100.0, 107.5, 200.0, 201.0)
    assert one.clock == other.clock
    assert one.clock != (await probed(build_network("", {}), plan)).clock


@pytest.mark.parametrize(
    "change",
    [
        {"domain": Fqdn("other.test")},
        {"servers": (Server("pod", ()),)},
        {"name_servers": (Address(ONE),)},
        {"resolvers": ()},
    ],
)
def test_plans_that_ask_other_servers_or_about_another_zone_are_told_apart(change: dict[str, object]) -> None:
    assert PLAN.has_same_servers(replace(PLAN, records=(), stamp="x"))
    assert not PLAN.has_same_servers(replace(PLAN, **change))  # type: ignore[arg-type] # fields of a plan


LABEL = "0123456789abcdef0123"


def long_domain(chars: int) -> Fqdn:
    name = ".".join(["d" * 63] * 5)[-chars:]
    return Fqdn(f"x{name[1:]}" if name.startswith(".") else name)


@pytest.mark.parametrize(("domain_chars", "label_chars"), [(200, 20), (232, 20), (233, 19), (251, 1)])
async def test_the_label_for_a_wildcard_is_as_long_as_a_name_has_room_for(domain_chars: int, label_chars: int) -> None:
    domain = long_domain(domain_chars)
    question = build_question("*", dns.rdatatype.A, domain, LABEL)
    assert question.name == f"{LABEL[:label_chars]}.{domain}"
    assert len(question.name) <= MAX_NAME_CHARS
    world = FakeNetwork()
    world.serve(ONE, domain, "@ NS ns1.example.\n* A 192.0.2.7\n")
    plan = ProbePlan(domain, (ProbeRecord("*", dns.rdatatype.A, proof=True),), name_servers=(Address(ONE),))
    found = await probed(world, plan)
    assert {each.name.partition(".")[0] for each in found.questions} >= {found.label[:label_chars], "*"}


def test_only_the_star_of_a_wildcard_is_replaced() -> None:
    assert build_question("*.app", 1, ZONE, "new").name == "new.app.shop.test"
    assert build_question("app", 1, ZONE, "new").name == "app.shop.test"


class Mute(FakeNetwork):
    """Answers for SOA records, and for every `lets_through`th question; notes how many questions it got."""

    count, lets_through = 0, 0

    async def query(
        self, server: Address, question: Question, timeout_s: float, *, recursion: bool = False
    ) -> dns.message.Message | Answer:
        number = self.count = self.count + 1
        await asyncio.sleep(0)
        known = question.type == dns.rdatatype.SOA or (self.lets_through and number % self.lets_through == 0)
        return await super().query(server, question, timeout_s, recursion=recursion) if known else TIMED_OUT


async def test_a_server_that_stays_silent_is_spared_the_rest_of_the_round() -> None:
    world = Mute()
    world.serve(ONE, ZONE, "@ NS ns1.example.\n")
    names = tuple(ProbeRecord(f"n{number}", int(dns.rdatatype.A)) for number in range(200))
    found = await probed(world, ProbePlan(ZONE, names, name_servers=(Address(ONE),)))
    assert world.count <= MAX_IN_FLIGHT + 8, "those that were under way"
    words = [found.answers_for(Question(f"n{number}.shop.test", dns.rdatatype.A)) for number in range(200)]
    assert {answer.outcome for told in words for _, answer in told} == {AnswerKind.SILENT}
    assert all(words)


async def test_a_server_that_loses_some_messages_is_asked_everything() -> None:
    world = Mute()
    world.lets_through = 2
    world.serve(ONE, ZONE, "@ NS ns1.example.\n")
    names = tuple(ProbeRecord(f"n{number}", int(dns.rdatatype.A)) for number in range(200))
    await probed(world, ProbePlan(ZONE, names, name_servers=(Address(ONE),)))
    assert world.count == 202


async def test_who_has_no_zone_of_that_name_has_no_word_on_the_names_in_it() -> None:
    class Denying(FakeNetwork):
        async def query(
            self, server: Address, question: Question, timeout_s: float, *, recursion: bool = False
        ) -> dns.message.Message | Answer:
            assert question.type == dns.rdatatype.SOA, "nothing else is asked"
            return Answer(AnswerKind.NO_NAME, "NXDOMAIN")

    found = await probed(Denying(), ProbePlan(ZONE, (ProbeRecord("www", 1),), name_servers=(Address(ONE),)))
    assert [answer.outcome for _, answer in found.apex(dns.rdatatype.SOA)] == [AnswerKind.NO_NAME]
    assert [answer.outcome for _, answer in found.answers_for(WWW)] == [AnswerKind.LAME]


async def test_a_server_that_has_lost_the_zone_says_nothing_of_where_its_aliases_lead() -> None:
    class Forgetful(FakeNetwork):
        forgets = False

        async def query(
            self, server: Address, question: Question, timeout_s: float, *, recursion: bool = False
        ) -> dns.message.Message | Answer:
            reply = await super().query(server, question, timeout_s, recursion=recursion)
            if self.forgets and question.type == dns.rdatatype.A:
                self.hosts.clear()
                self.serve(ONE, "test", "@ NS ns1.example.\n")
            return reply

    targets = [Question(f"{name}.shop.test", int(dns.rdatatype.A)) for name in ("one", "two")]
    for forgets, asked, outcome in ((True, 1, AnswerKind.LAME), (False, 2, AnswerKind.NO_NAME)):
        world = Forgetful()
        world.forgets = forgets
        world.serve(ONE, ZONE, "@ NS ns1.example.\na CNAME one.shop.test.\nb CNAME two.shop.test.\n")
        proofs = tuple(ProbeRecord(name, int(dns.rdatatype.A), proof=True) for name in ("a", "b")[:asked])
        found = await probed(world, ProbePlan(ZONE, proofs, name_servers=(Address(ONE),)))
        told = found.answers[Address(ONE)]
        assert [told[each].outcome for each in targets[:asked]] == [outcome] * asked


def test_a_server_that_there_is_no_way_to_has_one_word_however_many_addresses_it_has() -> None:
    here, there = Address("192.0.2.1"), Address("192.0.2.2")
    for answers in ({here: NO_ROUTE, there: NO_ROUTE}, {here: NO_ROUTE, there: TIMED_OUT}):
        found = ProbeRound(ZONE, (Server("ns1", (here, there)),), {at: {WWW: each} for at, each in answers.items()})
        assert [answer for _, answer in found.answers_for(WWW)] == [answers[there]]


class Busy(FakeNetwork):
    """Notes how many questions were under way at a time."""

    now = most = 0

    async def query(
        self, server: Address, question: Question, timeout_s: float, *, recursion: bool = False
    ) -> dns.message.Message | Answer:
        self.now += 1
        self.most = max(self.most, self.now)
        await asyncio.sleep(0)
        self.now -= 1
        return await super().query(server, question, timeout_s, recursion=recursion)


async def test_a_zone_with_many_servers_and_names_takes_no_more_than_its_share() -> None:
    world = Busy()
    for number in range(40):
        world.serve(f"192.0.3.{number}", ZONE, "@ NS ns1.example.\nwww A 192.0.2.1\n")
    servers = tuple(Address(f"192.0.3.{number}") for number in range(40))
    subjects = tuple(ProbeRecord(f"n{number}", dns.rdatatype.A) for number in range(20))
    found = await probed(world, replace(PLAN, records=subjects, name_servers=servers))
    assert world.most == MAX_QUERIES_PER_ROUND
    assert {len(world.queries[each]) for each in servers} == {22}
    assert len(found.answers_for(Question("n19.shop.test", dns.rdatatype.A))) == 40


async def test_servers_that_name_ever_other_servers_are_not_all_kept_and_the_set_is_known_not_to_be_whole() -> None:
    many = [f"192.0.3.{number}" for number in range(20)]
    own = "".join(f"ns1 A {each}\n" for each in many[:10]) + "".join(f"ns2 A {each}\n" for each in many[10:])
    texts = {
        host: own + "@ NS ns1\n@ NS ns2\n" + "".join(f"@ NS n{number}.{index}.example.\n" for number in range(60))
        for index, host in enumerate(many)
    }
    above = f"shop NS ns1.shop\nshop NS ns2.shop\nns1.shop A {many[0]}\nns2.shop A {many[10]}\n"
    found = await probed(build_network(above, texts))
    assert found.names is not None
    assert len(found.names) == MAX_NS_NAMES
    assert len(found.unqueried_servers()) == 20 * 60 + 2 - MAX_NS_NAMES
