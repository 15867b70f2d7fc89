"""Synchronization of a zone's records: list, plan, submit and report. An incomplete listing aborts the sync."""

from __future__ import annotations

from collections.abc import Container, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import timedelta
from typing import Final

from controllers.api.condition import (
    PROGRAMMED,
    ConditionResult,
    ConditionType,
    Reason,
    condition_false,
    condition_unknown,
    is_condition_true,
)
from controllers.api.replacement import find_replacements
from controllers.api.zone_unit import UnitRecordSetStatus, ZoneUnitStatus
from controllers.providers.cloudflare.client import CloudflareClient, RecordListing
from controllers.providers.cloudflare.codec import Change, CloudflareRecord, CloudflareZone, is_valid_id
from controllers.providers.cloudflare.config import Intervals
from controllers.providers.cloudflare.errors import CloudflareError, NotFoundError
from controllers.providers.cloudflare.zoneunit.batch import (
    RECORD_MISSING,
    SUBMITTED,
    BatchSubmitter,
    ChangeResult,
    SaveIntents,
    build_batches,
)
from controllers.providers.cloudflare.zoneunit.events import ProviderEvents
from controllers.providers.cloudflare.zoneunit.ownership import OwnershipRegistry
from controllers.providers.cloudflare.zoneunit.plan import (
    ItemPlan,
    ObservedRecords,
    RecordSetState,
    couple_replacements,
    plan_item,
    reject_dangling,
    reject_duplicates,
    reject_type_conflicts,
    types_conflict,
)
from controllers.providers.cloudflare.zoneunit.state import DesiredRecordSet, Intents, RejectedChange, ZoneCache
from controllers.providers.shared.status import ItemResult, invalid_item_result
from controllers.runtime.metrics import DRIFT_REPAIRS
from kube.objects import ObjectKey
from zonemodel.name import Fqdn

MAX_CHANGES_PER_REQUEST: Final = 200
"""Limits the intents that one request adds. A single RecordSet may exceed this limit."""

MAX_BACKOFF_FACTOR: Final = 12
"""Cap on the retry delay of a rejected change, as a multiple of the initial delay."""

MAX_LOOKUPS_PER_SYNC: Final = 50
"""Cap on lookups of unlisted records by ID, so that they do not exhaust the rate limit."""

DELETED: Final = ItemResult(condition_false(Reason.PROVIDER_CHANGE_PENDING, "Deleted."), deleted=True)
CHANGE_NOT_VISIBLE: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING,
    "Cloudflare accepted the change but still returns different records; retrying later.",
)


STILL_LISTED: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING,
    "Cloudflare lists a record but returns not found when it is changed; retrying later.",
)


LOOKUP_DEFERRED: Final = condition_false(
    Reason.PROVIDER_CHANGE_DEFERRED, "The records are no longer listed by Cloudflare; waiting to verify their deletion."
)


@dataclass(slots=True)
class RecordSetSyncResult:
    """The result of a sync. `requeue_s` is None if no work is pending."""

    results: dict[ObjectKey, ItemResult] = field(default_factory=dict)
    intents: Intents = field(default_factory=Intents)
    failure: CloudflareError | None = None
    requeue_s: float | None = None
    list_failed: bool = False

    @property
    def has_pending_deletions(self) -> bool:
        return any(not result.deleted for result in self.results.values())


@dataclass(slots=True)
class RecordSetSyncer:
    """One sync of a zone's records. `now` is the monotonic time used for retry backoff."""

    client: CloudflareClient
    zone: ObjectKey
    remote_zone: CloudflareZone
    cache: ZoneCache
    intervals: Intervals
    events: ProviderEvents
    save_intents: SaveIntents
    now: float
    registry: OwnershipRegistry | None = None

    async def sync(
        self, items: Sequence[DesiredRecordSet], entries: Sequence[ZoneUnitStatus], intents: Intents
    ) -> RecordSetSyncResult:
        """Sync either all RecordSets or all terminating ones. `save_intents` may raise KubeError."""
        statuses = {entry.key: entry for status in entries for entry in status.record_sets}
        try:
            listing = await self.client.list_records(self.remote_zone.id)
            unlisted, deferred = await self._fetch_unlisted(items, statuses, listing)
        except CloudflareError as error:
            condition = condition_unknown(Reason.PROVIDER_UNAVAILABLE, f"Failed to list records: {error.message}.")
            if error.outcome_known:
                condition = condition_false(error.reason, f"{error.message}.")
            return RecordSetSyncResult(
                {item.key: ItemResult(condition) for item in items}, intents, error, list_failed=True
            )
        observed = ObservedRecords((*listing.records, *unlisted), listing.listed_at)
        plans = await self._plan_changes(items, statuses, intents, observed, deferred)
        submitter = BatchSubmitter(self.client, self.remote_zone.id, listing.listed_at, intents, self.save_intents)
        await self._submit(plans, submitter)
        return self._build_sync_result(plans, statuses, submitter)

    async def _fetch_unlisted(
        self, items: Iterable[DesiredRecordSet], statuses: dict[ObjectKey, UnitRecordSetStatus], listing: RecordListing
    ) -> tuple[list[CloudflareRecord], set[ObjectKey]]:
        """Fetch by ID the records of terminating RecordSets that the listing omitted.

        Concurrent edits can hide a record between pages, and it would leak once its ID is dropped. Returns the
        records found and the RecordSets deferred by the lookup limit. Raises CloudflareError.
        """
        listed = {each.id for each in listing.records}
        unlisted: list[CloudflareRecord] = []
        deferred: set[ObjectKey] = set()
        lookups = 0
        for item in items:
            missing = [each for each in recorded_ids(statuses.get(item.key)) if each not in listed]
            if not item.source.deletion_requested or not missing:
                continue
            if lookups and lookups + len(missing) > MAX_LOOKUPS_PER_SYNC:
                deferred.add(item.key)
                continue
            lookups += len(missing)
            for record_id in missing:
                with suppress(NotFoundError):
                    unlisted.append(await self.client.get_record(self.remote_zone.id, record_id))
        return unlisted, deferred

    async def _plan_changes(
        self,
        items: Sequence[DesiredRecordSet],
        statuses: dict[ObjectKey, UnitRecordSetStatus],
        intents: Intents,
        observed: ObservedRecords,
        deferred: Container[ObjectKey],
    ) -> list[ItemPlan]:
        grace = timedelta(seconds=self.intervals.grace_s)
        views: dict[ObjectKey, ObservedRecords] = {}

        def plan(item: DesiredRecordSet, extra_ids: tuple[str, ...] = ()) -> ItemPlan:
            if item.key in deferred:
                return ItemPlan(item, condition=LOOKUP_DEFERRED)
            ids = (*recorded_ids(statuses.get(item.key)), *extra_ids)
            return plan_item(
                item, RecordSetState(ids, intents.records.get(item.key)), views.get(item.key, observed), grace
            )

        # The members of a replacement can have equal records, so hide from each what belongs to the others.
        by_key = {item.key: item for item in items}
        for replacement in find_replacements((item.source for item in items), types_conflict):
            taken = [each for key in replacement.new for each in recorded_ids(statuses.get(key))]
            remaining = observed
            for key in replacement.old:
                views[key] = remaining.without(taken)
                remaining = remaining.without(plan(by_key[key]).change.deletes)
            views.update(dict.fromkeys(replacement.new, remaining))
        plans = [plan(item) for item in items]
        if self.registry is not None:
            plans = await self.registry.evaluate(
                plans, observed, lambda previous, extra_ids: plan(previous.item, extra_ids)
            )
        plans = [
            _enforce_batch_limit(each, self.remote_zone.batch_limit)
            for each in reject_type_conflicts(reject_duplicates(plans), observed)
        ]
        plans = reject_dangling(plans, observed, Fqdn(self.remote_zone.name))
        if self.registry is not None:
            plans = await self.registry.publish(couple_replacements(plans))
        rejected = {each.item.key for each in plans if (found := self._rejection(each)) and self.now < found.until}
        return couple_replacements(plans, rejected)

    def _rejection(self, plan: ItemPlan) -> RejectedChange | None:
        rejection = self.cache.rejections.get(plan.item.key)
        return rejection if rejection is not None and rejection.change == plan.change else None

    async def _submit(self, plans: Sequence[ItemPlan], submitter: BatchSubmitter) -> None:
        fresh, isolated = [], []
        retried = {plan.item.name for plan in plans if plan.atomic and self._rejection(plan)}
        for plan in plans:
            if not plan.change:
                continue
            rejection = self._rejection(plan)
            if rejection is not None and self.now < rejection.until:
                submitter.outcomes[plan.item.key] = ChangeResult(rejection.condition)
            elif rejection is not None or (plan.atomic and plan.item.name in retried):
                isolated.append(plan)
            else:
                fresh.append(plan)
        await submitter.run(
            build_batches(fresh, min(MAX_CHANGES_PER_REQUEST, self.remote_zone.batch_limit), isolated=isolated)
        )

    def _build_sync_result(
        self, plans: Sequence[ItemPlan], statuses: dict[ObjectKey, UnitRecordSetStatus], submitter: BatchSubmitter
    ) -> RecordSetSyncResult:
        result = RecordSetSyncResult(failure=submitter.failure)
        rejections = {}
        for plan in plans:
            key = plan.item.key
            outcome = submitter.outcomes.get(key)
            result.results[key] = _build_result(plan, outcome, recorded_ids(statuses.get(key)))
            if outcome is not None and outcome.applied:
                self.events.record_changes(self.zone, plan)
                if _was_programmed(plan, statuses.get(key)):
                    DRIFT_REPAIRS.labels("cloudflare").inc()
            if plan.adopted:
                self.events.records_adopted(self.zone, plan)
            old = self.cache.rejections.get(key)
            repeated = old is not None and old.change == plan.change
            if outcome is not None and plan.atomic and outcome.condition == RECORD_MISSING and not repeated:
                # The missing record was the predecessor's, so the same change may succeed after the next listing.
                rejections[key] = RejectedChange(plan.change, RECORD_MISSING, self.intervals.confirm_s, self.now)
            elif outcome is not None and (outcome.rejected or outcome.applied):
                condition = CHANGE_NOT_VISIBLE if outcome.applied else outcome.condition
                condition = STILL_LISTED if condition == RECORD_MISSING else condition
                wait_s = self.intervals.rejection_retry_s
                if old is not None and repeated and outcome is not submitter.quota_result:
                    wait_s = min(2 * old.wait_s, MAX_BACKOFF_FACTOR * self.intervals.rejection_retry_s)
                rejections[key] = RejectedChange(plan.change, condition, wait_s, self.now + wait_s)
            elif old is not None and repeated:
                rejections[key] = old
        self.cache.rejections = rejections
        result.intents = submitter.intents.without(submitter.confirmed | _resolved_intents(plans, submitter.intents))
        result.requeue_s = self._requeue_s(plans, submitter, rejections.values())
        return result

    def _requeue_s(
        self, plans: Sequence[ItemPlan], submitter: BatchSubmitter, rejections: Iterable[RejectedChange]
    ) -> float | None:
        due = [max(rejection.until - self.now, self.intervals.confirm_s) for rejection in rejections]
        changed = any(outcome.condition in (SUBMITTED, RECORD_MISSING) for outcome in submitter.outcomes.values())
        if changed or any(plan.condition is LOOKUP_DEFERRED for plan in plans):
            due.append(self.intervals.confirm_s)
        if any(not plan.outcome_known for plan in plans):
            due.append(self.intervals.grace_s)
        if self.registry is not None and self.registry.needs_requeue:
            due.append(self.intervals.rejection_retry_s)
        return min(due, default=None)


def _was_programmed(plan: ItemPlan, entry: UnitRecordSetStatus | None) -> bool:
    """Return whether this generation was already Programmed, in which case a difference is drift."""
    source = plan.item.source
    if entry is None or source.deletion_requested or entry.observed_generation != source.observed_generation:
        return False
    return is_condition_true(entry.conditions, ConditionType.PROGRAMMED)


def recorded_ids(entry: UnitRecordSetStatus | None) -> tuple[str, ...]:
    """Return the record IDs in a RecordSet's status."""
    data = entry.provider.data if entry is not None and entry.provider is not None else None
    ids = (data or {}).get("recordIDs")  # written by earlier versions
    if isinstance(records := (data or {}).get("records"), list):
        ids = [each.get("id") for each in records if isinstance(each, dict)]
    return tuple(each for each in ids if is_valid_id(each)) if isinstance(ids, list) else ()


def _enforce_batch_limit(plan: ItemPlan, limit: int) -> ItemPlan:
    """Block a plan that does not fit in one batch."""
    if plan.change.size <= limit:
        return plan
    message = f"The change affects {plan.change.size} records, but the zone's Cloudflare plan allows {limit} per batch."
    return replace(
        plan, change=Change(), to_create=(), condition=condition_false(Reason.PROVIDER_INVALID_REQUEST, message)
    )


def _build_result(plan: ItemPlan, outcome: ChangeResult | None, recorded: tuple[str, ...]) -> ItemResult:
    if plan.deleted:
        return DELETED
    ids = outcome.ids if outcome is not None else None
    if ids is None:
        # Keep IDs that are not listed yet, and add recovered ones.
        ids = (
            plan.owned_ids
            if plan.condition is None and not plan.change
            else tuple(sorted({*recorded, *plan.owned_ids}))
        )
    data = {"records": [{"id": each} for each in dict.fromkeys(ids)]} if ids else None
    if plan.item.error and not plan.item.source.deletion_requested:
        return replace(invalid_item_result(plan.item.error), data=data)
    condition: ConditionResult = PROGRAMMED
    if plan.condition is not None:
        condition = plan.condition
    elif outcome is not None:
        condition = outcome.condition
    return ItemResult(condition, data=data)


def _resolved_intents(plans: Iterable[ItemPlan], intents: Intents) -> set[ObjectKey]:
    """Return the RecordSets whose creation intents are no longer needed."""
    keys = {plan.item.key: plan for plan in plans}
    return {
        key
        for key in intents.records
        if key not in keys
        or (keys[key].outcome_known and not keys[key].change and (keys[key].condition is None or keys[key].deleted))
    }
