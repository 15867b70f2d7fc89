"""Tests for dnstap."""

import importlib
import subprocess
from pathlib import Path
from typing import Any

import dns.message
import dns.rcode

from server.config import ObservabilityConfig
from server.observe.dnstap import DnstapSender
from server.observe.query_log import Exchange
from server.protocol.wire import Transport
from tests.server.async_server import ANY_PORT
from tests.server.metrics import scrape
from tests.server.observe.dnstap_collector import READY, START, STOP, DnstapCollector, as_file
from tests.server.threaded_server import config, run_in_thread
from tests.support.requirements import require

dnstap_pb2: Any = importlib.import_module("dnstap_pb.dnstap_pb2")  # Generated code without type hints.


def message(frame: bytes) -> Any:
    tap = dnstap_pb2.Dnstap()
    tap.ParseFromString(frame)
    assert tap.identity == b"me"
    assert tap.version.startswith(b"dns-api ")
    return tap.message


def test_dnstap_records_every_query_and_response(tmp_path: Path) -> None:
    path = tmp_path / "tap"
    with DnstapCollector(path) as collector:
        with run_in_thread(config(name="me", observability=ObservabilityConfig(dnstap=path))) as server:
            server.wait_until(lambda: START in collector.controls, "the handshake")
            reply = server.target.query("short.ent.test.", "A")
            server.target.query("no.ent.test.", "A", tcp=True)
            server.target.exchange(b"\x00" * 11)
            frames = [message(frame) for frame in collector.wait_for(5)]
        port = server.server.ports[0]
    assert collector.controls == [READY, START, STOP]
    kinds = [dnstap_pb2.Message.Type.Name(each.type) for each in frames]
    assert kinds == ["AUTH_QUERY", "AUTH_RESPONSE", "AUTH_QUERY", "AUTH_RESPONSE", "AUTH_QUERY"]
    query, response = frames[:2]
    assert dns.message.from_wire(query.query_message).question[0].name.to_text() == "short.ent.test."
    assert response.response_message == reply.wire
    assert [each.socket_protocol for each in frames] == [
        *[dnstap_pb2.SocketProtocol.UDP] * 2,
        *[dnstap_pb2.SocketProtocol.TCP] * 2,
        dnstap_pb2.SocketProtocol.UDP,
    ]
    for each in frames:
        assert each.socket_family == dnstap_pb2.SocketFamily.INET
        assert (each.query_address, each.response_address) == (b"\x7f\0\0\1", b"\x7f\0\0\1")
        assert each.response_port == port
        assert each.query_time_sec > 1_600_000_000


def test_dnstap_reconnects_without_affecting_queries(tmp_path: Path) -> None:
    path = tmp_path / "tap"
    with run_in_thread(config(name="me", observability=ObservabilityConfig(dnstap=path))) as server:
        tap = server.server.listeners.dnstap
        assert tap is not None
        for _ in range(2):
            server.target.query("short.ent.test.", "A")
            with DnstapCollector(path) as collector:
                server.wait_until(lambda: START in collector.controls, "the handshake")
                server.target.query("short.ent.test.", "A")
                collector.wait_for(2)
            server.wait_until(lambda: _is_disconnected(tap), "the disconnect")
        assert tap.dropped >= 2


def _is_disconnected(tap: DnstapSender) -> bool:
    """Submit an exchange and return whether it was dropped."""
    before = tap.dropped
    tap.observe(Exchange(Transport.UDP, ("127.0.0.1", 1), ("127.0.0.1", 53), b"\0" * 12, None))
    return tap.dropped > before


def test_dnstap_queue_is_limited_by_size(tmp_path: Path) -> None:
    exchange = Exchange(Transport.TCP, ("127.0.0.1", 1), ("127.0.0.1", 53), b"\0" * 12, bytes(65_000))
    path = tmp_path / "tap"
    with (
        DnstapCollector(path) as collector,
        run_in_thread(config(observability=ObservabilityConfig(dnstap=path))) as server,
    ):
        server.wait_until(lambda: START in collector.controls, "the handshake")
        tap = server.server.listeners.dnstap
        assert tap is not None
        server.read(lambda: [*map(tap.observe, [exchange] * 1000)])
        assert 400 < tap.dropped < 600
        server.wait_until(lambda: tap.sent + 2 * tap.dropped == 2000, "the queue to drain")
        server.read(lambda: tap.observe(exchange))
        server.wait_until(lambda: tap.sent + 2 * tap.dropped == 2002, "another exchange to be sent")
        assert tap.dropped < 600


def test_dnstap_does_not_start_when_content_type_differs(tmp_path: Path) -> None:
    path = tmp_path / "tap"
    with (
        DnstapCollector(path, accepts=b"something else") as collector,
        run_in_thread(config(observability=ObservabilityConfig(dnstap=path))) as server,
    ):
        server.wait_until(lambda: collector.controls.count(READY) >= 2, "a retry")
        assert server.target.query("short.ent.test.", "A").answer
    assert START not in collector.controls


def test_dnstap_read_parses_output(tmp_path: Path) -> None:
    reader = require("dnstap-read")
    path = tmp_path / "tap"
    with (
        DnstapCollector(path) as collector,
        run_in_thread(config(name="me", observability=ObservabilityConfig(dnstap=path))) as server,
    ):
        server.wait_until(lambda: START in collector.controls, "the handshake")
        server.target.query("short.ent.test.", "A")
        frames = collector.wait_for(2)
    file = tmp_path / "file"
    file.write_bytes(as_file(frames))
    text = subprocess.run([reader, str(file)], check=True, capture_output=True, text=True).stdout
    assert [line.split()[2] for line in text.splitlines()] == ["AQ", "AR"]
    assert text.count("short.ent.test/IN/A") == 2
    assert f"127.0.0.1:{server.server.ports[0]} UDP" in text


def test_dnstap_counts_drops_when_collector_is_missing(tmp_path: Path) -> None:
    with run_in_thread(
        config(http=(ANY_PORT,), observability=ObservabilityConfig(log_one_in=1, dnstap=tmp_path / "absent"))
    ) as server:
        server.target.query("short.ent.test.", "A")
        found = scrape(server)
    assert found["dns_api_server_dnstap_left_out_total"] == 1
    assert found["dns_api_server_dnstap_sent_total"] == 0
    assert found["dns_api_server_query_log_left_out_total"] == 0
