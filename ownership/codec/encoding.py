"""What manifests and pages have in common: a prefix, base64url without padding, a bound and a digest of all of it.

Owns the outermost layer only. Never looks at what is inside.

One gzip member (RFC 1952) that is the same wherever and whenever it is made.

Owns header and trailer, and the bound on what comes out. Never more than one member, never a name or a time.

JSON (RFC 8259) read without mercy: a name twice, a fraction, a constant of JavaScript or a lone surrogate is an error.

Owns the reading of text into values. Never judges which values belong where, save for the fields of objects.
"""

from __future__ import annotations

import base64
import binascii
import hashlib
import json
import re
import zlib
from collections import Counter
from collections.abc import Mapping
from typing import Any, Final, NewType

from ownership.errors import FormatError
from ownership.naming import quote

Digest = NewType("Digest", str)
"""SHA-256 of a whole TXT value, prefix and all, in lowercase hexadecimal digits."""

MAX_VALUE_BYTES: Final = 3500
DIGEST_DIGITS: Final = 64

_ALPHABET: Final = re.compile(rb"[A-Za-z0-9_-]*\Z")


def compute_digest(value: bytes) -> Digest:
    """Return the digest of a TXT value."""
    return Digest(hashlib.sha256(value).hexdigest())


def wrap(prefix: bytes, content: bytes) -> bytes:
    """Return the TXT value that holds `content`."""
    return prefix + base64.urlsafe_b64encode(content).rstrip(b"=")


def wrapped_size(prefix: bytes, content_bytes: int) -> int:
    """Return how long the TXT value of a content of this length is."""
    return len(prefix) + (4 * content_bytes + 2) // 3


def unwrap(prefix: bytes, value: bytes, label: str) -> bytes:
    """Return the content of a TXT value; raises FormatError, which calls it `what`."""
    if len(value) > MAX_VALUE_BYTES:
        raise FormatError(f"{label}: found {len(value)} octets, allowed are {MAX_VALUE_BYTES}")
    if not value.startswith(prefix):
        found = quote(value[: len(prefix)].decode("ascii", "backslashreplace"))
        raise FormatError(f"{label}: found a value that begins with {found}, allowed is {prefix.decode()}")
    text = value[len(prefix) :]
    if not _ALPHABET.match(text):
        raise FormatError(f"{label}: found characters outside of base64url, allowed is base64url without padding")
    try:
        content = base64.urlsafe_b64decode(text + b"=" * (-len(text) % 4))
    except (binascii.Error, ValueError) as error:
        raise FormatError(f"{label}: found base64url of an impossible length") from error
    if base64.urlsafe_b64encode(content).rstrip(b"=") != text:
        raise FormatError(f"{label}: found base64url whose last character has bits that mean nothing")
    return content


_GZIP_LEVEL: Final = 9
_GZIP_HEADER: Final = b"\x1f\x8b\x08\x00\x00\x00\x00\x00\x02\xff"
"""Deflate, no flags, no time, slowest compression, unknown system: nothing tells of the process."""
_TRAILER_BYTES: Final = 8

GZIP_OVERHEAD_BYTES: Final = len(_GZIP_HEADER) + _TRAILER_BYTES


def compress(content: bytes) -> bytes:
    """Return the member that holds `content`."""
    return _GZIP_HEADER + deflate(content) + _trailer(content)


def deflate(content: bytes) -> bytes:
    """Return the compressed octets (RFC 1951) alone."""
    stream = zlib.compressobj(_GZIP_LEVEL, zlib.DEFLATED, -zlib.MAX_WBITS)
    return stream.compress(content) + stream.flush()


def decompress(member: bytes, limit_bytes: int, label: str) -> bytes:
    """Return the content, at most `limit_bytes` of it, stopping as soon as there is more; raises FormatError."""
    _check_header(member, label)
    stream = zlib.decompressobj(-zlib.MAX_WBITS)
    try:
        content = stream.decompress(member[len(_GZIP_HEADER) :], limit_bytes + 1)
    except zlib.error as error:
        raise FormatError(f"{label}: found no deflate stream ({error})") from error
    if len(content) > limit_bytes:
        raise FormatError(f"{label}: found more than {limit_bytes} octets in it, allowed are {limit_bytes}")
    if not stream.eof:
        raise FormatError(f"{label}: found a deflate stream that is cut short")
    trailer = stream.unused_data
    if len(trailer) > _TRAILER_BYTES:
        raise FormatError(
            f"{label}: found {len(trailer) - _TRAILER_BYTES} octets after the gzip member, allowed are none"
        )
    if trailer != _trailer(content):
        raise FormatError(f"{label}: found a gzip trailer that does not match the content")
    return content


def _check_header(member: bytes, label: str) -> None:
    if member[:3] != _GZIP_HEADER[:3]:
        raise FormatError(f"{label}: found no gzip member (RFC 1952)")
    if len(member) < GZIP_OVERHEAD_BYTES:
        raise FormatError(f"{label}: found a gzip member of {len(member)} octets, which is cut short")
    if member[3]:
        raise FormatError(f"{label}: found the gzip flags {member[3]:#04x}, allowed are none")
    if any(member[4:8]):
        raise FormatError(f"{label}: found a time in the gzip header, allowed is none")


def _trailer(content: bytes) -> bytes:
    return zlib.crc32(content).to_bytes(4, "little") + len(content).to_bytes(4, "little")


_MAX_INTEGER_DIGITS: Final = 19


class _StrictJsonError(ValueError):
    """A value that is JSON for others."""


def parse_json(content: bytes, label: str) -> object:
    """Return the value of a JSON text; raises FormatError, which calls it `what`."""
    try:
        text = content.decode("utf-8")
        return json.loads(
            text,
            object_pairs_hook=_reject_duplicate_keys,
            parse_float=_reject_float,
            parse_int=_parse_integer,
            parse_constant=_reject_constant,
        )
    except UnicodeDecodeError as error:
        raise FormatError(f"{label}: found octets that are not UTF-8 at {error.start}") from error
    except _StrictJsonError as error:
        raise FormatError(f"{label}: {error}") from error
    except RecursionError as error:
        raise FormatError(f"{label}: found JSON that is nested too deep") from error
    except ValueError as error:
        raise FormatError(f"{label}: found no JSON ({error})") from error


def require_fields(value: object, names: frozenset[str], label: str) -> Mapping[str, object]:
    """Return an object that has exactly these fields; raises FormatError."""
    if not isinstance(value, dict):
        raise FormatError(f"{label}: found {json_type_name(value)}, allowed is an object")
    if unknown := value.keys() - names:
        raise FormatError(
            f"{label}: found the unknown field {quote(min(unknown))}, allowed are {', '.join(sorted(names))}"
        )
    if missing := names - value.keys():
        raise FormatError(f"{label}: the field {min(missing)} is missing")
    return value


def require_string(value: object, label: str) -> str:
    """Return a string that UTF-8 can carry; raises FormatError."""
    if not isinstance(value, str):
        raise FormatError(f"{label}: found {json_type_name(value)}, allowed is a string")
    try:
        value.encode()
    except UnicodeEncodeError as error:
        raise FormatError(f"{label}: found half of a surrogate pair, allowed is text") from error
    return value


def require_integer(value: object, minimum: int, maximum: int, label: str) -> int:
    """Return an integer within bounds; raises FormatError."""
    if not isinstance(value, int) or isinstance(value, bool):
        raise FormatError(f"{label}: found {json_type_name(value)}, allowed is an integer")
    if not minimum <= value <= maximum:
        raise FormatError(f"{label}: found {value}, allowed are {minimum} to {maximum}")
    return value


def require_array(value: object, label: str) -> list[Any]:
    """Return an array; raises FormatError."""
    if not isinstance(value, list):
        raise FormatError(f"{label}: found {json_type_name(value)}, allowed is an array")
    return value


def json_type_name(value: object) -> str:
    """Return what a JSON value is, for messages."""
    if value is None:
        return "null"
    names = {bool: "a boolean", int: "a number", str: "a string", list: "an array", dict: "an object"}
    return names[type(value)]


def _reject_duplicate_keys(pairs: list[tuple[str, object]]) -> dict[str, object]:
    found = dict(pairs)
    if len(found) < len(pairs):
        [(name, _)] = Counter(name for name, _ in pairs).most_common(1)
        raise _StrictJsonError(f"found the field {quote(name)} twice, allowed is once")
    return found


def _reject_float(number: str) -> object:
    raise _StrictJsonError(f"found the number {quote(number)}, allowed are integers")


def _reject_constant(name: str) -> object:
    raise _StrictJsonError(f"found {name}, allowed is JSON")


def _parse_integer(digits: str) -> int:
    if len(digits) > _MAX_INTEGER_DIGITS:
        raise _StrictJsonError(f"found a number of {len(digits)} digits, allowed are {_MAX_INTEGER_DIGITS}")
    return int(digits)
