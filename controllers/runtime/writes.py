"""Many small writes at a time, but not all at once.

Writes that the API refused: they are not tried again, for a time, unless something about them is different.

Owns that memory. Losing it costs refused requests, never a write: after a while each is tried again.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Coroutine, Hashable, Iterable
from typing import Any, Final, Generic, TypeVar

from kube.errors import Invalid

MAX_CONCURRENT_WRITES: Final = 16


async def run_concurrently(writes: Iterable[Coroutine[Any, Any, None]]) -> None:
    """Run every write, a bounded number at a time; raises the first failure once all have ended."""
    semaphore = asyncio.Semaphore(MAX_CONCURRENT_WRITES)
    pending = tuple(writes)

    async def run(write: Coroutine[Any, Any, None]) -> None:
        async with semaphore:
            await write

    try:
        results = await asyncio.gather(*map(run, pending), return_exceptions=True)
    finally:
        for write in pending:
            write.close()  # those whose turn had not come when it was cancelled
    for result in results:
        if isinstance(result, BaseException):
            raise result


K = TypeVar("K", bound=Hashable)

REJECTION_TTL_S: Final = 300.0
MIN_RETRY_S: Final = 1.0


class RejectionCache(Generic[K]):
    """The newest refusal by key; `ground` is all that a write and its refusal depend on, as values that can be compared."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._entries: dict[K, tuple[object, Invalid, float]] = {}

    def get(self, key: K, cache_key: Callable[[], object]) -> Invalid | None:
        """Return why the write would be refused, None when that is not known; the ground is asked for where there is a refusal."""
        cached = self._entries.get(key)
        if cached is None:
            return None
        before, error, expires_at = cached
        if self._clock() < expires_at and before == cache_key():
            return error.with_traceback(None)  # it would keep the frames of every raise, and add those of the next
        del self._entries[key]
        return None

    def remaining_s(self, key: K) -> float | None:
        """Return in how many seconds a refused write is tried again at the latest, None when none is remembered; never 0."""
        cached = self._entries.get(key)
        return max(cached[2] - self._clock(), MIN_RETRY_S) if cached is not None else None

    def record(self, key: K, cache_key: object, error: Invalid) -> None:
        """Remember a refusal, and forget those that are old."""
        now = self._clock()
        self._entries = {value: cached for value, cached in self._entries.items() if now < cached[2]}
        self._entries[key] = cache_key, error, now + REJECTION_TTL_S
