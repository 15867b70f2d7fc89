"""The parent of a signed zone, if dns-api also manages it. The core controller writes the DS records there."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import dataclass

from controllers.api.zone_unit import UnitRecordSet, ZoneUnit, select_active
from controllers.providers.shared.context import DOMAIN_INDEX, ZONE_INDEX
from kube.informer import Change, Informer
from kube.objects import ObjectKey
from zonemodel.name import ancestors
from zonemodel.records import RecordType


@dataclass(frozen=True, slots=True)
class ManagedParent:
    """The main ZoneUnit of an enclosing Zone, and its NS and DS record sets at the child's name."""

    unit: ZoneUnit
    ns: UnitRecordSet | None
    ds: UnitRecordSet | None

    def is_trusted_by(self, child: ZoneUnit) -> bool:
        """Return whether this Zone can be taken for the real parent. Another tenant can create an enclosing Zone later."""
        if self.unit.meta.namespace == child.meta.namespace:
            return True
        return self.unit.spec.zone.ref in (child.spec.zone.parent_refs or ())


def find_managed_parent(units: Informer[ZoneUnit], child: ZoneUnit) -> ManagedParent | None:
    """Return the closest Zone that encloses `child`. Of several with the same domain, prefer one that delegates."""
    domain, group = child.spec.zone.domain_name, child.spec.zone.group
    # If the child has a Zone in a parent's server group, that parent's delegation and DS records are for that Zone.
    other_groups = _groups_of_other_views(units, child)
    enclosing = _closest_enclosing_units(units, domain)
    same_group = [each for each in enclosing if each.spec.zone.group == group]
    candidates = []
    for unit in same_group or [each for each in enclosing if each.spec.zone.group not in other_groups]:
        name = domain.removesuffix(f".{unit.spec.zone.domain_name}")
        items = [item for part in units.by_index(ZONE_INDEX, unit.key) for item in _delegation_items(part)]
        names_between = ancestors(name)
        if (
            unit.spec.zone.secondary is not None
        ):  # Its RecordSets are not published; the DS record is up to its primary.
            continue
        if any(item.name in names_between for item in items):  # The real parent is a zone that we do not manage.
            continue
        by_type = {item.type: item for item in items if item.name == name}
        candidates.append(ManagedParent(unit, by_type.get(RecordType.NS), by_type.get(RecordType.DS)))
    return max(candidates, key=_preference, default=None)


def _groups_of_other_views(units: Informer[ZoneUnit], child: ZoneUnit) -> set[str]:
    """The other place of a Zone that is moving is no view."""
    own = child.spec.zone
    zones = [each.spec.zone for each in select_active(units.by_index(DOMAIN_INDEX, own.domain_name))]
    return {each.group for each in zones if each.ref != own.ref} - {own.group}


def _closest_enclosing_units(units: Informer[ZoneUnit], domain: str) -> Collection[ZoneUnit]:
    for ancestor in ancestors(domain):
        active = select_active(units.by_index(DOMAIN_INDEX, ancestor))
        found = [each for each in active if not each.spec.zone.is_private]  # No chain of trust leads through those.
        if found:
            return found
    return ()


def _preference(parent: ManagedParent) -> tuple[int, ObjectKey]:
    record_sets = [item for item in (parent.ns, parent.ds) if item is not None]
    return len(record_sets), parent.unit.key


def changed_delegations(change: Change[ZoneUnit]) -> Iterator[str]:
    """Yield the absolute names whose NS or DS records differ between two versions of a ZoneUnit."""
    unit = change.new or change.old
    assert unit is not None, "a change has at least one version"
    old = {(item.name, item.type): item for item in _delegation_items(change.old)}
    new = {(item.name, item.type): item for item in _delegation_items(change.new)}
    for key, item in (old | new).items():
        if old.get(key) != new.get(key):
            yield f"{item.name}.{unit.spec.zone.domain_name}"


def _delegation_items(unit: ZoneUnit | None) -> list[UnitRecordSet]:
    if unit is None:
        return []
    return [item for item in unit.spec.record_sets if item.type in ("NS", "DS") and not item.deletion_requested]
