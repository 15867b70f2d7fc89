"""Ownership tracking: checks plans against the zone's ownership records, and keeps those records up to date.

An entry is published before its record is written, and removed only after its record is gone. A crash can therefore
leave an entry without a record, but never a record without an entry. The decisions are in `ownership/policy.py`.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.providers.shared.lifecycle.model import Item, Listing, RemoteRecord
from controllers.providers.shared.lifecycle.plan import Plan
from controllers.providers.shared.lifecycle.protocol import Codec
from controllers.providers.shared.ownership import RESERVED_NAME, decision_condition, ownership_error_condition
from kube.objects import ObjectKey
from ownership.backends.protocol import Backend, TxtRecord
from ownership.errors import AmbiguousError, FormatError, OwnershipError, RejectedError, SnapshotTooLargeError
from ownership.member import Member, MemberType
from ownership.naming import OwnerID, is_marker_name, is_ownership_name, marker_name, quote, state_hash
from ownership.policy import (
    ALLOW,
    Decision,
    EntryDiff,
    Members,
    Outcome,
    RecordSetPolicy,
    check_zone_deletion,
    mark_withdrawn,
)
from ownership.publish import Publisher
from ownership.state import ZoneState
from ownership.view import ZoneOwnership, read_ownership
from zonemodel.name import Fqdn
from zonemodel.records import RecordType

Replan = Callable[[Mapping[ObjectKey, tuple[str, ...]], frozenset[str]], list[Plan]]
"""Computes all plans again, given additional record IDs that some RecordSets own, and the IDs that deletions leave."""

CHECKING_OWNERS: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING, "Checking whether another owner shares the records."
)

_CONFLICT_REASONS: Final = (Reason.PROVIDER_CONFLICT, Reason.EXTERNAL_RESOURCE_MISMATCH)
_PERMANENT_ERRORS: Final = (RejectedError, AmbiguousError, SnapshotTooLargeError, FormatError)


async def check_other_owners(backend: Backend, owner: OwnerID) -> ConditionResult | None:
    """Return why ownership records forbid deleting the zone, or None if they do not."""
    try:
        view = await read_ownership(backend, owner)
    except OwnershipError as error:
        return ownership_error_condition(error)
    return decision_condition(check_zone_deletion(view))


class OwnershipTracker:
    """One owner's view of the ownership records during one sync. Call `review`, then `publish`.

    Attributes:
        transient_error: A failure that a retry may overcome.
        needs_operator: Changes are blocked until someone repairs or releases ownership records.
        needs_listing: Entries were published, and the next step depends on a listing that follows them.
    """

    def __init__(self, backend: Backend, owner: OwnerID, codec: Codec, listing: Listing) -> None:
        self._backend = backend
        self._owner = owner
        self._codec = codec
        self._listing = listing
        self._entries: dict[ObjectKey, EntryDiff] = {}
        self._decisions: dict[ObjectKey, Decision] = {}
        self._view: ZoneOwnership | None = None
        self._listed_view: ZoneOwnership | None = None
        self._confirmed_state: ZoneState | None = None
        self.needs_listing = False
        self.transient_error: OwnershipError | None = None
        self.needs_operator = False

    async def review(self, plans: Sequence[Plan], replan: Replan, desired: Collection[tuple[str, str]]) -> list[Plan]:
        """Recover the records that this owner lists, and block the plans that would harm another owner's.

        `desired` has the names and types of the zone's items that are not terminating, even those without a plan.
        """
        plans = [self._block_reserved_name(plan) for plan in plans]
        # The backend confirms what it reads with further requests, which an idle zone can do without.
        is_idle = not any(map(_depends_on_ownership, plans))
        source = _ListedRecords(self._backend, self._codec, self._listing) if is_idle else self._backend
        # A backend that cannot list names reads legacy markers one by one, so name only those that exist.
        marked = {plan.item.name for plan in plans if self._listing.at_name(marker_name(plan.item.name))}
        try:
            view = await read_ownership(source, self._owner, marked)
        except OwnershipError as error:
            condition = self._record_error(error)
            return [plan.block(condition) if _depends_on_ownership(plan) else plan for plan in plans]
        self._view = view
        self._listed_view = view if is_idle else None
        self._confirmed_state = None if is_idle else view.state
        rules = _Rules(view, self._codec, self._listing, desired)

        recovered = rules.find_recovered(plans)
        if recovered:
            plans = replan(recovered, frozenset())
        if kept := rules.find_kept(plans):
            plans = replan(recovered, kept)
            # A RecordSet that replaces a terminating one takes over its share.
            if inherited := rules.find_recovered(plans):
                plans = replan(recovered | inherited, kept)
        plans = [self._review_plan(self._block_reserved_name(plan), rules) for plan in plans]
        if set(view.state.owners) <= {self._owner}:
            return plans
        # If another owner's entries have changed since the listing, its records may have too.
        return self._block_outdated(plans, (await self._read_listed()).state, view.state)

    def name_other_owners(self, plans: Sequence[Plan]) -> list[Plan]:
        """Add the name's other owners to the conflicts that the planner found, such as one with a CNAME record."""
        return [self._name_other_owners(plan) for plan in plans]

    async def publish(self, plans: Sequence[Plan]) -> list[Plan]:
        """Write the entries that the plans need, and block the plans that cannot proceed in this sync."""
        if self._view is None:
            return list(plans)
        reviewed = self._view.state
        diffs = {plan.key: self._entries[plan.key] for plan in plans if self._may_publish(plan)}
        if not any(map(any, diffs.values())) and not reviewed.needs_split(self._owner):
            return list(plans)
        try:
            try:
                state = await self._write(diffs.values())
            except SnapshotTooLargeError:
                # Marks take space too, and must not hold up the deletions that would make room.
                diffs = {plan.key: _without_marks(plan, diffs[plan.key]) for plan in plans if plan.key in diffs}
                state = await self._write(diffs.values())
        except OwnershipError as error:
            condition = self._record_error(error)
            return [
                plan.block(condition) if self._waits_for(plan, diffs.get(plan.key, EntryDiff())) else plan
                for plan in plans
            ]
        plans = self._block_outdated(plans, reviewed, state)
        return [self._after_publishing(plan, diffs.get(plan.key, EntryDiff())) for plan in plans]

    async def find_at_risk(self, items: Sequence[Item]) -> dict[ObjectKey, str]:
        """Return a message for each of these listed items whose records another owner may be about to remove."""
        # Entries that were read after the listing could hide a withdrawal that ended in between.
        rules = _Rules(await self._read_listed(), self._codec, self._listing, ())
        return {item.key: risk for item in items if (risk := rules.find_risk(item))}

    async def _read_listed(self) -> ZoneOwnership:
        if self._listed_view is None:
            listed = _ListedRecords(self._backend, self._codec, self._listing)
            self._listed_view = await read_ownership(listed, self._owner)
        return self._listed_view

    async def _write(self, diffs: Collection[EntryDiff]) -> ZoneState:
        added = [entry for diff in diffs for entry in (*diff.added, *map(mark_withdrawn, diff.withdrawn))]
        removed = [entry for diff in diffs for entry in (*diff.removed, *diff.withdrawn)]
        publisher = Publisher(self._backend, self._owner)
        return (await publisher.update(added, removed, self._confirmed_state)).state

    def _review_plan(self, plan: Plan, rules: _Rules) -> Plan:
        try:
            decision = rules.check_foreign(plan) if plan.foreign else rules.check_change(plan)
            self._entries[plan.key] = rules.diff_entries(plan, decision.outcome)
        except FormatError as error:
            return plan.block(ownership_error_condition(error))
        self._decisions[plan.key] = decision
        if decision.outcome is Outcome.JOIN:
            return plan.block(condition_false(Reason.PROVIDER_CHANGE_PENDING, decision.message))
        condition = decision_condition(decision)
        if condition is None:
            return plan
        self.needs_operator = True
        return plan.block(condition)

    def _name_other_owners(self, plan: Plan) -> Plan:
        if self._view is None or plan.blocked is None or plan.blocked.reason not in _CONFLICT_REASONS:
            return plan
        if self._decisions.get(plan.key, ALLOW).message:
            return plan  # The policy has explained it.
        owners = self._view.other_owners_at(plan.item.name)
        if not owners:
            return plan
        message = f"{plan.blocked.message} The name has records of {', '.join(map(quote, owners))}."
        return plan.block(replace(plan.blocked, message=message))

    def _may_publish(self, plan: Plan) -> bool:
        if plan.key not in self._decisions:
            return False
        # These outcomes block a plan until other owners have seen its entries.
        is_negotiating = self._decisions[plan.key].outcome in (Outcome.JOIN, Outcome.YIELD, Outcome.PROPOSE)
        return plan.blocked is None or is_negotiating

    def _is_joining(self, plan: Plan) -> bool:
        return self._decisions.get(plan.key, ALLOW).outcome is Outcome.JOIN

    def _waits_for(self, plan: Plan, entries: EntryDiff) -> bool:
        """Return whether a plan cannot proceed until these entries are written."""
        if plan.is_deleted or self._is_joining(plan):
            return any(entries)
        return plan.change is not None and bool(entries.added or entries.withdrawn)

    def _block_outdated(self, plans: Sequence[Plan], before: ZoneState, after: ZoneState) -> list[Plan]:
        """Block the changes of names at which another owner's entries differ between two states."""
        names = {entry.fqdn for entry in set(before.claims) ^ set(after.claims) if entry.owner != self._owner}
        return [self._list_again(plan) if plan.change and plan.item.name in names else plan for plan in plans]

    def _after_publishing(self, plan: Plan, written: EntryDiff) -> Plan:
        if plan.is_deleted and written.withdrawn:
            return self._list_again(plan)
        if plan.blocked is not None and any(written):
            self.needs_listing = True  # Another owner may have acted on the entries that these replace.
        return plan

    def _list_again(self, plan: Plan) -> Plan:
        self.needs_listing = True
        return plan.block(CHECKING_OWNERS)

    def _block_reserved_name(self, plan: Plan) -> Plan:
        """Stop a RecordSet from forging or taking over ownership records."""
        wants_name = plan.change is not None or plan.adopts or bool(plan.foreign)
        if wants_name and not plan.item.deleting and is_ownership_name(plan.item.name, self._backend.zone):
            return plan.block(RESERVED_NAME)
        return plan

    def _record_error(self, error: OwnershipError) -> ConditionResult:
        if isinstance(error, _PERMANENT_ERRORS):
            self.needs_operator = True
        else:
            self.transient_error = error
        return ownership_error_condition(error)


def _depends_on_ownership(plan: Plan) -> bool:
    return plan.change is not None or bool(plan.foreign) or plan.is_deleted


def _without_marks(plan: Plan, entries: EntryDiff) -> EntryDiff:
    return EntryDiff(entries.added, entries.removed | entries.withdrawn if plan.is_deleted else entries.removed)


@dataclass(frozen=True, slots=True)
class _Rules:
    """The ownership policy, applied to plans. `desired` has the names and types of the items that are not terminating."""

    view: ZoneOwnership
    codec: Codec
    listing: Listing
    desired: Collection[tuple[str, str]]

    def find_recovered(self, plans: Sequence[Plan]) -> dict[ObjectKey, tuple[str, ...]]:
        """Return the IDs of records that this owner's entries assign to a RecordSet, although its status does not."""
        return {plan.key: ids for plan in plans if (ids := self.check_foreign(plan).recovered)}

    def find_kept(self, plans: Sequence[Plan]) -> frozenset[str]:
        """Return the IDs of terminating RecordSets' records that stay for other owners."""
        kept = set[str]()
        for plan in plans:
            if plan.item.deleting and plan.change is not None:
                kept.update(self._policy(plan.item, plan.owned).find_kept(self._members(plan.item, plan.owned)))
        return frozenset(kept)

    def find_risk(self, item: Item) -> str:
        return self._policy(item).find_risk(self._desired_members(item))

    def check_foreign(self, plan: Plan) -> Decision:
        """Decide who owns the records that the RecordSet's status does not list."""
        if not plan.foreign:
            return ALLOW
        item = plan.item
        are_desired = not item.deleting and self.codec.diff(item, [*plan.owned, *plan.foreign]) is None
        records = self._members(item, plan.foreign)
        decision = self._policy(item, plan.owned).check_untracked(records, are_desired=are_desired)
        if decision.outcome is Outcome.YIELD and plan.owned:
            return Decision(Outcome.CONFLICT, decision.message)  # The RecordSet's own records need its entries.
        return decision

    def check_change(self, plan: Plan) -> Decision:
        """Decide whether the change may delete or rewrite the existing records. Raises FormatError."""
        if plan.change is None:
            return ALLOW
        desired = set() if plan.item.deleting else self._desired_members(plan.item)
        return self._policy(plan.item, plan.owned).check_change(self._existing(plan), desired)

    def diff_entries(self, plan: Plan, outcome: Outcome) -> EntryDiff:
        """Return the entries to write before the plan is carried out. Raises FormatError."""
        item, policy = plan.item, self._policy(plan.item, plan.owned)
        if plan.is_deleted or outcome is Outcome.YIELD:
            return policy.release_entries()
        if plan.blocked is not None and outcome is not Outcome.JOIN:
            return EntryDiff()
        if item.deleting:
            return policy.withdraw_entries(self._existing(plan))
        existing = self._existing(plan) if plan.owned and not plan.is_done else None
        return policy.diff_entries(self.codec.desired_members(item), existing, in_sync=plan.is_done)

    def _desired_members(self, item: Item) -> set[Member]:
        return {member.identity for member in self.codec.desired_members(item)}

    def _existing(self, plan: Plan) -> Members:
        return {member for members in self._members(plan.item, plan.owned).values() for member in members}

    def _members(self, item: Item, records: Sequence[RemoteRecord]) -> dict[str, Members]:
        if not records:
            return {}
        listed = self.view.lookup(item.name, MemberType(item.source.type))
        candidates = [*listed.foreign_members, *listed.members]
        if not item.deleting and not item.error:
            candidates += self._desired_members(item)
        return {record.id: self.codec.members(record, candidates) for record in records}

    def _policy(self, item: Item, owned: Sequence[RemoteRecord] = ()) -> RecordSetPolicy:
        others = self.listing.without(record.id for record in owned).matching(item)
        peers = self._members(item, [record for record in others if self.codec.is_peer(item, record)])
        return RecordSetPolicy(
            view=self.view,
            name=item.name,
            type=MemberType(item.source.type),
            deleting=item.deleting,
            still_desired=item.name_and_type in self.desired,
            peer_members={member for members in peers.values() for member in members},
        )


class _ListedRecords:
    """An ownership backend that reads from a listing. Writes go to the real backend."""

    def __init__(self, backend: Backend, codec: Codec, listing: Listing) -> None:
        self.zone = backend.zone
        self.txt_value_bytes = backend.txt_value_bytes
        self.enumerates = backend.enumerates
        self.add_txt = backend.add_txt
        self.delete_txt = backend.delete_txt
        self._codec = codec
        self._listing = listing

    async def list_states(self, owners: Collection[OwnerID]) -> Sequence[TxtRecord]:
        return self._find_txt(lambda name: state_hash(name, self.zone) is not None)

    async def list_markers(self) -> Sequence[TxtRecord]:
        return self._find_txt(lambda name: is_marker_name(name, self.zone))

    async def read_txt(self, name: Fqdn) -> Sequence[bytes]:
        records = [record for record in self._listing.at_name(name) if record.type == RecordType.TXT]
        return [value for record in records for value in self._codec.txt_values(record)]

    def _find_txt(self, is_wanted: Callable[[Fqdn], bool]) -> list[TxtRecord]:
        found = []
        for record in self._listing.records:
            name = Fqdn(record.name)
            if record.type == RecordType.TXT and is_wanted(name):
                found += [TxtRecord(name, value) for value in self._codec.txt_values(record)]
        return found
