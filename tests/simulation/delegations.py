"""Run a parent zone with child zones, and observe the delegations between them."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Final

from controllers.api.group import LEASES, RECORD_SETS
from dns_api.standalone.store.record import Event
from tests.product.harness import condition
from tests.simulator.cluster import MANAGERS, Cluster, Features, Object, run_cluster
from tests.simulator.paths import PATHS
from tests.simulator.site import HOSTED, PLATFORM, SHOP, Change, Site, View, create_namespaces

LABEL: Final = "child"
LONG_S: Final = 900.0
DB = Change(PLATFORM, "db.child", "192.0.2.5")
GRANTS = [{"namespaces": {"from": "All"}}]


@contextmanager
def run_parent_site(
    *providers: str, parent: str = HOSTED, internal: bool = False, second_manager: bool = False
) -> Iterator[Site]:
    with run_cluster(Features(providers=providers, second_manager=second_manager)) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", parent, internal=internal)
        site.create()
        yield site
        assert cluster.world.logged_errors() == ""


def child_of(site: Site, namespace: str = SHOP, provider: str = HOSTED) -> View:
    return View(site.cluster, LABEL, f"{LABEL}.{site.domain}", provider, namespace=namespace)


def delegated(view: View) -> Object:
    return condition(view.cluster.get(view.zone()) or {}, "Delegated") or {}


def wait_for_reason(view: View, reason: str) -> None:
    world = view.cluster.world
    world.poll_until(lambda: delegated(view).get("reason") == reason, lambda: f"{reason}: {delegated(view)}", LONG_S)


def wait_until_gone(view: View) -> None:
    cluster = view.cluster
    cluster.world.poll_until(lambda: cluster.get(view.zone()) is None, lambda: str(cluster.get(view.zone())), LONG_S)


def generated(cluster: Cluster, parent: View) -> dict[tuple[str, str], Object]:
    """Return the specs of the RecordSets that were generated in a parent, by name and type."""
    specs = (each["spec"] for each in cluster.list(RECORD_SETS) if "ownerReferences" in each["metadata"])
    return {(each["name"], each["type"]): each for each in specs if each["zoneRef"]["name"] == parent.name}


@contextmanager
def kill_at_every_write(cluster: Cluster, victim: str) -> Iterator[list[str]]:
    """Kill the API server or the leader whenever a write has become durable, before anyone has learned of it."""
    kills: list[str] = []

    def kill(event: Event) -> None:
        key = event.record.key
        name = cluster.leader if victim in MANAGERS else victim
        if key.plural in (LEASES.plural, "events", "endpointslices") or name not in cluster.processes:
            return
        kills.append(key.plural)
        cluster.processes[name].kill()

    cluster.listeners.append(kill)
    yield kills
    cluster.listeners.remove(kill)


@contextmanager
def run_signed_parent(*providers: str) -> Iterator[Site]:
    with run_cluster(replace(PATHS["ingress"].features, providers=providers)) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", signed=True)
        site.create()
        cluster.apply(site.public.zone(allowedRecordSets=GRANTS), site.public.record_set(DB))
        site.public.wait_for(DB.label, DB.value)
        yield site
        assert cluster.world.logged_errors() == ""


def names_in(view: View) -> set[str]:
    specs = (each["spec"] for each in view.cluster.list(RECORD_SETS))
    return {each["name"] for each in specs if each["zoneRef"]["name"] == view.name}
