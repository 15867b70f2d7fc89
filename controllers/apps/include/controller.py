"""The controller that keeps the copies of included records up to date, keyed by the including Zone."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from typing import Any, Final

from controllers.api.condition import ConditionType, find_condition
from controllers.api.group import RECORD_SETS, ZONES
from controllers.api.record_set import RecordSet
from controllers.api.zone import Zone
from controllers.apps.endpoint.generated import write_generated
from controllers.apps.endpoint.writer import REJECTION_ERRORS
from controllers.apps.include.plan import Copy, IncludePlan, find_include_problem, is_copy, plan_include, plan_removal
from controllers.apps.shared.context import AppContext, AttachedApp
from controllers.runtime.controller import Controller, Requeue, Watches, old_and_new
from controllers.runtime.recorder import EventType
from controllers.runtime.writes import delete_unchanged, run_concurrently
from kube.informer import Change
from kube.objects import ObjectKey, ObjectReference

INCLUDED_INDEX: Final = "include/source"
MAX_WARNING_EVENTS: Final = 10
PROBLEM_RETRY_S: Final = 600.0
"""Events expire, so a lasting problem is reported again."""
REJECTED_RETRY_S: Final = 30.0
"""A rejection can clear without a watch event, for example when admission has caught up with a new Zone."""


def attach(context: AppContext) -> AttachedApp:
    """Create the app. Call this before starting any informer."""
    context.zones.add_index(INCLUDED_INDEX, lambda zone: filter(None, [_included_key(zone)]))

    @contextmanager
    def lead() -> Iterator[Sequence[Controller[Any]]]:
        reconciler = IncludeReconciler(context)
        controller = Controller("zone-include", reconciler.reconcile, workers=2, max_cooldown_s=1.0)
        with closing(Watches()) as watches:
            watches.watch(context.zones, reconciler.zones_for_zone, controller)
            watches.watch(context.record_sets, reconciler.zones_for_record_set, controller)
            yield (controller,)

    return AttachedApp(lead)


class IncludeReconciler:
    def __init__(self, context: AppContext) -> None:
        self._context = context

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        """Write and delete the copies in a Zone. Raises KubeError for retryable errors."""
        context = self._context
        if key in context.zones.undecodable:
            return None  # The Zone still exists, so keep its records.
        async with context.scheduler.turn(group=key.namespace, member=key.name):
            zone = context.zones.get(key)
            plan = self._plan(key, zone)
        rejections: list[str] = []
        await run_concurrently(self._write(each, rejections) for each in plan.writes)
        await run_concurrently(self._delete(each) for each in plan.deletions)
        problems = rejections + plan.problems
        if zone is None or not problems:
            return None
        for message in problems[:MAX_WARNING_EVENTS]:
            context.recorder.event(
                ObjectReference.from_meta(ZONES, zone.meta), EventType.WARNING, "IncludeFailed", message
            )
        return Requeue(REJECTED_RETRY_S if rejections else PROBLEM_RETRY_S)

    def _plan(self, key: ObjectKey, zone: Zone | None) -> IncludePlan:
        members = self._context.record_sets_of(key)
        if zone is None or zone.deleting or (source_key := _included_key(zone)) is None:
            return plan_removal(members)
        source = self._context.zones.get(source_key)
        problem = find_include_problem(zone, source)
        if source is None or problem is not None:  # A misspelled name must not delete the records.
            return IncludePlan(problems=[str(problem)])
        return plan_include(zone, source, self._context.record_sets_of(source_key), members)

    async def _write(self, copy: Copy, problems: list[str]) -> None:
        occupant = self._context.record_sets.get(copy.key)
        if copy.existing is None and occupant is not None:  # A terminating copy is re-created after it is gone.
            if not is_copy(occupant):
                problems.append(f"RecordSet {copy.key} has the name of a copy. Delete it or use another name.")
            return
        try:
            await write_generated(self._context.client, RECORD_SETS, copy.manifest(), copy.existing, ())
        except REJECTION_ERRORS as error:
            problems.append(f"{copy.spec.type} at {copy.spec.name} cannot be included: {error.message}")

    async def _delete(self, copy: RecordSet) -> None:
        await delete_unchanged(self._context.client, RECORD_SETS, copy.meta)

    def zones_for_zone(self, change: Change[Zone]) -> Iterator[ObjectKey]:
        states = [
            (each.meta.uid, each.spec.include, each.spec.read_only_reason, each.deleting)
            for each in old_and_new(change)
        ]
        if len(states) == 2 and states[0] == states[1]:
            return
        if any(each.spec.include is not None for each in old_and_new(change)):
            yield change.key
        yield from self._context.zones.keys_by_index(INCLUDED_INDEX, change.key)

    def zones_for_record_set(self, change: Change[RecordSet]) -> Iterator[ObjectKey]:
        record_set = change.new or change.old
        assert record_set is not None, "a change has at least one version"
        key = record_set.spec.zone_ref.resolve_key(record_set.meta.namespace)
        affected = list(self._context.zones.keys_by_index(INCLUDED_INDEX, key))
        zone = self._context.zones.get(key)
        if is_copy(record_set) or (zone is not None and zone.spec.include is not None):
            affected.append(key)
        if affected and _fingerprint(change.old) != _fingerprint(change.new):
            yield from affected


def _included_key(zone: Zone) -> ObjectKey | None:
    include = zone.spec.include
    return ObjectKey(zone.meta.namespace, include.name) if include is not None else None


def _fingerprint(record_set: RecordSet | None) -> tuple[object, ...]:
    if record_set is None:
        return ()
    meta, accepted = record_set.meta, find_condition(record_set.status.conditions, ConditionType.ACCEPTED)
    return meta.uid, meta.generation, meta.deleting, meta.finalizers, dict(meta.labels), accepted
