"""Memory and storage for 50,000 RecordSets in 2,000 zones on a real kube-apiserver and etcd, before and after a restart.

One zone is signed and has a fifth of the RecordSets. The admission webhooks are installed. The targets are the chart's
default memory limits. Growth is measured from an installation without zones, and includes the Zones themselves.
"""

import asyncio
import signal
import time
from collections.abc import Iterator
from typing import Any, Final

import yaml

from bench import usage
from bench.cluster_process import Cluster, is_available, run_cluster
from bench.report import Measurement
from bench.workload import create_all, edit_record, record_set, wait_for_edit, wait_until_programmed, zone, zone_class
from controllers.api.group import ZONE_CLASSES, ZONES
from lib.kube.client import Client
from tools.process import ROOT

RECORDS: Final = 50_000
RECORDS_PER_ZONE: Final = 25
SIGNED_ZONE: Final = 0
SIGNED_SHARE: Final = 5
TIMEOUT_S: Final = 3600.0
_UNITS_MB: Final = {"Mi": 1, "Gi": 1024}


def measure(records: int = RECORDS) -> Iterator[Measurement]:
    if is_available():
        with run_cluster() as cluster:
            yield from asyncio.run(_measure(cluster, records))


async def _measure(cluster: Cluster, records: int) -> list[Measurement]:
    zones = records // RECORDS_PER_ZONE
    title = f"{records:,} RecordSets in {zones:,} zones"
    manager_limit_mb, server_limit_mb = _chart_limits_mb()
    async with cluster.connect() as client:
        await cluster.start(client)
        empty = _memory_mb(cluster)
        started = time.monotonic()
        await _create(client, zones, records)
        await wait_until_programmed(client, records, TIMEOUT_S)
        loaded_s = time.monotonic() - started
        loaded = _memory_mb(cluster)
        load_peak_mb = usage.peak_memory_mb(cluster.manager.pid)

        started = time.monotonic()
        cluster.manager.stop(signal.SIGKILL)
        cluster.start_manager()
        for number in (SIGNED_ZONE, zones - 1):
            await wait_for_edit(client, await edit_record(client, number, 0, "198.51.100.1"), TIMEOUT_S)
        restart_s = time.monotonic() - started
        await wait_until_programmed(client, records, TIMEOUT_S)

    manager_peak_mb = max(load_peak_mb, usage.peak_memory_mb(cluster.manager.pid))
    results = [
        Measurement(f"{title}: all Programmed", loaded_s, "s"),
        Measurement(f"{title}: manager killed, until edits are Programmed", restart_s, "s"),
        Measurement(f"{title}: manager peak memory", manager_peak_mb, "MB", manager_limit_mb),
        Measurement(
            f"{title}: name server peak memory", usage.peak_memory_mb(cluster.server.pid), "MB", server_limit_mb
        ),
    ]
    for name, empty_mb in empty.items():
        results.append(Measurement(f"{name}: memory without zones", empty_mb, "MB"))
        results.append(Measurement(f"{name}: growth per RecordSet", 1024 * (loaded[name] - empty_mb) / records, "KB"))
    cluster.plane.compact()
    stored_kb = cluster.etcd_metric("etcd_mvcc_db_total_size_in_use_in_bytes") / 1024
    results.append(Measurement("etcd: compacted data per RecordSet", stored_kb / records, "KB"))
    return results


async def _create(client: Client, zones: int, records: int) -> None:
    signed_class = zone_class()
    signed_class["metadata"]["name"] = "signed"
    # Nothing listens on the discard port, so the zone waits for its DS record without querying the Internet.
    signed_class["spec"]["parameters"]["dnssec"] = {"enabled": True, "parentServers": ["127.0.0.1:9"]}
    for manifest in (zone_class(), signed_class):
        await client.create(ZONE_CLASSES, manifest)
    manifests = [zone(number) for number in range(zones)]
    manifests[SIGNED_ZONE]["spec"]["zoneClassRef"] = {"name": "signed"}
    await create_all(client, manifests, ZONES)

    signed = records // SIGNED_SHARE
    await create_all(client, [record_set(SIGNED_ZONE, number) for number in range(signed)])
    others = zones - 1
    positions = sorted((1 + number % others, number // others) for number in range(records - signed))
    await create_all(client, [record_set(*position) for position in positions])


def _memory_mb(cluster: Cluster) -> dict[str, float]:
    processes = {
        "manager": cluster.manager,
        "name server": cluster.server,
        "kube-apiserver": cluster.plane.api,
        "etcd": cluster.plane.etcd,
    }
    return {name: usage.memory_mb(process.pid) for name, process in processes.items()}


def _chart_limits_mb() -> tuple[int, int]:
    """Return the default memory limits of the manager and the name server."""
    values = yaml.safe_load((ROOT / "helm" / "values.yaml").read_text(encoding="utf-8"))
    return _limit_mb(values["manager"]), _limit_mb(values["providers"]["hosted"]["server"])


def _limit_mb(component: dict[str, Any]) -> int:
    quantity: str = component["resources"]["limits"]["memory"]
    return int(quantity[:-2]) * _UNITS_MB[quantity[-2:]]
