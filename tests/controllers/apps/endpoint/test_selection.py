"""Unit tests for Zone selection and route acceptance."""

from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from controllers.api.zone import Zone, parse_zone
from controllers.apps.endpoint.selection import domain_suffixes, usable_zones
from controllers.apps.source.gateway_plan import Route, RouteAcceptance, evaluate_references, parse_route

LABELS = st.sampled_from(["a", "b", "ab", "test"])
NAMES = st.lists(LABELS, min_size=1, max_size=4).map(".".join)
NOW = datetime(2026, 1, 1, 12, 0, tzinfo=UTC)
GRACE_S = 300.0


def zone(domain: str, name: str = "zone", namespace: str = "default", age: int = 0, *, deleting: bool = False) -> Zone:
    metadata: dict[str, Any] = {
        "namespace": namespace,
        "name": name,
        "creationTimestamp": f"2026-01-01T00:00:{59 - age:02}Z",
    }
    if deleting:
        metadata["deletionTimestamp"] = "2026-01-01T01:00:00Z"
    provider = {"name": "hosted.dns.appthrust.io", "version": "v1alpha1"}
    spec = {"domainName": domain, "zoneClassRef": {"name": "class"}, "provider": provider}
    return parse_zone({"metadata": metadata, "spec": spec})


def chosen(hostname: str, *zones: Zone) -> str | None:
    found = usable_zones(hostname, lambda domain: [each for each in zones if each.spec.domain_name == domain])
    return found[0].meta.name if found else None


def test_zones_of_one_domain_are_ordered_by_age_then_name() -> None:
    assert chosen("a.b.test", zone("b.test", "young", age=1), zone("b.test", "old", age=9)) == "old"
    assert chosen("a.b.test", zone("b.test", "two", "ns-b"), zone("b.test", "one", "ns-b")) == "one"
    assert chosen("a.b.test", zone("b.test", "a", "ns-b"), zone("b.test", "z", "ns-a")) == "z"


def test_terminating_zone_is_not_selected() -> None:
    assert chosen("a.b.test", zone("b.test", "going", deleting=True), zone("test", "staying")) == "staying"
    assert chosen("a.b.test", zone("b.test", "going", deleting=True)) is None


def test_wildcard_selects_zone_of_parent_domain() -> None:
    assert chosen("*.b.test", zone("b.test", "zone")) == "zone"
    assert list(domain_suffixes("*.b.test")) == ["b.test", "test"]


@given(NAMES, st.lists(NAMES, max_size=8, unique=True))
def test_zone_with_longest_matching_domain_is_selected(hostname: str, domains: list[str]) -> None:
    labels = hostname.split(".")
    within = [each for each in domains if labels[-len(each.split(".")) :] == each.split(".")]
    best = max(within, key=lambda each: len(each.split(".")), default=None)
    assert chosen(hostname, *(zone(each, each) for each in domains)) == best


def route(*parents: dict[str, Any], generation: int = 2, refs: int = 1) -> Route:
    metadata = {"namespace": "default", "name": "route", "generation": generation}
    spec = {"hostnames": ["a.test"], "parentRefs": [{"name": f"gateway-{number}"} for number in range(refs)]}
    return parse_route({"metadata": metadata, "spec": spec, "status": {"parents": list(parents)}})


def parent_status(status: str, number: int = 0, *, ago_s: float = 0, generation: int = 2, **ref: Any) -> dict[str, Any]:
    condition = {
        "type": "Accepted",
        "status": status,
        "reason": "Because",
        "observedGeneration": generation,
        "lastTransitionTime": (NOW - timedelta(seconds=ago_s)).strftime("%Y-%m-%dT%H:%M:%SZ"),
    }
    return {"parentRef": {"name": f"gateway-{number}", **ref}, "conditions": [condition]}


@pytest.mark.parametrize(
    ("found", "expected"),
    [
        pytest.param(route(parent_status("True")), RouteAcceptance.ACCEPTED, id="accepted"),
        pytest.param(
            route(parent_status("True", namespace="default", group="gateway.networking.k8s.io")),
            RouteAcceptance.ACCEPTED,
            id="explicit defaults",
        ),
        pytest.param(route(parent_status("True"), refs=2), RouteAcceptance.ACCEPTED, id="other parent has no status"),
        pytest.param(route(parent_status("True", 1), refs=2), RouteAcceptance.UNKNOWN, id="only by the other parent"),
        pytest.param(route(), RouteAcceptance.UNKNOWN, id="no status"),
        pytest.param(
            route(parent_status("True", generation=1)), RouteAcceptance.UNKNOWN, id="accepted at old generation"
        ),
        pytest.param(
            route(parent_status("False", generation=1, ago_s=9999)),
            RouteAcceptance.UNKNOWN,
            id="rejected at old generation",
        ),
        pytest.param(route(parent_status("Unknown", ago_s=9999)), RouteAcceptance.UNKNOWN, id="unknown"),
        pytest.param(
            route(parent_status("False", ago_s=10)),
            RouteAcceptance.RECENTLY_REJECTED,
            id="rejected within grace period",
        ),
        pytest.param(
            route(parent_status("False", ago_s=301)), RouteAcceptance.REJECTED, id="rejected past grace period"
        ),
        pytest.param(
            route(parent_status("True"), parent_status("False", 1, ago_s=301), refs=2),
            RouteAcceptance.ACCEPTED,
            id="rejected by the other parent",
        ),
        pytest.param(
            route(parent_status("True", sectionName="other")), RouteAcceptance.UNKNOWN, id="for another section"
        ),
    ],
)
def test_route_acceptance_is_derived_from_parent_statuses(found: Route, expected: RouteAcceptance) -> None:
    assert evaluate_references(found, NOW, GRACE_S)[found.parents[0]].acceptance is expected


def test_rejected_route_requeues_at_end_of_grace_period() -> None:
    (evaluation,) = evaluate_references(route(parent_status("False", ago_s=100)), NOW, GRACE_S).values()
    assert evaluation.requeue_after_s == pytest.approx(200)
    assert "Because" in evaluation.message
