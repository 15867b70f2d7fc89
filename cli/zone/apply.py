"""`dns-api zone import --apply`: create the zone if necessary, make it equal to the source, and compare the answers."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Final

import typer

from cli.progress import show_progress
from controllers.api.meta import NamespacedRef
from controllers.providers.shared.source_zone import SourceZone
from kube.client import Client
from operations.diagnose.verify import Comparison
from operations.imports.apply import (
    ImportOptions,
    ImportPlan,
    carry_out_import,
    format_import_plan,
    import_target,
    plan_import,
)
from operations.imports.importer import ZoneImport, format_problems, format_summary
from operations.read.providers import record_style
from operations.read.warning_headers import defer_warnings, report_warnings
from operations.zones.lifecycle import (
    ZoneRequest,
)
from zonemodel.name import owner_fqdn

EXIT_SKIPPED: Final = 3


async def apply_import(
    client: Client,
    source: SourceZone,
    request: ZoneRequest,
    options: ImportOptions,
    save: Callable[[ZoneImport, NamespacedRef], None] | None = None,
) -> int:
    """Import a zone and return the exit code. `save` receives the manifests before anything is written.

    Raises CommandError, KubeError or ZoneImportError.
    """
    plan = await plan_import(client, source, request, options)
    for line in format_problems(plan.result):
        typer.echo(line, err=True)
    if options.strict and not plan.result.is_exact:
        typer.echo("nothing was changed because of --strict", err=True)
        return EXIT_SKIPPED
    if save:
        target = import_target(plan.zone)
        zone_manifests = tuple(plan.new_objects) or plan.result.zone_manifests
        save(replace(plan.result, zone_manifests=zone_manifests), target.zone_class)
    for line in format_import_plan(plan):
        typer.echo(line)
    with defer_warnings() as headers:
        try:
            with show_progress() as on_progress:
                comparison = await carry_out_import(client, plan, options, on_progress)
        finally:
            report_warnings(_unreported(headers, plan.result))

    exit_code = EXIT_SKIPPED if plan.result.skipped else 0
    if options.dry_run:
        typer.echo("nothing was changed because of --dry-run", err=True)
        return exit_code
    if plan.deferred:
        return await apply_import(client, source, request, options)
    if comparison is None:
        return exit_code
    for line in format_summary(plan.result):
        typer.echo(line, err=True)
    return _report_comparison(comparison, plan) or exit_code


def _unreported(headers: Sequence[str], result: ZoneImport) -> set[str]:
    """Drop the API server's warnings that the plan has already given, together with the name of their record."""
    reported = {each.partition(": ")[2].replace('"', "") for each in result.warnings}
    return {each for each in headers if each.partition(" - ")[2].replace('\\"', "").replace('"', "") not in reported}


def _report_comparison(comparison: Comparison, plan: ImportPlan) -> int:
    result, style = plan.result, record_style(plan.zone["spec"]["provider"]["name"])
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
