"""Escaping of control characters in text that other people wrote."""

import json
import re
from typing import Final

_NOT_PLAIN_ASCII: Final = re.compile(r"[^ -~]")
_NOT_PLAIN_ASCII_OR_LAYOUT: Final = re.compile(r"[^ -~\n\t]")


def _escape_character(match: re.Match[str]) -> str:
    r"""Use the notation of JSON, such as `\u001b`, so that `-o json` and `-o yaml` keep their meaning."""
    character = match[0]
    return character if character.isprintable() else json.dumps(character)[1:-1]


def escape_line(text: str) -> str:
    """Escape all control characters. Use this for a value that must not start a line of its own."""
    return _NOT_PLAIN_ASCII.sub(_escape_character, text)


def escape_text(text: str) -> str:
    """Escape control characters other than line feeds and tabs."""
    return _NOT_PLAIN_ASCII_OR_LAYOUT.sub(_escape_character, text)
