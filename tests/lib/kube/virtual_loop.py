"""An event loop with virtual time and real sockets.

The clock jumps to the next timer when no callback or socket is ready. It does not wait for other threads,
so tests that use threads need a regular loop.
"""

import asyncio
import selectors
from collections.abc import Callable

_IDLE_POLL_S = 0.001


class _VirtualTimeSelector(selectors.DefaultSelector):
    def __init__(self) -> None:
        super().__init__()
        self.jump: Callable[[float], None] = lambda _: None

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        if timeout is None or timeout <= 0:
            return super().select(timeout)
        events = super().select(min(timeout, _IDLE_POLL_S))
        if not events:
            self.jump(timeout)
        return events


class VirtualTimeLoop(asyncio.SelectorEventLoop):
    """An event loop whose virtual clock starts at a non-zero time, like a real monotonic clock."""

    def __init__(self) -> None:
        selector = _VirtualTimeSelector()
        selector.jump = self._jump
        self._now = 5000.0
        super().__init__(selector)

    def time(self) -> float:
        return self._now

    async def shutdown_default_executor(self, timeout: float | None = None) -> None:
        """Wait for the threads without a timeout, which the clock would jump past."""
        await super().shutdown_default_executor()

    def _jump(self, seconds: float) -> None:
        self._now += seconds


async def eventually(condition: Callable[[], object], timeout_s: float = 120.0) -> None:
    """Poll until the condition is true, or fail after `timeout_s` of loop time."""
    loop = asyncio.get_running_loop()
    deadline = loop.time() + timeout_s
    pause_s = 0.001
    while not condition():
        if loop.time() > deadline:
            raise AssertionError("timed out waiting for the condition")
        await asyncio.sleep(pause_s)
        pause_s = min(1.5 * pause_s, 1.0)
