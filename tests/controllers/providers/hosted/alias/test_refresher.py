"""Tests for where alias targets are looked up, who may publish the result, and whose lookups wait for whose."""

import asyncio
from collections.abc import AsyncIterator, Callable
from dataclasses import replace
from typing import Any

import dns.message
import dns.rdatatype
import dns.rrset
import pytest

from controllers.probe.address import Address
from controllers.probe.answer import TIMED_OUT, Answer, Question
from controllers.providers.hosted.alias.controller import PAUSED, AliasPolicy, AliasResolver
from controllers.providers.hosted.alias.hosted_zones import HostedZones, LoadedZone, Requester
from controllers.providers.hosted.alias.refresher import MAX_TARGETS_PER_LANE
from controllers.providers.hosted.config import Intervals
from controllers.providers.hosted.zoneunit.content import desired_entries
from controllers.providers.hosted.zoneunit.snapshot import DesiredRecordSet
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import NameServer
from lib.zonemodel.name import Fqdn
from tests.controllers.providers.hosted.builders import DOMAIN, KEY, build_items, header, text_item
from tests.controllers.providers.hosted.harness import TEAM, item
from tools.polling import TIMEOUT_S

POLICY = AliasPolicy(KEY, DOMAIN, "platform", (Address("127.0.0.1"),), allow_internal=False)
TENANT = Requester(KEY, DOMAIN, "tenant")


def cname(name: str, target: str) -> dict[str, Any]:
    return item(name, type="CNAME", a=None, cname={"target": target})


def alias(name: str, target: str, namespace: str = TEAM, **more: Any) -> dict[str, Any]:
    return item(name, a=None, options={"alias": {"dnsName": target}}, recordSetNamespace=namespace, **more)


def loaded(*items: dict[str, Any], key: ObjectKey = KEY, domain: str = DOMAIN) -> LoadedZone:
    servers = (NameServer(name=f"ns.{domain}", addresses=("192.0.2.53", "2001:db8::53")), NameServer(name="ns.test"))
    zone_header = replace(header(), domain_name=Fqdn(domain), name_servers=servers)
    return LoadedZone(key, zone_header, desired_entries([build_items(*items)]))


def describe(zones: HostedZones, target: str) -> str:
    route = zones.route(target, TENANT)
    found = [text for lookup in route.lookups.values() for text in (*lookup.addresses, lookup.error) if text]
    return " ".join(dict.fromkeys(found)) or (f"ask for {route.external_name}" if route.external_name else "wait")


RECORDS = (
    item("@", "10.0.0.9", claim="apex"),
    item("main", "10.0.0.1"),
    cname("www", f"main.{DOMAIN}"),
    cname("out", "lb.test"),
    cname("loop", f"loop.{DOMAIN}"),
    item("*.apps", "10.0.0.2"),
    item("own.apps", "10.0.0.3"),
    text_item("x.text.apps", "x"),
    cname("*.links", f"main.{DOMAIN}"),
    item("sub", type="NS", a=None, ns={"nameServers": ["ns.test"]}),
    item("glue.sub", "10.0.0.4"),
    item("old", type="DNAME", a=None, rdata=[f"apps.{DOMAIN}."]),
)


@pytest.mark.parametrize(
    ("name", "result"),
    [
        ("", "10.0.0.9"),
        ("main.", "10.0.0.1"),
        ("www.", "10.0.0.1"),
        ("ns.", "192.0.2.53 2001:db8::53"),
        ("a.b.apps.", "10.0.0.2"),
        ("own.apps.", "10.0.0.3"),
        ("own.old.", "10.0.0.3"),
        ("a.links.", "10.0.0.1"),
        ("old.", "it has no addresses"),
        ("text.apps.", "it has no addresses"),
        ("a.own.apps.", "it has no addresses"),
        ("missing.", "it has no addresses"),
        ("loop.", "its CNAME records form a loop"),
        ("out.", "ask for lb.test"),
        ("sub.", f"ask for sub.{DOMAIN}"),
        ("glue.sub.", f"ask for glue.sub.{DOMAIN}"),
    ],
)
def test_hosted_target_resolves_as_a_name_server_would_answer(name: str, result: str) -> None:
    zones = HostedZones(lambda _: ())
    zones.load(loaded(*RECORDS))
    assert describe(zones, f"{name}{DOMAIN}") == result


@pytest.mark.parametrize(
    ("namespace", "domain", "trusted"),
    [
        (TEAM, "cloud.test", True),
        ("tenant", "cloud.test", True),
        ("other", f"child.{DOMAIN}", True),
        ("other", "cloud.test", False),
    ],
)
def test_zone_of_a_stranger_cannot_redirect_an_alias(namespace: str, domain: str, trusted: bool) -> None:
    key, target = ObjectKey(namespace, "other"), f"lb.{domain}"
    zones = HostedZones(lambda each: [key] if each == domain else [])
    assert describe(zones, target) == ("wait" if trusted else f"ask for {target}")
    zones.load(loaded(item("lb", "10.0.0.1"), key=key, domain=domain))
    assert describe(zones, target) == ("10.0.0.1" if trusted else f"ask for {target}")


def test_replaced_zone_does_not_unload_its_replacement() -> None:
    zones, old = HostedZones(lambda _: ()), loaded(item("lb", "10.0.0.1"))
    assert zones.load(old)
    assert not zones.load(replace(old))
    assert zones.load(replace(old, header=header()))
    assert zones.load(replace(old, header=header(), key=ObjectKey(TEAM, "renamed")))
    assert zones.unload(KEY) is None
    assert describe(zones, f"lb.{DOMAIN}") == "10.0.0.1"


class Aliases:
    """An AliasResolver with a fake resolver. A name in `addresses` has that address, and any other does not answer."""

    def __init__(self) -> None:
        self.addresses: dict[str, str] = {}
        self.asked: list[str] = []
        self.failing: set[str] = set()  # These names time out at once instead of hanging.
        self.changed = asyncio.Event()
        self.released = asyncio.Event()
        self.resolver = AliasResolver(
            self, lambda *_: (), lambda _: self.changed.set(), Intervals(min_alias_refresh_s=0.01)
        )

    async def query(
        self, server: Address, question: Question, timeout_s: float, *, recursion: bool = False
    ) -> dns.message.Message | Answer:
        self.asked.append(question.name)
        self.changed.set()
        address = self.addresses.get(question.name)
        if address is None:
            if question.name not in self.failing:
                await self.released.wait()
            return TIMED_OUT
        rdtype = "AAAA" if ":" in address else "A"
        reply = dns.message.make_response(
            dns.message.make_query(question.name, dns.rdatatype.RdataType(question.type)), recursion_available=True
        )
        if question.type == dns.rdatatype.from_text(rdtype):
            reply.answer.append(dns.rrset.from_text(f"{question.name}.", 0, "IN", rdtype, address))
        return dns.message.from_wire(reply.to_wire())

    async def wait_until(self, condition: Callable[[], object]) -> None:
        async with asyncio.timeout(TIMEOUT_S):
            while not condition():
                self.changed.clear()
                await self.changed.wait()

    async def resolve(self, *items: dict[str, Any], policy: AliasPolicy = POLICY) -> DesiredRecordSet:
        """Return the first item once it is no longer pending."""
        parts = (build_items(*items),)

        def first() -> DesiredRecordSet:
            return self.resolver.apply(policy, parts)[0][0]

        await self.wait_until(lambda: not first().error.startswith("Resolving"))
        return first()


@pytest.fixture
async def aliases() -> AsyncIterator[Aliases]:
    found = Aliases()
    task = asyncio.create_task(found.resolver.controller.run())
    yield found
    task.cancel()
    await asyncio.wait([task])


@pytest.mark.parametrize(
    "address",
    [
        "10.96.0.1",
        "172.20.0.1",
        "192.168.0.1",
        "100.64.0.1",
        "169.254.169.254",
        "127.0.0.1",
        "fd00::1",
        "::ffff:10.0.0.1",
    ],
)
async def test_tenant_alias_does_not_publish_or_reveal_a_private_address(aliases: Aliases, address: str) -> None:
    aliases.addresses["lb.test"] = address
    found = await aliases.resolve(alias("app", "lb.test", "tenant"))
    assert found.entry is None
    assert "allowInternalAliasTargets" in found.error
    assert address not in found.error


async def test_included_alias_has_only_the_privileges_of_its_tenant(aliases: Aliases) -> None:
    aliases.addresses["lb.test"] = "10.0.0.1"
    found = await aliases.resolve(alias("app", "lb.test", tenantNamespace="tenant"))
    assert found.entry is None
    assert "namespace tenant" in found.error


async def test_tenant_label_does_not_give_a_zone_the_privileges_of_its_class(aliases: Aliases) -> None:
    aliases.addresses["db.ns.svc.cluster.local"] = "10.0.0.1"
    found = await aliases.resolve(alias("app", "db.ns.svc.cluster.local", tenantNamespace="platform"))
    assert (found.entry, aliases.asked) == (None, [])


@pytest.mark.parametrize(
    ("namespace", "target", "address", "allow_internal", "published"),
    [
        ("tenant", "lb.test", "192.0.2.1", False, True),
        (TEAM, "lb.test", "10.0.0.1", False, True),
        ("platform", "lb.test", "10.0.0.1", False, True),
        ("platform", "db.ns.svc.cluster.local", "10.0.0.1", False, True),
        ("tenant", "db.ns.svc.cluster.local", "10.0.0.1", True, True),
        ("tenant", f"main.{DOMAIN}", "10.0.0.1", False, True),
        ("tenant", "db.ns.svc.cluster.local", "192.0.2.1", False, False),
        ("tenant", f"service.{DOMAIN}", "192.0.2.1", False, False),
        (TEAM, "db.ns.svc", "192.0.2.1", False, False),
    ],
)
async def test_cluster_names_are_looked_up_only_for_the_namespace_of_the_zone_class(
    aliases: Aliases, namespace: str, target: str, address: str, allow_internal: bool, published: bool
) -> None:
    aliases.addresses = dict.fromkeys((target, "db.ns.svc.cluster.local"), address)
    aliases.resolver.record_publication(loaded(item("main", address), cname("service", "db.ns.svc.cluster.local")))
    found = await aliases.resolve(
        alias("app", target, namespace), policy=replace(POLICY, allow_internal=allow_internal)
    )
    assert (found.entry is not None) is published
    if not published:
        await aliases.resolve(alias("marker", "db.ns.svc.cluster.local", "platform"), alias("app", target, namespace))
        assert len(aliases.asked) == 2, "only the marker may be looked up"


async def test_revoked_permission_applies_at_once(aliases: Aliases) -> None:
    aliases.addresses["lb.test"] = "10.0.0.1"
    app = alias("app", "lb.test", "tenant")
    assert (await aliases.resolve(app, policy=replace(POLICY, allow_internal=True))).entry is not None
    assert (await aliases.resolve(app)).entry is None


async def test_dead_aliases_do_not_delay_another_namespace(aliases: Aliases) -> None:
    dead = [alias(f"dead{number}", f"dead{number}.test", "tenant") for number in range(200)]
    aliases.resolver.apply(POLICY, (build_items(*dead),))
    for number in range(50):
        zone = replace(POLICY, zone=ObjectKey("tenant", f"zone{number}"))
        aliases.resolver.apply(zone, (build_items(*dead[:2]),))
    await aliases.wait_until(lambda: len(aliases.asked) >= 2 * MAX_TARGETS_PER_LANE)

    aliases.addresses["lb.test"] = "192.0.2.1"
    assert (await aliases.resolve(alias("www", "lb.test"), *dead)).entry is not None
    assert sum(name != "lb.test" for name in aliases.asked) == 2 * MAX_TARGETS_PER_LANE


async def test_failed_targets_do_not_delay_working_ones_in_their_namespace(aliases: Aliases) -> None:
    targets = [f"dead{number}.test" for number in range(2 * MAX_TARGETS_PER_LANE)]
    parts = (build_items(*(alias(target, target) for target in targets)),)
    aliases.failing.update(targets)
    await aliases.wait_until(lambda: all("Cannot" in each.error for each in aliases.resolver.apply(POLICY, parts)[0]))
    aliases.failing.clear()
    aliases.asked.clear()
    await aliases.wait_until(lambda: len(aliases.asked) >= 2 * MAX_TARGETS_PER_LANE)

    aliases.addresses["lb.test"] = "192.0.2.1"
    assert (await aliases.resolve(alias("www", "lb.test"), *(alias(each, each) for each in targets))).entry is not None


async def test_waiting_targets_of_a_forgotten_zone_are_not_looked_up(aliases: Aliases) -> None:
    aliases.resolver.apply(POLICY, (build_items(*(alias(f"n{number}", f"n{number}.test") for number in range(50))),))
    await aliases.wait_until(lambda: len(aliases.asked) >= 2 * MAX_TARGETS_PER_LANE)
    aliases.resolver.forget(KEY)
    aliases.released.set()
    aliases.addresses["lb.test"] = "192.0.2.1"
    await aliases.resolve(alias("www", "lb.test"))
    assert sum(name != "lb.test" for name in aliases.asked) == 2 * MAX_TARGETS_PER_LANE


async def test_frozen_zone_looks_nothing_up(aliases: Aliases) -> None:
    found = await aliases.resolve(alias("www", "lb.test"), policy=replace(POLICY, resolvers=None))
    assert found.unresolved == PAUSED
    assert not len(aliases.resolver.controller.queue)


@pytest.mark.parametrize(
    "spec",
    [alias("www", "lb.test", deletionRequested=True), alias("www", "lb.test", type="TXT", txt={"values": ["x"]})],
)
async def test_terminating_or_other_record_set_is_no_alias(aliases: Aliases, spec: dict[str, Any]) -> None:
    parts = (build_items(spec),)
    assert aliases.resolver.apply(POLICY, parts)[0] is parts[0]


@pytest.mark.parametrize(
    ("other", "is_error"),
    [({}, False), ({"deletionRequested": True}, True), ({"name": "mail"}, True), ({"type": "TXT"}, True)],
)
async def test_missing_family_needs_a_record_set_of_the_other(
    aliases: Aliases, other: dict[str, Any], is_error: bool
) -> None:
    aliases.addresses["lb.test"] = "192.0.2.1"
    found = await aliases.resolve(alias("www", "lb.test", type="AAAA", claim="aaaa"), alias("www", "lb.test") | other)
    assert found.entry is None
    assert ("has no AAAA records" in found.error) is is_error


@pytest.mark.parametrize(("group", "address"), [("internal", "10.0.0.1"), ("", "203.0.113.1")])
async def test_target_is_resolved_from_the_view_in_the_same_server_group(
    aliases: Aliases, group: str, address: str
) -> None:
    aliases.resolver.record_publication(loaded(item("lb", "203.0.113.1")))
    aliases.resolver.record_publication(
        loaded(item("lb", "10.0.0.1"), key=ObjectKey(KEY.namespace, "view")), "internal"
    )
    found = await aliases.resolve(alias("app", f"lb.{DOMAIN}", KEY.namespace), policy=replace(POLICY, group=group))
    assert found.entry is not None
    assert found.entry.record.dump()["a"] == {"addresses": [address]}
