"""Tests for the $GENERATE directive."""

import pytest

from lib.zonemodel.name import to_wire
from lib.zonemodel.rrset import ZoneData
from lib.zonemodel.zonefile.codec import format_zone_file, parse_zone_text
from lib.zonemodel.zonefile.reader import ZoneFileError

HEAD = "$ORIGIN k.test.\n$TTL 60\n@ SOA ns h 1 2 3 4 5\n"


def parse(body: str) -> ZoneData:
    return parse_zone_text(HEAD + body, None, "zone.txt")


def lines(body: str) -> list[str]:
    return format_zone_file(parse(body)).splitlines()[2:]


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("1-2 h$ A 192.0.2.$", ["h1 60 IN A 192.0.2.1", "h2 60 IN A 192.0.2.2"]),
        ("0-4/2 $ 7 IN PTR h$", [f"{each} 7 IN PTR h{each}.k.test." for each in (0, 2, 4)]),
        ("8-9 w${10,3,d} CNAME a${-8}", ["w018 60 IN CNAME a0.k.test.", "w019 60 IN CNAME a1.k.test."]),
        ("10-10 x${0,3,x}${0,3,X}o${0,3,o} TXT $", ['x00a00ao012 60 IN TXT "10"']),
        ("10-10 ${0,7,n}.p PTR ${0,7,N}.q", ["a.0.0.0.p 60 IN PTR A.0.0.0.q.k.test."]),
        ("300-300 ${0,1,n} TXT x", ['c.2.1 60 IN TXT "x"']),
        ('1-1 a TXT "$$" "\\$" "\\\\"', ['a 60 IN TXT "$" "$" "\\\\"']),
        ("5-5 a TXT x ; $ of them", ['a 60 IN TXT "x" ; 5 of them']),
    ],
)
def test_generate_substitutes_counter_with_modifiers(line: str, expected: list[str]) -> None:
    assert lines(f"$GENERATE {line}") == expected


def test_generate_uses_current_origin_and_ttl() -> None:
    found = lines("$ORIGIN sub\n$generate 1-1 h$ A 192.0.2.1\n$TTL 9\n$GENERATE 2-2 h$ A 192.0.2.2\nb A 192.0.2.3\n")
    assert found == [
        "b.sub 9 IN A 192.0.2.3",
        "h1.sub 60 IN A 192.0.2.1",
        "h2.sub 9 IN A 192.0.2.2",
    ]


@pytest.mark.slow
def test_generate_expands_large_range() -> None:
    zone = parse("$GENERATE 0-4095 h$ A 192.0.2.1")
    assert len(zone.rrsets) == 4097
    assert zone.rrsets[-1].owner == to_wire("h4095.k.test")


@pytest.mark.parametrize(
    ("line", "expected_error"),
    [
        ("", "incomplete $GENERATE directive"),
        ("1-2", "incomplete $GENERATE directive"),
        ("2-1 h A 192.0.2.1", "range '2-1' must be ascending"),
        ("1-2/0 h A 192.0.2.1", "must be ascending, with a step of at least 1"),
        ("x h A 192.0.2.1", "range 'x' must be FIRST-LAST"),
        ("0-65536 h$ A 192.0.2.1", "exceeds 65536 records"),
        ("1-2 h${a} A 192.0.2.1", "invalid modifier ${a}; expected ${OFFSET"),
        ("1-2 h${-2} A 192.0.2.1", "${-2} gives a negative value for 1"),
        ("1-2 h$ A 192.0.2.x", "cannot parse 'h1 A 192.0.2.x'"),
        ("1-2 h$ A ( 192.0.2.1", "unbalanced parentheses"),
    ],
)
def test_invalid_generate_reports_line_and_cause(line: str, expected_error: str) -> None:
    with pytest.raises(ZoneFileError) as caught:
        parse(f"a A 192.0.2.1\n$GENERATE {line}")
    assert caught.value.line == 5
    assert expected_error in caught.value.message


def test_generated_line_is_a_record_even_if_it_starts_like_a_directive() -> None:
    owners = {each.owner[:4] for each in parse("$GENERATE 1-2 $$x$ TXT a").rrsets}
    assert {b"\x03$x1", b"\x03$x2"} <= owners
    for template in ("$$TTL 5", "$$ORIGIN other.", "($$GENERATE 1-2 h$$ A 192.0.2.1)"):
        with pytest.raises(ZoneFileError):
            parse(f"$GENERATE 1-1 {template}")
