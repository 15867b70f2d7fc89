"""DNS queries that confirm the effect of a command."""

import dns.message
import dns.query

from tests.dns_api.cli.command import TIMEOUT_S
from tests.product.product import Up


def resolve(up: Up, name: str, kind: str) -> list[str]:
    reply = dns.query.tcp(dns.message.make_query(name, kind), up.dns.host, TIMEOUT_S, up.dns.port)
    return sorted(f"{rrset.ttl} {each}" for rrset in reply.answer for each in rrset)
