"""The page for a Zone's sources and the Zones that it derives records from."""

from __future__ import annotations

from collections.abc import Mapping

from controllers.api.switches import source_switch
from controllers.apps.registry import SOURCES
from dns_api.cli.console.changes import collect_errors
from dns_api.cli.console.cluster import zone_path
from dns_api.cli.console.forms import EditForm
from dns_api.cli.console.review import Dialog, review_change
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.operations.change.steps import PatchZone
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import find_owner
from dns_api.operations.read.switches import read_switches
from dns_api.operations.read.views import build_include_patch, list_other_views
from dns_api.operations.zones.approval import ConfirmRemoval
from dns_api.operations.zones.reverse import FIELD as REVERSE_FIELD
from dns_api.operations.zones.reverse import build_reverse_patch, format_forward_zones
from dns_api.operations.zones.source_settings import SOURCE_FIELDS, build_sources_patch, format_sources
from dns_api.operations.zones.sources import propose_sources
from lib.kube.client import Client
from lib.kube.objects import Manifest
from lib.zonemodel.reverse import is_reverse_domain


async def sources(request: Request) -> Page | Redirect:
    client, errors = request.cluster.client, dict[str, str]()
    zone = await request.cluster.zone(request.path)
    if not zone.is_readable:
        raise CommandError(f"you cannot read Zone {zone.key}; ask its owner")
    included = zone.included_name
    stored = {name: "\n".join(entries) for name, entries in format_sources(zone).items()}
    form = EditForm(request, stored | {"include": included, REVERSE_FIELD: "\n".join(format_forward_zones(zone))})
    if form.can_save:
        with collect_errors(errors):
            spec = await _build_patch(client, zone, form.edits)
            proposal = await propose_sources(request.cluster, await PatchZone.build(client, zone, spec, force=False))
            path = f"{zone_path(zone)}/sources"
            deletes_records = bool(proposal.steps_of(ConfirmRemoval))
            return await review_change(request, proposal, Dialog(path, zone, always_asks=deletes_records))
    others = [each.meta.name for each in await list_other_views(client, zone)]
    choices = sorted({*others, included} - {""})
    switches = await read_switches(client, request.cluster.system_namespace)
    return form.page(
        "sources",
        zone=zone,
        errors=errors,
        others=choices,
        is_reverse=is_reverse_domain(zone.domain),
        owner=find_owner(zone.manifest),
        off=[text for each in SOURCES if (text := switches.explain(source_switch(each.name)))],
    )


async def _build_patch(client: Client, zone: StoredZone, edits: Mapping[str, str]) -> Manifest:
    lines = {name: edits[name].splitlines() for name in SOURCE_FIELDS if name in edits}
    spec = build_sources_patch(zone, {name: [*filter(None, map(str.strip, each))] for name, each in lines.items()})
    if "include" in edits:
        spec |= await build_include_patch(client, zone, edits["include"] or None)
    if REVERSE_FIELD in edits:
        spec |= await build_reverse_patch(client, zone, edits[REVERSE_FIELD].split())
    return spec
