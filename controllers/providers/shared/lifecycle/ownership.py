"""Ownership tracking: checks plans against the zone's ownership records, and keeps those records up to date.

An entry is published before its record is written, and removed only after its record is gone. A crash can therefore
leave an entry without a record, but never a record without an entry. The decisions are in `ownership/policy.py`.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Final

from controllers.api.condition import ConditionResult
from controllers.providers.shared.lifecycle.model import Listing
from controllers.providers.shared.lifecycle.plan import Plan
from controllers.providers.shared.lifecycle.protocol import Codec
from controllers.providers.shared.ownership import RESERVED_NAME, decision_condition, ownership_error_condition
from kube.objects import ObjectKey
from ownership.backends.protocol import Backend, TxtRecord
from ownership.entry import Entry
from ownership.errors import AmbiguousError, FormatError, OwnershipError, RejectedError, SnapshotTooLargeError
from ownership.member import Member, MemberType
from ownership.naming import OwnerID, is_marker_name, is_ownership_name, marker_name, state_hash
from ownership.policy import ALLOW, Decision, EntryDiff, Outcome, RecordSetPolicy, check_zone_deletion
from ownership.publish import Publisher
from ownership.view import ZoneOwnership, read_ownership
from zonemodel.name import Fqdn
from zonemodel.records import RecordType

Replan = Callable[[Mapping[ObjectKey, tuple[str, ...]]], list[Plan]]
"""Computes all plans again, given additional record IDs that some RecordSets own."""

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
    """

    def __init__(self, backend: Backend, owner: OwnerID, codec: Codec, listing: Listing) -> None:
        self._backend = backend
        self._owner = owner
        self._codec = codec
        self._listing = listing
        self._entries: dict[ObjectKey, EntryDiff] = {}
        self._needs_split = False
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
        self._needs_split = view.state.needs_split(self._owner)
        rules = _Rules(view, self._codec, desired)
        recovered = {plan.key: ids for plan in plans if (ids := rules.check_foreign(plan).recovered)}
        if recovered:
            plans = [self._block_reserved_name(plan) for plan in replan(recovered)]
        return [self._review_plan(plan, rules) for plan in plans]

    async def publish(self, plans: Sequence[Plan]) -> list[Plan]:
        """Write the entries of the plans that are not blocked. If that fails, block the plans that needed it."""
        diffs = {
            plan.key: self._entries[plan.key] for plan in plans if plan.blocked is None and plan.key in self._entries
        }
        added = frozenset[Entry]().union(*(diff.added for diff in diffs.values()))
        removed = frozenset[Entry]().union(*(diff.removed for diff in diffs.values()))
        if not added and not removed and not self._needs_split:
            return list(plans)
        try:
            await Publisher(self._backend, self._owner).update(added, removed)
        except OwnershipError as error:
            condition = self._record_error(error)
            return [
                plan.block(condition) if _waits_for(plan, diffs.get(plan.key, EntryDiff())) else plan for plan in plans
            ]
        return list(plans)

    def _review_plan(self, plan: Plan, rules: _Rules) -> Plan:
        try:
            decision = rules.check_foreign(plan) if plan.foreign else rules.check_change(plan)
            self._entries[plan.key] = rules.diff_entries(plan)
        except FormatError as error:
            return plan.block(ownership_error_condition(error))
        if decision.outcome is Outcome.FREEZE:
            self.needs_operator = True
        condition = decision_condition(decision)
        return plan if condition is None else plan.block(condition)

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


def _waits_for(plan: Plan, entries: EntryDiff) -> bool:
    """Return whether a plan cannot proceed until these entries are written."""
    if plan.is_deleted:
        return bool(entries.removed)
    return plan.change is not None and bool(entries.added)


class _Rules:
    """The ownership policy, applied to plans. `desired` has the names and types of the items that are not terminating."""

    def __init__(self, view: ZoneOwnership, codec: Codec, desired: Collection[tuple[str, str]]) -> None:
        self._view = view
        self._codec = codec
        self._desired = desired

    def check_foreign(self, plan: Plan) -> Decision:
        """Decide who owns the records that the RecordSet's status does not list."""
        if not plan.foreign:
            return ALLOW
        policy = self._policy(plan)
        listed = self._view.lookup(policy.name, policy.type).members
        return policy.check_untracked({record.id: self._codec.members(record, listed) for record in plan.foreign})

    def check_change(self, plan: Plan) -> Decision:
        """Decide whether the values that the change deletes or overwrites may go. Raises FormatError."""
        if plan.change is None:
            return ALLOW
        policy = self._policy(plan)
        kept = set() if plan.item.deleting else set(self._codec.desired_members(plan.item))
        candidates: list[Member] = [*self._view.lookup(policy.name, policy.type).foreign_members, *kept]
        existing = {member for record in plan.owned for member in self._codec.members(record, candidates)}
        return policy.check_removal(existing - kept)

    def diff_entries(self, plan: Plan) -> EntryDiff:
        """Return the entries to write before the plan is carried out. Raises FormatError."""
        if plan.is_deleted:
            return self._policy(plan).release_entries()
        if plan.blocked is not None or plan.item.deleting:
            return EntryDiff()
        return self._policy(plan).diff_entries(self._codec.desired_members(plan.item), in_sync=plan.is_done)

    def _policy(self, plan: Plan) -> RecordSetPolicy:
        item = plan.item
        still_desired = item.name_and_type in self._desired
        return RecordSetPolicy(self._view, item.name, MemberType(item.source.type), item.deleting, still_desired)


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
