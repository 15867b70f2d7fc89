"""The CLI's standard output and standard error, which escape control characters and lose nothing.

Object names, annotations, record data and messages are written by other people. Printed as they are, they could
clear the screen, write to the clipboard (OSC 52), or hide and reorder text (Unicode TR 36).
"""

import io
import select
import sys
from collections.abc import Buffer, Iterator
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from typing import Literal, TextIO, override

import typer

from dns_api.operations.output.escaping import escape_text


class _WaitingFile(io.FileIO):
    """A file that writes everything, also to a full pipe that another process has made non-blocking.

    Python's own streams then drop the rest. Making the pipe blocking would change it for that process too.
    """

    @override
    def write(self, data: Buffer) -> int:
        content, written = memoryview(data), 0
        while written < len(content):
            select.select([], [self], [])
            written += super().write(content[written:]) or 0
        return written


class _EscapingStream(io.TextIOBase):
    """A text stream that escapes what it passes on. It has no `buffer`, through which a caller could bypass it."""

    def __init__(self, stream: TextIO) -> None:
        self.stream = stream

    @override
    def write(self, text: str) -> int:
        self.stream.write(escape_text(text))
        return len(text)

    @override
    def flush(self) -> None:
        self.stream.flush()

    @override
    def close(self) -> None:
        """Leave the underlying stream open."""

    @override
    def isatty(self) -> bool:
        return self.stream.isatty()

    @override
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
    with redirect_stdout(_open_stream("stdout")), redirect_stderr(_open_stream("stderr")):
        yield


def _open_stream(name: Literal["stdout", "stderr"]) -> _EscapingStream:
    stream = typer.get_text_stream(name)
    if getattr(sys, name) in (sys.__stdout__, sys.__stderr__):  # A program that embeds the CLI can have other streams.
        file = _WaitingFile(stream.fileno(), "w", closefd=False)
        stream = io.TextIOWrapper(file, stream.encoding, stream.errors, line_buffering=True)
    return _EscapingStream(stream)
