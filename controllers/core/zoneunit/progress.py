"""The state of a zone's writes, which is kept from one reconcile to the next.

Unlike the evaluations in `cache`, which only save work, this state decides what a reconcile does. It is kept only in
memory, and a new leader starts without it. So each field must be safe when it is empty.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace

from controllers.api.condition import ConditionStatus, ConditionType, find_condition
from controllers.api.record_set import RecordSet, RecordSetStatus
from controllers.api.zone_unit import ZoneUnit, ZoneUnitSpec
from controllers.core.zoneunit.guard import GuardedChange
from lib.kube.objects import ObjectKey


@dataclass(frozen=True, slots=True)
class StaleResult:
    """A note that an item's provider result is outdated until the provider has seen a newer version of the part.

    A recreated RecordSet can have the same name and generation as the deleted one, so the old result appears to match
    the new item. `generation` is that of the ZoneUnit `part` before the new item was written.
    """

    part: int
    generation: int

    def applies_to(self, unit: ZoneUnit) -> bool:
        """Return whether the new item has been written to `unit`, but the provider has not observed it yet."""
        is_written = unit.meta.generation > self.generation
        # Some providers do not set the ZoneUnit's `status.observedGeneration`. For those, any result counts as
        # observed, or the result would stay hidden forever.
        observed = unit.status.observed_generation
        is_observed = bool(unit.status.record_sets) if observed is None else observed > self.generation
        return unit.spec.part == self.part and is_written and not is_observed


def _recover_stale_results(claims: Iterable[RecordSet], units: Sequence[ZoneUnit]) -> dict[ObjectKey, StaleResult]:
    """After a restart or leader change, return the items whose provider result may belong to a deleted RecordSet.

    The previous leader kept that list in memory. To be safe, distrust the result of every RecordSet that has no final
    Programmed condition yet, if the provider has not observed the latest spec of the RecordSet's part.
    """
    unobserved = {
        item.key: StaleResult(unit.spec.part, unit.meta.generation - 1)
        for unit in units
        if (unit.status.observed_generation or 0) < unit.meta.generation
        for item in unit.spec.record_sets
    }
    return {
        claim.key: unobserved[claim.key]
        for claim in claims
        if claim.key in unobserved and not _has_current_result(claim)
    }


def _has_current_result(claim: RecordSet) -> bool:
    programmed = find_condition(claim.status.conditions, ConditionType.PROGRAMMED)
    return (
        programmed is not None
        and programmed.observed_generation == claim.meta.generation
        and programmed.status is not ConditionStatus.UNKNOWN
    )


@dataclass(slots=True)
class WriteProgress:
    """The writes of one zone that are confirmed, postponed, or sent but not yet seen in the informer cache.

    Attributes:
        confirmed: The changes that a user confirmed to the change guard and that are not written yet. After a change of
            leader, the user may have to confirm them again.
        is_crd_terminating: The API server's last answer on whether the RecordSet CRD is being deleted.
        postponed: The RecordSets whose changes the last reconcile left for later. They go first in the next one.
        stale_results: The items whose provider result describes a deleted RecordSet with the same name. A new leader
            rebuilds this field.
        sent_statuses: The statuses with Programmed=True that the latest reconcile has written. The watch event of such
            a write needs no reconcile.
        sent_specs: The parts in which the latest reconcile has only added or updated items. The watch event of such a
            write needs no reconcile either.
        gave_way: The RecordSets whose item the provider had refused, and which another request displaced. After a
            change of leader, some of these RecordSets may be sent to the provider again.
        unattended: The changed RecordSets for which the latest reconcile has reported no progress.
    """

    confirmed: frozenset[GuardedChange] = frozenset()
    is_crd_terminating: bool = False
    postponed: tuple[ObjectKey, ...] = ()
    stale_results: dict[ObjectKey, StaleResult] = field(default_factory=dict)
    sent_statuses: dict[ObjectKey, RecordSetStatus] = field(default_factory=dict)
    sent_specs: dict[int, ZoneUnitSpec] = field(default_factory=dict)
    gave_way: set[ObjectKey] = field(default_factory=set)
    unattended: set[ObjectKey] = field(default_factory=set)
    _is_recovered: bool = False

    @classmethod
    def for_trial(cls) -> WriteProgress:
        """Return the state for a preview, which has no confirmed changes and does not look for stale results."""
        return cls(_is_recovered=True)

    def take_echo(self, old: RecordSet, new: RecordSet) -> bool:
        """Return whether a RecordSet event shows nothing but the status that the latest reconcile has written.

        Such an event needs no reconcile. The remembered status is dropped in either case.
        """
        sent = self.sent_statuses.pop(new.key, None)
        return sent == new.status and old.meta.equals_except_version(new.meta)

    def take_spec_echo(self, old: ZoneUnit | None, new: ZoneUnit | None) -> bool:
        """Return whether a ZoneUnit event shows nothing but the spec that the latest reconcile has written.

        Such an event needs no reconcile. The remembered spec is dropped in either case.
        """
        if old is None or new is None:
            return False
        sent = self.sent_specs.pop(new.spec.part, None)
        meta = replace(old.meta, resource_version=new.meta.resource_version, generation=old.meta.generation + 1)
        return meta == new.meta and sent == new.spec and old.status == new.status

    def forget_sent(self) -> None:
        """Forget the writes of the previous reconcile, so that their watch events cause a reconcile after all.

        Call this when a reconcile starts. If those events have not arrived yet, this reconcile reads objects from
        before the writes, so another reconcile must follow.
        """
        self.sent_statuses.clear()
        self.sent_specs.clear()

    def mark_result_stale(self, key: ObjectKey, part: int, units: Sequence[ZoneUnit]) -> None:
        """Distrust an item's provider result until the provider has observed the next write to `part`."""
        generation = next(unit.meta.generation for unit in units if unit.spec.part == part)
        self.stale_results[key] = StaleResult(part, generation)

    def refresh_stale_results(self, claims: Iterable[RecordSet], units: Sequence[ZoneUnit]) -> None:
        """Keep in `stale_results` only the items whose new version is written, but not yet observed by the provider.

        The first call also adds the items that a previous leader may have had in `stale_results`.
        """
        self.stale_results = {
            key: stale for key, stale in self.stale_results.items() if any(map(stale.applies_to, units))
        }
        if not self._is_recovered:
            self._is_recovered = True
            self.stale_results |= _recover_stale_results(claims, units)
