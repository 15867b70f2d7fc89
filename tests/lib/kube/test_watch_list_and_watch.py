"""Tests for the `list_and_watch` iterator."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import aclosing

import pytest

from lib.kube.client import Client
from lib.kube.errors import Unavailable
from lib.kube.objects import ResourceRef
from lib.kube.transport import ClientConfig
from lib.kube.watch import ObjectChange, WatchScope, list_and_watch
from tests.lib.kube.fake_api import FakeApi

THINGS = ResourceRef("x.io", "v1", "things", "Thing")
COLLECTION = "/apis/x.io/v1/things"


@pytest.fixture
async def fake() -> AsyncIterator[FakeApi]:
    async with FakeApi() as server:
        yield server


@pytest.fixture
async def client(fake: FakeApi) -> AsyncIterator[Client]:
    async with Client(ClientConfig(fake.url)) as opened:
        yield opened


def put(fake: FakeApi, name: str, **spec: int) -> None:
    fake.put(COLLECTION, {"metadata": {"namespace": "ns", "name": name}, "spec": spec})


async def until_watched(fake: FakeApi) -> None:
    async with asyncio.timeout(60):
        while not fake.watch_count:  # noqa: ASYNC110 - the fake server has no event to wait for
            await asyncio.sleep(0)


async def next_changes(steps: AsyncGenerator[list[ObjectChange]]) -> list[tuple[str, object]]:
    """Return the next non-empty batch as (name, spec) pairs. The spec is None for a deletion."""
    async with asyncio.timeout(60):
        while not (changes := await anext(steps)):
            pass
    return [(change.key.name, change.obj and change.obj["spec"]) for change in changes]


async def test_initial_list_is_followed_by_changes(fake: FakeApi, client: Client) -> None:
    put(fake, "a")
    put(fake, "b")
    async with aclosing(list_and_watch(client, WatchScope(THINGS, "ns"))) as steps:
        assert await next_changes(steps) == [("a", {}), ("b", {})]
        put(fake, "c", size=1)
        assert await next_changes(steps) == [("c", {"size": 1})]
        fake.remove(COLLECTION, "ns", "a")
        assert await next_changes(steps) == [("a", None)]


async def test_closed_watch_resumes_without_relisting(fake: FakeApi, client: Client) -> None:
    async with aclosing(list_and_watch(client, WatchScope(THINGS, "ns"))) as steps:
        assert await anext(steps) == []
        put(fake, "a")
        assert await next_changes(steps) == [("a", {})]
        fake.end_watches()
        put(fake, "b")
        assert await next_changes(steps) == [("b", {})]
    assert sum(request.is_list and request.query["limit"] != "1" for request in fake.requests) == 1


@pytest.mark.parametrize("how", ["cut", "gone", "restart"])
async def test_only_differences_are_yielded_after_an_interruption(fake: FakeApi, client: Client, how: str) -> None:
    for name in ("a", "b", "c"):
        put(fake, name)
    failed = asyncio.Event()
    async with aclosing(list_and_watch(client, WatchScope(THINGS, "ns"), lambda _: failed.set())) as steps:
        assert len(await next_changes(steps)) == 3
        put(fake, "d")
        assert await next_changes(steps) == [("d", {})]
        pending = asyncio.create_task(next_changes(steps))
        await until_watched(fake)
        if how == "restart":
            port = fake.port
            await fake.stop()
        put(fake, "b", size=2)
        fake.remove(COLLECTION, "ns", "a")
        match how:
            case "cut":
                fake.abort_watches()
            case "gone":
                fake.compact()
                fake.expire_in_stream()
            case "restart":
                fake.compact()
                await failed.wait()
                await fake.start(port)
        received = dict(await pending)
        while len(received) < 2:
            received |= dict(await next_changes(steps))
        assert received == {"b": {"size": 2}, "a": None}
    assert failed.is_set() is (how != "gone")


async def test_initial_list_error_is_raised(client: Client, fake: FakeApi) -> None:
    await fake.stop()
    async with aclosing(list_and_watch(client, WatchScope(THINGS, "ns"))) as steps:
        with pytest.raises(Unavailable):
            await anext(steps)


async def test_selectors_are_sent_to_the_server(fake: FakeApi, client: Client) -> None:
    put(fake, "a")
    async with aclosing(list_and_watch(client, WatchScope(THINGS, "ns", "a", "x=y"))) as steps:
        await anext(steps)
    assert {fake.requests[0].query[name] for name in ("fieldSelector", "labelSelector")} == {"metadata.name=a", "x=y"}
