"""Tests for Event expiry."""

import asyncio
from pathlib import Path
from unittest.mock import Mock

import pytest

from dns_api.standalone.apiserver.cleanup import event_ttl
from dns_api.standalone.apiserver.cleanup.event_ttl import EventTtlController, last_seen
from dns_api.standalone.apiserver.context import ApiContext
from dns_api.standalone.apiserver.kinds.resources import EVENT
from dns_api.standalone.apiserver.request import ADMIN, RequestTarget, WriteOptions
from dns_api.standalone.apiserver.server import ensure_namespaces
from dns_api.standalone.apiserver.write import create_object
from dns_api.standalone.registry import Registry
from dns_api.standalone.store.errors import CommitError
from dns_api.standalone.store.store import Store
from tests.dns_api.standalone.apiserver.objects import core_event


class Clock:
    """A fake clock that tests set manually."""

    def __init__(self) -> None:
        self.time = "2026-01-01T00:00:00Z"

    def __call__(self) -> str:
        return self.time


@pytest.mark.parametrize(("time", "left"), [("2026-01-01T01:30:00Z", 1), ("2026-01-01T01:30:01Z", 0)])
async def test_event_expires_one_hour_after_last_occurrence(tmp_path: Path, time: str, left: int) -> None:
    store, clock = await Store.open(tmp_path), Clock()
    api = ApiContext(store, Registry(), now=clock)
    await ensure_namespaces(api)
    event = core_event("one", "default", "a") | {"lastTimestamp": "2026-01-01T00:30:00Z"}
    await create_object(api, RequestTarget(EVENT, "default"), event, WriteOptions("tester"), ADMIN)
    clock.time = time
    await EventTtlController(api).sweep()
    assert len(store.records(*EVENT.storage_key)) == left
    await store.close()


async def test_events_are_read_only_when_one_can_have_expired(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    store, clock, read = await Store.open(tmp_path), Clock(), Mock(wraps=last_seen)
    monkeypatch.setattr("dns_api.standalone.apiserver.cleanup.event_ttl.last_seen", read)
    api = ApiContext(store, Registry(), now=clock)
    await ensure_namespaces(api)
    for name, time in (("early", clock.time), ("late", "9999-12-31T23:59:59Z")):
        event = core_event(name, "default", "a") | {"lastTimestamp": time}
        await create_object(api, RequestTarget(EVENT, "default"), event, WriteOptions("tester"), ADMIN)
    controller = EventTtlController(api)
    for time, reads, left in (("00:30:00", 2, 2), ("01:00:00", 2, 2), ("01:00:01", 4, 1)):
        clock.time = f"2026-01-01T{time}Z"
        await controller.sweep()
        assert (read.call_count, len(store.records(*EVENT.storage_key))) == (reads, left)
    await store.close()


async def test_event_sweep_retries_after_commit_failure(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    store = await Store.open(tmp_path)
    swept, tries = asyncio.Event(), 0

    async def sweep(_: EventTtlController) -> None:
        nonlocal tries
        tries += 1
        if tries < 3:
            raise CommitError("the disk is full")
        swept.set()

    monkeypatch.setattr(event_ttl, "SWEEP_INTERVAL_S", 0.0)
    monkeypatch.setattr(EventTtlController, "sweep", sweep)
    running = asyncio.create_task(EventTtlController(ApiContext(store, Registry())).run())
    async with asyncio.timeout(5):
        await swept.wait()
    running.cancel()
    await store.close()
