"""Repetition of a throttled page. A listing that started again each time might never reach its end."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final, TypeVar

from controllers.providers.shared.lifecycle.errors import ProviderError

MAX_PAGE_ATTEMPTS: Final = 5
MAX_PAGE_WAIT_S: Final = 15.0
"""A longer wait would occupy a worker that other accounts need, and make the earlier pages stale."""

T = TypeVar("T")


async def repeat_throttled(read_page: Callable[[], Awaitable[T]], throttled: type[ProviderError]) -> T:
    """Read a page, and read it again after an error of type `throttled`. Raises the last ProviderError."""
    for _ in range(MAX_PAGE_ATTEMPTS - 1):
        try:
            return await read_page()
        except throttled as error:
            # A request that timed out or failed at the server was not throttled, and may take as long again.
            if error.outcome_unknown or error.retry_after_s > MAX_PAGE_WAIT_S:
                raise
            await asyncio.sleep(error.retry_after_s)
    return await read_page()
