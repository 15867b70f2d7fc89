"""Manifests, zone files and a webhook server for zones that exist at another server."""

import asyncio
import json
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from aiohttp import web
from aiohttp.test_utils import RawTestServer

from tests.controllers.providers.webhook.services import Service
from tests.helm.rbac_proxy import background_loop
from tests.support import objects
from tests.support.name_servers import HOST

type Object = dict[str, Any]


def provider(name: str) -> Object:
    return {"name": f"{name}.dns.appthrust.io", "version": "v1alpha1"}


def zone_class(name: str, **spec: object) -> Object:
    return objects.zone_class(name, provider=provider(name), spec=spec)


@contextmanager
def serving(service: Service) -> Iterator[str]:
    async def handle(request: web.BaseRequest) -> web.Response:
        status, body = await service.handle(request.method, request.path, json.loads(await request.read() or "null"))
        return web.Response(status=status) if status == 204 else web.json_response(body)

    server = RawTestServer(handle)
    with background_loop() as loop:
        asyncio.run_coroutine_threadsafe(server.start_server(), loop).result()
        try:
            yield f"http://{HOST}:{server.port}"
        finally:
            asyncio.run_coroutine_threadsafe(server.close(), loop).result()


def zone_text(domain: str, number: int, extra: str = "", timers: str = "3600 600 86400") -> str:
    return f"""$ORIGIN {domain}.
$TTL 300
@ SOA ns1 admin {number} {timers} 60
@ 900 NS ns1
@ 900 NS ns2.example.net.
@ MX 10 mail
ns1 A 192.0.2.53
www A 192.0.2.{number}
*.apps CNAME www
svc HTTPS 1 . ipv4hint=192.0.2.9
{extra}
"""
