"""OpenAPI version 2 in the protocol buffer form that kubectl asks for (gnostic's `openapi.v2.Document`).

Owns the encoding from the JSON-shaped document, by the public field numbers. Extensions travel as YAML text; JSON is
YAML.
"""

from __future__ import annotations

import struct
from collections.abc import Mapping
from typing import Any

import orjson

ACCEPTED = "application/com.github.proto-openapi.spec.v2@v1.0+protobuf"
"""What clients write in `Accept`."""
CONTENT_TYPE = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf"
"""What the answer is called: `@` is no character of a media type, and Go refuses an answer that has it."""

Json = Mapping[str, Any]

_VARINT, _FIXED64, _LENGTH = 0, 1, 2
_SCHEMA_TEXTS = {"$ref": 1, "format": 2, "title": 3, "description": 4, "pattern": 13}
_SCHEMA_NUMBERS = {"multipleOf": 6, "maximum": 7, "minimum": 9}
_SCHEMA_COUNTS = {
    "exclusiveMaximum": 8,
    "exclusiveMinimum": 10,
    "maxLength": 11,
    "minLength": 12,
    "maxItems": 14,
    "minItems": 15,
    "uniqueItems": 16,
    "maxProperties": 17,
    "minProperties": 18,
}
_METHODS = {"get": 2, "put": 3, "post": 4, "delete": 5, "patch": 8}


def v2_protobuf(document: Json) -> bytes:
    """Encode the document that `v2_document` makes; answered under CONTENT_TYPE."""
    info = _encode_text(1, document["info"]["title"]) + _encode_text(2, document["info"]["version"])
    paths = b"".join(
        _encode_message(2, _encode_named(path, _encode_path_item(item))) for path, item in document["paths"].items()
    )
    definitions = b"".join(
        _encode_message(1, _encode_named(name, _encode_schema(schema)))
        for name, schema in document["definitions"].items()
    )
    return (
        _encode_text(1, document["swagger"])
        + _encode_message(2, info)
        + _encode_message(8, paths)
        + _encode_message(9, definitions)
    )


def _encode_schema(schema: Json) -> bytes:
    parts = [_encode_text(number, schema[key]) for key, number in _SCHEMA_TEXTS.items() if key in schema]
    parts += [_encode_double(number, schema[key]) for key, number in _SCHEMA_NUMBERS.items() if key in schema]
    parts += [_encode_integer(number, int(schema[key])) for key, number in _SCHEMA_COUNTS.items() if key in schema]
    parts += [_encode_text(19, name) for name in schema.get("required", ())]
    parts += [_encode_message(20, _encode_any(value)) for value in schema.get("enum", ())]
    additional = schema.get("additionalProperties")
    if isinstance(additional, Mapping):
        parts.append(_encode_message(21, _encode_message(1, _encode_schema(additional))))
    elif additional is not None:
        parts.append(_encode_message(21, _encode_integer(2, int(additional))))
    if "type" in schema:
        parts.append(_encode_message(22, _encode_text(1, schema["type"])))
    if "items" in schema:
        parts.append(_encode_message(23, _encode_message(1, _encode_schema(schema["items"]))))
    parts += [_encode_message(24, _encode_schema(item)) for item in schema.get("allOf", ())]
    if "properties" in schema:
        properties = (
            _encode_message(1, _encode_named(name, _encode_schema(item))) for name, item in schema["properties"].items()
        )
        parts.append(_encode_message(25, b"".join(properties)))
    if "example" in schema:
        parts.append(_encode_message(30, _encode_any(schema["example"])))
    parts.append(_encode_extensions(31, schema))
    return b"".join(parts)


def _encode_path_item(item: Json) -> bytes:
    operations = (
        _encode_message(number, _encode_operation(item[method]))
        for method, number in _METHODS.items()
        if method in item
    )
    return b"".join(operations) + b"".join(
        _encode_message(9, _encode_parameter(parameter)) for parameter in item["parameters"]
    )


def _encode_operation(operation: Json) -> bytes:
    parts = [
        *(_encode_text(1, tag) for tag in operation["tags"]),
        _encode_text(3, operation["description"]),
        _encode_text(5, operation["operationId"]),
        *(_encode_text(6, item) for item in operation["produces"]),
        *(_encode_text(7, item) for item in operation["consumes"]),
        *(_encode_message(8, _encode_parameter(item)) for item in operation["parameters"]),
        _encode_message(
            9,
            b"".join(_encode_message(1, _encode_response(code, item)) for code, item in operation["responses"].items()),
        ),
        *(_encode_text(10, item) for item in operation["schemes"]),
        _encode_extensions(13, operation),
    ]
    return b"".join(parts)


def _encode_parameter(parameter: Json) -> bytes:
    """A ParametersItem: the body has a form of its own, query and path parameters differ in their field numbers."""
    location = parameter["in"]
    if location == "body":
        body = (
            _encode_text(2, parameter["name"])
            + _encode_text(3, location)
            + _encode_integer(4, int(parameter["required"]))
        )
        return _encode_message(1, _encode_message(1, body + _encode_message(5, _encode_schema(parameter["schema"]))))
    shift, unique, choice = (1, 20, 3) if location == "query" else (0, 19, 4)
    parts = [
        _encode_integer(1, int(parameter.get("required", False))),
        _encode_text(2, location),
        _encode_text(3, parameter.get("description", "")),
        _encode_text(4, parameter["name"]),
        _encode_text(5 + shift, parameter["type"]),
        _encode_integer(unique, int(parameter.get("uniqueItems", False))),
    ]
    return _encode_message(1, _encode_message(2, _encode_message(choice, b"".join(parts))))


def _encode_response(code: str, response: Json) -> bytes:
    content = _encode_text(1, response["description"])
    if "schema" in response:
        content += _encode_message(2, _encode_message(1, _encode_schema(response["schema"])))
    return _encode_named(code, _encode_message(1, content))


def _encode_extensions(number: int, parent: Json) -> bytes:
    return b"".join(
        _encode_message(number, _encode_named(name, _encode_any(value)))
        for name, value in parent.items()
        if name.startswith("x-")
    )


def _encode_any(value: Any) -> bytes:
    return _encode_text(2, orjson.dumps(value).decode())


def _encode_named(name: str, value: bytes) -> bytes:
    return _encode_text(1, name) + _encode_message(2, value)


def _encode_text(number: int, value: str) -> bytes:
    return _encode_message(number, value.encode()) if value else b""


def _encode_message(number: int, content: bytes) -> bytes:
    return _encode_varint(number << 3 | _LENGTH) + _encode_varint(len(content)) + content


def _encode_integer(number: int, value: int) -> bytes:
    return _encode_varint(number << 3 | _VARINT) + _encode_varint(value & (1 << 64) - 1) if value else b""


def _encode_double(number: int, value: float) -> bytes:
    return _encode_varint(number << 3 | _FIXED64) + struct.pack("<d", value)


def _encode_varint(value: int) -> bytes:
    digits: list[int] = []
    while value > 0x7F:
        digits.append(value & 0x7F | 0x80)
        value >>= 7
    return bytes([*digits, value])
