"""The checks for records that are valid, but do not work as their authors mean."""

from collections.abc import AsyncIterator, Sequence
from itertools import islice

from controllers.api.proxy import SHARED_PROXY_FIX, describe_shared_proxy
from controllers.api.traits import traits_of
from controllers.audit.findings import AuditedZone
from dns_api.operations.diagnose.audit import NOT_DETECTED, read_all_zones, run_audit
from dns_api.operations.diagnose.directory import Directory
from dns_api.operations.diagnose.doctor.report import ok, warning
from dns_api.operations.diagnose.doctor.zones import MAX_REPORTED_OBJECTS, scan_records, scan_zones
from dns_api.operations.diagnose.finding import Finding
from dns_api.operations.diagnose.health import report_hidden_by_status
from dns_api.operations.diagnose.hidden import explain_barrier, find_barriers
from dns_api.operations.read.reader import Reader
from lib.zonemodel.chain import ADDRESS_TYPES


async def check_records(reader: Reader) -> AsyncIterator[Finding]:
    """Warn about the records that are valid but do not work."""
    zones = await read_all_zones(reader)
    findings = [each for each in await run_audit(reader, zones) if not each.is_dismissed]
    hidden = [each async for each in check_hidden(reader, zones)]
    if not findings and not hidden:
        yield ok("audit", "records", f"no findings. {NOT_DETECTED}")
    for each in findings[:MAX_REPORTED_OBJECTS]:
        record, problem = each.record, each.problem
        message = f"{problem.cause}: {record.name} {record.type}: {problem.message}"
        yield warning("audit", f"recordsets/{record.owner}", message, problem.fix)
    if (more := len(findings) - MAX_REPORTED_OBJECTS) > 0:
        yield warning("audit", "records", f"{more} more findings", "open the Diagnostics page of `dns-api console`")
    for finding in hidden:
        yield finding


async def check_hidden(reader: Reader, audited: Sequence[AuditedZone]) -> AsyncIterator[Finding]:
    """Warn about the records for whose names a delegation or a child zone answers."""
    found_barriers = find_barriers(audited)
    if restricted := {each.key for each in audited if each.is_restricted}:
        # The delegation can be in a namespace that the user cannot read.
        zones = [each for each in await reader.list_zones() if each.key in restricted]
        warned = await scan_records(reader, zones, lambda each: report_hidden_by_status(each) is not None)
        for record in warned[:MAX_REPORTED_OBJECTS]:
            if record.key not in found_barriers and (hidden := report_hidden_by_status(record)):
                yield warning("audit", f"recordsets/{record.key}", f"{hidden.cause}: {hidden.message}", hidden.fix)
    barriers = list(found_barriers.values())
    if not barriers:
        return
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


async def check_proxy(reader: Reader) -> AsyncIterator[Finding]:
    """Warn about the records that Cloudflare proxies although their RecordSets turn the proxy off."""
    zones = [zone async for zone in scan_zones(reader) if traits_of(zone.spec.provider.name).has_proxy]
    if not zones:
        return
    records = await scan_records(reader, zones, lambda each: each.type in ADDRESS_TYPES and not each.is_unpublished)
    proxied = {(each.zone_key, each.name): each for each in records if each.is_proxied}
    overruled = (each for each in records if not each.is_proxied and (each.zone_key, each.name) in proxied)
    for each in islice(overruled, MAX_REPORTED_OBJECTS):
        problem = describe_shared_proxy(each, proxied[each.zone_key, each.name])
        yield warning("proxy", f"recordsets/{each.key}", problem, SHARED_PROXY_FIX)
