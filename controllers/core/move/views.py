"""What a move to another server group would change in other Zones. This module does no I/O."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from controllers.api.condition import ConditionResult
from controllers.api.zone import Zone
from controllers.api.zone_unit import ZoneUnit
from controllers.core.move.copies import evaluate_place, with_zone_fields
from controllers.core.move.neighbors import is_revoked_tenant
from controllers.core.state.family import Lookups, read_family
from controllers.core.state.inputs import ZoneInputs
from controllers.derived.forward_zones import Origins, select_forward_zones
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import is_at_or_below


def find_view_changes(
    current: ZoneInputs, destination: ZoneInputs, lookups: Lookups, zones: Iterable[Zone]
) -> Iterator[str]:
    """Yield the delegations and PTR records that depend on the zone's server group. `zones` are all Zones."""
    empty, own = evaluate_place(destination), current.units[0].spec.zone
    if isinstance(empty, ConditionResult) or empty.zone.group == own.group:
        return

    def at_destination(unit: ZoneUnit) -> ZoneUnit:
        if unit.spec.zone.ref != own.ref:
            return unit
        spec = with_zone_fields(
            unit.spec, server_group=empty.zone.server_group, zone_class_ref=empty.zone.zone_class_ref
        )
        return replace(unit, spec=spec.model_copy(update={"provider": empty.provider}))

    moved = replace(
        lookups,
        units_at=lambda domain: list(map(at_destination, lookups.units_at(domain))),
        units_of=lambda key: list(map(at_destination, lookups.units_of(key))),
    )
    zones = sorted(zones, key=lambda each: each.key)
    neighbors = [each for each in zones if each.meta.namespace == own.ref.namespace]
    for zone in zones:
        wants_delegation = zone.spec.delegation is not None and not is_revoked_tenant(zone, own.ref.namespace)
        if wants_delegation and is_at_or_below(zone.spec.domain_name, own.domain_name):
            yield from _find_changed_parents(zone, lookups, moved, own.ref.namespace)
    for reverse in (each for each in neighbors if each.spec.reverse is not None):
        for key in sorted(_forward_zones(reverse, neighbors, lookups) - _forward_zones(reverse, neighbors, moved)):
            yield (
                f"Zone {reverse.key} would lose the PTR records of Zone {key}, because their server groups would differ. "
                "Set its spec.reverse.zones to the Zones that it should keep. Those of another group must be public."
            )


def _find_changed_parents(child: Zone, lookups: Lookups, moved: Lookups, namespace: str) -> Iterator[str]:
    before, after = _parents_of(child, lookups), _parents_of(child, moved)
    fix = f"Set spec.delegation.serverGroup of Zone {child.key} to the group of its parent, or remove spec.delegation."
    for key in sorted(before - after):
        yield f"Zone {key} would stop delegating {child.spec.domain_name}. {fix}"
    # A tenant must not stall the move by asking for a delegation in the destination's group.
    if child.meta.namespace == namespace:
        for key in sorted(after - before):
            yield f"Zone {key} would disclose the name servers of Zone {child.key}. {fix}"


def _parents_of(zone: Zone, lookups: Lookups) -> set[ObjectKey]:
    family = read_family(lookups, zone.meta.namespace, zone.spec.domain_name)
    found = set()
    for parent in family.parents:
        for child in family.children_of(parent):
            if child.key == zone.key and child.trusts(parent) and child.is_in_view_of(parent):
                found.add(parent.key)
    return found


def _forward_zones(reverse: Zone, neighbors: Sequence[Zone], lookups: Lookups) -> set[ObjectKey]:
    main_units = [unit for zone in neighbors for unit in lookups.units_of(zone.key) if not unit.spec.part]
    selection = select_forward_zones(reverse, main_units, Origins(lookups.zone, lookups.zone_class))
    return {each.key for each in selection.zones} if selection is not None else set()
