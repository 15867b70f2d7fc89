"""The rules of the Traefik and Istio sources. tests/interop compares the ordinary cases with external-dns."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import pytest

from controllers.api.zone_sources import SourceKind
from controllers.apps.source.istio import (
    VIRTUAL_SERVICE_SOURCE,
    IstioPlanner,
    find_balancer_namespaces,
    parse_virtual_service,
)
from controllers.apps.source.plan import KEEP, DesiredEndpoint, DesiredHostname, Published, Targets
from controllers.apps.source.traefik import MAX_RULE_CHARS, parse_ingress_route, plan_ingress_route, rule_hosts
from lib.kube.informer import Informer
from tests.controllers.apps.caches import Caches
from tests.controllers.apps.source_objects import PUBLISHED, source_context
from tests.interop.external_dns.workloads import hosts, istio_balancer, istio_gateway, service, traefik, virtual_service


@pytest.mark.parametrize(
    ("rule", "expected"),
    [
        ("Host(`a.test`) && PathPrefix(`/b.test`)", ["a.test"]),
        ('Host(`a.test`, `B.test.`) || (HostSNI("c.test"))', ["a.test", "b.test", "c.test"]),
        ("!Host(`a.test`) && !(Path(`/`) || Host(`b.test`)) && Host(`c.test`)", ["c.test"]),
        ('HostRegexp(`.+\\.test`) && Header(`x`, "Host(`a.test`)")', []),
        ("Host(`**.a.test`) || HostSNI(`**.b.test`) || Host(`*.c.test`)", ["*.a.test", "*.b.test", "*.c.test"]),
        (")))Host(`a.test`)", ["a.test"]),
    ],
)
def test_rule_yields_the_hosts_that_it_matches(rule: str, expected: list[str]) -> None:
    assert list(rule_hosts(rule)) == expected


def test_oversized_rule_freezes_the_records() -> None:
    route = parse_ingress_route(traefik("web", "(" * (MAX_RULE_CHARS + 1), target="192.0.2.1"))
    assert plan_ingress_route(SourceKind.INGRESS_ROUTE, route, PUBLISHED).hostnames == dict.fromkeys(PUBLISHED, KEEP)


def targets_of(*objects: dict[str, Any], **options: Any) -> Targets:
    return plan_www(*objects, **options).targets


def plan_www(*objects: dict[str, Any], **options: Any) -> DesiredHostname:
    return plan_route(*objects, **options).hostnames[hosts("www")]


def plan_route(
    *objects: dict[str, Any],
    export_to: str = "*",
    gateways: Sequence[str] = ("edge/public",),
    published: Published | None = None,
) -> DesiredEndpoint:
    context = replace(source_context(Caches()), istio_namespaces=frozenset({"istio", "mesh"}))
    source = IstioPlanner(context).sources[VIRTUAL_SERVICE_SOURCE.name]
    for informer in source.related:
        informer.synced.set()
        for each in objects:
            informer.assume_manifest(each)
    route = parse_virtual_service(virtual_service("shop/www", *gateways, export_to=export_to))
    return source.plan(route, published or {})


@pytest.mark.parametrize(
    ("host", "export_to", "is_admitted"),
    [("*", "*", True), ("shop/*.com", "edge", True), ("./*", "*", False), ("*.org", "*", False), ("*", ".", False)],
)
def test_gateway_must_admit_the_host_and_namespace(host: str, export_to: str, is_admitted: bool) -> None:
    found = targets_of(istio_gateway("edge/public", host, target="192.0.2.1"), export_to=export_to)
    assert bool(found.valid) == is_admitted


def test_address_behind_a_target_annotation_is_recorded() -> None:
    gateway = istio_gateway("edge/public", "*", target="tunnel.example.net")
    (origin,) = plan_www(gateway, istio_balancer("edge/real", "10.0.0.1")).origins or ()
    assert [each.value for each in origin.discovered or ()] == ["10.0.0.1"]
    route = parse_ingress_route(traefik("web", "Host(`a.test`)", target="192.0.2.1"))
    (origin,) = plan_ingress_route(SourceKind.INGRESS_ROUTE, route, {}).hostnames["a.test"].origins or ()
    assert origin.discovered == ()


def test_tenant_cannot_attract_traffic_by_copying_the_selector() -> None:
    gateway, hostile = istio_gateway("edge/public", "*"), istio_balancer("rival/copy", "192.0.2.66")
    beside, elsewhere = istio_balancer("edge/real", "192.0.2.1"), istio_balancer("istio/real", "192.0.2.1")
    for objects in ((beside, hostile), (elsewhere, hostile)):
        assert [each.value for each in targets_of(gateway, *objects).valid] == ["192.0.2.1"]
    assert targets_of(gateway, hostile) == Targets()
    assert targets_of(gateway, elsewhere, istio_balancer("mesh/other", "192.0.2.2")).unknown


async def test_migration_trusts_only_a_namespace_that_alone_serves_a_gateway(monkeypatch: pytest.MonkeyPatch) -> None:
    objects = [istio_gateway("edge/public", "*"), istio_balancer("istio/real", "192.0.2.1")]

    async def list_once(informer: Informer[Any]) -> None:
        for each in objects:
            informer.assume_manifest(each)

    monkeypatch.setattr(Informer, "list_once", list_once)
    assert await find_balancer_namespaces(Caches().client) == {"istio"}
    objects.append(istio_balancer("rival/copy", "192.0.2.66"))
    assert await find_balancer_namespaces(Caches().client) == set()


def test_merging_of_addresses_is_bounded() -> None:
    addresses = [f"192.0.2.{number}" for number in range(101)]
    balancers = [istio_balancer(f"edge/{each}", each) for each in addresses]
    assert targets_of(istio_gateway("edge/public", "*"), *balancers).unknown

    keys = [f"edge/g{number}" for number in range(21)]
    gateways = [istio_gateway(key, "*", target=",".join(addresses[:100])) for key in keys]
    assert len(targets_of(*gateways, gateways=keys[:20]).valid) == 100
    assert targets_of(*gateways, gateways=keys).unknown


@pytest.mark.parametrize(
    ("field", "annotation", "expected"), [("", "", ""), ("", "lan", "lan"), ("public", "lan", "public")]
)
@pytest.mark.parametrize("kind", ["IngressRoute", "IngressRouteTCP", "IngressRouteUDP"])
def test_route_has_a_class(kind: str, field: str, annotation: str, expected: str) -> None:
    obj = traefik("web", "", kind, target="192.0.2.1", hostname="a.test")
    obj["spec"]["ingressClassName"] = field or None
    obj["metadata"]["annotations"]["kubernetes.io/ingress.class"] = annotation
    (origin,) = plan_ingress_route(SourceKind(kind), parse_ingress_route(obj), {}).hostnames["a.test"].origins or ()
    assert origin.ingress_class == expected


@pytest.mark.parametrize("reference", ["edge/public", "public.edge", "public.edge.svc.cluster.local"])
def test_every_form_of_a_gateway_reference_is_read(reference: str) -> None:
    found = targets_of(istio_gateway("edge/public", "*", target="192.0.2.1"), gateways=[reference])
    assert [each.value for each in found.valid] == ["192.0.2.1"]


def test_reference_that_only_looks_like_the_name_of_a_gateway_freezes_the_records() -> None:
    gateway = istio_gateway("shop/public.v2", "*", target="192.0.2.1")
    desired = plan_route(gateway, gateways=["public.v2"], published=PUBLISHED)
    assert desired.hostnames == dict.fromkeys(PUBLISHED, KEEP)
    assert "write shop/public.v2 instead" in desired.skipped[0].message
    assert targets_of(gateway, gateways=["shop/public.v2"]).valid


GATEWAY = istio_gateway("edge/public", "*")
SELECTOR = {"selector": {"istio": "ingressgateway"}}
NODE_PORT = service("edge/ports", spec={"type": "NodePort", **SELECTOR})


@pytest.mark.parametrize(
    ("objects", "options", "expected"),
    [
        ([], {"gateways": ["front.default"]}, "Gateway default/front, which does not exist"),
        ([GATEWAY], {"export_to": "."}, "spec.exportTo leaves out the namespace of Gateway edge/public"),
        ([istio_gateway("edge/public", "*.org")], {}, "No Gateway in spec.gateways admits this host"),
        ([GATEWAY], {}, "no Service matches its selector"),
        ([GATEWAY, NODE_PORT], {}, "its Service has no load balancer. Set the target or the ingress annotation"),
        ([GATEWAY, NODE_PORT, service("edge/new", spec=SELECTOR)], {}, "load balancer of its Service has none yet"),
        ([GATEWAY, istio_balancer("rival/copy", "192.0.2.66")], {}, "must be in the same namespace"),
        ([istio_gateway("edge/public", "*", ingress="alb")], {}, "ingress annotation does not exist"),
    ],
)
def test_each_cause_of_a_missing_address_has_its_own_message(
    objects: list[dict[str, Any]], options: dict[str, Any], expected: str
) -> None:
    (skipped,) = plan_route(*objects, **options).skipped
    assert expected in skipped.message


def test_service_without_a_load_balancer_does_not_hide_one_in_a_trusted_namespace() -> None:
    found = targets_of(GATEWAY, NODE_PORT, istio_balancer("istio/real", "192.0.2.1"))
    assert [each.value for each in found.valid] == ["192.0.2.1"]


def test_gateway_with_target_from_freezes_its_virtual_services() -> None:
    gateway = istio_gateway("edge/public", "*", target_from="services/lb#{{ .spec.clusterIP }}")
    desired = plan_route(gateway, istio_balancer("edge/real", "192.0.2.1"), published=PUBLISHED)
    assert desired.hostnames == dict.fromkeys(PUBLISHED, KEEP)
