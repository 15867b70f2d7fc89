"""Pairing of terminating ZoneUnit items with the items that take over their name.

A Provider that sets `zoneUnit.atomicReplacement` receives both at once, and applies both or neither.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Container, Iterable
from dataclasses import dataclass
from itertools import product

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.api.equal_requests import is_answered_by
from controllers.api.zone_unit import UnitRecordSet
from kube.objects import ObjectKey
from zonemodel.records import RecordType


@dataclass(frozen=True, slots=True)
class Replacement:
    """The replaced items at one name (`old`), which are terminating, and their replacements (`new`)."""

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
    """Return whether a record set of type `new` takes the place of one of type `old` at the same name."""
    return new == old or conflicts(new, old)


def find_replacements(
    items: Iterable[UnitRecordSet],
    conflicts: Callable[[RecordType, RecordType], bool] = involves_cname,
    leftovers: Container[ObjectKey] = (),
) -> list[Replacement]:
    """Return at most one replacement per name. `conflicts` returns whether two different types exclude each other.

    An item whose grant was revoked replaces nothing, so it cannot delay a deletion. Addresses also replace the other
    address family, if its deletion is among the `leftovers`.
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
    """Return the terminating items whose records go to their replacements, although the provider retains records.

    Suppose that the Ingress of `shop` loses its address. `blog` is refused if it asks for the hostname afterwards, so it
    must not get it by having asked before.
    """
    by_key = {item.key: item for item in items}
    handed_over: set[ObjectKey] = set()
    for replacement in find_replacements(items, conflicts):
        pairs = product(replacement.new, replacement.old)
        if any(_may_succeed(by_key[new], by_key[old], zone_namespace) for new, old in pairs):
            handed_over.update(replacement.old)
    return handed_over


def _may_succeed(new: UnitRecordSet, old: UnitRecordSet, zone_namespace: str) -> bool:
    # The Zone's owner hands names over this way, and so do the derived records that are stored in its namespace.
    if zone_namespace in (new.record_set_namespace, old.record_set_namespace):
        return True
    has_lost_name = old.released or not old.allowed
    # An equal request was live too, and changes no answer.
    return has_lost_name or new.tenant == old.tenant or is_answered_by(new, old)


def replacement_blocked(blocker: ObjectKey) -> ConditionResult:
    """Return the Programmed condition of the members of a replacement that wait for `blocker`."""
    return condition_false(
        Reason.PROVIDER_CHANGE_DEFERRED,
        f"The existing records are kept because RecordSet {blocker} blocks their replacement. See its conditions.",
    )
