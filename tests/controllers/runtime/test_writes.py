"""Tests for run_concurrently."""

import asyncio
import inspect

from controllers.runtime.writes import MAX_CONCURRENT_WRITES, run_concurrently


async def test_cancellation_closes_unstarted_writes() -> None:
    begun = 0
    busy = asyncio.Event()

    async def write() -> None:
        nonlocal begun
        begun += 1
        if begun == MAX_CONCURRENT_WRITES:
            busy.set()
        await asyncio.Event().wait()

    writes = [write() for _ in range(2 * MAX_CONCURRENT_WRITES)]
    task = asyncio.create_task(run_concurrently(writes))
    await busy.wait()
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)
    assert task.cancelled()
    assert begun == MAX_CONCURRENT_WRITES
    assert {inspect.getcoroutinestate(each) for each in writes} == {inspect.CORO_CLOSED}
