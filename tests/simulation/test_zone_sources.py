"""A Zone's source filters and defaults, in a public zone at Cloudflare and a LAN view of it."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from controllers.api.condition import ORDINARY_CHANGE_S
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import RECORD_SETS
from controllers.apps.source.writer import NO_TARGETS_GRACE_S
from controllers.runtime.recorder import EVENTS
from lib.base.timestamp import format_now
from lib.kube.objects import MAX_METADATA_ENTRIES
from tests.simulation.hostnames import ANNOTATION, GATEWAY_API, SETTLE_S, apply, states
from tests.simulator.cluster import INTERNAL_GROUP, Features, Object, run_cluster
from tests.simulator.site import OTHER_TEAM, PLATFORM, SHOP, Change, Site, View, create_namespaces, manifest, only
from tests.support.gateway_move import without

pytestmark = pytest.mark.slow

PUBLIC, PRIVATE, DEFAULT, TUNNEL = "203.0.113.1", "10.0.0.1", "203.0.113.99", "0a1b.cfargotunnel.com"
EVERYONE = [{"namespaces": {"from": "All"}}]
WWW, LIVE = "www.example.test", "Live/Programmed"


@pytest.fixture
def site() -> Iterator[Site]:
    sources = frozenset({"service", "ingress", "gateway", "dnsendpoint"})
    with run_cluster(Features(providers=("cloudflare",), sources=sources)) as cluster:
        create_namespaces(cluster)
        created = Site(cluster, "example", "cloudflare")
        created.create()
        ownership = {"mode": "Snapshot", "ownerID": "prod"}
        cluster.patch(created.public.zone_class(), {"spec": {"parameters": {"ownership": ownership}}})
        cluster.apply(created.public.zone(allowedRecordSets=EVERYONE))
        yield created
        assert cluster.world.logged_errors() == ""


def configure(site: Site, *options: str, zone: str = "example") -> str:
    done = site.cluster.cli.run("zone", "sources", zone, "-n", PLATFORM, "--yes", *options)
    assert done.code == 0, done
    site.cluster.world.sleep(2 * SETTLE_S)
    return done.stdout


def add_lan(site: Site) -> View:
    lan = View(site.cluster, "lan", site.domain, group=INTERNAL_GROUP)
    site.cluster.apply(lan.zone_class(), lan.zone(allowedRecordSets=EVERYONE, sources={"select": [{}]}))
    return lan


def ingress(site: Site, label: str, annotations: Object, address: str = PUBLIC, namespace: str = SHOP) -> Object:
    spec = {"rules": [{"host": f"{label}.{site.domain}"}]}
    obj = manifest("Ingress", namespace, label, spec, "networking.k8s.io/v1")
    obj["metadata"]["annotations"] = annotations
    apply(site, obj, {"loadBalancer": {"ingress": [{"ip": address}] if address else []}})
    return obj


def gateway(site: Site, name: str, *addresses: str) -> Object:
    listener = {"name": "http", "port": 80, "protocol": "HTTP"}
    obj = manifest("Gateway", SHOP, name, {"gatewayClassName": "any", "listeners": [listener]}, GATEWAY_API)
    obj["metadata"]["labels"] = {"traffic": name}
    apply(site, obj, {"addresses": [{"type": "IPAddress", "value": each} for each in addresses]})
    return obj


def route(site: Site, label: str, *gateways: str, accepted: bool = True) -> None:
    refs = [{"name": each} for each in gateways]
    obj = manifest("HTTPRoute", SHOP, label, {"hostnames": [f"{label}.{site.domain}"], "parentRefs": refs}, GATEWAY_API)
    condition = {"type": "Accepted", "status": "True", "reason": "Accepted", "message": ""}
    parent = {"controllerName": "example.test/any", "conditions": [condition | {"lastTransitionTime": format_now()}]}
    apply(site, obj, {"parents": [parent | {"parentRef": each} for each in refs if accepted]})


def at_cloudflare(site: Site, label: str) -> list[tuple[str, bool, int]]:
    backend: Any = site.cluster.backends["cloudflare"]
    records = backend._state.records[backend._zone_id(site.domain)].values()
    name = f"{label}.{site.domain}"
    return [(each["content"], each["proxied"], each["ttl"]) for each in records if each["name"] == name]


def assert_quiet(site: Site) -> None:
    site.cluster.world.sleep(2 * ORDINARY_CHANGE_S)
    events = [each for each in site.cluster.list(EVENTS) if each["metadata"]["namespace"] in (SHOP, OTHER_TEAM)]
    assert [each["message"] for each in events if each["type"] == "Warning"] == []
    findings = json.loads(site.cluster.cli.run("doctor", "-o", "json").stdout)["findings"]
    assert [each for each in findings if each["check"] in ("objects", "hostnames") and each["result"] != "ok"] == []


@pytest.mark.parametrize("selector", ["gateway=*/external", "gateway-labels=traffic=external"])
def test_internal_gateway_stays_out_of_the_public_zone(site: Site, selector: str) -> None:
    configure(site, "--select", selector)
    external = gateway(site, "external", PUBLIC)
    gateway(site, "internal", PRIVATE)
    route(site, "vault", "internal")
    route(site, "pending", "internal", accepted=False)
    route(site, "www", "internal", "external")
    assert (site.public.answers("vault"), site.public.answers("www")) == (only(), only(PUBLIC))
    assert_quiet(site)

    site.cluster.delete(external)
    site.cluster.world.sleep(2 * SETTLE_S)
    assert (site.public.answers("www"), states(site)[WWW]) == (only(PUBLIC), "Frozen/NoTargets")


def test_filtered_objects_are_quiet_and_hold_nothing(site: Site) -> None:
    hidden = {"a.test/hide": "true"}
    filters = ("--select=annotations=a.test/hide notin (true)", "--exclude-hostname=test-.*")
    configure(site, *filters, "--option=ignore-ingress-tls")
    ingress(site, "www", hidden, PRIVATE, OTHER_TEAM)
    ingress(site, "broken", hidden | {ANNOTATION + "cloudflare-proxied": "perhaps"})
    ingress(site, "pending", hidden, "")
    ingress(site, "test-1", {})
    www = ingress(site, "www", {})
    site.cluster.patch(www, {"spec": {"tls": [{"hosts": [WWW, "tls.example.test"]}]}})
    assert_quiet(site)
    assert [site.public.answers(each) for each in ("www", "test-1", "tls")] == [only(PUBLIC), only(), only()]
    assert "spec.sources.hostnames" in site.cluster.cli.run("trace", "test-1.example.test").stdout

    configure(site, "--select=none", "--exclude-hostname=none", "--option=none")
    assert site.public.answers("test-1") == site.public.answers("tls") == only(PUBLIC)
    assert states(site)["broken.example.test"] == "Refused/UnsupportedAnnotation"


def test_edited_selector_never_applies_an_old_result(site: Site, tmp_path: Path) -> None:
    configure(site, "--select", "annotations=!a")
    www = ingress(site, "www", {"token": "secret"})
    ingress(site, "vault", {"a": "secret", "b": "secret" * 1000})
    seen: set[frozenset[str]] = set()
    site.cluster.listeners.append(
        lambda _: seen.add(frozenset(each["metadata"]["uid"] for each in site.cluster.list(RECORD_SETS)))
    )
    configure(site, "--select", "annotations=!b")
    assert_quiet(site)
    assert (len(seen), states(site)) == (1, {WWW: LIVE, "vault.example.test": "Refused/NotSelected"})

    before = site.cluster.list(ENDPOINT_RECORD_SETS)
    site.cluster.patch(www, {"metadata": {"annotations": {"token": "new"}, "labels": {"version": "2"}}})
    site.cluster.world.sleep(SETTLE_S)
    assert site.cluster.list(ENDPOINT_RECORD_SETS) == before
    assert "secret" not in str(before)

    sources = {"select": [{"annotations": {"matchLabels": {"a": "secret"}}}]}
    (tmp_path / "zone.yaml").write_text(json.dumps(site.public.zone(allowedRecordSets=EVERYONE, sources=sources)))
    plan = site.cluster.cli.run("plan", "--force", "-f", str(tmp_path / "zone.yaml")).stdout
    assert ("+ vault A" in plan, f"{WWW} A of Ingress shop/www is left out" in plan) == (True, True), plan
    assert "would not publish" not in plan


def test_object_with_too_many_annotations_is_frozen(site: Site) -> None:
    configure(site, "--select", "annotations=!hide")
    ingress(site, "www", {})
    ingress(site, "www", {f"a{each}": "" for each in range(MAX_METADATA_ENTRIES)} | {"hide": ""}, PRIVATE)
    assert (site.public.answers("www"), states(site)) == (only(PUBLIC), {WWW: "Frozen/SourceUnknown"})


def test_proxy_default_makes_a_tunnel_live_and_leaves_the_lan_view_alone(site: Site) -> None:
    lan = add_lan(site)
    ingress(site, "www", {ANNOTATION + "target": TUNNEL})
    assert states(site) == {WWW: "Refused/TunnelNotProxied"}
    assert site.cluster.cli.run("trace", WWW).code == 1

    assert "proxied=true" in configure(site, "--default=proxied=true", "--default=ttl=1")
    ingress(site, "direct", {ANNOTATION + "cloudflare-proxied": "false"})
    ingress(site, "annotated", {ANNOTATION + "cloudflare-proxied": "true"})
    entries = [
        {"dnsName": "text.example.test", "recordType": "TXT", "targets": ["a"]},
        {"dnsName": "a._domainkey.example.test", "recordType": "CNAME", "targets": ["mail.example.net"]},
    ]
    site.cluster.apply(manifest("DNSEndpoint", PLATFORM, "mail", {"endpoints": entries}, "externaldns.k8s.io/v1alpha1"))
    site.cluster.world.sleep(SETTLE_S)
    assert at_cloudflare(site, "www") == [(TUNNEL, True, 1)]
    assert [at_cloudflare(site, each)[0][1:] for each in ("direct", "text", "a._domainkey")] == [(False, 1)] * 3
    assert (lan.answers("annotated"), set(states(site).values())) == (only(PUBLIC), {LIVE})
    refused = site.cluster.cli.run("zone", "sources", "lan", "-n", PLATFORM, "--default=proxied=true")
    assert "defaults.proxied" in refused.stderr


def test_default_target_serves_sources_without_an_address(site: Site) -> None:
    lan = add_lan(site)
    configure(site, "--select=gateway=*/tunnel", "--select=kind=Ingress")
    gateway(site, "tunnel")
    gateway(site, "internal", PRIVATE)
    route(site, "both", "internal", "tunnel")
    route(site, "unaccepted", "tunnel", accepted=False)
    ingress(site, "new", {}, "")
    www = ingress(site, "www", {})
    configure(site, f"--default=targets={DEFAULT}")
    labels = ("both", "unaccepted", "new", "www")
    assert [site.public.answers(each) for each in labels] == [only(DEFAULT), only(), only(DEFAULT), only(PUBLIC)]
    assert [lan.answers(each) for each in labels] == [only(PRIVATE), only(), only(), only(PUBLIC)]
    assert states(site)["new.example.test"] == states(site)["both.example.test"] == LIVE

    site.cluster.apply(without(www, "spec") | {"status": {}}, subresource="status")
    site.cluster.world.sleep(NO_TARGETS_GRACE_S - SETTLE_S)
    assert site.public.answers("www") == only(PUBLIC)
    site.cluster.world.sleep(3 * SETTLE_S)
    assert (site.public.answers("www"), lan.answers("www")) == (only(DEFAULT), only())

    configure(site, "--default=none")
    assert (site.public.answers("www"), states(site)[WWW]) == (only(), "Waiting/NoTargets")


def test_new_child_zone_keeps_internal_names_internal(site: Site) -> None:
    lan = add_lan(site)
    configure(site, "--select=annotations=public", "--default=proxied=true", "--default=ttl=1")
    ingress(site, "vault.dev", {}, PRIVATE, OTHER_TEAM)
    ingress(site, "app.dev", {"public": ""})
    child = View(site.cluster, "dev", f"dev.{site.domain}")
    site.cluster.apply(child.zone_class())
    create = ("zone", "create", child.domain, "-n", PLATFORM, "--name=dev", "--zone-class=dev")
    assert "vault.dev.example.test A out of Zone lan" in site.cluster.cli.run(*create, "--dry-run").stderr
    configure(site, "--option=cover-child-zones", zone="lan")

    done = site.cluster.cli.run(*create)

    assert (done.code, "out of Zone" in done.stderr) == (0, False), done
    assert "Default" not in configure(site, zone="dev")  # Both apply only to Cloudflare.
    assert (child.answers("app"), child.answers("vault")) == (only(PUBLIC), only())
    assert lan.answers("vault.dev") == only(PRIVATE)


def test_lan_view_covers_the_child_zone_of_the_public_view(site: Site) -> None:
    lan = add_lan(site)
    configure(site, "--select=annotations=public")
    configure(site, "--option=cover-child-zones", zone="lan")
    ingress(site, "vault.dev", {}, PRIVATE, OTHER_TEAM)
    site.cluster.apply(lan.record_set(Change(OTHER_TEAM, "nas.dev", PRIVATE)))
    lan.wait_for("nas.dev", PRIVATE)

    child = View(site.cluster, "dev", f"dev.{site.domain}", "cloudflare")
    site.cluster.backends["cloudflare"].prepare_zone(child.domain)
    sources = {"select": [{"namespaces": [SHOP]}]}
    zone = child.zone(allowedRecordSets=EVERYONE, zoneClassRef={"name": "example"}, sources=sources, delegation={})
    site.cluster.apply(zone)
    site.cluster.world.sleep(6 * SETTLE_S)
    ingress(site, "app.dev", {"public": ""})
    assert (lan.answers("app.dev"), lan.answers("vault.dev")) == (only(PUBLIC), only(PRIVATE))
    assert (child.answers("app"), child.answers("vault")) == (only(PUBLIC), only())
    assert (at_cloudflare(site, "app.dev"), set(states(site).values())) == ([], {LIVE})
    ingress(site, "nas.dev", {})
    assert (child.answers("nas"), lan.answers("nas.dev")) == (only(PUBLIC), only(PRIVATE))


def test_lan_view_ignores_target_annotations(site: Site) -> None:
    lan = add_lan(site)
    annotated = {ANNOTATION + "target": PUBLIC}
    www = ingress(site, "www", annotated, PRIVATE)
    site.cluster.patch(gateway(site, "external", "10.0.0.2"), {"metadata": {"annotations": annotated}})
    gateway(site, "internal", "10.0.0.3")
    route(site, "app", "external")
    route(site, "both", "external", "internal")
    metadata = {"annotations": annotated | {ANNOTATION + "hostname": "db.example.test"}}
    service = manifest("Service", SHOP, "db", {"type": "LoadBalancer", "ports": [{"port": 5432}]}, "v1")
    service["metadata"] |= metadata
    apply(site, service, {"loadBalancer": {"ingress": [{"ip": "10.0.0.4"}]}})
    labels = ("www", "app", "both", "db")
    endpoints = [each["spec"] for each in site.cluster.list(ENDPOINT_RECORD_SETS)]

    assert "ignore-target-annotations" in configure(site, "--option=ignore-target-annotations", zone="lan")
    expected = [only(PRIVATE), only("10.0.0.2"), only("10.0.0.2", "10.0.0.3"), only("10.0.0.4")]
    assert [lan.answers(each) for each in labels] == expected
    assert [site.public.answers(each) for each in labels] == [only(PUBLIC)] * len(labels)
    assert [each["spec"] for each in site.cluster.list(ENDPOINT_RECORD_SETS)] == endpoints
    ingress(site, "new", annotated, "")
    assert (lan.answers("new"), site.public.answers("new")) == (only(), only(PUBLIC))

    # A load balancer that restarts has the usual grace period.
    site.cluster.apply(without(www, "spec") | {"status": {}}, subresource="status")
    site.cluster.world.sleep(NO_TARGETS_GRACE_S - SETTLE_S)
    assert lan.answers("www") == only(PRIVATE)
    site.cluster.world.sleep(3 * SETTLE_S)
    assert (lan.answers("www"), site.public.answers("www")) == (only(), only(PUBLIC))

    configure(site, "--option=none", zone="lan")
    assert [lan.answers(each) for each in labels] == [only(PUBLIC)] * len(labels)


def test_records_that_need_the_proxy_stay_out_of_the_lan_view(site: Site) -> None:
    lan = add_lan(site)
    configure(site, "--select=kind=DNSEndpoint", "--default=proxied=true")
    site.cluster.patch(lan.zone(), {"spec": {"include": {"name": "example"}}})
    entries = [
        {"dnsName": "edge.example.test", "recordType": "CNAME", "targets": [TUNNEL]},
        {"dnsName": "tunnel.example.test", "recordType": "CNAME", "targets": [TUNNEL]},
        {"dnsName": "worker.example.test", "recordType": "AAAA", "targets": ["100::"]},
    ]
    site.cluster.apply(manifest("DNSEndpoint", SHOP, "edge", {"endpoints": entries}, "externaldns.k8s.io/v1alpha1"))
    ingress(site, "edge", {}, PRIVATE)
    ingress(site, "www", {ANNOTATION + "target": TUNNEL}, PRIVATE)
    site.cluster.world.sleep(2 * SETTLE_S)

    assert (at_cloudflare(site, "edge"), lan.answers("edge")) == ([(TUNNEL, True, 1)], only(PRIVATE))
    in_lan = [each["spec"] for each in site.cluster.list(RECORD_SETS) if each["spec"]["zoneRef"]["name"] == "lan"]
    assert {"tunnel", "worker", "www"}.isdisjoint(each["name"] for each in in_lan)
    assert states(site) == {WWW: "Refused/ProxyRequired"} | {each["dnsName"]: LIVE for each in entries}
    failures = [each["message"] for each in site.cluster.list(EVENTS) if each["reason"] == "IncludeFailed"]
    assert [any(label in each for each in failures) for label in ("tunnel", "worker")] == [True, True]

    site.cluster.cli.run("record", "add", "by-hand", "CNAME", f"{TUNNEL}.", "--zone=lan", "-n", PLATFORM)
    site.cluster.world.sleep(SETTLE_S)
    listed = site.cluster.cli.run("record", "list", "--zone=lan", "-n", PLATFORM).stdout
    assert ["Broken" in each for each in listed.splitlines() if each.startswith("by-hand")] == [True], listed
