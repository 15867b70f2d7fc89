"""`dns-api plan`: preview the result of `dns-api apply`."""

from enum import StrEnum
from typing import Annotated

import typer

from controllers.api.group import ZONE_UNITS
from dns_api.cli.connection import ConnectionFlags, run_with_client
from dns_api.cli.flags import print_data
from dns_api.cli.objects.apply import FilenamesOption, RecursiveOption, expand_directories
from dns_api.operations.change.manifests import ApplyOptions
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.plan.report_builder import build_report, find_unserved, list_related
from dns_api.operations.plan.simulated_apply import DryRun
from dns_api.operations.plan.visible_objects import list_visible_objects
from dns_api.operations.read.reader import CachingReader
from lib.base.timestamp import format_now
from lib.kube.client import Client
from lib.kube.documents import Document, DocumentError, read_documents
from lib.kube.errors import Forbidden


class PlanFormat(StrEnum):
    TEXT = "text"
    TABLE = "table"  # The same as text, which every other report calls table.
    JSON = "json"
    YAML = "yaml"


def plan_command(
    filenames: FilenamesOption,
    output: Annotated[PlanFormat, typer.Option("--output", "-o", help="Output format.")] = PlanFormat.TEXT,
    force: Annotated[bool, typer.Option("--force", help="Preview the result of `apply --force`.")] = False,
    recursive: RecursiveOption = False,
    *,
    flags: ConnectionFlags,
) -> None:
    """Preview what `dns-api apply` would create, change, delete or reject in each zone.

    This includes the records that Services, Ingresses and other sources would then publish.

    The command only reads from the API server. It does not contact providers, name servers or conversion
    webhooks, so objects that need conversion are shown as pending. For each RecordWithdrawal, it lists the
    RecordSets that still publish the address.

    Exit codes: 0 no changes; 1 a manifest would be rejected, or any error, including a usage error; 2 changes found.
    """
    documents, load_errors = read_documents(expand_directories(filenames, recursive=recursive))
    connection = flags.connect()
    settings = ApplyOptions(connection.namespace, flags.namespace is not None, dry_run=True, force=force)
    run_with_client(connection, lambda client: _plan(client, documents, load_errors, settings, output))


async def _plan(
    client: Client,
    documents: list[Document],
    load_errors: list[DocumentError],
    settings: ApplyOptions,
    output: PlanFormat,
) -> int:
    reader = CachingReader(client, settings.namespace)
    try:
        dry_run = DryRun(await list_related(reader, documents, settings.namespace), settings, format_now())
    except Forbidden:
        named = (each.content["metadata"].get("namespace") for each in documents)
        namespaces = [settings.namespace, *(each for each in named if each and isinstance(each, str))]
        dry_run = DryRun(await list_visible_objects(client, namespaces), settings, format_now(), is_filtered=True)
    for ref, message in dry_run.unreadable:
        if ref is ZONE_UNITS:
            raise CommandError(f"{message}; cannot compute a plan without this ZoneUnit")
        typer.echo(f"warning: {message}; the controllers also ignore this object", err=True)
    unserved = [each async for each in find_unserved(client, documents)]
    report = await build_report(reader, dry_run, documents, load_errors, unserved, settings.namespace)
    if output in (PlanFormat.JSON, PlanFormat.YAML):
        print_data(report.to_json(), output)
    else:
        for line in report.format_lines():
            typer.echo(escape_line(line))
    return report.exit_code
