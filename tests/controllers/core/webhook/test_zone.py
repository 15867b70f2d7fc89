"""Tests for Zone admission."""

from typing import Any

import pytest

from controllers.core.providercontract.contract import provider_not_found
from controllers.core.webhook.claims import validate_zone
from lib.base.field import FieldError
from tests.controllers.core.webhook.build import ABSENT, RESOLUTION, contract, error_summary, zone

GRANT = "spec.allowedRecordSets.0"
GRANT_PATH = "spec.allowedRecordSets[0]"


def validate(changes: dict[str, Any]) -> list[FieldError]:
    return validate_zone(zone(changes), None, RESOLUTION)


def test_valid_zone_is_allowed() -> None:
    assert validate({}) == []


INVALID_CASES: list[tuple[str, dict[str, Any], set[tuple[str, str]]]] = [
    ("require spec.domainName", {"spec.domainName": ABSENT}, {("spec.domainName", "REQUIRED")}),
    ("require spec.zoneClassRef", {"spec.zoneClassRef": ABSENT}, {("spec.zoneClassRef", "REQUIRED")}),
    ("zoneClassRef has a name", {"spec.zoneClassRef": {}}, {("spec.zoneClassRef.name", "REQUIRED")}),
    ("require spec.provider", {"spec.provider": ABSENT}, {("spec.provider", "REQUIRED")}),
    ("spec.adoption by schema", {"spec.adoption": {"zoneID": "XYZ"}}, {("spec.adoption.zoneID", "INVALID")}),
    ("validationRules", {"spec.domainName": "forbidden.example.com"}, {("spec", "INVALID")}),
    ("domainName: uppercase", {"spec.domainName": "Example.com"}, {("spec.domainName", "INVALID")}),
    ("domainName: Unicode", {"spec.domainName": "bücher.example"}, {("spec.domainName", "INVALID")}),
    ("domainName: trailing dot", {"spec.domainName": "example.com."}, {("spec.domainName", "INVALID")}),
    ("domainName: empty label", {"spec.domainName": "a..example"}, {("spec.domainName", "INVALID")}),
    ("domainName: slash", {"spec.domainName": "a/b.example"}, {("spec.domainName", "INVALID")}),
    ("domainName: long label", {"spec.domainName": "a" * 64 + ".example"}, {("spec.domainName", "INVALID")}),
    ("domainName: 255 octets", {"spec.domainName": ".".join(["a" * 60] * 5)}, {("spec.domainName", "INVALID")}),
    ("domainName: no address", {"spec.domainName": "192.0.2.1"}, {("spec.domainName", "INVALID")}),
    ("domainName: no URL", {"spec.domainName": "https://example.com"}, {("spec.domainName", "INVALID")}),
    ("allowedRecordSets: a list", {"spec.allowedRecordSets": {}}, {("spec.allowedRecordSets", "TYPE_INVALID")}),
    ("allowedRecordSets: namespaces", {f"{GRANT}.namespaces": ABSENT}, {(f"{GRANT_PATH}.namespaces", "REQUIRED")}),
    (
        "allowedRecordSets: selector",
        {f"{GRANT}.namespaces.selector": ABSENT},
        {(f"{GRANT_PATH}.namespaces.selector", "REQUIRED")},
    ),
    (
        "allowedRecordSets: selector beside from All",
        {f"{GRANT}.namespaces.from": "All"},
        {(f"{GRANT_PATH}.namespaces.selector", "FORBIDDEN")},
    ),
    (
        "allowedRecordSets: from",
        {f"{GRANT}.namespaces.from": "Same"},
        {(f"{GRANT_PATH}.namespaces.from", "NOT_SUPPORTED")},
    ),
    (
        "allowedRecordSets: empty records for all",
        {GRANT: {"namespaces": {"from": "All"}, "records": []}},
        {(f"{GRANT_PATH}.records", "REQUIRED")},
    ),
    (
        "allowedRecordSets: empty selector",
        {f"{GRANT}.namespaces.selector": {}},
        {(f"{GRANT_PATH}.namespaces.selector", "INVALID")},
    ),
    (
        "allowedRecordSets: selector with empty parts",
        {f"{GRANT}.namespaces.selector": {"matchLabels": {}, "matchExpressions": []}},
        {(f"{GRANT_PATH}.namespaces.selector", "INVALID")},
    ),
    (
        "allowedRecordSets: label value",
        {f"{GRANT}.namespaces.selector.matchLabels": {"team": "a b"}},
        {(f"{GRANT_PATH}.namespaces.selector.matchLabels[team]", "INVALID")},
    ),
    (
        "allowedRecordSets: label key",
        {f"{GRANT}.namespaces.selector.matchLabels": {"a b": "c"}},
        {(f"{GRANT_PATH}.namespaces.selector.matchLabels", "INVALID")},
    ),
    (
        "allowedRecordSets: operator",
        {f"{GRANT}.namespaces.selector": {"matchExpressions": [{"key": "a", "operator": "Like", "values": ["b"]}]}},
        {(f"{GRANT_PATH}.namespaces.selector.matchExpressions[0].operator", "NOT_SUPPORTED")},
    ),
    (
        "allowedRecordSets: In without values",
        {f"{GRANT}.namespaces.selector": {"matchExpressions": [{"key": "a", "operator": "In"}]}},
        {(f"{GRANT_PATH}.namespaces.selector.matchExpressions[0].values", "REQUIRED")},
    ),
    (
        "allowedRecordSets: Exists with values",
        {f"{GRANT}.namespaces.selector": {"matchExpressions": [{"key": "a", "operator": "Exists", "values": ["b"]}]}},
        {(f"{GRANT_PATH}.namespaces.selector.matchExpressions[0].values", "FORBIDDEN")},
    ),
    ("allowedRecordSets: records", {f"{GRANT}.records": ABSENT}, {(f"{GRANT_PATH}.records", "REQUIRED")}),
    ("allowedRecordSets: empty records", {f"{GRANT}.records": []}, {(f"{GRANT_PATH}.records", "REQUIRED")}),
    (
        "allowedRecordSets: pattern",
        {f"{GRANT}.records.0.name": ABSENT},
        {(f"{GRANT_PATH}.records[0].name.pattern", "REQUIRED")},
    ),
    (
        "allowedRecordSets: RE2",
        {f"{GRANT}.records.0.name.pattern": "(?=www)"},
        {(f"{GRANT_PATH}.records[0].name.pattern", "INVALID")},
    ),
    (
        "allowedRecordSets: bounded pattern",
        {f"{GRANT}.records.0.name.pattern": "a" * 513},
        {(f"{GRANT_PATH}.records[0].name.pattern", "INVALID")},
    ),
    (
        "allowedRecordSets: bounded program",
        {f"{GRANT}.records.0.name.pattern": "\\pL{900}"},
        {(f"{GRANT_PATH}.records[0].name.pattern", "INVALID")},
    ),
    (
        "allowedRecordSets: types",
        {f"{GRANT}.records.0.types": ABSENT},
        {(f"{GRANT_PATH}.records[0].types", "REQUIRED")},
    ),
    (
        "allowedRecordSets: empty types",
        {f"{GRANT}.records.0.types": []},
        {(f"{GRANT_PATH}.records[0].types", "REQUIRED")},
    ),
    (
        "allowedRecordSets: known types",
        {f"{GRANT}.records.0.types": ["A", "SOA"]},
        {(f"{GRANT_PATH}.records[0].types[1]", "NOT_SUPPORTED")},
    ),
    (
        "allowedRecordSets: number of patterns",
        {f"{GRANT}.records": [{"name": {"pattern": "a"}, "types": ["A"]}] * 129},
        {("spec.allowedRecordSets", "TOO_MANY")},
    ),
    (
        "allowedRecordSets: size of all patterns",
        {f"{GRANT}.records": [{"name": {"pattern": "(a?){200}.*b"}, "types": ["A"]}] * 24},
        {("spec.allowedRecordSets", "TOO_MANY")},
    ),
    ("reserved part suffix", {"metadata.name": "example.part-12"}, {("metadata.name", "INVALID")}),
]


@pytest.mark.parametrize(
    ("changes", "expected"), [row[1:] for row in INVALID_CASES], ids=[row[0] for row in INVALID_CASES]
)
def test_invalid_zone_reports_field_and_reason(changes: dict[str, Any], expected: set[tuple[str, str]]) -> None:
    assert error_summary(validate(changes)) == expected


@pytest.mark.parametrize(
    "changes",
    [
        {"spec.domainName": "xn--bcher-kva.example"},
        {"spec.domainName": "2.0.192.in-addr.arpa"},
        {"spec.zoneClassRef": {"name": "edge"}},
        {"spec.adoption": {"zoneID": "00ff"}},
        {"spec.allowedRecordSets": ABSENT},
        {"spec.allowedRecordSets": []},
        {f"{GRANT}.records": [{"name": {"pattern": "[a-z]([a-z-]{0,61}[a-z])?[.]team-a"}, "types": ["A"]}] * 50},
        {f"{GRANT}.records": [{"name": {"pattern": "(.*[.])?(api|www|mx[0-9])-team-a"}, "types": ["A"]}] * 128},
        {"metadata.name": "example.part-a"},
        {"metadata.name": "part-1"},
    ],
)
def test_valid_zone_variant_is_allowed(changes: dict[str, Any]) -> None:
    assert validate(changes) == []


def test_missing_provider_is_rejected() -> None:
    errors = validate_zone(zone(), None, provider_not_found("edge.example.com"))

    assert error_summary(errors) == {("spec.provider.name", "INVALID_PROVIDER")}


def test_adoption_without_schema_reports_invalid_provider() -> None:
    errors = validate_zone(zone({"spec.adoption": {"x": 1}}), None, contract({"spec.versions.0.zone": {}}))

    assert error_summary(errors) == {("spec.adoption", "INVALID_PROVIDER")}


@pytest.mark.parametrize(
    ("name", "other"),
    [("domainName", "example.net"), ("zoneClassRef", {"name": "x"}), ("provider", {"name": "a.b", "version": "v1"})],
)
def test_domain_class_and_provider_are_immutable(name: str, other: object) -> None:
    assert error_summary(validate_zone(zone(), zone({f"spec.{name}": other}), RESOLUTION)) == {
        (f"spec.{name}", "FORBIDDEN")
    }


def test_adoption_and_grants_are_mutable() -> None:
    assert (
        validate_zone(zone({"spec.adoption": {"zoneID": "00ff"}}), zone({"spec.allowedRecordSets": []}), RESOLUTION)
        == []
    )


def test_existing_zone_with_a_reserved_name_can_be_updated() -> None:
    name = {"metadata.name": "example.part-1"}

    assert validate_zone(zone(name), zone(name), RESOLUTION) == []


def test_all_errors_are_reported_in_validation_order() -> None:
    changes = {
        "spec.zoneClassRef": ABSENT,
        "spec.adoption": {"zoneID": 7},
        "spec.domainName": "UPPER.example",
        f"{GRANT}.records.0.name.pattern": "(",
    }

    assert [error.field for error in validate(changes)] == [
        "spec.zoneClassRef",
        "spec.adoption.zoneID",
        "spec.domainName",
        f"{GRANT_PATH}.records[0].name.pattern",
    ]


@pytest.mark.parametrize(
    ("entry", "field"),
    [
        ({"namespace": "shop", "name": "*.www", "type": "A"}, None),
        ({}, "namespace"),
        ({"namespace": "a.b"}, "namespace"),
        ({"namespace": zone()["metadata"]["namespace"]}, "namespace"),
        ({"namespace": "shop", "name": ""}, "name"),
        ({"namespace": "shop", "name": "www.*"}, "name"),
        ({"namespace": "shop", "type": "a"}, "type"),
    ],
)
def test_eviction_must_be_able_to_match(entry: dict[str, str], field: str | None) -> None:
    expected = {f"spec.evictions[0].{field}"} if field else set()
    assert {error.field for error in validate({"spec.evictions": [entry]})} == expected


@pytest.mark.parametrize(
    ("entry", "field"),
    [
        ({"name": "@", "namespace": "shop"}, None),
        ({"name": "*.shop", "namespace": "shop"}, None),
        ({"name": "www", "namespace": "blog"}, "name"),
        ({"name": zone()["spec"]["domainName"], "namespace": "shop"}, "name"),
        ({"name": f"api.{zone()['spec']['domainName']}", "namespace": "shop"}, "name"),
        ({"namespace": "shop"}, "name"),
        ({"name": "api"}, "namespace"),
    ],
)
def test_takeover_must_be_able_to_match(entry: dict[str, str], field: str | None) -> None:
    expected = {f"spec.takeovers[1].{field}"} if field else set()
    takeovers = [{"name": "www", "namespace": "shop"}, entry]
    assert {error.field for error in validate({"spec.takeovers": takeovers})} == expected
