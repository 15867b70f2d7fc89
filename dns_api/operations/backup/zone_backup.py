"""The backup of one zone that is about to be deleted. It has what the deletion removes, as far as the user can read it."""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import count
from pathlib import Path
from typing import Final, override

from controllers.api.condition import ConditionType, is_condition_true
from controllers.api.group import NAMESPACES, RECORD_SETS, SECRETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from controllers.api.proxy import PROXY
from controllers.api.zone import count_switched
from controllers.api.zone_history import ZONE_HISTORIES, archive_name
from controllers.api.zone_unit import ERASED_STATE, UnitRecordSetStatus
from dns_api.operations.backup.archive import RESOURCES, Backup, HeldDomain, Objects, encode_backup
from dns_api.operations.backup.items import (
    is_being_deleted,
    items_of,
    owner_of,
    published_keys,
    results_of,
    with_items,
    zone_of_unit,
)
from dns_api.operations.change.builder import DEDICATED_ANNOTATION
from dns_api.operations.change.proposal import Effect, Proposal, Step, WriteContext
from dns_api.operations.change.records import Change
from dns_api.operations.change.result import Deed
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.manifests import without
from dns_api.operations.read.objects import StoredZone, select_active_units
from dns_api.operations.read.reader import Reader, get_optional, is_partial
from dns_api.operations.read.selection import Selection, named, units_of
from dns_api.operations.read.zone_backups import backup_directory, backup_prefix
from dns_api.operations.zones.connection import TOKEN_KEY, connection_objects
from dns_api.operations.zones.deletion import Deletion, Erasure
from dns_api.operations.zones.tsig import secret_key_of
from dns_api.operations.zones.undelete import without_deletion
from lib.base.files import replace_file
from lib.base.paths import exists
from lib.kube.client import Client
from lib.kube.errors import Forbidden, ResourceNotServed
from lib.kube.objects import Manifest, ObjectKey, ResourceRef

_CHOOSE_DIRECTORY: Final = "set XDG_STATE_HOME to a directory that you can write"


@dataclass(frozen=True, slots=True)
class SaveBackup(Step):
    """Write the backup of a zone to a file, before the steps that remove its objects."""

    zone: StoredZone
    namespace: str
    """The user's own namespace."""
    file: Path
    erasure: Erasure

    @override
    def deeds(self) -> Sequence[Deed]:
        return ()

    @override
    def effects(self) -> Sequence[Effect]:
        return ()

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        return ()

    @override
    async def write(self, context: WriteContext) -> None:
        backup = await collect_zone_backup(Reader(context.client, self.namespace), self.zone, self.erasure)
        try:
            self.file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            replace_file(self.file, encode_backup(backup), is_private=True)
        except OSError as error:
            problem = f"cannot write the backup {self.file} ({error.strerror}), so nothing was changed"
            raise CommandError(problem, _CHOOSE_DIRECTORY) from error


def backup_name(zone: StoredZone) -> str:
    """Return the file name of a Zone's backup. It differs for each Zone that has had the domain."""
    return f"{backup_prefix(zone.domain)}{zone.meta.uid[:8]}.json"


def format_restore_command(zone: StoredZone) -> str:
    """Return the command that restores a downloaded backup, when run in the directory of that file."""
    return f"dns-api restore {backup_name(zone)} --zone {zone.key}"


def first_backup_file(zone: StoredZone) -> Path:
    """Return the file that has a zone as it was before its deletion began. Raises CommandError."""
    try:
        return backup_directory() / backup_name(zone)
    except RuntimeError as error:
        raise CommandError("there is no home directory for the backup of the zone", _CHOOSE_DIRECTORY) from error


async def with_backup(reader: Reader, proposal: Proposal, zone: StoredZone) -> Proposal:
    """Save a zone before the steps of a proposal. Raises CommandError or KubeError."""
    first = file = first_backup_file(zone)
    # An interrupted deletion has removed some records, so its backup must not be replaced.
    numbers = count(2)
    while zone.deleting and exists(file):
        file = first.with_stem(f"{first.stem}-{next(numbers)}")
    erasure = next((each.erasure for each in proposal.steps_of(Deletion)), Erasure.NOTHING)
    steps = [SaveBackup(zone, reader.namespace, file, erasure), *proposal.steps]
    notes = [f"A backup is saved first, as {file}.", *await describe_secrets(reader.client, zone)]
    return replace(proposal, steps=steps, notes=[*proposal.notes, *notes])


async def describe_secrets(client: Client, zone: StoredZone) -> list[str]:
    """Return a sentence for each credential that this user's backup of a zone would contain. Raises KubeError."""
    notes = []
    for ref, key in dict.fromkeys(_dependencies(zone)):
        if ref == SECRETS and (secret := await _get_generated(client, ref, key)):
            kind = "API token" if TOKEN_KEY in secret.get("data", {}) else "TSIG key"
            notes.append(f"The backup contains the {kind} from Secret {key}, so keep the file as safe as a password.")
    return notes


async def collect_zone_backup(reader: Reader, zone: StoredZone, erasure: Erasure) -> Backup:
    """Read the objects that `restore --zone` needs to undo the deletion of a zone. Raises KubeError.

    Shared classes and credentials, DNSSEC keys and update keys outlive the Zone, so they stay out of the file.
    So do the references to what the `erasure` removes at the provider. If the deletion does not get that far, the live
    ZoneUnits still have them, and a restore prefers those.
    """
    client, key = reader.client, zone.key
    objects: Objects = {ref: {} for ref in RESOURCES}
    objects[ZONES][key] = without_deletion(zone.manifest)
    # The ZoneUnits come first, so that none refers to a RecordSet that was created in the meantime.
    units = await _list(reader, ZONE_UNITS, key.namespace, units_of([key]))
    objects[ZONE_UNITS] = _by_key(without_deletion(each) for each in units if _is_unit_in_use(each, key))
    listed = _by_key(await reader.list_record_sets([key]))
    objects[RECORD_SETS] = _select_saved(listed, objects[ZONE_UNITS].values())
    absent = await _select_still_published(reader, key, published_keys(objects) - listed.keys())
    histories = await _list(reader, ZONE_HISTORIES, key.namespace, named([key.name, archive_name(key.name)]))
    objects[ZONE_HISTORIES] = _by_key(histories)
    for ref, dependency in _dependencies(zone):
        if found := await _get_generated(client, ref, dependency):
            objects[ref][dependency] = found
    for name in sorted({each.namespace for found in objects.values() for each in found}):
        if namespace := await get_optional(client, NAMESPACES, ObjectKey("", name)):
            objects[NAMESPACES][ObjectKey("", name)] = namespace
    if erasure is not Erasure.NOTHING:
        _forget_provider_records(objects)
    if erasure is Erasure.ZONE:
        _forget_provider_zone(objects, zone)
    return Backup(objects, zone=key, neighbors=await _list_neighbors(reader, zone), absent=absent)


async def _select_still_published(reader: Reader, zone: ObjectKey, missing: set[ObjectKey]) -> list[ObjectKey]:
    """Leave out the RecordSets that were deleted, together with their records, after the ZoneUnits were read."""
    units = await _list(reader, ZONE_UNITS, zone.namespace, units_of([zone])) if missing else []
    items = (item for unit in units if zone_of_unit(unit) == zone for item in items_of(unit))
    return sorted(missing.intersection(owner_of(each) for each in items if not is_being_deleted(each)))


def _forget_provider_records(objects: Objects) -> None:
    """Make the restored RecordSets create their records. Any that exist by then are someone else's."""
    for unit in select_active_units(list(objects[ZONE_UNITS].values())):
        results = [_as_erased(each) for each in results_of(unit).values()]
        forgotten = with_items(unit, (without(each, "adoption") for each in items_of(unit)))
        forgotten["status"] = unit.get("status", {}) | {"recordSets": results}
        objects[ZONE_UNITS][ObjectKey.parse(unit)] = forgotten
    for key, record_set in objects[RECORD_SETS].items():
        objects[RECORD_SETS][key] = record_set | {"spec": without(record_set["spec"], "adoption")}


def _as_erased(result: Manifest) -> Manifest:
    """Reduce an item's provider state to whether it had records. A refused request must not return as a holder."""
    if "provider" in result and (status := UnitRecordSetStatus.model_validate(result)).has_records:
        # The records are created again, and must then get the proxy setting that they had.
        data = {"data": {PROXY: status.proxy_decision.dump()}} if status.proxy_decision is not None else {}
        return result | {"provider": {"state": ERASED_STATE, **data}}
    return without(result, "provider")


def _forget_provider_zone(objects: Objects, zone: StoredZone) -> None:
    """Make the restored Zone create a new zone at its active place."""
    for unit in select_active_units(list(objects[ZONE_UNITS].values())):
        spec = unit["spec"] | {"zone": without(unit["spec"]["zone"], "adoption")}
        status = without(unit["status"], "zone", "provider")
        objects[ZONE_UNITS][ObjectKey.parse(unit)] = unit | {"spec": spec, "status": status}
    manifest = objects[ZONES][zone.key]
    spec = manifest["spec"]
    if switched := count_switched(zone.spec, zone.status):
        moves = list(spec["moves"])
        moves[switched - 1] = without(moves[switched - 1], "adoption")
        objects[ZONES][zone.key] = manifest | {"spec": spec | {"moves": moves}}
    else:
        objects[ZONES][zone.key] = manifest | {"spec": without(spec, "adoption")}


def _is_unit_in_use(unit: Manifest, zone: ObjectKey) -> bool:
    is_emptied_part = "deletionTimestamp" in unit["metadata"] and not items_of(unit) and unit["spec"].get("part")
    return zone_of_unit(unit) == zone and not is_emptied_part


def _select_saved(listed: dict[ObjectKey, Manifest], units: Iterable[Manifest]) -> dict[ObjectKey, Manifest]:
    """Return the readable RecordSets. One whose deletion is blocked still has its records, so it is saved as present."""
    published = {owner_of(item) for unit in units for item in items_of(unit) if not is_being_deleted(item)}
    readable = {key: each for key, each in listed.items() if not is_partial(each)}
    return {key: without_deletion(each) if key in published else each for key, each in readable.items()}


def _dependencies(zone: StoredZone) -> list[tuple[ResourceRef, ObjectKey]]:
    """Return the objects that `zone create` or `zone move` may have generated for a Zone."""
    found = [(SECRETS, secret_key_of(zone.key))] if zone.spec.secondary is not None else []
    for place in zone.spec.places:
        placed = replace(zone, spec=zone.spec.at(place))
        found.append((ZONE_CLASSES, placed.class_key))
        found += connection_objects(placed)
    return found


async def _list_neighbors(reader: Reader, zone: StoredZone) -> list[HeldDomain]:
    """Return the other Zones that hold a domain at, above or below that of `zone`."""
    overlapping = [*await reader.list_zones_above([zone.domain]), *await reader.list_zones_below([zone.domain])]
    return [HeldDomain(each.key, each.domain) for each in overlapping if each.key != zone.key and _holds_domain(each)]


def _holds_domain(zone: StoredZone) -> bool:
    # A Zone that is rejected later keeps its ZoneUnit, and the name servers in its status come from there.
    return is_condition_true(zone.status.conditions, ConditionType.ACCEPTED) or bool(zone.status.name_servers)


async def _list(reader: Reader, ref: ResourceRef, namespace: str, where: Selection) -> list[Manifest]:
    with suppress(Forbidden, ResourceNotServed):
        return await reader.list_objects(ref, namespace, where)
    return []


async def _get_generated(client: Client, ref: ResourceRef, key: ObjectKey) -> Manifest | None:
    found = await get_optional(client, ref, key)
    return found if found and DEDICATED_ANNOTATION in found["metadata"].get("annotations", {}) else None


def _by_key(objects: Iterable[Manifest]) -> dict[ObjectKey, Manifest]:
    return {ObjectKey.parse(each): each for each in objects}
