"""Tests for object validation and ratcheting."""

from typing import Any

import pytest

from dns_api.standalone.schema.errors import SchemaError
from dns_api.standalone.schema.structural import StructuralSchema
from lib.base.field import FieldErrorType
from tests.dns_api.standalone.schema.builder import messages, obj, root, schema

RECORDS = {
    "type": "array",
    "maxItems": 3,
    "x-kubernetes-list-type": "map",
    "x-kubernetes-list-map-keys": ["name", "type"],
    "items": {
        "type": "object",
        "required": ["name", "type"],
        "properties": {
            "name": {"type": "string", "maxLength": 10},
            "type": {"type": "string", "enum": ["A", "TXT"]},
            "ttl": {"type": "integer", "minimum": 1},
        },
    },
}


@pytest.mark.parametrize(
    ("keywords", "value", "message"),
    [
        ({"type": "integer", "minimum": 1}, 0, "Invalid value: 0: spec.a in body should be greater than or equal to 1"),
        ({"type": "integer", "maximum": 9}, 10, "Invalid value: 10: spec.a in body should be less than or equal to 9"),
        (
            {"type": "number", "maximum": 1e6},
            2.5e6,
            "Invalid value: 2.5e+06: spec.a in body should be less than or equal to 1e+06",
        ),
        ({"type": "string"}, 5, 'Invalid value: "integer": spec.a in body must be of type string: "integer"'),
        ({"type": "integer"}, True, 'Invalid value: "boolean": spec.a in body must be of type integer: "boolean"'),
        ({"type": "integer"}, 1.5, 'Invalid value: "number": spec.a in body must be of type integer: "number"'),
        ({"type": "object"}, [], 'Invalid value: "array": spec.a in body must be of type object: "array"'),
        ({"type": "string", "maxLength": 2}, "abc", "Too long: may not be more than 2 bytes"),
        ({"type": "string", "minLength": 2}, "é", 'Invalid value: "é": spec.a in body should be at least 2 chars long'),
        ({"type": "string", "pattern": "^a"}, "b", "Invalid value: \"b\": spec.a in body should match '^a'"),
        ({"type": "string", "enum": ["x", "y"]}, "z", 'Unsupported value: "z": supported values: "x", "y"'),
        ({"type": "integer", "enum": [1, 2]}, 3, 'Unsupported value: 3: supported values: "1", "2"'),
        (
            {"type": "array", "maxItems": 1, "items": {"type": "string"}},
            ["a", "b"],
            "Too many: 2: must have at most 1 item",
        ),
        (
            {"type": "array", "minItems": 2, "items": {"type": "string"}},
            ["a"],
            "Invalid value: 1: spec.a in body should have at least 2 items",
        ),
        (
            {"type": "object", "minProperties": 1, "additionalProperties": {"type": "string"}},
            {},
            "Invalid value: 0: spec.a in body should have at least 1 properties",
        ),
        ({"type": "string", "format": "ipv4"}, "x", 'Invalid value: "x": spec.a in body must be of type ipv4: "x"'),
    ],
)
def test_validation_messages_match_kubernetes(keywords: Any, value: Any, message: str) -> None:
    actual = messages(schema(a=keywords), obj(a=value))
    if isinstance(value, float) and value == 1.5:
        # A fractional value also fails the integer range check.
        assert f"spec.a: {message}" in actual
    else:
        assert actual == [f"spec.a: {message}"]


@pytest.mark.parametrize(
    ("keywords", "value"),
    [
        ({"type": "integer"}, 2.0),
        ({"type": "number"}, 2),
        ({"type": "string", "nullable": True}, None),
        ({"x-kubernetes-int-or-string": True}, 5),
        ({"x-kubernetes-int-or-string": True}, "50%"),
        ({"x-kubernetes-preserve-unknown-fields": True}, {"any": [1, None]}),
        ({"type": "string", "maxLength": 2}, "éé"),
    ],
)
def test_validation_accepts_values_that_kubernetes_accepts(keywords: Any, value: Any) -> None:
    assert messages(schema(a=keywords), obj(a=value)) == []


def test_validation_reports_all_errors_with_paths() -> None:
    actual = messages(
        schema(records=RECORDS, mode={"type": "string", "enum": ["on"]}),
        obj(mode="off", records=[{"name": "www", "type": "A", "ttl": 0}, {"name": 7}]),
    )
    assert actual == [
        'spec.mode: Unsupported value: "off": supported values: "on"',
        "spec.records[0].ttl: Invalid value: 0: spec.records[0].ttl in body should be greater than or equal to 1",
        'spec.records[1].name: Invalid value: "integer": spec.records[1].name in body must be of type string: "integer"',
        "spec.records[1].type: Required value",
    ]


def test_status_cause_has_reason_field_and_message() -> None:
    (error,) = schema(a={"type": "string", "enum": ["x"]}).validate(obj(a="z"))
    assert error.kind is FieldErrorType.NOT_SUPPORTED
    assert error.cause == {
        "reason": "FieldValueNotSupported",
        "message": 'Unsupported value: "z": supported values: "x"',
        "field": "spec.a",
    }


def test_map_list_rejects_duplicate_keys() -> None:
    duplicates = [{"name": "www", "type": "A"}, {"name": "www", "type": "A", "ttl": 5}]
    assert messages(schema(records=RECORDS), obj(records=duplicates)) == [
        'spec.records[1]: Duplicate value: {"name":"www","type":"A"}'
    ]


def test_set_list_rejects_duplicates_of_same_type() -> None:
    keywords = {"type": "array", "x-kubernetes-list-type": "set", "items": {"x-kubernetes-int-or-string": True}}
    assert messages(schema(a=keywords), obj(a=["x", 1, "x", "1"])) == ['spec.a[2]: Duplicate value: "x"']


def test_existing_duplicates_do_not_block_update() -> None:
    duplicates = [{"name": "www", "type": "A"}, {"name": "www", "type": "A"}]
    checked = schema(records=RECORDS, other={"type": "string"})
    assert messages(checked, obj(records=duplicates, other="new"), obj(records=duplicates, other="old")) == []


def test_one_of_reports_the_closest_alternative() -> None:
    spec = {
        "type": "object",
        "properties": {"a": {"type": "string"}, "b": {"type": "string"}},
        "oneOf": [{"required": ["a"]}, {"required": ["b"]}],
    }
    checked = StructuralSchema.parse(root(spec))
    assert messages(checked, obj()) == [
        '<nil>: Invalid value: "": "spec" must validate one and only one schema (oneOf). Found none valid',
        "spec.a: Required value",
    ]
    assert messages(checked, obj(a="1", b="2")) == [
        '<nil>: Invalid value: "": "spec" must validate one and only one schema (oneOf). Found 2 valid alternatives'
    ]
    assert messages(checked, obj(a="1")) == []


def test_update_reports_errors_only_for_changed_values() -> None:
    """Ratcheting: a schema may become stricter without making stored objects immutable."""
    checked = schema(records=RECORDS, note={"type": "string", "maxLength": 3})
    stored = obj(note="too long", records=[{"name": "a", "type": "NS"}, {"name": "b", "type": "A"}])
    edited = obj(note="too long", records=[{"name": "b", "type": "A", "ttl": 5}, {"name": "a", "type": "NS"}])
    assert messages(checked, edited, stored) == []
    edited["spec"]["records"][0]["ttl"] = 0
    assert messages(checked, edited, stored) == [
        "spec.records[0].ttl: Invalid value: 0: spec.records[0].ttl in body should be greater than or equal to 1"
    ]


def test_ratcheting_distinguishes_booleans_from_integers() -> None:
    checked = schema(a={"type": "integer"}, b={"type": "object", "additionalProperties": {"type": "boolean"}})
    actual = messages(checked, obj(a=True, b={"x": 1}), obj(a=1, b={"x": True}))
    assert actual == [
        'spec.a: Invalid value: "boolean": spec.a in body must be of type integer: "boolean"',
        'spec.b.x: Invalid value: "integer": spec.b.x in body must be of type boolean: "integer"',
    ]


def test_changed_atomic_list_is_fully_revalidated() -> None:
    checked = schema(a={"type": "array", "items": {"type": "string", "maxLength": 1}})
    assert messages(checked, obj(a=["long", "x"]), obj(a=["long"])) == [
        "spec.a[0]: Too long: may not be more than 1 byte"
    ]
    assert messages(checked, obj(a=["long"]), obj(a=["long"])) == []


@pytest.mark.parametrize(
    ("keyword", "value"),
    [
        ("format", "isbn"),
        ("allOf", [{}]),
        ("multipleOf", 2),
        ("exclusiveMinimum", True),
        ("additionalProperties", True),
        ("x-kubernetes-embedded-resource", True),
    ],
)
def test_unsupported_keywords_are_rejected(keyword: str, value: Any) -> None:
    with pytest.raises(SchemaError, match=f"{keyword}: .*not supported by the embedded API"):
        schema(a={"type": "string", keyword: value})


@pytest.mark.parametrize(
    ("keywords", "value"),
    [
        ({"type": "string", "minLength": 2}, "a"),
        ({"type": "string", "maxLength": 1}, "ab"),
        ({"type": "string", "pattern": "^a"}, "b"),
        ({"type": "string", "enum": ["a"]}, "b"),
        ({"type": "string", "format": "ipv4"}, "b"),
        ({"type": "integer"}, True),
        ({"type": "integer", "format": "int32"}, 2**31),
        ({"type": "integer", "minimum": 1}, 0),
        ({"type": "integer", "maximum": 1}, 2),
        ({"type": "array", "items": {"type": "string"}}, [1]),
        ({"type": "array", "items": {"type": "string"}, "minItems": 1}, []),
        ({"type": "array", "items": {"type": "string"}, "maxItems": 1}, ["a", "b"]),
        ({"type": "object", "properties": {"a": {"type": "string"}}}, {"a": 1}),
        ({"type": "object", "properties": {"a": {"type": "string"}}, "required": ["a"]}, {}),
        ({"type": "object", "additionalProperties": {"type": "string"}, "minProperties": 1}, {}),
    ],
)
def test_fast_path_for_list_items_misses_no_error(keywords: Any, value: Any) -> None:
    assert messages(schema(values={"type": "array", "items": keywords}), obj(values=[value]))
