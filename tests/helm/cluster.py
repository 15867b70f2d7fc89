"""Run the chart's components against the embedded API server, each behind a proxy that enforces its RBAC rules."""

import asyncio
import json
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import AsyncExitStack, ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import yaml

from controllers.apps.endpoint.conversion_api import ConversionApi
from controllers.registry import REGISTRATIONS
from dns_api.standalone.apiserver.server import ApiServer
from dns_api.standalone.up.controllers import serve_conversions
from lib.kube.objects import Manifest
from tests.controllers.providers.cloudflare import harness as cloudflare
from tests.controllers.providers.cloudflare.fake.server import FakeCloudflare
from tests.controllers.providers.route53 import harness as route53
from tests.controllers.providers.route53.fake.server import FakeAws, serving
from tests.dns_api.cli.command import Process, spawn
from tests.dns_api.standalone.insecure import InsecureApiServer
from tests.dns_api.standalone.kubectl.command import Command
from tests.helm.chart import PROVIDERS, container, only_providers
from tests.helm.rbac import Permission, granted_permissions
from tests.helm.rbac_proxy import RbacProxy, background_loop, write_kubeconfig
from tools.certificates import CertificateAuthority, KeyPairFiles
from tools.chart import BIN, NAMESPACE, render
from tools.ports import free_port

SETTINGS = (*only_providers(*PROVIDERS), "manager.log.level=debug")
SERVER = "dns-api-server-0"
INSTALLED_KINDS = frozenset(
    {"CustomResourceDefinition", "Provider", "EndpointProviderCapability", "Service", "ServiceAccount", "ConfigMap"}
)
"""Chart kinds to install in the embedded API server."""


@dataclass(frozen=True, slots=True)
class Cluster:
    """The running components. `kubectl` bypasses the RBAC proxies."""

    kubectl: Command
    manager: Process
    server: Process
    manager_proxy: RbacProxy
    server_proxy: RbacProxy
    dns_port: int
    http_ports: tuple[int, int]
    installed: list[Manifest]

    def metrics(self) -> tuple[str, str]:
        """Scrape the manager and the name server."""
        manager, server = (_read(f"http://127.0.0.1:{port}/metrics") for port in self.http_ports)
        return manager, server

    def apply(self, *manifests: Manifest) -> None:
        items = {"apiVersion": "v1", "kind": "List", "items": manifests}
        self.kubectl.ok("apply", "--server-side", "-f", "-", stdin=json.dumps(items))

    def wait(self, what: str, condition: str = "Programmed") -> None:
        self.kubectl.ok("wait", "--for=create", what, "--timeout=25s")
        self.kubectl.ok("wait", f"--for=condition={condition}", what, "--timeout=25s")

    def permissions(self, account: str) -> frozenset[Permission]:
        return granted_permissions(self.installed, account)


@contextmanager
def run_cluster(folder: Path) -> Iterator[Cluster]:
    manifests = render(*SETTINGS)
    fake_aws, fake_cloudflare = FakeAws(), FakeCloudflare()
    fake_aws.identities.add_user(route53.KEY_ID, route53.SECRET, route53.ACCOUNT)
    fake_cloudflare.state.add_token(cloudflare.TOKEN, fake_cloudflare.state.add_account())
    with ExitStack() as stack:
        loop = stack.enter_context(background_loop())
        parts = AsyncExitStack()

        def run(make: Callable[[], Any]) -> Any:
            async def enter() -> Any:
                return await parts.enter_async_context(make())

            return asyncio.run_coroutine_threadsafe(enter(), loop).result(30)

        stack.callback(lambda: asyncio.run_coroutine_threadsafe(parts.aclose(), loop).result(30))
        stack.enter_context(serving(fake_aws))
        api: ApiServer = run(lambda: InsecureApiServer(folder / "data"))
        conversions = [ConversionApi(each.endpoint) for each in REGISTRATIONS if each.endpoint is not None]
        loop.call_soon_threadsafe(serve_conversions, api, conversions)
        manager_proxy, server_proxy = (
            run(partial(RbacProxy, api.url, granted_permissions(manifests, account)))
            for account in ("dns-api-manager", "dns-api-server")
        )
        run(lambda: fake_cloudflare)
        write_kubeconfig(folder / "kubeconfig", api.url)
        kubectl = Command(BIN / "kubectl", folder)
        install(kubectl, manifests)
        dns_port, *http_ports = (free_port() for _ in range(3))
        publish_server_endpoint(kubectl, dns_port)
        environment = {
            **route53.runtime_credentials(),
            "AWS_ENDPOINT_URL": fake_aws.url,
            "CLOUDFLARE_API_URL": fake_cloudflare.url,
            "ROUTE53_CHANGE_CHECK_SECONDS": "0.1",
            "HOME": str(folder),
            "POD_NAME": "manager-0",
            "POD_NAMESPACE": NAMESPACE,
        }
        manager = stack.enter_context(
            spawn(*manager_args(manifests, folder, manager_proxy.url, http_ports[0]), environment=environment)
        )
        server = stack.enter_context(
            spawn(
                *server_args(manifests, folder, server_proxy.url, dns_port, http_ports[1]),
                environment={"HOME": str(folder)},
            )
        )
        manager.stderr.read_until("webhook.listening")
        yield Cluster(
            kubectl, manager, server, manager_proxy, server_proxy, dns_port, (http_ports[0], http_ports[1]), manifests
        )


def install(kubectl: Command, manifests: list[Manifest]) -> None:
    """Apply the CRDs, then the chart objects that the embedded API server supports."""
    kubectl.ok("create", "namespace", NAMESPACE)
    crds = Path(__file__).parents[2] / "helm" / "crds"
    kubectl.ok("apply", "--server-side", "-f", str(crds))
    kubectl.ok("wait", "--for=condition=Established", "crd", "--all", "--timeout=20s")
    kept = [each for each in manifests if each["kind"] in INSTALLED_KINDS]
    kubectl.ok("apply", "--server-side", "-f", "-", stdin=yaml.safe_dump_all(kept))


def publish_server_endpoint(kubectl: Command, dns_port: int, address: str = "127.0.0.1") -> None:
    """Create an EndpointSlice with one ready name server."""
    endpoints = {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {
            "namespace": NAMESPACE,
            "name": "dns-api-server-1",
            "labels": {"kubernetes.io/service-name": "dns-api-server"},
        },
        "addressType": "IPv4",
        "ports": [{"name": "dns", "port": dns_port, "protocol": "UDP"}],
        "endpoints": [
            {"addresses": [address], "conditions": {"ready": True}, "targetRef": {"kind": "Pod", "name": SERVER}}
        ],
    }
    kubectl.ok("apply", "--server-side", "-f", "-", stdin=json.dumps(endpoints))


def manager_args(manifests: list[Manifest], folder: Path, url: str, http_port: int) -> list[str]:
    """Return the manager's rendered arguments with local paths and addresses."""
    certificates = folder / "certificates"
    certificates.mkdir()
    CertificateAuthority().write(KeyPairFiles(certificates), serial=1)
    overrides = {
        "--drain-delay": "0",
        "--webhook-cert-dir": str(certificates),
        "--webhook-listen": "127.0.0.1:0",
        "--metrics-listen": f"127.0.0.1:{http_port}",
    }
    return [
        *_override(container(manifests, "manager")["args"], overrides),
        f"--kubeconfig={write_kubeconfig(folder / 'manager-kubeconfig', url)}",
    ]


def server_args(manifests: list[Manifest], folder: Path, url: str, dns_port: int, http_port: int) -> list[str]:
    """Return the name server's rendered arguments with local paths and addresses."""
    overrides = {
        "--listen": f"127.0.0.1:{dns_port}",
        "--http": f"127.0.0.1:{http_port}",
        "--cache-dir": str(folder / "cache"),
        "--name": SERVER,
        "--drain-delay": "0",
    }
    return [
        *_override(container(manifests, "server")["args"], overrides),
        f"--kubeconfig={write_kubeconfig(folder / 'server-kubeconfig', url)}",
    ]


def _read(url: str) -> str:
    with urllib.request.urlopen(url, timeout=30) as answer:
        return str(answer.read(), "utf-8")


def _override(args: list[str], overrides: dict[str, str]) -> list[str]:
    options = [each.partition("=")[0] for each in args]
    return [
        f"{option}={overrides[option]}" if option in overrides else each
        for option, each in zip(options, args, strict=True)
    ]
