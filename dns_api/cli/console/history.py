"""The History page, and its two ways back: undoing one action, and a rollback."""

from __future__ import annotations

import re
from functools import partial
from typing import Final

from dns_api.cli.console.changes import FIELD_MANAGER
from dns_api.cli.console.cluster import zone_path
from dns_api.cli.console.pages import paginate, table_path
from dns_api.cli.console.review import Dialog, report, review_change
from dns_api.cli.console.rows import with_readable_text
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.cli.console.wording import person
from dns_api.operations.change.result import done
from dns_api.operations.history.entries import Entry, compare_change, select_entries
from dns_api.operations.history.reading import read_visible_history
from dns_api.operations.history.rollback import RollBack, propose_rollback
from dns_api.operations.history.undo import propose_undo, propose_undo_of_action, propose_undo_of_blocked
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.installation import is_embedded_api
from dns_api.operations.read.store import relative_name

_MAX_LISTED: Final = 5
"""How many record sets of a large action the list shows."""
_MEANS: Final = {
    FIELD_MANAGER: "in the console",
    "dns-api-rollback": "by an undo or rollback",
    "dns-api-replace": "by replacing an address",
    "dns-api-evict": "by an eviction",
    "dns-api-move": "by a move",
    "dns-api-zone": "by a change to the zone",
    "dns-api-apply": "with a manifest",
    "dns-api-up": "with the configuration file",
}
"""By field manager."""


async def history(request: Request) -> Page:
    zone = await request.cluster.zone(request.path)
    found = await read_visible_history(request.cluster.client, zone.key)
    entries = select_entries(found.entries, manual="manual" in request.form)[::-1]
    if "revision" in request.form:
        number = _read_revision(request, "revision")
        page = paginate(
            request, [(each, change) for each in entries if each.number == number for change in each.changes]
        )
    else:
        page = paginate(request, entries)
        page["rows"] = [(each, change) for each in page["rows"] for change in each.changes[:_MAX_LISTED] or [None]]
    shown = {
        "compare": lambda change: with_readable_text(compare_change(change, change.name)),
        "author": partial(_name_author, knows_users=await is_embedded_api(request.cluster.client)),
    }
    return Page("history", zone=zone, history=found, page=page, max_listed=_MAX_LISTED, **shown)


def _name_author(entry: Entry, *, knows_users: bool) -> tuple[str, str]:
    """Return who has made an entry, and by which means.

    `dns-api up` notes every user but its owner. Kubernetes notes only the program, and leaves users to its audit log.
    """
    program = next((each.author for each in entry.steps if each.author), "")
    means = _MEANS.get(program, "with the command" if program.startswith("dns-api") else f"with {program}")
    if user := next((each.user for each in entry.steps if each.user), ""):
        return person(user), means if program else ""
    if entry.is_manual and program.startswith("dns-api"):
        return "Owner" if knows_users else "A user of the cluster", means
    return entry.changed_by, ""


async def undo(request: Request) -> Page | Redirect:
    """Undo an entry of the history, the `action` that a success message is about, or the `blocked` change."""
    zone = await request.cluster.zone(request.path)
    if action := request.field("action"):
        proposal = await propose_undo_of_action(request.cluster, zone.key, action)
    elif request.field("blocked"):
        proposal = await propose_undo_of_blocked(request.cluster, zone.key)
        if not proposal.steps:
            return report(done([], notes=["No change is waiting for approval."]), zone_path(zone))
    else:
        name = relative_name(request.field("name"), zone) if request.field("name") else None
        proposal = await propose_undo(request.cluster, zone.key, _read_revision(request, "revision"), name)
    dialog = Dialog(table_path(request, zone), zone, proposal.title, "Undo", cancel=f"{zone_path(zone)}/history")
    return await review_change(request, proposal, dialog)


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
