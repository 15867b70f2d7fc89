"""The plain HTTP listener for kubelet probes and Prometheus."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from typing import Final

from aiohttp import web

from kube.http_listener import HttpLimits, HttpListener
from kube.origin import origin_error

MOST_CONNECTIONS: Final = 64
_LIMITS: Final = HttpLimits(connections=MOST_CONNECTIONS, buffered_bytes=1024 * 1024, shutdown_s=0.5)

Answer = Callable[[web.Request], Awaitable[web.StreamResponse]]


@web.middleware
async def _reject_web_pages(request: web.Request, handler: Answer) -> web.StreamResponse:
    if message := origin_error(request):
        return web.Response(status=403, text=f"{message}\n")
    return await handler(request)


class MonitoringServer(HttpListener):
    """Serves GET requests on the given paths."""

    def __init__(self, answers: Mapping[str, Answer]) -> None:
        application = web.Application(middlewares=[_reject_web_pages])
        for path, answer in answers.items():
            application.router.add_get(path, answer)
        super().__init__(application, _LIMITS)
