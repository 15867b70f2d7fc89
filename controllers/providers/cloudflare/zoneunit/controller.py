"""The Cloudflare provider's ZoneUnit controller.

Finalizers are added before anything is created. Finalization deletes the requested records first, then the zone
if the deletion policy requires it and no RecordSets remain.
"""

from __future__ import annotations

import random
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from controllers.api.condition import (
    ACCEPTED,
    ConditionResult,
    ConditionType,
    Reason,
    condition_false,
    condition_unknown,
    find_condition,
)
from controllers.api.group import RECONCILE_REQUEST
from controllers.api.zone_unit import ZoneUnit, ZoneUnitStatus
from controllers.providers.cloudflare.codec import CloudflareZone, is_valid_id
from controllers.providers.cloudflare.config import CloudflareConfig, Intervals
from controllers.providers.cloudflare.contract import Parameters, ZoneAdoption, parse_payload
from controllers.providers.cloudflare.errors import CloudflareError, InvalidTokenError, NotFoundError, RateLimitedError
from controllers.providers.cloudflare.session import Account, AccountRegistry
from controllers.providers.cloudflare.zoneclass.rules import ZoneClassResolver
from controllers.providers.cloudflare.zoneunit.batch import SaveIntents
from controllers.providers.cloudflare.zoneunit.events import ProviderEvents
from controllers.providers.cloudflare.zoneunit.ownership import create_registry
from controllers.providers.cloudflare.zoneunit.record_set import (
    DELETED,
    RecordSetSyncer,
    recorded_ids,
)
from controllers.providers.cloudflare.zoneunit.state import (
    CloudflareInformers,
    CloudflareView,
    DesiredRecordSet,
    DesiredRecordSets,
    Intents,
    ZoneCache,
    gather,
    parse_intents,
    reconcile_key,
)
from controllers.providers.cloudflare.zoneunit.zone import (
    MOVED,
    ZoneSyncResult,
    account_mismatch_message,
    check_zone_match,
    ensure_zone,
    managed_zone_id,
    recorded_account_id,
    zone_data,
)
from controllers.providers.shared.api import DeletionPolicy, identity_key, is_ready
from controllers.providers.shared.context import ControllerContext
from controllers.providers.shared.keys import KeyMapper
from controllers.providers.shared.ownership import OWNED_BY_ANOTHER_ZONE, ZoneOwners
from controllers.providers.shared.reporter import MAX_COOLDOWN_S, StatusReporter
from controllers.providers.shared.status import ItemResult, ProviderFields, StatusDelay, ZoneResult
from controllers.providers.shared.view import (
    IDENTITY_REASONS,
    PROPAGATED_REASONS,
    ZoneUnitPhase,
    determine_phase,
    evaluate_unit_class,
)
from controllers.runtime.controller import Controller, Requeue, Watches
from controllers.runtime.writes import send_patches
from kube.client import Client
from kube.objects import ObjectKey
from kube.ratelimit import Backoff

ZONE_DELETING: Final = condition_false(Reason.PROVIDER_CHANGE_PENDING, "The zone is being deleted at Cloudflare.")
IDENTITY_NOT_READY: Final = condition_false(
    Reason.PROVIDER_IDENTITY_NOT_READY, "Cloudflare resources cannot be deleted until the CloudflareIdentity is ready."
)
RECORD_SETS_REMAIN: Final = condition_false(
    Reason.PROVIDER_CONFLICT, "The Cloudflare zone cannot be deleted while it has RecordSets. Delete them first."
)


@dataclass(slots=True)
class FinalizeResult:
    """The result of a finalization attempt. `done` means that the finalizer can be removed."""

    programmed: ConditionResult = ZONE_DELETING
    done: bool = False
    results: dict[ObjectKey, ItemResult] = field(default_factory=dict)
    intents: Intents = field(default_factory=Intents)
    data: ProviderFields | None = None
    failure: CloudflareError | None = None
    requeue_s: float | None = None


def last_deletion_policy(status: ZoneUnitStatus) -> DeletionPolicy:
    """Return the deletion policy saved when the ZoneClass was last accepted, or Retain."""
    provider = status.zone.provider if status.zone is not None else None
    policy = (provider.state or {}).get("zoneDeletionPolicy") if provider is not None else None
    return DeletionPolicy.DELETE if policy == DeletionPolicy.DELETE else DeletionPolicy.RETAIN


@dataclass(slots=True)
class ZoneFinalizer:
    """One attempt to clean up the Cloudflare resources of a terminating ZoneUnit."""

    view: CloudflareView
    main: ZoneUnit
    policy: DeletionPolicy
    cache: ZoneCache
    intervals: Intervals
    events: ProviderEvents
    save_intents: SaveIntents
    now: float
    owners: ZoneOwners
    parameters: Parameters | None = None
    """The ZoneClass parameters, or None if the class is not accepted."""

    async def run(
        self, items: Sequence[DesiredRecordSet], statuses: Sequence[ZoneUnitStatus], status: ZoneUnitStatus
    ) -> FinalizeResult:
        """Run the remaining cleanup. Cloudflare errors are returned in the result; KubeError is raised."""
        result = FinalizeResult(intents=parse_intents(status.provider.state if status.provider is not None else None))
        try:
            zone_id = managed_zone_id(status)
            target = zone_id or self._adopted_zone_id(status)
            if target is not None and not self.owners.acquire(self.main, target):
                result.done = True
                return result
            deletes = self.policy is DeletionPolicy.DELETE or any(each.source.deletion_requested for each in items)
            if zone_id is not None and deletes and self._is_in_other_account(status):
                result.programmed = condition_false(
                    Reason.EXTERNAL_RESOURCE_MISMATCH, account_mismatch_message(zone_id)
                )
                result.requeue_s = self.intervals.resync_s
                return result
            if zone_id is not None and not await self._delete_records(zone_id, items, statuses, result):
                return result
            if self.policy is DeletionPolicy.RETAIN:
                if zone_id is not None:
                    self.events.zone_retained(self.main, zone_id)
                result.done = True
                return result
            await self._delete_zone(target, items, result, managed=zone_id is not None)
        except CloudflareError as error:
            result.failure, result.programmed = error, condition_false(error.reason, f"{error.message}.")
        return result

    def _is_in_other_account(self, status: ZoneUnitStatus) -> bool:
        """Return whether the token belongs to another account, where a 404 would not prove that the zone is gone."""
        account = self.view.account
        return account is not None and recorded_account_id(status) not in (None, account.id)

    async def _delete_records(
        self,
        zone_id: str,
        items: Sequence[DesiredRecordSet],
        statuses: Sequence[ZoneUnitStatus],
        result: FinalizeResult,
    ) -> bool:
        """Delete the records of terminating RecordSets and return whether all are gone."""
        record_ids = {entry.key: recorded_ids(entry) for status in statuses for entry in status.record_sets}
        pending_deletion = [
            item
            for item in items
            if item.source.deletion_requested
            and (record_ids.get(item.key) or item.adopted_ids or item.key in result.intents.records)
        ]
        if not pending_deletion:
            return True
        account = self.view.account
        if account is None:
            result.programmed, result.requeue_s = IDENTITY_NOT_READY, self.intervals.resync_s
            return False
        remote_zone = await self._find_zone(account, zone_id)
        if remote_zone is None:
            return True
        registry = create_registry(account.client, remote_zone, self.parameters)
        syncer = RecordSetSyncer(
            account.client,
            self.view.key,
            remote_zone,
            self.cache,
            self.intervals,
            self.events,
            self.save_intents,
            self.now,
            registry,
        )
        records = await syncer.sync(pending_deletion, statuses, result.intents)
        result.results, result.intents = records.results, records.intents
        result.failure, result.requeue_s = records.failure, records.requeue_s
        return not records.has_pending_deletions

    async def _delete_zone(
        self, target: str | None, items: Sequence[DesiredRecordSet], result: FinalizeResult, *, managed: bool
    ) -> None:
        remaining = [item for item in items if not (item.key in result.results and result.results[item.key].deleted)]
        if any(not item.source.deletion_requested for item in remaining):
            result.programmed, result.requeue_s = RECORD_SETS_REMAIN, self.intervals.resync_s
            return
        if target is None and result.intents.zone_since is None:
            result.done = True
            return
        account = self.view.account
        if account is None:
            result.programmed, result.requeue_s = IDENTITY_NOT_READY, self.intervals.resync_s
            return
        if target is None:
            await self._recover_created_zone(account, result)
            return
        remote_zone = await self._find_zone(account, target)
        if remote_zone is not None:
            mismatch = check_zone_match(remote_zone, self.main.spec.zone.domain_name, account.id)
            if not managed and (mismatch is not None or remote_zone.status == MOVED):
                result.done = True  # adoption failed, so the zone was never managed
                return
            if mismatch is not None:
                result.programmed = condition_false(Reason.EXTERNAL_RESOURCE_MISMATCH, mismatch)
                result.requeue_s = self.intervals.resync_s
                return
            registry = create_registry(account.client, remote_zone, self.parameters)
            blocked_reason = await registry.check_zone_deletion() if registry is not None else None
            if blocked_reason is not None:
                result.programmed, result.requeue_s = blocked_reason, self.intervals.rejection_retry_s
                return
            await account.client.delete_zone(remote_zone.id)
            self.events.zone_deleted(self.main, remote_zone.id)
        result.done = True

    async def _recover_created_zone(self, account: Account, result: FinalizeResult) -> None:
        """Save the ID of a zone whose create response was lost, so that the next reconcile deletes it."""
        listing = await account.client.list_zones_by_name(self.main.spec.zone.domain_name, account.id)
        matching = [
            each
            for each in listing.zones
            if result.intents.matches_zone(each) and self.owners.acquire(self.main, each.id)
        ]
        since = result.intents.zone_since
        if len(matching) == 1:
            result.data, result.intents = zone_data(matching[0]), result.intents.with_zone(None)
            result.requeue_s = self.intervals.confirm_s
        elif since is not None and (listing.listed_at - since).total_seconds() <= self.intervals.grace_s:
            result.requeue_s = self.intervals.grace_s
        else:
            result.done = True

    async def _find_zone(self, account: Account, zone_id: str) -> CloudflareZone | None:
        try:
            return await account.client.get_zone(zone_id)
        except NotFoundError:
            return None

    def _adopted_zone_id(self, status: ZoneUnitStatus) -> str | None:
        """Return the ID that the Zone adopts, unless it lost that zone to another Zone, which may since have retained it."""
        programmed = find_condition(status.zone.conditions, ConditionType.PROGRAMMED) if status.zone else None
        if self.main.spec.zone.adoption is None or (programmed and programmed.reason == Reason.PROVIDER_CONFLICT):
            return None
        adoption = parse_payload(ZoneAdoption, self.main.spec.zone.adoption, "adoption")
        return adoption.zone_id if isinstance(adoption, ZoneAdoption) and is_valid_id(adoption.zone_id) else None


CLASS_NOT_ACCEPTED: Final = condition_unknown(
    Reason.RECONCILING, "Changes to Cloudflare are paused until the ZoneClass is accepted."
)
MIN_REQUEUE_S: Final = 0.05


class ZoneUnitReconciler:
    """Reconciler for all ZoneUnit parts of a zone, keyed by the Zone."""

    def __init__(
        self,
        client: Client,
        context: ControllerContext,
        informers: CloudflareInformers,
        accounts: AccountRegistry,
        config: CloudflareConfig,
    ) -> None:
        intervals = config.intervals
        self._kube = client
        self._context = context
        self._informers = informers
        self._accounts = accounts
        self._config = config
        self._rule = ZoneClassResolver(informers.identities.get)
        self._reporter = StatusReporter(context, {StatusDelay.PENDING: 0.0, StatusDelay.OUTAGE: intervals.outage_s})
        self._owners = ZoneOwners(context.informers, lambda unit: managed_zone_id(self._reporter.get_status(unit)))
        self._events = ProviderEvents(context.recorder)
        self._caches: dict[ObjectKey, ZoneCache] = {}
        self._backoff = Backoff(intervals.retry_s, intervals.retry_s, intervals.max_retry_s)

    def forget_unit(self, part: ObjectKey) -> None:
        """Drop the cached state of a deleted ZoneUnit."""
        self._reporter.forget_unit(part)
        self._owners.forget(part)

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        """Reconcile a zone if its inputs changed or its requeue time has passed."""
        view = gather(self._context, self._informers, self._accounts, key)
        phase = determine_phase(view, self._config.binding)
        if phase is ZoneUnitPhase.IGNORE:
            self._forget(key)
            return None
        if phase is ZoneUnitPhase.WAIT:
            return Requeue(self._config.intervals.resync_s)
        cache, cache_key = self._caches.setdefault(key, ZoneCache()), reconcile_key(view)
        if (wait_s := cache.wait_s(cache_key, self._context.now())) > 0:
            return Requeue(wait_s)
        cache.cache_key = None
        main = view.main
        if main is not None:
            cache.reset_backoff(main.meta.annotations.get(RECONCILE_REQUEST))
        if phase is ZoneUnitPhase.FINALIZE or main is None:
            due_s = await self._finalize(view, cache)
            if due_s is None:
                self._forget(key)
                return None
        else:
            due_s = await self._sync(view, main, cache)
            await send_patches(self._kube, self._reporter.finalize_drained(view.parts))
        requeue = self._reporter.requeue_after(key, due_s)
        cache.cache_key, cache.due = cache_key, self._context.now() + requeue.after_s
        return requeue

    async def _sync(self, view: CloudflareView, main: ZoneUnit, cache: ZoneCache) -> float:
        items = cache.items.get_items(view.parts)
        evaluation = evaluate_unit_class(
            view, main, self._config.binding, self._rule, PROPAGATED_REASONS | IDENTITY_REASONS
        )
        if evaluation.parameters is None:
            await self._report_blocked(view, items, ZoneResult(evaluation.condition, CLASS_NOT_ACCEPTED))
            return self._config.intervals.resync_s
        if view.identity is None or not is_ready(view.identity):
            message = f"CloudflareIdentity {_identity_name(view)} is not ready."
            not_ready = condition_false(Reason.PROVIDER_IDENTITY_NOT_READY, message)
            await self._report_blocked(view, items, ZoneResult(ACCEPTED, not_ready))
            return self._config.intervals.resync_s
        if view.account is None:
            return self._config.intervals.resync_s  # the pending token check will enqueue the zone
        await send_patches(self._kube, self._reporter.add_finalizers(view.parts))
        return await self._sync_zone_and_records(view, main, cache, items, evaluation.parameters, view.account)

    async def _sync_zone_and_records(
        self,
        view: CloudflareView,
        main: ZoneUnit,
        cache: ZoneCache,
        items: tuple[DesiredRecordSets, ...],
        parameters: Parameters,
        account: Account,
    ) -> float:
        """Sync the zone, then its records, and return the requeue delay in seconds."""
        status = self._reporter.get_status(main)
        zone_id = managed_zone_id(status)
        intents = parse_intents(status.provider.state if status.provider is not None else None)

        async def save_intents(new_intents: Intents) -> None:
            await send_patches(self._kube, self._reporter.save_state(main, new_intents.dump()))

        recorded_account = recorded_account_id(status)
        zone = await ensure_zone(account, main.spec.zone, zone_id, parameters, intents, save_intents, recorded_account)
        if isinstance(zone.failure, RateLimitedError):
            return zone.failure.retry_after_s  # no request was sent, so the status stays unchanged
        if zone.remote_zone is not None and not self._owners.acquire(main, zone.remote_zone.id):
            zone = ZoneSyncResult(OWNED_BY_ANOTHER_ZONE, zone.intents, missing=True)
        if zone.adopted and zone.remote_zone is not None:
            self._events.zone_adopted(main, zone.remote_zone.id)
        zone_result = _build_zone_result(zone, parameters, recorded_account)
        if not zone.usable or zone.remote_zone is None:
            outcome_unknown = zone.failure is not None or zone.intents.zone_since is not None
            no_records = zone.remote_zone is None and not outcome_unknown and (zone_id is None or zone.missing)
            await self._report_blocked(view, items, zone_result, no_records=no_records, zone_missing=zone.missing)
            return self._requeue_s(view, cache, zone.failure, self._config.intervals.rejection_retry_s)
        if zone.created or zone.adopted:
            # Persist the zone ID before writing any records.
            await self._report_blocked(view, items, zone_result)
        syncer = RecordSetSyncer(
            account.client,
            view.key,
            zone.remote_zone,
            cache,
            self._config.intervals,
            self._events,
            save_intents,
            self._context.now(),
            create_registry(account.client, zone.remote_zone, parameters),
        )
        result = await syncer.sync([item for part in items for item in part], self._statuses(view), zone.intents)
        if result.list_failed and isinstance(result.failure, RateLimitedError):
            return result.failure.retry_after_s
        results = [[result.results[item.key] for item in part] for part in items]
        await self._report(view, items, replace(zone_result, unit_state=result.intents.dump()), results)
        return self._requeue_s(view, cache, result.failure, result.requeue_s)

    async def _finalize(self, view: CloudflareView, cache: ZoneCache) -> float | None:
        """Finalize the ZoneUnit. Return the requeue delay, or None once the finalizer is removed."""
        main = view.main
        if main is None:
            await send_patches(self._kube, self._reporter.finalize(view.key, view.parts))
            return None
        evaluation = evaluate_unit_class(view, main, self._config.binding, self._rule)
        status = self._reporter.get_status(main)
        parameters = evaluation.parameters
        policy = parameters.zone_deletion_policy if parameters is not None else last_deletion_policy(status)
        items = cache.items.get_items(view.parts)

        async def save_intents(new_intents: Intents) -> None:
            await send_patches(self._kube, self._reporter.save_state(main, new_intents.dump()))

        finalizer = ZoneFinalizer(
            view,
            main,
            policy,
            cache,
            self._config.intervals,
            self._events,
            save_intents,
            self._context.now(),
            self._owners,
            parameters,
        )
        result = await finalizer.run([item for part in items for item in part], self._statuses(view), status)
        if result.done:
            await send_patches(self._kube, self._reporter.finalize(view.key, view.parts))
            return None
        results = [[result.results.get(item.key, ItemResult(result.programmed)) for item in part] for part in items]
        zone_result = ZoneResult(ACCEPTED, result.programmed, data=result.data, unit_state=result.intents.dump())
        await self._report(view, items, zone_result, results)
        return self._requeue_s(view, cache, result.failure, result.requeue_s)

    async def _report(
        self,
        view: CloudflareView,
        items: Sequence[DesiredRecordSets],
        zone: ZoneResult,
        results: list[list[ItemResult]],
    ) -> None:
        patches = self._reporter.report(view.key, view.parts, zone, items, results)
        if self._reporter.get_status(view.parts[0]).provider is not None:
            # Part 0 stores the intents, which prove ownership until the other parts store their record IDs.
            await send_patches(self._kube, patches[1:])
            del patches[1:]
        await send_patches(self._kube, patches)

    async def _report_blocked(
        self,
        view: CloudflareView,
        items: Sequence[DesiredRecordSets],
        zone: ZoneResult,
        *,
        no_records: bool = False,
        zone_missing: bool = False,
    ) -> None:
        """Write status when records cannot be synced. With `no_records`, requested deletions count as complete."""
        condition = _blocked_item_condition(zone.programmed)
        entries = {entry.key: entry for status in self._statuses(view) for entry in status.record_sets}
        results = [
            [
                DELETED
                if no_records
                and item.source.deletion_requested
                and (zone_missing or not recorded_ids(entries.get(item.key)))
                else ItemResult(condition)
                for item in part
            ]
            for part in items
        ]
        await send_patches(self._kube, self._reporter.report(view.key, view.parts, zone, items, results))

    def _statuses(self, view: CloudflareView) -> list[ZoneUnitStatus]:
        return [self._reporter.get_status(part) for part in view.parts]

    def _requeue_s(
        self, view: CloudflareView, cache: ZoneCache, failure: CloudflareError | None, requeue_s: float | None
    ) -> float:
        """Return a backoff delay after a failure, otherwise `requeue_s` capped at the resync period."""
        intervals = self._config.intervals
        if failure is not None:
            cache.failures += 1
            if isinstance(failure, InvalidTokenError) and view.zone_class is not None:
                identity = identity_key(view.zone_class)
                if identity is not None:
                    self._accounts.token_rejected.publish(identity)
            return max(self._backoff.delay_s(cache.failures - 1), failure.retry_after_s)
        cache.failures = 0
        resync_s = intervals.resync_s * random.uniform(0.9, 1.1)
        return max(min(requeue_s, resync_s), MIN_REQUEUE_S) if requeue_s is not None else resync_s

    def _forget(self, key: ObjectKey) -> None:
        self._caches.pop(key, None)
        self._reporter.forget_zone(key)


def _build_zone_result(zone: ZoneSyncResult, parameters: Parameters, recorded_account: str | None) -> ZoneResult:
    state = {"zoneDeletionPolicy": parameters.zone_deletion_policy.value}
    account = zone.remote_zone.account_id if zone.remote_zone is not None else recorded_account
    return ZoneResult(
        accepted=zone.accepted,
        programmed=zone.programmed,
        name_servers=zone.remote_zone.name_servers if zone.remote_zone is not None else None,
        data=zone_data(zone.remote_zone) if zone.remote_zone is not None else None,
        state=state if account is None else {**state, "account": account},
        unit_state=zone.intents.dump(),
    )


def _blocked_item_condition(zone: ConditionResult) -> ConditionResult:
    """Return the Programmed condition of a RecordSet that is waiting for its zone."""
    if zone.accepted:
        return condition_false(Reason.PROVIDER_CHANGE_PENDING, "The zone exists; its records have not been synced yet.")
    return ConditionResult(zone.status, zone.reason, "The zone is not ready. See the Zone's conditions.")


def _identity_name(view: CloudflareView) -> ObjectKey | None:
    return identity_key(view.zone_class) if view.zone_class is not None else None


def setup_zone_unit_controller(
    client: Client,
    context: ControllerContext,
    watches: Watches,
    informers: CloudflareInformers,
    accounts: AccountRegistry,
    config: CloudflareConfig,
) -> Controller[ObjectKey]:
    """Create the ZoneUnit controller and register its watches."""
    reconciler = ZoneUnitReconciler(client, context, informers, accounts, config)
    controller = Controller("cloudflare-zone-unit", reconciler.reconcile, max_cooldown_s=MAX_COOLDOWN_S)
    keys = KeyMapper(context)
    watches.on_delete(context.informers.zone_units, reconciler.forget_unit)
    watches.watch(context.informers.zone_units, keys.zones_for_zone_unit, controller)
    watches.watch(context.informers.zone_classes, keys.zones_for_zone_class, controller)
    watches.watch(context.informers.providers, keys.zones_for_provider, controller)
    watches.watch(context.converted_classes, keys.zones_using_class, controller)
    watches.watch(informers.identities, lambda change: keys.zones_using_identity(change.key), controller)
    watches.watch(accounts.changed, keys.zones_using_identity, controller)
    return controller
