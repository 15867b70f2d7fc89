"""Pages for secondary zones, and the list of name servers."""

from __future__ import annotations

import hashlib

from cli.console.changes import WAIT_S, collect_errors
from cli.console.cluster import zone_path
from cli.console.server import Page, Redirect, Request
from cli.console.settings import LIFE_CYCLE_WAIT_S, read_own_zone
from controllers.api.group import ZONES
from operations.access.name_server import revoke_credential
from operations.imports.conversion import convert_zone, plan_conversion
from operations.read.name_servers import list_name_servers
from operations.read.store import find_owner
from operations.read.waiting import wait_for
from operations.zones.secondary import is_transferred, request_retransfer, set_primaries


async def primaries(request: Request) -> Page | Redirect:
    client, zone, errors = request.cluster.client, await read_own_zone(request), dict[str, str]()
    if "secondary" not in zone["spec"]:
        return Redirect(zone_path(zone), "This is a primary zone.")
    if request.is_post:
        with collect_errors(errors):
            changed = await set_primaries(
                client, zone, request.field("primaries").split(), request.field("tsig") or None
            )
            await wait_for(client, ZONES, [changed], is_transferred, WAIT_S)
            return Redirect(zone_path(zone), "Saved the primary servers.")
    form = {"primaries": "\n".join(zone["spec"]["secondary"]["primaries"]), **request.form}
    return Page("primaries", 422 if errors else 200, zone=zone, errors=errors, form=form)


async def retransfer(request: Request) -> Redirect:
    client, zone = request.cluster.client, await read_own_zone(request)
    if not request.is_post:
        return Redirect(zone_path(zone), "")
    changed = await request_retransfer(client, zone)
    problems = await wait_for(client, ZONES, [changed], is_transferred, WAIT_S)
    return Redirect(zone_path(zone), "The transfer has not succeeded yet." if problems else "Transferred the zone.")


async def convert(request: Request) -> Page | Redirect:
    client, zone = request.cluster.client, await read_own_zone(request)
    plan = await plan_conversion(client, zone, force=True)
    # Records that the primary adds in the meantime are converted too, so only what is lost needs a new review.
    token = hashlib.sha256(repr((plan.lines, plan.losses)).encode()).hexdigest()
    if request.is_post and request.field("confirm") == token:
        await convert_zone(client, plan, LIFE_CYCLE_WAIT_S)
        return Redirect(zone_path(zone), "Converted the zone. You can now edit its records here.")
    conflict, losses = "confirm" in request.form, plan.losses
    shown = {"plan": plan, "losses": losses, "token": token, "conflict": conflict, "owner": find_owner(zone)}
    return Page("convert", 409 if conflict else 200, zone=zone, **shown)


async def name_servers(request: Request) -> Page | Redirect:
    client, namespace = request.cluster.client, request.cluster.system_namespace
    servers = await list_name_servers(client, namespace)
    revoked = next((each for each in servers if each.credential and each.name == request.field("revoke")), None)
    if request.is_post and revoked:
        await revoke_credential(client, revoked, namespace)
        return Redirect("/servers", f"Revoked the credential of {revoked.name}.")
    return Page("servers", servers=servers, revoked=revoked)
