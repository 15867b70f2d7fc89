"""Create the Zones and RecordSets for controller benchmarks and wait until they are Programmed."""

import asyncio
import time
from collections.abc import Callable, Sequence
from contextlib import aclosing, suppress
from pathlib import Path
from typing import Any, Final

from controllers.api.group import API_VERSION, RECORD_SETS, ZONE_CLASSES, ZONES
from lib.kube.client import Client, WatchEventType
from lib.kube.config import connect
from lib.kube.errors import Gone
from lib.kube.objects import ResourceRef
from lib.zonemodel.hosted_zone import GROUP as HOSTED

NAMESPACE: Final = "default"
PROVIDER: Final = {"name": HOSTED, "version": "v1alpha1"}

type Predicate = Callable[[dict[str, Any]], bool]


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
EDIT_TIMEOUT_S: Final = 60.0


async def apply_zones(client: Client, zones: int, records_per_zone: int) -> None:
    """Create the ZoneClass, the Zones and their RecordSets."""
    await client.create(ZONE_CLASSES, zone_class())
    for number in range(zones):
        await client.create(ZONES, zone(number))
    claims = [record_set(number, record) for record in range(records_per_zone) for number in range(zones)]
    await create_all(client, claims)


async def create_all(client: Client, manifests: Sequence[dict[str, Any]], ref: ResourceRef = RECORD_SETS) -> None:
    """Create objects concurrently."""
    remaining = iter(manifests)

    async def create() -> None:
        for manifest in remaining:
            await client.create(ref, manifest)

    async with asyncio.TaskGroup() as tasks:
        for _ in range(CONCURRENCY):
            tasks.create_task(create())


async def edit_record(client: Client, zone_number: int, number: int, address: str) -> dict[str, Any]:
    """Change the address of a RecordSet, and return the object."""
    name = record_set(zone_number, number)["metadata"]["name"]
    patch = {"spec": {"a": {"addresses": [address]}}}
    return await client.patch_merge(RECORD_SETS, patch, name=name, namespace=NAMESPACE)


async def wait_for_edit(client: Client, edited: dict[str, Any], timeout_s: float = EDIT_TIMEOUT_S) -> None:
    """Wait until the result of `edit_record` is Programmed, or raise TimeoutError."""
    metadata = edited["metadata"]
    events = client.watch(
        RECORD_SETS,
        namespace=NAMESPACE,
        resource_version=metadata["resourceVersion"],
        field_selector=f"metadata.name={metadata['name']}",
        timeout_s=timeout_s,
        bookmarks=False,
    )
    async with aclosing(events):
        async for event in events:
            if is_programmed(event.object):
                return
    raise TimeoutError(f"RecordSet {metadata['name']} was not Programmed within {timeout_s:g} s")


async def wait_until_programmed(client: Client, count: int, timeout_s: float) -> None:
    """Wait until `count` RecordSets are Programmed at their current generation, or raise TimeoutError."""
    await wait_until_ready(client, RECORD_SETS, is_programmed, count, timeout_s)


async def wait_until_ready(client: Client, ref: ResourceRef, is_ready: Predicate, count: int, timeout_s: float) -> None:
    """Wait until `is_ready` is true for `count` objects of a kind, or raise TimeoutError."""
    async with asyncio.timeout(timeout_s):
        while True:
            with suppress(Gone):
                if await _watch_until_ready(client, ref, is_ready, count):
                    return


async def _watch_until_ready(client: Client, ref: ResourceRef, is_ready: Predicate, count: int) -> bool:
    """Return False if the watch ends first. Polling would cost the API server more than the work that is measured."""
    ready: set[str] = set()
    async for page in client.list_pages(ref, namespace=NAMESPACE):
        ready.update(each["metadata"]["name"] for each in page.items if is_ready(each))
        version = page.resource_version
    if len(ready) >= count:
        return True
    events = client.watch(ref, namespace=NAMESPACE, resource_version=version, bookmarks=False)
    async with aclosing(events):
        async for event in events:
            ready.discard(event.object["metadata"]["name"])
            if event.type is not WatchEventType.DELETED and is_ready(event.object):
                ready.add(event.object["metadata"]["name"])
            if len(ready) >= count:
                return True
    return False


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


def is_programmed(claim: dict[str, Any]) -> bool:
    generation = claim["metadata"]["generation"]
    return any(
        each["type"] == "Programmed" and each["status"] == "True" and each.get("observedGeneration") == generation
        for each in claim.get("status", {}).get("conditions", ())
    )
