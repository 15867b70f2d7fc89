"""Tests for Provider admission."""

import base64
from typing import Any

import pytest

from controllers.core.webhook.provider import validate_provider
from tests.controllers.core.webhook.build import ABSENT, Manifest, error_summary, provider, reason, schema, with_changes

V = "spec.versions.0"
P = "spec.versions[0]"
PEM = base64.b64encode(b"-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n").decode()


def second(changes: dict[str, Any]) -> list[Manifest]:
    """Return the storage version and an older served version, with `changes` applied to the older one."""
    storage = provider()["spec"]["versions"][0]
    older = {
        "name": "v0",
        "served": True,
        "storage": False,
        "recordSet": {
            "supportedTypes": ["A"],
            "schemas": {"options": schema(mode={"type": "string"})},
            "conversion": {"toStorage": {"cel": "{'options': {'raw': self.options.mode == 'raw'}}"}},
        },
    }
    return [storage, with_changes(older, changes)]


WEBHOOK = {
    "clientConfig": {"service": {"namespace": "system", "name": "converter"}, "caBundle": PEM},
    "timeoutSeconds": 5,
}


def validate(changes: dict[str, Any]) -> set[tuple[str, str]]:
    return error_summary(validate_provider(provider(changes)))


def test_valid_provider_is_allowed() -> None:
    assert validate_provider(provider()) == []


def webhook(changes: dict[str, Any]) -> dict[str, Any]:
    return {"spec.versions": second({"recordSet.conversion.toStorage": {"webhook": with_changes(WEBHOOK, changes)}})}


def converted(expression: str) -> dict[str, Any]:
    return {"spec.versions": second({"recordSet.conversion.toStorage.cel": expression})}


def rule(target: str, expression: str) -> dict[str, Any]:
    return {f"{V}.{target}.validationRules": [{"rule": expression, "message": "No."}]}


def toggle(name: str, when: str) -> dict[str, Any]:
    return {f"{V}.recordSet.disableValidations": [{"name": name, "when": when}]}


TO_STORAGE = "spec.versions[1].recordSet.conversion.toStorage"
RULE = "validationRules[0].rule"
REASONS = "additionalConditionReasons"
INVALID_CASES: list[tuple[str, dict[str, Any], set[tuple[str, str]]]] = [
    ("require spec.display.name", {"spec.display": {}}, {("spec.display.name", "REQUIRED")}),
    ("require spec.versions", {"spec.versions": ABSENT}, {("spec.versions", "REQUIRED")}),
    ("versions not empty", {"spec.versions": []}, {("spec.versions", "REQUIRED")}),
    ("every version has a name", {f"{V}.name": ABSENT}, {(f"{P}.name", "REQUIRED")}),
    ("a name is a label", {f"{V}.name": "V 1"}, {(f"{P}.name", "INVALID")}),
    ("one storage version: none", {f"{V}.storage": False, f"{V}.served": False}, {("spec.versions", "INVALID")}),
    (
        "one storage version: two",
        {"spec.versions": second({"storage": True, "recordSet.conversion": ABSENT})},
        {("spec.versions", "INVALID")},
    ),
    ("names are different", {"spec.versions": second({"name": "v1"})}, {("spec.versions[1]", "DUPLICATE")}),
    ("require served", {f"{V}.served": ABSENT}, {(f"{P}.served", "REQUIRED")}),
    (
        "require supportedTypes",
        {f"{V}.recordSet.supportedTypes": ABSENT},
        {(f"{P}.recordSet.supportedTypes", "REQUIRED")},
    ),
    (
        "supportedTypes not empty",
        {f"{V}.recordSet.supportedTypes": []},
        {(f"{P}.recordSet.supportedTypes", "REQUIRED")},
    ),
    (
        "supportedTypes are known types",
        {f"{V}.recordSet.supportedTypes": ["A", "SRV"]},
        {(f"{P}.recordSet.supportedTypes[1]", "NOT_SUPPORTED")},
    ),
    (
        "no duplicate supportedTypes",
        {f"{V}.recordSet.supportedTypes": ["A", "A"]},
        {(f"{P}.recordSet.supportedTypes[1]", "DUPLICATE")},
    ),
    (
        "zone reasons: conditionType",
        {f"{V}.zone.{REASONS}": [reason("Ready", "False", "X")]},
        {(f"{P}.zone.{REASONS}[0].conditionType", "NOT_SUPPORTED")},
    ),
    (
        "zone reasons: status",
        {f"{V}.zone.{REASONS}": [reason("Accepted", "Maybe", "X")]},
        {(f"{P}.zone.{REASONS}[0].status", "NOT_SUPPORTED")},
    ),
    (
        "zone reasons: CamelCase",
        {f"{V}.zone.{REASONS}": [reason("Accepted", "False", "not_so")]},
        {(f"{P}.zone.{REASONS}[0].reason", "INVALID")},
    ),
    (
        "zone reasons: description",
        {f"{V}.zone.{REASONS}": [{**reason("Accepted", "False", "X"), "description": ""}]},
        {(f"{P}.zone.{REASONS}[0].description", "REQUIRED")},
    ),
    (
        "record set reasons: conditionType",
        {f"{V}.recordSet.{REASONS}": [{"status": "False", "reason": "X", "description": "x"}]},
        {(f"{P}.recordSet.{REASONS}[0].conditionType", "REQUIRED")},
    ),
    (
        "record set reasons: reason",
        {f"{V}.recordSet.{REASONS}": [reason("Accepted", "False", "")]},
        {(f"{P}.recordSet.{REASONS}[0].reason", "REQUIRED")},
    ),
    (
        "duplicates a core reason: zone",
        {f"{V}.zone.{REASONS}": [reason("Accepted", "False", "InvalidAdoption")]},
        {(f"{P}.zone.{REASONS}[0].reason", "DUPLICATE")},
    ),
    (
        "duplicates a core reason: record set",
        {f"{V}.recordSet.{REASONS}": [reason("Accepted", "False", "RecordSetConflict")]},
        {(f"{P}.recordSet.{REASONS}[0].reason", "DUPLICATE")},
    ),
    (
        "no duplicate reasons",
        {f"{V}.zone.{REASONS}": [reason("Accepted", "False", "X")] * 2},
        {(f"{P}.zone.{REASONS}[1]", "DUPLICATE")},
    ),
    (
        "schemas: type",
        {f"{V}.zone.schemas.adoption.openAPIV3Schema.type": "obj"},
        {(f"{P}.zone.schemas.adoption.openAPIV3Schema.type", "NOT_SUPPORTED")},
    ),
    (
        "schemas: missing",
        {f"{V}.zone.schemas.adoption": {}},
        {(f"{P}.zone.schemas.adoption.openAPIV3Schema", "TYPE_INVALID")},
    ),
    (
        "schemas: root type",
        {f"{V}.zoneClass.schemas.parameters.openAPIV3Schema": {"type": "string"}},
        {(f"{P}.zoneClass.schemas.parameters.openAPIV3Schema.type", "INVALID")},
    ),
    (
        "schemas: descriptions",
        {
            f"{V}.zone.schemas.statusProviderData": {
                "openAPIV3Schema": {"type": "object", "properties": {"id": {"type": "string"}}}
            }
        },
        {(f"{P}.zone.schemas.statusProviderData.openAPIV3Schema.properties.id.description", "REQUIRED")},
    ),
    (
        "schemas: no references",
        {f"{V}.recordSet.schemas.adoption": schema(id={"$ref": "https://example.com/x"})},
        {(f"{P}.recordSet.schemas.adoption.openAPIV3Schema.properties.id.$ref", "FORBIDDEN")},
    ),
    (
        "schemas: RE2 patterns",
        {f"{V}.recordSet.schemas.statusProviderData": schema(id={"type": "string", "pattern": "(?<=a)b"})},
        {(f"{P}.recordSet.schemas.statusProviderData.openAPIV3Schema.properties.id.pattern", "INVALID")},
    ),
    (
        "schemas: withdrawals",
        {f"{V}.recordWithdrawal": {"schemas": {"statusProviderData": {"openAPIV3Schema": {"type": "array"}}}}},
        {(f"{P}.recordWithdrawal.schemas.statusProviderData.openAPIV3Schema.items", "REQUIRED")},
    ),
    ("zoneClass rule: syntax", rule("zoneClass", "self.spec ==="), {(f"{P}.zoneClass.{RULE}", "INVALID")}),
    (
        "zoneClass rule: a field",
        rule("zoneClass", "self.spec.parameters.polcy == 'x'"),
        {(f"{P}.zoneClass.{RULE}", "INVALID")},
    ),
    ("zoneClass rule: bool", rule("zoneClass", "self.spec.controllerName"), {(f"{P}.zoneClass.{RULE}", "INVALID")}),
    ("zone rule: a type", rule("zone", "self.spec.domainName > 3"), {(f"{P}.zone.{RULE}", "INVALID")}),
    ("zone rule: bool", rule("zone", "self.spec.domainName"), {(f"{P}.zone.{RULE}", "INVALID")}),
    ("record set rule: bool", rule("recordSet", "self.spec.type"), {(f"{P}.recordSet.{RULE}", "INVALID")}),
    ("record set rule: not dynamic", rule("recordSet", "dyn(true)"), {(f"{P}.recordSet.{RULE}", "INVALID")}),
    (
        "record set rule: a payload",
        rule("recordSet", "self.spec.options.alais"),
        {(f"{P}.recordSet.{RULE}", "INVALID")},
    ),
    (
        "record set rule: no message types",
        rule("recordSet", "self_spec{} == self.spec"),
        {(f"{P}.recordSet.{RULE}", "INVALID")},
    ),
    (
        "require rule",
        {f"{V}.recordSet.validationRules": [{"message": "x"}]},
        {(f"{P}.recordSet.{RULE}", "REQUIRED")},
    ),
    (
        "disableValidations when: bool",
        toggle("require-ttl", "self.spec.ttl"),
        {(f"{P}.recordSet.disableValidations[0].when", "INVALID")},
    ),
    (
        "disableValidations when: required",
        {f"{V}.recordSet.disableValidations": [{"name": "require-ttl"}]},
        {(f"{P}.recordSet.disableValidations[0].when", "REQUIRED")},
    ),
    (
        "disableValidations name",
        toggle("require-name", "true"),
        {(f"{P}.recordSet.disableValidations[0].name", "NOT_SUPPORTED")},
    ),
    (
        "pair rules: bool",
        {f"{V}.zoneUnit.validationRules": [{"rule": "self.type"}]},
        {(f"{P}.zoneUnit.{RULE}", "INVALID")},
    ),
    (
        "pair toggles: name",
        {f"{V}.zoneUnit.disableValidations": [{"name": "require-ttl", "when": "true"}]},
        {(f"{P}.zoneUnit.disableValidations[0].name", "NOT_SUPPORTED")},
    ),
    ("conversion: object", converted("self.options.mode"), {(f"{TO_STORAGE}.cel", "INVALID")}),
    (
        "conversion: field of another version",
        converted("{'options': self.options.raw}"),
        {(f"{TO_STORAGE}.cel", "INVALID")},
    ),
    (
        "conversion: both cel and webhook",
        {"spec.versions": second({"recordSet.conversion.toStorage.webhook": WEBHOOK})},
        {(TO_STORAGE, "FORBIDDEN")},
    ),
    (
        "conversion: not on the storage version",
        {f"{V}.recordSet.conversion": {"toStorage": {"cel": "{'options': self.options}"}}},
        {(f"{P}.recordSet.conversion", "FORBIDDEN")},
    ),
    (
        "conversion: required for payloads",
        {"spec.versions": second({"recordSet.conversion": ABSENT})},
        {("spec.versions[1].recordSet.conversion", "REQUIRED")},
    ),
    (
        "webhook: CA bundle",
        webhook({"clientConfig.caBundle": "AA=="}),
        {(f"{TO_STORAGE}.webhook.clientConfig.caBundle", "INVALID")},
    ),
    (
        "webhook: CA bundle required",
        webhook({"clientConfig.caBundle": ABSENT}),
        {(f"{TO_STORAGE}.webhook.clientConfig.caBundle", "REQUIRED")},
    ),
    (
        "webhook: service",
        webhook({"clientConfig.service": ABSENT}),
        {(f"{TO_STORAGE}.webhook.clientConfig.service", "REQUIRED")},
    ),
    ("webhook: timeout", webhook({"timeoutSeconds": 31}), {(f"{TO_STORAGE}.webhook.timeoutSeconds", "INVALID")}),
    ("identity: kind", {f"{V}.identity.resource.kind": ABSENT}, {(f"{P}.identity.resource.kind", "REQUIRED")}),
    (
        "identity: scope",
        {f"{V}.identity.resource.scope": "Cluster"},
        {(f"{P}.identity.resource.scope", "NOT_SUPPORTED")},
    ),
]


@pytest.mark.parametrize(
    ("changes", "expected"), [row[1:] for row in INVALID_CASES], ids=[row[0] for row in INVALID_CASES]
)
def test_invalid_provider_reports_field_and_reason(changes: dict[str, Any], expected: set[tuple[str, str]]) -> None:
    assert validate(changes) == expected


VALID_CASES: list[tuple[str, dict[str, Any]]] = [
    ("several versions", {"spec.versions": second({})}),
    ("an empty conversion", {"spec.versions": second({"recordSet.conversion.toStorage": {}})}),
    ("an empty conversion on the storage version", {f"{V}.recordSet.conversion": {"toStorage": {}}}),
    ("a conversion by webhook", {"spec.versions": second({"recordSet.conversion.toStorage": {"webhook": WEBHOOK}})}),
    (
        "a version that is no longer served",
        {"spec.versions": second({"served": False, "recordSet.conversion": ABSENT})},
    ),
    ("no identity", {f"{V}.identity": ABSENT}),
    (
        "no schemas and no rules",
        {"spec.versions": [{"name": "v1", "served": True, "storage": True, "recordSet": {"supportedTypes": ["A"]}}]},
    ),
    (
        "a core reason with another status",
        {f"{V}.zone.{REASONS}": [reason("Programmed", "Unknown", "ProviderConflict")]},
    ),
    (
        "rules over pairs",
        {
            f"{V}.zoneUnit.validationRules": [
                {"rule": "self.type != other.type || zone.domainName == toVersion || provider.name == 'x'"}
            ]
        },
    ),
    (
        "coexistence switched off",
        {
            f"{V}.zoneUnit.disableValidations": [
                {"name": "forbid-cname-coexistence", "when": "self.type == 'CNAME' && other.type in ['TXT', 'MX']"}
            ]
        },
    ),
]


@pytest.mark.parametrize("changes", [row[1] for row in VALID_CASES], ids=[row[0] for row in VALID_CASES])
def test_valid_provider_variant_is_allowed(changes: dict[str, Any]) -> None:
    assert validate(changes) == set()


def test_non_boolean_rule_error_includes_its_path_and_type() -> None:
    (error,) = validate_provider(provider(rule("recordSet", "self.spec.type")))

    assert str(error).startswith("spec.versions[0].recordSet.validationRules[0].rule: ")
    assert "STRING" in error.allowed


def test_all_provider_errors_are_reported_together() -> None:
    changes = {
        "spec.display.name": "",
        f"{V}.recordSet.supportedTypes": ["A", "A"],
        f"{V}.zone.schemas.adoption.openAPIV3Schema.type": "obj",
        f"{V}.zone.validationRules": [{"rule": "1 +"}, {"rule": "self.spec.nothing"}],
        f"{V}.recordSet.disableValidations": [{"name": "x", "when": "1"}],
    }

    assert {field for field, _ in validate(changes)} == {
        "spec.display.name",
        f"{P}.recordSet.supportedTypes[1]",
        f"{P}.zone.schemas.adoption.openAPIV3Schema.type",
        f"{P}.zone.validationRules[0].rule",
        f"{P}.zone.validationRules[1].rule",
        f"{P}.recordSet.disableValidations[0].name",
        f"{P}.recordSet.disableValidations[0].when",
    }


def nested(depth: int) -> str:
    """Build an expression whose string grows eightfold at each nesting level."""
    inner = f"x{depth}.size() > 0"
    for level in range(depth, 0, -1):
        inner = f"[{' + '.join([f'x{level - 1}'] * 8)}].all(x{level}, {inner})"
    return inner.replace("x0", "self.spec.name")


HOSTILE = {
    "quadratic over unbounded lists": "self.spec.txt.values.all(a, self.spec.txt.values.exists(b, a == b + 'x'))",
    "a pattern out of a value": "self.spec.txt.values.all(v, v.matches(v))",
    "a heavy pattern over many texts": "self.spec.txt.values.all(v, v.matches('(a?){400}b'))",
    "an oversized pattern": "self.spec.name.matches('\\\\pL{900}')",
    "growth by replacement": "self.spec.name.replace('', self.spec.name).replace('', self.spec.name).size() > 1",
    "growth by nesting": nested(8),
    "formatting": "'%s'.format([self.spec.name]) == 'x'",
    "a very long expression": " && ".join(["true"] * 2000),
    "very deep nesting": "(" * 200 + "true" + ")" * 200,
}


@pytest.mark.parametrize("expression", HOSTILE.values(), ids=HOSTILE.keys())
def test_provider_with_an_expensive_expression_is_rejected(expression: str) -> None:
    assert validate(rule("recordSet", expression)) == {(f"{P}.recordSet.{RULE}", "INVALID")}


def test_combined_cost_and_number_of_expressions_are_limited() -> None:
    heavy = {"rule": "self.spec.txt.values.map(v, v + v).size() > 1"}

    assert validate({f"{V}.recordSet.validationRules": [heavy]}) == set()
    assert validate({f"{V}.recordSet.validationRules": [heavy] * 10}) == {(f"{P}.recordSet", "TOO_MANY")}
    assert validate({f"{V}.recordSet.validationRules": [heavy] * 65}) == {
        (f"{P}.recordSet.validationRules", "TOO_MANY")
    }


@pytest.mark.parametrize(
    "spec", [None, [], {"versions": {}}, {"versions": [1, "x", None]}, {"versions": [{"recordSet": []}]}]
)
def test_malformed_spec_is_rejected_without_raising(spec: object) -> None:
    assert validate_provider({"metadata": {"name": "x"}, "spec": spec}) != []
