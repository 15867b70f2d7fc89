"""The complete query handler in Python. It is the slow path of the native data plane, and its reference."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Final, Protocol

from lib.zonemodel import rdtype
from lib.zonemodel.name import WireName
from lib.zonemodel.rrset import RRset
from server.answer.chaos import CLASS_CHAOS, ChaosConfig
from server.answer.forward import UpdateForwarder
from server.answer.query import Query, parse_query
from server.answer.response import (
    BADCOOKIE,
    BADVERS,
    EDNS,
    FORMERR,
    NOT_AUTHORITATIVE,
    NOT_READY,
    NOTIMP,
    PROHIBITED,
    RD,
    ErrorResponse,
    Rcode,
    build_response,
    encode_opt,
    max_response_bytes,
    rotate_addresses,
)
from server.protocol.edns import OptionHandler, has_cookie, padding_for
from server.protocol.wire import HEADER_BYTES, NOTIFY, QUERY, UPDATE, DeferredReply, Question, Reply, Transport, opcode
from server.zone.catalog import Catalog
from server.zone.dnssec import DnssecProofs
from server.zone.encode import TRUNCATED, Answer, encode_headers, encode_reply
from server.zone.lookup import SERVICE_TARGET_OFFSETS, LookupResult, join_parts, resolve
from server.zone.version import Zone


class QueryDelegate(Protocol):
    """A handler for AXFR, IXFR, NOTIFY and TSIG-signed queries."""

    def handle(self, query: Query) -> Reply | Declined:
        """Reply to a well-formed query, or return DECLINED to let the responder answer it.

        This runs on the event loop and must not block. Deferred and streamed replies require TCP or TLS.
        """


class Declined:
    """The type of DECLINED, which a delegate returns for a query that it does not handle."""


DECLINED = Declined()


@dataclass(frozen=True, slots=True)
class AnswerPolicy:
    """Settings shared by the fast and slow paths. `payload_bytes` is the maximum UDP response size."""

    payload_bytes: int = 1232
    options: OptionHandler = field(default_factory=OptionHandler)
    chaos: ChaosConfig = field(default_factory=ChaosConfig)
    delegate: QueryDelegate | None = None
    minimal_responses: bool = False
    rotate_addresses: bool = False
    follow_cnames: bool = True
    forwarder: UpdateForwarder | None = None


CLASS_IN: Final = 1


_MAX_INLINE_OCTETS: Final = 4096
"""Larger TCP answers can take a thousand lookups, so they are computed in a thread."""

_NOERROR: Final = ErrorResponse(Rcode.NOERROR)


class Responder:
    """The slow-path query handler, which accepts any packet."""

    def __init__(self, catalog: Catalog, policy: AnswerPolicy) -> None:
        self._catalog = catalog
        self._policy = policy

    def respond(self, packet: bytes, client: str, transport: Transport) -> Reply:
        """Return the reply, or None if the packet is not a query (RFC 1035 section 4.1.1)."""
        if len(packet) < HEADER_BYTES or packet[2] & 0x80:
            return None
        query = parse_query(packet, client, transport, self._policy.options)
        forwarder = self._policy.forwarder
        if forwarder and (opcode(packet) == UPDATE or (opcode(packet) == QUERY and forwarder.has_unknown_key(query))):
            return self._forward(forwarder, query)
        if self._policy.delegate is not None and query.needs_delegate:
            reply = self._policy.delegate.handle(query)
            if not isinstance(reply, Declined):
                return reply
        error = _validate_query(query)
        if query.question is None:
            return self._reply_without_question(query, FORMERR if error is None else error)
        if error is not None:
            return self._reject(query, query.question, error)
        if query.question.qclass == CLASS_CHAOS:
            return self._answer_chaos(query, query.question)
        return self._answer(query, query.question)

    def slip(self, packet: bytes, client: str) -> bytes | None:
        """Build the short response for a rate-limited query, or return None if the query is invalid.

        A real client can then prove its address: with the cookie from BADCOOKIE (RFC 7873 section 5.2.3), or by
        retrying over TCP.
        """
        query = parse_query(packet, client, Transport.UDP, self._policy.options)
        if query.malformed or query.question is None or opcode(packet) != QUERY:
            return None
        if has_cookie(query.request_options):
            return self._reject(query, query.question, BADCOOKIE)
        return self._build_reply(query, query.question, Answer(encode_headers(TRUNCATED, 0, 0, 0), b""))

    def has_valid_cookie(self, packet: bytes, client: str) -> bool:
        """Return whether the query has a server cookie that was issued to the client's address."""
        query = parse_query(packet, client, Transport.UDP, self._policy.options)
        return not query.malformed and self._policy.options.has_valid_cookie(query.request_options, client)

    def _forward(self, forwarder: UpdateForwarder, query: Query) -> Reply:
        question = query.question
        if question is None or query.malformed:
            return forwarder.reject(query, self._reply_without_question(query, FORMERR))
        if query.tsig_offset is None:
            return forwarder.reject(query, self._reject(query, question, PROHIBITED))
        if question.qtype == rdtype.AXFR and not query.transport:
            return self._reject(query, question, FORMERR)
        return forwarder.forward(query, self._reject(query, question, NOT_READY), self._limit_bytes(query))

    def _answer(self, query: Query, question: Question) -> Reply:
        apex = self._catalog.find(question.name, question.qtype)
        self._catalog.count_query(apex, question.qtype)
        if apex is None:
            reply = self._reject(query, question, NOT_AUTHORITATIVE if self._catalog.complete else NOT_READY)
            if self._policy.forwarder and question.qtype == rdtype.SOA and self._catalog.complete:
                return self._policy.forwarder.forward(query, reply, self._limit_bytes(query))  # It may be a cloud zone.
            return reply
        zone = self._catalog.zones.get(apex)
        if zone is None:
            return self._reject(query, question, NOT_READY)
        max_octets = self._limit_bytes(query)
        compute = partial(self._compute_answer, query, question, zone)
        if query.transport:
            answer = compute(_MAX_INLINE_OCTETS)
            if len(answer.body) > _MAX_INLINE_OCTETS:
                return DeferredReply(lambda: self._build_reply(query, question, compute(max_octets)))
        else:
            answer = compute(max_octets)
        return self._build_reply(query, question, answer)

    def _compute_answer(self, query: Query, question: Question, zone: Zone, max_octets: int) -> Answer:
        """Compute the answer, stopping early once it exceeds `max_octets`."""
        reply = self._look_up(query, zone, question.name, question.qtype, max_octets)
        # A forwarder sets RD, and hands our answer to its client as it is. A resolver clears RD, and would discard the
        # records of other zones anyway (RFC 2181 section 5.4.1).
        crosses_zones = self._policy.follow_cnames and _recursion_desired(query.packet)
        if crosses_zones and reply.next_name is not None:
            reply = self._follow_chain(query, question.qtype, zone, reply, max_octets)
        return encode_reply(reply, question.name, max_octets)

    def _follow_chain(self, query: Query, qtype: int, zone: Zone, part: LookupResult, max_octets: int) -> LookupResult:
        """Continue a chain whose first `part` leaves `zone`, for as long as the other served zones may answer."""
        parts, visited = [(zone.index.origin, part)], list(part.chain)
        while (name := part.next_name) is not None:
            apex = self._catalog.find(name, qtype)
            target = None if apex is None else self._catalog.zones.get(apex)
            if target is None or not self._catalog.may_follow(zone.index.origin, target.index.origin):
                break
            zone, part = target, self._look_up(query, target, name, qtype, max_octets, visited)
            if not part.chain:
                break  # The chain is a loop, or too long.
            parts.append((zone.index.origin, part))
            visited += part.chain
        return join_parts(parts, qtype)

    def _look_up(
        self, query: Query, zone: Zone, name: WireName, qtype: int, max_octets: int, visited: Sequence[WireName] = ()
    ) -> LookupResult:
        """Return one zone's part of the answer, with its signatures and proofs if the query asks for them."""
        index, find = zone.index, self._catalog.find
        reply = resolve(
            index, name, qtype, lambda *target: find(*target) != index.origin, max_octets, zone.weights, visited
        )
        if qtype == rdtype.ANY and reply.final_rrsets and not query.transport:
            chosen = min(reply.final_rrsets.values(), key=_any_sort_key)  # One RRset is enough (RFC 8482 section 4.1).
            reply.answer = [rrset for rrset in reply.answer if rrset.rdtype == chosen.rdtype]
        if self._policy.minimal_responses and qtype in SERVICE_TARGET_OFFSETS and not reply.authority:
            reply.additional.clear()
        dnssec_ok = query.edns is not None and query.edns.dnssec_ok
        if dnssec_ok and reply.chain and (proofs := DnssecProofs.from_index(index)):
            proofs.add_to(reply)
        return reply

    def _answer_chaos(self, query: Query, question: Question) -> bytes:
        answer = self._policy.chaos.answer(question.name, question.qtype, query.client)
        if answer is None:
            return self._reject(query, question, PROHIBITED)
        return self._build_reply(query, question, answer)

    def _reject(self, query: Query, question: Question, error: ErrorResponse) -> bytes:
        return self._build_reply(query, question, error.to_answer(opcode(query.packet)), error)

    def _reply_without_question(self, query: Query, error: ErrorResponse) -> bytes:
        """Build a response with only a header and OPT. A cookie-only query gets NOERROR (RFC 7873 section 5.4)."""
        packet, edns = query.packet, query.edns
        opt = b""
        if edns is not None and not query.malformed:
            opt = encode_opt(self._policy.payload_bytes, dnssec_ok=edns.dnssec_ok, options=query.response_options)
            if opcode(packet) == QUERY and has_cookie(query.request_options):
                error = _NOERROR
        flags = bytes((0x80 | packet[2] & 0x78 | _recursion_desired(packet), error.rcode & 0xF))
        return packet[:2] + flags + bytes(7) + bytes((bool(opt),)) + error.extend_opt(opt)

    def _build_reply(
        self, query: Query, question: Question, answer: Answer, error: ErrorResponse | None = None
    ) -> bytes:
        variant, limit_bytes = _recursion_desired(query.packet), self._limit_bytes(query)
        opt = b""
        if query.edns is not None:
            variant |= EDNS
            opt = encode_opt(self._policy.payload_bytes, dnssec_ok=query.edns.dnssec_ok, options=query.response_options)
        if error is not None:
            opt = error.extend_opt(opt)
        reply = build_response(query.packet, question.end, answer, variant, opt, limit_bytes)
        if self._policy.rotate_addresses:
            reply = rotate_addresses(reply, question.end)
        return _add_padding(reply, len(opt)) if opt and query.padded else reply

    def _limit_bytes(self, query: Query) -> int:
        payload_bytes = None if query.edns is None else query.edns.payload_bytes
        return max_response_bytes(payload_bytes, self._policy.payload_bytes, over_tcp=bool(query.transport))


def _add_padding(reply: bytes, opt_bytes: int) -> bytes:
    """Append a Padding option to the trailing OPT record, unless the message would become too large."""
    padding = padding_for(len(reply))
    length_offset = len(reply) - opt_bytes + 9
    length = opt_bytes - 11 + len(padding)
    if len(reply) + len(padding) > 0xFFFF:
        return reply
    return reply[:length_offset] + length.to_bytes(2, "big") + reply[length_offset + 2 :] + padding


def _validate_query(query: Query) -> ErrorResponse | None:
    """Return the first error in a query. The opcode is checked first because it determines the body format."""
    if opcode(query.packet) == NOTIFY:
        return FORMERR if query.question is None else PROHIBITED
    if opcode(query.packet) != QUERY:
        return NOTIMP
    if query.malformed or query.question is None:  # Exactly one question is required (RFC 9619).
        return FORMERR
    if query.edns is not None and query.edns.version:
        return BADVERS
    if query.question.qclass == CLASS_CHAOS:
        return None
    if query.question.qclass != CLASS_IN:
        return NOT_AUTHORITATIVE
    return _ERRORS_BY_QTYPE.get(query.question.qtype)


_ERRORS_BY_QTYPE: Final = {
    rdtype.OPT: FORMERR,
    rdtype.NXNAME: FORMERR,  # RFC 9824 section 3.4
    rdtype.TKEY: FORMERR,
    rdtype.TSIG: FORMERR,
    rdtype.IXFR: PROHIBITED,
    rdtype.AXFR: PROHIBITED,
    rdtype.MAILA: NOTIMP,
    rdtype.MAILB: NOTIMP,
}
"""Error responses for meta-types, which never appear in a zone."""

META_TYPES: Final = tuple(_ERRORS_BY_QTYPE)


def _recursion_desired(packet: bytes) -> int:
    """Return the RD bit to echo. It is defined only for opcode QUERY (RFC 8906 section 8.1.4)."""
    return packet[2] & RD if opcode(packet) == QUERY else 0


def _any_sort_key(rrset: RRset) -> tuple[bool, bool, int, int]:
    """Rank the candidate answers to ANY: non-DNSSEC types first, then the smallest RRset."""
    size = sum(len(rdata) + HEADER_BYTES for rdata in rrset.rdatas)
    return rrset.rdtype == rdtype.RRSIG, rrset.rdtype == rdtype.NSEC, size, rrset.rdtype
