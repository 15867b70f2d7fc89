"""Evaluate the chart's NetworkPolicies (networking.k8s.io/v1) against sample traffic."""

from dataclasses import dataclass
from ipaddress import ip_address, ip_network
from typing import Any

import pytest

from lib.kube.objects import Manifest
from tests.helm.chart import CONSOLE_GROUPS, find_object, only_providers
from tools.chart import render

pytestmark = pytest.mark.slow

ON = "networkPolicy.enabled=true"
LABELS = {
    component: {"app.kubernetes.io/name": "dns-api", "app.kubernetes.io/component": component}
    for component in ("manager", "server", "update-gateway", "console")
}
AWS = ["169.254.169.254", "169.254.170.2", "169.254.170.23", "fd00:ec2::254", "fd00:ec2::23"]
"""AWS credential endpoints: instance metadata, ECS tasks and EKS Pod Identity."""


@dataclass(frozen=True, slots=True)
class Peer:
    """A remote IP address, a component's pod in the release namespace, or a pod of another namespace."""

    address: str = "203.0.113.9"
    component: str | None = None
    namespace: str | None = None


ANY_PEER = Peer()


def allowed(manifests: list[Manifest], component: str, direction: str, peer: Peer, port: int, protocol: str) -> bool:
    """Return whether a component's policy allows a packet. `direction` is `ingress` or `egress`."""
    policy = find_object(manifests, "NetworkPolicy", f"dns-api-{component}")["spec"]
    assert policy["podSelector"]["matchLabels"].items() <= LABELS[component].items()
    assert set(policy["policyTypes"]) == {"Ingress", "Egress"}
    return any(
        _passes(rule, "from" if direction == "ingress" else "to", peer, port, protocol) for rule in policy[direction]
    )


def _passes(rule: Manifest, side: str, peer: Peer, port: int, protocol: str) -> bool:
    at_port = any((each["port"], each["protocol"]) == (port, protocol) for each in rule["ports"])
    return at_port and any(_is(each, peer) for each in rule.get(side, [{}]))


def _is(selector: dict[str, Any], peer: Peer) -> bool:
    if not selector:
        return True
    if "ipBlock" in selector:
        network = ip_network(selector["ipBlock"]["cidr"])
        return peer.component is None and ip_address(peer.address) in network
    if "namespaceSelector" in selector:
        return bool(selector["namespaceSelector"]["matchLabels"] == {"kubernetes.io/metadata.name": peer.namespace})
    labels = LABELS.get(peer.component or "", {})
    return bool(selector["podSelector"]["matchLabels"].items() <= labels.items())


@pytest.mark.parametrize("protocol", ["UDP", "TCP"])
def test_manager_can_query_name_servers_over_udp_and_tcp(protocol: str) -> None:
    manifests = render(*only_providers("hosted"), ON)
    assert allowed(manifests, "manager", "egress", Peer(component="server"), 5353, protocol)
    assert not allowed(manifests, "manager", "egress", ANY_PEER, 5353, protocol)
    on_nodes = render(*only_providers("hosted"), ON, "providers.hosted.server.hostNetwork=true")
    assert allowed(on_nodes, "manager", "egress", ANY_PEER, 5353, protocol), "host network pods use node addresses"


@pytest.mark.parametrize("protocol", ["UDP", "TCP"])
@pytest.mark.parametrize("component", ["manager", "server"])
def test_dns_egress_is_allowed_to_any_address(component: str, protocol: str) -> None:
    assert allowed(render(*only_providers("hosted"), ON), component, "egress", ANY_PEER, 53, protocol)


@pytest.mark.parametrize("address", AWS)
def test_aws_credential_endpoints_are_allowed_only_with_route53(address: str) -> None:
    assert allowed(render(*only_providers("route53"), ON), "manager", "egress", Peer(address), 80, "TCP")
    assert not allowed(render(*only_providers("cloudflare"), ON), "manager", "egress", Peer(address), 80, "TCP")
    assert not allowed(render(*only_providers("route53"), ON), "manager", "egress", ANY_PEER, 80, "TCP")


def test_https_egress_is_allowed_only_with_cloud_providers() -> None:
    direct = ("networkPolicy.apiServerPorts={6443}", ON)
    for name in ("route53", "cloudflare"):
        assert allowed(render(*only_providers(name), *direct), "manager", "egress", ANY_PEER, 443, "TCP")
    none = render(*only_providers("hosted", "external"), *direct)
    assert not allowed(none, "manager", "egress", ANY_PEER, 443, "TCP")
    for component in ("manager", "server"):
        assert allowed(none, component, "egress", ANY_PEER, 6443, "TCP"), "the API server must be reachable"


def test_dns_and_webhook_ingress_is_allowed_from_any_address() -> None:
    manifests = render(*only_providers("hosted"), ON, "providers.hosted.server.tls.enabled=true")
    for port, protocol in ((5353, "UDP"), (5353, "TCP"), (8853, "TCP")):
        assert allowed(manifests, "server", "ingress", ANY_PEER, port, protocol)
    assert allowed(manifests, "manager", "ingress", ANY_PEER, 9443, "TCP")
    assert not allowed(render(ON, "webhook.service.enabled=false"), "manager", "ingress", ANY_PEER, 9443, "TCP")
    assert not allowed(render(*only_providers("hosted"), ON), "server", "ingress", ANY_PEER, 8853, "TCP")


@pytest.mark.parametrize("component", ["manager", "server"])
def test_metrics_ingress_can_be_restricted(component: str) -> None:
    narrowed = "networkPolicy.metricsFrom[0].ipBlock.cidr=198.51.100.0/24"
    manifests = render(*only_providers("hosted"), ON, narrowed)
    assert allowed(manifests, component, "ingress", Peer("198.51.100.7"), 8080, "TCP")
    assert not allowed(manifests, component, "ingress", ANY_PEER, 8080, "TCP")
    assert allowed(render(*only_providers("hosted"), ON), component, "ingress", ANY_PEER, 8080, "TCP")


@pytest.mark.parametrize("component", ["manager", "server"])
def test_extra_rules_allow_additional_traffic(component: str) -> None:
    own = f"networkPolicy.{component}"
    settings = (
        f"{own}.extraEgressPorts[0].port=5300",
        f"{own}.extraEgressPorts[0].protocol=UDP",
        f"{own}.extraEgress[0].ports[0].port=4317",
        f"{own}.extraEgress[0].ports[0].protocol=TCP",
        f"{own}.extraEgress[0].to[0].ipBlock.cidr=198.51.100.0/24",
        f"{own}.extraIngress[0].ports[0].port=7777",
        f"{own}.extraIngress[0].ports[0].protocol=TCP",
    )
    manifests = render(*only_providers("hosted"), ON, *settings)
    assert allowed(manifests, component, "egress", ANY_PEER, 5300, "UDP")
    assert allowed(manifests, component, "egress", Peer("198.51.100.7"), 4317, "TCP")
    assert not allowed(manifests, component, "egress", ANY_PEER, 4317, "TCP")
    assert allowed(manifests, component, "ingress", ANY_PEER, 7777, "TCP")
    other = "server" if component == "manager" else "manager"
    assert not allowed(manifests, other, "ingress", ANY_PEER, 7777, "TCP")


@pytest.mark.parametrize("component", LABELS)
def test_cluster_dns_of_openshift_is_reachable(component: str) -> None:
    manifests = render(*only_providers("hosted"), ON, *CONSOLE_GROUPS, "updateGateway.enabled=true")
    for protocol in ("UDP", "TCP"):
        assert allowed(manifests, component, "egress", Peer(namespace="openshift-dns"), 5353, protocol)
        assert not allowed(manifests, component, "egress", Peer(namespace="shop"), 5353, protocol)
