"""A node upgrade leaves all pods on one node, which is then cut off from the API server or loses its power."""

import itertools
import json
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Final

import pytest

from tests.cluster.site import HostedDomain, Site, condition, wait_until
from tests.pods.cluster import Cluster, is_ready, on_node
from tests.pods.load import errors, repeated
from tests.pods.nodes import (
    NODE,
    is_on_second,
    is_schedulable,
    needs_own_cluster,
    second_without_api_server,
    with_second_node,
)
from tests.pods.prometheus import run_prometheus
from tools import second_node
from tools.node import KUBELET_PID

pytestmark = [pytest.mark.usefixtures("no_restarts"), needs_own_cluster]

TARGET_S: Final = 90.0
"""The longest acceptable time without answers. Kubernetes needs about 50 seconds to notice the loss of a node."""
GIVE_UP_S: Final = 420.0
"""Longer than Kubernetes's default toleration, so that a missed target is still measured."""
POD_START_S: Final = 20.0
"""The time that a new name server pod may need to become ready."""
WATCH_S: Final = 30.0
"""Three times the chart's toleration."""


def www_query(site: Site, domain: HostedDomain) -> Callable[[int], str]:
    def query(number: int) -> str:
        answer = site.query(f"www.{domain.name}", tcp=number % 2 == 1)
        return "" if answer == ["192.0.2.1"] else str(answer)

    return query


def first_node(cluster: Cluster) -> str:
    names = {node["metadata"]["name"] for node in cluster.api.get("/api/v1/nodes")["items"]}
    (name,) = names - {second_node.NAME}
    return str(name)


def drain_each_node(cluster: Cluster) -> None:
    """Drain and uncordon one node after the other, as a node upgrade does. All pods end up on the second node."""
    for node in (second_node.NAME, first_node(cluster)):
        drained = cluster.kubectl.run("drain", node, "--delete-emptydir-data")
        assert drained.code == 0, drained.stderr
        cluster.wait_until_available()
        cluster.kubectl.ok("uncordon", node)
        wait_until(lambda: all(map(is_schedulable, cluster.api.get("/api/v1/nodes")["items"])), "the taint to go")
    assert all(map(is_on_second, cluster.pods()))


def spread_remedies(cluster: Cluster) -> list[str]:
    findings = json.loads(cluster.cli.run("doctor", "--output=json").stdout)["findings"]
    return [each["remedy"] for each in findings if (each["check"], each["result"]) == ("servers", "warning")]


def recovery_of_only_node_s(cluster: Cluster, domain: HostedDomain) -> float:
    """Suspend the kubelet for longer than the chart's toleration. Return how long the Service needs to answer afterwards."""
    path = f"/api/v1/nodes/{first_node(cluster)}"
    with ExitStack() as resume:
        on_node(f"kill -STOP $(cat {KUBELET_PID})")
        resume.callback(on_node, f"kill -CONT $(cat {KUBELET_PID})")
        wait_until(lambda: condition(cluster.api.get(path), "Ready")["status"] == "Unknown", "an unreachable node")
        time.sleep(WATCH_S)
        # With any toleration, Kubernetes takes the pods of an unreachable node out of their Service.
        assert "no answer" in cluster.site.query(f"www.{domain.name}", tcp=True)
    resumed_s = time.monotonic()
    wait_until(lambda: cluster.site.query(f"www.{domain.name}", tcp=True) == ["192.0.2.1"], "an answer")
    recovery_s = time.monotonic() - resumed_s
    cluster.wait_until_available()
    return recovery_s


def test_only_node_recovers_about_as_fast_as_with_the_default_of_kubernetes(
    cluster: Cluster, domain: HostedDomain
) -> None:
    assert spread_remedies(cluster) == []
    usual = ("key=node.kubernetes.io/unreachable", "operator=Exists", "effect=NoExecute", "tolerationSeconds=300")
    cluster.deploy(*(f"providers.hosted.server.tolerations[0].{each}" for each in usual))
    usual_s = recovery_of_only_node_s(cluster, domain)
    cluster.deploy()
    own_s = recovery_of_only_node_s(cluster, domain)
    print(f"answers {own_s:.0f} s after the node returned, and {usual_s:.0f} s with a toleration of 300 s")
    assert own_s <= usual_s + POD_START_S


@pytest.fixture(scope="module")
def power(cluster: Cluster) -> Iterator[ExitStack]:
    with with_second_node(cluster) as stack:
        yield stack


@pytest.mark.usefixtures("power", "domain")
def test_drains_are_silent_and_doctor_spreads_the_servers(cluster: Cluster, tmp_path: Path) -> None:
    with run_prometheus(cluster, tmp_path) as prometheus:
        prometheus.wait_until_calm(cluster)
        drain_each_node(cluster)
        prometheus.wait_until_calm(cluster)
        assert prometheus.fired() == set()

    (remedy,) = spread_remedies(cluster)
    result = cluster.cli.run(*remedy.partition("dns-api ")[2].split())
    assert result.code == 0, result.stderr
    cluster.wait_for_rollout("server")
    assert sorted(map(is_on_second, cluster.pods("server"))) == [False, True]
    assert spread_remedies(cluster) == []


@pytest.mark.usefixtures("power")
def test_node_without_the_api_server_keeps_answering(cluster: Cluster, site: Site, domain: HostedDomain) -> None:
    """Kubernetes evicts the pods, but their kubelet cannot learn of that. Clients that reach the node still get answers."""
    drain_each_node(cluster)

    def is_replaced() -> bool:
        return any(is_ready(pod) and not is_on_second(pod) for pod in cluster.pods("server"))

    evicted = cluster.site_of(cluster.pods("server")[0])
    with second_without_api_server(cluster), repeated(www_query(evicted, domain), 0.2) as queries:
        wait_until(is_replaced, "a name server on the first node", GIVE_UP_S)
        site.wait_for_answer(f"www.{domain.name}", ["192.0.2.1"])
        time.sleep(WATCH_S)
    assert errors(queries) == []
    wait_until(lambda: is_schedulable(cluster.api.get(NODE)), "the node to return")
    cluster.wait_until_available()


def test_lost_node_with_all_pods_is_replaced(
    cluster: Cluster, site: Site, domain: HostedDomain, power: ExitStack
) -> None:
    drain_each_node(cluster)
    query, answered_s = www_query(site, domain), []

    def timed_query(number: int) -> str:
        if not (error := query(number)):
            answered_s.append(time.monotonic())
        return error

    with repeated(timed_query, 0.2, clients=4):
        wait_until(lambda: answered_s, "the first answer")
        power.close()
        before = len(answered_s)
        wait_until(lambda: len(answered_s) > before + 100, "answers from new pods", GIVE_UP_S)

    outage_s = max(later - earlier for earlier, later in itertools.pairwise(answered_s))
    print(f"no answers for {outage_s:.0f} s; the target is {TARGET_S:.0f} s")
    assert outage_s <= TARGET_S
