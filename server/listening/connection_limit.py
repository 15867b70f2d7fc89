"""Limits on TCP connections: in total, per client and by buffered bytes.

At the total or buffer limit, the least recently active connection is evicted, so idle connections cannot lock out
new clients.
"""

from __future__ import annotations

import asyncio
import resource
from collections import Counter
from typing import Final, Protocol

import structlog

from server.config import Limits
from server.observe.counters import Counters

_MIN_IDLE_S: Final = 1.0
"""Minimum idle time before a connection can be evicted for a new one."""

BUFFER_THRESHOLD_BYTES: Final = 4096
"""Connections that buffer at most this much do not count towards the buffer limit."""

log = structlog.get_logger(__name__)


class TrackedConnection(Protocol):
    """An open connection. `last_activity_s` is the event loop time at which it last made progress."""

    last_activity_s: float

    @property
    def buffered_bytes(self) -> int:
        """The total size of unprocessed queries and unsent responses."""

    def evict(self) -> None:
        """Abort the connection."""


class ConnectionLimiter:
    """An LRU list of open connections that enforces the connection and buffer limits."""

    def __init__(self, limits: Limits, counters: Counters) -> None:
        self._limits = limits
        self._counters = counters
        self._capacity = _max_connections(limits.tcp_connections)
        self._buffered: dict[TrackedConnection, int] = {}
        self._buffered_bytes = 0
        self._open: dict[TrackedConnection, str] = {}
        self._per_client: Counter[str] = Counter()

    def __len__(self) -> int:
        return len(self._open)

    @property
    def room(self) -> int:
        """The number of further connections that would be within the limits, whatever their clients."""
        return min(self._capacity, self._limits.tcp_connections_per_client) - len(self._open)

    def acquire(self, connection: TrackedConnection) -> bool:
        """Admit a connection, evicting an idle one if necessary. Return False if there is no capacity."""
        if len(self._open) >= self._capacity and not self._evict_idle():
            self._counters.tcp_refused += 1
            return False
        self._open[connection] = ""
        self._counters.tcp_open += 1
        self._counters.tcp_opened += 1
        return True

    def assign_client(self, connection: TrackedConnection, client: str) -> bool:
        """Count a connection against its client; call once. Return False if the client is at its limit."""
        if self._per_client[client] >= self._limits.tcp_connections_per_client:
            self._counters.tcp_refused += 1
            return False
        self._open[connection] = client
        self._per_client[client] += 1
        return True

    def touch(self, connection: TrackedConnection) -> None:
        """Mark a connection as the most recently active."""
        client = self._open.pop(connection, None)
        if client is not None:
            self._open[connection] = client
            if connection in self._buffered:
                self._buffered[connection] = self._buffered.pop(connection)

    def enforce_buffer_limit(self, connection: TrackedConnection) -> None:
        """Record a connection's buffer size and evict others as needed, rechecking their sizes first."""
        if connection not in self._open:
            return
        self._record_buffer_size(connection)
        while self._buffered_bytes > self._limits.tcp_buffered_bytes:
            first, recorded_bytes = next(iter(self._buffered.items()))
            if self._record_buffer_size(first) >= recorded_bytes:
                self._evict(first)

    def _record_buffer_size(self, connection: TrackedConnection) -> int:
        size_bytes = connection.buffered_bytes
        self._buffered_bytes -= self._buffered.get(connection, 0)
        if size_bytes > BUFFER_THRESHOLD_BYTES:
            self._buffered_bytes += size_bytes
            self._buffered[connection] = size_bytes
        else:
            self._buffered.pop(connection, None)
        return size_bytes

    def release(self, connection: TrackedConnection) -> None:
        """Stop tracking a connection. Unknown connections are ignored."""
        client = self._open.pop(connection, None)
        if client is None:
            return
        self._buffered_bytes -= self._buffered.pop(connection, 0)
        self._counters.tcp_open -= 1
        if client:
            self._per_client[client] -= 1
            if not self._per_client[client]:
                del self._per_client[client]

    def _evict_idle(self) -> bool:
        oldest = next(iter(self._open), None)
        if oldest is None or asyncio.get_running_loop().time() - oldest.last_activity_s < _MIN_IDLE_S:
            return False
        self._evict(oldest)
        return True

    def _evict(self, connection: TrackedConnection) -> None:
        self._counters.tcp_evicted += 1
        self.release(connection)
        connection.evict()


def _max_connections(requested: int) -> int:
    """Cap the connection limit so that a quarter of the file descriptors remain for other uses."""
    descriptors, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    capacity = min(requested, max(descriptors * 3 // 4, 1))
    if capacity < requested:
        log.warning(
            "Connection limit reduced to fit the open file limit.",
            connections=capacity,
            wanted=requested,
            descriptors=descriptors,
        )
    return capacity
