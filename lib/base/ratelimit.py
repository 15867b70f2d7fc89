"""Client-side rate limiting, bounded concurrency and retry backoff."""

import asyncio
import math
from collections import deque
from collections.abc import Awaitable, Callable, Hashable, Sequence
from dataclasses import dataclass
from typing import Final
from weakref import WeakValueDictionary

from lib.base import system
from lib.base.fairness import next_stage

PRUNE_THRESHOLD: Final = 1024


@dataclass(frozen=True, slots=True)
class Backoff:
    """Exponential backoff: `first_s`, then `base_s` doubling up to `cap_s`. Jitter shortens each delay by up to half."""

    first_s: float
    base_s: float
    cap_s: float

    def delay_s(self, attempt: int) -> float:
        """Return the retry delay, given the number of consecutive earlier failures."""
        max_delay_s = self.first_s if attempt <= 0 else self.base_s * 2.0 ** min(attempt - 1, 60)
        return min(max_delay_s, self.cap_s) * system.uniform(0.5, 1.0)


class TokenBucket:
    """A non-blocking token bucket that starts full. The caller supplies the time."""

    __slots__ = ("_burst", "_rate_per_s", "_tokens", "_updated_at")

    def __init__(self, rate_per_s: float, burst: int, now: float) -> None:
        self._rate_per_s = rate_per_s
        self._burst = burst
        self._tokens = float(burst)
        self._updated_at = now

    def try_acquire(self, now: float) -> bool:
        """Take a token if one is available."""
        self._refill(now)
        if self._tokens < 1.0:
            return False
        self._tokens -= 1.0
        return True

    def delay_s(self, now: float, tokens: int = 1) -> float:
        """Return the time until `tokens` tokens are available."""
        self._refill(now)
        return max(0.0, (tokens - self._tokens) / self._rate_per_s)

    def reserve(self, now: float) -> float:
        """Reserve the next token and return the seconds until it may be used."""
        delay_s = self.delay_s(now)
        self._tokens -= 1.0
        return delay_s

    def drain(self, now: float, duration_s: float) -> None:
        """Remove tokens so that none is available for `duration_s`."""
        self._refill(now)
        self._tokens = min(self._tokens, 1.0 - duration_s * self._rate_per_s)

    def _refill(self, now: float) -> None:
        self._tokens = min(self._burst, self._tokens + (now - self._updated_at) * self._rate_per_s)
        self._updated_at = now


@dataclass(frozen=True, slots=True)
class RateLimitPolicy:
    """Settings of a `RateLimiter`. `pause_s` applies when the server throttles without sending Retry-After."""

    rate_per_s: float
    burst: int = 1
    max_wait_s: float = math.inf
    pause_s: float = 1.0


class WaitTooLongError(Exception):
    """A request would have to wait longer than the policy's `max_wait_s`."""

    def __init__(self, wait_s: float) -> None:
        super().__init__(f"client rate limit exceeded; retry in {wait_s:.1f}s")
        self.wait_s = wait_s


class RateLimiter:
    """A limit on the request rate to one server or account."""

    def __init__(self, policy: RateLimitPolicy, clock: Callable[[], float] = system.monotonic) -> None:
        self._policy = policy
        self._clock = clock
        self._paused_until = -math.inf
        self._bucket = TokenBucket(policy.rate_per_s, policy.burst, clock())
        # After an event loop stall, many reservations fall due together. A sliding window of about a second caps that burst.
        per_window = math.ceil(policy.rate_per_s)
        self._window_s = per_window / policy.rate_per_s
        self._sent: deque[float] = deque(maxlen=per_window + policy.burst - 1)

    @property
    def idle(self) -> bool:
        """Whether the limiter has fully recovered from earlier requests and pauses."""
        now = self._clock()
        sent_recently = bool(self._sent) and now - self._sent[-1] < self._window_s
        return not sent_recently and self._bucket.delay_s(now, self._policy.burst) == 0

    async def acquire(self) -> None:
        """Wait until a request may be sent.

        Raises:
            WaitTooLongError: The next token is more than `max_wait_s` away. It is not consumed.
        """
        while True:
            now = self._clock()
            if (wait_s := self._bucket.delay_s(now)) > self._policy.max_wait_s:
                raise WaitTooLongError(wait_s)
            self._bucket.reserve(now)
            while wait_s > 0 or (wait_s := self._window_delay_s(now)) > 0:
                await asyncio.sleep(wait_s)
                wait_s, now = 0.0, self._clock()
            if now >= self._paused_until:  # otherwise a pause began during the wait and voided the reservation
                self._sent.append(now)
                return

    def pause(self, retry_after_s: float | None) -> float:
        """Suspend all requests after a throttling response. Return the length of the pause, including jitter."""
        now = self._clock()
        pause_s = (retry_after_s or self._policy.pause_s) * system.uniform(1.0, 1.2)
        self._paused_until = max(self._paused_until, now + pause_s)
        self._bucket.drain(now, pause_s)
        return pause_s

    def _window_delay_s(self, now: float) -> float:
        return self._sent[0] + self._window_s - now if len(self._sent) == self._sent.maxlen else 0.0


class KeyedRateLimiter:
    """An independent `RateLimiter` per key. Idle limiters that no caller holds are evicted to bound memory."""

    def __init__(self, policy: RateLimitPolicy, clock: Callable[[], float] = system.monotonic) -> None:
        self.policy = policy
        self._clock = clock
        self._limiters: WeakValueDictionary[Hashable, RateLimiter] = WeakValueDictionary()
        self._retained: set[RateLimiter] = set()

    def for_key(self, key: Hashable) -> RateLimiter:
        """Return the key's limiter, creating it if necessary."""
        limiter = self._limiters.get(key)
        if limiter is None:
            if len(self._retained) >= PRUNE_THRESHOLD:
                self._retained = {each for each in self._retained if not each.idle}
            limiter = self._limiters[key] = RateLimiter(self.policy, self._clock)
        self._retained.add(limiter)
        return limiter

    async def acquire(self, key: Hashable) -> None:
        """Wait until a request may be sent for `key`."""
        await self.for_key(key).acquire()


async def map_concurrently[T, R](work: Callable[[T], Awaitable[R]], items: Sequence[T], limit: int) -> list[R]:
    """Process items with up to `limit` workers and return the results in order.

    An error stops its worker. When all workers have finished, the error of the earliest item is raised.
    """
    remaining = enumerate(items)
    results: dict[int, R] = {}
    errors: dict[int, Exception] = {}

    async def worker() -> None:
        for index, item in remaining:  # Workers share the iterator, so each item is processed once.
            try:
                results[index] = await work(item)
            except Exception as error:  # noqa: BLE001 - raised below
                errors[index] = error
                return
            await next_stage()

    async with asyncio.TaskGroup() as group:
        workers = [group.create_task(worker()) for _ in items[:limit]]
    for each in workers:
        each.result()  # A task group ignores a task that cancels itself, as a fenced write does.
    if errors:
        raise errors[min(errors)]
    return [results[index] for index in range(len(items))]
