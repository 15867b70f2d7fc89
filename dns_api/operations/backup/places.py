"""A restore does not move a zone that exists, because its delegation is not restored. Nothing here does I/O."""

from collections.abc import Sequence
from dataclasses import replace

from controllers.api.group import HOSTED_ZONES, ZONE_UNITS, ZONES
from controllers.api.move import place_name
from controllers.api.zone_unit import part_name
from dns_api.operations.backup.archive import Objects
from dns_api.operations.backup.items import zone_of_unit
from dns_api.operations.backup.restore_scope import Scope, zone_of_snapshot
from dns_api.operations.read.objects import select_active_units
from lib.kube.objects import Manifest, ObjectKey


def keep_places(scope: Scope) -> Scope:
    """Adapt a backup to the places that its zones have now."""
    backup, live, warnings = scope.backup, scope.live, list(scope.warnings)
    for key in sorted(backup[ZONES].keys() & live[ZONES].keys()):
        saved_moves, live_moves = (each[ZONES][key]["spec"].get("moves") for each in (backup, live))
        if not (saved_moves or live_moves) or not (units := _active_units(live, key)):
            continue
        backup = _keep_place(backup, live[ZONES][key], units)
        if saved_moves != live_moves:
            warnings.append(f"Zone {key} has other moves than in the backup; it is restored where it is now")
    return replace(scope, backup=backup, warnings=tuple(warnings))


def _active_units(objects: Objects, zone: ObjectKey) -> list[Manifest]:
    return select_active_units([each for each in objects[ZONE_UNITS].values() if zone_of_unit(each) == zone])


def _keep_place(backup: Objects, live_zone: Manifest, live_units: Sequence[Manifest]) -> Objects:
    zone, place = ObjectKey.parse(live_zone), live_units[0]["spec"]["zone"]
    saved = backup[ZONES][zone]
    # A move can set all three.
    spec = saved["spec"] | {name: live_zone["spec"].get(name) for name in ("moves", "adoption", "delegation")}
    restored = saved | {"spec": {name: value for name, value in spec.items() if value is not None}}

    # The ZoneUnits of another class have another provider's state. The manager then starts from the RecordSets.
    # It also brings a standby place and the snapshots up to date.
    units = {key: each for key, each in backup[ZONE_UNITS].items() if zone_of_unit(each) != zone}
    for unit in _active_units(backup, zone):
        if unit["spec"]["zone"]["zoneClassRef"] == place["zoneClassRef"]:
            name = part_name(place_name(zone.name, place.get("place")), unit["spec"].get("part", 0))
            placed = {"metadata": unit["metadata"] | {"name": name}, "spec": unit["spec"] | {"zone": place}}
            units[zone._replace(name=name)] = unit | placed
    snapshots = {key: each for key, each in backup[HOSTED_ZONES].items() if zone_of_snapshot(each) != zone}
    return backup | {ZONES: backup[ZONES] | {zone: restored}, ZONE_UNITS: units, HOSTED_ZONES: snapshots}
