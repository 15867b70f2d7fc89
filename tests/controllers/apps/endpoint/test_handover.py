"""Tests for the choice between routes and other kinds of source."""

from __future__ import annotations

from typing import Any

import pytest

from controllers.api.endpoint_group import FROZEN_BY_ANNOTATION, HOSTNAME_ANNOTATION, SERVED_BY_ANNOTATION
from controllers.apps.endpoint.handover import ServedBy, read_served_by
from kube.objects import ObjectKey
from tests.controllers.apps.caches import DELETING, HOSTNAME, NAMESPACE
from tests.controllers.apps.endpoint.views import Views

OLD, NEW, DEFAULT = "192.0.2.1", "192.0.2.2", "192.0.2.99"
OTHERS, DEFAULTS, ROUTES, BOTH = ServedBy
Settings = dict[str, Any]
DECLARED: Settings = {"inferred": None}
LOST: Settings = {"lostAt": "2027-01-01T00:00:00Z"}
SOLVER: Settings = {"override": {"standby": True}}
EMPTY: Settings = {"override": {"targets": []}}
ROUTE: Settings = {"kind": "HTTPRoute", "gateway": "default/public", "ingressClass": None, "target": NEW}


def member(name: str) -> Settings:
    return {"override": {"options": {"routing": {"sets": [{"id": name, "weight": 1}]}}}}


def build_views(before: ServedBy, ingress: Settings, route: Settings) -> Views:
    views = Views()
    views.view("zone", defaults={"targets": [DEFAULT]})
    views.record_set(annotations={HOSTNAME_ANNOTATION: HOSTNAME, **before.annotations})
    views.ingress("ingress", OLD, **ingress)
    views.ingress("route", **ROUTE | route)
    return views


@pytest.mark.parametrize(
    ("before", "ingress", "route", "targets", "after"),
    [
        (OTHERS, {}, {}, [OLD], OTHERS),
        (OTHERS, {}, DECLARED, [OLD], OTHERS),
        (OTHERS, {}, {"target": "2001:db8::1"}, [OLD], OTHERS),
        (ROUTES, {}, {}, [NEW], ROUTES),
        (ROUTES, DECLARED, {}, [NEW], ROUTES),
        (ROUTES, DECLARED | {"kind": "DNSEndpoint"}, DECLARED, [OLD], OTHERS),
        (OTHERS, SOLVER, {}, [NEW], ROUTES),
        (ROUTES, {}, SOLVER, [OLD], OTHERS),
        (OTHERS, LOST, {}, [NEW], OTHERS),
        (ROUTES, {}, LOST, [OLD], ROUTES),
        (OTHERS, LOST, {"unprogrammed": True}, [OLD], OTHERS),
        (OTHERS, EMPTY, {}, [NEW], ROUTES),
        (OTHERS, EMPTY, SOLVER, [DEFAULT], DEFAULTS),
        (DEFAULTS, EMPTY, {}, [DEFAULT], DEFAULTS),
        (OTHERS, member("old"), member("new"), [OLD, NEW], BOTH),
        (OTHERS, member("old"), member("new") | DECLARED, [OLD, NEW], BOTH),
        (OTHERS, member("old"), member("old"), [OLD], OTHERS),
        (OTHERS, {}, member("new"), [OLD], OTHERS),
        (OTHERS, member("old"), {}, [OLD], OTHERS),
        (BOTH, member("old"), {}, [OLD, NEW], BOTH),
        (BOTH, {}, {}, [OLD], OTHERS),
    ],
)
def test_published_kind_keeps_the_hostname(
    before: ServedBy, ingress: Settings, route: Settings, targets: list[str], after: ServedBy
) -> None:
    # The second reconcile reads what the first has stored, and must not change it.
    for stored in (before, after):
        views = build_views(stored, ingress, route)
        assert (views.targets(), views.inputs().placements()[0].served_by) == ({"zone": targets}, after)


def test_waiting_route_names_the_published_source_and_changes_no_setting() -> None:
    views = build_views(OTHERS, {}, {"override": {"options": {"ttl": 7}}})
    state = views.report("route").hostnames[0].publication
    assert (state.state, state.reason) == ("Waiting", "AwaitingHandover")
    assert f"{NAMESPACE}/ingress" in state.message
    assert views.plan().desired[0].spec.ttl == 300


def test_route_with_the_published_target_does_not_wait() -> None:
    assert build_views(OTHERS, {}, {"target": OLD}).reason("route") == "Resolved"


def test_choice_is_written_to_the_record_sets() -> None:
    assert build_views(OTHERS, SOLVER, {}).plan().desired[0].annotations[SERVED_BY_ANNOTATION] == "routes"


@pytest.mark.parametrize(
    ("newer", "expected"),
    [
        ({}, OTHERS),
        ({"annotations": {SERVED_BY_ANNOTATION: "nonsense"}}, OTHERS),
        ({"annotations": {FROZEN_BY_ANNOTATION: "digest"}}, ROUTES),
        ({"spec": {"zoneRef": {"name": "other"}}}, ROUTES),
        ({"spec": {"type": "TXT", "a": None, "txt": {"values": ["x"]}}}, ROUTES),
        (DELETING, ROUTES),
    ],
)
def test_newest_current_record_set_of_the_zone_has_the_choice(newer: Settings, expected: ServedBy) -> None:
    views = Views()
    first = views.record_set("first", annotations=ROUTES.annotations, creationTimestamp="2026-01-01T00:00:00Z")
    second = views.record_set("second", creationTimestamp="2027-01-01T00:00:00Z", **newer)
    assert read_served_by([first, second], ObjectKey(NAMESPACE, "zone")) is expected


def test_new_child_zone_follows_its_parent() -> None:
    in_parent = Views().record_set(annotations=ROUTES.annotations)
    assert read_served_by([in_parent], ObjectKey(NAMESPACE, "child")) is ROUTES
