"""The serving certificate of the webhook: loaded from files, and loaded again when they change.

A new pair is tried before it is used, so that files caught between two writes change nothing. Connections that are open keep
the certificate they began with.

The webhook server: admission hooks over HTTPS, as an API server calls them, and health for whoever watches the process.

Owns sockets, bounds and timeouts. Decides nothing and keeps nothing, so any number of replicas may serve at once.
"""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Awaitable, Callable, Sequence
from contextlib import nullcontext
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import orjson
import structlog
from aiohttp import web

from controllers.core.webhook.handler import AdmissionHook, AdmissionRequest, ReviewError, forbid, parse_request
from controllers.runtime.tracing import span
from kube.http_server import HttpLimits, HttpListener

_log = structlog.get_logger(__name__)

POLL_INTERVAL_S: Final = 10.0


class CertificateError(ValueError):
    """A certificate and key that cannot be used; the text names the files and why."""


class ServingCertificate:
    """A certificate and its key; `context` is what a server listens with."""

    def __init__(self, certificate: Path, key: Path) -> None:
        """Load the pair. Raises CertificateError."""
        self._certificate, self._key = certificate, key
        self._client_ca = ""
        self._loaded_versions = self._file_versions()
        self._current = self._load()
        self.context = self._load()
        self.context.sni_callback = self._select_context

    def set_client_ca(self, ca_pem: str) -> None:
        """From now on ask clients for a certificate of these authorities; who has none may come in too, and is nobody then.

        Raises CertificateError when there is no authority in the text; everything stays as it was then.
        """
        before, self._client_ca = self._client_ca, ca_pem
        try:
            self._current = self._load()
        except CertificateError:
            self._client_ca = before
            raise
        # What a handshake asks for comes from the context that it began with, whom it trusts from the current one.
        self.context.verify_mode = ssl.CERT_OPTIONAL

    def reload(self) -> bool:
        """Load the pair again when its files have changed; say whether a new one is in use."""
        versions = self._file_versions()
        if versions == self._loaded_versions:
            return False
        try:
            self._current = self._load()
        except CertificateError as error:
            _log.warning("webhook.certificate_refused", error=str(error))
            return False
        self._loaded_versions = versions
        _log.info("webhook.certificate_reloaded", file=str(self._certificate))
        return True

    async def watch(self, interval_s: float = POLL_INTERVAL_S) -> None:
        """Reload whenever the files change, until cancelled."""
        while True:
            await asyncio.sleep(interval_s)
            self.reload()

    def _select_context(self, connection: ssl.SSLObject, server_name: str | None, context: ssl.SSLContext) -> None:
        """Give each new connection the pair that is current: OpenSSL asks at every ClientHello, named or not."""
        connection.context = self._current

    def _load(self) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.minimum_version = ssl.TLSVersion.TLSv1_2
        try:
            context.load_cert_chain(self._certificate, self._key)
        except (OSError, ssl.SSLError) as error:
            raise CertificateError(f"{self._certificate}, {self._key}: {error}") from error
        if self._client_ca:
            context.verify_mode = ssl.CERT_OPTIONAL
            try:
                context.load_verify_locations(cadata=self._client_ca)
            except (ssl.SSLError, ValueError) as error:
                raise CertificateError(f"authorities of clients: {error}") from error
        return context

    def _file_versions(self) -> tuple[tuple[int, int, int] | None, ...]:
        """What tells one writing of the files from the next; mounted Secrets are swapped by a link, hence the inode."""
        return tuple(_file_version(path) for path in (self._certificate, self._key))


def _file_version(path: Path) -> tuple[int, int, int] | None:
    try:
        stat = path.stat()
    except OSError:
        return None
    return (stat.st_ino, stat.st_mtime_ns, stat.st_size)


DEFAULT_PORT: Final = 9443

MAX_BODY_BYTES: Final = 8 * 1024 * 1024
"""Two objects of the largest size that etcd takes, with what JSON and the request around them add."""

_MAX_JSON_VALUES: Final = 750_000
"""A decoded JSON value takes about 100 bytes, however short its text is."""
MAX_OBJECT_VALUES: Final = 350_000
"""Less than half of the review limit, because an UPDATE carries both the old and the new object."""
_SCAN_CHUNK_BYTES: Final = 64 * 1024
_LARGE_JSON_VALUES: Final = 20_000
"""Only one review with more values than this is held in decoded form at a time."""
_HTTP_LIMITS: Final = HttpLimits(connections=256, buffered_bytes=64 * 1024 * 1024, shutdown_s=5.0)


@dataclass(frozen=True, slots=True)
class ServerLimits:
    """Bounds of the server; times are those after which a connection or a request is given up.

    A request is read before it takes one of the `in_flight` places, so that slow senders keep nobody from being answered.
    """

    max_body_bytes: int = MAX_BODY_BYTES
    max_in_flight: int = 32
    read_timeout_s: float = 3.0
    request_timeout_s: float = 8.0


Mount = Callable[[web.Application], None]


class ListenError(OSError):
    """The address cannot be taken; the text names it and says why."""


@dataclass(frozen=True, slots=True)
class WebhookConfig:
    """Where hooks are served and with which certificate; a `host` of None means all addresses, port 0 any free one."""

    certificate: ServingCertificate
    host: str | None = None
    port: int = DEFAULT_PORT
    drain_delay_s: float = 0.0


class WebhookServer:
    """Serves hooks at their paths; an async context manager that listens while it is entered."""

    def __init__(
        self,
        hooks: Sequence[AdmissionHook],
        certificate: ServingCertificate,
        *,
        host: str | None = None,
        port: int = DEFAULT_PORT,
        limits: ServerLimits | None = None,
        mounts: Sequence[Mount] = (),
        drain_delay_s: float = 0.0,
    ) -> None:
        """Take what to serve; `port` 0 takes any free one, a `host` of None all addresses. `mounts` add paths of their own."""
        self._certificate = certificate
        self._limits = limits or ServerLimits()
        self._address = (host, port)
        self._drain_delay_s = drain_delay_s
        self._large_review = asyncio.Lock()
        self._semaphore = asyncio.Semaphore(self._limits.max_in_flight)
        application = web.Application(client_max_size=self._limits.max_body_bytes)
        for hook in hooks:
            application.router.add_post(hook.path, self._route(hook))
        application.router.add_get("/healthz", _handle_healthz)
        application.router.add_get("/readyz", self._handle_readyz)
        for mount in mounts:
            mount(application)
        self._listener = HttpListener(application, _HTTP_LIMITS, certificate.context, handler_cancellation=True)
        self._certificate_watcher: asyncio.Task[None] | None = None

    @property
    def port(self) -> int:
        """The port that is listened on."""
        return self._listener.port

    async def __aenter__(self) -> WebhookServer:
        """Listen. Raises ListenError."""
        host, port = self._address
        try:
            await self._listener.listen(host, port)
        except OSError as error:
            await self._listener.stop()
            raise ListenError(f"cannot listen on {host or 'all addresses'}, port {port}: {error.strerror}") from error
        self._certificate_watcher = asyncio.create_task(self._certificate.watch())
        _log.info("webhook.listening", port=self.port)
        return self

    async def __aexit__(self, *exception: object) -> None:
        """Fail readiness, keep serving for the drain delay, then finish in-flight requests and close.

        API servers keep calling a terminating pod until its removal from the Service has reached them.
        """
        self._listener.draining = True
        _log.info("webhook.draining", delay_s=self._drain_delay_s)
        try:
            await asyncio.sleep(self._drain_delay_s)
        finally:
            if self._certificate_watcher is not None:
                self._certificate_watcher.cancel()
                await asyncio.gather(self._certificate_watcher, return_exceptions=True)
            await self._listener.stop()

    async def _handle_readyz(self, request: web.Request) -> web.Response:
        return _text_response(503, "shutting down") if self._listener.draining else _text_response(200, "ok")

    def _route(self, hook: AdmissionHook) -> Callable[[web.Request], Awaitable[web.Response]]:
        async def serve(request: web.Request) -> web.Response:
            try:
                async with asyncio.timeout(self._limits.request_timeout_s):
                    with span("admission", path=hook.path):
                        return await self._handle_review(hook, request)
            except TimeoutError:
                _log.warning("webhook.timeout", path=hook.path)
                limits = self._limits
                return _text_response(
                    504,
                    f"the request was not read within {limits.read_timeout_s} s and answered within {limits.request_timeout_s} s",
                )
            except ReviewError as error:
                return _text_response(400, str(error))
            except web.HTTPException:
                raise
            except Exception:  # noqa: BLE001 - the socket edge: one request must not end the server
                _log.exception("webhook.failed", path=hook.path)
                return _text_response(500, "the request could not be judged; the manager's log says why")

        return serve

    async def _handle_review(self, hook: AdmissionHook, request: web.Request) -> web.Response:
        body = await self._read(request)
        values = _count_encoded_values(body)
        if values > _MAX_JSON_VALUES:
            return _text_response(413, f"The review has more than {_MAX_JSON_VALUES} JSON values. Split the object.")
        async with self._large_review if values > _LARGE_JSON_VALUES else nullcontext(), self._semaphore:
            review = _parse_review(body)
            denial = _check_object_size(parse_request(review)) if values > MAX_OBJECT_VALUES else None
            return _json_response(denial or await hook.handler(review))

    async def _read(self, request: web.Request) -> bytes:
        if request.content_type != "application/json":
            raise web.HTTPUnsupportedMediaType(
                text=f"Content-Type: found {request.content_type}, allowed: application/json"
            )
        async with asyncio.timeout(self._limits.read_timeout_s):
            return await request.read()


def _count_encoded_values(body: bytes) -> int:
    """Estimate the number of JSON values without decoding them, by counting `{`, `[` and `,` outside strings."""
    unescaped = body.replace(b"\\\\", b"").replace(b'\\"', b"")
    values = quotes = 0
    # Splitting the whole body at once could use as much memory as decoding it.
    for start in range(0, len(unescaped), _SCAN_CHUNK_BYTES):
        parts = unescaped[start : start + _SCAN_CHUNK_BYTES].split(b'"')
        outside = b"".join(parts[quotes % 2 :: 2])
        values += len(outside) - len(outside.translate(None, b"{[,"))
        quotes += len(parts) - 1
    return values


def _count_decoded_values(root: object) -> int:
    """Return the count that `_count_encoded_values` gives for the JSON encoding of `root`."""
    values, stack = 0, [root]
    while stack:
        item = stack.pop()
        if isinstance(item, (dict, list)):
            values += max(len(item), 1)
            stack.extend(item.values() if isinstance(item, dict) else item)
    return values


def _check_object_size(request: AdmissionRequest) -> dict[str, Any] | None:
    """Return a denial if the write would leave an object too large to update.

    A write that does not grow the object is never denied, so its finalizers can still be removed.
    """
    values = _count_decoded_values(request.new)
    if values <= MAX_OBJECT_VALUES or values <= _count_decoded_values(request.old):
        return None
    problem = f"{request.kind} {request.name} must have at most {MAX_OBJECT_VALUES} JSON values, got {values}"
    return forbid(request, f"{problem}. Split it into smaller objects.")


async def _handle_healthz(request: web.Request) -> web.Response:
    return _text_response(200, "ok")


def _parse_review(body: bytes) -> dict[str, Any]:
    try:
        review = orjson.loads(body)
    except orjson.JSONDecodeError as error:
        raise ReviewError(f"body: found no JSON ({error}), allowed: an AdmissionReview") from error
    if not isinstance(review, dict):
        raise ReviewError(f"body: found {type(review).__name__}, allowed: an AdmissionReview")
    return review


def _json_response(review: dict[str, Any]) -> web.Response:
    return web.Response(body=orjson.dumps(review), content_type="application/json")


def _text_response(status: int, message: str) -> web.Response:
    return web.Response(status=status, text=message)
