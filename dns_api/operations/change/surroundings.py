"""The few RecordSets that matter for the review of a simple edit, so that its cost does not grow with the zone.

Suppose that a user adds an address to `www.eu`. The record refers to no other name, and the edit removes nothing. So
only the records at `www.eu` and above it can conflict with the record or hide it. Unless one of those is a wildcard, a
delegation or a DNAME, no other record is affected. Every other edit is reviewed with the whole zone.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass

from controllers.api.group import RECORD_SETS
from dns_api.operations.change.records import Change
from dns_api.operations.diagnose.references import is_plain_data
from dns_api.operations.read.manifests import zone_ref_key
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import at_names, in_zones
from lib.kube.errors import Forbidden
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.name import APEX, with_ancestors


@dataclass(frozen=True, slots=True)
class Surroundings:
    """The stored RecordSets of a zone at the relative `names`."""

    zone: ObjectKey
    names: Collection[str]
    record_sets: Sequence[Manifest]


def names_around(names: Iterable[str]) -> set[str]:
    """Return relative names together with their ancestors, and the wildcards that can answer for any of them."""
    above = with_ancestors(names) - {APEX}
    wildcards = {".".join(["*", *name.split(".")[1:]]) for name in above}
    return {APEX, *above, *wildcards}


async def read_surroundings(reader: Reader, changes: Sequence[Change]) -> Surroundings | None:
    """Return what a simple edit depends on, or None if the changes are not one. Raises KubeError."""
    if not changes or not all(map(_writes_plain_data, changes)):
        return None
    zones, names = {each.record.zone_key for each in changes}, names_around(each.record.name for each in changes)
    where = at_names(zones, names)
    if len(zones) > 1 or where == in_zones(zones):
        return None
    (zone,) = zones
    with suppress(Forbidden):
        listed = [each for each in await reader.list_objects(RECORD_SETS, where=where) if zone_ref_key(each) == zone]
        if not any(map(_covers_other_names, listed)):
            return Surroundings(zone, names, listed)
    return None


def _writes_plain_data(change: Change) -> bool:
    old, new = change.old, change.new
    if new is None or change.removes_records or not is_plain_data(new.manifest) or _covers_other_names(new.manifest):
        return False
    return old is None or (old.key == new.key and old.zone_key == new.zone_key and is_plain_data(old.manifest))


def _covers_other_names(record_set: Manifest) -> bool:
    spec = record_set["spec"]
    return spec["name"].startswith("*") or spec["type"] in ("NS", "DNAME")
