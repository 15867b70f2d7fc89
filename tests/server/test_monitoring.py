"""Tests for the metrics of the name server."""

from pathlib import Path

import dns.message
import dns.rcode
import pytest

from lib.zonemodel.name import WireName, to_wire
from server.config import TlsConfig
from server.monitoring import MAX_ZONE_SERIES, ZoneSeries
from server.protocol.wire import read_rcode
from tests.server.async_server import ANY_PORT
from tests.server.certificate import NAME, client_context, write_certificate
from tests.server.client import framed, read_framed
from tests.server.metrics import scrape
from tests.server.threaded_server import config, run_in_thread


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
    assert found['dns_api_server_questions_by_zone_total{zone="cut.test."}'] == 0
    assert found['dns_api_server_questions_by_type_total{type="AAAA"}'] == 0
    assert found['dns_api_server_queries_total{rcode="SERVFAIL",transport="udp"}'] == 0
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
    counted = {
        name: value for name, value in found.items() if value and name.startswith("dns_api_server_queries_total")
    }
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
