"""Synchronization of a hosted zone's record sets.

Each sync waits for pending changes, lists the zone, saves creation intents and submits one batch. A failed
listing raises Route53Error before anything is sent.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from controllers.api.condition import (
    ACCEPTED,
    PROGRAMMED,
    ConditionResult,
    Reason,
    condition_false,
    condition_unknown,
)
from controllers.api.replacement import replacement_blocked
from controllers.providers.route53.client import Route53Api
from controllers.providers.route53.codec import Change, ObservedRecords
from controllers.providers.route53.errors import (
    BatchRejectedError,
    NotFoundError,
    Route53Error,
    ServiceUnavailableError,
)
from controllers.providers.route53.zoneunit.batch import (
    BatchResult,
    ChangeQueue,
    ConflictIndex,
    RejectionBackoff,
    build_queue,
    submit,
)
from controllers.providers.route53.zoneunit.events import ProviderEvents
from controllers.providers.route53.zoneunit.ownership import EntryChanges, OwnershipRegistry
from controllers.providers.route53.zoneunit.plan import ItemAction, ItemPlan, couple_replacements, plan_items
from controllers.providers.route53.zoneunit.state import (
    DesiredRecordSet,
    DesiredRecordSets,
    ProviderState,
    RecordSetState,
)
from controllers.providers.shared.ownership import ownership_error_condition
from controllers.providers.shared.status import ItemResult, invalid_item_result
from controllers.runtime.metrics import DRIFT_REPAIRS
from kube.objects import ObjectKey

Results = dict[ObjectKey, ItemResult]
ReportFunc = Callable[[Results, ProviderState], Awaitable[None]]
"""Writes results and intents to the ZoneUnit status before a batch is sent."""

IDENTITY_NOT_READY: Final = condition_false(
    Reason.PROVIDER_IDENTITY_NOT_READY,
    "Changes to Route 53 are paused until the ZoneClass's Route53Identity is ready.",
)
SUBMITTED: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING, "Route 53 is propagating the change to its name servers."
)
SENDING: Final = condition_false(Reason.PROVIDER_CHANGE_PENDING, "The change is about to be sent to Route 53.")
NEXT_BATCH: Final = condition_false(
    Reason.PROVIDER_CHANGE_DEFERRED, "The current batch is full; the change will be sent in a later one."
)
CHANGE_IN_PROGRESS: Final = condition_false(
    Reason.PROVIDER_CHANGE_DEFERRED,
    "Waiting for an earlier change to the hosted zone to propagate.",
)
REMOVING_OWNERSHIP: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING, "The record set was deleted; removing its ownership entry."
)
NO_ENTRY_CHANGES: Final = EntryChanges()
EMPTY_STATE: Final[Mapping[str, object]] = {}
"""Clears a RecordSet's provider state."""
NO_RESULTS: Final[Mapping[ObjectKey, ItemResult]] = {}


@dataclass(frozen=True, slots=True)
class RecordSetSyncResult:
    """The RecordSet results and provider state after a sync, and any failure that interrupted it.

    `ownership_blocked` requests a slow retry. `has_more` means that another batch is ready to send.
    """

    results: Results
    state: ProviderState
    failure: Route53Error | None = None
    ownership_blocked: bool = False
    has_more: bool = False


class RecordSetSyncer:
    """One sync of a zone's record sets.

    `programmed_results` are reported while nothing newer is known. `registry` is None if ownership tracking is
    disabled.
    """

    def __init__(
        self,
        client: Route53Api,
        events: ProviderEvents,
        rejections: RejectionBackoff,
        programmed_results: Results,
        report: ReportFunc,
        registry: OwnershipRegistry | None = None,
    ) -> None:
        self._client = client
        self._registry = registry
        self._programmed_results = programmed_results
        self._events = events
        self._rejections = rejections
        self._report = report

    async def sync(
        self,
        zone_id: str,
        desired: Sequence[DesiredRecordSet],
        record_states: Mapping[ObjectKey, RecordSetState],
        state: ProviderState,
    ) -> RecordSetSyncResult:
        """Submit the next batch of changes, unless an earlier one is still pending."""
        pending = await self._poll_changes(state.record_changes)
        state = replace(state, record_changes=pending)
        if pending:
            return RecordSetSyncResult(
                {item.key: self._pending_result(item, record_states.get(item.key), pending) for item in desired}, state
            )
        observed = await self._client.list_records(zone_id)
        self._emit_in_sync_events(record_states)
        plans = await self._plan_changes(zone_id, desired, record_states, observed)
        self._emit_plan_events(plans, record_states)
        conflicts = ConflictIndex(observed)
        rejected = self._find_rejections(plans, conflicts)
        plans = couple_replacements(plans, rejected)
        results = {key: _result_without_changes(plan) for key, plan in plans.items()}
        queue = self._build_queue(plans, results, rejected)
        entries = self._plan_ownership(queue, plans, results)
        queue = queue.without(entries.errors)
        if any(_is_new_intent(plans[change.item]) for change in queue.changes):
            await self._report(results | _intent_results(queue, plans), state)
        queue = await self._publish_ownership(entries, queue, plans, results)
        if not queue.batch:
            return self._build_sync_result(results, state)
        submission = await submit(self._client, zone_id, queue)
        # Only the new side of a replacement backs off, so correcting or deleting it takes effect at once.
        self._rejections.record(
            (each for each in queue.changes if plans[each.item].successor is None), submission, conflicts
        )
        results |= self._batch_results(queue, plans, submission)
        sync_result = self._build_sync_result(
            results, replace(state, record_changes=submission.change_ids), submission.failure
        )
        return replace(sync_result, has_more=bool(queue.deferred) and not submission.accepted)

    async def _plan_changes(
        self,
        zone_id: str,
        desired: Sequence[DesiredRecordSet],
        record_states: Mapping[ObjectKey, RecordSetState],
        observed: ObservedRecords,
    ) -> dict[ObjectKey, ItemPlan]:
        plans = plan_items(zone_id, desired, record_states, observed)
        if self._registry is None:
            return plans
        return await self._registry.evaluate(
            plans, observed, lambda recovered: plan_items(zone_id, desired, {**record_states, **recovered}, observed)
        )

    def _plan_ownership(self, queue: ChangeQueue, plans: dict[ObjectKey, ItemPlan], results: Results) -> EntryChanges:
        """Plan ownership changes, and keep deletions incomplete until their entries are removed."""
        if self._registry is None:
            return NO_ENTRY_CHANGES
        entries = self._registry.plan_entries(plans, {change.item for change in queue.changes})
        for key, error in entries.errors.items():
            results[key] = _build_result(ownership_error_condition(error), plans[key].current_state)
        for key in entries.removed:
            if plans[key].action is ItemAction.DELETED:
                results[key] = _build_result(REMOVING_OWNERSHIP, plans[key].current_state)
        return entries

    async def _publish_ownership(
        self, entries: EntryChanges, queue: ChangeQueue, plans: Mapping[ObjectKey, ItemPlan], results: Results
    ) -> ChangeQueue:
        """Publish ownership entries and return the changes that may then be sent."""
        if self._registry is None or not entries:
            return queue
        blocked_reason = await self._registry.publish(entries)
        deleted = [key for key in entries.removed if plans[key].action is ItemAction.DELETED]
        if blocked_reason is None:
            results |= {key: _result_without_changes(plans[key]) for key in deleted}
            return queue
        results |= {key: _build_result(blocked_reason, plans[key].current_state) for key in deleted}
        results |= {
            change.item: _build_result(blocked_reason, plans[change.item].pending_state)
            for change in queue.changes
            if change.item in entries.added
        }
        return queue.without(entries.added)

    def _build_sync_result(
        self, results: Results, state: ProviderState, failure: Route53Error | None = None
    ) -> RecordSetSyncResult:
        registry = self._registry
        if registry is None:
            return RecordSetSyncResult(results, state, failure)
        return RecordSetSyncResult(results, state, failure or registry.failure, registry.needs_intervention)

    def _find_rejections(
        self, plans: Mapping[ObjectKey, ItemPlan], conflicts: ConflictIndex
    ) -> dict[ObjectKey, BatchRejectedError]:
        """Return the errors of the plans that are still in backoff."""
        self._rejections.retain(key for key, plan in plans.items() if plan.changes)
        return {
            key: rejection
            for key, plan in plans.items()
            if (rejection := self._rejections.get_rejection(key, plan.changes, conflicts)) is not None
        }

    def _build_queue(
        self, plans: Mapping[ObjectKey, ItemPlan], results: Results, rejected: Mapping[ObjectKey, BatchRejectedError]
    ) -> ChangeQueue:
        changes: list[Change] = []
        for key, plan in plans.items():
            if not plan.changes:
                continue
            rejection = rejected.get(key)
            if rejection is None:
                changes += plan.changes
                results[key] = _build_result(NEXT_BATCH, plan.current_state)
            else:
                results[key] = _build_result(condition_false(rejection.reason, rejection.message), plan.current_state)
        return build_queue(changes)

    def _batch_results(
        self, queue: ChangeQueue, plans: Mapping[ObjectKey, ItemPlan], submission: BatchResult
    ) -> Results:
        results: Results = {}
        for change in queue.changes:
            plan, change_id = plans[change.item], submission.accepted.get(change.item)
            rejection = submission.rejected.get(change.item)
            if change_id is not None:
                final_state = plan.final_state
                assert final_state is not None, "a plan with changes must have a final state"
                results[change.item] = _build_result(SUBMITTED, replace(final_state, change_id=change_id))
                self._events.record_submitted(change.item, change.action.value, change_id)
                if change.item in self._programmed_results:
                    DRIFT_REPAIRS.labels("route53").inc()
            elif rejection is not None and plan.successor is not None:
                results[change.item] = _build_result(replacement_blocked(plan.successor), plan.current_state)
            elif rejection is not None:
                results[change.item] = _build_result(
                    condition_false(rejection.reason, rejection.message), plan.current_state
                )
            elif submission.failure is not None:
                results[change.item] = _build_result(_submit_error_condition(submission.failure), plan.pending_state)
        return results

    def _emit_in_sync_events(self, record_states: Mapping[ObjectKey, RecordSetState]) -> None:
        for key, record_state in record_states.items():
            if record_state.change_id is not None:
                self._events.record_in_sync(key, record_state.change_id)

    def _emit_plan_events(
        self, plans: Mapping[ObjectKey, ItemPlan], record_states: Mapping[ObjectKey, RecordSetState]
    ) -> None:
        owned = {plan.item.record_key for plan in plans.values() if plan.final_state is not None}
        for key, plan in plans.items():
            if plan.action is ItemAction.ADOPT:
                self._events.record_adopted(key)
            elif plan.retained and plan.item.record_key not in owned:
                self._events.record_retained(key)

    def _pending_result(
        self, item: DesiredRecordSet, record_state: RecordSetState | None, pending: tuple[str, ...]
    ) -> ItemResult:
        """Return a RecordSet's result while changes are pending, leaving its provider state unchanged."""
        if record_state is not None and record_state.change_id in pending:
            return ItemResult(SUBMITTED)
        if item.source.deletion_requested:
            return ItemResult(CHANGE_IN_PROGRESS, deleted=record_state is None and self._registry is None)
        if item.error:
            return invalid_item_result(item.error)
        return self._programmed_results.get(item.key) or ItemResult(CHANGE_IN_PROGRESS)

    async def _poll_changes(self, changes: tuple[str, ...]) -> tuple[str, ...]:
        """Poll changes in order and return those from the first pending one onward."""
        for index, change_id in enumerate(changes):
            if await self._is_pending(change_id):
                return changes[index:]
        return ()

    async def _is_pending(self, change_id: str) -> bool:
        try:
            return await self._client.is_pending(change_id)
        except NotFoundError:  # old change IDs expire
            return False


def error_condition(failure: Route53Error) -> ConditionResult:
    """Convert an error to a condition. Details of identity errors appear only in the identity's status."""
    return (
        IDENTITY_NOT_READY
        if failure.reason is Reason.PROVIDER_IDENTITY_NOT_READY
        else condition_false(failure.reason, failure.message)
    )


def unobserved_results(
    desired: Iterable[DesiredRecordSet],
    record_states: Mapping[ObjectKey, RecordSetState],
    condition: ConditionResult,
    accepted: ConditionResult = ACCEPTED,
    programmed_results: Mapping[ObjectKey, ItemResult] = NO_RESULTS,
    *,
    tracks_ownership: bool = False,
) -> Results:
    """Return results for when the hosted zone cannot be read.

    Deleting a RecordSet without provider state completes immediately, unless `tracks_ownership` is set: the
    zone's ownership records might still assign records to it.
    """
    results: Results = {}
    for item in desired:
        if item.source.deletion_requested and item.key not in record_states:
            results[item.key] = ItemResult(condition, deleted=not tracks_ownership)
        elif item.error and not item.source.deletion_requested:
            results[item.key] = invalid_item_result(item.error)
        else:
            previous = programmed_results.get(item.key)
            results[item.key] = ItemResult(previous.programmed if previous is not None else condition, accepted)
    return results


def group_by_part(
    desired: Iterable[DesiredRecordSets], results: Mapping[ObjectKey, ItemResult]
) -> list[list[ItemResult]]:
    return [[results[item.key] for item in part_items] for part_items in desired]


def _result_without_changes(plan: ItemPlan) -> ItemResult:
    match plan.action:
        case ItemAction.NOOP | ItemAction.ADOPT:
            return _build_result(PROGRAMMED, plan.final_state)
        case ItemAction.DELETED:
            return ItemResult(PROGRAMMED, deleted=True)
    if plan.item.error and plan.condition is None and not plan.changes:
        return replace(invalid_item_result(plan.item.error), state=_dump_state(plan.current_state))
    return _build_result(plan.condition or NEXT_BATCH, plan.current_state)


def _is_new_intent(plan: ItemPlan) -> bool:
    """Return whether the plan has a creation intent that is not saved yet."""
    return (
        plan.pending_state is not None
        and plan.pending_state.intent is not None
        and plan.pending_state != plan.current_state
    )


def _intent_results(queue: ChangeQueue, plans: Mapping[ObjectKey, ItemPlan]) -> Results:
    return {change.item: _build_result(SENDING, plans[change.item].pending_state) for change in queue.changes}


def _build_result(condition: ConditionResult, record_state: RecordSetState | None) -> ItemResult:
    return ItemResult(condition, state=_dump_state(record_state))


def _dump_state(record_state: RecordSetState | None) -> Mapping[str, object]:
    return record_state.dump() if record_state is not None else EMPTY_STATE


def _submit_error_condition(failure: Route53Error) -> ConditionResult:
    if isinstance(failure, ServiceUnavailableError) and failure.outcome_unknown:
        return condition_unknown(
            failure.reason, "The outcome of the change is unknown; checking Route 53 before retrying."
        )
    return error_condition(failure)
