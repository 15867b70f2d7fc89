"""Tests for deriving withdrawal observations from probe rounds."""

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
    hint_probe_for,
    probe_key_for,
)
from lib.zonemodel.name import Fqdn
from tests.controllers.probe.fake_network import RESOLVER, FakeNetwork, build_network
from tests.controllers.providers.shared.withdrawal_data import ADDRESS, WITHDRAWAL

ZONE = Fqdn("shop.test")
ONE, TWO = "192.0.2.11", "192.0.2.12"
ITEM = UnitWithdrawal.model_validate(WITHDRAWAL)
AT_ONE = (Address(ONE),)


async def observe(network: FakeNetwork, item: UnitWithdrawal = ITEM, **plan: object) -> WithdrawalObservation:
    found = await probed(network, item, **plan)
    observation = build_observation(item, found)
    assert observation is not None
    return observation


async def probed(network: FakeNetwork, item: UnitWithdrawal = ITEM, **plan: object) -> ProbeRound:
    base = ProbePlan(ZONE, (probe_key_for(item),), resolvers=(RESOLVER,), timeout_s=1.0)
    return await Prober(network, 53).probe(replace(base, **plan))  # type: ignore[arg-type] # fields of a plan


def chain(hops: int) -> str:
    names = ["www", *(f"c{number}" for number in range(1, hops + 1))]
    aliases = "".join(f"{name} 60 CNAME {target}\n" for name, target in pairwise(names))
    return f"@ NS ns1.example.\n{aliases}{names[-1]} 900 A {ADDRESS}\n"


@pytest.mark.parametrize("hops", [0, 1, MAX_CNAME_HOPS - 1, MAX_CNAME_HOPS])
async def test_cname_chain_is_followed_up_to_limit(hops: int) -> None:
    network = build_network("", {ONE: chain(hops)})
    (result,) = (await observe(network, name_servers=AT_ONE)).servers
    assert result == ServerObservation(ONE, "NOERROR", answered=True, serves_address=True, ttl_s=900)
    other = ITEM.model_copy(update={"address": "192.0.2.77"})
    (result,) = (await observe(network, other, name_servers=AT_ONE)).servers
    assert result == ServerObservation(ONE, "NOERROR", answered=True)


@pytest.mark.parametrize("body", [chain(MAX_CNAME_HOPS + 1), "@ NS ns1.example.\nwww CNAME a\na CNAME www\n"])
async def test_long_or_looping_cname_chain_is_inconclusive(body: str) -> None:
    (result,) = (await observe(build_network("", {ONE: body}), name_servers=AT_ONE)).servers
    assert result == ServerObservation(ONE, "CHAIN", answered=False)


async def test_unqueried_apex_name_server_is_unanswered() -> None:
    network = build_network("", {ONE: "@ NS ns1.example.\n@ NS ns2.example.\n"}, {"ns1.example": ONE})
    by_name = (ServerName(Fqdn("ns1.example")),)
    assert list((await observe(network, name_servers=by_name)).unanswered) == [
        ServerObservation("ns2.example", "NOTASKED", False)
    ]
    assert not (await observe(network, name_servers=AT_ONE)).unanswered


async def test_name_server_added_during_probe_is_unanswered() -> None:
    parent, own = f"shop NS ns1.shop\nns1.shop A {ONE}\n", f"@ NS ns1\nns1 A {ONE}\n"
    network = build_network(parent, {ONE: own})
    found = await probed(network)
    before = build_observation(ITEM, found)
    assert before is not None
    assert not before.unanswered
    network.serve(ONE, ZONE, f"{own}@ NS ns2\nns2 A {TWO}\n")
    answers = (await probed(network, name_servers=AT_ONE)).answers
    later = build_observation(ITEM, replace(found, answers=answers))
    assert later is not None
    assert [(result.server, result.rcode) for result in later.unanswered] == [("ns2.shop.test", "NOTASKED")]


async def test_server_without_apex_ns_response_is_unanswered() -> None:
    network = build_network(f"shop NS ns1.shop\nns1.shop A {ONE}\n", {})
    network.serve(ONE, ZONE, f"@ NS ns1\nns1 A {ONE}\n", dropped=frozenset({"NS"}))
    assert [(result.server, result.rcode) for result in (await observe(network)).unanswered] == [
        ("ns1.shop.test", "TIMEOUT")
    ]


async def test_server_without_address_is_unanswered() -> None:
    body = f"@ NS ns1\n@ NS gone.example.\nns1 A {ONE}\n"
    network = build_network(f"shop NS ns1.shop\nns1.shop A {ONE}\n", {ONE: body})
    assert [(result.server, result.rcode) for result in (await observe(network)).unanswered] == [
        ("gone.example", "NOADDRESS")
    ]


async def test_wildcard_address_is_detected() -> None:
    star = ITEM.model_copy(update={"name": "*.app"})
    network = build_network("", {ONE: f"@ NS ns1.example.\n*.app 60 A {ADDRESS}\n"})
    assert [result.serves_address for result in (await observe(network, star, name_servers=AT_ONE)).servers] == [True]
    assert dns.rdatatype.A in {each.type for each in (await probed(network, star, name_servers=AT_ONE)).questions}


async def test_no_observation_when_name_was_not_probed() -> None:
    found = await probed(build_network("", {ONE: chain(0)}), name_servers=AT_ONE)
    assert build_observation(ITEM.model_copy(update={"name": "other"}), found) is None


async def test_servers_configured_by_address_need_no_apex_ns() -> None:
    network = build_network("", {ONE: "www A 192.0.2.2\n"})  # no name servers at the apex
    (result,) = (await observe(network, name_servers=AT_ONE)).servers
    assert result == ServerObservation(ONE, "NOERROR", answered=True)


async def test_every_server_address_is_observed() -> None:
    clean, serving = "@ NS ns1.example.\n", f"@ NS ns1.example.\nwww A {ADDRESS}\n"
    network = build_network("", {ONE: clean, TWO: serving})
    both = (Server("pod", (Address(ONE), Address(TWO))),)
    results = (await observe(network, servers=both)).servers
    assert [(result.server, result.serves_address) for result in results] == [
        (f"pod ({ONE})", False),
        (f"pod ({TWO})", True),
    ]


NAME = Question("www.shop.test", int(dns.rdatatype.A))
APEX = Question("shop.test", int(dns.rdatatype.SOA))
CUT = Answer(AnswerKind.REFERRAL, "NOERROR", frozenset({"ns.example"}), 60, cut="www.shop.test")
CNAME = Answer(AnswerKind.ALIAS, "NOERROR", frozenset(), 60, ("app.shop.test",))


def soa(serial: int) -> Answer:
    return Answer(AnswerKind.DATA, "NOERROR", frozenset({f"ns1.example. h.example. {serial} 1 1 1 1"}))


@pytest.mark.parametrize(
    ("answer", "rcode"),
    [
        (CNAME, "NOTASKED"),
        (CUT, "REFERRAL"),
        # An NS target that looks like the address is not an address record.
        (Answer(AnswerKind.REFERRAL, "NOERROR", frozenset({ADDRESS}), 60, cut="www.shop.test"), "REFERRAL"),
        # Glue is not authoritative, whether or not it contains the address.
        (replace(CUT, glue=frozenset({ADDRESS})), "REFERRAL"),
        (replace(CUT, glue=frozenset({"192.0.2.99"})), "REFERRAL"),
        (NO_ROUTE, "UNREACHABLE"),
        (TIMED_OUT, "TIMEOUT"),
        (MALFORMED, "MALFORMED"),
    ],
)
def test_inconclusive_response_counts_as_unanswered(answer: Answer, rcode: str) -> None:
    answers = {Address(ONE): {NAME: answer, APEX: NO_ROUTE if answer is NO_ROUTE else soa(1)}}
    found = ProbeRound(ZONE, (Server("ns1", AT_ONE),), answers, questions=frozenset({NAME, APEX}))
    observation = build_observation(ITEM, found)
    assert observation is not None
    assert list(observation.servers) == [ServerObservation("ns1", rcode, answered=False)]


def test_observation_reports_lowest_serial() -> None:
    clean = Answer(AnswerKind.NO_NAME, "NXDOMAIN")
    answers = {Address(host): {NAME: clean, APEX: soa(serial)} for host, serial in ((ONE, 8), (TWO, 7))}
    servers = (Server("ns1", AT_ONE), Server("ns2", (Address(TWO),)))
    observation = build_observation(ITEM, ProbeRound(ZONE, servers, answers, questions=frozenset({NAME, APEX})))
    assert observation is not None
    assert observation.serial == 7
    assert not observation.unanswered


@pytest.mark.parametrize("hint", [ADDRESS, "192.0.2.77"])
async def test_address_hint_counts_as_served(hint: str) -> None:
    network = build_network("", {ONE: f"@ NS ns1.example.\nwww 900 HTTPS 1 . ipv4hint={hint}\n"})
    (result,) = (
        await observe(network, name_servers=AT_ONE, records=(probe_key_for(ITEM), hint_probe_for(ITEM)))
    ).servers
    assert (result.answered, result.serves_address) == (True, hint == ADDRESS)
