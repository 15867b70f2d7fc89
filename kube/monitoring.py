"""The plain HTTP listener for kubelet probes and Prometheus."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from typing import Final

from aiohttp import web

from kube.http_listener import HttpLimits, HttpListener

MOST_CONNECTIONS: Final = 64
_LIMITS: Final = HttpLimits(connections=MOST_CONNECTIONS, buffered_bytes=1024 * 1024, shutdown_s=0.5)

Answer = Callable[[web.Request], Awaitable[web.StreamResponse]]


class MonitoringServer(HttpListener):
    """Serves GET requests on the given paths."""

    def __init__(self, answers: Mapping[str, Answer]) -> None:
        application = web.Application()
        for path, answer in answers.items():
            application.router.add_get(path, answer)
        super().__init__(application, _LIMITS)
