"""Wire-format RRsets (RFC 2181 section 5) and zones, shared by master files, snapshots and the name server."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final

from lib.zonemodel.name import WireName

_MAX_MESSAGE_OCTETS: Final = 65535
_MESSAGE_OVERHEAD_OCTETS: Final = 12 + 255 + 4 + 11
"""The size of the header, the longest possible question and an OPT record."""
_RECORD_OVERHEAD_OCTETS: Final = 12
"""The size of a record with a compressed owner name, excluding RDATA."""

MAX_ANSWER_OCTETS: Final = _MAX_MESSAGE_OCTETS - _MESSAGE_OVERHEAD_OCTETS
"""The largest RRset that fits in a TCP response to any question (RFC 1035 section 4.2.2)."""


@dataclass(frozen=True, slots=True)
class RRset:
    """The records of one name and type. `owner` is lowercase, and `rdatas` are uncompressed and unique."""

    owner: WireName
    rdtype: int
    ttl_s: int
    rdatas: tuple[bytes, ...]


@dataclass(frozen=True, slots=True)
class RRsetVariant:
    """One of the possible answers of a weighted RRset, with the RDATA of its own RRSIG records."""

    weight: int
    rrset: RRset
    signatures: tuple[bytes, ...] = ()


@dataclass(frozen=True, slots=True)
class ZoneData:
    """A complete zone with a lowercase `origin`, unordered RRsets and exactly one SOA record.

    `warnings` lists problems corrected during parsing, and `skipped` the RRsets that were outside the zone.
    `comments` has the comments that follow the records of a set, by owner and type.
    """

    origin: WireName
    rrsets: tuple[RRset, ...]
    warnings: tuple[str, ...] = field(default=(), compare=False)
    skipped: tuple[tuple[WireName, int], ...] = field(default=(), compare=False)
    comments: Mapping[tuple[WireName, int], tuple[str, ...]] = field(default_factory=dict, compare=False)


def answer_octets(rdatas: Iterable[bytes]) -> int:
    """Return the size of an RRset in the answer section."""
    return sum(len(rdata) + _RECORD_OVERHEAD_OCTETS for rdata in rdatas)
