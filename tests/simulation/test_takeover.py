"""Who gets a hostname that has records already: the table of docs/reference/provider-behavior.md, and its sequences."""

import json
import shlex
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import product
from typing import Final

import pytest

from controllers.api.adoption import ADOPTION_REQUIREMENTS
from controllers.api.endpoint_group import ADOPTION_ANNOTATION, ENDPOINT_RECORD_SETS, LEAVING_ANNOTATION, RELEASED
from controllers.api.group import NAMESPACES, RECORD_SETS
from lib.zonemodel.name import Fqdn
from ownership.entry import build_entry, encode_marker
from ownership.member import Member, MemberType
from ownership.naming import MARKER_LABEL, OwnerID
from tests.controllers.providers.route53.harness import api_record_set
from tests.simulation.competing_requests import FOR_ALL, IPV6, listing
from tests.simulation.orphans import PROVIDERS, SETTLE_S, publish, rebuild, run_tracked_zone
from tests.simulation.tracked_zones import (
    BALANCER,
    NEW,
    OLD,
    OTHER_BALANCER,
    PLAIN_BALANCER,
    THIRD,
    check_drift,
    expose,
    hosted_zone,
    ingress,
    publications,
    records_at,
    run_second_site,
    wait_for_records,
)
from tests.simulator.backends import CloudflareBackend, Route53Backend, add_text
from tests.simulator.cluster import Object
from tests.simulator.site import FOREIGN, FOREIGN_ADDRESS, OTHER_TEAM, PLATFORM, SHOP, Site

pytestmark = pytest.mark.slow

QUOTA: Final = 20
BALANCER_ZONE_ID: Final = "Z215JYRZR1TBD5"


def retain_records(site: Site) -> None:
    parameters = {"recordDeletionPolicy": "Retain"}
    if site.public.provider in ("route53", "cloudflare"):
        parameters["zoneDeletionPolicy"] = "Retain"
    site.cluster.patch(site.public.zone_class(), {"spec": {"parameters": parameters}})
    site.cluster.world.sleep(SETTLE_S)


def settled_publication(site: Site) -> Object:
    site.cluster.world.sleep(2 * SETTLE_S)
    (publication,) = publications(site.cluster)
    return publication


# The table

HOLDERS: Final = ("tenant", "unknown", "released", "foreign")
REQUESTERS: Final = ("same", "other", "listed", "adopting")
REQUESTS: Final = {"A": NEW, "AAAA": IPV6, "CNAME": PLAIN_BALANCER}
GETS_THE_NAME: Final = {
    "tenant": {"same", "adopting"},
    "unknown": {"listed", "adopting"},
    "released": set(REQUESTERS),
    "foreign": {"adopting"},
}


@dataclass(frozen=True)
class Cell:
    """A hostname with an A record of its holder, for which one source asks."""

    holder: str
    requester: str
    rdtype: str

    @property
    def label(self) -> str:
        return f"{self.holder}-{self.requester}-{self.rdtype.lower()}"

    @property
    def expected(self) -> set[str]:
        is_taken = self.requester in GETS_THE_NAME[self.holder]
        return {f"{self.rdtype} {REQUESTS[self.rdtype]}" if is_taken else f"A {OLD}"}


CELLS: Final = [Cell(*each) for each in product(HOLDERS, REQUESTERS, REQUESTS)]


def prepare_holders(site: Site, zone: Object) -> None:
    """Give every cell its record, and then rebuild the cluster, so that only the zone knows whose each is."""
    cluster, backend = site.cluster, site.cluster.backends[site.public.provider]
    retain_records(site)
    for cell in CELLS:
        name = Fqdn(f"{cell.label}.{site.domain}")
        if cell.holder in ("tenant", "released"):
            expose(site, cell.label, OLD)
        else:
            backend.set_addresses(site.domain, name, OLD)
        if cell.holder == "unknown":  # As dnsweaver leaves it.
            marker = build_entry(OwnerID("prod"), name, Member(MemberType.A, OLD)).marker
            add_text(backend, site.domain, f"{MARKER_LABEL}.{name}", encode_marker(marker))
    cluster.world.sleep(SETTLE_S)
    cluster.delete(*(ingress(cell.label) for cell in CELLS if cell.holder == "released"))
    cluster.world.sleep(SETTLE_S)
    kept = [ingress(cell.label) for cell in CELLS if cell.holder == "tenant"]
    rebuild(site, zone, *kept, *cluster.list(ENDPOINT_RECORD_SETS))


@pytest.mark.parametrize("provider", PROVIDERS)
def test_holder_and_request_decide_who_gets_a_hostname(provider: str) -> None:
    with run_tracked_zone(provider, admission=False) as (site, zone):
        prepare_holders(site, zone)
        assert {record for cell in CELLS for record in records_at(site, cell.label)} == {f"A {OLD}"}
        takeovers = [{"name": cell.label, "namespace": OTHER_TEAM} for cell in CELLS if cell.requester == "adopting"]
        spec = {"allowedRecordSets": [FOR_ALL, listing(".*-listed-.*")], "takeovers": takeovers}
        site.cluster.patch(zone, {"spec": spec})
        for cell in CELLS:
            expose(site, cell.label, REQUESTS[cell.rdtype], SHOP if cell.requester == "same" else OTHER_TEAM)
        site.cluster.world.sleep(2 * SETTLE_S)

        assert {cell.label: records_at(site, cell.label) for cell in CELLS} == {
            cell.label: cell.expected for cell in CELLS
        }
        states = sorted(each["state"] for each in publications(site.cluster))
        assert states == sorted("Refused" if cell.expected == {f"A {OLD}"} else "Live" for cell in CELLS)


@pytest.mark.parametrize("namespace", [SHOP, PLATFORM])
def test_refused_source_publishes_no_address_type(namespace: str) -> None:
    with run_tracked_zone("route53") as (site, zone):
        annotations = {ADOPTION_ANNOTATION: "enabled"}
        spec = {"allowedRecordSets": [listing(FOREIGN)]}
        site.cluster.patch(zone, {"metadata": {"annotations": annotations}, "spec": spec})
        expose(site, FOREIGN, BALANCER, namespace)
        assert "spec.takeovers" in settled_publication(site)["fix"]
        assert records_at(site, FOREIGN) == {f"A {FOREIGN_ADDRESS}"}


# Releases


def delete_source(site: Site) -> None:
    site.cluster.delete(ingress("www"))


def rename_host(site: Site) -> None:
    site.cluster.patch(ingress("www"), {"spec": {"rules": [{"host": f"renamed.{site.domain}"}]}})


def delete_namespace(site: Site) -> None:
    site.cluster.delete(site.cluster.find(NAMESPACES, name=SHOP, namespace="") or {})


def lose_address(site: Site) -> None:
    site.cluster.apply(ingress("www") | {"status": {"loadBalancer": {}}}, subresource="status")


def unselect(site: Site) -> None:
    site.cluster.patch(ingress("www"), {"spec": {"ingressClassName": "internal"}})


@pytest.mark.parametrize(
    ("leave", "is_released"),
    [(delete_source, True), (rename_host, True), (delete_namespace, True), (lose_address, False), (unselect, False)],
)
def test_retained_hostname_is_released_only_if_its_source_gives_it_up(
    leave: Callable[[Site], None], is_released: bool
) -> None:
    with run_tracked_zone("route53", admission=False) as (site, zone):
        retain_records(site)
        site.cluster.patch(zone, {"spec": {"sources": {"select": [{"ingressClasses": ["public"]}]}}})
        expose(site, "www", BALANCER)
        site.cluster.patch(ingress("www"), {"spec": {"ingressClassName": "public"}})
        aliases = {f"A {BALANCER}", f"AAAA {BALANCER}"}
        wait_for_records(site, "www", *aliases, timeout_s=SETTLE_S)

        leave(site)
        site.cluster.world.sleep(5 * SETTLE_S)
        assert "www" not in [each["spec"]["name"] for each in site.cluster.list(RECORD_SETS)]
        expose(site, "www", NEW, OTHER_TEAM)
        site.cluster.patch(ingress("www", OTHER_TEAM), {"spec": {"ingressClassName": "public"}})
        site.cluster.world.sleep(SETTLE_S)
        assert records_at(site, "www") == ({f"A {NEW}"} if is_released else aliases)


def set_addresses(site: Site, label: str, *addresses: str) -> None:
    status = {"loadBalancer": {"ingress": [{"ip": each} for each in addresses]}}
    site.cluster.apply(ingress(label) | {"status": status}, subresource="status")


def test_release_covers_a_dropped_family_and_ends_if_the_source_returns() -> None:
    with run_tracked_zone("webhook", admission=False) as (site, _):
        cluster, labels = site.cluster, ("gone", "expired", "back")
        retain_records(site)
        for label in labels:
            expose(site, label, OLD)
            set_addresses(site, label, OLD, IPV6)
        wait_for_records(site, "back", f"A {OLD}", f"AAAA {IPV6}")
        cluster.world.sleep(SETTLE_S)
        set_addresses(site, "gone", OLD)
        set_addresses(site, "expired", OLD)
        expose(site, "expired", NEW, OTHER_TEAM)
        cluster.world.sleep(SETTLE_S)

        # The manager stops between the announcement and the deletion, and the Ingress returns without an address.
        cluster.remove_managers()
        endpoints = (each for each in cluster.list(ENDPOINT_RECORD_SETS) if each["metadata"]["name"].startswith("back"))
        cluster.delete(ingress("gone"), ingress("back"), *endpoints)
        for each in cluster.list(RECORD_SETS):
            if each["spec"]["name"] == "back":
                cluster.patch(each, {"metadata": {"annotations": {LEAVING_ANNOTATION: RELEASED}}})
        cluster.apply(ingress("back") | {"spec": {"rules": [{"host": f"back.{site.domain}"}]}})
        set_addresses(site, "expired")
        cluster.restore_managers()
        cluster.world.sleep(5 * SETTLE_S)

        expose(site, "gone", NEW, OTHER_TEAM)
        expose(site, "back", NEW, OTHER_TEAM)
        cluster.world.sleep(SETTLE_S)
        kept = {f"A {OLD}", f"AAAA {IPV6}"}
        assert [records_at(site, each) for each in labels] == [{f"A {NEW}"}, kept, kept]


def test_hand_written_record_set_and_later_holder_release_nothing() -> None:
    with run_tracked_zone("cloudflare") as (site, zone):
        cluster = site.cluster
        retain_records(site)
        cluster.delete(site.public.record_set(publish(site, SHOP, "manual")))
        before = records_at(site, "manual")
        expose(site, "www", OLD, OTHER_TEAM)
        wait_for_records(site, "www", f"A {OLD}")
        cluster.delete(ingress("www", OTHER_TEAM))
        cluster.world.sleep(SETTLE_S)
        expose(site, "www", OLD)  # It changes no record, and must still clear the mark.
        expose(site, "manual", NEW, OTHER_TEAM)
        check_drift(site)
        assert records_at(site, "manual") == before

        rebuild(site, zone, ingress("www"), ingress("manual", OTHER_TEAM), *cluster.list(ENDPOINT_RECORD_SETS))
        expose(site, "www", NEW, OTHER_TEAM)
        assert (settled_publication(site)["state"], records_at(site, "www")) == ("Refused", {f"A {OLD}"})


# Takeovers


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


def take_over(site: Site, balancer: str, *records: str, **annotations: str) -> None:
    """Follow docs/guides/production.md for `www`, and expect these records."""
    expose(site, "www", balancer, **annotations)
    assert settled_publication(site)["reason"] == "ProviderConflict"
    command = ("zone", "set", site.domain, "-n", PLATFORM, "--take-over", f"{SHOP}/www", "--yes")
    site.cluster.cli.ok(*command)
    wait_for_records(site, "www", *records)
    assert settled_publication(site)["state"] == "Live"
    site.cluster.cli.ok(*command, "--remove")
    assert (settled_publication(site)["state"], records_at(site, "www")) == ("Live", set(records))


@pytest.mark.parametrize("provider", ["rfc2136", "webhook"])
def test_takeover_is_for_one_hostname_and_ends_with_its_entry(provider: str) -> None:
    with run_zone_in_use(provider) as site:
        cluster, backend = site.cluster, site.cluster.backends[provider]
        backend.set_addresses(site.domain, f"www.{site.domain}", OLD, THIRD)
        take_over(site, NEW, f"A {NEW}")
        cluster.delete(ingress("www"))
        wait_for_records(site, "www")

        cluster.world.sleep(SETTLE_S)
        backend.set_addresses(site.domain, f"www.{site.domain}", OLD)
        expose(site, "www", OLD)
        assert settled_publication(site)["reason"] == "ProviderConflict"
        assert ADOPTION_REQUIREMENTS in json.dumps(cluster.list(RECORD_SETS))


def test_doctor_says_how_to_remove_a_takeover_once_it_is_used() -> None:
    def findings() -> list[Object]:
        site.cluster.world.sleep(SETTLE_S)
        found = json.loads(site.cluster.cli.run("doctor", "-o", "json").stdout)["findings"]
        return [each for each in found if each["check"] == "takeovers"]

    with run_zone_in_use("route53") as site:
        site.cluster.backends["route53"].set_addresses(site.domain, f"www.{site.domain}", OLD)
        takeovers = [{"name": each, "namespace": SHOP} for each in ("www", "green", "blog", "@")]
        site.cluster.patch(site.public.zone(), {"spec": {"takeovers": takeovers}})
        expose(site, "green", NEW)  # Another owner has it.
        expose(site, "blog", NEW, OTHER_TEAM)
        assert findings() == []

        expose(site, "www", NEW)
        (finding,) = findings()
        assert (finding["result"], f": {SHOP}/www. " in finding["message"]) == ("warning", True)
        _, *command = shlex.split(finding["remedy"].split("`")[-2])
        site.cluster.cli.ok(*command, "--yes")
        assert (findings(), records_at(site, "www")) == ([], {f"A {NEW}"})


def test_takeover_precedes_an_older_request_and_leaves_other_owners_alone() -> None:
    with run_zone_in_use("route53") as site:
        site.cluster.backends["route53"].set_addresses(site.domain, f"www.{site.domain}", OLD)
        site.cluster.patch(site.public.zone(), {"spec": {"allowedRecordSets": [FOR_ALL, listing("www")]}})
        for namespace, address in ((OTHER_TEAM, THIRD), (SHOP, NEW)):
            expose(site, "www", address, namespace)
            site.cluster.world.sleep(SETTLE_S)
        takeovers = [{"name": each, "namespace": SHOP} for each in ("www", "green")]
        site.cluster.patch(site.public.zone(), {"spec": {"takeovers": takeovers}})
        wait_for_records(site, "www", f"A {NEW}")
        site.cluster.world.sleep(SETTLE_S)
        command = ("zone", "set", site.domain, "-n", PLATFORM, "--dry-run")
        useless = (f"--take-over={each}" for each in (f"{OTHER_TEAM}/www", f"{SHOP}/@", "misspelt/api", f"{SHOP}/free"))
        notes = site.cluster.cli.ok(*command, *useless)
        assert notes.count("has no effect") == 3
        assert all(
            each in notes for each in (f"{SHOP} publishes", "does not share that name", "misspelt does not exist")
        )
        assert "only one namespace" in site.cluster.cli.run(*command, "--take-over=a/x", "--take-over=b/x").stderr
        for request in (NEW, IPV6, PLAIN_BALANCER):
            expose(site, "green", request)
            site.cluster.world.sleep(SETTLE_S)
            assert records_at(site, "green") == {f"A {THIRD}"}


def test_ingress_takes_over_an_alias_and_a_cname() -> None:
    with run_tracked_zone("route53") as (site, _):
        target = {"HostedZoneId": BALANCER_ZONE_ID, "DNSName": BALANCER, "EvaluateTargetHealth": "false"}
        hosted_zone(site).apply([("CREATE", {"Name": f"www.{site.domain}", "Type": "A", "AliasTarget": target})])
        take_over(site, PLAIN_BALANCER, f"CNAME {PLAIN_BALANCER}")
        site.cluster.delete(ingress("www"))
        wait_for_records(site, "www")
        site.cluster.world.sleep(SETTLE_S)
        hosted_zone(site).apply([("CREATE", api_record_set(f"www.{site.domain}", "CNAME", PLAIN_BALANCER))])
        take_over(site, OTHER_BALANCER, f"A {OTHER_BALANCER}", f"AAAA {OTHER_BALANCER}")


def test_ingress_takes_over_a_proxied_record() -> None:
    with run_tracked_zone("cloudflare") as (site, _):
        backend = site.cluster.backends["cloudflare"]
        assert isinstance(backend, CloudflareBackend)
        zone_id, name = backend._zone_id(site.domain), f"www.{site.domain}"
        backend._state.add_record(zone_id, type="A", name=name, content=OLD, ttl=1, proxied=True)
        take_over(site, NEW, f"A {NEW}", cloudflare_proxied="true")
        (record,) = (each for each in backend._state.records[zone_id].values() if each["name"] == name)
        assert record["proxied"]
