"""Conversion between TXT RDATA and a single concatenated value (RFC 1035 section 3.3.14)."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

MAX_STRING_OCTETS: Final = 255


def split(value: bytes) -> tuple[bytes, ...]:
    """Split a value into one or more character-strings of at most 255 octets."""
    return tuple(value[index : index + MAX_STRING_OCTETS] for index in range(0, len(value), MAX_STRING_OCTETS)) or (
        b"",
    )


def encode(value: bytes) -> bytes:
    """Encode a value as TXT RDATA."""
    return b"".join(bytes((len(each),)) + each for each in split(value))


def join(rdata: bytes) -> bytes:
    """Concatenate the character-strings in TXT RDATA."""
    return b"".join(_strings(rdata))


def _strings(rdata: bytes) -> Iterator[bytes]:
    index = 0
    while index < len(rdata):
        end = index + 1 + rdata[index]
        yield rdata[index + 1 : end]
        index = end
