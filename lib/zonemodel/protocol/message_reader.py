"""Parser for transfer, NOTIFY and update response messages from other name servers."""

from dataclasses import dataclass
from struct import Struct, error
from typing import Final

from lib.zonemodel import rdtype
from lib.zonemodel.name import WireName
from lib.zonemodel.protocol.rdata import locate_records, read_name, read_rdata
from lib.zonemodel.protocol.record import Record

_HEADER: Final = Struct("!2s2B4H")
_CLASS_IN: Final = 1
_UPDATE: Final = 5
_META_TYPES: Final = frozenset(
    {rdtype.OPT, rdtype.TKEY, rdtype.TSIG, rdtype.IXFR, rdtype.AXFR, rdtype.ANY, rdtype.MAILA}
)


@dataclass(frozen=True, slots=True)
class Message:
    """A parsed message. `question` is (name, type, class); `tsig_offset` is the start of any TSIG record."""

    id_octets: bytes
    opcode: int
    is_reply: bool
    is_authoritative: bool
    rcode: int
    question: tuple[WireName, int, int] | None
    answer: tuple[Record, ...]
    authority: tuple[Record, ...]
    tsig_offset: int | None
    packet: bytes


def read_message(packet: bytes) -> Message:
    """Parse a complete message. Raises ValueError if it is malformed.

    The sections of an UPDATE are skipped, because a response can echo prerequisites and deletions, which are not
    zone data (RFC 2136 section 3.8).
    """
    try:
        id_octets, high, low, questions, answers, authorities, additionals = _HEADER.unpack_from(packet)
        if questions > 1:
            raise ValueError(f"a message must have at most one question, got {questions}")
        name_cache: dict[int, bytes] = {}
        question, position = None, _HEADER.size
        if questions:
            name, position = read_name(packet, position, name_cache)
            question = WireName(name.lower()), *_read_type_and_class(packet, position)
            position += 4
        opcode = high >> 3 & 0xF
        if opcode == _UPDATE:
            answers, authorities, additionals = 0, 0, answers + authorities + additionals
        answer, position = _read_records(packet, position, answers, name_cache)
        authority, position = _read_records(packet, position, authorities, name_cache)
        additional, position = locate_records(packet, position, additionals, name_cache)
    except error as exc:
        raise ValueError("truncated message") from exc
    if position != len(packet):
        raise ValueError("trailing data after the last record")
    tsig_offset = next((each.offset for each in additional if each.rdtype == rdtype.TSIG), None)
    is_reply = bool(high & 0x80)
    return Message(
        id_octets, opcode, is_reply, bool(high & 4), low & 0xF, question, answer, authority, tsig_offset, packet
    )


def _read_type_and_class(packet: bytes, position: int) -> tuple[int, int]:
    if position + 4 > len(packet):
        raise ValueError("truncated question")
    return int.from_bytes(packet[position : position + 2], "big"), int.from_bytes(
        packet[position + 2 : position + 4], "big"
    )


def _read_records(
    packet: bytes, position: int, count: int, name_cache: dict[int, bytes]
) -> tuple[tuple[Record, ...], int]:
    records: list[Record] = []
    headers, end = locate_records(packet, position, count, name_cache)
    for header in headers:
        rrtype = header.rdtype
        if header.rdclass != _CLASS_IN or rrtype in _META_TYPES or not rrtype:
            raise ValueError(f"a record of type {rrtype} and class {header.rdclass} is not valid zone data")
        rdata = read_rdata(packet, header.rdata_offset, header.rdata_bytes, rrtype, name_cache)
        records.append(Record(WireName(header.owner.lower()), rrtype, header.ttl_s, rdata))
    return tuple(records), end
