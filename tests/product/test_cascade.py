"""Deleting a namespace, a Zone or the RecordSet CRD does not take records offline by accident."""

import asyncio

import pytest

from controllers.api.group import CRDS, NAMESPACES, RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from controllers.core.zoneunit.cascade import RECORD_SET_CRD
from lib.kube.config import connect
from tests.dns_api.cli.command import Cli
from tests.product.change_guard import annotate, until_blocked
from tests.product.claim import ZONE, claim, zone_class
from tests.product.conftest import new_harness
from tests.product.harness import Harness, Object, add_namespace, condition
from tests.product.product import Up
from tests.support.objects import zone

pytestmark = pytest.mark.slow

HOSTS = [claim("www", "A", "192.0.2.1"), claim("mail", "A", "192.0.2.2")]


async def set_up_protected(harness: Harness) -> None:
    await harness.set_up(*HOSTS)
    manifest = zone_class()
    manifest["spec"]["deletionProtection"] = True
    await harness.apply(manifest)
    await harness.until_exists(ZONE_UNITS, ZONE, lambda unit: "deletionProtection" in unit["spec"]["zone"])


async def delete_namespace(harness: Harness) -> None:
    """Delete the namespace, and wait until Kubernetes has tried to delete everything in it."""

    def is_swept(namespace: Object) -> bool:
        return bool(namespace.get("status", {}).get("conditions"))

    await harness.delete(NAMESPACES, harness.namespace)
    await harness.until_exists(NAMESPACES, harness.namespace, is_swept)


@pytest.mark.cluster
async def test_shared_zone_outlives_its_namespace_until_other_tenants_leave(harness: Harness) -> None:
    await harness.set_up()
    tenant, shared, theirs = await add_namespace(harness, "app"), zone(harness.domain), HOSTS[0].manifest()
    selector = {"matchLabels": {"tenant": tenant.namespace}}
    records = [{"name": {"pattern": "www"}, "types": ["A"]}]
    shared["spec"]["allowedRecordSets"] = [{"namespaces": {"selector": selector}, "records": records}]
    theirs["spec"]["zoneRef"]["namespace"] = harness.namespace
    await harness.apply(shared)
    await tenant.apply(theirs)
    await tenant.until_programmed(RECORD_SETS, HOSTS[0].name)

    await delete_namespace(harness)
    await harness.until_exists(ZONES, ZONE, lambda obj: tenant.namespace in str(condition(obj, "Programmed")))
    unit = await harness.find(ZONE_UNITS, ZONE)
    assert unit is not None
    assert "deletionTimestamp" not in unit["metadata"]
    harness.assert_answered(HOSTS[:1])

    await tenant.delete(RECORD_SETS, HOSTS[0].name)
    await harness.until_deleted(ZONES, ZONE)
    await harness.client.delete(NAMESPACES, name=tenant.namespace)


@pytest.mark.cluster
async def test_protected_records_outlive_their_namespace_until_confirmed(harness: Harness) -> None:
    await set_up_protected(harness)
    await delete_namespace(harness)
    assert await harness.names(ZONE_CLASSES) == []
    confirmation = await until_blocked(harness, f"namespace {harness.namespace} would delete 2 record sets")
    harness.assert_answered(HOSTS)
    await annotate(harness, confirmation)
    await harness.until_deleted(ZONES, ZONE)


async def test_protected_records_outlive_the_record_set_crd(own_product: Up) -> None:
    async with connect(own_product.kubeconfig) as client:
        harness = await new_harness(own_product, client)
        await set_up_protected(harness)
        await harness.client.delete(CRDS, name=RECORD_SET_CRD)
        await until_blocked(harness, "the RecordSet CRD would delete 2 record sets")
        harness.assert_answered(HOSTS)


@pytest.mark.cluster
async def test_deleted_zone_can_be_restored_and_then_deleted_in_one_command(harness: Harness, product: Up) -> None:
    async def run(*args: str) -> None:
        flags = ("-n", harness.namespace, "--kubeconfig", str(product.kubeconfig))
        done = await asyncio.to_thread(Cli({}).run, "zone", *args, harness.domain, *flags)
        assert done.code == 0, done

    await set_up_protected(harness)
    serial = harness.serial()
    await harness.delete(ZONES, ZONE)
    await harness.delete(RECORD_SETS, HOSTS[0].name)
    await until_blocked(harness, "the Zone would delete 1 record sets")

    await run("undelete")
    await harness.until_programmed(ZONES, ZONE)
    await harness.until_all_programmed(RECORD_SETS, [each.name for each in HOSTS])
    harness.assert_answered(HOSTS)
    assert harness.serial() == serial, "the served zone must not have changed"

    await run("delete", "--with-records", "--force")
    assert await harness.names(ZONES) == []
