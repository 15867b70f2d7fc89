"""The Python fast path, which answers ordinary queries from precompiled tables.

It works on raw bytes and must not raise on any packet. All other queries go to the `Responder`.
"""

from __future__ import annotations

import struct
from collections.abc import Callable
from itertools import product
from typing import Final, cast

from server.answer.compose import (
    EDNS,
    MAX_NON_EDNS_BYTES,
    MAX_TCP_BYTES,
    NOT_AUTHORITATIVE,
    NOT_READY,
    RD,
    compose,
    encode_opt,
    rotate_addresses,
)
from server.answer.responder import COMPUTED_TYPES, AnswerPolicy, Responder
from server.protocol.wire import QUERY, Reply, Transport
from server.zone.catalog import Catalog
from server.zone.compile import NODATA_ANSWER
from server.zone.lookup import SERVICE_TARGET_OFFSETS
from server.zone.table import COMPUTED, Answer, ZoneTable
from zonemodel import rdtype
from zonemodel.name import MAX_LABEL_OCTETS, MAX_NAME_OCTETS

_COMPUTED_TYPES: Final = frozenset(number.to_bytes(2, "big") for number in COMPUTED_TYPES)
_DS: Final = rdtype.DS.to_bytes(2, "big")
_QTYPE_INDEX: Final = rdtype.QTYPE_INDEX
_OTHER_QTYPE_INDEX: Final = rdtype.OTHER_QTYPE_INDEX
_CLASS_IN: Final = b"\x00\x01"
_NAME_START: Final = 12
_NAME_END: Final = _NAME_START + MAX_NAME_OCTETS
_QUESTION_TAIL_BYTES: Final = 5
"""Size of the root label, QTYPE and QCLASS."""
_MIN_QUERY_BYTES: Final = _NAME_START + _QUESTION_TAIL_BYTES

_OPT_BYTES: Final = 11
_OPT_START: Final = b"\x00" + rdtype.OPT.to_bytes(2, "big")
_DNSSEC_OK: Final = 0x8000
_read_opt: Final = struct.Struct("!3sHHHH").unpack_from
"""Unpacks owner and type, payload size, extended RCODE and version, flags, and RDLENGTH (RFC 6891 section 6.1.2)."""

_FAST_PATH_HEADERS: Final = {
    bytes((high, low, 0, 1, 0, 0, 0, 0, 0, additional)): high & RD | (EDNS if additional else 0)
    for high, low, additional in product(range(8), range(256), range(2))
}
"""Maps each header that the fast path accepts, without its ID, to the response header variant.

These headers have QR=0, opcode QUERY, one question and at most one additional record. Other flags are ignored.
"""


class Matcher:
    """The entry point for answering a query from a catalog."""

    __slots__ = (
        "_adjusted_types",
        "_catalog",
        "_opts",
        "_payload_bytes",
        "_process_options",
        "_respond",
        "_tables",
        "answer_datagram",
        "responder",
    )

    def __init__(self, catalog: Catalog, policy: AnswerPolicy | None = None) -> None:
        policy = policy or AnswerPolicy()
        self.responder = Responder(catalog, policy)
        self.answer_datagram = cast(Callable[[bytes, str], bytes | None], self.answer)
        """`answer` typed for UDP, where replies are never deferred or streamed."""
        adjusted = [*SERVICE_TARGET_OFFSETS] if policy.minimal_responses else []
        adjusted += [rdtype.A, rdtype.AAAA] if policy.rotate_addresses else []
        self._adjusted_types = frozenset(number.to_bytes(2, "big") for number in adjusted)
        self._catalog = catalog
        self._tables = catalog.tables
        self._respond = self.responder.respond
        self._process_options = policy.options.process
        self._payload_bytes = policy.payload_bytes
        self._opts = tuple(encode_opt(policy.payload_bytes, dnssec_ok=dnssec_ok) for dnssec_ok in (False, True))

    def answer(self, packet: bytes, client: str, transport: Transport = Transport.UDP) -> Reply:
        """Return the reply to a packet from the IP address `client`, or None to drop the packet.

        This is one long function because a Python call costs as much as the table lookup. The QNAME is assumed to
        end at the first zero byte. A table hit proves that it is well-formed, so labels are validated only on a
        miss.
        """
        variant = _FAST_PATH_HEADERS.get(packet[2:12])
        end = packet.find(0, _NAME_START, _NAME_END) + _QUESTION_TAIL_BYTES
        qtype = packet[end - 4 : end - 2]
        if variant is None or end < _MIN_QUERY_BYTES or packet[end - 2 : end] != _CLASS_IN or qtype in _COMPUTED_TYPES:
            return self._respond(packet, client, transport)
        name = packet[_NAME_START : end - 4].lower()

        limit_bytes = MAX_TCP_BYTES if transport else MAX_NON_EDNS_BYTES
        opt, dnssec_ok, size = b"", False, len(packet) - end
        if variant & EDNS:
            if size < _OPT_BYTES:
                return self._respond(packet, client, transport)
            head, advertised_bytes, version, flags, options_bytes = _read_opt(packet, end)
            if head != _OPT_START or version or options_bytes != size - _OPT_BYTES:
                return self._respond(packet, client, transport)
            dnssec_ok = flags >= _DNSSEC_OK
            opt = self._opts[dnssec_ok]
            if options_bytes:
                options = self._encode_options(packet[end + _OPT_BYTES :], client, transport)
                if options is None:
                    return self._respond(packet, client, transport)
                opt = opt[:-2] + options
            if advertised_bytes > MAX_NON_EDNS_BYTES and not transport:
                limit_bytes = advertised_bytes if advertised_bytes < self._payload_bytes else self._payload_bytes
        elif size:
            return self._respond(packet, client, transport)

        tables, suffix = self._tables, name
        while (table := tables.get(suffix)) is None:
            if len(suffix) < 2:
                return self._reject_unknown_zone(packet, end, variant, opt, limit_bytes) or self._respond(
                    packet, client, transport
                )
            suffix = suffix[suffix[0] + 1 :]
        answer = table.answers.get(name + qtype) or _find_fallback_answer(table, name, qtype)
        if answer is COMPUTED or (dnssec_ok and table.signed) or (qtype == _DS and len(suffix) == len(name)):
            return self._respond(packet, client, transport)
        table.query_counts[_QTYPE_INDEX.get(qtype, _OTHER_QTYPE_INDEX)] += 1
        if qtype in self._adjusted_types:  # Trimming affects only service types, and rotation only address types.
            return rotate_addresses(compose(packet, end, answer.minimal(), table.soa, variant, opt, limit_bytes), end)
        body = answer.body
        if answer.relocation_mask or answer.soa or len(body) > limit_bytes - end - len(opt):
            return compose(packet, end, answer, table.soa, variant, opt, limit_bytes)
        return packet[:2] + answer.headers[variant] + packet[_NAME_START:end] + body + opt

    def _encode_options(self, options: bytes, client: str, transport: Transport) -> bytes | None:
        """Return the length-prefixed response options, or None if the query needs the slow path."""
        try:
            found, padded = self._process_options(options, client, transport)
        except ValueError:
            return None
        return None if padded else len(found).to_bytes(2, "big") + found

    def _reject_unknown_zone(self, packet: bytes, end: int, variant: int, opt: bytes, limit_bytes: int) -> bytes | None:
        """Build the error response for a name outside all zones. Return None if the QNAME is malformed."""
        if not _is_valid_qname(packet, end - _QUESTION_TAIL_BYTES):
            return None
        self._catalog.count_out_of_zone(packet[end - 4 : end - 2])
        rejection = NOT_AUTHORITATIVE if self._catalog.complete else NOT_READY
        return compose(
            packet, end, rejection.to_answer(QUERY), NODATA_ANSWER, variant, rejection.extend_opt(opt), limit_bytes
        )


def _is_valid_qname(packet: bytes, root_offset: int) -> bool:
    """Return whether the QNAME's labels end exactly at `root_offset`."""
    position = _NAME_START
    while position < root_offset and packet[position] <= MAX_LABEL_OCTETS:
        position += packet[position] + 1
    return position == root_offset


def _find_fallback_answer(table: ZoneTable, name: bytes, qtype: bytes) -> Answer:
    """Find the answer when the name or the type has no exact match (RFC 1034 section 4.3.2).

    A malformed name yields COMPUTED, which sends it to the slow path.
    """
    nodes = table.nodes
    node = nodes.get(name)
    if node is not None:
        return node.default
    while node is None:
        length = name[0]
        if length > MAX_LABEL_OCTETS:
            return COMPUTED
        name = name[length + 1 :]
        node = nodes.get(name)
    below = node.below
    return (below.wildcard and table.answers.get(below.wildcard + qtype)) or below.default
