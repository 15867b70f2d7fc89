"""Tests for the individual rules and size limits of the endpoint sources."""

from typing import Any

import pytest

from controllers.api.endpoint import MAX_PROPERTIES, EndpointRecordSet, EndpointRecordSetSpec, HostnameSpec
from controllers.api.group import SERVICES
from controllers.api.zone_sources import SourceKind
from controllers.apps.source.annotations import (
    HOSTNAMES_ANNOTATION,
    MAX_LIST_ITEMS,
    OPTION_NAMES,
    PREFIXES,
    parse_annotations,
    parse_settings,
)
from controllers.apps.source.controller import SourceController
from controllers.apps.source.dns_endpoint import parse_dns_endpoint, plan_dns_endpoint
from controllers.apps.source.ingress import parse_ingress, plan_ingress
from controllers.apps.source.plan import KEEP
from controllers.apps.source.service import ServicePlanner, parse_service
from controllers.apps.source.traefik import parse_ingress_route, plan_ingress_route
from controllers.apps.source.writer import EndpointWriter, _owner_labels, endpoint_key
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey
from tests.controllers.apps.caches import DELETING, HOSTNAME, NAMESPACE, Caches, status, store
from tests.controllers.apps.source_objects import BALANCED, PUBLISHED, annotated, manifest, source_context, targets

TOO_MANY_NAMES = [f"h{number}.example.test" for number in range(MAX_LIST_ITEMS + 1)]
SERVICE = ObjectKey(NAMESPACE, "web")


@pytest.mark.parametrize("annotation", [HOSTNAMES_ANNOTATION, f"{PREFIXES[0]}hostname", f"{PREFIXES[0]}target"])
def test_oversized_annotation_freezes_the_records(annotation: str) -> None:
    obj = manifest({}, BALANCED)
    obj["metadata"]["annotations"] = {annotation: ",".join(TOO_MANY_NAMES)}
    desired = plan_ingress(parse_ingress(obj), PUBLISHED)
    assert desired.hostnames == {HOSTNAME: KEEP}
    assert f"at most {MAX_LIST_ITEMS} items" in desired.warnings[0].message


def test_oversized_ingress_freezes_the_records() -> None:
    ingress = parse_ingress(manifest({"tls": [{"hosts": TOO_MANY_NAMES * 2}]}, BALANCED))
    assert plan_ingress(ingress, PUBLISHED).hostnames == {HOSTNAME: KEEP}


@pytest.mark.parametrize(
    "entries",
    [
        [{"dnsName": name, "recordType": "A", "targets": ["192.0.2.1"]} for name in TOO_MANY_NAMES],
        [{"dnsName": "a.example.test", "recordType": "A", "targets": ["192.0.2.1"] * 20_000}],
        [{"dnsName": "a.example.test", "recordType": "HIP", "targets": ["2 00 AA== " + ". " * 3000]}] * 2,
        [{"dnsName": "a.example.test", "recordType": "TXT", "targets": ['"" ' * 20_000]}],
    ],
    ids=["entries", "targets", "records", "quoted strings"],
)
def test_oversized_dns_endpoint_freezes_the_records(entries: list[dict[str, Any]]) -> None:
    desired = plan_dns_endpoint(parse_dns_endpoint(manifest({"endpoints": entries})), PUBLISHED)
    assert desired.hostnames == {HOSTNAME: KEEP}
    assert "spec.endpoints must have at most" in desired.warnings[0].message


@pytest.mark.parametrize("entry", [{"recordType": "TXT", "targets": ["a " * 20_000]}, {"targets": ["1.1.1.1"] * 4000}])
def test_words_in_plain_text_and_address_octets_are_not_counted_as_fields(entry: dict[str, Any]) -> None:
    assert not parse_dns_endpoint(manifest({"endpoints": [{"recordType": "A", **entry}]})).too_large


def test_oversized_service_is_not_decoded() -> None:
    with pytest.raises(ValueError, match="externalIPs"):
        parse_service(manifest({"externalIPs": ["192.0.2.1"] * (MAX_LIST_ITEMS + 1)}))


def test_own_hostnames_annotation_has_no_effect_on_a_kind_without_hostnames() -> None:
    assert parse_annotations({HOSTNAMES_ANNOTATION: HOSTNAME}, {"target"}).hostnames == ()


@pytest.mark.parametrize(("alias", "expected"), [("true", "lb.example.net"), ("false", "")])
def test_address_entry_can_have_a_hostname_target_only_as_an_alias(alias: str, expected: str) -> None:
    entry: dict[str, Any] = {"dnsName": HOSTNAME, "recordType": "A", "targets": ["lb.example.net"]}
    entry["providerSpecific"] = [{"name": "alias", "value": alias}]
    assert targets(plan_dns_endpoint(parse_dns_endpoint(manifest({"endpoints": [entry]})), {})) == {HOSTNAME: expected}


def test_pod_requeues_only_the_services_that_select_it_and_publish_pods() -> None:
    planner = ServicePlanner(source_context(Caches(), "service", "headless"))
    for name, spec in {
        "selecting": {"clusterIP": "None", "selector": {"app": "web"}},
        "other-app": {"clusterIP": "None", "selector": {"app": "db"}},
        "balanced": {"type": "LoadBalancer", "selector": {"app": "web"}},
    }.items():
        store(planner._services, name, {"spec": spec}, annotations=annotated(hostname=HOSTNAME))
    pod = store(planner._pods, "pod", {}, labels={"app": "web"})
    assert [key.name for key in planner._map_pod(Change(ObjectKey(NAMESPACE, "pod"), None, pod))] == ["selecting"]


@pytest.mark.parametrize("restored", [True, False])
def test_headless_service_without_pods_keeps_its_names_only_after_a_restore(restored: bool) -> None:
    context = source_context(Caches(), "headless")
    planner = ServicePlanner(context)
    for informer in planner.source.related:
        informer.synced.set()
    service = parse_service(manifest({"clusterIP": "None"}, hostname=HOSTNAME))
    names = [f"db-0.{HOSTNAME}", HOSTNAME]
    published = {
        name: HostnameSpec(hostname=name, sources=("headless",), restored=restored) for name in (*names, "removed.test")
    }
    spec = EndpointRecordSetSpec(hostnames=tuple(published), overrides=tuple(published.values()))
    existing = store(context.endpoints, "existing", {"spec": spec.dump()})
    endpoint = EndpointWriter(context, SERVICES).preview(service.meta, planner.plan(service, published), existing)
    assert set(endpoint["spec"]["hostnames"]) == (set(names) if restored else set())


def test_internal_hostname_of_an_external_name_service_points_to_that_name() -> None:
    planner = ServicePlanner(source_context(Caches(), "externalname"))
    spec = {"type": "ExternalName", "externalName": "lb.example.net"}
    service = parse_service(manifest(spec, internal_hostname=HOSTNAME))
    assert targets(planner.plan(service, {})) == {HOSTNAME: "lb.example.net"}


async def test_terminating_source_object_loses_its_endpoint() -> None:
    caches = Caches()
    context = source_context(caches, "service")
    source = ServicePlanner(context).source
    source.objects.synced.set()
    body = {"spec": {"type": "LoadBalancer"}, "status": BALANCED}
    store(source.objects, SERVICE.name, body, annotations=annotated(hostname=HOSTNAME), **DELETING)
    caches.endpoint(endpoint_key(SERVICES, SERVICE).name, labels=_owner_labels(SERVICES, SERVICE))
    await SourceController(source, context).reconcile(SERVICE)
    caches.client.delete.assert_called_once()


@pytest.mark.parametrize("metadata", [{"labels": {}}, {"labels": _owner_labels(SERVICES, SERVICE), **DELETING}])
async def test_foreign_or_terminating_endpoint_is_not_deleted(metadata: dict[str, Any]) -> None:
    caches = Caches()
    await EndpointWriter(source_context(caches), SERVICES).delete(SERVICE, caches.endpoint(**metadata))
    caches.client.delete.assert_not_called()


@pytest.mark.parametrize(
    ("spec", "annotations", "is_frozen"),
    [
        ({"type": "NodePort"}, {"access": "private"}, True),
        ({"type": "NodePort"}, {"access": "team-only"}, False),
        ({"type": "NodePort"}, {"access": "private", "target": "192.0.2.1"}, False),
        ({"type": "NodePort"}, {"endpoints-type": "HostIP"}, False),
        ({"clusterIP": "None"}, {"endpoints-type": "HostIP"}, True),
        ({"type": "LoadBalancer"}, {"access": "private"}, False),
        ({"type": "LoadBalancer"}, {"healthcheck-mode": "any"}, False),
    ],
)
def test_annotation_freezes_only_the_services_that_it_steers(spec: Any, annotations: Any, is_frozen: bool) -> None:
    metadata = {"name": "x", "annotations": {PREFIXES[0] + name: text for name, text in annotations.items()}}
    parsed = parse_service({"metadata": metadata, "spec": spec}).annotations
    assert (bool(parsed.blockers), len(parsed.warnings())) == (is_frozen, 1)


@pytest.mark.parametrize("name", ["cloudflare/proxied", "dns.example.org/cloudflare-proxied"])
def test_proxy_property_is_read_under_any_prefix(name: str) -> None:
    assert parse_settings([(name, "true")], OPTION_NAMES).options.proxied


@pytest.mark.parametrize(("count", "blockers"), [(MAX_PROPERTIES, 0), (MAX_PROPERTIES + 1, 1)])
def test_webhook_property_counts_once_although_it_has_both_prefixes(count: int, blockers: int) -> None:
    annotations = {f"{prefix}webhook-{number}": "x" for prefix in PREFIXES for number in range(count)}
    parsed = parse_annotations(annotations, {"alias"})
    assert (len(parsed.options.provider_specific or ()), len(parsed.options.unusable or ())) == (
        MAX_PROPERTIES,
        blockers,
    )


def service_endpoint(caches: Caches, reason: str = "Resolved", generation: int = 2) -> EndpointRecordSet:
    """Store the endpoint of SERVICE, with a status that describes generation 2."""
    resolved = status("Resolved", str(reason == "Resolved"), reason)
    publication = {"state": "Live" if reason == "Resolved" else "Refused", "reason": reason}
    placement = {
        "ref": {"namespace": NAMESPACE, "name": "zone"},
        "reason": "Default",
        "message": "",
        "warning": "Private.",
    }
    entry = {"hostname": HOSTNAME, "publication": publication, "placements": [placement]}
    reported = {**resolved, "hostnames": [entry]}
    body = {"spec": {"hostnames": [HOSTNAME]}, "status": reported}
    name, labels = endpoint_key(SERVICES, SERVICE).name, _owner_labels(SERVICES, SERVICE)
    return store(caches.informers.endpoints, name, body, labels=labels, generation=generation)


def test_source_is_requeued_only_for_an_edit_or_a_new_state_of_its_endpoint() -> None:
    caches = Caches()
    context = source_context(caches, "service")
    controller = SourceController(ServicePlanner(context).source, context)

    def requeued(old: EndpointRecordSet | None, new: EndpointRecordSet) -> set[ObjectKey]:
        return set(controller._map_endpoint(Change(new.key, old, new)))

    endpoint = service_endpoint(caches)
    assert requeued(endpoint, service_endpoint(caches)) == set()
    assert requeued(None, endpoint) == {SERVICE}
    assert requeued(endpoint, service_endpoint(caches, generation=3)) == {SERVICE}
    assert requeued(endpoint, service_endpoint(caches, "NotSelected")) == {SERVICE}


@pytest.mark.parametrize(("record_type", "takes_default"), [("CNAME", True), ("TXT", False)])
def test_only_an_address_entry_without_targets_takes_the_default(record_type: str, takes_default: bool) -> None:
    entry = {"dnsName": HOSTNAME, "recordType": record_type, "recordTTL": 60}
    parsed = parse_dns_endpoint({"metadata": {"name": "one"}, "spec": {"endpoints": [entry]}})
    desired = plan_dns_endpoint(parsed, {}).hostnames[HOSTNAME]
    assert (desired.lacks_only_address, desired.options.ttl == 60) == (takes_default, takes_default)


@pytest.mark.parametrize(("target", "takes_default"), [("", True), ("10.0.0.256", False)])
def test_traefik_route_takes_the_default_unless_its_target_is_invalid(target: str, takes_default: bool) -> None:
    metadata = {"name": "one", "annotations": {"external-dns.kubernetes.io/target": target}}
    parsed = parse_ingress_route({"metadata": metadata, "spec": {"routes": [{"match": f"Host(`{HOSTNAME}`)"}]}})
    desired = plan_ingress_route(SourceKind.INGRESS_ROUTE, parsed, {}).hostnames[HOSTNAME]
    assert desired.lacks_only_address is takes_default
