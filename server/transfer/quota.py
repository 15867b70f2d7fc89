"""Concurrency limits for zone transfers."""

import asyncio
from collections import OrderedDict
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager


class QuotaExceededError(Exception):
    """The wait queue is full."""


class TransferQuota:
    """A semaphore with a total limit and a per-peer limit.

    Waiters are served round robin across peers, and in FIFO order within a peer. `max_waiters=None` is unbounded.
    """

    def __init__(self, limit: int, limit_per_peer: int, max_waiters: int | None = 1000) -> None:
        self._limit = limit
        self._limit_per_peer = limit_per_peer
        self._max_waiters = max_waiters
        self._in_use = 0
        self._by_peer: dict[str, int] = {}
        self._waiters: OrderedDict[str, OrderedDict[asyncio.Future[None], None]] = OrderedDict()
        self._waiter_count = 0

    @asynccontextmanager
    async def acquire(self, peer: str) -> AsyncIterator[None]:
        """Acquire a permit for the duration of the block. Raises QuotaExceededError if the wait queue is full."""
        if self._has_capacity(peer):
            self._grant(peer)
        else:
            await self._wait(peer)
        try:
            yield
        finally:
            self._release(peer)

    async def _wait(self, peer: str) -> None:
        if self._max_waiters is not None and self._waiter_count >= self._max_waiters:
            raise QuotaExceededError
        waiter: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._waiters.setdefault(peer, OrderedDict())[waiter] = None
        self._waiter_count += 1
        try:
            await waiter
        except asyncio.CancelledError:
            if waiter.cancelled():
                self._remove_waiter(peer, waiter)
            else:
                self._release(peer)  # Cancelled after the permit was granted.
            raise

    def _has_capacity(self, peer: str) -> bool:
        return self._in_use < self._limit and self._by_peer.get(peer, 0) < self._limit_per_peer

    def _grant(self, peer: str) -> None:
        self._in_use += 1
        self._by_peer[peer] = self._by_peer.get(peer, 0) + 1

    def _release(self, peer: str) -> None:
        self._in_use -= 1
        self._by_peer[peer] -= 1
        if not self._by_peer[peer]:
            del self._by_peer[peer]
        self._wake_waiters()

    def _wake_waiters(self) -> None:
        """Grant free permits to waiting peers that are below their limit."""
        while (
            self._in_use < self._limit and (peer := next(filter(self._has_capacity, self._waiters), None)) is not None
        ):
            waiter = next(iter(self._waiters[peer]))
            self._waiters.move_to_end(peer)
            self._remove_waiter(peer, waiter)
            if not waiter.cancelled():
                self._grant(peer)
                waiter.set_result(None)

    def _remove_waiter(self, peer: str, waiter: asyncio.Future[None]) -> None:
        if waiter in self._waiters.get(peer, ()):
            del self._waiters[peer][waiter]
            self._waiter_count -= 1
            if not self._waiters[peer]:
                del self._waiters[peer]
