"""Zone and endpoint lifecycles on every provider, using only the chart's RBAC permissions."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from controllers.api.endpoint import CONVERSION_PLURAL
from controllers.api.group import SERVICES
from controllers.apps.source.annotations import HOSTNAMES_ANNOTATION
from controllers.apps.source.writer import endpoint_key
from lib.kube.objects import ObjectKey
from tests.cluster.audit import read_requests, used_permissions
from tests.cluster.harness import ClusterHarness, run_cluster
from tests.cluster.installation import SETTINGS
from tests.controllers.providers.cloudflare import harness as cloudflare
from tests.controllers.providers.route53 import harness as route53
from tests.helm.lifecycle import CLOUDS, EXTERNAL, create_everything, delete_everything, example, load_balancer
from tests.helm.rbac import Permission, granted_permissions
from tools.chart import render
from tools.polling import poll_until

BALANCED = '{"status":{"loadBalancer":{"ingress":[{"ip":"192.0.2.70"}]}}}'
GATEWAY = {"apiVersion": "gateway.networking.k8s.io/v1"}
HOSTED = {"name": "hosted.dns.appthrust.io", "version": "v1alpha1"}
SERVERS = {"nameServers": [{"name": "ns1.example.net"}, {"name": "ns2.example.net"}]}
ACCEPTED = (
    '{"status":{"parents":[{"parentRef":{"name":"edge"},"controllerName":"test/test","conditions":[{"type":"Accepted",'
    '"status":"True","reason":"Accepted","observedGeneration":1,"lastTransitionTime":"2020-01-01T00:00:00Z","message":""}]}]}}'
)


@pytest.fixture(scope="module")
def cluster(programs: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterHarness]:
    with run_cluster(tmp_path_factory.mktemp("cluster"), programs) as cluster:
        yield cluster
    assert cluster.product.logged_errors() == ""


def test_zones_and_endpoints_are_created_and_deleted_on_every_provider(cluster: ClusterHarness) -> None:
    create_everything(cluster)
    zones = ((cloudflare.TEAM, CLOUDS), ("aws", route53.DOMAIN))
    for namespace, domain in zones:
        _publish_service(cluster, namespace, domain)
    _wait_for_conversions(cluster, "hosted", "cloudflare", "route53")
    for namespace, _ in zones:
        cluster.kubectl.ok("delete", "service", "door", "-n", namespace)
        endpoint = f"endpointrecordset/{endpoint_key(SERVICES, ObjectKey(namespace, 'door')).name}"
        cluster.kubectl.ok("wait", "--for=delete", endpoint, "-n", namespace, "--timeout=25s")
    delete_everything(cluster)


def _publish_service(cluster: ClusterHarness, namespace: str, domain: str) -> None:
    service = load_balancer("192.0.2.70")
    service["metadata"] |= {"namespace": namespace, "name": "door"}
    service["metadata"]["annotations"] = {HOSTNAMES_ANNOTATION: f"door.{domain}"}
    cluster.apply(service)
    cluster.kubectl.ok("patch", "service/door", "-n", namespace, "--subresource=status", "--type=merge", "-p", BALANCED)


def _wait_for_conversions(cluster: ClusterHarness, *providers: str) -> None:
    groups = {f"endpoint.{provider}.dns.appthrust.io" for provider in providers}
    poll_until(lambda: _called_conversions(cluster) >= groups, "requests to the conversion APIs")


def _called_conversions(cluster: ClusterHarness) -> set[str]:
    return {
        each.permission.group
        for each in read_requests(cluster.product.plane.audit_log)
        if each.permission.resource == CONVERSION_PLURAL
    }


def test_gateway_hostnames_are_published(cluster: ClusterHarness) -> None:
    cluster.apply(
        example(
            "ZoneClass", "class", provider=HOSTED, controllerName=f"{HOSTED['name']}/controller", parameters=SERVERS
        ),
        example("Zone", "gateways", domainName="gateways.example", zoneClassRef={"name": "class"}, provider=HOSTED),
    )
    cluster.wait("zone/gateways")
    listeners = [{"name": "http", "port": 80, "protocol": "HTTP"}]
    route = {"hostnames": ["shop.gateways.example"], "parentRefs": [{"name": "edge"}]}
    metadata = {"namespace": "default", "name": "edge"}
    cluster.apply(
        {
            **GATEWAY,
            "kind": "Gateway",
            "metadata": metadata,
            "spec": {"gatewayClassName": "any", "listeners": listeners},
        },
        {**GATEWAY, "kind": "HTTPRoute", "metadata": metadata, "spec": route},
    )
    for kind, status in (
        ("gateway", '{"status":{"addresses":[{"type":"IPAddress","value":"192.0.2.90"}]}}'),
        ("httproute", ACCEPTED),
    ):
        cluster.kubectl.ok("patch", f"{kind}/edge", "--subresource=status", "--type=merge", "-p", status)
    cluster.kubectl.ok("wait", "--for=create", "endpointrecordset", "--all", "--timeout=25s")
    cluster.kubectl.ok("wait", "--for=condition=Resolved", "endpointrecordset", "--all", "--timeout=25s")


def test_endpoint_in_external_zone_calls_the_conversion_api(cluster: ClusterHarness) -> None:
    binding = {"provider": EXTERNAL, "controllerName": f"{EXTERNAL['name']}/controller"}
    parameters = {"probeTimeout": "1s", "nameServers": [f"127.0.0.1:{cluster.dns_port}"]}
    cluster.apply(
        example("ZoneClass", "watched", **binding, parameters=parameters),
        example("Zone", "watched", domainName="watched.example", zoneClassRef={"name": "watched"}, provider=EXTERNAL),
    )
    cluster.wait("zone/watched", "Accepted")
    _publish_service(cluster, "default", "watched.example")
    _wait_for_conversions(cluster, "cloudflare", "external", "hosted", "route53")


def test_manager_makes_only_authorized_requests(cluster: ClusterHarness) -> None:
    granted = granted_permissions(render(*SETTINGS), "dns-api-manager")
    requests = [each for each in read_requests(cluster.product.plane.audit_log) if each.account == "dns-api-manager"]
    assert len(requests) > 100
    assert {
        str(permission)
        for _, permission in used_permissions(requests)
        if not any(each.covers(permission) for each in granted)
    } == set()
    assert {str(each.permission) for each in requests if each.code in (401, 403)} == set()


def test_name_server_only_reads_hosted_zones_and_patches_their_status(cluster: ClusterHarness) -> None:
    requests = [each for each in read_requests(cluster.product.plane.audit_log) if each.account == "dns-api-server"]
    snapshots = {Permission("hosted.dns.appthrust.io", "hostedzones", verb) for verb in ("get", "list", "watch")}
    allowed = {*snapshots, Permission("hosted.dns.appthrust.io", "hostedzones/status", "patch")}
    assert granted_permissions(render(*SETTINGS), "dns-api-server") == allowed
    used = {(permission.resource, permission.verb) for _, permission in used_permissions(requests)}
    assert used == {("hostedzones", "list"), ("hostedzones", "watch"), ("hostedzones/status", "patch")}
