"""The Zone's report of the changes that the change guard and deletion protection block."""

from typing import Final

from controllers.api.zone import BlockCause, BlockedChange
from controllers.core.zoneunit.draft import Draft
from controllers.core.zoneunit.guard import (
    Changes,
    GuardedAction,
    GuardedChangeSet,
    by_namespace,
    confirmation_hash,
    programmed_items,
)
from controllers.core.zoneunit.protection import deleted_container, hand_written_items
from lib.base.text import format_list

MAX_LISTED_NAMESPACES: Final = 10


def report_blocked(draft: Draft, change_set: GuardedChangeSet) -> BlockedChange:
    sentences = []
    if protected := change_set.protected:
        containers = sorted({deleted_container(draft.inputs, change.key) for change in protected})
        sentences.append(
            f"Blocked by deletion protection: deleting {format_list(containers, MAX_LISTED_NAMESPACES)} would delete "
            f"{len(protected)} record sets. They stay published."
        )
        if lost := [change.key for change in protected if not change.uid]:
            sentences.append(f"The RecordSets of {len(lost)}, such as {min(lost)}, no longer exist.")
    if massive := change_set.massive:
        total = sum(1 for _ in hand_written_items(draft, massive))
        sentences.append(
            f"Blocked by deletion protection: {len(massive)} of {total} hand-written record sets would be deleted."
        )
    if change_set.excessive:
        sentences.append(_describe_excess(draft, change_set.excessive))
    sentences.append(_name_namespaces(change_set.blocked))
    if (massive or change_set.excessive) and not draft.zone.deleting:
        zone = draft.inputs.key
        sentences.append(
            f"The records stay as they are. To keep them, apply the earlier RecordSets again, or run "
            f"`dns-api zone undo {zone} --blocked`. To go ahead, run `dns-api zone confirm {zone}`."
        )
    return BlockedChange(
        cause=BlockCause.DELETION_PROTECTION if protected or massive else BlockCause.CHANGE_GUARD,
        confirmation=confirmation_hash(change_set.blocked),
        message=" ".join(sentences),
    )


def _describe_excess(draft: Draft, excessive: Changes) -> str:
    deleted = sum(change.action is GuardedAction.DELETE for change in excessive)
    programmed = sum(1 for _ in programmed_items(draft.stored))
    # A change stays blocked after the limit is raised, or after a part of it is taken back.
    guard = draft.inputs.change_guard
    is_over = guard is not None and len(excessive) * 100 > programmed * guard.max_percent
    excess = f", which is more than {guard.max_percent} percent" if guard is not None and is_over else ""
    return (
        f"Blocked by the change guard: {deleted} of {programmed} programmed record sets would be deleted and "
        f"{len(excessive) - deleted} changed at once{excess}."
    )


def _name_namespaces(blocked: Changes) -> str:
    groups = by_namespace(blocked)
    if len(groups) == 1:
        return f"The RecordSets are in namespace {next(iter(groups))}."
    each = [f"{name} ({len(group)}, hash {confirmation_hash(group)})" for name, group in groups.items()]
    return f"The RecordSets are in namespaces {format_list(each, MAX_LISTED_NAMESPACES)}. Each hash confirms one namespace."
