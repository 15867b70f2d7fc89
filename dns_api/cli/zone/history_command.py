"""`dns-api zone history`, `undo` and `rollback`."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from typing import Annotated, Final

import typer

from controllers.api.zone_history import RecordChange
from dns_api.cli.change import ask_always, run_change
from dns_api.cli.flags import OutputFormat, parse_duration, print_data
from dns_api.cli.result import writes
from dns_api.cli.write_flags import CommonFlags, WriteFlags, print_table
from dns_api.cli.zone.arguments import ZoneArgument
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.history.entries import Entry, compare_change, select_entries
from dns_api.operations.history.reading import History, read_history, read_visible_history
from dns_api.operations.history.rollback import propose_rollback
from dns_api.operations.history.undo import propose_latest_undo, propose_undo, propose_undo_of_blocked
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import get_zone, relative_name
from lib.base.timestamp import format_micro_time, utc_now
from lib.kube.client import Client
from lib.zonemodel.name import OwnerName, owner_fqdn

_MAX_LINES: Final = 8
"""How much of a large action the list shows."""


def history_command(
    zone: ZoneArgument,
    flags: CommonFlags,
    name: Annotated[str | None, typer.Option(help="Show only the changes to this name.")] = None,
    hide_automated: Annotated[
        bool, typer.Option("--hide-automated", help="Hide the changes of sources, update keys and DNSSEC signing.")
    ] = False,
    limit: Annotated[int, typer.Option(min=0, help="Number of entries to show. 0 shows all.")] = 20,
    revision: Annotated[int | None, typer.Option(min=1, metavar="N", help="Show only this entry, in full.")] = None,
) -> None:
    """Show the recent changes to a zone's records, oldest first. One command, click or burst of edits is one entry."""

    async def show(client: Client, own_namespace: str) -> None:
        manifest = await get_zone(client, zone, own_namespace)
        history = await read_visible_history(client, manifest.key)
        owner = relative_name(name, manifest) if name else None
        matches = select_entries(history.entries, owner, manual=hide_automated)
        matches = [each for each in matches if revision in (None, each.number)]
        shown = matches[-limit:] if limit else matches
        if flags.output is not OutputFormat.TABLE:
            revisions = [each.dump() for each in shown]
            print_data({"earliest": history.earliest, "latest": history.latest, "revisions": revisions}, flags.output)
        else:
            print_table(
                list(_history_rows(shown, manifest, is_full=revision is not None)), if_empty="No changes found."
            )
        if len(shown) < len(matches):
            typer.echo(f"showing {limit} of {len(matches)} entries; see all with --limit 0", err=True)
        for namespace, number in sorted(history.dropped.items()):
            typer.echo(f"note: namespace {namespace}'s changes up to revision {number} are no longer stored", err=True)
        if not history.is_current:
            typer.echo("warning: the latest changes are not recorded yet; see `dns-api doctor`", err=True)

    flags.run(show)


def _history_rows(entries: Sequence[Entry], zone: StoredZone, *, is_full: bool) -> Iterator[tuple[str, ...]]:
    yield "REVISION", "TIME", "BY", "CHANGE"
    for entry in entries:
        yield str(entry.number), f"{entry.time[:19]}Z", entry.changed_by, entry.summary
        listed = entry.changes if is_full else entry.changes[:_MAX_LINES]
        lines = [line for change in listed for line in _diff(change, zone)]
        if omitted := len(entry.changes) - len(listed):
            lines.append(f"... and {omitted:,} more; see them with --revision {entry.number}")
        if entry.changes and (entry.incomplete or entry.is_trimmed):
            lines.append("? some changes were not recorded")
        yield from (("", "", "", line) for line in lines)


@writes
def undo_command(
    zone: ZoneArgument,
    flags: WriteFlags,
    revision: Annotated[
        int | None, typer.Option(min=1, metavar="N", help="Entry of `zone history`. Default: the latest manual action.")
    ] = None,
    name: Annotated[str | None, typer.Option(help="Take back only the changes to this name.")] = None,
    blocked: Annotated[
        bool, typer.Option("--blocked", help="Take back all edits and deletions that wait for a confirmation.")
    ] = False,
) -> None:
    """Take back one action and keep later edits, after showing a plan.

    The plan warns if a later action has changed the same records. Records that an import has adopted are released,
    and stay at the provider. The change guard applies.
    """
    if blocked and (revision or name):
        raise typer.BadParameter("cannot be combined with --revision or --name", param_hint="--blocked")

    async def propose(reader: Reader) -> Proposal:
        found = await _find_zone(reader, zone, flags)
        if blocked:
            return await propose_undo_of_blocked(reader, found.key)
        owner = relative_name(name, found) if name else None
        if revision is None:
            return await propose_latest_undo(reader, found.key, owner)
        return await propose_undo(reader, found.key, revision, owner)

    run_change(flags, propose, ask=ask_always)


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
            return await propose_latest_undo(reader, found.key)
        number = (
            _revision_at(await read_history(reader.client, found.key), target) if isinstance(target, str) else target
        )
        return await propose_rollback(reader, found.key, number)

    run_change(flags, propose, ask=ask_always)


async def _find_zone(reader: Reader, zone: str, flags: WriteFlags) -> StoredZone:
    found = await get_zone(reader.client, zone, reader.namespace, destructive=True)
    flags.require_namespace(found.manifest, f"Zone {found.key}")
    return found


def _parse_target(text: str) -> int | str:
    """Return a revision number or a timestamp."""
    try:
        if text.isdecimal():
            return int(text)
        if "-" in text:  # Times are printed without fractions, so the whole second is included.
            return format_micro_time(datetime.fromisoformat(text).replace(microsecond=999_999))
        return format_micro_time(utc_now() - timedelta(seconds=parse_duration(text, "--to")))
    except (ValueError, OverflowError, typer.BadParameter) as error:
        message = f"must be a revision, an age such as 30m, or a time such as 2026-05-01T08:00Z, got {text!r}"
        raise typer.BadParameter(message, param_hint="--to") from error


def _revision_at(history: History, time: str) -> int:
    numbers = [each.number for each in history.revisions if each.time <= time]
    if not numbers:
        raise CommandError(f"the history begins after {time[:19]}Z; the oldest state is --to {history.earliest}")
    return numbers[-1]


def _diff(change: RecordChange, zone: StoredZone) -> list[str]:
    name = owner_fqdn(OwnerName(change.name), zone.domain)
    row = compare_change(change, name)
    return row.format_lines() or [f"= {name} {change.type} (same records)"]
