"""`dns-api withdrawal`: list and archive RecordWithdrawals, and create waivers."""

from collections import Counter
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Annotated, Final

import typer

from controllers.api.condition import find_condition
from controllers.api.record_withdrawal import (
    RECORD_WITHDRAWAL_WAIVERS,
    RECORD_WITHDRAWALS,
    RecordWithdrawal,
    WithdrawalCondition,
    parse_record_withdrawal,
)
from controllers.core.withdrawal.inventory import limit_warning
from dns_api.cli.connection import AllNamespacesOption, ConnectionFlags
from dns_api.cli.flags import OutputFormat, OutputFormatOption, as_usage_error, print_data, print_objects
from dns_api.cli.result import STRUCTURED, finish, writes
from dns_api.operations.change.result import Deed, Result, Status, Verb, done
from dns_api.operations.input.values import InputError
from dns_api.operations.output.manifests import dump_yaml
from dns_api.operations.output.notices import warn
from dns_api.operations.output.table import TableWriter
from dns_api.operations.read.objects import Malformed, parse_each, parse_object
from dns_api.operations.records.withdrawal import NOT_YET_FREE, create_waiver, delete_withdrawal, parse_reservation
from lib.base.text import pluralize
from lib.kube.client import Client
from lib.kube.errors import KubeError
from lib.kube.objects import Manifest, ObjectKey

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


@writes
def archive_command(
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Print the objects without deleting them.")] = False,
    output: OutputFormatOption = OutputFormat.TABLE,
    all_namespaces: AllNamespacesOption = False,
    *,
    flags: ConnectionFlags,
) -> None:
    """Print the Ready RecordWithdrawals and their waivers as YAML, and delete them.

    Append the output to a file to keep the evidence.
    """
    archived: list[Manifest] = []

    def keep(objects: list[Manifest]) -> None:
        archived.extend(objects)
        if output not in STRUCTURED:  # Before they are deleted, so that an interruption loses no evidence.
            typer.echo(dump_yaml(objects), nl=False)

    result = flags.write(partial(_archive, keep=keep, dry_run=dry_run), all_namespaces=all_namespaces)
    finish(result, output, document={"apiVersion": "v1", "kind": "List", "items": archived}, uses_stdout=True)


@writes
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
    output: OutputFormatOption = OutputFormat.TABLE,
    *,
    flags: ConnectionFlags,
) -> None:
    """Create a RecordWithdrawalWaiver to release an address before its withdrawal is verified.

    Clients that cached the old answer may reach the address's next user. The waiver applies only to the
    RecordWithdrawal's current UID and spec. A RecordWithdrawal with Accepted=False cannot be waived.
    """
    with as_usage_error("--reservation", InputError):
        reservation_ref = parse_reservation(reservation, reservation_uid)
    document: dict[str, Manifest] = {}

    async def waive(client: Client, namespace: str) -> Result:
        key = ObjectKey(namespace, name)
        claim, document["waiver"] = await create_waiver(client, key, waiver or name, reason, reservation_ref, dry_run)
        subject = f"the waiver {waiver or name} for {claim.spec.address} at {claim.spec.name}"
        wait = f"wait for it with: dns-api wait recordwithdrawal/{name} -n {namespace} --for condition=Ready"
        return done([Deed(Verb.CREATE, subject)], is_dry_run=dry_run, notes=[] if dry_run else [NOT_YET_FREE, wait])

    finish(flags.write(waive), output, document=document, uses_stdout=dry_run)
    if dry_run and output not in STRUCTURED:
        print_data(document["waiver"], OutputFormat.JSON)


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


async def _archive(client: Client, namespace: str, keep: Callable[[list[Manifest]], None], dry_run: bool) -> Result:
    waivers = (await client.list(RECORD_WITHDRAWAL_WAIVERS, namespace=namespace)).items
    objects = (await client.list(RECORD_WITHDRAWALS, namespace=namespace)).items
    archived, error = 0, None
    for obj in objects:
        claim = parse_object(parse_record_withdrawal, obj)
        if isinstance(claim, Malformed):
            warn(str(claim))
            continue
        if _status(claim, WithdrawalCondition.READY) != "True":
            continue
        own = [each for each in waivers if each["spec"]["claimRef"]["uid"] == claim.meta.uid]
        keep([obj, *own])
        try:
            await delete_withdrawal(client, obj, own, dry_run=dry_run)
        except KubeError as caught:  # The result must still have the objects that are gone.
            error = caught
            break
        archived += 1
    subject = f"{archived} of {pluralize(len(objects), 'RecordWithdrawal')}"
    result = done([Deed(Verb.ARCHIVE, subject)] if archived else [], is_dry_run=dry_run)
    return replace(result, status=Status.after(error), error=error) if error else result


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


SUBCOMMANDS = (list_command, archive_command, waive_command)
