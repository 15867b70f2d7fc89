"""Generated objects report outcomes at once and progress late, and nobody is misled in between."""

from collections.abc import Iterator
from typing import cast

import pytest

from controllers.api.condition import ORDINARY_CHANGE_S
from controllers.api.group import RECONCILE_REQUEST, RECORD_SETS, ZONE_UNITS
from controllers.core.zoneunit.bursts import LONE_SOURCES, MAX_GATHER_S, PAUSE_S
from tests.product.harness import condition
from tests.simulation.fleet import Cost
from tests.simulation.hostnames import events, findings, gauge, states
from tests.simulation.orphans import run_tracked_zone
from tests.simulation.tracked_zones import NEW, OLD, THIRD, expose
from tests.simulator.backends import Route53Backend
from tests.simulator.site import FOREIGN, OTHER_TEAM, SHOP, Site

pytestmark = pytest.mark.slow

PENDING = "ProviderChangePending"
AT_ONCE_S = 5.0


@pytest.fixture
def site() -> Iterator[Site]:
    """A zone in which `www` is live, and no further change gets in sync."""
    with run_tracked_zone("route53") as (created, _):
        expose(created, "www", OLD)
        created.cluster.world.sleep(ORDINARY_CHANGE_S)
        cast(Route53Backend, created.cluster.backends["route53"])._aws.route53.pending_s = lambda: 86_400.0
        yield created


def reasons(site: Site, label: str) -> tuple[str | None, str | None]:
    """Return what the RecordSet and the EndpointRecordSet of a hostname have stored."""
    (record_set,) = (each for each in site.cluster.list(RECORD_SETS) if each["spec"]["name"] == label)
    return (condition(record_set, "Programmed") or {}).get("reason"), states(site).get(f"{label}.{site.domain}")


@pytest.mark.parametrize("label", ["www", "new"])
def test_progress_is_written_only_when_it_is_overdue(site: Site, label: str) -> None:
    cluster, cost = site.cluster, Cost()
    cluster.listeners.append(cost.count)
    expose(site, label, NEW)
    cluster.world.sleep(ORDINARY_CHANGE_S / 2)
    endpoint_writes = 1 if label == "www" else 3  # A new Ingress first reports that it has no address.
    assert [cost.writes[each] for each in ("endpointrecordsets", "recordsets", "events")] == [endpoint_writes, 1, 0]
    assert f"waiting ({PENDING})" in cluster.cli.run("trace", f"{label}.{site.domain}").stdout
    assert "Pending" in cluster.cli.ok("record", "list", "-A")
    assert [(each["result"], PENDING in each["message"]) for each in findings(site)] == [("warning", True)]
    assert gauge("objects", PENDING) == 1
    assert cluster.cli.run("wait", "recordsets", "-n", SHOP, "--timeout", "1s").code == 1

    expose(site, label, THIRD)  # This must not start the wait again.
    cluster.world.sleep(ORDINARY_CHANGE_S / 2 + AT_ONCE_S)
    assert reasons(site, label) == (PENDING, f"Waiting/{PENDING}")
    assert events(site, SHOP, label)[-1]["reason"] == "HostnameWaiting"
    assert gauge("seconds", PENDING) >= ORDINARY_CHANGE_S


def test_failure_is_written_at_once(site: Site) -> None:
    expose(site, FOREIGN, NEW)
    site.cluster.world.sleep(AT_ONCE_S)
    assert reasons(site, FOREIGN) == ("ProviderConflict", "Refused/ProviderConflict")


def test_drift_is_written_at_once(site: Site) -> None:
    site.cluster.backends["route53"].set_addresses(site.domain, f"www.{site.domain}", THIRD)
    site.cluster.patch(site.public.zone(), {"metadata": {"annotations": {RECONCILE_REQUEST: "now"}}})
    site.cluster.world.sleep(AT_ONCE_S)
    assert reasons(site, "www") == (PENDING, f"Waiting/{PENDING}")


@pytest.mark.parametrize("label", ["www", "new"])
def test_restarts_do_not_hide_a_stuck_change(site: Site, label: str) -> None:
    expose(site, label, NEW)
    for _ in range(2):
        site.cluster.world.sleep(ORDINARY_CHANGE_S / 3)
        site.cluster.processes[site.cluster.leader].kill()
    site.cluster.world.sleep(ORDINARY_CHANGE_S / 3 + AT_ONCE_S)
    assert reasons(site, label) == (PENDING, f"Waiting/{PENDING}")


def test_burst_is_gathered_for_a_limited_time_and_delays_no_other_tenant(site: Site) -> None:
    world = site.cluster.world

    def count_composed(prefix: str) -> int:
        items = (item for unit in site.cluster.list(ZONE_UNITS) for item in unit["spec"].get("recordSets", ()))
        return sum(item["name"].startswith(prefix) for item in items)

    def trickle(numbers: range) -> None:
        for number in numbers:
            expose(site, f"app-{number}", NEW)
            world.sleep(PAUSE_S / 2)

    trickle(range(6))
    expose(site, "lone", NEW, OTHER_TEAM)
    world.sleep(PAUSE_S / 5)
    assert (count_composed("lone"), count_composed("app-")) == (1, LONE_SOURCES)
    last = 6 + int(2 * MAX_GATHER_S / PAUSE_S)
    trickle(range(6, last))
    assert 6 < count_composed("app-") < last
    world.sleep(PAUSE_S)
    assert count_composed("app-") == last

    # A source that keeps changing does not prolong the burst.
    for address in (OLD, THIRD, OLD):
        expose(site, "app-0", address)
        world.sleep(MAX_GATHER_S / 2)
    expose(site, "later", NEW)
    world.sleep(PAUSE_S / 5)
    assert count_composed("later") == 1
