"""Tests for ZoneClass admission."""

from typing import Any

import pytest

from controllers.core.webhook.claims import validate_zone_class
from lib.base.field import FieldError
from tests.controllers.core.webhook.build import ABSENT, RESOLUTION, contract, error_summary, zone_class

NAMESPACES = "spec.allowedZones.namespaces"


def validate(changes: dict[str, Any]) -> list[FieldError]:
    return validate_zone_class(zone_class(changes), None, RESOLUTION)


def test_valid_zone_class_is_allowed() -> None:
    assert validate({}) == []


INVALID_CASES: list[tuple[str, dict[str, Any], set[tuple[str, str]]]] = [
    ("require spec.provider.name", {"spec.provider.name": ABSENT}, {("spec.provider.name", "REQUIRED")}),
    ("require spec.provider.version", {"spec.provider.version": ABSENT}, {("spec.provider.version", "REQUIRED")}),
    ("require spec.controllerName", {"spec.controllerName": ABSENT}, {("spec.controllerName", "REQUIRED")}),
    ("controllerName has a slash", {"spec.controllerName": "edge.example.com"}, {("spec.controllerName", "INVALID")}),
    ("controllerName has a path", {"spec.controllerName": "edge.example.com/"}, {("spec.controllerName", "INVALID")}),
    ("controllerName has a prefix", {"spec.controllerName": "/controller"}, {("spec.controllerName", "INVALID")}),
    (
        "controllerName: DNS subdomain",
        {"spec.controllerName": "Edge_1/controller"},
        {("spec.controllerName", "INVALID")},
    ),
    ("require spec.identityRef", {"spec.identityRef": ABSENT}, {("spec.identityRef", "REQUIRED")}),
    ("identityRef has a name", {"spec.identityRef": {}}, {("spec.identityRef.name", "REQUIRED")}),
    ("identityRef with empty name", {"spec.identityRef.name": ""}, {("spec.identityRef.name", "REQUIRED")}),
    ("identityRef names an object", {"spec.identityRef.name": "A B"}, {("spec.identityRef.name", "INVALID")}),
    ("identityRef with namespace", {"spec.identityRef.namespace": "x"}, {("spec.identityRef.namespace", "FORBIDDEN")}),
    ("parameters by schema", {"spec.parameters": {"policy": "Keep"}}, {("spec.parameters.policy", "NOT_SUPPORTED")}),
    ("parameters: unknown field", {"spec.parameters": {"polcy": "Retain"}}, {("spec.parameters.polcy", "FORBIDDEN")}),
    ("domains: not empty", {"spec.allowedZones": {"domains": []}}, {("spec.allowedZones.domains", "REQUIRED")}),
    (
        "domains: selector and canonical names",
        {"spec.allowedZones": {"domains": [{"names": ["*.a.test"]}]}},
        {("spec.allowedZones.domains[0].selector", "REQUIRED"), ("spec.allowedZones.domains[0].names[0]", "INVALID")},
    ),
    (
        "adoption: selector",
        {"spec.allowedZones": {"adoption": {"from": "Selector"}}},
        {("spec.allowedZones.adoption.selector", "REQUIRED")},
    ),
    ("validationRules", {"spec.controllerName": "forbidden.example.com/x"}, {("spec", "INVALID")}),
    (
        "allowedZones: from",
        {f"{NAMESPACES}.from": "Some"},
        {(f"{NAMESPACES}.from", "NOT_SUPPORTED"), (f"{NAMESPACES}.selector", "FORBIDDEN")},
    ),
    ("allowedZones: selector missing", {f"{NAMESPACES}.selector": ABSENT}, {(f"{NAMESPACES}.selector", "REQUIRED")}),
    ("allowedZones: selector empty", {f"{NAMESPACES}.selector": {}}, {(f"{NAMESPACES}.selector", "INVALID")}),
    ("allowedZones: selector with Same", {f"{NAMESPACES}.from": "Same"}, {(f"{NAMESPACES}.selector", "FORBIDDEN")}),
    ("allowedZones: selector with All", {f"{NAMESPACES}.from": "All"}, {(f"{NAMESPACES}.selector", "FORBIDDEN")}),
]


@pytest.mark.parametrize(
    ("changes", "expected"), [row[1:] for row in INVALID_CASES], ids=[row[0] for row in INVALID_CASES]
)
def test_invalid_zone_class_reports_field_and_reason(changes: dict[str, Any], expected: set[tuple[str, str]]) -> None:
    assert error_summary(validate(changes)) == expected


@pytest.mark.parametrize(
    "changes",
    [
        {"spec.parameters": ABSENT},
        {"spec.allowedZones": ABSENT},
        {NAMESPACES: {"from": "All"}},
        {NAMESPACES: {"from": "Same"}},
        {f"{NAMESPACES}.selector": {"matchExpressions": [{"key": "a.b/c", "operator": "NotIn", "values": ["d"]}]}},
        {"spec.controllerName": "edge.example.com/a/b"},
    ],
)
def test_valid_zone_class_variant_is_allowed(changes: dict[str, Any]) -> None:
    assert validate(changes) == []


def test_identity_ref_is_forbidden_when_the_provider_has_no_identity() -> None:
    without = contract({"spec.versions.0.identity": ABSENT})

    assert error_summary(validate_zone_class(zone_class(), None, without)) == {("spec.identityRef", "FORBIDDEN")}
    assert validate_zone_class(zone_class({"spec.identityRef": ABSENT}), None, without) == []


def test_required_parameter_is_reported_when_parameters_are_omitted() -> None:
    strict = contract({"spec.versions.0.zoneClass.schemas.parameters.openAPIV3Schema.required": ["policy"]})

    errors = validate_zone_class(zone_class({"spec.parameters": ABSENT}), None, strict)

    assert error_summary(errors) == {("spec.parameters.policy", "REQUIRED")}


@pytest.mark.parametrize(
    ("name", "other"), [("provider", {"name": "a.b", "version": "v1"}), ("controllerName", "a.b/c")]
)
def test_provider_and_controller_name_are_immutable(name: str, other: object) -> None:
    errors = validate_zone_class(zone_class(), zone_class({f"spec.{name}": other}), RESOLUTION)

    assert error_summary(errors) == {(f"spec.{name}", "FORBIDDEN")}


def test_parameters_identity_and_allowed_zones_are_mutable() -> None:
    old = zone_class(
        {"spec.parameters": {"policy": "Delete"}, "spec.identityRef.name": "b", NAMESPACES: {"from": "All"}}
    )

    assert validate_zone_class(zone_class(), old, RESOLUTION) == []


@pytest.mark.parametrize(
    ("guard", "expected"),
    [
        ({}, set()),
        ({"maxPercent": 1, "minRecords": 0}, set()),
        ({"maxPercent": 100, "minRecords": 5000}, set()),
        (
            {"maxPercent": 0, "minRecords": -1},
            {("spec.changeGuard.maxPercent", "INVALID"), ("spec.changeGuard.minRecords", "INVALID")},
        ),
        ({"maxPercent": 101}, {("spec.changeGuard.maxPercent", "INVALID")}),
        ({"maxPercent": "30"}, {("spec.changeGuard.maxPercent", "TYPE_INVALID")}),
        ({"minRecords": 1.5}, {("spec.changeGuard.minRecords", "TYPE_INVALID")}),
        (30, {("spec.changeGuard", "TYPE_INVALID")}),
    ],
)
def test_change_guard_values_are_range_checked(guard: Any, expected: set[tuple[str, str]]) -> None:
    assert error_summary(validate({"spec.changeGuard": guard})) == expected
