"""Review and confirmation of a change that the change guard or deletion protection blocks."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from controllers.api.group import CONFIRM_CHANGE, ZONE_UNITS, ZONES
from kube.client import Client
from kube.errors import Forbidden
from kube.objects import ObjectKey
from operations.change.records import Change, wait_for_changes
from operations.read.conditions import WaitState, find_condition
from operations.read.manifests import Manifest
from operations.read.objects import StoredZone
from operations.read.reader import is_partial
from operations.read.store import Record
from operations.read.waiting import wait_for
from operations.zones.history import format_content


class BlockedRecord(NamedTuple):
    """A relative name and type, with the TTL and value of each record that is published and that is wanted."""

    name: str
    type: str
    old: list[str]
    new: list[str]


@dataclass(frozen=True, slots=True)
class BlockedRecords:
    records: Sequence[BlockedRecord]
    notes: Sequence[str]
    writes: Sequence[Change]
    """The blocked writes that the user can watch."""


def guard_hash(zone: Manifest) -> str:
    """Return the hash of the change that awaits confirmation, if any."""
    blocked = StoredZone.parse(zone).status.blocked_change
    return blocked.confirmation if blocked is not None else ""


def guard_reason(zone: Manifest) -> str:
    """Return why a change is blocked, without the instructions for kubectl."""
    blocked = StoredZone.parse(zone).status.blocked_change
    return blocked.message if blocked is not None else ""


async def read_blocked_change(client: Client, zone: Manifest, records: Sequence[Record]) -> BlockedRecords:
    from controllers.core.zoneunit.guard import BLOCKED_BY_GUARD  # Slow to import.

    published = {}
    with suppress(Forbidden):
        for unit in (await client.list(ZONE_UNITS, namespace=zone["metadata"]["namespace"])).items:
            for item in unit["spec"].get("recordSets", ()):
                published[item["recordSetNamespace"], item["recordSetName"]] = item
    blocked, writes = [], []
    for each in records:
        item, accepted = published.get(each.key), find_condition(each.manifest, "Accepted") or {}
        is_outdated = item and item["observedGeneration"] != each.manifest["metadata"]["generation"]
        declared = format_content(each.type, each.manifest["spec"])
        if each.status == "Deleting":
            blocked.append(BlockedRecord(each.name, each.type, declared, []))
            writes.append(Change(each, None))
        elif is_outdated or accepted.get("message") == BLOCKED_BY_GUARD.message:
            blocked.append(BlockedRecord(each.name, each.type, format_content(each.type, item), declared))
            writes.append(Change(each, each))
    notes = [guard_reason(zone)]
    if hidden := sorted({each.key.namespace for each in records if is_partial(each.manifest)}):
        notes.append(f"This also approves any blocked changes in namespaces that you cannot read: {', '.join(hidden)}.")
    return BlockedRecords(blocked, notes, [each for each in writes if not is_partial(each.record.manifest)])


async def approve_change(client: Client, zone: Manifest, manager: str | None = None) -> None:
    """Confirm the change that `zone` reports. If the blocked change has grown since, it stays blocked."""
    patch = {"metadata": {"annotations": {CONFIRM_CHANGE: guard_hash(zone)}}}
    await client.patch_merge(ZONES, patch, **ObjectKey.parse(zone)._asdict(), field_manager=manager)


async def wait_for_approval(client: Client, zone: Manifest, change: BlockedRecords, timeout_s: float) -> list[str]:
    """Wait until a confirmed change is served. Returns a message for each problem."""
    problems = await wait_for(client, ZONES, [zone], partial(_is_released, guard_hash(zone)), timeout_s)
    return problems or await wait_for_changes(client, change.writes, timeout_s)


def _is_released(approved: str, zone: Manifest | None) -> WaitState:
    if zone is None:  # The change was its deletion.
        return WaitState(True)
    if guard_hash(zone) not in ("", approved):
        return WaitState(False, "another change needs confirmation; review it too", terminal=True)
    return WaitState(not guard_hash(zone), "the manager has not seen the confirmation")
