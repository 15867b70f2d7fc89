"""The state of a requested hostname, in Events, doctor, trace and metrics."""

import json
from collections.abc import Iterator
from typing import Any

import pytest
from prometheus_client import REGISTRY

from controllers.api.condition import ORDINARY_CHANGE_S
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.apps.source.events import MAX_PROBLEMS, REPEAT_S
from controllers.runtime.recorder import EVENTS
from lib.base.timestamp import format_now
from lib.kube.client import Client
from lib.kube.errors import Forbidden, KubeError, Unavailable
from tests.simulation.hostnames import ANNOTATION, GATEWAY_API, SETTLE_S, apply, events, findings, gauge, states
from tests.simulator.cluster import Features, Object, run_cluster
from tests.simulator.site import (
    ANCHOR,
    ANCHOR_ADDRESS,
    OTHER_TEAM,
    OUTSIDER,
    PLATFORM,
    SHOP,
    Answers,
    Site,
    create_namespaces,
    only,
)


@pytest.fixture
def site() -> Iterator[Site]:
    with run_cluster(Features(sources=frozenset({"service", "ingress", "gateway"})), 0) as cluster:
        create_namespaces(cluster)
        created = Site(cluster, "example")
        created.create()
        yield created
        assert cluster.world.logged_errors() == ""


def ingress(site: Site, namespace: str, *hosts: str, address: str = "192.0.2.9", **annotations: str) -> Object:
    prefixed = {ANNOTATION + name: value for name, value in annotations.items()}
    metadata = {"namespace": namespace, "name": "web", "annotations": prefixed}
    spec = {"rules": [{"host": each} for each in hosts]}
    obj = {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec}
    apply(site, obj, {"loadBalancer": {"ingress": [{"ip": address}] if address else []}})
    return obj


def test_refused_hostname_is_reported_everywhere_until_it_is_granted(site: Site) -> None:
    obj = ingress(site, OUTSIDER, "shop.example.test")
    (event,) = events(site, OUTSIDER)
    assert (event["type"], event["reason"]) == ("Warning", "HostnameRefused")
    assert event["message"].startswith("shop.example.test is refused (NotAllowedByZone)")
    assert "dns-api zone grant" in event["message"]
    # `kubectl describe` finds Events by UID.
    assert event["involvedObject"]["uid"] == (site.cluster.get(obj) or {})["metadata"]["uid"]
    (finding,) = findings(site)
    assert (finding["result"], finding["subject"]) == ("failed", f"shop.example.test (Ingress {OUTSIDER}/web)")
    trace = site.cluster.cli.run("trace", "shop.example.test")
    assert (trace.code, "refused (NotAllowedByZone)" in trace.stdout.splitlines()[-1]) == (1, True)
    assert gauge("objects", "NotAllowedByZone") == 1
    assert gauge("seconds", "NotAllowedByZone") >= SETTLE_S - 1

    site.granted.append(OUTSIDER)
    site.cluster.apply(site.public_zone())
    site.cluster.world.sleep(SETTLE_S)
    assert events(site, OUTSIDER)[-1]["message"] == "shop.example.test is live."
    assert [each["result"] for each in findings(site)] == ["ok"]
    assert gauge("objects", "NotAllowedByZone") == 0


@pytest.mark.slow
@pytest.mark.parametrize(("namespace", "reason"), [(OUTSIDER, "NotAllowedByZone"), (OTHER_TEAM, "RecordSetConflict")])
def test_fix_names_the_zone_whose_owner_can_help(site: Site, namespace: str, reason: str) -> None:
    ingress(site, SHOP, "www.example.test")
    ingress(site, namespace, "www.example.test", address="192.0.2.10")
    problem, _, fix = events(site, namespace)[-1]["message"].partition("Fix: ")
    assert reason in problem
    assert f"owner of Zone {PLATFORM}/{site.public_zone()['metadata']['name']} " in fix


@pytest.mark.slow
def test_only_a_problem_is_repeated_before_its_event_expires(site: Site) -> None:
    ingress(site, OUTSIDER, "refused.example.test")
    ingress(site, SHOP, "www.example.test")
    ingress(site, SHOP, "www.example.test", address="192.0.2.10")
    site.cluster.world.sleep(REPEAT_S)
    assert [(each["reason"], each["count"]) for each in events(site, OUTSIDER)] == [("HostnameRefused", 1)] * 2
    assert [(each["reason"], each["count"]) for each in events(site, SHOP)] == [("HostnameLive", 1)]


@pytest.mark.slow
@pytest.mark.parametrize("address", ["192.0.2.9", ""])
def test_hostname_is_quiet_until_a_zone_contains_it(site: Site, address: str) -> None:
    ingress(site, OUTSIDER, "www.other.test", address=address)
    site.cluster.world.sleep(2 * ORDINARY_CHANGE_S)
    assert [each for each in site.cluster.list(EVENTS) if each["metadata"]["namespace"] == OUTSIDER] == []
    assert [each["message"] for each in findings(site)] == ["none"]
    assert gauge("objects", "ZoneNotFound") == gauge("objects", "NoTargets") == 0

    Site(site.cluster, "other").create()
    site.cluster.world.sleep(SETTLE_S)
    assert states(site) == {"www.other.test": "Refused/NotAllowedByZone" if address else "Waiting/NoTargets"}


@pytest.mark.slow
def test_hostname_without_an_address_waits_and_then_freezes(site: Site) -> None:
    ingress(site, SHOP, "www.example.test", address="")
    assert (states(site), events(site, SHOP)) == ({"www.example.test": "Waiting/NoTargets"}, [])
    site.cluster.world.sleep(ORDINARY_CHANGE_S)
    assert [(each["type"], each["reason"]) for each in events(site, SHOP)] == [("Normal", "HostnameWaiting")]
    assert [each["result"] for each in findings(site)] == ["warning"]

    ingress(site, SHOP, "www.example.test")
    assert states(site) == {"www.example.test": "Live/Programmed"}
    obj = ingress(site, SHOP, "www.example.test", address="")
    assert states(site) == {"www.example.test": "Frozen/NoTargets"}
    site.cluster.world.sleep(300)
    assert states(site) == {"www.example.test": "Waiting/NoTargets"}
    site.public.wait_for("www")
    site.cluster.delete(obj)
    site.cluster.world.sleep(SETTLE_S)
    assert (site.cluster.list(ENDPOINT_RECORD_SETS), gauge("objects", "NoTargets")) == ([], 0)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("annotations", "reason"), [({"alias": "perhaps"}, "UnsupportedAnnotation"), ({"target": "1.2.3"}, "InvalidTarget")]
)
def test_mistake_freezes_a_published_hostname_and_refuses_a_new_one(
    site: Site, annotations: dict[str, str], reason: str
) -> None:
    ingress(site, SHOP, "old.example.test")
    ingress(site, SHOP, "old.example.test", "new.example.test", **annotations)
    assert states(site) == {"old.example.test": f"Frozen/{reason}", "new.example.test": f"Refused/{reason}"}
    assert f"is frozen ({reason})" in site.cluster.cli.ok("trace", "old.example.test").splitlines()[-1]


@pytest.mark.slow
def test_hostname_is_frozen_while_its_source_is_disabled(site: Site) -> None:
    def restart(*sources: str) -> None:
        site.cluster.remove_managers()
        site.cluster.features = Features(sources=frozenset(sources))
        site.cluster.restore_managers()
        site.cluster.world.sleep(3 * SETTLE_S)

    ingress(site, SHOP, "www.example.test", "www.other.test")
    restart("service")
    ingress(site, SHOP, "www.example.test", "www.other.test", address="192.0.2.10")
    assert (states(site), site.public.answers("www")) == (
        {"www.example.test": "Frozen/SourceDisabled"},
        only("192.0.2.9"),
    )
    assert [each["result"] for each in findings(site)] == ["failed"]

    restart("ingress")
    assert (states(site), site.public.answers("www")) == ({"www.example.test": "Live/Programmed"}, only("192.0.2.10"))


@pytest.mark.slow
def test_many_refused_hostnames_cause_few_events_and_findings(site: Site) -> None:
    hosts = [f"h{number}.example.test" for number in range(200)]
    ingress(site, OUTSIDER, *hosts)
    ingress(site, SHOP, "not.granted.example.test")
    (event,) = events(site, OUTSIDER)
    assert "and 195 more are refused" in event["message"]
    subjects = [each["subject"] for each in findings(site)]
    assert (len(subjects), f"not.granted.example.test (Ingress {SHOP}/web)" in subjects) == (12, True)

    # Each of these has a message of its own.
    entries = ",".join(
        f"{'x' * (64 + number)}.example.test,{'!#$%&()+=?'[number]}.example.test" for number in range(10)
    )
    ingress(site, OTHER_TEAM, "www.example.test", hostname=entries)
    assert 0 < len([each for each in events(site, OTHER_TEAM) if each["type"] == "Warning"]) <= MAX_PROBLEMS


@pytest.mark.slow
def test_each_route_of_a_shared_gateway_gets_only_its_own_state(site: Site) -> None:
    listener = {"name": "http", "port": 80, "protocol": "HTTP", "allowedRoutes": {"namespaces": {"from": "All"}}}
    gateway = {"apiVersion": GATEWAY_API, "kind": "Gateway", "metadata": {"namespace": PLATFORM, "name": "edge"}}
    gateway["spec"] = {"gatewayClassName": "any", "listeners": [listener]}
    apply(site, gateway, {"addresses": [{"type": "IPAddress", "value": "192.0.2.9"}]})

    def route(namespace: str, accepted: str) -> None:
        parent = {"namespace": PLATFORM, "name": "edge"}
        obj = {"apiVersion": GATEWAY_API, "kind": "HTTPRoute", "metadata": {"namespace": namespace, "name": "web"}}
        obj["spec"] = {"hostnames": ["www.example.test"], "parentRefs": [parent]}
        since = "2000-01-01T00:00:00Z" if accepted == "False" else format_now()
        condition = {"type": "Accepted", "status": accepted, "reason": "Test", "lastTransitionTime": since}
        apply(site, obj, {"parents": [{"parentRef": parent, "controllerName": "a/b", "conditions": [condition]}]})

    route(OTHER_TEAM, "False")
    route(SHOP, "True")
    assert [each["message"] for each in events(site, SHOP)] == ["www.example.test is live."]
    assert {each["reason"] for each in events(site, OTHER_TEAM)} == {"HostnameRefused"}
    assert not any(SHOP in each["message"] for each in events(site, OTHER_TEAM))
    assert events(site, PLATFORM, "edge") == []


@pytest.mark.slow
def test_alias_annotation_replaces_a_cname_without_a_gap(site: Site) -> None:
    seen: Answers = set()
    ingress(site, PLATFORM, "www.example.test", target=f"{ANCHOR}.example.test")
    site.cluster.zone_listeners.append(lambda *_: seen.update(site.public.answers("www")))
    ingress(site, PLATFORM, "www.example.test", target=f"{ANCHOR}.example.test", alias="true")
    assert (site.public.answers("www", "CNAME"), site.public.answers("www")) == (only(), only(ANCHOR_ADDRESS))
    assert states(site) == {"www.example.test": "Live/Programmed"}
    ingress(site, PLATFORM, "www.example.test", target=f"{ANCHOR}.example.test")
    assert (site.public.answers("www", "CNAME") != only(), seen) == (True, only(ANCHOR_ADDRESS))


WRONG_CA = Unavailable("Internal error occurred: failed calling webhook: x509: unknown authority", code=500)
NO_PERMISSION = Forbidden('things "web" is forbidden: User "manager" cannot patch resource "things"', code=403)


def fail_writes(patch: pytest.MonkeyPatch, plural: str, error: KubeError) -> None:
    request = Client._request

    async def failing(client: Client, method: str, path: str, *args: Any, **options: Any) -> bytes:
        if method != "GET" and f"/{plural}" in path:
            raise error.with_traceback(None)
        return await request(client, method, path, *args, **options)

    patch.setattr(Client, "_request", failing)


def blocked_s() -> float:
    labels = ({"controller": each} for each in ("endpoint-ingress", "endpoint", "core"))
    return max(REGISTRY.get_sample_value("dns_api_reconcile_blocked_seconds", each) or 0 for each in labels)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("plural", "error", "reason"),
    [
        ("endpointrecordsets", WRONG_CA, "EndpointWriteFailed"),
        ("endpointrecordsets", NO_PERMISSION, "EndpointWriteFailed"),
        ("recordsets", WRONG_CA, "EndpointWriteFailed"),
        ("zoneunits", WRONG_CA, "HostnameWaiting"),
    ],
)
def test_lasting_write_failure_is_reported_until_it_ends(
    site: Site, plural: str, error: KubeError, reason: str
) -> None:
    ingress(site, SHOP, "www.example.test")
    with pytest.MonkeyPatch.context() as patch:
        fail_writes(patch, plural, error)
        ingress(site, SHOP, "www.example.test", address="192.0.2.10")
        assert [each["reason"] for each in events(site, SHOP)] == ["HostnameLive"]
        site.cluster.world.sleep(3 * ORDINARY_CHANGE_S)
        assert events(site, SHOP)[-1]["reason"] == reason
        assert ORDINARY_CHANGE_S < blocked_s() < 3 * ORDINARY_CHANGE_S + SETTLE_S
    site.cluster.world.sleep(5 * ORDINARY_CHANGE_S)
    assert (events(site, SHOP)[-1]["reason"], blocked_s()) == ("HostnameLive", 0)


@pytest.mark.slow
@pytest.mark.parametrize(
    "message",
    [
        'things "web" is forbidden: exceeded quota: dns',
        f'admission webhook "policy" denied the request: {NO_PERMISSION}',
    ],
)
def test_rejected_content_is_not_a_write_failure(site: Site, monkeypatch: pytest.MonkeyPatch, message: str) -> None:
    fail_writes(monkeypatch, "endpointrecordsets", Forbidden(message, code=403))
    ingress(site, SHOP, "www.example.test")
    site.cluster.world.sleep(3 * ORDINARY_CHANGE_S)
    assert ({each["reason"] for each in events(site, SHOP)}, blocked_s()) == ({"EndpointRejected"}, 0)


@pytest.mark.slow
def test_columns_show_the_worst_state(site: Site) -> None:
    def columns(namespace: str) -> list[str]:
        return site.cluster.cli.run("get", "ers", "-n", namespace).stdout.splitlines()[1].split()[2:4]

    ingress(site, SHOP, "www.other.test")
    assert columns(SHOP) == ["Ignored", "ZoneNotFound"]
    ingress(site, SHOP, "www.example.test", "www.other.test")
    assert columns(SHOP) == ["Live", "Programmed"]
    ingress(site, OTHER_TEAM, "free.example.test", "www.example.test", address="192.0.2.11")
    assert columns(OTHER_TEAM) == ["Refused", "RecordSetConflict"]
    ingress(site, SHOP, "www.example.test", address="192.0.2.10", alias="perhaps")
    assert columns(SHOP) == ["Frozen", "UnsupportedAnnotation"]


@pytest.mark.slow
@pytest.mark.parametrize("change", ["create", "edit", "delete", "unseen edit"])
def test_doctor_fails_a_pending_change_only_after_a_while(change: str, monkeypatch: pytest.MonkeyPatch) -> None:
    with run_cluster(Features(providers=["route53"], sources=frozenset({"ingress"})), 0) as cluster:

        def results() -> set[str]:
            found = json.loads(cluster.cli.run("doctor", "-o", "json").stdout)["findings"]
            return {each["result"] for each in found if each["check"] in ("objects", "hostnames")}

        create_namespaces(cluster)
        site = Site(cluster, "example", "route53")
        site.create()
        obj = ingress(site, SHOP, "www.example.test")
        cluster.world.sleep(2 * ORDINARY_CHANGE_S)
        backend: Any = cluster.backends["route53"]
        backend._aws.route53.pending_s = lambda: 86_400.0
        if change == "unseen edit":
            fail_writes(monkeypatch, "zoneunits", WRONG_CA)
        if change == "delete":
            cluster.delete(obj)
            cluster.world.sleep(SETTLE_S)
        elif change == "create":
            ingress(site, OTHER_TEAM, "new.example.test")
        else:
            ingress(site, SHOP, "www.example.test", address="192.0.2.10")
        assert results() == {"ok", "warning"}, cluster.cli.run("doctor").stdout
        cluster.world.sleep(ORDINARY_CHANGE_S)
        assert "failed" in results()
