"""The precompiled answer tables that the fast path reads.

Compression pointers that depend on the QNAME length are stored as if that length were 0. Treating the body as one
big integer, `relocation_mask` has a 1 at each such pointer, so adding `length` times the mask relocates them all.
"""

from __future__ import annotations

import struct
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cache
from itertools import count
from typing import Final

from server.zone.persistent import PersistentMap
from zonemodel.name import WireName
from zonemodel.rdtype import new_qtype_counts

AUTHORITATIVE: Final = 0x0400
TRUNCATED: Final = 0x0200

HeaderVariants = tuple[bytes, bytes, bytes, bytes]
"""A response header without its ID, in four variants. Bit 0 of the index is RD, and bit 1 means OPT is present."""


@cache
def encode_headers(flags: int, answers: int, authorities: int, additionals: int) -> HeaderVariants:
    """Encode all header variants. `flags` includes the RCODE but not QR or RD (RFC 1035 section 4.1.1)."""

    def head(variant: int) -> bytes:
        first = 0x8000 | flags | (0x0100 if variant & 1 else 0)
        return struct.pack("!5H", first, 1, answers, authorities, additionals + (variant >> 1))

    return head(0), head(1), head(2), head(3)


@dataclass(frozen=True, slots=True)
class Trim:
    """A point at which optional records can be cut from an answer: the remaining body size and its headers."""

    size: int
    headers: HeaderVariants


@dataclass(frozen=True, slots=True)
class Answer:
    """The encoded records between a response's question and its OPT record.

    A nonzero `relocation_mask` means that `body` needs pointer relocation. If `soa` is set, the zone's negative SOA
    must be appended, and `headers` already count it. `trims` are ordered longest first.
    """

    headers: HeaderVariants
    body: bytes
    relocation_mask: int = 0
    soa: bool = False
    trims: tuple[Trim, ...] = ()

    def minimal(self) -> Answer:
        """Return the answer without its optional records, unless it is a referral."""
        if not self.trims or any(self.headers[0][6:8]):  # NSCOUNT
            return self
        trim = self.trims[-1]
        return Answer(trim.headers, self.body[: trim.size], self.relocation_mask >> 8 * (len(self.body) - trim.size))

    def body_for(self, length: int) -> bytes:
        """Return the body with its pointers relocated for a QNAME of `length` octets."""
        if not self.relocation_mask:
            return self.body
        return (int.from_bytes(self.body, "big") + length * self.relocation_mask).to_bytes(len(self.body), "big")


COMPUTED: Final = Answer(encode_headers(0, 0, 0, 0), b"")
"""A sentinel, compared by identity, for answers that the slow path must compute."""


@dataclass(frozen=True, slots=True)
class Cover:
    """The answers for nonexistent names below a closest encloser.

    `wildcard` is the matching wildcard name, or empty. `default` answers the types that have no wildcard entry.
    """

    wildcard: bytes
    default: Answer


@dataclass(frozen=True, slots=True)
class Node:
    """The fallback answers at an existing name: `default` for missing types, `below` for nonexistent descendants."""

    default: Answer
    below: Cover


@dataclass(frozen=True, slots=True)
class TablePatch:
    """The names changed since `base_version`, each with the types that it now answers (none if removed)."""

    base_version: int
    names: Mapping[WireName, tuple[int, ...]]


_versions: Final = count()


@dataclass(frozen=True, slots=True)
class ZoneTable:
    """The answer table for one zone version. Only `query_counts` is mutable.

    Attributes:
        answers: Answers keyed by the lowercase owner name followed by the two-byte type.
        soa: The SOA record for negative answers (RFC 2308 section 3).
        signed: Whether queries with the DO bit need the slow path. Precompiled answers omit signatures.
        query_counts: Query counts, indexed by `rdtype.QTYPE_INDEX`.
        version: A number that is unique to this table.
        patch: The changes from the table that this one was derived from, if any.
    """

    apex: WireName
    answers: PersistentMap[bytes, Answer]
    nodes: PersistentMap[bytes, Node]
    soa: Answer
    signed: bool = False
    query_counts: list[int] = field(default_factory=new_qtype_counts, compare=False)
    version: int = field(default_factory=lambda: next(_versions), compare=False)
    patch: TablePatch | None = field(default=None, compare=False)


_SERVFAIL: Final = Answer(encode_headers(2, 0, 0, 0), b"")


def servfail_table(apex: WireName) -> ZoneTable:
    """Return the table of a zone that answers SERVFAIL to everything."""
    nodes = PersistentMap[bytes, Node].from_mapping({apex: Node(_SERVFAIL, Cover(b"", _SERVFAIL))})
    return ZoneTable(apex, PersistentMap[bytes, Answer].from_mapping({}), nodes, _SERVFAIL)
