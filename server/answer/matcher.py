"""The interface between the listeners and a data plane, and the response cache of the Python data plane."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass
from functools import lru_cache
from typing import Final, cast

from server.answer.responder import META_TYPES, AnswerPolicy, Responder
from server.answer.response import EDNS, MAX_NON_EDNS_BYTES, RD, build_response, encode_opt, max_response_bytes
from server.protocol.wire import ForwardedReply, MalformedQueryError, Reply, Transport, read_question
from server.zone.catalog import Catalog
from server.zone.weights import Choices, WeightedSet
from zonemodel import rdtype
from zonemodel.name import WireName

_MAX_CACHED: Final = 30_000
_PLAIN_QUERY: Final = re.compile(
    rb"..[\0-\x07].\0\x01\0{5}(?:\0|(?P<arcount>\x01))"  # Header
    rb"[^\0]*\0\0[^%b]\0\x01"  # Question
    rb"(?(arcount)\0\0\x29(?P<edns>...\0..)\0\0)" % re.escape(bytes(META_TYPES)),  # OPT, version 0
    re.DOTALL,
)
"""A class IN query without TSIG or EDNS options, whose response does not depend on the client."""
_ADDRESS_RECORDS: Final = (b"\xc0\x0c\0\x01", b"\xc0\x0c\0\x1c")


@dataclass(frozen=True, slots=True)
class _Entry:
    """A cached response, without the ID and the question."""

    header: bytes
    records: bytes
    query_counts: list[int]
    qtype_index: int
    matches: Callable[[WireName], bool] | None
    """A test for the sibling names that get the same response, if there are any."""


_Path = tuple[int, ...]
"""The index of the chosen variant of each weighted RRset that a lookup has reached."""


class Matcher:
    """The entry point for answering a query from a catalog."""

    def __init__(self, catalog: Catalog, policy: AnswerPolicy | None = None) -> None:
        self.responder = Responder(catalog, policy or AnswerPolicy())
        self.answer_datagram = cast(Callable[[bytes, str], bytes | ForwardedReply | None], self.answer)
        """`answer` typed for UDP, where replies are never deferred or streamed."""

    def answer(self, packet: bytes, client: str, transport: Transport = Transport.UDP) -> Reply:
        """Return the reply to a packet from the IP address `client`, or None to drop the packet."""
        return self.responder.respond(packet, client, transport)


class CachingMatcher(Matcher):
    """A matcher that caches UDP responses until a zone changes. Address rotation must be disabled.

    Nonexistent sibling names of equal length share an entry, so that random names do not defeat the cache. A query that
    reaches weighted RRsets has one entry for each path through their variants.
    """

    def __init__(self, catalog: Catalog, policy: AnswerPolicy | None = None) -> None:
        super().__init__(catalog, policy)
        self._catalog = catalog
        self._payload_bytes = (policy or AnswerPolicy()).payload_bytes
        self._generation = catalog.generation
        self._cache: dict[object, _Entry] = {}
        self._next_choice: dict[tuple[bytes, _Path], WeightedSet] = {}

    def answer(self, packet: bytes, client: str, transport: Transport = Transport.UDP) -> Reply:
        cache, end = self._cache, packet.find(0, 12) + 1
        if transport or not end:
            return self.responder.respond(packet, client, transport)
        if self._generation != self._catalog.generation or len(cache) > _MAX_CACHED:
            self._generation = self._catalog.generation
            cache.clear()
            self._next_choice.clear()
        name, rest = packet[12:end].lower(), packet[2:12] + packet[end:]
        if (entry := cache.get(name + rest)) is None:
            siblings = (name[0], name[name[0] + 1 :], rest)
            entry = cache.get(siblings)
            if not (entry and entry.matches and entry.matches(WireName(name))):
                entry = self._choose_entry(packet, end + 4, name + rest, siblings)
            if entry is None:
                return self.responder.respond(packet, client, transport)
        entry.query_counts[entry.qtype_index] += 1
        return packet[:2] + entry.header + packet[12 : end + 4] + entry.records

    def _choose_entry(self, packet: bytes, end: int, key: bytes, siblings: object) -> _Entry | None:
        """Return the entry for a random path through the query's weighted RRsets, if any. A missing one is added."""
        path: _Path = ()
        while (weighted := self._next_choice.get((key, path))) is not None:
            path += (weighted.draw(),)
        if (entry := self._cache.get((key, path))) is not None:
            return entry
        if (made := self._make_entry(packet, end, path)) is None:
            return None
        entry, choices = made
        if not choices.made:
            self._cache[siblings if entry.matches else key] = entry
            return entry
        path = ()
        for weighted, index in choices.made:
            self._next_choice[key, path] = weighted
            path += (index,)
        self._cache[key, path] = entry
        return entry

    def _make_entry(self, packet: bytes, end: int, path: _Path) -> tuple[_Entry, Choices] | None:
        """Answer a plain query for a loaded zone, starting with the choices in `path`. Returns None for any other packet."""
        if (plain := _PLAIN_QUERY.fullmatch(packet)) is None:
            return None
        try:
            question = read_question(packet)
        except MalformedQueryError:
            return None
        catalog, matches = self._catalog, None
        apex = catalog.find(question.name, question.qtype)
        if question.end != end or apex is None or (zone := catalog.zones.get(apex)) is None:
            return None
        variant, opt, limit_bytes, dnssec_ok = _negotiate_edns(plain["edns"], self._payload_bytes)
        choices = Choices(zone.weights, path)
        answer = self.responder.compute_answer(question, zone, Transport.UDP, dnssec_ok, limit_bytes, choices)
        reply, index = build_response(packet, end, answer, variant | packet[2] & RD, opt, limit_bytes), zone.index
        if not (index.exists(question.name) or dnssec_ok):  # With DO, proofs vary by name.
            soa = index.sets[apex][rdtype.SOA].rdatas[0].lower()  # Its names can be compressed against the QNAME.

            def is_unknown(name: WireName) -> bool:
                return not (index.exists(name) or name in catalog.apexes or bytes(name) in soa)

            is_negative = reply[2] & 0x04 and reply[6:10] == b"\0\0\0\x01"
            if (is_negative or reply.startswith(_ADDRESS_RECORDS, end)) and is_unknown(question.name):
                matches = is_unknown
        slot = rdtype.QTYPE_INDEX.get(packet[end - 4 : end - 2], rdtype.OTHER_QTYPE_INDEX)
        return _Entry(reply[2:12], reply[end:], catalog.query_counts[apex], slot, matches), choices


@lru_cache
def _negotiate_edns(fields: bytes | None, payload_bytes: int) -> tuple[int, bytes, int, bool]:
    """Return the header variant, OPT record, size limit and DO bit for the CLASS and TTL fields of a query's OPT."""
    if fields is None:
        return 0, b"", MAX_NON_EDNS_BYTES, False
    dnssec_ok = bool(fields[4] & 0x80)
    limit_bytes = max_response_bytes(int.from_bytes(fields[:2]), payload_bytes, over_tcp=False)
    return EDNS, encode_opt(payload_bytes, dnssec_ok=dnssec_ok), limit_bytes, dnssec_ok
