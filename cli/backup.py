"""`dns-api backup`: save the DNS objects, their status and their dependencies through the Kubernetes API."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path
from typing import Annotated, Final

import typer

from cli.connection import ContextOption, KubeconfigOption, connect, run_with_client
from kube.client import Client
from kube.errors import Forbidden
from kube.text import format_list
from operations.backup.archive import Backup, collect_backup, encode_backup, write_private
from operations.backup.tokens import collect_tokens
from operations.read.name_servers import list_joined_servers

_MAX_LISTED_TOKENS: Final = 10


def backup_command(
    file: Annotated[Path, typer.Argument(metavar="FILE", help="File to create or replace.")],
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
) -> None:
    """Save all DNS objects and their ownership to a file.

    The backup covers all namespaces of a cluster or a running `dns-api up`. It contains credentials and DNSSEC keys, and has mode 600.

    Exit codes: 0 success; 1 the backup failed; 2 usage error.
    """
    if file.exists() and not file.is_file():
        raise typer.BadParameter(f"{file} must be a regular file")
    run_with_client(connect(kubeconfig, context), lambda client: _backup(client, file))


async def _backup(client: Client, file: Path) -> None:
    objects = await collect_backup(client)
    joined = []
    with suppress(Forbidden):  # The names only serve a warning of `restore`.
        servers = await list_joined_servers(client, "")
        joined = [{"name": each.name, "group": each.group, "address": each.address} for each in servers]
    tokens = await collect_tokens(client)
    write_private(file, encode_backup(Backup(objects, joined, tokens=tokens)))
    typer.echo(f"saved {sum(map(len, objects.values())):,} objects to {file}")
    if tokens:
        names = format_list([each.name for each in tokens], _MAX_LISTED_TOKENS)
        typer.echo(
            f"note: tokens are not saved ({names}); a restore prints the commands that issue them again", err=True
        )
