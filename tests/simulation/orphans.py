"""Run, edit and rebuild a zone with ownership tracking, and read the orphans that its status reports."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from controllers.api.group import RECORD_SETS, ZONE_UNITS, ZONES
from tests.product.harness import condition
from tests.simulator.cluster import Cluster, Features, Object, run_cluster
from tests.simulator.paths import PATHS
from tests.simulator.promises import create_at_provider
from tests.simulator.site import (
    FOREIGN,
    FOREIGN_ADDRESS,
    PLATFORM,
    Change,
    Site,
    create_namespaces,
    only,
    wait_until_programmed,
)

ZONE: Final = f"{PLATFORM}/example"
PROVIDERS: Final = ("route53", "cloudflare", "rfc2136")
SETTLE_S: Final = 90.0
"""Long enough for the snapshot to follow a change."""
INGRESS, RECORD_SET = PATHS["ingress"], PATHS["recordset"]


@contextmanager
def run_tracked_zone(provider: str, *, admission: bool = True) -> Iterator[tuple[Site, Object]]:
    """Start a zone with the chart's settings and a foreign record. Yield it with the manifest of its Zone."""
    features = Features(providers=(provider,), sources=INGRESS.features.sources)
    if not admission:
        features = Features((provider,), frozenset({"ingress", "dnsendpoint"}), conversion_apis=False, admission=False)
    with run_cluster(features) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", provider)
        zone = site.public.zone(allowedRecordSets=[{"namespaces": {"from": "All"}}], **create_at_provider(site.public))
        zone_class = site.public.zone_class()
        zone_class["spec"].setdefault("parameters", {})["ownership"] = {"mode": "Snapshot", "ownerID": "prod"}
        cluster.backends[provider].set_addresses(site.domain, f"{FOREIGN}.{site.domain}", FOREIGN_ADDRESS)
        cluster.apply(zone_class, zone)
        wait_until_programmed(cluster, zone)
        yield site, zone
        assert site.public.answers(FOREIGN) == only(FOREIGN_ADDRESS)


def publish(site: Site, author: str, label: str) -> Change:
    change = site.change(author, label)
    site.cluster.apply(site.public.record_set(change))
    wait_until_programmed(site.cluster, site.public.record_set(change))
    return change


def rebuild(site: Site, zone: Object, *sources: Object) -> None:
    """Lose all state of the zone and these sources, and apply only its Zone again."""
    cluster = site.cluster
    cluster.world.sleep(SETTLE_S)
    cluster.remove_managers()
    cluster.delete(*sources)
    for ref in (RECORD_SETS, ZONES, ZONE_UNITS):
        for each in cluster.list(ref):
            cluster.patch(each, {"metadata": {"finalizers": None}})
            cluster.delete(each)
    cluster.restore_managers()
    cluster.apply(zone)
    wait_until_programmed(cluster, zone)


def status_of(site: Site) -> Object:
    return dict((site.cluster.get(site.public.zone()) or {})["status"])


def names_in(ownership: Object) -> list[str]:
    return [each["name"].partition(".")[0] for each in ownership.get("orphans", ())]


def wait_for_orphans(site: Site, *labels: str) -> Object:
    def ownership() -> Object:
        return dict(status_of(site)["ownership"])

    site.cluster.world.poll_until(lambda: names_in(ownership()) == list(labels), lambda: f"{labels}: {ownership()}")
    return ownership()


def findings(cluster: Cluster) -> list[Object]:
    found = json.loads(cluster.cli.run("doctor", "-o", "json").stdout)["findings"]
    return [each for each in found if each["check"] == "ownership"]


def programmed_reasons(cluster: Cluster, *namespaces: str) -> list[str]:
    record_sets = (each for each in cluster.list(RECORD_SETS) if each["metadata"]["namespace"] in namespaces)
    return [(condition(each, "Programmed") or {}).get("reason", "") for each in record_sets]


def change_zone(site: Site, **spec: list[Object]) -> None:
    site.cluster.patch(site.public.zone(), {"spec": spec})
    site.cluster.world.sleep(SETTLE_S)
