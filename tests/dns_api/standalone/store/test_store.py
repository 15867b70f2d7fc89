"""Unit tests for the object store."""

import asyncio
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from structlog.testing import capture_logs

from dns_api.standalone.store.database import FILE_NAME, _configure_connection
from dns_api.standalone.store.errors import CommitError, DataDirUnusableError, ObjectTooLargeError, VersionTooOldError
from dns_api.standalone.store.history import MAX_QUEUED_EVENTS, StoreLimits, Subscription
from dns_api.standalone.store.record import Event, EventType, Key
from dns_api.standalone.store.store import Store
from tests.effort import effort

KEY = Key("", "things", "default", "one")


def make(name: str = "one", **more: Any) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "Thing", "metadata": {"name": name, "uid": f"uid-{name}"}, **more}


async def put(store: Store, key: Key, **more: Any) -> int:
    async with store.locked(key):
        return (await store.put(key, make(key.name, **more))).version


async def remove(store: Store, key: Key) -> int:
    async with store.locked(key) as record:
        assert record is not None
        return (await store.remove(key, record.object())).version


async def test_failed_commit_leaves_store_unchanged(tmp_path: Path) -> None:
    store = await Store.open(tmp_path)
    await put(store, KEY, count=1)
    seen: list[Event] = []
    store.add_listener(seen.append)
    version = store.version
    other_connection = sqlite3.connect(tmp_path / FILE_NAME, isolation_level=None)
    other_connection.execute("BEGIN IMMEDIATE")
    with pytest.raises(CommitError, match="could not be written to disk: database is locked"):
        await put(store, KEY, count=2)
    other_connection.execute("ROLLBACK")
    other_connection.close()
    record = store.get(KEY)
    assert record is not None
    assert (record.object()["count"], store.version, seen) == (1, version, [])
    assert await put(store, KEY, count=3) > version
    await store.close()


async def test_consecutive_commit_failures_are_logged_once(tmp_path: Path) -> None:
    store = await Store.open(tmp_path)
    await put(store, KEY)
    other_connection = sqlite3.connect(tmp_path / FILE_NAME, isolation_level=None)
    other_connection.execute("CREATE TRIGGER no BEFORE INSERT ON events BEGIN SELECT RAISE(ABORT, 'no'); END")
    with capture_logs() as logs:
        for _ in range(3):
            with pytest.raises(CommitError, match="could not be written to disk: no"):
                await put(store, KEY)
        other_connection.execute("DROP TRIGGER no")
        await put(store, KEY)
    other_connection.close()
    assert [entry["event"] for entry in logs] == [
        "database commit failed; writes are rejected until it recovers",
        "database commits recovered",
    ]
    await store.close()


async def test_commit_fails_when_database_file_is_moved(tmp_path: Path) -> None:
    store = await Store.open(tmp_path)
    await put(store, KEY)
    file, elsewhere = tmp_path / FILE_NAME, tmp_path / "elsewhere"
    file.rename(elsewhere)
    with pytest.raises(CommitError, match="has been removed or replaced"):
        await put(store, KEY)
    elsewhere.rename(file)
    await put(store, KEY)
    await store.close()


async def test_disk_full_error_includes_hint(tmp_path: Path) -> None:
    store = await Store.open(tmp_path)
    await put(store, KEY)
    full = sqlite3.OperationalError("database or disk is full")
    full.sqlite_errorname = "SQLITE_FULL"
    assert str(CommitError.from_exception(full)).endswith("is full; free up disk space for the data directory")
    await store.close()


async def test_writes_continue_after_failed_compaction(tmp_path: Path) -> None:
    limits = StoreLimits(history_events=1, compact_every_events=2)
    store = await Store.open(tmp_path, limits)
    other_connection = sqlite3.connect(tmp_path / FILE_NAME, isolation_level=None)
    other_connection.execute("CREATE TRIGGER no BEFORE DELETE ON events BEGIN SELECT RAISE(FAIL, 'no'); END")
    with capture_logs() as logs:
        for count in range(6):
            await put(store, KEY, count=count)
    assert "failed to compact event history" in {entry["event"] for entry in logs}
    other_connection.execute("DROP TRIGGER no")
    for count in range(6, 12):
        await put(store, KEY, count=count)
    assert other_connection.execute("SELECT count(*) FROM events").fetchone()[0] <= 4
    other_connection.close()
    await store.close()
    assert (await _stored_count(tmp_path)) == 11


async def _stored_count(path: Path) -> Any:
    store = await Store.open(path)
    record = store.get(KEY)
    await store.close()
    return record.object()["count"] if record is not None else None


async def test_compaction_is_triggered_by_bytes_written(tmp_path: Path) -> None:
    limits = StoreLimits(history_bytes=200_000, compact_every_events=1_000_000, compact_every_bytes=200_000)
    store = await Store.open(tmp_path, limits)
    for count in range(60):
        await put(store, KEY, text="x" * 50_000, count=count)
    await store.close()
    assert (tmp_path / FILE_NAME).stat().st_size < 1_000_000


async def test_cancelled_writer_keeps_lock_until_commit_finishes(tmp_path: Path) -> None:
    store = await Store.open(tmp_path)
    other_connection = sqlite3.connect(tmp_path / FILE_NAME, isolation_level=None)
    other_connection.execute("BEGIN IMMEDIATE")
    start = store.version
    writer = asyncio.create_task(put(store, KEY, count=1))
    await asyncio.sleep(0)
    writer.cancel()
    next_writer = asyncio.create_task(put(store, KEY, count=2))
    other_connection.execute("ROLLBACK")
    other_connection.close()
    with pytest.raises(asyncio.CancelledError):
        await writer
    await next_writer
    events, subscription = store.subscribe("", "things", "", start)
    assert [(event.type, event.record.object()["count"]) for event in events] == [
        (EventType.ADDED, 1),
        (EventType.MODIFIED, 2),
    ]
    assert events[1].previous is events[0].record
    store.unsubscribe("", "things", subscription)
    await store.close()


async def test_store_rejects_oversized_object(tmp_path: Path) -> None:
    store = await Store.open(tmp_path, StoreLimits(object_bytes=1000))
    with pytest.raises(ObjectTooLargeError) as exc_info:
        await put(store, KEY, filler="x" * 1000)
    assert str(exc_info.value).endswith("the limit is 1000")
    assert store.get(KEY) is None
    await store.close()


async def test_writes_to_same_key_are_serialized(tmp_path: Path) -> None:
    store = await Store.open(tmp_path)
    await put(store, KEY, count=0)

    async def increment() -> None:
        async with store.locked(KEY) as record:
            assert record is not None
            obj = record.object()
            await asyncio.sleep(0)
            await store.put(KEY, obj | {"count": obj["count"] + 1})

    await asyncio.gather(*(increment() for _ in range(50)))
    record = store.get(KEY)
    assert record is not None
    assert record.object()["count"] == 50
    await store.close()


async def test_flush_waits_for_pending_writes(tmp_path: Path) -> None:
    store = await Store.open(tmp_path)
    writes = [asyncio.create_task(put(store, KEY._replace(name=f"n{number}"))) for number in range(10)]
    await asyncio.sleep(0)
    await store.flush()
    assert len(store.records("", "things")) == 10
    await asyncio.gather(*writes)
    await store.close()


STEPS = st.lists(st.tuples(st.sampled_from(["put", "remove", "reopen"]), st.sampled_from("abc")), max_size=40)
type States = dict[int, dict[str, int]]
"""The expected counter value of each object, by resource version."""


@settings(
    max_examples=effort(10, full=25),
    deadline=None,
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow],
)
@given(steps=STEPS, kept_events=st.integers(1, 50))
async def test_every_retained_version_supports_list_and_watch(
    steps: list[tuple[str, str]], kept_events: int, tmp_path_factory: pytest.TempPathFactory
) -> None:
    """Compare the history with a reference model across restarts and compactions."""
    path = tmp_path_factory.mktemp("store")
    limits = StoreLimits(history_events=kept_events, compact_every_events=5)
    store = await Store.open(path, limits)
    state: dict[str, int] = {}
    states: States = {store.version: {}}
    for count, (step, name) in enumerate(steps):
        key = KEY._replace(name=name)
        if step == "reopen":
            await store.close()
            store = await Store.open(path, limits)
        elif step == "put":
            state[name] = count
            states[await put(store, key, count=count)] = dict(state)
        elif name in state:
            del state[name]
            states[await remove(store, key)] = dict(state)
    newest = max(states)
    assert store.version == newest
    compacted = [version for version in states if not _check_history(store, version, states)]
    assert all(version < newest - kept_events for version in compacted)
    await store.close()


def _check_history(store: Store, version: int, states: States) -> bool:
    """Assert that the store matches the model at `version`. Return False if that version was compacted."""
    try:
        listed = store.records_at("", "things", "", version)
    except VersionTooOldError:
        return False
    assert {record.key.name: record.object()["count"] for record in listed} == states[version]
    missed, subscription = store.subscribe("", "things", "default", version)
    store.unsubscribe("", "things", subscription)
    assert [event.version for event in missed] == sorted(later for later in states if later > version)
    replayed = dict(states[version])
    for event in missed:
        name = event.record.key.name
        assert replayed.get(name) == (event.previous.object()["count"] if event.previous else None)
        if event.type is EventType.DELETED:
            del replayed[name]
        else:
            replayed[name] = event.record.object()["count"]
    assert replayed == states[max(states)]
    return True


async def test_list_at_an_earlier_version_has_only_its_own_range(tmp_path: Path) -> None:
    store = await Store.open(tmp_path)
    keys = [KEY, KEY._replace(name="early"), KEY._replace(namespace="other"), KEY._replace(plural="others")]
    version = max([await put(store, key) for key in keys])
    for key in keys:
        await put(store, key, count=2)
    assert [each.key for each in store.records_at("", "things", "default", version, ("default", "early"))] == [KEY]
    await store.close()


async def test_updated_record_is_listed_once(tmp_path: Path) -> None:
    store = await Store.open(tmp_path)
    for count in range(2):
        await put(store, KEY, count=count)
        assert len(store.records("", "things")) == 1
    await store.close()


async def test_empty_journal_or_existing_snapshots_are_no_damage(tmp_path: Path) -> None:
    (tmp_path / f"{FILE_NAME}-wal").touch()
    await (await Store.open(tmp_path)).close()
    (tmp_path / "snapshots").mkdir()
    (tmp_path / "snapshots" / "a.zone").touch()
    await (await Store.open(tmp_path)).close()


async def test_cancelled_writer_does_not_hold_up_the_others(tmp_path: Path) -> None:
    store = await Store.open(tmp_path)
    async with store.locked(KEY):
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0):
                await store.put(KEY, make())
    with capture_logs() as logs:
        await put(store, KEY._replace(name="two"))
    assert (len(store.records("", "things")), logs) == (2, [])
    await store.close()


async def test_slow_subscription_is_closed_and_stays_empty() -> None:
    subscription, event = Subscription(""), Mock(size_bytes=1)
    for _ in range(MAX_QUEUED_EVENTS + 2):
        subscription.offer(event)
    assert (subscription.closed, await subscription.next_batch(3600)) == (True, [])


async def test_indexes_follow_updates_and_forget_deleted_objects(tmp_path: Path) -> None:
    store = await Store.open(tmp_path)
    for _ in range(2):
        await put(store, KEY, metadata={"name": KEY.name, "ownerReferences": [{"uid": "owner"}]})
        assert len(store.records(KEY.group, KEY.plural)) == 1
    await remove(store, KEY)
    assert (store.is_namespace_empty(KEY.namespace), store._dependents) == (True, {})
    await store.close()


async def test_earlier_state_can_be_listed_after_a_restart(tmp_path: Path) -> None:
    store = await Store.open(tmp_path)
    version = await put(store, KEY, count=1)
    await put(store, KEY, count=2)
    await store.close()
    store = await Store.open(tmp_path)
    assert [each.version for each in store.records_at(KEY.group, KEY.plural, "", version)] == [version]
    await store.close()


async def test_subscription_delivers_a_burst_without_waiting() -> None:
    subscription, event = Subscription(""), Mock(size_bytes=1)
    waiting = asyncio.create_task(subscription.next_batch(60))
    await asyncio.sleep(0)  # Let it start waiting.
    subscription.offer(event)
    subscription.offer(event)
    assert await waiting == [event, event]
    subscription.offer(event)
    async with asyncio.timeout(0):
        assert await subscription.next_batch(60) == [event]


def test_empty_database_of_another_program_is_not_called_corrupt(tmp_path: Path) -> None:
    with closing(sqlite3.connect(":memory:")) as connection:
        connection.execute("PRAGMA application_id = 1")
        with pytest.raises(DataDirUnusableError, match="another program"):
            _configure_connection(connection, tmp_path)
