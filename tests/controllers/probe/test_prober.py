"""Tests for probe scheduling."""

import asyncio
from collections.abc import Callable
from dataclasses import replace

import pytest

from controllers.probe.address import Address
from controllers.probe.answer import TIMED_OUT, Answer, AnswerKind, Question
from controllers.probe.prober import (
    INITIAL_RETRY_S,
    MIN_INTERVAL_S,
    RESERVED_WORKERS,
    WORKERS,
    ProbePlan,
    ProbeScheduler,
)
from controllers.probe.round import ProbeRound, Server
from controllers.runtime.controller import Requeue
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn

ZONE = ObjectKey("team", "shop")
PLAN = ProbePlan(Fqdn("shop.test"), interval_s=60.0)


class Harness:
    """A ProbeScheduler with a fake clock and a fake prober."""

    def __init__(self, duration_s: float = 1.0) -> None:
        self.now = 1000.0
        self.duration_s = duration_s
        self.times_out = False
        self.rounds: list[ProbePlan] = []
        self.completed: list[ObjectKey] = []
        self.scheduler = ProbeScheduler("test", self._probe, self.completed.append, lambda: self.now)

    async def _probe(self, plan: ProbePlan) -> ProbeRound:
        self.rounds.append(plan)
        self.now += self.duration_s
        answer = TIMED_OUT if self.times_out else Answer(AnswerKind.DATA, "NOERROR")
        at = Address("192.0.2.1")
        return ProbeRound(plan.domain, (Server("ns1", (at,)),), {at: {Question(plan.domain, 6): answer}})

    async def run(self, after_s: float = 0.0) -> float | None:
        """Advance the clock, run the fast pool once, and return the requeue delay in seconds."""
        self.now += after_s
        requeue = await self.scheduler.controllers[0]._reconcile(ZONE)
        assert requeue is None or isinstance(requeue, Requeue)
        return requeue.after_s if requeue is not None else None


async def test_zone_is_probed_immediately_then_periodically() -> None:
    harness = Harness()
    assert harness.scheduler.request(ZONE, PLAN) is None
    assert await harness.run() == 60.0
    assert harness.completed == [ZONE]
    probed = harness.scheduler.request(ZONE, PLAN)
    assert probed is not None
    assert probed.plan == PLAN
    assert await harness.run(after_s=59.0) == 1.0
    assert len(harness.rounds) == 1
    await harness.run(after_s=1.0)
    assert len(harness.rounds) == 2


async def test_changed_plan_is_probed_after_minimum_interval() -> None:
    harness = Harness()
    harness.scheduler.request(ZONE, PLAN)
    await harness.run()
    other = replace(PLAN, stamp="changed")
    probed = harness.scheduler.request(ZONE, other)
    assert probed is not None
    assert probed.plan == PLAN
    assert await harness.run() == MIN_INTERVAL_S
    await harness.run(after_s=MIN_INTERVAL_S)
    assert harness.rounds == [PLAN, other]


async def test_pause_is_at_least_as_long_as_last_round() -> None:
    harness = Harness(duration_s=20.0)
    plan = replace(PLAN, interval_s=10.0)
    harness.scheduler.request(ZONE, plan)
    assert await harness.run() == 20.0


async def test_incomplete_round_is_retried_with_backoff() -> None:
    harness = Harness()
    harness.scheduler.request(ZONE, PLAN)
    assert await harness.run() == 60.0
    harness.times_out = True
    assert [await harness.run(60.0) for _ in range(6)] == [INITIAL_RETRY_S, 10.0, 20.0, 40.0, 60.0, 60.0]
    assert {await harness.run(60.0) for _ in range(1100)} == {60.0}, "the backoff must stay capped"
    harness.duration_s = 30.0
    harness.times_out = False
    assert await harness.run(60.0) == 60.0
    harness.times_out = True
    assert await harness.run(60.0) == 30.0, "the pause must be at least the round's duration"


async def test_removed_zone_is_not_probed() -> None:
    harness = Harness()
    harness.scheduler.request(ZONE, PLAN)
    harness.scheduler.forget(ZONE)
    assert await harness.run() is None
    assert harness.rounds == []


async def test_callback_is_skipped_when_zone_is_removed_mid_round() -> None:
    harness = Harness()

    async def forget(plan: ProbePlan) -> ProbeRound:
        harness.scheduler.forget(ZONE)
        return ProbeRound(plan.domain, (), {})

    harness.scheduler = ProbeScheduler("test", forget, harness.completed.append, lambda: harness.now)
    harness.scheduler.request(ZONE, PLAN)
    assert await harness.run() is None
    assert harness.completed == []


class Flood:
    """A running scheduler with 64 zones in one namespace whose probes block until `release` is set."""

    def __init__(self) -> None:
        self.hostile = {
            ObjectKey("evil", f"zone-{number}"): ProbePlan(Fqdn(f"z{number}.test"), stamp="hostile")
            for number in range(64)
        }
        self.release, self.waiting, self.done = asyncio.Event(), set[str](), list[ObjectKey]()
        self._changed = asyncio.Event()
        self.scheduler = ProbeScheduler("test", self._probe, self._on_done, asyncio.get_running_loop().time)

    async def _probe(self, plan: ProbePlan) -> ProbeRound:
        if plan.stamp == "hostile":
            self.waiting.add(plan.domain)
            self._changed.set()
            await self.release.wait()
        return ProbeRound(plan.domain, (), {})

    def _on_done(self, zone: ObjectKey) -> None:
        self.done.append(zone)
        self._changed.set()

    async def until(self, reached: Callable[[], bool]) -> None:
        async with asyncio.timeout(20.0):
            while not reached():
                self._changed.clear()
                await self._changed.wait()

    async def probe_other_namespace(self) -> None:
        """Probe three zones of another namespace and wait for each to finish."""
        for number in range(3):
            zone = ObjectKey("team", f"zone-{number}")
            self.scheduler.request(zone, PLAN)
            await self.until(lambda zone=zone: zone in self.done)  # type: ignore[misc] # lambda with a default argument

    async def __aenter__(self) -> Flood:
        for zone, plan in self.hostile.items():
            self.scheduler.request(zone, plan)
        self._workers = [asyncio.create_task(each.run()) for each in self.scheduler.controllers]
        return self

    async def __aexit__(self, *_: object) -> None:
        self.release.set()
        for each in self._workers:
            each.cancel()
        await asyncio.gather(*self._workers, return_exceptions=True)


async def test_slow_zones_do_not_occupy_fast_workers(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("controllers.probe.prober.FAST_DEADLINE_S", 0.05)
    async with Flood() as flood:
        await flood.until(lambda: len(flood.waiting) == len(flood.hostile))
        await flood.probe_other_namespace()
        assert not set(flood.done) & flood.hostile.keys()
        flood.release.set()
        await flood.until(lambda: flood.hostile.keys() <= set(flood.done))


async def test_one_namespace_cannot_use_reserved_workers() -> None:
    async with Flood() as flood:
        await flood.until(lambda: len(flood.waiting) == WORKERS - RESERVED_WORKERS)
        await flood.probe_other_namespace()
        assert len(flood.waiting) == WORKERS - RESERVED_WORKERS
        flood.release.set()
        await flood.until(lambda: flood.hostile.keys() <= set(flood.done))


async def test_free_worker_goes_to_namespace_with_fewest_rounds() -> None:
    async with Flood() as flood:
        await flood.until(lambda: len(flood.waiting) == WORKERS - RESERVED_WORKERS)
        others = {
            ObjectKey("team", f"slow-{number}"): ProbePlan(Fqdn(f"s{number}.test"), stamp="hostile")
            for number in range(9)
        }
        for zone, plan in others.items():
            flood.scheduler.request(zone, plan)
        for _ in range(100):  # Let the scheduler dequeue every zone.
            await asyncio.sleep(0)
        assert len(flood.waiting) == WORKERS - RESERVED_WORKERS + 1
        for zone in [zone for zone, plan in flood.hostile.items() if plan.domain in flood.waiting][:4]:
            flood.scheduler.forget(zone)
        # The first freed worker returns to the reserve.
        await flood.until(lambda: len(flood.waiting) == WORKERS - RESERVED_WORKERS + 4)
        assert len({plan.domain for plan in others.values()} & flood.waiting) == 4


async def test_zone_returns_to_fast_pool_after_fast_rounds() -> None:
    harness = Harness(duration_s=100.0)
    harness.scheduler.request(ZONE, PLAN)
    quick, slow = harness.scheduler.controllers
    assert await harness.run() is None  # The zone moves to the slow pool.
    harness.duration_s = 1.0
    for _ in range(2):
        harness.now += 200.0
        await slow._reconcile(ZONE)
    harness.now += 200.0
    assert await slow._reconcile(ZONE) is None
    assert len(harness.rounds) == 3
    await quick._reconcile(ZONE)
    assert len(harness.rounds) == 4


async def test_removing_zone_cancels_running_round() -> None:
    began, completed = asyncio.Event(), list[ObjectKey]()

    async def probe(plan: ProbePlan) -> ProbeRound:
        began.set()
        await asyncio.Event().wait()
        raise AssertionError("unreachable")

    scheduler = ProbeScheduler("test", probe, completed.append, lambda: 0.0)
    scheduler.request(ZONE, PLAN)
    run = asyncio.ensure_future(scheduler.controllers[1]._reconcile(ZONE))
    assert await run is None
    run = asyncio.ensure_future(scheduler.controllers[0]._reconcile(ZONE))
    await began.wait()
    scheduler.forget(ZONE)
    async with asyncio.timeout(30.0):
        assert await run is None
    assert completed == []


async def test_unrelated_timeout_error_propagates() -> None:
    async def probe(plan: ProbePlan) -> ProbeRound:
        raise TimeoutError

    scheduler = ProbeScheduler("test", probe, lambda _: None, lambda: 0.0)
    scheduler.request(ZONE, PLAN)
    with pytest.raises(TimeoutError):
        await scheduler.controllers[0]._reconcile(ZONE)


async def test_zone_can_be_removed_as_deadline_expires(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.probe.prober.FAST_DEADLINE_S", 0.01)

    async def probe(plan: ProbePlan) -> ProbeRound:
        try:
            await asyncio.Event().wait()
        finally:
            scheduler.forget(ZONE)
        raise AssertionError("unreachable")

    scheduler = ProbeScheduler("test", probe, lambda _: None, lambda: 0.0)
    scheduler.request(ZONE, PLAN)
    assert await scheduler.controllers[0]._reconcile(ZONE) is None
    assert await scheduler.controllers[1]._reconcile(ZONE) is None
