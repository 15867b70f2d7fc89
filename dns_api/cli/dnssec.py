"""`dns-api dnssec`: inspect signed zones, and replace, import or export their keys."""

import os
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Annotated, Any, Final

import typer

from controllers.api.group import DNSSEC_NAMESPACE
from controllers.providers.hosted.dnssec.keys import Role, ds_record
from controllers.providers.hosted.dnssec.secret import ABANDON_ANNOTATION, RESTORE_HINT, secret_name
from dns_api.cli.connection import AllNamespacesOption, ConnectionFlags
from dns_api.cli.flags import OutputFormat, OutputFormatOption, add_group, print_data
from dns_api.cli.result import finish, writes
from dns_api.cli.run.help_sections import build_command_group
from dns_api.cli.zone.arguments import ZONE_HELP
from dns_api.cli.zone.lifecycle_command import disable_command, enable_command
from dns_api.operations.change.result import Deed, Result, Verb, done
from dns_api.operations.input.values import InputError
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.table import TableWriter
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import fetch_zones
from dns_api.operations.read.store import dnssec_status, get_zone, short_name
from dns_api.operations.read.views import server_group_of
from dns_api.operations.zones.dnssec_keys import (
    export_keys,
    mark_keys,
    propose_no_ds,
    propose_rollover,
    request_at_once,
)
from dns_api.operations.zones.key_store import generate_first_keys, import_keys
from lib.base.files import replace_file
from lib.kube.client import Client
from lib.kube.errors import NotFound
from lib.kube.objects import ObjectKey

ZONE_ARGUMENT: Final = typer.Argument(metavar="ZONE", help=ZONE_HELP)
KeyNamespaceOption = Annotated[str, typer.Option(metavar="NAME", help="Namespace in which the manager stores keys.")]


def register(app: typer.Typer) -> None:
    commands = build_command_group(
        "dnssec",
        "Sign zones and manage their keys.",
        rare=("import", "export", "generate", "reset", "confirm-no-ds"),
        rare_topics="key files and repairs",
    )
    everyday = (enable_command, disable_command, status_command, rollover_command)
    rare = (import_command, export_command, generate_command, reset_command, confirm_no_ds_command)
    add_group(app, commands, *everyday, *rare)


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

    async def show(client: Client, namespace: str) -> int:
        zones = [await _get_signed(client, zone, namespace, flags)] if zone else await fetch_zones(client, namespace)
        found = [
            {"zone": str(each.key), "domainName": each.domain, **status}
            for each in zones
            if (status := dnssec_status(each.manifest))
        ]
        if output is not OutputFormat.TABLE:
            print_data(found, output)
        else:
            typer.echo("\n\n".join(map(_format_status, found)) or "No signed Zones found.")
        return int(any(each["phase"] == "Error" for each in found))

    flags.run(show, all_namespaces=all_namespaces)


def _format_status(status: Mapping[str, Any]) -> str:
    fields = [("Zone", short_name(ObjectKey(*status["zone"].split("/")))), ("Phase", status["phase"])]
    fields += (("DS", f"{status['domainName']}. IN DS {each}") for each in status["ds"])
    fields += [("Next action", status["nextAction"]), ("Not before", status.get("nextActionTime"))]
    fields += [("Signed until", status.get("signaturesExpire")), ("Secret", status["secret"])]
    fields += [("Warning", status.get("clockWarning"))]
    columns = ("tag", "role", "algorithm", "state", "created")
    rows = [[each.upper() for each in columns], *([str(key[each]) for each in columns] for key in status["keys"])]
    return "\n".join(
        [*(f"{label + ':':14}{text}" for label, text in fields if text), "", *TableWriter().format_rows(rows)]
    )


@writes
def rollover_command(
    zone: Annotated[str, ZONE_ARGUMENT],
    role: Annotated[
        Role, typer.Option("--key", case_sensitive=False, help="Key to replace. A KSK needs a new DS record.")
    ] = Role.ZSK,
    output: OutputFormatOption = OutputFormat.TABLE,
    *,
    flags: ConnectionFlags,
) -> None:
    """Start a key rollover ahead of schedule. The zone stays valid throughout."""

    async def start(client: Client, namespace: str) -> Result:
        signed = await _get_signed(client, zone, namespace, flags, destructive=True)
        result = await request_at_once(client, propose_rollover(signed, role))
        return replace(result, notes=[*result.notes, f"follow it with `dns-api dnssec status {signed.key}`"])

    finish(flags.write(start), output)


@writes
def reset_command(
    zone: Annotated[str, ZONE_ARGUMENT], output: OutputFormatOption = OutputFormat.TABLE, *, flags: ConnectionFlags
) -> None:
    """Give up lost keys. The zone gets new ones after the parent's DS records are removed and have expired."""

    async def reset(client: Client, namespace: str) -> Result:
        signed = await _get_signed(client, zone, namespace, flags, destructive=True)
        status = dnssec_status(signed.manifest)
        if RESTORE_HINT not in status["nextAction"] or not status["keys"] or "/" not in status["secret"]:
            fix = f"to replace them, run `dns-api dnssec rollover {signed.key}`"
            raise CommandError(f"Zone {zone} has not lost its keys; {fix}")
        is_new = await mark_keys(client, status["secret"], ABANDON_ANNOTATION, status["keys"])
        note = "remove the zone's DS records from the parent to continue"
        return done([Deed(Verb.REQUEST, "new keys")] if is_new else [], follows_later=True, notes=[note])

    finish(flags.write(reset), output)


@writes
def confirm_no_ds_command(
    zone: Annotated[str, ZONE_ARGUMENT], output: OutputFormatOption = OutputFormat.TABLE, *, flags: ConnectionFlags
) -> None:
    """Let `disable` or `reset` finish when the parent cannot be queried.

    Run this only if no DS record, cached or published, and no resolver's trust anchor refers to the zone's keys.
    """

    async def confirm(client: Client, namespace: str) -> Result:
        signed = await _get_signed(client, zone, namespace, flags, destructive=True)
        return await request_at_once(client, propose_no_ds(signed))

    finish(flags.write(confirm), output)


async def _get_zone(
    client: Client, name: str, namespace: str, flags: ConnectionFlags, *, destructive: bool = False
) -> StoredZone:
    zone = await get_zone(client, name, namespace, destructive=destructive)
    key = zone.key
    if flags.namespace not in (None, key.namespace) and not name.startswith(f"{key.namespace}/"):
        raise InputError("zone", f"no Zones match {name} in namespace {flags.namespace}; did you mean {key}?")
    return zone


async def _get_signed(
    client: Client, name: str, namespace: str, flags: ConnectionFlags, *, destructive: bool = False
) -> StoredZone:
    zone = await _get_zone(client, name, namespace, flags, destructive=destructive)
    key = zone.key
    if not dnssec_status(zone.manifest):
        raise CommandError(f"Zone {key} is not signed; run `dns-api dnssec enable {key}`")
    return zone


@writes
def import_command(
    files: Annotated[
        list[Path],
        typer.Argument(metavar="FILE...", help="K*.key or K*.private files, or their directory. Both must exist."),
    ],
    key_namespace: KeyNamespaceOption = DNSSEC_NAMESPACE,
    server_group: Annotated[str, typer.Option(metavar="NAME", help="Server group of the Zone, if it has one.")] = "",
    output: OutputFormatOption = OutputFormat.TABLE,
    *,
    flags: ConnectionFlags,
) -> None:
    """Import all current keys of one zone in BIND format, before you enable DNSSEC. --namespace is that of the Zone."""

    async def store(client: Client, zone_namespace: str) -> Result:
        return await import_keys(client, files, zone_namespace, key_namespace, server_group)

    finish(flags.write(store), output)


@writes
def generate_command(
    zone: Annotated[str, ZONE_ARGUMENT], output: OutputFormatOption = OutputFormat.TABLE, *, flags: ConnectionFlags
) -> None:
    """Generate a Zone's first keys although its parent has DS records for other keys.

    Validation fails on these name servers until the parent has the new DS record.
    """

    async def generate(client: Client, namespace: str) -> Result:
        obj = await _get_signed(client, zone, namespace, flags)
        ring = await generate_first_keys(client, obj)
        domain = obj.domain
        notes = ["the parent needs this record:", f"{domain}. IN DS {ds_record(domain, ring.select(Role.KSK)[0])}"]
        return done([Deed(Verb.GENERATE, ", ".join(key.id for key in ring.keys))], follows_later=True, notes=notes)

    finish(flags.write(generate), output)


def export_command(
    zone: Annotated[
        str, typer.Argument(metavar="ZONE", help="Name or domain of the Zone. Give the domain of a deleted one.")
    ],
    directory: Annotated[Path, typer.Option("--dir", metavar="DIR", help="Directory for the files.")] = Path(),
    key_namespace: KeyNamespaceOption = DNSSEC_NAMESPACE,
    *,
    flags: ConnectionFlags,
) -> None:
    """Write a zone's keys as K*.key and K*.private files in BIND format, for another signer or `dnssec import`.

    The files have mode 600, and existing ones are not overwritten.
    """

    async def export(client: Client, namespace: str) -> None:
        domain, key = await _locate_keys(client, zone, namespace, key_namespace, flags)
        exported = await export_keys(client, domain, key)
        if exported.warning:
            typer.echo(f"warning: {exported.warning}", err=True)
        for path in _write_new_files(directory, exported.files):
            typer.echo(path)

    flags.run(export)


async def _locate_keys(
    client: Client, name: str, namespace: str, key_namespace: str, flags: ConnectionFlags
) -> tuple[str, ObjectKey]:
    """Return a zone's domain and Secret. The Secret outlives the Zone, so `name` can also be the domain of a deleted one."""
    try:
        zone = await _get_zone(client, name, namespace, flags)
    except CommandError, NotFound:
        domain = name.lower().removesuffix(".")
        return domain, ObjectKey(key_namespace, secret_name(namespace, domain))
    domain = zone.domain
    reported_namespace, _, _ = dnssec_status(zone.manifest).get("secret", "").rpartition("/")
    return domain, ObjectKey(
        reported_namespace or key_namespace, secret_name(zone.meta.namespace, domain, server_group_of(zone))
    )


def _write_new_files(directory: Path, files: Mapping[str, str]) -> list[Path]:
    """Write all the files or none, so that only their owner can read them. Raises CommandError, also if one exists."""
    paths = [directory / name for name in sorted(files)]
    for path in paths:
        if os.path.lexists(path):
            raise CommandError(f"{path} already exists; remove it or choose another --dir")
    try:
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        for path in paths:
            replace_file(path, files[path.name].encode(), is_private=True)
    except OSError as error:
        for path in paths:  # Half a key pair is useless, and would make the next attempt fail.
            with suppress(OSError):
                path.unlink()
        raise CommandError(f"cannot write {error.filename or directory}: {error.strerror}") from None
    return paths
