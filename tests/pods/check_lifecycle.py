"""What a platform team does with dns-api, from the documented installation to its removal.

The hosted zone is resolved through CoreDNS. The other zone is on BIND, which stands for a provider that outlives the cluster.
"""

import os
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import pytest

from tests.cluster.site import new_object, object_path, wait_until
from tests.controllers.providers.rfc2136.servers import ALGORITHM, KEY_NAME, SECRET, Bind
from tests.pods.cluster import PREVIEWS, Cluster, namespace, on_node
from tests.support.name_servers import HOST
from tools import node
from tools.chart import CHART, NAMESPACE
from tools.process import ManagedProcess

pytestmark = pytest.mark.skipif(
    not os.environ.get("DNS_API_PODS_CAN_ADD_NODE"), reason="CoreDNS and BIND must run on the node"
)

HOSTED, OUTSIDE = "apps.example.com", "example.org"
PLATFORM, SHOP = "dns", "shop"
COREDNS_ADDRESS: Final = "10.255.255.54"
SERVICE_ADDRESS: Final = "10.0.0.53"
OLD_ADDRESS, NEW_ADDRESS = "192.0.2.20", "192.0.2.220"

COREFILE: Final = f"""
.:53 {{
    bind {COREDNS_ADDRESS}
    forward . {node.CLUSTER_DNS_ADDRESS}
}}
{HOSTED}:53 {{
    bind {COREDNS_ADDRESS}
    errors
    cache 30
    forward . {SERVICE_ADDRESS}
}}
"""
PLATFORM_MANIFESTS: Final = """
apiVersion: dns.appthrust.io/v1alpha1
kind: ZoneClass
metadata: {name: hosted}
spec:
  provider: {name: hosted.dns.appthrust.io, version: v1alpha1}
  controllerName: hosted.dns.appthrust.io/controller
  deletionProtection: true
  parameters:
    nameServers: [{name: ns1.%(hosted)s, addresses: [%(node)s]}]
---
apiVersion: dns.appthrust.io/v1alpha1
kind: Zone
metadata: {name: hosted}
spec:
  domainName: %(hosted)s
  provider: {name: hosted.dns.appthrust.io, version: v1alpha1}
  zoneClassRef: {name: hosted}
  allowedRecordSets: [{namespaces: {from: All}}]
---
apiVersion: v1
kind: Secret
metadata: {name: bind-tsig}
stringData: {secret: %(secret)s}
---
apiVersion: rfc2136.dns.appthrust.io/v1alpha1
kind: RFC2136Identity
metadata: {name: bind}
spec:
  server: %(bind)s
  tsig: {keyName: %(key)s, algorithm: %(algorithm)s, secretRef: {name: bind-tsig, key: secret}}
---
apiVersion: dns.appthrust.io/v1alpha1
kind: ZoneClass
metadata: {name: bind}
spec:
  provider: {name: rfc2136.dns.appthrust.io, version: v1alpha1}
  controllerName: rfc2136.dns.appthrust.io/controller
  identityRef: {name: bind}
  deletionProtection: true
  parameters:
    nameServers: ["%(bind)s"]
    ownership: {mode: Snapshot, ownerID: prod}
---
apiVersion: dns.appthrust.io/v1alpha1
kind: Zone
metadata: {name: bind}
spec:
  domainName: %(outside)s
  provider: {name: rfc2136.dns.appthrust.io, version: v1alpha1}
  zoneClassRef: {name: bind}
  allowedRecordSets: [{namespaces: {from: All}}]
"""


class NodeBind(Bind):
    """BIND that pods can reach."""

    def _configuration(self) -> str:
        return super()._configuration().replace(f"{{ {HOST}; }}", f"{{ {HOST}; {node.ADDRESS}; }}")


@dataclass(frozen=True, slots=True)
class Platform:
    cluster: Cluster
    bind: Bind

    def install(self) -> None:
        """Install the chart as the guides to Kubernetes and cluster DNS say, and apply the platform's manifests."""
        cluster = self.cluster
        cluster.enforce_pod_security("restricted")
        features = ("providers.hosted.enabled", "providers.rfc2136.enabled", "endpoint.ingressSource.enabled")
        values = [f"--values={CHART / 'values-recommended.yaml'}", *(f"--set={each}=true" for each in features)]
        server = (
            f"service.clusterIP={SERVICE_ADDRESS}",
            f"service.externalIPs={{{node.ADDRESS}}}",
        )
        values += (f"--set=providers.hosted.server.{each}" for each in server)
        result = cluster.helm.run("install", "dns-api", str(CHART), *values)
        assert result.code == 0, result.stderr
        cluster.wait_until_available(("manager", "server"))

        names = {"hosted": HOSTED, "outside": OUTSIDE, "node": node.ADDRESS, "bind": f"{node.ADDRESS}:{self.bind.port}"}
        manifests = PLATFORM_MANIFESTS % (names | {"key": KEY_NAME, "algorithm": ALGORITHM, "secret": SECRET})
        cluster.api.create(namespace(PLATFORM))
        cluster.kubectl.with_namespace(PLATFORM).ok("apply", "-f", "-", stdin=manifests)
        self.wait_for_zones()

    def wait_for_zones(self) -> None:
        result = self.cluster.cli.run(
            "wait", "zones", "-n", PLATFORM, "--timeout=80s"
        )  # It reports progress on stderr.
        assert result.code == 0, result

    def uninstall(self) -> None:
        """Follow docs/guides/uninstall.md, up to the deletion of the CRDs."""
        self.cluster.helm.ok("uninstall", "dns-api")
        self.cluster.cli.ok("uninstall")

    def deploy(self, name: str, address: str) -> None:
        """Create a namespace with an application that has its name in both zones."""
        self.cluster.api.create(namespace(name))
        self.cluster.add_ingress(name, "web", [f"{name}.{HOSTED}", f"{name}.{OUTSIDE}"], address)

    def outside_addresses(self) -> dict[str, str]:
        """Return the addresses on BIND, by first label."""
        return {name.partition(".")[0]: text for name, kind, _, text in self.bind.records(OUTSIDE) if kind == "A"}

    def hosted_addresses(self, labels: list[str]) -> dict[str, str]:
        answers = {each: self.cluster.site.query(f"{each}.{HOSTED}") for each in labels}
        return {label: answer[0] for label, answer in answers.items() if answer != "NXDOMAIN"}

    def wait_until_published(self, addresses: dict[str, str]) -> None:
        """Wait until both zones have exactly these applications."""
        wait_until(lambda: self.outside_addresses() == addresses, f"BIND to have {addresses}", 180)
        wait_until(lambda: self.hosted_addresses([SHOP, *PREVIEWS]) == addresses, f"{HOSTED} to have {addresses}")

    def resolve_in_pod(self, name: str) -> str:
        """Return the address that the C library finds, with the search list and ndots that the kubelet would set."""
        server = self.cluster.pods("server")[0]["spec"]["containers"][0]
        searches = [f"{SHOP}.svc.cluster.local", "svc.cluster.local", "cluster.local"]
        spec = {
            "restartPolicy": "Never",
            "containers": [{"name": "client", "image": server["image"], "command": ["getent", "hosts", name]}],
            "dnsPolicy": "None",
            "dnsConfig": {
                "nameservers": [COREDNS_ADDRESS],
                "searches": searches,
                "options": [{"name": "ndots", "value": "5"}],
            },
        }
        api, pod = self.cluster.api, new_object("v1", "Pod", SHOP, "client", spec=spec)
        wait_until(lambda: api.exists(f"/api/v1/namespaces/{SHOP}/serviceaccounts/default"), "a ServiceAccount")
        api.create(pod)
        wait_until(lambda: api.get(object_path(pod))["status"]["phase"] in ("Succeeded", "Failed"), "getent to exit")
        return api.send("GET", f"{object_path(pod)}/log").decode().partition(" ")[0]


@pytest.fixture
def platform(tmp_path: Path) -> Iterator[Platform]:
    """A cluster without dns-api, beside CoreDNS and BIND."""
    cluster = Cluster.connect()
    with ExitStack() as stack:
        stack.enter_context(cluster.api.pool)
        bind = NodeBind(tmp_path / "bind")
        stack.callback(bind.stop)
        bind.add_zone(OUTSIDE)

        on_node(f"ip address replace {COREDNS_ADDRESS} dev lo")
        (tmp_path / "Corefile").write_text(COREFILE)
        coredns = ManagedProcess([node.COREDNS, "-conf", tmp_path / "Corefile"], tmp_path / "coredns.log")
        coredns.start()
        stack.callback(coredns.stop)

        made = Platform(cluster, bind)
        cluster.reset(PLATFORM, SHOP, *PREVIEWS)
        yield made


def test_from_installation_to_removal(platform: Platform) -> None:
    platform.install()
    application_resolves_in_a_pod(platform)
    previews_come_and_go(platform)
    developer_sees_why_a_name_is_refused(platform)
    outage_spares_unrelated_namespaces(platform)
    rebuilt_cluster_updates_its_names(platform)
    records_outlive_the_installation(platform)


def application_resolves_in_a_pod(platform: Platform) -> None:
    platform.deploy(SHOP, OLD_ADDRESS)
    platform.wait_until_published({SHOP: OLD_ADDRESS})
    assert platform.resolve_in_pod(f"{SHOP}.{HOSTED}") == OLD_ADDRESS


def previews_come_and_go(platform: Platform) -> None:
    previews = {name: f"192.0.2.{100 + number}" for number, name in enumerate(PREVIEWS)}
    for name, address in previews.items():
        platform.deploy(name, address)
    platform.wait_until_published({SHOP: OLD_ADDRESS, **previews})

    platform.cluster.delete_namespaces(*PREVIEWS)
    assert platform.outside_addresses() == {SHOP: OLD_ADDRESS}
    assert platform.hosted_addresses([SHOP, *PREVIEWS]) == {SHOP: OLD_ADDRESS}
    platform.wait_for_zones()


def developer_sees_why_a_name_is_refused(platform: Platform) -> None:
    kubectl = platform.cluster.kubectl.with_namespace(SHOP)
    kubectl.ok("create", "rolebinding", "developer", "--clusterrole=edit", "--user=developer")
    platform.cluster.add_ingress(SHOP, "apex", [HOSTED], OLD_ADDRESS)

    def warnings() -> list[str]:
        described = kubectl.run("describe", "ingress", "apex", "--as=developer").stdout
        return [line for line in described.partition("Events:")[2].splitlines() if "Warning" in line]

    wait_until(lambda: any(HOSTED in each and "not allowed" in each for each in warnings()), "the refusal")


def outage_spares_unrelated_namespaces(platform: Platform) -> None:
    platform.cluster.scale("manager", 0)
    platform.cluster.api.create(namespace("unrelated"))
    platform.cluster.delete_namespaces("unrelated")
    assert "still exists" in platform.cluster.cli.fails("uninstall")


def rebuilt_cluster_updates_its_names(platform: Platform) -> None:
    """Nothing of the first installation survives, and its managers get no chance to clean up."""
    platform.uninstall()
    platform.cluster.delete_definitions()
    platform.cluster.delete_namespaces(SHOP, PLATFORM, NAMESPACE)
    assert platform.outside_addresses() == {SHOP: OLD_ADDRESS}

    platform.install()
    platform.deploy(SHOP, NEW_ADDRESS)
    platform.wait_until_published({SHOP: NEW_ADDRESS})
    assert platform.resolve_in_pod(f"{SHOP}.{HOSTED}") == NEW_ADDRESS


def records_outlive_the_installation(platform: Platform) -> None:
    """One namespace is already stuck when the finalizers are removed."""
    api = platform.cluster.api
    records = platform.bind.records(OUTSIDE)
    platform.cluster.helm.ok("uninstall", "dns-api")
    wait_until(lambda: not platform.cluster.pods("manager"), "the managers to stop")
    api.delete(namespace(SHOP))
    wait_until(lambda: "dns.appthrust.io/core" in str(api.get(object_path(namespace(SHOP)))), "a finalizer to block")

    platform.cluster.cli.ok("uninstall")
    wait_until(lambda: not api.exists(object_path(namespace(SHOP))), f"{SHOP} to be deleted", 180)
    platform.cluster.delete_namespaces(PLATFORM, NAMESPACE)
    platform.cluster.delete_definitions()
    assert platform.outside_addresses() == {SHOP: NEW_ADDRESS}
    assert platform.bind.records(OUTSIDE) == records
