import asyncio
from collections import Counter
from contextlib import suppress
from itertools import pairwise

import pytest
from prometheus_client import REGISTRY
from structlog.testing import capture_logs

from controllers.runtime.controller import Controller, Requeue
from lib.kube.errors import (
    Conflict,
    Forbidden,
    Invalid,
    KubeError,
    ResourceNotServed,
    TooManyRequests,
    Unauthorized,
    Unavailable,
)
from tests.controllers.runtime.harness import running
from tests.lib.kube.virtual_loop import eventually
from tests.simulator.world import STEP_S


class FakeReconciler:
    """A reconcile function that records its calls and returns or raises scripted outcomes."""

    def __init__(self, *, duration_s: float = 0.0) -> None:
        self.duration_s = duration_s
        self.outcomes: list[Exception | Requeue | None] = []
        self.started: list[tuple[str, float]] = []
        self.finished: list[str] = []
        self.running: Counter[str] = Counter()
        self.peak_concurrency = 0

    async def __call__(self, key: str) -> Requeue | None:
        self.started.append((key, asyncio.get_running_loop().time()))
        self.running[key] += 1
        assert self.running[key] == 1, "a key must not be reconciled concurrently"
        self.peak_concurrency = max(self.peak_concurrency, self.running.total())
        try:
            await asyncio.sleep(self.duration_s)
        finally:
            self.running[key] -= 1
        self.finished.append(key)
        outcome = self.outcomes.pop(0) if self.outcomes else None
        if isinstance(outcome, Exception):
            raise outcome
        return outcome

    def gaps(self) -> list[float]:
        times = [moment for _, moment in self.started]
        return [later - earlier for earlier, later in pairwise(times)]


async def test_keys_are_reconciled_concurrently_up_to_worker_limit() -> None:
    work = FakeReconciler(duration_s=10)
    async with running(work, workers=3) as controller:
        for key in "abcdefg":
            controller.enqueue(key)
            controller.enqueue(key)
        await eventually(lambda: len(work.finished) == 7)
        assert sorted(work.finished) == list("abcdefg")
        assert work.peak_concurrency == 3


async def test_events_during_reconcile_are_coalesced() -> None:
    work = FakeReconciler(duration_s=10)
    async with running(work) as controller:
        controller.enqueue("a")
        await eventually(lambda: work.started)
        for _ in range(5):
            controller.enqueue("a")
        await eventually(lambda: controller.queue.idle)
        await asyncio.sleep(100)
        assert work.finished == ["a", "a"]


async def test_requeue_reconciles_after_delay() -> None:
    work = FakeReconciler()
    work.outcomes = [Requeue(after_s=30)]
    async with running(work) as controller:
        controller.enqueue("a")
        await asyncio.sleep(100)
        assert work.finished == ["a", "a"]
        assert 30 <= work.gaps()[0] < 30.1


@pytest.mark.parametrize(("replaces_requeues", "gaps_s"), [(False, [10, 20]), (True, [10, 50])])
async def test_reconcile_can_replace_an_earlier_requeue(replaces_requeues: bool, gaps_s: list[int]) -> None:
    work = FakeReconciler()
    work.outcomes = [Requeue(after_s=30), Requeue(after_s=50)]
    async with running(work, replaces_requeues=replaces_requeues) as controller:
        controller.enqueue("a")
        await asyncio.sleep(10)
        controller.enqueue("a")
        await asyncio.sleep(100)
        assert list(map(round, work.gaps())) == gaps_s


async def test_conflicts_are_retried_quickly_and_logged_at_debug() -> None:
    work = FakeReconciler()
    work.outcomes = [Conflict("stale") for _ in range(6)]
    with capture_logs() as logs:
        async with running(work) as controller:
            controller.enqueue("a")
            await asyncio.sleep(10)
            assert len(work.finished) == 7
            assert all(0.1 <= gap <= 0.55 for gap in work.gaps())
            assert controller.queue._failures.get("a", 0) == 0
    assert {entry["log_level"] for entry in logs} == {"debug"}
    assert not any("exc_info" in entry for entry in logs)


async def test_unavailable_api_backs_off_without_stack_traces() -> None:
    work = FakeReconciler()
    work.outcomes = [Unavailable("refused") for _ in range(6)]
    with capture_logs() as logs:
        async with running(work) as controller:
            controller.enqueue("a")
            await asyncio.sleep(100)
    gaps = work.gaps()
    assert len(gaps) == 6
    assert gaps[0] <= 0.25
    assert 8 <= gaps[5] <= 16.1
    assert {entry["log_level"] for entry in logs} == {"warning"}
    assert not any("exc_info" in entry for entry in logs)


@pytest.mark.parametrize(("error", "is_prompt"), [(Unavailable("reset"), True), (Unavailable("busy", code=503), False)])
async def test_only_lost_connections_are_retried_within_ten_seconds(error: Unavailable, is_prompt: bool) -> None:
    work = FakeReconciler()
    work.outcomes = [error for _ in range(9)]
    async with running(work) as controller:
        controller.enqueue("a")
        await asyncio.sleep(1000)
    assert (max(work.gaps()) < 10.1) is is_prompt


async def test_retry_after_is_respected() -> None:
    work = FakeReconciler()
    work.outcomes = [TooManyRequests("slow down", retry_after_s=42)]
    async with running(work) as controller:
        controller.enqueue("a")
        await asyncio.sleep(100)
        assert 42 <= work.gaps()[0] < 42.1


@pytest.mark.parametrize("kind", [Forbidden, ResourceNotServed, Unauthorized])
async def test_transient_rejection_is_logged_and_retried(kind: type[KubeError]) -> None:
    work = FakeReconciler()
    work.outcomes = [kind("no role is known yet")]
    before = errors(kind.__name__)
    with capture_logs() as logs:
        async with running(work) as controller:
            controller.enqueue("a")
            await asyncio.sleep(1)
            assert work.finished == ["a", "a"]
    assert [(entry["log_level"], entry["message"]) for entry in logs] == [("warning", "no role is known yet")]
    assert "exc_info" not in logs[0]
    assert errors(kind.__name__) == before + 1


@pytest.mark.parametrize("error", [RuntimeError("a bug"), Invalid("refused")])
async def test_unexpected_error_is_logged_and_retried_without_blocking_other_keys(error: Exception) -> None:
    work = FakeReconciler()
    work.outcomes = [error]
    before = errors(type(error).__name__ if isinstance(error, Invalid) else "Unexpected")
    with capture_logs() as logs:
        async with running(work) as controller:
            controller.enqueue("a")
            controller.enqueue("b")
            await asyncio.sleep(1)
            assert sorted(work.finished) == ["a", "a", "b"]
    assert [(entry["log_level"], entry["controller"], entry["key"]) for entry in logs] == [("error", "tested", "a")]
    assert logs[0]["exc_info"] is error
    assert errors(type(error).__name__ if isinstance(error, Invalid) else "Unexpected") == before + 1


async def test_reconcile_is_retried_when_awaited_future_is_cancelled() -> None:
    async def waits_for_something_cancelled(key: str) -> None:
        runs.append(key)
        if len(runs) == 1:
            lost = asyncio.get_running_loop().create_future()
            lost.cancel()
            await lost

    runs: list[str] = []
    async with running(waits_for_something_cancelled) as controller:
        controller.enqueue("a")
        await eventually(lambda: runs == ["a", "a"])


def errors(kind: str) -> float:
    return REGISTRY.get_sample_value("dns_api_reconcile_errors_total", {"controller": "tested", "kind": kind}) or 0.0


async def test_metrics_report_queue_depth_and_reconcile_duration() -> None:
    work = FakeReconciler(duration_s=10)
    before = REGISTRY.get_sample_value("dns_api_reconcile_time_seconds_count", {"controller": "tested"}) or 0.0
    async with running(work, workers=1) as controller:
        for key in "abc":
            controller.enqueue(key)
        await eventually(lambda: work.started)
        assert REGISTRY.get_sample_value("dns_api_workqueue_depth", {"controller": "tested"}) == 2
        await eventually(lambda: controller.queue.idle)
        assert REGISTRY.get_sample_value("dns_api_workqueue_depth", {"controller": "tested"}) == 0
        after = REGISTRY.get_sample_value("dns_api_reconcile_time_seconds_count", {"controller": "tested"})
        assert after == before + 3


# Batching


async def test_idle_key_is_reconciled_immediately() -> None:
    work = FakeReconciler(duration_s=1)
    async with running(work, batch_delay_s=5.0) as controller:
        for _ in range(3):
            moment = asyncio.get_running_loop().time()
            controller.enqueue("a")
            await eventually(lambda: controller.queue.idle)
            assert work.started[-1][1] - moment < 3 * STEP_S  # Two iterations of the event loop, and no timer.
            await asyncio.sleep(10)


async def test_batch_delay_does_not_delay_other_keys() -> None:
    work = FakeReconciler(duration_s=10)
    async with running(work, workers=1, batch_delay_s=60.0) as controller:
        controller.enqueue("a")
        await eventually(lambda: work.finished)
        controller.enqueue("a")
        controller.enqueue("b")
        await eventually(lambda: len(work.finished) == 3)
        assert [key for key, _ in work.started] == ["a", "b", "a"]


@pytest.mark.parametrize("duration_s", [0.01, 10])
async def test_burst_shares_one_reconcile_after_a_fixed_delay(duration_s: float) -> None:
    work = FakeReconciler(duration_s=duration_s)
    async with running(work, batch_delay_s=2.0) as controller:
        controller.enqueue("a")
        await eventually(lambda: work.started)
        for _ in range(10):
            controller.enqueue("a")
            await asyncio.sleep(0.1)
        await asyncio.sleep(60)
        assert work.gaps() == [pytest.approx(duration_s + 2, abs=0.005)]


async def test_only_the_first_events_of_each_burst_skip_the_delay() -> None:
    work = FakeReconciler(duration_s=0)
    async with running(work, batch_delay_s=2.0, follow_ups=2) as controller:
        for _ in range(2):
            work.started.clear()
            for _ in range(50):
                controller.enqueue("a")
                await asyncio.sleep(0.1)
            await asyncio.sleep(10)
            assert work.gaps() == pytest.approx([0.1, 0.1, 2, 2, 2], abs=0.005)


# Shutdown


async def test_shutdown_finishes_running_reconciles_and_starts_none() -> None:
    work = FakeReconciler(duration_s=2)
    controller: Controller[str] = Controller("tested", work, workers=1, stop_grace_s=3)
    task = asyncio.create_task(controller.run())
    controller.enqueue("a")
    controller.enqueue("b")
    await eventually(lambda: work.started)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert work.finished == ["a"]
    assert [key for key, _ in work.started] == ["a"]


@pytest.mark.parametrize("grace_s", [3, 0])
async def test_shutdown_cancels_reconciles_after_grace_period(grace_s: int) -> None:
    work = FakeReconciler(duration_s=1000)
    controller: Controller[str] = Controller("tested", work, stop_grace_s=grace_s)
    task = asyncio.create_task(controller.run())
    controller.enqueue("a")
    await eventually(lambda: work.started)
    before = asyncio.get_running_loop().time()
    task.cancel()
    with capture_logs() as logs, pytest.raises(asyncio.CancelledError):
        await task
    assert grace_s <= asyncio.get_running_loop().time() - before < grace_s + 0.1
    assert bool(logs) == bool(grace_s)
    assert (work.finished, work.running.total()) == ([], 0)


def test_zero_workers_is_rejected() -> None:
    with pytest.raises(ValueError, match="workers must be at least 1, got 0"):
        Controller("tested", FakeReconciler(), workers=0)


BUG = KeyError("secret")


@pytest.mark.parametrize(
    ("outcomes", "reports"),
    [
        ([BUG, BUG, Requeue(1), BUG, BUG], 0),
        ([Conflict("stale")] * 5, 0),
        ([Unavailable("down")] * 5, 0),
        ([BUG, BUG, Conflict("stale"), BUG, BUG], 2),
    ],
)
async def test_only_repeated_unexpected_errors_are_reported(outcomes: list[Exception | Requeue], reports: int) -> None:
    messages = []

    async def report_error(_key: str, message: str) -> None:
        messages.append(message)
        raise Unavailable("a failed report must not end the retries")

    reconciler = FakeReconciler()
    reconciler.outcomes += outcomes
    controller = Controller("reporting", reconciler, report_error=report_error)
    controller.enqueue("key")
    with suppress(TimeoutError):
        async with asyncio.timeout(60):
            await controller.run()
    assert [("KeyError" in each, "secret" in each) for each in messages] == [(True, False)] * reports
    successes = len(reconciler.finished) - len(outcomes)
    assert successes == (2 if reports else 1), "a further reconcile removes the report"
