"""Applies the ownership policy to Route 53 plans and publishes ownership entries before record sets are written."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final

from controllers.api.condition import ConditionResult
from controllers.providers.route53.client import Route53Api
from controllers.providers.route53.codec import (
    Alias,
    Change,
    ChangeAction,
    ObservedRecords,
    RecordKey,
    RecordValues,
    Route53Record,
    value_to_member,
)
from controllers.providers.route53.errors import Route53Error, ServiceUnavailableError
from controllers.providers.route53.ownership_backend import OWNERSHIP_KEY, ListingBackend, Route53Backend
from controllers.providers.route53.zoneunit.plan import NOT_OWNED, ItemAction, ItemPlan
from controllers.providers.route53.zoneunit.state import RecordSetState
from controllers.providers.shared.ownership import (
    RESERVED_NAME,
    decision_condition,
    ownership_error_condition,
)
from kube.objects import ObjectKey
from ownership.entry import Entry
from ownership.errors import AmbiguousError, FormatError, OwnershipError, RejectedError, SnapshotTooLargeError
from ownership.member import Member, MemberType
from ownership.naming import Layout, OwnerID, is_ownership_name, owner_hash, owner_state_name, state_hash
from ownership.policy import ALLOW, Decision, EntryDiff, Members, Outcome, RecordSetPolicy
from ownership.publish import Publisher
from ownership.view import ZoneOwnership, read_ownership
from zonemodel.name import Fqdn

ItemPlans = dict[ObjectKey, ItemPlan]
Replan = Callable[[Mapping[ObjectKey, RecordSetState]], ItemPlans]
"""Recomputes the plans with additional owned record sets."""

_PERMANENT_ERRORS: Final = (RejectedError, AmbiguousError, SnapshotTooLargeError, FormatError)
_APEX_TYPES: Final = frozenset({"NS", "SOA"})
_IN_SYNC_ACTIONS: Final = frozenset({ItemAction.NOOP, ItemAction.ADOPT})


@dataclass(frozen=True, slots=True)
class EntryChanges:
    """Ownership entries to add and remove, by RecordSet."""

    added: Mapping[ObjectKey, frozenset[Entry]] = field(default_factory=dict)
    removed: Mapping[ObjectKey, frozenset[Entry]] = field(default_factory=dict)
    errors: Mapping[ObjectKey, FormatError] = field(default_factory=dict)
    """RecordSets that the ownership format cannot represent."""
    needs_split: bool = False

    def __bool__(self) -> bool:
        return bool(self.added or self.removed or self.needs_split)


@dataclass(slots=True)
class OwnershipRegistry:
    """One owner's view of a hosted zone's ownership records during one reconcile."""

    client: Route53Api
    zone_id: str
    zone: Fqdn
    owner: OwnerID
    desired_keys: Collection[RecordKey]
    error: OwnershipError | None = None
    blocked: bool = False
    """Whether ambiguous ownership blocks a change."""
    _backend: Route53Backend | None = None
    _view: ZoneOwnership | None = None

    @property
    def failure(self) -> Route53Error | None:
        """The ownership error, if it is transient."""
        if self.error is None or isinstance(self.error, _PERMANENT_ERRORS):
            return None
        return ServiceUnavailableError(str(self.error))

    @property
    def needs_intervention(self) -> bool:
        """Whether an operator must fix the zone before a retry can succeed."""
        return self.blocked or isinstance(self.error, _PERMANENT_ERRORS)

    async def evaluate(self, plans: ItemPlans, observed: ObservedRecords, replan: Replan) -> ItemPlans:
        """Update plans to recover owned record sets, report other owners and block unsafe deletions."""
        plans = self._block_reserved(plans)
        self._backend = Route53Backend(self.client, self.zone_id, self.zone, observed)
        view = await read_ownership(ListingBackend(self.zone, observed), self.owner)
        entries = self._plan_entries(plans, plans, view)
        if entries or any(map(_needs_ownership_check, plans.values())):
            try:
                view = await read_ownership(self._backend, self.owner)
            except OwnershipError as error:
                self.error = error
                condition = ownership_error_condition(error)
                return {
                    key: _block(each, condition)
                    if _needs_ownership_check(each) or (key in entries.removed and each.action is ItemAction.DELETED)
                    else each
                    for key, each in plans.items()
                }
        self._view = view
        recoverable = {
            key: RecordSetState(self.zone_id, each.item.record_key)
            for key, each in plans.items()
            if _is_foreign(each) and self._decide(each, observed, view).outcome is Outcome.RECOVER
        }
        if recoverable:
            plans = self._block_reserved(replan(recoverable))
        return {key: self._evaluate_plan(each, observed, view) for key, each in plans.items()}

    def plan_entries(self, plans: ItemPlans, queued: Collection[ObjectKey]) -> EntryChanges:
        """Return the ownership changes required by queued writes and completed deletions."""
        return self._plan_entries(plans, queued, self._view) if self._view is not None else EntryChanges()

    async def publish(self, entries: EntryChanges) -> ConditionResult | None:
        """Publish ownership changes. Return a condition on failure, otherwise None."""
        assert self._backend is not None, "evaluate() must be called before publish()"
        added = frozenset[Entry]().union(*entries.added.values())
        removed = frozenset[Entry]().union(*entries.removed.values())
        try:
            await Publisher(self._backend, self.owner).update(added, removed)
        except OwnershipError as error:
            self.error = error
            return ownership_error_condition(error)
        return None

    def _plan_entries(self, plans: ItemPlans, queued: Collection[ObjectKey], view: ZoneOwnership) -> EntryChanges:
        added, removed, errors = {}, {}, {}
        for key, plan in plans.items():
            try:
                to_add, to_remove = self._diff_entries(plan, view, is_queued=key in queued)
            except FormatError as error:
                errors[key] = error
                continue
            if to_add:
                added[key] = to_add
            if to_remove:
                removed[key] = to_remove
        return EntryChanges(added, removed, errors, view.state.needs_split(self.owner))

    def _policy(self, plan: ItemPlan, view: ZoneOwnership) -> RecordSetPolicy:
        key, deleting = plan.item.record_key, plan.item.source.deletion_requested
        return RecordSetPolicy(view, Fqdn(key.name), MemberType(key.type), deleting, key in self.desired_keys)

    def _diff_entries(self, plan: ItemPlan, view: ZoneOwnership, *, is_queued: bool) -> EntryDiff:
        policy = self._policy(plan, view)
        if plan.action is ItemAction.DELETED:
            return policy.release_entries()
        in_sync = plan.action in _IN_SYNC_ACTIONS
        if in_sync or (is_queued and plan.changes and not policy.deleting):
            return policy.diff_entries(_desired_members(plan), in_sync=in_sync)
        return EntryDiff()

    def _block_reserved(self, plans: ItemPlans) -> ItemPlans:
        """Block plans that write or adopt a name reserved for ownership records."""
        return {
            key: _block(each, RESERVED_NAME)
            if (each.changes or each.action is ItemAction.ADOPT)
            and not each.item.source.deletion_requested
            and is_ownership_name(Fqdn(each.item.record_key.name), self.zone)
            else each
            for key, each in plans.items()
        }

    def _decide(self, plan: ItemPlan, observed: ObservedRecords, view: ZoneOwnership) -> Decision:
        records = observed.get(plan.item.record_key, ())
        if len(records) != 1 or not _needs_ownership_check(plan):
            return ALLOW
        policy, existing = self._policy(plan, view), _members(records[0])
        if _is_foreign(plan):
            return policy.check_untracked({policy.name: existing})
        return policy.check_removal(existing - _desired_members(plan))

    def _evaluate_plan(self, plan: ItemPlan, observed: ObservedRecords, view: ZoneOwnership) -> ItemPlan:
        decision = self._decide(plan, observed, view)
        self.blocked |= decision.outcome is Outcome.FREEZE
        condition = decision_condition(decision)
        return plan if condition is None else _block(plan, condition)


async def delete_ownership_records(client: Route53Api, zone_id: str, zone: Fqdn, owner: OwnerID) -> None:
    """Delete an owner's ownership records if only they and the apex NS and SOA remain. Raises Route53Error."""
    observed = await client.list_records(zone_id)
    # Manifests go first, so an interruption leaves none whose pages are missing.
    own = sorted(_ownership_keys(zone, owner, observed), key=lambda key: state_hash(Fqdn(key.name), zone) is None)
    if any(key not in own and not (key.name == zone and key.type in _APEX_TYPES) for key in observed):
        return
    for key in own:
        await client.submit_batch(zone_id, [Change(ChangeAction.DELETE, each, OWNERSHIP_KEY) for each in observed[key]])


def _ownership_keys(zone: Fqdn, owner: OwnerID, observed: Iterable[RecordKey]) -> Iterable[RecordKey]:
    states = {owner_state_name(zone, owner, layout) for layout in Layout}
    pages = tuple(f"{layout.page_label}.{owner_hash(owner)}." for layout in Layout)
    for key in observed:
        if key.type == "TXT" and (key.name in states or (key.name.startswith(pages) and key.name.endswith(f".{zone}"))):
            yield key


def _needs_ownership_check(plan: ItemPlan) -> bool:
    return bool(plan.changes) or _is_foreign(plan)


def _is_foreign(plan: ItemPlan) -> bool:
    return plan.condition is NOT_OWNED or plan.retained


def _members(record: Route53Record) -> Members:
    match record.content:
        case Alias(dns_name):
            return {Member(MemberType.CNAME, dns_name).identity}
        case RecordValues(_, values):
            return {value_to_member(record.key.type, each) for each in values}
    return {None}


def _desired_members(plan: ItemPlan) -> set[Member]:
    if plan.item.record is None or plan.item.source.deletion_requested:
        return set()
    return {each for each in _members(plan.item.record) if each is not None}


def _block(plan: ItemPlan, condition: ConditionResult) -> ItemPlan:
    return ItemPlan(plan.item, ItemAction.SKIP, plan.current_state, condition=condition)
