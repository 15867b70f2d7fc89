"""Wire encoding of answers, with name compression (RFC 1035 section 4.1.4)."""

import struct
from collections.abc import Iterable
from dataclasses import dataclass
from functools import lru_cache
from typing import Final

from lib.zonemodel import rdtype
from lib.zonemodel.name import WireName
from lib.zonemodel.rrset import RRset
from server.zone.lookup import LookupResult

_HEADER: Final = 12
_QUESTION_TAIL: Final = 4
_POINTER: Final = 0xC000
_OWNER_POINTER: Final = b"\xc0\x0c"
_RECORD_HEAD: Final = struct.Struct("!HHI")
_MAX_POINTER_OFFSET: Final = 0x3FFF
_MAX_MESSAGE_OCTETS: Final = 65535

_MAX_POINTER_HOPS: Final = 8
"""Limit on chained compression pointers, because parsers reject long chains (RFC 9267 section 2)."""

COMPRESSIBLE_LAYOUTS: Final = {
    rdtype.NS: (0, 1),
    rdtype.MD: (0, 1),
    rdtype.MF: (0, 1),
    rdtype.CNAME: (0, 1),
    rdtype.SOA: (0, 2),
    rdtype.MB: (0, 1),
    rdtype.MG: (0, 1),
    rdtype.MR: (0, 1),
    rdtype.PTR: (0, 1),
    rdtype.MINFO: (0, 2),
    rdtype.MX: (2, 1),
}
"""Types whose RDATA may be compressed (RFC 3597 section 4), with the first name's offset and the name count."""

AUTHORITATIVE: Final = 0x0400
TRUNCATED: Final = 0x0200

type HeaderVariants = tuple[bytes, bytes, bytes, bytes]
"""A response header without its ID, in four variants. Bit 0 of the index is RD, and bit 1 means OPT is present."""


@lru_cache(maxsize=1024)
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


@dataclass(slots=True)  # Not frozen, which would slow down every query.
class Answer:
    """The encoded records between a response's question and its OPT record.

    `trims` are ordered longest first. `is_drawn` is true if a record was chosen at random, from a weighted RRset.
    """

    headers: HeaderVariants
    body: bytes
    trims: tuple[Trim, ...] = ()
    is_drawn: bool = False


class AnswerEncoder:
    """An encoder for the records that follow a question. It stops after the first record that exceeds `max_octets`."""

    def __init__(self, qname: bytes, max_octets: int) -> None:
        self.max_octets = max_octets
        self.body = bytearray()
        self._start = _HEADER + len(qname) + _QUESTION_TAIL
        self._offsets: dict[bytes, int] = {}
        self._hops: dict[bytes, int] = {}
        self._unindexed = qname
        """The part of the QNAME that is not in `_offsets` yet. Most answers have no name to compress."""

    def add(self, rrset: RRset, qname: bytes) -> int:
        """Append an RRset and return the number of records written. Owner `qname` points to the question."""
        head = _RECORD_HEAD.pack(rrset.rdtype, 1, rrset.ttl_s)
        layout = COMPRESSIBLE_LAYOUTS.get(rrset.rdtype)
        body, max_octets, owner, count = self.body, self.max_octets, b"", 0
        if rrset.owner == qname:
            owner = _OWNER_POINTER
        for rdata in rrset.rdatas:
            if len(body) > max_octets:
                break
            if owner:
                body += owner
            else:
                start = len(body)
                self._write_name(rrset.owner)
                if len(body) - start == len(_OWNER_POINTER):
                    owner = bytes(body[start:])  # Reuse this pointer for the rest of the RRset.
            if layout is None:
                body += head + len(rdata).to_bytes(2, "big") + rdata
            else:
                body += head
                self._write_rdata(rdata, *layout)
            count += 1
        return count

    def add_all(self, rrsets: Iterable[RRset], qname: bytes) -> int:
        """Append RRsets and return the number of records written."""
        count = 0
        for rrset in rrsets:
            count += self.add(rrset, qname)
        return count

    def _write_rdata(self, rdata: bytes, prefix_bytes: int, names: int) -> None:
        length_offset = len(self.body)
        self.body += b"\0\0" + rdata[:prefix_bytes]
        position = prefix_bytes
        for _ in range(names):
            end = _name_end(rdata, position)
            self._write_name(rdata[position:end])
            position = end
        self.body += rdata[position:]
        self.body[length_offset : length_offset + 2] = (len(self.body) - length_offset - 2).to_bytes(2, "big")

    def _write_name(self, name: bytes) -> None:
        """Append a name, compressing the longest suffix that is already in the message.

        A suffix with capital letters is neither compressed nor pointed to, which keeps its case (RFC 4343 section 4.1).
        """
        while (size := len(suffix := self._unindexed)) > 1:
            self._offsets[suffix] = self._start - _QUESTION_TAIL - size
            self._unindexed = suffix[suffix[0] + 1 :]
        new_suffixes: list[bytes] = []
        while len(name) > 1:
            offset = self._offsets.get(name)
            if offset is not None:
                self.body += (_POINTER + offset).to_bytes(2, "big")
                if new_suffixes:
                    self._record_hops(new_suffixes, self._hops.get(name, 0) + 1)
                return
            position = self._start + len(self.body)
            if position <= _MAX_POINTER_OFFSET and name == name.lower():
                self._offsets[name] = position
                new_suffixes.append(name)
            label = name[0] + 1
            self.body += name[:label]
            name = name[label:]
        self.body.append(0)

    def _record_hops(self, names: list[bytes], hops: int) -> None:
        """Record the pointer chain length of these names. At the limit, stop using them as pointer targets."""
        for name in names:
            if hops < _MAX_POINTER_HOPS:
                self._hops[name] = hops
            else:
                del self._offsets[name]


def encode_reply(reply: LookupResult, qname: WireName, max_octets: int = _MAX_MESSAGE_OCTETS) -> Answer:
    """Encode a lookup result. RRsets owned by `qname` take their owner name from the question.

    Encoding stops beyond `max_octets`, because such an answer is truncated anyway.
    """
    flags = reply.rcode | (AUTHORITATIVE if reply.authoritative else 0)
    encoder = AnswerEncoder(qname, max_octets)
    answers = encoder.add_all(reply.answer, qname)
    authorities = encoder.add_all(reply.authority, qname) if reply.authority else 0
    additionals = encoder.add_all(reply.glue, qname) if reply.glue else 0
    trims = []
    for rrset in reply.additional:
        if len(encoder.body) > max_octets:
            break
        trims.append(Trim(len(encoder.body), encode_headers(flags, answers, authorities, additionals)))
        additionals += encoder.add(rrset, qname)
    body, headers = bytes(encoder.body), encode_headers(flags, answers, authorities, additionals)
    return Answer(headers, body, tuple(trims[::-1]), bool(reply.variant_signatures))


def _name_end(rdata: bytes, position: int) -> int:
    while length := rdata[position]:
        position += length + 1
    return position + 1
