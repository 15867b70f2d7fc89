"""Find out what has become of a change whose result was pending.

Suppose that a user imports 300 records in the console, which waits only a few seconds. The page then asks again until
the change is live. Unlike the wait of `outcome.py`, this only reads, so it can be repeated at any time.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from controllers.api.group import ZONES
from dns_api.operations.change.outcome import find_saved
from dns_api.operations.change.proposal import Effect, Fate, Proposal
from dns_api.operations.change.record_edit import RecordEdit
from dns_api.operations.change.result import Result, Status
from dns_api.operations.output.notices import Notice
from dns_api.operations.read.held import list_held_deletions
from dns_api.operations.read.moves import is_moving
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader, get_optional
from dns_api.operations.read.store import ObjectStatus, summarize_status
from lib.kube.objects import ObjectKey


@dataclass(frozen=True, slots=True)
class PendingChange:
    """A saved change, with the `notices` that its final message must repeat."""

    effects: Sequence[Effect]
    result: Result
    notices: Sequence[Notice]


def can_follow(proposal: Proposal, result: Result) -> bool:
    """Return whether a result is pending only until the statuses of its zones and records say that they are live."""
    if result.status is not Status.PENDING or result.unknown or any(each.obstacle for each in result.records):
        return False
    return bool(proposal.effects) and not any(step.takes_days for step in proposal.steps)


async def follow_up(reader: Reader, pending: PendingChange) -> Result | None:
    """Return the result that takes the place of a pending one, or None while the change is pending. Raises KubeError."""
    result = pending.result
    keys = list({each.zone.key for each in result.records})
    listed = await reader.list_record_sets(keys) if keys else []
    saved = find_saved(result.records, listed)
    still_served = {ObjectKey.parse(each) for each in listed if each["metadata"].get("deletionTimestamp")}
    if any(each.change.new is None for each in saved):
        stored = [await get_optional(reader.client, ZONES, key) for key in keys]
        held = await list_held_deletions(reader, [StoredZone.parse(each) for each in stored if each])
        still_served.update(map(ObjectKey.parse, held))
    if not all(_is_in_effect(each, still_served) for each in saved):
        return None
    # Another team's pending record must not delay the result of a change that concerns only records.
    if result.settings or not result.records:
        for effect in pending.effects:
            if not await _is_zone_ready(reader, effect):
                return None
    if len(saved) < len(result.records):
        notes = [*result.notes, "a later change has replaced some or all of this one"]
        return replace(result, status=Status.UNCHANGED, error=None, notes=notes, undoable=())
    return replace(result, status=Status.LIVE, error=None, records=saved)


def _is_in_effect(edit: RecordEdit, still_served: set[ObjectKey]) -> bool:
    if edit.change.new is None:
        return edit.change.record.key not in still_served
    return edit.status in (ObjectStatus.LIVE, ObjectStatus.DISABLED, ObjectStatus.FALLBACK)


async def _is_zone_ready(reader: Reader, effect: Effect) -> bool:
    zone = await get_optional(reader.client, ZONES, effect.zone.key)
    if effect.fate in (Fate.DELETED, Fate.RELEASED):
        return zone is None
    return zone is not None and summarize_status(zone) == ObjectStatus.LIVE and not is_moving(StoredZone.parse(zone))
