"""A new installation. The file names in this directory keep the tests out of a plain pytest run."""

import secrets
import subprocess
from typing import Final

import pytest

from lib.kube.objects import Manifest
from tests.cluster.site import ApiError, HostedDomain, Site, new_object, object_path, wait_until
from tests.pods.cluster import COMPONENTS, Cluster, memory_limit_bytes
from tests.pods.updates import create_update_key, nsupdate
from tools.chart import NAMESPACE

pytestmark = pytest.mark.usefixtures("no_restarts")

READ_MEMORY_LIMIT: Final = (
    "cat /sys/fs/cgroup/memory.max 2>/dev/null || cat /sys/fs/cgroup/memory/memory.limit_in_bytes"
)


def copy_of_server_pod(cluster: Cluster, *command: str) -> Manifest:
    """Return a pod with the name server's image, limits and security context that runs a command once."""
    spec = cluster.pods("server")[0]["spec"]
    container = {key: spec["containers"][0][key] for key in ("name", "image", "resources", "securityContext")}
    own = {"restartPolicy": "Never", "securityContext": spec["securityContext"]}
    own["containers"] = [container | {"command": command}]
    return new_object("v1", "Pod", NAMESPACE, f"copy-{secrets.token_hex(3)}", spec=own)


def test_namespace_enforces_the_restricted_standard(cluster: Cluster) -> None:
    pod = copy_of_server_pod(cluster, "true")
    del pod["spec"]["securityContext"]["seccompProfile"]
    with pytest.raises(ApiError, match="restricted:latest"):
        cluster.api.create(pod)


@pytest.mark.parametrize("component", COMPONENTS)
def test_container_is_confined(cluster: Cluster, component: str) -> None:
    pod = cluster.pods(component)[0]
    script = f"{READ_MEMORY_LIMIT}; cat /proc/1/status; grep ' / ' /proc/mounts"
    limit, *status, root_mount = cluster.exec(pod, "sh", "-c", script).splitlines()
    assert int(limit) == memory_limit_bytes(pod)
    assert {"CapEff:\t0000000000000000", "NoNewPrivs:\t1", "Seccomp:\t2", "Uid:" + "\t65532" * 4} <= set(status)
    assert " ro," in root_mount


def test_memory_limit_is_enforced(cluster: Cluster) -> None:
    """Without this, the other tests would not notice a pod that needs more than its limit."""
    pod = copy_of_server_pod(cluster, "python", "-c", "b'x' * 2**28")
    pod["spec"]["containers"][0]["resources"] = {"limits": {"memory": "128Mi"}}
    cluster.api.create(pod)
    path = object_path(pod)
    wait_until(lambda: cluster.api.get(path)["status"]["phase"] in ("Failed", "Succeeded"), "the pod to exit")
    assert cluster.api.get(path)["status"]["containerStatuses"][0]["state"]["terminated"]["exitCode"] == 137
    cluster.api.delete(pod)


def test_webhook_and_conversion_apis_use_the_certificate_from_cert_manager(
    cluster: Cluster, domain: HostedDomain
) -> None:
    with pytest.raises(ApiError, match="denied the request"):
        cluster.api.create(domain.record("invalid", "SRV", "not a service"))
    names = [
        f"apiservice/{each['metadata']['name']}"
        for each in cluster.api.get("/apis/apiregistration.k8s.io/v1/apiservices")["items"]
        if each["spec"].get("service")
    ]
    assert names
    cluster.kubectl.ok("wait", "--for=condition=Available", "--timeout=60s", *names)


@pytest.mark.parametrize("transport", ["+notcp", "+tcp"])
def test_signed_zone_is_served_on_port_53(site: Site, domain: HostedDomain, transport: str) -> None:
    command = ["dig", f"@{site.dns_host}", "+short", "+dnssec", transport, f"www.{domain.name}"]
    address, signature = subprocess.check_output(command, text=True).splitlines()
    assert address == "192.0.2.1"
    assert signature.startswith("A 13 ")


def test_name_server_uses_the_native_data_plane(cluster: Cluster) -> None:
    assert "dns-udp-" in cluster.exec(cluster.pods("server")[0], "sh", "-c", "cat /proc/1/task/*/comm")


def test_nsupdate_reaches_the_gateway_through_a_name_server(site: Site, domain: HostedDomain) -> None:
    key = create_update_key(site, domain)
    assert nsupdate(site, key, f"add laptop.{domain.name} 60 A 192.0.2.7") == ""
    assert site.query(f"laptop.{domain.name}") == ["192.0.2.7"]
