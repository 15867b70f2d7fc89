"""The steps of one reconcile: make sure that the zone exists, sync its records, and build the status to report.

How much is sent depends on the ZoneClass and identity. Suppose that the ZoneClass of example.com is deleted. A new
RecordSet for `www` then waits, but the records of a deleted RecordSet are still removed, with the settings that were
saved in the ZoneUnit. Without credentials, nothing is sent. For a terminating ZoneUnit, `Steps.finalize` applies the
deletion policies.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from controllers.api.condition import PROGRAMMED, Cause, ConditionResult, Reason, condition_false
from controllers.api.group import RECONCILE_REQUEST
from controllers.api.replacement import find_handed_over
from controllers.api.zone_unit import ZoneUnit, with_disabled
from controllers.providers.shared.api import DeletionPolicy
from controllers.providers.shared.lifecycle.access import Access, Credentials
from controllers.providers.shared.lifecycle.backoff import ChangeBackoff
from controllers.providers.shared.lifecycle.errors import ProviderError, RequestDelayedError
from controllers.providers.shared.lifecycle.events import RETAINED, ZoneEvents
from controllers.providers.shared.lifecycle.model import Item, RemoteZone
from controllers.providers.shared.lifecycle.ownership.snapshot import SnapshotMemory
from controllers.providers.shared.lifecycle.ownership.tracker import Tracking
from controllers.providers.shared.lifecycle.propagation import AwaitedChange, drop_finished
from controllers.providers.shared.lifecycle.protocol import ApiProvider
from controllers.providers.shared.lifecycle.record_set import DEFERRED, SUBMITTED, RecordSetSyncer, SyncResult
from controllers.providers.shared.lifecycle.registry import Heir
from controllers.providers.shared.lifecycle.registry_import import (
    DUE,
    IMPORTING,
    NO_IMPORT,
    ImportMemory,
    RegistryImporter,
    must_repeat,
)
from controllers.providers.shared.lifecycle.selection import Baseline, NameSelector
from controllers.providers.shared.lifecycle.state import NO_RECORDS
from controllers.providers.shared.lifecycle.store import DELETED, Result, Results, StatusStore
from controllers.providers.shared.lifecycle.zone import CREATING, DELETING, PAUSED, ZoneManager, ZoneOutcome
from controllers.providers.shared.view import ItemCache
from ownership.naming import OwnerID

IDENTITY_NOT_READY: Final = condition_false(
    Reason.PROVIDER_IDENTITY_NOT_READY, "Changes are paused until the ZoneClass's identity is ready."
)
WAITING_FOR_ZONE: Final = condition_false(
    Reason.PROVIDER_CHANGE_DEFERRED, "Waiting for the zone. See the Zone's conditions."
)
"""The condition of a RecordSet while its zone has a problem.

The Zone's own reason is not copied, because it can mean something else on a RecordSet. For example, ProviderConflict on
a RecordSet means that someone else has records at the name.
"""
_ZONE_PROBLEMS: Final = (Reason.PROVIDER_CONFLICT, Reason.PROVIDER_INVALID_REQUEST, Reason.EXTERNAL_RESOURCE_NOT_FOUND)
"""The reasons of a failed request that are reported only on the Zone, while RecordSets report `WAITING_FOR_ZONE`.

Other reasons, such as an outage or a failing identity, are copied to the RecordSets.
"""


@dataclass(frozen=True, slots=True)
class CachedZone:
    """A zone as last read from the service. It is reused until the monotonic time `until`, unless `inputs` change."""

    zone: RemoteZone
    inputs: object
    until: float


@dataclass(slots=True)
class ZoneMemory:
    """What is kept about a zone between reconciles. A restart loses it.

    Attributes:
        baseline: Which items were in sync when last read. None if the next sync must list the whole zone.
        snapshot: What is known about the ownership snapshot. None unless the zone tracks ownership.
        awaited: The oldest change that was pending after the last sync.
    """

    items: ItemCache[Item]
    backoff: ChangeBackoff
    last_credentials: Credentials | None = None
    cached_zone: CachedZone | None = None
    baseline: Baseline | None = None
    snapshot: SnapshotMemory | None = None
    awaited: AwaitedChange | None = None
    imports: ImportMemory = field(default_factory=ImportMemory)


@dataclass(frozen=True, slots=True)
class Report:
    """The outcome of a reconcile.

    Attributes:
        programmed: The Zone's condition.
        results: The result for every item of the zone.
        waits_s: The delays after which another reconcile may have work to do.
        failure: The error, if any, that calls for a retry with backoff.
        is_partial: Not all records were read, so the reconcile does not count as a drift check.
        awaited: The oldest change that is still propagating. When it finishes, the zone needs another reconcile.
    """

    accepted: ConditionResult
    programmed: ConditionResult
    results: Results
    waits_s: Sequence[float] = ()
    failure: ProviderError | None = None
    is_partial: bool = False
    awaited: AwaitedChange | None = None


@dataclass(slots=True)
class Steps:
    """One reconcile of a zone at the DNS service.

    `acquire` reserves a zone ID for this Zone, or returns False if another Zone manages that zone.

    If a request to the service fails, `sync` and `finalize` return the error in the report. They raise only
    RequestDelayedError and KubeError.
    """

    provider: ApiProvider
    main: ZoneUnit
    access: Access
    store: StatusStore
    memory: ZoneMemory
    events: ZoneEvents
    acquire: Callable[[str], bool]
    now: Callable[[], float]
    is_absent: Callable[[str], bool]
    _completed: Results = field(default_factory=dict)
    """The deletions that this reconcile has completed so far."""

    def account_id(self) -> str | None:
        """Return the account that requests go to, or None if none can be sent."""
        manager = self._connect()
        return manager.backend.account_id if manager is not None else None

    def is_settled(self) -> bool:
        """Return whether the status shows no work to do, so that `sync` could only find drift at the DNS service."""
        settings = self.access.settings
        if settings is not None and must_repeat(self.store.registry_import, settings.parameters):
            return False
        return self.access.accepted.accepted and self.access.credentials is not None and self.store.is_settled()

    async def sync(self) -> Report:
        """Make the zone and its records match the ZoneUnit, as far as `access` allows."""
        self._retain_records()
        manager = self._connect()
        if manager is None:
            return self._report_paused()
        try:
            if self.access.accepted.accepted:
                return await self._sync_accepted(manager)
            zone_id = self.store.zone.zone_id
            if zone_id is None or not self._pending_deletions():
                return self._report_paused()
            # The Zone is not accepted, so only deletions are sent. Still plan the other items, as blocked. If a new
            # `www CNAME` replaces `www A`, the A record then stays until the CNAME can be created.
            return await self._sync_records(manager, await manager.observe(zone_id), self._open_items(), PAUSED)
        except ProviderError as error:
            return self._report_failure(manager, error)

    async def _sync_accepted(self, manager: ZoneManager) -> Report:
        store = self.store
        await store.add_finalizers()
        is_new = store.zone.zone_id is None and store.registry_import == NO_IMPORT
        if is_new and manager.parameters.import_registries:
            # Mark the import of external-dns's registry as due before the zone gets its ID. Both are then saved in one
            # write. Otherwise, after a crash in between, the Zone would no longer look new and would skip the import.
            store.registry_import = DUE
        outcome = await self._ensure_zone(manager)
        if outcome.usable_zone is None:
            return await self._sync_unusable(manager, outcome)

        state = await self._create_importer(manager, outcome.usable_zone).advance(store.registry_import)
        if state == DUE:
            report = self._report_unobserved(IMPORTING, DEFERRED)
            return replace(report, waits_s=[self.provider.intervals.change_poll_s], is_partial=True)
        if state != store.registry_import:
            store.registry_import = state
            await store.save_zone(store.zone)
        return await self._sync_records(manager, outcome, self._open_items())

    async def _sync_unusable(self, manager: ZoneManager, outcome: ZoneOutcome) -> Report:
        """Handle a zone that cannot take new records: defer all changes except deletions.

        Deletions are sent if the zone exists and this Zone manages it. For example, Cloudflare marks a zone as moved
        once its delegation points elsewhere. A zone move deletes the old records at just that point, and must still be
        able to finish.
        """
        deferred = self._report_without_zone(outcome)
        if outcome.zone is None or not self._pending_deletions():
            return deferred
        report = await self._sync_records(manager, ZoneOutcome(zone=outcome.zone), self._open_items(), WAITING_FOR_ZONE)
        return replace(report, programmed=outcome.programmed, waits_s=[*report.waits_s, *deferred.waits_s])

    def _create_importer(self, manager: ZoneManager, zone: RemoteZone) -> RegistryImporter:
        codec, memory = self.provider.codec, self.memory.imports
        return RegistryImporter(
            codec, manager.backend, zone, manager.parameters, memory, self.events, manager.spec, self.is_absent
        )

    async def finalize(self) -> Report | None:
        """Clean up for a terminating ZoneUnit. Return None when the finalizers can be removed, and otherwise a report.

        This deletes the records of terminating RecordSets, and then deletes or keeps the zone according to
        `zoneDeletionPolicy`.
        """
        zone_id = self.store.zone.zone_id
        if zone_id is None and self.store.zone.creation_token is None:
            # No zone was ever created or adopted for this Zone, so there is nothing to delete.
            return None
        if zone_id is not None and not self.acquire(zone_id):
            # Another Zone manages the zone with this ID, so this Zone must not delete anything there.
            return None
        self._retain_records()
        if self._is_retained() and not self._pending_deletions():
            await self._write_last_revision()
            self._emit_zone_retained()
            return None
        manager = self._connect()
        if manager is None:
            return self._report_unobserved(self._cannot_delete(), self._cannot_delete())
        try:
            return await self._clean_up(manager)
        except ProviderError as error:
            return self._report_failure(manager, error)

    async def _write_last_revision(self) -> None:
        """Try once to write the pending ownership entries, when a Zone is deleted but its zone is kept.

        The ownership snapshot lags behind edits. Once the ZoneUnit is gone, a later Zone can recover the records only
        from the snapshot.
        """
        snapshot, zone_id, manager = self.memory.snapshot, self.store.zone.zone_id, self._connect()
        if snapshot is None or not snapshot.pending or zone_id is None or manager is None:
            return
        try:
            await self._sync_records(manager, await manager.observe(zone_id), ())
        except RequestDelayedError:
            raise
        except ProviderError:
            # The zone is being kept anyway, so a failure at the DNS service must not block the deletion of the Zone.
            return

    async def _clean_up(self, manager: ZoneManager) -> Report | None:
        zone_id, deletions = self.store.zone.zone_id, self._pending_deletions()
        if zone_id is not None and deletions:
            report = await self._sync_records(manager, await manager.observe(zone_id), deletions)
            if not all(report.results[item.key].deleted for item in deletions):
                return replace(report, programmed=DELETING) if report.programmed.accepted else report
            self._completed |= {item.key: DELETED for item in deletions}
        if self._is_retained():
            self._emit_zone_retained()
            return None
        if remaining := next((item for item in self.store.items if not item.deleting), None):
            # An item outlives its RecordSet if someone removes the finalizer, or a restore leaves the RecordSet out.
            problem = f"The zone cannot be deleted while it has RecordSets, such as {remaining.key}."
            fix = "Delete them first. If one no longer exists, create it again and then delete it."
            refusal = condition_false(Reason.PROVIDER_CONFLICT, f"{problem} {fix}")
            return self._report_unobserved(refusal, refusal)
        outcome = await manager.delete()
        return None if outcome.is_gone else self._report_without_zone(outcome)

    def _connect(self) -> ZoneManager | None:
        settings, credentials = self.access.settings, self.access.credentials
        if settings is None or credentials is None:
            return None
        spec = self.main.spec.zone
        backend = self.provider.connect(credentials.value, settings.parameters, spec, self.events)
        return ZoneManager(self.provider, backend, settings.parameters, spec, self.store, self.events, self.acquire)

    async def _ensure_zone(self, manager: ZoneManager) -> ZoneOutcome:
        """Return the result of `ZoneManager.ensure`, from the cache if the provider allows that."""
        cached = self.memory.cached_zone
        if cached is not None and cached.inputs == self._zone_inputs() and self.now() < cached.until:
            self.store.observe_zone(cached.zone)
            return ZoneOutcome(zone=cached.zone)
        self.memory.cached_zone = None
        # Only a drift check repairs the zone's own settings, such as tags. An ordinary edit skips that step. So cache
        # only the result of a drift check, or the next drift check would use the cache and skip the repair too.
        checks_drift = self.memory.baseline is None
        outcome = await manager.ensure(configure=checks_drift)
        if checks_drift and self.provider.caches_zone and outcome.usable_zone is not None:
            until = self.now() + self.provider.intervals.resync_s
            self.memory.cached_zone = CachedZone(outcome.usable_zone, self._zone_inputs(), until)
        return outcome

    def _zone_inputs(self) -> object:
        request = self.main.meta.annotations.get(RECONCILE_REQUEST)
        state = replace(self.store.zone, record_changes=())
        return request, self.main.meta.uid, self.main.spec.zone.adoption, state, self.access

    async def _sync_records(
        self, manager: ZoneManager, outcome: ZoneOutcome, items: Sequence[Item], paused: ConditionResult | None = None
    ) -> Report:
        zone = outcome.usable_zone
        if zone is None:
            return self._report_without_zone(outcome)

        def build_report(results: Results) -> Report:
            observed = {key: result for key, result in results.items() if result.condition is not PAUSED}
            return self._report_unobserved(paused or PROGRAMMED, paused or DEFERRED, observed)

        async def save_results(results: Results) -> None:
            report = build_report(results)
            await self.store.report(report.accepted, report.programmed, report.results)

        syncer = RecordSetSyncer(
            provider=self.provider,
            backend=manager.backend,
            zone=zone,
            spec=manager.spec,
            tracking=self._describe_tracking(manager, zone, is_paused=paused is not None),
            store=self.store,
            backoff=self.memory.backoff,
            events=self.events,
            save_results=save_results,
            importer=self._create_importer(manager, zone),
            retains_records=manager.parameters.record_deletion_policy is DeletionPolicy.RETAIN,
        )
        sync = await self._poll_and_sync(syncer, items, paused)
        if sync.failure is not None:
            self._handle_failure(manager, sync.failure)
        report = build_report(sync.results)
        propagation, pending = manager.backend.abilities.propagation, self.store.zone.record_changes
        if propagation is not None and pending:
            report = replace(report, awaited=AwaitedChange(propagation, pending[0]))
        return replace(report, waits_s=sync.waits_s, failure=sync.failure, is_partial=sync.zone_size is None)

    async def _poll_and_sync(
        self, syncer: RecordSetSyncer, items: Sequence[Item], paused: ConditionResult | None
    ) -> SyncResult:
        propagation = syncer.backend.abilities.propagation
        pending = await drop_finished(propagation, self.store.zone.record_changes, self.memory.awaited)
        self.store.zone = replace(self.store.zone, record_changes=pending)
        if len(pending) >= self.provider.max_pending_changes:
            # The zone has too many pending changes, so send nothing. Report "submitted" only for the items whose
            # current generation was sent. An item that was edited since then is reported as deferred.
            sent = [item for item in items if self.store.last_cause(item) is Cause.SUBMITTED]
            return SyncResult(syncer.report_propagating(sent))
        names = self._select_names(syncer, items) if paused is None else None
        self._forget_observations(items, names)
        sync = await syncer.sync(items, names, paused)
        self._remember_observations(syncer.zone, items, sync)
        return sync

    def _describe_tracking(self, manager: ZoneManager, zone: RemoteZone, *, is_paused: bool) -> Tracking | None:
        owner, snapshot = manager.parameters.ownership.owner, self.memory.snapshot
        if owner is None:
            self.memory.snapshot = None
            return None
        if snapshot is None or (snapshot.zone_id, snapshot.owner) != (zone.id, owner):
            snapshot = self.memory.snapshot = self._create_snapshot_memory(zone, owner)
        return Tracking(
            memory=snapshot,
            items=self.store.items,
            former_owners=tuple(each for each in self.store.owner_ids if each != owner),
            only_deletes=is_paused or self.main.deleting,
            unit_uid=self.main.meta.uid,
            removal_token=manager.spec.remove_orphans,
            now=self.now,
        )

    def _create_snapshot_memory(self, zone: RemoteZone, owner: OwnerID) -> SnapshotMemory:
        """Create the in-memory state of ownership tracking, after a restart or a change of the zone ID or owner ID.

        If the owner ID is new to this ZoneUnit, an existing snapshot with that ID may come from a lost cluster or from
        a cluster that is still running. `must_announce` forces a new revision of the snapshot. A running cluster
        notices that revision and answers with its own, which reveals the duplicate ID.
        """
        status = self.store.ownership
        if status is not None and status.has_duplicate_owner and status.owner_id == owner:
            # The status reports a second cluster with this owner ID. Assume that the second cluster still exists.
            # Otherwise, after a restart, deletions could remove records that it needs before it is detected again.
            return SnapshotMemory(zone.id, owner, must_announce=True, duplicate_seen_at=self.now())
        return SnapshotMemory(zone.id, owner, must_announce=owner not in self.store.owner_ids)

    def _reports_duplicate_owner(self) -> bool:
        return self.store.ownership is not None and self.store.ownership.has_duplicate_owner

    def _is_removal_confirmed(self) -> bool:
        token, status = self.main.spec.zone.remove_orphans, self.store.ownership
        return token is not None and status is not None and token == status.removal_token

    def _select_names(self, syncer: RecordSetSyncer, items: Sequence[Item]) -> set[str] | None:
        """Return the names to read, or None to list the zone."""
        partial_listing = syncer.backend.abilities.partial_listing
        if partial_listing is None:
            return None
        baseline = self.memory.baseline
        if baseline is None or baseline.zone_id != syncer.zone.id or self.main.deleting:
            return None
        if self.memory.backoff.awaits_room() or self._is_removal_confirmed():
            return None
        per_page = partial_listing.records_per_page
        names = NameSelector(self.provider.codec, syncer.spec, self.store, baseline, per_page).select(items)
        if names is None or syncer.tracking is None:
            return names
        if syncer.tracking.needs_complete_listing(names):
            return None
        # With ownership tracking, each additional name and each other owner costs one more request. A complete listing
        # includes all ownership entries, so prefer that listing if it has fewer pages than there would be lookups.
        lookups = syncer.tracking.count_lookups(syncer.backend.abilities.ownership(syncer.zone), names)
        return None if baseline.size < lookups * per_page else names

    def _forget_observations(self, items: Sequence[Item], names: set[str] | None) -> None:
        """Before a sync, stop assuming that the items at `names`, or all items if that is None, are in sync.

        The sync can be interrupted after it has changed their records, and the next sync must then read those records
        again.
        """
        if names is None or self.memory.baseline is None:
            self.memory.baseline = None
            return
        for item in items:
            if item.name in names:
                self.memory.baseline.in_sync.pop(item.key, None)

    def _remember_observations(self, zone: RemoteZone, items: Sequence[Item], sync: SyncResult) -> None:
        if sync.zone_size is not None:
            self.memory.baseline = Baseline(zone.id, sync.zone_size)
        baseline = self.memory.baseline
        if baseline is None:
            return
        in_sync = {}
        for item in items:
            result = sync.results.get(item.key)
            if result is None:
                is_in_sync = baseline.in_sync.get(item.key) == item
            elif result.condition is SUBMITTED:
                is_in_sync = result.state.change_id is not None
            else:
                is_in_sync = result.condition.accepted
            if is_in_sync:
                in_sync[item.key] = item
        baseline.in_sync = in_sync

    # Deletion policy

    def _retain_records(self) -> None:
        """With `recordDeletionPolicy: Retain`, mark terminating RecordSets as deleted, but keep their records.

        This sends no request, so it works without credentials. The ownership entries stay too, so a RecordSet that is
        created again recovers its records.
        """
        settings = self.access.settings
        if settings is None or settings.parameters.record_deletion_policy is DeletionPolicy.DELETE:
            return
        # If a new RecordSet replaces a terminating RecordSet, as a CNAME replaces an A record, the old records must
        # really be deleted. So leave those items to the planner, provided that the new RecordSet's tenant may take over
        # the name. In a terminating zone nothing new is created, so nothing counts as replaced.
        sources = [] if self.main.deleting else [item.source for item in self.store.items]
        replaced = find_handed_over(sources, self.main.meta.namespace, self.provider.codec.abilities.types_conflict)
        for item in self.store.items:
            if not item.deleting or item.is_released or item.key in replaced:
                continue
            if item.source.disabled and not self.main.deleting:
                # Leave a disabled RecordSet to the planner, which keeps the records and reports that they are still
                # served.
                continue
            self._completed[item.key] = DELETED
            if self.store.record_sets[item.key].may_own_records:
                message = (
                    f"Retained the {item.source.type} records of {item.name} because recordDeletionPolicy is Retain."
                )
                self.events.on_record_set(item.key, RETAINED, message)
                self._remember_retained(item, is_tracked=settings.parameters.ownership.owner is not None)

    def _remember_retained(self, item: Item, *, is_tracked: bool) -> None:
        """Save in the zone's state which tenant may take the records that a deleted RecordSet leaves behind.

        With ownership tracking, the ownership entries already name the tenant. Then this is needed only if the source
        has released the records, so that any tenant may take them.
        """
        store = self.store
        # Do not release the records to other tenants while a second cluster uses this owner ID. The source, such as an
        # Ingress, may still exist in that cluster.
        heir = Heir(
            item.source.tenant,
            is_proven=True,
            is_abandoned=item.source.released and not self._reports_duplicate_owner(),
        )
        if store.zone.zone_id is None or (is_tracked and not heir.is_released):
            return
        heirs = dict.fromkeys(store.record_sets[item.key].ids, heir)
        store.registry_import = store.registry_import.with_retained(store.zone.zone_id, heirs)
        store.record_sets[item.key] = NO_RECORDS
        # Force a complete listing. It saves a digest of the retained records' values, so that a later edit by someone
        # else can be detected.
        self.memory.baseline = None

    def _is_retained(self) -> bool:
        if self.main.spec.zone.keep_records or self._reports_duplicate_owner():
            return True
        if self.access.settings is not None:
            return self.access.settings.parameters.zone_deletion_policy is DeletionPolicy.RETAIN
        # The deletion policy is unknown, as in a ZoneUnit written by the Go implementation of dns-api, which saves
        # none. If the ZoneClass is gone, keep the zone and finish. If the ZoneClass is only invalid, wait for someone
        # to repair it.
        return self.access.accepted.reason is Reason.ZONE_CLASS_NOT_RESOLVED

    def _emit_zone_retained(self) -> None:
        zone_id = self.store.zone.zone_id
        if zone_id is None:
            return
        has_policy = self.access.settings is not None
        cause = "zoneDeletionPolicy is Retain" if has_policy else "its ZoneClass was deleted and the policy is unknown"
        if self._reports_duplicate_owner():
            cause = "another cluster has this owner ID"
        if self.main.spec.zone.keep_records:
            cause = "the Zone was deleted with the request to keep its records"
        domain = self.main.spec.zone.domain_name
        self.events.on_zone(RETAINED, f"Retained {self.provider.title} zone {zone_id} for {domain} because {cause}.")

    def _open_items(self) -> list[Item]:
        items = [item for item in self.store.items if item.key not in self._completed]
        if not self.main.deleting:
            return items
        # The zone is terminating, so treat disabled RecordSets as deleted. A disabled RecordSet is blocked if its
        # records have to stay, as under `recordDeletionPolicy: Retain`, and would then block the Zone's deletion
        # forever.
        return [replace(item, source=with_disabled(item.source, disabled=False)) for item in items]

    def _pending_deletions(self) -> list[Item]:
        return [item for item in self._open_items() if item.deleting and self._may_have_records(item)]

    def _may_have_records(self, item: Item) -> bool:
        """Return whether a terminating item may have records at the DNS service.

        If so, the records must be listed before the deletion can finish. If not, the deletion finishes without a
        request.
        """
        if not self.store.record_sets[item.key].is_empty:
            return True
        if self.store.zone.zone_id is None:
            return False
        # The status has no records for this item. But `spec.adoption` may name records by ID, and the ownership
        # snapshot may list records that the item published before its status was lost.
        settings = self.access.settings
        tracks_ownership = settings is not None and settings.parameters.ownership.owner is not None
        return tracks_ownership or bool(item.adopted_ids)

    def _cannot_delete(self) -> ConditionResult:
        message = f"Cannot delete from {self.provider.title}: {self.access.missing}"
        return condition_false(Reason.PROVIDER_IDENTITY_NOT_READY, message)

    # Reports

    def _report_paused(self) -> Report:
        """Report that nothing is sent because the ZoneClass or identity is not usable."""
        condition = IDENTITY_NOT_READY if self.access.accepted.accepted else PAUSED
        blocked_deletion = self._cannot_delete() if self.access.missing else condition
        results = {item.key: self._result(item, blocked_deletion) for item in self._pending_deletions()}
        if condition is IDENTITY_NOT_READY:
            # An identity stays unusable until someone repairs it, unlike a service that has an outage. So report the
            # problem on all RecordSets, including those that were Programmed.
            results |= {item.key: self._result(item, condition) for item in self.store.items if not item.deleting}
        return self._report_unobserved(condition, condition, results)

    def _report_without_zone(self, outcome: ZoneOutcome) -> Report:
        """Build the report for a zone that is missing, is managed by another Zone, or cannot be changed at present."""
        waiting = DEFERRED if outcome.programmed is CREATING else WAITING_FOR_ZONE
        results = {item.key: self._result(item, waiting) for item in self.store.items if not item.deleting}
        if outcome.is_gone:
            results |= {item.key: DELETED for item in self.store.items if item.deleting}
        report = self._report_unobserved(outcome.programmed, waiting, results)
        accepted = report.accepted if outcome.accepted.accepted else outcome.accepted
        retry_s = outcome.retry_s or self.provider.intervals.rejection_retry_s
        return replace(report, accepted=accepted, waits_s=[retry_s])

    def _report_failure(self, manager: ZoneManager, error: ProviderError) -> Report:
        if isinstance(error, RequestDelayedError):
            raise error
        self._handle_failure(manager, error)
        zone_condition = error.condition
        # Admission allows the reason ProviderChangeDeferred only for RecordSets, so the Zone reports
        # ProviderChangePending.
        if zone_condition.reason is Reason.PROVIDER_CHANGE_DEFERRED:
            zone_condition = replace(zone_condition, reason=Reason.PROVIDER_CHANGE_PENDING)
        item_condition = WAITING_FOR_ZONE if error.reason in _ZONE_PROBLEMS else error.condition
        return replace(self._report_unobserved(zone_condition, item_condition), failure=error)

    def _handle_failure(self, manager: ZoneManager, error: ProviderError) -> None:
        manager.backend.abilities.on_failure(error)
        if error.reason is Reason.EXTERNAL_RESOURCE_NOT_FOUND:
            self.memory.cached_zone = None
        if error.reason in (Reason.PROVIDER_ACCESS_DENIED, Reason.PROVIDER_IDENTITY_NOT_READY):
            # Forget the rejected credentials. If their identity was deleted, the next reconcile then reports the
            # missing identity, instead of retrying with credentials that no longer work.
            self.memory.last_credentials = None

    def _report_unobserved(
        self, zone_condition: ConditionResult, item_condition: ConditionResult, known: Results | None = None
    ) -> Report:
        """Build a report with a result for every item, including the items whose records this reconcile did not read.

        An item without a result in `known` keeps its last condition if that was Programmed or ProviderConflict, and
        otherwise gets `item_condition`. A terminating item that cannot have records is reported as deleted.
        """
        results = self._completed | (known or {})
        for item in self.store.items:
            if item.key in results:
                continue
            if item.deleting and not self._may_have_records(item):
                results[item.key] = DELETED
            else:
                results[item.key] = self._result(item, self._last_observed(item) or item_condition)
        return Report(self.access.accepted, zone_condition, results)

    def _last_observed(self, item: Item) -> ConditionResult | None:
        """Return the item's last condition if that was Programmed or ProviderConflict, and otherwise None.

        These two conditions describe the records at the DNS service, so they remain the best information until the
        records are read again.
        """
        if self.store.was_programmed(item):
            return PROGRAMMED
        last = self.store.last_condition(item)
        if last is None or item.deleting or last.reason != Reason.PROVIDER_CONFLICT:
            return None
        return condition_false(Reason.PROVIDER_CONFLICT, last.message, self.store.last_cause(item))

    def _result(self, item: Item, condition: ConditionResult) -> Result:
        return Result(condition, self.store.record_sets[item.key])
