"""What the limits count, and which connection makes room for a new client."""

import asyncio
from collections.abc import AsyncGenerator
from unittest.mock import Mock

import dns.message
import pytest

from server.config import Limits
from server.listening.connection_limit import ConnectionLimiter
from server.listening.context import ListenerContext
from server.listening.tcp import Connection
from server.observe.counters import Counters
from server.protocol.wire import ForwardedReply, Reply, StreamedReply
from tests.server.client import framed

QUERY = dns.message.make_query("example.test", "A").to_wire()


class Table:
    """Connections with mock transports. `aborted` has the indexes of those that were refused or evicted."""

    def __init__(self, limits: Limits) -> None:
        self._matcher, counters = Mock(), Counters()
        self._context = ListenerContext(self._matcher, counters, limits, ConnectionLimiter(limits, counters))
        self.connections: list[Connection] = []
        self.aborted: list[int] = []

    async def ask(self, host: str = "192.0.2.1", reply: Reply = QUERY, unsent: int = 0, query: bytes = QUERY) -> None:
        index, connection = len(self.connections), Connection(self._context, ("::", 53), None, b"", b"")
        self.connections.append(connection)
        transport = Mock(is_closing=lambda: index in self.aborted, abort=lambda: self.aborted.append(index))
        transport.get_write_buffer_size = lambda: unsent if transport.write.called else 0
        transport.get_extra_info = {"peername": (host, 1024), "socket": Mock(fileno=lambda: -1)}.get
        self._matcher.answer.return_value = reply
        connection.connection_made(transport)
        connection.data_received(framed(query))
        await asyncio.sleep(0.001)


async def messages(count: int, *, ends: bool = False) -> AsyncGenerator[bytes]:
    for _ in range(count):
        yield QUERY
    if not ends:
        await asyncio.Event().wait()


async def test_ipv6_network_is_one_client() -> None:
    table = Table(Limits(tcp_connections_per_client=2))
    for host in ("2001:db8::1", "2001:db8::2", "2001:db8::3", "2001:db8:0:1::1"):
        await table.ask(host)
    assert table.aborted == [2]


async def test_full_table_admits_a_new_client_at_the_expense_of_the_largest() -> None:
    table = Table(Limits(tcp_connections=3))
    for host in ("192.0.2.1", "2001:db8::1", "2001:db8::2", "192.0.2.2"):
        await table.ask(host)
    assert table.aborted == [1]


@pytest.mark.parametrize("limits", [Limits(tcp_connections=2), Limits(tcp_buffered_bytes=49_000)])
@pytest.mark.parametrize(("state", "victim"), [("running", 1), ("flushing", 1), ("queued", 0), ("forwarded", 0)])
async def test_only_a_running_transfer_is_protected(limits: Limits, state: str, victim: int) -> None:
    stream = messages(0 if state == "queued" else 1, ends=state == "flushing")
    reply = ForwardedReply(stream, b"") if state == "forwarded" else StreamedReply(stream)
    table = Table(limits)
    await table.ask(reply=reply, unsent=10_000, query=bytes(10_000))
    await table.ask(unsent=25_000)
    await table.ask(unsent=25_000)
    assert table.aborted[0] == victim


@pytest.mark.parametrize(("ends", "victim"), [(False, 1), (True, 0)])
async def test_table_of_transfers_has_room_only_when_one_has_ended(ends: bool, victim: int) -> None:
    table = Table(Limits(tcp_connections=1))
    await table.ask(reply=StreamedReply(messages(2, ends=ends)))
    await table.ask()
    assert table.aborted == [victim]


async def test_unread_transfers_cannot_protect_the_whole_table() -> None:
    table = Table(Limits(tcp_connections=40))
    for _ in range(41):
        await table.ask(reply=StreamedReply(messages(1, ends=True)), unsent=1)
    assert table.aborted == [0]


async def test_partly_sent_response_counts_in_full() -> None:
    table = Table(Limits())
    await table.ask(reply=bytes(60_000), unsent=1)
    assert table.connections[0].buffered_bytes >= 60_000


async def test_eviction_frees_buffers_at_once() -> None:
    table = Table(Limits(tcp_buffered_bytes=10_000))
    await table.ask()
    table.connections[0].data_received(b"\xff" * 20_000)
    assert (table.aborted, table.connections[0].buffered_bytes) == ([0], 0)


@pytest.mark.parametrize(("read_bytes_per_s", "is_aborted"), [(0, True), (1000, True), (10_000, False)])
async def test_transfer_times_out_only_if_the_client_hardly_reads(
    monkeypatch: pytest.MonkeyPatch, read_bytes_per_s: int, is_aborted: bool
) -> None:
    loop = asyncio.get_running_loop()
    started_s = loop.time()

    def kernel_bytes(_: Connection) -> int:
        return 4_000_000 - int(read_bytes_per_s * (loop.time() - started_s))

    monkeypatch.setattr(Connection, "_kernel_bytes", kernel_bytes)
    table = Table(Limits())
    await table.ask(reply=StreamedReply(messages(1)), unsent=200_000)
    table.connections[0].pause_writing()
    await asyncio.sleep(60)
    assert bool(table.aborted) is is_aborted
