"""Tests for the rules about resolvers. tests/interop/check_forwarders.py applies the advice to real ones."""

from dataclasses import replace

import pytest

from controllers.probe.address import Address
from controllers.probe.answer import Answer, AnswerKind
from dns_api.operations.diagnose.finding import Finding, Status
from dns_api.operations.diagnose.observation import Authority, Chain, ClientAnswers, Lookup
from dns_api.operations.diagnose.rules import evaluate
from dns_api.operations.diagnose.trace.walk import summarize_walk
from dns_api.operations.diagnose.zone_servers import Target

RESOLVER = Address("192.168.1.1")
POD = Target("server-0", Address("10.244.0.7", 5353), is_direct=True)
LOOPBACK = Target("local", Address("127.0.0.1"), is_direct=True)
PUBLISHED = Target("ns1.home.arpa", Address("192.168.1.53"), is_published=True)
HOME = Authority("home.arpa", None, (POD, PUBLISHED), is_delegated=False)
LAB = replace(HOME, domain="lab.example")

NO_DATA = Answer(AnswerKind.NO_DATA, "NOERROR")
NXDOMAIN = Answer(AnswerKind.NO_NAME, "NXDOMAIN")
SERVFAIL = Answer(AnswerKind.FAILED, "SERVFAIL")
REFUSED = Answer(AnswerKind.LAME, "REFUSED")


def data(value: str) -> Answer:
    return Answer(AnswerKind.DATA, "NOERROR", frozenset({value}))


def observe(reply: Answer | None, zone: Authority = HOME, kind: str = "A", value: str = "192.168.1.5") -> ClientAnswers:
    """Return what trace sees if the zone's servers have `value` for a name, and the named resolver gives `reply`."""
    lookup = Lookup(f"nas.{zone}", zone, (), (kind,), answers={kind: data(value)})
    chain = Chain(lookup.name, (lookup,), (kind,), None, ())
    resolved = None if reply is None else (RESOLVER, reply)
    return ClientAnswers(chain, zone, kind, False, resolved, (), (RESOLVER,))


def find_for_bare_cname(target_zone: Authority, address: str, forwarded: tuple[Answer, ...] = ()) -> Finding:
    """Return the finding about a resolver that gives the CNAME of www.home.arpa without the target's address."""
    end = observe(None, target_zone, value=address).chain.end
    cname = Answer(AnswerKind.ALIAS, "NOERROR", chain=(end.name,))
    start = Lookup("www.home.arpa", HOME, (), ("A",), answers={"A": cname})
    chain = Chain(start.name, (start, end), ("A",), None, ())
    (finding,) = evaluate(replace(observe(cname), chain=chain, forwarded=forwarded))
    return finding


@pytest.mark.parametrize("has_views", [False, True])
@pytest.mark.parametrize("is_delegated", [False, True])
@pytest.mark.parametrize(
    ("reply", "settings"),
    [
        (NO_DATA, ["`private-domain: home.arpa`", "`rebind-domain-ok=/home.arpa/`"]),
        (NXDOMAIN, ["`local-zone: home.arpa transparent`", "`server=/home.arpa/ADDRESS`"]),
        (SERVFAIL, ["`domain-insecure: home.arpa`"]),
        (REFUSED, ["`access-control: NETWORK allow`"]),
        (None, ["`interface`", "`listen-address`"]),
    ],
)
def test_named_resolver_without_an_answer_is_a_problem(
    reply: Answer | None, settings: list[str], is_delegated: bool, has_views: bool
) -> None:
    seen = replace(observe(reply, replace(HOME, is_delegated=is_delegated)), has_views=has_views)
    (finding,) = evaluate(seen)
    assert finding.status is Status.PROBLEM
    assert str(RESOLVER) in finding.message
    assert [each for each in settings if each not in finding.fix] == []


@pytest.mark.parametrize("reply", [NO_DATA, NXDOMAIN, SERVFAIL, REFUSED, None])
def test_resolver_of_this_machine_need_not_know_the_zone(reply: Answer | None) -> None:
    findings = evaluate(replace(observe(reply), chosen_resolvers=()))
    assert {each.status for each in findings} <= {Status.NOTE}


def test_named_resolver_with_an_answer_is_no_problem() -> None:
    assert [each.status for each in evaluate(observe(data("192.168.1.5")))] == [Status.OK]


def test_private_addresses_do_not_explain_a_missing_text_record() -> None:
    (finding,) = evaluate(observe(NO_DATA, kind="TXT", value="text"))
    assert (finding.status, "private-domain" in finding.fix) == (Status.PROBLEM, False)


def test_cname_within_a_zone_is_not_blamed_on_a_forwarder() -> None:
    finding = find_for_bare_cname(HOME, "192.168.1.5")
    assert "`private-domain: home.arpa`" in finding.fix
    assert "does not follow" not in finding.message


def test_cname_that_the_servers_follow_is_not_blamed_on_a_forwarder() -> None:
    finding = find_for_bare_cname(LAB, "192.168.1.5", forwarded=(data("192.168.1.5"),))
    assert "`private-domain: lab.example`" in finding.fix
    assert "does not follow" not in finding.message


@pytest.mark.parametrize(("address", "can_be_removed"), [("192.168.1.5", True), ("203.0.113.5", False)])
def test_cname_into_another_zone_names_the_zone_of_a_private_address(address: str, can_be_removed: bool) -> None:
    finding = find_for_bare_cname(LAB, address)
    assert "does not follow" in finding.message
    assert ("`private-domain: lab.example`" in finding.fix) == can_be_removed


@pytest.mark.parametrize(
    ("targets", "advised"),
    [((POD, PUBLISHED), PUBLISHED), ((LOOPBACK, PUBLISHED), PUBLISHED), ((LOOPBACK,), LOOPBACK)],
)
def test_forwarding_goes_to_the_published_address(targets: tuple[Target, ...], advised: Target) -> None:
    walk = summarize_walk(None, [observe(NXDOMAIN, replace(HOME, targets=targets))], None)
    assert walk.forwarding == f"home.arpa to {advised.address}"
    assert f"forwards {walk.forwarding};" in walk.findings[0].fix


def test_advice_does_not_choose_among_views() -> None:
    (finding,) = evaluate(replace(observe(NXDOMAIN), has_views=True))
    assert str(PUBLISHED.address) not in finding.fix
