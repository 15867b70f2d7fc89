"""The bounded decoders, compared with dnspython."""

from contextlib import suppress

import dns.exception
import dns.message
import dns.rcode
import dns.rrset
import pytest
from hypothesis import given
from hypothesis import strategies as st

from lib.zonemodel import rdtype
from lib.zonemodel.protocol.parser import Parser, parse_response
from lib.zonemodel.protocol.rdata import read_name, read_rdata

SIGNATURE = "13 2 60 20300101000000 20200101000000 1 Example.com. AAAA"
OPT = "00 0029 1000 00000000 0000"
HIP = 55


def build_response() -> bytes:
    response = dns.message.make_response(dns.message.make_query("www.Example.com", "MX", use_edns=0))
    for section, owner, ttl, kind, text in [
        (response.answer, "www", 60, "CNAME", "mail.example.com."),
        (response.answer, "mail", 60, "MX", "1 A.example.com."),
        (response.answer, "mail", 30, "MX", "2 b.example.com."),
        (response.answer, "mail", 60, "RRSIG", f"MX {SIGNATURE}"),
        (response.answer, "mail", 60, "RRSIG", f"A {SIGNATURE}"),
        (response.authority, "mail", 60, "NSEC", "Next.example.com. MX"),
        (response.additional, "a", 2**31, "A", "192.0.2.1"),
    ]:
        section.append(dns.rrset.from_text(f"{owner}.example.com.", ttl, "IN", kind, text))
    response.set_rcode(dns.rcode.BADCOOKIE)
    response.id = 1
    return response.to_wire()


RESPONSE = build_response()


def test_response_equals_that_of_dnspython() -> None:
    ours, theirs = parse_response(RESPONSE + b"trailing"), dns.message.from_wire(RESPONSE)
    assert (ours, ours.to_text()) == (theirs, theirs.to_text())
    mx = theirs.answer[1]
    assert ours.get_rrset(ours.answer, mx.name, mx.rdclass, mx.rdtype) == mx


@given(st.dictionaries(st.integers(0, len(RESPONSE) - 1), st.integers(0, 255), max_size=3), st.integers(0, 600))
def test_damaged_response_raises_only_dns_exceptions(changes: dict[int, int], size: int) -> None:
    wire = bytes(changes.get(offset, octet) for offset, octet in enumerate(RESPONSE))
    with suppress(dns.exception.DNSException):
        parse_response(wire[:size])


@pytest.mark.parametrize(
    "after_flags",
    [
        "0002 0000 0000 0000 0000010001 0000010001",
        f"0000 0001 0000 0000 {OPT}",
        f"0000 0000 0000 0002 {OPT} {OPT}",
        f"0000 0000 0000 0001 0161{OPT}",
        "0000 0001 0000 0000 00 0002 0001 00000000 0002 0161 00",
        "0000 0001 0000 0000 00 002f 0001 00000000 0002 c00c",
    ],
    ids=["two questions", "OPT in answer", "two OPT", "named OPT", "name leaves RDATA", "compressed NSEC"],
)
def test_malformed_response_is_rejected(after_flags: str) -> None:
    with pytest.raises(dns.exception.DNSException):
        parse_response(bytes.fromhex(f"0001 8000 {after_flags}"))


def test_names_in_opaque_types_are_expanded() -> None:
    assert Parser(b"\1a\0\xc0\0\1b\xc0\0").get_rdata(1, rdtype.MINFO, 3, 6).to_wire() == b"\1a\0\1b\1a\0"


def build_chain(label: bytes, links: int) -> tuple[bytes, int]:
    """Return names that each add `label` to the previous name, and the offset of the last."""
    packet, offset = b"\0", 0
    for _ in range(links):
        packet, offset = packet + label + (0xC000 + offset).to_bytes(2), len(packet)
    return packet, offset


def test_longest_name_may_have_a_pointer_after_each_label() -> None:
    assert read_name(*build_chain(b"\1a", 127))[0] == b"\1a" * 127 + b"\0"


@pytest.mark.parametrize(("label", "links", "error"), [(b"\1a", 128, "longer than"), (b"", 300, "too many")])
def test_longer_chain_is_rejected(label: bytes, links: int, error: str) -> None:
    with pytest.raises(ValueError, match=error):
        read_name(*build_chain(label, links))


@pytest.mark.parametrize("rdata", [b"", b"\1\2\0\1a", b"\1\2\0\1ab\1a", b"\1\2\0\1ab\1a\0\xc0\6"])
def test_malformed_hip_record_is_rejected(rdata: bytes) -> None:
    with pytest.raises(ValueError, match=r"truncated|compressed"):
        read_rdata(rdata, 0, len(rdata), HIP, {})


@pytest.mark.parametrize("rdata", [b"\1\2\0\1ab", b"\1\2\0\1ab\1a\0\1b\0"])
def test_hip_record_has_any_number_of_servers(rdata: bytes) -> None:
    assert read_rdata(rdata, 0, len(rdata), HIP, {}) == rdata
