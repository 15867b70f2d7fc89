"""Tests for CEL type checking and evaluation."""

from typing import Any, Final

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from controllers.api.pattern import Pattern
from controllers.core.celruntime.expression import Bindings, CelFailure, ResultType
from tests.controllers.core.celruntime.expressions import ENVIRONMENT, bind_self, compile_error, compiled

RECORD: Final = {"preference": 1, "exchange": "a.net"}


def run_expression(text: str, value: object, outcome: ResultType = ResultType.BOOL) -> Any:
    return compiled(text, outcome).evaluate(bind_self(value))


@pytest.mark.parametrize(
    ("text", "expected_text"),
    [
        ("self.nmae == 'x'", "undefined field 'nmae'"),
        ("self.inner.nothing", "undefined field 'nothing'"),
        ("self.count == 'x'", "no matching overload"),
        ("self.name > 3", "no matching overload"),
        ("self.tags.all(t, t > 3)", "no matching overload"),
        ("self.records.all(r, r.prefrence > 3)", "undefined field 'prefrence'"),
        ("self.labels['a'] == 3", "no matching overload"),
        ("other == 'x'", "undeclared reference to 'other'"),
        ("self.name", "STRING"),
        ("self.anything", "DYN"),
        ("self.open.x", "DYN"),
        ("dyn(true)", "DYN"),
        ("1 +", "Syntax error"),
        ("", "Syntax error"),
        ("self.name.nosuch()", "undeclared reference to 'nosuch'"),
        ("isIP(self.count)", "no matching overload"),
        ("'\ud800' == self.name", "surrogate"),
        ("true\0garbage", "NUL"),
        ("true " + " " * 5000, "characters"),
    ],
)
def test_invalid_expression_fails_to_compile_with_a_reason(text: str, expected_text: str) -> None:
    assert expected_text in compile_error(text)


@pytest.mark.parametrize(
    ("text", "expected_text"),
    [("self.inner", "map"), ("self.name", "STRING"), ("[1]", "LIST"), ("{1: 'a'}", "MAP<INT")],
)
def test_conversion_expression_must_return_an_object(text: str, expected_text: str) -> None:
    assert expected_text in compile_error(text, ResultType.OBJECT)


@pytest.mark.parametrize(
    ("text", "value", "result"),
    [
        ("self.count > 3", {"count": 4}, True),
        ("has(self.count)", {}, False),
        ("has(self.count)", {"count": None}, False),
        ("self.ratio > 1.5", {"ratio": 2}, True),
        ("self.ratio * 2.0 == 4.0", {"ratio": 2}, True),
        ("self.on", {"on": False}, False),
        ("self.?count.orValue(7) == 7", {}, True),
        ("self.?inner.?namespace.hasValue()", {"inner": {"namespace": "a"}}, True),
        ("self.inner.namespace == 'a'", {"inner": {"namespace": "a"}}, True),
        ("self.tags.exists(t, t.startsWith('a'))", {"tags": ["b", "ac"]}, True),
        ("self.records.all(r, r.preference < 10 && r.exchange.endsWith('.net'))", {"records": [RECORD]}, True),
        ("self.labels['a-b'] == 'c' && 'x' in self.labels", {"labels": {"a-b": "c", "x": "y"}}, True),
        ("self.dashed['a-b'] == 'c'", {"dashed": {"a-b": "c"}}, True),
        ("self.open.x.y[0] == 3", {"open": {"x": {"y": [3]}}}, True),
        ("self.note == null || self.note == 'x'", {"note": "x"}, True),
        ("self.name.lowerAscii() == 'abc'", {"name": "ABC"}, True),
        ("self.name.split('.').join('-') == 'a-b'", {"name": "a.b"}, True),
        ("self.name.matches('^[a-z]+$')", {"name": "abc"}, True),
        ("self.name.matches('b') && matches(self.name, 'b') && !matches(self.name, '^b')", {"name": "abc"}, True),
        ("self.tags.all(tag, tag.matches('^é.$'))", {"tags": ["éa", "éß"]}, True),
        ("version == 'v1'", {}, True),
        ("isIP('192.0.2.1') && isIPv4('192.0.2.1') && isIPv6('2001:db8::1')", {}, True),
        ("isIP('2001:db8::1%eth0') || isIPv4('2001:db8::1') || isIPv6('192.0.2.1')", {}, False),
        ("isDNSName('a.example') && !isDNSName('A.example') && !isDNSName('192.0.2.1') && !isDNSName('')", {}, True),
    ],
)  # fmt: skip
def test_expression_evaluates_to_expected_result(text: str, value: dict[str, Any], result: bool) -> None:
    assert run_expression(text, value) is result


def test_conversion_expression_returns_json() -> None:
    text = "{'options': {'mode': self.on ? 'raw' : 'plain', 'tags': self.tags.map(t, t + '!')}, 'inner': self.inner}"

    result = run_expression(text, {"on": True, "tags": ["a"], "inner": {"namespace": "n"}}, ResultType.OBJECT)

    assert result == {"options": {"mode": "raw", "tags": ["a!"]}, "inner": {"namespace": "n"}}


@pytest.mark.parametrize(
    ("text", "value", "expected_text"),
    [
        ("self.count > 3", {}, "count"),
        ("self.inner.namespace == 'a'", {}, "inner"),
        ("1 / self.count == 1", {"count": 0}, "divide by zero"),
        ("self.count + 1 > 0", {"count": 2**63 - 1}, "overflow"),
        ("self.tags[3] == 'a'", {"tags": []}, "index"),
        ("self.count > 3", {"count": "x"}, "overload"),
        ("int(self.name) > 3", {"name": "x"}, "cannot convert"),
        ("self.open.x.matches('a')", {"open": {"x": 1}}, "(int64).matches(string)"),
        ("self.numbers.all(a, self.numbers.all(b, a <= b || true))", {"numbers": [1] * 150}, "budget"),
    ],
)  # fmt: skip
def test_runtime_error_is_returned_instead_of_raised(text: str, value: dict[str, Any], expected_text: str) -> None:
    result = run_expression(text, value)

    assert isinstance(result, CelFailure)
    assert expected_text.lower() in result.reason.lower()
    assert "\n" not in result.reason


def test_matches_compiles_each_pattern_once(monkeypatch: pytest.MonkeyPatch) -> None:
    expression = compiled("self.tags.all(tag, tag.matches('^[a-z]{1,37}:.{0,41}$'))")
    made: list[str] = []
    make = Pattern.__init__

    def record_compile(pattern: Pattern, text: str) -> None:
        made.append(text)
        make(pattern, text)

    monkeypatch.setattr(Pattern, "__init__", record_compile)

    for number in range(5):
        assert expression.evaluate(bind_self({"tags": [f"a:{number}", f"b:{number}"]})) is True

    assert made == ["^[a-z]{1,37}:.{0,41}$"]


@pytest.mark.parametrize("text", ["_matches(self.name, 'a')", "self.name._matches('a')"])
def test_internal_matches_function_is_not_callable(text: str) -> None:
    assert "undeclared reference to '_matches'" in compile_error(text)


def test_undeclared_fields_are_dropped_from_input() -> None:
    assert run_expression("dyn(self).size() == 1", {"name": "x", "other": 1}) is True


@pytest.mark.parametrize("text", ["a\0b", "\0"])
def test_input_with_nul_character_is_rejected(text: str) -> None:
    for value in ({"name": text}, {"labels": {text: "x"}}, {"tags": [text]}, {"anything": {"x": text}}):
        assert isinstance(ENVIRONMENT.bind({"self": value, "version": "v1"}), CelFailure)


TEXTS = st.text(st.characters(exclude_characters="\0", exclude_categories=["Cs"]), max_size=6)
records = st.fixed_dictionaries(
    {},
    optional={
        "name": TEXTS,
        "count": st.integers(-5, 5),
        "on": st.booleans(),
        "tags": st.lists(TEXTS, max_size=6),
        "records": st.lists(
            st.fixed_dictionaries({"preference": st.integers(0, 3), "exchange": st.sampled_from(["a", "b"])}),
            max_size=4,
        ),
    },
)
AGREEING: Final[dict[str, Any]] = {
    "!has(self.count) || self.count >= 0": lambda v: "count" not in v or v["count"] >= 0,
    "self.?name.orValue('').size() <= 3": lambda v: len(v.get("name", "")) <= 3,
    "!has(self.tags) || self.tags.all(t, self.tags.exists_one(u, u == t))": lambda v: (
        len(set(v.get("tags", ()))) == len(v.get("tags", ()))
    ),
    "!has(self.records) || self.records.filter(r, r.preference > 1).size() == 0": lambda v: (
        not any(r["preference"] > 1 for r in v.get("records", ()))
    ),
    "!has(self.records) || self.records.map(r, string(r.preference) + r.exchange).exists(x, x == '0a')": lambda v: (
        "records" not in v or {"preference": 0, "exchange": "a"} in v["records"]
    ),
    "(!has(self.on) || self.on) && (!has(self.name) || self.name.contains('a'))": lambda v: (
        v.get("on", True) and ("name" not in v or "a" in v["name"])
    ),
}


@settings(deadline=None)
@given(text=st.sampled_from(list(AGREEING)), value=records)
def test_expression_matches_equivalent_python_rule(text: str, value: dict[str, Any]) -> None:
    assert run_expression(text, value) is AGREEING[text](value)


json_values = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(),
    lambda inner: st.lists(inner) | st.dictionaries(st.text(), inner),
    max_leaves=20,
)


@settings(deadline=None)
@given(value=json_values)
def test_arbitrary_input_does_not_raise(value: Any) -> None:
    found = ENVIRONMENT.bind(
        {"self": {"anything": value, "name": value, "tags": value, "records": value}, "version": value}
    )

    if isinstance(found, Bindings):
        compiled("self.anything == self.anything || has(self.tags)").evaluate(found)
