"""`dns-api zone sources` and `dns-api zone include`."""

from __future__ import annotations

from typing import Annotated, Any, Final

import typer

from cli.connection import run_with_client
from cli.flags import OutputFormat
from cli.record.command import ForceOption, WriteFlags
from cli.zone.arguments import ZoneArgument
from kube.client import Client
from kube.objects import ObjectKey
from operations.output.table import TableWriter
from operations.read.manifests import Manifest
from operations.read.objects import StoredZone
from operations.read.store import get_zone
from operations.read.views import (
    NONE,
    SOURCE_FIELDS,
    build_include_patch,
    build_sources_patch,
    format_sources,
    patch_zone,
    wait_for_included_records,
)

_LABELS: Final = {"select": "Select:", "fallback": "Fallback:", "excludeNetworks": "Exclude networks:"}


def _list_option(metavar: str, help_text: str) -> Any:
    return typer.Option(metavar=f"{metavar}|{NONE}", help=f"{help_text} Repeatable.")


def sources_command(
    name: ZoneArgument,
    select: Annotated[list[str] | None, _list_option("SELECTOR", "Sources to publish.")] = None,
    fallback: Annotated[
        list[str] | None, _list_option("SELECTOR", "Sources to publish for names that no selected source has.")
    ] = None,
    exclude_network: Annotated[
        list[str] | None, _list_option("NETWORK|private", "Addresses that sources cannot publish.")
    ] = None,
    force: ForceOption = False,
    *,
    flags: WriteFlags,
) -> None:
    """Show or change which Services, Ingresses and routes a zone publishes.

    A selector is `all`, or terms that must all match: ingress-class=NAME, gateway=[NAMESPACE/]NAME, kind=KIND and,
    last, labels=SELECTOR. Each option replaces its whole list. The records follow within a few seconds.

    Example: `dns-api zone sources internal --select ingress-class=internal --fallback all`
    """
    given = zip(SOURCE_FIELDS, (select, fallback, exclude_network), strict=True)
    edits = {field: texts for field, texts in given if texts}
    connection = flags.connect()

    async def run(client: Client) -> int:
        zone = await get_zone(client, name, connection.namespace)
        if edits:
            zone = StoredZone.parse(await _patch(client, zone, build_sources_patch(zone, edits), force, flags))
        if flags.output is OutputFormat.TABLE:
            typer.echo("\n".join(TableWriter().format_rows(source_rows(zone))))
        flags.print_manifests([zone])
        return 0

    run_with_client(connection, run)


def source_rows(zone: Manifest) -> list[tuple[str, str]]:
    """Return a label and a text for each entry of a Zone's `spec.sources`."""
    texts = format_sources(zone)
    if not texts["select"] and not texts["fallback"]:
        texts["select"] = ["sources that no other Zone of the domain selects"]
    return [(_LABELS[field], text) for field, entries in texts.items() for text in entries]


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
    connection = flags.connect()

    async def run(client: Client) -> int:
        zone = await get_zone(client, name, connection.namespace)
        patch = await build_include_patch(client, zone, None if other == NONE else other)
        zone = StoredZone.parse(await _patch(client, zone, patch, force, flags))
        if flags.wait and not flags.dry_run:
            for problem in await wait_for_included_records(client, zone, flags.timeout_s):
                typer.echo(f"warning: {problem}", err=True)
        verb = "would include" if flags.dry_run else "includes"
        flags.report(f"Zone {ObjectKey.parse(zone)} {verb} {'no other Zone' if other == NONE else f'Zone {other}'}")
        flags.print_manifests([zone])
        return 0

    run_with_client(connection, run)


async def _patch(client: Client, zone: Manifest, spec: Manifest, force: bool, flags: WriteFlags) -> Manifest:
    flags.require_namespace(zone, f"Zone {ObjectKey.parse(zone)}")
    return await patch_zone(client, zone, spec, force=force or flags.prints_manifests_only, dry_run=flags.dry_run)
