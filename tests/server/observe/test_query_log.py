"""Tests for the query log."""

import pytest
import structlog.testing

from server.config import ObservabilityConfig
from server.observe.query_log import Exchange, query_fields
from server.protocol.wire import Transport
from tests.server.threaded_server import config, run_in_thread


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
