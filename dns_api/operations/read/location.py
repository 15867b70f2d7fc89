"""Where a zone's records are published, in words for a prompt."""

from typing import Final

from controllers.api.zone_class import ZoneClass
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.read.apex import is_hosted
from dns_api.operations.read.connection import RFC2136, RFC2136_IDENTITIES
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import get_optional
from dns_api.operations.read.views import server_group_of
from lib.base.text import format_list
from lib.kube.client import Client
from lib.kube.objects import Manifest, ObjectKey

MAX_LISTED_SERVERS: Final = 4
_TITLES: Final = {"route53": "Route 53", "cloudflare": "Cloudflare", "rfc2136": "your DNS server"}


def provider_of(zone: StoredZone) -> str:
    """Return the short name of a Zone's provider, such as `hosted`."""
    return str(zone.spec.provider.name).partition(".")[0]


async def read_server_identity(client: Client, zone_class: ZoneClass | None) -> Manifest | None:
    """Return the identity of an RFC 2136 class, or None if there is none that the user can read."""
    if zone_class is None or zone_class.spec.provider.name != RFC2136.name or zone_class.spec.identity_ref is None:
        return None

    key = ObjectKey(zone_class.meta.namespace, zone_class.spec.identity_ref.name)
    return await get_optional(client, RFC2136_IDENTITIES, key)


async def describe_location(client: Client, zone: StoredZone, zone_class: ZoneClass | None) -> str:
    """Return a phrase such as `the server 192.0.2.53 (ns1.example.com)`, as far as the user can find that out."""
    if is_hosted(zone):
        group = server_group_of(zone)
        place = f"the name servers of group {group}" if group else "the name servers of dns-api"
    elif identity := await read_server_identity(client, zone_class):
        place = f"the server {identity['spec']['server']}"
    else:
        place = _TITLES.get(provider_of(zone), f"the {provider_of(zone)} provider")
    # The NS record of a catalog is a placeholder (RFC 9432 section 4.1).
    servers = None if zone.spec.catalog else zone.status.name_servers
    return escape_line(f"{place} ({format_list(servers, MAX_LISTED_SERVERS)})" if servers else place)
