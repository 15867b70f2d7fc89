"""How often each AWS account is asked: one line per account, shared by everything that asks it.

Owns the waiting before a request. Never sends one.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

DEFAULT_PAUSE_S: Final = 1.0


class AccountRateLimiter:
    """Spaces requests evenly; after the service has complained, nobody asks before the time that it named.

    Whoever waits does so in line, and takes a turn only when it has come: what is held back goes evenly, too.
    """

    def __init__(self, requests_per_s: float, clock: Callable[[], float]) -> None:
        self._interval_s = 1.0 / requests_per_s
        self._clock = clock
        self._ready_at = clock()
        self._lock = asyncio.Lock()

    async def acquire(self) -> None:
        """Wait until the next request may be sent."""
        async with self._lock:
            while (wait_s := self._ready_at - self._clock()) > 0:  # noqa: ASYNC110 - a complaint lengthens it meanwhile
                await asyncio.sleep(wait_s)
            self._ready_at = self._clock() + self._interval_s

    def pause(self, retry_after_s: float | None) -> None:
        """Note that the service asks for less."""
        self._ready_at = max(self._ready_at, self._clock() + (retry_after_s or DEFAULT_PAUSE_S))


class AccountRateLimiters:
    """The throttle of each account."""

    def __init__(self, requests_per_s: float, clock: Callable[[], float]) -> None:
        self._requests_per_s = requests_per_s
        self._clock = clock
        self._limiters: dict[str, AccountRateLimiter] = {}

    def for_account(self, account: str) -> AccountRateLimiter:
        """Return the throttle of an account."""
        if account not in self._limiters:
            self._limiters[account] = AccountRateLimiter(self._requests_per_s, self._clock)
        return self._limiters[account]
