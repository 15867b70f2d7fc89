"""The CPU time of each network-facing DNS parser for its worst known message, relative to an ordinary message."""

import struct
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from bench.hostile_messages import APEX, HOSTILE, Records, build_message, ordinary
from bench.report import Measurement
from controllers.apps.update.message import PARSE_ERRORS, RejectedError, Request
from lib.zonemodel.protocol.message_reader import read_message
from lib.zonemodel.protocol.parser import parse_response
from server.protocol.edns import decode_options
from server.protocol.wire import MalformedQueryError, read_meta_records, read_question
from server.transfer.handler import read_client_serial

MAX_RATIO: Final = 10.0
_UPDATE: Final = 0x2800
_RESPONSE: Final = 0x8400


@dataclass(frozen=True, slots=True)
class Target:
    """A parser, and the arguments of `build_message` for the messages that it receives."""

    parse: Callable[[bytes], object]
    flags: int
    qtype: str
    section: int

    def build(self, records: Records) -> bytes:
        return build_message(records, self.flags, self.qtype, self.section)

    def parse_or_reject(self, wire: bytes) -> None:
        with suppress(*PARSE_ERRORS, RejectedError, MalformedQueryError):
            self.parse(wire)


def _read_query(wire: bytes) -> None:
    if edns := read_meta_records(wire, read_question(wire).end).edns:
        list(decode_options(edns.options))


def _refuse(wire: bytes) -> bytes:
    return Request(wire).reject(RejectedError("Refused."))


FORWARDED_QUERY: Final = Target(_refuse, 0, "SOA", 3)
TARGETS: Final = {
    "query or NOTIFY": Target(_read_query, 0, "SOA", 3),
    "IXFR request": Target(lambda wire: read_client_serial(wire, read_question(wire)), 0, "IXFR", 3),
    "forwarded query": FORWARDED_QUERY,
    "update": Target(lambda wire: Request(wire).read_sections(), _UPDATE, "SOA", 2),
    "transfer or NOTIFY response": Target(read_message, _RESPONSE, "AXFR", 1),
    "query response": Target(parse_response, _RESPONSE, "A", 3),
}


def build_soa_query(labels: bytes) -> bytes:
    """Build a query for a name below the apex. `labels` is in wire format."""
    return struct.pack("!6H", 1, 0, 1, 0, 0, 0) + labels + APEX + b"\0\6\0\1"


def measure(rounds: int = 5) -> Iterator[Measurement]:
    for title, target in TARGETS.items():
        usual = target.build(ordinary)
        target.parse(usual)  # A rejected message would be no baseline.
        yield Measurement(f"{title}: ordinary", 1000 * min(_cpu_s(target, usual) for _ in range(rounds)), "ms")
        ratios = {name: _ratio(target, target.build(records), usual, rounds) for name, records in HOSTILE.items()}
        worst = max(ratios, key=ratios.__getitem__)
        yield Measurement(f"{title}: worst ({worst})", ratios[worst], "x", MAX_RATIO)
    ratio = _ratio(FORWARDED_QUERY, build_soa_query(b"\1a" * 121), build_soa_query(b"\3www"), 100 * rounds)
    yield Measurement("forwarded query: 123 labels instead of 3", ratio, "x", MAX_RATIO)


def _ratio(target: Target, hostile: bytes, usual: bytes, rounds: int) -> float:
    """Alternate between the messages, so that a change in the machine's load affects both."""
    hostile_s, usual_s = [], []
    for _ in range(rounds):
        hostile_s.append(_cpu_s(target, hostile))
        usual_s.append(_cpu_s(target, usual))
    return min(hostile_s) / min(usual_s)


def _cpu_s(target: Target, wire: bytes) -> float:
    started = time.process_time()
    target.parse_or_reject(wire)
    return time.process_time() - started
