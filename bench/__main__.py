"""Run benchmarks and update docs/benchmarks.md: `python -m bench [NAME...]`.

Exits with status 1 if a target is missed.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from types import ModuleType
from typing import Final

from bench import (
    admission,
    cluster,
    controllers,
    edit,
    endpoint,
    flood,
    ownership,
    probe,
    qps,
    report,
    scaling,
    tcp,
    tls,
    transfer,
    update,
    zone_load,
)
from bench.report import Measurement, describe_machine

_MODULES: Final[dict[str, ModuleType]] = {
    "admission": admission,
    "cluster": cluster,
    "controllers": controllers,
    "edit": edit,
    "endpoint": endpoint,
    "flood": flood,
    "load": zone_load,
    "ownership": ownership,
    "probe": probe,
    "qps": qps,
    "scaling": scaling,
    "tcp": tcp,
    "tls": tls,
    "transfer": transfer,
    "update": update,
}
BENCHMARKS: Final[dict[str, Callable[[], Iterator[Measurement]]]] = {
    name: each.measure for name, each in _MODULES.items()
}


def main(names: list[str]) -> int:
    """Run the named benchmarks, or all of them if `names` is empty."""
    unknown = [name for name in names if name not in BENCHMARKS]
    if unknown:
        print(f"error: unknown benchmark {unknown[0]!r}; choose from {', '.join(BENCHMARKS)}", file=sys.stderr)
        return 2
    print(f"machine: {describe_machine()}", flush=True)
    missed = 0
    for name in names or BENCHMARKS:
        print(f"\n{name}", flush=True)
        measurements = []
        for measurement in BENCHMARKS[name]():
            print(f"  {measurement.format_line()}", flush=True)
            measurements.append(measurement)
        report.write(name, (_MODULES[name].__doc__ or "").strip(), measurements)
        missed += sum(not measurement.passed for measurement in measurements)
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
