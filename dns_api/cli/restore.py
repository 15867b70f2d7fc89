"""`dns-api restore`: write a backup through the Kubernetes API.

The command holds the manager's Lease while it writes, so that no controller decides ownership from partial state.
"""

import shlex
from collections.abc import Collection, Iterable
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from typing import Annotated

import typer

from dns_api.cli.connection import ContextOption, KubeconfigOption, connect, run_for_result
from dns_api.cli.flags import OutputFormat, OutputFormatOption
from dns_api.cli.progress import line_progress
from dns_api.cli.prompt import require_confirmation
from dns_api.cli.result import finish, reserve_stdout, writes
from dns_api.operations.backup.archive import SOURCES, load_backup
from dns_api.operations.backup.restore import (
    RestoreRequest,
    check_restore,
    describe_revived_keys,
    describe_revoked_grants,
    preview_restore,
    restore_backup,
)
from dns_api.operations.backup.restore_scope import find_saved_zone
from dns_api.operations.backup.tokens import describe_lost_tokens
from dns_api.operations.change.result import Deed, Result, Verb, done, reject_part
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.name_servers import describe_locked_out
from lib.base.paths import is_file
from lib.base.text import pluralize
from lib.kube.client import Client
from lib.kube.objects import ObjectKey


@writes
def restore_command(
    file: Annotated[Path, typer.Argument(metavar="FILE", help="File written by `dns-api backup` or `zone delete`.")],
    prune: Annotated[
        bool, typer.Option("--prune", help="Delete RecordSets that were added to the restored zones after the backup.")
    ] = False,
    sources: Annotated[
        bool | None,
        typer.Option(
            "--sources/--no-sources", help="Recreate missing sources, such as Services, or drop their records."
        ),
    ] = None,
    zone: Annotated[
        str | None,
        typer.Option(
            "--zone", metavar="ZONE", help="Restore only this zone. Sources and their records stay as they are."
        ),
    ] = None,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Check the restore and print what would change.")] = False,
    yes: Annotated[
        bool, typer.Option("--yes", "-y", help="Do not ask before deleted update keys become valid again.")
    ] = False,
    output: OutputFormatOption = OutputFormat.TABLE,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
) -> None:
    """Restore a backup.

    The target is a cluster with dns-api installed, or a running `dns-api up`. Name servers keep answering.
    The controllers are paused while it writes. If it is interrupted then, run it again, or see `dns-api doctor`.

    Exit codes: 0 success; 1 the restore was refused or is incomplete; 2 usage error; 3 a dry run has found
    objects that cannot be restored.
    """
    if zone and sources is not None:
        raise typer.BadParameter("cannot be combined with --sources or --no-sources", param_hint="--zone")

    read_backup = cache(partial(load_backup, file))  # A pipe can be read only once.
    unconfirmed: list[str] = []

    async def run(client: Client, *, confirmed: Collection[str] = ()) -> Result:
        backup = read_backup()
        if backup.zone and sources is not None:
            raise CommandError(f"{file} has only Zone {backup.zone}, and no sources", "omit --sources and --no-sources")
        if sources is False:
            backup = replace(backup, objects=backup.objects | {ref: {} for ref in SOURCES})
        selected = find_saved_zone(backup.objects, zone, destructive=prune) if zone else backup.zone
        request = RestoreRequest(backup, selected, prune, sources, _format_command(file, selected, prune, sources))
        scope = await check_restore(client, request)
        revived = await describe_revived_keys(client, request, scope)
        unconfirmed[:] = [] if yes or dry_run else [each for each in revived if each not in confirmed]
        if unconfirmed:
            return done([])
        locked_out = await describe_locked_out(client, backup.joined_servers)
        locked_out += await describe_lost_tokens(client, backup, scope.backup, is_whole=selected is None)
        preview = await preview_restore(client, scope)
        warnings = [*scope.warnings, *await describe_revoked_grants(client, scope)]
        warnings += revived
        _print_warnings(each for each in warnings if each not in confirmed)
        if dry_run or selected:  # The plan for a whole installation is printed only on request.
            typer.echo("\n".join(preview.lines))
        if dry_run:
            deeds = [] if preview.is_empty else [Deed(Verb.RESTORE, f"Zone {selected}" if selected else "the backup")]
            result, failures = done(deeds, is_dry_run=True), scope.failures
        else:
            restored = await restore_backup(client, request, scope, preview, line_progress())
            deeds = [Deed(Verb.RESTORE, pluralize(restored.objects, "object"))] if restored.objects else []
            deeds += (Deed(Verb.REMOVE, f"RecordSet {key}") for key in restored.pruned)
            result, failures = done(deeds, follows_later=True), tuple(restored.failures)
        _print_warnings(locked_out)
        result = replace(result, warnings=[*warnings, *locked_out])
        leftovers = list(map(CommandError, failures))
        if dry_run or not failures:
            return replace(result, leftovers=leftovers)
        error = CommandError("some objects are not restored", "fix them and repeat the command")
        return reject_part(result, error, leftovers)

    with reserve_stdout(output):
        connection, accepted = connect(kubeconfig, context), list[str]()
        result = run_for_result(connection, run)
        while unconfirmed:
            _print_warnings(unconfirmed)
            require_confirmation("Restore these keys too?")
            accepted += unconfirmed
            result = run_for_result(connection, partial(run, confirmed=accepted))
    finish(result, output)


def _format_command(file: Path, zone: ObjectKey | None, prune: bool, sources: bool | None) -> str:
    """Return the command that repeats a restore from any directory, or empty text if the backup came through a pipe."""
    if not is_file(file):
        return ""
    words = ["dns-api", "restore", str(file.resolve())]
    if zone:
        words += ["--zone", str(zone)]
    if prune:
        words.append("--prune")
    if sources is not None:
        words.append("--sources" if sources else "--no-sources")
    return shlex.join(words)


def _print_warnings(warnings: Iterable[str]) -> None:
    for warning in warnings:
        typer.echo(f"warning: {warning}", err=True)
