"""Today's ledger of one zone, read over all of its parts.

Items of the ledger: what an accepted claim becomes, and how big it may be there. Pure.

Which part of a large zone's ledger holds which item: sticky first-fit by size.

An item never moves, so no step ever has an owner in two parts or in none.

What is written of a part of the ledger when the API takes not all of it: too large, or with something in it that is refused.

Pure. Owns what goes first: deletions and policies always, then everything but the items that the API names or the one that grows most,
so that a claim holds up nobody but itself.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final

from controllers.api.record_set import RecordSet
from controllers.api.zone_unit import UnitRecordSet, UnitRecordSetStatus, ZoneUnit, ZoneUnitSpec
from kube.errors import KubeError, TooLarge
from kube.objects import ObjectKey
from zonemodel.records import RecordBodies


@dataclass(frozen=True, slots=True)
class MergedZoneUnit:
    """Items, where they stand, and what the provider says of them; `caught_up` holds the parts whose provider saw their newest spec."""

    items: Mapping[ObjectKey, UnitRecordSet]
    part_of: Mapping[ObjectKey, int]
    results: Mapping[ObjectKey, UnitRecordSetStatus]
    observed_parts: frozenset[int]

    @classmethod
    def from_parts(cls, units: Iterable[ZoneUnit]) -> MergedZoneUnit:
        """Return the ledger that these parts make up."""
        items: dict[ObjectKey, UnitRecordSet] = {}
        part_of: dict[ObjectKey, int] = {}
        results: dict[ObjectKey, UnitRecordSetStatus] = {}
        observed_parts = set()
        for unit in units:
            part = unit.spec.part
            for item in unit.spec.record_sets:
                key = item.key
                items[key] = item
                part_of[key] = part
            results.update((result.key, result) for result in unit.status.record_sets)
            if unit.status.observed_generation == unit.meta.generation:
                observed_parts.add(part)
        return cls(items, part_of, results, frozenset(observed_parts))

    def with_items(self, changed: Mapping[ObjectKey, UnitRecordSet]) -> MergedZoneUnit:
        """Return the ledger with some items in another form."""
        return replace(self, items={**self.items, **changed})

    def is_deleted(self, key: ObjectKey) -> bool:
        """True when deletion was asked for and the provider, having seen that, no longer reports the item."""
        return (
            self.items[key].deletion_requested and key not in self.results and self.part_of[key] in self.observed_parts
        )


_COPIED_FIELDS: Final = ("name", "type", "ttl", *RecordBodies.model_fields)
NO_PAYLOADS: Final[Mapping[str, Any]] = {}


def build_item(claim: RecordSet, payloads: Mapping[str, Any] = NO_PAYLOADS) -> UnitRecordSet:
    """Return the ledger's item for an accepted claim; `payloads` are its options and adoption in the storage version."""
    # Every field that the spec shares with an item is copied; the model ignores the rest.
    return UnitRecordSet.model_validate(
        {
            **vars(claim.spec),
            "record_set_namespace": claim.meta.namespace,
            "record_set_name": claim.meta.name,
            "observed_generation": claim.meta.generation,
            "options": payloads.get("options"),
            "adoption": payloads.get("adoption"),
        }
    )


def item_matches_claim(claim: RecordSet, item: UnitRecordSet) -> bool:
    """Say whether an item was made of a claim as it is: one that was made again may have the generation that the former one had.

    Options and adoption are left aside, which the ledger has in another version.
    """
    if item.observed_generation != claim.meta.generation:
        return False
    return all(getattr(item, name) == getattr(claim.spec, name) for name in _COPIED_FIELDS)


MAX_PART_BYTES: Final = 700 * 1024

# What an item takes beside the texts that vary: keys and punctuation of its spec, its result with two conditions, and the
# managedFields of both, which are more than half of the object.
_SPEC_BYTES: Final = 160
_RESULT_BYTES: Final = 420
_MANAGED_FIELDS_BYTES: Final = 760
_FIXED_BYTES: Final = _SPEC_BYTES + _RESULT_BYTES + _MANAGED_FIELDS_BYTES


def assign_parts(items: Iterable[UnitRecordSet], current: Mapping[ObjectKey, int]) -> dict[int, list[UnitRecordSet]]:
    """Return the items by part number; `current` says where items stand now.

    Part 0 is always there. A new item goes to the first part with room, a part that has become empty is left out.
    """
    parts: dict[int, list[UnitRecordSet]] = {0: []}
    additions = []
    for item in items:
        if (part := current.get(item.key)) is not None:
            parts.setdefault(part, []).append(item)
        else:
            additions.append(item)
    if additions:
        _first_fit(additions, parts)
    return {part: sorted(parts[part], key=lambda item: item.key) for part in sorted(parts)}


def estimate_size_bytes(item: UnitRecordSet) -> int:
    """Return about how many octets an item adds to its object as JSON, its result and managedFields included."""
    body = getattr(item, item.type.field)
    payload = len(body.model_dump_json()) if body is not None else 0
    opaque = sum(len(str(entry)) for entry in (item.options, item.adoption) if entry)
    return _FIXED_BYTES + len(item.record_set_namespace) + len(item.record_set_name) + len(item.name) + payload + opaque


def _first_fit(additions: Iterable[UnitRecordSet], parts: dict[int, list[UnitRecordSet]]) -> None:
    used = {part: sum(map(estimate_size_bytes, items)) for part, items in parts.items()}
    for item in additions:
        size = estimate_size_bytes(item)
        part = next((part for part in sorted(used) if used[part] + size <= MAX_PART_BYTES), None)
        if part is None:
            part = next(number for number in range(len(used) + 1) if number not in used)
        parts.setdefault(part, []).append(item)
        used[part] = used.get(part, 0) + size


_ITEM_INDEX: Final = re.compile(r"spec\.recordSets\[(\d+)\]")


@dataclass(frozen=True, slots=True)
class WriteFailure:
    """A part that could not be written as composed: why, and what it holds instead; None for one that could not be made.

    `faults` is what is said of single claims: each is told its own, since claims of a zone are of many namespaces.
    """

    part: int
    error: KubeError
    stored: ZoneUnitSpec | None
    errors: Mapping[ObjectKey, str] = field(default_factory=dict)

    @property
    def message(self) -> str:
        """What whoever may read the ledger is told."""
        verb = "has no room for it" if isinstance(self.error, TooLarge) else "does not take it"
        return f"The ledger {verb} in part {self.part}: {self.error.message}"

    def message_for(self, claim: ObjectKey) -> str:
        """What a claim is told that does not stand there."""
        if not self.error.causes:
            return self.message
        message = self.errors.get(claim, "something that is written with it is refused.")
        return f"The ledger does not take it in part {self.part}: {message}"

    def unwritten_claims(self, items: Iterable[UnitRecordSet]) -> Iterator[ObjectKey]:
        """Yield the claims of those items that do not stand there as they were composed."""
        stored = {item.key: item for item in self.stored.record_sets} if self.stored is not None else {}
        yield from (item.key for item in items if stored.get(item.key) != item)


def errors_by_claim(error: KubeError, spec: ZoneUnitSpec) -> dict[ObjectKey, str]:
    """Return what a refusal of this part says of single claims, whose items it names by their positions."""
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
    """Yield what may be written in place of `new` where `old` stands, the more of it the earlier; at worst `old` is left as it is.

    `named` are the claims that the API objects to, as far as it says so.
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
    """Return the items of `new`, those that are left out as they stood before, if they did."""
    items = (
        _with_control_fields(before.get(item.key), item) if item.key in reverted else item for item in new.record_sets
    )
    return tuple(item for item in items if item is not None)


def _with_control_fields(old: UnitRecordSet | None, new: UnitRecordSet) -> UnitRecordSet | None:
    """Return an item's former records with what is decided of them now."""
    if old is None:
        return None
    return old.model_copy(update={"allowed": new.allowed, "deletion_requested": new.deletion_requested})


def _growth_bytes(old: UnitRecordSet | None, new: UnitRecordSet) -> int:
    return estimate_size_bytes(new) - (estimate_size_bytes(old) if old is not None else 0)
