"""Time and memory that `dns-api up` needs to program thousands of RecordSets, measured from the first request."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from bench.report import Measurement, quarter_above
from bench.standalone_process import run_standalone
from bench.usage import cpu_s
from bench.workload import run_workload

ZONES: Final = 5
RECORDS_PER_ZONE: Final = 1000
SCALE_FACTOR: Final = 4
TARGET_S: Final = 60.0
MEMORY_MB: Final = 400.0
MAX_KB_PER_RECORD: Final = quarter_above(15.5)
MAX_SCALING_RATIO: Final = 1.5


@dataclass(frozen=True, slots=True)
class _Load:
    records: int
    created_s: float
    programmed_s: float
    cpu_s: float
    peak_mb: float
    growth_mb: float


def measure(records: int = ZONES * RECORDS_PER_ZONE) -> Iterator[Measurement]:
    """Measure at quarter load and at full load."""
    few, many = _run(records // ZONES // SCALE_FACTOR), _run(records // ZONES)
    for load in (few, many):
        title = f"{load.records} RecordSets in {ZONES} zones"
        yield Measurement(f"{title}: created", load.created_s, "s")
        yield Measurement(f"{title}: all Programmed", load.programmed_s, "s", TARGET_S)
        yield Measurement(f"{title}: CPU per RecordSet", 1000 * load.cpu_s / load.records, "ms")
        yield Measurement(f"{title}: peak memory of dns-api up", load.peak_mb, "MB", MEMORY_MB)
    scaling = (many.programmed_s / many.records) / (few.programmed_s / few.records)
    yield Measurement(f"time per RecordSet, {SCALE_FACTOR}x load / 1x load", scaling, "x", MAX_SCALING_RATIO)
    title = f"memory of dns-api up per RecordSet, {many.records:,} RecordSets"
    yield Measurement(title, 1024 * many.growth_mb / many.records, "KB", MAX_KB_PER_RECORD)


def _run(records_per_zone: int) -> _Load:
    with run_standalone() as standalone:
        empty_mb, start_cpu_s = standalone.memory_mb(), cpu_s(standalone.process.pid)
        created_s, programmed_s = run_workload(standalone.kubeconfig, ZONES, records_per_zone, 10 * TARGET_S)
        return _Load(
            ZONES * records_per_zone,
            created_s,
            programmed_s,
            cpu_s(standalone.process.pid) - start_cpu_s,
            standalone.peak_memory_mb(),
            standalone.memory_mb() - empty_mb,
        )
