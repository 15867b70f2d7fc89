"""`dns-api plan`: what manifests would do to zones, without writing anything."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Mapping
from enum import StrEnum
from typing import Annotated, Any

import orjson
import typer

from cli.api.connection import CommandError, ContextOption, KubeconfigOption, NamespaceOption, connect, run_with_client
from cli.objects.apply import ApplyOptions
from cli.objects.documents import Document, DocumentError, read_documents
from cli.plan.dry_run import PARSERS, AdmittedManifest, DryRun, IgnoredManifest, Objects
from cli.plan.report import PlanReport, Rejection
from controllers.api.group import RECORD_SETS, ZONE_UNITS, ZONES
from controllers.api.record_withdrawal import RECORD_WITHDRAWALS
from controllers.core.zoneunit.dry_run import make_plan
from kube.client import Client
from kube.discovery import Discovery
from kube.errors import ResourceNotServed
from kube.objects import ObjectKey, ResourceRef
from kube.timestamp import format_time, utc_now

FilenamesOption = Annotated[
    list[str],
    typer.Option(
        "--filename", "-f", metavar="FILE|DIR|-", help="Manifests: a file, a folder's files, or standard input."
    ),
]


class PlanFormat(StrEnum):
    """Lines for people, or one JSON document for programs."""

    TEXT = "text"
    JSON = "json"


def register(app: typer.Typer) -> None:
    """Add the command."""
    app.command("plan")(plan_command)


def plan_command(
    filenames: FilenamesOption,
    output: Annotated[PlanFormat, typer.Option("--output", "-o", help="Form of the output.")] = PlanFormat.TEXT,
    force: Annotated[bool, typer.Option("--force", help="As for apply: take over fields of other managers.")] = False,
    namespace: NamespaceOption = None,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
) -> None:
    """Tell what `dns-api apply` with these manifests would create, change, delete and refuse in each zone.

    Reads what the API holds and writes nothing. What a provider will say of a zone is not known before it is asked, nor is what
    a conversion webhook will: claims that need one are told as waiting, with the webhook's name. Of withdrawals it tells which
    RecordSets still give the address; whether servers do is for their provider to see.
    Exit code 0 when nothing would change, 2 when something would, 1 when anything would be refused.
    """
    documents, load_errors = read_documents(filenames)
    connection = connect(kubeconfig, context)
    settings = ApplyOptions(namespace or connection.namespace, namespace is not None, dry_run=True, force=force)
    run_with_client(connection, lambda client: _plan(client, documents, load_errors, settings, output))


async def _plan(
    client: Client,
    documents: list[Document],
    load_errors: list[DocumentError],
    settings: ApplyOptions,
    output: PlanFormat,
) -> int:
    dry_run = DryRun(await _list_objects(client), settings, format_time(utc_now()))
    for ref, message in dry_run.unreadable:
        if ref is ZONE_UNITS:
            raise CommandError(f"{message}; without a whole ledger nobody can tell what would change")
        typer.echo(f"warning: {message}; controllers leave it out as well", err=True)
    unserved = [each async for each in _find_unserved(client, documents)]
    report = await _build_report(dry_run, documents, load_errors, unserved, settings.namespace)
    if output is PlanFormat.JSON:
        typer.echo(orjson.dumps(report.to_json(), option=orjson.OPT_INDENT_2).decode())
    else:
        for line in report.format_lines():
            typer.echo(line)
    return report.exit_code


async def _list_objects(client: Client) -> Objects:
    """List everything that zones are composed of, in all namespaces."""

    async def one(ref: ResourceRef) -> dict[ObjectKey, dict[str, Any]]:
        return {ObjectKey.parse(obj): obj for obj in (await client.list(ref)).items}

    found = await asyncio.gather(*(one(ref) for ref in PARSERS))
    return dict(zip(PARSERS, found, strict=True))


async def _find_unserved(client: Client, documents: list[Document]) -> AsyncIterator[DocumentError]:
    """Yield a refusal for each manifest of a kind that neither the API serves nor a definition among the manifests brings."""
    discovery = Discovery(client)
    known: dict[tuple[str, str], ResourceNotServed | None] = {(ref.api_version, ref.kind): None for ref in PARSERS}
    known |= {kind: None for document in documents for kind in _crd_kinds(document)}
    for document in documents:
        kind = document.api_version, document.kind
        if kind not in known:
            known[kind] = await _check_served(discovery, *kind)
        if (rejection := known[kind]) is not None:
            yield DocumentError(document.location, (rejection.message,), document.display_name)


async def _check_served(discovery: Discovery, api_version: str, kind: str) -> ResourceNotServed | None:
    try:
        await discovery.resolve_kind(api_version, kind)
    except ResourceNotServed as error:
        return error
    return None


def _crd_kinds(document: Document) -> list[tuple[str, str]]:
    """Return what a definition brings; one of another shape brings nothing."""
    spec = document.content.get("spec")
    if document.kind != "CustomResourceDefinition" or not isinstance(spec, Mapping):
        return []
    try:
        return [(f"{spec['group']}/{each['name']}", str(spec["names"]["kind"])) for each in spec["versions"]]
    except (LookupError, TypeError):
        return []


async def _build_report(
    dry_run: DryRun,
    documents: list[Document],
    load_errors: list[DocumentError],
    unserved: list[DocumentError],
    namespace: str,
) -> PlanReport:
    before = dry_run.before
    rejected = {each.location for each in unserved}
    outcomes = await dry_run.run([each for each in documents if each.location not in rejected])
    admitted = [each for each in outcomes if isinstance(each, AdmittedManifest)]
    plan = make_plan(
        before,
        dry_run.after,
        named=[each.key for each in admitted if each.ref is RECORD_SETS],
        named_zones=[each.key for each in admitted if each.ref is ZONES],
        named_withdrawals=[each.key for each in admitted if each.ref is RECORD_WITHDRAWALS],
    )
    contents = {document.location: document for document in documents}
    rejections = [Rejection(each) for each in load_errors]
    rejections += [
        Rejection(each, _zone_key(contents[each.location], namespace))
        for each in (*unserved, *outcomes)
        if isinstance(each, DocumentError)
    ]
    return PlanReport(plan, admitted, [each for each in outcomes if isinstance(each, IgnoredManifest)], rejections)


def _zone_key(document: Document, namespace: str) -> ObjectKey | None:
    """Return the Zone that a refused manifest is about, as far as it says so."""
    metadata, spec = document.content["metadata"], document.content.get("spec")
    own = metadata.get("namespace") or namespace
    if document.kind == ZONES.kind:
        return ObjectKey(own, metadata["name"])
    ref = spec.get("zoneRef") if isinstance(spec, Mapping) else None
    if document.kind not in (RECORD_SETS.kind, RECORD_WITHDRAWALS.kind) or not isinstance(ref, Mapping):
        return None
    name, other = ref.get("name"), ref.get("namespace")
    if not isinstance(name, str) or not isinstance(other, str | None):
        return None
    return ObjectKey(other or own, name)
