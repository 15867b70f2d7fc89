"""Computation of a zone's desired ZoneUnits and Accepted conditions, without I/O.

An item is removed only after its deletion was requested and the provider has completed it. When state is unknown,
items are left unchanged.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from controllers.api.condition import ACCEPTED, ConditionResult, Reason, condition_false, condition_unknown
from controllers.api.endpoint import OWNER_NAME_LABEL, OWNER_NAMESPACE_LABEL
from controllers.api.group import CONFIRM_CHANGE
from controllers.api.meta import FullRef, ProviderRef
from controllers.api.record_set import RecordSet
from controllers.api.replacement import find_replacements, involves_cname, replacement_blocked
from controllers.api.update_key import DYNAMIC_LABEL, UNDO_ANNOTATION
from controllers.api.zone import Zone
from controllers.api.zone_unit import UnitRecordSet, UnitZone, ZoneUnitSpec
from controllers.core.declaration.grant import evaluate_record_set_grant
from controllers.core.declaration.owner import OcclusionIndex, OwnerIndex, find_related, sort_by_age
from controllers.core.declaration.payload_rule import AcceptanceResult, convert_item, resolve_conversion
from controllers.core.declaration.record_rule import evaluate_zone_ref, inherit_zone_result
from controllers.core.declaration.zone_rule import (
    check_zone_unit_binding,
    describe_finalizers,
    has_only_foreign_finalizers,
    validate_references,
)
from controllers.core.providercontract.compiler import ClaimKind
from controllers.core.providercontract.contract import Contract
from controllers.core.providercontract.conversion import ConversionRequest, Converted
from controllers.core.withdrawal.inventory import (
    EMPTY_INVENTORY,
    WithdrawalInventory,
    compose_withdrawals,
    with_withdrawals,
)
from controllers.core.zoneunit.cache import CompositionCache, fence_at
from controllers.core.zoneunit.guard import (
    AWAITING_BATCH,
    BLOCKED_BY_GUARD,
    GuardedChangeSet,
    evaluate_guard,
    find_changes,
)
from controllers.core.zoneunit.inputs import Resolution, ZoneInputs, class_key_of, contracts_of
from controllers.core.zoneunit.parts import (
    MergedZoneUnit,
    WriteFailure,
    assign_parts,
    blocked_members,
    item_matches_claim,
)
from kube.objects import ObjectKey
from zonemodel.records import RecordType


def migrate_storage_version(
    current: MergedZoneUnit, zone: Zone, inputs: ZoneInputs
) -> MergedZoneUnit | ConditionResult:
    """Convert all stored payloads to the current storage version. If one fails, return its condition instead."""
    storage = contracts_of(inputs)[1]
    converted: dict[ObjectKey, UnitRecordSet] = {}
    for item, acceptance in _convert_stored_items(zone, inputs):
        resolved = resolve_conversion(acceptance, inputs.conversion_results, storage)
        if isinstance(resolved, ConditionResult):
            message = f"Cannot migrate the ZoneUnit entry of RecordSet {item.key}: {resolved.message}"
            return ConditionResult(resolved.status, resolved.reason, message)
        converted[item.key] = item.model_copy(update={"options": None, "adoption": None, **resolved.payloads})
    return current.with_items(converted) if converted else current


def migration_requests(zone: Zone, inputs: ZoneInputs) -> list[ConversionRequest]:
    """Return the webhook conversions that a storage version migration needs."""
    return [
        acceptance for _, acceptance in _convert_stored_items(zone, inputs) if isinstance(acceptance, ConversionRequest)
    ]


def _convert_stored_items(zone: Zone, inputs: ZoneInputs) -> Iterator[tuple[UnitRecordSet, AcceptanceResult]]:
    """Yield each item with a payload in a previous storage version, together with its conversion."""
    for unit in inputs.units:
        previous = inputs.versions.previous.get(unit.spec.provider.version)
        if previous is None:
            continue
        for item in unit.spec.record_sets:
            if item.options is not None or item.adoption is not None:
                yield item, _convert_stored_item(item, previous, zone, inputs)


def _convert_stored_item(item: UnitRecordSet, previous: Resolution, zone: Zone, inputs: ZoneInputs) -> AcceptanceResult:
    if isinstance(previous, Contract):
        return convert_item(item, zone, inputs, previous, contracts_of(inputs)[1])
    return condition_false(Reason.PROVIDER_CONVERSION_FAILED, f"{previous.message}.")


@dataclass(frozen=True, slots=True)
class Composition:
    """The desired state of one zone.

    Attributes:
        current: The ZoneUnit state that the composition is based on.
        zone_result: The Zone's Accepted result, or None to leave it unchanged.
        parts: The desired specs by part number, or None to leave the ZoneUnits unchanged.
        change_set: The unconfirmed changes that the change guard applies to.
        blocked: The RecordSets whose changes the guard blocks.
        held: The RecordSets whose deletion waits for a replacement until `handover_cutoff` passes it.
        fenced: The RecordSets whose provider result belongs to a previous object with the same name.
    """

    current: MergedZoneUnit
    zone_result: ConditionResult | None
    record_results: Mapping[ObjectKey, ConditionResult]
    parts: Mapping[int, ZoneUnitSpec] | None = None
    delete_units: bool = False
    zone_needs_finalizer: bool = False
    needs_finalizer: frozenset[ObjectKey] = frozenset()
    change_set: GuardedChangeSet | None = None
    blocked: frozenset[ObjectKey] = frozenset()
    inventory: WithdrawalInventory = EMPTY_INVENTORY
    fenced: frozenset[ObjectKey] = frozenset()
    held: frozenset[ObjectKey] = frozenset()


Claims = Mapping[ObjectKey, RecordSet]
Items = dict[ObjectKey, UnitRecordSet]
Results = dict[ObjectKey, ConditionResult]


def with_pending_claims(inputs: ZoneInputs, cache: CompositionCache) -> ZoneInputs:
    """Return the inputs with only the RecordSets that need work, so that an edit does not visit the whole zone.

    Nothing is skipped unless the Zone is accepted, because its state then applies to every RecordSet.
    """
    zone = inputs.zone
    if (
        zone is None
        or zone.deleting
        or inputs.versions.previous
        or any(unit.deleting for unit in inputs.units)
        or isinstance(_evaluate_zone(zone, inputs, cache), ConditionResult)
    ):
        cache.mark_pending(cache.converged)
    cache.merge(inputs)
    return replace(inputs, record_sets=tuple(cache.pending.values()))


def compose(inputs: ZoneInputs, cache: CompositionCache | None = None) -> Composition:
    """Compute the desired state of one zone. Pass the same `cache` on each reconcile to reuse earlier work."""
    cache = cache or CompositionCache()
    cache.refresh_fences(inputs.record_sets, inputs.units)
    composition = _with_withdrawals(_compose_committed(inputs, cache), inputs)
    results = {**composition.record_results, **_foreign_finalizer_results(inputs, composition.current)}
    return replace(composition, fenced=frozenset(cache.fences), record_results=results)


def _foreign_finalizer_results(inputs: ZoneInputs, current: MergedZoneUnit) -> Results:
    """Return conditions for cleaned-up RecordSets that only third-party finalizers still retain."""
    return {
        claim.key: condition_unknown(Reason.RECONCILING, f"Cleanup is complete; {describe_finalizers(claim.meta)}.")
        for claim in inputs.record_sets
        if claim.key not in current.items and has_only_foreign_finalizers(claim.meta)
    }


def _with_withdrawals(composition: Composition, inputs: ZoneInputs) -> Composition:
    """Add the withdrawals to part 0. They block deletion of the Zone and its ZoneUnits."""
    if inputs.withdrawals:
        composition = replace(composition, delete_units=False, zone_needs_finalizer=True)
    specs = {unit.spec.part: unit.spec for unit in inputs.units} if composition.parts is None else composition.parts
    inventory = compose_withdrawals(inputs, None if composition.delete_units else specs.get(0))
    if inventory.items is None:
        return replace(composition, inventory=inventory)
    desired = with_withdrawals(specs[0], inventory.items)
    parts = composition.parts if desired is specs[0] else {**specs, 0: desired}
    return replace(composition, inventory=inventory, parts=parts)


def _compose_committed(inputs: ZoneInputs, cache: CompositionCache) -> Composition:
    """Compose without the RecordSets that an unfinished dynamic update may have changed. Their items stay as they are."""
    dynamic = [claim for claim in inputs.record_sets if DYNAMIC_LABEL in claim.meta.labels]
    holders = [claim.key for claim in dynamic if UNDO_ANNOTATION in claim.meta.annotations]
    namespaces = {key.namespace for key in holders} - inputs.terminating_namespaces
    if not namespaces or inputs.zone is None or inputs.zone.deleting:
        return _compose_records(inputs, cache)
    paused = {
        claim.key
        for claim in dynamic
        if claim.meta.namespace in namespaces
        and evaluate_record_set_grant(claim, inputs.zone, inputs.labels_of(claim.meta.namespace)).accepted
    }
    committed = tuple(claim for claim in inputs.record_sets if claim.key not in paused)
    composition = _compose_records(replace(inputs, record_sets=committed), cache)
    # This result also keeps the holder from converging, so later compositions still see it.
    waiting = condition_unknown(Reason.RECONCILING, "Waiting for the update gateway to finish or roll back an update.")
    return replace(
        composition,
        needs_finalizer=composition.needs_finalizer | (paused & composition.current.items.keys()),
        record_results={**composition.record_results, **dict.fromkeys(paused.intersection(holders), waiting)},
    )


def _compose_records(inputs: ZoneInputs, cache: CompositionCache) -> Composition:
    current = cache.merge(inputs)
    claims = {claim.key: claim for claim in inputs.record_sets}
    zone = inputs.zone
    if zone is None:
        return _compose_deletions_only(
            inputs, current, claims, None, {key: _missing_zone_result(claim, inputs) for key, claim in claims.items()}
        )
    if zone.meta.deleting:
        return _compose_deleting(zone, inputs, current, claims)
    if any(unit.meta.deleting for unit in inputs.units):
        terminating = condition_unknown(
            Reason.RECONCILING, f"Waiting for the previous ZoneUnit {inputs.key} to be deleted."
        )
        return _compose_deletions_only(inputs, current, claims, terminating, dict.fromkeys(claims, terminating))
    payloads = _evaluate_zone(zone, inputs, cache)
    if isinstance(payloads, ConditionResult):
        return _compose_rejected(inputs, current, claims, payloads, cache)
    migrated = migrate_storage_version(current, zone, inputs)
    if isinstance(migrated, ConditionResult):
        return _compose_rejected(inputs, current, claims, migrated, cache)
    return _ZoneComposer(zone, payloads, inputs, current, migrated, claims, cache).run()


def apply_finalizer_failures(composition: Composition, finalizer_failures: Mapping[ObjectKey, str]) -> Composition:
    """Revert the changes of RecordSets whose finalizer could not be added, and report any API error on them."""
    if not finalizer_failures:
        return composition
    updates = {
        key: condition_unknown(Reason.RECONCILE_ERROR, f"Failed to add the finalizer: {message}")
        for key, message in finalizer_failures.items()
        if message
    }
    composition = replace(composition, record_results={**composition.record_results, **updates})
    if composition.parts is None:
        return composition
    current = composition.current
    blocked = blocked_members(current.find_handovers(composition.parts.values()), finalizer_failures)
    reverted = {*finalizer_failures, *blocked}
    specs = {part: current.revert(spec, reverted) for part, spec in composition.parts.items()}
    parts = {
        part: spec for part, spec in specs.items() if spec.record_sets or not part or part in current.part_of.values()
    }
    return replace(composition, parts=parts)


def apply_write_failures(composition: Composition, write_failures: Mapping[int, WriteFailure]) -> Composition:
    """Report ReconcileError on the claims whose changes could not be written to the ZoneUnit."""
    results, zone_result = dict(composition.record_results), composition.zone_result
    parts = composition.parts or {}
    handovers = composition.current.find_handovers(parts.values())
    for part, failure in write_failures.items():
        spec = parts[part]
        unwritten = results.keys() & failure.unwritten_claims(spec.record_sets)
        results |= {key: condition_unknown(Reason.RECONCILE_ERROR, failure.message_for(key)) for key in unwritten}
        for key, blocker in (
            blocked_members(handovers, unwritten) | blocked_members(handovers, failure.errors)
        ).items():
            if key in results and key in composition.current.items:
                results[key] = condition_unknown(Reason.RECONCILING, replacement_blocked(blocker).message)
        if part == 0 and (failure.stored is None or failure.stored.zone != spec.zone):
            zone_result = condition_unknown(Reason.RECONCILE_ERROR, failure.message)
    return replace(composition, record_results=results, zone_result=zone_result)


def _evaluate_zone(zone: Zone, inputs: ZoneInputs, cache: CompositionCache) -> ConditionResult | Converted:
    result = validate_references(zone, inputs)
    if not result.accepted:
        return result
    return resolve_conversion(cache.precheck_zone(zone, inputs), inputs.conversion_results, contracts_of(inputs)[1])


def _compose_rejected(
    inputs: ZoneInputs, current: MergedZoneUnit, claims: Claims, result: ConditionResult, cache: CompositionCache
) -> Composition:
    return _compose_deletions_only(
        inputs, current, claims, result, dict.fromkeys(claims, inherit_zone_result(result)), cache
    )


def _missing_zone_result(claim: RecordSet, inputs: ZoneInputs) -> ConditionResult:
    result = evaluate_zone_ref(claim)
    return (
        condition_unknown(Reason.ZONE_NOT_RESOLVED, f"Zone {inputs.key} does not exist yet.")
        if result.accepted
        else result
    )


def _compose_deleting(zone: Zone, inputs: ZoneInputs, current: MergedZoneUnit, claims: Claims) -> Composition:
    """Compose a terminating Zone: wait for the RecordSets that own records, then delete the ZoneUnits.

    Updates are no longer applied. Items without a RecordSet follow the provider's deletion policy. A ZoneUnit
    that belongs to another domain, Provider or ZoneClass is not deleted.
    """
    zone_deleting = condition_false(Reason.ZONE_NOT_ACCEPTED, f"Zone {inputs.key} is being deleted.")
    if not check_zone_unit_binding(zone, inputs).accepted:
        return replace(
            _compose_deletions_only(inputs, current, claims, None, dict.fromkeys(claims, zone_deleting)),
            zone_needs_finalizer=False,
        )
    if current.items.keys() & claims.keys():
        composed = {
            key for key, claim in claims.items() if key in current.items and _is_composed(claim, current.items[key])
        }
        return _compose_deletions_only(
            inputs, current, claims, None, {key: ACCEPTED if key in composed else zone_deleting for key in claims}
        )
    zone_remains = inputs.units or has_only_foreign_finalizers(zone.meta)
    updates = {key: zone_deleting for key, claim in claims.items() if zone_remains and not claim.meta.deleting}
    return Composition(current, None, updates, delete_units=True, zone_needs_finalizer=bool(inputs.units))


def _compose_deletions_only(
    inputs: ZoneInputs,
    current: MergedZoneUnit,
    claims: Claims,
    zone_result: ConditionResult | None,
    results: Mapping[ObjectKey, ConditionResult],
    cache: CompositionCache | None = None,
) -> Composition:
    """Apply only RecordSet deletions, which proceed even if the Zone is missing or rejected.

    If `cache` is given, the Zone may recover: the change guard applies, and deletions wait for their replacements.
    """
    items: Items = {}
    for key, item in current.items.items():
        if not current.is_deleted(key):
            deleting = key in claims and claims[key].meta.deleting
            items[key] = _with_deletion_requested(item) if deleting else item
    if cache is not None and _is_atomic(inputs):
        held = _awaiting_successor(current, items, claims, (key for key in claims if key not in items))
        items.update((key, current.items[key]) for key in held)
        results = {**results, **held}
    change_set = _guarded_change_set(inputs, current, items, claims, cache) if cache is not None else None
    if blocked := _blocked_results(change_set, inputs):
        items.update((key, current.items[key]) for key in blocked)
        results = {**results, **blocked}
    parts = None
    if items != current.items:
        parts = {unit.spec.part: _with_items(unit.spec, items) for unit in inputs.units}
    needs_finalizer = frozenset(items) & claims.keys()
    return Composition(
        current,
        zone_result,
        results,
        parts,
        zone_needs_finalizer=bool(inputs.units),
        needs_finalizer=needs_finalizer,
        change_set=change_set,
        blocked=frozenset(blocked),
    )


def _guarded_change_set(
    inputs: ZoneInputs, current: MergedZoneUnit, desired: Items, claims: Claims, cache: CompositionCache
) -> GuardedChangeSet | None:
    """Return the unconfirmed changes that the change guard applies to, if any.

    A confirmation stays valid until all its changes are written, because parts are written one at a time.
    """
    zone = inputs.zone
    guard = inputs.zone_class.spec.change_guard if inputs.zone_class is not None else None
    if guard is None or zone is None or zone.meta.namespace in inputs.terminating_namespaces:
        cache.confirmed = frozenset()
        return None
    changes = find_changes(current, desired, claims, inputs.terminating_namespaces)
    cache.confirmed &= changes
    pending = changes - cache.confirmed
    change_set = evaluate_guard(guard, current, pending)
    if change_set is not None and change_set.is_confirmed_by(zone.meta.annotations.get(CONFIRM_CHANGE)):
        cache.confirmed = changes
        return None
    return change_set


def _blocked_results(change_set: GuardedChangeSet | None, inputs: ZoneInputs) -> Results:
    """Return the conditions of the RecordSets whose changes are blocked or still being batched."""
    if change_set is None or not (change_set.blocked_result or inputs.batch_window_open):
        return {}
    return {
        change.key: BLOCKED_BY_GUARD if change_set.blocked_result else AWAITING_BATCH for change in change_set.changes
    }


@dataclass(frozen=True, slots=True)
class _ZoneComposer:
    """The composer for an accepted Zone. `migrated` is `current` converted to the storage version."""

    zone: Zone
    payloads: Converted
    inputs: ZoneInputs
    current: MergedZoneUnit
    migrated: MergedZoneUnit
    claims: Claims
    cache: CompositionCache
    items: Items = field(default_factory=dict)
    results: Results = field(default_factory=dict)

    def run(self) -> Composition:
        pending = self._pending_keys()
        changed = self._carry_over(pending)
        additions = [claim for key, claim in self.claims.items() if key not in self.items and not claim.meta.deleting]
        held: Results = {}
        if additions or (changed and self.cache.has_pair_rules):
            related = find_related(self.items, [*additions, *(claim for claim, _ in changed)])
            owners = self._build_owner_index(related)
            self._apply_updates(changed, owners)
            change_set, blocked = self._apply_guard()
            # Blocked updates were reverted, so check additions against a rebuilt index.
            self._admit(additions, self._build_owner_index(related) if blocked else owners, related)
            if (held := self._hold_deletions(additions)) and change_set is not None:
                changes = frozenset(change for change in change_set.changes if change.key not in held)
                change_set = replace(change_set, changes=changes) if changes else None
        else:
            self.items.update((claim.key, item) for claim, item in changed)
            change_set, blocked = self._apply_guard()
        self._add_fences(item for _, item in changed)
        needs_finalizer = frozenset(key for key in self.claims if key in self.items)
        return Composition(
            self.current,
            ACCEPTED,
            self.results,
            self._build_parts(pending, additions),
            zone_needs_finalizer=True,
            needs_finalizer=needs_finalizer,
            change_set=change_set,
            blocked=frozenset(blocked),
            held=frozenset(key for key in held if not _is_generated(self.claims[key])),
        )

    def _add_fences(self, changed: Iterable[UnitRecordSet]) -> None:
        """Fence items that changed without a new generation, which happens when a RecordSet is recreated."""
        for item in changed:
            key, previous = item.key, self.current.items[item.key]
            if self.items[key] is item and previous.observed_generation == item.observed_generation:
                self.cache.fences[key] = fence_at(self.current.part_of[key], self.inputs.units)

    def _pending_keys(self) -> list[ObjectKey]:
        """Return the keys of the existing items that are not converged."""
        items, converged = self.migrated.items, self.cache.converged
        claimed = [key for key in self.claims if key in items]
        has_orphans = len(claimed) + len(converged) < len(items)
        return [key for key in items if key not in converged] if has_orphans else claimed

    def _build_owner_index(self, keys: Sequence[ObjectKey]) -> OwnerIndex:
        owners = OwnerIndex(self.cache.pair_validator(), _is_atomic(self.inputs))
        for key in keys:
            owners.add(self.items[key], claim_exists=key in self.claims or key in self.cache.converged)
        return owners

    def _is_released(self, item: UnitRecordSet) -> bool:
        """Return whether a terminating item may have a successor, so that a recreated RecordSet must not revive it."""
        if not item.deletion_requested or not _is_atomic(self.inputs):
            return False
        return any(each.name == item.name and each.key != item.key for each in self.migrated.items.values()) or any(
            each.spec.name == item.name and each.key != item.key for each in self.claims.values()
        )

    def _hold_deletions(self, additions: Iterable[RecordSet]) -> Results:
        """Keep records until their replacement is admitted, and return the conditions of their RecordSets.

        A CNAME waits for both A and AAAA, which are deleted one at a time. A user may never delete the second one, so
        only generated records are kept indefinitely.
        """
        waiting = [
            claim.key
            for claim in additions
            if claim.key not in self.items
            and (_is_generated(claim) or self.results[claim.key].reason is Reason.RECORD_SET_CONFLICT)
        ]
        terminating = any(self.items[key].deletion_requested for key in self.claims if key in self.items)
        if not waiting or not terminating or not _is_atomic(self.inputs):
            return {}
        replaced = {key for each in find_replacements(self.items.values()) for key in each.old}
        live = {(item.name, item.type) for item in self.items.values() if not item.deletion_requested}
        other_family = {RecordType.A: RecordType.AAAA, RecordType.AAAA: RecordType.A}
        held, cutoff = {}, self.inputs.handover_cutoff
        for key, result in _awaiting_successor(self.migrated, self.items, self.claims, waiting).items():
            claim = self.claims[key]
            is_recent = cutoff is not None and (claim.meta.deletion_timestamp or "") > cutoff
            is_dual_stack = (claim.spec.name, other_family.get(claim.spec.type)) in live
            if key not in replaced and ((is_recent and is_dual_stack) or _is_generated(claim)):
                self.items[key] = self.migrated.items[key]
                self.results[key] = held[key] = result
        return held

    def _apply_guard(self) -> tuple[GuardedChangeSet | None, Results]:
        """Revert the changes that the guard blocks. Return the change set and the blocked RecordSets' conditions."""
        change_set = _guarded_change_set(self.inputs, self.migrated, self.items, self.claims, self.cache)
        blocked = _blocked_results(change_set, self.inputs)
        if blocked:
            self.items.update((key, self.migrated.items[key]) for key in blocked)
            self.results.update(blocked)
        return change_set, blocked

    def _carry_over(self, pending: Iterable[ObjectKey]) -> list[tuple[RecordSet, UnitRecordSet]]:
        """Copy the existing items, and return the changed RecordSets with their new items."""
        changed = []
        self.items.update(self.migrated.items)
        for key in pending:
            if self.current.is_deleted(key):
                del self.items[key]
                continue
            claim, item = self.claims.get(key), self.items[key]
            if claim is None:
                continue
            if claim.meta.deleting:
                self.items[key] = _with_deletion_requested(item)
                self.results[key] = ACCEPTED
            elif claim.spec.type != item.type or claim.spec.name != item.name or self._is_released(item):
                self.items[key] = _with_deletion_requested(item)
                message = f"Waiting for the previous {item.type} record set at {item.name} to be deleted."
                self.results[key] = condition_unknown(Reason.RECONCILING, message)
            elif (new := self._evaluate_owner(claim, item)) is not item:
                changed.append((claim, new))
        return changed

    def _evaluate_owner(self, claim: RecordSet, item: UnitRecordSet) -> UnitRecordSet:
        """Return the desired item of a RecordSet that is already in the ZoneUnit.

        A rejected RecordSet keeps its existing item. If its grant was revoked, the item is marked `allowed:
        false`.
        """
        evaluated = self.cache.evaluate(claim, self.zone, self.inputs)
        if isinstance(evaluated, UnitRecordSet):
            self.results[claim.key] = ACCEPTED
            return self.cache.reuse_if_equal(item, evaluated)
        self.results[claim.key] = evaluated
        if evaluated.reason is Reason.NOT_ALLOWED_BY_ZONE and item.allowed:
            self.items[claim.key] = item.model_copy(update={"allowed": False})
        return item

    def _apply_updates(self, changed: list[tuple[RecordSet, UnitRecordSet]], owners: OwnerIndex) -> None:
        """Apply the updates that pass the Provider's pair rules."""
        desired = {claim.key: item for claim, item in changed}
        if self.cache.has_pair_rules:
            errors = owners.update(desired[claim.key] for claim in sort_by_age(claim for claim, _ in changed))
            self.results.update(errors)
            desired = {key: item for key, item in desired.items() if key not in errors}
        self.items.update(desired)

    def _admit(self, additions: list[RecordSet], owners: OwnerIndex, related: Sequence[ObjectKey]) -> None:
        """Add new RecordSets that have no conflicts, oldest first."""
        occlusion = OcclusionIndex(self.zone, self.inputs, (self.items[key] for key in related))
        for claim in sort_by_age(additions):
            evaluated = self.cache.evaluate(claim, self.zone, self.inputs)
            result = evaluated if isinstance(evaluated, ConditionResult) else owners.admit(evaluated, occlusion)
            self.results[claim.key] = result
            if isinstance(evaluated, UnitRecordSet) and result.accepted:
                self.items[claim.key] = evaluated

    def _build_parts(self, pending: Iterable[ObjectKey], additions: Iterable[RecordSet]) -> dict[int, ZoneUnitSpec]:
        existing = {unit.spec.part: unit.spec for unit in self.inputs.units}
        changed = {self.current.part_of[key] for key in pending} if self.cache.converged else set(existing)
        keys = [item.key for part in changed for item in existing[part].record_sets]
        keys += [claim.key for claim in sort_by_age(additions)]
        placed = assign_parts(
            (self.items[key] for key in dict.fromkeys(keys) if key in self.items),
            self.current.part_of,
            (spec for part, spec in existing.items() if part not in changed),
        )
        # List a part only after it exists, so that a listed but missing part always indicates data loss.
        extra_parts = tuple(part for part in placed if part and part in existing)
        provider = ProviderRef(name=self.zone.spec.provider.name, version=contracts_of(self.inputs)[1].version.name)
        zone = self._build_unit_zone()
        empty = ZoneUnitSpec(provider=provider, zone=zone)
        return {
            part: empty.model_copy(
                update={"part": part, "parts": () if part else extra_parts, "record_sets": tuple(items)}
            )
            for part, items in placed.items()
        }

    def _build_unit_zone(self) -> UnitZone:
        meta, zone_class = self.zone.meta, class_key_of(self.zone)
        return UnitZone(
            ref=FullRef(namespace=meta.namespace, name=meta.name),
            observed_generation=meta.generation,
            domain_name=self.zone.spec.domain_name,
            zone_class_ref=FullRef(namespace=zone_class.namespace, name=zone_class.name),
            adoption=self.payloads.payloads.get("adoption"),
            parent_refs=self.inputs.authority.parent_refs or None,
        )


def _is_atomic(inputs: ZoneInputs) -> bool:
    storage = inputs.versions.storage
    return isinstance(storage, Contract) and bool(storage.version.zone_unit.atomic_replacement)


def _awaiting_successor(
    current: MergedZoneUnit, desired: Items, claims: Claims, waiting: Iterable[ObjectKey]
) -> Results:
    """Return a condition for each new deletion that a `waiting` RecordSet from the same source would replace."""
    successors: dict[tuple[str, ...], list[RecordSet]] = {}
    for key in waiting:
        if not claims[key].meta.deleting:
            successors.setdefault(_source(claims[key]), []).append(claims[key])
    return {
        key: condition_unknown(Reason.RECONCILING, replacement_blocked(successor.key).message)
        for key, item in desired.items()
        if item.deletion_requested and item.allowed and not current.items[key].deletion_requested
        for successor in successors.get(_source(claims[key]), ())
        if item.type is successor.spec.type or involves_cname(item.type, successor.spec.type)
    }


def _is_generated(claim: RecordSet) -> bool:
    return OWNER_NAME_LABEL in claim.meta.labels


def _source(claim: RecordSet) -> tuple[str, ...]:
    """Identify a RecordSet's namespace and DNS name, and the namespace of the endpoints that share it, if any."""
    return claim.meta.namespace, claim.spec.name, claim.meta.labels.get(OWNER_NAMESPACE_LABEL, "")


def _is_composed(claim: RecordSet, item: UnitRecordSet) -> bool:
    """Return whether an item reflects the RecordSet. The generation bump caused by deletion is ignored."""
    return claim.meta.deleting or item_matches_claim(claim, item)


def _with_deletion_requested(item: UnitRecordSet) -> UnitRecordSet:
    return item if item.deletion_requested else item.model_copy(update={"deletion_requested": True})


def _with_items(spec: ZoneUnitSpec, items: Items) -> ZoneUnitSpec:
    """Replace a part's items with their values in `items`, dropping those that are absent."""
    retained = tuple(items[item.key] for item in spec.record_sets if item.key in items)
    return spec.model_copy(update={"record_sets": retained})


def conversion_requests(inputs: ZoneInputs, cache: CompositionCache) -> list[ConversionRequest] | None:
    """Return the webhook conversions that a zone needs, or None if the Zone is missing, terminating or not accepted.

    Rejected and terminating RecordSets are skipped.
    """
    zone = inputs.zone
    if zone is None or zone.meta.deleting or not validate_references(zone, inputs).accepted:
        return None
    served = contracts_of(inputs)[0]
    results = [cache.precheck_zone(zone, inputs)]
    if served.webhook(ClaimKind.RECORD_SET) is not None:
        results += [
            cache.precheck_record_set(claim, zone, inputs) for claim in inputs.record_sets if not claim.meta.deleting
        ]
    requests = [acceptance for acceptance in results if isinstance(acceptance, ConversionRequest)]
    return requests + migration_requests(zone, inputs) if inputs.versions.previous else requests
