"""Tests for the delays between the attempts of a rejected change."""

from __future__ import annotations

import pytest

from controllers.providers.shared.lifecycle.backoff import ChangeBackoff
from controllers.providers.shared.lifecycle.errors import Rejection
from controllers.providers.shared.lifecycle.model import Listing
from controllers.providers.shared.lifecycle.plan import Plan
from controllers.providers.shared.lifecycle.protocol import Intervals
from tests.controllers.providers.shared.lifecycle.fake import CODEC, INVALID, OTHER_ADDRESS, Record, a, change_of, plan
from tests.controllers.providers.shared.planning import describe

DELAY_S = Intervals().rejection_retry_s
PLAN = plan(a())
NEIGHBOR, ELSEWHERE = Record("1", "a.test", type="CNAME"), Record("2", name="api.example.com")


class Attempts:
    """The attempts of one change, on a simulated clock."""

    def __init__(self) -> None:
        self.now = 0.0
        self.backoff = ChangeBackoff(describe(CODEC), lambda: self.now)

    def reject(self, kind: Rejection = Rejection.INVALID, *records: Record) -> float | None:
        """Record a rejection and return the delay."""
        self.backoff.record(change_of(PLAN), kind, INVALID.condition, Listing(records))
        return self.backoff.next_retry_s()

    def is_held(self, *records: Record, planned: Plan = PLAN) -> bool:
        (result,) = self.backoff.hold_back([planned], Listing(records))
        assert result in (planned, planned.block(INVALID.condition))
        return result.change is None


@pytest.fixture
def attempts() -> Attempts:
    return Attempts()


@pytest.mark.parametrize("kind", [Rejection.INVALID, Rejection.QUOTA])
def test_delay_doubles_up_to_a_limit(attempts: Attempts, kind: Rejection) -> None:
    assert [attempts.reject(kind) for _ in range(6)] == [factor * DELAY_S for factor in (1, 2, 4, 8, 12, 12)]


def test_stale_change_is_retried_quickly_only_once(attempts: Attempts) -> None:
    assert [attempts.reject(Rejection.STALE) for _ in range(2)] == [Intervals().retry_s, 2 * DELAY_S]


def test_backoff_that_expires_during_reconcile_is_due_immediately(attempts: Attempts) -> None:
    attempts.reject()
    attempts.now = DELAY_S - 1
    assert attempts.is_held()
    attempts.now = DELAY_S
    assert attempts.backoff.next_retry_s() == 0
    assert not attempts.is_held()
    assert attempts.backoff.next_retry_s() is None, "the retry is already in progress"
    assert attempts.reject() == 2 * DELAY_S


def test_backoff_ends_when_another_type_at_the_name_changes(attempts: Attempts) -> None:
    attempts.reject(Rejection.INVALID, NEIGHBOR)
    assert attempts.is_held(NEIGHBOR, ELSEWHERE, Record("3"))
    assert not attempts.is_held(Record(NEIGHBOR.id, "b.test", type="CNAME"))
    assert not attempts.is_held()


def test_quota_backoff_ends_when_the_zone_shrinks(attempts: Attempts) -> None:
    attempts.reject(Rejection.QUOTA, ELSEWHERE)
    assert attempts.is_held(ELSEWHERE)
    assert not attempts.is_held()


def test_corrected_change_starts_over(attempts: Attempts) -> None:
    attempts.reject()
    assert not attempts.is_held(planned=plan(a("www", OTHER_ADDRESS)))
    assert not attempts.backoff.has_failed(PLAN.key)


def test_requested_retry_does_not_reset_the_delay(attempts: Attempts) -> None:
    attempts.reject()
    attempts.backoff.retry_now()
    assert not attempts.is_held()
    assert attempts.reject() == 2 * DELAY_S
