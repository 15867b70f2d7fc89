"""The entry point of the lifecycle. It decides whether a zone needs work, and when to look at it again."""

from __future__ import annotations

from dataclasses import dataclass, replace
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
from controllers.providers.shared.lifecycle.errors import RequestDelayedError, Scope
from controllers.providers.shared.lifecycle.events import ZoneEvents
from controllers.providers.shared.lifecycle.model import Item
from controllers.providers.shared.lifecycle.protocol import ApiProvider
from controllers.providers.shared.lifecycle.record_set import SUBMITTED
from controllers.providers.shared.lifecycle.steps import Report, Steps, ZoneMemory
from controllers.providers.shared.lifecycle.store import SendPatches, StatusStore, read_saved_class, read_stored_zone
from controllers.providers.shared.ownership import ZoneOwners
from controllers.providers.shared.reporter import StatusReporter
from controllers.providers.shared.status import StatusDelay
from controllers.providers.shared.view import ItemCache, ZoneUnitPhase, ZoneUnitView, determine_phase, gather_zone_unit
from controllers.runtime.controller import Requeue
from kube import system
from kube.fencing import fenced
from kube.objects import ObjectKey
from kube.ratelimit import Backoff
from zonemodel.name import Fqdn

RESYNC_JITTER: Final = 0.1
"""Resyncs are up to this fraction late, which spreads out the zones that a restart reconciles together."""

_log = structlog.get_logger(__name__)


@dataclass(slots=True)
class _Schedule:
    """When a zone is next reconciled.

    Attributes:
        inputs: What the last complete reconcile saw and wrote. While they are unchanged, nothing is done before `due`.
        due: Monotonic time in seconds.
        request: The last value of the reconcile-request annotation.
        identity: The identity that the zone uses, which its ZoneClass no longer tells once it is deleted.
    """

    memory: ZoneMemory
    health: ZoneHealth[Item]
    inputs: object = None
    due: float = 0.0
    failures: int = 0
    request: str | None = None
    identity: ObjectKey | None = None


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

    def forget_unit(self, part: ObjectKey) -> None:
        """Drop the cached state of a deleted ZoneUnit."""
        self._reporter.forget_unit(part)
        self._owners.forget(part)

    def zones_using_identity(self, identity: ObjectKey) -> list[ObjectKey]:
        """Return the Zones to reconcile when an identity or its credentials change."""
        return [key for key, schedule in self._schedules.items() if schedule.identity == identity]

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        """Reconcile all ZoneUnit parts of a zone. Raises KubeError."""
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
            await self._remove_finalizers(view)  # only part 0 knows the zone, and it is gone
            return None

        schedule = self._get_schedule(key)
        access = self._resolve_access(view, schedule)
        if access.is_verifying:
            return resync  # the identity's controller enqueues the zone when it is done
        # Most reconciles are triggered by this controller's own status writes, and must not cost a request.
        wait_s = schedule.due - self._context.now()
        if wait_s > 0 and schedule.inputs == self._inputs(view, access, schedule.health.revision):
            return Requeue(wait_s)
        try:
            return await self._run(view, view.main, access, schedule)
        except RequestDelayedError as delay:
            return Requeue(delay.retry_after_s)

    async def _run(self, view: ZoneUnitView, main: ZoneUnit, access: Access, schedule: _Schedule) -> Requeue | None:
        schedule.inputs = None  # If this run fails, the next one must not be skipped as unchanged.
        request = main.meta.annotations.get(RECONCILE_REQUEST)
        if request != schedule.request:
            schedule.request = request
            schedule.memory.backoff.retry_now()

        steps = self._create_steps(view, main, access, schedule)
        health_revision = schedule.health.revision  # A change during the requests below needs another reconcile.
        # Every call to a backend is among these steps, so no provider has to check the Lease itself.
        report = await fenced(steps.finalize() if main.deleting else steps.sync())
        if report is None:  # Finalization is complete.
            await self._remove_finalizers(view)
            return None
        await steps.store.report(report.accepted, report.programmed, report.results)
        await self._send(self._reporter.finalize_drained(view.parts))

        requeue = self._reporter.requeue_after(view.key, self._next_wait_s(view.key, report, schedule))
        schedule.inputs = self._inputs(view, access, health_revision)
        schedule.due = self._context.now() + requeue.after_s
        return requeue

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
        events = ZoneEvents(self._context.recorder, view.key)
        acquire = partial(self._owners.acquire, main)
        return Steps(self._provider, main, access, store, memory, events, acquire, self._context.now)

    def _inputs(self, view: ZoneUnitView, access: Access, health_revision: int) -> object:
        """Return a value that changes with anything outside the provider that affects the zone's reconcile."""
        parts = [(part.meta.uid, part.meta.generation, part.deleting) for part in view.parts]
        statuses = [self._reporter.get_status(part) for part in view.parts]
        request = view.parts[0].meta.annotations.get(RECONCILE_REQUEST)
        return parts, statuses, request, access, health_revision

    def _next_wait_s(self, key: ObjectKey, report: Report, schedule: _Schedule) -> float:
        failure = report.failure
        if failure is None:
            schedule.failures = 0
            resync_s = self._provider.intervals.resync_s * system.uniform(1.0, 1.0 + RESYNC_JITTER)
            return min((resync_s, *report.waits_s))
        _log.warning(
            "Provider request failed",
            provider=self._provider.name,
            zone=str(key),
            kind=type(failure).__name__,
            reason=failure.reason.value,
            scope=failure.scope.name.lower(),
        )
        if any(result.condition is SUBMITTED for result in report.results.values()):
            schedule.failures = 0  # Accepted changes must be confirmed soon, however long another has been failing.
        backoff_s = self._backoff.delay_s(schedule.failures)
        schedule.failures += 1
        if failure.scope is Scope.OPERATION:
            # Such a limit lasts long, and quick retries would take the account's requests from other zones.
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
            codec = ItemCodec(provider.routing, provider.codec.convert, _reject)
            self._schedules[key] = _Schedule(memory, ZoneHealth(key, context.health, context.recorder, codec))
        return self._schedules[key]

    def _convert_declared(self, source: UnitRecordSet, domain: Fqdn) -> Item:
        """Convert an item as if all of its values were healthy, so that no codec needs to know about health checks."""
        plain = without_checks(source)
        item = self._provider.codec.convert(plain, domain)
        return item if plain is source else replace(item, source=source)

    def _saved_zone_id(self, unit: ZoneUnit) -> str | None:
        # Not `get_status`: given a newer object than a running reconcile's, it would discard that reconcile's cached write.
        return self._provider.state_format.load_zone(read_stored_zone(unit.status)).zone_id


def _reject(item: Item, error: str) -> Item:
    return replace(item, desired=None, error=error)
