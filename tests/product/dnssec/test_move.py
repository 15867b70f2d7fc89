"""A signed Zone can be renamed, or moved to another namespace or class, without a negative answer or new keys."""

import asyncio

import pytest

from controllers.api.group import MOVE_TO, RECORD_SETS, ZONES
from tests.product.claim import ZONE, claim, zone_class
from tests.product.harness import TIMEOUT_S, Harness, add_namespace, condition
from tests.support.objects import zone

OLD, NEW = claim("www", "A", "192.0.2.1"), claim("www", "A", "192.0.2.2")


@pytest.mark.parametrize("changes_namespace", [False, True], ids=["rename", "move"])
@pytest.mark.slow
@pytest.mark.cluster
async def test_zone_is_replaced_without_a_gap(harness: Harness, changes_namespace: bool) -> None:
    signed = zone_class(dnssec={"enabled": True})
    for manifest in (signed, zone(harness.domain), OLD.manifest()):
        await harness.apply(manifest)
    await harness.until_programmed(RECORD_SETS, OLD.name)
    keys, serial = harness.answer("@", "DNSKEY"), harness.serial()
    assert keys
    target = await add_namespace(harness, "new") if changes_namespace else harness

    async def move() -> None:
        for manifest in (signed, zone(harness.domain, "renamed"), NEW.manifest(name="renamed", zone="renamed")):
            await target.apply(manifest)
        if changes_namespace:
            await target.until_condition(ZONES, "renamed", "Accepted", "False", "DeniedByPolicy")
            patch = {"metadata": {"annotations": {MOVE_TO: f"{target.namespace}/renamed"}}}
            await harness.client.patch_merge(ZONES, patch, namespace=harness.namespace, name=ZONE)
        await harness.delete(RECORD_SETS, OLD.name)
        await harness.until_exists(RECORD_SETS, OLD.name, lambda obj: "stay until" in str(condition(obj, "Accepted")))
        await harness.delete(ZONES, ZONE)
        await harness.until_deleted(ZONES, ZONE)
        await harness.until_deleted(RECORD_SETS, OLD.name)
        await target.until_programmed(RECORD_SETS, "renamed")

    async with asyncio.timeout(TIMEOUT_S), asyncio.TaskGroup() as tasks:
        moving = tasks.create_task(move())
        while not moving.done():
            reply = await asyncio.to_thread(harness.query, "www", "A")
            assert reply.answer, reply
    harness.assert_answered([NEW])
    assert harness.answer("@", "DNSKEY") == keys
    assert harness.serial() > serial


@pytest.mark.slow
@pytest.mark.cluster
async def test_zone_moves_only_to_a_class_that_signs(harness: Harness) -> None:
    first, plain, signing = zone_class(dnssec={"enabled": True}), zone_class(), zone_class(dnssec={"enabled": True})
    plain["metadata"]["name"] = signing["metadata"]["name"] = "next"
    for manifest in (first, plain, zone(harness.domain), OLD.manifest()):
        await harness.apply(manifest)
    await harness.until_programmed(RECORD_SETS, OLD.name)
    keys = harness.answer("@", "DNSKEY")

    moving = zone(harness.domain)
    moving["spec"]["moves"] = [
        {"zoneClassRef": {"name": "next"}, "provider": plain["spec"]["provider"], "step": "Finish"}
    ]
    await harness.apply(moving)
    await harness.until_exists(ZONES, ZONE, lambda obj: "Set dnssec.enabled" in str(obj["status"].get("move")))
    await harness.apply(signing)
    await harness.until_exists(ZONES, ZONE, lambda obj: obj["status"]["move"]["phase"] == "Finished")
    await harness.until_programmed(ZONES, ZONE)
    assert keys
    assert harness.answer("@", "DNSKEY") == keys
