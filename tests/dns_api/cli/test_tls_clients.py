"""Every TLS client accepts a trusted certificate without key identifiers and rejects an untrusted one."""

import asyncio
import base64
import json
import socket
import socketserver
import ssl
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path

import pytest
from aiohttp.client_proto import ResponseHandler

from controllers.api.group import ZONES
from controllers.providers.cloudflare.client import CloudflareClient, _tls_context
from controllers.providers.cloudflare.config import DEFAULT_RATE_LIMIT, ApiEndpoint
from controllers.providers.cloudflare.errors import CloudflareError
from lib.base.ratelimit import RateLimiter
from lib.kube.client import Client
from lib.kube.config import connect
from lib.kube.errors import BadRequest, Unavailable
from lib.kube.transport import ClientConfig
from tests.dns_api.cli.command import Cli
from tools.certificates import CertificateAuthority, KeyPairFiles

pytestmark = pytest.mark.real_process  # The simulator skips TLS.


def write_kubeconfig(address: str, ca: Path) -> Path:
    cluster = {"server": f"https://{address}", "certificate-authority-data": base64.b64encode(ca.read_bytes()).decode()}
    config = {
        "current-context": "test",
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        "clusters": [{"name": "test", "cluster": cluster}],
        "users": [{"name": "test", "user": {"token": "test"}}],
    }
    path = ca.with_name("kubeconfig")
    path.write_text(json.dumps(config))
    return path


async def manager(address: str, ca: Path) -> None:
    async with connect(write_kubeconfig(address, ca)) as client:
        await client.list(ZONES)


async def cli(address: str, ca: Path) -> None:
    await asyncio.to_thread(Cli({"KUBECONFIG": str(write_kubeconfig(address, ca))}).run, "get", "zones")


async def system_trust(address: str, ca: Path) -> None:
    async with Client(ClientConfig(f"https://{address}")) as client:
        await client.list(ZONES)


async def cloudflare(address: str, ca: Path) -> None:
    _tls_context.cache_clear()
    client = CloudflareClient("token", ApiEndpoint(f"https://{address}"), RateLimiter(DEFAULT_RATE_LIMIT))
    try:
        await client.verify_token()
    finally:
        _tls_context.cache_clear()
        await client.close()


@pytest.mark.parametrize("trusted", [True, False])
@pytest.mark.parametrize("client", [manager, cli, system_trust, cloudflare])
async def test_client_sends_a_request_only_to_a_trusted_server(
    client: Callable[[str, Path], Awaitable[None]], trusted: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    authority, pair, ca = CertificateAuthority(), KeyPairFiles(tmp_path), tmp_path / "ca.crt"
    authority.write(pair, 2, "127.0.0.1")
    ca.write_bytes((authority if trusted else CertificateAuthority()).pem)
    monkeypatch.setenv("SSL_CERT_FILE", str(ca))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pair.certificate, pair.key)
    received = bytearray()

    class Reject(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            self.request.settimeout(10)
            with suppress(OSError), context.wrap_socket(self.request, server_side=True) as connection:
                received.extend(connection.recv(65536))
                connection.sendall(b"HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n")

    # An asyncio server would leak the connections whose handshake is unfinished when the test ends.
    with socketserver.TCPServer(("127.0.0.1", 0), Reject) as server:
        serving = asyncio.get_running_loop().run_in_executor(None, server.serve_forever, 0.01)
        try:
            with suppress(BadRequest, Unavailable, CloudflareError):
                await client(f"127.0.0.1:{server.server_address[1]}", ca)
        finally:
            await asyncio.to_thread(server.shutdown)
            await serving
    assert bool(received) == trusted


@pytest.fixture
def context(tmp_path: Path) -> ssl.SSLContext:
    """The context of a server whose CA is in `tmp_path`, as ca.crt."""
    authority, pair = CertificateAuthority(), KeyPairFiles(tmp_path)
    authority.write(pair, 2, "127.0.0.1")
    (tmp_path / "ca.crt").write_bytes(authority.pem)
    made = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    made.load_cert_chain(pair.certificate, pair.key)
    return made


async def test_connection_is_aborted_if_its_client_closed_during_the_handshake(
    tmp_path: Path, context: ssl.SSLContext
) -> None:
    """A graceful shutdown waits for the peer, so the socket would outlive the event loop of a failed command."""
    ca = tmp_path / "ca.crt"

    def shake_hands_and_read(plain: socket.socket) -> bytes:
        plain.settimeout(60)
        with context.wrap_socket(plain, server_side=True, suppress_ragged_eofs=False) as connection:
            return connection.recv(1)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(60)
        async with connect(write_kubeconfig(f"127.0.0.1:{listener.getsockname()[1]}", ca)) as client:
            request = asyncio.create_task(client.list(ZONES))
            accepted, _ = await asyncio.to_thread(listener.accept)
        # After a close_notify alert, `recv` would return no data instead.
        with pytest.raises((ssl.SSLEOFError, ConnectionError)):
            await asyncio.to_thread(shake_hands_and_read, accepted)
        with pytest.raises(Unavailable):
            await request


def test_connection_is_aborted_if_its_request_is_cancelled_as_the_handshake_ends(
    tmp_path: Path, context: ssl.SSLContext, monkeypatch: pytest.MonkeyPatch
) -> None:
    connection_made = ResponseHandler.connection_made
    requests: list[asyncio.Task[object]] = []
    sockets: list[socket.socket] = []

    def cancel_request(protocol: ResponseHandler, transport: asyncio.BaseTransport) -> None:
        connection_made(protocol, transport)
        sockets.append(transport.get_extra_info("socket"))
        requests[0].cancel()

    async def send_request(listener: socket.socket) -> None:
        async with connect(write_kubeconfig(f"127.0.0.1:{listener.getsockname()[1]}", tmp_path / "ca.crt")) as client:
            requests.append(asyncio.create_task(client.list(ZONES)))
            accepted, _ = await asyncio.to_thread(listener.accept)
            # This server never answers a close_notify alert.
            with context.wrap_socket(accepted, server_side=True, do_handshake_on_connect=False) as silent:
                with suppress(OSError):
                    await asyncio.to_thread(silent.do_handshake)
                await asyncio.wait(requests)
                await asyncio.sleep(0)
                assert [each.fileno() for each in sockets] == [-1]

    monkeypatch.setattr(ResponseHandler, "connection_made", cancel_request)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(60)
        asyncio.run(send_request(listener))  # Commands use asyncio's own event loop. uvloop has no such leak.
