"""The in-process transport. tests/lib/kube/test_embedded_api.py also runs the client's tests over it."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import aclosing
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from dns_api.standalone.apiserver.server import ApiServer
from dns_api.standalone.store.database import Database
from lib.kube.client import Client
from lib.kube.errors import Unavailable
from lib.kube.fencing import set_leader_check
from lib.kube.objects import ResourceRef

CONFIG_MAPS = ResourceRef("", "v1", "configmaps", "ConfigMap")


def config_map(name: str) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": "default", "name": name}}


@pytest.fixture
async def server(tmp_path: Path) -> AsyncIterator[ApiServer]:
    async with ApiServer(tmp_path) as running:
        yield running


async def test_write_passes_admission_and_finishes_after_its_caller_timed_out(server: ApiServer) -> None:
    proceed = asyncio.Event()

    async def admit(review: dict[str, Any]) -> dict[str, Any]:
        await proceed.wait()
        return {"response": {"uid": review["request"]["uid"], "allowed": True}}

    server.register_admission("", "v1", "configmaps", None, ["CREATE"], admit, name="slow")
    async with Client(server.in_process(), timeout_s=0.01) as client:
        with pytest.raises(Unavailable, match="timed out"):
            await client.create(CONFIG_MAPS, config_map("a"))
        proceed.set()
    assert server.writes["", "configmaps"] == 1


async def test_former_leader_can_read_but_not_write(server: ApiServer) -> None:
    async def act() -> None:
        set_leader_check(lambda: False)
        async with Client(server.in_process()) as client:
            await client.list(CONFIG_MAPS)
            with pytest.raises(asyncio.CancelledError):
                await client.create(CONFIG_MAPS, config_map("a"))

    await asyncio.create_task(act())
    assert server.writes["", "configmaps"] == 0


async def test_concurrent_writes_share_one_commit(server: ApiServer, monkeypatch: pytest.MonkeyPatch) -> None:
    commit = Mock(side_effect=Database.commit)
    monkeypatch.setattr(Database, "commit", lambda *args: commit(*args))
    async with Client(server.in_process()) as client:
        await asyncio.gather(*(client.create(CONFIG_MAPS, config_map(f"c{number}")) for number in range(20)))
    assert commit.call_count == 1


async def test_closed_watch_is_unsubscribed(server: ApiServer) -> None:
    async with Client(server.in_process()) as client:
        await client.create(CONFIG_MAPS, config_map("a"))
        async with aclosing(client.watch(CONFIG_MAPS, resource_version="0")) as events:
            await anext(events)
    assert server._store is not None
    assert server._store._subscriptions["", "configmaps"] == []


async def test_stopped_server_is_unavailable(server: ApiServer) -> None:
    async with Client(server.in_process()) as client:
        await server.stop()
        with pytest.raises(Unavailable, match="stopped"):
            await client.list(CONFIG_MAPS)
