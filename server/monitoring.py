"""The `/healthz`, `/readyz` and `/metrics` endpoints.

Metrics are built from integer counters at scrape time, which keeps Prometheus off the query path.
"""

import math
import socket
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence, Set
from typing import Final, Protocol, override

import dns.rcode
from aiohttp import web
from prometheus_client import CONTENT_TYPE_LATEST, CollectorRegistry, generate_latest
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily, Metric
from prometheus_client.registry import REGISTRY, Collector

from lib.base.http_server import MonitoringServer
from lib.base.text import pluralize
from lib.zonemodel import rdtype
from lib.zonemodel.name import Fqdn, WireName
from lib.zonemodel.presentation import format_name, format_type
from server.config import Address
from server.listeners import Listeners
from server.listening.sockets import ListenError, open_tcp
from server.observe.counters import DURATION_BUCKETS, RCODE_COUNT, Counters
from server.protocol.wire import Transport
from server.sources.files import ZoneFileSource
from server.transfer.service import TransferService
from server.zone.catalog import Catalog


class ServerState(Protocol):
    """The read-only view of a `NameServer` that the health and metrics endpoints use."""

    @property
    def catalog(self) -> Catalog: ...
    @property
    def transfers(self) -> TransferService: ...
    @property
    def listeners(self) -> Listeners: ...
    @property
    def zone_files(self) -> ZoneFileSource: ...
    @property
    def is_draining(self) -> bool: ...
    @property
    def group(self) -> str: ...

    @property
    def counters(self) -> Counters: ...

    @property
    def is_ready(self) -> bool: ...

    @property
    def is_cut_off(self) -> bool: ...

    @property
    def withheld_hosted_zones(self) -> Set[Fqdn]: ...

    def snapshot_age_s(self) -> float | None: ...


def collect_transfer_metrics(transfers: TransferService) -> Iterator[Metric]:
    counters = transfers.counters
    sent = CounterMetricFamily(
        "dns_api_server_transfers_sent", "Completed zone transfers to secondaries.", labels=("kind",)
    )
    for kind in ("AXFR", "IXFR"):
        sent.add_metric((kind,), counters.sent[kind])
    yield sent
    for name, text, value in (
        ("transfers_refused", "Refused zone transfer requests.", counters.refused),
        ("notices_sent", "NOTIFY messages sent and acknowledged.", counters.notifies_sent),
        (
            "notices_failed",
            "NOTIFY messages that got no response, or an error, after all retries.",
            counters.notifies_failed,
        ),
    ):
        yield CounterMetricFamily(f"dns_api_server_{name}", text, value=value)


MAX_ZONE_SERIES: Final = 100
"""Maximum number of distinct `zone` label values. Further zones are counted as "other"."""

_RCODES: Final = tuple(dns.rcode.to_text(dns.rcode.Rcode.make(number)) for number in range(RCODE_COUNT))
_COMMON_RCODES: Final = frozenset({"NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED"})
"""These series start at zero, because `rate` misses the events before a series' first sample."""
_TYPES: Final = ("other", *map(format_type, rdtype.COUNTED_TYPES))
_OTHER_ZONES: Final = "other"
_TRAFFIC_LABELS: Final = {
    "dns_api_server_queries_total": "rcode",
    "dns_api_server_questions_by_type_total": "type",
    "dns_api_server_questions_by_zone_total": "zone",
}


class ServerCollector(Collector):
    """The Prometheus collector for a name server."""

    def __init__(self, server: ServerState) -> None:
        self._server = server
        self._zones = ZoneSeries()

    @override
    def collect(self) -> Iterator[Metric]:
        yield from self._response_metrics()
        yield from self._question_metrics()
        yield self._duration_metric()
        yield from self._socket_metrics()
        yield from self._rate_limit_metrics()
        yield from self._observer_metrics()
        yield from collect_transfer_metrics(self._server.transfers)
        server = self._server
        yield GaugeMetricFamily("dns_api_server_tcp_open", "Open TCP connections.", value=server.counters.tcp_open)
        # The alerts tell groups apart by this label, however Prometheus names its jobs. No group can be named default.
        zones = GaugeMetricFamily("dns_api_server_zones", "Number of zones served.", labels=("server_group",))
        zones.add_metric((server.group or "default",), len(server.catalog.apexes))
        yield zones
        yield GaugeMetricFamily(
            "dns_api_server_zones_withheld",
            "Hosted zones that cannot be loaded.",
            value=len(server.withheld_hosted_zones),
        )
        if (age_s := server.snapshot_age_s()) is not None:
            yield GaugeMetricFamily(
                "dns_api_server_snapshot_age_seconds",
                "Seconds since the last contact with the API server.",
                value=age_s,
            )

    def count_traffic(self) -> dict[str, float]:
        return count_traffic([*self._response_metrics(), *self._question_metrics()])

    def _response_metrics(self) -> Iterator[Metric]:
        counters = self._server.counters
        queries = CounterMetricFamily(
            "dns_api_server_queries", "Responses by transport and RCODE.", labels=("transport", "rcode")
        )
        for transport in Transport:
            for rcode, number in zip(_RCODES, counters.replies(transport), strict=True):
                if number or rcode in _COMMON_RCODES:
                    queries.add_metric((transport.name.lower(), rcode), number)
        yield queries

    def _question_metrics(self) -> Iterator[Metric]:
        catalog = self._server.catalog
        catalog.sync_counters()
        query_counts = catalog.query_counts
        by_type = CounterMetricFamily("dns_api_server_questions_by_type", "Queries by QTYPE.", labels=("type",))
        for kind, *numbers in zip(_TYPES, catalog.out_of_zone_counts, *query_counts.values(), strict=True):
            by_type.add_metric((kind,), sum(numbers))
        yield by_type
        by_zone = CounterMetricFamily(
            "dns_api_server_questions_by_zone",
            f"Queries by zone. Zones beyond the first {MAX_ZONE_SERIES} are counted as 'other'.",
            labels=("zone",),
        )
        for zone, number in self._zones.update({apex: sum(counts) for apex, counts in query_counts.items()}):
            by_zone.add_metric((zone,), number)
        yield by_zone
        yield CounterMetricFamily(
            "dns_api_server_questions_outside",
            "Queries for names outside all served zones.",
            value=sum(catalog.out_of_zone_counts),
        )

    def _duration_metric(self) -> Metric:
        family = HistogramMetricFamily(
            "dns_api_server_query_duration_seconds", "Sampled query processing time.", labels=("transport",)
        )
        for transport, durations in self._server.counters.durations.items():
            total, buckets = 0, []
            for number, count in enumerate(durations.buckets):
                total += count
                bound = "+Inf" if number == DURATION_BUCKETS else str(2**number / 1e6)
                buckets.append((bound, total))
            family.add_metric((transport.name.lower(),), buckets, durations.sum_s)
        return family

    def _socket_metrics(self) -> Iterator[Metric]:
        counters = self._server.counters
        for name, text, value in (
            ("dropped", "Packets dropped without a response.", counters.dropped),
            ("udp_errors", "Failed UDP socket operations.", counters.udp_errors),
            ("udp_shed", "UDP queries dropped because the slow path was overloaded.", counters.udp_shed),
            ("proxy_errors", "Packets and connections with an invalid PROXY header.", counters.proxy_errors),
            ("tcp_opened", "TCP connections accepted.", counters.tcp_opened),
            ("tcp_refused", "TCP connections rejected by a connection limit.", counters.tcp_refused),
            ("tcp_evicted", "TCP connections evicted at the connection or buffer limit.", counters.tcp_evicted),
            ("tcp_idle_closed", "TCP connections closed by the idle timeout.", counters.tcp_closed_idle),
            ("tcp_slow_closed", "TCP connections closed because the client stopped reading.", counters.tcp_closed_slow),
            ("tls_errors", "Connections closed because of a TLS error.", counters.tls_errors),
        ):
            yield CounterMetricFamily(f"dns_api_server_{name}", text, value=value)

    def _rate_limit_metrics(self) -> Iterator[Metric]:
        limiter = self._server.listeners.limiter
        if limiter is None:
            return
        family = CounterMetricFamily(
            "dns_api_server_rate_limited", "Rate-limited responses by action.", labels=("action",)
        )
        family.add_metric(("dropped",), limiter.dropped)
        family.add_metric(("shortened",), limiter.slipped)
        yield family

    def _observer_metrics(self) -> Iterator[Metric]:
        listeners = self._server.listeners
        if listeners.query_log is not None:
            yield CounterMetricFamily(
                "dns_api_server_query_log_left_out",
                "Query log entries dropped because the queue was full.",
                value=listeners.query_log.dropped,
            )
        if listeners.dnstap is not None:
            yield CounterMetricFamily(
                "dns_api_server_dnstap_sent", "Messages sent to the dnstap collector.", value=listeners.dnstap.sent
            )
            yield CounterMetricFamily(
                "dns_api_server_dnstap_left_out",
                "Queries omitted from dnstap because the collector was unavailable or too slow.",
                value=listeners.dnstap.dropped,
            )


class ZoneSeries:
    """Per-zone query counters with bounded cardinality.

    Free labels go to the busiest zones. A zone keeps its label while it is served, so no counter decreases.
    """

    def __init__(self) -> None:
        self._last_counts: dict[WireName, int] = {}
        self._by_zone: dict[WireName, int] = {}
        self._overflow_count = 0

    def update(self, query_counts: dict[WireName, int]) -> Iterator[tuple[str, int]]:
        """Update from each served zone's cumulative count, and yield (label, value) pairs."""
        for apex in self._by_zone.keys() - query_counts.keys():
            del self._by_zone[apex]
        self._last_counts = {apex: self._last_counts.get(apex, 0) for apex in query_counts}
        for apex in sorted(query_counts, key=query_counts.__getitem__, reverse=True):
            was_reset = query_counts[apex] < self._last_counts[apex]
            delta = query_counts[apex] - (0 if was_reset else self._last_counts[apex])
            self._last_counts[apex] = query_counts[apex]
            if apex in self._by_zone or (delta and len(self._by_zone) < MAX_ZONE_SERIES):
                self._by_zone[apex] = self._by_zone.get(apex, 0) + delta
            else:
                self._overflow_count += delta
        for apex, number in self._by_zone.items():
            yield format_name(apex), number
        if len(query_counts) <= MAX_ZONE_SERIES:  # Every zone will get a label, so its series can start at zero.
            yield from ((format_name(apex), 0) for apex in query_counts if apex not in self._by_zone)
        if self._overflow_count:
            yield _OTHER_ZONES, self._overflow_count


async def _render_process_metrics() -> bytes:
    return generate_latest(REGISTRY)


_STALE_AFTER_S: Final = 180.0
"""API servers send a watch bookmark every minute, so this is three missed bookmarks."""


class HealthServer:
    """The HTTP server for health checks and metrics."""

    def __init__(
        self,
        server: ServerState,
        addresses: Sequence[Address],
        process_metrics: Callable[[], Awaitable[bytes]] | None = None,
    ) -> None:
        """Bind the addresses. Raises ListenError."""
        self._process_metrics = process_metrics or _render_process_metrics
        self._server = server
        self._sockets: list[socket.socket] = []
        try:
            for address in addresses:
                self._sockets.append(open_tcp(address))
        except ListenError:
            self._close()
            raise
        self._registry = CollectorRegistry()
        self._registry.register(ServerCollector(server))
        self._http = MonitoringServer({"/healthz": self._health, "/readyz": self._readiness, "/metrics": self._metrics})

    @property
    def port(self) -> int:
        """The port of the first address."""
        return int(self._sockets[0].getsockname()[1])

    async def start(self) -> None:
        for sock in self._sockets:
            await self._http.listen_on(sock)

    async def stop(self) -> None:
        await self._http.stop()
        self._close()

    def _close(self) -> None:
        for sock in self._sockets:
            sock.close()

    async def _health(self, _request: web.Request) -> web.Response:
        return web.Response(text="ok\n")

    async def _readiness(self, _request: web.Request) -> web.Response:
        server = self._server
        body = {
            "ready": server.is_ready,
            "zones": len(server.catalog.apexes),
            "ageSeconds": _round_age(server.snapshot_age_s()),
            "brokenFiles": {str(file.path): reason for file, reason in server.zone_files.broken.items()},
            "message": readiness_message(server),
        }
        return web.json_response(body, status=200 if server.is_ready else 503)

    async def _metrics(self, _request: web.Request) -> web.Response:
        body = generate_latest(self._registry) + await self._process_metrics()
        return web.Response(body=body, headers={"Content-Type": CONTENT_TYPE_LATEST})


def readiness_message(server: ServerState) -> str:
    """Describe how many zones are served and whether their data may be stale."""
    if server.is_draining:
        return "stopping"
    if server.is_cut_off:
        return "cut off from the API server, which other name servers can reach"
    broken = len(server.zone_files.broken)
    hint = f"; {pluralize(broken, 'master file')} failed to reload" if broken else ""
    withheld = sorted(server.withheld_hosted_zones)
    if withheld:
        hint += f"; cannot load the HostedZones of {', '.join(withheld)}"
    return _format_serving_status(len(server.catalog.apexes) - len(withheld), server.snapshot_age_s()) + hint


def _format_serving_status(zones: int, age_s: float | None) -> str:
    serving = f"serving {pluralize(zones, 'zone')}"
    if age_s is None or age_s <= _STALE_AFTER_S:
        return serving
    if age_s == math.inf:
        if zones:
            return f"{serving} of unknown age: no contact with the API server"
        return "waiting for the initial sync with the API server"
    return f"{serving} as of {age_s:.0f} s ago: no contact with the API server"


def _round_age(age_s: float | None) -> int | None:
    return None if age_s is None or age_s == math.inf else round(age_s)


def count_traffic(families: Iterable[Metric]) -> dict[str, float]:
    """Return the query counts among a server's metrics, under keys such as `rcode:NOERROR`, `type:A` and `zone:a.test.`."""
    counts: dict[str, float] = {}
    for sample in (sample for family in families for sample in family.samples):
        if sample.value and (label := _TRAFFIC_LABELS.get(sample.name)):
            key = f"{label}:{sample.labels[label]}"
            counts[key] = counts.get(key, 0) + sample.value
    return counts
