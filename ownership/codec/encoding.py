"""Low-level encodings for manifests and pages: base64url, deterministic gzip (RFC 1952) and strict JSON.

Decoders raise FormatError, prefixed with their `label` argument.
"""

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
"""The lowercase hexadecimal SHA-256 of a complete TXT value, including its prefix."""

MAX_VALUE_BYTES: Final = 3500
DIGEST_DIGITS: Final = 64

_ALPHABET: Final = re.compile(rb"[A-Za-z0-9_-]*\Z")


def compute_digest(value: bytes) -> Digest:
    return Digest(hashlib.sha256(value).hexdigest())


def wrap(prefix: bytes, content: bytes) -> bytes:
    """Encode `content` as unpadded base64url after `prefix`."""
    return prefix + base64.urlsafe_b64encode(content).rstrip(b"=")


def wrapped_size(prefix: bytes, content_bytes: int) -> int:
    """Return the length of the value that `wrap` would produce."""
    return len(prefix) + (4 * content_bytes + 2) // 3


def unwrap(prefix: bytes, value: bytes, label: str) -> bytes:
    """Check a TXT value's size and prefix, and decode its base64url content."""
    if len(value) > MAX_VALUE_BYTES:
        raise FormatError(f"{label}: must be at most {MAX_VALUE_BYTES} octets, got {len(value)}")
    if not value.startswith(prefix):
        found = quote(value[: len(prefix)].decode("ascii", "backslashreplace"))
        raise FormatError(f"{label}: must start with {prefix.decode()}, got {found}")
    text = value[len(prefix) :]
    if not _ALPHABET.match(text):
        raise FormatError(f"{label}: must be base64url without padding")
    try:
        content = base64.urlsafe_b64decode(text + b"=" * (-len(text) % 4))
    except (binascii.Error, ValueError) as error:
        raise FormatError(f"{label}: invalid base64url length") from error
    if base64.urlsafe_b64encode(content).rstrip(b"=") != text:
        raise FormatError(f"{label}: base64url has non-zero trailing bits")
    return content


_GZIP_LEVEL: Final = 9
_GZIP_HEADER: Final = b"\x1f\x8b\x08\x00\x00\x00\x00\x00\x02\xff"
"""A fixed header for reproducible output: deflate, no flags, no mtime, maximum compression, unknown OS."""
_TRAILER_BYTES: Final = 8

GZIP_OVERHEAD_BYTES: Final = len(_GZIP_HEADER) + _TRAILER_BYTES


def compress(content: bytes) -> bytes:
    """Compress `content` into a single gzip member."""
    return _GZIP_HEADER + deflate(content) + _trailer(content)


def deflate(content: bytes) -> bytes:
    """Compress `content` into a raw deflate stream (RFC 1951)."""
    stream = zlib.compressobj(_GZIP_LEVEL, zlib.DEFLATED, -zlib.MAX_WBITS)
    return stream.compress(content) + stream.flush()


def decompress(member: bytes, limit_bytes: int, label: str) -> bytes:
    """Decompress a single gzip member, failing as soon as the output exceeds `limit_bytes`."""
    _check_header(member, label)
    stream = zlib.decompressobj(-zlib.MAX_WBITS)
    try:
        content = stream.decompress(member[len(_GZIP_HEADER) :], limit_bytes + 1)
    except zlib.error as error:
        raise FormatError(f"{label}: invalid deflate stream ({error})") from error
    if len(content) > limit_bytes:
        raise FormatError(f"{label}: decompresses to more than {limit_bytes} octets")
    if not stream.eof:
        raise FormatError(f"{label}: truncated deflate stream")
    trailer = stream.unused_data
    if len(trailer) > _TRAILER_BYTES:
        raise FormatError(f"{label}: unexpected {len(trailer) - _TRAILER_BYTES} octets after the gzip member")
    if trailer != _trailer(content):
        raise FormatError(f"{label}: gzip trailer does not match the content")
    return content


def _check_header(member: bytes, label: str) -> None:
    if member[:3] != _GZIP_HEADER[:3]:
        raise FormatError(f"{label}: not in gzip format (RFC 1952)")
    if len(member) < GZIP_OVERHEAD_BYTES:
        raise FormatError(f"{label}: truncated gzip member ({len(member)} octets)")
    if member[3]:
        raise FormatError(f"{label}: unsupported gzip flags {member[3]:#04x}")
    if any(member[4:8]):
        raise FormatError(f"{label}: gzip modification time must be zero")


def _trailer(content: bytes) -> bytes:
    return zlib.crc32(content).to_bytes(4, "little") + len(content).to_bytes(4, "little")


_MAX_INTEGER_DIGITS: Final = 19


class _StrictJsonError(ValueError):
    """Input that Python's JSON parser accepts but the ownership format forbids."""


def parse_json(content: bytes, label: str) -> object:
    """Parse JSON, rejecting duplicate keys, floats, NaN, infinities and oversized integers."""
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
        raise FormatError(f"{label}: invalid UTF-8 at offset {error.start}") from error
    except _StrictJsonError as error:
        raise FormatError(f"{label}: {error}") from error
    except RecursionError as error:
        raise FormatError(f"{label}: JSON is nested too deeply") from error
    except ValueError as error:
        raise FormatError(f"{label}: invalid JSON ({error})") from error


def require_fields(value: object, names: frozenset[str], label: str) -> Mapping[str, object]:
    """Return `value` if it is an object with exactly the given fields."""
    if not isinstance(value, dict):
        raise FormatError(f"{label}: must be an object, got {json_type_name(value)}")
    if unknown := value.keys() - names:
        raise FormatError(f"{label}: unknown field {quote(min(unknown))}; expected {', '.join(sorted(names))}")
    if missing := names - value.keys():
        raise FormatError(f"{label}: the field {min(missing)} is missing")
    return value


def require_string(value: object, label: str) -> str:
    """Return `value` if it is a string that can be encoded as UTF-8."""
    if not isinstance(value, str):
        raise FormatError(f"{label}: must be a string, got {json_type_name(value)}")
    try:
        value.encode()
    except UnicodeEncodeError as error:
        raise FormatError(f"{label}: contains an unpaired Unicode surrogate") from error
    return value


def require_integer(value: object, minimum: int, maximum: int, label: str) -> int:
    """Return `value` if it is an integer in the inclusive range."""
    if not isinstance(value, int) or isinstance(value, bool):
        raise FormatError(f"{label}: must be an integer, got {json_type_name(value)}")
    if not minimum <= value <= maximum:
        raise FormatError(f"{label}: {value} is outside the range {minimum} to {maximum}")
    return value


def require_array(value: object, label: str) -> list[Any]:
    """Return `value` if it is an array."""
    if not isinstance(value, list):
        raise FormatError(f"{label}: must be an array, got {json_type_name(value)}")
    return value


def json_type_name(value: object) -> str:
    """Describe a JSON value's type for error messages."""
    if value is None:
        return "null"
    names = {bool: "a boolean", int: "a number", str: "a string", list: "an array", dict: "an object"}
    return names[type(value)]


def _reject_duplicate_keys(pairs: list[tuple[str, object]]) -> dict[str, object]:
    found = dict(pairs)
    if len(found) < len(pairs):
        [(name, _)] = Counter(name for name, _ in pairs).most_common(1)
        raise _StrictJsonError(f"duplicate field {quote(name)}")
    return found


def _reject_float(number: str) -> object:
    raise _StrictJsonError(f"numbers must be integers, got {quote(number)}")


def _reject_constant(name: str) -> object:
    raise _StrictJsonError(f"{name} is not valid JSON")


def _parse_integer(digits: str) -> int:
    if len(digits) > _MAX_INTEGER_DIGITS:
        raise _StrictJsonError(f"number has {len(digits)} digits; the maximum is {_MAX_INTEGER_DIGITS}")
    return int(digits)
