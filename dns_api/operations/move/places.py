"""The two places of a moving zone, each in the form of a Zone that is only there."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from controllers.api.group import ZONE_UNITS
from controllers.api.move import Place, place_name
from controllers.api.server_group import SERVER_GROUP_FIELD, group_of_class
from controllers.api.zone_class import ZoneClass
from dns_api.operations.read.glue import read_zone_class
from dns_api.operations.read.location import describe_location
from dns_api.operations.read.objects import StoredZone
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound


@dataclass(frozen=True, slots=True)
class Side:
    """A zone at one place. `zone` is for reading only, and `zone_class` is None if the user cannot read it."""

    zone: StoredZone
    zone_class: ZoneClass | None
    location: str

    @property
    def name_servers(self) -> set[str]:
        return set(self.zone.status.name_servers)

    @property
    def parameters(self) -> Mapping[str, Any]:
        return (self.zone_class.spec.parameters if self.zone_class else None) or {}


async def read_active(client: Client, zone: StoredZone) -> Side:
    zone_class = await read_zone_class(client, zone)
    return Side(zone, zone_class, await describe_location(client, zone, zone_class))


async def read_standby(client: Client, zone: StoredZone) -> Side | None:
    """Return the destination before the switch and the old place after it, or None if the zone has one place."""
    standby = zone.status.move.standby if zone.status.move else None
    places = {each.zone_class_ref.resolve_key(zone.meta.namespace): each for each in zone.spec.places}
    if standby is None or standby.zone_class_ref.key not in places:
        return None
    data = {}
    with suppress(Forbidden, NotFound):
        name = place_name(zone.meta.name, standby.place)
        unit = await client.get(ZONE_UNITS, namespace=zone.meta.namespace, name=name)
        data = unit.get("status", {}).get("zone", {}).get("provider", {}).get("data", {})
    return await read_active(client, _at(zone, places[standby.zone_class_ref.key], standby.name_servers, data))


async def read_future(client: Client, zone: StoredZone, place: Place, new_class: ZoneClass | None) -> Side:
    """Return a place that does not have the zone yet."""
    zone_class = new_class or await read_zone_class(client, _at(zone, place, (), {}))
    future = _at(zone, place, (), {SERVER_GROUP_FIELD: group_of_class(zone_class)})
    return Side(future, zone_class, await describe_location(client, future, zone_class))


def _at(zone: StoredZone, place: Place, name_servers: Sequence[str], data: Mapping[str, Any]) -> StoredZone:
    spec = zone.spec.at(place).dump() | {"moves": None}
    status = {"nameServers": name_servers, "provider": {"name": place.provider.name, "data": data}}
    return StoredZone.parse(zone.manifest | {"spec": spec, "status": status})
