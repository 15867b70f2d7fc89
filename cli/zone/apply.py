"""`dns-api zone import --apply`: create the zone if necessary, make it equal to the source, and compare the answers."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Final

import typer

from cli.change import show_plan
from cli.progress import show_progress
from controllers.api.meta import NamespacedRef
from controllers.providers.shared.source_zone import SourceZone
from kube.client import Client
from operations.change.plan import Plan, apply, review
from operations.change.proposal import WriteContext
from operations.diagnose.comparison import Comparison
from operations.diagnose.verify import VerifyRequest
from operations.imports.apply import ImportOptions, ProposedImport, propose_import, verify_import
from operations.imports.importer import ZoneImport, format_problems, format_summary
from operations.output.notices import omit_repeats
from operations.read.providers import record_style
from operations.read.reader import CachingReader
from operations.read.warning_headers import defer_warnings, report_warnings
from operations.zones.lifecycle import ZoneRequest
from zonemodel.name import owner_fqdn

EXIT_SKIPPED: Final = 3


@dataclass(frozen=True, slots=True, kw_only=True)
class ApplyOptions(ImportOptions):
    """The flags of `zone import --apply`. `verify` is completed with the Zone's name once that is known."""

    strict: bool
    dry_run: bool
    timeout_s: float
    verify: VerifyRequest


async def apply_import(
    client: Client,
    source: SourceZone,
    request: ZoneRequest,
    options: ApplyOptions,
    save: Callable[[ZoneImport, NamespacedRef], None] | None = None,
) -> int:
    """Import a zone and return the exit code. `save` receives the manifests before anything is written.

    Raises CommandError, KubeError or ZoneImportError.
    """
    reader = CachingReader(client, request.namespace)
    imported = await propose_import(reader, source, request, options)
    result = imported.result
    for line in format_problems(result):
        typer.echo(line, err=True)
    if options.strict and not result.is_exact:
        typer.echo("nothing was changed because of --strict", err=True)
        return EXIT_SKIPPED
    if save:
        zone_manifests = tuple(imported.proposal.manifests) or result.zone_manifests
        save(replace(result, zone_manifests=zone_manifests), imported.zone.spec.zone_class_ref)

    exit_code = EXIT_SKIPPED if result.skipped else 0
    with omit_repeats(result.warnings):
        plan = await review(reader, imported.proposal, is_thorough=options.dry_run)
        show_plan(plan, typer.echo)
        if options.dry_run:
            typer.echo("nothing was changed because of --dry-run", err=True)
            return exit_code
        await _apply_with_progress(client, plan, options.timeout_s)
    if imported.deferred:
        return await apply_import(client, source, request, options)

    with show_progress() as on_progress:
        comparison = await verify_import(client, imported.zone.key, options.verify, on_progress)
    if comparison is None:
        return exit_code
    for line in format_summary(result):
        typer.echo(line, err=True)
    return _report_comparison(comparison, imported) or exit_code


async def _apply_with_progress(client: Client, plan: Plan, timeout_s: float) -> None:
    with defer_warnings() as headers:  # They would tear the progress bar.
        try:
            with show_progress() as on_progress:
                outcome = await apply(WriteContext(client, timeout_s, on_progress), plan)
                await outcome.wait(timeout_s)
        finally:
            report_warnings(headers)


def _report_comparison(comparison: Comparison, imported: ProposedImport) -> int:
    result, style = imported.result, record_style(imported.zone.spec.provider.name)
    rewritten = {
        (owner_fqdn(spec["name"], result.domain), spec["type"])
        for spec in (each["spec"] for each in result.record_sets)
        if style.rewrites_answers(spec)
    }
    notes = [f"{name} {kind} is not verified: the provider rewrites its answers" for name, kind in sorted(rewritten)]
    for warning in (*comparison.warnings, *notes):
        typer.echo(f"warning: {warning}", err=True)
    rows = [row for row in comparison.rows if (row.desired.owner, row.desired.type) not in rewritten]
    comparison = replace(comparison, rows=rows)
    for line in comparison.format_lines(differences=True):
        typer.echo(line)
    return comparison.exit_code
