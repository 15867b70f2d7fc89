"""API writes of the core controller: finalizers, ZoneUnits and statuses.

ZoneUnit specs and finalizers are written with a resourceVersion precondition, so a stale cache causes a conflict rather
than a wrong write.

Suppose that one part has edits by `shop` and `blog`, and the API server rejects the part because the item of `blog` is
invalid. The writer then sends the part again without the edit of `blog`, so the edit of `shop` is stored. The item of
`blog` is *unwritten*, and changes that depend on it are left out too. A `WriteFailure` describes the outcome.
"""

from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, Final

import structlog

from controllers.api.group import (
    CORE_FINALIZER,
    CORE_FINALIZERS,
    PROVIDER_FINALIZERS,
    RECONCILE_REQUEST,
    RECORD_SETS,
    WRITE_IN_PROGRESS,
    ZONE_UNITS,
    ZONES,
)
from controllers.api.patch import PatchOperation, diff, resource_version_precondition, stop_tracking_fields
from controllers.api.record_set import RecordSet
from controllers.api.replacement import Replacement
from controllers.api.update_key import DYNAMIC_LABEL
from controllers.api.zone import ZoneStatus
from controllers.api.zone_unit import ZoneUnit, ZoneUnitSpec, parse_zone_unit, part_name
from controllers.core.state.inputs import ZoneInputs
from controllers.core.state.parts import MergedZoneUnit
from controllers.core.zoneunit.composition import Composition
from controllers.core.zoneunit.floods import is_bulk_write
from controllers.core.zoneunit.write_failure import WriteFailure, blocked_members, errors_by_claim, fallback_specs
from controllers.runtime.writes import delete_unchanged, run_concurrently
from lib.base.model import Model
from lib.kube.client import Client
from lib.kube.errors import Conflict, Forbidden, Invalid, KubeError, NotFound, TooLarge
from lib.kube.objects import ObjectKey, ObjectMeta, ResourceRef

_log = structlog.get_logger(__name__)

MAX_UNMARKED_PARTS: Final = 4
"""If a bulk write changes more parts, the provider waits for all. It would otherwise publish again after every few."""


@dataclass(slots=True)
class _PartWrites:
    """The state of one call of `write_zone_units`, which writes a zone's changed parts one after another.

    Attributes:
        replacements: The new items that replace old items at the same name. The new item and the old item's deletion
            request are written together or not at all.
        moved: The items that move to another part.
        needs_mark: Whether one change spans several parts. The first part then gets the write-in-progress annotation,
            which makes providers wait until all parts are written.
        marked: The parts that have the write-in-progress annotation.
        unwritten: The RecordSets whose changes had to be left out, because the API server rejected their part.
    """

    inputs: ZoneInputs
    current: MergedZoneUnit
    replacements: list[Replacement]
    moved: set[ObjectKey]
    needs_mark: bool
    marked: set[ObjectKey]
    unwritten: set[ObjectKey] = field(default_factory=set)

    def unit(self, part: int) -> ZoneUnit | None:
        return next((unit for unit in self.inputs.units if unit.spec.part == part), None)

    def revert_dependents(self, spec: ZoneUnitSpec, unwritten: Collection[ObjectKey]) -> ZoneUnitSpec:
        """Return `spec` without the changes that depend on the `unwritten` items, which could not be stored.

        If a new `www CNAME` was not stored, the deletion of the `www A` that it replaces is left out. An item that was
        not stored in its new part stays in the old part. Otherwise, records would be removed with no successor.
        """
        dependents = {*blocked_members(self.replacements, unwritten), *self.moved.intersection(unwritten)}
        return self.current.revert(spec, dependents)


class ZoneUnitWriter:
    """A writer that applies compositions through the Kubernetes API."""

    def __init__(self, client: Client) -> None:
        self._client = client

    async def add_finalizers(self, inputs: ZoneInputs, composition: Composition) -> Mapping[ObjectKey, str]:
        """Add the finalizer to the Zone and to each RecordSet that will be in the ZoneUnit.

        Return an error message for each RecordSet that failed ("" for a conflict). A failure on the Zone raises
        KubeError.
        """
        if composition.zone_needs_finalizer and inputs.zone is not None and _needs_finalizer(inputs.zone.meta):
            await self._add_finalizer(ZONES, inputs.zone.meta)
        failures = await _run_finalizer_patches(
            (claim.key, partial(self._add_finalizer, RECORD_SETS, claim.meta))
            for claim in inputs.record_sets
            if _needs_finalizer(claim.meta) and claim.key in composition.needs_finalizer
        )
        # The RecordSets of a dynamic update must be published together. If adding the finalizer to one of them hit a
        # conflict, report a conflict for all changed dynamic RecordSets of that namespace.
        dynamic = _find_dynamic_changes(inputs, composition) if failures else {}
        postponed = {key.namespace for key in dynamic if failures.get(key) == ""}
        return {key: "" for key in dynamic if key.namespace in postponed} | failures

    async def remove_finalizers(self, inputs: ZoneInputs, composition: Composition) -> Mapping[ObjectKey, str]:
        """Remove the finalizer from each terminating Zone or RecordSet that the composition no longer needs.

        Return an error message for each object that failed ("" for a conflict).
        """
        terminating = [
            (RECORD_SETS, claim.meta)
            for claim in inputs.record_sets
            if claim.meta.deleting and claim.key not in composition.needs_finalizer
        ]
        if inputs.zone is not None and inputs.zone.meta.deleting and not composition.zone_needs_finalizer:
            terminating.append((ZONES, inputs.zone.meta))
        return await _run_finalizer_patches(
            (meta.key, partial(self._remove_finalizer, ref, meta)) for ref, meta in terminating
        )

    async def write_zone_units(self, inputs: ZoneInputs, composition: Composition) -> Mapping[int, WriteFailure]:
        """Create and update parts, then prune unneeded ones. Return the rejected writes by part number."""
        changed = _changed_specs(inputs, composition)
        replacements = composition.current.find_started_replacements(changed)
        moved = composition.current.moved_keys(changed)
        # Treat a write to several parts of a moving zone's standby copy as one change. The standby provider's name
        # servers may be queried at any time, so that provider must not apply only some of the parts.
        is_copy = len(changed) > 1 and bool(changed[0].zone.standby)
        is_bulk = len(changed) > MAX_UNMARKED_PARTS and is_bulk_write(inputs.key, inputs.record_sets)
        needs_mark = is_copy or is_bulk or bool(moved) or _spans_parts(inputs, composition, changed, replacements)
        # An interrupted reconcile can leave the write-in-progress annotation on a part. Collect those parts, so that
        # the annotation is removed below.
        marked = {unit.key for unit in inputs.units if WRITE_IN_PROGRESS in unit.meta.annotations}
        writes = _PartWrites(inputs, composition.current, replacements, moved, needs_mark, marked)
        failures: dict[int, WriteFailure] = {}
        for desired in changed:
            spec = writes.revert_dependents(desired, writes.unwritten)
            try:
                await self._write(writes, spec)
            except (TooLarge, Invalid) as error:
                failure = failures[spec.part] = await self._write_fallback(writes, spec, error)
                writes.unwritten.update(failure.unwritten_claims(spec.record_sets))
        for unit in inputs.units:
            if unit.deleting or composition.delete_units or unit.spec.part not in (composition.parts or ()):
                await self._prune_part(inputs, unit, composition)
        await self._discard_merged_parts(inputs, composition, failures)
        for key in writes.marked:
            await self._remove_mark(key)
        await self._forward_reconcile_request(inputs)
        return failures

    async def would_undo_edit(self, inputs: ZoneInputs, composition: Composition) -> bool:
        """Return whether the composition would undo a published edit, because the cached RecordSet is out of date.

        A new leader's cache can still have generation 4 of a RecordSet whose generation 5 the previous leader wrote to
        the ZoneUnit. A recreated RecordSet also has a lower generation than its item, so the RecordSet is read from the
        API server. Reading one RecordSet is enough to show that the cache is behind. Raises KubeError.
        """
        claim = _find_reverted(inputs, composition)
        if claim is None:
            return False
        stored = await self._read(RECORD_SETS, claim.meta)
        published = composition.current.items[claim.key].observed_generation
        return stored is not None and ObjectMeta.parse(stored).generation >= published

    async def write_status(self, ref: ResourceRef, meta: ObjectMeta, status: Model) -> bool:
        """Replace an object's status. Return False if the object has been deleted or edited since it was read.

        Raises Conflict if another object with the same name has taken its place.
        """
        operations: list[PatchOperation] = [
            {"op": "test", "path": "/metadata/uid", "value": meta.uid},
            # Test the generation too. A request from a previous leader can reach the API server late, and must not
            # replace the status of a later generation.
            {"op": "test", "path": "/metadata/generation", "value": meta.generation},
            # `add` replaces an existing value (RFC 6902 section 4.1).
            {"op": "add", "path": "/status", "value": status.dump()},
        ]
        if isinstance(status, ZoneStatus) and status.move is not None:
            # The move controller writes `status.move`, and this patch replaces the whole status. Require the same
            # resourceVersion, so that a cached copy of that field cannot overwrite a newer value.
            operations.append(resource_version_precondition(meta.resource_version))
        try:
            await self._client.patch_json(
                ref, operations, name=meta.name, namespace=meta.namespace, subresource="status"
            )
        except NotFound:
            return False
        except Invalid as error:
            if error.causes:
                raise
            # An Invalid error without causes may mean that one of the `test` operations failed, which has no error code
            # of its own. Read the object to find out whether its UID or generation has changed.
            stored = await self._read(ref, meta)
            latest = ObjectMeta.parse(stored) if stored is not None else None
            if latest is None or latest.uid != meta.uid:
                raise Conflict(error.message, code=error.code, reason=error.reason) from error
            # If the object was edited, return False and do not raise. The edit causes another reconcile anyway, and
            # failing this reconcile would delay the other tenants of the zone.
            if latest.generation == meta.generation:
                raise
            return False
        return True

    async def _prune_part(self, inputs: ZoneInputs, unit: ZoneUnit, composition: Composition) -> None:
        """Take the next step in removing a part that is no longer needed.

        A part of a live zone is emptied in one reconcile and deleted in the next, as admission requires. A terminating
        part loses the core finalizer once the provider's finalizer is gone.
        """
        emptied = inputs.supports_parts and composition.parts is not None and unit.spec.part not in composition.parts
        if unit.meta.deleting:
            if PROVIDER_FINALIZERS.isdisjoint(unit.meta.finalizers):
                await self._remove_finalizer(ZONE_UNITS, unit.meta)
        elif composition.delete_units or (emptied and not unit.spec.record_sets):
            await delete_unchanged(self._client, ZONE_UNITS, unit.meta)
        elif emptied:
            await self._patch(unit, unit.spec.model_copy(update={"record_sets": ()}))

    async def _discard_merged_parts(
        self, inputs: ZoneInputs, composition: Composition, failures: Mapping[int, WriteFailure]
    ) -> None:
        """Delete the extra parts of a zone whose Provider does not support parts, once part 0 has all their items."""
        if not inputs.has_unsupported_parts or composition.parts is None or composition.delete_units or failures:
            return
        main = composition.parts.get(0)
        merged = {item.key for item in main.record_sets} if main is not None else set()
        unneeded = [unit for unit in inputs.units if unit.spec.part not in composition.parts and not unit.deleting]
        discarded = [unit for unit in unneeded if merged.issuperset(item.key for item in unit.spec.record_sets)]
        for unit in discarded:
            await self._discard(unit)
        if discarded:
            # Make the provider apply part 0 again. This provider treats each part as the whole zone, and the part that
            # it applied last may be one that was just deleted.
            await self._request_reconcile(inputs.units[0].key, f"merged-{discarded[-1].meta.uid}")

    async def _discard(self, unit: ZoneUnit) -> None:
        """Remove a part's finalizers and then delete the part, so that the part never has a deletionTimestamp.

        A provider without support for parts would delete the whole zone if it saw a terminating part. Raises Conflict
        if the part changes between the two requests, for example because the provider adds its finalizer again.
        """
        patch = {"metadata": {"uid": unit.meta.uid, "finalizers": None}}
        with suppress(NotFound):
            released = await self._client.patch_merge(
                ZONE_UNITS, patch, name=unit.meta.name, namespace=unit.meta.namespace
            )
            await delete_unchanged(self._client, ZONE_UNITS, ObjectMeta.parse(released))

    async def _create(self, inputs: ZoneInputs, spec: ZoneUnitSpec, *, mark: bool) -> None:
        name = part_name(spec.zone.place_key.name, spec.part)
        annotations = {WRITE_IN_PROGRESS: "true"} if mark else {}
        if spec.part == 0 and (request := _get_reconcile_request(inputs)) is not None:
            annotations[RECONCILE_REQUEST] = request
        metadata: dict[str, Any] = {"namespace": inputs.key.namespace, "name": name, "finalizers": [CORE_FINALIZER]}
        if annotations:
            metadata["annotations"] = annotations
        manifest = {
            "apiVersion": ZONE_UNITS.api_version,
            "kind": ZONE_UNITS.kind,
            "metadata": metadata,
            "spec": spec.dump(),
        }
        await self._client.create(ZONE_UNITS, manifest)

    async def _patch(self, unit: ZoneUnit, spec: ZoneUnitSpec, *, mark: bool = False) -> None:
        """Update a part's spec. Raises Conflict if it was composed from an outdated part."""
        try:
            await self._send_spec(unit, spec, mark=mark)
        except Conflict:
            # The conflict may only be due to the provider's write of the ZoneUnit's status. If the spec is still valid,
            # send it again at once. In a busy zone, a new reconcile could hit the same conflict every time.
            stored = await self._read(ZONE_UNITS, unit.meta)
            latest = parse_zone_unit(stored) if stored is not None else None
            if latest is None or not _is_still_valid(spec, unit, latest):
                raise
            await self._send_spec(latest, spec, mark=mark)

    async def _read(self, ref: ResourceRef, meta: ObjectMeta) -> dict[str, Any] | None:
        """Read one object from the API server, bypassing the cache. Return None if it does not exist.

        This uses `list` with a field selector, because the manager's RBAC rules do not allow `get` on RecordSets and
        ZoneUnits.
        """
        listing = await self._client.list(ref, namespace=meta.namespace, field_selector=f"metadata.name={meta.name}")
        return next(iter(listing.items), None)

    async def _send_spec(self, unit: ZoneUnit, spec: ZoneUnitSpec, *, mark: bool) -> None:
        operations = [resource_version_precondition(unit.meta.resource_version), *stop_tracking_fields(unit.meta)]
        if _needs_finalizer(unit.meta):
            operations.append(
                {"op": "add", "path": "/metadata/finalizers", "value": [*unit.meta.finalizers, CORE_FINALIZER]}
            )
        if mark:
            annotations = {**unit.meta.annotations, WRITE_IN_PROGRESS: "true"}
            operations.append({"op": "add", "path": "/metadata/annotations", "value": annotations})
        operations += diff(unit.spec, spec, "/spec")
        try:
            await self._client.patch_json(ZONE_UNITS, operations, name=unit.meta.name, namespace=unit.meta.namespace)
        except NotFound as error:
            raise _as_conflict(error) from error

    async def _write(self, writes: _PartWrites, spec: ZoneUnitSpec) -> None:
        """Create or update a part, unless it already has this spec.

        If a change spans several parts, the first part that is written also gets the write-in-progress annotation.
        """
        unit = writes.unit(spec.part)
        if not _differs(unit, spec):
            return
        mark = writes.needs_mark and not writes.marked
        if unit is None:
            await self._create(writes.inputs, spec, mark=mark)
        else:
            await self._patch(unit, spec, mark=mark)
        if mark:
            writes.marked.add(ObjectKey(writes.inputs.key.namespace, part_name(spec.zone.place_key.name, spec.part)))

    async def _write_fallback(self, writes: _PartWrites, spec: ZoneUnitSpec, error: KubeError) -> WriteFailure:
        """Write as much of a rejected spec as the API server accepts, and return what is stored."""
        unit = writes.unit(spec.part)
        failure = WriteFailure(spec.part, error, unit.spec if unit else None, errors_by_claim(error, spec))
        old = failure.stored or spec.model_copy(update={"record_sets": ()})
        for reduced in fallback_specs(old, spec, failure.errors):
            # Find the RecordSets whose changes `reduced` leaves out. Changes that depend on those, such as the deletion
            # of a replaced record, must be left out too.
            outcome_if_stored = replace(failure, stored=reduced)
            unwritten = set(outcome_if_stored.unwritten_claims(spec.record_sets))
            fallback = writes.revert_dependents(reduced, unwritten)
            is_needed = spec.part == 0 or bool(fallback.record_sets)
            if unit is None and not is_needed:
                break
            try:
                await self._write(writes, fallback)
            except TooLarge, Invalid:
                continue
            return replace(failure, stored=fallback)
        return failure

    async def _remove_mark(self, key: ObjectKey) -> None:
        patch = {"metadata": {"annotations": {WRITE_IN_PROGRESS: None}}}
        with suppress(NotFound):
            await self._client.patch_merge(ZONE_UNITS, patch, name=key.name, namespace=key.namespace)

    async def _forward_reconcile_request(self, inputs: ZoneInputs) -> None:
        """Copy the Zone's reconcile-request annotation to part 0, which the provider watches."""
        request = _get_reconcile_request(inputs)
        unit = next((unit for unit in inputs.units if unit.spec.part == 0), None)
        if request is None or unit is None or unit.meta.annotations.get(RECONCILE_REQUEST) == request:
            return
        await self._request_reconcile(unit.key, request)

    async def _request_reconcile(self, main: ObjectKey, request: str) -> None:
        patch = {"metadata": {"annotations": {RECONCILE_REQUEST: request}}}
        try:
            await self._client.patch_merge(ZONE_UNITS, patch, name=main.name, namespace=main.namespace)
        except NotFound as error:
            raise _as_conflict(error) from error
        # A user sets this annotation, so a value that the API server rejects must not fail the zone's reconcile.
        except (TooLarge, Invalid) as error:
            _log.warning(
                "failed to copy the reconcile-request annotation to the ZoneUnit",
                zone=str(main),
                message=error.message,
            )

    async def _add_finalizer(self, ref: ResourceRef, meta: ObjectMeta) -> None:
        try:
            await self._set_finalizers(ref, meta, [*meta.finalizers, CORE_FINALIZER])
        except NotFound as error:
            raise _as_conflict(error) from error

    async def _remove_finalizer(self, ref: ResourceRef, meta: ObjectMeta) -> None:
        if CORE_FINALIZERS.intersection(meta.finalizers):
            remaining = [finalizer for finalizer in meta.finalizers if finalizer not in CORE_FINALIZERS]
            with suppress(NotFound):
                await self._set_finalizers(ref, meta, remaining)

    async def _set_finalizers(self, ref: ResourceRef, meta: ObjectMeta, finalizers: list[str]) -> None:
        patch = {"metadata": {"resourceVersion": meta.resource_version, "finalizers": finalizers}}
        await self._client.patch_merge(ref, patch, name=meta.name, namespace=meta.namespace)


async def _run_finalizer_patches(
    writes: Iterable[tuple[ObjectKey, Callable[[], Awaitable[None]]]],
) -> dict[ObjectKey, str]:
    """Run patches concurrently and return an error message for each that failed ("" for a conflict).

    Failures are collected rather than raised, so one tenant's edits or admission policy cannot block the zone.
    """
    failed: dict[ObjectKey, str] = {}

    async def attempt(key: ObjectKey, write: Callable[[], Awaitable[None]]) -> None:
        try:
            await write()
        except Conflict:
            failed[key] = ""
        except (Forbidden, Invalid) as error:
            _log.warning("finalizer patch rejected", claim=str(key), error=type(error).__name__, message=error.message)
            failed[key] = error.message or type(error).__name__

    await run_concurrently(attempt(key, write) for key, write in writes)
    return failed


def _changed_specs(inputs: ZoneInputs, composition: Composition) -> list[ZoneUnitSpec]:
    """Return the desired specs that must be written, in the order to write them."""
    existing = {unit.spec.part: unit for unit in inputs.units}
    changed = [spec for part, spec in (composition.parts or {}).items() if _differs(existing.get(part), spec)]
    if not existing:
        # For a new zone, create part 0 first. If other parts existed without part 0, that would look like data loss.
        return sorted(changed, key=lambda spec: spec.part)
    # Write the highest part first. An item only moves to a higher part, and a replacement is never in a lower part than
    # the item that it replaces. So the new item is stored before the old item is removed.
    return sorted(changed, key=lambda spec: spec.part, reverse=True)


def _find_reverted(inputs: ZoneInputs, composition: Composition) -> RecordSet | None:
    """Return a RecordSet whose stored item the composition would replace with an older generation, or None."""
    stored = composition.current.items
    published = (claim for claim in inputs.record_sets if claim.key in stored)
    behind = {claim.key: claim for claim in published if claim.meta.generation < stored[claim.key].observed_generation}
    if not behind:
        return None
    for spec in _changed_specs(inputs, composition):
        for item in spec.record_sets:
            if item.key in behind and item.observed_generation < stored[item.key].observed_generation:
                return behind[item.key]
    return None


def find_plain_edits(inputs: ZoneInputs, composition: Composition) -> dict[int, ZoneUnitSpec]:
    """Return, by part number, the desired specs that only add items to an existing part or update items.

    After such a write, the core controller has nothing to do until the provider reports, so the write's own watch event
    needs no reconcile. Other changes, such as a deletion or a new part, take several reconciles.
    """
    edits = {}
    desired = composition.parts or {}
    for unit in inputs.units:
        spec = desired.get(unit.spec.part, unit.spec)
        if spec is not unit.spec and spec.record_sets != unit.spec.record_sets and _is_plain_edit(unit.spec, spec):
            edits[spec.part] = spec
    return edits


def _is_plain_edit(old: ZoneUnitSpec, new: ZoneUnitSpec) -> bool:
    before = {item.key: item for item in old.record_sets}
    for item in new.record_sets:
        previous = before.pop(item.key, None)
        is_edited = previous is None or previous.observed_generation != item.observed_generation
        if item.deletion_requested or not (is_edited or item == previous):
            return False
    removes_items = bool(before)
    return not removes_items and new.model_copy(update={"record_sets": old.record_sets}) == old


def _spans_parts(
    inputs: ZoneInputs, composition: Composition, changed: Iterable[ZoneUnitSpec], replacements: Iterable[Replacement]
) -> bool:
    """Return whether a change that must be published atomically touches more than one part.

    Such a change is a dynamic update, or a new item together with the items that it replaces.
    """
    if len(set(_find_dynamic_changes(inputs, composition).values())) > 1:
        return True
    part_of = {item.key: spec.part for spec in changed for item in spec.record_sets}
    return any(len({part_of[key] for key in replacement.members}) > 1 for replacement in replacements)


def _find_dynamic_changes(inputs: ZoneInputs, composition: Composition) -> dict[ObjectKey, int]:
    """Return the part number of each changed item whose RecordSet is managed by dynamic updates.

    Items that have lost their grant are left out.
    """
    dynamic = {claim.key for claim in inputs.record_sets if DYNAMIC_LABEL in claim.meta.labels}
    if not dynamic:
        return {}
    changes = {}
    stored_specs = {id(unit.spec) for unit in inputs.units}
    for part, spec in (composition.parts or {}).items():
        if id(spec) in stored_specs:
            continue
        for item in spec.record_sets:
            if item.key in dynamic and item.allowed and item != composition.current.items.get(item.key):
                changes[item.key] = part
    return changes


def _differs(unit: ZoneUnit | None, spec: ZoneUnitSpec) -> bool:
    if unit is None or _needs_finalizer(unit.meta):
        return True
    return unit.spec is not spec and unit.spec != spec


def _is_still_valid(spec: ZoneUnitSpec, composed_from: ZoneUnit, latest: ZoneUnit) -> bool:
    """Return whether `spec` can still be written to a part that has changed since `spec` was composed.

    That is safe if the part's spec is the same, and the new status contradicts no deletion in `spec`.
    """
    is_same_object = latest.meta.uid == composed_from.meta.uid and not latest.deleting
    has_same_spec = latest.meta.generation == composed_from.meta.generation and latest.spec == composed_from.spec
    if not is_same_object or not has_same_spec or spec == latest.spec:
        return False
    # `spec` may drop an item because the provider had confirmed the item's deletion. The latest status must still have
    # that confirmation.
    kept = {item.key for item in spec.record_sets}
    dropped = [item.key for item in latest.spec.record_sets if item.deletion_requested and item.key not in kept]
    merged, _ = MergedZoneUnit.empty().updated([latest])
    return all(map(merged.is_deleted, dropped)) and not _deletes_accepted_item(spec, composed_from, latest)


def _deletes_accepted_item(spec: ZoneUnitSpec, composed_from: ZoneUnit, latest: ZoneUnit) -> bool:
    """Return whether `spec` deletes an item for which the provider has stopped reporting a conflict.

    The core controller may delete a refused item, because that item has no records. If the provider has accepted the
    item since the spec was composed, the deletion would remove live records.
    """
    were_refused = {result.key for result in composed_from.status.record_sets if result.is_refused}
    are_refused = {result.key for result in latest.status.record_sets if result.is_refused}
    accepted_since = were_refused - are_refused
    return any(item.deletion_requested and item.key in accepted_since for item in spec.record_sets)


def _as_conflict(error: NotFound) -> Conflict:
    """Treat NotFound for a cached object as a conflict: both mean that the cache is stale."""
    return Conflict(error.message, code=error.code, reason=error.reason)


def _needs_finalizer(meta: ObjectMeta) -> bool:
    """Return whether the finalizer is missing and can still be added."""
    return CORE_FINALIZER not in meta.finalizers and not meta.deleting


def _get_reconcile_request(inputs: ZoneInputs) -> str | None:
    return inputs.zone.meta.annotations.get(RECONCILE_REQUEST) if inputs.zone is not None else None
