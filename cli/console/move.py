"""The page that moves a zone to another provider, class or server group."""

from __future__ import annotations

import hashlib
from collections.abc import Sequence

from aiohttp import web

from cli.console.changes import collect_errors
from cli.console.cluster import zone_path
from cli.console.review import LIFE_CYCLE_WAIT_S, WAIT_S
from cli.console.server import Page, Redirect, Request
from cli.console.settings import read_own_zone
from operations.diagnose.observer import is_confined
from operations.read.objects import StoredZone
from operations.read.values import InputError
from operations.zones.lifecycle import ZoneRequest, parse_provider
from zonemodel.hosted_zone import validate_server_group
from zonemodel.name import Fqdn


async def move(request: Request) -> Page | Redirect:
    from operations.move import steps as moves  # Loads every provider.

    client, zone, errors = request.cluster.client, await read_own_zone(request), dict[str, str]()
    found = await moves.find_move(client, zone)
    # The checks of a move query the addresses in the zone's own records, and do not go through the observer.
    if (request.is_post or found) and await is_confined(request.cluster):
        raise web.HTTPForbidden(text="A move queries name servers, so run `dns-api zone move` on your own machine.")
    action, erase = request.field("action"), "erase" in request.form
    if request.is_post:
        with collect_errors(errors):
            if found is None:
                plan = await moves.plan_move(client, zone, _read_destination(request, zone))
                if page := _review(request, zone, "Start the move", [plan.summary, *plan.notes]):
                    return page
                await moves.check_move(client, await moves.start_move(client, zone, plan), WAIT_S)
                return Redirect(f"{zone_path(zone)}/move", "The move has started.")
            if action == "cancel":
                deletion, lines = await moves.plan_cancel(client, found, erase=erase, force=False)
                if page := _review(request, zone, "Cancel the move", lines):
                    return page
                await moves.cancel_move(client, found, deletion, LIFE_CYCLE_WAIT_S)
                return Redirect(zone_path(found.old), "Cancelled the move.")
            if action == "finish":
                if not found.is_finishing:
                    lines = await moves.plan_finish(
                        client, await moves.check_move(client, found), erase=erase, force=False
                    )
                    if page := _review(request, zone, "Finish the move", lines):
                        return page
                await moves.finish_move(client, found, LIFE_CYCLE_WAIT_S, erase=erase)
                return Redirect(zone_path(found.new), "Moved the zone.")
    report = await moves.check_move(client, found) if found and not found.is_finishing else None
    return Page("move", 422 if errors else 200, zone=zone, errors=errors, move=found, report=report, review=None)


def _review(request: Request, zone: StoredZone, verb: str, lines: Sequence[str]) -> Page | None:
    """Return the page that asks for confirmation, or None if the request confirms exactly these effects."""
    token = hashlib.sha256(repr((zone.meta.uid, verb, lines)).encode()).hexdigest()
    if request.field("confirm") == token:
        return None
    return Page("move", 409 if "confirm" in request.form else 200, zone=zone, review=lines, verb=verb, token=token)


def _read_destination(request: Request, zone: StoredZone) -> ZoneRequest:
    zone_class, group, servers = (request.field(each) for each in ("zone-class", "server-group", "name-server"))
    if zone_class and (group or servers):
        raise InputError("zone-class", "a class has its own name servers; leave the other fields empty")
    if group and (error := validate_server_group(group)):
        raise InputError("server-group", error)
    return ZoneRequest(
        Fqdn(zone.domain),
        zone.meta.namespace,
        zone_class=zone_class or None,
        provider=parse_provider("" if zone_class else "hosted"),
        name_servers=servers.split(),
        server_group=group,
    )
