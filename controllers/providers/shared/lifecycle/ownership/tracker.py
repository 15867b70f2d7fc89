"""The steps of ownership tracking during one sync of a zone's records.

Suppose that `shop` creates `www`. `read` fetches the ownership entries, and `check` blocks the plan if another owner
lists the same value. `publish` writes the entry for `www` before the record is sent, so that a rebuilt cluster can
recover the record. After the record changes are sent, `follow` writes any delayed entries of earlier edits that have
become due.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.api.ownership import MAX_LISTED_ORPHANS, OwnershipStatus
from controllers.providers.shared.lifecycle.holders import Holder, Holders
from controllers.providers.shared.lifecycle.model import Item
from controllers.providers.shared.lifecycle.ownership.context import OwnershipContext, merge
from controllers.providers.shared.lifecycle.ownership.entries import build_imported_entries, compute_entries
from controllers.providers.shared.lifecycle.ownership.orphans import (
    Orphan,
    compute_removal_token,
    find_orphans,
    plan_confirmed,
    select_removable,
)
from controllers.providers.shared.lifecycle.ownership.review import CHECKING_OWNERS, Review, depends_on_ownership
from controllers.providers.shared.lifecycle.ownership.snapshot import (
    PERMANENT_ERRORS,
    REVISION_DELAY_S,
    Entries,
    Freshness,
    SnapshotMemory,
    SnapshotSyncer,
    describe_competing_histories,
)
from controllers.providers.shared.lifecycle.plan import UNVERIFIED, Plan, Planner, States, add_ids, refuse_reserved
from controllers.providers.shared.lifecycle.registry import Heir
from controllers.providers.shared.ownership import ownership_error_condition, ownership_error_problem
from lib.base import system
from lib.base.fairness import TimeSlice
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordType
from ownership.backends.protocol import Backend, StateLookup
from ownership.errors import FormatError, OwnershipError
from ownership.naming import OwnerID, tenant_tag
from ownership.policy import check_zone_deletion, mark_released, mark_retained
from ownership.view import RecordKey, read_ownership

_VERIFYING_ABSENCE: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING, "Verifying that the hostname's previous records have been deleted."
)


@dataclass(frozen=True, slots=True)
class Tracking:
    """The settings and remembered state of ownership tracking for one zone.

    Attributes:
        items: All items of the zone, even those that get no plan in this sync.
        former_owners: Earlier owner IDs that may still have entries for the records in the status.
        only_deletes: The zone is terminating or paused, so only deletions are planned. Orphans are then not searched
            for. Pending entries are written at once, because there may be no later sync.
        unit_uid: The UID of the ZoneUnit.
        removal_token: The user's confirmation that orphans may be deleted.
    """

    memory: SnapshotMemory
    items: Sequence[Item]
    former_owners: tuple[OwnerID, ...] = ()
    only_deletes: bool = False
    unit_uid: str = ""
    removal_token: str | None = None
    now: Callable[[], float] = system.monotonic

    def needs_complete_listing(self, names: Collection[str]) -> bool:
        """Return whether ownership tracking needs a listing of the whole zone, instead of only the records at `names`.

        The whole zone is needed if the ownership snapshot has not been read yet, or if one of the names may have
        orphans. It is also needed to confirm that the records in `memory.absent` are gone, before their ownership
        entries are dropped.
        """
        memory = self.memory
        if memory.view is None or memory.absent or not memory.orphan_names.isdisjoint(names):
            return True
        declared = {item.name_and_type for item in self.items}
        return any(key[0] in names and key not in declared for key in memory.list_keys())

    def count_lookups(self, backend: Backend, names: Collection[str]) -> int:
        """Estimate the extra requests for reading `names` one by one in a tracked zone, compared with reading one name.

        Each other owner and each further name counts as one request. Return 0 if the backend does not look up snapshots
        by name.
        """
        view = self.memory.view
        if view is None or not isinstance(backend, StateLookup):
            return 0
        other_owners = sum(owner != self.memory.owner for owner in view.state.owners)
        further_names = max(len(names) - 1, 0)
        return other_owners + further_names


async def check_other_owners(backend: Backend, owner: OwnerID) -> ConditionResult | None:
    """Return a condition that blocks the deletion of the zone, or None if the zone may be deleted.

    The deletion is blocked if another owner has entries in the zone, or if the ownership entries are ambiguous or
    cannot be read.
    """
    try:
        view = await read_ownership(backend, owner)
    except OwnershipError as error:
        return ownership_error_condition(error)
    problem = check_zone_deletion(view)
    return condition_false(Reason.PROVIDER_CONFLICT, problem) if problem else None


class OwnershipTracker:
    """The steps of ownership tracking for one sync.

    Call `read`, `check`, `review_orphans` and `publish` in this order. Then send the record changes, and call `follow`.

    Attributes:
        transient_error: A temporary failure to read or write the ownership entries, which has blocked changes in this
            sync.
    """

    def __init__(
        self,
        tracking: Tracking,
        backend: Backend,
        planner: Planner,
        is_propagating: Callable[[ObjectKey], bool] = lambda key: False,
        *,
        is_complete: bool = True,
    ) -> None:
        """Create the tracker. Set `is_complete` only if `planner.listing` has the whole zone."""
        self._tracking = tracking
        self._memory = tracking.memory
        self._planner = planner
        self._is_propagating = is_propagating
        self._is_complete = is_complete
        self._syncer = SnapshotSyncer(
            backend=backend,
            memory=tracking.memory,
            codec=planner.provider.codec,
            listing=planner.listing,
            is_complete=is_complete,
            declared={item.name_and_type for item in tracking.items},
            namespaces={tenant_tag(planner.domain, each): each for each in {i.source.tenant for i in tracking.items}},
            now=tracking.now,
            retry_s=planner.provider.intervals.rejection_retry_s,
        )
        self._review: Review | None = None
        self._read_failure = CHECKING_OWNERS
        self._orphans: list[Orphan] | None = None
        self._needs_listing = False
        self._lapsing: set[ConditionResult] = set()
        """The refusals that are caused by ownership entries whose records the complete listing lacks."""
        self._permanent_error: OwnershipError | None = None
        self.transient_error: OwnershipError | None = None
        self._former_owners = tracking.former_owners

    # Review

    async def read(self, plans: Sequence[Plan], saved: States, heirs: Mapping[str, Heir]) -> Review | None:
        """Read the ownership entries that are needed to check these plans.

        Return None if the read fails, or if two writers have left conflicting snapshots under one owner ID. `check`
        then blocks all changes.
        """
        names = {plan.item.name for plan in plans if depends_on_ownership(plan)}
        try:
            view = await self._syncer.read(_required_freshness(plans), names)
        except OwnershipError as error:
            self._read_failure = self._record_error(error)
            return None
        ownership = OwnershipContext(
            view=view,
            memory=self._memory,
            codec=self._planner.provider.codec,
            listing=self._planner.listing,
            items=self._tracking.items,
            saved=saved,
            former_owners=self._tracking.former_owners,
        )
        if not view.state.has_manifest(view.owner_id):
            # This owner has no snapshot yet. Once a snapshot exists, a rebuilt cluster skips the import of
            # external-dns's registry. So the first snapshot must already have entries for the imported records.
            for key, entries in build_imported_entries(ownership, heirs).items():
                self._memory.set_entries(key, self._memory.get_entries(key) or entries)
        self._review = Review(ownership, self._memory.has_duplicate_owner(self._tracking.now()))
        return None if self._is_stopped else self._review

    def check(self, plan: Plan) -> Plan:
        """Block a plan that would harm another owner."""
        if self._review is None:
            return plan.block(self._read_failure) if depends_on_ownership(plan) else plan
        return self._review.check(plan)

    def review_orphans(self, plans: Sequence[Plan], holders: Holders) -> list[Plan]:
        """Find the records that the snapshot lists but no item declares, and return the confirmed deletions.

        This also marks the entries of retained records, and remembers the orphans for the Zone's status.
        """
        if holders.ownership is None or self._tracking.only_deletes:
            return []
        self._mark_retained(holders)
        return self._plan_orphans(holders.ownership, holders, plans) if self._is_complete else []

    @property
    def _is_stopped(self) -> bool:
        return self._review is None or bool(describe_competing_histories(self._syncer.view))

    def _mark_retained(self, holders: Holders) -> None:
        """Note in the ownership entries which records were kept on purpose after their RecordSet was deleted.

        An entry is marked as released if its source gave up the hostname. Under `recordDeletionPolicy: Retain`, every
        entry that no item declares is marked as retained. The marks are stored in the snapshot, so they still apply
        after a rebuild or a change of the policy.
        """
        for record in holders.listing.with_ids(key for key, heir in holders.heirs.items() if heir.is_released):
            key, released = (Fqdn(record.name), RecordType(record.type)), holders.find_entries(record)
            marked = (mark_released(each) if each in released else each for each in self._memory.get_entries(key))
            self._memory.set_entries(key, frozenset(marked))
        for key in self._memory.list_keys() if self._planner.retains_records else ():
            entries = self._memory.get_entries(key)
            if not holders.is_declared(key, Holder.from_entries(entries)):
                self._memory.set_entries(key, frozenset(map(mark_retained, entries)))

    def _plan_orphans(self, ownership: OwnershipContext, holders: Holders, plans: Sequence[Plan]) -> list[Plan]:
        self._drop_absent(plans, holders)
        orphans = find_orphans(ownership, holders, plans)
        removable = select_removable(orphans)
        is_confirmed = self._tracking.removal_token == compute_removal_token(removable, self._tracking.unit_uid)
        self._orphans = orphans
        self._memory.orphan_names = {orphan.key[0] for orphan in orphans}
        deletions = []
        for orphan in removable if is_confirmed else ():
            deletion, dropped = plan_confirmed(orphan, ownership, holders.domain)
            if dropped:
                self._memory.set_entries(orphan.key, self._memory.get_entries(orphan.key) - dropped)
                self._needs_listing = True
            if deletion is not None:
                deletions.append(deletion)
        return deletions

    def _drop_absent(self, plans: Sequence[Plan], holders: Holders) -> None:
        """Drop the ownership entries that have neither an item nor a record at the service.

        A single listing can miss records, so an entry is dropped only when a second complete listing lacks the record
        too.
        """
        assert self._review is not None
        planned = {plan.item.name_and_type for plan in plans if self._keeps_entries(plan, holders)}
        absent = set()
        for key in self._memory.list_keys():
            if key in planned or key in self._planner.listing.unverified_sets:
                continue
            entries = compute_entries(self._review, key, ())
            if entries == self._memory.get_entries(key):
                continue
            if not self._planner.listing.with_key(key):
                self._lapsing.add(refuse_reserved(key))
            if key in self._memory.absent:
                self._memory.set_entries(key, entries)
                # The dropped entries may have reserved a hostname, and so blocked another tenant's RecordSet. Sync
                # again soon if any plan is blocked by a conflict.
                self._needs_listing |= any(plan.is_rejected for plan in plans)
            else:
                absent.add(key)
        self._memory.absent = absent

    def _keeps_entries(self, plan: Plan, holders: Holders) -> bool:
        """Return whether the ownership entries with a plan's name and type must be left to that plan.

        Suppose that `shop` deletes the A and AAAA records of `www`, and that the manager restarts before it has removed
        their entries. If `blog` requests both types, each entry gets the RecordSet of the other type rejected. Those
        RecordSets must not keep the entries of `shop`, or the hostname would be reserved forever.
        """
        key = plan.item.name_and_type
        if not plan.is_rejected or self._planner.listing.with_key(key):
            return True
        return holders.is_declared(key, Holder.from_entries(self._memory.get_entries(key)))

    # Entries

    async def publish(self, plans: Sequence[Plan]) -> list[Plan]:
        """Write the ownership entries that must exist before these plans are sent, and queue the other entries.

        Return the plans. A plan is blocked if its entries could not be written, or if other owners' entries must be
        read again first.
        """
        review = self._review
        if review is None or self._is_stopped:
            return list(plans)
        urgent: dict[RecordKey, Entries] = {}
        following: dict[RecordKey, Entries] = {}
        failures: dict[RecordKey, OwnershipError] = {}
        groups = self._group_by_key(review.ownership, plans)
        time_slice = TimeSlice()
        for key, group in groups.items():
            await time_slice.yield_if_spent()
            try:
                entries = compute_entries(review, key, group)
            except FormatError as error:
                failures[key] = error
                continue
            if self._must_precede(review.ownership, group, entries):
                urgent[key] = entries
            else:
                following[key] = entries
        if any(plan.change is not None and plan.item.name_and_type in following for plan in plans):
            self._syncer.expect_edit()
        for key, entries in following.items():
            self._memory.set_entries(key, entries)

        shared = {key for key, entries in urgent.items() if _may_be_shared(review.ownership, groups[key], entries)}
        joining = {key for key in shared if self._adds_values(key, urgent[key])}
        self._note_unproven(plans, urgent)
        if urgent:
            failures |= await self._syncer.write_first(urgent)
        for key in _find_type_changes(review.ownership, plans) - shared:
            failures.pop(key, None)
        # If entries of shared records were written, sync again soon. Another owner may have changed or deleted the
        # records at the same time, based on the previous entries.
        checking = {plan.item.name_and_type for plan in plans if plan.blocked is CHECKING_OWNERS}
        self._needs_listing |= bool((shared | checking) - failures.keys())
        return [self._after_publishing(review.name_other_owners(plan), failures, joining) for plan in plans]

    def _group_by_key(self, ownership: OwnershipContext, plans: Sequence[Plan]) -> dict[RecordKey, list[Plan]]:
        """Group the plans by name and type, except where the ownership entries must not change in this sync.

        The entries stay as they are if a live item of the record set has no plan, if the listing may have missed the
        records, or if a deletion is still propagating.
        """
        groups: dict[RecordKey, list[Plan]] = {}
        for plan in plans:
            if not plan.is_orphan:
                groups.setdefault(plan.item.name_and_type, []).append(plan)
        seen = {}
        for key, group in groups.items():
            lacks_live_item = key in ownership.live_items and all(plan.item.deleting for plan in group)
            is_unverified = any(plan.blocked is UNVERIFIED for plan in group)
            if not (lacks_live_item or is_unverified or self._awaits_deletion(group)):
                seen[key] = group
        return seen

    def _awaits_deletion(self, plans: Sequence[Plan]) -> bool:
        """Return whether a record set was deleted without a successor, and the deletion is still propagating.

        Name servers may still answer with the deleted records, so the ownership entries stay until the deletion has
        propagated.
        """
        has_successor = any(not plan.item.deleting and (plan.blocked is None or plan.held) for plan in plans)
        return not has_successor and any(plan.is_deleted and self._is_propagating(plan.key) for plan in plans)

    def _must_precede(self, ownership: OwnershipContext, plans: Sequence[Plan], entries: Entries) -> bool:
        """Return whether a record set's new ownership entries must be written before its record changes are sent.

        That is so if another owner may share the records, or if records get new entries because they are created, or
        changed while being adopted. The entries of an ordinary edit or deletion can be written afterward.
        """
        item = plans[-1].item
        published = self._memory.get_published(item.name_and_type)
        if entries == published:
            return False
        # If the entries of released records outlasted the RecordSet, the records would be offered for removal as orphans.
        if _may_be_shared(ownership, plans, entries) or any(plan.item.is_released for plan in plans):
            return True
        if entries <= published:
            return False
        for plan in plans:
            is_edit = ownership.is_in_status(plan.item) and not plan.adopts
            if plan.change is not None and not plan.item.deleting and not is_edit:
                return True
        return False

    def _adds_values(self, key: RecordKey, entries: Entries) -> bool:
        return not {each.member for each in entries} <= {each.member for each in self._memory.get_published(key)}

    def _note_unproven(self, plans: Sequence[Plan], urgent: Mapping[RecordKey, Entries]) -> None:
        """Update `memory.unproven` with the ownership entries that are about to be written before their records exist.

        The creation can still fail. If someone else then creates an equal record, the entry must not make that record
        count as this owner's. An entry leaves the set once the RecordSet has records, or the entry is removed.
        """
        memory = self._memory
        with_records = {plan.item.name_and_type for plan in plans if plan.held}
        memory.unproven = {
            entry
            for entry in memory.unproven
            if (key := (entry.fqdn, entry.record_type)) not in with_records and entry in memory.get_entries(key)
        }
        for key in urgent.keys() - with_records:
            known = {entry.member for entry in memory.get_entries(key)}
            memory.unproven.update(entry for entry in urgent[key] if entry.member not in known)

    def _after_publishing(
        self, plan: Plan, failures: Mapping[RecordKey, OwnershipError], joining: Collection[RecordKey]
    ) -> Plan:
        if plan.blocked in self._lapsing and not plan.foreign:
            # The reservation ends unless the next listing shows the records, so do not report a conflict yet.
            return plan.block(_VERIFYING_ABSENCE)
        key = plan.item.name_and_type
        error = failures.get(key)
        is_joining = key in joining and plan.is_done and not plan.item.deleting
        if error is None and is_joining:
            # The RecordSet has just begun to share records with another owner, which may be deleting them at this
            # moment. Stay pending until the next listing. Save the record IDs now, so that the RecordSet creates the
            # records again if they vanish.
            return replace(plan.block(CHECKING_OWNERS), state=add_ids(plan.state, plan.owned_ids))
        if error is None:
            return plan
        is_unprotected = isinstance(error, FormatError) and plan.is_done and not plan.item.deleting
        if plan.change is not None or plan.adopts or plan.blocked is CHECKING_OWNERS or is_unprotected:
            return plan.block(self._record_error(error))
        return plan

    async def follow(self, accepted: Sequence[Plan]) -> None:
        """After the changes are sent, note the `accepted` deletions, and write the pending entries if they are due."""
        if self._review is None or self._is_stopped:
            return
        ownership = self._review.ownership
        for plan in accepted:
            key = plan.item.name_and_type
            if plan.is_orphan:
                self._memory.absent.add(key)
            # The records were deleted, and no item declares them any longer. Their entries stay until a later write of
            # the snapshot, and must not match an equal record that someone else creates in the meantime.
            if key not in ownership.live_items:
                deleted = merge(ownership.units(key, plan.owned))
                self._memory.unproven.update(each for each in self._memory.get_entries(key) if each.member in deleted)
        wait_s = self._syncer.next_revision_s()
        is_due = bool(self._memory.pending) if self._tracking.only_deletes else wait_s is not None and wait_s <= 0
        if is_due:
            had_rejected_entries = bool(self._memory.rejected_entries)
            await self._syncer.write({})
            self._needs_listing |= had_rejected_entries and not self._memory.rejected_entries
        self._syncer.forget_solved_problem()
        if self._is_complete and not self._memory.pending:
            await self._release_former_owners(ownership)

    async def _release_former_owners(self, ownership: OwnershipContext) -> None:
        if not self._former_owners:
            return
        keys = {item.name_and_type for item in self._tracking.items if ownership.may_have_records(item)}
        self._former_owners = tuple(
            [former for former in self._former_owners if not await self._syncer.release_former(former, keys)]
        )

    # Results

    @property
    def owner_ids(self) -> tuple[OwnerID, ...]:
        """The current owner ID, and the earlier IDs that may still have ownership entries for this Zone's records."""
        return *self._former_owners, self._memory.owner

    def get_status(self, previous: OwnershipStatus | None) -> OwnershipStatus | None:
        """Return the ownership part of the Zone's status. What this sync did not observe comes from `previous`."""
        status = previous or OwnershipStatus(owner_id=self._memory.owner)
        if self._review is not None:
            problem = self._syncer.find_problem() or ownership_error_problem(self.transient_error)
        elif status.has_duplicate_owner:
            # The read failed, so keep reporting DuplicateOwner. That report keeps deletions from removing records that
            # the second cluster may need.
            return status
        else:
            problem = ownership_error_problem(self.transient_error or self._permanent_error)
        update: dict[str, object] = {"owner_id": self._memory.owner, "problem": problem}
        if self._orphans is not None:
            update["orphan_count"] = len(self._orphans) or None
            update["orphans"] = tuple(orphan.describe() for orphan in self._orphans[:MAX_LISTED_ORPHANS])
            update["removal_token"] = compute_removal_token(select_removable(self._orphans), self._tracking.unit_uid)
        return status.model_copy(update=update)

    def waits_s(self) -> list[float]:
        """Return the delays after which ownership tracking needs another sync, for example to write pending entries."""
        intervals = self._planner.provider.intervals
        waits_s = []
        if self._needs_listing:
            waits_s.append(intervals.change_poll_s)
        if self._permanent_error or (self._review is not None and (self._review.awaits_others or self._is_stopped)):
            waits_s.append(intervals.rejection_retry_s)
        if not self._is_stopped and not self._tracking.only_deletes:
            if self._memory.absent:
                waits_s.append(REVISION_DELAY_S)
            revision_s = self._syncer.next_revision_s()
            if revision_s is not None:
                waits_s.append(revision_s if revision_s > 0 else intervals.change_poll_s)
        return waits_s

    def _record_error(self, error: OwnershipError) -> ConditionResult:
        if isinstance(error, PERMANENT_ERRORS):
            self._permanent_error = error
        else:
            self.transient_error = error
        return ownership_error_condition(error)


def _required_freshness(plans: Sequence[Plan]) -> Freshness:
    dependent = [plan for plan in plans if depends_on_ownership(plan)]
    if any(plan.item.removes_records or plan.adopts for plan in dependent):
        return Freshness.ALL_OWNERS
    return Freshness.KNOWN_OWNERS if dependent else Freshness.REMEMBERED


def _find_type_changes(ownership: OwnershipContext, plans: Sequence[Plan]) -> set[RecordKey]:
    """Return the new record sets that replace records listed in the status, as a CNAME replaces an A record.

    For the tenant, this is an edit of a published name. So the change is sent even if its ownership entries cannot be
    written first, unless another owner shares the records.
    """
    live_names = {
        plan.item.name for plan in plans if plan.replaced_by is not None and ownership.is_in_status(plan.item)
    }
    return {plan.item.name_and_type for plan in plans if plan.is_atomic and plan.item.name in live_names}


def _may_be_shared(ownership: OwnershipContext, plans: Sequence[Plan], entries: Entries) -> bool:
    """Return whether another owner may also own the record set that is about to get these ownership entries."""
    # Another owner writes its entries some time after an edit. So if the zone has any other owner, an adopted record
    # may belong to that owner although no entry says so yet.
    has_other_owners = any(owner != ownership.view.owner_id for owner in ownership.view.state.owners)
    if has_other_owners and any(plan.adopts for plan in plans):
        return True
    item = plans[-1].item
    members = {entry.member for entry in entries | ownership.memory.get_published(item.name_and_type)}
    return bool(ownership.policy_of(item).owners_of(members))
