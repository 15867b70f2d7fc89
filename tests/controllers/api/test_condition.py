"""Tests for Stalled and Reconciling. `make test-gitops` also runs the cases through kstatus and the Argo CD check."""

from typing import Any

import pytest

from controllers.api.condition import Condition, changed_conditions, with_health
from tests.controllers.core.build import condition
from tests.controllers.core.health_cases import CASES


@pytest.mark.parametrize(("given", "expected"), CASES)
def test_health_is_derived_stable_and_records_no_event(given: list[dict[str, Any]], expected: str) -> None:
    before = [Condition.model_validate(each) for each in (*given, condition("Stalled", "True", "Outdated"))]
    after = with_health(before, 1, before)
    assert " ".join(f"{each.type}/{each.reason}" for each in after[len(given) :]) == expected
    assert with_health(after, 1, after) == after
    assert changed_conditions(before, after) == []


def test_reconciling_reports_the_false_condition_before_an_unknown_one() -> None:
    given = [
        condition("Accepted", "Unknown", "Reconciling"),
        condition("Programmed", "False", "ProviderChangeDeferred"),
    ]
    health = with_health([Condition.model_validate({**each, "observedGeneration": 1}) for each in given], 1, ())[-1]
    assert (health.type, health.reason) == ("Reconciling", "ProviderChangeDeferred")
