"""Repeat a request when the API server asks the client to come back later."""

import asyncio
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from http import HTTPStatus
from typing import Final

from lib.kube.errors import RetryableError, TooManyRequests

MAX_RETRIES: Final = 10
"""The same as in client-go."""
MAX_TOTAL_WAIT_S: Final = 60.0

_ENABLED: ContextVar[bool] = ContextVar("retries_enabled", default=True)


@contextmanager
def without_retries() -> Iterator[None]:
    """Let the throttled requests of this block fail at once, for a caller that has its own schedule."""
    token = _ENABLED.set(False)
    try:
        yield
    finally:
        _ENABLED.reset(token)


async def retry_throttled[T](method: str, send: Callable[[], Awaitable[T]]) -> T:
    """Call `send` until it is not throttled, waiting for each Retry-After. Beyond the limits, raise its last error."""
    waited_s = 0.0
    for _ in range(MAX_RETRIES if _ENABLED.get() else 0):
        try:
            return await send()
        except RetryableError as error:
            wait_s = _find_wait_s(method, error)
            if wait_s is None or waited_s + wait_s > MAX_TOTAL_WAIT_S:
                raise
        await asyncio.sleep(wait_s)
        waited_s += wait_s
    return await send()


def _find_wait_s(method: str, error: RetryableError) -> float | None:
    # Only a 429 shows that a write had no effect.
    is_postponed_read = method == "GET" and error.code == HTTPStatus.SERVICE_UNAVAILABLE
    return error.retry_after_s if isinstance(error, TooManyRequests) or is_postponed_read else None
