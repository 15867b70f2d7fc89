"""The change guard of a zone: whether too many of its programmed records would be deleted or altered in one step.

Pure. Owns what counts, the decision, and the hash that a confirmation names. Never touches what is created, a Zone or a namespace that is
being deleted, and never decides what a change is made of.

How long guarded changes wait for others that belong to the same step.

Clients send a thousand deletions one after the other, and a guard that looked at each alone would hold none of them. Owns the times,
per zone; never decides what becomes of a step. Forgetting costs a pause, never a change.
"""

from __future__ import annotations

import hashlib
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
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
    find_condition,
)
from controllers.api.group import CONFIRM_CHANGE
from controllers.api.record_set import RecordSet
from controllers.api.zone_class import ChangeGuard
from controllers.api.zone_unit import UnitRecordSet, UnitRecordSetStatus
from controllers.core.zoneunit.parts import MergedZoneUnit
from kube.objects import ObjectKey

HASH_CHARS: Final = 16

# The rest of an item tells whose it is, which generation it was made of, and the policy that it is under.
_CONTENT_FIELDS: Final = tuple(
    name
    for name in UnitRecordSet.model_fields
    if name not in {"record_set_namespace", "record_set_name", "observed_generation", "allowed", "deletion_requested"}
)

BLOCKED_BY_GUARD: Final = condition_unknown(
    Reason.RECONCILING, "Held by the change guard of the ZoneClass; the Zone says how to confirm the change."
)
AWAITING_BATCH: Final = condition_unknown(
    Reason.RECONCILING, "The change guard of the ZoneClass collects the changes that belong to one step."
)


class GuardedAction(StrEnum):
    """What would happen to records that are programmed."""

    DELETE = "delete"
    CHANGE = "change"


@dataclass(frozen=True, slots=True, order=True)
class GuardedChange:
    """One record set that would be deleted or altered; uid and generation of its claim say to what, once and for all."""

    key: ObjectKey
    action: GuardedAction
    uid: str
    generation: int


@dataclass(frozen=True, slots=True)
class GuardedChangeSet:
    """Guarded changes that come together and that nobody has confirmed; `hold` is the Zone's word when they are too many."""

    changes: frozenset[GuardedChange]
    blocked_result: ConditionResult | None = None

    def is_confirmed_by(self, annotation: str | None) -> bool:
        """Say whether an annotation confirms exactly these changes."""
        return annotation is not None and annotation == confirmation_hash(self.changes)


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
    """Return what a ledger of `tomorrow` would delete or alter of the records that are programmed in `ledger`.

    Equal items are expected to be the same objects. Claims of namespaces that are `leaving` do not count, nor do records whose
    deletion is under way.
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
    """Return the step that these changes make, None when there is nothing to guard."""
    if not changes:
        return None
    change_set = GuardedChangeSet(changes)
    if not _has_at_least(_programmed_keys(current), guard.min_records):
        return None
    # A few changes are within bounds as soon as a few programmed records have been seen: most steps count no further.
    required = -(-len(changes) * 100 // guard.max_percent)
    if _has_at_least(_programmed_keys(current), required):
        return change_set
    return GuardedChangeSet(changes, _threshold_exceeded(guard, change_set, sum(1 for _ in _programmed_keys(current))))


def _threshold_exceeded(guard: ChangeGuard, change_set: GuardedChangeSet, programmed: int) -> ConditionResult:
    deleted = sum(change.action is GuardedAction.DELETE for change in change_set.changes)
    message = (
        f"Held by the change guard: {deleted} of {programmed} programmed record sets would be deleted and "
        f"{len(change_set.changes) - deleted} changed in one step, which is more than {guard.max_percent} percent. "
        f"To let exactly this through, annotate the Zone with {CONFIRM_CHANGE}: {confirmation_hash(change_set.changes)}"
    )
    return ConditionResult(ConditionStatus.FALSE, Reason.PROVIDER_CHANGE_PENDING, message)


def _programmed_keys(current: MergedZoneUnit) -> Iterator[ObjectKey]:
    return (key for key, item in current.items.items() if not item.deletion_requested and _is_programmed(current, key))


def _is_programmed(current: MergedZoneUnit, key: ObjectKey) -> bool:
    result: UnitRecordSetStatus | None = current.results.get(key)
    condition = find_condition(result.conditions, ConditionType.PROGRAMMED) if result is not None else None
    return condition is not None and condition.status is ConditionStatus.TRUE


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
    """The steps that are still being collected: one is whole when it stayed the same for a while, or took very long."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._windows: dict[ObjectKey, _OpenWindow] = {}

    def remaining_s(self, zone: ObjectKey, step: GuardedChangeSet | None) -> float:
        """Return how long the zone's step has to wait for others yet, 0 when it is whole or there is none."""
        if step is None:
            self._windows.pop(zone, None)
            return 0.0
        now = self._clock()
        window = self._windows.get(zone)
        if window is None:
            window = self._windows[zone] = _OpenWindow(step.changes, now, now)
        elif window.changes != step.changes:
            window = self._windows[zone] = _OpenWindow(step.changes, window.opened_at, now)
        return max(0.0, min(window.changed_at + QUIET_PERIOD_S, window.opened_at + MAX_WINDOW_S) - now)
