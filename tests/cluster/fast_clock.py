"""Run `dns-api` with clocks and timeouts 20 times faster, so that an hour passes in three minutes."""

import asyncio
import selectors
import time
from collections.abc import Coroutine
from typing import Any, Final

from lib.base import event_loop, system

SPEED: Final = 20

_monotonic = time.monotonic
_BEGIN: Final = time.time()


class FastSelector(selectors.DefaultSelector):
    """A selector that divides timeouts by SPEED."""

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        return super().select(timeout if timeout is None or timeout <= 0 else timeout / SPEED)


def fast_monotonic() -> float:
    return _monotonic() * SPEED


def fast_time() -> float:
    return _BEGIN + (time.time() - _BEGIN) * SPEED


class FastSystem(system.System):
    """The clocks that product code reads. They must agree with the event loop's."""

    def __init__(self) -> None:
        super().__init__()
        self.time = fast_time
        self.monotonic = fast_monotonic

    def boot_time(self) -> float:
        return super().boot_time() * SPEED


def run(main: Coroutine[Any, Any, object]) -> None:
    """Replace `run_event_loop`, because uvloop's clock cannot be patched."""
    with asyncio.Runner(loop_factory=lambda: asyncio.SelectorEventLoop(FastSelector())) as runner:
        runner.run(main)


if __name__ == "__main__":
    time.monotonic = fast_monotonic  # The event loop reads this one.
    event_loop.run_event_loop = run  # type: ignore[assignment]  # The replacement has a narrower signature.
    from dns_api.cli.main import main

    with system.replaced_by(FastSystem()):
        main()
