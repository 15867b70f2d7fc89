"""During a rolling restart of two name servers, every query succeeds within one retry."""

import asyncio
import secrets
from collections import Counter
from contextlib import suppress
from pathlib import Path

import dns.message
import pytest

from controllers.api.group import NAMESPACES
from tests.product.availability.cluster import publish_server_endpoints, run_cluster
from tests.product.claim import claim
from tests.product.harness import Harness
from tests.product.server_process import ServerProcess
from tests.server.client import DnsClient, query_udp, records
from tests.support.objects import new_namespace
from tools.polling import poll_until

pytestmark = pytest.mark.real_process

CLIENTS = 4
REPLY_S = 1.0
ROUNDS = 2
BETWEEN = 100
"""Number of answers to wait for between restarts."""


class Load:
    """A query generator that, like a resolver, retries on the other server after a timeout."""

    def __init__(self, targets: list[DnsClient], name: str, expected: object) -> None:
        self._targets = targets
        self._name = name
        self._expected = expected
        self.counts: Counter[str] = Counter()
        self._changed = asyncio.Condition()

    async def run(self, first: int) -> None:
        """Send queries until cancelled."""
        while True:
            order = self._targets[first:] + self._targets[:first]
            first = 1 - first
            if await self._query(order[0]):
                self.counts["answered"] += 1
                async with self._changed:
                    self._changed.notify_all()
            elif await self._query(order[1]):
                self.counts["answered after a retry"] += 1
            else:
                self.counts["lost"] += 1
            await asyncio.sleep(0.002)

    async def until_answered_more(self, count: int) -> None:
        """Wait until `count` more queries succeed on the first attempt."""
        goal = self.counts["answered"] + count
        async with asyncio.timeout(30), self._changed:
            await self._changed.wait_for(lambda: self.counts["answered"] >= goal)

    async def _query(self, target: DnsClient) -> bool:
        with suppress(OSError):
            query = dns.message.make_query(self._name, "A")
            async with asyncio.timeout(REPLY_S):
                reply = await query_udp(query, target.host, port=target.port)
            assert records(reply.answer) == self._expected, reply
            return True
        return False


@pytest.mark.slow
async def test_rolling_restart_loses_no_queries(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster, cluster.connect() as client:
        second = await asyncio.to_thread(cluster.start_server, "dns-api-b")
        await publish_server_endpoints(cluster, client, {"dns-api-b": second.dns.port})
        cluster.start_manager("first")
        namespace = f"test-{secrets.token_hex(4)}"
        await client.create(NAMESPACES, new_namespace(namespace))
        harness = Harness(client, cluster.server.dns, namespace, f"{namespace}.test")
        each = claim("www", "A", "192.0.2.1")
        await harness.set_up(each)
        load = Load([cluster.server.dns, second.dns], f"www.{harness.domain}", each.records(harness.domain))
        tasks = [asyncio.create_task(load.run(number % 2)) for number in range(CLIENTS)]
        for server in [cluster.server, second] * ROUNDS:
            await asyncio.to_thread(_replace, server)
            await load.until_answered_more(BETWEEN)
        for task in tasks:
            task.cancel()
        ended = await asyncio.gather(*tasks, return_exceptions=True)
        assert [each for each in ended if not isinstance(each, asyncio.CancelledError)] == []
    assert load.counts["answered"] > 200, load.counts
    assert load.counts["lost"] == 0, load.counts


def _replace(server: ServerProcess) -> None:
    """Restart a server gracefully and wait for readiness."""
    assert server.stop() == 0
    server.start()
    poll_until(lambda: server.readiness()[0] == 200, "the name server to become ready")
