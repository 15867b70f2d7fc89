"""The last changes to the release: a host port, and `helm uninstall`."""

import os
import sys
from typing import Final

import pytest

from tests.cluster.site import HostedDomain, Site, object_path, wait_until
from tests.pods.cluster import Cluster, on_node

ASK_LOCAL_RESOLVER: Final = """
import select, socket
resolver, client = socket.socket(type=socket.SOCK_DGRAM), socket.socket(type=socket.SOCK_DGRAM)
resolver.bind(("127.0.0.53", 53))
client.sendto(b"query", resolver.getsockname())
print("arrived" if select.select([resolver], [], [], 5)[0] else "captured")
"""


def test_host_port_53(cluster: Cluster, site: Site, domain: HostedDomain) -> None:
    cluster.enforce_pod_security("privileged")
    server = "providers.hosted.server"
    cluster.deploy(f"{server}.hostPort=53", f"{server}.replicas=1", f"{server}.service.externalIPs=null")
    assert "externalIPs" not in cluster.kubectl.json("get", "service/dns-api-server")["spec"]
    site.wait_for_answer(f"www.{domain.name}", ["192.0.2.1"])
    assert site.query(f"www.{domain.name}", tcp=True) == ["192.0.2.1"]


@pytest.mark.skipif(not os.environ.get("DNS_API_PODS_CAN_ADD_NODE"), reason="runs this Python on the node")
def test_host_ip_leaves_the_resolver_of_the_node_alone(cluster: Cluster, site: Site, domain: HostedDomain) -> None:
    cluster.enforce_pod_security("privileged")
    settings = ("hostPort=53", f"hostIP={site.dns_host}", "replicas=1", "service.externalIPs=null")
    cluster.deploy(*(f"providers.hosted.server.{each}" for each in settings))
    site.wait_for_answer(f"www.{domain.name}", ["192.0.2.1"])
    assert site.query(f"www.{domain.name}", tcp=True) == ["192.0.2.1"]
    assert on_node(f"{sys.executable} -", ASK_LOCAL_RESOLVER).strip() == "arrived"


def test_uninstall_removes_the_programs_and_keeps_the_data(cluster: Cluster, site: Site, domain: HostedDomain) -> None:
    cluster.helm.ok("uninstall", "dns-api")
    wait_until(lambda: not cluster.pods(), "the pods to stop")

    kinds = "all,clusterroles,clusterrolebindings,roles,rolebindings,apiservices,validatingwebhookconfigurations"
    left = cluster.kubectl.json("get", kinds, "--all-namespaces", "--selector=app.kubernetes.io/instance=dns-api")
    # The tests, not Helm, created the gateway's Role in the namespace of each zone, with the chart's labels.
    installed = [each for each in left["items"] if each["metadata"]["name"] != "dns-api-update-keys"]
    assert [(each["kind"], each["metadata"]["name"]) for each in installed] == []
    assert "no answer" in site.query(f"www.{domain.name}", tcp=True)
    for kept in (domain.zone, domain.record("www", "A")):
        assert "deletionTimestamp" not in site.api.get(object_path(kept))["metadata"]
    assert site.api.get("/api/v1/namespaces/dns-api-keys/secrets")["items"], "the DNSSEC keys must stay"

    # A webhook or an aggregated API that was left behind would block this.
    namespace = site.new_namespace("after")
    site.delete_namespace(namespace)
    wait_until(lambda: not site.api.exists(f"/api/v1/namespaces/{namespace}"), "a namespace to be deleted")
