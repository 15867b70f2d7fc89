"""The check that reports the audit's findings."""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence

from operations.diagnose.audit import NOT_DETECTED, read_all_zones, run_audit
from operations.diagnose.directory import Directory
from operations.diagnose.doctor.report import ok, warning
from operations.diagnose.doctor.zones import MAX_REPORTED_OBJECTS, scan_records
from operations.diagnose.finding import Finding
from operations.diagnose.hidden import Barrier, explain_barrier, find_barriers
from operations.read.reader import Reader


async def check_records(reader: Reader) -> AsyncIterator[Finding]:
    """Warn about the records that are valid but do not work."""
    zones = await read_all_zones(reader)
    findings = [each for each in await run_audit(reader, zones) if not each.is_dismissed]
    barriers = list(find_barriers(zones).values())
    if not findings and not barriers:
        yield ok("audit", "records", f"no findings. {NOT_DETECTED}")
    for each in findings[:MAX_REPORTED_OBJECTS]:
        record, problem = each.record, each.problem
        message = f"{problem.cause}: {record.name} {record.type}: {problem.message}"
        yield warning("audit", f"recordsets/{record.owner}", message, problem.fix)
    if (more := len(findings) - MAX_REPORTED_OBJECTS) > 0:
        yield warning("audit", "records", f"{more} more findings", "open the Audit page of `dns-api console`")
    if barriers:
        async for finding in _explain_hidden(reader, barriers):
            yield finding


async def _explain_hidden(reader: Reader, barriers: Sequence[Barrier]) -> AsyncIterator[Finding]:
    shown = {each.record.owner: each for each in barriers[:MAX_REPORTED_OBJECTS]}
    names = {each.record.name for each in shown.values()}
    zones = await reader.list_zones()
    records = await scan_records(reader, zones, lambda record: record.fqdn in names)
    directory, by_key = Directory(zones, records), {each.key: each for each in zones}
    for record in records:
        if barrier := shown.get(record.key):
            found = explain_barrier(record, barrier, by_key[record.zone_key], directory)
            yield warning("audit", f"recordsets/{record.key}", f"{found.cause}: {found.message}", found.fix)
    if more := len(barriers) - len(shown):
        yield warning("audit", "records", f"{more} more are hidden", "run `dns-api record list`")
