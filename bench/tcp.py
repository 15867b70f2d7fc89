"""Single-core TCP throughput, measured by dnsperf with 20 connections and 200 queries in flight."""

from __future__ import annotations

import re
import shutil
import subprocess
import tempfile
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from bench.dns_zone import write_query_text, write_zone
from bench.name_server import BIND, DNS_API, KNOT, LOAD_CORE, NSD, POWERDNS, run_server
from bench.report import Measurement, chart_point, median

ROUNDS: Final = 3
DURATION_S: Final = 2
_QPS: Final = re.compile(r"Queries per second:\s+([\d.]+)")


def measure() -> Iterator[Measurement]:
    if shutil.which("dnsperf") is None:
        raise FileNotFoundError("dnsperf is not installed")
    servers = [DNS_API, *(peer for peer in (NSD, KNOT, BIND, POWERDNS) if peer.is_installed)]
    qps = defaultdict(list)
    with tempfile.TemporaryDirectory(prefix="dns-api-tcp-") as temp_dir:
        directory = Path(temp_dir)
        directory.chmod(0o755)
        write_zone(directory / "zone")
        write_query_text(directory / "queries")
        for number in range(ROUNDS):
            for server in servers:
                with run_server(server, directory / f"{server.name}-{number}", directory / "zone") as process:
                    qps[server.name].append(run_dnsperf(process.port, directory / "queries"))
    for server in servers:
        yield chart_point("queries per second over TCP", server.name, median(qps[server.name]) / 1000, "k")


def run_dnsperf(port: int, queries: Path, mode: str = "tcp") -> float:
    """Run dnsperf and return the queries per second. `mode` is "tcp", or "dot" for TLS."""
    options = ("-m", mode, "-c", "20", "-q", "200", "-l", str(DURATION_S), "-e")
    command = (
        "taskset",
        "-c",
        str(LOAD_CORE),
        "dnsperf",
        "-s",
        "127.0.0.1",
        "-p",
        str(port),
        "-d",
        str(queries),
        *options,
    )
    done = subprocess.run(command, check=True, capture_output=True, text=True)
    match = _QPS.search(done.stdout)
    if match is None:
        raise RuntimeError(f"dnsperf output contains no query rate: {done.stdout[-500:]}")
    return float(match[1])
