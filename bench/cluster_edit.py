"""What an edit costs kube-apiserver and etcd, in a zone of 9,700 RecordSets and in a zone of one.

An edit changes one address, and includes every write until the RecordSet is Programmed. Edits start twice per second, with
one name server and the admission webhooks installed. What an idle cluster uses in the same time is subtracted.
The API server's memory is compared with the same RecordSets and edits before the manager has seen them.
"""

import asyncio
import time
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import count
from typing import Final

from bench import usage
from bench.cluster_process import Cluster, is_available, run_cluster
from bench.report import Measurement, compare, quarter_above
from bench.workload import create_all, edit_record, record_set, wait_for_edit, wait_until_programmed, zone, zone_class
from controllers.api.group import ZONE_CLASSES, ZONES
from lib.kube.client import Client

RECORDS: Final = 9700
SMALL_ZONE, LARGE_ZONE = 0, 1
EDITS: Final = 60
"""Enough for the large zone's history to be archived once."""
INTERVAL_S: Final = 0.5
IDLE_S: Final = 10.0
TIMEOUT_S: Final = 1800.0
MAX_BYTES_RATIO: Final = 5.0
MAX_KB_PER_RECORD: Final = quarter_above(10.7)

_addresses = (f"198.18.{number // 256}.{number % 256}" for number in count())


@dataclass(frozen=True, slots=True)
class Cost:
    """The bytes written to etcd and the API server's CPU time, at or during `time_s`."""

    time_s: float
    written_bytes: float
    cpu_s: float

    @classmethod
    def read(cls, cluster: Cluster) -> Cost:
        return cls(time.monotonic(), cluster.written_bytes(), usage.cpu_s(cluster.plane.api.pid))

    def since(self, start: Cost) -> Cost:
        return Cost(self.time_s - start.time_s, self.written_bytes - start.written_bytes, self.cpu_s - start.cpu_s)

    def per_edit(self, idle: Cost) -> Cost:
        periods = self.time_s / idle.time_s
        written_bytes = self.written_bytes - periods * idle.written_bytes
        return Cost(self.time_s / EDITS, written_bytes / EDITS, (self.cpu_s - periods * idle.cpu_s) / EDITS)


def measure(records: int = RECORDS) -> Iterator[Measurement]:
    if is_available():
        with run_cluster() as cluster:
            yield from asyncio.run(_measure(cluster, records))


async def _measure(cluster: Cluster, records: int) -> list[Measurement]:
    api = cluster.plane.api.pid
    async with cluster.connect() as client:
        await cluster.start(client)
        await client.create(ZONE_CLASSES, zone_class())
        await create_zone(client, SMALL_ZONE, 1)
        await wait_until_programmed(client, 1, TIMEOUT_S)
        empty_manager_mb = usage.memory_mb(cluster.manager.pid)
        await cluster.stop(client)

        await create_zone(client, LARGE_ZONE, records)
        usage.reset_peak_memory(api)
        for number in range(EDITS):
            await edit_record(client, LARGE_ZONE, number * records // EDITS, next(_addresses))
            await asyncio.sleep(INTERVAL_S)
        alone_mb = usage.peak_memory_mb(api)

        await cluster.start(client)
        await wait_until_programmed(client, records + 1, TIMEOUT_S)
        idle = await measure_idle(cluster)
        small = (await edit_zone(cluster, client, SMALL_ZONE, 1)).per_edit(idle)
        usage.reset_peak_memory(api)
        large = (await edit_zone(cluster, client, LARGE_ZONE, records)).per_edit(idle)
        api_mb = usage.peak_memory_mb(api)
        manager_kb = 1024 * (usage.memory_mb(cluster.manager.pid) - empty_manager_mb) / records

    size = f"{records:,} RecordSets"
    written = {size: [large.written_bytes / 1024], "1 RecordSet": [small.written_bytes / 1024]}
    cpu = {size: [1000 * large.cpu_s], "1 RecordSet": [1000 * small.cpu_s]}
    memory = {f"{size} and the manager": [api_mb], "no manager": [alone_mb]}
    return [
        *compare("written to etcd per edit", written, "KB", MAX_BYTES_RATIO),
        *compare("kube-apiserver CPU per edit", cpu, "ms"),
        *compare("kube-apiserver peak memory", memory, "MB"),
        Measurement(f"manager memory per RecordSet, {size}", manager_kb, "KB", MAX_KB_PER_RECORD),
    ]


async def create_zone(client: Client, number: int, records: int) -> None:
    await client.create(ZONES, zone(number))
    await create_all(client, [record_set(number, record) for record in range(records)])


async def measure_idle(cluster: Cluster) -> Cost:
    await asyncio.sleep(IDLE_S)  # The history, Events and the deletion of old pages follow the last status.
    start = Cost.read(cluster)
    await asyncio.sleep(IDLE_S)
    return Cost.read(cluster).since(start)


async def edit_zone(cluster: Cluster, client: Client, number: int, records: int) -> Cost:
    start = Cost.read(cluster)
    for edit in range(EDITS):
        due = time.monotonic() + INTERVAL_S
        edited = await edit_record(client, number, edit * records // EDITS, next(_addresses))
        await wait_for_edit(client, edited)  # On a slow machine, edits would otherwise share their writes.
        await asyncio.sleep(due - time.monotonic())
    await asyncio.sleep(2 * INTERVAL_S)
    return Cost.read(cluster).since(start)
