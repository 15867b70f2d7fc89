"""The stateless HTTPS server for admission hooks and health checks, with certificate reloading."""

import asyncio
import hashlib
import re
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
from lib.base.fairness import FairScheduler
from lib.base.http_server import HttpLimits, HttpListener
from lib.base.remote_client import client_key
from lib.base.tls import file_stamp, load_key_pair_files, read_pem
from lib.base.untrusted import count_encoded_values
from lib.kube.decoding import decode_document

_log = structlog.get_logger(__name__)

POLL_INTERVAL_S: Final = 10.0


class CertificateError(ValueError):
    """A certificate, key or client CA bundle that cannot be loaded."""


class ServingCertificate:
    """A reloadable TLS key pair. Servers listen with `context`."""

    def __init__(self, certificate: Path, key: Path) -> None:
        """Load the key pair. Raise CertificateError if it is invalid."""
        self._certificate, self._key = certificate, key
        self._client_ca = ""
        self._loaded_versions = self._file_versions()
        self._current = self._load()
        self.context = self._load()
        self.context.sni_callback = self._select_context

    def set_client_ca(self, ca_pem: str) -> None:
        """Request optional client certificates signed by these CAs. Clients without one are anonymous.

        Raises:
            CertificateError: The bundle is invalid. The previous configuration stays in effect.
        """
        before, self._client_ca = self._client_ca, ca_pem
        try:
            self._current = self._load()
        except CertificateError:
            self._client_ca = before
            raise
        # OpenSSL takes the verify mode from the initial context and the trusted CAs from the selected one.
        self.context.verify_mode = ssl.CERT_OPTIONAL

    def reload(self) -> bool:
        """Reload changed files and return whether a new key pair is in use. An invalid pair is logged and skipped."""
        versions = self._file_versions()
        if versions == self._loaded_versions:
            return False
        try:
            self._current = self._load()
        except CertificateError as error:
            _log.warning("webhook.certificate_reload_failed", error=str(error))
            return False
        self._loaded_versions = versions
        _log.info("webhook.certificate_reloaded", file=str(self._certificate))
        return True

    async def watch(self, interval_s: float = POLL_INTERVAL_S) -> None:
        """Reload whenever the files change, until cancelled."""
        while True:
            await asyncio.sleep(interval_s)
            self.reload()

    def fingerprint(self) -> bytes:
        """Return the SHA-256 digest of the first certificate in the file. Raises OSError."""
        _, header, rest = read_pem(self._certificate).decode().partition("-----BEGIN CERTIFICATE-----")
        body, footer, _ = rest.partition("-----END CERTIFICATE-----")
        try:
            return hashlib.sha256(ssl.PEM_cert_to_DER_cert(header + body + footer)).digest()
        except ValueError as error:
            raise OSError(f"{self._certificate} has no PEM certificate") from error

    def names(self) -> list[str]:
        """Return the DNS names and addresses that the certificate is for, or none if they cannot be read."""
        from cryptography import x509  # Slow to import, and the webhook server does not need it.

        try:
            extensions = x509.load_pem_x509_certificate(read_pem(self._certificate)).extensions
            names = extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        except OSError, ValueError, x509.ExtensionNotFound:
            return []
        return [*names.get_values_for_type(x509.DNSName), *map(str, names.get_values_for_type(x509.IPAddress))]

    def _select_context(self, connection: ssl.SSLObject, server_name: str | None, context: ssl.SSLContext) -> None:
        """Use the current key pair. OpenSSL calls this for every ClientHello, even without SNI."""
        connection.context = self._current

    def _load(self) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.minimum_version = ssl.TLSVersion.TLSv1_2
        try:
            load_key_pair_files(context, self._certificate, self._key)
        except OSError as error:
            raise CertificateError(f"{self._certificate}, {self._key}: {error.strerror}") from error
        if self._client_ca:
            context.verify_mode = ssl.CERT_OPTIONAL
            try:
                context.load_verify_locations(cadata=self._client_ca)
            except (ssl.SSLError, ValueError) as error:
                raise CertificateError(f"invalid client CA bundle: {error}") from error
        return context

    def _file_versions(self) -> tuple[tuple[int, int, int] | None, ...]:
        """Fingerprint the files. The inode is included because the kubelet updates Secrets by swapping a symlink."""
        return tuple(file_stamp(path) for path in (self._certificate, self._key))


DEFAULT_PORT: Final = 9443

MAX_BODY_BYTES: Final = 8 * 1024 * 1024
"""Enough for the old and new object at etcd's size limit, plus encoding overhead."""

_MAX_JSON_VALUES: Final = 750_000
"""A decoded JSON value takes about 100 bytes, however short its text is."""
MAX_OBJECT_VALUES: Final = 350_000
"""Less than half of the review limit, because an UPDATE carries both the old and the new object."""
_LARGE_JSON_VALUES: Final = 20_000
"""Only one review with more values than this is held in decoded form at a time."""
_REVIEW_HEADER_BYTES: Final = 4096
_NAMESPACE_FIELD: Final = re.compile(rb'"namespace":"([^"]*)')
_USERNAME_FIELD: Final = re.compile(rb'"username":"(system:serviceaccount:[^:"]*|[^"]*)')
_HTTP_LIMITS: Final = HttpLimits(connections=256, buffered_bytes=64 * 1024 * 1024, shutdown_s=5.0)


@dataclass(frozen=True, slots=True)
class ServerLimits:
    """Size, concurrency and time limits of the webhook server.

    A request counts toward `max_in_flight` only after its body is read, so slow clients cannot block others.
    """

    max_body_bytes: int = MAX_BODY_BYTES
    max_in_flight: int = 32
    read_timeout_s: float = 3.0
    request_timeout_s: float = 8.0


type Mount = Callable[[web.Application], None]


class ListenError(OSError):
    """A failure to bind the listen address."""


@dataclass(frozen=True, slots=True)
class WebhookConfig:
    """The webhook's listen address and certificate. `host=None` binds all addresses and port 0 picks a free port."""

    certificate: ServingCertificate
    host: str | None = None
    port: int = DEFAULT_PORT
    drain_delay_s: float = 0.0


class WebhookServer:
    """The webhook's HTTPS server. Use it as an async context manager."""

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
        """Configure the routes. Each of `mounts` can add more; see WebhookConfig for `host` and `port`."""
        self._certificate = certificate
        self._limits = limits or ServerLimits()
        self._address = (host, port)
        self._drain_delay_s = drain_delay_s
        self._scheduler = FairScheduler()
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
        """The bound port."""
        return self._listener.port

    async def __aenter__(self) -> WebhookServer:
        """Start listening. Raise ListenError if the address cannot be bound."""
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
                    return await self._handle_review(hook, request)
            except TimeoutError:
                _log.warning("webhook.timeout", path=hook.path)
                limits = self._limits
                return _text_response(
                    504,
                    f"request timed out (limits: {limits.read_timeout_s} s to read the body, {limits.request_timeout_s} s in total)",
                )
            except ReviewError as error:
                return _text_response(400, str(error))
            except web.HTTPException:
                raise
            except Exception:  # noqa: BLE001 - one failed request must not stop the server
                _log.exception("webhook.failed", path=hook.path)
                return _text_response(500, "internal error during validation; see the manager's log")

        return serve

    async def _handle_review(self, hook: AdmissionHook, request: web.Request) -> web.Response:
        body = await self._read(request)
        # Anyone can reach this port, so callers are grouped by client first. Behind the API server's address, a
        # tenant's expensive requests slow down only the hook that they use, and other users take turns with them.
        client = client_key(request.remote or "")
        async with self._scheduler.turn(group=(client, hook.path), member=_identify_requester(body)):
            return await self._validate(hook, body)

    async def _validate(self, hook: AdmissionHook, body: bytes) -> web.Response:
        # Each value takes at least a byte, so a review of ordinary size is below every limit without being counted.
        values = count_encoded_values(body) if len(body) > _LARGE_JSON_VALUES else len(body)
        if values > _MAX_JSON_VALUES:
            return _text_response(413, f"The review has more than {_MAX_JSON_VALUES} JSON values. Split the object.")
        async with self._large_review if values > _LARGE_JSON_VALUES else nullcontext(), self._semaphore:
            review = _parse_review(body)
            denial = _check_object_size(parse_request(review)) if values > MAX_OBJECT_VALUES else None
            response = denial or await hook.handler(review)
            return web.Response(body=orjson.dumps(response), content_type="application/json")

    async def _read(self, request: web.Request) -> bytes:
        if request.content_type != "application/json":
            raise web.HTTPUnsupportedMediaType(
                text=f"Content-Type: must be application/json, got {request.content_type}"
            )
        async with asyncio.timeout(self._limits.read_timeout_s):
            return await request.read()


def _identify_requester(body: bytes) -> tuple[bytes, bytes]:
    """Return a review's namespace and user without decoding it. The API server sends both before the object.

    The ServiceAccounts of a namespace count as one user, because a tenant can create any number of them.
    """
    namespace = _NAMESPACE_FIELD.search(body, 0, _REVIEW_HEADER_BYTES)
    user = _USERNAME_FIELD.search(body, 0, _REVIEW_HEADER_BYTES)
    return namespace[1] if namespace else b"", user[1] if user else b""


def _count_decoded_values(root: object) -> int:
    """Count the values nested in decoded JSON. An empty object or array adds one, to match `count_encoded_values`."""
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
        review = decode_document(body).value
    except ValueError as error:
        raise ReviewError(f"body: must be an AdmissionReview, got invalid JSON ({error})") from error
    if not isinstance(review, dict):
        raise ReviewError(f"body: must be an AdmissionReview, got {type(review).__name__}")
    return review


def _text_response(status: int, message: str) -> web.Response:
    return web.Response(status=status, text=message)
