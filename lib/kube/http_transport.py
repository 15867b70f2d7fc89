"""The HTTP transport for the API client. A request is retried only once, after a 401 and a credential refresh."""

import asyncio
import io
import socket
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any, Final, override
from urllib.parse import urlencode

import aiohttp
from aiohttp.abc import AbstractStreamWriter
from aiohttp.client_proto import ResponseHandler
from aiohttp.client_reqrep import ConnectionKey
from aiohttp.connector import Connection
from yarl import URL

from lib.base.tls import client_context
from lib.kube import errors
from lib.kube.batch import BATCH_HEADER
from lib.kube.fencing import assert_leading, writes_allowed
from lib.kube.transport import (
    NO_RESPONSE_CODE,
    REQUEST_COUNTS,
    ClientConfig,
    Query,
    Transport,
    WarningHandler,
    basic_authorization,
    read_body,
)

CONNECT_TIMEOUT_S: Final = 10.0
_LARGE_BODY_BYTES: Final = 256 * 1024
_KEEP_ALIVE: Final = {"TCP_KEEPIDLE": 30, "TCP_KEEPINTVL": 10, "TCP_KEEPCNT": 3}


@dataclass(frozen=True, slots=True, repr=False)
class _Credentials:
    authorization: str | None
    certificate_context: ssl.SSLContext | None


class HttpTransport(Transport):
    """A pooled HTTP session. Requests and watches beyond `connections` wait for a free connection."""

    def __init__(
        self, config: ClientConfig, *, connections: int, user_agent: str, warn: WarningHandler | None = None
    ) -> None:
        super().__init__(config.url, config.ssl_context, warn)
        self._config = config
        self._refresh_task: asyncio.Task[bool] | None = None
        tls = config.ssl_context or (client_context() if config.url.startswith("https:") else True)
        headers = {"Accept": "application/json", "Accept-Encoding": "identity", "User-Agent": user_agent}
        self._session = aiohttp.ClientSession(
            connector=_AbortingConnector(limit=connections, ssl=tls, socket_factory=_create_keepalive_socket),
            request_class=FencedRequest,
            headers=headers,
            cookie_jar=aiohttp.DummyCookieJar(),
            auto_decompress=False,
        )
        self._headers = list(config.headers)  # A proxy would see the headers of the session in each CONNECT.
        self._options: dict[str, Any] = {"allow_redirects": False}
        if config.tls_server_name:
            self._options["server_hostname"] = config.tls_server_name
        if config.proxy:
            self._use_proxy(URL(config.proxy))

    def _use_proxy(self, proxy: URL) -> None:
        self._options["proxy"] = proxy.with_user(None)  # aiohttp quotes the URL in its errors.
        if not proxy.user and not proxy.password:
            return
        header = "Proxy-Authorization", basic_authorization(proxy.user or "", proxy.password or "")
        if self.base_url.startswith("https:"):
            self._options["proxy_headers"] = [header]
        else:
            self._headers.append(header)

    @override
    async def close(self) -> None:
        await self._session.close()

    @override
    async def request(
        self,
        method: str,
        path: str,
        query: Query,
        *,
        timeout_s: float,
        body: bytes | None = None,
        media_type: str | None = None,
        accept: str | None = None,
        max_bytes: int | None = None,
    ) -> bytes:
        timeout = aiohttp.ClientTimeout(total=timeout_s, sock_connect=CONNECT_TIMEOUT_S)
        async with self._open(method, path, query, timeout, body, media_type, accept) as response:
            if max_bytes is None:
                return await response.read()
            return await read_body(response.content.iter_any(), max_bytes, f"{method} {path}")

    @asynccontextmanager
    @override
    async def stream(
        self, path: str, query: Query, *, timeout_s: float, idle_timeout_s: float, accept: str | None = None
    ) -> AsyncIterator[AsyncIterator[bytes]]:
        timeout = aiohttp.ClientTimeout(total=timeout_s, sock_connect=CONNECT_TIMEOUT_S, sock_read=idle_timeout_s)
        async with self._open("GET", path, query, timeout, None, None, accept) as response:
            yield response.content.iter_any()

    @asynccontextmanager
    async def _open(
        self,
        method: str,
        path: str,
        query: Query,
        timeout: aiohttp.ClientTimeout,
        body: bytes | None,
        media_type: str | None,
        accept: str | None,
    ) -> AsyncIterator[aiohttp.ClientResponse]:
        url = URL(f"{self.base_url}{path}?{urlencode(query)}" if query else self.base_url + path, encoded=True)
        headers = {"Content-Type": media_type} if media_type else {}
        if accept:
            headers["Accept"] = accept
        try:
            response = await self._send(method, url, headers, body, timeout)
            async with response:
                await self._check_response(response)
                yield response
        except (aiohttp.ClientError, OSError) as error:  # OSError includes TimeoutError
            route = f" through the proxy {self._options['proxy']}" if self._config.proxy else ""
            raise errors.from_transport(error, f"{method} {self.base_url}{path}{route}") from error

    async def _send(
        self, method: str, url: URL, headers: dict[str, str], body: bytes | None, timeout: aiohttp.ClientTimeout
    ) -> aiohttp.ClientResponse:
        """Send a request, retrying once after a 401 if the credentials have changed."""
        credentials = await self._read_credentials()
        response = await self._send_once(credentials, method, url, headers, body, timeout)
        if response.status != HTTPStatus.UNAUTHORIZED:
            return response
        try:
            renewed = await self._refresh_credentials(credentials)
        except BaseException:
            response.release()
            raise
        if not renewed:
            return response
        response.release()
        return await self._send_once(await self._read_credentials(), method, url, headers, body, timeout)

    async def _send_once(
        self,
        credentials: _Credentials,
        method: str,
        url: URL,
        headers: dict[str, str],
        body: bytes | None,
        timeout: aiohttp.ClientTimeout,
    ) -> aiohttp.ClientResponse:
        all_headers = [*headers.items(), *self._headers]
        if credentials.authorization:
            all_headers.append(("Authorization", credentials.authorization))
        tls = credentials.certificate_context or True  # True selects the connector's context.
        # Stream large bodies to avoid blocking the event loop.
        data = io.BytesIO(body) if body is not None and len(body) > _LARGE_BODY_BYTES else body
        try:
            response = await self._session.request(
                method, url, headers=all_headers, data=data, ssl=tls, timeout=timeout, **self._options
            )
        except aiohttp.ClientError, OSError:
            REQUEST_COUNTS[NO_RESPONSE_CODE, method] += 1
            raise
        REQUEST_COUNTS[str(response.status), method] += 1
        return response

    async def _read_credentials(self) -> _Credentials:
        authorization = await self._config.authorization()  # This also renews an expired certificate.
        return _Credentials(authorization, self._config.certificate_context())

    async def _refresh_credentials(self, rejected: _Credentials) -> bool:
        """Return whether new credentials are available. Concurrent callers share one refresh."""
        if await self._read_credentials() != rejected:
            return True
        if self._refresh_task is None or self._refresh_task.done():
            self._refresh_task = asyncio.ensure_future(self._config.renew())
        return await asyncio.shield(self._refresh_task)

    async def _check_response(self, response: aiohttp.ClientResponse) -> None:
        self.accepts_batches = BATCH_HEADER in response.headers
        for warning in response.headers.getall("Warning", ()):
            self.warn(warning)
        if response.status >= HTTPStatus.MULTIPLE_CHOICES:
            body = await response.read()
            raise errors.from_response(response.status, body, response.headers.get("Retry-After"))


class _AbortingConnector(aiohttp.TCPConnector):
    """A connector that aborts connections that cannot be reused, such as those of cancelled watches.

    A graceful TLS shutdown waits for the peer, so the socket could outlive the session and its event loop.
    """

    @override
    async def _create_connection(self, *args: Any, **kwargs: Any) -> ResponseHandler:
        protocol = await super()._create_connection(*args, **kwargs)
        if self.closed:  # The session was closed during the handshake.
            protocol.abort()
        return protocol

    @override
    async def _wrap_create_connection(self, *args: Any, **kwargs: Any) -> tuple[asyncio.Transport, ResponseHandler]:
        create_protocol, *others = args
        protocol = create_protocol()
        try:
            return await super()._wrap_create_connection(lambda: protocol, *others, **kwargs)
        except BaseException:
            # If the request is cancelled just as the handshake ends, asyncio starts a graceful shutdown.
            protocol.abort()
            raise

    @override
    def _release(self, key: ConnectionKey, protocol: ResponseHandler, *, should_close: bool = False) -> None:
        if (should_close or protocol.should_close) and protocol.transport is not None and protocol.is_connected():
            protocol.transport.abort()
        super()._release(key, protocol, should_close=should_close)


class FencedRequest(aiohttp.ClientRequest):
    """A request that checks leadership just before a write, because the Lease can expire while it waits for a
    connection.
    """

    @override
    async def send(self, conn: Connection) -> aiohttp.ClientResponse:
        if self.method != "GET":
            assert_leading()
        return await super().send(conn)

    @override
    async def write_bytes(
        self, writer: AbstractStreamWriter, conn: Connection, content_length: int | None = None
    ) -> None:
        # aiohttp sends a request with a body from another task, which can start after the check in `send`.
        if self.method != "GET" and not writes_allowed():
            conn.close()  # The caller would otherwise wait for a response.
            return
        await super().write_bytes(writer, conn, content_length)


def _create_keepalive_socket(address: tuple[Any, ...]) -> socket.socket:
    """Create a socket whose TCP keepalive detects a dead peer within about a minute."""
    family, kind, protocol, _, _ = address
    connection = socket.socket(family, kind, protocol)
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in _KEEP_ALIVE.items():
        if (option := getattr(socket, name, None)) is not None:  # These options are platform-specific.
            connection.setsockopt(socket.IPPROTO_TCP, option, value)
    return connection
