import asyncio
import weakref
from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from lib.base.ratelimit import (
    PRUNE_THRESHOLD,
    KeyedRateLimiter,
    RateLimiter,
    RateLimitPolicy,
    TokenBucket,
    WaitTooLongError,
    map_concurrently,
)
from tests.simulator.world import STEP_S, active_world


def test_bucket_allows_a_burst_then_limits_the_rate() -> None:
    bucket = TokenBucket(2.0, 3, now=0.0)
    assert [bucket.try_acquire(0.0) for _ in range(4)] == [True, True, True, False]
    assert [bucket.try_acquire(moment) for moment in (0.4, 0.5, 0.9, 1.0)] == [False, True, False, True]
    assert [bucket.try_acquire(1000.0) for _ in range(4)] == [True, True, True, False]


def test_reservations_are_evenly_spaced() -> None:
    bucket = TokenBucket(2.0, 1, now=0.0)
    assert [bucket.reserve(0.0) for _ in range(3)] == [0.0, 0.5, 1.0]
    assert bucket.reserve(10.0) == 0.0


@given(st.lists(st.floats(0, 10), max_size=50), st.floats(0.1, 10), st.integers(1, 5))
def test_bucket_never_exceeds_burst_plus_rate(moments: list[float], rate_per_s: float, burst: int) -> None:
    bucket = TokenBucket(rate_per_s, burst, now=0.0)
    acquired = sum(bucket.try_acquire(moment) for moment in sorted(moments))
    assert acquired <= burst + rate_per_s * 10 + 1e-6


def now() -> float:
    return asyncio.get_running_loop().time()


async def send_times(limiter: RateLimiter, requests: int) -> list[float]:
    start = now()

    async def send() -> float:
        await limiter.acquire()
        return now() - start

    return sorted(await asyncio.gather(*(send() for _ in range(requests))))


@pytest.mark.parametrize(("rate", "burst"), [(5.0, 1), (2.5, 1), (0.5, 1), (3.5, 10)])
async def test_requests_are_evenly_spaced_after_the_burst(rate: float, burst: int) -> None:
    times = await send_times(RateLimiter(RateLimitPolicy(rate, burst), now), 21)
    assert times == pytest.approx([max(0, index + 1 - burst) / rate for index in range(21)], abs=0.01)


@pytest.mark.parametrize(("retry_after_s", "pause_s"), [(10.0, 10.0), (None, 1.0)])
async def test_pause_delays_waiting_requests_and_keeps_them_spaced(retry_after_s: float | None, pause_s: float) -> None:
    limiter = RateLimiter(RateLimitPolicy(5.0), now)
    asyncio.get_running_loop().call_later(0.1, limiter.pause, retry_after_s)
    times = await send_times(limiter, 21)
    assert times[1] >= pause_s
    assert times[-1] <= 1.2 * pause_s + 4.5
    assert all(later - earlier >= 0.19 for earlier, later in pairwise(times))


async def test_rate_holds_after_an_event_loop_stall() -> None:
    world = active_world()
    assert world is not None
    asyncio.get_running_loop().call_later(0.4, world.suspend, 0.9)
    times = await send_times(RateLimiter(RateLimitPolicy(20.0), now), 40)
    assert max(sum(start <= each < start + 0.99 for each in times) for start in times) == 20


async def test_exceeding_max_wait_raises_without_consuming_a_token() -> None:
    limiter = RateLimiter(RateLimitPolicy(1.0, burst=3, max_wait_s=0.5), now)
    await send_times(limiter, 3)
    for _ in range(2):
        with pytest.raises(WaitTooLongError) as raised:
            await limiter.acquire()
        assert raised.value.wait_s == pytest.approx(1.0, abs=3 * STEP_S)


async def test_keys_are_limited_independently() -> None:
    limiters, start = KeyedRateLimiter(RateLimitPolicy(1.0), now), now()
    for key in "abca":
        await limiters.acquire(key)
    assert now() - start == pytest.approx(1.0, abs=3 * STEP_S)


async def test_only_idle_unreferenced_limiters_are_evicted() -> None:
    limiters = KeyedRateLimiter(RateLimitPolicy(1.0), now)
    referenced, idle = limiters.for_key("referenced"), weakref.ref(limiters.for_key("idle"))
    limiters.for_key("paused").pause(60.0)
    for key in range(PRUNE_THRESHOLD):
        await limiters.acquire(key)
    assert idle() is None
    assert limiters.for_key("referenced") is referenced
    assert not any(limiters.for_key(key).idle for key in ("paused", *range(PRUNE_THRESHOLD)))


async def test_map_concurrently_passes_on_the_cancellation_of_a_fenced_write() -> None:
    async def fenced(_: int) -> None:
        raise asyncio.CancelledError

    with pytest.raises(asyncio.CancelledError):
        await map_concurrently(fenced, [1], 2)
