"""Whether the memory of `dns-api up` levels off while records are edited and Ingresses come and go.

The zone keeps its size. Each round edits a few records at once, creates Ingresses with names that were never used, and deletes
those of an earlier round. Caches and histories fill up at first, so the target is for the second half of the run.
"""

import asyncio
from collections.abc import Iterator
from typing import Any, Final

from bench import workload
from bench.edit import wait_for_answer
from bench.report import Measurement
from bench.standalone_process import StandaloneProcess, run_standalone
from controllers.apps.source.ingress import INGRESSES
from lib.kube.client import Client
from lib.kube.config import connect

EDITS: Final = 20_000
ZONE_SIZE: Final = 200
EDITS_PER_ROUND: Final = 20
INGRESSES_PER_ROUND: Final = 3
LIVE_INGRESSES: Final = 60
"""Enough that an Ingress is published before its turn to be deleted comes, so that the rounds rarely wait."""
READINGS: Final = 10
MAX_LATE_GROWTH: Final = 1.02
_TARGET: Final = "192.0.2.80"
_TIMEOUT_S: Final = 300.0


def measure(edits: int = EDITS) -> Iterator[Measurement]:
    rounds = max(edits // READINGS // EDITS_PER_ROUND, 1)
    with run_standalone(options=("--ingress-source-enabled", "--log-level=error")) as up:
        workload.run_workload(up.kubeconfig, 1, ZONE_SIZE, _TIMEOUT_S)
        yield Measurement("Memory before the first edit", up.memory_mb(), "MB")
        readings_mb = []
        for start in range(0, READINGS * rounds, rounds):
            asyncio.run(_run_rounds(up, range(start, start + rounds)))
            readings_mb.append(up.memory_mb())
            done = start + rounds
            title = f"Memory after {done * EDITS_PER_ROUND:,} edits and {done * INGRESSES_PER_ROUND:,} Ingresses"
            yield Measurement(title, readings_mb[-1], "MB")
    growth = readings_mb[-1] / readings_mb[READINGS // 2 - 1]
    yield Measurement("Memory at the end / after half of the edits", growth, "x", MAX_LATE_GROWTH)


async def _run_rounds(up: StandaloneProcess, numbers: range) -> None:
    async with connect(up.kubeconfig) as client:
        for number in numbers:
            await _run_round(up, client, number)


async def _run_round(up: StandaloneProcess, client: Client, number: int) -> None:
    for ingress in range(number * INGRESSES_PER_ROUND, (number + 1) * INGRESSES_PER_ROUND):
        await client.create(INGRESSES, _build_ingress(ingress))
        if ingress >= LIVE_INGRESSES:
            name = f"app-{ingress - LIVE_INGRESSES}"
            wait_for_answer(up.dns_port, f"{name}.{workload.domain(0)}", _TARGET, timeout_s=_TIMEOUT_S)
            await client.delete(INGRESSES, name=name, namespace=workload.NAMESPACE)
    first, address = number * EDITS_PER_ROUND, f"198.51.100.{number * EDITS_PER_ROUND // ZONE_SIZE % 250 + 1}"
    records = [edit % ZONE_SIZE for edit in range(first, first + EDITS_PER_ROUND)]
    await asyncio.gather(*(workload.edit_record(client, 0, record, address) for record in records))
    wait_for_answer(up.dns_port, f"host-{records[-1]}.{workload.domain(0)}", address, timeout_s=_TIMEOUT_S)


def _build_ingress(number: int) -> dict[str, Any]:
    annotations = {"external-dns.kubernetes.io/target": _TARGET}
    return {
        "apiVersion": INGRESSES.api_version,
        "kind": INGRESSES.kind,
        "metadata": {"namespace": workload.NAMESPACE, "name": f"app-{number}", "annotations": annotations},
        "spec": {"rules": [{"host": f"app-{number}.{workload.domain(0)}"}]},
    }
