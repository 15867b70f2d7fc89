"""Edits of a Zone's source settings, in a zone with ownership tracking, a change guard and other people's records."""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest
from prometheus_client import REGISTRY

from controllers.api.group import CONFIRM_CHANGE, RECORD_SETS
from controllers.apps.source.writer import NO_TARGETS_GRACE_S
from controllers.runtime.recorder import EVENTS
from tests.product.harness import condition
from tests.simulation.hostnames import states
from tests.simulation.orphans import ZONE, rebuild, run_tracked_zone, wait_for_orphans
from tests.simulation.tracked_zones import (
    BALANCER,
    NEW,
    OLD,
    THIRD,
    expose,
    ingress,
    publications,
    records_at,
    run_second_site,
    wait_for_records,
)
from tests.simulation.zone_edits import SETTLE_S, blocked, classes, edit, restart_manager, stored_zone
from tests.simulator import faults
from tests.simulator.cluster import INTERNAL_GROUP, Object
from tests.simulator.site import OTHER_TEAM, PLATFORM, SHOP, Site, View, wait_until_programmed
from tests.support.advice import follow_advice
from tests.support.events import is_shown_for, is_shown_for_name
from tests.support.objects import new_namespace

pytestmark = pytest.mark.slow

LABELS: Final = ("www", "api", "pay", "cart")
FROZEN: Final = "Frozen/RemovalNotConfirmed"


def set_class(site: Site, label: str, name: str, namespace: str = SHOP) -> None:
    site.cluster.patch(ingress(label, namespace), {"spec": {"ingressClassName": name}})


def published(site: Site) -> set[str]:
    return {each for each in LABELS if records_at(site, each)}


def uids(site: Site) -> set[str]:
    return {each["metadata"]["uid"] for each in site.cluster.list(RECORD_SETS)}


@pytest.fixture
def site() -> Iterator[Site]:
    with run_tracked_zone("route53", admission=False) as (site, zone):
        site.cluster.patch(site.public.zone_class(), {"spec": {"changeGuard": {"maxPercent": 30, "minRecords": 4}}})
        site.cluster.patch(zone, {"spec": {"sources": classes("nginx")}})
        for label in LABELS:
            expose(site, label, OLD)
            set_class(site, label, "nginx")
        site.cluster.world.sleep(SETTLE_S)
        assert published(site) == set(LABELS)
        yield site
        assert site.cluster.world.logged_errors() == ""


@pytest.fixture
def second_owner(site: Site) -> Iterator[None]:
    zone = site.public.zone(**stored_zone(site)["spec"] | {"sources": {}})
    with run_second_site(site, zone, "green") as second:
        expose(second, "green", THIRD)
        wait_for_records(second, "green", f"A {THIRD}")
        yield
        assert records_at(site, "green") == {f"A {THIRD}"}


def test_misspelt_class_is_reported_everywhere_and_undone_without_a_write_to_dns(site: Site) -> None:
    cluster, before = site.cluster, (uids(site), site.cluster.backends["route53"].revision())
    edit(site, classes("ngnix"))
    restart_manager(site)
    assert set(states(site).values()) == {FROZEN}
    assert "4 names: api.example.test, cart.example.test" in (blocked(site) or {})["message"]
    assert CONFIRM_CHANGE in (condition(stored_zone(site), "Stalled") or {})["message"]
    warnings = [each for each in cluster.list(EVENTS) if each["type"] == "Warning"]
    assert any("still published" in each["message"] for each in warnings if is_shown_for(each, stored_zone(site)))
    assert any(each["reason"] == "HostnameFrozen" for each in warnings if is_shown_for_name(each, "www"))
    assert REGISTRY.get_sample_value("dns_api_change_guard_held_zones") == 1
    doctor = cluster.cli.run("doctor")
    unwrapped = " ".join(doctor.stdout.split())
    assert (doctor.code, "still published" in unwrapped, "zone confirm" in unwrapped) == (1, True, True), doctor

    edit(site, classes("nginx"))
    assert (uids(site), cluster.backends["route53"].revision()) == before
    assert (blocked(site), set(states(site).values())) == (None, {"Live/Programmed"})
    assert condition(stored_zone(site), "Stalled") is None
    assert len(stored_zone(site)["status"]["sourceHistory"]["settings"]) == 1
    expose(site, "www", NEW)
    wait_for_records(site, "www", f"A {NEW}")


def test_new_targets_take_the_other_family_away_unless_a_filter_has_frozen_it(site: Site) -> None:
    own, other = "2001:db8::7", "2001:db8::8"
    expose(site, "www", own)
    wait_for_records(site, "www", f"AAAA {own}")

    def override(*targets: str, families: list[str] | None = None) -> None:
        edit(site, {"defaults": {"targets": list(targets), "overrideAddresses": True, "addressFamilies": families}})

    override(OLD)
    assert (records_at(site, "www"), blocked(site)) == ({f"A {OLD}"}, None)
    edit(site, {"defaults": None})
    assert (records_at(site, "www"), blocked(site)) == ({f"AAAA {own}"}, None)

    override(OLD, other, families=["IPv4"])
    assert records_at(site, "www") == {f"A {OLD}", f"AAAA {own}"}
    override(OLD)
    restart_manager(site)
    assert records_at(site, "www") == {f"A {OLD}", f"AAAA {own}"}
    (fix,) = {each["fix"] for each in publications(site.cluster) if each["state"] == "Frozen"}
    follow_advice(site.cluster.cli, fix, "zone confirm")
    assert (records_at(site, "www"), blocked(site)) == ({f"A {OLD}"}, None)


def test_frozen_names_and_a_failure_of_the_provider_are_both_reported(site: Site) -> None:
    cluster = site.cluster
    with faults.failing_reconciles(cluster, "route53-zone-unit"):
        edit(site, classes("alb"))
        assert (condition(stored_zone(site), "Programmed") or {})["reason"] == "ReconcileError"
        assert CONFIRM_CHANGE in (condition(stored_zone(site), "Stalled") or {})["message"]
        assert "ReconcileError" in cluster.cli.ok("zone", "list", "-n", PLATFORM)
        findings = json.loads(cluster.cli.run("doctor", "-o", "json").stdout)["findings"]
        assert any("ReconcileError" in each["message"] and "cart.example.test" in each["message"] for each in findings)


def test_frozen_name_counts_as_an_orphan_after_a_rebuild_until_it_is_removed(site: Site) -> None:
    def exported() -> float | None:
        return REGISTRY.get_sample_value("dns_api_orphaned_record_sets", {"zone": ZONE})

    edit(site, None)
    set_class(site, "pay", "internal")
    site.cluster.world.sleep(SETTLE_S)
    edit(site, classes("nginx"))
    assert exported() is None
    rebuild(site, site.public.zone(**stored_zone(site)["spec"]))
    wait_for_orphans(site, "pay")
    restart_manager(site)
    assert exported() == 1
    site.cluster.cli.ok("zone", "confirm", ZONE, "--remove-orphans", "--yes")
    site.cluster.world.sleep(SETTLE_S)
    assert exported() is None


def test_frozen_name_keeps_its_holder_and_goes_with_its_source(site: Site) -> None:
    cluster = site.cluster
    cluster.patch(site.public.zone_class(), {"spec": {"changeGuard": None}})
    edit(site, classes("alb"))
    expose(site, "www", NEW, namespace=OTHER_TEAM)
    set_class(site, "www", "alb", OTHER_TEAM)
    cluster.patch(ingress("www"), {"metadata": {"labels": {"version": "2"}}})
    cluster.world.sleep(SETTLE_S)
    assert records_at(site, "www") == {f"A {OLD}"}

    cluster.delete(ingress("www"))
    set_class(site, "api", "internal")
    cluster.patch(site.public.zone(), {"spec": {"evictions": [{"namespace": SHOP, "name": "pay"}]}})
    cluster.apply(ingress("cart") | {"status": {"loadBalancer": {"ingress": []}}}, subresource="status")
    cluster.world.sleep(SETTLE_S)
    assert (records_at(site, "www"), published(site)) == ({f"A {NEW}"}, {"www", "cart"})
    assert "1 name: cart.example.test." in (blocked(site) or {})["message"]
    cluster.world.sleep(NO_TARGETS_GRACE_S)
    assert (published(site), blocked(site)) == ({"www"}, None)


@pytest.mark.usefixtures("second_owner")
def test_one_confirmation_passes_the_change_guard_and_leaves_no_annotation(site: Site) -> None:
    edit(site, classes("alb"))
    (fix,) = {each["fix"] for each in publications(site.cluster) if each["state"] == "Frozen"}
    done = follow_advice(site.cluster.cli, fix, "zone confirm")
    assert (done.code, done.stdout.count(OLD), "warning" in done.stderr) == (0, len(LABELS), False), done
    assert (published(site), blocked(site)) == (set(), None)
    assert CONFIRM_CHANGE not in stored_zone(site)["metadata"].get("annotations", {})


@pytest.mark.parametrize("flags", [["--dry-run"], ["--yes"], ["--remove-orphans", "--yes"]], ids=" ".join)
def test_invalid_zone_takes_no_confirmation(site: Site, flags: list[str]) -> None:
    edit(site, classes("alb"))
    edit(site, {"select": [{"kinds": []}]})
    done = site.cluster.cli.run("zone", "confirm", site.domain, "-n", PLATFORM, *flags)
    assert (done.code, done.stdout, "spec.sources.select[0].kinds" in done.stderr) == (1, "", True), done
    edit(site, classes("alb"))
    assert (published(site), set(states(site).values())) == (set(LABELS), {FROZEN})
    site.cluster.world.log[:] = [each for each in site.cluster.world.log if "cannot decode object" not in str(each)]


def test_plan_prints_the_hash_that_confirms_the_edit_in_the_same_commit(site: Site, tmp_path: Path) -> None:
    def plan(**annotations: str) -> str:
        zone = site.public.zone(**stored_zone(site)["spec"] | {"sources": classes("alb")})
        zone["metadata"]["annotations"] = annotations
        (tmp_path / "zone.yaml").write_text(json.dumps(zone))
        return site.cluster.cli.run("plan", "--force", "-f", str(tmp_path / "zone.yaml")).stdout

    unconfirmed = plan()
    assert "www.example.test A of Ingress shop/www is left out" in unconfirmed
    assert "1 to change, 0 to delete" in unconfirmed, unconfirmed
    (confirmation,) = re.findall(f"{CONFIRM_CHANGE}: (\\w+)", unconfirmed)
    confirmed = plan(**{CONFIRM_CHANGE: confirmation})
    assert ("4 to delete" in confirmed, "blocked" in confirmed, "frozen" in confirmed) == (True, False, False), (
        confirmed
    )

    seen: list[Object | None] = []
    site.cluster.listeners.append(lambda _: seen.append(blocked(site)))
    edit(site, classes("alb"), confirmation)
    assert (published(site), any(seen)) == (set(), False)

    edit(site, classes("nginx"))
    edit(site, classes("alb"))
    assert published(site) == set(LABELS), "the annotation that stays in Git confirms nothing else"


def test_command_that_edits_another_view_shows_the_names_and_asks(site: Site) -> None:
    cluster = site.cluster
    edit(site, None)
    lan = View(cluster, "lan", site.domain, group=INTERNAL_GROUP)
    cluster.apply(
        lan.zone_class(), lan.zone(allowedRecordSets=[{"namespaces": {"from": "All"}}], sources=classes("lan"))
    )
    wait_until_programmed(cluster, lan.zone())
    command = ("zone", "sources", "lan", "-n", PLATFORM, "--select", "ingress-class=nginx")

    declined = cluster.cli.run(*command, stdin="n\n")
    assert (declined.code, f"Left out of Zone {ZONE}" in declined.stdout) == (1, True), declined
    assert f"selected by Zone {PLATFORM}/lan. To keep the names" in declined.stdout
    assert (cluster.get(lan.zone()) or {})["spec"]["sources"] == classes("lan")

    assert cluster.cli.run(*command, stdin="y\n").code == 0
    assert (published(site), blocked(site)) == (set(), None)
    lan.wait_for("www", OLD)


def test_excluded_address_family_stays_while_the_other_follows_its_source(site: Site) -> None:
    site.cluster.patch(site.public.zone_class(), {"spec": {"changeGuard": None}})
    expose(site, "elb", BALANCER)
    set_class(site, "elb", "nginx")
    site.cluster.world.sleep(SETTLE_S)
    both = records_at(site, "elb")
    edit(site, classes("nginx") | {"defaults": {"addressFamilies": ["IPv4"]}})
    assert (len(both), records_at(site, "elb"), states(site)["elb.example.test"]) == (2, both, FROZEN)

    expose(site, "elb", NEW)
    wait_for_records(site, "elb", f"A {NEW}", timeout_s=SETTLE_S)


def test_deletions_of_a_namespace_and_of_the_zone_do_not_wait_for_frozen_names(site: Site) -> None:
    cluster = site.cluster
    expose(site, "blog", NEW, namespace=OTHER_TEAM)
    set_class(site, "blog", "nginx", OTHER_TEAM)
    wait_for_records(site, "blog", f"A {NEW}")
    edit(site, classes("alb"))
    cluster.delete(new_namespace(OTHER_TEAM))
    wait_for_records(site, "blog", timeout_s=SETTLE_S)

    cluster.patch(site.public.zone_class(), {"spec": {"parameters": {"zoneDeletionPolicy": "Retain"}}})
    cluster.delete(site.public.zone())
    cluster.world.poll_until(lambda: not stored_zone(site), "the Zone to be deleted")
    assert published(site) == set()
