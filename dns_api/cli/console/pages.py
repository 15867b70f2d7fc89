"""The list of zones, the export of a zone, and the paging that all lists share."""

from collections.abc import Sequence
from typing import Any, Final
from urllib.parse import parse_qsl, urlencode

from aiohttp import web

from controllers.api.group import RECORD_SETS, ZONES
from dns_api.cli.console.cluster import Problem, find_problems, zone_path
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.operations.imports.exporter import ExportOptions, ZoneExportError, export_zone
from dns_api.operations.imports.gather import gather, missing_settings
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.ordering import zone_order
from dns_api.operations.read.objects import StoredZone, parse_each
from dns_api.operations.read.store import get_zone, group_by_zone
from lib.base import system
from lib.kube.errors import Forbidden, NotFound

PAGE_SIZE: Final = 50
VIEW_FIELDS: Final = ("q", "type", "sort", "page")
"""The parameters of the record table. Forms carry them in the field `view`, to return to the same rows."""


def paginate(request: Request, items: Sequence[Any]) -> dict[str, Any]:
    last, text = max(1, -(-len(items) // PAGE_SIZE)), request.field("page")[:9]
    number = min(max(int(text), 1), last) if text.isdecimal() else 1
    start = (number - 1) * PAGE_SIZE
    return {
        "rows": items[start : start + PAGE_SIZE],
        "start": start,
        "total": len(items),
        "number": number,
        "last": last,
    }


def read_view(request: Request) -> dict[str, str]:
    return {name: text for name, text in parse_qsl(request.field("view")[:2000]) if name in VIEW_FIELDS}


def table_path(request: Request, zone: StoredZone) -> str:
    """Return the path of the record table, with the search, order and page that the user has come from."""
    if request.field("found"):  # The user has come from Find records.
        return f"/search?{urlencode({'value': request.field('found')[:2000]})}"
    view = read_view(request)
    return f"{zone_path(zone)}?{urlencode(view)}" if view else zone_path(zone)


def by_urgency(problems: Sequence[Problem]) -> list[Problem]:
    """A page shows only the first few, so old dangling records must not displace a change that is stuck."""
    return sorted(problems, key=lambda each: each.finding.check == "audit")


async def zones(request: Request) -> Page | Redirect:
    cluster, errors = request.cluster, {}
    if text := request.field("zone"):
        try:
            return Redirect(zone_path(await get_zone(cluster.client, text, cluster.namespace, partial=True)), "")
        except (CommandError, Forbidden, NotFound) as error:
            errors["zone"] = error.plain if isinstance(error, CommandError) else error.message
    try:
        found, is_limited = parse_each(StoredZone.parse, await cluster.list_objects(ZONES)), False
    except Forbidden:
        found, is_limited = await cluster.list_zones(), True
    cluster.note_zones(found)
    records, health = await cluster.records_and_health(found)
    members = group_by_zone(records)
    rows = [(zone, len(members[zone.key]), find_problems(zone, members[zone.key], health)) for zone in found]
    rows.sort(key=lambda row: (not row[2], zone_order(row[0].domain)))
    page, problems = paginate(request, rows), [each for row in rows for each in row[2]]
    problems += await cluster.hostname_problems(problems)
    shown = {"page": page, "problems": by_urgency(problems), "health": health, "is_limited": is_limited}
    return Page("zones", errors=errors, **shown)


async def export(request: Request) -> web.Response:
    try:
        manifests = await gather(request.cluster.client, request.path["zone"], request.path["namespace"])
        notes = missing_settings(manifests)
    except Forbidden:
        zone = await request.cluster.zone(request.path)
        if not zone.is_readable:
            raise
        kind = {"apiVersion": RECORD_SETS.api_version, "kind": RECORD_SETS.kind}
        manifests = [zone.manifest, *(each.manifest | kind for each in await request.cluster.records(zone))]
        notes = ["the SOA settings, and any records in namespaces that you cannot read"]
    try:
        result = export_zone(manifests, ExportOptions(is_stored=True), int(system.time()))
    except ZoneExportError as error:
        raise CommandError(str(error)) from error
    text = "".join(f"; skipped: {line}\n" for line in (*notes, *result.skipped)) + result.format_file()
    return web.Response(text=text, headers={"Content-Disposition": f"attachment; filename={request.path['zone']}.zone"})
