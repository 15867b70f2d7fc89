"""Long work on the event loop in short turns, and in a thread what cannot be cut up.

Owns how long one request may keep all others waiting. Never knows what the work is.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Final, TypeVar

TIME_SLICE_S: Final = 0.005
MAX_BATCH_ITEMS: Final = 50
MAX_BATCH_BYTES: Final = 128 * 1024
MAX_INLINE_BYTES: Final = 8 * 1024
"""What is decided about an object of this size takes a few milliseconds at most."""

Item = TypeVar("Item")
Result = TypeVar("Result")


class TimeSlice:
    """The time that a piece of work has before it lets others go on; it begins when it is made."""

    def __init__(self) -> None:
        self._deadline_s = time.monotonic() + TIME_SLICE_S

    async def yield_if_expired(self) -> None:
        """Let others go on when the time is over; then a new turn begins."""
        if time.monotonic() >= self._deadline_s:
            await asyncio.sleep(0)
            self._deadline_s = time.monotonic() + TIME_SLICE_S


class SerialExecutor:
    """Work in a thread, one piece at a time: more threads would keep the event loop from the interpreter for longer."""

    def __init__(self) -> None:
        self._lock = asyncio.Lock()

    async def run(self, size_bytes: int, work: Callable[[], Result]) -> Result:
        """Do the work on an object of `size_bytes`: at once when it is small, else beside the event loop.

        `work` must not read what others change meanwhile.
        """
        return work() if size_bytes <= MAX_INLINE_BYTES else await self.run_in_thread(work)

    async def run_in_thread(self, work: Callable[[], Result]) -> Result:
        """Do work that may take long, whatever the size of its object, beside the event loop; the same holds for it."""
        async with self._lock:
            return await asyncio.to_thread(work)


def split_batches(items: Iterable[Item], size_of: Callable[[Item], int]) -> Iterator[list[Item]]:
    """The items in their order, in parts that take a few milliseconds each; `size_of` gives bytes."""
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
