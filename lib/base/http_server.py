"""The shared HTTP listener: resource limits, cross-origin protection and graceful shutdown.

Clients are not authenticated at this layer, so a full listener never rejects or queues a new request: that would
let an attacker lock everyone else out. Instead, it evicts the connection with the highest product of usage and
age.
"""

import asyncio
import errno
import ipaddress
import logging
import math
import socket
import ssl
import traceback
from collections import defaultdict
from collections.abc import Awaitable, Callable, Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any, Final, cast, override
from urllib.parse import urlsplit

import structlog
from aiohttp import web
from aiohttp.http_exceptions import HttpProcessingError

from lib.base import system
from lib.base.address import is_loopback
from lib.base.remote_client import client_key, limit_kernel_buffers

_ACCEPT_BATCH: Final = 4
"""Connections accepted per event loop iteration. A small batch lets a handshake finish before a flood can displace it."""
_REUSE_BYTES: Final = 128 * 1024
"""aiohttp retains the last request of an idle connection, so a connection is closed after a request larger than this."""
_STALLED_S: Final = 3.0
"""Ages are capped at this value, so that an old watch never outweighs a large upload."""
_IDLE_S: Final = 120.0
"""Longer than the 90 s of Go clients, so that the client closes an idle connection first."""
_TLS_TIMEOUT_S: Final = 10.0
_LOG_INTERVAL_S: Final = 60.0

_log = structlog.get_logger(__name__)
_protocol_log = logging.getLogger(f"{__name__}.protocol")
# Anyone could fill the log with malformed or abandoned requests.
_protocol_log.addFilter(
    lambda record: not (record.exc_info and isinstance(record.exc_info[1], HttpProcessingError | ConnectionError))
)

type Handler = Callable[[web.BaseRequest], Awaitable[web.StreamResponse]]


@dataclass(frozen=True, slots=True)
class HttpLimits:
    """Limits shared by all sockets of a listener.

    Attributes:
        connections: Open connections, including TLS handshakes. This also bounds TLS buffers, which are limited per connection.
        buffered_bytes: Received bytes of unanswered requests: headers, bodies, chunk framing and pipelined requests.
        shutdown_s: How long in-flight requests may take once the listener stops.
        lines: CRLF sequences per request. Parsing costs CPU time per chunk, so tiny chunks would starve other clients.
        header_bytes: The length of one request header.
    """

    connections: int
    buffered_bytes: int
    shutdown_s: float
    lines: int = 1024
    header_bytes: int = 8190


class _Connection(web.RequestHandler):
    """An aiohttp connection that meters the decrypted bytes it receives."""

    def __init__(
        self,
        server: web.Server,
        sock: socket.socket,
        address: str,
        charge: Callable[[_Connection, int], None],
        header_bytes: int,
    ) -> None:
        loop = asyncio.get_running_loop()
        super().__init__(
            server,
            loop=loop,
            keepalive_timeout=_IDLE_S,
            logger=_protocol_log,
            auto_decompress=False,
            max_field_size=header_bytes,
        )
        self.address = address
        self.client = client_key(address)
        self.buffered_bytes = 0
        self.lines = 0
        self.since_s = system.monotonic()
        """When the current handshake, request or idle period began."""
        self.idle = True
        self.request: web.BaseRequest | None = None
        self.closed = asyncio.Event()
        self._socket = sock
        self._charge = charge

    @property
    def waits_for_client(self) -> bool:
        return self.request is None or not self.request.content.is_eof()

    def abort(self) -> None:
        self.closed.set()
        if self.transport is not None:
            self.transport.abort()
        with suppress(OSError):  # A TLS transport cannot be aborted during its handshake or shutdown.
            self._socket.shutdown(socket.SHUT_RDWR)

    @override
    def log_access(self, *args: Any, **kwargs: Any) -> None:
        """Write no access log."""

    @override
    def data_received(self, data: bytes) -> None:
        if self.idle:
            self.idle, self.since_s, self.lines = False, system.monotonic(), 0
        self.lines += data.count(b"\r\n")
        self._charge(self, len(data))
        if not self.closed.is_set():
            super().data_received(data)

    @override
    async def start(self) -> None:
        # A cancelled task would keep its last request in a reference cycle.
        with suppress(asyncio.CancelledError):
            await super().start()

    @override
    def handle_error(
        self, request: web.BaseRequest, status: int = 500, exc: BaseException | None = None, message: str | None = None
    ) -> web.StreamResponse:
        try:
            return super().handle_error(request, status, exc, message)
        finally:
            _release_frames(exc)

    @override
    def connection_lost(self, exc: BaseException | None) -> None:
        self.closed.set()
        super().connection_lost(exc)
        for message, _ in self._messages:  # Parse errors that were never answered.
            _release_frames(getattr(message, "exc", None))


class HttpListener:
    """An HTTP server that runs an aiohttp application or handler within `HttpLimits`.

    `options` accepts the `handler_cancellation` and `request_factory` arguments of `aiohttp.web.Server`.
    """

    def __init__(
        self, target: web.Application | Handler, limits: HttpLimits, tls: ssl.SSLContext | None = None, **options: Any
    ) -> None:
        self._runner = (
            web.AppRunner(target, shutdown_timeout=limits.shutdown_s, **options)
            if isinstance(target, web.Application)
            else web.ServerRunner(web.Server(target, **options), shutdown_timeout=limits.shutdown_s)
        )
        self._limits = limits
        self._tls: dict[str, Any] = {"ssl": tls, "ssl_handshake_timeout": _TLS_TIMEOUT_S} if tls else {}
        self._sockets: list[socket.socket] = []
        self._connections: dict[_Connection, None] = {}  # An ordered set: ties evict the oldest.
        self._tasks: set[asyncio.Task[None]] = set()
        self._logged_s = -math.inf
        self.buffered_bytes = 0
        self.evictions = 0
        self.draining = False
        """When set, every response closes its connection, so that clients move to another replica."""

    @property
    def port(self) -> int:
        """The port of the first socket."""
        return int(self._sockets[0].getsockname()[1])

    async def listen(self, host: str | None, port: int) -> None:
        """Bind `host`, or all addresses for None, and serve. Raises OSError."""
        loop = asyncio.get_running_loop()
        binder = await loop.create_server(asyncio.Protocol, host, port, start_serving=False)
        try:
            for bound in binder.sockets:
                await self.listen_on(bound.dup())
        finally:
            binder.close()

    async def listen_on(self, bound: socket.socket) -> None:
        """Serve on a bound socket and take ownership of it."""
        self._sockets.append(bound)
        if (server := self._runner.server) is None:
            await self._runner.setup()
            server = cast(web.Server, self._runner.server)
            server.request_handler = partial(self._handle, server.request_handler)
        bound.setblocking(False)
        limit_kernel_buffers(bound)
        bound.listen(socket.SOMAXCONN)
        # An asyncio server would hide each connection until its TLS handshake is complete.
        asyncio.get_running_loop().add_reader(bound.fileno(), self._accept, bound, server)

    async def stop(self) -> None:
        """Stop accepting, finish in-flight requests, and close all connections."""
        self.draining = True
        while self._sockets:
            with self._sockets.pop() as bound:
                asyncio.get_running_loop().remove_reader(bound.fileno())
        # aiohttp discards input once it shuts down, so uploads must finish first.
        with suppress(TimeoutError):
            async with asyncio.timeout(self._limits.shutdown_s):
                for connection in list(self._connections):
                    if connection.request is not None:
                        with suppress(OSError, HttpProcessingError, web.RequestPayloadError):
                            await connection.request.content.wait_eof()
        if self._runner.server is not None:
            await self._runner.cleanup()
        for connection in self._connections:
            connection.abort()
        await asyncio.gather(*self._tasks)

    def _accept(self, bound: socket.socket, server: web.Server) -> None:
        for _ in range(_ACCEPT_BATCH):
            try:
                sock, peer = bound.accept()
            except OSError as error:
                if error.errno in (errno.EMFILE, errno.ENFILE) and self._connections:
                    self._free_connection_slot()
                return
            if len(self._connections) >= self._limits.connections:
                self._free_connection_slot()
            connection = _Connection(server, sock, peer[0], self._charge, self._limits.header_bytes)
            self._connections[connection] = None
            task = asyncio.create_task(self._serve(sock, connection))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def _serve(self, sock: socket.socket, connection: _Connection) -> None:
        try:
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            await asyncio.get_running_loop().connect_accepted_socket(lambda: connection, sock, **self._tls)
            await connection.closed.wait()
        except OSError as error:
            _release_frames(error)
            connection.connection_lost(None)
        finally:
            self._remove(connection)

    async def _handle(self, handler: Handler, request: web.BaseRequest) -> web.StreamResponse:
        connection = cast(_Connection, request.protocol)
        if connection.closed.is_set():
            raise ConnectionResetError("The connection is closed.")
        connection.request = request
        try:
            if request.headers.get("Content-Encoding", "identity").lower() != "identity":
                raise web.HTTPUnsupportedMediaType(text="Content-Encoding is not supported. Send an uncompressed body.")
            response = await handler(request)
        except web.HTTPException as error:
            response = web.Response(status=error.status, headers=error.headers, body=error.body)
            _release_frames(error)
        except (OSError, asyncio.CancelledError) as error:
            _release_frames(error)
            raise
        finally:
            _release_frames(request.content.exception())
            connection.request = None
        if self.draining or ends_connection(request):
            response.force_close()
        else:
            self._charge(connection, -min(connection.buffered_bytes, _request_bytes(request)))
            connection.idle, connection.since_s = True, system.monotonic()
        return response

    def _charge(self, connection: _Connection, size_bytes: int) -> None:
        if connection in self._connections:
            connection.buffered_bytes += size_bytes
            self.buffered_bytes += size_bytes
            if connection.lines > self._limits.lines:
                self._evict({connection: 1})
        while self.buffered_bytes > self._limits.buffered_bytes:
            self._evict({item: item.buffered_bytes for item in self._connections if item.buffered_bytes})

    def _free_connection_slot(self) -> None:
        waiting = [item for item in self._connections if item.waits_for_client]
        self._evict(dict.fromkeys(waiting or self._connections, 1))

    def _evict(self, usage: Mapping[_Connection, int]) -> None:
        """Abort the costliest connection of the costliest client, where cost is usage multiplied by age.

        Grouping by client protects slow clients from one attacker. Age protects prompt clients from an attacker that has many
        addresses or shares theirs through source NAT.
        """
        now_s = system.monotonic()
        by_client: defaultdict[str, dict[_Connection, float]] = defaultdict(dict)
        for item, used in usage.items():
            by_client[item.client][item] = used * min(now_s - item.since_s, _STALLED_S)
        costs = max(by_client.values(), key=lambda group: sum(group.values()))
        victim = max(costs, key=costs.__getitem__)
        self._remove(victim)
        victim.abort()
        self.evictions += 1
        if now_s - self._logged_s >= _LOG_INTERVAL_S:
            self._logged_s = now_s
            _log.warning("HTTP limit exceeded; evicting connections.", client=victim.address, total=self.evictions)

    def _remove(self, connection: _Connection) -> None:
        if connection in self._connections:
            del self._connections[connection]
            self.buffered_bytes -= connection.buffered_bytes


def ends_connection(request: web.BaseRequest) -> bool:
    """Return whether a listener closes the connection after this request. A streamed response must announce that itself."""
    return cast(_Connection, request.protocol).buffered_bytes > _REUSE_BYTES


def _request_bytes(request: web.BaseRequest) -> int:
    """Return the size of a request on the wire, without chunk framing."""
    line = len(request.method) + len(request.raw_path) + len("  HTTP/1.1\r\n\r\n")
    headers = sum(len(name) + len(value) + len(": \r\n") for name, value in request.raw_headers)
    return line + headers + (request.content.total_bytes if request.body_exists else 0)


def _release_frames(error: BaseException | None) -> None:
    """Free the buffers that a traceback keeps in a reference cycle; the garbage collector runs too rarely to bound them."""
    while error is not None:
        traceback.clear_frames(error.__traceback__)
        error.__traceback__ = None
        error = error.__context__


def origin_error(request: web.BaseRequest, server_names: Collection[str] = ()) -> str | None:
    """Return why a cross-origin or DNS-rebinding request is rejected, or None for any other request.

    For listeners without web pages, every origin is foreign. Browsers identify a page's requests with Origin
    (RFC 6454) or Sec-Fetch-Site. A same-origin GET over plain HTTP has neither, so requests that arrive on a loopback
    address must also have a Host header that an attacker cannot rebind.

    Args:
        request: The request. Its body is not read.
        server_names: Lowercase DNS names to accept besides localhost and this machine's hostname.
    """
    if problem := web_page_error(request):
        return problem
    host = request.headers.get("Host")
    if host is None or is_trusted_host(host, server_names):
        return None
    local_address = request.get_extra_info("sockname")
    if local_address and not is_loopback(local_address[0]):
        return None
    return f"the Host header {host[:300]!r} is not allowed on a loopback address; use localhost or an IP address"


def web_page_error(request: web.BaseRequest) -> str | None:
    """Like `origin_error`, but accept every Host header. This is enough with TLS, which prevents DNS rebinding."""
    if "Origin" in request.headers or request.headers.get("Sec-Fetch-Site", "none") != "none":
        return "requests from web pages are not allowed; use a client that sends neither Origin nor Sec-Fetch-Site"
    return None


def is_trusted_host(header: str, server_names: Collection[str]) -> bool:
    """Return whether a Host header is safe from DNS rebinding."""
    try:
        name = urlsplit(f"//{header}").hostname or ""
        if name in ("localhost", socket.gethostname().lower(), *server_names) or name.endswith(".localhost"):
            return True
        ipaddress.ip_address(name)
    except ValueError:
        return False
    return True


MAX_CONNECTIONS: Final = 64
_MONITORING_LIMITS: Final = HttpLimits(connections=MAX_CONNECTIONS, buffered_bytes=1024 * 1024, shutdown_s=0.5)

type RequestHandler = Callable[[web.Request], Awaitable[web.StreamResponse]]


@web.middleware
async def _reject_web_pages(request: web.Request, handler: RequestHandler) -> web.StreamResponse:
    if message := origin_error(request):
        return web.Response(status=403, text=f"{message}\n")
    return await handler(request)


class MonitoringServer(HttpListener):
    """A plain HTTP server for health probes and Prometheus metrics."""

    def __init__(self, routes: Mapping[str, RequestHandler]) -> None:
        application = web.Application(middlewares=[_reject_web_pages])
        for path, handler in routes.items():
            application.router.add_get(path, handler)
        super().__init__(application, _MONITORING_LIMITS)
