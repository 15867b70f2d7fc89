"""Helpers that run NSD, Knot and BIND as reference servers."""

from __future__ import annotations

import shutil
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

import dns.exception
import dns.message
import dns.query

from tests.server.client import DnsClient
from tools.ports import free_port

HOST = "127.0.0.1"
START_TIMEOUT_S = 60.0
STOP_TIMEOUT_S = 30.0

Configuration = Callable[[Path, int, Mapping[str, Path]], str]


def _nsd(folder: Path, port: int, zones: Mapping[str, Path]) -> str:
    head = f"""server:
    ip-address: {HOST}@{port}
    username: ""
    chroot: ""
    server-count: 1
    zonesdir: "{folder}"
    database: ""
    zonelistfile: "{folder}/zone.list"
    xfrdfile: "{folder}/xfrd.state"
    xfrdir: "{folder}"
    pidfile: "{folder}/nsd.pid"
    rrl-ratelimit: 0
    minimal-responses: no
remote-control:
    control-enable: no
"""
    return head + "".join(f'zone:\n    name: "{zone}"\n    zonefile: "{path}"\n' for zone, path in zones.items())


def _knot(folder: Path, port: int, zones: Mapping[str, Path]) -> str:
    head = f"""server:
    rundir: "{folder}"
    listen: {HOST}@{port}
    pidfile: "{folder}/knot.pid"
log:
  - target: stderr
    any: warning
database:
    storage: "{folder}"
template:
  - id: default
    storage: "{folder}"
    semantic-checks: off
    zonefile-sync: -1
    journal-content: none
zone:
"""
    return head + "".join(f'  - domain: {zone}\n    file: "{path}"\n' for zone, path in zones.items())


def _bind(folder: Path, port: int, zones: Mapping[str, Path]) -> str:
    head = f"""options {{
    directory "{folder}";
    listen-on port {port} {{ {HOST}; }};
    listen-on-v6 {{ none; }};
    pid-file "{folder}/named.pid";
    session-keyfile "{folder}/session.key";
    managed-keys-directory "{folder}";
    recursion no;
    dnssec-validation no;
    empty-zones-enable no;
    notify no;
    minimal-responses no-auth-recursive;
    zero-no-soa-ttl no;
    check-integrity no;
    check-sibling no;
    check-mx ignore;
    check-mx-cname ignore;
    check-srv-cname ignore;
    check-names primary ignore;
    check-wildcard no;
}};
controls {{ }};
"""
    return head + "".join(f'zone "{zone}" {{ type primary; file "{path}"; }};\n' for zone, path in zones.items())


PEERS: dict[str, tuple[str, Configuration, tuple[str, ...]]] = {
    "nsd": ("nsd", _nsd, ("-d", "-c")),
    "knot": ("knotd", _knot, ("-c",)),
    "bind": ("named", _bind, ("-g", "-n", "1", "-c")),
}


def find_binary(peer: str) -> str | None:
    """Return the path of a server's executable, or None if it is not installed."""
    return shutil.which(PEERS[peer][0], path="/usr/sbin:/usr/bin:/usr/local/sbin:/usr/local/bin")


@contextmanager
def run_peer(peer: str, folder: Path, zones: Mapping[str, Path]) -> Iterator[DnsClient]:
    """Run a reference server. `zones` maps absolute zone names to master files."""
    path, port = find_binary(peer), free_port()
    assert path is not None
    _, configuration, arguments = PEERS[peer]
    folder.mkdir()
    file = folder / "peer.conf"
    file.write_text(configuration(folder, port, zones))
    with (folder / "log").open("wb") as log:
        process = subprocess.Popen([path, *arguments, str(file)], stdout=log, stderr=log)
    try:
        _wait_until_ready(process, DnsClient(HOST, port), list(zones)[-1], folder / "log")
        yield DnsClient(HOST, port)
    finally:
        process.terminate()
        try:
            process.wait(STOP_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait(STOP_TIMEOUT_S)


def _wait_until_ready(process: subprocess.Popen[bytes], target: DnsClient, zone: str, log: Path) -> None:
    """Wait for any response to an SOA query."""
    query = dns.message.make_query(zone, "SOA", flags=0)
    deadline_s = time.monotonic() + START_TIMEOUT_S
    while process.poll() is None and time.monotonic() < deadline_s:
        try:
            dns.query.udp(query, target.host, 0.2, target.port)
        except (dns.exception.Timeout, OSError):
            continue
        return
    raise AssertionError(f"The reference server did not start: {log.read_text()[-2000:]}")
