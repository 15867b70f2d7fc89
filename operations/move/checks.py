"""What DNS says about a move: the answers at both places, the delegation and the chain of trust."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

import dns.dnssec
import dns.dnssectypes
import dns.exception
import dns.message
import dns.name
import dns.rdata

from controllers.api.zone_class import ZoneClass
from controllers.probe.address import DNS_PORT, Address, parse_server
from controllers.probe.answer import Answer, ProbeRecord, Question, build_question
from controllers.probe.client import TIMEOUT_S, NetworkDnsClient
from controllers.probe.delegation import DelegationResolver, system_resolvers
from controllers.probe.prober import ProbePlan, Prober
from controllers.probe.round import ProbeRound, Server
from controllers.providers.external.comparison import format_answer
from controllers.providers.hosted.dnssec.parent import parse_ds
from controllers.providers.rfc2136.client import PrimaryClient
from controllers.providers.rfc2136.identity.controller import MissingKey, load_primary
from controllers.providers.rfc2136.identity.resource import parse_identity
from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.lifecycle.rrset import RRset
from kube.client import Client
from operations.change.records import ADDRESSES
from operations.read.apex import is_hosted, read_apex_records
from operations.read.glue import read_zone_class
from operations.read.installation import find_up_address
from operations.read.location import describe_location, read_server_identity
from operations.read.objects import StoredZone
from operations.read.providers import record_style
from operations.read.registrar import Delegation, build_delegation
from operations.read.store import Record, dnssec_status
from operations.read.views import server_group_of
from ownership.naming import is_ownership_name
from zonemodel import rdtype
from zonemodel.name import Fqdn
from zonemodel.records.address import format_address

_MAINTAINED_APEX_TYPES: Final = frozenset({"NS", "DNSKEY", "CDS", "CDNSKEY", "ZONEMD", "TYPE65534"})


@dataclass(frozen=True, slots=True)
class Side:
    """One of the two places of a zone. `listing` is all that its server has, or None if that cannot be read."""

    zone: StoredZone
    zone_class: ZoneClass | None
    location: str
    records: Sequence[Record]
    delegation: Delegation | None
    servers: tuple[Server, ...]
    listing: Sequence[RRset] | None

    @property
    def domain(self) -> Fqdn:
        return Fqdn(self.zone.domain)

    @property
    def name_servers(self) -> set[str]:
        return set(self.zone.status.name_servers)

    @property
    def addresses(self) -> set[Address]:
        return {address for server in self.servers for address in server.addresses}

    def find_undeclared(self, records: Sequence[Record]) -> list[str]:
        """Return the names and types that the server has and `records` lack, except those that describe the server."""
        declared = {(each.fqdn, each.type) for each in records}
        found = []
        for each in self.listing or ():
            is_maintained = each.name == self.domain and each.type in _MAINTAINED_APEX_TYPES
            is_glue = each.name in self.name_servers and each.type in ADDRESSES
            if is_maintained or is_glue or is_ownership_name(Fqdn(each.name), self.domain):
                continue
            if (each.name, each.type) not in declared:
                found.append(f"{each.name} {each.type}")
        return found


async def read_side(client: Client, zone: StoredZone, records: Sequence[Record]) -> Side:
    zone_class = await read_zone_class(client, zone)
    listing = await _transfer(client, zone, zone_class)
    delegation = build_delegation(zone, await read_apex_records(client, zone, records), records)
    if delegation is not None and listing is not None:
        glue = [each for each in listing if each.name in delegation.name_servers and each.type in ADDRESSES]
        pairs = sorted((each.name, format_address(rdata)) for each in glue for rdata in each.rdatas)
        delegation = Delegation(delegation.domain, delegation.name_servers, pairs, delegation.ds)
    servers = await _find_servers(client, zone, zone_class, delegation)
    location = await describe_location(client, zone, zone_class)
    return Side(zone, zone_class, location, records, delegation, servers, listing)


async def _transfer(client: Client, zone: StoredZone, zone_class: ZoneClass | None) -> list[RRset] | None:
    identity = await read_server_identity(client, zone_class)
    if identity is None:
        return None
    primary = await load_primary(client, parse_identity(identity))
    if not isinstance(primary, MissingKey):
        with suppress(ProviderError):
            return await PrimaryClient(primary, zone.domain).transfer()
    return None


async def _find_servers(
    client: Client, zone: StoredZone, zone_class: ZoneClass | None, delegation: Delegation | None
) -> tuple[Server, ...]:
    """Return the servers of one side. The parent cannot tell, because it delegates to only one of the two."""
    resolver = DelegationResolver(NetworkDnsClient(), system_resolvers())
    if is_hosted(zone):
        if local := await find_up_address(client, server_group_of(zone)):
            return (Server(str(Address(*local)), (Address(*local),)),)
    elif zone_class is not None and (configured := (zone_class.spec.parameters or {}).get("nameServers")):
        return (await resolver.resolve_configured(map(parse_server, configured))).servers
    if delegation is None:
        return ()
    servers: list[Server] = []
    for name in delegation.name_servers:
        if glue := tuple(Address(host) for owner, host in delegation.glue if owner == name):
            servers.append(Server(name, glue))
        else:
            servers += (await resolver.resolve_configured([parse_server(name)])).servers
    return tuple(servers)


async def compare_answers(old: Side, new: Side, records: Sequence[Record]) -> list[str]:
    """Ask every server of both sides for each of `records`, and return a message for each difference."""
    for side in (old, new):
        if not side.servers:
            return [f"the name servers of {side.location} are not known yet"]
    asked = tuple(ProbeRecord(each.name, each.type.code) for each in records)
    prober = Prober(NetworkDnsClient(), DNS_PORT)
    before, after = await asyncio.gather(
        *(prober.probe(ProbePlan(side.domain, asked, servers=side.servers)) for side in (old, new))
    )
    apex = [*before.answers_for(Question(old.domain, rdtype.SOA)), *after.answers_for(Question(old.domain, rdtype.SOA))]
    if silent := [f"{server} does not answer for the zone: {each.code}" for server, each in apex if not each.values]:
        return silent
    differences = (_find_difference(each, _answers(before, each), _answers(after, each)) for each in records)
    return [each for each in differences if each]


def _answers(found: ProbeRound, record: Record) -> list[tuple[str, Answer]]:
    return found.answers_for(build_question(record.name, record.type.code, Fqdn(found.zone), found.label))


def _find_difference(record: Record, old: Sequence[tuple[str, Answer]], new: Sequence[tuple[str, Answer]]) -> str:
    spec = record.manifest["spec"]
    # Aliases, routing and proxies choose their values for each answer. TTLs differ where a provider adjusts them.
    values_vary = record.alias or record.routing_lines or record_style(spec["provider"]["name"]).rewrites_answers(spec)
    if not old or not new:
        return f"{record} could not be compared"
    (first_server, first), *others = [*old, *new]
    for server, answer in others:
        is_same = values_vary or (answer.values, answer.glue) == (first.values, first.glue)
        if not answer.outcome.is_answer or answer.outcome is not first.outcome or not is_same:
            return f"{record} is {format_answer(first)} at {first_server}, but {format_answer(answer)} at {server}"
    return ""


async def is_delegated_to(side: Side, other: Side) -> bool | None:
    """Return whether resolvers are sent to a server that only `side` has, or None if that cannot be found out."""
    found = await DelegationResolver(NetworkDnsClient(), system_resolvers()).discover(side.domain)
    if not found.servers:
        return False if found.denied else None
    addresses = {address for server in found.servers for address in server.addresses}
    has_name = not (side.name_servers - other.name_servers).isdisjoint(found.names or ())
    return has_name or not (side.addresses - other.addresses).isdisjoint(addresses)


async def read_parent_ds(domain: str) -> frozenset[str] | None:
    """Return the DS records that any server of the parent has, or None if their absence cannot be confirmed."""
    network = NetworkDnsClient()
    _, servers = await DelegationResolver(network, system_resolvers()).discover_parent(domain)

    async def ask(server: Server) -> frozenset[str] | None:
        for address in server.addresses:
            if answer := parse_ds(await network.query(address, Question(domain, rdtype.DS), TIMEOUT_S), domain):
                return answer.records
        return None

    answers = await asyncio.gather(*map(ask, servers))
    found = frozenset(record for answer in answers for record in answer or ())
    return found if found or (answers and None not in answers) else None


async def read_signing_keys(side: Side) -> frozenset[dns.rdata.Rdata] | None:
    """Return the DNSKEY set of a side. It is empty if the zone is unsigned there, and None if no server answers."""
    question = Question(side.domain, rdtype.DNSKEY, dnssec_ok=True)
    for address in sorted(side.addresses):
        reply = await NetworkDnsClient().query(address, question, TIMEOUT_S)
        if isinstance(reply, dns.message.Message) and not reply.rcode():
            is_signed = any(each.rdtype == rdtype.RRSIG for each in reply.answer)
            return frozenset(key for each in reply.answer if is_signed and each.rdtype == rdtype.DNSKEY for key in each)
    return None


async def needs_signing(old: Side) -> bool:
    """Return whether validators may require signatures: the parent has a DS record, or may have one of a signed zone."""
    if is_hosted(old.zone):
        is_signed = bool(dnssec_status(old.zone.manifest))
        if not is_signed:
            return False
    else:
        keys = await read_signing_keys(old)
        if keys is not None and not keys:
            return False
        is_signed = bool(keys)  # If its servers do not answer, only a DS record can tell.
    ds = await read_parent_ds(old.domain)
    return is_signed if ds is None else bool(ds)


async def breaks_dnssec(old: Side, new: Side) -> bool:
    """Return whether a validator could reject the answers of the new side."""
    if not await needs_signing(old):
        return False
    before, after = await read_signing_keys(old), await read_signing_keys(new)
    # A resolver validates the answers of one side with the keys that it has cached from the other (RFC 6781 4.3.5).
    if not after or (before and before != after):
        return True
    ds = await read_parent_ds(old.domain)
    return ds is not None and not any(_refers_to(record, key, old.domain) for record in ds for key in after)


def _refers_to(ds: str, key: dns.rdata.Rdata, domain: str) -> bool:
    with suppress(dns.exception.DNSException, ValueError):
        made = dns.dnssec.make_ds(
            dns.name.from_text(domain), key, dns.dnssectypes.DSDigest(int(ds.split()[2])), validating=True
        )
        return made.to_text(chunksize=0).upper() == ds
    return False
