"""`dns-api zone import --apply`: apply the manifests, wait for them and compare the DNS answers."""

from __future__ import annotations

from dataclasses import replace

import typer

from cli.api.conditions import ConditionGoal
from cli.api.connection import CommandError
from cli.api.discovery import ResourceMapper, parse_resource_args
from cli.objects.apply import ApplyOptions, apply_documents, print_document_error
from cli.objects.wait import print_unmet, resolve_objects, wait_until
from cli.verify import VerifyRequest, verify_zone
from cli.zone.builder import Manifest
from cli.zone.importer import ZoneImport
from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.probe.address import parse_server
from controllers.providers.external.config import PROVIDER_NAME as EXTERNAL
from controllers.providers.hosted.config import PROVIDER_NAME as HOSTED
from kube.client import Client
from kube.documents import Document, DocumentError
from kube.errors import NotFound
from zonemodel.name import APEX, owner_fqdn


async def apply_import(client: Client, result: ZoneImport, request: VerifyRequest, timeout_s: float) -> int:
    """Return 0 if every RecordSet is programmed and served as imported. Raises CommandError or KubeError."""
    missing = [each for each in result.zone_manifests if not await _exists(client, each, request.namespace)]
    for stage in (missing, result.record_sets):
        failed = False
        documents = [Document(result.domain, each) for each in stage]
        async for outcome in apply_documents(client, documents, ApplyOptions(request.namespace)):
            if isinstance(outcome, DocumentError):
                print_document_error(outcome)
                failed = True
            else:
                typer.echo(f"{outcome.display_name} {outcome.verb}")
        if failed:
            return 1
    names = [(ZONES, request.zone), *((RECORD_SETS, each["metadata"]["name"]) for each in result.record_sets)]
    mapper = await ResourceMapper.discover(client)
    args = parse_resource_args(mapper, [f"{ref.plural}.{ref.group}/{name}" for ref, name in names])
    targets = await resolve_objects(client, args, request.namespace, None)
    if unmet := await wait_until(client, targets, ConditionGoal("Programmed"), timeout_s):
        print_unmet(unmet, "is not Programmed")
        return 1
    return await _compare(client, result, request)


async def _exists(client: Client, manifest: Manifest, namespace: str) -> bool:
    """Check for a Zone or ZoneClass. Neither is overwritten, because other objects can depend on its settings."""
    kind, metadata = manifest["kind"], manifest["metadata"]
    ref, flag = (ZONES, "--name") if kind == "Zone" else (ZONE_CLASSES, "--zone-class")
    try:
        existing = await client.get(ref, name=metadata["name"], namespace=metadata.get("namespace", namespace))
    except NotFound:
        return False
    if not _contains(existing["spec"], manifest["spec"]):
        raise CommandError(f"{kind} {metadata['name']} exists with other settings; update it or use another {flag}")
    return True


def _contains(actual: object, expected: object) -> bool:
    if isinstance(actual, dict) and isinstance(expected, dict):
        return all(_contains(actual.get(key), value) for key, value in expected.items())
    return actual == expected


async def _compare(client: Client, result: ZoneImport, request: VerifyRequest) -> int:
    zone = await client.get(ZONES, name=request.zone, namespace=request.namespace)
    if not request.servers and zone["spec"]["provider"]["name"] not in (HOSTED, EXTERNAL):
        # During a migration, the delegation still points to the previous provider.
        request = replace(request, servers=tuple(map(parse_server, zone["status"].get("nameServers", ()))))
    comparison = await verify_zone(client, request)
    rewritten = {
        (owner_fqdn(spec["name"], result.domain), spec["type"])
        for spec in (each["spec"] for each in result.record_sets)
        if spec.get("options", {}).get("proxied") or (spec["name"], spec["type"]) == (APEX, "CNAME")
    }
    notes = [f"{name} {kind} is not verified: the provider rewrites its answers" for name, kind in sorted(rewritten)]
    for warning in (*comparison.warnings, *notes):
        typer.echo(f"warning: {warning}", err=True)
    rows = [row for row in comparison.rows if (row.desired.owner, row.desired.type) not in rewritten]
    comparison = replace(comparison, rows=rows)
    for line in comparison.format_lines(differences=True):
        typer.echo(line)
    return comparison.exit_code
