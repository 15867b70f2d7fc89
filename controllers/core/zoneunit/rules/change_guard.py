"""The rule that holds changes for the change guard and deletion protection. `zoneunit.guard` counts the changes.

Suppose that `blog` deletes more RecordSets than the ZoneClass allows at once. This rule holds each of those RecordSets,
so the records stay published. It also holds the Zone, whose status then shows the hash that confirms the deletions.
"""

from __future__ import annotations

from collections.abc import Iterator

from controllers.api.group import CONFIRM_CHANGE
from controllers.core.zoneunit.draft import Draft
from controllers.core.zoneunit.guard import (
    AWAITING_BATCH,
    BLOCKED_BY_GUARD,
    BLOCKED_BY_PROTECTION,
    GuardedChangeSet,
    evaluate_changes,
    find_changes,
)
from controllers.core.zoneunit.hold import POLL_S, ZONE, Hold


def hold_unconfirmed(draft: Draft) -> Iterator[Hold]:
    """Hold the changes that need a user's confirmation.

    Changes within the guard's limit are held briefly too, while related changes may still arrive and raise the count.
    """
    if not draft.can_hold_deletions:
        return
    change_set = draft.change_set = _find_unconfirmed(draft)
    if change_set is None:
        return
    inputs = draft.inputs.guard
    for change in change_set.allowed:
        if change.tenant in inputs.open_batches:
            yield Hold(change.key, AWAITING_BATCH, inputs.open_batches[change.tenant])
    for change in change_set.excessive:
        yield Hold(change.key, BLOCKED_BY_GUARD)
    for change in change_set.protected:
        yield Hold(change.key, BLOCKED_BY_PROTECTION)
    if change_set.report is not None:
        # Poll while the RecordSet CRD is being deleted, because no informer watches the CRD.
        recheck_s = POLL_S if inputs.is_crd_terminating else 0.0
        yield Hold(ZONE, change_set.blocked_result, recheck_s, change_set.report)


def _find_unconfirmed(draft: Draft) -> GuardedChangeSet | None:
    """Return the unconfirmed changes that the change guard or deletion protection applies to, if any.

    Confirmed changes are remembered until they are written. A large change is written in several steps, and after the
    first step, the hash in the Zone's annotation no longer matches the remaining changes.
    """
    inputs, zone, progress = draft.inputs, draft.zone, draft.cache.progress
    annotation = zone.meta.annotations.get(CONFIRM_CHANGE, "")
    is_guarded = inputs.change_guard is not None or inputs.has_deletion_protection
    # A user can confirm the deletion of the whole Zone in advance, by setting the annotation to the Zone's UID. A fixed
    # value such as "true" could be left in a manifest, but the UID is not known until the Zone exists.
    is_zone_deletion_confirmed = zone.deleting and annotation == zone.meta.uid
    if not is_guarded or is_zone_deletion_confirmed:
        progress.confirmed = frozenset()
        return None
    refused_items = draft.refused_items
    requested = find_changes(draft.stored, draft.items, draft.claims)
    changes = frozenset(each for each in requested if not refused_items.is_rejected_without_records(each.key))
    progress.confirmed &= changes
    change_set = evaluate_changes(inputs, draft.stored, changes - progress.confirmed)
    if change_set is not None and (confirmed := change_set.confirmed_by(annotation)):
        progress.confirmed |= confirmed
        return evaluate_changes(inputs, draft.stored, changes - progress.confirmed)
    return change_set
