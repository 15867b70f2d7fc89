"""Tests for the functions of kro's CEL environment."""

import json
from typing import Any

import pytest

from controllers.core.celruntime.expression import CelFailure, ResultType
from tests.controllers.core.celruntime.expressions import bind_self, compile_error, compiled

SELF = {"tags": ["b", "a"], "inner": {"namespace": "n"}, "open": {"a": 1, "b": {"c": None}}, "name": '{"n": [1, 1.5]}'}


def evaluate(text: str) -> Any:
    return compiled(f"{{'v': {text}}}", ResultType.OBJECT).evaluate(bind_self(SELF))


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("{'a': omit(), 'b': [1, omit(), {'c': has(self.on) ? self.on : omit()}]}", {"b": [1, {}]}),
        ("self.open.merge({'a': omit(), 'd': self.open.?d.orValue(3)})", {"b": {"c": None}, "d": 3}),
        ("self.open.merge({'b': {'e': true}}).merge(self.inner)", {"a": 1, "b": {"e": True}, "namespace": "n"}),
        ("self.inner.merge({'x': json.unmarshal(self.name).n})", {"namespace": "n", "x": [1, 1.5]}),
        ("[json.unmarshal('null'), json.unmarshal('2') + 0.5, json.unmarshal('2') == 2]", [None, 2.5, True]),
        ("[json.marshal({'b': '<', 'a': [2.0]}), json.marshal(null)]", ['{"a":[2],"b":"\\u003c"}', "null"]),
        ("lists.setAtIndex(self.tags, 1, 'c')", ["b", "c"]),
        ("lists.setAtIndex([1, 2], 0, 9)[0] == 9", True),
        ("lists.setAtIndex(self.tags, 0, omit())", ["a"]),
        ("lists.insertAtIndex([], 0, self.inner)", [{"namespace": "n"}]),
        ("lists.removeAtIndex(self.tags, 0)", ["a"]),
        ("base64.encode(hash.sha256(''))", "47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU="),
        ("base64.encode(hash.md5(''))", "1B2M2Y8AsgTpgAmY7PhCfg=="),
        (r"hash.fnv64a('a') == b'\xaf\x63\xdc\x4c\x86\x01\xec\x8c'", True),
        ("string(base64.decode(base64.encode(bytes('a'))))", "a"),
        ("random.seededInt(1, 257, '')", 0x15),
        ("random.seededString(12, 's').matches('^[0-9a-z]{12}$')", True),
        ("cel.bind(t, self.tags, (t + t).distinct().sort().slice(0, 1))", ["a"]),
        ("[[1], [3, 2]].flatten().sortBy(n, -n).reverse()", [1, 2, 3]),
        ("self.tags.transformList(i, t, t + string(i))[1]", "a1"),
        ("self.tags.first().value() + self.tags.last().value()", "ba"),
        ("[self.tags.isSorted(), self.tags.min(), self.tags.max(), [1, 2].sum()]", [False, "a", "b", 3]),
        ("['10.1.2.3', '11.0.0.1', '::1'].map(a, cidr('10.0.0.0/8').containsIP(ip(a)))", [True, False, False]),
        ("['10.1.0.0/16', '10.0.0.0/7'].map(c, cidr('10.0.0.0/8').containsCIDR(c))", [True, False]),
        ("['::/0', '10.0.0.0', '10.0.0.0/255.0.0.0'].map(c, isCIDR(c))", [True, False, False]),
        ("[ip('::1').family(), ip('::1').isLoopback(), ip('::1').isUnspecified()]", [6, True, False]),
        ("cidr('10.0.0.1/8').prefixLength()", 8),
    ],
)
def test_result(text: str, expected: object) -> None:
    assert json.dumps(evaluate(text), sort_keys=True, default=repr) == json.dumps({"v": expected}, sort_keys=True)


@pytest.mark.parametrize(
    "text",
    [
        "lists.setAtIndex(self.tags, 2, 'c')",
        "lists.insertAtIndex(self.tags, 3, 'c')",
        "lists.removeAtIndex(self.tags, -1)",
        "json.unmarshal('{')",
        "json.unmarshal('NaN')",
        pytest.param(f"json.unmarshal('{'[' * 3000}')", id="nested"),
        "json.marshal(b'a')",
        r"lists.removeAtIndex(['a', 'b\u0000c'], 0)",
        r"{'b\u0000c': 1}.merge({})",
        "self.tags.merge({})",
        "self.open.merge({'a': self.count})",
        "random.seededString(1000000000, '')",
        "random.seededInt(1, 1, '')",
        "ip('10.0.0.0/8')",
        "[].min()",
    ],
)
def test_invalid_argument_fails_the_evaluation(text: str) -> None:
    assert isinstance(evaluate(text), CelFailure)


@pytest.mark.parametrize("text", ["b'a'", "duration('1s')", "[timestamp(0)]", "type(1)", "1.0 / 0.0", "{1: 2}"])
def test_result_must_be_json(text: str) -> None:
    failure = evaluate(text)
    assert isinstance(failure, CelFailure)
    assert "string()" in failure.reason


@pytest.mark.parametrize(
    "text",
    [
        "self.records.map(r, self.open.merge({}))",
        "cel.bind(self, 1, .self.name" + ".replace('', .self.name)" * 4 + ")",
        "[1].map(self, .self.name" + ".replace('', .self.name)" * 4 + ")",
        ".self.name" + ".replace('', .self.name)" * 4,
        "json.marshal(" * 8 + "self.name" + ")" * 8,
        "cel.bind(x, self.open, " + "cel.bind(x, [x, x, x, x, x, x, x, x], " * 4 + "x" + ")" * 5,
        "self.open.all(k, v, v.all(a, v.all(b, a == b)))",
    ],
)
def test_cost_is_limited(text: str) -> None:
    assert "cost" in compile_error(f"{{'v': {text}}}", ResultType.OBJECT)


OPTIONALS = [
    "optional.of(1)",
    "dyn(optional.ofNonZeroValue(1))",
    "self.open.?a",
    "self.?open.a",
    "self.?open['a']",
    "dyn([1])[?0]",
    "[1].first()",
    "optional.none().or([1].last())",
    "(false ? dyn(2) : optional.of(1))",
    "cel.bind(x, dyn(optional.of(1)), cel.bind(y, x, y))",
    "optional.of(0).optMap(x, x + 1)",
    "optional.of(0).optFlatMap(x, optional.of(1))",
]


@pytest.mark.parametrize("optional", OPTIONALS)
def test_optional_that_would_crash_the_engine_is_rejected(optional: str) -> None:
    for use in (
        "%s",
        "[%s]",
        "[1].map(i, %s)",
        "json.marshal({'a': %s})",
        "{?'a': optional.of(%s)}",
        "self.open.?z.orValue(%s)",
    ):
        assert "orValue()" in compile_error(f"{{'v': {use % optional}}}", ResultType.OBJECT), use


@pytest.mark.parametrize("optional", OPTIONALS)
def test_unwrapped_optional_is_allowed(optional: str) -> None:
    typed = f"{optional}.or(optional.none())"
    text = f"[{optional}.orValue(0), ?{typed}, {{?'a': {typed}, ?'z': self.open.?z}}]"
    assert evaluate(text) == {"v": [1, 1, {"a": 1}]}


def test_unsupported_map_key_type_is_a_compile_error() -> None:
    assert "map key" in compile_error("{'v': {null: 1}}", ResultType.OBJECT)


def test_result_may_contain_null() -> None:
    assert compiled("{'v': null}", ResultType.OBJECT).evaluate(bind_self(SELF)) == {"v": None}
