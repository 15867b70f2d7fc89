"""Many Ingresses in Route 53 zones that are in use, with the chart's settings, and meters for what they cost."""

from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Final, cast
from unittest.mock import patch

from controllers.api.condition import ORDINARY_CHANGE_S
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from dns_api.standalone.store.record import Event
from tests.simulation.tracked_zones import expose
from tests.simulator.backends import Route53Backend
from tests.simulator.cluster import SMALL_SIZES, Cluster, Features, run_cluster
from tests.simulator.site import FOREIGN, FOREIGN_ADDRESS, Site, create_namespaces, only
from tests.support.objects import new_namespace

TEAMS: Final = 10


@dataclass(slots=True)
class Cost:
    """The stored writes and their bytes by resource, and the Route 53 requests by operation."""

    writes: Counter[str] = field(default_factory=Counter)
    written_bytes: Counter[str] = field(default_factory=Counter)
    requests: Counter[str] = field(default_factory=Counter)

    def count(self, event: Event) -> None:
        plural = event.record.key.plural
        if plural not in ("leases", "ingresses"):
            self.writes[plural] += 1
            self.written_bytes[plural] += len(event.record.body)


class Fleet:
    """The zones and their Ingresses. The managers do not run until `cluster.restore_managers` is called."""

    def __init__(self, cluster: Cluster, zones: int) -> None:
        self.cluster = cluster
        self.backend = cast(Route53Backend, cluster.backends["route53"])
        self.sites = [Site(cluster, f"zone{number}", "route53") for number in range(zones)]
        self._addresses: dict[int, str] = {}
        cluster.remove_managers()
        create_namespaces(cluster)
        cluster.apply(*(new_namespace(f"team{number}") for number in range(TEAMS)))
        for site in self.sites:
            zone_class = site.public.zone_class()
            zone_class["spec"]["parameters"]["ownership"] = {"mode": "Snapshot", "ownerID": "prod"}
            adoption = self.backend.create_zone(site.domain)
            self.backend.set_addresses(site.domain, f"{FOREIGN}.{site.domain}", FOREIGN_ADDRESS)
            zone = site.public.zone(allowedRecordSets=[{"namespaces": {"from": "All"}}], adoption=adoption)
            cluster.apply(zone_class, zone)

    def expose(self, numbers: Iterable[int], address: str, interval_s: float = 0.0) -> None:
        """Create or change Ingresses. Computing takes no virtual time, so `interval_s` simulates a real machine."""
        for number in numbers:
            self._addresses[number] = address
            expose(self._site(number), f"app-{number}", address, f"team{number // 20 % TEAMS}")
            self.cluster.world.sleep(interval_s)

    @contextmanager
    def measure(self) -> Iterator[Cost]:
        """Count the cost of a block, until all hostnames are live and every delayed write is overdue."""
        cost, calls = Cost(), self.backend._aws.calls
        first_call = len(calls)
        self.cluster.listeners.append(cost.count)
        yield cost
        for _ in range(10):
            self.cluster.world.sleep(ORDINARY_CHANGE_S + 5)
            if self._count_live() == len(self._addresses):
                break
        self.cluster.listeners.remove(cost.count)
        cost.requests.update(each.operation for each in calls[first_call:])
        assert self._count_live() == len(self._addresses)
        for number, address in self._addresses.items():
            assert self._site(number).public.answers(f"app-{number}") == only(address)

    def _site(self, number: int) -> Site:
        return self.sites[number % len(self.sites)]

    def _count_live(self) -> int:
        endpoints = self.cluster.list(ENDPOINT_RECORD_SETS)
        current = (each for each in endpoints if each["status"]["observedGeneration"] == each["metadata"]["generation"])
        return sum(each["status"]["state"] == "Live" for each in current)


@contextmanager
def run_fleet(zones: int) -> Iterator[Fleet]:
    """Run a cluster whose parts have their real size."""
    features = Features(providers=("route53",), sources=frozenset({"ingress"}), conversion_apis=False)
    with patch.dict(SMALL_SIZES, clear=True), run_cluster(features) as cluster:
        yield Fleet(cluster, zones)
        assert cluster.world.logged_errors() == ""
