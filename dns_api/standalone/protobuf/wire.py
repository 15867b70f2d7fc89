"""Conversion of protobuf messages to JSON values, without generated classes. Unknown fields are skipped."""

import base64
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any

import orjson
from google.protobuf import empty_pb2, unknown_fields  # type: ignore[import-untyped] # no stubs are installed
from google.protobuf.message import DecodeError  # type: ignore[import-untyped] # no stubs are installed

from lib.base.timestamp import format_time

_VARINT, _LENGTH_DELIMITED = 0, 2
"""The only wire types that the supported Kubernetes messages use."""


def iter_fields(data: bytes) -> Iterator[tuple[int, int | bytes]]:
    """Yield (field number, value) for each varint and each length-delimited field, in order.

    Raises ValueError if the message is truncated or malformed.
    """
    try:
        parsed = empty_pb2.Empty.FromString(data)  # It declares no fields, so it keeps all of them as unknown.
    except DecodeError:
        raise ValueError("the message is truncated or malformed") from None
    for field in unknown_fields.UnknownFieldSet(parsed):
        if field.wire_type in (_VARINT, _LENGTH_DELIMITED):
            yield field.field_number, field.data


def to_int64(value: int) -> int:
    """Interpret an unsigned varint as a signed 64-bit integer."""
    return value - (1 << 64) if value >= 1 << 63 else value


type Converter = Callable[[int | bytes], Any]


@dataclass(frozen=True, slots=True)
class Field:
    """A protobuf field's JSON name, converter and cardinality.

    Zero values are dropped unless the field is `optional`, because Go always encodes non-pointer fields.
    """

    name: str
    convert: Converter
    optional: bool = False
    repeated: bool = False
    is_map: bool = False


type MessageDescriptor = Mapping[int, Field]


def decode_message(descriptor: MessageDescriptor, body: bytes) -> dict[str, Any]:
    """Decode a message into its JSON form. Raises ValueError with the path of the invalid field."""
    result: dict[str, Any] = {}
    for number, raw in iter_fields(body):
        field = descriptor.get(number)
        if field is None:
            continue
        try:
            value = field.convert(raw)
        except ValueError as error:
            raise ValueError(f"{field.name}: {error}") from None
        if field.is_map:
            result.setdefault(field.name, {}).update([value])
        elif field.repeated:
            result.setdefault(field.name, []).append(value)
        elif field.optional or value not in ("", 0, None, {}):
            result[field.name] = value
    return result


def message(descriptor: MessageDescriptor) -> Converter:
    """Return a converter for a nested message."""
    return lambda raw: decode_message(descriptor, require_bytes(raw))


def string(raw: int | bytes) -> str:
    try:
        return require_bytes(raw).decode()
    except UnicodeDecodeError:
        raise ValueError("expected UTF-8 text") from None


def base64_bytes(raw: int | bytes) -> str:
    """Convert a `bytes` field to base64, its JSON representation."""
    return base64.b64encode(require_bytes(raw)).decode()


def integer(raw: int | bytes) -> int:
    if isinstance(raw, bytes):
        raise ValueError(f"expected a number, got {len(raw)} bytes")
    return to_int64(raw)


def boolean(raw: int | bytes) -> bool:
    return integer(raw) != 0


def map_entry(value: Converter) -> Callable[[int | bytes], tuple[str, Any]]:
    """Return a converter for a map entry. A missing key or value is treated as empty."""

    def convert(raw: int | bytes) -> tuple[str, Any]:
        parts = dict(iter_fields(require_bytes(raw)))
        return string(parts.get(1, b"")), value(parts.get(2, b""))

    return convert


def seconds_time(raw: int | bytes) -> str | None:
    """Convert a meta/v1 Time to RFC 3339, or to None for the zero time."""
    parts = dict(iter_fields(require_bytes(raw)))
    seconds = integer(parts.get(1, 0))
    try:
        return format_time(datetime(1970, 1, 1, tzinfo=UTC) + timedelta(seconds=seconds)) if parts else None
    except OverflowError:
        raise ValueError(f"{seconds} s is outside the years 1 to 9999") from None


def int_or_string(raw: int | bytes) -> int | str:
    """Convert an IntOrString, whose type (field 1) selects intVal (2) or strVal (3)."""
    parts = dict(iter_fields(require_bytes(raw)))
    return string(parts.get(3, b"")) if parts.get(1, 0) == 1 else integer(parts.get(2, 0))


def json_object(raw: int | bytes) -> Any:
    """Decode the JSON embedded in a FieldsV1 message."""
    text = dict(iter_fields(require_bytes(raw))).get(1, b"")
    try:
        return orjson.loads(require_bytes(text)) if text else None
    except orjson.JSONDecodeError as error:
        raise ValueError(f"expected JSON, {error}") from None


def require_bytes(raw: int | bytes) -> bytes:
    if isinstance(raw, int):
        raise ValueError(f"expected bytes, got the number {raw}")
    return raw
