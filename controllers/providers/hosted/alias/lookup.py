"""Resolution of an alias target through recursive resolvers, and the checks that keep internal addresses private."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from ipaddress import ip_address
from typing import Final

import dns.exception
import dns.flags
import dns.message
import dns.rcode
import dns.rdatatype

from controllers.api.transfer_limit import MAX_TRANSFERABLE_RECORDS
from controllers.probe.address import Address
from controllers.probe.answer import MALFORMED, MAX_RECORDS, TOO_MANY, Answer, Question
from controllers.probe.client import TIMEOUT_S, DnsClient
from lib.base.private import INTERNAL_NETWORKS
from lib.zonemodel.records import RecordType

ADDRESS_TYPES: Final = (RecordType.A, RecordType.AAAA)
_CLUSTER_SUFFIXES: Final = (".local", ".svc")


@dataclass(frozen=True, slots=True)
class Lookup:
    """The sorted addresses of one family, or the reason why they are unknown."""

    addresses: tuple[str, ...] = ()
    error: str = ""
    ttl_s: int = field(default=0, compare=False)


type Lookups = Mapping[RecordType, Lookup]


def failure(error: str) -> Lookups:
    """Return the result for a target whose addresses are unknown in both families."""
    return dict.fromkeys(ADDRESS_TYPES, Lookup(error=error))


def combine_families(lookups: Sequence[Lookup]) -> Lookups:
    """Combine the lookups for ADDRESS_TYPES. An empty answer is trusted only if the other family has addresses."""
    if any(each.addresses for each in lookups):
        # Whoever controls the target must not be able to stop the transfers of the alias's zone.
        bounded = (replace(each, addresses=each.addresses[:MAX_TRANSFERABLE_RECORDS]) for each in lookups)
        return dict(zip(ADDRESS_TYPES, bounded, strict=True))
    return failure(next((each.error for each in lookups if each.error), "it has no addresses"))


def is_cluster_name(name: str) -> bool:
    """Return whether only the cluster's DNS or the local network can resolve a name."""
    return name.endswith(_CLUSTER_SUFFIXES)


def has_private_address(lookups: Lookups) -> bool:
    addresses = [ip_address(text) for lookup in lookups.values() for text in lookup.addresses]
    return any(address in network for address in addresses for network in INTERNAL_NETWORKS)


async def resolve_target(client: DnsClient, resolvers: Sequence[Address], target: str) -> Lookups:
    """Resolve both address families, trying the resolvers in order."""
    queries = (_query(client, resolvers, Question(target, each.code)) for each in ADDRESS_TYPES)
    return combine_families(await asyncio.gather(*queries))


async def _query(client: DnsClient, resolvers: Sequence[Address], question: Question) -> Lookup:
    error = "no resolver is configured"
    for resolver in resolvers:
        lookup = _parse_reply(await client.query(resolver, question, TIMEOUT_S, recursion=True))
        if not lookup.error:
            return lookup
        error = f"{lookup.error} from {resolver}"
    return Lookup(error=error)


def _parse_reply(reply: dns.message.Message | Answer) -> Lookup:
    if isinstance(reply, Answer):
        return Lookup(error=reply.code)
    if reply.rcode() != dns.rcode.NOERROR or not isinstance(reply, dns.message.QueryMessage):
        return Lookup(error=dns.rcode.to_text(reply.rcode()))
    try:
        chain = reply.resolve_chaining()
    except dns.exception.DNSException:
        return Lookup(error=MALFORMED.code)
    addresses = tuple(sorted(each.to_text() for each in chain.answer or ()))
    if len(addresses) > MAX_RECORDS:
        return Lookup(error=TOO_MANY.code)
    if addresses or _is_negative_answer(reply):
        return Lookup(addresses, ttl_s=chain.minimum_ttl)
    return Lookup(error="an incomplete answer")


def _is_negative_answer(reply: dns.message.Message) -> bool:
    """Return whether an answer without addresses is final, unlike a referral or an unfinished CNAME chain.

    See RFC 2308 section 2.2.
    """
    if reply.authority:
        return any(each.rdtype == dns.rdatatype.SOA for each in reply.authority)
    return bool(reply.flags & dns.flags.RA)
