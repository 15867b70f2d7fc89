"""The record table of a zone. `record_form.py` and `selection.py` handle its edits, and records.js shows them in it."""

from collections.abc import Mapping, Sequence
from typing import Any, Final
from urllib.parse import urlencode

from aiohttp import web

from dns_api.cli.console.cluster import find_problems
from dns_api.cli.console.pages import VIEW_FIELDS, by_urgency, paginate
from dns_api.cli.console.rows import Row, build_apex_rows, select_rows, sort_rows
from dns_api.cli.console.server import Page, Request
from dns_api.operations.diagnose.health import Health
from dns_api.operations.input.values import ALIAS
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.published import is_secondary_or_catalog
from dns_api.operations.read.registrar import build_delegation
from dns_api.operations.read.search import Query
from dns_api.operations.read.store import Record
from lib.zonemodel.name import Fqdn, relative_to

_MAX_PINNED: Final = 3


async def records(request: Request) -> Page | web.Response:
    zone = await request.cluster.zone(request.path)
    if "keys" in request.form:  # For "Select all", which covers the other pages too.
        return web.json_response([each.key for each in await read_matches(request, zone) if each.is_editable])
    return await show_table(request, zone, {})


async def read_matches(request: Request, zone: StoredZone) -> list[Row]:
    """Return the rows with RecordSets that match the search in a request."""
    found, health = await request.cluster.records_and_health([zone])
    return select_rows(request.cluster.rows.build(found), Query(request.field("q")), request.field("type"), health)


async def show_table(request: Request, zone: StoredZone, errors: Mapping[str, str]) -> Page:
    cluster = request.cluster
    found, health = await cluster.records_and_health([zone])
    servers = {relative_to(Fqdn(each.removesuffix(".")), zone.domain) for each in zone.status.name_servers}
    at_servers = [each for each in found if each.name in servers]
    apex = await cluster.apex_records(zone, at_servers)
    rows = cluster.rows.build(found) + build_apex_rows(apex)
    matches = select_rows(rows, Query(request.field("q")), request.field("type"), health)
    page = paginate(request, sort_rows(matches, request.field("sort"), health))
    view = {name: request.field(name) for name in VIEW_FIELDS if request.field(name)}
    problems = find_problems(zone, _find_suspects(zone, rows, health), health)
    problems += await cluster.hostname_problems(problems, zone.domain)
    shown: dict[str, Any] = {
        # All records of a secondary or catalog zone are of the kind that other zones have only a few of.
        "count": len(rows) - (0 if is_secondary_or_catalog(zone) else len(apex)),
        "selectable": sum(each.is_editable for each in matches),
        "types": sorted({each.type for each in rows}),
        "rows": [*_find_pinned(rows, page["rows"], request.field("changed")), *page["rows"]],
        "view": view,
        "view_text": urlencode(view),
        "delegation": build_delegation(zone, apex, at_servers),
        "problems": by_urgency(problems),
    }
    return Page("records", zone=zone, page=page, health=health, errors=errors, **shown)


def _find_pinned(rows: Sequence[Row], shown: Sequence[Row], action: str) -> list[Row]:
    """A record that was just saved is shown even if it belongs on another page, or does not match the search."""
    changed = [each for each in rows if each.action == action] if action else []
    return [each for each in changed if each not in shown] if len(changed) <= _MAX_PINNED else []


def _find_suspects(zone: StoredZone, rows: Sequence[Row], health: Health) -> list[Record]:
    """Return the records that may have a problem. The key of an alias names only one of its halves."""
    faulty = set(map(str, health.faults.get(zone.key, ())))
    suspects = (row for row in rows if row.needs_attention or row.key in faulty or row.type == ALIAS)
    return [each for row in suspects for each in row.stored]
