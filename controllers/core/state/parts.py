"""Distribute a zone's items over several ZoneUnits, called parts, and read the stored parts as one zone.

Suppose that part 0 of example.com has 24 items, including `www A`. The part is full, so a new `api A` starts part 1. A
new `www AAAA` still goes to part 0, because items with the same name are kept together.

An item stays in its part unless an edit makes the part too large to store. The edited item then moves to a part with a
higher number. The parts of an existing zone are written from the highest to the lowest, and if two parts have the item,
the higher part counts. So the item is not lost if the manager stops between the two writes.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import count
from operator import itemgetter
from typing import Any, Final

from controllers.api.condition import ConditionResult
from controllers.api.endpoint_group import HTTP_ANNOTATION
from controllers.api.proxy import read_proxy_decision
from controllers.api.record_set import RecordSet
from controllers.api.replacement import Replacement, find_replacements, involves_cname
from controllers.api.ttl import DEFAULT_TTL_S
from controllers.api.zone_unit import (
    Declared,
    UnitRecordSet,
    UnitRecordSetStatus,
    ZoneUnit,
    ZoneUnitSpec,
    is_pruned,
    results_of,
    with_declared,
)
from lib.base.model import Model
from lib.base.overlay import OverlayDict
from lib.kube.objects import ObjectKey
from lib.zonemodel.records import RecordBodies, RecordType

type ClaimResult = ConditionResult | UnitRecordSet
"""The result of evaluating a RecordSet: the condition that says why it is not accepted, or else its ZoneUnit item."""


@dataclass(frozen=True, slots=True)
class MergedZoneUnit:
    """The items and provider results of all parts of one zone, by the key of their RecordSet."""

    items: Mapping[ObjectKey, UnitRecordSet]
    part_of: Mapping[ObjectKey, int]
    results: Mapping[ObjectKey, UnitRecordSetStatus]
    delegations: Mapping[ObjectKey, UnitRecordSet] = field(default_factory=dict)
    units: Sequence[ZoneUnit] = ()
    listed: int = 0
    """The number of items and results in `units`. An entry that is in two parts is counted twice."""
    keys_at: Mapping[str, tuple[ObjectKey, ...]] = field(default_factory=dict)
    """The keys of the items at each DNS name."""
    held: Mapping[ObjectKey, UnitRecordSet] = field(default_factory=dict)
    """The items that have a change which waits for a confirmation."""

    @classmethod
    def empty(cls) -> MergedZoneUnit:
        return cls({}, {}, {})

    def updated(self, units: Sequence[ZoneUnit]) -> tuple[MergedZoneUnit, set[ObjectKey]]:
        """Return the merged view of the newer ZoneUnits `units`, and the keys whose item or result may have changed.

        Normally only the parts that have changed are read, so one edit in a large zone stays cheap.
        """
        if units is self.units:
            return self, set()
        # An informer replaces an object instead of modifying it. So a part is unchanged if it is the same Python
        # object.
        unchanged = set(map(id, units)).intersection(map(id, self.units))
        removed = [unit for unit in self.units if id(unit) not in unchanged]
        added = [unit for unit in units if id(unit) not in unchanged]
        if not removed and not added:
            return self, set()
        merged = self._exchange_parts(removed, added, units)
        if self.has_duplicates or merged.has_duplicates:
            # Some RecordSet is in two parts, and one of these parts may be unchanged. Rebuild the view from all parts,
            # so that the entry in the highest part wins.
            return MergedZoneUnit.empty()._exchange_parts((), units, units), _mentioned_keys((*self.units, *units))
        return merged, {key for key in _mentioned_keys((*removed, *added)) if self._differs_at(key, merged)}

    def _exchange_parts(
        self, removed: Sequence[ZoneUnit], added: Sequence[ZoneUnit], units: Sequence[ZoneUnit]
    ) -> MergedZoneUnit:
        """Return a copy of this view in which the entries of the `added` parts replace those of the `removed` parts.

        `units` are all parts of the zone after that exchange.
        """
        old_items, new_items = _items_of(removed), _items_of(added)
        old_results, new_results = _results_of(removed), _results_of(added)
        return MergedZoneUnit(
            items=_exchange(self.items, old_items, new_items),
            part_of=_exchange(self.part_of, _parts_of(removed), _parts_of(added)),
            results=_exchange(self.results, old_results, new_results),
            delegations=_exchange(self.delegations, _delegations_in(old_items), _delegations_in(new_items)),
            units=tuple(units),
            listed=self.listed - _count_listed(removed) + _count_listed(added),
            keys_at=_exchange_names(self.keys_at, old_items, new_items),
            held=_exchange(self.held, _held_in(old_items), _held_in(new_items)),
        )

    def _differs_at(self, key: ObjectKey, other: MergedZoneUnit) -> bool:
        return other.items.get(key) is not self.items.get(key) or other.results.get(key) is not self.results.get(key)

    @property
    def has_duplicates(self) -> bool:
        """Whether two parts have an item, or a result, for the same RecordSet.

        That happens while an item moves from one part to another, and after a restore.
        """
        return self.listed != len(self.items) + len(self.results)

    def with_items(self, changed: Mapping[ObjectKey, UnitRecordSet]) -> MergedZoneUnit:
        """Return a copy with the given items replaced."""
        return replace(self, items={**self.items, **changed})

    def find_started_replacements(self, specs: Iterable[ZoneUnitSpec]) -> list[Replacement]:
        """Return the replacements that writing `specs` would start.

        In a replacement, a new item such as `www CNAME` takes the place of a terminating item such as `www A`. The
        `new` list of each returned replacement has only the items that are not stored yet.
        """
        items = (item for spec in specs for item in spec.record_sets)
        # Some Providers let no other type share a name with NS, as with CNAME. So NS can replace other types too.
        found = find_replacements(items, lambda *types: involves_cname(*types) or RecordType.NS in types)
        added = (replace(each, new=tuple(key for key in each.new if key not in self.items)) for each in found)
        return [each for each in added if each.new]

    def revert(self, spec: ZoneUnitSpec, keys: Collection[ObjectKey]) -> ZoneUnitSpec:
        """Return the spec of one part with the items `keys` put back as they are stored.

        A new item is left out. An item that `spec` would remove, or move to a different part, stays in this part.
        """
        if not keys:
            return spec
        items = [item for item in spec.record_sets if item.key not in keys]
        items += [self.items[key] for key in keys if self.part_of.get(key) == spec.part]
        return spec.model_copy(update={"record_sets": tuple(sorted(items, key=lambda item: item.key))})

    def moved_keys(self, specs: Iterable[ZoneUnitSpec]) -> set[ObjectKey]:
        """Return the keys of the stored items that would move to a different part if `specs` were written."""
        placed = ((item.key, spec.part) for spec in specs for item in spec.record_sets)
        return {key for key, part in placed if self.part_of.get(key, part) != part}

    def size_bytes(self, item: UnitRecordSet) -> int:
        """Return the estimated size in etcd of an item together with the provider's result for the item."""
        return estimate_size_bytes(item, self.results.get(item.key))

    def is_deleted(self, key: ObjectKey) -> bool:
        """Return whether the provider has reported that the item's records are deleted.

        Without a result, return False.
        """
        result = self.results.get(key)
        return result is not None and result.confirms_deletion(self.items[key])


def _exchange[T](
    current: Mapping[ObjectKey, T], old: Mapping[ObjectKey, T], new: Mapping[ObjectKey, T]
) -> Mapping[ObjectKey, T]:
    """Return `current` with the entries of `old` removed and the entries of `new` added. `current` is not modified."""
    if len(old) == len(new) and all(old.get(key) is value for key, value in new.items()):
        return current
    exchanged = OverlayDict(current)
    exchanged.update(new)
    for key in old.keys() - new.keys():
        exchanged.pop(key, None)
    return exchanged


def _exchange_names(
    keys_at: Mapping[str, tuple[ObjectKey, ...]],
    old: Mapping[ObjectKey, UnitRecordSet],
    new: Mapping[ObjectKey, UnitRecordSet],
) -> Mapping[str, tuple[ObjectKey, ...]]:
    """Return the index from DNS names to item keys, with the `old` items removed and the `new` items added."""
    before = {(item.name, key) for key, item in old.items()}
    after = {(item.name, key) for key, item in new.items()}
    if before == after:
        return keys_at
    exchanged = OverlayDict(keys_at)
    for name, key in before - after:
        if others := tuple(other for other in exchanged.pop(name, ()) if other != key):
            exchanged[name] = others
    for name, key in after - before:
        exchanged[name] = tuple(sorted((*exchanged.get(name, ()), key)))
    return exchanged


def _items_of(units: Iterable[ZoneUnit]) -> dict[ObjectKey, UnitRecordSet]:
    return {item.key: item for unit in units for item in unit.spec.record_sets}


def _parts_of(units: Iterable[ZoneUnit]) -> dict[ObjectKey, int]:
    return {item.key: unit.spec.part for unit in units for item in unit.spec.record_sets}


def _results_of(units: Iterable[ZoneUnit]) -> dict[ObjectKey, UnitRecordSetStatus]:
    return {result.key: result for result in results_of(units)}


def _delegations_in(items: Mapping[ObjectKey, UnitRecordSet]) -> dict[ObjectKey, UnitRecordSet]:
    return {key: item for key, item in items.items() if item.type is RecordType.NS}


def _held_in(items: Mapping[ObjectKey, UnitRecordSet]) -> dict[ObjectKey, UnitRecordSet]:
    return {key: item for key, item in items.items() if item.declared is not None and item.held is not None}


def _count_listed(units: Iterable[ZoneUnit]) -> int:
    return sum(len(unit.spec.record_sets) + len(unit.status.record_sets) for unit in units if not is_pruned(unit))


def _mentioned_keys(units: Iterable[ZoneUnit]) -> set[ObjectKey]:
    keys: set[ObjectKey] = set()
    for unit in units:
        keys.update(item.key for item in unit.spec.record_sets)
        keys.update(result.key for result in unit.status.record_sets)
    return keys


_read_copied: Final = itemgetter("name", "type", *RecordBodies.model_fields)
NO_PAYLOADS: Final[Mapping[str, Any]] = {}


def build_item(claim: RecordSet, payloads: Mapping[str, Any] = NO_PAYLOADS, tenant: str | None = None) -> UnitRecordSet:
    """Build the ZoneUnit item of an accepted RecordSet. `payloads` must be in the storage version."""
    # Pass every field of the RecordSet's spec. The item's model ignores the fields that an item does not have.
    return UnitRecordSet.model_validate(
        {
            **{name: value for name, value in vars(claim.spec).items() if value is not None},
            "record_set_namespace": claim.meta.namespace,
            "record_set_name": claim.meta.name,
            "tenant_namespace": tenant if tenant != claim.meta.namespace else None,
            "observed_generation": claim.meta.generation,
            "options": payloads.get("options"),
            "adoption": payloads.get("adoption"),
            "declared": _describe_proxy(claim),
        }
    )


def _describe_proxy(claim: RecordSet) -> Declared | None:
    """Return what the provider needs to choose the proxy setting of records that it has not published yet."""
    is_http = HTTP_ANNOTATION in claim.meta.annotations
    # The status has nothing but the decision if the RecordSet had no item, because it was disabled. Otherwise, the
    # provider has the decision itself, and copying it here would cost another write of the ZoneUnit.
    data = claim.status.provider.data if claim.status.provider is not None else None
    earlier = read_proxy_decision(data) if data is not None and len(data) == 1 else None
    return Declared(http=is_http or None, proxy=earlier) if is_http or earlier else None


def with_minimum_ttl(item: UnitRecordSet, minimum_s: int) -> UnitRecordSet:
    """Raise an item's TTL to the minimum of the ZoneClass, and keep the RecordSet's original TTL in `declared`.

    An item without a TTL is returned unchanged, because the provider chooses the TTL for such an item.
    """
    if item.ttl is None or item.ttl >= minimum_s:
        return item
    return with_declared(item, ttl=item.ttl).model_copy(update={"ttl": minimum_s})


def item_matches_claim(claim: RecordSet, item: UnitRecordSet) -> bool:
    """Return whether an item has the RecordSet's generation and content.

    The generation alone is not enough, because a RecordSet that was deleted and recreated can have the same generation
    again. Options and adoption are not compared, because the item may store them in a different Provider version.
    """
    if item.observed_generation != claim.meta.generation:
        return False
    # After a zone move, a RecordSet can be translated for a different provider. If the RecordSet has no TTL, the
    # translated item gets the default TTL, and still matches.
    is_default = claim.spec.ttl is None and (item.declared_ttl or item.ttl) == DEFAULT_TTL_S
    if (item.declared_ttl or item.ttl) != claim.spec.ttl and not is_default:
        return False
    return bool(_read_copied(item.__dict__) == _read_copied(claim.spec.__dict__))


MAX_UNIT_BYTES: Final = 1024 * 1024
"""The size of a ZoneUnit that the API server is sure to accept. A part that outgrows this size is split.

etcd stores objects of up to 1.5 MiB. The margin lets the provider still write the ZoneUnit's status.
"""
MAX_PART_BYTES: Final = 64 * 1024
"""An item with a new DNS name is added to an existing part only if the part then has at most this size."""
MAX_PART_ITEMS: Final = 24
"""A part with this many items gets no items with new DNS names. A stored part that is already larger stays valid.

Parts are kept small because the API server and every watcher process the whole part for each edit.
"""
MAX_MAIN_ITEMS_WITH_SOURCES: Final = 4
"""When sources add records, part 0 gets new DNS names only while the zone has at most this many items.

Part 0 should be small in a large zone, because the provider rewrites it for every change. Sources add one hostname at a
time, and items stay in their part. So part 0 must stop growing before it is known whether the zone will be large.
"""
OVERHEAD_BYTES: Final = 1200
"""The bytes to reserve for each item beyond its spec: a typical result from the provider, and managedFields."""
WITHDRAWAL_BYTES: Final = 3 * 1024
"""The bytes to reserve in part 0 for each withdrawal, including the provider's result and managedFields."""

_ESCAPED_BY_GO: Final = tuple(character.encode() for character in "<>&\u2028\u2029")


def estimate_size_bytes(item: UnitRecordSet, result: UnitRecordSetStatus | None = None) -> int:
    """Return the bytes that an item and its result occupy in etcd."""
    result_bytes = _stored_bytes(result) if result is not None else 0
    return _stored_bytes(item) + max(result_bytes, OVERHEAD_BYTES)


def _stored_bytes(value: Model) -> int:
    """Return the size of a value in the JSON encoding of kube-apiserver.

    Go's encoder writes `<`, `>`, `&`, U+2028 and U+2029 as six-byte escapes, so these characters count as six bytes.
    """
    encoded = value.dump_json()
    # These characters are rare, and searching for one byte is much faster than counting. So count a character only if
    # its first byte occurs at all.
    size_bytes = len(encoded)
    for character in _ESCAPED_BY_GO:
        if character[0] in encoded:
            size_bytes += encoded.count(character) * (6 - len(character))
    return size_bytes


def assign_parts(
    items: Iterable[UnitRecordSet],
    stored: MergedZoneUnit,
    unchanged: Iterable[ZoneUnitSpec] = (),
    reserved_bytes: int = 0,
    *,
    from_sources: bool = False,
) -> dict[int, Sequence[UnitRecordSet]]:
    """Decide which part stores each item, and return the items by part number.

    A stored item stays in its part if it still fits. A new item joins the items with the same DNS name, or else goes to
    the first part with enough space. Part 0 gets new DNS names only in a small zone, because part 0 also has the state
    of the zone, which a provider rewrites for every change.

    Empty parts are left out of the result, except part 0. An unchanged part that gets no new item keeps the same tuple.

    Args:
        items: The zone's items, except the items in the `unchanged` parts.
        reserved_bytes: The space that part 0 needs for content other than items.
        from_sources: Whether some of the new items were generated for sources, such as Ingresses.
    """
    layout = _Layout(stored, reserved_bytes)
    additions = []
    for item in items:
        if item.key in stored.part_of:
            layout.add(stored.part_of[item.key], item)
        else:
            additions.append(item)
    for spec in unchanged:
        if spec.record_sets:
            layout.parts[spec.part] = spec.record_sets
    for part in sorted(layout.changed, reverse=True):
        layout.split(part)
    size = len(additions) + sum(map(len, layout.parts.values()))
    is_small = size <= (MAX_MAIN_ITEMS_WITH_SOURCES if from_sources else 2 * MAX_PART_ITEMS)
    layout.place(additions, lowest=0 if is_small else 1)
    for part in layout.changed:
        layout.parts[part] = sorted(layout.parts[part], key=lambda item: item.key)
    return dict(sorted(layout.parts.items()))


def _wildcard_twin(name: str) -> str:
    """Return `*.shop` for `shop`, and the reverse. The stand-ins at the two names must come and go in one write."""
    return name.removeprefix("*.") if name.startswith("*.") else f"*.{name}"


@dataclass(slots=True)
class _Layout:
    """The items of each part while `assign_parts` is running.

    Computing sizes means encoding items, so a part is measured only when an item in it is edited or may be added to it.
    """

    stored: MergedZoneUnit
    reserved_bytes: int
    parts: dict[int, Sequence[UnitRecordSet]] = field(default_factory=lambda: {0: []})
    changed: set[int] = field(default_factory=set)
    _used_bytes: dict[int, int] = field(default_factory=dict)
    _item_bytes: dict[ObjectKey, int] = field(default_factory=dict)

    def add(self, part: int, item: UnitRecordSet) -> None:
        self.parts[part] = [*self.parts.get(part, ()), item]
        self.changed.add(part)
        if part in self._used_bytes:
            self._used_bytes[part] += self._size_bytes(item)

    def split(self, part: int) -> None:
        """If a part has outgrown MAX_UNIT_BYTES, move its edited items to higher parts, largest first, until it fits.

        Items that were not edited stay. If an edited item is too large for any part, only the write of that item fails,
        and the item's previous version is not affected.
        """
        edited = [item for item in self.parts[part] if self._is_edited(item)]
        for item in sorted(edited, key=self._size_bytes, reverse=True):
            if len(self.parts[part]) == 1 or self._measure(part) <= MAX_UNIT_BYTES:
                return
            self.parts[part] = [other for other in self.parts[part] if other is not item]
            self._used_bytes[part] -= self._size_bytes(item)
            self.add(self._first_fit(item, lowest=part + 1), item)

    def place(self, additions: Sequence[UnitRecordSet], lowest: int) -> None:
        """Add each new item to the highest part that already has items with the same DNS name.

        An item with a new DNS name goes to the first part with enough space whose number is at least `lowest`.
        """
        if not additions:
            return
        names = {item.name for item in additions}
        part_of_name = self._find_highest_parts(names.union(map(_wildcard_twin, names)))
        for item in additions:
            while len(self.parts.get(lowest, ())) >= MAX_PART_ITEMS:
                lowest += 1  # A full part stays full, so the search for the next item can start behind it.
            part = part_of_name.get(item.name, part_of_name.get(_wildcard_twin(item.name)))
            if part is None:
                part = self._first_fit(item, lowest)
            elif not self._has_room(part, item, MAX_UNIT_BYTES):
                # The new item may replace a terminating item in the full part. Use a higher part, which is written
                # first. If the API server rejects that write, the old item's deletion can then still be held back.
                part = self._first_fit(item, lowest=part + 1)
            self.add(part, item)
            part_of_name[item.name] = part

    def _find_highest_parts(self, names: Iterable[str]) -> dict[str, int]:
        """Return the number of the highest part that has an item at each DNS name.

        The result covers `names`, and also every name in a changed part.
        """
        found = [(part, item.name) for part in self.changed for item in self.parts[part]]
        for name in names:
            for key in self.stored.keys_at.get(name, ()):
                part = self.stored.part_of[key]
                if part in self.parts and part not in self.changed:
                    found.append((part, name))
        return {name: part for part, name in sorted(found)}

    def _is_edited(self, item: UnitRecordSet) -> bool:
        return item is not self.stored.items[item.key] and item.allowed and not item.deletion_requested

    def _first_fit(self, item: UnitRecordSet, lowest: int) -> int:
        """Return the first part with space for an item, among the parts numbered `lowest` or higher.

        If no existing part has space, return the first unused number.
        """
        for part in sorted(self.parts):
            is_candidate = part >= lowest and len(self.parts[part]) < MAX_PART_ITEMS
            if is_candidate and self._has_room(part, item, MAX_PART_BYTES):
                return part
        # Do not reuse the number of a terminating ZoneUnit. Kubernetes cannot cancel the deletion, and the provider
        # would not remove its finalizer while the ZoneUnit has items.
        terminating = {unit.spec.part for unit in self.stored.units if unit.deleting}
        return next(part for part in count(lowest) if part not in self.parts and part not in terminating)

    def _has_room(self, part: int, item: UnitRecordSet, limit_bytes: int) -> bool:
        return self._measure(part) + self._size_bytes(item) <= limit_bytes

    def _measure(self, part: int) -> int:
        if part not in self._used_bytes:
            reserved_bytes = self.reserved_bytes if part == 0 else 0
            self._used_bytes[part] = reserved_bytes + sum(map(self._size_bytes, self.parts[part]))
        return self._used_bytes[part]

    def _size_bytes(self, item: UnitRecordSet) -> int:
        if item.key not in self._item_bytes:
            self._item_bytes[item.key] = self.stored.size_bytes(item)
        return self._item_bytes[item.key]
