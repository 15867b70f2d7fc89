"""The parent of a signed zone, if dns-api also manages it. The core controller writes the DS records there."""

from collections.abc import Iterator
from dataclasses import dataclass

from controllers.api.zone_tree import Servers, nearest_above, select_on_path, trusts
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit, select_active
from controllers.providers.shared.context import DOMAIN_INDEX, ZONE_INDEX
from lib.kube.informer import Change, Informer
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import ancestors
from lib.zonemodel.records import RecordType


@dataclass(frozen=True, slots=True)
class ManagedParent:
    """The main ZoneUnit of an enclosing Zone, and its NS and DS record sets at the child's name."""

    unit: ZoneUnit
    ns: UnitRecordSet | None
    ds: UnitRecordSet | None

    def is_trusted_by(self, child: ZoneUnit) -> bool:
        """Return whether this Zone can be taken for the real parent. Another tenant can create an enclosing Zone later."""
        return trusts(child.meta.namespace, child.spec.zone.parent_refs, self.unit.meta.namespace)


def find_managed_parent(units: Informer[ZoneUnit], child: ZoneUnit) -> ManagedParent | None:
    """Return the Zone through which the clients of `child` resolve it. Of several, prefer one that delegates."""

    def active_at(name: str) -> list[ZoneUnit]:
        return select_active(units.by_index(DOMAIN_INDEX, name))

    own = child.spec.zone
    # The other place of a Zone that is moving is no view.
    views = {_group_of(each) for each in active_at(own.domain_name) if each.spec.zone.ref != own.ref}
    enclosing = nearest_above(own.domain_name, active_at, _group_of)
    parents = [parent for unit in enclosing if (parent := _read_parent(units, unit, own.domain_name))]
    on_path = select_on_path(parents, lambda each: _group_of(each.unit), _group_of(child), views)
    # The RecordSets of a secondary zone are not published, so the DS record is up to its primary.
    written = (each for each in on_path if each.unit.spec.zone.secondary is None)
    return max(written, key=_preference, default=None)


def _group_of(unit: ZoneUnit) -> str | None:
    return Servers.of_unit(unit.spec).group


def _read_parent(units: Informer[ZoneUnit], unit: ZoneUnit, domain: str) -> ManagedParent | None:
    """Return None if the Zone delegates a name above the child, whose real parent is then not managed here."""
    name = domain.removesuffix(f".{unit.spec.zone.domain_name}")
    items = [item for part in units.by_index(ZONE_INDEX, unit.key) for item in _delegation_items(part)]
    names_between = ancestors(name)
    if any(item.name in names_between for item in items):
        return None
    by_type = {item.type: item for item in items if item.name == name}
    return ManagedParent(unit, by_type.get(RecordType.NS), by_type.get(RecordType.DS))


def _preference(parent: ManagedParent) -> tuple[int, int, ObjectKey]:
    record_sets = [item for item in (parent.ns, parent.ds) if item is not None]
    return len(record_sets), len(parent.unit.spec.zone.domain_name), parent.unit.key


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
