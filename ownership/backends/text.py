"""TXT record data between its wire form and one joined value (RFC 1035 sections 3.3 and 3.3.14).

Owns splitting and joining only.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

MAX_STRING_OCTETS: Final = 255


def split(value: bytes) -> tuple[bytes, ...]:
    """Return the character-strings of a value, as few as possible and at least one."""
    return tuple(value[index : index + MAX_STRING_OCTETS] for index in range(0, len(value), MAX_STRING_OCTETS)) or (
        b"",
    )


def encode(value: bytes) -> bytes:
    """Return the wire form of a value."""
    return b"".join(bytes((len(each),)) + each for each in split(value))


def join(rdata: bytes) -> bytes:
    """Return the value of a wire form, however it is split."""
    return b"".join(_strings(rdata))


def _strings(rdata: bytes) -> Iterator[bytes]:
    index = 0
    while index < len(rdata):
        end = index + 1 + rdata[index]
        yield rdata[index + 1 : end]
        index = end
