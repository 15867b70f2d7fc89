"""Writes fail closed while the webhook is down, and retries lose or duplicate nothing."""

import asyncio
import secrets
import signal
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from controllers.api.group import NAMESPACES, RECORD_SETS
from lib.kube.client import Client
from lib.kube.errors import Invalid, KubeError
from tests.product.availability.cluster import Cluster, RealApi, run_cluster, wait_for_leader
from tests.product.availability.publications import watch_publications
from tests.product.claim import Claim, claim
from tests.product.harness import Harness
from tests.support.objects import new_namespace
from tools.ports import free_port

pytestmark = [pytest.mark.slow, pytest.mark.real_process]

COUNT = 60
MANAGER_ARGS = (
    "--no-route53-controller-enabled",
    "--no-cloudflare-controller-enabled",
    "--no-external-controller-enabled",
)
LIMIT_S = 60.0
WITHOUT_A_LEADER_S = 40.0
RETRY_S = 0.2


class WebhookCluster:
    """A cluster with admission webhooks served by its managers."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        assert isinstance(cluster.api, RealApi)
        self._installation = cluster.api.installation
        self._ports: dict[str, int] = {}

    async def admit(self) -> None:
        await asyncio.to_thread(self._installation.enable_admission)

    async def start_manager(self, name: str, *, publish: bool = True) -> None:
        """Start a manager and, if `publish` is set, add it to the webhook Service."""
        self._ports[name] = free_port()
        words = await asyncio.to_thread(self._installation.manager_args, name, self._ports[name])
        self.cluster.start_manager(name, words=words)
        if publish:
            await self.publish_endpoints()

    async def kill_manager(self, name: str) -> None:
        """Kill a manager, leaving its stale endpoint in the webhook Service."""
        await asyncio.to_thread(self.cluster.managers[name].stop, signal.SIGKILL)

    async def remove_endpoint(self, name: str) -> None:
        """Remove a manager from the webhook Service, as the EndpointSlice controller would."""
        del self._ports[name]
        await self.publish_endpoints()

    async def publish_endpoints(self) -> None:
        await asyncio.to_thread(self._installation.publish_webhook_endpoints)
        if self._ports:
            await asyncio.to_thread(self._installation.publish_webhook_endpoints, *self._ports.values())


@pytest.fixture
async def webhooks(programs: Path, tmp_path: Path) -> AsyncIterator[WebhookCluster]:
    async with run_cluster(tmp_path, MANAGER_ARGS) as cluster:
        found = WebhookCluster(cluster)
        await found.start_manager("first")
        await found.admit()
        yield found
        assert cluster.logged_errors() == ""


@pytest.fixture
async def client(webhooks: WebhookCluster) -> AsyncIterator[Client]:
    async with webhooks.cluster.connect() as client:
        yield client


@pytest.fixture
async def harness(webhooks: WebhookCluster, client: Client) -> Harness:
    name = f"test-{secrets.token_hex(4)}"
    await client.create(NAMESPACES, new_namespace(name))
    harness = Harness(client, webhooks.cluster.server.dns, name, f"{name}.test")
    assert await wait_for_leader(client) == "first"
    await apply_with_retry(harness, claim("first", "A", "192.0.2.1"))
    await harness.set_up()
    return harness


async def apply_with_retry(harness: Harness, each: Claim) -> None:
    """Retry an apply until it succeeds."""
    async with asyncio.timeout(LIMIT_S):
        while True:
            try:
                await harness.apply(each.manifest())
            except KubeError as error:
                if "failed calling webhook" not in error.message:
                    raise
                await asyncio.sleep(RETRY_S)
            else:
                return


def batch(first: int, count: int) -> list[Claim]:
    return [claim(f"host-{number}", "A", f"192.0.2.{number % 250}") for number in range(first, first + count)]


async def test_killed_leader_is_replaced_while_its_webhook_endpoint_is_stale(
    webhooks: WebhookCluster, client: Client, harness: Harness
) -> None:
    # kube-apiserver reuses webhook connections, so with two endpoints it might never call the leader.
    await webhooks.start_manager("second", publish=False)
    async with watch_publications(client, harness.namespace) as published:
        for each in batch(0, COUNT // 2):
            await apply_with_retry(harness, each)
        await webhooks.kill_manager("first")
        remaining = batch(COUNT // 2, COUNT // 2)
        with pytest.raises(KubeError, match="failed calling webhook"):
            await harness.apply(remaining[0].manifest())
        await webhooks.publish_endpoints()
        for each in remaining:
            await apply_with_retry(harness, each)
        await webhooks.remove_endpoint("first")
        every = batch(0, COUNT)
        await harness.until_all_programmed(RECORD_SETS, [each.name for each in every], LIMIT_S)
        harness.assert_answered(every)
        published.assert_each_once()
    assert await wait_for_leader(client) == "second"


async def test_writes_are_rejected_until_the_webhook_recovers(
    webhooks: WebhookCluster, client: Client, harness: Harness
) -> None:
    before = claim("before", "A", "192.0.2.1")
    await harness.publish(before)
    serial = harness.serial()
    await webhooks.kill_manager("first")
    await webhooks.remove_endpoint("first")
    after = claim("after", "A", "192.0.2.2")
    for refused in (after, claim("before", "A", "192.0.2.9")):
        with pytest.raises(KubeError, match="failed calling webhook"):
            await harness.apply(refused.manifest())
    harness.assert_answered([before])
    assert harness.serial() == serial

    await webhooks.start_manager("second")
    await apply_with_retry(harness, after)
    await harness.until_all_programmed(RECORD_SETS, [after.name], WITHOUT_A_LEADER_S)
    harness.assert_answered([before, after])
    with pytest.raises(Invalid, match=r"spec\.name"):
        await harness.apply(claim("UPPER", "A", "192.0.2.3").manifest(name="upper"))
