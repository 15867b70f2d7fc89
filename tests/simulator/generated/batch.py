"""Runs many seeds, each in a process of its own, and prints what they found and what they did not reach."""

import gc
import multiprocessing
import sys
import traceback
from collections import Counter
from collections.abc import Sequence
from functools import partial
from multiprocessing.pool import Pool

from tests.simulator.backends import BACKENDS
from tests.simulator.cluster import Features, run_cluster
from tests.simulator.generated import coverage
from tests.simulator.generated.generator import STEP_NUMBERS, Report, reduce_steps, run_seed
from tests.simulator.site import HOSTED, Site, create_namespaces


class Batch:
    def __init__(self, seeds: Sequence[int], steps: Sequence[int] | None, *, is_verbose: bool) -> None:
        self._seeds = seeds
        self._steps = STEP_NUMBERS if steps is None else steps
        self._is_verbose = is_verbose
        self._reports: dict[int, Report] = {}

    def run(self, jobs: int, reduced: str) -> int:
        """Return the exit code. `reduced` is `first` or `none`."""
        commands = coverage.changing_commands()
        _warm_up()
        with multiprocessing.get_context("fork").Pool(min(jobs, len(self._seeds)), maxtasksperchild=1) as pool:
            results = pool.imap(partial(_run, steps=self._steps), self._seeds)
            for seed, report in zip(self._seeds, results, strict=True):
                self._reports[seed] = report
                self._print_run(seed, report)
            if reduced == "first":
                self._reduce(pool)
        self._print_situations()
        if len(self._seeds) > 1:
            self._print_gaps(commands)
        failed = sum(bool(each.findings) for each in self._reports.values())
        print(f"{len(self._seeds) - failed} passed, {failed} failed")
        return 1 if failed else 0

    def _print_run(self, seed: int, report: Report) -> None:
        if self._is_verbose:
            print(*report.transcript, sep="\n")
        print(f"seed {seed}: {report.writes} writes, digest {report.digest}", flush=True)
        if report.findings:
            print(*report.findings, f"FAILED. To repeat it, run: {_replay(seed, report.steps)}", sep="\n", flush=True)

    def _reduce(self, pool: Pool) -> None:
        for seed, report in self._reports.items():
            if (outcome := report.outcome) is None:
                continue
            print(f"Reducing seed {seed} to the steps that lead to {outcome}.", flush=True)
            steps = reduce_steps(report.steps, partial(_has_outcome, pool, seed, outcome))
            print(*pool.apply(_run, (seed, steps)).transcript, sep="\n")
            print(f"Reduced to {len(steps)} of {len(report.steps)} steps: {_replay(seed, steps)}")
            return

    def _print_situations(self) -> None:
        counts: Counter[coverage.Situation] = Counter()
        for report in self._reports.values():
            counts += report.situations
        for situation in coverage.Situation:
            print(f"Checked {counts[situation]} times: {situation}")

    def _print_gaps(self, commands: set[str]) -> None:
        pairs = coverage.valid_pairs()
        missed_commands = commands.difference(*(each.commands for each in self._reports.values()))
        missed_pairs = pairs.difference(*(each.pairs for each in self._reports.values()))
        names = ", ".join(sorted(missed_commands)) or "none"
        print(f"Changing commands that never succeeded ({len(missed_commands)} of {len(commands)}): {names}")
        names = ", ".join("+".join(each) for each in sorted(missed_pairs)) or "none"
        print(f"Pairs of features that never met in a domain ({len(missed_pairs)} of {len(pairs)}): {names}")


def _warm_up() -> None:
    """Each run is a fork of this process, and so starts with the same warm caches."""
    with run_cluster(Features(list(BACKENDS), gateway=True)) as cluster:
        create_namespaces(cluster)
        for provider in (HOSTED, *BACKENDS):
            Site(cluster, provider, provider, signed=provider == HOSTED).create()
    gc.collect()
    gc.freeze()


def _has_outcome(pool: Pool, seed: int, outcome: str, steps: list[int]) -> bool:
    has_outcome = outcome == pool.apply(_run, (seed, steps)).outcome
    print(f"  {'found' if has_outcome else 'not found'} with --steps={_format_numbers(steps)}", flush=True)
    return has_outcome


def _run(seed: int, steps: Sequence[int]) -> Report:
    gc.disable()  # A collection can finalize an asynchronous generator, which would add a step at a random point.
    try:
        return run_seed(seed, steps)
    except Exception:  # noqa: BLE001 - the other seeds must still run
        return Report([f"crash: {traceback.format_exc()}"], list(steps), set(), set(), [], "none", 0)


def _replay(seed: int, steps: Sequence[int]) -> str:
    selection = "" if tuple(steps) == STEP_NUMBERS else f" --steps={_format_numbers(steps)}"
    return f"{sys.orig_argv[0]} -m tests.simulator --seed {seed}{selection} --reduce none --verbose"


def _format_numbers(numbers: Sequence[int]) -> str:
    """Return a list such as `3,17,101-120`."""
    firsts = [each for each in numbers if each - 1 not in numbers]
    lasts = [each for each in numbers if each + 1 not in numbers]
    return ",".join(
        str(first) if first == last else f"{first}-{last}" for first, last in zip(firsts, lasts, strict=True)
    )
