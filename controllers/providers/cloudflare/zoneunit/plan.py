"""Planning of record changes from desired and observed state.

A record is owned if its ID is in the status, it is adopted, or it matches a saved creation intent. Other records
are never modified; they cause a conflict instead.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Iterable, Sequence
from copy import copy
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Final

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.api.replacement import find_replacements, replacement_blocked
from controllers.providers.cloudflare.codec import Change, CloudflareRecord
from controllers.providers.cloudflare.zoneunit.state import (
    DesiredRecord,
    DesiredRecords,
    DesiredRecordSet,
    RecordIntent,
)
from controllers.providers.shared.dangling import DANGLING, find_dangling
from kube.objects import ObjectKey
from zonemodel.name import Fqdn, WireName, relative_to, wire_labels
from zonemodel.records import RecordType


class ObservedRecords:
    """A zone's records indexed by ID and name. `listed_at` is Cloudflare's server time."""

    def __init__(self, records: Sequence[CloudflareRecord], listed_at: datetime) -> None:
        self.records = records
        self.listed_at = listed_at
        self._hidden: frozenset[str] = frozenset()
        self._by_id = {record.id: record for record in records}
        self._by_name: dict[str, list[CloudflareRecord]] = defaultdict(list)
        for record in records:
            self._by_name[record.name].append(record)

    def with_ids(self, ids: Iterable[str]) -> list[CloudflareRecord]:
        return [self._by_id[record] for record in ids if record in self._by_id and record not in self._hidden]

    def at_name(self, name: str) -> Sequence[CloudflareRecord]:
        return [each for each in self._by_name.get(name, ()) if each.id not in self._hidden]

    def without(self, ids: Iterable[str]) -> ObservedRecords:
        """Return a view that omits these records."""
        view = copy(self)
        view._hidden = self._hidden.union(ids)
        return view


NOT_ALLOWED: Final = "The Zone no longer allows this RecordSet. Its Cloudflare records are left unchanged."
DUPLICATE: Final = "Another RecordSet of the zone has the same name and type."
OUTCOME_UNKNOWN: Final = "Waiting because an earlier request with an unknown outcome may still create records."
ALL_TYPES: Final = frozenset(RecordType)

_CONFLICTING_TYPES: Final[dict[RecordType, frozenset[RecordType]]] = {
    RecordType.A: frozenset({RecordType.CNAME, RecordType.NS}),
    RecordType.AAAA: frozenset({RecordType.CNAME, RecordType.NS}),
    RecordType.CNAME: frozenset({RecordType.A, RecordType.AAAA, RecordType.NS}),
    RecordType.NS: ALL_TYPES - {RecordType.NS, RecordType.DS},
    RecordType.DS: frozenset(),
}
_DEFAULT_CONFLICTING_TYPES: Final = frozenset({RecordType.NS})


@dataclass(frozen=True, slots=True)
class RecordSetState:
    """The record IDs and creation intent persisted for a RecordSet."""

    ids: tuple[str, ...] = ()
    intent: RecordIntent | None = None


@dataclass(frozen=True, slots=True)
class ItemPlan:
    """The plan for one RecordSet.

    `condition` explains why the plan is blocked. With no condition and no change, the records are in sync.
    `deleted` means that deletion is complete. `outcome_known` is false while an earlier request may still create
    records.
    """

    item: DesiredRecordSet
    owned_ids: tuple[str, ...] = ()
    change: Change = field(default_factory=Change)
    to_create: tuple[DesiredRecord, ...] = ()
    condition: ConditionResult | None = None
    deleted: bool = False
    adopted: bool = False
    outcome_known: bool = True
    foreign_ids: tuple[str, ...] = ()
    """IDs of conflicting unowned records with the same name and type."""
    unlisted_ids: tuple[str, ...] = ()
    """IDs of owned records that the listing omitted, kept in case they reappear."""
    atomic: bool = False
    """Whether the change must share a batch with the other atomic changes to its name."""
    successor: ObjectKey | None = None
    """The RecordSet whose records replace these in the same batch."""

    @property
    def remaining_ids(self) -> tuple[str, ...]:
        """IDs of the owned records that the change does not delete."""
        deleted = set(self.change.deletes)
        return tuple(each for each in self.owned_ids if each not in deleted)


def plan_item(item: DesiredRecordSet, state: RecordSetState, observed: ObservedRecords, grace: timedelta) -> ItemPlan:
    """Plan one RecordSet. `grace` is how long a request with an unknown outcome may still take effect."""
    outcome_known = state.intent is None or observed.listed_at - state.intent.last_attempt > grace
    if item.source.deletion_requested:
        return _plan_deletion(item, state, observed, outcome_known)
    if not item.source.allowed:
        owned_ids = tuple(each.id for each in _owned_records(item, state, observed))
        return ItemPlan(
            item,
            owned_ids,
            condition=condition_false(Reason.PROVIDER_CHANGE_DEFERRED, NOT_ALLOWED),
            outcome_known=outcome_known,
        )
    if item.desired is None:
        owned_ids = tuple(each.id for each in _owned_records(item, state, observed))
        condition = condition_false(Reason.PROVIDER_INVALID_REQUEST, f"spec.{item.error}.")
        return ItemPlan(item, owned_ids, condition=condition, outcome_known=outcome_known)
    if item.adopted_ids and not state.ids:
        return _plan_adoption(item, item.desired, observed)
    owned = _owned_records(item, state, observed)
    foreign = _foreign_records(item, owned, observed)
    if foreign:
        condition = condition_false(
            Reason.PROVIDER_CONFLICT,
            f"{item.source.type} {item.name} has {len(foreign)} record(s) at Cloudflare that no RecordSet manages; "
            "adopt them with spec.adoption.recordIDs, or remove them.",
        )
        others = tuple(each.id for each in foreign)
        return ItemPlan(
            item, tuple(each.id for each in owned), condition=condition, outcome_known=outcome_known, foreign_ids=others
        )
    change, to_create = _diff_records(item.desired, owned)
    owned_ids = tuple(each.id for each in owned)
    return ItemPlan(
        item,
        owned_ids,
        change,
        to_create,
        outcome_known=outcome_known,
        unlisted_ids=tuple(each for each in state.ids if each not in owned_ids),
    )


def reject_type_conflicts(plans: Sequence[ItemPlan], observed: ObservedRecords) -> list[ItemPlan]:
    """Block plans whose records cannot coexist with other types remaining at the same name."""
    results = list(plans)
    while True:
        pending_deletion = {each for plan in results for each in plan.change.deletes}
        blocked = [_check_type_conflict(plan, pending_deletion, observed) for plan in results]
        if all(new is old for new, old in zip(blocked, results, strict=True)):
            return results
        results = blocked


def reject_dangling(plans: Sequence[ItemPlan], observed: ObservedRecords, domain: Fqdn) -> list[ItemPlan]:
    """Block each CNAME that would replace working records but leads nowhere."""

    def target(record: CloudflareRecord) -> str | None:
        if record.type != RecordType.CNAME or not record.values:
            return None
        return b".".join(wire_labels(WireName(record.values[0]))).decode()

    published = ((relative_to(Fqdn(each.name), domain), each.type, target(each)) for each in observed.records)
    dangling = find_dangling([plan.item.source for plan in plans if plan.change], published, domain)
    return [block_plan(plan, DANGLING) if plan.item.key in dangling else plan for plan in plans]


def types_conflict(first: RecordType, second: RecordType) -> bool:
    return second in _CONFLICTING_TYPES.get(first, _DEFAULT_CONFLICTING_TYPES)


def couple_replacements(plans: Sequence[ItemPlan], rejected: Container[ObjectKey] = ()) -> list[ItemPlan]:
    """Make the changes of each replacement atomic, or cancel them if a member is blocked or `rejected`."""
    by_key = {plan.item.key: plan for plan in plans}
    for replacement in find_replacements((plan.item.source for plan in plans if not plan.deleted), types_conflict):
        blockers = [key for key in replacement.members if by_key[key].condition is not None or key in rejected]
        for key in replacement.members:
            plan = by_key[key]
            if not plan.change or key in blockers:
                continue
            if blockers:
                by_key[key] = block_plan(plan, replacement_blocked(blockers[0]))
            elif any(by_key[each].change for each in replacement.new):
                successor = replacement.new[0] if key in replacement.old else None
                by_key[key] = replace(plan, atomic=True, successor=successor)
    return list(by_key.values())


def block_plan(plan: ItemPlan, condition: ConditionResult) -> ItemPlan:
    """Cancel a plan's change and adoption, giving `condition` as the reason."""
    owned_ids = () if plan.adopted else plan.owned_ids  # a cancelled adoption owns nothing
    return replace(plan, owned_ids=owned_ids, change=Change(), to_create=(), condition=condition, adopted=False)


def reject_duplicates(plans: Sequence[ItemPlan]) -> list[ItemPlan]:
    """Block all but the first plan for each name and type. Deletions are exempt."""
    seen: set[tuple[str, RecordType]] = set()
    results = []
    for plan in plans:
        identity = plan.item.name, plan.item.source.type
        if identity in seen and not plan.item.source.deletion_requested:
            plan = block_plan(plan, condition_false(Reason.PROVIDER_CONFLICT, DUPLICATE))
        elif not plan.item.source.deletion_requested:
            seen.add(identity)
        results.append(plan)
    return results


def _check_type_conflict(plan: ItemPlan, pending_deletion: set[str], observed: ObservedRecords) -> ItemPlan:
    if not (plan.change.posts or plan.change.patches):
        return plan
    excluded = _CONFLICTING_TYPES.get(plan.item.source.type, _DEFAULT_CONFLICTING_TYPES)
    owned_ids = set(plan.owned_ids)
    blocking = sorted(
        {
            each.type
            for each in observed.at_name(plan.item.name)
            if each.type in excluded and each.id not in pending_deletion and each.id not in owned_ids
        }
    )
    if not blocking:
        return plan
    description = f"{plan.item.source.type} {plan.item.name} cannot coexist with the {', '.join(blocking)} records"
    condition = condition_false(Reason.PROVIDER_CONFLICT, f"{description} that Cloudflare has at that name.")
    return replace(plan, change=Change(), to_create=(), condition=condition)


def _plan_deletion(
    item: DesiredRecordSet, state: RecordSetState, observed: ObservedRecords, outcome_known: bool
) -> ItemPlan:
    owned = _owned_records(item, state, observed)
    if not owned and item.adopted_ids and not state.ids and item.desired is not None:
        # Delete these records only if adopting them would succeed.
        owned = observed.with_ids(_plan_adoption(item, item.desired, observed).owned_ids)
    if owned:
        ids = tuple(sorted(each.id for each in owned))
        return ItemPlan(item, ids, Change(deletes=ids), outcome_known=outcome_known)
    if not outcome_known:
        return ItemPlan(
            item, condition=condition_false(Reason.PROVIDER_CHANGE_PENDING, OUTCOME_UNKNOWN), outcome_known=False
        )
    return ItemPlan(item, deleted=True)


def _plan_adoption(item: DesiredRecordSet, desired: DesiredRecords, observed: ObservedRecords) -> ItemPlan:
    """Adopt the listed records if they are the complete record set and match the spec."""
    existing = observed.with_ids(item.adopted_ids)
    if len(existing) < len(item.adopted_ids):
        missing = sorted(set(item.adopted_ids) - {each.id for each in existing})
        message = (
            f"Cloudflare has no record {missing[0]} in this zone ({len(missing)} of {len(item.adopted_ids)} missing)."
        )
        return ItemPlan(item, condition=condition_false(Reason.EXTERNAL_RESOURCE_NOT_FOUND, message))
    extra = [each for each in _records_for_item(item, observed) if each.id not in item.adopted_ids]
    change, _ = _diff_records(desired, existing)
    if extra or change:
        reason = f"{len(extra)} more record(s) with this name and type exist" if extra else "values or settings differ"
        message = f"The records in spec.adoption.recordIDs do not match the RecordSet: {reason}."
        return ItemPlan(item, condition=condition_false(Reason.EXTERNAL_RESOURCE_MISMATCH, message))
    return ItemPlan(item, tuple(sorted(item.adopted_ids)), adopted=True)


def _owned_records(item: DesiredRecordSet, state: RecordSetState, observed: ObservedRecords) -> list[CloudflareRecord]:
    """Return the owned records, sorted by ID."""
    owned = {each.id: each for each in observed.with_ids(state.ids)}
    if state.intent is not None:
        others = [each for each in _records_for_item(item, observed) if each.id not in owned]
        owned |= {each.id: each for each in state.intent.match_records(others)}
    return [owned[each] for each in sorted(owned)]


def _foreign_records(
    item: DesiredRecordSet, owned: Iterable[CloudflareRecord], observed: ObservedRecords
) -> list[CloudflareRecord]:
    owned_ids = {each.id for each in owned}
    return [each for each in _records_for_item(item, observed) if each.id not in owned_ids]


def _records_for_item(item: DesiredRecordSet, observed: ObservedRecords) -> list[CloudflareRecord]:
    return [each for each in observed.at_name(item.name) if each.type == item.source.type]


def _diff_records(
    desired: DesiredRecords, owned: Sequence[CloudflareRecord]
) -> tuple[Change, tuple[DesiredRecord, ...]]:
    """Return the change from owned to desired records, and the records that it creates.

    Records are patched where possible, so a CNAME keeps its ID. A record whose type has drifted is replaced.
    """
    usable = [each for each in owned if each.type == desired.type]
    deletes = [each.id for each in owned if each.type != desired.type]
    patches = []
    missing = []
    for desired_record in desired.records:
        match = _best_match(desired, desired_record, usable)
        if match is None:
            missing.append(desired_record)
            continue
        usable.remove(match)
        if not desired.matches_settings(match):
            patches.append((match.id, desired.body(desired_record)))
    reusable, to_create = usable[: len(missing)], missing[len(usable) :]
    patches += [
        (record.id, desired.body(desired_record)) for record, desired_record in zip(reusable, missing, strict=False)
    ]
    deletes += [each.id for each in usable[len(missing) :]]
    posts = tuple(desired.body(desired_record) for desired_record in to_create)
    return Change(tuple(sorted(deletes)), tuple(sorted(patches, key=lambda each: each[0])), posts), tuple(to_create)


def _best_match(
    desired: DesiredRecords, desired_record: DesiredRecord, usable: Iterable[CloudflareRecord]
) -> CloudflareRecord | None:
    """Find a record with the desired value, preferring one that needs no patch."""
    matches = [each for each in usable if desired_record.value in each.values]
    return min(
        matches,
        key=lambda each: (not desired.matches_settings(each), each.values.index(desired_record.value), each.id),
        default=None,
    )
