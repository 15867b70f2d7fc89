"""The check of the Services that expose the name servers outside the cluster."""

from collections.abc import AsyncIterator, Iterator, Mapping
from typing import Any

from controllers.api.group import SERVICES
from dns_api.operations.diagnose.doctor.report import failed, ok, warning
from dns_api.operations.diagnose.finding import Finding
from dns_api.operations.diagnose.zone_servers import SERVER_SERVICE
from dns_api.operations.read.installation import installed_name
from lib.kube.client import Client
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import group_service


async def check_services(client: Client, namespace: str) -> AsyncIterator[Finding]:
    """Check the LoadBalancer or NodePort Service of each server group. Raises KubeError."""
    default_name = await installed_name(client, SERVER_SERVICE)
    # The manager, in whose pod doctor often runs, can list Services but not get them.
    for service in (await client.list(SERVICES, namespace=namespace)).items:
        key = ObjectKey.parse(service)
        _, _, group = key.name.removeprefix(default_name).partition("-group-")
        if key.name != group_service(default_name, group):
            continue
        if service.get("spec", {}).get("type") not in ("LoadBalancer", "NodePort"):
            continue
        problems = [*_check_address(key, service), *_check_node_ports(key, service["spec"])]
        for finding in problems or [ok("services", str(key), f"exposed as a {service['spec']['type']}")]:
            yield finding


def _check_address(key: ObjectKey, service: Mapping[str, Any]) -> Iterator[Finding]:
    spec = service["spec"]
    if spec["type"] != "LoadBalancer":
        return
    assigned = service.get("status", {}).get("loadBalancer", {}).get("ingress") or ()
    if any(each.get("ip") or each.get("hostname") for each in assigned):
        return
    fix = (
        f"check that the cluster has a load balancer that can assign {spec.get('loadBalancerIP') or 'an address'} "
        f"for both UDP and TCP, and read its events: dns-api describe service {key.name} -n {key.namespace}"
    )
    report = warning if spec.get("externalIPs") else failed
    yield report("services", str(key), "the name servers' LoadBalancer Service has no address", fix)


def _check_node_ports(key: ObjectKey, spec: Mapping[str, Any]) -> Iterator[Finding]:
    node_ports = {each.get("name"): each.get("nodePort") for each in spec.get("ports") or ()}
    udp, tcp = node_ports.get("dns"), node_ports.get("dns-tcp")
    if udp == tcp:
        return
    message = f"the node ports differ: {udp or 'none'} for UDP and {tcp or 'none'} for TCP"
    fix = (
        "give the Service's ports dns and dns-tcp the same nodePort, or set service.nodePort in the chart and "
        "upgrade with Helm 4 and --server-side=true --force-conflicts; Helm 3 changes only the UDP port"
    )
    if spec["type"] == "NodePort":
        yield failed("services", str(key), message, fix)
    else:
        yield warning("services", str(key), f"{message}; this affects only clients that bypass the load balancer", fix)
