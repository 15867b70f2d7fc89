"""Helpers that keep CPU-heavy requests from blocking the event loop."""

import asyncio
from collections.abc import Callable, Iterable, Iterator
from typing import Final

from lib.base.fairness import next_stage

MAX_BATCH_ITEMS: Final = 50
MAX_BATCH_BYTES: Final = 128 * 1024
MAX_INLINE_BYTES: Final = 8 * 1024
"""Objects up to this size take at most a few milliseconds, so they are processed on the event loop."""
MAX_TRUSTED_INLINE_BYTES: Final = 32 * 1024
"""The limit for the owner and the controllers. It includes a usual ZoneUnit, which costs more in a thread."""


class SerialExecutor:
    """An executor that runs one job at a time, because more threads would starve the event loop of the GIL."""

    def __init__(self, max_inline_bytes: int = MAX_INLINE_BYTES) -> None:
        self._max_inline_bytes = max_inline_bytes
        self._lock = asyncio.Lock()

    async def run[Result](self, size_bytes: int, work: Callable[[], Result]) -> Result:
        """Run `work` inline if `size_bytes` is small, otherwise in a thread. `work` must be thread-safe."""
        await next_stage()
        return work() if size_bytes <= self._max_inline_bytes else await self.run_in_thread(work)

    async def run_in_thread[Result](self, work: Callable[[], Result]) -> Result:
        """Run `work` in a thread once earlier jobs have finished."""
        async with self._lock:
            return await asyncio.to_thread(work)


def split_batches[Item](items: Iterable[Item], size_of: Callable[[Item], int]) -> Iterator[list[Item]]:
    """Split items into ordered batches limited by count and size. `size_of` returns bytes."""
    batch: list[Item] = []
    size_bytes = 0
    for item in items:
        if batch and (len(batch) == MAX_BATCH_ITEMS or size_bytes + size_of(item) > MAX_BATCH_BYTES):
            yield batch
            batch, size_bytes = [], 0
        batch.append(item)
        size_bytes += size_of(item)
    if batch:
        yield batch
