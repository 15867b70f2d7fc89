"""The check for zones that are still published although their Zone is gone, as after an interrupted undeletion."""

import shlex
from collections.abc import AsyncIterator
from typing import Final

from controllers.api.group import ZONE_UNITS, ZONES
from dns_api.operations.diagnose.doctor.report import failed
from dns_api.operations.diagnose.finding import Finding
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.scan import scan_all
from dns_api.operations.read.zone_backups import find_latest_backup
from lib.kube.errors import NotFound
from lib.kube.objects import ObjectKey, ReadOnlyManifest

_UNITS_PER_PAGE: Final = 5
"""One ZoneUnit holds as much as a page of RecordSets."""


async def check_missing_zones(reader: Reader) -> AsyncIterator[Finding]:
    """Report each ZoneUnit without a Zone. The manager keeps it, because the Zone may be created again."""
    seen = {ObjectKey.parse(each) async for each in scan_all(reader, ZONES)}
    async for unit in scan_all(reader, ZONE_UNITS, _UNITS_PER_PAGE):
        key = ObjectKey(**unit["spec"]["zone"]["ref"])
        if key in seen or "deletionTimestamp" in unit["metadata"]:
            continue
        seen.add(key)
        try:
            await reader.client.get(ZONES, **key._asdict())  # It may be newer than the list, or malformed.
        except NotFound:
            message = "the Zone is gone, but its records are still published and take no changes"
            yield failed("objects", f"zones/{key}", message, _describe_fix(key, unit))


def _describe_fix(zone: ObjectKey, unit: ReadOnlyManifest) -> str:
    file = find_latest_backup(unit["spec"]["zone"]["domainName"], unit["metadata"]["uid"])
    if file is None:
        return f"apply the Zone's manifest again, or restore a backup with `dns-api restore FILE --zone {zone}`"
    return f"get it back with `{shlex.join(['dns-api', 'restore', str(file), '--zone', str(zone)])}`"
