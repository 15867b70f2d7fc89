"""Tests for quoting and parsing TXT content."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from controllers.providers.cloudflare.codec import parse_txt_candidates, quote_txt
from tests.controllers.providers.cloudflare.fake.record import TextForm, to_response

PRINTABLE = st.text(st.characters(min_codepoint=0x20, max_codepoint=0x7E), min_size=1, max_size=700)


@given(PRINTABLE, st.sampled_from(TextForm))
def test_txt_content_matches_in_every_response_format(text: str, form: TextForm) -> None:
    read_back = to_response({"type": "TXT", "content": quote_txt(text)}, form)["content"]
    assert text.encode() in parse_txt_candidates(read_back)


@given(st.text(min_size=1, max_size=300))
def test_txt_quoting_round_trips(text: str) -> None:
    assert parse_txt_candidates(quote_txt(text))[0] == text.encode()


@pytest.mark.parametrize(
    ("content", "expected"),
    [
        ('"one" "two"', b"onetwo"),
        ("one two", b"one two"),
        (r'"say \"so\""', b'say "so"'),
        (r'"\\\044"', b"\\,"),
        ('"open', b'"open'),
        ("", b""),
        ('""', b""),
    ],
)
def test_txt_parser_handles_quotes_and_escapes(content: str, expected: bytes) -> None:
    assert parse_txt_candidates(content)[0] == expected


def test_long_txt_is_split_at_255_octets() -> None:
    assert quote_txt("a" * 256) == f'"{"a" * 255}" "a"'
