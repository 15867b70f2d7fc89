"""A key is not reconciled again until the informers show what it wrote."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import aclosing
from typing import Any

import pytest
from aiohttp import web

from lib.base import system
from lib.kube import own_writes
from lib.kube.client import Client, WatchEvent
from lib.kube.errors import Conflict
from lib.kube.workqueue import WorkerPool
from tests.controllers.runtime.harness import running
from tests.lib.kube.fake_api import FakeApi
from tests.lib.kube.informers import run_informer, thing
from tests.lib.kube.things import COLLECTION, THINGS

LAG_S = 2.0
type Action = Callable[[Client], Awaitable[object]]


@pytest.fixture(autouse=True)
def late_events(api: FakeApi, client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    """Store the object `old`, and deliver one event every LAG_S."""
    api.put(COLLECTION, thing("old"))
    watch = client.watch

    async def late(*arguments: Any, **options: Any) -> AsyncIterator[WatchEvent]:
        async with aclosing(watch(*arguments, **options)) as events:
            async for event in events:
                await asyncio.sleep(LAG_S)
                yield event

    monkeypatch.setattr(client, "watch", late)


async def held_s(client: Client, action: Action) -> float:
    """Return how long a key waits after a reconcile that runs `action`, to a tenth of a second."""
    times: list[float] = []

    async def reconcile(key: str) -> None:
        times.append(system.monotonic())
        if len(times) == 1:
            controller.enqueue(key)
            await action(client)

    async with running(reconcile) as controller:
        controller.enqueue("key")
        await controller.queue.join()
    return round(times[1] - times[0], 1)


async def create(client: Client) -> None:
    await client.create(THINGS, thing("new"))


async def edit(client: Client) -> None:
    await client.patch_merge(THINGS, thing("old", 2), namespace="ns", name="old")


async def create_and_delete(client: Client) -> None:
    await create(client)
    await client.delete(THINGS, namespace="ns", name="new")


async def edit_and_fail(client: Client) -> None:
    await edit(client)
    raise Conflict("a later write failed")


async def edit_in_inner_block(client: Client) -> None:
    with own_writes.collect():
        await edit(client)


ACTIONS: dict[str, tuple[Action, int]] = {
    "create": (create, 1),
    "patch": (edit, 1),
    "update": (lambda client: client.update(THINGS, thing("old", 2)), 1),
    "apply": (lambda client: client.apply(THINGS, thing("new")), 1),
    "delete": (lambda client: client.delete(THINGS, namespace="ns", name="old"), 1),
    "undecodable": (lambda client: client.create(THINGS, thing("new", "large")), 1),
    "create and delete": (create_and_delete, 2),
    "failed reconcile": (edit_and_fail, 1),
    "inner block": (edit_in_inner_block, 1),
    "child tasks": (lambda client: asyncio.gather(create(client), edit(client)), 2),
    "dry run": (lambda client: client.delete(THINGS, namespace="ns", name="old", dry_run=True), 0),
    "rejected": (lambda client: client.create(THINGS, thing("old")), 0),
}


@pytest.mark.parametrize(("action", "events"), ACTIONS.values(), ids=ACTIONS)
async def test_key_waits_for_the_events_of_its_writes(client: Client, action: Action, events: int) -> None:
    async with run_informer(client):
        assert await held_s(client, action) == events * LAG_S


@pytest.mark.parametrize(
    ("options", "action", "expected_s"),
    [
        ({"namespace": "ns"}, create, LAG_S),
        ({"namespace": "other"}, create, 0),
        ({"label_selector": "a=b"}, edit, LAG_S),
        ({"label_selector": "a=b"}, create, 0),
        ({"field_selector": "metadata.name=old"}, create, 0),
    ],
)
async def test_key_waits_only_for_events_that_are_sure_to_come(
    client: Client, options: dict[str, Any], action: Action, expected_s: float
) -> None:
    async with run_informer(client, **options):
        assert await held_s(client, action) == expected_s


async def test_versions_without_an_order_hold_nothing(api: FakeApi, client: Client) -> None:
    stored = {"metadata": {"namespace": "ns", "name": "old", "resourceVersion": "opaque"}}
    api.intercept(lambda request: web.json_response(stored) if request.method == "PATCH" else None)
    async with run_informer(client):
        assert await held_s(client, edit) == 0


async def test_stalled_watch_holds_a_key_until_the_timeout(api: FakeApi, client: Client) -> None:
    async with run_informer(client):
        for size in range(20):
            api.put(COLLECTION, thing("busy", size))
        assert await held_s(client, edit) == own_writes.TIMEOUT_S


async def test_list_releases_a_write_that_a_restore_has_discarded(api: FakeApi, client: Client) -> None:
    async with run_informer(client) as recorder:
        asyncio.get_running_loop().call_later(0.5, api.wipe)
        asyncio.get_running_loop().call_later(1, recorder.informer.invalidate)
        assert await held_s(client, edit) == 1


async def test_stopped_informer_holds_nothing(client: Client) -> None:
    async with run_informer(client):
        held = asyncio.create_task(held_s(client, edit))
        await asyncio.sleep(1)
    assert await held == 1
    assert await held_s(client, create) == 0


async def test_task_that_outlives_the_block_is_not_collected(client: Client) -> None:
    async with run_informer(client):
        with own_writes.collect() as writes:
            task = asyncio.create_task(edit(client))
        await task
        assert writes.is_cached


async def test_held_key_occupies_no_worker(client: Client) -> None:
    written = []

    async def reconcile(name: str) -> None:
        written.append(await client.create(THINGS, thing(name)))

    async with run_informer(client), running(reconcile, workers=1) as controller:
        for name in "abcde":
            controller.enqueue(name)
        await asyncio.sleep(LAG_S / 2)
        assert len(written) == 5


async def test_worker_pool_sees_its_own_writes(client: Client) -> None:
    seen = []

    async def handle(name: str) -> None:
        seen.append(recorder.state[name])
        if len(seen) == 1:
            pool.add(name)
            await edit(client)

    async with run_informer(client) as recorder, asyncio.TaskGroup() as tasks:
        pool = WorkerPool("tested", handle)
        worker = tasks.create_task(pool.run())
        pool.add("old")
        await pool.join()
        worker.cancel()
    assert seen == [1, 2]


async def test_reconcile_can_wait_for_its_writes_so_far(client: Client) -> None:
    seen = []

    async def write_twice(client: Client) -> None:
        await edit(client)
        await own_writes.wait_until_cached()
        seen.append(recorder.state)
        await create(client)

    async with run_informer(client) as recorder:
        assert await held_s(client, write_twice) == 2 * LAG_S
    assert seen == [{"old": 2}]
