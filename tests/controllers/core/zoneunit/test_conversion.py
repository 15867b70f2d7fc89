"""Tests for CoreReconciler with the embedded API server and an HTTPS conversion webhook."""

import asyncio
from collections.abc import AsyncIterator, Callable
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from aiohttp import web

from controllers.api.crd import custom_resource_definitions
from controllers.api.group import NAMESPACES, PROVIDERS, RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from controllers.api.provider import parse_provider
from controllers.api.record_set import parse_record_set
from controllers.api.zone import parse_zone
from controllers.api.zone_class import parse_zone_class
from controllers.api.zone_unit import parse_zone_unit
from controllers.core.providercontract.conversion import ConversionClient
from controllers.core.state.inputs import CoreInformers
from controllers.core.zoneunit.controller import CoreReconciler
from controllers.runtime.recorder import EventRecorder
from lib.kube.client import Client
from lib.kube.errors import NotFound, ResourceNotServed
from lib.kube.informer import Informer
from lib.kube.objects import ObjectMeta, ResourceRef
from lib.kube.transport import ClientConfig
from tests.controllers.core.build import TYPES, condition, schema
from tests.controllers.core.providercontract.fake_webhook import (
    ConversionServer,
    LocalResolver,
    failure,
    hang,
    uid_of,
)
from tests.dns_api.standalone.insecure import InsecureApiServer
from tests.support.objects import PROVIDER
from tools.certificates import CertificateAuthority
from tools.polling import wait_until

pytestmark = pytest.mark.slow

DEFINITIONS = ResourceRef(
    "apiextensions.k8s.io", "v1", "customresourcedefinitions", "CustomResourceDefinition", namespaced=False
)
LIMIT_S = 60.0
type Object = dict[str, Any]
type StatusAndReason = tuple[str, str]


class World:
    """Helpers for a running core controller. No provider runs, so the test accepts ZoneClasses itself."""

    def __init__(self, client: Client, webhook: ConversionServer) -> None:
        self.client = client
        self.webhook = webhook
        webhook.convert_payload = lambda request: {"options": {"raw": request["payload"]["options"]["mode"] == "raw"}}

    async def set_up(self) -> None:
        """Create a Provider that converts v1alpha1 to v2 by webhook, a ZoneClass and a Zone."""
        await self.create(PROVIDERS, "", PROVIDER["name"], provider_spec(self.webhook.declaration()))
        await self.zone("example")

    async def zone(self, name: str) -> None:
        found = await self.find(ZONE_CLASSES, "hosted")
        if found is None:
            spec = {"provider": PROVIDER, "controllerName": "hosted.dns.appthrust.io/controller"}
            await self.create(ZONE_CLASSES, "default", "hosted", spec)
            status = {"status": {"conditions": [condition("Accepted", "True", "Accepted")]}}
            await self.client.patch_merge(
                ZONE_CLASSES, status, name="hosted", namespace="default", subresource="status"
            )
        spec = {"domainName": f"{name}.test", "zoneClassRef": {"name": "hosted"}, "provider": PROVIDER}
        await self.create(ZONES, "default", name, spec)

    async def claim(self, name: str, mode: str | None = "raw", zone: str = "example") -> None:
        options = {"options": {"mode": mode}} if mode is not None else {}
        body = {"type": "A", "a": {"addresses": ["192.0.2.1"]}, "name": name, "ttl": 60, "provider": PROVIDER}
        await self.create(RECORD_SETS, "default", name, {"zoneRef": {"name": zone}, **body, **options})

    async def text(self, name: str, count: int) -> None:
        body = {"type": "TXT", "txt": {"values": texts(count)}, "name": name, "ttl": 60, "provider": PROVIDER}
        await self.create(RECORD_SETS, "default", name, {"zoneRef": {"name": "example"}, **body})

    async def edit(self, name: str, **spec: Any) -> None:
        await self.client.patch_merge(RECORD_SETS, {"spec": spec}, name=name, namespace="default")

    async def create(self, ref: ResourceRef, namespace: str, name: str, spec: Object) -> None:
        metadata = {"name": name, **({"namespace": namespace} if namespace else {})}
        await self.client.create(
            ref, {"apiVersion": ref.api_version, "kind": ref.kind, "metadata": metadata, "spec": spec}
        )

    async def find(self, ref: ResourceRef, name: str) -> Object | None:
        try:
            return await self.client.get(ref, name=name, namespace="default")
        except NotFound:
            return None

    async def item(self, name: str, zone: str = "example") -> Object | None:
        unit = await self.find(ZONE_UNITS, zone)
        found = unit["spec"].get("recordSets", ()) if unit else ()
        return next((each for each in found if each["recordSetName"] == name), None)

    async def until_item(self, name: str, predicate: Callable[[Object], bool], zone: str = "example") -> Object:
        async with asyncio.timeout(LIMIT_S):
            while (found := await self.item(name, zone)) is None or not predicate(found):  # noqa: ASYNC110 - polls the API
                await asyncio.sleep(0.02)
        return found

    async def until_accepted_is(self, name: str, expected: StatusAndReason, ref: ResourceRef = RECORD_SETS) -> str:
        """Wait for an up-to-date Accepted condition with this status and reason, and return its message."""
        last: Object | None = None
        try:
            async with asyncio.timeout(LIMIT_S):
                while True:
                    last = await self.find(ref, name)
                    for each in last.get("status", {}).get("conditions", ()) if last else ():
                        fresh = each["observedGeneration"] == last["metadata"]["generation"] if last else False
                        if each["type"] == "Accepted" and fresh and (each["status"], each["reason"]) == expected:
                            return str(each["message"])
                    await asyncio.sleep(0.02)
        except TimeoutError:
            raise AssertionError(f"{name} is {last and last.get('status')}") from None


def provider_spec(webhook: Object, **storage: Any) -> Object:
    mode = schema(mode={"type": "string", "enum": ["raw", "plain"]})
    served = {"supportedTypes": TYPES, "schemas": {"options": mode}, "conversion": {"toStorage": {"webhook": webhook}}}
    stored = {"supportedTypes": TYPES, "schemas": {"options": schema(raw={"type": "boolean"})}}
    versions = [
        {"name": "v1alpha1", "served": True, "storage": False, "recordSet": served},
        {"name": "v2", "served": True, "storage": True, "recordSet": stored, "zoneUnit": {"parts": True}, **storage},
    ]
    return {"display": {"name": "Hosted"}, "versions": versions}


@pytest.fixture(scope="module")
def authority() -> CertificateAuthority:
    return CertificateAuthority()


@pytest.fixture
async def world(tmp_path: Path, authority: CertificateAuthority) -> AsyncIterator[World]:
    (tmp_path / "tls").mkdir()
    async with (
        InsecureApiServer(tmp_path / "api") as api,
        Client(ClientConfig(api.url)) as client,
        ConversionServer(authority, tmp_path / "tls") as webhook,
    ):
        for definition in custom_resource_definitions():
            await client.create(DEFINITIONS, definition)
        await until_served(client)
        core = CoreInformers(
            providers=Informer(client, PROVIDERS, parse_provider),
            zone_classes=Informer(client, ZONE_CLASSES, parse_zone_class),
            zones=Informer(client, ZONES, parse_zone),
            record_sets=Informer(client, RECORD_SETS, parse_record_set),
            all_units=Informer(client, ZONE_UNITS, parse_zone_unit),
            namespaces=Informer(client, NAMESPACES, ObjectMeta.parse),
        )
        core.register_indexes()
        recorder = EventRecorder(client, "test")
        composer = CoreReconciler(client, core, recorder, converter=ConversionClient(LocalResolver()))
        informers: tuple[Informer[Any], ...] = (
            core.providers,
            core.zone_classes,
            core.zones,
            core.record_sets,
            core.all_units,
            core.namespaces,
        )
        running = [*(each.run() for each in informers), composer.controller.run(), composer.conversions.run()]
        async with asyncio.TaskGroup() as tasks:
            started = [tasks.create_task(each) for each in running]
            world = World(client, webhook)
            await world.set_up()
            yield world
            for task in started:
                task.cancel()
        composer.close()


async def test_zone_unit_stores_payloads_converted_by_the_webhook(world: World) -> None:
    await world.claim("www", "raw")
    await world.claim("plain", None)
    item = await world.until_item("www", lambda _: True)
    assert item["options"] == {"raw": True}
    unit = await world.find(ZONE_UNITS, "example")
    assert unit is not None
    assert unit["spec"]["provider"] == {**PROVIDER, "version": "v2"}
    (review,) = world.webhook.requests
    claim = await world.find(RECORD_SETS, "www")
    assert claim is not None
    assert review["request"]["context"]["recordSet"] == {
        "namespace": "default",
        "name": "www",
        "recordName": "www",
        "type": "A",
    }

    await world.edit("www", options={"mode": "plain"})
    await world.until_item("www", lambda item: item["options"] == {"raw": False})
    await world.client.patch_merge(
        RECORD_SETS, {"metadata": {"annotations": {"a": "b"}}}, name="www", namespace="default"
    )
    await world.edit("plain", ttl=61)
    await world.until_item("plain", lambda item: item["ttl"] == 61)
    assert len(world.webhook.requests) == 2


async def test_webhook_outage_keeps_existing_items_until_it_recovers(world: World) -> None:
    await world.claim("www", "raw")
    before = await world.until_item("www", lambda _: True)

    async def down(request: web.Request) -> web.StreamResponse:
        return web.Response(status=503)

    up, world.webhook.handler = world.webhook.handler, down
    await world.edit("www", options={"mode": "plain"}, ttl=77)
    await world.claim("new", "raw")
    await world.claim("plain", None)
    message = await world.until_accepted_is("www", ("Unknown", "ProviderConversionUnavailable"))
    assert message == (
        "The conversion from v1alpha1 to v2 is not available: Service dns-system/convert returned HTTP status 503."
    )
    await world.until_accepted_is("new", ("Unknown", "ProviderConversionUnavailable"))
    await world.until_item("plain", lambda _: True)
    assert await world.item("www") == before
    assert await world.item("new") is None

    world.webhook.handler = up
    await world.until_item("www", lambda item: item["options"] == {"raw": False} and item["ttl"] == 77)
    await world.until_item("new", lambda item: item["options"] == {"raw": True})


async def test_permanent_webhook_failure_rejects_the_record_set(world: World) -> None:
    async def reject(request: web.Request) -> web.StreamResponse:
        return web.json_response(failure(await uid_of(request), retryable=False, message="raw is gone"))

    world.webhook.handler = reject
    await world.claim("www", "raw")
    message = await world.until_accepted_is("www", ("False", "ProviderConversionFailed"))
    assert message == "The conversion from v1alpha1 to v2 failed: the webhook returned Unsupported: raw is gone."
    assert await world.item("www") is None


async def test_webhook_output_invalid_for_the_storage_version_is_rejected(world: World) -> None:
    world.webhook.convert_payload = lambda request: request["payload"]
    await world.claim("www", "raw")
    message = await world.until_accepted_is("www", ("False", "ProviderConversionFailed"))
    assert "invalid for hosted.dns.appthrust.io/v2: options.mode" in message


async def test_invalid_payload_is_not_sent_to_the_webhook(world: World) -> None:
    await world.claim("www", "odd")
    message = await world.until_accepted_is("www", ("False", "InvalidProviderPayload"))
    assert 'spec.options.mode: found "odd"' in message
    assert world.webhook.requests == []


async def test_hanging_webhook_does_not_block_other_zones(world: World) -> None:
    world.webhook.handler = hang
    spec = provider_spec(world.webhook.declaration(timeoutSeconds=7))
    await world.client.patch_merge(PROVIDERS, {"spec": spec}, name=PROVIDER["name"])
    stuck = [f"stuck-{number}" for number in range(8)]
    for name in stuck:
        await world.zone(name)
        await world.claim(f"{name}-www", "raw", zone=name)
    while not world.webhook.requests:  # noqa: ASYNC110 - there is no event to wait for
        await asyncio.sleep(0.01)
    await world.zone("free")
    await world.claim("free-www", None, zone="free")
    async with asyncio.timeout(5):
        await world.until_item("free-www", lambda _: True, zone="free")
    for name in stuck:
        await world.until_accepted_is(f"{name}-www", ("Unknown", "ProviderConversionUnavailable"))


@pytest.mark.real_process  # The simulator skips TLS.
async def test_conversion_is_retried_at_once_when_the_ca_bundle_is_fixed(world: World) -> None:
    bundle, world.webhook.authority = world.webhook.authority, CertificateAuthority()
    spec = provider_spec(world.webhook.declaration())
    world.webhook.authority = bundle
    await world.client.patch_merge(PROVIDERS, {"spec": spec}, name=PROVIDER["name"])
    await world.claim("www", "raw")
    message = await world.until_accepted_is("www", ("Unknown", "ProviderConversionUnavailable"))
    assert "failed TLS verification" in message
    fixed = provider_spec(world.webhook.declaration())
    await world.client.patch_merge(PROVIDERS, {"spec": fixed}, name=PROVIDER["name"])
    async with asyncio.timeout(5):
        await world.until_item("www", lambda _: True)


@pytest.fixture
def no_moves(monkeypatch: pytest.MonkeyPatch) -> None:
    """Leave it to the API server to reject a part, as one with a lower size limit would."""
    for limit in ("MAX_PART_BYTES", "MAX_UNIT_BYTES"):
        monkeypatch.setattr(f"controllers.core.state.parts.{limit}", 10**9)


@pytest.mark.usefixtures("no_moves")
async def test_oversized_update_is_reported_and_keeps_the_old_item(world: World) -> None:
    await world.text("first", 1)
    await world.text("second", 160)
    before = await world.until_item("first", lambda _: True)
    await world.until_item("second", lambda _: True)
    await world.edit("first", txt={"values": texts(300)})
    message = await world.until_accepted_is("first", ("Unknown", "ReconcileError"))
    assert message.startswith("ZoneUnit part 0 is too large: ")
    assert await world.item("first") == before
    await world.edit("first", txt={"values": texts(2)})
    await world.until_item("first", lambda item: len(item["txt"]["values"]) == 2)


@pytest.mark.usefixtures("no_moves")
async def test_oversized_update_does_not_block_other_record_sets(world: World) -> None:
    await world.text("first", 1)
    await world.text("second", 160)
    for name in ("edited", "deleted"):
        await world.claim(name, "raw")
        await world.until_item(name, lambda _: True)
    await world.edit("first", txt={"values": texts(300)})
    await world.until_accepted_is("first", ("Unknown", "ReconcileError"))
    await world.edit("edited", ttl=77)
    await world.until_item("edited", lambda item: item["ttl"] == 77)
    await world.client.delete(RECORD_SETS, name="deleted", namespace="default")
    await world.until_item("deleted", lambda item: item["deletionRequested"])
    await world.until_accepted_is("first", ("Unknown", "ReconcileError"))


def texts(count: int) -> list[str]:
    """Return `count` distinct strings of 4000 bytes each."""
    return [f"{number:04}" + "x" * 3996 for number in range(count)]


async def until_served(client: Client) -> None:
    for ref in (PROVIDERS, ZONE_CLASSES, ZONES, RECORD_SETS, ZONE_UNITS):
        await wait_until(partial(is_served, client, ref), ref.kind)


async def is_served(client: Client, ref: ResourceRef) -> bool:
    try:
        await client.list(ref)
    except ResourceNotServed:
        return False
    return True
