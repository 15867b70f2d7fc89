"""Wire encoding of answers, with name compression (RFC 1035 section 4.1.4)."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import takewhile
from typing import Final

from server.zone.lookup import LookupResult, negative_soa
from server.zone.table import AUTHORITATIVE, Answer, Trim, encode_headers
from zonemodel import rdtype
from zonemodel.name import WireName
from zonemodel.rrset import RRset, answer_octets

_HEADER: Final = 12
_QUESTION_TAIL: Final = 4
_POINTER: Final = 0xC000
_OWNER_POINTER: Final = b"\xc0\x0c"
_MAX_POINTER_OFFSET: Final = 0x3FFF - 255
"""The highest pointer target that remains addressable after the longest possible QNAME."""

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


class AnswerEncoder:
    """An encoder for the records that follow a question whose QNAME ends in `known_suffix`.

    If `exact`, the suffix is the entire QNAME and pointers are final. Otherwise they are relocated per query
    using `relocation_mask`. If not `adjacent`, other records may precede these, so pointers refer only to the question.
    Encoding stops after the first record that exceeds `max_octets`.
    """

    def __init__(
        self, known_suffix: WireName, *, exact: bool, adjacent: bool = True, max_octets: int = _MAX_MESSAGE_OCTETS
    ) -> None:
        self.max_octets = max_octets
        self.body = bytearray()
        self.relocations: list[int] = []
        self._exact = exact
        self._adjacent = adjacent
        self._start = _HEADER + _QUESTION_TAIL + (len(known_suffix) if exact else 0)
        self._offsets: dict[bytes, int] = {}
        self._hops: dict[bytes, int] = {}
        end = self._start - _QUESTION_TAIL
        name: bytes = known_suffix
        while len(name) > 1:
            self._offsets[name] = end - len(name)
            name = name[name[0] + 1 :]

    def add(self, rrset: RRset, qname: bytes) -> int:
        """Append an RRset and return the number of records written. Owner `qname` points to the question."""
        head = rrset.rdtype.to_bytes(2, "big") + b"\x00\x01" + rrset.ttl_s.to_bytes(4, "big")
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
                if self._exact and len(body) - start == len(_OWNER_POINTER):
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
        return sum(self.add(rrset, qname) for rrset in rrsets)

    @property
    def may_fit(self) -> bool:
        return len(self.body) <= self.max_octets

    @property
    def relocation_mask(self) -> int:
        """The integer that, when added to the body, increments every relocatable pointer by one."""
        last = len(self.body)
        return sum(1 << 8 * (last - position - 2) for position in self.relocations)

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
        """Append a name, compressing the longest suffix that is already in the message."""
        new_suffixes: list[bytes] = []
        while len(name) > 1:
            key = name.lower()
            offset = self._offsets.get(key)
            if offset is not None:
                if not self._exact and self.may_fit:
                    self.relocations.append(len(self.body))
                self.body += ((_POINTER + offset) & 0xFFFF).to_bytes(2, "big")
                if new_suffixes:
                    self._record_hops(new_suffixes, self._hops.get(key, 0) + 1)
                return
            position = self._start + len(self.body)
            if self._adjacent and position <= _MAX_POINTER_OFFSET:
                self._offsets[key] = position
                new_suffixes.append(key)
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


def encode_reply(
    reply: LookupResult, qname: WireName, known_suffix: WireName, *, exact: bool, max_octets: int = _MAX_MESSAGE_OCTETS
) -> Answer:
    """Encode a lookup result. RRsets owned by `qname` take their owner name from the question.

    Encoding stops beyond `max_octets`, because such an answer is truncated anyway.
    """
    encoder = AnswerEncoder(known_suffix, exact=exact, max_octets=max_octets)
    answers = encoder.add_all(reply.answer, qname)
    authorities = encoder.add_all(reply.authority, qname) + reply.denial
    additionals = encoder.add_all(reply.glue, qname)
    flags = reply.rcode | (AUTHORITATIVE if reply.authoritative else 0)
    trims = []
    for rrset in takewhile(lambda _: encoder.may_fit, reply.additional):
        trims.append(Trim(len(encoder.body), encode_headers(flags, answers, authorities, additionals)))
        additionals += encoder.add(rrset, qname)
    body, headers = bytes(encoder.body), encode_headers(flags, answers, authorities, additionals)
    return Answer(headers, body, encoder.relocation_mask, reply.denial, tuple(reversed(trims)))


def encode_single_rrset(rrset: RRset, known_suffix: WireName, exact: bool) -> Answer:
    """Encode a positive answer that consists of one RRset owned by the QNAME."""
    if rrset.rdtype in COMPRESSIBLE_LAYOUTS or (
        len(rrset.rdatas) > 1 and answer_octets(rrset.rdatas) > _MAX_MESSAGE_OCTETS
    ):
        encoder = AnswerEncoder(known_suffix, exact=exact)
        count = encoder.add(rrset, rrset.owner)
        return Answer(encode_headers(AUTHORITATIVE, count, 0, 0), bytes(encoder.body), encoder.relocation_mask)
    headers = encode_headers(AUTHORITATIVE, len(rrset.rdatas), 0, 0)
    head = _OWNER_POINTER + rrset.rdtype.to_bytes(2, "big") + b"\x00\x01" + rrset.ttl_s.to_bytes(4, "big")
    return Answer(headers, b"".join([head + len(rdata).to_bytes(2, "big") + rdata for rdata in rrset.rdatas]))


def encode_soa(soa: RRset) -> Answer:
    """Encode the SOA for negative answers so that it can follow any other records."""
    encoder = AnswerEncoder(soa.owner, exact=False, adjacent=False)
    encoder.add(negative_soa(soa), b"")
    return Answer(encode_headers(0, 0, 0, 0), bytes(encoder.body), encoder.relocation_mask)


def _name_end(rdata: bytes, position: int) -> int:
    while length := rdata[position]:
        position += length + 1
    return position + 1
