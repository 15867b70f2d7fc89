"""What health and metrics read of a running name server.

Owns no state: the name server has these attributes, its observers know nothing else of it.

The numbers of transfers as Prometheus series.

Owns names and labels. Reads counters at scrape time.

The server's numbers as Prometheus series.

Owns names and labels. Reads counters at scrape time, so that the data path pays nothing for them.

Health and metrics over HTTP: `/healthz`, `/readyz`, `/metrics`.

Owns the three answers. Never serves anything that changes the server.
"""

from __future__ import annotations

import math
import socket
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final, Protocol

import dns.rcode
from aiohttp import web
from prometheus_client import CONTENT_TYPE_LATEST, CollectorRegistry, generate_latest
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily, Metric
from prometheus_client.registry import REGISTRY, Collector

from kube.http_server import MonitoringServer
from kube.text import pluralize
from server.config import Address
from server.listeners import Listeners
from server.listening.sockets import ListenError, open_tcp
from server.observe.counters import DURATION_BUCKETS, RCODE_COUNT, Counters
from server.protocol.presentation import format_name, format_type
from server.protocol.wire import Transport
from server.sources.files import ZoneFileSource
from server.transfer.service import TransferService
from server.zone.catalog import Catalog
from zonemodel import rdtype
from zonemodel.name import WireName


class ServerState(Protocol):
    """A name server as its observers see it."""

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
    def counters(self) -> Counters:
        """What has been counted up to now."""

    @property
    def is_ready(self) -> bool:
        """Whether queries are answered from zones: all of them known once, or at least those of the cache."""

    def snapshot_age_s(self) -> float | None:
        """Return how old the view of the API server is, infinite before the first; None when there is no API server."""


def collect_transfer_metrics(transfers: TransferService) -> Iterator[Metric]:
    """Yield the series of one server's transfers."""
    counters = transfers.counters
    yield _transfer_counter("sent", "Transfers to secondaries, finished.", counters.sent)
    yield _transfer_counter("received", "Transfers from primaries, taken.", counters.received)
    for name, text, value in (
        ("transfers_refused", "Requests for transfers that were refused.", counters.refused),
        ("refresh_failures", "Refreshes that no primary could be asked for.", counters.refresh_failures),
        ("notices_sent", "Notices of changes that were answered.", counters.notifies_sent),
        ("notices_failed", "Notices of changes that nobody ever answered.", counters.notifies_failed),
        ("notices_received", "Notices of primaries.", counters.notifies_received),
    ):
        yield CounterMetricFamily(f"dns_api_server_{name}", text, value=value)
    yield GaugeMetricFamily(
        "dns_api_server_zones_withheld",
        "Zones of primaries that are not there or expired.",
        value=transfers.unavailable_count,
    )


def _transfer_counter(direction: str, text: str, counter: Counter[str]) -> Metric:
    family = CounterMetricFamily(f"dns_api_server_transfers_{direction}", text, labels=("kind",))
    for kind in ("AXFR", "IXFR"):
        family.add_metric((kind,), counter[kind])
    return family


MAX_ZONE_SERIES: Final = 100
"""Zones with a series of their own; the others share one."""

_RCODES: Final = tuple(dns.rcode.to_text(dns.rcode.Rcode.make(number)) for number in range(RCODE_COUNT))
_TYPES: Final = ("other", *map(format_type, rdtype.COUNTED_TYPES))
_OTHER_ZONES: Final = "other"


class ServerCollector(Collector):
    """The series of one name server."""

    def __init__(self, server: ServerState) -> None:
        self._server = server
        self._zones = ZoneSeries()

    def collect(self) -> Iterator[Metric]:
        yield from self._response_metrics()
        yield from self._question_metrics()
        yield self._duration_metric()
        yield from self._socket_metrics()
        yield from self._rate_limit_metrics()
        yield from self._observer_metrics()
        yield from collect_transfer_metrics(self._server.transfers)
        server = self._server
        yield GaugeMetricFamily("dns_api_server_tcp_open", "Open connections.", value=server.counters.tcp_open)
        yield GaugeMetricFamily("dns_api_server_zones", "Zones that are served.", value=len(server.catalog.tables))
        if (age_s := server.snapshot_age_s()) is not None:
            yield GaugeMetricFamily(
                "dns_api_server_snapshot_age_seconds", "Time since the API server was last heard of.", value=age_s
            )

    def _response_metrics(self) -> Iterator[Metric]:
        counters = self._server.counters
        queries = CounterMetricFamily(
            "dns_api_server_queries", "Replies by transport and RCODE.", labels=("transport", "rcode")
        )
        for transport in Transport:
            for rcode, number in zip(_RCODES, counters.replies(transport), strict=True):
                if number:
                    queries.add_metric((transport.name.lower(), rcode), number)
        yield queries

    def _question_metrics(self) -> Iterator[Metric]:
        catalog = self._server.catalog
        catalog.sync_counters()
        query_counts = {table.apex: table.query_counts for table in catalog.tables.values()}
        by_type = CounterMetricFamily("dns_api_server_questions_by_type", "Questions by type.", labels=("type",))
        for kind, *numbers in zip(_TYPES, catalog.out_of_zone_counts, *query_counts.values(), strict=True):
            if number := sum(numbers):
                by_type.add_metric((kind,), number)
        yield by_type
        by_zone = CounterMetricFamily(
            "dns_api_server_questions_by_zone",
            f"Questions by zone: {MAX_ZONE_SERIES} zones on their own, all others together.",
            labels=("zone",),
        )
        for zone, number in self._zones.update({apex: sum(counts) for apex, counts in query_counts.items()}):
            by_zone.add_metric((zone,), number)
        yield by_zone
        yield CounterMetricFamily(
            "dns_api_server_questions_outside", "Questions for names in no zone.", value=sum(catalog.out_of_zone_counts)
        )

    def _duration_metric(self) -> Metric:
        family = HistogramMetricFamily(
            "dns_api_server_query_duration_seconds", "Time that replies took to make, sampled.", labels=("transport",)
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
            ("dropped", "Packets without a reply.", counters.dropped),
            ("udp_errors", "Failed socket operations.", counters.udp_errors),
            ("udp_shed", "Queries given up because too many waited for an answer to be made.", counters.udp_shed),
            ("proxy_errors", "Packets and connections with a broken PROXY header.", counters.proxy_errors),
            ("tcp_opened", "Connections accepted.", counters.tcp_opened),
            ("tcp_refused", "Connections over a limit.", counters.tcp_refused),
            ("tcp_evicted", "Connections closed to make room for another one.", counters.tcp_evicted),
            ("tcp_idle_closed", "Connections closed in silence.", counters.tcp_closed_idle),
            ("tcp_slow_closed", "Connections closed because the client did not read.", counters.tcp_closed_slow),
            ("tls_errors", "Connections whose TLS failed.", counters.tls_errors),
        ):
            yield CounterMetricFamily(f"dns_api_server_{name}", text, value=value)

    def _rate_limit_metrics(self) -> Iterator[Metric]:
        limiter = self._server.listeners.limiter
        if limiter is None:
            return
        family = CounterMetricFamily(
            "dns_api_server_rate_limited", "Replies past the rate limit by what became of them.", labels=("action",)
        )
        family.add_metric(("dropped",), limiter.dropped)
        family.add_metric(("shortened",), limiter.slipped)
        yield family

    def _observer_metrics(self) -> Iterator[Metric]:
        listeners = self._server.listeners
        if listeners.query_log is not None:
            yield CounterMetricFamily(
                "dns_api_server_query_log_left_out", "Lines that came too fast.", value=listeners.query_log.dropped
            )
        if listeners.dnstap is not None:
            yield CounterMetricFamily("dns_api_server_dnstap_sent", "Messages sent.", value=listeners.dnstap.sent)
            yield CounterMetricFamily(
                "dns_api_server_dnstap_left_out",
                "Exchanges that the collector was not there for, or too slow.",
                value=listeners.dnstap.dropped,
            )


class ZoneSeries:
    """Which zones have a series of their own: the busiest when places are given, then for good, so that no series ever falls."""

    def __init__(self) -> None:
        self._last_counts: dict[WireName, int] = {}
        self._by_zone: dict[WireName, int] = {}
        self._overflow_count = 0

    def update(self, query_counts: dict[WireName, int]) -> Iterator[tuple[str, int]]:
        """Take the zones that are served, each with its questions so far, and yield what to show."""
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
        if self._overflow_count:
            yield _OTHER_ZONES, self._overflow_count


def render_metrics(registry: CollectorRegistry) -> bytes:
    """Return the server's series and those of the process in the text format."""
    return generate_latest(registry) + generate_latest(REGISTRY)


_STALE_AFTER_S: Final = 180.0
"""API servers send at least a bookmark a minute; three without one are an absence."""


class HealthServer:
    """The HTTP side of one name server."""

    def __init__(self, server: ServerState, addresses: Sequence[Address]) -> None:
        """Take the addresses; raises ListenError."""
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
            "zones": len(server.catalog.tables),
            "ageSeconds": _round_age(server.snapshot_age_s()),
            "brokenFiles": {str(file.path): reason for file, reason in server.zone_files.broken.items()},
            "message": readiness_message(server),
        }
        return web.json_response(body, status=200 if server.is_ready else 503)

    async def _metrics(self, _request: web.Request) -> web.Response:
        return web.Response(body=render_metrics(self._registry), headers={"Content-Type": CONTENT_TYPE_LATEST})


def readiness_message(server: ServerState) -> str:
    """Say in words what is served and, when the API is away, how old it is."""
    if server.is_draining:
        return "stopping"
    broken = len(server.zone_files.broken)
    hint = f"; {pluralize(broken, 'master file')} broken and served as before" if broken else ""
    return _format_serving_status(len(server.catalog.tables), server.snapshot_age_s()) + hint


def _format_serving_status(zones: int, age_s: float | None) -> str:
    serving = f"serving {pluralize(zones, 'zone')}"
    if age_s is None or age_s <= _STALE_AFTER_S:
        return serving
    if age_s == math.inf:
        if zones:
            return f"{serving} as of an unknown time: the API server has not been heard of since"
        return "waiting for the first view of the API server"
    return f"{serving} as of {age_s:.0f} s ago: the API server has not been heard of since"


def _round_age(age_s: float | None) -> int | None:
    """Return an age in whole seconds, None for one that is not known."""
    return None if age_s is None or age_s == math.inf else round(age_s)
