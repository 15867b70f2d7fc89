"""A test Provider. The test acts as its controller by writing ZoneClass and ZoneUnit status."""

import base64
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from controllers.api.group import PROVIDERS, ZONE_CLASSES, ZONE_UNITS
from tests.product.claim import ZONE, ZONE_CLASS, Claim
from tests.product.harness import Harness, Object
from tests.support.objects import manifest

NOW = "2026-01-01T00:00:00Z"
ABOUT = "Test schema."
TYPES = ["A", "TXT"]
IDENTITY = {"resource": {"group": "contract.test", "kind": "Account"}}
BUNDLE = base64.b64encode(b"-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n").decode()
UNREACHABLE = {
    "clientConfig": {"service": {"namespace": "contract-test", "name": "missing"}, "caBundle": BUNDLE},
    "timeoutSeconds": 1,
}

type ReportedConditions = tuple[str, str, str]
"""A condition's type, status and reason."""


def version(name: str = "v1", *, storage: bool = True, **parts: Any) -> Object:
    """Return a Provider version, with `parts` overriding its fields."""
    return {"name": name, "served": True, "storage": storage, "recordSet": {"supportedTypes": TYPES}, **parts}


def payload(**properties: Mapping[str, Any]) -> Object:
    """Return a payload schema with these properties."""
    described = {name: {"description": ABOUT, **each} for name, each in properties.items()}
    return {"openAPIV3Schema": {"type": "object", "description": ABOUT, "properties": described}}


def texts_of_one_version(kind: str, field: str, to_storage: Object) -> list[Object]:
    """Return two Provider versions that allow different values for the payload's `mode` field."""
    others: Object = {"supportedTypes": TYPES} if kind == "recordSet" else {}
    old, new = ({"schemas": {field: payload(mode={"type": "string", "enum": [mode]})}, **others} for mode in ("a", "b"))
    converted = {**old, "conversion": {"toStorage": to_storage}}
    return [{**version(storage=False), kind: converted}, {**version("v2"), kind: new}]


@dataclass(frozen=True, slots=True)
class FakeProvider:
    """A Provider private to one test."""

    harness: Harness

    @property
    def name(self) -> str:
        return f"{self.harness.namespace}.contract.test"

    async def install(self, *versions: Object) -> None:
        """Apply the Provider, by default with one minimal version."""
        spec = {"display": {"name": "Contract"}, "versions": list(versions or [version()])}
        obj = {"apiVersion": PROVIDERS.api_version, "kind": "Provider", "metadata": {"name": self.name}, "spec": spec}
        await self.harness.client.apply(PROVIDERS, obj, manager="test", force=True)

    async def uninstall(self) -> None:
        await self.harness.client.delete(PROVIDERS, name=self.name)

    async def apply_class(self, **spec: Any) -> None:
        own = {"provider": self._ref(), "controllerName": f"{self.name}/controller"}
        await self.harness.apply(manifest("ZoneClass", ZONE_CLASS, {**own, **spec}))

    async def apply_zone(self, **spec: Any) -> None:
        own = {"domainName": self.harness.domain, "zoneClassRef": {"name": ZONE_CLASS}, "provider": self._ref()}
        await self.harness.apply(manifest("Zone", ZONE, {**own, **spec}))

    async def apply_record_set(self, each: Claim, **spec: Any) -> None:
        found = each.manifest()
        found["spec"] |= {"provider": self._ref(), **spec}
        await self.harness.apply(found)

    async def set_class_status(self, status: str = "True", reason: str = "Accepted") -> None:
        """Set the ZoneClass's Accepted condition."""
        found = await self.harness.until_exists(ZONE_CLASSES, ZONE_CLASS, lambda _: True)
        generation = found["metadata"]["generation"]
        reported = {
            "observedGeneration": generation,
            "conditions": _conditions([("Accepted", status, reason)], generation),
        }
        await self._write(ZONE_CLASSES, ZONE_CLASS, reported)

    async def set_up(self, *claims: Claim) -> None:
        """Create a Zone and RecordSets and wait for the ZoneUnit, without writing its status."""
        await self.install()
        await self.apply_class()
        await self.set_class_status()
        await self.apply_zone()
        for each in claims:
            await self.apply_record_set(each)
        await self.harness.until_exists(ZONE_UNITS, ZONE, lambda unit: len(_items(unit)) == len(claims))

    async def write_status(
        self, zone: Iterable[ReportedConditions] = (), records: Iterable[ReportedConditions] = ()
    ) -> None:
        """Write conditions for the zone and for every record set to the ZoneUnit status."""
        unit = await self.harness.until_exists(ZONE_UNITS, ZONE, lambda _: True)
        results = [
            {
                "recordSetNamespace": item["recordSetNamespace"],
                "recordSetName": item["recordSetName"],
                "observedGeneration": item["observedGeneration"],
                "conditions": _conditions(records, item["observedGeneration"]),
            }
            for item in _items(unit)
        ]
        reported = {
            "observedGeneration": unit["metadata"]["generation"],
            "zone": {"conditions": _conditions(zone, unit["spec"]["zone"]["observedGeneration"])},
            "recordSets": results,
        }
        await self._write(ZONE_UNITS, ZONE, reported)

    async def write_state(self, state: Object) -> None:
        """Write the provider's state for the entire zone to the ZoneUnit status."""
        await self._write(ZONE_UNITS, ZONE, {"provider": {"state": state}})

    def _ref(self) -> Object:
        return {"name": self.name, "version": "v1"}

    async def _write(self, ref: Any, name: str, status: Object) -> None:
        await self.harness.client.patch_merge(
            ref, {"status": status}, namespace=self.harness.namespace, name=name, subresource="status"
        )


def _items(unit: Object) -> list[Object]:
    return list(unit["spec"].get("recordSets", ()))


def _conditions(reported: Iterable[ReportedConditions], generation: int) -> list[Object]:
    return [
        {
            "type": kind,
            "status": status,
            "reason": reason,
            "message": f"The provider reported {reason}.",
            "observedGeneration": generation,
            "lastTransitionTime": NOW,
        }
        for kind, status, reason in reported
    ]
