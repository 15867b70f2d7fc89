"""How often one account's API may be called, and when it may be called again.

Owns a token bucket, kept as the time at which it will be full again, and the pause that the API asks for, for each account. Never
retries anything itself.
"""

from __future__ import annotations

import asyncio
import random
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from controllers.providers.cloudflare.errors import RateLimitedError

RATE_PER_S: Final = 3.5
BURST: Final = 150
"""Cloudflare lets a token have 1200 requests in five minutes; a little is left for people and other programs."""
MAX_WAIT_S: Final = 5.0
DEFAULT_PAUSE_S: Final = 10.0
"""Pause after a refusal that does not say how long."""


@dataclass(frozen=True, slots=True)
class RateLimitPolicy:
    """Bounds of one account's calls."""

    rate_per_s: float = RATE_PER_S
    burst: int = BURST
    max_wait_s: float = MAX_WAIT_S
    pause_s: float = DEFAULT_PAUSE_S


class AccountRateLimiter:
    """One account's turn-taking."""

    def __init__(self, policy: RateLimitPolicy, clock: Callable[[], float] = time.monotonic) -> None:
        self._policy = policy
        self._clock = clock
        self._full_at = clock()
        self._paused_until = self._full_at

    async def acquire(self) -> None:
        """Wait for a turn. Raises TurnError when it would come late; the turn is not taken then."""
        now, token_s = self._clock(), 1.0 / self._policy.rate_per_s
        empty_s = self._full_at + token_s - now - self._policy.burst * token_s
        wait_s = max(self._paused_until - now, empty_s, 0.0)
        if wait_s > self._policy.max_wait_s:
            raise RateLimitedError("Cloudflare API takes no further request yet", retry_after_s=wait_s)
        self._full_at = max(self._full_at, now) + token_s
        if wait_s > 0:
            await asyncio.sleep(wait_s)

    def pause(self, retry_after_s: float) -> float:
        """Note that the API asked for a pause; returns it with what keeps many waiters apart."""
        pause_s = (retry_after_s or self._policy.pause_s) * random.uniform(1.0, 1.2)
        self._paused_until = max(self._paused_until, self._clock() + pause_s)
        return pause_s


class AccountRateLimiters:
    """The pace of each account; accounts are few and live long."""

    def __init__(self, policy: RateLimitPolicy, clock: Callable[[], float] = time.monotonic) -> None:
        self._policy = policy
        self._clock = clock
        self._limiters: dict[str, AccountRateLimiter] = {}

    def for_account(self, account: str) -> AccountRateLimiter:
        """Return the pace of an account, or of whatever else limits calls."""
        limiter = self._limiters.get(account)
        if limiter is None:
            limiter = self._limiters[account] = AccountRateLimiter(self._policy, self._clock)
        return limiter
