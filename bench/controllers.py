"""How long many claims take from the first request until the last is Programmed, and what memory that takes.

python -m bench controllers
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from bench.report import Measurement
from bench.standalone_process import run_standalone
from bench.workload import run_workload

ZONES: Final = 5
RECORDS_PER_ZONE: Final = 1000
SCALE_FACTOR: Final = 4
TARGET_S: Final = 60.0
MEMORY_MB: Final = 400.0
MAX_SCALING_RATIO: Final = 1.5


def measure() -> Iterator[Measurement]:
    """Yield the figures for a quarter of the load and for all of it."""
    few = _run(RECORDS_PER_ZONE // SCALE_FACTOR)
    many = _run(RECORDS_PER_ZONE)
    for records, (created, programmed, memory) in ((RECORDS_PER_ZONE // SCALE_FACTOR, few), (RECORDS_PER_ZONE, many)):
        title = f"{ZONES * records} RecordSets in {ZONES} zones"
        yield Measurement(f"{title}: created", created, "s")
        yield Measurement(f"{title}: all Programmed", programmed, "s", TARGET_S)
        yield Measurement(f"{title}: peak memory of the whole product", memory, "MB", MEMORY_MB)
    per_few, per_many = few[1] / (RECORDS_PER_ZONE // SCALE_FACTOR), many[1] / RECORDS_PER_ZONE
    yield Measurement(
        f"time for one RecordSet, {SCALE_FACTOR} times as many : as many", per_many / per_few, "x", MAX_SCALING_RATIO
    )


def _run(records_per_zone: int) -> tuple[float, float, float]:
    with run_standalone() as standalone:
        created, programmed = run_workload(standalone.kubeconfig, ZONES, records_per_zone, 4 * TARGET_S)
        return created, programmed, standalone.peak_memory_mb()
