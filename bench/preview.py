"""The CPU time that predicting the records of related zones adds to a command that writes a Zone.

A zone has a view and a child, and a reverse zone has a PTR record for each address. Each command is a dry run in a
new process, which measures its own prediction, including the imports and requests that the prediction needs.
"""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from typing import Final

from bench.installation import Installation, address
from bench.name_server import scratch_directory
from bench.report import Measurement, repeated
from bench.workload import domain

RECORDS: Final = 1000
MAX_ADDED_S: Final = 3.0
_TIMED_COMMAND: Final = """
import sys, time
from dns_api.cli import main, startup

startup.prepare_quick_command("zone")
from dns_api.operations.change import review

async def timed(*args, predict=review.predict_proposal, **options):
    started_s = time.process_time()
    try:
        return await predict(*args, **options)
    finally:
        print("prediction", time.process_time() - started_s)

review.predict_proposal = timed
main.main()
"""


def measure(records: int = RECORDS, rounds: int = 3) -> Iterator[Measurement]:
    """Measure with `records` record sets in all: half in the forward zone, and half in the reverse zone."""
    with scratch_directory() as directory, closing(Installation(directory)) as installation:
        installation.prepare()
        number = installation.add_zone(records // 2)
        name, child = f"zone-{number}", f"lab.{domain(number)}"
        installation.run(
            "zone",
            "create",
            domain(number),
            "--name=view",
            "--name-server=ns.example.net",
            "--server-group=lan",
            "--no-wait",
        )
        installation.run("zone", "create", child, "--name-server=ns.example.net")
        installation.settle()
        commands = {
            "zone include": ("include", "view", name),
            "zone create": (
                "create",
                f"new.{domain(number)}",
                f"--name-server=ns.new.{domain(number)}={address(number + 1, 1)}",
            ),
            "zone set": ("set", child, "--no-delegate"),
            "zone sources": ("sources", name, "--select=all"),
            "zone delete": ("delete", name),
        }
        for title, arguments in commands.items():
            runs = [_measure_prediction(installation, "zone", *arguments, "--dry-run") for _ in range(rounds)]
            yield replace(repeated(f"CPU of the prediction in `{title}`", runs, "s"), at_most=MAX_ADDED_S)


def _measure_prediction(installation: Installation, *arguments: str) -> float:
    command = [sys.executable, "-c", _TIMED_COMMAND, *arguments, f"--kubeconfig={installation.up.kubeconfig}"]
    lines = subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()
    (timing,) = (each for each in lines if each.startswith("prediction "))
    return float(timing.split()[1])
