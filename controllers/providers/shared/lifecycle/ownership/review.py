"""Check plans against the ownership entries, and block the changes that would harm another owner. No I/O.

Suppose that the clusters `blue` and `green` both have an ownership entry for `www A 192.0.2.1`. If `blue` changes the
address, the plan is blocked until `green` makes the same change or gives up the record. If `blue` deletes its
RecordSet, only the entry of `blue` is removed, and the record stays for `green`. If dnsweaver instead lists a second
address in the same record set, the deletion removes 192.0.2.1 and leaves that address.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Final

from controllers.api.condition import Cause, Reason, condition_false
from controllers.api.endpoint import CONVERTED_TYPES
from controllers.api.ownership import SHARED_RECORDS, TRACKING_BLOCKED
from controllers.api.replacement import find_replacements
from controllers.providers.shared.lifecycle.model import Item, RemoteRecord
from controllers.providers.shared.lifecycle.ownership.context import OTHER_FAMILY, OwnershipContext, merge
from controllers.providers.shared.lifecycle.ownership.snapshot import describe_competing_histories
from controllers.providers.shared.lifecycle.plan import Plan
from controllers.providers.shared.ownership import RESERVED_NAME, ownership_error_condition
from lib.kube.objects import ObjectKey
from lib.zonemodel.records import RecordType
from ownership.errors import FormatError
from ownership.naming import is_ownership_name
from ownership.policy import Members, format_owners

CHECKING_OWNERS: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING, "Checking whether another owner shares the records."
)
_CONFLICT_REASONS: Final = (Reason.PROVIDER_CONFLICT, Reason.EXTERNAL_RESOURCE_MISMATCH)


def depends_on_ownership(plan: Plan) -> bool:
    return plan.change is not None or plan.adopts or bool(plan.foreign)


@dataclass(frozen=True)
class Review:
    """The check of one sync's plans against other owners' entries, and the findings that later steps need.

    Attributes:
        has_duplicate_owner: A second cluster has this owner ID.
        left: For each terminating RecordSet, the values that stay because another owner shares them. This owner's
            entries for these values must be removed.
        opposed: The RecordSets whose change is blocked because another owner still needs the current values.
        awaits_others: The RecordSets that are blocked until another owner or an operator acts.
    """

    ownership: OwnershipContext
    has_duplicate_owner: bool
    left: dict[ObjectKey, Members] = field(default_factory=dict)
    opposed: set[ObjectKey] = field(default_factory=set)
    awaits_others: set[ObjectKey] = field(default_factory=set)
    _shared: dict[ObjectKey, list[RemoteRecord]] = field(default_factory=dict)

    def find_kept_ids(self, plans: Sequence[Plan]) -> frozenset[str]:
        """Return the IDs of the records that deletions must leave in place, because another owner may share them.

        The records are also remembered for `check`.
        """
        ownership = self.ownership
        for plan in plans:
            if plan.item.deleting and plan.change is not None and plan.key not in self._retyped:
                shared_ids = ownership.policy_of(plan.item).find_shared(
                    ownership.units(plan.item.name_and_type, plan.owned)
                )
                self._shared[plan.key] = [record for record in plan.owned if record.id in shared_ids]
        return frozenset(record.id for records in self._shared.values() for record in records)

    def name_other_owners(self, plan: Plan) -> Plan:
        """If a plan is blocked by a conflict, add to its message which other owner IDs have records at the name.

        The planner finds conflicts, such as an A record beside a CNAME, without knowing whose records they are.
        """
        if plan.blocked is None or plan.blocked.reason not in _CONFLICT_REASONS or plan.key in self.awaits_others:
            return plan
        owners = self.ownership.view.other_owners_at(plan.item.name)
        if not owners:
            return plan
        message = f"{plan.blocked.message} The name has records of {format_owners(owners)}."
        # Another owner's TXT record is in the way of a CNAME, but not of an address.
        excluding = RecordType if plan.item.source.type is RecordType.CNAME else CONVERTED_TYPES
        is_in_the_way = any(self.ownership.view.foreign_entries((plan.item.name, kind)) for kind in excluding)
        cause = plan.blocked.cause or (Cause.OTHER_OWNER if is_in_the_way else None)
        return plan.block(replace(plan.blocked, message=message, cause=cause))

    @cached_property
    def _retyped(self) -> set[ObjectKey]:
        """The terminating items that an item of another type replaces, as when `www CNAME` replaces `www A`.

        They are checked as edits. A deletion would leave a shared record to the other owner, but here the record has to
        go.
        """
        items, live_items = self.ownership.items, self.ownership.live_items
        replacements = find_replacements((each.source for each in items), self.ownership.codec.abilities.types_conflict)
        replaced = {key for each in replacements for key in each.old}
        return {item.key for item in items if item.key in replaced and item.name_and_type not in live_items}

    def check(self, plan: Plan) -> Plan:
        """Block a plan that would harm another owner. Call `find_kept_ids` first."""
        if not depends_on_ownership(plan) and not plan.item.deleting:
            return plan
        if competing := describe_competing_histories(self.ownership.view):
            message = f"{TRACKING_BLOCKED}, because {competing}"
            return self._wait(plan, message, Cause.TRACKING_BLOCKED) if depends_on_ownership(plan) else plan
        if not plan.item.deleting and is_ownership_name(plan.item.name, self.ownership.view.state.zone):
            # The name is reserved for the TXT records that store ownership. A RecordSet there could forge or take over
            # those records.
            return replace(plan.block(RESERVED_NAME), foreign=())
        try:
            if plan.key in self._retyped:
                return self._check_change(plan)
            if plan.item.deleting:
                return self._check_deletion(plan, self._shared.get(plan.key, ()))
            if plan.foreign:
                return self._explain_conflict(plan)
            if plan.adopts and (unreadable := self.ownership.describe_unreadable()):
                message = f"{TRACKING_BLOCKED}, because the records may be another owner's: {unreadable}."
                return self._wait(plan, message, Cause.TRACKING_BLOCKED)
            return self._check_change(plan) if plan.owned else self._check_creation(plan)
        except FormatError as error:
            return plan.block(ownership_error_condition(error))

    def _check_deletion(self, plan: Plan, shared: Sequence[RemoteRecord]) -> Plan:
        ownership, key = self.ownership, plan.item.name_and_type
        if key in ownership.live_items:
            shared = ()
        units = ownership.units(key, shared)
        exclusive = ownership.policy_of(plan.item).find_exclusive(units)
        if plan.is_done:
            # If the service cannot remove single values, the deletion finishes. The entries stay, and list an orphan.
            plan = replace(plan, change=ownership.plan_removal(plan.item, shared, exclusive))
        if plan.change is not None and (doubt := ownership.view.find_doubt(key)):
            return self._wait_for_doubt(plan, doubt)
        if self.has_duplicate_owner and plan.change is not None and self._removes_name(plan.item):
            # A second cluster uses this owner ID and may still declare the records. So finish the deletion but keep the
            # records. They become orphans, which a user can remove with a confirmation.
            return plan.keep_records("another cluster has this owner ID")
        if not shared:
            return plan
        members = merge(units) - exclusive
        is_listed = any(entry.member in members for entry in ownership.memory.get_published(key))
        # Remove this owner's entries for the shared records only once the status has the records' IDs. If the other
        # owners remove their entries at the same time, only the status still shows that this RecordSet must delete the
        # records.
        is_in_status = all(record.id in ownership.saved[plan.key].ids for record in shared)
        if is_in_status:
            self.left[plan.key] = members
        return plan.block(CHECKING_OWNERS) if is_listed else plan

    def _removes_name(self, item: Item) -> bool:
        """Return whether a terminating item is an ordinary deletion, after which nothing replaces its records.

        Return False if the item is disabled or no longer allowed, as after an eviction. Also return False if another
        item has the same name, and the same type or the other address family.
        """
        successors = (item.name_and_type, (item.name, OTHER_FAMILY.get(item.source.type)))
        return (
            item.source.allowed and not item.source.disabled and self.ownership.live_items.keys().isdisjoint(successors)
        )

    def _check_change(self, plan: Plan) -> Plan:
        ownership, item = self.ownership, plan.item
        if plan.change is None:
            return plan
        existing, desired = merge(ownership.units(item.name_and_type, plan.owned)), ownership.desired_members(item)
        if item.is_omitted:
            desired = frozenset()
        if existing - desired and (doubt := ownership.view.find_doubt(item.name_and_type)):
            return self._wait_for_doubt(plan, doubt)
        policy = ownership.policy_of(item)
        # An edit of this owner's records is blocked only by owners that still need the current values. An adoption that
        # would change the records is blocked by any other owner that lists them, because shared records must be adopted
        # as they are.
        owners = policy.owners_of(existing) if plan.adopts else policy.find_opponents(existing, desired)
        if not owners:
            return plan
        if plan.adopts:
            return self._wait(plan, self._describe_other_owners(item, existing), Cause.OTHER_OWNER)
        self.opposed.add(plan.key)
        message = f"{format_owners(owners)} must make the same change to {_describe(item)}, or release it."
        return self._wait(plan, f"{SHARED_RECORDS}: {message}", Cause.SHARED)

    def _check_creation(self, plan: Plan) -> Plan:
        ownership, item = self.ownership, plan.item
        if ownership.is_in_status(item):
            return plan
        # Block the creation if another owner has an entry for one of the new values, although no record exists. That
        # owner may be about to create the record, or someone may have deleted it by hand. Adding an equal entry would
        # make the two owners share the record without an adoption. If both entries exist already, proceed, and let the
        # service decide which owner creates the record.
        policy = ownership.policy_of(item)
        unlisted = ownership.desired_members(item) - {entry.member for entry in policy.own}
        if policy.owners_of(unlisted):
            return self._wait(plan, self._describe_other_owners(item, unlisted), Cause.OTHER_OWNER)
        return plan

    def _explain_conflict(self, plan: Plan) -> Plan:
        """Improve the message of a plan that is blocked by existing records, if ownership entries explain the conflict.

        The new message names the other owner of the records, or says why their ownership is ambiguous.
        """
        ownership, key = self.ownership, plan.item.name_and_type
        units, policy = ownership.unlisted_units(plan, plan.foreign), ownership.policy(key)
        if policy.owners_of(merge(units)):
            return self._wait(plan, self._describe_other_owners(plan.item, merge(units)), Cause.OTHER_OWNER)
        if doubt := ownership.view.find_doubt(key):
            return self._wait_for_doubt(plan, doubt)
        return plan

    def _describe_other_owners(self, item: Item, members: Members) -> str:
        owners = format_owners(self.ownership.policy(item.name_and_type).owners_of(members))
        return (
            f"{_describe(item)} belongs to {owners}, which must release it first. "
            "To share it, declare the same values and TTL, and set spec.adoption. "
            "If this installation replaces that owner, give the ZoneClass its ownerID."
        )

    def _wait_for_doubt(self, plan: Plan, doubt: str) -> Plan:
        problem = f"ownership of {_describe(plan.item)} is ambiguous: {doubt}"
        message = f"{TRACKING_BLOCKED}, because {problem}. Run `dns-api ownership verify`."
        return self._wait(plan, message, Cause.TRACKING_BLOCKED)

    def _wait(self, plan: Plan, message: str, cause: Cause | None = None) -> Plan:
        self.awaits_others.add(plan.key)
        return plan.block(condition_false(Reason.PROVIDER_CONFLICT, message, cause))


def _describe(item: Item) -> str:
    return f"{item.source.type} {item.name}"
