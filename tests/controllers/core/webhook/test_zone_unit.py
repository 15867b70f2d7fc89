"""Tests for admission of ZoneUnit specs, statuses and deletions."""

from typing import Any

import pytest

from controllers.core.providercontract.contract import provider_not_found
from controllers.core.webhook.zone_unit import validate_zone_unit, validate_zone_unit_delete, validate_zone_unit_status
from tests.controllers.core.webhook.build import ABSENT, STORAGE, condition, error_summary, with_changes, zone_unit

ITEM = "spec.recordSets.0"
AT = "spec.recordSets[0]"


def validate(changes: dict[str, Any]) -> set[tuple[str, str]]:
    return error_summary(validate_zone_unit(zone_unit(changes), None, STORAGE))


def test_valid_zone_unit_is_allowed() -> None:
    assert validate({}) == set()


INVALID_CASES: list[tuple[str, dict[str, Any], set[tuple[str, str]]]] = [
    ("provider", {"spec.provider": ABSENT}, {("spec.provider", "REQUIRED")}),
    ("zone", {"spec.zone": ABSENT}, {("spec.zone", "REQUIRED")}),
    ("zone.ref", {"spec.zone.ref": ABSENT}, {("spec.zone.ref", "REQUIRED")}),
    ("zone.ref.name", {"spec.zone.ref.name": "X"}, {("spec.zone.ref.name", "INVALID"), ("metadata.name", "INVALID")}),
    ("zone.zoneClassRef", {"spec.zone.zoneClassRef.namespace": ""}, {("spec.zone.zoneClassRef.namespace", "REQUIRED")}),
    ("zone.observedGeneration", {"spec.zone.observedGeneration": -1}, {("spec.zone.observedGeneration", "INVALID")}),
    ("zone.domainName", {"spec.zone.domainName": "Example.com"}, {("spec.zone.domainName", "INVALID")}),
    ("zone.adoption", {"spec.zone.adoption": {"zoneID": 1}}, {("spec.zone.adoption.zoneID", "TYPE_INVALID")}),
    ("the name of part 0", {"metadata.name": "other"}, {("metadata.name", "INVALID")}),
    ("the name of part 2", {"spec.part": 2}, {("metadata.name", "INVALID")}),
    ("the zone's namespace", {"metadata.namespace": "other"}, {("metadata.namespace", "INVALID")}),
    ("part", {"spec.part": -1}, {("spec.part", "INVALID"), ("metadata.name", "INVALID")}),
    ("parts", {"spec.parts": [0, 1, 1]}, {("spec.parts[0]", "INVALID"), ("spec.parts[2]", "DUPLICATE")}),
    ("item: key", {f"{ITEM}.recordSetName": ""}, {(f"{AT}.recordSetName", "REQUIRED")}),
    ("item: generation", {f"{ITEM}.observedGeneration": ABSENT}, {(f"{AT}.observedGeneration", "REQUIRED")}),
    ("item: name", {f"{ITEM}.name": "WWW"}, {(f"{AT}.name", "INVALID")}),
    ("item: type", {f"{ITEM}.type": "SOA"}, {(f"{AT}.type", "NOT_SUPPORTED")}),
    ("item: ttl", {f"{ITEM}.ttl": 0}, {(f"{AT}.ttl", "INVALID")}),
    ("item: body", {f"{ITEM}.a.addresses": ["x"]}, {(f"{AT}.a.addresses[0]", "INVALID")}),
    ("item: another body", {f"{ITEM}.txt": {"values": ["x"]}}, {(f"{AT}.txt", "FORBIDDEN")}),
    ("item: options", {f"{ITEM}.options": {"raw": 1}}, {(f"{AT}.options.raw", "TYPE_INVALID")}),
    ("item: adoption", {f"{ITEM}.adoption": {"x": 1}}, {(f"{AT}.adoption.x", "FORBIDDEN")}),
    (
        "duplicate RecordSet",
        {"spec.recordSets": [{**zone_unit()["spec"]["recordSets"][0], "name": n} for n in "ab"]},
        {("spec.recordSets[1]", "DUPLICATE")},
    ),
    (
        "duplicate name and type",
        {"spec.recordSets": [{**zone_unit()["spec"]["recordSets"][0], "recordSetName": n} for n in "ab"]},
        {("spec.recordSets[1]", "DUPLICATE")},
    ),
]


@pytest.mark.parametrize(
    ("changes", "expected"), [row[1:] for row in INVALID_CASES], ids=[row[0] for row in INVALID_CASES]
)
def test_invalid_zone_unit_reports_field_and_reason(changes: dict[str, Any], expected: set[tuple[str, str]]) -> None:
    assert validate(changes) == expected


def test_additional_part_must_not_list_parts() -> None:
    part = {"spec.part": 2, "metadata.name": "example.part-2"}

    assert validate(part) == set()
    assert validate({**part, "spec.parts": [3]}) == {("spec.parts", "FORBIDDEN")}


def test_item_without_ttl_or_body_is_allowed() -> None:
    assert validate({f"{ITEM}.ttl": ABSENT, f"{ITEM}.a": ABSENT, f"{ITEM}.options": {"alias": True}}) == set()


@pytest.mark.parametrize(
    ("name", "other"),
    [
        ("zone.ref", {"namespace": "app", "name": "other"}),
        ("zone.domainName", "other.example"),
        ("zone.place", 2),
        ("provider.name", "other.example"),
        ("part", 3),
    ],
)
def test_zone_provider_and_part_are_immutable(name: str, other: object) -> None:
    found = error_summary(validate_zone_unit(zone_unit({f"spec.{name}": other}), zone_unit(), STORAGE))

    assert (f"spec.{name}", "FORBIDDEN") in found


def test_unchanged_invalid_item_does_not_block_a_new_item() -> None:
    old = zone_unit({f"{ITEM}.a.addresses": ["x"], f"{ITEM}.options": {"gone": 1}})
    item = {**zone_unit()["spec"]["recordSets"][0], "recordSetName": "new", "name": "new"}
    new = with_changes(old, {"spec.recordSets": [*old["spec"]["recordSets"], item]})

    assert validate_zone_unit(new, old, STORAGE) == []


@pytest.mark.parametrize("decision", [{"allowed": False}, {"deletionRequested": True}, {"observedGeneration": 9}])
def test_control_fields_of_an_invalid_item_can_change(decision: dict[str, Any]) -> None:
    old = zone_unit({f"{ITEM}.a.addresses": ["x"]})
    new = with_changes(old, {f"{ITEM}.{name}": value for name, value in decision.items()})

    assert validate_zone_unit(new, old, STORAGE) == []


def test_deletion_request_is_allowed_when_the_provider_is_missing() -> None:
    new = zone_unit({f"{ITEM}.deletionRequested": True})

    assert validate_zone_unit(new, zone_unit(), provider_not_found("edge.example.com")) == []


RESULT = {
    "recordSetNamespace": "app",
    "recordSetName": "www",
    "observedGeneration": 1,
    "conditions": [condition("Programmed", "False", "EdgeQuotaExceeded")],
    "provider": {"data": {"recordID": "r1"}, "state": {"anything": [1]}},
}
STATUS = {
    "observedGeneration": 3,
    "conditions": [condition("Programmed", "False", "ProviderChangeDeferred")],
    "provider": {"state": {"cursor": 1}},
    "zone": {
        "conditions": [condition("Accepted", "True", "Accepted", observedGeneration=99)],
        "nameServers": ["ns1.example.net"],
        "provider": {"data": {"zoneID": "z1"}, "state": {}},
    },
    "recordSets": [RESULT],
}
RESULT_AT = "status.recordSets[0]"


def check_status(changes: dict[str, Any]) -> set[tuple[str, str]]:
    return error_summary(validate_zone_unit_status(zone_unit({"status": STATUS, **changes}), zone_unit(), STORAGE))


def test_valid_zone_unit_status_is_allowed() -> None:
    assert check_status({}) == set()


@pytest.mark.parametrize(
    ("cause", "status", "reason", "error"),
    [
        ("Queued", "False", "ProviderChangeDeferred", None),
        ("Submitted", "Unknown", "ProviderChangePending", None),
        ("Shared", "False", "ProviderConflict", None),
        ("TrackingBlocked", "False", "EdgeQuotaExceeded", None),
        ("TrackingBlocked", "True", "Programmed", "FORBIDDEN"),
        ("Submitted", "False", "ProviderConflict", "FORBIDDEN"),
        ("Busy", "False", "ProviderChangeDeferred", "NOT_SUPPORTED"),
        (["Queued"], "False", "ProviderChangeDeferred", "NOT_SUPPORTED"),
    ],
)
def test_cause_must_fit_the_programmed_condition(cause: Any, status: str, reason: str, error: str | None) -> None:
    result = RESULT | {"cause": cause, "conditions": [condition("Programmed", status, reason)]}

    assert check_status({"status.recordSets": [result]}) == ({(f"{RESULT_AT}.cause", error)} if error else set())


STATUS_CASES: list[tuple[str, dict[str, Any], set[tuple[str, str]]]] = [
    ("generation", {"status.observedGeneration": 4}, {("status.observedGeneration", "INVALID")}),
    (
        "type of the unit's condition",
        {"status.conditions": [condition("Ready", "True", "Ready")]},
        {("status.conditions[0].type", "NOT_SUPPORTED")},
    ),
    (
        "reason of the unit's condition",
        {"status.conditions.0.reason": "Wrong"},
        {("status.conditions[0].reason", "NOT_SUPPORTED")},
    ),
    (
        "zone: reason",
        {"status.zone.conditions.0.reason": "RecordSetConflict"},
        {("status.zone.conditions[0].reason", "NOT_SUPPORTED")},
    ),
    ("zone: name servers", {"status.zone.nameServers": ["A.example"]}, {("status.zone.nameServers[0]", "INVALID")}),
    ("zone: data", {"status.zone.provider.data.zoneID": 1}, {("status.zone.provider.data.zoneID", "TYPE_INVALID")}),
    ("zone: state is an object", {"status.zone.provider.state": []}, {("status.zone.provider.state", "TYPE_INVALID")}),
    (
        "item: reason",
        {"status.recordSets.0.conditions.0.reason": "Wrong"},
        {(f"{RESULT_AT}.conditions[0].reason", "NOT_SUPPORTED")},
    ),
    ("item: data", {"status.recordSets.0.provider.data": {"x": 1}}, {(f"{RESULT_AT}.provider.data.x", "FORBIDDEN")}),
    (
        "item: state is an object",
        {"status.recordSets.0.provider.state": "x"},
        {(f"{RESULT_AT}.provider.state", "TYPE_INVALID")},
    ),
    ("duplicate result", {"status.recordSets": [RESULT, RESULT]}, {("status.recordSets[1]", "DUPLICATE")}),
    ("state is an object", {"status.provider.state": 1}, {("status.provider.state", "TYPE_INVALID")}),
]


@pytest.mark.parametrize(
    ("changes", "expected"), [row[1:] for row in STATUS_CASES], ids=[row[0] for row in STATUS_CASES]
)
def test_invalid_zone_unit_status_reports_field_and_reason(
    changes: dict[str, Any], expected: set[tuple[str, str]]
) -> None:
    assert check_status(changes) == expected


def test_unchanged_invalid_result_does_not_block_a_new_result() -> None:
    old = zone_unit({"status": {**STATUS, "recordSets": [{**RESULT, "provider": {"data": {"old": 1}}}]}})
    result = {**RESULT, "recordSetName": "new"}
    new = with_changes(old, {"status.recordSets": [*old["status"]["recordSets"], result]})

    assert validate_zone_unit_status(new, old, STORAGE) == []


def test_deletion_is_denied_while_the_zone_is_active() -> None:
    denial = validate_zone_unit_delete(zone_unit(), zone_active=True)

    assert denial is not None
    assert "app/example" in denial


@pytest.mark.parametrize(
    ("unit", "is_zone_active"),
    [
        (zone_unit(), False),
        (zone_unit({"spec.part": 2, "spec.recordSets": []}), True),
        (zone_unit({"metadata.deletionTimestamp": "2026-01-01T00:00:00Z"}), True),
    ],
    ids=["zone inactive", "empty additional part", "already terminating"],
)
def test_unused_zone_unit_can_be_deleted(unit: dict[str, Any], is_zone_active: bool) -> None:
    assert validate_zone_unit_delete(unit, is_zone_active) is None


def test_non_empty_part_cannot_be_deleted_while_the_zone_is_active() -> None:
    assert validate_zone_unit_delete(zone_unit({"spec.part": 2}), zone_active=True) is not None


@pytest.mark.parametrize(
    ("part", "finalizers", "names_uid", "is_allowed"),
    [(2, [], True, True), (2, [], False, False), (2, ["example.com/provider"], True, False), (0, [], True, False)],
)
def test_merged_part_can_be_deleted_once_it_has_no_finalizers(
    part: int, finalizers: list[str], names_uid: bool, is_allowed: bool
) -> None:
    unit = zone_unit({"spec.part": part, "metadata.finalizers": finalizers})
    assert (validate_zone_unit_delete(unit, zone_active=True, names_uid=names_uid) is None) is is_allowed
