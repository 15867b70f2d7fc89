"""Handling of rejected writes, so that one RecordSet's failure does not block the others."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Final

from controllers.api.condition import Reason, condition_false, condition_unknown
from controllers.api.replacement import Replacement
from controllers.api.zone_unit import UnitRecordSet, ZoneUnitSpec, with_disabled
from controllers.core.state.parts import estimate_size_bytes
from controllers.core.zoneunit.composition import Composition
from controllers.core.zoneunit.projection import MAX_LISTED_CLAIMS
from controllers.core.zoneunit.rules.replacement import awaiting_replacement
from lib.base.text import format_list
from lib.kube.errors import KubeError, TooLarge
from lib.kube.objects import ObjectKey

_ITEM_INDEX: Final = re.compile(r"spec\.recordSets\[(\d+)\]")


@dataclass(frozen=True, slots=True)
class WriteFailure:
    """A write of one ZoneUnit part that the API server has rejected.

    Attributes:
        stored: The spec that the part has instead of the desired one, or None if the part was not created.
        errors: The API server's messages by RecordSet, so that namespace `blog` does not see the errors of `shop`.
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

    def has_stored_zone(self, desired: ZoneUnitSpec) -> bool:
        """Return whether the part has the desired `spec.zone`, although some items were rejected."""
        return self.stored is not None and self.stored.zone == desired.zone

    def unwritten_claims(self, items: Iterable[UnitRecordSet]) -> Iterator[ObjectKey]:
        """Yield the keys of the desired items that were not stored."""
        stored = {item.key: item for item in self.stored.record_sets} if self.stored is not None else {}
        yield from (item.key for item in items if stored.get(item.key) != item)


def apply_finalizer_failures(composition: Composition, finalizer_failures: Mapping[ObjectKey, str]) -> Composition:
    """Revert the changes of RecordSets whose finalizer could not be added, and report any API error on them."""
    if not finalizer_failures:
        return composition
    results = dict(composition.record_results)
    for key, message in finalizer_failures.items():
        if message:  # An empty message means a resourceVersion conflict, which is retried without being reported.
            results[key] = condition_unknown(Reason.RECONCILE_ERROR, f"Failed to add the finalizer: {message}")
    return replace(revert_changes(composition, finalizer_failures), record_results=results)


def revert_changes(composition: Composition, keys: Collection[ObjectKey]) -> Composition:
    """Return the composition without its changes to the items in `keys`.

    If such an item replaces other items at its name, the deletion of those items is left out too.
    """
    if composition.parts is None:
        return composition
    current = composition.current
    replacements = current.find_started_replacements(composition.parts.values())
    reverted = {*keys, *blocked_members(replacements, keys), *_find_second_steps(composition, keys)}
    # Keep every part that `spec.parts` of part 0 lists, even if the part is empty now. A provider treats a listed but
    # missing part as data loss.
    listed = (part for spec in composition.parts.values() for part in spec.parts)
    needed = {0, *listed, *current.part_of.values()}
    parts = {}
    for part, desired in composition.parts.items():
        spec = current.revert(desired, reverted)
        if spec.record_sets or part in needed:
            parts[part] = spec
    return replace(composition, parts=parts)


def _find_second_steps(composition: Composition, keys: Collection[ObjectKey]) -> set[ObjectKey]:
    """Return the further items to revert if one of `keys` is a new item that follows a deleted item of its tenant.

    Suppose that the provider has deleted the `www A` of `shop`, and the new `www CNAME` of `shop` is postponed. Only
    the old item shows that `shop` holds `www`, so that item must stay until the CNAME is stored. The result has the old
    item and all new items at that name.
    """
    current = composition.current
    items = (item for spec in (composition.parts or {}).values() for item in spec.record_sets)
    added = [item for item in items if item.key not in current.items]
    postponed = (item for item in added if item.key in keys)
    deleted: set[ObjectKey] = set()
    for item in postponed:
        gone = (current.items[key] for key in current.keys_at.get(item.name, ()) if current.is_deleted(key))
        deleted.update(old.key for old in gone if old.allowed and old.tenant == item.tenant)
    names = {current.items[key].name for key in deleted}
    return deleted | {item.key for item in added if item.name in names}


def apply_write_failures(composition: Composition, write_failures: Mapping[int, WriteFailure]) -> Composition:
    """Report ReconcileError on the RecordSets whose changes could not be written, and on their Zone."""
    results, zone_result = dict(composition.record_results), composition.zone_result
    parts = composition.parts or {}
    replacements = composition.current.find_started_replacements(parts.values())
    stuck: set[ObjectKey] = set()
    for part, failure in write_failures.items():
        unwritten = results.keys() & failure.unwritten_claims(parts[part].record_sets)
        stuck |= unwritten
        for key in unwritten:
            results[key] = condition_unknown(Reason.RECONCILE_ERROR, failure.message_for(key))
        # An old RecordSet can be unwritten only because its replacement was rejected. Its status then names the
        # replacement, preferably one that the API server's error mentions.
        blockers = blocked_members(replacements, unwritten) | blocked_members(replacements, failure.errors)
        for key in blockers.keys() & results.keys():
            if key in composition.current.items:
                results[key] = awaiting_replacement(blockers[key])
    if 0 in write_failures and not write_failures[0].has_stored_zone(parts[0]):
        zone_result = condition_unknown(Reason.RECONCILE_ERROR, write_failures[0].message)
    message = write_failures[min(write_failures)].message
    if stuck:
        message = f"Cannot store the changes to RecordSet {format_list(sorted(stuck), MAX_LISTED_CLAIMS)}. {message}"
    write_error = condition_false(Reason.RECONCILE_ERROR, message)
    return replace(composition, record_results=results, zone_result=zone_result, write_error=write_error)


def blocked_members(replacements: Iterable[Replacement], failed: Collection[ObjectKey]) -> dict[ObjectKey, ObjectKey]:
    """For each replacement with a new item in `failed`, map all its old and new items to that failed item.

    If the new `www CNAME` cannot be written, the deletions of `www A` and `www AAAA` must not be written either.
    """
    blockers = {}
    for replacement in replacements:
        for key in replacement.new:
            if key in failed:
                blockers.update(dict.fromkeys(replacement.members, key))
    return blockers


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
    """Yield smaller versions of a spec that the API server has rejected, in the order in which to try them.

    This keeps one RecordSet from blocking the other changes in its part. The first version omits the changes to the
    `invalid` items, the second the change that grows most, and the last all changes to record content. Every version
    keeps the deletion requests and the `allowed` flags.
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
    """Return an item with the records of `old`, but the deletion request and permissions of `new`."""
    if old is None:
        return None
    if new.deletion_requested and not old.deletion_requested:
        # Copy the generation too. `with_deletion_request` may have raised it, so that an old provider result cannot
        # pass for the confirmation of this deletion.
        old = old.model_copy(update={"observed_generation": new.observed_generation})
    flags = {name: getattr(new, name) for name in ("allowed", "may_adopt", "deletion_requested")}
    return with_disabled(old, disabled=new.disabled).model_copy(update=flags)


def _growth_bytes(old: UnitRecordSet | None, new: UnitRecordSet) -> int:
    return estimate_size_bytes(new) - (estimate_size_bytes(old) if old is not None else 0)
