"""The check for entries of `spec.takeovers` that have served their purpose."""

from collections import defaultdict
from collections.abc import AsyncIterator, Iterator, Sequence
from typing import Final

from controllers.api.condition import ConditionType, is_condition_true
from controllers.api.group import ZONE_UNITS
from controllers.api.zone import HOSTNAMES
from controllers.api.zone_unit import ZoneUnit, parse_zone_unit
from dns_api.operations.diagnose.doctor.report import warning
from dns_api.operations.diagnose.doctor.zones import scan_zones
from dns_api.operations.diagnose.finding import Finding
from dns_api.operations.read.objects import StoredZone, parse_each
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.scan import scan_all
from lib.base.text import format_list
from lib.kube.objects import ObjectKey

MAX_LISTED: Final = 10
_UNITS_PER_PAGE: Final = 5
"""One ZoneUnit holds as much as a page of RecordSets."""


async def check_takeovers(reader: Reader) -> AsyncIterator[Finding]:
    """Warn about each Zone that still lists a takeover whose namespace publishes the hostname."""
    zones = {zone.key: zone async for zone in scan_zones(reader) if zone.spec.takeovers}
    if not zones:
        return
    used: defaultdict[ObjectKey, set[str]] = defaultdict(set)
    async for obj in scan_all(reader, ZONE_UNITS, _UNITS_PER_PAGE):
        for unit in parse_each(parse_zone_unit, [dict(obj)]):
            zone = zones.get(unit.spec.zone.ref.key)
            if zone is not None and not unit.spec.zone.standby:
                used[zone.key].update(_find_used(zone, unit))
    for key, entries in used.items():
        if entries:
            yield _describe(zones[key], sorted(entries))


def _find_used(zone: StoredZone, unit: ZoneUnit) -> Iterator[str]:
    """Yield the takeovers that have a live record set in this part, as NAMESPACE/NAME."""
    takeovers = {(each.namespace, each.name) for each in zone.spec.takeovers or ()}
    results = unit.status.record_sets
    live = {each.key for each in results if is_condition_true(each.conditions, ConditionType.PROGRAMMED)}
    for item in unit.spec.record_sets:
        if item.key in live and item.type in HOSTNAMES.types and (item.tenant, item.name) in takeovers:
            yield f"{item.tenant}/{item.name}"


def _describe(zone: StoredZone, used: Sequence[str]) -> Finding:
    message = (
        f"{zone.domain} still lists takeovers that have been used: {format_list(used, MAX_LISTED)}. "
        "Each lets its namespace overwrite the records that anyone creates at that name later."
    )
    flags = " ".join(f"--take-over '{each}'" for each in used[:MAX_LISTED])
    fix = (
        "Remove them from `takeovers` in the chart's values or the Zone's manifest. The records stay. "
        f"If the Zone has neither, run `dns-api zone set {zone.key} --remove {flags}`."
    )
    return warning("takeovers", f"zones/{zone.key}", message, fix)
