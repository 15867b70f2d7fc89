"""Tests that expensive requests do not block the event loop."""

import asyncio
import gc
import threading
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import aiohttp
import orjson
import pytest

from dns_api.standalone.apiserver.server import ApiServer
from dns_api.standalone.schema import sandbox
from dns_api.standalone.schema.errors import FieldError
from dns_api.standalone.store.record import Key
from tests.dns_api.standalone.rest_client import APPLY_PATCH, RestClient
from tests.dns_api.standalone.widget import CRDS, Widgets

pytestmark = [pytest.mark.slow, pytest.mark.cluster, pytest.mark.real_process]  # The simulator has no threads.

OBJECTS = 2_000
LIMIT_S = 0.1
"""Measured in CPU time, so machine load has no effect. Without yielding, these requests take several times as long."""
TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io"


@asynccontextmanager
async def assert_loop_responsive(label: str) -> AsyncIterator[None]:
    """Fail if the event loop is blocked for LIMIT_S or longer."""
    longest_s = 0.0

    async def measure() -> None:
        nonlocal longest_s
        while True:
            began_s = time.thread_time()
            await asyncio.sleep(0.001)
            longest_s = max(longest_s, time.thread_time() - began_s)

    task = asyncio.create_task(measure())
    await asyncio.sleep(0)
    gc.disable()  # Exclude the time spent collecting garbage from earlier tests.
    try:
        yield
        await asyncio.sleep(0.002)
    finally:
        gc.enable()
        task.cancel()
    assert longest_s < LIMIT_S, label


@pytest.fixture
async def many_widgets(rest: RestClient, server: ApiServer) -> Widgets:
    """Write OBJECTS widgets directly to the store, with `spec.color` as a selectable field."""
    widgets = Widgets("many.example.com", "default")
    definition = widgets.crd
    definition["spec"]["versions"][0]["selectableFields"] = [{"jsonPath": ".spec.color"}]
    (await rest.post(CRDS, definition)).ok()
    one = (await rest.post(widgets.path, widgets.make("one", color="red"))).ok()
    store = server._store
    assert store is not None
    metadata = [{**one["metadata"], "name": f"n{number:05}", "uid": str(number)} for number in range(OBJECTS)]
    await asyncio.gather(
        *(
            store.put(Key(widgets.group, widgets.plural, widgets.namespace, each["name"]), {**one, "metadata": each})
            for each in metadata
        )
    )
    return widgets


async def test_large_responses_do_not_block_event_loop(many_widgets: Widgets, server: ApiServer) -> None:
    assert server._store is not None
    start = server._store.version - OBJECTS - 1
    queries = {
        "list as Table": (TABLE, {}, OBJECTS + 1),
        "initial watch events as Table": (TABLE, {"watch": "true", "timeoutSeconds": "1"}, OBJECTS + 1),
        "watch backlog as Table": (
            TABLE,
            {"watch": "true", "timeoutSeconds": "1", "resourceVersion": str(start)},
            OBJECTS + 1,
        ),
        "selector without matches": ("application/json", {"fieldSelector": "spec.color=blue"}, 0),
    }
    async with aiohttp.ClientSession() as session:
        for label, (accept, query, count) in queries.items():
            async with (
                assert_loop_responsive(label),
                session.get(server.url + many_widgets.path, params=query, headers={"Accept": accept}) as response,
            ):
                content = b"".join([chunk async for chunk in response.content.iter_chunked(2**16)])
            assert response.status == 200
            assert content.count(b"uid") == count, label


async def test_slow_cel_rule_times_out(rest: RestClient, server: ApiServer, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sandbox, "BUDGET_S", 0.2)
    widgets = Widgets("slow.example.com", "default")
    definition = widgets.crd
    spec = definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]
    spec["properties"]["text"] = {"type": "string"}
    copies = " + ".join(["self.text"] * 8)
    spec["x-kubernetes-validations"] = [{"rule": f"!has(self.text) || self.tags.all(tag, ({copies}).size() > 0)"}]
    (await rest.post(CRDS, definition)).ok()
    tags = [str(number) for number in range(2_000)]
    async with assert_loop_responsive("slow CEL rule"):
        refused = await rest.post(widgets.path, widgets.make("slow", tags=tags, text="x" * 300_000))
    assert "running out of cost budget" in refused.assert_error(422, "Invalid")
    (await rest.post(widgets.path, widgets.make("quick", tags=tags, text="x"))).ok()
    del server


async def test_slow_cel_rule_does_not_delay_other_kinds(
    rest: RestClient, server: ApiServer, widgets: Widgets, monkeypatch: pytest.MonkeyPatch
) -> None:
    started, release = threading.Event(), threading.Event()

    def evaluate(*_: object) -> list[FieldError]:
        started.set()
        release.wait()
        return []

    monkeypatch.setattr(sandbox._WORKER, "evaluate", evaluate)
    slow = Widgets("slow.example.com", "default")
    definition = slow.crd
    spec = definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]
    spec["x-kubernetes-validations"] = [{"rule": "self.tags.all(tag, tag != '')"}]
    (await rest.post(CRDS, definition)).ok()
    tags = [str(number) for number in range(3_000)]
    writing = asyncio.create_task(rest.post(slow.path, slow.make("slow", tags=tags)))
    try:
        assert await asyncio.to_thread(started.wait, 30)
        async with asyncio.timeout(30):
            (await rest.post(widgets.path, widgets.make("large", tags=tags))).ok()
    finally:
        release.set()
    (await writing).ok()
    del server


async def test_large_object_validation_does_not_block_event_loop(widgets: Widgets, server: ApiServer) -> None:
    parts = [{"name": f"p{number}", "weight": number} for number in range(3_000)]
    body = orjson.dumps(widgets.make("large", parts=parts))
    headers = {"Content-Type": APPLY_PATCH}
    async with aiohttp.ClientSession() as session:
        for manager, code in (("one", 201), ("one", 200), ("two", 200)):
            url = f"{server.url}{widgets.object_path('large')}?fieldManager={manager}"
            async with (
                assert_loop_responsive(manager),
                session.patch(url, data=body.replace(b"2999}", b"%d}" % len(manager)), headers=headers) as response,
            ):
                await response.read()
            assert response.status == code
