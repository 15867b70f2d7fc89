"""Tests for FairSemaphore."""

import asyncio
import random

import pytest

from controllers.probe.client import FairSemaphore


async def run_pending_tasks() -> None:
    for _ in range(10):
        await asyncio.sleep(0)


async def test_next_permit_goes_to_key_with_fewest() -> None:
    semaphore, got, go = FairSemaphore(4), list[str](), asyncio.Semaphore(0)

    async def hold(key: str) -> None:
        async with semaphore.acquire(key):
            got.append(key)
            await go.acquire()

    crowd = [asyncio.create_task(hold("crowd")) for _ in range(40)]
    await run_pending_tasks()
    others = [asyncio.create_task(hold(each)) for each in ("one", "two")]
    await run_pending_tasks()
    assert got == ["crowd"] * 4
    for _ in range(2):
        go.release()
    await run_pending_tasks()
    assert got[4:] == ["one", "two"]
    for _ in range(60):
        go.release()
    await asyncio.gather(*crowd, *others)
    assert len(got) == 42


async def test_reserved_permits_go_to_keys_with_none() -> None:
    semaphore, got, go = FairSemaphore(8, reserved=3), list[str](), asyncio.Semaphore(0)

    async def hold(key: str) -> None:
        async with semaphore.acquire(key):
            got.append(key)
            await go.acquire()

    crowds = [asyncio.create_task(hold(each)) for each in ("this crowd", "that crowd") * 20]
    await run_pending_tasks()
    assert len(got) == 5
    others = [asyncio.create_task(hold(each)) for each in ("one", "two", "three", "one")]
    await run_pending_tasks()
    assert got[5:] == ["one", "two", "three"]
    for _ in range(60):
        go.release()
    await asyncio.gather(*crowds, *others)
    assert len(got) == 44


@pytest.mark.parametrize("seed", range(20))
async def test_cancellation_neither_leaks_nor_duplicates_permits(seed: int) -> None:
    rng, semaphore, held, peak = random.Random(seed), FairSemaphore(3, reserved=seed % 2), 0, 0

    async def hold(key: int) -> None:
        nonlocal held, peak
        async with semaphore.acquire(key):
            held += 1
            peak = max(peak, held)
            try:
                for _ in range(rng.randrange(4)):
                    await asyncio.sleep(0)
            finally:
                held -= 1

    tasks = [asyncio.create_task(hold(number % 5)) for number in range(60)]
    while not all(each.done() for each in tasks):
        rng.choice(tasks).cancel()
        await asyncio.sleep(0)
    await asyncio.gather(*tasks, return_exceptions=True)
    assert (held, peak) == (0, 3)
    async with semaphore.acquire("a"), semaphore.acquire("b"), semaphore.acquire("c"):
        late = asyncio.create_task(hold(0))
        await run_pending_tasks()
        assert not late.done()
    await late
