"""Create the Zones and RecordSets for controller benchmarks and wait until they are Programmed."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from controllers.api.group import API_VERSION, RECORD_SETS, ZONE_CLASSES, ZONES
from kube.client import Client
from kube.config import connect
from zonemodel.hosted_zone import GROUP as HOSTED

NAMESPACE: Final = "default"
PROVIDER: Final = {"name": HOSTED, "version": "v1alpha1"}


def zone_class() -> dict[str, Any]:
    parameters = {"nameServers": [{"name": "ns1.bench.test", "addresses": ["127.0.0.1"]}]}
    spec = {"provider": PROVIDER, "controllerName": f"{HOSTED}/controller", "parameters": parameters}
    return _manifest("ZoneClass", "bench", spec)


def zone(number: int) -> dict[str, Any]:
    spec = {"domainName": domain(number), "zoneClassRef": {"name": "bench"}, "provider": PROVIDER}
    return _manifest("Zone", f"zone-{number}", spec)


def domain(number: int) -> str:
    return f"zone-{number}.bench.test"


def record_set(zone_number: int, number: int, address: str = "192.0.2.1") -> dict[str, Any]:
    """Return the manifest of an A RecordSet named `host-<number>`."""
    spec = {
        "zoneRef": {"name": f"zone-{zone_number}"},
        "provider": PROVIDER,
        "type": "A",
        "name": f"host-{number}",
        "ttl": 60,
        "a": {"addresses": [address]},
    }
    return _manifest("RecordSet", f"zone-{zone_number}-host-{number}", spec)


def _manifest(kind: str, name: str, spec: dict[str, Any]) -> dict[str, Any]:
    return {
        "apiVersion": API_VERSION,
        "kind": kind,
        "metadata": {"namespace": NAMESPACE, "name": name},
        "spec": spec,
    }


CONCURRENCY: Final = 16
POLL_S: Final = 0.25


async def apply_zones(client: Client, zones: int, records_per_zone: int) -> None:
    """Create the ZoneClass, the Zones and their RecordSets."""
    await client.create(ZONE_CLASSES, zone_class())
    for number in range(zones):
        await client.create(ZONES, zone(number))
    claims = [record_set(number, record) for record in range(records_per_zone) for number in range(zones)]
    await create_all(client, claims)


async def create_all(client: Client, claims: Sequence[dict[str, Any]]) -> None:
    """Create RecordSets concurrently."""
    semaphore = asyncio.Semaphore(CONCURRENCY)

    async def create(claim: dict[str, Any]) -> None:
        async with semaphore:
            await client.create(RECORD_SETS, claim)

    async with asyncio.TaskGroup() as tasks:
        for claim in claims:
            tasks.create_task(create(claim))


async def wait_until_programmed(client: Client, count: int, timeout_s: float, poll_s: float = POLL_S) -> None:
    """Poll until `count` RecordSets are Programmed at their current generation, or raise TimeoutError."""
    async with asyncio.timeout(timeout_s):
        while True:
            claims = (await client.list(RECORD_SETS, namespace=NAMESPACE)).items
            if sum(map(_is_programmed, claims)) >= count:
                return
            await asyncio.sleep(poll_s)


def run_workload(kubeconfig: Path, zones: int, records_per_zone: int, timeout_s: float) -> tuple[float, float]:
    """Return the seconds until all RecordSets are created, and until all are Programmed."""

    async def run() -> tuple[float, float]:
        async with connect(kubeconfig) as client:
            started = time.monotonic()
            await apply_zones(client, zones, records_per_zone)
            created = time.monotonic() - started
            await wait_until_programmed(client, zones * records_per_zone, timeout_s)
            return created, time.monotonic() - started

    return asyncio.run(run())


def _is_programmed(claim: dict[str, Any]) -> bool:
    generation = claim["metadata"]["generation"]
    return any(
        each["type"] == "Programmed" and each["status"] == "True" and each.get("observedGeneration") == generation
        for each in claim.get("status", {}).get("conditions", ())
    )
