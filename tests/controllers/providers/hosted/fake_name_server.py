"""A fake name server that validates HostedZone snapshots and reports status but does not answer queries."""

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from controllers.api.group import ENDPOINT_SLICES, HOSTED_ZONES
from lib.kube.client import Client
from lib.kube.errors import NotFound
from lib.kube.informer import Change, Informer
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import HostedZoneSpec, Page
from lib.zonemodel.snapshot import Snapshot, SnapshotError, assemble


@dataclass(frozen=True)
class ObservedZone:
    generation: int
    spec: HostedZoneSpec


def parse_observed_zone(obj: Mapping[str, Any]) -> ObservedZone:
    return ObservedZone(obj["metadata"]["generation"], HostedZoneSpec.model_validate(obj["spec"]))


@dataclass
class FakeNameServer:
    """A server that loads every HostedZone unless paused. Set `rejection` to reject snapshots with that message."""

    client: Client
    name: str
    served: dict[ObjectKey, Snapshot] = field(default_factory=dict)
    serials: list[int] = field(default_factory=list)
    paused: bool = False
    rejection: str = ""
    reports: int = 0

    def __post_init__(self) -> None:
        self.informer = Informer(self.client, HOSTED_ZONES, parse_observed_zone)
        self._wake = asyncio.Event()
        self._reported: dict[ObjectKey, tuple[int, str]] = {}

    async def run(self) -> None:
        self.informer.subscribe(self._on_change)
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(self.informer.run())
            while True:
                await self._wake.wait()
                self._wake.clear()
                if not self.paused:
                    await self._watch()

    def resume(self) -> None:
        self.paused = False
        self._wake.set()

    def records(self, key: ObjectKey) -> dict[tuple[str, str], Any]:
        """Return a zone's loaded record sets by name and type."""
        snapshot = self.served.get(key)
        return {(each.name, each.type): each for each in snapshot.record_sets} if snapshot is not None else {}

    def _on_change(self, change: Change[ObservedZone]) -> None:
        self._wake.set()

    async def _watch(self) -> None:
        zones = {key: seen for key, seen in self.informer.items() if seen.spec.page is None}
        for key in self.served.keys() - zones.keys():
            del self.served[key]
            self._reported.pop(key, None)
        for key, seen in zones.items():
            if self._reported.get(key) != (seen.generation, self.rejection):
                await self._load(key, seen)

    async def _load(self, key: ObjectKey, seen: ObservedZone) -> None:
        before = self.served.get(key)
        rejection = self.rejection
        try:
            snapshot = None if rejection else assemble(seen.spec, self._pages(key))
        except SnapshotError as error:
            snapshot, rejection = None, str(error)
        if isinstance(snapshot, Snapshot):
            self.served[key] = before = snapshot
            self.serials.append(snapshot.serial)
        elif not rejection:
            return
        entry = {
            "name": self.name,
            "observedGeneration": seen.generation,
            "serial": before.serial if before is not None else 0,
            "digest": before.digest if before is not None else "",
            "state": "Rejected" if rejection else "Serving",
            "message": rejection,
            "lastTransitionTime": "2024-05-01T00:00:00Z",
        }
        body = {
            "apiVersion": HOSTED_ZONES.api_version,
            "kind": HOSTED_ZONES.kind,
            "metadata": {"namespace": key.namespace, "name": key.name},
            "status": {"servers": [entry]},
        }
        self._reported[key] = seen.generation, self.rejection
        self.reports += 1
        try:
            await self.client.apply(HOSTED_ZONES, body, manager=self.name, force=True, subresource="status")
        except NotFound:
            return

    def _pages(self, key: ObjectKey) -> dict[str, Page]:
        return {
            other.name: seen.spec.page
            for other, seen in self.informer.items()
            if seen.spec.page is not None and other.namespace == key.namespace
        }


async def publish_endpoints(client: Client, namespace: str, service: str, ready: Mapping[str, bool]) -> None:
    """Write the server Service's EndpointSlice. `ready` maps server names to readiness."""
    endpoints = [
        {
            "addresses": [f"192.0.2.{number}"],
            "conditions": {"ready": is_ready},
            "targetRef": {"kind": "Pod", "namespace": namespace, "name": name},
        }
        for number, (name, is_ready) in enumerate(ready.items(), 1)
    ]
    body = {
        "apiVersion": ENDPOINT_SLICES.api_version,
        "kind": ENDPOINT_SLICES.kind,
        "metadata": {
            "namespace": namespace,
            "name": f"{service}-abcde",
            "labels": {"kubernetes.io/service-name": service},
        },
        "addressType": "IPv4",
        "endpoints": endpoints,
        "ports": [{"name": "dns", "port": 53, "protocol": "UDP"}],
    }
    await client.apply(ENDPOINT_SLICES, body, manager="endpointslice-controller", force=True)
