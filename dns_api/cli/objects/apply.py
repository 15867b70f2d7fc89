"""`dns-api apply`: create or update objects with server-side apply."""

import sys
from contextlib import aclosing
from dataclasses import replace
from pathlib import Path
from typing import Annotated

import typer

from dns_api.cli.connection import ConnectionFlags, run_for_result
from dns_api.cli.flags import OutputFormat, OutputFormatOption
from dns_api.cli.result import STRUCTURED, finish, reserve_stdout, writes
from dns_api.operations.change.action import current_action
from dns_api.operations.change.manifests import ApplyOptions, Write, apply_documents
from dns_api.operations.change.result import Deed, Result, Status, Verb, done, reject_part
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.output.notices import Notice, listen, omit_repeats, warn
from dns_api.operations.read.manifests import zone_ref_key
from lib.base.paths import is_dir
from lib.base.text import pluralize
from lib.kube.client import Client
from lib.kube.documents import SUFFIXES, Document, DocumentError, list_manifest_files, read_documents

FilenamesOption = Annotated[
    list[str],
    typer.Option(
        "--filename",
        "-f",
        metavar="FILE|DIR|-",
        help="Manifest file or directory, or - for standard input. Repeatable.",
    ),
]
RecursiveOption = Annotated[bool, typer.Option("--recursive", "-R", help="Also read subdirectories, as `up -f` does.")]


def expand_directories(filenames: list[str], *, recursive: bool) -> list[str]:
    """Replace each directory with all the manifests below it if `recursive`. Otherwise, warn of those that are left out."""
    expanded: list[str] = []
    for name in filenames:
        path = Path(name)
        nested = list_manifest_files([path]) if recursive and is_dir(path) else []
        expanded += [str(each) for each in nested] or [name]
        unread = (
            each
            for each in path.glob("[!.]*/*")
            if each.suffix.lower() in SUFFIXES and str(each.parent) not in filenames
        )
        if not recursive and (example := next(unread, None)):
            typer.echo(f"warning: subdirectories are not read, such as {example.parent}; add --recursive", err=True)
    return expanded


@writes
def apply_command(
    filenames: FilenamesOption,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Validate on the server without saving changes.")] = False,
    force: Annotated[
        bool, typer.Option("--force", help="Take ownership of fields owned by other field managers.")
    ] = False,
    output: OutputFormatOption = OutputFormat.TABLE,
    recursive: RecursiveOption = False,
    *,
    flags: ConnectionFlags,
) -> None:
    """Create or update objects from manifests.

    Namespaces are applied first, then Providers, ZoneClasses, Zones and RecordSets. A rejected manifest is
    reported with its location and errors, and the others are still applied.

    Exit codes: 0 success; 1 a manifest was rejected; 2 usage error.
    """
    documents, load_errors = read_documents(expand_directories(filenames, recursive=recursive))
    for error in load_errors:
        print_document_error(error)
    connection = flags.connect()
    settings = ApplyOptions(connection.namespace, flags.namespace is not None, dry_run, force)
    with reserve_stdout(output):
        result = run_for_result(
            connection, lambda client: _apply(client, documents, settings, load_errors, has_rows=output in STRUCTURED)
        )
    finish(result, output, has_text=True)


async def _apply(
    client: Client, documents: list[Document], settings: ApplyOptions, unread: list[DocumentError], *, has_rows: bool
) -> Result:
    """Apply manifests, and print a line for each as kubectl does. Nothing waits for DNS, so a change is pending."""
    suffix = " (dry run)" if settings.dry_run else ""
    rejected, deeds = list(unread), list[Deed]()
    writes: list[Write] = []
    notices: list[Notice] = []
    with listen(notices.append):
        async with aclosing(apply_documents(client, documents, settings)) as outcomes:
            async for outcome in outcomes:
                if isinstance(outcome, DocumentError):
                    print_document_error(outcome)
                    rejected.append(outcome)
                    continue
                typer.echo(f"{outcome.display_name} {outcome.verb}{suffix}")
                if outcome.verb != "unchanged":
                    writes.append(outcome.write)
                    deeds.append(Deed(Verb.SAVE if outcome.write.old else Verb.CREATE, outcome.display_name))
    warnings = await _print_warnings(client, settings.namespace, writes, notices)
    result = replace(done(deeds, is_dry_run=settings.dry_run, follows_later=True), warnings=warnings)
    record_sets = [each.manifest for each in writes if each.ref.kind == "RecordSet"]
    spans_zones = len(set(map(zone_ref_key, record_sets))) > 1
    if has_rows or spans_zones:
        result = await with_record_rows(result, client, settings.namespace, writes)
    if record_sets and not settings.dry_run:
        zones = {each.zone.key: each.zone for each in result.records}
        result = replace(result, action=current_action().id, undoable=list(zones.values()))
    if not rejected:
        return result
    error = CommandError(f"{len(rejected):,} of {pluralize(len(documents) + len(unread), 'manifest')} rejected")
    typer.echo(error, err=True)
    return reject_part(result, error, list(map(as_leftover, rejected)))


async def with_record_rows(result: Result, client: Client, namespace: str, writes: list[Write]) -> Result:
    """Add the RecordSets among `writes` to a result. That takes more requests, so it is done only if they are needed."""
    # These modules are slow to import.
    from dns_api.operations.change.record_edit import PLANNED
    from dns_api.operations.change.writes import list_record_edits
    from dns_api.operations.read.reader import CachingReader
    from dns_api.operations.read.store import ObjectStatus

    status = PLANNED if result.status is Status.PLANNED else ObjectStatus.PENDING
    return replace(result, records=await list_record_edits(CachingReader(client, namespace), writes, status))


def as_leftover(error: DocumentError) -> CommandError:
    subject = ", ".join(filter(None, (error.location, error.display_name)))
    return CommandError(f"{subject}: {'; '.join(error.messages)}")


async def _print_warnings(client: Client, namespace: str, writes: list[Write], of_server: list[Notice]) -> list[str]:
    """Print what the checks say, and what the API server has said besides. Return the former."""
    warnings = []
    if writes:
        from dns_api.operations.change.writes import check_applied  # Slow to import.

        warnings = [each.text for each in await check_applied(client, namespace, writes)]
    for text in warnings:
        warn(escape_line(text))
    with omit_repeats(warnings):
        for notice in of_server:
            warn(notice.text)
    return warnings


def print_document_error(error: DocumentError) -> None:
    """Print to standard error, flushing standard output first to preserve the order."""
    sys.stdout.flush()
    suffix = f", {error.display_name}" if error.display_name else ""
    lines = [f"rejected: {error.location}{suffix}", *(f"  {message}" for message in error.messages)]
    if not error.display_name and len(error.messages) == 1:  # Such as a file that cannot be read.
        lines = [f"rejected: {error}"]
    typer.echo("\n".join(map(escape_line, lines)), err=True)
