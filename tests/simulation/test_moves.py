"""Moves that are declared in a manifest, with no client that takes part."""

from dataclasses import replace

import pytest

from controllers.api.group import HOSTED_ZONES, RECORD_SETS, ZONE_UNITS
from lib.kube.errors import Invalid
from tests.product.harness import condition
from tests.simulation.delegations import LABEL, child_of, kill_at_every_write, wait_for_reason, wait_until_gone
from tests.simulation.moving_zones import MovingZone, publish, run_moving_site
from tests.simulator.cluster import API, INTERNAL_GROUP, MANAGERS, Features, Object, run_cluster
from tests.simulator.site import (
    ANCHOR,
    ANCHOR_ADDRESS,
    FOREIGN,
    HOSTED,
    OTHER_TEAM,
    OUTSIDER,
    PLATFORM,
    SHOP,
    TTL,
    Change,
    Site,
    View,
    create_namespaces,
    only,
    provider_ref,
    wait_until_programmed,
)

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("first", "second"),
    [(HOSTED, "rfc2136"), (HOSTED, HOSTED), (HOSTED, "route53"), (HOSTED, "cloudflare"), ("webhook", HOSTED)],
)
def test_a_zone_moves_away_and_back_with_its_record_sets_and_owners(first: str, second: str) -> None:
    with run_moving_site(first, second) as (site, zone):
        cluster = site.cluster
        publish(site, SHOP, "shop")
        cluster.apply(site.public.record_set(site.change(OTHER_TEAM, "shop")))
        objects = {each["metadata"]["uid"] for each in cluster.list(RECORD_SETS)}
        away = zone.destination(second)

        for old, new in [(site.public, away), (away, site.public)]:
            zone.start(new, deleteRecords=first != second)
            zone.wait_for("Ready")
            address = publish(site, SHOP, "shop")
            assert old.answers("shop") == new.answers("shop") == only(address)

            zone.edit(step="Finish")
            zone.wait_for("Finished")
            address = publish(site, SHOP, "shop")
            assert new.answers("shop") == only(address)
            assert new.answers(ANCHOR) == only(ANCHOR_ADDRESS)
            (unit,) = cluster.list(ZONE_UNITS)
            assert unit["spec"]["zone"]["zoneClassRef"]["name"] == new.name
            wait_until_programmed(cluster, zone.manifest)
            assert provider_ref(new.provider)["name"] in cluster.cli.ok("get", "zones", "-n", PLATFORM)
            assert new.provider in cluster.cli.ok("zone", "list", "-n", PLATFORM)

        assert {each["metadata"]["uid"] for each in cluster.list(RECORD_SETS)} == objects
        with pytest.raises(Invalid, match="to move back"):
            zone.edit(step="Cancel")


def reason_of(site: Site, manifest: Object, kind: str = "Accepted") -> str | None:
    site.cluster.world.sleep(5.0)
    return (condition(site.cluster.get(manifest) or {}, kind) or {}).get("reason")


def test_what_one_place_cannot_publish_is_refused_before_and_during_a_move() -> None:
    with run_moving_site(HOSTED, "rfc2136") as (site, zone):
        cluster, away = site.cluster, zone.destination("rfc2136")
        alias = site.public.record_set(site.change(PLATFORM, "alias"))
        del alias["spec"]["a"]
        alias["spec"]["options"] = {"alias": {"dnsName": f"{ANCHOR}.{site.domain}"}}
        cluster.apply(alias)
        wait_until_programmed(cluster, alias)
        frozen = publish(site, SHOP, "frozen")
        site.revoke(SHOP)
        zone.manifest = site.public_zone()
        intruder = site.public.record_set(site.change(OUTSIDER, "intruder"))
        intruder["metadata"]["finalizers"] = ["example.com/keep"]
        cluster.apply(intruder)

        zone.start(away)
        zone.wait_for("Refused")
        assert "A at alias" in zone.status["problems"][0]
        assert len(cluster.list(ZONE_UNITS)) == 1

        cluster.delete(alias)
        zone.wait_for("Ready")
        cluster.world.sleep(5.0)
        cluster.apply(alias)
        assert reason_of(site, alias) == "InvalidProviderPayload"
        assert site.public.answers("alias") == away.answers("intruder") == only()
        assert away.answers("frozen") == only(frozen)

        zone.edit(step="Cancel", deleteRecords=True)
        zone.wait_for("Cancelled")
        assert away.answers(ANCHOR) == only()
        site.public.wait_for("alias", ANCHOR_ADDRESS)


def test_an_outage_of_the_destination_holds_up_the_switch_and_shows_in_each_change() -> None:
    with run_moving_site(HOSTED, "rfc2136") as (site, zone):
        cluster, away = site.cluster, zone.destination("rfc2136")
        zone.start(away)
        zone.wait_for("Ready")
        change = site.change(SHOP, "shop")
        added, deleted = site.public.record_set(change), site.public.record_set(site.change(PLATFORM, ANCHOR))
        with cluster.backends["rfc2136"].outage():
            cluster.apply(added)
            cluster.delete(deleted)
            site.public.wait_for("shop", change.value)
            zone.edit(step="Finish")
            cluster.world.sleep(30.0)
            assert (zone.status["phase"], zone.status["switched"]) == ("Ready", 0)
            assert reason_of(site, added, "Programmed") != "Programmed"
            assert cluster.get(deleted) is not None
        zone.wait_for("Finished")
        assert (away.answers("shop"), away.answers(ANCHOR)) == (only(change.value), only())
        wait_until_programmed(cluster, added)
        assert cluster.get(deleted) is None


def test_a_zone_leaves_a_provider_that_is_down_but_not_a_foreign_record_to_a_tenant() -> None:
    with run_moving_site("rfc2136", HOSTED) as (site, zone):
        cluster, away = site.cluster, zone.destination(HOSTED)
        zone.start(away)
        zone.wait_for("Ready")
        attack = site.public.record_set(site.change(OTHER_TEAM, FOREIGN))
        cluster.apply(attack)
        assert reason_of(site, attack, "Programmed") == "ProviderConflict"
        assert away.answers(FOREIGN) == only()
        assert "does not manage" in zone.status["problems"][0]
        cluster.delete(attack)
        cluster.world.sleep(5.0)

        with cluster.backends["rfc2136"].outage():
            zone.edit(step="Finish")
            zone.wait_for("Finished")
        assert site.public.answers(ANCHOR) == away.answers(ANCHOR) == only(ANCHOR_ADDRESS)


def test_a_zone_of_several_parts_moves_while_edits_never_pause() -> None:
    with run_moving_site(HOSTED, "route53") as (site, zone):
        cluster, away = site.cluster, zone.destination("route53")
        latest = {f"n{n}": site.change(SHOP, f"n{n}") for n in range(30)}
        cluster.apply(*map(site.public.record_set, latest.values()))
        zone.start(away, step="Finish")
        for number in range(200):
            label = f"n{number % 3}"
            latest[label] = site.change(SHOP, label)
            cluster.apply(site.public.record_set(latest[label]))
            cluster.world.sleep(1.0)
            if zone.status.get("phase") == "Finished":
                break
        assert zone.status["phase"] == "Finished", zone.status
        for label, change in latest.items():
            away.wait_for(label, change.value)


def test_the_old_place_outlasts_its_delegation_with_a_kill_at_every_write() -> None:
    with run_moving_site("rfc2136", "route53", second_manager=True) as (site, _):
        cluster, child = site.cluster, child_of(site)
        zone = MovingZone(child, child.zone(delegation={"ttl": TTL}))
        change = site.change(SHOP, "www")
        cluster.apply(child.zone_class(), zone.manifest, child.record_set(change))
        wait_for_reason(child, "Delegated")
        away, old_servers = zone.destination("route53"), site.public.answers(LABEL, "NS")
        last_seen: dict[str, float] = {}

        def observe(_: object) -> None:
            if site.public.answers(LABEL, "NS") == old_servers:
                last_seen["delegation"] = cluster.world.now
            if cluster.list(HOSTED_ZONES):
                last_seen["zone"] = cluster.world.now

        cluster.listeners.append(observe)
        zone.start(away, step="Finish")
        with kill_at_every_write(cluster, API) as kills:
            zone.wait_for("Finished")
        assert len(kills) > 20
        assert last_seen["zone"] - last_seen["delegation"] >= TTL
        assert site.public.answers(LABEL, "NS") not in (old_servers, only())
        assert away.answers("www") == only(change.value)


def test_a_move_finishes_although_each_leader_makes_only_one_write() -> None:
    with run_cluster(Features(second_manager=True)) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example")
        site.create()
        zone = MovingZone(site.public, site.public_zone())
        away = View(cluster, "next", site.domain, group=INTERNAL_GROUP)
        cluster.apply(away.zone_class())
        zone.start(away, step="Finish")
        with kill_at_every_write(cluster, MANAGERS[0]) as kills:
            zone.wait_for("Finished")
        assert len(kills) > 10
        assert (site.public.answers(ANCHOR), away.answers(ANCHOR)) == (only(), only(ANCHOR_ADDRESS))


def test_a_manual_delegation_in_a_managed_parent_must_change_first() -> None:
    with run_moving_site(HOSTED, "route53") as (site, _):
        cluster, child = site.cluster, child_of(site, PLATFORM)
        zone = MovingZone(child, child.zone())
        cut = Change(PLATFORM, LABEL, f"{child.name_server}.{child.domain}", "NS")
        cluster.apply(child.zone_class(), zone.manifest, site.public.record_set(cut))
        wait_until_programmed(cluster, zone.manifest)
        zone.start(zone.destination("route53"), step="Finish")
        zone.wait_for("Ready")
        cluster.world.sleep(30.0)
        assert "will stop answering" in zone.status["problems"][0]

        cluster.apply(site.public.record_set(replace(cut, value=zone.status["standby"]["nameServers"][0])))
        zone.wait_for("Finished")


def test_a_zone_that_is_created_again_continues_where_its_zone_units_are() -> None:
    with run_moving_site(HOSTED, "rfc2136") as (site, zone):
        cluster, away = site.cluster, zone.destination("rfc2136")

        def create_again() -> None:
            cluster.delete(zone.manifest)
            cluster.patch(zone.manifest, {"metadata": {"finalizers": None}})
            zone.apply()

        with cluster.backends["rfc2136"].outage():
            zone.start(away, step="Finish")
            zone.wait_for("Publishing")
            create_again()
            zone.wait_for("Publishing")
            assert (zone.status["switched"], site.public.answers(ANCHOR)) == (0, only(ANCHOR_ADDRESS))
        zone.wait_for("Finished")
        create_again()
        assert only(publish(site, SHOP, "shop")) == away.answers("shop")

        # A deletion removes both places. In a rebuilt cluster, the manifest alone then says where the zone is.
        zone.start(site.public)
        zone.wait_for("Ready")
        cluster.delete(zone.manifest, *cluster.list(RECORD_SETS))
        wait_until_gone(site.public)
        assert cluster.list(ZONE_UNITS) == cluster.list(HOSTED_ZONES) == []
        zone.moves.pop()
        zone.apply()
        assert only(publish(site, SHOP, "shop")) == away.answers("shop")
        assert cluster.list(HOSTED_ZONES) == []


def test_a_renamed_zone_keeps_its_names_from_tenants_and_a_revoked_child_frozen() -> None:
    with run_moving_site(HOSTED) as (site, zone):
        cluster, child = site.cluster, child_of(site)
        cluster.apply(child.zone_class(), child.zone())
        wait_until_programmed(cluster, child.zone())
        site.revoke(SHOP)
        renamed = zone.destination(HOSTED)
        attack = renamed.record_set(site.change(OTHER_TEAM, ANCHOR))
        cluster.apply(attack, renamed.zone(allowedRecordSets=site.public_zone()["spec"]["allowedRecordSets"]))
        assert reason_of(site, attack) == "RecordSetConflict"

        anchor = Change(PLATFORM, ANCHOR, ANCHOR_ADDRESS)
        cluster.apply(renamed.record_set(anchor))
        cluster.delete(zone.manifest, site.public.record_set(anchor))
        wait_until_gone(site.public)
        assert reason_of(site, child.zone()) == "DeniedByPolicy"
        assert renamed.answers(ANCHOR) == only(ANCHOR_ADDRESS)
