"""Tests for creating RecordWithdrawals when addresses are removed."""

from pathlib import Path
from typing import Any

import pytest

from controllers.api.endpoint_group import (
    ENDPOINT_RECORD_SETS,
    MANAGED_BY_LABEL,
    OWNER_NAME_LABEL,
    OWNER_NAMESPACE_LABEL,
    RETIREMENT_ANNOTATION,
)
from controllers.api.group import PROVIDERS, RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.api.record_withdrawal import RECORD_WITHDRAWALS
from controllers.apps.registry import AppsConfig
from controllers.providers.external.contract import ENDPOINT as EXTERNAL
from controllers.providers.hosted.contract import ENDPOINT as HOSTED
from lib.kube.errors import Unauthorized
from lib.kube.objects import ReadOnlyManifest, ResourceRef
from tests.controllers.apps.conftest import NAMESPACE, Harness, grant
from tests.controllers.apps.provider_harness import PROVIDER, READY, ProviderHarness
from tests.controllers.providers.shared.example_provider import BINDING, Notebook
from tools.polling import wait_until

pytestmark = pytest.mark.slow

APP = ("app", "A", "192.0.2.1")
MARKER = ("marker", "A", "192.0.2.1")


async def test_removing_address_creates_withdrawal(harness: Harness) -> None:
    await harness.zone("zone", "example.test", provider=EXTERNAL.provider.dump())
    await harness.endpoint("one", ["app.example.test"], "192.0.2.1", "192.0.2.2")
    await harness.until_records(("app", "A", "192.0.2.1,192.0.2.2"))
    spec = {"targets": [{"type": "IPAddress", "value": "192.0.2.2"}]}
    await harness.client.patch_merge(ENDPOINT_RECORD_SETS, {"spec": spec}, namespace=NAMESPACE, name="one")
    await harness.until_records(("app", "A", "192.0.2.2"))
    assert await withdrawals(harness) == {("app", "192.0.2.1")}
    await harness.client.delete(ENDPOINT_RECORD_SETS, namespace=NAMESPACE, name="one")
    await harness.until_records()
    assert await withdrawals(harness) == {("app", "192.0.2.1"), ("app", "192.0.2.2")}


async def test_zone_annotation_disables_withdrawals(harness: Harness) -> None:
    await harness.zone("zone", "example.test", provider=EXTERNAL.provider.dump())
    await harness.endpoint("one", ["app.example.test"])
    await harness.until_records(APP)
    await harness.annotate(ZONES, "zone", {RETIREMENT_ANNOTATION: "disabled"})
    await harness.endpoint("marker", ["marker.example.test"])
    await harness.until_reason("marker", "marker.example.test", "True/Resolved")
    await harness.client.delete(ENDPOINT_RECORD_SETS, namespace=NAMESPACE, name="one")
    await harness.until_records(("marker", "A", "192.0.2.1"))
    assert await withdrawals(harness) == set()


@pytest.mark.parametrize(
    ("on_zone", "on_endpoint", "is_withdrawn"),
    [
        (None, None, False),
        ("enabled", None, True),
        (None, "enabled", True),
        ("enabled", "disabled", False),
        ("disabled", "enabled", False),
    ],
)
async def test_hosted_zone_gets_withdrawals_only_on_request(
    harness: Harness, on_zone: str | None, on_endpoint: str | None, is_withdrawn: bool
) -> None:
    await harness.zone("zone", "example.test", provider=HOSTED.provider.dump())
    await harness.annotate(ZONES, "zone", {RETIREMENT_ANNOTATION: on_zone})
    await harness.endpoint("one", ["app.example.test"])
    await harness.annotate(ENDPOINT_RECORD_SETS, "one", {RETIREMENT_ANNOTATION: on_endpoint})
    await until_annotated(harness, on_endpoint)
    await harness.client.delete(ENDPOINT_RECORD_SETS, namespace=NAMESPACE, name="one")
    await harness.until_records()
    assert await withdrawals(harness) == ({("app", "192.0.2.1")} if is_withdrawn else set())


async def withdrawals(harness: Harness) -> set[tuple[str, str]]:
    found = (await harness.client.list(RECORD_WITHDRAWALS)).items
    return {(each["spec"]["name"], each["spec"]["address"]) for each in found}


async def test_forged_owner_labels_do_not_create_withdrawal_without_grant(harness: Harness) -> None:
    await harness.create_namespace("tenant")
    await harness.zone("zone", "example.test", provider=EXTERNAL.provider.dump())
    await harness.endpoint("one", ["app.example.test"])
    await harness.until_records(APP)
    labels = {MANAGED_BY_LABEL: "dns-api-endpoint", OWNER_NAMESPACE_LABEL: "tenant", OWNER_NAME_LABEL: "missing"}
    spec = {
        "zoneRef": {"namespace": NAMESPACE, "name": "zone"},
        "provider": EXTERNAL.provider.dump(),
        "type": "A",
        "name": "spoofed",
        "ttl": 60,
        "a": {"addresses": ["192.0.2.66"]},
    }
    await harness.create(RECORD_SETS, "spoofed", spec, "tenant", labels=labels)
    await harness.until_records(APP)
    assert await withdrawals(harness) == set()


async def retarget(harness: Harness, *addresses: str, name: str = "one", **annotations: str | None) -> None:
    spec = {"targets": [{"type": "IPAddress", "value": each} for each in addresses]}
    patch = {"metadata": {"annotations": annotations}, "spec": spec}
    await harness.client.patch_merge(ENDPOINT_RECORD_SETS, patch, namespace=NAMESPACE, name=name)


async def test_moving_hostname_between_zones_creates_no_withdrawal(tmp_path: Path) -> None:
    async with ProviderHarness(tmp_path, AppsConfig(deletion_delay_s=0.1), Notebook()) as harness:
        await enable_withdrawals(harness)
        await harness.provider_zone("short", "example.test", READY)
        await harness.endpoint("one", ["a.eu.example.test"])
        await harness.until_programmed("a.eu")
        await harness.provider_zone("long", "eu.example.test", READY)
        await harness.until_records(("a", "A", "192.0.2.1"))
        assert await withdrawals(harness) == set()
        await retarget(harness, "192.0.2.2")
        await harness.until_records(("a", "A", "192.0.2.2"))
        assert await withdrawals(harness) == {("a", "192.0.2.1")}


async def enable_withdrawals(harness: ProviderHarness) -> None:
    """Declare RecordWithdrawal support on the example Provider."""
    version = (await harness.client.get(PROVIDERS, name=BINDING.provider_name))["spec"]["versions"][0]
    proof = {"schemas": {"statusProviderData": version["recordSet"]["schemas"]["statusProviderData"]}}
    spec = {"versions": [{**version, "recordWithdrawal": proof}]}
    await harness.client.patch_merge(PROVIDERS, {"spec": spec}, name=BINDING.provider_name)


async def test_address_shared_with_another_endpoint_is_not_withdrawn(tmp_path: Path) -> None:
    async with ProviderHarness(tmp_path, AppsConfig(deletion_delay_s=0.1), Notebook()) as harness:
        await enable_withdrawals(harness)
        await harness.provider_zone("zone", "example.test", READY)
        await harness.endpoint("one", ["app.example.test"], "192.0.2.1", "192.0.2.3")
        await harness.until_programmed("app")
        await harness.endpoint("two", ["app.example.test"], "192.0.2.1", "192.0.2.2")
        await harness.until_records(("app", "A", "192.0.2.1,192.0.2.2,192.0.2.3"))
        await harness.client.delete(ENDPOINT_RECORD_SETS, namespace=NAMESPACE, name="one")
        await harness.until_records(("app", "A", "192.0.2.1,192.0.2.2"))
        assert await withdrawals(harness) == {("app", "192.0.2.3")}


async def test_unpublished_address_is_not_withdrawn(tmp_path: Path) -> None:
    async with ProviderHarness(tmp_path, AppsConfig(deletion_delay_s=0.1), Notebook()) as harness:
        await enable_withdrawals(harness)
        await harness.provider_zone("zone", "example.test", READY, allowedRecordSets=[grant("elsewhere", "app")])
        await harness.endpoint("one", ["app.example.test"], "192.0.2.1")
        await harness.until_programmed("app")
        await harness.endpoint("two", ["app.example.test"], "192.0.2.2", namespace="elsewhere")
        await harness.until_records(APP, ("app", "A", "192.0.2.2"))
        await harness.until_conflict()
        await harness.client.delete(ENDPOINT_RECORD_SETS, namespace="elsewhere", name="two")
        await harness.until_records(APP)
        assert await withdrawals(harness) == set()


async def test_withdrawal_opt_out_applies_to_address_removed_in_same_update(harness: Harness) -> None:
    await harness.zone("zone", "example.test", provider=EXTERNAL.provider.dump())
    await harness.endpoint("one", ["app.example.test"])
    await harness.until_records(APP)
    await retarget(harness, "192.0.2.2", **{RETIREMENT_ANNOTATION: "disabled"})
    await harness.until_records(("app", "A", "192.0.2.2"))
    assert await withdrawals(harness) == set()


async def test_removing_opt_out_annotation_restores_withdrawals(harness: Harness) -> None:
    await harness.zone("zone", "example.test", provider=EXTERNAL.provider.dump())
    await harness.endpoint("one", ["app.example.test"])
    await harness.annotate(ENDPOINT_RECORD_SETS, "one", {RETIREMENT_ANNOTATION: "disabled"})
    await until_annotated(harness, "disabled")
    await harness.annotate(ENDPOINT_RECORD_SETS, "one", {RETIREMENT_ANNOTATION: None})
    await until_annotated(harness, None)
    await harness.client.delete(ENDPOINT_RECORD_SETS, namespace=NAMESPACE, name="one")
    await harness.until_records()
    assert await withdrawals(harness) == {("app", "192.0.2.1")}


async def until_annotated(harness: Harness, value: str | None) -> None:
    async def annotated() -> bool:
        found = (await harness.client.list(RECORD_SETS)).items
        return [each["metadata"].get("annotations", {}).get(RETIREMENT_ANNOTATION) for each in found] == [value]

    await wait_until(annotated)


async def test_withdrawal_in_shared_namespace_requires_grant_for_endpoint_namespace(tmp_path: Path) -> None:
    async with Harness(tmp_path, AppsConfig(record_set_namespace="dns")) as harness:
        await harness.create_namespace("dns")
        await harness.create_namespace("team")
        grants = [grant("team", "app"), grant("team", "second")]
        external = EXTERNAL.provider.dump()
        await harness.zone("zone", "example.test", namespace="dns", provider=external, allowedRecordSets=grants)
        await harness.endpoint("one", ["app.example.test"], namespace="team")
        await harness.endpoint("two", ["second.example.test"], namespace="team")
        await harness.until_records(APP, ("second", "A", "192.0.2.1"))
        await harness.client.patch_merge(
            ZONES, {"spec": {"allowedRecordSets": grants[:1]}}, namespace="dns", name="zone"
        )
        await harness.until_reason("two", "second.example.test", "False/NotAllowedByZone", "team")
        for name in ("one", "two"):
            await harness.client.delete(ENDPOINT_RECORD_SETS, namespace="team", name=name)
        await harness.until_records()
        assert await withdrawals(harness) == {("app", "192.0.2.1")}


async def test_deleted_withdrawal_is_recreated_when_address_is_removed_again(harness: Harness) -> None:
    await harness.zone("zone", "example.test", provider=EXTERNAL.provider.dump())
    for _ in range(2):
        await harness.endpoint("one", ["app.example.test"])
        await harness.until_records(APP)
        await harness.client.delete(ENDPOINT_RECORD_SETS, namespace=NAMESPACE, name="one")
        await harness.until_records()
        assert await withdrawals(harness) == {("app", "192.0.2.1")}
        for withdrawal in (await harness.client.list(RECORD_WITHDRAWALS)).items:
            await harness.client.delete(RECORD_WITHDRAWALS, namespace=NAMESPACE, name=withdrawal["metadata"]["name"])
        await until_archived(harness)


async def until_archived(harness: Harness) -> None:
    async def archived() -> bool:
        return await withdrawals(harness) == set()

    await wait_until(archived)


async def test_record_set_in_other_tenants_zone_does_not_suppress_withdrawal(
    tmp_path: Path,
) -> None:
    async with ProviderHarness(tmp_path, AppsConfig(deletion_delay_s=0.1), Notebook()) as harness:
        await enable_withdrawals(harness)
        await harness.provider_zone("zone", "example.test", READY)
        await harness.endpoint("one", ["app.example.test"])
        await harness.until_programmed("app")
        ready = {"namespace": NAMESPACE, "name": "ready"}
        spec = {"allowedZones": {"namespaces": {"from": "All"}}}
        await harness.client.patch_merge(ZONE_CLASSES, {"spec": spec}, namespace=NAMESPACE, name="ready")
        await harness.zone("twin", "example.test", "elsewhere", provider=PROVIDER, zone_class=ready)
        twin = {
            "zoneRef": {"namespace": "elsewhere", "name": "twin"},
            "provider": PROVIDER,
            "type": "A",
            "name": "app",
            "ttl": 60,
            "a": {"addresses": ["192.0.2.1"]},
        }
        await harness.create(RECORD_SETS, "twin", twin, "elsewhere")

        async def rejected() -> bool:
            found = await harness.get(RECORD_SETS, "twin", "elsewhere")
            return "ZoneNotAccepted" in {each["reason"] for each in found.get("status", {}).get("conditions", ())}

        await wait_until(rejected)
        await harness.client.delete(ENDPOINT_RECORD_SETS, namespace=NAMESPACE, name="one")
        await wait_until(lambda: only_twin_remains(harness))
        assert await withdrawals(harness) == {("app", "192.0.2.1")}


async def only_twin_remains(harness: ProviderHarness) -> bool:
    return [each["metadata"]["name"] for each in await harness.generated()] == ["twin"]


async def test_failed_withdrawal_is_retried_before_record_set_is_deleted(
    harness: Harness, monkeypatch: pytest.MonkeyPatch
) -> None:
    create = harness.converting.create
    failed: list[ReadOnlyManifest] = []

    async def fail_once(ref: ResourceRef, obj: ReadOnlyManifest, **options: Any) -> dict[str, Any]:
        if ref == RECORD_WITHDRAWALS and not failed:
            failed.append(obj)
            raise Unauthorized("the token has expired", code=401)
        return await create(ref, obj, **options)

    monkeypatch.setattr(harness.converting, "create", fail_once)
    await harness.zone("zone", "example.test", provider=EXTERNAL.provider.dump())
    await harness.endpoint("one", ["app.example.test"])
    await harness.until_records(APP)
    await harness.client.delete(ENDPOINT_RECORD_SETS, namespace=NAMESPACE, name="one")
    await harness.until_records()
    assert len(failed) == 1
    assert await withdrawals(harness) == {("app", "192.0.2.1")}
