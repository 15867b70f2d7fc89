"""`dns-api delete`: deletes objects and waits until they are gone, telling what holds them."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum
from itertools import groupby
from typing import Annotated, Final

import typer

from cli.api.conditions import DeletionGoal
from cli.api.connection import (
    CommandError,
    ContextOption,
    KubeconfigOption,
    NamespaceOption,
    SelectorOption,
    connect,
    format_api_error,
    print_error,
    run_with_client,
)
from cli.api.discovery import ResourceMapper, complete_resource_type, parse_resource_args
from cli.flags import parse_duration
from cli.objects.documents import Document, print_document_error, read_documents
from cli.objects.wait import ObjectRef, print_unmet, resolve_objects, wait_until
from kube.client import Client, PropagationPolicy
from kube.errors import KubeError, NotFound, RetryableError
from kube.objects import ObjectKey

MAX_CONCURRENT_DELETES: Final = 16


class DeleteResult(Enum):
    """What came of a deletion that nothing holds."""

    DELETED = "gone"
    REJECTED = "refused"


@dataclass(frozen=True, slots=True)
class DeleteRequest:
    """What to delete, by manifests or by words."""

    documents: Sequence[Document]
    args: Sequence[str]
    namespace: str
    selector: str | None
    all_of_kind: bool
    ignore_not_found: bool
    wait: bool
    timeout_s: float


def register(app: typer.Typer) -> None:
    """Add the command."""
    app.command("delete")(delete_command)


def delete_command(
    args: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="TYPE[,TYPE…] NAME… | TYPE/NAME…", autocompletion=complete_resource_type, help="What to delete."
        ),
    ] = None,
    filenames: Annotated[
        list[str] | None,
        typer.Option("--filename", "-f", metavar="FILE|DIR|-", help="Delete what these manifests describe."),
    ] = None,
    selector: SelectorOption = None,
    all_of_kind: Annotated[bool, typer.Option("--all", help="Every object of the type in the namespace.")] = False,
    ignore_not_found: Annotated[bool, typer.Option("--ignore-not-found", help="What is absent is no fault.")] = False,
    wait: Annotated[bool, typer.Option("--wait/--no-wait", help="Wait until everything is gone.")] = True,
    timeout: Annotated[str, typer.Option(metavar="DURATION", help="How long to wait, such as 30s or 5m.")] = "5m",
    namespace: NamespaceOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
) -> None:
    """Delete objects and wait until they are gone.

    An object goes when nothing holds it: a Zone goes after its RecordSets, a RecordSet when it is no longer served. What an object
    waits for is told. Exit code 1 when something is absent or not gone in time.
    """
    if bool(args) is bool(filenames):
        raise typer.BadParameter("give either TYPE and names, or -f with manifests")
    timeout_s = parse_duration(timeout, "--timeout")
    documents, load_errors = read_documents(filenames or ())
    for error in load_errors:
        print_document_error(error)
    if load_errors and not documents:
        raise typer.Exit(1)
    connection = connect(kubeconfig, context)
    request = DeleteRequest(
        documents,
        args or (),
        namespace or connection.namespace,
        selector,
        all_of_kind,
        ignore_not_found,
        wait,
        timeout_s,
    )
    try:
        run_with_client(connection, lambda client: _delete(client, request, failed=bool(load_errors)))
    except KeyboardInterrupt:
        typer.echo("what was asked to be deleted goes all the same: nobody can take that back", err=True)
        raise


async def _delete(client: Client, request: DeleteRequest, *, failed: bool) -> int:
    kinds = await ResourceMapper.discover(client)
    deadline = time.monotonic() + request.timeout_s
    stages = await _plan_stages(client, kinds, request)
    for number, stage in enumerate(stages, start=1):
        results = await _delete_all(client, request, stage)
        failed |= DeleteResult.REJECTED in results.values()
        terminating = {target: result for target, result in results.items() if not isinstance(result, DeleteResult)}
        if not request.wait:
            continue
        remaining = await wait_until(
            client, list(terminating), DeletionGoal(), max(0.0, deadline - time.monotonic()), terminating
        )
        if remaining:
            print_unmet(remaining, "is not gone yet")
            needed = sum(map(len, stages[number:]))
            rest = f"; {needed:,} more stay until then" if needed else ""
            print_error(
                f"{len(remaining):,} not gone after {request.timeout_s:g}s, though their deletion goes on{rest}"
            )
            return 1
    return int(failed)


async def _plan_stages(client: Client, kinds: ResourceMapper, request: DeleteRequest) -> list[list[ObjectRef]]:
    """Return what to delete: what needs others before these."""
    if not request.documents:
        args = parse_resource_args(kinds, request.args)
        bare = [resource_arg.kind.ref.plural for resource_arg in args if not resource_arg.name]
        if bare and not request.all_of_kind and not request.selector:
            raise CommandError(
                f"{bare[0]}: give the names of the objects to delete, or -l, or --all for all in the namespace"
            )
        return [await resolve_objects(client, args, request.namespace, request.selector)]
    ordered = sorted(request.documents, key=lambda each: -each.stage)
    return [
        list(dict.fromkeys(_document_ref(kinds, document, request.namespace) for document in stage))
        for _, stage in groupby(ordered, key=lambda each: each.stage)
    ]


def _document_ref(kinds: ResourceMapper, document: Document, namespace: str) -> ObjectRef:
    kind = kinds.for_kind(document.api_version, document.kind)
    metadata = document.content["metadata"]
    return ObjectRef(
        kind, ObjectKey(metadata.get("namespace") or namespace if kind.ref.namespaced else "", metadata["name"])
    )


async def _delete_all(
    client: Client, request: DeleteRequest, targets: Sequence[ObjectRef]
) -> dict[ObjectRef, DeleteResult | str]:
    semaphore = asyncio.Semaphore(MAX_CONCURRENT_DELETES)

    async def one(target: ObjectRef) -> DeleteResult | str:
        async with semaphore:
            return await _delete_one(client, request, target)

    return dict(zip(targets, await asyncio.gather(*map(one, targets)), strict=True))


async def _delete_one(client: Client, request: DeleteRequest, target: ObjectRef) -> DeleteResult | str:
    """Delete one object; returns its uid when something holds it still."""
    ref, (namespace, name) = target.kind.ref, target.key
    try:
        response = await client.delete(ref, namespace=namespace, name=name, propagation=PropagationPolicy.BACKGROUND)
    except NotFound as error:
        if request.ignore_not_found:
            return DeleteResult.DELETED
        print_error(error.message)
        return DeleteResult.REJECTED
    except KubeError as error:
        if isinstance(error, RetryableError) and not error.code:
            raise
        print_error("\n  ".join([f"{target} is not deleted:", *format_api_error(error)]))
        return DeleteResult.REJECTED
    metadata = response.get("metadata") or {}
    if response.get("kind") == "Status" or not metadata.get("deletionTimestamp"):
        typer.echo(f"{target} deleted")
        return DeleteResult.DELETED
    if not request.wait:
        typer.echo(f"{target} deleting")
    return str(metadata["uid"])
