"""Run the planners of the controllers that write derived records, on a predicted cluster.

Suppose that the Zone `internal` includes `public`, and a user adds `www` to `public`. The include controller's planner
then returns a copy of `www` for `internal`. Automatic PTR records and delegations are planned in the same way.
"""

from collections import defaultdict
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field, replace

from controllers.api.condition import ConditionResult
from controllers.api.delegation import is_signed
from controllers.api.derived import INCLUDED, REVERSE, derivation_of
from controllers.api.record_set import RecordSet, parse_record_set
from controllers.api.zone import Zone
from controllers.api.zone_unit import ZoneUnit
from controllers.apps.include.plan import Tenancy, ZoneState, find_include_problem, plan_include
from controllers.apps.include.wildcard import with_stand_ins
from controllers.apps.reverse.plan import Lookups, ReversePlanner
from controllers.core.delegation.plan import plan_delegations
from controllers.core.preview.zone_diff import ClusterState, DryRunPlan
from controllers.core.state import family
from controllers.core.state.inputs import child_keys_of, class_key_of, zone_key_of
from controllers.derived.records import DerivedPlan, DerivedWrite, plan_removal
from dns_api.operations.change.predict.assumed_status import units_by_zone
from lib.base.timestamp import format_now
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import ancestors


@dataclass(frozen=True, slots=True)
class Followers:
    """The Zones whose derived records a change can affect.

    Attributes:
        zones: The Zones that have, or had, included records or automatic PTR records.
        children: The namespace and the domain of each Zone that has, or had, an automatic delegation.
    """

    zones: Collection[ObjectKey]
    children: Collection[ObjectKey]

    def __bool__(self) -> bool:
        return bool(self.zones or self.children)

    @classmethod
    def find(cls, before: ClusterState, after: ClusterState, plan: DryRunPlan) -> Followers:
        edited = [zone for zone in before.zones.values() if _is_edited(zone, before, after)]
        changed = [*edited, *(after.zones[each.key] for each in plan.zones if each.key in after.zones)]
        namespaces = {each.meta.namespace for each in changed}
        domains = {each.spec.domain_name for each in changed}
        signed = {
            each.spec.domain_name
            for each in before.zones.values()
            if each.status.provider and is_signed(each.status.provider.data)
        }
        zones, children = set(), set()
        for zone in (*before.zones.values(), *after.zones.values()):
            namespace, domain = zone.meta.namespace, zone.spec.domain_name
            derives_records = zone.spec.include is not None or zone.spec.reverse is not None
            # The names of sources can move to a parent Zone, and so into the views of the parent's namespace.
            is_above_change = any(domain in ancestors(each) for each in domains)
            if derives_records and (namespace in namespaces or is_above_change):
                zones.add(zone.key)
            # A signed parent also delegates a child that does not ask for it.
            may_be_delegated = zone.spec.delegation is not None or not signed.isdisjoint(ancestors(domain))
            if may_be_delegated and not domains.isdisjoint((domain, *ancestors(domain))):
                children.add(ObjectKey(namespace, domain))
        return cls(zones, children)


def _is_edited(zone: Zone, before: ClusterState, after: ClusterState) -> bool:
    class_key = class_key_of(zone)
    return zone != after.zones.get(zone.key) or before.zone_classes.get(class_key) != after.zone_classes.get(class_key)


@dataclass(slots=True)
class DerivedWrites:
    """The next writes of the controllers.

    Attributes:
        record_sets: The RecordSets as they would be stored. A deleted RecordSet has a deletionTimestamp.
        delegated: The Delegated condition of each child Zone.
    """

    record_sets: dict[ObjectKey, RecordSet] = field(default_factory=dict)
    delegated: dict[ObjectKey, ConditionResult] = field(default_factory=dict)

    def add(self, plan: DerivedPlan) -> None:
        self.record_sets.update((each.key, as_deleted(each)) for each in plan.deletions)
        self.record_sets.update((each.key, _as_written(each)) for each in plan.writes)


def as_deleted(record_set: RecordSet) -> RecordSet:
    return replace(record_set, meta=replace(record_set.meta, deletion_timestamp=format_now()))


def _as_written(write: DerivedWrite) -> RecordSet:
    new = parse_record_set(write.record.manifest(write.key))
    if write.existing is None:
        return replace(new, meta=replace(new.meta, creation_timestamp=format_now(), generation=1))
    old = write.existing.meta
    edited = {name: getattr(new.meta, name) for name in ("labels", "annotations", "owner_uids")}
    return replace(write.existing, meta=replace(old, generation=old.generation + 1, **edited), spec=new.spec)


def plan_derived_records(state: ClusterState, followers: Followers) -> DerivedWrites:
    """Return what the include, reverse and delegation controllers would write next for the `followers`."""
    planner, writes = _Planner(state), DerivedWrites()
    for zone in filter(None, map(state.zones.get, sorted(followers.zones))):
        if not zone.deleting:
            writes.add(planner.plan_include(zone))
            writes.add(planner.plan_reverse(zone))
    for namespace, domain in sorted(followers.children):
        planner.plan_delegation(namespace, domain, writes)
    return writes


class _Planner:
    """The controllers' planners, with a cluster's objects in the indexes that the planners read."""

    def __init__(self, state: ClusterState) -> None:
        self._state = state
        self._units = units_by_zone(state)
        self._claims: dict[ObjectKey, list[RecordSet]] = defaultdict(list)
        self._pointers: dict[tuple[ObjectKey, str], list[RecordSet]] = defaultdict(list)
        self._delegations: dict[ObjectKey, list[RecordSet]] = defaultdict(list)
        self._zones_at: dict[str, list[Zone]] = defaultdict(list)
        for claim in state.record_sets.values():
            self._claims[zone_key_of(claim)].append(claim)
            if derivation_of(claim) is REVERSE:
                self._pointers[zone_key_of(claim), claim.spec.name].append(claim)
            for child in child_keys_of(claim):
                self._delegations[child].append(claim)
        for zone in state.zones.values():
            self._zones_at[zone.spec.domain_name].append(zone)

    def plan_reverse(self, zone: Zone) -> DerivedPlan:
        if zone.spec.reverse is None:
            return plan_removal((REVERSE,), self._claims.get(zone.key, ()))
        state = self._state
        lookups = Lookups(
            zone=state.zones.get,
            namespace=state.namespaces.get,
            zone_class=state.zone_classes.get,
            record_set=state.record_sets.get,
            record_sets_of=lambda key: self._claims.get(key, ()),
            units_of=lambda key: self._units.get(key, ()),
            main_units=self._main_units,
            pointers_at=lambda key, name: self._pointers.get((key, name), ()),
        )
        return ReversePlanner(lookups).plan(zone)

    def _main_units(self, namespace: str) -> Sequence[ZoneUnit]:
        units = (unit for key, found in self._units.items() if key.namespace == namespace for unit in found)
        return [unit for unit in units if not unit.spec.part]

    def plan_include(self, zone: Zone) -> DerivedPlan:
        target, included, copies = self._read(zone), None, DerivedPlan()
        if zone.spec.include is None:
            copies = plan_removal((INCLUDED,), target.record_sets.values())
        else:
            source = self._state.zones.get(ObjectKey(zone.meta.namespace, zone.spec.include.name))
            if source is not None and not find_include_problem(zone, source):  # Otherwise, the copies stay as they are.
                included = self._read(source)
                copies = plan_include(target, included, Tenancy.from_units(included.units))
        return with_stand_ins(copies, target, included, self._state.namespaces.get)

    def _read(self, zone: Zone) -> ZoneState:
        claims = {each.key: each for each in self._claims.get(zone.key, ())}
        return ZoneState(zone, claims, self._units.get(zone.key, ()), self._state.zone_classes.get(class_key_of(zone)))

    def plan_delegation(self, namespace: str, domain: str, writes: DerivedWrites) -> None:
        """Add the NS and glue records for one namespace's Zones of a domain to `writes`."""
        state = self._state
        lookups = family.Lookups(
            zones_at=self._zones_at.__getitem__,
            units_at=lambda name: [unit for zone in self._zones_at[name] for unit in self._units[zone.key]],
            units_of=self._units.__getitem__,
            zone=state.zones.get,
            zone_class=state.zone_classes.get,
            provider=state.providers.get,
            record_set=state.record_sets.get,
        )
        relatives = family.read_family(lookups, namespace, domain)
        existing = [claim for child in relatives.children for claim in self._delegations[child.key]]
        plan = plan_delegations(relatives, existing, ())
        writes.add(plan.changes)
        writes.delegated.update(plan.results)
