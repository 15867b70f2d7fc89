"""Rules for a zone whose Provider does not set `zoneUnit.parts`, and which must therefore fit in one ZoneUnit.

Such a provider treats every ZoneUnit as a whole zone. If example.com had a second part, the provider would delete all
records when that part is emptied, and the zone when that part is deleted. So the core controller rejects new RecordSets
once the one ZoneUnit is full, and merges any existing parts into part 0.
"""

from dataclasses import dataclass
from typing import Final

from controllers.api.condition import ACCEPTED, ConditionResult, Reason, condition_false, condition_unknown
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit
from controllers.core.state.inputs import ZoneInputs, contracts_of
from controllers.core.state.parts import MAX_UNIT_BYTES, WITHDRAWAL_BYTES, MergedZoneUnit

MAX_GROWN_UNIT_BYTES: Final = 1280 * 1024
"""The size up to which edits may grow a ZoneUnit.

New items are rejected at the lower MAX_UNIT_BYTES. The margin keeps the records of a full zone editable.
"""

MERGING: Final = condition_unknown(Reason.RECONCILING, "Merging the zone's ZoneUnits into one.")


@dataclass(slots=True)
class UnitCapacity:
    """A check that new and edited items fit in the zone's only ZoneUnit. It passes if the Provider supports parts.

    A deletion or a smaller edit in the same composition frees no space, because a rule can still hold that change. The
    space is available once the change is stored.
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
        # Leave the current size out of the message. The size changes with each edit in the zone, and the status of
        # every rejected RecordSet would then have to be written again.
        return condition_false(
            Reason.DENIED_BY_POLICY,
            f"The zone is full: these records would make ZoneUnit {self.inputs.key} larger than {limit_bytes // 1024} KiB, "
            f"and {contracts_of(self.inputs)[1].label} does not set zoneUnit.parts. "
            "Delete other RecordSets, or move some names to a child Zone.",
        )

    def add(self, item: UnitRecordSet) -> None:
        """Add the growth from an admitted item or edit to the size that later checks use."""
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
    """Return why the parts of a zone cannot be merged into part 0 now, or None if they can be."""
    problem = (
        f"The zone has {len(inputs.units)} ZoneUnits, but {contracts_of(inputs)[1].label} does not set zoneUnit.parts."
    )
    # The provider's controller does handle parts, and stores its state in them, which a merge would lose. This happens
    # in an upgrade, if the controller runs before its new Provider object is applied.
    if any(map(_is_handled_as_part, inputs.units)):
        fix = "Set it, because the provider's controller supports parts."
    elif _size_bytes(inputs, stored) > MAX_GROWN_UNIT_BYTES:
        fix = f"They will be merged once they fit in {MAX_GROWN_UNIT_BYTES // 1024} KiB. Delete some RecordSets."
    else:
        return None
    return condition_unknown(Reason.OWNER_STATE_NOT_RESOLVED, f"{problem} {fix}")


def _is_handled_as_part(unit: ZoneUnit) -> bool:
    """Return whether the status of a part other than part 0 shows that the provider supports parts.

    Such a provider reports results for the part's items, but no `status.zone`.
    """
    return bool(unit.spec.part and unit.status.record_sets) and unit.status.zone is None


def _size_bytes(inputs: ZoneInputs, stored: MergedZoneUnit) -> int:
    return len(inputs.withdrawals.claims) * WITHDRAWAL_BYTES + sum(map(stored.size_bytes, stored.items.values()))
