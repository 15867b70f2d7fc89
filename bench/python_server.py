"""The name server without the Rust extension, compared with BIND and PowerDNS in the same run.

The columns give thousands of responses per CPU second of the server, on one core. The ratio is to the faster peer.
PowerDNS has its packet cache. Where names repeat, each server has seen every query before the measurement.
"""

from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Final

from bench.dns_zone import write_signed, write_zone
from bench.load_generator import flood
from bench.name_server import BIND, DNS_API_PYTHON, POWERDNS, ServerProcess, run_server, scratch_directory
from bench.queries import COOKIE, MIX, Traffic
from bench.report import Measurement, median, quarter_below, repeated

SERVERS: Final = (DNS_API_PYTHON, BIND, POWERDNS)
_UDP: Final = str(DNS_API_PYTHON.outstanding)
_NEW_NAMES_PER_S: Final = 200_000
"""More than any of the servers can answer, so that the load generator never starts its file again."""


@dataclass(frozen=True, slots=True)
class Workload:
    """Queries, and the ratio that dns-api must reach. `mode` is the load generator's."""

    title: str
    traffic: Traffic
    at_least: float
    mode: str = _UDP
    repeats: bool = True


PARTS: Final = {
    "repeated": Workload("names that repeat", MIX, quarter_below(1.00)),
    "case": Workload("names that repeat, in mixed case", replace(MIX, mixes_case=True), quarter_below(1.03)),
    "cookies": Workload("names that repeat, with cookies", replace(MIX, options=COOKIE), quarter_below(0.94)),
    "dnssec": Workload(
        "names that repeat, with DNSSEC", Traffic(("address",) * 4 + ("nxdomain",), "NSEC"), quarter_below(0.99)
    ),
    "tcp": Workload("names that repeat, over TCP", MIX, 1, mode="tcp"),
    "new": Workload("names that never repeat", Traffic(("nxdomain",)), 0.9, repeats=False),
    "wildcard": Workload("names that never repeat, below wildcards", Traffic(("wildcard",)), 0.9, repeats=False),
}


def measure(parts: Sequence[str] = tuple(PARTS), rounds: int = 3, seconds: float = 1.0) -> Iterator[Measurement]:
    for part in parts:
        with scratch_directory() as directory, ExitStack() as stack:
            workload, zone = PARTS[part], directory / "zone"
            (partial(write_signed, write=write_zone) if workload.traffic.denial else write_zone)(zone)
            servers = {
                each.name: stack.enter_context(run_server(each, directory / each.program.replace("/", ""), zone))
                for each in SERVERS
            }
            for name, process in servers.items():
                workload.traffic.verify(name, process.port)
            yield _compare(workload, servers, directory / "queries", rounds, seconds)


def _compare(
    workload: Workload, servers: dict[str, ServerProcess], queries: Path, rounds: int, seconds: float
) -> Measurement:
    rates: dict[str, list[float]] = {name: [] for name in servers}
    if workload.repeats:
        workload.traffic.write(queries)
        for process in servers.values():
            _warm_up(process, queries, workload)
    for number in range(rounds):
        if not workload.repeats:
            replace(workload.traffic, seed=number, count=int(_NEW_NAMES_PER_S * seconds)).write(queries)
        for name, process in servers.items():
            rates[name].append(_rate(process, queries, workload, seconds))
    results = {name: median(runs) for name, runs in rates.items()}
    peer = max((BIND.name, POWERDNS.name), key=results.__getitem__)
    ratios = (ours / theirs for ours, theirs in zip(rates[DNS_API_PYTHON.name], rates[peer], strict=True))
    return replace(repeated(workload.title, ratios, "x"), at_least=workload.at_least, servers=results)


def _warm_up(process: ServerProcess, queries: Path, workload: Workload) -> None:
    """Send every query once. The load generator always starts at the top of its file, so one run must cover it."""
    seconds = 1.0
    while flood(process.port, queries, seconds, workload.mode)["replies"] < workload.traffic.count:
        seconds *= 2


def _rate(process: ServerProcess, queries: Path, workload: Workload, seconds: float) -> float:
    before_s = process.cpu_s()
    result = flood(process.port, queries, seconds, workload.mode)
    used_s = process.cpu_s() - before_s
    if result["wrong"]:
        raise RuntimeError(f"{result['wrong']} responses from port {process.port} have an unexpected header")
    if not workload.repeats and result["replies"] > _NEW_NAMES_PER_S * seconds:
        raise RuntimeError("a server answered all new names, so some were repeated; raise _NEW_NAMES_PER_S")
    return float(result["replies"] / used_s / 1000)
