"""The reconcile loop and watches of the core controller.

The queue key is a Zone. Each reconcile gathers inputs, composes and writes the ZoneUnits, and updates statuses.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from functools import partial
from typing import Final

from controllers.api.condition import (
    ACCEPTED,
    RECORD_SET_REASONS,
    ZONE_REASONS,
    AdvisoryType,
    Condition,
    ConditionStatus,
    ConditionType,
    Reason,
    changed_conditions,
    find_condition,
    is_blocked,
    is_condition_true,
    status_cache_key,
    summarize_condition,
)
from controllers.api.derived import is_for_source, tenant_of
from controllers.api.group import CORE_FINALIZERS, RECORD_SETS, UNDELETE, ZONES
from controllers.api.provider import Provider
from controllers.api.record_set import RecordSet, RecordSetStatus
from controllers.api.record_withdrawal import (
    RECORD_WITHDRAWALS,
    RecordWithdrawal,
    RecordWithdrawalStatus,
    RecordWithdrawalWaiver,
)
from controllers.api.update_key import DYNAMIC_LABEL
from controllers.api.zone import BlockCause, Removal, Zone, ZoneStatus, is_removal_requested
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit
from controllers.core.declaration.owner import find_hidden
from controllers.core.declaration.takeover import evaluate_takeover
from controllers.core.declaration.zone_rule import deletion_blocked_reason, validate_references
from controllers.core.providercontract.contract import ContractCache
from controllers.core.providercontract.conversion import ConversionClient
from controllers.core.providercontract.conversion_queue import ConversionQueue, Converter
from controllers.core.state.authority import consent_inputs, overlap_keys
from controllers.core.state.delegation_reports import DelegationReports
from controllers.core.state.family import Lookups, find_lasting_delegation
from controllers.core.state.inputs import (
    CLASS_INDEX,
    DOMAIN_INDEX,
    PROVIDER_INDEX,
    ZONE_INDEX,
    CoreInformers,
    DelegationInputs,
    GuardInputs,
    IncludeInputs,
    ReplacementInputs,
    ZoneInputs,
    find_included,
    gather,
    read_sources,
    zone_key_of,
)
from controllers.core.state.places import acknowledge_switch, combine_results, may_compose
from controllers.core.state.projected_status import ProjectedStatus
from controllers.core.state.withdrawal_informers import claim_key_of
from controllers.core.withdrawal.inventory import limit_warning
from controllers.core.withdrawal.projection import changed_withdrawals
from controllers.core.zoneunit.acceptance import with_pending_claims
from controllers.core.zoneunit.batches import BatchWindow
from controllers.core.zoneunit.bursts import Bursts
from controllers.core.zoneunit.cache import CompositionCache, is_healthy
from controllers.core.zoneunit.cascade import read_cascades
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.composition import Composition, first_rejection
from controllers.core.zoneunit.conversion import conversion_requests
from controllers.core.zoneunit.deletion import can_undelete
from controllers.core.zoneunit.floods import LONE_CHANGES, Floods
from controllers.core.zoneunit.guard import GuardedChangeSet
from controllers.core.zoneunit.hold import POLL_S
from controllers.core.zoneunit.pacing import SHARE_OBJECTS, StatusShares, find_backlog, postpone_excess
from controllers.core.zoneunit.projection import (
    SharedStatuses,
    adds_only_progress,
    awaits_provider,
    project_record_set,
    project_zone,
    strip_provider_status,
    with_delegated,
    with_reconcile_error,
    with_reporter,
)
from controllers.core.zoneunit.rules.rename import find_replacement_zone
from controllers.core.zoneunit.rules.stand_ins import find_requests
from controllers.core.zoneunit.write_failure import apply_finalizer_failures, apply_write_failures
from controllers.core.zoneunit.writer import ZoneUnitWriter, find_plain_edits
from controllers.derived.clearance import Clearances
from controllers.derived.unreported import UnreportedChanges
from controllers.runtime import metrics
from controllers.runtime.controller import (
    BATCH_DELAY_S,
    FOLLOW_UPS,
    Controller,
    Requeue,
    Watches,
    earlier_errors,
    has_changed,
    old_and_new,
    own_key,
)
from controllers.runtime.recorder import EventRecorder, EventType
from controllers.runtime.writes import RejectionCache, run_concurrently, send_patch, status_patch
from lib.base import system
from lib.base.fairness import TimeSlice
from lib.base.timestamp import format_time, utc_now
from lib.kube import own_writes
from lib.kube.client import Client
from lib.kube.errors import Invalid, NotFound
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey, ObjectMeta, ObjectReference, ResourceRef
from lib.zonemodel.name import ancestors, is_at_or_below


class OverlapTracker:
    """A tracker of Zones with equal or nested domains, such as example.com and lab.example.com.

    Whether one such Zone is accepted depends on the ZoneUnits of the other. The tracker keeps the two from taking the
    same names in concurrent reconciles, and finds the Zones to requeue when one of them changes.
    """

    def __init__(self, informers: CoreInformers) -> None:
        self._informers = informers
        self._directory = informers.directory
        self._writing: set[ObjectKey] = set()

    def must_wait(self, inputs: ZoneInputs, composition: Composition) -> bool:
        """Return whether a composition must be retried later, because an overlapping Zone is writing its ZoneUnit.

        This applies if the composition creates a ZoneUnit or adds items. The other Zone may just have taken the same
        names, and the informer cache would not show that yet.
        """
        if inputs.zone is None or not _acquires_names(inputs, composition):
            return False
        return self._has_unseen_write(inputs.zone, is_new=not inputs.units)

    @contextmanager
    def writing(self, inputs: ZoneInputs, composition: Composition) -> Iterator[None]:
        """Mark a Zone as having ZoneUnit writes that the informer cache does not show, for `must_wait` of other Zones.

        A composition that creates a ZoneUnit or adds items is marked from the start of the block, and any other from
        the end. The mark is removed once the cache shows the writes of the block.
        """
        if _acquires_names(inputs, composition):
            self._writing.add(inputs.key)
        try:
            with own_writes.collect() as writes:
                yield
        finally:
            self._writing.add(inputs.key)
            writes.call_when_cached(partial(self._writing.discard, inputs.key))

    def _has_unseen_write(self, zone: Zone, *, is_new: bool) -> bool:
        """Return whether a Zone with an equal or nested domain has a ZoneUnit write that the cache does not show yet.

        Two cases count: the other Zone has no cached ZoneUnit, or this Zone is new and lies within the other's domain.
        """
        for other in self.zones_at(*overlap_keys(zone.spec.domain_name)):
            units = self._informers.all_units.by_index(ZONE_INDEX, other.key)
            relevant = not units or (is_new and is_at_or_below(zone.spec.domain_name, other.spec.domain_name))
            if relevant and other.key in self._writing:
                return True
        return False

    def zones_at(self, *index_keys: str) -> Iterator[Zone]:
        """Yield the Zones that the informer's domain index lists under these keys."""
        for index_key in index_keys:
            yield from self._informers.zones.by_index(DOMAIN_INDEX, index_key)

    def _keys_without_unit(self, domain: str) -> Iterator[ObjectKey]:
        return (zone.key for zone in self.zones_at(*overlap_keys(domain)) if self._directory.unit_of(zone) is None)

    def keys_for_zone(self, change: Change[Zone]) -> Iterator[ObjectKey]:
        """Yield the Zones with an equal or nested domain that must be reconciled after a Zone event.

        Zones without a ZoneUnit are always yielded, because the changed Zone may be what keeps them from being
        accepted. A new spec also affects child Zones and other views, which read the grants, evictions and selectors.
        """
        for domain in {zone.spec.domain_name for zone in (change.old, change.new) if zone}:
            yield from self._keys_without_unit(domain)
            if change.old is None or change.new is None or change.old.spec != change.new.spec:
                yield from (zone.key for zone in self.zones_at(f".{domain}"))
                yield from (zone.key for zone in self.zones_at(domain))
            # The tenants of a terminating child Zone may now get their names in the parent Zones.
            is_terminating = change.new is not None and change.new.deleting
            # The parent Zones freeze the hostnames of a private child, and record that in their status.
            has_new_reach = len({zone.status.reachable_from for zone in (change.old, change.new) if zone}) > 1
            if is_terminating or has_new_reach or change.new is None:
                yield from (zone.key for zone in self.zones_at(*ancestors(domain)))

    def keys_for_unit(self, change: Change[ZoneUnit]) -> Iterator[ObjectKey]:
        """Yield the Zones with an equal or nested domain that must be reconciled after a ZoneUnit event.

        A change to ordinary records yields only the Zones without a ZoneUnit, and terminating Zones of that domain.
        """
        old, new = change.old, change.new
        for domain in {unit.spec.zone.domain_name for unit in (old, new) if unit}:
            if old is None or new is None or old.meta.uid != new.meta.uid or consent_inputs(old) != consent_inputs(new):
                yield from (zone.key for zone in self.zones_at(*overlap_keys(domain)))
            elif old.meta.generation != new.meta.generation:
                yield from self._keys_without_unit(domain)
                # A terminating Zone keeps its records until the Zone that replaces it has items for them, and this
                # write may have added those items.
                yield from (zone.key for zone in self.zones_at(domain) if zone.deleting)


PROVISIONAL_STATUS_DELAY_S: Final = 1.0
REPLACEMENT_GRACE: Final = timedelta(seconds=30)

type Claim = Zone | RecordSet | RecordWithdrawal
type ClaimStatus = ZoneStatus | RecordSetStatus | RecordWithdrawalStatus


@dataclass(frozen=True, slots=True)
class _Plan:
    """A composition together with the inputs that it was computed from.

    `backlog` has the postponed RecordSets that were left out of the inputs, because their turn is still far off.
    """

    inputs: ZoneInputs
    composition: Composition
    backlog: Collection[ObjectKey]


class CoreReconciler:
    """The reconciler of ZoneUnits and claim statuses. The manager runs `controller` and `conversions`."""

    def __init__(
        self,
        client: Client,
        informers: CoreInformers,
        recorder: EventRecorder,
        *,
        delegation_reports: DelegationReports | None = None,
        clearances: Clearances | None = None,
        endpoint_namespace: str | None = None,
        converter: Converter | None = None,
        wall_clock: Callable[[], datetime] = utc_now,
        clock: Callable[[], float] = system.monotonic,
    ) -> None:
        self._client = client
        self._informers = informers
        self._recorder = recorder
        self._endpoint_namespaces = frozenset([endpoint_namespace] if endpoint_namespace else [])
        self._wall_clock = wall_clock
        self._clock = clock
        self._writer = ZoneUnitWriter(client)
        self._caches: defaultdict[ObjectKey, CompositionCache] = defaultdict(CompositionCache)
        self._provisional: dict[ObjectKey, dict[tuple[str, ObjectKey], float]] = {}
        self._unreported = UnreportedChanges(wall_clock)
        self._bursts = Bursts(clock)
        self._floods = Floods(clock)
        self._overlaps = OverlapTracker(informers)
        self._contracts = ContractCache()
        self._delegation_reports = delegation_reports or DelegationReports()
        self._clearances = clearances
        self._batch_window = BatchWindow(clock)
        self._rejections: RejectionCache[tuple[str, ObjectKey]] = RejectionCache(clock)
        self.controller = Controller(
            "core",
            self.reconcile,
            report_error=self._report_error,
            workers=4,
            batch_delay_s=BATCH_DELAY_S,
            follow_ups=FOLLOW_UPS,
            replaces_requeues=True,
            initial_cost=lambda key: len(self._caches[key].pending),
        )
        self.conversions = ConversionQueue(converter or ConversionClient(), self.controller.enqueue)
        self._blocked_zones = metrics.StateGauge(metrics.GUARD_HOLDS, metrics.GUARD_HELD_ZONES)
        self._read_error = ""
        self._watches = Watches()
        self._register_watches()
        self._enqueue_unfinished()

    def close(self) -> None:
        """Remove the informer event handlers and this reconciler's metrics."""
        self._watches.close()
        self._blocked_zones.close()

    def set_read_error(self, message: str) -> None:
        """Make every Zone report that the informer caches may be stale. An empty message clears the error."""
        if message != self._read_error:
            self._read_error = message
            for key, _ in self._informers.zones.items():  # noqa: PERF102 - not a dict
                self.controller.enqueue(key)

    def find_rejection(self, key: ObjectKey, changed: Sequence[RecordSet]) -> tuple[ConditionStatus, str] | None:
        """Return the Accepted status and message of a `changed` RecordSet that would not be accepted, or None.

        This is a trial composition that writes nothing. It is faster than `zone_diff.find_rejection`, because the zone's
        cache lets it skip the RecordSets that are up to date.
        """
        cache = self._caches[key].fork() if key in self._caches else CompositionCache()
        for claim in changed:
            cache.observe(claim.key, claim)
        return first_rejection(compose(self._gather(key, cache), cache), changed)

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        """Reconcile one zone's ZoneUnits, finalizers and statuses."""
        zones = self._informers.zones
        if key in zones.undecodable:
            # The Zone exists but cannot be parsed, so it must not be composed as if it were missing. Poll, because the
            # informer may send no event when such a Zone is deleted.
            return Requeue(POLL_S)
        zone, cache = zones.get(key), self._caches[key]
        is_emptying = zone is not None and zone.deleting and len(cache.pending) > LONE_CHANGES
        if delay_s := self._floods.delay_s(key, is_emptying=is_emptying):
            return Requeue(delay_s)
        cache.progress.forget_sent()
        cache.resume(is_quiet=self._unreported.remaining_s)
        # No other task may run between reading the inputs and `_overlaps.writing`. Otherwise, a Zone with an
        # overlapping domain could take the same names in between, and this composition would not see that.
        inputs = await self._gather_current(key, cache)
        if await self._yield_to_move(inputs):
            return Requeue(POLL_S)
        if backlog := find_backlog(inputs, cache.progress.postponed, cache.merge(inputs).items):
            inputs = replace(inputs, record_sets=tuple(each for each in inputs.record_sets if each.key not in backlog))
        plan = self._decide(inputs, cache, backlog)
        if self._clearances is not None:
            requested = self._clearances.requested
            requested.put(key, find_requests(plan.composition, requested.get(key), cache.pending))
        if self._overlaps.must_wait(inputs, plan.composition):
            return Requeue(BATCH_DELAY_S)

        with self._overlaps.writing(inputs, plan.composition):
            if await self._writer.would_undo_edit(inputs, plan.composition):
                return Requeue(POLL_S)
            plan = await self._confirm_deletions(plan, cache)
            stored, finalizer_failures = await self._write_units(plan, cache)
        removal_failures = await self._writer.remove_finalizers(plan.inputs, stored)
        status_wait_s = await self._write_statuses(plan.inputs, stored, cache)
        self._prune_cache(plan.inputs, cache)
        return _requeue_at_earliest(
            stored.recheck_s,
            status_wait_s,
            self._postponed_wait_s(key, cache.progress.postponed),
            *map(_finalizer_retry_s, (*finalizer_failures.values(), *removal_failures.values())),
        )

    async def _report_error(self, key: ObjectKey, message: str) -> None:
        zone = self._informers.zones.get(key)
        if zone is None:
            return
        # Change only the conditions, and keep `status.observedGeneration`. The reconcile has failed, so the other
        # status fields may not describe the latest edit of the Zone.
        stored = ProjectedStatus(zone.status, provisional=False)
        status = with_reconcile_error(stored, zone, message, format_time(self._wall_clock())).status
        if status != zone.status:
            await send_patch(self._client, status_patch(ZONES, zone.meta, status))
            regarding = ObjectReference.from_meta(ZONES, zone.meta)
            self._recorder.event(regarding, EventType.WARNING, Reason.RECONCILE_ERROR, message)

    def _postponed_wait_s(self, key: ObjectKey, postponed: Collection[ObjectKey]) -> float:
        """Return the seconds until the next postponed change is due, or 0 if there is none."""
        burst_wait_s = self._bursts.remaining_s(key)
        gathered = self._bursts.waiting(key)
        return burst_wait_s if all(each in gathered for each in postponed) else BATCH_DELAY_S

    async def _gather_current(self, key: ObjectKey, cache: CompositionCache) -> ZoneInputs:
        """Read a zone's inputs from the informers, and return inputs that are still current.

        Evaluating many RecordSets lets other tasks run, which can change the caches. The inputs are then read again.
        """
        inputs = self._gather(key, cache)
        if cache.is_new and _may_check_later(inputs):
            cache.set_aside_finished()
            inputs = self._gather(key, cache)
        cache.is_new = False
        if await self._warm_cache(inputs, cache):
            inputs = self._gather(key, cache)
        return self._complete_inputs(inputs, cache)

    async def _yield_to_move(self, inputs: ZoneInputs) -> bool:
        """Return whether this reconcile must stop, because it is not yet agreed which place of a moving zone is active.

        If so, first update the Zone's status to describe the place that `status.move` names. When the result is False,
        this method has not awaited anything, so the caller's inputs are still current.
        """
        zone, all_units = inputs.zone, self._informers.all_units.by_index(ZONE_INDEX, inputs.key)
        if zone is None or may_compose(zone, all_units):
            return False
        status = acknowledge_switch(zone, all_units)
        if status != zone.status:
            await self._write_status_with_fallback(ZONES, zone.meta, status, zone.status, inputs.provider)
        return True

    async def _confirm_deletions(self, plan: _Plan, cache: CompositionCache) -> _Plan:
        """Compose again if the API server shows that a namespace or the RecordSet CRD is being deleted.

        The informers can learn of that later than of the deleted RecordSets, which would bypass deletion protection.
        """
        corrected = await read_cascades(self._client, plan.inputs, plan.composition)
        if corrected is plan.inputs:
            return plan
        cache.progress.is_crd_terminating = corrected.guard.is_crd_terminating
        return self._decide(corrected, cache, plan.backlog)

    async def _write_units(self, plan: _Plan, cache: CompositionCache) -> tuple[Composition, Mapping[ObjectKey, str]]:
        """Add finalizers and write the ZoneUnits, postponing each tenant's changes beyond the limit of one reconcile.

        Return the composition with the postponed and failed changes accounted for, and the error message for each
        RecordSet whose finalizer could not be added.
        """
        inputs, waiting = plan.inputs, cache.progress.postponed
        composition, postponed = postpone_excess(inputs, plan.composition, waiting, self._bursts.waiting(inputs.key))
        remaining = {*postponed, *plan.backlog}
        cache.progress.postponed = tuple(key for key in dict.fromkeys((*waiting, *postponed)) if key in remaining)
        finalizer_failures = await self._writer.add_finalizers(inputs, composition)
        composition = apply_finalizer_failures(composition, finalizer_failures)
        cache.progress.sent_specs = find_plain_edits(inputs, composition)
        if write_failures := await self._writer.write_zone_units(inputs, composition):
            composition = apply_write_failures(composition, write_failures)
        return composition, finalizer_failures

    def _complete_inputs(self, inputs: ZoneInputs, cache: CompositionCache) -> ZoneInputs:
        """Add the inputs that `gather` does not read: conversion results, the related Zones and the time."""
        if (requests := conversion_requests(inputs, cache)) is not None:
            inputs = replace(inputs, conversion_results=self.conversions.submit(inputs.key, requests))
        informers, zone, included = self._informers, inputs.zone, inputs.include.zone
        has_deletions = any(claim.deleting for claim in inputs.record_sets)
        replacement = find_replacement_zone(informers, inputs, self._record_sets_of) if has_deletions else None
        takeover = evaluate_takeover(Lookups.from_informers(informers), zone)
        lasting = find_lasting_delegation(informers, zone) if zone is not None and zone.deleting else ""
        return replace(
            inputs,
            guard=GuardInputs(is_crd_terminating=cache.progress.is_crd_terminating),
            replacement=ReplacementInputs(format_time(self._wall_clock() - REPLACEMENT_GRACE), replacement),
            include=IncludeInputs(included, partial(find_included, informers, included) if included else None),
            delegation=DelegationInputs(takeover.awaits, takeover.blocked, lasting),
            sources=read_sources(informers, zone),
            cleared=self._clearances.cleared.get(inputs.key) if self._clearances is not None else None,
        )

    def _record_sets_of(self, zone: ObjectKey) -> list[RecordSet]:
        cache = self._caches[zone]
        return [*cache.pending.values(), *cache.converged.values()]

    def _decide(self, inputs: ZoneInputs, cache: CompositionCache, backlog: Collection[ObjectKey]) -> _Plan:
        """Compose a zone, and hold the changes that the change guard is still collecting.

        The first composition shows which changes the guard counts. If more such changes may still arrive, a second
        composition holds them, so that all are counted together.
        """
        composition = compose(inputs, cache)
        change_set = composition.change_set or GuardedChangeSet()
        arriving = change_set.find_arriving(composition.find_held())
        remaining_s = self._batch_window.remaining_s(inputs.key, arriving, change_set.unannounced)
        if remaining_s:
            batching = replace(inputs.guard, open_batches=remaining_s)
            composition = compose(replace(inputs, guard=batching), cache)
        needs_confirmation = change_set.report is not None or composition.frozen_hold is not None
        self._blocked_zones.update(inputs.key, needs_confirmation)
        return _Plan(inputs, composition, backlog)

    def _gather(self, key: ObjectKey, cache: CompositionCache) -> ZoneInputs:
        inputs = gather(self._informers, self._contracts, key, cache.namespaces)
        references_result = validate_references(inputs.zone, inputs) if inputs.zone is not None else None
        inputs = replace(
            inputs.with_endpoint_namespaces(self._endpoint_namespaces), references_result=references_result
        )
        return with_pending_claims(inputs, cache)

    async def _warm_cache(self, inputs: ZoneInputs, cache: CompositionCache) -> bool:
        """Evaluate the RecordSets that have no cached result, and return whether other tasks ran in the meantime.

        The work yields to the event loop at intervals, so that a large zone does not block the other controllers.
        """
        zone = inputs.zone
        if zone is None or not validate_references(zone, inputs).accepted:
            return False
        cache.precheck_zone(zone, inputs)
        if zone.deleting:
            return False  # A terminating Zone takes no new content, so its RecordSets need no evaluation.
        time_slice, has_yielded = TimeSlice(), False
        for claim in inputs.record_sets:
            cache.precheck_record_set(claim, zone, inputs)
            has_yielded |= await time_slice.yield_if_spent()
        return has_yielded

    def _prune_cache(self, inputs: ZoneInputs, cache: CompositionCache) -> None:
        cache.retain(set(cache.pending))
        if inputs.zone is None and not cache.namespaces:
            self._caches.pop(inputs.key, None)
            self.conversions.forget(inputs.key)
            self._floods.forget(inputs.key)

    async def _write_statuses(self, inputs: ZoneInputs, composition: Composition, cache: CompositionCache) -> float:
        """Write the statuses of the Zone, its RecordSets and its withdrawals that are out of date.

        A provisional status, such as "Waiting for the provider", is written only after a short delay. The final status
        usually follows within that delay, which saves a write.

        Return the seconds until the next delayed or rejected write is due, or 0 if there is none.
        """
        writes, written = [], []
        shares = StatusShares(inputs)
        pending: dict[tuple[str, ObjectKey], float] = {}
        delays_s: list[float] = []
        since = self._provisional.get(inputs.key, {})
        now = self._clock()
        unattended = cache.progress.unattended = self._find_unattended(inputs, cache.progress.unattended)
        quiet_s = {key: wait_s for key in unattended if (wait_s := self._unreported.remaining_s(key))}
        for ref, claim, projected in list(self._projections(inputs, composition, cache, quiet_s)):
            object_id = (ref.kind, claim.key)
            if projected.provisional:
                pending[object_id] = since.get(object_id, now)
                remaining_s = pending[object_id] + PROVISIONAL_STATUS_DELAY_S - now
                if remaining_s > 0:
                    delays_s.append(remaining_s)
                    continue
            # A status that the API server has rejected is not sent again for a while. Do not count it against the
            # tenant's limit of status writes, or it would use up that limit in every reconcile.
            is_rejected = self._rejections.remaining_s(object_id) is not None
            if not is_rejected and not shares.try_acquire(claim):
                delays_s.append(BATCH_DELAY_S)
                continue
            if isinstance(projected.status, RecordSetStatus) and _is_final(projected.status):
                cache.progress.sent_statuses[claim.key] = projected.status
                quiet_s.pop(claim.key, None)
                cache.set_aside.discard(claim.key)
            writes.append(self._write_status(ref, claim, projected, inputs, is_unattended=claim.key in unattended))
            written.append(object_id)
        if pending:
            self._provisional[inputs.key] = pending
        else:
            self._provisional.pop(inputs.key, None)
        await run_concurrently(writes)
        retries_s = (due_s for object_id in written if (due_s := self._rejections.remaining_s(object_id)) is not None)
        # The RecordSets in `set_aside` were left out of this composition. Requeue for the time at which one of them
        # must report its progress. If that time has passed or does not apply, requeue after BATCH_DELAY_S.
        overdue_in_s = (self._unreported.remaining_s(key) or BATCH_DELAY_S for key in cache.set_aside)
        return min((*delays_s, *retries_s, *quiet_s.values(), *overdue_in_s), default=0.0)

    def _find_unattended(self, inputs: ZoneInputs, earlier: Collection[ObjectKey]) -> set[ObjectKey]:
        """Return the changed RecordSets whose status need not report that the change is in progress.

        These are generated RecordSets, and hand-written ones if their namespace changes more than SHARE_OBJECTS at
        once. Skipping the report saves a status write for each. The last few of such a bulk change still count,
        because they are among the `earlier` results.
        """
        if inputs.zone is None:
            return set()
        changed = [claim for claim in inputs.record_sets if claim.key in self._unreported]
        if inputs.zone.deleting:
            # The endpoint controller reads a generated RecordSet's Accepted condition to decide whether the hostname
            # may leave a missing or terminating Zone, so that status is never delayed.
            changed = [claim for claim in changed if claim.deleting and not is_for_source(claim)]
        by_hand = Counter(claim.meta.namespace for claim in changed if not is_for_source(claim))
        in_bulk = {claim.key for claim in changed if by_hand[claim.meta.namespace] > SHARE_OBJECTS}
        return in_bulk | {claim.key for claim in changed if is_for_source(claim) or claim.key in earlier}

    def _projections(
        self, inputs: ZoneInputs, composition: Composition, cache: CompositionCache, quiet: Collection[ObjectKey]
    ) -> Iterator[tuple[ResourceRef, Claim, ProjectedStatus]]:
        """Yield the Zone, withdrawals and RecordSets whose status is out of date, each with its desired status.

        A RecordSet in `quiet` is skipped if its new status would only say that a change is in progress.
        """
        now = format_time(self._wall_clock())
        if (zone := inputs.zone) is not None:
            projected = self._project_zone(zone, inputs, composition, now)
            if (report := self._delegation_reports.get(zone)) is not None:
                projected = with_delegated(projected, zone, report.result, now)
            if error := earlier_errors().message:
                projected = with_reconcile_error(projected, zone, error, now)
            projected = with_reporter(projected, zone.spec.declared.provider, zone)
            if projected.status != zone.status:
                yield ZONES, zone, projected
        for withdrawal, projected in changed_withdrawals(inputs, composition.inventory, now):
            yield RECORD_WITHDRAWALS, withdrawal, projected
        for claim, projected in _changed_record_sets(inputs, composition, cache, now, quiet, self._unreported):
            yield RECORD_SETS, claim, projected

    def _project_zone(self, zone: Zone, inputs: ZoneInputs, composition: Composition, now: str) -> ProjectedStatus:
        if zone.deleting:
            return project_zone(
                zone,
                composition.zone_result,
                inputs.units,
                [claim.key for claim in inputs.record_sets if claim.key in composition.current.items],
                now,
                zone_class=inputs.zone_class,
                withdrawals=[claim.key for claim in inputs.withdrawals.claims],
                blocked_reason=_deletion_advice(zone, inputs, composition),
                blocked_change=composition.blocked_change,
                source_history=inputs.sources.history,
                removals=_request_removals(zone, composition),
            )
        return project_zone(
            zone,
            composition.zone_result,
            inputs.units,
            (),
            now,
            zone_class=inputs.zone_class,
            stuck=composition.stuck_result,
            blocked_change=composition.blocked_change,
            source_history=inputs.sources.history,
            read_error=self._read_error,
        )

    async def _write_status(
        self, ref: ResourceRef, claim: Claim, projected: ProjectedStatus, inputs: ZoneInputs, *, is_unattended: bool
    ) -> None:
        status = projected.status
        if isinstance(status, RecordWithdrawalStatus):
            with suppress(NotFound):
                await send_patch(self._client, status_patch(ref, claim.meta, status))
            is_new = not claim.status.conditions
            if (
                is_new
                and inputs.zone is not None
                and (warning := limit_warning(inputs.key, len(inputs.withdrawals.claims)))
            ):
                zone = ObjectReference.from_meta(ZONES, inputs.zone.meta)
                self._recorder.event(zone, EventType.WARNING, "WithdrawalLimitApproaching", warning)
        else:
            status = await self._write_status_with_fallback(ref, claim.meta, status, claim.status, inputs.provider)
        regarding = ObjectReference.from_meta(ref, claim.meta)
        related = ObjectReference.from_key(ZONES, inputs.key) if ref is not ZONES else None
        # A dynamic update gets no routine Events, because its client gets the result in the reply.
        is_dynamic = DYNAMIC_LABEL in claim.meta.labels
        for condition in _conditions_for_events(claim.status, status):
            message = summarize_condition(condition)
            # A confirmation or an outage concerns the whole zone, which has its own Event. One Event for each RecordSet
            # of a bulk change would cost as much as the change, and delay the Warnings about other objects.
            is_outage = is_unattended and condition.reason == Reason.PROVIDER_UNAVAILABLE
            if ref is RECORD_SETS and (is_blocked(condition) or is_outage):
                severity = _event_type(condition) if is_outage else EventType.WARNING
                self._recorder.routine_event(regarding, condition.reason, message, related, severity)
            elif ref is not RECORD_SETS or not _is_routine(condition, claim.status.conditions):
                self._recorder.event(regarding, _event_type(condition), condition.reason, message, related)
            elif not is_unattended and not is_dynamic:
                self._recorder.routine_event(regarding, condition.reason, message, related)

    async def _write_status_with_fallback(
        self,
        ref: ResourceRef,
        meta: ObjectMeta,
        status: ZoneStatus | RecordSetStatus,
        before: ClaimStatus,
        provider: Provider | None,
    ) -> ClaimStatus:
        """Write a status and return what is stored. If admission rejects it, retry without provider-specific content."""
        key = (ref.kind, meta.key)

        def cache_key() -> object:
            return status_cache_key(meta, provider.meta if provider is not None else None, status)

        error = self._rejections.get(key, cache_key)
        if error is None:
            try:
                is_written = await self._writer.write_status(ref, meta, status)
            except Invalid as rejection:
                error = rejection
                self._rejections.record(key, cache_key(), rejection)
            else:
                return status if is_written else before
        reasons = ZONE_REASONS if ref is ZONES else RECORD_SET_REASONS
        fallback = strip_provider_status(status, reasons, error.message, before.conditions)
        if fallback == status:
            raise error
        if fallback == before:
            return before
        is_written = await self._writer.write_status(ref, meta, fallback)
        return fallback if is_written else before

    def _register_watches(self) -> None:
        informers, watches = self._informers, self._watches
        watches.watch(informers.zones, own_key, self.controller)
        watches.watch(informers.record_sets, self._observe_record_set, self.controller)
        watches.watch(informers.all_units, self._observe_zone_unit, self.controller)
        watches.watch(informers.zones, self._overlaps.keys_for_zone, self.controller)
        watches.watch(informers.zone_units, self._overlaps.keys_for_unit, self.controller)
        watches.watch(informers.zone_classes, self._keys_for_zone_class, self.controller)
        watches.watch(informers.providers, self._keys_for_provider, self.controller)
        watches.watch(informers.namespaces, self._keys_for_namespace, self.controller)
        watches.watch(self._delegation_reports.changes, lambda key: (key,), self.controller)
        if self._clearances is not None:
            watches.watch(self._clearances.cleared.changes, lambda key: (key,), self.controller)
        if informers.withdrawals is not None:
            watches.watch(informers.withdrawals.claims, keys_for_claim, self.controller)
            watches.watch(informers.withdrawals.waivers, self._keys_for_waiver, self.controller)

    def _enqueue_unfinished(self) -> None:
        """At startup, enqueue the zones that have a deletion or an unreported edit, ahead of the check of all zones.

        Such changes were made while no controller ran, and should not wait behind zones that need no work.
        """
        for key, zone in self._informers.zones.items():
            claims: list[Zone | RecordSet] = [zone, *self._record_sets_of(key)]
            if any(each.deleting or each.status.observed_generation != each.meta.generation for each in claims):
                self.controller.queue.add(key)

    def _observe_record_set(self, change: Change[RecordSet]) -> Iterator[ObjectKey]:
        """Update the caches of the RecordSet's old and new Zone, and yield their keys."""
        self._unreported.observe(change)
        for zone in keys_for_claim(change):
            is_member = change.new is not None and zone_key_of(change.new) == zone
            cache = self._caches[zone]
            cache.observe(change.key, change.new if is_member else None)
            self._floods.observe(zone, change)
            if change.old is not None and change.new is not None and cache.progress.take_echo(change.old, change.new):
                cache.mark_if_confirmed(change.old, change.new)
                continue
            if is_member and self._joins_burst(zone, change):
                self.controller.queue.add_after(zone, self._bursts.remaining_s(zone))
            else:
                yield zone

    def _joins_burst(self, zone: ObjectKey, change: Change[RecordSet]) -> bool:
        old, new = change.old, change.new
        if new is None or new.key not in self._unreported:
            return False
        if old is not None and old.meta.generation == new.meta.generation:
            return False
        return self._bursts.try_gather(zone, new, tenant_of(new, self._endpoint_namespaces))

    def _observe_zone_unit(self, change: Change[ZoneUnit]) -> Iterator[ObjectKey]:
        for zone in keys_for_zone_unit(change):
            is_echo = zone in self._caches and self._caches[zone].progress.take_spec_echo(change.old, change.new)
            if not is_echo:
                yield zone

    def _keys_for_zone_class(self, change: Change[ZoneClass]) -> Iterator[ObjectKey]:
        yield from self._informers.zones.keys_by_index(CLASS_INDEX, change.key)

    def _keys_for_provider(self, change: Change[Provider]) -> Iterator[ObjectKey]:
        yield from self._informers.zones.keys_by_index(PROVIDER_INDEX, change.key.name)

    def _keys_for_waiver(self, change: Change[RecordWithdrawalWaiver]) -> Iterator[ObjectKey]:
        """Yield the Zone of the withdrawal that a waiver references. Status-only changes are ignored."""
        withdrawal_informers = self._informers.withdrawals
        assert withdrawal_informers is not None, "waivers are watched only if withdrawals are enabled"
        if not has_changed(change, lambda waiver: (waiver.meta.uid, waiver.meta.generation)):
            return
        claims = [withdrawal_informers.claims.get(claim_key_of(waiver)) for waiver in old_and_new(change)]
        yield from {zone_key_of(claim) for claim in claims if claim is not None}

    def _keys_for_namespace(self, change: Change[ObjectMeta]) -> Iterator[ObjectKey]:
        if not has_changed(change, lambda meta: (meta.labels, meta.deleting)):
            return
        namespace = change.key.name
        for key, zone in self._informers.zones.items():
            if key.namespace == namespace:
                yield key
                yield from (child.key for child in self._overlaps.zones_at(f".{zone.spec.domain_name}"))
        yield from (key for key, cache in self._caches.items() if namespace in cache.namespaces)
        if (withdrawal_informers := self._informers.withdrawals) is not None:
            claims = (claim for key, claim in withdrawal_informers.claims.items() if key.namespace == namespace)
            yield from {zone_key_of(claim) for claim in claims}


def _may_check_later(inputs: ZoneInputs) -> bool:
    """Return whether a new leader may check a zone's finished-looking RecordSets over several reconciles.

    An edit then need not wait until every RecordSet of a large zone has been checked. This requires a healthy Zone
    without a change guard.
    """
    zone = inputs.zone
    if zone is None or not is_healthy(zone) or zone.status.blocked_change is not None:
        return False
    # With a change guard, check all RecordSets at once. A new setting, such as the ZoneClass's minimum TTL, can change
    # every item, and the guard must count those changes together.
    return inputs.change_guard is None


def keys_for_claim[InZone: (RecordSet, RecordWithdrawal)](change: Change[InZone]) -> Iterator[ObjectKey]:
    yield from {zone_key_of(claim) for claim in old_and_new(change)}


def keys_for_zone_unit(change: Change[ZoneUnit]) -> Iterator[ObjectKey]:
    yield from {unit.spec.zone.ref.key for unit in old_and_new(change)}


def _changed_record_sets(
    inputs: ZoneInputs,
    composition: Composition,
    cache: CompositionCache,
    now: str,
    quiet: Collection[ObjectKey],
    unreported: UnreportedChanges,
) -> Iterator[tuple[RecordSet, ProjectedStatus]]:
    """Yield each RecordSet whose status is out of date, with its desired status.

    The cache records the RecordSets whose status is already right, so that later reconciles can skip them.
    """
    current = composition.current
    held = composition.find_held()
    hidden = _find_hidden_claims(inputs, composition)
    has_moves = inputs.zone is not None and bool(inputs.zone.spec.moves)
    statuses = SharedStatuses()
    for claim in inputs.record_sets:
        key = claim.key
        acceptance = composition.record_results.get(key)
        if acceptance is None or _is_released(claim, composition):
            continue
        item = current.items.get(key)
        result = None if key in composition.stale_results else current.results.get(key)
        cache_key = (claim, acceptance, item, result, hidden.get(key), cache.standby, key in quiet)
        if cache.is_up_to_date(key, cache_key):
            continue
        result = combine_results(item, result, cache.standby)
        is_bulk = key in quiet and key not in held and not is_for_source(claim)
        if is_bulk and awaits_provider(claim, acceptance, item, result):
            continue
        project = partial(
            project_record_set,
            claim,
            inputs.key,
            acceptance,
            item,
            result,
            is_held=key in held,
            hidden_by=hidden.get(key),
            provider=inputs.zone.spec.provider if inputs.zone is not None else None,
            statuses=statuses,
        )
        projected = project(now)
        if isinstance(projected.status, RecordSetStatus) and adds_only_progress(claim, projected.status):
            if key in quiet:
                cache.mark_up_to_date(key, cache_key)
                # Leave this RecordSet out of later compositions until its item changes or its status is due. There are
                # two exceptions. Hand-written RecordSets stay in the inputs, because `_find_unattended` counts them
                # there. In a moving zone, the change guard searches the inputs for the RecordSet that replaces a
                # deleted one.
                if acceptance == ACCEPTED and is_for_source(claim) and not has_moves:
                    cache.mark_if_converged(claim, item)
                    cache.set_aside.add(key)
                continue
            if key in unreported and not unreported.remaining_s(key):
                # The change is overdue and is reported now. Date its conditions from the start of the change, because
                # `dns-api doctor` and the alerts read how long it has taken from `lastTransitionTime`.
                projected = project(format_time(unreported.began(key)))
        projected = with_reporter(projected, claim.spec.provider, inputs.zone)
        if projected.status != claim.status:
            yield claim, projected
            continue
        cache.mark_up_to_date(key, cache_key)
        # Skip the RecordSet in later reconciles only if it is accepted without a warning. A warning depends on other
        # RecordSets, so it must be evaluated again each time.
        if acceptance == ACCEPTED:
            cache.mark_if_converged(claim, item)


def _is_released(claim: RecordSet, composition: Composition) -> bool:
    """Return whether a RecordSet is gone once this reconcile has removed the finalizer, and so needs no status."""
    is_finalized = claim.deleting and claim.key not in composition.needs_finalizer
    return is_finalized and CORE_FINALIZERS.issuperset(claim.meta.finalizers)


def _find_hidden_claims(inputs: ZoneInputs, composition: Composition) -> dict[ObjectKey, UnitRecordSet]:
    """Map each RecordSet whose records are below a delegation to that delegation."""
    if inputs.zone is None:
        return {}
    current = composition.current
    items = [current.items[claim.key] for claim in inputs.record_sets if claim.key in current.items]
    if not items:
        return {}
    return find_hidden([*items, *current.delegations.values()], inputs.zone.spec.domain_name)


def _request_removals(zone: Zone, composition: Composition) -> tuple[Removal, ...]:
    """Return a terminating Zone's `status.removals`: the delegation or standby place that must be removed next.

    The delegation controller and the move controller act on that field.
    """
    removals = {hold.removal for hold in composition.holds if hold.removal is not None}
    # Once the removal of the delegation has been requested, keep requesting it, even if no hold asks for it any more.
    # Without the request, the delegation controller would keep NS records that it has not deleted yet.
    if is_removal_requested(zone, Removal.DELEGATION):
        removals.add(Removal.DELEGATION)
    return tuple(sorted(removals))


def _deletion_advice(zone: Zone, inputs: ZoneInputs, composition: Composition) -> str:
    """Explain how to finish or cancel the deletion of a Zone."""
    sentences = [deletion_blocked_reason(inputs)]
    for hold in composition.zone_holds:
        if hold.condition is not None and hold.blocked_change is None:
            sentences.append(hold.condition.message)
    if can_undelete(inputs) and not composition.delete_units:
        sentences.append(
            f"To keep the zone, run `dns-api zone undelete {zone.key}`, or annotate the Zone with "
            f"{UNDELETE}: {zone.meta.uid} and apply its manifests again."
        )
        if zone.spec.adoption and inputs.can_keep_records:
            sentences.append(
                f"To leave the records at the provider, run `dns-api zone delete {zone.key} --keep-records`."
            )
    if (blocked := composition.blocked_change) is not None:
        sentences.append(blocked.with_instructions())
    return " ".join(filter(None, sentences))


def _requeue_at_earliest(*waits_s: float) -> Requeue | None:
    """Requeue after the shortest wait. Zero means that nothing is due."""
    due_s = [wait_s for wait_s in waits_s if wait_s]
    return Requeue(min(due_s)) if due_s else None


def _acquires_names(inputs: ZoneInputs, composition: Composition) -> bool:
    """Return whether a composition creates the ZoneUnit or adds record sets to it."""
    return bool(composition.parts) and not (
        inputs.units and composition.needs_finalizer <= composition.current.items.keys()
    )


def _finalizer_retry_s(rejection: str) -> float:
    """Return the retry delay of a finalizer patch. An empty `rejection` means a conflict, which is retried sooner."""
    return POLL_S if rejection else BATCH_DELAY_S


def _conditions_for_events(old: ClaimStatus, new: ClaimStatus) -> list[Condition]:
    """Return the conditions that have changed between two statuses. The caller can emit an Event for each."""
    before: Sequence[Condition] = old.conditions
    if _block_cause(new) not in (None, _block_cause(old)):
        # Treat Programmed as changed when a Zone starts to need a confirmation. The comparison could miss that, because
        # a blocked change and a change that the provider is applying both have the reason ProviderChangePending.
        before = [each for each in before if each.type != ConditionType.PROGRAMMED]
    return changed_conditions(before, new.conditions)


def _block_cause(status: ClaimStatus) -> BlockCause | None:
    blocked = status.blocked_change if isinstance(status, ZoneStatus) else None
    return blocked.cause if blocked is not None else None


def _is_final(status: RecordSetStatus) -> bool:
    """Return whether a RecordSet's status has both Accepted=True and Programmed=True."""
    conditions = status.conditions
    return is_condition_true(conditions, ConditionType.ACCEPTED) and is_condition_true(
        conditions, ConditionType.PROGRAMMED
    )


def _is_routine(condition: Condition, before: Sequence[Condition]) -> bool:
    """Return whether a RecordSet's new condition is a normal step of a change, rather than a problem or a recovery."""
    previous = find_condition(before, condition.type)
    return _is_expected(condition) and (previous is None or _is_expected(previous))


def _is_expected(condition: Condition) -> bool:
    # ProviderChangePending counts as a normal step. A busy provider leaves many changes pending, and a Warning Event
    # for each would add load.
    return condition.reason in (Reason.ACCEPTED, Reason.PROGRAMMED, Reason.RECONCILING, Reason.PROVIDER_CHANGE_PENDING)


def _event_type(condition: Condition) -> EventType:
    is_failure = condition.status is ConditionStatus.FALSE and condition.reason != Reason.FALLBACK
    is_warning = is_failure or condition.type == AdvisoryType.WARNING
    return EventType.WARNING if is_warning else EventType.NORMAL
