"""Detection of a CNAME that would replace working records but leads nowhere.

Only targets inside the zone are checked. The manager's resolver may not see other zones as clients do.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final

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

PublishedRecord = tuple[str | None, str, str | None]
"""A relative name (None if outside the zone), a type, and the target if it is a CNAME with one known target."""


def find_dangling(items: Sequence[UnitRecordSet], published: Iterable[PublishedRecord], domain: Fqdn) -> set[ObjectKey]:
    """Return the keys of such CNAMEs. `published` is read only if there is a candidate."""
    deleted = {(item.name, item.type) for item in items if item.deletion_requested}
    vacated = {name for name, _ in deleted}
    active = [item for item in items if item.allowed and not item.deletion_requested] if deleted else []
    candidates = [
        item for item in active if item.name in vacated and item.cname and relative_to(Fqdn(item.cname.target), domain)
    ]
    if not candidates:
        return set()
    old = {(name, kind): target for name, kind, target in published if name is not None}
    new = {key: target for key, target in old.items() if key not in deleted}
    new |= {(item.name, item.type): item.cname.target if item.cname else None for item in active}
    before, after, all_types = _Zone(old, domain), _Zone(new, domain), {kind for _, kind in (*old, *new)}
    dangling = set()
    for item in candidates:
        name, key = item.name, (item.name, item.type)
        types = ADDRESS_TYPES if before.has(name, *ADDRESS_TYPES) else all_types
        if old.get(key) != new[key] and before.resolves(name, types) and not after.resolves(name, types):
            dangling.add(item.key)
    return dangling


class _Zone:
    def __init__(self, targets: Mapping[tuple[str, str], str | None], domain: Fqdn) -> None:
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
        above = (self.has(each, RecordType.NS, RecordType.DNAME) for each in ancestors(name))
        return name != APEX and (self.has(name, RecordType.NS) or self.has(APEX, RecordType.DNAME) or any(above))
