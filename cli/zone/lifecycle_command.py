"""`dns-api zone create`, `list` and `delete`, and `dns-api dnssec enable` and `disable`."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Container, Sequence
from typing import Annotated, Final

import typer

from cli.api.conditions import DeletionGoal, WaitState
from cli.api.connection import AllNamespacesOption, CommandError, run_with_client
from cli.backup import dnssec_status
from cli.record.access import Reader, is_partial
from cli.record.changes import Change, apply_changes, is_rejected, is_served, wait_for
from cli.record.command import CommonFlags, ForceOption, WriteFlags, wait_error, with_progress
from cli.record.store import Record, find_owner, get_zone, list_records, summarize_status
from cli.record.values import parse_domain
from cli.zone.lifecycle import (
    ZoneRequest,
    build_zone,
    create_zone,
    delete_dedicated_class,
    parse_provider,
    zones_of_class,
)
from cli.zone.manifests import Manifest, class_key, zone_ref_key
from cli.zone.undelete import annotate_zone, undelete_zone
from controllers.api.group import CONFIRM_CHANGE, RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.providers.hosted.config import PROVIDER_NAME as HOSTED
from kube.client import Client
from kube.objects import ObjectKey
from kube.text import pluralize
from zonemodel.name import Fqdn, ancestors

ZoneArgument = Annotated[str, typer.Argument(metavar="ZONE", help="Domain, network or [NAMESPACE/]NAME of the Zone.")]
WholeClassOption = Annotated[
    bool, typer.Option("--whole-class", help="Also change the other Zones that use the same ZoneClass.")
]
HEADER: Final = ("DOMAIN", "NAMESPACE", "PROVIDER", "CLASS", "RECORD SETS", "DNSSEC", "STATUS")


def create_command(
    name: Annotated[
        str, typer.Argument(metavar="DOMAIN", help="Domain, or a network such as 192.0.2.0/24 for a reverse zone.")
    ],
    zone_class: Annotated[
        str | None,
        typer.Option(metavar="[NAMESPACE/]NAME", help="ZoneClass. Default: the only usable one, or a new hosted one."),
    ] = None,
    name_server: Annotated[
        list[str] | None,
        typer.Option(metavar="NAME[=ADDRESS,...]", help="Name server for a new hosted ZoneClass. Repeatable."),
    ] = None,
    provider: Annotated[
        str,
        typer.Option(
            metavar="NAME[/VERSION]", help="Provider of a --zone-class that you cannot read.", show_default=False
        ),
    ] = "",
    dnssec: Annotated[bool, typer.Option("--dnssec", help="Sign the zone.")] = False,
    *,
    flags: WriteFlags,
) -> None:
    """Create a zone and wait until it is served.

    The Zone goes into the context's namespace unless you set --namespace.
    """
    if zone_class and name_server:
        raise typer.BadParameter("cannot be combined with --zone-class", param_hint="--name-server")
    if provider and not zone_class:
        raise typer.BadParameter("requires --zone-class", param_hint="--provider")
    connection = flags.connect()

    async def create(client: Client) -> int:
        request = ZoneRequest(
            Fqdn(parse_domain(name)),
            connection.namespace,
            zone_class=zone_class,
            provider=parse_provider(provider),
            name_servers=name_server or (),
            dnssec=dnssec,
        )
        zones = await Reader(client, request.namespace).list_visible(ZONES)
        for zone in zones:
            if (zone["metadata"]["namespace"], zone["spec"]["domainName"]) == (request.namespace, request.domain):
                await _confirm_existing(client, zone, request, flags)
                return 0
        await _create(client, request, {each["spec"]["domainName"] for each in zones}, flags)
        return 0

    run_with_client(connection, create)


async def _confirm_existing(client: Client, zone: Manifest, request: ZoneRequest, flags: WriteFlags) -> None:
    """Succeed, so that scripts can repeat the command, unless that would ignore a setting."""
    exists = f"zone {request.domain} already exists"
    if request.dnssec:
        raise CommandError(f"{exists}; to change it, run `dns-api dnssec enable {request.domain}`")
    if request.zone_class or request.name_servers:
        raise CommandError(f"{exists}; to change it, edit ZoneClass {class_key(zone)}")
    flags.report(exists)
    if flags.wait and not flags.dry_run:
        if problems := await with_progress(wait_for(client, ZONES, [zone], is_served, flags.timeout_s)):
            raise wait_error(problems)
        _report_served(await client.get(ZONES, **ObjectKey.parse(zone)._asdict()), flags)
    flags.print_manifests([zone])


async def _create(client: Client, request: ZoneRequest, other_domains: Container[str], flags: WriteFlags) -> None:
    manifests = await build_zone(client, request)
    zone = await create_zone(client, manifests, dry_run=flags.dry_run)
    verb = "would create" if flags.dry_run else "created"
    new = "the new " if len(manifests) > 1 else ""
    flags.report(f"{verb} Zone {ObjectKey.parse(zone)} with {new}ZoneClass {class_key(zone)}")
    if flags.wait and not flags.dry_run:
        zone = await wait_for_new_zone(client, zone, _is_signed if request.dnssec else is_served, flags.timeout_s)
        parent = next((each for each in ancestors(request.domain) if each in other_domains), None)
        _report_served(zone, flags, parent)
    flags.print_manifests(manifests)


async def wait_for_new_zone(
    client: Client, zone: Manifest, check: Callable[[Manifest | None], WaitState], timeout_s: float
) -> Manifest:
    """Return the Zone once it passes `check`. Raises CommandError otherwise, after deleting it if it was rejected."""
    problems = await with_progress(wait_for(client, ZONES, [zone], check, timeout_s))
    zone = await client.get(ZONES, **ObjectKey.parse(zone)._asdict())
    if not problems:
        return zone
    if is_rejected(zone):
        await _delete(client, zone, WriteFlags(timeout=f"{timeout_s:f}"))
    raise wait_error(problems, discarded=is_rejected(zone))


def _report_served(zone: Manifest, flags: WriteFlags, parent: str | None = None) -> None:
    domain, servers = zone["spec"]["domainName"], " ".join(zone["status"].get("nameServers", ()))
    flags.report(f"zone {domain} is served by {servers or 'its provider'}")
    if servers and parent:
        flags.report(f"delegate it with `dns-api record set {domain} NS {servers} --zone {parent}`")
    _report_dnssec(zone, flags)


def list_command(all_namespaces: AllNamespacesOption = False, *, flags: CommonFlags) -> None:
    """List zones with their provider and status."""
    connection = flags.connect()
    namespace = connection.namespace

    async def show(client: Client) -> int:
        zones = [
            each
            for each in await Reader(client, namespace).list_zones()
            if all_namespaces or is_partial(each) or flags.includes(each)
        ]
        counts = Counter(zone_ref_key(each.manifest) for each in await list_records(client, zones, namespace))
        rows = []
        for zone in zones:
            spec, key = zone["spec"], ObjectKey.parse(zone)
            setup = spec["provider"]["name"].partition(".")[0], "-" if is_partial(zone) else class_key(zone).name
            state = str(counts[key]), dnssec_status(zone).get("phase", "-"), summarize_status(zone)
            rows.append((spec["domainName"], key.namespace, *setup, *state))
        flags.print_list(zones, [HEADER, *sorted(rows)], "no zones found; create one with `dns-api zone create DOMAIN`")
        return 0

    run_with_client(connection, show)


def delete_command(
    name: ZoneArgument,
    with_records: Annotated[bool, typer.Option("--with-records", help="Also delete all of its records.")] = False,
    force: ForceOption = False,
    *,
    flags: WriteFlags,
) -> None:
    """Delete a zone.

    The ZoneClass that `zone create` made for it is deleted too, unless you set --no-wait.
    """
    connection = flags.connect()
    namespace = connection.namespace

    async def delete(client: Client) -> int:
        zone = await get_zone(client, name, namespace)
        subject, records = f"zone {zone['spec']['domainName']}", await list_records(client, [zone], namespace)
        flags.require_namespace(zone, subject)
        for label, owner in [(subject, find_owner(zone)), *((str(each), each.owner) for each in records)]:
            if owner:
                owner.require_editable(label, force)
        content = pluralize(len(records), "record set")
        if records and not with_records:
            raise CommandError(f"{subject} has {content}; to delete everything, add --with-records")
        await client.delete(ZONES, **ObjectKey.parse(zone)._asdict(), dry_run=True)
        for each in {each.key.namespace: each for each in records}.values():
            await client.delete(RECORD_SETS, **each.key._asdict(), dry_run=True)
        if not flags.dry_run:
            await _delete(client, zone, flags, records)
        verb = "would delete" if flags.dry_run else "deleted" if flags.wait else "deleting"
        flags.report(f"{verb} {subject} and {content}")
        flags.print_manifests([])
        return 0

    run_with_client(connection, delete)


async def _delete(client: Client, zone: Manifest, flags: WriteFlags, records: Sequence[Record] = ()) -> None:
    """Delete the Zone before its records, because the change guard would otherwise block them."""
    await client.delete(ZONES, **ObjectKey.parse(zone)._asdict(), uid=zone["metadata"]["uid"])
    if records:  # The user asked for their deletion, so deletion protection needs no second confirmation.
        await annotate_zone(client, zone, CONFIRM_CHANGE)
    for each in records:
        await apply_changes(client, [Change(each, None)])
    if flags.wait:
        if problems := await with_progress(wait_for(client, ZONES, [zone], DeletionGoal().evaluate, flags.timeout_s)):
            raise wait_error(problems)
        await delete_dedicated_class(client, zone)


def undelete_command(name: ZoneArgument, *, flags: WriteFlags) -> None:
    """Cancel the deletion of a zone without interrupting it.

    The Zone is re-created, along with the deleted RecordSets whose records are still published.
    """
    connection = flags.connect()

    async def undelete(client: Client) -> int:
        zone = await get_zone(client, name, connection.namespace)
        subject = f"zone {zone['spec']['domainName']}"
        flags.require_namespace(zone, subject)
        records = await list_records(client, [zone], connection.namespace)
        manifests = await undelete_zone(client, zone, records, flags.timeout_s, dry_run=flags.dry_run)
        verb = "would restore" if flags.dry_run else "restored"
        flags.report(f"{verb} {subject} and {pluralize(len(manifests) - 1, 'deleted record set')}")
        flags.print_manifests(manifests)
        return 0

    run_with_client(connection, undelete)


def enable_command(
    name: ZoneArgument, whole_class: WholeClassOption = False, force: ForceOption = False, *, flags: WriteFlags
) -> None:
    """Start signing a hosted zone."""
    _set_dnssec(name, flags, enabled=True, whole_class=whole_class, force=force)


def disable_command(
    name: ZoneArgument, whole_class: WholeClassOption = False, force: ForceOption = False, *, flags: WriteFlags
) -> None:
    """Stop signing a zone after its DS records are gone."""
    _set_dnssec(name, flags, enabled=False, whole_class=whole_class, force=force)


def _set_dnssec(name: str, flags: WriteFlags, *, enabled: bool, whole_class: bool, force: bool) -> None:
    connection = flags.connect()

    async def run(client: Client) -> int:
        zone = await get_zone(client, name, connection.namespace)
        flags.require_namespace(zone, f"zone {name}")
        if (provider := zone["spec"]["provider"]["name"]) != HOSTED:
            raise CommandError(f"zone {name} uses {provider}; dns-api signs only hosted zones, so ask that provider")
        key = class_key(zone)
        found = await client.get(ZONE_CLASSES, **key._asdict())
        if found["spec"]["parameters"].get("dnssec", {}).get("enabled", False) != enabled:
            if (owner := find_owner(found)) and not flags.dry_run:
                owner.require_editable(f"ZoneClass {key}", force)
            if not whole_class and len(zones := await zones_of_class(client, found)) > 1:
                names = ", ".join(each["spec"]["domainName"] for each in zones)
                raise CommandError(f"ZoneClass {key} sets DNSSEC for {names}; to change them all, add --whole-class")
            patch = {"spec": {"parameters": {"dnssec": {"enabled": enabled}}}}
            found = await client.patch_merge(ZONE_CLASSES, patch, **key._asdict(), dry_run=flags.dry_run)
        verb = "would be" if flags.dry_run else "is"
        flags.report(f"DNSSEC {verb} {'enabled' if enabled else 'disabled'} in ZoneClass {key}")
        if flags.wait and not flags.dry_run:
            check = _is_signed if enabled else _is_disabling
            if problems := await with_progress(wait_for(client, ZONES, [zone], check, flags.timeout_s)):
                raise wait_error(problems)
            _report_dnssec(await client.get(ZONES, **ObjectKey.parse(zone)._asdict()), flags)
        flags.print_manifests([found])
        return 0

    run_with_client(connection, run)


def _is_signed(zone: Manifest | None) -> WaitState:
    status, state = dnssec_status(zone or {}), is_served(zone)
    if status.get("phase") == "Error":
        return WaitState(False, status["nextAction"], terminal=True)
    # The first step gets its time when every name server has the signed zone.
    pending = _is_disabling(zone).reached or (status["phase"] == "Signing" and not status.get("nextActionTime"))
    return WaitState(not pending, status.get("nextAction", "not signed yet")) if state.reached else state


def _is_disabling(zone: Manifest | None) -> WaitState:
    status = dnssec_status(zone or {})
    return WaitState(status.get("phase") in (None, "Disabling"), status.get("nextAction", ""))


def _report_dnssec(zone: Manifest, flags: WriteFlags) -> None:
    if status := dnssec_status(zone):
        flags.report(f"DNSSEC phase {status['phase']}: {status['nextAction']}")
        flags.report(f"follow it with `dns-api dnssec status {zone['spec']['domainName']}`")
