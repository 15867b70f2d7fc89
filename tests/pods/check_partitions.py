"""A second node, which has both leaders, is partitioned and then lost while clients send queries and updates."""

import secrets
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Final

import pytest

from tests.cluster.site import HostedDomain, Site, wait_until
from tests.pods.cluster import COMPONENTS, PODS, Cluster, dropping, is_ready
from tests.pods.load import errors, repeated
from tests.pods.nodes import (
    NODE,
    is_on_second,
    is_schedulable,
    needs_own_cluster,
    second_without_api_server,
    with_second_node,
)
from tests.pods.updates import create_update_key, nsupdate
from tools import second_node
from tools.chart import NAMESPACE

pytestmark = [pytest.mark.usefixtures("no_restarts"), needs_own_cluster]

TAKEOVER_S: Final = 45.0
"""A Lease expires after 15 seconds. This is less than Kubernetes needs to notice the loss of a node."""
RECOVERY_S: Final = 150.0
"""Kubernetes removes a node's endpoints after about 50 seconds, and replaces its pods after about 60."""
SUCCESSES: Final = 12


@pytest.fixture(scope="module")
def power(cluster: Cluster) -> Iterator[ExitStack]:
    with with_second_node(cluster) as stack:
        yield stack


def is_led_from_second(cluster: Cluster, component: str) -> bool:
    lease = cluster.api.get(f"/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases/dns-api-{component}")
    holder = lease["spec"].get("holderIdentity", "").partition("@")[0]
    return any(is_on_second(pod) for pod in cluster.pods(component) if pod["metadata"]["name"] == holder)


@pytest.fixture
def leaders_on_second(cluster: Cluster, power: ExitStack) -> None:
    """Put one pod of each component on the second node, from which an earlier partition may have evicted them."""
    for component in COMPONENTS:
        cluster.start_rollout(component)
    cluster.wait_until_available()
    for component in COMPONENTS:
        assert sorted(map(is_on_second, cluster.pods(component))) == [False, True], f"{component} is not spread"
    for component in ("manager", "update-gateway"):
        while not is_led_from_second(cluster, component):
            for pod in cluster.pods(component):
                if not is_on_second(pod):
                    cluster.api.send("DELETE", f"{PODS}/{pod['metadata']['name']}")
            cluster.wait_until_available()


class Clients:
    """Queries and updates to the name servers' Service, and queries to the name server of the first node."""

    def __init__(self, cluster: Cluster, domain: HostedDomain, stack: ExitStack) -> None:
        self._cluster, self._domain, self._prefix = cluster, domain, secrets.token_hex(3)
        self._key = create_update_key(cluster.site, domain)
        (survivor,) = (pod for pod in cluster.pods("server") if not is_on_second(pod))
        direct = cluster.site_of(survivor)
        self.direct_queries = stack.enter_context(repeated(lambda number: self._query(direct, number), 0.05))
        self.queries = stack.enter_context(repeated(lambda number: self._query(cluster.site, number), 0.05))
        self.updates = stack.enter_context(repeated(self._update, 1.0, clients=3))

    def name(self, number: int) -> str:
        return f"{self._prefix}-{number}.{self._domain.name}"

    def _query(self, site: Site, number: int) -> str:
        answer = site.query(f"www.{self._domain.name}", tcp=number % 2 == 1)
        return "" if answer == ["192.0.2.1"] else str(answer)

    def _update(self, number: int) -> str:
        return nsupdate(self._cluster.site, self._key, f"add {self.name(number)} 60 A 192.0.2.3", timeout_s=40)

    def wait_until_served(self, limit_s: float) -> None:
        """Wait for an unbroken series of new queries and updates that succeed."""
        first_query, first_update = len(self.queries), len(self.updates)

        def has_series(results: dict[int, str], first: int) -> bool:
            latest = list(results.values())[first:][-SUCCESSES:]
            return len(latest) == SUCCESSES and not any(latest)

        try:
            wait_until(
                lambda: has_series(self.queries, first_query) and has_series(self.updates, first_update),
                "queries and updates to succeed",
                limit_s,
            )
        except AssertionError as error:
            raise AssertionError("\n".join([str(error), *errors(self.queries), *errors(self.updates)])) from None


@contextmanager
def under_load(cluster: Cluster, domain: HostedDomain) -> Iterator[Clients]:
    """Check at the end that the first node always answered, and that no acknowledged update was lost."""
    with ExitStack() as stack:
        clients = Clients(cluster, domain, stack)
        clients.wait_until_served(RECOVERY_S)
        yield clients
    for name, results in (("queries", clients.queries), ("updates", clients.updates)):
        print(f"{len(errors(results))} of {len(results)} {name} to the Service failed")
    print(*errors(clients.updates), sep="\n")
    assert errors(clients.direct_queries) == []
    assert [each for each in errors(clients.queries) if "no answer" not in each] == []
    acknowledged = [clients.name(number) for number, error in clients.updates.items() if not error]
    for pod in filter(is_ready, cluster.pods("server")):
        server = cluster.site_of(pod)
        for name in acknowledged:
            server.wait_for_answer(name, ["192.0.2.3"], 60)


def wait_for_recovery(cluster: Cluster, clients: Clients, started_s: float) -> None:
    def has_new_leaders() -> bool:
        return not any(is_led_from_second(cluster, each) for each in ("manager", "update-gateway"))

    wait_until(has_new_leaders, "the first node to take over", TAKEOVER_S)
    print(f"new leaders after {time.monotonic() - started_s:.0f} s")
    clients.wait_until_served(RECOVERY_S)
    print(f"{SUCCESSES} updates in a row after {time.monotonic() - started_s:.0f} s")


@pytest.mark.usefixtures("leaders_on_second")
@pytest.mark.parametrize("lost", ["everything", "api-server"])
def test_partition(cluster: Cluster, domain: HostedDomain, lost: str) -> None:
    partitions = {
        "everything": dropping(f"PREROUTING -i {second_node.NAME}", f"POSTROUTING -o {second_node.NAME}"),
        "api-server": second_without_api_server(cluster),
    }
    with under_load(cluster, domain) as clients:
        with partitions[lost]:
            wait_for_recovery(cluster, clients, time.monotonic())
        wait_until(lambda: is_schedulable(cluster.api.get(NODE)), "the node to return")
        cluster.wait_until_available()
        clients.wait_until_served(RECOVERY_S)


@pytest.mark.usefixtures("leaders_on_second")
def test_loss(cluster: Cluster, domain: HostedDomain, power: ExitStack) -> None:
    with under_load(cluster, domain) as clients:
        power.close()
        wait_for_recovery(cluster, clients, time.monotonic())

        def are_replaced() -> bool:
            ready = list(filter(is_ready, cluster.pods()))
            return len(ready) == 2 * len(COMPONENTS) and not any(map(is_on_second, ready))

        wait_until(are_replaced, "replacements on the first node")
