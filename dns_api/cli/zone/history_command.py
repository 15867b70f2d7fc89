"""`dns-api zone history`."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Annotated, Final

import typer

from dns_api.cli.flags import OutputFormat, print_data
from dns_api.cli.write_flags import CommonFlags, print_table
from dns_api.cli.zone.arguments import ZONE_HELP
from dns_api.operations.history.entries import Entry, EntryFilter, compare_change, compare_revert, parse_moment
from dns_api.operations.history.installation import Action, list_actions
from dns_api.operations.history.reading import read_visible_history
from dns_api.operations.history.settings import compare_setting
from dns_api.operations.input.values import InputError, parse_name
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import get_zone, relative_name, short_name
from lib.kube.client import Client
from lib.zonemodel.name import Fqdn, OwnerName, owner_fqdn

_MAX_LINES: Final = 8
"""How much of a large action the list shows."""
_DEFAULT_LIMIT: Final = 20
_EMPTY: Final = "No changes found."


def history_command(
    zone: Annotated[str | None, typer.Argument(metavar="[ZONE]", help=f"{ZONE_HELP} Default: all zones.")] = None,
    *,
    flags: CommonFlags,
    name: Annotated[
        str | None, typer.Option(help="Show only the changes to this name. Without ZONE, give the full name.")
    ] = None,
    since: Annotated[
        str | None, typer.Option(metavar="AGE|TIME", help="Show only the changes since, such as 7d or 2026-05-01.")
    ] = None,
    by: Annotated[
        str, typer.Option(metavar="NAME", help="Show only the changes of this author, as in column BY.")
    ] = "",
    hide_automated: Annotated[
        bool, typer.Option("--hide-automated", help="Hide the changes of sources, update keys and DNSSEC signing.")
    ] = False,
    limit: Annotated[
        int | None,
        typer.Option(min=0, help="Number of entries to show. 0 shows all. Default: 20, or all with --since."),
    ] = None,
    revision: Annotated[int | None, typer.Option(min=1, metavar="N", help="Show only this entry, in full.")] = None,
) -> None:
    """Show the recent changes to records and settings, oldest first. One command, click or burst of edits is one entry."""
    if revision and zone is None:
        raise typer.BadParameter("needs a ZONE, because each zone has its own numbers", param_hint="--revision")
    try:
        where = EntryFilter(is_manual=hide_automated, since=parse_moment(since) if since else "", by=by.strip())
    except InputError as error:
        raise typer.BadParameter(error.problem, param_hint="--since") from error
    count = (0 if since else _DEFAULT_LIMIT) if limit is None else limit

    async def show_all(client: Client, namespace: str) -> None:
        fqdn = Fqdn(parse_name(name)) if name else None
        shown = _latest(matches := await list_actions(Reader(client, namespace), where, fqdn, flags.namespace), count)
        if flags.output is not OutputFormat.TABLE:
            print_data({"actions": [each.dump() for each in shown]}, flags.output)
        else:
            print_table(list(_action_rows(shown)), if_empty=_EMPTY)
        _note_omitted(shown, matches)

    async def show_zone(client: Client, namespace: str) -> None:
        found = await get_zone(client, zone or "", namespace)
        history = await read_visible_history(client, found.key)
        if revision and not any(each.number == revision for each in history.entries):
            problem = f"the history of Zone {found.key} has no entry {revision}"
            raise CommandError(problem, cli_fix=f"see `dns-api zone history {found.key}`")
        matches = replace(where, name=relative_name(name, found) if name else None).select(history.entries)
        shown = _latest(matches := [each for each in matches if revision in (None, each.number)], count)
        if flags.output is not OutputFormat.TABLE:
            revisions = [each.dump() for each in shown]
            print_data({"earliest": history.earliest, "latest": history.latest, "revisions": revisions}, flags.output)
        else:
            print_table(list(_entry_rows(shown, found, is_full=revision is not None)), if_empty=_EMPTY)
        _note_omitted(shown, matches)
        for each, number in sorted(history.dropped.items()):
            typer.echo(f"note: namespace {each}'s changes up to revision {number} are no longer stored", err=True)
        if not history.is_current:
            typer.echo("warning: the latest changes are not recorded yet; see `dns-api doctor`", err=True)

    flags.run(show_all if zone is None else show_zone)


def _latest[T](items: Sequence[T], count: int) -> Sequence[T]:
    return items[-count:] if count else items


def _note_omitted(shown: Sequence[object], matches: Sequence[object]) -> None:
    if len(shown) < len(matches):
        typer.echo(f"showing {len(shown)} of {len(matches)} entries; see all with --limit 0", err=True)


def _entry_rows(entries: Sequence[Entry], zone: StoredZone, *, is_full: bool) -> Iterator[tuple[str, ...]]:
    yield "REVISION", "TIME", "BY", "CHANGE"
    for entry in entries:
        yield str(entry.number), f"{entry.time[:19]}Z", entry.changed_by, _with_message(entry.summary, entry)
        yield from (("", "", "", line) for line in _format_details(entry, zone, is_full=is_full))


def _action_rows(actions: Sequence[Action]) -> Iterator[tuple[str, ...]]:
    """The first row of an action is about all of it. The zones follow, each with its own lines."""
    yield "TIME", "ACTION", "BY", "ZONE", "REVISION", "CHANGE"
    for action in actions:
        latest = action.latest
        head, summary = (
            (f"{latest.time[:19]}Z", latest.id or "-", latest.changed_by),
            _with_message(action.summary, latest),
        )
        if len(action.parts) > 1:
            yield *head, f"{len({zone.key for zone, _ in action.parts}):,} zones", "", summary
        for zone, entry in action.parts:
            place, lines = (short_name(zone.key), str(entry.number)), _format_details(entry, zone, is_full=False)
            yield (*head, *place, summary) if len(action.parts) == 1 else ("", "", "", *place, entry.summary)
            yield from (("", "", "", "", "", line) for line in lines)


def _with_message(summary: str, entry: Entry) -> str:
    return escape_line(f"{summary} ({entry.message})" if entry.message else summary)


def _format_details(entry: Entry, zone: StoredZone, *, is_full: bool) -> list[str]:
    def fqdn(name: str) -> str:
        return owner_fqdn(OwnerName(name), zone.domain)

    end, lines = None if is_full else _MAX_LINES, list[str]()
    for change in entry.changes[:end]:
        name = fqdn(change.name)
        lines += compare_change(change, name).format_lines() or [f"= {name} {change.type} (same records)"]
    rows = [row for each in entry.settings for row in compare_setting(each, zone)]
    rows += (compare_revert(each, fqdn(each.name)) for each in entry.reverts[:end])
    lines += (escape_line(line) for row in rows for line in row.format_lines())
    if end and (omitted := len(entry.changes[end:]) + len(entry.reverts[end:])):
        lines.append(f"... and {omitted:,} more; see `dns-api zone history {zone.key} --revision {entry.number}`")
    if entry.changes and (entry.incomplete or entry.is_trimmed):
        lines.append("? some changes were not recorded")
    return lines
