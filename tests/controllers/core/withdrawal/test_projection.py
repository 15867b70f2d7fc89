"""Tests that only current provider results reach RecordWithdrawal status."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

import pytest

from controllers.api.condition import find_condition
from controllers.api.record_withdrawal import RecordWithdrawal, RecordWithdrawalStatus
from controllers.api.zone_unit import ZoneUnit, ZoneUnitSpec
from controllers.core.withdrawal.inventory import ACCEPTED, WithdrawalInventory
from controllers.core.withdrawal.projection import (
    NO_OBSERVATION_MESSAGE,
    ProjectionInputs,
    changed_withdrawals,
    project_withdrawal,
)
from controllers.core.zoneunit.compose import compose
from tests.controllers.core import build
from tests.controllers.core.withdrawal.build import inputs, observed, waiver, withdrawal

OVERRIDE = (
    ("Withdrawn", "False", "StillPublished"),
    ("Ready", "True", "OperatorAuthorizedRelease"),
    ("OverrideAccepted", "True", "OperatorAuthorizedRelease"),
)


def conditions_by_type(status: RecordWithdrawalStatus) -> dict[str, tuple[str, str, str]]:
    return {each.type: (each.status.value, each.reason, each.message) for each in status.conditions}


BLOCKED = {
    "Accepted": ("True", "Accepted", ""),
    "Withdrawn": ("Unknown", "DNSProbeFailed", NO_OBSERVATION_MESSAGE),
    "Ready": ("False", "DNSProbeFailed", NO_OBSERVATION_MESSAGE),
}


def composed(claim: RecordWithdrawal, *, waived: bool = False) -> ZoneUnitSpec:
    composition = compose(inputs(claim, waivers=[waiver(claim)] if waived else []))
    assert composition.parts is not None
    return composition.parts[0]


def projection_inputs(
    claim: RecordWithdrawal, spec: ZoneUnitSpec, unit: ZoneUnit | None, **more: Any
) -> ProjectionInputs:
    return replace(ProjectionInputs(claim, spec.withdrawals[0], unit, build.zone_class()), **more)


def test_current_result_is_copied_without_internal_state() -> None:
    claim = withdrawal()
    spec = composed(claim)
    status = project_withdrawal(projection_inputs(claim, spec, observed(spec)), ACCEPTED, build.NOW)
    assert conditions_by_type(status) == {
        "Accepted": ("True", "Accepted", ""),
        "Withdrawn": ("True", "Verified", "Seen."),
        "Ready": ("True", "Withdrawn", "Seen."),
    }
    assert status.provider is not None
    assert status.provider.dump() == {"data": {"serial": 7}}
    assert status.observed_generation == 1


def test_override_is_copied_when_the_waiver_matches() -> None:
    claim = withdrawal()
    spec = composed(claim, waived=True)
    status = project_withdrawal(projection_inputs(claim, spec, observed(spec, *OVERRIDE)), ACCEPTED, build.NOW)
    assert conditions_by_type(status)["Ready"] == ("True", "OperatorAuthorizedRelease", "Seen.")
    assert conditions_by_type(status)["OverrideAccepted"] == ("True", "OperatorAuthorizedRelease", "Seen.")


def _other_class(uid: str, generation: int) -> Callable[[ZoneUnitSpec], dict[str, Any]]:
    return lambda spec: {"unit": observed(spec, zoneClass={"uid": uid, "generation": generation})}


def _old_condition(kind: str) -> Callable[[ZoneUnitSpec], dict[str, Any]]:
    def make(spec: ZoneUnitSpec) -> dict[str, Any]:
        conditions = [
            build.condition(each, "True", reason, generation=0 if each == kind else 1)
            for each, reason in (("Withdrawn", "Verified"), ("Ready", "Withdrawn"))
        ]
        return {"unit": observed(spec, conditions=conditions)}

    return make


def _without(kind: str) -> Callable[[ZoneUnitSpec], dict[str, Any]]:
    def make(spec: ZoneUnitSpec) -> dict[str, Any]:
        reported = {"Withdrawn": ("Withdrawn", "True", "Verified"), "Ready": ("Ready", "True", "Withdrawn")}
        del reported[kind]
        return {"unit": observed(spec, *reported.values())}

    return make


def _changed_item(**change: Any) -> Callable[[ZoneUnitSpec], dict[str, Any]]:
    """Make the desired item differ from the one that the provider observed."""
    return lambda spec: {"item": spec.withdrawals[0].model_copy(update=change)}


MISMATCHES: dict[str, Callable[[ZoneUnitSpec], dict[str, Any]]] = {
    "no result": lambda spec: {"unit": build.unit(spec)},
    "no ZoneUnit": lambda spec: {"unit": None},
    "claim UID": lambda spec: {"unit": observed(spec, claimUID="uid-of-the-former-one")},
    "claim generation": lambda spec: {"unit": observed(spec, claimGeneration=2)},
    "claim name": lambda spec: {"unit": observed(spec, claimName="another")},
    "claim namespace": lambda spec: {"unit": observed(spec, claimNamespace="another")},
    "class UID": _other_class("uid-of-the-former-class", 1),
    "class generation": _other_class("uid-team-hosted", 2),
    "no class": lambda spec: {"zone_class": None},
    "unit generation": lambda spec: {"unit": observed(spec, generation=0)},
    "unit deleting": lambda spec: {"unit": observed(spec, metadata=build.deleting())},
    "Withdrawn generation": _old_condition("Withdrawn"),
    "Ready generation": _old_condition("Ready"),
    "no Withdrawn": _without("Withdrawn"),
    "no Ready": _without("Ready"),
    "item gone": lambda spec: {"item": None},
    "item address": _changed_item(address="192.0.2.9"),
    "item name": _changed_item(name="api"),
    "item authorization": _changed_item(allowed=False),
    "item uid": _changed_item(claim_uid="uid-of-a-later-one"),
    "unexpected waiver": lambda spec: {"unit": observed(spec, waiver=_waiver_dump())},
}


def _waiver_dump() -> dict[str, Any]:
    binding = composed(withdrawal(), waived=True).withdrawals[0].waiver
    assert binding is not None
    return binding.dump()


@pytest.mark.parametrize("mismatch", MISMATCHES)
def test_stale_or_mismatched_result_is_ignored(mismatch: str) -> None:
    claim = withdrawal()
    spec = composed(claim)
    status = project_withdrawal(
        projection_inputs(claim, spec, **{"unit": observed(spec), **MISMATCHES[mismatch](spec)}), ACCEPTED, build.NOW
    )
    assert conditions_by_type(status) == BLOCKED
    assert status.provider is None


@pytest.mark.parametrize(
    "difference",
    [
        {"name": "another"},
        {"uid": "uid-of-a-former-waiver"},
        {"namespace": "another"},
        {"specDigest": "sha256:" + "0" * 64},
        {"reservationRef": {"group": "ipam.example.com", "kind": "IPReservation", "name": "edge-1", "uid": "r-2"}},
    ],
    ids=lambda each: next(iter(each)),
)
def test_override_from_another_waiver_is_ignored(difference: dict[str, Any]) -> None:
    claim = withdrawal()
    spec = composed(claim, waived=True)
    unit = observed(spec, *OVERRIDE, waiver={**_waiver_dump(), **difference})
    assert conditions_by_type(project_withdrawal(projection_inputs(claim, spec, unit), ACCEPTED, build.NOW)) == BLOCKED


@pytest.mark.parametrize(
    "override",
    [
        None,
        build.condition("OverrideAccepted", "False", "WaiverMismatch"),
        build.condition("OverrideAccepted", "True", "OperatorAuthorizedRelease", generation=0),
    ],
    ids=["none", "rejected", "stale"],
)
def test_override_requires_a_current_override_accepted_condition(override: dict[str, Any] | None) -> None:
    claim = withdrawal()
    spec = composed(claim, waived=True)
    conditions = [build.condition(*each) for each in OVERRIDE[:2]] + ([override] if override else [])
    unit = observed(spec, conditions=conditions)
    assert conditions_by_type(project_withdrawal(projection_inputs(claim, spec, unit), ACCEPTED, build.NOW)) == BLOCKED


def test_override_is_ignored_after_its_waiver_is_deleted() -> None:
    claim = withdrawal()
    waived, plain = composed(claim, waived=True), composed(claim)
    unit = observed(waived, *OVERRIDE)
    assert conditions_by_type(project_withdrawal(projection_inputs(claim, plain, unit), ACCEPTED, build.NOW)) == BLOCKED


def test_recreated_withdrawal_does_not_inherit_the_result() -> None:
    previous = withdrawal()
    spec = composed(previous)
    later = withdrawal(metadata={"uid": "uid-of-a-later-one"})
    unit = observed(spec)
    item = composed(later).withdrawals[0]
    assert (
        conditions_by_type(
            project_withdrawal(ProjectionInputs(later, item, unit, build.zone_class()), ACCEPTED, build.NOW)
        )
        == BLOCKED
    )


def test_ready_is_cleared_when_the_result_becomes_stale() -> None:
    claim = withdrawal()
    spec = composed(claim)
    good = project_withdrawal(projection_inputs(claim, spec, observed(spec)), ACCEPTED, build.NOW)
    later = replace(claim, status=good)
    status = project_withdrawal(projection_inputs(later, spec, observed(spec, generation=0)), ACCEPTED, build.NOW)
    assert conditions_by_type(status) == BLOCKED
    ready = find_condition(status.conditions, "Ready")
    assert ready is not None
    assert ready.last_transition_time == build.NOW


def test_override_without_a_waiver_is_ignored() -> None:
    claim = withdrawal()
    spec = composed(claim)
    status = project_withdrawal(projection_inputs(claim, spec, observed(spec, *OVERRIDE)), ACCEPTED, build.NOW)
    assert conditions_by_type(status) == BLOCKED


def test_result_without_provider_data_is_copied() -> None:
    claim = withdrawal()
    spec = composed(claim)
    status = project_withdrawal(projection_inputs(claim, spec, observed(spec, provider=None)), ACCEPTED, build.NOW)
    assert conditions_by_type(status)["Ready"] == ("True", "Withdrawn", "Seen.")
    assert status.provider is None


def test_transition_times_are_kept_and_obsolete_conditions_removed() -> None:
    kinds = (
        ("Accepted", "True"),
        ("Withdrawn", "True"),
        ("Ready", "True"),
        ("OverrideAccepted", "True"),
        ("Old", "True"),
    )
    before = [
        {**build.condition(kind, status, "Before", "Before."), "lastTransitionTime": "2020-01-01T00:00:00Z"}
        for kind, status in kinds
    ]
    claim = withdrawal(status={"conditions": before})
    spec = composed(claim)
    status = project_withdrawal(projection_inputs(claim, spec, observed(spec)), ACCEPTED, build.NOW)
    assert {each.type: each.last_transition_time for each in status.conditions} == dict.fromkeys(
        ("Accepted", "Withdrawn", "Ready"), "2020-01-01T00:00:00Z"
    )


def test_stale_override_accepted_condition_is_dropped() -> None:
    claim = withdrawal()
    spec = composed(claim, waived=True)
    unit = observed(spec, ("Withdrawn", "True", "Verified"), ("Ready", "True", "Withdrawn"), OVERRIDE[2])
    (result,) = unit.status.withdrawals
    old = [
        each.model_copy(update={"observed_generation": 0}) if each.type == "OverrideAccepted" else each
        for each in result.conditions
    ]
    reported = result.model_copy(update={"conditions": tuple(old)})
    unit = replace(unit, status=unit.status.model_copy(update={"withdrawals": (reported,)}))
    status = project_withdrawal(projection_inputs(claim, spec, unit), ACCEPTED, build.NOW)
    assert conditions_by_type(status).keys() == {"Accepted", "Withdrawn", "Ready"}


def test_result_is_copied_when_the_zone_has_several_withdrawals() -> None:
    claim, other = withdrawal(), withdrawal("other", "other")
    composition = compose(inputs(claim, other))
    assert composition.parts is not None
    spec = composition.parts[0]
    status = project_withdrawal(projection_inputs(claim, spec, observed(spec)), ACCEPTED, build.NOW)
    assert conditions_by_type(status)["Ready"] == ("True", "Withdrawn", "Seen.")


def changed(
    claim: RecordWithdrawal, *units: ZoneUnit, undecided: RecordWithdrawal | None = None
) -> list[tuple[str, bool]]:
    """Return (name, provisional) for each pending status write. `undecided` is omitted from the inventory."""
    found = inputs(claim, units=units)
    inventory = compose(found).inventory
    if undecided is not None:
        found = replace(found, withdrawals=replace(found.withdrawals, claims=(undecided, claim)))
    return [
        (each.meta.name, projected.provisional) for each, projected in changed_withdrawals(found, inventory, build.NOW)
    ]


def with_status(claim: RecordWithdrawal, status: RecordWithdrawalStatus) -> RecordWithdrawal:
    return replace(claim, status=status)


def test_new_verdict_is_delayed_only_when_unknown_and_not_ready() -> None:
    claim = withdrawal()
    spec = composed(claim)
    assert changed(claim) == [("old-ip", True)]
    proven = observed(spec)
    assert changed(claim, proven) == [("old-ip", False)]
    free = with_status(claim, project_withdrawal(projection_inputs(claim, spec, proven), ACCEPTED, build.NOW))
    assert changed(free, proven) == []
    assert changed(
        free, observed(spec, ("Withdrawn", "Unknown", "DNSProbeFailed"), ("Ready", "False", "DNSProbeFailed"))
    ) == [("old-ip", False)], "a stale Ready=True must be cleared at once"
    reported = observed(spec, ("Withdrawn", "False", "StillPublished"), ("Ready", "False", "NotWithdrawn"))
    assert changed(claim, reported) == [("old-ip", False)]


def test_withdrawal_missing_from_the_inventory_is_skipped() -> None:
    assert changed(withdrawal("b"), undecided=withdrawal("a")) == [("b", True)]


def test_results_are_read_from_part_0_regardless_of_order() -> None:
    claim = withdrawal()
    spec = composed(claim)
    main = observed(spec.model_copy(update={"parts": (1,)}))
    further = build.unit(spec.model_copy(update={"part": 1, "parts": (), "withdrawals": ()}))
    for units in ((main, further), (further, main)):
        assert changed(claim, *units) == [("old-ip", False)]


STILL_PUBLISHED = (("Withdrawn", "False", "StillPublished"), ("Ready", "False", "NotWithdrawn"))
VERIFIED = (("Withdrawn", "True", "Verified"), ("Ready", "True", "Withdrawn"))


@pytest.mark.parametrize(("verdict", "opposite"), [(STILL_PUBLISHED, VERIFIED), (VERIFIED, STILL_PUBLISHED)])
def test_new_evidence_for_the_same_verdict_can_wait(verdict: Any, opposite: Any) -> None:
    claim = withdrawal()
    spec = composed(claim)
    status = project_withdrawal(projection_inputs(claim, spec, observed(spec, *verdict)), ACCEPTED, build.NOW)
    renewed = observed(spec, *verdict, provider={"data": {"serial": 8}})
    assert changed(with_status(claim, status), renewed) == [("old-ip", True)]
    assert changed(with_status(claim, status), observed(spec, *opposite)) == [("old-ip", False)]


UNOBSERVED: dict[str, dict[str, Any]] = {
    "other withdrawals": {},
    "edited record": {"item": {"observed_generation": 2}},
    "new record": {"item": {"record_set_name": "new"}},
    "deleted record": {"item": {"deletion_requested": True}},
    "revoked grant": {"item": {"allowed": False}},
    "zone settings": {"zone": {"observed_generation": 2}},
    "no zone result": {"status": {"zone": None}},
    "no result": {"status": {"withdrawals": ()}},
    "deleted unit": {"metadata": build.deleting()},
    "published again": {"verdict": STILL_PUBLISHED},
    "former claim": {"result": {"claimUID": "former"}},
    "rejected claim": {"withdrawal": {"allowed": False}},
}


@pytest.mark.parametrize("cause", UNOBSERVED)
def test_ready_is_cleared_at_once_unless_only_other_withdrawals_are_unobserved(cause: str) -> None:
    change, claim = UNOBSERVED[cause], withdrawal()
    with_record = compose(replace(inputs(claim), record_sets=(build.record_set("api", "api"),)))
    [stored] = build.units(with_record, metadata=change.get("metadata"))
    spec = stored.spec
    ready = with_status(claim, project_withdrawal(projection_inputs(claim, spec, observed(spec)), ACCEPTED, build.NOW))

    results = observed(spec, *change.get("verdict", VERIFIED), **change.get("result", {})).status.withdrawals
    status = {"observed_generation": 0, "withdrawals": results, **change.get("status", {})}
    item = spec.withdrawals[0].model_copy(update=change.get("withdrawal"))
    edits = {
        "zone": spec.zone.model_copy(update=change.get("zone")),
        "record_sets": (spec.record_sets[0].model_copy(update=change.get("item")),),
        "withdrawals": (item,),
    }
    unit = replace(stored, spec=spec.model_copy(update=edits), status=stored.status.model_copy(update=status))
    inventory = WithdrawalInventory({claim.key: ACCEPTED}, (item,))
    [(_, projected)] = changed_withdrawals(inputs(ready, units=[unit]), inventory, build.NOW)
    assert isinstance(projected.status, RecordWithdrawalStatus)
    assert conditions_by_type(projected.status) == BLOCKED
    assert projected.provisional == (cause == "other withdrawals")
