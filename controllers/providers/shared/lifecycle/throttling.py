"""Retry a request that the DNS service has throttled, without ending the reconcile.

Syncing a zone takes many requests. If each throttled request ended the sync, a sync in a busy account would rarely
finish.
"""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final

from controllers.providers.shared.lifecycle.errors import ProviderError

MAX_ATTEMPTS: Final = 5
MAX_WAIT_S: Final = 15.0
"""The longest delay after which a throttled request is retried within the same reconcile.

A longer wait would occupy a worker that other accounts need, and the records that the reconcile has already read would
go stale.
"""


async def repeat_throttled[T](send: Callable[[], Awaitable[T]], is_throttled: Callable[[ProviderError], bool]) -> T:
    """Send one request, and send it again while it is throttled, up to `MAX_ATTEMPTS`. Raises the last ProviderError.

    A client should call this only in the one method that sends all its requests. Nested calls would multiply the
    attempts.
    """
    for _ in range(MAX_ATTEMPTS - 1):
        try:
            return await send()
        except ProviderError as error:
            # Never repeat a request whose outcome is unknown. A write may already have been applied, and a read that
            # timed out may take just as long again.
            if error.outcome_unknown:
                raise
            if not is_throttled(error) or error.retry_after_s > MAX_WAIT_S:
                raise
            await asyncio.sleep(error.retry_after_s)
    return await send()
