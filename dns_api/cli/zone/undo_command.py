"""`dns-api zone undo` and `rollback`."""

from typing import Annotated

import typer

from controllers.api.action import ACTION_ID
from dns_api.cli.change import Propose, ask_always, run_change
from dns_api.cli.result import writes
from dns_api.cli.write_flags import WriteFlags
from dns_api.cli.zone.arguments import ZONE_HELP, ZoneArgument
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.change.result import EXIT_INCOMPLETE
from dns_api.operations.history.entries import MOMENT_SYNTAX, parse_moment
from dns_api.operations.history.reading import History, read_history
from dns_api.operations.history.rollback import propose_rollback
from dns_api.operations.history.undo import (
    propose_latest_undo,
    propose_undo,
    propose_undo_of_action,
    propose_undo_of_blocked,
)
from dns_api.operations.history.undo_ids import UnreportedUndos
from dns_api.operations.input.values import InputError
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import get_zone, relative_name


@writes
def undo_command(
    zone: Annotated[
        str | None, typer.Argument(metavar="[ZONE]", help=f"{ZONE_HELP} Default with --action: all zones.")
    ] = None,
    *,
    flags: WriteFlags,
    revision: Annotated[
        int | None, typer.Option(min=1, metavar="N", help="Entry of `zone history`. Default: the latest manual action.")
    ] = None,
    action: Annotated[
        str | None, typer.Option(metavar="ID", help="Action to take back, from a command's result or `zone history`.")
    ] = None,
    name: Annotated[str | None, typer.Option(help="Take back only the changes to this name.")] = None,
    blocked: Annotated[
        bool, typer.Option("--blocked", help="Take back all edits and deletions that wait for a confirmation.")
    ] = False,
) -> None:
    """Take back one action and keep later edits, after showing a plan.

    It removes the values that the action added, and adds those that it removed. Records that an import has adopted
    are released, and stay at the provider. Settings are not changed. The change guard applies.

    Exit codes: 0 success; 1 the undo failed, was not confirmed, is blocked, or the action has edited only settings;
    2 usage error; 3 some records or settings were left as they are.
    """
    if blocked and (revision or action or name):
        raise typer.BadParameter("cannot be combined with --revision, --action or --name", param_hint="--blocked")
    if action is not None and revision:
        raise typer.BadParameter("cannot be combined with --revision", param_hint="--action")
    if action is not None and not ACTION_ID.fullmatch(action := action.strip().lower()):
        problem = f"must be the 12 hexadecimal digits in the column ACTION of `dns-api zone history`, got {action!r}"
        raise typer.BadParameter(problem, param_hint="--action")
    if name is not None and not name.strip():
        raise typer.BadParameter("must not be empty; the apex is @", param_hint="--name")
    if zone is None and (action is None or name):
        raise typer.BadParameter("give a zone, or only --action to undo an action in all zones", param_hint="ZONE")

    async def propose(reader: Reader) -> Proposal:
        if zone is None:
            return await propose_undo_of_action(reader, action or "", namespace=flags.namespace)
        found = await _find_zone(reader, zone, flags)
        owner = relative_name(name, found) if name else None
        if blocked:
            return await propose_undo_of_blocked(reader, found.key)
        if action is not None:
            return await propose_undo_of_action(reader, action, found.key, owner)
        if revision is None:
            return await propose_latest_undo(reader, found.key, owner, UnreportedUndos())
        return await propose_undo(reader, found.key, revision, owner)

    _run(flags, propose)


def _run(flags: WriteFlags, propose: Propose) -> None:
    """Run an undo, and remember it until it has reported that it is done."""
    unreported, started = UnreportedUndos(), set[str]()

    async def propose_and_remember(reader: Reader) -> Proposal:
        proposal = await propose(reader)
        if proposal.action and not flags.dry_run:
            started.add(proposal.action)
            unreported.add(proposal.action)
        return proposal

    is_done = False
    try:
        run_change(flags, propose_and_remember, ask=ask_always)
        is_done = True
    except typer.Exit as error:
        is_done = error.exit_code == EXIT_INCOMPLETE
        raise
    finally:
        for each in started if is_done else ():
            unreported.discard(each)


@writes
def rollback_command(
    zone: ZoneArgument,
    flags: WriteFlags,
    to: Annotated[
        str | None,
        typer.Option(
            metavar="REVISION|AGE|TIME",
            help="State to restore, such as 12, 30m or 2026-05-01T08:00Z. Default: before the latest manual action.",
        ),
    ] = None,
) -> None:
    """Restore a zone's records to an earlier revision, after showing a plan.

    Records that a source or an update key manages are skipped. The change guard applies. If the history lacks
    changes of a namespace, only the other namespaces are rolled back.

    Exit codes: 0 success; 1 the rollback failed, is incomplete, was not confirmed or is blocked; 2 usage error;
    3 some records were skipped.
    """
    target = None if to is None else _parse_target(to)

    async def propose(reader: Reader) -> Proposal:
        found = await _find_zone(reader, zone, flags)
        if target is None:
            return await propose_latest_undo(reader, found.key, unreported=UnreportedUndos())
        number = (
            _revision_at(await read_history(reader.client, found.key), target) if isinstance(target, str) else target
        )
        return await propose_rollback(reader, found.key, number)

    _run(flags, propose)


async def _find_zone(reader: Reader, zone: str, flags: WriteFlags) -> StoredZone:
    found = await get_zone(reader.client, zone, reader.namespace, destructive=True)
    flags.require_namespace(found.manifest, f"Zone {found.key}")
    return found


def _parse_target(text: str) -> int | str:
    """Return a revision number or a timestamp."""
    if text.isdecimal():
        return int(text)
    try:
        return parse_moment(text, is_end=True)
    except InputError as error:
        raise typer.BadParameter(f"must be a revision, {MOMENT_SYNTAX}, got {text!r}", param_hint="--to") from error


def _revision_at(history: History, time: str) -> int:
    numbers = [each.number for each in history.revisions if each.time <= time]
    if not numbers:
        raise CommandError(f"the history begins after {time[:19]}Z; the oldest state is --to {history.earliest}")
    return numbers[-1]
