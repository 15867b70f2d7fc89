"""Run PowerDNS with its HTTP API and an empty SQLite database."""

import json
import shutil
import socket
import sqlite3
import subprocess
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import Final

from bench.dns_zone import ORIGIN
from bench.name_server import POWERDNS, scratch_directory, used_peers
from tools.polling import poll_until
from tools.ports import free_port
from tools.process import ManagedProcess

TIMEOUT_S: Final = 120.0
HOST: Final = "127.0.0.1"
API_KEY: Final = "bench"
SCHEMA_DIRECTORIES: Final = ("share/pdns-backend-sqlite3/schema", "share/doc/pdns")
"""Where Debian's package and `make install` put the database schema, relative to the installation prefix."""


def find_schema() -> Path | None:
    """Return the SQLite schema that was installed with the first `pdns_server` on PATH, or None if either is missing."""
    program = shutil.which(POWERDNS.program)
    if program is None:
        return None
    prefix = Path(program).resolve().parents[1]
    candidates = (prefix / directory / "schema.sqlite3.sql" for directory in SCHEMA_DIRECTORIES)
    return next((path for path in candidates if path.exists()), None)


class PowerDns:
    """The configuration and clients of a PowerDNS server with an empty database."""

    def __init__(self, directory: Path, schema: Path) -> None:
        self.directory = directory
        self.dns_port, self.api_port = free_port(), free_port()
        self.url = f"http://{HOST}:{self.api_port}"
        with closing(sqlite3.connect(directory / "pdns.db")) as database:
            database.executescript(schema.read_text(encoding="utf-8"))
        settings = {
            "launch": "gsqlite3",
            "gsqlite3-database": directory / "pdns.db",
            "socket-dir": directory,
            "local-address": HOST,
            "local-port": self.dns_port,
            "api": "yes",
            "api-key": API_KEY,
            "webserver-port": self.api_port,
            "security-poll-suffix": "",
            "zone-cache-refresh-interval": 0,  # Otherwise, a zone from pdnsutil is not served for five minutes.
        }
        (directory / "pdns.conf").write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        self.process = ManagedProcess([POWERDNS.program, f"--config-dir={directory}"], directory / "log")

    def pdnsutil(self, *arguments: str) -> None:
        subprocess.run(("pdnsutil", f"--config-dir={self.directory}", *arguments), check=True, capture_output=True)

    def set_address(self, name: str, value: str) -> None:
        records = [{"content": value, "disabled": False}]
        rrset = {"name": f"{name}.", "type": "A", "ttl": 300, "changetype": "REPLACE", "records": records}
        url = f"{self.url}/api/v1/servers/localhost/zones/{ORIGIN}."
        body = json.dumps({"rrsets": [rrset]}).encode()
        request = urllib.request.Request(url, body, {"X-API-Key": API_KEY}, method="PATCH")
        urllib.request.urlopen(request, timeout=TIMEOUT_S).close()


@contextmanager
def run_powerdns() -> Iterator[PowerDns]:
    schema = find_schema()
    assert schema is not None, "the caller must check that PowerDNS is installed"
    used_peers[POWERDNS.program] = POWERDNS
    with scratch_directory() as directory, ExitStack() as stack:
        server = PowerDns(directory, schema)
        server.process.start()
        stack.callback(server.process.stop)

        def is_listening() -> bool:
            server.process.assert_running()
            with socket.socket() as probe:
                return probe.connect_ex((HOST, server.api_port)) == 0

        poll_until(is_listening, "PowerDNS")
        yield server
