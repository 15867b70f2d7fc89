"""Tests for quoting and parsing TXT content."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from controllers.providers.cloudflare.codec import parse_txt_candidates, quote_txt
from lib.zonemodel.records.txt import encode_text, list_strings
from tests.controllers.providers.cloudflare.builders import record
from tests.controllers.providers.cloudflare.fake.record import TextForm, to_response

PRINTABLE = st.text(st.characters(min_codepoint=0x20, max_codepoint=0x7E), min_size=1, max_size=700)


@given(PRINTABLE, st.sampled_from(TextForm))
def test_txt_content_matches_in_every_response_format(text: str, form: TextForm) -> None:
    read_back = to_response({"type": "TXT", "content": quote_txt(text)}, form)["content"]
    assert encode_text(text) in parse_txt_candidates(read_back)


@given(st.text(min_size=1, max_size=300))
def test_txt_quoting_round_trips(text: str) -> None:
    assert parse_txt_candidates(quote_txt(text))[0] == encode_text(text)


@pytest.mark.parametrize(
    ("content", "expected"),
    [
        ('"one" "two"', [b"one", b"two"]),
        (f'"{"a" * 256}" "b"', [b"a" * 255, b"a", b"b"]),
        ("one two", [b"one two"]),
        (r'"say \"so\""', [b'say "so"']),
        (r'"\\\044"', [b"\\,"]),
        ('"open', [b'"open']),
        ("", [b""]),
        ('""', [b""]),
    ],
)
def test_txt_parser_handles_quotes_and_escapes(content: str, expected: list[bytes]) -> None:
    assert list_strings(parse_txt_candidates(content)[0]) == expected


@pytest.mark.parametrize(
    ("kind", "today", "announced"),
    [
        ("MX", {"content": "mx.example.net"}, {"target": "mx.example.net"}),
        (
            "URI",
            {"data": {"weight": 1, "target": "https://example.net/"}},
            {"weight": 1, "target": "https://example.net/"},
        ),
    ],
)
@pytest.mark.parametrize("priority", [0, 10])
def test_priority_is_read_from_data_first(kind: str, today: dict, announced: dict, priority: int) -> None:
    (expected,) = record(1, kind, priority=priority, **today).values
    assert record(1, kind, content="", data={**announced, "priority": priority}).values == (expected,)
    assert record(1, kind, priority=99, data={**announced, "priority": priority}).values == (expected,)


def test_long_txt_is_split_at_255_octets() -> None:
    assert quote_txt("a" * 256) == f'"{"a" * 255}" "a"'
