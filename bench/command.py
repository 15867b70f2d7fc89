"""CPU time of short commands in a zone of 50 RecordSets, and of `kubectl get recordsets`. It is mostly start-up."""

import os
import resource
import subprocess
import sys
from collections.abc import Iterator, Sequence
from typing import Final

from bench.edit import find_kubectl
from bench.report import Measurement, compare, quarter_above, ratio
from bench.standalone_process import run_standalone
from bench.workload import domain, run_workload

RECORDS: Final = 50
ROUNDS: Final = 11
MAX_RATIO: Final = quarter_above(7.6)


def measure() -> Iterator[Measurement]:
    with run_standalone() as standalone:
        run_workload(standalone.kubeconfig, 1, RECORDS, 60.0)
        target = f"--kubeconfig={standalone.kubeconfig}"
        cache = f"--cache-dir={standalone.directory / 'kubectl'}"
        dns_api = (sys.executable, "-m", "dns_api")
        commands = {
            "`record list`": (*dns_api, "record", "list", target),
            "`kubectl get`": (find_kubectl(), "get", "recordsets", target, cache),
            "`zone --help`": (*dns_api, "zone", "--help"),
            "`zone export`": (*dns_api, "zone", "export", domain(0), target),
        }
        rounds = [{name: 1000 * command_cpu_s(command) for name, command in commands.items()} for _ in range(ROUNDS)]
    runs = {name: [each[name] for each in rounds] for name in commands}
    yield from compare("CPU", {name: runs[name] for name in ("`record list`", "`kubectl get`")}, "ms", MAX_RATIO)
    for name in ("`zone --help`", "`zone export`"):
        yield ratio(f"CPU: {name} / `record list`", runs[name], runs["`record list`"], 1)


def command_cpu_s(command: Sequence[str], exit_code: int = 0) -> float:
    """Run a command and return its CPU time. Raises RuntimeError if it exits with another code."""
    # An installed package has its bytecode. Without a cache, every run would compile the sources.
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONDONTWRITEBYTECODE"}
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    result = subprocess.run(command, check=False, capture_output=True, text=True, env=environment)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    if result.returncode != exit_code:
        raise RuntimeError(f"`{' '.join(command)}` exited with {result.returncode}: {result.stdout}{result.stderr}")
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
