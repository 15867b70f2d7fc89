"""Test harness with the hosted controllers and fake name servers. Tests write ZoneUnits in place of core."""

import asyncio
from collections.abc import Iterable, Mapping
from contextlib import AsyncExitStack
from datetime import timedelta
from pathlib import Path
from typing import Any

from controllers.api.condition import Condition, find_condition
from controllers.api.group import (
    CORE_FINALIZER,
    CRDS,
    HOSTED_ZONES,
    NAMESPACES,
    PROVIDERS,
    ZONE_CLASSES,
    ZONE_UNITS,
)
from controllers.api.provider import parse_provider
from controllers.api.zone_class import parse_zone_class
from controllers.api.zone_unit import UnitRecordSetStatus, ZoneUnit, parse_zone_unit, part_name
from controllers.core.providercontract.conversion import ConversionClient
from controllers.manifests import definitions
from controllers.probe.address import DNS_PORT
from controllers.probe.client import NetworkDnsClient
from controllers.probe.prober import Prober
from controllers.providers.hosted.config import HostedConfig, Intervals
from controllers.providers.hosted.contract import provider_manifest
from controllers.providers.hosted.wiring import lead
from controllers.providers.hosted.zoneunit.view import HostedInformers
from controllers.providers.registration import ProviderContext
from controllers.providers.shared.context import SharedInformers
from controllers.runtime.recorder import EventRecorder
from lib.base.timestamp import utc_now
from lib.kube.client import Client
from lib.kube.errors import KubeError
from lib.kube.informer import Informer
from lib.kube.objects import ObjectKey
from tests.controllers.core.providercontract.fake_webhook import LocalResolver
from tests.controllers.providers.hosted.fake_name_server import FakeNameServer, publish_endpoints
from tests.support import objects
from tests.support.installation import ApiHarness
from tools.polling import wait_until

SYSTEM = "dns-system"
TEAM = "team"
INTERVALS = Intervals(
    served_check_s=None,  # The fake name servers answer no queries.
    pending_s=0.1,
    outage_s=0.6,
    page_retention_s=60.0,
    rejection_retry_s=1.0,
    resync_s=600.0,
    min_alias_refresh_s=0.1,
)
PARAMETERS: dict[str, Any] = {"nameServers": [{"name": "ns1.dns.test"}, {"name": "ns2.dns.test"}]}


def item(
    name: str,
    address: str = "192.0.2.1",
    *,
    claim: str | None = None,
    generation: int = 1,
    ttl: int | None = 60,
    **more: Any,
) -> dict[str, Any]:
    """Build a ZoneUnit item of type A."""
    found = {
        "recordSetNamespace": TEAM,
        "recordSetName": claim or name,
        "observedGeneration": generation,
        "name": name,
        "type": "A",
        "a": {"addresses": [address]},
        **more,
    }
    return {**found, "ttl": ttl} if ttl is not None else found


class Harness(ApiHarness):
    """The hosted controllers alone. `stop` takes the name of a manager or a name server."""

    default_namespace = TEAM
    unit_ref = ZONE_UNITS
    hosted_ref = HOSTED_ZONES
    class_ref = ZONE_CLASSES

    def __init__(self, data_dir: Path) -> None:
        super().__init__(data_dir, _install)
        self.config = HostedConfig(namespace=SYSTEM, intervals=INTERVALS)
        self.servers: dict[str, FakeNameServer] = {}
        self.clock_offset = timedelta()

    async def start(self) -> None:
        await super().start()
        await self.start_manager()

    async def start_manager(self, name: str = "manager") -> None:
        """Start the controllers with no in-memory state. Use another `name` to run a second manager."""
        client = self.client
        self.informers = SharedInformers(
            providers=Informer(client, PROVIDERS, parse_provider),
            zone_classes=Informer(client, ZONE_CLASSES, parse_zone_class),
            zone_units=Informer(client, ZONE_UNITS, parse_zone_unit),
        )
        self.informers.register_indexes()
        self.own = own = HostedInformers.create(client, self.config)
        informers: tuple[Informer[Any], ...] = (
            self.informers.providers,
            self.informers.zone_classes,
            self.informers.zone_units,
            *own.all,
        )
        self.watch(*informers)
        self.run_task(name, self._run_manager(own, informers))
        for informer in informers:
            await informer.synced.wait()

    async def start_servers(self, *names: str, ready: bool = True) -> None:
        """Start name servers and publish their endpoints."""
        for name in names:
            server = self.servers[name] = FakeNameServer(self.client, name)
            self.run_task(name, server.run())
        await self.publish_endpoints(**dict.fromkeys(self.servers, ready))

    async def publish_endpoints(self, **ready: bool) -> None:
        await publish_endpoints(self.client, SYSTEM, self.config.server_service, ready)

    async def zone_class(self, name: str = "hosted", **spec: Any) -> None:
        await self.add(objects.zone_class(name, spec={"parameters": PARAMETERS, **spec}))

    async def unit(
        self,
        name: str,
        items: list[dict[str, Any]],
        *,
        domain: str = "example.test",
        part: int = 0,
        parts: tuple[int, ...] = (),
        generation: int = 1,
        controller: str | None = None,
    ) -> None:
        """Create a ZoneUnit part."""
        zone = {
            "ref": {"namespace": TEAM, "name": name},
            "observedGeneration": generation,
            "domainName": domain,
            "zoneClassRef": {"namespace": TEAM, "name": "hosted"},
            "controllerName": controller or objects.CONTROLLER,
        }
        spec = {"provider": objects.PROVIDER, "zone": zone, "part": part, "parts": list(parts), "recordSets": items}
        await self.create(ZONE_UNITS, part_name(name, part), spec, finalizers=[CORE_FINALIZER])

    async def edit(self, name: str, items: list[dict[str, Any]]) -> int:
        """Replace the items of a part; returns its new generation."""
        obj = await self.client.patch_merge(ZONE_UNITS, {"spec": {"recordSets": items}}, namespace=TEAM, name=name)
        return int(obj["metadata"]["generation"])

    async def delete_unit(self, name: str) -> None:
        """Delete a part and drop core's finalizer once the provider has dropped its own, as core does."""
        await self.client.delete(ZONE_UNITS, namespace=TEAM, name=name)

        async def released() -> bool:
            obj = await self.client.get(ZONE_UNITS, namespace=TEAM, name=name)
            return bool(obj["metadata"]["finalizers"] == [CORE_FINALIZER])

        await wait_until(released)
        await self.client.patch_merge(ZONE_UNITS, {"metadata": {"finalizers": None}}, namespace=TEAM, name=name)

    def cached_unit(self, name: str) -> ZoneUnit | None:
        return self.informers.zone_units.get(ObjectKey(TEAM, name))

    def zone_condition(self, name: str, kind: str = "Programmed") -> Condition | None:
        unit = self.cached_unit(name)
        return find_condition(unit.status.zone.conditions, kind) if unit is not None and unit.status.zone else None

    def entry(self, unit: str, claim: str) -> UnitRecordSetStatus | None:
        """Return a RecordSet's entry in the ZoneUnit status."""
        found = self.cached_unit(unit)
        entries = found.status.record_sets if found is not None else ()
        return next((entry for entry in entries if entry.record_set_name == claim), None)

    def is_deleted(self, unit: str, claim: str) -> bool:
        entry = self.entry(unit, claim)
        return entry is not None and bool(entry.deletion_completed)

    def programmed(self, unit: str, claim: str) -> Condition | None:
        entry = self.entry(unit, claim)
        return find_condition(entry.conditions, "Programmed") if entry is not None else None

    def has_reason(self, condition: Condition | None, status: str, reason: str) -> bool:
        return condition is not None and (condition.status, condition.reason) == (status, reason)

    def is_programmed(self, unit: str, claim: str, generation: int = 1) -> bool:
        entry = self.entry(unit, claim)
        current = entry is not None and entry.observed_generation == generation
        return current and self.has_reason(self.programmed(unit, claim), "True", "Programmed")

    def caught_up(self, name: str) -> bool:
        unit = self.cached_unit(name)
        return unit is not None and unit.status.observed_generation == unit.meta.generation

    async def hosted(self, name: str) -> dict[str, Any] | None:
        """Fetch a HostedZone, or return None if it does not exist."""
        return await self.find(HOSTED_ZONES, name)

    async def pages(self) -> set[str]:
        found = await self.client.list(HOSTED_ZONES, namespace=TEAM)
        return {obj["metadata"]["name"] for obj in found.items if "page" in obj["spec"]}

    async def wait_until_idle(self) -> None:
        """Wait until the informers have been idle for longer than the pending status delay."""
        while await self.wait_for_change(4 * INTERVALS.pending_s):
            pass

    async def _run_manager(self, own: HostedInformers, informers: Iterable[Informer[Any]]) -> None:
        recorder = EventRecorder(self.client, "hosted")
        context = ProviderContext(
            self.client,
            self.informers,
            recorder,
            wall_clock=lambda: utc_now() + self.clock_offset,
        )
        async with AsyncExitStack() as stack, asyncio.TaskGroup() as tasks:
            tasks.create_task(recorder.run())
            for informer in informers:
                tasks.create_task(informer.run())
            for informer in informers:
                await informer.synced.wait()
            converter = ConversionClient(LocalResolver())
            prober = Prober(NetworkDnsClient(), DNS_PORT)
            self.provider = await stack.enter_async_context(
                lead(context, own, prober, self.config, converter=converter)
            )
            tasks.create_task(self.provider.conversions.run())
            for controller in self.provider.controllers:
                tasks.create_task(controller.run())


async def _install(client: Client) -> None:
    for definition in definitions():
        await client.create(CRDS, definition)
    await client.create(NAMESPACES, objects.new_namespace(SYSTEM))
    await wait_until(lambda: _are_served(client), "the CRDs")
    await client.create(PROVIDERS, provider_manifest())


async def _are_served(client: Client) -> bool:
    try:
        for ref in (PROVIDERS, ZONE_CLASSES, ZONE_UNITS, HOSTED_ZONES):
            await client.list(ref)
    except KubeError:
        return False
    return True


def keys(found: Mapping[tuple[str, str], Any]) -> set[str]:
    """Return the owner names of served record sets."""
    return {name for name, _ in found}
