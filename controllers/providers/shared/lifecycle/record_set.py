"""One sync of a zone's records: list them at the DNS service, plan the changes, save what will be created, and send.

A RecordSet becomes Programmed only when a listing shows its records, never because a request succeeded. Suppose that
`shop` creates `www` at Route 53. The first sync sends the change and reports ProviderChangePending. Once the change has
propagated, a later sync lists the record and reports `Programmed=True`. A deletion likewise finishes only after it has
propagated. Meanwhile, the changes of other RecordSets are still sent. See ADR 0032.

`rules.py` lists the rules that rewrite the plans, in order.
"""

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
from controllers.api.zone_history import Revert, published_content
from controllers.api.zone_unit import UnitZone
from controllers.providers.shared.lifecycle.backoff import ChangeBackoff
from controllers.providers.shared.lifecycle.batch import Submission, plans_of, select_batches, submit
from controllers.providers.shared.lifecycle.errors import ChangeRejectedError, ProviderError, Rejection
from controllers.providers.shared.lifecycle.events import ADOPTED, ORPHAN_NOT_DELETED, RETAINED, ZoneEvents
from controllers.providers.shared.lifecycle.events import DELETED as DELETED_EVENT
from controllers.providers.shared.lifecycle.gate import is_new_cut
from controllers.providers.shared.lifecycle.holders import Holders
from controllers.providers.shared.lifecycle.model import Change, Item, Listing, Receipt, RemoteZone, format_found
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
from lib.base.fairness import TimeSlice
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn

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
    """The result of one attempt to make a zone's records match its items.

    Attributes:
        results: The result for each item. An item whose name was not read is omitted, unless its change is propagating.
        waits_s: The delays after which another sync may have work to do, even if no pending change finishes.
        failure: An error that prevented some changes.
        zone_size: The zone's number of records, or None unless the whole zone was listed.
    """

    results: Results
    waits_s: Sequence[float] = field(default_factory=tuple)
    failure: ProviderError | None = None
    zone_size: int | None = None


async def plan_and_review(
    planner: Planner, holders: Holders, saved: States, tracker: OwnershipTracker | None
) -> list[Plan]:
    """Plan each of `holders.items`, and block changes that are unsafe or would harm someone else's records.

    The result can have additional plans, which delete orphans. Nothing is written to the DNS service, so a preview can
    call this too.
    """
    # Planning a large zone takes seconds. `time_slice` yields to the event loop in between, so that the manager can
    # still renew its Lease and answer health probes.
    listing, time_slice = planner.listing, TimeSlice()
    codec = planner.provider.codec
    writable = await time_slice.collect(share_ttl(codec, item, listing, saved[item.key].ids) for item in holders.items)
    items = codec.abilities.resolve_targets(writable, planner.zone.id, listing)
    if codec.abilities.proxy is not None:
        items = codec.abilities.proxy.decide(items, listing, planner.proxy_decisions)
    # The first plans ignore ownership entries, and show which entries the tracker has to read. The items are planned
    # again if the entries might assign existing records to an item, or if a deletion must spare shared records.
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
    """One sync of a zone's records: it lists them at the DNS service, plans the changes and sends them.

    Attributes:
        tracking: None if ownership tracking is disabled.
        save_results: Writes results to the status before a request is sent.
        importer: Required if `store` has imported or retained records that no RecordSet has taken yet.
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
        """Read the records at `names`, or in the whole zone if `names` is None, and send the changes that they need.

        If `paused` is set, only deletions proceed, and all other items report that condition.

        Raises:
            ProviderError: The records could not be read, and nothing was sent.
            KubeError: The status could not be written before the request, and no records were changed.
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
        """Return a ProviderChangePending result for each item whose last change has not reached all name servers."""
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
            proxy_decisions=dict(self.store.proxy_decisions),
        )
        tracker = self._create_tracker(planner, is_complete=is_complete)
        adjusted = [self._accept_listed_ttl(item, listing) for item in await self.backend.abilities.adjust(items)]
        adjusted = [self._keep_as_found(item, listing) for item in adjusted]
        holders = self._find_holders(adjusted, listing, is_complete=is_complete)
        plans = list(map(self._with_pending_change, await self._plan(planner, holders, tracker)))
        self.store.observe_ttls(plan.item for plan in plans)
        self._observe_proxy(plans)
        self.store.observe_adoptions(plans)
        self._emit_plan_events(plans)
        self._observe_tracking(tracker)

        results = unread | {plan.key: self._observed_result(plan) for plan in plans}
        results |= await self._check_served(plans, results)
        batches = select_batches(plans, self.zone.limits, self.backoff.history_of)
        selected = plans_of(batches)
        await self._save_intents(selected, results, listing)
        submission = await submit(self.backend, self.zone, batches)
        results |= self._record_submission(selected, submission, listing)
        if is_complete:
            self.backoff.planned.clear()
        self.backoff.planned |= {item.key: item.source for item in items}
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
        """Build the `Holders` for this listing, which decides who gets the records that belong to no RecordSet.

        This also removes an imported or retained record from `store.registry_import` once a RecordSet owns the record,
        or the record is gone.
        """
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
        if (proxy := self.provider.codec.abilities.proxy) is not None:
            new = (item for item in items if item.key not in self.store.proxy_decisions)
            if any(proxy.needs_whole_zone(item, listing) for item in new):
                return True
        # An item may replace records that have no RecordSet, such as an old `www A` when the item is `www CNAME`. That
        # needs the whole zone. Other names decide whether the CNAME resolves, and any owner's entries can forbid the
        # deletion.
        holders = self._find_holders(items, listing, is_complete=False)
        return any(holders.find_leftovers(item) for item in items if not item.deleting and not item.error)

    def _keep_as_found(self, item: Item, listing: Listing) -> Item:
        keep, store = self.provider.codec.abilities.keep_as_found, self.store
        if keep is None or item.error or item.deleting:
            return item
        state, saved = store.record_sets[item.key], store.as_found[item.key]
        item, store.as_found[item.key] = keep(item, listing.matching(item), state, saved)
        return item

    def _accept_listed_ttl(self, item: Item, listing: Listing) -> Item:
        """Return the item with the listed TTL, if the service is known to have replaced the item's TTL with that value.

        Suppose that a RecordSet has a TTL of 30, and the service stores 60. Writing 30 again would have the same
        result, so 60 counts as in sync. Any other listed TTL is drift, and the item is returned unchanged.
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
        """Add the ID of a change that is still propagating to the plan's state, so that the RecordSet waits for it.

        The ID is kept until the service accepts a newer change. A further edit can fail or be undone, and the RecordSet
        must then still wait for the earlier change.
        """
        pending = self.store.zone.record_changes
        if not pending or plan.is_orphan:
            return plan
        saved = self.store.record_sets[plan.key]
        if self.store.is_propagating(plan.key):
            return replace(plan, state=replace(plan.state, change_id=saved.change_id))
        if plan.is_done and plan.owned and not saved.ids:
            # The RecordSet takes over existing records without changing them. They may have just been written for a
            # RecordSet that is now gone, and may still be propagating. So wait for the zone's newest pending change.
            return replace(plan, state=replace(plan.state, change_id=pending[-1]))
        return plan

    def _observed_result(self, plan: Plan) -> Result:
        """Return the result to report for a plan if this sync sends no change for it.

        The service lists a change before all name servers have it. So even if the listed records are as desired, the
        RecordSet stays pending while its last change may still be propagating.
        """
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
        """Return whether one of the item's records is missing from a partial listing, and may have been renamed.

        The caller then lists the whole zone to find the record by ID. Creating a new record instead would leave the
        renamed record behind without a RecordSet.
        """
        if item.removes_records or item.error:
            return False
        ids = self.store.record_sets[item.key].ids
        listed = listing.with_ids(ids)
        # A saved ID is also missing if the item's own last change deleted that record. In that case the remaining
        # records are as desired, and `diff` returns None.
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
        """Copy the state of ownership tracking to `store`, for the next write of the ZoneUnit's status."""
        if tracker is None:
            self.store.ownership = None
            return
        self.store.ownership = tracker.get_status(self.store.ownership)
        self.store.owner_ids = tracker.owner_ids

    async def _plan(self, planner: Planner, holders: Holders, tracker: OwnershipTracker | None) -> list[Plan]:
        """Plan all items, and block the changes that must not be sent now.

        With ownership tracking, also publish the ownership entries that must exist before the changes are sent.
        """
        plans = await plan_and_review(planner, holders, self.store.record_sets, tracker)
        inputs = SendingInputs(planner, holders.zone_namespace, self.store, self.backoff)
        plans = await apply_rules(SENDING_RULES, plans, inputs, TimeSlice())
        if tracker is None:
            return plans
        # A plan is blocked if its ownership entries cannot be written. If that plan replaces other records, their
        # deletion must be blocked too, so couple the plans again.
        return planner.couple_replacements(await self._publish_entries(plans, tracker))

    async def _publish_entries(self, plans: Sequence[Plan], tracker: OwnershipTracker) -> list[Plan]:
        """Publish the ownership entries that must precede the changes, and block a plan if its entries fail."""
        # All changes of this sync, including edits, are sent only after the ownership entries are written. To keep that
        # write short, include only the entries of the new records that fit in this sync's batches.
        selected = {plan.key for plan in plans_of(select_batches(plans, self.zone.limits, self.backoff.history_of))}
        # Some services accept only one change at a time. The last sync may then have written ownership entries, and
        # found the zone busy when it sent the records. Send those records first. Writing entries for further records
        # would make the zone busy again, and no record would ever be created.
        if postponed := selected & self.backoff.postponed_creations:
            selected = postponed
        later = {plan.key for plan in plans if _only_creates(plan)} - selected
        published = await tracker.publish([plan.block(DEFERRED) if plan.key in later else plan for plan in plans])
        has_lost_change = any(plan.key in selected and plan.change is None for plan in published)
        if later and has_lost_change and tracker.transient_error is None:
            # Some selected plans were blocked, for example because the ownership snapshot has no room for their
            # entries. They would be selected again in every sync, and starve the deferred creations. So publish the
            # entries of all plans.
            published = await tracker.publish(plans)
        return published

    def _observe_proxy(self, plans: Sequence[Plan]) -> None:
        """Copy the provider's choice of proxy settings to `store`, and record an Event for each new choice."""
        if self.provider.codec.abilities.proxy is None:
            return
        for plan in plans:
            if plan.blocked is not None or plan.item.deleting:
                continue
            decision = plan.item.proxy
            if decision is not None and decision != self.store.proxy_decisions.get(plan.key):
                self.events.on_proxy_decision(plan.key, plan.item.name, decision)
            self.store.proxy_decisions[plan.key] = decision

    def _emit_plan_events(self, plans: Sequence[Plan]) -> None:
        propagation = self.backend.abilities.propagation
        # Collect the names and types that some RecordSet still declares, so that their records are not reported as
        # retained. Use all items, because in a terminating zone only the deletions have plans.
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
                cause = (was_ours and plan.kept_because) or "dns-api did not create or adopt them"
                if plan.item.is_released:
                    cause = "the RecordSet was released"
                self.events.on_record_set(plan.key, RETAINED, f"Retained {description} because {cause}.")

    async def _check_served(self, plans: Sequence[Plan], results: Results) -> Results:
        """Return a pending result for each item whose records the service lists, but the name servers do not serve yet.

        Only items that are about to become Programmed are checked, and only if the backend has `find_unserved`.
        """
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
        """Before a request is sent, write to the ZoneUnit's status which records it will create or adopt.

        If the response is lost, only this status shows that the new records belong to these RecordSets.
        """
        creates = any(plan.change.created for plan in plans if plan.change is not None)
        # Adoptions are saved too. A record that was imported from external-dns is recognized by its values, so its ID
        # must be in the status before the request changes those values.
        if not creates and not any(plan.adopts for plan in plans):
            return
        sending = {plan.key: Result(self._sending_condition(plan.item), _sent_state(plan, listing)) for plan in plans}
        await self.save_results(results | sending)

    def _sending_condition(self, item: Item) -> ConditionResult:
        """Return the Programmed condition to report just before an item's change is sent.

        During a retry, this is the condition of the failed attempt. Otherwise, the reason would alternate between the
        failure and ProviderChangePending with every retry.
        """
        last = self.store.last_condition(item)
        if last is None or last.status is ConditionStatus.TRUE:
            return SENDING
        return ConditionResult(last.status, Reason(last.reason), last.message, self.store.last_cause(item))

    def _record_submission(self, plans: Sequence[Plan], submission: Submission, listing: Listing) -> Results:
        """Return the results of the changes that were sent. Also remember new change IDs and failures."""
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
            self._report_revert(plan)
        if plan.is_orphan:
            cause = "their removal was confirmed" if plan.stands_alone else "a RecordSet of another type replaces them"
            self.events.on_zone(DELETED_EVENT, f"Deleted the orphaned records {plan.key.name}, because {cause}.")
        if plan.replaced_by is None:
            # Start a backoff although the change was accepted. If the next listing calls for the same change again, the
            # service has altered or ignored it, and resending at once would loop. If the change took effect, the
            # backoff is dropped.
            self.backoff.record(_change_of(plan), Rejection.INEFFECTIVE, NOT_VISIBLE, listing)
        return Result(SUBMITTED, _accepted_state(plan, receipt, listing))

    def _report_revert(self, plan: Plan) -> None:
        source = plan.item.source
        # An item can change without a new generation, if its RecordSet is created again or its minimum TTL is raised.
        if published_content(self.backoff.planned.get(plan.key, source)) != published_content(source):
            return
        DRIFT_REPAIRS.labels(self.provider.name).inc()
        (namespace, name), found = plan.key, sorted(line for each in plan.owned for line in format_found(each))
        revert = Revert(namespace=namespace, record_set=name, name=source.name, type=source.type, found=tuple(found))
        self.events.on_revert(revert, plan.item.name)

    def _record_rejected(self, plan: Plan, rejection: ChangeRejectedError, listing: Listing) -> Result:
        # This deletion was rejected together with the RecordSet that replaces it. Only that new RecordSet backs off, so
        # that the deletion can be retried as soon as a user corrects or deletes the new RecordSet.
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
        # Suppose that a deletion of `shop` was rejected in one batch with the RecordSet of `blog` that replaces it.
        # Sync again soon, because the deletion may be sent alone while the RecordSet of `blog` backs off.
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
        # The service may have rejected a change because another owner has just made the same change. Read the records
        # again soon to find out. If the change is still needed, the backoff keeps it from being resent early.
        if tracker is not None and submission.rejected:
            waits_s.append(intervals.change_poll_s)
        return waits_s


def _needs_next_sync(plan: Plan, submission: Submission) -> bool:
    """Return whether a plan calls for another sync soon, without waiting for a pending change to finish."""
    if plan.key in submission.accepted:
        # Without a change ID there is nothing to poll, so only another listing can confirm the change.
        return submission.accepted[plan.key].change_id is None
    if plan.blocked is not None or plan.key in submission.rejected:
        # One of the accepted changes may have unblocked this plan, for example by creating the target of an alias.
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
        # The listed records are as desired, so drop the saved IDs that the listing lacks. They were kept up to this
        # point in case a listing had missed their records.
        return Result(PROGRAMMED, replace(plan.state, ids=plan.owned_ids))
    return Result(plan.blocked or DEFERRED, plan.state)


def _sent_state(plan: Plan, listing: Listing) -> RecordSetState:
    """Return the RecordSet's state for a change that is sent, but may or may not take effect.

    The state has the IDs of the existing records and the fingerprints of the new records, so the RecordSet finds its
    records in either case.
    """
    state = add_ids(plan.state, plan.owned_ids)
    created = _change_of(plan).created
    if not created:
        return state
    intent = Intent(created, listing.listed_at, listing.listed_at)
    return replace(state, intent=intent if state.intent is None else state.intent.merge(intent))


def _accepted_state(plan: Plan, receipt: Receipt, listing: Listing) -> RecordSetState:
    state = replace(_sent_state(plan, listing), change_id=receipt.change_id)
    if receipt.is_proof:
        # The deletion is certain, so forget the deleted IDs now. Some providers build an ID from the name and type. If
        # such an ID stayed, the RecordSet would own a record that someone else later creates with that name and type.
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
