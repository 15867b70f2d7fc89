import asyncio
from collections import Counter

import pytest
import uvloop
from hypothesis import given
from hypothesis import strategies as st

from lib.base.ratelimit import Backoff
from lib.kube.workqueue import WorkerPool, WorkQueue
from tests.lib.kube.virtual_loop import VirtualTimeLoop


def now() -> float:
    return asyncio.get_running_loop().time()


async def drain(queue: WorkQueue[str], within_s: float = 0.0) -> list[str]:
    """Process keys until the queue has been empty for `within_s`."""
    dequeued: list[str] = []
    while True:
        try:
            async with asyncio.timeout(within_s):
                key = await queue.get()
        except TimeoutError:
            return dequeued
        queue.done(key)
        dequeued.append(key)


async def test_queue_is_fifo_and_deduplicates() -> None:
    queue: WorkQueue[str] = WorkQueue()
    for key in "abcab":
        queue.add(key)
    assert len(queue) == 3
    assert await drain(queue) == ["a", "b", "c"]
    assert queue.idle


async def test_key_added_during_processing_is_requeued_after_done() -> None:
    queue: WorkQueue[str] = WorkQueue()
    queue.add("a")
    assert await queue.get() == "a"
    assert not queue.idle
    queue.add("a")
    queue.add("a")
    queue.add("b")
    assert len(queue) == 2
    assert await drain(queue) == ["b"]
    queue.done("a")
    assert await drain(queue) == ["a"]
    assert await drain(queue) == []


async def test_add_wakes_a_blocked_get() -> None:
    queue: WorkQueue[str] = WorkQueue()
    getter = asyncio.create_task(queue.get())
    await asyncio.sleep(1)
    queue.add("a")
    assert await getter == "a"


async def test_cancelled_get_does_not_lose_a_key() -> None:
    queue: WorkQueue[str] = WorkQueue()
    getters = [asyncio.create_task(queue.get()) for _ in range(2)]
    await asyncio.sleep(0)
    queue.add("a")
    getters[0].cancel()
    await asyncio.wait(getters, return_when=asyncio.ALL_COMPLETED)
    assert getters[1].result() == "a"


async def test_add_after_delays_the_key() -> None:
    queue: WorkQueue[str] = WorkQueue()
    start = now()
    queue.add_after("late", 60)
    queue.add_after("soon", 5)
    queue.add_after("now", 0)
    assert len(queue._due) == 2
    assert await queue.get() == "now"
    assert await queue.get() == "soon"
    assert 5 <= now() - start < 5.1
    assert await queue.get() == "late"
    assert 60 <= now() - start < 60.1


async def test_earliest_delay_wins() -> None:
    queue: WorkQueue[str] = WorkQueue()
    start = now()
    for delay_s in (30, 10, 20):
        queue.add_after("a", delay_s)
    assert len(queue._due) == 1
    assert await drain(queue, 100) == ["a"]
    assert now() - start < 10 + 100.1


async def test_add_does_not_cancel_a_delayed_add() -> None:
    queue: WorkQueue[str] = WorkQueue()
    queue.add_after("a", 30)
    queue.add("a")
    assert await drain(queue, 29) == ["a"]
    assert await drain(queue, 2) == ["a"]


async def test_delay_expiring_during_processing_requeues_the_key() -> None:
    queue: WorkQueue[str] = WorkQueue()
    queue.add("a")
    await queue.get()
    queue.add_after("a", 1)
    await asyncio.sleep(2)
    assert await drain(queue) == []
    queue.done("a")
    assert await drain(queue) == ["a"]


async def test_retries_back_off_per_key_until_forgotten() -> None:
    queue: WorkQueue[str] = WorkQueue()
    delays = [queue.retry("a") for _ in range(12)]
    assert 0.1 <= delays[0] <= 0.2
    for number, delay_s in enumerate(delays[1:]):
        max_delay_s = min(2.0**number, 300)
        assert max_delay_s / 2 <= delay_s <= max_delay_s
    assert queue._failures.get("a", 0) == 12
    assert queue.retry("b") <= 0.2
    queue.forget("a")
    assert queue._failures.get("a", 0) == 0
    assert queue.retry("a") <= 0.2


async def test_retry_delays_are_jittered() -> None:
    queue: WorkQueue[str] = WorkQueue()
    assert len({round(queue.retry(str(number)), 6) for number in range(50)}) > 40


async def test_retry_delay_is_clamped_to_the_given_bounds() -> None:
    queue: WorkQueue[str] = WorkQueue(Backoff(first_s=8, base_s=8, cap_s=8))
    assert queue.retry("a", max_delay_s=0.5) == 0.5
    assert queue.retry("a", min_delay_s=30) == 30


async def test_cooldown_delays_and_coalesces_additions() -> None:
    queue: WorkQueue[str] = WorkQueue()
    queue.add("a")
    queue.done(await queue.get(), cooldown_s=10)
    start = now()
    queue.add("a")
    await asyncio.sleep(5)
    queue.add("a")
    assert await queue.get() == "a"
    assert 10 <= now() - start < 10.1
    queue.done("a")
    assert await drain(queue, 20) == []


async def test_added_keys_overtake_background_keys() -> None:
    queue: WorkQueue[str] = WorkQueue()
    for key in "abcdef":
        queue.add_background(key)
    queue.add("f")
    queue.add("x")
    assert len(queue) == 7
    order = ""
    while not queue.idle:
        order += await queue.get()
        queue.done(order[-1])
    assert order == "abfxcde"


async def test_urgent_key_overtakes_the_backlog() -> None:
    queue: WorkQueue[str] = WorkQueue(namespace_limit=1)
    for key in "abc":
        queue.add(key, is_urgent=key == "c")
    queue.done(await queue.get())
    assert await queue.get() == "c"


STEPS = st.lists(
    st.one_of(
        st.tuples(st.sampled_from(["add", "retry"]), st.sampled_from("abc"), st.just(0.0)),
        st.tuples(st.sampled_from(["add_after", "finish"]), st.sampled_from("abc"), st.sampled_from([0.0, 1.0, 7.0])),
        st.tuples(st.just("pass"), st.just(""), st.sampled_from([0.5, 3.0])),
        st.tuples(st.just("take"), st.just(""), st.just(0.0)),
    ),
    max_size=40,
)


@given(STEPS)
def test_work_never_overlaps_and_no_addition_is_lost(steps: list[tuple[str, str, float]]) -> None:
    async def scenario() -> None:
        queue: WorkQueue[str] = WorkQueue()
        working: set[str] = set()
        pending: set[str] = set()
        unanswered: Counter[str] = Counter()

        async def take(within_s: float) -> str | None:
            try:
                async with asyncio.timeout(within_s):
                    key = await queue.get()
            except TimeoutError:
                return None
            assert key not in working
            assert unanswered[key] > 0
            unanswered[key] -= 1
            pending.discard(key)
            return key

        for step, key, seconds in steps:
            if step == "take":
                if (dequeued := await take(0)) is not None:
                    working.add(dequeued)
            elif step == "finish":
                if key in working:
                    queue.done(key, cooldown_s=seconds)
                    working.discard(key)
            elif step == "pass":
                await asyncio.sleep(seconds)
            else:
                pending.add(key)
                unanswered[key] += 1
                if step == "add":
                    queue.add(key)
                elif step == "add_after":
                    queue.add_after(key, seconds)
                else:
                    queue.retry(key)
        for key in working:
            queue.done(key)
        working.clear()
        while pending:
            last = await take(400)
            assert last is not None
            queue.done(last)

    with asyncio.Runner(loop_factory=VirtualTimeLoop) as runner:
        runner.run(scenario())


def test_already_expired_delays_work_under_uvloop() -> None:
    async def play() -> str:
        queue: WorkQueue[str] = WorkQueue()
        queue.add_after("passed", 1e-9)
        queue.add_after("sooner", 1e-10)
        return await queue.get()

    assert uvloop.run(play()) in {"passed", "sooner"}


@pytest.mark.parametrize("error", [OSError("disk full"), ValueError("bug")])
async def test_pool_retries_a_failed_key_without_blocking_other_keys_or_join(error: Exception) -> None:
    handled: list[str] = []

    async def handle(key: str) -> None:
        handled.append(key)
        if len(handled) == 1:
            raise error

    pool = WorkerPool("test", handle)
    pool.add("a")
    pool.add("b")
    async with asyncio.TaskGroup() as group:
        task = group.create_task(pool.run())
        await pool.join()
        assert handled == ["a", "b"]
        await asyncio.sleep(100)
        task.cancel()
    assert handled == ["a", "b", "a"]
    assert "a" not in pool._failures
