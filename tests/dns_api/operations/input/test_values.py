"""Domains, TTLs and text as people type and read them."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dns_api.operations.input.values import (
    InputError,
    format_as_typed,
    parse_domain,
    parse_record_ttl,
    parse_value,
    parse_zone_key,
)
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.rdata import format_rdata
from lib.zonemodel.records.txt import encode_text


@pytest.mark.parametrize(
    ("text", "domain"),
    [
        ("https://Example.com/", "example.com"),
        (" http://me:secret@example.com:8080/a/b?c=d#e ", "example.com"),
        ("example.com/shop", "example.com"),
        ("https://WWW.example.com/cart", "example.com"),
        ("https://www.example/", "www.example"),
        ("www.example.com", "www.example.com"),
        ("example.com:443", "example.com"),
        ("https://bücher.example", "xn--bcher-kva.example"),
        ("192.0.2.0/24", "2.0.192.in-addr.arpa"),
        ("0/26.2.0.192.in-addr.arpa", "0/26.2.0.192.in-addr.arpa"),
    ],
)
def test_url_stands_for_its_domain(text: str, domain: str) -> None:
    assert (parse_domain(text), parse_zone_key(text)) == (domain, None)


def test_url_of_an_address_and_a_key_are_no_domains() -> None:
    assert parse_zone_key("shop/example.com") == ("shop", "example.com")
    with pytest.raises(InputError, match="is an address"):
        parse_domain("https://192.0.2.1/")


@pytest.mark.parametrize(("text", "ttl"), [(" Default ", 900), ("auto", "auto"), ("5m", 300)])
def test_ttl(text: str, ttl: int | str) -> None:
    assert parse_record_ttl(text, 900) == ttl


@pytest.mark.parametrize(
    "typed", ["Grüße 東京", "a" * 400, "ü" * 200, r'C:\195\188 "a"', '"v=DKIM1; " "p=ü"', '" space"', r'"\252"', '""']
)
def test_text_is_shown_as_it_was_typed(typed: str) -> None:
    stored = format_rdata(RecordType.TXT.code, parse_value(RecordType.TXT, typed, "example.com"))
    assert format_as_typed("TXT", stored) == typed


@given(st.lists(st.binary(max_size=6) | st.text('\\"#1ü\u202e\n ', max_size=6).map(str.encode), min_size=1, max_size=3))
def test_shown_text_is_printable_and_stands_for_the_same_record(strings: list[bytes]) -> None:
    rdata = b"".join(map(encode_text, strings))
    shown = format_as_typed("TXT", format_rdata(RecordType.TXT.code, rdata))
    assert shown.isprintable()
    assert parse_value(RecordType.TXT, shown.strip(), "example.com") == rdata
