"""Concurrent writes converge on the stored objects."""

from __future__ import annotations

import asyncio
import random

from controllers.api.group import NAMESPACES, RECORD_SETS, ZONE_CLASSES, ZONES
from kube.errors import Forbidden, NotFound
from tests.effort import effort
from tests.product.claim import ZONE, ZONE_CLASS, Claim, claim, zone, zone_class
from tests.product.harness import Harness

COUNT = effort(30, full=60)
CLAIMS = [claim(f"host-{number}", "A", f"192.0.2.{number}") for number in range(COUNT)]


async def test_zone_can_be_recreated_after_concurrent_deletions(stage: Harness) -> None:
    await stage.set_up(*CLAIMS[:20])
    for _ in range(3):
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(stage.delete(ZONES, ZONE))
            for each in CLAIMS[:10]:
                tasks.create_task(stage.delete(RECORD_SETS, each.name))
        for each in CLAIMS[10:20]:
            await stage.delete(RECORD_SETS, each.name)
        await stage.until_deleted(ZONES, ZONE)
        await stage.apply(zone(stage.domain))
        for each in CLAIMS[:20]:
            await _apply_again(stage, each)
        await stage.until_all_programmed(RECORD_SETS, {each.name for each in CLAIMS[:20]})
        stage.assert_answered(CLAIMS[:20])


async def test_record_sets_created_during_zone_deletion_can_be_deleted(stage: Harness) -> None:
    await stage.set_up(*CLAIMS[:5])
    async with asyncio.TaskGroup() as tasks:
        for each in CLAIMS[5:]:
            tasks.create_task(stage.apply(each.manifest()))
        tasks.create_task(stage.delete(ZONES, ZONE))
    for each in CLAIMS:
        await stage.delete(RECORD_SETS, each.name)
    await stage.until_deleted(ZONES, ZONE)
    for each in CLAIMS:
        await stage.until_deleted(RECORD_SETS, each.name)
    assert await stage.remaining_objects() == {"ZoneClass": [ZONE_CLASS]}
    assert stage.rcode(CLAIMS[0].owner, "A") == "REFUSED"


async def test_namespace_deletion_completes_during_writes(stage: Harness) -> None:
    await stage.set_up(*CLAIMS[:10])

    async def write(each: Claim) -> None:
        try:
            await stage.apply(each.manifest())
        except (Forbidden, NotFound):  # The namespace is terminating or deleted.
            return

    async with asyncio.TaskGroup() as tasks:
        for number, each in enumerate(CLAIMS):
            tasks.create_task(write(each))
            if number == COUNT // 2:
                tasks.create_task(stage.delete(NAMESPACES, stage.namespace))
    await stage.until_deleted(NAMESPACES, stage.namespace)
    assert await stage.remaining_objects() == {}
    assert stage.rcode("@", "SOA") == "REFUSED"


async def test_namespace_can_be_deleted_before_records_are_programmed(stage: Harness) -> None:
    for manifest in (zone_class(), zone(stage.domain), *(each.manifest() for each in CLAIMS)):
        await stage.apply(manifest)
    await stage.delete(NAMESPACES, stage.namespace)
    await stage.until_deleted(NAMESPACES, stage.namespace)
    assert await stage.remaining_objects() == {}
    assert stage.rcode("@", "SOA") == "REFUSED"


async def test_concurrent_random_writes_converge_on_stored_record_sets(stage: Harness) -> None:
    await stage.set_up()
    chance = random.Random(1)
    owners = [f"name-{number}" for number in range(8)]

    async def write() -> None:
        for _ in range(25):
            each = claim(chance.choice(owners), "A", f"192.0.2.{chance.randrange(256)}", ttl=chance.randrange(1, 99))
            try:
                if chance.random() < 0.3:
                    await stage.delete(RECORD_SETS, each.name)
                else:
                    await _apply_again(stage, each)
            except NotFound:
                continue

    async with asyncio.TaskGroup() as tasks:
        for _ in range(6):
            tasks.create_task(write())
    stored = {}
    for owner in owners:
        obj = await stage.until(
            RECORD_SETS, f"{owner}-a", lambda obj: obj is None or "deletionTimestamp" not in obj["metadata"]
        )
        if obj is not None:
            stored[owner] = claim(owner, "A", *obj["spec"]["a"]["addresses"], ttl=obj["spec"]["ttl"])
    await stage.until_all_programmed(RECORD_SETS, {each.name for each in stored.values()})
    for owner in owners:
        if owner in stored:
            stage.assert_answered([stored[owner]])
        else:
            assert stage.rcode(owner, "A") == "NXDOMAIN"


async def test_edits_are_applied_while_class_is_repeatedly_recreated(stage: Harness) -> None:
    await stage.set_up(*CLAIMS[:5])
    for number in range(5):
        await stage.delete(ZONE_CLASSES, ZONE_CLASS)
        edited = claim("host-0", "A", f"198.51.100.{number}")
        await stage.apply(edited.manifest())
        await stage.apply(zone_class(negativeTTL=number))
        await stage.until_programmed(RECORD_SETS, edited.name)
        stage.assert_answered([edited])
    obj = await stage.until_programmed(ZONES, ZONE)
    assert obj["metadata"]["generation"] == 1
    stage.assert_answered(CLAIMS[1:5])


async def _apply_again(stage: Harness, each: Claim) -> None:
    """Apply a RecordSet, waiting first for a terminating object of the same name."""
    while "deletionTimestamp" in (await stage.apply(each.manifest()))["metadata"]:
        await stage.until_deleted(RECORD_SETS, each.name)
