"""`dns-api apply`: create or update objects with server-side apply."""

from __future__ import annotations

import sys
from contextlib import aclosing
from typing import Annotated

import typer

from dns_api.cli.connection import ConnectionFlags, run_with_client
from dns_api.operations.change.manifests import ApplyOptions, Write, apply_documents
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.output.notices import Notice, listen, omit_repeats, warn
from lib.base.text import pluralize
from lib.kube.client import Client
from lib.kube.documents import Document, DocumentError, read_documents

FilenamesOption = Annotated[
    list[str],
    typer.Option(
        "--filename",
        "-f",
        metavar="FILE|DIR|-",
        help="Manifest file or directory, or - for standard input. Repeatable.",
    ),
]


def apply_command(
    filenames: FilenamesOption,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Validate on the server without saving changes.")] = False,
    force: Annotated[
        bool, typer.Option("--force", help="Take ownership of fields owned by other field managers.")
    ] = False,
    *,
    flags: ConnectionFlags,
) -> None:
    """Create or update objects from manifests.

    Namespaces are applied first, then Providers, ZoneClasses, Zones and RecordSets. A rejected manifest is
    reported with its location and errors, and the others are still applied.

    Exit codes: 0 success; 1 a manifest was rejected; 2 usage error.
    """
    documents, load_errors = read_documents(filenames)
    for error in load_errors:
        print_document_error(error)
    connection = flags.connect()
    settings = ApplyOptions(connection.namespace, flags.namespace is not None, dry_run, force)
    run_with_client(connection, lambda client: _apply(client, documents, settings, len(load_errors)))


async def _apply(client: Client, documents: list[Document], settings: ApplyOptions, rejected: int) -> int:
    suffix = " (dry run)" if settings.dry_run else ""
    applied = 0
    writes: list[Write] = []
    notices: list[Notice] = []
    with listen(notices.append):
        async with aclosing(apply_documents(client, documents, settings)) as outcomes:
            async for outcome in outcomes:
                if isinstance(outcome, DocumentError):
                    print_document_error(outcome)
                    rejected += 1
                    continue
                typer.echo(f"{outcome.display_name} {outcome.verb}{suffix}")
                applied += 1
                if outcome.verb != "unchanged":
                    writes.append(outcome.write)
    await _print_warnings(client, settings.namespace, writes, notices)
    if rejected:
        typer.echo(f"{rejected:,} of {pluralize(applied + rejected, 'manifest')} rejected", err=True)
    return int(rejected > 0)


async def _print_warnings(client: Client, namespace: str, writes: list[Write], of_server: list[Notice]) -> None:
    """Print what the checks say, and what the API server has said besides."""
    warnings = []
    if writes:
        from dns_api.operations.change.writes import check_applied  # Slow to import.

        warnings = [each.text for each in await check_applied(client, namespace, writes)]
    for text in warnings:
        warn(escape_line(text))
    with omit_repeats(warnings):
        for notice in of_server:
            warn(notice.text)


def print_document_error(error: DocumentError) -> None:
    """Print to standard error, flushing standard output first to preserve the order."""
    sys.stdout.flush()
    suffix = f", {error.display_name}" if error.display_name else ""
    lines = [f"rejected: {error.location}{suffix}", *(f"  {message}" for message in error.messages)]
    if not error.display_name and len(error.messages) == 1:  # Such as a file that cannot be read.
        lines = [f"rejected: {error}"]
    typer.echo("\n".join(map(escape_line, lines)), err=True)
