"""`dns-api get`: list and watch objects."""

import asyncio
from collections.abc import Iterator, Mapping, Sequence
from contextlib import aclosing
from dataclasses import dataclass
from enum import StrEnum
from typing import Annotated, Any, Final

import typer

from dns_api.cli.connection import AllNamespacesOption, ConnectionFlags, SelectorOption, print_error, run_with_client
from dns_api.cli.flags import print_data
from dns_api.cli.objects.arguments import parse_resource_args
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.table import Columns, TableWriter, as_table
from dns_api.operations.read.discovery import ResourceMapper, complete_resource_type
from lib.base.ratelimit import map_concurrently
from lib.base.timestamp import utc_now
from lib.kube.client import Client
from lib.kube.discovery import ApiResource
from lib.kube.errors import Gone, KubeError, RetryableError
from lib.kube.watch import WatchScope, watch_from

MAX_CONCURRENT_READS: Final = 16


class GetFormat(StrEnum):
    TABLE = "table"
    WIDE = "wide"
    YAML = "yaml"
    JSON = "json"
    NAME = "name"


@dataclass(frozen=True, slots=True)
class GetRequest:
    """The arguments of `get`. An empty namespace means all namespaces."""

    args: Sequence[str]
    namespace: str = ""
    output: GetFormat = GetFormat.TABLE
    selector: str | None = None
    watch: bool = False

    @property
    def tabular(self) -> bool:
        """Whether to request a server-side Table."""
        return self.output in (GetFormat.TABLE, GetFormat.WIDE)

    def namespace_for(self, kind: ApiResource) -> str:
        return self.namespace if kind.ref.namespaced else ""


@dataclass(frozen=True, slots=True)
class GetResult:
    """The responses for one resource type: one per name, or a single list."""

    kind: ApiResource
    names: tuple[str, ...]
    responses: tuple[dict[str, Any], ...]
    resource_version: str
    errors: tuple[str, ...]

    @property
    def failed(self) -> bool:
        return bool(self.errors)

    def objects(self) -> Iterator[dict[str, Any]]:
        """Yield the objects in the responses. Not valid for Table responses."""
        for response in self.responses:
            for obj in [response] if self.names else response["items"]:
                yield with_type_meta(self.kind, obj)


async def fetch_all(client: Client, request: GetRequest) -> list[GetResult]:
    """Fetch all requested resource types concurrently. Raises CommandError or KubeError."""
    selected: dict[ApiResource, list[str]] = {}
    for resource_arg in parse_resource_args(await ResourceMapper.discover(client), request.args):
        selected.setdefault(resource_arg.kind, []).extend([resource_arg.name] if resource_arg.name else [])
    for kind, names in selected.items():
        _validate_request(request, kind, names)
    found = await map_concurrently(
        lambda kind: fetch(client, request, kind, selected[kind]), list(selected), len(selected)
    )
    for result in found:
        for message in result.errors:
            print_error(message)
    return found


async def fetch(client: Client, request: GetRequest, kind: ApiResource, names: Sequence[str]) -> GetResult:
    """Fetch one resource type. Permanent errors are part of the result, and retryable errors are raised."""
    semaphore = asyncio.Semaphore(MAX_CONCURRENT_READS)

    async def one(name: str) -> dict[str, Any]:
        async with semaphore:
            return await _fetch_one(client, request, kind, name)

    responses = await asyncio.gather(*(one(name) for name in names or [""]), return_exceptions=True)
    succeeded, errors = [], []
    for response in responses:
        if isinstance(response, KubeError) and not isinstance(response, RetryableError):
            errors.append(response.message)
        elif isinstance(response, BaseException):
            raise response
        else:
            succeeded.append(response)
    version = succeeded[-1]["metadata"].get("resourceVersion", "") if succeeded else ""
    return GetResult(kind, tuple(names), tuple(succeeded), version, tuple(errors))


def with_type_meta(kind: ApiResource, obj: dict[str, Any]) -> dict[str, Any]:
    """Add apiVersion and kind, which list items may omit, and remove `managedFields`."""
    metadata = {name: value for name, value in obj["metadata"].items() if name != "managedFields"}
    return {"apiVersion": kind.ref.api_version, "kind": kind.ref.kind, **obj, "metadata": metadata}


async def _fetch_one(client: Client, request: GetRequest, kind: ApiResource, name: str) -> dict[str, Any]:
    namespace = request.namespace_for(kind)
    if request.tabular:
        return await client.get_table(kind.ref, namespace=namespace, name=name, label_selector=request.selector)
    if name:
        return await client.get(kind.ref, namespace=namespace, name=name)
    listed = await client.list(kind.ref, namespace=namespace, label_selector=request.selector, allow_filtered=True)
    return {"items": listed.items, "metadata": {"resourceVersion": listed.resource_version}}


def _validate_request(request: GetRequest, kind: ApiResource, names: Sequence[str]) -> None:
    if names and request.selector:
        raise CommandError(f"cannot combine the name {names[0]!r} with the selector {request.selector!r}")
    if names and not request.namespace and kind.ref.namespaced:
        raise CommandError(f"{kind.ref.plural} {names[0]!r}: a name requires a single namespace; use -n instead of -A")
    if request.watch and len(names) > 1:
        raise CommandError(f"{kind.ref.plural}: -w accepts at most one name")


def objects_argument(help_text: str) -> Any:
    return typer.Argument(
        metavar="TYPE[,TYPE…] [NAME…] | TYPE/NAME…", autocompletion=complete_resource_type, help=help_text
    )


def get_command(
    args: Annotated[list[str], objects_argument("Objects to list.")],
    all_namespaces: AllNamespacesOption = False,
    output: Annotated[GetFormat, typer.Option("--output", "-o", help="Output format.")] = GetFormat.TABLE,
    selector: SelectorOption = None,
    watch: Annotated[bool, typer.Option("--watch", "-w", help="Watch for changes after listing.")] = False,
    *,
    flags: ConnectionFlags,
) -> None:
    """List objects, such as `dns-api get zones,recordsets -A` or `dns-api get zone/example -o yaml`."""
    connection = flags.connect(all_namespaces=all_namespaces)
    request = GetRequest(args, connection.namespace, output, selector, watch)
    run_with_client(connection, lambda client: _get(client, request))


class ResourcePrinter:
    """A printer for one resource type that keeps columns aligned across watch events."""

    def __init__(self, request: GetRequest, found: GetResult, *, show_kind: bool) -> None:
        self.result = found
        self._request = request
        self._show_kind = show_kind
        self._layout = TableWriter()
        self._columns: Columns | None = None

    def format_lines(self, responses: Sequence[dict[str, Any]]) -> list[str]:
        """Format Table responses. The header is included only with the first rows."""
        now = utc_now()
        tables = [as_table(response, now) for response in responses]
        rows = [row for table in tables for row in self._get_columns(table).rows(table)]
        if not rows or self._columns is None:
            return []
        return self._layout.format_rows(rows if self._layout.widths else [self._columns.headers, *rows])

    def print_change(self, obj: dict[str, Any]) -> None:
        """Print the object from a watch event."""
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
    if request.output is GetFormat.NAME:
        typer.echo(f"{label}/{obj['metadata']['name']}")
    else:
        print_data(obj, request.output)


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
        except Gone:  # The resourceVersion has expired, so relist.
            relisted = await fetch(client, request, found.kind, found.names)
            for message in relisted.errors:
                print_error(message)
            version = relisted.resource_version
            for obj in relisted.responses if request.tabular else relisted.objects():
                printer.print_change(obj)
