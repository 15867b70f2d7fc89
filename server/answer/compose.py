"""Refusals: an RCODE, and for people the reason behind it.

Owns what they look like in a reply. Never decides who is refused.

A finished answer put behind the question that it answers.

Owns the reply's layout and what is left out when space is short: optional records first, whole sets only, then everything with
TC set (RFC 2181 section 9). Never chooses an answer.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import IntEnum
from functools import cache
from typing import Final

from server.protocol.edns import EdeCode
from server.zone.table import TRUNCATED, Answer, HeaderVariants, encode_headers

_EXTENDED_RCODE_OFFSET: Final = 5
_RDLENGTH_OFFSET: Final = 9
_OPTIONS_OFFSET: Final = 11


class Rcode(IntEnum):
    """RCODEs that the server gives of its own accord (IANA DNS parameters)."""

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
    """One kind of refusal."""

    rcode: Rcode
    reason: EdeCode | None = None

    def to_answer(self, opcode: int) -> Answer:
        """Return the reply's content, which is none."""
        return Answer(encode_headers(opcode << 11 | self.rcode & 0xF, 0, 0, 0), b"")

    def extend_opt(self, opt: bytes) -> bytes:
        """Return an OPT record, empty without EDNS, with the upper bits of the RCODE and the reason in it."""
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
"""Variants of a reply's header, as `table.Heads` counts them."""

_NAME_START: Final = 12
_FIXED_QUERY_BYTES: Final = 16
"""Octets of header and question beside the question name."""


def encode_opt(payload_bytes: int, *, dnssec_ok: bool = False, extended_rcode: int = 0, options: bytes = b"") -> bytes:
    """Return our OPT record, EDNS version 0 (RFC 6891 section 6.1.2)."""
    ttl = bytes((extended_rcode, 0)) + (b"\x80\x00" if dnssec_ok else b"\x00\x00")
    head = b"\x00" + (41).to_bytes(2, "big") + payload_bytes.to_bytes(2, "big") + ttl
    return head + len(options).to_bytes(2, "big") + options


def max_response_bytes(payload_bytes: int | None, max_bytes: int, *, over_tcp: bool) -> int:
    """Return how long a reply may be, for the payload that the query's OPT record states, None without one.

    RFC 6891 section 6.2.3: a stated payload below 512 octets counts as 512.
    """
    if over_tcp:
        return MAX_TCP_BYTES
    if payload_bytes is None:
        return MAX_NON_EDNS_BYTES
    return min(max(payload_bytes, MAX_NON_EDNS_BYTES), max_bytes)


def compose(packet: bytes, end: int, answer: Answer, soa: Answer, variant: int, opt: bytes, limit_bytes: int) -> bytes:
    """Return the reply to the query whose question ends at `end`; ID and question stay as they came.

    `soa` is the zone's negative SOA record, used when the answer asks for it; `opt` is empty without EDNS.
    """
    length = end - _FIXED_QUERY_BYTES
    body = answer.body_for(length) if answer.relocation_mask else answer.body
    if answer.soa:
        body += soa.body_for(length)
    remaining = limit_bytes - end - len(opt)
    if len(body) <= remaining:
        return packet[:2] + answer.headers[variant] + packet[_NAME_START:end] + body + opt
    for trim in answer.trims:
        if trim.size <= remaining:
            return packet[:2] + trim.headers[variant] + packet[_NAME_START:end] + body[: trim.size] + opt
    return packet[:2] + _truncated_headers(answer.headers)[variant] + packet[_NAME_START:end] + opt


@cache
def _truncated_headers(headers: HeaderVariants) -> HeaderVariants:
    return encode_headers(int.from_bytes(headers[0][:2], "big") | TRUNCATED, 0, 0, 0)
