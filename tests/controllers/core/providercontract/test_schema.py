"""Tests for the validation of payload schemas and payloads."""

from typing import Any, Final

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from controllers.core.providercontract.schema import MAX_WORK, CompiledSchema, validate_schema
from lib.base.field import Field, FieldError

type Json = dict[str, Any]


def described(properties: dict[str, Json], **more: Any) -> Json:
    """Build an object schema and add a description to each property."""
    return {
        "type": "object",
        "properties": {name: {"description": f"The {name}.", **each} for name, each in properties.items()},
        **more,
    }


def schema_errors(schema: object) -> set[tuple[str, str]]:
    return {(each.field, each.reason.name) for each in validate_schema(Field("s", schema))}


def payload_errors(schema: Json, payload: object) -> list[FieldError]:
    assert schema_errors(schema) == set()
    return list(CompiledSchema(schema).validate(Field("spec.options", payload)))


def error_paths(schema: Json, payload: object) -> set[tuple[str, str]]:
    return {(each.field.removeprefix("spec.options"), each.reason.name) for each in payload_errors(schema, payload)}


INVALID_SCHEMAS: Final[dict[str, tuple[object, set[tuple[str, str]]]]] = {
    "not an object": ([], {("s", "TYPE_INVALID")}),
    "root type is not object": ({"type": "string"}, {("s.type", "INVALID")}),
    "without a type": ({}, {("s.type", "INVALID")}),
    "an unknown type": ({"type": "date"}, {("s.type", "NOT_SUPPORTED")}),
    "a list of types": ({"type": ["object"]}, {("s.type", "TYPE_INVALID"), ("s.type", "NOT_SUPPORTED")}),
    "a reference": (described({"a": {"$ref": "#/x"}}), {("s.properties.a.$ref", "FORBIDDEN")}),
    "a keyword of JSON Schema only": (described({"a": {"const": 1}}), {("s.properties.a.const", "FORBIDDEN")}),
    "pattern properties": ({"type": "object", "patternProperties": {}}, {("s.patternProperties", "FORBIDDEN")}),
    "x-kubernetes-validations": (
        {"type": "object", "x-kubernetes-validations": []},
        {("s.x-kubernetes-validations", "FORBIDDEN")},
    ),
    "a list without items": (described({"a": {"type": "array"}}), {("s.properties.a.items", "REQUIRED")}),
    "a pattern that is not RE2": (described({"a": {"type": "string", "pattern": "(?=a)"}}), {("s.properties.a.pattern", "INVALID")}),
    "a negative length": (described({"a": {"type": "string", "maxLength": -1}}), {("s.properties.a.maxLength", "INVALID")}),
    "an exclusive minimum of draft 6": (described({"a": {"exclusiveMinimum": 3}}), {("s.properties.a.exclusiveMinimum", "TYPE_INVALID")}),
    "multipleOf zero": (described({"a": {"multipleOf": 0}}), {("s.properties.a.multipleOf", "INVALID")}),
    "empty enum": (described({"a": {"enum": []}}), {("s.properties.a.enum", "INVALID")}),
    "required twice": ({"type": "object", "required": ["a", "a"]}, {("s.required", "DUPLICATE")}),
    "a property without description": ({"type": "object", "properties": {"a": {}}}, {("s.properties.a.description", "REQUIRED")}),
    "an empty description": (described({"a": {"description": ""}}), {("s.properties.a.description", "REQUIRED")}),
    "a nested property without description": (
        described({"a": {"type": "array", "items": {"type": "object", "properties": {"b": {}}}}}),
        {("s.properties.a.items.properties.b.description", "REQUIRED")},
    ),
    "a broken alternative": (described({"a": {"anyOf": [{"type": "x"}]}}), {("s.properties.a.anyOf[0].type", "NOT_SUPPORTED")}),
    "a broken negation": (described({"a": {"not": 3}}), {("s.properties.a.not", "TYPE_INVALID")}),
}  # fmt: skip


@pytest.mark.parametrize(("schema", "expected"), INVALID_SCHEMAS.values(), ids=INVALID_SCHEMAS.keys())
def test_invalid_schema_is_rejected_with_the_keyword_path(schema: object, expected: set[tuple[str, str]]) -> None:
    assert schema_errors(schema) == expected


def test_supported_schema_keywords_are_accepted() -> None:
    everything = {
        "title": "t",
        "type": "string",
        "format": "date-time",
        "nullable": True,
        "enum": ["a"],
        "default": "a",
        "example": "a",
        "deprecated": True,
        "readOnly": True,
        "minLength": 0,
        "maxLength": 9,
        "pattern": "a",
        "allOf": [{}],
        "anyOf": [{}],
        "oneOf": [{}],
        "not": {"enum": ["b"]},
        "x-anything": 1,
        "x-kubernetes-preserve-unknown-fields": True,
    }

    assert schema_errors(described({"a": everything})) == set()


TEXT: Final = {"type": "string"}
INVALID_PAYLOADS: Final[dict[str, tuple[Json, object, set[tuple[str, str]]]]] = {
    "type": ({"type": "integer"}, "x", {(".a", "TYPE_INVALID")}),
    "boolean as integer": ({"type": "integer"}, True, {(".a", "TYPE_INVALID")}),
    "float as integer": ({"type": "integer"}, 1.5, {(".a", "TYPE_INVALID")}),
    "null": (TEXT, None, {(".a", "TYPE_INVALID")}),
    "enum": ({"enum": ["x", 1]}, True, {(".a", "NOT_SUPPORTED")}),
    "minimum": ({"minimum": 3}, 2, {(".a", "INVALID")}),
    "exclusive minimum": ({"minimum": 3, "exclusiveMinimum": True}, 3, {(".a", "INVALID")}),
    "maximum": ({"maximum": 3}, 4, {(".a", "INVALID")}),
    "multipleOf": ({"multipleOf": 5}, 7, {(".a", "INVALID")}),
    "multipleOf a fraction": ({"multipleOf": 0.1}, 0.35, {(".a", "INVALID")}),
    "minLength": ({"minLength": 2}, "x", {(".a", "INVALID")}),
    "maxLength": ({"maxLength": 2}, "xyz", {(".a", "TOO_LONG")}),
    "pattern": ({"pattern": "^[a-z]+$"}, "a1", {(".a", "INVALID")}),
    "format ipv4": ({"format": "ipv4"}, "1.2.3", {(".a", "INVALID")}),
    "format ipv6": ({"format": "ipv6"}, "fe80::1%a", {(".a", "INVALID")}),
    "format date-time": ({"format": "date-time"}, "2026-01-01", {(".a", "INVALID")}),
    "format int32": ({"format": "int32"}, 2**31, {(".a", "INVALID")}),
    "minItems": ({"minItems": 1}, [], {(".a", "INVALID")}),
    "maxItems": ({"maxItems": 1}, [1, 2], {(".a", "TOO_MANY")}),
    "uniqueItems": ({"uniqueItems": True}, [{"x": 1, "y": 2}, {"y": 2, "x": 1}], {(".a", "DUPLICATE")}),
    "items": ({"type": "array", "items": TEXT}, ["x", 1], {(".a[1]", "TYPE_INVALID")}),
    "required": ({"type": "object", "required": ["b", "c"]}, {}, {(".a.b", "REQUIRED"), (".a.c", "REQUIRED")}),
    "unknown field": (described({"b": TEXT}), {"x": 1, "y": 2}, {(".a.x", "FORBIDDEN"), (".a.y", "FORBIDDEN")}),
    "unknown field in a list": ({"type": "array", "items": described({"b": TEXT})}, [{"x": 1}], {(".a[0].x", "FORBIDDEN")}),
    "additionalProperties": ({"type": "object", "additionalProperties": TEXT}, {"x": 1}, {(".a.x", "TYPE_INVALID")}),
    "minProperties": ({"minProperties": 1}, {}, {(".a", "INVALID")}),
    "maxProperties": ({"maxProperties": 1}, {"x": 1, "y": 2}, {(".a", "TOO_MANY")}),
    "allOf": ({"allOf": [{"minimum": 3}]}, 1, {(".a", "INVALID")}),
    "anyOf": ({"anyOf": [TEXT, {"type": "integer"}]}, [], {(".a", "INVALID")}),
    "oneOf": ({"oneOf": [{"minimum": 1}, {"maximum": 9}]}, 5, {(".a", "INVALID")}),
    "not": ({"not": {"enum": ["x"]}}, "x", {(".a", "INVALID")}),
}  # fmt: skip


@pytest.mark.parametrize(("schema", "value", "expected"), INVALID_PAYLOADS.values(), ids=INVALID_PAYLOADS.keys())
def test_keyword_violation_reports_the_field_path(schema: Json, value: object, expected: set[tuple[str, str]]) -> None:
    assert error_paths(described({"a": schema}), {"a": value}) == expected


ALLOWED_PAYLOADS: Final[dict[str, tuple[Json, object]]] = {
    "nullable": ({"type": "string", "nullable": True, "enum": ["x"]}, None),
    "unknown format is ignored": ({"format": "hostname"}, "???"),
    "integer as number": ({"type": "number"}, 3),
    "multipleOf": ({"multipleOf": 0.1}, 0.3),
    "pattern is unanchored": ({"pattern": "b"}, "abc"),
    "preserve unknown fields": (described({"b": TEXT}, **{"x-kubernetes-preserve-unknown-fields": True}), {"x": 1}),
    "additionalProperties true": (described({"b": TEXT}, additionalProperties=True), {"x": 1}),
    "object without properties": ({"type": "object"}, {"x": 1}),
    "uniqueItems": ({"uniqueItems": True}, [1, True, "1"]),
    "anyOf allows unknown fields": ({"type": "object", "anyOf": [{"properties": {"x": TEXT}}]}, {"y": 1}),
}


@pytest.mark.parametrize(("schema", "value"), ALLOWED_PAYLOADS.values(), ids=ALLOWED_PAYLOADS.keys())
def test_valid_payload_is_accepted(schema: Json, value: object) -> None:
    assert error_paths(described({"a": schema}), {"a": value}) == set()


def test_unknown_field_error_suggests_a_similar_name() -> None:
    (error,) = payload_errors(described({"proxied": {"type": "boolean"}}), {"proxed": True})

    assert error.field == "spec.options.proxed"
    assert "proxied" in error.allowed


def test_missing_field_error_includes_its_description() -> None:
    (error,) = payload_errors(described({"zoneID": TEXT}, required=["zoneID"]), {})

    assert (error.field, error.found, error.allowed) == ("spec.options.zoneID", "nothing", "a string (The zoneID.)")


def test_all_payload_errors_are_reported_in_stable_order() -> None:
    schema = described({"a": TEXT, "b": {"type": "integer"}, "c": {"enum": ["x"]}}, required=["d"])
    payload = {"zz": 1, "a": 1, "b": "x", "c": "y", "yy": 2}

    first = [str(each) for each in payload_errors(schema, payload)]

    assert len(first) == 6
    assert first == [str(each) for each in payload_errors(schema, payload)]


@pytest.mark.parametrize(
    "payload",
    [
        {"l": ["x"] * (MAX_WORK + 1)},
        {"l": [["x"] * 100] * 1_000},
        {"p": "a" * 3_000_000},
        {f"k{index}": 1 for index in range(50_000)},
    ],
    ids=["a long list", "many lists", "a long text", "many fields"],
)
def test_payload_over_the_work_limit_is_rejected(payload: Json) -> None:
    schema = described(
        {"l": {"type": "array", "items": {}}, "p": {"type": "string", "pattern": "(a?){40}b"}}, additionalProperties={}
    )

    (error,) = payload_errors(schema, payload)

    assert (error.field, error.reason.name) == ("spec.options", "TOO_LONG")


json_values = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(max_size=8),
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(st.text(max_size=8), inner, max_size=4),
    max_leaves=12,
)
keywords = st.sampled_from(
    [
        "type",
        "properties",
        "items",
        "required",
        "enum",
        "pattern",
        "anyOf",
        "not",
        "additionalProperties",
        "minimum",
        "x",
    ]
)


@settings(deadline=None)
@given(schema=st.dictionaries(keywords, json_values, max_size=5), payload=json_values)
def test_arbitrary_schema_and_payload_do_not_raise(schema: Json, payload: object) -> None:
    if schema_errors(schema) == set():
        for error in CompiledSchema(schema).validate(Field("p", payload)):
            assert error.field.startswith("p")
            assert len(str(error)) < 2_000
