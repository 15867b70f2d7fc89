"""Tests for AdmissionReview handling."""

import copy
from typing import Any

import pytest

from controllers.api.provider import parse_provider
from controllers.api.zone import parse_zone
from controllers.core.webhook.handler import AdmissionHandlers, ReviewError
from tests.controllers.core.webhook.build import (
    ABSENT,
    KINDS,
    MANIFESTS,
    PROVIDER,
    FakeReader,
    Manifest,
    condition,
    provider,
    record_set,
    review,
    zone,
    zone_class,
    zone_unit,
)


async def send_review(cluster: FakeReader, plural: str, subresource: str | None, body: Manifest) -> Manifest:
    (hook,) = [
        each
        for each in AdmissionHandlers(cluster).hooks()
        if (each.resource.plural, each.subresource) == (plural, subresource)
    ]
    answer = await hook.handler(body)
    assert (answer["apiVersion"], answer["kind"]) == ("admission.k8s.io/v1", "AdmissionReview")
    assert answer["response"]["uid"] == "7b4f"
    response: Manifest = answer["response"]
    return response


@pytest.mark.parametrize("plural", KINDS)
@pytest.mark.parametrize("dry_run", [False, True])
async def test_valid_object_is_allowed(plural: str, dry_run: bool) -> None:
    body = review(plural, "CREATE", MANIFESTS[plural](), dryRun=dry_run)

    assert await send_review(FakeReader(), plural, None, body) == {"uid": "7b4f", "allowed": True}


async def test_likely_mistakes_are_allowed_with_warnings() -> None:
    parent = parse_zone(zone())
    domain = parent.spec.domain_name
    ref = {"namespace": parent.meta.namespace, "name": parent.meta.name}
    manifest = record_set("CNAME", {"spec.zoneRef": ref, "spec.name": f"www.{domain}", "spec.cname.target": "web"})
    body = review("recordsets", "CREATE", manifest)

    response = await send_review(FakeReader(zones={parent.key: parent}), "recordsets", None, body)

    assert response["allowed"]
    assert [each.partition("did you mean ")[2] for each in response["warnings"]] == ['"www"?', f'"web.{domain}"?']


async def test_denial_is_an_invalid_status_that_lists_all_errors() -> None:
    manifest = record_set("A", {"spec.ttl": 0, "spec.a.addresses": ["192.0.2.1", "x"]})

    response = await send_review(FakeReader(), "recordsets", None, review("recordsets", "CREATE", manifest))

    status = response["status"]
    assert response["allowed"] is False
    assert (status["status"], status["reason"], status["code"]) == ("Failure", "Invalid", 422)
    assert status["details"]["kind"] == "RecordSet"
    assert status["details"]["name"] == "www"
    assert status["details"]["causes"] == [
        {
            "field": "spec.ttl",
            "reason": "FieldValueInvalid",
            "message": "found 0, expected an integer from 1 to 2147483647",
        },
        {
            "field": "spec.a.addresses[1]",
            "reason": "FieldValueInvalid",
            "message": 'found "x", expected an IPv4 address such as 192.0.2.1',
        },
    ]
    for cause in status["details"]["causes"]:
        assert f"{cause['field']}: {cause['message']}" in status["message"]


async def test_missing_provider_is_denied_as_invalid_provider() -> None:
    response = await send_review(FakeReader(providers={}), "zones", None, review("zones", "CREATE", zone()))

    (cause,) = response["status"]["details"]["causes"]
    assert (cause["field"], cause["reason"]) == ("spec.provider.name", "InvalidProvider")
    assert PROVIDER in cause["message"]


@pytest.mark.parametrize(
    "changes",
    [{"spec.versions.0.served": False}, {"spec.versions.0.name": "v2"}],
    ids=["a version that is not served", "a version that does not exist"],
)
async def test_unknown_or_unserved_version_is_denied(changes: dict[str, Any]) -> None:
    cluster = FakeReader(providers={PROVIDER: parse_provider(provider(changes))})

    response = await send_review(cluster, "recordsets", None, review("recordsets", "CREATE", record_set()))

    (cause,) = response["status"]["details"]["causes"]
    assert (cause["field"], cause["reason"]) == ("spec.provider.version", "InvalidProvider")


async def test_zone_is_denied_when_its_provider_does_not_compile() -> None:
    broken = provider({"spec.versions.0.zone.validationRules": [{"rule": "self.spec.nothing"}]})
    cluster = FakeReader(providers={PROVIDER: parse_provider(broken)})

    response = await send_review(cluster, "zones", None, review("zones", "CREATE", zone()))

    (cause,) = response["status"]["details"]["causes"]
    assert cause["reason"] == "InvalidProvider"
    assert "zone.validationRules[0].rule" in cause["message"]


async def test_changed_provider_is_recompiled() -> None:
    cluster = FakeReader()
    hooks = {(each.resource.plural, each.subresource): each for each in AdmissionHandlers(cluster).hooks()}
    body = review("recordsets", "CREATE", record_set())
    before = await hooks["recordsets", None].handler(body)

    strict = provider({"spec.versions.0.recordSet.validationRules": [{"rule": "self.spec.ttl > 300", "message": "m"}]})
    cluster.providers[PROVIDER] = parse_provider(strict)
    after = await hooks["recordsets", None].handler(body)

    assert (before["response"]["allowed"], after["response"]["allowed"]) == (True, False)


@pytest.mark.parametrize("plural", ["zoneclasses", "zones", "recordsets"])
async def test_metadata_update_is_allowed_without_the_provider(plural: str) -> None:
    cluster = FakeReader(providers={}, reachable=False)
    new = MANIFESTS[plural]({"metadata.finalizers": []})

    response = await send_review(cluster, plural, None, review(plural, "UPDATE", new, MANIFESTS[plural]()))

    assert response["allowed"] is True


async def test_spec_update_validates_unchanged_fields_too() -> None:
    old = record_set("A", {"spec.ttl": 0})
    new = record_set("A", {"spec.ttl": 0, "spec.a.addresses": ["192.0.2.7"]})

    response = await send_review(FakeReader(), "recordsets", None, review("recordsets", "UPDATE", new, old))

    assert [cause["field"] for cause in response["status"]["details"]["causes"]] == ["spec.ttl"]


async def test_name_length_is_checked_once_the_zone_exists() -> None:
    cluster = FakeReader()
    body = review("recordsets", "CREATE", record_set("A", {"spec.name": ".".join(["a" * 60] * 4)}))

    assert (await send_review(cluster, "recordsets", None, body))["allowed"] is True
    cluster.add_zone(zone())
    assert (await send_review(cluster, "recordsets", None, body))["allowed"] is False


@pytest.mark.parametrize(
    "in_zone",
    [
        {"spec.provider": {"name": "other.example.com", "version": "v1"}},
        {"spec.allowedRecordSets": []},
        {"metadata.namespace": "dns"},
    ],
    ids=["another provider", "no grant", "another namespace"],
)
async def test_grants_and_provider_mismatch_are_not_checked_at_admission(in_zone: dict[str, Any]) -> None:
    cluster = FakeReader()
    cluster.add_zone(zone(in_zone))
    reference = {"spec.zoneRef": {"name": "example", "namespace": in_zone.get("metadata.namespace", "app")}}

    body = review("recordsets", "CREATE", record_set("A", reference))

    assert (await send_review(cluster, "recordsets", None, body))["allowed"] is True


async def test_failed_lookup_returns_503() -> None:
    cluster = FakeReader(reachable=False)

    response = await send_review(cluster, "zones", None, review("zones", "CREATE", zone()))

    assert response["allowed"] is False
    assert (response["status"]["code"], response["status"]["reason"]) == (503, "ServiceUnavailable")


@pytest.mark.parametrize("plural", ["zones", "recordsets", "zoneclasses", "zoneunits"])
async def test_status_subresource_is_validated(plural: str) -> None:
    wrong = {"status": {"observedGeneration": 4}}
    right = {"status": {"observedGeneration": 3}}
    old = MANIFESTS[plural]()

    for changes, allowed in ((wrong, False), (right, True)):
        body = review(plural, "UPDATE", MANIFESTS[plural](changes), old, subResource="status")
        assert (await send_review(FakeReader(), plural, "status", body))["allowed"] is allowed


async def test_status_is_validated_against_the_storage_version() -> None:
    old_version = {
        "name": "v0",
        "served": True,
        "storage": False,
        "recordSet": {"supportedTypes": ["A"]},
    }
    manifest = provider()
    manifest["spec"]["versions"].append(old_version)
    cluster = FakeReader(providers={PROVIDER: parse_provider(manifest)})
    claim = {"spec.provider.version": "v0"}
    conditions = [condition("Programmed", "False", "EdgeQuotaExceeded")]
    status = {"conditions": conditions, "provider": {"data": {"recordID": "r"}}}
    new = record_set("A", {**claim, "status": status})

    body = review("recordsets", "UPDATE", new, record_set("A", claim), subResource="status")

    assert (await send_review(cluster, "recordsets", "status", body))["allowed"] is True


@pytest.mark.parametrize(
    ("in_zone", "allowed"),
    [({}, False), ({"metadata.deletionTimestamp": "2026-01-01T00:00:00Z"}, True), (None, True)],
    ids=["zone active", "zone terminating", "zone missing"],
)
async def test_zone_unit_deletion_is_denied_while_its_zone_is_active(
    in_zone: dict[str, Any] | None, allowed: bool
) -> None:
    cluster = FakeReader()
    if in_zone is not None:
        cluster.add_zone(zone(in_zone))

    response = await send_review(cluster, "zoneunits", None, review("zoneunits", "DELETE", None, zone_unit()))

    assert response["allowed"] is allowed
    if not allowed:
        assert (response["status"]["code"], response["status"]["reason"]) == (403, "Forbidden")


async def test_zone_unit_deletion_is_denied_when_the_zone_lookup_fails() -> None:
    cluster = FakeReader(reachable=False)

    response = await send_review(cluster, "zoneunits", None, review("zoneunits", "DELETE", None, zone_unit()))

    assert (response["allowed"], response["status"]["code"]) == (False, 503)


async def test_handler_does_not_modify_the_request() -> None:
    body = review("recordsets", "UPDATE", record_set("A", {"spec.ttl": 5}), record_set())
    kept = copy.deepcopy(body)

    await send_review(FakeReader(), "recordsets", None, body)

    assert body == kept


@pytest.mark.parametrize(
    ("body", "field"),
    [
        ({}, "apiVersion"),
        ({"apiVersion": "admission.k8s.io/v1beta1", "kind": "AdmissionReview"}, "apiVersion"),
        ({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview"}, "request"),
        (review("zones", "CREATE", zone(), uid=""), "request.uid"),
        (review("zones", "CONVERT", zone()), "request.operation"),
        (review("zones", "CREATE", None), "request.object"),
        (review("zones", "DELETE", None), "request.oldObject"),
    ],
)
async def test_malformed_review_error_names_the_field(body: Manifest, field: str) -> None:
    hook = next(each for each in AdmissionHandlers(FakeReader()).hooks() if each.resource.plural == "zones")

    with pytest.raises(ReviewError, match=field):
        await hook.handler(body)


def test_hooks_have_expected_paths_and_operations() -> None:
    paths = {hook.path: sorted(hook.operations) for hook in AdmissionHandlers(FakeReader()).hooks()}

    assert paths["/validate/dns.appthrust.io/v1alpha1/recordsets"] == ["CREATE", "UPDATE"]
    assert paths["/validate/dns.appthrust.io/v1alpha1/recordsets/status"] == ["UPDATE"]
    assert paths["/validate/dns.appthrust.io/v1alpha1/zoneunits"] == ["CREATE", "DELETE", "UPDATE"]
    assert len(paths) == 13


async def test_zone_ref_defaults_to_the_record_set_namespace() -> None:
    cluster = FakeReader()
    cluster.add_zone(zone({"metadata.namespace": "dns", "spec.domainName": f"{'a' * 60}.{'b' * 60}.example"}))
    name = ".".join(["a" * 60] * 3)
    here = record_set("A", {"spec.name": name})
    there = record_set("A", {"spec.name": name, "spec.zoneRef.namespace": "dns"})

    assert (await send_review(cluster, "recordsets", None, review("recordsets", "CREATE", here)))["allowed"] is True
    assert (await send_review(cluster, "recordsets", None, review("recordsets", "CREATE", there)))["allowed"] is False


async def test_missing_and_invalid_fields_are_reported_together() -> None:
    manifest = zone_class({"spec.controllerName": ABSENT, "spec.parameters": {"policy": 1}, "spec.identityRef": ABSENT})

    response = await send_review(FakeReader(), "zoneclasses", None, review("zoneclasses", "CREATE", manifest))

    fields = {cause["field"] for cause in response["status"]["details"]["causes"]}
    assert fields == {"spec.controllerName", "spec.parameters.policy", "spec.identityRef"}


@pytest.mark.parametrize(("name", "warning"), [("ns1", "is a name server"), ("old", "has evicted"), ("www", None)])
async def test_tenant_is_warned_about_records_that_will_not_be_published(name: str, warning: str | None) -> None:
    stored = zone({"spec.evictions": [{"namespace": "tenant", "name": "old"}]})
    parent = parse_zone(stored | {"status": {"nameServers": ["ns1.example.com"]}})
    for namespace in ("tenant", parent.meta.namespace):
        changes = {"metadata.namespace": namespace, "spec.zoneRef": parent.key._asdict(), "spec.name": name}
        body = review("recordsets", "CREATE", record_set("A", changes))
        response = await send_review(FakeReader(zones={parent.key: parent}), "recordsets", None, body)
        assert response["allowed"]
        expected = [True] if warning and namespace == "tenant" else []
        assert [str(warning) in each for each in response.get("warnings", ())] == expected
