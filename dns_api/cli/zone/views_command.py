"""`dns-api zone sources` and `dns-api zone include`."""

from dataclasses import replace
from typing import Annotated, Any, Final

import typer

from dns_api.cli.change import run_change
from dns_api.cli.flags import OutputFormat
from dns_api.cli.result import writes
from dns_api.cli.write_flags import ForceOption, WriteFlags
from dns_api.cli.zone.arguments import ZoneArgument
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.change.review import Plan
from dns_api.operations.change.steps import PatchZone
from dns_api.operations.change.waiting import unless_blocked
from dns_api.operations.output.errors import CommandError, LeftoverError
from dns_api.operations.output.table import TableWriter
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import get_zone
from dns_api.operations.read.views import NONE, build_include_patch, wait_for_included_records
from dns_api.operations.zones.approval import ConfirmRemoval
from dns_api.operations.zones.source_settings import SOURCE_FIELDS, build_sources_patch, format_sources
from dns_api.operations.zones.sources import propose_sources
from lib.kube.client import Client
from lib.kube.objects import Manifest

_LABELS: Final = {
    "select": "Select:",
    "fallback": "Fallback:",
    "excludeNetworks": "Exclude networks:",
    "includeHostnames": "Include hostnames:",
    "excludeHostnames": "Exclude hostnames:",
    "defaults": "Default:",
    "options": "Option:",
}


def _list_option(metavar: str, help_text: str) -> Any:
    return typer.Option(metavar=f"{metavar}|{NONE}", help=f"{help_text} Repeatable.")


@writes
def sources_command(
    name: ZoneArgument,
    select: Annotated[list[str] | None, _list_option("SELECTOR", "Sources to publish.")] = None,
    fallback: Annotated[
        list[str] | None, _list_option("SELECTOR", "Sources to publish for names that no selected source has.")
    ] = None,
    exclude_network: Annotated[
        list[str] | None,
        _list_option("NETWORK|private|default", "Addresses not to publish. A public zone's default is private."),
    ] = None,
    *,
    include_hostname: Annotated[
        list[str] | None, _list_option("PATTERN", "RE2 pattern of full names to publish.")
    ] = None,
    exclude_hostname: Annotated[
        list[str] | None, _list_option("PATTERN", "RE2 pattern of full names to leave out.")
    ] = None,
    default: Annotated[
        list[str] | None,
        _list_option("NAME=VALUE", "Default for proxied, targets, override-addresses, ttl, address-families or alias."),
    ] = None,
    option: Annotated[
        list[str] | None,
        _list_option("NAME", "Turn on ignore-ingress-tls, ignore-target-annotations or cover-child-zones."),
    ] = None,
    force: ForceOption = False,
    flags: WriteFlags,
) -> None:
    """Show or change which Services, Ingresses and routes a zone publishes.

    A selector is `all`, or terms that must all match: kind=, namespace=, ingress-class=, service-type=, parent-kind=,
    gateway=[NAMESPACE/]NAME and, last, labels=, annotations= and gateway-labels=, each with a label selector.
    Each option replaces its whole list. If that leaves out published names, the command shows them and asks.

    Example: `dns-api zone sources internal --select ingress-class=internal --fallback all`
    """
    lists = (select, fallback, exclude_network, include_hostname, exclude_hostname, default, option)
    given = zip(SOURCE_FIELDS, lists, strict=True)
    edits = {field: texts for field, texts in given if texts}

    async def show(client: Client, namespace: str) -> None:
        zone = await get_zone(client, name, namespace)
        if flags.output is OutputFormat.TABLE:
            typer.echo("\n".join(TableWriter().format_rows(source_rows(zone))))
        flags.print_manifests([zone.manifest])

    async def propose(reader: Reader) -> Proposal:
        zone = await get_zone(reader.client, name, reader.namespace)
        step = await _patch(reader.client, zone, build_sources_patch(zone, edits), force, flags)
        proposal = await propose_sources(reader, step)
        return replace(proposal, notes=[*proposal.notes, *TableWriter().format_rows(source_rows(step.result))])

    def ask(plan: Plan) -> str:
        return "Save the settings and delete these records?" if plan.proposal.steps_of(ConfirmRemoval) else ""

    if edits:
        run_change(flags, propose, ask=ask)
    else:
        flags.run(show)


def source_rows(zone: StoredZone) -> list[tuple[str, str]]:
    """Return a label and a text for each entry of a Zone's `spec.sources`."""
    texts = format_sources(zone)
    if not texts["select"] and not texts["fallback"]:
        texts["select"] = ["sources that no other Zone of the domain selects"]
    return [(_LABELS[field], text) for field, entries in texts.items() for text in entries]


@writes
def include_command(
    name: ZoneArgument,
    other: Annotated[str, typer.Argument(metavar=f"OTHER|{NONE}", help="Zone with the same namespace and domain.")],
    force: ForceOption = False,
    *,
    flags: WriteFlags,
) -> None:
    """Publish the records of another zone too, unless this zone's own records override them.

    Example: `dns-api zone include internal public`
    """

    async def propose(reader: Reader) -> Proposal:
        zone = await get_zone(reader.client, name, reader.namespace)
        patch = await build_include_patch(reader.client, zone, None if other == NONE else other)
        step = await _patch(reader.client, zone, patch, force, flags)
        step = step.showing("Included Zone", lambda each: each.included_name or NONE)
        return Proposal([replace(step, until=_wait_for_copies)])

    run_change(flags, propose)


async def _wait_for_copies(client: Client, zone: StoredZone, timeout_s: float) -> list[str]:
    """Wait for the included records. Those that are left out become the leftovers of the result."""
    if problems := await unless_blocked(client, zone, wait_for_included_records(client, zone, timeout_s), timeout_s):
        raise LeftoverError(list(map(CommandError, problems)))
    return []


async def _patch(client: Client, zone: StoredZone, spec: Manifest, force: bool, flags: WriteFlags) -> PatchZone:
    flags.require_namespace(zone.manifest, f"Zone {zone.key}")
    return await PatchZone.build(client, zone, spec, force=force or flags.prints_manifests_only)
