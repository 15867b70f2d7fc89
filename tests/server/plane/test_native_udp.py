"""Native UDP workers: atomic zone updates, load shedding and fallback to Python."""

import socket
import subprocess
import sys
import threading
from collections.abc import Iterator

import dns.message
import dns.query
import dns.rcode
import pytest

from lib.zonemodel.rrset import RRset, ZoneData
from server.config import ObservabilityConfig
from server.listening.proxy import SIGNATURE
from server.listening.udp import BATCH_SIZE, UdpListener
from server.plane.factory import PURE_PYTHON_ENV
from server.protocol.address import LOOPBACK
from server.zone.index import ZoneChanges, ZoneIndex
from server.zone.version import Zone
from tests.server.process import ROOT
from tests.server.threaded_server import ThreadedServer, config, run_in_thread
from tests.server.zone_strategy import APEX, APEX_LABELS, apex_ns, soa
from tests.support.requirements import require_native
from tests.support.wire_names import from_labels

# ruff: noqa: E402
require_native()

from server.plane.native import NativeUdpListener
from tests.server.zone.versions import with_changes

ALIAS, TARGET = from_labels([b"alias", *APEX_LABELS]), from_labels([b"target", *APEX_LABELS])
HIT = dns.message.make_query("short.ent.test.", "A", flags=0).to_wire()
MISS = dns.message.make_query("version.bind.", "TXT", "CH", flags=0).to_wire()


@pytest.fixture(autouse=True)
def native(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv(PURE_PYTHON_ENV, raising=False)


def listeners(server: ThreadedServer) -> Iterator[UdpListener]:
    return iter(server.server.listeners._udp)


def exchange(server: ThreadedServer, packet: bytes) -> dns.message.Message:
    return dns.query.udp(dns.message.from_wire(packet), server.target.host, 20, server.target.port)


def version(number: int) -> ZoneData:
    return ZoneData(APEX, (soa(number), apex_ns(), RRset(ALIAS, 5, 60, (TARGET,)), address(number)))


def address(number: int) -> RRset:
    return RRset(TARGET, 1, 60 + number, (bytes((10, 0, 0, number)),) * 1)


def test_response_never_mixes_zone_versions() -> None:
    """The TTL and the address both encode the version, so they must agree in every response."""
    with run_in_thread(config(zone_files=())) as server:
        zone = Zone(ZoneIndex.from_zone(version(1)))
        server.read(lambda: server.server.catalog.replace(zone))
        ended = threading.Event()
        seen: list[set[str]] = []

        def run_client() -> None:
            found: set[str] = set()
            while not ended.is_set():
                reply = server.target.query("alias.z.test.", "A")
                (record,) = reply.answer[1]
                found.add(f"{reply.answer[1].ttl - 60}={str(record).rpartition('.')[2]}")
            seen.append(found)

        clients = [threading.Thread(target=run_client) for _ in range(2)]
        for client in clients:
            client.start()
        for number in range(2, 200):
            changes = ZoneChanges((soa(number), address(number)))
            zone = with_changes(zone, changes)
            server.read(lambda zone=zone: server.server.catalog.replace(zone))  # type: ignore[misc]  # The default binds `zone`.
        ended.set()
        for client in clients:
            client.join(20)
        assert str(server.target.query("target.z.test.", "A").answer[0][0]) == "10.0.0.199"
    pairs = set().union(*seen)
    assert len(pairs) > 1
    assert all(left == right for left, right in (pair.split("=") for pair in pairs))


def test_blocked_event_loop_sheds_slow_path_queries_but_fast_path_still_answers() -> None:
    with run_in_thread(config()) as server:
        blocked, resume = threading.Event(), threading.Event()

        def block_loop() -> None:
            blocked.set()
            resume.wait(20)

        server.loop.call_soon_threadsafe(block_loop)
        assert blocked.wait(20)
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
            client.connect((server.target.host, server.target.port))
            for _ in range(30):
                for _ in range(50):
                    client.send(MISS)
                answered = exchange(server, HIT)
        resume.set()
        assert answered.answer
        server.wait_until(lambda: server.server.counters.udp_shed > 0, "queries shed")
        server.wait_until(lambda: server.target.host, "the event loop to resume")
        assert exchange(server, MISS).answer


def test_slow_path_batch_stops_at_time_limit() -> None:
    with run_in_thread(config()) as server, socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
        listener = next(listeners(server))
        client.connect((server.target.host, server.target.port))

        def process_batches() -> list[int]:
            for _ in range(100):
                client.send(MISS)
            assert exchange(server, HIT).answer  # The worker has now queued all earlier queries.
            before, answered = sum(server.server.counters.udp), []
            for limit_s in (0.0, 0.0, 60.0):
                listener._process_batch(BATCH_SIZE, limit_s)
                answered.append(sum(server.server.counters.udp) - before)
            return answered

        first, second, total = server.read(process_batches)
        assert 0 < first < second < 20
        assert total >= BATCH_SIZE


@pytest.mark.parametrize("padding", [0, 2000])
def test_update_flood_yields_to_the_event_loop_and_is_shed(monkeypatch: pytest.MonkeyPatch, padding: int) -> None:
    monkeypatch.setattr("server.listening.udp.MAX_UPDATES_PER_S", 8)
    monkeypatch.setattr("server.listening.udp.monotonic", lambda: 1)
    update = dns.message.make_query("ent.test.", "SOA", flags=0x2800).to_wire()
    with run_in_thread(config()) as server, socket.socket(type=socket.SOCK_DGRAM) as flooder:
        counters = server.server.counters

        def process_one_batch() -> int:
            for _ in range(20):
                flooder.sendto(update + bytes(padding), (server.target.host, server.target.port))
            assert exchange(server, HIT).answer
            next(listeners(server))._process_batch(BATCH_SIZE, 60)
            return counters.udp[dns.rcode.NOTIMP] + counters.udp_shed

        assert server.read(process_one_batch) == 4
        with socket.socket(type=socket.SOCK_DGRAM) as client:
            client.settimeout(20)
            for _ in range(20):  # A client that awaits each response causes no backlog.
                client.sendto(update, (server.target.host, server.target.port))
                assert client.recv(512)
        assert counters.udp_shed == (18 if padding else 12)


def test_flood_of_one_slow_path_kind_does_not_displace_another() -> None:
    notify = dns.message.make_query("ent.test.", "SOA", flags=0x2000).to_wire()
    with (
        run_in_thread(config()) as server,
        socket.socket(type=socket.SOCK_DGRAM) as flooder,
        socket.socket(type=socket.SOCK_DGRAM) as client,
    ):
        address = (server.target.host, server.target.port)
        client.settimeout(20)

        def flood_while_loop_is_blocked() -> bytes:
            for _ in range(30):
                for _ in range(50):
                    flooder.sendto(MISS, address)
                assert exchange(server, HIT).answer
            client.sendto(notify, address)
            assert exchange(server, HIT).answer
            next(listeners(server))._process_batch(1)
            return client.recv(512)

        assert server.read(flood_while_loop_is_blocked)[:2] == notify[:2]
        assert server.read(lambda: server.server.counters.udp_shed) == 1500 - 1024


@pytest.mark.slow
def test_proxied_and_logged_queries_do_not_need_event_loop_and_log_counts_drops() -> None:
    packet = SIGNATURE + b"\x21\x12\0\x0c" + bytes((10, 0, 0, 1)) + bytes(8) + HIT
    settings = config(observability=ObservabilityConfig(log_one_in=2), proxies=LOOPBACK)
    with run_in_thread(settings) as server, socket.socket(type=socket.SOCK_DGRAM) as client:
        client.connect((server.target.host, server.target.port))
        client.settimeout(20)

        def query_while_loop_is_blocked() -> int | None:
            for _ in range(44):
                for _ in range(50):
                    client.send(packet)
                assert all(client.recv(512)[:2] == HIT[:2] for _ in range(50))
            server.server.listeners.sync_counters()
            query_log = server.server.listeners.query_log
            return None if query_log is None else query_log.dropped

        assert server.read(query_while_loop_is_blocked) == 1100 - 1024


def test_environment_variable_disables_native_listener(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(PURE_PYTHON_ENV, "1")
    with run_in_thread(config()) as server:
        assert not any(isinstance(each, NativeUdpListener) for each in listeners(server))
        assert exchange(server, HIT).answer


@pytest.mark.slow
def test_missing_extension_falls_back_to_python_and_warns_once() -> None:
    program = (
        "import sys; sys.modules['server._native'] = None\n"
        "from server.config import ServerConfig\n"
        "from server.plane.factory import make_plane\n"
        "from server.plane.python import PythonPlane\n"
        "assert {type(make_plane(ServerConfig(()))) for _ in range(2)} == {PythonPlane}\n"
    )
    done = subprocess.run([sys.executable, "-c", program], cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert (done.stdout + done.stderr).count("the Rust extension is not built") == 1
