"""Tests for the delays between the attempts of a rejected change."""

import pytest

from controllers.api.condition import Reason, condition_false
from controllers.providers.shared.lifecycle.backoff import MAX_INEFFECTIVE_DELAY_S, ChangeBackoff
from controllers.providers.shared.lifecycle.errors import Rejection
from controllers.providers.shared.lifecycle.model import Listing
from controllers.providers.shared.lifecycle.plan import Plan
from controllers.providers.shared.lifecycle.protocol import Intervals
from controllers.providers.shared.lifecycle.record_set import NOT_VISIBLE
from tests.controllers.providers.shared.lifecycle.fake import (
    CODEC,
    INVALID,
    OTHER_ADDRESS,
    Record,
    a,
    change_of,
    owns,
    plan,
)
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


@pytest.mark.parametrize(
    ("kind", "reason", "limit_s"),
    [
        (Rejection.INEFFECTIVE, Reason.PROVIDER_CHANGE_PENDING, MAX_INEFFECTIVE_DELAY_S),
        (Rejection.UNSPECIFIC, Reason.PROVIDER_ACCESS_DENIED, Intervals().max_retry_s),
    ],
)
def test_longest_delay_depends_on_the_cause(
    attempts: Attempts, kind: Rejection, reason: Reason, limit_s: float
) -> None:
    for _ in range(12):
        attempts.backoff.record(change_of(PLAN), kind, condition_false(reason, "No."), Listing(()))
    assert attempts.backoff.next_retry_s() == limit_s


def test_interruptions_are_counted_until_the_service_answers(attempts: Attempts) -> None:
    for _ in range(2):
        attempts.backoff.record_interruption(change_of(PLAN))
    assert attempts.backoff.history_of(PLAN.key).interruptions == 2
    attempts.reject()
    assert attempts.backoff.history_of(PLAN.key).interruptions == 0


def test_only_an_accepted_request_for_the_same_values_counts_as_altered(attempts: Attempts) -> None:
    backoff, repair = attempts.backoff, change_of(plan(a(), Record("1", OTHER_ADDRESS), state=owns("1")))
    attempts.reject()
    assert not backoff.was_altered(repair, NOT_VISIBLE)
    backoff.record(change_of(PLAN), Rejection.INEFFECTIVE, NOT_VISIBLE, Listing(()))
    assert backoff.was_altered(repair, NOT_VISIBLE)
    assert not backoff.was_altered(change_of(plan(a("www", OTHER_ADDRESS))), NOT_VISIBLE)


@pytest.mark.parametrize(
    ("planned", "ending"),
    [
        (plan(a("www", *(f"192.0.2.{number}" for number in range(1, 6)))), "'192.0.2.3' and 2 more."),
        (plan(a(deleting=True), Record("1"), state=owns("1")), NOT_VISIBLE.message),
    ],
    ids=["creation", "deletion"],
)
def test_ignored_change_names_a_few_missing_values(attempts: Attempts, planned: Plan, ending: str) -> None:
    attempts.backoff.record(change_of(planned), Rejection.INEFFECTIVE, NOT_VISIBLE, Listing(()))
    (held,) = attempts.backoff.hold_back([planned], Listing(()))
    assert held.blocked is not None
    assert held.blocked.message.endswith(ending)
