"""The complete query handler in Python. It is the slow path of the native data plane, and its reference.

`Responder.respond` first looks in the cache of `cache.py`, also for an entry that missing names share (`missing.py`).
Any other query is parsed, validated, looked up with `server.zone.lookup` and encoded.
That is the only code that decides what a response contains.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Final, Protocol

from lib.zonemodel import rdtype
from lib.zonemodel.name import WireName
from lib.zonemodel.rrset import RRset
from server.answer.cache import MAX_CACHE_BYTES, ResponseCache
from server.answer.chaos import CLASS_CHAOS, ChaosConfig
from server.answer.forward import UpdateForwarder
from server.answer.missing import find_shared, share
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
from server.protocol.wire import (
    HEADER_BYTES,
    NOTIFY,
    OPCODE_MASK,
    QUERY,
    UPDATE,
    DeferredReply,
    Question,
    Reply,
    Transport,
)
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
    cache_bytes: int = MAX_CACHE_BYTES


CLASS_IN: Final = 1


_MAX_INLINE_OCTETS: Final = 4096
"""Larger TCP answers can take a thousand lookups, so they are computed in a thread."""

_OPT_BYTES: Final = 11
"""The size of an OPT record without options."""
_ROOT_TO_RECORDS_BYTES: Final = 5
"""The size of the root label of a QNAME, the QTYPE and the QCLASS."""
_ROOT_TO_OPTIONS_BYTES: Final = _ROOT_TO_RECORDS_BYTES + _OPT_BYTES
_KEY_PREFIXES: Final = tuple(bytes((each,)) for each in Transport)
_COUNTERS: Final = {int.from_bytes(qtype): index for qtype, index in rdtype.QTYPE_INDEX.items()}

_shared: Final = lru_cache(1024)(bytes)
"""Return an equal byte string that is already in use. Few headers exist, and a shared one stays in the CPU's cache."""

_NOERROR: Final = ErrorResponse(Rcode.NOERROR)


class Responder:
    """The slow-path query handler, which accepts any packet."""

    def __init__(self, catalog: Catalog, policy: AnswerPolicy) -> None:
        self._catalog = catalog
        self._policy = policy
        self._cache = ResponseCache(policy.cache_bytes)
        self._generation = catalog.generation

    def respond(self, packet: bytes, client: str, transport: Transport = Transport.UDP) -> Reply:
        """Return the reply to a packet from the IP address `client`, or None to drop the packet.

        The cache key is the whole query, except for its ID, the letter case of its name and the data of its OPT record.
        Only valid queries are stored, so a query with a known key is valid up to that data.
        """
        name_end = packet.find(0, HEADER_BYTES)
        name, options_start = packet[HEADER_BYTES:name_end], name_end + _ROOT_TO_OPTIONS_BYTES
        lowercase = name.lower()
        key = b"".join((_KEY_PREFIXES[transport], packet[2:HEADER_BYTES], lowercase, packet[name_end:options_start]))
        catalog = self._catalog
        if self._generation != catalog.generation:
            # A change in one zone can affect the answers of others: through a CNAME, a DS record or a new zone cut.
            self._generation = catalog.generation
            self._cache.clear()
        cache = self._cache
        entry = cache.recent.get(key) or cache.revive(key) or find_shared(cache, catalog, key, lowercase)
        if entry is None:
            return self._respond_anew(packet, client, transport, key)
        query_bytes, header, records, options_bytes, apex, counter, _ = entry
        options, padded = b"", False
        if query_bytes > options_start:
            try:
                options, padded = self._policy.options.process(packet[options_start:], client, transport)
            except ValueError:
                return self._respond_anew(packet, client, transport, key)
        # The size of the response's options can decide which records fit.
        if len(packet) != query_bytes or len(options) != options_bytes:
            return self._respond_anew(packet, client, transport, key)
        catalog.query_counts[apex][counter] += 1
        reply = b"".join((packet[:2], header, name, records, options))
        if padded or self._policy.rotate_addresses:
            return self._finish(reply, name_end + _ROOT_TO_RECORDS_BYTES, _OPT_BYTES + options_bytes, padded)
        return reply

    def _respond_anew(self, packet: bytes, client: str, transport: Transport, key: bytes) -> Reply:
        if len(packet) < HEADER_BYTES or packet[2] & 0x80:
            return None  # It is not a query (RFC 1035 section 4.1.1).
        query = parse_query(packet, client, transport, self._policy.options)
        forwarder = self._policy.forwarder
        if forwarder and (query.opcode == UPDATE or (query.opcode == QUERY and forwarder.has_unknown_key(query))):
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
        return self._answer(query, query.question, key)

    def slip(self, packet: bytes, client: str) -> bytes | None:
        """Build the short response for a rate-limited query, or return None if the query is invalid.

        A real client can then prove its address: with the cookie from BADCOOKIE (RFC 7873 section 5.2.3), or by
        retrying over TCP.
        """
        query = parse_query(packet, client, Transport.UDP, self._policy.options)
        if query.malformed or query.question is None or query.opcode != QUERY:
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

    def _answer(self, query: Query, question: Question, key: bytes) -> Reply:
        catalog = self._catalog
        apex = catalog.find(question.name, question.qtype)
        counts = catalog.out_of_zone_counts if apex is None else catalog.query_counts[apex]
        counter = _COUNTERS.get(question.qtype, rdtype.OTHER_QTYPE_INDEX)
        counts[counter] += 1
        if apex is None:
            reply = self._reject(query, question, NOT_AUTHORITATIVE if catalog.complete else NOT_READY)
            if self._policy.forwarder and question.qtype == rdtype.SOA and catalog.complete:
                return self._policy.forwarder.forward(query, reply, self._limit_bytes(query))  # It may be a cloud zone.
            return reply
        zone = catalog.zones.get(apex)
        if zone is None:
            return self._reject(query, question, NOT_READY)
        max_octets = self._limit_bytes(query)
        inline_octets = _MAX_INLINE_OCTETS if query.transport else max_octets
        result = self._find_records(query, question, zone, inline_octets)
        answer = encode_reply(result, question.name, inline_octets)
        if query.transport and len(answer.body) > _MAX_INLINE_OCTETS:
            return DeferredReply(lambda: self._answer_in_full(query, question, zone))
        opt = self._encode_opt(query)
        reply = self._assemble(query, question, answer, opt, max_octets)
        if not answer.is_drawn and _has_complete_key(query, question):
            options_bytes = len(query.response_options)
            records = reply[question.end - _ROOT_TO_RECORDS_BYTES : len(reply) - options_bytes]
            header = _shared(reply[2:HEADER_BYTES])
            shared = share(catalog, zone.index, key, question.name, result, dnssec_ok=query.dnssec_ok)
            key, mentions = shared or (key, b"")
            entry = (len(query.packet), header, records, options_bytes, zone.index.origin, counter, mentions)
            self._cache.put(key, entry)
        return self._finish(reply, question.end, len(opt), query.padded)

    def _answer_in_full(self, query: Query, question: Question, zone: Zone) -> bytes:
        max_octets = self._limit_bytes(query)
        result = self._find_records(query, question, zone, max_octets)
        return self._build_reply(query, question, encode_reply(result, question.name, max_octets))

    def _find_records(self, query: Query, question: Question, zone: Zone, max_octets: int) -> LookupResult:
        """Return the records of the response, stopping early once they exceed `max_octets`."""
        reply = self._look_up(query, zone, question.name, question.qtype, max_octets)
        # A forwarder sets RD, and hands our answer to its client as it is. A resolver clears RD, and would discard the
        # records of other zones anyway (RFC 2181 section 5.4.1).
        if reply.next_name is not None and self._policy.follow_cnames and _recursion_desired(query.packet):
            reply = self._follow_chain(query, question.qtype, zone, reply, max_octets)
        return reply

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
        index = zone.index
        reply = resolve(index, name, qtype, self._catalog.find, max_octets, zone.weights, visited)
        if qtype == rdtype.ANY and reply.final_rrsets and not query.transport:
            chosen = min(reply.final_rrsets.values(), key=_any_sort_key)  # One RRset is enough (RFC 8482 section 4.1).
            reply.answer = [rrset for rrset in reply.answer if rrset.rdtype == chosen.rdtype]
        if self._policy.minimal_responses and qtype in SERVICE_TARGET_OFFSETS and not reply.authority:
            reply.additional.clear()
        if query.dnssec_ok and reply.chain and (proofs := DnssecProofs.from_index(index)):
            proofs.add_to(reply)
        return reply

    def _answer_chaos(self, query: Query, question: Question) -> bytes:
        answer = self._policy.chaos.answer(question.name, question.qtype, query.client)
        if answer is None:
            return self._reject(query, question, PROHIBITED)
        return self._build_reply(query, question, answer)

    def _reject(self, query: Query, question: Question, error: ErrorResponse) -> bytes:
        return self._build_reply(query, question, error.to_answer(query.opcode), error)

    def _reply_without_question(self, query: Query, error: ErrorResponse) -> bytes:
        """Build a response with only a header and OPT. A cookie-only query gets NOERROR (RFC 7873 section 5.4)."""
        packet = query.packet
        opt = b"" if query.malformed else self._encode_opt(query)
        if opt and query.opcode == QUERY and has_cookie(query.request_options):
            error = _NOERROR
        flags = bytes((0x80 | packet[2] & OPCODE_MASK | _recursion_desired(packet), error.rcode & 0xF))
        return packet[:2] + flags + bytes(7) + bytes((bool(opt),)) + error.extend_opt(opt)

    def _build_reply(
        self, query: Query, question: Question, answer: Answer, error: ErrorResponse | None = None
    ) -> bytes:
        opt = self._encode_opt(query)
        if error is not None:
            opt = error.extend_opt(opt)
        reply = self._assemble(query, question, answer, opt, self._limit_bytes(query))
        return self._finish(reply, question.end, len(opt), query.padded)

    def _encode_opt(self, query: Query) -> bytes:
        """Return the OPT record of the response, which is empty for a query without EDNS."""
        if query.edns is None:
            return b""
        return encode_opt(self._policy.payload_bytes, dnssec_ok=query.edns.dnssec_ok, options=query.response_options)

    @staticmethod
    def _assemble(query: Query, question: Question, answer: Answer, opt: bytes, limit_bytes: int) -> bytes:
        variant = _recursion_desired(query.packet) | (EDNS if opt else 0)
        return build_response(query.packet, question.end, answer, variant, opt, limit_bytes)

    def _finish(self, reply: bytes, question_end: int, opt_bytes: int, padded: bool) -> bytes:
        """Apply the steps whose result the cache cannot keep, because they depend on the ID and on the options."""
        if self._policy.rotate_addresses:
            reply = rotate_addresses(reply, question_end)
        return _add_padding(reply, opt_bytes) if padded else reply

    def _limit_bytes(self, query: Query) -> int:
        payload_bytes = None if query.edns is None else query.edns.payload_bytes
        return max_response_bytes(payload_bytes, self._policy.payload_bytes, over_tcp=bool(query.transport))


def _has_complete_key(query: Query, question: Question) -> bool:
    """Return whether the cache key covers all of the query that the records in the response depend on.

    It does not if a label contains a zero byte, where the key ends too early, or if the query has a record besides OPT.
    """
    records_bytes = 0 if query.edns is None else _OPT_BYTES + len(query.edns.options)
    return len(query.packet) == question.end + records_bytes and question.name.count(0) == 1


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
    if query.opcode == NOTIFY:
        return FORMERR if query.question is None else PROHIBITED
    if query.opcode != QUERY:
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
    return 0 if packet[2] & OPCODE_MASK else packet[2] & RD


def _any_sort_key(rrset: RRset) -> tuple[bool, bool, int, int]:
    """Rank the candidate answers to ANY: non-DNSSEC types first, then the smallest RRset."""
    size = sum(len(rdata) + HEADER_BYTES for rdata in rrset.rdatas)
    return rrset.rdtype == rdtype.RRSIG, rrset.rdtype == rdtype.NSEC, size, rrset.rdtype
