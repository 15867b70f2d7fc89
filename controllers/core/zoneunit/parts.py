"""Sharding of a zone into ZoneUnit parts, and fallbacks for rejected writes.

An item never moves between parts, so it is never duplicated or missing between two writes.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final

from controllers.api.record_set import RecordSet
from controllers.api.replacement import Replacement, find_replacements, involves_cname
from controllers.api.zone_unit import UnitRecordSet, UnitRecordSetStatus, ZoneUnit, ZoneUnitSpec
from kube.errors import KubeError, TooLarge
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
        shared = set(map(id, units)).intersection(map(id, self.units))
        if len(shared) == len(units) == len(self.units) and not self._has_duplicates:
            return self, set()
        merged, keys = self._merge(units, shared)
        if self._has_duplicates or merged._has_duplicates:
            return self._merge(units, ())
        return merged, {
            key
            for key in keys
            if merged.items.get(key) is not self.items.get(key) or merged.results.get(key) is not self.results.get(key)
        }

    def _merge(self, units: Sequence[ZoneUnit], shared: Collection[int]) -> tuple[MergedZoneUnit, set[ObjectKey]]:
        items, part_of, results = dict(self.items), dict(self.part_of), dict(self.results)
        old, new = ([unit for unit in each if id(unit) not in shared] for each in (self.units, units))
        old_items = {item.key for unit in old for item in unit.spec.record_sets}
        old_results = {result.key for unit in old for result in unit.status.record_sets}
        new_items = {item.key: item for unit in new for item in unit.spec.record_sets}
        new_results = {result.key: result for unit in new for result in unit.status.record_sets}
        for key in old_items - new_items.keys():
            del items[key], part_of[key]
        for key in old_results - new_results.keys():
            del results[key]
        items |= new_items
        results |= new_results
        part_of |= {item.key: unit.spec.part for unit in new for item in unit.spec.record_sets}
        delegations = {key: item for key, item in self.delegations.items() if key not in old_items}
        delegations |= {key: item for key, item in new_items.items() if item.type is RecordType.NS}
        observed = frozenset(
            unit.spec.part for unit in units if unit.status.observed_generation == unit.meta.generation
        )
        merged = MergedZoneUnit(items, part_of, results, observed, delegations, tuple(units))
        return merged, old_items.union(old_results, new_items, new_results)

    @property
    def _has_duplicates(self) -> bool:
        """Whether several parts mention one RecordSet, which can happen after a restore."""
        listed = sum(len(unit.spec.record_sets) + len(unit.status.record_sets) for unit in self.units)
        return listed != len(self.items) + len(self.results)

    def with_items(self, changed: Mapping[ObjectKey, UnitRecordSet]) -> MergedZoneUnit:
        """Return a copy with the given items replaced."""
        return replace(self, items={**self.items, **changed})

    def find_handovers(self, specs: Iterable[ZoneUnitSpec]) -> list[Replacement]:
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


def blocked_members(handovers: Iterable[Replacement], failed: Collection[ObjectKey]) -> dict[ObjectKey, ObjectKey]:
    """Map each member of a handover that cannot proceed to its `failed` successor."""
    return {key: new for each in handovers for new in each.new if new in failed for key in each.members}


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
    parts: dict[int, list[UnitRecordSet]] = {0: []}
    additions = []
    for item in items:
        if (part := current.get(item.key)) is not None:
            parts.setdefault(part, []).append(item)
        else:
            additions.append(item)
    # A replacement joins the part of the item that it replaces, even a full one, so that one write carries both.
    # If there are several, it joins the one that is written first, so that its rejection can still stop the others.
    vacated = {item.name: part for part in sorted(parts)[::-1] for item in parts[part] if item.deletion_requested}
    changed = {part for part, members in parts.items() if members}
    parts |= {spec.part: list(spec.record_sets) for spec in unchanged if spec.record_sets}
    for part in changed | _first_fit(additions, parts, vacated):
        parts[part].sort(key=lambda item: item.key)
    return dict(sorted(parts.items()))


def estimate_size_bytes(item: UnitRecordSet) -> int:
    """Estimate the JSON size of an item, including its result and managedFields."""
    body = getattr(item, body_field(item.type, item))
    payload = len(body.model_dump_json() if isinstance(body, Model) else encode_canonical(body)) if body else 0
    opaque = sum(len(str(entry)) for entry in (item.options, item.adoption) if entry)
    return _FIXED_BYTES + len(item.record_set_namespace) + len(item.record_set_name) + len(item.name) + payload + opaque


def _first_fit(
    additions: Collection[UnitRecordSet], parts: dict[int, list[UnitRecordSet]], vacated: Mapping[str, int]
) -> set[int]:
    """Append the additions to `parts` and return the numbers of the parts that grew."""
    used: dict[int, int] = {}

    def used_bytes(part: int) -> int:
        if part not in used:
            used[part] = sum(map(estimate_size_bytes, parts.get(part, ())))
        return used[part]

    names = {item.name for item in additions}
    homes = {item.name: part for part in sorted(parts) if names for item in parts[part] if item.name in names}
    grown = set()
    for item in additions:
        size = estimate_size_bytes(item)
        part = vacated.get(item.name)
        if part is None and item.name in homes and used_bytes(homes[item.name]) + size <= MAX_SHARED_PART_BYTES:
            part = homes[item.name]
        if part is None:
            candidates = (part for part in sorted(parts) if len(parts[part]) < MAX_PART_ITEMS)
            part = next((part for part in candidates if used_bytes(part) + size <= MAX_PART_BYTES), None)
        if part is None:
            part = next(number for number in range(len(parts) + 1) if number not in parts)
        used[part] = used_bytes(part) + size
        parts.setdefault(part, []).append(item)
        homes[item.name] = part
        grown.add(part)
    return grown


_ITEM_INDEX: Final = re.compile(r"spec\.recordSets\[(\d+)\]")


@dataclass(frozen=True, slots=True)
class WriteFailure:
    """A rejected write of one part. `stored` is the spec that it has instead, or None if it was not created.

    `errors` is split by RecordSet, so that one namespace does not see another's errors.
    """

    part: int
    error: KubeError
    stored: ZoneUnitSpec | None
    errors: Mapping[ObjectKey, str] = field(default_factory=dict)

    @property
    def message(self) -> str:
        """The complete error, for the Zone's status."""
        problem = "is too large" if isinstance(self.error, TooLarge) else "was rejected"
        return f"ZoneUnit part {self.part} {problem}: {self.error.message}"

    def message_for(self, claim: ObjectKey) -> str:
        """Return the error to report on one RecordSet."""
        if not self.error.causes:
            return self.message
        message = self.errors.get(claim, "another change in the same write is invalid.")
        return f"ZoneUnit part {self.part} was rejected: {message}"

    def unwritten_claims(self, items: Iterable[UnitRecordSet]) -> Iterator[ObjectKey]:
        """Yield the keys of the desired items that were not stored."""
        stored = {item.key: item for item in self.stored.record_sets} if self.stored is not None else {}
        yield from (item.key for item in items if stored.get(item.key) != item)


def errors_by_claim(error: KubeError, spec: ZoneUnitSpec) -> dict[ObjectKey, str]:
    """Map the causes of an API error to RecordSets, using the list index in each field path."""
    errors: dict[ObjectKey, str] = {}
    for cause in error.causes:
        match = _ITEM_INDEX.match(cause.field)
        if match and (position := int(match[1])) < len(spec.record_sets):
            key = spec.record_sets[position].key
            field_of_item = cause.field[match.end() :].lstrip(".")
            message = f"{field_of_item}: {cause.message}" if field_of_item else cause.message
            errors[key] = f"{errors[key]}; {message}" if key in errors else message
    return errors


def fallback_specs(
    old: ZoneUnitSpec, new: ZoneUnitSpec, invalid: Collection[ObjectKey] = frozenset()
) -> Iterator[ZoneUnitSpec]:
    """Yield reduced versions of a rejected spec, so that one RecordSet cannot block the others.

    The first omits the changes to `invalid` items, the second the change that grows most, and the last all
    content changes. Deletions and `allowed` flags are always kept.
    """
    before = {item.key: item for item in old.record_sets}
    changed = [item for item in new.record_sets if _with_control_fields(before.get(item.key), item) != item]
    if len(changed) > 1:
        rejected = {item.key for item in changed if item.key in invalid}
        if 0 < len(rejected) < len(changed):
            yield new.model_copy(update={"record_sets": _revert_items(new, rejected, before)})
        largest = max(changed, key=lambda item: _growth_bytes(before.get(item.key), item)).key
        if rejected != {largest}:
            yield new.model_copy(update={"record_sets": _revert_items(new, {largest}, before)})
    yield old.model_copy(update={"record_sets": _revert_items(new, {item.key for item in changed}, before)})


def _revert_items(
    new: ZoneUnitSpec, reverted: set[ObjectKey], before: dict[ObjectKey, UnitRecordSet]
) -> tuple[UnitRecordSet, ...]:
    """Return the items of `new`, with each `reverted` item restored to its old content or dropped if it is new."""
    items = (
        _with_control_fields(before.get(item.key), item) if item.key in reverted else item for item in new.record_sets
    )
    return tuple(item for item in items if item is not None)


def _with_control_fields(old: UnitRecordSet | None, new: UnitRecordSet) -> UnitRecordSet | None:
    """Return the old item with the new item's `allowed` and `deletion_requested` flags."""
    if old is None:
        return None
    return old.model_copy(update={"allowed": new.allowed, "deletion_requested": new.deletion_requested})


def _growth_bytes(old: UnitRecordSet | None, new: UnitRecordSet) -> int:
    return estimate_size_bytes(new) - (estimate_size_bytes(old) if old is not None else 0)
