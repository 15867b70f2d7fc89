"""The History pages of one zone and of all, and their two ways back: undoing one action, and a rollback."""

import re
from collections.abc import Iterator
from functools import partial
from itertools import islice
from typing import Final

from controllers.api.action import ACTION_ID
from controllers.api.zone_history import RecordChange
from controllers.api.zone_settings import SettingChange
from dns_api.cli.console.cluster import zone_path
from dns_api.cli.console.pages import paginate, table_path
from dns_api.cli.console.review import Dialog, report, review_change
from dns_api.cli.console.rows import with_readable_text
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.cli.console.wording import describe_means, person
from dns_api.operations.change.diff import Row
from dns_api.operations.change.result import done
from dns_api.operations.history.entries import Entry, EntryFilter, compare_change, compare_revert, parse_moment
from dns_api.operations.history.installation import list_actions
from dns_api.operations.history.reading import read_visible_history
from dns_api.operations.history.rollback import RollBack, propose_rollback
from dns_api.operations.history.settings import compare_setting
from dns_api.operations.history.undo import propose_undo, propose_undo_of_action, propose_undo_of_blocked
from dns_api.operations.input.values import parse_name
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.installation import is_embedded_api
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import relative_name
from lib.zonemodel.name import Fqdn

_MAX_LISTED: Final = 5
"""How many record sets of a large action the list shows."""
_PERIODS: Final = {"1d": "Last 24 hours", "7d": "Last 7 days", "30d": "Last 30 days", "all": "All time"}


async def history(request: Request) -> Page:
    zone = await request.cluster.zone(request.path)
    found = await read_visible_history(request.cluster.client, zone.key)
    entries = EntryFilter(is_manual="manual" in request.form).select(found.entries)[::-1]
    if "revision" in request.form:
        number = _read_revision(request, "revision")
        page = paginate(
            request, [(each, row) for each in entries if each.number == number for row in _rows(zone, each)]
        )
    else:
        page = paginate(request, entries)
        page["rows"] = [(each, row) for each in page["rows"] for row in _first_rows(zone, each, _MAX_LISTED)]
    author = partial(_name_author, knows_users=await is_embedded_api(request.cluster.client))
    return Page("history", zone=zone, history=found, page=page, max_listed=_MAX_LISTED, author=author)


async def all_actions(request: Request) -> Page:
    cluster, name = request.cluster, request.field("name").strip()
    since = request.field("since") if request.field("since") in _PERIODS else "7d"
    start = "" if since == "all" else parse_moment(since)
    where = EntryFilter(is_manual="manual" in request.form, since=start, by=request.field("by").strip())
    actions = await list_actions(cluster, where, Fqdn(parse_name(name)) if name else None, cluster.selected_namespace)
    page = paginate(request, actions[::-1])
    zones = {zone.key: zone for each in page["rows"] for zone, _ in each.parts[:1]}
    editable = {key for key, zone in zones.items() if (await request.may(zone)).edit_records}
    author = partial(_name_author, knows_users=await is_embedded_api(cluster.client))
    shown = {"rows": _first_rows, "author": author, "periods": _PERIODS, "since": since, "editable": editable}
    return Page("actions", page=page, max_listed=_MAX_LISTED, **shown)


def _rows(zone: StoredZone, entry: Entry) -> Iterator[Row]:
    yield from (row for each in entry.settings for row in compare_setting(each, zone))
    yield from (with_readable_text(compare_change(each, each.name)) for each in entry.changes)
    yield from (with_readable_text(compare_revert(each, each.name)) for each in entry.reverts)


def _first_rows(zone: StoredZone, entry: Entry, count: int) -> list[Row | None]:
    """An entry whose changes were not recorded gets one empty row."""
    return [*islice(_rows(zone, entry), count)] or [None]


def _name_author(entry: Entry, *, knows_users: bool) -> tuple[str, str]:
    """Return who has made an entry, and by which means.

    `dns-api up` notes every user but its owner. Kubernetes notes only the program, and leaves users to its audit log.
    """
    writes: list[RecordChange | SettingChange] = [*entry.steps, *entry.settings]
    program = next((each.author for each in writes if each.author), "")
    means = describe_means(program)
    if user := next((each.user for each in writes if each.user), ""):
        return person(user), means if program else ""
    if entry.is_manual and program.startswith("dns-api"):
        return "Owner" if knows_users else "A user of the cluster", means
    return entry.changed_by, ""


async def undo(request: Request) -> Page | Redirect:
    """Undo an entry of the history, the `action` that a success message is about, or the `blocked` change."""
    zone = await request.cluster.zone(request.path)
    if action := request.field("action"):
        proposal = await propose_undo_of_action(request.cluster, action, zone.key)
    elif request.field("blocked"):
        proposal = await propose_undo_of_blocked(request.cluster, zone.key)
        if not proposal.steps:
            return report(done([], notes=["No change is waiting for approval."]), zone_path(zone))
    else:
        name = relative_name(request.field("name"), zone) if request.field("name") else None
        proposal = await propose_undo(request.cluster, zone.key, _read_revision(request, "revision"), name)
    dialog = Dialog(table_path(request, zone), zone, proposal.title, "Undo", cancel=f"{zone_path(zone)}/history")
    return await review_change(request, proposal, dialog)


async def undo_everywhere(request: Request) -> Page | Redirect:
    if not ACTION_ID.fullmatch(action := request.field("action")):
        raise CommandError("Select an action on the History page.")
    proposal = await propose_undo_of_action(request.cluster, action)
    return await review_change(request, proposal, Dialog("/history", None, proposal.title, "Undo", cancel="/history"))


async def rollback(request: Request) -> Page | Redirect:
    zone = await request.cluster.zone(request.path)
    revision = _read_revision(request, "to")
    proposal = await propose_rollback(request.cluster, zone.key, revision)
    (step,) = proposal.steps_of(RollBack)
    if step.shortfall and step.is_empty:
        raise CommandError("\n".join([*proposal.warnings, step.shortfall.plain]))
    dialog = Dialog(zone_path(zone), zone, f"Roll back to revision {revision}", cancel=f"{zone_path(zone)}/history")
    return await review_change(request, proposal, dialog)


def _read_revision(request: Request, field: str) -> int:
    if not re.fullmatch("[0-9]{1,18}", request.field(field)):
        raise CommandError("Select a revision on the History page.")
    return int(request.field(field))
