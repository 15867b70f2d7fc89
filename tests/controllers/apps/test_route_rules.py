"""Tests for the hostnames and targets that a route gets from its Gateways."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.endpoint import EndpointOptions, EndpointReason, HostnameSpec, Origin
from controllers.api.zone_sources import SourceKind
from controllers.apps.source.gateway import RoutePlanner
from controllers.apps.source.gateway_plan import HTTP_ROUTES, attached_listeners, parse_gateway, parse_route
from controllers.apps.source.plan import KEEP, DesiredEndpoint, Published
from kube.errors import Forbidden
from kube.informer import Change
from kube.objects import ObjectKey, ObjectMeta
from tests.controllers.apps.caches import NAMESPACE, Caches, store
from tests.controllers.apps.test_source_rules import source_context
from tests.controllers.apps.test_sources import manifest, targets

LISTENER = {"name": "http", "port": 80, "protocol": "HTTP"}
WWW = "www.dev.test"


def gateway(name: str, *addresses: str, listener: Any = None, **annotations: str) -> dict[str, Any]:
    status = {"addresses": [{"value": each} for each in addresses]}
    return manifest({"listeners": [LISTENER | (listener or {})]}, status, name, **annotations)


def route(*parents: str, hostnames: Any = (WWW,), accepted: bool = True, **annotations: str) -> dict[str, Any]:
    refs = [{"name": each} for each in parents]
    statuses = [{"parentRef": each, "conditions": [{"type": "Accepted", "status": "True"}]} for each in refs]
    return manifest(
        {"hostnames": hostnames, "parentRefs": refs}, {"parents": statuses if accepted else []}, **annotations
    )


def published_on(*gateways: str) -> Published:
    origins = tuple(Origin(kind=SourceKind.HTTP_ROUTE, gateway=f"{NAMESPACE}/{each}") for each in gateways)
    return {WWW: HostnameSpec(hostname=WWW, origins=origins)}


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


@pytest.mark.parametrize(("protocol", "expected"), [("HTTP", {WWW: KEEP}), ("TCP", {})])
def test_invalid_annotation_of_a_gateway_freezes_only_the_routes_that_it_allows(protocol: str, expected: Any) -> None:
    edge = gateway("edge", "192.0.2.1", listener={"protocol": protocol}, access="private")
    assert plan(route("edge"), edge, published=published_on("edge")).hostnames == expected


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
@pytest.mark.parametrize(("before", "incomplete"), [(("a", "b"), True), (("a",), False)])
def test_hostname_waits_only_for_a_gateway_that_it_has_lost(others: Any, before: Any, incomplete: bool) -> None:
    desired = plan(route("a", "b"), gateway("a", "192.0.2.1"), *others, published=published_on(*before))
    assert desired.hostnames[WWW].incomplete is incomplete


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


@pytest.mark.parametrize(("addresses", "label_chars"), [(50, 0), (1, 10_000)])
def test_route_with_too_much_to_repeat_for_its_gateways_is_frozen(addresses: int, label_chars: int) -> None:
    gateways = [gateway(name, *(f"10.0.0.{each}" for each in range(addresses))) for name in "ab"]
    obj = route("a", "b", hostnames=[f"h{each}.test" for each in range(100)])
    obj["metadata"]["labels"] = {"large": "x" * label_chars}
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
