"""Taking back one action of the history, in one zone or in all that it has changed, while later actions stay.

Suppose that revision 7 deletes `www` and revision 8 adds `mail`. Undoing 7 brings back `www` and keeps `mail`. This module
chooses the action and builds the proposal. `reversal.py` decides about the record sets that others have edited since.
"""

import asyncio
import shlex
from collections.abc import Container, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Final

from controllers.api.deletion_protection import blocks_record_sets
from dns_api.operations.change.proposal import Effect, Proposal
from dns_api.operations.history.entries import Entry
from dns_api.operations.history.installation import find_zones_of_action, list_zones_in_history_of
from dns_api.operations.history.reading import History
from dns_api.operations.history.release import may_have_adopted
from dns_api.operations.history.reversal import Reversal, Subject, subject_of
from dns_api.operations.history.rollback import (
    FIELD_MANAGER,
    Restoration,
    Restore,
    find_trimmed,
    find_unpublished_edits,
    plan_restoration,
    propose_rollback,
)
from dns_api.operations.history.settings import find_admitting_entry, refuse_evictions, refuse_settings
from dns_api.operations.history.settling import Settled, action_of, read_latest_action, read_settled
from dns_api.operations.history.targets import Target, rewind
from dns_api.operations.history.undo_ids import Undos
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import Record, blocks_record_changes
from lib.base.text import format_list
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import OwnerName, owner_fqdn

RECORDING_DELAY_S: Final = 0.5
"""How long the manager needs to store a change that DNS does not show. No checksum reveals that such a change is missing."""
_MAX_LISTED: Final = 5


async def propose_latest_undo(
    reader: Reader, key: ObjectKey, name: OwnerName | None = None, unreported: Container[str] = ()
) -> Proposal:
    """Propose to take back the latest manual action, or the whole blocked change if that action belongs to it.

    If that action is an undo that has something left to do, or is among `unreported`, propose to finish it instead.
    """
    await asyncio.sleep(RECORDING_DELAY_S)
    history, unrecorded = await read_latest_action(reader, key, name)
    zone = await Reader(reader.client, reader.namespace).read_zone(key)
    if name is None and blocks_record_changes(zone.manifest) and not _has_action_since_block(history):
        return await propose_rollback(reader, key, None)
    if unrecorded:
        if proposal := await _propose_in_zones(reader, unrecorded, [key], name, [str(key)]):
            return proposal
        problem = f"the history of Zone {key} lacks the latest edit, because no manager has seen it being made"
        raise CommandError(problem, "take it back by hand, or choose an older entry with --revision")

    manual = (each for each in reversed(history.entries) if each.is_manual or each.incomplete)
    latest = next((each for each in manual if name is None or any(step.name == name for step in each.steps)), None)
    if latest is None:
        raise CommandError(f"the history of Zone {key} has no edit to undo; see `dns-api zone history {key}`")
    if later := await find_trimmed(reader.client, history, latest.number):
        problem = f"the latest action, revision {max(later.values())}, is no longer in the history of Zone {key}"
        raise CommandError(problem, "restore its records from a backup")
    if name is None:
        latest = await find_admitting_entry(reader, zone, history.entries) or latest
    if latest.id and (undone := _find_undone(key, history, latest)):
        rest = await propose_undo(reader, key, undone.number, name)
        if rest.action == latest.id and (latest.id in unreported or not all(step.is_empty for step in rest.steps)):
            redo = f"To bring the change back afterwards, run `dns-api zone undo --action {latest.id}`."
            return replace(rest, notes=[*rest.notes, f"This finishes an undo that was interrupted. {redo}"])
    return await propose_undo(reader, key, latest.number, name)


def _find_undone(key: ObjectKey, history: History, undo: Entry) -> Entry | None:
    return next(
        (each for each in history.entries if each.is_manual and Undos.of_entry(key, each).include(undo.id)), None
    )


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


async def propose_undo(reader: Reader, key: ObjectKey, revision: int, name: OwnerName | None = None) -> Proposal:
    """Propose to take back the action that `revision` belongs to. `name` limits that to the records of one name."""
    settled = await read_settled(reader, key, partial(_select_revision, key, revision))
    entry = settled.entries[-1]
    options = ["--revision", str(entry.number), *(["--name", name] if name else ())]
    part = await _plan_part(reader, settled, Undos.of_entry(key, entry), name)
    proposal = _join([part], Undos.of_entry(key, entry), name, [str(key), *options])
    if entry.id and name is None and (others := await list_zones_in_history_of(reader, entry.id) - {key}):
        listed = format_list(sorted(each.name for each in others), _MAX_LISTED)
        note = (
            f"The action has also changed {listed}. `dns-api zone undo --action {entry.id}` takes it back everywhere."
        )
        return replace(proposal, notes=[*proposal.notes, note])
    return proposal


def _select_revision(key: ObjectKey, revision: int, history: History) -> Sequence[Entry]:
    stored = next((each for each in history.revisions if each.number == revision), None)
    if stored is None or not (stored.changes or stored.settings or stored.reverts):
        problem = "does not exist" if not 0 < revision <= history.latest else "is no longer stored"
        raise CommandError(f"revision {revision} of Zone {key} {problem}; see `dns-api zone history {key}`")
    around = [each for each in history.entries if each.first <= revision <= each.number]
    if manual := [each for each in around if each.is_manual and each.action == stored.action]:
        return manual
    if stored.reverts:
        problem = f"revision {revision} of Zone {key} has reverted an edit at the provider, and changed no record set"
        raise CommandError(problem, "to get those values back, add them to the record")
    source = next((each.source for each in stored.changes if each.source), "dns-api")
    fix = "change the records where they come from, or they would return"
    raise CommandError(f"revision {revision} of Zone {key} was made by {source}", fix)


async def propose_undo_of_action(
    reader: Reader,
    action: str,
    key: ObjectKey | None = None,
    name: OwnerName | None = None,
    namespace: str | None = None,
) -> Proposal:
    """Propose to take back the action with an ID in one zone or, without `key`, in all zones or those of `namespace`."""
    await asyncio.sleep(RECORDING_DELAY_S)
    keys, left_out = ([key], []) if key else await find_zones_of_action(reader, action, namespace)
    scope = [str(key)] if key else ["-n", namespace] if namespace else []
    if proposal := await _propose_in_zones(reader, action, keys, name, scope):
        return replace(proposal, skipped=[*proposal.skipped, *left_out])
    if left_out:
        raise CommandError("\n  ".join([f"action {action} cannot be undone", *map(str, left_out)]))
    where = f"Zone {key}" if key else "the zones that you can read"
    problem = f"the history of {where} does not have action {action}"
    raise CommandError(problem, cli_fix="choose an action of `dns-api zone history`")


async def _propose_in_zones(
    reader: Reader, action: str, keys: Sequence[ObjectKey], name: OwnerName | None, scope: Sequence[str]
) -> Proposal | None:
    """Return None if none of the zones has the action. `scope` are the arguments that select them."""
    parts, undos = list[_Part](), Undos.of_action(action)
    for each in keys:
        settled = await read_settled(reader, each, lambda history: history.entries_of(action), action)
        if settled.entries or settled.blocked:
            parts.append(await _plan_part(reader, settled, undos, name))
    if not parts:
        return None
    proposal = _join(parts, undos, name, [*scope, "--action", action, *(["--name", name] if name else ())])
    return replace(proposal, title=f"Undo of action {action} in {len(parts):,} zones") if len(parts) > 1 else proposal


@dataclass(frozen=True, slots=True)
class _Part:
    """The undo of an action in one zone. `refusals` are about the settings that the action has edited."""

    settled: Settled
    planned: Restoration
    skipped: Sequence[CommandError]
    refusals: Sequence[CommandError]

    @property
    def has_records(self) -> bool:
        return bool(self.settled.blocked) or any(each.steps for each in self.settled.entries)

    def describe(self, *, names_zone: bool) -> Iterator[str]:
        zone = f" of {self.settled.present.zone.domain}" if names_zone else ""
        for each in self.settled.entries:
            message = f" ({each.message})" if each.message else ""
            yield f"Revision {each.number}{zone}, by {each.changed_by}: {each.summary}{message}"
        yield from self.planned.notes


def _join(parts: Sequence[_Part], undos: Undos, name: OwnerName | None, arguments: Sequence[str]) -> Proposal:
    refusals = [each for part in parts for each in part.refusals]
    entries, zone = parts[0].settled.entries, parts[0].settled.present.zone
    if not any(each.has_records for each in parts):
        older = f"An older entry of `dns-api zone history {zone.key}` can be undone with --revision."
        raise CommandError("\n  ".join([f"revision {entries[-1].number} cannot be undone", *map(str, refusals), older]))
    effects = [Effect(each.settled.present.zone, each.planned.changes) for each in parts]
    released = frozenset(key for each in parts for key in each.planned.released)
    subject = f"revision {entries[-1].number}" if entries else "the blocked change"
    return Proposal(
        [
            Restore(effects, FIELD_MANAGER, True, released),
            *(step for each in parts for step in (*each.planned.releases, *each.planned.waits)),
        ],
        title=f"Undo of {subject} of {zone.domain}",
        notes=[text for each in parts for text in each.describe(names_zone=len(parts) > 1)],
        skipped=[*(each for part in parts for each in part.skipped), *refusals],
        action=undos.next_id(name, {action for each in parts for action in each.settled.history.actions}),
        retry_command=shlex.join(["dns-api", "zone", "undo", *arguments]),
    )


async def _plan_part(reader: Reader, settled: Settled, undos: Undos, name: OwnerName | None) -> _Part:
    history, entries, present = settled.history, settled.entries, settled.present
    zone, number = present.zone, max((each.number for each in entries), default=0)
    targets, conflicts = _find_targets(settled, undos, name)
    if name is not None and not (targets or conflicts):
        problem = f"revision {number} did not change {owner_fqdn(name, zone.domain)}"
        raise CommandError(problem, cli_fix=f"see `dns-api zone history {zone.key} --name {name}`")

    before = min((each.first for each in entries), default=history.latest + 1) - 1
    planned = await plan_restoration(reader, history, present, targets, before)
    skipped = list(planned.skipped)
    for (_, owner, kind), cause in conflicts.items():
        problem = f"{owner_fqdn(OwnerName(owner), zone.domain)} {kind} is left as it is, because {cause}"
        command = shlex.join(["dns-api", "zone", "history", str(zone.key), "--name", owner])
        skipped.append(CommandError(problem, "edit it by hand", cli_fix=f"see `{command}`, and edit it by hand"))
    skipped += refuse_evictions((step for each in entries for step in each.steps if name in (None, step.name)), zone)
    # Version 0.2.0 did not note which revisions have lost changes.
    is_unmarked = any(each.action is None for each in entries) and await find_trimmed(reader.client, history, before)
    if is_unmarked or any(each.is_trimmed or each.incomplete for each in entries):
        problem = f"the history of {zone.domain} lacks some changes of revision {number}"
        skipped.append(CommandError(problem, "restore those records from a backup"))
    settings = [each for entry in entries for each in entry.settings if name is None]
    return _Part(settled, planned, skipped, list(refuse_settings(settings, zone, history.settings)))


def _find_targets(
    settled: Settled, undos: Undos, name: OwnerName | None
) -> tuple[dict[ObjectKey, Target], dict[Subject, str]]:
    """Return the state to give each RecordSet, and why some record sets are left as they are."""
    history, present = settled.history, settled.present
    steps = [step for entry in settled.entries for step in entry.steps if name in (None, step.name)]
    undone, edited = _sort_later_entries(settled, undos)
    records = present.own
    edited |= _find_unrecorded_edits(history, records)

    def is_undone(subject: Subject, record: Record | None) -> bool:
        return subject in undone or (record is not None and undos.is_in_effect(action_of(record), history.actions))

    declared = [each for each in records.values() if not each.is_overridable]  # A derived record gives way.
    is_adoption = partial(may_have_adopted, present.zone)
    reversal = Reversal(steps, rewind(steps), declared, history.items, is_undone, is_adoption)
    targets, conflicts = reversal.plan({each for each in edited if each[0] in present.readable})
    left_alone = {step.key for step in steps if subject_of(step) in conflicts}
    blocked = {key: each for key, each in settled.blocked.items() if name in (None, present.records[key].name)}
    return {key: each for key, each in blocked.items() if key not in left_alone} | targets, conflicts


def _sort_later_entries(settled: Settled, undos: Undos) -> tuple[set[Subject], set[Subject]]:
    """Return the record sets that an earlier run of this undo has changed since the action, and those that others have."""
    history = settled.history
    start = min((entry.first for entry in settled.entries), default=0)
    own = {id(entry) for entry in settled.entries}
    undone: set[Subject] = set()
    edited: set[Subject] = set()
    for entry in history.entries:
        if entry.number < start or id(entry) in own:
            continue
        subjects = undone if undos.is_in_effect(entry.id, history.actions) else edited
        subjects.update(map(subject_of, entry.steps))
    return undone, edited


def _find_unrecorded_edits(history: History, records: Mapping[ObjectKey, Record]) -> set[Subject]:
    """Return the record sets with an edit that the history lacks, because it is blocked, rejected or very recent."""
    edited = [records[key] for key in find_unpublished_edits(history, records)]
    for record in records.values():
        action = action_of(record)
        if action and action not in history.actions:
            edited.append(record)
    return {(record.key.namespace, record.name, record.type) for record in edited}
