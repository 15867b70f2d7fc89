"""The zone tree, and the agreement of the controllers and commands that ask it."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cache
from itertools import product
from typing import Any, cast

import pytest

from controllers.api.group import GROUP
from controllers.api.meta import FullRef
from controllers.api.server_group import PRIVATE_GROUP
from controllers.api.zone import ReachableFrom
from controllers.api.zone_class import ZoneClass, parse_zone_class
from controllers.api.zone_tree import (
    Link,
    Servers,
    explain_contradiction,
    find_link,
    find_local_address,
    is_in_other_view,
    may_widen_audience,
    nearest_above,
    trusts,
)
from controllers.api.zone_unit import ZoneUnit, parse_zone_unit
from controllers.apps.endpoint.status import reach
from controllers.apps.shared.context import AppContext
from controllers.core.state.family import Lookups, read_family
from controllers.core.state.relatives import Relatives
from controllers.providers.hosted.dnssec.managed_parent import find_managed_parent
from dns_api.operations.change.checks.evidence import find_parents
from dns_api.operations.change.proposal import Effect
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.zones import parent as zone_create
from lib.kube.objects import ObjectKey
from tests.controllers.core.build import condition, meta
from tests.controllers.providers.hosted.dnssec.rig import FakeUnits

NAMESPACE = "team"
DOMAINS = {"top": "example.com", "middle": "eu.example.com", "bottom": "lab.eu.example.com"}
KINDS: dict[str, tuple[str, dict[str, str]]] = {
    "hosted": ("hosted", {}),
    "cloud": ("route53", {}),
    "bind": ("rfc2136", {}),
    "lan": ("hosted", {"serverGroup": "lan"}),
    "private": ("route53", {"zoneType": PRIVATE_GROUP}),
}
"""The provider and the class parameters of each kind of Zone."""
PUBLIC_KINDS = ("hosted", "cloud", "bind")
INTERNAL_KINDS = ("lan", "private")


@dataclass(frozen=True)
class Node:
    """One Zone, in each form that a caller reads."""

    name: str
    group: str
    zone: StoredZone
    unit: ZoneUnit
    zone_class: ZoneClass

    @property
    def servers(self) -> Servers:
        return Servers.of_unit(self.unit.spec)


@cache
def node(name: str) -> Node:
    """Build a Zone from a name such as `top-lan`. No parent delegates to the Zone."""
    level, kind = name.split("-")
    provider_name, parameters = KINDS[kind]
    provider = {"name": f"{provider_name}.{GROUP}", "version": "v1alpha1"}
    group = parameters.get("serverGroup") or parameters.get("zoneType", "")
    metadata, class_ref = meta(NAMESPACE, name), {"namespace": NAMESPACE, "name": kind}
    place = {"domainName": DOMAINS[level], "zoneClassRef": class_ref}
    status = {"provider": {"data": parameters}, "conditions": [condition("Delegated", "False", "NotDelegated")]}
    unit_zone = {
        **place,
        "ref": {"namespace": NAMESPACE, "name": name},
        "observedGeneration": 1,
        "controllerName": "example.com/controller",
        "serverGroup": group or None,
    }
    class_spec = {"provider": provider, "controllerName": "example.com/controller", "parameters": parameters}
    return Node(
        name,
        group,
        StoredZone.parse({"metadata": metadata, "spec": {**place, "provider": provider}, "status": status}),
        parse_zone_unit({"metadata": metadata, "spec": {"zone": unit_zone, "provider": provider}}),
        parse_zone_class({"metadata": meta(NAMESPACE, kind), "spec": class_spec}),
    )


def all_trees() -> Iterator[list[Node]]:
    """Yield the trees in which each of three levels has at most one public and one internal Zone."""

    def choices(level: str) -> Iterator[list[Node]]:
        for kinds in product((None, *PUBLIC_KINDS), (None, *INTERNAL_KINDS)):
            yield [node(f"{level}-{kind}") for kind in kinds if kind]

    for top, middle, bottom in product(*map(choices, DOMAINS)):
        yield [*top, *middle, *bottom]


@dataclass(frozen=True)
class CoreAnswer:
    """The parents whose NS records can be meant for a child, and those of them that delegate to it on request."""

    referring: set[str]
    delegating: set[str]


def ask_core(tree: Sequence[Node], child: Node) -> CoreAnswer:
    lookups = Lookups(
        zones_at=lambda domain: [each.zone for each in tree if each.zone.domain == domain],
        units_at=lambda domain: [each.unit for each in tree if each.zone.domain == domain],
        units_of=lambda key: [node(key.name).unit],
        zone=lambda key: node(key.name).zone,
        zone_class=lambda _: None,
        provider=lambda _: None,
        record_set=lambda _: None,
    )
    family = read_family(lookups, NAMESPACE, child.zone.domain)
    own = next(each for each in family.children if each.key == child.zone.key)
    referring = [parent for parent in family.parents if any(each is own for each in family.children_of(parent))]
    return CoreAnswer(
        {each.key.name for each in referring}, {each.key.name for each in referring if own.is_in_view_of(each)}
    )


class EndpointInputs:
    """The part of `HostnameInputs` that shows Zones and ZoneClasses."""

    class_of, servers_of = AppContext.class_of, AppContext.servers_of

    def __init__(self, tree: Sequence[Node]) -> None:
        self.tree = tree
        self.zone_classes = {each.zone_class.key: each.zone_class for each in tree}

    def zones_for_domain(self, domain: str) -> list[StoredZone]:
        return [each.zone for each in self.tree if each.zone.domain == domain]


def ask_endpoint_controller(tree: Sequence[Node], child: Node) -> set[str]:
    return {each.meta.name for each in reach.find_parents(child.zone, cast("Any", EndpointInputs(tree)))}


def ask_dnssec(tree: Sequence[Node], child: Node) -> str | None:
    found = find_managed_parent(cast("Any", FakeUnits(*(each.unit for each in tree))), child.unit)
    return found.unit.meta.name if found is not None else None


def ask_zone_create(tree: Sequence[Node], child: Node) -> tuple[set[str], set[str]]:
    """Return the parents that would delegate to a new Zone, and the parents whose records it would take over."""
    others = [each.zone for each in tree if each is not child]
    delegating = zone_create.find_delegating_parents(child.zone, child.servers, others)
    answering = find_parents(Effect(child.zone, server_group=child.group), others)
    return {each.meta.name for each in delegating}, {each.meta.name for each in answering}


def test_core_endpoint_controller_dnssec_and_zone_create_agree_on_all_small_trees() -> None:
    compared = 0
    for tree in all_trees():
        for child in (each for each in tree if each.name.startswith("bottom")):
            case = (child.name, [each.name for each in tree])
            core = ask_core(tree, child)
            in_own_group = {name for name in core.delegating if node(name).group == child.group}
            on_path = in_own_group or core.referring
            nearest = max(on_path, key=lambda name: len(node(name).zone.domain), default=None)

            assert ask_zone_create(tree, child) == (core.delegating, in_own_group), case
            assert ask_endpoint_controller(tree, child) == on_path, case
            if child.servers.is_hosted:  # Only hosted zones are signed here.
                assert ask_dnssec(tree, child) == nearest, case
            compared += 1
    assert compared == 12 * 12 * 17


@pytest.mark.parametrize(
    ("child", "others", "expected"),
    [
        ("bottom-hosted", "top-cloud middle-bind", "middle-bind"),
        ("bottom-hosted", "top-cloud middle-lan", "top-cloud middle-lan"),
        ("bottom-hosted", "top-cloud middle-private", "top-cloud"),
        ("bottom-hosted", "top-cloud top-lan bottom-lan", "top-cloud"),
        ("bottom-lan", "top-lan middle-hosted", "top-lan"),
        ("bottom-lan", "top-hosted", ""),
        ("bottom-private", "top-cloud top-private", ""),
    ],
)
def test_parents_that_delegate(child: str, others: str, expected: str) -> None:
    tree = [node(name) for name in (child, *others.split())]
    assert ask_core(tree, node(child)).delegating == set(expected.split())


@pytest.mark.parametrize(
    ("parent", "child", "view", "expected"),
    [
        ("hosted", "hosted", None, Link.SAME_SERVERS),
        ("lan", "lan", None, Link.SAME_SERVERS),
        ("cloud", "cloud", None, Link.DELEGABLE),
        ("cloud", "hosted", None, Link.DELEGABLE),
        ("lan", "hosted", None, Link.DELEGABLE),
        ("hosted", "lan", None, Link.NONE),
        ("hosted", "lan", "", Link.DELEGABLE),
        ("cloud", "hosted", "lan", Link.NONE),
        ("cloud", "private", "", Link.NONE),
        ("private", "cloud", None, Link.NONE),
        ("private", "private", None, Link.NONE),
    ],
)
def test_link(parent: str, child: str, view: str | None, expected: Link) -> None:
    assert find_link(node(f"top-{parent}").servers, node(f"bottom-{child}").servers, view) is expected


def test_unknown_group_is_not_the_default_group() -> None:
    known = node("top-hosted")
    spec = known.unit.spec
    unknown = Servers.of_unit(spec.model_copy(update={"zone": spec.zone.model_copy(update={"controller_name": None})}))
    assert unknown == replace(known.servers, group=None)
    assert find_link(known.servers, unknown) is find_link(unknown, unknown) is Link.NONE

    groups: dict[str, list[str | None]] = {DOMAINS["middle"]: [None], DOMAINS["top"]: [""]}
    assert list(nearest_above(DOMAINS["bottom"], lambda name: groups.get(name, []), lambda each: each)) == [None, ""]


def test_child_trusts_its_own_namespace_and_those_of_its_recorded_parents() -> None:
    recorded = [FullRef(namespace="platform", name="example")]
    assert [each for each in ("shop", "platform", "blog") if trusts("shop", recorded, each)] == ["shop", "platform"]
    assert not trusts("shop", None, "platform")


def test_dnssec_trusts_another_zone_of_a_recorded_namespace() -> None:
    parent, child = node("top-hosted").unit, node("bottom-hosted").unit
    recorded = (FullRef(namespace=NAMESPACE, name="renamed"),)
    spec = child.spec.model_copy(update={"zone": child.spec.zone.model_copy(update={"parent_refs": recorded})})
    tenant = replace(child, meta=replace(child.meta, namespace="shop"), spec=spec)
    found = find_managed_parent(cast("Any", FakeUnits(parent, tenant)), tenant)
    assert found is not None
    assert found.is_trusted_by(tenant)
    assert not found.is_trusted_by(replace(tenant, spec=child.spec))


@pytest.mark.parametrize(
    ("parent", "child", "expected"),
    [("hosted", "hosted", False), ("lan", "lan", False), ("lan", "hosted", True), ("cloud", "cloud", True)],
)
def test_parent_answers_for_an_undelegated_child_on_other_servers(parent: str, child: str, expected: bool) -> None:
    above, below = node(f"top-{parent}"), node(f"middle-{child}")
    relatives = Relatives(
        above.zone, above.servers, (), {"eu"}, lambda _: [below.unit], lambda _: below.zone, lambda _: None
    )
    assert relatives.is_answered_for_child("www.eu") is expected


@pytest.mark.parametrize(
    ("parent", "child", "expected"),
    [("cloud", "private", True), ("private", "private", False), ("hosted", "lan", True), ("lan", "hosted", False)],
)
def test_child_is_in_another_view_only_if_certainly_unreachable(parent: str, child: str, expected: bool) -> None:
    assert is_in_other_view(node(f"top-{parent}").servers, node(f"bottom-{child}").servers) is expected


@pytest.mark.parametrize(
    ("provider", "group", "is_public"),
    [
        ("cloudflare", "default", True),
        ("route53", "default", True),
        ("route53", None, True),
        ("route53", PRIVATE_GROUP, False),
        ("hosted", "default", False),
        ("rfc2136", "default", False),
    ],
)
def test_only_cloud_zones_that_are_not_private_are_public(provider: str, group: str | None, is_public: bool) -> None:
    assert Servers.build(f"{provider}.{GROUP}", group, ObjectKey(NAMESPACE, "class")).is_public is is_public


@pytest.mark.parametrize("address", ["127.0.0.1", "127.9.9.9", "::1", "0.0.0.0", "::", "169.254.1.1", "fe80::1"])
def test_address_of_the_resolvers_own_machine_or_link_is_local(address: str) -> None:
    assert find_local_address(["192.0.2.53", address]) == address


def test_local_address_is_found_in_its_ipv6_form() -> None:
    assert find_local_address(["::ffff:127.0.0.1"]) is not None


def test_private_and_public_addresses_are_not_local() -> None:
    assert find_local_address(["10.0.0.53", "192.168.1.53", "fd00::53", "192.0.2.53", "::ffff:192.0.2.53"]) is None


LAN, WAN = (
    {"name": "ns1.example.com", "addresses": ["10.0.0.53"]},
    {"name": "ns2.example.com", "addresses": ["203.0.113.7"]},
)
INTERNET, PRIVATE_NETWORK = ReachableFrom.INTERNET, ReachableFrom.PRIVATE_NETWORK


def find_reach(provider: str, parameters: Any, spec: dict[str, Any], status: str | None = None) -> ReachableFrom | None:
    """Return the answer for a Zone. If `parameters` is None, its ZoneClass is missing."""
    shared = {"provider": {"name": f"{provider}.{GROUP}", "version": "v1alpha1"}}
    metadata = {"namespace": NAMESPACE, "name": "zone"}
    fields = {"domainName": "example.com", "zoneClassRef": {"name": "zone"}, **shared, **spec}
    zone = StoredZone.parse({"metadata": metadata, "spec": fields, "status": {"reachableFrom": status}})
    class_spec = {"controllerName": "any", "parameters": parameters, **shared}
    zone_class = parse_zone_class({"metadata": metadata, "spec": class_spec}) if parameters is not None else None
    return Servers.of_zone_in(zone, zone_class).reachable_from


@pytest.mark.parametrize(
    ("provider", "parameters", "spec", "expected"),
    [
        ("cloudflare", {}, {"reachableFrom": "PrivateNetwork"}, INTERNET),
        ("route53", {"zoneType": "Private"}, {"reachableFrom": "Internet"}, PRIVATE_NETWORK),
        ("hosted", {"nameServers": [LAN]}, {"reachableFrom": "Internet"}, INTERNET),
        ("hosted", {"nameServers": [WAN]}, {"reachableFrom": "PrivateNetwork", "delegation": {}}, PRIVATE_NETWORK),
        ("webhook", {}, {"reachableFrom": "Internet"}, INTERNET),
        ("hosted", {"nameServers": [LAN]}, {}, PRIVATE_NETWORK),
        ("hosted", {"nameServers": [LAN | {"addresses": ["127.0.0.1", "fd00::53"]}]}, {}, PRIVATE_NETWORK),
        ("hosted", {"nameServers": [LAN, {"name": "router.home.arpa"}]}, {}, PRIVATE_NETWORK),
        ("hosted", {"nameServers": [LAN]}, {"delegation": {}}, None),
        ("hosted", {"nameServers": [LAN]}, {"secondary": {"primaries": ["203.0.113.1"]}}, None),
        ("hosted", {"nameServers": [WAN]}, {}, INTERNET),
        ("hosted", {"nameServers": [WAN, {"name": "ns.example.net"}]}, {"delegation": {}}, INTERNET),
        ("hosted", {"nameServers": [WAN], "serverGroup": "lan"}, {}, None),
        ("hosted", {"nameServers": [WAN]}, {"secondary": {"primaries": ["203.0.113.1"]}}, None),
        ("hosted", {"nameServers": [WAN, {"name": "router.home.arpa"}]}, {}, INTERNET),
        ("hosted", {"nameServers": [{"name": "ns.example.net"}]}, {}, INTERNET),
        ("rfc2136", {}, {"delegation": {"skipPublicParents": True}}, PRIVATE_NETWORK),
        ("rfc2136", {}, {"delegation": {"skipPublicParents": False}}, None),
        ("hosted", {}, {"delegation": {"skipPublicParents": True}, "reachableFrom": "Internet"}, INTERNET),
        ("hosted", {"nameServers": [LAN, WAN]}, {}, INTERNET),
        ("hosted", {"nameServers": [LAN | {"addresses": ["10.0.0.53", "203.0.113.7"]}]}, {}, INTERNET),
        ("hosted", {"nameServers": [LAN, {"name": "ns.example.net"}]}, {}, None),
        ("hosted", {"nameServers": []}, {}, INTERNET),
        ("hosted", {"nameServers": [LAN | {"addresses": ["nonsense", 7]}]}, {}, INTERNET),
        ("rfc2136", {"nameServers": ["10.0.0.53"]}, {}, None),
        ("hosted", None, {}, None),
        ("webhook", {}, {}, INTERNET),
        ("external", {"nameServers": ["10.0.0.53"]}, {}, INTERNET),
        ("webhook", {"serverGroup": "lan"}, {}, None),
        ("hosted", {"nameServers": [WAN]}, {"catalog": True}, None),
    ],
)
def test_first_rule_that_fits_says_whether_a_zone_is_public(
    provider: str, parameters: Any, spec: dict[str, Any], expected: ReachableFrom | None
) -> None:
    assert find_reach(provider, parameters, spec) is expected


def test_status_counts_only_without_the_class_and_only_for_the_default() -> None:
    assert find_reach("hosted", None, {}, "PrivateNetwork") is PRIVATE_NETWORK
    assert find_reach("hosted", {"nameServers": [WAN, LAN]}, {}, "PrivateNetwork") is INTERNET
    assert find_reach("hosted", None, {"delegation": {}}, "PrivateNetwork") is None
    assert find_reach("hosted", None, {}, "Internet") is INTERNET
    assert find_reach("webhook", None, {}, "Internet") is INTERNET


@pytest.mark.parametrize(
    ("provider", "declared", "group", "is_refused"),
    [
        ("cloudflare", "PrivateNetwork", "", True),
        ("route53", "PrivateNetwork", PRIVATE_GROUP, True),
        ("route53", "Internet", PRIVATE_GROUP, True),
        ("route53", "Internet", "", False),
        ("route53", None, PRIVATE_GROUP, False),
        ("webhook", "PrivateNetwork", "", False),
    ],
)
def test_only_the_class_makes_a_cloud_zone_private(
    provider: str, declared: str | None, group: str, is_refused: bool
) -> None:
    assert bool(explain_contradiction(f"{provider}.{GROUP}", declared, group)) is is_refused


@pytest.mark.parametrize(
    ("target", "source", "widens"),
    [
        (("", INTERNET), ("", None), True),
        (("", INTERNET), ("", INTERNET), False),
        (("", None), ("", PRIVATE_NETWORK), True),
        (("", None), ("", None), False),
        (("", PRIVATE_NETWORK), ("", PRIVATE_NETWORK), False),
        (("", PRIVATE_NETWORK), ("lan", PRIVATE_NETWORK), True),
        (("", None), ("lan", INTERNET), False),
        (("lan", None), ("", PRIVATE_NETWORK), False),
    ],
)
def test_copy_widens_the_audience(target: Any, source: Any, widens: bool) -> None:
    target, source = (Servers("any", group, None, reach) for group, reach in (target, source))
    assert may_widen_audience(target, source) is widens
