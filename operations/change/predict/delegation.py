"""Predict the NS and glue records that the manager will write to parent Zones after a change.

The delegation controller delegates to a new child Zone only once the child's provider has published the zone. The
prediction assumes that the provider will succeed.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import Final

from controllers.api.condition import Condition, ConditionStatus, ConditionType, Reason
from controllers.api.meta import ApiObject
from controllers.api.record_set import RecordSet, parse_record_set
from controllers.api.zone import Zone
from controllers.api.zone_unit import UnitZoneStatus, ZoneUnit, ZoneUnitStatus, part_name, select_active
from controllers.core.delegation.plan import plan_delegations
from controllers.core.preview.dry_run import ClusterState, DryRunPlan
from controllers.core.state.family import Lookups, read_family
from controllers.core.state.inputs import child_keys_of, class_key_of, zone_key_of
from kube.objects import ObjectKey
from operations.read.glue import header_of
from zonemodel.name import Fqdn, ancestors
from zonemodel.records import RecordType

UNKNOWN_SERVER: Final = "unknown-name-server.invalid"
"""A placeholder for the name servers of a new zone, which the provider has not assigned yet."""


def find_delegated(before: ClusterState, after: ClusterState, plan: DryRunPlan) -> set[ObjectKey]:
    """Return the Zones with `spec.delegation` whose generated delegation a change can affect.

    Each result has the Zone's namespace, and the Zone's domain in place of an object name.
    """
    changed = {after.zones[each.key].spec.domain_name for each in plan.zones if each.key in after.zones}
    found = set()
    for zone in (*before.zones.values(), *after.zones.values()):
        if zone.spec.delegation is None:
            continue
        domain, class_key = zone.spec.domain_name, class_key_of(zone)
        is_edited = before.zones.get(zone.key) != after.zones.get(zone.key)
        has_edited_class = before.zone_classes.get(class_key) != after.zone_classes.get(class_key)
        if is_edited or has_edited_class or not changed.isdisjoint((domain, *ancestors(domain))):
            found.add(ObjectKey(zone.meta.namespace, domain))
    return found


def predict_delegations(
    state: ClusterState, domains: Collection[ObjectKey], plan: DryRunPlan | None = None
) -> Iterator[tuple[Zone, RecordSet | None, RecordSet | None]]:
    """Yield (parent Zone, old RecordSet, new RecordSet) for each delegation record that the manager would change.

    `domains` has the namespace and domain of each child to plan for. None stands for a RecordSet that does not exist.
    """
    if not domains:
        return
    lookups = _build_lookups(state, plan)
    generated: dict[ObjectKey, list[RecordSet]] = defaultdict(list)
    for claim in state.record_sets.values():
        for child in child_keys_of(claim):
            generated[child].append(claim)
    for namespace, domain in domains:
        family = read_family(lookups, namespace, domain)
        existing = [claim for child in family.children for claim in generated[child.key]]
        changes = plan_delegations(family, existing, ()).changes
        deletions = list(changes.deletions)
        for write in changes.writes:
            new, parent = parse_record_set(write.record.manifest(write.key)), state.zones.get(write.record.zone)
            if parent is not None:
                yield parent, write.existing, new
                deletions += _find_unused_glue(parent, new, existing)
        for claim in deletions:
            if (parent := state.zones.get(zone_key_of(claim))) is not None:
                yield parent, claim, None


def _find_unused_glue(parent: Zone, written: RecordSet, existing: Sequence[RecordSet]) -> Iterator[RecordSet]:
    """Yield the parent's glue RecordSets for name servers that the `written` NS RecordSet no longer lists.

    The manager deletes that glue only later, once the new NS records are live. The prediction shows both steps at once.
    """
    if written.spec.ns is None:
        return
    for each in existing:
        is_glue = each.spec.type in (RecordType.A, RecordType.AAAA) and zone_key_of(each) == parent.key
        if is_glue and f"{each.spec.name}.{parent.spec.domain_name}" not in written.spec.ns.name_servers:
            yield each


def _build_lookups(state: ClusterState, plan: DryRunPlan | None) -> Lookups:
    units_of = _read_units(state, plan)
    zones_at: dict[str, list[Zone]] = defaultdict(list)
    units_at: dict[str, list[ZoneUnit]] = defaultdict(list)
    for stored in state.zones.values():
        zone, units = stored, units_of[stored.key]
        if units:
            units[0] = _assume_served(state, zone, units[0])
        # A new Zone has no conditions yet. If the plan gives the Zone a ZoneUnit, the Zone would be accepted.
        if units and not zone.status.conditions:
            accepted = _true(ConditionType.ACCEPTED, Reason.ACCEPTED)
            zone = replace(zone, status=zone.status.model_copy(update={"conditions": (accepted,)}))
        zones_at[zone.spec.domain_name].append(zone)
        units_at[zone.spec.domain_name] += units
    return Lookups(
        zones_at=zones_at.__getitem__,
        units_at=units_at.__getitem__,
        units_of=units_of.__getitem__,
        zone=state.zones.get,
        zone_class=state.zone_classes.get,
        provider=state.providers.get,
        record_set=state.record_sets.get,
    )


def _read_units(state: ClusterState, plan: DryRunPlan | None) -> dict[ObjectKey, list[ZoneUnit]]:
    """Return the ZoneUnits of each Zone, sorted by part number, as they would be after `plan` is carried out."""
    units_of: dict[ObjectKey, list[ZoneUnit]] = defaultdict(list)
    for unit in sorted(select_active(state.zone_units.values()), key=lambda each: each.spec.part):
        units_of[unit.spec.zone.ref.key].append(unit)
    for diff in plan.zones if plan is not None else ():
        if diff.parts is None or (zone := state.zones.get(diff.key)) is None:
            continue
        stored = {unit.spec.part: unit for unit in units_of[diff.key]}
        units_of[diff.key] = []
        for part, spec in sorted(diff.parts.items()):
            new = ApiObject(replace(zone.meta, name=part_name(diff.key.name, part)), spec, ZoneUnitStatus())
            units_of[diff.key].append(replace(stored.get(part, new), spec=spec))
    return units_of


def _assume_served(state: ClusterState, zone: Zone, main: ZoneUnit) -> ZoneUnit:
    """Return part 0 of a Zone's ZoneUnits with the status that the provider is expected to report.

    A new zone is assumed to be Programmed. The name servers of a hosted primary zone are taken from the ZoneClass.
    """
    status = main.status.zone
    if status is None:
        programmed = _true(ConditionType.PROGRAMMED, Reason.PROGRAMMED)
        status = UnitZoneStatus(conditions=(programmed,), name_servers=(UNKNOWN_SERVER,))
    header = header_of(state.zone_classes.get(class_key_of(zone)), Fqdn(zone.spec.domain_name))
    if header is not None and zone.spec.secondary is None:
        status = status.model_copy(update={"name_servers": tuple(each.name for each in header.name_servers)})
    return replace(main, status=main.status.model_copy(update={"zone": status}))


def _true(kind: ConditionType, reason: Reason) -> Condition:
    return Condition(type=kind, status=ConditionStatus.TRUE, reason=reason)
