import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from prometheus_client import REGISTRY

from controllers.runtime.recorder import EventPolicy, EventRecorder, EventType
from lib.base import system
from lib.kube.client import Client
from lib.kube.objects import ObjectReference
from tests.lib.kube.fake_api import FakeApi, error_response
from tests.lib.kube.virtual_loop import eventually

EVENTS = "/api/v1/events"
ZONE = ObjectReference("x.io/v1", "Zone", "team-a", "example", "uid-z")
CLASS = ObjectReference("x.io/v1", "ZoneClass", "team-a", "hosted", "uid-c")
PROVIDER = ObjectReference("x.io/v1", "Provider", "", "hosted")


def start_clock() -> Callable[[], datetime]:
    """Return a clock that starts on 2024-05-01."""
    started_s = system.monotonic()
    return lambda: datetime(2024, 5, 1, tzinfo=UTC) + timedelta(seconds=system.monotonic() - started_s)


@pytest.fixture
async def recorder(client: Client) -> AsyncIterator[EventRecorder]:
    found = EventRecorder(client, "composer", instance="pod-1", clock=start_clock())
    task = asyncio.create_task(found.run())
    yield found
    assert not task.done()
    task.cancel()
    with suppress(asyncio.CancelledError):
        await task


def events(api: FakeApi) -> list[dict[str, Any]]:
    return api.all(EVENTS)


def dropped(cause: str) -> float:
    return REGISTRY.get_sample_value("dns_api_events_dropped_total", {"cause": cause}) or 0.0


async def test_event_is_written_with_all_fields(api: FakeApi, recorder: EventRecorder) -> None:
    recorder.event(ZONE, EventType.WARNING, "ProviderConflict", "two zones have this name", related=CLASS)
    await eventually(lambda: events(api))
    (event,) = events(api)
    metadata = event.pop("metadata")
    assert (metadata["namespace"], metadata["name"].split(".")[0]) == ("team-a", "example")
    assert event == {
        "apiVersion": "v1",
        "kind": "Event",
        "involvedObject": {
            "apiVersion": "x.io/v1",
            "kind": "Zone",
            "namespace": "team-a",
            "name": "example",
            "uid": "uid-z",
        },
        "related": {
            "apiVersion": "x.io/v1",
            "kind": "ZoneClass",
            "namespace": "team-a",
            "name": "hosted",
            "uid": "uid-c",
        },
        "type": "Warning",
        "reason": "ProviderConflict",
        "message": "two zones have this name",
        "count": 1,
        "firstTimestamp": event["firstTimestamp"],
        "lastTimestamp": event["firstTimestamp"],
        "source": {"component": "composer"},
        "reportingComponent": "composer",
        "reportingInstance": "pod-1",
    }
    assert event["firstTimestamp"].startswith("2024-05-01T00:00:0")


async def test_cluster_scoped_event_uses_default_namespace(api: FakeApi, recorder: EventRecorder) -> None:
    recorder.event(PROVIDER, "Normal", "Accepted", "accepted")
    await eventually(lambda: events(api))
    (event,) = events(api)
    assert event["metadata"]["namespace"] == "default"
    assert event["involvedObject"] == {"apiVersion": "x.io/v1", "kind": "Provider", "name": "hosted"}


async def test_repeats_increment_event_count(api: FakeApi, recorder: EventRecorder) -> None:
    for _ in range(3):
        recorder.event(ZONE, EventType.NORMAL, "Programmed", "served")
    await eventually(lambda: events(api))
    assert [event["count"] for event in events(api)] == [3]
    await asyncio.sleep(100)
    recorder.event(ZONE, EventType.NORMAL, "Programmed", "served")
    await eventually(lambda: events(api)[0]["count"] == 4)
    (event,) = events(api)
    assert event["firstTimestamp"].startswith("2024-05-01T00:00:0")
    assert event["lastTimestamp"].startswith("2024-05-01T00:01:4")
    recorder.event(ZONE, EventType.NORMAL, "Programmed", "served elsewhere")
    await eventually(lambda: len(events(api)) == 2)


async def test_repeat_after_aggregation_window_creates_new_event(api: FakeApi, recorder: EventRecorder) -> None:
    recorder.event(ZONE, EventType.NORMAL, "Programmed", "served")
    await eventually(lambda: len(events(api)) == 1)
    await asyncio.sleep(700)
    recorder.event(ZONE, EventType.NORMAL, "Programmed", "served")
    await eventually(lambda: len(events(api)) == 2)


async def test_repeat_of_expired_event_creates_new_event(api: FakeApi, recorder: EventRecorder) -> None:
    recorder.event(ZONE, EventType.NORMAL, "Programmed", "served")
    await eventually(lambda: events(api))
    metadata = events(api)[0]["metadata"]
    api.remove(EVENTS, metadata["namespace"], metadata["name"])
    recorder.event(ZONE, EventType.NORMAL, "Programmed", "served")
    await eventually(lambda: events(api))
    assert events(api)[0]["count"] == 1


async def test_long_name_and_message_are_truncated(api: FakeApi, recorder: EventRecorder) -> None:
    name = "a" * 235 + "." + "b" * 17
    recorder.event(ObjectReference("x.io/v1", "Zone", "ns", name), "Normal", "Accepted", "m" * 5000)
    await eventually(lambda: events(api))
    (event,) = events(api)
    assert len(event["metadata"]["name"]) <= 253
    assert ".." not in event["metadata"]["name"]
    assert event["involvedObject"]["name"] == name
    assert len(event["message"]) == 1024


async def test_events_are_rate_limited_per_object(api: FakeApi, recorder: EventRecorder) -> None:
    before = dropped("too many about one object")
    for number in range(100):
        recorder.event(ZONE, EventType.NORMAL, "Changed", f"value {number}")
    recorder.event(CLASS, EventType.NORMAL, "Accepted", "accepted")
    await eventually(lambda: len(events(api)) == 26)
    await asyncio.sleep(10)
    assert len(events(api)) == 26
    assert dropped("too many about one object") == before + 75


async def test_events_are_dropped_when_queue_is_full(api: FakeApi, client: Client) -> None:
    policy = EventPolicy(max_pending=10, rate_per_s=1.0, burst=1)
    recorder = EventRecorder(client, "composer", policy=policy)
    before = dropped("queue full")
    for number in range(50):
        recorder.event(ObjectReference("x.io/v1", "Zone", "ns", f"z{number}"), "Normal", "Accepted", "accepted")
    assert dropped("queue full") == before + 40
    start = asyncio.get_running_loop().time()
    task = asyncio.create_task(recorder.run())
    await eventually(lambda: len(events(api)) == 10)
    assert 8.9 < asyncio.get_running_loop().time() - start < 11
    task.cancel()
    with suppress(asyncio.CancelledError):
        await task


async def test_rejected_event_does_not_block_later_events(api: FakeApi, recorder: EventRecorder) -> None:
    before = dropped("refused")
    api.fail_next(lambda: error_response(403, "Forbidden", "namespace is being terminated"))
    recorder.event(ZONE, EventType.NORMAL, "Accepted", "accepted")
    recorder.event(CLASS, EventType.NORMAL, "Accepted", "accepted")
    await eventually(lambda: events(api))
    assert [event["involvedObject"]["kind"] for event in events(api)] == ["ZoneClass"]
    assert dropped("refused") == before + 1


async def test_event_survives_short_outage_and_is_dropped_after_long_outage(
    api: FakeApi, recorder: EventRecorder
) -> None:
    heal = api.intercept(lambda request: error_response(503, "ServiceUnavailable"))
    recorder.event(ZONE, EventType.NORMAL, "Accepted", "accepted")
    await asyncio.sleep(2)
    heal()
    await eventually(lambda: events(api))
    before = dropped("api unavailable")
    api.intercept(lambda request: error_response(503, "ServiceUnavailable"))
    recorder.event(ZONE, EventType.NORMAL, "Programmed", "served")
    await eventually(lambda: dropped("api unavailable") == before + 1)


async def test_normal_events_of_an_object_do_not_suppress_its_warnings(client: Client) -> None:
    recorder = EventRecorder(client, "composer", policy=EventPolicy(object_burst=2))
    for number in range(3):
        recorder.event(ZONE, EventType.NORMAL, "Submitted", f"change {number}")
    assert len(recorder._pending) == 2
    recorder.event(ZONE, EventType.WARNING, "ProviderConflict", "two zones have this name")
    assert len(recorder._pending) == 3


async def test_event_queue_is_bounded(client: Client) -> None:
    recorder = EventRecorder(client, "composer", policy=EventPolicy(max_pending=10))
    for number in range(20_000):
        recorder.event(ObjectReference("x.io/v1", "Zone", "ns", f"z{number}"), "Normal", "Accepted", "accepted")
    assert len(recorder._pending) == 10


async def test_routine_events_do_not_use_up_the_limit_of_other_events(client: Client) -> None:
    recorder = EventRecorder(client, "composer", policy=EventPolicy(routine_burst=2, normal_burst=3))
    for number in range(5):
        recorder.routine_event(ObjectReference("x.io/v1", "RecordSet", "team-a", f"r{number}"), "Accepted", "")
    assert len(recorder._pending) == 2
    recorder.event(ObjectReference("x.io/v1", "RecordSet", "team-a", "repaired"), EventType.NORMAL, "Accepted", "")
    assert len(recorder._pending) == 3


async def test_bulk_of_normal_events_is_dropped_without_affecting_others(client: Client) -> None:
    recorder = EventRecorder(client, "composer", policy=EventPolicy(normal_burst=3))
    before = dropped("too many in one namespace")

    def record(namespace: str, kind: str, name: str, severity: EventType = EventType.NORMAL) -> int:
        recorder.event(ObjectReference("x.io/v1", kind, namespace, name), severity, "Accepted", "")
        return len(recorder._pending)

    assert [record("team-a", "RecordSet", f"r{number}") for number in range(5)] == [1, 2, 3, 3, 3]
    assert dropped("too many in one namespace") == before + 2
    assert record("team-a", "RecordSet", "broken", EventType.WARNING) == 4
    assert record("team-a", "Zone", "example") == 5
    assert record("team-b", "RecordSet", "r0") == 6
    recorder.event(ObjectReference("x.io/v1", "RecordSet", "team-a", "r4"), EventType.NORMAL, "Adopted", "")
    assert len(recorder._pending) == 7, "routine Events must not crowd out a rare one"
