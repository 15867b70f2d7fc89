"""The status of a source or a Zone recommends `dns-api zone grant`, and the Zone's owner does exactly that."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import pytest

from controllers.api.group import RECORD_SETS
from tests.simulation.competing_requests import FOR_ALL, IPV6, LABEL, in_namespace, request
from tests.simulation.hostnames import SETTLE_S, apply, events, grant, states
from tests.simulation.orphans import run_tracked_zone
from tests.simulation.tracked_zones import publications, run_second_site
from tests.simulator.cluster import Features, run_cluster
from tests.simulator.site import OTHER_TEAM, OUTSIDER, PLATFORM, SHOP, Site, View, create_namespaces, only
from tests.support.advice import find_commands, follow_advice
from tests.support.objects import to_yaml

pytestmark = pytest.mark.slow

ADDRESS: Final = "192.0.2.9"
LIVE: Final = "Live/Programmed"


@contextmanager
def run_site(record_set_namespace: str | None = None) -> Iterator[Site]:
    with run_cluster(Features(sources=frozenset({"ingress"}), record_set_namespace=record_set_namespace)) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example")
        site.granted = [SHOP]
        site.create()
        yield site
        assert cluster.world.logged_errors() == ""


def grant_as_advised(site: Site, namespace: str, about: str = "zone grant") -> str:
    message = events(site, namespace)[-1]["message"]
    follow_advice(site.cluster.cli, message, about)
    site.cluster.world.sleep(SETTLE_S)
    return message


@pytest.mark.parametrize("targets", [[ADDRESS], [ADDRESS, IPV6], ["balancer.example.net"]])
@pytest.mark.parametrize("label", ["www", "*.shop"])
def test_one_command_publishes_all_types_of_a_refused_hostname(label: str, targets: list[str]) -> None:
    with run_site() as site:
        request(site, OUTSIDER, *targets, label=label)
        message = grant_as_advised(site, OUTSIDER)
        assert states(site) == {f"{label}.{site.domain}": LIVE}
        assert ("grants every name" in message) == label.startswith("*")


def test_only_the_missing_type_is_recommended() -> None:
    with run_site() as site:
        site.cluster.cli.ok("zone", "grant", site.domain, OUTSIDER, LABEL, "--type", "A")
        request(site, OUTSIDER, ADDRESS, IPV6)
        assert f"{LABEL} --type AAAA`" in grant_as_advised(site, OUTSIDER)
        assert site.public.answers(LABEL, "AAAA") == only(IPV6)


def test_refused_hostnames_share_an_event_and_a_command() -> None:
    with run_site() as site:
        hosts = [site.domain, *(f"{each}.{site.domain}" for each in ("a", "b.eu"))]
        metadata, spec = {"namespace": OUTSIDER, "name": "web"}, {"rules": [{"host": each} for each in hosts]}
        obj = {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec}
        apply(site, obj, {"loadBalancer": {"ingress": [{"ip": ADDRESS}]}})
        grant_as_advised(site, OUTSIDER)
        assert states(site) == dict.fromkeys(hosts, LIVE)


def test_shared_namespace_of_record_sets_gets_a_command_too() -> None:
    with run_site(record_set_namespace=OTHER_TEAM) as site:
        request(site, OUTSIDER, ADDRESS)
        message = grant_as_advised(site, OUTSIDER, OUTSIDER)
        follow_advice(site.cluster.cli, message, OTHER_TEAM)
        site.public.wait_for(LABEL, ADDRESS)


@pytest.mark.parametrize("is_evicted", [False, True])
def test_no_grant_is_recommended_against_an_eviction_or_a_limit(is_evicted: bool) -> None:
    with run_site() as site:
        request(site, SHOP, ADDRESS, name="first", label="first")
        if is_evicted:
            site.evict(SHOP, LABEL)
        else:
            site.limit(1)
        request(site, SHOP, ADDRESS)
        message = events(site, SHOP)[-1]["message"]
        assert ("NotAllowedByZone" in message, find_commands(message)) == (True, [])


def test_weighted_hostname_joins_that_of_another_cluster() -> None:
    with run_tracked_zone("route53") as (prod, zone), run_second_site(prod, zone, "green") as green:
        green.cluster.patch(zone, {"spec": {"allowedRecordSets": [FOR_ALL]}})
        request(prod, PLATFORM, ADDRESS, set_identifier="prod", aws_weight="50")
        request(green, SHOP, "192.0.2.10", set_identifier="green", aws_weight="50")
        green.cluster.world.sleep(6 * SETTLE_S)
        grant_as_advised(green, SHOP)
        green.cluster.world.sleep(6 * SETTLE_S)
        assert [each["state"] for each in publications(green.cluster)] == ["Live"]


@pytest.mark.parametrize("is_stored", [False, True])
def test_child_zone_takes_the_hostname_that_it_would_hide(is_stored: bool) -> None:
    with run_site() as site:
        cluster, child = site.cluster, View(site.cluster, "child", f"{LABEL}.{site.domain}")
        request(site, SHOP, ADDRESS)
        cluster.apply(child.zone_class())
        if is_stored:
            cluster.apply(child.zone())
            cluster.world.sleep(SETTLE_S)
            follow_advice(cluster.cli, cluster.cli.ok("describe", "zone", child.name, "-n", PLATFORM), "zone grant")
        else:
            error = cluster.cli.fails("zone", "create", child.domain, "--zone-class", child.name, "-n", PLATFORM, "-y")
            assert ("from a manifest with that grant" in error, "zone grant" in error) == (True, False)
            cluster.cli.ok("apply", "-f", "-", stdin=to_yaml(child.zone(allowedRecordSets=[grant(SHOP, "@")])))
        cluster.world.sleep(60 * SETTLE_S)
        assert states(site) == {child.domain: LIVE}
        assert [each["spec"]["zoneRef"]["name"] for each in in_namespace(site, RECORD_SETS, SHOP)] == [child.name]
