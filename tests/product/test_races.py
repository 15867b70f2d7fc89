"""Concurrent writes converge on the stored objects."""

import asyncio
import random

import pytest

from controllers.api.group import NAMESPACES, RECORD_SETS, ZONE_CLASSES, ZONES
from lib.kube.errors import Forbidden, NotFound
from tests.effort import effort
from tests.product.claim import ZONE, ZONE_CLASS, Claim, claim, zone_class
from tests.product.harness import Harness
from tests.support.objects import zone

COUNT = effort(30, full=60)
CLAIMS = [claim(f"host-{number}", "A", f"192.0.2.{number}") for number in range(COUNT)]


@pytest.mark.slow
@pytest.mark.cluster
async def test_zone_can_be_recreated_after_concurrent_deletions(harness: Harness) -> None:
    await harness.set_up(*CLAIMS[:20])
    for _ in range(3):
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(harness.delete(ZONES, ZONE))
            for each in CLAIMS[:10]:
                tasks.create_task(harness.delete(RECORD_SETS, each.name))
        for each in CLAIMS[10:20]:
            await harness.delete(RECORD_SETS, each.name)
        await harness.until_deleted(ZONES, ZONE)
        await harness.apply(zone(harness.domain))
        for each in CLAIMS[:20]:
            await _apply_again(harness, each)
        await harness.until_all_programmed(RECORD_SETS, {each.name for each in CLAIMS[:20]})
        harness.assert_answered(CLAIMS[:20])


@pytest.mark.slow
@pytest.mark.cluster
async def test_record_sets_created_during_zone_deletion_can_be_deleted(harness: Harness) -> None:
    await harness.set_up(*CLAIMS[:5])
    async with asyncio.TaskGroup() as tasks:
        for each in CLAIMS[5:]:
            tasks.create_task(harness.apply(each.manifest()))
        tasks.create_task(harness.delete(ZONES, ZONE))
    for each in CLAIMS:
        await harness.delete(RECORD_SETS, each.name)
    await harness.until_deleted(ZONES, ZONE)
    for each in CLAIMS:
        await harness.until_deleted(RECORD_SETS, each.name)
    assert await harness.remaining_objects() == {"ZoneClass": [ZONE_CLASS]}
    assert harness.rcode(CLAIMS[0].owner, "A") == "REFUSED"


@pytest.mark.slow
@pytest.mark.cluster
async def test_namespace_deletion_completes_during_writes(harness: Harness) -> None:
    await harness.set_up(*CLAIMS[:10])

    async def write(each: Claim) -> None:
        try:
            await harness.apply(each.manifest())
        except Forbidden, NotFound:  # The namespace is terminating or deleted.
            return

    async with asyncio.TaskGroup() as tasks:
        for number, each in enumerate(CLAIMS):
            tasks.create_task(write(each))
            if number == COUNT // 2:
                tasks.create_task(harness.delete(NAMESPACES, harness.namespace))
    await harness.until_deleted(NAMESPACES, harness.namespace)
    assert await harness.remaining_objects() == {}
    assert harness.rcode("@", "SOA") == "REFUSED"


@pytest.mark.slow
@pytest.mark.cluster
async def test_namespace_can_be_deleted_before_records_are_programmed(harness: Harness) -> None:
    for manifest in (zone_class(), zone(harness.domain), *(each.manifest() for each in CLAIMS)):
        await harness.apply(manifest)
    await harness.delete(NAMESPACES, harness.namespace)
    await harness.until_deleted(NAMESPACES, harness.namespace)
    assert await harness.remaining_objects() == {}
    assert harness.rcode("@", "SOA") == "REFUSED"


@pytest.mark.slow
@pytest.mark.cluster
async def test_concurrent_random_writes_converge_on_stored_record_sets(harness: Harness) -> None:
    await harness.set_up()
    rng = random.Random(1)
    owners = [f"name-{number}" for number in range(8)]

    async def write() -> None:
        for _ in range(25):
            each = claim(rng.choice(owners), "A", f"192.0.2.{rng.randrange(256)}", ttl=rng.randrange(1, 99))
            try:
                if rng.random() < 0.3:
                    await harness.delete(RECORD_SETS, each.name)
                else:
                    await _apply_again(harness, each)
            except NotFound:
                continue

    async with asyncio.TaskGroup() as tasks:
        for _ in range(6):
            tasks.create_task(write())
    stored = {}
    for owner in owners:
        obj = await harness.until(
            RECORD_SETS, f"{owner}-a", lambda obj: obj is None or "deletionTimestamp" not in obj["metadata"]
        )
        if obj is not None:
            stored[owner] = claim(owner, "A", *obj["spec"]["a"]["addresses"], ttl=obj["spec"]["ttl"])
    await harness.until_all_programmed(RECORD_SETS, {each.name for each in stored.values()})
    for owner in owners:
        if owner in stored:
            harness.assert_answered([stored[owner]])
        else:
            assert harness.rcode(owner, "A") == "NXDOMAIN"


@pytest.mark.slow
@pytest.mark.cluster
async def test_edits_are_applied_while_class_is_repeatedly_recreated(harness: Harness) -> None:
    await harness.set_up(*CLAIMS[:5])
    for number in range(5):
        await harness.delete(ZONE_CLASSES, ZONE_CLASS)
        edited = claim("host-0", "A", f"198.51.100.{number}")
        await harness.apply(edited.manifest())
        await harness.apply(zone_class(negativeTTL=number))
        await harness.until_programmed(RECORD_SETS, edited.name)
        harness.assert_answered([edited])
    obj = await harness.until_programmed(ZONES, ZONE)
    assert obj["metadata"]["generation"] == 1
    harness.assert_answered(CLAIMS[1:5])


async def _apply_again(harness: Harness, each: Claim) -> None:
    """Apply a RecordSet, waiting first for a terminating object of the same name."""
    while "deletionTimestamp" in (await harness.apply(each.manifest()))["metadata"]:
        await harness.until_deleted(RECORD_SETS, each.name)
