"""Tests for informers that reuse the cached version of an object, and tell a change of its status from others."""

import asyncio
from collections.abc import AsyncIterator, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import pytest

from lib.kube.client import Client
from lib.kube.informer import Change, Informer, UpdateDecoder
from tests.lib.kube.fake_api import FakeApi
from tests.lib.kube.informers import POLICY, thing
from tests.lib.kube.things import COLLECTION, THINGS
from tests.lib.kube.virtual_loop import eventually


class Thing(NamedTuple):
    size: int
    status: str
    is_update: bool = False


def decode(obj: Mapping[str, Any]) -> Thing:
    return Thing(obj["spec"]["size"], obj.get("status", ""))


UPDATES = UpdateDecoder[Thing](
    decode=lambda _, obj: decode(obj)._replace(is_update=True), is_status_only=lambda old, new: old.size == new.size
)


@dataclass
class Watched:
    informer: Informer[Thing]
    indexed: list[Thing] = field(default_factory=list)
    changes: list[Change[Thing]] = field(default_factory=list)
    spec_changes: list[Change[Thing]] = field(default_factory=list)

    def index_size(self, value: Thing) -> list[int]:
        self.indexed.append(value)
        return [value.size]


@pytest.fixture
async def watched(api: FakeApi, client: Client) -> AsyncIterator[Watched]:
    """A synced informer with the object `a` of size 1, whose addition has been left out of the lists."""
    api.put(COLLECTION, thing("a", 1))
    watched = Watched(Informer(client, THINGS, decode, updates=UPDATES, policy=POLICY))
    watched.informer.add_index("size", watched.index_size)
    watched.informer.subscribe(watched.changes.append)
    watched.informer.subscribe(watched.spec_changes.append, reads_status=False)
    task = asyncio.create_task(watched.informer.run())
    await eventually(lambda: api.watch_count == 1)
    for each in (watched.indexed, watched.changes, watched.spec_changes):
        each.clear()
    yield watched
    task.cancel()
    await asyncio.wait([task])


async def test_status_change_reaches_only_its_readers_and_keeps_the_index_values(
    api: FakeApi, watched: Watched
) -> None:
    api.put(COLLECTION, thing("a", 1) | {"status": "ready"})
    await eventually(lambda: len(watched.changes) == 1)
    assert watched.changes[0].is_status_only
    assert watched.spec_changes == []
    assert watched.indexed == []
    assert watched.informer.by_index("size", 1) == [Thing(1, "ready", is_update=True)]


async def test_edit_and_its_reversal_in_one_read_both_reach_every_handler(api: FakeApi, watched: Watched) -> None:
    api.put(COLLECTION, thing("a", 2))
    api.put(COLLECTION, thing("a", 1))
    api.remove(COLLECTION, "ns", "a")
    api.put(COLLECTION, thing("a", 1))
    await eventually(lambda: len(watched.changes) == 4)
    assert [each.new and each.new.size for each in watched.spec_changes] == [2, 1, None, 1]
    assert watched.informer.by_index("size", 2) == []
    assert len(watched.informer.by_index("size", 1)) == 1


async def test_list_reuses_nothing(api: FakeApi, watched: Watched) -> None:
    port = api.port
    await api.stop()
    api.put(COLLECTION, thing("a", 1) | {"status": "restored"})
    api.compact()
    await api.start(port)
    await eventually(lambda: len(watched.spec_changes) == 1)
    assert watched.spec_changes[0].new == Thing(1, "restored", is_update=False)
