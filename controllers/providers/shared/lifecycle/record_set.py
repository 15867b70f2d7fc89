"""One sync of a zone's records: list, plan, save intents and submit.

A RecordSet is Programmed only when a listing shows its records, never because a request succeeded. A change that is
still propagating delays that, and the end of a deletion, but no other change. See ADR 0032.
`rules.py` lists the rules that rewrite the plans, in order.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from controllers.api.condition import (
    PROGRAMMED,
    Cause,
    ConditionResult,
    ConditionStatus,
    Reason,
    condition_false,
    condition_unknown,
)
from controllers.api.replacement import replacement_blocked
from controllers.api.zone_unit import UnitZone
from controllers.providers.shared.lifecycle.backoff import ChangeBackoff
from controllers.providers.shared.lifecycle.batch import Submission, plans_of, select_batches, submit
from controllers.providers.shared.lifecycle.errors import ChangeRejectedError, ProviderError, Rejection
from controllers.providers.shared.lifecycle.events import ADOPTED, ORPHAN_NOT_DELETED, RETAINED, ZoneEvents
from controllers.providers.shared.lifecycle.events import DELETED as DELETED_EVENT
from controllers.providers.shared.lifecycle.gate import is_new_cut
from controllers.providers.shared.lifecycle.holders import Holders
from controllers.providers.shared.lifecycle.model import Change, Item, Listing, Receipt, RemoteZone
from controllers.providers.shared.lifecycle.ownership.tracker import OwnershipTracker, Tracking
from controllers.providers.shared.lifecycle.peers import share_ttl
from controllers.providers.shared.lifecycle.plan import UNVERIFIED, Plan, Planner, States, add_ids
from controllers.providers.shared.lifecycle.protocol import ApiProvider, Backend
from controllers.providers.shared.lifecycle.registry import Heir
from controllers.providers.shared.lifecycle.registry_cleanup import RegistryCleanup
from controllers.providers.shared.lifecycle.registry_import import RegistryImporter
from controllers.providers.shared.lifecycle.rules import (
    REVIEW_RULES,
    SENDING_RULES,
    ReviewInputs,
    SendingInputs,
    apply_rules,
)
from controllers.providers.shared.lifecycle.state import Intent, RecordSetState
from controllers.providers.shared.lifecycle.store import DELETED, Result, Results, StatusStore
from controllers.runtime.metrics import DRIFT_REPAIRS
from controllers.runtime.recorder import EventType
from kube.fairness import TimeSlice
from kube.objects import ObjectKey
from zonemodel.name import Fqdn

SENDING: Final = condition_false(Reason.PROVIDER_CHANGE_PENDING, "The change is about to be sent.")
SUBMITTED: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING, "The change was accepted; waiting for it to take effect.", Cause.SUBMITTED
)
RESPONSE_LOST: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING,
    "The change was applied, but its response was lost; allowing time for it to take effect.",
    Cause.SUBMITTED,
)
NOT_VISIBLE: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING, "The change was accepted, but the records still differ; retrying later."
)
DEFERRED: Final = condition_false(
    Reason.PROVIDER_CHANGE_DEFERRED, "Waiting for earlier changes to the zone.", Cause.QUEUED
)


@dataclass(frozen=True, slots=True)
class SyncResult:
    """The result of a sync.

    Attributes:
        results: Omits the items whose names were not read, unless their change is propagating.
        waits_s: The delays after which there may be more to do, even if no pending change finishes.
        failure: An error that prevented some changes.
        zone_size: The zone's number of records, if all were listed.
    """

    results: Results
    waits_s: Sequence[float] = field(default_factory=tuple)
    failure: ProviderError | None = None
    zone_size: int | None = None


async def plan_and_review(
    planner: Planner, holders: Holders, saved: States, tracker: OwnershipTracker | None
) -> list[Plan]:
    """Plan the items of `holders`, and block what is unsafe or someone else's. This only reads, so a preview can use it.

    The result can have further plans, which delete orphans.
    """
    # A large zone takes seconds, during which the Lease must be renewed and probes must be answered.
    listing, time_slice = planner.listing, TimeSlice()
    codec = planner.provider.codec
    writable = await time_slice.collect(share_ttl(codec, item, listing, saved[item.key].ids) for item in holders.items)
    items = codec.abilities.resolve_targets(writable, planner.zone.id, listing)
    # Plan once without ownership data, to find out which ownership entries to read. Plan again only if those entries
    # can change the result.
    plans = await time_slice.collect(replace(planner, holders=holders).plan(items, saved))
    if tracker is not None and (review := await tracker.read(plans, saved, holders.heirs)):
        holders = replace(holders, ownership=review.ownership)
        if any(record.id not in plan.state.ids for plan in plans for record in listing.matching(plan.item)):
            plans = await time_slice.collect(replace(planner, holders=holders).plan(items, saved))
        if kept_ids := review.find_kept_ids(plans):
            plans = await time_slice.collect(replace(planner, holders=holders, kept_ids=kept_ids).plan(items, saved))
    return await apply_rules(REVIEW_RULES, plans, ReviewInputs(planner, holders, saved, tracker), time_slice)


@dataclass(frozen=True, slots=True)
class RecordSetSyncer:
    """The inputs of one sync.

    Attributes:
        tracking: None if ownership tracking is disabled.
        save_results: Writes results to the status before a request is sent.
        importer: Needed if the store has imported or retained records.
    """

    provider: ApiProvider
    backend: Backend
    zone: RemoteZone
    spec: UnitZone
    tracking: Tracking | None
    store: StatusStore
    backoff: ChangeBackoff
    events: ZoneEvents
    save_results: Callable[[Results], Awaitable[None]]
    importer: RegistryImporter | None = None
    retains_records: bool = False

    async def sync(
        self, items: Sequence[Item], names: Collection[str] | None, paused: ConditionResult | None = None
    ) -> SyncResult:
        """Send the next changes at `names`, or in the whole zone if that is None.

        With `paused`, only deletions proceed, and the other items are blocked by it.

        Raises:
            ProviderError: The records could not be read, and nothing was sent.
            KubeError: The intents could not be saved, and no records were changed.
        """
        if names is not None:
            selected = [item for item in items if item.name in names]
            listing = await self._list_names(selected, names)
            if not self._needs_complete_listing(selected, listing):
                unread = self.report_propagating(items)
                return await self._sync_listed(selected, listing, paused, unread, is_complete=False)
        listing = await self.backend.list_records(self.zone, self._expected_ids(items))
        result = await self._sync_listed(items, listing, paused, {}, is_complete=True)
        return replace(result, zone_size=len(listing.records))

    def report_propagating(self, items: Sequence[Item]) -> Results:
        """Return the results of those items whose last change is pending."""
        store = self.store
        return {
            item.key: Result(SUBMITTED, store.record_sets[item.key]) for item in items if store.is_propagating(item.key)
        }

    async def _sync_listed(
        self,
        items: Sequence[Item],
        listing: Listing,
        paused: ConditionResult | None,
        unread: Results,
        *,
        is_complete: bool,
    ) -> SyncResult:
        planner = Planner(
            self.provider,
            self.zone,
            Fqdn(self.spec.domain_name),
            listing,
            retains_records=self.retains_records,
            paused=paused,
        )
        tracker = self._create_tracker(planner, is_complete=is_complete)
        adjusted = [self._accept_listed_ttl(item, listing) for item in await self.backend.abilities.adjust(items)]
        holders = self._find_holders(adjusted, listing, is_complete=is_complete)
        plans = list(map(self._with_pending_change, await self._plan(planner, holders, tracker)))
        self.store.observe_ttls(plan.item for plan in plans)
        self._emit_plan_events(plans)
        self._observe_tracking(tracker)

        results = unread | {plan.key: self._observed_result(plan) for plan in plans}
        results |= await self._check_served(plans, results)
        batches = select_batches(plans, self.zone.limits, self.backoff.history_of)
        selected = plans_of(batches)
        await self._save_intents(selected, results, listing)
        submission = await submit(self.backend, self.zone, batches)
        results |= self._record_submission(selected, submission, listing)
        if self.importer is not None and (registries := self.importer.parameters.import_registries):
            cleanup = RegistryCleanup(planner, self.backend, registries, self.store.items, self.events)
            await cleanup.run(plans, submission.accepted, is_complete=is_complete)
        if tracker is not None:
            await tracker.follow([plan for plan in selected if plan.key in submission.accepted])
            self._observe_tracking(tracker)

        failure = submission.failure
        if failure is None and tracker is not None and tracker.transient_error is not None:
            failure = ProviderError(str(tracker.transient_error))
        return SyncResult(results, self._waits_s(plans, submission, tracker), failure)

    def _find_holders(self, items: Sequence[Item], listing: Listing, *, is_complete: bool) -> Holders:
        """Label the listed records, and forget the imported ones that no longer wait."""
        store, heirs = self.store, dict[str, Heir]()
        if self.importer is not None and store.registry_import.waiting:
            owned_ids = {record_id for each in store.record_sets.values() for record_id in each.ids}
            heirs, store.registry_import = self.importer.find_waiting(
                store.registry_import, listing, owned_ids, is_complete=is_complete
            )
        domain, namespace = Fqdn(self.spec.domain_name), self.spec.ref.namespace
        return Holders(self.provider.codec, domain, listing, namespace, items, heirs, self.spec.taken_over)

    def _needs_complete_listing(self, items: Sequence[Item], listing: Listing) -> bool:
        if any(is_new_cut(item, self.store.record_sets[item.key], listing) for item in items):
            return True
        if any(self._may_have_moved(item, listing) for item in items):
            return True
        # Whether a CNAME that replaces leftovers resolves depends on other names, and their deletion on all owners.
        holders = self._find_holders(items, listing, is_complete=False)
        return any(holders.find_leftovers(item) for item in items if not item.deleting and not item.error)

    def _accept_listed_ttl(self, item: Item, listing: Listing) -> Item:
        """Accept the TTL that the service made of ours, because another write would only be changed again.

        Any other TTL is drift.
        """
        alterations = self.provider.codec.abilities.alterations
        if alterations is None:
            return item
        known = self.store.ttl_adjustments.get(item.key)
        if item.error or item.deleting or (known is None and not self.backoff.has_failed(item.key)):
            return item
        codec, records = self.provider.codec, listing.matching(item)
        listed = alterations.with_listed_ttl(item, records)
        if listed is None:
            return item
        if known is not None and known.published == listed.adjusted_ttl_s:
            return listed
        change = codec.diff(item, records)
        return listed if change is not None and self.backoff.was_altered(change, NOT_VISIBLE) else item

    def _may_be_propagating(self, key: ObjectKey) -> bool:
        return self.store.is_propagating(key) or self.backoff.has_lost_response(key)

    def _with_pending_change(self, plan: Plan) -> Plan:
        """Keep the ID of a pending change until another is accepted, because a further edit can fail or be undone."""
        pending = self.store.zone.record_changes
        if not pending or plan.is_orphan:
            return plan
        saved = self.store.record_sets[plan.key]
        if self.store.is_propagating(plan.key):
            return replace(plan, state=replace(plan.state, change_id=saved.change_id))
        if plan.is_done and plan.owned and not saved.ids:
            # The records that it takes over may have just been written for a RecordSet that is gone.
            return replace(plan, state=replace(plan.state, change_id=pending[-1]))
        return plan

    def _observed_result(self, plan: Plan) -> Result:
        """Return a plan's result unless it is sent. A listing shows a change before the name servers have it."""
        result = _unsent_result(plan)
        if not plan.is_done:
            return result
        if plan.state.change_id is not None:
            return Result(SUBMITTED, self.store.record_sets[plan.key] if plan.is_deleted else result.state)
        if self.backoff.has_lost_response(plan.key):
            return Result(RESPONSE_LOST, result.state)
        return result

    async def _list_names(self, items: Sequence[Item], names: Collection[str]) -> Listing:
        if not names:
            return Listing(())
        partial_listing = self.backend.abilities.partial_listing
        assert partial_listing is not None, "names are selected only if the backend can search for them"
        return await partial_listing.list_names(self.zone, names, self._expected_ids(items))

    def _expected_ids(self, items: Sequence[Item]) -> list[tuple[str, ...]]:
        return [self.store.record_sets[item.key].ids for item in items if item.removes_records]

    def _may_have_moved(self, item: Item, listing: Listing) -> bool:
        """Return whether the item lacks a record that someone may have renamed. Creating another would orphan it."""
        if item.removes_records or item.error:
            return False
        ids = self.store.record_sets[item.key].ids
        listed = listing.with_ids(ids)
        # The IDs of records that the item's own change has deleted are missing too, but then nothing is left to do.
        return len(listed) < len(ids) and self.provider.codec.diff(item, listed) is not None

    def _create_tracker(self, planner: Planner, *, is_complete: bool) -> OwnershipTracker | None:
        if self.tracking is None:
            return None
        return OwnershipTracker(
            self.tracking,
            self.backend.abilities.ownership(self.zone),
            planner,
            self._may_be_propagating,
            is_complete=is_complete,
        )

    def _observe_tracking(self, tracker: OwnershipTracker | None) -> None:
        """Publish the state of ownership tracking with the next write."""
        if tracker is None:
            self.store.ownership = None
            return
        self.store.ownership = tracker.get_status(self.store.ownership)
        self.store.owner_ids = tracker.owner_ids

    async def _plan(self, planner: Planner, holders: Holders, tracker: OwnershipTracker | None) -> list[Plan]:
        """Plan all items, block what must not be sent, and publish the ownership entries that must come first."""
        plans = await plan_and_review(planner, holders, self.store.record_sets, tracker)
        inputs = SendingInputs(planner, holders.zone_namespace, self.store, self.backoff)
        plans = await apply_rules(SENDING_RULES, plans, inputs, TimeSlice())
        if tracker is None:
            return plans
        # A failure to publish blocks plans, and must then also block the other side of their replacements.
        return planner.couple_replacements(await self._publish_entries(plans, tracker))

    async def _publish_entries(self, plans: Sequence[Plan], tracker: OwnershipTracker) -> list[Plan]:
        """Publish the ownership entries that must precede the changes, and block the plans whose entries are missing."""
        # An edit waits for these entries, so write only those of the creations that this sync can send.
        selected = {plan.key for plan in plans_of(select_batches(plans, self.zone.limits, self.backoff.history_of))}
        # If the service takes one change at a time, new entries would forever keep out the records of the last ones.
        if postponed := selected & self.backoff.postponed_creations:
            selected = postponed
        later = {plan.key for plan in plans if _only_creates(plan)} - selected
        published = await tracker.publish([plan.block(DEFERRED) if plan.key in later else plan for plan in plans])
        has_lost_change = any(plan.key in selected and plan.change is None for plan in published)
        if later and has_lost_change and tracker.transient_error is None:
            published = await tracker.publish(plans)  # Entries that cannot be written must not fill every batch.
        return published

    def _emit_plan_events(self, plans: Sequence[Plan]) -> None:
        propagation = self.backend.abilities.propagation
        # Not taken from the plans: a terminating zone plans only deletions, which must spare the other items' records.
        desired = {item.name_and_type for item in self.store.items if not item.deleting}
        for plan in plans:
            if plan.is_orphan:
                continue
            description = f"the existing {plan.item.source.type} records of {plan.item.name}"
            change_id = self.store.record_sets[plan.key].change_id
            if propagation is not None and change_id is not None and not self.store.is_propagating(plan.key):
                propagation.on_record_change_done(plan.key, change_id)
            if plan.adopts and plan.is_done:
                self.events.on_record_set(plan.key, ADOPTED, f"Adopted {description}.")
            is_gone = plan.is_deleted and not self._may_be_propagating(plan.key)
            if is_gone and plan.foreign and plan.item.name_and_type not in desired:
                was_ours = any(record.id in self.store.record_sets[plan.key].ids for record in plan.foreign)
                kept_for = (
                    "recordDeletionPolicy is Retain" if self.retains_records else "another cluster has this owner ID"
                )
                cause = kept_for if was_ours else "dns-api did not create or adopt them"
                self.events.on_record_set(plan.key, RETAINED, f"Retained {description} because {cause}.")

    async def _check_served(self, plans: Sequence[Plan], results: Results) -> Results:
        """Return the results that keep RecordSets from becoming Programmed before their records can be relied on."""
        find_unserved = self.backend.abilities.find_unserved
        if find_unserved is None:
            return {}
        listed = [plan.item for plan in plans if plan.is_done and not plan.item.removes_records]
        unconfirmed = [item for item in listed if not self.store.was_programmed(item)]
        unserved = await find_unserved(self.zone, unconfirmed) if unconfirmed else {}
        self.backoff.record_unserved(unserved.keys())
        return {
            key: replace(results[key], condition=condition_false(Reason.PROVIDER_CHANGE_PENDING, message))
            for key, message in unserved.items()
        }

    async def _save_intents(self, plans: Sequence[Plan], results: Results, listing: Listing) -> None:
        """Save what is about to be created. If the response is lost, nothing else shows who owns those records."""
        creates = any(plan.change.created for plan in plans if plan.change is not None)
        # An imported record is known by its values, so the status must list it before they change.
        if not creates and not any(plan.adopts for plan in plans):
            return
        sending = {plan.key: Result(self._sending_condition(plan.item), _sent_state(plan, listing)) for plan in plans}
        await self.save_results(results | sending)

    def _sending_condition(self, item: Item) -> ConditionResult:
        """Keep the reason of a failed attempt during its retry, so that the condition does not flap."""
        last = self.store.last_condition(item)
        if last is None or last.status is ConditionStatus.TRUE:
            return SENDING
        return ConditionResult(last.status, Reason(last.reason), last.message, self.store.last_cause(item))

    def _record_submission(self, plans: Sequence[Plan], submission: Submission, listing: Listing) -> Results:
        """Return the results of the changes that were sent, and remember those that are pending or must back off."""
        change_ids = [receipt.change_id for receipt in submission.accepted.values() if receipt.change_id is not None]
        pending = dict.fromkeys((*self.store.zone.record_changes, *change_ids))
        self.store.zone = replace(self.store.zone, record_changes=tuple(pending))
        is_zone_busy = submission.failure is not None and submission.failure.reason is Reason.PROVIDER_CHANGE_DEFERRED
        self.backoff.postponed_creations = {plan.key for plan in plans if is_zone_busy and _only_creates(plan)}
        results = {}
        for plan in plans:
            if plan.key in submission.accepted:
                results[plan.key] = self._record_accepted(plan, submission.accepted[plan.key], listing)
            elif plan.key in submission.rejected:
                results[plan.key] = self._record_rejected(plan, submission.rejected[plan.key], listing)
            elif submission.failure is not None and plan.key in submission.interrupted:
                results[plan.key] = _interrupted_result(plan, submission.failure, listing)
                if submission.failure.outcome_unknown:
                    self._record_unknown_outcome(plan)
            if plan.key in submission.possibly_applied:
                result = results.get(plan.key, _unsent_result(plan))
                results[plan.key] = replace(result, state=_sent_state(plan, listing))
        return results

    def _record_unknown_outcome(self, plan: Plan) -> None:
        self.backoff.record_interruption(_change_of(plan))
        if self.backend.abilities.propagation is not None:
            self.backoff.record_lost_response(plan.key)

    def _record_accepted(self, plan: Plan, receipt: Receipt, listing: Listing) -> Result:
        self.backoff.forget_lost_response(plan.key)
        if self.store.was_programmed(plan.item):
            DRIFT_REPAIRS.labels(self.provider.name).inc()
        if plan.is_orphan:
            cause = "their removal was confirmed" if plan.stands_alone else "a RecordSet of another type replaces them"
            self.events.on_zone(DELETED_EVENT, f"Deleted the orphaned records {plan.key.name}, because {cause}.")
        if plan.replaced_by is None:
            # If the next listing calls for the same change, the service altered or ignored it. Do not resend it at once.
            self.backoff.record(_change_of(plan), Rejection.INEFFECTIVE, NOT_VISIBLE, listing)
        return Result(SUBMITTED, _accepted_state(plan, receipt, listing))

    def _record_rejected(self, plan: Plan, rejection: ChangeRejectedError, listing: Listing) -> Result:
        # Only the new side of a replacement backs off, so that correcting or deleting it takes effect at once.
        if plan.replaced_by is not None:
            return Result(replacement_blocked(plan.replaced_by), plan.state)
        if plan.is_orphan:
            message = f"Failed to delete the orphaned records {plan.key.name}: {rejection.message}"
            self.events.on_zone(ORPHAN_NOT_DELETED, message, EventType.WARNING)
        self.backoff.record(_change_of(plan), rejection.kind, rejection.condition, listing)
        return Result(rejection.condition, plan.state)

    def _waits_s(self, plans: Sequence[Plan], submission: Submission, tracker: OwnershipTracker | None) -> list[float]:
        intervals = self.provider.intervals
        waits_s = self.backoff.lost_response_waits_s()
        if any(_needs_next_sync(plan, submission) for plan in plans):
            waits_s.append(intervals.change_poll_s)
        # A deletion that was rejected together with another tenant's request may be sent alone while that backs off.
        rejected = {plan.key: plan for plan in plans if plan.key in submission.rejected}
        handovers = ((old, rejected[old.replaced_by]) for old in rejected.values() if old.replaced_by in rejected)
        if any(old.item.source.tenant != new.item.source.tenant for old, new in handovers):
            waits_s.append(intervals.change_poll_s)
        if any(plan.blocked is UNVERIFIED for plan in plans):
            waits_s.append(intervals.change_poll_s)
        if any(plan.awaits_creation for plan in plans):
            waits_s.append(intervals.grace_s)
        if (retry_s := self.backoff.next_retry_s()) is not None:
            waits_s.append(max(retry_s, intervals.change_poll_s))
        if (check_s := self.backoff.next_served_check_s()) is not None:
            waits_s.append(check_s)
        if tracker is not None:
            waits_s += tracker.waits_s()
        # A rejection can mean that another owner has just made the same change. The backoff still holds back a retry.
        if tracker is not None and submission.rejected:
            waits_s.append(intervals.change_poll_s)
        return waits_s


def _needs_next_sync(plan: Plan, submission: Submission) -> bool:
    """Return whether a plan may have a next step before any pending change finishes."""
    if plan.key in submission.accepted:
        return submission.accepted[plan.key].change_id is None  # Only a listing confirms it.
    if plan.blocked is not None or plan.key in submission.rejected:
        # It may have waited for one of the accepted changes, as an alias does for its target.
        return bool(submission.accepted)
    return plan.change is not None


def _only_creates(plan: Plan) -> bool:
    return plan.change is not None and not (plan.owned or plan.adopts or plan.is_atomic or plan.item.deleting)


def _change_of(plan: Plan) -> Change:
    assert plan.change is not None, "only plans with a change are sent"
    return plan.change


def _unsent_result(plan: Plan) -> Result:
    """Return the result of a plan for which nothing is sent in this sync."""
    if plan.is_deleted:
        return DELETED
    if plan.is_done:
        # IDs that are missing from a listing are kept until now, in case the listing was wrong.
        return Result(PROGRAMMED, replace(plan.state, ids=plan.owned_ids))
    return Result(plan.blocked or DEFERRED, plan.state)


def _sent_state(plan: Plan, listing: Listing) -> RecordSetState:
    """Return the state that is correct whether or not the change takes effect."""
    state = add_ids(plan.state, plan.owned_ids)
    created = _change_of(plan).created
    if not created:
        return state
    intent = Intent(created, listing.listed_at, listing.listed_at)
    return replace(state, intent=intent if state.intent is None else state.intent.merge(intent))


def _accepted_state(plan: Plan, receipt: Receipt, listing: Listing) -> RecordSetState:
    state = replace(_sent_state(plan, listing), change_id=receipt.change_id)
    if receipt.is_proof:
        # An ID that is derived from the name must be dropped now, or it would own a record that someone else creates there.
        deleted_ids = set(_change_of(plan).deleted_ids)
        state = replace(state, ids=tuple(each for each in state.ids if each not in deleted_ids))
    if plan.key not in receipt.created_ids:
        return state
    state = add_ids(state, receipt.created_ids[plan.key])
    return state if plan.awaits_creation else replace(state, intent=None)


def _interrupted_result(plan: Plan, failure: ProviderError, listing: Listing) -> Result:
    if not failure.outcome_unknown:
        return Result(failure.condition, plan.state)
    message = f"The outcome of the change is unknown: {failure.condition.message}"
    return Result(condition_unknown(Reason.PROVIDER_UNAVAILABLE, message), _sent_state(plan, listing))
