"""The records that the name servers have for a hosted zone. A secondary or catalog zone has no others."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from controllers.api.group import HOSTED_ZONES
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.objects import StoredZone
from lib.base.ratelimit import map_concurrently
from lib.kube.client import Client
from lib.kube.errors import NotFound
from lib.kube.objects import Manifest
from lib.zonemodel.hosted_zone import HostedZoneSpec
from lib.zonemodel.name import to_wire
from lib.zonemodel.rrset import ZoneData
from lib.zonemodel.snapshot import Snapshot, SnapshotError, assemble, rrsets

_CONCURRENT_READS: Final = 8


def is_secondary_or_catalog(zone: StoredZone) -> bool:
    """Return whether a Zone is a secondary or catalog zone, whose records do not come from RecordSets."""
    return zone.spec.secondary is not None or bool(zone.spec.catalog)


def secondary_status(zone: StoredZone) -> dict[str, Any]:
    """Return a Zone's transfer state, which is empty unless a secondary zone is served or awaited."""
    return dict(zone.provider_data.get("secondary", {})) if zone.spec.provider.name == HOSTED_ZONES.group else {}


async def read_pages(client: Client, manifest: Manifest) -> list[Manifest]:
    """Return the pages of a HostedZone. Raises CommandError if a new version has replaced one."""

    async def read(ref: Manifest) -> Manifest:
        return await client.get(HOSTED_ZONES, namespace=manifest["metadata"]["namespace"], name=ref["name"])

    try:
        return await map_concurrently(read, manifest["spec"].get("pages", ()), _CONCURRENT_READS)
    except NotFound as error:
        raise CommandError(f"{manifest['spec']['domainName']} changed while it was being read; try again") from error


def assemble_zone(manifest: Mapping[str, Any], others: Sequence[Mapping[str, Any]]) -> ZoneData:
    """Return the records of a HostedZone whose pages are among `others`. Raises ValueError."""
    specs = {each["metadata"]["name"]: HostedZoneSpec.model_validate(each["spec"]) for each in others}
    pages = {name: spec.page for name, spec in specs.items() if spec.page is not None}
    snapshot = assemble(HostedZoneSpec.model_validate(manifest["spec"]), pages)
    if not isinstance(snapshot, Snapshot):
        raise SnapshotError(f"the page {snapshot.names[0]} is missing")
    return ZoneData(to_wire(snapshot.domain_name), tuple(rrsets(snapshot)))


async def read_published_zone(client: Client, zone: StoredZone) -> ZoneData:
    """Return the published records of a Zone. Raises CommandError or KubeError."""
    domain = zone.domain
    try:
        manifest = await client.get(HOSTED_ZONES, **zone.place_key._asdict())
    except NotFound as error:
        raise CommandError(f"{domain} is not published yet; see `dns-api zone show {zone.key}`") from error
    try:
        return assemble_zone(manifest, await read_pages(client, manifest))
    except ValueError as error:
        raise CommandError(f"the published copy of {domain} is damaged: {error}") from error
