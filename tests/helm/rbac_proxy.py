"""A proxy that enforces one client's RBAC permissions and records which were used."""

import asyncio
import contextlib
import json
import re
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import TracebackType
from typing import Self

import aiohttp
from aiohttp import web

from tests.helm.rbac import Permission, required_permission

_APPLY = "application/apply-patch+yaml"
_DROPPED = {"transfer-encoding", "content-length", "connection", "host", "date", "server"}
_WATCH_LIMIT_S = 3600.0


class RbacProxy:
    """An asynchronous context manager that listens on a free port of the loopback."""

    def __init__(self, upstream: str, permissions: frozenset[Permission]) -> None:
        self._upstream = upstream
        self._permissions = permissions
        self.used: set[Permission] = set()
        """Granted permissions that a request used."""
        self.refused: set[Permission] = set()
        """Permissions that denied requests would have needed."""
        # Cancel an upstream watch when its client disconnects.
        self._runner = web.AppRunner(
            _application(self), access_log=None, shutdown_timeout=0.1, handler_cancellation=True
        )
        self._session: aiohttp.ClientSession | None = None
        self.url = ""

    async def __aenter__(self) -> Self:
        self._session = aiohttp.ClientSession(
            auto_decompress=False, timeout=aiohttp.ClientTimeout(total=_WATCH_LIMIT_S)
        )
        await self._runner.setup()
        await web.TCPSite(self._runner, "127.0.0.1", 0).start()
        host, port = self._runner.addresses[0][:2]
        self.url = f"http://{host}:{port}"
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self._runner.cleanup()
        if self._session is not None:
            await self._session.close()

    async def forward(self, request: web.Request) -> web.StreamResponse:
        """Forward an authorized request, or respond with 403."""
        required = required_permission(request.method, request.raw_path)
        if required is not None and not self._allows(required):
            return _forbidden(required)
        assert self._session is not None
        body = await request.read()
        if required is not None and request.content_type == _APPLY and not await self._exists(request.raw_path):
            # An apply that creates the object also needs `create`.
            creates = Permission(required.group, required.resource, "create", required.namespace)
            if not self._allows(creates):
                return _forbidden(creates)
        headers = {name: value for name, value in request.headers.items() if name.lower() not in _DROPPED}
        async with self._session.request(
            request.method, f"{self._upstream}{request.raw_path}", data=body or None, headers=headers
        ) as answer:
            kept = {name: value for name, value in answer.headers.items() if name.lower() not in _DROPPED}
            response = web.StreamResponse(status=answer.status, headers=kept)
            await response.prepare(request)
            with contextlib.suppress(ConnectionResetError):  # The client may close a watch at any time.
                async for chunk in answer.content.iter_any():
                    await response.write(chunk)
                await response.write_eof()
            return response

    def _allows(self, required: Permission) -> bool:
        covering = {permission for permission in self._permissions if permission.covers(required)}
        self.used |= covering
        if not covering:
            self.refused.add(required)
        return bool(covering)

    async def _exists(self, target: str) -> bool:
        assert self._session is not None
        if re.search(r"/status\?", target):
            return True
        async with self._session.get(f"{self._upstream}{target.partition('?')[0]}") as answer:
            return answer.status == 200


def _application(proxy: RbacProxy) -> web.Application:
    application = web.Application(client_max_size=64 * 1024 * 1024)
    application.router.add_route("*", "/{rest:.*}", proxy.forward)
    return application


def _forbidden(required: Permission) -> web.Response:
    message = f"the rendered roles do not allow: {required}"
    status = {"kind": "Status", "apiVersion": "v1", "status": "Failure", "reason": "Forbidden", "code": 403}
    return web.json_response({**status, "message": message, "metadata": {}}, status=403)


@contextmanager
def background_loop() -> Iterator[asyncio.AbstractEventLoop]:
    """Run an event loop in a thread. Fail if tasks remain on exit."""
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever, name="gates", daemon=True)
    thread.start()
    try:
        yield loop
    finally:
        loop.call_soon_threadsafe(loop.stop)
        thread.join(30)
        left = asyncio.all_tasks(loop)
        loop.close()
        assert not left, f"{len(left)} tasks are left, such as {next(iter(left))}"


def write_kubeconfig(path: Path, url: str) -> Path:
    """Write a kubeconfig without credentials."""
    configuration = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "test", "cluster": {"server": url}}],
        "users": [{"name": "test", "user": {}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        "current-context": "test",
    }
    path.write_text(json.dumps(configuration), encoding="utf-8")
    return path
