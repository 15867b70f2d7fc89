"""Fuzz tests over real sockets: the server must answer every query, ignore other packets and not leak memory."""

import contextlib
import random
import re
import socket
import struct
import time
from collections.abc import Iterator
from pathlib import Path

import dns.message
import pytest

from tests.effort import effort, vary_seed
from tests.server.client import framed, read_framed
from tests.server.packets import mutated_query
from tests.server.process import ServerProcess, run_server_process
from tests.server.threaded_server import ZONES

BATCH_SIZE = 100
"""Small enough for the socket buffers, so that a missing response is never packet loss."""

SENTINEL = dns.message.make_query("short.ent.test.", "A", id=0xFFFF, flags=0).to_wire()
GROWTH_BYTES = 8 * 1024 * 1024
TIMEOUT_S = 20.0


@pytest.fixture
def server(tmp_path: Path) -> Iterator[ServerProcess]:
    with run_server_process(sorted(ZONES.glob("*.zone")), tmp_path) as found:
        yield found


def numbered(rng: random.Random) -> dict[int, bytes]:
    """Generate a batch of mutated packets, keyed by message ID."""
    return {number: struct.pack("!H", number) + mutated_query(rng)[2:] for number in range(BATCH_SIZE)}


def is_query(packet: bytes) -> bool:
    """Return whether the packet has a full header with QR=0 (RFC 1035 section 4.1.1)."""
    return len(packet) >= 12 and not packet[2] & 0x80


def assert_responses(packets: dict[int, bytes], replies: dict[int, bytes], max_bytes: int) -> None:
    expected = {number for number, packet in packets.items() if is_query(packet)}
    for number in expected ^ replies.keys():
        raise AssertionError(f"{'Unexpected' if number in replies else 'Missing'} response to {packets[number].hex()}")
    for number, reply in replies.items():
        packet_hex = packets[number].hex()
        assert reply[2] & 0xF8 == 0x80 | packets[number][2] & 0x78, packet_hex
        assert 12 <= len(reply) <= max_bytes, packet_hex


def over_udp(client: socket.socket, packets: dict[int, bytes]) -> dict[int, bytes]:
    """Send the packets and collect responses until all expected ones arrive or the socket times out."""
    for packet in packets.values():
        client.send(packet)
    client.send(SENTINEL)
    waiting = {number for number, packet in packets.items() if is_query(packet)} | {0xFFFF}
    replies = {}
    with contextlib.suppress(TimeoutError):
        while waiting:
            reply = client.recv(65535)
            number = int.from_bytes(reply[:2], "big")
            waiting.discard(number)
            if number != 0xFFFF:
                replies[number] = reply
    return replies


def over_tcp(client: socket.socket, packets: dict[int, bytes]) -> dict[int, bytes]:
    """Send the packets and collect the responses. A packet shorter than a header would close the connection."""
    client.sendall(b"".join(framed(packet) for packet in packets.values()) + framed(SENTINEL))
    replies = {}
    while (reply := read_framed(client))[:2] != b"\xff\xff":
        replies[int.from_bytes(reply[:2], "big")] = reply
    return replies


def noise(target: tuple[str, int], rng: random.Random) -> None:
    """Send random unframed bytes over TCP."""
    with socket.create_connection(target, TIMEOUT_S) as client, contextlib.suppress(OSError):
        client.sendall(rng.randbytes(rng.randrange(1, 3000)))
        client.shutdown(socket.SHUT_WR)
        while client.recv(65535):
            pass


def resident_bytes(server: ServerProcess) -> int:
    status = Path(f"/proc/{server.process.pid}/status").read_text()
    found = re.search(r"VmRSS:\s+(\d+) kB", status)
    assert found is not None
    return int(found[1]) * 1024


def fuzz(server: ServerProcess, packets: int, limit_s: float, seed: int) -> int:
    """Fuzz until the packet count or time limit is reached, and return the number of packets sent."""
    rng = random.Random(seed)
    address = (server.target.host, server.target.port)
    started_s, sent, baseline_bytes = time.monotonic(), 0, 0
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as udp, socket.create_connection(address, TIMEOUT_S) as tcp:
        udp.connect(address)
        udp.settimeout(TIMEOUT_S)
        while sent < packets and time.monotonic() - started_s < limit_s:
            batch = numbered(rng)
            assert_responses(batch, over_udp(udp, batch), 1232)
            messages = {number: packet for number, packet in numbered(rng).items() if len(packet) >= 12}
            assert_responses(messages, over_tcp(tcp, messages), 65535)
            sent += len(batch) + len(messages)
            if rng.random() < 0.1:
                noise(address, rng)
            if not baseline_bytes and sent >= packets // 5:
                baseline_bytes = resident_bytes(server)
        assert resident_bytes(server) - baseline_bytes < GROWTH_BYTES
    return sent


def assert_healthy(server: ServerProcess) -> None:
    assert server.target.query("short.ent.test.", "A").answer
    assert server.target.query("short.ent.test.", "A", tcp=True).answer
    assert server.stop() == 0
    log = server.log.read_text()
    assert "failed" not in log, log
    assert "Traceback" not in log, log


@pytest.mark.slow
@pytest.mark.pure_python
def test_server_survives_mutated_packets(server: ServerProcess) -> None:
    fuzz(server, effort(20_000, full=50_000), 45.0, seed=vary_seed(1))
    assert_healthy(server)


@pytest.mark.slow
@pytest.mark.endurance
@pytest.mark.timeout(1800)
def test_server_survives_two_million_mutated_packets(server: ServerProcess) -> None:
    assert fuzz(server, 2_000_000, 1500.0, seed=vary_seed(2)) >= 2_000_000
    assert_healthy(server)
