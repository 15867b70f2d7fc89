"""The change guard and deletion protection, which block changes to a zone's records until a user confirms them.

The change guard blocks mass deletion or modification. Suppose that a zone has 100 programmed record sets and a limit of
30 percent, and a bad sync deletes 40 RecordSets of `blog`. The deletions arrive one at a time, so they are collected
for a short time and counted together. All 40 are blocked, and the Zone's status shows a hash that confirms them.

Deletion protection blocks the deletions that follow from deleting a Zone, a namespace or the RecordSet CRD. But if the
namespace of an Ingress is deleted and the Zone is in another namespace, the records of that Ingress are deleted.

Both count, batch and confirm per namespace. While the deletions of `blog` are blocked, `shop` can still edit `www`.
"""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from enum import StrEnum
from itertools import islice
from typing import Final

from controllers.api.condition import (
    GUARD_MESSAGE,
    ConditionResult,
    ConditionType,
    Reason,
    condition_false,
    condition_unknown,
    is_condition_true,
)
from controllers.api.derived import gives_way, has_source_beside_it, is_for_source
from controllers.api.endpoint_group import OWNER_NAME_LABEL
from controllers.api.record_set import RecordSet, RecordSetSpec, is_active
from controllers.api.source_history import selected_by
from controllers.api.zone import BlockCause, BlockedChange
from controllers.api.zone_class import ChangeGuard
from controllers.api.zone_unit import UnitRecordSet, UnitRecordSetStatus
from controllers.core.state.inputs import ZoneInputs
from controllers.core.state.parts import MergedZoneUnit
from lib.base import system
from lib.base.field import Field
from lib.base.model import encode_canonical
from lib.base.overlay import keys_to_compare
from lib.base.text import format_list
from lib.kube.objects import ObjectKey
from lib.zonemodel.hostname import is_challenge
from lib.zonemodel.records import RecordBodies, RecordType

HASH_CHARS: Final = 16
MAX_LISTED_NAMESPACES: Final = 10

# The item fields that affect DNS data.
_CONTENT_FIELDS: Final = tuple(
    name
    for name in UnitRecordSet.model_fields
    if name not in {"record_set_namespace", "record_set_name", "tenant_namespace"}
    and name not in {"observed_generation", "allowed", "may_adopt", "deletion_requested", "declared"}
)

BLOCKED_BY_GUARD: Final = condition_unknown(Reason.RECONCILING, GUARD_MESSAGE)
BLOCKED_BY_PROTECTION: Final = condition_unknown(
    Reason.RECONCILING,
    "The deletion protection of the ZoneClass keeps the records published. See the Zone's status to "
    "confirm the deletion.",
)
AWAITING_BATCH: Final = condition_unknown(
    Reason.RECONCILING, "The change guard of the ZoneClass is waiting briefly for related changes."
)


class GuardedAction(StrEnum):
    """The types of change that the guard counts."""

    DELETE = "delete"
    CHANGE = "change"


@dataclass(frozen=True, slots=True, order=True)
class GuardedChange:
    """A deletion or update of one record set. The RecordSet's UID and generation identify the exact change."""

    key: ObjectKey
    action: GuardedAction
    uid: str
    generation: int
    tenant_namespace: str = ""

    @property
    def tenant(self) -> str:
        return self.tenant_namespace or self.key.namespace


Changes = frozenset[GuardedChange]


@dataclass(frozen=True, slots=True)
class GuardedChangeSet:
    """The unconfirmed changes to a zone, sorted by what the change guard and deletion protection do with them.

    Attributes:
        allowed: The changes within the guard's limit. They are applied after a short wait for related changes.
        excessive: The changes that the guard blocks.
        protected: The deletions that deletion protection blocks.
        report: The Zone's `status.blockedChange`, if any change is blocked.
    """

    allowed: Changes = frozenset()
    excessive: Changes = frozenset()
    protected: Changes = frozenset()
    report: BlockedChange | None = None

    @property
    def blocked_result(self) -> ConditionResult | None:
        """The Zone's Programmed condition, if any change is blocked."""
        if self.report is None:
            return None
        return condition_false(Reason.PROVIDER_CHANGE_PENDING, self.report.with_instructions())

    @property
    def blocked(self) -> Changes:
        return self.excessive | self.protected

    def confirmed_by(self, annotation: str) -> Changes:
        """Return the blocked changes that the Zone's confirmation annotation confirms.

        The annotation is a comma-separated list of hashes. A hash covers either all blocked changes, or all blocked
        changes of one namespace.
        """
        hashes = {each.strip() for each in annotation.split(",")}
        groups = (self.blocked, *_by_namespace(self.blocked).values())
        return frozenset(change for group in groups if confirmation_hash(group) in hashes for change in group)

    def without(self, keys: Collection[ObjectKey]) -> GuardedChangeSet:
        """Return the change set without the allowed changes to these RecordSets."""
        return replace(self, allowed=frozenset(change for change in self.allowed if change.key not in keys))


def _by_namespace(changes: Iterable[GuardedChange]) -> dict[str, Changes]:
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
            action = GuardedAction.DELETE
        elif _content_differs(old, new):
            action = GuardedAction.CHANGE
        else:
            continue
        claim = claims.get(key)
        uid, generation = (claim.meta.uid, claim.meta.generation) if claim else ("", old.observed_generation)
        changes.append(GuardedChange(key, action, uid, generation, old.tenant_namespace or ""))
    return frozenset(changes)


def evaluate_changes(inputs: ZoneInputs, current: MergedZoneUnit, changes: Changes) -> GuardedChangeSet | None:
    """Apply deletion protection and the guard to unconfirmed changes. Return None if neither concerns any of them."""
    protected = _protected_changes(inputs, changes)
    guard = inputs.change_guard
    counted = _counted_changes(inputs, current, changes - protected)
    if not counted and not protected:
        return None
    excessive = _find_excessive(guard, current, counted) if guard is not None else frozenset()
    change_set = GuardedChangeSet(counted - excessive, excessive, protected)
    if not change_set.blocked:
        return change_set
    report = BlockedChange(
        cause=BlockCause.DELETION_PROTECTION if protected else BlockCause.CHANGE_GUARD,
        confirmation=confirmation_hash(change_set.blocked),
        message=_describe_blocked(inputs, current, change_set),
    )
    return replace(change_set, report=report)


def _protected_changes(inputs: ZoneInputs, changes: Changes) -> Changes:
    """Return the deletions that deletion protection blocks."""
    if not inputs.has_deletion_protection:
        return frozenset()
    exempt = {claim.key for claim in inputs.record_sets if _goes_with_its_application(inputs, claim)}
    deletions = (change for change in changes if change.action is GuardedAction.DELETE and change.key not in exempt)
    return frozenset(change for change in deletions if _deleted_container(inputs, change.key))


def _goes_with_its_application(inputs: ZoneInputs, claim: RecordSet) -> bool:
    """Return whether deletion protection exempts a RecordSet because its application's namespace is being deleted.

    When namespace `shop` is deleted, the records that were generated for its Ingresses, and its ACME challenges, should
    go too. Other RecordSets of `shop` stay protected.
    """
    namespace = claim.meta.namespace
    # Nothing is exempt in the Zone's own namespace. Deleting that namespace deletes the Zone, and deletion protection
    # keeps all records of a deleted Zone.
    is_application_deleted = namespace in inputs.namespaces.terminating and namespace != inputs.key.namespace
    # An ACME client that is deleted during a challenge cannot remove its TXT record, and that record is not worth
    # protecting.
    is_acme_token = claim.spec.type == RecordType.TXT and is_challenge(claim.spec.name)
    return is_application_deleted and (is_acme_token or has_source_beside_it(namespace, claim.meta.labels))


def _deleted_container(inputs: ZoneInputs, key: ObjectKey) -> str:
    """Return the namespace, CRD or Zone that is being deleted along with a RecordSet, for a message, or else ""."""
    if key.namespace in inputs.namespaces.terminating:
        return f"namespace {key.namespace}"
    if inputs.guard.is_crd_terminating:
        return "the RecordSet CRD"
    return "the Zone" if inputs.zone is not None and inputs.zone.deleting else ""


def _counted_changes(inputs: ZoneInputs, current: MergedZoneUnit, changes: Changes) -> Changes:
    """Return the changes that count toward the change guard's limit.

    Only changes to programmed records count, and none do in a zone with fewer than `minRecords` of those.
    """
    guard = inputs.change_guard
    if guard is None or not _has_at_least(_programmed_keys(current), guard.min_records):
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


def _find_excessive(guard: ChangeGuard, current: MergedZoneUnit, changes: Changes) -> Changes:
    """Return the changes of the namespaces that exceed the limit."""
    # Shortcut: if the zone is so large that all changes together are within the limit, no namespace exceeds it. This
    # check stops counting as soon as it has seen enough programmed record sets.
    if _has_at_least(_programmed_keys(current), -(-len(changes) * 100 // guard.max_percent)):
        return frozenset()
    programmed = Counter(current.items[key].tenant for key in _programmed_keys(current))
    limit = programmed.total() * guard.max_percent // 100
    groups = _by_namespace(changes)
    blocked = {namespace for namespace, group in groups.items() if len(group) > limit}
    # A bad sync can also empty many small namespaces, each of which stays below the zone's limit. So add up the changes
    # of the namespaces that change more than the allowed percentage of their own records, and block them all if the sum
    # exceeds the limit. Leave the largest out of the sum. Otherwise, with a limit of 30, `blog` could change 30 record
    # sets in order to block the edit of the only record set of `shop`.
    shares = {
        namespace: len(group)
        for namespace, group in groups.items()
        if namespace not in blocked and len(group) * 100 > programmed[namespace] * guard.max_percent
    }
    if sum(shares.values()) - max(shares.values(), default=0) > limit:
        blocked.update(shares)
    return frozenset(change for change in changes if change.tenant in blocked)


def _describe_blocked(inputs: ZoneInputs, current: MergedZoneUnit, change_set: GuardedChangeSet) -> str:
    sentences = []
    if protected := change_set.protected:
        containers = sorted({_deleted_container(inputs, change.key) for change in protected})
        sentences.append(
            f"Blocked by deletion protection: deleting {format_list(containers, MAX_LISTED_NAMESPACES)} would delete "
            f"{len(protected)} record sets. They stay published."
        )
    if (excessive := change_set.excessive) and (guard := inputs.change_guard) is not None:
        deleted = sum(change.action is GuardedAction.DELETE for change in excessive)
        programmed = sum(1 for _ in _programmed_keys(current))
        sentences.append(
            f"Blocked by the change guard: {deleted} of {programmed} programmed record sets would be deleted and "
            f"{len(excessive) - deleted} changed at once, which is more than {guard.max_percent} percent."
        )
    groups = _by_namespace(change_set.blocked)
    if len(groups) == 1:
        sentences.append(f"The RecordSets are in namespace {next(iter(groups))}.")
    else:
        each = [f"{name} ({len(group)}, hash {confirmation_hash(group)})" for name, group in groups.items()]
        sentences.append(
            f"The RecordSets are in namespaces {format_list(each, MAX_LISTED_NAMESPACES)}. "
            "Each hash confirms one namespace."
        )
    return " ".join(sentences)


def _programmed_keys(current: MergedZoneUnit) -> Iterator[ObjectKey]:
    return (key for key, item in current.items.items() if not item.deletion_requested and _is_programmed(current, key))


def _is_programmed(current: MergedZoneUnit, key: ObjectKey) -> bool:
    result: UnitRecordSetStatus | None = current.results.get(key)
    return result is not None and is_condition_true(result.conditions, ConditionType.PROGRAMMED)


def _has_at_least(keys: Iterable[ObjectKey], count: int) -> bool:
    return sum(1 for _ in islice(keys, count)) >= count


def _content_differs(old: UnitRecordSet, new: UnitRecordSet) -> bool:
    return any(getattr(old, name) != getattr(new, name) for name in _CONTENT_FIELDS)


QUIET_PERIOD_S: Final = 0.5
MAX_SHARED_WAIT_S: Final = 1.0
MAX_WINDOW_S: Final = 10.0


@dataclass(frozen=True, slots=True)
class _OpenWindow:
    changes: Changes
    opened_at: float
    changed_at: float


class BatchWindow:
    """A short delay of guarded changes, so that changes which arrive one at a time are counted together.

    Each namespace has its own batch in a zone. The batches close when the zone has had no new change for
    QUIET_PERIOD_S, so that a sync of several namespaces is counted together. Changes by `blog` keep the batch of `shop`
    open for at most MAX_SHARED_WAIT_S after the last change by `shop`. No batch is open for longer than MAX_WINDOW_S.
    """

    def __init__(self, clock: Callable[[], float] = system.monotonic) -> None:
        self._clock = clock
        self._windows: dict[ObjectKey, dict[str, _OpenWindow]] = {}

    def remaining_s(self, zone: ObjectKey, changes: Changes) -> dict[str, float]:
        """Record a zone's waiting changes, and return the seconds until each namespace's changes may be applied.

        A namespace is left out of the result if its changes may be applied now.
        """
        previous = self._windows.pop(zone, {})
        if not changes:
            return {}
        now = self._clock()
        windows = self._windows[zone] = {}
        for namespace, group in _by_namespace(changes).items():
            window = previous.get(namespace, _OpenWindow(group, now, now))
            # Restart the wait only if the namespace has a new change. A large batch is written over several reconciles,
            # so its set of changes shrinks, and that must not delay the remaining changes again.
            has_new_changes = not group <= window.changes
            windows[namespace] = _OpenWindow(group, window.opened_at, now if has_new_changes else window.changed_at)
        quiet_at = max(window.changed_at for window in windows.values()) + QUIET_PERIOD_S
        remaining = {}
        for namespace, window in windows.items():
            closes_at = min(quiet_at, window.changed_at + MAX_SHARED_WAIT_S, window.opened_at + MAX_WINDOW_S)
            if closes_at > now:
                remaining[namespace] = closes_at - now
        return remaining
