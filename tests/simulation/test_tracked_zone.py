"""A tracked zone stays usable despite second clusters, damaged snapshots, restores and quotas."""

import shutil
from base64 import b64encode
from collections.abc import Iterator
from contextlib import contextmanager
from random import Random
from typing import Any, cast

import pytest

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from ownership.naming import OwnerID, owner_hash
from tests.controllers.providers.route53.harness import api_record_set
from tests.effort import effort
from tests.simulation.orphans import (
    SETTLE_S,
    findings,
    programmed_reasons,
    run_tracked_zone,
    status_of,
    wait_for_orphans,
)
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
    list_entries,
    records_at,
    run_second_site,
    set_owner,
    wait_for_records,
)
from tests.simulator import provider_errors
from tests.simulator.cluster import API, Cluster
from tests.simulator.site import OTHER_TEAM, PLATFORM, SHOP, Change, Site, wait_until_programmed

pytestmark = pytest.mark.slow


def fault_of(site: Site) -> str | None:
    return cast(str | None, status_of(site)["ownership"].get("problem", {}).get("reason"))


def delete_pages(site: Site, owner: str) -> None:
    prefix, zone = f"_dw-p.{owner_hash(OwnerID(owner))}", hosted_zone(site)
    pages = [each for each in (each.to_response() for each in zone.sorted()) if each["Name"].startswith(prefix)]
    assert pages
    for page in pages:
        values = (each["Value"] for each in page["ResourceRecords"])
        zone.apply([("DELETE", api_record_set(page["Name"].rstrip("."), "TXT", *values, ttl=page["TTL"]))])


@contextmanager
def restoring_afterwards(cluster: Cluster) -> Iterator[None]:
    """Back up the API server's data, and return to it after the block."""
    data, backup = cluster.folder / API, cluster.folder / "backup"
    shutil.copytree(data, backup)
    yield
    for name in (API, *cluster.features.managers):
        cluster.processes[name].kill()
    shutil.rmtree(data)
    shutil.move(backup, data)
    cluster.world.sleep(SETTLE_S)
    cluster.wait_until_healthy()


# Second clusters


def test_equal_ingress_in_another_cluster_gets_no_share() -> None:
    with run_tracked_zone("route53") as (prod, zone), run_second_site(prod, zone, "staging") as staging:
        expose(prod, "shop", OLD)
        wait_for_records(prod, "shop", f"A {OLD}")
        expose(staging, "shop", OLD, OTHER_TEAM)
        prod.cluster.world.sleep(SETTLE_S)
        assert programmed_reasons(staging.cluster, OTHER_TEAM) == ["ProviderConflict"]

        expose(prod, "shop", NEW)
        wait_for_records(prod, "shop", f"A {NEW}")
        expose(staging, "shop", THIRD, OTHER_TEAM)
        prod.cluster.world.sleep(SETTLE_S)
        staging.cluster.delete(ingress("shop", OTHER_TEAM))
        prod.cluster.world.sleep(SETTLE_S)
        assert records_at(prod, "shop") == {f"A {NEW}"}


def test_second_cluster_with_our_id_is_reported_and_the_name_returns() -> None:
    with run_tracked_zone("route53") as (first, zone):
        expose(first, "web", OLD)
        first.cluster.world.sleep(SETTLE_S)
        with run_second_site(first, zone, "prod") as twin:
            expose(twin, "web", THIRD)
            first.cluster.world.sleep(SETTLE_S)
            twin.cluster.delete(ingress("web"))
            first.cluster.world.sleep(SETTLE_S)

            check_drift(first)

            assert (records_at(first, "web"), fault_of(first)) == ({f"A {OLD}"}, "DuplicateOwner")


def test_deleted_source_keeps_the_records_that_a_twin_declares() -> None:
    with run_tracked_zone("route53") as (blue, zone):
        expose(blue, "web", BALANCER)
        blue.cluster.world.sleep(SETTLE_S)
        with run_second_site(blue, zone, "prod") as green:
            expose(green, "web", BALANCER)
            check_drift(blue)
            before = records_at(blue, "web")
            assert (len(before), fault_of(blue)) == (2, "DuplicateOwner")

            blue.cluster.apply(blue.public.record_set(Change(PLATFORM, "mail", OLD)))
            wait_for_records(blue, "mail", f"A {OLD}")
            assert "may keep serving" in blue.cluster.cli.run("record", "delete", f"mail.{blue.domain}", "A").stderr
            blue.cluster.delete(ingress("web"))
            blue.cluster.world.sleep(SETTLE_S)
            assert (records_at(blue, "web"), programmed_reasons(blue.cluster, SHOP)) == (before, [])
            assert blue.cluster.list(ENDPOINT_RECORD_SETS) == []
            expose(green, "web", NEW)
            wait_for_records(green, "web", f"A {NEW}")


def test_first_names_of_two_clusters_with_one_id_are_published() -> None:
    with run_tracked_zone("route53") as (first, zone), run_second_site(first, zone, "prod") as twin:
        expose(first, "a", OLD)
        expose(twin, "b", NEW)
        first.cluster.world.sleep(SETTLE_S)

        assert (records_at(first, "a"), records_at(first, "b")) == ({f"A {OLD}"}, {f"A {NEW}"})
        assert "DuplicateOwner" in (fault_of(first), fault_of(twin))


def test_owner_id_can_be_edited_and_reverted() -> None:
    with run_tracked_zone("route53") as (site, _):
        for label in "ab":
            expose(site, label, OLD)
            wait_for_records(site, label, f"A {OLD}")
        set_owner(site, "prod-eu")
        site.cluster.world.sleep(60.0)
        set_owner(site, "prod")

        expose(site, "a", NEW)
        site.cluster.delete(ingress("b"))

        wait_for_records(site, "a", f"A {NEW}")
        wait_for_records(site, "b")
        site.cluster.world.sleep(SETTLE_S)
        assert status_of(site)["ownership"] == {"ownerID": "prod", "orphans": []}


# Damaged snapshots


@pytest.mark.parametrize("is_checked", [False, True])
def test_lost_page_of_our_own_is_rewritten(is_checked: bool) -> None:
    with run_tracked_zone("route53") as (site, _):
        expose(site, "web", OLD)
        site.cluster.world.sleep(SETTLE_S)
        delete_pages(site, "prod")
        if is_checked:
            check_drift(site)

        expose(site, "web", NEW)
        expose(site, "new", NEW)

        for label in ("web", "new"):
            wait_for_records(site, label, f"A {NEW}")
        site.cluster.world.sleep(SETTLE_S)
        assert list_entries(site) == {f"web {NEW}", f"new {NEW}"}
        assert [each["result"] for each in findings(site.cluster)] == ["ok"]


def test_lost_page_of_another_owner_blocks_no_change() -> None:
    with run_tracked_zone("route53") as (site, zone):
        expose(site, "web", OLD)
        with run_second_site(site, zone, "staging") as staging:
            expose(staging, "staging", THIRD)
            site.cluster.world.sleep(SETTLE_S)
        delete_pages(site, "staging")
        check_drift(site)

        expose(site, "web", NEW)
        expose(site, "new", NEW)

        for label in ("web", "new"):
            wait_for_records(site, label, f"A {NEW}")
        assert fault_of(site) == "Unreadable"


# Restores and rebuilds


def test_cname_that_is_newer_than_the_backup_is_replaced() -> None:
    with run_tracked_zone("route53") as (site, _):
        expose(site, "blog", BALANCER)
        site.cluster.world.sleep(SETTLE_S)
        aliases = records_at(site, "blog")
        with restoring_afterwards(site.cluster):
            expose(site, "blog", PLAIN_BALANCER)
            wait_for_records(site, "blog", f"CNAME {PLAIN_BALANCER}")
            site.cluster.world.sleep(60.0)

        expose(site, "blog", OTHER_BALANCER)

        wait_for_records(site, "blog", *(each.replace(BALANCER, OTHER_BALANCER) for each in aliases))


def test_rebuilt_cluster_replaces_its_cname() -> None:
    with run_tracked_zone("route53") as (old, zone):
        expose(old, "web", PLAIN_BALANCER)
        wait_for_records(old, "web", f"CNAME {PLAIN_BALANCER}")
        old.cluster.remove_managers()
        with run_second_site(old, zone, "prod") as site:
            expose(site, "web", NEW)

            wait_for_records(site, "web", f"A {NEW}")
            wait_for_orphans(site)


def test_other_tenant_does_not_join_a_routing_policy_in_a_rebuild() -> None:
    with run_tracked_zone("route53") as (old, zone):
        expose(old, "web", OLD, set_identifier="blue", aws_weight="1")
        wait_for_records(old, "web", f"A {OLD}")
        old.cluster.remove_managers()
        with run_second_site(old, zone, "prod") as site:
            expose(site, "web", THIRD, OTHER_TEAM, set_identifier="rival", aws_weight="255")
            site.cluster.world.sleep(SETTLE_S)
            assert records_at(site, "web") == {f"A {OLD}"}

            expose(site, "web", NEW, set_identifier="blue", aws_weight="1")

            wait_for_records(site, "web", f"A {NEW}")


# Limits


@pytest.mark.parametrize(("provider", "free"), [("cloudflare", 0), ("cloudflare", 1), ("route53", 0)])
def test_zone_that_foreign_records_have_filled_takes_edits_and_deletions(provider: str, free: int) -> None:
    with run_tracked_zone(provider) as (site, _):
        cluster, backend = site.cluster, cast(Any, site.cluster.backends[provider])
        for label in ("www", "old"):
            expose(site, label, OLD)
        cluster.world.sleep(SETTLE_S)
        for number in range(20 - free - len(dict(backend.zones())[site.domain])):
            backend.set_addresses(site.domain, f"foreign{number}.{site.domain}", THIRD)
        if provider == "route53":
            hosted_zone(site).quota = len(hosted_zone(site).sorted())
        else:
            backend._state.quotas = dict.fromkeys(backend._state.quotas, 20)
        previews = [
            site.public.record_set(site.change(OTHER_TEAM, f"pr{number}")) for number in range(effort(3, full=25))
        ]
        cluster.apply(*previews)
        cluster.world.sleep(SETTLE_S)
        assert programmed_reasons(cluster, OTHER_TEAM).count("Programmed") == free

        expose(site, "www", NEW)
        wait_for_records(site, "www", f"A {NEW}")
        cluster.delete(*previews, ingress("old"))
        wait_for_records(site, "old")
        cluster.world.sleep(SETTLE_S)
        assert (programmed_reasons(cluster, OTHER_TEAM), fault_of(site)) == ([], None)


def test_long_txt_value_is_published_at_route53() -> None:
    with run_tracked_zone("route53") as (site, _):
        expose(site, "www", OLD)
        text = site.public.record_set(Change(PLATFORM, "key", b64encode(Random(1).randbytes(2250)).decode(), "TXT"))
        site.cluster.apply(text)
        wait_until_programmed(site.cluster, text)

        expose(site, "www", NEW)

        wait_for_records(site, "www", f"A {NEW}")


def test_policy_that_denies_ownership_records_is_reported_with_the_fix() -> None:
    with run_tracked_zone("route53") as (first, zone):
        denied = provider_errors.RECORD_ERRORS["route53"][0]
        with (
            provider_errors.refusing(first.cluster, "route53", "change", denied, "_dnsweaver"),
            run_second_site(first, zone, "apps") as site,
        ):
            problem = status_of(site)["ownership"]["problem"]

    assert problem["reason"] == "WriteRefused"
    assert all(each in problem["message"] for each in ("_dw-p.", "_dnsweaver-state.", "ownerID: off"))
