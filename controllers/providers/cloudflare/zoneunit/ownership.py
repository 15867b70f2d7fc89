"""Ownership in a zone that several programs write to: what the zone itself tells of who owns which records.

Owns the judgement on plans by it, and the order of claims: they stand in the zone before the first write and go after the last deletion.
A zone whose claims cannot be told freezes deletions; it never freezes reads, and without this nothing here is asked.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace

from controllers.api.condition import ConditionResult
from controllers.providers.cloudflare.client import CloudflareClient
from controllers.providers.cloudflare.codec import (
    Change,
    CloudflareRecord,
    CloudflareZone,
    member_to_value,
)
from controllers.providers.cloudflare.contract import Parameters
from controllers.providers.cloudflare.ownership_backend import CloudflareBackend
from controllers.providers.cloudflare.zoneunit.plan import ItemPlan, ObservedRecords, block_plan
from controllers.providers.shared.ownership import (
    RESERVED_NAME,
    deletion_blocked_condition,
    deletion_frozen_condition,
    foreign_owner_condition,
    ownership_error_condition,
)
from ownership.backends.protocol import Backend
from ownership.entry import Entry, build_entries
from ownership.errors import FormatError, OwnershipError
from ownership.member import Member, MemberType
from ownership.naming import OwnerID, is_ownership_name, quote
from ownership.publish import Publisher
from ownership.view import OwnerKind, RecordSetOwnership, ZoneOwnership, read_ownership
from zonemodel.name import Fqdn
from zonemodel.records import RecordType

Replan = Callable[[ItemPlan, tuple[str, ...]], ItemPlan]
"""Returns the plan of an item that has further records, given by their identifiers."""

DesiredKeys = set[tuple[str, RecordType]]


@dataclass(slots=True)
class OwnershipRegistry:
    """One look at one zone as one owner."""

    backend: Backend
    owner: OwnerID
    failure: OwnershipError | None = None
    _view: ZoneOwnership | None = None

    async def evaluate(self, plans: Sequence[ItemPlan], observed: ObservedRecords, replan: Replan) -> list[ItemPlan]:
        """Return the plans with our lost records taken back, those of others named, and deletions frozen where need be."""
        try:
            self._view = await read_ownership(self.backend, self.owner)
        except OwnershipError as error:
            self.failure = error
            return [_block_on_error(self._block_reserved(plan), error) for plan in plans]
        desired_keys = _desired_keys(plans)
        evaluated = (self._evaluate_plan(plan, observed, replan, self._view, desired_keys) for plan in plans)
        return [self._block_reserved(plan) for plan in evaluated]

    async def publish(self, plans: Sequence[ItemPlan]) -> list[ItemPlan]:
        """Have the claims of these plans stand in the zone; returns those that may go on as they are, and the others held."""
        view = self._view
        if view is None:
            return list(plans)
        results, added, removed = [], set[Entry](), set[Entry]()
        desired_keys = _desired_keys(plans)
        for plan in plans:
            try:
                to_add, to_remove = _diff_entries(plan, view)
            except FormatError as error:
                results.append(_block_on_error(plan, error))
                continue
            added |= to_add
            if not plan.deleted or (plan.item.name, plan.item.source.type) not in desired_keys:
                removed |= to_remove
            results.append(plan)
        removed -= added
        if not added and not removed:
            return results
        try:
            await Publisher(self.backend, self.owner).update(added, removed)
        except OwnershipError as error:
            self.failure = error
            return [_block_on_error(plan, error) for plan in results]
        return results

    async def check_zone_deletion(self) -> ConditionResult | None:
        """Return why the zone has to stay for the sake of others, None when it need not."""
        try:
            view = await read_ownership(self.backend, self.owner)
        except OwnershipError as error:
            return ownership_error_condition(error)
        owners = ", ".join(map(quote, view.other_owners()))
        return deletion_frozen_condition(view) or (
            deletion_blocked_condition(f"it holds records that {owners} claims") if owners else None
        )

    def _block_reserved(self, plan: ItemPlan) -> ItemPlan:
        """Return the plan, without what it writes or adopts where the zone tells who owns what."""
        writes = (plan.change or plan.adopted) and not plan.item.source.deletion_requested
        return (
            block_plan(plan, RESERVED_NAME) if writes and is_ownership_name(plan.item.name, self.backend.zone) else plan
        )

    def _evaluate_plan(
        self, plan: ItemPlan, observed: ObservedRecords, replan: Replan, view: ZoneOwnership, desired_keys: DesiredKeys
    ) -> ItemPlan:
        item = plan.item
        ownership = view.lookup(item.name, MemberType(item.source.type.value))
        if plan.foreign_ids:
            if ownership.owner_kind is OwnerKind.SELF and _are_owned(plan.foreign_ids, observed, ownership.members):
                plan = replan(plan, plan.foreign_ids)
            else:
                description = f"{item.source.type} {item.name}"
                condition = (
                    foreign_owner_condition(description, ownership, plan.condition)
                    if plan.condition is not None
                    else None
                )
                return replace(plan, condition=condition)
        elif plan.deleted and (item.name, item.source.type) not in desired_keys:
            existing = [each for each in observed.at_name(item.name) if each.type == item.source.type]
            recoverable = tuple(each.id for each in existing if _are_owned((each.id,), observed, ownership.members))
            plan = replan(plan, recoverable) if recoverable else plan
        return self._guard_deletions(plan, observed, view, ownership)

    def _guard_deletions(
        self, plan: ItemPlan, observed: ObservedRecords, view: ZoneOwnership, ownership: RecordSetOwnership
    ) -> ItemPlan:
        to_delete = _records_to_delete(plan, observed)
        if not to_delete:
            return plan
        if condition := deletion_frozen_condition(view):
            return _block(plan, condition)
        shared = {member_to_value(each) for each in ownership.foreign_members}
        if ownership.ambiguity or any(shared & set(record.values) for record in to_delete):
            return _block(plan, deletion_blocked_condition(ownership.reason))
        return plan


def create_registry(
    client: CloudflareClient, remote_zone: CloudflareZone, parameters: Parameters | None
) -> OwnershipRegistry | None:
    """Return what asks a zone who owns its records, None where the class does not want it to tell."""
    owner = parameters.ownership.owner if parameters is not None else None
    if owner is None:
        return None
    return OwnershipRegistry(CloudflareBackend(client, remote_zone.id, Fqdn(remote_zone.name)), owner)


def _diff_entries(plan: ItemPlan, view: ZoneOwnership) -> tuple[set[Entry], set[Entry]]:
    """Return the claims to add for a plan and those to take back. Raises FormatError."""
    item = plan.item
    current = view.own_entries(item.name, MemberType(item.source.type.value))
    if plan.deleted:
        return set(), set(current)
    if plan.condition is not None or item.desired is None or item.source.deletion_requested:
        return set(), set()
    desired = build_entries(view.owner_id, item.name, item.source)
    known = {each.marker.member.identity for each in current}
    needed = {each.marker.member.identity for each in desired}
    added = {each for each in desired if each.marker.member.identity not in known}
    removed = set() if plan.change else {each for each in current if each.marker.member.identity not in needed}
    return added, removed


def _desired_keys(plans: Iterable[ItemPlan]) -> DesiredKeys:
    """Return the record sets that some item is to have."""
    return {(each.item.name, each.item.source.type) for each in plans if not each.item.source.deletion_requested}


def _records_to_delete(plan: ItemPlan, observed: ObservedRecords) -> list[CloudflareRecord]:
    """Return the records that a plan deletes, or has say something else."""
    desired = {each.value for each in plan.item.desired.records} if plan.item.desired is not None else set()
    patched = observed.with_ids(each for each, _ in plan.change.patches)
    replaced = [each for each in patched if desired.isdisjoint(each.values)]
    return [*observed.with_ids(plan.change.deletes), *replaced]


def _are_owned(ids: Iterable[str], observed: ObservedRecords, members: Iterable[Member]) -> bool:
    values = {member_to_value(each) for each in members}
    return all(values & set(record.values) for record in observed.with_ids(ids))


def _block_on_error(plan: ItemPlan, error: OwnershipError) -> ItemPlan:
    """Return a plan that would change something, or end, with nothing done."""
    if not plan.change and not plan.deleted:
        return plan
    return replace(_block(plan, ownership_error_condition(error)), deleted=False)


def _block(plan: ItemPlan, condition: ConditionResult) -> ItemPlan:
    return replace(plan, change=Change(), to_create=(), condition=condition)
