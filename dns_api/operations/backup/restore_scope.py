"""The part of a backup that belongs to one zone, and the preview of a restore. Nothing here does I/O."""

from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from controllers.api.action import ACTION_ANNOTATION
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import (
    CHANGED_BY_ANNOTATION,
    HOSTED_ZONES,
    NAMESPACES,
    RECORD_SETS,
    SECRETS,
    ZONE_CLASSES,
    ZONE_UNITS,
    ZONES,
)
from controllers.api.move import zone_name_of
from controllers.api.record_withdrawal import RECORD_WITHDRAWAL_WAIVERS, RECORD_WITHDRAWALS
from controllers.api.sync_state import SYNC_STATES
from controllers.api.update_key import UPDATE_KEYS
from controllers.api.zone_history import ZONE_HISTORIES, archive_name
from controllers.api.zone_unit import Awaited
from dns_api.operations.backup.archive import IDENTITIES, RESOURCES, Objects, referenced_secrets
from dns_api.operations.backup.holders import select_returning
from dns_api.operations.backup.items import is_written_by_controller, items_of, owner_of, with_items, zone_of_unit
from dns_api.operations.change.diff import compare_lines
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.manifests import without, zone_ref_key
from dns_api.operations.read.moves import classes_in_use
from dns_api.operations.read.objects import StoredZone, parse_each, select_active_units
from dns_api.operations.read.store import Record, choose_zone, dnssec_status
from lib.kube.objects import Manifest, ObjectKey, ResourceRef
from lib.zonemodel.name import Fqdn, ancestors

_DERIVED: Final = (ZONE_HISTORIES, ZONE_UNITS, HOSTED_ZONES)
"""Kinds that follow from the others, so a preview omits them."""


def find_saved_zone(backup: Objects, text: str, *, destructive: bool = False) -> ObjectKey:
    """Find a Zone by NAMESPACE/NAME, name, domain or network. Raises CommandError."""
    zone = choose_zone(parse_each(StoredZone.parse, backup[ZONES].values()), text, "", destructive=destructive)
    if zone is None:
        choices = ", ".join(map(str, sorted(backup[ZONES]))) or "none"
        raise CommandError(f"no Zone in the backup matches {text}; choose one of: {choices}")
    return zone.key


@dataclass(frozen=True, slots=True)
class Scope:
    """What to restore, and the live objects to compare it with. `failures` say which records cannot return, and why."""

    backup: Objects
    live: Objects
    warnings: tuple[str, ...] = ()
    failures: tuple[str, ...] = ()


def select_zone(backup: Objects, live: Objects, zone: ObjectKey, absent: Collection[ObjectKey] = ()) -> Scope:
    """Narrow a restore to one zone, so that it changes no other.

    Sources can publish in several zones, so they are left as they are. See `select_returning` for their records.
    """
    selected = _objects_of_zone(backup, zone, select_returning(backup, live, zone, absent))
    if _is_absent_hosted_child(backup, live, zone):
        selected = _as_unserved(selected)
    others = parse_each(StoredZone.parse, (each for key, each in live[ZONES].items() if key != zone))
    shared, warnings = set[ObjectKey]().union(*map(classes_in_use, others)), list[str]()
    needed = classes_in_use(StoredZone.parse(backup[ZONES][zone]))
    for settings, saved_class in _only(backup[ZONE_CLASSES], needed).items():
        live_class = live[ZONE_CLASSES].get(settings)
        if live_class is None or settings not in shared:
            selected[ZONE_CLASSES][settings] = saved_class
        elif live_class["spec"] != saved_class["spec"]:
            warnings.append(f"ZoneClass {settings} keeps its current settings, because other zones use it")
        identity = ObjectKey(settings.namespace, saved_class["spec"].get("identityRef", {}).get("name", ""))
        for ref in IDENTITIES:  # Other classes may use an existing one.
            selected[ref] |= _only(backup[ref], {identity} - live[ref].keys())

    signing_keys = ObjectKey(*dnssec_status(backup[ZONES][zone]).get("secret", "").rpartition("/")[::2])
    selected[SECRETS] = _only(backup[SECRETS], {*referenced_secrets(selected), signing_keys})
    used = {key.namespace for found in selected.values() for key in found}
    selected[NAMESPACES] = {key: each for key, each in backup[NAMESPACES].items() if key.name in used}

    narrowed = {ZONES: _only(live[ZONES], {zone}), ENDPOINT_RECORD_SETS: {}}
    return Scope(selected, live | narrowed, tuple(warnings))


def _objects_of_zone(backup: Objects, zone: ObjectKey, returning: Collection[ObjectKey]) -> Objects:
    def where(ref: ResourceRef, belongs: Callable[[Manifest], bool]) -> dict[ObjectKey, Manifest]:
        return {key: each for key, each in backup[ref].items() if belongs(each)}

    selected: Objects = {ref: {} for ref in RESOURCES}
    selected[ZONES] = _only(backup[ZONES], {zone})
    selected[ZONE_HISTORIES] = _only(backup[ZONE_HISTORIES], {zone, zone._replace(name=archive_name(zone.name))})
    for ref in (UPDATE_KEYS, RECORD_WITHDRAWALS):
        selected[ref] = where(ref, lambda each: zone_ref_key(each) == zone)
    selected[SYNC_STATES] = where(SYNC_STATES, lambda each: each["spec"].get("zoneRef") == zone._asdict())
    selected[HOSTED_ZONES] = where(HOSTED_ZONES, lambda each: zone_of_snapshot(each) == zone)
    claims = {each["metadata"]["uid"] for each in selected[RECORD_WITHDRAWALS].values()}
    selected[RECORD_WITHDRAWAL_WAIVERS] = where(
        RECORD_WITHDRAWAL_WAIVERS, lambda each: each["spec"]["claimRef"]["uid"] in claims
    )
    hand_written = where(RECORD_SETS, lambda each: zone_ref_key(each) == zone and not is_written_by_controller(each))
    selected[RECORD_SETS] = hand_written | _only(backup[RECORD_SETS], returning)
    for key, unit in where(ZONE_UNITS, lambda each: zone_of_unit(each) == zone).items():
        selected[ZONE_UNITS][key] = with_items(unit, (each for each in items_of(unit) if owner_of(each) in returning))
    return selected


def _is_absent_hosted_child(backup: Objects, live: Objects, zone: ObjectKey) -> bool:
    spec = StoredZone.parse(backup[ZONES][zone]).spec
    units = live[ZONE_UNITS].values()
    if spec.provider.name != HOSTED_ZONES.group or zone in map(zone_of_unit, units):
        return False
    parents = ancestors(spec.domain_name)
    return any(each["spec"]["zone"]["domainName"] in parents for each in units)


def _as_unserved(selected: Objects) -> Objects:
    """Make a child zone take over from its parent again, as a new one does.

    The parent has answered for the domain since the deletion. A snapshot that is served at once could hide newer records
    of the parent, and would fail validation until a signed parent has the delegation again.
    """
    units = dict(selected[ZONE_UNITS])
    for unit in select_active_units(list(units.values())):
        zone = unit["spec"]["zone"] | {"awaits": Awaited.NAMES.value}
        units[ObjectKey.parse(unit)] = unit | {"spec": unit["spec"] | {"zone": zone}, "status": {}}
    return selected | {ZONE_UNITS: units, HOSTED_ZONES: {}}


def _only(objects: dict[ObjectKey, Manifest], keys: Collection[ObjectKey]) -> dict[ObjectKey, Manifest]:
    return {key: each for key, each in objects.items() if key in keys}


def zone_of_snapshot(hosted: Manifest) -> ObjectKey:
    key = ObjectKey.parse(hosted)
    return key._replace(name=zone_name_of(hosted["spec"].get("page", {}).get("zone", key.name)))


@dataclass(frozen=True, slots=True)
class Preview:
    """The objects and records that a restore changes, and their totals."""

    lines: Sequence[str]
    is_empty: bool


def build_preview(
    scope: Scope, replaced: Collection[ResourceRef], pruned: Collection[ObjectKey], lost_state: Iterable[str] = ()
) -> Preview:
    """Compare a backup with the live objects. Objects of the kinds `replaced` are reset to the backup.

    `lost_state` has lines about the controllers' own objects. They follow from any other change, so they are shown
    only if there is none.
    """
    lines = []
    counts = {"create": 0, "reset": 0}
    before = [scope.live[RECORD_SETS][key] for key in pruned]
    after = []
    for ref in (each for each in RESOURCES if each not in _DERIVED):
        for key, saved in sorted(scope.backup[ref].items()):
            current = scope.live[ref].get(key)
            if current and not (ref in replaced and differs(current, saved)):
                continue
            verb = "reset" if current else "create"
            counts[verb] += 1
            if ref == RECORD_SETS:
                before += [current] if current else []
                after.append(saved)
            else:
                lines.append(f"{verb} {ref.kind} {key}")
    for row in compare_lines(_record_lines(before, scope), _record_lines(after, scope)):
        lines += row.format_lines()
    if not pruned and not any(counts.values()):
        lines = list(lost_state)
        counts["reset"] = len(lines)
    lines.append(f"Plan: {counts['create']:,} to create, {counts['reset']:,} to reset, {len(pruned):,} to delete")
    return Preview(lines, not pruned and not any(counts.values()))


def differs(current: Manifest, saved: Manifest) -> bool:
    return _restored_fields(current) != _restored_fields(saved)


def _restored_fields(obj: Manifest) -> object:
    metadata = obj["metadata"]
    # These annotations describe the latest write, and not the object.
    annotations = without(metadata.get("annotations", {}), CHANGED_BY_ANNOTATION, ACTION_ANNOTATION)
    return obj["spec"], metadata.get("labels", {}), annotations, "deletionTimestamp" in metadata


def _record_lines(record_sets: list[Manifest], scope: Scope) -> list[str]:
    zones, lines = scope.live[ZONES] | scope.backup[ZONES], list[str]()
    for each in record_sets:
        key = ObjectKey(*zone_ref_key(each))
        if "deletionTimestamp" not in each["metadata"]:
            lines += Record(each, zones[key]["spec"]["domainName"] if key in zones else Fqdn(key.name)).format_lines()
    return lines
