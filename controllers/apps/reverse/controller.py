"""The controller that keeps automatic PTR records up to date, keyed by the reverse Zone."""

from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from typing import Any, Final

from controllers.api.derived import REVERSE, derivation_of
from controllers.api.record_set import RecordSet
from controllers.api.reverse import PTR_ANNOTATION
from controllers.api.zone import Zone
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_unit import ZoneUnit
from controllers.apps.reverse.index import find_hidden_items
from controllers.apps.reverse.plan import Lookups, ReversePlanner
from controllers.apps.shared.context import AppContext, AttachedApp
from controllers.apps.shared.derived import REJECTED_RETRY_S, is_spec_change, report_problems
from controllers.derived.records import DerivedPlan, apply_derived, plan_removal
from controllers.runtime.controller import BATCH_DELAY_S, Controller, Requeue, Watches, has_changed, old_and_new
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey, ObjectMeta
from lib.zonemodel.reverse import is_reverse_domain

NAMESPACE_INDEX: Final = "reverse/namespace"
CLASS_INDEX: Final = "reverse/class"
POINTER_INDEX: Final = "reverse/pointer"


def attach(context: AppContext) -> AttachedApp:
    """Create the app. Call this before starting any informer."""
    context.zones.add_index(NAMESPACE_INDEX, lambda zone: [zone.meta.namespace] if zone.spec.reverse else [])
    context.zone_units.add_index(NAMESPACE_INDEX, lambda unit: [] if unit.spec.part else [unit.meta.namespace])
    context.zones.add_index(CLASS_INDEX, _class_keys)
    context.record_sets.add_index(POINTER_INDEX, _pointer_keys)

    @contextmanager
    def lead() -> Iterator[Sequence[Controller[Any]]]:
        reconciler = ReverseReconciler(context)
        controller = Controller("zone-reverse", reconciler.reconcile, workers=2, batch_delay_s=BATCH_DELAY_S)
        with closing(Watches()) as watches:
            reconciler.register_watches(watches, controller)
            yield (controller,)

    return AttachedApp(lead)


@dataclass(slots=True)
class _ZoneState:
    """`rejected` has the reverse names of refused writes. They wait until `retry_at`, so that other edits stay cheap."""

    planner: ReversePlanner
    rejected: set[str] = field(default_factory=set)
    retry_at: float = 0.0


class ReverseReconciler:
    def __init__(self, context: AppContext) -> None:
        self._context = context
        self._states: dict[ObjectKey, _ZoneState] = {}
        self._lookups = Lookups(
            zone=context.zones.get,
            namespace=context.namespaces.get,
            zone_class=context.zone_classes.get,
            record_set=context.record_sets.get,
            record_sets_of=context.record_sets_of,
            units_of=context.units_of,
            main_units=lambda namespace: context.zone_units.by_index(NAMESPACE_INDEX, namespace),
            pointers_at=lambda zone, name: context.record_sets.by_index(POINTER_INDEX, (zone, name)),
        )

    def register_watches(self, watches: Watches, controller: Controller[ObjectKey]) -> None:
        context = self._context
        watches.watch(context.zones, self.zones_for_zone, controller)
        watches.watch(context.zone_classes, self.zones_for_zone_class, controller)
        watches.watch(context.record_sets, self.zones_for_record_set, controller)
        watches.watch(context.zone_units, self.zones_for_zone_unit, controller)
        watches.watch(context.namespaces, self.zones_for_namespace, controller)

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        """Write and delete the automatic PTR records of a Zone. Raises KubeError for retryable errors."""
        context = self._context
        if key in context.zones.undecodable:
            return None  # The Zone still exists, so keep its records.
        zone = context.zones.get(key)
        if zone is None or zone.deleting or zone.spec.reverse is None:
            self._states.pop(key, None)
            plan = plan_removal((REVERSE,), context.record_sets_of(key))
            await apply_derived(context.client, plan, context.record_sets.get)
            return None
        if any(each.namespace == key.namespace and context.units_of(each) for each in context.zones.undecodable):
            return Requeue(REJECTED_RETRY_S)  # It may be a forward Zone, whose PTR records must stay.
        state = self._states.setdefault(key, _ZoneState(ReversePlanner(self._lookups)))
        if context.clock() >= state.retry_at:
            state.planner.retry(state.rejected)
            state.rejected = set()
        async with context.scheduler.turn(group=key.namespace, member=key.name):
            plan = state.planner.plan(zone)
        rejections = await self._apply(state, plan)
        requeue = report_problems(context, zone, "ReverseFailed", rejections, plan.problems)
        return Requeue(max(state.retry_at - context.clock(), BATCH_DELAY_S)) if state.rejected else requeue

    async def _apply(self, state: _ZoneState, plan: DerivedPlan) -> list[str]:
        context = self._context
        written = {each.record.spec.name for each in plan.writes}
        try:
            rejections = await apply_derived(context.client, plan, context.record_sets.get)
        except BaseException:
            state.planner.retry(written.union(each.spec.name for each in plan.deletions))
            raise
        if rejections:
            if not state.rejected:
                state.retry_at = context.clock() + REJECTED_RETRY_S
            state.rejected |= written
        return rejections

    def _reverse_zones(self, namespace: str) -> list[ObjectKey]:
        return self._context.zones.keys_by_index(NAMESPACE_INDEX, namespace)

    def _touch_zone(self, forward: ObjectKey) -> list[ObjectKey]:
        """Have the reverse Zones that could select a zone read it again, and return their keys."""
        keys = self._reverse_zones(forward.namespace)
        for key in keys:
            if key in self._states:
                self._states[key].planner.touch_zone(forward)
        return keys

    def zones_for_zone(self, change: Change[Zone]) -> Iterator[ObjectKey]:
        affected = self._touch_zone(change.key)  # Its status shows where it was served before a move.
        if not is_spec_change(change):
            return
        if any(each.spec.reverse for each in old_and_new(change)):
            yield change.key
        elif change.new is None:  # Its PTR records were kept if it had lost its ZoneUnits.
            yield from affected

    def zones_for_zone_class(self, change: Change[ZoneClass]) -> Iterator[ObjectKey]:
        """Follow the addresses of name servers. The class can be in any namespace."""
        if is_spec_change(change):
            for zone in self._context.zones.keys_by_index(CLASS_INDEX, change.key):
                yield from self._touch_zone(zone)

    def zones_for_namespace(self, change: Change[ObjectMeta]) -> Iterator[ObjectKey]:
        """Follow the labels that grants select."""
        if change.new is not None and (change.old is None or change.old.labels != change.new.labels):
            yield from list(self._states)

    def zones_for_zone_unit(self, change: Change[ZoneUnit]) -> Iterator[ObjectKey]:
        zone = old_and_new(change)[-1].spec.zone
        if not is_spec_change(change) and not has_changed(change, find_hidden_items):
            return
        affected = self._touch_zone(zone.ref.key)
        if not is_reverse_domain(zone.domain_name):
            yield from affected
        elif zone.ref.key in affected:
            yield zone.ref.key

    def zones_for_record_set(self, change: Change[RecordSet]) -> Iterator[ObjectKey]:
        versions = old_and_new(change)
        for key, name in {each for version in versions for each in _pointer_keys(version)}:
            if key in self._states:
                self._states[key].planner.retry([name])
            yield key
        # Everything else about a forward record comes from its ZoneUnit.
        if not has_changed(change, _fingerprint):
            return
        for key in self._reverse_zones(versions[-1].spec.zone_ref.resolve_key(change.key.namespace).namespace):
            index = self._states[key].planner.index if key in self._states else None
            if index is not None and index.touch(change.key):
                yield key


def _class_keys(zone: Zone) -> list[ObjectKey]:
    return [place.zone_class_ref.resolve_key(zone.meta.namespace) for place in zone.spec.places]


def _pointer_keys(record_set: RecordSet) -> list[tuple[ObjectKey, str]]:
    zone = record_set.spec.zone_ref.resolve_key(record_set.meta.namespace)
    return [(zone, record_set.spec.name)] if derivation_of(record_set) is REVERSE else []


def _fingerprint(record_set: RecordSet) -> tuple[str, str | None]:
    return record_set.meta.uid, record_set.meta.annotations.get(PTR_ANNOTATION)
