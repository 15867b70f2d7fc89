"""Manager and API server failures during a batch lose no changes and publish none twice."""

import asyncio
import signal
from collections.abc import Iterable

import pytest

from controllers.api.group import RECORD_SETS
from lib.kube.client import Client
from tests.effort import effort
from tests.product.availability.cluster import Cluster, wait_for_leader
from tests.product.availability.fixtures import api, client, cluster, harness
from tests.product.availability.proxy import DisconnectingProxy
from tests.product.availability.publications import Publications, watch_publications
from tests.product.availability.reports import scrape, until_reported
from tests.product.claim import Claim, claim
from tests.product.harness import Harness, condition

__all__ = ["api", "client", "cluster", "harness"]

pytestmark = pytest.mark.real_process

COUNT = effort(60, full=150)
TAKEOVER_S = 60.0


def batch(first: int = 0, count: int = COUNT) -> list[Claim]:
    return [claim(f"host-{number}", "A", f"192.0.2.{number % 250}") for number in range(first, first + count)]


async def apply(harness: Harness, claims: Iterable[Claim]) -> None:
    for each in claims:
        await harness.apply(each.manifest())


async def assert_converged(
    harness: Harness, claims: list[Claim], published: Publications, limit_s: float = TAKEOVER_S
) -> None:
    """Wait for Programmed, then check the DNS answers and that no version was published twice."""
    await harness.until_all_programmed(RECORD_SETS, [each.name for each in claims], limit_s)
    harness.assert_answered(claims)
    published.assert_each_once()


@pytest.mark.slow
async def test_leader_hands_over_promptly_on_sigterm(cluster: Cluster, client: Client, harness: Harness) -> None:
    cluster.start_manager("first")
    assert await wait_for_leader(client) == "first"
    cluster.start_manager("second")
    await harness.set_up()
    async with watch_publications(client, harness.namespace) as published:
        await apply(harness, batch(count=COUNT // 2))
        ending = asyncio.to_thread(cluster.managers["first"].stop)
        await asyncio.gather(ending, apply(harness, batch(COUNT // 2, COUNT // 2)))
        await assert_converged(harness, batch(), published, limit_s=20.0)
        assert await wait_for_leader(client) == "second"
    await until_reported(cluster)


@pytest.mark.slow
async def test_killed_leader_is_replaced(cluster: Cluster, client: Client, harness: Harness) -> None:
    cluster.start_manager("first")
    assert await wait_for_leader(client) == "first"
    cluster.start_manager("second")
    await harness.set_up()
    async with watch_publications(client, harness.namespace) as published:
        await apply(harness, batch(count=COUNT // 2))
        killing = asyncio.to_thread(cluster.managers["first"].stop, signal.SIGKILL)
        await asyncio.gather(killing, apply(harness, batch(COUNT // 2, COUNT // 2)))
        await assert_converged(harness, batch(), published)
        assert await wait_for_leader(client) == "second"
    await until_reported(cluster)


@pytest.mark.slow
async def test_manager_recovers_after_api_server_crash(cluster: Cluster, client: Client, harness: Harness) -> None:
    cluster.start_manager("first")
    await harness.set_up()
    await apply(harness, batch())
    await asyncio.to_thread(cluster.api.end, signal.SIGKILL)
    await asyncio.to_thread(cluster.api.start)
    async with watch_publications(client, harness.namespace) as published:
        await apply(harness, batch(COUNT, 10))
        await assert_converged(harness, batch(count=COUNT + 10), published)
    assert await wait_for_leader(client) == "first"


@pytest.mark.slow
async def test_repeated_watch_disconnects_lose_no_changes(cluster: Cluster, client: Client, harness: Harness) -> None:
    async with DisconnectingProxy(cluster.api.port) as proxy:
        cluster.start_manager("first", api_port=proxy.port)
        await harness.set_up()
        cutting = asyncio.create_task(proxy.disconnect_every(1.0))
        async with watch_publications(client, harness.namespace) as published:
            for number in range(0, COUNT, 10):
                await apply(harness, batch(number, 10))
                await asyncio.sleep(30 / COUNT)
            await assert_converged(harness, batch(), published)
        cutting.cancel()
        assert proxy.cuts >= 3
        await until_reported(cluster)
        await asyncio.to_thread(cluster.managers["first"].stop)


@pytest.mark.slow
@pytest.mark.parametrize("api", ["tests.product.availability.small_history"])
async def test_manager_relists_after_watch_history_expires(cluster: Cluster, client: Client, harness: Harness) -> None:
    async with DisconnectingProxy(cluster.api.port) as proxy:
        cluster.start_manager("first", api_port=proxy.port)
        await harness.set_up()
        await apply(harness, batch(count=20))
        proxy.is_open = False
        proxy.disconnect()
        await cluster.api.compact_history(client)
        proxy.is_open = True
        async with watch_publications(client, harness.namespace) as published:
            await apply(harness, batch(20, 10))
            await assert_converged(harness, batch(count=30), published)
        await until_reported(cluster)
        await asyncio.to_thread(cluster.managers["first"].stop)


@pytest.mark.slow
async def test_wall_clock_jumps_do_not_affect_leadership_or_publishing(
    cluster: Cluster, client: Client, harness: Harness
) -> None:
    jumping = ("-m", "tests.product.availability.jumping_clock")
    cluster.start_manager("first", entry=jumping)
    assert await wait_for_leader(client) == "first"
    cluster.start_manager("second", entry=jumping)
    await harness.set_up()
    async with watch_publications(client, harness.namespace) as published:
        for number in range(0, 60, 10):
            await apply(harness, batch(number, 10))
            await asyncio.sleep(0.3)
        await assert_converged(harness, batch(count=60), published)
    assert await wait_for_leader(client) == "first"
    await until_reported(cluster)


@pytest.mark.slow
async def test_invalid_record_sets_do_not_block_valid_ones(cluster: Cluster, harness: Harness) -> None:
    """The invalid RecordSets are stored because no webhook is registered."""
    cluster.start_manager("first")
    good = claim("good", "A", "192.0.2.1")
    bad = {"long": (".".join(["a" * 60] * 5), "255"), "shouted": ("UPPER", "lowercase")}
    await harness.set_up()
    for name, (owner, _) in bad.items():
        await harness.apply(claim(owner, "A", "192.0.2.2").manifest(name=name))
    await harness.publish(good)
    harness.assert_answered([good])
    for name, (_, word) in bad.items():
        found = await harness.until_exists(RECORD_SETS, name, lambda obj: condition(obj, "Accepted") is not None)
        accepted = condition(found, "Accepted")
        assert accepted is not None
        assert accepted["status"] == "False"
        assert word in accepted["message"]
    began = await asyncio.to_thread(scrape, cluster)
    await until_reported(
        cluster,
        doctor={"objects"},
        alerting={"DnsApiNotProgrammed"},
        since=began,
        growing={"dns_api_unprogrammed_seconds"},
    )
