"""Tests for the number of writes needed to sync large zones."""

import asyncio
from collections.abc import Iterable
from pathlib import Path

import pytest

from controllers.api.group import RECORD_SETS, ZONE_UNITS, ZONES
from tests.controllers.providers.route53.fake.server import FakeAws
from tests.controllers.providers.route53.fake.zone import MAX_BATCH_VALUES
from tests.controllers.providers.route53.harness import TEAM, Harness, a
from tests.effort import effort
from tests.support.installation import current_condition
from tests.support.objects import Object

CHANGE = "ChangeResourceRecordSets"
CONCURRENCY = 32
LIMIT_S = 500.0


async def create(env: Harness, manifests: Iterable[Object]) -> None:
    semaphore = asyncio.Semaphore(CONCURRENCY)

    async def one(manifest: Object) -> None:
        async with semaphore:
            own = {**manifest, "metadata": {"namespace": TEAM, **manifest["metadata"]}}
            await env.client.create(RECORD_SETS, own)

    async with asyncio.TaskGroup() as tasks:
        for manifest in manifests:
            tasks.create_task(one(manifest))


async def all_programmed(env: Harness, count: int) -> None:
    async with asyncio.timeout(LIMIT_S):
        while True:
            listing = await env.client.list(RECORD_SETS, namespace=TEAM)
            found = [current_condition(obj, "Programmed") for obj in listing.items]
            if sum(each is not None and each["status"] == "True" for each in found) == count:
                return
            await asyncio.sleep(0.5)


async def converges(env: Harness, count: int) -> None:
    await env.set_up()
    await env.stop_manager()
    await create(env, (a(f"host-{number}", f"192.0.{number % 250}.1") for number in range(count)))
    before = env.aws.count()
    await env.start_manager()
    await all_programmed(env, count)
    assert len(env.records()) == count
    calls = env.aws.count(CHANGE)
    assert calls <= -(-count // MAX_BATCH_VALUES) + 2
    assert env.aws.count() - before == calls
    await env.restart_manager()
    await env.wait_until_programmed(ZONES, "zone")
    await env.wait_until_idle(2)
    assert env.aws.count(CHANGE) == calls, "a repeated reconcile must not write"


@pytest.mark.slow
async def test_many_record_sets_converge_in_one_batch(tmp_path: Path, aws: FakeAws) -> None:
    async with Harness(tmp_path, aws) as env:
        await converges(env, effort(40, full=300))
        assert env.aws.count(CHANGE) == 1


@pytest.mark.slow
@pytest.mark.timeout(900)
async def test_large_zone_converges_in_few_batches(tmp_path: Path, aws: FakeAws) -> None:
    async with Harness(tmp_path, aws) as env:
        await converges(env, effort(1_200, full=5_000))
        units = await env.client.list(ZONE_UNITS, namespace=TEAM)
        assert len(units.items) > 1, "expected several ZoneUnit parts"
