"""How much the store takes and keeps.

Owns the numbers; the modules that hold them say what happens beyond.

The recent changes in order, so that a watch can resume and a list can be read as of an earlier version.

Owns the bound: a count and a number of bytes; the older of what exceeds it is forgotten. Never touches the disk.

One watcher's bounded queue of events.

Owns the bound: a watcher that does not keep up is cut off, so that it costs no memory; it resumes from the version it
saw last. Never filters beyond group, plural and namespace.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass

from standalone.store.errors import VersionTooOldError
from standalone.store.record import Event


@dataclass(frozen=True, slots=True)
class StoreLimits:
    """Sizes in bytes of encoded objects, counts of events."""

    object_bytes: int = 1_572_864
    """etcd's default request limit, 1.5 MiB: what works here works there."""
    history_events: int = 20_000
    history_bytes: int = 24 * 1024 * 1024
    """How far back a watch can resume, whichever of the two is reached first."""
    compact_every_events: int = 2_000
    compact_every_bytes: int = 8 * 1024 * 1024
    """How often the history on disk is cut to the one in memory, whichever of the two is reached first."""


DEFAULT_LIMITS = StoreLimits()


class EventHistory:
    """Events above `horizon`, oldest first. Everything at or below it is unknown."""

    def __init__(self, compacted_version: int, limits: StoreLimits) -> None:
        self.compacted_version = compacted_version
        self._limits = limits
        self._events: deque[Event] = deque()
        self._bytes = 0

    def append(self, event: Event) -> None:
        """Add the newest event and forget what no longer fits."""
        self._events.append(event)
        self._bytes += event.size_bytes
        while len(self._events) > self._limits.history_events or self._bytes > self._limits.history_bytes:
            oldest = self._events.popleft()
            self._bytes -= oldest.size_bytes
            self.compacted_version = oldest.version

    def since(self, version: int) -> list[Event]:
        """The events after `version`, oldest first. Raises VersionTooOldError when some of them are gone."""
        newest_first = list(self.reversed_since(version))
        newest_first.reverse()
        return newest_first

    def reversed_since(self, version: int) -> Iterator[Event]:
        """The events after `version`, newest first. Raises VersionTooOldError at once when some of them are gone."""
        if version < self.compacted_version:
            raise VersionTooOldError(version, self.compacted_version)
        return self._newest_first(version)

    def _newest_first(self, version: int) -> Iterator[Event]:
        for event in reversed(self._events):
            if event.version <= version:
                return
            yield event


MAX_QUEUED_EVENTS = 10_000
MAX_QUEUED_BYTES = 48 * 1024 * 1024


class Subscription:
    """Events of one (group, plural), all namespaces or one, from the moment of subscribing."""

    def __init__(self, namespace: str) -> None:
        self.namespace = namespace
        self.overflowed = False
        self._queue: deque[Event] = deque()
        self._bytes = 0
        self._closed = False
        self._waiter: asyncio.Future[None] | None = None

    def offer(self, event: Event) -> None:
        """Queue an event of interest, or cut the watcher off when its queue is full."""
        if self.namespace and event.record.key.namespace != self.namespace:
            return
        if self._closed:
            return
        self._bytes += event.size_bytes
        if len(self._queue) >= MAX_QUEUED_EVENTS or (self._bytes > MAX_QUEUED_BYTES and self._queue):
            self.overflowed = True
            self.close()
            return
        self._queue.append(event)
        self._wake()

    def close(self) -> None:
        """End the subscription; the watcher's next `take` returns nothing."""
        self._closed = True
        self._queue.clear()
        self._wake()

    @property
    def closed(self) -> bool:
        return self._closed

    async def next_batch(self, timeout_s: float) -> list[Event]:
        """Wait for events and return all that queued up; empty after the timeout or when closed."""
        if not self._queue and not self._closed:
            self._waiter = asyncio.get_running_loop().create_future()
            await asyncio.wait([self._waiter], timeout=timeout_s)
            self._waiter = None
        events = list(self._queue)
        self._queue.clear()
        self._bytes = 0
        return events

    def _wake(self) -> None:
        if self._waiter is not None and not self._waiter.done():
            self._waiter.set_result(None)
