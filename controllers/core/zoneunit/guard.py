"""The change guard, which blocks mass deletion or modification of a zone's records until a user confirms it.

Clients send changes one at a time, so changes are batched over a short window before they are counted. Creations,
and deletion of the Zone or a namespace, are never blocked.
"""

from __future__ import annotations

import hashlib
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from enum import StrEnum
from itertools import islice
from typing import Final

from controllers.api.condition import (
    ConditionResult,
    ConditionStatus,
    ConditionType,
    Reason,
    condition_unknown,
    is_condition_true,
)
from controllers.api.group import CONFIRM_CHANGE
from controllers.api.record_set import RecordSet
from controllers.api.zone_class import ChangeGuard
from controllers.api.zone_unit import UnitRecordSet, UnitRecordSetStatus
from controllers.core.zoneunit.parts import MergedZoneUnit
from kube.objects import ObjectKey

HASH_CHARS: Final = 16

# The item fields that affect DNS data.
_CONTENT_FIELDS: Final = tuple(
    name
    for name in UnitRecordSet.model_fields
    if name not in {"record_set_namespace", "record_set_name", "observed_generation", "allowed", "deletion_requested"}
)

BLOCKED_BY_GUARD: Final = condition_unknown(
    Reason.RECONCILING,
    "Blocked by the change guard of the ZoneClass. See the Zone's Programmed condition to confirm the change.",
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


@dataclass(frozen=True, slots=True)
class GuardedChangeSet:
    """A batch of unconfirmed changes. `blocked_result` is the Zone's condition if the batch exceeds the threshold."""

    changes: frozenset[GuardedChange]
    blocked_result: ConditionResult | None = None

    def is_confirmed_by(self, annotation: str | None) -> bool:
        return annotation is not None and annotation == confirmation_hash(self.changes)

    def without(self, keys: Collection[ObjectKey]) -> GuardedChangeSet | None:
        """Return the batch without the changes to these RecordSets, or None if it becomes empty."""
        changes = frozenset(change for change in self.changes if change.key not in keys)
        return GuardedChangeSet(changes, self.blocked_result) if changes else None


def confirmation_hash(changes: Iterable[GuardedChange]) -> str:
    """Return the hash that confirms exactly these changes."""
    canonical = "\n".join(f"{item.key} {item.action} {item.uid} {item.generation}" for item in sorted(changes))
    return hashlib.sha256(canonical.encode()).hexdigest()[:HASH_CHARS]


def find_changes(
    current: MergedZoneUnit,
    desired: Mapping[ObjectKey, UnitRecordSet],
    claims: Mapping[ObjectKey, RecordSet],
    terminating: frozenset[str] = frozenset(),
) -> frozenset[GuardedChange]:
    """Return the programmed record sets that `desired` would delete or modify.

    Items in `terminating` namespaces and items already pending deletion are ignored.
    """
    changes = []
    for key, old in current.items.items():
        new = desired.get(key)
        if new is old or old.deletion_requested or key.namespace in terminating or not _is_programmed(current, key):
            continue
        if new is None or new.deletion_requested:
            action = GuardedAction.DELETE
        elif _content_differs(old, new):
            action = GuardedAction.CHANGE
        else:
            continue
        claim = claims.get(key)
        uid, generation = (claim.meta.uid, claim.meta.generation) if claim else ("", old.observed_generation)
        changes.append(GuardedChange(key, action, uid, generation))
    return frozenset(changes)


def evaluate_guard(
    guard: ChangeGuard, current: MergedZoneUnit, changes: frozenset[GuardedChange]
) -> GuardedChangeSet | None:
    """Check changes against the threshold. Return None if there are none or the zone is too small to guard."""
    if not changes:
        return None
    change_set = GuardedChangeSet(changes)
    if not _has_at_least(_programmed_keys(current), guard.min_records):
        return None
    # Count only as many programmed record sets as are needed to show that the changes are within the limit.
    required = -(-len(changes) * 100 // guard.max_percent)
    if _has_at_least(_programmed_keys(current), required):
        return change_set
    return GuardedChangeSet(changes, _threshold_exceeded(guard, change_set, sum(1 for _ in _programmed_keys(current))))


def _threshold_exceeded(guard: ChangeGuard, change_set: GuardedChangeSet, programmed: int) -> ConditionResult:
    deleted = sum(change.action is GuardedAction.DELETE for change in change_set.changes)
    message = (
        f"Blocked by the change guard: {deleted} of {programmed} programmed record sets would be deleted and "
        f"{len(change_set.changes) - deleted} changed at once, which is more than {guard.max_percent} percent. "
        f"To confirm this change, annotate the Zone with {CONFIRM_CHANGE}: {confirmation_hash(change_set.changes)}"
    )
    return ConditionResult(ConditionStatus.FALSE, Reason.PROVIDER_CHANGE_PENDING, message)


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
MAX_WINDOW_S: Final = 10.0


@dataclass(frozen=True, slots=True)
class _OpenWindow:
    changes: frozenset[GuardedChange]
    opened_at: float
    changed_at: float


class BatchWindow:
    """A per-zone debounce. A batch closes after QUIET_PERIOD_S without new changes, or after MAX_WINDOW_S."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._windows: dict[ObjectKey, _OpenWindow] = {}

    def remaining_s(self, zone: ObjectKey, change_set: GuardedChangeSet | None) -> float:
        """Return the seconds until the zone's batch closes, or 0 if no batch is open."""
        if change_set is None:
            self._windows.pop(zone, None)
            return 0.0
        now = self._clock()
        window = self._windows.get(zone)
        if window is None:
            window = self._windows[zone] = _OpenWindow(change_set.changes, now, now)
        elif window.changes != change_set.changes:
            window = self._windows[zone] = _OpenWindow(change_set.changes, window.opened_at, now)
        return max(0.0, min(window.changed_at + QUIET_PERIOD_S, window.opened_at + MAX_WINDOW_S) - now)
