"""Pages for secondary zones, and the list of name servers."""

from dns_api.cli.console.changes import collect_errors
from dns_api.cli.console.cluster import zone_path
from dns_api.cli.console.forms import EditForm
from dns_api.cli.console.review import LIFE_CYCLE_WAIT_S, WAIT_S, Dialog, report, review_change
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.cli.console.settings import read_own_zone
from dns_api.operations.access.name_server import describe_revocation, revoke_credential
from dns_api.operations.imports.conversion import may_be_outdated, propose_conversion
from dns_api.operations.input.values import InputError
from dns_api.operations.read.name_servers import list_name_servers
from dns_api.operations.read.store import find_owner
from dns_api.operations.zones.secondary import (
    describe_key_removal,
    describe_primaries,
    describe_retransfer,
    follow_transfer,
    request_retransfer,
    set_primaries,
)


async def primaries(request: Request) -> Page | Redirect:
    client, zone, errors = request.cluster.client, await read_own_zone(request), dict[str, str]()
    if zone.spec.secondary is None:
        return Redirect(zone_path(zone), "This is a primary zone.")
    key = zone.manifest["spec"]["secondary"].get("tsigSecretRef", {})
    version = f"{key.get('name', '')}/{key.get('revision', '')}"
    form = EditForm(request, {"primaries": "\n".join(zone.primaries)}, secrets={"tsig": version})
    removes_key = bool(key) and "remove-key" in request.form
    if form.can_save:
        with collect_errors(errors):
            if not form.values["primaries"]:
                raise InputError("primaries", "enter the address of at least one primary server")
            if owner := find_owner(zone.manifest):
                owner.require_editable(f"Zone {zone.key}", False)
            changed = await set_primaries(
                client, zone, form.edits.get("primaries", "").split(), form.edits.get("tsig"), remove_key=removes_key
            )
            result = await follow_transfer(client, changed, describe_primaries(zone, changed), WAIT_S)
            return report(result, zone_path(zone))
    return form.page("primaries", errors=errors, zone=zone, removal=removes_key and describe_key_removal(zone))


async def retransfer(request: Request) -> Redirect:
    client, zone = request.cluster.client, await read_own_zone(request)
    if not request.is_post:
        return Redirect(zone_path(zone))
    changed = await request_retransfer(client, zone)
    return report(await follow_transfer(client, changed, describe_retransfer(zone), WAIT_S), zone_path(zone))


async def convert(request: Request) -> Page | Redirect:
    client, zone = request.cluster.client, await read_own_zone(request)
    timeout_s = LIFE_CYCLE_WAIT_S if request.is_post else None
    proposal = await propose_conversion(client, zone, force=True, refresh_timeout_s=timeout_s)
    verb = "Convert anyway" if proposal.skipped or may_be_outdated(proposal) else "Convert"
    return await review_change(request, proposal, Dialog(zone_path(zone), zone, "Convert to a primary zone", verb))


async def name_servers(request: Request) -> Page | Redirect:
    client, namespace = request.cluster.client, request.cluster.system_namespace
    servers = await list_name_servers(client, namespace)
    revoked = next((each for each in servers if each.credential and each.name == request.field("revoke")), None)
    if request.is_post and revoked:
        await revoke_credential(client, revoked, namespace)
        return report(describe_revocation(revoked.name), "/servers")
    return Page("servers", servers=servers, revoked=revoked)
