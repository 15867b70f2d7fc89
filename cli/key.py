"""`dns-api key`: manage the TSIG keys for dynamic updates."""

from __future__ import annotations

import secrets
from base64 import b64encode
from contextlib import suppress
from enum import StrEnum
from typing import Annotated, Any

import typer
import yaml

from cli.api.connection import AllNamespacesOption, CommandError, ConnectionFlags, run_with_client
from cli.api.installation import find_up_address
from cli.flags import OutputFormat, OutputFormatOption, parse_address, print_objects, with_option_groups
from cli.record.store import get_zone
from cli.record.values import parse_name
from cli.table import TableWriter
from controllers.api.condition import find_condition
from controllers.api.group import API_VERSION, SECRETS, SERVICES
from controllers.api.update_key import UPDATE_KEYS, parse_update_key, tsig_name
from kube.client import Client
from kube.errors import Forbidden, KubeError, NotFound
from kube.objects import ObjectKey, ObjectMeta
from zonemodel.hostname import CHALLENGE_LABEL
from zonemodel.name import APEX, validate_host_name

NameArgument = Annotated[str, typer.Argument(metavar="NAME", help="Name of the UpdateKey.")]


class KeyFormat(StrEnum):
    NSUPDATE = "nsupdate"
    CERTBOT = "certbot"
    LEGO = "lego"
    CERT_MANAGER = "cert-manager"


def register(app: typer.Typer) -> None:
    commands = typer.Typer(name="key", help="Manage keys for dynamic updates (RFC 2136).", no_args_is_help=True)
    commands.command("create")(with_option_groups(create_command))
    commands.command("list")(with_option_groups(list_command))
    commands.command("delete")(with_option_groups(delete_command))
    app.add_typer(commands)


def create_command(
    name: NameArgument,
    zone: Annotated[str, typer.Option(metavar="[NAMESPACE/]ZONE", help="Name or domain of the Zone.")],
    acme: Annotated[
        bool, typer.Option("--acme", help="Allow only _acme-challenge TXT records, for each --name or the whole zone.")
    ] = False,
    names: Annotated[
        list[str] | None,
        typer.Option(
            "--name", metavar="PATTERN", help="Allowed relative name, such as @ or *.lan. Repeatable. Default: all."
        ),
    ] = None,
    types: Annotated[
        list[str] | None, typer.Option("--type", metavar="TYPE", help="Allowed record type. Repeatable. Default: all.")
    ] = None,
    output: Annotated[
        KeyFormat, typer.Option("--output", "-o", "--format", help="Output format: the client to configure.")
    ] = KeyFormat.NSUPDATE,
    server: Annotated[
        str | None,
        typer.Option(
            metavar="HOST:PORT", help="DNS address for --format. Default: `dns-api up` or the gateway's Service."
        ),
    ] = None,
    *,
    flags: ConnectionFlags,
) -> None:
    """Create an UpdateKey and its Secret, and print the client's configuration."""
    if acme and types:
        raise typer.BadParameter("cannot be combined with --acme", param_hint="--type")
    if server and output is KeyFormat.NSUPDATE:
        raise typer.BadParameter("requires --format, because a key file has no address", param_hint="--server")
    address = parse_address(server, "--server") if server else None
    connection = flags.connect()
    key = ObjectKey(connection.namespace, name)
    if error := validate_host_name(tsig_name(key)):
        raise typer.BadParameter(f"the key name {tsig_name(key)} {error}", param_hint="NAME")
    if acme:
        names, types = [f"{CHALLENGE_LABEL}.{each}".removesuffix(".@") for each in names or (APEX, "*")], ["TXT"]
    spec: dict[str, Any] = {"names": names or ["*"], "types": [each.upper() for each in types or ("*",)]}

    async def create(client: Client) -> int:
        zone_key, domain = await find_zone(client, zone, key.namespace)
        if absolute := [each for each in spec["names"] if domain and f".{each}".endswith(f".{domain}")]:
            raise CommandError(f"--name must be relative to {domain}, with @ for the apex; got {absolute[0]}")
        host, port = address or (("", 0) if output is KeyFormat.NSUPDATE else await _find_server(client))
        secret = b64encode(secrets.token_bytes(32)).decode()
        await _create(client, key, spec | {"zoneRef": zone_key._asdict()}, secret)
        typer.echo(
            f"created UpdateKey {key} for names {','.join(spec['names'])} and types {','.join(spec['types'])}", err=True
        )
        if not await find_up_address(client):
            setting = f"updateGateway.namespaces.{key.namespace}"
            typer.echo(f"note: the chart value {setting} must list {key.name}-tsig; see `dns-api key list`", err=True)
        typer.echo(_format_key(output, key, secret, host, port))
        return 0

    run_with_client(connection, create)


def list_command(
    output: OutputFormatOption = OutputFormat.TABLE,
    all_namespaces: AllNamespacesOption = False,
    *,
    flags: ConnectionFlags,
) -> None:
    """List UpdateKeys and what they allow."""
    connection = flags.connect(all_namespaces=all_namespaces)

    async def show(client: Client) -> int:
        rows: list[tuple[str, ...]] = [("NAME", "TSIG NAME", "ZONE", "NAMES", "TYPES", "STATUS")]
        listing = await client.list(UPDATE_KEYS, namespace=connection.namespace)
        if output is not OutputFormat.TABLE:
            print_objects(listing.items, output)
            return 0
        for key in map(parse_update_key, listing.items):
            spec, accepted = key.spec, find_condition(key.status.conditions, "Accepted")
            scope = (str(spec.zone_ref.resolve_key(key.meta.namespace)), ",".join(spec.names), ",".join(spec.types))
            rows.append(
                (key.meta.name, tsig_name(key.key), *scope, accepted.reason if accepted else "WaitingForGateway")
            )
        typer.echo("\n".join(TableWriter().format_rows(rows)))
        return 0

    run_with_client(connection, show)


def delete_command(name: NameArgument, *, flags: ConnectionFlags) -> None:
    """Revoke a key, and delete its Secret if `key create` made it. Its records are kept."""
    connection = flags.connect()
    target = connection.namespace

    async def delete(client: Client) -> int:
        key = parse_update_key(await client.get(UPDATE_KEYS, namespace=target, name=name))
        await client.delete(UPDATE_KEYS, namespace=target, name=name, uid=key.meta.uid)
        with suppress(NotFound, Forbidden):  # Garbage collection would be too late for an immediate `key create`.
            secret = ObjectMeta.parse(await client.get(SECRETS, namespace=target, name=key.spec.secret_ref.name))
            if key.meta.uid in secret.owner_uids:
                await client.delete(SECRETS, namespace=target, name=secret.name, uid=secret.uid)
        typer.echo(f"deleted UpdateKey {key.key}")
        return 0

    run_with_client(connection, delete)


async def find_zone(client: Client, text: str, default_namespace: str) -> tuple[ObjectKey, str]:
    """Return a Zone's key and, if the user can find it out, its domain."""
    try:
        zone = await get_zone(client, text, default_namespace, partial=True)
    except Forbidden:
        namespace, _, name = parse_name(text).rpartition("/")
        key = ObjectKey(namespace or default_namespace, name)
        typer.echo(f"warning: no permission to check that a Zone is named {key}; see `dns-api key list`", err=True)
        return key, ""
    key = ObjectKey.parse(zone)
    if key.namespace not in (default_namespace, text.partition("/")[0]):
        raise CommandError(f"no Zones match {text} in namespace {default_namespace}; did you mean {key}?")
    return key, zone["spec"]["domainName"]


async def _find_server(client: Client) -> tuple[str, int]:
    """Return the DNS address of `dns-api up`, or the cluster IP of the chart's gateway."""
    if address := await find_up_address(client):
        return address
    with suppress(Forbidden):
        for found in (await client.list(SERVICES, label_selector="app.kubernetes.io/component=update-gateway")).items:
            return found["spec"]["clusterIP"], found["spec"]["ports"][0]["port"]
    raise CommandError("cannot find the address of a name server or the update gateway; set --server HOST:PORT")


async def _create(client: Client, key: ObjectKey, spec: dict[str, Any], secret: str) -> None:
    name, header = f"{key.name}-tsig", {"apiVersion": API_VERSION, "kind": UPDATE_KEYS.kind}
    manifest = {**header, "metadata": key._asdict(), "spec": spec | {"secretRef": {"name": name}}}
    await client.create(UPDATE_KEYS, manifest, dry_run=True)
    metadata, data = {"namespace": key.namespace, "name": name}, {"secret": b64encode(secret.encode()).decode()}
    await client.create(SECRETS, {"apiVersion": "v1", "kind": SECRETS.kind, "metadata": metadata, "data": data})
    try:
        owner = {**header, "name": key.name, "uid": (await client.create(UPDATE_KEYS, manifest))["metadata"]["uid"]}
    except KubeError:
        await client.delete(SECRETS, namespace=key.namespace, name=name)
        raise
    await client.patch_merge(SECRETS, {"metadata": {"ownerReferences": [owner]}}, namespace=key.namespace, name=name)


def _format_key(output: KeyFormat, key: ObjectKey, secret: str, host: str, port: int) -> str:
    name, address = tsig_name(key), f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
    match output:
        case KeyFormat.NSUPDATE:
            return f'key "{name}" {{\n\talgorithm hmac-sha256;\n\tsecret "{secret}";\n}};'
        case KeyFormat.CERTBOT:
            values = {"server": host, "port": port, "name": name, "secret": secret, "algorithm": "HMAC-SHA256"}
            return "\n".join(
                f"dns_rfc2136_{field} = {value}" for field, value in (values | {"sign_query": "true"}).items()
            )
        case KeyFormat.LEGO:
            values = {"NAMESERVER": address, "TSIG_KEY": name, "TSIG_SECRET": secret, "TSIG_ALGORITHM": "hmac-sha256."}
            return "\n".join(f"export RFC2136_{field}={value}" for field, value in values.items())
        case KeyFormat.CERT_MANAGER:
            values = {"nameserver": address, "tsigKeyName": name, "tsigAlgorithm": "HMACSHA256"}
            values["tsigSecretSecretRef"] = {"name": f"{key.name}-tsig", "key": "secret"}
            solvers = yaml.safe_dump({"solvers": [{"dns01": {"rfc2136": values}}]}, sort_keys=False)
            return f"# Add to spec.acme of an Issuer in namespace {key.namespace}.\n{solvers.rstrip()}"
