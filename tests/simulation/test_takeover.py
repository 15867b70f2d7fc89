"""An Ingress takes over a hand-made record, by the steps of docs/guides/production.md."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import pytest

from controllers.api.adoption import ADOPTION_REQUIREMENTS
from controllers.api.endpoint_group import ADOPTION_ANNOTATION, ENDPOINT_RECORD_SETS
from controllers.api.group import RECORD_SETS
from tests.simulation.backends import CloudflareBackend, Route53Backend
from tests.simulation.cluster import Object
from tests.simulation.site import FOREIGN, FOREIGN_ADDRESS, OTHER_TEAM, Site
from tests.simulation.test_orphans import PROVIDERS, SETTLE_S, rebuild, run_tracked_zone
from tests.simulation.test_tracked_zone import (
    BALANCER,
    NEW,
    OLD,
    OTHER_BALANCER,
    PLAIN_BALANCER,
    THIRD,
    expose,
    hosted_zone,
    ingress,
    publications,
    records_at,
    run_second_site,
    wait_for_records,
)

pytestmark = pytest.mark.slow

QUOTA: Final = 20
BALANCER_ZONE_ID: Final = "Z215JYRZR1TBD5"
FOR_ALL: Final[Object] = {"namespaces": {"from": "All"}}
LISTED: Final = FOR_ALL | {"records": [{"name": {"pattern": f"www|{FOREIGN}"}, "types": ["A", "AAAA", "CNAME"]}]}


@contextmanager
def run_zone_in_use(provider: str) -> Iterator[Site]:
    """Run the one-pod installation in a zone with a quota and a second owner."""
    with (
        run_tracked_zone(provider, admission=False) as (site, zone),
        run_second_site(site, zone, "green") as second,
    ):
        backend = site.cluster.backends[provider]
        if isinstance(backend, Route53Backend | CloudflareBackend):
            backend.set_quota(site.domain, QUOTA)
        expose(second, "green", THIRD)
        wait_for_records(second, "green", f"A {THIRD}")
        yield site
        assert records_at(site, "green") == {f"A {THIRD}"}


def settled_publication(site: Site) -> Object:
    site.cluster.world.sleep(2 * SETTLE_S)
    (publication,) = publications(site.cluster)
    return publication


def set_adoption(site: Site, value: str | None) -> None:
    site.cluster.patch(site.public.zone(), {"metadata": {"annotations": {ADOPTION_ANNOTATION: value}}})


def take_over(site: Site, balancer: str, *, target: str, **annotations: str) -> None:
    """Follow the guide for `www`. `target` and the other annotations describe the records that the name already has."""
    cluster, existing = site.cluster, records_at(site, "www")
    expose(site, "www", balancer)
    assert settled_publication(site)["reason"] == "ProviderConflict"

    # Once it may adopt, a type that the name lacks would be published at once, so the annotations come first.
    expose(site, "www", balancer, target=target, **annotations)
    assert settled_publication(site)["reason"] == "ProviderConflict"
    cluster.patch(site.public.zone(), {"spec": {"allowedRecordSets": [FOR_ALL, LISTED]}})
    set_adoption(site, "enabled")
    assert settled_publication(site)["state"] == "Live", publications(cluster)
    assert records_at(site, "www") == existing

    set_adoption(site, None)
    assert settled_publication(site)["state"] == "Live"
    expose(site, "www", balancer, **annotations)
    assert settled_publication(site)["state"] == "Live"
    assert records_at(site, "www").isdisjoint(existing)


@pytest.mark.parametrize("provider", PROVIDERS)
def test_grant_that_lists_a_name_is_no_adoption(provider: str) -> None:
    with run_tracked_zone(provider, admission=False) as (site, zone):
        zone["spec"]["allowedRecordSets"] = [LISTED]
        site.cluster.apply(zone)
        expose(site, FOREIGN, BALANCER if provider == "route53" else "2001:db8::66")
        expose(site, "www", OLD)
        wait_for_records(site, "www", f"A {OLD}")
        site.cluster.world.sleep(SETTLE_S)
        assert records_at(site, FOREIGN) == {f"A {FOREIGN_ADDRESS}"}

        rebuild(site, zone, ingress("www"), ingress(FOREIGN), *site.cluster.list(ENDPOINT_RECORD_SETS))
        for request in (THIRD, "2001:db8::66", PLAIN_BALANCER):
            expose(site, "www", request, namespace=OTHER_TEAM)
            assert (settled_publication(site)["state"], records_at(site, "www")) == ("Refused", {f"A {OLD}"})
        expose(site, "www", NEW)
        wait_for_records(site, "www", f"A {NEW}", timeout_s=SETTLE_S)


@pytest.mark.parametrize("provider", ["route53", "cloudflare", "rfc2136", "webhook"])
def test_ingress_takes_over_addresses_and_adoption_then_ends(provider: str) -> None:
    with run_zone_in_use(provider) as site:
        cluster = site.cluster
        cluster.backends[provider].set_addresses(site.domain, f"www.{site.domain}", OLD, THIRD)
        take_over(site, NEW, target=f"{OLD},{THIRD}")
        assert records_at(site, "www") == {f"A {NEW}"}
        cluster.delete(ingress("www"))
        wait_for_records(site, "www")

        expose(site, FOREIGN, FOREIGN_ADDRESS)
        assert settled_publication(site)["reason"] == "ProviderConflict"
        assert ADOPTION_REQUIREMENTS in json.dumps(cluster.list(RECORD_SETS))


@pytest.mark.parametrize("provider", ["route53", "cloudflare"])
@pytest.mark.parametrize(("rdtype", "value", "balancer"), [("A", OLD, BALANCER), ("CNAME", PLAIN_BALANCER, NEW)])
def test_ingress_takes_over_a_record_of_another_type(provider: str, rdtype: str, value: str, balancer: str) -> None:
    with run_zone_in_use(provider) as site:
        backend = site.cluster.backends[provider]
        assert isinstance(backend, Route53Backend | CloudflareBackend)
        backend.add_record(site.domain, f"www.{site.domain}", rdtype, value)
        take_over(site, balancer, target=value)
        assert {each.split()[1] for each in records_at(site, "www")} == {balancer}


def test_ingress_takes_over_an_alias() -> None:
    with run_zone_in_use("route53") as site:
        target = {"HostedZoneId": BALANCER_ZONE_ID, "DNSName": BALANCER, "EvaluateTargetHealth": "false"}
        hosted_zone(site).apply([("CREATE", {"Name": f"www.{site.domain}", "Type": "A", "AliasTarget": target})])
        take_over(site, OTHER_BALANCER, target=BALANCER, alias="A")
        assert records_at(site, "www") == {f"A {OTHER_BALANCER}"}


def test_ingress_takes_over_a_proxied_record() -> None:
    with run_zone_in_use("cloudflare") as site:
        backend = site.cluster.backends["cloudflare"]
        assert isinstance(backend, CloudflareBackend)
        zone_id, name = backend._zone_id(site.domain), f"www.{site.domain}"
        backend._state.add_record(zone_id, type="A", name=name, content=OLD, ttl=1, proxied=True)
        take_over(site, NEW, target=OLD, cloudflare_proxied="true")
        (record,) = (each for each in backend._state.records[zone_id].values() if each["name"] == name)
        assert (record["content"], record["proxied"]) == (NEW, True)


def test_ingress_with_other_targets_is_told_how_to_take_over() -> None:
    with run_tracked_zone("route53") as (site, _):
        site.cluster.patch(site.public.zone(), {"spec": {"allowedRecordSets": [FOR_ALL, LISTED]}})
        set_adoption(site, "enabled")
        expose(site, FOREIGN, NEW)
        assert "target annotation" in settled_publication(site)["fix"]
