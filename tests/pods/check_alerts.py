"""Prometheus pages when the name servers stop answering, and stays silent during routine work.

check_node_loss.py covers drains.
"""

import json
import secrets
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest

from tests.cluster.site import HostedDomain, Site, wait_until
from tests.pods.cluster import Cluster, annotate_pods
from tests.pods.prometheus import Prometheus, run_prometheus

pytestmark = pytest.mark.usefixtures("no_restarts")

PAGE_WITHIN_S: Final = 180.0


@pytest.fixture
def prometheus(cluster: Cluster, domain: HostedDomain, tmp_path: Path) -> Iterator[Prometheus]:
    """A Prometheus that has seen the healthy release. The release is restored afterwards."""
    with run_prometheus(cluster, tmp_path) as started:
        started.wait_until_calm(cluster)
        try:
            yield started
        finally:
            cluster.deploy()
        wait_until(lambda: not started.firing(), "the alert to end")


def wait_for_page(prometheus: Prometheus, domain: HostedDomain, began_s: float) -> None:
    expected = {"alertname": "DnsApiZoneNotServed", "zone": f"{domain.namespace}/{domain.zone['metadata']['name']}"}
    wait_until(
        lambda: any(expected.items() <= each.items() for each in prometheus.firing()),
        "the critical alert",
        began_s + PAGE_WITHIN_S - time.monotonic(),
    )
    print(f"DnsApiZoneNotServed fired after {time.monotonic() - began_s:.0f} s")
    assert prometheus.fired() == {"DnsApiZoneNotServed"}


def test_installation_and_upgrade_are_silent(cluster: Cluster, site: Site, tmp_path: Path) -> None:
    cluster.helm.ok("uninstall", "dns-api")
    wait_until(lambda: not cluster.pods(), "the pods to stop")
    with run_prometheus(cluster, tmp_path) as prometheus:
        cluster.deploy()
        site.new_domain()
        prometheus.wait_until_calm(cluster)
        cluster.deploy(*annotate_pods("upgraded", f"run-{secrets.token_hex(3)}"))
        prometheus.wait_until_calm(cluster)
        assert prometheus.fired() == set()


def test_ready_servers_without_their_zones_page(
    cluster: Cluster, site: Site, domain: HostedDomain, prometheus: Prometheus
) -> None:
    began_s = time.monotonic()
    cluster.deploy(f"providers.hosted.server.watchNamespace={site.new_namespace('empty')}")
    assert site.query(f"www.{domain.name}") == "REFUSED"
    wait_for_page(prometheus, domain, began_s)


def test_servers_that_cannot_read_the_api_page(
    cluster: Cluster, site: Site, domain: HostedDomain, prometheus: Prometheus
) -> None:
    cluster.api.send("DELETE", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/dns-api-server")
    began_s = time.monotonic()
    cluster.kubectl.ok("delete", "pods", "--selector=app.kubernetes.io/component=server")
    assert "no answer" in site.query(f"www.{domain.name}")
    wait_for_page(prometheus, domain, began_s)

    findings = json.loads(cluster.cli.run("doctor", "--output=json").stdout)["findings"]
    (remedy,) = (each["remedy"] for each in findings if each["message"] == "no name server is ready")
    listing = cluster.cli.ok(*remedy.partition("dns-api ")[2].split())
    assert all(pod["metadata"]["name"] in listing for pod in cluster.pods("server"))
