"""Tests for generating RecordSets from EndpointRecordSets."""

import json
from pathlib import Path

import pytest

from controllers.api.endpoint_group import (
    ADOPTION_ANNOTATION,
    ENDPOINT_RECORD_SETS,
    MANAGED_BY_LABEL,
    OMITTED_HOSTNAMES_ANNOTATION,
    OWNER_NAME_LABEL,
    OWNER_NAMESPACE_LABEL,
)
from controllers.api.group import RECORD_SETS, ZONES
from controllers.apps.registry import AppsConfig
from controllers.providers.cloudflare.contract import ENDPOINT as CLOUDFLARE
from controllers.providers.route53.contract import ENDPOINT as ROUTE53
from controllers.runtime.recorder import EVENTS
from lib.kube.errors import Invalid
from tests.controllers.apps.conftest import NAMESPACE, PROVIDER, Harness, WriteBlocker, grant
from tests.support.events import is_shown_for_name
from tools.polling import wait_until

pytestmark = pytest.mark.slow

APP = ("app", "A", "192.0.2.1")


async def test_endpoint_generates_record_sets_in_matching_zone(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.endpoint("one", ["app.example.test"], "192.0.2.1", "2001:db8::1")
    await harness.until_records(APP, ("app", "AAAA", "2001:db8::1"))
    await harness.until_reason("one", "app.example.test", "True/Resolved")
    found = (await harness.client.list(RECORD_SETS)).items[0]
    labels = found["metadata"]["labels"]
    assert labels == {MANAGED_BY_LABEL: "dns-api-endpoint", OWNER_NAMESPACE_LABEL: NAMESPACE, OWNER_NAME_LABEL: "one"}
    assert (found["spec"]["zoneRef"], found["spec"]["provider"]) == ({"namespace": NAMESPACE, "name": "zone"}, PROVIDER)
    assert "adoption" not in found["spec"]
    status = await harness.hostname("one", "app.example.test")
    assert (status["zone"]["domainName"], [each["type"] for each in status["recordSets"]]) == (
        "example.test",
        ["A", "AAAA"],
    )


async def test_status_has_fragments_unless_they_are_too_large(
    harness: Harness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("controllers.apps.endpoint.status.report.MAX_STATUS_TARGETS", 1)
    await harness.zone("zone", "example.test")
    await harness.endpoint("small", ["app.example.test"])
    await harness.endpoint("large", ["big.example.test"], "192.0.2.1", "192.0.2.2")
    await harness.until_reason("small", "app.example.test", "True/Resolved")
    await harness.until_reason("large", "big.example.test", "True/Resolved")
    (entry,) = (await harness.hostname("small", "app.example.test"))["recordSets"]
    assert entry["fragment"].items() >= {"type": "A", "name": "app", "a": {"addresses": ["192.0.2.1"]}}.items()
    assert "fragment" not in (await harness.hostname("large", "big.example.test"))["recordSets"][0]


async def test_go_finalizer_is_removed_after_the_record_sets(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.endpoint("one", ["app.example.test"])
    patch = {"metadata": {"finalizers": ["endpoint.dns.appthrust.io/generated-recordsets"]}}
    await harness.client.patch_merge(ENDPOINT_RECORD_SETS, patch, namespace=NAMESPACE, name="one")
    await harness.until_records(APP)
    await harness.client.delete(ENDPOINT_RECORD_SETS, namespace=NAMESPACE, name="one")
    await wait_until(lambda: harness.is_gone(ENDPOINT_RECORD_SETS, "one"))
    await harness.until_records()


async def test_hostname_uses_zone_with_longest_label_match(harness: Harness) -> None:
    for name, domain in (("short", "example.test"), ("long", "eu.example.test"), ("trap", "p.example.test")):
        await harness.zone(name, domain)
    await harness.endpoint("one", ["app.example.test", "a.eu.example.test", "eu.example.test", "*.eu.example.test"])
    await harness.until_reason("one", "*.eu.example.test", "True/Resolved")
    chosen = [
        (await harness.hostname("one", each))["zone"]["ref"]["name"]
        for each in ("app.example.test", "a.eu.example.test", "eu.example.test", "*.eu.example.test")
    ]
    assert chosen == ["short", "long", "long", "long"]


async def test_record_sets_track_target_and_hostname_changes(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.endpoint("one", ["app.example.test", "old.example.test"])
    await harness.until_records(APP, ("old", "A", "192.0.2.1"))
    spec = {"hostnames": ["app.example.test"], "targets": [{"type": "Hostname", "value": "lb.test"}]}
    await harness.client.patch_merge(ENDPOINT_RECORD_SETS, {"spec": spec}, namespace=NAMESPACE, name="one")
    await harness.until_records(("app", "CNAME", "lb.test"))
    await harness.client.delete(ENDPOINT_RECORD_SETS, namespace=NAMESPACE, name="one")
    await harness.until_records()


async def test_edited_or_deleted_record_set_is_restored(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.endpoint("one", ["app.example.test"])
    await harness.until_records(APP)
    name = (await harness.client.list(RECORD_SETS)).items[0]["metadata"]["name"]
    patch = {"spec": {"a": {"addresses": ["192.0.2.99"]}}}
    await harness.client.patch_merge(RECORD_SETS, patch, namespace=NAMESPACE, name=name)
    await harness.until_records(APP)
    await harness.client.delete(RECORD_SETS, namespace=NAMESPACE, name=name)
    await harness.until_records(APP)


async def test_zone_annotation_enables_adoption(harness: Harness) -> None:
    await harness.zone("zone", "example.test", annotations={ADOPTION_ANNOTATION: "enabled"})
    await harness.zone(
        "aws", "aws.test", provider=ROUTE53.provider.dump(), annotations={ADOPTION_ANNOTATION: "enabled"}
    )
    await harness.endpoint("one", ["app.example.test", "app.aws.test"])
    await harness.until_reason("one", "app.aws.test", "True/Resolved")
    found = {each["spec"]["zoneRef"]["name"]: each["spec"] for each in (await harness.client.list(RECORD_SETS)).items}
    assert found["aws"]["adoption"] == {"enabled": True, "match": "Targets"}
    assert "adoption" not in found["zone"], "the hosted provider does not support adoption"


async def test_generated_route53_aliases_pass_admission(harness: Harness) -> None:
    annotations = {ADOPTION_ANNOTATION: "enabled"}
    await harness.zone("zone", "example.test", provider=ROUTE53.provider.dump(), annotations=annotations)
    await harness.endpoint("one", ["example.test"], "shop-1.eu-west-1.elb.amazonaws.com")
    await harness.until_reason("one", "example.test", "True/Resolved")
    found = {each["spec"]["type"]: each["spec"] for each in (await harness.client.list(RECORD_SETS)).items}
    assert set(found) == {"A", "AAAA"}
    for spec in found.values():
        assert (spec["name"], spec["adoption"], "ttl" in spec) == ("@", {"enabled": True, "match": "Targets"}, False)
        assert spec["options"]["alias"]["hostedZoneID"] == "Z32O12XQLNTSW2"
    await harness.endpoint("two", ["other.example.test"], "lb.elsewhere.test")
    await harness.until_reason("two", "other.example.test", "True/Resolved")


async def test_generated_cloudflare_apex_cname_passes_admission(harness: Harness) -> None:
    await harness.zone("zone", "example.test", provider=CLOUDFLARE.provider.dump())
    await harness.endpoint("one", ["example.test"], "lb.elsewhere.test")
    await harness.until_records(("@", "CNAME", "lb.elsewhere.test"))


async def test_hostname_reports_zone_not_found_until_zone_exists(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.endpoint("one", ["app.example.test", "app.elsewhere.test"])
    await harness.until_reason("one", "app.elsewhere.test", "False/ZoneNotFound")
    await harness.until_records(APP)
    summary = (await harness.get(ENDPOINT_RECORD_SETS, "one"))["status"]["conditions"][0]
    assert (summary["status"], summary["reason"]) == ("False", "ZoneNotFound")
    assert "1 of 2 hostnames" in summary["message"]
    await harness.zone("later", "elsewhere.test")
    await harness.until_reason("one", "app.elsewhere.test", "True/Resolved")
    _, health = (await harness.get(ENDPOINT_RECORD_SETS, "one"))["status"]["conditions"]
    assert (health["type"], health["reason"]) == ("Reconciling", "ProviderChangePending")


async def test_endpoint_in_other_namespace_requires_grant(harness: Harness) -> None:
    await harness.create_namespace("team", tier="one")
    await harness.zone("zone", "example.test")
    await harness.endpoint("one", ["app.example.test"], namespace="team")
    await harness.until_reason("one", "app.example.test", "False/NotAllowedByZone", "team")
    assert await harness.records() == set()
    grant = {
        "namespaces": {"selector": {"matchLabels": {"tier": "one"}}},
        "records": [{"name": {"pattern": "app"}, "types": ["A"]}],
    }
    await harness.client.patch_merge(ZONES, {"spec": {"allowedRecordSets": [grant]}}, namespace=NAMESPACE, name="zone")
    await harness.until_reason("one", "app.example.test", "True/Resolved", "team")
    await harness.until_records(APP)
    await harness.client.patch_merge(ZONES, {"spec": {"allowedRecordSets": []}}, namespace=NAMESPACE, name="zone")
    await harness.until_reason("one", "app.example.test", "False/NotAllowedByZone", "team")
    assert await harness.records() == {APP}, "revoking a grant must not delete records"


async def test_record_sets_are_created_in_configured_namespace(tmp_path: Path) -> None:
    async with Harness(tmp_path, AppsConfig(record_set_namespace="dns")) as harness:
        await harness.create_namespace("dns")
        await harness.create_namespace("team")
        await harness.create_namespace("stranger")
        await harness.zone("zone", "example.test", namespace="dns", allowedRecordSets=[grant("team", "app")])
        await harness.endpoint("one", ["app.example.test", "other.example.test"], namespace="team")
        await harness.endpoint("one", ["app.example.test"], namespace="stranger")
        await harness.until_reason("one", "app.example.test", "False/NotAllowedByZone", "stranger")
        await harness.until_reason("one", "other.example.test", "False/NotAllowedByZone", "team")
        await harness.until_records(APP)
        found = (await harness.client.list(RECORD_SETS)).items[0]["metadata"]
        assert (found["namespace"], found["labels"][OWNER_NAMESPACE_LABEL]) == ("dns", "team")
        await harness.client.delete(ENDPOINT_RECORD_SETS, namespace="team", name="one")
        await harness.until_records()


async def test_configured_record_set_namespace_also_requires_grant(tmp_path: Path) -> None:
    async with Harness(tmp_path, AppsConfig(record_set_namespace="dns")) as harness:
        for name in ("dns", "team", "zones"):
            await harness.create_namespace(name)
        await harness.zone("zone", "example.test", namespace="zones", allowedRecordSets=[grant("team", "app")])
        await harness.endpoint("one", ["app.example.test"], namespace="team")
        await harness.until_reason("one", "app.example.test", "False/NotAllowedByZone", "team")
        grants = [grant("team", "app"), grant("dns", "app")]
        await harness.client.patch_merge(ZONES, {"spec": {"allowedRecordSets": grants}}, namespace="zones", name="zone")
        await harness.until_records(APP)


async def test_unowned_record_set_is_not_modified_or_deleted(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.endpoint("one", ["app.example.test"])
    await harness.until_records(APP)
    generated = (await harness.client.list(RECORD_SETS)).items[0]
    name, spec = generated["metadata"]["name"], generated["spec"]
    await harness.client.delete(ENDPOINT_RECORD_SETS, namespace=NAMESPACE, name="one")
    await harness.until_records()
    foreign = {**spec, "a": {"addresses": ["192.0.2.77"]}}
    await harness.create(RECORD_SETS, name, foreign, labels={MANAGED_BY_LABEL: "other-controller"})
    await harness.endpoint("one", ["app.example.test"])
    await harness.until_reason("one", "app.example.test", "False/RecordSetNotOwned")
    await harness.client.delete(ENDPOINT_RECORD_SETS, namespace=NAMESPACE, name="one")
    await harness.endpoint("two", ["two.example.test"])
    await harness.until_records(("app", "A", "192.0.2.77"), ("two", "A", "192.0.2.1"))


async def test_record_sets_are_deleted_when_zone_is_terminating(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.endpoint("one", ["app.example.test"])
    await harness.until_records(APP)
    patch = {"metadata": {"finalizers": ["test.example/held"]}}
    await harness.client.patch_merge(ZONES, patch, namespace=NAMESPACE, name="zone")
    await harness.client.delete(ZONES, namespace=NAMESPACE, name="zone")

    async def all_terminating() -> bool:
        found = (await harness.client.list(RECORD_SETS)).items
        return all("deletionTimestamp" in each["metadata"] for each in found)

    await wait_until(all_terminating)
    await harness.until_reason("one", "app.example.test", "False/ZoneDeleting")


async def test_restart_keeps_existing_record_sets(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.endpoint("one", ["app.example.test"])
    await harness.until_records(APP)
    await harness.until_reason("one", "app.example.test", "True/Resolved")
    before = (await harness.client.list(RECORD_SETS)).items[0]["metadata"]["uid"]
    await harness.stop_manager()
    await harness.endpoint("two", ["two.example.test"])
    await harness.start_manager()
    await harness.until_reason("two", "two.example.test", "True/Resolved")
    uids = {each["metadata"]["uid"] for each in (await harness.client.list(RECORD_SETS)).items}
    assert before in uids


async def test_restart_deletes_record_sets_of_deleted_endpoint(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.endpoint("one", ["app.example.test"])
    await harness.until_records(APP)
    await harness.stop_manager()
    await harness.client.delete(ENDPOINT_RECORD_SETS, namespace=NAMESPACE, name="one")
    await harness.start_manager()
    await harness.until_records()


async def test_admission_reports_every_invalid_field(harness: Harness) -> None:
    spec = {
        "hostnames": ["Upper.example.test", "dot.example.test."],
        "targets": [{"type": "IPAddress", "value": "192.0.2.999"}, {"type": "Hostname", "value": "192.0.2.1"}],
    }
    with pytest.raises(Invalid) as raised:
        await harness.create(ENDPOINT_RECORD_SETS, "n" * 64, spec)
    fields = {each.field for each in raised.value.causes}
    assert fields == {
        "metadata.name",
        "spec.hostnames[0]",
        "spec.hostnames[1]",
        "spec.targets[0].value",
        "spec.targets[1].value",
    }


async def test_unresolved_hostname_emits_event(harness: Harness) -> None:
    await harness.endpoint("one", ["app.example.test"])

    async def has_event() -> bool:
        events = (await harness.client.list(EVENTS, namespace=NAMESPACE)).items
        return any(is_shown_for_name(each, "one") and each["reason"] == "ZoneNotFound" for each in events)

    await wait_until(has_event)
    await harness.zone("zone", "example.test")
    await harness.until_reason("one", "app.example.test", "True/Resolved")


async def test_rejected_record_set_is_retried(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.apps.endpoint.hostname_controller.REJECTED_RETRY_S", 0.2)
    blocker = WriteBlocker(harness, RECORD_SETS)
    await harness.zone("zone", "example.test")
    await harness.endpoint("one", ["app.example.test"])
    await harness.until_reason("one", "app.example.test", "False/RecordSetRejected")
    assert "Writes are blocked." in (await harness.hostname("one", "app.example.test"))["conditions"][0]["message"]
    blocker.open = True
    await harness.until_records(APP)
    await harness.until_reason("one", "app.example.test", "True/Resolved")


async def test_record_set_is_created_after_conflicting_one_is_deleted(
    harness: Harness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("controllers.apps.endpoint.hostname_controller.REJECTED_RETRY_S", 0.2)
    await harness.zone("zone", "example.test")
    await harness.endpoint("one", ["app.example.test"])
    await harness.until_records(APP)
    generated = (await harness.client.list(RECORD_SETS)).items[0]
    name = generated["metadata"]["name"]
    await harness.client.delete(ENDPOINT_RECORD_SETS, namespace=NAMESPACE, name="one")
    await harness.until_records()
    await harness.create(RECORD_SETS, name, {**generated["spec"], "a": {"addresses": ["192.0.2.77"]}})
    await harness.endpoint("one", ["app.example.test"])
    await harness.until_reason("one", "app.example.test", "False/RecordSetNotOwned")
    await harness.client.delete(RECORD_SETS, namespace=NAMESPACE, name=name)
    await harness.until_records(APP)


GARBAGE = [
    "{",
    "5",
    "null",
    '{"hostname": "a"}',
    "[1, null, {}]",
    '[{"hostname": "", "reason": "InvalidHostname", "message": ""}]',
    '[{"hostname": "x.test", "reason": "Resolved", "message": ""}]',
    '[{"hostname": "x.test", "reason": "Nonsense", "message": ""}]',
]


@pytest.mark.parametrize("text", GARBAGE)
async def test_malformed_skipped_hostnames_annotation_is_ignored(harness: Harness, text: str) -> None:
    await harness.zone("zone", "example.test")
    await harness.endpoint("one", ["app.example.test"])
    await harness.annotate(ENDPOINT_RECORD_SETS, "one", {OMITTED_HOSTNAMES_ANNOTATION: text})
    await harness.until_reason("one", "app.example.test", "True/Resolved")
    status = (await harness.get(ENDPOINT_RECORD_SETS, "one"))["status"]["hostnames"]
    assert [each["hostname"] for each in status] == ["app.example.test"]


async def test_skipped_hostnames_are_deduplicated_and_capped_in_status(harness: Harness) -> None:
    """The API server would reject a status that has duplicate hostnames or is too large."""
    item = {"hostname": "left.example.test", "reason": "InvalidHostname", "message": "m" * 4000}
    own = {**item, "hostname": "app.example.test"}
    some = [{**item, "hostname": f"{number}.example.test", "message": ""} for number in range(300)]
    await harness.zone("zone", "example.test")
    await harness.endpoint("one", ["app.example.test"])
    text = json.dumps([own, item, {"hostname": 7}, {**item, "message": "again"}, *some])
    await harness.annotate(ENDPOINT_RECORD_SETS, "one", {OMITTED_HOSTNAMES_ANNOTATION: text})
    await harness.until_reason("one", "left.example.test", "False/InvalidHostname")
    status = (await harness.get(ENDPOINT_RECORD_SETS, "one"))["status"]["hostnames"]
    assert len(status) == 98, "only the first 100 entries are read, including the two that are ignored"
    assert len({each["hostname"] for each in status}) == len(status)
    assert await harness.reason("one", "app.example.test") == "True/Resolved"
