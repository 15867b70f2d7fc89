"""Checks for private data that anyone can look up."""

from collections.abc import AsyncIterator, Collection
from typing import Final

from controllers.api.addresses import list_targets
from controllers.api.exposed_records import (
    describe_private_data,
    describe_public_reverse_zone,
    describe_wider_audience,
    include_widens_audience,
    list_private_data,
)
from controllers.api.exposed_zones import find_exposed_zones
from controllers.api.server_group import PRIVATE_GROUP
from controllers.api.zone_tree import is_moving_to_cloud, withholds_private_addresses
from dns_api.operations.diagnose.doctor.report import warning
from dns_api.operations.diagnose.doctor.zones import scan_zones
from dns_api.operations.diagnose.finding import Finding
from dns_api.operations.read.objects import StoredZone, servers_of
from dns_api.operations.read.reach import read_served_zones
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import Record
from lib.base.private import is_private_target
from lib.base.text import format_list
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP

_MAX_LISTED: Final = 20
_PLACEHOLDER_ID: Final = "GENERATED_ID"
"""What the guides print in place of an owner ID."""


async def check_privacy(reader: Reader) -> AsyncIterator[Finding]:
    """Warn about private Zones on public name servers, private data in included records, and a known owner ID."""
    zones = {zone.key: zone async for zone in scan_zones(reader)}
    for exposed in find_exposed_zones(await read_served_zones(reader, list(zones.values()))):
        yield warning("privacy", str(exposed.private.key), exposed.describe(), exposed.advise())
    groups = {servers_of(zone).group for zone in zones.values()} - {None, DEFAULT_SERVER_GROUP, PRIVATE_GROUP}
    for zone in zones.values():
        included = zones.get(ObjectKey(zone.key.namespace, zone.included_name))
        if included is not None and _shows_internal_names(zone, included):
            fix = f"if those names are internal, run `dns-api zone include {zone.key} none`"
            yield warning("privacy", str(zone.key), describe_wider_audience(zone.key, included.key), fix)
        if groups and (found := describe_public_reverse_zone(zone.domain, servers_of(zone), min(filter(None, groups)))):
            yield warning("privacy", str(zone.key), *found)
        if is_moving_to_cloud(zone) and not servers_of(zone).is_certainly_public:
            records = (Record(each, zone.domain).parsed for each in await reader.list_record_sets([zone.key]))
            if private := list_private_data(zone, records):
                fix = (
                    f"delete or disable those records, or run `dns-api zone move {zone.key} --cancel --delete-records`"
                )
                yield warning("privacy", str(zone.key), describe_private_data(zone.key, sorted(private)), fix)
        if included is not None and (names := await _find_private_copies(reader, zone, included)):
            yield report_kept_names(zone.key, names, is_public_by_default=servers_of(zone).is_inferred)
        if zone.status.ownership is not None and zone.status.ownership.owner_id == _PLACEHOLDER_ID:
            problem = f"its owner ID is the placeholder {_PLACEHOLDER_ID}, with which anyone can list the managed names"
            fix = f"set ownerID to the output of `openssl rand -hex 16`, in the chart or in ZoneClass {zone.class_key}"
            yield warning("privacy", str(zone.key), problem, fix)


def _shows_internal_names(zone: StoredZone, included: StoredZone) -> bool:
    """Return whether a Zone publishes the names of an internal one. A copy of a zone of unknown reach is no fault."""
    source = servers_of(included)
    return not source.may_be_public and include_widens_audience(zone, servers_of(zone), source)


async def _find_private_copies(reader: Reader, zone: StoredZone, included: StoredZone) -> set[str]:
    """Return the included names that a public Zone has private data for only because it had such data before."""
    servers = servers_of(zone)
    is_protected = servers.is_public and withholds_private_addresses(zone, servers)
    if not is_protected or servers_of(included).is_certainly_public:
        return set()
    records = (Record(each, zone.domain) for each in await reader.list_record_sets([zone.key]))
    copies = (record for record in records if record.is_included)
    return {copy.fqdn for copy in copies if any(map(is_private_target, list_targets(copy.parsed.spec)))}


def report_kept_names(zone: ObjectKey, names: Collection[str], *, is_public_by_default: bool) -> Finding:
    """Return the finding for names that keep their private data in a public Zone, and that a rebuild would lose."""
    problem = f"this public Zone has private addresses for {format_list(sorted(names), _MAX_LISTED)}"
    fix = (
        f"to remove them, run `dns-api zone sources {zone} --exclude-network private`; "
        f"to keep them after a rebuild too, run `dns-api zone sources {zone} --exclude-network none`"
    )
    if is_public_by_default:
        fix += f", or for a zone that only your network can query `dns-api zone set {zone} --reachable-from private-network`"
    return warning("privacy", str(zone), problem, f"{fix}, and commit that setting before you rebuild from Git")
