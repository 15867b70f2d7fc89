"""`dns-api zone import --apply`: create the zone if necessary, make it equal to the source, and compare the answers."""

import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from typing import Final

import typer

from controllers.api.meta import NamespacedRef
from controllers.providers.shared.source_zone import SourceZone
from dns_api.cli.change import ask_if_harmful, format_plan
from dns_api.cli.connection import print_notice
from dns_api.cli.progress import show_progress
from dns_api.cli.prompt import is_confirmed
from dns_api.operations.change.outcome import carry_out, preview
from dns_api.operations.change.proposal import WriteContext
from dns_api.operations.change.result import Result, Status, join_results
from dns_api.operations.change.review import Plan, review
from dns_api.operations.diagnose.comparison import Comparison
from dns_api.operations.diagnose.verify import VerifyRequest
from dns_api.operations.imports.apply import (
    ImportOptions,
    ProposedImport,
    list_leftovers,
    propose_import,
)
from dns_api.operations.imports.importer import ZoneImport, format_problems, format_summary
from dns_api.operations.imports.pruning import PruningRefusedError
from dns_api.operations.imports.verification import verify_import
from dns_api.operations.output.errors import CommandError, NotInEffectError
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.output.notices import Notice, listen, omit_repeats, warn
from dns_api.operations.output.progress import ProgressCallback
from dns_api.operations.read.apex import is_hosted
from dns_api.operations.read.reader import CachingReader, Reader
from dns_api.operations.read.warning_headers import defer_warnings, report_warnings
from dns_api.operations.zones.lifecycle import ZoneRequest
from lib.kube.client import Client
from lib.zonemodel.audit import FROM_CLIPBOARD

MAX_PLAN_LINES: Final = 50
LARGE_IMPORT: Final = 1000
"""The number of new record sets from which an import takes long enough to mention the alternative."""


@dataclass(slots=True)
class ImportReport:
    """The lines that the command prints last, so that a long plan does not push them off the screen.

    Attributes:
        problems: The warnings, the skipped and changed records, and the errors.
        position: How far the import has come, as the end of a sentence that starts with "interrupted".
        inexact: What has made --strict refuse the import.
    """

    problems: list[str] = field(default_factory=list)
    position: str = "before anything was changed"
    inexact: list[CommandError] = field(default_factory=list)

    def add_problems(self, result: ZoneImport) -> None:
        for line in format_problems(result):
            if FROM_CLIPBOARD in line:  # The report comes after the writes, and such a value may replace a working one.
                typer.echo(line, err=True)
            else:
                self.problems.append(line)

    def refuse(self, result: ZoneImport) -> None:
        self.inexact += map(CommandError, format_problems(result))

    @property
    def refusal(self) -> Result:
        return Result(Status.REJECTED, leftovers=self.inexact, notes=["nothing was changed because of --strict"])

    def receive(self, notice: Notice) -> None:
        if notice.is_warning:
            self.problems.append(f"warning: {notice.text}")
        else:
            print_notice(notice)

    @contextmanager
    def for_zone(self, label: str, *, is_one_of_several: bool) -> Iterator[None]:
        """Collect the problems of one zone. If the source has several zones, the problems get a heading."""
        start = len(self.problems)
        try:
            with listen(self.receive):
                yield
        finally:
            # A zone with deferred aliases is planned twice, and both plans have the same warnings.
            found = list(dict.fromkeys(self.problems[start:]))
            heading = [f"Zone {label}:"] if found and is_one_of_several else []
            self.problems[start:] = [*heading, *found]

    @contextmanager
    def track_progress(self, domain: str) -> Iterator[ProgressCallback]:
        """Show the progress, and remember it in `position`."""
        with show_progress() as show:

            def on_progress(description: str, done: int, total: int) -> None:
                self.position = f"in {domain}, with {done:,} of {total:,} {description}"
                show(description, done, total)

            yield on_progress


@dataclass(frozen=True, slots=True, kw_only=True)
class ApplyOptions(ImportOptions):
    """The flags of `zone import --apply`. `verify` is completed with the Zone's name once that is known."""

    strict: bool
    dry_run: bool
    yes: bool
    max_prune_percent: int | None
    timeout_s: float
    verify: VerifyRequest


async def apply_import(
    client: Client,
    source: SourceZone,
    request: ZoneRequest,
    options: ApplyOptions,
    report: ImportReport,
    save: Callable[[ZoneImport, NamespacedRef], None] | None = None,
) -> Result:
    """Import a zone, and return the result without printing it. `save` receives the manifests before anything is written.

    Raises CommandError, KubeError or ZoneImportError.
    """
    reader = CachingReader(client, request.namespace)
    imported = await propose_exactly(reader, source, request, options, report)
    if imported is None:
        return report.refusal
    result = imported.result
    report.add_problems(result)
    if save:
        zone_manifests = tuple(imported.proposal.manifests) or result.zone_manifests
        save(replace(result, zone_manifests=zone_manifests), imported.zone.spec.zone_class_ref)

    leftovers = list_leftovers(result)
    with omit_repeats([*result.warnings, *result.relative_warnings]):
        plan = await review(reader, imported.proposal, is_thorough=options.dry_run)
        _show_plan(plan, options, report)
        plan.require_acceptable()
        _suggest_zone_dir(imported)
        was_asked = _require_consent(imported, plan, options)
        if options.dry_run:
            return replace(preview(plan), leftovers=leftovers, notes=["nothing was changed because of --dry-run"])
        confirmed = None
        if was_asked:  # The zone may have changed while the prompt was open.
            confirmed = plan.token
            imported, plan = await _plan_again(client, source, request, options)
        report.position = f"in {result.domain}, before its first record set was saved"
        with report.track_progress(result.domain) as on_progress:
            outcome = await _apply_and_wait(WriteContext(client, options.timeout_s, on_progress), plan, confirmed)
    if outcome.error:
        return replace(outcome, leftovers=[*leftovers, *outcome.leftovers])
    if imported.deferred:
        return join_results([outcome, await apply_import(client, source, request, options, report)])

    totals = list(format_summary(result, "imported", plan.proposal.removed_values))
    return await _verify(client, imported, replace(outcome, leftovers=leftovers, notes=totals), options, report)


def _show_plan(plan: Plan, options: ApplyOptions, report: ImportReport) -> None:
    typer.echo(format_plan(plan, None if options.dry_run else MAX_PLAN_LINES))
    for text in plan.harms:  # The question about these comes before the report.
        typer.echo(f"warning: {escape_line(text)}", err=True)
    report.problems += (f"warning: {escape_line(text)}" for text in plan.warnings if text not in plan.harms)


def _require_consent(imported: ProposedImport, plan: Plan, options: ApplyOptions) -> bool:
    """Raise CommandError unless the user agrees to the harm that a plan does. Return whether the user was asked."""
    pruning_error = find_excessive_pruning(imported, options)
    if options.dry_run or options.yes:
        if pruning_error:  # Only --max-prune allows this without a prompt.
            raise pruning_error
        return False
    if pruning_error:
        _confirm(f"This deletes {imported.pruned}. Continue?", pruning_error)
    if question := ask_if_harmful(plan):
        _confirm(question, CommandError("nothing was changed in this zone", "use --yes to continue without a prompt"))
    return bool(pruning_error or question)


async def _plan_again(
    client: Client, source: SourceZone, request: ZoneRequest, options: ApplyOptions
) -> tuple[ProposedImport, Plan]:
    with listen(lambda _: None):  # The first review has shown its notices.
        reader = CachingReader(client, request.namespace)
        imported = await propose_import(reader, source, request, options)
        return imported, await review(reader, imported.proposal, is_thorough=False)


async def _verify(
    client: Client, imported: ProposedImport, outcome: Result, options: ApplyOptions, report: ImportReport
) -> Result:
    """Compare the answers of the name servers with the source. If they differ, the import is still pending."""
    domain = imported.result.domain
    with report.track_progress(domain) as on_progress:
        comparison = await verify_import(client, imported, options.verify, on_progress)
    report.position = f"after {domain} was imported"
    if comparison is not None and _report_comparison(comparison, imported):
        error = NotInEffectError(f"the name servers of {domain} do not all answer as the source says")
        return replace(outcome, status=Status.PENDING, error=error)
    return outcome


async def propose_exactly(
    reader: Reader, source: SourceZone, request: ZoneRequest, options: ApplyOptions, report: ImportReport
) -> ProposedImport | None:
    """Propose an import. If --strict forbids it, report the reasons and return None."""
    try:
        imported = await propose_import(reader, source, request, options)
    except PruningRefusedError as error:
        report.problems += format_problems(error.result)
        if options.strict and not error.result.is_exact:
            report.refuse(error.result)
            return None
        raise
    if options.strict and not imported.result.is_exact:
        report.problems += format_problems(imported.result)
        report.refuse(imported.result)
        return None
    return imported


def find_excessive_pruning(imported: ProposedImport, options: ApplyOptions) -> CommandError | None:
    """Return the error for an import that deletes more than it may without a confirmation."""
    share = imported.pruned
    if not share.exceeds(options.max_prune_percent):
        return None
    problem = f"nothing was changed in {imported.result.domain}, because --prune would delete {share}"
    return CommandError(problem, f"if the source is complete, repeat the command with --max-prune {share.percent}")


def _confirm(question: str, refusal: CommandError) -> None:
    """Raise `refusal` unless the user agrees. The import of the source's other zones then goes on."""
    # The event loop's own handler would let the prompt continue after Ctrl-C.
    handler = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        if not is_confirmed(question):
            raise refusal
    finally:
        signal.signal(signal.SIGINT, handler)


def _suggest_zone_dir(imported: ProposedImport) -> None:
    created = sum(each.old is None for each in imported.proposal.changes)
    if created >= LARGE_IMPORT and is_hosted(imported.zone):
        alternative = "`dns-api up --zone-dir DIR` serves a zone file at once, read-only"
        typer.echo(f"importing {created:,} record sets takes a while; {alternative}", err=True)


async def _apply_and_wait(context: WriteContext, plan: Plan, confirmed: str | None) -> Result:
    with defer_warnings() as headers:  # The writes are concurrent, so their warnings arrive in any order.
        try:
            return await carry_out(context, plan, confirmed, wait_s=context.timeout_s)
        finally:
            report_warnings(headers)


def _report_comparison(comparison: Comparison, imported: ProposedImport) -> int:
    for warning in comparison.warnings:
        warn(warning)
    for line in comparison.format_lines(differences=True):
        typer.echo(line)
    if comparison.is_sample:
        key = imported.zone.key
        typer.echo(f"That is a sample of each type; `dns-api verify {key.name} -n {key.namespace}` compares all.")
    return comparison.exit_code
