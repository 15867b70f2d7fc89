"""Tests for the gauges of unprogrammed objects."""

from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, datetime

import pytest
from prometheus_client import REGISTRY

from controllers.api.condition import Condition, ConditionStatus
from controllers.api.record_set import RecordSet, RecordSetStatus
from controllers.core.zoneunit.metrics import UnprogrammedMetrics
from lib.base.timestamp import format_time
from lib.kube.informer import Change
from tests.controllers.core.build import record_set

CREATED_S = 1_793_491_200.0
"""The creationTimestamp of RecordSets from `build`."""


class Harness:
    """A source of fake informer events, with a fake clock."""

    def __init__(self) -> None:
        self.now = CREATED_S
        self.watched = UnprogrammedMetrics(lambda: self.now)
        self._known: dict[str, RecordSet] = {}

    def set_conditions(self, name: str, **statuses: str) -> None:
        """Set a RecordSet's conditions. Each value is "True" or the reason of a False condition."""
        since = format_time(datetime.fromtimestamp(self.now, UTC))
        conditions = tuple(
            Condition(
                type=kind,
                status=ConditionStatus.TRUE if reason == "True" else ConditionStatus.FALSE,
                reason=reason,
                last_transition_time=since,
            )
            for kind, reason in statuses.items()
        )
        claim = replace(record_set(name), status=RecordSetStatus(conditions=conditions))
        self.watched.observe("RecordSet", Change(claim.key, self._known.get(name), claim))
        self._known[name] = claim

    def delete(self, name: str) -> None:
        claim = self._known.pop(name)
        self.watched.observe("RecordSet", Change(claim.key, claim, None))


@pytest.fixture
def harness() -> Iterator[Harness]:
    made = Harness()
    yield made
    made.watched.close()


def gauges(reason: str) -> tuple[float | None, float | None]:
    """Return the object count and the maximum age for a reason."""
    labels = {"kind": "RecordSet", "reason": reason}
    value = REGISTRY.get_sample_value
    return value("dns_api_unprogrammed_objects", labels), value("dns_api_unprogrammed_seconds", labels)


def test_objects_are_counted_by_their_first_failing_condition(harness: Harness) -> None:
    harness.set_conditions("a", Accepted="NotAllowedByZone", Programmed="ProviderConflict")
    harness.set_conditions("b", Accepted="True", Programmed="ProviderConflict")
    harness.set_conditions("c", Accepted="True", Programmed="ProviderConflict")
    harness.set_conditions("d", Accepted="True", Programmed="True")
    assert (gauges("NotAllowedByZone"), gauges("ProviderConflict"), gauges("True")) == ((1, 0), (2, 0), (None, None))


def test_age_is_kept_when_the_reason_changes(harness: Harness) -> None:
    harness.set_conditions("a", Accepted="NotAllowedByZone")
    harness.now += 60
    harness.set_conditions("b", Accepted="True", Programmed="ProviderConflict")
    assert gauges("ProviderConflict") == (1, 0)
    harness.now += 60
    harness.set_conditions("a", Accepted="True", Programmed="ProviderConflict")
    assert (gauges("NotAllowedByZone"), gauges("ProviderConflict")) == ((0, 0), (2, 120))


def test_age_resets_when_an_object_is_programmed_or_deleted(harness: Harness) -> None:
    for _ in range(3):
        harness.now += 60
        harness.set_conditions("a", Accepted="True", Programmed="ProviderChangePending")
        assert gauges("ProviderChangePending") == (1, 0)
        harness.set_conditions("a", Accepted="True", Programmed="True")
        assert gauges("ProviderChangePending") == (0, 0)
    harness.set_conditions("a", Accepted="True", Programmed="ProviderChangePending")
    harness.delete("a")
    assert gauges("ProviderChangePending") == (0, 0)


def test_age_starts_at_creation_when_a_condition_is_missing(harness: Harness) -> None:
    harness.now += 90
    harness.set_conditions("a")
    harness.set_conditions("b", Accepted="True")
    assert gauges("NotJudged") == (2, 90)


def test_clock_skew_does_not_cause_a_negative_age(harness: Harness) -> None:
    harness.now -= 5
    harness.set_conditions("a")
    assert gauges("NotJudged") == (1, 0)


def test_close_removes_the_series(harness: Harness) -> None:
    harness.set_conditions("a")
    harness.watched.close()
    assert gauges("NotJudged") == (None, None)
