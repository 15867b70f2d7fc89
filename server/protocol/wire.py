"""Transport and reply types, and strict parsing of query messages (RFC 1035 section 4.1, RFC 6891)."""

import struct
from collections.abc import AsyncGenerator, Callable
from dataclasses import dataclass
from enum import IntEnum
from functools import lru_cache
from typing import Final

from lib.zonemodel import rdtype
from lib.zonemodel.name import MAX_LABEL_OCTETS, MAX_NAME_OCTETS, WireName


class Transport(IntEnum):
    """A query transport. Only UDP is falsy, so `if transport` tests for a connection."""

    UDP = 0
    TCP = 1
    TLS = 2


@dataclass(frozen=True, slots=True)
class StreamedReply:
    """A multi-message reply over TCP or TLS. Other queries on the connection are answered concurrently."""

    messages: AsyncGenerator[bytes]


@dataclass(frozen=True, slots=True)
class ForwardedReply(StreamedReply):
    """The update gateway's reply, also over UDP. `fallback` is the server's own."""

    fallback: bytes


@dataclass(frozen=True, slots=True)
class DeferredReply:
    """An expensive reply over TCP or TLS. `compute` runs in a worker thread."""

    compute: Callable[[], bytes]


type Reply = bytes | DeferredReply | StreamedReply | None
"""The result of handling a query. None means that no response is sent."""


HEADER_BYTES: Final = 12
QUERY: Final = 0
NOTIFY: Final = 4
UPDATE: Final = 5
OPCODE_MASK: Final = 0x78
"""The opcode's bits in the third byte of a message."""

_ONE_ADDITIONAL: Final = bytes(5) + b"\x01"
_OPT_START: Final = b"\x00" + rdtype.OPT.to_bytes(2, "big")
_BARE_OPT_BYTES: Final = 11
_COUNTS_OFFSET: Final = 6
_RECORD_COUNTS: Final = struct.Struct("!6x3H")
_RECORD_HEAD: Final = struct.Struct("!HHxBBxH")
"""The fields after a record's owner. For OPT, they are the type, payload size, version, flags and RDATA size."""
_QUESTION_TAIL: Final = struct.Struct("!HH")
_EXTENDED_RCODE_OFFSET: Final = 5
_QUESTION_TAIL_BYTES: Final = 5
"""Size of the root label, QTYPE and QCLASS."""


@dataclass(slots=True)  # Not frozen, which would slow down every query.
class Question:
    """A parsed question. `name` is lowercase and `end` is the offset just past the question."""

    name: WireName
    qtype: int
    qclass: int
    end: int


@dataclass(slots=True)
class Edns:
    """The fields of an OPT record (RFC 6891 section 6.1.2)."""

    payload_bytes: int
    version: int
    dnssec_ok: bool
    options: bytes = b""


@dataclass(slots=True)
class MetaRecords:
    """A query's OPT record and the offset of its TSIG record, where present."""

    edns: Edns | None
    tsig_offset: int | None


class MalformedQueryError(Exception):
    """A malformed query, which the responder answers with FORMERR."""


def opcode(packet: bytes) -> int:
    return packet[2] >> 3 & 0xF


def section_count(packet: bytes, section: int) -> int:
    """Return the record count of a section, from 0 (question) to 3 (additional)."""
    return int.from_bytes(packet[4 + 2 * section : 6 + 2 * section], "big")


def read_rcode(reply: bytes) -> int:
    """Return the RCODE of a response built by this server, including extended bits (RFC 6891 section 6.1.3).

    The server sets extended bits only in responses whose sole record is OPT, so other responses are not searched.
    """
    low = reply[3] & 0xF
    if reply[7] or reply[9] or reply[6:12] != _ONE_ADDITIONAL:
        return low
    position = HEADER_BYTES
    if section_count(reply, 0):
        while length := reply[position]:  # Labels can contain zero bytes, so `find` would be wrong.
            position += length + 1
        position += _QUESTION_TAIL_BYTES
    is_opt = reply[position : position + 3] == _OPT_START
    return reply[position + _EXTENDED_RCODE_OFFSET] << 4 | low if is_opt else low


def read_question(packet: bytes) -> Question:
    """Parse the first question. Raises MalformedQueryError if it is invalid or its name is compressed."""
    end = _skip_labels(packet, HEADER_BYTES)
    if end + 4 > len(packet) or packet[end - 1]:
        raise MalformedQueryError("truncated question or compressed QNAME")
    name = WireName(packet[HEADER_BYTES:end].lower())
    qtype, qclass = _QUESTION_TAIL.unpack_from(packet, end)
    return Question(name, qtype, qclass, end + 4)


def read_meta_records(packet: bytes, position: int) -> MetaRecords:
    """Find OPT and TSIG among the records that start at `position`.

    Raises MalformedQueryError for truncated records, trailing data, a duplicate or misplaced OPT record (RFC 6891
    section 6.1.1), or a TSIG record that is not last (RFC 8945 section 5.1).
    """
    if len(packet) == position + _BARE_OPT_BYTES and packet.startswith(_OPT_START, position):
        return _read_bare_opt(packet[_COUNTS_OFFSET:HEADER_BYTES], packet[position:])
    return _walk_records(packet, position)


@lru_cache(maxsize=256)
def _read_bare_opt(counts: bytes, opt: bytes) -> MetaRecords:
    """Read an OPT record without options. Clients send only a few different ones, so callers share the result."""
    return _walk_records(bytes(_COUNTS_OFFSET) + counts + opt, HEADER_BYTES)


def _walk_records(packet: bytes, position: int) -> MetaRecords:
    edns: Edns | None = None
    tsig_offset: int | None = None
    answers, authorities, additionals = _RECORD_COUNTS.unpack_from(packet)
    # The records of the additional section get the numbers from 0.
    for number in range(-answers - authorities, additionals):
        if tsig_offset is not None:
            raise MalformedQueryError("TSIG is not the last record")
        owner_offset = position
        head_offset = _skip_name(packet, position)
        data_offset = head_offset + _RECORD_HEAD.size
        if data_offset > len(packet):
            raise MalformedQueryError("truncated record")
        rrtype, payload_bytes, version, flags, data_bytes = _RECORD_HEAD.unpack_from(packet, head_offset)
        position = data_offset + data_bytes
        if position > len(packet):
            raise MalformedQueryError("truncated RDATA")
        if rrtype == rdtype.OPT:
            if edns is not None or number < 0 or packet[owner_offset]:
                raise MalformedQueryError("duplicate or misplaced OPT record")
            edns = Edns(payload_bytes, version, flags >= 0x80, packet[data_offset:position])
        elif rrtype == rdtype.TSIG:
            if number < 0:
                raise MalformedQueryError("TSIG record outside the additional section")
            tsig_offset = owner_offset
    if position != len(packet):
        raise MalformedQueryError("trailing data after the last record")
    return MetaRecords(edns, tsig_offset)


def _skip_name(packet: bytes, position: int) -> int:
    """Return the end offset of a name without following compression pointers."""
    if position < len(packet) and not packet[position]:
        return position + 1  # The root, which owns every OPT record.
    end = _skip_labels(packet, position)
    return end + 1 if packet[end - 1] >= 0xC0 else end


def _skip_labels(packet: bytes, position: int) -> int:
    """Return the offset after the root label, or after the first octet of a pointer."""
    start = position
    try:
        while 0 < (length := packet[position]) <= MAX_LABEL_OCTETS and position - start < MAX_NAME_OCTETS:
            position += length + 1
    except IndexError:
        raise MalformedQueryError("truncated name") from None
    if position - start >= MAX_NAME_OCTETS:
        raise MalformedQueryError("name is too long")
    if 0 < length < 0xC0:
        raise MalformedQueryError("unknown label type")
    return position + 1
