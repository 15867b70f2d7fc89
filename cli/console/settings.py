"""Pages that change a zone's settings, or delete or undelete it."""

from __future__ import annotations

import hashlib
from contextlib import suppress
from typing import Final

from cli.console.changes import WAIT_S, collect_errors, plan_page, record_lines, record_version
from cli.console.cluster import zone_path
from cli.console.server import Page, Redirect, Request
from kube.errors import KubeError
from kube.text import pluralize
from operations.output.errors import CommandError
from operations.read.manifests import Manifest
from operations.read.reader import is_partial
from operations.read.setting import DNSSEC, SETTINGS, Edits, normalize, settings_of
from operations.read.store import describe_delegation, format_keys
from operations.read.views import patch_zone
from operations.zones import sharing
from operations.zones.deletion import check_deletion, delete_zone, finish_deletion, plan_deletion
from operations.zones.parent import TTL_FIELD, build_delegation_patch, removal_wait_s
from operations.zones.saved import load_zone
from operations.zones.settings import (
    SettingsPlan,
    apply_settings,
    check_settings,
    plan_settings,
    read_class,
    read_inherited_settings,
    read_shared_domains,
    wait_for_settings,
)
from operations.zones.undelete import (
    format_restoration,
    list_deleted_zones,
    restore_zone,
    undelete_zone,
    wait_until_restored,
)

LIFE_CYCLE_WAIT_S: Final = 60
"""How long a request waits for a Zone to disappear. The steps that follow cannot be left to the live status."""


async def read_own_zone(request: Request) -> Manifest:
    """Return the Zone of the page. Raises CommandError if it is only shared with the user."""
    zone = await request.cluster.zone(request.path)
    if is_partial(zone):
        raise CommandError(f"Only the owner of {zone['spec']['domainName']} can use this page.")
    return zone


async def settings(request: Request) -> Page | Redirect:
    client, zone, errors = request.cluster.client, await read_own_zone(request), dict[str, str]()
    if request.is_post and "back" not in request.form:
        with collect_errors(errors):
            return await review_settings(request, zone, _read_edits(request), f"{zone_path(zone)}/settings")
    try:
        zone_class = await read_class(client, zone)
    except CommandError as error:
        return Page("settings", zone=zone, unreadable=error.plain)
    spec, shown = normalize(zone_class["spec"]), settings_of(zone)
    current = {name: "\n".join(each.shown(spec) if each.choices else each.texts(spec)) for name, each in shown.items()}
    form = current | {f"was-{name}": text for name, text in current.items()} | dict(request.form)
    others = await read_shared_domains(client, zone, zone_class)
    inherited = await read_inherited_settings(client, zone)
    status = 422 if errors else 200
    return Page(
        "settings", status, zone=zone, errors=errors, form=form, settings=shown, others=others, inherited=inherited
    )


def _read_edits(request: Request) -> Edits:
    """Return the fields that the user changed, so that saving does not undo what someone else changed meanwhile."""
    edits = {}
    for name, setting in SETTINGS.items():
        if name in request.form and request.field(name) != request.field(f"was-{name}"):
            edits[name] = request.field(name).split() if setting.is_list else [request.field(name)]
    return edits


async def review_settings(request: Request, zone: Manifest, edits: Edits, destination: str) -> Page | Redirect:
    """Show the plan for `edits`, or apply it if the request confirms that plan."""
    client = request.cluster.client
    (plan,) = await plan_settings(client, [zone], edits)
    if plan.is_empty and not _notes(plan):
        return Redirect(destination, "The settings are unchanged.")
    await check_settings(client, plan)
    if request.field("confirm") != plan.token:
        conflict = "confirm" in request.form
        shown = {"plan": plan, "notes": _notes(plan), "conflict": conflict, "destination": destination}
        return Page("settings_plan", 409 if conflict else 200, zone=zone, **shown)
    applied, state = await apply_settings(client, plan), "They are not in effect yet; see the zone's status."
    if DNSSEC.name in edits:  # Signing and unsigning take several steps.
        return Redirect(destination, "Saved. Follow the progress below.")
    with suppress(KubeError):  # The write succeeded even if the user cannot watch it.
        if not await wait_for_settings(client, applied, WAIT_S, request.cluster.system_namespace):
            state = "They are in effect."
    return Redirect(destination, f"Saved the settings. {state}")


def _notes(plan: SettingsPlan) -> list[str]:
    notes = [note for each in plan.zones for note in each.notes]
    if plan.others:
        notes.append(
            f"This also changes {plan.others}, because ZoneClass {plan.key} holds the settings of all of them."
        )
    if plan.owner and plan.settings:
        notes.append(f"ZoneClass {plan.key} is managed by {plan.owner.name}, which may undo this; {plan.owner.hint}.")
    return notes


async def delegation(request: Request) -> Page | Redirect:
    client, zone, errors = request.cluster.client, await read_own_zone(request), dict[str, str]()
    if request.is_post:
        with collect_errors(errors):
            enabled = request.field("delegation") == "on"
            patch = build_delegation_patch(zone, enabled=enabled, ttl=request.field(TTL_FIELD) if enabled else None)
            await patch_zone(client, zone, patch, force=False)
            return Redirect(f"{zone_path(zone)}/delegation", "Saved. The parent zone follows within a few seconds.")
    stored = zone["spec"].get("delegation")
    current = {"delegation": "off" if stored is None else "on", TTL_FIELD: str((stored or {}).get("ttl", ""))}
    shown = {"form": request.form if errors else current, "state": describe_delegation(zone)}
    return Page("delegation", 422 if errors else 200, zone=zone, errors=errors, **shown)


async def share(request: Request) -> Page | Redirect:
    client, zone, errors = request.cluster.client, await read_own_zone(request), dict[str, str]()
    if request.is_post:
        with collect_errors(errors):
            await sharing.set_all_namespaces(client, zone, allowed=request.field(sharing.FIELD) == "on", force=False)
            return Redirect(f"{zone_path(zone)}/sharing", "Saved.")
    current = {sharing.FIELD: "on" if sharing.allows_all_namespaces(zone) else "off"}
    shown = {"form": request.form if errors else current, "state": sharing.describe_sharing(zone)}
    return Page("sharing", 422 if errors else 200, zone=zone, errors=errors, **shown)


async def release(request: Request) -> Page | Redirect:
    return await delete(request, keep_records=True)


async def delete(request: Request, *, keep_records: bool = False) -> Page | Redirect:
    client, zone = request.cluster.client, await read_own_zone(request)
    deletion = await plan_deletion(client, zone, await request.cluster.records(zone), keep_records=keep_records)
    await check_deletion(client, deletion, force=True)
    versions = [zone["metadata"]["uid"], *map(record_version, deletion.records), deletion.leaves_delegation]
    token = hashlib.sha256(repr(versions).encode()).hexdigest()
    if request.is_post and request.field("confirm") == token:
        await delete_zone(client, deletion, LIFE_CYCLE_WAIT_S)
        takes_long = removal_wait_s(zone) >= LIFE_CYCLE_WAIT_S
        if takes_long or await finish_deletion(client, zone, LIFE_CYCLE_WAIT_S):
            return Redirect("/", f"The deletion of {deletion.subject} has started.")
        return Redirect("/", f"Deleted {deletion.subject}.")
    rows = [(each.name, each.type, record_lines(each), list[str]()) for each in deletion.records if not keep_records]
    notes = [deletion.effect, deletion.undo_note, *deletion.warnings]
    notes += (f"{label} is managed by {owner.name}, which may create it again" for label, owner in deletion.owners)
    return plan_page(
        request, zone, token, rows=rows, notes=notes, heading=f"Delete {deletion.subject}", verb="Delete zone"
    )


async def undelete(request: Request) -> Redirect:
    client, zone = request.cluster.client, await read_own_zone(request)
    if not request.is_post:
        return Redirect(zone_path(zone), "")
    restored = await undelete_zone(client, zone, await request.cluster.records(zone), LIFE_CYCLE_WAIT_S, dry_run=False)
    return Redirect(zone_path(zone), f"Restored the zone and {pluralize(len(restored) - 1, 'deleted record set')}.")


async def deleted_zones(request: Request) -> Page | Redirect:
    """List the zones that can be undeleted, or show or restore the one in the `id` field."""
    client = request.cluster.client
    saved = await list_deleted_zones(client, request.cluster.namespace, prune=request.is_post)
    chosen = next((each for each in saved if each.id == request.field("id")), None)
    if chosen is None:
        return Page("deleted", saved=saved, names=format_keys([each.key for each in saved]))
    objects = await load_zone(client, chosen)
    zone, problems = await restore_zone(client, chosen, objects, dry_run=not request.is_post)
    if not request.is_post:
        return Page("deleted", chosen=chosen, lines=list(format_restoration(objects)), notes=problems)
    await wait_until_restored(client, zone, objects, WAIT_S)
    return Redirect(zone_path(zone), " ".join([f"Restored {chosen.domain}.", *problems]))
