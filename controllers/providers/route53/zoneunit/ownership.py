"""Record sets as claims to their records, and what an owner's claims say of a record set.

Pure. An alias has no records of its own: it is claimed as the name that it points to, with a word on its type, so that those of A and of
AAAA are told apart. Never reads a zone.

Ownership in a hosted zone that several programs write to: what the zone itself tells of who owns which record sets.

Owns the judgement on decisions by it, and the order of claims: they stand in the zone before the first write and go after the last
deletion. A zone whose claims cannot be told freezes deletions; it never freezes reads. Without ownership nothing here is asked.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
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
    deletion_blocked_condition,
    deletion_frozen_condition,
    foreign_owner_condition,
    ownership_error_condition,
)
from kube.objects import ObjectKey
from ownership.entry import Entry, build_entry
from ownership.errors import AmbiguousError, FormatError, OwnershipError, RejectedError, SnapshotTooLargeError
from ownership.member import Member, MemberType
from ownership.naming import PAGE_LABEL, OwnerID, is_ownership_name, owner_hash, owner_state_name, quote
from ownership.publish import Publisher
from ownership.view import OwnerKind, RecordSetOwnership, ZoneOwnership, read_ownership
from zonemodel.name import Fqdn

ALIAS_METADATA_KEY: Final = "route53-alias"
"""Name of the metadata that tells the type of an alias."""

EntryKey = tuple[Member, str]
"""A record in its canonical spelling and, where it stands for an alias, the type of that."""


def record_members(record: Route53Record) -> frozenset[Member] | None:
    """Return the records of a record set; None when it holds something that no claim can be about."""
    match record.content:
        case Alias(dns_name):
            return frozenset({Member(MemberType.CNAME, dns_name).identity})
        case RecordValues(_, values):
            members = [value_to_member(record.key.type, each) for each in values]
            known = [each for each in members if each is not None]
            return frozenset(known) if len(known) == len(members) else None
    return None


def record_entry_keys(record: Route53Record) -> frozenset[EntryKey]:
    """Return what there is to claim of a record set that is to be written."""
    alias = record.key.type if isinstance(record.content, Alias) else ""
    return frozenset((member, alias) for member in record_members(record) or ())


def entry_key(entry: Entry) -> EntryKey:
    """Return what an entry claims."""
    return entry.marker.member.identity, dict(entry.marker.metadata).get(ALIAS_METADATA_KEY, "")


def build_entries(owner: OwnerID, name: Fqdn, desired: Iterable[EntryKey]) -> frozenset[Entry]:
    """Return the claims to some records of a name. Raises FormatError for what the format cannot carry."""
    return frozenset(
        build_entry(owner, name, member, {ALIAS_METADATA_KEY: alias} if alias else None) for member, alias in desired
    )


def owned_entries(zone: ZoneOwnership, key: RecordKey) -> tuple[Entry, ...]:
    """Return the owner's own claims to a record set of that name and type, an alias or not."""
    return tuple(_iter_owned_entries(zone, key))


def get_ownership(zone: ZoneOwnership, record: Route53Record) -> RecordSetOwnership:
    """Return who owns a record set that is there."""
    kind = MemberType.CNAME if isinstance(record.content, Alias) else MemberType(record.key.type)
    return zone.lookup(Fqdn(record.key.name), kind)


def _iter_owned_entries(zone: ZoneOwnership, key: RecordKey) -> Iterator[Entry]:
    name = Fqdn(key.name)
    for entry in zone.own_entries(name, MemberType.CNAME):
        if dict(entry.marker.metadata).get(ALIAS_METADATA_KEY, MemberType.CNAME) == key.type:
            yield entry
    if key.type != MemberType.CNAME:
        yield from zone.own_entries(name, MemberType(key.type))


ItemPlans = dict[ObjectKey, ItemPlan]
Replan = Callable[[Mapping[ObjectKey, RecordSetState]], ItemPlans]
"""Returns the decisions with further marks in force."""

_PERMANENT_ERRORS: Final = (RejectedError, AmbiguousError, SnapshotTooLargeError, FormatError)
_APEX_TYPES: Final = frozenset({"NS", "SOA"})
_IN_SYNC_ACTIONS: Final = frozenset({ItemAction.NOOP, ItemAction.ADOPT})


@dataclass(frozen=True, slots=True)
class EntryChanges:
    """What is to be said in the zone, by the item that it is said for."""

    added: Mapping[ObjectKey, frozenset[Entry]] = field(default_factory=dict)
    removed: Mapping[ObjectKey, frozenset[Entry]] = field(default_factory=dict)
    errors: Mapping[ObjectKey, FormatError] = field(default_factory=dict)
    """Items that cannot be claimed at all."""

    def __bool__(self) -> bool:
        return bool(self.added or self.removed)


@dataclass(slots=True)
class OwnershipRegistry:
    """One look at one hosted zone as one owner; `living` are the record sets that some item of the ledger is to have."""

    client: Route53Api
    zone_id: str
    zone: Fqdn
    owner: OwnerID
    desired_keys: Collection[RecordKey]
    error: OwnershipError | None = None
    blocked: bool = False
    """Whether something waits for the zone's claims to become clear."""
    _backend: Route53Backend | None = None
    _view: ZoneOwnership | None = None

    @property
    def failure(self) -> Route53Error | None:
        """What ended the asking, where trying again soon may help."""
        if self.error is None or isinstance(self.error, _PERMANENT_ERRORS):
            return None
        return ServiceUnavailableError(str(self.error))

    @property
    def needs_intervention(self) -> bool:
        """Whether somebody has to do something about the zone, so that it is looked at again later."""
        return self.blocked or isinstance(self.error, _PERMANENT_ERRORS)

    async def evaluate(self, plans: ItemPlans, observed: ObservedRecords, replan: Replan) -> ItemPlans:
        """Return the decisions with lost record sets taken back, those of others named, and deletions frozen where need be."""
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
            if self._is_recoverable(each, observed, view)
        }
        if recoverable:
            plans = self._block_reserved(replan(recoverable))
        return {key: self._evaluate_plan(each, observed, view) for key, each in plans.items()}

    def plan_entries(self, plans: ItemPlans, queued: Collection[ObjectKey]) -> EntryChanges:
        """Return what is to be said in the zone before the queued items are changed, and after others are gone."""
        return self._plan_entries(plans, queued, self._view) if self._view is not None else EntryChanges()

    async def publish(self, entries: EntryChanges) -> ConditionResult | None:
        """Have the zone say it; returns what keeps it from that, None when it is said."""
        assert self._backend is not None, "claims come after a judgement"
        added = frozenset[Entry]().union(*entries.added.values())
        removed = frozenset[Entry]().union(*entries.removed.values()) - added
        try:
            publisher = Publisher(self._backend, self.owner)
            await (publisher.update(added, removed) if added else publisher.remove(removed))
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
        return EntryChanges(added, removed, errors)

    def _diff_entries(
        self, plan: ItemPlan, view: ZoneOwnership, *, is_queued: bool
    ) -> tuple[frozenset[Entry], frozenset[Entry]]:
        """Return the claims to add for an item and those to take back. Raises FormatError."""
        item = plan.item
        current = frozenset(owned_entries(view, item.record_key))
        if plan.action is ItemAction.DELETED:
            return frozenset(), current if item.record_key not in self.desired_keys else frozenset()
        writes = is_queued and bool(plan.changes) and not item.source.deletion_requested
        if item.record is None or not (writes or plan.action in _IN_SYNC_ACTIONS):
            return frozenset(), frozenset()
        known, desired = {entry_key(each) for each in current}, record_entry_keys(item.record)
        added = build_entries(self.owner, Fqdn(item.record_key.name), desired - known)
        if plan.action not in _IN_SYNC_ACTIONS:
            return added, frozenset()
        return added, frozenset(each for each in current if entry_key(each) not in desired)

    def _block_reserved(self, plans: ItemPlans) -> ItemPlans:
        """Return the decisions with nothing written or adopted where the zone tells who owns what."""
        return {
            key: _block(each, RESERVED_NAME)
            if (each.changes or each.action is ItemAction.ADOPT)
            and not each.item.source.deletion_requested
            and is_ownership_name(Fqdn(each.item.record_key.name), self.zone)
            else each
            for key, each in plans.items()
        }

    def _is_recoverable(self, plan: ItemPlan, observed: ObservedRecords, view: ZoneOwnership) -> bool:
        """Say whether a record set that nothing is known of is all our own claims."""
        records = observed.get(plan.item.record_key, ())
        if not _is_foreign(plan) or len(records) != 1:
            return False
        members = record_members(records[0])
        owned = {each.marker.member.identity for each in owned_entries(view, plan.item.record_key)}
        return members is not None and bool(members) and members <= owned

    def _evaluate_plan(self, plan: ItemPlan, observed: ObservedRecords, view: ZoneOwnership) -> ItemPlan:
        records = observed.get(plan.item.record_key, ())
        if len(records) != 1:
            return plan
        if plan.retained and any(error.affects(self.owner) for error in view.state.ambiguities):
            self.blocked = True
            return _block(plan, deletion_frozen_condition(view))
        ownership = get_ownership(view, records[0])
        if plan.condition is NOT_OWNED:
            description = f"{records[0].key.type} {records[0].key.name}"
            self.blocked |= ownership.owner_kind is OwnerKind.AMBIGUOUS
            return replace(plan, condition=foreign_owner_condition(description, ownership, NOT_OWNED))
        to_delete = _records_to_delete(plan, records[0])
        if not to_delete:
            return plan
        condition = deletion_frozen_condition(view)
        if condition is None and ownership.ambiguity:
            condition = deletion_blocked_condition(ownership.ambiguity)
        if condition is None and to_delete & ownership.foreign_members:
            condition = deletion_blocked_condition(
                f"it is claimed by {', '.join(map(quote, ownership.other_owners))} too"
            )
        if condition is None:
            return plan
        self.blocked = True
        return _block(plan, condition)


async def delete_ownership_records(client: Route53Api, zone_id: str, zone: Fqdn, owner: OwnerID) -> None:
    """Delete what an owner has said in a hosted zone that is to be deleted and holds nothing else. Raises Failure."""
    observed = await client.list_records(zone_id)
    own = sorted(_ownership_keys(zone, owner, observed))
    if any(key not in own and not (key.name == zone and key.type in _APEX_TYPES) for key in observed):
        return
    for key in own:
        await client.submit_batch(zone_id, [Change(ChangeAction.DELETE, each, OWNERSHIP_KEY) for each in observed[key]])


def _ownership_keys(zone: Fqdn, owner: OwnerID, observed: Iterable[RecordKey]) -> Iterable[RecordKey]:
    state, pages = owner_state_name(zone, owner), f"{PAGE_LABEL}.{owner_hash(owner)}."
    for key in observed:
        if key.type == "TXT" and (key.name == state or (key.name.startswith(pages) and key.name.endswith(f".{zone}"))):
            yield key


def _needs_ownership_check(plan: ItemPlan) -> bool:
    """Say whether the zone has to be asked before this is so."""
    return bool(plan.changes) or _is_foreign(plan)


def _is_foreign(plan: ItemPlan) -> bool:
    return plan.condition is NOT_OWNED or plan.retained


def _records_to_delete(plan: ItemPlan, record: Route53Record) -> frozenset[Member]:
    """Return the records that a decision takes out of a record set."""
    if not plan.changes:
        return frozenset()
    existing = record_members(record) or frozenset()
    desired = plan.item.record
    if desired is None or all(each.action is ChangeAction.DELETE for each in plan.changes):
        return existing
    return existing - (record_members(desired) or frozenset())


def _block(plan: ItemPlan, condition: ConditionResult | None) -> ItemPlan:
    """Return a decision that does nothing, and says why."""
    return ItemPlan(plan.item, ItemAction.SKIP, plan.current_state, condition=condition)
