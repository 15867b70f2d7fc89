"""Rules for a zone whose Provider does not set `zoneUnit.parts`, and which must therefore fit in one ZoneUnit.

Such a provider takes every ZoneUnit for a whole zone. An emptied part would tell it to delete all records, and a
terminating part to delete the zone.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from controllers.api.condition import ACCEPTED, ConditionResult, Reason, condition_false, condition_unknown
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit
from controllers.core.state.inputs import ZoneInputs, contracts_of
from controllers.core.state.parts import MAX_UNIT_BYTES, WITHDRAWAL_BYTES, MergedZoneUnit

MAX_GROWN_UNIT_BYTES: Final = 1280 * 1024
"""New items stop at MAX_UNIT_BYTES. Edits may go on to this size, so that the records of a full zone stay editable."""

MERGING: Final = condition_unknown(Reason.RECONCILING, "Merging the zone's ZoneUnits into one.")


@dataclass(slots=True)
class UnitCapacity:
    """An AdmissionRule for the size of the ZoneUnit. It has no effect if the Provider supports parts.

    Room is reused only once it is free in `stored`, because a later step can still undo a change that would free it.
    """

    inputs: ZoneInputs
    stored: MergedZoneUnit
    _used_bytes: int | None = None

    def check(self, item: UnitRecordSet) -> ConditionResult:
        """Return DeniedByPolicy if a new or edited item does not fit."""
        if self.inputs.supports_parts:
            return ACCEPTED
        growth_bytes = self._growth_bytes(item)
        limit_bytes = MAX_GROWN_UNIT_BYTES if item.key in self.stored.items else MAX_UNIT_BYTES
        if not growth_bytes or self._measure() + growth_bytes <= limit_bytes:
            return ACCEPTED
        # The message has no current size, which would rewrite the status of every waiting RecordSet on each edit.
        return condition_false(
            Reason.DENIED_BY_POLICY,
            f"The zone is full: these records would make ZoneUnit {self.inputs.key} larger than {limit_bytes // 1024} KiB, "
            f"and {contracts_of(self.inputs)[1].label} does not set zoneUnit.parts. "
            "Delete other RecordSets, or move some names to a child Zone.",
        )

    def add(self, item: UnitRecordSet) -> None:
        """Take an admitted item or edit into account."""
        if not self.inputs.supports_parts:
            self._used_bytes = self._measure() + self._growth_bytes(item)

    def _growth_bytes(self, item: UnitRecordSet) -> int:
        old = self.stored.items.get(item.key)
        old_bytes = self.stored.size_bytes(old) if old is not None else 0
        return max(self.stored.size_bytes(item) - old_bytes, 0)

    def _measure(self) -> int:
        if self._used_bytes is None:
            self._used_bytes = _size_bytes(self.inputs, self.stored)
        return self._used_bytes


def merge_blocked_reason(inputs: ZoneInputs, stored: MergedZoneUnit) -> ConditionResult | None:
    """Return why a zone's unsupported parts must stay as they are, or None if they can be merged into part 0."""
    problem = (
        f"The zone has {len(inputs.units)} ZoneUnits, but {contracts_of(inputs)[1].label} does not set zoneUnit.parts."
    )
    # Such a controller keeps its state in the parts. In an upgrade, its Provider may just not have been applied yet.
    if any(map(_is_handled_as_part, inputs.units)):
        fix = "Set it, because the provider's controller supports parts."
    elif _size_bytes(inputs, stored) > MAX_GROWN_UNIT_BYTES:
        fix = f"They will be merged once they fit in {MAX_GROWN_UNIT_BYTES // 1024} KiB. Delete some RecordSets."
    else:
        return None
    return condition_unknown(Reason.OWNER_STATE_NOT_RESOLVED, f"{problem} {fix}")


def _is_handled_as_part(unit: ZoneUnit) -> bool:
    """Return whether the provider has reported on a part's records without reporting on it as a zone."""
    return bool(unit.spec.part and unit.status.record_sets) and unit.status.zone is None


def _size_bytes(inputs: ZoneInputs, stored: MergedZoneUnit) -> int:
    return len(inputs.withdrawals.claims) * WITHDRAWAL_BYTES + sum(map(stored.size_bytes, stored.items.values()))
