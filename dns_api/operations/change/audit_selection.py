"""Select the RecordSets that the audit of a change needs, so that a large zone is not parsed and checked in full.

Suppose that `app` is deleted, and `www` is a CNAME to `app`. The deletion can break `www`, so the audit needs `www` and
the records that decide how `www` and `app` resolve, such as a wildcard. Most other records of the zone are not needed.

Selecting too much only costs time, but selecting too little would change the findings. So the selection compares only
names, and ignores views and tenants.
"""

from collections.abc import Mapping, Sequence
from collections.abc import Set as AbstractSet
from typing import Final

from controllers.audit.findings import AuditedZone
from dns_api.operations.diagnose.references import Entry, read_entries
from dns_api.operations.read.store import StoredRecordSet
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.name import Fqdn, ancestors, is_at_or_below

_MAX_WILDCARDS: Final = 32
"""The number of affected wildcard names above which every RecordSet is selected.

Each such wildcard costs one pass over all targets, to find the targets that the wildcard can answer for.
"""


def select_related(
    zones: Mapping[ObjectKey, AuditedZone], listed: Sequence[Manifest], written: Mapping[ObjectKey, Manifest | None]
) -> list[Manifest]:
    """Return the RecordSets in `listed` that the audit of a change needs.

    These are the RecordSets whose findings the change can alter, and every RecordSet that the audit reads to check
    them. `written` has the new manifest of each changed RecordSet, or None for a deletion.
    """
    domains: dict[tuple[str, str], Fqdn] = {key: Fqdn(zone.domain) for key, zone in zones.items()}
    kept, changed = list[Entry](), list(read_entries(filter(None, written.values()), domains))
    for entry in read_entries(listed, domains):
        metadata = entry.manifest["metadata"]
        (changed if (metadata["namespace"], metadata["name"]) in written else kept).append(entry)

    entries = [*changed, *kept]
    dnames = tuple(f".{each.name}" for each in entries if each.type == "DNAME")
    if dnames and any(target.endswith(dnames) for each in entries for target in each.targets):
        # Some target is below a DNAME, which rewrites the target to a name that no record mentions. Comparing names
        # cannot follow that, so select everything.
        return list(listed)
    affected = _find_affected(changed, kept, domains)
    needed = _find_needed([*changed, *affected], kept)
    selected = {id(each.manifest) for each in (*changed, *needed)}
    return [each for each in listed if id(each) in selected]


def _is_published(entry: Entry) -> bool:
    return not StoredRecordSet(entry.manifest).is_unpublished and "deletionTimestamp" not in entry.manifest["metadata"]


def _find_affected(
    changed: Sequence[Entry], kept: Sequence[Entry], domains: Mapping[tuple[str, str], Fqdn]
) -> list[Entry]:
    """Return the unchanged records (`kept`) whose findings the `changed` records can alter.

    These are mainly the records that point to a changed name, directly or through a chain such as several CNAMEs. The
    records at or below a changed NS or DNAME record are affected too.
    """
    referrers: dict[str, list[Entry]] = {}
    for entry in kept:
        for target in entry.targets:
            referrers.setdefault(target, []).append(entry)

    pending = [each.name for each in changed]
    for zone in {each.zone for each in changed}:
        pending += _find_indirect_targets(referrers.keys(), kept, zone, domains[zone])
    affected: list[Entry] = []
    if barriers := {each.name for each in changed if each.type in ("NS", "DNAME")}:
        pending += (name for name in referrers if not barriers.isdisjoint(ancestors(name)))
        affected += (each for each in kept if not barriers.isdisjoint((each.name, *ancestors(each.name))))
    leading_there = _follow_referrers(referrers, pending)
    return list(kept) if leading_there is None else affected + leading_there


def _find_indirect_targets(
    targets: AbstractSet[str], kept: Sequence[Entry], zone: tuple[str, str], domain: Fqdn
) -> list[str]:
    """Return the `targets` inside a zone that have no published, unchanged records of their own.

    A change at a different name can alter how such a target resolves, for example by adding or deleting a wildcard.
    """
    solid = {each.name for each in kept if each.name in targets and each.zone == zone and _is_published(each)}
    return [name for name in targets - solid if is_at_or_below(name, domain)]


def _follow_referrers(referrers: dict[str, list[Entry]], pending: list[str]) -> list[Entry] | None:
    """Return the records that point to one of the `pending` names, directly or through other records.

    `referrers` maps each target name to the records that point to that name. Both arguments are modified. Return None
    if more than _MAX_WILDCARDS wildcard names are affected.
    """
    affected: list[Entry] = []
    expanded: set[str] = set()
    while pending:
        name = pending.pop()
        found = referrers.pop(name, ())
        affected += found
        pending += (each.name for each in found)
        if name.startswith("*.") and name not in expanded:
            expanded.add(name)
            if len(expanded) > _MAX_WILDCARDS:
                return None
            pending += (each for each in referrers if each.endswith(name[1:]))
    return affected


def _find_needed(starts: Sequence[Entry], kept: Sequence[Entry]) -> list[Entry]:
    """Return the records in `kept` that decide how the names and the targets of the records `starts` resolve."""
    by_name: dict[str, list[Entry]] = {}
    for entry in kept:
        by_name.setdefault(entry.name, []).append(entry)
    # A name without records still exists if its zone has a record below the name (an empty non-terminal). One such
    # record per name and zone is enough to prove that, and is kept as the witness.
    witnesses: dict[str, dict[tuple[str, str], Entry]] = {}
    for entry in kept:
        above = entry.name.partition(".")[2]
        if entry.zone not in witnesses.get(above, ()) and _is_published(entry):
            for each in ancestors(entry.name):
                witnesses.setdefault(each, {}).setdefault(entry.zone, entry)

    needed, seen = list[Entry](), set[str]()
    pending = [name for each in starts for name in (each.name, *each.targets)]
    while pending:
        if (name := pending.pop()) in seen:
            continue
        seen.add(name)
        found = by_name.get(name, ())
        needed += found
        pending += (target for each in found for target in each.targets)
        pending += (each.name for each in witnesses.get(name, {}).values())
        if above := name.partition(".")[2]:
            pending += (above, f"*.{above}")
    return needed
