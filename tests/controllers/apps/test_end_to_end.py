"""End-to-end test from a Service to its DNS answer."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from controllers.api.endpoint_group import RETIREMENT_ANNOTATION
from controllers.api.group import SERVICES
from controllers.api.record_withdrawal import RECORD_WITHDRAWALS
from controllers.apps.source.annotations import HOSTNAMES_ANNOTATION
from lib.kube.config import connect
from tests.product.conftest import new_harness
from tests.product.harness import Harness
from tests.product.run import run_product

pytestmark = pytest.mark.real_process

LIMIT_S = 60.0


@pytest.fixture
async def harness(tmp_path: Path) -> AsyncIterator[Harness]:
    with run_product(tmp_path) as product:
        async with connect(product.kubeconfig) as client:
            yield await new_harness(product, client)
    assert product.logged_errors() == ""


async def set_ingress(harness: Harness, *ips: str) -> None:
    status = {"status": {"loadBalancer": {"ingress": [{"ip": each} for each in ips]}}}
    await harness.client.patch_merge(SERVICES, status, namespace=harness.namespace, name="shop", subresource="status")


async def until_resolves_to(harness: Harness, *addresses: str) -> None:
    """Wait for the Service's hostname to resolve to exactly these addresses."""
    async with asyncio.timeout(LIMIT_S):
        while await resolve(harness) != set(addresses):  # noqa: ASYNC110 - polls the name server
            await asyncio.sleep(0.05)


async def resolve(harness: Harness) -> set[str]:
    reply = await asyncio.to_thread(harness.query, "shop", "A")
    return {rdata.to_text() for rrset in reply.answer for rdata in rrset}


@pytest.mark.parametrize(
    ("choice", "withdrawn"), [({}, set()), ({RETIREMENT_ANNOTATION: "enabled"}, {"192.0.2.10", "192.0.2.11"})]
)
async def test_dns_tracks_service_creation_update_and_deletion(
    harness: Harness, choice: dict[str, str], withdrawn: set[str]
) -> None:
    await harness.set_up()
    annotations = {HOSTNAMES_ANNOTATION: f"shop.{harness.domain}", **choice}
    metadata = {"namespace": harness.namespace, "name": "shop", "annotations": annotations}
    spec = {"type": "LoadBalancer", "ports": [{"port": 80}]}
    await harness.client.create(SERVICES, {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})
    await set_ingress(harness, "192.0.2.10")
    await until_resolves_to(harness, "192.0.2.10")
    await set_ingress(harness, "192.0.2.11")
    await until_resolves_to(harness, "192.0.2.11")
    await harness.client.delete(SERVICES, namespace=harness.namespace, name="shop")
    await until_resolves_to(harness)
    claims = (await harness.client.list(RECORD_WITHDRAWALS, namespace=harness.namespace)).items
    assert {each["spec"]["address"] for each in claims} == withdrawn
