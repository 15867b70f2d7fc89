"""Run benchmarks and print their results as Markdown tables: `python -m bench [NAME...]`.

Exits with status 1 if a target is missed.
"""

import argparse
import fnmatch
import inspect
import os
import sys
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from types import ModuleType
from typing import Any, Final

from bench import (
    admission,
    alternatives,
    bulk,
    cluster_edit,
    command,
    connections,
    console,
    controllers,
    dnssec,
    edit,
    everyday,
    features,
    fleet,
    history,
    memory,
    ownership,
    parsers,
    preview,
    probe,
    python_server,
    qps,
    report,
    rfc2136,
    routing,
    scaling,
    sizing,
    summary,
    sync,
    tls,
    transfer,
    update,
    writes,
)
from bench.fleet_cluster import TARGETS
from bench.name_server import BIND, KNOT, NSD, prefer_programs_in, used_peers
from bench.report import describe_machine
from tools.apparmor import unconfined_programs

_MODULES: Final[dict[str, ModuleType]] = {
    "admission": admission,
    "alternatives": alternatives,
    "bulk": bulk,
    "cluster-edit": cluster_edit,
    "command": command,
    "connections": connections,
    "console": console,
    "controllers": controllers,
    "dnssec": dnssec,
    "edit": edit,
    "everyday": everyday,
    "features": features,
    "fleet": fleet,
    "history": history,
    "memory": memory,
    "ownership": ownership,
    "parsers": parsers,
    "preview": preview,
    "probe": probe,
    "python-server": python_server,
    "qps": qps,
    "rfc2136": rfc2136,
    "routing": routing,
    "scaling": scaling,
    "sizing": sizing,
    "summary": summary,
    "sync": sync,
    "tls": tls,
    "transfer": transfer,
    "update": update,
    "writes": writes,
}
_PEERS: Final = {"nsd": NSD, "knot": KNOT, "bind": BIND}
_PARTS: Final[dict[str, Collection[str]]] = {
    "alternatives": alternatives.PARTS,
    "bulk": bulk.PARTS,
    "fleet": fleet.PARTS,
    "python-server": python_server.PARTS,
    "writes": writes.PARTS,
}


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m bench", description=__doc__, argument_default=argparse.SUPPRESS)
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"Any of {', '.join(_MODULES)}. Default: all.")
    parser.add_argument(
        "--records", type=int, help="Number of RecordSets, for a shorter run. In writes, it scales every row."
    )
    parser.add_argument("--edits", type=int, help="For memory: the number of edits. Default: 20000.")
    parser.add_argument("--rounds", type=int, help="Number of runs for each result.")
    parser.add_argument("--seed", type=int, help="For features: the seed of the inputs. Default: a new one.")
    parser.add_argument("--features", dest="titles", nargs="+", help="For features: globs for the titles to run.")
    parser.add_argument(
        "--zones",
        type=int,
        nargs="+",
        help="For everyday: the numbers of zones. history uses the last. Default: 10 300.",
    )
    parser.add_argument(
        "--seconds",
        type=float,
        help="Duration of a query sample in summary and python-server, or of idling in everyday and fleet.",
    )
    parts = "; ".join(f"for {name}, any of {', '.join(choices)}" for name, choices in _PARTS.items())
    parser.add_argument("--parts", nargs="+", metavar="PART", help=f"What to run: {parts}. Default: all.")
    parser.add_argument("--programs", nargs="+", choices=fleet.PROGRAMS, help="For fleet: the columns. Default: all.")
    parser.add_argument("--targets", choices=TARGETS, help="For fleet: what the Ingresses point to. Default: elb.")
    parser.add_argument(
        "--peer-dir",
        type=Path,
        action="append",
        help="Directory with the nsd, knotd, named or pdns_server to compare with. "
        "Default: those of `make bench-peers`, else PATH.",
    )
    parser.add_argument(
        "--operator-dir",
        type=Path,
        help="For alternatives: a directory with the PowerDNS Operator's binary, named manager, and its CRDs as "
        "*.yaml files. Without it, that comparison is skipped.",
    )
    group = parser.add_argument_group("summary options", "With --workloads or --peers, the chart is not redrawn.")
    group.add_argument("--workloads", dest="patterns", nargs="+", help=f"Globs for {', '.join(summary.WORKLOADS)}.")
    group.add_argument("--peers", nargs="+", choices=_PEERS, help="Servers to compare with. Default: nsd knot.")
    options = vars(parser.parse_args())
    names = options.pop("names", list(_MODULES))
    directories = options.pop("peer_dir", [])
    if missing := [each for each in directories if not each.is_dir()]:
        parser.error(f"--peer-dir: {missing[0]} is not a directory")
    prefer_programs_in(directories)
    _validate(parser, names, options)
    if "peers" in options:
        options["peers"] = [_PEERS[name] for name in options["peers"]]
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # An installed package has its bytecode.
    print(f"machine: {describe_machine()}", flush=True)
    with unconfined_programs():
        results = [_run(name, options) for name in names]
    return 0 if all(results) else 1


def _validate(parser: argparse.ArgumentParser, names: Sequence[str], options: Mapping[str, Any]) -> None:
    zones = list(options.get("zones", everyday.ZONES))
    if len(zones) < 2 or zones != sorted(set(zones)):
        parser.error("--zones: give at least two numbers in ascending order")
    unknown = [name for name in names if name not in _MODULES]
    unknown += (each for each in options.get("patterns", ()) if not fnmatch.filter(summary.WORKLOADS, each))
    if unknown:
        parser.error(f"unknown benchmark or workload {unknown[0]!r}; see --help")
    for name in names:
        if not options.keys() <= inspect.signature(_MODULES[name].measure).parameters.keys():
            parser.error(f"an option does not apply to the benchmark {name}; see --help")
        for part in options.get("parts", ()):
            if part not in _PARTS[name]:
                parser.error(f"the benchmark {name} has no part {part!r}; see --help")


def _run(name: str, options: Mapping[str, Any]) -> bool:
    """Run one benchmark, print its results, and return whether it met its targets."""
    print(f"\n{name}", flush=True)
    used_peers.clear()
    measurements = []
    for measurement in _MODULES[name].measure(**options):
        print(f"  {measurement.format_line()}", flush=True)
        measurements.append(measurement)
    print(f"\n{report.render_table(measurements)}\n")
    for peer in used_peers.values():
        print(f"- {peer.describe()}")
    if name == "summary" and not options.keys() & {"patterns", "peers"}:
        report.SUMMARY_CHART.write_text(report.render_summary_chart(measurements), encoding="utf-8")
    return all(measurement.passed for measurement in measurements)


if __name__ == "__main__":
    sys.exit(main())
