"""Parent and child Zones that a test reconciles on demand, to see which Zone has authority over a name."""

from dataclasses import replace
from typing import Any

from controllers.api.record_set import RecordSet
from controllers.api.zone import Zone, ZoneStatus
from controllers.api.zone_unit import ZoneUnit
from controllers.core.preview.zone_diff import ClusterState
from controllers.core.state.authority import ZoneDirectory, domain_keys
from controllers.core.state.inputs import class_key_of, zone_key_of
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.composition import Composition
from lib.kube.objects import ObjectKey, ObjectMeta
from tests.controllers.core import build

OK, DENIED, CONFLICT = "Accepted", "DeniedByPolicy", "RecordSetConflict"
LABELS = {name: {"team": name} for name in "abc"}
NAMESPACES = {ObjectKey("", name): ObjectMeta(name, labels=labels) for name, labels in LABELS.items()}
RDATA = {"DNAME": "example.net.", "DS": "1 13 99 ab"}
PARENT, CHILD = "a/example.com", "b/team.example.com"


def key(zone: str) -> ObjectKey:
    return ObjectKey(*zone.split("/"))


def selector(namespace: str) -> dict[str, Any]:
    return {"selector": {"matchLabels": LABELS[namespace]}}


class Cluster:
    """Zones named `namespace/domain` that share a ZoneClass and are reconciled on demand."""

    def __init__(self, **allowed: Any) -> None:
        shared = build.zone_class(allowedZones={"namespaces": {"from": "All"}, **allowed})
        self.classes = {shared.key: shared}
        self.zones: dict[ObjectKey, Zone] = {}
        self.records: dict[ObjectKey, RecordSet] = {}
        self.units: dict[ObjectKey, ZoneUnit] = {}
        self.directory = ZoneDirectory(
            lambda at: [each for each in self.zones.values() if at in domain_keys(each.spec.domain_name)],
            lambda at: [each for each in self.units.values() if at in domain_keys(each.spec.zone.domain_name)],
            self.zones.get,
            self.classes.get,
            self.records.get,
            NAMESPACES.get,
        )

    def declare(self, zone: str, *grants: str, **spec: Any) -> None:
        """Store a Zone with grants of the form `namespace pattern type...`."""
        at = key(zone)
        allowed = [
            {"namespaces": selector(namespace), "records": [{"name": {"pattern": pattern}, "types": types}]}
            for namespace, pattern, *types in map(str.split, grants)
        ]
        defaults: dict[str, Any] = {"domainName": at.name, "zoneClassRef": {"namespace": "team", "name": "hosted"}}
        found = build.zone(allowedRecordSets=allowed, **defaults | spec)
        self.zones[at] = replace(found, meta=ObjectMeta.parse({"metadata": build.meta(at.namespace, at.name)}))

    def zone(self, zone: str, *grants: str, **spec: Any) -> str:
        self.declare(zone, *grants, **spec)
        return self.reason(zone)

    def reason(self, zone: str) -> str:
        acceptance = self._reconcile(key(zone)).zone_result
        assert acceptance is not None
        return acceptance.reason

    def record(self, text: str, zone: str = PARENT, **metadata: Any) -> str:
        """Create `namespace name` (A), `namespace name server` (NS) or `namespace name TYPE`; return its reason."""
        namespace, name, *servers = text.split()
        spec: dict[str, Any] = {"type": "NS", "ns": {"nameServers": servers}} if servers else {}
        if servers and servers[0] in RDATA:
            spec = {"type": servers[0], "rdata": [RDATA[servers[0]]]}
        spec["zoneRef"] = {"namespace": key(zone).namespace, "name": key(zone).name}
        claim = build.record_set(f"r{len(self.records)}", name, namespace=namespace, metadata=metadata, **spec)
        self.records[claim.key] = claim
        return self._reconcile(key(zone)).record_results[claim.key].reason

    def report(self, zone: str, status: str, reason: str) -> None:
        """Store a Zone's Accepted condition."""
        reported = ZoneStatus.model_validate({"conditions": [build.condition("Accepted", status, reason)]})
        self.zones[key(zone)] = replace(self.zones[key(zone)], status=reported)

    def world(self) -> ClusterState:
        providers = {build.provider().key: build.provider()}
        return ClusterState(providers, self.classes, dict(self.zones), dict(self.records), dict(self.units), NAMESPACES)

    def _reconcile(self, at: ObjectKey) -> Composition:
        zone, units = self.zones[at], [self.units[at]] if at in self.units else []
        claims = [claim for claim in self.records.values() if zone_key_of(claim) == at]
        zone_class = self.classes.get(class_key_of(zone))
        inputs = build.inputs(*claims, zone=zone, zone_class=zone_class, units=units, labels=LABELS)
        composition = compose(replace(inputs, key=at, authority=self.directory.evaluate(zone)))
        assert not composition.delete_units
        if composition.parts:
            self.units[at] = replace(build.unit(composition.parts[0]), meta=zone.meta)
        return composition
