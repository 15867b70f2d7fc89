import asyncio
import re
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from datetime import datetime, timedelta, timezone
from typing import Any

import pytest
from aiohttp import web
from prometheus_client import REGISTRY
from structlog.testing import capture_logs

from lib.base import system
from lib.base.timestamp import utc_now
from lib.kube.client import Client
from lib.kube.leader_election import LeaderElector
from lib.kube.objects import ResourceRef
from tests.lib.kube.fake_api import FakeApi, Request, error_response
from tests.lib.kube.virtual_loop import eventually

SECRETS = ResourceRef("", "v1", "secrets", "Secret")
LEASES = "/apis/coordination.k8s.io/v1/leases"
MICRO_TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z")


def local_clock() -> datetime:
    """Return a fixed time in a non-UTC time zone."""
    return datetime(2024, 5, 1, 23, 30, tzinfo=timezone(timedelta(hours=9)))


def leader_status() -> float | None:
    return REGISTRY.get_sample_value("dns_api_leader_election_master_status", {"name": "manager"})


class Candidate:
    """An elector with an idle callback that counts its starts and stops."""

    def __init__(self, client: Client, identity: str, *, slow_stop_s: float = 0.0, **options: Any) -> None:
        self.elector = LeaderElector(client, "system", "manager", identity, **options)
        self.started = 0
        self.stopped = 0
        self.stopped_at = 0.0
        self.slow_stop_s = slow_stop_s
        self.finish = asyncio.Event()
        self.failure: Exception | None = None
        self.task = asyncio.create_task(self.elector.run(self.body))

    @property
    def active(self) -> bool:
        return self.started > self.stopped

    async def body(self) -> None:
        self.started += 1
        try:
            await self.finish.wait()
            if self.failure is not None:
                raise self.failure
        finally:
            await asyncio.sleep(self.slow_stop_s)
            self.stopped += 1
            self.stopped_at = asyncio.get_running_loop().time()

    async def stop(self) -> None:
        self.task.cancel()
        with suppress(asyncio.CancelledError):
            await self.task


type CandidateFactory = Callable[..., Candidate]


@pytest.fixture
async def start_candidate(client: Client) -> AsyncIterator[CandidateFactory]:
    """A factory for candidates, which are stopped at teardown."""
    candidates: list[Candidate] = []

    def start(identity: str, **options: Any) -> Candidate:
        candidates.append(Candidate(client, identity, **options))
        return candidates[-1]

    yield start
    for candidate in candidates:
        with suppress(RuntimeError):
            await candidate.stop()


def spec(api: FakeApi) -> dict[str, Any]:
    found = api.stored(LEASES, "system", "manager")["spec"]
    assert isinstance(found, dict)
    return found


async def test_single_candidate_acquires_and_renews_the_lease(api: FakeApi, start_candidate: CandidateFactory) -> None:
    a = start_candidate("a", clock=local_clock)
    await eventually(lambda: a.active)
    assert leader_status() == 1
    assert a.elector.leader == "a"
    assert spec(api) == {
        "holderIdentity": "a",
        "leaseDurationSeconds": 15,
        "leaseTransitions": 0,
        "acquireTime": "2024-05-01T14:30:00.000000Z",
        "renewTime": "2024-05-01T14:30:00.000000Z",
    }
    writes = len(api.requests)
    await asyncio.sleep(60)
    assert len(api.requests) - writes >= 2 * 60 // 2.4
    assert (a.started, a.stopped) == (1, 0)


LONG_LEASE: dict[str, Any] = {"lease_duration_s": 300.0, "renew_deadline_s": 200.0, "renew_period_s": 100.0}


@pytest.mark.slow
async def test_long_renew_period_reduces_writes_but_detects_takeover_quickly(
    api: FakeApi, start_candidate: CandidateFactory
) -> None:
    a = start_candidate("a", **LONG_LEASE)
    await eventually(lambda: a.active)
    b = start_candidate("b", **LONG_LEASE)
    await asyncio.sleep(990)
    written = [request for request in api.requests if request.method in ("PUT", "POST")]
    assert len(written) == 10
    assert (a.started, a.stopped, b.started) == (1, 0, 0)
    stored = api.stored(LEASES, "system", "manager")
    api.put(LEASES, stored | {"spec": stored["spec"] | {"holderIdentity": "thief"}})
    await eventually(lambda: not a.active, timeout_s=4)


async def test_long_renew_period_does_not_delay_handover(start_candidate: CandidateFactory) -> None:
    a = start_candidate("a", **LONG_LEASE)
    await eventually(lambda: a.active)
    b = start_candidate("b", **LONG_LEASE)
    await asyncio.sleep(30)
    await a.stop()
    await eventually(lambda: b.active, timeout_s=4)


async def test_renew_period_is_independent_of_retry_period(api: FakeApi, start_candidate: CandidateFactory) -> None:
    start_candidate("a", renew_period_s=5.0)
    await asyncio.sleep(99)
    assert len([request for request in api.requests if request.method == "PUT"]) == 19


async def test_failed_renewal_is_retried_before_the_deadline(api: FakeApi, start_candidate: CandidateFactory) -> None:
    a = start_candidate("a", **LONG_LEASE)
    await eventually(lambda: a.active)
    undo = api.intercept(lambda request: error_response(503, "ServiceUnavailable"))
    await asyncio.sleep(190)
    undo()
    await asyncio.sleep(100)
    assert (a.started, a.stopped) == (1, 0)


async def test_lease_timestamps_are_utc_micro_time(api: FakeApi, start_candidate: CandidateFactory) -> None:
    a = start_candidate("a")
    await eventually(lambda: a.active)
    before = utc_now()
    for name in ("acquireTime", "renewTime"):
        text = spec(api)[name]
        assert MICRO_TIME.fullmatch(text)
        assert abs(datetime.fromisoformat(text) - before) < timedelta(minutes=1)


async def test_exactly_one_candidate_leads(start_candidate: CandidateFactory) -> None:
    candidates = [start_candidate(name) for name in "abcde"]
    for _ in range(20):
        await asyncio.sleep(5)
        assert sum(candidate.active for candidate in candidates) == 1
    assert sum(candidate.started for candidate in candidates) == 1
    assert len({candidate.elector.leader for candidate in candidates}) == 1


async def test_stopped_leader_hands_over_immediately(api: FakeApi, start_candidate: CandidateFactory) -> None:
    a = start_candidate("a")
    await eventually(lambda: a.active)
    b = start_candidate("b")
    await asyncio.sleep(10)
    assert not b.active
    before = asyncio.get_running_loop().time()
    await a.stop()
    assert (a.stopped, spec(api)["holderIdentity"]) == (1, "")
    await eventually(lambda: b.active)
    assert asyncio.get_running_loop().time() - before < 3
    assert spec(api)["holderIdentity"] == "b"
    assert spec(api)["leaseTransitions"] == 1


async def test_abandoned_lease_is_acquired_after_its_duration(api: FakeApi, start_candidate: CandidateFactory) -> None:
    manifest = {
        "metadata": {"namespace": "system", "name": "manager"},
        "spec": {
            "holderIdentity": "gone",
            "leaseDurationSeconds": 40,
            "leaseTransitions": 7,
            "renewTime": "2001-01-01T00:00:00.000000Z",  # The holder's clock must be ignored.
        },
    }
    api.put(LEASES, manifest)
    before = asyncio.get_running_loop().time()
    a = start_candidate("a")
    await eventually(lambda: a.active)
    assert 40 <= asyncio.get_running_loop().time() - before < 43
    assert spec(api)["leaseTransitions"] == 8


async def test_leader_that_cannot_renew_stops_before_the_next_starts(
    api: FakeApi, start_candidate: CandidateFactory
) -> None:
    a = start_candidate("a")
    await eventually(lambda: a.active)
    b = start_candidate("b")
    await eventually(lambda: b.elector.leader == "a")
    undo = api.intercept(
        lambda request: error_response(503, "ServiceUnavailable") if written_by(request, "a") else None
    )
    before = asyncio.get_running_loop().time()
    await eventually(lambda: not a.active)
    assert 7 < a.stopped_at - before <= 10.01
    assert not b.active
    assert leader_status() == 0
    await eventually(lambda: b.active)
    assert asyncio.get_running_loop().time() - before <= 18
    undo()
    await asyncio.sleep(30)
    assert (a.active, b.active) == (False, True)


def written_by(request: Request, identity: str) -> bool:
    return request.method in ("PUT", "POST") and request.body["spec"]["holderIdentity"] == identity


async def test_hanging_renewal_ends_leadership_by_the_deadline(api: FakeApi, start_candidate: CandidateFactory) -> None:
    a = start_candidate("a")
    await eventually(lambda: a.active)
    api.intercept(lambda request: HangingResponse())
    before = asyncio.get_running_loop().time()
    await eventually(lambda: not a.active)
    assert a.stopped_at - before <= 10.01


class HangingResponse(web.StreamResponse):
    async def prepare(self, request: web.BaseRequest) -> None:
        await asyncio.sleep(3600)


async def test_brief_api_errors_do_not_end_leadership(api: FakeApi, start_candidate: CandidateFactory) -> None:
    a = start_candidate("a")
    await eventually(lambda: a.active)
    for _ in range(10):
        undo = api.intercept(lambda request: error_response(500, "InternalError"))
        await asyncio.sleep(5)
        undo()
        await asyncio.sleep(5)
    assert (a.started, a.stopped) == (1, 0)


async def test_renewal_preserves_concurrent_metadata_changes(api: FakeApi, start_candidate: CandidateFactory) -> None:
    a = start_candidate("a")
    await eventually(lambda: a.active)
    for _ in range(5):
        await asyncio.sleep(3)
        stored = api.stored(LEASES, "system", "manager")
        api.put(LEASES, stored | {"metadata": stored["metadata"] | {"labels": {"touched": "yes"}}})
    await asyncio.sleep(30)
    assert (a.started, a.stopped) == (1, 0)
    assert api.stored(LEASES, "system", "manager")["metadata"]["labels"] == {"touched": "yes"}


async def test_holder_change_ends_leadership_immediately(api: FakeApi, start_candidate: CandidateFactory) -> None:
    a = start_candidate("a")
    await eventually(lambda: a.active)
    stored = api.stored(LEASES, "system", "manager")
    api.put(LEASES, stored | {"spec": stored["spec"] | {"holderIdentity": "thief"}})
    await eventually(lambda: not a.active, timeout_s=4)
    await eventually(lambda: a.active, timeout_s=20)  # The other holder never renews.
    assert a.started == 2


async def test_deleted_lease_is_recreated(api: FakeApi, start_candidate: CandidateFactory) -> None:
    a = start_candidate("a")
    await eventually(lambda: a.active)
    api.remove(LEASES, "system", "manager")
    await eventually(lambda: bool(api.all(LEASES)))
    assert (a.started, a.stopped) == (1, 0)


async def test_lease_is_released_when_the_callback_returns(api: FakeApi, start_candidate: CandidateFactory) -> None:
    a = start_candidate("a")
    await eventually(lambda: a.active)
    a.finish.set()
    await a.task
    assert spec(api)["holderIdentity"] == ""
    assert leader_status() == 0


async def test_callback_error_releases_the_lease_and_propagates(
    api: FakeApi, start_candidate: CandidateFactory
) -> None:
    a = start_candidate("a")
    await eventually(lambda: a.active)
    a.failure = RuntimeError("callback failed")
    a.finish.set()
    with pytest.raises(RuntimeError, match="callback failed"):
        await a.task
    assert spec(api)["holderIdentity"] == ""


async def test_lease_is_released_only_after_the_callback_stops(api: FakeApi, start_candidate: CandidateFactory) -> None:
    a = start_candidate("a", slow_stop_s=2.0)
    await eventually(lambda: a.active)
    stop = asyncio.create_task(a.stop())
    await asyncio.sleep(1.5)
    assert spec(api)["holderIdentity"] == "a"
    await stop
    assert spec(api)["holderIdentity"] == ""


async def test_repeated_cancellation_still_stops_the_callback(api: FakeApi, start_candidate: CandidateFactory) -> None:
    a = start_candidate("a", slow_stop_s=2.0)
    await eventually(lambda: a.active)
    for _ in range(2):
        a.task.cancel()
        await asyncio.sleep(0.5)
    await eventually(lambda: a.stopped == 1, timeout_s=3)


async def test_shutdown_does_not_hang_on_an_unresponsive_server(
    api: FakeApi, start_candidate: CandidateFactory
) -> None:
    a = start_candidate("a")
    await eventually(lambda: a.active)
    api.intercept(lambda request: HangingResponse())
    before = asyncio.get_running_loop().time()
    await a.stop()
    assert asyncio.get_running_loop().time() - before < 3


async def test_missing_lease_needs_no_release(api: FakeApi, start_candidate: CandidateFactory) -> None:
    a = start_candidate("a")
    await eventually(lambda: a.active)
    api.remove(LEASES, "system", "manager")
    with capture_logs() as logs:
        await a.stop()
    assert [each for each in logs if each["log_level"] == "warning"] == []


async def test_non_leader_does_not_release_the_lease(api: FakeApi, start_candidate: CandidateFactory) -> None:
    a = start_candidate("a")
    b = start_candidate("b")
    await eventually(lambda: a.active or b.active)
    leader, other = (a, b) if a.active else (b, a)
    await other.stop()
    await asyncio.sleep(5)
    assert leader.active
    assert spec(api)["holderIdentity"] == leader.elector.leader


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"lease_duration_s": 5}, "lease_duration_s > renew_deadline_s"),
        ({"retry_period_s": 9}, r"1\.2 \* retry_period_s"),
        ({"retry_period_s": 0}, "got 15.0, 10.0, 0.0, 0"),
        ({"renew_period_s": 8.0}, r"renew_deadline_s > renew_period_s \+"),
        ({"renew_period_s": -1}, "renew_period_s >= 0"),
    ],
)
async def test_inconsistent_durations_are_rejected(client: Client, options: dict[str, float], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        LeaderElector(client, "system", "manager", "a", **options)  # type: ignore[arg-type]
    with pytest.raises(ValueError, match="identity"):
        LeaderElector(client, "system", "manager", "")


async def test_write_is_fenced_after_a_stall_past_the_deadline(
    api: FakeApi, client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    written: list[str] = []
    resume = asyncio.Event()

    async def write(name: str) -> None:
        await client.create(SECRETS, {"metadata": {"name": f"{name}-{len(written)}", "namespace": "system"}})
        written.append(name)

    async def body() -> None:
        await write("in-time")
        await resume.wait()
        await write("once-awake")

    elector = LeaderElector(client, "system", "manager", "a")
    task = asyncio.create_task(elector.run(body))
    await eventually(lambda: written == ["in-time"])
    simulate_stall(monkeypatch, 15.0)
    resume.set()
    await task  # The elector reacquires the Lease and reruns the callback.
    assert written == ["in-time", "in-time", "once-awake"]


def simulate_stall(monkeypatch: pytest.MonkeyPatch, seconds: float) -> None:
    """Advance the boot clock but not the event loop clock, as a system suspend would."""
    monkeypatch.setattr("lib.base.system.boot_time", lambda: system.monotonic() + seconds)


async def write(client: Client, name: str) -> None:
    await client.create(SECRETS, {"metadata": {"name": name, "namespace": "system"}})


async def test_fenced_write_ends_the_term_even_if_the_lease_is_renewed(
    client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    terms = 0

    async def body() -> None:
        nonlocal terms
        terms += 1
        if terms == 1:
            simulate_stall(monkeypatch, 15.0)
            async with asyncio.TaskGroup() as tasks:
                fenced = tasks.create_task(write(client, "late"))
            assert fenced.cancelled(), "the write must be cancelled without failing the task group"
            simulate_stall(monkeypatch, 0.0)
            await asyncio.Event().wait()

    elector = LeaderElector(client, "system", "manager", "a")
    async with asyncio.timeout(30):
        await elector.run(body)
    assert terms == 2


async def test_tasks_from_a_previous_term_stay_fenced(client: Client) -> None:
    resume, leaked = asyncio.Event(), list[asyncio.Task[None]]()

    async def late() -> None:
        await resume.wait()
        await write(client, "late")

    async def body() -> None:
        if not leaked:
            leaked.append(asyncio.create_task(late()))
            raise asyncio.CancelledError
        resume.set()
        await asyncio.wait(leaked)

    await LeaderElector(client, "system", "manager", "a").run(body)
    assert leaked[0].cancelled()


async def test_leader_renews_after_suspend_before_writing(
    api: FakeApi, client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    started = 0

    async def body() -> None:
        nonlocal started
        started += 1
        if started == 1:
            simulate_stall(monkeypatch, 3600.0)
        await write(client, f"secret-{started}")

    await LeaderElector(client, "system", "manager", "a", **LONG_LEASE).run(body)
    assert started == 2
    assert len([each for each in api.requests if each.path.endswith("/manager") and each.method == "PUT"]) == 2


async def test_callback_restarts_after_suspend(
    api: FakeApi, start_candidate: CandidateFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Another candidate may have been the leader during the suspend."""
    a = start_candidate("a", **LONG_LEASE)
    await eventually(lambda: a.active)
    simulate_stall(monkeypatch, 3600.0)
    await eventually(lambda: a.started == 2, timeout_s=8)
    assert a.stopped == 1


@pytest.mark.parametrize("options", [{}, LONG_LEASE], ids=["renewal is due", "renewal is not due"])
async def test_released_lease_is_written_again_before_leadership_continues(
    api: FakeApi, client: Client, options: dict[str, Any]
) -> None:
    candidate = Candidate(client, "a", **options)
    await eventually(lambda: candidate.active)
    lease = api.stored(LEASES, "system", "manager")
    api.put(LEASES, lease | {"spec": lease["spec"] | {"holderIdentity": ""}})
    await candidate.elector._try_acquire_or_renew()
    assert api.stored(LEASES, "system", "manager")["spec"]["holderIdentity"] == "a"
    await candidate.stop()
