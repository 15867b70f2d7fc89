"""The `Product` interface on a real control plane.

The manager and name server run as local processes with the chart's arguments and ServiceAccounts. `kill` also
kills the control plane.
"""

import asyncio
import signal
import sys
import urllib.error
import urllib.request
from collections.abc import Awaitable, Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from dns_api.standalone.up.config import SERVER_NAME
from dns_api.standalone.up.install import publish_server_endpoint
from lib.kube.client import Client
from lib.kube.config import connect
from tests.cluster.audit import new_log_path
from tests.cluster.installation import Installation, host_address
from tests.dns_api.cli.command import with_overrides
from tests.product.product import Product
from tools.chart import NAMESPACE
from tools.control_plane import START_TIMEOUT_S, ControlPlane
from tools.polling import poll_until, responds
from tools.ports import free_port
from tools.process import ManagedProcess

MANAGER: Final = "manager-0"
ONLY_UP: Final = frozenset({"--route53", "--cloudflare", "--external", "--rfc2136"})
"""Flags of `up` that are dropped because the chart already enables every provider."""

type Before = Callable[[Client], Awaitable[None]]


class ClusterProduct(Product):
    """A chart installation. `options` are flags of `up`; `before` writes objects before admission is enabled."""

    def __init__(
        self,
        folder: Path,
        programs: Path,
        *,
        options: Sequence[str] = (),
        before: Before | None = None,
        installation: Callable[[ControlPlane], Installation] = Installation,
    ) -> None:
        super().__init__(folder, options=options)
        self.data_dir.mkdir()
        self.plane = ControlPlane(programs, self.data_dir, new_log_path())
        self.log = folder / "manager.log"
        self.api_port = self.plane.port
        self._before = before
        self._installation = installation
        self._programs: list[ManagedProcess] = []

    @property
    def api_url(self) -> str:
        return self.plane.url

    @property
    def pid(self) -> int:
        """The manager's process ID."""
        return self._programs[0].pid

    def start(self) -> None:
        """Start all components and wait for readiness, installing the chart on the first call."""
        self.plane.start()
        if not self._programs:
            self._install()
        self.start_processes()

    def start_processes(self) -> None:
        """Start the manager and name server and wait for readiness."""
        for each in self._programs:
            each.start()
        poll_until(self._is_ready, "the manager and name server to become ready", START_TIMEOUT_S)

    def stop_processes(self) -> None:
        """Stop the manager and name server gracefully, leaving the control plane running."""
        for each in reversed(self._programs):
            each.stop()

    def replace_manager(self, entry: Sequence[str], *extra_args: str) -> None:
        """Restart the manager with a different entry point and additional arguments."""
        self._programs[0].stop()
        args = [sys.executable, *entry, *with_overrides(self._manager_args, extra_args)]
        self._programs[0] = ManagedProcess(args, self.log, self._environment)
        self._programs[0].start()
        poll_until(self._is_ready, "the manager to become ready", START_TIMEOUT_S)

    @contextmanager
    def roll_out(self) -> Iterator[None]:
        """Restart with the current entry point and manifests: the manager before the block, the others after it."""
        old_manager, *old_servers = self._programs
        old_manager.stop()
        try:
            self.join()
            self._programs[0].start()
            poll_until(self._is_leader, "the manager to become the leader", START_TIMEOUT_S)
            yield
        finally:
            for each in old_servers:
                each.stop()
        for each in self._programs[1:]:
            each.start()
        poll_until(self._is_ready, "the name server to become ready", START_TIMEOUT_S)

    def logged_errors(self) -> str:
        return "".join(each.logged_errors() for each in self._programs)

    def _install(self) -> None:
        self._installed = self._installation(self.plane)
        self._installed.install()
        self.join()

    def join(self) -> None:
        """Publish Service endpoints and create ServiceAccount tokens for the manager and name server."""
        installation = self._installed
        with ThreadPoolExecutor(1) as thread:  # The calling thread may already run an event loop.
            thread.submit(asyncio.run, self._publish_endpoints()).result()
        installation.enable_admission()
        webhook_port, http_port = free_port(), free_port()
        self._http_ports = [http_port]
        installation.publish_webhook_endpoints(webhook_port)
        args = [each for each in self._options if each not in ONLY_UP]
        self._manager_args = with_overrides(installation.manager_args(MANAGER, webhook_port), args)
        servers = installation.server_args(SERVER_NAME, self.dns.port, http_port, self.data_dir / "snapshots")
        servers.append(f"--listen={host_address()}:{self.dns.port}")  # The address in the EndpointSlice.
        self._environment = {"POD_NAME": MANAGER, "POD_NAMESPACE": NAMESPACE}
        folder = self.log.parent
        gateways = []
        if any(each.startswith("--update-gateway=") for each in servers):
            dns_port, http_port = free_port(), free_port()
            self._http_ports.append(http_port)
            servers = with_overrides(servers, [f"--update-gateway=localhost:{dns_port}"])
            command = [*self.entry, *installation.update_gateway_args(dns_port, http_port)]
            gateways.append(ManagedProcess(command, folder / "update-gateway.log"))
        self._programs = [
            ManagedProcess([*self.entry, *self._manager_args], self.log, self._environment),
            ManagedProcess([*self.entry, *servers], folder / "server.log"),
            *gateways,
        ]

    async def _publish_endpoints(self) -> None:
        async with connect(self.kubeconfig, field_manager="test") as client:
            await publish_server_endpoint(client, host_address(), self.dns.port)
            if self._before is not None:
                await self._before(client)

    def _is_ready(self) -> bool:
        for each in self._programs:
            each.assert_running()
        return self._is_leader() and all(responds(f"http://127.0.0.1:{each}/readyz") for each in self._http_ports)

    def _is_leader(self) -> bool:
        try:
            lease = self.plane.request(
                "GET", f"/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases/dns-api-manager"
            )
        except urllib.error.HTTPError as error:
            with error:
                return False
        return bool(lease["spec"].get("holderIdentity") == MANAGER) and self._answers_webhooks()

    def _answers_webhooks(self) -> bool:
        """Return whether the API server reports every aggregated API as available."""
        services = self.plane.request("GET", "/apis/apiregistration.k8s.io/v1/apiservices")["items"]
        ours = [each for each in services if each["spec"].get("service")]
        return all(
            any(
                (condition["type"], condition["status"]) == ("Available", "True")
                for condition in each.get("status", {}).get("conditions", ())
            )
            for each in ours
        )

    def _end(self, how: str) -> None:
        signum = signal.SIGKILL if how == "kill" else signal.SIGTERM
        for each in reversed(self._programs):
            each.stop(signum)
        if how == "kill":
            self.plane.kill()
        else:
            self.plane.stop()
