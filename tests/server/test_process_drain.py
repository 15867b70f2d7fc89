"""Tests for graceful shutdown under load."""

import asyncio
import signal
import socket
import threading
import time
from pathlib import Path

import aiohttp
import dns.asyncquery
import dns.message
import pytest

from lib.base import system
from server.app import NameServer
from server.config import Limits
from tests.server.async_server import ANY_PORT, query_server
from tests.server.client import DnsClient, framed, read_framed
from tests.server.edns import KEEPALIVE, reply_options, with_options
from tests.server.process import run_server_process
from tests.server.threaded_server import ZONES, config, run_in_thread
from tools.polling import wait_until

WINDOW = 32


def query(id_: int) -> bytes:
    octets = dns.message.make_query("short.ent.test.", "A", id=id_, flags=0).to_wire()
    assert octets is not None
    return octets


class Flood(threading.Thread):
    """A client thread that keeps many queries in flight and records the response IDs."""

    def __init__(self, target: DnsClient) -> None:
        super().__init__()
        self.target = target
        self.sent = 0
        self.answered: list[int] = []
        self.warmed_up = threading.Event()

    def record(self, reply: bytes) -> None:
        self.answered.append(int.from_bytes(reply[:2], "big"))
        if len(self.answered) > 200:
            self.warmed_up.set()

    def assert_no_gaps(self) -> None:
        assert self.answered == list(range(1, len(self.answered) + 1))


class UdpFlood(Flood):
    def run(self) -> None:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
            client.connect((self.target.host, self.target.port))
            client.settimeout(30)
            try:
                while True:
                    while self.sent - len(self.answered) < WINDOW:
                        self.sent += 1
                        client.send(query(self.sent & 0xFFFF))
                    self.record(client.recv(4096))
            except ConnectionRefusedError:
                pass  # The server has stopped, but earlier responses are still queued.
            client.setblocking(False)
            while True:
                try:
                    self.record(client.recv(4096))
                except ConnectionRefusedError:
                    continue
                except BlockingIOError:
                    return


class TcpFlood(Flood):
    """A TCP flood that runs until `stop_requested` is set."""

    def __init__(self, target: DnsClient) -> None:
        super().__init__(target)
        self.stop_requested = threading.Event()

    def run(self) -> None:
        with self.target.connect() as client:
            while not self.stop_requested.is_set():
                self.sent += WINDOW
                client.sendall(
                    b"".join(framed(query(id_ & 0xFFFF)) for id_ in range(self.sent - WINDOW + 1, self.sent + 1))
                )
                for _ in range(WINDOW):
                    self.record(read_framed(client))
            assert client.recv(1) == b""


@pytest.mark.slow
@pytest.mark.pure_python
def test_sigterm_answers_all_accepted_queries(tmp_path: Path) -> None:
    with run_server_process([ZONES / "ent.test.zone"], tmp_path) as server:
        udp = [UdpFlood(server.target) for _ in range(3)]
        tcp = [TcpFlood(server.target) for _ in range(3)]
        for flood in (*udp, *tcp):
            flood.start()
        for flood in (*udp, *tcp):
            assert flood.warmed_up.wait(20)
        server.process.send_signal(signal.SIGTERM)
        for flood in tcp:
            flood.stop_requested.set()
        for flood in (*udp, *tcp):
            flood.join(20)
            flood.assert_no_gaps()
        for flood in tcp:
            assert len(flood.answered) == flood.sent
        assert server.process.wait(30) == 0


def test_busy_client_does_not_block_shutdown() -> None:
    with run_in_thread(config(limits=Limits(drain_s=0.3))) as server:
        target = server.target
        outcome: list[object] = []

        def query_forever() -> None:
            with target.connect() as client:
                try:
                    for number in range(1_000_000):
                        client.sendall(framed(query(number & 0xFFFF)))
                        assert read_framed(client)[:2] == (number & 0xFFFF).to_bytes(2, "big")
                except (EOFError, OSError) as error:
                    outcome.append(error)

        client_thread = threading.Thread(target=query_forever)
        client_thread.start()
        server.wait_until(lambda: server.server.counters.tcp[0] > 100, "a stream of queries")
        started_s = time.monotonic()
    client_thread.join(20)
    assert len(outcome) == 1
    assert time.monotonic() - started_s < 10


async def test_server_answers_while_not_ready_during_linger() -> None:
    """Load balancers keep sending queries until their next readiness check."""
    server = NameServer(config(http=(ANY_PORT,), limits=Limits(linger_s=1.0)))
    await server.start()
    port = server.ports[0]
    assert await readyz_status(server.http_port) == 200

    started_s = system.monotonic()
    stopping = asyncio.create_task(server.stop())
    await wait_until(lambda: server.is_draining, "the drain")
    assert await readyz_status(server.http_port) == 503
    assert (await query_server(server, "short.ent.test.")).answer
    reply = await dns.asyncquery.tcp(with_options((KEEPALIVE, b"")), "127.0.0.1", port=port)
    assert reply_options(reply)[KEEPALIVE] == b"\x00\x00"

    await stopping
    assert system.monotonic() - started_s >= 1.0
    with pytest.raises(ConnectionRefusedError):
        await asyncio.open_connection("127.0.0.1", port)


async def readyz_status(port: int | None) -> int:
    async with aiohttp.ClientSession() as session, session.get(f"http://127.0.0.1:{port}/readyz") as response:
        return response.status
