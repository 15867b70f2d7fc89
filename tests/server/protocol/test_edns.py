"""Tests for EDNS(0) (RFC 6891)."""

import struct

import dns.edns
import dns.flags
import dns.message
import dns.rcode
import pytest

from tests.server.client import DnsClient

GOOD = b"\x05short\x03ent\x04test\x00\x00\x01\x00\x01"


def opt(
    *, payload: int = 1232, version: int = 0, flags: int = 0, options: bytes = b"", owner: bytes = b"\x00"
) -> bytes:
    return owner + struct.pack("!HHBBHH", 41, payload, 0, version, flags, len(options)) + options


def option(code: int, data: bytes = b"") -> bytes:
    return struct.pack("!HH", code, len(data)) + data


def packet(*additional: bytes, counts: tuple[int, int, int, int] | None = None) -> bytes:
    return struct.pack("!6H", 0x1234, 0, *(counts or (1, 0, 0, len(additional)))) + GOOD + b"".join(additional)


def exchange_parsed(target: DnsClient, octets: bytes) -> dns.message.Message:
    reply = target.exchange(octets)
    assert reply is not None
    return dns.message.from_wire(reply)


def test_response_has_no_opt_when_query_has_none(target: DnsClient) -> None:
    assert target.query("short.ent.test.", "A").edns == -1
    assert target.query("no.ent.test.", "A").edns == -1
    assert target.query("absent.invalid.", "A").edns == -1


@pytest.mark.parametrize(
    "name", ["short.ent.test.", "no.ent.test.", "x.inside.cut.test.", "absent.invalid.", "x.old.redirect.test."]
)
def test_response_has_opt_when_query_has_opt(name: str, target: DnsClient) -> None:
    """This includes error responses (RFC 6891 section 6.1.1)."""
    reply = target.query(name, "A", use_edns=0)
    assert reply.edns == 0
    assert reply.payload == 1232
    assert all(each.otype == dns.edns.OptionType.EDE for each in reply.options)
    assert not reply.ednsflags & dns.flags.DO


@pytest.mark.parametrize(("flags", "rcode"), [(0, dns.rcode.FORMERR), (2 << 11, dns.rcode.NOTIMP)])
def test_response_has_opt_when_query_has_no_question(flags: int, rcode: dns.rcode.Rcode, target: DnsClient) -> None:
    reply = exchange_parsed(target, struct.pack("!6H", 0x1234, flags, 0, 0, 0, 1) + opt(flags=0x8000))
    assert (reply.rcode(), reply.edns, reply.payload, reply.ednsflags) == (rcode, 0, 1232, dns.flags.DO)


def test_do_bit_is_echoed(target: DnsClient) -> None:
    assert target.query("short.ent.test.", "A", want_dnssec=True).ednsflags == dns.flags.DO


def test_unknown_edns_flags_are_cleared(target: DnsClient) -> None:
    assert exchange_parsed(target, packet(opt(flags=0x7FFF))).ednsflags == 0
    assert exchange_parsed(target, packet(opt(flags=0xFFFF))).ednsflags == dns.flags.DO


@pytest.mark.parametrize("version", [1, 2, 100, 255])
@pytest.mark.parametrize("options", [b"", option(65001, b"data")])
def test_unsupported_edns_version_returns_badvers(version: int, options: bytes, target: DnsClient) -> None:
    """See RFC 6891 section 6.1.3."""
    reply = target.exchange(packet(opt(version=version, options=options)))
    assert reply is not None
    assert reply[3] & 0xF == 0
    assert reply[6:10] == bytes(4)
    assert reply[12 : 12 + len(GOOD)] == GOOD
    parsed = dns.message.from_wire(reply)
    assert parsed.rcode() == dns.rcode.BADVERS
    assert parsed.edns == 0
    assert not parsed.answer


@pytest.mark.parametrize(
    "options", [option(65001, b"data"), option(0xFFFE), option(10, bytes(8)) + option(8, b"\x00\x01\x00\x00")]
)
def test_unknown_options_are_ignored(options: bytes, target: DnsClient) -> None:
    reply = exchange_parsed(target, packet(opt(options=options)))
    assert reply.rcode() == dns.rcode.NOERROR
    assert reply.answer
    assert not any(each.otype == 65001 for each in reply.options)


MALFORMED = {
    "duplicate OPT": packet(opt(), opt()),
    "truncated option data": packet(opt(options=b"\x00\x0a\x00\x08abc")),
    "truncated option header": packet(opt(options=b"\x00\x0a\x00")),
    "non-root owner": packet(opt(owner=b"\x01x\x00")),
    "in the answer section": packet(opt(), counts=(1, 1, 0, 0)),
    "in the authority section": packet(opt(), counts=(1, 0, 1, 0)),
    "trailing data": packet(opt() + b"x", counts=(1, 0, 0, 1)),
    "truncated RDATA": packet(opt(options=option(1, b"x"))[:-1]),
}


@pytest.mark.parametrize("octets", MALFORMED.values(), ids=MALFORMED.keys())
def test_malformed_opt_returns_formerr(octets: bytes, target: DnsClient) -> None:
    reply = target.exchange(octets)
    assert reply is not None
    assert reply[3] & 0xF == dns.rcode.FORMERR
    assert target.query("short.ent.test.", "A").answer


def test_opt_can_follow_other_additional_records(target: DnsClient) -> None:
    other = b"\x01x\x00" + struct.pack("!HHIH", 1, 1, 0, 4) + bytes(4)
    reply = exchange_parsed(target, packet(other, opt()))
    assert reply.rcode() == dns.rcode.NOERROR
    assert reply.edns == 0


@pytest.mark.parametrize("payload", [0, 100, 511, 512])
def test_payload_size_below_512_is_treated_as_512(payload: int, target: DnsClient) -> None:
    """RFC 6891 section 6.2.3."""
    reply = target.exchange(packet(opt(payload=payload)))
    assert reply is not None
    assert dns.message.from_wire(reply).answer
    large = target.query("middle.large.test.", "A", use_edns=0, payload=payload)
    assert large.flags & dns.flags.TC
