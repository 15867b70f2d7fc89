"""The server fixture for black-box tests.

Set DNS_TARGET=HOST:PORT to test another server, which must already serve the files in `zones/`.
"""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.server.client import DnsClient
from tests.server.process import run_server_process

ZONES = Path(__file__).parent / "zones"


@pytest.fixture(scope="session")
def target(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DnsClient]:
    if named := os.environ.get("DNS_TARGET"):
        host, _, port = named.rpartition(":")
        yield DnsClient(host, int(port))
        return
    with run_server_process(sorted(ZONES.glob("*.zone")), tmp_path_factory.mktemp("server")) as server:
        yield server.target
        log = server.log.read_text()
    assert "Query failed" not in log, log
