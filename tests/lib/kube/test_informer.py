"""Tests for informer recovery from compaction, disconnects, stalls and restarts."""

import asyncio
import math
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import suppress
from typing import Any

import pytest
from aiohttp import web
from prometheus_client import REGISTRY
from structlog.testing import capture_logs

from lib.kube.client import Client
from lib.kube.informer import Change, Informer, WatchPolicy
from lib.kube.objects import ResourceRef
from tests.lib.kube.fake_api import FakeApi, Request, error_response
from tests.lib.kube.informers import POLICY, Recorder, decode, key, run_informer, thing
from tests.lib.kube.things import COLLECTION, THINGS
from tests.lib.kube.virtual_loop import eventually


@pytest.fixture
async def recorder(api: FakeApi, client: Client) -> AsyncIterator[Recorder]:
    """A synced informer with the objects a, b and c and an open watch."""
    for name in "abc":
        api.put(COLLECTION, thing(name))
    async with run_informer(client) as found:
        await eventually(lambda: api.watch_count == 1)
        found.drain()
        yield found


def list_count(api: FakeApi) -> int:
    """Count full lists, excluding the single-item version check before a watch resumes."""
    return sum(
        each.is_list and "continue" not in each.query and each.query.get("limit") != "1" for each in api.requests
    )


def watch_versions(api: FakeApi) -> list[str]:
    return [request.query["resourceVersion"] for request in api.requests if request.is_watch]


async def test_initial_list_is_delivered_before_synced(api: FakeApi, client: Client) -> None:
    for number in range(7):
        api.put(COLLECTION, thing(f"t{number}", number))
    async with run_informer(client) as recorder:
        assert sorted(recorder.drain()) == [(f"t{number}", None, number) for number in range(7)]
        assert recorder.informer.get(key("t3")) == 3
        assert recorder.informer.get(key("none")) is None
        assert recorder.sizes_seen == {7}  # Handlers never see a partial cache.
        assert sorted(recorder.informer.by_index("parity", "odd")) == [1, 3, 5]
        assert sorted(recorder.informer.keys_by_index("parity", "even"))[0] == key("t0")
        assert recorder.informer.by_index("parity", "neither") == []


async def test_failed_initial_list_sets_attempted_but_not_synced(api: FakeApi, client: Client) -> None:
    back = api.intercept(lambda request: error_response(503, "ServiceUnavailable"))
    async with run_informer(client, wait=False) as recorder:
        await recorder.informer.attempted.wait()
        assert not recorder.informer.synced.is_set()
        back()
        await recorder.informer.synced.wait()


async def test_empty_list_sets_synced(api: FakeApi, client: Client) -> None:
    async with run_informer(client) as recorder:
        assert recorder.state == {}
        assert recorder.drain() == []


async def test_watch_events_update_the_cache(api: FakeApi, recorder: Recorder) -> None:
    api.put(COLLECTION, thing("d", 4))
    api.put(COLLECTION, thing("a", 2))
    api.remove(COLLECTION, "ns", "b")
    await eventually(lambda: len(recorder.changes) == 3)
    assert recorder.drain() == [("d", None, 4), ("a", 1, 2), ("b", 1, None)]
    assert recorder.state == {"a": 2, "c": 1, "d": 4}
    assert sorted(recorder.informer.keys_by_index("parity", "even")) == [key("a"), key("d")]
    assert list_count(api) == 1


type Expiry = Callable[[FakeApi], None]


def expire_in_stream(api: FakeApi) -> None:
    api.compact()
    api.expire_in_stream()


def expire_by_status(api: FakeApi) -> None:
    api.put("/apis/x.io/v1/others", thing("z"))  # Advance the version through another resource.
    api.compact()
    api.abort_watches()


@pytest.mark.parametrize("expire", [expire_in_stream, expire_by_status])
async def test_relist_after_410_delivers_only_differences(api: FakeApi, recorder: Recorder, expire: Expiry) -> None:
    undo = api.intercept(lambda request: web.Response(status=500) if request.is_list else None)
    version_before = watch_versions(api)[-1]
    expire(api)
    await eventually(lambda: list_count(api) > 1)
    # The informer misses these changes because the relist keeps failing.
    api.remove(COLLECTION, "ns", "b")
    api.put(COLLECTION, thing("c", 3))
    api.put(COLLECTION, thing("d", 4))
    api.compact()
    await eventually(lambda: list_count(api) > 3)
    assert recorder.state == {"a": 1, "b": 1, "c": 1}
    undo()
    await eventually(lambda: len(recorder.changes) == 3)
    assert recorder.drain() == [("b", 1, None), ("c", 1, 3), ("d", None, 4)]
    assert recorder.sizes_seen == {3}
    await eventually(lambda: watch_versions(api)[-1] > version_before and api.watch_count == 1)
    assert watch_versions(api)[-1] == api.stored(COLLECTION, "ns", "d")["metadata"]["resourceVersion"]
    api.put(COLLECTION, thing("a", 9))
    await eventually(lambda: recorder.drain() == [("a", 1, 9)])


async def test_repeated_410_is_retried_with_backoff(api: FakeApi, client: Client) -> None:
    api.put(COLLECTION, thing("a"))
    api.intercept(lambda request: error_response(410, "Expired") if request.is_watch else None)
    async with run_informer(client) as recorder:
        await asyncio.sleep(600)
        assert 30 < list_count(api) < 130
        assert recorder.drain() == [("a", None, 1)]


async def test_immediately_closed_watches_are_retried_with_backoff(api: FakeApi, client: Client) -> None:
    api.intercept(lambda request: web.Response() if request.is_watch else None)
    async with run_informer(client):
        await asyncio.sleep(600)
        assert 30 < len(watch_versions(api)) < 130
        assert list_count(api) == 1


async def test_disconnected_watch_resumes_from_the_last_version(api: FakeApi, recorder: Recorder) -> None:
    api.put(COLLECTION, thing("a", 2))
    await eventually(lambda: recorder.drain() == [("a", 1, 2)])
    api.abort_watches()
    api.put(COLLECTION, thing("b", 5))
    await eventually(lambda: recorder.drain() == [("b", 1, 5)])
    assert list_count(api) == 1
    assert watch_versions(api)[-1] == api.stored(COLLECTION, "ns", "a")["metadata"]["resourceVersion"]


async def test_idle_watch_reconnects_without_relisting(api: FakeApi, recorder: Recorder) -> None:
    loop = asyncio.get_running_loop()
    before = loop.time()
    await eventually(lambda: len(watch_versions(api)) == 2, timeout_s=200)
    assert 95 < loop.time() - before < 110
    api.put(COLLECTION, thing("a", 2))
    await eventually(lambda: recorder.drain() == [("a", 1, 2)])
    assert list_count(api) == 1


def test_quiet_watch_ends_before_it_is_taken_for_dead() -> None:
    policy = WatchPolicy()
    assert policy.max_timeout_s < policy.idle_timeout_s


async def test_bookmarks_advance_the_resume_version(api: FakeApi, recorder: Recorder) -> None:
    api.put("/apis/x.io/v1/others", thing("z"))  # Advance the version through another resource.
    api.compact()
    api.bookmark()
    await asyncio.sleep(1)
    api.abort_watches()
    await eventually(lambda: len(watch_versions(api)) == 2 and api.watch_count == 1)
    assert list_count(api) == 1
    assert recorder.drain() == []


async def test_watch_is_renewed_after_each_timeout(api: FakeApi, recorder: Recorder) -> None:
    for _ in range(40):
        await asyncio.sleep(50)
        api.bookmark()
    assert 4 <= len(watch_versions(api)) <= 8  # 2000 s in watches of 300 to 400 s
    assert {int(request.query["timeoutSeconds"]) for request in api.requests if request.is_watch} <= set(
        range(300, 401)
    )
    assert list_count(api) == 1


async def test_informer_recovers_after_a_long_outage(api: FakeApi, recorder: Recorder) -> None:
    port = api.port
    await api.stop()
    await asyncio.sleep(3600)
    assert recorder.informer.contact_age_s() > 3590
    assert recorder.state == {"a": 1, "b": 1, "c": 1}
    api.put(COLLECTION, thing("a", 2))
    await api.start(port)
    back = asyncio.get_running_loop().time()
    await eventually(lambda: recorder.drain() == [("a", 1, 2)])
    assert asyncio.get_running_loop().time() - back < 11
    assert recorder.informer.contact_age_s() < 1


async def test_contact_age_measures_time_since_the_last_event(api: FakeApi, client: Client) -> None:
    undo = api.intercept(lambda request: web.Response(status=503))
    async with run_informer(client, wait=False) as recorder:
        await asyncio.sleep(30)
        assert recorder.informer.contact_age_s() == math.inf
        undo()
        await recorder.informer.synced.wait()
        await asyncio.sleep(40)
        assert 39 < recorder.informer.contact_age_s() < 41
        api.bookmark()
        await asyncio.sleep(1)
        assert 0.9 < recorder.informer.contact_age_s() < 1.1


async def test_informer_honors_retry_after(api: FakeApi, client: Client) -> None:
    api.fail_next(lambda: error_response(429, "TooManyRequests", headers={"Retry-After": "120"}))
    async with run_informer(client, wait=False) as recorder:
        await asyncio.sleep(115)
        assert len(api.requests) == 1
        await recorder.informer.synced.wait()


async def test_partial_list_leaves_the_cache_unchanged(api: FakeApi, recorder: Recorder) -> None:
    api.put(COLLECTION, thing("d", 4))
    api.put(COLLECTION, thing("e", 5))
    await eventually(lambda: len(recorder.changes) == 2)
    recorder.drain()
    undo = api.intercept(lambda request: web.Response(status=502) if "continue" in request.query else None)
    expire_in_stream(api)
    await eventually(lambda: list_count(api) > 4)
    assert recorder.drain() == []
    assert len(recorder.state) == 5
    undo()
    await eventually(lambda: api.watch_count == 1)
    assert recorder.drain() == []


async def test_list_starts_again_when_its_continue_token_expires(api: FakeApi, client: Client) -> None:
    for number in range(7):
        api.put(COLLECTION, thing(f"t{number}", number))
    api.fail_next(lambda: error_response(410, "Expired"), when=lambda request: "continue" in request.query)
    async with run_informer(client) as recorder:
        assert len(recorder.state) == 7
        assert {request.query.get("limit") for request in api.requests if request.is_list} == {"3"}


def undecodable_gauge() -> float | None:
    return REGISTRY.get_sample_value("dns_api_informer_undecodable_objects", {"resource": "things.x.io"})


async def test_undecodable_object_keeps_its_last_valid_version(api: FakeApi, recorder: Recorder) -> None:
    api.put(COLLECTION, thing("a", "broken"))
    api.put(COLLECTION, thing("n", "broken"))
    api.put(COLLECTION, thing("b", 2))
    await eventually(lambda: recorder.drain() == [("b", 1, 2)])
    error = "spec.size: must be an integer, got 'broken'"
    assert recorder.informer.undecodable == {key("a"): error, key("n"): error}
    assert undecodable_gauge() == 2
    assert recorder.state == {"a": 1, "b": 2, "c": 1}

    expire_in_stream(api)
    await eventually(lambda: list_count(api) == 2 and api.watch_count == 1)
    assert recorder.drain() == []
    assert recorder.informer.undecodable == {key("a"): error, key("n"): error}
    assert undecodable_gauge() == 2

    api.put(COLLECTION, thing("a", 3))
    api.remove(COLLECTION, "ns", "n")
    await eventually(lambda: recorder.drain() == [("a", 1, 3)])
    await eventually(lambda: not recorder.informer.undecodable)
    assert undecodable_gauge() == 0


async def test_deleted_undecodable_object_is_removed(api: FakeApi, recorder: Recorder) -> None:
    api.put(COLLECTION, thing("a", "broken"))
    api.remove(COLLECTION, "ns", "a")
    await eventually(lambda: recorder.drain() == [("a", 1, None)])


async def test_recreated_object_is_delivered_as_an_update(api: FakeApi, recorder: Recorder) -> None:
    undo = api.intercept(lambda request: web.Response(status=500) if request.is_watch else None)
    api.abort_watches()
    await eventually(lambda: api.watch_count == 0)
    api.remove(COLLECTION, "ns", "a")
    api.put(COLLECTION, thing("a", 7))
    api.compact()
    undo()
    await eventually(lambda: recorder.drain() == [("a", 1, 7)])


async def test_duplicate_events_are_delivered_once(api: FakeApi, recorder: Recorder) -> None:
    stored = api.put(COLLECTION, thing("a", 2))
    api.send("MODIFIED", stored)
    api.send("ADDED", stored)
    api.put(COLLECTION, thing("b", 2))
    await eventually(lambda: len(recorder.changes) == 2)
    assert recorder.drain() == [("a", 1, 2), ("b", 1, 2)]


async def test_informer_relists_when_resource_version_goes_backwards(api: FakeApi, recorder: Recorder) -> None:
    port = api.port
    await api.stop()
    api.wipe()
    api.put(COLLECTION, thing("a", 8))
    await api.start(port)
    await eventually(lambda: api.watch_count == 1)
    api.bookmark()  # The bookmark's version is lower than the watch's starting version.
    await eventually(lambda: len(recorder.changes) == 3)
    assert recorder.drain() == [("b", 1, None), ("c", 1, None), ("a", 1, 8)]


@pytest.mark.parametrize("later_writes", [0, 50], ids=["behind", "overtaken"])
async def test_restore_is_detected_without_a_watch_event(api: FakeApi, recorder: Recorder, later_writes: int) -> None:
    rollbacks: list[None] = []
    recorder.informer.on_rollback = lambda: rollbacks.append(None)
    for size in range(10):
        api.put(COLLECTION, thing("a", size))
    await eventually(lambda: recorder.state["a"] == 9)
    undo = api.intercept(lambda request: web.Response(status=503))
    api.abort_watches()
    if later_writes:
        await asyncio.sleep(5)
    api.wipe()
    api.put(COLLECTION, thing("a", 1))
    for size in range(later_writes):
        api.put(COLLECTION, thing("b", size))
    undo()
    await asyncio.sleep(15)
    assert (recorder.state["a"], len(rollbacks)) == (1, 1)


async def test_invalidate_interrupts_the_watch_and_relists(api: FakeApi, recorder: Recorder) -> None:
    recorder.informer.invalidate()
    async with asyncio.timeout(1):
        await recorder.informer.listed.wait()
    assert list_count(api) == 2


async def test_refresh_finds_a_write_that_the_watch_has_not_delivered(api: FakeApi, recorder: Recorder) -> None:
    stored = api.stored(COLLECTION, "ns", "a")  # Changing it in place sends no event.
    stored["spec"]["size"] = 2
    stored["metadata"]["resourceVersion"] = "3"
    async with asyncio.timeout(1):
        await recorder.informer.refresh()
    assert (recorder.state["a"], list_count(api)) == (2, 2)


async def test_refresh_does_not_count_a_list_that_began_earlier(api: FakeApi, recorder: Recorder) -> None:
    refreshes: list[asyncio.Task[None]] = []

    def refresh_during_list(request: Request) -> None:
        if request.is_list and not refreshes:
            refreshes.append(asyncio.create_task(recorder.informer.refresh()))

    api.intercept(refresh_during_list)
    recorder.informer.invalidate()
    await eventually(lambda: bool(refreshes) and refreshes[0].done())
    assert list_count(api) == 3


async def test_failed_refresh_leaves_the_cache_in_use(api: FakeApi, recorder: Recorder) -> None:
    api.intercept(lambda request: error_response(403, "Forbidden"))
    async with asyncio.timeout(1):
        await recorder.informer.refresh()
    assert recorder.informer.listed.is_set()
    assert recorder.state == {"a": 1, "b": 1, "c": 1}


async def test_malformed_events_restart_the_watch_without_relisting(api: FakeApi, recorder: Recorder) -> None:
    api.send("ADDED", {"metadata": {"resourceVersion": "999"}})
    await eventually(lambda: len(watch_versions(api)) == 2 and api.watch_count == 1)
    api.send_raw(b"not json\n")
    await eventually(lambda: len(watch_versions(api)) == 3 and api.watch_count == 1)
    api.put(COLLECTION, thing("a", 2))
    await eventually(lambda: recorder.drain() == [("a", 1, 2)])
    assert list_count(api) == 1


async def test_failing_handler_does_not_affect_other_handlers(api: FakeApi, recorder: Recorder) -> None:
    def failing(change: Change[int]) -> None:
        raise RuntimeError("handler failed")

    recorder.informer.subscribe(failing)
    late = Recorder(recorder.informer)
    recorder.informer.subscribe(late.record)
    assert sorted(late.drain()) == [("a", None, 1), ("b", None, 1), ("c", None, 1)]
    api.put(COLLECTION, thing("a", 2))
    await eventually(lambda: late.drain() == [("a", 1, 2)])
    assert recorder.drain() == [("a", 1, 2)]


async def test_namespace_and_selectors_are_sent_with_every_request(api: FakeApi, client: Client) -> None:
    async with run_informer(client, namespace="ns", label_selector="a=b", field_selector="metadata.name=a"):
        await eventually(lambda: api.watch_count == 1)
    assert [request.path for request in api.requests] == ["/apis/x.io/v1/namespaces/ns/things"] * 2
    assert [request.query["labelSelector"] for request in api.requests] == ["a=b"] * 2
    assert [request.query["fieldSelector"] for request in api.requests] == ["metadata.name=a"] * 2


async def test_add_index_raises_after_sync(api: FakeApi, recorder: Recorder) -> None:
    with pytest.raises(ValueError, match="before the informer runs"):
        recorder.informer.add_index("late", lambda size: [size])


async def test_restarted_informer_resumes_without_relisting(api: FakeApi, client: Client) -> None:
    api.put(COLLECTION, thing("a"))
    informer = Informer(client, THINGS, decode, policy=POLICY)
    for expected in (1, 2):
        task = asyncio.create_task(informer.run())
        await informer.synced.wait()
        await eventually(lambda size=expected: informer.get(key("a")) == size)  # type: ignore[misc]  # mypy cannot infer lambda defaults.
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task
        api.put(COLLECTION, thing("a", 2))
    assert list_count(api) == 1


async def test_relist_decodes_only_changed_objects(api: FakeApi, client: Client) -> None:
    decoded: list[str] = []

    def counting(obj: Mapping[str, Any]) -> int:
        decoded.append(obj["metadata"]["name"])
        return decode(obj)

    for name in "abc":
        api.put(COLLECTION, thing(name))
    informer = Informer(client, THINGS, counting, policy=POLICY)
    task = asyncio.create_task(informer.run())
    await eventually(lambda: api.watch_count == 1)
    decoded.clear()
    undo = api.intercept(lambda request: web.Response(status=500) if request.is_watch else None)
    api.abort_watches()
    await eventually(lambda: api.watch_count == 0)
    api.put(COLLECTION, thing("b", 2))
    api.compact()
    undo()
    await eventually(lambda: informer.get(key("b")) == 2)
    assert decoded == ["b"]
    task.cancel()
    with suppress(asyncio.CancelledError):
        await task


async def test_outage_logs_are_deduplicated_across_informers(api: FakeApi, client: Client) -> None:
    port = api.port
    with capture_logs() as logs:

        def entries() -> list[tuple[str, str]]:
            return [(each["log_level"], each["event"]) for each in logs if each["log_level"] != "debug"]

        async with run_informer(client), run_informer(client):
            await api.stop()
            await asyncio.sleep(599)
            assert entries() == [("warning", "watch failed; retrying")]
            await asyncio.sleep(30)
            assert entries() == [("warning", "watch failed; retrying")] * 2
            await api.start(port)
            await eventually(lambda: api.watch_count == 2)
            assert entries()[2:] == [("info", "API requests recovered")]
            assert len([each for each in logs if each["log_level"] == "debug"]) > 50


async def test_forbidden_errors_are_logged_per_resource(api: FakeApi, client: Client) -> None:
    api.intercept(lambda request: error_response(403, "Forbidden", request.path))
    with capture_logs() as logs:
        other = Informer(client, ResourceRef("x.io", "v1", "others", "Other"), decode, policy=POLICY)
        async with run_informer(client, wait=False), asyncio.TaskGroup() as group:
            task = group.create_task(other.run())
            await asyncio.sleep(60)
            task.cancel()
    warned = [each["resource"] for each in logs if each["log_level"] == "warning"]
    assert sorted(warned) == ["others.x.io", "things.x.io"]
