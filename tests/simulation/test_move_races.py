"""The core controller and the move controller at work on one zone, while the requests of one of them are slow."""

import asyncio
from collections.abc import Callable
from typing import Any, Final

import pytest

from controllers.api.group import RECORD_SETS, WRITE_IN_PROGRESS, ZONE_UNITS
from controllers.api.zone_unit import ZoneUnitSpec, items_of, parse_zone_unit, select_active
from controllers.core.move.controller import MoveReconciler
from controllers.core.zoneunit.writer import ZoneUnitWriter
from tests.simulation.delegations import wait_until_gone
from tests.simulation.moving_zones import publish, run_moving_site
from tests.simulator.site import HOSTED, SHOP, only, wait_until_programmed

DELAY_S: Final = 8.0
pytestmark = pytest.mark.slow


def delay(monkeypatch: pytest.MonkeyPatch, method: str, applies_to: Callable[[Any], bool]) -> None:
    """Slow down the calls of a ZoneUnitWriter method, selected by their last positional argument."""
    original = getattr(ZoneUnitWriter, method)

    async def delayed(*args: object, **options: object) -> None:
        if applies_to(args[-1]):
            await asyncio.sleep(DELAY_S)
        await original(*args, **options)

    monkeypatch.setattr(ZoneUnitWriter, method, delayed)


def is_standby(spec: ZoneUnitSpec) -> bool:
    return bool(spec.zone.standby)


def test_the_switch_takes_along_a_name_that_is_being_admitted(monkeypatch: pytest.MonkeyPatch) -> None:
    with run_moving_site(HOSTED, "rfc2136") as (site, zone):
        cluster, away = site.cluster, zone.destination("rfc2136")
        zone.start(away)
        zone.wait_for("Ready")
        cluster.delete(away.zone_class())
        zone.edit(step="Finish")
        zone.wait_for("Ready")
        cluster.world.sleep(5.0)
        names_at_new_place: list[set[str]] = []

        def observe(_: object) -> None:
            active = select_active(map(parse_zone_unit, cluster.list(ZONE_UNITS)))
            if active[0].spec.zone.place:
                names_at_new_place.append({item.name for item in items_of(active)})

        cluster.listeners.append(observe)
        delay(monkeypatch, "_write", lambda spec: not spec.zone.place)
        cluster.apply(site.public.record_set(site.change(SHOP, "shop")))
        cluster.world.sleep(1.0)
        cluster.apply(away.zone_class())
        zone.wait_for("Finished")
        assert "shop" in names_at_new_place[0]


def test_a_deleted_zone_waits_for_a_place_that_is_being_created(monkeypatch: pytest.MonkeyPatch) -> None:
    with run_moving_site(HOSTED, "rfc2136") as (site, zone):
        cluster = site.cluster
        delay(monkeypatch, "_write", is_standby)
        zone.start(zone.destination("rfc2136"))
        cluster.world.sleep(1.0)
        cluster.apply(zone.manifest)  # Its spec no longer shows the move.
        cluster.delete(zone.manifest, *cluster.list(RECORD_SETS))
        wait_until_gone(site.public)
        cluster.world.sleep(2 * DELAY_S)
        assert cluster.list(ZONE_UNITS) == []


def test_a_half_written_change_is_not_copied(monkeypatch: pytest.MonkeyPatch) -> None:
    with run_moving_site(HOSTED, "rfc2136") as (site, zone):
        cluster, away, change = site.cluster, zone.destination("rfc2136"), site.change(SHOP, "shop")
        zone.start(away)
        zone.wait_for("Ready")
        delay(monkeypatch, "_remove_mark", lambda _: True)
        with monkeypatch.context() as patch:
            patch.setattr(
                "controllers.core.zoneunit.writer._spans_parts", lambda inputs, *_: not is_standby(inputs.units[0].spec)
            )
            cluster.apply(site.public.record_set(change))
            cluster.world.sleep(DELAY_S / 2)
        assert WRITE_IN_PROGRESS in str(cluster.list(ZONE_UNITS))
        assert away.answers("shop") == only()
        away.wait_for("shop", change.value)


def test_only_a_moving_zone_wakes_the_move_controller(monkeypatch: pytest.MonkeyPatch) -> None:
    reconcile, keys = MoveReconciler.reconcile, []

    async def count(reconciler: MoveReconciler, key: Any) -> object:
        keys.append(key)
        return await reconcile(reconciler, key)

    monkeypatch.setattr(MoveReconciler, "reconcile", count)
    with run_moving_site(HOSTED, "rfc2136") as (site, zone):
        publish(site, SHOP, "shop")
        assert not keys
        zone.start(zone.destination("rfc2136"), step="Finish")
        zone.wait_for("Finished")
        site.cluster.world.sleep(5.0)
        during_move = len(keys)

        publish(site, SHOP, "shop")
        site.cluster.patch(zone.manifest, {"spec": {"allowedRecordSets": []}})
        wait_until_programmed(site.cluster, zone.manifest)
        assert len(keys) == during_move > 0
