"""Accessors for the ZoneUnits and RecordSets of a backup, which stay in the form that the API server returned."""

from collections.abc import Container, Iterable, Mapping

from controllers.api.group import RECORD_SETS, ZONE_UNITS
from dns_api.operations.backup.archive import Backup, Objects
from dns_api.operations.read.store import StoredRecordSet
from lib.kube.objects import Manifest, ObjectKey


def zone_of_unit(unit: Manifest) -> ObjectKey:
    return ObjectKey(**unit["spec"]["zone"]["ref"])


def items_of(unit: Manifest) -> list[Manifest]:
    return list(unit["spec"].get("recordSets", ()))


def with_items(unit: Manifest, items: Iterable[Manifest]) -> Manifest:
    return unit | {"spec": unit["spec"] | {"recordSets": list(items)}}


def without_items(units: Mapping[ObjectKey, Manifest], owners: Container[ObjectKey]) -> dict[ObjectKey, Manifest]:
    """Remove the items of some RecordSets from ZoneUnits."""
    return {
        key: with_items(unit, (each for each in items_of(unit) if owner_of(each) not in owners))
        for key, unit in units.items()
    }


def published_keys(objects: Objects) -> set[ObjectKey]:
    """Return the RecordSets that have an item."""
    return {owner_of(item) for unit in objects[ZONE_UNITS].values() for item in items_of(unit)}


def absent_keys(backup: Backup) -> set[ObjectKey]:
    """Return the RecordSets that had an item but did not exist, because their deletion was held or they were lost."""
    if backup.zone is not None:
        return set(backup.absent)
    return published_keys(backup.objects) - backup.objects[RECORD_SETS].keys()


def results_of(unit: Manifest) -> dict[ObjectKey, Manifest]:
    """Return the provider's status entry of each RecordSet."""
    return {owner_of(result): result for result in unit.get("status", {}).get("recordSets", ())}


def owner_of(item: Manifest) -> ObjectKey:
    """Return the RecordSet of an item or of a status entry."""
    return ObjectKey(item["recordSetNamespace"], item["recordSetName"])


def tenant_of(item: Manifest) -> str:
    return str(item.get("tenantNamespace") or item["recordSetNamespace"])


def is_being_deleted(item: Manifest) -> bool:
    return bool(item.get("deletionRequested"))


def is_written_by_controller(record_set: Manifest) -> bool:
    """Return whether a controller writes a RecordSet, for a source or for another zone."""
    stored = StoredRecordSet(record_set)
    return stored.is_for_source or stored.derivation is not None
