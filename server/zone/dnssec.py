"""Selection of RRSIG, NSEC and NSEC3 records from pre-signed zones (RFC 4035 section 3.1, RFC 5155 section 7.2).

The server does not sign zones or validate signatures.
"""

import hashlib
from base64 import b32hexencode
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import pairwise
from typing import Final, Protocol

from lib.zonemodel import rdtype
from lib.zonemodel.name import WireName
from lib.zonemodel.rrset import RRset
from server.zone.index import NSEC_CHAIN, RRsetsByType, ZoneIndex, hash_parameters, wildcard_name
from server.zone.lookup import NXDOMAIN, LookupResult


@dataclass(frozen=True, slots=True)
class NsecChain:
    """The NSEC RRsets of a zone."""

    index: ZoneIndex

    def prove_nxdomain(self, name: WireName) -> Iterator[RRset]:
        yield from self._matching_or_covering(name)
        yield from self._matching_or_covering(wildcard_name(self.index.closest_encloser(name)))

    def prove_nodata(self, name: WireName) -> Iterator[RRset]:
        # An empty non-terminal has no NSEC record, so the covering one is the proof.
        yield from self._matching_or_covering(name)

    def prove_wildcard_nodata(self, name: WireName) -> Iterator[RRset]:
        yield from self._matching_or_covering(name)
        yield from self._matching_or_covering(wildcard_name(self.index.closest_encloser(name)))

    def prove_wildcard_answer(self, name: WireName) -> Iterator[RRset]:
        yield from self._matching_or_covering(name)

    def _matching_or_covering(self, name: WireName) -> Iterator[RRset]:
        if owner := self.index.predecessor(NSEC_CHAIN, name):
            yield self.index.sets[owner][rdtype.NSEC]


_SHA1_AND_NO_FLAGS: Final = b"\x01\x00"
"""NSEC3PARAM records with nonzero flags must be ignored (RFC 5155 section 4.1.2)."""


@dataclass(frozen=True, slots=True)
class Nsec3Chain:
    """The NSEC3 RRsets that share one set of hash parameters."""

    index: ZoneIndex
    parameters: bytes

    @classmethod
    def from_index(cls, index: ZoneIndex) -> Nsec3Chain | None:
        """Return the longest chain that has a supported NSEC3PARAM record, or None.

        During a parameter change the zone has two chains, and an incomplete one has no NSEC3PARAM (RFC 5155
        sections 4.1.2 and 7.1).
        """
        usable = [hash_parameters(rdata) for rdata in _nsec3param_rdatas(index) if rdata[:2] == _SHA1_AND_NO_FLAGS]
        return cls(index, max(usable, key=index.chain_length)) if usable else None

    def prove_nxdomain(self, name: WireName) -> Iterator[RRset]:
        encloser, proof = self._closest_encloser(name)
        yield from proof
        yield from self._covering(wildcard_name(encloser))

    def prove_nodata(self, name: WireName) -> Iterator[RRset]:
        if (exact := self._matching(name)) is not None:
            yield exact
        else:  # An unsigned delegation covered by opt-out (RFC 5155 section 7.2.4).
            yield from self._closest_encloser(name)[1]

    def prove_wildcard_nodata(self, name: WireName) -> Iterator[RRset]:
        encloser, proof = self._closest_encloser(name)
        yield from proof
        if (exact := self._matching(wildcard_name(encloser))) is not None:
            yield exact

    def prove_wildcard_answer(self, name: WireName) -> Iterator[RRset]:
        next_closer = name
        for ancestor in self.index.ancestors(name):
            if self.index.exists(ancestor):
                break
            next_closer = ancestor
        yield from self._covering(next_closer)

    def _closest_encloser(self, name: WireName) -> tuple[WireName, list[RRset]]:
        """Return the closest provable encloser and its proof (RFC 5155 section 7.2.1)."""
        pairs = [pair for pair in pairwise((name, *self.index.ancestors(name))) if self.index.exists(pair[1])]
        # The closest name usually has a record. With opt-out it may not, but every ancestor of a name with a record has
        # one too (section 7.1). Bisecting then bounds the hashes that a query for a deep name can cause.
        encloser, proof = self.index.origin, None
        low, high, probe = 0, len(pairs), 0
        while low < high:
            next_closer, ancestor = pairs[probe]
            if (exact := self._matching(ancestor)) is not None:
                encloser, proof, high = ancestor, (exact, next_closer), probe
            else:
                low = probe + 1
            probe = (low + high) // 2
        if proof is None:
            return encloser, []
        exact, next_closer = proof
        return encloser, [exact, *self._covering(next_closer)]

    def _matching(self, name: WireName) -> RRset | None:
        owner = self._hashed_owner(name)
        return self.index.sets[owner][rdtype.NSEC3] if self.index.predecessor(self.parameters, owner) == owner else None

    def _covering(self, name: WireName) -> Iterator[RRset]:
        """Yield the NSEC3 RRset that covers the name's hash, wrapping around at the end of the chain."""
        if owner := self.index.predecessor(self.parameters, self._hashed_owner(name)):
            yield self.index.sets[owner][rdtype.NSEC3]

    def _hashed_owner(self, name: WireName) -> WireName:
        digest, iterations, salt = bytes(name), int.from_bytes(self.parameters[1:3], "big"), self.parameters[4:]
        for _ in range(iterations + 1):
            digest = hashlib.sha1(digest + salt, usedforsecurity=False).digest()
        return WireName(b"\x20" + b32hexencode(digest).lower() + self.index.origin)


def _nsec3param_rdatas(index: ZoneIndex) -> tuple[bytes, ...]:
    rrset = index.rrsets_at(index.origin).get(rdtype.NSEC3PARAM)
    return () if rrset is None else rrset.rdatas


class DenialChain(Protocol):
    """An NSEC or NSEC3 chain. Each method yields the RRsets of one proof."""

    def prove_nxdomain(self, name: WireName) -> Iterator[RRset]:
        """Prove that neither the name nor a matching wildcard exists."""

    def prove_nodata(self, name: WireName) -> Iterator[RRset]:
        """Prove that the name lacks the queried type, or is covered by opt-out."""

    def prove_wildcard_nodata(self, name: WireName) -> Iterator[RRset]:
        """Prove that the name does not exist and that the matching wildcard lacks the queried type."""

    def prove_wildcard_answer(self, name: WireName) -> Iterator[RRset]:
        """Prove that the name does not exist, which justifies a wildcard answer."""


@dataclass(frozen=True, slots=True)
class DnssecProofs:
    """The source of DNSSEC records for a signed zone's responses."""

    index: ZoneIndex
    chain: DenialChain

    @classmethod
    def from_index(cls, index: ZoneIndex) -> DnssecProofs | None:
        """Build the proofs for a zone, or return None if its apex has no RRSIG."""
        if not index.has(index.origin, rdtype.RRSIG):
            return None
        nsec3 = Nsec3Chain.from_index(index)
        return cls(index, NsecChain(index) if nsec3 is None else nsec3)

    def add_to(self, result: LookupResult) -> None:
        """Add signatures and proofs to a result."""
        proofs = list(self._denial_rrsets(result))
        if result.is_referral and (delegation := self.index.rrsets_at(result.authority[0].owner).get(rdtype.DS)):
            result.authority.append(delegation)
        for proof in proofs:
            if proof not in result.authority:
                result.authority.append(proof)
        result.answer = list(self._with_signatures(result.answer, result.variant_signatures))
        result.authority = list(self._with_signatures(result.authority, {}))
        result.additional = list(self._with_signatures(result.additional, {}))

    def _denial_rrsets(self, result: LookupResult) -> Iterator[RRset]:
        index, last = self.index, result.chain[-1]
        for name in result.chain[:-1]:
            if self._is_wildcard_answer(name):
                yield from self.chain.prove_wildcard_answer(name)
        if result.is_referral:
            cut = result.authority[0].owner
            if rdtype.DS not in index.rrsets_at(cut):
                yield from self.chain.prove_nodata(cut)
        elif result.rcode == NXDOMAIN:
            yield from self.chain.prove_nxdomain(last)
        elif self._is_wildcard_answer(last):
            yield from (
                self.chain.prove_wildcard_nodata(last) if result.denial else self.chain.prove_wildcard_answer(last)
            )
        elif result.denial:
            yield from self.chain.prove_nodata(last)

    def _is_wildcard_answer(self, name: WireName) -> bool:
        index = self.index
        if index.exists(name) or index.barrier_above(name) is not None:
            return False
        return index.exists(wildcard_name(index.closest_encloser(name)))

    def _source_rrsets(self, rrset: RRset) -> RRsetsByType:
        """Return the RRsets at this RRset's owner, or at the wildcard that it was synthesized from."""
        sets = self.index.rrsets_at(rrset.owner)
        if rrset.rdtype in sets or not self._is_wildcard_answer(rrset.owner):
            return sets
        return self.index.rrsets_at(wildcard_name(self.index.closest_encloser(rrset.owner)))

    def _with_signatures(
        self, rrsets: list[RRset], variant_signatures: Mapping[tuple[WireName, int], tuple[bytes, ...]]
    ) -> Iterator[RRset]:
        """Yield each RRset followed by its RRSIGs, unless they are already present (QTYPE ANY or RRSIG)."""
        signed = {rrset.owner for rrset in rrsets if rrset.rdtype == rdtype.RRSIG}
        for rrset in rrsets:
            yield rrset
            if rrset.owner in signed:
                continue
            signatures = variant_signatures.get((rrset.owner, rrset.rdtype))
            if signatures is None:
                stored = self._source_rrsets(rrset).get(rdtype.RRSIG)
                signatures = stored.rdatas if stored is not None else ()
            covered = rrset.rdtype.to_bytes(2, "big")
            rdatas = tuple(rdata for rdata in signatures if rdata[:2] == covered)
            if rdatas:
                yield RRset(rrset.owner, rdtype.RRSIG, rrset.ttl_s, rdatas)
