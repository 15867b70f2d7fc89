"""A crash during writes loses no acknowledged change and causes no incorrect answer."""

import asyncio
import random
from dataclasses import replace

import dns.exception
import dns.message
import pytest

from controllers.api.group import HOSTED_ZONES
from lib.kube.config import connect
from tests.effort import effort
from tests.product.claim import ZONE
from tests.product.conftest import new_harness
from tests.product.harness import Harness
from tests.product.invariants import (
    assert_all_answered,
    assert_answers_are_recent,
    assert_nothing_is_lost,
    first_serial,
    until_converged,
)
from tests.product.product import READY, START_S, Product
from tests.product.writer import Writer, make_tracked_records
from tests.server.client import query_udp

pytestmark = pytest.mark.real_process

KILLS = effort(5, full=50)
WRITERS = 4
RECORDS_PER_WRITER = 10
MAX_WRITE_S = 1.5
MAX_START_S = 0.8
EARLY = 5
"""Every Nth restart is also killed during startup."""
REPLY_S = 1.0


@pytest.mark.slow
@pytest.mark.timeout(1800)
async def test_acknowledged_writes_survive_repeated_kills(own_product: Product) -> None:
    rng = random.Random(20261130)
    tracked = make_tracked_records(WRITERS * RECORDS_PER_WRITER)
    writers = [Writer(tracked[n::WRITERS], seed=n) for n in range(WRITERS)]
    async with connect(own_product.kubeconfig) as client:
        harness = await new_harness(own_product, client)
        await harness.set_up()
    serial = harness.serial()
    for kill in range(1, KILLS + 1):
        seen = await _write_until_killed(own_product, harness, writers, rng.uniform(0, MAX_WRITE_S))
        if kill % EARLY == 0:
            own_product.launch()
            await asyncio.sleep(rng.uniform(0, MAX_START_S))
            own_product.kill()
        start = own_product.launch()
        serial = first_serial(harness, max(serial, seen))
        assert_answers_are_recent(harness, tracked)
        assert start.until(READY, START_S)
        async with connect(own_product.kubeconfig) as client:
            live = replace(harness, client=client)
            await assert_nothing_is_lost(live, tracked)
            await until_converged(live, tracked)
            assert_all_answered(live, tracked)
            manifest = await live.find(HOSTED_ZONES, ZONE)
            assert manifest is not None
            assert live.serial() == manifest["spec"]["serial"] >= serial
            serial = live.serial()
    assert min(each.acknowledged for each in writers) > KILLS


async def _write_until_killed(product: Product, harness: Harness, writers: list[Writer], after_s: float) -> int:
    """Run the writers, kill the product and return the last serial that it served."""
    async with connect(product.kubeconfig) as client, asyncio.TaskGroup() as tasks:
        watcher = tasks.create_task(_newest_serial(harness))
        writing = [tasks.create_task(each.run(replace(harness, client=client))) for each in writers]
        await asyncio.sleep(after_s)
        product.kill()
        await asyncio.wait(writing)
    return watcher.result()


async def _newest_serial(harness: Harness) -> int:
    """Poll the serial until a query times out, asserting that it never decreases."""
    serial = 0
    query = dns.message.make_query(harness.domain, "SOA", flags=0)
    while True:
        try:
            reply = await query_udp(query, harness.server.host, REPLY_S, harness.server.port)
        except dns.exception.Timeout:
            return serial
        found = int(reply.answer[0][0].serial)
        assert found >= serial
        serial = found
