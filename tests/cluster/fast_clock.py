"""Run `dns-api` with clocks and timeouts 20 times faster, so that an hour passes in three minutes."""

from __future__ import annotations

import asyncio
import selectors
import time
from collections.abc import Coroutine
from datetime import UTC, datetime
from typing import Any, Final

import uvloop

import kube.timestamp

SPEED: Final = 20

_monotonic = time.monotonic
_BEGIN: Final = datetime.now(UTC)


class FastSelector(selectors.DefaultSelector):
    """A selector that divides timeouts by SPEED."""

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        return super().select(timeout if timeout is None or timeout <= 0 else timeout / SPEED)


def fast_monotonic() -> float:
    return _monotonic() * SPEED


def fast_now() -> datetime:
    return _BEGIN + (datetime.now(UTC) - _BEGIN) * SPEED


def run(main: Coroutine[Any, Any, object]) -> None:
    """Replace `uvloop.run`, whose clock cannot be patched."""
    with asyncio.Runner(loop_factory=lambda: asyncio.SelectorEventLoop(FastSelector())) as runner:
        runner.run(main)


if __name__ == "__main__":
    # Patch before importing modules that bind these as default arguments.
    time.monotonic = fast_monotonic
    kube.timestamp.utc_now = fast_now
    uvloop.run = run  # type: ignore[assignment]  # The replacement has a narrower signature.
    from cli.main import main

    main()
