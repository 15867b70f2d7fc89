"""Reading everything that an export of a zone needs."""

from collections.abc import Sequence

from controllers.api.group import HOSTED_ZONES, RECORD_SETS, ZONE_CLASSES, ZONES
from dns_api.operations.read.held import list_held_deletions
from dns_api.operations.read.published import is_secondary_or_catalog, read_pages
from dns_api.operations.read.reader import Reader, fetch_zone, get_optional
from lib.kube.client import Client
from lib.kube.objects import Manifest, ObjectKey, ResourceRef


async def gather(client: Client, name: str, namespace: str) -> list[Manifest]:
    """Fetch a Zone and its related objects. Raises NotFound if the Zone does not exist."""
    zone = await fetch_zone(client, ObjectKey(namespace, name))
    zone_class = await get_optional(client, ZONE_CLASSES, zone.class_key)
    hosted = await get_optional(client, HOSTED_ZONES, zone.place_key)
    reader = Reader(client, namespace)
    members = await reader.list_record_sets([zone.key], complete=True)
    members += await list_held_deletions(reader, [zone])
    found = [(ZONES, zone.manifest), (ZONE_CLASSES, zone_class), (HOSTED_ZONES, hosted)] + [
        (RECORD_SETS, each) for each in members
    ]
    if hosted is not None and is_secondary_or_catalog(zone):
        found += [(HOSTED_ZONES, page) for page in await read_pages(client, hosted)]
    return [{**manifest, **_type_meta(ref)} for ref, manifest in found if manifest is not None]


def missing_settings(gathered: Sequence[Manifest]) -> list[str]:
    kinds = {each["kind"] for each in gathered}
    is_missing = HOSTED_ZONES.kind in kinds and ZONE_CLASSES.kind not in kinds
    return ["the SOA settings and name server addresses, because you cannot read the ZoneClass"] if is_missing else []


def _type_meta(ref: ResourceRef) -> dict[str, str]:
    """Return apiVersion and kind, which list items may omit."""
    return {"apiVersion": ref.api_version, "kind": ref.kind}
