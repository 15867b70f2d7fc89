"""The check that reports the audit's findings."""

from __future__ import annotations

from collections.abc import AsyncIterator

from operations.diagnose.audit import NOT_DETECTED, audit_zones
from operations.diagnose.doctor.finding import Finding, ok, warning
from operations.diagnose.doctor.zones import MAX_REPORTED_OBJECTS
from operations.read.reader import Reader


async def check_records(reader: Reader) -> AsyncIterator[Finding]:
    """Warn about the records that are valid but do not work."""
    findings = await audit_zones(reader)
    if not findings:
        yield ok("audit", "records", f"no findings. {NOT_DETECTED}")
    for each in findings[:MAX_REPORTED_OBJECTS]:
        record, problem = each.record, each.problem
        message = f"{problem.cause}: {record.name} {record.type}: {problem.message}"
        yield warning("audit", f"recordsets/{record.owner}", message, problem.fix)
    if (more := len(findings) - MAX_REPORTED_OBJECTS) > 0:
        yield warning("audit", "records", f"{more} more findings", "open the Audit page of `dns-api console`")
