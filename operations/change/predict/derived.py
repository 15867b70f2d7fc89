"""Predict how a change affects derived records, by running the planners of the controllers that write them.

Suppose that the Zone `internal` includes `public`, and a user adds `www` to `public`. The prediction shows that
`internal` will get a copy of `www`. Automatic PTR records and delegations are predicted in the same way.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from controllers.api.derived import INCLUDED, REVERSE, WILDCARD, derivation_of
from controllers.api.meta import ApiObject
from controllers.api.record_set import RecordSet, RecordSetSpec, parse_record_set
from controllers.api.zone import Zone, place_key_of
from controllers.api.zone_unit import ZoneUnit, ZoneUnitStatus, part_name, select_active
from controllers.apps.include.plan import Tenancy, ZoneState, find_include_problem, plan_include
from controllers.apps.include.wildcard import with_stand_ins
from controllers.apps.reverse.plan import Lookups, ReversePlanner
from controllers.core.preview.dry_run import ClusterState, DryRunPlan
from controllers.core.state.inputs import zone_key_of
from controllers.generated.derived import DerivedPlan, plan_removal
from kube.objects import ObjectKey
from operations.change.predict.delegation import UNKNOWN_SERVER, find_delegated, predict_delegations
from operations.read.store import Record
from zonemodel.name import Fqdn

_UNKNOWN_NS: Final = re.compile(rf" NS {re.escape(UNKNOWN_SERVER)}\.?$")


@dataclass(frozen=True, slots=True, order=True)
class DerivedChange:
    """The records that one derived record set loses and gains, as lines in the style of a zone file."""

    zone: ObjectKey
    name: str
    origin: str
    removed: tuple[str, ...]
    added: tuple[str, ...]

    def format_lines(self) -> Iterator[str]:
        for symbol, lines in (("-", self.removed), ("+", self.added)):
            yield from (f"{symbol} {line}, from {self.origin}" for line in lines)

    def to_json(self) -> dict[str, Any]:
        lines = {"removed": list(self.removed), "added": list(self.added)}
        return {"zone": str(self.zone), "origin": self.origin, **lines}


def can_affect_derived(state: ClusterState, plan: DryRunPlan) -> bool:
    """Return whether a change can affect derived records.

    If not, the caller can skip `predict_derived`, which needs every RecordSet to be parsed.
    """
    return bool(_deriving_zones(state, plan) or find_delegated(state, state, plan))


def predict_derived(before: ClusterState, after: ClusterState, plan: DryRunPlan) -> list[DerivedChange]:
    """Return the changes to derived records that `plan` causes directly.

    Changes that the manager would make even without `plan`, because it has not caught up yet, are left out.
    """
    zones = {*_deriving_zones(before, plan), *_deriving_zones(after, plan)}
    domains = find_delegated(before, after, plan)
    changes = set(_predict(after, zones, domains, plan))
    return sorted(changes.difference(_predict(before, zones, domains))) if changes else []


def _predict(
    state: ClusterState, zones: Collection[ObjectKey], domains: Collection[ObjectKey], plan: DryRunPlan | None = None
) -> Iterator[DerivedChange]:
    """Yield the changes to the derived records in `zones`, and to the delegations of `domains`."""
    if zones:
        indexed = _State(state, plan)
        yield from (change for key in zones for change in indexed.changes_in(key))
    for parent, old, new in predict_delegations(state, domains, plan):
        yield from _describe(parent, old, new)


def _deriving_zones(state: ClusterState, plan: DryRunPlan) -> list[ObjectKey]:
    """Return the Zones with included or automatic PTR records in the namespaces of the Zones that `plan` changes."""
    namespaces = {each.key.namespace for each in plan.zones}
    zones = (zone for zone in state.zones.values() if zone.meta.namespace in namespaces)
    return [zone.key for zone in zones if zone.spec.include is not None or zone.spec.reverse is not None]


class _State:
    """A cluster's objects by zone, with the ZoneUnits that `plan` would write."""

    def __init__(self, state: ClusterState, plan: DryRunPlan | None = None) -> None:
        self._state = state
        self._claims: dict[ObjectKey, list[RecordSet]] = defaultdict(list)
        self._pointers: dict[tuple[ObjectKey, str], list[RecordSet]] = defaultdict(list)
        self._units: dict[ObjectKey, list[ZoneUnit]] = defaultdict(list)
        for claim in state.record_sets.values():
            self._claims[zone_key_of(claim)].append(claim)
            if derivation_of(claim) is REVERSE:
                self._pointers[zone_key_of(claim), claim.spec.name].append(claim)
        for unit in select_active(state.zone_units.values()):
            self._units[unit.spec.zone.ref.key].append(unit)
        for diff in plan.zones if plan is not None else ():
            if diff.parts is not None and (zone := state.zones.get(diff.key)) is not None:
                metas = {part: replace(zone.meta, name=part_name(place_key_of(zone).name, part)) for part in diff.parts}
                units = [ApiObject(metas[part], spec, ZoneUnitStatus()) for part, spec in diff.parts.items()]
                self._units[diff.key] = units

    def changes_in(self, key: ObjectKey) -> Iterator[DerivedChange]:
        zone = self._state.zones.get(key)
        if zone is None or zone.deleting:
            return
        for plan in (self._plan_include(zone), self._plan_reverse(zone)):
            for write in plan.writes:
                yield from _describe(zone, write.existing, parse_record_set(write.record.manifest(write.key)))
            for deleted in plan.deletions:
                yield from _describe(zone, deleted, None)

    def _plan_reverse(self, zone: Zone) -> DerivedPlan:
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

    def _plan_include(self, zone: Zone) -> DerivedPlan:
        if zone.spec.include is None:
            return plan_removal((INCLUDED, WILDCARD), self._claims.get(zone.key, ()))
        source = self._state.zones.get(ObjectKey(zone.meta.namespace, zone.spec.include.name))
        if source is None or find_include_problem(zone, source):
            return DerivedPlan()
        target, included = self._read(zone), self._read(source)
        copies = plan_include(target, included, Tenancy.from_units(included.units))
        return with_stand_ins(copies, target, self._state.namespaces.get, in_order=False)

    def _read(self, zone: Zone) -> ZoneState:
        claims = {each.key: each for each in self._claims.get(zone.key, ())}
        return ZoneState(zone, claims, self._units.get(zone.key, ()))


def _describe(zone: Zone, old: RecordSet | None, new: RecordSet | None) -> Iterator[DerivedChange]:
    claim = new or old
    derivation = derivation_of(claim) if claim is not None else None
    assert claim is not None, "a change has at least one version"
    assert derivation is not None, "a planner changes only derived records"
    before, after = (_lines(each.spec, zone) if each is not None else () for each in (old, new))
    if before != after:
        origin = derivation.describe_origin(claim.meta.namespace, claim.meta.annotations)
        removed = tuple(line for line in before if line not in after)
        added = tuple(line for line in after if line not in before)
        yield DerivedChange(zone.key, claim.spec.name, origin, removed, added)


def _lines(spec: RecordSetSpec, zone: Zone) -> tuple[str, ...]:
    lines = Record({"spec": spec.dump()}, Fqdn(zone.spec.domain_name)).format_lines()
    return tuple(_UNKNOWN_NS.sub(" NS (known when the zone is live)", line) for line in lines)
