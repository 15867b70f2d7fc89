"""Advance a predicted cluster to the moment when the providers have published a plan.

The controllers wait for each other. For example, a child zone is delegated only once its provider serves it. A
prediction cannot ask a provider, so it assumes that every provider succeeds, and writes the status that would follow.
"""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import Final

from controllers.api.condition import ACCEPTED, PROGRAMMED, Condition, ConditionResult, ConditionType
from controllers.api.meta import ApiObject
from controllers.api.move import MovePhase
from controllers.api.record_set import RecordSet
from controllers.api.zone import Zone, active_spec, count_switched, place_key_of
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_unit import (
    UnitRecordSetStatus,
    UnitZoneStatus,
    ZoneUnit,
    ZoneUnitSpec,
    ZoneUnitStatus,
    part_name,
    select_active,
)
from controllers.core.preview.zone_diff import ClusterState, DryRunPlan, PlanAction, ZoneDiff
from controllers.core.state.inputs import child_keys_of, class_key_of, zone_key_of
from dns_api.operations.read.glue import header_of
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn

UNKNOWN_SERVER: Final = "unknown-name-server.invalid"
"""A placeholder for the name servers of a new zone, which the provider has not assigned yet."""


def units_by_zone(state: ClusterState) -> dict[ObjectKey, list[ZoneUnit]]:
    """Return the active ZoneUnits of each Zone, sorted by part number. Any other key gives an empty list."""
    found: dict[ObjectKey, list[ZoneUnit]] = defaultdict(list)
    for unit in sorted(select_active(state.zone_units.values()), key=lambda each: each.spec.part):
        found[unit.spec.zone.ref.key].append(unit)
    return found


def with_conditions[Object: (Zone, ZoneClass, RecordSet)](
    obj: Object, results: Mapping[str, ConditionResult]
) -> Object:
    """Return an object whose status has these results, by condition type, for the object's current generation."""
    kept: list[Condition] = [each for each in obj.status.conditions if each.type not in results]
    added: list[Condition] = [_build_condition(kind, result, obj.meta.generation) for kind, result in results.items()]
    return replace(obj, status=obj.status.model_copy(update={"conditions": (*kept, *added)}))


def _build_condition(kind: str, result: ConditionResult, generation: int | None = None) -> Condition:
    return Condition(
        type=kind, status=result.status, reason=result.reason, message=result.message, observed_generation=generation
    )


def assume_served(state: ClusterState, plan: DryRunPlan) -> ClusterState:
    """Return `state` once the core controller has written `plan`, and the providers have published the result."""
    classes, zones = dict(state.zone_classes), dict(state.zones)
    record_sets, units = dict(state.record_sets), dict(state.zone_units)
    for key in (each.zone_class for each in plan.assumed):
        classes[key] = with_conditions(classes[key], {ConditionType.ACCEPTED: ACCEPTED})
    stored = units_by_zone(state)
    edited_classes = {each.zone_class for each in plan.assumed}
    for zone in state.zones.values():
        # A plan omits a Zone whose name servers change only because its ZoneClass does.
        if class_key_of(zone) in edited_classes and (own := stored[zone.key]):
            zones[zone.key], own[0] = _report_zone(zone, classes[class_key_of(zone)], own[0])
            units[own[0].key] = own[0]
    for diff in (each for each in plan.zones if each.key in zones):
        zone, old_units = zones[diff.key], stored[diff.key]
        if diff.result is not None:
            zone = with_conditions(zone, {ConditionType.ACCEPTED: diff.result})
        new_units = _write_units(zone, diff, old_units)
        if new_units:
            zone, new_units[0] = _report_zone(zone, classes.get(class_key_of(zone)), new_units[0])
        zones[diff.key] = zone
        for unit in old_units:
            del units[unit.key]
        units.update((each.key, each) for each in new_units)
        _report_record_sets(diff, {item.key for unit in new_units for item in unit.spec.record_sets}, record_sets)
    return replace(state, zone_classes=classes, zones=zones, record_sets=record_sets, zone_units=units)


def _write_units(zone: Zone, diff: ZoneDiff, stored: Sequence[ZoneUnit]) -> list[ZoneUnit]:
    """Return a Zone's ZoneUnits with the planned specs, after the provider has written and deleted the records."""
    if diff.parts is None:
        return list(stored)
    by_part = {unit.spec.part: unit for unit in stored}
    created = {each.key for each in diff.record_sets if each.action is PlanAction.CREATE}
    units = []
    for part, spec in sorted(diff.parts.items()):
        meta = replace(zone.meta, name=part_name(place_key_of(zone).name, part))
        unit = by_part.get(part, ApiObject(meta, spec, ZoneUnitStatus()))
        units.append(_publish(unit, spec, created))
    return units


def _publish(unit: ZoneUnit, spec: ZoneUnitSpec, created: Collection[ObjectKey]) -> ZoneUnit:
    items = tuple(each for each in spec.record_sets if not each.deletion_requested)
    results = [each for each in unit.status.record_sets if each.key not in created]
    programmed = (_build_condition(ConditionType.PROGRAMMED, PROGRAMMED),)
    for item in (each for each in items if each.key in created):
        result = UnitRecordSetStatus(
            record_set_namespace=item.record_set_namespace,
            record_set_name=item.record_set_name,
            observed_generation=item.observed_generation,
            conditions=programmed,
        )
        results.append(result)
    status = unit.status.model_copy(update={"record_sets": tuple(results)})
    return replace(unit, spec=spec.model_copy(update={"record_sets": items}), status=status)


def _report_zone(zone: Zone, zone_class: ZoneClass | None, main: ZoneUnit) -> tuple[Zone, ZoneUnit]:
    """Return a Zone and part 0 of its ZoneUnits with the status that the provider is expected to report.

    A new zone is assumed to be Programmed. The name servers of a hosted primary zone are taken from the ZoneClass.
    """
    status = main.status.zone
    if status is None:
        programmed = _build_condition(ConditionType.PROGRAMMED, PROGRAMMED)
        status = UnitZoneStatus(conditions=(programmed,), name_servers=(UNKNOWN_SERVER,))
        zone = with_conditions(zone, {ConditionType.PROGRAMMED: PROGRAMMED})
    header = header_of(zone_class, Fqdn(zone.spec.domain_name))
    if header is not None and zone.spec.secondary is None:
        status = status.model_copy(update={"name_servers": tuple(each.name for each in header.name_servers)})
    zone = replace(zone, status=zone.status.model_copy(update={"name_servers": status.name_servers}))
    return zone, replace(main, status=main.status.model_copy(update={"zone": status}))


def _report_record_sets(diff: ZoneDiff, items: Collection[ObjectKey], record_sets: dict[ObjectKey, RecordSet]) -> None:
    """Update the RecordSets that `diff` lists. `items` are the keys of the RecordSets that the zone then publishes."""
    for each in diff.record_sets:
        record_set = record_sets.get(each.key)
        if record_set is None:
            continue
        if record_set.deleting and each.key not in items:
            del record_sets[each.key]
        elif each.result is not None:
            results: dict[str, ConditionResult] = {ConditionType.ACCEPTED: each.result}
            if each.result.accepted:
                results[ConditionType.PROGRAMMED] = PROGRAMMED
            record_sets[each.key] = with_conditions(record_set, results)


def without_record_sets(state: ClusterState, deleted: Collection[ObjectKey]) -> ClusterState:
    """Return `state` without some RecordSets, and without their items in the ZoneUnits."""
    units = {}
    for key, unit in state.zone_units.items():
        items = tuple(each for each in unit.spec.record_sets if each.key not in deleted)
        units[key] = replace(unit, spec=unit.spec.model_copy(update={"record_sets": items}))
    record_sets = {key: each for key, each in state.record_sets.items() if key not in deleted}
    return replace(state, record_sets=record_sets, zone_units=units)


def without_zone(state: ClusterState, deleted: ObjectKey) -> ClusterState:
    """Return `state` once a Zone is gone, together with its ZoneUnits, its records and its automatic delegation."""
    record_sets = {
        key for key, each in state.record_sets.items() if deleted in (zone_key_of(each), *child_keys_of(each))
    }
    units = {key: each for key, each in state.zone_units.items() if each.spec.zone.ref.key != deleted}
    zones = {key: each for key, each in state.zones.items() if key != deleted}
    return without_record_sets(replace(state, zones=zones, zone_units=units), record_sets)


def with_finished_moves(state: ClusterState) -> ClusterState:
    """Return `state` once each Zone whose move is to finish has switched to the destination."""
    zones, units = dict(state.zones), dict(state.zone_units)
    for zone in state.zones.values():
        move, finished = zone.status.move, zone.spec.finished_moves
        if move is None or move.standby is None or finished <= count_switched(zone.spec, zone.status):
            continue
        switch = {"phase": MovePhase.FINISHED, "switched": finished, "place": move.standby.place, "standby": None}
        status = zone.status.model_copy(update={"move": move.model_copy(update=switch)})
        zones[zone.key] = replace(zone, spec=active_spec(zone.spec.declared, status), status=status)
        for unit in (each for each in state.zone_units.values() if each.spec.zone.ref.key == zone.key):
            if not unit.spec.zone.standby:
                del units[unit.key]
                continue
            active = unit.spec.zone.model_copy(update={"standby": None})
            units[unit.key] = replace(unit, spec=unit.spec.model_copy(update={"zone": active}))
    return replace(state, zones=zones, zone_units=units)
