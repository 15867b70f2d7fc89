"""Decoding of API responses that may contain hostile objects.

kube-apiserver stores JSON that orjson rejects, such as 10,000 levels of nesting or invalid UTF-8 in `managedFields`.
Anyone who can write one object must not be able to break the list or watch that contains it, so a response is decoded
as a whole first, and each object in it is then checked alone.
"""

import json
import re
from dataclasses import dataclass
from typing import Any, Final

import orjson

from lib.kube.objects import parse_json

MAX_DEPTH: Final = 128
"""The deepest nesting of a readable object. Copying or printing deeper ones could exhaust Python's stack."""
UNREADABLE_REASON: Final = f"it is nested more than {MAX_DEPTH} levels deep, or contains invalid Unicode or numbers"

_ORJSON_MAX_DEPTH: Final = 254
_SHORT_BYTES: Final = 4096
_ENVELOPE_DEPTH: Final = 8
"""More levels than a list, watch event, Table or AdmissionReview puts around an object."""
_IDENTITY_FIELDS: Final = ("namespace", "name", "uid", "resourceVersion")
_NEXT_BRACKET: Final = re.compile(rb'(?:[^"\[\]{}]++|"(?:[^"\\]++|\\.)*+")*+([\[\]{}])')


class UnreadableObject(dict[str, Any]):
    """A stand-in for an object that exists but cannot be read. It has only the metadata that identifies it."""


@dataclass(frozen=True, slots=True)
class Document:
    """A decoded JSON document. Unless it is `intact`, pass each object in it through `salvage`."""

    value: Any
    intact: bool


def decode_document(body: bytes) -> Document:
    """Decode any JSON that kube-apiserver can return, in linear time. Raises ValueError if it is malformed."""
    try:
        value = parse_json(body)
    except ValueError:
        # The standard library accepts invalid Unicode and huge numbers, but it recurses.
        text = _cut_deep_values(body).decode(errors="surrogateescape")
        return Document(json.loads(text), intact=False)
    # Whatever orjson has decoded can be encoded again, unless it is too deep. Most objects have too few brackets for that.
    is_shallow = len(body) <= _SHORT_BYTES and body.count(b"{") + body.count(b"[") <= MAX_DEPTH
    return Document(value, intact=is_shallow or is_readable(value))


def is_readable(value: Any) -> bool:
    """Return whether a decoded value has at most MAX_DEPTH levels and can be encoded again."""
    # orjson checks this far faster than a walk in Python, but its limit is fixed. Use up the difference first.
    for _ in range(_ORJSON_MAX_DEPTH - MAX_DEPTH):
        value = [value]
    try:
        orjson.dumps(value)
    except TypeError:
        return False
    return True


def salvage(obj: Any) -> Any:
    """Return the object if it is readable, else a copy without `managedFields` if that is, else an UnreadableObject.

    `managedFields` is bookkeeping, and the API server keeps it when a write omits it. Raises ValueError if an
    unreadable value is not a Kubernetes object.
    """
    if is_readable(obj):
        return obj
    metadata = obj.get("metadata") if isinstance(obj, dict) else None
    if not isinstance(metadata, dict):
        raise ValueError(UNREADABLE_REASON)
    trimmed = {**obj, "metadata": {name: value for name, value in metadata.items() if name != "managedFields"}}
    if is_readable(trimmed):
        return trimmed
    return UnreadableObject(metadata={name: metadata[name] for name in _IDENTITY_FIELDS if name in metadata})


def _cut_deep_values(body: bytes) -> bytes:
    """Replace each array or object far below MAX_DEPTH with null. What remains is still too deep to be readable."""
    cut_depth = MAX_DEPTH + _ENVELOPE_DEPTH
    kept: list[bytes] = []
    keep_from = position = depth = 0
    # `match` rather than `finditer`, which would retry at every offset of an unterminated string.
    while found := _NEXT_BRACKET.match(body, position):
        position = found.end()
        if found[1] in b"[{":
            depth += 1
            if depth == cut_depth:
                kept += (body[keep_from : position - 1], b"null")
        else:
            if depth == cut_depth:
                keep_from = position
            depth -= 1
        if depth < 0:
            break
    if depth != 0:
        raise ValueError("the brackets are unbalanced")
    return b"".join([*kept, body[keep_from:]])
