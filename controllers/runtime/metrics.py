"""`/metrics` over plain HTTP, on a listener of its own, and beside it whether the process is well: `/healthz` and `/readyz`.

Owns these paths. Never answers anything else, so that whoever may read numbers reaches nothing more.

Prometheus series of the manager: names, labels and how they are counted. Serves nothing; `metrics_server` does.

The names are those that controller-runtime has for the same thing, with `dns_api_` in front.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterator
from contextlib import contextmanager
from types import TracebackType
from typing import Final

import structlog
from aiohttp import web
from prometheus_client import CONTENT_TYPE_LATEST, Counter, Gauge, Histogram, generate_latest

from controllers.runtime.tracing import span
from kube.http_server import MonitoringServer

_log = structlog.get_logger(__name__)


class MetricsListenError(OSError):
    """The address cannot be taken; the text names it and says why."""


class MetricsServer:
    """An async context manager that listens while it is entered; a `host` of None means all addresses, port 0 any free one.

    `/healthz` is answered as long as anything is, `/readyz` with 503 until `is_ready` says yes.
    """

    def __init__(self, host: str | None, port: int, is_ready: Callable[[], bool]) -> None:
        self._address = (host, port)
        self._is_ready = is_ready
        self._http = MonitoringServer(
            {"/healthz": _handle_healthz, "/readyz": self._handle_readyz, "/metrics": _handle_metrics}
        )

    @property
    def port(self) -> int:
        """The port that is listened on."""
        return self._http.port

    async def __aenter__(self) -> MetricsServer:
        """Listen. Raises MetricsListenError."""
        host, port = self._address
        try:
            await self._http.listen(host, port)
        except OSError as error:
            await self._http.stop()
            message = f"metrics: cannot listen on {host or 'all addresses'}, port {port}: {error.strerror}"
            raise MetricsListenError(message) from error
        _log.info("metrics are served", port=self.port)
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        """Stop listening."""
        await self._http.stop()

    async def _handle_readyz(self, request: web.Request) -> web.Response:
        if self._is_ready():
            return web.Response(text="ok\n")
        return web.Response(text="caches are not complete yet\n", status=503)


async def _handle_healthz(request: web.Request) -> web.Response:
    return web.Response(text="ok\n")


async def _handle_metrics(request: web.Request) -> web.Response:
    return web.Response(body=generate_latest(), headers={"Content-Type": CONTENT_TYPE_LATEST})


WORKQUEUE_DEPTH: Final = Gauge("dns_api_workqueue_depth", "Keys that wait for a worker.", ("controller",))
ACTIVE_WORKERS: Final = Gauge("dns_api_active_workers", "Keys that are being reconciled.", ("controller",))
RECONCILE_SECONDS: Final = Histogram(
    "dns_api_reconcile_time_seconds",
    "Duration of one reconcile.",
    ("controller",),
    buckets=(0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0),
)
RECONCILE_ERRORS: Final = Counter("dns_api_reconcile_errors", "Reconciles that failed.", ("controller", "kind"))
EVENTS_DROPPED: Final = Counter("dns_api_events_dropped", "Events that were not recorded.", ("cause",))
PROVIDER_CALLS: Final = Counter(
    "dns_api_provider_calls", "Requests to what a provider manages, by what came of them.", ("provider", "code")
)
DRIFT_REPAIRS: Final = Counter(
    "dns_api_drift_repairs", "Changes sent to put back what somebody else had altered.", ("provider",)
)
GUARD_HOLDS: Final = Counter("dns_api_change_guard_holds", "Steps that the change guard of a ZoneClass held.")
GUARD_HELD_ZONES: Final = Gauge("dns_api_change_guard_held_zones", "Zones with a step that the change guard holds.")
UNPROGRAMMED: Final = Gauge(
    "dns_api_unprogrammed_objects", "Zones and RecordSets that are not programmed, by why not.", ("kind", "reason")
)
UNPROGRAMMED_SECONDS: Final = Gauge(
    "dns_api_unprogrammed_seconds", "For how long the one of them is not that waits longest.", ("kind", "reason")
)

SUCCESS_CODE: Final = "ok"


@contextmanager
def provider_call(provider: str, operation: str = "") -> Iterator[None]:
    """Count one request by its code: `ok`, or the name of the error class that it ends with; it is a span, too."""
    code = SUCCESS_CODE
    try:
        with span("provider call", provider=provider, operation=operation):
            yield
    except BaseException as error:
        code = type(error).__name__
        raise
    finally:
        PROVIDER_CALLS.labels(provider, code).inc()


class StateGauge:
    """The keys that are in some state now: `entered` counts those that come into it, `present` shows how many are in it."""

    def __init__(self, counter: Counter, gauge: Gauge) -> None:
        self._counter = counter
        self._gauge = gauge
        self._keys: set[Hashable] = set()
        gauge.set(0)

    def update(self, key: Hashable, active: bool) -> None:
        """Say whether a key is in the state."""
        if active and key not in self._keys:
            self._keys.add(key)
            self._counter.inc()
        elif not active:
            self._keys.discard(key)
        self._gauge.set(len(self._keys))

    def close(self) -> None:
        """Show nothing any more: somebody else watches the state now."""
        self._keys.clear()
        self._gauge.set(0)
