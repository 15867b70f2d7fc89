"""The names and addresses that a Node requests. tests/cluster/test_nodes.py runs the source on kube-apiserver."""

import gc
import json
import tracemalloc
from dataclasses import replace
from typing import Any

import pytest

from controllers.api.endpoint import HostnameSpec
from controllers.api.reverse import PTR_ANNOTATION
from controllers.apps.endpoint.discovered import with_discovered_targets, with_internal_targets
from controllers.apps.shared.backlog import SourceBacklog
from controllers.apps.shared.filters import parse_selector
from controllers.apps.shared.nodes import NodeSettings
from controllers.apps.source.annotations import HOSTNAMES_ANNOTATION
from controllers.apps.source.controller import SourceController
from controllers.apps.source.grace import GracePeriods, Timers
from controllers.apps.source.node import Node, NodePlanner, parse_node
from controllers.apps.source.zones import SourceZones
from lib.kube.objects import ObjectKey
from tests.controllers.apps.caches import Caches, store
from tests.controllers.apps.source_objects import annotated, source_context, targets

DOMAIN = "nodes.example.test"
SETTINGS = NodeSettings(DOMAIN, "infra", parse_selector("dns!=off"))
ADDRESSES = [{"type": "InternalIP", "address": "10.0.0.1"}, {"type": "ExternalIP", "address": "192.0.2.1"}]


class Nodes:
    def __init__(self) -> None:
        self.context = replace(source_context(Caches(), "node"), nodes=SETTINGS)
        self.source = NodePlanner(self.context, SETTINGS).source

    def add(self, name: str, status: Any = None, **metadata: Any) -> Node:
        body = {"status": {"addresses": ADDRESSES, **(status or {})}}
        return store(self.source.objects, name, body, namespace="", **metadata)

    def published(self, node: Node) -> set[str]:
        return set(self.source.plan(node, {}).partition({}).published)


@pytest.fixture
def nodes() -> Nodes:
    return Nodes()


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("red", {f"red.{DOMAIN}"}),
        ("ip-10-0-0-1.ec2.internal", {f"ip-10-0-0-1.ec2.internal.{DOMAIN}"}),
        (f"red.{DOMAIN}", {f"red.{DOMAIN}"}),
        (DOMAIN, {f"{DOMAIN}.{DOMAIN}"}),
        ("x" * 64, set()),
        (".".join(["x" * 60] * 4), set()),
    ],
)
def test_own_name(nodes: Nodes, name: str, expected: set[str]) -> None:
    found = nodes.source.plan(nodes.add(name), {}).partition({})
    assert set(found.published) == expected
    assert [each.reason for each in found.skipped] == ([] if expected else ["InvalidHostname"])


@pytest.mark.parametrize("key", [*annotated(hostname=""), HOSTNAMES_ANNOTATION])
@pytest.mark.parametrize(
    ("hostname", "is_allowed"),
    [
        *((f"{each}.{DOMAIN}", True) for each in ("pool", "ipmi.red", "*.red", "_acme-challenge.red")),
        *(
            (f"{each}.{DOMAIN}", False)
            for each in ("blue", "x.blue", "*.blue", "off", "*", "*.pool", "_acme-challenge")
        ),
        *((each, False) for each in (DOMAIN, "www.example.test", f"x{DOMAIN}", f"BLUE.{DOMAIN}", f"blue.{DOMAIN}.")),
    ],
)
def test_annotated_names(nodes: Nodes, key: str, hostname: str, is_allowed: bool) -> None:
    nodes.add("blue")
    nodes.add("off", labels={"dns": "off"})
    found = nodes.source.plan(nodes.add("red", annotations={key: hostname}), {}).partition({})
    assert set(found.published) == {f"red.{DOMAIN}", *([hostname] if is_allowed else [])}
    assert len(found.skipped) == (not is_allowed)


def test_older_node_gets_a_name_that_two_would_have(nodes: Nodes) -> None:
    newer = nodes.add("red", creationTimestamp="2026-01-02T00:00:00Z")
    older = nodes.add(f"red.{DOMAIN}", creationTimestamp="2026-01-01T00:00:00Z")
    assert (nodes.published(older), nodes.published(newer)) == ({f"red.{DOMAIN}"}, set())


def test_invalid_annotation_does_not_keep_the_name_of_another_node(nodes: Nodes) -> None:
    red = nodes.add("red", annotations=annotated(hostname=f"blue.{DOMAIN}") | {"endpoint.dns.appthrust.io/backup": "?"})
    nodes.add("blue")
    published = {f"{each}.{DOMAIN}": HostnameSpec(hostname=f"{each}.{DOMAIN}") for each in ("red", "blue")}
    assert targets(nodes.source.plan(red, published)) == {f"red.{DOMAIN}": ""}


def test_selector_and_controller_annotation_leave_a_node_out(nodes: Nodes) -> None:
    assert nodes.published(nodes.add("red", labels={"dns": "off"})) == set()
    assert nodes.published(nodes.add("blue", annotations=annotated(controller="none"))) == set()


@pytest.mark.parametrize(("target", "private"), [(None, "10.0.0.1"), ("192.0.2.9", "192.0.2.9")])
def test_endpoint_has_the_addresses_for_each_view(nodes: Nodes, target: str | None, private: str) -> None:
    annotations = annotated(ttl="60") | {PTR_ANNOTATION: "always"} | (annotated(target=target) if target else {})
    node = nodes.add("red", annotations=annotations)
    (manifest,) = nodes.source.preview(nodes.context)
    assert manifest["metadata"]["namespace"] == "infra"
    assert PTR_ANNOTATION not in manifest["metadata"]["annotations"]
    assert PTR_ANNOTATION in nodes.source.plan(node, {}).warnings[0].message

    spec = store(nodes.context.endpoints, "red", manifest).spec.settings_of(f"red.{DOMAIN}")
    views = (spec, with_internal_targets(spec), with_internal_targets(with_discovered_targets(spec)))
    assert [each.value for view in views for each in view.targets or ()] == [target or "192.0.2.1", private, "10.0.0.1"]
    assert spec.options.ttl == 60


async def test_only_changes_that_affect_dns_are_reconciled(nodes: Nodes, monkeypatch: pytest.MonkeyPatch) -> None:
    nodes.add("red", annotations=annotated(hostname=f"www.late.{DOMAIN}"))
    nodes.add("blue")
    controller = SourceController(nodes.source, nodes.context).controller
    enqueued: list[ObjectKey] = []
    monkeypatch.setattr(controller.queue, "add", lambda key, *_, **__: enqueued.append(key))
    monkeypatch.setattr(controller, "enqueue", lambda key, *_, **__: enqueued.append(key))
    for ready in ("True", "Unknown"):
        nodes.add("blue", {"conditions": [{"type": "Ready", "status": ready}]})
    assert enqueued == []
    nodes.add("late")
    assert {each.name for each in enqueued} == {"late", "red"}


def test_cache_keeps_little_of_a_node() -> None:
    images = [{"names": [f"registry.example.com/image-{each}@sha256:{'0' * 64}"]} for each in range(50)]
    metadata = {"name": "red", "labels": {f"example.com/{each}": "yes" for each in range(10)}}
    metadata["annotations"] = {"example.com/state": "x" * 5000}
    text = json.dumps({"metadata": metadata, "status": {"addresses": ADDRESSES, "images": images}})
    tracemalloc.start()
    try:
        kept = [parse_node(json.loads(text), SETTINGS) for _ in range(100)]
        gc.collect()
        size, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert size / len(kept) < 4000


def test_unread_node_delays_deletions_in_the_namespace_of_nodes() -> None:
    enqueued: list[ObjectKey] = []
    backlog, key = SourceBacklog("Node", (), enqueued.append, "infra"), ObjectKey("", "red")
    backlog.add(key)
    backlog.prioritize("infra")
    assert (backlog.may_request("infra", ["a"]), backlog.may_request("shop", ["a"]), enqueued) == (True, False, [key])
    backlog.remove(key)
    assert not backlog.may_request("infra", ["a"])


OWN, SHARED = f"red.{DOMAIN}", f"ingress.{DOMAIN}"
INTERNAL, EXTERNAL = ADDRESSES


@pytest.mark.parametrize("address", ["fe80::1", "fe80::1%eth0", "169.254.10.1"])
@pytest.mark.parametrize("address_type", ["InternalIP", "ExternalIP"])
def test_link_local_address_is_left_out(nodes: Nodes, address: str, address_type: str) -> None:
    node = nodes.add("red", {"addresses": [INTERNAL, {"type": address_type, "address": address}]})
    desired = nodes.source.plan(node, {})
    assert targets(desired) == {OWN: "10.0.0.1"}
    assert desired.hostnames[OWN].targets.errors == ()


@pytest.mark.parametrize(
    ("ready", "is_cordoned", "is_standby"),
    [("True", False, False), ("True", True, True), ("Unknown", False, True), ("False", False, True)],
)
def test_node_that_takes_no_traffic_is_a_standby_only_for_shared_names(
    nodes: Nodes, ready: str, is_cordoned: bool, is_standby: bool
) -> None:
    status = {"addresses": ADDRESSES, "conditions": [{"type": "Ready", "status": ready}]}
    body = {"spec": {"unschedulable": is_cordoned}, "status": status}
    annotations = {HOSTNAMES_ANNOTATION: f"{SHARED},*.{OWN}"}
    node = store(nodes.source.objects, "red", body, namespace="", annotations=annotations)
    found = {name: each.standby for name, each in nodes.source.plan(node, {}).hostnames.items()}
    assert found == {OWN: False, f"*.{OWN}": False, SHARED: is_standby}


@pytest.mark.parametrize("target", ["", "198.51.100.1"], ids=["own addresses", "target annotation"])
@pytest.mark.parametrize(("remaining", "lost"), [(INTERNAL, EXTERNAL), (EXTERNAL, INTERNAL)])
def test_lost_type_of_address_stays_for_the_grace_period(
    nodes: Nodes, remaining: dict[str, str], lost: dict[str, str], target: str
) -> None:
    metadata = {"annotations": {"external-dns.kubernetes.io/target": target}} if target else {}
    published: HostnameSpec | None = None
    timers: Timers = {}

    def reconcile(now: float, *addresses: dict[str, str]) -> tuple[list[str], list[str], str]:
        """Return the addresses for a public and for a private Zone that ignore annotations, and the warning."""
        nonlocal published, timers
        desired = nodes.source.plan(nodes.add("red", {"addresses": list(addresses)}, **metadata), {})
        grace = GracePeriods(SourceZones(Caches().context), lambda _: (), {}, 300, now, "", timers)
        published, timers = grace.resolve(OWN, desired.hostnames[OWN], published), grace.timers
        assert published is not None
        public = with_discovered_targets(published)
        views = [[each.value for each in view.targets or ()] for view in (public, with_internal_targets(public))]
        return views[0], views[1], "".join(each.message for each in grace.notices.losses.values())

    both = (["192.0.2.1"], ["10.0.0.1"])
    warning = f"The Node has no {lost['type']} address. The affected targets are removed within five minutes."
    assert reconcile(0, *ADDRESSES) == (*both, "")
    assert reconcile(10, remaining) == (*both, warning)
    assert reconcile(200, *ADDRESSES) == (*both, "")
    assert reconcile(210, remaining) == (*both, warning)
    assert reconcile(509, remaining) == (*both, warning)
    for now in (510, 511):
        assert reconcile(now, remaining) == ([remaining["address"]], [remaining["address"]], "")
