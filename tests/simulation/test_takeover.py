"""A new leader whose caches are behind those of its predecessor."""

from __future__ import annotations

import pytest

from tests.simulation import faults
from tests.simulation.cluster import MANAGERS
from tests.simulation.site import HOSTED, SHOP, only
from tests.simulation.test_moves import publish, run_site


@pytest.mark.slow
def test_a_late_watch_does_not_undo_an_edit() -> None:
    with run_site(HOSTED, second_manager=True) as (site, _):
        cluster = site.cluster
        leader, standby = sorted(MANAGERS, key=lambda name: name != cluster.leader)
        publish(site, SHOP, "shop")
        with faults.delayed_watch(cluster, standby, "recordsets"):
            address = publish(site, SHOP, "shop")
            with faults.paused(cluster.processes[leader]):
                cluster.world.sleep(faults.TAKEOVER_S)
                assert cluster.leader == standby
                assert site.public.answers("shop") == only(address)
        publish(site, SHOP, "shop")
