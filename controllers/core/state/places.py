"""Coordinate the core controller and the move controller while a Zone moves. This module does no I/O. See ADR 0023.

Suppose that example.com moves from the hosted provider to Cloudflare. The core controller writes the active ZoneUnits,
for the hosted provider. The move controller writes the standby ZoneUnits, for Cloudflare. The core controller must not
write while the two places swap roles, so the controllers signal each step in the Zone's status:

    Controller   Status field that it writes   Meaning of that write
    move         move.phase: Switching         The core controller must stop composing.
    core         servedBy: the new place       The core controller has stopped, and the informer shows its last write.
    move         move.phase: any other         The new place has every item and is active. Composing can continue.

For example, the second row means that the core controller sets `status.servedBy` to Cloudflare. The move controller
then knows that its last copy of the items will not miss a write of the core controller.
"""

from collections.abc import Sequence
from operator import attrgetter

from controllers.api.condition import (
    Cause,
    Condition,
    ConditionType,
    Reason,
    build_condition,
    condition_false,
    is_condition_true,
)
from controllers.api.move import MovePhase, MoveStep
from controllers.api.zone import ProviderData, ServedBy, Zone, ZoneStatus, count_switched, pending_move
from controllers.api.zone_unit import UnitRecordSet, UnitRecordSetStatus, ZoneUnit, ownership_of, select_active
from controllers.core.state.family import current_data
from controllers.core.state.inputs import is_at, place_of
from controllers.core.state.parts import MergedZoneUnit


def may_compose(zone: Zone, all_units: Sequence[ZoneUnit]) -> bool:
    """Return whether the core controller may write a Zone's active ZoneUnits now.

    During a move, the core controller must wait until it agrees with the move controller on which place is active.
    """
    if not is_switch_acknowledged(zone):
        return False
    if is_at_rest(zone, all_units):
        return True
    move = zone.status.move
    # Wait until the move controller has seen this generation of the Zone. Otherwise, the core controller could remove
    # the finalizer of a deleted Zone while the request that creates the standby ZoneUnits is still in flight. Nothing
    # would ever delete those ZoneUnits.
    if move is None or move.observed_generation != zone.meta.generation:
        return False
    return move.phase is not MovePhase.SWITCHING and move.switched == locate(zone, select_active(all_units))


def has_places(zone: Zone, all_units: Sequence[ZoneUnit]) -> bool:
    """Return whether a Zone needs `status.move`: it declares a move, or has a ZoneUnit at a place other than 0."""
    return bool(zone.spec.moves) or any(map(place_of, all_units))


def is_at_rest(zone: Zone, all_units: Sequence[ZoneUnit]) -> bool:
    """Return whether the move controller has nothing to do: the zone has never moved, or its last move has ended."""
    status = zone.status.move
    if not has_places(zone, all_units):
        return status is None
    pending = pending_move(zone)
    is_requested = pending is not None and pending.step is not MoveStep.CANCEL
    end = MovePhase.FINISHED if pending is None else MovePhase.CANCELLED
    if is_requested or status is None or status.phase is not end:
        return False
    has_one_place = all(place_of(unit) == status.place and not unit.spec.zone.standby for unit in all_units)
    return has_one_place and status.switched == locate(zone, all_units)


def locate(zone: Zone, active: Sequence[ZoneUnit]) -> int:
    """Return the index of the entry in `spec.places` that the `active` ZoneUnits were written for.

    The Zone's status normally has the same index. But after the status was lost or restored from a backup, the status
    can be wrong, and the ZoneUnits decide.
    """
    switched, places = count_switched(zone.spec, zone.status), zone.spec.places
    if not active:
        # Without ZoneUnits, there are no records to move. So a live Zone starts at the place of its last finished move.
        return switched if zone.deleting else zone.spec.finished_moves
    main = min(active, key=attrgetter("spec.part"))
    if main.spec.zone.domain_name != zone.spec.domain_name:
        # The ZoneUnits have a different domain, so they are left over from a deleted Zone with the same object name.
        # The composition reports that problem.
        return switched
    for index in (switched, *reversed(range(zone.spec.finished_moves + 1))):
        if is_at(main, zone, places[index]):
            return index
    return switched


def served_by(zone: Zone) -> ServedBy:
    return ServedBy(provider=zone.spec.provider.name, switched=count_switched(zone.spec, zone.status))


def is_switch_acknowledged(zone: Zone) -> bool:
    """Return whether the core controller has updated `status.servedBy` to the place that `status.move` calls active."""
    if zone.status.move is None:
        return True
    seen = zone.status.served_by.switched if zone.status.served_by is not None else 0
    return seen == count_switched(zone.spec, zone.status)


def acknowledge_switch(zone: Zone, all_units: Sequence[ZoneUnit]) -> ZoneStatus:
    """Return the Zone's status with which the core controller acknowledges that a move has switched places.

    `servedBy`, the name servers, the provider data and the ownership status then describe the new place.
    """
    move = zone.status.move
    if move is None or is_switch_acknowledged(zone):
        return zone.status
    units = sorted((unit for unit in all_units if place_of(unit) == move.place), key=attrgetter("spec.part"))
    update = {
        "served_by": served_by(zone),
        "name_servers": name_servers_of(units),
        "provider": ProviderData(name=zone.spec.provider.name, data=current_data(units[0]) if units else None),
        "ownership": ownership_of(units),
    }
    return zone.status.model_copy(update=update)


# Reading the results that the provider of one place has reported


def name_servers_of(units: Sequence[ZoneUnit]) -> tuple[str, ...]:
    status = units[0].status.zone if units else None
    return status.name_servers if status is not None else ()


def find_failure(result: UnitRecordSetStatus | None) -> Condition | None:
    """Return the condition that says why a provider cannot publish an item. Work in progress is not a failure."""
    return _first_failure(result.conditions, result.cause) if result is not None else None


def find_zone_failure(conditions: Sequence[Condition]) -> Condition | None:
    """Return the condition that says why a provider cannot publish a zone. Work in progress is not a failure."""
    return _first_failure(conditions, None)


def _first_failure(conditions: Sequence[Condition], cause: Cause | None) -> Condition | None:
    for condition in conditions:
        if condition.type in list(ConditionType) and condition.is_failure(cause):
            return condition
    return None


def result_at(place: MergedZoneUnit, item: UnitRecordSet) -> UnitRecordSetStatus | None:
    """Return the result that the provider at one place of a moving zone reports for the item's current generation.

    Return None if the place has no such result yet, or is deleting its copy of the item.
    """
    stored, result = place.items.get(item.key), place.results.get(item.key)
    if stored is None or stored.deletion_requested or result is None or not result.describes(item):
        return None
    return result


def explain_copy_failure(result: UnitRecordSetStatus | None) -> str | None:
    """Return why a moving zone's standby place cannot publish an item, or None if it has not failed.

    A provider that finds existing records advises the user to set `spec.adoption`. But that field of a RecordSet
    applies only to the active place, so the advice is changed to the move's `recordAdoption`.
    """
    failure = find_failure(result)
    if result is None or failure is None:
        return None
    message = failure.message.replace("spec.adoption", "the Zone's spec.moves[].recordAdoption")
    is_conflict = failure.reason in (Reason.PROVIDER_CONFLICT, Reason.EXTERNAL_RESOURCE_MISMATCH)
    # With any other cause, the ownership entries are the problem, and an adoption would not help.
    if is_conflict and result.cause in (None, Cause.OTHER_OWNER):
        return f"{message} A move adopts records only until it is Ready."
    return message


def combine_results(
    item: UnitRecordSet | None, result: UnitRecordSetStatus | None, standby: MergedZoneUnit
) -> UnitRecordSetStatus | None:
    """Return the result to show for an item of a moving zone, given the `result` at the active place.

    Resolvers may query either place. So Programmed=True becomes False until the `standby` place has published the
    records too.
    """
    if not standby.units or item is None or item.deletion_requested or result is None:
        return result
    copied = result_at(standby, item)
    is_published = is_condition_true(result.conditions, ConditionType.PROGRAMMED)
    is_copied = copied is not None and is_condition_true(copied.conditions, ConditionType.PROGRAMMED)
    if not is_published or is_copied:
        return result
    zone_class = standby.units[0].spec.zone.zone_class_ref.key
    message = f"The zone is moving, and ZoneClass {zone_class} has not published the records yet."
    waiting = condition_false(Reason.PROVIDER_CHANGE_PENDING, message)
    if (failure := explain_copy_failure(copied)) is not None:
        # Pass on only the failure's message. The failure's reason may be declared only by the standby place's Provider.
        waiting = condition_false(Reason.PROVIDER_CHANGE_DEFERRED, f"{message} {failure}")
    others = (each for each in result.conditions if each.type != ConditionType.PROGRAMMED)
    programmed = build_condition(ConditionType.PROGRAMMED, waiting, item.observed_generation)
    return result.model_copy(update={"conditions": (*others, programmed)})
