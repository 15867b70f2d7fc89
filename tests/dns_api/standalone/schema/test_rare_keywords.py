"""Schema keywords and values that the product's own CRDs rarely have."""

from typing import Any

import pytest

from dns_api.standalone.schema import equality, formats, go_format, object_validation, rules, sandbox
from dns_api.standalone.schema.errors import SchemaError
from dns_api.standalone.schema.formats import Pattern, matches_format
from dns_api.standalone.schema.node import ABSENT, correlate_items
from dns_api.standalone.schema.object_validation import check_uniqueness, is_plainly_valid
from dns_api.standalone.schema.rules import inline_limit
from dns_api.standalone.schema.schema_validation import validate_schema
from dns_api.standalone.schema.structural import StructuralSchema, parse_node
from tests.dns_api.standalone.schema.builder import messages, obj, root, schema, schema_with_rule
from tests.spy import spy

STRING = {"type": "string"}


@pytest.mark.parametrize(
    ("field", "value", "errors"),
    [
        (STRING | {"not": {"enum": ["a"]}}, "b", []),
        (STRING | {"not": {"enum": ["a"]}}, "a", ["must not validate"]),
        ({"type": "array", "items": STRING, "maxItems": 1}, ["a", "b"], ["at most 1"]),
        ({"type": "boolean", "enum": [1]}, True, ["Unsupported value"]),
        ({"x-kubernetes-int-or-string": True}, True, ["must be of type integer,string"]),
        ({"type": "integer", "format": "int32"}, "1", ['must be of type integer: "string"']),
        ({"type": "array", "items": STRING | {"nullable": True, "enum": ["a"]}}, [None], ["Unsupported value"]),
        ({"type": "array", "items": {"x-kubernetes-preserve-unknown-fields": True}}, [None], []),
    ],
)
def test_value(field: dict[str, Any], value: object, errors: list[str]) -> None:
    found = messages(schema(a=field), obj(a=value))
    assert [expected in message for expected, message in zip(errors, found, strict=True)] == [True] * len(errors), found


@pytest.mark.parametrize(("nullable", "expected"), [(True, None), (False, "a")])
def test_null_item_gets_the_default_unless_it_is_nullable(nullable: bool, expected: str | None) -> None:
    value = obj(a=[None])
    schema(a={"type": "array", "items": STRING | {"default": "a", "nullable": nullable}}).default(value)
    assert value["spec"]["a"] == [expected]


def test_rule_of_a_list_does_not_need_rules_for_its_items() -> None:
    checked = schema(a={"type": "array", "items": STRING, "x-kubernetes-validations": [{"rule": "size(self) == 1"}]})
    assert messages(checked, obj(a=["x"])) == []


def test_schema_structure() -> None:
    int_or_string = {"x-kubernetes-int-or-string": True, "anyOf": [{"type": "integer"}, STRING]}
    assert validate_schema(root(int_or_string), "s") == []
    assert "must be object at the root" in validate_schema(STRING, "s")[0].message
    items = {"type": "object", "required": ["key"], "properties": {"key": {"type": "object"}}}
    by_key = {"type": "array", "items": items, "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["key"]}
    assert "non-nullable scalar" in validate_schema(root(by_key), "s")[0].message


def test_date_needs_its_hyphens() -> None:
    assert [matches_format("date-time", f"{each}T00:00:00Z") for each in ("2026-01-01", "20260101")] == [True, False]


def test_values_are_printed_as_go_does() -> None:
    assert [go_format.quote(each) for each in ('"', "\\")] == [r'"\""', r'"\\"']
    assert go_format.format_json([1.0, 1.5, 1e300]) == "[1,1.5,1e+300]"


@pytest.mark.parametrize(
    ("spec", "error"),
    [
        ({"description": "untyped"}, "must not be empty"),
        (STRING | {"x-kubernetes-validations": [{"message": "a"}]}, "rule: Required"),
        ({"type": "array", "items": STRING, "x-kubernetes-list-type": "map"}, "must list distinct keys"),
    ],
)
def test_incomplete_schema_is_rejected(spec: dict[str, Any], error: str) -> None:
    assert error in validate_schema(root(spec), "s")[0].message


def test_malformed_schema_is_reported_before_its_root_is_checked() -> None:
    assert "schema object" in validate_schema({"type": "object", "properties": {"kind": "string"}}, "s")[0].message


def test_only_the_root_has_type_and_object_metadata() -> None:
    value = obj(a={"kind": "x"})
    assert schema(a={"type": "object"}).prune(value) == ["spec.a.kind"]


def test_unchanged_items_of_an_older_schema_are_left_alone() -> None:
    checked = schema(a={"type": "array", "items": {"type": "object", "properties": {"b": STRING | {"default": "x"}}}})
    old, new = obj(a=[{"gone": 1}]), obj(a=[{"gone": 1}, {}])
    checked.default(new, old)
    assert (checked.prune(new, old), new["spec"]["a"]) == ([], [{"gone": 1}, {"b": "x"}])


def test_rules_read_the_root_reserved_words_and_unions() -> None:
    checked = StructuralSchema.parse(root({"type": "object"}, **{"x-kubernetes-validations": [{"rule": "false"}]}))
    assert len(messages(checked, obj())) == 1
    rule = {"rule": "self.__namespace__ == 'a' && self.port == 1"}
    checked = schema_with_rule(rule, namespace=STRING, port={"x-kubernetes-int-or-string": True})
    assert messages(checked, obj(namespace="a", port=1)) == []


def test_presence_of_a_set_can_be_compared_with_the_old_object() -> None:
    tags = {"type": "array", "items": STRING, "x-kubernetes-list-type": "set"}
    checked = schema_with_rule({"rule": "has(self.tags) == has(oldSelf.tags)"}, tags=tags)
    assert len(messages(checked, obj(), obj(tags=["a"]))) == 1
    assert messages(schema_with_rule({"rule": "self.a == oldSelf.a"}, a=STRING), obj(a="a")) == []


def test_rule_with_a_macro_runs_inline_only_on_small_values() -> None:
    assert inline_limit("self.all(x, x > 0)") < 1024 < inline_limit("self > 0")


def test_invalid_pattern_is_explained() -> None:
    with pytest.raises(ValueError, match=r"missing \)"):
        Pattern("(")


def test_long_subject_is_not_cached() -> None:
    with spy(formats, "_search_cached") as cached:
        assert Pattern("a").matches("a" * 1000)
    cached.assert_not_called()


def test_leading_zeros_are_accepted_only_in_plain_ipv4() -> None:
    assert [matches_format("ipv4", each) for each in ("1.02.3.4", "::ffff:1.02.3.4")] == [True, False]


def test_only_map_lists_have_old_items() -> None:
    assert correlate_items(parse_node({"type": "array"}), [{}], [{}]) is None
    assert correlate_items(parse_node({"type": "array", "x-kubernetes-list-type": "map"}), [{}], []) is None


@pytest.mark.parametrize(
    ("field", "value", "count"),
    [
        ({"type": "integer", "enum": [True]}, 1, 1),
        ({"type": "boolean", "maxLength": 1}, True, 0),
        ({"type": "number", "minimum": 0.5}, 2**64, 0),
        (STRING | {"format": "ipv4"}, [], 0),
    ],
)
def test_keywords_apply_to_their_own_type(field: dict[str, Any], value: object, count: int) -> None:
    assert len(messages(StructuralSchema(parse_node(root({"properties": {"a": field}}))), obj(a=value))) == count


def test_plainly_valid_values_skip_the_full_check() -> None:
    assert is_plainly_valid(parse_node({"type": "array", "maxItems": 1}), ["a"])
    assert is_plainly_valid(parse_node({"type": "boolean", "maxLength": 1}), True)


def test_invalid_default_is_reported_at_its_own_path() -> None:
    with pytest.raises(SchemaError) as caught:
        schema(a=STRING | {"default": 1})
    assert caught.value.errors[0].field.endswith("properties[a].default")


def test_duplicates_are_sought_only_in_changed_keyed_lists() -> None:
    with spy(object_validation, "_check_list_uniqueness") as check:
        check_uniqueness(parse_node({"type": "array"}), [1], ABSENT, None, [])
        check_uniqueness(parse_node({"type": "array", "x-kubernetes-list-type": "set"}), [1], [1], None, [])
    check.assert_not_called()


def test_shared_subtree_is_not_compared_member_by_member() -> None:
    shared = list(range(100))
    with spy(equality, "_types_equal") as compare:
        assert equality.json_equal({"a": shared, "b": 1}, {"b": 1, "a": shared})
    assert compare.call_count == 3


def test_cheap_rules_do_not_measure_the_object_or_visit_unchanged_values() -> None:
    checked = schema_with_rule({"rule": "self.a == 'a'"}, a=STRING)
    with spy(sandbox, "_encoded_size") as measure, spy(rules, "_find_failed_rules") as evaluate:
        assert messages(checked, obj(a="b"), obj(a="b")) == []
    assert (measure.call_count, evaluate.call_count) == (0, 0)
    assert sandbox._encoded_size(ABSENT) == 0


def test_transition_rule_sees_the_items_of_an_unchanged_map_list() -> None:
    count = {"type": "integer", "x-kubernetes-validations": [{"rule": "self > oldSelf"}]}
    items = {"type": "object", "required": ["key"], "properties": {"key": STRING, "count": count}}
    by_key = {"type": "array", "items": items, "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["key"]}
    value = obj(a=[{"key": "a", "count": 1}])
    assert len(messages(schema(a=by_key), value, value)) == 1
