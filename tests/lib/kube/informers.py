"""Run an informer for Things, and record the events that it delivers."""

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from typing import Any

from lib.base.ratelimit import Backoff
from lib.kube.client import Client
from lib.kube.informer import Change, Informer, WatchPolicy
from lib.kube.objects import ObjectKey
from tests.lib.kube.things import THINGS

POLICY = WatchPolicy(
    min_timeout_s=300,
    max_timeout_s=400,
    idle_timeout_s=100,
    page_limit=3,
    backoff=Backoff(first_s=0.1, base_s=0.2, cap_s=10.0),
)


def thing(name: str, size: object = 1, namespace: str = "ns") -> dict[str, Any]:
    return {"kind": "Thing", "metadata": {"namespace": namespace, "name": name}, "spec": {"size": size}}


def key(name: str) -> ObjectKey:
    return ObjectKey("ns", name)


def decode(obj: Mapping[str, Any]) -> int:
    size = obj["spec"]["size"]
    if not isinstance(size, int):
        raise ValueError(f"spec.size: must be an integer, got {size!r}")
    return size


@dataclass
class Recorder:
    """An informer and the changes that it has delivered."""

    informer: Informer[int]
    changes: list[Change[int]] = field(default_factory=list)
    sizes_seen: set[int] = field(default_factory=set)

    def record(self, change: Change[int]) -> None:
        self.changes.append(change)
        self.sizes_seen.add(len(self.informer))

    def drain(self) -> list[tuple[str, int | None, int | None]]:
        """Return and clear the recorded (name, old, new) changes."""
        entries = [(change.key.name, change.old, change.new) for change in self.changes]
        self.changes.clear()
        return entries

    @property
    def state(self) -> dict[str, int]:
        return {found.name: value for found, value in self.informer.items()}


@asynccontextmanager
async def run_informer(client: Client, *, wait: bool = True, **options: Any) -> AsyncIterator[Recorder]:
    recorder = Recorder(Informer(client, THINGS, decode, policy=POLICY, **options))
    recorder.informer.add_index("parity", lambda size: ["odd" if size % 2 else "even"])
    recorder.informer.subscribe(recorder.record)
    task = asyncio.create_task(recorder.informer.run())
    try:
        if wait:
            await asyncio.wait(
                {task, asyncio.create_task(recorder.informer.synced.wait())}, return_when="FIRST_COMPLETED"
            )
            assert not task.done()
        yield recorder
    finally:
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task
