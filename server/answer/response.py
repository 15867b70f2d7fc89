"""Assembly of response messages from encoded answers.

An oversized response first loses optional RRsets. If it still does not fit, it is sent empty with the TC bit set
(RFC 2181 section 9).
"""

import struct
from dataclasses import dataclass
from enum import IntEnum
from typing import Final

from lib.zonemodel import rdtype
from lib.zonemodel.name import MAX_LABEL_OCTETS
from server.protocol.edns import EdeCode
from server.zone.encode import TRUNCATED, Answer, HeaderVariants, encode_headers

_EXTENDED_RCODE_OFFSET: Final = 5
_RDLENGTH_OFFSET: Final = 9
_OPTIONS_OFFSET: Final = 11
_OPT_HEAD: Final = struct.Struct("!xHHBxHH")


class Rcode(IntEnum):
    """The RCODEs that do not depend on zone data."""

    NOERROR = 0
    FORMERR = 1
    SERVFAIL = 2
    NOTIMP = 4
    REFUSED = 5
    NOTAUTH = 9
    BADVERS = 16
    BADCOOKIE = 23


@dataclass(frozen=True, slots=True)
class ErrorResponse:
    """An RCODE with an optional Extended DNS Error."""

    rcode: Rcode
    reason: EdeCode | None = None

    def to_answer(self, opcode: int) -> Answer:
        """Return an empty answer with this RCODE."""
        return Answer(encode_headers(opcode << 11 | self.rcode & 0xF, 0, 0, 0), b"")

    def extend_opt(self, opt: bytes) -> bytes:
        """Add the extended RCODE bits and the Extended DNS Error to an OPT record, if there is one."""
        if not opt:
            return opt
        options = opt[_OPTIONS_OFFSET:] + (b"" if self.reason is None else self.reason.to_option())
        head = (
            opt[:_EXTENDED_RCODE_OFFSET]
            + bytes((self.rcode >> 4,))
            + opt[_EXTENDED_RCODE_OFFSET + 1 : _RDLENGTH_OFFSET]
        )
        return head + len(options).to_bytes(2, "big") + options


FORMERR: Final = ErrorResponse(Rcode.FORMERR)
NOTIMP: Final = ErrorResponse(Rcode.NOTIMP, EdeCode.NOT_SUPPORTED)
BADVERS: Final = ErrorResponse(Rcode.BADVERS)
BADCOOKIE: Final = ErrorResponse(Rcode.BADCOOKIE)
PROHIBITED: Final = ErrorResponse(Rcode.REFUSED, EdeCode.PROHIBITED)
NOT_AUTHORITATIVE: Final = ErrorResponse(Rcode.REFUSED, EdeCode.NOT_AUTHORITATIVE)
NOT_READY: Final = ErrorResponse(Rcode.SERVFAIL, EdeCode.NOT_READY)


MAX_NON_EDNS_BYTES: Final = 512
MAX_TCP_BYTES: Final = 65535

RD: Final = 1
EDNS: Final = 2
"""RD and EDNS are the bits of an index into `HeaderVariants`."""

_NAME_START: Final = 12


def encode_opt(payload_bytes: int, *, dnssec_ok: bool = False, extended_rcode: int = 0, options: bytes = b"") -> bytes:
    """Encode an EDNS version 0 OPT record (RFC 6891 section 6.1.2)."""
    return _OPT_HEAD.pack(rdtype.OPT, payload_bytes, extended_rcode, dnssec_ok << 15, len(options)) + options


def max_response_bytes(payload_bytes: int | None, max_bytes: int, *, over_tcp: bool) -> int:
    """Return the response size limit. `payload_bytes` is the client's EDNS payload size, or None without EDNS.

    A payload size below 512 is treated as 512 (RFC 6891 section 6.2.3).
    """
    if over_tcp:
        return MAX_TCP_BYTES
    if payload_bytes is None:
        return MAX_NON_EDNS_BYTES
    if payload_bytes >= max_bytes:
        return max_bytes
    return min(max(payload_bytes, MAX_NON_EDNS_BYTES), max_bytes)


def build_response(packet: bytes, end: int, answer: Answer, variant: int, opt: bytes, limit_bytes: int) -> bytes:
    """Build the response to `packet`, copying its ID and its question, which ends at offset `end`.

    `opt` is empty without EDNS.
    """
    body = answer.body
    remaining = limit_bytes - end - len(opt)
    if len(body) <= remaining:
        return b"".join((packet[:2], answer.headers[variant], packet[_NAME_START:end], body, opt))
    for trim in answer.trims:
        if trim.size <= remaining:
            return packet[:2] + trim.headers[variant] + packet[_NAME_START:end] + body[: trim.size] + opt
    return packet[:2] + _truncated_headers(answer.headers)[variant] + packet[_NAME_START:end] + opt


def rotate_addresses(reply: bytes, position: int) -> bytes:
    """Rotate the answers to an A or AAAA query by the message ID. The question ends at `position`."""
    qtype = reply[position - 4 : position - 2]
    if qtype not in {b"\0\x01", b"\0\x1c"}:
        return reply
    first = end = count = 0
    for _ in range(int.from_bytes(reply[6:8], "big")):
        start = position
        while 0 < reply[position] <= MAX_LABEL_OCTETS:
            position += reply[position] + 1
        position += 2 if reply[position] else 1
        # An uncompressed owner can be the target of a pointer, so its record must not move.
        is_movable = position == start + 2 and reply.startswith(qtype, position)
        position += 10 + int.from_bytes(reply[position + 8 : position + 10], "big")
        if is_movable:
            first, count = (first, count + 1) if end == start else (start, 1)
            end = position
    if count < 2:
        return reply
    middle = first + (end - first) // count * (int.from_bytes(reply[:2], "big") % count)
    return reply[:first] + reply[middle:end] + reply[first:middle] + reply[end:]


def _truncated_headers(headers: HeaderVariants) -> HeaderVariants:
    return encode_headers(int.from_bytes(headers[0][:2], "big") | TRUNCATED, 0, 0, 0)
