"""The steps for an accepted Zone: updating items, admitting new RecordSets, and building the parts.

Existing items are handled first, so that new RecordSets are checked against the result. Suppose that `shop` edits the
address of `www A`, while `blog` creates both `www A` and `news A`. `update_items` puts the new address into the item of
`shop`. `admit_record_sets` rejects the `www` of `blog` as a conflict, and adds an item for `news`. `finish` puts the
items into ZoneUnit specs.
"""

import functools
import math
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence

from controllers.api.condition import ACCEPTED, ConditionResult, Reason, condition_unknown
from controllers.api.derived import derivation_of, gives_way, is_for_source
from controllers.api.record_set import RecordSet, is_active, is_fallback
from controllers.api.wildcards import rules_of
from controllers.api.zone_unit import UnitRecordSet, ZoneUnitSpec, ownership_of
from controllers.core.declaration.eviction import EVICTED, is_claim_evicted
from controllers.core.declaration.hostname import HostnameIndex
from controllers.core.declaration.owner import OcclusionIndex, OwnerIndex, ends_wildcard, find_related, sort_by_age
from controllers.core.declaration.record_rule import with_adoption_right
from controllers.core.declaration.refused import Rank
from controllers.core.state.empty_part import build_empty_part, with_main_fields
from controllers.core.state.grant import GrantUsage
from controllers.core.state.parts import WITHDRAWAL_BYTES, assign_parts
from controllers.core.state.relatives import Holders, claimed_names
from controllers.core.zoneunit.draft import Draft
from controllers.core.zoneunit.guard import BLOCKED_BY_GUARD
from controllers.core.zoneunit.held import is_held_predecessor, is_recreated, may_take_back
from controllers.core.zoneunit.hold import POLL_S, Hold
from controllers.core.zoneunit.rules.fallback import AWAITING_SOURCE, Fallbacks
from controllers.core.zoneunit.rules.replacement import (
    AWAITING_DISPLACED,
    AWAITING_OLD_TYPE,
    find_reserved,
    find_vacated,
    is_heir,
    is_type_change,
    may_be_replaced,
    rank_heirs,
)
from controllers.core.zoneunit.single_unit import UnitCapacity
from lib.kube.objects import ObjectKey


class ItemComposer:
    """The composer of an accepted Zone's items. Call its three public methods once each, in their order."""

    def __init__(self, draft: Draft) -> None:
        self.draft = draft
        self.zone = draft.zone
        self.current = draft.current
        self.cache = draft.cache
        self.updates: dict[ObjectKey, UnitRecordSet] = {}
        """The items that edited RecordSets should get, before they are checked for size and conflicts."""
        self._pending = self._pending_keys()
        self._capacity = UnitCapacity(draft.inputs, draft.stored)

    def update_items(self) -> None:
        """Apply the edits and deletions of the RecordSets that have an item."""
        for key in self._pending:
            self._reconcile_item(key)
        self._apply_updates(self._capacity)

    def admit_record_sets(self) -> HostnameIndex:
        """Add items for the new RecordSets that are valid and have no conflict. Return the index of hostnames."""
        draft = self.draft
        draft.additions = sort_by_age(claim for claim in draft.find_without_item() if is_active(claim))
        reserved = find_reserved(draft)
        hostnames = HostnameIndex(
            self.zone, draft.inputs, draft.items, draft.find_claim, reserved, draft.refused_items.is_refused
        )
        for item in find_vacated(draft, self._pending):
            hostnames.add_deleted(item)
        self._pending += self._admit(draft.additions, hostnames, self._capacity)
        return hostnames

    def finish(self, hostnames: HostnameIndex) -> None:
        """Set the Zone's result, the warnings and the results of disabled RecordSets, and build the ZoneUnit specs."""
        self.draft.zone_result = self._add_warnings(hostnames)
        self._evaluate_disabled()
        self._mark_stale_results()
        self.draft.parts = self._build_parts(self._pending, self.draft.additions)

    def _pending_keys(self) -> list[ObjectKey]:
        """Return the keys of the stored items that may need work: all except those whose RecordSet is up to date."""
        items, converged = self.current.items, self.cache.converged
        claimed = [key for key in self.draft.claims if key in items]
        has_items_without_claim = len(claimed) + len(converged) < len(items)
        # An item whose RecordSet is missing can only be found by scanning all items. Scan only if the counts show that
        # such an item exists.
        return [key for key in items if key not in converged] if has_items_without_claim else claimed

    def _reconcile_item(self, key: ObjectKey) -> None:
        """Bring one stored item in line with its RecordSet.

        The item is removed if the provider has confirmed its deletion. Deletion is requested if the RecordSet is
        terminating or disabled, or can no longer use this item. Otherwise, the RecordSet is checked for an edit.
        """
        draft = self.draft
        if self.current.is_deleted(key):
            del draft.items[key]
            return
        claim, item = draft.claims.get(key), draft.items[key]
        if claim is None:  # The RecordSet is missing and may be restored, so keep the item and the records.
            return
        if key in draft.record_holds:
            return
        if item.is_held_deletion and not is_recreated(item, claim):
            if is_active(claim):
                draft.results[key] = _awaiting_previous(item)
            return
        if not is_active(claim):
            draft.request_deletion(key)
            draft.results[key] = ACCEPTED
            return
        # A RecordSet's DNS name and type are immutable. If they differ from the item's, the RecordSet was deleted and
        # created again for another record, and the old records must be deleted first.
        is_other_record = (claim.spec.name, claim.spec.type) != (item.name, item.type)
        if is_other_record or may_be_replaced(draft, item) or self.draft.refused_items.is_giving_way(claim, item):
            draft.request_deletion(key)
            is_evicted = is_claim_evicted(claim, self.zone, draft.inputs.include.zone)
            draft.results[key] = EVICTED if is_evicted else _awaiting_previous(item)
            return
        self._evaluate_with_item(claim, item)

    def _evaluate_with_item(self, claim: RecordSet, item: UnitRecordSet) -> None:
        """Validate a RecordSet that already has an item, and add any edit to `updates`.

        If the RecordSet is rejected, the item keeps its previous content, so the published records stay.
        """
        evaluated = self.cache.evaluate(claim, self.zone, self.draft.inputs)
        if isinstance(evaluated, ConditionResult):
            self.draft.results[claim.key] = evaluated
            if evaluated.reason is Reason.NOT_ALLOWED_BY_ZONE:
                item = item.model_copy(update={"allowed": False})
                # An item that has lost its grant normally stays, to keep its records. Delete the item if the provider
                # reports a conflict and has no records for it. If the provider has rejected the item for another
                # reason, it reports a conflict once it sees that the grant is gone.
                refused_items = self.draft.refused_items
                if refused_items.is_refused(claim.key) and refused_items.is_rejected_without_records(claim.key):
                    item = self.draft.refused_items.give_way(item)
            self.draft.items[claim.key] = with_adoption_right(item, claim, self.zone, self.draft.inputs)
            return
        self.draft.results[claim.key] = ACCEPTED
        if self.cache.reuse_if_equal(item, evaluated) is not item:
            self.updates[claim.key] = evaluated

    def _apply_updates(self, capacity: UnitCapacity) -> None:
        """Put the edited items into the draft, oldest RecordSet first.

        An edit is rejected if the zone must fit in one ZoneUnit and no longer would, or if the Provider's CEL rules
        forbid the edited item beside another record set at the same name.
        """
        self._reject_oversized_updates(capacity)
        if not self.updates:
            return
        conflicts: dict[ObjectKey, ConditionResult] = {}
        # An edit cannot change the name or type, so the built-in conflict checks still pass. Only the Provider's CEL
        # rules, which can read other fields, can find a new conflict.
        if self.cache.has_pair_rules:
            edited = sort_by_age(self.draft.claims[key] for key in self.updates)
            owners = self._build_owner_index(self._find_related(edited))
            conflicts = owners.update(self.updates[claim.key] for claim in edited)
        self.draft.results.update(conflicts)
        self.draft.items.update((key, item) for key, item in self.updates.items() if key not in conflicts)

    def _reject_oversized_updates(self, capacity: UnitCapacity) -> None:
        for claim in sort_by_age(self.draft.claims[key] for key in self.updates):
            result = capacity.check(self.updates[claim.key])
            if result.accepted:
                capacity.add(self.updates[claim.key])
            else:
                self.draft.results[claim.key] = result
                del self.updates[claim.key]

    def _order_valid(
        self, additions: Sequence[RecordSet], hostnames: HostnameIndex
    ) -> list[tuple[RecordSet, UnitRecordSet]]:
        """Reject the invalid new RecordSets, and return the valid ones with their items in the order of admission.

        If two RecordSets ask for the same name, the earlier one in the result gets the name.
        """
        valid = []
        local_holders = functools.cache(self._index_holders)
        for claim in additions:
            evaluated = self.cache.evaluate(claim, self.zone, self.draft.inputs)
            if isinstance(evaluated, ConditionResult):
                self.draft.results[claim.key] = evaluated
            elif not (taken := self.draft.inputs.authority.check_inherited(evaluated, self.zone)).accepted:
                self.draft.results[claim.key] = taken
            elif not (taken := self._check_relatives(claim, evaluated, local_holders)).accepted:
                # The name conflicts with records in a parent or child zone. Poll, because this zone is not reconciled
                # when those records are deleted.
                self.draft.hold(Hold(claim.key, taken, POLL_S))
            else:
                valid.append((claim, evaluated))
        rank = self.draft.refused_items.rank
        heirs = rank_heirs(self.draft, valid)

        def precedence(pair: tuple[RecordSet, UnitRecordSet]) -> tuple[bool, bool, float, bool, Rank]:
            claim, item = pair
            is_newcomer = hostnames.is_newcomer(item)
            # A fallback goes after the sources that continue the answer, and before other tenants. The annotation
            # must not help a tenant to a hostname that is neither its own nor in its own Zone.
            is_next = is_fallback(claim) and (not is_newcomer or item.tenant == self.zone.meta.namespace)
            return gives_way(claim), is_newcomer or is_next, heirs.get(claim.key, math.inf), not is_next, rank(*pair)

        return sorted(valid, key=precedence)

    def _check_relatives(
        self, claim: RecordSet, item: UnitRecordSet, local_holders: Callable[[], Holders]
    ) -> ConditionResult:
        relatives = self.draft.inputs.authority.relatives
        if relatives is None or derivation_of(claim) is not None or self._inherits_above_child(claim, item):
            return ACCEPTED
        # A hand-written RecordSet of the Zone's owner names this Zone on purpose, so only its adoption is checked. An
        # Ingress of the owner names no Zone, so a generated RecordSet is checked like that of any other tenant.
        if item.tenant == self.zone.meta.namespace and not is_for_source(claim):
            return relatives.check_adoption(item)
        return relatives.check(item, local_holders)

    def _inherits_above_child(self, claim: RecordSet, item: UnitRecordSet) -> bool:
        """Return whether a new item continues a deleted item's records, at a name in an undelegated child zone.

        Suppose that Ingresses of `shop` and `blog` request the same address for `api.eu`, and `shop` deletes its
        Ingress. A child Zone for `eu` exists, but resolvers do not reach the child yet. So `api.eu` would go offline
        unless the parent admits the RecordSet of `blog`.
        """
        relatives = self.draft.inputs.authority.relatives
        if relatives is None or not is_heir(self.draft, claim, item):
            return False
        return relatives.is_answered_for_child(item.name)

    def _index_holders(self) -> Holders:
        holders = defaultdict(set)
        for item in self.draft.items.values():
            for name in () if item.deletion_requested else claimed_names(item.name, item.type):
                holders[name].add(item.tenant)
        return holders

    def _admit(
        self, additions: Sequence[RecordSet], hostnames: HostnameIndex, capacity: UnitCapacity
    ) -> list[ObjectKey]:
        """Add the new RecordSets that are valid and have no conflicts. Return the items that they displace."""
        if not additions:
            return []
        draft = self.draft
        related = self._find_related(additions)
        owners = self._build_owner_index(related)
        occlusion = OcclusionIndex(
            self.zone, draft.inputs, (draft.items[key] for key in related), self.draft.find_claim
        )
        children = draft.inputs.authority.children
        usage = GrantUsage(self.zone, draft.inputs.labels_of, draft.items.values(), children, draft.inputs.include.zone)
        refused_items = self.draft.refused_items
        fallbacks = Fallbacks(draft)
        all_displaced = []
        for claim, evaluated in self._order_valid(additions, hostnames):
            if fallbacks.must_wait(claim):
                draft.results[claim.key] = AWAITING_SOURCE
                continue
            conflicting = [] if gives_way(claim) else owners.find_conflicting(evaluated)
            derived = [key for key in conflicting if gives_way(self.draft.find_claim(key))]
            blocking = [*conflicting, *hostnames.find_conflicting(evaluated), *occlusion.find_conflicting(evaluated)]
            refused = refused_items.select_outranked(claim, evaluated, blocking)
            taken_back = [key for key in conflicting if may_take_back(draft.items.get(key), claim, evaluated)]
            displaced = [*derived, *refused, *taken_back]
            for key in refused:
                hostnames.remove(draft.items[key])
                occlusion.remove(draft.items[key])
            hiding = () if self._inherits_above_child(claim, evaluated) else (occlusion,)
            quota = () if taken_back else (usage,)  # The quota has counted the item that this one replaces.
            result = owners.admit(evaluated, *hiding, hostnames, *quota, capacity, displaced=displaced)
            if result.reason is Reason.RECORD_SET_CONFLICT:
                in_the_way = {*blocking} - {*displaced}
                if in_the_way and all(
                    is_held_predecessor(draft.items.get(key), claim, evaluated) for key in in_the_way
                ):
                    result = BLOCKED_BY_GUARD
                elif is_type_change(draft, claim, in_the_way):
                    result = AWAITING_OLD_TYPE
            draft.results[claim.key] = fallbacks.explain(claim, result, blocking)
            if not result.accepted:
                # The new item was rejected, so the refused items that it would have displaced keep their names.
                for key in refused:
                    hostnames.add(draft.items[key])
                    occlusion.add(draft.items[key])
                continue
            for key in refused:
                draft.items[key] = refused_items.give_way(draft.items[key])
                self.cache.progress.gave_way.add(key)
            for key in displaced:
                draft.request_deletion(key)
            all_displaced += displaced
            if displaced and not draft.inputs.has_atomic_replacement:
                draft.results[claim.key] = AWAITING_DISPLACED
            else:
                draft.items[claim.key] = evaluated
        return all_displaced

    def _add_warnings(self, hostnames: HostnameIndex) -> ConditionResult:
        """Warn about published items that share a hostname with another tenant. Return the Zone's Accepted result."""
        results = self.draft.results
        accepted = [self.draft.items[key] for key, result in results.items() if result.accepted]
        zone_result, warnings = hostnames.warn(accepted)
        results.update(warnings)
        return zone_result

    def _evaluate_disabled(self) -> None:
        """Validate the disabled RecordSets that have no item, and check their grants.

        Such a RecordSet publishes nothing and reserves no name, so it is not checked for conflicts.
        """
        draft = self.draft
        for claim in draft.find_without_item():
            if claim.spec.disabled and not claim.deleting:
                evaluated = self.cache.evaluate(claim, self.zone, draft.inputs)
                draft.results[claim.key] = evaluated if isinstance(evaluated, ConditionResult) else ACCEPTED

    def _find_related(self, claims: Sequence[RecordSet]) -> list[ObjectKey]:
        """Return the items that can conflict with `claims`. Call this before any item is added to the draft."""
        are_from_owner = all(self.draft.inputs.tenant_of(claim) == self.zone.meta.namespace for claim in claims)
        items, rules = self.draft.items, rules_of(self.zone)
        return find_related(
            items,
            self.current.keys_at,
            claims,
            are_from_owner=are_from_owner,
            proves_name=lambda key: ends_wildcard(items[key], self.draft.find_claim(key), rules),
        )

    def _build_owner_index(self, keys: Sequence[ObjectKey]) -> OwnerIndex:
        owners = OwnerIndex(self.cache.pair_validator(), self.draft.inputs.has_atomic_replacement)
        for key in keys:
            owners.add(self.draft.items[key], claim_exists=self.draft.find_claim(key) is not None)
        return owners

    def _mark_stale_results(self) -> None:
        """Mark the provider's result as stale for each item whose content changes while its generation stays the same.

        That happens if a RecordSet is deleted and created again with other content. The old result has a matching
        generation, and would otherwise report the new content as Programmed.
        """
        for key, item in self.updates.items():
            is_applied = self.draft.items[key] is item
            stored = self.current.items[key]
            if not is_applied or stored.observed_generation != item.observed_generation:
                continue
            # Ignore the tenant and the right to adopt. They come from labels and grants, so they can change at the same
            # generation although the RecordSet was not recreated.
            from_policy = {"tenant_namespace": item.tenant_namespace, "may_adopt": item.may_adopt}
            if stored.model_copy(update=from_policy) != item:
                self.cache.progress.mark_result_stale(key, self.current.part_of[key], self.draft.inputs.units)

    def _build_parts(self, pending: Iterable[ObjectKey], additions: Sequence[RecordSet]) -> dict[int, ZoneUnitSpec]:
        """Return the desired spec of every part that is still needed."""
        existing = {unit.spec.part: unit.spec for unit in self.draft.inputs.units}
        placed = self._place_items(existing, pending, additions)
        # Part 0 lists the other parts. Add a part to that list only after the part has been created, so that a listed
        # but missing part always indicates data loss.
        listed = tuple(sorted((placed.keys() & existing.keys()) - {0}))
        assert self.draft.payloads is not None, "the Zone is accepted"
        empty = build_empty_part(self.zone, self.draft.inputs, self.draft.payloads)
        specs = {part: _build_part(empty, part, tuple(items), existing.get(part)) for part, items in placed.items()}
        main = specs[0].model_copy(update={"parts": listed})
        specs[0] = with_main_fields(main, self.zone, ownership_of(self.draft.inputs.units))
        return specs

    def _place_items(
        self, specs: Mapping[int, ZoneUnitSpec], pending: Iterable[ObjectKey], additions: Sequence[RecordSet]
    ) -> dict[int, Sequence[UnitRecordSet]]:
        """Return the items of each part, by part number. Parts without a change are passed on without being read."""
        changed = {self.current.part_of[key] for key in pending}
        if not self.cache.converged or self.current.has_duplicates or not self.draft.inputs.supports_parts:
            changed = set(specs)
        keys = [item.key for part in changed for item in specs[part].record_sets]
        keys += [claim.key for claim in additions]
        items = [self.draft.items[key] for key in dict.fromkeys(keys) if key in self.draft.items]
        if not self.draft.inputs.supports_parts:
            return {0: sorted(items, key=lambda item: item.key)}
        unchanged = [specs[part] for part in specs.keys() - changed]
        reserved_bytes = len(self.draft.inputs.withdrawals.claims) * WITHDRAWAL_BYTES
        from_sources = any(map(is_for_source, additions))
        return assign_parts(items, self.draft.stored, unchanged, reserved_bytes, from_sources=from_sources)


def _awaiting_previous(item: UnitRecordSet) -> ConditionResult:
    message = f"Waiting for the previous {item.type} record set at {item.name} to be deleted."
    if item.is_held_deletion:
        message += " That deletion is held until the Zone's owner confirms it. To go on now, use another object name."
    return condition_unknown(Reason.RECONCILING, message)


def _build_part(
    empty: ZoneUnitSpec, part: int, items: tuple[UnitRecordSet, ...], stored: ZoneUnitSpec | None
) -> ZoneUnitSpec:
    """Return the desired spec of one part with these items.

    If nothing has changed, the result is the `stored` object itself, so later steps can skip the part with `is`.
    """
    if stored is not None and not stored.parts and not stored.withdrawals:
        # This comparison is cheap for an unchanged part. A tuple compares its members by identity first, and an
        # unchanged item is the same object.
        is_current = (stored.record_sets, stored.zone, stored.provider) == (items, empty.zone, empty.provider)
        if is_current:
            return stored
    return empty.model_copy(update={"part": part, "record_sets": items})
