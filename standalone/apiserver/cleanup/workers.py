"""Concurrency and error handling shared by the cleanup controllers."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence

from standalone.status import ApiError
from standalone.store.errors import StoreError
from standalone.store.record import Record

RETRYABLE_ERRORS = (ApiError, StoreError)
MAX_CONCURRENT_DELETES = 32


async def run_concurrently(records: Sequence[Record], work: Callable[[Record], Awaitable[None]]) -> None:
    """Process records concurrently so that writes share commits. Errors are raised after all workers finish."""
    remaining = iter(records)

    async def worker() -> None:
        for record in remaining:  # Workers share the iterator, so each record is processed once.
            await work(record)

    results = await asyncio.gather(
        *(worker() for _ in range(min(MAX_CONCURRENT_DELETES, len(records)))), return_exceptions=True
    )
    for failure in results:
        if failure is not None:
            raise failure
