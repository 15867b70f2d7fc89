"""Pair the ZoneUnit items that are being deleted with the new items that replace them at the same name.

Suppose that `shop` changes `www` from an A record to a CNAME, by deleting one RecordSet and creating another. If the A
record were deleted and the CNAME then failed, `www` would stop resolving. A Provider that sets
`zoneUnit.atomicReplacement` therefore receives both items at once, and applies both changes or neither.
"""

from collections.abc import Callable, Collection, Container, Iterable
from dataclasses import dataclass
from itertools import product

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.api.equal_requests import is_answered_by
from controllers.api.zone_unit import UnitRecordSet
from lib.kube.objects import ObjectKey
from lib.zonemodel.records import RecordType


@dataclass(frozen=True, slots=True)
class Replacement:
    """The keys of the items at one name that are being deleted (`old`), and of the items that replace them (`new`)."""

    old: tuple[ObjectKey, ...]
    new: tuple[ObjectKey, ...]

    @property
    def members(self) -> tuple[ObjectKey, ...]:
        return *self.new, *self.old


def involves_cname(first: RecordType, second: RecordType) -> bool:
    return RecordType.CNAME in (first, second)


def can_replace(
    new: RecordType, old: RecordType, conflicts: Callable[[RecordType, RecordType], bool] = involves_cname
) -> bool:
    """Return whether a record set of type `new` replaces one of type `old`, because the two cannot share a name."""
    return new == old or conflicts(new, old)


def find_replacements(
    items: Iterable[UnitRecordSet],
    conflicts: Callable[[RecordType, RecordType], bool] = involves_cname,
    leftovers: Container[ObjectKey] = (),
) -> list[Replacement]:
    """Find the names at which new items replace items that are being deleted. Return one Replacement for each name.

    An item whose grant was revoked replaces nothing, so it cannot delay a deletion.

    Args:
        conflicts: Returns whether record sets of two different types cannot share a name.
        leftovers: The keys of the items that stand for existing records without a RecordSet. An A item also replaces
            such AAAA records, and the reverse, although the two types do not conflict.
    """
    terminating: dict[str, list[UnitRecordSet]] = {}
    live = []
    for item in items:
        if item.deletion_requested:
            terminating.setdefault(item.name, []).append(item)
        elif item.allowed:
            live.append(item)
    by_name: dict[str, tuple[set[ObjectKey], set[ObjectKey]]] = {}
    for item in live:
        for old in terminating.get(item.name, ()):
            is_other_family = old.key in leftovers and {item.type, old.type} == {RecordType.A, RecordType.AAAA}
            if is_other_family or can_replace(item.type, old.type, conflicts):
                old_keys, new_keys = by_name.setdefault(item.name, (set(), set()))
                old_keys.add(old.key)
                new_keys.add(item.key)
    return [Replacement(tuple(sorted(old)), tuple(sorted(new))) for old, new in by_name.values()]


def find_handed_over(
    items: Collection[UnitRecordSet], zone_namespace: str, conflicts: Callable[[RecordType, RecordType], bool]
) -> set[ObjectKey]:
    """Return the deleted items whose records may be replaced by new items, despite `recordDeletionPolicy: Retain`.

    The records of any other deleted item stay at the provider, reserved for the item's tenant. Suppose that the Ingress
    of `shop` loses its address, so the RecordSet for `www` is deleted. If `blog` then requests `www` with another
    address, the provider refuses. `blog` must not get `www` merely because its request was already waiting at the time
    of the deletion, so the item of `shop` is not returned.
    """
    by_key = {item.key: item for item in items}
    handed_over: set[ObjectKey] = set()
    for replacement in find_replacements(items, conflicts):
        pairs = product(replacement.new, replacement.old)
        if any(_may_succeed(by_key[new], by_key[old], zone_namespace) for new, old in pairs):
            handed_over.update(replacement.old)
    return handed_over


def _may_succeed(new: UnitRecordSet, old: UnitRecordSet, zone_namespace: str) -> bool:
    # Allow the replacement if either RecordSet is in the Zone's namespace. The Zone's owner hands names to tenants and
    # takes them back this way, and derived records that are stored in that namespace do the same.
    if zone_namespace in (new.record_set_namespace, old.record_set_namespace):
        return True
    has_lost_name = old.released or not old.allowed
    # Another tenant may also replace the records if it requests the same ones. That tenant's hostname was already
    # reported as live, and DNS answers do not change.
    return has_lost_name or new.tenant == old.tenant or is_answered_by(new, old)


def replacement_blocked(blocker: ObjectKey) -> ConditionResult:
    """Return the Programmed condition for the items of a replacement that is blocked by the RecordSet `blocker`."""
    return condition_false(
        Reason.PROVIDER_CHANGE_DEFERRED,
        f"The existing records are kept because RecordSet {blocker} blocks their replacement. See its conditions.",
    )
