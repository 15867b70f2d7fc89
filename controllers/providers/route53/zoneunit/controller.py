"""The Route 53 provider's ZoneUnit controller, which syncs the hosted zone and then its record sets."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import Executor
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Final

import structlog

from controllers.api.condition import (
    ACCEPTED,
    PROGRAMMED,
    ConditionResult,
    ConditionType,
    Reason,
    condition_false,
    condition_unknown,
    is_condition_true,
)
from controllers.api.group import RECONCILE_REQUEST
from controllers.api.zone_unit import UnitRecordSetStatus, ZoneUnit, ZoneUnitStatus
from controllers.core.providercontract.conversion_queue import CONVERSION_PENDING
from controllers.providers.route53.client import Route53Api
from controllers.providers.route53.config import Intervals
from controllers.providers.route53.contract import Parameters, evaluate_parameters
from controllers.providers.route53.errors import NotFoundError, Route53Error, ServiceUnavailableError
from controllers.providers.route53.identity.resource import Route53Identity
from controllers.providers.route53.session import CredentialChain, SessionCache
from controllers.providers.route53.zoneclass.rules import ResolvedZoneClass, ZoneClassResolver
from controllers.providers.route53.zoneunit.batch import RejectionBackoff
from controllers.providers.route53.zoneunit.events import ProviderEvents
from controllers.providers.route53.zoneunit.ownership import OwnershipRegistry, delete_ownership_records
from controllers.providers.route53.zoneunit.record_set import (
    IDENTITY_NOT_READY,
    RecordSetSyncer,
    RecordSetSyncResult,
    Results,
    error_condition,
    group_by_part,
    unobserved_results,
)
from controllers.providers.route53.zoneunit.state import (
    CachedZone,
    CacheKey,
    DesiredRecordSet,
    DesiredRecordSets,
    ProviderState,
    RecordSetState,
    ZoneCache,
    parse_provider_state,
    parse_record_set_state,
)
from controllers.providers.route53.zoneunit.zone import RETAINED_BY_POLICY, HostedZoneSyncer, ZoneSyncResult
from controllers.providers.shared.api import READY, DeletionPolicy, current_condition, is_ready
from controllers.providers.shared.context import ControllerContext
from controllers.providers.shared.keys import KeyMapper
from controllers.providers.shared.ownership import ZoneOwners
from controllers.providers.shared.reporter import MAX_COOLDOWN_S, StatusReporter
from controllers.providers.shared.status import ItemResult, ProviderFields, StatusDelay, ZoneResult
from controllers.providers.shared.view import (
    IDENTITY_REASONS,
    PROPAGATED_REASONS,
    ZoneUnitPhase,
    ZoneUnitView,
    determine_phase,
    evaluate_unit_class,
    gather_zone_unit,
)
from controllers.runtime.controller import Controller, Requeue, Watches
from controllers.runtime.writes import send_patches
from kube.client import Client
from kube.informer import Change, Informer
from kube.objects import ObjectKey
from kube.ratelimit import Backoff, KeyedRateLimiter
from zonemodel.name import Fqdn

ZONE_NOT_ACCEPTED: Final = condition_unknown(
    Reason.RECONCILING, "Changes to Route 53 are paused until the Zone is accepted."
)
NO_HOSTED_ZONE: Final = condition_false(
    Reason.PROVIDER_CHANGE_DEFERRED, "Waiting for the hosted zone. See the Zone's conditions."
)
ZONE_PROPAGATED_REASONS: Final = PROPAGATED_REASONS | IDENTITY_REASONS
"""ZoneClass condition reasons that are copied to its Zones."""
ITEM_PROPAGATED_REASONS: Final = ZONE_PROPAGATED_REASONS | {Reason.ZONE_CLASS_NOT_RESOLVED}
"""Zone condition reasons that are copied to its RecordSets."""

StatusGetter = Callable[[ZoneUnit], ZoneUnitStatus]


@dataclass(frozen=True, slots=True)
class ReconcileResult:
    """The zone and RecordSet results of a reconcile, and the requeue delay."""

    zone: ZoneResult
    items: Results
    requeue_s: float


@dataclass(frozen=True, slots=True)
class ReconcileContext:
    """The inputs of a reconcile. `programmed_results` has the RecordSets Programmed at their current generation."""

    view: ZoneUnitView
    main: ZoneUnit
    desired: tuple[DesiredRecordSets, ...]
    state: ProviderState
    record_states: dict[ObjectKey, RecordSetState]
    programmed_results: Results

    @property
    def all_desired(self) -> list[DesiredRecordSet]:
        return [item for part_items in self.desired for item in part_items]

    @property
    def pending_deletion(self) -> list[DesiredRecordSet]:
        """The terminating RecordSets that own a record set in Route 53."""
        return [item for item in self.all_desired if item.source.deletion_requested and item.key in self.record_states]


def build_context(view: ZoneUnitView, main: ZoneUnit, cache: ZoneCache, get_status: StatusGetter) -> ReconcileContext:
    """Collect the reconcile inputs. `get_status` includes writes that the informer has not seen yet."""
    status = get_status(main)
    entries = {entry.key: entry for part in view.parts for entry in get_status(part).record_sets}
    desired = cache.items.get_items(view.parts, Fqdn(main.spec.zone.domain_name))
    # A terminating RecordSet reports what blocks its deletion instead of staying Programmed.
    generations = {
        item.key: item.source.observed_generation
        for part_items in desired
        for item in part_items
        if not item.source.deletion_requested
    }
    return ReconcileContext(
        view=view,
        main=main,
        desired=desired,
        state=parse_provider_state(status.provider.state if status.provider is not None else None),
        record_states=dict(_parse_record_states(entries)),
        programmed_results={
            key: ItemResult(PROGRAMMED)
            for key, entry in entries.items()
            if entry.observed_generation == generations.get(key) and _is_programmed(entry)
        },
    )


def reconcile_key(view: ZoneUnitView, resolved_class: ResolvedZoneClass | None, condition: ConditionResult) -> CacheKey:
    """Build a cache key from the Kubernetes inputs of a reconcile."""
    units = tuple((part.key, part.meta.uid, part.meta.generation, part.deleting) for part in view.parts)
    request = view.parts[0].meta.annotations.get(RECONCILE_REQUEST)
    identity = (
        (resolved_class.identity.meta.uid, resolved_class.identity.meta.generation, is_ready(resolved_class.identity))
        if resolved_class
        else None
    )
    return units, request, resolved_class.parameters if resolved_class else None, identity, condition


def hosted_zone_key(ctx: ReconcileContext, resolved_class: ResolvedZoneClass) -> CacheKey:
    """Build a cache key from the inputs that affect the hosted zone itself."""
    request = ctx.main.meta.annotations.get(RECONCILE_REQUEST)
    zone, spec = ctx.main.spec.zone, resolved_class.identity.spec
    return request, ctx.state.hosted_zone_id, zone.domain_name, repr(zone.adoption), resolved_class.parameters, spec


def skipped_result(
    ctx: ReconcileContext, accepted: ConditionResult, programmed: ConditionResult, requeue_s: float
) -> ReconcileResult:
    """Build the result of a reconcile that makes no Route 53 calls."""
    programmed_results = {} if programmed is IDENTITY_NOT_READY else ctx.programmed_results
    items = unobserved_results(
        ctx.all_desired, ctx.record_states, programmed, item_acceptance(accepted), programmed_results
    )
    return ReconcileResult(ZoneResult(accepted, programmed), items, requeue_s)


def build_zone_result(zone_sync: ZoneSyncResult, state: ProviderState) -> ZoneResult:
    zone_id = state.hosted_zone_id
    data: ProviderFields = {"hostedZoneID": zone_id} if zone_id is not None else {}
    unaccepted = None if zone_sync.accepted.accepted else ZONE_NOT_ACCEPTED
    return ZoneResult(
        accepted=zone_sync.accepted,
        programmed=unaccepted or zone_sync.programmed or PROGRAMMED,
        name_servers=zone_sync.zone.name_servers if zone_sync.zone is not None else None,
        data=data,
        unit_state=state.dump(),
    )


def item_acceptance(zone: ConditionResult) -> ConditionResult:
    """Derive a RecordSet's Accepted condition from that of its Zone."""
    if zone.accepted:
        return ACCEPTED
    if zone.reason in ITEM_PROPAGATED_REASONS:
        return zone
    return condition_false(Reason.ZONE_NOT_ACCEPTED, f"The Zone is not accepted: {zone.reason}.")


def _parse_record_states(
    entries: Mapping[ObjectKey, UnitRecordSetStatus],
) -> Iterator[tuple[ObjectKey, RecordSetState]]:
    for key, entry in entries.items():
        record_state = parse_record_set_state(entry.provider.state if entry.provider is not None else None)
        if record_state is not None:
            yield key, record_state


def _is_programmed(entry: UnitRecordSetStatus) -> bool:
    return is_condition_true(entry.conditions, ConditionType.PROGRAMMED)


_log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class AwsClientFactory:
    """A factory for Route 53 clients that share sessions, per-account rate limiters and threads."""

    sessions: SessionCache
    limiters: KeyedRateLimiter
    executor: Executor

    def for_identity(self, identity: Route53Identity) -> Route53Api:
        chain = CredentialChain(identity.key, identity.spec)
        return Route53Api(chain, self.sessions, self.limiters.for_key(identity.spec.account_id), self.executor)


class Route53Syncer:
    """The Route 53 steps of a reconcile. AWS errors are returned as results; KubeError is raised."""

    def __init__(
        self,
        client: Client,
        context: ControllerContext,
        reporter: StatusReporter,
        clients: AwsClientFactory,
        intervals: Intervals,
    ) -> None:
        self._kube = client
        self._context = context
        self._reporter = reporter
        self._clients = clients
        self.owners = ZoneOwners(context.informers, self._recorded_id)
        self._intervals = intervals
        self._backoff: Final = Backoff(intervals.retry_s, 2 * intervals.retry_s, intervals.max_retry_s)

    async def sync(self, ctx: ReconcileContext, resolved_class: ResolvedZoneClass, cache: ZoneCache) -> ReconcileResult:
        """Ensure the hosted zone, then submit the next batch of record set changes."""
        client, events = self._clients.for_identity(resolved_class.identity), self._events(ctx)
        try:
            zone_sync = await self._ensure_hosted_zone(ctx, resolved_class, cache)
            if zone_sync.zone is None:
                cache.failures = 0
                return self._result_without_zone(ctx, zone_sync)

            async def report(results: Results, state: ProviderState) -> None:
                await self.report(ctx, build_zone_result(zone_sync, state), results)

            registry = _create_registry(client, zone_sync.zone.id, ctx, resolved_class)
            syncer = RecordSetSyncer(client, events, cache.rejections, ctx.programmed_results, report, registry)
            sync_result = await syncer.sync(zone_sync.zone.id, ctx.all_desired, ctx.record_states, zone_sync.state)
        except Route53Error as failure:
            return self._handle_error(ctx, failure, resolved_class, cache)
        return ReconcileResult(
            build_zone_result(zone_sync, sync_result.state), sync_result.results, self._requeue_s(sync_result, cache)
        )

    async def delete_records(
        self,
        ctx: ReconcileContext,
        zone_id: str,
        resolved_class: ResolvedZoneClass,
        accepted: ConditionResult,
        cache: ZoneCache,
    ) -> ReconcileResult:
        """Process only record set deletions, using the last resolved ZoneClass."""
        if not self.owners.acquire(ctx.main, zone_id):
            return self._result_without_zone(
                ctx, ZoneSyncResult(ctx.state, programmed=ZONE_NOT_ACCEPTED, accepted=accepted, deleted=True)
            )
        client, events = self._clients.for_identity(resolved_class.identity), self._events(ctx)
        others = unobserved_results(
            ctx.all_desired, ctx.record_states, ZONE_NOT_ACCEPTED, item_acceptance(accepted), ctx.programmed_results
        )

        async def report(results: Results, state: ProviderState) -> None:
            raise AssertionError("deletions must not save intents")

        registry = _create_registry(client, zone_id, ctx, resolved_class)
        syncer = RecordSetSyncer(client, events, cache.rejections, ctx.programmed_results, report, registry)
        try:
            sync_result = await syncer.sync(zone_id, ctx.pending_deletion, ctx.record_states, ctx.state)
        except Route53Error as failure:
            outcome = self._handle_error(ctx, failure, resolved_class, cache)
            return ReconcileResult(ZoneResult(accepted, ZONE_NOT_ACCEPTED), others | outcome.items, outcome.requeue_s)
        zone = ZoneResult(accepted, ZONE_NOT_ACCEPTED, unit_state=sync_result.state.dump())
        return ReconcileResult(zone, others | sync_result.results, self._requeue_s(sync_result, cache))

    async def finalize(
        self, ctx: ReconcileContext, resolved_class: ResolvedZoneClass, cache: ZoneCache
    ) -> ReconcileResult | None:
        """Apply the zone deletion policy. Return None when cleanup is complete."""
        zone_id = ctx.state.hosted_zone_id
        if zone_id is not None and not self.owners.acquire(ctx.main, zone_id):
            return None
        client = self._clients.for_identity(resolved_class.identity)
        syncer = self._zone_syncer(ctx, client, self._events(ctx))
        try:
            await _clear_ownership(client, ctx, resolved_class)
            zone_sync = await syncer.finalize(resolved_class.parameters.zone_deletion_policy, ctx.state)
        except Route53Error as failure:
            return self._handle_error(ctx, failure, resolved_class, cache)
        return None if zone_sync.deleted else self._result_without_zone(ctx, zone_sync)

    async def report(self, ctx: ReconcileContext, zone: ZoneResult, results: Results) -> None:
        """Write results to the ZoneUnit status."""
        await send_patches(
            self._kube,
            self._reporter.report(ctx.view.key, ctx.view.parts, zone, ctx.desired, group_by_part(ctx.desired, results)),
        )

    async def _ensure_hosted_zone(
        self, ctx: ReconcileContext, resolved_class: ResolvedZoneClass, cache: ZoneCache
    ) -> ZoneSyncResult:
        """Sync the hosted zone unless a recent result for the same inputs is cached."""
        cache_key = hosted_zone_key(ctx, resolved_class)
        cached, now = cache.zone, self._context.now()
        if (
            cached is not None
            and cached.cache_key == cache_key
            and now < cached.until
            and ctx.state.zone_change is None
        ):
            return ZoneSyncResult(ctx.state, cached.zone)
        client, cache.zone = self._clients.for_identity(resolved_class.identity), None
        zone_sync = await self._zone_syncer(ctx, client, self._events(ctx)).ensure(resolved_class.parameters, ctx.state)
        if zone_sync.zone is not None and zone_sync.state.hosted_zone_id == ctx.state.hosted_zone_id:
            cache.zone = CachedZone(zone_sync.zone, cache_key, now + self._intervals.resync_s)
        return zone_sync

    def _result_without_zone(self, ctx: ReconcileContext, zone_sync: ZoneSyncResult) -> ReconcileResult:
        accepted, programmed = zone_sync.accepted, zone_sync.programmed
        record_states = {} if zone_sync.deleted else ctx.record_states
        items = unobserved_results(ctx.all_desired, record_states, NO_HOSTED_ZONE, item_acceptance(accepted))
        pending = programmed is not None and programmed.reason is Reason.PROVIDER_CHANGE_PENDING
        requeue_s = self._intervals.change_poll_s if pending else self._intervals.rejection_retry_s
        return ReconcileResult(build_zone_result(zone_sync, zone_sync.state), items, requeue_s)

    def _handle_error(
        self, ctx: ReconcileContext, failure: Route53Error, resolved_class: ResolvedZoneClass, cache: ZoneCache
    ) -> ReconcileResult:
        _log.warning(
            "Route 53 request failed",
            zone=str(ctx.view.key),
            kind=type(failure).__name__,
            reason=failure.reason.value,
        )
        cache.zone = None
        condition = error_condition(failure)
        tracks_ownership = resolved_class.parameters.ownership.owner is not None
        items = unobserved_results(
            ctx.all_desired,
            ctx.record_states,
            condition,
            programmed_results=ctx.programmed_results,
            tracks_ownership=tracks_ownership,
        )
        return ReconcileResult(ZoneResult(ACCEPTED, condition), items, self._retry_s(failure, cache))

    def _requeue_s(self, sync_result: RecordSetSyncResult, cache: ZoneCache) -> float:
        if sync_result.failure is not None:
            return self._retry_s(sync_result.failure, cache)
        cache.failures = 0
        if sync_result.state.record_changes or sync_result.has_more:
            return self._intervals.change_poll_s
        waits_s = [self._intervals.resync_s]
        if (due_s := cache.rejections.next_retry_s()) is not None:
            waits_s.append(max(due_s, self._intervals.change_poll_s))
        if sync_result.ownership_blocked:
            waits_s.append(self._intervals.rejection_retry_s)
        return min(waits_s)

    def _retry_s(self, failure: Route53Error, cache: ZoneCache) -> float:
        wait_s = self._backoff.delay_s(cache.failures)
        cache.failures += 1
        min_s = failure.retry_after_s or 0.0 if isinstance(failure, ServiceUnavailableError) else 0.0
        return max(wait_s, min_s)

    def _zone_syncer(self, ctx: ReconcileContext, client: Route53Api, events: ProviderEvents) -> HostedZoneSyncer:
        async def save(state: ProviderState) -> None:
            await send_patches(self._kube, self._reporter.save_state(ctx.main, state.dump()))

        return HostedZoneSyncer(client, ctx.main.spec.zone, events, save, partial(self.owners.acquire, ctx.main))

    def _recorded_id(self, unit: ZoneUnit) -> str | None:
        provider = self._reporter.get_status(unit).provider
        return parse_provider_state(provider.state if provider is not None else None).hosted_zone_id

    def _events(self, ctx: ReconcileContext) -> ProviderEvents:
        return ProviderEvents(self._context.recorder, ctx.main.spec.zone)


def _create_registry(
    client: Route53Api, zone_id: str, ctx: ReconcileContext, resolved_class: ResolvedZoneClass
) -> OwnershipRegistry | None:
    """Create a registry, or return None if the ZoneClass disables ownership tracking."""
    owner = resolved_class.parameters.ownership.owner
    if owner is None:
        return None
    desired_keys = {item.record_key for item in ctx.all_desired if not item.source.deletion_requested}
    return OwnershipRegistry(client, zone_id, Fqdn(ctx.main.spec.zone.domain_name), owner, desired_keys)


async def _clear_ownership(client: Route53Api, ctx: ReconcileContext, resolved_class: ResolvedZoneClass) -> None:
    """Delete this owner's ownership records, which would block deleting the hosted zone. Raises Route53Error."""
    owner, zone_id = resolved_class.parameters.ownership.owner, ctx.state.hosted_zone_id
    deletes = resolved_class.parameters.zone_deletion_policy is DeletionPolicy.DELETE and ctx.state.zone_change is None
    if owner is None or zone_id is None or not deletes:
        return
    with suppress(NotFoundError):
        await delete_ownership_records(client, zone_id, Fqdn(ctx.main.spec.zone.domain_name), owner)


CLASS_DELETED: Final = "its ZoneClass was deleted, so the deletion policy is unknown"
UNRESOLVED_REASONS: Final = frozenset({Reason.ZONE_CLASS_NOT_RESOLVED, Reason.IDENTITY_NOT_RESOLVED})
"""Reasons seen when a ZoneClass or identity is deleted along with its Zones, as in a namespace deletion."""


class ZoneUnitReconciler:
    """Reconciler for all ZoneUnit parts of a zone, keyed by the Zone."""

    def __init__(
        self,
        client: Client,
        context: ControllerContext,
        rule: ZoneClassResolver,
        clients: AwsClientFactory,
        intervals: Intervals,
    ) -> None:
        self._kube = client
        self._context = context
        self._rule = rule
        self._intervals = intervals
        self._reporter = StatusReporter(context, {StatusDelay.PENDING: 0.0, StatusDelay.OUTAGE: intervals.outage_s})
        self._syncer = Route53Syncer(client, context, self._reporter, clients, intervals)
        self._caches: dict[ObjectKey, ZoneCache] = {}

    def forget_unit(self, key: ObjectKey) -> None:
        """Drop the cached state of a deleted ZoneUnit."""
        self._reporter.forget_unit(key)
        self._syncer.owners.forget(key)

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        view = gather_zone_unit(self._context, key)
        main = view.main
        match determine_phase(view, self._context.binding):
            case ZoneUnitPhase.IGNORE:
                self._caches.pop(key, None)
                self._reporter.forget_zone(key)
                return None
            case ZoneUnitPhase.FINALIZE if main is None:
                await self._remove_finalizers(view)
                return None
            case ZoneUnitPhase.FINALIZE if main is not None and view.stored_class is not CONVERSION_PENDING:
                return await self._finalize(view, main)
            case ZoneUnitPhase.SYNC if main is not None:
                return await self._sync(view, main)
        return Requeue(self._intervals.resync_s)

    async def _sync(self, view: ZoneUnitView, main: ZoneUnit) -> Requeue:
        cache = self._get_cache(view.key)
        evaluation = evaluate_unit_class(view, main, self._context.binding, self._rule, ZONE_PROPAGATED_REASONS)
        resolved_class = evaluation.parameters
        cache.resolved_class = resolved_class or cache.resolved_class
        cache_key = reconcile_key(view, resolved_class, evaluation.condition)
        if cache.is_current(cache_key, self._statuses(view), self._context.now()):
            return Requeue(cache.wait_s(self._context.now()))
        cache.reset_backoff(main.meta.annotations.get(RECONCILE_REQUEST))
        ctx = build_context(view, main, cache, self._reporter.get_status)
        if resolved_class is None:
            outcome = await self._sync_unresolved(ctx, evaluation.condition, cache)
        elif not is_ready(resolved_class.identity):
            outcome = skipped_result(ctx, ACCEPTED, IDENTITY_NOT_READY, self._intervals.resync_s)
        else:
            await send_patches(self._kube, self._reporter.add_finalizers(view.parts))
            outcome = await self._syncer.sync(ctx, resolved_class, cache)
        await self._syncer.report(ctx, outcome.zone, outcome.items)
        await send_patches(self._kube, self._reporter.finalize_drained(view.parts))
        return self._schedule_next(view, cache, cache_key, outcome)

    async def _sync_unresolved(
        self, ctx: ReconcileContext, condition: ConditionResult, cache: ZoneCache
    ) -> ReconcileResult:
        """Handle an unaccepted ZoneClass. Only deletions proceed, and only if the class or identity is missing."""
        zone_id, resolved_class = ctx.state.hosted_zone_id, cache.resolved_class
        if (
            condition.reason in UNRESOLVED_REASONS
            and resolved_class is not None
            and zone_id is not None
            and ctx.pending_deletion
        ):
            return await self._syncer.delete_records(ctx, zone_id, resolved_class, condition, cache)
        return skipped_result(ctx, condition, ZONE_NOT_ACCEPTED, self._intervals.resync_s)

    async def _finalize(self, view: ZoneUnitView, main: ZoneUnit) -> Requeue | None:
        """Apply the deletion policy, then remove the finalizers."""
        cache = self._get_cache(view.key)
        evaluation = evaluate_unit_class(view, main, self._context.binding, self._rule, ZONE_PROPAGATED_REASONS)
        unresolved = evaluation.condition.reason in UNRESOLVED_REASONS
        resolved_class = evaluation.parameters or (cache.resolved_class if unresolved else None)
        cache_key = reconcile_key(view, resolved_class, evaluation.condition)
        if cache.is_current(cache_key, self._statuses(view), self._context.now()):
            return Requeue(cache.wait_s(self._context.now()))
        ctx = build_context(view, main, cache, self._reporter.get_status)
        # Retaining a hosted zone requires no credentials. It is also the safe choice if the policy is unknown.
        if resolved_class is None and (
            view.zone_class is None
            or (evaluation.condition.reason in IDENTITY_REASONS and self._has_retain_policy(view))
        ):
            if ctx.state.hosted_zone_id is not None:
                cause = CLASS_DELETED if view.zone_class is None else RETAINED_BY_POLICY
                ProviderEvents(self._context.recorder, main.spec.zone).zone_retained(ctx.state.hosted_zone_id, cause)
            await self._remove_finalizers(view)
            return None
        outcome = await self._finalize_hosted_zone(ctx, resolved_class, cache, unresolved=unresolved)
        if outcome is None:
            await self._remove_finalizers(view)
            return None
        await self._syncer.report(ctx, outcome.zone, outcome.items)
        return self._schedule_next(view, cache, cache_key, outcome)

    async def _finalize_hosted_zone(
        self, ctx: ReconcileContext, resolved_class: ResolvedZoneClass | None, cache: ZoneCache, *, unresolved: bool
    ) -> ReconcileResult | None:
        if resolved_class is None:
            return skipped_result(ctx, ACCEPTED, ZONE_NOT_ACCEPTED, self._intervals.resync_s)
        deletes = resolved_class.parameters.zone_deletion_policy is DeletionPolicy.DELETE
        if deletes and not unresolved and not is_ready(resolved_class.identity):
            return skipped_result(ctx, ACCEPTED, IDENTITY_NOT_READY, self._intervals.resync_s)
        return await self._syncer.finalize(ctx, resolved_class, cache)

    def _has_retain_policy(self, view: ZoneUnitView) -> bool:
        """Return whether the ZoneClass has the Retain policy, without resolving its identity."""
        zone_class = view.stored_class or view.zone_class
        if zone_class is None or isinstance(zone_class, ConditionResult):
            return False
        parameters = evaluate_parameters(zone_class)
        return isinstance(parameters, Parameters) and parameters.zone_deletion_policy is DeletionPolicy.RETAIN

    async def _remove_finalizers(self, view: ZoneUnitView) -> None:
        self._caches.pop(view.key, None)
        await send_patches(self._kube, self._reporter.finalize(view.key, view.parts))

    def _schedule_next(
        self, view: ZoneUnitView, cache: ZoneCache, cache_key: CacheKey, outcome: ReconcileResult
    ) -> Requeue:
        requeue = self._reporter.requeue_after(view.key, self._intervals.resync_s, outcome.requeue_s)
        cache.record_reconcile(cache_key, self._statuses(view), self._context.now() + requeue.after_s)
        return requeue

    def _statuses(self, view: ZoneUnitView) -> tuple[ZoneUnitStatus, ...]:
        return tuple(self._reporter.get_status(part) for part in view.parts)

    def _get_cache(self, key: ObjectKey) -> ZoneCache:
        if key not in self._caches:
            rejections = RejectionBackoff(self._intervals.rejection_retry_s, self._intervals.retry_s, self._context.now)
            self._caches[key] = ZoneCache(rejections)
        return self._caches[key]


def setup_zone_unit_controller(
    client: Client,
    context: ControllerContext,
    watches: Watches,
    identities: Informer[Route53Identity],
    clients: AwsClientFactory,
    intervals: Intervals,
) -> Controller[ObjectKey]:
    """Create the ZoneUnit controller and register its watches."""
    reconciler = ZoneUnitReconciler(client, context, ZoneClassResolver(identities.get), clients, intervals)
    controller = Controller("route53-zone-unit", reconciler.reconcile, workers=8, max_cooldown_s=MAX_COOLDOWN_S)
    keys = KeyMapper(context)
    watches.on_delete(context.informers.zone_units, reconciler.forget_unit)
    watches.watch(context.informers.zone_units, keys.zones_for_zone_unit, controller)
    watches.watch(context.informers.zone_classes, keys.zones_for_zone_class, controller)
    watches.watch(context.informers.providers, keys.zones_for_provider, controller)
    watches.watch(context.converted_classes, keys.zones_using_class, controller)
    watches.watch(identities, partial(_zones_for_identity, keys), controller)
    return controller


def _zones_for_identity(keys: KeyMapper, change: Change[Route53Identity]) -> Iterator[ObjectKey]:
    """Yield the Zones that use an identity, unless its UID, spec, acceptance and readiness are unchanged."""

    def state(identity: Route53Identity) -> tuple[object, ...]:
        conditions = (current_condition(identity, kind) for kind in (ConditionType.ACCEPTED, READY))
        return (
            identity.meta.uid,
            identity.meta.generation,
            *(each.status if each is not None else None for each in conditions),
        )

    if change.old is None or change.new is None or state(change.old) != state(change.new):
        yield from keys.zones_using_identity(change.key)
