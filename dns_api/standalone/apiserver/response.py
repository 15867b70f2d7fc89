"""An API response, and its delivery over HTTP."""

from collections.abc import AsyncGenerator, AsyncIterator, Callable, Sequence
from contextlib import aclosing, asynccontextmanager, suppress
from dataclasses import dataclass

import orjson
from aiohttp import web

from dns_api.standalone.apiserver.encoding import JSON
from dns_api.standalone.status import MAX_REPORTED, ApiError
from lib.base.fairness import TimeSlice
from lib.base.http_server import ends_connection
from lib.kube.batch import BATCH_HEADER

_MAX_WARNING_CHARS = 4096
_FEATURE_HEADERS = {BATCH_HEADER: "1"}


@dataclass(frozen=True, slots=True)
class Response:
    """A complete response."""

    code: int
    body: bytes
    content_type: str = JSON
    warnings: Sequence[str] = ()
    retry_after_s: int | None = None

    @property
    def warning_headers(self) -> list[str]:
        """The values of the `Warning` headers, with code 299 (RFC 7234 section 5.5)."""
        shown = [warning[:_MAX_WARNING_CHARS] for warning in self.warnings[:MAX_REPORTED]]
        if omitted := len(self.warnings) - len(shown):
            shown.append(f"{omitted} more warnings are not shown")
        return [f'299 - "{_escape_header_text(warning)}"' for warning in shown]


@dataclass(frozen=True, slots=True)
class Stream:
    """A successful response that is produced while it is read: a watch or a large list. It must be opened."""

    chunks: AsyncGenerator[bytes]
    release: Callable[[], None] = lambda: None

    @asynccontextmanager
    async def open(self) -> AsyncIterator[AsyncIterator[bytes]]:
        """Yield the chunks, and release their source afterwards even if none was read."""
        try:
            async with aclosing(self.chunks), aclosing(self._in_time_slices()) as chunks:
                yield chunks
        finally:
            self.release()

    async def _in_time_slices(self) -> AsyncGenerator[bytes]:
        time_slice = TimeSlice()
        async for chunk in self.chunks:
            yield chunk
            await time_slice.yield_if_spent()


def build_error_response(error: ApiError) -> Response:
    return Response(error.code, orjson.dumps(error.status), JSON, error.warnings, error.retry_after_s)


def to_http(response: Response) -> web.Response:
    headers = {"Content-Type": response.content_type, **_FEATURE_HEADERS}
    converted = web.Response(status=response.code, body=response.body, headers=headers)
    if response.retry_after_s is not None:
        converted.headers["Retry-After"] = str(response.retry_after_s)
    for warning in response.warning_headers:
        converted.headers.add("Warning", warning)
    return converted


async def send_stream(request: web.BaseRequest, stream: Stream) -> web.StreamResponse:
    """Send chunks until the stream ends or the client disconnects."""
    response = web.StreamResponse(
        headers={"Content-Type": JSON, "Cache-Control": "no-cache, private", **_FEATURE_HEADERS}
    )
    if ends_connection(request):
        response.force_close()
    async with stream.open() as chunks:
        with suppress(ConnectionError):
            await response.prepare(request)
            async for chunk in chunks:
                if request.transport is None:
                    break
                await response.write(chunk)
    return response


def _escape_header_text(text: str) -> str:
    """Escape text for an HTTP quoted-string, replacing non-printable characters with spaces."""
    printable = "".join(character if character.isprintable() else " " for character in text)
    return printable.replace("\\", "\\\\").replace('"', '\\"')
