"""Comparing the answers of an imported zone's name servers with its records."""

from dataclasses import replace

from controllers.api.server_group import is_private
from controllers.probe.address import parse_server
from dns_api.operations.diagnose.comparison import Comparison
from dns_api.operations.diagnose.verify import VerifyRequest, relies_on_delegation, verify_zone
from dns_api.operations.diagnose.zone_servers import list_ready_servers
from dns_api.operations.imports.apply import ProposedImport
from dns_api.operations.output.notices import warn
from dns_api.operations.output.progress import ProgressCallback
from dns_api.operations.read.apex import is_hosted
from dns_api.operations.read.reader import Reader, fetch_zone
from dns_api.operations.read.zone_access import find_cloud_access
from dns_api.operations.zones.connection import uses_own_server
from lib.kube.client import Client
from lib.kube.errors import Forbidden


async def verify_import(
    client: Client, imported: ProposedImport, request: VerifyRequest, on_progress: ProgressCallback
) -> Comparison | None:
    """Compare a sample of an imported zone's answers with its records. Returns None if its servers cannot be found."""
    if not imported.zone.is_readable:  # A team cannot find the name servers of a shared Zone.
        return None
    key = imported.zone.key
    zone = await fetch_zone(client, key)
    request = replace(request, zone=key.name)
    if not request.servers and is_private(zone.provider_data):
        warn("the records are live, but their answers were not compared, because a private zone has no name servers")
        return None
    if not request.servers and is_hosted(zone):
        try:
            await list_ready_servers(client, request.system_namespace)
        except Forbidden:  # The delegation may still point to the previous provider.
            warn("the records are live, but their answers were not compared, because you cannot list the name servers")
            return None
    uses_cloud_servers = not request.servers and find_cloud_access(zone.spec.provider.name) is not None
    if not request.servers and not uses_own_server(zone) and relies_on_delegation(zone.spec.provider.name):
        # During a migration, the delegation still points to the previous provider.
        request = replace(request, servers=tuple(map(parse_server, zone.status.name_servers)))
    written = frozenset(each.record.key for each in imported.proposal.changes)
    request = replace(request, is_import=True, written=written)
    comparison = await verify_zone(Reader(client, request.namespace), request, on_progress)
    if not uses_cloud_servers or any(each.addresses for each in comparison.round.servers):
        return comparison
    # The provider's API has confirmed the records. A machine behind an HTTP proxy often cannot resolve outside names.
    warn("the records are live, but their answers were not compared, because the name servers' addresses are unknown")
    return None
