"""Install the rendered chart on a control plane, simulating cert-manager and the EndpointSlice controller."""

import base64
import json
import os
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, Final

import yaml

from lib.kube.objects import Manifest
from tests.controllers.apps.gateway_api import definitions as gateway_definitions
from tests.dns_api.standalone.kubectl.command import Command
from tests.helm.chart import PROVIDERS, container, find_object, only_providers
from tests.helm.rbac import Permission, granted_permissions
from tests.support.objects import new_namespace
from tools.certificates import CertificateAuthority, KeyPairFiles
from tools.chart import BIN, CHART, NAMESPACE, helm, render
from tools.control_plane import ControlPlane

SETTINGS: Final = (*only_providers(*PROVIDERS), "endpoint.gatewaySource.enabled=true")
DNSSEC: Final = "providers.hosted.dnssec.enabled=true"
WITH_UPDATE_GATEWAY: Final = (*SETTINGS, "updateGateway.enabled=true")
WEBHOOK: Final = "dns-api-webhook"
WEBHOOK_SERVICE: Final = "dns-api-webhook-service"
SERVER_SERVICE: Final = "dns-api-server"
ADMISSION: Final = "ValidatingWebhookConfiguration"
INJECTED: Final = "cert-manager.io/inject-ca-from"
FOREIGN: Final = ("cert-manager.io/", "monitoring.coreos.com/")


class Installation:
    """The chart with all providers and sources on one control plane."""

    def __init__(self, plane: ControlPlane, settings: Iterable[str] = SETTINGS) -> None:
        self.plane = plane
        self.manifests = render(*settings)
        self.kubectl = Command(BIN / "kubectl", plane.folder)
        self.authority = CertificateAuthority()
        self.certificates = KeyPairFiles(plane.folder / "webhook")
        self.certificates.directory.mkdir()
        names = find_object(self.manifests, "Certificate", WEBHOOK)["spec"]["dnsNames"]
        self.authority.write(self.certificates, 2, *names)

    def install(self) -> None:
        """Apply the CRDs and all chart objects except the webhook configuration. Idempotent."""
        self.kubectl.ok("apply", "--server-side", "-f", str(CHART / "crds"))
        self._apply(gateway_definitions())
        self.kubectl.ok("wait", "--for=condition=Established", "crd", "--all", "--timeout=25s")
        self._apply([new_namespace(NAMESPACE)])
        self._apply(each for each in self.manifests if each["kind"] != ADMISSION)

    def apply_rbac(self) -> None:
        """Apply only the ServiceAccounts, roles and bindings."""
        self._apply([new_namespace(NAMESPACE)])
        self._apply(each for each in self.manifests if each["kind"] == "ServiceAccount" or is_rbac(each))

    def enable_admission(self) -> None:
        """Apply the chart's webhook configuration."""
        self._apply(each for each in self.manifests if each["kind"] == ADMISSION)

    def permissions(self, account: str) -> frozenset[Permission]:
        return granted_permissions(self.manifests, account)

    def publish_webhook_endpoints(self, *ports: int) -> None:
        """Point the webhook Service at these local ports. Without ports, remove all its endpoints."""
        if not ports:
            self.kubectl.ok("delete", "endpointslices", "-n", NAMESPACE, "-l", _selector(WEBHOOK_SERVICE))
        for number, port in enumerate(ports):
            slice_ = endpoint_slice(
                WEBHOOK_SERVICE, f"{WEBHOOK_SERVICE}-{number}", {"webhook": port}, f"manager-{number}"
            )
            self._apply([slice_])

    def manager_args(self, name: str, webhook_port: int | None, *, api_port: int | None = None) -> list[str]:
        """Return the manager's rendered arguments with local paths and addresses.

        `api_port` overrides the API server port. Webhooks are disabled if `webhook_port` is None.
        """
        overrides = {
            "--drain-delay": "0",
            "--webhook-cert-dir": None if webhook_port is None else str(self.certificates.directory),
            "--webhook-listen": None if webhook_port is None else f"{host_address()}:{webhook_port}",
            "--metrics-listen": None,
        }
        return self._args("manager", name, overrides, api_port)

    def server_args(self, name: str, dns_port: int, http_port: int, cache: Path) -> list[str]:
        """Return the name server's rendered arguments with local paths and addresses."""
        overrides = {
            "--name": name,
            "--listen": f"127.0.0.1:{dns_port}",
            "--http": f"127.0.0.1:{http_port}",
            "--cache-dir": str(cache),
            "--drain-delay": "0",
        }
        return self._args("server", name, overrides, None)

    def update_gateway_args(self, dns_port: int, http_port: int) -> list[str]:
        overrides = {"--listen": f":{dns_port}", "--metrics-listen": f"127.0.0.1:{http_port}"}
        overrides["--advertise"] = "127.0.0.1"
        return self._args("update-gateway", "update-gateway", overrides, None)

    def _args(self, component: str, name: str, overrides: Mapping[str, str | None], api_port: int | None) -> list[str]:
        args = []
        for each in container(self.manifests, component)["args"]:
            option = each.partition("=")[0]
            if option not in overrides:
                args.append(each)
            elif (value := overrides[option]) is not None:
                args.append(f"{option}={value}")
        kubeconfig = self.plane.folder / f"{name}.kubeconfig"
        token = self.plane.account_token(NAMESPACE, f"dns-api-{component}")
        self.plane.write_kubeconfig(kubeconfig, token, api_port)
        return [*args, f"--kubeconfig={kubeconfig}"]

    def _apply(self, manifests: Iterable[Mapping[str, Any]]) -> None:
        kept = [self._inject_ca(dict(each)) for each in manifests if not each["apiVersion"].startswith(FOREIGN)]
        applied = ("apply", "--server-side", "--force-conflicts", "-f", "-")
        self.kubectl.ok(*applied, stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": kept}))

    def _inject_ca(self, manifest: Manifest) -> Manifest:
        """Set `caBundle` as cert-manager's CA injector would."""
        if INJECTED not in manifest["metadata"].get("annotations", {}):
            return manifest
        bundle = base64.b64encode(self.authority.pem).decode()
        copy: Manifest = json.loads(json.dumps(manifest))
        if copy["kind"] == ADMISSION:
            for each in copy["webhooks"]:
                each["clientConfig"]["caBundle"] = bundle
        else:
            copy["spec"]["caBundle"] = bundle
        return copy


class ValuesInstallation(Installation):
    """The chart with files of values, as a user installs it."""

    def install_values(self, *files: Path) -> None:
        rendered = helm("template", "dns-api", str(CHART), "-n", NAMESPACE, *(f"--values={each}" for each in files))
        assert rendered.returncode == 0, rendered.stderr
        self.manifests = [each for each in yaml.safe_load_all(rendered.stdout) if each]
        self.kubectl.ok("apply", "--server-side", "-f", str(CHART / "crds"))
        self.kubectl.ok("wait", "--for=condition=Established", "crd", "--all", "--timeout=60s")
        self.apply_rbac()
        self._apply(self.manifests)


def gateway_opt_in(namespace: str) -> list[Manifest]:
    """Return the chart's Role and RoleBinding that let the update gateway serve all keys of a namespace."""
    # The chart's admission policy refuses any object that was rendered without the running name servers.
    manifests = render(*WITH_UPDATE_GATEWAY, f"updateGateway.namespaces.{namespace}={{*}}")
    return [each for each in manifests if each["metadata"].get("namespace") == namespace]


def is_rbac(manifest: Mapping[str, Any]) -> bool:
    return str(manifest["apiVersion"]).startswith("rbac.authorization.k8s.io/")


def endpoint_slice(service: str, name: str, ports: Mapping[str, int], pod: str, protocol: str = "TCP") -> Manifest:
    """Return an EndpointSlice with one ready pod."""
    reference = {"kind": "Pod", "namespace": NAMESPACE, "name": pod}
    return {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {"namespace": NAMESPACE, "name": name, "labels": {"kubernetes.io/service-name": service}},
        "addressType": "IPv4",
        "endpoints": [{"addresses": [host_address()], "conditions": {"ready": True}, "targetRef": reference}],
        "ports": [{"name": key, "port": port, "protocol": protocol} for key, port in ports.items()],
    }


def host_address() -> str:
    """Return the non-loopback address of the network namespace that tools/with-netns created."""
    return os.environ["DNS_API_HOST_ADDRESS"]


def _selector(service: str) -> str:
    return f"kubernetes.io/service-name={service}"
