"""What a reply costs when threads on two cores answer at once, beside one thread.

A machine of two cores has none left for the load, so the queries a second say little: load and server share both cores. The processor time
of a reply says whether threads stand in each other's way: with locks or shared counts it would grow. At 1.11 times the time, two free
cores give 1.8 times the replies.

python -m bench scaling
"""

from __future__ import annotations

import sys
import tempfile
from collections import defaultdict
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from typing import Final

from bench.dns_zone import write_queries, write_zone
from bench.load_generator import flood
from bench.name_server import DNS_API, LOAD_CORE, SERVER_CORE, Command, run_server
from bench.report import Measurement, chart_point, median

ROUNDS: Final = 5
FLOOD_S: Final = 1.5
OUTSTANDING: Final = 250
CORES: Final = (SERVER_CORE, LOAD_CORE)
SOCKETS: Final = (1, 2)
MAX_CPU_RATIO: Final = 1.11


def measure() -> Iterator[Measurement]:
    """Yield the medians of all rounds; every round goes through both numbers of threads in turn."""
    qps, cpu_us = defaultdict[int, list[float]](list), defaultdict[int, list[float]](list)
    with tempfile.TemporaryDirectory(prefix="dns-api-scaling-") as temp_dir:
        directory = Path(temp_dir)
        write_zone(directory / "zone")
        write_queries(directory / "mix")
        for number in range(ROUNDS):
            for sockets in SOCKETS:
                server = replace(DNS_API, command=_command(sockets))
                with run_server(server, directory / f"{sockets}-{number}", directory / "zone") as process:
                    before_s = process.cpu_s()
                    results = _flood_from_all_cores(process.port, directory / "mix")
                    elapsed_s = process.cpu_s() - before_s
                qps[sockets].append(sum(each["qps"] for each in results))
                cpu_us[sockets].append(elapsed_s / sum(each["replies"] for each in results) * 1e6)
    for sockets in SOCKETS:
        label = f"dns-api, {sockets} thread{'s' * (sockets > 1)}"
        yield chart_point("queries a second, load on the same two cores", label, median(qps[sockets]) / 1000, "k")
        yield chart_point(
            "processor time for a reply, load on the same two cores", label, median(cpu_us[sockets]), "us"
        )
    ratio = median(cpu_us[2]) / median(cpu_us[1])
    yield Measurement("processor time for a reply, 2 threads : 1 thread", ratio, "x", at_most=MAX_CPU_RATIO)


def _command(sockets: int) -> Command:
    def command(_directory: Path, zone: Path, port: int) -> Sequence[str]:
        program = str(Path(sys.executable).with_name("dns-api"))
        where = ("--listen", f"127.0.0.1:{port}", "--zonefile", str(zone), "--udp-sockets", str(sockets))
        return ("taskset", "-c", ",".join(map(str, CORES)), program, "server", *where)

    return command


def _flood_from_all_cores(port: int, queries: Path) -> list[dict[str, float]]:
    with ThreadPoolExecutor(len(CORES)) as pool:
        started = [pool.submit(flood, port, queries, FLOOD_S, OUTSTANDING, core) for core in CORES]
        return [each.result() for each in started]
