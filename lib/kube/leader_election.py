"""Leader election with a coordination.k8s.io/v1 Lease.

Clocks are never compared across machines: a Lease expires when this process has seen it unchanged for its full
duration. If a leader stalls past its deadline, `lib.kube.fencing` blocks its unsent writes. Requests already sent can
still complete.
"""

import asyncio
import math
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from datetime import datetime
from enum import Enum, auto
from typing import Any, Final

import structlog

from lib.base import system
from lib.base.timestamp import format_micro_time, utc_now
from lib.kube import metrics
from lib.kube.client import Client
from lib.kube.errors import AlreadyExists, Conflict, KubeError, NotFound
from lib.kube.fencing import set_leader_check
from lib.kube.objects import ResourceRef
from lib.kube.retry import without_retries

_log = structlog.get_logger(__name__)

LEASES: Final = ResourceRef("coordination.k8s.io", "v1", "leases", "Lease")

_JITTER: Final = 0.2


class _AcquireResult(Enum):
    ACQUIRED = auto()
    HELD_BY_OTHER = auto()
    CONFLICT = auto()


@dataclass(frozen=True, slots=True)
class _ObservedLease:
    """The last observed Lease and the event loop time at which it last changed."""

    manifest: Mapping[str, Any]
    since: float

    @property
    def spec(self) -> Mapping[str, Any]:
        return self.manifest.get("spec") or {}

    @property
    def holder(self) -> str:
        return self.spec.get("holderIdentity") or ""


class _LeaderTerm:
    """One period of leadership. A late renewal cannot revive an ended term, because a write may already have been
    fenced.
    """

    def __init__(self, is_leader: Callable[[], bool]) -> None:
        self._is_leader = is_leader
        self.ended = False

    def is_active(self) -> bool:
        """Return whether the term is still active. Thread-safe."""
        self.ended = self.ended or not self._is_leader()
        return not self.ended


class LeaderElector:
    """A candidate for one Lease. `identity` must be unique among the candidates.

    Candidates poll every `retry_period_s`, and the leader renews every `renew_period_s`. The leader cancels its
    work after `renew_deadline_s` without a renewal, and others take over after `lease_duration_s`. The work must
    stop between those two times. `on_read` gets the Lease, or None, after each read.

    Raises ValueError if the durations are inconsistent.
    """

    def __init__(
        self,
        client: Client,
        namespace: str,
        name: str,
        identity: str,
        *,
        lease_duration_s: float = 15.0,
        renew_deadline_s: float = 10.0,
        renew_period_s: float = 0.0,
        retry_period_s: float = 2.0,
        clock: Callable[[], datetime] = utc_now,
        on_read: Callable[[Mapping[str, Any] | None], None] = lambda _: None,
    ) -> None:
        if not identity:
            raise ValueError("identity must be non-empty and unique to this process")
        latest_renewal_s = renew_period_s + retry_period_s * (1 + _JITTER)
        if not lease_duration_s > renew_deadline_s > latest_renewal_s > renew_period_s >= 0:
            raise ValueError(
                "lease_duration_s > renew_deadline_s > renew_period_s + 1.2 * retry_period_s > renew_period_s >= 0 is "
                f"required, got {lease_duration_s}, {renew_deadline_s}, {renew_period_s}, {retry_period_s}"
            )
        self._client = client
        self._namespace = namespace
        self._name = name
        self._identity = identity
        self._lease_duration_s = lease_duration_s
        self._renew_deadline_s = renew_deadline_s
        self._renew_period_s = renew_period_s
        self._retry_period_s = retry_period_s
        self._clock = clock
        self._on_read = on_read
        self._observed: _ObservedLease | None = None
        self.predecessor = ""
        """The last other holder that was observed. It stays set after that holder has released the Lease."""
        self._log = _log.bind(lease=f"{namespace}/{name}", identity=identity)
        self._leader_gauge = metrics.LEADER_STATUS.labels(name)
        self._leader_gauge.set(0)
        self._needs_release = False
        self._read_at = -math.inf
        self._renewed_at = -math.inf
        self._valid_until = -math.inf
        """A deadline on the `system.boot_time` clock."""

    @property
    def leader(self) -> str:
        """The last observed holder identity, or an empty string."""
        return self._observed.holder if self._observed else ""

    @property
    def is_in_contact(self) -> bool:
        """Whether the Lease was read within the renew deadline, so that `leader` is current."""
        return system.monotonic() < self._read_at + self._renew_deadline_s

    async def run(self, on_started: Callable[[], Awaitable[None]]) -> None:
        """Run `on_started` whenever this process is the leader, until it returns or raises.

        If leadership is lost, the callback is cancelled and awaited, and the election resumes. The Lease is
        released on exit so that another candidate can take over immediately.
        """
        try:
            while True:
                await self._acquire()
                self._log.info("became leader")
                if await self._lead(on_started):
                    return
                self._log.warning("lost leadership")
        finally:
            await self._release()

    async def _lead(self, on_started: Callable[[], Awaitable[None]]) -> bool:
        """Run one term. Return True if the callback finished, or False if leadership was lost."""
        term = _LeaderTerm(self._is_lease_valid)
        leader_task = asyncio.ensure_future(_run_fenced(on_started, term))
        renewal = asyncio.ensure_future(self._renew_until_lost(term))
        self._leader_gauge.set(1)
        try:
            await asyncio.wait({leader_task, renewal}, return_when=asyncio.FIRST_COMPLETED)
            if leader_task.cancelled():
                return False  # The task was cancelled by a fenced write.
            if not leader_task.done():
                renewal.result()
                return False
            leader_task.result()
            return True
        finally:
            self._leader_gauge.set(0)
            try:
                await self._cancel_tasks(leader_task, renewal)
            finally:
                term.ended = True

    def _is_lease_valid(self) -> bool:
        return system.boot_time() < self._valid_until

    async def _acquire(self) -> None:
        logged_leader = failure_key = ""
        while True:
            try:
                result = await self._try_acquire_or_renew()
                self._client.failure_log.record_recovery(self._log, failure_key)
                if result is _AcquireResult.ACQUIRED:
                    return
                if result is _AcquireResult.HELD_BY_OTHER and logged_leader != self.leader:
                    logged_leader = self.leader
                    self._log.info("waiting to acquire the lease", leader=logged_leader)
            except KubeError as error:
                failure_key = self._client.failure_log.record_failure(
                    self._log, "failed to acquire the lease", self._name, error
                )
            await self._wait_for_retry()

    async def _renew_until_lost(self, term: _LeaderTerm) -> None:
        """Renew the Lease until another candidate holds it or the renew deadline passes."""
        while True:
            try:
                async with asyncio.timeout_at(self._renewed_at + self._renew_deadline_s):
                    await self._wait_for_retry(self._renewed_at + self._renew_period_s)
                    if not term.is_active() or await self._try_acquire_or_renew() is _AcquireResult.HELD_BY_OTHER:
                        return
            except TimeoutError:
                return
            except KubeError as error:
                self._log.warning("failed to renew the lease", error=type(error).__name__, message=error.message)

    async def _try_acquire_or_renew(self) -> _AcquireResult:
        """Try once to acquire the Lease, or to renew it if that is due. Raises KubeError."""
        # One Retry-After could use up the renew deadline, or acquire a Lease whose term is already over.
        with without_retries():
            return await self._acquire_or_renew()

    async def _acquire_or_renew(self) -> _AcquireResult:
        started_at = asyncio.get_running_loop().time()
        valid_until = system.boot_time() + self._renew_deadline_s
        try:
            lease = await self._client.get(LEASES, namespace=self._namespace, name=self._name)
        except NotFound:
            lease = None
        self._read_at = system.monotonic()
        self._on_read(lease)
        if lease is not None and not self._can_acquire(lease, started_at):
            self._valid_until = -math.inf
            return _AcquireResult.HELD_BY_OTHER
        is_fresh = started_at < self._renewed_at + self._renew_period_s and self._is_lease_valid()
        if lease is not None and self.leader == self._identity and is_fresh:
            return _AcquireResult.ACQUIRED
        try:
            self._needs_release = True
            if lease is None:
                written = await self._client.create(LEASES, self._build_acquired_lease(None))
            else:
                written = await self._client.update(LEASES, self._build_acquired_lease(lease))
        except AlreadyExists, Conflict:
            return _AcquireResult.CONFLICT  # Lost a race with another writer.
        self._observed = _ObservedLease(written, started_at)
        self._renewed_at = started_at
        self._valid_until = valid_until
        return _AcquireResult.ACQUIRED

    def _can_acquire(self, lease: Mapping[str, Any], now: float) -> bool:
        """Return whether the Lease is unheld, expired or already held by this process."""
        if self._observed is None or self._observed.manifest != lease:
            self._observed = _ObservedLease(lease, now)
        spec = self._observed.spec
        if self._observed.holder in ("", self._identity):
            return True
        self.predecessor = self._observed.holder
        duration_s = float(spec.get("leaseDurationSeconds") or self._lease_duration_s)
        return now >= self._observed.since + duration_s

    def _build_acquired_lease(self, lease: Mapping[str, Any] | None) -> dict[str, Any]:
        now = format_micro_time(self._clock())
        old: Mapping[str, Any] = (lease or {}).get("spec") or {}
        spec = {
            "leaseTransitions": 0,
            "acquireTime": now,
            **old,
            "holderIdentity": self._identity,
            "leaseDurationSeconds": math.ceil(self._lease_duration_s),
            "renewTime": now,
        }
        if lease is not None and old.get("holderIdentity") != self._identity:
            spec |= {"acquireTime": now, "leaseTransitions": (old.get("leaseTransitions") or 0) + 1}
        return {**(lease or self._build_empty_lease()), "spec": spec}

    def _build_empty_lease(self) -> dict[str, Any]:
        return {
            "apiVersion": LEASES.api_version,
            "kind": LEASES.kind,
            "metadata": {"namespace": self._namespace, "name": self._name},
        }

    async def _release(self) -> None:
        """Release the Lease if this process holds it. On failure, other candidates wait for it to expire."""
        if not self._needs_release:
            return
        try:
            async with asyncio.timeout(self._retry_period_s):
                lease = await self._client.get(LEASES, namespace=self._namespace, name=self._name)
                spec = lease.get("spec") or {}
                if spec.get("holderIdentity") == self._identity:
                    now = format_micro_time(self._clock())
                    released_spec = {**spec, "holderIdentity": "", "leaseDurationSeconds": 1, "renewTime": now}
                    await self._client.update(LEASES, {**lease, "spec": released_spec})
                    self._log.info("released the lease")
            self._needs_release = False
        except NotFound:  # The attempt to create it was cancelled, or the Lease was deleted.
            self._needs_release = False
        except (KubeError, TimeoutError) as error:
            self._log.warning("failed to release the lease", error=type(error).__name__)

    async def _cancel_tasks(self, *tasks: asyncio.Future[None]) -> None:
        """Cancel and await the tasks, logging any exceptions."""
        loop = asyncio.get_running_loop()
        started = loop.time()
        pending = [task for task in tasks if not task.done()]
        for task in pending:
            task.cancel()
        if pending:
            await asyncio.wait(pending)
        for task in pending:
            if not task.cancelled() and (error := task.exception()) is not None:
                self._log.error("leader task failed during cancellation", exc_info=error)
        if (elapsed_s := loop.time() - started) > self._lease_duration_s - self._renew_deadline_s:
            self._log.error("leader task stopped too late; another leader may have started", took_s=round(elapsed_s, 3))

    async def _wait_for_retry(self, due: float = -math.inf) -> None:
        """Sleep until the next poll, or until the event loop time `due` if that is earlier."""
        pause_s = self._retry_period_s * system.uniform(1.0, 1.0 + _JITTER)
        due_in_s = due - asyncio.get_running_loop().time()
        await asyncio.sleep(min(pause_s, due_in_s) if due_in_s > 0 else pause_s)


async def _run_fenced(on_started: Callable[[], Awaitable[None]], term: _LeaderTerm) -> None:
    set_leader_check(term.is_active)
    await on_started()
