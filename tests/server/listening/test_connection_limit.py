"""Tests for TCP connection limits, fairness and out-of-order responses (RFC 7766, RFC 9210)."""

import asyncio
import contextlib
import resource
import socket
import struct
import threading
import time
from collections.abc import AsyncGenerator, AsyncIterator, Iterator
from dataclasses import dataclass
from functools import partial

import dns.message
import dns.rcode
import pytest

from lib.base import system
from lib.base.remote_client import TCP_NOTSENT_LOWAT
from lib.zonemodel import rdtype
from server.answer.query import Query
from server.answer.responder import DECLINED, Declined
from server.config import Address, Limits
from server.listeners import Listeners
from server.listening.connection_limit import ConnectionLimiter
from server.observe.counters import Counters
from server.plane.python import PythonPlane
from server.protocol.wire import DeferredReply, Reply, StreamedReply, Transport
from server.sources.files import read_zone
from tests.server.async_server import ANY_PORT, WAIT_TIMEOUT_S, run_server
from tests.server.client import DnsClient, framed, read_framed
from tests.server.threaded_server import ALL_ZONES, ThreadedServer, config, run_in_thread
from tests.support.requirements import skip_missing
from tools.polling import wait_until

pytestmark = pytest.mark.real_process  # Tests the behavior of real sockets.

BATCH_SIZE = 500


def query(name: str = "short.ent.test.", kind: str = "A", *, id_: int = 1) -> bytes:
    octets = dns.message.make_query(name, kind, id=id_, flags=0).to_wire()
    assert octets is not None
    return octets


def ids(client: socket.socket, count: int) -> list[int]:
    return [int.from_bytes(read_framed(client)[:2], "big") for _ in range(count)]


def closed(client: socket.socket) -> bool:
    client.settimeout(WAIT_TIMEOUT_S)
    try:
        return client.recv(1) == b""
    except ConnectionResetError:
        return True


@contextlib.contextmanager
def idle(target: DnsClient, count: int) -> Iterator[list[socket.socket]]:
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(target.connect()) for _ in range(count)]


@pytest.fixture
def many_descriptors() -> Iterator[None]:
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard < 12_000:
        skip_missing("12,000 file descriptors", "Raise the hard limit that `ulimit -Hn` shows.")
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    yield
    resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


def until_open(server: ThreadedServer, count: int) -> None:
    server.wait_until(lambda: server.server.counters.tcp_open == count, f"{count} open connections")


@contextlib.contextmanager
def open_connections(server: ThreadedServer, count: int) -> Iterator[list[socket.socket]]:
    """Open connections in batches that fit in the listen backlog."""
    clients: list[socket.socket] = []
    try:
        for first in range(0, count, BATCH_SIZE):
            clients += (socket.socket() for _ in range(BATCH_SIZE))
            for client in clients[first:]:
                client.setblocking(False)
                client.connect_ex((server.target.host, server.target.port))
            until_open(server, first + BATCH_SIZE)
        for client in clients:
            client.settimeout(WAIT_TIMEOUT_S)
        yield clients
    finally:
        for client in clients:
            client.close()


@pytest.mark.slow
@pytest.mark.pure_python
def test_server_answers_with_thousands_of_idle_connections(many_descriptors: None) -> None:
    with run_in_thread(config(limits=Limits(tcp_idle_s=300))) as server, open_connections(server, 5000) as clients:
        for number in (0, 2500, 4999):
            clients[number].sendall(b"\x00")
        started_s = time.monotonic()
        for _ in range(50):
            assert server.target.query("short.ent.test.", "A").answer
            assert server.target.query("short.ent.test.", "A", tcp=True).answer
        assert time.monotonic() - started_s < 10
        clients[17].sendall(framed(query()))
        assert dns.message.from_wire(read_framed(clients[17])).answer


def test_pipelining_client_does_not_starve_new_connections() -> None:
    with run_in_thread(config()) as server, server.target.connect() as greedy:
        greedy.settimeout(WAIT_TIMEOUT_S)
        server.loop.call_soon_threadsafe(time.sleep, 0.3)  # Block the server so that the queries queue up.
        greedy.setblocking(False)
        sent = 0
        burst = framed(query()) * 2000
        with contextlib.suppress(BlockingIOError):
            while sent < 100_000:
                greedy.send(burst)
                sent += 2000
        answered = server.read(lambda: server.server.counters.tcp[0])
        assert server.target.query("short.ent.test.", "A", tcp=True).answer
        assert answered < sent


def test_connections_are_served_concurrently() -> None:
    with run_in_thread(config()) as server, server.target.connect() as greedy, server.target.connect() as other:
        other.sendall(framed(query()))
        ids(other, 1)
        for _ in range(2):
            server.loop.call_soon_threadsafe(time.sleep, 0.2)
            greedy.sendall(b"".join(framed(query(id_=number)) for number in range(1000)))
            other.sendall(framed(query(id_=5)))
            assert ids(other, 1) == [5]
            assert ids(greedy, 1000) == list(range(1000))


def test_slow_sender_does_not_block_other_clients(target: DnsClient) -> None:
    octets = b"".join(framed(query(id_=number)) for number in range(5))
    with target.connect() as client:
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for position, octet in enumerate(octets):
            client.sendall(bytes((octet,)))
            if position % 40 == 0:
                assert target.query("short.ent.test.", "A").answer
        assert ids(client, 5) == list(range(5))


@pytest.mark.usefixtures("virtual_time")
async def test_partial_message_does_not_reset_idle_timeout() -> None:
    async with run_server(config(limits=Limits(tcp_idle_s=0.5))) as server:
        reader, writer = await asyncio.open_connection("127.0.0.1", server.ports[0])
        started_s = system.monotonic()
        for octet in framed(query() + bytes(1000)):
            writer.write(bytes((octet,)))
            await asyncio.sleep(0.05)
            if reader.at_eof():
                break
        else:
            pytest.fail("The server kept the connection open for the whole message.")
        assert system.monotonic() - started_s > 0.3
        await wait_until(lambda: server.counters.tcp_open == 0, "the connection to close")
        writer.close()


@pytest.mark.usefixtures("virtual_time")
async def test_queries_reset_idle_timeout() -> None:
    async with run_server(config(limits=Limits(tcp_idle_s=0.4))) as server:
        reader, writer = await asyncio.open_connection("127.0.0.1", server.ports[0])
        for _ in range(10):
            writer.write(framed(query()))
            assert await read_id(reader) == 1
            await asyncio.sleep(0.1)
        async with asyncio.timeout(WAIT_TIMEOUT_S):
            assert await reader.read() == b""
        writer.close()


@pytest.mark.slow
@pytest.mark.pure_python
def test_half_closed_connection_receives_all_responses() -> None:
    """The queries span several batches, and the responses overflow the write buffer."""
    count = 3000
    with run_in_thread(config()) as server, server.target.connect() as client:
        client.sendall(b"".join(framed(query("huge.large.test.", "TXT", id_=number)) for number in range(count)))
        client.shutdown(socket.SHUT_WR)
        assert ids(client, count) == list(range(count))
        assert closed(client)
        server.wait_until(lambda: server.server.counters.tcp_open == 0, "the connection to close")


def test_first_response_is_complete_when_it_exceeds_socket_buffers() -> None:
    with run_in_thread(config()) as server, socket.socket() as client:
        server.server.listeners._sockets[0].tcp.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1)
        client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1)
        client.settimeout(WAIT_TIMEOUT_S)
        client.connect((server.target.host, server.target.port))
        for _ in range(2):
            client.sendall(framed(query("huge.large.test.", "TXT")))
            assert dns.message.from_wire(read_framed(client)).answer
        assert server.read(lambda: (server.server.counters.tcp_opened, server.server.counters.tcp[0])) == (1, 2)


def test_half_closed_client_that_never_reads_is_dropped() -> None:
    with run_in_thread(config(limits=Limits(tcp_idle_s=0.3))) as server, server.target.connect() as client:
        client.sendall(framed(query("huge.large.test.", "TXT")) * 3000)
        client.shutdown(socket.SHUT_WR)
        server.wait_until(lambda: server.server.counters.tcp_opened == 1, "the connection")
        server.wait_until(lambda: server.server.counters.tcp_open == 0, "the connection to close")
        assert server.read(lambda: server.server.counters.tcp_closed_slow) == 1


def test_per_client_connection_limit_does_not_affect_other_clients() -> None:
    listen = (Address("0.0.0.0", 0),)
    with run_in_thread(config(listen=listen, limits=Limits(tcp_connections_per_client=3))) as server:
        with idle(server.target, 3) as clients:
            server.wait_until(lambda: server.server.counters.tcp_open == 3, "three connections")
            with server.target.connect() as fourth:
                assert closed(fourth)
            other = socket.create_connection(("127.0.0.1", server.target.port), WAIT_TIMEOUT_S, ("127.0.0.2", 0))
            with other:
                other.sendall(framed(query()))
                assert ids(other, 1) == [1]
            clients[0].sendall(framed(query()))
            assert ids(clients[0], 1) == [1]
        server.wait_until(lambda: server.server.counters.tcp_open == 0, "all connections to close")
        assert server.target.query("short.ent.test.", "A", tcp=True).answer


def test_longest_idle_connection_is_evicted_at_limit() -> None:
    with run_in_thread(config(limits=Limits(tcp_connections=3, tcp_idle_s=60))) as server:
        with idle(server.target, 3) as clients:
            server.wait_until(lambda: server.server.counters.tcp_open == 3, "three connections")
            clients[0].sendall(framed(query()))
            ids(clients[0], 1)
            with server.target.connect() as fourth:
                fourth.sendall(framed(query(id_=9)))
                assert ids(fourth, 1) == [9]
                assert closed(clients[1])
                for alive in (clients[0], clients[2]):
                    alive.sendall(framed(query()))
                    ids(alive, 1)
        assert server.read(lambda: server.server.counters.tcp_evicted) == 1


@pytest.mark.parametrize(
    "octets",
    [framed(bytes(65_000))[:60_000], framed(query("huge.large.test.", "TXT")) * 3000],
    ids=["partial message", "unread responses"],
)
def test_connections_are_evicted_at_total_buffer_limit(octets: bytes) -> None:
    with (
        run_in_thread(config(limits=Limits(tcp_buffered_bytes=200_000, tcp_idle_s=60))) as server,
        idle(server.target, 8) as clients,
    ):
        clients[0].sendall(framed(query()))
        ids(clients[0], 1)
        for client in clients[1:]:
            client.setblocking(False)
            with contextlib.suppress(BlockingIOError):
                client.send(octets)
        server.wait_until(lambda: server.server.counters.tcp_evicted >= 4, "four evictions")
        clients[0].sendall(framed(query(id_=9)))
        assert ids(clients[0], 1) == [9]


def test_responses_in_the_kernel_count_and_are_discarded_on_eviction() -> None:
    limits = Limits(tcp_buffered_bytes=14_000, tcp_idle_s=60)
    with run_in_thread(config(limits=limits)) as server, socket.socket() as client:
        listener = server.server.listeners._sockets[0].tcp
        listener.setsockopt(socket.IPPROTO_TCP, TCP_NOTSENT_LOWAT, 1 << 20)  # The kernel takes every response.
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1 << 20)
        client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1)
        client.settimeout(WAIT_TIMEOUT_S)
        client.connect((server.target.host, server.target.port))
        client.sendall(framed(query(kind="SOA")) * 120)
        until_open(server, 1)
        client.sendall(framed(query(kind="SOA")) * 120)
        server.wait_until(lambda: server.server.counters.tcp_evicted == 1, "the eviction")
        with pytest.raises(ConnectionResetError), client.makefile("rb") as stream:
            stream.read()


@dataclass(eq=False)
class FakeConnection:
    """A connection with a configurable buffer size."""

    buffered_bytes: int
    running_transfers: int = 0
    is_closed: bool = False

    def evict(self) -> None:
        self.is_closed = True


def test_connection_is_not_evicted_after_its_buffer_drains() -> None:
    limiter = ConnectionLimiter(Limits(tcp_buffered_bytes=100_000), Counters())
    done, slow, other = readers = [FakeConnection(60_000), FakeConnection(30_000), FakeConnection(0)]
    for reader in readers:
        assert limiter.acquire(reader)
        limiter.enforce_buffer_limit(reader)
    done.buffered_bytes, other.buffered_bytes = 0, 60_000
    limiter.enforce_buffer_limit(other)
    assert not any(reader.is_closed for reader in readers)
    slow.buffered_bytes, other.buffered_bytes = 50_000, 60_000
    limiter.enforce_buffer_limit(other)
    limiter.enforce_buffer_limit(slow)
    assert [reader.is_closed for reader in readers] == [False, True, False]


def test_connection_limit_reserves_file_descriptors(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(resource, "getrlimit", lambda _: (8, 8))
    with run_in_thread(config(limits=Limits(tcp_idle_s=60))) as server, idle(server.target, 6) as clients:
        until_open(server, 6)
        with server.target.connect() as seventh:
            seventh.sendall(framed(query(id_=9)))
            assert ids(seventh, 1) == [9]
        assert closed(clients[0])


class StreamingDelegate:
    """A delegate that streams one AXFR message, and three more once `resume` is set."""

    listeners: Listeners

    def __init__(self) -> None:
        self.resume = asyncio.Event()
        self.seen: list[Query] = []

    def handle(self, query: Query) -> Reply | Declined:
        self.seen.append(query)
        if query.question is None or query.question.qtype != rdtype.AXFR:
            return DECLINED
        if query.transport is Transport.UDP:
            return None
        return StreamedReply(self._messages(query.packet))

    async def _messages(self, packet: bytes) -> AsyncGenerator[bytes]:
        head = packet[:2] + b"\x84\x00" + packet[4:]
        yield head
        await self.resume.wait()
        for _ in range(3):
            yield head


@contextlib.asynccontextmanager
async def run_listeners(delegate: StreamingDelegate, idle_s: float = 10.0) -> AsyncIterator[int]:
    plane = PythonPlane()
    plane.catalog.complete = True
    for file in ALL_ZONES:
        plane.catalog.replace(read_zone(file))
    listeners = Listeners(config(listen=(ANY_PORT,), limits=Limits(tcp_idle_s=idle_s)), plane, delegate)
    delegate.listeners = listeners
    listeners.bind()
    await listeners.start()
    try:
        yield listeners.addresses[0].port
    finally:
        await listeners.stop()


async def read_id(reader: asyncio.StreamReader) -> int:
    async with asyncio.timeout(WAIT_TIMEOUT_S):
        size = int.from_bytes(await reader.readexactly(2), "big")
    return int.from_bytes((await reader.readexactly(size))[:2], "big")


async def test_queries_are_answered_during_transfer_on_same_connection() -> None:
    """RFC 7766 section 6.2.1.1."""
    delegate = StreamingDelegate()
    async with run_listeners(delegate) as port:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(framed(query("ent.test.", "AXFR", id_=1)) + framed(query(id_=2)) + framed(query(id_=3)))
        first = [await read_id(reader) for _ in range(3)]
        assert sorted(first) == [1, 2, 3]
        writer.write(framed(query(id_=4)))
        assert await read_id(reader) == 4
        delegate.resume.set()
        assert [await read_id(reader) for _ in range(3)] == [1, 1, 1]
        writer.write_eof()
        async with asyncio.timeout(WAIT_TIMEOUT_S):
            assert await reader.read() == b""
        writer.close()


async def test_half_closed_connection_receives_full_transfer() -> None:
    delegate = StreamingDelegate()
    async with run_listeners(delegate) as port:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(framed(query("ent.test.", "AXFR", id_=1)))
        writer.write_eof()
        assert await read_id(reader) == 1
        delegate.resume.set()
        assert [await read_id(reader) for _ in range(3)] == [1, 1, 1]
        async with asyncio.timeout(WAIT_TIMEOUT_S):
            assert await reader.read() == b""
        writer.close()


@pytest.mark.usefixtures("virtual_time")
async def test_connection_waiting_for_transfer_does_not_time_out() -> None:
    delegate = StreamingDelegate()
    async with run_listeners(delegate, idle_s=0.1) as port:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(framed(query("ent.test.", "AXFR", id_=1)))
        assert await read_id(reader) == 1
        for _ in range(3):
            idle_reader, idle_writer = await asyncio.open_connection("127.0.0.1", port)
            async with asyncio.timeout(WAIT_TIMEOUT_S):
                assert await idle_reader.read() == b""
            idle_writer.close()
        delegate.resume.set()
        assert [await read_id(reader) for _ in range(3)] == [1, 1, 1]
        writer.close()


async def test_concurrent_transfers_per_connection_are_limited() -> None:
    delegate = StreamingDelegate()
    async with run_listeners(delegate) as port:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"".join(framed(query("ent.test.", "AXFR", id_=number)) for number in range(20)))
        writer.write(framed(query(id_=99)))
        begun = {await read_id(reader) for _ in range(8)}
        assert begun == set(range(8))
        assert len(delegate.seen) == 8
        delegate.resume.set()
        rest = [await read_id(reader) for _ in range(8 * 3 + 12 * 4 + 1)]
        assert rest.count(99) == 1
        assert {number: rest.count(number) for number in range(8, 20)} == dict.fromkeys(range(8, 20), 4)
        writer.close()


async def test_failed_transfer_aborts_connection() -> None:
    class Broken(StreamingDelegate):
        async def _messages(self, packet: bytes) -> AsyncGenerator[bytes]:
            yield packet[:2] + b"\x84\x00" + packet[4:]
            raise OSError("the journal is gone")

    async with run_listeners(Broken()) as port:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(framed(query("ent.test.", "AXFR", id_=1)))
        assert await read_id(reader) == 1
        with contextlib.suppress(ConnectionResetError):
            async with asyncio.timeout(WAIT_TIMEOUT_S):
                assert await reader.read() == b""
        writer.close()


async def test_query_declined_by_delegate_is_answered_normally() -> None:
    delegate = StreamingDelegate()
    async with run_listeners(delegate) as port:
        target = DnsClient("127.0.0.1", port)
        reply = await asyncio.to_thread(target.query, "ent.test.", "IXFR", tcp=True)
        assert reply.rcode() == dns.rcode.REFUSED
        assert await asyncio.to_thread(target.exchange, query("ent.test.", "AXFR")) is None
        assert (await asyncio.to_thread(target.query, "short.ent.test.", "A")).answer
    assert [each.question.qtype for each in delegate.seen if each.question] == [rdtype.IXFR, rdtype.AXFR]


class DeferringDelegate(StreamingDelegate):
    """A delegate whose deferred replies block until `proceed` is set."""

    def __init__(self) -> None:
        super().__init__()
        self.proceed = threading.Event()
        self.computed: list[int] = []

    def handle(self, query: Query) -> Reply | Declined:
        declined = super().handle(query)
        return declined if isinstance(declined, Declined) else DeferredReply(lambda: self._make(query.packet))

    def _make(self, packet: bytes) -> bytes:
        assert self.proceed.wait(WAIT_TIMEOUT_S)
        self.computed.append(packet[1])
        if packet[1] == 13:
            raise ValueError("injected failure")
        return packet[:2] + b"\x84\x00" + packet[4:]


async def test_failed_deferred_reply_does_not_affect_other_queries() -> None:
    delegate = DeferringDelegate()
    delegate.proceed.set()
    async with run_listeners(delegate) as port:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"".join(framed(query("ent.test.", "AXFR", id_=number)) for number in (13, 14)))
        assert await read_id(reader) == 14
        writer.write(framed(query(id_=3)))
        assert await read_id(reader) == 3
        writer.close()


async def test_deferred_reply_is_cancelled_when_client_disconnects() -> None:
    delegate = DeferringDelegate()

    def has_received(count: int) -> bool:
        return len(delegate.seen) == count

    async with run_listeners(delegate) as port:
        clients = [await asyncio.open_connection("127.0.0.1", port) for _ in range(3)]
        for number, (_, writer) in enumerate(clients):
            writer.write(framed(query("ent.test.", "AXFR", id_=number)))
            await wait_until(partial(has_received, number + 1), "the query to arrive")
        reset = struct.pack("ii", 1, 0)  # Send RST, because after FIN the client could still be reading.
        clients[1][1].get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, reset)
        clients[1][1].transport.abort()
        await wait_until(lambda: sum(len(tcp.connections) for tcp in delegate.listeners._tcp) == 2, "the disconnect")
        delegate.proceed.set()
        assert await read_id(clients[2][0]) == 2
        assert delegate.computed == [0, 2]
        for _, writer in clients:
            writer.close()


async def test_shutdown_waits_for_deferred_reply() -> None:
    delegate = DeferringDelegate()
    async with run_listeners(delegate) as port:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(framed(query("ent.test.", "AXFR", id_=1)))
        await wait_until(lambda: delegate.seen, "the query to arrive")
        asyncio.get_running_loop().call_later(0.3, delegate.proceed.set)
    assert await read_id(reader) == 1
    assert await reader.read() == b""
    writer.close()
