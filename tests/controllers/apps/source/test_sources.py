"""Tests for the source mappings, external-dns annotations and shared hostnames."""

from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import MagicMock

import pytest

from controllers.api.endpoint import HostnameSpec
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import CRDS, RECORD_SETS, SERVICES
from controllers.apps.registry import AppsConfig
from controllers.apps.source.annotations import COMMON_NAMES, PREFIXES, parse_annotations
from controllers.apps.source.dns_endpoint import DNS_ENDPOINTS, parse_dns_endpoint, plan_dns_endpoint
from controllers.apps.source.gateway_plan import (
    GATEWAYS,
    GRPC_ROUTES,
    HTTP_ROUTES,
    LISTENER_SETS,
    TCP_ROUTES,
    TLS_ROUTES,
    UDP_ROUTES,
)
from controllers.apps.source.ingress import INGRESSES, parse_ingress, plan_ingress
from controllers.apps.source.plan import KEEP
from controllers.apps.source.service import SERVICE_SOURCES, ServicePlanner, parse_service
from controllers.providers.cloudflare.contract import ENDPOINT as CLOUDFLARE
from controllers.runtime.recorder import EVENTS
from dns_api.standalone.up.install import install
from lib.kube.errors import Invalid
from lib.kube.objects import ResourceRef
from tests.cluster.api import allow_sources
from tests.controllers.apps.conftest import NAMESPACE, Harness, grant
from tests.controllers.apps.gateway_api import definition
from tests.controllers.apps.source_objects import BALANCED, OLD, annotated, manifest, targets
from tools.polling import wait_until

PARENTS = {"parentRefs": [{"name": "x"}]}
ACCEPTED = {"parents": [{"parentRef": {"name": "x"}, "conditions": [{"type": "Accepted", "status": "True"}]}]}


@pytest.mark.parametrize("prefix", PREFIXES)
@pytest.mark.parametrize(("text", "ttl"), [("60", 60), ("1m30s", 90), ("1.5h", 5400), ("0", None), ("9" * 400, None)])
def test_ttl_annotation(prefix: str, text: str, ttl: int | None) -> None:
    found = parse_annotations(annotated(prefix, ttl=text), COMMON_NAMES)
    assert (found.options.ttl, bool(found.ignored), found.blockers) == (ttl, ttl is None, ())


@pytest.mark.parametrize(
    ("annotations", "blocks"),
    [
        (annotated(aws_weight="0"), True),
        (annotated(cloudflare_proxied="yes"), True),
        (annotated(controller="other") | annotated(OLD, controller="dns-controller"), True),
        (annotated(cloudflare_tags="a:b"), False),
        (annotated(internal_hostname="a.test"), False),
    ],
)
def test_unsupported_annotation_warns(annotations: dict[str, str], blocks: bool) -> None:
    found = parse_annotations(annotations, COMMON_NAMES)
    assert (len(found.warnings()), bool(found.blockers or found.options.unusable), found.excluded) == (1, blocks, False)


@pytest.mark.parametrize(
    ("annotations", "expected"),
    [
        ({}, {"rule", "tls", "extra"}),
        ({"ingress_hostname_source": "Annotation-Only"}, {"extra"}),
        ({"ingress_hostname_source": "defined-hosts-only"}, {"rule", "tls"}),
        ({"controller": "none"}, set()),
    ],
)
def test_ingress_hostnames(annotations: dict[str, str], expected: set[str]) -> None:
    spec = {"ingressClassName": "edge", "rules": [{"host": "rule"}, {}], "tls": [{"hosts": ["tls"]}]}
    ingress = parse_ingress(manifest(spec, BALANCED, hostname="Extra.", **annotations))
    assert targets(plan_ingress(ingress, {})) == dict.fromkeys(expected, "192.0.2.1")


async def list_cluster(ref: ResourceRef, **_: object) -> AsyncIterator[MagicMock]:
    """List three Nodes with one Pod each. Pod 2 is not ready, and Pod 3 has a target and a cordoned Node."""
    items = []
    for name in "123":
        addresses = [
            {"type": "InternalIP", "address": f"10.0.0.{name}"},
            {"type": "ExternalIP", "address": f"192.0.2.{name}"},
        ]
        status = {"phase": "Running", "conditions": [{"type": "Ready", "status": str(name != "2")}]}
        backend = {
            "addresses": [f"10.1.0.{name}"],
            "targetRef": {"kind": "Pod", "name": name},
            "conditions": {"ready": name != "2"},
        }
        by_kind = {
            "Node": manifest({"unschedulable": name == "3"}, {"addresses": addresses}, name),
            "Pod": manifest(
                {"nodeName": name, "hostname": f"p{name}"}, status, name, target="10.9.0.3" if name == "3" else ""
            ),
            "EndpointSlice": manifest(None, name=name) | {"addressType": "IPv4", "endpoints": [backend]},
        }
        items.append(by_kind[ref.kind])
    yield MagicMock(items=items, resource_version="1")


@pytest.mark.parametrize(
    ("spec", "annotations", "expected", "by_default"),
    [
        (
            {"type": "LoadBalancer", "clusterIP": "10.2.0.1"},
            {"internal_hostname": "i"},
            {"a": "192.0.2.1", "i": "10.2.0.1"},
            True,
        ),
        ({"type": "LoadBalancer", "externalIPs": ["192.0.2.9"]}, {}, {"a": "192.0.2.9"}, True),
        ({"type": "NodePort"}, {"target": "LB.test."}, {"a": "lb.test"}, True),
        ({"type": "ExternalName", "externalName": "db.test"}, {}, {"a": "db.test"}, False),
        ({"clusterIP": "10.2.0.1"}, {}, {"a": "10.2.0.1"}, False),
        ({"type": "NodePort"}, {}, {"a": "192.0.2.1,192.0.2.2"}, False),
        ({"type": "NodePort", "externalTrafficPolicy": "Local"}, {}, {"a": "192.0.2.1"}, False),
        ({"clusterIP": "None"}, {}, {"a": "10.1.0.1,10.9.0.3", "p1.a": "10.1.0.1", "p3.a": "10.9.0.3"}, False),
    ],
)
async def test_service_targets(
    spec: object, annotations: dict[str, str], expected: dict[str, str], by_default: bool
) -> None:
    service = parse_service(manifest(spec, BALANCED, hostname="a", **annotations))
    default = ServicePlanner(MagicMock(enabled={"service"})).plan(service, {})
    assert (targets(default), len(default.skipped)) == ((expected, 0) if by_default else ({}, 1))
    context = MagicMock(enabled={each.name for each in SERVICE_SOURCES})
    context.app.client.list_pages = list_cluster
    source = ServicePlanner(context).source
    assert "a" in source.plan(service, {"a": HostnameSpec(hostname="a")}).hostnames, "unsynced caches must not delete"
    for informer in source.related:
        await informer._relist()
    desired = source.plan(service, {})
    assert targets(desired) == expected
    published = {name: HostnameSpec(hostname=name, sources=each.sources) for name, each in desired.hostnames.items()}
    disabled = ServicePlanner(MagicMock(enabled={"clusterip" if by_default else "service"}))
    assert disabled.plan(service, published).hostnames == dict.fromkeys(expected, KEEP)
    assert not disabled.plan(parse_service(manifest(spec, hostname="other")), published).hostnames


@pytest.mark.parametrize(
    ("spec", "annotations", "source", "expected"),
    [
        ({"clusterIP": "10.2.0.1"}, {"target": "lb.test"}, "service", []),
        ({"clusterIP": "10.2.0.1"}, {"target": "lb.test"}, "clusterip", ["10.2.0.1"]),
        ({"type": "NodePort"}, {"target": "lb.test"}, "nodeport", ["192.0.2.1", "192.0.2.2"]),
        ({"clusterIP": "None"}, {}, "headless", ["10.1.0.1", "10.1.0.3"]),
    ],
)
async def test_addresses_behind_a_target_annotation_need_their_source(
    spec: object, annotations: dict[str, str], source: str, expected: list[str]
) -> None:
    context = MagicMock(enabled={"service", source})
    context.app.client.list_pages = list_cluster
    services = ServicePlanner(context).source
    for informer in services.related:
        await informer._relist()
    (origin,) = (
        services.plan(parse_service(manifest(spec, hostname="a", **annotations)), {}).hostnames["a"].origins or ()
    )
    assert origin.discovered is not None
    assert [each.value for each in origin.discovered] == expected


def test_unusable_service_targets_are_reported() -> None:
    plan = ServicePlanner(MagicMock(enabled={"clusterip"})).plan
    assert "spec.clusterIP" in plan(parse_service(manifest({}, hostname="a")), {}).skipped[0].message
    mixed = plan(parse_service(manifest({}, hostname="a", target="192.0.2.1,lb.test")), {})
    assert targets(mixed) == {"a": "192.0.2.1"}
    assert "lb.test" in mixed.hostnames["a"].targets.errors[0]


def entry(name: str, kind: str, *values: str, **more: object) -> dict[str, Any]:
    return {"dnsName": f"{name}.test", "recordType": kind, "targets": values, **more}


@pytest.mark.parametrize(
    "bad",
    [
        entry("bad", "A", "lb.test"),
        entry("bad", "MX", "mail.test"),
        entry("bad", "SOA", "x"),
        entry("bad", "A", "192.0.2.2", providerSpecific=[{"name": "endpoint.dns.appthrust.io/backup", "value": ""}]),
    ],
)
def test_unusable_dns_endpoint_entry_freezes_only_its_name(bad: object) -> None:
    desired = plan_dns_endpoint(parse_dns_endpoint(manifest({"endpoints": [bad, entry("a", "A", "192.0.2.1")]})), {})
    assert targets(desired) == {"a.test": "192.0.2.1", "bad.test": ""}
    assert desired.hostnames["bad.test"] == KEEP or desired.hostnames["bad.test"].targets.unknown


@pytest.mark.parametrize("kind", ["A", "TXT"])
def test_incomplete_routing_of_a_dns_endpoint_entry_is_left_to_the_zones(kind: str) -> None:
    entries = [entry("bad", kind, "192.0.2.2", setIdentifier="blue"), entry("a", "A", "192.0.2.1")]
    desired = plan_dns_endpoint(parse_dns_endpoint(manifest({"endpoints": entries})), {})
    assert [name for name, each in desired.hostnames.items() if each.options.unusable] == ["bad.test"]


async def enable_sources(harness: Harness, sources: frozenset[str], *custom_resources: ResourceRef) -> None:
    await harness.stop_manager()
    allow_sources(harness.api, sources)
    for ref in custom_resources:
        await harness.client.apply(CRDS, definition(ref), manager="test")
    await install(harness.client)  # Waits for the CRDs.
    harness.configure(apps=AppsConfig(sources=sources))
    await harness.start_manager()


@pytest.mark.slow
async def test_routes_of_a_listener_set_come_and_go(tmp_path: Path) -> None:
    routes = {"tcp": TCP_ROUTES, "tls": replace(TLS_ROUTES, version="v1alpha2"), "udp": UDP_ROUTES}
    sources = frozenset({"listenerset", "tcproute", "tlsroute", "udproute"})
    listeners = [{"name": name, "port": 443, "protocol": name.upper()} for name in routes]
    accepted = {"conditions": [{"type": "Accepted", "status": "True"}]}
    async with Harness(tmp_path, AppsConfig()) as harness:
        await enable_sources(harness, sources, LISTENER_SETS, *routes.values())
        await harness.zone("zone", "example.test")
        gateway = {"listeners": [], "allowedListeners": {"namespaces": {"from": "All"}}}
        await harness.create(GATEWAYS, "x", gateway, annotations=annotated(target="192.0.2.2"))
        await harness.create(LISTENER_SETS, "x", {"parentRef": {"name": "x"}, "listeners": listeners})
        states = [{"name": name, **accepted} for name in routes]
        await harness.status(LISTENER_SETS, "x", {**accepted, "listeners": states})
        parent = {"kind": LISTENER_SETS.kind, "name": "x"}
        for name, ref in routes.items():
            hostname = annotated(hostname=f"{name}.example.test")
            await harness.create(ref, "x", {"parentRefs": [parent]}, annotations=hostname)
            await harness.status(ref, "x", {"parents": [{"parentRef": parent, **accepted}]})
        await harness.until_records(*((name, "A", "192.0.2.2") for name in routes))

        for ref in routes.values():
            await harness.client.delete(ref, namespace=NAMESPACE, name="x")
        await harness.until_records()


@pytest.mark.slow
async def test_optional_sources_publish_and_merge(tmp_path: Path) -> None:
    old_tls_routes = replace(TLS_ROUTES, version="v1alpha2")
    async with Harness(tmp_path, AppsConfig()) as harness:
        sources = frozenset({"ingress", "grpcroute", "tlsroute", "dnsendpoint"})
        await enable_sources(harness, sources, GRPC_ROUTES, old_tls_routes, DNS_ENDPOINTS)
        await harness.zone("zone", "example.test")
        await harness.create(INGRESSES, "x", {"rules": [{"host": "a.example.test"}]})
        await harness.status(INGRESSES, "x", BALANCED)
        listeners = [{"name": each.lower(), "port": 443, "protocol": each} for each in ("HTTPS", "TLS")]
        await harness.create(GATEWAYS, "x", {"listeners": listeners}, annotations=annotated(target="192.0.2.2"))
        for ref, name in ((GRPC_ROUTES, "a"), (old_tls_routes, "tls")):
            await harness.create(ref, "x", {**PARENTS, "hostnames": [f"{name}.example.test"]})
            await harness.status(ref, "x", ACCEPTED)
        entries = [
            entry("_dmarc.example", "TXT", "v=DMARC1; p=none", '"quoted"'),
            entry("a.example", "A", "192.0.2.3", recordTTL=30),
            entry("a.example", "MX", "10 mail.test"),
        ]
        await harness.create(DNS_ENDPOINTS, "x", {"endpoints": entries})
        tls = ("tls", "A", "192.0.2.2")
        # The Ingress's address is inferred, so it gives way to the DNSEndpoint, as any route does.
        await harness.until_records(tls, ("a", "A", "192.0.2.3"), ("a", "MX", ""), ("_dmarc", "TXT", ""))
        items = (await harness.client.list(RECORD_SETS)).items
        specs = {(each["spec"]["name"], each["spec"]["type"]): each["spec"] for each in items}
        assert specs["a", "A"]["ttl"] == 30
        assert specs["a", "MX"]["mx"] == {"records": [{"preference": 10, "exchange": "mail.test"}]}
        assert set(specs["_dmarc", "TXT"]["txt"]["values"]) == {"v=DMARC1; p=none", "quoted"}
        await harness.stop_manager()
        harness.configure(apps=AppsConfig(sources=sources - {"tlsroute"}))
        await harness.start_manager()
        for ref in (INGRESSES, DNS_ENDPOINTS):
            await harness.client.delete(ref, namespace=NAMESPACE, name="x")
        await harness.until_records(tls, ("a", "A", "192.0.2.2"))
        # The disabled source's hostname stays, while the enabled one's is deleted.
        await harness.client.delete(GRPC_ROUTES, namespace=NAMESPACE, name="x")
        await harness.client.delete(old_tls_routes, namespace=NAMESPACE, name="x")
        await harness.until_records(tls)
        await harness.stop_manager()
        harness.configure(apps=AppsConfig(sources=sources))
        await harness.start_manager()
        await harness.until_records()


@pytest.mark.slow
async def test_proxied_service_is_frozen_by_unsupported_annotation(harness: Harness) -> None:
    await harness.zone("zone", "example.test", provider=CLOUDFLARE.provider.dump())
    annotations = annotated(hostname="a.example.test", target="192.0.2.1", cloudflare_proxied="true")
    await harness.create(SERVICES, "x", {"ports": [{"port": 80}]}, annotations=annotations)
    await harness.until_records(("a", "A", "192.0.2.1"))
    await harness.annotate(
        SERVICES, "x", annotated(hostname="b.example.test", target="192.0.2.2") | annotated(OLD, target="192.0.2.3")
    )
    (key,) = await harness.endpoints()
    await harness.until_reason(key.name, "b.example.test", "False/UnsupportedAnnotation")
    assert await harness.records() == {("a", "A", "192.0.2.1")}
    assert (await harness.client.list(RECORD_SETS)).items[0]["spec"]["options"] == {"ttl": "Auto", "proxied": True}

    async def has_event() -> bool:
        return any(
            each["reason"] == "EndpointAnnotationUnsupported" for each in (await harness.client.list(EVENTS)).items
        )

    await wait_until(has_event)
    await harness.annotate(SERVICES, "x", {f"{OLD}target": None})
    await harness.until_records(("b", "A", "192.0.2.2"))


@pytest.mark.slow
async def test_fields_of_another_field_manager_are_removed(harness: Harness) -> None:
    await harness.zone("zone", "example.test", provider=CLOUDFLARE.provider.dump())
    annotations = annotated(hostname="a.example.test,b.example.test", target="192.0.2.1")
    await harness.create(SERVICES, "x", {"ports": [{"port": 80}]}, annotations=annotations)
    await harness.until_records(("a", "A", "192.0.2.1"), ("b", "A", "192.0.2.1"))
    for ref in (ENDPOINT_RECORD_SETS, RECORD_SETS):
        for each in (await harness.client.list(ref)).items:
            metadata = {"namespace": NAMESPACE, "name": each["metadata"]["name"]}
            copy = {"apiVersion": ref.api_version, "kind": ref.kind, "metadata": metadata, "spec": each["spec"]}
            await harness.client.apply(ref, copy, manager="restore")
    changed = annotated(hostname="a.example.test", target="192.0.2.2", cloudflare_proxied="true")
    await harness.annotate(SERVICES, "x", changed)
    await harness.until_records(("a", "A", "192.0.2.2"))
    assert "ttl" not in (await harness.client.list(RECORD_SETS)).items[0]["spec"]


async def test_merging_stays_within_a_namespace(tmp_path: Path) -> None:
    async with Harness(tmp_path, AppsConfig(record_set_namespace=NAMESPACE)) as harness:
        await harness.create_namespace("team")
        await harness.zone("zone", "example.test", allowedRecordSets=[grant("team", "a")])
        await harness.endpoint("one", ["a.example.test"], "192.0.2.1")
        await harness.endpoint("one", ["a.example.test"], "192.0.2.66", namespace="team")
        await harness.endpoint("two", ["a.example.test"], "192.0.2.2")
        await harness.until_records(("a", "A", "192.0.2.1,192.0.2.2"), ("a", "A", "192.0.2.66"))


async def test_first_hostname_target_wins_until_it_is_removed(harness: Harness) -> None:
    await harness.zone("zone", "example.test")
    await harness.endpoint("one", ["a.example.test"], "one.test")
    await harness.until_records(("a", "CNAME", "one.test"))
    await harness.endpoint("two", ["a.example.test"], "another.test")
    await harness.until_reason("two", "a.example.test", "False/TargetConflict")
    assert await harness.records() == {("a", "CNAME", "one.test")}
    await harness.client.delete(ENDPOINT_RECORD_SETS, namespace=NAMESPACE, name="one")
    await harness.until_records(("a", "CNAME", "another.test"))


async def test_admission_rejects_invalid_overrides(harness: Harness) -> None:
    for override, field in (({"hostname": "b.test"}, r"\[0\].hostname"), ({"hostname": "a.test"}, "spec.targets")):
        with pytest.raises(Invalid, match=field):
            await harness.create(
                ENDPOINT_RECORD_SETS, "x", {"hostnames": ["a.test"], "targets": [], "overrides": [override]}
            )


async def test_unsupported_parent_gets_a_warning(tmp_path: Path) -> None:
    apps = AppsConfig(
        sources=frozenset({"service", "gateway"}),
        deletion_delay_s=0,
    )
    async with Harness(tmp_path, apps) as harness:
        await harness.zone("zone", "example.test")
        await harness.create(HTTP_ROUTES, "x", {"parentRefs": [{"kind": "ListenerSet", "name": "set"}]})

        async def has_warning() -> bool:
            return "EndpointParentUnsupported" in str((await harness.client.list(EVENTS, namespace=NAMESPACE)).items)

        await wait_until(has_warning)
