"""Tests that one tenant's backlog or expensive work does not hold up the others."""

import asyncio

import pytest

from lib.base import fairness
from lib.base.fairness import FairScheduler
from lib.kube.client import MAX_WRITES_PER_NAMESPACE, Client
from lib.kube.http_transport import HttpTransport
from lib.kube.objects import ObjectKey
from lib.kube.transport import ClientConfig
from lib.kube.workqueue import WorkQueue
from tests.lib.kube.informers import thing
from tests.lib.kube.things import THINGS
from tests.simulator.world import STEP_S


class Cpu:
    """A CPU clock that the test advances."""

    def __init__(self) -> None:
        self.used_s = 0.0


@pytest.fixture
def cpu(monkeypatch: pytest.MonkeyPatch) -> Cpu:
    clock = Cpu()
    monkeypatch.setattr("lib.base.system.cpu_time", lambda: clock.used_s)
    return clock


async def test_groups_and_their_members_take_turns(cpu: Cpu) -> None:
    scheduler = FairScheduler()
    order: list[str] = []

    async def work(group: str, member: str) -> None:
        async with scheduler.turn(group, member):
            order.append(f"{group}/{member}")

    flood = [work("a", "busy") for _ in range(20)] + [work("b", str(number)) for number in range(20)]
    await asyncio.gather(*flood, work("a", "quiet"), work("c", "quiet"))
    assert order.index("c/quiet") <= 2
    assert order.index("a/quiet") <= 4


async def test_other_tasks_run_between_any_two_turns(cpu: Cpu) -> None:
    scheduler = FairScheduler()
    events: list[str] = []

    async def work(group: int) -> None:
        async with scheduler.turn(group, None):
            events.append("turn")

    turns = asyncio.gather(*map(work, range(10)))
    while not turns.done():
        events.append("other")
        await asyncio.sleep(0)
    assert "turn turn" not in " ".join(events)


async def test_only_the_group_of_an_expensive_turn_rests(cpu: Cpu) -> None:
    scheduler = FairScheduler()
    loop = asyncio.get_running_loop()

    async def wait_s(group: str, cost_s: float) -> float:
        before = loop.time()
        async with scheduler.turn(group, None):
            cpu.used_s += cost_s
            return loop.time() - before

    iterations_s = 5 * STEP_S  # Iterations of the simulated event loop take time, even if nothing waits.
    assert await wait_s("costly", 0.5) < iterations_s
    assert await wait_s("cheap", 0.01) < iterations_s
    assert await wait_s("cheap", 0.01) < iterations_s
    assert await wait_s("costly", 60) == pytest.approx(0.5, abs=iterations_s)
    assert await wait_s("costly", 0) == pytest.approx(fairness.MAX_REST_S, abs=iterations_s)


async def test_paused_turn_is_not_charged_and_waits_in_line_again(cpu: Cpu) -> None:
    scheduler = FairScheduler()
    loop = asyncio.get_running_loop()
    before = loop.time()
    async with scheduler.turn("group", "paused") as turn:
        cpu.used_s += 0.001
        async with turn.pause(), scheduler.turn("group", "costly"):
            cpu.used_s += 0.5
        cpu.used_s += 0.002
        assert turn.cpu_s == pytest.approx(0.003)
        assert loop.time() - before >= 0.5


async def test_backlog_of_one_namespace_does_not_delay_another() -> None:
    queue: WorkQueue[ObjectKey] = WorkQueue(namespace_limit=2)
    backlog = [ObjectKey("busy", str(number)) for number in range(5)]
    quiet = ObjectKey("quiet", "a")
    for key in (*backlog, quiet):
        queue.add(key)
    assert [await queue.get() for _ in range(3)] == [*backlog[:2], quiet]
    assert len(queue) == 3

    queue.done(quiet)
    queue.done(backlog[0], cooldown_s=60)
    queue.done(backlog[1])
    for expected in backlog[2:]:
        async with asyncio.timeout(1):
            assert await queue.get() == expected
        queue.done(expected)
    await queue.join()
    assert queue.idle


async def test_stalled_writes_in_one_namespace_leave_connections_for_others(monkeypatch: pytest.MonkeyPatch) -> None:
    sent: list[str] = []

    async def request(self: HttpTransport, method: str, path: str, *_: object, **__: object) -> bytes:
        sent.append(path)
        if "/busy/" in path and method != "GET":
            await asyncio.Event().wait()
        return b"{}"

    monkeypatch.setattr(HttpTransport, "request", request)
    async with Client(ClientConfig("http://127.0.0.1:1")) as client:
        stalled = asyncio.gather(*(client.create(THINGS, thing("a", namespace="busy")) for _ in range(200)))
        await asyncio.sleep(1)
        assert len(sent) == MAX_WRITES_PER_NAMESPACE
        await client.create(THINGS, thing("a", namespace="quiet"))
        await client.get(THINGS, namespace="busy", name="a")
        stalled.cancel()
        with pytest.raises(asyncio.CancelledError):
            await stalled
