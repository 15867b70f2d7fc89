"""Fixtures that share one API server and give each test its own namespace.

Set KUBE_TARGET=/path/to/kubeconfig to check the tests against another API server.
"""

import asyncio
import itertools
import os
import secrets
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from dns_api.standalone.apiserver.server import ApiServer
from dns_api.standalone.up.kubeconfig import write_kubeconfig
from tests.dns_api.standalone.kubectl.command import Command
from tests.dns_api.standalone.kubectl.crontab import DEFINITION

TARGET = os.environ.get("KUBE_TARGET")
_run = secrets.token_hex(3)
_counter = itertools.count(1)


@pytest.fixture(scope="session")
def bin_dir() -> Path:
    """The directory into which `make tools` links kubectl and helm."""
    return Path(sys.prefix) / "bin"


@pytest.fixture(scope="session")
def kubeconfig(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """Provide the kubeconfig for the embedded server, or for KUBE_TARGET if set."""
    if TARGET is not None:
        yield Path(TARGET).read_text()
        return
    data_dir = tmp_path_factory.mktemp("api-server")
    with _embedded_server(data_dir) as server:
        path = data_dir / "kubeconfig"
        write_kubeconfig(path, server.url, ca_pem=server.security.ca_pem, token=server.security.token)
        yield path.read_text()


@contextmanager
def _embedded_server(data_dir: Path) -> Iterator[ApiServer]:
    """Run the server in a separate thread, because the tests block on subprocesses."""
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever, name="api-server", daemon=True)
    thread.start()
    server = ApiServer(data_dir)
    try:
        asyncio.run_coroutine_threadsafe(server.start(), loop).result(30)
        yield server
        asyncio.run_coroutine_threadsafe(server.stop(), loop).result(30)
    finally:
        loop.call_soon_threadsafe(loop.stop)
        thread.join(30)
        loop.close()


@pytest.fixture(scope="session")
def home(kubeconfig: str, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Create a home directory that contains only the kubeconfig."""
    directory = tmp_path_factory.mktemp("home")
    (directory / "kubeconfig").write_text(kubeconfig)
    return directory


@pytest.fixture(scope="session")
def cluster(bin_dir: Path, home: Path) -> Command:
    """Install the CronTab CRD and return a kubectl command with no namespace."""
    command = Command(bin_dir / "kubectl", home)
    command.ok("apply", "-f", "-", stdin=DEFINITION)
    command.ok("wait", "--for=condition=Established", "crd/crontabs.stable.example.com", "--timeout=20s")
    return command


@pytest.fixture
def kubectl(cluster: Command) -> Command:
    """Return a kubectl command for a new namespace."""
    name = f"test-{_run}-{next(_counter)}"
    cluster.ok("create", "namespace", name)
    return cluster.with_namespace(name)


@pytest.fixture
def helm(bin_dir: Path, kubectl: Command) -> Command:
    """Return a Helm command for the same namespace as `kubectl`."""
    return Command(bin_dir / "helm", kubectl.home, kubectl.namespace)
