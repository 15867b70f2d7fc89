"""Finds a zone's name servers, and checks that they answer with the records that its primary has."""

import asyncio
import struct
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from ipaddress import ip_address
from typing import Final

import dns.exception
import dns.flags
import dns.message
import dns.name
import dns.rdatatype
import dns.tsig

from controllers.api.delegation import DELETE_DS, MAX_CDS_RECORDS, MAX_GLUE_RECORDS
from controllers.probe.address import Address, ServerName
from controllers.probe.answer import MALFORMED, TIMED_OUT, Answer, Question
from controllers.probe.client import BoundedDnsClient, DnsClient
from controllers.providers.rfc2136.client import resolve
from controllers.providers.rfc2136.codec import read_rrsets
from controllers.providers.rfc2136.contract import MAX_NAME_SERVERS
from controllers.providers.shared.lifecycle.model import Item, Listing
from controllers.providers.shared.lifecycle.rrset import RRset
from lib.base import system
from lib.kube.objects import ObjectKey
from lib.zonemodel import rdtype
from lib.zonemodel.occlusion import Occlusion
from lib.zonemodel.protocol.client import Client, PrimaryError
from lib.zonemodel.protocol.parser import parse_response
from lib.zonemodel.protocol.tsig import TsigKey
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.address import format_address

QUERY_TIMEOUT_S: Final = 2.0
BUDGET_S: Final = 10.0
"""The longest that one check delays the zone's changes. Records that it does not reach wait for the next."""
MAX_ADDRESSES: Final = 4
_DS_HEADER: Final = struct.Struct("!HBB")
_MAX_DIGEST_OCTETS: Final = 64
MAX_SIGNED_QUERIES: Final = 4
"""How many run at once. Each has a TCP connection of its own."""


@dataclass(frozen=True, slots=True)
class NameServer:
    """A server, with the addresses at which it responds and the clients to try for each. `name` is for messages."""

    name: str
    clients: Mapping[Address, Sequence[DnsClient]]


class SignedDnsClient:
    """A DnsClient for one check that signs its queries, so that a server selects the view that the key updates.

    An address that does not accept the key, as most secondaries do not, is not asked again.
    """

    def __init__(self, key: dns.tsig.Key) -> None:
        self._key = TsigKey.from_dnspython(key)
        self._unusable: set[Address] = set()

    async def query(
        self, server: Address, question: Question, timeout_s: float, *, recursion: bool = False
    ) -> dns.message.Message | Answer:
        if server in self._unusable:
            return TIMED_OUT
        request = dns.message.make_query(f"{question.name}.", dns.rdatatype.RdataType.make(question.type), flags=0)
        try:
            async with asyncio.timeout(timeout_s):
                reply = await Client(server.host, server.port, self._key, system).exchange(request.to_wire())
        except PrimaryError, TimeoutError:
            reply = None
        if reply is None or reply.tsig_offset is None:
            self._unusable.add(server)
            return TIMED_OUT
        try:
            # The client has verified the signature.
            return await asyncio.to_thread(parse_response, reply.packet)
        except dns.exception.DNSException:
            return MALFORMED


def apex_name_servers(listing: Listing, domain: str) -> tuple[str, ...]:
    """Return the targets of the zone's NS records."""
    rdatas = [rdata for each in _rrsets(listing, domain) if each.type is RecordType.NS for rdata in each.values]
    return tuple(sorted(map(RecordType.NS.model.from_rdata, rdatas)))[:MAX_NAME_SERVERS]


def apex_glue(listing: Listing, domain: str) -> list[str]:
    """Return `NAME ADDRESS` for each address that the zone has for its own name servers."""
    found = []
    for name in apex_name_servers(listing, domain):
        addresses = (each for each in _rrsets(listing, name) if each.type in (RecordType.A, RecordType.AAAA))
        found += [f"{name} {format_address(rdata)}" for each in addresses for rdata in each.values]
    return sorted(found)[:MAX_GLUE_RECORDS]


def apex_cds(listing: Listing, domain: str) -> list[str]:
    """Return the CDS records with which a server that signs the zone asks for DS records (RFC 7344).

    A set that is malformed counts as absent, so that the parent keeps what it has.
    """
    rdatas = [
        rdata for each in _rrsets(listing, domain) if each.type.code == dns.rdatatype.CDS for rdata in each.values
    ]
    is_valid = all(0 < len(rdata) - _DS_HEADER.size <= _MAX_DIGEST_OCTETS for rdata in rdatas)
    if not is_valid or len(rdatas) > MAX_CDS_RECORDS:
        return []
    records = []
    for rdata in rdatas:
        tag, algorithm, digest_type = _DS_HEADER.unpack_from(rdata)
        digest = rdata[_DS_HEADER.size :].hex().upper()
        records.append(f"{tag} {algorithm} {digest_type} {digest}" if algorithm else DELETE_DS)
    return sorted(records)


async def find_unserved(
    network: DnsClient,
    hosts: Mapping[str, Address | ServerName],
    listing: Listing,
    domain: str,
    items: Sequence[Item],
    key: dns.tsig.Key | None = None,
) -> dict[ObjectKey, str]:
    """Return a message for each item that some server does not answer with. `hosts` has the servers by their description.

    A server that lacks the records is asked again with `key`, which may select another view.
    """
    # No query shows a hidden record set. The deletion of a child zone waits for such records, so they must not wait for it.
    occlusion = _index_delegations(listing, domain)
    items = [item for item in items if occlusion.is_shown_by_query(item.desired.name, item.desired.type)]
    clients = [BoundedDnsClient(network, budget_s=BUDGET_S)]
    if key is not None:
        clients.append(BoundedDnsClient(SignedDnsClient(key), MAX_SIGNED_QUERIES, BUDGET_S))
    servers = await asyncio.gather(
        *(_find_server(clients, name, host, listing, domain) for name, host in hosts.items())
    )
    if silent := [server.name for server in servers if not server.clients]:
        message = (
            f"The zone has the records, but {silent[0]} does not respond to queries. "
            "To wait for other servers, set spec.parameters.nameServers in the ZoneClass."
        )
        return {item.key: message for item in items}
    lagging = await asyncio.gather(
        *(_find_lagging(servers, item.desired, _find_cut(occlusion, item.desired)) for item in items)
    )
    return {
        item.key: f"The zone has the records, but {name} does not answer with them yet."
        for item, name in zip(items, lagging, strict=True)
        if name is not None
    }


async def _find_server(
    clients: Sequence[DnsClient], name: str, host: Address | ServerName, listing: Listing, domain: str
) -> NameServer:
    """Keep the addresses that respond, so that a dead one costs one timeout instead of one per record."""
    # The zone's own address records come first, because the system resolver may not know an internal zone.
    addresses = (_listed_addresses(listing, host) or await resolve(host))[:MAX_ADDRESSES]
    usable = await asyncio.gather(*(_skip_unanswered(clients, each, domain) for each in addresses))
    return NameServer(name, {address: each for address, each in zip(addresses, usable, strict=True) if each})


async def _skip_unanswered(clients: Sequence[DnsClient], address: Address, domain: str) -> Sequence[DnsClient]:
    """Return the clients from the first that gets a response. Updates need only TCP, so a firewall may drop UDP."""
    for index, client in enumerate(clients):
        if isinstance(await client.query(address, Question(domain, rdtype.SOA), QUERY_TIMEOUT_S), dns.message.Message):
            return clients[index:]
    return ()


def _listed_addresses(listing: Listing, server: Address | ServerName) -> list[Address]:
    if isinstance(server, Address) or server.port is not None:
        return []
    rrsets = [each for each in _rrsets(listing, server.name) if each.type in (RecordType.A, RecordType.AAAA)]
    return [Address(str(ip_address(rdata))) for each in rrsets for rdata in each.rdatas]


def _rrsets(listing: Listing, name: str) -> list[RRset]:
    return [record for record in listing.at_name(name) if isinstance(record, RRset)]


def _index_delegations(listing: Listing, domain: str) -> Occlusion:
    occlusion = Occlusion(domain)
    for each in listing.records:
        if isinstance(each, RRset) and each.type is RecordType.NS:
            occlusion.add(each.name, each.type, map(RecordType.NS.model.from_rdata, each.values))
    return occlusion


def _find_cut(occlusion: Occlusion, desired: RRset) -> str | None:
    """Return the child zone whose referral has these records. A DS set is the parent's own data."""
    barrier = occlusion.find_barrier(desired.name) if desired.type is not RecordType.DS else None
    return barrier.name if barrier is not None else None


async def _has_zone(clients: Sequence[DnsClient], address: Address, domain: str) -> bool:
    apex = dns.name.from_text(domain)
    for client in clients:
        reply = await client.query(address, Question(domain, rdtype.SOA), QUERY_TIMEOUT_S)
        if not isinstance(reply, dns.message.Message) or not reply.flags & dns.flags.AA:
            continue
        if any(each.name == apex and each.rdtype == rdtype.SOA for each in reply.answer):
            return True
    return False


async def _find_lagging(servers: Sequence[NameServer], desired: RRset, cut: str | None) -> str | None:
    for server in servers:
        for address, clients in server.clients.items():
            if await _answers_with(clients, address, desired):
                continue
            # A server that also has the child answers from that zone, and never shows the referral.
            if cut is None or not await _has_zone(clients, address, cut):
                return server.name
    return None


async def _answers_with(clients: Sequence[DnsClient], address: Address, desired: RRset) -> bool:
    question = Question(desired.name, desired.type.code)
    for client in clients:
        reply = await client.query(address, question, QUERY_TIMEOUT_S)
        if isinstance(reply, dns.message.Message) and is_served(reply, desired):
            return True
    return False


def is_served(reply: dns.message.Message, desired: RRset) -> bool:
    """Return whether a response has the record set: in an authoritative answer or, for NS and glue, in a referral."""
    section = reply.answer if reply.flags & dns.flags.AA else [*reply.authority, *reply.additional]
    served = [each for each in read_rrsets(section) if each.name_and_type == desired.name_and_type]
    return any(each.ttl_s == desired.ttl_s and each.values == desired.values for each in served)
