"""Tests for virtual resources, which are computed on create and never stored."""

from collections.abc import AsyncIterator, Mapping
from pathlib import Path
from typing import Any

import pytest

from lib.kube.client import Client
from lib.kube.discovery import Discovery
from lib.kube.errors import BadRequest, Invalid, KubeError, ResourceNotServed
from lib.kube.objects import ResourceRef
from lib.kube.transport import ClientConfig
from tests.dns_api.standalone.insecure import InsecureApiServer

SUMS = ResourceRef("sums.test", "v1", "sums", "Sum", namespaced=False)
SCHEMA = {
    "type": "object",
    "required": ["spec"],
    "properties": {
        "spec": {
            "type": "object",
            "required": ["terms"],
            "properties": {"terms": {"type": "array", "minItems": 1, "items": {"type": "integer"}}},
        },
        "status": {"type": "object", "properties": {"sum": {"type": "integer"}}},
    },
}


def add(obj: Mapping[str, Any]) -> dict[str, Any]:
    total = sum(obj["spec"]["terms"])
    if total > 100:
        raise ValueError(f"the maximum is 100, got a sum of {total}")
    return {**obj, "status": {"sum": total}}


@pytest.fixture
async def client(tmp_path: Path) -> AsyncIterator[Client]:
    async with InsecureApiServer(tmp_path) as server, Client(ClientConfig(server.url)) as client:
        server.register_virtual_resource(SUMS.group, SUMS.version, SUMS.plural, SUMS.kind, SCHEMA, add)
        yield client


def sum_request(*terms: int, **more: Any) -> dict[str, Any]:
    return {"apiVersion": SUMS.api_version, "kind": SUMS.kind, "metadata": {}, "spec": {"terms": list(terms)}, **more}


async def test_virtual_resource_returns_status_without_persisting(client: Client) -> None:
    before = (await client.get_raw("/api/v1/namespaces"))["metadata"]["resourceVersion"]
    assert (await client.create(SUMS, sum_request(1, 2)))["status"] == {"sum": 3}
    assert (await client.get_raw("/api/v1/namespaces"))["metadata"]["resourceVersion"] == before


async def test_virtual_resource_supports_only_create(client: Client) -> None:
    with pytest.raises(KubeError) as exc_info:
        await client.list(SUMS)
    assert exc_info.value.code == 405
    with pytest.raises(KubeError) as exc_info:
        await client.get(SUMS, name="one")
    assert exc_info.value.code == 405


async def test_virtual_resource_appears_in_discovery_and_openapi(client: Client) -> None:
    assert await Discovery(client).resolve_kind(SUMS.api_version, SUMS.kind) == SUMS
    document = await client.get_raw("/openapi/v3/apis/sums.test/v1")
    assert set(document["paths"]["/apis/sums.test/v1/sums"]) >= {"post"}


async def test_virtual_resource_reports_validation_errors(client: Client) -> None:
    with pytest.raises(Invalid) as exc_info:
        await client.create(SUMS, sum_request())
    assert [each.field for each in exc_info.value.causes] == ["spec.terms"]
    with pytest.raises(Invalid) as exc_info:
        await client.create(SUMS, sum_request(99, 2))
    assert "a sum of 101" in exc_info.value.message
    with pytest.raises(BadRequest):
        await client.create(SUMS, {**sum_request(1), "apiVersion": "sums.test/v2"})


async def test_unregistered_resource_is_not_served(client: Client) -> None:
    with pytest.raises(ResourceNotServed):
        await client.create(ResourceRef("sums.test", "v1", "others", "Other", namespaced=False), sum_request(1))
