"""Tests for the Gateway source."""

from __future__ import annotations

import re
from typing import Any

import pytest

from controllers.api.endpoint import HostnameSpec
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.apps.shared.hostnames import MAX_SKIPPED_HOSTNAMES, Hostnames
from controllers.apps.source.gateway_plan import (
    GATEWAYS,
    HTTP_ROUTES,
    Gateway,
    Route,
    parse_gateway,
    parse_route,
    plan_endpoint,
)
from controllers.apps.source.writer import endpoint_key
from kube.objects import ObjectKey
from kube.timestamp import format_time, utc_now
from tests.controllers.apps.conftest import NAMESPACE, Harness
from tools.polling import wait_until

pytestmark = pytest.mark.slow

EDGE = endpoint_key(GATEWAYS, ObjectKey(NAMESPACE, "edge")).name
A = ("a", "A", "192.0.2.1")
B = ("b", "A", "192.0.2.1")


async def test_gateway_endpoint_merges_hostnames_of_accepted_routes(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.gateway("edge", "192.0.2.1")
    await harness.route("one", "edge", "a.example.test")
    await harness.route("two", "edge", "b.example.test", "a.example.test")
    await harness.until_records(A, B)
    ((key, found),) = (await harness.endpoints()).items()
    assert re.fullmatch(r"default-edge-[0-9a-f]{10}", key.name)
    labels = found["metadata"]["labels"]
    assert labels["gateway.endpoint.dns.appthrust.io/gateway-namespace"] == NAMESPACE
    assert labels["gateway.endpoint.dns.appthrust.io/gateway-name"] == "edge"


async def test_route_is_published_only_when_all_parents_accept_it(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.gateway("edge", "192.0.2.1")
    await harness.route("one", "edge", "a.example.test")
    parents = [{"name": "edge"}, {"name": "other"}]
    await harness.create(HTTP_ROUTES, "two", {"hostnames": ["b.example.test"], "parentRefs": parents})
    await harness.until_records(A)
    await harness.until_reason(EDGE, "b.example.test", "False/RouteNotAccepted")
    await harness.set_route_status("two", "edge", accepted=True)

    # The reason stays the same, so only the message shows that the controller has seen the new status.
    async def waits_for_other_parent() -> bool:
        entry = await harness.hostname(EDGE, "b.example.test")
        return "Gateway default/other" in entry["conditions"][0]["message"]

    await wait_until(waits_for_other_parent)
    assert await harness.reason(EDGE, "b.example.test") == "False/RouteNotAccepted"
    assert await harness.records() == {A}


async def test_route_hostnames_are_intersected_with_listener(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.gateway("edge", "192.0.2.1", hostname="*.example.test")
    await harness.route("one", "edge", "a.example.test", "a.elsewhere.test")
    await harness.until_records(A)
    await harness.until_reason(EDGE, "a.elsewhere.test", "False/NoMatchingListener")
    reported = (await harness.hostname(EDGE, "a.elsewhere.test"))["conditions"][0]["message"]
    assert reported == "No listener of Gateway default/edge both allows HTTPRoute default/one and matches the hostname."
    await harness.route("two", "edge")
    await harness.until_records(A, ("*", "A", "192.0.2.1"))


async def test_wildcard_narrowed_by_listener_is_not_reported_as_skipped(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.gateway("edge", "192.0.2.1", hostname="a.example.test")
    await harness.route("one", "edge", "*.example.test")
    await harness.until_records(A)
    await harness.until_reason(EDGE, "a.example.test", "True/Resolved")
    assert await harness.hostname(EDGE, "*.example.test") == {}


async def test_gateway_without_hostnames_has_no_endpoint(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.gateway("edge", "192.0.2.1")
    await harness.route("none", "edge")
    await harness.gateway("second", "192.0.2.1")
    await harness.route("some", "second", "b.example.test")
    await harness.until_records(B)
    assert len(await harness.endpoints()) == 1


async def test_rejected_route_stays_published_during_grace_period(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.gateway("edge", "192.0.2.1")
    await harness.route("one", "edge", "a.example.test")
    await harness.until_records(A)
    await harness.set_route_status("one", "edge", accepted=False, since=format_time(utc_now()))
    await harness.status(HTTP_ROUTES, "one", {"parents": []})
    await harness.route("two", "edge", "b.example.test")
    await harness.until_records(A, B)
    await harness.set_route_status("one", "edge", accepted=False, since="2020-01-01T00:00:00Z")
    await harness.until_records(B)
    await harness.until_reason(EDGE, "a.example.test", "False/RouteNotAccepted")


@pytest.mark.parametrize("accepted", [True, False])
async def test_moved_route_stays_published_until_the_new_gateway_decides(harness: Harness, accepted: bool) -> None:
    await harness.zone("zone", "example.test")
    await harness.gateway("edge", "192.0.2.1")
    await harness.gateway("next", "192.0.2.2")
    await harness.route("one", "edge", "a.example.test")
    await harness.until_records(A)
    patch = {"spec": {"parentRefs": [{"name": "next"}]}}
    await harness.client.patch_merge(HTTP_ROUTES, patch, namespace=NAMESPACE, name="one")
    await harness.route("two", "edge", "b.example.test")
    await harness.until_records(A, B)
    assert "a.example.test" in (await harness.get(ENDPOINT_RECORD_SETS, EDGE))["spec"]["hostnames"]
    # Another object's addresses replace the kept ones instead of being merged with them.
    await harness.endpoint("other", ["a.example.test"], "192.0.2.3")
    await harness.until_records(("a", "A", "192.0.2.3"), B)
    await harness.client.delete(ENDPOINT_RECORD_SETS, namespace=NAMESPACE, name="other")
    await harness.until_records(A, B)
    await harness.set_route_status("one", "next", accepted, generation=2)
    await harness.until_records(B, *([("a", "A", "192.0.2.2")] if accepted else []))


async def test_deleting_gateway_deletes_its_records(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.gateway("edge", "192.0.2.1")
    await harness.route("one", "edge", "a.example.test")
    await harness.until_records(A)
    await harness.client.delete(GATEWAYS, namespace=NAMESPACE, name="edge")
    await harness.until_records()
    assert await harness.is_gone(ENDPOINT_RECORD_SETS, EDGE)


async def test_deleting_route_deletes_its_records(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.gateway("edge", "192.0.2.1")
    await harness.route("one", "edge", "a.example.test")
    await harness.route("two", "edge", "b.example.test")
    await harness.until_records(A, B)
    await harness.client.delete(HTTP_ROUTES, namespace=NAMESPACE, name="one")
    await harness.until_records(B)
    await harness.status(GATEWAYS, "edge", {"addresses": [{"type": "IPAddress", "value": "192.0.2.5"}]})
    await harness.until_records(("b", "A", "192.0.2.5"))


async def test_restart_cleans_up_deleted_gateway_with_long_name(harness: Harness) -> None:
    name = "edge-" + "x" * 100
    await harness.zone("zone", "example.test")
    await harness.gateway(name, "192.0.2.1")
    await harness.route("one", name, "a.example.test")
    await harness.until_records(A)
    await harness.stop_manager()
    await harness.client.delete(GATEWAYS, namespace=NAMESPACE, name=name)
    await harness.start_manager()
    await harness.until_records()


def make_gateway(namespaces: str, hostname: str = "*.example.test") -> Gateway:
    listener = {
        "name": "web",
        "port": 80,
        "protocol": "HTTP",
        "hostname": hostname,
        "allowedRoutes": {"namespaces": {"from": namespaces}},
    }
    metadata = {"namespace": NAMESPACE, "name": "edge", "uid": "u", "resourceVersion": "1"}
    return parse_gateway({"metadata": metadata, "spec": {"listeners": [listener]}})


def route(namespace: str, *hostnames: str, name: str = "route", accepted: bool = True) -> Route:
    parent = {"name": "edge", "namespace": NAMESPACE}
    condition: dict[str, Any] = {"type": "Accepted", "status": "True", "observedGeneration": 1}
    return parse_route(
        {
            "metadata": {"namespace": namespace, "name": name, "uid": "u", "resourceVersion": "1", "generation": 1},
            "spec": {"hostnames": list(hostnames), "parentRefs": [parent]},
            "status": {"parents": [{"parentRef": parent, "conditions": [condition]}] if accepted else []},
        }
    )


def plan_hostnames(gateway: Gateway, *routes: Route, published: frozenset[str] = frozenset()) -> Hostnames:
    specs = {name: HostnameSpec(hostname=name) for name in published}
    return plan_endpoint(gateway, routes, {}, specs, utc_now()).partition(published)


def make_hostnames(number: int, suffix: str) -> list[str]:
    return [f"a{each:04}.{suffix}" for each in range(number)]


def test_skipped_hostnames_prioritize_allowed_routes() -> None:
    disallowed = route("evil", *make_hostnames(500, "elsewhere.test"))
    ours = route(NAMESPACE, *(f"z{each:02}.elsewhere.test" for each in range(90)))
    reported = plan_hostnames(make_gateway("Same"), disallowed, ours).skipped
    assert len(reported) == MAX_SKIPPED_HOSTNAMES
    assert sum(each.hostname.startswith("z") for each in reported) == 90
    assert plan_hostnames(make_gateway("Same"), ours, disallowed).skipped == reported


def test_skipped_hostname_limit_is_shared_fairly_between_namespaces() -> None:
    noisy = [route("evil", *make_hostnames(16, f"n{number}.elsewhere.test"), name=f"r{number}") for number in range(40)]
    others = [route(f"team-{number}", f"z{number}.elsewhere.test") for number in range(10)]
    reported = plan_hostnames(make_gateway("All"), *noisy, *others).skipped
    assert len(reported) == MAX_SKIPPED_HOSTNAMES
    assert {each.hostname for each in reported if each.hostname.startswith("z")} == {
        f"z{number}.elsewhere.test" for number in range(10)
    }


def test_duplicate_skipped_hostname_uses_message_of_allowed_route() -> None:
    name = "a.elsewhere.test"
    (reported,) = plan_hostnames(make_gateway("Same"), route("evil", name), route(NAMESPACE, name)).skipped
    assert f"HTTPRoute {NAMESPACE}/route" in reported.message


def test_published_hostnames_take_priority_at_hostname_limit() -> None:
    ours = "z.example.test"
    routes = [
        route(NAMESPACE, ours),
        *(route("evil", *make_hostnames(16, f"n{number:02}.example.test"), name=f"r{number}") for number in range(40)),
    ]
    found = plan_hostnames(make_gateway("All"), *routes, published=frozenset({ours}))
    assert ours in found.published
    assert len(found.published) == 500
    assert list(found.published) == sorted(found.published)
