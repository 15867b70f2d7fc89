"""The check of plans against the ownership entries, without I/O."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Final

from controllers.api.condition import Cause, Reason, condition_false
from controllers.api.ownership import SHARED_RECORDS, TRACKING_BLOCKED
from controllers.api.replacement import find_replacements
from controllers.providers.shared.lifecycle.model import Item, RemoteRecord
from controllers.providers.shared.lifecycle.ownership.claims import OTHER_FAMILY, Claims, key_of, merge
from controllers.providers.shared.lifecycle.ownership.snapshot import describe_competing_histories
from controllers.providers.shared.lifecycle.peers import (
    find_peer_conflict,
)
from controllers.providers.shared.lifecycle.plan import Plan
from controllers.providers.shared.lifecycle.state import RecordSetState
from controllers.providers.shared.ownership import RESERVED_NAME, ownership_error_condition
from kube.objects import ObjectKey
from ownership.entry import Entry
from ownership.errors import FormatError
from ownership.naming import is_ownership_name
from ownership.policy import ANY_TENANT, Claimant, Members, format_owners
from ownership.view import RecordKey
from zonemodel.hostname import hostnames_of, is_challenge
from zonemodel.name import Fqdn, relative_to

Replan = Callable[[Mapping[ObjectKey, tuple[str, ...]], frozenset[str]], list[Plan]]
"""Computes all plans again, given additional record IDs that some RecordSets own, and the IDs that deletions leave."""

CHECKING_OWNERS: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING, "Checking whether another owner shares the records."
)
_ANOTHER_TENANT: Final = (
    "has records that this installation published for another namespace, or for none. Only that namespace gets them "
    "back, or one that adopts them. If it is gone, the Zone's owner can remove the orphaned records."
)
_CONFLICT_REASONS: Final = (Reason.PROVIDER_CONFLICT, Reason.EXTERNAL_RESOURCE_MISMATCH)


def depends_on_ownership(plan: Plan) -> bool:
    return plan.change is not None or plan.adopts or bool(plan.foreign)


def block_reserved_name(plan: Plan, zone: Fqdn) -> Plan:
    """Stop a RecordSet from forging or taking over ownership records."""
    if depends_on_ownership(plan) and not plan.item.deleting and is_ownership_name(plan.item.name, zone):
        return replace(plan.block(RESERVED_NAME), foreign=())
    return plan


def leave_to_twin(claims: Claims, plans: Sequence[Plan]) -> list[Plan]:
    """Finish deletions without their records, which a second cluster with this owner ID may still declare.

    The records become orphans, so nothing deletes them later without a confirmation. An eviction still applies, and so
    does a deletion that only changes how a name resolves.
    """
    sources = [item.source for item in claims.items]
    retyped = {key for each in find_replacements(sources, claims.codec.abilities.types_conflict) for key in each.old}

    def removes_name(item: Item) -> bool:
        is_evicted = not item.source.allowed
        has_other_family = (item.name, OTHER_FAMILY.get(item.source.type)) in claims.live_items
        return item.deleting and not (is_evicted or item.source.disabled or item.key in retyped or has_other_family)

    return [
        Plan(plan.item, RecordSetState(), foreign=plan.owned) if plan.change and removes_name(plan.item) else plan
        for plan in plans
    ]


@dataclass(frozen=True)
class Review:
    """The verdicts of one sync.

    Attributes:
        left: For each deletion, the values that it leaves to other owners. This owner's entries for them must go.
        opposed: The RecordSets whose change waits for another owner.
        awaits_others: The RecordSets that are blocked until another owner or an operator acts.
    """

    claims: Claims
    left: dict[ObjectKey, Members] = field(default_factory=dict)
    opposed: set[ObjectKey] = field(default_factory=set)
    awaits_others: set[ObjectKey] = field(default_factory=set)
    _retyped: set[ObjectKey] = field(default_factory=set)

    def check(self, plans: list[Plan], replan: Replan) -> list[Plan]:
        """Recover the records that this owner lists, and block the plans that would harm another owner or tenant."""
        if competing := describe_competing_histories(self.claims.view):
            message = f"{TRACKING_BLOCKED}, because {competing}"
            return [
                self._wait(plan, message, Cause.TRACKING_BLOCKED) if depends_on_ownership(plan) else plan
                for plan in plans
            ]
        recovered = self._find_recovered(plans)
        if recovered:
            plans = replan(recovered, frozenset())
        self._retyped.update(self._find_retyped(plans))
        shared = {plan.key: records for plan in plans if (records := self._find_shared(plan))}
        if shared:
            kept_ids = frozenset(record.id for records in shared.values() for record in records)
            plans = replan(recovered, kept_ids)
            # A RecordSet that replaces a terminating one takes over its share.
            if inherited := self._find_recovered(plans):
                plans = replan(recovered | inherited, kept_ids)
        return [self._check_plan(plan, shared.get(plan.key, ())) for plan in plans]

    def name_other_owners(self, plan: Plan) -> Plan:
        """Add the name's other owners to a conflict that the planner found, such as one with a CNAME record."""
        if plan.blocked is None or plan.blocked.reason not in _CONFLICT_REASONS or plan.key in self.awaits_others:
            return plan
        owners = self.claims.view.other_owners_at(plan.item.name)
        if not owners:
            return plan
        message = f"{plan.blocked.message} The name has records of {format_owners(owners)}."
        return plan.block(replace(plan.blocked, message=message))

    # Recovery

    def _find_recovered(self, plans: Sequence[Plan]) -> dict[ObjectKey, tuple[str, ...]]:
        """Return the IDs of records that this owner's entries assign to a RecordSet, although its status does not."""
        return {plan.key: ids for plan in plans if (ids := self._recover(plan))}

    def _recover(self, plan: Plan) -> tuple[str, ...]:
        claims, item = self.claims, plan.item
        if item.deleting and key_of(item) in claims.live_items:
            return ()  # The records are the concern of the RecordSet that remains.
        # Records that are ours already need no adoption, which could not ask another owner to change them.
        adopted = [record for record in plan.owned if plan.adopts and record.id not in plan.state.ids]
        records = [*plan.foreign, *adopted] or self._find_obstructing_peers(plan)
        if not records:
            return ()
        recovered = claims.policy(key_of(item)).find_own(claims.unlisted_units(plan, records), claims.claimant(item))
        # A deletion takes what is ours and leaves the rest. Otherwise, another writer's records must not be mixed with ours.
        return recovered if item.deleting or len(recovered) == len(records) else ()

    def _find_obstructing_peers(self, plan: Plan) -> list[RemoteRecord]:
        """Return the members of a routing policy that keep the RecordSet from being written.

        Other members are left alone even if they are ours, because their sources may not have been applied yet.
        """
        item, codec = plan.item, self.claims.codec
        if plan.blocked is None or plan.blocked.reason is not Reason.PROVIDER_CONFLICT or item.deleting:
            return []
        unowned = [record for record in self.claims.records(key_of(item)) if record.id not in plan.state.ids]
        if find_peer_conflict(codec, item, unowned, is_joining=not plan.owned) is None:
            return []
        return unowned

    # Checks

    def _find_retyped(self, plans: Sequence[Plan]) -> set[ObjectKey]:
        """Return the deletions that make way for another type. They change a name, and do not withdraw from it."""
        sources = [plan.item.source for plan in plans]
        replaced = {
            key for each in find_replacements(sources, self.claims.codec.abilities.types_conflict) for key in each.old
        }
        return {plan.key for plan in plans if plan.key in replaced and key_of(plan.item) not in self.claims.live_items}

    def _find_shared(self, plan: Plan) -> list[RemoteRecord]:
        """Return the records of a deletion that stay for other owners."""
        if not plan.item.deleting or plan.change is None or plan.key in self._retyped:
            return []
        units = self.claims.units(key_of(plan.item), plan.owned)
        shared_ids = self.claims.policy_of(plan.item).find_shared(units)
        return [record for record in plan.owned if record.id in shared_ids]

    def _check_plan(self, plan: Plan, shared: Sequence[RemoteRecord]) -> Plan:
        plan = block_reserved_name(plan, self.claims.view.state.zone)
        try:
            if plan.key in self._retyped:
                return self._check_change(plan)
            if plan.item.deleting:
                return self._check_deletion(plan, shared)
            if plan.foreign:
                return self._explain_conflict(plan)
            if not depends_on_ownership(plan):
                return plan
            if plan.adopts and (unreadable := self._describe_unreadable()):
                message = f"{TRACKING_BLOCKED}, because the records may be another owner's: {unreadable}."
                return self._wait(plan, message, Cause.TRACKING_BLOCKED)
            return self._check_change(plan) if plan.owned else self._check_creation(plan)
        except FormatError as error:
            return plan.block(ownership_error_condition(error))

    def _check_deletion(self, plan: Plan, shared: Sequence[RemoteRecord]) -> Plan:
        claims, key = self.claims, key_of(plan.item)
        if plan.change is not None and (doubt := claims.view.find_doubt(key)):
            return self._wait_for_doubt(plan, doubt)
        if not shared or key in claims.live_items:
            return plan
        members = merge(claims.units(key, shared))
        is_listed = any(entry.member in members for entry in claims.memory.get_published(key))
        # If all other owners withdraw too, only the status can show afterwards that the records are ours to delete.
        is_in_status = all(record.id in claims.saved[plan.key].ids for record in shared)
        if is_in_status:
            self.left[plan.key] = members
        return plan.block(CHECKING_OWNERS) if is_listed else plan

    def _check_change(self, plan: Plan) -> Plan:
        claims, item = self.claims, plan.item
        if plan.change is None:
            return plan
        existing, desired = merge(claims.units(key_of(item), plan.owned)), claims.desired_members(item)
        if item.is_omitted:
            desired = frozenset()
        if existing - desired and (doubt := claims.view.find_doubt(key_of(item))):
            return self._wait_for_doubt(plan, doubt)
        policy = claims.policy_of(item)
        # Only an owner that has the records can ask for their change. An adoption must take them as they are.
        owners = policy.owners_of(existing) if plan.adopts else policy.find_opponents(existing, desired)
        if not owners:
            return plan
        if plan.adopts:
            return self._wait(plan, self._describe_other_owners(item, existing))
        self.opposed.add(plan.key)
        message = f"{format_owners(owners)} must make the same change to {_describe(item)}, or release it."
        return self._wait(plan, f"{SHARED_RECORDS}: {message}", Cause.SHARED)

    def _check_creation(self, plan: Plan) -> Plan:
        claims, item = self.claims, plan.item
        if claims.is_in_status(item):
            return plan
        if self._is_reserved_for_another_tenant(item):
            return self._wait(plan, f"{item.name} {_ANOTHER_TENANT}")
        # Another owner's entry can precede its record, or outlast one that was deleted by hand. With an equal entry of
        # ours, the two would share the record. If both entries exist already, the service decides who creates it.
        policy = claims.policy_of(item)
        unlisted = claims.desired_members(item) - {entry.member for entry in policy.own}
        if policy.owners_of(unlisted):
            return self._wait(plan, self._describe_other_owners(item, unlisted))
        return plan

    def _explain_conflict(self, plan: Plan) -> Plan:
        """Name the owner of the records that the RecordSet could not recover, if an entry lists them."""
        claims, key = self.claims, key_of(plan.item)
        units, policy = claims.unlisted_units(plan, plan.foreign), claims.policy(key)
        if policy.owners_of(merge(units)):
            return self._wait(plan, self._describe_other_owners(plan.item, merge(units)))
        if len(policy.find_own(units, ANY_TENANT)) == len(plan.foreign):
            return self._wait(plan, f"{plan.item.name} {_ANOTHER_TENANT}")
        if doubt := claims.view.find_doubt(key):
            return self._wait_for_doubt(plan, doubt)
        return plan

    def _is_reserved_for_another_tenant(self, item: Item) -> bool:
        """Return whether the item would take a hostname whose tenant has not returned from a rebuild yet.

        The core gives a hostname to the first namespace that publishes any of its types.
        """
        claims, key = self.claims, key_of(item)
        claimant = claims.claimant(item)
        # A grant that lists a challenge lets the namespace answer it for the hostname's holder.
        if claimant.adopts or (claimant.may_adopt and is_challenge(item.source.name)):
            return False
        hostnames = hostnames_of(item.source.name, item.source.type)
        unheld = [each for each in hostnames if (item.source.tenant, each) not in self._held_hostnames]
        entries = (entry for hostname in unheld for entry in self._undeclared_by_hostname.get(hostname, ()))
        others = [entry for entry in entries if (entry.fqdn, entry.record_type) != key]
        # A creation finds records of its own name and type if it joins their routing policy.
        if claims.records(key):
            others += self._find_undeclared(key)
        return not all(map(claimant.is_entitled_to, others))

    @cached_property
    def _held_hostnames(self) -> set[tuple[str, str]]:
        """Each tenant with the relative hostnames at which the status lists its records."""
        held = (item.source for item in self.claims.items if self.claims.is_in_status(item))
        return {
            (source.tenant, hostname)
            for source in held
            if not is_challenge(source.name)
            for hostname in hostnames_of(source.name, source.type)
        }

    @cached_property
    def _undeclared_by_hostname(self) -> Mapping[str, list[Entry]]:
        """The undeclared entries, by the relative hostname that their records control."""
        by_hostname: dict[str, list[Entry]] = {}
        for key in self.claims.memory.list_keys():
            name = relative_to(key[0], self.claims.view.state.zone)
            if name is None or is_challenge(name):
                continue
            for hostname in hostnames_of(name, key[1]):
                by_hostname.setdefault(hostname, []).extend(self._find_undeclared(key))
        return by_hostname

    def _find_undeclared(self, key: RecordKey) -> list[Entry]:
        """Return the entries of a record set that no item is entitled to."""
        entries, claimants = self.claims.memory.get_entries(key), self._claimants.get(key, ())
        return [entry for entry in entries if not any(each.is_entitled_to(entry) for each in claimants)]

    @cached_property
    def _claimants(self) -> Mapping[RecordKey, list[Claimant]]:
        claimants: dict[RecordKey, list[Claimant]] = {}
        for item in self.claims.items:
            claimants.setdefault(key_of(item), []).append(self.claims.claimant(item))
        return claimants

    # Conditions

    def _describe_unreadable(self) -> str:
        view = self.claims.view
        return "; ".join(str(each) for each in view.state.ambiguities if not each.is_repairable_by(view.owner_id))

    def _describe_other_owners(self, item: Item, members: Members) -> str:
        owners = format_owners(self.claims.policy(key_of(item)).owners_of(members))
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
