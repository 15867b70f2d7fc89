"""The steps for a Zone that is not accepted: the deletion of items, and of a terminating Zone's ZoneUnits.

Suppose that the Zone for example.com is deleted while `shop` has a hand-written RecordSet for `www`. The Zone stays
terminating, and `www` stays published. When `shop` deletes the RecordSet, its item requests the deletion of the
records. Once the provider has confirmed that, the ZoneUnits are deleted, and then the Zone's finalizer is removed.
"""

from collections.abc import Sequence

from controllers.api.condition import ACCEPTED, ConditionResult, Reason, condition_false, condition_unknown
from controllers.api.derived import has_source_beside_it, is_for_source
from controllers.api.record_set import RecordSet, is_active
from controllers.api.zone_unit import ZoneUnitSpec, is_torn_down
from controllers.core.declaration.zone_rule import describe_finalizers, has_only_foreign_finalizers
from controllers.core.state.inputs import ZoneInputs
from controllers.core.state.parts import item_matches_claim
from controllers.core.zoneunit.draft import Draft, ZoneState
from controllers.core.zoneunit.rules.rename import is_ready_for_parent, is_ready_to_switch
from lib.kube.objects import ObjectKey


def zone_deleting(draft: Draft) -> ConditionResult:
    """Return the Accepted result of a RecordSet whose Zone is terminating."""
    return condition_false(Reason.ZONE_NOT_ACCEPTED, f"Zone {draft.inputs.key} is being deleted.")


def can_undelete(inputs: ZoneInputs) -> bool:
    """Return whether a terminating Zone still has all its ZoneUnits, and could be created again in its namespace."""
    is_intact = bool(inputs.units) and not is_torn_down(inputs.units)
    return is_intact and not inputs.withdrawals.claims and inputs.key.namespace not in inputs.namespaces.terminating


def delete_items(draft: Draft) -> None:
    """Apply the deletions of RecordSets, as far as the state of the Zone allows."""
    if draft.state is ZoneState.MERGING:
        return
    for key in draft.stored.items:
        if draft.stored.is_deleted(key):
            del draft.items[key]
    if draft.state is ZoneState.KEEPING_RECORDS:
        return
    for key in draft.keys_with_item - draft.record_holds.keys():
        if not is_active(draft.claims[key]) and not draft.items[key].is_held_deletion:
            draft.request_deletion(key)
    if draft.state is ZoneState.TERMINATING:
        _empty_terminating_zone(draft)


def _empty_terminating_zone(draft: Draft) -> None:
    remaining = _find_with_stored_item(draft)
    _accept_remaining(draft, remaining)
    if not remaining or is_ready_for_parent(draft):
        # The ZoneUnits are about to be deleted with the remaining items in them. Request the deletion of each item, so
        # that deletion protection counts these records and can hold the Zone.
        for key in draft.items:
            if not draft.items[key].is_held_deletion:
                draft.request_deletion(key)


def _find_with_stored_item(draft: Draft) -> list[RecordSet]:
    return [claim for key, claim in draft.claims.items() if key in draft.stored.items]


def _accept_remaining(draft: Draft, remaining: Sequence[RecordSet]) -> None:
    """Decide which RecordSets of a terminating Zone stay accepted.

    In a terminating Zone, the endpoint controller may delete a generated RecordSet once that RecordSet is rejected. So
    generated RecordSets are rejected only once all other RecordSets are terminating. If the Zone's deletion is canceled
    before then, an Ingress of `shop` still has its RecordSet for `www`.
    """
    is_kept_by_others = any(not claim.deleting and not is_kept_by_source(draft, claim.key) for claim in remaining)
    for claim in remaining:
        is_from_source = is_kept_by_source(draft, claim.key)
        if is_from_source and not is_kept_by_others:
            continue
        # Check `deleting` separately. Deleting a RecordSet increments its generation, so a terminating RecordSet never
        # matches its item.
        if claim.deleting or item_matches_claim(claim, draft.stored.items[claim.key]):
            draft.results[claim.key] = ACCEPTED
        elif is_from_source:
            message = f"Zone {draft.inputs.key} is being deleted, so its records are no longer updated."
            draft.results[claim.key] = condition_unknown(Reason.RECONCILING, message)


def is_kept_by_source(draft: Draft, key: ObjectKey) -> bool:
    """Return whether a RecordSet was generated for a source, such as an Ingress, and is not being deleted yet."""
    claim = draft.claims[key]
    if claim.deleting:
        return False
    if key.namespace in draft.inputs.namespaces.endpoint:
        return is_for_source(claim)
    return has_source_beside_it(key.namespace, claim.meta.labels)


def can_delete_units(draft: Draft) -> bool:
    """Return whether the Zone is terminating, and no RecordSet needs its ZoneUnits any more."""
    if draft.zone_holds:
        return False
    if draft.state is ZoneState.TERMINATING:
        # A confirmed deletion may have no RecordSet any more. Its item must request it before the ZoneUnits are deleted.
        # Otherwise, the provider would keep the records, and refuse to delete the zone.
        is_needed = _find_with_stored_item(draft) or draft.cache.progress.confirmed
        return not is_needed or is_ready_to_switch(draft)
    return draft.state is ZoneState.KEEPING_RECORDS


def finish(draft: Draft) -> None:
    """Build the desired ZoneUnit specs for a Zone that is not accepted.

    Only the deletion of items changes a part. The other items and fields stay as they are stored.
    """
    if draft.delete_units:
        _report_unit_deletion(draft)
    elif draft.state is ZoneState.UNDELETING:
        _release_for_undeletion(draft)
    elif draft.state not in (ZoneState.MERGING, ZoneState.KEEPING_RECORDS):
        has_changes = draft.items != draft.stored.items or draft.stored.has_duplicates
        if has_changes:
            draft.parts = {unit.spec.part: _with_items(unit.spec, draft) for unit in draft.inputs.units}


def _report_unit_deletion(draft: Draft) -> None:
    """Set the Accepted results of the RecordSets while the ZoneUnits of a terminating Zone are being deleted.

    The Zone and the RecordSets that still have an item keep their finalizers until the ZoneUnits are gone.
    """
    draft.record_holds.clear()
    draft.results.clear()
    is_zone_disappearing = not draft.inputs.units and not has_only_foreign_finalizers(draft.zone.meta)
    if is_zone_disappearing:
        return  # The Zone is about to be gone. The next reconcile reports on the RecordSets that their Zone is missing.
    remaining = (key for key, claim in draft.claims.items() if not claim.deleting)
    draft.results.update(dict.fromkeys(remaining, zone_deleting(draft)))


def _release_for_undeletion(draft: Draft) -> None:
    """Let a terminating Zone and its terminating RecordSets be deleted, without changing the ZoneUnits.

    This cancels a Zone's deletion. The stored items keep the records published until the objects are created again, as
    they do during a restore.
    """
    released = [item.key for item in draft.new_deletions() if draft.claims[item.key].deleting]
    for key in released:
        del draft.items[key]
    # Keep the Zone's finalizer until those RecordSets are gone. Only the Zone's annotation asks for the undeletion, so
    # without the Zone, the next reconcile would delete the records of the terminating RecordSets.
    draft.zone_needs_finalizer = bool(released)


def _with_items(spec: ZoneUnitSpec, draft: Draft) -> ZoneUnitSpec:
    """Replace a part's items with their values in the draft, dropping those that are absent or have moved."""
    keys = (item.key for item in spec.record_sets if draft.stored.part_of[item.key] == spec.part)
    retained = tuple(draft.items[key] for key in keys if key in draft.items)
    return spec.model_copy(update={"record_sets": retained})


def report_foreign_finalizers(draft: Draft) -> None:
    """Report in Accepted that only third-party finalizers still block the deletion of a RecordSet without an item."""
    for key, claim in draft.claims.items():
        if key not in draft.current.items and has_only_foreign_finalizers(claim.meta):
            message = f"Cleanup is complete; {describe_finalizers(claim.meta)}."
            draft.results[key] = condition_unknown(Reason.RECONCILING, message)
