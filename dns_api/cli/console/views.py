"""The page for a Zone's sources and the Zones that it derives records from."""

from collections.abc import Mapping

from controllers.api.switches import source_switch
from controllers.api.zone_sources import ParentKind, ServiceType, SourceKind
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
from dns_api.operations.zones.source_settings import (
    DEFAULTS,
    OPTIONS,
    SOURCE_FIELDS,
    build_sources_patch,
    format_sources,
)
from dns_api.operations.zones.sources import propose_sources
from lib.kube.client import Client
from lib.kube.objects import Manifest
from lib.zonemodel.reverse import is_reverse_domain


async def sources(request: Request) -> Page | Redirect:
    client, errors = request.cluster.client, dict[str, str]()
    zone = await request.cluster.zone(request.path)
    if not zone.is_readable:
        raise CommandError(f"Only the owner of {zone.domain} can use this page.")
    included = zone.included_name
    stored = _format_fields(zone) | {"include": included, REVERSE_FIELD: "\n".join(format_forward_zones(zone))}
    form = EditForm(request, stored, switches=list(OPTIONS))
    if form.can_save:
        with collect_errors(errors):
            spec = await _build_patch(client, zone, form.edits, form.values)
            proposal = await propose_sources(request.cluster, await PatchZone.build(client, zone, spec, force=False))
            path = f"{zone_path(zone)}/sources"
            deletes_records = bool(proposal.steps_of(ConfirmRemoval))
            return await review_change(request, proposal, Dialog(path, zone, always_asks=deletes_records, cancel=path))
    others = [each.meta.name for each in await list_other_views(client, zone)]
    choices = sorted({*others, included} - {""})
    switches = await read_switches(client, request.cluster.system_namespace)
    return form.page(
        "sources",
        zone=zone,
        errors=errors,
        others={"": "No other zone"} | {each: each for each in choices},
        choices={"kind": list(SourceKind), "service-type": list(ServiceType), "parent-kind": list(ParentKind)},
        is_reverse=is_reverse_domain(zone.domain),
        owner=find_owner(zone.manifest),
        off=[text for each in SOURCES if (text := switches.explain(source_switch(each.name)))],
    )


def _format_fields(zone: StoredZone) -> dict[str, str]:
    """Each default and each option has a field of its own. The other settings are lists."""
    entries = format_sources(zone)
    defaults, options = dict(each.split("=", 1) for each in entries.pop("defaults")), entries.pop("options")
    return {
        **{name: "\n".join(lines) for name, lines in entries.items()},
        **{name: defaults.get(name, "") for name in DEFAULTS},
        **{name: "on" if name in options else "" for name in OPTIONS},
    }


async def _build_patch(
    client: Client, zone: StoredZone, edits: Mapping[str, str], values: Mapping[str, str]
) -> Manifest:
    lines = {name: edits[name].splitlines() for name in SOURCE_FIELDS if name in edits}
    if edits.keys() & DEFAULTS:
        given = {name: values[name].replace(",", " ").split() for name in DEFAULTS if values[name]}
        lines["defaults"] = [f"{name}={','.join(words)}" for name, words in given.items()]
    if edits.keys() & OPTIONS:
        lines["options"] = [name for name in OPTIONS if values[name]]
    spec = build_sources_patch(zone, {name: [*filter(None, map(str.strip, each))] for name, each in lines.items()})
    if "include" in edits:
        spec |= await build_include_patch(client, zone, edits["include"] or None)
    if REVERSE_FIELD in edits:
        spec |= await build_reverse_patch(client, zone, edits[REVERSE_FIELD].split())
    return spec
