"""Tests for history compaction, bookmarks and slow watchers."""

import asyncio
import time
from collections.abc import AsyncIterator
from pathlib import Path

import aiohttp
import pytest

from dns_api.standalone.apiserver import watch
from dns_api.standalone.apiserver.context import ApiContext
from dns_api.standalone.apiserver.encoding import ResponseFormat
from dns_api.standalone.apiserver.request import ListOptions, RequestTarget
from dns_api.standalone.apiserver.server import ApiServer
from dns_api.standalone.store import history
from dns_api.standalone.store.history import StoreLimits
from tests.dns_api.standalone.insecure import InsecureApiServer
from tests.dns_api.standalone.rest_client import RestClient
from tests.dns_api.standalone.widget import config_map, config_maps

PATH = config_maps("default")


@pytest.fixture
async def short_history(tmp_path: Path) -> AsyncIterator[RestClient]:
    """Provide a client for a server that retains only ten events."""
    async with (
        InsecureApiServer(tmp_path, limits=StoreLimits(history_events=10, compact_every_events=10)) as server,
        aiohttp.ClientSession() as session,
    ):
        yield RestClient(session, server.url)


async def _write(rest: RestClient, count: int) -> None:
    for number in range(count):
        (await rest.apply(f"{PATH}/n{number % 3}", config_map(f"n{number % 3}", count=str(number)), "me")).ok()


async def test_watch_from_compacted_version_receives_410_event(short_history: RestClient) -> None:
    await _write(short_history, 30)
    async with short_history.watch(PATH, resourceVersion="2") as stream:
        event_type, status = await stream.next()
        await stream.wait_closed()
    assert (event_type, status["kind"], status["code"], status["reason"]) == ("ERROR", "Status", 410, "Expired")
    assert status["message"].startswith("too old resource version: 2 (")


async def test_watch_with_version_from_replaced_database_receives_410_event(tmp_path: Path) -> None:
    versions = []
    for place in ("first", "second"):
        async with InsecureApiServer(tmp_path / place) as server, aiohttp.ClientSession() as session:
            rest = RestClient(session, server.url)
            await _write(rest, 60)
            versions.append((await rest.get(PATH)).ok()["metadata"]["resourceVersion"])
            async with rest.watch(PATH, resourceVersion=versions[0], timeoutSeconds="1") as stream:
                if place == "second":
                    event_type, status = await stream.next()
                    assert (event_type, status["code"]) == ("ERROR", 410)


async def test_expired_continue_token_returns_replacement_token(short_history: RestClient) -> None:
    await _write(short_history, 3)
    first = (await short_history.get(PATH, limit="1")).ok()
    await _write(short_history, 30)
    reply = await short_history.get(PATH, limit="1", **{"continue": first["metadata"]["continue"]})
    assert "The provided continue parameter is too old" in reply.assert_error(410, "Expired")
    following = (await short_history.get(PATH, **{"continue": reply.body["metadata"]["continue"]})).ok()
    assert [item["metadata"]["name"] for item in following["items"]] == ["n1", "n2"]


async def test_exact_list_at_compacted_version_returns_410(short_history: RestClient) -> None:
    await _write(short_history, 30)
    (await short_history.get(PATH, resourceVersion="3", resourceVersionMatch="Exact")).assert_error(410, "Expired")


@pytest.mark.parametrize("query", [{}, {"resourceVersionMatch": "NotOlderThan"}])
async def test_list_at_future_version_returns_504(short_history: RestClient, query: dict[str, str]) -> None:
    reply = await short_history.get(PATH, resourceVersion="9999999999999999", **query)
    assert "Too large resource version: 999999" in reply.assert_error(504, "Timeout")
    assert reply.body["details"]["causes"][0]["reason"] == "ResourceVersionTooLarge"


async def test_compaction_persists_across_restart(tmp_path: Path) -> None:
    limits = StoreLimits(history_events=10, compact_every_events=10)
    async with InsecureApiServer(tmp_path, limits=limits) as server, aiohttp.ClientSession() as session:
        await _write(RestClient(session, server.url), 200)
    async with InsecureApiServer(tmp_path) as server, aiohttp.ClientSession() as session:
        rest = RestClient(session, server.url)
        items = (await rest.get(PATH)).ok()["items"]
        assert {item["metadata"]["name"]: item["data"]["count"] for item in items} == {
            "n0": "198",
            "n1": "199",
            "n2": "197",
        }
        newest = int(items[1]["metadata"]["resourceVersion"])
        async with rest.watch(PATH, resourceVersion=str(newest - 5)) as stream:
            assert [event_type for event_type, _ in await stream.names(5)] == ["MODIFIED"] * 5
        async with rest.watch(PATH, resourceVersion=str(newest - 50)) as stream:
            assert (await stream.next())[0] == "ERROR"


async def test_idle_watch_receives_bookmarks(
    rest: RestClient, server: ApiServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(watch, "BOOKMARK_INTERVAL_S", 0.05)
    start = (await rest.get(PATH)).ok()["metadata"]["resourceVersion"]
    async with rest.watch(PATH, allowWatchBookmarks="true", resourceVersion=start) as stream:
        event_type, first = await stream.next()
        (await rest.post(config_maps("kube-system"), config_map("elsewhere"))).ok()
        while True:
            event_type, later = await stream.next()
            if later["metadata"]["resourceVersion"] != first["metadata"]["resourceVersion"]:
                break
    assert (event_type, later["kind"], later["apiVersion"]) == ("BOOKMARK", "ConfigMap", "v1")
    assert int(later["metadata"]["resourceVersion"]) > int(first["metadata"]["resourceVersion"])


async def test_closed_subscription_sends_no_bookmark(server: ApiServer, monkeypatch: pytest.MonkeyPatch) -> None:
    """A bookmark would make the client resume after events that it never received."""
    monkeypatch.setattr(watch, "BOOKMARK_INTERVAL_S", 0.05)
    assert server._store is not None
    assert server._registry is not None
    api = ApiContext(server._store, server._registry)
    resource = api.registry.lookup("", "v1", "configmaps")
    assert resource is not None
    options = ListOptions(version=api.store.version, allow_bookmarks=True)
    stream = watch.start(api, RequestTarget(resource, "default"), options, ResponseFormat())

    async def read_stream() -> bytes:
        return b"".join([chunk async for chunk in stream.chunks()])

    following = asyncio.create_task(read_stream())
    await asyncio.sleep(0)
    stream.subscription.close()
    time.sleep(0.1)  # noqa: ASYNC251 - the loop is busy until the bookmark is due
    assert await following == b""
    stream.close()


@pytest.mark.real_process  # Simulated sockets have unlimited buffers.
async def test_slow_watcher_is_disconnected(
    rest: RestClient, server: ApiServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(history, "MAX_QUEUED_BYTES", 2_000_000)
    big = "x" * 500_000
    start = (await rest.get(PATH)).ok()["metadata"]["resourceVersion"]
    async with rest.watch(PATH, resourceVersion=start) as stream:
        for number in range(40):
            (await rest.apply(f"{PATH}/big", config_map("big", filler=big, count=str(number)), "me")).ok()
        assert 0 < await stream.count() < 40
