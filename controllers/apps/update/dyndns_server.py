"""The gateway's HTTP listener, for dyndns2 and the PowerDNS API."""

import asyncio
import ssl
from base64 import b64encode
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from functools import partial
from http import HTTPStatus
from ipaddress import ip_address
from typing import Final, Protocol
from urllib.parse import urlencode

import aiohttp
from aiohttp import web
from yarl import URL

from controllers.api.update_key import DYNDNS_PATH
from controllers.apps.update.dyndns import AddressRequest, BadRequestError, Code, HostResult, parse_request
from controllers.apps.update.listener import DRAIN_TIMEOUT_S
from controllers.apps.update.powerdns import API_PATH, KEY_HEADER, ApiRequest, ApiResponse
from lib.base.address import join_host_port
from lib.base.http_server import HttpLimits, HttpListener, web_page_error

_LIMITS: Final = HttpLimits(connections=256, buffered_bytes=16 * 1024 * 1024, shutdown_s=DRAIN_TIMEOUT_S)
_RELAY_TIMEOUT_S: Final = 40.0


class HttpGateway(Protocol):
    """The part of `UpdateGateway` that answers HTTP requests."""

    async def call_api(self, request: ApiRequest) -> ApiResponse: ...

    async def update_addresses(self, request: AddressRequest) -> list[HostResult]: ...

    def log_rejection(self, client: str, error: str, protocol: str = ..., **fields: str) -> None: ...


class Certificate(Protocol):
    """A TLS context, and a loop that reloads its key pair."""

    context: ssl.SSLContext

    async def watch(self) -> None: ...

    def fingerprint(self) -> bytes: ...


@dataclass(frozen=True, slots=True)
class DyndnsConfig:
    """The listener's settings.

    Attributes:
        host: None binds all addresses.
        certificate: None serves plain HTTP, which is safe only on a loopback address.
        server_name: A name or address of the certificate, for clients to connect to.
    """

    host: str | None
    port: int
    certificate: Certificate | None
    server_name: str = ""

    def url(self, host: str = "", port: int = 0) -> str:
        """Return the listener's URL without a path, or that of another replica."""
        host = host or self.server_name or self.host or "localhost"
        scheme = "https" if self.certificate else "http"
        return f"{scheme}://{join_host_port(host, port or self.port)}"


class DyndnsListenError(OSError):
    """A failure to bind the dyndns2 address."""


@asynccontextmanager
async def serve_dyndns(gateway: HttpGateway, config: DyndnsConfig) -> AsyncIterator[str]:
    """Serve both protocols, and yield the URL without a path. Raises DyndnsListenError."""
    certificate = config.certificate
    listener = HttpListener(partial(_handle, gateway), _LIMITS, certificate.context if certificate else None)
    reloading = [asyncio.create_task(certificate.watch())] if certificate else []
    try:
        try:
            await listener.listen(config.host, config.port)
        except OSError as error:
            raise DyndnsListenError(f"cannot listen on port {config.port}: {error.strerror}; check --dyndns") from error
        yield config.url(port=listener.port)
    finally:
        for task in reloading:
            task.cancel()
        await asyncio.gather(*reloading, return_exceptions=True)
        await listener.stop()


@dataclass(frozen=True, slots=True)
class Relay:
    """A client of the replica at `host`, which must have this one's port and certificate. Its methods raise OSError."""

    host: str
    config: DyndnsConfig
    connect_timeout_s: float

    async def update_addresses(self, request: AddressRequest) -> list[HostResult]:
        query = urlencode({"hostname": ",".join(request.hostnames), "myip": ",".join(map(str, request.addresses))})
        credentials = b64encode(request.username.encode() + b":" + request.password).decode()
        _, body = await self._send("GET", f"{DYNDNS_PATH}?{query}", {"Authorization": f"Basic {credentials}"})
        try:
            return [_parse_result(line) for line in body.decode().split("\n")]
        except ValueError as error:
            raise ConnectionError(f"cannot relay to {self.host}: {error}") from error

    async def call_api(self, request: ApiRequest) -> ApiResponse:
        target, headers = f"{request.path}?{request.query}", {KEY_HEADER: request.api_key}
        return ApiResponse(*await self._send(request.method, target, headers, request.body))

    async def _send(self, method: str, target: str, headers: dict[str, str], body: bytes = b"") -> tuple[int, bytes]:
        assert self.config.certificate is not None, "replicas always use TLS"
        timeout = aiohttp.ClientTimeout(total=_RELAY_TIMEOUT_S, sock_connect=self.connect_timeout_s)
        pinned = aiohttp.Fingerprint(self.config.certificate.fingerprint())
        try:
            url = URL(self.config.url(self.host) + target, encoded=True)
            async with (
                aiohttp.ClientSession(timeout=timeout, headers=headers) as session,
                session.request(method, url, data=body or None, ssl=pinned, allow_redirects=False) as response,
            ):
                return response.status, await response.read()
        except (aiohttp.ClientError, ValueError) as error:
            raise ConnectionError(f"cannot relay to {self.host}: {error}") from error


def _parse_result(line: str) -> HostResult:
    code, _, addresses = line.partition(" ")
    return HostResult(Code(code), tuple(ip_address(each) for each in addresses.split(",") if each))


async def _handle(gateway: HttpGateway, request: web.BaseRequest) -> web.Response:
    path = request.rel_url.raw_path
    if path != API_PATH and not path.startswith(f"{API_PATH}/"):
        return await _handle_dyndns(gateway, request)
    response = await _call_api(gateway, request)
    headers = {"Cache-Control": "no-store"} | ({"Content-Type": "application/json"} if response.body else {})
    return web.Response(status=response.status, body=response.body, headers=headers)


async def _call_api(gateway: HttpGateway, request: web.BaseRequest) -> ApiResponse:
    """A browser never adds the key's header by itself, so requests from web pages need no check."""
    url, api_key = request.rel_url, request.headers.get(KEY_HEADER, "")
    if not all(text.isascii() and text.isprintable() for text in (url.raw_path_qs, api_key)):
        return ApiResponse.error(HTTPStatus.BAD_REQUEST, f"The URL and the {KEY_HEADER} header must be ASCII.")
    try:
        # The key is checked afterwards, so that a slow upload cannot outlast its revocation.
        body = await request.read()
    except web.HTTPRequestEntityTooLarge as error:
        return ApiResponse.error(error.status, "The body is larger than 1 MiB. Send it in smaller parts.")
    call = ApiRequest(request.method, url.raw_path, url.raw_query_string, api_key, body, request.remote or "")
    return await gateway.call_api(call)


async def _handle_dyndns(gateway: HttpGateway, request: web.BaseRequest) -> web.Response:
    client = request.remote or ""
    try:
        _check_http(request)
        update = parse_request(request.headers.get("Authorization", ""), list(request.query.items()), client)
    except web.HTTPError as error:
        gateway.log_rejection(client, (error.text or "").strip())
        raise
    except BadRequestError as error:
        gateway.log_rejection(client, str(error), response=error.code)
        return _respond([HostResult(error.code)])
    return _respond(await gateway.update_addresses(update))


def _check_http(request: web.BaseRequest) -> None:
    if request.path != DYNDNS_PATH:
        raise web.HTTPNotFound(
            text=f"Send dyndns2 updates to {DYNDNS_PATH}, and PowerDNS API requests to {API_PATH}/v1.\n"
        )
    if request.method != "GET":
        raise web.HTTPMethodNotAllowed(request.method, ["GET"], text="Send dyndns2 updates with the method GET.\n")
    # A browser remembers the password, and would then send it on behalf of any page.
    if problem := web_page_error(request):
        raise web.HTTPForbidden(text=f"{problem}\n")


def _respond(results: list[HostResult]) -> web.Response:
    """Clients read the result from the body. Only a missing or wrong password has its own HTTP status."""
    response = web.Response(text="\n".join(map(str, results)), headers={"Cache-Control": "no-store"})
    if results[0].code is Code.BADAUTH:
        response.set_status(401)
        response.headers["WWW-Authenticate"] = 'Basic realm="dns-api"'
    return response
