"""`dns-api zone create` and `delete`, and `dns-api dnssec enable` and `disable`."""

import shlex
from collections.abc import AsyncIterator, Iterator
from dataclasses import replace
from functools import partial
from typing import Annotated

import typer

from controllers.api.group import ZONES
from dns_api.cli.change import run_change
from dns_api.cli.result import writes
from dns_api.cli.write_flags import ForceOption, WriteFlags
from dns_api.cli.zone.arguments import ReachableFromOption, WholeClassOption, ZoneArgument, parse_object_name
from dns_api.cli.zone.list_command import describe_kind, warn_about_tracking
from dns_api.cli.zone.secondary_command import SecondaryFlags
from dns_api.cli.zone.settings_command import require_allowed
from dns_api.operations.backup.zone_backup import first_backup_file, with_backup
from dns_api.operations.change.concern import Severity
from dns_api.operations.change.proposal import Proposal, Step, join_proposals
from dns_api.operations.change.records import is_served
from dns_api.operations.change.result import Result
from dns_api.operations.change.review import Plan
from dns_api.operations.change.setting import DNSSEC
from dns_api.operations.change.steps import AwaitZone
from dns_api.operations.input.reach import format_reach, parse_reach
from dns_api.operations.input.values import InputError, parse_domain
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.notices import warn
from dns_api.operations.read.apex import is_hosted
from dns_api.operations.read.installation import find_up_address
from dns_api.operations.read.objects import StoredZone, parse_each, servers_of
from dns_api.operations.read.reader import Reader, fetch_zone
from dns_api.operations.read.selection import with_domain
from dns_api.operations.read.store import describe_delegation, dnssec_status, get_zone, list_records
from dns_api.operations.read.views import server_group_of
from dns_api.operations.zones.creation import CreateZone, describe_network
from dns_api.operations.zones.deletion import Deletion, Erasure, kept_credentials, propose_deletion
from dns_api.operations.zones.lifecycle import ZoneRequest, is_requested_zone, parse_provider
from dns_api.operations.zones.reverse import describe_forward_zones
from dns_api.operations.zones.secondary import describe_transfer, with_primaries
from dns_api.operations.zones.settings import edit_classes, is_disabling, is_signed, propose_settings
from dns_api.operations.zones.split import TakeRecords, with_parents_records
from dns_api.operations.zones.undelete import propose_cancellation
from lib.kube.client import Client
from lib.zonemodel.classless import is_classless_zone, reverse_zones
from lib.zonemodel.hosted_zone import validate_server_group
from lib.zonemodel.name import Fqdn


@writes
def create_command(
    name: Annotated[
        str, typer.Argument(metavar="DOMAIN", help="Domain, or a network such as 192.0.2.0/24 for a reverse zone.")
    ],
    zone_class: Annotated[
        str | None,
        typer.Option(metavar="[NAMESPACE/]NAME", help="ZoneClass. Default: the only usable one, or a new one."),
    ] = None,
    name_server: Annotated[
        list[str] | None,
        typer.Option(metavar="NAME[=ADDRESS,...]", help="Name server for a new hosted ZoneClass. Repeatable."),
    ] = None,
    provider: Annotated[
        str,
        typer.Option(
            metavar="NAME[/VERSION]",
            help="Provider, such as route53, cloudflare or rfc2136. Default: hosted.",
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
    adopt_zone: Annotated[
        str | None,
        typer.Option(metavar="DOMAIN|ID", help="Adopt this existing zone of the provider, without its records."),
    ] = None,
    delegate: Annotated[
        bool | None,
        typer.Option(
            "--delegate/--no-delegate",
            help="Maintain the NS, glue and DS records in the parent zone. Default: if dns-api writes to the parent, "
            "unless the parent is public and the name servers are not.",
            show_default=False,
        ),
    ] = None,
    *,
    reachable_from: ReachableFromOption = None,
    source: SecondaryFlags,
    flags: WriteFlags,
) -> None:
    """Create a zone and wait until it is served.

    The Zone goes into the context's namespace unless you set --namespace.

    If Route 53 or Cloudflare has no ZoneClass yet, your default AWS credentials or CLOUDFLARE_API_TOKEN select the
    account. The token is stored in a Secret, but AWS keys are never stored.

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
    reverse = reverse_zones(name)
    names = reverse if len(reverse) > 1 else [name]

    def build_request(text: str, namespace: str) -> ZoneRequest:
        request = ZoneRequest(
            Fqdn(parse_domain(text)),
            namespace,
            name=parse_object_name(object_name, "--name") if object_name else None,
            server_group=server_group or "",
            zone_class=zone_class,
            provider=parse_provider(provider),
            name_servers=name_server or (),
            dnssec=dnssec,
            catalog=catalog,
            derives_pointers=True,
            adopted_id=adopt_zone,
            reachable_from=parse_reach(reachable_from) if reachable_from is not None else None,
        )
        return with_primaries(request, source.primary or (), key_text)

    async def propose(reader: Reader) -> Proposal:
        requests = [build_request(each, reader.namespace) for each in names]
        listed = await reader.list_visible(ZONES, where=with_domain(each.domain for each in requests))
        zones, steps = parse_each(StoredZone.parse, listed), list[Step]()
        notes = describe_network(name, names)
        for request in requests:
            if zone := next((each for each in zones if is_requested_zone(each, request)), None):
                steps += await _continue_creation(reader, zone, request, delegate)
                notes.append(f"zone {zone.domain} already exists")
            else:
                connected = await _with_account(reader.client, request)
                creation = await CreateZone.build(reader.client, connected, delegate=delegate, key_text=key_text)
                notes += creation.account_notes
                steps += await with_parents_records(reader, creation)
        return Proposal(steps, notes=notes)

    run_change(flags, propose, ask=_ask_to_create, advise=partial(_advise_on_creation, flags))


async def _with_account(client: Client, request: ZoneRequest) -> ZoneRequest:
    """Complete a request for a cloud zone with what the user's own credentials show."""
    if request.provider is None and request.adopted_id is None:
        return request
    from dns_api.operations.zones.cloud import resolve_adopted_zone, with_cloud_account  # Slow to import.

    adopted_id = await resolve_adopted_zone(request.provider, request.adopted_id)
    return await with_cloud_account(client, replace(request, adopted_id=adopted_id))


async def _continue_creation(
    reader: Reader, zone: StoredZone, request: ZoneRequest, delegate: bool | None
) -> list[Step]:
    steps = await with_parents_records(reader, AwaitZone(zone, is_served, is_declared=True))
    if any(isinstance(each, TakeRecords) for each in steps):  # An interrupted command is repeated with all its flags.
        warn(f"zone {zone.domain} already exists and keeps its settings; only its records are left to move")
    else:
        # Under `dns-api up`, the default is a hosted zone. A user who expects one would go on to add LAN addresses.
        if (
            not (request.provider or request.zone_class)
            and not is_hosted(zone)
            and servers_of(zone).is_certainly_public
            and await find_up_address(reader.client)
        ):
            provider = zone.spec.provider.name.partition(".")[0]
            problem = f"zone {zone.domain} already exists at {provider}, where all its records are public"
            raise CommandError(problem, "for a separate zone on this machine, set --name, such as --name lan")
        _require_same(zone, request, delegate)
    return steps


def _zone_steps(plan: Plan) -> list[Step]:
    return [each for each in plan.proposal.steps if not isinstance(each, TakeRecords)]


def _ask_to_create(plan: Plan) -> str:
    if plan.proposal.steps_of(TakeRecords):
        return "Take these records along into the new zone?"
    if len(plan.proposal.steps) > 1:
        return "Create them?"
    return "Create the zone anyway?" if plan.has(Severity.OUTAGE) else ""


async def _advise_on_creation(flags: WriteFlags, client: Client, plan: Plan, _result: Result) -> AsyncIterator[str]:
    for step in _zone_steps(plan) if flags.wait else ():
        (effect,) = step.effects()
        for line in _describe_served(await fetch_zone(client, effect.zone.key)):
            yield line


def _require_same(zone: StoredZone, request: ZoneRequest, delegate: bool | None) -> None:
    """Accept a zone that exists, so that scripts can repeat the command, unless that would ignore a setting."""
    exists = f"zone {request.domain} already exists"
    if request.dnssec:
        raise CommandError(f"{exists}; to change it, run `dns-api dnssec enable {zone.key}`")
    is_same_kind = (bool(request.primaries), request.catalog) == (
        zone.spec.secondary is not None,
        bool(zone.spec.catalog),
    )
    if not is_same_kind:
        raise CommandError(f"{exists} as a {describe_kind(zone)} zone; see `dns-api zone show {zone.key}`")
    if request.provider and request.provider.name != zone.spec.provider.name:
        raise CommandError(f"{exists} with another provider; to add another view, set --name")
    if request.zone_class or request.name_servers or request.primaries or request.connection or request.adopted_id:
        raise CommandError(f"{exists}; to change it, see `dns-api zone set --help`; to add another view, set --name")
    if request.server_group and request.server_group != server_group_of(zone):
        raise CommandError(f"{exists} in another server group; choose another --name")
    if delegate not in (None, zone.spec.delegation is not None):
        flag = "--delegate" if delegate else "--no-delegate"
        raise CommandError(f"{exists}; to change it, run `dns-api zone set {zone.key} {flag}`")
    if request.reachable_from not in (None, zone.spec.reachable_from):
        flag = f"--reachable-from {format_reach(request.reachable_from)}"
        raise CommandError(f"{exists}; to change it, run `dns-api zone set {zone.key} {flag}`")


def _describe_served(zone: StoredZone) -> Iterator[str]:
    if zone.spec.secondary:
        yield describe_transfer(zone)
        return
    domain, servers = zone.domain, " ".join(zone.status.name_servers)
    if zone.spec.catalog:
        yield f"catalog {domain} lists the zones of its server group, including later ones"
        command = f"dns-api zone set {zone.key} --add --allow-transfer ADDRESS --notify ADDRESS"
        yield f"let a secondary copy them all with `{command}`"
        return
    yield f"zone {domain} is served by {servers or 'its provider'}"
    if delegation := describe_delegation(zone):
        yield delegation
    if zone.spec.reverse is not None:
        yield f"it gets PTR records {describe_forward_zones(zone)}"
    if is_classless_zone(domain):
        parent = domain.partition(".")[2]
        yield f"lookups reach it only if {parent} has a CNAME for each address, from N to N.{domain}"
    yield from _describe_dnssec(zone)
    warn_about_tracking(zone)


@writes
def delete_command(
    name: ZoneArgument,
    with_records: Annotated[
        bool,
        typer.Option("--with-records", help="Erase the records without asking, even those of an imported cloud zone."),
    ] = False,
    keep_records: Annotated[
        bool,
        typer.Option("--keep-records", help="Leave the records at the provider. A hosted zone keeps its record sets."),
    ] = False,
    revoke: Annotated[bool, typer.Option("--revoke", help="Also revoke the zone's update keys and tokens.")] = False,
    force: ForceOption = False,
    *,
    flags: WriteFlags,
) -> None:
    """Delete a zone. If it has records or a hand-written delegation, or is a catalog, ask first.

    A ZoneClass that was made only for it, as by `zone create`, is deleted too, unless you set --no-wait.
    The command first saves a backup in ~/.local/state/dns-api/backups, and prints the command that restores it.
    """

    async def propose(reader: Reader) -> Proposal:
        zone = await get_zone(reader.client, name, reader.namespace, destructive=True)
        flags.require_namespace(zone.manifest, f"zone {zone.domain}")
        listed = await reader.list_record_sets([zone.key])  # The review then finds them in the reader's cache.
        records = await list_records(reader.client, [zone], reader.namespace, listed)
        proposal = await propose_deletion(
            reader.client, zone, records, keep_records=keep_records, force=force, revoke=revoke
        )
        offers = {each.after_deletion for step in proposal.steps_of(Deletion) for each in step.revocable}
        warnings = [f"{each}; to revoke it, add --revoke" if each in offers else each for each in proposal.warnings]
        proposal = replace(proposal, warnings=warnings)
        if flags.yes and not with_records:
            _refuse_erasing_adopted_zone(proposal)
        return await with_backup(reader, proposal, zone)

    async def advise(_client: Client, plan: Plan, _result: Result) -> AsyncIterator[str]:
        (deletion,) = plan.proposal.steps_of(Deletion)
        yield f"an administrator can get it back with `{_format_restore_command(deletion.zone, flags)}`"
        for each in kept_credentials(plan.proposal):
            yield f"kept {each}; revoke it with `{each.revoke_command}`"

    run_change(flags, propose, ask=None if with_records else _ask_to_delete, advise=advise)


def _refuse_erasing_adopted_zone(proposal: Proposal) -> None:
    """Raise CommandError if a deletion would erase records in a zone that existed before its Zone.

    A user who undoes an import expects the provider's zone to stay, and --yes skips the question that says otherwise.
    """
    (deletion,) = proposal.steps_of(Deletion)
    if deletion.zone.spec.adoption and deletion.size and deletion.erasure is not Erasure.NOTHING:
        raise CommandError(
            f"{deletion.subject} was imported or adopted, and deleting it would erase records at its provider",
            "set --keep-records to only stop managing the zone, or --with-records to erase the records",
        )


def _format_restore_command(zone: StoredZone, flags: WriteFlags) -> str:
    args = ["dns-api", "restore", str(first_backup_file(zone)), "--zone", str(zone.key)]
    if flags.kubeconfig:
        args += ["--kubeconfig", str(flags.kubeconfig)]
    if flags.context:
        args += ["--context", flags.context]
    return shlex.join(args)


def _ask_to_delete(plan: Plan) -> str:
    (deletion,) = plan.proposal.steps_of(Deletion)
    if not deletion.needs_confirmation:
        return ""
    can_keep = not deletion.keeps_records and deletion.can_keep_zone
    hint = "To leave the records at the provider, use --keep-records.\n" if can_keep else ""
    return f"{hint}Delete {deletion.extent}?"


@writes
def undelete_command(name: ZoneArgument, *, flags: WriteFlags) -> None:
    """Cancel the deletion of a Zone that is still terminating, and bring back the records that were deleted with it.

    The objects are replaced, so the command first saves a backup, which `dns-api restore` can use after an interruption.
    To get back a zone that is gone, run the `dns-api restore` command that `zone delete` printed.
    """

    async def propose(reader: Reader) -> Proposal:
        try:
            zone = await get_zone(reader.client, name, reader.namespace)
        except InputError as error:
            hint = "if its deletion has finished, get it back from a backup with `dns-api restore`"
            raise CommandError(f"{error}\n  {hint}") from error
        flags.require_namespace(zone.manifest, f"zone {zone.domain}")
        proposal = await propose_cancellation(reader.client, zone, reader.namespace)
        # For a moment, the objects exist only in this process.
        return await with_backup(reader, proposal, zone)

    run_change(flags, propose)


@writes
def enable_command(
    name: ZoneArgument, whole_class: WholeClassOption = False, force: ForceOption = False, *, flags: WriteFlags
) -> None:
    """Start signing a hosted zone."""
    _set_dnssec(name, flags, enabled=True, whole_class=whole_class, force=force)


@writes
def disable_command(
    name: ZoneArgument, whole_class: WholeClassOption = False, force: ForceOption = False, *, flags: WriteFlags
) -> None:
    """Stop signing a zone after its DS records are gone."""
    _set_dnssec(name, flags, enabled=False, whole_class=whole_class, force=force)


def _set_dnssec(name: str, flags: WriteFlags, *, enabled: bool, whole_class: bool, force: bool) -> None:
    async def propose(reader: Reader) -> Proposal:
        zone = await get_zone(reader.client, name, reader.namespace, destructive=not enabled)
        flags.require_namespace(zone.manifest, f"zone {name}")
        (step,) = await edit_classes(reader.client, [zone], {DNSSEC.name: ["on" if enabled else "off"]})
        require_allowed(step, whole_class=whole_class, force=force or flags.dry_run)
        return join_proposals(
            [propose_settings([step]), Proposal([AwaitZone(zone, is_signed if enabled else is_disabling)])]
        )

    async def advise(client: Client, plan: Plan, _result: Result) -> AsyncIterator[str]:
        for step in plan.proposal.steps_of(AwaitZone) if flags.wait else ():
            for line in _describe_dnssec(await fetch_zone(client, step.zone.key)):
                yield line

    run_change(flags, propose, advise=advise)


def _describe_dnssec(zone: StoredZone) -> Iterator[str]:
    if status := dnssec_status(zone.manifest):
        yield f"DNSSEC phase {status['phase']}: {status['nextAction']}"
        yield f"follow it with `dns-api dnssec status {zone.key}`"
