"""`dns-api zone evict`."""

from __future__ import annotations

from typing import Annotated

import typer

from cli.connection import run_with_client
from cli.record.command import WriteFlags
from cli.zone.arguments import ZoneArgument, require_confirmation
from controllers.api.zone import Eviction
from controllers.api.zone_unit import UnitRecordSet
from kube.client import Client
from kube.objects import ObjectKey
from kube.text import pluralize
from operations.change.waiting import wait_error, with_progress
from operations.output.errors import CommandError
from operations.read.manifests import Manifest
from operations.read.store import get_zone
from operations.zones.eviction import (
    describe_eviction,
    evictions_of,
    find_evicted,
    parse_eviction,
    set_eviction,
    wait_until_evicted,
)
from zonemodel.name import OwnerName, owner_fqdn


def evict_command(
    zone: ZoneArgument,
    tenant: Annotated[str, typer.Argument(metavar="TENANT", help="Namespace whose records are evicted.")],
    flags: WriteFlags,
    name: Annotated[str | None, typer.Option(help="Evict only this name. Default: all names.")] = None,
    record_type: Annotated[str | None, typer.Option("--type", help="Evict only this type. Default: all types.")] = None,
    lift: Annotated[bool, typer.Option("--lift", help="Remove an eviction, so that the records can return.")] = False,
    yes: Annotated[bool, typer.Option("--yes", "-y", help="Delete the records without asking.")] = False,
) -> None:
    """Delete another namespace's records from your zone, and keep them out.

    This adds an entry to the Zone's spec.evictions. The namespace keeps its RecordSets, but they are rejected, even if
    it creates them again. The change guard does not apply.

    Exit codes: 0 success; 1 the eviction failed or was not confirmed; 2 usage error.
    """
    connection = flags.connect()
    manifest: Manifest = {}
    published: list[UnitRecordSet] = []

    def parse_entry() -> Eviction:
        return parse_eviction(manifest, tenant, name, record_type)

    async def prepare(client: Client) -> int:
        manifest.update(await get_zone(client, zone, connection.namespace, destructive=True))
        flags.require_namespace(manifest, f"Zone {ObjectKey.parse(manifest)}")
        if lift:
            _require_listed(manifest, parse_entry())
        else:
            published.extend(await find_evicted(client, manifest, parse_entry()))
        return 0

    async def write(client: Client) -> int:
        flags.print_manifests([await set_eviction(client, manifest, entry, active=not lift)])
        if flags.wait and published:
            problems = await with_progress(wait_until_evicted(client, manifest, published, flags.timeout_s))
            if problems:
                raise wait_error(problems)
        flags.report(f"{domain}: {'lifted the eviction of' if lift else 'evicted'} {describe_eviction(entry)}")
        return 0

    run_with_client(connection, prepare)
    entry, domain = parse_entry(), manifest["spec"]["domainName"]
    for item in published:
        flags.report(f"- {owner_fqdn(OwnerName(item.name), domain)} {item.type} (RecordSet {item.key})")
    if lift:
        flags.report(f"Plan: allow {describe_eviction(entry)} again")
    else:
        flags.report(f"Plan: evict {describe_eviction(entry)}; {pluralize(len(published), 'record set')} to delete")
    if flags.dry_run:
        return
    if published and not yes:
        require_confirmation()
    run_with_client(connection, write)


def _require_listed(zone: Manifest, entry: Eviction) -> None:
    entries = evictions_of(zone)
    if entry not in entries:
        listed = "; ".join(map(describe_eviction, entries)) or "nothing"
        raise CommandError(
            f"Zone {ObjectKey.parse(zone)} has no such eviction; repeat its --name and --type. It evicts {listed}"
        )
