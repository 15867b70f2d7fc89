"""How a query came, and what a reply is that is not one message at once.

The octets of a query, read step by step and checked whole (RFC 1035 section 4.1, RFC 6891).

Owns what is well-formed. Used off the fast path only; never decides an answer.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Callable
from dataclasses import dataclass
from enum import IntEnum
from typing import Final

from zonemodel import rdtype
from zonemodel.name import MAX_LABEL_OCTETS, MAX_NAME_OCTETS, WireName


class Transport(IntEnum):
    """False for UDP alone: the one transport with short replies and senders that anybody can pretend to be."""

    UDP = 0
    TCP = 1
    TLS = 2


@dataclass(frozen=True, slots=True)
class StreamedReply:
    """A reply of many messages, for a stream only; other queries of the connection are answered while it is under way."""

    messages: AsyncGenerator[bytes]


@dataclass(frozen=True, slots=True)
class DeferredReply:
    """A reply of one message that takes so long that it is made beside the event loop, for a stream only.

    `make` may be called on any thread.
    """

    compute: Callable[[], bytes]


Reply = bytes | DeferredReply | StreamedReply | None
"""One message, now or later, many, or silence."""


HEADER_BYTES: Final = 12
QUERY: Final = 0
NOTIFY: Final = 4

_ONE_ADDITIONAL: Final = bytes(5) + b"\x01"
_OPT_START: Final = b"\x00" + rdtype.OPT.to_bytes(2, "big")
_EXTENDED_RCODE_OFFSET: Final = 5
_QUESTION_TAIL_BYTES: Final = 5
"""From the last octet of a question's name to its end."""


@dataclass(frozen=True, slots=True)
class Question:
    """`name` is lowercase; `end` is where the question ends in the packet."""

    name: WireName
    qtype: int
    qclass: int
    end: int


@dataclass(frozen=True, slots=True)
class Edns:
    """What an OPT record says (RFC 6891 section 6.1.2)."""

    payload_bytes: int
    version: int
    dnssec_ok: bool
    options: bytes = b""


@dataclass(frozen=True, slots=True)
class MetaRecords:
    """What matters of the records behind a question: OPT, and where a TSIG record begins that is the last one (RFC 8945)."""

    edns: Edns | None
    tsig_offset: int | None


class MalformedQueryError(Exception):
    """A packet that is no well-formed query. Stays inside the responder: peers are told FORMERR."""


def opcode(packet: bytes) -> int:
    return packet[2] >> 3 & 0xF


def section_count(packet: bytes, section: int) -> int:
    """Return a header count: section 0 is the question, 3 the additional one."""
    return int.from_bytes(packet[4 + 2 * section : 6 + 2 * section], "big")


def read_rcode(reply: bytes) -> int:
    """Return the RCODE of one of our replies, with the upper bits that its OPT record may hold (RFC 6891 section 6.1.3).

    They are looked for only where there is nothing but OPT behind the question: such RCODEs bring no records.
    """
    low = reply[3] & 0xF
    if reply[6:12] != _ONE_ADDITIONAL:
        return low
    position = HEADER_BYTES
    if section_count(reply, 0):
        while length := reply[position]:  # a label may hold the octet 0, too
            position += length + 1
        position += _QUESTION_TAIL_BYTES
    is_opt = reply[position : position + 3] == _OPT_START
    return reply[position + _EXTENDED_RCODE_OFFSET] << 4 | low if is_opt else low


def read_question(packet: bytes) -> Question:
    """Return the first question; raises MalformedError, also for a compressed name, which has nothing to point at."""
    end = _skip_labels(packet, HEADER_BYTES)
    if end >= len(packet) or packet[end - 1]:
        raise MalformedQueryError("the question name is cut short or compressed")
    if end + 4 > len(packet):
        raise MalformedQueryError("the question is cut short")
    name = WireName(packet[HEADER_BYTES:end].lower())
    qtype, qclass = int.from_bytes(packet[end : end + 2], "big"), int.from_bytes(packet[end + 2 : end + 4], "big")
    return Question(name, qtype, qclass, end + 4)


def read_meta_records(packet: bytes, position: int) -> MetaRecords:
    """Walk the records after the question, which begin at `position`.

    Raises MalformedError for records that are cut short, for octets after the last one, for an OPT record that is not alone, not in
    the additional section or not owned by the root (RFC 6891 section 6.1.1), and for TSIG elsewhere than at the end (RFC 8945
    section 5.1).
    """
    edns: Edns | None = None
    tsig_offset: int | None = None
    for section in (1, 2, 3):
        for _ in range(section_count(packet, section)):
            if tsig_offset is not None:
                raise MalformedQueryError("a record follows TSIG")
            owner_offset = position
            position = _skip_name(packet, position)
            fixed = packet[position : position + 10]
            if len(fixed) < 10:
                raise MalformedQueryError("a record is cut short")
            data_offset = position + 10
            position = data_offset + int.from_bytes(fixed[8:10], "big")
            if position > len(packet):
                raise MalformedQueryError("record data are cut short")
            rrtype = int.from_bytes(fixed[:2], "big")
            if rrtype == rdtype.OPT:
                if edns is not None or section != 3 or packet[owner_offset]:
                    raise MalformedQueryError("an OPT record is out of place")
                edns = _parse_edns(fixed, packet[data_offset:position])
            elif rrtype == rdtype.TSIG:
                if section != 3:
                    raise MalformedQueryError("a TSIG record is out of place")
                tsig_offset = owner_offset
    if position != len(packet):
        raise MalformedQueryError("octets follow the last record")
    return MetaRecords(edns, tsig_offset)


def _parse_edns(fixed: bytes, options: bytes) -> Edns:
    return Edns(int.from_bytes(fixed[2:4], "big"), fixed[5], bool(fixed[6] & 0x80), options)


def _skip_name(packet: bytes, position: int) -> int:
    """Return where a name ends; a pointer ends it and is not followed, since its target does not matter here."""
    end = _skip_labels(packet, position)
    if end > len(packet):
        raise MalformedQueryError("a name is cut short")
    if packet[end - 1] >= 0xC0:
        end += 1
    return end


def _skip_labels(packet: bytes, position: int) -> int:
    """Return the place after the root label or after the first octet of a pointer."""
    start = position
    while position < len(packet):
        length = packet[position]
        if length == 0 or length >= 0xC0:
            return position + 1
        if length > MAX_LABEL_OCTETS:
            raise MalformedQueryError("a label type is unknown")
        position += length + 1
        if position - start >= MAX_NAME_OCTETS:
            raise MalformedQueryError("a name is too long")
    raise MalformedQueryError("a name is cut short")
