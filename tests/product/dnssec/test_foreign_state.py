"""State that this version does not write is reported and left as it is."""

from dataclasses import replace

import pytest

from controllers.api.derived import DERIVED_FROM_ANNOTATION
from controllers.api.group import HOSTED_ZONES, RECORD_SETS, ZONE_UNITS, ZONES
from tests.product.claim import NAME_SERVERS, ZONE, claim
from tests.product.dnssec.signed import signed_class, until_phase, validate
from tests.product.harness import Harness, Object, condition
from tests.support.objects import CONTROLLER, zone

pytestmark = pytest.mark.slow
WWW = claim("www", "A", "192.0.2.1", ttl=1)


async def record_controller(harness: Harness, name: str | None) -> Object:
    patch = {"spec": {"zone": {"controllerName": name}}}
    return await harness.client.patch_merge(ZONE_UNITS, patch, namespace=harness.namespace, name=ZONE)


async def test_zone_unit_without_a_controller_is_refused_until_it_names_one(harness: Harness) -> None:
    for manifest in (signed_class(harness), zone(harness.domain), WWW.manifest()):
        await harness.apply(manifest)
    ds = (await until_phase(harness, "WaitingForDS"))["ds"]
    await harness.until_programmed(RECORD_SETS, WWW.name)
    snapshot = await harness.find(HOSTED_ZONES, ZONE)

    unit = await record_controller(harness, None)
    rejected = await harness.until_condition(ZONES, ZONE, "Accepted", "False", "ManagedResourceMismatch")
    assert f"ZoneUnit {harness.namespace}/{ZONE}" in rejected["message"]
    assert await harness.find(ZONE_UNITS, ZONE) == unit
    assert await harness.find(HOSTED_ZONES, ZONE) == snapshot
    harness.assert_answered([WWW])

    await record_controller(harness, CONTROLLER)
    await harness.until_programmed(ZONES, ZONE)
    await harness.until_programmed(RECORD_SETS, WWW.name)
    assert (await until_phase(harness, "WaitingForDS"))["ds"] == ds
    harness.assert_answered([WWW])
    validate(harness)


async def test_refused_zone_unit_can_be_deleted_after_its_zone(harness: Harness) -> None:
    await harness.set_up(WWW)
    await record_controller(harness, None)
    await harness.until_condition(ZONES, ZONE, "Accepted", "False", "ManagedResourceMismatch")

    await harness.delete(ZONES, ZONE)
    await harness.delete_if_exists(ZONE_UNITS, ZONE)
    for ref in (ZONE_UNITS, HOSTED_ZONES, ZONES):
        await harness.until_deleted(ref, ZONE)


async def test_ds_record_set_without_a_source_is_not_maintained(harness: Harness) -> None:
    await harness.set_up(claim("child", "NS", *NAME_SERVERS, ttl=1))
    child = replace(harness, domain=f"child.{harness.domain}")
    for manifest in (signed_class(child, "signed"), zone(child.domain, "child", "signed")):
        await child.apply(manifest)
    await until_phase(child, "Secure", "child")
    listing = await harness.client.list(RECORD_SETS, namespace=harness.namespace)
    (generated,) = (each for each in listing.items if each["spec"]["type"] == "DS")
    name = generated["metadata"]["name"]

    unnamed = {"metadata": {"annotations": {DERIVED_FROM_ANNOTATION: None}}}
    before = await harness.client.patch_merge(RECORD_SETS, unnamed, namespace=harness.namespace, name=name)
    await child.until_exists(ZONES, "child", lambda each: "Delete them" in str(condition(each, "Delegated")))
    assert await harness.find(RECORD_SETS, name) == before

    await harness.delete(RECORD_SETS, name)
    await child.until_exists(ZONES, "child", lambda each: "are maintained" in str(condition(each, "Delegated")))
