"""`dns-api key`: manage the keys for dynamic updates."""

from dataclasses import replace
from enum import StrEnum
from typing import Annotated, Final

import typer

from controllers.api.condition import find_condition
from controllers.api.switches import DYNDNS
from controllers.api.update_key import UPDATE_KEYS, UpdateKey, parse_update_key, tsig_name, uses_http
from dns_api.cli.connection import AllNamespacesOption, ConnectionFlags, run_for_result
from dns_api.cli.flags import OutputFormat, OutputFormatOption, parse_address, print_objects
from dns_api.cli.result import STRUCTURED, finish, writes
from dns_api.cli.write_flags import IgnoreNotFoundOption
from dns_api.operations.access.key_formats import Address, KeyFormat, check_server, format_key
from dns_api.operations.access.update_keys import (
    NEEDS_ADOPTION,
    CreatedKey,
    KeyRequest,
    create_key,
    describe_locked_records,
    find_server,
    is_dynamic,
    list_covered_records,
    read_credentials,
)
from dns_api.operations.change.result import Deed, Result, Verb, done
from dns_api.operations.change.revocation import delete_key
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.output.table import TableWriter
from dns_api.operations.read.credentials import find_missing_zones, list_parts, read_key
from dns_api.operations.read.installation import find_up_address
from dns_api.operations.read.objects import parse_each
from dns_api.operations.read.store import format_keys, short_name
from dns_api.operations.read.switches import find_key_warnings
from lib.kube.client import Client
from lib.kube.errors import NotFound
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import validate_host_name

NameArgument = Annotated[str, typer.Argument(metavar="NAME", help="Name of the UpdateKey.")]
ServerOption = Annotated[
    str | None,
    typer.Option(
        metavar="HOST:PORT", help="Server address for --output. Default: `dns-api up` or the gateway's Service."
    ),
]


_OUTPUTS: Final = {each.name: each.value for each in (*KeyFormat, OutputFormat.JSON, OutputFormat.YAML)}
CreationOutput = StrEnum("CreationOutput", _OUTPUTS)  # type: ignore[misc]  # The members are computed.
"""What -o of `key create` takes: a client's configuration, or a result that contains one."""


class RespondWhen(StrEnum):
    SERVED = "served"
    STORED = "stored"


@writes
def create_command(
    name: NameArgument,
    zones: Annotated[
        list[str], typer.Option("--zone", metavar="[NAMESPACE/]ZONE", help="Name or domain of a Zone. Repeatable.")
    ],
    acme: Annotated[
        bool, typer.Option("--acme", help="Allow only _acme-challenge TXT records, for each --name or the whole zone.")
    ] = False,
    names: Annotated[
        list[str] | None,
        typer.Option(
            "--name",
            metavar="PATTERN",
            help="Allowed name, such as @, home or *.lan. Repeatable. Default: all, or all challenges.",
        ),
    ] = None,
    types: Annotated[
        list[str] | None,
        typer.Option(
            "--type",
            metavar="TYPE",
            help="Allowed record type. Repeatable. Default: those that the client in --output needs.",
        ),
    ] = None,
    adopt: Annotated[
        bool,
        typer.Option("--adopt", help="Allow taking over existing records, except those of a source or a GitOps tool."),
    ] = False,
    dyndns: Annotated[
        bool, typer.Option("--dyndns", help="Also accept dyndns2 updates, and print a password for a router.")
    ] = False,
    proxied: Annotated[
        bool | None,
        typer.Option(
            "--proxied/--no-proxied",
            help="Put the key's records behind Cloudflare's proxy, or never. Default: a new name can inherit a wildcard's.",
        ),
    ] = None,
    reverse_zones: Annotated[
        list[str] | None,
        typer.Option("--reverse-zone", metavar="NETWORK|ZONE", help="Also allow this zone's PTR records. Repeatable."),
    ] = None,
    respond_when: Annotated[
        RespondWhen | None,
        typer.Option(help="Answer an update once it is served, or once it is stored. Default: served; stored for Kea."),
    ] = None,
    output: Annotated[
        CreationOutput | None,
        typer.Option(
            "--output",
            "-o",
            "--format",
            help="Output format: the client to configure, which also limits the key, or json or yaml for a result. "
            "Default: nsupdate, or dyndns.",
        ),
    ] = None,
    client_format: Annotated[
        KeyFormat | None, typer.Option("--client", help="The client to configure, if --output is json or yaml.")
    ] = None,
    server: ServerOption = None,
    *,
    flags: ConnectionFlags,
) -> None:
    """Create an UpdateKey and its Secret, and print the client's configuration.

    A key for certbot, acme.sh, lego or cert-manager can change only ACME challenges, as with --acme, unless you set --type.
    The challenges of such a key expire after an hour.
    """
    if acme and (types or dyndns):
        raise typer.BadParameter("cannot be combined with --acme", param_hint="--type" if types else "--dyndns")
    if output is not None and output not in STRUCTURED:
        if client_format:
            raise typer.BadParameter("names a client, as --client does; keep only one", param_hint="--output")
        client_format = KeyFormat(output)
    if client_format is KeyFormat.DYNDNS and not dyndns:
        raise typer.BadParameter("dyndns requires --dyndns", param_hint="--output")
    chosen = client_format or (KeyFormat.DYNDNS if dyndns else KeyFormat.NSUPDATE)
    address = _parse_server(server, chosen)
    connection = flags.connect()
    key = ObjectKey(connection.namespace, name)
    if error := validate_host_name(tsig_name(key)):
        raise typer.BadParameter(f"the key name {tsig_name(key)} {error}", param_hint="NAME")
    request = KeyRequest(
        key,
        zones,
        names=names or (),
        types=types or (),
        acme=acme,
        adopt=adopt,
        dyndns=dyndns,
        client=chosen,
        respond_when=respond_when.capitalize() if respond_when else None,
        reverse_zones=reverse_zones or (),
        proxied=proxied,
    )

    document: dict[str, str] = {}

    async def create(client: Client) -> Result:
        chosen_server = await _choose_server(client, chosen, address, zones[0], key.namespace)
        created = await create_key(client, request)
        document["configuration"] = format_key(chosen, created.credentials, chosen_server)
        return await _describe_creation(client, request, created)

    result = run_for_result(connection, create)
    finish(result, output, document=document, uses_stdout=True)
    if output not in STRUCTURED:
        typer.echo(document["configuration"])


async def _describe_creation(client: Client, request: KeyRequest, created: CreatedKey) -> Result:
    credentials, notes = created.credentials, list[str]()
    parts = (credentials.main, *credentials.parts)
    deeds = [Deed(Verb.CREATE, f"UpdateKey {short_name(each.key.key)} for {each.scope}") for each in parts]
    for warning in created.warnings:
        typer.echo(_format_warning(warning), err=True)
    if not await find_up_address(client):
        setting, secret = f"updateGateway.namespaces.{request.key.namespace}", credentials.main.key.spec.secret_ref.name
        notes.append(f"note: the chart value {setting} must list {secret}; see `dns-api key list`")
        if request.dyndns or request.powerdns:  # A tenant cannot see whether it is on.
            notes.append(f"note: {DYNDNS.title} needs the chart value {DYNDNS.chart_value}")
    return replace(done(deeds, notes=notes), warnings=created.warnings)


def _format_warning(text: str) -> str:
    return f"warning: {text}" + ("; create it with --adopt" if text.endswith(NEEDS_ADOPTION) else "")


def _parse_server(server: str | None, output: KeyFormat | None) -> Address | None:
    if server and output in (None, KeyFormat.NSUPDATE):
        raise typer.BadParameter("requires --format, because a key file has no address", param_hint="--server")
    return parse_address(server, "--server") if server else None


async def _choose_server(
    client: Client, output: KeyFormat, server: Address | None, zone: str, namespace: str
) -> Address | None:
    if server is None and output.needs_server:
        server = await find_server(client, zone, namespace)
    check_server(output, server)
    return server


def list_command(
    output: OutputFormatOption = OutputFormat.TABLE,
    all_namespaces: AllNamespacesOption = False,
    *,
    flags: ConnectionFlags,
) -> None:
    """List UpdateKeys and what they allow."""

    async def show(client: Client, namespace: str) -> None:
        rows: list[tuple[str, ...]] = [("NAME", "TSIG NAME", "ZONE", "NAMES", "TYPES", "STATUS")]
        listing = await client.list(UPDATE_KEYS, namespace=namespace)
        if output is not OutputFormat.TABLE:
            print_objects(listing.items, output)
            return
        keys = parse_each(parse_update_key, listing.items)
        zones = [each.spec.zone_ref.resolve_key(each.meta.namespace) for each in keys]
        missing = await find_missing_zones(client, zones)
        for key, zone in zip(keys, zones, strict=True):
            scope = format_keys([zone], key.meta.namespace)[0], ",".join(key.spec.names), ",".join(key.spec.types)
            rows.append(
                (key.meta.name, tsig_name(key.key), *scope, "ZoneNotFound" if zone in missing else _status(key))
            )
        typer.echo("\n".join(TableWriter().format_rows(rows)))

    flags.run(show, all_namespaces=all_namespaces)


def _status(key: UpdateKey) -> str:
    accepted = find_condition(key.status.conditions, "Accepted")
    return accepted.reason if accepted else "WaitingForGateway"


def show_command(
    name: NameArgument,
    output: Annotated[
        KeyFormat | None,
        typer.Option(
            "--output", "-o", "--format", help="Output format: a client's configuration, including the secret."
        ),
    ] = None,
    server: ServerOption = None,
    *,
    flags: ConnectionFlags,
) -> None:
    """Show what a key allows and which records it cannot change, or print a client's configuration again."""
    address = _parse_server(server, output)

    async def show(client: Client, namespace: str) -> None:
        key = ObjectKey(namespace, name)
        if output is None:
            typer.echo("\n".join(await _describe(client, await read_key(client, key))))
        else:
            credentials = await read_credentials(client, key)
            for warning in await find_key_warnings(client, http=output is KeyFormat.DYNDNS or output.uses_powerdns_api):
                typer.echo(_format_warning(warning), err=True)
            zone = str(credentials.main.key.spec.zone_ref.resolve_key(key.namespace))
            typer.echo(
                format_key(output, credentials, await _choose_server(client, output, address, zone, key.namespace))
            )

    flags.run(show)


async def _describe(client: Client, key: UpdateKey) -> list[str]:
    spec, accepted = key.spec, find_condition(key.status.conditions, "Accepted")
    dynamic = [each for each in await list_covered_records(client, key) if is_dynamic(each, key)]
    values = {
        "Name": short_name(key.key),
        "TSIG name": f"{tsig_name(key.key)} ({spec.algorithm})",
        "Status": f"{_status(key)}. {accepted.message}" if accepted else _status(key),
        "Zone": format_keys([spec.zone_ref.resolve_key(key.meta.namespace)], key.meta.namespace)[0],
        "Names": ", ".join(spec.names),
        "Types": ", ".join(spec.types),
        "Adopts": "yes" if spec.adopt else "no",
        "dyndns2": "yes" if spec.dyndns else "no",
        "PowerDNS API": "yes" if spec.powerdns else "no",
        "Responds when": spec.respond_when.lower(),
        "Limits": f"{spec.max_records} records, {spec.requests_per_second} requests per second",
        "Secret": spec.secret_ref.name,
        "Part of": spec.part_of or "",
        "Parts": ", ".join(f"{each.meta.name} ({each.spec.zone_ref.name})" for each in await list_parts(client, key)),
        "Record sets": f"{len(dynamic)} from dynamic updates",
    }
    lines = [f"{label + ':':15}{escape_line(value)}" for label, value in values.items() if value]
    warnings = await describe_locked_records(client, key) + await find_key_warnings(client, http=uses_http(spec.dump()))
    return lines + list(map(_format_warning, warnings))


@writes
def delete_command(
    name: NameArgument,
    ignore_not_found: IgnoreNotFoundOption = False,
    output: OutputFormatOption = OutputFormat.TABLE,
    *,
    flags: ConnectionFlags,
) -> None:
    """Revoke a key, and delete its parts for other zones and the Secret from `key create`. Its records are kept."""

    async def delete(client: Client, namespace: str) -> Result:
        try:
            deleted = await delete_key(client, ObjectKey(namespace, name))
        except NotFound:
            if not ignore_not_found:
                raise
            deleted = []
        return done(Deed(Verb.DELETE, f"UpdateKey {short_name(key)}") for key in deleted)

    finish(flags.write(delete), output)


SUBCOMMANDS = (create_command, list_command, show_command, delete_command)
