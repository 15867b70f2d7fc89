"""A coverage-guided fuzzer for the server's packet parsers.

Run `python -m tests.server.fuzzer SECONDS` to fuzz and then write a minimized corpus.
"""

import os
import random
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from types import CodeType, FrameType
from typing import Any, Final

from lib.zonemodel.protocol.message_reader import read_message
from lib.zonemodel.zonefile.codec import read_zone_file
from server.answer.matcher import Matcher
from server.answer.query import Query
from server.answer.responder import DECLINED, AnswerPolicy, Declined
from server.listening.proxy import ProxyError, decode_proxy_header
from server.observe.counters import RCODE_COUNT
from server.protocol.edns import OptionHandler
from server.protocol.wire import Transport, read_rcode
from server.zone.catalog import Catalog
from server.zone.index import ZoneIndex
from server.zone.version import Zone
from tests.server import packets
from tests.server.fuzzing import assert_valid_response

TEST_DIR: Final = Path(__file__).parent
CORPUS: Final = TEST_DIR / "corpus" / "packets.hex"
SERVER: Final = TEST_DIR.parents[1] / "server"
TRACED_FILES: Final = tuple(
    os.path.normpath(SERVER / each)
    for each in (
        "protocol/wire.py",
        "answer/query.py",
        "answer/matcher.py",
        "answer/responder.py",
        "answer/response.py",
        "answer/chaos.py",
        "listening/proxy.py",
        "protocol/edns.py",
        "protocol/cookie.py",
        "../lib/zonemodel/protocol/message_reader.py",
        "../lib/zonemodel/protocol/rdata.py",
    )
)
MAX_PACKET_BYTES: Final = 2048
DICTIONARY: Final = (
    *packets.NAMES,
    *packets.OPTIONS,
    packets.TSIG,
    *(number.to_bytes(2, "big") for number in packets.TYPES),
    b"\x00\x00\x29\x04\xd0\x00\x00\x00\x00\x00\x00",
    b"\r\n\r\n\0\r\nQUIT\n",
    b"\x21\x11\x00\x0c",
    b"\x21\x21\x00\x24",
)

type Trace = Callable[[FrameType, str, object], Any]

type Edge = tuple[CodeType, int, int]
"""A transition between two lines of a function."""


class DecliningDelegate:
    """A delegate that declines every query."""

    def handle(self, _query: Query) -> Declined:
        return DECLINED


def build_matcher() -> Matcher:
    """Build a matcher that serves all test zones."""
    catalog = Catalog()
    catalog.complete = True
    for path in sorted((TEST_DIR / "zones").glob("*.zone")):
        catalog.replace(Zone(ZoneIndex.from_zone(read_zone_file(path, None))))
    return Matcher(catalog, AnswerPolicy(options=OptionHandler(nsid=b"name"), delegate=DecliningDelegate()))


def check_packet(matcher: Matcher, packet: bytes) -> None:
    """Feed a packet to every parser. Any exception indicates a bug."""
    for over_tcp in (False, True):
        assert_valid_response(matcher, packet, over_tcp)
    reply = matcher.answer(packet, "2001:db8::1", Transport.TLS)
    if isinstance(reply, bytes):
        assert read_rcode(reply) < RCODE_COUNT
        matcher.responder.slip(packet, "192.0.2.1")
        matcher.responder.has_valid_cookie(packet, "192.0.2.1")
    with suppress(ValueError):
        read_message(packet)
    with suppress(ProxyError):
        decode_proxy_header(packet)


@contextmanager
def trace_edges(edges: set[Edge]) -> Iterator[None]:
    """Add the edges executed in TRACED_FILES to `edges`."""
    last: dict[FrameType, int] = {}

    def on_call(frame: FrameType, _event: str, _argument: object) -> Trace | None:
        if not frame.f_code.co_filename.startswith(TRACED_FILES):
            return None
        last[frame] = 0
        return on_line

    def on_line(frame: FrameType, event: str, _argument: object) -> Any:
        if event == "line":
            edges.add((frame.f_code, last.get(frame, 0), frame.f_lineno))
            last[frame] = frame.f_lineno
        elif event == "return":
            last.pop(frame, None)
        return on_line

    before = sys.gettrace()
    sys.settrace(on_call)
    try:
        yield
    finally:
        sys.settrace(before)


def covered_edges(matcher: Matcher, packet: bytes) -> set[Edge]:
    edges: set[Edge] = set()
    with trace_edges(edges):
        check_packet(matcher, packet)
    return edges


def mutate_corpus(corpus: Sequence[bytes], rng: random.Random) -> bytes:
    """Mutate a random corpus packet, favoring recent additions."""
    at = max(rng.randrange(len(corpus)), rng.randrange(len(corpus)))
    packet = bytearray(corpus[at])
    for _ in range(rng.choice([1, 1, 2, 4, 8])):
        where, roll = rng.randrange(len(packet) + 1), rng.random()
        if roll < 0.2:
            packet[where:where] = rng.choice(DICTIONARY)
        elif roll < 0.35:
            word = rng.choice(DICTIONARY)
            packet[where : where + len(word)] = word
        elif roll < 0.45:
            packet[where:] = rng.choice(corpus)[where:]
        elif packet:
            rng.choice(packets.MUTATIONS)(packet, rng)
    return bytes(packet[:MAX_PACKET_BYTES])


def search(matcher: Matcher, corpus: Iterable[bytes], limit_s: float, seed: int) -> tuple[list[bytes], int]:
    """Fuzz for `limit_s` and return the extended corpus with the number of packets tried.

    A failure raises AssertionError with the packet in hex.
    """
    rng = random.Random(seed)
    known: set[Edge] = set()
    found = [packets.query(rng) for _ in range(20)]
    tried, deadline_s = 0, time.monotonic() + limit_s
    waiting = [*corpus]
    while waiting or time.monotonic() < deadline_s:
        packet = waiting.pop() if waiting else mutate_corpus(found, rng)
        tried += 1
        try:
            edges = covered_edges(matcher, packet)
        except Exception as error:
            raise AssertionError(f"{packet.hex()}: {error!r}") from error
        if not edges <= known:
            known |= edges
            found.append(packet)
    return found, tried


def minimize_corpus(matcher: Matcher, corpus: Iterable[bytes]) -> list[bytes]:
    """Return a subset of the corpus with the same coverage, preferring short packets."""
    known: set[Edge] = set()
    kept = []
    for packet in sorted(set(corpus), key=lambda each: (len(each), each)):
        edges = covered_edges(matcher, packet)
        if not edges <= known:
            known |= edges
            kept.append(packet)
    return kept


def read_corpus() -> list[bytes]:
    lines = CORPUS.read_text().splitlines() if CORPUS.exists() else []
    return [bytes.fromhex(line) for line in lines]


def main(limit_s: float) -> None:
    matcher = build_matcher()
    found, tried = search(matcher, read_corpus(), limit_s, random.randrange(1 << 32))
    kept = minimize_corpus(matcher, found)
    CORPUS.parent.mkdir(exist_ok=True)
    CORPUS.write_text("".join(f"{packet.hex()}\n" for packet in kept))
    print(f"{tried} packets tried, {len(kept)} in the corpus")


if __name__ == "__main__":
    main(float(sys.argv[1]))
