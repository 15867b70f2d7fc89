"""Tests for encoding and parsing Route 53 names and values."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from controllers.providers.route53.codec import (
    RecordKey,
    Unreadable,
    build_alias_record,
    build_record,
    fingerprint,
    format_name,
    format_values,
    parse_name,
    parse_record,
    parse_value,
    quote,
    strip_id_prefix,
)
from lib.zonemodel.records import RecordBodies, RecordType
from lib.zonemodel.records.address import AAAABody
from lib.zonemodel.records.caa import CAABody, CAARecord
from lib.zonemodel.records.cname import CNAMEBody
from lib.zonemodel.records.mx import MXBody, MXRecord
from lib.zonemodel.records.txt import TXTBody
from tests.controllers.providers.route53.fake import name as fake_names
from tests.controllers.providers.route53.fake.value import check_value, parse_strings

OCTETS = st.binary(min_size=1, max_size=20)
PRINTABLE = st.text(st.characters(min_codepoint=0x20, max_codepoint=0x7E), min_size=1, max_size=980)


def test_escaped_and_literal_wildcards_are_equal() -> None:
    assert parse_name("\\052.Platform2.test.") == parse_name("*.platform2.test") == "*.platform2.test"
    assert format_name("*.platform2.test") == "\\052.platform2.test."
    assert parse_name("\\052.a.test") == parse_name("*.A.test.")
    assert parse_name("a\\056b.test") != parse_name("a.b.test")


@given(st.lists(OCTETS, min_size=1, max_size=4))
def test_names_with_arbitrary_octets_round_trip(labels: list[bytes]) -> None:
    lower = tuple(label.lower() for label in labels)
    spelled = "".join(f"{''.join(f'{chr(92)}{octet:03o}' for octet in label)}." for label in labels)
    canonical = parse_name(spelled)
    assert parse_name(fake_names.format_name(lower)) == canonical
    assert fake_names.parse_name(format_name(canonical)) == lower
    assert parse_name(format_name(canonical)) == canonical


@pytest.mark.parametrize("broken", ["a\\", "a\\05", "a\\9", "a\\400.test"])
def test_invalid_escape_is_rejected(broken: str) -> None:
    with pytest.raises(ValueError, match="escape"):
        parse_name(broken)


@given(PRINTABLE)
def test_txt_values_round_trip(text: str) -> None:
    (value,) = format_values(RecordType.TXT, RecordBodies(txt=TXTBody(values=(text,))))
    assert parse_value("TXT", value) == text.encode()
    strings = parse_strings(value)
    assert b"".join(strings) == text.encode()
    assert len(strings) == -(-len(text) // 255)


@pytest.mark.parametrize("octets", [1, 255, 256, 510, 511, 3953])
def test_txt_is_split_at_255_octets(octets: int) -> None:
    (value,) = format_values(RecordType.TXT, RecordBodies(txt=TXTBody(values=("x" * octets,))))
    assert [len(each) for each in parse_strings(value)] == [255] * (octets // 255) + [octets % 255] * bool(octets % 255)


@pytest.mark.parametrize("text", ["x" * 3954, "x" * 4000, '"' * 2000, "\\" * 1000])
def test_txt_over_encoded_length_limit_is_rejected(text: str) -> None:
    with pytest.raises(ValueError, match=r"txt: each value must be at most 4000 characters .* got 4[0-9]{3}"):
        format_values(RecordType.TXT, RecordBodies(txt=TXTBody(values=("short", text))))


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ('"ab"', '"a" "b"'),
        ('"a;b"', '"a\\073b"'),
        ('"a\\"b"', '"a\\042b"'),
        ('"a\\\\b"', '"a\\134b"'),
        ('"a b"', '"a\\040b"'),
    ],
)
def test_txt_comparison_ignores_escapes_and_string_boundaries(one: str, other: str) -> None:
    assert parse_value("TXT", one) == parse_value("TXT", other)


@pytest.mark.parametrize("text", ["tab\there", "line\n", "ü", "\x7f"])
def test_txt_outside_printable_ascii_is_rejected(text: str) -> None:
    with pytest.raises(ValueError, match=r"txt\.values\[0\]"):
        format_values(RecordType.TXT, RecordBodies(txt=TXTBody(values=(text,))))


@given(st.ip_addresses(v=6))
def test_ipv6_comparison_ignores_formatting(address: object) -> None:
    exploded = getattr(address, "exploded")  # noqa: B009 - hypothesis has no narrower type
    (value,) = format_values(RecordType.AAAA, RecordBodies(aaaa=AAAABody(addresses=(str(address),))))
    assert parse_value("AAAA", value) == parse_value("AAAA", exploded.upper()) == address


@given(st.integers(0, 255), st.from_regex(r"[a-z0-9]{1,15}", fullmatch=True), PRINTABLE)
def test_caa_values_round_trip(flags: int, tag: str, text: str) -> None:
    body = CAABody(records=(CAARecord(flags=flags, tag=tag, value=text),))
    (value,) = format_values(RecordType.CAA, RecordBodies(caa=body))
    assert parse_value("CAA", value) == (flags, tag, text.encode())
    check_value("CAA", value)


def test_target_comparison_ignores_case_and_trailing_dot() -> None:
    mx = RecordBodies(mx=MXBody(records=(MXRecord(preference=10, exchange="mx.example.net"),)))
    assert format_values(RecordType.MX, mx) == ("10 mx.example.net.",)
    assert parse_value("MX", "10  MX.example.net") == parse_value("MX", "10 mx.example.net.")
    null = RecordBodies(mx=MXBody(records=(MXRecord(preference=0, exchange="."),)))
    assert format_values(RecordType.MX, null) == ("0 .",)
    assert parse_value("MX", "0 .") == (0, "")
    target = RecordBodies(cname=CNAMEBody(target="a.example.net"))
    assert format_values(RecordType.CNAME, target) == ("a.example.net.",)
    assert parse_value("CNAME", "A.example.NET") == "a.example.net"


@pytest.mark.parametrize(
    ("kind", "text"),
    [
        ("A", "1.2.3"),
        ("AAAA", "1.2.3.4"),
        ("TXT", "unquoted"),
        ("MX", "mx.example.net"),
        ("MX", "x y"),
        ("CAA", "0 issue"),
    ],
)
def test_malformed_value_is_parsed_as_unreadable(kind: str, text: str) -> None:
    assert parse_value(kind, text) == Unreadable(text)


def test_duplicate_value_makes_record_sets_differ() -> None:
    key = RecordKey("a.test", "CNAME")
    once = build_record(key, 60, ["b.test."])
    twice = parse_record({**once.raw, "ResourceRecords": [{"Value": "b.test."}, {"Value": "B.test"}]})
    assert once != twice


def test_alias_comparison_ignores_case_trailing_dot_and_id_prefix() -> None:
    key = RecordKey("a.test", "A")
    ours = build_alias_record(key, "lb.example.net.", "Z1", evaluate_target_health=True)
    target = {"HostedZoneId": "/hostedzone/Z1", "DNSName": "LB.example.NET", "EvaluateTargetHealth": True}
    assert parse_record({"Name": "A.test.", "Type": "A", "AliasTarget": target}) == ours
    assert (
        parse_record({"Name": "a.test.", "Type": "A", "AliasTarget": {**target, "EvaluateTargetHealth": False}}) != ours
    )
    assert build_record(key, 60, ["192.0.2.1"]) != ours
    assert strip_id_prefix("/hostedzone/Z1") == strip_id_prefix("Z1") == "Z1"


def test_fingerprint_ignores_order_and_formatting() -> None:
    key = RecordKey("a.test", "TXT")
    one = build_record(key, 60, ['"ab"', '"c"'])
    assert fingerprint(one) == fingerprint(build_record(key, 60, ['"c"', '"a" "b"']))
    assert fingerprint(one) != fingerprint(build_record(key, 61, ['"ab"', '"c"']))
    assert quote('a"b\\') == '"a\\"b\\134"'


@pytest.mark.parametrize(
    ("kind", "values", "expected"),
    [
        ("A", ["192.0.2.10", "192.0.2.9"], "37ab1b3e3381187829bc6a21d78ea070"),
        ("AAAA", ["2001:DB8:0::1"], "042d56495bf2f7560e77a479e5f6491b"),
        ("AAAA", ["::ffff:c000:201"], "acc90ad8e44ad38d629f2525d87e2bb7"),
        ("TXT", ['"a" "b"', '"\\377"'], "2273aa0df63b4cdf49e00e24bc37078d"),
        ("CNAME", ["B.test."], "75f8cccace7d381f4a311a72a8128024"),
        ("MX", ["10 mx.test."], "2ce396acbbc47d6c7e3ad129b6fe9df5"),
        ("MX", ["0 ."], "abd3c2ad22e80325d21d10339402241c"),
        ("CAA", ['0 issue "ca.test"'], "d236e8dffb3348e41b1a5d0444303f7e"),
        ("NS", ["ns.test."], "b47896f5d2f1cd41ac33b66681b2b49e"),
        ("A", ["malformed"], "93cf1256472b7fde1e779592319a8f03"),
    ],
)
def test_persisted_fingerprints_do_not_change(kind: str, values: list[str], expected: str) -> None:
    """Fingerprints hash reprs, so renaming a class or field would invalidate the state stored in existing ZoneUnits."""
    assert fingerprint(build_record(RecordKey("a.test", kind), 60, values)) == expected


def test_persisted_alias_and_routing_policy_fingerprints_do_not_change() -> None:
    alias = build_alias_record(RecordKey("a.test", "A"), "lb.test.", "Z1", evaluate_target_health=True)
    assert fingerprint(alias) == "5b3c24a42feef1d1a157c54eb0227375"
    weighted = parse_record({"Name": "a.test.", "Type": "A", "SetIdentifier": "blue", "Weight": 1})
    assert fingerprint(weighted) == "95e74e89236a6a5beb84466a1de8c29f"
