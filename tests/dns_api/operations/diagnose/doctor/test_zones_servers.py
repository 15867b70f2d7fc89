"""Doctor's check that each server group has ready name servers on several nodes."""

from collections.abc import Sequence
from typing import Any

import pytest

from dns_api.operations.diagnose.doctor.report import RESULTS
from dns_api.operations.diagnose.doctor.zones import check_servers
from lib.kube.client import Client
from tests.lib.kube.fake_api import FakeApi, error_response
from tests.lib.kube.fake_api_fixtures import api, client
from tests.support.objects import zone
from tools.chart import NAMESPACE

__all__ = ["api", "client"]

UNREACHABLE = {"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}
DEDICATED = {"key": "dedicated", "effect": "NoSchedule"}
POOL = {"nodeSelector": {"pool": "dns"}}
REQUIRED_AFFINITY: dict[str, Any] = {
    "affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {}}}
}


def add_servers(api: FakeApi, nodes: Sequence[str], **pod_spec: Any) -> None:
    """Store a hosted Zone, and a ready name server pod on each of the nodes."""
    stored = zone("example.com", namespace="shop") | {"status": {"nameServers": ["ns1.example.net"]}}
    api.put("/apis/dns.appthrust.io/v1alpha1/zones", stored)
    endpoints = []
    for number, node in enumerate(nodes):
        metadata = {"namespace": NAMESPACE, "name": f"server-{number}"}
        api.put("/api/v1/pods", {"metadata": metadata, "spec": {"nodeName": node, **pod_spec}})
        endpoints.append({"addresses": [f"10.0.0.{number}"], "targetRef": metadata})
    labeled = {"namespace": NAMESPACE, "name": "slice", "labels": {"kubernetes.io/service-name": "dns-api-server"}}
    api.put("/apis/discovery.k8s.io/v1/endpointslices", {"metadata": labeled, "endpoints": endpoints})


def add_node(api: FakeApi, name: str, pool: str = "dns", taints: Sequence[object] = ()) -> None:
    api.put("/api/v1/nodes", {"metadata": {"name": name, "labels": {"pool": pool}}, "spec": {"taints": list(taints)}})


async def results(client: Client) -> list[str]:
    return [RESULTS[each.status] async for each in check_servers(client, NAMESPACE)]


@pytest.mark.parametrize(
    ("used", "existing", "expected"),
    [("aa", "ab", ["warning"]), ("aa", "a", []), ("ab", "ab", []), ("aab", "abc", []), ("a", "ab", [])],
)
async def test_servers_that_share_one_of_several_nodes_are_reported(
    api: FakeApi, client: Client, used: str, existing: str, expected: list[str]
) -> None:
    add_servers(api, used)
    for name in existing:
        add_node(api, name)
    assert await results(client) == expected


@pytest.mark.parametrize(
    ("pod_spec", "other_node", "is_available"),
    [
        ({}, {"taints": [DEDICATED]}, False),
        ({}, {"taints": [DEDICATED | {"effect": "PreferNoSchedule"}]}, True),
        ({"tolerations": [DEDICATED]}, {"taints": [DEDICATED]}, True),
        ({"tolerations": [UNREACHABLE | {"tolerationSeconds": 10}]}, {"taints": [UNREACHABLE]}, False),
        (POOL, {}, True),
        (POOL, {"pool": "web"}, False),
        (REQUIRED_AFFINITY, {}, False),
    ],
)
async def test_node_counts_only_if_the_pods_can_run_there(
    api: FakeApi, client: Client, pod_spec: dict[str, Any], other_node: dict[str, Any], is_available: bool
) -> None:
    add_servers(api, "aa", **pod_spec)
    add_node(api, "a")
    add_node(api, "b", **other_node)
    assert await results(client) == (["warning"] if is_available else [])


async def test_spread_is_skipped_without_access_to_the_pods(api: FakeApi, client: Client) -> None:
    add_servers(api, "aa")
    api.intercept(lambda request: error_response(403, "Forbidden") if "/pods" in request.path else None)
    assert await results(client) == ["skipped"]


async def test_servers_that_are_not_pods_are_not_reported(api: FakeApi, client: Client) -> None:
    add_servers(api, "aa")
    api.remove("/api/v1/pods", NAMESPACE, "server-1")
    assert await results(client) == []
