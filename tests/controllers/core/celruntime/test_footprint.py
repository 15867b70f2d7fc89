"""Inputs with equal footprints must give equal results."""

from collections import defaultdict

import pytest

from controllers.core.celruntime.footprint import Footprint
from controllers.core.providercontract.compiler import CompiledRule, RuleSet
from lib.base.field import FieldError
from tests.controllers.core.celruntime.expressions import ENVIRONMENT, bind_self, compiled

VALUES = [
    None,
    {},
    *({"name": each} for each in ("a", "b", 1, None)),
    *({"name": "a", "count": each} for each in (0, 1, 1.0, True, "1")),
    *({"inner": each} for each in ({}, {"namespace": "a"}, {"namespace": "b"}, "a", [], 1)),
    *({"labels": each} for each in ({}, {"a": "1"}, {"a": "2"}, {"b": "1"}, {"a": None})),
    *({"tags": each} for each in ([], ["a"], ["a", "b"])),
    *(
        {"open": each}
        for each in ({"a": {"b": 1}}, {"a": {"b": 2}}, {"a": {"b": None}}, {"a": {}}, {"a": 1}, {"a": None})
    ),
    *({"records": [each]} for each in ({}, {"preference": 1}, {"preference": 2})),
]


@pytest.mark.parametrize(
    "text",
    [
        "self.name == 'a'",
        "has(self.name)",
        "self.count == 1",
        "type(self.count) == int",
        "has(self.inner.namespace)",
        "has(self.inner) && self.inner.namespace == 'a'",
        "self.?inner.?namespace.orValue('') == 'a'",
        "has(self.labels.a)",
        "'a' in self.labels",
        "self.labels['a'] == '1'",
        "has(self.labels.a) && size(self.labels) == 1",
        "self.tags.all(self, self == 'a')",
        "self.records.exists(each, has(each.preference) && each.preference == 1)",
        "cel.bind(own, self.inner, has(own.namespace))",
        "has(self.open.a.b)",
        "self.open.a.b == 1",
        "has((has(self.name) ? self.inner : self.inner).namespace)",
        "[self].exists(each, has(each.count))",
    ],
)
def test_equal_footprints_give_equal_results(text: str) -> None:
    expression = compiled(text)
    footprint, results = Footprint.of([expression]), defaultdict[bytes, set[object]](set)
    for bindings in map(bind_self, VALUES):
        results[footprint.encode(bindings.variables)].add(expression.evaluate(bindings))
    assert len(set().union(*results.values())) > 1
    assert {key: found for key, found in results.items() if len(found) > 1} == {}


def test_unread_content_is_left_out() -> None:
    footprint = Footprint.of([compiled("self.count > 0"), compiled("has(self.tags)")])
    first, second = (bind_self({"name": each, "count": 1, "tags": [each]}) for each in "ab")
    assert footprint.encode(first.variables) == footprint.encode(second.variables)


def build_rules(text: str) -> RuleSet:
    return RuleSet("test", ENVIRONMENT, (CompiledRule(compiled(text), None, "rule"),))


def test_rule_sets_that_read_the_same_fields_keep_their_own_results() -> None:
    values = bind_self({"count": 1})
    assert [len(build_rules(f"self.count == {number}").evaluate(values).errors) for number in (1, 2, 1)] == [0, 1, 0]


def test_known_result_does_not_lift_the_limits_of_unread_fields() -> None:
    rules = build_rules("self.count == 1")
    assert not rules.evaluate(bind_self({"count": 1})).errors
    assert isinstance(rules.bind({"self": {"count": 1, "name": "x" * 5000}}), FieldError)
