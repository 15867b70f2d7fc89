"""How far the provider of a standby place has got. This module does no I/O."""

from collections.abc import Iterator
from dataclasses import dataclass, field

from controllers.api.condition import Cause, Condition, ConditionType, Reason, find_provider_conflict, is_condition_true
from controllers.api.zone import Zone
from controllers.api.zone_unit import UnitRecordSet, UnitRecordSetStatus
from controllers.core.state.parts import MergedZoneUnit
from controllers.core.state.places import explain_copy_failure, find_failure, find_zone_failure, result_at
from lib.kube.objects import ObjectKey


def zone_conditions_at(place: MergedZoneUnit, zone: Zone) -> list[Condition]:
    """Return the conditions that a place reports for this generation of the Zone."""
    status = place.units[0].status.zone if place.units else None
    conditions = status.conditions if status is not None else ()
    return [each for each in conditions if each.observed_generation == zone.meta.generation]


def is_in_conflict(active: MergedZoneUnit, item: UnitRecordSet) -> bool:
    """Return whether someone else may have an item's name. Records shared with another owner do not count."""
    result = result_at(active, item)
    return (
        result is not None
        and find_provider_conflict(result.conditions) is not None
        and result.cause is not Cause.SHARED
    )


def is_blocked_by_tracking(active: MergedZoneUnit, item: UnitRecordSet) -> bool:
    result = result_at(active, item)
    return result is not None and result.cause is Cause.TRACKING_BLOCKED


def live_items(place: MergedZoneUnit) -> Iterator[UnitRecordSet]:
    return (item for item in place.items.values() if not item.deletion_requested)


def find_failures(zone: Zone, active: MergedZoneUnit, standby: MergedZoneUnit) -> Iterator[str]:
    """Yield what the provider of the standby place has refused."""
    if (failure := find_zone_failure(zone_conditions_at(standby, zone))) is not None:
        # Providers name the field of a Zone that has not moved.
        message = failure.message.replace("spec.adoption", "spec.moves[].adoption")
        yield f"The other place does not publish the zone: {message}"
        return
    for item in live_items(active):
        explanation = explain_copy_failure(result_at(standby, item))
        if explanation is not None and not _is_refused_at_both(item, active, standby):
            yield f"The other place does not publish {item.title}: {explanation}"


def find_failed_deletions(standby: MergedZoneUnit) -> dict[ObjectKey, Condition]:
    """Return why the provider cannot delete each of the items that it has tried to."""
    failures = {}
    for key, result in standby.results.items():
        item = standby.items.get(key)
        if item is not None and item.deletion_requested and (failure := find_failure(result)):
            failures[key] = failure
    return failures


def find_stuck_deletions(standby: MergedZoneUnit) -> Iterator[str]:
    """Yield why the provider does not release a place that was given up."""
    main = standby.units[0]
    is_deletion_seen = main.deleting and main.status.observed_generation == main.meta.generation
    if (
        is_deletion_seen
        and main.status.zone is not None
        and (failure := find_zone_failure(main.status.zone.conditions))
    ):
        yield f"The other place does not release the zone: {failure.message}"
    for key, failure in find_failed_deletions(standby).items():
        yield f"The other place does not delete {standby.items[key].title}: {failure.message}"


def _is_refused_at_both(item: UnitRecordSet, active: MergedZoneUnit, standby: MergedZoneUnit) -> bool:
    """Return whether an item is invalid wherever the zone is. A tenant must not stall a move with such a record."""
    failures = [find_failure(result_at(place, item)) for place in (active, standby)]
    return all(each is not None and each.reason == Reason.PROVIDER_INVALID_REQUEST for each in failures)


@dataclass(slots=True)
class Backlog:
    """What the destination lacked when the owner last edited the Zone, and has not published since.

    In a busy zone, some edit is always on its way, so a move cannot wait for a moment without one. Later edits are
    copied like all others, and their RecordSets report them. A new leader starts with a new backlog.
    """

    _generation: int | None = None
    _lacks_zone: bool = True
    _items: dict[ObjectKey, UnitRecordSet] = field(default_factory=dict)

    @property
    def is_empty(self) -> bool:
        return not self._lacks_zone and not self._items

    @property
    def record_sets(self) -> int:
        return len(self._items)

    def has_unseen_items(self, active: MergedZoneUnit, standby: MergedZoneUnit) -> bool:
        """Return whether the destination's provider has yet to report on an item that will be copied."""
        unseen = (item for key, item in self._items.items() if key not in standby.results)
        return any(not is_in_conflict(active, item) for item in unseen)

    def update(self, zone: Zone, active: MergedZoneUnit, standby: MergedZoneUnit) -> None:
        if self._generation != zone.meta.generation or not standby.units:
            self._generation = zone.meta.generation
            self._lacks_zone = True
            self._items = {item.key: item for item in live_items(active)}
        if is_condition_true(zone_conditions_at(standby, zone), ConditionType.PROGRAMMED):
            self._lacks_zone = False
        for item in list(self._items.values()):
            self._items |= _find_successors(item, active)
        self._items = {key: item for key, item in self._items.items() if _is_awaited(item, active, standby)}


def _find_successors(item: UnitRecordSet, active: MergedZoneUnit) -> dict[ObjectKey, UnitRecordSet]:
    """Return the items at the name of a deleted one. If a CNAME replaces an alias, the destination still lacks the name."""
    current = active.items.get(item.key)
    if current is not None and not current.deletion_requested:
        return {}
    return {key: active.items[key] for key in active.keys_at.get(item.name, ())}


def _is_awaited(item: UnitRecordSet, active: MergedZoneUnit, standby: MergedZoneUnit) -> bool:
    current = active.items.get(item.key)
    if current is None or current.deletion_requested or _is_refused_at_both(current, active, standby):
        return False
    result = standby.results.get(item.key)
    # A RecordSet that is edited all the time may never be Programmed, so it is enough that an edit has arrived.
    if result is not None and result.observed_generation > item.observed_generation:
        return not _has_reached_provider(result)
    copied = result_at(standby, current)
    return copied is None or not is_condition_true(copied.conditions, ConditionType.PROGRAMMED)


def _has_reached_provider(result: UnitRecordSetStatus) -> bool:
    """Return whether the provider serves an item's records, or has accepted the change that writes them."""
    # ProviderChangePending alone also covers a change that is not yet sent, and an alias whose target is not resolved.
    return result.cause is Cause.SUBMITTED or is_condition_true(result.conditions, ConditionType.PROGRAMMED)
