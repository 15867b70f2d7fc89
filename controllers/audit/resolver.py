"""Lookups of names outside the known zones, through the one resolver that the operator has enabled."""

import hashlib
import re
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

import dns.exception
import dns.flags
import dns.message
import dns.name
import dns.rcode
import dns.rdatatype
import dns.rrset
from dns.rdtypes.ANY.DNSKEY import DNSKEY

from controllers.audit.findings import Lookup
from controllers.probe.address import Address
from controllers.probe.answer import Question
from controllers.probe.client import TIMEOUT_S, DnsClient, NetworkDnsClient
from lib.zonemodel.chain import ChainEnd, Node, Outcome
from lib.zonemodel.name import NAME_PATTERN
from lib.zonemodel.policies import MAX_POLICY_CHARS, SPF_POLICY
from lib.zonemodel.records.model import labels_text

DEFAULT_LOOKUP_LIMIT: Final = 200
CONCURRENT_LOOKUPS: Final = 8
_MAX_KEPT_RECORDS: Final = 16
_DIGESTS: Final = {2: "sha256", 4: "sha384"}
_ZONE_KEY_FLAG, _ENTRY_POINT_FLAG = 0x100, 0x1
_NAME: Final = re.compile(NAME_PATTERN)
_CLUSTER_SUFFIXES: Final = (".local", ".svc")


@dataclass(frozen=True, slots=True)
class AuditConfig:
    """`resolver` enables lookups of outside names. `lookup_limit` is their number per namespace and hour."""

    resolver: Address | None = None
    lookup_limit: int = DEFAULT_LOOKUP_LIMIT


def build_client() -> DnsClient:
    return NetworkDnsClient(provider="audit")


def may_look_up(lookup: Lookup) -> bool:
    """Return whether a name is well-formed, and is not one with which a tenant could list the cluster's Services.

    A name in `invalid` is meant not to exist (RFC 6761 section 6.4), as in the MX records that verify a domain.
    """
    return _NAME.fullmatch(lookup.name) is not None and not lookup.name.endswith((*_CLUSTER_SUFFIXES, ".invalid"))


async def look_up(client: DnsClient, resolver: Address, lookup: Lookup) -> ChainEnd | None:
    """Return the resolver's answer, or None for SERVFAIL, a timeout and anything else that proves nothing.

    The node has only what the audit reads. For DNSKEY, that is the DS records that match the keys.
    """
    # A validating resolver would fail for the very zone whose DS record is wrong.
    is_unvalidated = lookup.type == "DNSKEY"
    question = Question(lookup.name, dns.rdatatype.from_text(lookup.type), checking_disabled=is_unvalidated)
    reply = await client.query(resolver, question, TIMEOUT_S, recursion=True)
    # Without recursion, a server says nothing reliable about the end of a chain.
    if not isinstance(reply, dns.message.QueryMessage) or not reply.flags & dns.flags.RA:
        return None
    with suppress(dns.exception.DNSException):
        return _parse_reply(reply)
    return None


def _parse_reply(reply: dns.message.QueryMessage) -> ChainEnd | None:
    chain = reply.resolve_chaining()
    name, is_cname = labels_text(chain.canonical_name.labels), bool(chain.cnames)
    if reply.rcode() == dns.rcode.NXDOMAIN:
        return ChainEnd(Outcome.MISSING, name, {}, is_cname)
    if reply.rcode() != dns.rcode.NOERROR:
        return None
    if chain.answer is None:
        is_final = any(each.rdtype == dns.rdatatype.SOA for each in reply.authority)  # RFC 2308 section 2.2
        return ChainEnd(Outcome.EXISTS, name, {}, is_cname) if is_final else None
    if chain.answer.rdtype == dns.rdatatype.DNSKEY and len(chain.answer) > _MAX_KEPT_RECORDS:
        return None
    return ChainEnd(Outcome.EXISTS, name, _read_node(chain.answer), is_cname)


def _read_node(rrset: dns.rrset.RRset) -> Node:
    if rrset.rdtype == dns.rdatatype.TXT:
        texts = (b"".join(each.strings).decode("latin-1")[: MAX_POLICY_CHARS + 1] for each in rrset)
        return {"TXT": list(filter(SPF_POLICY.match, texts))[:2]}
    if rrset.rdtype == dns.rdatatype.NS:
        return {"NS": sorted(labels_text(each.target.labels) for each in rrset)[:_MAX_KEPT_RECORDS]}
    if rrset.rdtype == dns.rdatatype.DNSKEY:
        keys = [each for each in rrset if each.flags & _ZONE_KEY_FLAG]
        keys.sort(key=lambda each: (not each.flags & _ENTRY_POINT_FLAG, each.key))
        return {"DS": [_format_ds(rrset.name, key, digest) for key in keys for digest in _DIGESTS]}
    return {dns.rdatatype.to_text(rrset.rdtype): ()}


def _format_ds(owner: dns.name.Name, key: DNSKEY, digest_type: int) -> str:
    """Return a key's DS record (RFC 4034 section 5.1.4). Importing dns.dnssec would load every signature algorithm."""
    digest = hashlib.new(_DIGESTS[digest_type], owner.to_digestable() + key.to_digestable()).hexdigest()
    return f"{key.key_id()} {int(key.algorithm)} {digest_type} {digest}"
