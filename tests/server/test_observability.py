"""Tests for metrics, the query log and dnstap."""

from __future__ import annotations

import importlib
import subprocess
import urllib.request
from pathlib import Path
from typing import Any

import dns.message
import dns.rcode
import pytest
import structlog.testing

from server.config import ObservabilityConfig, TlsConfig
from server.monitoring import MAX_ZONE_SERIES, ZoneSeries
from server.observe.dnstap import DnstapSender
from server.observe.query_log import Exchange, query_fields
from server.protocol.wire import Transport, read_rcode
from tests.server.async_server import ANY_PORT
from tests.server.certificate import NAME, client_context, write_certificate
from tests.server.client import framed, read_framed
from tests.server.dnstap_collector import READY, START, STOP, DnstapCollector, as_file
from tests.server.threaded_server import ThreadedServer, config, run_in_thread
from tests.support.requirements import require
from zonemodel.name import WireName, to_wire

dnstap_pb2: Any = importlib.import_module("dnstap_pb.dnstap_pb2")  # Generated code without type hints.


def scrape(server: ThreadedServer) -> dict[str, float]:
    with urllib.request.urlopen(f"http://127.0.0.1:{server.server.http_port}/metrics") as response:
        lines = response.read().decode().splitlines()
    return {
        name: float(value) for name, _, value in (line.rpartition(" ") for line in lines if not line.startswith("#"))
    }


def test_metrics_count_queries_by_type_zone_and_transport(tmp_path: Path) -> None:
    tls = TlsConfig((ANY_PORT,), *write_certificate(tmp_path, 1))
    with run_in_thread(config(http=(ANY_PORT,), tls=tls)) as server:
        target = server.target
        for _ in range(3):
            target.query("short.ent.test.", "A")
        target.query("no.ent.test.", "MX", tcp=True)
        target.query("ent.test.", "ANY")
        target.query("x.star.test.", "TYPE65400")
        target.query("absent.invalid.", "A")
        context = client_context(tls.certificate)
        with server.tls_target.connect() as plain, context.wrap_socket(plain, server_hostname=NAME) as client:
            client.sendall(framed(dns.message.make_query("short.ent.test.", "A").to_wire()))
            read_framed(client)
        found = scrape(server)
    assert found['dns_api_server_questions_by_type_total{type="A"}'] == 5
    assert found['dns_api_server_questions_by_type_total{type="MX"}'] == 1
    assert found['dns_api_server_questions_by_type_total{type="ANY"}'] == 1
    assert found['dns_api_server_questions_by_type_total{type="other"}'] == 1
    assert found['dns_api_server_questions_by_zone_total{zone="ent.test."}'] == 6
    assert found['dns_api_server_questions_by_zone_total{zone="star.test."}'] == 1
    assert 'dns_api_server_questions_by_zone_total{zone="cut.test."}' not in found
    assert found["dns_api_server_questions_outside_total"] == 1
    assert found['dns_api_server_queries_total{rcode="NOERROR",transport="tls"}'] == 1
    assert found['dns_api_server_queries_total{rcode="NXDOMAIN",transport="tcp"}'] == 1
    assert found['dns_api_server_query_duration_seconds_bucket{le="+Inf",transport="tcp"}'] == 1
    assert found['dns_api_server_query_duration_seconds_count{transport="udp"}'] >= 1
    assert found['dns_api_server_query_duration_seconds_sum{transport="tls"}'] > 0
    assert found["dns_api_server_tcp_opened_total"] == 2
    assert found['dns_api_server_rate_limited_total{action="dropped"}'] == 0


def test_read_rcode_ignores_opt_lookalike_in_qname() -> None:
    name = b"\x0ba\0bcde\0\0\x29xy\4test\0"
    assert read_rcode(bytes(3) + b"\5\0\1" + bytes(5) + b"\1" + name + b"\0\1\0\1\0\0\x29\4\xd0\1\0\0\0\0\0") == 0x15
    assert read_rcode(bytes(3) + b"\5" + bytes(7) + b"\1" + b"\0\0\x29\4\xd0\0\0\0\0\0\0") == 5


@pytest.mark.parametrize("tcp", [False, True])
def test_metrics_count_extended_rcodes(tcp: bool) -> None:
    with run_in_thread(config(http=(ANY_PORT,))) as server:
        assert server.target.query("short.ent.test.", "A", use_edns=1, tcp=tcp).rcode() == dns.rcode.BADVERS
        server.target.query("ent.ent.test.", "A", use_edns=0, tcp=tcp)
        server.target.query(".", "A", use_edns=0, tcp=tcp)
        found = scrape(server)
    counted = {name: value for name, value in found.items() if name.startswith("dns_api_server_queries_total")}
    transport = "tcp" if tcp else "udp"
    assert counted == {
        f'dns_api_server_queries_total{{rcode="{rcode}",transport="{transport}"}}': 1
        for rcode in ("BADVERS", "NXDOMAIN", "REFUSED")
    }


def test_query_counts_survive_zone_reload(tmp_path: Path) -> None:
    with run_in_thread(config(http=(ANY_PORT,))) as server:
        server.target.query("short.ent.test.", "A")
        server.reload()
        server.target.query("short.ent.test.", "A")
        assert scrape(server)['dns_api_server_questions_by_zone_total{zone="ent.test."}'] == 2


def zone(number: int) -> WireName:
    return to_wire(f"z{number}.test")


def test_zone_series_are_capped_and_never_decrease() -> None:
    series = ZoneSeries()
    counts = {zone(number): number for number in range(MAX_ZONE_SERIES + 10)}
    first = dict(series.update(counts))
    assert len(first) == MAX_ZONE_SERIES + 1
    assert first["z109.test."] == 109
    assert first["other"] == sum(range(10))
    counts[zone(3)] += 1000
    second = dict(series.update(counts))
    assert second["other"] == first["other"] + 1000
    del counts[zone(109)]
    third = dict(series.update(counts))
    assert "z109.test." not in third
    assert third["other"] == second["other"]
    counts[zone(3)] += 1
    fourth = dict(series.update(counts))
    assert fourth["z3.test."] == 1
    assert fourth["other"] == third["other"]
    assert sum(fourth.values()) == sum(counts.values())


def test_zone_series_restarts_when_zone_is_recreated() -> None:
    series = ZoneSeries()
    assert dict(series.update({zone(1): 5})) == {"z1.test.": 5}
    assert dict(series.update({zone(1): 2})) == {"z1.test.": 7}
    assert dict(series.update({})) == {}
    assert dict(series.update({zone(1): 2})) == {"z1.test.": 2}


def test_query_log_samples_every_nth_query() -> None:
    with structlog.testing.capture_logs() as lines:
        with run_in_thread(config(observability=ObservabilityConfig(log_one_in=3))) as server:
            for number in range(7):
                server.target.query(f"q{number}.ent.test.", "A")
        logged = [line for line in lines if line["event"] == "query"]
    assert [line["name"] for line in logged] == ["q0.ent.test.", "q3.ent.test.", "q6.ent.test."]
    assert logged[0] == {
        "event": "query",
        "log_level": "info",
        "client": "127.0.0.1",
        "port": logged[0]["port"],
        "transport": "udp",
        "name": "q0.ent.test.",
        "type": "A",
        "class": "IN",
        "rcode": "NXDOMAIN",
        "flags": "qr aa",
        "size": logged[0]["size"],
    }


def test_query_log_is_disabled_by_default() -> None:
    with structlog.testing.capture_logs() as lines, run_in_thread(config()) as server:
        server.target.query("short.ent.test.", "A")
    assert not [line for line in lines if line["event"] == "query"]


@pytest.mark.parametrize("query", [b"", b"\0" * 12, b"\0" * 11 + b"\xff" * 30])
def test_query_log_handles_malformed_packets(query: bytes) -> None:
    fields = query_fields(Exchange(Transport.TCP, ("::1", 1), ("::1", 53), query, None))
    assert fields["name"] in {"", "."}
    assert (fields["transport"], fields["rcode"], fields["size"]) == ("tcp", "none", 0)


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
