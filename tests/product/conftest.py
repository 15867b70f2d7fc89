"""An installation for each module, with a separate namespace and domain for each test."""

import shutil
import sys
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from controllers.api.group import NAMESPACES
from lib.base import system
from lib.kube.client import Client
from lib.kube.config import connect
from tests.dns_api.standalone.kubectl.command import Command
from tests.product.api_requests import ApiRequests
from tests.product.harness import Harness
from tests.product.product import Up
from tests.product.run import Products, SharedProducts
from tests.support.objects import new_namespace


@pytest.fixture
def product(shared_products: SharedProducts) -> Up:
    return shared_products.get("product")


@pytest.fixture
def own_product(products: Products) -> Iterator[Up]:
    """Run a dedicated instance that the test may kill."""
    with products.run() as product:
        yield product


@pytest.fixture
def api_requests() -> Iterator[ApiRequests]:
    """The requests to simulated installations. Use `own_product`, unless other tests' work may be counted too."""
    requests = ApiRequests()
    with requests.recording():
        yield requests


@pytest.fixture
async def client(product: Up) -> AsyncIterator[Client]:
    async with connect(product.kubeconfig) as client:
        yield client


@pytest.fixture
def kubectl(product: Up, harness: Harness, tmp_path_factory: pytest.TempPathFactory) -> Command:
    """kubectl in the test's namespace. The test needs the `real_process` marker."""
    home = tmp_path_factory.getbasetemp() / f"kubectl-{product.api_port}"  # Tests share its discovery cache.
    home.mkdir(exist_ok=True)
    shutil.copy(product.kubeconfig, home / "kubeconfig")
    return Command(Path(sys.prefix) / "bin" / "kubectl", home).with_namespace(harness.namespace)


@pytest.fixture
async def harness(product: Up, client: Client) -> Harness:
    """A fresh namespace."""
    return await new_harness(product, client)


async def new_harness(product: Up, client: Client) -> Harness:
    name = f"test-{system.token_hex(4)}"
    await client.create(NAMESPACES, new_namespace(name))
    return Harness(client, product.dns, name, f"{name}.test")
