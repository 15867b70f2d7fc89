"""Tests for copying provider results to Zone and RecordSet status."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.condition import (
    ACCEPTED,
    RECORD_SET_REASONS,
    Condition,
    ConditionResult,
    ConditionStatus,
    Reason,
    changed_conditions,
    condition_false,
    find_condition,
)
from controllers.api.record_set import RecordSetStatus
from controllers.api.zone import ZoneStatus
from controllers.api.zone_unit import UnitRecordSet, UnitRecordSetStatus
from controllers.core.state.parts import build_item
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.guard import BLOCKED_BY_GUARD
from controllers.core.zoneunit.projection import (
    project_record_set,
    project_zone,
    strip_provider_status,
)
from lib.kube.objects import ObjectKey
from tests.controllers.core.build import EARLIER, NOW, ZONE, condition, deleting, inputs, record_set, units, zone

TRUE, FALSE, UNKNOWN = ConditionStatus.TRUE, ConditionStatus.FALSE, ConditionStatus.UNKNOWN


def result(item: UnitRecordSet, *conditions: dict[str, Any], **more: Any) -> UnitRecordSetStatus:
    return UnitRecordSetStatus.model_validate(
        {
            "recordSetNamespace": item.record_set_namespace,
            "recordSetName": item.record_set_name,
            "observedGeneration": item.observed_generation,
            "conditions": list(conditions),
            **more,
        }
    )


def condition_of(status: RecordSetStatus | ZoneStatus, kind: str) -> tuple[ConditionStatus, str, str] | None:
    found = find_condition(status.conditions, kind)
    return None if found is None else (found.status, found.reason, found.message)


def project(claim: Any, acceptance: ConditionResult, item: Any, of: Any) -> RecordSetStatus:
    status = project_record_set(claim, ZONE, acceptance, item, of, NOW).status
    assert isinstance(status, RecordSetStatus)
    return status


def test_provider_conditions_and_data_are_copied_unchanged() -> None:
    claim = record_set("www")
    item = build_item(claim)
    of = result(
        item,
        condition("Accepted", "True", "Accepted", ""),
        condition("Programmed", "False", "ProviderConflict", "Owned by another cluster."),
        provider={"data": {"id": 1}, "state": {"secret": 2}},
    )
    status = project(claim, ACCEPTED, item, of)
    assert condition_of(status, "Accepted") == (TRUE, "Accepted", "")
    assert condition_of(status, "Programmed") == (FALSE, "ProviderConflict", "Owned by another cluster.")
    assert status.provider is not None
    assert status.provider.dump() == {"data": {"id": 1}}
    assert status.zone is not None
    assert status.zone.dump() == {"ref": {"namespace": "team", "name": "example"}}


def test_result_for_an_older_item_is_ignored() -> None:
    claim = record_set("www", metadata={"generation": 2})
    item = build_item(claim)
    old = result(item, condition("Programmed", "True", "Programmed"), observedGeneration=1)
    projected = project_record_set(claim, ZONE, ACCEPTED, item, old, NOW)
    assert projected.provisional
    assert isinstance(projected.status, RecordSetStatus)
    assert condition_of(projected.status, "Programmed") == (UNKNOWN, "Reconciling", "Waiting for the provider.")


def test_result_is_ignored_when_the_record_set_is_newer_than_its_item() -> None:
    item = build_item(record_set("www"))
    claim = record_set("www", metadata={"generation": 2})
    of = result(item, condition("Accepted", "True", "Accepted"), condition("Programmed", "True", "Programmed"))
    status = project(claim, ACCEPTED, item, of)
    assert condition_of(status, "Programmed") == (UNKNOWN, "Reconciling", "Waiting for the provider.")


def test_rejected_new_record_set_has_no_programmed_condition() -> None:
    status = project(record_set("www"), condition_false(Reason.RECORD_SET_CONFLICT, "Taken."), None, None)
    assert condition_of(status, "Accepted") == (FALSE, "RecordSetConflict", "Taken.")
    assert condition_of(status, "Programmed") is None


def test_rejected_existing_record_set_keeps_its_programmed_condition() -> None:
    claim = record_set("www")
    item = build_item(claim)
    of = result(item, condition("Accepted", "True", "Accepted"), condition("Programmed", "True", "Programmed"))
    status = project(claim, condition_false(Reason.NOT_ALLOWED_BY_ZONE, "No."), item, of)
    assert condition_of(status, "Accepted") == (FALSE, "NotAllowedByZone", "No.")
    assert condition_of(status, "Programmed") == (TRUE, "Programmed", "")


def test_transition_time_is_kept_when_only_the_reason_changes() -> None:
    claim = record_set("www")
    item = build_item(claim)
    first = project(claim, ACCEPTED, item, result(item, condition("Programmed", "False", "ProviderUnavailable")))
    before = find_condition(first.conditions, "Programmed")
    assert before is not None
    guarded = parse_with(first)
    again = project(guarded, ACCEPTED, item, result(item, condition("Programmed", "False", "ProviderConflict")))
    after = find_condition(again.conditions, "Programmed")
    assert after is not None
    assert after.last_transition_time == before.last_transition_time
    assert [each.reason for each in changed_conditions(first.conditions, again.conditions)] == ["ProviderConflict"]


def parse_with(status: RecordSetStatus) -> Any:
    claim = record_set("www")
    return type(claim)(claim.meta, claim.spec, status)


def test_zone_status_gets_name_servers_and_conditions() -> None:
    composed = compose(inputs(record_set("www")))
    status = project_zone(zone(), composed.zone_result, units(composed), (), NOW).status
    assert isinstance(status, ZoneStatus)
    assert condition_of(status, "Programmed") == (TRUE, "Programmed", "")
    assert status.name_servers == ("ns1.example.com",)


def test_result_for_an_older_zone_generation_is_ignored() -> None:
    """Cover both a stale ZoneUnit spec and stale provider conditions."""
    composed = compose(inputs())
    (unit,) = units(composed)
    newer = replace(
        unit,
        spec=unit.spec.model_copy(update={"zone": unit.spec.zone.model_copy(update={"observed_generation": 2})}),
    )
    for stored in (unit, newer):
        status = project_zone(zone({"generation": 2}), ACCEPTED, [stored], (), NOW).status
        assert isinstance(status, ZoneStatus)
        assert condition_of(status, "Accepted") == (UNKNOWN, "Reconciling", "Waiting for the provider.")
        assert condition_of(status, "Programmed") == (UNKNOWN, "Reconciling", "Waiting for the provider.")
        assert status.name_servers == ()


def test_rejected_zone_update_reports_the_stored_generation() -> None:
    composed = compose(inputs())
    denied = condition_false(Reason.NOT_ALLOWED_BY_ZONE_CLASS, "No.")
    for generation, reported in (
        (1, (TRUE, "Programmed", "")),
        (
            2,
            (
                UNKNOWN,
                "Reconciling",
                "The ZoneUnit still has generation 1 of the Zone; see the Accepted condition.",
            ),
        ),
    ):
        status = project_zone(zone({"generation": generation}), denied, units(composed), (), NOW).status
        assert isinstance(status, ZoneStatus)
        assert condition_of(status, "Programmed") == reported


def test_stale_result_does_not_overwrite_provider_data() -> None:
    claim = record_set("www", metadata={"generation": 2})
    known = parse_with(RecordSetStatus.model_validate({"provider": {"data": {"id": "known"}}}))
    edited = replace(known, meta=claim.meta)
    old = result(build_item(claim), observedGeneration=1, provider={"data": {"id": "former"}})
    status = project(edited, ACCEPTED, build_item(claim), old)
    assert status.provider is not None
    assert status.provider.data == {"id": "known"}


def test_terminating_zone_lists_remaining_record_sets() -> None:
    composed = compose(inputs(record_set("www")))
    remaining = [ObjectKey("team", f"r{number}") for number in range(7)]
    status = project_zone(zone(deleting()), None, units(composed), remaining, NOW).status
    message = find_condition(status.conditions, "Programmed")
    assert message is not None
    assert message.message == (
        "Waiting for 7 RecordSets to be deleted: team/r0, team/r1, team/r2, team/r3, team/r4 and 2 more."
    )


@pytest.mark.parametrize(
    ("stored", "reason"),
    [
        ({"generation": 1, **deleting()}, "ProviderConflict"),
        ({"generation": 2, **deleting()}, "ProviderChangePending"),
        ({"generation": 1}, "ProviderChangePending"),
    ],
    ids=["deletion observed", "deletion not observed", "ZoneUnit not terminating"],
)
def test_terminating_zone_reports_only_current_cleanup_errors(stored: dict[str, Any], reason: str) -> None:
    composed = compose(inputs())
    (before,) = units(composed, metadata=stored)
    conflict = Condition.model_validate(
        condition("Programmed", "False", "ProviderConflict", "Others have records there.")
    )
    assert before.status.zone is not None
    reported = before.status.zone.model_copy(update={"conditions": (conflict,)})
    unit = replace(before, status=before.status.model_copy(update={"zone": reported}))
    status = project_zone(zone({"generation": 2, **deleting()}), None, [unit], (), NOW).status
    found = find_condition(status.conditions, "Programmed")
    assert found is not None
    assert (found.reason, found.observed_generation) == (reason, 2)


@pytest.mark.parametrize("guarded", [False, True])
def test_unaccepted_recreated_record_set_does_not_inherit_programmed(guarded: bool) -> None:
    previous = build_item(record_set("www"))
    of = result(previous, condition("Accepted", "True", "Accepted"), condition("Programmed", "True", "Programmed"))
    again = record_set("www", metadata={"uid": "another"}, ttl=77)
    acceptance = BLOCKED_BY_GUARD if guarded else condition_false(Reason.NOT_ALLOWED_BY_ZONE, "No.")
    status = project_record_set(again, ZONE, acceptance, previous, of, NOW, is_held=guarded).status
    expected_text = (
        "The ZoneUnit still has the records of a previous RecordSet with this name; see the Accepted condition."
    )
    found = find_condition(status.conditions, "Programmed")
    assert found is not None
    assert (found.status, found.reason, found.message) == (UNKNOWN, "Reconciling", expected_text)


@pytest.mark.parametrize("was_programmed", [False, True])
@pytest.mark.parametrize("payload", ["options", "adoption"])
def test_rejected_record_set_with_payloads_is_programmed_only_if_it_already_was(
    payload: str, was_programmed: bool
) -> None:
    """It may have been recreated with other payloads, which cannot be compared across versions."""
    previous = build_item(record_set("www"), {payload: {"proxied": False}})
    programmed = condition("Programmed", "True", "Programmed")
    of = result(previous, condition("Accepted", "True", "Accepted"), programmed)
    again = record_set("www")
    again = replace(again, spec=again.spec.model_copy(update={payload: {"proxied": True}}))
    if was_programmed:
        again = replace(again, status=RecordSetStatus.model_validate({"conditions": [programmed]}))
    denied = condition_false(Reason.NOT_ALLOWED_BY_ZONE, "No.")
    reported = condition_of(project(again, denied, previous, of), "Programmed")
    assert reported == (
        (TRUE, "Programmed", "") if was_programmed else (UNKNOWN, "Reconciling", "Waiting for the provider.")
    )
    assert condition_of(project(again, ACCEPTED, previous, of), "Programmed") == (TRUE, "Programmed", "")


def test_recreated_record_set_does_not_inherit_programmed_on_a_later_reconcile() -> None:
    previous = build_item(record_set("www"), {"options": {"proxied": False}})
    of = result(previous, condition("Accepted", "True", "Accepted"), condition("Programmed", "True", "Programmed"))
    again = record_set("www")
    again = replace(again, spec=again.spec.model_copy(update={"options": {"proxied": True}}))
    denied = condition_false(Reason.NOT_ALLOWED_BY_ZONE, "No.")
    for _ in range(2):
        again = replace(again, status=project(again, denied, previous, of))
        assert condition_of(again.status, "Programmed") == (UNKNOWN, "Reconciling", "Waiting for the provider.")


def test_rejected_record_set_update_reports_the_stored_generation() -> None:
    previous = build_item(record_set("www"))
    edited = record_set("www", metadata={"generation": 2})
    of = result(previous, condition("Accepted", "True", "Accepted"), condition("Programmed", "True", "Programmed"))
    denied = condition_false(Reason.NOT_ALLOWED_BY_ZONE, "No.")
    status = project(edited, denied, previous, of)
    expected_text = "The ZoneUnit still has generation 1 of the RecordSet; see the Accepted condition."
    assert condition_of(status, "Programmed") == (UNKNOWN, "Reconciling", expected_text)
    assert condition_of(project(edited, ACCEPTED, previous, of), "Programmed") == (
        UNKNOWN,
        "Reconciling",
        "Waiting for the provider.",
    )
    assert condition_of(project(record_set("www"), denied, previous, of), "Programmed") == (TRUE, "Programmed", "")


PUBLISHED = condition("Programmed", "True", "Programmed")
REJECTED = condition_false(Reason.NOT_ALLOWED_BY_ZONE, "No grant.")


def test_accepted_record_set_without_an_item_waits_for_the_provider() -> None:
    status = project(record_set("www"), ACCEPTED, None, None)
    assert condition_of(status, "Programmed") == (UNKNOWN, "Reconciling", "Waiting for the provider.")


@pytest.mark.parametrize(
    ("is_terminating", "is_requested", "expected"), [(True, True, UNKNOWN), (True, False, TRUE), (False, True, TRUE)]
)
def test_programmed_is_hidden_only_while_the_records_are_being_deleted(
    is_terminating: bool, is_requested: bool, expected: ConditionStatus
) -> None:
    claim = record_set("www", metadata=deleting() if is_terminating else {})
    item = build_item(claim).model_copy(update={"deletion_requested": is_requested})
    programmed = condition_of(project(claim, ACCEPTED, item, result(item, PUBLISHED)), "Programmed")
    assert programmed is not None
    assert programmed[0] is expected


def test_terminating_record_set_of_a_rejected_zone_waits_for_the_provider() -> None:
    status = project(record_set("www", metadata=deleting(generation=2)), REJECTED, build_item(record_set("www")), None)
    assert condition_of(status, "Programmed") == (UNKNOWN, "Reconciling", "Waiting for the provider.")


@pytest.mark.parametrize(("reported", "is_warned"), [("True", True), ("False", False)])
def test_hidden_warning_does_not_replace_a_provider_error(reported: str, is_warned: bool) -> None:
    claim = record_set("www")
    item = build_item(claim)
    of = result(item, condition("Programmed", reported, "Reason"))
    status = project_record_set(claim, ZONE, ACCEPTED, item, of, NOW, hidden_by=item).status
    assert any("hidden" in each.message for each in status.conditions) is is_warned


@pytest.mark.parametrize(("generation", "expected"), [(2, TRUE), (1, UNKNOWN)])
def test_rejected_record_set_with_options_keeps_only_a_result_of_its_generation(
    generation: int, expected: ConditionStatus
) -> None:
    claim = record_set("www", metadata={"generation": 2}, options={"mode": "raw"})
    before = RecordSetStatus.model_validate({"conditions": [PUBLISHED | {"observedGeneration": generation}]})
    item = build_item(claim)
    status = project(replace(claim, status=before), REJECTED, item, result(item, PUBLISHED))
    assert find_condition(status.conditions, "Programmed").status is expected  # type: ignore[union-attr]


@pytest.mark.parametrize(("previous", "since"), [("Unknown", EARLIER), ("True", NOW)])
def test_fallback_condition_keeps_its_transition_time_only_if_it_was_unknown(previous: str, since: str) -> None:
    rejected = condition("Programmed", "False", "QuotaIsUsedUp") | {"lastTransitionTime": NOW}
    before = [Condition.model_validate(condition("Programmed", previous, "Reason"))]
    status = RecordSetStatus.model_validate({"conditions": [rejected]})
    assert strip_provider_status(status, RECORD_SET_REASONS, "no", before).conditions[0].last_transition_time == since


def test_terminating_zone_does_not_report_the_provider_as_programmed() -> None:
    stored = units(compose(inputs()), metadata=deleting())
    status = project_zone(zone(deleting()), None, stored, (), NOW).status
    assert isinstance(status, ZoneStatus)
    assert condition_of(status, "Programmed") == (
        FALSE,
        "ProviderChangePending",
        "Waiting for the provider to clean up.",
    )


def test_zone_keeps_its_name_servers_while_the_result_is_stale() -> None:
    edited = replace(zone({"generation": 2}), status=ZoneStatus(name_servers=("ns.before.test",)))
    status = project_zone(edited, ACCEPTED, units(compose(inputs())), (), NOW).status
    assert status.dump()["nameServers"] == ["ns.before.test"]
    assert condition_of(ZoneStatus.model_validate(status.dump()), "Programmed") == (
        UNKNOWN,
        "Reconciling",
        "Waiting for the provider.",
    )


@pytest.mark.parametrize(
    ("reported", "expected"),
    [
        (condition("Accepted", "True", "Accepted"), (TRUE, "Accepted", "")),
        (condition("Accepted", "False", "DeniedByPolicy", "No."), (FALSE, "DeniedByPolicy", "No.")),
    ],
)
def test_warning_does_not_hide_why_the_provider_rejects_a_record_set(
    reported: dict[str, Any], expected: tuple[ConditionStatus, str, str]
) -> None:
    claim = record_set("www")
    item = build_item(claim)
    status = project(claim, replace(ACCEPTED, message="A warning."), item, result(item, reported))
    assert condition_of(status, "Accepted") == expected
    assert condition_of(status, "Warning") == (TRUE, "SharedHostname", "A warning.")


@pytest.mark.parametrize("message", ["", "From the provider."])
def test_warnings_leave_the_messages_of_the_provider_unchanged(message: str) -> None:
    claim = record_set("www")
    item = build_item(claim)
    of = result(item, *(condition(kind, "True", kind, message) for kind in ("Accepted", "Programmed")))
    warned = project_record_set(claim, ZONE, replace(ACCEPTED, message="Shared."), item, of, NOW, hidden_by=item).status
    assert [(each.type, each.message) for each in warned.conditions[:2]] == [
        ("Accepted", message),
        ("Programmed", message),
    ]
    assert [(each.reason, each.message.endswith("Shared.")) for each in warned.conditions[2:]] == [
        ("HiddenByDelegation", True)
    ]

    assert isinstance(warned, RecordSetStatus)
    cleared = project_record_set(replace(claim, status=warned), ZONE, ACCEPTED, item, of, NOW).status
    assert [each.type for each in cleared.conditions] == ["Accepted", "Programmed"]
