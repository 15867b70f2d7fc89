"""The lookup algorithm of RFC 1034 section 4.3.2."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import lru_cache
from itertools import groupby
from typing import Final

from lib.zonemodel import rdtype
from lib.zonemodel.name import MAX_LABEL_OCTETS, MAX_NAME_OCTETS, WireName, is_within
from lib.zonemodel.rrset import RRset
from server.zone.index import NO_RRSETS, RRsetsByType, ZoneIndex, wildcard_name
from server.zone.weights import Weights

NOERROR: Final = 0
NXDOMAIN: Final = 3
YXDOMAIN: Final = 6

MAX_CHAIN: Final = 20
"""Maximum number of CNAME and DNAME steps followed. A longer chain gets a partial answer."""

SERVICE_TARGET_OFFSETS: Final = {rdtype.MX: 2, rdtype.SRV: 6, rdtype.SVCB: 2, rdtype.HTTPS: 2}
"""Types whose answers include the addresses of their targets, with the target's offset in the RDATA."""

_MAX_SERVICE_RECORDS: Final = 64
"""Larger RRsets get no additional addresses, which bounds the work for one answer."""

_MAX_MESSAGE_OCTETS: Final = 65535
_MIN_RECORD_OCTETS: Final = 11
"""Size of a record with the root as owner and empty RDATA (RFC 1035 section 4.1.3)."""


@dataclass(slots=True)
class LookupResult:
    """The RRsets of a response, by section.

    Attributes:
        max_octets: Size beyond which no more address records are collected.
        denial: Whether the authority section has the zone's SOA.
        glue: Required additional records (RFC 9471).
        additional: Optional additional records.
        chain: The names looked up, starting with the QNAME.
        next_name: The name in another zone at which the chain continues, if any.
        final_rrsets: The RRsets at the last name in the chain.
        weights: The weighted RRsets of the zone.
        variant_signatures: The RRSIG data of each variant in the answer, by its owner there and its type.
    """

    max_octets: int = _MAX_MESSAGE_OCTETS
    rcode: int = NOERROR
    authoritative: bool = True
    denial: bool = False
    answer: list[RRset] = field(default_factory=list)
    authority: list[RRset] = field(default_factory=list)
    glue: list[RRset] = field(default_factory=list)
    additional: list[RRset] = field(default_factory=list)
    chain: list[WireName] = field(default_factory=list)
    next_name: WireName | None = None
    final_rrsets: RRsetsByType = field(default_factory=dict)
    weights: Weights | None = None
    variant_signatures: dict[tuple[WireName, int], tuple[bytes, ...]] = field(default_factory=dict)

    @property
    def is_referral(self) -> bool:
        return bool(self.authority) and not self.denial


def join_parts(parts: Sequence[tuple[WireName, LookupResult]], qtype: int) -> LookupResult:
    """Join the results for a chain, each with the apex of its zone. The end determines the RCODE (RFC 6604 section 3)."""
    last = parts[-1][1]
    earlier = [rrset for _, part in parts[:-1] for rrset in part.answer]
    if qtype == rdtype.RRSIG and qtype in last.final_rrsets:
        # The chain can end at the owner of one of its DNAMEs, and the last part has all signatures of that name.
        earlier = [rrset for rrset in earlier if (rrset.owner, rrset.rdtype) != (last.chain[-1], qtype)]
    # A chain that returns to a zone can meet the same DNAME or wildcard proof again.
    answer = list(dict.fromkeys([*earlier, *last.answer]))
    authority = dict.fromkeys((apex, rrset) for apex, part in reversed(parts) for rrset in part.authority)
    variants = {key: signatures for _, part in parts for key, signatures in part.variant_signatures.items()}
    rrsets = [rrset for _, rrset in authority]
    return replace(last, authoritative=True, answer=answer, authority=rrsets, variant_signatures=variants)


def resolve(
    index: ZoneIndex,
    qname: WireName,
    qtype: int,
    find_apex: Callable[[WireName, int], WireName | None] | None = None,
    max_octets: int = _MAX_MESSAGE_OCTETS,
    weights: Weights | None = None,
    visited: Sequence[WireName] = (),
) -> LookupResult:
    """Look up a lowercase, in-zone QNAME.

    CNAME and DNAME chains are followed until they leave the zone, enter a nested zone according to `find_apex`, loop
    or reach MAX_CHAIN. Glue lookup stops once the response is certain to exceed `max_octets`. `visited` is the part
    of the chain in other zones, which counts toward loops and the limit.
    """
    result = LookupResult(max_octets, weights=weights)
    name: WireName | None = qname
    remaining = MAX_CHAIN - len(visited)
    while name is not None and name not in result.chain and name not in visited and len(result.chain) < remaining:
        result.chain.append(name)
        name = _resolve_name(index, name, qtype, result)
        if name and (not is_within(name, index.origin) or (find_apex and find_apex(name, qtype) != index.origin)):
            result.next_name = name
            break
    if result.denial:
        result.authority.append(_negative_soa(index.rrsets_at(index.origin)[rdtype.SOA]))
    return result


def _resolve_name(index: ZoneIndex, name: WireName, qtype: int, result: LookupResult) -> WireName | None:
    """Add one name's records to `result` and return the next name in the chain, if any."""
    barrier, exists = index.barrier_above(name), index.exists(name)
    if barrier is None and exists and qtype != rdtype.DS and index.is_cut(name):
        barrier = name
    if barrier is not None:
        if index.is_cut(barrier):
            _add_referral(index, barrier, result)
            return None
        return _apply_dname(index, barrier, name, qtype, result)
    if exists:
        return _match(index, name, index.rrsets_at(name), qtype, result)
    wildcard = wildcard_name(index.closest_encloser(name))
    if index.exists(wildcard):
        return _match(index, name, index.rrsets_at(wildcard), qtype, result)
    result.rcode, result.denial = NXDOMAIN, True
    return None


def _match(index: ZoneIndex, name: WireName, sets: RRsetsByType, qtype: int, result: LookupResult) -> WireName | None:
    """Answer from the RRsets of the name or its matching wildcard (RFC 1034 section 4.3.2, steps 3a and 3c)."""
    result.final_rrsets = sets
    if qtype == rdtype.ANY and sets:
        result.answer += (
            _with_owner(name, part)
            for _, candidate in sorted(sets.items())
            for part in _split_rrsigs_by_ttl(candidate, sets)
        )
        return None
    rrset = sets.get(qtype)
    if rrset is not None:
        rrset = _choose_variant(name, rrset, result)
        for part in _split_rrsigs_by_ttl(rrset, sets):
            owned = _with_owner(name, part)
            if owned not in result.answer:  # A DNAME chain can return to the DNAME's owner.
                result.answer.append(owned)
        if qtype == rdtype.NS:
            result.additional += _address_rrsets(index, rrset, _ns_targets(rrset), result)
        elif qtype in SERVICE_TARGET_OFFSETS and len(rrset.rdatas) <= _MAX_SERVICE_RECORDS:
            targets = dict.fromkeys(_service_targets(index, name, rrset))
            result.additional += _address_rrsets(index, rrset, targets, result)
        return None
    alias = sets.get(rdtype.CNAME)
    if alias is None:
        result.denial = True
        return None
    alias = _choose_variant(name, alias, result)
    result.answer.append(_with_owner(name, alias))
    return WireName(alias.rdatas[0].lower())


def _choose_variant(name: WireName, rrset: RRset, result: LookupResult) -> RRset:
    """Return the records with which to answer for `name`: those of one variant if the RRset has weights."""
    weighted = result.weights.get((rrset.owner, rrset.rdtype)) if result.weights else None
    if weighted is None:
        return rrset
    variant = weighted.draw()
    result.variant_signatures[name, rrset.rdtype] = variant.signatures
    return variant.rrset


def _split_rrsigs_by_ttl(rrset: RRset, sets: RRsetsByType) -> Iterable[RRset]:
    """Split RRSIGs by the TTL of the RRsets that they cover (RFC 4034 section 3). Other types are unchanged."""
    if rrset.rdtype != rdtype.RRSIG:
        return (rrset,)
    by_ttl = groupby(rrset.rdatas, lambda rdata: sets.get(int.from_bytes(rdata[:2], "big"), rrset).ttl_s)
    return (RRset(rrset.owner, rrset.rdtype, ttl_s, tuple(rdatas)) for ttl_s, rdatas in by_ttl)


def _add_referral(index: ZoneIndex, cut: WireName, result: LookupResult) -> None:
    """Add a referral (RFC 1034 section 4.3.2, step 3b). In-domain glue is required; other glue is optional."""
    if not result.answer:
        result.authoritative = False
    servers = index.rrsets_at(cut)[rdtype.NS]
    result.authority.append(servers)
    result.final_rrsets = NO_RRSETS
    targets = _ns_targets(servers)
    result.glue += _address_rrsets(index, servers, (name for name in targets if is_within(name, cut)), result)
    result.additional += _address_rrsets(index, servers, (name for name in targets if not is_within(name, cut)), result)


def _apply_dname(
    index: ZoneIndex, owner: WireName, name: WireName, qtype: int, result: LookupResult
) -> WireName | None:
    """Substitute a DNAME (RFC 6672 section 3.2)."""
    dname = index.rrsets_at(owner)[rdtype.DNAME]
    if dname not in result.answer:
        result.answer.append(dname)
    target = WireName(name[: -len(owner)] + dname.rdatas[0])
    if len(target) > MAX_NAME_OCTETS:
        result.rcode = YXDOMAIN
        return None
    alias = RRset(name, rdtype.CNAME, dname.ttl_s, (target,))
    result.answer.append(alias)
    return None if qtype in {rdtype.CNAME, rdtype.ANY} else WireName(target.lower())


@lru_cache(maxsize=1024)
def _negative_soa(soa: RRset) -> RRset:
    """Return the SOA for negative answers, with its TTL capped at MINIMUM (RFC 2308 section 3)."""
    minimum_s = int.from_bytes(soa.rdatas[0][-4:], "big")
    return RRset(soa.owner, soa.rdtype, min(soa.ttl_s, minimum_s), soa.rdatas)


def _ns_targets(servers: RRset) -> list[WireName]:
    return [WireName(rdata.lower()) for rdata in servers.rdatas]


def _service_targets(index: ZoneIndex, owner: WireName, rrset: RRset) -> Iterator[WireName]:
    """Yield the MX, SRV, SVCB or HTTPS targets for which the zone is authoritative."""
    for rdata in rrset.rdatas:
        target = _leading_name(rdata[SERVICE_TARGET_OFFSETS[rrset.rdtype] :])
        if target == b"\0":
            if rrset.rdtype in {rdtype.SVCB, rdtype.HTTPS} and any(rdata[:2]):
                yield owner  # RFC 9460 section 2.5.2
        elif target and is_within(target, index.origin) and not (index.is_cut(target) or index.barrier_above(target)):
            yield target


def _leading_name(data: bytes) -> WireName | None:
    """Return the name at the start of `data` in lowercase, or None if it is malformed."""
    end = 0
    while end < min(len(data), MAX_NAME_OCTETS) and data[end] <= MAX_LABEL_OCTETS:
        if not data[end]:
            return WireName(data[: end + 1].lower())
        end += data[end] + 1
    return None


def _address_rrsets(
    index: ZoneIndex, servers: RRset, targets: Iterable[WireName], result: LookupResult
) -> Iterator[RRset]:
    """Yield the A and AAAA RRsets of targets, including occluded and wildcard ones, until the response is full."""
    remaining = result.max_octets // _MIN_RECORD_OCTETS - len(servers.rdatas)
    for target in targets:
        if remaining < 0:
            return
        sets = matching_rrsets(index, target)
        for type_ in (rdtype.A, rdtype.AAAA):
            if type_ in sets and (rrset := _with_owner(target, sets[type_])) not in result.answer:
                yield rrset
                remaining -= len(rrset.rdatas)


def matching_rrsets(index: ZoneIndex, target: WireName) -> RRsetsByType:
    """Return the RRsets of a name or its matching wildcard, ignoring zone cuts."""
    if index.exists(target) or not is_within(target, index.origin):
        return index.rrsets_at(target)
    return index.rrsets_at(wildcard_name(index.closest_encloser(target)))


def _with_owner(name: WireName, rrset: RRset) -> RRset:
    """Replace a wildcard owner with the queried name (RFC 4592 section 2.2)."""
    return rrset if rrset.owner == name else RRset(name, rrset.rdtype, rrset.ttl_s, rrset.rdatas)
