"""Tests for the watch verb."""

from typing import Any

import pytest

from tests.dns_api.standalone.rest_client import RestClient
from tests.dns_api.standalone.widget import Widgets, config_map, config_maps

TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io"


async def version_of(rest: RestClient, path: str) -> str:
    version: str = (await rest.get(path)).ok()["metadata"]["resourceVersion"]
    return version


async def test_watch_delivers_events_in_order(rest: RestClient, widgets: Widgets) -> None:
    start = await version_of(rest, widgets.path)
    async with rest.watch(widgets.path, resourceVersion=start) as stream:
        created = (await rest.post(widgets.path, widgets.make("one"))).ok()
        assert await stream.next() == ("ADDED", created)
        patched = (await rest.patch(widgets.object_path("one"), {"spec": {"size": 2}})).ok()
        assert await stream.next() == ("MODIFIED", patched)
        (await rest.delete(widgets.object_path("one"))).ok()
        event_type, last = await stream.next()
        assert (event_type, last["spec"]) == ("DELETED", patched["spec"])
        assert int(last["metadata"]["resourceVersion"]) > int(patched["metadata"]["resourceVersion"])


@pytest.mark.parametrize("query", [{}, {"resourceVersion": "0"}])
async def test_watch_without_resource_version_starts_with_existing_objects(
    rest: RestClient, widgets: Widgets, query: dict[str, str]
) -> None:
    for name in ("a", "b"):
        (await rest.post(widgets.path, widgets.make(name))).ok()
    async with rest.watch(widgets.path, **query) as stream:
        assert await stream.names(2) == [("ADDED", "a"), ("ADDED", "b")]
        (await rest.delete(widgets.object_path("a"))).ok()
        assert await stream.names(1) == [("DELETED", "a")]


async def test_watch_replays_events_since_resource_version(rest: RestClient, widgets: Widgets) -> None:
    start = await version_of(rest, widgets.path)
    (await rest.post(widgets.path, widgets.make("a"))).ok()
    (await rest.patch(widgets.object_path("a"), {"spec": {"size": 2}})).ok()
    (await rest.delete(widgets.object_path("a"))).ok()
    async with rest.watch(widgets.path, resourceVersion=start) as stream:
        assert await stream.names(3) == [("ADDED", "a"), ("MODIFIED", "a"), ("DELETED", "a")]


async def test_no_op_update_emits_no_event(rest: RestClient, widgets: Widgets) -> None:
    stored = (await rest.post(widgets.path, widgets.make("a"))).ok()
    async with rest.watch(widgets.path, resourceVersion=stored["metadata"]["resourceVersion"]) as stream:
        (await rest.put(widgets.object_path("a"), stored)).ok()
        (await rest.post(widgets.path, widgets.make("b"))).ok()
        assert await stream.names(1) == [("ADDED", "b")]


async def test_watch_emits_added_and_deleted_when_selector_match_changes(rest: RestClient, widgets: Widgets) -> None:
    start = await version_of(rest, widgets.path)
    async with rest.watch(widgets.path, resourceVersion=start, labelSelector="on=yes") as stream:
        (await rest.post(widgets.path, widgets.make("a"))).ok()
        (await rest.patch(widgets.object_path("a"), {"metadata": {"labels": {"on": "yes"}}})).ok()
        (await rest.patch(widgets.object_path("a"), {"spec": {"size": 2}})).ok()
        left = (await rest.patch(widgets.object_path("a"), {"metadata": {"labels": {"on": "no"}}})).ok()
        (await rest.patch(widgets.object_path("a"), {"spec": {"size": 3}})).ok()
        (await rest.patch(widgets.object_path("a"), {"metadata": {"labels": {"on": "yes"}}})).ok()
        (await rest.delete(widgets.object_path("a"))).ok()
        events = [await stream.next() for _ in range(5)]
    assert [event_type for event_type, _ in events] == ["ADDED", "MODIFIED", "DELETED", "ADDED", "DELETED"]
    gone = events[2][1]
    assert gone["metadata"]["labels"] == {"on": "yes"}
    assert gone["metadata"]["resourceVersion"] == left["metadata"]["resourceVersion"]


async def test_watch_filters_by_name(rest: RestClient, widgets: Widgets) -> None:
    start = await version_of(rest, widgets.path)
    async with rest.watch(widgets.path, resourceVersion=start, fieldSelector="metadata.name=b") as stream:
        for name in ("a", "b", "c"):
            (await rest.post(widgets.path, widgets.make(name))).ok()
        (await rest.delete(widgets.object_path("b"))).ok()
        assert await stream.names(2) == [("ADDED", "b"), ("DELETED", "b")]


async def test_watch_across_all_namespaces(rest: RestClient, widgets: Widgets) -> None:
    start = await version_of(rest, widgets.all_namespaces_path)
    async with rest.watch(widgets.all_namespaces_path, resourceVersion=start) as stream:
        (await rest.post(widgets.path, widgets.make("a"))).ok()
        assert await stream.names(1) == [("ADDED", "a")]


async def test_watch_excludes_other_namespaces(rest: RestClient, widgets: Widgets) -> None:
    start = await version_of(rest, widgets.path)
    elsewhere = widgets.path.replace(widgets.namespace, "default")
    async with rest.watch(elsewhere, resourceVersion=start) as stream:
        (await rest.post(widgets.path, widgets.make("here"))).ok()
        (await rest.post(elsewhere, widgets.make("there"))).ok()
        assert await stream.names(1) == [("ADDED", "there")]


async def test_initial_events_end_with_a_bookmark(rest: RestClient, widgets: Widgets) -> None:
    (await rest.post(widgets.path, widgets.make("a"))).ok()
    query = {"sendInitialEvents": "true", "resourceVersionMatch": "NotOlderThan", "allowWatchBookmarks": "true"}
    async with rest.watch(widgets.path, **query) as stream:
        assert await stream.names(1) == [("ADDED", "a")]
        event_type, bookmark = await stream.next()
        assert event_type == "BOOKMARK"
        assert (bookmark["kind"], bookmark["apiVersion"]) == ("Widget", widgets.api_version)
        assert bookmark["metadata"]["annotations"] == {"k8s.io/initial-events-end": "true"}
        assert int(bookmark["metadata"]["resourceVersion"]) > 0
        (await rest.post(widgets.path, widgets.make("b"))).ok()
        assert await stream.names(1) == [("ADDED", "b")]


async def test_send_initial_events_and_resource_version_match_require_each_other(
    rest: RestClient, widgets: Widgets
) -> None:
    (await rest.get(widgets.path, watch="true", sendInitialEvents="true")).assert_error(422, "Invalid")
    reply = await rest.get(widgets.path, watch="true", resourceVersionMatch="NotOlderThan", resourceVersion="1")
    reply.assert_error(422, "Invalid")


async def test_watch_closes_after_timeout(rest: RestClient, widgets: Widgets) -> None:
    start = await version_of(rest, widgets.path)
    async with rest.watch(widgets.path, resourceVersion=start, timeoutSeconds="1") as stream:
        await stream.wait_closed()


async def test_watch_closes_when_crd_is_deleted(rest: RestClient, widgets: Widgets) -> None:
    start = await version_of(rest, widgets.path)
    async with rest.watch(widgets.path, resourceVersion=start) as stream:
        (await rest.delete(widgets.crd_path)).ok()
        await stream.wait_closed()


async def test_get_ignores_watch_parameter(rest: RestClient, widgets: Widgets) -> None:
    made = (await rest.post(widgets.path, widgets.make("a"))).ok()
    assert (await rest.get(widgets.object_path("a"), watch="true")).ok() == made


async def test_watch_by_name_starts_with_existing_object(rest: RestClient, widgets: Widgets) -> None:
    (await rest.post(widgets.path, widgets.make("a"))).ok()
    async with rest.watch(widgets.path, fieldSelector="metadata.name=a") as stream:
        (await rest.post(widgets.path, widgets.make("b"))).ok()
        (await rest.delete(widgets.object_path("a"))).ok()
        assert await stream.names(2) == [("ADDED", "a"), ("DELETED", "a")]


@pytest.mark.slow
@pytest.mark.cluster
async def test_watch_sends_all_initial_events_for_large_collection(rest: RestClient, widgets: Widgets) -> None:
    for number in range(450):
        (await rest.post(widgets.path, widgets.make(f"n{number:03}"))).ok()
    query = {"sendInitialEvents": "true", "resourceVersionMatch": "NotOlderThan", "allowWatchBookmarks": "true"}
    async with rest.watch(widgets.path, **query) as stream:
        assert await stream.names(450) == [("ADDED", f"n{number:03}") for number in range(450)]
        assert (await stream.next())[0] == "BOOKMARK"


async def test_watch_supports_table_format(rest: RestClient, widgets: Widgets) -> None:
    start = await version_of(rest, widgets.path)
    async with rest.watch(widgets.path, accept=TABLE, resourceVersion=start) as stream:
        (await rest.post(widgets.path, widgets.make("a"))).ok()
        event_type, table = await stream.next()
    assert (event_type, table["kind"], table["rows"][0]["cells"][0]) == ("ADDED", "Table", "a")
    assert [column["name"] for column in table["columnDefinitions"]] == ["Name", "Age"]


async def test_watch_delivers_each_write_exactly_once(rest: RestClient, widgets: Widgets) -> None:
    start = await version_of(rest, widgets.path)
    async with rest.watch(widgets.path, resourceVersion=start) as stream:
        for number in range(50):
            (await rest.post(widgets.path, widgets.make(f"n{number}"))).ok()
        events = [await stream.next() for _ in range(50)]
    versions = [int(obj["metadata"]["resourceVersion"]) for _, obj in events]
    assert versions == sorted(set(versions))
    assert [obj["metadata"]["name"] for _, obj in events] == [f"n{number}" for number in range(50)]


async def test_watch_emits_deleted_only_after_finalizers_are_removed(rest: RestClient, widgets: Widgets) -> None:
    held: dict[str, Any] = {"finalizers": ["example.com/hold"]}
    start = await version_of(rest, widgets.path)
    async with rest.watch(widgets.path, resourceVersion=start) as stream:
        (await rest.post(widgets.path, widgets.make("a", metadata=held))).ok()
        (await rest.delete(widgets.object_path("a"))).ok()
        (await rest.patch(widgets.object_path("a"), {"metadata": {"finalizers": None}})).ok()
        events = [await stream.next() for _ in range(3)]
    assert [event_type for event_type, _ in events] == ["ADDED", "MODIFIED", "DELETED"]
    assert "deletionTimestamp" in events[1][1]["metadata"]


@pytest.mark.parametrize("version", ["", "0"])
async def test_watch_sends_initial_events_end_bookmark_by_default(
    rest: RestClient, namespace: str, version: str
) -> None:
    path = config_maps(namespace)
    async with rest.watch(path, sendInitialEvents="false", resourceVersionMatch="NotOlderThan"):
        pass  # Skips the test if the server does not support streaming lists.
    (await rest.post(path, config_map("a"))).ok()
    await rest.wait_until(f"{path}/a?resourceVersion=0", lambda reply: reply.code == 200)  # Wait for the watch cache.
    query = {"allowWatchBookmarks": "true", "resourceVersion": version, "fieldSelector": "metadata.name=a"}
    async with rest.watch(path, **query) as stream:
        assert (await stream.next())[0] == "ADDED"
        event_type, obj = await stream.next()
        assert event_type == "BOOKMARK"
        assert obj["metadata"]["annotations"] == {"k8s.io/initial-events-end": "true"}


async def test_watch_skips_existing_objects_when_send_initial_events_is_false(rest: RestClient, namespace: str) -> None:
    path = config_maps(namespace)
    created = (await rest.post(path, config_map("a"))).ok()
    (await rest.post(path, config_map("b"))).ok()
    query = {"sendInitialEvents": "false", "resourceVersionMatch": "NotOlderThan"}
    async with rest.watch(path, resourceVersion=created["metadata"]["resourceVersion"], **query) as stream:
        assert await stream.names(1) == [("ADDED", "b")]


async def test_watch_rejects_yaml_format(rest: RestClient, namespace: str) -> None:
    assert (await rest.get(config_maps(namespace), watch="true", accept="application/yaml")).code == 406
