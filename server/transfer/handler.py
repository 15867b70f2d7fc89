"""Handling of AXFR (RFC 5936), IXFR (RFC 1995), NOTIFY (RFC 1996) and TSIG-signed (RFC 8945) requests.

A transfer always sends a single version of the zone, even if the zone changes while it runs.
"""

import asyncio
import hmac
from collections.abc import AsyncGenerator, Callable, Iterable, Sequence
from contextlib import aclosing
from dataclasses import dataclass, replace
from typing import Final

import structlog

from lib.base import system
from lib.base.remote_client import client_key
from lib.zonemodel import rdtype
from lib.zonemodel.name import WireName
from lib.zonemodel.presentation import format_name
from lib.zonemodel.protocol.rdata import locate_records, read_rdata
from lib.zonemodel.protocol.record import Record, ZoneDiff, is_newer, read_soa
from lib.zonemodel.protocol.tsig import (
    MacChain,
    Tsig,
    TsigKey,
    TsigRcode,
    append_tsig,
    new_tsig,
    read_tsig,
    strip_tsig,
    tsig_bytes,
)
from server.answer.query import Query
from server.answer.responder import DECLINED, Declined
from server.answer.response import (
    FORMERR,
    MAX_TCP_BYTES,
    NOT_READY,
    NOTIMP,
    PROHIBITED,
    ErrorResponse,
    Rcode,
    encode_opt,
    max_response_bytes,
)
from server.observe.counters import TransferCounters
from server.protocol.edns import EdeCode
from server.protocol.keyring import Keyring, KeyStore
from server.protocol.wire import (
    NOTIFY,
    QUERY,
    DeferredReply,
    Question,
    Reply,
    StreamedReply,
    Transport,
    opcode,
    section_count,
)
from server.transfer.diff import condense
from server.transfer.history import HistoryManager
from server.transfer.journal import JournalEntry
from server.transfer.message_writer import TransferEncoder, pack
from server.transfer.policy import TransferPolicies
from server.transfer.quota import QuotaExceededError, TransferQuota
from server.transfer.record import soa_record, zone_serial
from server.transfer.warning_log import RefusalLog
from server.zone.catalog import Catalog
from server.zone.index import ZoneIndex

_MIN_MAC_BYTES: Final = 10
_TIME_BYTES: Final = 6
_MAX_MESSAGE_BYTES: Final = 65535
_TC_FLAG: Final = 0x02
_HEADER_BYTES: Final = 12


@dataclass(frozen=True, slots=True)
class VerifiedRequest:
    """A request with a valid signature. `unsigned` is the request without its TSIG record."""

    key: TsigKey
    mac: bytes
    unsigned: bytes

    def sign(self, reply: bytes, question_end: int, limit_bytes: int, now_s: float) -> bytes:
        """Sign a response. If it would exceed the limit, truncate it and set TC first (RFC 8945 section 5.3)."""
        if len(reply) + tsig_bytes(self.key) > limit_bytes:
            flags = bytes((reply[2] | _TC_FLAG, reply[3] & 0xF0))
            reply = reply[:2] + flags + reply[4:6] + bytes(6) + reply[_HEADER_BYTES:question_end]
        return MacChain(self.key, self.mac).sign(reply, new_tsig(self.key, reply, now_s))


class StreamSigner:
    """A signer for multi-message responses. It skips messages with no space for TSIG (RFC 8945 section 5.3.1)."""

    def __init__(self, request: VerifiedRequest) -> None:
        self._key = request.key
        self._chain = MacChain(request.key, request.mac)

    def sign(self, message: bytes, now_s: float) -> bytes:
        if len(message) + tsig_bytes(self._key) > _MAX_MESSAGE_BYTES:
            self._chain.skip(message)
            return message
        return self._chain.sign(message, new_tsig(self._key, message, now_s))


@dataclass(frozen=True, slots=True)
class SignedPacket:
    """A signed request before verification. `opt` is the OPT record for the response, or empty."""

    packet: bytes
    question_end: int
    tsig_offset: int
    opt: bytes = b""


def verify_request(received: SignedPacket, keys: Keyring, now_s: float) -> VerifiedRequest | bytes:
    """Verify a request's TSIG (RFC 8945 section 5.2). Return the verified request or an error response."""
    packet = received.packet
    try:
        tsig = read_tsig(packet, received.tsig_offset)
    except ValueError:
        return _empty_reply(received, Rcode.FORMERR)
    key = keys.get(tsig.key_name)
    if key is None or key.algorithm.wire != tsig.algorithm:
        return _unsigned_error(received, tsig, TsigRcode.BADKEY)
    full_mac_bytes = key.algorithm.mac_bytes
    if not max(_MIN_MAC_BYTES, full_mac_bytes // 2) <= len(tsig.mac) <= full_mac_bytes:
        return _empty_reply(received, Rcode.FORMERR)
    unsigned = strip_tsig(packet, received.tsig_offset, tsig.original_id)
    mac = MacChain(key).mac(unsigned, tsig)
    if not hmac.compare_digest(mac[: len(tsig.mac)], tsig.mac):
        return _unsigned_error(received, tsig, TsigRcode.BADSIG)
    signed = VerifiedRequest(key, tsig.mac, packet[:2] + unsigned[2:])
    if abs(now_s - tsig.time_s) > tsig.fudge_s:
        return _signed_error(signed, received, tsig, TsigRcode.BADTIME, int(now_s).to_bytes(_TIME_BYTES, "big"))
    if len(tsig.mac) < full_mac_bytes:
        return _signed_error(signed, received, tsig, TsigRcode.BADTRUNC)
    return signed


def build_empty_reply(packet: bytes, question_end: int, opt: bytes, rcode: Rcode) -> bytes:
    """Build a response with only the header, question and OPT record."""
    opcode_bits = packet[2] & 0x78
    flags = bytes((0x80 | opcode_bits | (0 if opcode_bits else packet[2] & 1), rcode))
    counts = packet[4:6] + bytes(5) + bytes((bool(opt),))
    return packet[:2] + flags + counts + packet[_HEADER_BYTES:question_end] + opt


def _empty_reply(received: SignedPacket, rcode: Rcode) -> bytes:
    return build_empty_reply(received.packet, received.question_end, received.opt, rcode)


def _error_tsig(received: SignedPacket, tsig: Tsig, error: TsigRcode, other: bytes = b"") -> Tsig:
    return replace(tsig, mac=b"", original_id=received.packet[:2], error=error, other=other)


def _unsigned_error(received: SignedPacket, tsig: Tsig, error: TsigRcode) -> bytes:
    return append_tsig(_empty_reply(received, Rcode.NOTAUTH), _error_tsig(received, tsig, error))


def _signed_error(
    signed: VerifiedRequest, received: SignedPacket, tsig: Tsig, error: TsigRcode, other: bytes = b""
) -> bytes:
    """Build a signed TSIG error. BADTIME echoes the request's time (RFC 8945 section 5.2.3)."""
    reply = _empty_reply(received, Rcode.NOTAUTH)
    return MacChain(signed.key, signed.mac).sign(reply, _error_tsig(received, tsig, error, other))


NOTAUTH: Final = ErrorResponse(Rcode.NOTAUTH, EdeCode.NOT_AUTHORITATIVE)

_ERRORS_BY_RCODE: Final = {each.rcode: each for each in (FORMERR, NOTAUTH, NOTIMP, NOT_READY, PROHIBITED)}


def build_error_reply(packet: bytes, question_end: int, opt: bytes, rcode: Rcode) -> bytes:
    """Build an error response with the Extended DNS Error that corresponds to `rcode`."""
    return build_empty_reply(packet, question_end, _ERRORS_BY_RCODE[rcode].extend_opt(opt), rcode)


_QR_AA_FLAGS: Final = 0x84

_HISTORY_TIMEOUT_S: Final = 5.0
"""How long an IXFR request waits for the journal to catch up before falling back to AXFR."""

_REFUSAL_REASONS: Final = {
    Rcode.REFUSED: "no transfer rule allows the client's address or key",
    Rcode.NOTAUTH: "this name server does not have the zone",
    Rcode.SERVFAIL: "the zone is not loaded",
}
_INVALID_SIGNATURE: Final = (
    "the TSIG signature is invalid; compare the key's name, algorithm and secret, and the clocks"
)

_YIELD_AFTER_BYTES: Final = 64 * 1024
"""A transfer yields to the event loop each time it has sent this much."""

_MAX_INLINE_BYTES: Final = 64 * 1024
"""Larger diffs are condensed in a thread so that they do not block queries."""

log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class TransferRequest:
    """An AXFR or IXFR request. `packet` excludes TSIG; `opt` is the OPT record for the response, or empty."""

    query: Query
    question: Question
    packet: bytes
    opt: bytes
    signed: VerifiedRequest | None

    @property
    def reply_header(self) -> bytes:
        """The ID and flags of a successful response."""
        return self.packet[:2] + bytes((_QR_AA_FLAGS | self.packet[2] & 1, 0))

    @property
    def question_octets(self) -> bytes:
        return self.packet[12 : self.question.end]

    def error_reply(self, rcode: Rcode) -> bytes:
        return build_error_reply(self.packet, self.question.end, self.opt, rcode)

    def single_reply(self, records: Iterable[Record]) -> bytes:
        return next(pack(records, self.reply_header, self.question_octets, self.opt))


class TransferSender:
    """The server side of AXFR and IXFR."""

    def __init__(
        self,
        catalog: Catalog,
        histories: HistoryManager,
        policies: TransferPolicies,
        quota: TransferQuota,
        counters: TransferCounters,
        encoder: TransferEncoder,
    ) -> None:
        self._catalog = catalog
        self._histories = histories
        self._policies = policies
        self._quota = quota
        self._counters = counters
        self._encoder = encoder
        self.refusals = RefusalLog()

    def answer(self, request: TransferRequest, limit_bytes: int) -> bytes | StreamedReply:
        """Answer a transfer request. A UDP response is one message of at most `limit_bytes`."""
        rcode = self._authorize(request)
        if rcode is not None:
            self._counters.refused += 1
            self.refusals.record(request.question.name, request.query.client, _REFUSAL_REASONS[rcode])
            return request.error_reply(rcode)
        if request.question.qtype == rdtype.AXFR:
            if not request.query.transport:
                return request.error_reply(Rcode.FORMERR)  # AXFR requires TCP (RFC 5936 section 4.2).
            return StreamedReply(self._stream(request, None))
        return self._answer_ixfr(request, limit_bytes)

    def _authorize(self, request: TransferRequest) -> Rcode | None:
        apex = request.question.name
        if apex not in self._catalog.apexes:
            return Rcode.NOTAUTH if self._catalog.complete else Rcode.SERVFAIL
        key = None if request.signed is None else request.signed.key.name
        if not self._policies.for_zone(apex).acl.allows(request.query.client, key):
            return Rcode.REFUSED
        return Rcode.SERVFAIL if apex not in self._catalog.zones else None

    def _answer_ixfr(self, request: TransferRequest, limit_bytes: int) -> bytes | StreamedReply:
        serial = read_client_serial(request.packet, request.question)
        if serial is None:
            return request.error_reply(Rcode.FORMERR)
        index = self._catalog.zones[request.question.name].index
        soa_reply = request.single_reply((soa_record(index),))
        if not is_newer(zone_serial(index), serial):
            return soa_reply
        if request.query.transport:
            return StreamedReply(self._stream(request, serial))
        entries = self._histories.entries_since(index, serial)
        if entries is None or sum(len(entry.octets) for entry in entries) > _MAX_INLINE_BYTES:
            return soa_reply  # Makes the client retry over TCP (RFC 1995 section 2).
        messages = pack(_ixfr_records(index, entries), request.reply_header, request.question_octets, request.opt)
        reply = next(messages)
        return reply if len(reply) <= limit_bytes and next(messages, None) is None else soa_reply

    async def _stream(self, request: TransferRequest, serial: int | None) -> AsyncGenerator[bytes]:
        """Yield the messages of a transfer. `serial` is the client's serial for IXFR, or None for AXFR."""
        signer = None if request.signed is None else StreamSigner(request.signed)
        client = client_key(request.query.client)
        try:
            async with self._quota.acquire(client), aclosing(self._messages(request, serial)) as messages:
                async for message in messages:
                    yield message if signer is None else signer.sign(message, system.time())
        except QuotaExceededError:
            reply = request.error_reply(Rcode.SERVFAIL)
            yield reply if signer is None else signer.sign(reply, system.time())

    async def _messages(self, request: TransferRequest, serial: int | None) -> AsyncGenerator[bytes]:
        apex = request.question.name
        if serial is not None:
            await self._wait_for_history(apex)
        zone = self._catalog.zones.get(apex)
        if zone is None:
            yield request.error_reply(Rcode.SERVFAIL)
            return
        entries = None if serial is None else self._histories.entries_since(zone.index, serial)
        records = None if entries is None else await _ixfr_if_smaller(zone.index, entries)
        kind = "AXFR" if records is None else "IXFR"
        started_s, sent, next_yield = system.monotonic(), 0, _YIELD_AFTER_BYTES
        envelope = (request.reply_header, request.question_octets, request.opt)
        messages = (
            self._encoder.encode_zone(zone.index, *envelope)
            if records is None
            else self._encoder.encode_records(records, *envelope)
        )
        for message in messages:
            yield message
            sent += len(message)
            if sent >= next_yield:
                next_yield = sent + _YIELD_AFTER_BYTES
                await asyncio.sleep(0)  # Yield to query handling.
        self._counters.sent[kind] += 1
        log.info(
            "Sent zone transfer.",
            zone=format_name(apex),
            client=request.query.client,
            kind=kind,
            serial=zone_serial(zone.index),
            octets=sent,
            duration_s=round(system.monotonic() - started_s, 3),
        )

    async def _wait_for_history(self, apex: WireName) -> None:
        try:
            async with asyncio.timeout(_HISTORY_TIMEOUT_S):
                await self._histories.wait_until_synced(apex)
        except TimeoutError:
            log.debug("Timed out waiting for the journal; falling back to AXFR.", zone=format_name(apex))


def read_client_serial(packet: bytes, question: Question) -> int | None:
    """Return the client's serial from an IXFR request, or None if it is missing (RFC 1995 section 3).

    This runs on the event loop, so the data of other records is not decoded.
    """
    answers, authorities, additionals = (section_count(packet, each) for each in (1, 2, 3))
    if authorities != 1:
        return None
    try:
        headers, _ = locate_records(packet, question.end, answers + authorities + additionals, {})
        soa = headers[answers]
        if (soa.owner.lower(), soa.rdtype, soa.rdclass) != (question.name, rdtype.SOA, _CLASS_IN):
            return None
        return read_soa(read_rdata(packet, soa.rdata_offset, soa.rdata_bytes, rdtype.SOA, {})).serial
    except ValueError:
        return None


async def _ixfr_if_smaller(index: ZoneIndex, entries: Sequence[JournalEntry]) -> list[Record] | None:
    """Return the IXFR records, or None if an AXFR would be smaller."""
    if sum(len(entry.octets) for entry in entries) <= _MAX_INLINE_BYTES:
        records = _ixfr_records(index, entries)
    else:
        records = await asyncio.to_thread(_ixfr_records, index, entries)
    return records if len(records) <= len(index.sets) or len(records) <= _count_records(index) else None


def _ixfr_records(index: ZoneIndex, entries: Sequence[JournalEntry]) -> list[Record]:
    soa = soa_record(index)
    diff: ZoneDiff = condense([entry.to_diff() for entry in entries])
    return [soa, *diff.as_records(), soa]


def _count_records(index: ZoneIndex) -> int:
    return sum(len(rrset.rdatas) for sets in index.sets.values() for rrset in sets.values())


_CLASS_IN: Final = 1
_AA_FLAG: Final = 0x04
_TRANSFER_TYPES: Final = frozenset({rdtype.AXFR, rdtype.IXFR})

type QueryHandler = Callable[[bytes, str, Transport], Reply]
"""A function that answers an ordinary, unsigned query."""


class TransferDelegate:
    """The `QueryDelegate` that verifies TSIG, dispatches the request and signs the response.

    Attributes:
        relay_notify: Takes the apex and sender of a NOTIFY, and returns whether a hosted secondary zone accepts it.
    """

    def __init__(
        self,
        catalog: Catalog,
        keys: KeyStore,
        outgoing: TransferSender,
        answer_unsigned: QueryHandler,
        payload_bytes: int,
    ) -> None:
        self._catalog = catalog
        self._keys = keys
        self._outgoing = outgoing
        self.relay_notify: Callable[[WireName, str], bool] = lambda _apex, _client: False
        self._answer_unsigned = answer_unsigned
        self._payload_bytes = payload_bytes

    def handle(self, query: Query) -> Reply | Declined:
        """Return the reply, or DECLINED for an ordinary unsigned query."""
        question = query.question
        if question is None or query.malformed:
            return DECLINED
        if query.tsig_offset is None:
            return self._answer(query, question, query.packet, None)
        received = SignedPacket(query.packet, question.end, query.tsig_offset, self._build_opt(query))
        signed = verify_request(received, self._keys.keyring, system.time())
        if isinstance(signed, bytes):
            # Only the manager has the key of a hosted secondary zone. An unsigned NOTIFY from a primary's address is
            # accepted, so one that cannot be verified is no less trustworthy. The error reply is still due.
            if opcode(query.packet) == NOTIFY:
                self.relay_notify(question.name, query.client)
            elif question.qtype in _TRANSFER_TYPES:
                self._outgoing.refusals.record(question.name, query.client, _INVALID_SIGNATURE)
            return signed
        reply = self._answer(query, question, signed.unsigned, signed)
        if isinstance(reply, Declined):
            reply = self._answer_unsigned(signed.unsigned, query.client, query.transport)
        if reply is None or isinstance(reply, StreamedReply):
            return reply

        def sign(reply: bytes) -> bytes:
            return signed.sign(reply, question.end, self._limit_bytes(query), system.time())

        return DeferredReply(lambda: sign(reply.compute())) if isinstance(reply, DeferredReply) else sign(reply)

    def _answer(
        self, query: Query, question: Question, packet: bytes, signed: VerifiedRequest | None
    ) -> Reply | Declined:
        if question.qclass != _CLASS_IN or (query.edns is not None and query.edns.version):
            return DECLINED
        if opcode(packet) == NOTIFY:
            return self._handle_notify(query, question, packet)
        if opcode(packet) != QUERY or question.qtype not in _TRANSFER_TYPES:
            return DECLINED
        request = TransferRequest(query, question, packet, self._build_opt(query), signed)
        remaining_bytes = self._limit_bytes(query) - (0 if signed is None else tsig_bytes(signed.key))
        return self._outgoing.answer(request, remaining_bytes)

    def _handle_notify(self, query: Query, question: Question, packet: bytes) -> bytes:
        """Answer a NOTIFY. Only QTYPE SOA is supported (RFC 1996 section 3)."""
        if question.qtype != rdtype.SOA:
            return build_error_reply(packet, question.end, self._build_opt(query), Rcode.NOTIMP)
        if not self.relay_notify(question.name, query.client):
            rcode = Rcode.REFUSED if question.name in self._catalog.apexes else Rcode.NOTAUTH
            return build_error_reply(packet, question.end, self._build_opt(query), rcode)
        reply = build_empty_reply(packet, question.end, self._build_opt(query), Rcode.NOERROR)
        return reply[:2] + bytes((reply[2] | _AA_FLAG,)) + reply[3:]

    def _build_opt(self, query: Query) -> bytes:
        if query.edns is None:
            return b""
        return encode_opt(self._payload_bytes, dnssec_ok=query.edns.dnssec_ok, options=query.response_options)

    def _limit_bytes(self, query: Query) -> int:
        if query.transport:
            return MAX_TCP_BYTES
        advertised_bytes = None if query.edns is None else query.edns.payload_bytes
        return max_response_bytes(advertised_bytes, self._payload_bytes, over_tcp=False)
