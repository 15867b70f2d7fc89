"""Taking back one action of a zone's history, while later actions stay.

Suppose that revision 7 deletes `www` and revision 8 adds `mail`. Undoing 7 brings back `www` and keeps `mail`. If revision
8 had created `www` with another address instead, the plan would warn that it overwrites that edit.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from controllers.api.action import read_stamp
from controllers.api.deletion_protection import blocks_record_sets
from controllers.api.zone_history import RecordChange
from dns_api.operations.change.proposal import Effect, Proposal, Wait, WriteContext
from dns_api.operations.change.records import Change
from dns_api.operations.history.entries import Entry
from dns_api.operations.history.reading import History
from dns_api.operations.history.rollback import (
    FIELD_MANAGER,
    Present,
    Restore,
    find_trimmed,
    find_unpublished_edits,
    plan_restoration,
    propose_rollback,
    read_current_history,
)
from dns_api.operations.history.targets import Target, rewind
from dns_api.operations.output.errors import CommandError, StalePlanError
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import ObjectStatus, Record, blocks_record_changes
from lib.base.text import format_list
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import OwnerName, owner_fqdn

RECORDING_DELAY_S: Final = 0.5
"""How long the manager needs to store a change that DNS does not show. No checksum reveals that such a change is missing."""
SETTLE_DELAYS_S: Final = (0.5, 0.5, 1, 1, 2, 2, 3, 5, 5, 10)
_MAX_LISTED: Final = 10


@dataclass(frozen=True)
class Undo(Restore):
    """Take back the entry `revision` of the history. It is 0 for an action that is blocked, and so has no entry yet."""

    revision: int = 0

    async def write(self, context: WriteContext) -> Wait:
        try:
            return await super().write(context)
        except StalePlanError as error:  # Some writes may have made an entry, which is now the latest one.
            command = f"dns-api zone undo {self.edits[0].zone.key} --revision {self.revision}"
            raise StalePlanError(error.problem, "try again", cli_fix=f"retry with `{command}`") from error


async def propose_latest_undo(reader: Reader, key: ObjectKey, name: OwnerName | None = None) -> Proposal:
    """Propose to take back the latest manual action, or the whole blocked change if that action belongs to it."""
    is_blocked = name is None and blocks_record_changes((await reader.read_zone(key)).manifest)
    if is_blocked and not _has_action_since_block(await read_current_history(reader.client, key)):
        return await propose_rollback(reader, key, None)

    def select(history: History) -> Sequence[Entry]:
        manual = (each for each in reversed(history.entries) if each.is_manual or each.incomplete)
        latest = next((each for each in manual if name is None or any(step.name == name for step in each.steps)), None)
        if latest is None:
            raise CommandError(f"the history of Zone {key} has no edit to undo; see `dns-api zone history {key}`")
        return [latest]

    # If the latest action is an undo that was interrupted, running the command again must finish that undo.
    await asyncio.sleep(RECORDING_DELAY_S)
    history = await read_current_history(reader.client, key)
    (latest,) = select(history)
    if name is None and latest.action and any(each.author == FIELD_MANAGER or each.user for each in latest.steps):
        undone = [each for each in history.entries if each.is_manual and latest.action.startswith(_prefix(each.number))]
        rest = await propose_undo(reader, key, undone[0].number) if undone else Proposal()
        if not all(step.is_empty for step in rest.steps):
            return rest
    return await _propose(reader, key, select, name, is_latest=True)


def _has_action_since_block(history: History) -> bool:
    """Return whether the latest manual action is later than the held deletions. A blocked edit has no entry."""
    if any(each.held is not None and not each.is_held_deletion for each in history.items.values()):
        return False
    held = [entry.number for entry in history.entries if any(each.held for each in entry.steps)]
    return bool(held) and any(entry.is_manual and entry.number > max(held) for entry in history.entries)


async def propose_undo_of_blocked(reader: Reader, key: ObjectKey) -> Proposal:
    """Propose to take back all edits and deletions that wait for a confirmation."""
    zone = await reader.read_zone(key)
    if not blocks_record_sets(zone.status.blocked_change):
        return Proposal(notes=[f"no change to the records of {zone.domain} is blocked"])
    return await propose_rollback(reader, key, None)


def _prefix(revision: int) -> str:
    """Return how the ID of an action starts if the action undoes all of `revision`."""
    return f"{revision % 16**6:06x}"


async def propose_undo(reader: Reader, key: ObjectKey, revision: int, name: OwnerName | None = None) -> Proposal:
    """Propose to take back the action that `revision` belongs to. `name` limits that to the records of one name."""

    def select(history: History) -> Sequence[Entry]:
        stored = next((each for each in history.revisions if each.number == revision and each.changes), None)
        if stored is None:
            problem = "does not exist" if not 0 < revision <= history.latest else "is no longer stored"
            raise CommandError(f"revision {revision} of Zone {key} {problem}; see `dns-api zone history {key}`")
        around = [each for each in history.entries if each.first <= revision <= each.number]
        manual = [each for each in around if each.is_manual and each.action == stored.action]
        if not manual:
            source = next((each.source for each in stored.changes if each.source), "dns-api")
            raise CommandError(f"revision {revision} of Zone {key} was made by {source}", "change that instead")
        return manual

    return await _propose(reader, key, select, name)


async def propose_undo_of_action(reader: Reader, key: ObjectKey, action: str) -> Proposal:
    """Like `propose_undo`, for the ID of an action that was just made, and whose revision is therefore not known."""
    await asyncio.sleep(RECORDING_DELAY_S)
    return await _propose(
        reader, key, lambda history: [each for each in history.entries if each.action == action], action=action
    )


async def _propose(
    reader: Reader,
    key: ObjectKey,
    select: Callable[[History], Sequence[Entry]],
    name: OwnerName | None = None,
    *,
    action: str | None = None,
    is_latest: bool = False,
) -> Proposal:
    history, entries, present, blocked = await _read_settled(reader, key, select, action)
    zone = present.zone
    if not entries and not blocked:
        raise CommandError(f"the history of Zone {key} does not have that change; see `dns-api zone history {key}`")
    steps = [step for each in entries for step in each.steps if name in (None, step.name)]
    number = max((each.number for each in entries), default=0)
    if name is not None and not steps:
        problem = f"revision {number} did not change {owner_fqdn(name, zone.domain)}"
        raise CommandError(problem, cli_fix=f"see `dns-api zone history {key} --name {name}`")

    if is_latest and (later := await find_trimmed(reader.client, history, number)):
        problem = f"the latest action, revision {max(later.values())}, is no longer in the history of Zone {key}"
        raise CommandError(problem, "restore its records from a backup")

    targets = {each: target for each, target in blocked.items() if name in (None, present.records[each].name)}
    targets |= rewind(steps)
    before = min((each.first for each in entries), default=history.latest + 1) - 1
    planned = await plan_restoration(reader, history, present, targets, before)
    changes, skipped = planned.changes, planned.skipped
    # Version 0.2.0 did not note which revisions have lost changes.
    is_unmarked = any(each.action is None for each in entries) and await find_trimmed(reader.client, history, before)
    if is_unmarked or any(each.is_trimmed or each.incomplete for each in entries):
        problem = f"the history lacks some changes of revision {number}"
        skipped.append(CommandError(problem, "restore those records from a backup"))
    subject = f"revision {number}" if entries else "the blocked change"
    return Proposal(
        [
            Undo([Effect(zone, changes)], FIELD_MANAGER, True, planned.released, number),
            *planned.releases,
            *planned.waits,
        ],
        title=f"Undo of {subject} of {zone.domain}",
        notes=[*(f"Revision {each.number}, by {each.changed_by}: {each.summary}" for each in entries), *planned.notes],
        warnings=list(_warn_of_later_edits(history, entries, zone, steps, changes)),
        skipped=skipped,
        action_prefix=_prefix(number) if name is None else "",
    )


async def _read_settled(
    reader: Reader, key: ObjectKey, select: Callable[[History], Sequence[Entry]], action: str | None
) -> tuple[History, Sequence[Entry], Present, dict[ObjectKey, Target]]:
    """Read the history once the manager has processed all writes of the selected action.

    Undoing an action that is still under way would take back only its first part. The last value has the published state
    of the RecordSets whose edit or deletion in that action is blocked or rejected.
    """
    delays_s = iter(SETTLE_DELAYS_S)
    while True:
        history = await read_current_history(reader.client, key)
        entries = select(history)
        actions = {action, *(each.action for each in entries)} - {None}
        keys = (*history.items, *(step.key for each in entries for step in each.steps), key)
        zone = await Reader(reader.client, reader.namespace).read_zone(key)
        present = await Present.read(reader.client, zone, {each.namespace for each in keys})
        written = {name: each for name, each in present.records.items() if _action_of(each, key) in actions}
        unblocked = [each for each in written.values() if not each.awaits_confirmation]
        unrecorded = [each for each in unblocked if _is_unrecorded(each, history)]
        if (unrecorded or any(map(_awaits_provider, unblocked))) and (delay_s := next(delays_s, None)):
            await asyncio.sleep(delay_s)
        elif unrecorded:
            raise CommandError(f"the change to {unrecorded[0]} is still under way", "try again when it is served")
        else:
            edits = find_unpublished_edits(history, written)
            blocked = {name: Target(content) for name, content in edits.items() if content}
            return history, entries, present, blocked | _find_unpublished_creations(history, written)


def _action_of(record: Record, zone: ObjectKey) -> str:
    stamp = read_stamp(record.meta.annotations)
    return stamp.action if stamp and record.zone_key == zone else ""


def _awaits_provider(record: Record) -> bool:
    """Return whether the provider has yet to finish a deletion, or to report whether it had records to adopt."""
    is_adopting = record.adoption is not None and record.meta.generation == 1 and not record.is_rejected
    return record.meta.deleting or (is_adopting and record.status is not ObjectStatus.LIVE)


def _is_unrecorded(record: Record, history: History) -> bool:
    """Return whether the manager has yet to decide about a RecordSet's latest write."""
    item = history.items.get(record.key)
    if record.meta.deleting:
        return item is not None and not item.deletion_requested and not item.is_held_deletion
    if item is not None and item.observed_generation == record.meta.generation:
        return False
    return not (record.is_rejected or record.status in (ObjectStatus.DISABLED, ObjectStatus.FALLBACK))


def _find_unpublished_creations(history: History, written: Mapping[ObjectKey, Record]) -> dict[ObjectKey, Target]:
    """Return the RecordSets that an action has created in vain. If they stayed, they could take effect later."""
    created = (name for name, each in written.items() if each.meta.generation == 1 and name not in history.items)
    return {name: Target(is_absent=True) for name in created}


def _warn_of_later_edits(
    history: History,
    undone: Sequence[Entry],
    zone: StoredZone,
    steps: Sequence[RecordChange],
    changes: Sequence[Change],
) -> Iterator[str]:
    """Yield a warning for each other action that has changed one of the same record sets since."""
    subjects = {(each.name, each.type) for each in steps}
    own = {id(step) for each in undone for step in each.steps}
    positions = {
        id(step): index for index, step in enumerate(step for each in history.revisions for step in each.changes)
    }
    undone_at = {(each.name, each.type): positions.get(id(each), 0) for each in reversed(steps)}
    overwritten = {(each.record.name, each.record.type) for each in changes}
    for entry in history.entries:
        later = [each for each in entry.steps if (each.name, each.type) in subjects and id(each) not in own]
        later = [each for each in later if positions.get(id(each), -1) > undone_at[each.name, each.type]]
        if names := {(each.name, each.type): None for each in later if (each.name, each.type) in overwritten}:
            listed = format_list(
                [f"{owner_fqdn(OwnerName(name), zone.domain)} {kind}" for name, kind in names], _MAX_LISTED
            )
            yield f"revision {entry.number}, by {entry.changed_by}, has changed {listed} since, and the undo overwrites that"
