"""Tests for malformed and unusual queries (RFC 1035 section 4.1, RFC 8906, RFC 9619)."""

import struct

import dns.flags
import dns.message
import dns.name
import dns.opcode
import dns.rcode
import pytest

from tests.server.client import DnsClient

GOOD = b"\x05short\x03ent\x04test\x00\x00\x01\x00\x01"


def packet(question: bytes = GOOD, *, flags: int = 0, counts: tuple[int, int, int, int] = (1, 0, 0, 0)) -> bytes:
    return struct.pack("!6H", 0x1234, flags, *counts) + question


def answers(target: DnsClient) -> bool:
    return bool(target.query("short.ent.test.", "A").answer)


def rcode(reply: bytes) -> int:
    return reply[3] & 0xF


@pytest.mark.parametrize("octets", [b"", b"\x00", packet()[:11], packet(flags=0x8000), packet(flags=0x8180)])
def test_short_packets_and_responses_are_dropped(octets: bytes, target: DnsClient) -> None:
    assert target.exchange(octets) is None
    assert answers(target)


MALFORMED = {
    "missing question": packet(b""),
    "pointer loop": packet(b"\xc0\x0c\x00\x01\x00\x01"),
    "pointer past the end": packet(b"\xc0\xff\x00\x01\x00\x01"),
    "binary label": packet(b"\x41a\x00\x00\x01\x00\x01"),
    "reserved label type": packet(b"\x80a\x00\x00\x01\x00\x01"),
    "name too long": packet(b"\x3f" + b"a" * 63 + (b"\x3f" + b"a" * 63) * 3 + b"\x00\x00\x01\x00\x01"),
    "truncated name": packet(b"\x05short\x03ent"),
    "missing QCLASS": packet(GOOD[:-2]),
    "trailing data": packet(GOOD + b"x"),
    "truncated record": packet(GOOD + b"\x00\x00\x29\x04", counts=(1, 0, 0, 1)),
    "missing record": packet(GOOD, counts=(1, 0, 0, 1)),
    "truncated RDATA": packet(GOOD + b"\x00\x00\x01\x00\x01" + bytes(4) + b"\x00\x09x", counts=(1, 1, 0, 0)),
    "two questions": packet(GOOD + GOOD, counts=(2, 0, 0, 0)),
    "no question": packet(b"", counts=(0, 0, 0, 0)),
    "NOTIFY without question": packet(b"", flags=4 << 11, counts=(0, 0, 0, 0)),
}


@pytest.mark.parametrize("octets", MALFORMED.values(), ids=MALFORMED.keys())
def test_malformed_query_returns_formerr_or_is_dropped(octets: bytes, target: DnsClient) -> None:
    reply = target.exchange(octets)
    assert reply is None or (reply[:2] == octets[:2] and rcode(reply) == dns.rcode.FORMERR and reply[2] & 0x80)
    assert answers(target)


def test_trailing_data_returns_formerr(target: DnsClient) -> None:
    reply = target.exchange(packet(GOOD + b"x"))
    assert reply is not None
    assert rcode(reply) == dns.rcode.FORMERR
    assert not reply[2] & 0x04


@pytest.mark.parametrize("opcode", [1, 2, 3, 5, 6, 7, 15])
def test_unsupported_opcode_returns_notimp(opcode: int, target: DnsClient) -> None:
    reply = target.exchange(packet(flags=opcode << 11))
    assert reply is not None
    assert rcode(reply) == dns.rcode.NOTIMP
    assert reply[2] >> 3 & 0xF == opcode
    assert answers(target)


def test_unsupported_opcode_without_question_returns_notimp(target: DnsClient) -> None:
    reply = target.exchange(packet(b"", flags=15 << 11, counts=(0, 0, 0, 0)))
    assert reply is not None
    assert rcode(reply) == dns.rcode.NOTIMP
    assert reply[2:4] == struct.pack("!H", 0x8000 | 15 << 11 | dns.rcode.NOTIMP)
    assert reply[4:] == bytes(8)


@pytest.mark.parametrize("question", [b"", GOOD])
def test_flags_are_not_echoed_for_unsupported_opcode(question: bytes, target: DnsClient) -> None:
    """RD is defined only for opcode QUERY (RFC 8906)."""
    reply = target.exchange(packet(question, flags=15 << 11 | 0x07F0, counts=(1 if question else 0, 0, 0, 0)))
    assert reply is not None
    assert reply[2:4] == struct.pack("!H", 0x8000 | 15 << 11 | dns.rcode.NOTIMP)
    assert reply[6:12] == bytes(6)


def test_unauthorized_notify_is_refused(target: DnsClient) -> None:
    query = dns.message.make_query("ent.test.", "SOA", flags=0)
    query.set_opcode(dns.opcode.NOTIFY)
    reply = target.send(query)
    assert reply.rcode() == dns.rcode.REFUSED
    assert reply.opcode() == dns.opcode.NOTIFY


@pytest.mark.parametrize("qclass", [3, 4, 255, 254, 77])
def test_non_in_class_is_refused(qclass: int, target: DnsClient) -> None:
    reply = target.exchange(packet(GOOD[:-2] + struct.pack("!H", qclass)))
    assert reply is not None
    assert rcode(reply) == dns.rcode.REFUSED
    assert reply[12 : 12 + len(GOOD) - 2] == GOOD[:-2]


@pytest.mark.parametrize("flags", [0x0000, 0x0100, 0x0400, 0x0200, 0x0080, 0x0040, 0x0020, 0x0010, 0x000F, 0x07FF])
def test_only_rd_flag_is_echoed(flags: int, target: DnsClient) -> None:
    reply = target.exchange(packet(flags=flags))
    assert reply is not None
    (back,) = struct.unpack("!H", reply[2:4])
    assert back == 0x8400 | flags & 0x0100


@pytest.mark.parametrize("rdtype", ["AXFR", "IXFR"])
def test_unauthorized_udp_transfer_is_refused(rdtype: str, target: DnsClient) -> None:
    assert target.query("ent.test.", rdtype).rcode() == dns.rcode.REFUSED


@pytest.mark.parametrize("rdtype", ["MAILA", "MAILB"])
def test_obsolete_qtypes_return_notimp(rdtype: str, target: DnsClient) -> None:
    assert target.query("ent.test.", rdtype).rcode() == dns.rcode.NOTIMP


@pytest.mark.parametrize("rdtype", ["OPT", "TSIG", "TKEY", "TYPE128"])
def test_meta_qtypes_return_formerr(rdtype: str, target: DnsClient) -> None:
    assert target.query("ent.test.", rdtype).rcode() == dns.rcode.FORMERR


@pytest.mark.parametrize("rdtype", ["TYPE65400", "TYPE64", "TYPE200", "TYPE32768"])
def test_unknown_qtype_returns_nodata(rdtype: str, target: DnsClient) -> None:
    reply = target.query("ent.test.", rdtype)
    assert reply.rcode() == dns.rcode.NOERROR
    assert [rrset.name for rrset in reply.authority] == [dns.name.from_text("ent.test.")]


@pytest.mark.parametrize(
    "name", ["sHoRt.EnT.tEsT.", "SHORT.ENT.TEST.", "ABSENT.sTAR.test.", "No.ent.TEST.", "x.INSIDE.cut.test."]
)
def test_question_case_is_preserved(name: str, target: DnsClient) -> None:
    """Resolvers that randomize case rely on this (RFC 4343 section 4.1)."""
    wire = dns.name.from_text(name).to_wire()
    assert wire is not None
    question = wire + b"\x00\x10\x00\x01"
    reply = target.exchange(packet(question))
    assert reply is not None
    assert reply[12 : 12 + len(question)] == question
    lowered = target.exchange(packet(wire.lower() + b"\x00\x10\x00\x01"))
    assert lowered is not None
    assert rcode(lowered) == rcode(reply)
    assert lowered[6:12] == reply[6:12]


def test_qtype_is_not_lowercased_with_qname(target: DnsClient) -> None:
    """HTTPS is type 65, which is ASCII "A". Lowercasing the entire question would turn it into type 97."""
    assert target.query("https.kinds.test.", "HTTPS").answer


def test_recursion_is_not_available(target: DnsClient) -> None:
    reply = target.query("www.elsewhere.example.", "A", flags=dns.flags.RD)
    assert reply.rcode() == dns.rcode.REFUSED
    assert reply.flags & dns.flags.RD
    assert not reply.flags & dns.flags.RA
