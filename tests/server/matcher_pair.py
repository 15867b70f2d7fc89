"""A Python matcher and a native matcher that serve the same zones, for differential tests."""

from dataclasses import replace
from pathlib import Path
from typing import Any

from lib.zonemodel.name import WireName
from lib.zonemodel.zonefile.codec import read_zone_file
from server.answer.matcher import Matcher
from server.answer.responder import AnswerPolicy
from server.plane.catalog import NativeCatalog
from server.protocol.cookie import ServerCookies
from server.protocol.edns import OptionHandler
from server.protocol.wire import DeferredReply, Reply, Transport
from server.zone.catalog import Catalog
from server.zone.index import ZoneChanges, ZoneIndex
from server.zone.version import Zone
from tests.server.conftest import ZONES

CLIENT = "192.0.2.1"
PAYLOAD_BYTES = 1232


class MatcherPair:
    """A Python matcher and a native matcher that serve the same zones."""

    def __init__(self, payload_bytes: int = PAYLOAD_BYTES, **settings: Any) -> None:
        self.cookies = ServerCookies()
        policy = AnswerPolicy(payload_bytes, OptionHandler(self.cookies), **settings)
        self.python, self.native = Catalog(), NativeCatalog(payload_bytes, 1, **settings)
        uncached = replace(policy, cache_bytes=0)
        self._matchers = Matcher(self.python, uncached), Matcher(self.native, uncached)
        self._cached = Matcher(self.python, policy)
        self.cookies.subscribe(self.native.native.set_cookie_secrets)
        self.native_responses = 0

    def replace(self, zone: Zone, namespace: str | None = None) -> None:
        self.python.replace(zone, namespace=namespace)
        # A copy, so that the reference keeps its Python index.
        self.native.replace(Zone(zone.index, weights=zone.weights), namespace=namespace)

    def edit(self, apex: WireName, changes: ZoneChanges) -> None:
        for catalog in (self.python, self.native):
            catalog.replace(Zone(catalog.zones[apex].index.with_changes(changes)), None, catalog.namespaces.get(apex))

    def assert_native_response(self, packet: bytes) -> None:
        before = self.native_responses
        self.assert_same_response(packet)
        assert self.native_responses == before + 2, packet.hex()

    def complete(self) -> None:
        self.python.complete = self.native.complete = True

    def assert_same_response(self, packet: bytes) -> None:
        """Assert that the responses are identical over UDP and TCP, also from a warm cache.

        The cache keeps its entries between calls, so a query that is repeated after a change finds any stale one.
        """
        for transport in (Transport.UDP, Transport.TCP):
            expected, native, others = self._answers(packet, transport)
            # Retry once, because the cookie timestamp can advance between the calls.
            if native not in {None, expected} or any(each != expected for each in others):
                expected, native, others = self._answers(packet, transport)
            self.native_responses += native is not None
            assert native in {None, expected}, packet.hex()
            assert others == [expected] * len(others), packet.hex()

    def _answers(self, packet: bytes, transport: Transport) -> tuple[Reply, Reply, list[Reply]]:
        """Return the response of the reference, that of native code, and those of the other ways through Python."""
        native = self.native.native.answer(packet, CLIENT, transport is Transport.TCP)
        for earlier in (sibling_of(packet), relative_of(packet)):
            self._cached.answer(earlier, "2001:db8::1", transport)
        replies = (each.answer(packet, CLIENT, transport) for each in (*self._matchers, self._cached))
        expected, *others = (reply.compute() if isinstance(reply, DeferredReply) else reply for reply in replies)
        return expected, native, others


def relative_of(packet: bytes) -> bytes:
    """Return a query with the same cache key, but with another ID and the opposite letter case."""
    end = max(packet.find(0, 12), 12)
    return bytes(each ^ 0x55 for each in packet[:2]) + packet[2:12] + packet[12:end].swapcase() + packet[end:]


def sibling_of(packet: bytes) -> bytes:
    """Return a query for a name that differs in its first character. If that name is missing, its entry is shared."""
    return packet[:13] + b"~" + packet[14:]


def fixture_zones() -> list[Zone]:
    return [Zone(ZoneIndex.from_zone(read_zone_file(path, None))) for path in sorted(Path(ZONES).glob("*.zone"))]
