"""A shared `dns-api up` process, with a separate namespace and domain for each test."""

from __future__ import annotations

import secrets
import shutil
import sys
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from controllers.api.group import NAMESPACES
from kube.client import Client
from kube.config import connect
from tests.product.harness import Harness
from tests.product.product import Product
from tests.product.run import run_product
from tests.standalone.kubectl.command import Command


@pytest.fixture(scope="session")
def product(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Product]:
    with run_product(tmp_path_factory.mktemp("product")) as product:
        yield product
    assert product.logged_errors() == ""


@pytest.fixture
def own_product(tmp_path: Path) -> Iterator[Product]:
    """Run a dedicated instance that the test may kill."""
    folder = tmp_path / "product"
    folder.mkdir()
    with run_product(folder) as product:
        yield product
    assert product.logged_errors() == ""


@pytest.fixture
async def client(product: Product) -> AsyncIterator[Client]:
    async with connect(product.kubeconfig) as client:
        yield client


@pytest.fixture(scope="session")
def cluster(product: Product, tmp_path_factory: pytest.TempPathFactory) -> Command:
    """Return kubectl with an isolated home directory and the product's kubeconfig."""
    folder = Path(sys.prefix) / "bin"
    home = tmp_path_factory.mktemp("home")
    shutil.copy(product.kubeconfig, home / "kubeconfig")
    return Command(folder / "kubectl", home)


@pytest.fixture
def kubectl(cluster: Command, harness: Harness) -> Command:
    """kubectl in the test's namespace."""
    return cluster.with_namespace(harness.namespace)


@pytest.fixture
async def harness(product: Product, client: Client) -> Harness:
    """A fresh namespace."""
    return await new_harness(product, client)


async def new_harness(product: Product, client: Client) -> Harness:
    name = f"test-{secrets.token_hex(4)}"
    await client.create(NAMESPACES, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
    return Harness(client, product.dns, name, f"{name}.test")
