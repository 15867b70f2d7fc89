"""`dns-api uninstall`: the last step of removing dns-api from a cluster."""

from __future__ import annotations

from typing import Annotated

import typer

from cli.connection import ContextOption, KubeconfigOption, connect, run_with_client
from kube.client import Client
from kube.text import pluralize
from operations.backup.uninstall import FINALIZED_KINDS, remove_finalizers, require_stopped


def register(app: typer.Typer) -> None:
    app.command("uninstall")(uninstall_command)


def uninstall_command(
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Count the objects without changing them.")] = False,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
) -> None:
    """Remove the finalizers that are left after `helm uninstall`.

    All records stay at their providers. Namespaces and the CRDs can then be deleted. Until they are, installing dns-api again
    resumes where it stopped.

    Exit codes: 0 success; 1 dns-api is still running, or a request failed; 2 usage error.
    """

    async def uninstall(client: Client) -> int:
        await require_stopped(client)
        verb = "would remove" if dry_run else "removed"
        for ref in FINALIZED_KINDS:
            if count := await remove_finalizers(client, ref, dry_run=dry_run):
                typer.echo(f"{verb} the finalizers of {pluralize(count, ref.kind)}")
        if not dry_run:
            typer.echo("no finalizer of dns-api is left; the records at your providers are unchanged")
        return 0

    run_with_client(connect(kubeconfig, context), uninstall)
