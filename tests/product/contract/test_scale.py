"""Large zones span several ZoneUnit parts and HostedZone pages, and an edit rewrites only the affected ones."""

import asyncio
import json
from collections import Counter

import orjson
import pytest

from bench import usage
from controllers.api.group import HOSTED_ZONES, LEASES, RECORD_SETS, ZONE_UNITS, ZONES
from controllers.runtime.recorder import EVENTS
from lib.kube.client import Client
from lib.kube.config import connect
from lib.kube.objects import ObjectKey, ResourceRef
from tests.effort import effort
from tests.product.claim import ZONE, Claim, claim, zone_class
from tests.product.conftest import new_harness
from tests.product.harness import ALL_RESOURCES, Harness, Object
from tests.product.product import Product
from tests.product.write_counter import checkpoint, watchable_resources, writes_since
from tests.support.objects import zone

pytestmark = [pytest.mark.real_process, pytest.mark.slow, pytest.mark.timeout(1200)]

OBJECT_LIMIT_BYTES = 3 * 2**20 // 2
WRITERS = 16
LIMIT_S = 600.0
SETTLED_S = 5.0
QUIET_S = effort(20, full=60)
SLACK = 60  # Lease and Event writes that fall outside the watch period.
MEMORY_LIMIT_MB = 1500
COUNT = effort(1_200, full=5_300)
TXT_REPEATS = effort(660, full=60)  # Longer values make the smaller zone span several parts and pages too.

type Versions = dict[tuple[str, ObjectKey], str]


def claims(count: int) -> list[Claim]:
    return [_claim(number) for number in range(count)]


def _claim(number: int) -> Claim:
    owner = f"host-{number:05}"
    match number % 4:
        case 0:
            return claim(owner, "A", f"192.0.{number // 256 % 256}.{number % 256}", "198.51.100.1")
        case 1:
            return claim(owner, "TXT", f"{number:x}" * TXT_REPEATS)
        case 2:
            return claim(owner, "CNAME", f"target-{number}.example.net")
    return claim(owner, "AAAA", f"2001:db8::{number:x}")


@pytest.mark.parametrize(
    ("count", "parts", "pages"), [(COUNT, 4, 2), pytest.param(20_000, 14, 4, marks=pytest.mark.endurance)]
)
async def test_large_zone_is_programmed_and_edits_write_few_objects(
    own_product: Product, count: int, parts: int, pages: int
) -> None:
    async with connect(own_product.kubeconfig) as client:
        harness = await new_harness(own_product, client)
        every = claims(count)
        await _publish(harness, every)
        print(f"{count} record sets: {_memory_mb(own_product)} MB")
        assert _memory_mb(own_product) < MEMORY_LIMIT_MB
        for ref in ALL_RESOURCES:
            assert await _largest_bytes(harness, ref) < OBJECT_LIMIT_BYTES
        assert len(await harness.names(ZONE_UNITS)) >= parts
        for ref in (ZONE_UNITS, HOSTED_ZONES):  # Tracking the owner of each item would double the size of every write.
            for each in (await client.list(ref)).items:
                assert len(orjson.dumps(each["metadata"].get("managedFields"))) < 1500, each["metadata"]["name"]
        assert len(await harness.names(HOSTED_ZONES)) > pages
        harness.assert_answered(every[:: count // 50])

        await _until_idle(client)
        for number in (0, count // 2, count - 1):
            await _assert_minimal_writes(harness, _edited(every[number]))
        await _assert_idle(client)


async def _publish(harness: Harness, every: list[Claim]) -> None:
    """Create a zone and its RecordSets with concurrent writers."""
    await harness.apply(zone_class())
    await harness.apply(zone(harness.domain))
    remaining = iter(every)

    async def write() -> None:
        for each in remaining:
            manifest = each.manifest()
            manifest["metadata"]["namespace"] = harness.namespace
            await harness.client.create(RECORD_SETS, manifest)

    async with asyncio.TaskGroup() as writers:
        for _ in range(WRITERS):
            writers.create_task(write())
    await harness.until_all_programmed(RECORD_SETS, (each.name for each in every), LIMIT_S)
    await harness.until_all_programmed(ZONES, [ZONE])


async def _assert_minimal_writes(harness: Harness, edited: Claim) -> None:
    """Assert that an edit writes only its RecordSet, one ZoneUnit part, the history, the manifest and one page."""
    before = await _versions(harness.client)
    await harness.publish(edited)
    harness.assert_answered([edited])
    await _until_idle(harness.client)
    after = await _versions(harness.client)
    written = {each for each in before.keys() | after.keys() if before.get(each) != after.get(each)}
    kinds = Counter(kind for kind, _ in written)
    snapshot = ("HostedZone", ObjectKey(harness.namespace, ZONE))
    assert written >= {("RecordSet", ObjectKey(harness.namespace, edited.name)), snapshot}
    assert kinds == {"RecordSet": 1, "ZoneUnit": 1, "ZoneHistory": 1, "HostedZone": 3}, written
    created, deleted = after.keys() - before.keys(), before.keys() - after.keys()
    assert [kind for kind, _ in created | deleted] == ["HostedZone"] * 2, "exactly one page must be replaced"
    assert (len(created), len(deleted)) == (1, 1)


async def _assert_idle(client: Client) -> None:
    """Assert that Leases and Events account for every resourceVersion increment."""
    others = [LEASES, EVENTS]
    begin = await _version(client)
    everything = await checkpoint(client, [*await _all_but_events(client), *others])
    written = await writes_since(client, everything, QUIET_S)
    end = await _version(client)
    expected = {ref.kind for ref in others}
    assert {kind for kind, _ in written} <= expected, written
    counted = sum(written.values())
    assert end - begin - counted in range(SLACK), f"the API counts {end - begin} writes, its watches showed {counted}"


async def _version(client: Client) -> int:
    """Return the global resourceVersion, which every write increments."""
    return int((await client.list(ZONES)).resource_version)


async def _until_idle(client: Client) -> None:
    """Wait until nothing is written for some seconds."""
    async with asyncio.timeout(LIMIT_S):
        while await writes_since(client, await checkpoint(client, ALL_RESOURCES), SETTLED_S):
            pass


async def _versions(client: Client) -> Versions:
    found: Versions = {}
    for ref in await _all_but_events(client):
        for obj in (await client.list(ref)).items:
            found[ref.kind, ObjectKey.parse(obj)] = obj["metadata"]["resourceVersion"]
    return found


async def _all_but_events(client: Client) -> list[ResourceRef]:
    """Exclude Events, which are rate limited and continue long after convergence."""
    return [ref for ref in await watchable_resources(client) if ref.kind != EVENTS.kind]


async def _largest_bytes(harness: Harness, ref: ResourceRef) -> int:
    listing = await harness.client.list(ref, namespace=harness.namespace)
    return max(map(_size_bytes, listing.items))


def _size_bytes(obj: Object) -> int:
    return len(json.dumps(obj, separators=(",", ":"), ensure_ascii=False).encode())


def _edited(each: Claim) -> Claim:
    return Claim(each.owner, each.type, each.values, each.ttl + 1)


def _memory_mb(product: Product) -> int:
    """Return the resident memory of the product's processes."""
    return int(usage.memory_mb(product.pid))
