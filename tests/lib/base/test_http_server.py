"""The shared HTTP listener bounds memory and connections without locking prompt clients out."""

import asyncio
import gc
import gzip
import socket
import tracemalloc
from collections.abc import AsyncIterator
from contextlib import suppress
from pathlib import Path

import pytest
from aiohttp import web

from controllers.core.webhook.server import ServingCertificate
from lib.base.http_server import HttpLimits, HttpListener
from lib.base.remote_client import TCP_NOTSENT_LOWAT
from tools.certificates import CertificateAuthority, KeyPairFiles
from tools.polling import wait_until

pytestmark = pytest.mark.real_process  # Tests the behavior of real sockets.

LIMITS = HttpLimits(connections=16, buffered_bytes=1_000_000, shutdown_s=30)
HEAD = b"POST / HTTP/1.1\r\nHost: x\r\n"
WATCH = b"GET /watch HTTP/1.1\r\nHost: x\r\n\r\n"
type Stream = tuple[asyncio.StreamReader, asyncio.StreamWriter]


def post(size: int) -> bytes:
    return HEAD + b"Content-Length: %d\r\n\r\n" % size + b"x" * size


async def status(stream: Stream, data: bytes = b"") -> int:
    stream[1].write(data)
    return int((await stream[0].readuntil(b"\r\n\r\n")).split()[1])


class Harness:
    """A TLS listener and its clients."""

    def __init__(self, directory: Path) -> None:
        authority, pair = CertificateAuthority(), KeyPairFiles(directory)
        authority.write(pair, serial=1)
        self._tls = authority.client_context()
        context = ServingCertificate(pair.certificate, pair.key).context
        self.listener = HttpListener(self._handle, LIMITS, context, handler_cancellation=True)
        self.writers: list[asyncio.StreamWriter] = []
        self.started = 0
        self.end_watches = asyncio.Event()

    async def _handle(self, request: web.BaseRequest) -> web.Response:
        self.started += 1
        await request.read()
        if request.path == "/watch":
            await self.end_watches.wait()
        return web.Response()

    async def send(self, data: bytes, source: str = "127.0.0.1", *, tls: bool = True) -> Stream:
        reader, writer = await asyncio.open_connection("127.0.0.1", self.listener.port, local_addr=(source, 0))
        self.writers.append(writer)
        if tls:
            await writer.start_tls(self._tls, server_hostname="localhost")
        writer.write(data)
        with suppress(ConnectionError):
            await writer.drain()
        return reader, writer


@pytest.fixture
async def harness(tmp_path: Path) -> AsyncIterator[Harness]:
    instance = Harness(tmp_path)
    await instance.listener.listen("127.0.0.1", 0)
    yield instance
    instance.end_watches.set()
    for writer in instance.writers:
        writer.transport.abort()
    # Otherwise, `stop` would wait for the stalled uploads until its timeout.
    await wait_until(lambda: not instance.listener._connections, "the connections to close")
    await instance.listener.stop()


STALLED = {
    "body": post(240_000)[:-1],
    "headers": HEAD + (b"X: " + b"x" * 8000 + b"\r\n") * 30,
    "chunks": HEAD + b"Transfer-Encoding: chunked\r\n\r\n" + (b"1000\r\n" + b"x" * 4096 + b"\r\n") * 58,
    "pipelined": WATCH + post(240_000),
}


@pytest.mark.parametrize("attack", STALLED)
@pytest.mark.parametrize("source", ["127.0.0.1", "127.0.1.{}"], ids=["same-address", "many-addresses"])
async def test_stalled_requests_are_evicted_for_a_new_request(harness: Harness, attack: str, source: str) -> None:
    for number in range(1, 11):
        await harness.send(STALLED[attack], source.format(number))
    await wait_until(lambda: harness.listener.evictions >= 6)

    assert await status(await harness.send(post(240_000))) == 200
    assert harness.listener.buffered_bytes <= LIMITS.buffered_bytes


@pytest.mark.parametrize("missing_bytes", [0, 1], ids=["answered", "evicted"])
async def test_bodies_are_freed_without_garbage_collection(harness: Harness, missing_bytes: int) -> None:
    request = post(900_000)
    gc.disable()
    tracemalloc.start()
    try:
        for _ in range(12):
            stream = await harness.send(request[: len(request) - missing_bytes])
            if not missing_bytes:
                assert await status(stream) == 200
        await wait_until(lambda: harness.listener.evictions >= 11 * missing_bytes)
        retained = tracemalloc.take_snapshot().filter_traces([tracemalloc.Filter(True, "*/aiohttp/*")])
    finally:
        tracemalloc.stop()
        gc.enable()

    assert sum(trace.size for trace in retained.traces) < 3 * LIMITS.buffered_bytes


@pytest.mark.parametrize(
    "ending", [b"\0\r\n", b"Content-Encoding: gzip\r\nContent-Length: 9\r\n\r\n"], ids=["malformed", "unread-body"]
)
async def test_rejected_requests_are_freed_without_garbage_collection(harness: Harness, ending: bytes) -> None:
    gc.disable()
    gc.freeze()
    try:
        stream = await harness.send(HEAD + ending)
        assert await status(stream) >= 400
        stream[1].transport.abort()
        await wait_until(lambda: not any(isinstance(each, web.RequestHandler) for each in gc.get_objects()))
    finally:
        gc.unfreeze()
        gc.enable()


async def test_stalled_handshakes_displace_neither_watches_nor_new_clients(harness: Harness) -> None:
    watch = await harness.send(WATCH)
    await wait_until(lambda: harness.started)
    stalled = [await harness.send(b"\x16\x03\x01", tls=False) for _ in range(2 * LIMITS.connections)]

    assert await status(await harness.send(post(1))) == 200
    assert harness.listener.evictions == LIMITS.connections + 2
    with suppress(ConnectionError):
        assert await stalled[0][0].read() == b""
    harness.end_watches.set()
    assert await status(watch) == 200


async def test_kernel_queues_little_for_a_client_that_does_not_read(harness: Harness) -> None:
    await harness.send(b"")
    (connection,) = harness.listener._connections
    assert connection._socket.getsockopt(socket.IPPROTO_TCP, TCP_NOTSENT_LOWAT) == 16 * 1024


async def test_ipv6_network_is_evicted_as_one_client(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    accept = socket.socket.accept
    hosts = iter(["2001:db8:0:1::1", *(f"2001:db8::{number}" for number in range(LIMITS.connections))])
    monkeypatch.setattr(socket.socket, "accept", lambda bound: (accept(bound)[0], (next(hosts), 1024)))
    monkeypatch.setattr("lib.base.http_server._STALLED_S", 1e-9)  # All connections have the same age.
    oldest, *_ = [await harness.send(b"") for _ in range(LIMITS.connections + 1)]
    assert harness.listener.evictions == 1
    assert await status(oldest, post(1)) == 200


async def test_answered_requests_return_their_budget(harness: Harness) -> None:
    stream = await harness.send(b"")
    for _ in range(20):
        assert await status(stream, post(100_000)) == 200

    assert (harness.listener.buffered_bytes, harness.listener.evictions) == (0, 0)


async def test_tiny_chunks_close_the_connection(harness: Harness) -> None:
    def chunked(count: int) -> bytes:
        return HEAD + b"Transfer-Encoding: chunked\r\n\r\n" + b"1\r\nx\r\n" * count + b"0\r\n\r\n"

    stream = await harness.send(b"")
    for _ in range(3):
        assert await status(stream, chunked(LIMITS.lines // 3)) == 200
    with pytest.raises((ConnectionError, asyncio.IncompleteReadError)):
        await status(stream, chunked(LIMITS.lines))


async def test_compressed_bodies_are_rejected(harness: Harness) -> None:
    body = gzip.compress(bytes(500_000))
    request = HEAD + b"Content-Encoding: gzip\r\nContent-Length: %d\r\n\r\n" % len(body) + body

    assert await status(await harness.send(request)) == 415


async def test_stop_finishes_a_request_that_is_still_uploading(harness: Harness) -> None:
    stream = await harness.send(post(10)[:-1])
    await wait_until(lambda: harness.started)
    stopping = asyncio.create_task(harness.listener.stop())
    await wait_until(lambda: harness.listener.draining)

    assert await status(stream, b"x") == 200
    await stopping
