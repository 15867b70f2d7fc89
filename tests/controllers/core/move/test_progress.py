"""Tests for what a move waits for before it is Ready."""

from dataclasses import replace

import pytest

from controllers.api.condition import (
    ConditionResult,
    ConditionStatus,
    ConditionType,
    Reason,
    build_condition,
    condition_false,
)
from controllers.core.move.progress import Backlog
from controllers.core.state.parts import MergedZoneUnit
from controllers.core.zoneunit.compose import compose
from controllers.providers.shared.lifecycle.record_set import DEFERRED, NOT_VISIBLE, SENDING, SUBMITTED
from tests.controllers.core.build import inputs, record_set, units, zone


def place(generation: int) -> MergedZoneUnit:
    stored = units(compose(inputs(record_set("www", metadata={"generation": generation}))))
    return MergedZoneUnit.empty().updated(stored)[0]


@pytest.mark.parametrize(
    ("reported", "left"),
    [
        (DEFERRED, 1),
        (SENDING, 1),
        (condition_false(Reason.PROVIDER_UNAVAILABLE, "Timeout."), 1),
        (NOT_VISIBLE, 1),
        (condition_false(Reason.PROVIDER_CHANGE_PENDING, "Resolving alias target lb.example.net."), 1),
        (condition_false(Reason.PROVIDER_CHANGE_PENDING, "A third-party provider's own message."), 1),
        (SUBMITTED, 0),
        (replace(SUBMITTED, message="Stored."), 0),
        (replace(SUBMITTED, cause=None), 1),
        (ConditionResult(ConditionStatus.TRUE, Reason.PROGRAMMED), 0),
    ],
)
def test_edited_record_is_awaited_until_an_edit_reaches_the_destination(reported: ConditionResult, left: int) -> None:
    backlog = Backlog()
    backlog.update(zone(), place(1), MergedZoneUnit.empty())
    destination = place(2)
    conditions = (build_condition(ConditionType.PROGRAMMED, reported, 2),)
    update = {"conditions": conditions, "cause": reported.cause}
    results = {key: each.model_copy(update=update) for key, each in destination.results.items()}
    backlog.update(zone(), place(3), replace(destination, results=results))
    assert backlog.record_sets == left
