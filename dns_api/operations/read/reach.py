"""Read what `controllers.api.exposed_zones` needs to find private zones on the name servers of public ones."""

from collections.abc import Collection, Sequence
from contextlib import aclosing, suppress
from typing import Final

from controllers.api.exposed_zones import ServedZone
from controllers.api.group import ZONE_CLASSES, ZONES
from controllers.api.zone import ReachableFrom
from controllers.api.zone_class import ZoneClass, parse_zone_class
from controllers.api.zone_tree import Servers
from dns_api.operations.read.objects import StoredZone, parse_each, servers_of
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import mentioning, named
from lib.kube.errors import Forbidden

# A Zone's status says whether the zone is public or private.
_PUBLIC: Final = mentioning([f'"{ReachableFrom.INTERNET.lower()}"'])
_PRIVATE: Final = mentioning([f'"{ReachableFrom.PRIVATE_NETWORK.lower()}"'])


async def read_neighbors(reader: Reader, written: Sequence[ServedZone]) -> list[ServedZone]:
    """Return enough of the stored Zones to tell which private Zones the `written` ones expose. Raises KubeError.

    One public Zone on each of their name servers is enough, so the cost usually does not grow with the installation.
    """
    public = {each.servers for each in written if each.servers.is_public}
    private = [each for each in written if each.servers.is_private and not each.servers.is_on_loopback]
    if not public and not private:
        return []
    keys = {each.key for each in written}
    wanted = public | {each.servers for each in private}
    zones = await _read_first_public_zone(reader)
    has_public = {servers_of(zone) for zone in zones if zone.key not in keys and servers_of(zone).is_public}
    if not wanted <= has_public:
        zones = await reader.list_zones(_PUBLIC)
    if private or not public <= has_public:
        # If the name servers have a public Zone already, a further one exposes nothing new.
        others = named(each.key.name for each in private) if public <= has_public else _PRIVATE
        zones = [*zones, *await reader.list_zones(others)]
    return await read_served_zones(reader, list({zone.key: zone for zone in zones}.values()), public)


async def _read_first_public_zone(reader: Reader) -> list[StoredZone]:
    """Return at most one Zone. It is a public one if the API server can search."""
    with suppress(Forbidden):
        async with aclosing(reader.client.list_pages(ZONES, search=tuple(_PUBLIC.search), limit=1)) as pages:
            return parse_each(StoredZone.parse, (await anext(pages)).items)
    return []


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
