"""Store limits, the in-memory event history, and per-watcher event queues."""

import asyncio
from collections import deque
from dataclasses import dataclass
from itertools import takewhile

from dns_api.standalone.store.errors import VersionTooOldError
from dns_api.standalone.store.record import Event


@dataclass(frozen=True, slots=True)
class StoreLimits:
    """Limits on object size and history retention. Sizes refer to encoded JSON."""

    object_bytes: int = 1_572_864
    """Matches etcd's default request limit (1.5 MiB), so that objects also fit in a real cluster."""
    history_events: int = 20_000
    history_bytes: int = 6 * 1024 * 1024
    """The oldest events are evicted when either history limit is exceeded."""
    compact_every_events: int = 2_000
    compact_every_bytes: int = 8 * 1024 * 1024
    """The database is compacted when either threshold is reached."""


DEFAULT_LIMITS = StoreLimits()


class EventHistory:
    """The events after `compacted_version`, used to resume watches and to list at earlier versions."""

    def __init__(self, compacted_version: int, limits: StoreLimits) -> None:
        self.compacted_version = compacted_version
        self._limits = limits
        self._events: deque[Event] = deque()
        self._bytes = 0

    def append(self, event: Event) -> None:
        """Add an event, evicting the oldest events if a limit is exceeded."""
        self._events.append(event)
        self._bytes += event.size_bytes
        while len(self._events) > self._limits.history_events or self._bytes > self._limits.history_bytes:
            oldest = self._events.popleft()
            self._bytes -= oldest.size_bytes
            self.compacted_version = oldest.version

    def since(self, version: int) -> list[Event]:
        """Return the events after `version`, oldest first. Raises VersionTooOldError if any were evicted."""
        if version < self.compacted_version:
            raise VersionTooOldError(version, self.compacted_version)
        return list(takewhile(lambda event: event.version > version, reversed(self._events)))[::-1]


MAX_QUEUED_EVENTS = 10_000
MAX_QUEUED_BYTES = 48 * 1024 * 1024


class Subscription:
    """A bounded event queue for one watcher. An empty `namespace` selects all namespaces."""

    def __init__(self, namespace: str) -> None:
        self.namespace = namespace
        self._queue: deque[Event] = deque()
        self._bytes = 0
        self.closed = False
        self._waiter: asyncio.Future[None] | None = None

    def offer(self, event: Event) -> None:
        """Queue the event if its namespace matches. Close the subscription if the queue is full."""
        if self.namespace and event.record.key.namespace != self.namespace:
            return
        if self.closed:
            return
        self._bytes += event.size_bytes
        if len(self._queue) >= MAX_QUEUED_EVENTS or (self._bytes > MAX_QUEUED_BYTES and self._queue):
            self.close()
            return
        self._queue.append(event)
        self._wake()

    def close(self) -> None:
        """Close the subscription and discard queued events."""
        self.closed = True
        self._queue.clear()
        self._wake()

    async def next_batch(self, timeout_s: float) -> list[Event]:
        """Wait for and return all queued events. Return an empty list on timeout or close."""
        if not self._queue and not self.closed:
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
