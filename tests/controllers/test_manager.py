"""Tests for the manager's admission webhook server."""

import asyncio
from typing import Any

import orjson
import pytest

from controllers.api.group import LEASES, NAMESPACES, RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from controllers.api.pause import LEASE_NAME
from controllers.core.webhook.handler import AdmissionHook, ReviewError
from controllers.core.webhook.manifests import webhook_manifests
from controllers.core.webhook.server import ListenError
from lib.kube.errors import Forbidden, Invalid
from lib.kube.objects import ResourceRef
from tests.controllers.admission_corpus import reviews
from tests.controllers.core.webhook.build import Manifest, record_set, review, zone, zone_class, zone_unit
from tests.controllers.manager_harness import SYSTEM_NAMESPACE, Harness, harness
from tests.support.objects import new_namespace
from tools.polling import wait_until
from tools.ports import free_port

__all__ = ["harness"]

pytestmark = pytest.mark.real_process  # The simulator skips TLS.

KINDS = {each.kind: each for each in (ZONE_CLASSES, ZONES, RECORD_SETS, ZONE_UNITS)}
RECORD_SETS_PATH = "/validate/dns.appthrust.io/v1alpha1/recordsets"


async def test_leader_and_followers_all_serve_admission(harness: Harness) -> None:
    ports = [free_port() for _ in range(3)]
    for port in ports:
        await harness.start_manager(port)

    lease = await harness.client.get(LEASES, namespace=SYSTEM_NAMESPACE, name=LEASE_NAME)
    request = review("recordsets", "CREATE", record_set("A", {"spec.ttl": 0}))
    responses = [await harness.post(port, RECORD_SETS_PATH, request) for port in ports]

    assert lease["spec"]["holderIdentity"] == f"manager-{ports[0]}"
    assert {status for status, _ in responses} == {200}
    assert len({body for _, body in responses}) == 1
    assert b'"field":"spec.ttl"' in responses[0][1]


@pytest.mark.slow
async def test_webhook_responses_match_in_process_admission(harness: Harness) -> None:
    port = free_port()
    manager = await harness.start_manager(port)
    hooks = {(hook.resource.plural, hook.subresource): hook for hook in manager.admission.hooks()}
    counts = {True: 0, False: 0, None: 0}

    for plural, subresource, request in reviews():
        hook = hooks[plural, subresource]
        expected, allowed = await in_process(hook, request)
        assert await harness.post(port, hook.path, request) == expected
        counts[allowed] += 1

    assert min(counts[True], counts[False]) > 100
    assert counts[None] == 3


async def in_process(hook: AdmissionHook, request: Manifest) -> tuple[tuple[int, bytes], bool | None]:
    """Call the handler directly. Return the expected HTTP response and whether the request is allowed."""
    try:
        response = await hook.handler(request)
    except ReviewError as error:
        return (400, str(error).encode()), None
    return (200, orjson.dumps(response)), response["response"]["allowed"]


async def test_webhook_does_not_listen_before_caches_sync(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    """With incomplete caches, admission could reject valid objects."""
    port = free_port()
    released, listed = asyncio.Event(), asyncio.Event()
    pages = harness.client.list_pages

    async def blocking_list(ref: Any, **options: Any) -> Any:
        if ref is ZONES:
            listed.set()
            await released.wait()
        async for page in pages(ref, **options):
            yield page

    monkeypatch.setattr(harness.client, "list_pages", blocking_list)
    starting = asyncio.create_task(harness.start_manager(port))
    await listed.wait()
    for _ in range(20):
        assert await harness.status(port, "/readyz") == 0
    released.set()
    await starting
    assert await harness.status(port, "/healthz") == 200


async def test_webhooks_reject_invalid_objects_and_admit_controller_writes(harness: Harness) -> None:
    ports = free_port(), free_port()
    for port in ports:
        await harness.start_manager(port)
    harness.call_webhooks(*ports)
    for name in ("platform", "app"):
        namespace = new_namespace(name)
        await harness.client.apply(NAMESPACES, namespace, manager="test")

    with pytest.raises(Invalid) as raised:
        await harness.client.create(
            RECORD_SETS, manifest("RecordSet", record_set("A", {"spec.ttl": 0, "spec.name": "A"}))
        )
    assert [cause.field for cause in raised.value.causes] == ["spec.name", "spec.ttl"]

    await harness.client.create(ZONE_CLASSES, manifest("ZoneClass", zone_class()))
    await harness.client.create(ZONES, manifest("Zone", zone()))
    await harness.client.create(RECORD_SETS, manifest("RecordSet", record_set()))

    async def has_conditions() -> bool:
        claim = await harness.client.get(RECORD_SETS, namespace="app", name="www")
        return bool(claim.get("status", {}).get("conditions"))

    await wait_until(has_conditions)


async def test_zone_unit_cannot_be_deleted_while_zone_exists(harness: Harness) -> None:
    port = free_port()
    await harness.start_manager(port)
    harness.call_webhooks(port)
    namespace = new_namespace("app")
    await harness.client.apply(NAMESPACES, namespace, manager="test")
    await harness.client.create(ZONES, manifest("Zone", zone()))
    await harness.client.create(ZONE_UNITS, manifest("ZoneUnit", zone_unit()))

    with pytest.raises(Forbidden):
        await harness.client.delete(ZONE_UNITS, namespace="app", name="example")


async def test_generated_webhook_manifests_pass_strict_validation(harness: Harness) -> None:
    """cert-manager objects are skipped because their CRDs are not installed."""
    created_kinds = []
    for _, generated in webhook_manifests(harness.manager(0).admission.hooks()):
        group, _, version = generated["apiVersion"].rpartition("/")
        kind = generated["kind"]
        if group != "cert-manager.io":
            namespaced = "namespace" in generated["metadata"]
            ref = ResourceRef(group, version, f"{kind.lower()}s", kind, namespaced=namespaced)
            created = await harness.client.create(ref, generated, field_validation="Strict")
            assert created.get("spec", created.get("webhooks")) is not None
            created_kinds.append(kind)

    assert created_kinds == ["Service", "ValidatingWebhookConfiguration"]


async def test_manager_fails_when_webhook_port_is_in_use(harness: Harness) -> None:
    port = free_port()
    await harness.start_manager(port)

    with pytest.raises(ExceptionGroup) as raised:
        await harness.manager(port).run()

    (error,) = raised.value.exceptions
    assert isinstance(error, ListenError)
    assert f"127.0.0.1, port {port}" in str(error)


def manifest(kind: str, content: Manifest) -> Manifest:
    metadata = {name: value for name, value in content["metadata"].items() if name != "generation"}
    return {"apiVersion": KINDS[kind].api_version, "kind": kind, **content, "metadata": metadata}
