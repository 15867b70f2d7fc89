"""Thresholds, shared targets and the limit per namespace."""

from functools import partial
from typing import Any

import pytest

from controllers.api.routing import HealthCheck, HealthState
from controllers.providers.shared.health.check import DENIED, SUCCESS, Outcome, Result, Target
from controllers.providers.shared.health.monitor import HealthMonitor, Subscription
from tests.controllers.providers.shared.health.fake import CHECK, REFUSED, FakeChecks

RESULTS = {"+": SUCCESS, "-": REFUSED, "x": DENIED, "?": Result(Outcome.INCONCLUSIVE)}
ONE, TWO, THREE = "192.0.2.1", "192.0.2.2", "192.0.2.3"


def subscription(value: str = ONE, namespace: str = "team", **settings: Any) -> Subscription:
    check = HealthCheck.model_validate(CHECK | settings)
    return Subscription(namespace, Target.build(value, check, is_name=False), check, lambda: None)


def subscribe(checks: FakeChecks, value: str = ONE, namespace: str = "team", **settings: Any) -> Subscription:
    created = subscription(value, namespace, **settings)
    checks.monitor.subscribe(created)
    return created


@pytest.mark.parametrize(
    ("results", "states"),
    [
        ("+---+++", "HHHUUUH"),
        ("---", "PPU"),
        ("--+", "PPH"),
        ("+--+--+--", "HHHHHHHHH"),
        ("---++-++-", "PPUUUUUUU"),
        ("+--??-", "HHHHHU"),
        ("+x+", "HNH"),
        ("+???+++", "HHH???H"),
        ("---???--+---", "PPUUU??????U"),
        ("+??+??+", "HHHHHHH"),
    ],
)
def test_only_consecutive_results_change_the_state(results: str, states: str) -> None:
    each, seen = subscription(), ""
    for result in results:
        each.observe(RESULTS[result], 0.0)
        seen += "?" if each.state is HealthState.UNKNOWN else each.state[0]
    assert seen == states


def test_thresholds_are_separate() -> None:
    each = subscription(failureThreshold=1, successThreshold=2)
    for result, state in zip("-++", ("Unhealthy", "Unhealthy", "Healthy"), strict=True):
        each.observe(RESULTS[result], 0.0)
        assert each.state == state


def test_equal_targets_share_a_check_until_the_last_is_gone() -> None:
    checks = FakeChecks()
    first, second = subscribe(checks), subscribe(checks, namespace="other")
    checks.run()
    assert (checks.checked, first.state, second.state) == ([ONE], "Healthy", "Healthy")
    checks.monitor.unsubscribe(first)
    checks.run()
    checks.monitor.unsubscribe(second)
    checks.run()
    assert checks.checked == [ONE, ONE]


def test_subscriptions_are_updated_in_order_of_arrival() -> None:
    """If memory addresses decided the order, a simulation would not repeat from its seed."""
    checks = FakeChecks()
    updated: list[int] = []
    for number in range(50):
        subscribe(checks).on_update = partial(updated.append, number)
    checks.run()
    assert updated == list(range(50))


def test_a_shorter_interval_does_not_hurry_other_record_sets() -> None:
    checks = FakeChecks()
    slow, fast = subscribe(checks, timeoutSeconds=1), subscribe(checks, intervalSeconds=1)
    checks.down = {ONE}
    checks.run(20, step_s=1)
    assert (slow.state, fast.state) == ("Pending", "Unhealthy")
    checks.run(step_s=1)
    assert slow.state is HealthState.UNHEALTHY


def test_a_new_record_set_starts_with_the_known_state() -> None:
    checks = FakeChecks()
    subscribe(checks)
    checks.down = {ONE}
    checks.run(3)
    late = subscribe(checks)
    assert (late.state, late.message) == ("Unhealthy", "connection refused")


def test_another_namespace_cannot_make_a_new_record_set_start_unhealthy() -> None:
    checks = FakeChecks()
    checks.down = {ONE}
    hostile = subscribe(checks, namespace="other", failureThreshold=1, intervalSeconds=3600)
    checks.run()
    assert hostile.state is HealthState.UNHEALTHY
    assert [subscribe(checks).state for _ in range(2)] == ["Pending", "Pending"]


def test_the_limit_counts_distinct_targets_of_each_namespace() -> None:
    checks = FakeChecks(limit=1)
    first, same, waiting, gone = (subscribe(checks, each) for each in (ONE, ONE, TWO, THREE))
    other = subscribe(checks, THREE, "other")
    checks.run()
    assert [each.state[0] for each in (first, same, waiting, gone, other)] == list("HHNNH")
    checks.monitor.unsubscribe(gone)
    checks.monitor.unsubscribe(first)
    assert "limit of 1" in waiting.message
    checks.monitor.unsubscribe(same)
    checks.run()
    assert (waiting.state, waiting.message, gone.state) == ("Healthy", "", "NotChecked")


def test_denied_values_are_never_scheduled() -> None:
    checks, disabled = FakeChecks(), subscription()
    denied = subscribe(checks, "10.0.0.1")
    checks.run()
    HealthMonitor().subscribe(disabled)
    assert (checks.checked, denied.state, disabled.message) == ([], "NotChecked", "health checks are disabled")
