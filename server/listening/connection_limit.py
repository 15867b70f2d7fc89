"""Which connections a server keeps open, over all its listeners: so many in all, so many for one client, so many octets together.

Owns the count. When all places are taken, the connection that has been silent longest makes room for a new one, so that nobody can keep
others out by holding connections. When those that hold much hold too much together, that of them goes which got on longest ago.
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
"""How long a connection must have been silent to be closed for another one."""

BUFFER_THRESHOLD_BYTES: Final = 4096
"""What a connection may hold without being reckoned among those that hold much."""

log = structlog.get_logger(__name__)


class TrackedConnection(Protocol):
    """An open connection. `last_progress_s`, of the event loop's clock, is when it last did something useful."""

    last_activity_s: float

    @property
    def buffered_bytes(self) -> int:
        """How much it holds of what was asked and is not answered, or was answered and is not taken."""

    def evict(self) -> None:
        """Close at once."""


class ConnectionLimiter:
    """The open connections in the order in which they were last of use."""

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

    def acquire(self, connection: TrackedConnection) -> bool:
        """Take a place, if need be that of another one; return whether there is one."""
        if len(self._open) >= self._capacity and not self._evict_idle():
            self._counters.tcp_refused += 1
            return False
        self._open[connection] = ""
        self._counters.tcp_open += 1
        self._counters.tcp_opened += 1
        return True

    def assign_client(self, connection: TrackedConnection, client: str) -> bool:
        """Note whose connection it is, once; return whether the client may have one more."""
        if self._per_client[client] >= self._limits.tcp_connections_per_client:
            self._counters.tcp_refused += 1
            return False
        self._open[connection] = client
        self._per_client[client] += 1
        return True

    def touch(self, connection: TrackedConnection) -> None:
        """The connection has just been of use."""
        client = self._open.pop(connection, None)
        if client is not None:
            self._open[connection] = client
            if connection in self._buffered:
                self._buffered[connection] = self._buffered.pop(connection)

    def enforce_buffer_limit(self, connection: TrackedConnection) -> None:
        """Note how much the connection holds now; one that holds less since nobody looked does not go for it."""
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
        """Give the place back; nothing happens for a connection that has none."""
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
    """Return how many connections there is room for: files, other sockets and the health endpoints need descriptors, too."""
    descriptors, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    capacity = min(requested, max(descriptors * 3 // 4, 1))
    if capacity < requested:
        log.warning(
            "file descriptors limit connections", connections=capacity, wanted=requested, descriptors=descriptors
        )
    return capacity
