"""Find orphans, which are records that this owner's snapshot lists but that no item declares. This module does no I/O.

Orphans remain after a rebuild, a restore or a move. Suppose that a cluster is rebuilt, and the RecordSet for the
`www A` of `shop` has not been applied yet. The record looks like an orphan, although it is still needed. So an orphan
is deleted only if a user confirms the removal, or if a new RecordSet replaces it, as a `www CNAME` of `shop` would.
"""

import hashlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final

from controllers.api.ownership import MAX_LISTED_ORPHANS, MAX_ORPHAN_VALUE_CHARS, MAX_ORPHAN_VALUES, OrphanedRecords
from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.shared.lifecycle.events import ORPHAN_NAMESPACE
from controllers.providers.shared.lifecycle.holders import Holder, Holders
from controllers.providers.shared.lifecycle.model import Item, RemoteRecord
from controllers.providers.shared.lifecycle.ownership.context import OwnershipContext
from controllers.providers.shared.lifecycle.peers import is_peer
from controllers.providers.shared.lifecycle.plan import Plan
from controllers.providers.shared.lifecycle.protocol import Codec
from controllers.providers.shared.lifecycle.state import RecordSetState
from lib.zonemodel.name import Fqdn, relative_to
from lib.zonemodel.records import RecordType
from ownership.entry import RETAINED_KEY, Entry
from ownership.view import RecordKey

_TOKEN_DIGITS: Final = 16


@dataclass(frozen=True, slots=True)
class Orphan:
    """The orphaned records of one name and type.

    Attributes:
        entries: The entries for the orphaned values. A record can also have values of another owner.
        is_shared: A record has values of another owner, and the service cannot remove only the orphaned ones.
    """

    key: RecordKey
    records: tuple[RemoteRecord, ...]
    entries: frozenset[Entry]
    is_shared: bool = False

    @property
    def is_retained(self) -> bool:
        return any(entry.get(RETAINED_KEY) for entry in self.entries)

    def describe(self) -> OrphanedRecords:
        name, record_type = self.key
        texts = sorted(entry.member.text[:MAX_ORPHAN_VALUE_CHARS] for entry in self.entries)
        values = tuple(texts[:MAX_ORPHAN_VALUES])
        return OrphanedRecords(
            name=name,
            type=record_type.value,
            values=values,
            retained=self.is_retained or None,
            shared=self.is_shared or None,
        )


def plan_deletion(records: Sequence[RemoteRecord], codec: Codec, zone: Fqdn) -> Plan:
    """Return a plan that deletes records which have no RecordSet. All records must have the same name and type.

    Every plan needs an item, so this makes up a terminating item in `ORPHAN_NAMESPACE`.
    """
    name, record_type = Fqdn(records[0].name), RecordType(records[0].type)
    source = UnitRecordSet(
        record_set_namespace=ORPHAN_NAMESPACE,
        record_set_name=f"{record_type} {name}",
        observed_generation=0,
        name=relative_to(name, zone) or name,
        type=record_type,
        deletion_requested=True,
    )
    item = Item(source, name, None)
    return Plan(item, RecordSetState(ids=tuple(each.id for each in records)), records, codec.delete(item, records))


def plan_confirmed(orphan: Orphan, ownership: OwnershipContext, zone: Fqdn) -> tuple[Plan | None, frozenset[Entry]]:
    """Return the plan that removes an orphan's values, and the entries to drop for the values that must stay."""
    policy, units = ownership.policy(orphan.key), ownership.units(orphan.key, orphan.records)
    values = set() if ownership.view.find_doubt(orphan.key) else policy.find_exclusive(units)
    plan = plan_deletion(orphan.records, ownership.codec, zone)
    change = ownership.plan_removal(plan.item, orphan.records, values)
    dropped = frozenset(entry for entry in orphan.entries if entry.member not in values)
    return None if change is None else replace(plan, change=change, stands_alone=True), dropped


def find_orphans(ownership: OwnershipContext, holders: Holders, plans: Sequence[Plan]) -> list[Orphan]:
    """Return the records that this owner's snapshot lists, but that no item declares. Removable records come first.

    The listing must have the whole zone, and `plans` must cover all items. Otherwise, the result would be wrong.
    """
    by_key: dict[RecordKey, list[Plan]] = {}
    for plan in plans:
        by_key.setdefault(plan.item.name_and_type, []).append(plan)
    orphans = []
    for key in ownership.memory.list_keys():
        records, entries = [], set[Entry]()
        for record, found in _find_undeclared(ownership, holders, key, by_key.get(key, ())):
            records.append(record)
            entries.update(found)
        if own := ownership.policy(key).own & entries:
            is_partial = not all(map(ownership.find_entries, records))
            is_shared = is_partial and ownership.codec.abilities.remove_values is None
            orphans.append(Orphan(key, tuple(records), own, is_shared))
    return sorted(orphans, key=lambda orphan: (orphan.is_retained, orphan.is_shared))


def _find_exclusive_entries(ownership: OwnershipContext, key: RecordKey, record: RemoteRecord) -> list[Entry]:
    """Return the entries for the values that only this owner lists, in a record that it shares with another owner."""
    policy, units = ownership.policy(key), ownership.units(key, [record])
    exclusive = policy.find_exclusive(units) if policy.find_shared(units) else ()
    return [entry for entry in policy.own if entry.member in exclusive]


def _find_undeclared(
    ownership: OwnershipContext, holders: Holders, key: RecordKey, plans: Sequence[Plan]
) -> Iterator[tuple[RemoteRecord, list[Entry]]]:
    """Yield each record of one name and type that no item owns or would take, with this owner's entries for it.

    An item that is invalid or no longer allowed still counts, because it takes the records once that is corrected.
    """
    held_ids = {record.id for plan in plans for record in plan.held}
    for record in holders.listing.with_key(key):
        if record.id in held_ids:
            continue
        entries = ownership.find_entries(record) or _find_exclusive_entries(ownership, key, record)
        if not entries:
            continue
        holder = holders.holder_of(record) or Holder.from_entries(entries)
        # If an item declares the weighted record set `blue`, the planner normally leaves `green` alone, so `green`
        # counts as undeclared. Compare only with valid items. An invalid item has no set identifiers, so every member
        # of the routing policy would look undeclared.
        valid = (plan.item for plan in plans if not plan.item.error and not plan.item.deleting)
        is_left_alone = any(is_peer(holders.codec, item, record) for item in valid)
        if is_left_alone or not holders.is_declared(key, holder):
            yield record, entries


def plan_leftovers(holders: Holders, plans: Sequence[Plan]) -> list[Plan]:
    """Return plans that delete the records without a RecordSet that these plans replace with another type.

    For example, a rebuilt cluster finds the old `www A` of `shop`, and `shop` now declares `www CNAME`. The A record
    must be deleted for the CNAME to be created.
    """
    held_ids = {record.id for plan in plans for record in plan.held}
    by_key: dict[tuple[str, str], dict[str, RemoteRecord]] = {}
    for plan in plans:
        if plan.item.removes_records or (plan.change is None and not plan.adopts):
            continue
        for record in holders.find_leftovers(plan.item):
            if record.id not in held_ids and _is_superseded(record, plan, holders):
                by_key.setdefault((record.name, record.type), {})[record.id] = record
    return [plan_deletion(list(each.values()), holders.codec, holders.domain) for each in by_key.values()]


def _is_superseded(leftover: RemoteRecord, plan: Plan, holders: Holders) -> bool:
    codec = holders.codec
    if not plan.owned or not codec.keeps_targets(plan.item, plan.owned):
        return True
    # The plan keeps its existing targets, so the hostname has not moved. If the plan is for `www A`, the RecordSet for
    # the leftover `www AAAA` may just not have arrived yet, so keep the leftover. The exception is a takeover of
    # someone else's records, which deletes the leftover unless it has the same target as the adopted record.
    has_same_target = any(codec.members(leftover, ()) == codec.members(each, ()) for each in plan.owned)
    return plan.adopts and holders.holder_of(leftover) is None and not has_same_target


def select_removable(orphans: Sequence[Orphan]) -> list[Orphan]:
    """Return the orphans that a user's confirmation deletes: those shown in the status, unless retained or shared."""
    return [orphan for orphan in orphans[:MAX_LISTED_ORPHANS] if not orphan.is_retained and not orphan.is_shared]


def compute_removal_token(removable: Sequence[Orphan], unit_uid: str) -> str | None:
    """Return the token that a user must set on the Zone to confirm the deletion of exactly these orphans.

    The token includes the ZoneUnit's UID. So a confirmation that stays in Git matches nothing in a rebuilt cluster,
    where all records look orphaned at first.
    """
    if not removable:
        return None
    parts = [unit_uid]
    for orphan in removable:
        parts += sorted(record.id for record in orphan.records)
        parts += sorted(f"{entry.name} {entry.value}" for entry in orphan.entries)
    return hashlib.sha256("\n".join(parts).encode()).hexdigest()[:_TOKEN_DIGITS]
