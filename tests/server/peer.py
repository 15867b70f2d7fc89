"""Helpers that run NSD, Knot and BIND as reference servers."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

import dns.message
import dns.query

from tests.server.client import DnsClient
from tests.support.name_servers import ThirdPartyServer, wait_for


@contextmanager
def run_peer(peer: str, folder: Path, zones: Mapping[str, Path]) -> Iterator[DnsClient]:
    """Run a reference server. `zones` maps absolute zone names to master files."""
    server = ThirdPartyServer(peer, folder)
    with server.running(server.static_configuration(zones)):
        # Any response will do, because the server may have rejected the zone.
        query = dns.message.make_query(list(zones)[-1], "SOA", flags=0)
        wait_for(lambda: dns.query.udp(query, server.host, 0.2, server.port), server.process)
        yield DnsClient(server.host, server.port)
