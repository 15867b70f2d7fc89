"""Tests for the choice between routes and other kinds of source, and for the warning before a move."""

from typing import Any

import pytest

from tests.controllers.apps.caches import NAMESPACE, owner_labels
from tests.controllers.apps.endpoint.views import Views, weighted

OLD, NEW, DEFAULT = "192.0.2.1", "192.0.2.2", "192.0.2.99"
type Settings = dict[str, Any]
DECLARED: Settings = {"inferred": None}
LOST: Settings = {"lostAt": "2027-01-01T00:00:00Z"}
SOLVER: Settings = {"override": {"standby": True}}
EMPTY: Settings = {"override": {"targets": []}}
ROUTE: Settings = {"kind": "HTTPRoute", "gateway": "default/public", "ingressClass": None, "target": NEW}

ALL: Settings = {"select": [{}]}
INGRESSES: Settings = {"select": [{"kinds": ["Ingress"]}]}
ROUTES: Settings = {"select": [{"kinds": ["HTTPRoute"]}]}


def member(name: str) -> Settings:
    return {"override": weighted(name)}


def build_views(ingress: Settings, route: Settings, **zones: Settings) -> Views:
    views = Views()
    for name, sources in zones.items():
        views.view(name, **sources)
    views.ingress("ingress", OLD, **ingress)
    views.ingress("route", **ROUTE | route)
    for name in zones:
        views.record_set(f"in-{name}", {"zoneRef": {"name": name}}, labels=owner_labels("ingress"))
    return views


@pytest.mark.parametrize(
    ("ingress", "route", "targets"),
    [
        ({}, {}, [OLD]),
        ({}, DECLARED, [OLD]),
        ({}, {"target": "2001:db8::1"}, [OLD]),
        (DECLARED, {}, [OLD]),
        (DECLARED | {"kind": "DNSEndpoint"}, DECLARED, [OLD]),
        (SOLVER, {}, [NEW]),
        (SOLVER, LOST, [NEW]),
        ({}, SOLVER, [OLD]),
        (LOST, {}, [OLD]),
        ({}, LOST, [OLD]),
        (EMPTY, {}, [DEFAULT]),
        (EMPTY, SOLVER, [DEFAULT]),
        ({}, EMPTY, [OLD]),
        (member("old"), member("new"), [OLD, NEW]),
        (member("old"), member("new") | DECLARED, [OLD, NEW]),
        (member("old"), member("old"), [OLD]),
        ({}, member("new"), [OLD]),
        (member("old"), {}, [OLD]),
    ],
)
def test_other_kinds_come_before_routes(ingress: Settings, route: Settings, targets: list[str]) -> None:
    assert build_views(ingress, route, zone={"defaults": {"targets": [DEFAULT]}}).targets() == {"zone": targets}


@pytest.mark.parametrize(("route", "target"), [({}, NEW), ({"unprogrammed": True}, OLD), (SOLVER, OLD)])
def test_only_a_working_route_stands_in_for_a_lost_address(route: Settings, target: str) -> None:
    assert build_views(LOST, route, zone={}).targets() == {"zone": [target]}


def test_waiting_route_names_the_published_source_and_changes_no_setting() -> None:
    views = build_views({}, {"override": {"options": {"ttl": 7}}}, zone={})
    state = views.report("route").hostnames[0].publication
    assert (state.state, state.reason) == ("Waiting", "AwaitingHandover")
    assert f"{NAMESPACE}/ingress" in state.message
    assert views.plan().desired[0].spec.ttl == 300


@pytest.mark.parametrize(("ingress", "route"), [({}, {"target": OLD}), (DECLARED | {"kind": "DNSEndpoint"}, {})])
def test_route_does_not_wait_for_an_equal_target_or_a_dns_endpoint(ingress: Settings, route: Settings) -> None:
    assert build_views(ingress, route, zone={}).reason("route") == "Resolved"


def find_losing_zones(views: Views, endpoint: str = "route") -> list[str]:
    state = views.report(endpoint).hostnames[0].publication
    if state.reason != "HandoverUnsafe":
        return []
    assert state.state == "Waiting"
    assert f"{NAMESPACE}/ingress" in state.message
    return sorted(each.meta.name for each in views.context.zones.values() if f"Zone {each.key}" in state.message)


@pytest.mark.parametrize(
    ("zones", "ingress", "route", "losing"),
    [
        ({"public": INGRESSES}, {}, {}, ["public"]),
        ({"public": INGRESSES, "lan": ALL}, {}, {}, ["public"]),
        ({"public": INGRESSES, "vpn": INGRESSES, "lan": ALL}, {}, {}, ["public", "vpn"]),
        ({"public": INGRESSES, "vpn": ROUTES, "lan": ALL}, {}, {}, ["public"]),
        ({"public": {"excludeNetworks": [f"{NEW}/32"]}, "lan": ALL}, {}, {}, ["public"]),
        ({"public": INGRESSES, "lan": ALL}, {}, {"target": OLD}, ["public"]),
        ({"public": ALL, "lan": ALL}, {}, {}, []),
        ({"public": INGRESSES, "lan": ROUTES}, {}, {}, []),
        ({"public": INGRESSES, "lan": ROUTES | {"fallback": [{}]}}, {}, {}, []),
        ({"public": INGRESSES, "lan": ALL}, {}, SOLVER, []),
        ({"public": INGRESSES}, SOLVER, {}, []),
        ({"public": INGRESSES}, {}, {"kind": "Service", "gateway": None}, []),
    ],
)
def test_route_names_the_zones_that_a_move_would_leave_without_records(
    zones: dict[str, Settings], ingress: Settings, route: Settings, losing: list[str]
) -> None:
    views = build_views(ingress, route, **zones)
    assert find_losing_zones(views) == losing
    assert find_losing_zones(views, "ingress") == []


@pytest.mark.parametrize(("second", "losing"), [({}, []), (SOLVER, ["public"])])
def test_zone_with_a_route_of_its_own_loses_nothing(second: Settings, losing: list[str]) -> None:
    views = build_views({}, {}, public={"select": [{"kinds": ["Ingress", "GRPCRoute"]}]}, lan=ALL)
    settings: Settings = {**ROUTE, "kind": "GRPCRoute", **second}
    views.ingress("second", **settings)
    assert find_losing_zones(views) == losing


def test_zone_without_records_loses_nothing() -> None:
    views = build_views({}, {}, lan=ALL)
    views.view("public", **INGRESSES)
    assert find_losing_zones(views) == []
