"""Escaping control characters for the terminal."""

import json

from hypothesis import given
from hypothesis import strategies as st

from dns_api.operations.output.escaping import escape_line, escape_text
from dns_api.operations.output.table import TableWriter


@given(st.text())
def test_escaped_text_is_printable_and_keeps_json_valid(text: str) -> None:
    assert escape_line(text).isprintable()
    assert json.loads(escape_text(json.dumps(text, ensure_ascii=False))) == text


def test_layout_and_letters_are_kept() -> None:
    assert escape_text("Büro…\n\t日本\x1b") == "Büro…\n\t日本\\u001b"
    assert TableWriter().format_rows([("a\nb\t", "1"), ("c", "2")]) == ["a\\nb\\t   1", "c        2"]
