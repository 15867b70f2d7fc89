"""The transport of API clients in the server's own process.

HTTP and TLS would cost more than the requests themselves. Everything behind them still runs, including validation
and admission, and objects still cross as JSON, so the client and the server share no mutable values.
"""

import asyncio
import contextvars
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Coroutine
from contextlib import aclosing, asynccontextmanager
from http import HTTPStatus
from typing import override

import structlog

from dns_api.standalone.apiserver.encoding import JSON
from dns_api.standalone.apiserver.request import ApiRequest, SingleValues
from dns_api.standalone.apiserver.response import Response, Stream
from lib.kube import errors
from lib.kube.fencing import assert_leading
from lib.kube.transport import REQUEST_COUNTS, Query, Transport, WarningHandler, read_body

_log = structlog.get_logger(__name__)

type RequestHandler = Callable[[ApiRequest], Coroutine[None, None, Response | Stream]]


class InProcessTransport(Transport):
    """A transport that calls `handler`. `url` is where other processes reach the same server."""

    def __init__(self, handler: RequestHandler, url: str, user_agent: str, warn: WarningHandler | None) -> None:
        super().__init__(url, None, warn)
        self._handler = handler
        self._user_agent = user_agent
        self._writes: set[asyncio.Task[Response | Stream]] = set()

    @override
    async def close(self) -> None:
        """Wait for the writes whose callers were cancelled."""
        if self._writes:
            await asyncio.wait(self._writes)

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
        request = self._build_request(method, path, query, accept, body, media_type)
        try:
            async with asyncio.timeout(timeout_s):
                response = await self._send(request)
                if isinstance(response, Response) and max_bytes is None:
                    return response.body
                async with _open_body(response, request) as chunks:
                    return await read_body(chunks, max_bytes, f"{method} {path}")
        except TimeoutError as error:
            raise errors.Unavailable(f"{method} {self.base_url}{path}: timed out") from error

    @asynccontextmanager
    @override
    async def stream(
        self, path: str, query: Query, *, timeout_s: float, idle_timeout_s: float, accept: str | None = None
    ) -> AsyncIterator[AsyncIterator[bytes]]:
        """Ignore the timeouts, because there is no connection that could be lost. The server ends a watch."""
        request = self._build_request("GET", path, query, accept)
        async with _open_body(await self._send(request), request) as chunks:
            yield chunks

    def _build_request(
        self,
        method: str,
        path: str,
        query: Query,
        accept: str | None,
        body: bytes | None = None,
        media_type: str | None = None,
    ) -> ApiRequest:
        return ApiRequest(
            method, path, SingleValues(query), body or b"", media_type or "", accept or JSON, self._user_agent
        )

    async def _send(self, request: ApiRequest) -> Response | Stream:
        """Return a successful response. Raises KubeError."""
        response = await (self._read(request) if request.method == "GET" else self._write(request))
        if isinstance(response, Stream):
            REQUEST_COUNTS["200", request.method] += 1
            return response
        REQUEST_COUNTS[str(response.code), request.method] += 1
        for warning in response.warning_headers:
            self.warn(warning)
        if response.code >= HTTPStatus.MULTIPLE_CHOICES:
            retry_after = None if response.retry_after_s is None else str(response.retry_after_s)
            raise errors.from_response(response.code, response.body, retry_after)
        return response

    async def _read(self, request: ApiRequest) -> Response | Stream:
        await asyncio.sleep(0)  # Reads never block, so a caller that polls would keep the event loop to itself.
        return await self._handler(request)

    async def _write(self, request: ApiRequest) -> Response | Stream:
        """Run a write in its own task. As over HTTP, it holds its object's lock to the end, whatever its caller does."""
        assert_leading()
        task = asyncio.create_task(self._handler(request), context=contextvars.Context())
        self._writes.add(task)
        task.add_done_callback(self._writes.discard)
        return await asyncio.shield(task)


@asynccontextmanager
async def _open_body(response: Response | Stream, request: ApiRequest) -> AsyncIterator[AsyncIterator[bytes]]:
    if isinstance(response, Stream):
        async with response.open() as chunks, aclosing(_translate_errors(chunks, request)) as translated:
            yield translated
    else:
        async with aclosing(_single_chunk(response.body)) as chunks:
            yield chunks


async def _single_chunk(body: bytes) -> AsyncGenerator[bytes]:
    yield body


async def _translate_errors(chunks: AsyncIterator[bytes], request: ApiRequest) -> AsyncGenerator[bytes]:
    try:
        async for chunk in chunks:
            yield chunk
    except Exception as error:  # Clients retry a KubeError. Anything else would stop an informer.
        _log.exception("request failed", method=request.method, path=request.path)
        raise errors.Unavailable(f"{request.method} {request.path}: {type(error).__name__}: {error}") from error
