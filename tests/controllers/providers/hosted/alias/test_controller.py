"""Tests for aliases in hosted zones."""

from unittest.mock import AsyncMock

import dns.message
import dns.rcode
import dns.rdatatype
import dns.rrset
import pytest

from controllers.probe.address import Address
from controllers.probe.answer import TIMED_OUT, Answer, Question
from controllers.probe.client import NetworkDnsClient
from controllers.providers.hosted.alias.lookup import resolve_target
from lib.kube.objects import ObjectKey
from lib.zonemodel.records import RecordType
from tests.controllers.providers.hosted.harness import PARAMETERS, TEAM, Harness, item, keys

pytestmark = pytest.mark.slow

RESOLVER = Address("127.0.0.1", 5300)


class FakeResolver:
    """Answers at RESOLVER with a CNAME chain that ends in `addresses`, which is keyed by record type."""

    def __init__(self, **addresses: str) -> None:
        self.addresses = addresses
        self.rcode = dns.rcode.NOERROR
        self.recursive = True
        self.authority: list[dns.rrset.RRset] = []

    async def query(
        self, server: Address, question: Question, timeout_s: float, *, recursion: bool = False
    ) -> dns.message.Message | Answer:
        if server != RESOLVER or not recursion:
            return TIMED_OUT
        rdtype = dns.rdatatype.RdataType(question.type).name
        reply = dns.message.make_response(dns.message.make_query(question.name, rdtype), self.recursive)
        reply.set_rcode(self.rcode)
        reply.answer.append(dns.rrset.from_text("lb.test.", 0, "IN", "CNAME", "pool.test."))
        reply.authority += self.authority
        if rdtype in self.addresses:
            reply.answer.append(dns.rrset.from_text("pool.test.", 3600, "IN", rdtype, self.addresses[rdtype]))
        return dns.message.from_wire(reply.to_wire())


async def test_alias_follows_its_target_and_survives_failure_and_restart(
    env: Harness, monkeypatch: pytest.MonkeyPatch
) -> None:
    resolver = FakeResolver(A="192.0.2.1", AAAA="2001:db8::1")
    monkeypatch.setattr(NetworkDnsClient, "query", resolver.query)

    def served() -> set[str]:
        records = env.servers["ns-a"].records(ObjectKey(TEAM, "zone")).values()
        return {address for each in records if each.name == "@" for address in (each.a or each.aaaa).addresses}

    options = {"alias": {"dnsName": "lb.test."}}
    aliases = [item("@", claim=each.lower(), type=each, a=None, options=options) for each in ("A", "AAAA")]
    await env.start_servers("ns-a")
    await env.zone_class(parameters={**PARAMETERS, "resolvers": ["127.0.0.2", str(RESOLVER)]})
    await env.unit("zone", aliases)
    await env.wait_until(lambda: env.is_programmed("zone", "a"))
    assert served() == {"192.0.2.1", "2001:db8::1"}

    resolver.addresses = {"A": "192.0.2.2"}
    await env.wait_until(lambda: served() == {"192.0.2.2"} and env.is_programmed("zone", "aaaa"))

    resolver.rcode = dns.rcode.SERVFAIL
    await env.wait_until(lambda: env.has_reason(env.programmed("zone", "a"), "False", "ProviderUnavailable"))
    await env.stop("manager")
    await env.start_manager()
    await env.edit("zone", [*aliases, item("www")])
    await env.wait_until(lambda: env.is_programmed("zone", "www"))
    assert served() == {"192.0.2.2"}

    resolver.rcode, resolver.addresses = dns.rcode.NOERROR, {"A": "192.0.2.3"}
    await env.wait_until(lambda: served() == {"192.0.2.3"} and env.is_programmed("zone", "a"))
    await env.edit("zone", [{**each, "deletionRequested": True} for each in aliases])
    await env.wait_until(lambda: not served())


async def test_target_without_any_address_is_a_failure() -> None:
    lookups = await resolve_target(FakeResolver(), [RESOLVER], "lb.test")
    assert {each.error for each in lookups.values()} == {"it has no addresses"}


SOA = dns.rrset.from_text("test.", 60, "IN", "SOA", "ns.test. mail.test. 1 1 1 1 1")
REFERRAL = dns.rrset.from_text("pool.test.", 60, "IN", "NS", "ns.test.")


@pytest.mark.parametrize(
    ("recursive", "authority", "is_final"),
    [(True, [], True), (False, [SOA], True), (False, [], False), (True, [REFERRAL], False)],
    ids=["recursive", "authoritative", "unfinished-chain", "referral"],
)
async def test_only_a_negative_answer_empties_a_family(
    recursive: bool, authority: list[dns.rrset.RRset], is_final: bool
) -> None:
    resolver = FakeResolver(A="192.0.2.1")
    resolver.recursive, resolver.authority = recursive, authority
    lookups = await resolve_target(resolver, [RESOLVER], "lb.test")
    assert lookups[RecordType.AAAA].error == ("" if is_final else f"an incomplete answer from {RESOLVER}")


async def test_alias_follows_hosted_records_without_asking_a_resolver(
    env: Harness, monkeypatch: pytest.MonkeyPatch
) -> None:
    query = AsyncMock(side_effect=FakeResolver(A="192.0.2.66").query)
    monkeypatch.setattr(NetworkDnsClient, "query", query)

    def served(zone: str) -> tuple[str, ...]:
        record = env.servers["ns-a"].records(ObjectKey(TEAM, zone)).get(("@", "A"))
        return record.a.addresses if record else ()

    apex = item("@", claim="apex", a=None, options={"alias": {"dnsName": "main.example.test."}})
    await env.start_servers("ns-a")
    await env.zone_class(parameters={**PARAMETERS, "resolvers": [str(RESOLVER)]})
    await env.unit("zone", [apex, item("main", "10.0.0.1")])
    await env.wait_until(lambda: env.is_programmed("zone", "apex"))
    await env.unit("another", [apex], domain="another.test")
    await env.wait_until(lambda: env.is_programmed("another", "apex"))
    assert served("zone") == served("another") == ("10.0.0.1",)

    await env.stop("manager")
    await env.edit("zone", [apex, item("main", "10.0.0.2")])
    await env.start_manager()
    await env.wait_until(lambda: served("zone") == served("another") == ("10.0.0.2",))
    query.assert_not_called()

    await env.delete_unit("zone")
    await env.wait_until(lambda: query.called)


@pytest.mark.parametrize("allowed", [False, True])
async def test_zone_class_decides_whether_tenants_publish_internal_addresses(
    env: Harness, monkeypatch: pytest.MonkeyPatch, allowed: bool
) -> None:
    monkeypatch.setattr(NetworkDnsClient, "query", FakeResolver(A="10.96.0.1").query)
    options = {"alias": {"dnsName": "lb.test"}}
    permission = {"allowInternalAliasTargets": True} if allowed else {}
    await env.start_servers("ns-a")
    await env.zone_class(parameters={**PARAMETERS, "resolvers": [str(RESOLVER)], **permission})
    await env.unit(
        "zone",
        [item("own", a=None, options=options), item("app", a=None, options=options, recordSetNamespace="tenant")],
    )
    expected = ("True", "Programmed") if allowed else ("False", "ProviderInvalidRequest")
    await env.wait_until(
        lambda: env.is_programmed("zone", "own") and env.has_reason(env.programmed("zone", "app"), *expected)
    )
    assert keys(env.servers["ns-a"].records(ObjectKey(TEAM, "zone"))) == ({"own", "app"} if allowed else {"own"})


@pytest.mark.parametrize("terminating", [True, False], ids=["replacement", "restore"])
async def test_cname_stays_until_its_replacement_has_addresses(
    env: Harness, monkeypatch: pytest.MonkeyPatch, terminating: bool
) -> None:
    resolver = FakeResolver(AAAA="2001:db8::1")
    monkeypatch.setattr(NetworkDnsClient, "query", resolver.query)

    def served() -> set[str]:
        return {
            each.type for each in env.servers["ns-a"].records(ObjectKey(TEAM, "zone")).values() if each.name == "www"
        }

    old = item("www", claim="old", type="CNAME", a=None, cname={"target": "old.test"})
    new = item("www", claim="new", a=None, options={"alias": {"dnsName": "lb.test"}})
    await env.start_servers("ns-a")
    await env.zone_class(parameters={**PARAMETERS, "resolvers": [str(RESOLVER)]})
    await env.unit("zone", [old])
    await env.wait_until(lambda: env.is_programmed("zone", "old"))
    await env.edit("zone", [new, item("marker"), *([{**old, "deletionRequested": True}] if terminating else [])])
    await env.wait_until(lambda: env.has_reason(env.programmed("zone", "new"), "False", "ProviderUnavailable"))
    await env.wait_until(lambda: env.is_programmed("zone", "marker"))
    assert served() == {"CNAME"}

    resolver.addresses = {"A": "192.0.2.1"}
    await env.wait_until(lambda: served() == {"A"})
