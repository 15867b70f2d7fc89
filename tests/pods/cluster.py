"""The cluster that `python -m tests.pods` provides, and the Helm release in it."""

import hashlib
import json
import os
import shlex
import subprocess
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final

from lib.kube.objects import Manifest
from tests.cluster.site import Api, ApiError, Site, condition, new_object, object_path, wait_until
from tests.dns_api.standalone.kubectl.command import Command
from tests.helm.confirmation import run_confirmed
from tests.product.claim import zone_class
from tools.chart import BIN, CHART, NAMESPACE

COMPONENTS: Final = ("manager", "server", "update-gateway")
PODS: Final = f"/api/v1/namespaces/{NAMESPACE}/pods"
DEPLOYMENTS: Final = f"/apis/apps/v1/namespaces/{NAMESPACE}/deployments"
POD_SECURITY: Final = "pod-security.kubernetes.io/enforce"
VALUES_OF: Final = {"manager": "manager", "server": "providers.hosted.server", "update-gateway": "updateGateway"}
FEATURES: Final = (
    "providers.hosted.enabled=true",
    "providers.hosted.dnssec.enabled=true",
    "updateGateway.enabled=true",
    "updateGateway.namespaces.default={*}",
    "healthChecks.networks={10.0.0.0/8,172.16.0.0/12}",
    "people.aggregateClusterRoles=true",
)

PREVIEWS: Final = [f"pr-{number}" for number in range(20)]


def setting(name: str) -> str:
    """Return a setting from `tests.pods.__main__`."""
    return os.environ[f"DNS_API_PODS_{name}"]


def annotate_pods(key: str, value: str) -> list[str]:
    """Return the Helm values that annotate, and therefore replace, every pod."""
    return [f"{prefix}.podAnnotations.{key}={value}" for prefix in VALUES_OF.values()]


def on_node(script: str, stdin: str = "") -> str:
    """Run a shell script as root on the node."""
    command = [*shlex.split(setting("NODE_SHELL")), "-ec", script]
    return subprocess.run(command, input=stdin, stdout=subprocess.PIPE, text=True, check=True).stdout


@contextmanager
def dropping(*rules: str) -> Iterator[None]:
    """Drop packets on the first node. A rule is a chain of the mangle table, followed by iptables matches."""
    with ExitStack() as stack:
        for rule in rules:
            on_node(f"iptables --table mangle --insert {rule} --jump DROP")
            stack.callback(on_node, f"iptables --table mangle --delete {rule} --jump DROP")
        yield


def memory_limit_bytes(pod: Manifest) -> int:
    limit: str = pod["spec"]["containers"][0]["resources"]["limits"]["memory"]
    return int(limit[:-2]) * {"Mi": 2**20, "Gi": 2**30}[limit[-2:]]


def is_ready(pod: Manifest) -> bool:
    return condition(pod, "Ready").get("status") == "True"


def namespace(name: str) -> Manifest:
    return new_object("v1", "Namespace", None, name)


@dataclass(frozen=True, slots=True)
class Cluster:
    """A cluster that starts with one node. `site` reaches the name servers' Service on port 53 of the node's address."""

    kubectl: Command
    helm: Command
    site: Site

    @classmethod
    def connect(cls) -> Cluster:
        home = Path(setting("HOME"))
        api = Api.as_administrator(Command(BIN / "kubectl", home))
        (node,) = api.get("/api/v1/nodes")["items"]
        address = next(each["address"] for each in node["status"]["addresses"] if each["type"] == "InternalIP")
        kubectl, helm = (Command(BIN / name, home, NAMESPACE) for name in ("kubectl", "helm"))
        return cls(kubectl, helm, Site(api, address, 53))

    @property
    def cli(self) -> Command:
        return Command(BIN / "dns-api", self.kubectl.home)

    @property
    def api(self) -> Api:
        return self.site.api

    @property
    def api_endpoint(self) -> tuple[str, int]:
        found = self.api.get("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes")
        return found["endpoints"][0]["addresses"][0], found["ports"][0]["port"]

    def site_of(self, pod: Manifest) -> Site:
        """Return a site that queries one name server, whether or not its Service lists it."""
        port = pod["spec"]["containers"][0]["ports"][0]["containerPort"]
        return replace(self.site, dns_host=pod["status"]["podIP"], dns_port=port)

    def enforce_pod_security(self, level: str) -> None:
        labeled = namespace(NAMESPACE)
        labeled["metadata"]["labels"] = {POD_SECURITY: level}
        self.api.apply(labeled)

    def deploy(self, *values: str) -> None:
        """Install or upgrade the release as docs/guides/upgrade.md says, and wait for its pods."""
        images = hashlib.sha256(setting("IMAGES").encode()).hexdigest()
        address = f"providers.hosted.server.service.externalIPs={{{self.site.dns_host}}}"
        resolvers = f"healthChecks.resolvers={{{self.site.dns_host}}}"
        # The annotation replaces the pods of a kept cluster when an image has changed.
        settings = (*FEATURES, address, resolvers, *annotate_pods("images", f"sha256-{images}"), *values)
        if self.api.exists(f"{DEPLOYMENTS}/dns-api-manager"):
            self.kubectl.ok("apply", "--server-side", "--force-conflicts", "-f", str(CHART / "crds"))
        flags = [f"--set={each}" for each in settings]
        # Some tests move the name servers between the Service's address and a host port.
        run_confirmed(self.kubectl, lambda: self.helm.run("upgrade", "--install", "dns-api", str(CHART), *flags))
        self.wait_until_available()

    def reset(self, *namespaces: str) -> None:
        """Remove the release, the CRDs and those of the namespaces that an earlier test has left."""
        self.helm.ok("uninstall", "dns-api", "--ignore-not-found")
        self.cli.ok("uninstall")
        self.delete_definitions()
        self.delete_namespaces(*(each for each in namespaces if self.api.exists(object_path(namespace(each)))))

    def delete_definitions(self) -> None:
        result = self.kubectl.run("delete", "--ignore-not-found", "-f", str(CHART / "crds"))
        assert result.code == 0, result.stderr

    def add_ingress(self, team: str, name: str, hosts: list[str], address: str) -> None:
        spec = {"rules": [{"host": each} for each in hosts]}
        ingress = new_object("networking.k8s.io/v1", "Ingress", team, name, spec=spec)
        self.api.create(ingress)
        # No Ingress controller runs here.
        status = {"loadBalancer": {"ingress": [{"ip": address}]}}
        self.api.patch(f"{object_path(ingress)}/status", {"status": status})

    def delete_namespaces(self, *names: str) -> None:
        api = self.api
        for name in names:
            api.delete(namespace(name))
        wait_until(
            lambda: not any(api.exists(object_path(namespace(each))) for each in names), f"{names} to be deleted", 180
        )

    def wait_until_available(self, components: Iterable[str] = COMPONENTS) -> None:
        self.wait_for_rollout(*components)
        wait_until(self._admits_objects, "the API server to reach the webhook")

    def _admits_objects(self) -> bool:
        probe = zone_class("probe")
        try:
            self.api.send("POST", f"/apis/{probe['apiVersion']}/namespaces/default/zoneclasses?dryRun=All", probe)
        except ApiError:
            return False
        return True

    def pods(self, component: str = "") -> list[Manifest]:
        """Return the pods of one component or of the whole release, including those that are terminating."""
        selector = f"component%3D{component}" if component else "name%3Ddns-api"
        return list(self.api.get(f"{PODS}?labelSelector=app.kubernetes.io/{selector}")["items"])

    def scale(self, component: str, replicas: int) -> None:
        # Use Helm's name, so that its next server-side apply finds no conflict.
        self.api.patch(f"{DEPLOYMENTS}/dns-api-{component}?fieldManager=helm", {"spec": {"replicas": replicas}})
        self.wait_for_rollout(component)

    def start_rollout(self, component: str) -> None:
        self.kubectl.ok("rollout", "restart", f"deployment/dns-api-{component}")

    def wait_for_rollout(self, *components: str) -> None:
        """Wait until all pods of the components are current and ready, and the old ones are gone."""
        try:
            wait_until(lambda: all(map(self._is_rolled_out, components)), f"the rollout of {', '.join(components)}")
        except AssertionError as error:
            events = self.kubectl.run("get", "pods,events").stdout
            raise AssertionError(f"{error}\n{events}") from None

    def _is_rolled_out(self, component: str) -> bool:
        deployment = self.api.get(f"{DEPLOYMENTS}/dns-api-{component}")
        wanted, status = deployment["spec"]["replicas"], deployment["status"]
        is_observed = status.get("observedGeneration") == deployment["metadata"]["generation"]
        if not is_observed or status.get("updatedReplicas", 0) != wanted:
            return False
        pods = self.pods(component)
        return len(pods) == wanted and all(is_ready(pod) and "deletionTimestamp" not in pod["metadata"] for pod in pods)

    def exec(self, pod: Manifest, *command: str) -> str:
        return self.kubectl.ok("exec", pod["metadata"]["name"], "--", *command)

    def http_get(self, pod: Manifest, path: str) -> str:
        """Send a request to a pod's metrics port, whether or not the pod is ready."""
        response = self.api.send("GET", f"{PODS}/{pod['metadata']['name']}:8080/proxy{path}")
        return response.decode()

    def container_failures(self) -> set[tuple[str, int, str]]:
        """Return the name, restart count and last exit of each pod whose container has restarted."""
        statuses: list[tuple[str, Any]] = [
            (pod["metadata"]["name"], status)
            for pod in self.pods()
            for status in pod["status"].get("containerStatuses", ())
        ]
        return {
            (name, status["restartCount"], json.dumps(status["lastState"]))
            for name, status in statuses
            if status["restartCount"]
        }
