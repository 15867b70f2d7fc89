"""Detection of a CNAME that would replace working records but leads nowhere.

Only targets inside the zone are checked. The manager's resolver may not see other zones as clients do.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from typing import Final, NamedTuple

from controllers.api.condition import Reason, condition_false
from controllers.api.zone_unit import UnitRecordSet
from kube.objects import ObjectKey
from zonemodel.name import APEX, Fqdn, NameTree, ancestors, relative_to
from zonemodel.records import RecordType

ADDRESS_TYPES: Final = (RecordType.A, RecordType.AAAA)
DANGLING_TARGET: Final = (
    "cname.target: must resolve in order to replace the existing records; correct it, or create records for it"
)
DANGLING: Final = condition_false(Reason.PROVIDER_INVALID_REQUEST, f"spec.{DANGLING_TARGET}.")

_Targets = dict[tuple[str, str], str | None]
"""The record sets of a zone by relative name and type, each with its target if it is a CNAME."""


class PublishedRecord(NamedTuple):
    """A record's relative name (None if outside the zone), its type, and its target if it is a CNAME with one known target."""

    name: str | None
    type: str
    target: str | None


def find_dangling(items: Sequence[UnitRecordSet], published: Iterable[PublishedRecord], domain: Fqdn) -> set[ObjectKey]:
    """Return the keys of the CNAME items that would stop a name from resolving once `items` are applied.

    `published` is read only if some CNAME replaces records, which is rare.
    """
    candidates = _replacing_cnames(items, domain)
    if not candidates:
        return set()

    old: _Targets = {(name, kind): target for name, kind, target in published if name is not None}
    new = _apply(items, old)
    before, after = _Zone(old, domain), _Zone(new, domain)
    all_types = {kind for _, kind in (*old, *new)}

    dangling = set()
    for item in candidates:
        if old.get((item.name, item.type)) == new[item.name, item.type]:
            continue  # the same CNAME only moves to another RecordSet
        # A name that has addresses must keep leading to addresses. Any other name must lead to some records.
        types = ADDRESS_TYPES if before.has(item.name, *ADDRESS_TYPES) else all_types
        if before.resolves(item.name, types) and not after.resolves(item.name, types):
            dangling.add(item.key)
    return dangling


def _replacing_cnames(items: Sequence[UnitRecordSet], domain: Fqdn) -> list[UnitRecordSet]:
    """Return the CNAMEs that point into the zone from a name whose records are being deleted."""
    vacated_names = {item.name for item in items if item.deletion_requested}
    written = filter(_is_written, items)
    return [item for item in written if item.name in vacated_names and _points_into_zone(item, domain)]


def _apply(items: Sequence[UnitRecordSet], old: _Targets) -> _Targets:
    """Return the record sets as they will be once the items are applied."""
    deleted = {(item.name, item.type) for item in items if item.deletion_requested}
    new = {key: target for key, target in old.items() if key not in deleted}
    for item in filter(_is_written, items):
        new[item.name, item.type] = item.cname.target if item.cname else None
    return new


def _is_written(item: UnitRecordSet) -> bool:
    return item.allowed and not item.deletion_requested


def _points_into_zone(item: UnitRecordSet, domain: Fqdn) -> bool:
    return item.cname is not None and relative_to(Fqdn(item.cname.target), domain) is not None


class _Zone:
    def __init__(self, targets: _Targets, domain: Fqdn) -> None:
        self._targets = targets
        self._domain = domain
        self._tree = NameTree.from_owners(name for name, _ in targets)

    def has(self, name: str, *types: str) -> bool:
        return any((name, each) in self._targets for each in types)

    def resolves(self, name: str | None, types: Collection[str]) -> bool:
        """Return whether the CNAME chain from `name` reaches one of `types`, or may do so in another zone."""
        seen = set()
        while name is not None and not self._is_redirected(name):
            owner = self._tree.matching_owner(name)
            if owner is None or owner in seen:
                return False
            seen.add(owner)
            target = self._targets.get((owner, RecordType.CNAME))
            if target is None:
                return self.has(owner, RecordType.CNAME, *types)
            name = relative_to(Fqdn(target), self._domain)
        return True

    def _is_redirected(self, name: str) -> bool:
        """Return whether a delegation or DNAME sends queries for the name out of this zone's records."""
        if name == APEX:
            return False
        if self.has(name, RecordType.NS) or self.has(APEX, RecordType.DNAME):
            return True
        return any(self.has(each, RecordType.NS, RecordType.DNAME) for each in ancestors(name))
