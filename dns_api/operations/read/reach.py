"""Read what `controllers.api.exposed_zones` needs to find private zones on the name servers of public ones."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from contextlib import suppress

from controllers.api.exposed_zones import ServedZone
from controllers.api.group import ZONE_CLASSES
from controllers.api.zone_class import ZoneClass, parse_zone_class
from controllers.api.zone_tree import Servers
from dns_api.operations.read.objects import StoredZone, parse_each, servers_of
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import named
from lib.kube.errors import Forbidden


async def read_served_zones(
    reader: Reader, zones: Sequence[StoredZone], also_public: Collection[Servers] = ()
) -> list[ServedZone]:
    """Return the Zones with their name servers. `also_public` are the servers that a change gives a public Zone.

    Only a ZoneClass shows whether name servers are on loopback, so this reads those of the Zones that may be exposed.
    Raises KubeError.
    """
    found = {zone.key: servers_of(zone) for zone in zones}
    public = {*also_public, *(servers for servers in found.values() if servers.is_public)}
    suspects = [zone for zone in zones if found[zone.key].is_private and found[zone.key] in public]
    classes: list[ZoneClass] = []
    if suspects:
        with suppress(Forbidden):
            listed = await reader.list_visible(ZONE_CLASSES, where=named(zone.class_key.name for zone in suspects))
            classes = parse_each(parse_zone_class, listed)
    by_key = {zone_class.key: zone_class for zone_class in classes}
    for zone in suspects:
        found[zone.key] = Servers.of_zone(zone, found[zone.key].group, by_key.get(zone.class_key))
    return [ServedZone(key, servers) for key, servers in found.items()]
