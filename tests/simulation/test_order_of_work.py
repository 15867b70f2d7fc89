"""An edit waits neither for the checks after a restart, nor for the bulk of another namespace."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Iterator
from functools import partial
from typing import Any, Final

import pytest

from controllers.api.group import RECORD_SETS
from controllers.apps.registry import AppsConfig
from controllers.runtime.controller import Controller
from controllers.runtime.recorder import EVENTS
from kube.objects import ObjectKey
from standalone.store.record import Event
from tests.simulation import cluster as simulated
from tests.simulation.fleet import Cost, Fleet, run_fleet
from tests.simulation.site import OTHER_TEAM, SHOP
from tests.simulation.test_orphans import SETTLE_S, run_tracked_zone
from tests.simulation.test_tracked_zone import NEW, OLD, expose, ingress, records_at, wait_for_records

pytestmark = pytest.mark.slow

HOSTNAMES: Final = 60


@pytest.fixture
def reconciles(monkeypatch: pytest.MonkeyPatch) -> dict[str, list[Hashable]]:
    """The keys that each controller has reconciled, in order."""
    keys: dict[str, list[Hashable]] = defaultdict(list)
    reconcile = Controller._reconcile_once

    async def note(controller: Controller[Any], key: Hashable) -> None:
        keys[controller.name].append(key)
        await reconcile(controller, key)

    monkeypatch.setattr(Controller, "_reconcile_once", note)
    return keys


@pytest.fixture
def fleet() -> Iterator[Fleet]:
    """A fleet that has just become live, so that all its states are recent."""
    with run_fleet(zones=1) as created:
        created.expose(range(HOSTNAMES), OLD)
        created.cluster.restore_managers()
        created.cluster.world.sleep(30)
        yield created


def test_restart_writes_nothing_for_unchanged_sources_and_takes_an_edit_first(
    fleet: Fleet, reconciles: dict[str, list[Hashable]]
) -> None:
    cluster, idle = fleet.cluster, Cost()
    cluster.remove_managers()
    cluster.listeners.append(idle.count)
    cluster.restore_managers()
    cluster.world.sleep(SETTLE_S)
    assert set(idle.writes) <= {"route53identities"}, "only the credentials are verified again"

    checked_before: list[int] = []

    def note_write(event: Event) -> None:
        if event.record.key.plural == RECORD_SETS.plural:
            checked_before.append(len(reconciles["endpoint"]))

    cluster.remove_managers()
    fleet.expose([HOSTNAMES - 1], NEW)
    reconciles.clear()
    cluster.listeners.append(note_write)
    with fleet.measure():
        cluster.restore_managers()
    assert reconciles["endpoint-ingress"][0] == ObjectKey("team2", f"app-{HOSTNAMES - 1}")
    assert checked_before[0] < HOSTNAMES == len(set(reconciles["endpoint"]))


def test_namespace_gets_only_its_limit_and_keeps_what_it_has(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(simulated, "AppsConfig", partial(AppsConfig, max_hostnames=3))
    with run_tracked_zone("route53", admission=False) as (site, _):
        cluster = site.cluster

        def published(namespace: str) -> list[str]:
            cluster.world.sleep(SETTLE_S)
            own = (each for each in cluster.list(RECORD_SETS) if each["metadata"]["namespace"] == namespace)
            return sorted(each["spec"]["name"] for each in own)

        expose(site, "large", OLD, target=",".join(f"192.0.2.{number}" for number in range(11)))
        assert published(SHOP) == ["large"]
        expose(site, "www", OLD, hostname=",".join(f"x{number}.{site.domain}" for number in range(200)))
        expose(site, "blog", OLD, OTHER_TEAM)
        assert (published(SHOP), published(OTHER_TEAM)) == (["large", "www"], ["blog"])
        (refusal,) = (each for each in cluster.list(EVENTS) if each["reason"] == "HostnameRefused")
        assert "maxHostnamesPerNamespace" in str(refusal)

        monkeypatch.setattr(simulated, "AppsConfig", partial(AppsConfig, max_hostnames=2))
        cluster.remove_managers()
        expose(site, "new", OLD)
        expose(site, "www", NEW)
        cluster.restore_managers()
        wait_for_records(site, "www", f"A {NEW}", timeout_s=SETTLE_S)
        assert published(SHOP) == ["large", "www"]

        cluster.delete(ingress("large"))
        assert (published(SHOP), records_at(site, "new")) == (["new", "www"], {f"A {OLD}"})
