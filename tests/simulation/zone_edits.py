"""Edit, delete and restore a Zone that tenants use, and let the controllers settle."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from controllers.api.group import CONFIRM_CHANGE
from tests.dns_api.cli.command import printed_restore
from tests.simulator.cluster import Features, Object, run_cluster
from tests.simulator.paths import PATHS
from tests.simulator.site import HOSTED, PLATFORM, Change, Site, create_namespaces, only

SETTLE_S: Final = 30.0
ZONE = f"{PLATFORM}/example"
INGRESS = PATHS["ingress"]


def classes(*names: str) -> Object:
    return {"select": [{"ingressClasses": list(names)}]}


def edit(site: Site, sources: Object | None, confirmation: str | None = None) -> None:
    metadata = {"annotations": {CONFIRM_CHANGE: confirmation}} if confirmation else {}
    site.cluster.patch(site.public.zone(), {"metadata": metadata, "spec": {"sources": sources}})
    site.cluster.world.sleep(SETTLE_S)


def stored_zone(site: Site) -> Object:
    return site.cluster.get(site.public.zone()) or {}


def blocked(site: Site) -> Object | None:
    found: Object | None = stored_zone(site)["status"].get("blockedChange")
    return found


def restart_manager(site: Site) -> None:
    site.cluster.processes[site.cluster.leader].kill()
    site.cluster.world.sleep(2 * SETTLE_S)


@contextmanager
def run_shared_site(provider: str = HOSTED, *, tracking: bool = False) -> Iterator[Site]:
    """Start a zone with the chart's settings, in which every namespace can ask for names."""
    features = Features(providers=() if provider == HOSTED else (provider,), sources=INGRESS.features.sources)
    with run_cluster(features) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", provider)
        site.create()
        if tracking:
            ownership = {"mode": "Snapshot", "ownerID": "prod"}
            cluster.patch(site.public.zone_class(), {"spec": {"parameters": {"ownership": ownership}}})
        cluster.apply(site.public.zone(allowedRecordSets=[{"namespaces": {"from": "All"}}]))
        yield site


def delete_zone(site: Site, *options: str) -> list[str]:
    """Delete the zone, and return the arguments of the command that restores it."""
    site.cluster.world.sleep(SETTLE_S)
    return printed_restore(site.cluster.cli.ok("zone", "delete", ZONE, "--with-records", "--force", *options))


def publish(site: Site, path: str, change: Change) -> Change:
    PATHS[path].publish(site, change)
    site.public.wait_for(change.label, change.value, rdtype=change.type)
    return change


def assert_holds(site: Site, path: str, change: Change) -> None:
    """Check that a name has the tenant's value, and that the tenant can change it."""
    site.cluster.world.sleep(SETTLE_S)
    assert site.public.answers(change.label, change.type) == only(change.value)
    publish(site, path, site.change(change.author, change.label, change.type))
