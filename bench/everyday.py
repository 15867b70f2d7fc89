"""The cost of everyday work on one small zone, beside a few and beside many signed zones.

The first two sizes run side by side, and take turns so that other load affects both.
The larger one then grows to each further size, which is compared with the first and has no targets.
CPU time is that of the command and of `dns-api up`, including the work that follows the response.
"""

import json
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass
from functools import partial
from itertools import count
from typing import Final

from bench.installation import UNREACHABLE, Installation, address
from bench.name_server import scratch_directory
from bench.report import Measurement, quarter_above, ratio, repeated
from bench.rfc2136 import send_updates
from bench.workload import domain, record_set

ZONES: Final = (10, 300)
IDLE_S: Final = 120.0
"""A multiple of the default interval between two checks of a zone's parent."""
UPDATES_PER_ROUND: Final = 3
PLAN_HAS_CHANGES: Final = 2


@dataclass(frozen=True, slots=True)
class Row:
    """A measured quantity. `growth` limits the result at the second size, divided by that at the first."""

    title: str
    unit: str = "s"
    growth: float | None = None


RECORD_ADD: Final = Row("CPU of `record add`", growth=1.2)
ZONE_SHOW: Final = Row("CPU of `zone show`", growth=1.2)
ZONE_DELETE: Final = Row("CPU of `zone delete`", growth=1.2)
TRACE: Final = Row("CPU of `trace`", growth=1.2)
PLAN: Final = Row("CPU of `plan`", growth=1.2)
LOAD: Final = Row("CPU to load one more zone", growth=quarter_above(1.5))
IDLE: Final = Row("idle, share of a core", "%")
MEMORY: Final = Row("peak memory", "MB")
RESTART_CPU: Final = Row("CPU from a restart to the first change")
RESTART_TIME: Final = Row("time from a restart to the first change")


type Sample = dict[Row, float]
type Runs = dict[int, list[float]]
"""The results for each number of zones."""

_owners = (f"new{number}" for number in count())


def measure(zones: Sequence[int] = ZONES, rounds: int = 3, seconds: float = IDLE_S) -> Iterator[Measurement]:
    """Measure at each size in `zones`, which has at least two in ascending order. The idle period lasts `seconds`."""
    few, many, *further = zones
    with ExitStack() as stack:
        running: dict[int, Installation] = {}
        for size in (few, many):
            directory = stack.enter_context(scratch_directory())
            running[size] = stack.enter_context(closing(Installation(directory)))
            running[size].prepare()
            running[size].grow(size)
        for row, runs in _measure_rows(running, rounds, seconds):
            yield from summarize(row, runs)

        for size in further:
            running[many].grow(size)
            for row, runs in _measure_rows({few: running[few], size: running[many]}, rounds, seconds):
                yield from summarize(Row(row.title, row.unit), runs)


def summarize(row: Row, runs: Runs) -> Iterator[Measurement]:
    """Yield the result at each of two sizes, and the ratio of the second to the first."""
    for zones, values in runs.items():
        yield repeated(f"{row.title}: {zones:,} zones", values, row.unit)
    few, many = runs
    yield ratio(f"{row.title}: {many:,} / {few:,} zones", runs[many], runs[few], row.growth)


def _measure_rows(running: Mapping[int, Installation], rounds: int, idle_s: float) -> Iterator[tuple[Row, Runs]]:
    def take_turns(title: str, turns: int, sample: Callable[[Installation], Sample]) -> Iterator[tuple[Row, Runs]]:
        print(f"  measuring {title}", flush=True)
        results: defaultdict[Row, Runs] = defaultdict(lambda: defaultdict(list))
        for _ in range(turns):
            for zones, installation in running.items():
                for row, value in sample(installation).items():
                    results[row][zones].append(value)
        yield from results.items()

    yield from take_turns("commands", rounds, _run_commands)
    for installation in running.values():
        send_updates(installation.primary(), [next(_owners)])  # The first update fills caches.
        installation.settle()
    yield from take_turns("dynamic updates", UPDATES_PER_ROUND * rounds, _send_updates)
    yield IDLE, _measure_idle(running, idle_s)
    # These zones stay, so they come late.
    yield from take_turns("one more zone", rounds, _load_zone)
    yield MEMORY, {zones: [each.up.peak_memory_mb()] for zones, each in running.items()}
    yield from take_turns("a restart", 1, _restart)


def _run_commands(installation: Installation) -> Sample:
    def cost_s(*arguments: str, exit_code: int = 0) -> float:
        return sum(installation.cost_s(lambda: installation.run(*arguments, exit_code=exit_code)))

    number = installation.add_small_zone()
    name = f"host-1.{domain(number)}"
    manifest = installation.up.directory / "planned.json"
    manifest.write_text(json.dumps(record_set(number, 2, str(address(number, 2)))), encoding="ascii")
    installation.settle()
    return {
        RECORD_ADD: cost_s("record", "add", name, "A", str(address(number, 1))),
        ZONE_SHOW: cost_s("zone", "show", domain(number)),
        TRACE: cost_s("trace", name, f"--resolver={UNREACHABLE}", exit_code=1),
        PLAN: cost_s("plan", f"--filename={manifest}", exit_code=PLAN_HAS_CHANGES),
        ZONE_DELETE: cost_s("zone", "delete", domain(number), "--yes"),
    }


def _send_updates(installation: Installation) -> Sample:
    sample = {}
    for title, updates in (("one dynamic update", 1), ("10 dynamic updates at once", 10)):
        owners = [next(_owners) for _ in range(updates)]
        elapsed_ms, used_s = installation.cost_s(partial(send_updates, installation.primary(), owners))
        sample[Row(f"time of {title}", "ms")] = elapsed_ms
        sample[Row(f"CPU of {title}", "ms")] = 1000 * used_s
    return sample


def _measure_idle(running: Mapping[int, Installation], idle_s: float) -> Runs:
    print(f"  measuring {idle_s:g} idle seconds", flush=True)
    before_s = {zones: each.cpu_s() for zones, each in running.items()}
    time.sleep(idle_s)
    return {zones: [100 * (each.cpu_s() - before_s[zones]) / idle_s] for zones, each in running.items()}


def _load_zone(installation: Installation) -> Sample:
    before_s = installation.cpu_s()
    installation.add_signed_zones(1)
    installation.settle()
    return {LOAD: installation.cpu_s() - before_s}


def _restart(installation: Installation) -> Sample:
    number = installation.add_small_zone()
    installation.settle()
    installation.close()
    started_s = time.monotonic()
    installation.reopen()
    installation.add_record(number, 1)
    sample = {RESTART_CPU: installation.cpu_s(), RESTART_TIME: time.monotonic() - started_s}
    installation.settle()
    return sample
