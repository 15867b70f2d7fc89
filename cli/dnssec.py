"""`dns-api dnssec`: inspect signed zones, and replace or import their keys."""

from __future__ import annotations

import re
import time
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Annotated, Any, Final

import dns.exception
import dns.zonefile
import typer

from cli.api.connection import AllNamespacesOption, CommandError, ConnectionFlags, run_with_client
from cli.backup import dnssec_status
from cli.flags import OutputFormat, OutputFormatOption, print_data, with_option_groups
from cli.key import find_zone
from cli.table import TableWriter
from cli.zone.lifecycle_command import disable_command, enable_command
from controllers.api.group import DNSSEC_LABEL, DNSSEC_NAMESPACE, SECRETS, ZONES
from controllers.providers.hosted.dnssec.bind import SUPPORTED_ALGORITHMS, bind_to_pem
from controllers.providers.hosted.dnssec.keys import Key, KeyRing, KeyState, Role, load_private_key
from controllers.providers.hosted.dnssec.secret import (
    ABANDON_ANNOTATION,
    NO_DS_ANNOTATION,
    RESTORE_HINT,
    RETIRE_ANNOTATION,
    STANDBY_ENTRY,
    build_secret,
    merge_keys,
    secret_name,
)
from kube.client import Client
from kube.errors import AlreadyExists, NotFound
from kube.objects import ObjectKey

ZONE_ARGUMENT: Final = typer.Argument(metavar="ZONE", help="Name or domain of the Zone.")


def register(app: typer.Typer) -> None:
    commands = typer.Typer(name="dnssec", help="Sign zones and manage their keys.", no_args_is_help=True)
    commands.command("enable")(with_option_groups(enable_command))
    commands.command("disable")(with_option_groups(disable_command))
    commands.command("status")(with_option_groups(status_command))
    commands.command("rollover")(with_option_groups(rollover_command))
    commands.command("import")(with_option_groups(import_command))
    commands.command("reset")(with_option_groups(reset_command))
    commands.command("confirm-no-ds")(with_option_groups(confirm_command))
    app.add_typer(commands)


def status_command(
    zone: Annotated[str | None, ZONE_ARGUMENT] = None,
    all_namespaces: AllNamespacesOption = False,
    output: OutputFormatOption = OutputFormat.TABLE,
    *,
    flags: ConnectionFlags,
) -> None:
    """Show the DS records, keys and next action of one or all signed Zones.

    Exit codes: 0 success; 1 a Zone has a DNSSEC error, or ZONE is not signed; 2 usage error.
    """
    if zone and all_namespaces:
        raise typer.BadParameter("cannot be combined with ZONE", param_hint="--all-namespaces")
    connection = flags.connect(all_namespaces=all_namespaces)

    async def show(client: Client) -> int:
        scope = connection.namespace
        zones = [await _get_signed(client, zone, scope)] if zone else (await client.list(ZONES, namespace=scope)).items
        found = [
            {"zone": str(ObjectKey.parse(each)), "domainName": each["spec"]["domainName"], **status}
            for each in zones
            if (status := dnssec_status(each))
        ]
        if output is not OutputFormat.TABLE:
            print_data(found, output)
        else:
            typer.echo("\n\n".join(map(_format_status, found)) or "No signed Zones found.")
        return int(any(each["phase"] == "Error" for each in found))

    run_with_client(connection, show)


def _format_status(status: Mapping[str, Any]) -> str:
    fields = [("Zone", status["zone"]), ("Phase", status["phase"])]
    fields += (("DS", f"{status['domainName']}. IN DS {each}") for each in status["ds"])
    fields += [("Next action", status["nextAction"]), ("Not before", status.get("nextActionTime"))]
    fields += [("Signed until", status.get("signaturesExpire")), ("Secret", status["secret"])]
    columns = ("tag", "role", "algorithm", "state", "created")
    rows = [[each.upper() for each in columns], *([str(key[each]) for each in columns] for key in status["keys"])]
    return "\n".join(
        [*(f"{label + ':':14}{text}" for label, text in fields if text), "", *TableWriter().format_rows(rows)]
    )


def rollover_command(
    zone: Annotated[str, ZONE_ARGUMENT],
    role: Annotated[
        Role, typer.Option("--key", case_sensitive=False, help="Key to replace. A KSK needs a new DS record.")
    ] = Role.ZSK,
    *,
    flags: ConnectionFlags,
) -> None:
    """Start a key rollover ahead of schedule. The zone stays valid throughout."""
    connection = flags.connect()

    async def start(client: Client) -> int:
        status = dnssec_status(await _get_signed(client, zone, connection.namespace))
        keys = [key for key in status["keys"] if key["role"] == role]
        if status["phase"] in ("Disabling", "Error") or any(key["state"] in ("Published", "Retired") for key in keys):
            raise CommandError(
                f"Zone {zone} cannot start a {role} rollover in phase {status['phase']}: {status['nextAction']}"
            )
        await _mark_keys(client, status["secret"], RETIRE_ANNOTATION, keys)
        typer.echo(f"requested a rollover of {role} {keys[-1]['tag']}; follow it with `dns-api dnssec status`")
        return 0

    run_with_client(connection, start)


def reset_command(zone: Annotated[str, ZONE_ARGUMENT], *, flags: ConnectionFlags) -> None:
    """Give up lost keys. The zone gets new ones after the parent's DS records are removed and have expired."""
    connection = flags.connect()

    async def reset(client: Client) -> int:
        status = dnssec_status(await _get_signed(client, zone, connection.namespace))
        if RESTORE_HINT not in status["nextAction"] or not status["keys"] or "/" not in status["secret"]:
            raise CommandError(f"Zone {zone} has not lost its keys; to replace them, use `dns-api dnssec rollover`")
        await _mark_keys(client, status["secret"], ABANDON_ANNOTATION, status["keys"])
        typer.echo("requested new keys; remove the zone's DS records from the parent to continue")
        return 0

    run_with_client(connection, reset)


def confirm_command(zone: Annotated[str, ZONE_ARGUMENT], *, flags: ConnectionFlags) -> None:
    """Let `disable` or `reset` finish when the parent cannot be queried.

    Run this only if no DS record, cached or published, and no resolver's trust anchor refers to the zone's keys.
    """
    connection = flags.connect()

    async def confirm(client: Client) -> int:
        status = dnssec_status(await _get_signed(client, zone, connection.namespace))
        if status["phase"] != "Disabling" and "confirm-no-ds" not in status["nextAction"]:
            raise CommandError(f"Zone {zone} is in phase {status['phase']}; run `dns-api dnssec disable {zone}` first")
        await _mark_keys(client, status["secret"], NO_DS_ANNOTATION, status["keys"])
        typer.echo(
            "confirmed; the zone becomes unsigned after cached keys expire, unless the parent returns a DS record"
        )
        return 0

    run_with_client(connection, confirm)


async def _get_signed(client: Client, name: str, namespace: str) -> dict[str, Any]:
    key, _ = await find_zone(client, name, namespace)
    zone = await client.get(ZONES, namespace=key.namespace, name=key.name)
    if not dnssec_status(zone):
        raise CommandError(f"Zone {key} is not signed; run `dns-api dnssec enable {key}`")
    return zone


async def _mark_keys(client: Client, secret: str, annotation: str, keys: list[dict[str, Any]]) -> None:
    namespace, _, name = secret.partition("/")
    ids = {f"{key['role']}-{key['tag']}" for key in keys}
    try:
        metadata = (await client.get(SECRETS, namespace=namespace, name=name))["metadata"]
    except NotFound:
        metadata = {"namespace": namespace, "name": name, "labels": {DNSSEC_LABEL: "keys"}}
        await client.create(SECRETS, {"apiVersion": "v1", "kind": "Secret", "metadata": metadata})
    roles = tuple(key["role"] for key in keys)
    ids.update(
        each for each in metadata.get("annotations", {}).get(annotation, "").split() if not each.startswith(roles)
    )
    patch = {"metadata": {"annotations": {annotation: " ".join(sorted(ids))}}}
    await client.patch_merge(SECRETS, patch, namespace=namespace, name=name)


def import_command(
    files: Annotated[
        list[Path], typer.Argument(metavar="FILE...", help="K*.key or K*.private files. Both must exist.")
    ],
    key_namespace: Annotated[
        str, typer.Option(metavar="NAME", help="Namespace in which the manager stores keys.")
    ] = DNSSEC_NAMESPACE,
    *,
    flags: ConnectionFlags,
) -> None:
    """Import all current keys of one zone in BIND format, before you enable DNSSEC. --namespace is that of the Zone."""
    connection = flags.connect()
    zone_namespace = connection.namespace

    async def store(client: Client) -> int:
        stems = dict.fromkeys(re.sub(r"\.(key|private|state|ds)$", "", str(file)) for file in files)
        domains, keys, pems = zip(*map(read_bind_key, stems), strict=True)
        entries = {key.entry: pem for key, pem in zip(keys, pems, strict=True)}
        if len(set(domains)) > 1 or len({key.algorithm for key in keys}) > 1 or len(entries) < len(keys):
            raise CommandError(
                "the keys must have one domain, one algorithm and distinct tags; finish any rollover first"
            )
        ring = KeyRing(keys)
        if not (ksks := ring.select(Role.KSK)):
            raise CommandError("no key has flags 257; add the KSK that the parent's DS record refers to")
        if not ring.select(Role.ZSK):
            typer.echo("warning: no ZSK was given, so the KSK is imported as a combined signing key", err=True)
            ring = KeyRing((*keys, *(replace(key, role=Role.ZSK, state=KeyState.ACTIVE) for key in ksks)))
        secret = ObjectKey(key_namespace, secret_name(zone_namespace, domains[0]))
        manifest = build_secret(secret, ring, entries)
        try:
            await client.create(SECRETS, manifest)
        except AlreadyExists:
            live = await client.get(SECRETS, namespace=secret.namespace, name=secret.name)
            if STANDBY_ENTRY not in (data := merge_keys(live.get("data", {}), manifest["data"])):
                raise CommandError(
                    f"{domains[0]} already has keys in Secret {secret}; if no DS record refers to them, "
                    "delete the Zone and the Secret, and import again"
                ) from None
            await client.update(SECRETS, live | {"data": data})
            typer.echo("warning: the zone keeps its current keys unless the parent refers only to these", err=True)
        typer.echo(f"imported {', '.join(key.id for key in ring.keys)} for {domains[0]} in namespace {zone_namespace}")
        return 0

    run_with_client(connection, store)


def read_bind_key(stem: str) -> tuple[str, Key, bytes]:
    """Return the domain, public key and PEM private key of `<stem>.key` and `<stem>.private`. Raises CommandError."""
    try:
        (rrset,) = dns.zonefile.read_rrsets(
            Path(f"{stem}.key").read_text(encoding="utf-8"), rdclass=None, default_ttl=0
        )
        (record,) = rrset
        role, state = {257: (Role.KSK, KeyState.PUBLISHED), 256: (Role.ZSK, KeyState.ACTIVE)}[record.flags]
        key = Key(role, record.to_text(chunksize=0), state, int(time.time()))
        if key.algorithm not in SUPPORTED_ALGORITHMS:
            raise CommandError(f"{stem} uses algorithm {key.algorithm}; roll the zone over to 8, 10 or 13 to 16 first")
        pem = bind_to_pem(key.algorithm, Path(f"{stem}.private").read_text(encoding="utf-8"))
    except (ValueError, KeyError, AttributeError, dns.exception.DNSException):  # The error may quote the private key.
        raise CommandError(f"{stem} is not a BIND-format key pair with flags 256 or 257; check both files") from None
    if load_private_key(key, pem) is None:
        raise CommandError(f"{stem}.private does not belong to {stem}.key; copy both files again")
    return rrset.name.to_text(omit_final_dot=True).lower(), key, pem
