"""The CPU time, memory and metrics of a running process."""

import time
import urllib.request
from contextlib import suppress
from pathlib import Path
from typing import Final

_TIMEOUT_S: Final = 30.0
_CPUCLOCK_SCHED: Final = 2


def with_children(pid: int) -> list[int]:
    """Return a process and its running children, such as the name server of `dns-api up`. All figures add them up."""
    return [pid, *map(int, Path(f"/proc/{pid}/task/{pid}/children").read_text(encoding="ascii").split())]


def cpu_s(pid: int) -> float:
    """Return the user and system CPU time."""
    return sum(map(_own_cpu_s, with_children(pid)))


def _own_cpu_s(pid: int) -> float:
    # /proc counts in steps of 10 ms, which is too coarse for one change. Python lacks clock_getcpuclockid(3), so this
    # builds the ID of the process's CPU clock as Linux defines it.
    return time.clock_gettime(~pid << 3 | _CPUCLOCK_SCHED)


def wait_until_idle(pid: int, interval_s: float = 2, intervals: int = 1) -> None:
    """Wait until a process has used less than 5% of a core in each of several consecutive intervals."""
    idle = 0
    while idle < intervals:
        before_s = cpu_s(pid)
        time.sleep(interval_s)
        idle = idle + 1 if cpu_s(pid) - before_s < 0.05 * interval_s else 0


def memory_mb(pid: int) -> float:
    """Return the resident set size."""
    return sum(_status_mb(each, "VmRSS") for each in with_children(pid))


def peak_memory_mb(pid: int) -> float:
    """Return the largest resident set size since the start, or since `reset_peak_memory`."""
    return sum(_status_mb(each, "VmHWM") for each in with_children(pid))


def follow_peak_memory_mb(pid: int) -> float:
    """Wait until a child process exits, without reaping it, and return its largest resident set size.

    `ru_maxrss` is no substitute: a child inherits it from the benchmark, which is larger than most commands.
    """
    peak_mb = 0.0
    with suppress(StopIteration, ProcessLookupError):  # The status of a process that has exited lacks the field.
        while True:
            peak_mb = _status_mb(pid, "VmHWM")
            time.sleep(0.01)
    return peak_mb


def reset_peak_memory(pid: int) -> None:
    for each in with_children(pid):
        Path(f"/proc/{each}/clear_refs").write_text("5", encoding="ascii")  # See proc_pid_clear_refs(5).


def _status_mb(pid: int, field: str) -> float:
    status = Path(f"/proc/{pid}/status").read_text(encoding="ascii")
    line = next(line for line in status.splitlines() if line.startswith(f"{field}:"))
    return int(line.split()[1]) / 1024


def read_metric(url: str, name: str) -> float:
    """Return the value of a Prometheus metric that has no labels."""
    with urllib.request.urlopen(url, timeout=_TIMEOUT_S) as response:
        lines = response.read().decode().splitlines()
    return next(float(line.split()[1]) for line in lines if line.startswith(f"{name} "))
