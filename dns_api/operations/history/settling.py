"""Waiting until the history has the action that an undo is about.

A saved edit reaches the history only after the manager has judged it. An undo that went ahead would take back only the
first part of an action or, if it looks for the latest action, the one before it.
"""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from controllers.api.action import ACTION_ANNOTATION, DELETION, NOTES, RESTORE_CLIENT, read_stamp
from controllers.api.condition import ConditionType
from controllers.api.group import ZONE_CLASSES, ZONES
from controllers.api.update_key import DYNAMIC_LABEL
from controllers.api.zone_settings import compare_settings, read_class_settings, read_zone_settings, select_kind
from dns_api.operations.history.entries import Entry
from dns_api.operations.history.reading import History
from dns_api.operations.history.rollback import Present, find_unpublished_edits, read_current_history
from dns_api.operations.history.targets import Target
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.glue import read_zone_class
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader, is_partial
from dns_api.operations.read.store import ObjectStatus, Record, find_owner
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import OwnerName

SETTLE_DELAYS_S: Final = (0.5, 0.5, 1, 1, 2, 2, 3, 5, 5, 10)


@dataclass(frozen=True, slots=True)
class Settled:
    """A zone once the manager has processed all writes of the action that `entries` belong to.

    `blocked` has the published state of the RecordSets whose edit or deletion in that action is blocked or rejected.
    """

    history: History
    entries: Sequence[Entry]
    present: Present
    blocked: Mapping[ObjectKey, Target]


async def read_settled(
    reader: Reader, key: ObjectKey, select: Callable[[History], Sequence[Entry]], action: str | None = None
) -> Settled:
    delays_s = iter(SETTLE_DELAYS_S)
    while True:
        history = await read_current_history(reader.client, key)
        entries = select(history)
        actions = {action, *(each.action for each in entries)} - {None}
        keys = (*history.items, *(step.key for each in entries for step in each.steps), key)
        zone = await Reader(reader.client, reader.namespace).read_zone(key)
        present = await Present.read(reader.client, zone, {each.namespace for each in keys})
        written = {
            name: each for name, each in present.records.items() if each.zone_key == key and action_of(each) in actions
        }
        unblocked = [each for each in written.values() if not each.awaits_confirmation]
        unrecorded = [each for each in unblocked if _is_unrecorded(each, history)]
        if (unrecorded or any(map(_awaits_provider, unblocked))) and (delay_s := next(delays_s, None)):
            await asyncio.sleep(delay_s)
        elif unrecorded:
            raise CommandError(f"the change to {unrecorded[0]} is still under way", "try again when it is served")
        else:
            edits = find_unpublished_edits(history, written)
            blocked = {name: Target(content, is_forced=True) for name, content in edits.items() if content}
            return Settled(history, entries, present, blocked | _find_unpublished_creations(history, written))


async def read_latest_action(reader: Reader, key: ObjectKey, name: OwnerName | None) -> tuple[History, str | None]:
    """Read the history once the manager has judged every edit by hand. Raises CommandError if it does not.

    Also return the ID of an action that is later than all entries. It has none if it was rejected, for example.
    """
    for delay_s in (0, *SETTLE_DELAYS_S):
        await asyncio.sleep(delay_s)
        fresh = Reader(reader.client, reader.namespace)
        zone = await fresh.read_zone(key)
        listed = (each for each in await fresh.list_record_sets([key]) if not is_partial(each))
        records = [Record(each, zone.domain, find_owner(each)) for each in listed]
        edited = [each for each in records if name in (None, each.name) and _is_edited_by_hand(each)]
        history = await read_current_history(reader.client, key)
        waiting = next((str(each) for each in edited if _is_unjudged(each, history)), None)
        if waiting is None and name is None and await _has_unrecorded_settings(reader, zone, history):
            waiting = f"the settings of {zone.domain}"
        if waiting is None:
            return history, _find_later_action(edited, history)
    problem = f"the manager has not processed the latest edit of {waiting}, so the history of Zone {key} lacks it"
    raise CommandError(
        problem, "try again when the manager runs", cli_fix="see `dns-api doctor`, or choose an entry with --revision"
    )


def action_of(record: Record) -> str | None:
    stamp = read_stamp(record.meta.annotations)
    return stamp.action if stamp else None


def _is_edited_by_hand(record: Record) -> bool:
    """The latest write of a key's record counts only if a command was forced over it."""
    if record.owner and record.owner.is_source:
        return False
    stamp = read_stamp(record.meta.annotations)
    is_stamped = stamp is not None and stamp.write in (str(record.meta.generation), DELETION, NOTES)
    return is_stamped or DYNAMIC_LABEL not in record.meta.labels


def _is_unjudged(record: Record, history: History) -> bool:
    return record.conditions.find_current(ConditionType.ACCEPTED) is None and _is_unrecorded(record, history)


async def _has_unrecorded_settings(reader: Reader, zone: StoredZone, history: History) -> bool:
    if history.settings is None:
        return False
    zone_class = await read_zone_class(reader.client, zone)
    current = {ZONES.kind: read_zone_settings(zone)}
    if zone_class is not None:
        current[ZONE_CLASSES.kind] = read_class_settings(zone, zone_class)
    return any(compare_settings(select_kind(history.settings, kind), each) for kind, each in current.items())


def _find_later_action(records: Sequence[Record], history: History) -> str | None:
    latest = max((each.time for each in history.entries if each.is_manual), default="")
    unrecorded = [each for each in records if _has_unrecorded_action(each, history)]
    written_at, action = max(((_stamped_at(each), action_of(each) or "") for each in unrecorded), default=("", ""))
    return action if written_at[:19] > latest[:19] else None  # managedFields have whole seconds.


def _has_unrecorded_action(record: Record, history: History) -> bool:
    """A restore that has brought the history back too has changed nothing that it would list."""
    stamp = read_stamp(record.meta.annotations)
    return stamp is not None and stamp.action not in history.actions and stamp.client != RESTORE_CLIENT


def _stamped_at(record: Record) -> str:
    entries = record.manifest["metadata"].get("managedFields") or ()
    annotation = f"f:{ACTION_ANNOTATION}"
    owners = (
        each
        for each in entries
        if annotation in each.get("fieldsV1", {}).get("f:metadata", {}).get("f:annotations", {})
    )
    return max((each.get("time", "") for each in owners), default="")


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
