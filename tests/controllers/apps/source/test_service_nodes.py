"""The Nodes whose addresses a NodePort Service publishes."""

from typing import Any
from unittest.mock import MagicMock

import pytest

from controllers.api.endpoint import HostnameSpec
from controllers.apps.source.grace import GracePeriods, Timers
from controllers.apps.source.service import ServicePlanner, parse_service
from controllers.apps.source.zones import SourceZones
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey
from tests.controllers.apps.caches import Caches, store
from tests.controllers.apps.source_objects import manifest, targets


def node(number: int, ready: str, heartbeat: str = "") -> dict[str, Any]:
    """Build a Node. The states `cordoned` and `internal` are ready, and the latter has no external address."""
    addresses = [{"type": "InternalIP", "address": f"10.0.0.{number}"}]
    if ready != "internal":
        addresses.append({"type": "ExternalIP", "address": f"192.0.2.{number}"})
    value = "True" if ready in ("cordoned", "internal") else ready
    conditions = [
        {"type": "DiskPressure", "status": "True"},
        {"type": "Ready", "status": value, "lastHeartbeatTime": heartbeat},
    ]
    return {
        "spec": {"unschedulable": ready == "cordoned"},
        "status": {"addresses": addresses, "conditions": conditions},
    }


@pytest.fixture
def planner() -> ServicePlanner:
    created = ServicePlanner(MagicMock(enabled={"nodeport"}))
    for informer in created.source.related:
        informer.synced.set()
    return created


@pytest.mark.parametrize(
    ("nodes", "ready_pods", "expected"),
    [
        pytest.param(["True", "Unknown", "False"], None, "192.0.2.1", id="one is ready"),
        pytest.param(["Unknown", "False"], None, "192.0.2.1,192.0.2.2", id="none is ready"),
        pytest.param(["Unknown", "cordoned"], None, "192.0.2.1", id="only a cordoned Node is ready"),
        pytest.param(["cordoned", "cordoned"], None, "192.0.2.1,192.0.2.2", id="all are cordoned"),
        pytest.param(["True", "cordoned"], {2: True}, "192.0.2.2", id="local, Pods only on a cordoned Node"),
        pytest.param(["Unknown", "internal"], None, "192.0.2.1", id="no fallback to internal addresses"),
        pytest.param(["True", "Unknown"], {1: True, 2: True}, "192.0.2.1", id="local"),
        pytest.param(["True", "Unknown"], {2: True}, "192.0.2.2", id="local, no Pod on a ready Node"),
        pytest.param(["True", "Unknown"], {1: False, 2: True}, "192.0.2.1", id="local, stale status of a Pod"),
        pytest.param(["Unknown", "internal"], {1: True, 2: True}, "192.0.2.1", id="local, no fallback to internal"),
        pytest.param(["True", "internal"], {1: False, 2: True}, "192.0.2.1", id="local, failing Pod"),
        pytest.param(["True", "internal"], {2: True}, "10.0.0.2", id="local, Pods only on internal Nodes"),
        pytest.param(["Unknown", "cordoned"], {1: False, 2: True}, "192.0.2.1", id="local, cordoned Node"),
    ],
)
def test_nodes_that_are_not_ready_count_only_if_none_is(
    planner: ServicePlanner, nodes: list[str], ready_pods: dict[int, bool] | None, expected: str
) -> None:
    spec = {"type": "NodePort", "externalTrafficPolicy": "Local" if ready_pods else "Cluster"}
    service = parse_service(manifest(spec, hostname="a"))
    for number, ready in enumerate(nodes, 1):
        store(planner._nodes, f"node-{number}", node(number, ready), namespace="")
    for number, is_ready in (ready_pods or {}).items():
        status = {"phase": "Running", "conditions": [{"type": "Ready", "status": str(is_ready)}]}
        pod = {"spec": {"nodeName": f"node-{number}"}, "status": status}
        store(planner._pods, f"pod-{number}", pod, namespace=service.meta.namespace)
    assert targets(planner.plan(service, {})) == {"a": expected}


@pytest.mark.parametrize(("ready", "is_enqueued"), [("Unknown", True), ("True", False)])
def test_change_of_readiness_is_reconciled_but_a_heartbeat_is_not(
    planner: ServicePlanner, ready: str, is_enqueued: bool
) -> None:
    service = manifest({"type": "NodePort"}, hostname="a")
    store(planner._services, "web", service, annotations=service["metadata"]["annotations"])
    old = store(planner._nodes, "node", node(1, "True", "2026-01-01T00:00:00Z"), namespace="")
    new = store(planner._nodes, "node", node(1, ready, "2026-01-01T00:05:00Z"), namespace="")
    enqueued = planner.source.related[planner._nodes](Change(ObjectKey("", "node"), old, new))
    assert bool(enqueued) is is_enqueued


def test_link_local_address_of_a_node_is_left_out(planner: ServicePlanner) -> None:
    body = node(1, "internal")
    body["status"]["addresses"] += [{"type": "InternalIP", "address": "fe80::1"}]
    store(planner._nodes, "node", body, namespace="")
    assert targets(planner.plan(parse_service(manifest({"type": "NodePort"}, hostname="a")), {})) == {"a": "10.0.0.1"}


@pytest.mark.parametrize("state", ["internal", "cordoned"])
def test_public_address_stays_for_the_grace_period_before_private_ones_replace_it(
    planner: ServicePlanner, state: str
) -> None:
    service = parse_service(manifest({"type": "NodePort"}, hostname="a"))
    published: HostnameSpec | None = None
    timers: Timers = {}

    def reconcile(now: float, *states: str) -> tuple[list[str], bool]:
        """Return the addresses, and whether the Service gets a warning."""
        nonlocal published, timers
        for number, each in enumerate(states, 1):
            store(planner._nodes, f"node-{number}", node(number, each), namespace="")
        grace = GracePeriods(SourceZones(Caches().context), lambda _: (), {}, 300, now, "", timers)
        published, timers = grace.resolve("a", planner.plan(service, {}).hostnames["a"], published), grace.timers
        assert published is not None
        return [each.value for each in published.targets or ()], bool(grace.notices.losses)

    assert reconcile(0, "True", "internal") == (["192.0.2.1"], False)
    assert reconcile(10, state) == reconcile(309, state) == (["192.0.2.1"], True)
    for now in (310, 311):
        addresses, has_warning = reconcile(now, state)
        assert (addresses[-1], "192.0.2.1" in addresses, has_warning) == ("10.0.0.2", False, False)
    assert reconcile(320, "True") == (["192.0.2.1"], False)
    assert reconcile(330, "internal", "True") == (["192.0.2.2"], False)
