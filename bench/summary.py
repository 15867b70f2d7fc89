"""Every query and load workload on one core, compared with NSD and Knot in the same run.

dns-api runs as `dns-api server` with its default settings. The load generator checks the header of every response,
and a sample of the responses is checked for the expected record types.

- Query rows show thousands of queries per second. The ratio is to the faster peer, unless the row names another base.
- Flood rows show the fraction of normal throughput that remains when half of the clients send only one kind of query.
  An equal share is 0.5, and the target allows 10% for noise.
- Load rows exclude each server's startup with an empty zone. Time is compared with the faster peer, and memory with NSD.
  The startup of dns-api takes about a second and varies by tenths of one, so shorter load times are rough.
"""

import os
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from fnmatch import fnmatch
from functools import cache, partial
from pathlib import Path
from tempfile import mkdtemp
from typing import Final

from bench import dns_zone
from bench.dns_zone import write_signed, write_zone
from bench.load_generator import ECHO_SHARE, flood, run_echo_server
from bench.name_server import DNS_API, KNOT, NSD, NameServer, ServerProcess, run_server, scratch_directory
from bench.queries import CLIENT_SUBNET, COOKIE, PROXY_HEADER, UNKNOWN_OPTION, Traffic
from bench.report import Measurement, median, quarter_below, repeated

type ZoneWriter = Callable[[Path], None]
NORMAL: Final = Traffic(("address",) * 4 + ("nxdomain",))
_NSEC: Final = partial(write_signed, write=write_zone)
_NSEC3: Final = partial(write_signed, write=write_zone, nsec3=True)


@dataclass(frozen=True, slots=True)
class Queries:
    """A query workload. `mode` is the load generator's, and `flags` are passed to dns-api."""

    title: str
    traffic: Traffic = NORMAL
    zone: ZoneWriter = write_zone
    mode: str = "500"
    flags: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Load:
    """A zone file or directory to load, and a name near its end."""

    title: str
    zone: ZoneWriter
    owner: str


QUERIES: Final = {
    "plain": Queries("unsigned, 20% NXDOMAIN"),
    "log": Queries("`--query-log 10000`", flags=("--query-log", "10000")),
    "nxdomain": Queries("random names", Traffic(("nxdomain",))),
    "indirect": Queries("CNAME, wildcard and NODATA", Traffic(("cname", "wildcard", "nodata"))),
    "crossing": Queries("CNAME to another zone", Traffic(("crossing",)), dns_zone.write_two_zones),
    "any": Queries("ANY", Traffic(("any",))),
    "dname": Queries("DNAME", Traffic(("dname",))),
    "ecs": Queries("client subnet", replace(NORMAL, options=CLIENT_SUBNET)),
    "option": Queries("unknown EDNS option", replace(NORMAL, options=UNKNOWN_OPTION)),
    "signed": Queries("signed, DO, existing names", Traffic(("address",), denial="NSEC"), _NSEC),
    "nsec": Queries("NSEC, DO, 20% NXDOMAIN", replace(NORMAL, denial="NSEC"), _NSEC),
    "nsec3": Queries("NSEC3, DO, random names", Traffic(("nxdomain",), denial="NSEC3"), _NSEC3),
    "proxy": Queries("PROXY protocol", replace(NORMAL, prefix=PROXY_HEADER), flags=("--proxy-from", "127.0.0.1/32")),
    "tcp": Queries("TCP, pipelined", mode="tcp"),
    "connect": Queries("TCP, one query per connection", mode="connect"),
}
_ONLY_PEERS: Final = {"proxy": KNOT, "crossing": NSD}
"""The workloads that only one of the packaged peers supports."""
CHARTED: Final = ("plain", "nsec", "nsec3", "tcp", "connect")
FLOODS: Final = {
    **{name: QUERIES[name] for name in ("nxdomain", "any", "dname", "ecs", "nsec", "nsec3")},
    "cookie": Queries("new cookies", replace(NORMAL, options=COOKIE)),
    "opcode": Queries("unknown opcode", Traffic(("opcode",))),
}
_EMPTY: Final = Load("empty", partial(dns_zone.write_large_zone, records=0), "ns1")
LOADS: Final = {
    "signed": Load(
        "50,000 signed names", partial(write_signed, write=partial(dns_zone.write_large_zone, records=50_000)), "h9999"
    ),
    "services": Load("100,000 SRV, HTTPS, CAA, TLSA", partial(dns_zone.write_services, records=100_000), "h24999"),
    "zones": Load("10,000 zones of 13 records", partial(dns_zone.write_small_zones, zones=10_000), "www.z9999"),
    "addresses": Load("1,000,000 A records", partial(dns_zone.write_large_zone, records=1_000_000), "h999999"),
    "mixed": Load("1,000,000 mixed records", partial(dns_zone.write_mixed, records=1_000_000), "h99999"),
    "delegations": Load("500,000 delegations", partial(dns_zone.write_delegations, cuts=500_000), "d499999"),
}
WORKLOADS: Final = (
    *(f"query-{name}" for name in QUERIES),
    *(f"flood-{name}" for name in FLOODS),
    *(f"load-{name}" for name in LOADS),
)


def measure(
    patterns: Sequence[str] = ("*",), peers: Sequence[NameServer] = (NSD, KNOT), rounds: int = 3, seconds: float = 0.6
) -> Iterator[Measurement]:
    """Run the workloads that match any of the shell patterns."""
    with scratch_directory() as directory, ExitStack() as stack:
        run = _Run(directory, stack, (DNS_API, *peers), rounds, seconds)
        for workload in WORKLOADS:
            if any(fnmatch(workload, pattern) for pattern in patterns):
                group, name = workload.split("-")
                yield from {"query": run.query, "flood": run.flood, "load": run.load}[group](name)


class _Run:
    """One comparison. Workloads share input files and server processes."""

    def __init__(
        self, directory: Path, stack: ExitStack, servers: Sequence[NameServer], rounds: int, seconds: float
    ) -> None:
        self._directory = directory
        self._stack = stack
        self._servers = servers
        self._rounds = rounds
        self._seconds = seconds
        self._file = cache(self._write_file)
        self._processes: dict[object, ServerProcess] = {}

    def query(self, name: str) -> Iterator[Measurement]:
        workload = QUERIES[name]
        servers = [each for each in self._servers if each in (DNS_API, _ONLY_PEERS.get(name, each))]
        queries = self._file(workload.traffic.write)
        ports = {each.name: self._serve(each, workload) for each in servers}
        bases = {}
        if name == "plain":
            bases = {"UDP echo": (self._stack.enter_context(run_echo_server()).port, ECHO_SHARE)}
        elif name == "log":
            bases = {"no logging": (self._serve(DNS_API, QUERIES["plain"]), 0.95)}
        ports |= {base: port for base, (port, _) in bases.items()}
        rates = self._take_turns(ports, lambda port: self._rate(port, queries, workload.mode))
        results = {each.name: median(rates[each.name]) for each in servers}
        if peers := list(results)[1:]:
            ratio = _ratio(f"{workload.title} (kQPS)", rates, max(peers, key=results.__getitem__))
            at_least = quarter_below(0.88) if name == "dname" else 1
            yield replace(ratio, at_least=at_least, label=workload.title if name in CHARTED else "", servers=results)
        for base, (_, target) in bases.items():
            yield replace(_ratio(f"{workload.title} / {base}", rates, base), at_least=target)

    def flood(self, name: str) -> Iterator[Measurement]:
        workload = FLOODS[name]
        normal, attack = self._file(NORMAL.write), self._file(workload.traffic.write)
        shares = self._take_turns(
            {each.name: self._serve(each, workload) for each in self._servers},
            lambda port: self._rate(port, f"{normal},{attack}", "500", 0.5) / self._rate(port, normal, "500", 0.5),
        )
        results = {server: median(runs) for server, runs in shares.items()}
        at_least = quarter_below(0.38) if name == "nsec3" else 0.45
        yield replace(
            repeated(f"flood: {workload.title}", shares[DNS_API.name], "x"), at_least=at_least, servers=results
        )

    def load(self, name: str) -> Iterator[Measurement]:
        self._stack.close()  # Other processes would reduce the proportional set size.
        self._processes.clear()
        workload = LOADS[name]
        rounds = [
            {each.name: self._measure_load(each, workload) for each in self._servers} for _ in range(self._rounds)
        ]
        for column, (unit, target) in enumerate((("s", 2), ("MB", 1))):
            runs = {server: [each[server][column] for each in rounds] for server in rounds[0]}
            results = {server: median(values) for server, values in runs.items()}
            best = min(list(results)[1:], key=results.__getitem__)
            base = NSD.name if unit == "MB" and NSD.name in results else best
            yield replace(_ratio(f"load {workload.title} ({unit})", runs, base), at_most=target, servers=results)

    def _measure_load(self, server: NameServer, workload: Load) -> tuple[float, float]:
        """Return what a workload adds to the startup. The baseline is measured each time, because speed drifts."""
        empty_s, empty_mb = self._measure_startup(server, _EMPTY)
        full_s, full_mb = self._measure_startup(server, workload)
        return full_s - empty_s, full_mb - empty_mb

    def _measure_startup(self, server: NameServer, workload: Load) -> tuple[float, float]:
        """Return a server's seconds until the first answer, and its memory in megabytes."""
        zone = self._file(workload.zone)
        os.sync()
        with run_server(server, Path(mkdtemp(dir=self._directory)), zone, workload.owner) as process:
            return time.monotonic() - process.started_s, process.memory_mb()

    def _write_file(self, write: ZoneWriter) -> Path:
        path = Path(mkdtemp(dir=self._directory)) / "input"
        write(path)
        return path

    def _serve(self, server: NameServer, workload: Queries) -> int:
        """Return the port of a server that answers the workload correctly."""
        flags = workload.flags if server is DNS_API else ()
        key = server.name, flags, workload.zone
        if key not in self._processes:
            directory, zone = Path(mkdtemp(dir=self._directory)), self._file(workload.zone)
            self._processes[key] = self._stack.enter_context(run_server(server.with_flags(*flags), directory, zone))
        workload.traffic.verify(server.name, self._processes[key].port)
        return self._processes[key].port

    def _rate(self, port: int, queries: Path | str, mode: str, scale: float = 1) -> float:
        result = flood(port, queries, self._seconds * scale, mode)
        if result["wrong"]:
            raise RuntimeError(f"{result['wrong']} responses from port {port} have an unexpected header")
        return float(result["qps"] / 1000)

    def _take_turns(self, ports: Mapping[str, int], sample: Callable[[int], float]) -> dict[str, list[float]]:
        rounds = [{name: sample(port) for name, port in ports.items()} for _ in range(self._rounds)]
        return {name: [each[name] for each in rounds] for name in ports}


def _ratio(title: str, runs: Mapping[str, Sequence[float]], base: str) -> Measurement:
    """Return the median ratio of dns-api to `base` in the same round."""
    return repeated(title, (ours / theirs for ours, theirs in zip(runs[DNS_API.name], runs[base], strict=True)), "x")
