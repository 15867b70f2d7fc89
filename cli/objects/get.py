"""What `get` reads: whole kinds or named objects, as Tables or as they are.

Owns which faults keep nothing else back. Never prints, save these faults.

`dns-api get`: lists objects as the server prints them, or whole, once or as they change.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Mapping, Sequence
from contextlib import aclosing
from dataclasses import dataclass
from datetime import UTC, datetime
from enum import StrEnum
from typing import Annotated, Any, Final

import orjson
import typer

from cli.api.connection import (
    AllNamespacesOption,
    CommandError,
    ContextOption,
    KubeconfigOption,
    NamespaceOption,
    SelectorOption,
    connect,
    print_error,
    run_with_client,
)
from cli.api.discovery import ResourceMapper, complete_resource_type, parse_resource_args
from cli.table import Columns, TableWriter, as_table
from cli.zone.manifests import ManifestFormat, dump_manifests
from kube.client import Client
from kube.discovery import ApiResource
from kube.errors import Gone, KubeError, RetryableError
from kube.watch import WatchScope, watch_from

MAX_CONCURRENT_READS: Final = 16


class GetFormat(StrEnum):
    """The forms of `-o`."""

    TABLE = "table"
    WIDE = "wide"
    YAML = "yaml"
    JSON = "json"
    NAME = "name"


@dataclass(frozen=True, slots=True)
class GetRequest:
    """What is asked for; an empty namespace means all."""

    args: Sequence[str]
    namespace: str = ""
    output: GetFormat = GetFormat.TABLE
    selector: str | None = None
    watch: bool = False

    @property
    def tabular(self) -> bool:
        """Whether the server prints."""
        return self.output in (GetFormat.TABLE, GetFormat.WIDE)

    def namespace_for(self, kind: ApiResource) -> str:
        """The namespace to read a kind from."""
        return self.namespace if kind.ref.namespaced else ""


@dataclass(frozen=True, slots=True)
class GetResult:
    """The answers for one kind, one for each name or one list, and where a watch goes on."""

    kind: ApiResource
    names: tuple[str, ...]
    responses: tuple[dict[str, Any], ...]
    resource_version: str
    failed: bool

    def objects(self) -> Iterator[dict[str, Any]]:
        """Yield the objects, each with its type and without the bookkeeping of field managers; not for Tables."""
        for response in self.responses:
            for obj in [response] if self.names else response["items"]:
                yield with_type_meta(self.kind, obj)


async def fetch_all(client: Client, request: GetRequest) -> list[GetResult]:
    """Read everything that is asked for. Raises CommandError and, when the API itself is in trouble, KubeError."""
    selected: dict[ApiResource, list[str]] = {}
    for resource_arg in parse_resource_args(await ResourceMapper.discover(client), request.args):
        selected.setdefault(resource_arg.kind, []).extend([resource_arg.name] if resource_arg.name else [])
    for kind, names in selected.items():
        _validate_request(request, kind, names)
    return await asyncio.gather(*(fetch(client, request, kind, names) for kind, names in selected.items()))


async def fetch(client: Client, request: GetRequest, kind: ApiResource, names: Sequence[str]) -> GetResult:
    """Read a kind, or its named objects; tells at once what cannot be read."""
    semaphore = asyncio.Semaphore(MAX_CONCURRENT_READS)

    async def one(name: str) -> dict[str, Any]:
        async with semaphore:
            return await _fetch_one(client, request, kind, name)

    responses = await asyncio.gather(*(one(name) for name in names or [""]), return_exceptions=True)
    succeeded = []
    for response in responses:
        if isinstance(response, KubeError) and not isinstance(response, RetryableError):
            print_error(response.message)
        elif isinstance(response, BaseException):
            raise response
        else:
            succeeded.append(response)
    version = succeeded[-1]["metadata"].get("resourceVersion", "") if succeeded else ""
    return GetResult(kind, tuple(names), tuple(succeeded), version, failed=len(succeeded) < len(responses))


def with_type_meta(kind: ApiResource, obj: dict[str, Any]) -> dict[str, Any]:
    """Return an object with its type, which items of a list need not carry, and without `managedFields`."""
    metadata = {name: value for name, value in obj["metadata"].items() if name != "managedFields"}
    return {"apiVersion": kind.ref.api_version, "kind": kind.ref.kind, **obj, "metadata": metadata}


async def _fetch_one(client: Client, request: GetRequest, kind: ApiResource, name: str) -> dict[str, Any]:
    namespace = request.namespace_for(kind)
    if request.tabular:
        return await client.get_table(kind.ref, namespace=namespace, name=name, label_selector=request.selector)
    if name:
        return await client.get(kind.ref, namespace=namespace, name=name)
    listed = await client.list(kind.ref, namespace=namespace, label_selector=request.selector)
    return {"items": listed.items, "metadata": {"resourceVersion": listed.resource_version}}


def _validate_request(request: GetRequest, kind: ApiResource, names: Sequence[str]) -> None:
    if names and request.selector:
        raise CommandError(f"found the name {names[0]!r} and the selector {request.selector!r}: give one of them")
    if names and not request.namespace and kind.ref.namespaced:
        raise CommandError(f"{kind.ref.plural} {names[0]!r}: a name is looked up in one namespace: give -n, not -A")
    if request.watch and len(names) > 1:
        raise CommandError(f"{kind.ref.plural}: -w follows one name, or all of them without names")


def register(app: typer.Typer) -> None:
    """Add the command."""
    app.command("get")(get_command)


def get_command(
    args: Annotated[
        list[str],
        typer.Argument(
            metavar="TYPE[,TYPE…] [NAME…] | TYPE/NAME…", autocompletion=complete_resource_type, help="What to list."
        ),
    ],
    namespace: NamespaceOption = None,
    all_namespaces: AllNamespacesOption = False,
    output: Annotated[GetFormat, typer.Option("--output", "-o", help="Form of the output.")] = GetFormat.TABLE,
    selector: SelectorOption = None,
    watch: Annotated[bool, typer.Option("--watch", "-w", help="Go on with every change, until Ctrl-C.")] = False,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
) -> None:
    """List objects, such as `dns-api get zones,recordsets -A` or `dns-api get zone/example -o yaml`."""
    connection = connect(kubeconfig, context)
    where = "" if all_namespaces else namespace or connection.namespace
    request = GetRequest(args, where, output, selector, watch)
    run_with_client(connection, lambda client: _get(client, request))


class ResourcePrinter:
    """The output for one kind: rows below one header, or objects."""

    def __init__(self, request: GetRequest, found: GetResult, *, show_kind: bool) -> None:
        self.result = found
        self._request = request
        self._show_kind = show_kind
        self._layout = TableWriter()
        self._columns: Columns | None = None

    def format_lines(self, responses: Sequence[dict[str, Any]]) -> list[str]:
        """Return answers that are Tables as lines, the first ones below the headers."""
        now = datetime.now(UTC)
        tables = [as_table(response, now) for response in responses]
        rows = [row for table in tables for row in self._get_columns(table).rows(table)]
        if not rows or self._columns is None:
            return []
        return self._layout.format_rows(rows if self._layout.widths else [self._columns.headers, *rows])

    def print_change(self, obj: dict[str, Any]) -> None:
        """Print what a watch brings."""
        kind = self.result.kind
        if not self._request.tabular:
            _print(self._request, kind.label, with_type_meta(kind, obj))
        elif lines := self.format_lines([obj]):
            typer.echo("\n".join(lines))

    def _get_columns(self, table: Mapping[str, Any]) -> Columns:
        if self._columns is None:
            kind = self.result.kind
            self._columns = Columns.from_table(
                table,
                wide=self._request.output is GetFormat.WIDE,
                prefix=f"{kind.label}/" if self._show_kind else "",
                with_namespace=kind.ref.namespaced and not self._request.namespace,
            )
        return self._columns


async def _get(client: Client, request: GetRequest) -> int:
    found = await fetch_all(client, request)
    printers = [ResourcePrinter(request, each, show_kind=len(found) > 1) for each in found]
    if request.tabular:
        _print_tables(request, printers)
    else:
        _print_objects(request, found)
    if request.watch:
        await asyncio.gather(*(_watch(client, request, printer) for printer in printers))
    return int(any(each.failed for each in found))


def _print_tables(request: GetRequest, printers: Sequence[ResourcePrinter]) -> None:
    found = [printer.result for printer in printers]
    blocks = [block for printer in printers if (block := "\n".join(printer.format_lines(printer.result.responses)))]
    if blocks:
        typer.echo("\n\n".join(blocks))
    elif not request.watch and not any(each.failed for each in found):
        namespaced = any(each.kind.ref.namespaced for each in found)
        where = f" in namespace {request.namespace}" if request.namespace and namespaced else ""
        typer.echo(f"no {', '.join(each.kind.ref.plural for each in found)} found{where}", err=True)


def _print_objects(request: GetRequest, found: Sequence[GetResult]) -> None:
    labelled = [(each.kind.label, obj) for each in found for obj in each.objects()]
    one_by_name = [len(each.names) for each in found] == [1]
    if one_by_name or request.output is GetFormat.NAME:
        for label, obj in labelled:
            _print(request, label, obj)
    else:
        _print(request, "", {"apiVersion": "v1", "kind": "List", "metadata": {}, "items": [obj for _, obj in labelled]})


def _print(request: GetRequest, label: str, obj: dict[str, Any]) -> None:
    match request.output:
        case GetFormat.NAME:
            typer.echo(f"{label}/{obj['metadata']['name']}")
        case GetFormat.YAML:
            typer.echo(dump_manifests([obj], ManifestFormat.YAML), nl=False)
        case _:
            typer.echo(orjson.dumps(obj, option=orjson.OPT_INDENT_2).decode())


async def _watch(client: Client, request: GetRequest, printer: ResourcePrinter) -> None:
    found = printer.result
    name = found.names[0] if found.names else ""
    scope = WatchScope(found.kind.ref, request.namespace_for(found.kind), name, request.selector)
    version = found.resource_version
    while True:
        try:
            async with aclosing(watch_from(client, scope, version, as_table=request.tabular)) as events:
                async for event in events:
                    printer.print_change(event.object)
        except Gone:  # the server has forgotten what happened meanwhile: show what there is now
            relisted = await fetch(client, request, found.kind, found.names)
            version = relisted.resource_version
            for obj in relisted.responses if request.tabular else relisted.objects():
                printer.print_change(obj)
