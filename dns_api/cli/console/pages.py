"""Pages that only read."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Final, TypeVar

from aiohttp import web

from controllers.api.group import RECORD_SETS, ZONES
from dns_api.cli.console.cluster import Problem, find_problems, zone_path
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.operations.imports.exporter import ExportOptions, ZoneExportError, export_zone
from dns_api.operations.imports.gather import gather, missing_settings
from dns_api.operations.input.networks import parse_network
from dns_api.operations.input.values import InputError, parse_name
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.ordering import name_order, zone_order
from dns_api.operations.read.apex import ApexRecord
from dns_api.operations.read.objects import StoredZone, parse_each
from dns_api.operations.read.published import is_secondary_or_catalog
from dns_api.operations.read.registrar import build_delegation
from dns_api.operations.read.search import has_value
from dns_api.operations.read.store import Record, get_zone, group_by_zone
from lib.base import system
from lib.kube.errors import Forbidden, NotFound

PAGE_SIZE: Final = 50
_Row = TypeVar("_Row", Record, ApexRecord)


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


def _by_urgency(problems: Sequence[Problem]) -> list[Problem]:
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
    members = group_by_zone(await cluster.records(*found))
    health = await cluster.health(found)
    rows = [(zone, len(members[zone.key]), find_problems(zone, members[zone.key], health)) for zone in found]
    rows.sort(key=lambda row: (not row[2], zone_order(row[0].domain)))
    page, problems = paginate(request, rows), [each for row in rows for each in row[2]]
    problems += await cluster.hostname_problems(problems)
    shown = {"page": page, "problems": _by_urgency(problems), "health": health, "is_limited": is_limited}
    return Page("zones", errors=errors, **shown)


async def records(request: Request) -> Page:
    zone = await request.cluster.zone(request.path)
    found = await request.cluster.records(zone)
    apex = await request.cluster.apex_records(zone, found)
    query, kind = request.field("q"), request.field("type")
    matches = search_records(found, query, kind)
    # All records of a secondary or catalog zone are of the kind that other zones have only a few of.
    copied, fixed = (
        (sorted(apex, key=lambda each: name_order(each.fqdn)), []) if is_secondary_or_catalog(zone) else ([], apex)
    )
    page = paginate(request, [*search_records(copied, query, kind), *matches])
    shown: dict[str, Any] = {
        "count": len(found) + len(copied),
        "types": sorted({each.type for each in found} | {each.type for each in apex}),
        "apex": search_records(fixed, query, kind) if page["number"] == 1 else [],
        "delegation": build_delegation(zone, fixed, found),
    }
    health = await request.cluster.health([zone])
    problems = find_problems(zone, found, health)
    problems += await request.cluster.hostname_problems(problems, zone.domain)
    return Page("records", zone=zone, page=page, problems=_by_urgency(problems), health=health, **shown)


def search_records(records: Sequence[_Row], query: str, kind: str) -> list[_Row]:
    """Return the records that match each word of `query` and, unless it is empty, the type."""
    rows = [each for each in records if kind in ("", each.type)]
    for word in query.lower().split():
        if parse_network(word):  # As text, 192.0.2.1 would also match 192.0.2.10.
            rows = [each for each in rows if has_value(each, word)]
            continue
        name = word
        with suppress(InputError):
            name = parse_name(word)
        rows = [each for each in rows if name in each.fqdn or word in _search_text(each)]
    return rows


def _search_text(record: Record | ApexRecord) -> str:
    if isinstance(record, ApexRecord):
        return " ".join([record.type, *record.values]).lower()
    return " ".join([str(record), *record.values, record.alias, record.owner.name if record.owner else ""]).lower()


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
        result = export_zone(manifests, ExportOptions(), int(system.time()))
    except ZoneExportError as error:
        raise CommandError(str(error)) from error
    text = "".join(f"; skipped: {line}\n" for line in (*notes, *result.skipped)) + result.format_file()
    return web.Response(text=text, headers={"Content-Disposition": f"attachment; filename={request.path['zone']}.zone"})
