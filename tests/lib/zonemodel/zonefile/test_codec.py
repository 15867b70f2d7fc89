"""Tests for master file parsing and formatting."""

from pathlib import Path

import dns.rdatatype
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from lib.zonemodel.name import WireName, to_wire
from lib.zonemodel.records import RecordBodies, encode_bodies
from lib.zonemodel.records.mx import MXBody, MXRecord
from lib.zonemodel.records.txt import encode_text
from lib.zonemodel.rrset import RRset, ZoneData
from lib.zonemodel.zonefile.codec import format_zone_file, parse_zone_text, read_zone_file
from lib.zonemodel.zonefile.reader import ZoneFileError
from tests.effort import effort
from tests.support.data import ZONE_NAMES, find_zone_file
from tests.support.wire_names import from_labels

HEAD = "$ORIGIN example.com.\n$TTL 60\n@ SOA ns hostmaster 1 2 3 4 5\n"
A, NS, CNAME, SOA, MX, TXT = 1, 2, 5, 6, 15, 16


def parse(body: str, origin: str | None = None) -> ZoneData:
    return parse_zone_text(HEAD + body, origin, "zone.txt")


def sets_of(zone: ZoneData) -> dict[tuple[WireName, int], RRset]:
    return {(each.owner, each.rdtype): each for each in zone.rrsets}


def found(body: str, owner: str, rdtype: int) -> RRset:
    return sets_of(parse(body))[to_wire(owner), rdtype]


def parse_error(text: str, origin: str | None = None) -> ZoneFileError:
    with pytest.raises(ZoneFileError) as caught:
        parse_zone_text(text, origin, "zone.txt")
    assert str(caught.value) == f"zone.txt:{caught.value.line}: {caught.value.message}"
    return caught.value


# Grammar


def test_owner_names_are_inherited_qualified_and_lowercased() -> None:
    zone = parse("WWW A 192.0.2.1\n    AAAA 2001:db8::1\nsub.Example.COM. A 192.0.2.2\n@ A 192.0.2.3\n")
    assert {(owner, rdtype) for owner, rdtype in sets_of(zone) if rdtype != SOA} == {
        (to_wire("www.example.com"), A),
        (to_wire("www.example.com"), 28),
        (to_wire("sub.example.com"), A),
        (to_wire("example.com"), A),
    }


@pytest.mark.parametrize("prefix", ["300 IN", "IN 300", "300", "5m IN", "IN 5M", "300 CLASS1"])
def test_ttl_and_optional_class_are_accepted_in_either_order(prefix: str) -> None:
    assert found(f"www {prefix} A 192.0.2.1", "www.example.com", A).ttl_s == 300


def test_ttl_defaults_to_directive_then_previous_record_then_soa_minimum() -> None:
    assert found("a 7 A 192.0.2.1\nb A 192.0.2.1", "b.example.com", A).ttl_s == 60
    no_default = (
        "$ORIGIN example.com.\n@ 9 SOA ns hostmaster 1 2 3 4 5\na A 192.0.2.1\nb 7 A 192.0.2.1\nc A 192.0.2.1\n"
    )
    zone = sets_of(parse_zone_text(no_default, None, "zone.txt"))
    assert [zone[to_wire(f"{name}.example.com"), A].ttl_s for name in "abc"] == [9, 7, 7]
    nothing_stated = "example.com. SOA ns hostmaster 1 2 3 4 5\na A 192.0.2.1\n"
    assert {each.ttl_s for each in parse_zone_text(nothing_stated, None, "zone.txt").rrsets} == {5}


def test_ttl_directive_applies_to_following_records() -> None:
    zone = sets_of(parse("a A 192.0.2.1\n$TTL 1h30m\nb A 192.0.2.1"))
    assert zone[to_wire("a.example.com"), A].ttl_s == 60
    assert zone[to_wire("b.example.com"), A].ttl_s == 5400


def test_parser_handles_parentheses_comments_quotes_and_escapes() -> None:
    body = 'www ( ; comment\n  TXT "a;b" (\n "c d" ) \\"e ) ; end\nx\\.y TXT "\\226\\\\" ; one label\n'
    assert found(body, "www.example.com", TXT).rdatas == (b'\x03a;b\x03c d\x02"e',)
    owner = from_labels([b"x.y", b"example", b"com"])
    assert sets_of(parse(body))[owner, TXT].rdatas == (b"\x02\xe2\\",)


@pytest.mark.parametrize("ending", ["\n", "\r\n", "\r"])
def test_line_numbers_are_correct_for_all_line_endings(ending: str) -> None:
    text = (HEAD + "www A 192.0.2.1\n\nbad A x\n").replace("\n", ending)
    assert parse_error(text).line == 6


def test_origin_directive_applies_to_owners_and_rdata() -> None:
    body = "$ORIGIN sub\n@ NS ns1\n$ORIGIN example.com.\nwww CNAME @\n"
    assert found(body, "sub.example.com", NS).rdatas == (to_wire("ns1.sub.example.com"),)
    assert found(body, "www.example.com", CNAME).rdatas == (to_wire("example.com"),)


def test_generic_rdata_syntax_is_accepted() -> None:
    assert found("www TYPE65280 \\# 4 0A00 0001", "www.example.com", 65280).rdatas == (b"\x0a\0\0\x01",)
    assert found("www TYPE65280 \\# 0", "www.example.com", 65280).rdatas == (b"",)
    assert found("www A \\# 4 C0000201", "www.example.com", A).rdatas == (b"\xc0\0\x02\x01",)


def test_rdata_is_uncompressed_and_preserves_case() -> None:
    assert found("www MX 10 Mail", "www.example.com", MX).rdatas == (b"\0\x0a" + to_wire("Mail.example.com"),)


def test_byte_order_mark_is_ignored(tmp_path: Path) -> None:
    (tmp_path / "zone").write_text("\ufeff" + HEAD)
    assert read_zone_file(tmp_path / "zone", None).origin == to_wire("example.com")


# Origin


def test_zone_origin_is_taken_from_soa_owner() -> None:
    text = "$ORIGIN com.\n$TTL 1\nexample SOA ns.example h 1 2 3 4 5\nwww.example A 192.0.2.1\n"
    zone = parse_zone_text(text, None, "zone.txt")
    assert zone.origin == to_wire("example.com")
    assert (to_wire("www.example.com"), A) in sets_of(zone)


def test_origin_argument_qualifies_names_and_must_match_soa() -> None:
    text = "$TTL 1\n@ SOA ns h 1 2 3 4 5\nwww A 192.0.2.1\n"
    for origin in ("example.com", "example.com.", "EXAMPLE.com"):
        assert (to_wire("www.example.com"), A) in sets_of(parse_zone_text(text, origin, "zone.txt"))
    error = parse_error(HEAD, "example.org")
    assert (error.line, error.message) == (
        3,
        "the SOA record must be at the origin example.org., got example.com.",
    )


def test_invalid_origin_argument_is_rejected() -> None:
    for origin, why in (("a..b", "label is empty"), ("bücher.example", "xn--"), ("a" * 64, "63 octets")):
        message = parse_error(HEAD, origin).message
        assert f"invalid origin {origin!r}" in message
        assert why in message
        assert "expected a domain name" in message


def test_root_zone_is_supported() -> None:
    zone = parse_zone_text(". 1 SOA a. b. 1 2 3 4 5\ncom. NS ns.com.\n", None, "zone.txt")
    assert zone.origin == b"\0"
    assert sets_of(zone)[to_wire("com"), NS].rdatas == (to_wire("ns.com"),)


def test_relative_name_requires_origin() -> None:
    assert "no origin is known" in parse_error("www A 192.0.2.1\n").message
    assert "no origin is known" in parse_error("www.example.com. 5 MX 1 mail\n").message


# Include


def test_include_path_is_relative_to_including_file(tmp_path: Path) -> None:
    (tmp_path / "sub").mkdir()
    (tmp_path / "zone").write_text(HEAD + "$INCLUDE sub/one sub\nwww A 192.0.2.1\n    TXT after\n")
    (tmp_path / "sub" / "one").write_text("@ A 192.0.2.2\n$INCLUDE two\n")
    (tmp_path / "sub" / "two").write_text("deep A 192.0.2.3\n$ORIGIN elsewhere.example.com.\n@ A 192.0.2.4\n")
    zone = sets_of(read_zone_file(tmp_path / "zone", None))
    for owner in ("sub", "deep.sub", "elsewhere", "www"):
        assert (to_wire(f"{owner}.example.com"), A) in zone
    assert (to_wire("www.example.com"), TXT) in zone


def test_error_in_included_file_reports_that_file(tmp_path: Path) -> None:
    (tmp_path / "zone").write_text(HEAD + "$INCLUDE one\n")
    (tmp_path / "one").write_text("\nwww A x\n")
    with pytest.raises(ZoneFileError) as caught:
        read_zone_file(tmp_path / "zone", None)
    assert (caught.value.file, caught.value.line) == (str(tmp_path / "one"), 2)


def test_missing_include_reports_directive_line(tmp_path: Path) -> None:
    (tmp_path / "zone").write_text(HEAD + "$INCLUDE nowhere\n")
    with pytest.raises(ZoneFileError, match=r"zone:4: cannot read .*nowhere: No such file"):
        read_zone_file(tmp_path / "zone", None)


def test_recursive_include_hits_depth_limit(tmp_path: Path) -> None:
    (tmp_path / "zone").write_text(HEAD)
    (tmp_path / "loop").write_text("$INCLUDE loop\n")
    (tmp_path / "zone").write_text(HEAD + "$INCLUDE loop\n")
    with pytest.raises(ZoneFileError, match=r"\$INCLUDE is nested more than 8 levels deep"):
        read_zone_file(tmp_path / "zone", None)


# Zone validation


def test_duplicate_detection_ignores_case_of_names() -> None:
    assert found("a NS ns.Example.net.\nA NS NS.example.NET.", "a.example.com", NS).rdatas == (
        to_wire("ns.Example.net"),
    )
    assert len(found("a TXT x\na TXT X", "a.example.com", TXT).rdatas) == 2


def test_conflicting_ttls_use_minimum_with_warning() -> None:
    zone = parse("a 7 A 192.0.2.1\na 5 A 192.0.2.2\na 6 A 192.0.2.3\n")
    assert sets_of(zone)[to_wire("a.example.com"), A].ttl_s == 5
    assert zone.warnings == (
        "zone.txt:5: a.example.com. A has the TTLs 7 and 5; using 5 (RFC 2181 section 5.2)",
        "zone.txt:6: a.example.com. A has the TTLs 5 and 6; using 5 (RFC 2181 section 5.2)",
    )
    assert parse("a 7 A 192.0.2.1\na 7 A 192.0.2.2").warnings == ()


def test_out_of_zone_records_are_skipped_with_warning() -> None:
    zone = parse("a A 192.0.2.1\nwww.example.org. A 192.0.2.1\ncom. NS a\nnotexample.com. TXT x\n")
    assert {owner for owner, _ in sets_of(zone)} == {to_wire("example.com"), to_wire("a.example.com")}
    what = "skipped www.example.org. and 2 more record sets, outside the zone example.com."
    assert (len(zone.skipped), zone.warnings) == (3, (f"zone.txt:5: {what} (RFC 1035 section 5.2)",))
    assert parse("a A 192.0.2.1").skipped == ()


def test_differing_rrsig_ttls_cause_no_warning() -> None:
    rrsig = "RRSIG {} 8 2 1 20300101000000 20290101000000 1 example.com. AQID"
    zone = parse(f"a 7 {rrsig.format('A')}\na 5 {rrsig.format('TXT')}\n")
    assert zone.warnings == ()


def test_repeated_identical_soa_is_accepted() -> None:
    soa = HEAD.splitlines()[2]
    assert len(found(soa, "example.com", SOA).rdatas) == 1


INVALID_ZONES = [
    ("", 1, "no SOA record; exactly one is required"),
    ("www.example.com. 5 A 192.0.2.1\n", 2, "no SOA record"),
    (
        HEAD + "@ SOA ns hostmaster 2 2 3 4 5",
        4,
        "second SOA record at example.com. is not allowed; the first is at zone",
    ),
    (HEAD + "a SOA ns hostmaster 2 2 3 4 5", 4, "second SOA record at a.example.com. is not allowed"),
    (HEAD + "a CNAME b\n\na CNAME c", 6, "second CNAME record at a.example.com. is not allowed; the first is at zone"),
    (HEAD + "a A 192.0.2", 4, "'a A 192.0.2' (text input is malformed); expected one IPv4 address such as 192.0.2.1"),
    (HEAD + "a A 192.0.2.1 x", 4, '(unexpected "x" after the value); expected one IPv4'),
    (HEAD + "a A", 4, "expected one IPv4"),
    (HEAD + "a", 4, "no record type in 'a'; expected [TTL] [IN] TYPE DATA"),
    (HEAD + "a CH TXT x", 4, "class must be IN, got CH"),
    (HEAD + "a IN IN A 192.0.2.1", 4, "unknown record type 'IN'"),
    (HEAD + "a FOO x", 4, "unknown record type 'FOO'; expected a type mnemonic such as A or TXT, or TYPE"),
    (HEAD + "a AXFR x", 4, "cannot appear in a zone"),
    (HEAD + "a TYPE0 \\# 0", 4, "cannot appear in a zone"),
    (HEAD + "a 2147483648 A 192.0.2.1", 4, "invalid TTL 2147483648; expected 0 to 2147483647 seconds"),
    (HEAD + "a 1x A 192.0.2.1", 4, "invalid TTL '1x'; expected 0 to 2147483647 seconds, or a duration such as 1h30m"),
    (HEAD + "$TTL x", 4, "invalid TTL 'x'"),
    (HEAD + "$TTL", 4, "invalid TTL"),
    (HEAD + "$ORIGIN", 4, "$ORIGIN NAME"),
    (
        HEAD + "$DATE",
        4,
        "directive $DATE; expected one of $ORIGIN NAME, $TTL SECONDS, $INCLUDE FILE [ORIGIN] and $GENERATE",
    ),
    (HEAD + "$INCLUDE other", 4, "$INCLUDE other is allowed only in a master file on disk"),
    (HEAD + "   A 192.0.2.1\n" + "(", 5, "unbalanced parentheses"),
    (HEAD + 'a TXT "x\ny"', 4, "newline in quoted string"),
    (HEAD + "a TXT " + "x" * 256, 4, "strings of at most 255 octets each"),
    (HEAD + "a" * 64 + " A 192.0.2.1", 4, "63 octets"),
    (HEAD + "a..b A 192.0.2.1", 4, "label is empty"),
    (HEAD + "bücher A 192.0.2.1", 4, "write it in its xn-- form"),
    (HEAD + "a MX 10 bücher", 4, "write it in its xn-- form"),
    (HEAD + "a TYPE99 \\# 3 0102", 4, "cannot parse 'a TYPE99"),
    (HEAD + "a MX 65536 b", 4, "expected a preference from 0 to 65535 and a domain name"),
    (" A 192.0.2.1", 1, "the record has no owner"),
    ("a.example. A 192.0.2.1", 1, "no TTL in 'a.example. A 192.0.2.1' and no default"),
]


@pytest.mark.parametrize(("text", "line", "message"), INVALID_ZONES, ids=[message for _, _, message in INVALID_ZONES])
def test_invalid_zone_reports_line_and_cause(text: str, line: int, message: str) -> None:
    error = parse_error(text)
    assert error.line == line
    assert message in error.message
    assert len(error.message) < 400


def test_unreadable_file_raises_zone_file_error(tmp_path: Path) -> None:
    with pytest.raises(ZoneFileError, match=r"cannot read .*: No such file or directory"):
        read_zone_file(tmp_path / "absent", None)
    with pytest.raises(ZoneFileError, match=r"cannot read .*: Is a directory"):
        read_zone_file(tmp_path, None)


@pytest.mark.parametrize(
    ("line", "ending"),
    [
        (b"TXT cafe ; caf\xe9", b"\4cafe"),
        (b"TXT caf\xe9", b"\4caf\xe9"),
        (b'TXT "\\\xe9\\\\\xe9"', b"\3\xe9\\\xe9"),
        (b'URI 1 1 "caf\xe9"', b"caf\xe9"),
        (b'CAA 0 x "caf\xe9"', b"caf\xe9"),
        (b'HINFO a "caf\xe9"', b"caf\xe9"),
        (b'NAPTR 1 1 a b "caf\xe9" .', b"caf\xe9\0"),
        (b'URI 1 2 ""', b"\0\1\0\2"),
    ],
)
def test_raw_octets_and_empty_uri_are_preserved(tmp_path: Path, line: bytes, ending: bytes) -> None:
    (tmp_path / "zone").write_bytes(HEAD.encode() + b"a " + line + b"\n")
    zone = read_zone_file(tmp_path / "zone", None)
    assert zone.rrsets[-1].rdatas[0].endswith(ending)
    assert zone.rrsets[-1] in parse_zone_text(format_zone_file(zone), None, "export").rrsets


@given(st.text(st.sampled_from('a1 \t\n();"\\@.$AINTXSOC#')))
def test_arbitrary_input_raises_only_zone_file_error(body: str) -> None:
    try:
        zone = parse(body)
    except ZoneFileError:
        return
    assert sum(each.rdtype == SOA for each in zone.rrsets) == 1


# Formatting

LABEL = st.one_of(
    st.binary(min_size=1, max_size=20),
    st.from_regex(rb"[a-z0-9-]{1,20}", fullmatch=True),
    st.sampled_from([b"@", b"*", b"$ttl", b"a.b", b'"', b"(", b";", b"\\", b" ", b"\0", b"\xff"]),
)
TARGETS = st.lists(LABEL, max_size=4).map(from_labels)
UNKNOWN_TYPES = st.integers(65280, 65534)


def _set(owner: list[bytes], rdtype: int, ttl_s: int, rdatas: set[bytes]) -> RRset:
    labels = [label.lower() for label in owner]
    return RRset(from_labels([*labels, b"example", b"com"]), rdtype, ttl_s, tuple(sorted(rdatas)))


RDATAS = st.one_of(
    st.tuples(st.just(A), st.sets(st.binary(min_size=4, max_size=4), min_size=1, max_size=3)),
    st.tuples(st.just(TXT), st.sets(st.text(max_size=600).map(encode_text), min_size=1, max_size=3)),
    st.tuples(
        st.just(TXT), st.sets(st.binary(max_size=255).map(lambda v: bytes([len(v)]) + v), min_size=1, max_size=3)
    ),
    st.tuples(st.just(CNAME), st.sets(TARGETS, min_size=1, max_size=1)),
    st.tuples(UNKNOWN_TYPES, st.sets(st.binary(max_size=50), min_size=1, max_size=3)),
)
SETS = st.builds(
    lambda owner, typed, ttl_s: _set(owner, typed[0], ttl_s, typed[1]),
    st.lists(LABEL, max_size=3),
    RDATAS,
    st.integers(0, 2**31 - 1),
)


@settings(max_examples=effort(50, full=200))
@given(st.lists(SETS, max_size=8, unique_by=lambda each: (each.owner, each.rdtype)))
@pytest.mark.slow
def test_zone_round_trips_through_text(sets: list[RRset]) -> None:
    soa = next(each for each in parse("").rrsets if each.rdtype == SOA)
    zone = ZoneData(to_wire("example.com"), (soa, *sets))
    text = format_zone_file(zone)
    again = parse_zone_text(text, None, "written")
    assert again.origin == zone.origin
    assert sets_of(again) == sets_of(zone)
    assert format_zone_file(again) == text


def test_formatted_zone_is_sorted_and_deterministic() -> None:
    mx = RecordBodies(
        mx=MXBody(records=(MXRecord(preference=20, exchange="b.example"), MXRecord(preference=3, exchange="a")))
    )
    sets = [
        *parse('www A 192.0.2.2\nwww A 192.0.2.1\n@ NS ns\na.www TXT "x y"\n*.www AAAA 2001:db8::1\n').rrsets,
        RRset(to_wire("example.com"), MX, 60, encode_bodies(mx)),
        RRset(to_wire("example.com"), 65280, 60, (b"\x01",)),
    ]
    expected = """\
$ORIGIN example.com.
@ 60 IN SOA ns.example.com. hostmaster.example.com. 1 2 3 4 5
@ 60 IN NS ns.example.com.
@ 60 IN MX 3 a.
@ 60 IN MX 20 b.example.
@ 60 IN TYPE65280 \\# 1 01
www 60 IN A 192.0.2.1
www 60 IN A 192.0.2.2
*.www 60 IN AAAA 2001:db8::1
a.www 60 IN TXT "x y"
"""
    for order in (sets, sets[::-1]):
        assert format_zone_file(ZoneData(to_wire("example.com"), tuple(order))) == expected


def test_format_rejects_malformed_rdata() -> None:
    broken = RRset(to_wire("example.com"), A, 1, (b"\x01\x02",))
    with pytest.raises(ValueError, match="invalid A record data 0102"):
        format_zone_file(ZoneData(to_wire("example.com"), (broken,)))


SAMPLES = [
    'CAA 128 issue "ca.example.net; account=1"',
    "SRV 1 2 3 target",
    "PTR host.example.org.",
    "DNAME other.example.net.",
    "HINFO PDP-11/70 UNIX",
    'NAPTR 100 50 s http+I2R+I2C+I2R "" _http._tcp',
    "LOC 52 22 23.000 N 4 53 32.000 E -2.00m 0.00m 10000m 10m",
    "SSHFP 2 1 123456789ABCDEF67890123456789ABCDEF67890",
    "TLSA 3 1 1 0C72AC70B745AC19998811B131D662C9AC69DBDBE7CB23E5B514B56664C5D3D6",
    "DS 60485 5 1 2BB183AF5F22588179A53B0A98631FAD1A292118",
    "DNSKEY 256 3 5 AQPSKmynfzW4kyBv015MUG2DeIQ3",
    "NSEC host A MX RRSIG NSEC TYPE1234",
    "SVCB 1 foo alpn=h2,h3 port=8004",
    "HTTPS 0 www",
    'URI 10 1 "ftp://ftp1.example.com/public"',
    "RP admin txt",
    "EUI48 00-00-5e-00-53-2a",
]


@pytest.mark.parametrize("sample", SAMPLES, ids=[each.split()[0] for each in SAMPLES])
def test_sample_record_types_round_trip(sample: str) -> None:
    zone = parse(f"www {sample}\n")
    rdtype = int(dns.rdatatype.from_text(sample.split()[0]))
    assert (to_wire("www.example.com"), rdtype) in sets_of(zone)
    again = parse_zone_text(format_zone_file(zone), None, "written")
    assert sets_of(again) == sets_of(zone)


@pytest.mark.slow
@pytest.mark.parametrize("name", ZONE_NAMES)
def test_real_zones_round_trip(name: str) -> None:
    zone = read_zone_file(find_zone_file(name), None)
    assert sets_of(parse_zone_text(format_zone_file(zone), None, "written")) == sets_of(zone)
