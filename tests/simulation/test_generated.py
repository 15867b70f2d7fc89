"""Generated runs, as `python -m tests.simulation` makes them."""

from __future__ import annotations

import subprocess
import sys

import pytest

from tests.effort import SEED, effort
from tests.rules.source import ROOT
from tests.simulation.generated import coverage
from tests.simulation.generated.generator import reduce_steps
from tests.simulation.generated.run import STEPS

FIRST_SEED = SEED or 1


def simulate(seed: int, *options: str) -> list[str]:
    command = [sys.executable, "-m", "tests.simulation", "--seed", str(seed), "--jobs", "1", "--reduce", "none"]
    done = subprocess.run([*command, *options], cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout.splitlines()


def digests(lines: list[str]) -> list[str]:
    return [line for line in lines if line.startswith("seed ")]


@pytest.mark.slow
def test_runs_keep_all_promises_and_repeat_exactly() -> None:
    count = effort(2, full=30)
    lines = simulate(FIRST_SEED, "--count", str(count))
    assert digests(simulate(FIRST_SEED + count - 1)) == digests(lines)[-1:]
    assert any(line.startswith("Changing commands that never succeeded") for line in lines)
    assert any(line.startswith("Pairs of features that never met") for line in lines)


def test_every_command_that_changes_dns_has_a_step() -> None:
    with_steps = {command for each in STEPS.values() for command in each.commands}
    advice = "Add a step in tests/simulation/generated/steps, or give the reason in coverage.LEAVE_DNS_ALONE."
    assert coverage.changing_commands() == with_steps, advice
    assert coverage.LEAVE_DNS_ALONE.keys() <= set(coverage.all_commands())


@pytest.mark.parametrize("needed", [set(), {1}, {40}, {3, 4, 17}, {2, 20, 21, 39}])
def test_reduction_keeps_exactly_the_steps_that_matter(needed: set[int]) -> None:
    assert reduce_steps(range(1, 41), lambda steps: needed <= set(steps)) == sorted(needed)
