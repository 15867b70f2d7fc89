"""Single-core UDP throughput, and latency at 10,000 queries per second, compared with other name servers.

The kernel's UDP stack dominates the cost of the fastest servers; the UDP echo baseline shows that cost alone. CPU
time per response is also reported, because it is less sensitive to background load than throughput.
"""

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from bench.dns_zone import write_zone
from bench.load_generator import ECHO_SHARE, flood, run_echo_server
from bench.name_server import (
    BIND,
    COREDNS,
    DNS_API,
    DNS_API_PYTHON,
    KNOT,
    NSD,
    PEERS,
    POWERDNS,
    NameServer,
    ServerProcess,
    run_server,
    scratch_directory,
)
from bench.queries import MIX
from bench.report import Measurement, median, quarter_above, repeated

ROUNDS: Final = 5
FLOOD_S: Final = 1.0
LATENCY_DURATION_S: Final = 1.0
LATENCY_QPS: Final = 10_000
ECHO: Final = "UDP echo"
TARGETS: Final = (
    (NSD.name, 1.0),
    (KNOT.name, 1.0),
    (BIND.name, 1.0),
    (POWERDNS.name, 1.0),
    (COREDNS.name, 1.0),
    (ECHO, ECHO_SHARE),
)


@dataclass(frozen=True, slots=True)
class Samples:
    """Results by server name, with one sample per round."""

    qps: defaultdict[str, list[float]] = field(default_factory=lambda: defaultdict(list))
    cpu_us: defaultdict[str, list[float]] = field(default_factory=lambda: defaultdict(list))
    user_us: defaultdict[str, list[float]] = field(default_factory=lambda: defaultdict(list))
    p99_us: defaultdict[str, list[float]] = field(default_factory=lambda: defaultdict(list))

    def rate(self, name: str) -> float:
        return median(self.qps[name])

    def flood(self, name: str, server: ServerProcess, directory: Path, outstanding: int) -> None:
        before_s, user_before_s = server.cpu_s(), server.user_cpu_s()
        result = flood(server.port, directory / "mix", FLOOD_S, outstanding)
        self.qps[name].append(result["qps"])
        self.cpu_us[name].append((server.cpu_s() - before_s) / result["replies"] * 1e6)
        self.user_us[name].append((server.user_cpu_s() - user_before_s) / result["replies"] * 1e6)


def measure() -> Iterator[Measurement]:
    servers = [DNS_API, DNS_API_PYTHON, *(peer for peer in PEERS if peer.is_installed)]
    samples = Samples()
    with scratch_directory() as directory:
        write_zone(directory / "zone")
        MIX.write(directory / "mix")
        for number in range(ROUNDS):
            _run_round(samples, servers, directory, number)
    for name in (ECHO, *(server.name for server in servers)):
        yield repeated(f"{name}: queries per second", samples.qps[name], "k", 0.001)
        yield repeated(f"{name}: CPU time per response", samples.cpu_us[name], "us")
        yield repeated(f"{name}: user CPU time per response", samples.user_us[name], "us")
        if name != ECHO:
            yield repeated(f"{name}: p99 latency at {LATENCY_QPS} qps", samples.p99_us[name], "us")
    yield from _ratios(samples)


def _run_round(samples: Samples, servers: list[NameServer], directory: Path, number: int) -> None:
    with run_echo_server() as echo:
        samples.flood(ECHO, echo, directory, DNS_API.outstanding)
    for server in servers:
        with run_server(server, directory / f"{server.name}-{number}", directory / "zone") as process:
            samples.flood(server.name, process, directory, server.outstanding)
            samples.p99_us[server.name].append(
                flood(process.port, directory / "mix", LATENCY_DURATION_S, f"rate:{LATENCY_QPS}")["p99_us"]
            )


def _ratios(samples: Samples) -> Iterator[Measurement]:
    for name, target in TARGETS:
        if name in samples.qps:
            ratio = samples.rate(DNS_API.name) / samples.rate(name)
            yield Measurement(f"queries per second, {DNS_API.name} / {name}", ratio, "x", at_least=target)
            cpu = median(samples.cpu_us[name]) / median(samples.cpu_us[DNS_API.name])
            yield Measurement(f"responses per CPU second, {DNS_API.name} / {name}", cpu, "x")
    if NSD.name in samples.p99_us:
        ratio = median(samples.p99_us[DNS_API.name]) / median(samples.p99_us[NSD.name])
        yield Measurement(
            f"p99 latency at {LATENCY_QPS} qps, {DNS_API.name} / {NSD.name}", ratio, "x", at_most=quarter_above(1.01)
        )
