"""A Hypothesis strategy for nearly valid queries, and the check that every response must pass."""

import struct

import dns.exception
import dns.message
from hypothesis import strategies as st

from server.answer.matcher import Matcher
from server.answer.responder import META_TYPES
from server.answer.response import MAX_TCP_BYTES
from server.protocol.wire import Transport

NAMES = [
    b"\x05short\x03ent\x04test\x00",
    b"\x01x\x04star\x04test\x00",
    b"\x03www\x03old\x08redirect\x04test\x00",
    b"\x01x\x06inside\x03cut\x04test\x00",
    b"\x04huge\x05large\x04test\x00",
    b"\x06loop-a\x05alias\x04test\x00",
    b"\x00",
]


@st.composite
def queries(draw: st.DrawFn) -> bytes:
    """Generate nearly valid queries with random flags, names, EDNS and mutations."""
    counts = draw(st.sampled_from([(1, 0, 0, 0), (1, 0, 0, 1), (1, 0, 0, 2), (0, 0, 0, 0), (2, 0, 0, 0), (1, 1, 0, 0)]))
    header = struct.pack("!6H", draw(st.integers(0, 65535)), draw(st.integers(0, 65535)), *counts)
    qtype = draw(st.one_of(st.sampled_from([1, 2, 5, 6, 16, 28, 39, 43, 46, 255, *META_TYPES]), st.integers(0, 65535)))
    name = draw(st.one_of(st.sampled_from(NAMES), st.binary(max_size=270)))
    qclass = draw(st.sampled_from([1, 1, 1, 3, 255]))
    opt = struct.pack(
        "!BHHBBH", 0, 41, draw(st.integers(0, 65535)), 0, draw(st.sampled_from([0, 0, 1])), draw(st.integers(0, 65535))
    )
    options = draw(st.one_of(st.just(b""), st.binary(max_size=40)))
    tail = draw(st.sampled_from([b"", opt + struct.pack("!H", len(options)) + options, opt]))
    packet = bytearray(header + name + struct.pack("!HH", qtype, qclass) + tail)
    for _ in range(draw(st.integers(0, 3))):
        if packet:
            packet[draw(st.integers(0, len(packet) - 1))] = draw(st.integers(0, 255))
    return bytes(packet[: draw(st.integers(0, len(packet)))]) if draw(st.booleans()) else bytes(packet)


def assert_valid_response(matcher: Matcher, packet: bytes, over_tcp: bool) -> None:
    reply = matcher.answer(packet, "192.0.2.1", Transport.TCP if over_tcp else Transport.UDP)
    if len(packet) < 12 or packet[2] & 0x80:
        assert reply is None
        return
    assert isinstance(reply, bytes)
    assert reply[:2] == packet[:2]
    assert reply[2] & 0xF8 == packet[2] & 0x78 | 0x80
    assert len(reply) <= (MAX_TCP_BYTES if over_tcp else 1232)
    if packet[2] & 0x78:
        return  # An error response need not follow another opcode's message format.
    try:
        dns.message.from_wire(reply)
    except dns.exception.DNSException as error:
        raise AssertionError(f"Cannot parse the response to {packet.hex()}: {error}") from error
