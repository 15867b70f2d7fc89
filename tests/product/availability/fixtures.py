"""Fixtures for a cluster of separate processes, for import into test modules."""

import secrets
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from controllers.api.group import NAMESPACES
from lib.kube.client import Client
from tests.product.availability.cluster import API, Cluster, run_cluster
from tests.product.harness import Harness
from tests.support.objects import new_namespace


@pytest.fixture
def api() -> str:
    """The module that is run as the API server."""
    return API


@pytest.fixture
async def cluster(tmp_path: Path, api: str) -> AsyncIterator[Cluster]:
    async with run_cluster(tmp_path, api=api) as cluster:
        yield cluster
        assert cluster.logged_errors() == ""


@pytest.fixture
async def client(cluster: Cluster) -> AsyncIterator[Client]:
    async with cluster.connect() as client:
        yield client


@pytest.fixture
async def harness(cluster: Cluster, client: Client) -> Harness:
    name = f"test-{secrets.token_hex(4)}"
    await client.create(NAMESPACES, new_namespace(name))
    return Harness(client, cluster.server.dns, name, f"{name}.test")
