"""What a round says about a withdrawal: along aliases and wildcards, and about servers that nobody asked."""

from __future__ import annotations

from dataclasses import replace
from itertools import pairwise

import dns.rdatatype
import pytest

from controllers.api.record_withdrawal import UnitWithdrawal
from controllers.probe.address import Address, ServerName
from controllers.probe.answer import MALFORMED, NO_ROUTE, TIMED_OUT, Answer, AnswerKind, Question
from controllers.probe.prober import MAX_CNAME_HOPS, ProbePlan, Prober
from controllers.probe.round import ProbeRound, Server
from controllers.providers.shared.withdrawal import (
    ServerObservation,
    WithdrawalObservation,
    build_observation,
    probe_key_for,
)
from tests.controllers.probe.fake_network import RESOLVER, FakeNetwork, build_network
from tests.controllers.providers.shared.withdrawal_data import ADDRESS, WITHDRAWAL
from zonemodel.name import Fqdn

ZONE = Fqdn("shop.test")
ONE, TWO = "192.0.2.11", "192.0.2.12"
ITEM = UnitWithdrawal.model_validate(WITHDRAWAL)
AT_ONE = (Address(ONE),)


async def seen(world: FakeNetwork, item: UnitWithdrawal = ITEM, **plan: object) -> WithdrawalObservation:
    found = await probed(world, item, **plan)
    observation = build_observation(item, found)
    assert observation is not None
    return observation


async def probed(world: FakeNetwork, item: UnitWithdrawal = ITEM, **plan: object) -> ProbeRound:
    of = ProbePlan(ZONE, (probe_key_for(item),), resolvers=(RESOLVER,), timeout_s=1.0)
    return await Prober(world, 53).probe(replace(of, **plan))  # type: ignore[arg-type] # fields of a plan


def chain(hops: int) -> str:
    names = ["www", *(f"c{number}" for number in range(1, hops + 1))]
    aliases = "".join(f"{name} 60 CNAME {target}\n" for name, target in pairwise(names))
    return f"@ NS ns1.example.\n{aliases}{names[-1]} 900 A {ADDRESS}\n"


@pytest.mark.parametrize("hops", [0, 1, MAX_CNAME_HOPS - 1, MAX_CNAME_HOPS])
async def test_as_many_aliases_are_followed_as_are_allowed(hops: int) -> None:
    world = build_network("", {ONE: chain(hops)})
    (word,) = (await seen(world, name_servers=AT_ONE)).servers
    assert word == ServerObservation(ONE, "NOERROR", answered=True, serves_address=True, ttl_s=900)
    other = ITEM.model_copy(update={"address": "192.0.2.77"})
    (word,) = (await seen(world, other, name_servers=AT_ONE)).servers
    assert word == ServerObservation(ONE, "NOERROR", answered=True)


@pytest.mark.parametrize("body", [chain(MAX_CNAME_HOPS + 1), "@ NS ns1.example.\nwww CNAME a\na CNAME www\n"])
async def test_a_chain_that_is_too_long_or_a_circle_is_said_to_be_one(body: str) -> None:
    (word,) = (await seen(build_network("", {ONE: body}), name_servers=AT_ONE)).servers
    assert word == ServerObservation(ONE, "CHAIN", answered=False)


async def test_a_name_server_that_the_apex_names_and_nobody_asked_may_give_the_address() -> None:
    world = build_network("", {ONE: "@ NS ns1.example.\n@ NS ns2.example.\n"}, {"ns1.example": ONE})
    by_name = (ServerName(Fqdn("ns1.example")),)
    assert list((await seen(world, name_servers=by_name)).unanswered) == [
        ServerObservation("ns2.example", "NOTASKED", False)
    ]
    assert not (await seen(world, name_servers=AT_ONE)).unanswered


async def test_an_apex_that_came_to_name_another_server_within_the_round_counts() -> None:
    above, own = f"shop NS ns1.shop\nns1.shop A {ONE}\n", f"@ NS ns1\nns1 A {ONE}\n"
    world = build_network(above, {ONE: own})
    found = await probed(world)
    before = build_observation(ITEM, found)
    assert before is not None
    assert not before.unanswered
    world.serve(ONE, ZONE, f"{own}@ NS ns2\nns2 A {TWO}\n")
    answers = (await probed(world, name_servers=AT_ONE)).answers
    later = build_observation(ITEM, replace(found, answers=answers))
    assert later is not None
    assert [(word.server, word.rcode) for word in later.unanswered] == [("ns2.shop.test", "NOTASKED")]


async def test_a_server_that_does_not_tell_who_else_there_is_has_not_answered() -> None:
    world = build_network(f"shop NS ns1.shop\nns1.shop A {ONE}\n", {})
    world.serve(ONE, ZONE, f"@ NS ns1\nns1 A {ONE}\n", dropped=frozenset({"NS"}))
    assert [(word.server, word.rcode) for word in (await seen(world)).unanswered] == [("ns1.shop.test", "TIMEOUT")]


async def test_servers_without_a_known_address_have_not_answered() -> None:
    body = f"@ NS ns1\n@ NS gone.example.\nns1 A {ONE}\n"
    world = build_network(f"shop NS ns1.shop\nns1.shop A {ONE}\n", {ONE: body})
    assert [(word.server, word.rcode) for word in (await seen(world)).unanswered] == [("gone.example", "NOADDRESS")]


async def test_a_wildcard_counts_by_what_it_makes_of_names_and_as_it_is_written() -> None:
    star = ITEM.model_copy(update={"name": "*.app"})
    made = build_network("", {ONE: f"@ NS ns1.example.\n*.app 60 A {ADDRESS}\n"})
    assert [word.serves_address for word in (await seen(made, star, name_servers=AT_ONE)).servers] == [True]
    assert dns.rdatatype.A in {each.type for each in (await probed(made, star, name_servers=AT_ONE)).questions}


async def test_a_round_that_did_not_ask_about_it_says_nothing() -> None:
    found = await probed(build_network("", {ONE: chain(0)}), name_servers=AT_ONE)
    assert build_observation(ITEM.model_copy(update={"name": "other"}), found) is None


async def test_of_servers_known_by_address_nobody_has_to_tell_who_else_there_is() -> None:
    world = build_network("", {ONE: "www A 192.0.2.2\n"})  # no name servers at the apex
    (word,) = (await seen(world, name_servers=AT_ONE)).servers
    assert word == ServerObservation(ONE, "NOERROR", answered=True)


async def test_every_address_of_a_server_that_can_be_reached_counts() -> None:
    clean, giving = "@ NS ns1.example.\n", f"@ NS ns1.example.\nwww A {ADDRESS}\n"
    world = build_network("", {ONE: clean, TWO: giving})
    both = (Server("pod", (Address(ONE), Address(TWO))),)
    words = (await seen(world, servers=both)).servers
    assert [(word.server, word.serves_address) for word in words] == [(f"pod ({ONE})", False), (f"pod ({TWO})", True)]


NAME = Question("www.shop.test", int(dns.rdatatype.A))
APEX = Question("shop.test", int(dns.rdatatype.SOA))
CUT = Answer(AnswerKind.REFERRAL, "NOERROR", frozenset({"ns.example"}), 60, cut="www.shop.test")
LED = Answer(AnswerKind.ALIAS, "NOERROR", frozenset(), 60, ("app.shop.test",))


def soa(serial: int) -> Answer:
    return Answer(AnswerKind.DATA, "NOERROR", frozenset({f"ns1.example. h.example. {serial} 1 1 1 1"}))


@pytest.mark.parametrize(
    ("answer", "rcode"),
    [
        (LED, "NOTASKED"),
        (CUT, "REFERRAL"),
        # A name server may be called like an address, which does not make it one.
        (Answer(AnswerKind.REFERRAL, "NOERROR", frozenset({ADDRESS}), 60, cut="www.shop.test"), "REFERRAL"),
        # Glue is no answer of the zone's, neither with the address nor without.
        (replace(CUT, glue=frozenset({ADDRESS})), "REFERRAL"),
        (replace(CUT, glue=frozenset({"192.0.2.99"})), "REFERRAL"),
        (NO_ROUTE, "UNREACHABLE"),
        (TIMED_OUT, "TIMEOUT"),
        (MALFORMED, "MALFORMED"),
    ],
)
def test_whoever_has_not_said_what_a_name_points_at_has_not_answered(answer: Answer, rcode: str) -> None:
    answers = {Address(ONE): {NAME: answer, APEX: NO_ROUTE if answer is NO_ROUTE else soa(1)}}
    found = ProbeRound(ZONE, (Server("ns1", AT_ONE),), answers, questions=frozenset({NAME, APEX}))
    observation = build_observation(ITEM, found)
    assert observation is not None
    assert list(observation.servers) == [ServerObservation("ns1", rcode, answered=False)]


def test_the_serial_is_the_oldest_that_a_server_has() -> None:
    clean = Answer(AnswerKind.NO_NAME, "NXDOMAIN")
    answers = {Address(host): {NAME: clean, APEX: soa(serial)} for host, serial in ((ONE, 8), (TWO, 7))}
    servers = (Server("ns1", AT_ONE), Server("ns2", (Address(TWO),)))
    observation = build_observation(ITEM, ProbeRound(ZONE, servers, answers, questions=frozenset({NAME, APEX})))
    assert observation is not None
    assert observation.serial == 7
    assert not observation.unanswered
