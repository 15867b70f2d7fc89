"""How every command shows, confirms and applies a change."""

from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Final

import typer

from dns_api.cli.connection import run_for_result
from dns_api.cli.progress import line_progress
from dns_api.cli.prompt import require_confirmation
from dns_api.cli.result import finish
from dns_api.cli.write_flags import WriteFlags
from dns_api.operations.change.concern import Severity
from dns_api.operations.change.diff import format_rows
from dns_api.operations.change.outcome import carry_out, preview
from dns_api.operations.change.proposal import Proposal, WriteContext
from dns_api.operations.change.records import split_replacements
from dns_api.operations.change.result import Result, Status
from dns_api.operations.change.review import Plan, review
from dns_api.operations.change.waiting import with_progress
from dns_api.operations.output.errors import CommandError, StalePlanError
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.output.notices import listen
from dns_api.operations.read.reader import CachingReader, Reader
from lib.base.text import pluralize
from lib.kube.client import Client
from lib.kube.errors import KubeError

type Propose = Callable[[Reader], Awaitable[Proposal]]
type Question = Callable[[Plan], str]
"""Returns what to ask before a plan is applied, or empty text if it needs no confirmation."""
type Advise = Callable[[Client, Plan, Result], AsyncIterator[str | CommandError]]
"""Yields the notes for the result of a plan that was applied without an error, and an error if it is not in effect."""

_HARMS: Final = {
    Severity.EXPOSURE: "This makes private data public.",
    Severity.OUTAGE: "This affects names that are in use.",
    Severity.IRREVERSIBLE: "This cannot be undone.",
}


def ask_always(plan: Plan) -> str:
    return "Apply this plan?"


def ask_if_harmful(plan: Plan, question: str = "") -> str:
    """Return a question that says so if a plan has one of the `_HARMS`, or else empty text."""
    harms = [text for severity, text in _HARMS.items() if plan.has(severity)]
    return " ".join([*harms, question or "Continue?"]) if harms else ""


def run_change(
    flags: WriteFlags, propose: Propose, *, ask: Question | None = None, advise: Advise | None = None, attempts: int = 1
) -> None:
    """Review and show a proposal, apply it unless this is a dry run, and print the result. Exits unless its code is 0.

    Args:
        propose: Reads the current state. It is called again after a prompt, which can stay open for hours.
        ask: None for a command that has no question of its own. Any command asks before a harmful change.
        attempts: How often to try after a concurrent edit. Only an edit that is safe to repeat may have several.
    """
    connection = flags.connect()
    may_ask = ask is not None and not flags.yes
    plans: list[Plan] = []

    async def make_plan(client: Client) -> Plan:
        reader = CachingReader(client, connection.namespace)
        return await review(reader, await propose(reader), is_thorough=flags.dry_run or may_ask)

    def question_for(plan: Plan) -> str:
        if flags.yes or flags.dry_run or plan.is_empty:
            return ""
        own_question = ask(plan) if ask else ""
        return ask_if_harmful(plan, own_question) or own_question

    async def write(client: Client, plan: Plan, confirmed: str | None = None) -> Result:
        timeout_s = flags.timeout_s + plan.proposal.delay_s
        context, wait_s = WriteContext(client, timeout_s, line_progress()), timeout_s if flags.wait else None
        result = await carry_out(context, plan, confirmed, wait_s=wait_s, around_wait=with_progress)
        is_final = any(step.shortfall for step in plan.proposal.steps)
        if result.error and not is_final and plan.proposal.retry_command:
            return replace(result, notes=[*result.notes, _advise_retry(plan)])
        if advise and not result.error:
            with suppress(KubeError):  # The change is made, even if the advice about it cannot be read.
                async for each in advise(client, plan, result):
                    if isinstance(each, str):
                        result = replace(result, notes=[*result.notes, each])
                    else:
                        result = replace(result, status=Status.PENDING, error=each)
        return result

    async def start(client: Client) -> Result:
        plan = await make_plan(client)
        if not plans or plan.token != plans[-1].token:
            show_plan(plan, flags.report)
        plans.append(plan)
        if flags.dry_run or plan.is_empty or question_for(plan):
            return preview(plan)
        return await write(client, plan)

    async def resume(client: Client) -> Result:
        with listen(lambda _: None):  # The first review has shown its notices.
            current = await make_plan(client)
        return await write(client, current, confirmed=plans[-1].token)

    try:
        result = run_for_result(connection, partial(_repeat_if_stale, start, attempts))
        if question := question_for(plans[-1]):
            require_confirmation(question)
            result = run_for_result(connection, resume)
    except KeyboardInterrupt:
        if plans and plans[-1].proposal.retry_command and not flags.dry_run:
            typer.echo(f"Interrupted. {_advise_retry(plans[-1])}", err=True)
        raise
    proposal = plans[-1].proposal
    if flags.prints_manifests_only:
        deleted = (each.record.key for each in split_replacements(proposal.changes) if not each.new)
        result = replace(result, notes=[f"remove the manifest of RecordSet {key}" for key in deleted])
    finish(result, flags.output, manifests=proposal.manifests)


def _advise_retry(plan: Plan) -> str:
    return f"To finish this, run `{plan.proposal.retry_command}`, which is safe to repeat."


async def _repeat_if_stale(action: Callable[[Client], Awaitable[Result]], attempts: int, client: Client) -> Result:
    for _ in range(attempts - 1):
        with suppress(StalePlanError):
            result = await action(client)
            if not isinstance(result.error, StalePlanError):
                return result
    return await action(client)


def show_plan(plan: Plan, report: Callable[[str], None]) -> None:
    """Pass a plan's text to `report`, and print its warnings. Raises CommandError if it would be rejected."""
    if text := format_plan(plan):
        report(text)
    for warning in plan.warnings:
        typer.echo(f"warning: {escape_line(warning)}", err=True)
    plan.require_acceptable()


def format_plan(plan: Plan, max_lines: int | None = None) -> str:
    """Return a plan without its warnings. `max_lines` limits the differences, but never cuts the totals or notes."""
    proposal = plan.proposal
    lines = list(_format_differences(plan))
    if max_lines is not None and len(lines) > max_lines:
        omitted = pluralize(len(lines) - max_lines, "more line")
        lines[max_lines:] = [f"  ... and {omitted}; --dry-run prints the whole plan"]
    if proposal.title:
        lines = [f"{proposal.title}:", *lines, _format_totals(proposal)]
    return "\n".join(map(escape_line, [*lines, *proposal.notes]))


def _format_differences(plan: Plan) -> Iterator[str]:
    proposal = plan.proposal
    for section in plan.sections:
        if section.heading:
            yield f"{section.heading}:"
        indent = "  " if proposal.title or section.heading else ""
        yield from (indent + line for line in format_rows(section.rows))
    yield from (f"  skipped {each}" for each in proposal.skipped)
    yield from plan.derived


def _format_totals(proposal: Proposal) -> str:
    changes = proposal.changes
    created = sum(each.old is None for each in changes)
    deleted = sum(each.new is None for each in changes)
    totals = f"Plan: {created:,} to create, {len(changes) - created - deleted:,} to change, {deleted:,} to delete"
    if proposal.skipped:
        totals += f", {len(proposal.skipped):,} skipped"
    if removed := proposal.removed_values:
        totals += f"; removes {pluralize(removed, 'value')}"
    return totals
