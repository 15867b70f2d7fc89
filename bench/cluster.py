"""Time, writes and manager memory needed to program 10,000 RecordSets in 100 zones on a real kube-apiserver and etcd.

Time runs from the first request until the last RecordSet is Programmed. The manager and name server are separate
processes, and the admission webhooks are installed.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterator
from typing import Final

from bench.cluster_process import Cluster, is_available, run_cluster
from bench.report import Measurement
from bench.usage import peak_memory_mb
from bench.workload import apply_zones, wait_until_programmed

RECORDS: Final = 10_000
RECORDS_PER_ZONE: Final = 100
TARGET_S: Final = 300.0
MEMORY_MB: Final = 600.0


def measure(records: int = RECORDS) -> Iterator[Measurement]:
    if is_available():
        with run_cluster() as cluster:
            yield from asyncio.run(_measure(cluster, max(records // RECORDS_PER_ZONE, 1)))


async def _measure(cluster: Cluster, zones: int) -> list[Measurement]:
    records = zones * RECORDS_PER_ZONE
    async with cluster.connect() as client:
        await cluster.start(client)
        started, writes_before = time.monotonic(), cluster.writes()
        await apply_zones(client, zones, RECORDS_PER_ZONE)
        created_s = time.monotonic() - started
        await wait_until_programmed(client, records, 4 * TARGET_S)
        programmed_s = time.monotonic() - started
    title = f"{records:,} RecordSets in {zones} zones, kube-apiserver"
    return [
        Measurement(f"{title}: created", created_s, "s"),
        Measurement(f"{title}: all Programmed", programmed_s, "s", TARGET_S),
        Measurement(f"{title}: writes per RecordSet", (cluster.writes() - writes_before) / records, ""),
        Measurement(f"{title}: manager peak memory", peak_memory_mb(cluster.manager.pid), "MB", MEMORY_MB),
    ]
