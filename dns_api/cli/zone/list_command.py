"""`dns-api zone list`. It has its own module, because the imports of the commands that write are slow."""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Final

import typer

from dns_api.cli.connection import AllNamespacesOption
from dns_api.cli.flags import OutputFormat, print_data
from dns_api.cli.record.faults import warn_about_controllers, warn_about_faults
from dns_api.cli.write_flags import CommonFlags, print_table
from dns_api.operations.diagnose.health import Health, read_health
from dns_api.operations.output.notices import warn
from dns_api.operations.output.ordering import zone_order
from dns_api.operations.output.unicode_names import to_unicode
from dns_api.operations.read.moves import describe_move, is_moving
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.orphans import tracked_places
from dns_api.operations.read.published import is_secondary_or_catalog, secondary_status
from dns_api.operations.read.reader import CachingReader
from dns_api.operations.read.store import dnssec_status, list_records
from dns_api.operations.read.views import server_group_of
from lib.kube.client import Client

_COLUMNS: Final = {
    "domain": "DOMAIN",
    "namespace": "NAMESPACE",
    "provider": "PROVIDER",
    "class": "CLASS",
    "recordSets": "RECORD SETS",
    "dnssec": "DNSSEC",
    "status": "STATUS",
    "name": "ZONE",
    "serverGroup": "SERVER GROUP",
    "unicodeDomain": "UNICODE",
}
"""The heading of each field in the table of `zone list`."""


def list_command(all_namespaces: AllNamespacesOption = False, *, flags: CommonFlags) -> None:
    """List zones with their provider and status.

    With -o json or -o yaml, each zone has the fields of the table. `dns-api get zones` prints the Zone objects.
    """

    async def show(client: Client, namespace: str) -> None:
        reader = CachingReader(client, namespace)
        zones = [
            each
            for each in await reader.list_zones()
            if all_namespaces or not each.is_readable or flags.includes(each.manifest)
        ]
        zones.sort(key=lambda each: (zone_order(each.domain), each.key))
        records = await list_records(client, zones, namespace)
        health = await read_health(reader, zones, records)
        counts = Counter(each.zone_key for each in records)
        rows = [_zone_row(each, counts[each.key], health) for each in zones]
        if flags.output is not OutputFormat.TABLE:
            warn_about_controllers(health)
            print_data(rows, flags.output)
            return
        table = _zone_table(rows, has_shared=not all(each.is_readable for each in zones))
        print_table(table, if_empty="no zones found; create one with `dns-api zone create DOMAIN`")
        warn_about_faults(health, records)
        for zone in zones:
            warn_about_tracking(zone)
        for zone in filter(is_moving, zones):
            typer.echo(f"{describe_move(zone)} See `dns-api zone move {zone.key}`.", err=True)
        for zone in zones:
            if blocked := zone.status.blocked_change:
                confirm = f"`dns-api zone confirm {zone.key}`"
                advice = "" if confirm in blocked.message else f" Review it with {confirm}."
                typer.echo(f"{zone.domain}: {blocked.message}{advice}", err=True)

    flags.run(show)


def _zone_row(zone: StoredZone, record_count: int, health: Health) -> dict[str, object]:
    """Return the fields of a zone for the table and for scripts. A field that does not apply is None."""
    return {
        "domain": zone.domain,
        "namespace": zone.key.namespace,
        "name": zone.key.name,
        "provider": zone.spec.provider.name.partition(".")[0],
        "kind": describe_kind(zone) if is_secondary_or_catalog(zone) else None,
        "class": zone.class_key.name if zone.is_readable else None,
        "recordSets": secondary_status(zone).get("recordSets", record_count),
        "dnssec": dnssec_status(zone.manifest).get("phase"),
        "status": health.zone_status(zone),
        "serverGroup": server_group_of(zone) or None,
        "unicodeDomain": to_unicode(zone.domain) or None,
    }


def _zone_table(rows: Sequence[Mapping[str, object]], *, has_shared: bool) -> list[list[str]]:
    """Return the header and the cells. The namespace, name and server group are shown only if they tell zones apart."""
    columns = dict(_COLUMNS)
    has_views = len({row["domain"] for row in rows}) < len(rows) or any(row["serverGroup"] for row in rows)
    if not has_views:
        del columns["name"], columns["serverGroup"]
    if not any(row["unicodeDomain"] for row in rows):
        del columns["unicodeDomain"]
    has_namespaces = has_shared or len({row["namespace"] for row in rows}) > 1
    if not has_namespaces:
        del columns["namespace"]
    return [list(columns.values()), *([_format_cell(row, field) for field in columns] for row in rows)]


def _format_cell(row: Mapping[str, object], field: str) -> str:
    if field == "provider" and row["kind"]:
        return f"{row['provider']} ({row['kind']})"
    return "-" if row[field] is None else str(row[field])


def describe_kind(zone: StoredZone) -> str:
    if zone.spec.catalog:
        return "catalog"
    return "secondary" if zone.spec.secondary is not None else "primary"


def warn_about_tracking(zone: StoredZone) -> None:
    for place in tracked_places(zone):
        if place.problem:
            warn(place.problem)
