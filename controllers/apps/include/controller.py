"""The controller that keeps the copies of included records up to date, keyed by the including Zone."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from functools import partial
from typing import Any, Final

from controllers.api.condition import ConditionType, find_condition
from controllers.api.derived import INCLUDED, WILDCARD, derivation_of, tenant_of
from controllers.api.group import ZONES
from controllers.api.include import FOLLOWS_ANNOTATION, INCLUDE_MANAGER
from controllers.api.record_set import RecordSet
from controllers.api.reverse import PTR_ANNOTATION
from controllers.api.zone import Zone
from controllers.api.zone_unit import ZoneUnit
from controllers.apps.include.plan import (
    SettledCopies,
    Tenancy,
    ZoneState,
    find_include_problem,
    plan_include,
    view_to_follow,
)
from controllers.apps.include.wildcard import plan_next_removals, with_stand_ins
from controllers.apps.shared.context import AppContext, AttachedApp
from controllers.apps.shared.derived import is_spec_change, report_problems
from controllers.derived.records import DerivedPlan, apply_derived, plan_removal
from controllers.derived.writes import REJECTION_ERRORS
from controllers.runtime.controller import (
    BATCH_DELAY_S,
    FOLLOW_UPS,
    Controller,
    Requeue,
    Watches,
    has_changed,
    old_and_new,
)
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey

INCLUDED_INDEX: Final = "include/source"


def attach(context: AppContext, endpoint_namespace: str | None = None) -> AttachedApp:
    """Create the app. Call this before starting any informer.

    `endpoint_namespace` is the namespace that holds the RecordSets of all endpoints, if there is one.
    """
    context.zones.add_index(INCLUDED_INDEX, lambda zone: filter(None, [_included_key(zone)]))

    @contextmanager
    def lead() -> Iterator[Sequence[Controller[Any]]]:
        reconciler = IncludeReconciler(context, endpoint_namespace)
        controller = Controller(
            "zone-include", reconciler.reconcile, workers=2, batch_delay_s=BATCH_DELAY_S, follow_ups=FOLLOW_UPS
        )
        with closing(Watches()) as watches:
            watches.watch(context.zones, reconciler.zones_for_zone, controller)
            watches.watch(context.record_sets, reconciler.zones_for_record_set, controller)
            watches.watch(context.zone_units, reconciler.zones_for_zone_unit, controller)
            yield (controller,)

    return AttachedApp(lead)


class IncludeReconciler:
    def __init__(self, context: AppContext, endpoint_namespace: str | None = None) -> None:
        self._context = context
        endpoint_namespaces = [endpoint_namespace] if endpoint_namespace else []
        self._tenancy = Tenancy(partial(tenant_of, endpoint_namespaces=endpoint_namespaces), self._is_granted)
        self._settled: dict[ObjectKey, SettledCopies] = {}

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        """Write and delete the copies in a Zone. Raises KubeError for retryable errors."""
        context = self._context
        if key in context.zones.undecodable:
            return None  # The Zone still exists, so keep its records.
        async with context.scheduler.turn(group=key.namespace, member=key.name):
            zone = context.zones.get(key)
            plan = self._plan(key, zone)
        rejections = await self._record_followed_view(zone) if zone is not None else []
        rejections += await apply_derived(context.client, plan, context.record_sets.get)
        return report_problems(context, zone, "IncludeFailed", rejections, plan.problems) if zone is not None else None

    async def _record_followed_view(self, zone: Zone) -> list[str]:
        """Update the Zone's annotation, which outlasts the included Zone. Return a message if that is refused."""
        source_key = _included_key(zone)
        source = self._context.zones.get(source_key) if source_key is not None else None
        view = view_to_follow(zone, source, self._context.units_of(source.key) if source is not None else ())
        if zone.deleting or view == zone.meta.annotations.get(FOLLOWS_ANNOTATION):
            return []
        patch = {"metadata": {"uid": zone.meta.uid, "annotations": {FOLLOWS_ANNOTATION: view}}}
        try:
            await self._context.client.patch_merge(
                ZONES, patch, namespace=zone.meta.namespace, name=zone.meta.name, field_manager=INCLUDE_MANAGER
            )
        except REJECTION_ERRORS as error:
            return [f"The annotation {FOLLOWS_ANNOTATION} cannot be written: {error.message}"]
        return []

    def _plan(self, key: ObjectKey, zone: Zone | None) -> DerivedPlan:
        settled = self._settled.pop(key, None) or SettledCopies()
        if zone is None or zone.deleting:
            return plan_removal((INCLUDED, WILDCARD), self._context.record_sets_of(key))
        source_key = _included_key(zone)
        if source_key is None:
            return plan_next_removals(list(self._context.record_sets_of(key)))
        source = self._context.zones.get(source_key)
        problem = find_include_problem(zone, source)
        target = self._read(zone)
        if source is None or problem is not None:  # A misspelled name must not delete the records.
            copies = DerivedPlan(problems=[str(problem)])
        else:
            copies = plan_include(target, self._read(source), self._tenancy, settled)
            self._settled[key] = settled
        return with_stand_ins(copies, target, self._context.namespaces.get)

    def _read(self, zone: Zone) -> ZoneState:
        record_sets = {each.key: each for each in self._context.record_sets_of(zone.key)}
        return ZoneState(zone, record_sets, self._context.units_of(zone.key), self._context.class_of(zone))

    def _is_granted(self, record_set: RecordSet, zone: Zone) -> bool:
        if record_set.meta.namespace == zone.meta.namespace:
            return True
        namespace, spec = self._context.namespaces.get(ObjectKey("", record_set.meta.namespace)), record_set.spec
        labels = namespace.labels if namespace is not None else {}
        return self._context.evaluate_grant(zone, labels, spec.name, spec.type).accepted

    def zones_for_zone_unit(self, change: Change[ZoneUnit]) -> Iterator[ObjectKey]:
        if is_spec_change(change):
            yield from self._zones_affected_by(old_and_new(change)[-1].spec.zone.ref.key)

    def _zones_affected_by(self, key: ObjectKey) -> list[ObjectKey]:
        """Return the Zones whose copies depend on the records of a Zone."""
        zone = self._context.zones.get(key)
        # The copies of a terminating Zone stay as they are, so its thousands of deletions need no plans.
        is_followed = zone is None or not zone.deleting
        affected = list(self._context.zones.keys_by_index(INCLUDED_INDEX, key)) if is_followed else []
        if zone is not None and zone.spec.include is not None:
            affected.append(key)
        return affected

    def zones_for_zone(self, change: Change[Zone]) -> Iterator[ObjectKey]:
        if not has_changed(change, _zone_fingerprint):
            return
        if any(each.spec.include or FOLLOWS_ANNOTATION in each.meta.annotations for each in old_and_new(change)):
            yield change.key
        yield from self._context.zones.keys_by_index(INCLUDED_INDEX, change.key)

    def zones_for_record_set(self, change: Change[RecordSet]) -> Iterator[ObjectKey]:
        record_set = old_and_new(change)[-1]
        key = record_set.spec.zone_ref.resolve_key(record_set.meta.namespace)
        affected = self._zones_affected_by(key)
        if derivation_of(record_set) in (INCLUDED, WILDCARD) and key not in affected:
            affected.append(key)
        if affected and has_changed(change, _fingerprint):
            yield from affected


def _included_key(zone: Zone) -> ObjectKey | None:
    include = zone.spec.include
    return ObjectKey(zone.meta.namespace, include.name) if include is not None else None


def _zone_fingerprint(zone: Zone) -> tuple[object, ...]:
    followed = zone.meta.annotations.get(FOLLOWS_ANNOTATION)
    return (
        zone.meta.uid,
        zone.spec.provider,
        zone.spec.include,
        zone.spec.sources,
        zone.spec.allowed_record_sets,
        zone.spec.read_only_reason,
        zone.deleting,
        followed,
        zone.spec.moves,
        zone.status.name_servers,
        zone.status.reachable_from,
    )


def _fingerprint(record_set: RecordSet) -> tuple[object, ...]:
    meta, accepted = record_set.meta, find_condition(record_set.status.conditions, ConditionType.ACCEPTED)
    return meta.uid, meta.generation, meta.deleting, dict(meta.labels), meta.annotations.get(PTR_ANNOTATION), accepted
