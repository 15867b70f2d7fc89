"""Repetition of a throttled request.

A sync takes many requests. If each throttled request ended the sync, a sync in a busy account would rarely finish.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final, TypeVar

from controllers.providers.shared.lifecycle.errors import ProviderError

MAX_ATTEMPTS: Final = 5
MAX_WAIT_S: Final = 15.0
"""A longer wait would occupy a worker that other accounts need, and make the earlier reads of the sync stale."""

T = TypeVar("T")


async def repeat_throttled(send: Callable[[], Awaitable[T]], is_throttled: Callable[[ProviderError], bool]) -> T:
    """Send one request, and send it again while it is throttled. Raises the last ProviderError.

    A client calls this in the one method that all requests pass, because nested calls would multiply the attempts.
    """
    for _ in range(MAX_ATTEMPTS - 1):
        try:
            return await send()
        except ProviderError as error:
            # A write with an unknown outcome may have been applied, and a read that timed out may take as long again.
            if error.outcome_unknown:
                raise
            if not is_throttled(error) or error.retry_after_s > MAX_WAIT_S:
                raise
            await asyncio.sleep(error.retry_after_s)
    return await send()
