"""A restart resumes pending work and does not repeat completed work."""

import asyncio
import random
from collections.abc import Callable
from dataclasses import replace
from operator import methodcaller

import pytest

from controllers.api.group import NAMESPACES, RECORD_SETS, ZONES
from lib.kube.config import connect
from lib.kube.errors import RetryableError
from tests.effort import effort
from tests.product.claim import ZONE, ZONE_CLASS, claim
from tests.product.conftest import new_harness
from tests.product.harness import ALL_RESOURCES, Harness
from tests.product.product import Product, Up
from tests.product.write_counter import checkpoint, versions, writes_since

pytestmark = pytest.mark.slow

SETTLED_S = 3
MANY = [claim(f"host-{number}", "A", f"192.0.2.{number}") for number in range(effort(40, full=100))]
LARGE = [claim(f"text-{number}", "TXT", "x" * 2000) for number in range(40)]
KILLS_IN_DELETION = effort(2, full=8)

type End = Callable[[Up], None]
ENDS = [
    pytest.param(methodcaller("stop"), id="graceful"),
    pytest.param(methodcaller("kill"), id="killed"),
]


@pytest.mark.parametrize("end", ENDS)
@pytest.mark.real_process
@pytest.mark.cluster
async def test_restart_writes_nothing(own_product: Product, end: End, monkeypatch: pytest.MonkeyPatch) -> None:
    async with connect(own_product.kubeconfig) as client:
        harness = await new_harness(own_product, client)
        await harness.set_up(*MANY[:20], *LARGE)
        # The zone's status in part 0 can follow that of the last record in another part.
        await writes_since(client, await checkpoint(client, ALL_RESOURCES), SETTLED_S)
        before = await versions(client, ALL_RESOURCES)
    serial = harness.serial()
    end(own_product)
    own_product.fork = False  # Output that depends on set order would now differ.
    monkeypatch.setenv("PYTHONHASHSEED", "random")
    own_product.start()
    harness.assert_answered([*MANY[:20], *LARGE])
    assert harness.serial() == serial
    async with connect(own_product.kubeconfig) as client:
        # A watch may be unable to resume from before the restart.
        assert await writes_since(client, await checkpoint(client, ALL_RESOURCES), SETTLED_S) == {}
        assert await versions(client, ALL_RESOURCES) == before


@pytest.mark.cluster
@pytest.mark.parametrize("end", ENDS)
async def test_pending_record_sets_are_programmed_after_restart(own_product: Up, end: End) -> None:
    async with connect(own_product.kubeconfig) as client:
        harness = await new_harness(own_product, client)
        await harness.set_up()
        for each in MANY:
            await harness.apply(each.manifest())
    end(own_product)
    own_product.start()
    async with connect(own_product.kubeconfig) as client:
        live = replace(harness, client=client)
        await live.until_all_programmed(RECORD_SETS, {each.name for each in MANY})
    harness.assert_answered(MANY)


@pytest.mark.parametrize("seed", range(KILLS_IN_DELETION))
async def test_interrupted_deletion_resumes_after_restart(own_product: Up, seed: int) -> None:
    rng = random.Random(seed)
    async with connect(own_product.kubeconfig) as client:
        gone, left = await new_harness(own_product, client), await new_harness(own_product, client)
        for harness in (gone, left):
            await harness.set_up(*MANY[:40], *LARGE)
        await _kill_during_deletion(own_product, gone, left, rng.uniform(0, 0.3))
    own_product.start()
    async with connect(own_product.kubeconfig) as client:
        gone, left = replace(gone, client=client), replace(left, client=client)
        await _delete_everything(gone, left)
        await gone.until_deleted(NAMESPACES, gone.namespace)
        await left.until_deleted(ZONES, ZONE)
        assert await gone.remaining_objects() == {}
        assert await left.remaining_objects() == {"ZoneClass": [ZONE_CLASS]}
        assert gone.rcode("@", "SOA") == left.rcode("@", "SOA") == "REFUSED"


async def _kill_during_deletion(product: Up, gone: Harness, left: Harness, after_s: float) -> None:
    async def delete() -> None:
        try:
            await _delete_everything(gone, left)
        except RetryableError:
            return

    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(delete())
        await asyncio.sleep(after_s)
        product.kill()


async def _delete_everything(gone: Harness, left: Harness) -> None:
    """Delete the first namespace, and the Zone and RecordSets in the second. Ignore missing objects."""
    await gone.delete_if_exists(NAMESPACES, gone.namespace)
    await left.delete_if_exists(ZONES, ZONE)
    for each in (*MANY[:40], *LARGE):
        await left.delete_if_exists(RECORD_SETS, each.name)
