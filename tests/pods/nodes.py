"""A second node for the tests of drains, partitions and power cuts."""

from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from typing import Final

import pytest

from lib.kube.objects import Manifest
from tests.cluster.site import condition, wait_until
from tests.pods.cluster import PODS, Cluster, dropping, setting
from tools import second_node
from tools.chart import ROOT

NODE: Final = f"/api/v1/nodes/{second_node.NAME}"
needs_own_cluster: Final = pytest.mark.skipif(
    not setting("CAN_ADD_NODE"), reason="Only the cluster of tools/node.py can get a second node."
)


def is_on_second(pod: Manifest) -> bool:
    return bool(pod["spec"].get("nodeName") == second_node.NAME)


def is_schedulable(node: Manifest) -> bool:
    return condition(node, "Ready").get("status") == "True" and not node["spec"].get("taints")


@contextmanager
def with_second_node(cluster: Cluster) -> Iterator[ExitStack]:
    """Add the node, and remove it and its pods afterwards. Closing the yielded stack cuts its power."""
    try:
        with ExitStack() as power:
            power.enter_context(second_node.running(ROOT / "build" / "pods" / second_node.NAME))
            wait_until(lambda: cluster.api.exists(NODE), "the node to register")
            wait_until(lambda: is_schedulable(cluster.api.get(NODE)), "the node to become ready")
            yield power
    finally:
        if cluster.api.exists(NODE):
            cluster.api.send("DELETE", NODE)
        for pod in filter(is_on_second, cluster.pods()):
            cluster.api.send("DELETE", f"{PODS}/{pod['metadata']['name']}?gracePeriodSeconds=0")
        cluster.wait_until_available()


def second_without_api_server(cluster: Cluster) -> AbstractContextManager[None]:
    link, port = second_node.NAME, cluster.api_endpoint[1]
    return dropping(f"PREROUTING -i {link} -p tcp --dport {port}", f"POSTROUTING -o {link} -p tcp --sport {port}")
