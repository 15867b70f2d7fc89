"""Selection of RRSIG, NSEC and NSEC3 records from pre-signed zones (RFC 4035 section 3.1, RFC 5155 section 7.2).

The server does not sign zones or validate signatures.
"""

from __future__ import annotations

import hashlib
from base64 import b32hexdecode
from bisect import bisect_right
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final, Protocol

from server.zone.index import RRsetsByType, ZoneIndex, wildcard_name
from server.zone.lookup import NXDOMAIN, LookupResult, negative_soa
from zonemodel import rdtype
from zonemodel.name import WireName, wire_labels
from zonemodel.rrset import RRset


@dataclass(frozen=True, slots=True)
class NsecChain:
    """NSEC RRsets and their sort keys, in canonical name order (RFC 4034 section 6.1)."""

    index: ZoneIndex
    sort_keys: tuple[list[bytes], ...]
    sets: tuple[RRset, ...]

    @classmethod
    def from_index(cls, index: ZoneIndex) -> NsecChain:
        entries = [
            (_canonical_sort_key(owner), sets[rdtype.NSEC]) for owner, sets in index.sets.items() if rdtype.NSEC in sets
        ]
        entries.sort(key=lambda pair: pair[0])
        return cls(index, tuple(key for key, _ in entries), tuple(rrset for _, rrset in entries))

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
        position = bisect_right(self.sort_keys, _canonical_sort_key(name))
        if position:
            yield self.sets[position - 1]


def _canonical_sort_key(name: WireName) -> list[bytes]:
    return [label.lower() for label in reversed(wire_labels(name))]


_SHA1_AND_NO_FLAGS: Final = b"\x01\x00"
"""NSEC3PARAM records with nonzero flags must be ignored (RFC 5155 section 4.1.2)."""

_SALT_LENGTH_OFFSET: Final = 4


@dataclass(frozen=True, slots=True)
class Nsec3Chain:
    """The NSEC3 RRsets that share one set of hash parameters, in hash order."""

    index: ZoneIndex
    iterations: int
    salt: bytes
    hashes: tuple[bytes, ...]
    sets: tuple[RRset, ...]

    @classmethod
    def from_index(cls, index: ZoneIndex) -> Nsec3Chain | None:
        """Return the longest chain that has a supported NSEC3PARAM record, or None.

        During a parameter change the zone has two chains, and an incomplete one has no NSEC3PARAM (RFC 5155
        sections 4.1.2 and 7.1).
        """
        usable = [rdata for rdata in _nsec3param_rdatas(index) if rdata[:2] == _SHA1_AND_NO_FLAGS]
        if not usable:
            return None
        chains: dict[bytes, list[tuple[bytes, RRset]]] = {_hash_parameters(rdata): [] for rdata in usable}
        for owner, sets in index.sets.items():
            if rdtype.NSEC3 in sets and (digest := _decode_owner_hash(owner)) is not None:
                records = sets[rdtype.NSEC3]
                chain = chains.get(_hash_parameters(records.rdatas[0]))
                if chain is not None:
                    chain.append((digest, records))
        parameters, longest = max(chains.items(), key=lambda each: len(each[1]))
        longest.sort(key=lambda pair: pair[0])
        iterations, salt = int.from_bytes(parameters[1:3], "big"), parameters[4:]
        return cls(
            index, iterations, salt, tuple(digest for digest, _ in longest), tuple(rrset for _, rrset in longest)
        )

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
        next_closer = name
        for ancestor in self.index.ancestors(name):
            if self.index.exists(ancestor) and (exact := self._matching(ancestor)) is not None:
                return ancestor, [exact, *self._covering(next_closer)]
            next_closer = ancestor
        return self.index.origin, []

    def _matching(self, name: WireName) -> RRset | None:
        position = bisect_right(self.hashes, digest := self._hash(name))
        return self.sets[position - 1] if position and self.hashes[position - 1] == digest else None

    def _covering(self, name: WireName) -> Iterator[RRset]:
        """Yield the NSEC3 RRset that covers the name's hash, wrapping around at the end of the chain."""
        if self.sets:
            yield self.sets[bisect_right(self.hashes, self._hash(name)) - 1]

    def _hash(self, name: WireName) -> bytes:
        digest = hashlib.sha1(name + self.salt, usedforsecurity=False).digest()
        for _ in range(self.iterations):
            digest = hashlib.sha1(digest + self.salt, usedforsecurity=False).digest()
        return digest


def _nsec3param_rdatas(index: ZoneIndex) -> tuple[bytes, ...]:
    rrset = index.rrsets_at(index.origin).get(rdtype.NSEC3PARAM)
    return () if rrset is None else rrset.rdatas


def _hash_parameters(rdata: bytes) -> bytes:
    """Extract the algorithm, iterations and length-prefixed salt from NSEC3 or NSEC3PARAM RDATA."""
    end = _SALT_LENGTH_OFFSET + 1 + rdata[_SALT_LENGTH_OFFSET]
    return rdata[:1] + rdata[2:end]


def _decode_owner_hash(owner: WireName) -> bytes | None:
    """Decode the hash in an NSEC3 owner name, or return None if it is not Base32hex."""
    try:
        return b32hexdecode(owner[1 : owner[0] + 1], casefold=True)
    except ValueError:
        return None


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
        if rdtype.RRSIG not in index.rrsets_at(index.origin):
            return None
        nsec3 = Nsec3Chain.from_index(index)
        return cls(index, NsecChain.from_index(index) if nsec3 is None else nsec3)

    def add_to(self, result: LookupResult) -> None:
        """Add signatures and proofs to a result. A negative answer gets an explicit SOA so that it can have an
        RRSIG.
        """
        proofs = list(self._denial_rrsets(result))
        if (
            result.authority
            and (delegation := self.index.rrsets_at(result.authority[0].owner).get(rdtype.DS)) is not None
        ):
            result.authority.append(delegation)
        if result.denial:
            result.denial = False
            result.authority.append(negative_soa(self.index.rrsets_at(self.index.origin)[rdtype.SOA]))
        for proof in proofs:
            if proof not in result.authority:
                result.authority.append(proof)
        result.answer = list(self._with_signatures(result.answer))
        result.authority = list(self._with_signatures(result.authority))
        result.additional = list(self._with_signatures(result.additional))

    def _denial_rrsets(self, result: LookupResult) -> Iterator[RRset]:
        index, last = self.index, result.chain[-1]
        for name in result.chain[:-1]:
            if self._is_wildcard_answer(name):
                yield from self.chain.prove_wildcard_answer(name)
        if result.authority:  # a referral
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

    def _with_signatures(self, rrsets: list[RRset]) -> Iterator[RRset]:
        """Yield each RRset followed by its RRSIGs, unless they are already present (QTYPE ANY or RRSIG)."""
        signed = {rrset.owner for rrset in rrsets if rrset.rdtype == rdtype.RRSIG}
        for rrset in rrsets:
            yield rrset
            if rrset.owner in signed:
                continue
            signatures = self._source_rrsets(rrset).get(rdtype.RRSIG)
            if signatures is None:
                continue
            covered = rrset.rdtype.to_bytes(2, "big")
            rdatas = tuple(rdata for rdata in signatures.rdatas if rdata[:2] == covered)
            if rdatas:
                yield RRset(rrset.owner, rdtype.RRSIG, rrset.ttl_s, rdatas)
