"""Tests for the Gateway source."""

import asyncio

import pytest

from controllers.api.condition import ORDINARY_CHANGE_S
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.apps.source.gateway_plan import (
    GATEWAYS,
    HTTP_ROUTES,
)
from controllers.apps.source.writer import endpoint_key
from dns_api.operations.read.store import describe_source
from lib.base.timestamp import format_time, utc_now
from lib.kube.objects import ObjectKey
from tests.controllers.apps.conftest import NAMESPACE, Harness

pytestmark = pytest.mark.slow

ONE, TWO = (endpoint_key(HTTP_ROUTES, ObjectKey(NAMESPACE, name)).name for name in ("one", "two"))
A = ("a", "A", "192.0.2.1")
B = ("b", "A", "192.0.2.1")


async def test_each_route_has_its_own_endpoint(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.gateway("edge", "192.0.2.1")
    await harness.route("one", "edge", "a.example.test")
    await harness.route("two", "edge", "b.example.test", "a.example.test")
    await harness.until_records(A, B)
    endpoints = await harness.endpoints()
    assert {key.name for key in endpoints} == {ONE, TWO}
    assert describe_source(endpoints[ObjectKey(NAMESPACE, ONE)]) == f"HTTPRoute {NAMESPACE}/one"


async def test_route_is_published_as_soon_as_one_parent_accepts_it(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.gateway("edge", "192.0.2.1")
    await harness.route("one", "edge", "a.example.test")
    parents = [{"name": "edge"}, {"name": "other"}]
    await harness.gateway("other", "192.0.2.2")
    await harness.create(HTTP_ROUTES, "two", {"hostnames": ["b.example.test"], "parentRefs": parents})
    await harness.until_records(A)
    await harness.until_reason(TWO, "b.example.test", "False/RouteNotAccepted")
    await harness.set_route_status("two", "edge", accepted=True)
    await harness.until_records(A, B)


async def test_route_hostnames_are_intersected_with_listener(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.gateway("edge", "192.0.2.1", hostname="*.example.test")
    await harness.route("one", "edge", "a.example.test", "a.elsewhere.test")
    await harness.until_records(A)
    # No provider runs, so the status of the accepted route shows only progress, and the controller delays that status.
    await asyncio.sleep(ORDINARY_CHANGE_S)
    await harness.until_reason(ONE, "a.example.test", "True/Resolved")
    await harness.until_reason(ONE, "a.elsewhere.test", "False/NoMatchingListener")
    reported = (await harness.hostname(ONE, "a.elsewhere.test"))["conditions"][0]["message"]
    assert reported == "No listener of Gateway default/edge both allows HTTPRoute default/one and matches the hostname."
    await harness.route("two", "edge")
    await harness.until_records(A, ("*", "A", "192.0.2.1"))


async def test_wildcard_narrowed_by_listener_is_not_reported_as_skipped(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.gateway("edge", "192.0.2.1", hostname="a.example.test")
    await harness.route("one", "edge", "*.example.test")
    await harness.until_records(A)
    await asyncio.sleep(ORDINARY_CHANGE_S)  # No provider runs, so the status shows only progress.
    await harness.until_reason(ONE, "a.example.test", "True/Resolved")
    assert await harness.hostname(ONE, "*.example.test") == {}


async def test_route_without_hostnames_has_no_endpoint(harness: Harness) -> None:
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
    await harness.until_reason(ONE, "a.example.test", "False/RouteNotAccepted")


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
    assert "a.example.test" in (await harness.get(ENDPOINT_RECORD_SETS, ONE))["spec"]["hostnames"]
    # Another object's addresses replace the kept ones instead of being merged with them.
    await harness.endpoint("other", ["a.example.test"], "192.0.2.3")
    await harness.until_records(("a", "A", "192.0.2.3"), B)
    await harness.client.delete(ENDPOINT_RECORD_SETS, namespace=NAMESPACE, name="other")
    await harness.until_records(A, B)
    await harness.set_route_status("one", "next", accepted, generation=2)
    await harness.until_records(B, *([("a", "A", "192.0.2.2")] if accepted else []))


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


async def test_restart_cleans_up_deleted_route_with_long_name(harness: Harness) -> None:
    name = "route-" + "x" * 100
    await harness.zone("zone", "example.test")
    await harness.gateway("edge", "192.0.2.1")
    await harness.route(name, "edge", "a.example.test")
    await harness.until_records(A)
    await harness.stop_manager()
    await harness.client.delete(HTTP_ROUTES, namespace=NAMESPACE, name=name)
    await harness.start_manager()
    await harness.until_records()
