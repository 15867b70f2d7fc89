"""A zone that the namespace `team` shares with the tenants `a`, `b` and `c`, composed step by step."""

from dataclasses import replace
from typing import Any

from controllers.api.condition import ConditionResult
from controllers.api.record_set import RecordSet
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.composition import Composition
from lib.kube.objects import ObjectKey
from tests.controllers.core import build

BODIES: dict[str, dict[str, Any]] = {
    "A": {"a": {"addresses": ["192.0.2.1"]}},
    "AAAA": {"aaaa": {"addresses": ["2001:db8::1"]}},
    "CNAME": {"cname": {"target": "x.test"}},
    "TXT": {"txt": {"values": ["x"]}},
    "MX": {"mx": {"records": [{"preference": 1, "exchange": "x.test"}]}},
    "NS": {"ns": {"nameServers": ["ns.test"]}},
    "HTTPS": {"https": {"records": [{"priority": 0, "target": "x.test"}]}},
    "SVCB": {"svcb": {"records": [{"priority": 0, "target": "x.test"}]}},
    "DNAME": {"rdata": ["x.test."]},
}
LABELS = {name: {"name": name} for name in ("team", "a", "b", "c", "endpoints")}
CONTRACT = {"supportedTypes": build.TYPES, "extendedTypes": ["DNAME", "HTTPS", "SVCB"]}
PROVIDERS = {
    atomic: build.provider(recordSet=CONTRACT, zoneUnit={"atomicReplacement": atomic}) for atomic in (True, False)
}


def grant(namespaces: str, pattern: str = ".*", *types: str, **more: Any) -> dict[str, Any]:
    """Grant a pattern to space-separated namespaces. The default is all types."""
    selector = {"matchExpressions": [{"key": "name", "operator": "In", "values": namespaces.split()}]}
    records = [{"name": {"pattern": pattern}, "types": list(types or BODIES)}]
    return {"namespaces": {"selector": selector}, "records": records, **more}


class SharedZone:
    """Records are written as `namespace name TYPE`, and each is younger than those before it."""

    def __init__(self, *grants: dict[str, Any], atomic: bool = True) -> None:
        self.spec: dict[str, Any] = {"allowedRecordSets": list(grants or [grant("a b c endpoints")])}
        self.overrides: dict[str, Any] = {}
        """Fields of ZoneInputs."""
        self.claims: dict[str, RecordSet] = {}
        self.units: list[ZoneUnit] = []
        self._provider = PROVIDERS[atomic]

    def declare(self, text: str, **metadata: Any) -> None:
        namespace, name, kind = text.split()
        metadata = {"creationTimestamp": f"2026-11-01T00:00:{len(self.claims):02}Z", **metadata}
        object_name = f"r{len(self.claims)}"
        self.claims[text] = build.record_set(
            object_name, name, namespace=namespace, metadata=metadata, type=kind, **BODIES[kind]
        )

    def add(self, text: str, **metadata: Any) -> str:
        """Create a RecordSet, and return the reason of its Accepted condition."""
        self.declare(text, **metadata)
        return self.result(text).reason

    def delete(self, text: str) -> None:
        claim = self.claims[text]
        self.claims[text] = replace(claim, meta=replace(claim.meta, deletion_timestamp=build.NOW))

    def result(self, text: str) -> ConditionResult:
        return self.reconcile().record_results[self.claims[text].key]

    def reconcile(self) -> Composition:
        inputs = build.inputs(
            *self.claims.values(),
            zone=build.zone(**self.spec),
            provider=self._provider,
            units=self.units,
            labels=LABELS,
        )
        composition = compose(replace(inputs, **self.overrides))
        if composition.parts is not None:
            self.units = build.units(composition)
        return composition

    def finish_deletions(self) -> None:
        """Report all requested deletions as complete."""
        gone = [key for key, item in self._items().items() if item.deletion_requested]
        self.units = [build.unit(unit.spec, gone=gone) for unit in self.units]
        self.reconcile()

    def published(self) -> set[str]:
        self.reconcile()
        live = (item for item in self._items().values() if not item.deletion_requested)
        return {f"{item.record_set_namespace} {item.name} {item.type}" for item in live}

    def _items(self) -> dict[ObjectKey, UnitRecordSet]:
        return {item.key: item for unit in self.units for item in unit.spec.record_sets}
