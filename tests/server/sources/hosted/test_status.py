"""Tests for the server's entries in HostedZone `status.servers`."""

from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from lib.base.timestamp import format_time, utc_now
from lib.zonemodel.hosted_zone import ServerState, ServerStatus
from server.sources.hosted.status import MAX_ENTRIES, STALE_AFTER, field_manager, find_stale_entries
from tests.lib.kube.fake_api import error_response
from tests.server.async_server import run_hosted_server, wait_for_answer
from tests.server.hosted_api import COLLECTION, NAMESPACE, FakeHostedApi, a, manifest
from tools.polling import wait_until

NOW = datetime(2026, 6, 1, tzinfo=UTC)


@pytest.fixture
async def api() -> AsyncIterator[FakeHostedApi]:
    async with FakeHostedApi() as server:
        yield server


def entry(name: str, digest: str = "sha256:old", age: timedelta = timedelta()) -> dict[str, Any]:
    return {
        "name": name,
        "observedGeneration": 1,
        "serial": 1,
        "digest": digest,
        "state": "Serving",
        "message": "",
        "lastTransitionTime": format_time(utc_now() - age),
    }


def put_entries(api: FakeHostedApi, name: str, *entries: dict[str, Any]) -> None:
    obj = api.stored(COLLECTION, NAMESPACE, name)
    api.write({**obj, "status": {"servers": list(entries)}})


async def test_report_that_races_with_a_deletion_does_not_restore_the_zone(
    api: FakeHostedApi, monkeypatch: pytest.MonkeyPatch
) -> None:
    handle = api._handle_object

    def delete_first(*arguments: Any) -> object:
        monkeypatch.setattr(api, "_handle_object", handle)
        api.delete("shop")
        return handle(*arguments)

    monkeypatch.setattr(api, "_handle_object", delete_first)
    api.write(manifest("shop", a("www", "192.0.2.1")))
    async with run_hosted_server(api) as server:
        await wait_until(lambda: api.writes, "a report")
        await wait_for_answer(server, "www.shop.example", "REFUSED")
    with pytest.raises(KeyError):
        api.stored(COLLECTION, NAMESPACE, "shop")


async def test_each_server_uses_its_own_field_manager(api: FakeHostedApi) -> None:
    api.write(manifest("shop", a("www", "192.0.2.1")))
    async with run_hosted_server(api, name="pod-a"), run_hosted_server(api, name="pod-b"):
        await wait_until(lambda: set(api.servers("shop")) == {"pod-a", "pod-b"}, "both entries")
    assert {request.query["fieldManager"] for request in api.writes} == {"dns-api-server-pod-a", "dns-api-server-pod-b"}
    assert all(len(request.body["status"]["servers"]) == 1 for request in api.writes)


async def test_status_is_not_written_when_unchanged(api: FakeHostedApi) -> None:
    api.write(manifest("shop", a("www", "192.0.2.1")))
    async with run_hosted_server(api) as server:
        await wait_until(lambda: api.servers("shop"), "an entry")
        before = len(api.writes)
        for number in range(5):  # These updates affect only other servers' entries.
            put_entries(api, "shop", api.servers("shop")["pod-a"], entry(f"other-{number}"))
        api.abort_watches()
        api.write(manifest("marker", a("www", "192.0.2.9")))
        await wait_for_answer(server, "www.marker.example", ["192.0.2.9"])
        await wait_until(lambda: api.servers("marker"), "the marker reported")
        assert [request.path for request in api.writes[before:]] == [api.writes[-1].path]


async def test_restart_does_not_rewrite_current_status(api: FakeHostedApi) -> None:
    api.write(manifest("shop", a("www", "192.0.2.1")))
    async with run_hosted_server(api):
        await wait_until(lambda: api.servers("shop"), "an entry")
    before = len(api.writes)
    async with run_hosted_server(api) as server:
        await wait_for_answer(server, "www.shop.example", ["192.0.2.1"])
        api.write(manifest("marker", a("www", "192.0.2.9")))
        await wait_until(lambda: api.servers("marker"), "the marker reported")
    assert len(api.writes) == before + 1


async def test_removed_status_entry_is_restored(api: FakeHostedApi) -> None:
    api.write(manifest("shop", a("www", "192.0.2.1")))
    async with run_hosted_server(api):
        await wait_until(lambda: api.servers("shop"), "an entry")
        put_entries(api, "shop", entry("other"))
        await wait_until(lambda: set(api.servers("shop")) == {"other", "pod-a"}, "the restored entry")


async def test_modified_status_entry_is_corrected(api: FakeHostedApi) -> None:
    api.write(manifest("shop", a("www", "192.0.2.1")))
    async with run_hosted_server(api):
        await wait_until(lambda: api.servers("shop"), "an entry")
        put_entries(api, "shop", {**api.servers("shop")["pod-a"], "state": "Rejected"})
        await wait_until(lambda: api.reported("shop", "state") == "Serving", "the corrected entry")


async def test_malformed_status_entry_does_not_block_snapshot(api: FakeHostedApi) -> None:
    obj = manifest("shop", a("www", "192.0.2.1"))
    api.write({**obj, "status": {"servers": [{"name": "odd", "serial": "no number"}]}})
    async with run_hosted_server(api) as server:
        await wait_for_answer(server, "www.shop.example", ["192.0.2.1"])
        await wait_until(lambda: "pod-a" in api.servers("shop"), "an entry")
        before = len(api.writes)
        api.write(manifest("marker", a("www", "192.0.2.9")))
        await wait_until(lambda: api.servers("marker"), "the marker reported")
        assert len(api.writes) == before + 1


async def test_stale_entries_are_pruned_when_status_is_written(api: FakeHostedApi) -> None:
    obj = manifest("shop", a("www", "192.0.2.1"))
    digest = obj["spec"]["digest"]
    long_ago = STALE_AFTER + timedelta(minutes=1)
    others = (entry("gone", age=long_ago), entry("late", age=timedelta(minutes=1)), entry("same", digest, age=long_ago))
    api.write({**obj, "status": {"servers": list(others)}})
    async with run_hosted_server(api):
        await wait_until(lambda: set(api.servers("shop")) == {"late", "same", "pod-a"}, "removal of the stale entry")


async def test_failed_status_write_is_retried(api: FakeHostedApi) -> None:
    api.write(manifest("shop", a("www", "192.0.2.1")))
    api.fail_next(lambda: error_response(500, "InternalError"), when=lambda request: request.method == "PATCH")
    async with run_hosted_server(api):
        await wait_until(lambda: api.servers("shop"), "a status entry")


def status(name: str, digest: str = "d", age: timedelta = timedelta()) -> ServerStatus:
    return ServerStatus(
        name=name,
        observed_generation=1,
        serial=1,
        digest=digest,
        state=ServerState.SERVING,
        last_transition_time=format_time(NOW - age),
    )


def test_entry_is_stale_when_old_with_different_digest() -> None:
    old = STALE_AFTER + timedelta(seconds=1)
    servers = [status("own", "x", old), status("a", "x", old), status("b", "d", old), status("c", "x")]
    assert find_stale_entries(servers, "own", "d", NOW) == [1]


def test_oldest_entries_beyond_limit_are_stale() -> None:
    servers = [status(f"s{number}", age=timedelta(minutes=number)) for number in range(MAX_ENTRIES + 3)]
    assert find_stale_entries(servers, "s34", "d", NOW) == [MAX_ENTRIES - 1, MAX_ENTRIES, MAX_ENTRIES + 1]


def test_truncated_field_managers_are_unique() -> None:
    long = "x" * 200
    assert len(field_manager(long + "a")) <= 128
    assert field_manager(long + "a") != field_manager(long + "b")
