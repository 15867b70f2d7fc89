"""What the controller would object to in a Zone's pending move. This module does no I/O."""

from collections.abc import Collection, Mapping
from dataclasses import replace

from controllers.api.move import MoveStep
from controllers.api.zone import Zone, pending_move
from controllers.api.zone_unit import ZoneUnit, ZoneUnitSpec, ZoneUnitStatus
from controllers.core.move import obstacles
from controllers.core.move.copies import Translator
from controllers.core.move.progress import live_items
from controllers.core.state.family import Lookups
from controllers.core.state.inputs import PlaceReader, ZoneInputs, is_at
from controllers.core.state.parts import MergedZoneUnit


def preview_move(
    inputs: ZoneInputs,
    parts: Mapping[int, ZoneUnitSpec] | None,
    places: PlaceReader,
    zones: Collection[Zone],
    lookups: Lookups,
) -> list[str]:
    """Return the obstacles that remain once the active ZoneUnits have the specs in `parts`. None leaves them as they are."""
    zone, standby = inputs.zone, inputs.move.standby
    move = pending_move(zone) if zone is not None else None
    # A new Zone is published at its first place before anything can be said.
    if zone is None or move is None or move.step is MoveStep.CANCEL or not zone.status.observed_generation:
        return []
    has_started = standby is not None and is_at(standby.units[0], zone, move)
    destination = standby if standby is not None and has_started else places.at(inputs, move)
    if obstacle := obstacles.find_zone_obstacle(inputs, destination, move):
        return [obstacle]

    active, _ = MergedZoneUnit.empty().updated(_with_specs(inputs.units, parts) if parts else inputs.units)
    translator = Translator({claim.key: claim for claim in inputs.record_sets}.get)
    copies = {item.key: translator.translate(item, active, destination) for item in live_items(active)}
    return list(obstacles.find_content_obstacles(inputs, destination, active, copies, zones, lookups))


def _with_specs(units: tuple[ZoneUnit, ...], parts: Mapping[int, ZoneUnitSpec]) -> list[ZoneUnit]:
    stored = {unit.spec.part: unit for unit in units}
    unreported = replace(units[0], status=ZoneUnitStatus())
    return [replace(stored.get(part, unreported), spec=spec) for part, spec in sorted(parts.items())]
