"""The rule that holds changes for the change guard and deletion protection.

Suppose that `blog` deletes more RecordSets than the ZoneClass allows at once. This rule holds each of those RecordSets,
so the records stay published. It also holds the Zone, whose status then shows the hash that confirms the deletions.
`zoneunit.guard` and `zoneunit.protection` count the changes, and `zoneunit.held` describes how they are stored.
"""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from controllers.api.condition import awaits_confirmation
from controllers.api.deletion_protection import blocks_record_sets
from controllers.api.derived import is_for_source
from controllers.api.group import CONFIRM_CHANGE
from controllers.api.zone_class import ChangeGuard
from controllers.api.zone_unit import HeldChange
from controllers.core.zoneunit.blocked_report import report_blocked
from controllers.core.zoneunit.draft import Draft
from controllers.core.zoneunit.guard import (
    AWAITING_BATCH,
    BLOCKED_BY_GUARD,
    BLOCKED_BY_PROTECTION,
    HELD_DELETION,
    Changes,
    GuardedChange,
    GuardedChangeSet,
    awaiting_confirmation,
    find_changes,
    find_excessive,
    programmed_items,
    select_guarded,
)
from controllers.core.zoneunit.held import Successors, find_held_deletions, find_note, select_continued
from controllers.core.zoneunit.hold import POLL_S, ZONE, Hold
from controllers.core.zoneunit.protection import (
    find_massive,
    protects_lost_records,
    select_cascading,
    select_unannounced,
)


def hold_unconfirmed(draft: Draft) -> Iterator[Hold]:
    """Hold the changes that need a user's confirmation.

    Changes within the limits are held briefly too, while related changes may still arrive and raise the count.
    """
    if not draft.can_hold_deletions:
        return
    successors = Successors(draft)
    change_set = draft.change_set = _find_unconfirmed(draft, successors)
    if change_set is None:
        return
    open_batches = draft.inputs.guard.open_batches
    for change in _in_order(change_set.allowed):
        if change.tenant in open_batches:
            yield Hold(change.key, AWAITING_BATCH, open_batches[change.tenant])
    for change in _in_order(change_set.excessive):
        yield from _hold_blocked(draft, change, draft.inputs.change_guard, successors)
    for change in _in_order(change_set.massive):
        yield from _hold_blocked(draft, change, None, successors)
    for change in _in_order(change_set.protected):
        yield Hold(change.key, BLOCKED_BY_PROTECTION)
    if change_set.blocked:
        yield _hold_zone(draft, change_set)


def _in_order(changes: Changes) -> list[GuardedChange]:
    """Equal sets can iterate in different orders, and equal inputs must give equal compositions."""
    return sorted(changes, key=lambda change: change.key)


def _hold_blocked(
    draft: Draft, change: GuardedChange, guard: ChangeGuard | None, successors: Successors
) -> Iterator[Hold]:
    """Hold a blocked change, and note that in its item. `guard` is None if deletion protection blocks the change."""
    claim, note = draft.claims.get(change.key), find_note(draft.stored, change)
    is_reported = claim is not None and awaits_confirmation(claim.status.conditions, claim.meta.generation)
    # A deleted RecordSet can go once the note is stored. It first gets a status that says why its records stay,
    # because that is all that a tenant can read.
    if note is not None and change.deleted_at and (claim is None or not claim.deleting or is_reported):
        return
    note = note or HeldChange(
        uid=change.uid,
        generation=change.generation,
        deleted_at=change.deleted_at or None,
        action=change.command or None,
        guard=guard,
        replaced=bool(change.deleted_at and successors.of(draft.stored.items[change.key])) or None,
        from_source=(claim is not None and is_for_source(claim)) or None,
    )
    wait_s = draft.inputs.guard.open_batches.get(change.tenant)
    if wait_s and not is_reported:
        yield Hold(change.key, AWAITING_BATCH, wait_s, note=note)
    else:
        yield Hold(change.key, HELD_DELETION if change.deleted_at else BLOCKED_BY_GUARD, note=note)


def _hold_zone(draft: Draft, change_set: GuardedChangeSet) -> Hold:
    inputs = draft.inputs.guard
    tenants = {change.tenant for change in change_set.blocked}
    if wait_s := max((inputs.open_batches[each] for each in tenants & inputs.open_batches.keys()), default=0):
        # The count and the hash may still change, so the Zone's report stays as it is until the batch is complete.
        reported = draft.zone.status.blocked_change
        if reported is None or not blocks_record_sets(reported):
            return Hold(ZONE, recheck_s=wait_s)
        return Hold(ZONE, awaiting_confirmation(reported), wait_s, reported)
    # Poll while the RecordSet CRD is being deleted, because no informer watches the CRD.
    return Hold(ZONE, change_set.blocked_result, POLL_S if inputs.is_crd_terminating else 0.0, change_set.report)


def _find_unconfirmed(draft: Draft, successors: Successors) -> GuardedChangeSet | None:
    """Carry out the confirmed deletions, and return the other changes that a safeguard applies to, if any.

    Confirmed changes are remembered until they are written. A large change is written in several steps, and after the
    first step, the hash in the Zone's annotation no longer matches the remaining changes.
    """
    inputs, zone, progress = draft.inputs, draft.zone, draft.cache.progress
    is_protected = inputs.has_deletion_protection or protects_lost_records(inputs)
    if inputs.change_guard is None and not is_protected and not draft.stored.held:
        progress.confirmed = frozenset()
        return None
    refused_items, held_deletions = draft.refused_items, find_held_deletions(draft)
    changes = held_deletions.union(
        each
        for each in find_changes(draft.stored, draft.items, draft.claims)
        if not refused_items.is_rejected_without_records(each.key) and not successors.is_renamed(each)
    )
    annotation = zone.meta.annotations.get(CONFIRM_CHANGE, "")
    # A user can confirm the deletion of the whole Zone in advance, by setting the annotation to the Zone's UID. A fixed
    # value such as "true" could be left in a manifest, but the UID is not known until the Zone exists.
    is_zone_deletion_confirmed = zone.deleting and annotation == zone.meta.uid
    progress.confirmed = changes if is_zone_deletion_confirmed else progress.confirmed & changes
    change_set = _evaluate(draft, changes - progress.confirmed, successors)
    if change_set is not None and (confirmed := change_set.confirmed_by(annotation)):
        progress.confirmed |= confirmed
        change_set = _evaluate(draft, changes - progress.confirmed, successors)
    for change in held_deletions & progress.confirmed:
        draft.request_deletion(change.key)
    return change_set


def _evaluate(draft: Draft, changes: Changes, successors: Successors) -> GuardedChangeSet | None:
    """Apply deletion protection and the guard to unconfirmed changes. Return None if neither concerns any of them."""
    inputs, stored = draft.inputs, draft.stored
    notes = {change: note for change in changes if (note := find_note(stored, change))}
    held = frozenset(notes)
    protected = select_cascading(inputs, changes - held)
    new = changes - held - protected
    continued = select_continued(held, new)

    guarded = select_guarded(inputs, stored, new)
    unannounced = select_unannounced(draft, new, successors)
    if not (held or protected or guarded or unannounced):
        return None
    excessive = guarded & _exceed_guard(draft, guarded | continued) if guarded else frozenset()
    held_deletions = frozenset(change for change in continued if change.deleted_at)
    massive = (
        (unannounced - excessive) & find_massive(draft, unannounced | held_deletions) if unannounced else frozenset()
    )

    by_guard = frozenset(change for change, note in notes.items() if note.guard is not None)
    released = _find_released(draft, notes, by_guard | excessive)
    change_set = GuardedChangeSet(
        allowed=(guarded | unannounced | released) - excessive - massive,
        excessive=excessive | (by_guard - released),
        massive=massive | (held - by_guard),
        protected=protected,
        new=guarded | unannounced,
        unannounced=unannounced,
    )
    return replace(change_set, report=report_blocked(draft, change_set)) if change_set.blocked else change_set


def _exceed_guard(draft: Draft, changes: Changes) -> Changes:
    guard = draft.inputs.change_guard
    assert guard is not None, "only a guard selects changes"
    return find_excessive(changes, partial(programmed_items, draft.stored), guard.max_percent)


def _find_released(draft: Draft, notes: dict[GuardedChange, HeldChange], blocked: Changes) -> Changes:
    """Return the held edits that are within the limit that blocked them, because the others were taken back.

    An edit that another limit has blocked stays held. So does every deletion: while a user applies the RecordSets again
    one by one, the last few would otherwise be deleted.
    """
    guard = draft.inputs.change_guard
    edits = {change for change, note in notes.items() if not change.deleted_at and guard and note.guard == guard}
    return frozenset(edits - _exceed_guard(draft, blocked)) if edits else frozenset()
