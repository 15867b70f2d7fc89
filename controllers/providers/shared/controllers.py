"""The ZoneClass controller of a provider: says of each class of ours whether it can be followed.

Owns `ZoneClass.status` of classes bound to our controller name; others are left alone, unread and unwritten.

`LedgerControllers`: the two controllers that every provider has, and which keys a change of any shared object concerns.

Owns event mapping and registration only; what a provider alone follows it adds with `follow`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, Final, Generic, Protocol, Self, TypeVar

from controllers.api.condition import ConditionStatus, ConditionType, changed_conditions, merge_conditions
from controllers.api.group import ZONE_CLASSES
from controllers.api.provider import Provider
from controllers.api.zone_class import ZoneClass, ZoneClassStatus
from controllers.api.zone_unit import ZoneUnit
from controllers.core.providercontract.conversion import ConversionClient
from controllers.core.providercontract.conversion_queue import (
    CONVERSION_PENDING,
    ConversionQueue,
    Converter,
    ZoneClassConverter,
)
from controllers.probe.prober import Prober, ProbeScheduler
from controllers.providers.shared.api import ProviderBinding
from controllers.providers.shared.context import CLASS_INDEX, ControllerContext, ProviderContext
from controllers.providers.shared.status import build_condition
from controllers.providers.shared.zoneclass_rules import P, ZoneClassRule, evaluate_zone_class, is_managed_class
from controllers.runtime.controller import Controller, Requeue, Watches
from controllers.runtime.recorder import EventType
from kube.errors import NotFound
from kube.informer import Change, Informer
from kube.objects import ObjectKey, ObjectReference


class ZoneClassReconciler(Generic[P]):
    """Reconciles one class by key."""

    def __init__(self, context: ControllerContext, rule: ZoneClassRule[P]) -> None:
        self._context = context
        self._rule = rule

    async def reconcile(self, key: ObjectKey) -> None:
        """Write the class's status when it says something else than it should."""
        context = self._context
        zone_class = context.informers.zone_classes.get(key)
        if zone_class is None or zone_class.deleting or not is_managed_class(zone_class, context.binding):
            context.stored_classes.forget(key)
            return
        provider = context.provider()
        stored = context.stored_classes.get(zone_class, provider)
        if stored is CONVERSION_PENDING:
            return
        condition = evaluate_zone_class(stored, provider, context.binding, self._rule).condition
        desired = build_condition(ConditionType.ACCEPTED, condition, zone_class.meta.generation)
        status = ZoneClassStatus(
            observed_generation=zone_class.meta.generation,
            conditions=merge_conditions(zone_class.status.conditions, [desired], context.now_rfc3339()),
        )
        if status != zone_class.status:
            await self._write_status(zone_class, status)

    async def _write_status(self, zone_class: ZoneClass, status: ZoneClassStatus) -> None:
        meta = zone_class.meta
        patch = {"metadata": {"resourceVersion": meta.resource_version}, "status": status.dump()}
        try:
            await self._context.shared.client.patch_merge(
                ZONE_CLASSES, patch, name=meta.name, namespace=meta.namespace, subresource="status"
            )
        except NotFound:
            return
        regarding = ObjectReference.from_meta(ZONE_CLASSES, meta)
        for condition in changed_conditions(zone_class.status.conditions, status.conditions):
            kind = EventType.NORMAL if condition.status is ConditionStatus.TRUE else EventType.WARNING
            self._context.recorder.event(regarding, kind, condition.reason, condition.message)


T = TypeVar("T")

SETTLE_S: Final = 2.0
WORKERS: Final = 4

AffectedZonesFunc = Callable[[ZoneUnit], Iterable[ObjectKey]]


class ZoneUnitHandler(Protocol):
    """A provider's own reconciler of zones, by the key of their Zone."""

    async def reconcile(self, key: ObjectKey) -> Requeue | None: ...

    def forget_unit(self, key: ObjectKey) -> None:
        """Note that a part of a ledger has gone."""


class ProviderControllers(Generic[P]):
    """Made anew for each leadership, closed at its end.

    `name` is the provider's, for logs and metrics. `make` gets the context and returns the reconciler of zones. `concerned` names the
    zones to look at when a ledger comes, is going or has gone, or its class has changed: by default the ledger's own alone. `converter`
    asks the conversion webhook of our Provider, if it has one.
    """

    def __init__(
        self,
        name: str,
        context: ProviderContext,
        binding: ProviderBinding,
        rule: ZoneClassRule[P],
        make_reconciler: Callable[[ControllerContext], ZoneUnitHandler],
        *,
        affected_zones: AffectedZonesFunc | None = None,
        converter: Converter | None = None,
        workers: int = WORKERS,
        settle_s: float = SETTLE_S,
    ) -> None:
        self._informers = context.informers
        self._binding = binding
        self._affected_zones = affected_zones or keys_for_zone_unit
        self.conversions = ConversionQueue(converter or ConversionClient(), self.enqueue_class)
        controller_context = ControllerContext(context, binding, ZoneClassConverter(self.conversions, binding.provider))
        self._reconciler = make_reconciler(controller_context)
        classes = ZoneClassReconciler(controller_context, rule)
        self.zone_classes: Controller[ObjectKey] = Controller(f"{name}-zone-class", classes.reconcile, workers=1)
        self.zone_units: Controller[ObjectKey] = Controller(
            f"{name}-zone-unit", self._reconciler.reconcile, workers=workers, max_cooldown_s=settle_s
        )
        self._events = Watches()
        self._register_watches()

    @property
    def controllers(self) -> tuple[Controller[ObjectKey], ...]:
        return self.zone_classes, self.zone_units

    def close(self) -> None:
        """Stop following the caches."""
        self._events.close()

    def watch(self, informer: Informer[T], keys: Callable[[Change[T]], Iterable[ObjectKey]]) -> None:
        """Have the zones `keys(change)` looked at whenever an object of a provider's own cache changes."""
        self._events.watch(informer, keys, self.zone_units)

    def enqueue_class(self, key: ObjectKey) -> None:
        """Look at a class and its zones again: something that it depends on has changed."""
        self.zone_classes.enqueue(key)
        for zone in self.zones_using_class(key):
            self.zone_units.enqueue(zone)

    def zones_using_class(self, key: ObjectKey) -> Iterator[ObjectKey]:
        """Yield the zones of a class and those that are concerned with them."""
        for unit in self._informers.zone_units.by_index(CLASS_INDEX, key):
            yield from self._affected_zones(unit)

    def all_zones(self) -> Iterator[ObjectKey]:
        """Yield every zone that has a ledger, whosever it is."""
        yield from (unit.spec.zone.ref.key for _, unit in self._informers.zone_units.items() if unit.spec.part == 0)

    def classes_for_provider(self, change: Change[Provider]) -> Iterator[ObjectKey]:
        """Every class, when it is our Provider that changed."""
        if change.key.name == self._binding.provider_name:
            yield from (key for key, _ in self._informers.zone_classes.items())

    def zones_for_provider(self, change: Change[Provider]) -> Iterator[ObjectKey]:
        """Every zone, when it is our Provider that changed."""
        if change.key.name == self._binding.provider_name:
            yield from self.all_zones()

    def zones_for_zone_class(self, change: Change[ZoneClass]) -> Iterator[ObjectKey]:
        """The zones of the class; a change of its status concerns none."""
        if change.old is not None and change.new is not None and change.old.spec == change.new.spec:
            return
        yield from self.zones_using_class(change.key)

    def zones_for_zone_unit(self, change: Change[ZoneUnit]) -> Iterator[ObjectKey]:
        """The zone of the part; when the ledger came, is going or has gone, every zone concerned too."""
        old, new = change.old, change.new
        if new is None:
            self._reconciler.forget_unit(change.key)
        for unit in old_and_new(change):
            yield unit.spec.zone.ref.key
        if old is None or new is None or old.deleting != new.deleting:
            for unit in old_and_new(change):
                yield from self._affected_zones(unit)

    def _register_watches(self) -> None:
        informers, events = self._informers, self._events
        events.watch(informers.zone_classes, keys_for_zone_class, self.zone_classes)
        events.watch(informers.providers, self.classes_for_provider, self.zone_classes)
        events.watch(informers.zone_classes, self.zones_for_zone_class, self.zone_units)
        events.watch(informers.providers, self.zones_for_provider, self.zone_units)
        events.watch(informers.zone_units, self.zones_for_zone_unit, self.zone_units)


class ProbingProvider(Generic[P]):
    """What a provider that asks name servers runs while its manager leads; a zone is looked at after each round over it.

    A provider makes `ledger` of its own, with reconcilers that ask the `desk`.
    """

    provider_controllers: ProviderControllers[P]

    def __init__(self, name: str, context: ProviderContext, prober: Prober) -> None:
        self.scheduler = ProbeScheduler(name, prober.probe, self._enqueue_zone, context.clock)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.provider_controllers.close()

    @property
    def controllers(self) -> Sequence[Controller[Any]]:
        return *self.provider_controllers.controllers, *self.scheduler.controllers

    @property
    def conversions(self) -> ConversionQueue:
        return self.provider_controllers.conversions

    def _enqueue_zone(self, zone: ObjectKey) -> None:
        self.provider_controllers.zone_units.enqueue(zone)


def keys_for_zone_class(change: Change[ZoneClass]) -> Iterator[ObjectKey]:
    """The class itself."""
    yield change.key


def keys_for_zone_unit(unit: ZoneUnit) -> Iterator[ObjectKey]:
    """The zone of a part of a ledger."""
    yield unit.spec.zone.ref.key


def old_and_new(change: Change[T]) -> list[T]:
    """Return the states of the object before and after, as far as there are any."""
    return [obj for obj in (change.old, change.new) if obj is not None]
