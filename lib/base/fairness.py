"""Sharing one event loop between tenants whose work can be expensive."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Hashable, Iterable
from contextlib import asynccontextmanager
from functools import partial
from typing import Final
from weakref import WeakValueDictionary

from lib.base import system

TIME_SLICE_S: Final = 0.01
EXPENSIVE_TURN_S: Final = 0.02
"""The CPU time above which a turn is followed by a rest. Ordinary work stays far below it."""
MAX_REST_S: Final = 2.0


async def next_stage() -> None:
    """Let the other tasks catch up, so that concurrent requests run the following code one after another.

    The code and data of a whole API request exceed the processor's caches, and those of one stage do not. So requests
    that pass each stage together take much less CPU time than the same requests from start to end in a row.
    """
    await asyncio.sleep(0)


class TimeSlice:
    """A share of the event loop for one long computation."""

    def __init__(self) -> None:
        self._ends_at = system.monotonic() + TIME_SLICE_S

    async def yield_if_spent(self) -> bool:
        """Let other tasks run if the slice is used up, and return whether it was. Call this between steps of bounded cost."""
        if system.monotonic() < self._ends_at:
            return False
        await asyncio.sleep(0)
        self._ends_at = system.monotonic() + TIME_SLICE_S
        return True

    async def collect[T](self, results: Iterable[T]) -> list[T]:
        """Return the results of a lazy computation. Other tasks can run after each, so they must not change its inputs."""
        collected = []
        for result in results:
            collected.append(result)
            await self.yield_if_spent()
        return collected


class Turn:
    """A running turn of a FairScheduler."""

    def __init__(self, wait: Callable[[], Awaitable[None]]) -> None:
        self._wait = wait
        self._started_s = system.cpu_time()

    @property
    def cpu_s(self) -> float:
        """The CPU time of the process since the turn began, without its pauses."""
        return system.cpu_time() - self._started_s

    @asynccontextmanager
    async def pause(self) -> AsyncIterator[None]:
        """Leave the turn for a request, so that it is not charged for other tasks. Then wait in line again."""
        paused_s = system.cpu_time()
        try:
            yield
            await self._wait()
        finally:
            self._started_s += system.cpu_time() - paused_s

    async def give_way(self) -> None:
        """Wait in line again. Call this between computations that are each as long as a turn may be."""
        async with self.pause():
            pass


class FairScheduler:
    """Turns on the event loop for many concurrent computations, each of bounded cost.

    - Only one turn starts in an iteration of the loop, so timers and I/O, such as Lease renewal, run between turns.
    - Groups alternate, and so do the members of a group, however many turns each is waiting for.
    - After an expensive turn, its group rests for as long as the turn took. It gets at most about half of the CPU.
    """

    def __init__(self) -> None:
        self._start = asyncio.Lock()
        self._locks: WeakValueDictionary[Hashable, asyncio.Lock] = WeakValueDictionary()
        self._rest_until: dict[Hashable, float] = {}

    @asynccontextmanager
    async def turn(self, group: Hashable, member: Hashable) -> AsyncIterator[Turn]:
        """Wait for a turn, and charge the block's CPU time to `group`. A block that awaits does not hold up others."""
        await self._wait(group, member)
        turn = Turn(partial(self._wait, group, member))
        try:
            yield turn
        finally:
            self._charge(group, turn.cpu_s)

    async def _wait(self, group: Hashable, member: Hashable) -> None:
        # asyncio locks are first come, first served. Each member has one waiter at its group's lock, and each group has
        # one at the start lock, which makes both levels round-robin.
        async with self._lock(group, member), self._lock(group):
            await self._rest(group)
            async with self._start:
                await asyncio.sleep(0)

    def _lock(self, *path: Hashable) -> asyncio.Lock:
        return self._locks.setdefault(path, asyncio.Lock())

    async def _rest(self, group: Hashable) -> None:
        remaining_s = self._rest_until.get(group, 0.0) - asyncio.get_running_loop().time()
        if remaining_s > 0:
            await asyncio.sleep(remaining_s)

    def _charge(self, group: Hashable, cpu_s: float) -> None:
        if cpu_s <= EXPENSIVE_TURN_S:
            return
        now = asyncio.get_running_loop().time()
        self._rest_until = {each: until for each, until in self._rest_until.items() if until > now}
        self._rest_until[group] = now + min(cpu_s, MAX_REST_S)
