"""Poll for conditions that cannot be watched, such as another process becoming ready.

The simulator replaces `time` here, so a simulated test waits in virtual time.
"""

import asyncio
import inspect
import ssl
import time
import urllib.error
import urllib.request
from collections.abc import Callable

TIMEOUT_S = 60.0
POLL_INTERVAL_S = 0.02
MAX_INTERVAL_S = 0.25
"""The interval grows to this value, because a check can be a whole command."""
REQUEST_TIMEOUT_S = 30.0
ASYNC_INTERVAL_S, MAX_ASYNC_INTERVAL_S = 0.005, 0.05


def poll_until(
    predicate: Callable[[], object], what: str, limit_s: float = TIMEOUT_S, interval_s: float = POLL_INTERVAL_S
) -> None:
    """Poll until the predicate is true. Raise AssertionError on timeout."""
    deadline = time.monotonic() + limit_s
    while not predicate():
        assert time.monotonic() < deadline, f"timed out after {limit_s:g} s waiting for {what}"
        time.sleep(interval_s)
        interval_s = max(interval_s, min(1.5 * interval_s, MAX_INTERVAL_S))


async def wait_until(condition: Callable[[], object], what: str = "a condition", limit_s: float = TIMEOUT_S) -> None:
    """Poll on the event loop until a synchronous or asynchronous condition is true. Raise AssertionError on timeout."""
    interval_s = ASYNC_INTERVAL_S
    try:
        async with asyncio.timeout(limit_s):
            while not await _evaluate(condition):
                await asyncio.sleep(interval_s)
                interval_s = min(1.5 * interval_s, MAX_ASYNC_INTERVAL_S)
    except TimeoutError as error:
        raise AssertionError(f"timed out after {limit_s:g} s waiting for {what}") from error


async def _evaluate(condition: Callable[[], object]) -> object:
    result = condition()
    return await result if inspect.isawaitable(result) else result


def responds(request: str | urllib.request.Request, context: ssl.SSLContext | None = None) -> bool:
    """Return whether an HTTP request succeeds."""
    try:
        with urllib.request.urlopen(request, timeout=REQUEST_TIMEOUT_S, context=context):
            return True
    except urllib.error.HTTPError as error:
        error.close()  # It is a response too, and Python warns about one that is left open.
    except OSError:
        pass
    return False


def eventually(check: Callable[[], object]) -> None:
    """Poll until `check` raises no AssertionError. On timeout, its own failure says what is missing."""
    failures: list[AssertionError] = []

    def passes() -> bool:
        try:
            check()
        except AssertionError as error:
            failures[:] = [error]
            return False
        return True

    try:
        poll_until(passes, "a check to pass")
    except AssertionError as timeout:
        raise failures[0] from timeout
