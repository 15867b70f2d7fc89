"""Tests for the Service source."""

import asyncio

import pytest

from controllers.api.condition import ORDINARY_CHANGE_S
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS, MANAGED_BY_LABEL, RETIREMENT_ANNOTATION
from controllers.api.group import RECORD_SETS, SERVICES
from controllers.apps.source.annotations import HOSTNAMES_ANNOTATION
from controllers.apps.source.writer import endpoint_key
from lib.kube.errors import Invalid
from lib.kube.objects import ObjectKey
from tests.controllers.apps.conftest import NAMESPACE, Harness, WriteBlocker
from tools.control_plane import binary_dir
from tools.polling import wait_until

LEGACY_ANNOTATION = "external-dns.alpha.kubernetes.io/hostname"
LEGACY_CONTROLLER = "external-dns.alpha.kubernetes.io/controller"
SHOP = endpoint_key(SERVICES, ObjectKey(NAMESPACE, "shop"))
RECORD = ("shop", "A", "192.0.2.1")


async def test_service_addresses_are_published(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.service("shop", "shop.example.test, www.example.test", "192.0.2.1", "2001:db8::1")
    await harness.until_records(
        RECORD, ("shop", "AAAA", "2001:db8::1"), ("www", "A", "192.0.2.1"), ("www", "AAAA", "2001:db8::1")
    )


@pytest.mark.skipif(binary_dir() is not None, reason="kube-apiserver rejects this hostname in a Service status")
async def test_load_balancer_hostname_is_published_as_cname(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.service("shop", "shop.example.test", "LB-1.cloud.test.")
    await harness.until_records(("shop", "CNAME", "lb-1.cloud.test"))


async def test_external_dns_annotation_is_normalized_and_used_as_fallback(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.service("shop", "Shop.example.test.", "192.0.2.1", annotation=LEGACY_ANNOTATION)
    await harness.until_records(RECORD)
    await harness.annotate(SERVICES, "shop", {HOSTNAMES_ANNOTATION: "www.example.test"})
    await harness.until_records(("www", "A", "192.0.2.1"))


@pytest.mark.slow
async def test_records_track_service_updates_and_deletion(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.service("shop", "shop.example.test")
    await harness.set_load_balancer("shop", "192.0.2.1")
    await harness.until_records(RECORD)
    await harness.set_load_balancer("shop", "192.0.2.2")
    await harness.until_records(("shop", "A", "192.0.2.2"))
    await harness.annotate(SERVICES, "shop", {HOSTNAMES_ANNOTATION: None})
    await harness.until_records()
    await harness.annotate(SERVICES, "shop", {HOSTNAMES_ANNOTATION: "shop.example.test"})
    await harness.until_records(("shop", "A", "192.0.2.2"))
    await harness.client.delete(SERVICES, namespace=NAMESPACE, name="shop")
    await harness.until_records()
    assert await harness.endpoints() == {}


async def test_changing_service_to_cluster_ip_deletes_records(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.service("shop", "shop.example.test", "192.0.2.1")
    await harness.until_records(RECORD)
    await harness.client.patch_merge(SERVICES, {"spec": {"type": "ClusterIP"}}, namespace=NAMESPACE, name="shop")
    await harness.until_records()


async def test_restart_deletes_records_of_deleted_service(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.service("shop", "shop.example.test", "192.0.2.1")
    await harness.until_records(RECORD)
    await harness.stop_manager()
    await harness.client.delete(SERVICES, namespace=NAMESPACE, name="shop")
    await harness.start_manager()
    await harness.until_records()


async def test_invalid_hostname_is_skipped_and_reported_in_status(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.service("shop", "shop.example.test,bad..name.example.test", "192.0.2.1")
    await harness.until_records(RECORD)
    await harness.until_reason(SHOP.name, "bad..name.example.test", "False/InvalidHostname")
    await harness.annotate(SERVICES, "shop", {HOSTNAMES_ANNOTATION: "shop.example.test"})
    await harness.until_reason(SHOP.name, "bad..name.example.test", "")


@pytest.mark.slow
async def test_unowned_endpoint_is_not_modified_or_deleted(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.endpoint(SHOP.name, ["mine.example.test"])
    await harness.service("shop", "shop.example.test", "192.0.2.1")
    await harness.service("other", "other.example.test", "192.0.2.2")
    await harness.until_records(("mine", "A", "192.0.2.1"), ("other", "A", "192.0.2.2"))
    await harness.client.delete(SERVICES, namespace=NAMESPACE, name="shop")
    await harness.client.delete(SERVICES, namespace=NAMESPACE, name="other")
    await harness.until_records(("mine", "A", "192.0.2.1"))


async def test_retirement_annotation_is_copied_to_endpoint(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.service("shop", "shop.example.test", "192.0.2.1")
    await harness.until_records(RECORD)
    await harness.annotate(SERVICES, "shop", {RETIREMENT_ANNOTATION: "disabled"})

    async def is_copied() -> bool:
        metadata = (await harness.get(ENDPOINT_RECORD_SETS, SHOP.name))["metadata"]
        return bool(metadata.get("annotations", {}).get(RETIREMENT_ANNOTATION) == "disabled")

    await wait_until(is_copied)
    labels = (await harness.get(ENDPOINT_RECORD_SETS, SHOP.name))["metadata"]["labels"]
    assert labels[MANAGED_BY_LABEL] == "dns-api-service"
    await harness.annotate(SERVICES, "shop", {RETIREMENT_ANNOTATION: None})

    async def is_removed() -> bool:
        return not await is_copied()

    await wait_until(is_removed)


async def test_other_controller_excludes_service_unless_it_has_native_hostnames(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.service("shop", "shop.example.test", "192.0.2.1", annotation=LEGACY_ANNOTATION)
    await harness.until_records(RECORD)
    await harness.annotate(SERVICES, "shop", {LEGACY_CONTROLLER: "other"})
    await harness.until_records()
    await harness.annotate(SERVICES, "shop", {HOSTNAMES_ANNOTATION: "www.example.test"})
    await harness.until_records(("www", "A", "192.0.2.1"))


async def test_default_external_dns_controller_name_is_accepted(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    spec = {"type": "LoadBalancer", "ports": [{"port": 80}]}
    annotations = {LEGACY_ANNOTATION: "shop.example.test,.", LEGACY_CONTROLLER: "dns-controller"}
    await harness.create(SERVICES, "shop", spec, annotations=annotations)
    await harness.set_load_balancer("shop", "192.0.2.1")
    await harness.until_records(RECORD)
    await harness.until_reason(SHOP.name, ".", "False/InvalidHostname")


async def test_rejected_endpoint_is_retried(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.apps.source.writer.REJECTED_RETRY_S", 0.2)
    blocker = WriteBlocker(harness, ENDPOINT_RECORD_SETS)
    await harness.zone("zone", "example.test")
    await harness.service("shop", "shop.example.test", "192.0.2.1")
    await wait_until(blocker.was_called)
    blocker.open = True
    await harness.until_records(RECORD)


async def test_endpoint_is_created_after_conflicting_one_is_deleted(
    harness: Harness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("controllers.apps.source.writer.REJECTED_RETRY_S", 0.2)
    await harness.zone("zone", "example.test")
    await harness.endpoint(SHOP.name, ["mine.example.test"])
    await harness.service("shop", "shop.example.test", "192.0.2.1")
    await harness.until_records(("mine", "A", "192.0.2.1"))
    await harness.client.delete(ENDPOINT_RECORD_SETS, namespace=NAMESPACE, name=SHOP.name)
    await harness.until_records(RECORD)


async def test_hostname_that_is_its_own_target_keeps_its_records(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.service("shop", "shop.example.test", "192.0.2.1")
    await harness.until_records(("shop", "A", "192.0.2.1"))
    await harness.set_load_balancer("shop", "shop.example.test")
    (key,) = await harness.endpoints()
    await harness.until_reason(key.name, "shop.example.test", "False/InvalidHostname")
    assert await harness.records() == {("shop", "A", "192.0.2.1")}


@pytest.mark.slow
async def test_reverted_type_change_does_not_wait_for_the_terminating_record_set(harness: Harness) -> None:
    old = ("shop", "A", "192.0.2.1")
    await harness.zone("zone", "example.test")
    await harness.service("shop", "shop.example.test", "192.0.2.1")
    await harness.until_records(old)
    name = (await harness.client.list(RECORD_SETS)).items[0]["metadata"]["name"]
    patch = {"metadata": {"finalizers": ["example.test/hold"]}}
    await harness.client.patch_merge(RECORD_SETS, patch, namespace=NAMESPACE, name=name)
    await harness.set_load_balancer("shop", "lb.example.net")

    async def is_terminating() -> bool:
        return "deletionTimestamp" in (await harness.get(RECORD_SETS, name))["metadata"]

    await wait_until(is_terminating)
    await harness.set_load_balancer("shop", "192.0.2.2")
    await harness.until_records(old, ("shop", "A", "192.0.2.2"))


@pytest.mark.slow
async def test_endpoint_without_hostnames_says_why_nothing_is_published(harness: Harness) -> None:
    """kube-apiserver must accept the empty lists too, in a create, an apply and a merge patch."""

    async def until_reported(*expected: tuple[str, str]) -> None:
        async def matches() -> bool:
            statuses = (each.get("status", {}) for each in (await harness.endpoints()).values())
            entries = [entry for status in statuses for entry in status.get("hostnames", ())]
            return [(each["hostname"], each["conditions"][0]["reason"]) for each in entries] == list(expected)

        await wait_until(matches)

    await harness.zone("zone", "example.test")
    await harness.service("shop", "a.example.test")
    await until_reported(("a.example.test", "NoTargets"))
    await harness.annotate(SERVICES, "shop", {HOSTNAMES_ANNOTATION: "b.example.test"})
    await until_reported(("b.example.test", "NoTargets"))
    await harness.set_load_balancer("shop", "192.0.2.1")
    await asyncio.sleep(ORDINARY_CHANGE_S)  # No provider runs, so the status shows only progress.
    await until_reported(("b.example.test", "Resolved"))
    for invalid in ("c..example.test", "d..example.test"):
        await harness.annotate(SERVICES, "shop", {HOSTNAMES_ANNOTATION: invalid})
        await until_reported((invalid, "InvalidHostname"))
    await harness.until_records()
    with pytest.raises(Invalid, match="1 or more hostnames"):
        await harness.endpoint("own", [])
