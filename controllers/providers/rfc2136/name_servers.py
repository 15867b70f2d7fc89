"""Checks that a zone's name servers answer with the records that its primary has."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from ipaddress import ip_address
from typing import Final

import dns.exception
import dns.flags
import dns.message

from controllers.probe.address import Address, ServerName, parse_server
from controllers.probe.answer import Question
from controllers.probe.client import BoundedDnsClient, DnsClient
from controllers.providers.rfc2136.client import resolve
from controllers.providers.rfc2136.codec import read_rrsets
from controllers.providers.rfc2136.contract import MAX_NAME_SERVERS
from controllers.providers.shared.lifecycle.model import Item, Listing
from controllers.providers.shared.lifecycle.rrset import RRset
from kube.objects import ObjectKey
from zonemodel import rdtype
from zonemodel.name import Fqdn
from zonemodel.records import RecordType

QUERY_TIMEOUT_S: Final = 2.0
BUDGET_S: Final = 10.0
"""The longest that one check delays the zone's changes. Records that it does not reach wait for the next."""
MAX_ADDRESSES: Final = 4


@dataclass(frozen=True, slots=True)
class NameServer:
    """A server, with the addresses at which it responds."""

    name: str
    addresses: Sequence[Address]


def apex_name_servers(listing: Listing, domain: str) -> tuple[str, ...]:
    """Return the targets of the zone's NS records."""
    rdatas = [rdata for each in _rrsets(listing, domain) if each.type is RecordType.NS for rdata in each.values]
    return tuple(sorted(map(RecordType.NS.model.from_rdata, rdatas)))[:MAX_NAME_SERVERS]


async def find_unserved(
    network: DnsClient, configured: Sequence[str], listing: Listing, domain: str, items: Sequence[Item]
) -> dict[ObjectKey, str]:
    """Return a message for each item that some server does not answer with. `configured` replaces the NS records."""
    client = BoundedDnsClient(network, budget_s=BUDGET_S)
    names = [parse_server(each) for each in configured]
    names = names or [ServerName(Fqdn(each)) for each in apex_name_servers(listing, domain)]
    servers = await asyncio.gather(*(_find_server(client, each, listing, domain) for each in names))
    if silent := [server.name for server in servers if not server.addresses]:
        message = (
            f"The primary has the records, but name server {silent[0]} cannot be reached. "
            "To wait for other servers, set spec.parameters.nameServers in the ZoneClass."
        )
        return {item.key: message for item in items}
    lagging = await asyncio.gather(*(_find_lagging(client, servers, item.desired) for item in items))
    return {
        item.key: f"The primary has the records, but name server {name} does not answer with them yet."
        for item, name in zip(items, lagging, strict=True)
        if name is not None
    }


async def _find_server(client: DnsClient, name: Address | ServerName, listing: Listing, domain: str) -> NameServer:
    """Keep the addresses that respond, so that a dead one costs one timeout instead of one per record."""
    # The zone's own address records come first, because the system resolver may not know an internal zone.
    addresses = (_listed_addresses(listing, name) or await resolve(name))[:MAX_ADDRESSES]
    question = Question(domain, rdtype.SOA)
    replies = await asyncio.gather(*(client.query(each, question, QUERY_TIMEOUT_S) for each in addresses))
    responding = [
        each for each, reply in zip(addresses, replies, strict=True) if isinstance(reply, dns.message.Message)
    ]
    return NameServer(str(name), responding)


def _listed_addresses(listing: Listing, server: Address | ServerName) -> list[Address]:
    if isinstance(server, Address) or server.port is not None:
        return []
    rrsets = [each for each in _rrsets(listing, server.name) if each.type in (RecordType.A, RecordType.AAAA)]
    return [Address(str(ip_address(rdata))) for each in rrsets for rdata in each.rdatas]


def _rrsets(listing: Listing, name: str) -> list[RRset]:
    return [record for record in listing.at_name(name) if isinstance(record, RRset)]


async def _find_lagging(client: DnsClient, servers: Sequence[NameServer], desired: RRset) -> str | None:
    question = Question(desired.name, desired.type.code)
    for server in servers:
        for address in server.addresses:
            reply = await client.query(address, question, QUERY_TIMEOUT_S)
            if not isinstance(reply, dns.message.Message) or not is_served(reply, desired):
                return server.name
    return None


def is_served(reply: dns.message.Message, desired: RRset) -> bool:
    """Return whether a response has the record set: in an authoritative answer or, for NS and glue, in a referral."""
    section = reply.answer if reply.flags & dns.flags.AA else [*reply.authority, *reply.additional]
    try:
        served = [each for each in read_rrsets(reply, section) if each.name_and_type == desired.name_and_type]
    except dns.exception.DNSException:
        return False
    return any(each.ttl_s == desired.ttl_s and each.values == desired.values for each in served)
