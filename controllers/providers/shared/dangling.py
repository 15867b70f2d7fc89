"""Find a new CNAME that would replace working records, but whose target does not resolve.

Suppose that `www.example.com` has an A record, and a user replaces that record with a CNAME to `wbe.example.com`, a
typo for `web`. Applying both changes would take `www` offline. `find_dangling` returns the CNAME, so the provider
rejects the CNAME and keeps the A record.

Only targets inside the zone are checked, because the manager's resolver may not see other zones as clients do.
"""

from collections.abc import Collection, Iterable, Sequence
from typing import Final, NamedTuple

from controllers.api.condition import Reason, condition_false
from controllers.api.zone_unit import UnitRecordSet
from lib.kube.objects import ObjectKey
from lib.zonemodel.chain import Outcome, ZoneContent, follow
from lib.zonemodel.name import Fqdn, OwnerName, owner_fqdn, relative_to
from lib.zonemodel.records import RecordType

ADDRESS_TYPES: Final = (RecordType.A, RecordType.AAAA)
DANGLING_TARGET: Final = (
    "cname.target: must resolve in order to replace the existing records; correct it, or create records for it"
)
DANGLING: Final = condition_false(Reason.PROVIDER_INVALID_REQUEST, f"spec.{DANGLING_TARGET}.")

type _Targets = dict[tuple[str, str], str | None]
"""The record sets of a zone, keyed by relative name and type. The value is a CNAME's target, and otherwise None."""


class PublishedRecord(NamedTuple):
    """A record that the zone publishes now.

    `name` is relative to the zone, or None for a name outside the zone. `target` is set only for a CNAME that has
    exactly one known target.
    """

    name: str | None
    type: str
    target: str | None


def find_dangling(items: Sequence[UnitRecordSet], published: Iterable[PublishedRecord], domain: Fqdn) -> set[ObjectKey]:
    """Return the keys of the CNAME items that would stop a name from resolving once `items` are applied.

    `published` is read only if some CNAME replaces records, which is rare.
    """
    candidates = replacing_cnames(items, domain)
    if not candidates:
        return set()

    old: _Targets = {(name, kind): target for name, kind, target in published if name is not None}
    new = _apply(items, old)
    before, after = _index(old, domain), _index(new, domain)
    all_types = {kind for _, kind in (*old, *new)}

    dangling = set()
    for item in candidates:
        if old.get((item.name, item.type)) == new[item.name, item.type]:
            # The zone already has this CNAME. Only the RecordSet that declares it changes, so no answer changes.
            continue
        # If the name has A or AAAA records now, the CNAME must lead to addresses too. Otherwise, it is enough that the
        # CNAME leads to records of any type.
        types = ADDRESS_TYPES if any((item.name, each) in old for each in ADDRESS_TYPES) else all_types
        name = owner_fqdn(OwnerName(item.name), domain)
        if _resolves(before, name, types) and not _resolves(after, name, types):
            dangling.add(item.key)
    return dangling


def replacing_cnames(items: Sequence[UnitRecordSet], domain: Fqdn) -> list[UnitRecordSet]:
    """Return the CNAME items that replace a deleted item of the same name, and whose target is in this zone."""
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


def _index(targets: _Targets, domain: Fqdn) -> ZoneContent:
    zone = ZoneContent(domain)
    for (name, kind), target in targets.items():
        zone.add(owner_fqdn(OwnerName(name), domain), kind, [target] if target and kind == RecordType.CNAME else [])
    return zone


def _resolves(zone: ZoneContent, name: str, types: Collection[str]) -> bool:
    """Return whether the CNAME chain from `name` ends at records of one of `types`.

    A chain that leaves the zone cannot be checked, and counts as resolving.
    """
    end = follow(name, zone.enclosing)
    return end.outcome is Outcome.UNKNOWN or any(each in end.node for each in types)
