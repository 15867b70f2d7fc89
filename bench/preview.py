"""The CPU time that predicting the records of related zones adds to a command that writes a Zone.

A zone has a view and a child, and a reverse zone has a PTR record for each address. Each command is a dry run, and is
compared with `zone show`, which starts the same program and predicts nothing.
"""

from __future__ import annotations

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
            runs = []
            for _ in range(rounds):
                runs.append(installation.run("zone", *arguments, "--dry-run") - installation.run("zone", "show", child))
            yield replace(repeated(f"CPU that `{title}` adds to `zone show`", runs, "s"), at_most=MAX_ADDED_S)
