"""Pages that change a zone's settings, or delete or undelete it."""

from dataclasses import replace

from aiohttp import web

from controllers.api.zone_tree import declared_reach
from dns_api.cli.console.changes import collect_errors
from dns_api.cli.console.cluster import zone_path
from dns_api.cli.console.forms import EditForm
from dns_api.cli.console.review import LIFE_CYCLE_WAIT_S, Dialog, Download, report, review_change
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.operations.backup.archive import encode_backup
from dns_api.operations.backup.zone_backup import (
    backup_name,
    collect_zone_backup,
    describe_secrets,
    format_restore_command,
)
from dns_api.operations.change.result import done
from dns_api.operations.change.revocation import Revocation
from dns_api.operations.change.setting import DNSSEC, NAME_SERVERS, Edits, ListMode, normalize, settings_of
from dns_api.operations.input import reach
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader, fetch_zone
from dns_api.operations.read.store import describe_delegation
from dns_api.operations.zones import sharing
from dns_api.operations.zones.deletion import Deletion, Erasure, kept_credentials, propose_deletion
from dns_api.operations.zones.parent import TTL_FIELD, propose_delegation
from dns_api.operations.zones.settings import (
    edit_classes,
    propose_settings,
    read_class,
    read_inherited_settings,
    read_shared_domains,
)
from dns_api.operations.zones.undelete import propose_cancellation


async def read_own_zone(request: Request) -> StoredZone:
    """Return the Zone of the page. Raises CommandError if it is only shared with the user."""
    zone = await request.cluster.zone(request.path)
    if not zone.is_readable:
        raise CommandError(f"Only the owner of {zone.domain} can use this page.")
    return zone


async def settings(request: Request) -> Page | Redirect:
    client, zone, errors = request.cluster.client, await read_own_zone(request), dict[str, str]()
    try:
        zone_class = await read_class(client, zone)
    except CommandError as error:
        return Page("settings", 422 if request.is_post else None, zone=zone, unreadable=error.plain)
    spec, shown = normalize(zone_class["spec"]), settings_of(zone)
    stored = {name: "\n".join(each.shown(spec) if each.choices else each.texts(spec)) for name, each in shown.items()}
    form = EditForm(request, stored)
    if request.field("without") and "back" not in request.form:  # The button for a name server that does not work.
        with collect_errors(errors):
            removal = {NAME_SERVERS.name: [request.field("without")]}
            return await review_settings(request, zone, removal, f"{zone_path(zone)}/settings", ListMode.REMOVE)
    elif form.can_save:
        with collect_errors(errors):
            edits = {name: text.split() if shown[name].is_list else [text] for name, text in form.edits.items()}
            return await review_settings(request, zone, edits, f"{zone_path(zone)}/settings")
    others = await read_shared_domains(client, zone, zone_class)
    inherited = await read_inherited_settings(client, zone)
    return form.page("settings", errors=errors, zone=zone, settings=shown, others=others, inherited=inherited)


async def review_settings(
    request: Request, zone: StoredZone, edits: Edits, destination: str, mode: ListMode = ListMode.REPLACE
) -> Page | Redirect:
    """Show the plan for `edits`, or apply it if the request confirms that plan."""
    await request.require(zone, "change_settings", "change this zone's settings")
    (step,) = await edit_classes(request.cluster.client, [zone], edits, mode)
    proposal = propose_settings([step], request.cluster.system_namespace)
    if step.is_empty and not proposal.warnings:
        return report(done([]), destination)
    verb = "Apply to all these zones" if step.others else "Apply"
    dialog = Dialog(destination, zone, verb=verb, has_form=DNSSEC.name not in edits, cancel=destination)
    if DNSSEC.name in edits:  # Signing and unsigning take several steps.
        heading = "Stop signing" if edits[DNSSEC.name] == ["off"] else "Sign the zone"
        dialog = replace(dialog, heading=heading, notes=["Follow the progress below."], wait_s=0)
    return await review_change(request, proposal, dialog)


async def delegation(request: Request) -> Page | Redirect:
    client, zone, errors = request.cluster.client, await read_own_zone(request), dict[str, str]()
    automatic = zone.spec.delegation
    stored = {
        "delegation": "off" if automatic is None else "on",
        TTL_FIELD: str((automatic and automatic.ttl) or ""),
        reach.FIELD: reach.format_reach(declared_reach(zone)),
    }
    form = EditForm(request, stored)
    if form.can_save:
        with collect_errors(errors):
            edits, path = form.edits, f"{zone_path(zone)}/delegation"
            enabled = edits["delegation"] == "on" if "delegation" in edits else None
            ttl = None if enabled is False else edits.get(TTL_FIELD)
            # Turning the delegation on would otherwise reset a reach that the form shows.
            new_reach = form.values[reach.FIELD] if enabled else edits.get(reach.FIELD)
            proposal = await propose_delegation(client, zone, enabled=enabled, ttl=ttl, reach=new_reach, force=False)
            dialog = Dialog(path, zone, always_asks=bool(edits.keys() - {TTL_FIELD}), wait_s=0, cancel=path)
            return await review_change(request, proposal, dialog)
    proposed = {name: request.field(name) for name in stored if name in request.form and not request.is_post}
    return form.page(
        "delegation", errors=errors, form=form.values | proposed, zone=zone, state=describe_delegation(zone)
    )


async def share(request: Request) -> Page | Redirect:
    client, zone, errors = request.cluster.client, await read_own_zone(request), dict[str, str]()
    form = EditForm(request, {sharing.FIELD: "on" if sharing.allows_all_namespaces(zone) else "off"})
    if form.can_save:
        with collect_errors(errors):
            path = f"{zone_path(zone)}/sharing"
            if sharing.TAKEOVER_FIELD in request.form:
                parts = request.field("namespace"), request.field(sharing.TAKEOVER_FIELD)
                values, remove = ["/".join(filter(None, parts))], "remove" in request.form
                proposal = await sharing.propose_takeovers(client, zone, values, remove=remove, force=False)
                return await review_change(request, proposal, Dialog(path, zone, cancel=path))
            is_allowed = form.values[sharing.FIELD] == "on"
            proposal = await sharing.propose_sharing(client, zone, allowed=is_allowed, force=False)
            return await review_change(
                request, proposal, Dialog(path, zone, always_asks=not proposal.steps[0].is_empty, cancel=path)
            )
    shown = {"is_open": sharing.allows_all_namespaces(zone), "takeovers": sharing.describe_takeovers(zone)}
    return form.page("sharing", errors=errors, zone=zone, **shown)


async def release(request: Request) -> Page | Redirect:
    return await delete(request, keep_records=True)


async def delete(request: Request, *, keep_records: bool = False) -> Page | Redirect:
    client, zone = request.cluster.client, await read_own_zone(request)
    await request.require(zone, "delete_zone", "delete this zone")
    records = await request.cluster.records(zone)
    proposal = await propose_deletion(client, zone, records, keep_records=keep_records, force=True)
    (deletion,) = proposal.steps_of(Deletion)
    if deletion.can_keep_zone and deletion.erasure is not Erasure.NOTHING:
        hint = 'To only stop managing the zone, choose "Delete, but keep the records" in its settings.'
        proposal = replace(proposal, notes=[*proposal.notes, hint])
    if "revoke" in request.form:  # The checkbox is next to the plan, so the text of the plan must not depend on it.
        proposal = replace(proposal, steps=[*proposal.steps, Revocation(deletion.revocable)])
    is_slow = proposal.delay_s >= LIFE_CYCLE_WAIT_S
    kept = kept_credentials(proposal)
    notes = [f"Kept {each}, which you can revoke under {'Keys' if each.key else 'Tokens'}." for each in kept]
    notes.append("To get the zone back, an administrator runs the command below in the folder of the backup.")
    path = f"{zone_path(zone)}/backup?erasure={deletion.erasure}"
    dialog = Dialog(
        "/",
        zone,
        f"Delete {deletion.subject}",
        "Delete zone",
        typed_name=zone.domain,
        cancel=f"{zone_path(zone)}/settings",
        wait_s=0 if is_slow else LIFE_CYCLE_WAIT_S,
        backup=Download(format_restore_command(zone), path, await describe_secrets(client, zone)),
        choices={"revoke": f"Also revoke {', '.join(map(str, deletion.revocable))}"} if deletion.revocable else {},
        notes=notes,
    )
    return await review_change(request, proposal, dialog)


async def backup(request: Request) -> web.Response:
    """Download the file with which `dns-api restore` undoes the deletion of the zone."""
    zone = await read_own_zone(request)
    try:
        erasure = Erasure(request.field("erasure") or Erasure.NOTHING)
    except ValueError as error:
        raise CommandError("The link is invalid. Download the backup from the page that deletes the zone.") from error
    # The console's cache can lag behind the API server.
    reader = Reader(request.cluster.client, request.cluster.namespace)
    reader.other_namespaces = request.cluster.other_namespaces
    zone = await fetch_zone(reader.client, zone.key)
    content = encode_backup(await collect_zone_backup(reader, zone, erasure))
    headers = {"Content-Disposition": f"attachment; filename={backup_name(zone)}"}
    return web.Response(body=content, content_type="application/json", headers=headers)


async def undelete(request: Request) -> Page | Redirect:
    zone = await read_own_zone(request)
    if not request.is_post:
        return Redirect(zone_path(zone))
    proposal = await propose_cancellation(request.cluster.client, zone, request.cluster.namespace)
    return await review_change(
        request, proposal, Dialog(zone_path(zone), zone, verb="Undelete zone", always_asks=False)
    )
