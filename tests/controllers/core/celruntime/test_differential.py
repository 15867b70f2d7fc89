"""Differential tests against `cel-python`.

Each known difference cites the section of the CEL language definition (google/cel-spec) that supports our result.
"""

from collections.abc import Iterator
from itertools import product
from typing import Any, Final

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from bench.edge_provider import build_provider as edge_provider
from controllers.api.meta import ProviderRef
from controllers.api.provider import parse_provider
from controllers.core.celruntime.expression import Bindings, CelFailure, Environment, Expression, ResultType
from controllers.core.celruntime.shape import shape_from_schema
from controllers.core.providercontract.compiler import ClaimKind, CompiledRule, CompiledToggle, RuleSet, claim_variables
from controllers.core.providercontract.contract import Contract, ContractCache
from controllers.manifests import manifests
from tests.controllers.core.celruntime.reference_engine import Sentinel, evaluate_reference
from tests.controllers.core.celruntime.strategies import SCHEMA, expressions, values
from tests.controllers.core.webhook.build import BODIES, TYPES, provider, record_set, zone, zone_class
from tests.effort import effort

ENVIRONMENT: Final = Environment({"self": shape_from_schema(SCHEMA)})
FEW, MANY = 150, 4000
UNSUPPORTED_BY_REFERENCE: Final = (".?", ".lowerAscii()", ".substring(", ".indexOf(")
"""Optional field syntax and string extensions, which the reference engine lacks."""

ABSORBING: Final = ("&&", "||", ".all(", ".exists(")
"""Operators that can ignore an error in an operand. The reference engine does not always do so; see DIFFERENT."""


def ours(text: str, value: dict[str, Any]) -> Any:
    expression = ENVIRONMENT.compile(text, ResultType.BOOL)
    assert isinstance(expression, Expression), (text, expression)
    found = ENVIRONMENT.bind({"self": value})
    assert isinstance(found, Bindings), found
    return _answer(expression, found)


def _answer(expression: Expression, found: Bindings) -> Any:
    result = expression.evaluate(found)
    return Sentinel.ERROR if isinstance(result, CelFailure) else result


def assert_engines_agree(text: str, value: dict[str, Any]) -> None:
    our, their = ours(text, value), evaluate_reference(text, {"self": value})
    absorbs = their is Sentinel.ERROR and any(each in text for each in ABSORBING)
    assert our == their or absorbs, (text, value, our, their)


@settings(max_examples=FEW, deadline=None)
@given(expressions(), st.lists(values, min_size=1, max_size=3))
@pytest.mark.slow
def test_engines_agree_on_generated_expressions(text: str, several: list[dict[str, Any]]) -> None:
    for value in several:
        assert_engines_agree(text, value)


@pytest.mark.slow
@settings(max_examples=effort(400, full=MANY), deadline=None)
@given(expressions(4), st.lists(values, min_size=2, max_size=4))
def test_engines_agree_on_deeper_generated_expressions(text: str, several: list[dict[str, Any]]) -> None:
    for value in several:
        assert_engines_agree(text, value)


DIFFERENT: Final[list[tuple[str, str, dict[str, Any], Any, Any]]] = [
    (
        "Macros: has(e.f) evaluates e normally, so a missing key in e is an error",
        "has(self.inner.name)",
        {},
        Sentinel.ERROR,
        False,
    ),
    (
        "Logical Operators: true || e is true even if e is an error",
        "true || self.tags.exists_one(each, self.on)",
        {"tags": ["a"]},
        True,
        Sentinel.ERROR,
    ),
    (
        "List of Standard Definitions: concatenation returns a string, which supports contains()",
        "('a' + 'b').contains('b')",
        {},
        True,
        Sentinel.ERROR,
    ),
]


@pytest.mark.parametrize(
    ("text", "value", "our", "their"), [each[1:] for each in DIFFERENT], ids=lambda each: str(each)
)
def test_known_engine_differences_follow_the_cel_spec(text: str, value: dict[str, Any], our: Any, their: Any) -> None:
    assert ours(text, value) == our
    assert evaluate_reference(text, {"self": value}) == their


def _contracts() -> Iterator[Contract]:
    """Yield every version of the built-in, benchmark and test Providers."""
    known = [each for each in manifests() if each["kind"] == "Provider"]
    for manifest in (*known, edge_provider(), provider()):
        parsed = parse_provider(manifest)
        for version in parsed.spec.versions:
            found = ContractCache().find(parsed, ProviderRef(name=parsed.meta.name, version=version.name))
            assert isinstance(found, Contract), found
            yield found


OPTIONS: Final[list[dict[str, Any]]] = [
    {},
    {"alias": True},
    {"alias": {"dnsName": "a.example"}},
    {"tags": []},
    {"tags": ["a:b", "A:b"]},
    {"tags": ["cf-a:b", ":"]},
    {"ttl": "Auto", "proxied": True},
]


def _claims(target: ClaimKind) -> Iterator[dict[str, Any]]:
    if target is not ClaimKind.RECORD_SET:
        yield zone_class() if target is ClaimKind.ZONE_CLASS else zone()
        return
    for record_type in TYPES:
        for ttl in (1, 60, 86400, 86401):
            for options in OPTIONS:
                yield record_set(record_type, {"spec.ttl": ttl, "spec.options": options})


def _pairs() -> Iterator[dict[str, Any]]:
    """Yield pair rule variables for every combination of record types."""
    about = {"zone": {"namespace": "app", "name": "example", "domainName": "example.com"}, "toVersion": "v1"}
    for one, other in product(TYPES, TYPES):
        items = {
            name: {"name": "www", "type": each, **BODIES[each]} for name, each in (("self", one), ("other", other))
        }
        yield {**items, **about, "provider": {"name": "edge.example.com", "version": "v1"}}


def compare_rule_set(rule_group: RuleSet, read: dict[str, Any]) -> int:
    """Assert that the engines agree on each expression that both support, and return the number compared."""
    found = rule_group.bind(read)
    assert isinstance(found, Bindings), found
    rules: list[CompiledRule | CompiledToggle] = [*rule_group.rules, *rule_group.toggles]
    shared = [
        each.expression for each in rules if not any(own in each.expression.text for own in UNSUPPORTED_BY_REFERENCE)
    ]
    for each in shared:
        assert _answer(each, found) == evaluate_reference(each.text, read), (each.text, read)
    return len(shared)


@pytest.mark.slow
def test_engines_agree_on_provider_rules_and_toggles() -> None:
    compared = 0
    for contract in _contracts():
        for target in (ClaimKind.ZONE_CLASS, ClaimKind.ZONE, ClaimKind.RECORD_SET):
            if (rule_group := contract.rule_set(target)) is not None:
                compared += sum(compare_rule_set(rule_group, claim_variables(claim)) for claim in _claims(target))
    assert compared > MANY


def test_engines_agree_on_provider_pair_rules() -> None:
    rule_groups = [contract.pair_rules for contract in _contracts() if contract.pair_rules is not None]
    assert rule_groups
    for rule_group in rule_groups:
        for pair in _pairs():
            compare_rule_set(rule_group, pair)
