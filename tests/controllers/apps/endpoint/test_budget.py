"""Tests that one reconcile compares only a bounded number of sources with Zones, and loses no records beyond that."""

from typing import Any
from unittest.mock import AsyncMock, MagicMock

import pytest

from controllers.api import zone_sources
from controllers.api.endpoint import MAX_ORIGINS, MAX_TARGETS, EndpointReason, HostnameState
from controllers.api.endpoint_group import OMITTED_HOSTNAMES_ANNOTATION, SELECTED_BY_ANNOTATION
from controllers.api.source_history import NO_SETTINGS
from controllers.apps.endpoint import selection
from controllers.apps.endpoint.budget import Budget, RequestSize
from controllers.apps.endpoint.decide import decide
from controllers.apps.endpoint.limit import HostnameLimit
from controllers.apps.endpoint.status.state import find_skipped
from controllers.apps.shared import hostnames
from controllers.apps.shared.deletion_delay import DeletionDelay
from controllers.apps.shared.hostnames import MAX_SKIPPED_HOSTNAMES, SkippedHostname, encode_skipped
from controllers.apps.source.zones import SourceZones
from controllers.providers.hosted.contract import ENDPOINT as HOSTED
from tests.controllers.apps.caches import HOSTNAME, store
from tests.controllers.apps.endpoint.views import Views

TOO_LARGE = EndpointReason.HOSTNAME_TOO_LARGE
TARGETS = [{"type": "IPAddress", "value": f"2001:db8::{each + 1:x}"} for each in range(MAX_TARGETS)]
GATEWAYS = [
    {"kind": "HTTPRoute", "gateway": f"edge/g{each}", "lostAt": "2020-01-01T00:00:00Z"} for each in range(MAX_ORIGINS)
]
LARGEST = {"targets": TARGETS, "origins": GATEWAYS}
WEIGHTED = {"options": {"routing": {"sets": [{"id": "a", "weight": 1}]}}}


def spy(monkeypatch: pytest.MonkeyPatch, module: object, name: str) -> MagicMock:
    function = MagicMock(wraps=getattr(module, name))
    monkeypatch.setattr(module, name, function)
    return function


def with_sources(count: int, request: dict[str, Any], **metadata: Any) -> Views:
    views = Views()
    for number in range(count):
        views.endpoint(f"route{number}", override=request, **metadata)
    return views


@pytest.mark.parametrize(
    ("count", "requested", "settings"),
    [
        pytest.param(20, LARGEST, {}, id="targets of each Gateway"),
        pytest.param(50, {"origins": GATEWAYS}, {}, id="Gateways"),
        pytest.param(1500, {}, {}, id="sources"),
        pytest.param(1, {"origins": [each | {"discovered": TARGETS} for each in GATEWAYS]}, {}, id="discovered"),
        pytest.param(50, {"options": {"routing": {"sets": [{"weight": 1}] * 100}}}, {}, id="routing sets"),
        pytest.param(10, {"origins": GATEWAYS}, {"select": [{"kinds": ["Service"]}] * 16}, id="selectors"),
        pytest.param(10, {"origins": GATEWAYS}, {"select": [{"namespaces": ["a" * 63] * 64}]}, id="long selector"),
        pytest.param(10, {"origins": GATEWAYS}, {"defaults": {"targets": ["192.0.2.1"] * 64}}, id="default targets"),
        pytest.param(1, LARGEST, {"excludeNetworks": ["private"] * 64}, id="networks"),
    ],
)
def test_large_hostname_is_not_evaluated_and_keeps_its_records(
    monkeypatch: pytest.MonkeyPatch, count: int, requested: dict[str, Any], settings: dict[str, Any]
) -> None:
    views, place = with_sources(count, requested), spy(monkeypatch, selection, "place")
    views.view("zone", **settings)
    views.published_in("zone")
    status = views.report("route0")
    assert (status.state, status.reason) == (HostnameState.FROZEN, TOO_LARGE)
    assert (views.orphans(), place.call_count) == ([], 0)


@pytest.mark.parametrize(("count", "requested"), [(1300, {}), (350, {"targets": TARGETS}), (10, LARGEST)])
def test_documented_sizes_fit(count: int, requested: dict[str, Any]) -> None:
    views = with_sources(count, requested)
    views.view("zone")
    assert views.plan().resolved


def test_patterns_are_matched_once_for_all_sources(monkeypatch: pytest.MonkeyPatch) -> None:
    views, lookup = with_sources(2, {"origins": GATEWAYS}), spy(monkeypatch, zone_sources, "_compile")
    views.view("zone", hostnames={"exclude": ["other.*"]})
    assert views.plan().resolved
    assert lookup.call_count <= 2, "once for the size of the pattern, and once to match it"


@pytest.mark.parametrize(("pattern", "fits"), [("a.*", True), ("(?:[ab.]?){1000}", False)])
def test_patterns_count_by_their_instructions(pattern: str, fits: bool) -> None:
    zone, budget = Views().zone(spec={"sources": {"hostnames": {"exclude": [pattern]}}}), Budget()
    size = RequestSize(origins=1, routing_sets=0, values=1, hostname_chars=253)
    assert all(budget.spend(size, zone, [zone]) for _ in range(500)) is fits


@pytest.mark.parametrize(("origins", "is_searched"), [(GATEWAYS, True), ([{"kind": "Ingress"}], False)])
def test_only_lost_targets_cause_a_search_for_replacements(
    monkeypatch: pytest.MonkeyPatch, origins: list[dict[str, Any]], is_searched: bool
) -> None:
    views, search = with_sources(1, {"origins": origins}), spy(monkeypatch, selection, "_find_replacements")
    views.view("zone")
    assert views.plan().resolved
    assert search.called is is_searched


def test_views_share_one_budget(monkeypatch: pytest.MonkeyPatch) -> None:
    views, place = with_sources(4, LARGEST), spy(monkeypatch, selection, "place")
    for number in range(selection.MAX_ZONES_PER_DOMAIN):
        views.view(f"view{number}", select=[{}])
    assert (views.reason("route0"), place.call_count) == (TOO_LARGE, 2)


def test_earlier_settings_share_that_budget(monkeypatch: pytest.MonkeyPatch) -> None:
    views, place = with_sources(4, LARGEST), spy(monkeypatch, selection, "place")
    views.view("zone", {"sourceHistory": {"settings": [{}]}}, select=[{"kinds": ["Service"]}])
    for number in range(10):
        views.record_set(f"old{number}", annotations={SELECTED_BY_ANNOTATION: NO_SETTINGS.digest})
    assert (len(views.decide().frozen), place.call_count) == (10, 2)


async def test_large_weighted_request_of_another_namespace_fails_alone(monkeypatch: pytest.MonkeyPatch) -> None:
    views, place = with_sources(20, LARGEST | WEIGHTED, namespace="blog"), spy(monkeypatch, selection, "place")
    store(views.context.namespaces, "blog", {}, namespace="", labels={"team": "blog"})
    records = [{"name": {"pattern": "app"}, "types": ["A", "AAAA"]}]
    grant = {"namespaces": {"selector": {"matchLabels": {"team": "blog"}}}, "records": records}
    views.zone(spec={"allowedRecordSets": [grant]})
    views.endpoint()
    convert, pause = AsyncMock(side_effect=lambda request: HOSTED.convert(request.input)), AsyncMock()
    decision = await decide(views.inputs(), convert, DeletionDelay(0), pause)
    assert (decision.plans[0].resolved, place.call_count, pause.await_count) == (True, 1, 1)


@pytest.mark.parametrize(("maximum", "fits"), [(319, False), (320, True)])
def test_targets_count_against_the_namespace_for_each_gateway(maximum: int, fits: bool) -> None:
    assert HostnameLimit(maximum, []).admit(with_sources(1, LARGEST).inputs()) is fits


def test_reconcile_does_not_build_the_other_hostnames_of_a_source() -> None:
    views = with_sources(1, {})
    views.view("zone")
    assert HostnameLimit(1, []).admit(views.inputs())
    views.report("route0")
    assert "by_hostname" not in vars(views.cached_endpoint("route0").spec)


def test_skipped_hostnames_share_one_budget() -> None:
    views = Views()
    views.view("zone", select=[{"kinds": ["Service"]}])
    names = [f"h{each}.example.test" for each in range(MAX_SKIPPED_HOSTNAMES)]
    skipped = encode_skipped(
        SkippedHostname(hostname=each, reason=EndpointReason.NO_TARGETS, message="") for each in names
    )
    body = {"spec": {"hostnames": [], "skippedOrigins": GATEWAYS}}
    source = store(views.informers.endpoints, "one", body, annotations={OMITTED_HOSTNAMES_ANNOTATION: skipped})
    reasons = [each.reason for each in find_skipped(source, views.context)]
    assert (reasons[0], reasons[-1]) == (EndpointReason.NOT_SELECTED, EndpointReason.NO_TARGETS)
    zones = SourceZones(views.context)
    assert zones.is_left_out(source.key, source.spec, names[:1])
    assert not zones.is_left_out(source.key, source.spec, names)


def test_malformed_skipped_hostnames_count_against_their_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    parse = spy(monkeypatch, hostnames, "_parse_skipped")
    source = Views().endpoint(annotations={OMITTED_HOSTNAMES_ANNOTATION: str([0] * 1000)})
    parse.reset_mock()
    assert (hostnames.read_skipped_hostnames(source), parse.call_count) == ([], MAX_SKIPPED_HOSTNAMES)


def test_lost_gateways_stay_once_the_budget_of_a_route_is_spent() -> None:
    views = with_sources(1, LARGEST | {"origins": [*GATEWAYS[1:], {"kind": "HTTPRoute", "gateway": "edge/live"}]})
    views.view("zone")
    source, zones, budget = views.cached_endpoint("route0"), SourceZones(views.context), Budget()
    spec = source.spec.settings_of(HOSTNAME)
    replaced = [len(zones.find_replaced_parents(source.key, {}, {}, budget, spec)) for _ in range(20)]
    assert (replaced[0], replaced[-1]) == (MAX_ORIGINS - 1, 0)
