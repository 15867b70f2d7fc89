"""Decoding of JSON, YAML and protobuf request bodies, compatible with the Kubernetes decoders."""

import json
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import orjson

from dns_api.standalone.apiserver.request import ADMIN, UserInfo
from dns_api.standalone.protobuf.messages import decode
from dns_api.standalone.resource import Resource
from dns_api.standalone.status import bad_request, too_large, unsupported_media_type
from lib.base import untrusted
from lib.base.untrusted import OWNER_LIMITS, USER_LIMITS, DocumentError, DocumentLimits, DocumentTooLargeError
from lib.base.untrusted import yaml as untrusted_yaml

JSON = "application/json"
YAML = "application/yaml"
PROTOBUF = "application/vnd.kubernetes.protobuf"
DEFAULT_MEDIA_TYPE = "application/octet-stream"
"""The media type that aiohttp reports when a request has no Content-Type header."""
_MIN_PROTOBUF_FIELD_BYTES = 2


@contextmanager
def translate_document_errors(subject: str = "the body of the request") -> Iterator[None]:
    """Turn a DocumentError into ApiError 400 or 413."""
    try:
        yield
    except DocumentTooLargeError as error:
        raise too_large(f"{subject} {error}") from error
    except DocumentError as error:
        raise bad_request(f"{subject} {error}") from error


def decode_json(content: bytes, user: UserInfo) -> Any:
    """Decode a JSON body within the user's limits. Raises ApiError 400 or 413."""
    with translate_document_errors():
        return _load_json(content, user)


def decode_yaml(content: bytes, user: UserInfo) -> Any:
    """Decode a YAML body within the user's limits. Raises ApiError 400 or 413."""
    with translate_document_errors():
        try:
            return _load_json(content, user)  # Most clients send apply patches as JSON, which parses much faster.
        except DocumentError as error:
            if not isinstance(error.__cause__, orjson.JSONDecodeError):
                raise
        return untrusted_yaml.decode_yaml(content, _get_limits(user))


def decode_object(content: bytes, media_type: str, resource: Resource | None, user: UserInfo) -> dict[str, Any]:
    """Decode a request body according to its media type. Raises ApiError 400, 413 or 415."""
    if media_type in (JSON, DEFAULT_MEDIA_TYPE):
        decoded = decode_json(content, user)
    elif media_type == YAML:
        decoded = decode_yaml(content, user)
    elif media_type == PROTOBUF and not (resource is not None and resource.custom):
        decoded = _decode_protobuf(content, _get_limits(user))
    else:
        raise unsupported_media_type([JSON, YAML] if resource and resource.custom else [JSON, YAML, PROTOBUF])
    if not isinstance(decoded, dict):
        raise bad_request("the request body must be a single object")
    return decoded


def _get_limits(user: UserInfo) -> DocumentLimits:
    return OWNER_LIMITS if user.is_trusted else USER_LIMITS


def _load_json(content: bytes, user: UserInfo) -> Any:
    if user is ADMIN:  # The controllers of this process.
        return untrusted.decode_trusted_json(content)
    return untrusted.decode_json(content, _get_limits(user))


def _decode_protobuf(content: bytes, limits: DocumentLimits) -> dict[str, Any]:
    # Fields cannot be counted without decoding them, but the size of the body limits their number.
    max_bytes = limits.values * _MIN_PROTOBUF_FIELD_BYTES
    if len(content) > max_bytes:
        raise too_large(f"a protobuf body can have at most {max_bytes} bytes; send it as {JSON}")
    try:
        decoded = decode(content)
    except ValueError as error:
        raise bad_request(f"the body of the request is not valid protobuf: {error}") from error
    with translate_document_errors():
        untrusted.check_shape(decoded, limits)
    return decoded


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
