"""The static name server in examples/bootstrap starts when the node cannot reach the API server."""

import base64
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Final

import pytest

from lib.kube.objects import Manifest
from tests.cluster.site import HostedDomain, Site, wait_until
from tests.pods.cluster import Cluster, on_node, setting
from tools.chart import NAMESPACE, ROOT

EXAMPLE: Final = ROOT / "examples" / "bootstrap"
DIRECTORY: Final = "/var/lib/dns-api-bootstrap"
PORT: Final = 54
"""A privileged port, like 53, which the chart's Service uses on the node's only address."""


def write_on_node(path: str, text: str) -> None:
    on_node(f"umask 077; mkdir -p $(dirname {path}); cat >{path}", text)


@pytest.fixture
def static_server(cluster: Cluster, site: Site) -> Iterator[Site]:
    """Follow "Start a cluster whose nodes need this DNS" in docs/guides/cluster-dns.md."""
    cluster.kubectl.ok("apply", "-f", str(EXAMPLE / "account.yaml"))
    secret = f"/api/v1/namespaces/{NAMESPACE}/secrets/dns-api-bootstrap"
    wait_until(lambda: site.api.get(secret).get("data"), "the token")
    for name in ("token", "ca.crt"):
        write_on_node(f"{DIRECTORY}/credentials/{name}", base64.b64decode(site.api.get(secret)["data"][name]).decode())
    kubeconfig = (EXAMPLE / "kubeconfig").read_text().replace("192.0.2.10:6443", "{}:{}".format(*cluster.api_endpoint))
    write_on_node(f"{DIRECTORY}/credentials/kubeconfig", kubeconfig)
    pod = (
        (EXAMPLE / "pod.yaml").read_text().replace("REGISTRY/", "").replace("192.0.2.53:53", f"{site.dns_host}:{PORT}")
    )
    manifest = f"{setting('STATIC_PODS')}/dns-api-bootstrap.yaml"
    write_on_node(manifest, pod)
    yield replace(site, dns_port=PORT)
    on_node(f"rm {manifest}")


@contextmanager
def api_unreachable(cluster: Cluster) -> Iterator[None]:
    rule = f"INPUT --protocol tcp --dport {cluster.api_endpoint[1]} --jump REJECT --reject-with tcp-reset"
    on_node(f"iptables --insert {rule}")
    try:
        yield
    finally:
        on_node(f"iptables --delete {rule}")
        cluster.api.pool.clear()


def reboot(pods: list[Manifest]) -> None:
    """Do to the kubelet and these pods what a power cut would."""
    containers = [pod["status"]["containerStatuses"][0]["containerID"].removeprefix("containerd://") for pod in pods]
    on_node(setting("RESTART_KUBELET"))
    for each in containers:
        on_node(f"ctr -n k8s.io tasks kill --signal KILL {each}")
    wait_until(lambda: set(containers).isdisjoint(on_node("ctr -n k8s.io tasks list -q").split()), "the pods to stop")


def test_static_server_starts_without_the_api_server(
    cluster: Cluster, site: Site, static_server: Site, domain: HostedDomain
) -> None:
    name = f"www.{domain.name}"
    static_server.wait_for_answer(name, ["192.0.2.1"])
    wait_until(lambda: domain.name in on_node(f"cat {DIRECTORY}/cache/*.zone || true"), "the zone to be cached")
    running = (
        "/api/v1/pods?labelSelector=app.kubernetes.io/name%3Ddns-api-bootstrap&fieldSelector=status.phase%3DRunning"
    )
    wait_until(lambda: site.api.get(running)["items"], "the kubelet to report the static pod")
    pods = [*site.api.get(running)["items"], *cluster.pods("server")]

    with api_unreachable(cluster):
        reboot(pods)
        static_server.wait_for_answer(name, ["192.0.2.1"])
        assert "no answer" in site.query(name, tcp=True), "the chart's pods cannot start without the API server"

    site.wait_for_answer(name, ["192.0.2.1"])
    cluster.wait_until_available()
    site.publish(domain.record("after-boot", "A", "192.0.2.4"))
    static_server.wait_for_answer(f"after-boot.{domain.name}", ["192.0.2.4"])
