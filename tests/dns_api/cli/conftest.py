"""Fixtures that share one `dns-api up` per module and give each test its own namespace and domain."""

from pathlib import Path

import pytest

from lib.base import system
from tests.dns_api.cli.api import ApiClient
from tests.dns_api.cli.command import Cli
from tests.product.product import Up
from tests.product.run import SharedProducts
from tests.support.objects import new_namespace, to_yaml, zone, zone_class


@pytest.fixture(scope="session")
def home(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A home directory without any configuration."""
    return tmp_path_factory.mktemp("home")


@pytest.fixture
def up(shared_products: SharedProducts) -> Up:
    return shared_products.get("cli")


@pytest.fixture
def api(up: Up) -> ApiClient:
    return ApiClient(up.kubeconfig)


@pytest.fixture
def cluster_cli(up: Up, home: Path) -> Cli:
    """A CLI runner that does not pass `-n`."""
    return Cli({"KUBECONFIG": str(up.kubeconfig), "HOME": str(home)})


@pytest.fixture
def namespace(cluster_cli: Cli) -> str:
    name = f"test-{system.token_hex(4)}"
    cluster_cli.ok("apply", "-f", "-", stdin=to_yaml(new_namespace(name)))
    return name


@pytest.fixture
def cli(cluster_cli: Cli, namespace: str) -> Cli:
    """A CLI runner for the test's namespace."""
    return cluster_cli.in_namespace(namespace)


@pytest.fixture
def domain(namespace: str) -> str:
    """A domain that no other test uses."""
    return f"{namespace}.test"


@pytest.fixture
def served_zone(cli: Cli, domain: str) -> str:
    """Create ZoneClass `class` and Zone `zone`, wait for Programmed, and return the domain."""
    cli.ok("apply", "-f", "-", stdin=to_yaml(zone_class(), zone(domain)))
    cli.ok("wait", "zone/zone")
    return domain
