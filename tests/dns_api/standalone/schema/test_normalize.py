"""Pruning and defaulting."""

import copy
from typing import Any

from hypothesis import given
from hypothesis import strategies as st

from dns_api.standalone.schema.structural import StructuralSchema
from tests.dns_api.standalone.schema.builder import obj, root, schema

JSON = st.recursive(
    st.none() | st.booleans() | st.integers(-5, 5) | st.text("ab", max_size=2),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.sampled_from("abcd"), inner, max_size=3),
    max_leaves=12,
)
NESTED = schema(
    a={"type": "object", "properties": {"b": {"type": "string", "default": "x"}, "c": {"type": "integer"}}},
    b={"type": "array", "items": {"type": "object", "properties": {"a": {"type": "integer", "default": 1}}}},
    c={"type": "object", "additionalProperties": {"type": "object", "properties": {"d": {"type": "string"}}}},
    d={
        "type": "object",
        "x-kubernetes-preserve-unknown-fields": True,
        "properties": {"a": {"type": "object", "properties": {"b": {"type": "string"}}}},
    },
)


def test_prune_removes_and_reports_unknown_fields() -> None:
    given_object = obj(a={"b": "x", "zz": 1}, b=[{"a": 1, "nmae": 2}], c={"k": {"d": "x", "e": 1}}, zz={})
    assert NESTED.prune(given_object) == ["spec.a.zz", "spec.b[0].nmae", "spec.c.k.e", "spec.zz"]
    assert given_object["spec"] == {"a": {"b": "x"}, "b": [{"a": 1}], "c": {"k": {"d": "x"}}}


def test_preserve_unknown_fields_does_not_apply_to_declared_properties() -> None:
    given_object = obj(d={"any": {"thing": 1}, "a": {"b": "x", "zz": 1}})
    assert NESTED.prune(given_object) == ["spec.d.a.zz"]
    assert given_object["spec"]["d"] == {"any": {"thing": 1}, "a": {"b": "x"}}


def test_prune_keeps_api_version_kind_and_metadata() -> None:
    bare = StructuralSchema.parse({"type": "object", "properties": {"spec": {"type": "object"}}})
    given_object = {"apiVersion": "a/v1", "kind": "A", "metadata": {"name": "x", "labels": {"a": "b"}}, "other": 1}
    assert bare.prune(given_object) == ["other"]
    assert given_object == {"apiVersion": "a/v1", "kind": "A", "metadata": {"name": "x", "labels": {"a": "b"}}}


def test_defaults_apply_only_when_parent_exists() -> None:
    given_object = obj(a={}, b=[{}, {"a": 2}])
    NESTED.default(given_object)
    assert given_object["spec"] == {"a": {"b": "x"}, "b": [{"a": 1}, {"a": 2}]}
    absent = obj()
    NESTED.default(absent)
    assert absent["spec"] == {}


def test_defaults_apply_recursively() -> None:
    chained = schema(a={"type": "object", "default": {}, "properties": {"b": {"type": "integer", "default": 5}}})
    given_object = obj()
    chained.default(given_object)
    assert given_object["spec"] == {"a": {"b": 5}}
    other = obj()
    chained.default(other)
    other["spec"]["a"]["b"] = 6
    assert given_object["spec"] == {"a": {"b": 5}}, "two objects must not share a default"


def test_null_is_defaulted_or_dropped_unless_nullable() -> None:
    nulls = schema(
        a={"type": "string", "default": "x"},
        b={"type": "string"},
        c={"type": "string", "nullable": True},
        d={"type": "string", "nullable": True, "default": "x"},
    )
    given_object = obj(a=None, b=None, c=None, d=None)
    nulls.default(given_object)
    assert given_object["spec"] == {"a": "x", "c": None, "d": None}


@given(JSON)
def test_pruning_and_defaulting_are_idempotent(spec: Any) -> None:
    given_object = {"spec": spec}
    NESTED.prune(given_object)
    NESTED.default(given_object)
    shaped = copy.deepcopy(given_object)
    assert NESTED.prune(given_object) == []
    NESTED.default(given_object)
    assert given_object == shaped


@given(JSON, JSON)
def test_skipping_unchanged_subtrees_does_not_change_result(stored: Any, edited: Any) -> None:
    old = copy.deepcopy({"spec": {"a": stored, "b": [stored, edited], "d": stored}})
    NESTED.prune(old)
    NESTED.default(old)
    new = copy.deepcopy({"spec": {"a": edited, "b": [stored, stored, edited], "d": stored}})
    expected = copy.deepcopy(new)
    dropped = NESTED.prune(expected)
    NESTED.default(expected)
    assert NESTED.prune(new, old) == dropped
    NESTED.default(new, old)
    assert new == expected


def test_untyped_field_can_preserve_unknown_fields() -> None:
    assert StructuralSchema.parse(root({"x-kubernetes-preserve-unknown-fields": True})).prune({"spec": {"a": 1}}) == []


@given(JSON, JSON, st.sampled_from(["a", "b", "c", "d"]), st.sampled_from(["spec", "unknown"]))
def test_quick_pass_gives_the_result_of_pruning_and_defaulting(
    stored: Any, sent: Any, field: str, section: str
) -> None:
    old = copy.deepcopy({"spec": {field: stored}})
    NESTED.normalize(old)
    for previous in (None, old):
        new, expected = (copy.deepcopy({section: {field: sent}}) for _ in range(2))
        dropped = NESTED.prune(expected)
        NESTED.default(expected)
        assert (NESTED.normalize(new, previous), new) == (dropped, expected)
