"""The ownership status of a Zone and of the destination of its move, and the confirmation that removes orphans."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.condition import (
    ACCEPTED,
    HEALTH_TYPES,
    AdvisoryType,
    Cause,
    ConditionType,
    Reason,
    build_condition,
    condition_false,
    find_condition,
    is_condition_true,
)
from controllers.api.group import CONFIRM_CHANGE, REMOVE_ORPHANS
from controllers.api.ownership import OwnershipStatus, TrackingFault
from controllers.api.zone import Zone, ZoneStatus
from controllers.api.zone_unit import ZoneUnit
from controllers.core.move.orphans import find_orphan_obstacles, read_destination_ownership
from controllers.core.move.progress import Backlog
from controllers.core.state.parts import MAX_PART_ITEMS, MergedZoneUnit
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.metrics import _pending_reason
from controllers.core.zoneunit.projection import project_zone
from lib.kube.objects import ObjectKey
from tests.controllers.core import build

ORPHANS: dict[str, Any] = {
    "orphanCount": 1,
    "orphans": [{"name": "old.example.com", "type": "A"}],
    "removalToken": "token",
}


def reporting(count: int = 0, **ownership: Any) -> list[ZoneUnit]:
    """Return the ZoneUnits of `count` record sets, whose provider tracks ownership."""
    claims = [build.record_set(f"r{number}", f"r{number}") for number in range(count)]
    main, *others = build.units(compose(build.inputs(*claims)))
    assert main.status.zone is not None
    status = OwnershipStatus.model_validate({"ownerID": "prod", **ownership})
    reported = main.status.zone.model_copy(update={"ownership": status})
    return [replace(main, status=main.status.model_copy(update={"zone": reported})), *others]


def project(zone: Zone, units: list[ZoneUnit]) -> Zone:
    status = project_zone(zone, ACCEPTED, units, (), build.NOW).status
    assert isinstance(status, ZoneStatus)
    return replace(zone, status=status)


@pytest.mark.parametrize("fault", TrackingFault)
def test_problem_has_a_condition_and_a_metric_but_the_zone_stays_programmed(fault: TrackingFault) -> None:
    zone = project(build.zone(), reporting(problem={"reason": fault, "message": "Fix it."}))

    tracked = find_condition(zone.status.conditions, AdvisoryType.OWNERSHIP_TRACKED)
    assert tracked is not None
    assert (tracked.status, tracked.reason, tracked.message) == ("False", fault, "Fix it.")
    assert is_condition_true(zone.status.conditions, "Programmed")
    assert not any(each.type in HEALTH_TYPES for each in zone.status.conditions)
    assert (_pending_reason(zone, now=0) or ("",))[0] == fault


@pytest.mark.parametrize(
    ("causes", "expected"),
    [
        ([Cause.TRACKING_BLOCKED] * 2, "ProviderChangePending"),
        ([Cause.TRACKING_BLOCKED], "Programmed"),
        ([Cause.SHARED] * 2, "Programmed"),
    ],
    ids=["all blocked", "one programmed", "other cause"],
)
def test_zone_is_not_programmed_while_tracking_blocks_all_records(causes: list[Cause], expected: str) -> None:
    (unit,) = reporting(2, problem={"reason": "WriteRefused", "message": "Fix it."})
    refusal = (build_condition(ConditionType.PROGRAMMED, condition_false(Reason.PROVIDER_CONFLICT, "No."), 1),)
    results = list(unit.status.record_sets)
    for index, cause in enumerate(causes):
        results[index] = results[index].model_copy(update={"conditions": refusal, "cause": cause})

    zone = project(build.zone(), [replace(unit, status=unit.status.model_copy(update={"record_sets": results}))])

    programmed = find_condition(zone.status.conditions, ConditionType.PROGRAMMED)
    assert programmed is not None
    assert programmed.reason == expected


def test_status_and_condition_go_when_tracking_is_turned_off() -> None:
    zone = project(build.zone(), reporting(**ORPHANS))
    assert zone.status.ownership is not None
    assert zone.status.ownership.removal_token == "token"
    assert is_condition_true(zone.status.conditions, AdvisoryType.OWNERSHIP_TRACKED)

    zone = project(zone, build.units(compose(build.inputs())))

    assert zone.status.ownership is None
    assert find_condition(zone.status.conditions, AdvisoryType.OWNERSHIP_TRACKED) is None
    assert _pending_reason(zone, now=0) is None


@pytest.mark.parametrize(
    ("annotations", "expected"),
    [({REMOVE_ORPHANS: "token"}, "token"), ({REMOVE_ORPHANS: "stale"}, None), ({CONFIRM_CHANGE: "token"}, None)],
)
def test_only_the_current_token_reaches_part_0(annotations: dict[str, str], expected: str | None) -> None:
    units = reporting(MAX_PART_ITEMS + 1, **ORPHANS)

    parts = compose(build.inputs(zone=build.zone({"annotations": annotations}), units=units)).parts or {}

    assert {part: spec.zone.remove_orphans for part, spec in parts.items()} == {0: expected, 1: None}


@pytest.mark.parametrize(("copied", "has_orphans"), [(1, False), (2, True)])
def test_destination_has_no_orphans_until_its_provider_has_seen_the_copies(copied: int, has_orphans: bool) -> None:
    active, _ = MergedZoneUnit.empty().updated(reporting(2))
    destination, _ = MergedZoneUnit.empty().updated(reporting(copied, **ORPHANS))
    backlog = Backlog()
    backlog.update(build.zone(), active, destination)

    ownership = read_destination_ownership(active, destination, backlog)

    assert ownership is not None
    assert bool(ownership.removal_token) is has_orphans
    assert (
        any("old.example.com A" in each for each in find_orphan_obstacles(ObjectKey("team", "z"), ownership))
        is has_orphans
    )
