"""Tests for Events in the core and events.k8s.io API groups."""

from tests.dns_api.standalone.apiserver.objects import core_event, newer_event
from tests.dns_api.standalone.rest_client import RestClient
from tests.dns_api.standalone.widget import NAMESPACES


def _core(namespace: str) -> str:
    return f"{NAMESPACES}/{namespace}/events"


def _newer(namespace: str) -> str:
    return f"/apis/events.k8s.io/v1/namespaces/{namespace}/events"


async def test_core_event_is_readable_through_events_api(rest: RestClient, namespace: str) -> None:
    (await rest.post(_core(namespace), core_event("one", namespace, "a"))).ok()
    shown = (await rest.get(f"{_newer(namespace)}/one")).ok()
    assert (shown["apiVersion"], shown["note"], shown["regarding"]["name"]) == ("events.k8s.io/v1", "all is well", "a")
    assert (shown["deprecatedCount"], shown["deprecatedSource"]) == (1, {"component": "tester"})


async def test_events_api_event_is_readable_through_core_api(rest: RestClient, namespace: str) -> None:
    (await rest.post(_newer(namespace), newer_event("one", namespace, "a"))).ok()
    (shown,) = (await rest.get(_core(namespace))).ok()["items"]
    assert (shown["message"], shown["involvedObject"]["name"], shown["action"]) == ("all is well", "a", "Check")
    assert shown["reportingComponent"] == "example.com/tester"


async def test_field_selector_matches_events_from_both_groups(rest: RestClient, namespace: str) -> None:
    (await rest.post(_core(namespace), core_event("one", namespace, "a"))).ok()
    (await rest.post(_newer(namespace), newer_event("two", namespace, "a"))).ok()
    (await rest.post(_core(namespace), core_event("three", namespace, "b"))).ok()
    selector = "involvedObject.kind=ConfigMap,involvedObject.name=a"
    found = (await rest.get(_core(namespace), fieldSelector=selector)).ok()["items"]
    assert [item["metadata"]["name"] for item in found] == ["one", "two"]


async def test_selected_list_follows_later_writes(rest: RestClient, namespace: str) -> None:
    async def select(reason: str) -> list[str]:
        found = (await rest.get(_core(namespace), fieldSelector=f"reason={reason}")).ok()["items"]
        return [item["metadata"]["name"] for item in found]

    for name in "ab":
        (await rest.post(_core(namespace), core_event(name, namespace, "a"))).ok()
    assert await select("Checked") == ["a", "b"]
    (await rest.patch(f"{_core(namespace)}/a", {"reason": "Changed"})).ok()
    (await rest.delete(f"{_core(namespace)}/b")).ok()
    (await rest.post(_core(namespace), core_event("c", namespace, "a"))).ok()
    assert (await select("Checked"), await select("Changed")) == (["c"], ["a"])


async def test_core_watch_receives_events_created_through_events_api(rest: RestClient, namespace: str) -> None:
    async with rest.watch(_core(namespace), fieldSelector="involvedObject.name=a") as stream:
        (await rest.post(_newer(namespace), newer_event("one", namespace, "a"))).ok()
        event_type, shown = await stream.next()
    assert (event_type, shown["apiVersion"], shown["message"]) == ("ADDED", "v1", "all is well")


async def test_event_namespace_must_match_involved_object(rest: RestClient, namespace: str) -> None:
    message = (await rest.post(_core(namespace), core_event("one", "elsewhere", "a"))).assert_error(422, "Invalid")
    assert 'involvedObject.namespace: Invalid value: "elsewhere": does not match event.namespace' in message
