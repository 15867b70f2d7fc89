"""Late watch events cause few rejected writes and undo no change, because a reconcile sees the earlier writes."""

from collections import Counter
from typing import Any

import pytest

from controllers.api.group import RECORD_SETS, ZONE_UNITS
from lib.kube.client import Client
from lib.kube.errors import KubeError
from tests.simulation.delegations import run_parent_site
from tests.simulation.hostnames import states
from tests.simulation.orphans import run_tracked_zone
from tests.simulation.tracked_zones import NEW, OLD, expose, ingress
from tests.simulator import faults
from tests.simulator.cluster import MANAGERS, Cluster, Features, Object, run_cluster
from tests.simulator.site import FOREIGN, PLATFORM, SHOP, Change, Site, create_namespaces

pytestmark = pytest.mark.slow

LAG_S = (0.05, 0.5)
MAX_REJECTED_SHARE = 0.06
LABELS = [f"app{number}" for number in range(6)]
SETTLE_S = 15.0


def count_writes(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> tuple[Counter[str], Counter[str]]:
    """Return the managers' writes and the rejected ones among them, by resource. Leases and Events do not count."""
    sent: Counter[str] = Counter()
    rejected: Counter[str] = Counter()
    request = Client._request

    async def count(client: Client, method: str, path: str, *arguments: Any, **options: Any) -> bytes:
        in_namespace = path.partition("/namespaces/")[2]
        resource = "/".join(in_namespace.split("/")[1::2])
        is_managers_write = method != "GET" and cluster.world.current.name in MANAGERS
        is_counted = is_managers_write and resource not in ("", "leases", "events")
        sent[resource] += is_counted
        try:
            return await request(client, method, path, *arguments, **options)
        except KubeError:
            rejected[resource] += is_counted
            raise

    monkeypatch.setattr(Client, "_request", count)
    return sent, rejected


def check_rejections(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    """Create, edit and delete six Ingresses."""
    cluster = site.cluster
    sent, rejected = count_writes(cluster, monkeypatch)
    faults.lag_watches(cluster, lambda component, _: LAG_S if component in MANAGERS else (0, 0))

    def settle(*addresses: str) -> None:
        started = cluster.world.now
        for label in LABELS:
            site.public.wait_for(label, *addresses)
        assert cluster.world.now - started > 4 * LAG_S[0], "a change passes through four watches"
        cluster.world.sleep(SETTLE_S)

    for address in (OLD, NEW):
        for label in LABELS:
            expose(site, label, address)
        settle(address)
    cluster.delete(*(ingress(label, SHOP) for label in LABELS))
    settle()
    assert rejected.total() / sent.total() <= MAX_REJECTED_SHARE, (rejected, sent)


@pytest.mark.parametrize("seed", range(3))
def test_few_writes_are_rejected_in_a_hosted_zone(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    with run_cluster(Features(sources=frozenset({"ingress"})), seed) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example")
        site.create()
        cluster.apply(site.public.zone(allowedRecordSets=[{"namespaces": {"from": "All"}}]))
        check_rejections(site, monkeypatch)


def test_few_writes_are_rejected_in_a_tracked_zone(monkeypatch: pytest.MonkeyPatch) -> None:
    with run_tracked_zone("route53") as (site, _):
        check_rejections(site, monkeypatch)


def test_state_is_corrected_when_the_zone_unit_arrives_after_the_status() -> None:
    """The refused request gives way to another. Until its item is seen to be gone, it seems to have old records."""
    with run_tracked_zone("route53") as (site, _):
        cluster = site.cluster
        faults.lag_watches(cluster, lambda _, plural: (0.5, 0.5) if plural == "zoneunits" else (0, 0))
        expose(site, FOREIGN, NEW)
        cluster.world.sleep(SETTLE_S)
        cluster.apply(site.public.record_set(site.change(PLATFORM, FOREIGN)))
        cluster.world.sleep(SETTLE_S)
        assert states(site)[f"{FOREIGN}.{site.domain}"] == "Refused/RecordSetConflict"


@pytest.mark.parametrize("label", ["www", "added"])
def test_leader_does_not_undo_a_restore_that_its_watch_lacks(label: str) -> None:
    with run_parent_site() as site:
        cluster, public, backup = site.cluster, site.public, str(site.cluster.folder / "backup.json")
        cluster.apply(public.record_set(Change(PLATFORM, "www", NEW)))
        public.wait_for("www", NEW)
        cluster.cli.ok("backup", backup)
        cluster.apply(public.record_set(Change(PLATFORM, label, OLD)))
        public.wait_for(label, OLD)
        cluster.world.sleep(SETTLE_S)
        faults.lag_watches(cluster, lambda _, plural: (5.0, 5.0) if plural == RECORD_SETS.plural else (0.0, 0.0))

        cluster.cli.ok("restore", backup, "--zone", f"{PLATFORM}/{public.name}", "--prune")

        requested: list[Object] = []

        def note_items(_: object) -> None:
            items = (item for unit in cluster.list(ZONE_UNITS) for item in unit["spec"].get("recordSets", ()))
            requested.extend(item for item in items if not item.get("deletionRequested"))

        cluster.listeners.append(note_items)
        cluster.world.sleep(SETTLE_S)
        assert (NEW in str(requested), OLD in str(requested)) == (True, False)
        public.wait_for("www", NEW)
        public.wait_for("added")
