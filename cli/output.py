"""Escaping of control characters in everything that the CLI prints.

Object names, annotations, record data and messages are written by other people. Printed as they are, they could
clear the screen, write to the clipboard (OSC 52), or hide and reorder text (Unicode TR 36).
"""

from __future__ import annotations

import io
import json
import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from typing import Final, TextIO

import typer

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


class _EscapingStream(io.TextIOBase):
    """A text stream that escapes what it passes on. It has no `buffer`, through which a caller could bypass it."""

    def __init__(self, stream: TextIO) -> None:
        self.stream = stream

    def write(self, text: str) -> int:
        self.stream.write(escape_text(text))
        return len(text)

    def flush(self) -> None:
        self.stream.flush()

    def close(self) -> None:
        """Leave the underlying stream open."""

    def isatty(self) -> bool:
        return self.stream.isatty()

    def fileno(self) -> int:
        return self.stream.fileno()


def unescaped_stderr() -> TextIO:
    """Return standard error without escaping. Use this only for the CLI's own text, such as a progress bar."""
    stream: object = sys.stderr
    return stream.stream if isinstance(stream, _EscapingStream) else sys.stderr


@contextmanager
def escaped_output() -> Iterator[None]:
    """Escape everything that is written to standard output and standard error."""
    if sys.stdout is None or sys.stderr is None:  # The process was started with a closed descriptor.
        yield
        return
    with (
        redirect_stdout(_EscapingStream(typer.get_text_stream("stdout"))),
        redirect_stderr(_EscapingStream(typer.get_text_stream("stderr"))),
    ):
        yield
