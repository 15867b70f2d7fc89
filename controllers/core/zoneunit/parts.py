"""Sharding of a zone into ZoneUnit parts, and the combined view of those parts.

An item never moves between parts, so it is never duplicated or missing between two writes.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import count
from typing import Any, Final

from controllers.api.record_set import RecordSet
from controllers.api.replacement import Replacement, find_replacements, involves_cname
from controllers.api.zone_unit import UnitRecordSet, UnitRecordSetStatus, ZoneUnit, ZoneUnitSpec
from kube.objects import ObjectKey
from zonemodel.model import Model, encode_canonical
from zonemodel.records import RecordBodies, RecordType, body_field


@dataclass(frozen=True, slots=True)
class MergedZoneUnit:
    """A combined view of all parts. `observed_parts` lists those whose latest spec the provider has observed."""

    items: Mapping[ObjectKey, UnitRecordSet]
    part_of: Mapping[ObjectKey, int]
    results: Mapping[ObjectKey, UnitRecordSetStatus]
    observed_parts: frozenset[int]
    delegations: Mapping[ObjectKey, UnitRecordSet] = field(default_factory=dict)
    units: Sequence[ZoneUnit] = ()

    def updated(self, units: Sequence[ZoneUnit]) -> tuple[MergedZoneUnit, set[ObjectKey]]:
        """Return the view of `units` and the keys whose item or result may differ. Only changed parts are read."""
        # Informers never mutate an object, so a part has changed only if it is another object.
        unchanged = set(map(id, units)).intersection(map(id, self.units))
        removed = [unit for unit in self.units if id(unit) not in unchanged]
        added = [unit for unit in units if id(unit) not in unchanged]
        if not removed and not added:
            return self, set()
        merged = self._exchange_parts(removed, added, units)
        if self.has_duplicates or merged.has_duplicates:
            # A changed part may share keys with an unchanged one, so all must be read. The highest part wins.
            return EMPTY_ZONE_UNIT._exchange_parts((), units, units), _mentioned_keys((*self.units, *units))
        return merged, {key for key in _mentioned_keys((*removed, *added)) if self._differs_at(key, merged)}

    def _exchange_parts(
        self, removed: Iterable[ZoneUnit], added: Iterable[ZoneUnit], units: Sequence[ZoneUnit]
    ) -> MergedZoneUnit:
        """Return the view of `units`: this one without the content of `removed`, and with that of `added`."""
        items, part_of, results = dict(self.items), dict(self.part_of), dict(self.results)
        delegations = dict(self.delegations)
        for unit in removed:
            for item in unit.spec.record_sets:
                items.pop(item.key, None)
                part_of.pop(item.key, None)
                delegations.pop(item.key, None)
            for result in unit.status.record_sets:
                results.pop(result.key, None)
        for unit in added:
            for item in unit.spec.record_sets:
                items[item.key] = item
                part_of[item.key] = unit.spec.part
                if item.type is RecordType.NS:
                    delegations[item.key] = item
            for result in unit.status.record_sets:
                results[result.key] = result
        observed = [unit.spec.part for unit in units if unit.status.observed_generation == unit.meta.generation]
        return MergedZoneUnit(items, part_of, results, frozenset(observed), delegations, tuple(units))

    def _differs_at(self, key: ObjectKey, other: MergedZoneUnit) -> bool:
        return other.items.get(key) is not self.items.get(key) or other.results.get(key) is not self.results.get(key)

    @property
    def has_duplicates(self) -> bool:
        """Whether several parts mention one RecordSet, which can happen after a restore."""
        listed = sum(len(unit.spec.record_sets) + len(unit.status.record_sets) for unit in self.units)
        return listed != len(self.items) + len(self.results)

    def with_items(self, changed: Mapping[ObjectKey, UnitRecordSet]) -> MergedZoneUnit:
        """Return a copy with the given items replaced."""
        return replace(self, items={**self.items, **changed})

    def find_started_replacements(self, specs: Iterable[ZoneUnitSpec]) -> list[Replacement]:
        """Return the replacements that writing `specs` would start, with only the added items as `new`."""
        items = (item for spec in specs for item in spec.record_sets)
        # Some Providers make NS exclusive, like CNAME.
        found = find_replacements(items, lambda *types: involves_cname(*types) or RecordType.NS in types)
        added = (replace(each, new=tuple(key for key in each.new if key not in self.items)) for each in found)
        return [each for each in added if each.new]

    def revert(self, spec: ZoneUnitSpec, keys: Collection[ObjectKey]) -> ZoneUnitSpec:
        """Return `spec` without its changes to the given items."""
        items = (self.items.get(item.key) if item.key in keys else item for item in spec.record_sets)
        return spec.model_copy(update={"record_sets": tuple(filter(None, items))}) if keys else spec

    def is_deleted(self, key: ObjectKey) -> bool:
        """Return whether the provider has observed the item's deletion request and removed its result."""
        return (
            self.items[key].deletion_requested and key not in self.results and self.part_of[key] in self.observed_parts
        )


EMPTY_ZONE_UNIT: Final = MergedZoneUnit({}, {}, {}, frozenset())


def _mentioned_keys(units: Iterable[ZoneUnit]) -> set[ObjectKey]:
    keys: set[ObjectKey] = set()
    for unit in units:
        keys.update(item.key for item in unit.spec.record_sets)
        keys.update(result.key for result in unit.status.record_sets)
    return keys


_COPIED_FIELDS: Final = ("name", "type", "ttl", *RecordBodies.model_fields)
NO_PAYLOADS: Final[Mapping[str, Any]] = {}


def build_item(claim: RecordSet, payloads: Mapping[str, Any] = NO_PAYLOADS) -> UnitRecordSet:
    """Build the ZoneUnit item of an accepted RecordSet. `payloads` must be in the storage version."""
    # Every field that the spec shares with an item is copied; the model ignores the rest.
    return UnitRecordSet.model_validate(
        {
            **{name: value for name, value in vars(claim.spec).items() if value is not None},
            "record_set_namespace": claim.meta.namespace,
            "record_set_name": claim.meta.name,
            "observed_generation": claim.meta.generation,
            "options": payloads.get("options"),
            "adoption": payloads.get("adoption"),
        }
    )


def item_matches_claim(claim: RecordSet, item: UnitRecordSet) -> bool:
    """Return whether an item has the RecordSet's generation and content.

    The generation alone is not enough, because a recreated RecordSet can reuse it. Options and adoption are not
    compared, because the item may store them in another version.
    """
    if item.observed_generation != claim.meta.generation:
        return False
    return all(getattr(item, name) == getattr(claim.spec, name) for name in _COPIED_FIELDS)


MAX_PART_BYTES: Final = 700 * 1024
MAX_SHARED_PART_BYTES: Final = 1024 * 1024
"""The size to which a part may grow to keep the types of a name together, so that one write can replace them all."""
MAX_PART_ITEMS: Final = 128
"""The API server and every watcher process a whole part for each edit. A part that is already larger stays valid."""

# Fixed JSON overhead per item: spec keys, a result with two conditions, and the managedFields of both.
_SPEC_BYTES: Final = 160
_RESULT_BYTES: Final = 420
_MANAGED_FIELDS_BYTES: Final = 760
_FIXED_BYTES: Final = _SPEC_BYTES + _RESULT_BYTES + _MANAGED_FIELDS_BYTES


def assign_parts(
    items: Iterable[UnitRecordSet], current: Mapping[ObjectKey, int], unchanged: Iterable[ZoneUnitSpec] = ()
) -> dict[int, list[UnitRecordSet]]:
    """Group items by part number. Existing items stay in their `current` part and new ones are placed first-fit.

    `items` omits the content of the `unchanged` parts. Empty parts are omitted from the result, except part 0.
    """
    layout = _Layout()
    additions = []
    for item in items:
        if item.key in current:
            layout.add(current[item.key], item)
        else:
            additions.append(item)
    for spec in unchanged:
        if spec.record_sets:
            layout.parts[spec.part] = list(spec.record_sets)
    layout.place(additions)
    for part in layout.changed:
        layout.parts[part].sort(key=lambda item: item.key)
    return dict(sorted(layout.parts.items()))


def estimate_size_bytes(item: UnitRecordSet) -> int:
    """Estimate the JSON size of an item, including its result and managedFields."""
    body = getattr(item, body_field(item.type, item))
    payload = len(body.model_dump_json() if isinstance(body, Model) else encode_canonical(body)) if body else 0
    opaque = sum(len(str(entry)) for entry in (item.options, item.adoption) if entry)
    return _FIXED_BYTES + len(item.record_set_namespace) + len(item.record_set_name) + len(item.name) + payload + opaque


@dataclass(slots=True)
class _Layout:
    """The items of each part while new ones are being placed. A part is measured only when it is a candidate."""

    parts: dict[int, list[UnitRecordSet]] = field(default_factory=lambda: {0: []})
    changed: set[int] = field(default_factory=set)
    _used_bytes: dict[int, int] = field(default_factory=dict)

    def add(self, part: int, item: UnitRecordSet) -> None:
        self.parts.setdefault(part, []).append(item)
        self.changed.add(part)
        if part in self._used_bytes:
            self._used_bytes[part] += estimate_size_bytes(item)

    def place(self, additions: Sequence[UnitRecordSet]) -> None:
        """Add each item to the part that already has its name, or else to the first part with room."""
        if not additions:
            return
        names = {item.name for item in additions}
        shared: dict[str, int] = {}
        vacated: dict[str, int] = {}
        for part in sorted(self.parts):
            for item in self.parts[part]:
                if item.name in names:
                    shared[item.name] = part
                    if item.deletion_requested:
                        vacated.setdefault(item.name, part)
        for item in additions:
            # A replacement joins the part of the item that it replaces, even a full one, so that one write carries
            # both. Of several, it joins the one that is written first, so that its rejection can still stop the others.
            part = vacated[item.name] if item.name in vacated else self._select_part(item, shared.get(item.name))
            self.add(part, item)
            shared[item.name] = part

    def _select_part(self, item: UnitRecordSet, shared: int | None) -> int:
        size_bytes = estimate_size_bytes(item)
        if shared is not None and self._measure(shared) + size_bytes <= MAX_SHARED_PART_BYTES:
            return shared
        for part in sorted(self.parts):
            if len(self.parts[part]) < MAX_PART_ITEMS and self._measure(part) + size_bytes <= MAX_PART_BYTES:
                return part
        return next(part for part in count() if part not in self.parts)

    def _measure(self, part: int) -> int:
        if part not in self._used_bytes:
            self._used_bytes[part] = sum(map(estimate_size_bytes, self.parts[part]))
        return self._used_bytes[part]
