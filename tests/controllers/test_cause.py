"""Decisions follow the `cause` in a provider's result, whatever its message says."""

from collections.abc import Callable
from dataclasses import replace
from types import SimpleNamespace
from typing import Any, cast

import pytest

from controllers.api.condition import (
    ACCEPTED,
    PROGRAMMED,
    RECORD_SET_REASONS,
    Cause,
    ConditionResult,
    Reason,
    condition_false,
)
from controllers.api.endpoint import HostnameState
from controllers.api.ownership import SHARED_RECORDS, TRACKING_BLOCKED
from controllers.api.record_set import RecordSet, RecordSetStatus
from controllers.api.zone_unit import UnitRecordSetStatus, ZoneUnitStatus
from controllers.apps.endpoint.status.state import _record_set_state
from controllers.core.declaration.refused import RefusedItems
from controllers.core.delegation.plan import _find_failure
from controllers.core.move.progress import Backlog, is_blocked_by_tracking, is_in_conflict
from controllers.core.state.parts import MergedZoneUnit, build_item
from controllers.core.state.places import find_failure
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.projection import adds_only_progress, project_record_set, strip_provider_status
from controllers.providers.shared.lifecycle.plan import Plan
from controllers.providers.shared.lifecycle.record_set import DEFERRED, SUBMITTED
from controllers.providers.shared.lifecycle.state import NO_RECORDS
from controllers.providers.shared.ownership import ownership_error_condition
from controllers.providers.shared.status import ItemResult, StatusDelay, ZoneResult, basic_items, compute_statuses
from dns_api.operations.diagnose.runbook import find_action, find_cause, load_runbook
from ownership.errors import QuotaError
from tests.controllers.core.build import NOW, ZONE, inputs, record_set, units, zone

CLAIM = record_set("www", metadata={"generation": 2})
ITEM = build_item(CLAIM)
(UNIT,) = units(compose(inputs(CLAIM)), reported=False)
SHARED = condition_false(Reason.PROVIDER_CONFLICT, f"{SHARED_RECORDS}: 'other' must agree.", Cause.SHARED)
AMBIGUOUS = condition_false(
    Reason.PROVIDER_CONFLICT, f"{TRACKING_BLOCKED}, because of a doubt.", Cause.TRACKING_BLOCKED
)
OTHER_OWNERS = condition_false(Reason.PROVIDER_CONFLICT, "A www belongs to 'other'.", Cause.OTHER_OWNER)
AT_QUOTA = ownership_error_condition(QuotaError("the zone is full"))


def report(programmed: ConditionResult, before: ZoneUnitStatus = UNIT.status) -> ZoneUnitStatus:
    """Return the status that a provider writes, as the core controller reads it."""
    results = [[ItemResult(programmed)]]
    update = compute_statuses(
        [UNIT], [before], ZoneResult(ACCEPTED, PROGRAMMED), basic_items([UNIT]), results, frozenset(StatusDelay), NOW
    )
    return ZoneUnitStatus.model_validate(update.statuses[0].dump())


def project(
    claim: RecordSet, result: UnitRecordSetStatus | None, acceptance: ConditionResult = ACCEPTED, **options: Any
) -> RecordSet:
    item = options.pop("item", ITEM)
    status = project_record_set(claim, ZONE, acceptance, item, result, NOW, **options).status
    return replace(claim, status=RecordSetStatus.model_validate(status.dump()))


def place_of(claim: RecordSet) -> MergedZoneUnit:
    return MergedZoneUnit.empty().updated(units(compose(inputs(claim))))[0]


def decide(programmed: ConditionResult) -> set[str]:
    """Return the conclusions that the controllers and the CLI draw from a provider's result."""
    status = report(programmed)
    (result,) = status.record_sets
    place = MergedZoneUnit.empty().updated([replace(UNIT, status=status)])[0]
    claim = project(CLAIM, result)
    manifest = {"status": claim.status.dump()}

    backlog = Backlog()
    backlog.update(zone(), place_of(record_set("www")), MergedZoneUnit.empty())
    backlog.update(zone(), place_of(CLAIM), place)

    competitor = record_set("rival", namespace="blog")
    refused_items = RefusedItems(ZONE.namespace, place, MergedZoneUnit.empty(), lambda _: claim, ())

    desired: Any = SimpleNamespace(spec=claim.spec, existing=claim, up_to_date=True, programmed=False)
    no_zone: Any = SimpleNamespace(zone_for=lambda _: None, context=None)
    hostname = _record_set_state(desired, cast("Any", SimpleNamespace(zone=None)), (), no_zone)

    conclusions = {
        "only progress": adds_only_progress(CLAIM, claim.status),
        "move fails": find_failure(result) is not None,
        "move has copied it": backlog.record_sets == 0,
        "name is contested": is_in_conflict(place, ITEM),
        "move awaits tracking": is_blocked_by_tracking(place, ITEM),
        "delegation fails": bool(_find_failure(claim)),
        "gives way": bool(refused_items.select_outranked(competitor, build_item(competitor), [ITEM.key])),
        "request is refused": Plan(cast("Any", None), NO_RECORDS, blocked=programmed).is_rejected,
        "hostname is frozen": hostname.state is HostnameState.FROZEN,
        "hostname names tracking": hostname.message == f"{TRACKING_BLOCKED}.",
        "hostname needs a release": "release" in (hostname.fix or ""),
        "special advice": find_action(manifest, programmed.reason) != load_runbook()[programmed.reason][1],
    }
    assert find_cause(manifest, programmed.reason) is programmed.cause
    return {name for name, holds in conclusions.items() if holds}


FAILURE = {"move fails", "delegation fails"}
TRACKING = {*FAILURE, "move awaits tracking", "hostname names tracking", "special advice"}
CONFLICT = {*FAILURE, "name is contested", "gives way", "request is refused"}


@pytest.mark.parametrize(
    ("programmed", "with_cause", "without_cause"),
    [
        (DEFERRED, {"only progress"}, FAILURE),
        (SUBMITTED, {"only progress", "move has copied it"}, {"only progress"}),
        (SHARED, CONFLICT - {"name is contested"} | {"hostname is frozen", "special advice"}, CONFLICT),
        (AMBIGUOUS, {*TRACKING, "name is contested"}, CONFLICT),
        (OTHER_OWNERS, {*CONFLICT, "hostname needs a release"}, CONFLICT),
        (AT_QUOTA, TRACKING, {*FAILURE, "request is refused"}),
    ],
    ids=["queued", "submitted", "shared", "ambiguous", "other owner", "quota"],
)
def test_rewording_changes_no_decision(
    programmed: ConditionResult, with_cause: set[str], without_cause: set[str]
) -> None:
    assert decide(programmed) == with_cause
    assert decide(replace(programmed, message="A provider's own words.")) == with_cause
    assert decide(replace(programmed, cause=None)) == without_cause


def test_entry_is_rewritten_if_only_its_cause_changes() -> None:
    queued = report(DEFERRED)

    assert report(DEFERRED, queued) == queued
    assert report(replace(DEFERRED, cause=None), queued).record_sets[0].cause is None


EDITED = record_set("www", metadata={"generation": 3}, ttl=60)
REJECTED = condition_false(Reason.RECORD_SET_CONFLICT, "Another RecordSet has the name.")


@pytest.mark.parametrize(
    ("next_step", "cause"),
    [
        (lambda claim, result: project(claim, result, is_held=True), Cause.SHARED),
        (lambda claim, _: project(claim, None, is_held=True, acceptance=REJECTED), Cause.SHARED),
        (lambda claim, _: project(claim, None, REJECTED, item=None), Cause.SHARED),
        (lambda claim, _: project(claim, report(PROGRAMMED).record_sets[0]), None),
        (lambda claim, result: project(replace(EDITED, status=claim.status), result), None),
    ],
    ids=["held", "held without a result", "gave way", "programmed", "edited"],
)
def test_cause_stays_exactly_as_long_as_its_condition(
    next_step: Callable[[RecordSet, UnitRecordSetStatus], RecordSet], cause: Cause | None
) -> None:
    (result,) = report(SHARED).record_sets

    assert next_step(project(CLAIM, result), result).status.cause is cause


def test_cause_goes_with_a_reason_that_admission_rejects() -> None:
    status = project(CLAIM, report(AT_QUOTA).record_sets[0]).status

    assert strip_provider_status(status, cast("Any", RECORD_SET_REASONS), "no", ()).dump()["cause"] == "TrackingBlocked"
    assert "cause" not in strip_provider_status(status, {}, "no", ()).dump()
