"""Status stays consistent with DNS answers under load."""

import asyncio
import random
from contextlib import AsyncExitStack

import pytest

from controllers.api.group import RECORD_SETS
from lib.kube.config import connect
from tests.product.claim import claim
from tests.product.conftest import new_harness
from tests.product.harness import Harness
from tests.product.product import Up
from tests.product.writer import VALUES

pytestmark = [pytest.mark.real_process, pytest.mark.slow, pytest.mark.timeout(600)]

ZONES = 3
NAMES = 25
EDITS = 8
TYPES = ("A", "AAAA", "TXT", "MX")


async def test_conditions_match_dns_during_concurrent_edits(product: Up) -> None:
    rng = random.Random(7)
    async with AsyncExitStack() as clients:
        stages = [
            await new_harness(product, await clients.enter_async_context(connect(product.kubeconfig)))
            for _ in range(ZONES)
        ]
        for harness in stages:
            await harness.set_up()
        async with asyncio.TaskGroup() as tasks:
            for harness in stages:
                for number in range(NAMES):
                    tasks.create_task(_exercise(harness, f"name-{number}", random.Random(rng.random())))
        for harness in stages:
            assert await harness.names(RECORD_SETS) == []


async def _exercise(harness: Harness, owner: str, rng: random.Random) -> None:
    """Publish, edit and delete one name, checking the DNS answer after each step."""
    rdtype = rng.choice(TYPES)
    for _ in range(EDITS):
        each = claim(owner, rdtype, VALUES[rdtype](rng.randrange(2**32)), ttl=rng.randrange(1, 1000))
        await harness.publish(each)
        harness.assert_answered([each])
        if rng.random() < 0.3:
            await _delete(harness, owner, each.name)
    await harness.delete_if_exists(RECORD_SETS, claim(owner, rdtype).name)
    await harness.until_deleted(RECORD_SETS, claim(owner, rdtype).name)


async def _delete(harness: Harness, owner: str, name: str) -> None:
    await harness.delete(RECORD_SETS, name)
    await harness.until_deleted(RECORD_SETS, name)
    assert harness.rcode(owner, "A") == "NXDOMAIN"
