"""Tests against the embedded API server, which confirm the behavior that other tests check with a fake."""

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from lib.kube.client import Client
from lib.kube.objects import ResourceRef
from lib.kube.transport import ClientConfig
from server.app import NameServer
from server.config import ServerConfig
from server.sources.hosted.manifest import HOSTED_ZONES
from tests.dns_api.standalone.insecure import InsecureApiServer
from tests.server.async_server import ANY_PORT, run_server, wait_for_answer
from tests.server.hosted_api import NAMESPACE, a, manifest, paged_manifest
from tests.server.process import ROOT
from tests.support.objects import new_namespace
from tools.polling import wait_until

pytestmark = pytest.mark.real_process  # The simulator has no Rust fast path.

NAMESPACES = ResourceRef("", "v1", "namespaces", "Namespace", namespaced=False)
DEFINITIONS = ResourceRef(
    "apiextensions.k8s.io", "v1", "customresourcedefinitions", "CustomResourceDefinition", namespaced=False
)
DEFINITION_FILE = ROOT / "crds" / "hostedzones.hosted.dns.appthrust.io.yaml"


@pytest.fixture
async def client(tmp_path: Path) -> AsyncIterator[Client]:
    """Yield a client for an API server with the HostedZone CRD installed."""
    definition = yaml.safe_load(DEFINITION_FILE.read_text())
    async with (
        InsecureApiServer(tmp_path / "api") as api,
        Client(ClientConfig(api.url), field_manager="manager") as opened,
    ):
        await opened.create(DEFINITIONS, definition)
        await opened.create(NAMESPACES, new_namespace(NAMESPACE))
        yield opened


def run_watching_server(client: Client, name: str) -> Any:
    return run_server(ServerConfig((ANY_PORT,), name=name, client=client))


async def entries(client: Client, name: str) -> dict[str, Any]:
    obj = await client.get(HOSTED_ZONES, namespace=NAMESPACE, name=name)
    return {entry["name"]: entry for entry in obj.get("status", {}).get("servers", ())}


async def put(client: Client, obj: dict[str, Any]) -> None:
    """Apply a HostedZone as the controller manager would."""
    metadata = {key: value for key, value in obj["metadata"].items() if key in {"namespace", "name"}}
    await client.apply(HOSTED_ZONES, {**obj, "metadata": metadata}, manager="manager", force=True)


async def wait_for_status(client: Client, name: str, servers: set[str], serial: int) -> None:
    async def is_reported() -> bool:
        found = await entries(client, name)
        return found.keys() == servers and all(entry["serial"] == serial for entry in found.values())

    await wait_until(is_reported, f"serial {serial} reported by {sorted(servers)}")


async def test_two_servers_report_separate_status_entries(client: Client) -> None:
    await put(client, manifest("shop", a("www", "192.0.2.1")))
    async with run_watching_server(client, "pod-a") as first, run_watching_server(client, "pod-b") as second:
        for server in (first, second):
            await wait_for_answer(server, "www.shop.example", ["192.0.2.1"])
        await wait_for_status(client, "shop", {"pod-a", "pod-b"}, 1)
        await put(client, manifest("shop", a("www", "192.0.2.2"), serial=2))
        for server in (first, second):
            await wait_for_answer(server, "www.shop.example", ["192.0.2.2"])
        await wait_for_status(client, "shop", {"pod-a", "pod-b"}, 2)
        await _assert_no_more_writes(client, "shop", first)


async def _assert_no_more_writes(client: Client, name: str, server: NameServer) -> None:
    """Assert that a HostedZone is not written while another zone is created and deleted."""
    before = (await client.get(HOSTED_ZONES, namespace=NAMESPACE, name=name))["metadata"]["resourceVersion"]
    await put(client, manifest("marker", a("www", "192.0.2.9")))
    await wait_for_answer(server, "www.marker.example", ["192.0.2.9"])
    await client.delete(HOSTED_ZONES, namespace=NAMESPACE, name="marker")
    await wait_for_answer(server, "www.marker.example", "REFUSED")
    after = (await client.get(HOSTED_ZONES, namespace=NAMESPACE, name=name))["metadata"]["resourceVersion"]
    assert after == before


@pytest.mark.slow
@pytest.mark.pure_python
async def test_paged_zone_is_served_and_bad_digest_is_rejected(client: Client) -> None:
    paged, pages = paged_manifest("large", *(a(f"host-{number}", "192.0.2.7") for number in range(60)), count=3)
    for obj in (*pages, paged):
        await put(client, obj)
    async with run_watching_server(client, "pod-a") as server:
        await wait_for_answer(server, "host-59.large.example", ["192.0.2.7"])
        await put(client, manifest("shop", a("www", "192.0.2.1"), digest="sha256:" + "0" * 64))

        async def rejected() -> bool:
            return bool((await entries(client, "shop")).get("pod-a", {}).get("state") == "Rejected")

        await wait_until(rejected, "the rejection reported")


@pytest.mark.slow
@pytest.mark.pure_python
async def test_stale_server_entry_is_pruned(client: Client) -> None:
    await put(client, manifest("shop", a("www", "192.0.2.1")))
    gone = {
        "name": "gone",
        "observedGeneration": 1,
        "serial": 1,
        "digest": "sha256:" + "1" * 64,
        "state": "Serving",
        "message": "",
        "lastTransitionTime": "2026-01-01T00:00:00Z",
    }
    await client.apply(
        HOSTED_ZONES,
        {
            "apiVersion": HOSTED_ZONES.api_version,
            "kind": HOSTED_ZONES.kind,
            "metadata": {"namespace": NAMESPACE, "name": "shop"},
            "status": {"servers": [gone]},
        },
        manager="dns-api-server-gone",
        subresource="status",
    )
    async with run_watching_server(client, "pod-a"):
        await wait_for_status(client, "shop", {"pod-a"}, 1)
