"""Tests for x-kubernetes-validations (CEL rules)."""

from typing import Any

import pytest

from dns_api.standalone.schema.errors import SchemaError
from dns_api.standalone.schema.structural import StructuralSchema
from lib.base.field import FieldErrorType
from tests.dns_api.standalone.schema.builder import messages, obj, root, schema_with_rule

TEXT = {"type": "string", "maxLength": 100}
NUMBER = {"type": "integer"}
KEYED = {
    "type": "array",
    "maxItems": 20,
    "x-kubernetes-list-type": "map",
    "x-kubernetes-list-map-keys": ["k"],
    "items": {"type": "object", "required": ["k"], "properties": {"k": TEXT, "v": NUMBER}},
}


@pytest.mark.parametrize(
    "rule",
    [
        "self.s == 'hello' && self.s.size() == 5",
        "self.s.indexOf('l') == 2 && self.s.lastIndexOf('l') == 3 && self.s.replace('l', 'L', 1) == 'heLlo'",
        "self.i + 1 == 6 && self.n + 0.5 == 2.5",
        "type(self.ios) == string && self.ios.endsWith('%')",
        "self.o.__namespace__ == 'ns' && self.o.a__dash__b == 'ab' && self.o.c__dot__d__slash__e == 'cde'",
        "'a' in self.m && self.m['a'] == 1 && self.m.all(k, self.m[k] > 0)",
        "self.lm.exists(e, e.k == 'p' && e.v == 1)",
        "has(self.o.x) && !has(self.missing) && !has(self.nul)",
        "self.?missing.orValue('x') == 'x' && self.?s.hasValue()",
        "self.b ? self.i == 5 : false",
        "isIP('::1') && !isIP('1.2.3') && duration('1h') > duration('5m')",
        "self.s.split('e')[0].matches('^h$') && self.s.substring(2) == 'llo' && self.o.namespace == 'ns'",
    ],
)
def test_satisfied_rule_reports_no_error(rule: str) -> None:
    properties: dict[str, Any] = {
        "s": TEXT,
        "i": NUMBER,
        "n": {"type": "number"},
        "b": {"type": "boolean"},
        "ios": {"x-kubernetes-int-or-string": True},
        "nul": {"type": "string", "nullable": True},
        "missing": TEXT,
        "m": {"type": "object", "additionalProperties": NUMBER},
        "lm": KEYED,
        "o": {"type": "object", "properties": {"x": NUMBER, "namespace": TEXT, "a-b": TEXT, "c.d/e": TEXT}},
    }
    given = obj(
        s="hello",
        i=5,
        n=2,
        b=True,
        ios="50%",
        nul=None,
        m={"a": 1, "b": 2},
        lm=[{"k": "p", "v": 1}],
        o={"x": 1, "namespace": "ns", "a-b": "ab", "c.d/e": "cde"},
    )
    assert messages(schema_with_rule({"rule": rule}, **properties), given) == []


@pytest.mark.parametrize(
    ("rule", "message_text"),
    [
        ({"rule": "self.a > 5"}, "spec: Invalid value: failed rule: self.a > 5"),
        ({"rule": "self.a > 5", "message": "a must be large"}, "spec: Invalid value: a must be large"),
        ({"rule": "1 / (self.a - 1) == 1", "message": "bad a"}, "spec: Invalid value: bad a (divide by zero)"),
    ],
)
def test_failed_rule_reports_path_and_message(rule: dict[str, Any], message_text: str) -> None:
    assert messages(schema_with_rule(rule, a=NUMBER, b=TEXT), obj(a=1)) == [message_text]


def test_failed_scalar_rule_includes_value() -> None:
    checked = StructuralSchema.parse(
        root(
            {
                "type": "object",
                "properties": {
                    "labels": {
                        "type": "object",
                        "additionalProperties": {**TEXT, "x-kubernetes-validations": [{"rule": "self != 'x'"}]},
                    }
                },
            }
        )
    )
    assert messages(checked, obj(labels={"k": "x"})) == [
        "spec.labels[k]: Invalid value: \"x\": failed rule: self != 'x'"
    ]


def test_missing_overload_is_reported_at_runtime() -> None:
    checked = schema_with_rule({"rule": "self.ios > 5"}, ios={"x-kubernetes-int-or-string": True})
    (message_text,) = messages(checked, obj(ios="x"))
    assert "No matching overloads" in message_text


def test_transition_rules_run_only_on_update() -> None:
    immutable = schema_with_rule(
        {"rule": "self.zone == oldSelf.zone", "message": "zone is immutable"}, zone=TEXT, other=TEXT
    )
    assert messages(immutable, obj(zone="a")) == []
    assert messages(immutable, obj(zone="a", other="x"), obj(zone="a")) == []
    assert messages(immutable, obj(zone="b"), obj(zone="a")) == ["spec: Invalid value: zone is immutable"]


def test_transition_rules_match_list_items_by_key() -> None:
    items = {**KEYED["items"], "x-kubernetes-validations": [{"rule": "self.v >= oldSelf.v", "message": "v grows"}]}  # type: ignore[dict-item]  # the values of a schema are of many types
    checked = StructuralSchema.parse(root({"type": "object", "properties": {"lm": {**KEYED, "items": items}}}))
    old = obj(lm=[{"k": "a", "v": 5}, {"k": "b", "v": 1}])
    new = obj(lm=[{"k": "b", "v": 1}, {"k": "c", "v": 0}, {"k": "a", "v": 4}])
    assert messages(checked, new, old) == ["spec.lm[2]: Invalid value: v grows"]


def test_ratcheting_skips_only_non_transition_rules() -> None:
    spec = {
        "type": "object",
        "properties": {
            "part": {
                "type": "object",
                "properties": {"n": NUMBER},
                "x-kubernetes-validations": [{"rule": "self.n > 5"}, {"rule": "self.n > oldSelf.n", "message": "up"}],
            },
            "note": TEXT,
        },
    }
    checked = StructuralSchema.parse(root(spec))
    assert messages(checked, obj(part={"n": 1}, note="new"), obj(part={"n": 1})) == ["spec.part: Invalid value: up"]


def test_rules_are_skipped_after_type_errors() -> None:
    checked = schema_with_rule({"rule": "self.a > 5"}, a=NUMBER)
    errors = checked.validate(obj(a="x"))
    assert [error.kind for error in errors] == [FieldErrorType.TYPE_INVALID, FieldErrorType.INVALID]
    assert errors[1].message == (
        "<nil>: Invalid value: null: some validation rules were not checked because the object was invalid; "
        "correct the existing errors to complete validation"
    )


def test_root_rule_can_read_name_and_kind() -> None:
    checked = StructuralSchema.parse(
        root(
            {"type": "object", "properties": {"a": NUMBER}},
            **{"x-kubernetes-validations": [{"rule": "self.metadata.name == 'a' && self.kind == 'Thing'"}]},
        )
    )
    assert messages(checked, obj(a=1)) == []


@pytest.mark.parametrize(
    ("rule", "reason"),
    [
        ("self.zoen == 'a'", "undefined field 'zoen'"),
        ("self.a == 'x'", "found no matching overload for '_==_' applied to '(int, string)'"),
        ("self.a", "bool"),
        ("self.a ==", "Syntax error"),
        ("unknown(self.a)", "undeclared reference to 'unknown'"),
        ("self.lm.all(e, e.foo > 1)", "undefined field 'foo'"),
        ("self.o.x == 1", "undefined field 'x'"),
    ],
)
def test_schema_is_rejected_when_rule_does_not_compile(rule: str, reason: str) -> None:
    with pytest.raises(SchemaError) as exc_info:
        schema_with_rule(
            {"rule": rule}, a=NUMBER, lm=KEYED, o={"type": "object", "x-kubernetes-preserve-unknown-fields": True}
        )
    (error,) = exc_info.value.errors
    assert error.field == "openAPIV3Schema.properties[spec].x-kubernetes-validations[0].rule"
    assert reason in error.detail


def test_expensive_rule_exceeds_cost_budget() -> None:
    keys = {"type": "array", "maxItems": 1000, "items": NUMBER}
    checked = schema_with_rule({"rule": "self.a.all(x, self.a.exists(y, y == x + 1000))"}, a=keys)
    (message_text,) = messages(checked, obj(a=list(range(1000))))
    assert "holds" not in message_text
    long = schema_with_rule({"rule": "self.a.all(x, self.a.all(y, x >= 0 && y >= 0))"}, a=keys)
    (stopped,) = messages(long, obj(a=list(range(1000))))
    assert "budget" in stopped


@pytest.mark.parametrize(
    "rule",
    [
        {"rule": "isURL('a')"},
        {"rule": "self.when < self.when"},
        {"rule": "self.lm == oldSelf.lm"},
        *({"rule": "true", name: "x"} for name in ("messageExpression", "fieldPath", "reason", "optionalOldSelf")),
    ],
)
def test_unsupported_rules_are_rejected(rule: dict[str, Any]) -> None:
    with pytest.raises(SchemaError, match="embedded API"):
        schema_with_rule(rule, lm=KEYED, when={"type": "string", "format": "date-time"})


def test_presence_rule_rejects_adding_or_removing_a_field() -> None:
    checked = schema_with_rule({"rule": "has(self.a) == has(oldSelf.a)"}, a=NUMBER, lm=KEYED)
    assert not messages(checked, obj(a=1), obj(a=2))
    assert messages(checked, obj(), obj(a=2))
    assert messages(checked, obj(a=1), obj())


def test_an_object_can_be_immutable() -> None:
    checked = schema_with_rule({"rule": "self == oldSelf"}, namespace=TEXT)
    assert messages(checked, obj(namespace="a"), obj(namespace="b")) == [
        "spec: Invalid value: failed rule: self == oldSelf"
    ]
