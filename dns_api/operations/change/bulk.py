"""The one loop that writes many objects, so that every operation has the same concurrency and reports its progress."""

from collections.abc import Awaitable, Callable, Sequence
from contextlib import nullcontext
from typing import Final

from dns_api.operations.output.progress import ProgressCallback
from lib.base.ratelimit import map_concurrently
from lib.kube.batch import batching

MAX_CONCURRENT_WRITES: Final = 64
"""The size of a batch. On Kubernetes, the client sends at most half of these to one namespace at a time."""


class BulkWriter:
    """A writer for one phase of an operation, such as the deletions of a rollback.

    It reports each finished item as one of `total`, under a `description` such as "record sets deleted". A phase whose
    items must keep an order can call `write` once for each group of them.
    """

    def __init__(self, description: str, total: int, on_progress: ProgressCallback) -> None:
        self._description, self._total, self._on_progress = description, total, on_progress
        self._done = 0

    async def write[Item, Result](
        self, work: Callable[[Item], Awaitable[Result]], items: Sequence[Item]
    ) -> list[Result]:
        """Call `work` for several items at a time. Results and errors are as for `map_concurrently`."""

        async def write_one(item: Item) -> Result:
            result = await work(item)
            self._done += 1
            self._on_progress(self._description, self._done, self._total)
            return result

        return await send_all(write_one, items)


async def send_all[Item, Result](work: Callable[[Item], Awaitable[Result]], items: Sequence[Item]) -> list[Result]:
    """Call `work` for several items at a time, whose writes share requests if the API server accepts batches."""
    with batching() if len(items) > 1 else nullcontext():
        return await map_concurrently(work, items, MAX_CONCURRENT_WRITES)


async def write_all[Item, Result](
    work: Callable[[Item], Awaitable[Result]], items: Sequence[Item], description: str, on_progress: ProgressCallback
) -> list[Result]:
    """Write the items of a phase in any order, and return the results in the order of `items`."""
    return await BulkWriter(description, len(items), on_progress).write(work, items)
