"""Pods that keep running but lose a part of their network."""

import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Final

import pytest

from lib.kube.objects import Manifest
from tests.cluster.site import HostedDomain, Site, condition, object_path, wait_until
from tests.pods.cluster import Cluster, dropping, is_ready
from tests.pods.load import errors, repeated
from tests.pods.updates import create_update_key, nsupdate
from tools.chart import NAMESPACE

pytestmark = pytest.mark.usefixtures("no_restarts")

UNREADY_WITHIN_S: Final = 90.0
"""The documented 60 seconds, and time for a slow machine."""
KUBELET_PORT: Final = 10250


def without_api_server(cluster: Cluster, *pods: Manifest) -> AbstractContextManager[None]:
    addresses, port = ",".join(pod["status"]["podIP"] for pod in pods), cluster.api_endpoint[1]
    return dropping(f"INPUT -s {addresses} -p tcp --dport {port}", f"OUTPUT -d {addresses} -p tcp --sport {port}")


def ready_endpoints(cluster: Cluster) -> set[str]:
    selector = "labelSelector=kubernetes.io/service-name%3Ddns-api-server"
    slices = cluster.api.get(f"/apis/discovery.k8s.io/v1/namespaces/{NAMESPACE}/endpointslices?{selector}")["items"]
    return {each["addresses"][0] for found in slices for each in found["endpoints"] if each["conditions"]["ready"]}


def assert_stays(predicate: Callable[[], bool], what: str, duration_s: float) -> None:
    deadline = time.monotonic() + duration_s
    while time.monotonic() < deadline:
        assert predicate(), what
        time.sleep(0.5)


def test_name_server_without_the_api_server_holds_up_no_update(
    cluster: Cluster, site: Site, domain: HostedDomain
) -> None:
    key, name = create_update_key(site, domain), f"cut-off.{domain.name}"
    isolated, other = cluster.pods("server")
    with without_api_server(cluster, isolated):
        started_s = time.monotonic()
        assert nsupdate(site, key, f"add {name} 60 A 192.0.2.5") == ""
        print(f"the update took {time.monotonic() - started_s:.0f} s")
        assert cluster.site_of(other).query(name) == ["192.0.2.5"]
        assert cluster.site_of(isolated).query(name) == "NXDOMAIN"
        assert isolated["metadata"]["name"] in site.api.wait_for(domain.zone, "Programmed", "False")["message"]

        remaining_s = started_s + UNREADY_WITHIN_S - time.monotonic()
        wait_until(lambda: ready_endpoints(cluster) == {other["status"]["podIP"]}, "the pod to leave", remaining_s)
        print(f"the pod left its Service after {time.monotonic() - started_s:.0f} s")
        wait_until(lambda: all(site.query(name) == ["192.0.2.5"] for _ in range(20)), "only current answers", 30)
        assert nsupdate(site, key, f"add second.{name} 60 A 192.0.2.6") == ""
    cluster.wait_for_rollout("server")
    cluster.site_of(isolated).wait_for_answer(f"second.{name}", ["192.0.2.6"])
    site.api.wait_for(domain.zone, "Programmed")


def test_all_name_servers_keep_serving_without_the_api_server(
    cluster: Cluster, site: Site, domain: HostedDomain
) -> None:
    def query(number: int) -> str:
        answer = site.query(f"www.{domain.name}", tcp=number % 2 == 1)
        return "" if answer == ["192.0.2.1"] else str(answer)

    with without_api_server(cluster, *cluster.pods("server")), repeated(query, 0.1) as queries:
        assert_stays(lambda: all(map(is_ready, cluster.pods("server"))), "a pod became unready", UNREADY_WITHIN_S)
    assert errors(queries) == []
    site.publish(domain.record("reconnected", "A", "192.0.2.7"))


def test_name_servers_load_changes_without_the_cluster_dns(cluster: Cluster, site: Site, domain: HostedDomain) -> None:
    """Each update makes a name server look up the gateway's Service, and none of these lookups gets an answer."""
    key = create_update_key(site, domain)
    addresses = ",".join(pod["status"]["podIP"] for pod in cluster.pods("server"))

    def update(_: int) -> str:
        return nsupdate(site, key, f"add unresolved.{domain.name} 60 A 192.0.2.8", timeout_s=40)

    with dropping(f"PREROUTING -s {addresses} -p udp --dport 53"), repeated(update, 0.1, clients=12) as updates:
        wait_until(lambda: errors(updates), "an update to fail")
        site.publish(domain.record("without-resolver", "A", "192.0.2.9"))
    wait_until(lambda: update(0) == "", "an update to succeed")


@pytest.mark.parametrize("lost", ["network", "resolver"])
def test_blind_manager_keeps_the_backup(cluster: Cluster, site: Site, domain: HostedDomain, lost: str) -> None:
    # Only the node has a kubelet, so the pod refuses the connection.
    dead, alive = cluster.pods("server")[0]["status"]["podIP"], site.dns_host
    if lost == "network":
        rdtype, backup, ports = "A", alive, [f"tcp --dport {KUBELET_PORT}"]
        record = domain.record(lost, rdtype, dead)
    else:
        site.publish(domain.record("dead", "A", dead), domain.record("alive", "A", alive))
        rdtype, backup, ports = "CNAME", f"alive.{domain.name}", ["udp --dport 53", "tcp --dport 53"]
        record = domain.record(lost, rdtype)
        del record["spec"]["rdata"]
        record["spec"]["cname"] = {"target": f"dead.{domain.name}"}
    managers = ",".join(pod["status"]["podIP"] for pod in cluster.pods("manager"))
    targets = f"{alive},{dead}" if lost == "network" else site.dns_host
    rules = [f"PREROUTING -s {managers} -d {targets} -p {each}" for each in ports]
    check = {"protocol": "TCP", "port": KUBELET_PORT, "intervalSeconds": 5}
    record["spec"]["options"] = {"routing": {"healthCheck": check, "backup": [backup]}}

    def serves_backup() -> bool:
        return site.query(f"{lost}.{domain.name}", rdtype) in ([backup], [f"{backup}."])

    def wait_for_health(reason: str) -> None:
        wait_until(lambda: condition(site.api.get(object_path(record)), "Healthy").get("reason") == reason, reason, 120)

    site.publish(record)
    wait_for_health("FailedOver")
    wait_until(lambda: all(serves_backup() for _ in range(20)), "the backup to be served")
    with repeated(lambda _: "" if serves_backup() else "the backup is not served", 0.2) as queries:
        with dropping(*rules):
            wait_for_health("HealthUnknown")
            assert_stays(serves_backup, "the backup is not served", 20)
        wait_for_health("FailedOver")
    assert errors(queries) == []
    site.api.delete(record)
