"""Tests for payload validation and conversion during composition."""

from collections import Counter
from dataclasses import replace
from typing import Any

import pytest

from controllers.api.condition import ConditionResult, ConditionStatus, Reason
from controllers.api.provider import Provider
from controllers.api.record_set import MAX_ERRORS_PER_FIELD, RecordSet
from controllers.api.zone_unit import UnitRecordSet
from controllers.core.providercontract.conversion import (
    ConversionFailed,
    ConversionKey,
    ConversionOutcome,
    ConversionRequest,
    ConversionUnavailable,
    Converted,
)
from controllers.core.state.inputs import ZoneInputs
from controllers.core.webhook.zone_unit import validate_zone_unit
from controllers.core.zoneunit.cache import CompositionCache
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.composition import Composition
from controllers.core.zoneunit.conversion import conversion_requests
from lib.kube.objects import ObjectKey
from tests.controllers.core.build import (
    TYPES,
    WEBHOOK,
    deleting,
    inputs,
    provider,
    record_set,
    schema,
    two_versions,
    units,
    zone,
    zone_class,
)
from tests.controllers.core.declaration.payloads import RAW_SCHEMA

TRUE, FALSE, UNKNOWN = ConditionStatus.TRUE, ConditionStatus.FALSE, ConditionStatus.UNKNOWN
MODE = schema(mode={"type": "string", "enum": ["raw", "plain"]})
ID = schema(id={"type": "string", "maxLength": 4})
STRICT: dict[str, Any] = {
    "zone": {
        "schemas": {"adoption": ID},
        "validationRules": [{"rule": "self.spec.domainName != 'bad.example'", "message": "Not this domain."}],
    },
    "recordSet": {
        "supportedTypes": TYPES,
        "schemas": {"options": MODE, "adoption": ID},
        "validationRules": [
            {"rule": "self.metadata.namespace != 'loud' || self.spec.ttl >= 60", "message": "At least 60 seconds."},
            {"rule": "!has(self.spec.adoption) || self.spec.adoption.id.startsWith('Z')", "message": "An id is Z…."},
        ],
        "disableValidations": [
            {"name": name, "when": "self.spec.?options.?mode.orValue('') == 'plain'"}
            for name in ("require-ttl", "require-a-addresses", "forbid-cname-apex")
        ],
    },
}
TO_RAW = "{'options': {'raw': self.options.mode == 'raw'}}"
PENDING_CONVERSION = "conversion webhook dns-system/convert to convert spec.options from v1alpha1 to v2"


def acceptance(composition: Composition, claim: RecordSet) -> ConditionResult:
    return composition.record_results[claim.key]


def items(composition: Composition) -> dict[ObjectKey, UnitRecordSet]:
    assert composition.parts is not None
    return {item.key: item for spec in composition.parts.values() for item in spec.record_sets}


@pytest.mark.parametrize(
    ("claim", "reason", "expected_text"),
    [
        (record_set("a", options={"mode": "raw"}), Reason.ACCEPTED, ""),
        (record_set("a", options={}), Reason.ACCEPTED, ""),
        (record_set("a", adoption={"id": "Z123"}), Reason.ACCEPTED, ""),
        (record_set("a", options={"mode": "odd"}), Reason.INVALID_PROVIDER_PAYLOAD, 'spec.options.mode: found "odd"'),
        (record_set("a", options={"mood": "raw"}), Reason.INVALID_PROVIDER_PAYLOAD, "spec.options.mood"),
        (record_set("a", adoption={"id": "Z1234"}), Reason.INVALID_PROVIDER_PAYLOAD, "spec.adoption.id"),
        (record_set("a", adoption={"id": "X"}), Reason.INVALID_PROVIDER_PAYLOAD, "An id is Z…."),
        (record_set("a", adoption={}), Reason.INVALID_PROVIDER_PAYLOAD, "validationRules[1]"),
        (record_set("a", namespace="team", ttl=10), Reason.ACCEPTED, ""),
        (record_set("a", ttl=None), Reason.INVALID_PROVIDER_PAYLOAD, "spec.ttl: found nothing"),
        (record_set("a", a=None, ttl=None, options={"mode": "plain"}), Reason.ACCEPTED, ""),
        (record_set("a", type="A", options={"mode": "raw"}), Reason.INVALID_PROVIDER_PAYLOAD, "spec.a: found nothing"),
        (
            record_set("a", type="A", a={"addresses": ["1.2.3"]}),
            Reason.INVALID_PROVIDER_PAYLOAD,
            "spec.a.addresses[0]: ",
        ),
        (record_set("a", type="MX", options={"mode": "plain"}), Reason.INVALID_PROVIDER_PAYLOAD, "spec.mx"),
        (
            record_set("a", "@", type="CNAME", cname={"target": "x.test"}),
            Reason.INVALID_PROVIDER_PAYLOAD,
            "spec.name",
        ),
        (
            record_set("a", "@", type="CNAME", cname={"target": "x.test"}, options={"mode": "plain"}),
            Reason.ACCEPTED,
            "",
        ),
    ],
)
def test_record_set_is_validated_against_its_provider_version(
    claim: RecordSet, reason: Reason, expected_text: str
) -> None:
    composed = compose(inputs(claim, provider=provider(**STRICT)))
    assert acceptance(composed, claim).reason is reason, acceptance(composed, claim).message
    assert expected_text in acceptance(composed, claim).message
    assert (claim.key in items(composed)) is (reason is Reason.ACCEPTED)


@pytest.mark.parametrize(
    ("spec", "field"),
    [
        ({"type": "A", "a": {"addresses": ["192.0.2.1", "192.0.2.1"]}}, "spec.a.addresses[1]"),
        ({"type": "AAAA", "aaaa": {"addresses": ["::1", "0::1"]}}, "spec.aaaa.addresses[1]"),
        ({"type": "TXT", "txt": {"values": [""]}}, "spec.txt.values[0]"),
        ({"type": "TXT", "txt": {"values": ["x", "x"]}}, "spec.txt.values[1]"),
        ({"type": "TXT", "txt": {"values": ["x" * 4001]}}, "spec.txt.values[0]"),
        ({"type": "CNAME", "cname": {"target": "Upper.example.net"}}, "spec.cname.target"),
        ({"type": "CNAME", "cname": {"target": "192.0.2.1"}}, "spec.cname.target"),
        ({"type": "MX", "mx": {"records": [{"preference": 1, "exchange": "."}]}}, "spec.mx.records[0].preference"),
        ({"type": "MX", "mx": {"records": [{"preference": 1, "exchange": "a.test."}]}}, "spec.mx.records[0].exchange"),
        ({"type": "CAA", "caa": {"records": [{"flags": 0, "tag": "Issue", "value": "x"}]}}, "spec.caa.records[0].tag"),
        ({"type": "NS", "ns": {"nameServers": ["ns.example.net", "ns.example.net"]}}, "spec.ns.nameServers[1]"),
        ({"type": "NS", "name": "@", "ns": {"nameServers": ["ns.example.net"]}}, "spec.name"),
        ({"type": "NS", "name": "*.a", "ns": {"nameServers": ["ns.example.net"]}}, "spec.name"),
        ({"type": "A", "a": {"addresses": ["192.0.2.1"]}, "txt": {"values": ["x"]}}, "spec.txt"),
        ({"type": "A", "name": "-a", "a": {"addresses": ["192.0.2.1"]}}, "spec.name"),
        ({"type": "A", "name": "Www", "a": {"addresses": ["192.0.2.1"]}}, "spec.name"),
        ({"type": "A", "name": "www.", "a": {"addresses": ["192.0.2.1"]}}, "spec.name"),
        ({"type": "A", "name": "", "a": {"addresses": ["192.0.2.1"]}}, "spec.name"),
        ({"type": "A", "name": "b\u00fccher", "a": {"addresses": ["192.0.2.1"]}}, "spec.name"),
    ],
)
def test_invalid_record_set_is_rejected_without_blocking_others(spec: dict[str, Any], field: str) -> None:
    """Invalid objects can exist when a Provider disables validations or admission is bypassed."""
    disabled = ["require-a-addresses", "require-aaaa-addresses", "require-txt-values"]
    toggles = [{"name": name, "when": "true"} for name in disabled]
    lax = provider(recordSet={"supportedTypes": TYPES, "disableValidations": toggles})
    body = {field: value for field, value in spec.items() if field != "name"}
    bad, good = record_set("bad", spec.get("name", "bad"), **body), record_set("good", "good")
    composed = compose(inputs(bad, good, provider=lax))
    assert acceptance(composed, bad).reason in {Reason.INVALID_PROVIDER_PAYLOAD, Reason.INVALID_ZONE_REF}
    assert f"{field}: found " in acceptance(composed, bad).message
    assert set(items(composed)) == {good.key}
    (unit,) = units(composed)
    raw = {"metadata": {"name": unit.meta.name, "namespace": unit.meta.namespace}, "spec": unit.spec.dump()}
    assert validate_zone_unit(raw, None, None) == []


@pytest.mark.parametrize(
    ("spec", "reported"),
    [
        (
            {"type": "A", "a": {"addresses": []}},
            "spec.a.addresses: found [], expected a valid value (list should",
        ),
        ({"type": "A", "a": {}}, "spec.a.addresses: found {}, expected a valid value (field required"),
        (
            {"type": "A", "a": {"addresses": ["192.0.2.1"]}, "ttl": 0},
            "spec.ttl: found 0, expected a valid value (",
        ),
        (
            {"type": "MX", "mx": {"records": [{"preference": 70000, "exchange": "a.test"}]}},
            "spec.mx.records[0].preference: found 70000",
        ),
        ({"type": "A", "a": {"addresses": ["192.0.2.1"]}, "mx": {"records": []}}, "spec.mx.records: found []"),
    ],
)
def test_unparsable_field_is_reported_in_the_accepted_condition(spec: dict[str, Any], reported: str) -> None:
    bad, good = record_set("bad", "bad", **spec), record_set("good", "good")
    composed = compose(inputs(bad, good))
    assert acceptance(composed, bad).reason is Reason.INVALID_PROVIDER_PAYLOAD
    assert acceptance(composed, bad).message.startswith(reported)
    assert acceptance(composed, bad).message.count("; ") == 0
    assert set(items(composed)) == {good.key}


@pytest.mark.slow
def test_parse_errors_are_capped_per_field() -> None:
    claim = record_set("bad", type="MX", ttl=0, mx={"records": [{}] * 20_000})
    fields = Counter(each.field for each in claim.spec.invalid_fields)
    assert fields == {"ttl": 1, "mx": MAX_ERRORS_PER_FIELD}
    assert acceptance(compose(inputs(claim)), claim).reason is Reason.INVALID_PROVIDER_PAYLOAD


@pytest.mark.parametrize("body", [{"a": {}}, {"a": {"addresses": []}}, {"a": None}, {}])
def test_empty_body_is_treated_as_absent_when_optional(body: dict[str, Any]) -> None:
    toggle = {"name": "require-a-addresses", "when": "true"}
    claim = record_set("a", type="A", **body)
    contract = {"supportedTypes": TYPES, "disableValidations": [toggle]}
    composed = compose(inputs(claim, provider=provider(recordSet=contract)))
    assert acceptance(composed, claim).accepted
    assert items(composed)[claim.key].a is None


def test_body_of_another_type_is_rejected_when_body_is_optional() -> None:
    """Otherwise admission would reject the ZoneUnit."""
    mx = {"records": [{"preference": 1, "exchange": "mail.test"}]}
    claim = record_set("a", type="A", mx=mx)
    toggle = {"name": "require-a-addresses", "when": "true"}
    contract = {"supportedTypes": TYPES, "disableValidations": [toggle]}
    composed = compose(inputs(claim, provider=provider(recordSet=contract)))
    assert acceptance(composed, claim).message.startswith("spec.mx: found an object, expected nothing")
    assert not items(composed)


def test_unparsable_update_keeps_records_and_allows_deletion() -> None:
    www = record_set("www")
    stored = units(compose(inputs(www)))
    spec: dict[str, Any] = {"type": "A", "a": {"addresses": []}}
    edited = record_set("www", metadata={"generation": 2}, **spec)
    composed = compose(inputs(edited, units=stored))
    assert acceptance(composed, edited).reason is Reason.INVALID_PROVIDER_PAYLOAD
    assert items(composed) == {www.key: stored[0].spec.record_sets[0]}
    gone = record_set("www", metadata=deleting(generation=3), **spec)
    assert items(compose(inputs(gone, units=stored)))[www.key].deletion_requested


@pytest.mark.parametrize("spec", [{"type": "SOA"}, {"ttl": 60, "provider": "hosted"}])
def test_parsing_fails_for_invalid_type_or_provider(spec: dict[str, Any]) -> None:
    with pytest.raises(ValueError, match="RecordSetSpec"):
        record_set("a", **spec)


@pytest.mark.parametrize(("disabled", "taken"), [((), False), (("forbid-txt-non-printable-ascii",), True)])
def test_non_ascii_txt_requires_a_provider_toggle(disabled: tuple[str, ...], taken: bool) -> None:
    toggles = [{"name": name, "when": "true"} for name in disabled]
    claim = record_set("a", type="TXT", txt={"values": ["b\u00fccher"]})
    contract = {"supportedTypes": TYPES, "disableValidations": toggles}
    assert acceptance(compose(inputs(claim, provider=provider(recordSet=contract))), claim).accepted is taken


def test_all_payload_errors_are_reported_together() -> None:
    claim = record_set("a", ttl=None, options={"mode": "odd", "more": 1}, adoption={"id": "12345"})
    message = acceptance(compose(inputs(claim, provider=provider(**STRICT))), claim).message
    for field in ("spec.options.mode", "spec.options.more", "spec.adoption.id", "spec.ttl"):
        assert field in message


@pytest.mark.parametrize(
    ("spec", "reason", "expected_text"),
    [
        ({"adoption": {"id": "Z"}}, Reason.ACCEPTED, ""),
        ({"adoption": {"id": 5}}, Reason.INVALID_PROVIDER_PAYLOAD, "spec.adoption.id: found 5"),
        ({"domainName": "bad.example"}, Reason.INVALID_PROVIDER_PAYLOAD, "Not this domain."),
    ],
)
def test_zone_is_validated_against_its_provider_version(
    spec: dict[str, Any], reason: Reason, expected_text: str
) -> None:
    claim = record_set("a")
    composed = compose(inputs(claim, zone=zone(**spec), provider=provider(**STRICT)))
    assert composed.zone_result is not None
    assert composed.zone_result.reason is reason
    assert expected_text in composed.zone_result.message
    if reason is not Reason.ACCEPTED:
        assert composed.parts is None
        assert acceptance(composed, claim).reason is Reason.ZONE_NOT_ACCEPTED


def test_payload_without_schema_reports_invalid_provider() -> None:
    claim = record_set("a", options={"mode": "raw"})
    assert acceptance(compose(inputs(claim)), claim).reason is Reason.INVALID_PROVIDER
    adopting = compose(inputs(zone=zone(adoption={"id": "Z"})))
    assert adopting.zone_result is not None
    assert adopting.zone_result.reason is Reason.INVALID_PROVIDER


def test_invalid_update_keeps_existing_records() -> None:
    strict = provider(**STRICT)
    www = record_set("www", options={"mode": "raw"})
    before = compose(inputs(www, provider=strict))
    edited = record_set("www", options={"mode": "odd"}, ttl=60, metadata={"generation": 2})
    after = compose(inputs(edited, provider=strict, units=units(before)))
    assert acceptance(after, www).reason is Reason.INVALID_PROVIDER_PAYLOAD
    assert after.parts == before.parts


def test_rules_are_evaluated_again_when_labels_change() -> None:
    rules = [{"rule": "'team' in self.metadata.labels", "message": "A label team."}]
    labelled = provider(recordSet={"supportedTypes": TYPES, "validationRules": rules})
    cache = CompositionCache()
    bare = record_set("www", metadata={"labels": {"x": "y"}})
    assert acceptance(compose(inputs(bare, provider=labelled), cache), bare).reason is Reason.INVALID_PROVIDER_PAYLOAD
    named = record_set("www", metadata={"labels": {"team": "web"}})
    assert acceptance(compose(inputs(named, provider=labelled), cache), named).accepted


def converting(
    to_storage: dict[str, Any] | None, options: dict[str, Any] = RAW_SCHEMA, generation: int = 1, **zone_contract: Any
) -> Provider:
    """Build a Provider that has options.mode in v1alpha1 and options.raw in v2."""
    conversion = {"conversion": {"toStorage": to_storage}} if to_storage else {}
    served = {"recordSet": {"supportedTypes": TYPES, "schemas": {"options": MODE, "adoption": ID}, **conversion}}
    storage = {"recordSet": {"supportedTypes": TYPES, "schemas": {"options": options, "adoption": ID}}}
    return two_versions({**served, **zone_contract}, storage, generation)


@pytest.mark.parametrize(
    ("expression", "reason", "expected_text"),
    [
        (TO_RAW, Reason.ACCEPTED, ""),
        (
            "{'options': self.options}",
            Reason.PROVIDER_CONVERSION_FAILED,
            "invalid for hosted.dns.appthrust.io/v2: options.mode",
        ),
        ("{'option': self.options}", Reason.PROVIDER_CONVERSION_FAILED, "only options and adoption, got 'option'"),
        ("{'options': {'raw': self.adoption.id == ''}}", Reason.PROVIDER_CONVERSION_FAILED, "CEL evaluation error"),
        ("{'options': null}", Reason.ACCEPTED, ""),
        ("{'options': {'raw': 1.0 / 0.0}}", Reason.PROVIDER_CONVERSION_FAILED, "cannot be represented as JSON"),
    ],
)
def test_cel_conversion_output_is_validated_and_stored(expression: str, reason: Reason, expected_text: str) -> None:
    claim = record_set("www", options={"mode": "raw"})
    composed = compose(inputs(claim, provider=converting({"cel": expression})))
    found = acceptance(composed, claim)
    assert (found.reason, found.status) == (reason, TRUE if reason is Reason.ACCEPTED else FALSE), found.message
    assert expected_text in found.message
    if reason is Reason.ACCEPTED:
        assert items(composed)[claim.key].options == (None if "null" in expression else {"raw": True})
        assert composed.parts is not None
        assert composed.parts[0].provider.version == "v2"
    else:
        assert claim.key not in items(composed)


def test_cel_conversion_fails_when_it_returns_bytes() -> None:
    open_options = {
        "openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True, "description": "Any."}
    }
    claim = record_set("www", options={"mode": "raw"})
    with_octets = converting({"cel": "{'options': {'raw': b'abc'}}"}, options=open_options)
    found = acceptance(compose(inputs(claim, provider=with_octets)), claim)
    assert found.reason is Reason.PROVIDER_CONVERSION_FAILED


def test_record_set_without_payloads_skips_conversion() -> None:
    claim = record_set("www")
    composed = compose(inputs(claim, provider=converting({"cel": "{'options': {'raw': self.options.mode == ''}}"})))
    assert acceptance(composed, claim).accepted
    assert items(composed)[claim.key].options is None


def test_conversion_fails_when_the_version_defines_none() -> None:
    claim, plain = record_set("www", options={"mode": "raw"}), record_set("plain", "plain")
    composed = compose(inputs(claim, plain, provider=converting(None)))
    assert acceptance(composed, claim).reason is Reason.PROVIDER_CONVERSION_FAILED
    assert "defines no conversion for RecordSet" in acceptance(composed, claim).message
    assert acceptance(composed, plain).accepted


def test_type_unsupported_by_the_storage_version_is_rejected() -> None:
    claim = record_set("txt", type="TXT", txt={"values": ["x"]})
    lacking = two_versions(storage={"recordSet": {"supportedTypes": ["A"]}})
    found = acceptance(compose(inputs(claim, provider=lacking)), claim)
    assert found.reason is Reason.INVALID_PROVIDER
    assert "v2 supports (A)" in found.message


def pending_requests(composed: ZoneInputs) -> list[ConversionRequest]:
    found = conversion_requests(composed, CompositionCache())
    assert found is not None
    return found


def test_webhook_request_contains_payload_and_context() -> None:
    claim = record_set("www-a", "www", options={"mode": "raw"}, namespace="team")
    (conversion_request,) = pending_requests(
        inputs(claim, record_set("plain", "b"), provider=converting({"webhook": WEBHOOK}, generation=3))
    )
    assert conversion_request.key == ConversionKey("uid-team-www-a", 1, "provider-uid", 3)
    assert (conversion_request.target.kind, conversion_request.from_version, conversion_request.to_version) == (
        "RecordSet",
        "v1alpha1",
        "v2",
    )
    assert conversion_request.provider == "hosted.dns.appthrust.io"
    assert conversion_request.payload == {"options": {"mode": "raw"}}
    assert conversion_request.context == {
        "zone": {"namespace": "team", "name": "example", "domainName": "example.com"},
        "recordSet": {"namespace": "team", "name": "www-a", "recordName": "www", "type": "A"},
    }
    assert (conversion_request.service.namespace, conversion_request.service.name, conversion_request.service.port) == (
        "dns-system",
        "convert",
        443,
    )


@pytest.mark.parametrize(
    "claim",
    [
        record_set("www", options={"mode": "odd"}),
        record_set("www", options={"mode": "raw"}, namespace="stranger"),
        record_set("www", options={"mode": "raw"}, metadata=deleting()),
        record_set("www"),
    ],
    ids=["rejected", "not allowed", "terminating", "without payload"],
)
def test_webhook_is_not_called_when_conversion_is_unnecessary(claim: RecordSet) -> None:
    assert pending_requests(inputs(claim, provider=converting({"webhook": WEBHOOK}))) == []


@pytest.mark.parametrize(
    ("answer", "status", "reason", "expected_text"),
    [
        (None, UNKNOWN, Reason.RECONCILING, f"Waiting for {PENDING_CONVERSION}."),
        (Converted({"options": {"raw": True}}), TRUE, Reason.ACCEPTED, ""),
        (Converted({}), TRUE, Reason.ACCEPTED, ""),
        (Converted({"options": {"raw": "yes"}}), FALSE, Reason.PROVIDER_CONVERSION_FAILED, "options.raw"),
        (Converted({"options": {"mode": "raw"}}), FALSE, Reason.PROVIDER_CONVERSION_FAILED, "options.mode"),
        (Converted({"parameters": {}}), FALSE, Reason.PROVIDER_CONVERSION_FAILED, "'parameters'"),
        (Converted({"options": {"raw": [[]] * 30_000}}), FALSE, Reason.PROVIDER_CONVERSION_FAILED, "too large"),
        (ConversionFailed("it says no"), FALSE, Reason.PROVIDER_CONVERSION_FAILED, "failed: it says no."),
        (
            ConversionUnavailable("no answer"),
            UNKNOWN,
            Reason.PROVIDER_CONVERSION_UNAVAILABLE,
            "not available: no answer.",
        ),
    ],
)
def test_webhook_outcome_determines_the_accepted_condition(
    answer: ConversionOutcome | None, status: ConditionStatus, reason: Reason, expected_text: str
) -> None:
    claim = record_set("www", options={"mode": "raw"})
    new = with_answer(inputs(claim, provider=converting({"webhook": WEBHOOK})), answer)
    composed = compose(new)
    found = acceptance(composed, claim)
    assert (found.status, found.reason) == (status, reason), found.message
    assert expected_text in found.message
    assert (claim.key in items(composed)) is found.accepted


def with_answer(given: ZoneInputs, answer: ConversionOutcome | None) -> ZoneInputs:
    answers = {conversion_request.key: answer for conversion_request in pending_requests(given) if answer is not None}
    return replace(given, conversion_results=answers)


@pytest.mark.parametrize(
    "answer", [None, ConversionUnavailable("no answer"), ConversionFailed("it says no"), Converted({"x": 1})]
)
def test_existing_item_is_kept_until_conversion_succeeds(answer: ConversionOutcome | None) -> None:
    hook = converting({"webhook": WEBHOOK})
    www, other = record_set("www", options={"mode": "raw"}), record_set("other", "other")
    before = compose(with_answer(inputs(www, other, provider=hook), Converted({"options": {"raw": True}})))
    edited = record_set("www", options={"mode": "plain"}, ttl=60, metadata={"generation": 2})
    moved = record_set("other", "other", ttl=77, metadata={"generation": 2})
    after = compose(with_answer(inputs(edited, moved, provider=hook, units=units(before)), answer))
    assert items(after)[www.key] == items(before)[www.key]
    assert items(after)[other.key].ttl == 77
    assert www.key in after.needs_finalizer


def test_cache_picks_up_new_conversion_outcomes() -> None:
    cache = CompositionCache()
    given = inputs(record_set("www", options={"mode": "raw"}), provider=converting({"webhook": WEBHOOK}))
    claim = given.record_sets[0]
    assert acceptance(compose(given, cache), claim).reason is Reason.RECONCILING
    assert acceptance(compose(with_answer(given, ConversionUnavailable("x")), cache), claim).status is UNKNOWN
    composed = compose(with_answer(given, Converted({"options": {"raw": True}})), cache)
    assert items(composed)[claim.key].options == {"raw": True}
    assert acceptance(compose(with_answer(given, ConversionFailed("x")), cache), claim).status is FALSE


def zone_webhook() -> Provider:
    adopting = {"zone": {"schemas": {"adoption": ID}, "conversion": {"toStorage": {"webhook": WEBHOOK}}}}
    storage = {"zone": {"schemas": {"adoption": schema(zoneID={"type": "string"})}}}
    return two_versions(adopting, storage)


@pytest.mark.parametrize(
    ("answer", "status", "reason"),
    [
        (None, UNKNOWN, Reason.RECONCILING),
        (ConversionUnavailable("no answer"), UNKNOWN, Reason.PROVIDER_CONVERSION_UNAVAILABLE),
        (ConversionFailed("no"), FALSE, Reason.PROVIDER_CONVERSION_FAILED),
        (Converted({"adoption": {"id": "Z"}}), FALSE, Reason.PROVIDER_CONVERSION_FAILED),
        (Converted({"adoption": {"zoneID": "Z"}}), TRUE, Reason.ACCEPTED),
    ],
)
def test_zone_is_composed_only_after_its_adoption_is_converted(
    answer: ConversionOutcome | None, status: ConditionStatus, reason: Reason
) -> None:
    claim = record_set("www")
    given = inputs(claim, zone=zone(adoption={"id": "Z"}), provider=zone_webhook())
    assert [each.target.kind for each in pending_requests(given)] == ["Zone"]
    assert "recordSet" not in pending_requests(given)[0].context
    composed = compose(with_answer(given, answer))
    assert composed.zone_result is not None
    assert (composed.zone_result.status, composed.zone_result.reason) == (status, reason)
    if status is TRUE:
        assert composed.parts is not None
        assert composed.parts[0].zone.adoption == {"zoneID": "Z"}
    else:
        assert composed.parts is None
        assert acceptance(composed, claim).status is status


def test_no_conversion_is_requested_for_an_inactive_zone() -> None:
    claim = record_set("www", options={"mode": "raw"})
    hook = converting({"webhook": WEBHOOK})
    for changed in (
        {"zone": None},
        {"zone_class": None},
        {"zone": zone(deleting())},
        {"zone_class": zone_class(("False", "InvalidParameters"))},
    ):
        given = inputs(claim, provider=hook, **changed)
        assert conversion_requests(given, CompositionCache()) is None


def composed_in_v1alpha1() -> tuple[RecordSet, RecordSet, Composition]:
    """Return two RecordSets and their composition with v1alpha1 as the storage version."""
    before = provider(recordSet={"supportedTypes": TYPES, "schemas": {"options": MODE, "adoption": ID}})
    www, plain = record_set("www", options={"mode": "raw"}), record_set("plain", "plain")
    return www, plain, compose(inputs(www, plain, provider=before))


def test_storage_migration_converts_orphaned_items() -> None:
    www, plain, before = composed_in_v1alpha1()
    after = compose(inputs(plain, provider=converting({"cel": TO_RAW}), units=units(before)))
    assert after.parts is not None
    assert after.parts[0].provider.version == "v2"
    assert items(after)[www.key].options == {"raw": True}
    assert items(after)[plain.key] == items(before)[plain.key]


@pytest.mark.parametrize(
    ("answer", "status", "reason"),
    [
        (None, UNKNOWN, Reason.RECONCILING),
        (ConversionUnavailable("x"), UNKNOWN, Reason.PROVIDER_CONVERSION_UNAVAILABLE),
        (ConversionFailed("x"), FALSE, Reason.PROVIDER_CONVERSION_FAILED),
    ],
)
def test_storage_migration_is_all_or_nothing(
    answer: ConversionOutcome | None, status: ConditionStatus, reason: Reason
) -> None:
    www, plain, before = composed_in_v1alpha1()
    given = inputs(plain, provider=converting({"webhook": WEBHOOK}), units=units(before))
    (conversion_request,) = pending_requests(given)
    assert conversion_request.key.object_id == f"zoneunit/{www.key}"
    assert conversion_request.payload == {"options": {"mode": "raw"}}
    after = compose(with_answer(given, answer))
    assert after.parts is None
    assert after.zone_result is not None
    assert (after.zone_result.status, after.zone_result.reason) == (status, reason)
    assert str(www.key) in after.zone_result.message
    moved = compose(with_answer(given, Converted({"options": {"raw": False}})))
    assert items(moved)[www.key].options == {"raw": False}


def test_storage_migration_fails_when_the_old_version_was_removed() -> None:
    www, plain, before = composed_in_v1alpha1()
    gone = provider(name="v1alpha1", storage=True, recordSet={"supportedTypes": TYPES})
    assert compose(inputs(plain, provider=gone, units=units(before))).zone_result is not None
    spec = units(before)[0].spec
    old = units(before)[0].spec.model_copy(update={"provider": spec.provider.model_copy(update={"version": "v0"})})
    composition = Composition(before.current, None, {}, {0: old})
    after = compose(inputs(plain, provider=gone, units=units(composition)))
    assert after.zone_result is not None
    assert after.zone_result.reason is Reason.PROVIDER_CONVERSION_FAILED
    assert "v0" in after.zone_result.message
    assert after.parts is None
    assert www.key in after.current.items


def test_invalid_ttl_is_reported_when_the_body_is_optional() -> None:
    claim = record_set("a", type="A", ttl=0, options={"mode": "plain"})
    assert "spec.ttl: found 0" in acceptance(compose(inputs(claim, provider=provider(**STRICT))), claim).message


@pytest.mark.parametrize(("is_declared", "reason"), [(True, Reason.ACCEPTED), (None, Reason.INVALID_PROVIDER)])
def test_name_with_escapes_needs_the_declaration_of_the_provider(is_declared: bool | None, reason: Reason) -> None:
    claim = record_set("printer", r"my\032printer._ipp._tcp")
    declared = provider(recordSet={"supportedTypes": TYPES, "escapedNames": is_declared})
    assert acceptance(compose(inputs(claim, provider=declared)), claim).reason is reason
