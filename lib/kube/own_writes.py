"""Read-your-writes for code that reads from informers.

A work queue does not hand out a key again until the informers show what its last reconcile wrote, or TIMEOUT_S has
passed. `collect` marks the writes of a reconcile, the client passes each to the `UnseenWrites` of every informer that
runs on it, and those report back to the reconcile's `OwnWrites`.

Writes still need preconditions. The rule does not cover other keys, other processes or a write whose response is lost.
"""

import asyncio
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any, Final

from lib.kube.objects import ObjectKey

TIMEOUT_S: Final = 10.0
"""A stalled watch must slow a key down, not stop it."""


@dataclass(frozen=True, slots=True)
class Write:
    """A successful write. `version` is the resulting resourceVersion, or None if the object is gone."""

    key: ObjectKey
    uid: str
    version: str | None

    @classmethod
    def parse(cls, key: ObjectKey, response: Mapping[str, Any], *, is_delete: bool) -> Write:
        """Read the API server's response. `key` has no name if the server has generated that."""
        is_status = response.get("kind") == "Status"
        metadata = response.get("details" if is_status else "metadata") or {}
        # The response to the removal of the last finalizer has the version from before, which a cache already shows.
        is_terminating = is_delete or bool(metadata.get("deletionTimestamp"))
        is_gone = is_terminating and not metadata.get("finalizers")
        version = None if is_gone else metadata.get("resourceVersion", "")
        return cls(ObjectKey(key.namespace, metadata.get("name", key.name)), metadata.get("uid", ""), version)


@dataclass(frozen=True, slots=True, eq=False)
class _Wait:
    """A write that its `writer` expects in one `cache`."""

    write: Write
    writer: OwnWrites
    cache: UnseenWrites

    def end(self) -> None:
        self.cache.discard(self)
        self.writer.discard(self)


class OwnWrites:
    """The writes of one `collect` block that an informer does not show yet."""

    def __init__(self) -> None:
        self.is_collecting = True
        self._waits: dict[_Wait, None] = {}
        self._callback: Callable[[], None] = lambda: None
        self._timer: asyncio.TimerHandle | None = None

    @property
    def is_cached(self) -> bool:
        """Whether nothing is left to wait for."""
        return not self._waits

    def call_when_cached(self, callback: Callable[[], None]) -> None:
        """Call `callback` when the informers show every write, or after TIMEOUT_S. It replaces an earlier callback."""
        if self.is_cached:
            callback()
            return
        if self._timer is not None:
            self._timer.cancel()
        self._callback = callback
        self._timer = asyncio.get_running_loop().call_later(TIMEOUT_S, self._give_up)

    def add(self, wait: _Wait) -> None:
        self._waits[wait] = None

    def discard(self, wait: _Wait) -> None:
        self._waits.pop(wait, None)
        if self.is_cached and self._timer is not None:
            self._timer.cancel()
            self._timer = None
            self._callback()

    def _give_up(self) -> None:
        for wait in tuple(self._waits):
            wait.end()


class UnseenWrites:
    """The writes that one informer does not show yet. They are kept by object, so an event checks only its own."""

    def __init__(self, shows: Callable[[Write], bool]) -> None:
        self._shows = shows
        self._waits: dict[ObjectKey, list[_Wait]] = {}

    def expect(self, write: Write) -> None:
        """Make the enclosing `collect` blocks wait for a write, unless its event was faster than its response."""
        for writer in _WRITERS.get():
            if writer.is_collecting:
                wait = _Wait(write, writer, self)
                self._waits.setdefault(write.key, []).append(wait)
                writer.add(wait)
        self.check(write.key)

    def check(self, key: ObjectKey) -> None:
        """Stop waiting for the writes to an object that the informer now shows."""
        # The order matters: an object also looks deleted while its creation has not arrived.
        while (waits := self._waits.get(key)) and self._shows(waits[0].write):
            waits[0].end()

    def snapshot(self) -> list[_Wait]:
        """Return the present waits, for `release`."""
        return [wait for waits in self._waits.values() for wait in waits]

    def release(self, waits: Iterable[_Wait]) -> None:
        """End these waits whatever the informer shows, and check all others."""
        for wait in waits:
            wait.end()
        for key in tuple(self._waits):
            self.check(key)

    def discard(self, wait: _Wait) -> None:
        waits = self._waits.get(wait.write.key, [])
        if wait in waits:
            waits.remove(wait)
        if not waits:
            self._waits.pop(wait.write.key, None)


_WRITERS: ContextVar[tuple[OwnWrites, ...]] = ContextVar("own_writes", default=())


@contextmanager
def collect() -> Iterator[OwnWrites]:
    """Collect the writes that finish during the block, in this task and in those that it starts. Blocks can be nested."""
    writes = OwnWrites()
    token = _WRITERS.set((*_WRITERS.get(), writes))
    try:
        yield writes
    finally:
        writes.is_collecting = False  # A task that outlives the block keeps its copy of the context.
        _WRITERS.reset(token)


async def wait_until_cached() -> None:
    """Wait until the informers show what the enclosing block has written so far, for at most TIMEOUT_S.

    This is for a reconcile that must read its inputs a second time. Unlike a held key, it occupies a worker.
    """
    if writers := _WRITERS.get():
        cached = asyncio.Event()
        writers[-1].call_when_cached(cached.set)
        await cached.wait()
