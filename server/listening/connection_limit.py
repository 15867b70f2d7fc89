"""Limits on TCP connections: in total, per client and by buffered bytes.

At the total or buffer limit, a connection is evicted, so neither idle nor busy connections can lock out new clients.
A connection with a running zone transfer is never evicted.
"""

import resource
from collections import Counter, deque
from collections.abc import Iterable
from itertools import filterfalse, islice
from typing import Final, Protocol

import structlog

from server.config import Limits
from server.observe.counters import Counters

_EVICTION_CANDIDATES: Final = 32
"""How many of the least recently active connections are compared for one eviction."""

_MAX_FLUSHING_TRANSFERS: Final = 32
"""How many transfers stay protected while their last messages are on their way.

The transfer quota no longer counts such a transfer, so a client that never reads could otherwise protect every connection.
"""

BUFFER_THRESHOLD_BYTES: Final = 4096
"""Connections that buffer at most this much do not count towards the buffer limit."""

log = structlog.get_logger(__name__)


class TrackedConnection(Protocol):
    """An open connection. `running_transfers` counts the zone transfers that have begun to send."""

    running_transfers: int

    @property
    def buffered_bytes(self) -> int:
        """The memory used by unanswered queries, unsent responses and an incomplete TLS handshake."""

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
        self._flushing: deque[TrackedConnection] = deque()

    def __len__(self) -> int:
        return len(self._open)

    @property
    def room(self) -> int:
        """The number of further connections that would be within the limits, whatever their clients."""
        return min(self._capacity, self._limits.tcp_connections_per_client) - len(self._open)

    def acquire(self, connection: TrackedConnection) -> bool:
        """Admit a connection, evicting another if necessary. Return False if all others have a running transfer."""
        if len(self._open) >= self._capacity:
            victim = self._choose_victim(self._open)
            if victim is None:
                self._counters.tcp_refused += 1
                return False
            self._evict(victim)
        self._open[connection] = ""
        self._counters.tcp_open += 1
        self._counters.tcp_opened += 1
        return True

    def assign_client(self, connection: TrackedConnection, client: str) -> bool:
        """Count a connection against its `client_key`; call once. Return False if the client is at its limit."""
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

    def protect_until_flushed(self, connection: TrackedConnection) -> None:
        """Keep a connection from being evicted while the end of a transfer has not reached the client."""
        if connection not in self._flushing:
            self._flushing.append(connection)
        if len(self._flushing) > _MAX_FLUSHING_TRANSFERS:
            self.enforce_buffer_limit(self._flushing.popleft())

    def enforce_buffer_limit(self, connection: TrackedConnection) -> None:
        """Record a connection's buffer size and evict others as needed, rechecking their sizes first."""
        if connection not in self._open:
            return
        self._record_buffer_size(connection)
        while self._buffered_bytes > self._limits.tcp_buffered_bytes:
            victim = self._choose_victim(self._buffered)
            if victim is None:
                return
            recorded_bytes = self._buffered[victim]
            if self._record_buffer_size(victim) >= recorded_bytes:
                self._evict(victim)

    def _record_buffer_size(self, connection: TrackedConnection) -> int:
        # Transfers cannot be evicted. If they counted, a few fast ones could leave no room for other connections.
        size_bytes = 0 if self._is_transferring(connection) else connection.buffered_bytes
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

    def _choose_victim(self, connections: Iterable[TrackedConnection]) -> TrackedConnection | None:
        """Among the first connections without a transfer, return the first of the client with the most connections.

        An attacker can keep its connections busy. Idle time alone would then select a new client that is still
        waiting for a round trip.
        """
        candidates = islice(filterfalse(self._is_transferring, connections), _EVICTION_CANDIDATES)
        return max(candidates, key=lambda each: self._per_client[self._open[each]], default=None)

    def _is_transferring(self, connection: TrackedConnection) -> bool:
        if connection.running_transfers:
            return True
        return connection in self._flushing and connection.buffered_bytes > 0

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
