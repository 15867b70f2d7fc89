"""One API request on behalf of many concurrent updates."""

import asyncio
from collections.abc import Awaitable, Callable


class SharedCall[T]:
    """Calls that run one at a time. Callers share the next one, so nobody gets a result that is older than its request."""

    def __init__(self) -> None:
        self._lock = asyncio.Lock()
        self._next: asyncio.Task[T] | None = None

    async def run(self, call: Callable[[], Awaitable[T]]) -> T:
        """Return the result of `call`, or of another caller's equivalent. It finishes even if this caller is cancelled."""
        if self._next is None:
            self._next = asyncio.create_task(self._run_next(call))
        return await asyncio.shield(self._next)

    async def _run_next(self, call: Callable[[], Awaitable[T]]) -> T:
        async with self._lock:
            self._next = None
            return await call()
