"""Poll for conditions that cannot be watched, such as another process becoming ready."""

from __future__ import annotations

import time
from collections.abc import Callable

TIMEOUT_S = 60.0
POLL_INTERVAL_S = 0.02


def poll_until(
    predicate: Callable[[], bool], what: str, limit_s: float = TIMEOUT_S, interval_s: float = POLL_INTERVAL_S
) -> None:
    """Poll until the predicate is true. Raise AssertionError on timeout."""
    deadline = time.monotonic() + limit_s
    while not predicate():
        assert time.monotonic() < deadline, f"timed out after {limit_s:g} s waiting for {what}"
        time.sleep(interval_s)
