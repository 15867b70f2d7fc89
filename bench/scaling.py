"""CPU time per response with two worker threads, compared with one.

The server and load generators share two cores, so throughput is not representative. CPU time per response shows
contention between the threads instead. The target ratio of 1.11 corresponds to 1.8 times the throughput on two
dedicated cores.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from typing import Final

from bench.dns_zone import write_zone
from bench.load_generator import flood
from bench.name_server import DNS_API, LOAD_CORE, SERVER_CORE, Command, run_server, scratch_directory
from bench.queries import MIX
from bench.report import Measurement, median, quarter_above, repeated

ROUNDS: Final = 5
FLOOD_S: Final = 1.5
OUTSTANDING: Final = 250
CORES: Final = (SERVER_CORE, LOAD_CORE)
SOCKETS: Final = (1, 2)
MAX_CPU_RATIO: Final = quarter_above(1.15)


def measure() -> Iterator[Measurement]:
    qps, cpu_us = defaultdict[int, list[float]](list), defaultdict[int, list[float]](list)
    with scratch_directory() as directory:
        write_zone(directory / "zone")
        MIX.write(directory / "mix")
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
        yield repeated(f"{label}: queries per second, cores shared with load generator", qps[sockets], "k", 0.001)
        yield repeated(f"{label}: CPU time per response", cpu_us[sockets], "us")
    ratio = median(cpu_us[2]) / median(cpu_us[1])
    yield Measurement("CPU time per response, 2 threads / 1 thread", ratio, "x", at_most=MAX_CPU_RATIO)


def _command(sockets: int) -> Command:
    def command(directory: Path, zone: Path, port: int) -> Sequence[str]:
        server = DNS_API.command(directory, zone, port)
        return ("taskset", "-c", ",".join(map(str, CORES)), *server, "--udp-sockets", str(sockets))

    return command


def _flood_from_all_cores(port: int, queries: Path) -> list[dict[str, float]]:
    with ThreadPoolExecutor(len(CORES)) as pool:
        started = [pool.submit(flood, port, queries, FLOOD_S, OUTSTANDING, core) for core in CORES]
        return [each.result() for each in started]
