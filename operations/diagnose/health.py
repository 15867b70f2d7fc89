"""Which published records do not work. Lists call a record or zone Live only if nothing is found here.

This sends no DNS query, so it knows only what follows from the records that the user can read.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Final

from controllers.audit.findings import AuditedRecord, AuditedZone, AuditFinding
from controllers.audit.findings import Directory as AuditIndex
from kube.errors import Forbidden
from kube.objects import ObjectKey
from operations.diagnose.audit import read_audited_record, read_empty_zones
from operations.diagnose.directory import Directory
from operations.diagnose.finding import Finding, Status
from operations.diagnose.hidden import HIDDEN, Barrier, explain_barrier, find_barriers
from operations.read.objects import StoredZone
from operations.read.reader import Reader
from operations.read.store import LIVE, Record, list_records, summarize_status
from zonemodel.name import ancestors

BROKEN: Final = "Broken"
DEGRADED: Final = "Degraded"
MAX_ZONE_HOPS: Final = 3
"""How often a chain is followed into zones that are not listed. What lies beyond is unknown."""


@dataclass(frozen=True, slots=True)
class Health:
    """The first fault of each RecordSet that is published but does not work, by the keys of its Zone and itself."""

    faults: Mapping[ObjectKey, Mapping[ObjectKey, Finding]] = field(default_factory=dict)

    def fault_of(self, record: Record) -> Finding | None:
        return self.faults.get(record.zone_key, {}).get(record.key)

    def record_status(self, record: Record) -> str:
        """Return Hidden, Broken, or else what the RecordSet's conditions say."""
        if (fault := self.fault_of(record)) is None:
            return record.status
        return HIDDEN if fault.cause == HIDDEN else BROKEN

    def zone_status(self, zone: StoredZone) -> str:
        """Return Degraded for a live Zone with such a record, or else what its conditions say."""
        status = summarize_status(zone.manifest)
        return DEGRADED if status == LIVE and zone.key in self.faults else status


async def read_health(reader: Reader, listed: Sequence[StoredZone], records: Sequence[Record]) -> Health:
    """Check `records`, which are all that the user can read in the `listed` Zones. Raises KubeError.

    The records of another Zone are read only if one of these leads there.
    """
    zones = {each.key: each for each in listed}
    with suppress(Forbidden):
        zones = {each.key: each for each in await reader.list_zones()} | zones
    empty = await read_empty_zones(reader, list(zones.values()))
    known, read = list(records), {each.key for each in listed}
    result = _check(records, _fill(empty, read, known))
    for _ in range(MAX_ZONE_HOPS):
        reached = [each for each in zones.values() if each.domain in result.domains and each.key not in read]
        if not reached:
            break
        keys = [each.key for each in reached]
        known += await list_records(reader.client, reached, reader.namespace, await reader.list_record_sets(keys))
        read.update(keys)
        result = _check(records, _fill(empty, read, known))
    return _explain(records, result, zones, known)


@dataclass(frozen=True, slots=True)
class _Result:
    """The faults by RecordSet, and the domains of the zones that can change or explain them."""

    broken: Mapping[ObjectKey, AuditFinding]
    hidden: Mapping[ObjectKey, Barrier]
    domains: frozenset[str]


def _fill(empty: Mapping[ObjectKey, AuditedZone], read: set[ObjectKey], records: Iterable[Record]) -> list[AuditedZone]:
    members: dict[ObjectKey, list[AuditedRecord]] = {key: [] for key in read}
    for record in records:
        if audited := read_audited_record(record.manifest, empty):
            members[record.zone_key].append(audited)
    return [
        replace(zone, records=members[key]) if key in read else replace(zone, is_complete=False)
        for key, zone in empty.items()
    ]


def _check(records: Sequence[Record], zones: Sequence[AuditedZone]) -> _Result:
    index, hidden = AuditIndex(zones), find_barriers(zones)
    broken, names = {}, {each.name for each in hidden.values()}
    for record in records:
        checked = index.check(record.key)
        names |= checked.names
        if found := next((each for each in checked.findings if not each.is_dismissed), None):
            broken[record.key] = found
    closest = (next(filter(index.zones_at, (name, *ancestors(name))), "") for name in names)
    return _Result(broken, hidden, frozenset(closest))


def _explain(
    records: Sequence[Record], result: _Result, zones: Mapping[ObjectKey, StoredZone], known: Sequence[Record]
) -> Health:
    directory = Directory(list(zones.values()), known if result.hidden else ())
    faults: dict[ObjectKey, dict[ObjectKey, Finding]] = {}
    for record in records:
        if barrier := result.hidden.get(record.key):
            fault = explain_barrier(record, barrier, zones[record.zone_key], directory)
        elif found := result.broken.get(record.key):
            fault = report_broken(found)
        else:
            continue
        if record.status == LIVE:  # Any other status already says that the record does not work, and why.
            faults.setdefault(record.zone_key, {})[record.key] = fault
    return Health(faults)


def report_broken(found: AuditFinding) -> Finding:
    """Convert a finding of the audit, which the manager runs too."""
    record, problem = found.record, found.problem
    subject = f"{record.name} {record.type}"
    return Finding(
        Status.PROBLEM,
        problem.message,
        f"RecordSet {record.owner}",
        problem.fix,
        check="audit",
        subject=subject,
        cause=problem.cause,
    )
