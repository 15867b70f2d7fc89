"""Applies manifests: those that others need first, many at a time, each with its own outcome.

Owns the order, what counts as created, configured and unchanged, and how often a busy server is asked again. Never prints.

`dns-api apply`: makes objects be as manifests say, by server-side apply.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Mapping, Sequence, Set
from contextlib import aclosing
from dataclasses import dataclass
from itertools import groupby
from typing import Annotated, Any, Final

import typer

from cli.api.connection import (
    ContextOption,
    KubeconfigOption,
    NamespaceOption,
    connect,
    format_api_error,
    parse_causes,
    run_with_client,
)
from cli.objects.documents import Document, DocumentError, print_document_error, read_documents
from kube.client import Client
from kube.discovery import Discovery
from kube.errors import (
    BadRequest,
    ConfigError,
    Invalid,
    KubeError,
    NotFound,
    ResourceNotServed,
    TooManyRequests,
    Unauthorized,
    Unavailable,
)
from kube.objects import ObjectKey, ResourceRef
from kube.text import pluralize

FIELD_MANAGER: Final = "dns-api-apply"
MAX_CONCURRENT_APPLIES: Final = 16
MAX_THROTTLED_ATTEMPTS: Final = 6
ESTABLISHED_ATTEMPTS: Final = 50
ESTABLISHED_POLL_S: Final = 0.1
_CRD_KIND: Final = "CustomResourceDefinition"
_COMPARED_METADATA: Final = frozenset({"finalizers", "ownerReferences"})


@dataclass(frozen=True, slots=True)
class ApplyOptions:
    """How manifests are applied: into `namespace` where they name none, and into no other one when `only_namespace`."""

    namespace: str
    enforce_namespace: bool = False
    dry_run: bool = False
    force: bool = False


@dataclass(frozen=True, slots=True)
class ApplyResult:
    """A manifest that the server has taken."""

    display_name: str
    verb: str


@dataclass(frozen=True, slots=True)
class ApplyItem:
    """A manifest and the object that it describes."""

    document: Document
    ref: ResourceRef
    key: ObjectKey

    @property
    def display_name(self) -> str:
        return format_object_name(self.ref, self.key.name)


def format_object_name(ref: ResourceRef, name: str) -> str:
    """What results call an object: `zone.dns.appthrust.io/example`."""
    kind = ref.kind.lower()
    return f"{kind}.{ref.group}/{name}" if ref.group else f"{kind}/{name}"


async def apply_documents(
    client: Client, documents: Sequence[Document], settings: ApplyOptions
) -> AsyncGenerator[ApplyResult | DocumentError]:
    """Yield what came of each manifest, in the order of application.

    Raises Unavailable when the server does not answer any more, and when it does not know us: then nobody knows about the rest.
    """
    applier = _Applier(client, settings)
    for _, stage in groupby(sorted(documents, key=lambda each: each.stage), key=lambda each: each.stage):
        semaphore = asyncio.Semaphore(MAX_CONCURRENT_APPLIES)

        async def one(document: Document, semaphore: asyncio.Semaphore = semaphore) -> ApplyResult | DocumentError:
            async with semaphore:
                return await applier.apply(document)

        tasks = [asyncio.create_task(one(document)) for document in stage]
        try:
            for task in tasks:
                yield await task
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)


class _Applier:
    def __init__(self, client: Client, settings: ApplyOptions) -> None:
        self._client = client
        self._settings = settings
        self._discovery = Discovery(client)
        self._locations: dict[tuple[ResourceRef, ObjectKey], str] = {}
        self._defined: set[tuple[str, str]] = set()

    async def apply(self, document: Document) -> ApplyResult | DocumentError:
        """Apply one manifest."""
        try:
            item = await self._identify(document)
            if isinstance(item, DocumentError):
                return item
            return await self._apply(item)
        except KubeError as error:
            _raise_if_fatal(error)
            return DocumentError(document.location, tuple(format_api_error(error)), document.display_name)

    async def _identify(self, document: Document) -> ApplyItem | DocumentError:
        """Find the object that a manifest describes; two manifests for one object are a fault of the second."""
        ref = await self._resolve_resource(document)
        metadata = document.content["metadata"]
        if not ref.namespaced and metadata.pop("namespace", None):
            return DocumentError(
                document.location,
                (f"metadata.namespace: {ref.kind} has no namespace, leave it out",),
                document.display_name,
            )
        if ref.namespaced:
            found = metadata["namespace"] = metadata.get("namespace") or self._settings.namespace
            if self._settings.enforce_namespace and found != self._settings.namespace:
                message = f"metadata.namespace: found {found!r}, --namespace allows {self._settings.namespace!r} only"
                return DocumentError(document.location, (message,), document.display_name)
        key = ObjectKey.parse(document.content)
        first = self._locations.setdefault((ref, key), document.location)
        if first != document.location:
            return DocumentError(
                document.location, (f"describes the same object as {first}: keep one of them",), document.display_name
            )
        return ApplyItem(document, ref, key)

    async def _resolve_resource(self, document: Document) -> ResourceRef:
        """Find the kind; one whose definition has just been applied may need a moment."""
        kind = (document.api_version.partition("/")[0], document.kind)
        attempts = ESTABLISHED_ATTEMPTS if kind in self._defined else 1
        for attempt in range(1, attempts + 1):
            try:
                return await self._discovery.resolve_kind(document.api_version, document.kind)
            except ResourceNotServed:
                if attempt == attempts:
                    raise
                await asyncio.sleep(ESTABLISHED_POLL_S)
        raise AssertionError("unreachable: the last attempt returns or raises")

    async def _apply(self, item: ApplyItem) -> ApplyResult | DocumentError:
        before = await self._read(item)
        content, settings = item.document.content, self._settings
        try:
            after = await self._apply_with_retry(item, content)
        except KubeError as error:
            _raise_if_fatal(error)
            return DocumentError(
                item.document.location, tuple(await self._collect_errors(item, error)), item.display_name
            )
        if item.ref.kind == _CRD_KIND and not settings.dry_run:
            self._defined.add((content["spec"]["group"], content["spec"]["names"]["kind"]))
        return ApplyResult(item.display_name, _verb(before, after, content))

    async def _read(self, item: ApplyItem) -> Mapping[str, Any] | None:
        try:
            return await self._client.get(item.ref, namespace=item.key.namespace, name=item.key.name)
        except NotFound:
            return None

    async def _apply_with_retry(self, item: ApplyItem, content: Mapping[str, Any]) -> Mapping[str, Any]:
        """Apply; ask again when the server says that it is too busy."""
        for attempt in range(1, MAX_THROTTLED_ATTEMPTS + 1):
            try:
                return await self._client.apply(
                    item.ref,
                    content,
                    manager=FIELD_MANAGER,
                    force=self._settings.force,
                    dry_run=self._settings.dry_run,
                    field_validation="Strict",
                )
            except TooManyRequests as error:
                if attempt == MAX_THROTTLED_ATTEMPTS:
                    raise
                await asyncio.sleep(error.retry_after_s or 1.0)
        raise AssertionError("unreachable: the last attempt returns or raises")

    async def _collect_errors(self, item: ApplyItem, error: KubeError) -> list[str]:
        """Return every fault. Unknown fields and wrong types are refused before any value is looked at: ask about the values too."""
        found = list(format_api_error(error))
        if not (isinstance(error, BadRequest | Unavailable) and parse_causes(error)):
            return found
        try:
            await self._client.create(item.ref, item.document.content, dry_run=True, field_validation="Ignore")
        except Invalid as further:
            known = {cause.field for cause in parse_causes(error)}
            values = [cause for cause in parse_causes(further) if cause.field and cause.field not in known]
            found += [f"{cause.field}: {cause.message}" for cause in values]
        except KubeError:
            pass  # the first refusal stands by itself
        return found


def _raise_if_fatal(error: KubeError) -> None:
    """Raise what is no answer of the server to this manifest but the lack of any."""
    if isinstance(error, ConfigError | Unauthorized) or (isinstance(error, Unavailable) and not error.code):
        raise error


def _verb(before: Mapping[str, Any] | None, after: Mapping[str, Any], content: Mapping[str, Any]) -> str:
    if before is None:
        return "created"
    named = _COMPARED_METADATA & content["metadata"].keys() | {"labels", "annotations"}
    return "unchanged" if _comparable_content(before, named) == _comparable_content(after, named) else "configured"


def _comparable_content(obj: Mapping[str, Any], named: Set[str]) -> dict[str, Any]:
    """What a manifest can change of an object. Controllers may write its status and finalizers at the same moment."""
    metadata = {name: value for name, value in obj["metadata"].items() if name in named}
    return {name: value for name, value in obj.items() if name != "status"} | {"metadata": metadata}


FilenamesOption = Annotated[
    list[str],
    typer.Option(
        "--filename", "-f", metavar="FILE|DIR|-", help="Manifests: a file, a folder's files, or standard input."
    ),
]


def register(app: typer.Typer) -> None:
    """Add the command."""
    app.command("apply")(apply_command)


def apply_command(
    filenames: FilenamesOption,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Let the API judge everything and store nothing.")] = False,
    force: Annotated[bool, typer.Option("--force", help="Take over fields that another manager owns.")] = False,
    namespace: NamespaceOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
) -> None:
    """Apply manifests: namespaces first, then Providers, ZoneClasses, Zones and RecordSets.

    A manifest that is refused is told with its file, its document number and every fault, and keeps no other one back.
    Exit code 1 when any was.
    """
    documents, load_errors = read_documents(filenames)
    for error in load_errors:
        print_document_error(error)
    connection = connect(kubeconfig, context)
    settings = ApplyOptions(namespace or connection.namespace, namespace is not None, dry_run, force)
    run_with_client(connection, lambda client: _apply(client, documents, settings, len(load_errors)))


async def _apply(client: Client, documents: list[Document], settings: ApplyOptions, rejected: int) -> int:
    note = " (dry run)" if settings.dry_run else ""
    applied = 0
    async with aclosing(apply_documents(client, documents, settings)) as outcomes:
        async for outcome in outcomes:
            if isinstance(outcome, ApplyResult):
                typer.echo(f"{outcome.display_name} {outcome.verb}{note}")
                applied += 1
            else:
                print_document_error(outcome)
                rejected += 1
    if rejected:
        typer.echo(f"{rejected:,} of {pluralize(applied + rejected, 'manifest')} refused", err=True)
    return int(rejected > 0)
