"""The changes that the change guard and deletion protection count, and the change guard's limit.

Suppose that a zone has 100 programmed record sets and a limit of 30 percent, and a bad sync deletes 40 RecordSets of
`blog`. The deletions arrive one at a time, so `batches` collects them for a short time, and they are counted together.
All 40 are blocked, and the Zone's status shows a hash that confirms them.

Changes are counted, batched and confirmed per namespace. While the deletions of `blog` are blocked, `shop` can still
edit `www`. `rules.change_guard` applies this module and `protection` to a zone.
"""

import hashlib
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from itertools import islice
from typing import Final

from controllers.api.action import DELETION, read_stamp
from controllers.api.condition import (
    GUARD_MESSAGE,
    HELD_DELETION_MESSAGE,
    PROTECTION_MESSAGE,
    ConditionResult,
    ConditionType,
    Reason,
    condition_false,
    condition_unknown,
    is_condition_true,
)
from controllers.api.derived import gives_way, is_for_source
from controllers.api.endpoint_group import OWNER_NAME_LABEL
from controllers.api.record_set import RecordSet, RecordSetSpec, is_active
from controllers.api.source_history import selected_by
from controllers.api.zone import BlockedChange
from controllers.api.zone_unit import UnitRecordSet, UnitRecordSetStatus
from controllers.core.state.inputs import ZoneInputs
from controllers.core.state.parts import MergedZoneUnit
from lib.base.field import Field
from lib.base.model import encode_canonical
from lib.base.overlay import keys_to_compare
from lib.kube.objects import ObjectKey
from lib.zonemodel.records import RecordBodies

HASH_CHARS: Final = 16

# The item fields that affect DNS data.
_CONTENT_FIELDS: Final = tuple(
    name
    for name in UnitRecordSet.model_fields
    if name not in {"record_set_namespace", "record_set_name", "tenant_namespace"}
    and name not in {"observed_generation", "allowed", "may_adopt", "deletion_requested", "declared"}
)

BLOCKED_BY_GUARD: Final = condition_unknown(Reason.RECONCILING, GUARD_MESSAGE)
BLOCKED_BY_PROTECTION: Final = condition_unknown(Reason.RECONCILING, PROTECTION_MESSAGE)
HELD_DELETION: Final = condition_unknown(Reason.RECONCILING, HELD_DELETION_MESSAGE)
AWAITING_BATCH: Final = condition_unknown(Reason.RECONCILING, "Waiting briefly for related changes.")


class GuardedAction(StrEnum):
    """The types of change that the guard counts."""

    DELETE = "delete"
    CHANGE = "change"


@dataclass(frozen=True, slots=True, order=True)
class GuardedChange:
    """A deletion or update of one record set. The RecordSet's UID and generation identify the exact change.

    Attributes:
        deleted_at: The RecordSet's deletionTimestamp. It is empty if the RecordSet stays, as a disabled one does.
        command: The ID of the command or click that made the change. It is empty for other clients, such as kubectl.
    """

    key: ObjectKey
    action: GuardedAction
    uid: str
    generation: int
    tenant_namespace: str = ""
    deleted_at: str = field(default="", compare=False)
    command: str = field(default="", compare=False)

    @property
    def tenant(self) -> str:
        return self.tenant_namespace or self.key.namespace


type Changes = frozenset[GuardedChange]


@dataclass(frozen=True, slots=True)
class GuardedChangeSet:
    """The unconfirmed changes to a zone, sorted by what the change guard and deletion protection do with them.

    Attributes:
        allowed: The changes within the limits. They are applied after a short wait for related changes.
        excessive: The changes that the guard blocks.
        massive: The deletions that deletion protection blocks, because they are too many.
        protected: The deletions that it blocks, because they follow from deleting a Zone, a namespace or the CRD.
        new: The allowed, excessive and massive changes that the ZoneUnits do not list as held yet.
        unannounced: The new deletions that count toward a mass deletion.
        report: The Zone's `status.blockedChange`, if any change is blocked.
    """

    allowed: Changes = frozenset()
    excessive: Changes = frozenset()
    massive: Changes = frozenset()
    protected: Changes = frozenset()
    new: Changes = frozenset()
    unannounced: Changes = frozenset()
    report: BlockedChange | None = None

    @property
    def blocked_result(self) -> ConditionResult | None:
        """The Zone's Programmed condition, if any change is blocked."""
        return awaiting_confirmation(self.report) if self.report is not None else None

    @property
    def blocked(self) -> Changes:
        return self.excessive | self.massive | self.protected

    def confirmed_by(self, annotation: str) -> Changes:
        """Return the blocked changes that the Zone's confirmation annotation confirms.

        The annotation is a comma-separated list of hashes. A hash covers either all blocked changes, or all blocked
        changes of one namespace.
        """
        hashes = {each.strip() for each in annotation.split(",")}
        groups = (self.blocked, *by_namespace(self.blocked).values())
        return frozenset(change for group in groups if confirmation_hash(group) in hashes for change in group)

    def find_arriving(self, held: Collection[ObjectKey]) -> Changes:
        """Return the changes that keep a batch open. An allowed change that another rule has `held` does not."""
        return self.new - {change for change in self.allowed if change.key in held}


def awaiting_confirmation(report: BlockedChange) -> ConditionResult:
    return condition_false(Reason.PROVIDER_CHANGE_PENDING, report.with_instructions())


def by_namespace(changes: Iterable[GuardedChange]) -> dict[str, Changes]:
    groups: dict[str, set[GuardedChange]] = {}
    for change in changes:
        groups.setdefault(change.tenant, set()).add(change)
    return {namespace: frozenset(groups[namespace]) for namespace in sorted(groups)}


def confirmation_hash(changes: Iterable[GuardedChange]) -> str:
    """Return the hash that confirms exactly these changes."""
    canonical = "\n".join(f"{item.key} {item.action} {item.uid} {item.generation}" for item in sorted(changes))
    return hashlib.sha256(canonical.encode()).hexdigest()[:HASH_CHARS]


def find_changes(
    current: MergedZoneUnit, desired: Mapping[ObjectKey, UnitRecordSet], claims: Mapping[ObjectKey, RecordSet]
) -> Changes:
    """Return the record sets that `desired` would delete or modify. Items already pending deletion are ignored."""
    changes = []
    for key in keys_to_compare(current.items, desired):
        old, new = current.items[key], desired.get(key)
        if new is old or old.deletion_requested or (new is not None and new.deletion_requested and new.kept):
            continue
        if new is None or new.deletion_requested:
            changes.append(_describe(GuardedAction.DELETE, old, claims.get(key)))
        elif content_differs(old, new):
            changes.append(_describe(GuardedAction.CHANGE, old, claims.get(key)))
    return frozenset(changes)


def _describe(action: GuardedAction, item: UnitRecordSet, claim: RecordSet | None) -> GuardedChange:
    tenant = item.tenant_namespace or ""
    if claim is None:
        return GuardedChange(item.key, action, "", item.observed_generation, tenant)
    meta, stamp = claim.meta, read_stamp(claim.meta.annotations)
    write = DELETION if claim.deleting else str(meta.generation)
    command = stamp.action if stamp is not None and stamp.write == write else ""
    return GuardedChange(item.key, action, meta.uid, meta.generation, tenant, meta.deletion_timestamp or "", command)


def content_differs(old: UnitRecordSet, new: UnitRecordSet) -> bool:
    return any(getattr(old, name) != getattr(new, name) for name in _CONTENT_FIELDS)


def select_guarded(inputs: ZoneInputs, current: MergedZoneUnit, changes: Changes) -> Changes:
    """Return the changes that count toward the change guard's limit.

    Only changes to programmed records count, and none do in a zone with fewer than `minRecords` of those.
    """
    guard = inputs.change_guard
    if guard is None or count_up_to(guard.min_records, programmed_items(current)) < guard.min_records:
        return frozenset()
    live = (change for change in changes if change.key.namespace not in inputs.namespaces.terminating)
    # Do not count derived records that only fill a gap, such as automatic PTR records. A PTR record changes because an
    # address has changed, which is subject to the forward zone's guard, or because a hand-written record replaces it.
    exempt = {claim.key for claim in inputs.record_sets if gives_way(claim)}
    exempt.update(_converted_for_move(inputs, current, changes))
    exempt.update(_confirmed_removals(inputs))
    return frozenset(change for change in live if change.key not in exempt and _is_programmed(current, change.key))


def _confirmed_removals(inputs: ZoneInputs) -> Iterator[ObjectKey]:
    """Yield the generated RecordSets whose deletion a user has already confirmed after editing `spec.sources`.

    The change guard does not ask for a second confirmation of these deletions.
    """
    confirmed = inputs.sources.history.confirmed if inputs.sources.history is not None else None
    if confirmed is None:
        return
    for claim in inputs.record_sets:
        if claim.deleting and is_for_source(claim) and selected_by(claim) != confirmed:
            yield claim.key


def _converted_for_move(inputs: ZoneInputs, current: MergedZoneUnit, changes: Changes) -> Iterator[ObjectKey]:
    """Yield the changed, generated RecordSets of a moving zone whose names still lead to the same targets.

    The new provider may need another form of a record, such as a CNAME in place of a Route 53 alias. The endpoint
    controller then replaces the RecordSet. The change guard does not count that, because the target stays the same.
    """
    if inputs.zone is None or not inputs.zone.spec.moves:
        return
    generated = {claim.key: claim for claim in inputs.record_sets if OWNER_NAME_LABEL in claim.meta.labels}
    declared = {(key.namespace, _targets_of(claim.spec)) for key, claim in generated.items() if is_active(claim)}
    for change in changes:
        if change.key in generated and (change.key.namespace, _targets_of(current.items[change.key])) in declared:
            yield change.key


def _targets_of(records: RecordSetSpec | UnitRecordSet) -> bytes:
    """Return a record set's name, data and options as one comparable value, in which an alias counts as a CNAME."""
    options = dict(records.options or {})
    bodies = records.model_dump(mode="json", exclude_none=True, include=set(RecordBodies.model_fields))
    if target := Field("", options.pop("alias", None)).child("dnsName").text:
        bodies = {"cname": {"target": target.removesuffix(".")}}
    return encode_canonical([records.name, bodies, options])


def find_excessive(changes: Changes, counted: Callable[[], Iterator[UnitRecordSet]], max_percent: int) -> Changes:
    """Return the changes of the namespaces that change more than `max_percent` of the zone's `counted` items."""
    # Shortcut: if the zone is so large that all changes together are within the limit, no namespace exceeds it. This
    # check stops counting as soon as it has seen enough items.
    enough = -(-len(changes) * 100 // max_percent)
    if count_up_to(enough, counted()) == enough:
        return frozenset()
    totals = Counter(item.tenant for item in counted())
    limit = totals.total() * max_percent // 100
    groups = by_namespace(changes)
    blocked = {namespace for namespace, group in groups.items() if len(group) > limit}
    # A bad sync can also empty many small namespaces, each of which stays below the zone's limit. So add up the changes
    # of the namespaces that change more than the allowed percentage of their own records, and block them all if the sum
    # exceeds the limit. Leave the largest out of the sum. Otherwise, with a limit of 30, `blog` could change 30 record
    # sets in order to block the edit of the only record set of `shop`.
    shares = {
        namespace: len(group)
        for namespace, group in groups.items()
        if namespace not in blocked and len(group) * 100 > totals[namespace] * max_percent
    }
    if sum(shares.values()) - max(shares.values(), default=0) > limit:
        blocked.update(shares)
    return frozenset(change for change in changes if change.tenant in blocked)


def programmed_items(current: MergedZoneUnit) -> Iterator[UnitRecordSet]:
    return (item for key, item in current.items.items() if not item.deletion_requested and _is_programmed(current, key))


def _is_programmed(current: MergedZoneUnit, key: ObjectKey) -> bool:
    result: UnitRecordSetStatus | None = current.results.get(key)
    return result is not None and is_condition_true(result.conditions, ConditionType.PROGRAMMED)


def count_up_to(limit: int, items: Iterable[UnitRecordSet]) -> int:
    return sum(1 for _ in islice(items, limit))
