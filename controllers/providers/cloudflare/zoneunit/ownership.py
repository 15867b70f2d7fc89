"""Applies the ownership policy to Cloudflare plans and publishes ownership entries before records are written."""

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
    decision_condition,
    ownership_error_condition,
)
from ownership.backends.protocol import Backend
from ownership.entry import Entry
from ownership.errors import FormatError, OwnershipError
from ownership.member import Member, MemberType, members_of
from ownership.naming import OwnerID, is_ownership_name
from ownership.policy import EntryDiff, Members, Outcome, RecordSetPolicy, check_zone_deletion
from ownership.publish import Publisher
from ownership.view import ZoneOwnership, read_ownership
from zonemodel.name import Fqdn
from zonemodel.records import RecordType

Replan = Callable[[ItemPlan, tuple[str, ...]], ItemPlan]
"""Recomputes a plan with additional owned record IDs."""

DesiredKeys = set[tuple[str, RecordType]]


@dataclass(slots=True)
class OwnershipRegistry:
    """One owner's view of a zone's ownership records during one reconcile."""

    backend: Backend
    owner: OwnerID
    needs_requeue: bool = False
    _view: ZoneOwnership | None = None

    async def evaluate(self, plans: Sequence[ItemPlan], observed: ObservedRecords, replan: Replan) -> list[ItemPlan]:
        """Update plans to recover owned records, report other owners and block unsafe deletions."""
        try:
            self._view = await read_ownership(self.backend, self.owner)
        except OwnershipError as error:
            self.needs_requeue = True
            return [_block_on_error(self._block_reserved(plan), error) for plan in plans]
        desired_keys = _desired_keys(plans)
        evaluated = (
            self._evaluate_plan(plan, observed, replan, _policy(plan, self._view, desired_keys)) for plan in plans
        )
        return [self._block_reserved(plan) for plan in evaluated]

    async def publish(self, plans: Sequence[ItemPlan]) -> list[ItemPlan]:
        """Publish ownership entries and return the plans, blocking any whose entries could not be written."""
        view = self._view
        if view is None:
            return list(plans)
        results, added, removed = [], set[Entry](), set[Entry]()
        desired_keys = _desired_keys(plans)
        for plan in plans:
            try:
                to_add, to_remove = _diff_entries(plan, _policy(plan, view, desired_keys))
            except FormatError as error:
                results.append(_block(plan, ownership_error_condition(error)))
                continue
            added |= to_add
            removed |= to_remove
            results.append(plan)
        if not added and not removed and not view.state.needs_split(self.owner):
            return results
        try:
            await Publisher(self.backend, self.owner).update(added, removed)
        except OwnershipError as error:
            self.needs_requeue = True
            return [_block_on_error(plan, error) for plan in results]
        return results

    async def check_zone_deletion(self) -> ConditionResult | None:
        """Return a condition if ownership records block deleting the zone, otherwise None."""
        try:
            view = await read_ownership(self.backend, self.owner)
        except OwnershipError as error:
            return ownership_error_condition(error)
        return decision_condition(check_zone_deletion(view))

    def _block_reserved(self, plan: ItemPlan) -> ItemPlan:
        """Block a plan that writes or adopts a name reserved for ownership records."""
        writes = (plan.change or plan.adopted) and not plan.item.source.deletion_requested
        return (
            block_plan(plan, RESERVED_NAME) if writes and is_ownership_name(plan.item.name, self.backend.zone) else plan
        )

    def _evaluate_plan(
        self, plan: ItemPlan, observed: ObservedRecords, replan: Replan, policy: RecordSetPolicy
    ) -> ItemPlan:
        ownership = policy.view.lookup(policy.name, policy.type)
        untracked = observed.with_ids(plan.foreign_ids)
        if plan.deleted:
            untracked = [each for each in observed.at_name(policy.name) if each.type == policy.type]
        decision = policy.check_untracked({each.id: _match_members([each], ownership.members) for each in untracked})
        if decision.outcome is Outcome.RECOVER:
            plan = replan(plan, decision.recovered)
        if to_delete := _records_to_delete(plan, observed):
            decision = policy.check_removal(_match_members(to_delete, ownership.foreign_members))
        self.needs_requeue |= decision.outcome is Outcome.FREEZE
        condition = decision_condition(decision)
        return plan if condition is None else _block(plan, condition)


def create_registry(
    client: CloudflareClient, remote_zone: CloudflareZone, parameters: Parameters | None
) -> OwnershipRegistry | None:
    """Create a registry, or return None if the ZoneClass disables ownership tracking."""
    owner = parameters.ownership.owner if parameters is not None else None
    if owner is None:
        return None
    return OwnershipRegistry(CloudflareBackend(client, remote_zone.id, Fqdn(remote_zone.name)), owner)


def _policy(plan: ItemPlan, view: ZoneOwnership, desired_keys: DesiredKeys) -> RecordSetPolicy:
    name, source = plan.item.name, plan.item.source
    return RecordSetPolicy(
        view, name, MemberType(source.type), source.deletion_requested, (name, source.type) in desired_keys
    )


def _diff_entries(plan: ItemPlan, policy: RecordSetPolicy) -> EntryDiff:
    if plan.deleted:
        return policy.release_entries()
    if plan.condition is not None or plan.item.desired is None or policy.deleting:
        return EntryDiff()
    return policy.diff_entries(members_of(plan.item.source.type, plan.item.source), in_sync=not plan.change)


def _desired_keys(plans: Iterable[ItemPlan]) -> DesiredKeys:
    return {(each.item.name, each.item.source.type) for each in plans if not each.item.source.deletion_requested}


def _records_to_delete(plan: ItemPlan, observed: ObservedRecords) -> list[CloudflareRecord]:
    """Return the records that a plan deletes or overwrites with another value."""
    desired = {each.value for each in plan.item.desired.records} if plan.item.desired is not None else set()
    patched = observed.with_ids(each for each, _ in plan.change.patches)
    replaced = [each for each in patched if desired.isdisjoint(each.values)]
    return [*observed.with_ids(plan.change.deletes), *replaced]


def _match_members(records: Iterable[CloudflareRecord], candidates: Iterable[Member]) -> Members:
    """Identify each record among the candidates. Records are matched, not converted, because TXT content has several readings."""
    by_value = {member_to_value(each): each for each in candidates}
    return {next((by_value[value] for value in each.values if value in by_value), None) for each in records}


def _block_on_error(plan: ItemPlan, error: OwnershipError) -> ItemPlan:
    """Block a plan if it would change records or complete a deletion."""
    if not plan.change and not plan.deleted:
        return plan
    return _block(plan, ownership_error_condition(error))


def _block(plan: ItemPlan, condition: ConditionResult) -> ItemPlan:
    return replace(plan, change=Change(), to_create=(), condition=condition, deleted=False)
