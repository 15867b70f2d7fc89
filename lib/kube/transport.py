"""The address and credentials of an API server, and the interface that carries a client's requests to it."""

import base64
import io
import ssl
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from typing import Final

from lib.kube.errors import ResponseTooLarge


async def _anonymous() -> str | None:
    return None


async def _no_refresh() -> bool:
    return False


MESSAGE_MARK: Final = "/message "
"""Starts a client's message in its User-Agent. API servers take only the part before a slash for the field manager."""


@dataclass(frozen=True, slots=True)
class ClientConfig:
    """The address and credentials of an API server. `url` may include a path prefix.

    `authorization` returns the Authorization header for each request. `renew` is called after a 401 and returns
    whether the credentials changed. `headers` impersonate a user in every request, and can repeat a name.
    `certificate_context` returns a replacement for `ssl_context` if there is a client certificate, or the CA has changed.
    `proxy` is a URL, which can contain credentials.
    """

    url: str
    ssl_context: ssl.SSLContext | None = None
    tls_server_name: str | None = None
    proxy: str | None = field(default=None, repr=False)
    authorization: Callable[[], Awaitable[str | None]] = field(default=_anonymous)
    certificate_context: Callable[[], ssl.SSLContext | None] = field(default=lambda: None)
    renew: Callable[[], Awaitable[bool]] = field(default=_no_refresh)
    headers: tuple[tuple[str, str], ...] = ()


def config_with_token(url: str, token: str, ssl_context: ssl.SSLContext | None = None) -> ClientConfig:
    """Build a configuration with a static bearer token."""

    async def authorization() -> str:
        return f"Bearer {token}"

    return ClientConfig(url, ssl_context, authorization=authorization)


def basic_authorization(user: str, password: str) -> str:
    """Return a header value for the Basic scheme (RFC 7617)."""
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()


type ConfigLoader = Callable[[], Awaitable[ClientConfig]]


type Query = Mapping[str, str]
type WarningHandler = Callable[[str], None]
"""Called once for each distinct Warning header (RFC 7234 section 5.5)."""

NO_RESPONSE_CODE: Final = "<error>"
REQUEST_COUNTS: Final[Counter[tuple[str, str]]] = Counter()
"""Process-wide request counts by (status code or NO_RESPONSE_CODE, method)."""


class Transport(ABC):
    """A way to reach an API server. It must call `assert_leading` just before it sends a write."""

    def __init__(self, url: str, ssl_context: ssl.SSLContext | None, warn: WarningHandler | None) -> None:
        self.base_url = url.rstrip("/")
        self.ssl_context = ssl_context
        self._report_warning = warn or log_warning
        self._warned: set[str] = set()
        self.accepts_batches = False
        """Whether a response has shown that the server accepts the requests of `lib.kube.batch`."""

    @abstractmethod
    async def close(self) -> None: ...

    @abstractmethod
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
        """Send a request and return the response body. Raises KubeError, or ResponseTooLarge beyond `max_bytes`."""

    @abstractmethod
    def stream(
        self, path: str, query: Query, *, timeout_s: float, idle_timeout_s: float, accept: str | None = None
    ) -> AbstractAsyncContextManager[AsyncIterator[bytes]]:
        """Stream the body of a GET response in chunks.

        Raises KubeError. Iteration raises Unavailable if the connection fails or either timeout expires.
        """

    def warn(self, text: str) -> None:
        """Report a warning, unless the same one was reported before."""
        if text not in self._warned and len(self._warned) < 1000:
            self._warned.add(text)
            self._report_warning(text)


@dataclass(frozen=True, slots=True)
class TransportFactory:
    """A client configuration that replaces HTTP. `create` receives the user agent and the warning handler."""

    create: Callable[[str, WarningHandler | None], Transport]


async def read_body(chunks: AsyncIterator[bytes], max_bytes: int | None, operation: str) -> bytes:
    """Join the chunks of a response. Raises ResponseTooLarge as soon as they exceed `max_bytes`."""
    received = io.BytesIO()
    async for chunk in chunks:
        received.write(chunk)
        if max_bytes is not None and received.tell() > max_bytes:
            raise ResponseTooLarge(f"{operation}: the response exceeds {max_bytes} bytes")
    return received.getvalue()


def log_warning(text: str) -> None:
    import structlog  # Imported lazily to keep CLI startup fast.

    structlog.get_logger(__name__).warning("API server warning", text=text)
