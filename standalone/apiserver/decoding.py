"""Decoding of JSON, YAML and protobuf request bodies, compatible with the Kubernetes decoders."""

from __future__ import annotations

import json
import math
import re
from collections import Counter
from contextlib import suppress
from typing import Any, Final

import orjson
import yaml

from standalone.protobuf.messages import decode
from standalone.resource import Resource
from standalone.status import bad_request, unsupported_media_type

MAX_EXPANDED_YAML_SIZE: Final = 4 * 2**20
"""Maximum nodes plus characters after alias expansion. Prevents "billion laughs" attacks."""


def validate_yaml_aliases(content: bytes) -> str | None:
    """Return an error message if aliases are recursive or expand too far. Raises YAMLError for invalid YAML."""
    if b"&" not in content or b"*" not in content:
        return None
    total = 0
    sizes: dict[str | None, int] = {}
    unclosed: list[tuple[str | None, int]] = []
    for event in yaml.parse(content, Loader=yaml.CSafeLoader):
        match event:
            case yaml.AliasEvent(anchor=anchor):
                if anchor in {item for item, _ in unclosed}:
                    return f"YAML alias *{anchor} refers to itself"
                total += sizes.get(anchor, 0)  # The loader rejects undefined aliases later.
            case yaml.ScalarEvent(anchor=anchor, value=value):
                sizes[anchor] = 1 + len(value)
                total += sizes[anchor]
            case yaml.CollectionStartEvent(anchor=anchor):
                unclosed.append((anchor, total))
                total += 1
            case yaml.CollectionEndEvent():
                anchor, before = unclosed.pop()
                sizes[anchor] = total - before
        if total > MAX_EXPANDED_YAML_SIZE:
            return f"YAML aliases expand to more than {MAX_EXPANDED_YAML_SIZE} characters"
    return None


_MAX_SAFE_INTEGER: Final = 2**53
_INT64: Final = range(-(2**63), 2**64)
_YAML_TAG_PREFIX: Final = "tag:yaml.org,2002:"
_INTEGER: Final = re.compile(r"[-+]?(?:0b[01_]+|0[0-7_]+|0|[1-9][0-9_]*|0x[0-9a-fA-F_]+)\Z")
_FLOAT: Final = re.compile(
    r"[-+]?(?:(?:\.[0-9]+|[0-9]+\.[0-9]*)(?:[eE][-+]?[0-9]+)?|[0-9]+[eE][-+]?[0-9]+|\.(?:inf|Inf|INF))\Z|\.(?:nan|NaN|NAN)\Z"
)


class YamlLoader(yaml.CSafeLoader):
    """A YAML loader that keeps dates and times as strings and parses exponent notation as numbers."""


YamlLoader.yaml_implicit_resolvers = {
    first: [
        (tag, {f"{_YAML_TAG_PREFIX}int": _INTEGER, f"{_YAML_TAG_PREFIX}float": _FLOAT}.get(tag, pattern))
        for tag, pattern in resolvers
        if tag not in (f"{_YAML_TAG_PREFIX}timestamp", f"{_YAML_TAG_PREFIX}value")
    ]
    for first, resolvers in yaml.CSafeLoader.yaml_implicit_resolvers.items()
}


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


JSON = "application/json"
YAML = "application/yaml"
PROTOBUF = "application/vnd.kubernetes.protobuf"
_FRACTION = re.compile(rb"[:\[,]\s*-?\d+(?:\.\d|[eE])")
DEFAULT_MEDIA_TYPE = "application/octet-stream"
"""The media type that aiohttp reports when a request has no Content-Type header."""


def decode_json(content: bytes) -> Any:
    """Decode a JSON body. Raises ApiError 400 if it is invalid."""
    try:
        decoded = orjson.loads(content)
    except ValueError as error:
        raise bad_request(f"the body of the request is not valid JSON: {error}") from error
    return to_json_value(decoded) if _FRACTION.search(content) else decoded


def decode_yaml(content: bytes) -> Any:
    """Decode a YAML body. Raises ApiError 400 if it is invalid."""
    with suppress(orjson.JSONDecodeError):  # most clients send apply patches as JSON, which parses much faster
        return to_json_value(orjson.loads(content))
    try:
        message = validate_yaml_aliases(content)
        if message is None:
            return to_json_value(yaml.load(content, Loader=YamlLoader))
    except (yaml.YAMLError, ValueError) as error:
        raise bad_request(f"the body of the request is not valid YAML: {error}") from error
    raise bad_request(f"invalid request body: {message}")


def decode_object(content: bytes, media_type: str, resource: Resource | None) -> dict[str, Any]:
    """Decode a request body according to its media type. Raises ApiError 400 or 415."""
    if media_type in (JSON, DEFAULT_MEDIA_TYPE):
        decoded = decode_json(content)
    elif media_type == YAML:
        decoded = decode_yaml(content)
    elif media_type == PROTOBUF and not (resource is not None and resource.custom):
        decoded = _decode_protobuf(content)
    else:
        raise unsupported_media_type([JSON, YAML] if resource and resource.custom else [JSON, YAML, PROTOBUF])
    if not isinstance(decoded, dict):
        raise bad_request("the request body must be a single object")
    return decoded


def _decode_protobuf(content: bytes) -> dict[str, Any]:
    try:
        return decode(content)
    except ValueError as error:
        raise bad_request(f"the body of the request is not valid protobuf: {error}") from error


def find_duplicate_fields(content: bytes) -> list[str]:
    """Return the paths of duplicate keys in a valid JSON document.

    orjson silently keeps the last duplicate, so this parses the document again with the slower `json` module.
    """
    paths: list[str] = []
    _collect_duplicates(json.loads(content, object_pairs_hook=tuple), "", paths)
    return paths


def _collect_duplicates(value: Any, path: str, paths: list[str]) -> None:
    if isinstance(value, tuple):  # The key-value pairs of an object.
        prefix = f"{path}." if path else ""
        counts = Counter(name for name, _ in value)
        paths.extend(sorted(f"{prefix}{name}" for name, count in counts.items() if count > 1))
        for name, member in dict(value).items():
            _collect_duplicates(member, f"{prefix}{name}", paths)
    elif isinstance(value, list):
        for index, member in enumerate(value):
            _collect_duplicates(member, f"{path}[{index}]", paths)
