"""The HTTP server for the manager's metrics and health checks."""

from collections.abc import Callable
from types import TracebackType

import structlog
from aiohttp import web
from prometheus_client import CONTENT_TYPE_LATEST, generate_latest

from lib.base.http_server import MonitoringServer

_log = structlog.get_logger(__name__)


class MetricsListenError(OSError):
    """A failure to bind the metrics address."""


class MetricsServer:
    """An async context manager that serves `/metrics`, `/healthz` and `/readyz`.

    A `host` of None binds all addresses, and port 0 picks a free port.
    """

    def __init__(self, host: str | None, port: int, is_ready: Callable[[], bool]) -> None:
        self._address = (host, port)
        self._is_ready = is_ready
        self._http = MonitoringServer(
            {"/healthz": _handle_healthz, "/readyz": self._handle_readyz, "/metrics": _handle_metrics}
        )

    @property
    def port(self) -> int:
        """The bound port."""
        return self._http.port

    async def __aenter__(self) -> MetricsServer:
        """Start listening. Raises MetricsListenError."""
        host, port = self._address
        try:
            await self._http.listen(host, port)
        except OSError as error:
            await self._http.stop()
            message = f"metrics: cannot listen on {host or 'all addresses'}, port {port}: {error.strerror}"
            raise MetricsListenError(message) from error
        _log.info("metrics server started", port=self.port)
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self._http.stop()

    async def _handle_readyz(self, request: web.Request) -> web.Response:
        if self._is_ready():
            return web.Response(text="ok\n")
        return web.Response(text="not ready: caches are syncing or the manager is shutting down\n", status=503)


async def _handle_healthz(request: web.Request) -> web.Response:
    return web.Response(text="ok\n")


async def _handle_metrics(request: web.Request) -> web.Response:
    return web.Response(body=generate_latest(), headers={"Content-Type": CONTENT_TYPE_LATEST})
