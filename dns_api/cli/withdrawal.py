"""`dns-api withdrawal`: list and archive RecordWithdrawals, and create waivers."""

from __future__ import annotations

from collections import Counter
from functools import partial
from typing import Annotated, Final

import orjson
import typer
import yaml

from controllers.api.condition import find_condition
from controllers.api.record_withdrawal import (
    RECORD_WITHDRAWAL_WAIVERS,
    RECORD_WITHDRAWALS,
    RecordWithdrawal,
    ReservationRef,
    WithdrawalCondition,
    parse_record_withdrawal,
)
from controllers.core.withdrawal.inventory import limit_warning
from dns_api.cli.connection import AllNamespacesOption, ConnectionFlags
from dns_api.cli.flags import OutputFormat, OutputFormatOption, as_usage_error, print_objects
from dns_api.operations.input.values import InputError
from dns_api.operations.output.notices import warn
from dns_api.operations.output.table import TableWriter
from dns_api.operations.read.objects import Malformed, parse_each, parse_object
from dns_api.operations.records.withdrawal import create_waiver, delete_withdrawal, parse_reservation
from lib.base.text import pluralize
from lib.kube.client import Client
from lib.kube.objects import ObjectKey

HEADER: Final = ("NAME", "ZONE", "OWNER", "ADDRESS", "ACCEPTED", "WITHDRAWN", "READY", "REASON")
EXIT_NOT_READY: Final = 1


def list_command(
    output: OutputFormatOption = OutputFormat.TABLE,
    all_namespaces: AllNamespacesOption = False,
    *,
    flags: ConnectionFlags,
) -> None:
    """List RecordWithdrawals and their verification status.

    Exit codes: 0 all are Ready; 1 at least one is not Ready; 2 usage error.
    """
    flags.run(partial(_list, output=output), all_namespaces=all_namespaces)


def archive_command(
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Print the objects without deleting them.")] = False,
    all_namespaces: AllNamespacesOption = False,
    *,
    flags: ConnectionFlags,
) -> None:
    """Print the Ready RecordWithdrawals and their waivers as YAML, and delete them.

    Append the output to a file to keep the evidence.
    """
    flags.run(partial(_archive, dry_run=dry_run), all_namespaces=all_namespaces)


def waive_command(
    name: Annotated[str, typer.Argument(metavar="NAME", help="Name of the RecordWithdrawal.", show_default=False)],
    reason: Annotated[
        str, typer.Option("--reason", help="Justification to store in the waiver, 1 to 1024 characters.")
    ],
    reservation: Annotated[
        str,
        typer.Option("--reservation", metavar="GROUP/KIND/[NAMESPACE/]NAME", help="Object that reserves the address."),
    ],
    reservation_uid: Annotated[
        str, typer.Option("--reservation-uid", metavar="UID", help="UID of the --reservation object.")
    ],
    waiver: Annotated[
        str | None, typer.Option("--waiver", help="Name of the waiver. Default: the RecordWithdrawal's name.")
    ] = None,
    dry_run: Annotated[
        bool, typer.Option("--dry-run", help="Validate and print the waiver without creating it.")
    ] = False,
    *,
    flags: ConnectionFlags,
) -> None:
    """Create a RecordWithdrawalWaiver to release an address before its withdrawal is verified.

    Clients that cached the old answer may reach the address's next user. The waiver applies only to the
    RecordWithdrawal's current UID and spec. A RecordWithdrawal with Accepted=False cannot be waived.
    """
    with as_usage_error("--reservation", InputError):
        reservation_ref = parse_reservation(reservation, reservation_uid)
    flags.run(
        lambda client, namespace: _waive(client, namespace, name, waiver or name, reason, reservation_ref, dry_run)
    )


async def _list(client: Client, namespace: str, output: OutputFormat) -> int:
    items = (await client.list(RECORD_WITHDRAWALS, namespace=namespace)).items
    claims = parse_each(parse_record_withdrawal, items)
    if not items and output is OutputFormat.TABLE:
        typer.echo("no RecordWithdrawals" + (f" in namespace {namespace}" if namespace else ""), err=True)
        return 0
    header = HEADER if namespace else ("NAMESPACE", *HEADER)
    ordered = sorted(claims, key=lambda claim: claim.key)
    rows = [_row(claim) if namespace else (claim.meta.namespace, *_row(claim)) for claim in ordered]
    if output is OutputFormat.TABLE:
        typer.echo("\n".join(TableWriter().format_rows([header, *rows])))
    else:
        print_objects(items, output)
    for zone, count in Counter(claim.spec.zone_ref.resolve_key(claim.meta.namespace) for claim in claims).items():
        if warning := limit_warning(zone, count):
            typer.echo(f"warning: {warning}", err=True)
    if len(claims) < len(items):  # The address of a malformed one must not be released.
        return EXIT_NOT_READY
    return 0 if all(_status(claim, WithdrawalCondition.READY) == "True" for claim in claims) else EXIT_NOT_READY


async def _archive(client: Client, namespace: str, dry_run: bool) -> None:
    waivers = (await client.list(RECORD_WITHDRAWAL_WAIVERS, namespace=namespace)).items
    objects = (await client.list(RECORD_WITHDRAWALS, namespace=namespace)).items
    archived = 0
    for obj in objects:
        claim = parse_object(parse_record_withdrawal, obj)
        if isinstance(claim, Malformed):
            warn(str(claim))
            continue
        if _status(claim, WithdrawalCondition.READY) != "True":
            continue
        own = [each for each in waivers if each["spec"]["claimRef"]["uid"] == claim.meta.uid]
        typer.echo(yaml.safe_dump_all([obj, *own], explicit_start=True), nl=False)
        await delete_withdrawal(client, obj, own, dry_run=dry_run)
        archived += 1
    suffix = " (dry run)" if dry_run else ""
    typer.echo(f"archived {archived} of {pluralize(len(objects), 'RecordWithdrawal')}{suffix}", err=True)


def _row(claim: RecordWithdrawal) -> tuple[str, ...]:
    spec = claim.spec
    statuses = [
        _status(claim, kind)
        for kind in (WithdrawalCondition.ACCEPTED, WithdrawalCondition.WITHDRAWN, WithdrawalCondition.READY)
    ]
    accepted, ready = (
        find_condition(claim.status.conditions, kind)
        for kind in (WithdrawalCondition.ACCEPTED, WithdrawalCondition.READY)
    )
    rejected = accepted is not None and accepted.status == "False"
    condition = accepted if rejected else ready
    zone = spec.zone_ref.resolve_key(claim.meta.namespace)
    return (
        claim.meta.name,
        str(zone),
        spec.name,
        spec.address,
        *statuses,
        condition.reason if condition is not None else "",
    )


def _status(claim: RecordWithdrawal, kind: WithdrawalCondition) -> str:
    """Return a condition's status, or Unknown if it is missing or stale."""
    found = find_condition(claim.status.conditions, kind)
    return found.status.value if found is not None and found.observed_generation == claim.meta.generation else "Unknown"


async def _waive(
    client: Client, namespace: str, name: str, waiver: str, reason: str, reservation_ref: ReservationRef, dry_run: bool
) -> None:
    claim, created = await create_waiver(client, ObjectKey(namespace, name), waiver, reason, reservation_ref, dry_run)
    if dry_run:
        typer.echo(orjson.dumps(created, option=orjson.OPT_INDENT_2).decode())
        return
    typer.echo(
        f"recordwithdrawalwaiver.dns.appthrust.io/{waiver} created for {claim.spec.address} at {claim.spec.name};"
        " do not reuse the address until the RecordWithdrawal is Ready"
    )
    typer.echo("  wait for it with: dns-api wait recordwithdrawal/" + f"{name} -n {namespace} --for condition=Ready")


SUBCOMMANDS = (list_command, archive_command, waive_command)
