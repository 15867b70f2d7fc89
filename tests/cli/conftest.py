"""Fixtures that share one `dns-api up` process and give each test its own namespace and domain."""

from __future__ import annotations

import re
import secrets
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.cli.api import ApiClient
from tests.cli.command import Cli, Process, spawn
from tests.cli.manifest import to_yaml, zone, zone_class


@dataclass(frozen=True, slots=True)
class Up:
    """A running `dns-api up`."""

    process: Process
    kubeconfig: Path
    dns: tuple[str, int]


@pytest.fixture(scope="session")
def home(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A home directory without any configuration."""
    return tmp_path_factory.mktemp("home")


@pytest.fixture(scope="session")
def up(tmp_path_factory: pytest.TempPathFactory, home: Path) -> Iterator[Up]:
    yield from run_up(tmp_path_factory, home)


def run_up(tmp_path_factory: pytest.TempPathFactory, home: Path) -> Iterator[Up]:
    data_dir = tmp_path_factory.mktemp("up") / "data"
    args = ["up", "--data-dir", str(data_dir), "--api", "127.0.0.1:0", "--dns", "127.0.0.1:0"]
    with spawn(*args, environment={"HOME": str(home)}) as process:
        address = re.search(r"DNS +([\d.]+):(\d+)", process.stdout.read_until("  DNS "))
        assert address is not None
        process.stdout.read_until("Stop with Ctrl-C")
        yield Up(process, data_dir / "kubeconfig", (address[1], int(address[2])))
        process.stop()
        assert "Traceback" not in process.stderr.read_all()


@pytest.fixture
def api(up: Up) -> ApiClient:
    return ApiClient(up.kubeconfig)


@pytest.fixture
def cluster_cli(up: Up, home: Path) -> Cli:
    """A CLI runner that does not pass `-n`."""
    return Cli({"KUBECONFIG": str(up.kubeconfig), "HOME": str(home)})


@pytest.fixture
def namespace(cluster_cli: Cli) -> str:
    name = f"test-{secrets.token_hex(4)}"
    cluster_cli.ok(
        "apply", "-f", "-", stdin=to_yaml({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
    )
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
