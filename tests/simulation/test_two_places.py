"""What providers must get right while a Zone has two places, and when it returns to one."""

from dataclasses import replace

import pytest

from controllers.api.group import HOSTED_ZONES
from controllers.providers.hosted.catalog import member_id
from controllers.runtime.metrics import UNHEALTHY_RECORD_SETS
from tests.simulation.moving_zones import MovingZone, publish, run_moving_site, wait_for_problem
from tests.simulator.cluster import INTERNAL_GROUP, PRIMARY_PORT
from tests.simulator.site import (
    ANCHOR,
    ANCHOR_ADDRESS,
    HOSTED,
    PLATFORM,
    SHOP,
    TTL,
    Change,
    View,
    only,
    wait_until_programmed,
)
from tests.simulator.web_servers import BACKUP, BLUE, CHECK, NOTICED_S, start_web_server

pytestmark = pytest.mark.slow


def test_the_first_snapshot_of_a_standby_has_the_healthy_addresses_and_the_aliases() -> None:
    with run_moving_site(HOSTED) as (site, zone):
        cluster, home = site.cluster, site.public
        away = replace(home, name="next", group=INTERNAL_GROUP)
        cluster.primary.add_zone("hosts.test")
        cluster.primary.set_records("hosts.test", "lb.hosts.test", "A", TTL, ANCHOR_ADDRESS)
        for zone_class in (home.zone_class(), away.zone_class()):
            zone_class["spec"]["parameters"]["resolvers"] = [f"127.0.0.1:{PRIMARY_PORT}"]
            cluster.apply(zone_class)
        start_web_server(cluster.world, BACKUP)
        checked, alias = (home.record_set(Change(PLATFORM, label, BLUE)) for label in ("app", "alias"))
        checked["spec"]["options"] = {"routing": {"healthCheck": CHECK, "backup": [BACKUP]}}
        alias["spec"]["options"] = {"alias": {"dnsName": "lb.hosts.test."}}
        del alias["spec"]["a"]
        cluster.apply(checked, alias)
        cluster.world.sleep(NOTICED_S)
        home.wait_for("alias", ANCHOR_ADDRESS)
        seen: set[frozenset[str]] = set()

        def observe(*_: object) -> None:
            if away.answers(ANCHOR) == only(ANCHOR_ADDRESS):
                seen.update(away.answers("app"), away.answers("alias"))

        cluster.zone_listeners.append(observe)
        zone.start(away, step="Finish")
        zone.wait_for("Finished")
        assert seen == only(BACKUP) | only(ANCHOR_ADDRESS)
        # The old place has not taken the alert along.
        assert [each.value for family in UNHEALTHY_RECORD_SETS.collect() for each in family.samples] == [1]


@pytest.mark.parametrize("is_parent_moving", [False, True], ids=["child", "parent"])
def test_zones_on_the_same_servers_part_only_after_a_delegation(is_parent_moving: bool) -> None:
    with run_moving_site(HOSTED, "rfc2136") as (site, parent_zone):
        cluster, child = site.cluster, View(site.cluster, "child", f"child.{site.domain}")
        child_zone = MovingZone(child, child.zone())
        cluster.apply(child.zone_class(), child.zone(), child.record_set(Change(PLATFORM, ANCHOR, ANCHOR_ADDRESS)))
        wait_until_programmed(cluster, child.zone())
        zone = parent_zone if is_parent_moving else child_zone
        zone.start(zone.destination("rfc2136"), step="Finish")
        wait_for_problem(zone, "Refused", "shares the name servers")

        child_zone.manifest = child.zone(delegation={"ttl": 5})
        child_zone.apply()
        zone.wait_for("Finished")
        zone.start(zone.view, step="Finish")
        zone.wait_for("Finished")
        assert child.answers(ANCHOR) == site.public.answers(ANCHOR) == only(ANCHOR_ADDRESS)


def test_a_new_child_hides_no_name_at_the_standby_of_its_parent() -> None:
    with run_moving_site("rfc2136") as (site, zone):
        cluster, child = site.cluster, View(site.cluster, "child", f"child.{site.domain}")
        address = publish(site, PLATFORM, "db.child")
        zone.start(away := zone.destination(HOSTED))
        zone.wait_for("Ready")
        seen: set[frozenset[str]] = set()
        cluster.zone_listeners.append(lambda *_: seen.update(away.answers("db.child")))
        cluster.apply(child.zone_class(), child.zone(delegation={"ttl": 5}))
        cluster.world.sleep(10.0)

        cluster.apply(child.record_set(Change(PLATFORM, "db", address)))
        wait_until_programmed(cluster, child.zone())
        zone.edit(step="Finish")
        zone.wait_for("Finished")
        assert seen == only(address)


def test_a_catalog_drops_a_zone_that_moves_to_a_class_of_another_namespace() -> None:
    with run_moving_site(HOSTED) as (site, zone):
        cluster, catalog = site.cluster, View(site.cluster, "catalog", "catalog.invalid")
        zone_class = replace(site.public, name="next").zone_class()
        zone_class["metadata"]["namespace"] = SHOP
        cluster.apply(catalog.zone_class(), catalog.zone(catalog=True), zone_class)
        wait_until_programmed(cluster, catalog.zone())
        assert member_id(site.domain) in str(cluster.list(HOSTED_ZONES))
        zone.start(site.public, zoneClassRef=zone_class["metadata"], step="Finish")
        zone.wait_for("Finished")
        cluster.world.sleep(1.0)
        assert member_id(site.domain) not in str(cluster.list(HOSTED_ZONES))


@pytest.mark.parametrize("was_deleted", [False, True], ids=["kept", "deleted"])
def test_a_zone_returns_to_route_53(was_deleted: bool) -> None:
    with run_moving_site(HOSTED, "route53") as (site, zone):
        away = zone.destination("route53")
        zone.start(away, step="Finish")
        zone.wait_for("Finished")
        zone_id = (site.cluster.get(zone.manifest) or {})["status"]["provider"]["data"]["hostedZoneID"]
        zone.start(site.public, step="Finish", deleteRecords=was_deleted)
        zone.wait_for("Finished")

        zone.start(away, step="Finish")
        if not was_deleted:
            wait_for_problem(zone, "Publishing", "spec.moves[].adoption.hostedZoneId")
            zone.edit(adoption={"hostedZoneId": zone_id}, recordAdoption={"enabled": True})
        zone.wait_for("Finished")
        assert away.answers(ANCHOR) == only(ANCHOR_ADDRESS)
