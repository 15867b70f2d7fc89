"""Prometheus metrics for the API client.

Request counts are collected at scrape time, so that the transport does not need to import prometheus_client.
"""

from collections.abc import Iterator
from typing import Final, override

from prometheus_client import Counter, Gauge
from prometheus_client.core import CounterMetricFamily, Metric
from prometheus_client.registry import REGISTRY, Collector

from lib.kube.transport import REQUEST_COUNTS

RELISTS: Final = Counter("dns_api_informer_relists", "Number of full lists completed by informers.", ("resource",))
WATCH_FAILURES: Final = Counter(
    "dns_api_informer_failures", "Number of failed list and watch requests.", ("resource", "error")
)
DECODE_ERRORS: Final = Counter(
    "dns_api_informer_undecodable", "Number of times an informer failed to decode an object.", ("resource",)
)
UNDECODABLE_OBJECTS: Final = Gauge(
    "dns_api_informer_undecodable_objects", "Number of objects whose current version cannot be decoded.", ("resource",)
)
SUBSCRIBER_FAILURES: Final = Counter(
    "dns_api_informer_subscriber_failures", "Number of exceptions raised by informer event handlers.", ("resource",)
)
WATCH_RESTARTS: Final = Counter(
    "dns_api_watch_restarts", "Number of watches restarted after ending early.", ("resource",)
)
LEADER_STATUS: Final = Gauge(
    "dns_api_leader_election_master_status",
    "1 if this process holds the leader election Lease, otherwise 0.",
    ("name",),
)


def count_list(resource: str) -> None:
    """Count a full list, and start the informer's other counters at zero, so that `rate` sees their first event."""
    RELISTS.labels(resource).inc()
    WATCH_RESTARTS.labels(resource)
    for error in ("Forbidden", "Gone", "Unavailable"):
        WATCH_FAILURES.labels(resource, error)


class _RequestCollector(Collector):
    @override
    def collect(self) -> Iterator[Metric]:
        family = CounterMetricFamily(
            "dns_api_rest_client_requests",
            "Number of API requests by status code and method. The code is `<error>` if there was no response.",
            labels=("code", "method"),
        )
        for (code, method), count in tuple(REQUEST_COUNTS.items()):
            family.add_metric((code, method), count)
        yield family


REGISTRY.register(_RequestCollector())
