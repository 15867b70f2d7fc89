"""Collecting, storing and loading the objects of an installation."""

from __future__ import annotations

import asyncio
import os
import tempfile
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import orjson

from controllers.api.endpoint_group import ENDPOINT_GROUP, ENDPOINT_PROVIDER_CAPABILITIES, ENDPOINT_RECORD_SETS
from controllers.api.group import (
    DNSSEC_LABEL,
    DNSSEC_NAMESPACE,
    GROUP,
    HOSTED_ZONES,
    NAMESPACES,
    PROVIDERS,
    RECORD_SETS,
    SECRETS,
    SERVICES,
    ZONE_CLASSES,
    ZONE_UNITS,
    ZONES,
)
from controllers.api.identities import IDENTITY_SECRET_REFS
from controllers.api.record_withdrawal import RECORD_WITHDRAWAL_WAIVERS, RECORD_WITHDRAWALS
from controllers.api.update_key import UNDO_ANNOTATION, UPDATE_KEYS
from controllers.api.zone_history import ZONE_HISTORIES
from kube.client import Client
from kube.errors import Forbidden, NotFound, ResourceNotServed
from kube.objects import ObjectKey, ResourceRef
from operations.output.errors import CommandError
from operations.output.notices import warn
from operations.read.store import dnssec_status

Object = dict[str, Any]
Objects = dict[ResourceRef, dict[ObjectKey, Object]]

FORMAT: Final = "dns-api-backup/1"
# Defined here so that the command works without the extras that the controllers need.
GATEWAYS: Final = ResourceRef("gateway.networking.k8s.io", "v1", "gateways", "Gateway")
HTTP_ROUTES: Final = ResourceRef(GATEWAYS.group, "v1", "httproutes", "HTTPRoute")
ISTIO_GATEWAYS: Final = ResourceRef("networking.istio.io", "v1", "gateways", "Gateway")
IDENTITIES: Final = tuple(IDENTITY_SECRET_REFS)
SOURCES: Final = (
    SERVICES,
    GATEWAYS,
    HTTP_ROUTES,
    ResourceRef(GATEWAYS.group, "v1", "grpcroutes", "GRPCRoute"),
    ResourceRef(GATEWAYS.group, "v1", "tlsroutes", "TLSRoute"),
    ResourceRef("networking.k8s.io", "v1", "ingresses", "Ingress"),
    ResourceRef("externaldns.k8s.io", "v1alpha1", "dnsendpoints", "DNSEndpoint"),
    ResourceRef("traefik.io", "v1alpha1", "ingressroutes", "IngressRoute"),
    ResourceRef("traefik.io", "v1alpha1", "ingressroutetcps", "IngressRouteTCP"),
    ResourceRef("traefik.io", "v1alpha1", "ingressrouteudps", "IngressRouteUDP"),
    ISTIO_GATEWAYS,
    ResourceRef("networking.istio.io", "v1", "virtualservices", "VirtualService"),
)
RESOURCES: Final = (
    NAMESPACES,
    UPDATE_KEYS,
    SECRETS,
    PROVIDERS,
    ENDPOINT_PROVIDER_CAPABILITIES,
    *IDENTITIES,
    ZONE_CLASSES,
    *SOURCES,
    ENDPOINT_RECORD_SETS,
    RECORD_SETS,
    ZONES,
    ZONE_HISTORIES,
    ZONE_UNITS,
    HOSTED_ZONES,
    RECORD_WITHDRAWALS,
    RECORD_WITHDRAWAL_WAIVERS,
)
"""In restore order. RecordSets precede Zones because admission is stricter once the Zone exists."""


def referenced_secrets(objects: Objects) -> list[ObjectKey]:
    """Return the Secrets that identities, update keys and secondary zones refer to."""
    paths = {ref: path for ref, path in IDENTITY_SECRET_REFS.items() if path}
    paths[UPDATE_KEYS] = ["secretRef"]
    paths[ZONES] = ["secondary", "tsigSecretRef"]
    secrets = []
    for ref, path in paths.items():
        for key, obj in objects[ref].items():
            reference = obj["spec"]
            for field in path:
                reference = reference.get(field, {})
            if name := reference.get("name"):
                secrets.append(ObjectKey(key.namespace, name))
    return secrets


async def collect_backup(client: Client) -> Objects:
    """Read everything that a restore needs, including Secrets. Raises KubeError."""
    # Claims are read again so that a ZoneUnit never refers to one that was created while the backup ran.
    for _ in range(10):
        objects = await read_objects(client, (*RESOURCES, RECORD_SETS, ZONES))
        if not any(UNDO_ANNOTATION in obj["metadata"].get("annotations", ()) for obj in objects[RECORD_SETS].values()):
            break
        await asyncio.sleep(0.5)
    else:
        warn("the backup contains an unfinished dynamic update; check the update gateway")
    objects[SERVICES] = {key: obj for key, obj in objects[SERVICES].items() if _has_dns_annotation(obj)}
    for key in referenced_secrets(objects):
        with suppress(NotFound):
            objects[SECRETS][key] = await client.get(SECRETS, namespace=key.namespace, name=key.name)
    objects[SECRETS] |= await _read_dnssec_keys(client, objects[ZONES].values())
    used = {key.namespace for found in objects.values() for key in found}
    objects[NAMESPACES] = {key: obj for key, obj in objects[NAMESPACES].items() if key.name in used}
    return objects


def encode_backup(objects: Objects, joined_servers: Sequence[Mapping[str, str]] = ()) -> bytes:
    """Return the file's content. `joined_servers` has the name, group and address of each server with a credential."""
    content = {_section(ref): list(found.values()) for ref, found in objects.items()}
    return orjson.dumps({"format": FORMAT, "objects": content, "joinedServers": list(joined_servers)})


def _section(ref: ResourceRef) -> str:
    return "IstioGateway" if ref == ISTIO_GATEWAYS else ref.kind


async def _read_dnssec_keys(client: Client, zones: Iterable[Object]) -> dict[ObjectKey, Object]:
    """List the key Secrets, including imported ones and those of deleted Zones."""
    required = {
        ObjectKey(*each["secret"].split("/"))
        for each in map(dnssec_status, zones)
        if each.get("keys") and "/" in each["secret"]
    }
    found = {}
    for namespace in sorted({key.namespace for key in required}) or [DNSSEC_NAMESPACE]:
        with suppress(*(() if required else (Forbidden,))):
            for secret in (await client.list(SECRETS, namespace=namespace, label_selector=DNSSEC_LABEL)).items:
                found[ObjectKey.parse(secret)] = secret
    for key in sorted(required - found.keys()):
        warn(f"the DNSSEC keys in Secret {key} are missing; keep your earlier backups")
    return found


async def read_objects(client: Client, refs: Iterable[ResourceRef] = RESOURCES) -> Objects:
    """List the resources in all namespaces, except Secrets. Optional resources that are not installed are empty."""
    objects: Objects = {ref: {} for ref in RESOURCES}
    for ref in refs:
        try:
            if ref != SECRETS:
                objects[ref] |= {ObjectKey.parse(obj): obj for obj in (await client.list(ref)).items}
        except ResourceNotServed:
            if ref.group == GROUP:
                raise
    return objects


def load_backup(file: Path) -> Objects:
    """Read a backup. Raises CommandError if it is truncated, too old or has another format."""
    try:
        content = orjson.loads(file.read_bytes())
        if content["format"] != FORMAT:
            raise ValueError(f"the format is {content['format']}, but this release reads {FORMAT}")
        if "joinedServers" not in content:  # Development versions used the same format name, but lack this key.
            raise CommandError(
                f"{file} was written by a development version, which this release cannot read; restore it with that "
                "version, run `dns-api zone export` there, and import the zones"
            )
        # A provider or source that was added after the backup has no objects in it.
        saved = {_section(ref): [] for ref in (*IDENTITIES, *SOURCES)} | content["objects"]
        return {ref: {ObjectKey.parse(obj): obj for obj in saved[_section(ref)]} for ref in RESOURCES}
    except (ValueError, LookupError, TypeError) as error:
        raise _invalid_backup(file, error) from error


def load_joined_servers(file: Path) -> list[dict[str, str]]:
    """Read the `joined_servers` of a file that `load_backup` has accepted. Raises CommandError."""
    try:
        saved = orjson.loads(file.read_bytes())["joinedServers"]
        return [{field: str(each[field]) for field in ("name", "group", "address")} for each in saved]
    except (ValueError, LookupError, TypeError) as error:
        raise _invalid_backup(file, error) from error


def _invalid_backup(file: Path, error: Exception) -> CommandError:
    return CommandError(f"{file} is not a valid backup ({error}); use a file from `dns-api backup`")


def _has_dns_annotation(service: Object) -> bool:
    return any(
        name.startswith((ENDPOINT_GROUP, "external-dns.")) for name in service["metadata"].get("annotations", ())
    )


def write_private(file: Path, content: bytes) -> None:
    """Replace the file atomically, so that a failed backup keeps the previous one. mkstemp uses mode 600."""
    descriptor, name = tempfile.mkstemp(dir=file.parent, prefix=f".{file.name}.")
    try:
        with os.fdopen(descriptor, "wb") as output:
            output.write(content)
            output.flush()
            os.fsync(descriptor)
        Path(name).replace(file)
    finally:
        Path(name).unlink(missing_ok=True)
