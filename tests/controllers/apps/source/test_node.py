"""The names and addresses that a Node requests. tests/cluster/test_nodes.py runs the source on kube-apiserver."""

from __future__ import annotations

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
from controllers.apps.source.node import Node, NodePlanner, parse_node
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
