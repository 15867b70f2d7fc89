"""Tests that a hostile tenant cannot block admission for others.

The time limit only catches hangs. Other tests check the exact limits on work.
"""

import asyncio
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

from controllers.api.group import NAMESPACES, PROVIDERS, RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.api.pattern import Pattern
from controllers.core.webhook.claims import MAX_PATTERN_INSTRUCTIONS, MAX_PATTERNS
from controllers.core.webhook.provider import validate_provider
from lib.kube.objects import ObjectKey
from tests.controllers.core.webhook.build import Manifest, provider, record_set, review, zone, zone_class
from tests.controllers.core.webhook.hostile_manifests import HUGE, put
from tests.controllers.manager_harness import Harness, harness
from tests.effort import effort
from tests.support.objects import new_namespace
from tools.polling import wait_until
from tools.ports import free_port

__all__ = ["harness"]

pytestmark = [pytest.mark.slow, pytest.mark.real_process]

RECORD_SETS_PATH = "/validate/dns.appthrust.io/v1alpha1/recordsets"
# Keyed by a spec field that identifies the kind.
PATHS = {
    "zoneRef": (RECORD_SETS_PATH, "recordsets"),
    "domainName": ("/validate/dns.appthrust.io/v1alpha1/zones", "zones"),
    "controllerName": ("/validate/dns.appthrust.io/v1alpha1/zoneclasses", "zoneclasses"),
    "versions": ("/validate/dns.appthrust.io/v1alpha1/providers", "providers"),
}
MAX_LATENCY_S = 15.0
GUESTS = effort(30, full=200)


@asynccontextmanager
async def background_reviews(harness: Harness, port: int) -> AsyncIterator[list[float]]:
    """Send valid reviews continuously and yield the list of their latencies."""
    latencies: list[float] = []
    request = review("recordsets", "CREATE", record_set())

    async def send_forever() -> None:
        while True:
            started = time.monotonic()
            status, body = await harness.post(port, RECORD_SETS_PATH, request)
            latencies.append(time.monotonic() - started)
            assert (status, b'"allowed":true' in body) == (200, True)

    async with asyncio.TaskGroup() as tasks:
        task = tasks.create_task(send_forever())
        yield latencies
        task.cancel()


async def test_huge_objects_do_not_block_admission(harness: Harness) -> None:
    port = free_port()
    await harness.start_manager(port)
    hostile = []
    for name, (_, manifest, path, value) in HUGE.items():
        if not path.startswith("status.") and "deep" not in name:
            put(manifest, path, value)
            address, plural = next(hook for field, hook in PATHS.items() if field in manifest["spec"])
            # This review exceeds the limit on JSON values, so the server rejects it without decoding it.
            expected = 413 if path == "spec.mx.records" else 200
            hostile.append((address, review(plural, "CREATE", manifest), expected))

    assert {address for address, _, _ in hostile} == {address for address, _ in PATHS.values()}
    async with background_reviews(harness, port) as latencies:
        for address, request, expected in hostile:
            started = time.monotonic()
            status, body = await harness.post(port, address, request)
            assert time.monotonic() - started < MAX_LATENCY_S
            assert status == expected
            assert len(body) < 200_000
        await wait_for_responses(latencies, 10)

    assert max(latencies) < MAX_LATENCY_S


@pytest.mark.parametrize(
    "body",
    [
        b"[" * 4_000_000,
        b'{"apiVersion":' + b'{"a":' * 1_000_000,
        b'{"apiVersion":"' + b"\\u0000" * 1_000_000 + b'"}',
        b"x" * 9_000_000,
    ],
    ids=["nested lists", "nested objects", "long string", "over size limit"],
)
async def test_malformed_bodies_do_not_block_admission(harness: Harness, body: bytes) -> None:
    port = free_port()
    await harness.start_manager(port)

    async with background_reviews(harness, port) as latencies:
        started = time.monotonic()
        status, _ = await harness.send(port, RECORD_SETS_PATH, body)
        assert time.monotonic() - started < MAX_LATENCY_S
        assert status in (400, 413)
        await wait_for_responses(latencies, 3)

    assert max(latencies) < MAX_LATENCY_S


async def test_stalled_clients_do_not_block_admission(harness: Harness) -> None:
    """A request counts against the concurrency limit only once its body has arrived."""
    port = free_port()
    await harness.start_manager(port)
    context = harness.authority.client_context()
    head = f"POST {RECORD_SETS_PATH} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 99\r\n\r\n{{"
    writers = []
    for _ in range(48):
        _, writer = await asyncio.open_connection("127.0.0.1", port, ssl=context, server_hostname="localhost")
        writer.write(head.encode())
        await writer.drain()
        writers.append(writer)

    async with background_reviews(harness, port) as latencies:
        await wait_for_responses(latencies, 10)
    for writer in writers:
        writer.transport.abort()

    assert max(latencies) < MAX_LATENCY_S


async def test_expensive_grant_patterns_do_not_block_admission(harness: Harness) -> None:
    """The leader keeps serving admission while it matches many RecordSets against the slowest allowed patterns."""
    port = free_port()
    await harness.start_manager(port)
    harness.call_webhooks(port)
    for name, labels in (("platform", {}), ("app", {"team": "web"}), ("guest", {"team": "web"})):
        namespace = new_namespace(name, labels=labels)
        await harness.client.apply(NAMESPACES, namespace, manager="test")
    await create(harness, zone_class())
    await accept_class(harness)
    pattern = "(a?){200}.*b"
    count = min(MAX_PATTERNS, MAX_PATTERN_INSTRUCTIONS // Pattern(pattern).size)
    await create(
        harness, zone({"spec.allowedRecordSets.0.records": [{"name": {"pattern": pattern}, "types": ["A"]}] * count})
    )
    for number in range(GUESTS):
        name = f"{'a' * 60}.{'a' * 60}.{'a' * 60}.a{number}"
        changes = {"metadata.namespace": "guest", "metadata.name": f"guest-{number}", "spec.name": name}
        await create(harness, record_set("A", {**changes, "spec.zoneRef.namespace": "app"}))

    async with background_reviews(harness, port) as latencies:
        # Each Zone update re-evaluates the grants of all its RecordSets.
        for round_ in range(2):
            adoption = {"spec": {"adoption": {"zoneID": f"{round_:04x}"}}}
            await harness.client.patch_merge(ZONES, adoption, namespace="app", name="example")
            await wait_for_responses(latencies, 20)

        async def all_denied() -> bool:
            found = await harness.client.list(RECORD_SETS, namespace="guest")
            return all(reason_of(each) == "NotAllowedByZone" for each in found.items)

        await wait_until(all_denied)

    assert max(latencies) < MAX_LATENCY_S


async def test_expensive_provider_rules_do_not_block_admission(harness: Harness) -> None:
    rule = {"rule": "self.spec.?txt.?values.orValue([]).all(v, v.matches('(a?){20}.*b') || true)", "message": "m"}
    rules = 1
    while not validate_provider(provider_with_rules(rule, rules + 1)):
        rules += 1
    installed = provider_with_rules(rule, rules)
    await harness.client.patch_merge(PROVIDERS, {"spec": installed["spec"]}, name=installed["metadata"]["name"])
    port = free_port()
    await harness.start_manager(port)
    values = [f"{number:04}{'a' * 3_990}" for number in range(250)]
    request = review("recordsets", "CREATE", record_set("TXT", {"spec.txt.values": values}))

    async with background_reviews(harness, port) as latencies:
        started = time.monotonic()
        status, _ = await harness.post(port, RECORD_SETS_PATH, request)
        assert time.monotonic() - started < MAX_LATENCY_S
        assert status == 200
        await wait_for_responses(latencies, 3)

    assert rules > 1
    assert max(latencies) < MAX_LATENCY_S


def provider_with_rules(rule: dict[str, str], count: int) -> Manifest:
    return provider({"spec.versions.0.recordSet.validationRules": [rule] * count})


async def wait_for_responses(latencies: list[float], more: int) -> None:
    goal = len(latencies) + more

    async def reached() -> bool:
        return len(latencies) >= goal

    await wait_until(reached)


async def create(harness: Harness, content: Manifest) -> None:
    kinds = {"domainName": ZONES, "zoneRef": RECORD_SETS, "controllerName": ZONE_CLASSES}
    ref = next(ref for field, ref in kinds.items() if field in content["spec"])
    metadata = {name: value for name, value in content["metadata"].items() if name != "generation"}
    await harness.client.create(ref, {"apiVersion": ref.api_version, "kind": ref.kind, **content, "metadata": metadata})


async def accept_class(harness: Harness) -> None:
    """Mark the ZoneClass as Accepted, as its provider's controller would."""
    found = await harness.client.get(ZONE_CLASSES, namespace="platform", name="edge")
    key = ObjectKey.parse(found)
    condition = {
        "type": "Accepted",
        "status": "True",
        "reason": "Accepted",
        "message": "",
        "observedGeneration": found["metadata"]["generation"],
        "lastTransitionTime": "2026-11-30T00:00:00Z",
    }
    await harness.client.patch_merge(
        ZONE_CLASSES,
        {"status": {"conditions": [condition]}},
        namespace=key.namespace,
        name=key.name,
        subresource="status",
    )


def reason_of(claim: Manifest) -> str:
    conditions = claim.get("status", {}).get("conditions", ())
    return next((each["reason"] for each in conditions if each["type"] == "Accepted"), "")
