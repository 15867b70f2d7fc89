"""Install dns-api from its chart, or external-dns, on a control plane. Each pod runs as a process."""

import base64
import json
import os
import signal
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

import yaml

from bench import external_dns
from bench.cluster_process import BIN_DIR, START_TIMEOUT_S
from bench.standalone_process import COMMAND
from lib.kube.objects import Manifest
from tools.certificates import CertificateAuthority, KeyPairFiles
from tools.chart import NAMESPACE
from tools.control_plane import HOST, ControlPlane
from tools.polling import poll_until, responds
from tools.ports import free_port
from tools.process import ROOT, ManagedProcess

ACCOUNT: Final = "123456789012"
ACCESS_KEY, SECRET_KEY = "AKIABENCH", "bench"
OWNER_ID: Final = "prod"
MANAGER: Final = "dns-api-manager"
LEASE_S: Final = 120
"""Longer than the default, so that a busy machine cannot end the leader's term."""
_ACCESS_KINDS: Final = ("ServiceAccount", "ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding")
_ZONE_KINDS: Final = ("Provider", "EndpointProviderCapability", "Route53Identity", "ZoneClass", "Zone")
_POLICY_KINDS: Final = ("ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding")


@dataclass(frozen=True, slots=True)
class Pod:
    process: ManagedProcess
    ready_url: str

    def start(self) -> None:
        self.process.start()
        poll_until(self._is_ready, f"{self.process.log.stem} to become ready", START_TIMEOUT_S)

    def kill(self) -> None:
        self.process.stop(signal.SIGKILL)

    def _is_ready(self) -> bool:
        self.process.assert_running()
        return responds(self.ready_url)


@dataclass(frozen=True, slots=True)
class Release:
    """An installed program. Its pods are not running yet, and must start in order."""

    pods: Sequence[Pod]
    webhooks: int = 0
    certificates: int = 0
    has_record_sets: bool = False


@dataclass(frozen=True, slots=True)
class Site:
    """A cluster and an AWS account. `zone_ids` has the hosted zone of each domain."""

    plane: ControlPlane
    aws_url: str
    zone_ids: Mapping[str, str]

    def kubectl(self, *arguments: str, stdin: str = "") -> None:
        options = (f"--kubeconfig={self.plane.kubeconfig}", f"--cache-dir={self.plane.folder / 'kubectl'}")
        command = (str(BIN_DIR / "kubectl"), *options, *arguments)
        subprocess.run(command, input=stdin, text=True, stdout=subprocess.DEVNULL, check=True)

    def apply(self, manifests: Sequence[Manifest]) -> None:
        self.kubectl(
            "apply", "--server-side", "--validate=false", "--filename=-", stdin="\n".join(map(json.dumps, manifests))
        )

    def build_process(self, name: str, service_account: str, command: Sequence[str]) -> ManagedProcess:
        kubeconfig = self.plane.folder / f"{name}.kubeconfig"
        self.plane.write_kubeconfig(kubeconfig, self.plane.account_token(NAMESPACE, service_account))
        environment = {
            "POD_NAME": name,
            "POD_NAMESPACE": NAMESPACE,
            "LEASE_DURATION_SECONDS": str(LEASE_S),
            "AWS_ENDPOINT_URL": self.aws_url,
            "AWS_REGION": "us-east-1",
            "AWS_ACCESS_KEY_ID": ACCESS_KEY,
            "AWS_SECRET_ACCESS_KEY": SECRET_KEY,
            "AWS_CONFIG_FILE": os.devnull,
            "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
            "NO_PROXY": "*",
        }
        return ManagedProcess([*command, f"--kubeconfig={kubeconfig}"], self.plane.folder / f"{name}.log", environment)


def install_external_dns(site: Site) -> Release:
    """Install external-dns with its chart's sources and registry. It also reacts to events, as dns-api does."""
    name, metrics = "external-dns", f"{HOST}:{free_port()}"
    resources = "ingresses,services,endpointslices,pods,nodes"
    site.kubectl("create", "serviceaccount", name, f"--namespace={NAMESPACE}")
    site.kubectl("create", "clusterrole", name, "--verb=get,list,watch", f"--resource={resources}")
    site.kubectl("create", "clusterrolebinding", name, f"--clusterrole={name}", f"--serviceaccount={NAMESPACE}:{name}")
    command = (
        str(external_dns.binary_path()),
        "--source=ingress",
        "--source=service",
        "--events",
        "--provider=aws",
        "--policy=sync",
        f"--txt-owner-id={OWNER_ID}",
        f"--metrics-address={metrics}",
    )
    return Release([Pod(site.build_process(name, name, command), f"http://{metrics}/healthz")])


def install_chart(settings: Sequence[str], site: Site) -> Release:
    """Install what the chart renders for Route 53. Each of `settings` is passed to `--set`."""
    manifests = _render(settings, site)

    def select(*kinds: str) -> list[Manifest]:
        return [each for each in manifests if each["kind"] in kinds]

    site.apply(select("CustomResourceDefinition", *_ACCESS_KINDS))
    site.kubectl("wait", "--for=condition=Established", "--all", "crds")

    (deployment,) = select("Deployment")
    arguments = deployment["spec"]["template"]["spec"]["containers"][0]["args"]
    ports = [free_port() for _ in range(deployment["spec"]["replicas"])]
    pods = [_build_manager(site, arguments, port) for port in ports]
    configurations = select("ValidatingWebhookConfiguration")
    webhooks = [webhook for each in configurations for webhook in each["webhooks"]]
    # The first pod serves the webhooks and the last one leads, so that admission is ready for the first write.
    _route_webhooks(site, webhooks, ports[0])
    _assign_lease(site, _pod_name(ports[-1]))
    try:
        pods[0].start()  # The first start compiles bytecode, which an image already contains.
    finally:
        pods[0].kill()

    site.apply([*select(*_ZONE_KINDS), *select(*_POLICY_KINDS), *configurations])
    return Release(pods, len(webhooks), len(select("Certificate")), has_record_sets=True)


def _render(settings: Sequence[str], site: Site) -> list[Manifest]:
    chart = ROOT / "helm"
    zones = {
        "ownerID": OWNER_ID,
        "identity": {"accountID": ACCOUNT},
        "allowedRecordSets": [{"namespaces": {"from": "All"}}],
        "domains": [{"name": domain, "zoneID": zone_id} for domain, zone_id in site.zone_ids.items()],
    }
    command = [str(BIN_DIR / "helm"), "template", "dns-api", str(chart), f"--namespace={NAMESPACE}", "--include-crds"]
    command += [f"--values={chart / 'values-route53.yaml'}", "--values=-", *(f"--set={each}" for each in settings)]
    rendered = subprocess.check_output(command, input=json.dumps({"zones": [zones]}), text=True)
    return list(filter(None, yaml.load_all(rendered, yaml.CSafeLoader)))


def _pod_name(webhook_port: int) -> str:
    return f"manager-{webhook_port}"


def _build_manager(site: Site, arguments: Sequence[str], webhook_port: int) -> Pod:
    metrics = f"{HOST}:{free_port()}"
    overrides = {
        "--metrics-listen": metrics,
        "--webhook-listen": f"{HOST}:{webhook_port}",
        "--webhook-cert-dir": site.plane.folder / "webhook",
    }
    command = list(COMMAND)
    for argument in arguments:
        flag = argument.partition("=")[0]
        command.append(f"{flag}={overrides[flag]}" if flag in overrides else argument)
    return Pod(site.build_process(_pod_name(webhook_port), MANAGER, command), f"http://{metrics}/readyz")


def _route_webhooks(site: Site, webhooks: Sequence[Manifest], port: int) -> None:
    """Do the work of cert-manager and of the webhooks' Service."""
    authority, files = CertificateAuthority(), KeyPairFiles(site.plane.folder / "webhook")
    files.directory.mkdir()
    authority.write(files, 2, HOST)
    for webhook in webhooks:
        url = f"https://{HOST}:{port}{webhook['clientConfig']['service']['path']}"
        webhook["clientConfig"] = {"url": url, "caBundle": base64.b64encode(authority.pem).decode()}


def _assign_lease(site: Site, holder: str) -> None:
    lease = {"metadata": {"name": MANAGER}, "spec": {"holderIdentity": holder, "leaseDurationSeconds": LEASE_S}}
    site.plane.request("POST", f"/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases", lease)
