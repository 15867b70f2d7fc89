"""An API server, managers and name servers in separate processes that tests can kill.

Admission webhooks are not registered, so invalid objects can reach the controllers.
"""

import asyncio
import signal
import ssl
import sys
import urllib.request
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from pathlib import Path

from controllers.api.group import ENDPOINT_SLICES, NAMESPACES
from dns_api.standalone.apiserver.security import load_security_config
from dns_api.standalone.up.config import SERVER_NAME, SERVER_SERVICE, SYSTEM_NAMESPACE
from dns_api.standalone.up.install import install, publish_server_endpoint
from dns_api.standalone.up.kubeconfig import write_kubeconfig
from lib.kube.client import Client
from lib.kube.config import connect
from lib.kube.leader_election import LEASES
from tests.cluster.audit import new_log_path
from tests.cluster.installation import Installation, host_address
from tests.dns_api.cli.command import with_overrides
from tests.product.availability import small_history
from tests.product.server_process import ServerProcess
from tools.control_plane import ControlPlane, binary_dir
from tools.polling import poll_until, responds
from tools.ports import free_port
from tools.process import ManagedProcess

LEASE = "dns-api-manager"
API = "tests.dns_api.standalone.api_process"
HOSTED_ONLY = ("--hosted-controller-enabled", "--no-route53-controller-enabled", "--no-cloudflare-controller-enabled")


class EmbeddedApi:
    """The embedded API server, started as `python -m <module>`."""

    address = "127.0.0.1"

    def __init__(self, folder: Path, module: str) -> None:
        self._folder = folder
        self.port = free_port()
        (folder / "data").mkdir(exist_ok=True)
        self._security = load_security_config(self.address, folder / "data")
        self.kubeconfig = self._kubeconfig_by("admin", None)
        words = [sys.executable, "-m", module, "--data-dir", str(folder / "data"), "--port", str(self.port)]
        self._program = ManagedProcess(words, folder / "api.log", fork=True)

    def start(self) -> None:
        self._program.start()
        poll_until(self._answers, "the API server to become ready")

    def end(self, signum: int) -> None:
        self._program.stop(signum)

    def stop(self) -> None:
        self._program.stop()

    async def install(self, client: Client) -> None:
        await install(client)

    async def compact_history(self, client: Client) -> None:
        """Overflow the watch history so that old resource versions expire."""
        for number in range(2 * small_history.EVENTS):
            await touch_namespace(client, number)

    def manager_args(self, name: str, port: int | None) -> list[str]:
        return ["manager", "--kubeconfig", str(self._kubeconfig_by(name, port))]

    def server_args(self, name: str, dns_port: int) -> list[str]:
        return ["--kubeconfig", str(self.kubeconfig), "--name", name]

    def _kubeconfig_by(self, name: str, port: int | None) -> Path:
        path = self._folder / f"{name}.kubeconfig"
        write_kubeconfig(path, self._url(port or self.port), ca_pem=self._security.ca_pem, token=self._security.token)
        return path

    def _answers(self) -> bool:
        headers = {"Authorization": f"Bearer {self._security.token}"}
        request = urllib.request.Request(f"{self._url(self.port)}/readyz", headers=headers)
        context = ssl.create_default_context(cadata=self._security.ca_pem.decode())
        return responds(request, context)

    @staticmethod
    def _url(port: int) -> str:
        return f"https://127.0.0.1:{port}"


class RealApi:
    """A real control plane with the chart installed."""

    def __init__(self, folder: Path, folder_of_programs: Path) -> None:
        home = folder / "plane"
        home.mkdir()
        self.plane = ControlPlane(folder_of_programs, home, new_log_path())
        self.installation = Installation(self.plane)
        self.address = host_address()
        self.port = self.plane.port
        self.kubeconfig = self.plane.kubeconfig
        self._started = False

    def start(self) -> None:
        if self._started:
            self.plane.start_api()
        else:
            self._started = True
            self.plane.start()

    def end(self, signum: int) -> None:
        """Stop the API server, leaving etcd running."""
        self.plane.api.stop(signum)

    def stop(self) -> None:
        self.plane.stop()

    async def install(self, client: Client) -> None:
        await asyncio.to_thread(self.installation.install)

    async def compact_history(self, client: Client) -> None:
        """Compact etcd and restart the API server to clear its watch cache."""
        await touch_namespace(client, 1)
        await asyncio.to_thread(self.plane.compact)
        await asyncio.to_thread(self.plane.api.stop, signal.SIGKILL)
        await asyncio.to_thread(self.plane.start_api)

    def manager_args(self, name: str, port: int | None) -> list[str]:
        return self.installation.manager_args(name, None, api_port=port)

    def server_args(self, name: str, dns_port: int) -> list[str]:
        path = self.plane.folder / f"{name}.kubeconfig"
        self.plane.write_kubeconfig(path, self.plane.account_token(SYSTEM_NAMESPACE, "dns-api-server"))
        # `dns-api doctor` queries the address in the EndpointSlice, which cannot be loopback here.
        return ["--kubeconfig", str(path), "--name", name, f"--listen={self.address}:{dns_port}"]


class Cluster:
    """An API server with its name servers and managers. Create one with `run_cluster`."""

    def __init__(self, folder: Path, extra_args: Sequence[str], environment: dict[str, str], api: str) -> None:
        self.folder = folder
        real = binary_dir()
        self.api: EmbeddedApi | RealApi = EmbeddedApi(folder, api) if real is None else RealApi(folder, real)
        self.managers: dict[str, ManagedProcess] = {}
        self.metrics_ports: dict[str, int] = {}
        self._args = tuple(extra_args)
        self._environment = environment
        self._servers: list[ServerProcess] = []

    @property
    def server(self) -> ServerProcess:
        """The first name server."""
        return self._servers[0]

    def start_server(self, name: str) -> ServerProcess:
        """Start a name server without publishing its endpoint."""
        folder = self.folder / name
        folder.mkdir()
        port = free_port()
        server = ServerProcess(folder, *self.api.server_args(name, port), port=port)
        self._servers.append(server)
        self.metrics_ports[name] = server.http_port
        server.start()
        return server

    def start_manager(
        self,
        name: str,
        *,
        api_port: int | None = None,
        entry: Sequence[str] = ("-m", "dns_api.cli.main"),
        words: Sequence[str] | None = None,
    ) -> None:
        """Start a manager. `api_port` overrides the API server port, for example to use a proxy."""
        own = self.api.manager_args(name, api_port) if words is None else words
        environment = self._environment | {"POD_NAME": name, "POD_NAMESPACE": SYSTEM_NAMESPACE}
        port = self.metrics_ports[name] = free_port()
        line = [sys.executable, *entry, *with_overrides(own, self._args), f"--metrics-listen=127.0.0.1:{port}"]
        self.managers[name] = ManagedProcess(line, self.folder / f"{name}.log", environment, fork=True)
        self.managers[name].start()

    def connect(self) -> Client:
        return connect(self.api.kubeconfig, field_manager="test")

    def logged_errors(self) -> str:
        return "".join(each.logged_errors() for each in self.managers.values())

    def stop(self) -> None:
        for manager in self.managers.values():
            manager.stop()
        for server in self._servers:
            server.kill()
        self.api.stop()


@asynccontextmanager
async def run_cluster(
    folder: Path, words: Sequence[str] = HOSTED_ONLY, environment: dict[str, str] | None = None, api: str = API
) -> AsyncIterator[Cluster]:
    """Run an API server and one name server. The test starts the managers."""
    cluster = Cluster(folder, words, environment or {}, api)
    try:
        await asyncio.to_thread(cluster.api.start)
        async with cluster.connect() as client:
            await cluster.api.install(client)
            await asyncio.to_thread(cluster.start_server, SERVER_NAME)
            await publish_server_endpoint(client, cluster.api.address, cluster.server.dns.port)
        yield cluster
    finally:
        await asyncio.to_thread(cluster.stop)


async def touch_namespace(client: Client, number: int) -> None:
    """Make a write that the controllers ignore."""
    await client.patch_merge(NAMESPACES, {"metadata": {"annotations": {"number": str(number)}}}, name=SYSTEM_NAMESPACE)


async def publish_server_endpoints(cluster: Cluster, client: Client, servers: dict[str, int]) -> None:
    """Create an EndpointSlice for each name server. `servers` maps names to ports."""
    for name, port in servers.items():
        endpoint = {
            "addresses": [cluster.api.address],
            "conditions": {"ready": True},
            "targetRef": {"kind": "Pod", "namespace": SYSTEM_NAMESPACE, "name": name},
        }
        slice_ = {
            "apiVersion": ENDPOINT_SLICES.api_version,
            "kind": ENDPOINT_SLICES.kind,
            "metadata": {
                "namespace": SYSTEM_NAMESPACE,
                "name": f"{SERVER_SERVICE}-{name}",
                "labels": {"kubernetes.io/service-name": SERVER_SERVICE},
            },
            "addressType": "IPv4",
            "endpoints": [endpoint],
            "ports": [{"name": "dns", "port": port, "protocol": "UDP"}],
        }
        await client.apply(ENDPOINT_SLICES, slice_, manager="test", force=True)


async def wait_for_leader(client: Client, accepts: Callable[[str], bool] = bool, limit_s: float = 30.0) -> str:
    """Wait for a Lease holder that satisfies `accepts`, and return its identity."""
    async with asyncio.timeout(limit_s):
        listing = await client.list(LEASES, namespace=SYSTEM_NAMESPACE)
        for obj in listing.items:
            if accepts(holder := obj["spec"].get("holderIdentity") or ""):
                return holder
        events = client.watch(LEASES, resource_version=listing.resource_version, namespace=SYSTEM_NAMESPACE)
        async for event in events:
            if event.object.get("spec") and accepts(holder := event.object["spec"].get("holderIdentity") or ""):
                return holder
    raise AssertionError("the Lease watch ended unexpectedly")
