"""What a Zone reports while it waits for a confirmation, while reconciles fail, and about its orphans."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.condition import ACCEPTED, ZONE_REASONS, Condition, Reason, condition_false
from controllers.api.zone import BlockCause, BlockedChange, ZoneStatus
from controllers.api.zone_unit import ZoneUnitStatus
from controllers.core.zoneunit.metrics import count_orphans
from controllers.core.zoneunit.projection import (
    project_zone,
    strip_provider_status,
    with_delegated,
    with_reconcile_error,
)
from tests.controllers.core.build import NOW, condition, deleting, zone
from tests.controllers.core.zoneunit.guarded_zone import claims, programmed_units

PENDING = condition_false(Reason.PROVIDER_CHANGE_PENDING, "Confirm it.")


def reasons(conditions: tuple[Condition, ...]) -> dict[str, str]:
    return {each.type: each.reason for each in conditions}


@pytest.mark.parametrize("cause", BlockCause)
@pytest.mark.parametrize("is_terminating", [False, True])
def test_blocked_change_is_stalled_unless_it_can_clear_by_itself(cause: BlockCause, is_terminating: bool) -> None:
    given = zone(deleting() if is_terminating else None)
    blocked = BlockedChange(cause=cause, confirmation="hash", message="Blocked.")
    projected = project_zone(given, ACCEPTED, (), (), NOW, stuck=PENDING, blocked_change=blocked)
    assert isinstance(projected.status, ZoneStatus)
    stripped = strip_provider_status(projected.status, ZONE_REASONS, "", ())
    health = "Reconciling" if cause is BlockCause.HIDDEN_NAMES else "Stalled"
    for status in (projected.status, with_delegated(projected, given, None, NOW).status, stripped):
        assert reasons(status.conditions) == {
            "Accepted": "Reconciling",
            "Programmed": PENDING.reason,
            health: PENDING.reason,
        }


@pytest.mark.parametrize("cause", [BlockCause.FROZEN_NAMES, BlockCause.CHANGE_GUARD])
@pytest.mark.parametrize(
    ("reported", "read_error", "programmed", "stalled"),
    [
        ("True/Programmed", "", PENDING.reason, PENDING.reason),
        ("Unknown/Reconciling", "", PENDING.reason, PENDING.reason),
        ("True/Programmed", "Cannot list.", "ReconcileError", PENDING.reason),
        ("Unknown/ProviderUnavailable", "", "ProviderUnavailable", PENDING.reason),
        ("False/ProviderAccessDenied", "", "ProviderAccessDenied", "ProviderAccessDenied"),
    ],
)
def test_blocked_change_hides_no_failure(
    cause: BlockCause, reported: str, read_error: str, programmed: str, stalled: str
) -> None:
    status, reason = reported.split("/")
    result = ZoneUnitStatus.model_validate({"zone": {"conditions": [condition("Programmed", status, reason)]}})
    units = [replace(programmed_units(claims(1))[0], status=result)]
    blocked = BlockedChange(cause=cause, confirmation="hash", message="Blocked.")
    projected = project_zone(
        zone(), ACCEPTED, units, (), NOW, stuck=PENDING, blocked_change=blocked, read_error=read_error
    )
    found = reasons(projected.status.conditions)
    assert (found["Programmed"], found["Stalled"]) == (programmed, stalled)


def test_reconcile_error_leaves_a_zone_that_was_never_accepted() -> None:
    denied = condition_false(Reason.DENIED_BY_POLICY, "Denied.")
    before = project_zone(zone(), denied, (), (), NOW)
    failed = with_reconcile_error(before, zone(), "Failed.", NOW).status
    assert isinstance(failed, ZoneStatus)
    assert reasons(failed.conditions)["Programmed"] == "ReconcileError"
    assert project_zone(replace(zone(), status=failed), denied, (), (), NOW) == before


@pytest.mark.parametrize(
    ("unwanted", "retained", "problem", "expected"),
    [(2, 150, None, 2), (0, 3, None, 0), (150, 0, None, 150), (2, 0, "WriteRefused", 2), (2, 0, "DuplicateOwner", 0)],
)
def test_gauge_counts_the_orphans_to_remove(unwanted: int, retained: int, problem: str | None, expected: int) -> None:
    orphan: dict[str, Any] = {"name": "www.example.com", "type": "A"}
    orphans = [orphan] * unwanted + [orphan | {"retained": True}] * retained
    ownership = {"ownerID": "prod", "orphanCount": len(orphans), "orphans": orphans[:100]}
    if problem is not None:
        ownership["problem"] = {"reason": problem, "message": ""}
    assert count_orphans(replace(zone(), status=ZoneStatus.model_validate({"ownership": ownership}))) == expected
