"""`dns-api backup`: save the DNS objects, their status and their dependencies through the Kubernetes API."""

from contextlib import suppress
from pathlib import Path
from typing import Annotated, Final

import typer

from controllers.api.group import ZONES
from dns_api.cli.connection import ContextOption, KubeconfigOption, connect, run_with_client
from dns_api.operations.backup.archive import Backup, Objects, collect_backup, encode_backup, load_backup
from dns_api.operations.backup.tokens import collect_tokens
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.name_servers import list_joined_servers
from lib.base.files import replace_file
from lib.base.paths import exists, is_file
from lib.base.text import format_list
from lib.kube.client import Client
from lib.kube.errors import Forbidden

_MAX_LISTED: Final = 10


def backup_command(
    file: Annotated[Path, typer.Argument(metavar="FILE", help="File to create or replace.")],
    force: Annotated[
        bool,
        typer.Option("--force", help="Also replace a file that is no backup, or whose zones are all missing here."),
    ] = False,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
) -> None:
    """Save all DNS objects and their ownership to a file.

    The backup covers all namespaces of a cluster or a running `dns-api up`. It contains credentials and DNSSEC keys, and has mode 600.

    Exit codes: 0 success; 1 the backup failed; 2 usage error.
    """
    if exists(file) and not is_file(file):
        raise typer.BadParameter(f"{file} must be a regular file")
    run_with_client(connect(kubeconfig, context), lambda client: _backup(client, file, force=force))


async def _backup(client: Client, file: Path, *, force: bool) -> None:
    objects = await collect_backup(client)
    if not force:
        _require_replaceable(file, objects)
    joined = []
    with suppress(Forbidden):  # The names only serve a warning of `restore`.
        servers = await list_joined_servers(client, "")
        joined = [{"name": each.name, "group": each.group, "address": each.address} for each in servers]
    tokens = await collect_tokens(client)
    replace_file(file, encode_backup(Backup(objects, joined, tokens=tokens)), is_private=True)
    typer.echo(f"saved {sum(map(len, objects.values())):,} objects to {file}")
    if tokens:
        names = format_list([each.name for each in tokens], _MAX_LISTED)
        typer.echo(
            f"note: tokens are not saved ({names}); a restore prints the commands that issue them again", err=True
        )


def _require_replaceable(file: Path, objects: Objects) -> None:
    """Raise CommandError unless the file is new, empty or an earlier backup of the same installation.

    After a loss of all data, or with the wrong context, a nightly job would otherwise destroy the backup that is needed.
    """
    if not exists(file) or not file.stat().st_size:
        return
    fix = "choose another file, or add --force to replace it"
    try:
        saved = load_backup(file).objects[ZONES]
    except OSError as error:
        raise CommandError(f"{file} exists and cannot be read as a backup ({error.strerror})", fix) from error
    except CommandError as error:
        raise CommandError(f"{file} exists and is not a backup", fix) from error
    if saved and saved.keys().isdisjoint(objects[ZONES]):
        zones = format_list(sorted(saved), _MAX_LISTED)
        raise CommandError(f"{file} is a backup of {zones}, and this installation has none of these Zones", fix)
