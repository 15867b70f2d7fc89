"""`dns-api zone create`, `list` and `delete`, and `dns-api dnssec enable` and `disable`."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from functools import partial
from typing import Annotated, Final

import typer

from cli.connection import AllNamespacesOption, run_with_client
from cli.record.command import CommonFlags, ForceOption, WriteFlags
from cli.zone.arguments import WholeClassOption, ZoneArgument, parse_object_name, require_confirmation
from cli.zone.secondary_command import SecondaryFlags, report_transfer
from cli.zone.settings_command import require_allowed
from controllers.api.group import ZONES
from kube.client import Client
from kube.objects import ObjectKey
from kube.text import pluralize
from kube.timestamp import format_time
from operations.change.records import is_served
from operations.change.waiting import wait_error, with_progress
from operations.output.errors import CommandError
from operations.read.apex import is_hosted
from operations.read.classless import is_classless_zone, reverse_zones
from operations.read.manifests import Manifest, class_key, zone_ref_key
from operations.read.published import is_generated
from operations.read.reader import Reader, is_partial
from operations.read.setting import DNSSEC
from operations.read.store import (
    describe_delegation,
    dnssec_status,
    format_keys,
    get_zone,
    guard_message,
    list_records,
    short_name,
    summarize_status,
)
from operations.read.values import parse_domain
from operations.read.views import server_group_of
from operations.read.waiting import wait_for
from operations.zones.deletion import Deletion, check_deletion, delete_zone, finish_deletion, plan_deletion
from operations.zones.lifecycle import (
    ZoneRequest,
    build_zone,
    is_requested_zone,
    parse_provider,
    warn_about_public_reverse_zones,
)
from operations.zones.parent import removal_wait_s, wait_for_delegation, with_delegation
from operations.zones.reverse import describe_forward_zones
from operations.zones.saved import SavedZone, load_zone
from operations.zones.secondary import create_with_key, has_tried_transfer, secondary_status, with_primaries
from operations.zones.settings import apply_settings, check_settings, is_disabling, is_signed, plan_settings
from operations.zones.undelete import (
    find_undeletable,
    format_restoration,
    restore_zone,
    undelete_zone,
    wait_until_restored,
)
from operations.zones.waiting import wait_for_new_zone
from zonemodel.hosted_zone import validate_server_group
from zonemodel.name import Fqdn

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
            metavar="NAME[/VERSION]",
            help="Provider, such as rfc2136 or route53. Default: hosted.",
            show_default=False,
        ),
    ] = "",
    dnssec: Annotated[bool, typer.Option("--dnssec", help="Sign the zone.")] = False,
    catalog: Annotated[
        bool, typer.Option("--catalog", help="Create a catalog zone, which lists the zones of its server group.")
    ] = False,
    object_name: Annotated[
        str | None,
        typer.Option("--name", metavar="NAME", help="Name of the Zone, to tell apart several for one domain."),
    ] = None,
    server_group: Annotated[
        str | None, typer.Option(metavar="NAME", help="Group of name servers that serves a hosted zone.")
    ] = None,
    delegate: Annotated[
        bool | None,
        typer.Option(
            "--delegate/--no-delegate",
            help="Maintain the NS, glue and DS records in the parent zone. Default: if dns-api writes to the parent.",
            show_default=False,
        ),
    ] = None,
    yes: Annotated[
        bool, typer.Option("--yes", "-y", help="Do not ask if a network needs several reverse zones.")
    ] = False,
    *,
    source: SecondaryFlags,
    flags: WriteFlags,
) -> None:
    """Create a zone and wait until it is served.

    The Zone goes into the context's namespace unless you set --namespace.

    To manage a zone that stays on BIND: `dns-api zone create example.com --provider rfc2136 --primary 192.0.2.53 --tsig-keys FILE`
    """
    if zone_class and name_server:
        raise typer.BadParameter("cannot be combined with --zone-class", param_hint="--name-server")
    if server_group and (
        error := "cannot be combined with --zone-class" if zone_class else validate_server_group(server_group)
    ):
        raise typer.BadParameter(error, param_hint="--server-group")
    if delegate and catalog:
        raise typer.BadParameter("cannot be combined with --catalog", param_hint="--delegate")
    key_text = source.read_new_key(catalog=catalog, dnssec=dnssec)
    connection = flags.connect()
    names = _offer_reverse_zones(name, flags, ask=not yes and not flags.dry_run)

    async def create(client: Client, name: str) -> int:
        request = ZoneRequest(
            Fqdn(parse_domain(name)),
            connection.namespace,
            name=parse_object_name(object_name, "--name") if object_name else None,
            server_group=server_group or "",
            zone_class=zone_class,
            provider=parse_provider(provider),
            name_servers=name_server or (),
            dnssec=dnssec,
            catalog=catalog,
            derives_pointers=True,
        )
        request = with_primaries(request, source.primary or (), key_text)
        zones = await Reader(client, request.namespace).list_visible(ZONES)
        for zone in zones:
            if is_requested_zone(zone, request):
                if delegate not in (None, "delegation" in zone["spec"]):
                    fix = f"to change it, run `dns-api zone set {request.domain} --{'' if delegate else 'no-'}delegate`"
                    raise CommandError(f"zone {request.domain} already exists; {fix}")
                await _confirm_existing(client, zone, request, flags)
                return 0
        await _create(client, request, delegate, flags, key_text)
        return 0

    for each in names:
        run_with_client(connection, partial(create, name=each))


def _offer_reverse_zones(name: str, flags: WriteFlags, *, ask: bool) -> list[str]:
    """Return the zones to create: several for a network such as a /22, and otherwise `name` itself."""
    zones = reverse_zones(name)
    if len(zones) < 2:
        return [name]
    flags.report("\n  ".join([f"{name} needs {len(zones)} reverse zones:", *zones]))
    if ask:
        require_confirmation("Create them?")
    return zones


async def _confirm_existing(client: Client, zone: Manifest, request: ZoneRequest, flags: WriteFlags) -> None:
    """Succeed, so that scripts can repeat the command, unless that would ignore a setting."""
    exists = f"zone {request.domain} already exists"
    if request.dnssec:
        raise CommandError(f"{exists}; to change it, run `dns-api dnssec enable {request.domain}`")
    is_same_kind = (bool(request.primaries), request.catalog) == (
        "secondary" in zone["spec"],
        "catalog" in zone["spec"],
    )
    if not is_same_kind:
        raise CommandError(f"{exists} as a {_describe_kind(zone)} zone; see `dns-api zone show {request.domain}`")
    if request.provider and request.provider.name != zone["spec"]["provider"]["name"]:
        raise CommandError(f"{exists} with another provider; to add another view, set --name")
    if request.zone_class or request.name_servers or request.primaries or request.connection:
        raise CommandError(f"{exists}; to change it, see `dns-api zone set --help`; to add another view, set --name")
    if request.server_group and request.server_group != server_group_of(zone):
        raise CommandError(f"{exists} in another server group; choose another --name")
    flags.report(exists)
    if flags.wait and not flags.dry_run:
        if problems := await with_progress(wait_for(client, ZONES, [zone], is_served, flags.timeout_s)):
            raise wait_error(problems)
        _report_served(await client.get(ZONES, **ObjectKey.parse(zone)._asdict()), flags)
    flags.print_manifests([zone])


def _describe_kind(zone: Manifest) -> str:
    if zone["spec"].get("catalog"):
        return "catalog"
    return "secondary" if "secondary" in zone["spec"] else "primary"


async def _create(
    client: Client, request: ZoneRequest, delegate: bool | None, flags: WriteFlags, key_text: str | None
) -> None:
    manifests = await with_delegation(client, await build_zone(client, request), delegate)
    zone = await create_with_key(client, manifests, key_text, request.connection, dry_run=flags.dry_run)
    verb = "would create" if flags.dry_run else "created"
    new = "the new " if len(manifests) > 1 else ""
    name, class_name = format_keys([ObjectKey.parse(zone), class_key(zone)])
    flags.report(f"{verb} Zone {name} with {new}ZoneClass {class_name}")
    await warn_about_public_reverse_zones(client, request)
    if flags.wait and not flags.dry_run and request.primaries:
        await wait_for_new_zone(client, zone, has_tried_transfer, flags.timeout_s)
        await report_transfer(client, zone, flags)
    elif flags.wait and not flags.dry_run:
        zone = await wait_for_new_zone(client, zone, is_signed if request.dnssec else is_served, flags.timeout_s)
        if "delegation" in zone["spec"]:  # The zone is usable without it, so a problem is only reported.
            await with_progress(wait_for_delegation(client, zone, flags.timeout_s))
            zone = await client.get(ZONES, **ObjectKey.parse(zone)._asdict())
        _report_served(zone, flags)
    flags.print_manifests(manifests)


def _report_served(zone: Manifest, flags: WriteFlags) -> None:
    domain, servers = zone["spec"]["domainName"], " ".join(zone["status"].get("nameServers", ()))
    if zone["spec"].get("catalog"):
        flags.report(f"catalog {domain} lists the zones of its server group, including later ones")
        flags.report(
            f"let a secondary copy them all with `dns-api zone set {domain} --allow-transfer ADDRESS --notify ADDRESS`"
        )
        return
    flags.report(f"zone {domain} is served by {servers or 'its provider'}")
    if delegation := describe_delegation(zone):
        flags.report(delegation)
    if "reverse" in zone["spec"]:
        flags.report(f"it gets PTR records {describe_forward_zones(zone)}")
    if is_classless_zone(domain):
        parent = domain.partition(".")[2]
        flags.report(f"lookups reach it only if {parent} has a CNAME for each address, from N to N.{domain}")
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
            if is_generated(zone):
                setup = f"{setup[0]} ({_describe_kind(zone)})", setup[1]
            count = secondary_status(zone).get("recordSets", counts[key])
            state = str(count), dnssec_status(zone).get("phase", "-"), summarize_status(zone)
            rows.append((spec["domainName"], key.namespace, *setup, *state, key.name, server_group_of(zone) or "-"))
        table = _zone_table(rows, has_shared=any(map(is_partial, zones)))
        flags.print_list(zones, table, "no zones found; create one with `dns-api zone create DOMAIN`")
        for zone in filter(guard_message, zones):
            command = f"dns-api zone confirm {ObjectKey.parse(zone)}"
            typer.echo(f"a change to {zone['spec']['domainName']} needs confirmation; run `{command}`", err=True)
        return 0

    run_with_client(connection, show)


def _zone_table(rows: Sequence[tuple[str, ...]], *, has_shared: bool) -> list[tuple[str, ...]]:
    """Sort the rows and add the header. The namespace and the last two columns are shown only if they tell zones apart."""
    table = [(*HEADER, "ZONE", "SERVER GROUP"), *sorted(rows)]
    has_views = len({row[0] for row in rows}) < len(rows) or any(row[-1] != "-" for row in rows)
    if not has_views:
        table = [row[: len(HEADER)] for row in table]
    has_namespaces = has_shared or len({row[1] for row in rows}) > 1
    return table if has_namespaces else [(row[0], *row[2:]) for row in table]


def delete_command(
    name: ZoneArgument,
    with_records: Annotated[
        bool, typer.Option("--with-records", "--yes", "-y", help="Do not ask if the zone has records.")
    ] = False,
    keep_records: Annotated[
        bool,
        typer.Option("--keep-records", help="Leave the records at the provider. A hosted zone keeps its record sets."),
    ] = False,
    force: ForceOption = False,
    *,
    flags: WriteFlags,
) -> None:
    """Delete a zone. If it has records or a hand-written delegation, or is a catalog, ask first.

    The ZoneClass that `zone create` made for it is deleted too, unless you set --no-wait.
    """
    connection = flags.connect()
    planned: list[Deletion] = []

    async def prepare(client: Client) -> int:
        zone = await get_zone(client, name, connection.namespace, destructive=True)
        records = await list_records(client, [zone], connection.namespace)
        planned.append(await plan_deletion(client, zone, records, keep_records=keep_records))
        flags.require_namespace(zone, planned[0].subject)
        await check_deletion(client, planned[0], force=force)
        return 0

    async def delete(client: Client) -> int:
        timeout_s = flags.timeout_s + removal_wait_s(deletion.zone)
        await delete_zone(client, deletion, timeout_s)
        if flags.wait and (problems := await with_progress(finish_deletion(client, deletion.zone, timeout_s))):
            raise wait_error(problems)
        return 0

    run_with_client(connection, prepare)
    (deletion,) = planned
    content = f"{deletion.subject} and {pluralize(len(deletion.records), 'record set')}"
    if keep_records or deletion.zone["spec"].get("catalog"):
        content = deletion.subject
    typer.echo(deletion.effect, err=True)
    for warning in deletion.warnings:
        typer.echo(f"warning: {warning}", err=True)
    if flags.dry_run:
        flags.report(f"would delete {content}")
    else:
        if deletion.needs_confirmation and not with_records:
            if not keep_records and not is_hosted(deletion.zone):
                typer.echo("To leave the records there, use --keep-records.", err=True)
            flag = "--yes" if keep_records or not deletion.records else "--with-records"
            require_confirmation(f"Delete {content}? {deletion.undo_note}", flag)
        elif deletion.unsaved:
            typer.echo(f"warning: {deletion.undo_note}", err=True)
        run_with_client(connection, delete)
        flags.report(f"{'deleted' if flags.wait else 'deleting'} {content}")
    flags.print_manifests([])


def undelete_command(name: ZoneArgument, *, flags: WriteFlags) -> None:
    """Bring back a zone that `zone delete` removed in the last 7 days, or cancel a deletion that is in progress.

    The zone gets its records, settings, history and DNSSEC keys back. Use --dry-run to see them first.
    """
    connection = flags.connect()

    async def undelete(client: Client) -> int:
        zone = await find_undeletable(client, name, connection.namespace)
        if isinstance(zone, SavedZone):
            return await _restore(client, zone, flags)
        subject = f"zone {zone['spec']['domainName']}"
        flags.require_namespace(zone, subject)
        records = await list_records(client, [zone], connection.namespace)
        manifests = await undelete_zone(client, zone, records, flags.timeout_s, dry_run=flags.dry_run)
        verb = "would restore" if flags.dry_run else "restored"
        flags.report(f"{verb} {subject} and {pluralize(len(manifests) - 1, 'deleted record set')}")
        flags.print_manifests(manifests)
        return 0

    run_with_client(connection, undelete)


async def _restore(client: Client, saved: SavedZone, flags: WriteFlags) -> int:
    objects, subject = await load_zone(client, saved), f"zone {saved.domain}"
    flags.require_namespace(objects.zone, subject)
    flags.report("\n".join(format_restoration(objects)))
    zone, problems = await restore_zone(client, saved, objects, dry_run=flags.dry_run)
    for problem in problems:
        typer.echo(f"warning: {problem}", err=True)
    waits = flags.wait and not flags.dry_run
    if waits and (unserved := await with_progress(wait_until_restored(client, zone, objects, flags.timeout_s))):
        raise wait_error(unserved)
    flags.report(f"{'would restore' if flags.dry_run else 'restored'} {subject} as of {format_time(saved.deleted_at)}")
    flags.print_manifests([objects.zone, *objects.record_sets])
    return 1 if problems else 0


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
        zone = await get_zone(client, name, connection.namespace, destructive=not enabled)
        flags.require_namespace(zone, f"zone {name}")
        (plan,) = await plan_settings(client, [zone], {DNSSEC.name: ["on" if enabled else "off"]})
        require_allowed(plan, whole_class=whole_class, force=force or flags.dry_run)
        key, found = plan.key, await check_settings(client, plan)
        if not flags.dry_run:
            await apply_settings(client, plan)
        verb = "would be" if flags.dry_run else "is"
        flags.report(f"DNSSEC {verb} {'enabled' if enabled else 'disabled'} in ZoneClass {short_name(key)}")
        if flags.wait and not flags.dry_run:
            check = is_signed if enabled else is_disabling
            if problems := await with_progress(wait_for(client, ZONES, [zone], check, flags.timeout_s)):
                raise wait_error(problems)
            _report_dnssec(await client.get(ZONES, **ObjectKey.parse(zone)._asdict()), flags)
        flags.print_manifests([found])
        return 0

    run_with_client(connection, run)


def _report_dnssec(zone: Manifest, flags: WriteFlags) -> None:
    if status := dnssec_status(zone):
        flags.report(f"DNSSEC phase {status['phase']}: {status['nextAction']}")
        flags.report(f"follow it with `dns-api dnssec status {zone['spec']['domainName']}`")
