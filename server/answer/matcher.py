"""The interface between the listeners and a data plane, and the response cache of the Python data plane."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Final, cast

from server.answer.responder import AnswerPolicy, Responder
from server.protocol.wire import ForwardedReply, Reply, Transport, read_question
from server.zone.catalog import Catalog
from zonemodel import rdtype
from zonemodel.name import WireName

_MAX_CACHED: Final = 30_000
_PLAIN_QUERY: Final = re.compile(
    rb"..[\0-\x07].\0\x01\0{5}[\0\x01][^\0]*\0\0[^\xf9-\xfe]\0\x01(\0\0\x29.{6}\0\0)?", re.DOTALL
)
"""A class IN query without TSIG or EDNS options, whose response does not depend on the client."""
_ADDRESS_RECORDS: Final = (b"\xc0\x0c\0\x01", b"\xc0\x0c\0\x1c")

_Entry = tuple[bytes, bytes, list[int], int, Callable[[WireName], bool] | None]
"""The header, the records, the zone's query counts, the QTYPE's index in them, and a test for matching names."""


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

    Nonexistent sibling names of equal length share an entry, so that random names do not defeat the cache.
    """

    def __init__(self, catalog: Catalog, policy: AnswerPolicy | None = None) -> None:
        super().__init__(catalog, policy)
        self._catalog = catalog
        self._generation = catalog.generation
        self._cache: dict[object, _Entry] = {}

    def answer(self, packet: bytes, client: str, transport: Transport = Transport.UDP) -> Reply:
        cache, end = self._cache, packet.find(0, 12) + 1
        if transport or not end:
            return self.responder.respond(packet, client, transport)
        if self._generation != self._catalog.generation or len(cache) > _MAX_CACHED:
            self._generation = self._catalog.generation
            cache.clear()
        name, rest = packet[12:end].lower(), packet[2:12] + packet[end:]
        if (entry := cache.get(name + rest)) is None:
            siblings = (name[0], name[name[0] + 1 :], rest)
            entry = cache.get(siblings)
            if not (entry and entry[4] and entry[4](WireName(name))):
                reply = self.responder.respond(packet, client, transport)
                if isinstance(reply, bytes) and (entry := self._make_entry(packet, end + 4, reply)):
                    cache[siblings if entry[4] else name + rest] = entry
                return reply
        entry[2][entry[3]] += 1
        return packet[:2] + entry[0] + packet[12 : end + 4] + entry[1]

    def _make_entry(self, packet: bytes, end: int, reply: bytes) -> _Entry | None:
        is_complete = not reply[2] & 0x02 and any(reply[6:10])
        if not (is_complete and _PLAIN_QUERY.fullmatch(packet)):
            return None
        catalog, question, matches = self._catalog, read_question(packet), None
        if question.end != end or (apex := catalog.find(question.name, question.qtype)) is None:
            return None
        index = catalog.zones[apex].index
        if not index.exists(question.name) and packet[end + 7 : end + 8] < b"\x80":  # With DO, proofs vary by name.
            soa = index.sets[apex][rdtype.SOA].rdatas[0].lower()  # Its names can be compressed against the QNAME.

            def is_unknown(name: WireName) -> bool:
                return not (index.exists(name) or name in catalog.apexes or bytes(name) in soa)

            is_negative = reply[2] & 0x04 and not any(reply[6:8])
            if (is_negative or reply.startswith(_ADDRESS_RECORDS, end)) and is_unknown(question.name):
                matches = is_unknown
        slot = rdtype.QTYPE_INDEX.get(packet[end - 4 : end - 2], rdtype.OTHER_QTYPE_INDEX)
        return reply[2:12], reply[end:], catalog.query_counts[apex], slot, matches
