"""A harness that also runs the example provider, so that RecordSets become Programmed."""

from typing import Any

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONES
from tests.controllers.apps.conftest import EXAMPLE_CONVERSION, NAMESPACE, Harness
from tests.controllers.providers.shared.example_provider import BINDING, PENS
from tools.polling import wait_until

PROVIDER = EXAMPLE_CONVERSION.provider.dump()
READY, UNREADY, CLOSED = {"name": "ready"}, {"name": "unready"}, {"name": "closed", "namespace": "elsewhere"}


class ProviderHarness(Harness):
    """A harness with three ZoneClasses.

    READY works immediately, UNREADY waits for an identity named `later`, and CLOSED rejects Zones from the test
    namespace.
    """

    async def start(self) -> None:
        await super().start()
        await self.create_namespace("elsewhere")
        await self.zone_class("ready", identity="pen")
        await self.zone_class("unready", identity="later")
        await self.zone_class("closed", identity="pen", namespace="elsewhere")
        await self.identity("pen")
        await self.identity("pen", namespace="elsewhere")

    async def zone_class(self, name: str, identity: str, namespace: str = NAMESPACE) -> None:
        spec = {"provider": PROVIDER, "controllerName": BINDING.controller_name, "identityRef": {"name": identity}}
        await self.create(ZONE_CLASSES, name, {**spec, "parameters": {}}, namespace)

    async def identity(self, name: str, namespace: str = NAMESPACE) -> None:
        await self.create(PENS, name, {"colour": "blue"}, namespace)

    async def provider_zone(self, name: str, domain: str, zone_class: dict[str, str], **spec: Any) -> None:
        await self.zone(name, domain, provider=PROVIDER, zone_class=zone_class, **spec)

    async def until_accepted(self, status: str, name: str) -> None:
        """Wait for the Zone's Accepted condition to have the given status."""

        async def has_status() -> bool:
            return (await self.condition(ZONES, name, "Accepted")).get("status") == status

        await wait_until(has_status)

    async def until_programmed(self, name: str) -> None:
        async def programmed() -> bool:
            return name in {each["spec"]["name"] for each in await self.generated() if is_programmed(each)}

        await wait_until(programmed)

    async def until_conflict(self) -> None:
        """Wait for any RecordSet to report RecordSetConflict."""

        async def conflict() -> bool:
            found = [each for one in await self.generated() for each in one.get("status", {}).get("conditions", ())]
            return "RecordSetConflict" in {each["reason"] for each in found}

        await wait_until(conflict)

    async def generated(self) -> list[dict[str, Any]]:
        return list((await self.client.list(RECORD_SETS)).items)

    async def allow_class(self, origin: str) -> None:
        spec = {"allowedZones": {"namespaces": {"from": origin}}}
        await self.client.patch_merge(ZONE_CLASSES, {"spec": spec}, namespace="elsewhere", name="closed")

    async def retarget(self, *addresses: str) -> None:
        spec = {"targets": [{"type": "IPAddress", "value": each} for each in addresses]}
        await self.client.patch_merge(ENDPOINT_RECORD_SETS, {"spec": spec}, namespace=NAMESPACE, name="one")


def is_programmed(record_set: dict[str, Any]) -> bool:
    found = record_set.get("status", {}).get("conditions", ())
    return any((each["type"], each["status"]) == ("Programmed", "True") for each in found)
