"""Moves that meet a blocked change, a provider that is gone, a revert or a hostile tenant."""

import pytest

from tests.dns_api.cli.command import printed_restore
from tests.simulation.delegations import child_of
from tests.simulation.moving_zones import publish, run_moving_site
from tests.simulator.cluster import INTERNAL_GROUP, Object
from tests.simulator.site import ANCHOR, FOREIGN, HOSTED, OTHER_TEAM, PLATFORM, SHOP, View, only, wait_until_programmed

pytestmark = pytest.mark.slow


def test_a_switch_does_not_confirm_a_blocked_deletion() -> None:
    with run_moving_site(HOSTED, "rfc2136") as (site, zone):
        cluster, away = site.cluster, zone.destination("rfc2136")
        guard = {"spec": {"changeGuard": {"maxPercent": 20, "minRecords": 2}}}
        changes = [site.change(PLATFORM, label) for label in "abcd"]
        cluster.patch(site.public.zone_class(), guard)
        cluster.apply(*map(site.public.record_set, changes))
        zone.start(away)
        cluster.world.sleep(20.0)
        cluster.delete(*map(site.public.record_set, changes))
        cluster.world.sleep(20.0)

        zone.edit(step="Finish")
        zone.wait_for("Finished")  # The destination has no guard.
        cluster.world.sleep(20.0)
        assert cluster.get(site.public.zone())["status"]["blockedChange"]["cause"] == "ChangeGuard"
        assert all(away.answers(each.label) == only(each.value) for each in changes)


@pytest.mark.parametrize(
    ("first", "second", "step", "end"),
    [("rfc2136", HOSTED, "Finish", "Finished"), (HOSTED, "rfc2136", "Cancel", "Cancelled")],
)
@pytest.mark.parametrize("delay_s", [0.0, 10.0])
def test_a_deletion_does_not_tie_a_zone_to_a_dead_provider(
    first: str, second: str, step: str, end: str, delay_s: float
) -> None:
    with run_moving_site(first, second) as (site, zone):
        cluster, record_set = site.cluster, site.public.record_set(site.change(PLATFORM, ANCHOR))
        zone.start(zone.destination(second))
        zone.wait_for("Ready")
        with cluster.backends["rfc2136"].outage():
            cluster.delete(record_set)
            cluster.world.sleep(delay_s)
            zone.edit(step=step)
            zone.wait_for(end)
            cluster.world.poll_until(lambda: cluster.get(record_set) is None, "the deletion")


def test_an_outage_does_not_give_a_foreign_name_to_a_tenant() -> None:
    with run_moving_site("rfc2136") as (site, zone):
        cluster, away, honest = site.cluster, zone.destination(HOSTED), site.change(SHOP, "shop")
        zone.start(away)
        zone.wait_for("Ready")
        with cluster.backends["rfc2136"].outage():
            cluster.apply(site.public.record_set(site.change(OTHER_TEAM, FOREIGN)), site.public.record_set(honest))
            cluster.world.sleep(10.0)
        away.wait_for("shop", honest.value)
        assert away.answers(FOREIGN) == only()


@pytest.mark.parametrize("spec", [{}, {"delegation": {}}])
def test_a_revoked_child_does_not_stall_its_parent(spec: Object) -> None:
    with run_moving_site(HOSTED) as (site, zone):
        cluster, child = site.cluster, child_of(site)
        away = View(cluster, "next", site.domain, group=INTERNAL_GROUP)
        cluster.apply(away.zone_class(), child.zone_class(), child.zone())
        wait_until_programmed(cluster, child.zone())
        zone.start(away, step="Finish")
        zone.wait_for("Refused")
        site.revoke(SHOP)
        cluster.apply(child.zone(**spec))
        zone.manifest = site.public_zone()
        zone.apply()
        zone.wait_for("Finished")


def test_a_reverted_move_can_start_again_as_its_status_advises() -> None:
    with run_moving_site(HOSTED, "rfc2136") as (site, zone):
        cluster, away = site.cluster, zone.destination("rfc2136")
        zone.start(away)
        zone.wait_for("Ready")
        cluster.delete(away.zone_class())
        cluster.apply(zone.manifest)
        publish(site, SHOP, "shop")

        cluster.apply(away.zone_class())
        zone.edit(step="Finish")
        cluster.world.sleep(10.0)
        assert "spec.moves[].recordAdoption.enabled" in zone.status["problems"][0]
        zone.edit(recordAdoption={"enabled": True})
        zone.wait_for("Finished")


@pytest.mark.parametrize(("first", "second"), [("route53", None), ("cloudflare", None), (HOSTED, "route53")])
def test_a_restored_zone_manages_the_cloud_zone_that_it_kept(first: str, second: str | None) -> None:
    with run_moving_site(first, second or first) as (site, zone):
        cli, place = site.cluster.cli, site.public
        if second is not None:
            place = zone.destination(second)
            zone.start(place, step="Finish")
            zone.wait_for("Finished")
        cli.ok(*printed_restore(cli.ok("zone", "delete", f"{PLATFORM}/example", "--keep-records", "--yes")))
        cli.ok("record", "set", f"{ANCHOR}.{site.domain}", "A", "192.0.2.9", "-n", PLATFORM)
        assert place.answers(ANCHOR) == only("192.0.2.9")
