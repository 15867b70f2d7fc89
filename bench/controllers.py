"""Time and memory that `dns-api up` needs to program thousands of RecordSets, measured from the first request."""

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
    """Measure at quarter load and at full load."""
    few = _run(RECORDS_PER_ZONE // SCALE_FACTOR)
    many = _run(RECORDS_PER_ZONE)
    for records, (created, programmed, memory) in ((RECORDS_PER_ZONE // SCALE_FACTOR, few), (RECORDS_PER_ZONE, many)):
        title = f"{ZONES * records} RecordSets in {ZONES} zones"
        yield Measurement(f"{title}: created", created, "s")
        yield Measurement(f"{title}: all Programmed", programmed, "s", TARGET_S)
        yield Measurement(f"{title}: peak memory of dns-api up", memory, "MB", MEMORY_MB)
    per_few, per_many = few[1] / (RECORDS_PER_ZONE // SCALE_FACTOR), many[1] / RECORDS_PER_ZONE
    yield Measurement(f"time per RecordSet, {SCALE_FACTOR}x load / 1x load", per_many / per_few, "x", MAX_SCALING_RATIO)


def _run(records_per_zone: int) -> tuple[float, float, float]:
    with run_standalone() as standalone:
        created, programmed = run_workload(standalone.kubeconfig, ZONES, records_per_zone, 4 * TARGET_S)
        return created, programmed, standalone.peak_memory_mb()
