"""OpenAPI v2 as protobuf (gnostic's `openapi.v2.Document`), which kubectl and Helm use for client-side validation.

The document contains only what they read: the structure of each kind and the query parameters of its PATCH operation.
"""

from collections.abc import Mapping, Sequence
from typing import Any

import orjson

from dns_api.standalone.openapi.v3 import build_document
from dns_api.standalone.resource import Resource

ACCEPT = "application/com.github.proto-openapi.spec.v2@v1.0+protobuf"
CONTENT_TYPE = ACCEPT.replace("@", ".")  # Go rejects "@" in a response's media type.


def v2_protobuf(resources: Sequence[Resource]) -> bytes:
    """Return the response body of `GET /openapi/v2`."""
    document = build_document(resources)
    info = _field(1, document["info"]["title"]) + _field(2, document["info"]["version"])
    paths = {path: _encode_patch(item["patch"]) for path, item in document["paths"].items() if "patch" in item}
    definitions = _encode_schemas(document["components"]["schemas"])
    return _field(1, "2.0") + _field(2, info) + _field(8, _map(2, paths)) + _field(9, definitions)


def _encode_schemas(schemas: Mapping[str, Any]) -> bytes:
    return _map(1, {name: _encode_schema(schema) for name, schema in schemas.items()})


def _encode_schema(schema: Mapping[str, Any]) -> bytes:
    result = _field(4, schema.get("description") or "") + _encode_extensions(31, schema)
    if reference := (schema.get("allOf") or [schema])[0].get("$ref"):
        return result + _field(1, reference.replace("components/schemas", "definitions"))
    if schema.get("format") == "int-or-string":
        return result + _field(2, "int-or-string") + _field(22, _field(1, "string"))
    if schema.get("nullable") or not schema.get("type"):
        return result  # Version 2 has no union types, so any value is allowed.
    result += _field(22, _field(1, schema["type"]))
    result += b"".join(_field(19, name) for name in schema.get("required") or ())
    for number, keyword in ((21, "additionalProperties"), (23, "items")):
        if isinstance(schema.get(keyword), Mapping):
            result += _field(number, _field(1, _encode_schema(schema[keyword])))
    if schema.get("properties") and not schema.get("x-kubernetes-preserve-unknown-fields"):
        result += _field(25, _encode_schemas(schema["properties"]))
    return result


def _encode_patch(operation: Mapping[str, Any]) -> bytes:
    result = _encode_extensions(13, operation)
    for parameter in operation["parameters"]:
        # Operation.parameters > parameter > non_body_parameter > query_parameter_sub_schema
        result += _field(8, _field(1, _field(2, _field(3, _field(2, "query") + _field(4, parameter["name"])))))
    return _field(8, result)


def _encode_extensions(number: int, parent: Mapping[str, Any]) -> bytes:
    return _map(
        number, {name: _field(2, orjson.dumps(value)) for name, value in parent.items() if name.startswith("x-")}
    )


def _map(number: int, entries: Mapping[str, bytes]) -> bytes:
    return b"".join(_field(number, _field(1, name) + _field(2, value)) for name, value in entries.items())


def _field(number: int, value: str | bytes) -> bytes:
    content = value.encode() if isinstance(value, str) else value
    return _varint(number << 3 | 2) + _varint(len(content)) + content


def _varint(value: int) -> bytes:
    return bytes([value]) if value < 0x80 else bytes([value & 0x7F | 0x80]) + _varint(value >> 7)
