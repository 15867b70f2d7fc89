"""Tests for status admission of Zones, RecordSets and ZoneClasses."""

from typing import Any

import pytest

from controllers.api.condition import (
    RECORD_SET_REASONS,
    ZONE_CLASS_REASONS,
    ZONE_REASONS,
    ConditionStatus,
    ConditionType,
)
from controllers.core.providercontract.contract import provider_not_found
from controllers.core.webhook.status import validate_record_set_status, validate_zone_class_status, validate_zone_status
from tests.controllers.core.webhook.build import (
    ABSENT,
    STORAGE,
    condition,
    contract,
    error_summary,
    record_set,
    zone,
    zone_class,
)

ACCEPTED = condition("Accepted", "True", "Accepted")
STATUS = {
    "observedGeneration": 3,
    "conditions": [ACCEPTED, condition("Programmed", "False", "EdgeQuotaExceeded")],
    "provider": {"data": {}},
}
ZONE_STATUS = {**STATUS, "nameServers": ["ns1.example.net"], "provider": {"data": {"zoneID": "z1"}}}
RECORD_STATUS = {
    **STATUS,
    "zone": {"ref": {"namespace": "app", "name": "example"}},
    "provider": {"data": {"recordID": "r1"}},
}


def check_zone(changes: dict[str, Any]) -> set[tuple[str, str]]:
    return error_summary(validate_zone_status(zone({"status": ZONE_STATUS, **changes}), zone(), STORAGE))


def check_record_set(changes: dict[str, Any]) -> set[tuple[str, str]]:
    return error_summary(
        validate_record_set_status(record_set("A", {"status": RECORD_STATUS, **changes}), record_set(), STORAGE)
    )


def check_zone_class(changes: dict[str, Any]) -> set[tuple[str, str]]:
    status = {"observedGeneration": 3, "conditions": [ACCEPTED]}
    return error_summary(validate_zone_class_status(zone_class({"status": status, **changes})))


def test_valid_status_is_allowed() -> None:
    assert check_zone({}) == check_record_set({}) == check_zone_class({}) == set()


CONDITIONS: list[tuple[str, Any, set[tuple[str, str]]]] = [
    ("a list", {}, {("status.conditions", "TYPE_INVALID")}),
    ("type", [condition("", "True", "Accepted")], {("status.conditions[0].type", "REQUIRED")}),
    ("known type", [condition("Ready", "True", "Accepted")], {("status.conditions[0].type", "NOT_SUPPORTED")}),
    ("status", [condition("Accepted", "Yes", "Accepted")], {("status.conditions[0].status", "NOT_SUPPORTED")}),
    ("reason", [condition("Accepted", "True", "")], {("status.conditions[0].reason", "REQUIRED")}),
    ("combination", [condition("Accepted", "False", "Accepted")], {("status.conditions[0].reason", "NOT_SUPPORTED")}),
    (
        "generation",
        [condition("Accepted", "True", "Accepted", observedGeneration=4)],
        {("status.conditions[0].observedGeneration", "INVALID")},
    ),
    (
        "message",
        [condition("Accepted", "True", "Accepted", message="x" * 32769)],
        {("status.conditions[0].message", "TOO_LONG")},
    ),
    ("duplicate type", [ACCEPTED, ACCEPTED], {("status.conditions[1]", "DUPLICATE")}),
]


@pytest.mark.parametrize(
    ("conditions", "expected"), [row[1:] for row in CONDITIONS], ids=[f"conditions: {row[0]}" for row in CONDITIONS]
)
@pytest.mark.parametrize("validate", [check_zone, check_record_set, check_zone_class])
def test_invalid_condition_reports_field_and_reason(
    validate: Any, conditions: object, expected: set[tuple[str, str]]
) -> None:
    assert validate({"status.conditions": conditions}) == expected


@pytest.mark.parametrize("validate", [check_zone, check_record_set, check_zone_class])
def test_future_observed_generation_is_rejected(validate: Any) -> None:
    assert validate({"status.observedGeneration": 4}) == {("status.observedGeneration", "INVALID")}
    assert validate({"status.observedGeneration": ABSENT}) == set()


ZONE_CASES: list[tuple[str, dict[str, Any], set[tuple[str, str]]]] = [
    ("nameServers: canonical", {"status.nameServers": ["NS.example."]}, {("status.nameServers[0]", "INVALID")}),
    ("nameServers: not empty", {"status.nameServers": [""]}, {("status.nameServers[0]", "REQUIRED")}),
    ("nameServers: once", {"status.nameServers": ["a.example"] * 2}, {("status.nameServers[1]", "DUPLICATE")}),
    ("data by schema", {"status.provider.data.zoneID": 7}, {("status.provider.data.zoneID", "TYPE_INVALID")}),
    ("data: unknown field", {"status.provider.data": {"id": "x"}}, {("status.provider.data.id", "FORBIDDEN")}),
    ("no state", {"status.provider.state": {}}, {("status.provider.state", "FORBIDDEN")}),
]


@pytest.mark.parametrize(("changes", "expected"), [row[1:] for row in ZONE_CASES], ids=[row[0] for row in ZONE_CASES])
def test_invalid_zone_status_reports_field_and_reason(changes: dict[str, Any], expected: set[tuple[str, str]]) -> None:
    assert check_zone(changes) == expected


RECORD_SET_CASES: list[tuple[str, dict[str, Any], set[tuple[str, str]]]] = [
    ("zone.ref.name", {"status.zone.ref.name": "other"}, {("status.zone.ref.name", "INVALID")}),
    ("zone.ref.namespace", {"status.zone.ref.namespace": "other"}, {("status.zone.ref.namespace", "INVALID")}),
    (
        "zone.ref without namespace",
        {"status.zone.ref": {"name": "example"}},
        {("status.zone.ref.namespace", "INVALID")},
    ),
    ("zone.ref with extra field", {"status.zone.ref.uid": "x"}, {("status.zone.ref.uid", "FORBIDDEN")}),
    ("no controllerName", {"status.zone.controllerName": "a/b"}, {("status.zone.controllerName", "FORBIDDEN")}),
    ("data by schema", {"status.provider.data": {"recordID": 1}}, {("status.provider.data.recordID", "TYPE_INVALID")}),
    ("no state", {"status.provider.state": {}}, {("status.provider.state", "FORBIDDEN")}),
]


@pytest.mark.parametrize(
    ("changes", "expected"), [row[1:] for row in RECORD_SET_CASES], ids=[row[0] for row in RECORD_SET_CASES]
)
def test_invalid_record_set_status_reports_field_and_reason(
    changes: dict[str, Any], expected: set[tuple[str, str]]
) -> None:
    assert check_record_set(changes) == expected


def test_status_zone_ref_must_match_a_cross_namespace_zone_ref() -> None:
    reference = {"spec.zoneRef.namespace": "dns"}

    assert check_record_set({**reference, "status.zone.ref.namespace": "dns"}) == set()
    assert check_record_set(reference) == {("status.zone.ref.namespace", "INVALID")}


@pytest.mark.parametrize(("kind", "status"), list(ZONE_REASONS))
def test_every_core_reason_is_allowed(kind: ConditionType, status: ConditionStatus) -> None:
    for name in ZONE_REASONS[kind, status]:
        assert check_zone({"status.conditions": [condition(kind, status, name)]}) == set()
    for name in RECORD_SET_REASONS[kind, status]:
        assert check_record_set({"status.conditions": [condition(kind, status, name)]}) == set()
    for name in ZONE_CLASS_REASONS.get((kind, status), ()):
        assert check_zone_class({"status.conditions": [condition(kind, status, name)]}) == set()


def test_provider_reason_is_limited_to_its_declared_kind_and_status() -> None:
    own = contract({"spec.versions.0.recordSet.additionalConditionReasons": []})
    status = {"status": {**RECORD_STATUS, "conditions": [condition("Programmed", "False", "EdgeQuotaExceeded")]}}

    assert error_summary(validate_record_set_status(record_set("A", status), record_set(), own)) == {
        ("status.conditions[0].reason", "NOT_SUPPORTED")
    }
    assert check_zone({"status.conditions": [condition("Programmed", "Unknown", "EdgeQuotaExceeded")]}) == {
        ("status.conditions[0].reason", "NOT_SUPPORTED")
    }


def test_zone_class_rejects_a_programmed_condition() -> None:
    assert check_zone_class({"status.conditions": [condition("Programmed", "True", "Programmed")]}) == {
        ("status.conditions[0].type", "NOT_SUPPORTED")
    }


def test_missing_provider_allows_core_conditions_but_not_new_data() -> None:
    gone = provider_not_found("edge.example.com")
    conditions = {"conditions": [condition("Accepted", "False", "InvalidProvider")]}
    before = zone({"status": ZONE_STATUS})

    assert validate_zone_status(zone({"status": {**ZONE_STATUS, **conditions}}), before, gone) == []
    data = {"provider": {"data": {"zoneID": "z2"}}}
    assert error_summary(validate_zone_status(zone({"status": {**conditions, **data}}), before, gone)) == {
        ("status.provider.data", "INVALID_PROVIDER")
    }


def test_provider_data_must_be_empty_without_a_schema() -> None:
    bare = contract({"spec.versions.0.zone": {}})

    def validate(data: dict[str, Any]) -> set[tuple[str, str]]:
        return error_summary(validate_zone_status(zone({"status": {"provider": {"data": data}}}), zone(), bare))

    assert validate({}) == set()
    assert validate({"zoneID": "x"}) == {("status.provider.data", "INVALID_PROVIDER")}


def test_all_status_errors_are_reported_together() -> None:
    found = check_record_set(
        {
            "status.observedGeneration": 9,
            "status.zone.ref.name": "other",
            "status.conditions": [condition("Accepted", "True", "Wrong")],
            "status.provider.data": {"x": 1},
        }
    )

    assert {field for field, _ in found} == {
        "status.observedGeneration",
        "status.zone.ref.name",
        "status.conditions[0].reason",
        "status.provider.data.x",
    }
