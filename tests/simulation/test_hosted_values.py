"""The answers with the README's values and with those for users of k8s_gateway."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import dns.rcode
import pytest
import yaml
from prometheus_client import REGISTRY

from controllers.apps.source.gateway_plan import GRPC_ROUTES, LISTENER_SETS, TLS_ROUTES
from controllers.runtime.recorder import EVENTS
from dns_api.operations.diagnose.doctor.rbac import parse_manager_flags
from tests.controllers.apps.gateway_api import definition, definitions
from tests.helm.chart import container, parse_manifests, template_values
from tests.helm.documented import documented_values
from tests.readme.shell import read_page
from tests.simulator.cluster import Cluster, Features, Object, run_cluster
from tests.support.gateway_move import EDGE, OTHER, TEAM, gateway, ingress, route, without
from tests.support.objects import new_namespace

pytestmark = pytest.mark.slow

AT_INGRESS, AT_GATEWAY = "192.0.2.81", "192.0.2.82"
TARGET = {"annotations": {"external-dns.alpha.kubernetes.io/target": "public.example.net"}}


@contextmanager
def install(home: Path, values: str) -> Iterator[Cluster]:
    """Run the sources and create the zones that the chart renders."""
    manifests = parse_manifests(template_values(home, "hosted", yaml.safe_load(values)))
    sources = parse_manager_flags(container(manifests, "manager")["args"]).sources
    with run_cluster(Features(sources=sources, conversion_apis=False)) as cluster:
        cluster.apply(*map(new_namespace, (TEAM, OTHER, EDGE)))
        for kind in ("ZoneClass", "Zone"):
            cluster.apply(*(each for each in manifests if each["kind"] == kind))
        yield cluster
        assert cluster.world.logged_errors() == ""


def named(name: str, namespace: str = TEAM) -> Object:
    return {"namespace": namespace, "name": name}


def publish(cluster: Cluster, *sources: Object) -> None:
    for each in sources:
        cluster.apply(without(each, "status"))
        cluster.apply(without(each, "spec"), subresource="status")
    cluster.world.sleep(30)


def answer(cluster: Cluster, name: str) -> str:
    reply = cluster.query("ns-0", name, "A")
    return " ".join(str(each) for rrset in reply.answer for each in rrset) or dns.rcode.to_text(reply.rcode())


def assert_no_complaints(cluster: Cluster) -> None:
    findings = json.loads(cluster.cli.run("doctor", "-o", "json").stdout)["findings"]
    assert [each for each in findings if each["result"] in ("failed", "warning")] == []
    assert [each["message"] for each in cluster.list(EVENTS) if each["type"] == "Warning"] == []


def count_watch_failures() -> float:
    labels = {"resource": "httproutes.gateway.networking.k8s.io", "error": "ResourceNotServed"}
    return REGISTRY.get_sample_value("dns_api_informer_failures_total", labels) or 0


def test_readme_values_wait_quietly_for_the_gateway_crds(tmp_path: Path) -> None:
    with install(tmp_path, documented_values("hosted")) as cluster:
        cluster.remove_managers()
        cluster.delete(*definitions(), *map(definition, (GRPC_ROUTES, TLS_ROUTES, LISTENER_SETS)))
        cluster.world.sleep(30)
        failures, started_s = count_watch_failures(), cluster.world.now
        cluster.restore_managers()
        cluster.world.sleep(120)
        publish(cluster, ingress(named("shop"), "shop.example.com", address=AT_INGRESS))
        assert answer(cluster, "shop.example.com") == AT_INGRESS
        assert_no_complaints(cluster)
        assert count_watch_failures() == failures
        log = [each for each in cluster.world.log if each.at_s >= started_s and "httproutes" in str(each)]
        assert [each.level for each in log] == ["info"] * len(cluster.features.managers)

        cluster.apply(*definitions())
        cluster.world.sleep(1)
        publish(cluster, gateway(AT_GATEWAY), route(named("app"), "app.example.com"))
        assert answer(cluster, "app.example.com") == AT_GATEWAY

        cluster.delete(*definitions())
        cluster.world.sleep(30)
        assert count_watch_failures() > failures, "the loss of a kind that was in use is a failure"


@pytest.mark.parametrize(
    ("grpc_version", "tls_version"), [("v1", "v1"), (None, None), ("v1", "v1alpha2"), ("v1alpha2", "v1alpha3")]
)
def test_readme_values_publish_the_route_kinds_that_the_cluster_has(
    tmp_path: Path, grpc_version: str | None, tls_version: str | None
) -> None:
    versions = {GRPC_ROUTES: grpc_version, TLS_ROUTES: tls_version}
    installed = [replace(ref, version=version) for ref, version in versions.items() if version is not None]
    edge = gateway(AT_GATEWAY)
    edge["spec"]["listeners"].append(edge["spec"]["listeners"][0] | {"name": "tls", "port": 443, "protocol": "TLS"})
    routes = [route(named("app"), "app.example.com")]
    for ref in installed:
        routes.append(
            route(named("app"), f"{ref.plural}.example.com") | {"apiVersion": ref.api_version, "kind": ref.kind}
        )

    with install(tmp_path, documented_values("hosted")) as cluster:
        cluster.remove_managers()
        cluster.delete(*map(definition, versions))
        cluster.world.sleep(30)
        cluster.apply(*map(definition, installed))
        cluster.restore_managers()
        cluster.world.sleep(120)
        publish(cluster, edge, *routes)
        hostnames = [each["spec"]["hostnames"][0] for each in routes]
        assert {each: answer(cluster, each) for each in hostnames} == dict.fromkeys(hostnames, AT_GATEWAY)
        assert_no_complaints(cluster)
        backup = str(tmp_path / "backup.json")
        assert cluster.cli.run("backup", backup).code == 0

        # A deletion waits until every source has been listed, but a kind that is not installed must not delay it.
        cluster.delete(*routes)
        cluster.world.sleep(30)
        assert {each: answer(cluster, each) for each in hostnames} == dict.fromkeys(hostnames, "NXDOMAIN")

        restored = cluster.cli.run("restore", backup, "--sources")
        assert restored.code == 0, restored.stderr
        cluster.world.sleep(120)
        assert {each: answer(cluster, each) for each in hostnames} == dict.fromkeys(hostnames, AT_GATEWAY)


def test_k8s_gateway_values_answer_only_for_requested_names(tmp_path: Path) -> None:
    edge = gateway(AT_GATEWAY)
    edge["metadata"] |= TARGET
    edge["spec"]["listeners"][0]["hostname"] = "*.example.com"
    shop = ingress(named("shop") | TARGET, "example.com", "shop.example.com", address=AT_INGRESS)
    shop["spec"]["tls"] = [{"hosts": ["*.example.com", "*.shop.example.com", "tls.example.com"]}]
    expected = {
        "example.com": AT_INGRESS,
        "shop.example.com": AT_INGRESS,
        "app.example.com": AT_GATEWAY,
        "grpc.example.com": AT_GATEWAY,
        "any.apps.example.com": AT_GATEWAY,
        "nope.example.com": "NXDOMAIN",
        "tls.example.com": "NXDOMAIN",
        "any.shop.example.com": "NXDOMAIN",
        "hidden.example.com": "NXDOMAIN",
    }
    # Nothing listens at the example's LAN address, which doctor would query.
    values = read_page("examples/k8s-gateway/values.yaml").replace("192.168.1.53", "192.0.2.53")
    with install(tmp_path, values) as cluster:
        publish(
            cluster,
            edge,
            shop,
            route(named("redirect", EDGE)),
            route(named("app", OTHER), "app.example.com", "*.apps.example.com"),
            route(named("grpc"), "grpc.example.com") | {"kind": "GRPCRoute"},
            ingress(named("hidden") | {"labels": {"k8s-gateway.dns/ignore": "true"}}, "hidden.example.com"),
        )
        assert {name: answer(cluster, name) for name in expected} == expected
        assert_no_complaints(cluster)
