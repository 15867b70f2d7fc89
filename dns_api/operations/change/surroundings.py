"""The few RecordSets that matter for the review of a simple edit, so that its cost does not grow with the zone.

Suppose that a user adds an address to `www.eu`. The record refers to no other name, and the edit removes nothing. So
only the records at `www.eu` and above it can conflict with the record or hide it. Unless one of those is a wildcard, a
delegation or a DNAME, no other record is affected.

A CNAME, MX or SRV record is as simple, except for the audit, which follows targets. The audit needs no more than the
surroundings of the targets if those are plain hosts, and if no other record leads to the edited name. Every other edit
is reviewed with the whole zone.
"""

from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass

from controllers.api.group import RECORD_SETS
from dns_api.operations.change.records import ADDRESSES, Change
from dns_api.operations.diagnose.references import find_targets, is_plain_data
from dns_api.operations.read.manifests import zone_ref_key
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import at_names, in_zones, mentioning, of_types
from dns_api.operations.read.store import ObjectStatus, StoredRecordSet
from lib.kube.errors import Forbidden
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.name import APEX, Fqdn, relative_to, with_ancestors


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
    if not changes or not all(_writes_plain_data(each) or _writes_pointer(each) for each in changes):
        return None
    return await _read_around(reader, changes, ())


async def read_audited_surroundings(reader: Reader, changes: Sequence[Change]) -> Surroundings | None:
    """Like `read_surroundings`, with what the audit reads to follow the targets. Raises KubeError."""
    pointers = [each.record for each in changes if _writes_pointer(each)]
    if not pointers or not all(_writes_plain_data(each) or _writes_pointer(each) for each in changes):
        return await read_surroundings(reader, changes)
    domain, targets = pointers[0].domain, {name for each in pointers for name in find_targets(each.manifest)}
    inside = {name for each in targets if (name := relative_to(Fqdn(each), domain))}
    around = await _read_around(reader, changes, inside)
    if around is None or not all(_is_plain_host(around, each) for each in inside):
        return None
    with suppress(Forbidden):
        names = {*targets, *(each.fqdn for each in pointers)}
        has_other_zones = any(each.key != around.zone for each in await reader.list_zones_above(names))
        if not has_other_zones and not await _may_be_target(reader, {each.fqdn for each in pointers}):
            return around
    return None


def _is_plain_host(around: Surroundings, name: str) -> bool:
    found = [StoredRecordSet(each) for each in around.record_sets if each["spec"]["name"] == name]
    if any(
        each.type == "CNAME" or (each.type in ADDRESSES and not is_plain_data(dict(each.manifest))) for each in found
    ):
        return False
    return any(each.type in ADDRESSES and each.status is ObjectStatus.LIVE for each in found)


async def _may_be_target(reader: Reader, names: set[str]) -> bool:
    """Return whether a record of any zone leads to or below one of `names`. A DNAME can, without mentioning it."""
    above = with_ancestors(names)
    dnames = await reader.list_objects(RECORD_SETS, where=of_types(["DNAME"]))
    if any(not above.isdisjoint(find_targets(each)) for each in dnames):
        return True
    listed = await reader.list_objects(RECORD_SETS, where=mentioning(names))
    return any(not names.isdisjoint(with_ancestors(find_targets(each))) for each in listed)


async def _read_around(reader: Reader, changes: Sequence[Change], others: Collection[str]) -> Surroundings | None:
    zones = {each.record.zone_key for each in changes}
    names = names_around([*(each.record.name for each in changes), *others])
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


def _writes_pointer(change: Change) -> bool:
    old, new = change.old, change.new
    if new is None or change.removes_records or new.type not in ("CNAME", "MX", "SRV") or new.options:
        return False
    return not _covers_other_names(new.manifest) and (old is None or (old.key, old.zone_key) == (new.key, new.zone_key))


def _covers_other_names(record_set: Manifest) -> bool:
    spec = record_set["spec"]
    return spec["name"].startswith("*") or spec["type"] in ("NS", "DNAME")
