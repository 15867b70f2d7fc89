"""A new child zone takes no name of its parent offline."""

from collections.abc import Iterator
from contextlib import contextmanager
from copy import deepcopy
from dataclasses import replace

import dns.flags
import pytest

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import HOSTED_ZONES
from controllers.api.zone import parse_zone
from controllers.apps.endpoint.watches import changed_domains
from lib.kube.informer import Change as ZoneChange
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import AWAITS_CUT_ANNOTATION
from tests.product.harness import condition, is_programmed
from tests.simulation.delegations import (
    DB,
    GRANTS,
    child_of,
    generated,
    names_in,
    run_parent_site,
    run_signed_parent,
    wait_for_reason,
    wait_until_gone,
)
from tests.simulation.hostnames import findings, states
from tests.simulator import faults
from tests.simulator.cluster import INTERNAL_GROUP, Features, run_cluster
from tests.simulator.paths import PATHS
from tests.simulator.resolver import proves_zone_cut
from tests.simulator.site import HOSTED, OTHER_TEAM, PLATFORM, SHOP, Change, Site, View, create_namespaces, only
from tests.support.gateway_move import ingress

APP = Change(SHOP, "app.child", "192.0.2.6")
pytestmark = pytest.mark.slow


@contextmanager
def always_resolving(parent: View, child: View, *changes: Change) -> Iterator[None]:
    """Follow each name from the parent whenever a name server loads anything."""
    cluster, problems = parent.cluster, []

    def check(server: str, _domain: str) -> None:
        if server not in cluster.ready_servers(parent.group):
            return
        has_cut = proves_zone_cut(cluster.query(server, child.domain, "DS"))
        if cluster.query(server, child.domain, "SOA").answer and not has_cut:
            problems.append(f"{server} answers from a child that its parent denies")
        for each in changes:
            name = f"{each.label}.{parent.domain}"
            answers = {parent.answer_of(server, name, "A")}
            if not cluster.query(server, name, "A").flags & dns.flags.AA:
                answers = child.answers(each.label.removesuffix(".child"))
            if answers != only(each.value):
                problems.append(f"{name} is {answers} through {server}")

    cluster.zone_listeners.append(check)
    yield
    cluster.world.sleep(10.0)
    assert problems == []


@pytest.mark.parametrize("provider", [HOSTED, "route53"])
def test_manifest_takes_over_once_it_has_every_name(provider: str) -> None:
    with run_signed_parent(*{provider} - {HOSTED}) as site:
        cluster, parent, child = site.cluster, site.public, child_of(site, PLATFORM, provider)
        PATHS["ingress"].publish(site, APP)
        parent.wait_for(APP.label, APP.value)
        with always_resolving(parent, child, DB, APP):
            cluster.apply(child.zone_class(), child.zone(allowedRecordSets=GRANTS))
            cluster.world.sleep(60.0)
            cluster.patch(child.zone(), {"spec": {"delegation": {}}})
            cluster.world.sleep(60.0)
            blocked = (cluster.get(child.zone()) or {})["status"]["blockedChange"]
            assert "lacks db.child.example.test A." in blocked["message"]

            cluster.apply(child.record_set(replace(DB, label="db")))
            wait_for_reason(child, "Delegated")
        assert APP.label not in names_in(parent)
        assert AWAITS_CUT_ANNOTATION not in str(cluster.list(HOSTED_ZONES))


@pytest.mark.parametrize("is_repeated", [False, True])
def test_command_takes_the_records_along(is_repeated: bool) -> None:
    with run_signed_parent() as site:
        cluster, child = site.cluster, child_of(site, PLATFORM)
        command = ["zone", "create", child.domain, "-n", PLATFORM, "--name", child.name, "--zone-class", child.name]
        cluster.apply(child.zone_class())
        with always_resolving(site.public, child, DB):
            if is_repeated:
                cluster.apply(child.zone(delegation={}))
            cluster.world.sleep(5.0)
            assert "Take these records along" in cluster.cli.run(*command, stdin="n\n").stderr
            cluster.cli.ok(*command, "--yes")
        assert names_in(child) == {"db"}
        assert DB.label not in names_in(site.public)


def test_child_that_a_signed_parent_cannot_delegate_stays_out_after_a_restart_and_can_be_deleted() -> None:
    with run_signed_parent() as site:
        cluster, child = site.cluster, child_of(site, PLATFORM)
        record_set = child.record_set(Change(PLATFORM, "db", "192.0.2.99"))
        cluster.patch(site.public.zone(), {"spec": {"sources": {"coverChildZones": True}}})
        cluster.apply(child.zone_class(), child.zone(), record_set)
        wait_for_reason(child, "DelegationFailed")
        cluster.world.sleep(5.0)
        faults.kill_everything(cluster)
        cluster.world.sleep(60.0)
        assert site.public.answers(DB.label) == only(DB.value)
        cluster.delete(record_set, child.zone())
        wait_until_gone(child)


def test_confirmation_gives_up_names_in_all_views_and_a_grandchild_stays_delegated() -> None:
    with run_parent_site(internal=True) as site:
        cluster, parent, child = site.cluster, site.public, child_of(site, PLATFORM)
        grandchild = replace(child, name="deep", domain=f"deep.{child.domain}")
        cluster.apply(parent.record_set(DB), grandchild.zone_class(), grandchild.zone(delegation={}))
        wait_for_reason(grandchild, "Delegated")
        cluster.apply(child.zone_class(), child.zone(delegation={}))
        cluster.world.sleep(20.0)
        assert all(view.answers(DB.label) == only(DB.value) for view in site.views)
        assert ("deep.child", "NS") in generated(cluster, parent)

        assert "db.child.example.test A" in cluster.cli.ok("zone", "confirm", f"{PLATFORM}/child", "--yes")

        wait_for_reason(child, "Delegated")
        cluster.world.sleep(5.0)
        assert all(view.answers(DB.label) == only() for view in site.views)
        assert ("deep.child", "NS") not in generated(cluster, parent)
        assert ("deep", "NS") in generated(cluster, child)


@contextmanager
def run_parent_with_app(provider: str = HOSTED) -> Iterator[Site]:
    """Run an unsigned parent whose only name in the child's domain is that of the shop's Ingress."""
    with run_cluster(replace(PATHS["ingress"].features, providers={provider} - {HOSTED})) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", provider)
        site.create()
        cluster.apply(site.public.zone(allowedRecordSets=GRANTS))
        PATHS["ingress"].publish(site, APP)
        site.public.wait_for(APP.label, APP.value)
        yield site


@pytest.mark.parametrize("delay_ms", range(0, 3000, 500))
def test_child_does_not_hide_a_name_whose_grant_it_revokes_just_after_its_creation(delay_ms: int) -> None:
    with run_parent_with_app() as site:
        cluster, child = site.cluster, child_of(site, PLATFORM)
        # The lag widens the time between the admission of the name and the release of the child.
        faults.lag_watches(cluster, lambda _, plural: (1.0, 1.0) if plural == "zoneunits" else (0.0, 0.0))
        cluster.apply(child.zone_class(), child.zone(allowedRecordSets=GRANTS))
        cluster.world.sleep(delay_ms / 1000)
        cluster.apply(child.zone())
        cluster.world.sleep(60.0)

        assert site.public.answers(APP.label) == only(APP.value)


@pytest.mark.parametrize("provider", [HOSTED, "route53", "cloudflare"])
@pytest.mark.parametrize("age_s", [60.0, 900.0])
def test_hostname_is_frozen_in_a_rejected_child_that_is_still_delegated(provider: str, age_s: float) -> None:
    with run_parent_with_app(provider) as site:
        cluster, child = site.cluster, child_of(site, PLATFORM)
        cluster.apply(child.zone_class(), child.zone(allowedRecordSets=GRANTS, delegation={}))
        wait_for_reason(child, "Delegated")
        cluster.world.sleep(age_s)

        misspelled = [{"name": f"{child.name_server}.{child.domain}", "addresses": ["912.0.2.53"]}]
        cluster.patch(child.zone_class(), {"spec": {"parameters": {"nameServers": misspelled}}})
        cluster.world.sleep(60.0)

        assert child.answers("app") == only(APP.value)
        assert states(site) == {f"app.{child.domain}": "Frozen/ZoneNotAccepted"}
        # The state sends the Zone's owner to `dns-api doctor`, which must show the mistake.
        (finding,) = findings(site)
        assert f"owner of Zone {PLATFORM}/{child.name}" in str(finding)
        assert "912.0.2.53" in cluster.cli.run("doctor").stdout

        cluster.apply(child.zone_class())
        cluster.world.sleep(60.0)
        assert states(site) == {f"app.{child.domain}": "Live/Programmed"}


def test_new_hostname_in_a_rejected_child_is_not_frozen() -> None:
    with run_parent_with_app() as site:
        cluster, child = site.cluster, child_of(site, PLATFORM)
        cluster.apply(child.zone_class(), child.zone(allowedRecordSets=GRANTS, delegation={}))
        wait_for_reason(child, "Delegated")
        misspelled = [{"name": f"{child.name_server}.{child.domain}", "addresses": ["912.0.2.53"]}]
        cluster.patch(child.zone_class(), {"spec": {"parameters": {"nameServers": misspelled}}})
        cluster.world.sleep(60.0)

        PATHS["ingress"].publish(site, Change(SHOP, "new.child", "192.0.2.10"))
        cluster.world.sleep(60.0)

        assert states(site)[f"new.{child.domain}"].startswith("Refused/")


def test_hostname_in_a_child_without_a_delegation_names_that_child() -> None:
    with run_parent_with_app("cloudflare") as site:
        cluster, child = site.cluster, child_of(site, PLATFORM)
        cluster.apply(child.zone_class(), child.zone(allowedRecordSets=GRANTS))
        cluster.world.sleep(60.0)
        PATHS["ingress"].publish(site, Change(SHOP, "new.child", "192.0.2.10"))
        cluster.world.sleep(60.0)

        assert states(site)[f"new.{child.domain}"] == "Waiting/NotDelegated"
        assert f"Zone {PLATFORM}/{child.name} is not delegated" in str(cluster.list(ENDPOINT_RECORD_SETS))


def test_hostnames_are_planned_again_when_the_delegated_condition_becomes_current() -> None:
    """The parent keeps a name while that condition is outdated, and no other event need follow."""
    with run_parent_with_app() as site:
        cluster, child = site.cluster, child_of(site, PLATFORM)
        cluster.apply(child.zone_class(), child.zone(allowedRecordSets=GRANTS, delegation={}))
        wait_for_reason(child, "Delegated")
        current = cluster.get(child.zone()) or {}
        outdated = deepcopy(current)
        (condition(outdated, "Delegated") or {})["observedGeneration"] -= 1

        change = ZoneChange(ObjectKey.parse(current), parse_zone(outdated), parse_zone(current))
        assert changed_domains(change) == {child.domain}


def test_name_keeps_its_holder_in_a_child_that_the_parent_covers() -> None:
    with run_parent_with_app() as site:
        cluster, child = site.cluster, child_of(site, PLATFORM)
        cluster.patch(site.public.zone(), {"spec": {"sources": {"coverChildZones": True}}})
        cluster.apply(child.record_set(Change(OTHER_TEAM, "app", "192.0.2.66")))  # It is older than the shop's will be.
        cluster.world.sleep(5.0)
        cluster.apply(child.zone_class(), child.zone(allowedRecordSets=GRANTS))
        cluster.world.sleep(60.0)

        assert is_programmed(cluster.get(child.zone()) or {})
        assert child.answers("app") == only(APP.value)


def test_foreign_record_in_a_covering_parent_does_not_block_the_name_in_the_child() -> None:
    with run_parent_site("route53", parent="route53") as site:
        cluster, parent, child = site.cluster, site.public, child_of(site, PLATFORM)
        cluster.backends["route53"].set_addresses(site.domain, f"{APP.label}.{site.domain}", "192.0.2.2")
        cluster.apply(parent.zone(allowedRecordSets=GRANTS, sources={"coverChildZones": True}), parent.record_set(APP))
        cluster.world.sleep(60.0)
        cluster.apply(child.zone_class(), child.zone(allowedRecordSets=GRANTS))
        cluster.apply(child.record_set(replace(APP, label="app")))

        child.wait_for("app", APP.value)
        assert parent.answers(APP.label) == only("192.0.2.2")


def test_public_parent_keeps_a_name_until_it_delegates_a_child_that_was_private() -> None:
    """The child is already Delegated, but only in the internal view of the parent."""
    with run_cluster(replace(PATHS["ingress"].features, providers={"cloudflare"})) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", "cloudflare", internal=True)
        site.create()
        parent, child, backend = site.public, child_of(site, PLATFORM), cluster.backends["cloudflare"]
        cluster.apply(parent.zone(allowedRecordSets=GRANTS))
        PATHS["ingress"].publish(site, APP)
        parent.wait_for(APP.label, APP.value)
        cluster.apply(
            child.zone_class(), child.zone(allowedRecordSets=GRANTS, delegation={}, reachableFrom="PrivateNetwork")
        )
        wait_for_reason(child, "Delegated")
        cluster.world.sleep(60.0)

        resolves = []

        def check(*_cause: object) -> None:
            resolves.append(
                bool(backend.lookup(site.domain, child.domain, "NS")) or parent.answers(APP.label) == only(APP.value)
            )

        with faults.after_provider_write(cluster, "cloudflare", check):
            cluster.apply(child.zone(allowedRecordSets=GRANTS, delegation={}))
            cluster.world.sleep(60.0)

        assert set(resolves) == {True}
        assert APP.label not in names_in(parent)


def test_holder_in_the_internal_view_does_not_get_the_public_name_in_the_child() -> None:
    with run_parent_with_app() as site:
        cluster, child = site.cluster, child_of(site, PLATFORM)
        lan = View(cluster, "lan", site.domain, group=INTERNAL_GROUP)
        sources = {"select": [{"ingressClasses": ["internal"]}]}
        cluster.apply(lan.zone_class(), lan.zone(allowedRecordSets=GRANTS, sources=sources))
        source = ingress({"namespace": OTHER_TEAM, "name": "app"}, f"app.{child.domain}", address="10.0.0.66")
        source["spec"]["ingressClassName"] = "internal"
        cluster.apply(source)
        cluster.apply(source, subresource="status")
        lan.wait_for(APP.label, "10.0.0.66")
        cluster.apply(child.record_set(Change(OTHER_TEAM, "app", "10.0.0.66")))  # It is older than the shop's will be.
        cluster.world.sleep(5.0)
        cluster.apply(child.zone_class(), child.zone(allowedRecordSets=GRANTS))
        cluster.world.sleep(60.0)

        assert is_programmed(cluster.get(child.zone()) or {})
        assert child.answers("app") == only(APP.value)


def test_preview_shows_that_a_view_of_the_parent_loses_the_moved_record() -> None:
    with run_cluster(Features()) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "one", internal=True)
        site.create()
        cluster.apply(site.public.record_set(Change(PLATFORM, "db.lab", "198.18.0.7")))
        cluster.world.sleep(20)
        shown = cluster.cli.ok(
            "zone", "create", "lab.one.test", "--zone-class=one", "--dry-run", "--yes", "-n", PLATFORM
        )
        assert (
            "- db.lab.one.test 60 A 198.18.0.7" in shown.partition("Derived records in Zone platform/one-internal")[2]
        )
