"""The entry point of the lifecycle. It decides whether a zone needs any requests, and when to requeue."""

from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

import structlog

from controllers.api.group import RECONCILE_REQUEST
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit
from controllers.core.providercontract.conversion_queue import CONVERSION_PENDING
from controllers.providers.shared.context import ControllerContext
from controllers.providers.shared.health.answer import without_checks
from controllers.providers.shared.health.tracker import ItemCodec, ZoneHealth
from controllers.providers.shared.lifecycle.access import Access, resolve_access
from controllers.providers.shared.lifecycle.backoff import ChangeBackoff
from controllers.providers.shared.lifecycle.drift import DriftCheck, DriftPacer
from controllers.providers.shared.lifecycle.errors import ProviderError, RequestDelayedError, Scope
from controllers.providers.shared.lifecycle.events import ZoneEvents
from controllers.providers.shared.lifecycle.model import Item
from controllers.providers.shared.lifecycle.protocol import ApiProvider
from controllers.providers.shared.lifecycle.record_set import SUBMITTED
from controllers.providers.shared.lifecycle.selection import Baseline
from controllers.providers.shared.lifecycle.steps import Report, Steps, ZoneMemory
from controllers.providers.shared.lifecycle.store import SendPatches, StatusStore, read_saved_class, read_stored_zone
from controllers.providers.shared.ownership import ZoneOwners
from controllers.providers.shared.reporter import StatusReporter
from controllers.providers.shared.status import StatusDelay
from controllers.providers.shared.view import (
    ItemCache,
    ZoneUnitPhase,
    ZoneUnitView,
    determine_phase,
    find_managed_main,
    gather_zone_unit,
)
from controllers.runtime.controller import Requeue, earlier_errors
from controllers.runtime.metrics import observe_provider_calls, start_provider_counters
from lib.base import system
from lib.base.ratelimit import Backoff, TokenBucket
from lib.kube.fencing import fenced
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn

BULK_RECORDS: Final = 20
"""A zone with more unfinished RecordSets than this is doing bulk work, and sends changes only once per poll interval.

This applies only to a service whose changes have to propagate, such as Route 53. The number is high enough that a few
hostnames which change together are not slowed down.
"""
BURST_BATCHES: Final = 6
"""How many batches a zone may send in quick succession. After that, the zone sends one batch per poll interval.

This applies only to a service whose changes have to propagate, such as Route 53. A write of ownership entries for new
records counts as a batch too.
"""
RESYNC_JITTER: Final = 0.1
"""The largest random delay of a drift check, as a fraction of the resync interval.

After a restart, all zones are reconciled together. The delay spreads out their later checks.
"""

_log = structlog.get_logger(__name__)


@dataclass(slots=True)
class _Schedule:
    """The in-memory state that decides when a zone is next reconciled. Times are in monotonic seconds.

    Attributes:
        batches: The rate limiter for syncs that send a change which has to propagate.
        inputs: The ZoneUnits, settings and credentials as of the end of the last complete reconcile. While they are
            unchanged, reconciles before `due` are skipped.
        due: When the zone is next reconciled if its inputs do not change.
        work_due: When the zone next needs a full reconcile. Before that, only the oldest pending change is polled.
        batch_due: The earliest time of the next sync of a busy zone, even if edits arrive sooner.
        pacer: Paces the drift checks of the account that the last reconcile used.
        request: The last value of the reconcile-request annotation.
        identity: The identity that the zone uses. It is remembered in case the ZoneClass is deleted.
        access: The settings and credentials that the last reconcile used. None before the first reconcile.
        has_work: The zone needs a sync even if its status looks finished, so the sync does not wait for the next drift
            check.
        health_revision: The revision of `health` that was last reported.
    """

    memory: ZoneMemory
    health: ZoneHealth[Item]
    batches: TokenBucket
    inputs: object = None
    due: float = 0.0
    work_due: float = 0.0
    batch_due: float = 0.0
    pacer: DriftPacer | None = None
    failures: int = 0
    request: str | None = None
    identity: ObjectKey | None = None
    access: Access | None = None
    has_work: bool = False
    health_revision: int = 0
    check: DriftCheck = field(default_factory=DriftCheck)


class Lifecycle:
    """The reconciler of a provider's zones, keyed by the Zone. The controller supplies `send`, which writes the patches."""

    def __init__(self, provider: ApiProvider, context: ControllerContext, send: SendPatches) -> None:
        intervals = provider.intervals
        self._provider = provider
        self._context = context
        self._send = send
        self._reporter = StatusReporter(context, {StatusDelay.PENDING: 0.0, StatusDelay.OUTAGE: intervals.outage_s})
        self._owners = ZoneOwners(context.informers, self._saved_zone_id)
        self._backoff = Backoff(intervals.retry_s, 2 * intervals.retry_s, intervals.max_retry_s)
        self._schedules: dict[ObjectKey, _Schedule] = {}
        self._pacers: dict[str, DriftPacer] = {}
        start_provider_counters(provider.name)

    def forget_unit(self, part: ObjectKey) -> None:
        """Drop the cached state of a deleted ZoneUnit."""
        self._owners.forget(part)

    def zones_using_identity(self, identity: ObjectKey) -> list[ObjectKey]:
        """Return the Zones to reconcile when an identity or its credentials change."""
        return [key for key, schedule in self._schedules.items() if schedule.identity == identity]

    async def report_error(self, key: ObjectKey, message: str) -> None:
        """Report on the zone that its reconciles keep failing. Raises KubeError."""
        await self._send(self._reporter.report_error(find_managed_main(self._context, key), message))

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        """Reconcile all ZoneUnit parts of a zone. Raises KubeError."""
        self._reporter.start_reconcile(key)
        view = gather_zone_unit(self._context, key)
        phase = determine_phase(view, self._context.binding)
        resync = Requeue(self._provider.intervals.resync_s)
        if phase is ZoneUnitPhase.IGNORE:
            self._drop_schedule(key)
            self._reporter.forget_zone(key)
            return None
        if phase is ZoneUnitPhase.WAIT or view.stored_class is CONVERSION_PENDING:
            return resync
        if view.main is None:
            # Only part 0 has the zone's state, and part 0 is gone. So nothing can be cleaned up for the remaining
            # parts.
            await self._remove_finalizers(view)
            return None

        schedule = self._get_schedule(key)
        access = self._resolve_access(view, schedule)
        if access.is_verifying:
            # The identity's controller is still verifying the credentials, and enqueues the zone when it has finished.
            return resync
        if (batch_wait_s := schedule.batch_due - self._context.now()) > 0:
            return Requeue(batch_wait_s)
        # Skip the reconcile if its inputs are unchanged and nothing is due. Most reconciles are triggered by this
        # controller's own status writes, and must not cost a request to the DNS service.
        if schedule.inputs == self._inputs(view, access, schedule.health.revision):
            await self._poll_if_due(schedule)
            if (wait_s := schedule.due - self._context.now()) > 0:
                return Requeue(wait_s)
        try:
            return await self._run(view, view.main, access, schedule)
        except RequestDelayedError as delay:
            return Requeue(delay.retry_after_s)

    async def _poll_if_due(self, schedule: _Schedule) -> None:
        """If a zone is only waiting for a change to propagate, poll that change instead of running a full reconcile.

        While the change is still pending, this moves `schedule.due` forward, so the caller skips the reconcile.
        """
        awaited = schedule.memory.awaited
        if awaited is None or not schedule.due <= self._context.now() < schedule.work_due:
            return
        if schedule.pacer is not None:
            schedule.pacer.give_way()
        try:
            await fenced(awaited.poll())
        except ProviderError:
            # Leave the zone due. The full reconcile then polls the change again, and reports the error.
            return
        if not awaited.is_finished:
            schedule.due = min(schedule.work_due, self._context.now() + self._provider.intervals.change_poll_s)

    async def _run(self, view: ZoneUnitView, main: ZoneUnit, access: Access, schedule: _Schedule) -> Requeue | None:
        await schedule.memory.items.warm(view.parts)
        steps = self._create_steps(view, main, access, schedule)
        # Read the revision before any request is sent. If a health check changes its result during the requests, the
        # revision no longer matches, and the zone is reconciled again.
        health_revision = schedule.health.revision
        self._notice_changes(steps, schedule)
        pacer = schedule.pacer = self._get_pacer(steps)
        is_idle = pacer is not None and not schedule.has_work and steps.is_settled()
        if is_idle and schedule.inputs != self._inputs(view, access, health_revision):
            # The inputs changed although no record needs work, for example because the credentials are new. That can
            # affect all zones of an account at once. So make a drift check due, which is paced, instead of syncing
            # immediately.
            schedule.check.due = min(schedule.check.due, self._context.now())
        check_wait_s = schedule.check.wait_s(self._context.now(), pacer)
        if is_idle and check_wait_s > 0:
            return self._rest(view, access, schedule, check_wait_s)

        # Clear the remembered inputs. If this reconcile raises an error, the retry must not be skipped as unchanged.
        schedule.inputs = None
        schedule.has_work = not is_idle
        started_at = self._context.now()
        report = await self._take_steps(steps, schedule, pacer, checks_drift=check_wait_s <= 0)
        # The ZoneUnit is terminating, and nothing is left to clean up at the DNS service.
        if report is None:
            await self._remove_finalizers(view)
            return None
        await steps.store.report(report.accepted, report.programmed, report.results)
        await self._send(self._reporter.finalize_drained(view.parts))

        schedule.health_revision = health_revision
        schedule.memory.awaited = report.awaited
        poll_s = self._provider.intervals.change_poll_s
        wait_s = self._reporter.requeue_after(view.key, self._plan_next_run(view.key, report, schedule, pacer)).after_s
        self._pace_batches(schedule, steps.store, report, started_at)
        schedule.work_due = self._context.now() + wait_s
        return self._rest(view, access, schedule, wait_s if report.awaited is None else min(wait_s, poll_s))

    def _pace_batches(self, schedule: _Schedule, store: StatusStore, report: Report, started_at: float) -> None:
        """After a sync has sent changes that must propagate, set `schedule.batch_due`, the earliest next sync.

        Each batch costs several requests. During bulk work or a steady stream of edits, a pause lets more changes share
        the next batch.
        """
        saved = store.record_sets
        sent = [key for key in saved if report.results[key].state.change_id not in (None, saved[key].change_id)]
        if not sent:
            return
        now = self._context.now()
        schedule.batches.reserve(now)
        if schedule.memory.snapshot is not None and not all(saved[key].ids for key in sent):
            # The sync created records in a zone that tracks ownership. Writing their ownership entries took another
            # batch.
            schedule.batches.reserve(now)
        schedule.batch_due = now + schedule.batches.delay_s(now)
        if store.count_unsettled() > BULK_RECORDS:
            # Count the pause from the start of this sync. Edits have been accumulating since then, so a slow sync needs
            # no further pause.
            schedule.batch_due = max(schedule.batch_due, started_at + self._provider.intervals.change_poll_s)

    def _notice_changes(self, steps: Steps, schedule: _Schedule) -> None:
        """Update the schedule for events that do not change the ZoneUnit's generation.

        These are a restart, a new reconcile-request annotation, new settings or credentials, a new result of a health
        check, and an earlier reconcile that raised an error.
        """
        memory = schedule.memory
        request = steps.main.meta.annotations.get(RECONCILE_REQUEST)
        if schedule.access is None:
            # This is the zone's first reconcile since a restart. If the status shows no unfinished work, trust it until
            # the zone's next drift check, so that an edit need not list the whole zone.
            memory.baseline = Baseline.from_status(steps.store) if steps.is_settled() else None
        elif request != schedule.request:
            memory.backoff.retry_now()
            if memory.snapshot is not None:
                memory.snapshot.retry_now()
            memory.baseline = None
            schedule.has_work = True
        elif steps.access != schedule.access:
            memory.baseline = None
        schedule.request = request
        schedule.access = steps.access
        if schedule.health.revision != schedule.health_revision:
            schedule.has_work = True
        if earlier_errors().count:
            # An earlier reconcile raised an error, so force a real sync. A reconcile that only waited for the next
            # drift check would succeed, and clear the error without having retried anything.
            schedule.has_work = True

    def _get_pacer(self, steps: Steps) -> DriftPacer | None:
        requests_per_s = self._provider.requests_per_s
        if requests_per_s is None or (account_id := steps.account_id()) is None:
            return None
        return self._pacers.setdefault(account_id, DriftPacer(requests_per_s))

    async def _take_steps(
        self, steps: Steps, schedule: _Schedule, pacer: DriftPacer | None, *, checks_drift: bool
    ) -> Report | None:
        counting: AbstractContextManager[object] = nullcontext()
        if checks_drift:
            schedule.memory.baseline = None
            counting = schedule.check.take_turn()
        elif pacer is not None:
            counting = observe_provider_calls(pacer.give_way)
        with counting:
            # `fenced` cancels the steps if this manager loses the Lease. Providers are called from within these steps,
            # so a provider must check the Lease itself only if it writes from another task or thread.
            return await fenced(steps.finalize() if steps.main.deleting else steps.sync())

    def _plan_next_run(self, key: ObjectKey, report: Report, schedule: _Schedule, pacer: DriftPacer | None) -> float:
        """Schedule the next drift check, and return the time until that or other work is due."""
        now = self._context.now()
        # If the service has accepted changes, reset the backoff. Only the next sync can confirm those changes, and it
        # must come soon even if another change keeps failing. A change with an ID needs no reset, because it is polled
        # during a backoff.
        if report.awaited is None and any(result.condition is SUBMITTED for result in report.results.values()):
            schedule.failures = 0
        if report.failure is not None:
            backoff_s = self._backoff_s(key, report.failure, schedule)
            if not schedule.has_work:
                # Only a drift check failed, so retry it as a paced drift check. Otherwise, after an outage, all zones
                # would retry at once and delay the edits that have piled up.
                schedule.check.reschedule(now + backoff_s)
            return backoff_s

        schedule.failures = 0
        schedule.has_work = bool(report.waits_s) or report.awaited is not None
        if not report.is_partial:
            resync_s = self._provider.intervals.resync_s * system.uniform(1.0, 1.0 + RESYNC_JITTER)
            schedule.check.reschedule(now + resync_s)
        # The drift check may be due already, because too many pending changes prevented it or because it became due
        # during this reconcile. Wait one poll interval then, instead of requeuing at once.
        check_wait_s = schedule.check.wait_s(now, pacer)
        if check_wait_s <= 0:
            check_wait_s = self._provider.intervals.change_poll_s
        return min((check_wait_s, *report.waits_s))

    def _rest(self, view: ZoneUnitView, access: Access, schedule: _Schedule, wait_s: float) -> Requeue:
        """Requeue the zone after `wait_s`, and skip any reconcile before then unless the zone's inputs change."""
        schedule.inputs = self._inputs(view, access, schedule.health_revision)
        schedule.due = self._context.now() + wait_s
        return Requeue(wait_s)

    def _resolve_access(self, view: ZoneUnitView, schedule: _Schedule) -> Access:
        saved = read_saved_class(self._reporter.get_status(view.parts[0]))
        memory = schedule.memory
        access = resolve_access(self._provider, self._context.binding, view, saved, memory.last_credentials)
        memory.last_credentials = access.credentials or memory.last_credentials
        schedule.identity = access.settings.identity if access.settings is not None else None
        return access

    def _create_steps(self, view: ZoneUnitView, main: ZoneUnit, access: Access, schedule: _Schedule) -> Steps:
        memory = schedule.memory
        statuses = map(self._reporter.get_status, view.parts)
        items = schedule.health.select(memory.items.get_items(view.parts), main.spec.zone, statuses)
        store = StatusStore(
            view, items, self._provider.state_format, self._reporter, self._send, schedule.health.health_of
        )
        store.saved_class = access.settings.saved if access.settings is not None else None
        events = ZoneEvents(self._context.recorder, view.key, self._context.reverts.publish)
        acquire = partial(self._owners.acquire, main)
        return Steps(
            self._provider, main, access, store, memory, events, acquire, self._context.now, self._context.is_absent
        )

    def _inputs(self, view: ZoneUnitView, access: Access, health_revision: int) -> object:
        """Return the inputs of a zone's reconcile, other than the records at the DNS service, as one comparable value.

        `reconcile` skips the zone while this value is unchanged and nothing is due.
        """
        parts = [(part.meta.uid, part.meta.generation, part.deleting) for part in view.parts]
        statuses = [self._reporter.get_status(part) for part in view.parts]
        request = view.parts[0].meta.annotations.get(RECONCILE_REQUEST)
        return parts, statuses, request, access, health_revision, earlier_errors()

    def _backoff_s(self, key: ObjectKey, failure: ProviderError, schedule: _Schedule) -> float:
        _log.warning(
            "Provider request failed",
            provider=self._provider.name,
            zone=str(key),
            kind=type(failure).__name__,
            reason=failure.reason.value,
            scope=failure.scope.name.lower(),
        )
        backoff_s = self._backoff.delay_s(schedule.failures)
        schedule.failures += 1
        if failure.scope is Scope.OPERATION:
            # The error is a lasting limit, such as the account's maximum number of zones. Quick retries would not help,
            # and would use up the rate limit that other zones need.
            backoff_s = max(backoff_s, self._provider.intervals.rejection_retry_s)
        return max(backoff_s, failure.retry_after_s)

    async def _remove_finalizers(self, view: ZoneUnitView) -> None:
        await self._send(self._reporter.finalize(view.key, view.parts))
        self._drop_schedule(view.key)

    def _drop_schedule(self, key: ObjectKey) -> None:
        if (schedule := self._schedules.pop(key, None)) is not None:
            schedule.health.close()

    def _get_schedule(self, key: ObjectKey) -> _Schedule:
        if key not in self._schedules:
            provider, context = self._provider, self._context
            memory = ZoneMemory(ItemCache(self._convert_declared), ChangeBackoff(provider, context.now))
            codec = ItemCodec(provider.routing, provider.codec.convert, _reject, _omit)
            batches = TokenBucket(1 / provider.intervals.change_poll_s, BURST_BATCHES, context.now())
            self._schedules[key] = _Schedule(memory, ZoneHealth(key, context.health, context.recorder, codec), batches)
        return self._schedules[key]

    def _convert_declared(self, source: UnitRecordSet, domain: Fqdn) -> Item:
        """Convert an item as if all of its values were healthy, so that no codec needs to know about health checks."""
        plain = without_checks(source)
        item = self._provider.codec.convert(plain, domain)
        return item if plain is source else replace(item, source=source)

    def _saved_zone_id(self, unit: ZoneUnit) -> str | None:
        return self._provider.state_format.load_zone(read_stored_zone(unit.status)).zone_id


def _reject(item: Item, error: str) -> Item:
    return replace(item, desired=None, error=error)


def _omit(item: Item) -> Item:
    return replace(item, is_omitted=True)
