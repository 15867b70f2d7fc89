"""Runs `Lifecycle.reconcile` for one ZoneUnit against a FakeService, without an API server."""

import asyncio
from collections.abc import Coroutine, Mapping, Sequence
from copy import deepcopy
from dataclasses import replace
from functools import partial
from types import SimpleNamespace
from typing import Any, cast

from controllers.api.condition import Cause, Condition, ConditionType, find_condition
from controllers.api.group import CORE_FINALIZER, PROVIDER_FINALIZER
from controllers.api.meta import make_parser
from controllers.api.provider import parse_provider
from controllers.api.zone_class import ZoneClass, parse_zone_class
from controllers.api.zone_unit import UnitRecordSetStatus, ZoneUnit, parse_zone_unit
from controllers.providers.shared.api import CreationPolicy, DeletionPolicy, IdentityStatus, Payload
from controllers.providers.shared.context import DOMAIN_INDEX, ControllerContext
from controllers.providers.shared.health.tracker import ProviderHealth
from controllers.providers.shared.lifecycle.model import Item
from controllers.providers.shared.lifecycle.protocol import ApiProvider, Identities, Identity
from controllers.providers.shared.lifecycle.reconciler import Lifecycle
from controllers.providers.shared.ownership import ImportRegistries, OwnershipParameter
from controllers.runtime.writes import send_patches
from dns_api.standalone.patch.json_patch import json_patch
from lib.kube.objects import ObjectKey, ObjectReference
from tests.controllers.providers.shared.example_provider import BINDING, PenSpec, provider_manifest
from tests.controllers.providers.shared.health.fake import FakeChecks
from tests.controllers.providers.shared.lifecycle.fake import CODEC, DOMAIN, NOW, FakeService, item

KEY = ObjectKey("team", "zone")
CREATED = "2026-01-01T00:00:00Z"
PROVIDER = parse_provider(provider_manifest())


def run[T](coroutine: Coroutine[Any, Any, T]) -> T:
    """Run a coroutine in a private event loop. The factory keeps it from replacing the loop of the async tests."""
    with asyncio.Runner(loop_factory=asyncio.new_event_loop) as runner:
        return runner.run(coroutine)


class Parameters(Payload):
    zone_creation_policy: CreationPolicy = CreationPolicy.CREATE
    zone_deletion_policy: DeletionPolicy = DeletionPolicy.RETAIN
    record_deletion_policy: DeletionPolicy = DeletionPolicy.DELETE
    ownership: OwnershipParameter = OwnershipParameter()
    import_registries: ImportRegistries = ()


def metadata(name: str, **more: Any) -> dict[str, Any]:
    return {"namespace": KEY.namespace, "name": name, "uid": name, "generation": 1, "resourceVersion": "1", **more}


def zone_class(identity_name: str | None = "pen", **parameters: Any) -> ZoneClass:
    spec = {
        "provider": BINDING.provider.dump(),
        "controllerName": BINDING.controller_name,
        "identityRef": {"name": identity_name} if identity_name is not None else None,
        "parameters": parameters,
    }
    return parse_zone_class({"metadata": metadata("class"), "spec": spec})


def identity(reason: str = "Ready", message: str = "", **meta: Any) -> Identity:
    """Build an accepted identity whose Ready condition has this reason."""
    common = {"observedGeneration": 1, "lastTransitionTime": CREATED}
    conditions = [
        {**common, "type": "Accepted", "status": "True", "reason": "Accepted"},
        {**common, "type": "Ready", "status": str(reason == "Ready"), "reason": reason, "message": message},
    ]
    manifest = {"metadata": metadata("pen", **meta), "spec": {"colour": "blue"}, "status": {"conditions": conditions}}
    return make_parser(PenSpec, IdentityStatus)(manifest)


class Cluster:
    """The Kubernetes objects of one zone, and their controller. Assign to the attributes between reconciles.

    Attributes:
        converted: Replaces the ZoneClass as the result of its conversion to the storage version.
        conflicting_units: The ZoneUnits of other Zones with the same domain.
        other_parts: Further parts of the zone, which must need no writes.
        absent: The source objects that are known not to exist.
        events: The object name and reason of each Event.
        messages: The message of each Event.
        writes: The ZoneUnit after each patch.
    """

    def __init__(self, *, caches_zone: bool = False, **parameters: Any) -> None:
        self.service = FakeService()
        self.zone_class: ZoneClass | None = zone_class(**parameters)
        self.converted: object = None
        self.identities = {"pen": identity()}
        self.conflicting_units: list[ZoneUnit] = []
        self.other_parts: list[ZoneUnit] = []
        self.absent: set[str] = set()
        self.now = 0.0
        self.events: list[tuple[str, str]] = []
        self.messages: list[str] = []
        self.writes: list[ZoneUnit] = []
        zone = {
            "ref": {"namespace": KEY.namespace, "name": KEY.name},
            "observedGeneration": 1,
            "domainName": DOMAIN,
            "zoneClassRef": {"namespace": KEY.namespace, "name": "class"},
        }
        self.manifest: dict[str, Any] = {
            "metadata": metadata(KEY.name, finalizers=[CORE_FINALIZER], annotations={}, creationTimestamp=CREATED),
            "spec": {"provider": BINDING.provider.dump(), "zone": zone},
            "status": {},
        }
        self.provider = ApiProvider(
            name="test",
            title="Test",
            codec=CODEC,
            identities=Identities("Pen", lambda key: self.identities.get(key.name), lambda pen: pen.spec.colour),
            parse_parameters=lambda fields: Parameters.model_validate(fields or {}),
            adopted_zone_id=lambda spec: (spec.adoption or {}).get("id"),
            connect=lambda *_: self.service,
            caches_zone=caches_zone,
        )
        self.restart()

    def restart(self) -> None:
        self.checks = FakeChecks()
        informers = SimpleNamespace(
            providers=SimpleNamespace(get=lambda _: PROVIDER),
            zone_classes=SimpleNamespace(get=lambda _: self.zone_class),
            zone_units=SimpleNamespace(by_index=self._units_by_index, get=lambda _: None),
        )
        context = ControllerContext(
            informers=cast("Any", informers),
            recorder=cast("Any", SimpleNamespace(event=self._record_event)),
            binding=BINDING,
            stored_classes=cast("Any", SimpleNamespace(get=lambda original, _: self.converted or original)),
            converted_classes=cast("Any", None),
            wall_clock=lambda: NOW,
            now=lambda: self.now,
            health=ProviderHealth(self.checks.monitor),
            is_absent=lambda resource: resource in self.absent,
        )
        client = cast("Any", SimpleNamespace(patch_json=self._patch))
        self._lifecycle = Lifecycle(self.provider, context, partial(send_patches, client))

    def reconcile(self, after_s: float = 0.0) -> float | None:
        """Advance the clock, reconcile once and return the requeue delay."""
        self.now += after_s
        requeue = run(self._lifecycle.reconcile(KEY))
        return requeue.after_s if requeue is not None else None

    def settle(self) -> None:
        """Reconcile as often as it takes to send a change and confirm it."""
        for _ in range(2):
            self.reconcile(self.provider.intervals.change_poll_s)

    def declare(self, *items: Item) -> None:
        self.manifest["spec"]["recordSets"] = [item.source.dump() for item in items]
        self.manifest["metadata"]["generation"] += 1

    def apply(self, *items: Item) -> None:
        self.declare(*items)
        self.settle()

    def adopt(self, zone_id: str) -> None:
        self.manifest["spec"]["zone"]["adoption"] = {"id": zone_id}
        self.manifest["metadata"]["generation"] += 1

    def delete_zone(self) -> None:
        self.manifest["metadata"]["deletionTimestamp"] = CREATED

    def add_older_zone(self, like: Cluster | None = None) -> None:
        """Add another Zone that has recorded the zone ID of `like` or of this cluster, as after a restore."""
        meta = replace(self.unit.meta, name="rival", uid="rival", creation_timestamp="2025-01-01T00:00:00Z")
        self.conflicting_units.append(replace((like or self).unit, meta=meta))

    @property
    def unit(self) -> ZoneUnit:
        return parse_zone_unit(deepcopy(self.manifest))

    @property
    def has_finalizer(self) -> bool:
        return PROVIDER_FINALIZER in self.unit.meta.finalizers

    @property
    def zone_condition(self) -> Condition:
        zone = self.unit.status.zone
        assert zone is not None
        return _programmed(zone.conditions)

    @property
    def names(self) -> list[str]:
        """The relative name of each record at the service."""
        return sorted(record.name.removesuffix(f".{DOMAIN}") for record in self.service.records)

    def entry(self, claim: str = "www", unit: ZoneUnit | None = None) -> UnitRecordSetStatus | None:
        return next((each for each in (unit or self.unit).status.record_sets if each.key.name == claim), None)

    def is_deleted(self, claim: str = "www") -> bool:
        entry = self.entry(claim)
        return entry is not None and bool(entry.deletion_completed)

    def condition(self, claim: str = "www", unit: ZoneUnit | None = None) -> Condition:
        entry = self.entry(claim, unit)
        assert entry is not None
        return _programmed(entry.conditions)

    def cause(self, claim: str = "www") -> Cause | None:
        entry = self.entry(claim)
        assert entry is not None
        return entry.cause

    def _units_by_index(self, index: str, value: object) -> list[ZoneUnit]:
        return [self.unit, *self.conflicting_units] if index == DOMAIN_INDEX else [self.unit, *self.other_parts]

    def _record_event(self, regarding: ObjectReference, kind: str, reason: str, message: str, *_: object) -> None:
        self.events.append((regarding.name, reason))
        self.messages.append(message)

    async def _patch(self, ref: object, operations: Sequence[Mapping[str, Any]], **_: object) -> dict[str, Any]:
        self.manifest = json_patch(deepcopy(self.manifest), [dict(each) for each in operations])
        self.manifest["metadata"]["resourceVersion"] = str(int(self.manifest["metadata"]["resourceVersion"]) + 1)
        self.writes.append(self.unit)
        return self.manifest


def published(*items: Item, **options: Any) -> Cluster:
    """Return a cluster whose zone and records have been created. `options` are passed to Cluster."""
    cluster = Cluster(**options)
    cluster.apply(*items)
    assert all(cluster.condition(item.key.name).reason == "Programmed" for item in items)
    cluster.service.calls.clear()
    return cluster


def _programmed(conditions: Sequence[Condition]) -> Condition:
    condition = find_condition(tuple(conditions), ConditionType.PROGRAMMED)
    assert condition is not None
    return condition


def aaaa(name: str = "www", **fields: Any) -> Item:
    return item("v6", name=name, type="AAAA", aaaa={"addresses": ["2001:db8::66"]}, **fields)
