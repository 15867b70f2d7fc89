"""The controller that keeps a Zone's copies of included records and its stand-ins up to date, keyed by that Zone."""

from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from enum import Enum, auto
from functools import partial
from typing import Any, Final

from controllers.api.condition import ConditionStatus, ConditionType, find_condition
from controllers.api.derived import AUTOMATIC_ANNOTATION, INCLUDED, WILDCARD, derivation_of, is_for_source, tenant_of
from controllers.api.group import ZONES
from controllers.api.include import FOLLOWS_ANNOTATION, INCLUDE_MANAGER
from controllers.api.record_set import RecordSet
from controllers.api.reverse import PTR_ANNOTATION
from controllers.api.wildcards import hosts_above, is_wildcard
from controllers.api.zone import Zone
from controllers.api.zone_unit import ZoneUnit, is_rejected, items_of
from controllers.apps.include.lost_names import report_lost_names
from controllers.apps.include.plan import (
    SettledCopies,
    Tenancy,
    ZoneState,
    find_include_problem,
    plan_include,
    view_to_follow,
)
from controllers.apps.include.wildcard import NextStep, Progress, plan_next_step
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
from lib.zonemodel.hostname import is_challenge

INCLUDED_INDEX: Final = "include/source"
ROLE_INDEX: Final = "include/role"
MAX_WAIT_S: Final = 60.0
"""The time after which an automatic record is published although its stand-ins have neither arrived nor failed."""
POLL_S: Final = 5.0


class _Role(Enum):
    """What a RecordSet has to do with stand-ins."""

    WILDCARD = auto()
    CAUSE = auto()
    STAND_IN = auto()


def attach(context: AppContext, endpoint_namespace: str | None = None) -> AttachedApp:
    """Create the app. Call this before starting any informer.

    `endpoint_namespace` is the namespace that holds the RecordSets of all endpoints, if there is one.
    """
    context.zones.add_index(INCLUDED_INDEX, lambda zone: filter(None, [_included_key(zone)]))
    context.record_sets.add_index(ROLE_INDEX, _index_roles)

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
            watches.watch(context.clearances.requested.changes, lambda key: (key,), controller)
            unsubscribe = context.zone_units.subscribe(reconciler.report_lost_names, reads_status=False)
            try:
                yield (controller,)
            finally:
                unsubscribe()
                context.clearances.reset()

    return AttachedApp(lead)


class IncludeReconciler:
    def __init__(self, context: AppContext, endpoint_namespace: str | None = None) -> None:
        self._context = context
        endpoint_namespaces = [endpoint_namespace] if endpoint_namespace else []
        self._tenancy = Tenancy(partial(tenant_of, endpoint_namespaces=endpoint_namespaces), self._is_granted)
        self._settled: dict[ObjectKey, SettledCopies] = {}
        self._endpoint_namespace = endpoint_namespace
        self._refused: dict[ObjectKey, set[ObjectKey]] = {}
        self._waiting: dict[ObjectKey, dict[ObjectKey, float]] = {}
        """The Zones in which a record waits for its stand-ins, each with the times of the core controller's requests."""

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        """Write and delete the copies and stand-ins in a Zone. Raises KubeError for retryable errors."""
        context = self._context
        if key in context.zones.undecodable:
            return None  # The Zone still exists, so keep its records.
        async with context.scheduler.turn(group=key.namespace, member=key.name):
            zone = context.zones.get(key)
            step = self._take_step(key, zone)
        rejections = await self._record_followed_view(zone) if zone is not None else []
        refused: set[ObjectKey] = set()
        rejections += await apply_derived(context.client, step.plan, context.record_sets.get, refused.add)
        has_new_refusals = not refused <= self._refused.pop(key, set())
        if zone is None:
            return None
        if refused:
            self._refused[key] = refused
        requeue = report_problems(context, zone, "IncludeFailed", rejections, step.plan.problems)
        if has_new_refusals and step.is_waiting:  # The waiting records may now go ahead.
            return Requeue(BATCH_DELAY_S)
        return Requeue(POLL_S) if step.is_waiting and context.clearances.requested.get(key) else requeue

    def _take_step(self, key: ObjectKey, zone: Zone | None) -> NextStep:
        """Plan the next writes, and tell the core controller what it may publish."""
        clearances, now = self._context.clearances, self._context.clock()
        earlier = self._waiting.pop(key, {})
        since = {each: earlier.get(each, now) for each in clearances.requested.get(key)}
        overdue = {each for each, started in since.items() if now - started >= MAX_WAIT_S}
        step = self._plan(key, zone, Progress(since, overdue, self._refused.get(key, ())))
        if step.is_waiting or since:
            self._waiting[key] = since
        clearances.cleared.put(key, step.cleared)
        return step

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

    def _plan(self, key: ObjectKey, zone: Zone | None, progress: Progress) -> NextStep:
        settled = self._settled.pop(key, None) or SettledCopies()
        if zone is None or zone.deleting:
            record_sets = self._context.record_sets_of(key)
            # A Zone's deletion can wait for long, and its wildcards answer meanwhile.
            if zone is not None and self._has(key, _Role.STAND_IN) and self._serves_wildcard(key, record_sets):
                record_sets = [each for each in record_sets if AUTOMATIC_ANNOTATION not in each.meta.annotations]
            return NextStep(plan_removal((INCLUDED, WILDCARD), record_sets))
        target, included = self._read(zone), None
        source_key = _included_key(zone)
        source = self._context.zones.get(source_key) if source_key is not None else None
        if source_key is None:
            copies = plan_removal((INCLUDED,), target.record_sets.values())
        elif (problem := find_include_problem(zone, source)) is not None or source is None:
            copies = DerivedPlan(problems=[str(problem)])  # A misspelled name must not delete the records.
        else:
            included = self._read(source)
            copies = plan_include(target, included, self._tenancy, settled)
            self._settled[key] = settled
        return plan_next_step(copies, target, included, self._context.namespaces.get, progress)

    def _serves_wildcard(self, zone: ObjectKey, record_sets: Sequence[RecordSet]) -> bool:
        originals = {each.key for each in record_sets if derivation_of(each) is not WILDCARD}
        items = (item for item in items_of(self._context.units_of(zone)) if is_wildcard(item.name))
        return any(item.key in originals and not item.deletion_requested for item in items)

    def _read(self, zone: Zone) -> ZoneState:
        record_sets = {each.key: each for each in self._context.record_sets_of(zone.key)}
        return ZoneState(zone, record_sets, self._context.units_of(zone.key), self._context.class_of(zone))

    def _is_granted(self, record_set: RecordSet, zone: Zone) -> bool:
        if record_set.meta.namespace == zone.meta.namespace:
            return True
        namespace, spec = self._context.namespaces.get(ObjectKey("", record_set.meta.namespace)), record_set.spec
        labels = namespace.labels if namespace is not None else {}
        return self._context.evaluate_grant(zone, labels, spec.name, spec.type).accepted

    def _has(self, zone: ObjectKey, role: _Role) -> bool:
        return self._context.record_sets.has_index_value(ROLE_INDEX, (zone, role))

    def _may_need_stand_ins(self, zone: ObjectKey) -> bool:
        """Return whether a Zone needs a plan even without `spec.include`. Most have no wildcard."""
        return self._has(zone, _Role.STAND_IN) or (self._has(zone, _Role.WILDCARD) and self._has(zone, _Role.CAUSE))

    def report_lost_names(self, change: Change[ZoneUnit]) -> None:
        if is_spec_change(change) and self._has(old_and_new(change)[-1].spec.zone.ref.key, _Role.WILDCARD):
            report_lost_names(self._context, change, self._endpoint_namespace)

    def zones_for_zone_unit(self, change: Change[ZoneUnit]) -> Iterator[ObjectKey]:
        key = old_and_new(change)[-1].spec.zone.ref.key
        if is_spec_change(change) and (affected := self._zones_affected_by(key)):
            yield from () if self._changes_only_copies(change) else affected
        if key in self._waiting or (is_spec_change(change) and self._may_need_stand_ins(key)):
            yield key

    def _changes_only_copies(self, change: Change[ZoneUnit]) -> bool:
        """Return whether a write of a ZoneUnit only adds or edits the items of copies, which no plan reads.

        A new view gets hundreds of parts one after another, and a plan for each would read both zones again.
        """
        old, new = change.old, change.new
        if new is None or new.deleting or new.spec.part == 0:
            return False
        if old is None:
            main = self._context.zone_units.get(new.spec.zone.place_key)
            if main is None or new.spec.part in main.spec.parts:
                return False  # The part was missing, so the zone's content has been unknown.
        elif (old.meta.uid, old.spec.provider) != (new.meta.uid, new.spec.provider):
            return False
        before = {item.key: item for item in old.spec.record_sets} if old is not None else {}
        changed = [item for item in new.spec.record_sets if before.pop(item.key, None) != item]
        if before or any(item.deletion_requested for item in changed):
            return False
        claims = (self._context.record_sets.get(item.key) for item in changed)
        return all(claim is not None and _is_plain_copy(claim) for claim in claims)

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
        is_view = any(each.spec.include or FOLLOWS_ANNOTATION in each.meta.annotations for each in old_and_new(change))
        if is_view or self._may_need_stand_ins(change.key):
            yield change.key
        yield from self._context.zones.keys_by_index(INCLUDED_INDEX, change.key)

    def zones_for_record_set(self, change: Change[RecordSet]) -> Iterator[ObjectKey]:
        record_set = old_and_new(change)[-1]
        key = record_set.spec.zone_ref.resolve_key(record_set.meta.namespace)
        affected = self._zones_affected_by(key)
        is_repeated = is_wildcard(record_set.spec.name) and self._may_need_stand_ins(key)
        if (is_repeated or derivation_of(record_set) in (INCLUDED, WILDCARD)) and key not in affected:
            affected.append(key)
        if affected and has_changed(change, _fingerprint):
            yield from affected


def _index_roles(record_set: RecordSet) -> Iterator[tuple[ObjectKey, _Role]]:
    name, zone = record_set.spec.name, record_set.spec.zone_ref.resolve_key(record_set.meta.namespace)
    if derivation_of(record_set) is WILDCARD:
        yield zone, _Role.STAND_IN
        return
    if is_wildcard(name):
        yield zone, _Role.WILDCARD
    if "." in name and (is_for_source(record_set) or is_challenge(name)) and hosts_above(name):
        yield zone, _Role.CAUSE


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


def _is_plain_copy(record_set: RecordSet) -> bool:
    """Return whether a RecordSet is a copy, and not of a wildcard, whose item and status decide about stand-ins."""
    return derivation_of(record_set) is INCLUDED and not is_wildcard(record_set.spec.name)


def _fingerprint(record_set: RecordSet) -> tuple[object, ...]:
    meta, accepted = record_set.meta, find_condition(record_set.status.conditions, ConditionType.ACCEPTED)
    if _is_plain_copy(record_set) and accepted is not None and accepted.status is not ConditionStatus.FALSE:
        accepted = None  # A plan reads only why such a copy was rejected.
    choice, is_refused = meta.annotations.get(PTR_ANNOTATION), is_rejected(record_set.status.conditions)
    return meta.uid, meta.generation, meta.deleting, dict(meta.labels), choice, accepted, is_refused
