"""Tests for CEL cost estimation and input limits."""

import sys
from types import FrameType
from typing import Any, Final

import pytest

from controllers.core.celruntime.cost import MAX_COST
from controllers.core.celruntime.expression import Bindings, CelFailure, Environment, Expression, ResultType
from controllers.core.celruntime.shape import MAX_INPUT_BYTES, MAX_ITEMS, MAX_TEXT_BYTES, shape_from_schema

TEXT: Final = {"type": "string"}


def environment(**properties: Any) -> Environment:
    return Environment({"self": shape_from_schema({"type": "object", "properties": properties})})


OPEN: Final = environment(
    text=TEXT,
    texts={"type": "array", "items": TEXT},
    labels={"type": "object", "additionalProperties": TEXT},
    things={
        "type": "array",
        "items": {"type": "object", "properties": {"a": TEXT, "b": TEXT, "n": {"type": "integer"}}},
    },
    few={"type": "array", "maxItems": 20, "items": {"type": "string", "maxLength": 100}},
    any={},
)


def compile_rule(text: str, where: Environment = OPEN) -> Expression | CelFailure:
    return where.compile(text, ResultType.BOOL)


def nested_concat(times: int, depth: int, source: str) -> str:
    inner = f"x{depth}.size() > 0"
    for level in range(depth, 0, -1):
        inner = f"[{' + '.join([f'x{level - 1}'] * times)}].all(x{level}, {inner})"
    return inner.replace("x0", source)


HOSTILE: Final = {
    "two loops": "self.texts.all(a, self.texts.all(b, a != b || true))",
    "three loops over a short list": "self.few.all(a, self.few.all(b, self.few.all(c, self.few.all(d, a + b != c + d))))",
    "a loop over a loop's result": "self.texts.map(a, self.texts.map(b, b)).all(c, c.all(d, d == 'x'))",
    "pairwise contains": "self.texts.all(a, self.texts.exists(b, a.contains(b)))",
    "contains in a loop": "self.texts.all(a, a.contains(self.text))",
    "membership test in a loop": "self.texts.all(a, a in self.texts)",
    "splitting into characters": "self.text.split('').map(c, c + c).size() > 0",
    "splitting twice": "self.text.split('').all(c, self.text.split('').all(d, c != d || true))",
    "replacing the empty string": "self.text.replace('', self.text).replace('', self.text).size() > 0",
    "exponential string growth": nested_concat(8, 8, "self.text"),
    "exponential list growth": nested_concat(8, 6, "self.texts"),
    "nested loops over a map": "self.labels.all(a, self.labels.all(b, self.labels[a] == self.labels[b]))",
    "a pattern from a value": "self.text.matches(self.text)",
    "concatenated pattern": "self.text.matches('a' + 'b')",
    "expensive pattern in a loop": "self.texts.all(a, a.matches('(a?){100}b'))",
    "invalid RE2 pattern": "self.text.matches('(?=a)')",
    "pattern too long": "self.text.matches('" + "a" * 600 + "')",
    "nested loops over untyped input": "self.any.all(a, self.any.all(b, a == b))",
    "formatting": "'%s'.format([self.text]) == ''",
}


@pytest.mark.parametrize("text", HOSTILE.values(), ids=HOSTILE.keys())
def test_expensive_expression_is_rejected(text: str) -> None:
    assert isinstance(compile_rule(text), CelFailure)


HARMLESS: Final = {
    "a loop": "self.texts.all(a, a.size() < 10)",
    "a loop with a pattern": "self.texts.all(a, a.matches('^[a-z0-9]([a-z0-9-]*[a-z0-9])?$'))",
    "a larger pattern on short texts": "self.few.all(a, a.matches('^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$'))",
    "a loop over objects": "self.things.all(t, t.a.matches('^[a-z]+$') && t.n > 0)",
    "addresses": "self.texts.all(a, isIP(a) || isDNSName(a))",
    "uniqueness in a short list": "self.few.all(a, self.few.exists_one(b, a.lowerAscii() == b.lowerAscii()))",
    "pairs in a short list": "self.few.all(a, self.few.all(b, a == b || !a.startsWith(b)))",
    "map over a list": "self.texts.map(a, a.lowerAscii()).size() > 0",
    "labels": "self.labels.all(k, self.labels[k] != '')",
    "choices": "self.text in ['A', 'AAAA', 'CNAME'] && self.texts.size() <= 100",
    "joining": "self.texts.join(',').size() < 4096",
    "anything": "self.any == self.any",
    "an optional value": "self.?few.optMap(f, f.size() < 3).orValue(true)",
}


@pytest.mark.parametrize("text", HARMLESS.values(), ids=HARMLESS.keys())
def test_expression_within_cost_limit_compiles(text: str) -> None:
    found = compile_rule(text)

    assert isinstance(found, Expression), found
    assert found.steps <= MAX_COST


def test_estimator_rejects_deeply_nested_loops() -> None:
    """Each nested loop multiplies the estimator's own work."""
    deep = compile_rule(nested_concat(2, 10, "self.text"))

    assert isinstance(deep, CelFailure)
    assert "nested" in deep.reason


def test_schema_limits_reduce_estimated_cost() -> None:
    text = "self.l.all(a, self.l.exists_one(b, a == b))"

    assert isinstance(compile_rule(text, environment(l={"type": "array", "items": TEXT})), CelFailure)
    bounded = environment(l={"type": "array", "maxItems": 50, "items": {"type": "string", "maxLength": 60}})
    assert isinstance(compile_rule(text, bounded), Expression)


def test_estimate_is_deterministic_and_grows_with_schema_limits() -> None:
    def steps(items: int, characters: int) -> int:
        items_schema = {"type": "array", "maxItems": items, "items": {"type": "string", "maxLength": characters}}
        found = compile_rule("self.l.all(a, self.l.exists(b, a != b))", environment(l=items_schema))
        assert isinstance(found, Expression)
        return found.steps

    assert steps(10, 10) == steps(10, 10)
    assert steps(10, 10) < steps(20, 10) < steps(40, 10)
    assert steps(10, 10) < steps(10, 100)


@pytest.mark.parametrize(
    "value",
    [
        {"texts": ["a" * MAX_TEXT_BYTES] * (MAX_INPUT_BYTES // (MAX_TEXT_BYTES + 200))},
        {"texts": ["a" * 400] * MAX_ITEMS},
        {"things": [{"a": "a" * 200, "b": "b" * 100, "n": 1}] * MAX_ITEMS},
        {"labels": {f"k{index}": "v" * 300 for index in range(MAX_ITEMS)}},
        {"any": [{"a": ["x" * 100]}] * MAX_ITEMS, "text": "a" * MAX_TEXT_BYTES},
        {"few": ["a" * 400] * 20},
    ],
    ids=["long texts", "many texts", "objects", "labels", "anything", "a full short list"],
)
def test_largest_inputs_need_a_bounded_number_of_python_calls(value: dict[str, Any]) -> None:
    admitted = OPEN.bind({"self": value})
    assert isinstance(admitted, Bindings)
    calls = 0

    def count_call(frame: FrameType, event: str, argument: object) -> None:
        nonlocal calls
        calls += event in {"call", "c_call"}

    sys.setprofile(count_call)
    try:
        for text in HARMLESS.values():
            found = compile_rule(text)
            assert isinstance(found, Expression)
            found.evaluate(admitted)
    finally:
        sys.setprofile(None)

    assert calls < 200_000


@pytest.mark.parametrize(
    ("value", "expected_text"),
    [
        ({"text": "a" * (MAX_TEXT_BYTES + 1)}, "bytes"),
        ({"text": "é" * MAX_TEXT_BYTES}, "bytes"),
        ({"texts": ["a"] * (MAX_ITEMS + 1)}, "items"),
        ({"few": ["a"] * 21}, "items"),
        ({"few": ["a" * 401]}, "bytes"),
        ({"texts": ["a" * 4000] * 200}, "bytes"),
        ({"any": {f"k{index}": 1 for index in range(MAX_ITEMS + 1)}}, "items"),
        ({"text": "\ud800"}, "surrogate"),
        ({"any": 2**64}, "64 bits"),
        ({"any": float("nan")}, "finite"),
        ({"any": {1: 2}, "text": b"x"}, "JSON"),
    ],
)
def test_oversized_or_invalid_input_is_rejected(value: dict[str, Any], expected_text: str) -> None:
    found = OPEN.bind({"self": value})

    assert isinstance(found, CelFailure)
    assert expected_text in found.reason
    assert found.reason.startswith(("self.", f"total input size exceeds {MAX_INPUT_BYTES} bytes at self."))


def test_deeply_nested_input_is_rejected() -> None:
    value: Any = "x"
    for _ in range(40):
        value = [value]

    found = OPEN.bind({"self": {"any": value}})

    assert isinstance(found, CelFailure)
    assert "deep" in found.reason


@pytest.mark.parametrize("texts", [["a" * (MAX_TEXT_BYTES + 1)], ["a"] * (MAX_ITEMS + 1)])
@pytest.mark.parametrize(
    ("text", "is_read"),
    [
        ("has(self.texts) && self.few == ['a']", False),
        ("size(self.texts) == 0", True),
        ("self.few.all(a, a in self.texts)", True),
        ("[self].all(a, size(a.texts) == 0)", True),
        ("self.?texts.hasValue()", True),
    ],
)
def test_limits_apply_only_to_lists_that_are_read(texts: list[str], text: str, is_read: bool) -> None:
    rule = compile_rule(text)
    assert isinstance(rule, Expression)
    found = OPEN.bind({"self": {"texts": texts, "few": ["a"]}}, [rule])
    assert isinstance(found, CelFailure) is is_read
    assert isinstance(found, CelFailure) or rule.evaluate(found) is True
