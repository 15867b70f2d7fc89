"""A pytest plugin that ends a run with the modules that used the most CPU time."""

import multiprocessing.forkserver
import os
from collections import defaultdict
from collections.abc import Generator
from pathlib import Path
from typing import Final

import pytest

REPORTED_MODULES: Final = 10
SHARD_NUMBER: Final = pytest.StashKey[int]()
"""The shard of CI that runs a test. Only the slow tests have one."""


class CpuReport:
    """Charges each phase of a test, with its fixtures and the processes that ended during it, to the test's module."""

    def __init__(self) -> None:
        self._charged_s = 0.0
        self._by_module_s: dict[str, float] = defaultdict(float)
        self._by_shard_s: dict[int, float] = defaultdict(float)

    def pytest_collection_finish(self) -> None:
        self._charged_s = _used_cpu_s()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        report = yield
        used_s = _used_cpu_s()
        # An xdist worker sends all attributes of a report to the process that prints the summary.
        vars(report)["cpu_s"] = used_s - self._charged_s
        vars(report)["shard"] = item.stash.get(SHARD_NUMBER, None)
        self._charged_s = used_s
        return report

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        # The report of a crashed worker has no measurement.
        cpu_s = getattr(report, "cpu_s", 0.0)
        self._by_module_s[report.fspath] += cpu_s
        if shard := getattr(report, "shard", None):
            self._by_shard_s[shard] += cpu_s

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        if len(self._by_module_s) < 2:
            return
        total_s = sum(self._by_module_s.values())
        terminalreporter.section(f"most expensive modules, of {total_s:.0f} s of CPU time")
        ranking = sorted(self._by_module_s.items(), key=lambda item: item[1], reverse=True)
        for module, cpu_s in ranking[:REPORTED_MODULES]:
            terminalreporter.write_line(f"{cpu_s:7.1f} s  {module}")
        if self._by_shard_s:
            shards = (f"{number}: {cpu_s:.0f} s" for number, cpu_s in sorted(self._by_shard_s.items()))
            terminalreporter.write_line(f"CPU time by shard: {', '.join(shards)}")


def _used_cpu_s() -> float:
    times = os.times()
    return times.user + times.system + times.children_user + times.children_system + _forked_commands_cpu_s()


def _forked_commands_cpu_s() -> float:
    """Return the CPU time of the ended commands of tools/fork.py, which are children of the fork server."""
    pid = multiprocessing.forkserver._forkserver._forkserver_pid  # type: ignore[attr-defined]
    if pid is None:
        return 0.0
    try:
        stat = Path(f"/proc/{pid}/stat").read_text()
    except FileNotFoundError:  # Only Linux has this file.
        return 0.0
    # cutime and cstime are the 14th and 15th fields after the command name; see proc_pid_stat(5).
    user_ticks, system_ticks = stat.rpartition(")")[2].split()[13:15]
    return (int(user_ticks) + int(system_ticks)) / os.sysconf("SC_CLK_TCK")
