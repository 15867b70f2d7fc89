"""Tests for RecordSet admission."""

from typing import Any

import pytest

from controllers.core.providercontract.contract import provider_not_found
from controllers.core.webhook.claims import validate_record_set
from lib.base.field import FieldError
from lib.zonemodel.rrset import MAX_ANSWER_OCTETS
from tests.controllers.core.webhook.build import ABSENT, BODIES, RESOLUTION, TYPES, contract, error_summary, record_set


def validate(record_type: str, changes: dict[str, Any], domain: str | None = "example.com") -> list[FieldError]:
    return validate_record_set(record_set(record_type, changes), None, RESOLUTION, domain)


def test_record_set_must_fit_in_one_dns_message() -> None:
    assert validate("TXT", {"spec.txt.values": MOST_TEXT[:-1]}) == []
    ruleless = contract({f"spec.versions.0.recordSet.{name}": [] for name in ("disableValidations", "validationRules")})
    for count, expected in ((len(MOST_ADDRESSES) - 1, set()), (len(MOST_ADDRESSES), {("spec.a", "TOO_LONG")})):
        manifest = record_set("A", {"spec.a.addresses": MOST_ADDRESSES[:count]})
        assert error_summary(validate_record_set(manifest, None, ruleless, None)) == expected
    manifest = record_set("CAA", {"spec.caa.records.0.value": "x" * 65240})
    assert error_summary(validate_record_set(manifest, None, ruleless, None)) == {("spec.caa", "TOO_LONG")}


def test_oversized_record_set_error_states_the_limit() -> None:
    (error,) = validate("TXT", {"spec.txt.values": MOST_TEXT})
    assert str(MAX_ANSWER_OCTETS) in error.allowed


@pytest.mark.parametrize("record_type", TYPES)
def test_valid_record_set_of_each_type_is_allowed(record_type: str) -> None:
    assert validate(record_type, {}) == []


MOST_ADDRESSES = [f"10.0.{number // 256}.{number % 256}" for number in range(MAX_ANSWER_OCTETS // 16 + 1)]
MOST_TEXT = [f"{number:05}" + "x" * 3995 for number in range(17)]

INVALID_CASES: list[tuple[str, str, dict[str, Any], set[tuple[str, str]]]] = [
    ("require spec.zoneRef", "A", {"spec.zoneRef": ABSENT}, {("spec.zoneRef", "REQUIRED")}),
    ("zoneRef is an object", "A", {"spec.zoneRef": "example"}, {("spec.zoneRef", "TYPE_INVALID")}),
    ("zoneRef has a name", "A", {"spec.zoneRef": {}}, {("spec.zoneRef.name", "REQUIRED")}),
    ("zoneRef names an object", "A", {"spec.zoneRef.name": "Example"}, {("spec.zoneRef.name", "INVALID")}),
    ("zoneRef names a namespace", "A", {"spec.zoneRef.namespace": "a.b"}, {("spec.zoneRef.namespace", "INVALID")}),
    ("require spec.provider", "A", {"spec.provider": ABSENT}, {("spec.provider", "REQUIRED")}),
    ("require spec.provider.name", "A", {"spec.provider.name": ""}, {("spec.provider.name", "REQUIRED")}),
    ("require spec.provider.version", "A", {"spec.provider.version": ABSENT}, {("spec.provider.version", "REQUIRED")}),
    ("require spec.type", "A", {"spec.type": ABSENT}, {("spec.type", "REQUIRED")}),
    ("unknown type", "A", {"spec.type": "SOA"}, {("spec.type", "NOT_SUPPORTED")}),
    ("require spec.name", "A", {"spec.name": ABSENT}, {("spec.name", "REQUIRED")}),
    ("spec.name is not empty", "A", {"spec.name": ""}, {("spec.name", "REQUIRED")}),
    ("spec.options by schema: type", "A", {"spec.options": {"raw": "yes"}}, {("spec.options.raw", "TYPE_INVALID")}),
    ("spec.options by schema: unknown", "A", {"spec.options": {"rwa": True}}, {("spec.options.rwa", "FORBIDDEN")}),
    ("spec.adoption by schema", "A", {"spec.adoption": {"recordID": 1}}, {("spec.adoption.recordID", "TYPE_INVALID")}),
    ("name: uppercase", "A", {"spec.name": "WWW"}, {("spec.name", "INVALID")}),
    ("name: Unicode", "A", {"spec.name": "bücher"}, {("spec.name", "INVALID")}),
    ("name: empty label", "A", {"spec.name": "a..b"}, {("spec.name", "INVALID")}),
    ("name: trailing dot", "A", {"spec.name": "www."}, {("spec.name", "INVALID")}),
    ("name: long label", "A", {"spec.name": "a" * 64}, {("spec.name", "INVALID")}),
    ("name: hyphen at the end", "A", {"spec.name": "a-"}, {("spec.name", "INVALID")}),
    ("name: wildcard inside", "A", {"spec.name": "a.*.b"}, {("spec.name", "INVALID")}),
    ("name: leading hyphen", "A", {"spec.name": "-a"}, {("spec.name", "INVALID")}),
    ("require spec.ttl", "A", {"spec.ttl": ABSENT}, {("spec.ttl", "REQUIRED")}),
    ("spec.ttl at least 1", "A", {"spec.ttl": 0}, {("spec.ttl", "INVALID")}),
    ("spec.ttl at most 2147483647", "A", {"spec.ttl": 2**31}, {("spec.ttl", "INVALID")}),
    ("spec.ttl is an integer", "A", {"spec.ttl": True}, {("spec.ttl", "TYPE_INVALID")}),
    ("A: require addresses", "A", {"spec.a": ABSENT}, {("spec.a.addresses", "REQUIRED")}),
    ("A: addresses not empty", "A", {"spec.a.addresses": []}, {("spec.a.addresses", "REQUIRED")}),
    ("A: IPv4", "A", {"spec.a.addresses": ["2001:db8::1"]}, {("spec.a.addresses[0]", "INVALID")}),
    ("A: dotted decimal", "A", {"spec.a.addresses": ["192.0.2.01"]}, {("spec.a.addresses[0]", "INVALID")}),
    ("A: an item of another type", "A", {"spec.a.addresses": [{}]}, {("spec.a.addresses[0]", "INVALID")}),
    ("A: duplicate", "A", {"spec.a.addresses": ["192.0.2.1"] * 2}, {("spec.a.addresses[1]", "DUPLICATE")}),
    ("AAAA: require addresses", "AAAA", {"spec.aaaa": {}}, {("spec.aaaa.addresses", "REQUIRED")}),
    ("AAAA: IPv6", "AAAA", {"spec.aaaa.addresses": ["192.0.2.1"]}, {("spec.aaaa.addresses[0]", "INVALID")}),
    ("AAAA: no zone", "AAAA", {"spec.aaaa.addresses": ["fe80::1%eth0"]}, {("spec.aaaa.addresses[0]", "INVALID")}),
    (
        "AAAA: duplicates are compared as addresses",
        "AAAA",
        {"spec.aaaa.addresses": ["2001:db8::1", "2001:DB8:0:0::1"]},
        {("spec.aaaa.addresses[1]", "DUPLICATE")},
    ),
    ("TXT: require values", "TXT", {"spec.txt": ABSENT}, {("spec.txt.values", "REQUIRED")}),
    ("TXT: non-empty", "TXT", {"spec.txt.values": [""]}, {("spec.txt.values[0]", "REQUIRED")}),
    ("TXT: 4000 octets", "TXT", {"spec.txt.values": ["a" * 4001]}, {("spec.txt.values[0]", "TOO_LONG")}),
    ("TXT: duplicate", "TXT", {"spec.txt.values": ["a", "b", "a"]}, {("spec.txt.values[2]", "DUPLICATE")}),
    ("TXT: printable ASCII", "TXT", {"spec.txt.values": ["a\tb"]}, {("spec.txt.values[0]", "INVALID")}),
    ("TXT: ASCII", "TXT", {"spec.txt.values": ["é"]}, {("spec.txt.values[0]", "INVALID")}),
    ("CNAME: apex", "CNAME", {"spec.name": "@"}, {("spec.name", "FORBIDDEN")}),
    ("CNAME: require target", "CNAME", {"spec.cname": {}}, {("spec.cname.target", "REQUIRED")}),
    ("CNAME: lowercase", "CNAME", {"spec.cname.target": "WWW.example.net"}, {("spec.cname.target", "INVALID")}),
    ("CNAME: no trailing dot", "CNAME", {"spec.cname.target": "a.example."}, {("spec.cname.target", "INVALID")}),
    ("CNAME: no address", "CNAME", {"spec.cname.target": "192.0.2.1"}, {("spec.cname.target", "INVALID")}),
    ("CNAME: no IPv6 address", "CNAME", {"spec.cname.target": "2001:db8::1"}, {("spec.cname.target", "INVALID")}),
    ("CNAME: no URL", "CNAME", {"spec.cname.target": "https://example.net/"}, {("spec.cname.target", "INVALID")}),
    ("CNAME: no URI", "CNAME", {"spec.cname.target": "mailto:a@example.net"}, {("spec.cname.target", "INVALID")}),
    ("MX: require records", "MX", {"spec.mx": ABSENT}, {("spec.mx.records", "REQUIRED")}),
    ("MX: not empty", "MX", {"spec.mx.records": []}, {("spec.mx.records", "REQUIRED")}),
    ("MX: preference", "MX", {"spec.mx.records.0.preference": 65536}, {("spec.mx.records[0].preference", "INVALID")}),
    (
        "MX: no preference",
        "MX",
        {"spec.mx.records.0.preference": ABSENT},
        {("spec.mx.records[0].preference", "REQUIRED")},
    ),
    ("MX: exchange", "MX", {"spec.mx.records.0.exchange": ABSENT}, {("spec.mx.records[0].exchange", "REQUIRED")}),
    (
        "MX: canonical",
        "MX",
        {"spec.mx.records.0.exchange": "Mail.example"},
        {("spec.mx.records[0].exchange", "INVALID")},
    ),
    ("MX: no address", "MX", {"spec.mx.records.0.exchange": "192.0.2.1"}, {("spec.mx.records[0].exchange", "INVALID")}),
    ("MX: no URL", "MX", {"spec.mx.records.0.exchange": "smtp://a"}, {("spec.mx.records[0].exchange", "INVALID")}),
    (
        "MX: Null MX is alone",
        "MX",
        {"spec.mx.records": [{"preference": 0, "exchange": "."}, {"preference": 10, "exchange": "a.example"}]},
        {("spec.mx.records", "INVALID")},
    ),
    (
        "MX: Null MX has preference 0",
        "MX",
        {"spec.mx.records": [{"preference": 10, "exchange": "."}]},
        {("spec.mx.records[0].preference", "INVALID")},
    ),
    (
        "MX: duplicate pair",
        "MX",
        {"spec.mx.records": [{"preference": 10, "exchange": "a.example"}] * 2},
        {("spec.mx.records[1]", "DUPLICATE")},
    ),
    ("CAA: require records", "CAA", {"spec.caa": ABSENT}, {("spec.caa.records", "REQUIRED")}),
    ("CAA: not empty", "CAA", {"spec.caa.records": []}, {("spec.caa.records", "REQUIRED")}),
    ("CAA: flags", "CAA", {"spec.caa.records.0.flags": 256}, {("spec.caa.records[0].flags", "INVALID")}),
    ("CAA: no flags", "CAA", {"spec.caa.records.0.flags": ABSENT}, {("spec.caa.records[0].flags", "REQUIRED")}),
    ("CAA: tag", "CAA", {"spec.caa.records.0.tag": "Issue"}, {("spec.caa.records[0].tag", "INVALID")}),
    ("CAA: tag alphabet", "CAA", {"spec.caa.records.0.tag": "is-sue"}, {("spec.caa.records[0].tag", "INVALID")}),
    ("CAA: value", "CAA", {"spec.caa.records.0.value": ""}, {("spec.caa.records[0].value", "REQUIRED")}),
    (
        "CAA: duplicate triple",
        "CAA",
        {"spec.caa.records": [{"flags": 0, "tag": "issue", "value": "a"}] * 2},
        {("spec.caa.records[1]", "DUPLICATE")},
    ),
    ("NS: apex", "NS", {"spec.name": "@"}, {("spec.name", "FORBIDDEN")}),
    ("NS: wildcard", "NS", {"spec.name": "*"}, {("spec.name", "FORBIDDEN")}),
    ("NS: wildcard below", "NS", {"spec.name": "*.sub"}, {("spec.name", "FORBIDDEN")}),
    ("NS: require servers", "NS", {"spec.ns": ABSENT}, {("spec.ns.nameServers", "REQUIRED")}),
    ("NS: not empty", "NS", {"spec.ns.nameServers": []}, {("spec.ns.nameServers", "REQUIRED")}),
    ("NS: canonical", "NS", {"spec.ns.nameServers": ["NS1.example"]}, {("spec.ns.nameServers[0]", "INVALID")}),
    ("NS: no address", "NS", {"spec.ns.nameServers": ["192.0.2.1"]}, {("spec.ns.nameServers[0]", "INVALID")}),
    ("NS: no URL", "NS", {"spec.ns.nameServers": ["dns://a"]}, {("spec.ns.nameServers[0]", "INVALID")}),
    ("NS: duplicate", "NS", {"spec.ns.nameServers": ["a.example"] * 2}, {("spec.ns.nameServers[1]", "DUPLICATE")}),
    ("TXT: exceeds DNS message size", "TXT", {"spec.txt.values": MOST_TEXT}, {("spec.txt", "TOO_LONG")}),
    ("A: a null item", "A", {"spec.a.addresses": [None]}, {("spec.a.addresses[0]", "INVALID")}),
    ("A: no list", "A", {"spec.a.addresses": "192.0.2.1"}, {("spec.a.addresses", "TYPE_INVALID")}),
    ("AAAA: not empty", "AAAA", {"spec.aaaa.addresses": []}, {("spec.aaaa.addresses", "REQUIRED")}),
    ("TXT: not empty", "TXT", {"spec.txt.values": []}, {("spec.txt.values", "REQUIRED")}),
    (
        "TXT: octets, not characters",
        "TXT",
        {"spec.txt.values": ["é" * 2001], "spec.options": {"raw": True}},
        {("spec.txt.values[0]", "TOO_LONG")},
    ),
    (
        "MX: negative preference",
        "MX",
        {"spec.mx.records.0.preference": -1},
        {("spec.mx.records[0].preference", "INVALID")},
    ),
    (
        "MX: no URI",
        "MX",
        {"spec.mx.records.0.exchange": "mailto:a@example.net"},
        {("spec.mx.records[0].exchange", "INVALID")},
    ),
    ("MX: no dot", "MX", {"spec.mx.records.0.exchange": "a.example."}, {("spec.mx.records[0].exchange", "INVALID")}),
    ("CAA: negative flags", "CAA", {"spec.caa.records.0.flags": -1}, {("spec.caa.records[0].flags", "INVALID")}),
    ("CAA: no tag", "CAA", {"spec.caa.records.0.tag": ABSENT}, {("spec.caa.records[0].tag", "REQUIRED")}),
    ("CAA: no value", "CAA", {"spec.caa.records.0.value": ABSENT}, {("spec.caa.records[0].value", "REQUIRED")}),
    ("NS: no dot", "NS", {"spec.ns.nameServers": ["a.example."]}, {("spec.ns.nameServers[0]", "INVALID")}),
    ("NS: no IPv6 address", "NS", {"spec.ns.nameServers": ["2001:db8::1"]}, {("spec.ns.nameServers[0]", "INVALID")}),
    ("NS: no URI", "NS", {"spec.ns.nameServers": ["mailto:a@b.c"]}, {("spec.ns.nameServers[0]", "INVALID")}),
    ("CNAME: not empty", "CNAME", {"spec.cname.target": ""}, {("spec.cname.target", "REQUIRED")}),
    ("CNAME: Unicode", "CNAME", {"spec.cname.target": "bücher.example"}, {("spec.cname.target", "INVALID")}),
    ("validationRules", "A", {"spec.options": {"alias": True}}, {("spec", "INVALID")}),
    ("FQDN length", "A", {"spec.name": ".".join(["a" * 60] * 4)}, {("spec.name", "INVALID")}),
]


@pytest.mark.parametrize(
    ("record_type", "changes", "expected"), [row[1:] for row in INVALID_CASES], ids=[row[0] for row in INVALID_CASES]
)
def test_invalid_record_set_reports_field_and_reason(
    record_type: str, changes: dict[str, Any], expected: set[tuple[str, str]]
) -> None:
    assert error_summary(validate(record_type, changes)) == expected


@pytest.mark.parametrize("record_type", TYPES)
@pytest.mark.parametrize("other", TYPES)
def test_body_of_another_record_type_is_forbidden(record_type: str, other: str) -> None:
    expected = set() if record_type == other else {(f"spec.{other.lower()}", "FORBIDDEN")}

    assert (
        error_summary(validate(record_type, {f"spec.{key}": body for key, body in BODIES[other].items()})) == expected
    )


VALID_CASES: list[tuple[str, str, dict[str, Any]]] = [
    ("the apex", "A", {"spec.name": "@"}),
    ("a wildcard", "A", {"spec.name": "*"}),
    ("a wildcard below a name", "A", {"spec.name": "*.app"}),
    ("underscores on A", "A", {"spec.name": "old_host"}),
    ("classless delegation", "NS", {"spec.name": "176/28", "spec.ns.nameServers": ["ns_1.example.net"]}),
    ("classless target", "CNAME", {"spec.cname.target": "190.176/28.2.0.192.in-addr.arpa"}),
    ("underscores on TXT", "TXT", {"spec.name": "_dmarc"}),
    (
        "underscores on CNAME and its target",
        "CNAME",
        {"spec.name": "_acme-challenge", "spec.cname.target": "_a.example"},
    ),
    ("4000 octets of text", "TXT", {"spec.txt.values": ["a" * 4000]}),
    ("Null MX", "MX", {"spec.mx.records": [{"preference": 0, "exchange": "."}]}),
    ("the highest ttl", "A", {"spec.ttl": 2**31 - 1}),
    ("an explicit namespace of the zone", "A", {"spec.zoneRef.namespace": "dns"}),
]


@pytest.mark.parametrize(
    ("record_type", "changes"), [row[1:] for row in VALID_CASES], ids=[row[0] for row in VALID_CASES]
)
def test_valid_record_set_variant_is_allowed(record_type: str, changes: dict[str, Any]) -> None:
    assert validate(record_type, changes) == []


ALIAS = {"spec.options": {"alias": True}, "spec.ttl": ABSENT}
TOGGLE_CASES: list[tuple[str, str, dict[str, Any]]] = [
    ("require-ttl", "A", ALIAS),
    ("require-a-addresses", "A", {**ALIAS, "spec.a": ABSENT}),
    ("require-aaaa-addresses", "AAAA", {**ALIAS, "spec.aaaa": ABSENT}),
    ("require-txt-values", "TXT", {**ALIAS, "spec.txt": ABSENT}),
    ("forbid-cname-apex", "CNAME", {**ALIAS, "spec.name": "@"}),
    ("forbid-txt-non-printable-ascii", "TXT", {"spec.options": {"raw": True}, "spec.txt.values": ["bücher\n"]}),
]


@pytest.mark.parametrize(
    ("record_type", "changes"), [row[1:] for row in TOGGLE_CASES], ids=[row[0] for row in TOGGLE_CASES]
)
def test_toggle_disables_its_validation_when_true(record_type: str, changes: dict[str, Any]) -> None:
    assert validate(record_type, changes) == []
    assert validate(record_type, {**changes, "spec.options": ABSENT}) != []


@pytest.mark.parametrize(
    ("record_type", "changes"), [row[1:] for row in TOGGLE_CASES], ids=[row[0] for row in TOGGLE_CASES]
)
def test_all_validations_apply_when_the_provider_has_no_toggles(record_type: str, changes: dict[str, Any]) -> None:
    record_contract = "spec.versions.0.recordSet"
    plain = contract({f"{record_contract}.disableValidations": ABSENT, f"{record_contract}.validationRules": ABSENT})
    manifest = record_set(record_type, {**changes, "spec.options": ABSENT})

    assert error_summary(validate_record_set(manifest, None, plain, None)) == error_summary(
        validate(record_type, {**changes, "spec.options": ABSENT})
    )


def test_optional_ttl_is_validated_when_present() -> None:
    error = error_summary(validate_record_set(record_set("A", {"spec.ttl": 0}), None, None, None))

    assert error == {("spec.ttl", "INVALID")}


def test_unsupported_type_error_lists_supported_types() -> None:
    few = contract({"spec.versions.0.recordSet.supportedTypes": ["A", "TXT"]})

    (error,) = validate_record_set(record_set("MX"), None, few, None)

    assert (error.field, error.found) == ("spec.type", '"MX"')
    assert error.allowed.endswith("(A, TXT)")


def test_missing_provider_is_reported_and_optional_validations_are_skipped() -> None:
    manifest = record_set("A", {"spec.ttl": ABSENT, "spec.a.addresses": ["x"]})

    errors = validate_record_set(manifest, None, provider_not_found("edge.example.com"), None)

    assert error_summary(errors) == {("spec.provider.name", "INVALID_PROVIDER"), ("spec.a.addresses[0]", "INVALID")}
    assert "InvalidProvider" in errors[0].message


def test_payload_without_schema_reports_invalid_provider() -> None:
    bare = contract(
        {
            "spec.versions.0.recordSet.schemas": {},
            "spec.versions.0.recordSet.validationRules": [],
            "spec.versions.0.recordSet.disableValidations": [],
        }
    )

    errors = validate_record_set(record_set("A", {"spec.options": {"x": 1}}), None, bare, None)

    assert error_summary(errors) == {("spec.options", "INVALID_PROVIDER")}


def test_rule_evaluation_error_names_the_rule() -> None:
    rule = {"rule": "self.spec.options.alias", "message": "unused"}
    careless = contract({"spec.versions.0.recordSet.validationRules": [rule]})

    (error,) = validate_record_set(record_set(), None, careless, None)

    assert error.field == "spec"
    assert "recordSet.validationRules[0]" in error.allowed
    assert "self.spec.options.alias" in error.found


def test_rule_evaluation_error_is_suppressed_when_other_errors_exist() -> None:
    rule = {"rule": "self.spec.ttl > 10", "message": "unused"}
    strict = contract({"spec.versions.0.recordSet.validationRules": [rule]})

    assert error_summary(validate_record_set(record_set("A", {"spec.ttl": ABSENT}), None, strict, None)) == {
        ("spec.ttl", "REQUIRED")
    }


def test_all_errors_are_reported_in_validation_order() -> None:
    manifest = record_set(
        "A",
        {
            "spec.zoneRef": ABSENT,
            "spec.provider.version": "v9",
            "spec.options": {"raw": 1},
            "spec.name": "WWW.",
            "spec.ttl": 0,
            "spec.txt": {"values": ["x"]},
            "spec.a.addresses": ["nonsense", "192.0.2.1", "192.0.2.1"],
        },
    )

    errors = validate_record_set(manifest, None, RESOLUTION, None)

    assert [error.field for error in errors] == [
        "spec.zoneRef",
        "spec.options.raw",
        "spec.name",
        "spec.ttl",
        "spec.txt",
        "spec.a.addresses[0]",
        "spec.a.addresses[2]",
    ]


@pytest.mark.parametrize("name", ["zoneRef", "provider", "type", "name"])
def test_zone_ref_provider_type_and_name_are_immutable(name: str) -> None:
    other = {
        "zoneRef": {"name": "other"},
        "provider": {"name": "edge.example.com", "version": "v2"},
        "type": "AAAA",
        "name": "x",
    }
    old = record_set("A", {f"spec.{name}": other[name]})

    errors = validate_record_set(record_set(), old, RESOLUTION, None)

    assert error_summary(errors) == {(f"spec.{name}", "FORBIDDEN")}


def test_ttl_and_body_are_mutable() -> None:
    assert (
        validate_record_set(
            record_set(), record_set("A", {"spec.ttl": 5, "spec.a.addresses": ["192.0.2.9"]}), RESOLUTION, None
        )
        == []
    )


@pytest.mark.parametrize("spec", [None, [], "x", 7, {"type": [], "name": {}, "zoneRef": 1, "provider": "x"}])
def test_malformed_spec_is_rejected_without_raising(spec: object) -> None:
    errors = validate_record_set({"metadata": {}, "spec": spec}, None, None, None)

    assert {"spec.zoneRef", "spec.provider", "spec.type", "spec.name"} <= {error.field for error in errors}
