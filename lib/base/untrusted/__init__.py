"""The bounded decoder for the documents that clients send to the API, the console and the update gateway.

A listener limits the bytes of a request, but the work that follows depends on its shape. Every format therefore
decodes to a tree of JSON values within `DocumentLimits`, and its values are counted before they are built. YAML is in
`lib.base.untrusted.yaml`, because its parser is slow to import.

Read this file first, and then `yaml.py`.
"""

import math
import re
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import parse_qsl

import orjson

MAX_PATH_CHARS: Final = 2048
"""The total length of the keys that lead to a value. Error messages and field sets repeat them for each value."""

_SCAN_CHUNK_BYTES: Final = 64 * 1024
_MAX_SAFE_INTEGER: Final = 2**53
_INT64: Final = range(-(2**63), 2**64)
_CHARACTER_CLASSES: Final = bytes.maketrans(b"123456789[,eE", b"000000000::..")
_FRACTION: Final = re.compile(rb":00*\.")


class DocumentError(ValueError):
    """A document that cannot be decoded. The message continues a sentence that names it, as in "the body ..."."""


class DocumentTooLargeError(DocumentError):
    """A document that has too many values."""


@dataclass(frozen=True, slots=True)
class DocumentLimits:
    """The most list items and map entries that a document can have in total, and the most levels of them."""

    values: int
    depth: int

    def check_values(self, values: int) -> None:
        if values > self.values:
            raise DocumentTooLargeError(f"has more than {self.values} values; send it in smaller parts")

    def check_depth(self, depth: int) -> None:
        if depth > self.depth:
            raise DocumentError(f"is nested too deeply; use at most {self.depth} levels")


USER_LIMITS: Final = DocumentLimits(values=30_000, depth=32)
"""For everyone but the owner. The largest RecordSet that admission accepts fits, with its managed fields."""
OWNER_LIMITS: Final = DocumentLimits(values=750_000, depth=240)
"""For the owner, who also installs CRDs and restores ZoneUnits. orjson cannot encode more than 254 levels."""


def decode_json(content: bytes, limits: DocumentLimits = USER_LIMITS) -> Any:
    """Decode JSON within the limits. Raises DocumentError."""
    if len(content) > limits.values:
        limits.check_values(count_encoded_values(content))
    decoded = decode_trusted_json(content)
    is_short = len(content) <= min(limits.values, MAX_PATH_CHARS)
    if not is_short or content.count(b"{") + content.count(b"[") > limits.depth:  # Otherwise, it is within all limits.
        check_shape(decoded, limits)
    return decoded


def decode_trusted_json(content: bytes) -> Any:
    """Decode JSON that this process has written, without the cost of checking its shape. Raises DocumentError."""
    try:
        decoded = orjson.loads(content)
        return to_json_value(decoded) if _may_have_fraction(content) else decoded
    except RecursionError:
        raise DocumentError("is nested too deeply") from None
    except ValueError as error:
        raise DocumentError(f"is not valid JSON: {error}") from error


def _may_have_fraction(content: bytes) -> bool:
    """Return False only if no number in a JSON document has a fraction or an exponent."""
    # A pattern that starts with a literal is searched for many times faster than one that starts with a choice.
    return _FRACTION.search(content.translate(_CHARACTER_CLASSES, b"- \t\r\n")) is not None


def decode_form(content: bytes, limits: DocumentLimits = USER_LIMITS) -> dict[str, str]:
    """Decode a URL-encoded form. The last of several values counts. Raises DocumentError.

    It must be UTF-8, whatever charset the client names: some codecs, such as punycode, take quadratic time.
    """
    limits.check_values(content.count(b"&") + 1)
    try:
        form = dict(parse_qsl(content.rstrip().decode(), keep_blank_values=True, errors="strict"))
    except UnicodeDecodeError:
        raise DocumentError("is not valid UTF-8") from None
    check_shape(form, limits)
    return form


def check_shape(document: Any, limits: DocumentLimits) -> None:
    """Raise DocumentError if a decoded value exceeds the limits. It visits at most `limits.values` values."""
    values = depth = 0
    level = [(document, 0)] if isinstance(document, (dict, list)) else []
    while level:
        depth += 1
        limits.check_depth(depth)
        values += sum(len(container) for container, _ in level)
        limits.check_values(values)
        level = [child for container, path_chars in level for child in _list_containers(container, path_chars)]


def _list_containers(parent: dict[str, Any] | list[Any], path_chars: int) -> list[tuple[Any, int]]:
    """Return the lists and maps directly in `parent`, each with the length of its path."""
    if isinstance(parent, list):
        return [(item, path_chars) for item in parent if type(item) in (dict, list)]
    if path_chars + max(map(len, parent), default=0) > MAX_PATH_CHARS:
        raise DocumentError(f"has a field path of more than {MAX_PATH_CHARS} characters; use shorter keys")
    return [(member, path_chars + len(name)) for name, member in parent.items() if type(member) in (dict, list)]


def count_encoded_values(body: bytes) -> int:
    """Estimate the number of JSON values without decoding them, by counting `{`, `[` and `,` outside strings."""
    unescaped = body.replace(b"\\\\", b"").replace(b'\\"', b"")
    values = quotes = 0
    # Splitting the whole body at once could use as much memory as decoding it.
    for start in range(0, len(unescaped), _SCAN_CHUNK_BYTES):
        parts = unescaped[start : start + _SCAN_CHUNK_BYTES].split(b'"')
        outside = b"".join(parts[quotes % 2 :: 2])
        values += len(outside) - len(outside.translate(None, b"{[,"))
        quotes += len(parts) - 1
    return values


def to_json_value(value: Any) -> Any:
    """Convert decoded YAML or JSON to a normalized JSON value. Raises ValueError if JSON cannot represent it."""
    if type(value) is dict:
        return {_to_json_key(name): to_json_value(member) for name, member in value.items()}
    if type(value) is list:
        return [to_json_value(item) for item in value]
    if type(value) is int and value not in _INT64:
        return float(value)
    if type(value) is float:
        if not math.isfinite(value):
            raise ValueError(f"the number {value} cannot be represented in JSON")
        # Typed clients reject `1.0` in an integer field.
        return int(value) if abs(value) <= _MAX_SAFE_INTEGER and value.is_integer() else value
    if value is None or type(value) in (str, int, bool):
        return value
    raise ValueError(f"a value of type {type(value).__name__} cannot be represented in JSON")


def _to_json_key(name: Any) -> str:
    if type(name) is str:
        return name
    if type(name) is bool:
        return "true" if name else "false"
    if type(name) in (int, float):
        return str(name)
    raise ValueError(f"mapping keys must be strings, got {name!r}")
