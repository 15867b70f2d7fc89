"""Tests for the hostnames and targets that a route gets from its Gateways."""

from dataclasses import replace
from string import ascii_lowercase
from typing import Any

import pytest

from controllers.api.endpoint import EndpointOptions, EndpointReason, HostnameSpec, Origin
from controllers.api.zone_sources import SourceKind
from controllers.apps.source.gateway import RoutePlanner
from controllers.apps.source.gateway_plan import (
    HTTP_ROUTES,
    TCP_ROUTES,
    UDP_ROUTES,
    attached_listeners,
    parse_gateway,
    parse_listener_set,
    parse_route,
)
from controllers.apps.source.plan import KEEP, DesiredEndpoint, Published, classify_targets
from lib.kube.errors import Forbidden
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey, ObjectMeta
from tests.controllers.apps.caches import NAMESPACE, Caches, store
from tests.controllers.apps.source_objects import gateway, manifest, source_context, targets
from tests.support.gateway_move import with_listener_set

WWW = "www.dev.test"


def route(*parents: str, hostnames: Any = (WWW,), accepted: bool = True, **annotations: str) -> dict[str, Any]:
    refs = [{"name": each} for each in parents]
    statuses = [{"parentRef": each, "conditions": [{"type": "Accepted", "status": "True"}]} for each in refs]
    return manifest(
        {"hostnames": hostnames, "parentRefs": refs}, {"parents": statuses if accepted else []}, **annotations
    )


def published_on(*gateways: str) -> Published:
    origins = tuple(Origin(kind=SourceKind.HTTP_ROUTE, gateway=f"{NAMESPACE}/{each}") for each in gateways)
    return {WWW: HostnameSpec(hostname=WWW, targets=classify_targets(["192.0.2.1"]).valid, origins=origins)}


def new_planner(*gateways: dict[str, Any]) -> RoutePlanner:
    planner = RoutePlanner(source_context(Caches(), "gateway"))
    planner._gateways.assume({ObjectKey.parse(each): parse_gateway(each) for each in gateways})
    planner._gateways.synced.set()
    return planner


def plan(obj: dict[str, Any], *gateways: dict[str, Any], published: Published | None = None) -> DesiredEndpoint:
    return new_planner(*gateways).plan(parse_route(obj), published or {})


@pytest.mark.parametrize(
    ("parent", "listener", "allowed"),
    [
        ({}, {}, True),
        ({"sectionName": "http", "port": 80}, {"allowedRoutes": {"kinds": [{"kind": "HTTPRoute"}]}}, True),
        ({"sectionName": "https"}, {}, False),
        ({"port": 443}, {}, False),
        ({"name": "other"}, {}, False),
        ({"kind": "Service"}, {}, False),
        ({}, {"protocol": "TCP"}, False),
        ({}, {"allowedRoutes": {"kinds": [{"kind": "GRPCRoute"}]}}, False),
    ],
)
def test_route_attaches_only_to_listeners_that_it_references_and_that_allow_it(
    parent: dict[str, Any], listener: dict[str, Any], allowed: bool
) -> None:
    parsed = parse_route(manifest({"parentRefs": [{"name": "x", **parent}]}))
    assert bool(attached_listeners(parse_gateway(gateway("x", listener=listener)), parsed, {})) is allowed


@pytest.mark.parametrize(
    ("annotations", "expected"),
    [
        ({}, ["*.dev.test"]),
        ({"hostname": f"{WWW},outside.example"}, [WWW]),
        ({"hostname": WWW, "gateway_hostname_source": "defined-hosts-only"}, []),
        ({"controller": "none"}, []),
    ],
)
def test_route_inherits_the_hostname_of_its_listener_only_if_it_names_none(annotations: Any, expected: Any) -> None:
    edge = gateway("edge", "192.0.2.1", listener={"hostname": "*.dev.test"})
    assert list(plan(route("edge", hostnames=(), **annotations), edge).hostnames) == expected


def test_targets_come_from_the_gateway_and_options_from_the_route() -> None:
    edge = gateway("edge", "10.0.0.7", target="tunnel.example", ttl="1")
    desired = plan(route("edge", cloudflare_proxied="true", target="192.0.2.66"), edge)
    assert targets(desired) == {WWW: "tunnel.example"}
    assert desired.hostnames[WWW].options == EndpointOptions(proxied=True)
    assert [each.regarding and each.regarding.kind for each in desired.warnings] == [None, "Gateway"]


@pytest.mark.parametrize(("protocol", "expected"), [("HTTP", True), ("TCP", False)])
def test_invalid_annotation_of_a_gateway_freezes_only_the_routes_that_it_allows(protocol: str, expected: Any) -> None:
    edge = gateway("edge", "192.0.2.1", listener={"protocol": protocol}, target="," * 5000)
    assert (plan(route("edge"), edge, published=published_on("edge")).hostnames == {WWW: KEEP}) is expected


def test_invalid_annotation_of_a_gateway_that_has_not_accepted_the_route_freezes_nothing() -> None:
    obj = route("a", "b") | {"status": route("a")["status"]}
    assert targets(plan(obj, gateway("a", "192.0.2.1"), gateway("b", target="," * 5000))) == {WWW: "192.0.2.1"}


def test_route_records_the_targets_of_each_gateway() -> None:
    hostname = plan(route("b", "a"), gateway("a", "192.0.2.1"), gateway("b", "10.0.0.7")).hostnames[WWW]
    assert [(each.gateway, each.targets) for each in hostname.origins or ()] == [
        (f"{NAMESPACE}/b", ("10.0.0.7",)),
        (f"{NAMESPACE}/a", ("192.0.2.1",)),
    ]


def test_route_gets_no_new_gateway_until_it_is_accepted() -> None:
    gateways = gateway("old", "192.0.2.1"), gateway("new", "192.0.2.2")
    desired = plan(route("old", "new", accepted=False), *gateways, published=published_on("old"))
    assert targets(desired) == {WWW: "192.0.2.1"}


@pytest.mark.parametrize("others", [[], [gateway("b")]], ids=["deleted", "without address"])
@pytest.mark.parametrize(("before", "is_lost"), [(("a", "b"), True), (("a",), False)])
def test_hostname_waits_only_for_a_gateway_that_it_has_lost(others: Any, before: Any, is_lost: bool) -> None:
    desired = plan(route("a", "b"), gateway("a", "192.0.2.1"), *others, published=published_on(*before))
    assert bool(desired.hostnames[WWW].lost) is is_lost


def test_missing_gateway_leaves_an_inherited_hostname_without_targets() -> None:
    assert targets(plan(route("edge", hostnames=()), published=published_on("edge"))) == {WWW: ""}


def test_route_is_frozen_while_its_gateway_is_unknown() -> None:
    planner, parsed = new_planner(), parse_route(route("edge"))
    planner._gateways._undecodable[ObjectKey(NAMESPACE, "edge")] = "too deep"
    assert planner.plan(parsed, published_on("edge")).hostnames == {WWW: KEEP}

    planner = new_planner()
    planner._gateways._persistent_error = Forbidden("no")
    desired = planner.plan(parsed, published_on("edge"))
    assert (desired.hostnames, desired.skipped[0].reason) == ({WWW: KEEP}, EndpointReason.SOURCE_UNREADABLE)


@pytest.mark.parametrize(("addresses", "names"), [(50, "ab"), (0, ascii_lowercase)])
def test_route_with_too_much_to_repeat_for_its_gateways_is_frozen(addresses: int, names: str) -> None:
    gateways = [gateway(name, *(f"10.0.0.{each}" for each in range(addresses))) for name in names]
    obj = route(*names, hostnames=[f"h{each}.test" for each in range(100)])
    assert plan(obj, *gateways, published=published_on("a")).hostnames == {WWW: KEEP}


@pytest.mark.parametrize(
    ("kind", "hostnames", "warns"),
    [("Gateway", [WWW], False), ("ListenerSet", [], True), ("Service", [], False), ("Service", [WWW], True)],
)
def test_unsupported_parent_gets_a_warning(kind: str, hostnames: list[str], warns: bool) -> None:
    desired = plan(manifest({"hostnames": hostnames, "parentRefs": [{"kind": kind, "name": "parent"}]}))
    assert len(desired.warnings) == warns


def test_route_is_requeued_only_for_changes_that_can_affect_it() -> None:
    planner = new_planner()
    source = planner.create_source(HTTP_ROUTES)
    store(source.objects, "route", {"spec": {"parentRefs": [{"name": "edge"}]}})
    map_gateway, map_namespace = source.related.values()

    edge = parse_gateway(gateway("edge", "192.0.2.1"))
    touched = replace(edge, meta=replace(edge.meta, resource_version="2"))
    moved = parse_gateway(gateway("edge", "192.0.2.2"))
    assert [len(list(map_gateway(Change(edge.meta.key, edge, new)))) for new in (touched, moved, None)] == [0, 1, 1]

    old, key = ObjectMeta(NAMESPACE), ObjectKey("", NAMESPACE)
    relabelled = replace(old, labels={"a": "b"})
    assert [len(list(map_namespace(Change(key, old, new)))) for new in (old, relabelled)] == [0, 1]


@pytest.mark.parametrize(("ref", "protocols"), [(TCP_ROUTES, ["TLS", "TCP"]), (UDP_ROUTES, ["UDP"])])
def test_transport_route_needs_a_listener_of_its_protocol(ref: Any, protocols: list[str]) -> None:
    parsed = parse_route(route("edge", hostnames=(), hostname=WWW), ref)
    for protocol in ("HTTP", "TLS", "TCP", "UDP"):
        desired = new_planner(gateway("edge", "192.0.2.1", listener={"protocol": protocol})).plan(parsed, {})
        assert targets(desired) == ({WWW: "192.0.2.1"} if protocol in protocols else {})


def test_route_gets_no_address_from_a_gateway_of_another_controller() -> None:
    desired = plan(route("a", "b"), gateway("a", "192.0.2.1"), gateway("b", "10.0.0.7", controller="none"))
    assert (targets(desired), len(desired.warnings)) == ({WWW: "192.0.2.1"}, 1)


def published_through_set(gateway_name: str = "edge") -> Published:
    origin = Origin(kind=SourceKind.HTTP_ROUTE, gateway=f"{NAMESPACE}/{gateway_name}", listener_set=f"{NAMESPACE}/x")
    return {WWW: HostnameSpec(hostname=WWW, targets=classify_targets(["192.0.2.1"]).valid, origins=(origin,))}


class Attached:
    """A Gateway, an accepted ListenerSet and its route, which a test edits."""

    def __init__(self) -> None:
        self.edge, self.set, self.route = with_listener_set(gateway("edge", "192.0.2.1"), route("edge"))

    def target(self, published: Published | None = None) -> str | None:
        """Return the hostname's target, an empty string if it waits for one, or None if it is withdrawn."""
        return targets(self.plan(published)).get(WWW)

    def plan(self, published: Published | None = None) -> DesiredEndpoint:
        planner = RoutePlanner(source_context(Caches(), "gateway", "listenerset"))
        planner._gateways.assume({ObjectKey.parse(self.edge): parse_gateway(self.edge)})
        planner._listener_sets.assume({ObjectKey.parse(self.set): parse_listener_set(self.set)})
        planner._gateways.synced.set()
        planner._listener_sets.synced.set()
        return planner.plan(parse_route(self.route), published or {})


@pytest.mark.parametrize(("mode", "expected"), [(None, None), ("None", None), ("Same", None), ("All", "192.0.2.1")])
def test_accepted_status_does_not_attach_a_listener_set_that_its_gateway_forbids(mode: Any, expected: Any) -> None:
    attached = Attached()
    attached.edge["metadata"]["namespace"] = attached.set["spec"]["parentRef"]["namespace"] = "edge"
    attached.edge["spec"]["allowedListeners"] = {"namespaces": {"from": mode}}
    assert attached.target() == expected


def test_gateway_allows_no_listener_set_by_default() -> None:
    attached = Attached()
    del attached.edge["spec"]["allowedListeners"]
    assert (attached.target(), attached.target(published_through_set())) == (None, "")


@pytest.mark.parametrize("of_listener", [False, True])
@pytest.mark.parametrize(
    ("condition", "new", "published"),
    [
        ({"status": "Unknown"}, "", "192.0.2.1"),
        ({"status": "True", "observedGeneration": 1}, "", "192.0.2.1"),
        ({"status": "False", "lastTransitionTime": "2000-01-01T00:00:00Z"}, None, None),
    ],
)
def test_unaccepted_listener_gets_nothing_new(of_listener: bool, condition: Any, new: Any, published: Any) -> None:
    attached = Attached()
    attached.set["metadata"]["generation"] = 2
    status = attached.set["status"]["listeners"][0] if of_listener else attached.set["status"]
    status["conditions"] = [{"type": "Accepted", **condition}]
    assert attached.target(published_through_set()) == published
    assert {attached.target(each) for each in ({}, published_on("edge"), published_through_set("other"))} == {new}


@pytest.mark.parametrize(("name", "expected"), [("target", "other.example"), ("controller", None)])
def test_annotation_of_a_listener_set_applies_to_its_routes(name: str, expected: str | None) -> None:
    attached = Attached()
    attached.set["metadata"]["annotations"] = {f"external-dns.kubernetes.io/{name}": "other.example"}
    assert attached.target() == expected


@pytest.mark.parametrize("annotated", [["edge"], ["set"], ["edge", "set"]])
def test_route_of_a_listener_set_reports_the_address_behind_the_target_annotations(annotated: list[str]) -> None:
    attached = Attached()
    for name in annotated:
        getattr(attached, name)["metadata"]["annotations"] = {"external-dns.kubernetes.io/target": f"{name}.example"}
    (origin,) = attached.plan().hostnames[WWW].origins or ()
    assert attached.target() == f"{annotated[-1]}.example"
    assert [each.value for each in origin.discovered or ()] == ["192.0.2.1"]


def test_disabling_listener_sets_freezes_their_hostnames() -> None:
    attached = Attached()
    desired = plan(attached.route, attached.edge, published=published_through_set())
    assert (desired.hostnames, desired.skipped[0].reason) == ({WWW: KEEP}, EndpointReason.SOURCE_DISABLED)
    assert not plan(attached.route, attached.edge).hostnames


def test_cluster_only_address_of_a_gateway_is_left_out() -> None:
    obj = gateway("x")
    obj["status"]["addresses"] = [
        {"value": "192.168.1.20", "routability": ""},
        {"value": "192.168.1.21", "routability": "example.com/CorpWan"},
        {"value": "10.96.0.7", "routability": "Cluster"},
    ]
    assert targets(plan(route("x"), obj)) == {WWW: "192.168.1.20,192.168.1.21"}


@pytest.mark.parametrize("hostnames", [(WWW, "api.dev.test"), ("*.dev.test",), ()])
@pytest.mark.parametrize("published", [{}, published_on("x")], ids=["new", "published"])
def test_excluded_listener_gives_no_hostname_and_no_warning(hostnames: tuple[str, ...], published: Published) -> None:
    obj = gateway("x", "192.0.2.1")
    obj["spec"]["listeners"] = [
        {"name": name, "port": 80, "protocol": "HTTP", "hostname": hostname}
        for name, hostname in (("managed", WWW), ("api", "api.dev.test"))
    ]
    obj["metadata"]["annotations"] = {"gateway.endpoint.dns.appthrust.io/excluded-listeners": "gone, managed,"}
    desired = plan(route("x", hostnames=hostnames), obj, published=published)
    assert list(desired.hostnames) == ["api.dev.test"]
    assert [*desired.skipped, *desired.warnings] == []

    obj["spec"]["listeners"].append({"name": "any", "port": 81, "protocol": "HTTP"})
    assert plan(route("x", hostnames=(WWW,)), obj, published=published).hostnames[WWW].targets.valid


def test_route_that_uses_default_gateways_gets_a_warning() -> None:
    obj = route()
    obj["spec"]["useDefaultGateways"] = "All"
    (warning,) = plan(obj).warnings
    assert "spec.parentRefs" in warning.message
