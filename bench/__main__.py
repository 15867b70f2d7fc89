"""Run benchmarks and update docs/benchmarks.md: `python -m bench [NAME...]`.

Exits with status 1 if a target is missed.
"""

from __future__ import annotations

import argparse
import fnmatch
import sys
from types import ModuleType
from typing import Final

from bench import (
    admission,
    cluster,
    controllers,
    dnssec,
    edit,
    endpoint,
    ownership,
    probe,
    qps,
    report,
    rfc2136,
    scaling,
    summary,
    tls,
    transfer,
    update,
)
from bench.name_server import BIND, KNOT, NSD
from bench.report import describe_machine

_MODULES: Final[dict[str, ModuleType]] = {
    "admission": admission,
    "cluster": cluster,
    "controllers": controllers,
    "dnssec": dnssec,
    "edit": edit,
    "endpoint": endpoint,
    "ownership": ownership,
    "probe": probe,
    "qps": qps,
    "rfc2136": rfc2136,
    "scaling": scaling,
    "summary": summary,
    "tls": tls,
    "transfer": transfer,
    "update": update,
}
_PEERS: Final = {"nsd": NSD, "knot": KNOT, "bind": BIND}


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m bench", description=__doc__, argument_default=argparse.SUPPRESS)
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"Any of {', '.join(_MODULES)}. Default: all.")
    group = parser.add_argument_group("summary options", "With --workloads or --peers, the page is not updated.")
    group.add_argument("--workloads", dest="patterns", nargs="+", help=f"Globs for {', '.join(summary.WORKLOADS)}.")
    group.add_argument("--peers", nargs="+", choices=_PEERS, help="Servers to compare with. Default: nsd knot.")
    group.add_argument("--rounds", type=int, help="Number of samples for each result.")
    group.add_argument("--seconds", type=float, help="Duration of each query sample.")
    options = vars(parser.parse_args())
    names = options.pop("names", list(_MODULES))
    unknown = [name for name in names if name not in _MODULES]
    unknown += (each for each in options.get("patterns", ()) if not fnmatch.filter(summary.WORKLOADS, each))
    if unknown:
        parser.error(f"unknown benchmark or workload {unknown[0]!r}; see --help")
    if options and names != [report.SUMMARY]:
        parser.error(f"options apply only to `python -m bench {report.SUMMARY}`")
    if "peers" in options:
        options["peers"] = [_PEERS[name] for name in options["peers"]]
    print(f"machine: {describe_machine()}", flush=True)
    missed = 0
    for name in names:
        print(f"\n{name}", flush=True)
        measurements = []
        for measurement in _MODULES[name].measure(**options):
            print(f"  {measurement.format_line()}", flush=True)
            measurements.append(measurement)
        if name == report.SUMMARY:
            print(f"\n{report.render_table(measurements)}")
        if not options.keys() & {"patterns", "peers"}:
            report.write(name, (_MODULES[name].__doc__ or "").strip(), measurements)
        missed += sum(not measurement.passed for measurement in measurements)
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
