"""A source's hostname is not live, and its team or the Zone's owner follows the advice in the status."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import pytest

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import RECORD_SETS
from tests.simulation.hostnames import create, events, run_route53_site
from tests.simulation.orphans import SETTLE_S, run_tracked_zone
from tests.simulation.tracked_zones import (
    NEW,
    OLD,
    PLAIN_BALANCER,
    expose,
    ingress,
    publications,
    records_at,
    run_second_site,
    wait_for_records,
)
from tests.simulator.cluster import Features, Object, run_cluster
from tests.simulator.site import PLATFORM, SHOP, Site, View, create_namespaces
from tests.support.advice import find_commands
from tests.support.objects import to_yaml

pytestmark = pytest.mark.slow

FOR_ALL: Final[Object] = {"namespaces": {"from": "All"}}
RETRY_S: Final = 3600.0
"""The longest delay before a RecordSet that Route 53 has rejected is tried again."""


def settled_publication(site: Site) -> Object:
    site.cluster.world.sleep(2 * SETTLE_S)
    (publication,) = publications(site.cluster)
    return publication


def take_over(site: Site, zone: Object, label: str) -> None:
    site.cluster.patch(zone, {"spec": {"takeovers": [{"name": label, "namespace": SHOP}]}})


@pytest.mark.parametrize(("target", "record"), [(NEW, f"A {NEW}"), (PLAIN_BALANCER, f"CNAME {PLAIN_BALANCER}")])
def test_hostname_of_another_cluster_is_published_once_that_cluster_removes_it(target: str, record: str) -> None:
    with run_tracked_zone("route53") as (prod, zone), run_second_site(prod, zone, "green") as green:
        expose(prod, "www", OLD)
        wait_for_records(prod, "www", f"A {OLD}")
        expose(green, "www", target)
        fix = settled_publication(green)["fix"]
        assert "remove or release" in fix
        assert "spec.takeovers" not in fix
        assert "prod" not in events(green, SHOP, "www")[-1]["message"]

        take_over(green, zone, "www")
        assert (settled_publication(green)["fix"], records_at(green, "www")) == (fix, {f"A {OLD}"})

        prod.cluster.delete(ingress("www"))
        wait_for_records(green, "www", record, timeout_s=RETRY_S)
        assert settled_publication(green)["state"] == "Live"


def test_record_without_an_owner_is_taken_over_although_another_cluster_has_a_txt_record_there() -> None:
    with run_tracked_zone("route53") as (prod, zone), run_second_site(prod, zone, "green") as green:
        prod.cluster.backends["route53"].set_addresses(prod.domain, f"www.{prod.domain}", OLD)
        text = prod.public.record_set(prod.change(PLATFORM, "www"))
        del text["spec"]["a"]
        text["spec"] |= {"type": "TXT", "txt": {"values": ["verified"]}}
        prod.cluster.apply(text)
        prod.cluster.world.sleep(2 * SETTLE_S)
        assert records_at(prod, "www") == {f"A {OLD}", 'TXT "verified"'}
        expose(green, "www", NEW)
        assert "spec.takeovers" in settled_publication(green)["fix"]

        take_over(green, zone, "www")
        wait_for_records(green, "www", f"A {NEW}", 'TXT "verified"', timeout_s=RETRY_S)
        assert settled_publication(green)["state"] == "Live"


@pytest.mark.parametrize(("target", "record"), [(NEW, f"A {NEW}"), (PLAIN_BALANCER, f"CNAME {PLAIN_BALANCER}")])
def test_change_under_the_guard_is_published_after_the_advised_confirmation(target: str, record: str) -> None:
    labels = [f"host{number}" for number in range(12)]
    with run_route53_site(internal=True) as site:
        cluster = site.cluster

        def point_at(address: str) -> None:
            for label in labels:
                expose(site, label, address)
            cluster.world.sleep(4 * SETTLE_S)

        point_at(OLD)
        cluster.patch(site.public.zone_class(), {"spec": {"changeGuard": {"maxPercent": 30}}})
        point_at(target)
        assert {each["state"] for each in publications(cluster)} == {"Frozen"}
        assert records_at(site, labels[0]) == {f"A {OLD}"}

        (confirm,) = find_commands(events(site, SHOP, labels[0])[-1]["message"])
        cluster.cli.ok(*confirm, "--yes")
        cluster.world.sleep(4 * SETTLE_S)
        assert {each["state"] for each in publications(cluster)} == {"Live"}
        assert [records_at(site, each) for each in labels] == [{record}] * len(labels)


@contextmanager
def run_granting_site(*grants: Object) -> Iterator[Site]:
    with run_cluster(Features(providers=("route53",), sources=frozenset({"ingress", "dnsendpoint"}))) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", "route53")
        site.create()
        cluster.apply(site.public.zone(allowedRecordSets=list(grants)))
        yield site


def grant(*types: str) -> Object:
    return FOR_ALL | {"records": [{"name": {"pattern": ".*"}, "types": list(types)}]}


def dns_endpoint(site: Site, label: str, **targets: str) -> Object:
    name = f"{label}.{site.domain}"
    entries = [{"dnsName": name, "recordType": kind, "targets": [target]} for kind, target in targets.items()]
    return {
        "apiVersion": "externaldns.k8s.io/v1alpha1",
        "kind": "DNSEndpoint",
        "metadata": {"namespace": SHOP, "name": "proof"},
        "spec": {"endpoints": entries},
    }


def names_with_address(site: Site) -> set[str]:
    return {each["spec"]["name"] for each in site.cluster.list(RECORD_SETS) if each["spec"]["type"] == "A"}


def test_refused_type_is_predicted_and_reported_until_it_is_granted(tmp_path: Path) -> None:
    with run_granting_site(FOR_ALL) as site:
        cluster = site.cluster
        endpoint = dns_endpoint(site, "www", TXT="verified")
        expose(site, "www", OLD)
        wait_for_records(site, "www", f"A {OLD}")

        (file := tmp_path / "endpoint.yaml").write_text(to_yaml(endpoint))
        plan = cluster.cli.run("plan", "-f", str(file)).stdout
        (note,) = (each for each in plan.splitlines() if "would not publish" in each)
        assert f"DNSEndpoint {SHOP}/proof" in note
        assert "type TXT" in note

        create(site, endpoint)
        expose(site, "www", NEW)
        wait_for_records(site, "www", f"A {NEW}")
        cluster.world.sleep(2 * SETTLE_S)
        assert [each["reason"] for each in events(site, SHOP, "www") if each["type"] == "Warning"] == []
        (refusal,) = events(site, SHOP, "proof")
        assert (refusal["reason"], "type TXT" in refusal["message"]) == ("HostnameRefused", True)
        assert sorted(each["status"]["state"] for each in cluster.list(ENDPOINT_RECORD_SETS)) == ["Live", "Refused"]

        for_text = FOR_ALL | {"records": [{"name": {"pattern": "www"}, "types": ["TXT"]}]}
        cluster.apply(site.public.zone(allowedRecordSets=[FOR_ALL, for_text]))
        wait_for_records(site, "www", f"A {NEW}", 'TXT "verified"')
        cluster.world.sleep(2 * SETTLE_S)
        assert {each["state"] for each in publications(cluster)} == {"Live"}


def test_recreated_ingress_keeps_its_hostname_beside_a_refused_record() -> None:
    with run_granting_site(FOR_ALL) as site:
        expose(site, "www", OLD)
        create(site, dns_endpoint(site, "www", TXT="verified"))
        wait_for_records(site, "www", f"A {OLD}")
        expose(site, "www", NEW, namespace="rival")
        site.cluster.world.sleep(2 * SETTLE_S)

        site.cluster.delete(ingress("www"))
        site.cluster.world.sleep(2)
        expose(site, "www", OLD)
        site.cluster.world.sleep(2 * SETTLE_S)
        assert records_at(site, "www") == {f"A {OLD}"}

        site.cluster.delete(ingress("www"))
        wait_for_records(site, "www", f"A {NEW}")


@pytest.mark.parametrize("in_child", [("A",), ("A", "TXT")])
def test_address_leaves_the_parent_zone_with_its_ingress_beside_a_refused_record(in_child: tuple[str, ...]) -> None:
    with run_granting_site(grant("A")) as site:
        cluster = site.cluster
        expose(site, "www.eu", OLD)
        create(site, dns_endpoint(site, "www.eu", TXT="verified"))
        cluster.world.sleep(2 * SETTLE_S)
        child = View(cluster, "eu", f"eu.{site.domain}", "route53")
        cluster.apply(child.zone_class(), child.zone(allowedRecordSets=[grant(*in_child)]))
        cluster.world.sleep(2 * SETTLE_S)
        assert names_with_address(site) >= {"www", "www.eu"}

        cluster.delete(ingress("www.eu"))
        cluster.world.sleep(4 * SETTLE_S)
        assert names_with_address(site).isdisjoint({"www", "www.eu"})


def test_revoked_records_stay_when_their_source_changes_to_a_refused_type() -> None:
    with run_granting_site(grant("A", "TXT")) as site:
        create(site, dns_endpoint(site, "www", A=OLD, TXT="verified"))
        wait_for_records(site, "www", f"A {OLD}", 'TXT "verified"')
        site.cluster.apply(site.public.zone(allowedRecordSets=[]))
        site.cluster.world.sleep(2 * SETTLE_S)
        create(site, dns_endpoint(site, "www", MX="10 mail.example.net"))
        assert settled_publication(site)["state"] == "Frozen"
        assert records_at(site, "www") == {f"A {OLD}", 'TXT "verified"'}
