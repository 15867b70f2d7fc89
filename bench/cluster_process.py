"""Run the manager and a name server on a real kube-apiserver and etcd, with the admission webhooks installed.

kube-apiserver rejects loopback endpoints, so these benchmarks run under `tools/with-netns`. They need the control plane
binaries from `make tools`.
"""

import base64
import os
import sys
import tempfile
from collections.abc import AsyncIterator, Iterator
from contextlib import ExitStack, asynccontextmanager, contextmanager
from pathlib import Path
from typing import Any, Final

import yaml

from bench.standalone_process import COMMAND
from bench.usage import read_metric
from bench.versions import Version
from controllers.api.group import DNSSEC_NAMESPACE, ENDPOINT_SLICES, GROUP, SERVICES, VERSION
from controllers.core.webhook.manifests import CONFIGURATION_NAME
from dns_api.standalone.up.config import SERVER_NAME, SYSTEM_NAMESPACE
from dns_api.standalone.up.install import install, publish_server_endpoint
from lib.kube.client import Client
from lib.kube.config import connect
from lib.kube.objects import ResourceRef
from server.registration import build_endpoint_slice
from tools.certificates import CertificateAuthority, KeyPairFiles
from tools.control_plane import HOST, ControlPlane, run_control_plane
from tools.polling import poll_until, responds
from tools.ports import free_port
from tools.process import ROOT, ManagedProcess

BIN_DIR: Final = Path(os.environ.get("DNS_API_KUBE_PROGRAMS", Path(sys.prefix) / "bin"))
ADDRESS_VARIABLE: Final = "DNS_API_HOST_ADDRESS"
START_TIMEOUT_S: Final = 300.0
WEBHOOKS: Final = ResourceRef(
    "admissionregistration.k8s.io",
    "v1",
    "validatingwebhookconfigurations",
    "ValidatingWebhookConfiguration",
    namespaced=False,
)
API_SERVICES: Final = ResourceRef("apiregistration.k8s.io", "v1", "apiservices", "APIService", namespaced=False)
CONVERSION_GROUP: Final = f"endpoint.hosted.{GROUP}"


def is_available() -> bool:
    """Return whether a control plane can run, and print the reason if not."""
    if not (BIN_DIR / "kube-apiserver").exists():
        print(f"  skipped: {BIN_DIR / 'kube-apiserver'} not found; run `make tools`", flush=True)
        return False
    if ADDRESS_VARIABLE not in os.environ:
        print("  skipped: run this benchmark under tools/with-netns", flush=True)
        return False
    return True


class Cluster:
    """A control plane with dns-api. The manager and the name server run only between `start` and `stop`."""

    def __init__(self, plane: ControlPlane, version: Version | None) -> None:
        self._entry = version.entry if version else COMMAND
        self._root = version.root if version else ROOT
        self.plane = plane
        self.address = os.environ[ADDRESS_VARIABLE]
        self.dns_port, self._webhook_port, self._metrics_port = free_port(), free_port(), free_port()
        self._authority = CertificateAuthority()
        certificates = KeyPairFiles(plane.folder / "webhook")
        certificates.directory.mkdir()
        self._authority.write(certificates, 2, self.address)
        self.server = self._process("server", f"--listen={self.address}:{self.dns_port}", f"--name={SERVER_NAME}")
        self.manager = self._process(
            "manager",
            "--hosted-controller-enabled",
            # The chart's values-hosted.yaml also turns the cloud providers off, so that their SDKs are not loaded.
            "--no-route53-controller-enabled",
            "--no-cloudflare-controller-enabled",
            f"--hosted-dnssec-namespace={DNSSEC_NAMESPACE}",
            f"--webhook-listen={self.address}:{self._webhook_port}",
            f"--webhook-cert-dir={certificates.directory}",
            f"--metrics-listen={HOST}:{self._metrics_port}",
        )

    @asynccontextmanager
    async def connect(self) -> AsyncIterator[Client]:
        """Connect as an administrator, and install the CRDs and Providers."""
        async with connect(self.plane.kubeconfig, field_manager="bench") as client:
            await install(client)
            await publish_server_endpoint(client, self.address, self.dns_port)
            yield client

    async def start(self, client: Client) -> None:
        """Start dns-api, and install its webhooks once they are served."""
        self.server.start()
        self.start_manager()
        await client.apply(WEBHOOKS, self._webhook_configuration())

    async def register_conversion_api(self, client: Client) -> None:
        """Route the hosted provider's endpoint conversion API to the manager. Endpoint sources need it."""
        reference = {"namespace": SYSTEM_NAMESPACE, "name": "manager"}
        slice_ = build_endpoint_slice("manager", "manager", self.address, self._webhook_port)
        slice_["metadata"]["labels"] = {"kubernetes.io/service-name": "manager"}
        slice_["ports"] = [{"name": "https", "port": self._webhook_port, "protocol": "TCP"}]
        await client.create(ENDPOINT_SLICES, slice_)
        service = {"ports": slice_["ports"]}
        await client.create(SERVICES, {"apiVersion": "v1", "kind": "Service", "metadata": reference, "spec": service})
        spec = {
            "group": CONVERSION_GROUP,
            "version": VERSION,
            "groupPriorityMinimum": 1000,
            "versionPriority": 15,
            "insecureSkipTLSVerify": True,  # The manager's certificate is for its address, not for the Service.
            "service": {**reference, "port": self._webhook_port},
        }
        header = {"apiVersion": f"{API_SERVICES.group}/{API_SERVICES.version}", "kind": API_SERVICES.kind}
        await client.create(
            API_SERVICES, {**header, "metadata": {"name": f"{VERSION}.{CONVERSION_GROUP}"}, "spec": spec}
        )

    async def stop(self, client: Client) -> None:
        await client.delete(WEBHOOKS, name=CONFIGURATION_NAME)
        self.manager.stop()
        self.server.stop()

    def start_manager(self) -> None:
        """Start the manager, and wait until it has filled its caches."""
        self.manager.start()
        poll_until(self._is_manager_ready, "the manager to become ready", START_TIMEOUT_S)

    def etcd_metric(self, name: str) -> float:
        return read_metric(f"{self.plane.etcd_url}/metrics", name)

    def written_bytes(self) -> float:
        """Return the total size of the keys and values that were written to etcd."""
        return self.etcd_metric("etcd_debugging_mvcc_total_put_size_in_bytes")

    def _is_manager_ready(self) -> bool:
        self.manager.assert_running()
        return responds(f"http://{HOST}:{self._metrics_port}/readyz")

    def _process(self, name: str, *arguments: str) -> ManagedProcess:
        command = [*self._entry, name, *arguments, f"--kubeconfig={self.plane.kubeconfig}"]
        environment = {"POD_NAME": name, "POD_NAMESPACE": SYSTEM_NAMESPACE}
        return ManagedProcess(command, self.plane.folder / f"{name}.log", environment)

    def _webhook_configuration(self) -> dict[str, Any]:
        """Return the project's configuration, with a URL in place of the Service."""
        configuration: dict[str, Any] = yaml.safe_load((self._root / "crds/webhook/configuration.yaml").read_bytes())
        for webhook in configuration["webhooks"]:
            url = f"https://{self.address}:{self._webhook_port}{webhook['clientConfig']['service']['path']}"
            webhook["clientConfig"] = {"url": url, "caBundle": base64.b64encode(self._authority.pem).decode()}
        return configuration


@contextmanager
def run_cluster(version: Version | None = None) -> Iterator[Cluster]:
    """Run a control plane for this checkout, or for the programs and webhooks of `version`."""
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="dns-api-bench-")))
        cluster = Cluster(stack.enter_context(run_control_plane(BIN_DIR, directory)), version)
        stack.callback(cluster.server.stop)
        stack.callback(cluster.manager.stop)
        yield cluster
