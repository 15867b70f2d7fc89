"""`dns-api sync`: its flags, its questions and its output."""

import re
from dataclasses import dataclass, field, replace
from enum import StrEnum
from pathlib import Path
from typing import Annotated, Final

import typer

from controllers.api.sync_state import SYNC_NAME
from dns_api.cli.allow_read import AllowReadOption
from dns_api.cli.change import ask_if_harmful, format_plan
from dns_api.cli.connection import (
    CommandFailure,
    Connection,
    ConnectionFlags,
    exit_on_error,
    print_notice,
    run_for_result,
)
from dns_api.cli.flags import parse_duration, parse_percent
from dns_api.cli.progress import line_progress
from dns_api.cli.prompt import require_confirmation
from dns_api.cli.result import MessageOption, finish, print_result, reporting_failure
from dns_api.operations.change.action import as_one_action
from dns_api.operations.change.outcome import carry_out, preview
from dns_api.operations.change.proposal import WriteContext
from dns_api.operations.change.result import Result, Status, join_results
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.output.notices import listen
from dns_api.operations.read.reader import CachingReader
from dns_api.operations.sync.directory import Directory, read_directory
from dns_api.operations.sync.markdown import format_comment
from dns_api.operations.sync.proposal import SyncPlan, SyncRequest, plan_sync
from lib.base.text import pluralize
from lib.kube.client import Client

MAX_PLAN_LINES: Final = 200


class SyncFormat(StrEnum):
    TEXT = "text"
    JSON = "json"
    YAML = "yaml"
    MARKDOWN = "markdown"


@dataclass(frozen=True, slots=True)
class SyncFlags:
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only print the plan. The role view is enough.")] = False
    overwrite: Annotated[bool, typer.Option("--overwrite", help="Restore what was edited since the last sync.")] = False
    yes: Annotated[
        bool,
        typer.Option("--yes", "-y", help="Do not ask before a harmful change, or before replacing people's records."),
    ] = False
    max_prune: Annotated[
        str | None,
        typer.Option(
            metavar="PERCENT",
            help="Share of a zone's synced record sets that may be deleted without asking. "
            "Default: 30 if there are at least ten, and never all. --yes does not raise it.",
        ),
    ] = None
    default_ttl: Annotated[
        int | None,
        typer.Option(
            min=1, metavar="SECONDS", help="TTL of records without one. Default: 300, and 3600 in octoDNS files."
        ),
    ] = None
    allow_read: AllowReadOption = None
    message: MessageOption = None
    timeout: Annotated[str, typer.Option(metavar="DURATION", help="How long to wait until the change is served.")] = (
        "5m"
    )
    output: Annotated[
        SyncFormat,
        typer.Option("--output", "-o", help="Output format. markdown is a comment for a pull request."),
    ] = SyncFormat.TEXT


def sync_command(
    directory: Annotated[
        Path, typer.Argument(metavar="DIR", help="Directory with zone files, octoDNS files and manifests.")
    ],
    name: Annotated[str, typer.Option(help="Name of the directory, which marks the records that it writes.")],
    *,
    flags: SyncFlags,
    connection_flags: ConnectionFlags,
) -> None:
    """Make the zones equal to a directory of zone files, octoDNS zone files and manifests.

    One plan covers all files, at any depth, and nothing is written unless each can be used as it is.
    A file belongs to the Zone of its domain. For a view or another team's Zone, give it the line
    `; dns-api-zone: NAMESPACE/NAME`.

    The command deletes only record sets that it wrote under this --name, and never a Zone or another object.
    If someone has edited a record since the last sync, and its file has not changed it, the edit stays.

    Exit codes: 0 success; 1 rejected or failed; 2 usage error; 3 something stays different from the directory.
    """
    if not re.fullmatch(SYNC_NAME, name):
        raise typer.BadParameter("must be at most 63 lowercase letters, digits and hyphens", param_hint="--name")
    max_prune_percent = parse_percent(flags.max_prune, "--max-prune")
    request = SyncRequest(name, connection_flags.namespace, flags.overwrite, flags.dry_run, max_prune_percent)
    run = _Run(request, flags, parse_duration(flags.timeout, "--timeout"))
    is_markdown = flags.output is SyncFormat.MARKDOWN
    try:
        with reporting_failure(flags.output), as_one_action(message=flags.message):
            with exit_on_error(CommandError), listen(print_notice):
                content = read_directory(directory, flags.default_ttl, flags.allow_read or ())
            result = run.sync(connection_flags.connect(), content)
    except CommandFailure as error:
        if is_markdown:
            typer.echo(format_comment(name, replace(error.result, warnings=run.warnings), run.plan_lines))
        raise
    run.print_result(result)
    if is_markdown:
        typer.echo(format_comment(name, result, run.plan_lines or run.remarks))
    finish(result, flags.output, has_text=True)


def _ask(planned: SyncPlan) -> str:
    differing = pluralize(planned.differing, "record set or object", "record sets or objects")
    question = f"Git replaces {differing} that it has not written. Continue?" if planned.differing else ""
    return ask_if_harmful(planned.plan, question) or question


@dataclass(slots=True)
class _Run:
    """One run of the command, and what it has shown of its plan."""

    request: SyncRequest
    flags: SyncFlags
    timeout_s: float
    plan_lines: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    remarks: list[str] = field(default_factory=list)

    @property
    def _uses_stdout(self) -> bool:
        return self.flags.output is not SyncFormat.TEXT

    def sync(self, connection: Connection, content: Directory) -> Result:
        asked: list[tuple[SyncPlan, str]] = []

        async def make_plan(client: Client) -> SyncPlan:
            return await plan_sync(CachingReader(client, connection.namespace), content, self.request, line_progress())

        async def write(client: Client, planned: SyncPlan, confirmed: str | None = None) -> Result:
            await planned.validate(client)
            context = WriteContext(client, self.timeout_s, line_progress())
            result = await carry_out(context, planned.plan, confirmed, wait_s=self.timeout_s)
            if planned.is_partial and not result.error:
                planned = await make_plan(client)
                self._show(planned)
                result = join_results([result, await carry_out(context, planned.plan, wait_s=self.timeout_s)])
            return _with_leftovers(result, planned)

        async def start(client: Client) -> Result:
            planned = await make_plan(client)
            self._show(planned)
            if planned.excess and (self.flags.dry_run or self.flags.yes):
                raise planned.excess
            question = "" if self.flags.yes else _ask(planned)
            if planned.excess:
                question = f"{planned.excess}. {question or 'Continue?'}"
            if question and not self.flags.dry_run:
                asked.append((planned, question))
            elif planned.plan.proposal.steps and not self.flags.dry_run:
                return await write(client, planned)
            notes = ["the sync will ask before it does this, unless it has --yes"] if question else []
            return _with_leftovers(replace(preview(planned.plan), notes=notes), planned)

        async def resume(client: Client) -> Result:
            with listen(lambda _: None):  # The first review has shown its notices.
                current = await make_plan(client)
            return await write(client, current, confirmed=asked[0][0].plan.token)

        result = run_for_result(connection, start)
        if not asked:
            return result
        require_confirmation(asked[0][1], "--max-prune" if asked[0][0].excess else "--yes")
        return run_for_result(connection, resume)

    def _show(self, planned: SyncPlan) -> None:
        plan = planned.plan
        self.remarks = list(planned.remarks)
        if any(step.deeds() for step in plan.proposal.steps):
            self.plan_lines += format_plan(plan).splitlines()
            typer.echo(format_plan(plan, None if self.flags.dry_run else MAX_PLAN_LINES), err=self._uses_stdout)
        for warning in plan.warnings:
            self.warnings.append(warning)
            typer.echo(f"warning: {escape_line(warning)}", err=True)
        plan.require_acceptable()

    def print_result(self, result: Result) -> None:
        if result.status is Status.UNCHANGED and not result.error:
            typer.echo("; ".join([result.message, *self.remarks]), err=self._uses_stdout)
            for leftover in result.leftovers:
                typer.echo(f"left undone: {escape_line(str(leftover))}", err=True)
        else:
            print_result(
                replace(result, notes=[each for each in result.notes if each not in self.plan_lines]),
                to_stderr=self._uses_stdout,
            )


def _with_leftovers(result: Result, planned: SyncPlan) -> Result:
    notes = [*map(escape_line, planned.plan.proposal.notes), *result.notes]
    return replace(result, leftovers=[*result.leftovers, *planned.leftovers], notes=notes)
