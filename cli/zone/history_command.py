"""`dns-api zone history` and `dns-api zone rollback`."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from typing import Annotated

import typer

from cli.connection import run_with_client
from cli.flags import OutputFormat, parse_duration, print_data
from cli.record.command import CommonFlags, WriteFlags
from cli.zone.arguments import YesOption, ZoneArgument, require_confirmation
from controllers.api.zone_history import RecordChange, Revision
from kube.client import Client
from kube.errors import AlreadyExists, Conflict
from kube.objects import ObjectKey
from kube.timestamp import format_micro_time, utc_now
from operations.change.waiting import wait_unless_blocked
from operations.output.errors import CommandError
from operations.output.escaping import escape_line
from operations.output.table import TableWriter
from operations.read.manifests import Manifest
from operations.read.store import get_zone, relative_name
from operations.zones.history import (
    History,
    RollbackPlan,
    apply_rollback,
    format_content,
    plan_rollback,
    read_history,
    select_revisions,
)
from zonemodel.name import OwnerName, owner_fqdn


def history_command(
    zone: ZoneArgument,
    flags: CommonFlags,
    name: Annotated[str | None, typer.Option(help="Show only the changes to this name.")] = None,
    hide_automated: Annotated[
        bool, typer.Option("--hide-automated", help="Hide the changes of sources, update keys and DNSSEC signing.")
    ] = False,
    limit: Annotated[int, typer.Option(min=0, help="Number of revisions to show. 0 shows all.")] = 20,
) -> None:
    """Show the recent changes to a zone's records, oldest first."""
    connection = flags.connect()

    async def show(client: Client) -> int:
        manifest = await get_zone(client, zone, connection.namespace)
        history = await read_history(client, ObjectKey.parse(manifest))
        owner = relative_name(name, manifest) if name else None
        matches = select_revisions(history.revisions, owner, manual=hide_automated)
        shown = matches[-limit:] if limit else matches
        if flags.output is not OutputFormat.TABLE:
            revisions = [each.dump() for each in shown]
            print_data({"earliest": history.earliest, "latest": history.latest, "revisions": revisions}, flags.output)
        elif shown:
            typer.echo("\n".join(TableWriter().format_rows(_history_rows(shown, manifest))))
        else:
            typer.echo("No changes found.", err=True)
        if len(shown) < len(matches):
            typer.echo(f"showing {limit} of {len(matches)} revisions; see all with --limit 0", err=True)
        for namespace, number in sorted(history.dropped.items()):
            typer.echo(f"note: namespace {namespace}'s changes up to revision {number} are no longer stored", err=True)
        if not history.is_current:
            typer.echo("warning: the latest changes are not recorded yet; see `dns-api doctor`", err=True)
        return 0

    run_with_client(connection, show)


def _history_rows(revisions: Sequence[Revision], zone: Manifest) -> Iterator[tuple[str, ...]]:
    yield "REVISION", "TIME", "BY", "CHANGE"
    for revision in revisions:
        number, time = str(revision.number), f"{revision.time[:19]}Z"
        for change in revision.changes:
            for line in _diff(change, zone):
                yield number, time, change.changed_by, line
        if revision.incomplete:
            yield number, time, "unknown", "? some changes were not recorded"


def rollback_command(
    zone: ZoneArgument,
    flags: WriteFlags,
    to: Annotated[
        str | None,
        typer.Option(
            metavar="REVISION|AGE|TIME",
            help="State to restore, such as 12, 30m or 2026-05-01T08:00Z. Default: undo the latest revision.",
        ),
    ] = None,
    yes: YesOption = False,
) -> None:
    """Restore a zone's records to an earlier revision, after showing a plan.

    Records that a source or an update key manages are skipped. The change guard applies.

    Exit codes: 0 success; 1 the rollback failed, was not confirmed or is blocked; 2 usage error.
    """
    target, connection = None if to is None else _parse_target(to), flags.connect()
    planned: list[tuple[Manifest, RollbackPlan]] = []

    async def prepare(client: Client) -> int:
        manifest = await get_zone(client, zone, connection.namespace, destructive=True)
        key = ObjectKey.parse(manifest)
        flags.require_namespace(manifest, f"Zone {key}")
        number = _revision_at(await read_history(client, key), target) if isinstance(target, str) else target
        planned.append((manifest, await plan_rollback(client, key, number)))
        return 0

    run_with_client(connection, prepare)
    manifest, plan = planned[0]
    flags.report("\n".join(_format_plan(plan, manifest)))
    flags.print_manifests([each.new.manifest for each in plan.writes if each.new])
    if flags.dry_run or not plan.steps:
        return
    if not yes:
        require_confirmation()
    run_with_client(connection, lambda client: _apply(client, manifest, plan, flags))


async def _apply(client: Client, zone: Manifest, plan: RollbackPlan, flags: WriteFlags) -> int:
    try:
        written = await apply_rollback(client, plan)
    except (AlreadyExists, Conflict) as error:
        raise CommandError(f"a record changed after the plan was made; retry with --to {plan.revision}") from error
    if flags.wait:
        await wait_unless_blocked(client, zone, written, "rollback", flags.timeout_s, discard=True)
    flags.report(
        f"{zone['spec']['domainName']} {'rolled' if flags.wait else 'is rolling'} back to revision {plan.revision}"
    )
    return 0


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


def _diff(change: RecordChange, zone: Manifest) -> list[str]:
    name = owner_fqdn(OwnerName(change.name), zone["spec"]["domainName"])
    old, new = (
        [line.replace(" ", f" {change.type} ", 1) for line in format_content(change.type, each)]
        for each in (change.old, change.new)
    )
    lines = [f"- {name} {each}" for each in old if each not in new]
    return lines + [f"+ {name} {each}" for each in new if each not in old] or [f"= {name} {change.type} (same records)"]


def _format_plan(plan: RollbackPlan, zone: Manifest) -> Iterator[str]:
    yield f"Rollback of {zone['spec']['domainName']} to revision {plan.revision}:"
    for step in plan.steps:
        yield from (f"  {line}" for line in _diff(step.served, zone))
        if step.note:
            yield f"    warning: {escape_line(step.note)}"
    for step in plan.skipped:
        name = owner_fqdn(OwnerName(step.change.name), zone["spec"]["domainName"])
        yield f"  skipped {name} {step.change.type}: {escape_line(step.note)}"
    yield from (f"  warning: {warning}" for warning in plan.warnings)
    counts = Counter(step.change.action for step in plan.steps)
    totals = ", ".join(f"{counts[action]:,} to {action}" for action in ("create", "change", "delete"))
    yield f"Plan: {totals}, {len(plan.skipped):,} skipped"
