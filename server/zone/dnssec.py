"""Denial of existence by NSEC records (RFC 4034 section 4, RFC 4035 section 3.1.3).

Owns the chain in canonical order. Never makes a record.

Denial of existence by NSEC3 records (RFC 5155 section 7.2).

Owns hashing and the chain in hash order. Never makes a record.

Signatures and denials of a zone that was signed before it came here (RFC 4035 section 3.1, RFC 5155 section 7.2).

Owns which RRSIG, NSEC and NSEC3 records go with a reply. Never signs, checks or makes any.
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
    """NSEC sets by the canonical order of their owners (RFC 4034 section 6.1); `order` holds the sort key of each."""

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
        yield from self._matching_or_covering(
            name
        )  # an empty non-terminal has no record: the one before it shows that nothing stands there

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
"""Another flag in NSEC3PARAM names no chain that may be used (RFC 5155 section 4.1.2)."""

_SALT_LENGTH_OFFSET: Final = 4


@dataclass(frozen=True, slots=True)
class Nsec3Chain:
    """NSEC3 sets of one parameter set by the order of their hashes."""

    index: ZoneIndex
    iterations: int
    salt: bytes
    hashes: tuple[bytes, ...]
    sets: tuple[RRset, ...]

    @classmethod
    def from_index(cls, index: ZoneIndex) -> Nsec3Chain | None:
        """Return the longest chain that an NSEC3PARAM record at the apex names, None without one that we can hash for.

        A zone that goes over to other parameters holds records of both, and those of a chain that is not complete are named by none
        (RFC 5155 sections 4.1.2 and 7.1).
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
        else:  # an unsigned delegation that opted out (RFC 5155 section 7.2.4)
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
        """Return the closest name above that has a record of its own, and the proof of it (RFC 5155 section 7.2.1)."""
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
        """Yield the set whose interval holds the name's hash; the last one reaches round to the first."""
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
    """Return what of NSEC3 and NSEC3PARAM data says how names are hashed: algorithm, iterations, and the salt with its length."""
    end = _SALT_LENGTH_OFFSET + 1 + rdata[_SALT_LENGTH_OFFSET]
    return rdata[:1] + rdata[2:end]


def _decode_owner_hash(owner: WireName) -> bytes | None:
    """Return the hash that an NSEC3 owner's first label spells, None when it spells none."""
    try:
        return b32hexdecode(owner[1 : owner[0] + 1], casefold=True)
    except ValueError:
        return None


class DenialChain(Protocol):
    """The records that prove what a zone does not hold, one chain of them; each method yields the sets of a proof."""

    def prove_nxdomain(self, name: WireName) -> Iterator[RRset]:
        """Neither the name exists nor a wildcard that covers it."""

    def prove_nodata(self, name: WireName) -> Iterator[RRset]:
        """The name exists, or may in an unsigned child zone, without the type."""

    def prove_wildcard_nodata(self, name: WireName) -> Iterator[RRset]:
        """The name does not exist, and the wildcard that covers it lacks the type."""

    def prove_wildcard_answer(self, name: WireName) -> Iterator[RRset]:
        """The name does not exist, so that it was right to use the wildcard."""


@dataclass(frozen=True, slots=True)
class DnssecProofs:
    """What a signed zone adds to replies."""

    index: ZoneIndex
    chain: DenialChain

    @classmethod
    def from_index(cls, index: ZoneIndex) -> DnssecProofs | None:
        """Return the proofs of a zone, None when its SOA is not signed."""
        if rdtype.RRSIG not in index.rrsets_at(index.origin):
            return None
        nsec3 = Nsec3Chain.from_index(index)
        return cls(index, NsecChain.from_index(index) if nsec3 is None else nsec3)

    def add_to(self, result: LookupResult) -> None:
        """Put signatures and proofs into a reply; the SOA of a denial becomes a record like others."""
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
        """Return what stands where a set comes from: at its owner, which NSEC3 records have without making it a name, or at a wildcard."""
        sets = self.index.rrsets_at(rrset.owner)
        if rrset.rdtype in sets or not self._is_wildcard_answer(rrset.owner):
            return sets
        return self.index.rrsets_at(wildcard_name(self.index.closest_encloser(rrset.owner)))

    def _with_signatures(self, rrsets: list[RRset]) -> Iterator[RRset]:
        """Yield each set with its signatures behind it; sets that have none, such as those of a child zone, alone.

        A reply to ANY or RRSIG has them already.
        """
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
