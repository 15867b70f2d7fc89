"""Collecting, storing and loading the objects of an installation."""

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple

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
from controllers.api.sync_state import SYNC_STATES
from controllers.api.update_key import UNDO_ANNOTATION, UPDATE_KEYS
from controllers.api.zone_history import ZONE_HISTORIES
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.notices import warn
from dns_api.operations.read.store import dnssec_status
from dns_api.standalone.tokens import Token, parse_secret
from lib.base.files import read_text
from lib.kube.client import Client
from lib.kube.discovery import list_in_any_version
from lib.kube.errors import Forbidden, NotFound, ResourceNotServed
from lib.kube.objects import Manifest, ObjectKey, ResourceRef

type Objects = dict[ResourceRef, dict[ObjectKey, Manifest]]

MAX_BACKUP_BYTES: Final = 2**30
FORMAT: Final = "dns-api-backup/1"
# Defined here so that the command works without the extras that the controllers need.
GATEWAYS: Final = ResourceRef("gateway.networking.k8s.io", "v1", "gateways", "Gateway")
HTTP_ROUTES: Final = ResourceRef(GATEWAYS.group, "v1", "httproutes", "HTTPRoute")
ISTIO_GATEWAYS: Final = ResourceRef("networking.istio.io", "v1", "gateways", "Gateway")
IDENTITIES: Final = tuple(IDENTITY_SECRET_REFS)
SOURCES: Final = (
    SERVICES,
    GATEWAYS,
    ResourceRef(GATEWAYS.group, "v1", "listenersets", "ListenerSet"),
    HTTP_ROUTES,
    ResourceRef(GATEWAYS.group, "v1", "grpcroutes", "GRPCRoute"),
    ResourceRef(GATEWAYS.group, "v1", "tlsroutes", "TLSRoute"),
    ResourceRef(GATEWAYS.group, "v1", "tcproutes", "TCPRoute"),
    ResourceRef(GATEWAYS.group, "v1", "udproutes", "UDPRoute"),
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
    SYNC_STATES,
)
"""In restore order. RecordSets precede Zones because admission is stricter once the Zone exists."""


class HeldDomain(NamedTuple):
    """A domain, and the Zone that holds it."""

    zone: ObjectKey
    domain: str


@dataclass(frozen=True, slots=True)
class Backup:
    """The content of a backup file.

    Attributes:
        joined_servers: The name, group and address of each name server with a credential.
        zone: The only zone in the backup, if it was made for the deletion of that zone.
        neighbors: The other Zones at, above or below the domain of that `zone`, which its `objects` do not show.
        tokens: The tokens of `dns-api up`, without their digests. None if the backup does not list them.
        absent: The RecordSets of that `zone` that had an item but did not exist. Other missing ones were unreadable.
    """

    objects: Objects
    joined_servers: Sequence[Mapping[str, str]] = ()
    zone: ObjectKey | None = None
    neighbors: Sequence[HeldDomain] = ()
    tokens: Sequence[Token] | None = None
    absent: Sequence[ObjectKey] = ()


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


def encode_backup(backup: Backup) -> bytes:
    """Return the content of the file. Raises CommandError if `load_backup` would refuse it."""
    content = orjson.dumps(
        {
            "format": FORMAT,
            "objects": {_section(ref): list(found.values()) for ref, found in backup.objects.items()},
            "joinedServers": list(backup.joined_servers),
            "zone": backup.zone._asdict() if backup.zone else None,
            "neighbors": [{"zone": each.zone._asdict(), "domain": each.domain} for each in backup.neighbors],
            "tokens": None if backup.tokens is None else [each.to_secret() for each in backup.tokens],
            "absent": [each._asdict() for each in backup.absent],
        }
    )
    if len(content) > MAX_BACKUP_BYTES:
        problem = f"the backup would be larger than the {MAX_BACKUP_BYTES // 2**20} MiB that a restore reads"
        raise CommandError(problem, "back up etcd or the data directory instead")
    return content


def _section(ref: ResourceRef) -> str:
    return "IstioGateway" if ref == ISTIO_GATEWAYS else ref.kind


async def _read_dnssec_keys(client: Client, zones: Iterable[Manifest]) -> dict[ObjectKey, Manifest]:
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
                objects[ref] |= {ObjectKey.parse(obj): obj for obj in await list_in_any_version(client, ref)}
        except ResourceNotServed:
            if ref.group == GROUP and ref != SYNC_STATES:  # The backup before an upgrade meets the CRDs of 0.3.0.
                raise
    return objects


def load_backup(file: Path) -> Backup:
    """Read a backup. Raises CommandError if it is truncated or has another format, and OSError if it is unreadable."""
    try:
        return _parse_backup(orjson.loads(read_text(file, MAX_BACKUP_BYTES)))
    except (ValueError, LookupError, TypeError) as error:
        raise CommandError(f"{file} is not a valid backup ({error}); use a file from `dns-api backup`") from error


def _parse_backup(content: Manifest) -> Backup:
    if content["format"] != FORMAT:
        raise ValueError(f"the format is {content['format']}, but this release reads {FORMAT}")
    # A kind that was added after the backup has no objects in it.
    saved = {_section(ref): [] for ref in (*IDENTITIES, *SOURCES, SYNC_STATES)} | content["objects"]
    objects = {ref: {ObjectKey.parse(obj): obj for obj in saved[_section(ref)]} for ref in RESOURCES}
    servers = [{name: str(each[name]) for name in ("name", "group", "address")} for each in content["joinedServers"]]
    zone = ObjectKey(**content["zone"]) if content.get("zone") else None
    neighbors = [HeldDomain(ObjectKey(**each["zone"]), each["domain"]) for each in content.get("neighbors", ())]
    tokens = None if content.get("tokens") is None else list(filter(None, map(parse_secret, content["tokens"])))
    absent = [ObjectKey(**each) for each in content.get("absent", ())]
    return Backup(objects, servers, zone, neighbors, tokens, absent)


def _has_dns_annotation(service: Manifest) -> bool:
    return any(
        name.startswith((ENDPOINT_GROUP, "external-dns.")) for name in service["metadata"].get("annotations", ())
    )
