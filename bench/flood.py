"""Single-core throughput for each kind of response: positive answers, NXDOMAIN, wildcards and NODATA.

NXDOMAIN and wildcard queries draw from 100,000 random labels, as in a random-subdomain attack. The targets use
CPU time per response, which is less sensitive to background load than throughput.
"""

from __future__ import annotations

import tempfile
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from bench.dns_zone import write_queries, write_zone
from bench.load_generator import flood
from bench.name_server import DNS_API, KNOT, NSD, run_server
from bench.report import Measurement, chart_point, median

ROUNDS: Final = 5
DURATION_S: Final = 0.7
KINDS: Final = {"hits": "h", "NXDOMAIN": "n", "wildcards": "w", "NODATA": "d"}
MAX_CPU_RATIO: Final = 1.05
"""Tolerance within which two CPU times count as equal."""


def measure() -> Iterator[Measurement]:
    servers = [DNS_API, *(peer for peer in (NSD, KNOT) if peer.is_installed)]
    qps: defaultdict[tuple[str, str], list[float]] = defaultdict(list)
    cpu_us: defaultdict[str, list[float]] = defaultdict(list)
    with tempfile.TemporaryDirectory(prefix="dns-api-flood-") as temp_dir:
        directory = Path(temp_dir)
        directory.chmod(0o755)
        write_zone(directory / "zone")
        for kind, letter in KINDS.items():
            write_queries(directory / kind, letter)
        for number in range(ROUNDS):
            for server in servers:
                with run_server(server, directory / f"{server.name}-{number}", directory / "zone") as process:
                    for kind in KINDS:
                        before_s = process.cpu_s()
                        result = flood(process.port, directory / kind, DURATION_S, server.outstanding)
                        qps[server.name, kind].append(result["qps"])
                        if server is DNS_API:
                            cpu_us[kind].append((process.cpu_s() - before_s) / result["replies"] * 1e6)
    for server in servers:
        for kind in KINDS:
            yield chart_point(
                "queries per second by response kind",
                f"{server.name}, {kind}",
                median(qps[server.name, kind]) / 1000,
                "k",
            )
    for kind in KINDS:
        yield Measurement(f"CPU time per response, {DNS_API.name}, {kind}", median(cpu_us[kind]), "us")
    for kind in ("NXDOMAIN", "wildcards"):
        ratio = median(cpu_us[kind]) / median(cpu_us["hits"])
        yield Measurement(f"CPU time per response, {kind} / hits, {DNS_API.name}", ratio, "x", at_most=MAX_CPU_RATIO)
