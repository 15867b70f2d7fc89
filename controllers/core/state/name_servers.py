"""Find the name servers whose names are inside their own zone, so that tenants cannot publish records for them.

Suppose that example.com is served by ns1.example.com. The provider generates the addresses of `ns1`, so no RecordSet
exists for that name, and the name looks unused. If `shop` could publish `ns1 A`, then `shop` could redirect the whole
zone. So these names are reserved for the Zone's namespace.
"""

from collections.abc import Collection, Iterator, Mapping

from controllers.api.zone import Zone
from controllers.api.zone_class import ZoneClass
from lib.zonemodel.name import APEX, Fqdn, ancestors, relative_to
from lib.zonemodel.records import RecordType


def name_server_names(zone: Zone, zone_class: ZoneClass | None) -> tuple[str, ...]:
    """Return the sorted relative names of the name servers inside a zone, such as `ns1` for ns1.example.com."""
    # The Zone's status lists the name servers, whatever the provider. But the status of a new Zone is still empty when
    # the first RecordSets are admitted, so also read the name servers from the ZoneClass.
    servers = {*zone.status.name_servers, *_declared_servers(zone_class)}
    names = (relative_to(Fqdn(server), Fqdn(zone.spec.domain_name)) for server in servers)
    return tuple(sorted(name for name in names if name is not None))


def _declared_servers(zone_class: ZoneClass | None) -> Iterator[str]:
    """Yield the names in `spec.parameters.nameServers` of a ZoneClass.

    Each Provider defines its own parameters, so the field can be missing or have a different shape. It is then skipped.
    """
    parameters = zone_class.spec.parameters if zone_class is not None else None
    servers = (parameters or {}).get("nameServers")
    for server in servers if isinstance(servers, list) else ():
        if isinstance(server, Mapping) and isinstance(server.get("name"), str):
            yield server["name"]


def find_name_server(servers: Collection[str], name: str, record_type: str, hostnames: Collection[str]) -> str | None:
    """Return the name server that a record set with this name and type would change or hide, or None.

    `servers` are relative names, such as `ns1.infra`. That server is affected by any record set at `ns1.infra`, and by
    an NS or DNAME record at `infra`. The server is also affected if it is among `hostnames`, which are the hostnames
    whose traffic or certificates the record set controls.
    """
    redirects_subtree = record_type in (RecordType.NS, RecordType.DNAME)
    for server in servers:
        if server in hostnames:
            return server
        # If the name server is named like the zone itself, other records at the apex, such as MX, stay allowed.
        if name == server and server != APEX:
            return server
        if redirects_subtree and name in (*ancestors(server), APEX):
            return server
    return None
