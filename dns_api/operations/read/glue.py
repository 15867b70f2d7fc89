"""The addresses that a hosted ZoneClass publishes for the name servers inside a zone.

A RecordSet with the same name and type replaces them, and they return when it is deleted. A plan that compared only
RecordSets would hide both changes.
"""

from collections.abc import Mapping
from ipaddress import ip_address

from controllers.api.group import ZONE_CLASSES
from controllers.api.zone_class import ZoneClass, parse_zone_class
from controllers.providers.hosted.config import PROVIDER_NAME as HOSTED
from controllers.providers.hosted.parameters import ZoneHeader, build_header, parse_parameters
from dns_api.operations.read.objects import StoredZone, parse_required
from dns_api.operations.read.store import Owner, Record
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn, relative_to
from lib.zonemodel.records import RecordType, decode_rrset

Glue = Mapping[tuple[str, str], Record]
"""Address records by relative name and type. Their `key` is that of the ZoneClass."""


async def read_zone_class(client: Client, zone: StoredZone) -> ZoneClass | None:
    """Return a Zone's class, or None if it is missing or the user cannot read it."""
    if not zone.is_readable:
        return None
    return await _read_class(client, zone.class_key)


async def read_standby_class(client: Client, zone: StoredZone) -> ZoneClass | None:
    """Return the class of a moving Zone's other place, or None if there is none that the user can read."""
    standby = zone.status.move.standby if zone.status.move is not None else None
    return await _read_class(client, standby.zone_class_ref.key) if standby is not None else None


async def _read_class(client: Client, key: ObjectKey) -> ZoneClass | None:
    try:
        return parse_required(parse_zone_class, await client.get(ZONE_CLASSES, **key._asdict()))
    except Forbidden, NotFound:
        return None


def retains_records(zone_class: ZoneClass | None) -> bool:
    """Return whether a class leaves the records of deleted RecordSets at the provider."""
    return zone_class is not None and (zone_class.spec.parameters or {}).get("recordDeletionPolicy") == "Retain"


async def read_glue(client: Client, zone: StoredZone) -> Glue:
    return glue_of(await read_zone_class(client, zone), zone.domain, str(zone.key))


def header_of(zone_class: ZoneClass | None, domain: Fqdn) -> ZoneHeader | None:
    """Return the SOA and name servers that a class gives a zone, or None unless it is a valid hosted class."""
    if zone_class is None or zone_class.spec.provider.name != HOSTED:
        return None
    parameters = parse_parameters(zone_class.spec.parameters)
    return None if isinstance(parameters, tuple) else build_header(parameters, domain)


def glue_of(zone_class: ZoneClass | None, domain: Fqdn, zone_key: str = "ZONE") -> Glue:
    header = header_of(zone_class, domain)
    return build_glue(header, zone_class.key, zone_key) if zone_class and header else {}


def build_glue(header: ZoneHeader, zone_class: ObjectKey, zone_key: str = "ZONE") -> Glue:
    """Return the name servers' address records. `zone_key` names the Zone in the advice for an edit of one."""
    owner = Owner(
        f"ZoneClass {zone_class}",
        "change the name servers in the zone's settings",
        is_source=True,
        cli_hint=f"change it with `dns-api zone set {zone_key} --add --name-server NAME=ADDRESS[,...]`",
    )
    glue: dict[tuple[str, str], Record] = {}
    for server in header.name_servers:
        name = relative_to(Fqdn(server.name), header.domain_name)
        if name is None:
            continue
        addresses = [ip_address(each) for each in server.addresses]
        for kind, version in ((RecordType.A, 4), (RecordType.AAAA, 6)):
            if rdatas := [each.packed for each in addresses if each.version == version]:
                spec = {"name": name, "type": kind, "ttl": header.soa.ttl, **decode_rrset(kind, rdatas)}
                glue[name, kind] = Record({"metadata": zone_class._asdict(), "spec": spec}, header.domain_name, owner)
    return glue
