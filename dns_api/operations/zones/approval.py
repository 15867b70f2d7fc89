"""Review and confirmation of a change that a safeguard blocks, such as the change guard."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import override

from controllers.api.endpoint_group import FROZEN_BY_ANNOTATION
from controllers.api.group import CONFIRM_CHANGE, ZONE_UNITS, ZONES
from dns_api.operations.change.diff import Row, Section, compare_changes
from dns_api.operations.change.proposal import Effect, Fate, Proposal, Step, Wait, WriteContext
from dns_api.operations.change.records import Change, wait_for_changes
from dns_api.operations.change.result import Deed, Verb
from dns_api.operations.change.waiting import as_wait
from dns_api.operations.history.entries import format_content
from dns_api.operations.read.conditions import WaitState
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import is_partial
from dns_api.operations.read.store import ObjectStatus, Record, has_frozen_names, list_units
from dns_api.operations.read.waiting import wait_for
from dns_api.operations.zones.lost_records import describe_lost_records
from lib.base.text import pluralize
from lib.kube.client import Client
from lib.kube.errors import Forbidden, Invalid, NotFound
from lib.kube.objects import Manifest


@dataclass(frozen=True, slots=True)
class Approve(Step):
    """Confirm the change that `zone` reports. If the blocked change has grown since, it stays blocked.

    Attributes:
        writes: The blocked writes that the user can watch.
    """

    zone: StoredZone
    rows: Sequence[Row]
    writes: Sequence[Change]

    @override
    def deeds(self) -> Sequence[Deed]:
        return [Deed(Verb.CONFIRM, f"the change to {self.zone.domain}")]

    @override
    def effects(self) -> Sequence[Effect]:
        # The confirmation lets a terminating Zone go, and its parent can then get the names of its sources.
        return [Effect(self.zone, self.writes, Fate.DELETED if self.zone.deleting else Fate.KEPT)]

    @override
    def sections(self) -> Sequence[Section]:
        return [Section(self.rows)]

    @override
    async def preview_objects(self, client: Client) -> Sequence[Manifest]:
        return [_with_confirmation(self.zone, guard_hash(self.zone))]

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        return ()  # One write cannot stop halfway, and those who may not approve a change can still look at it.

    @override
    async def write(self, context: WriteContext) -> Wait:
        await _annotate(context.client, self.zone, guard_hash(self.zone))
        return as_wait(partial(self._wait, context.client))

    async def _wait(self, client: Client, timeout_s: float) -> list[str]:
        is_released = partial(_is_released, guard_hash(self.zone))
        problems = await wait_for(client, ZONES, [self.zone.manifest], is_released, timeout_s)
        problems = problems or await wait_for_changes(client, self.writes, timeout_s)
        return problems or await self._wait_for_held(client, timeout_s)

    async def _wait_for_held(self, client: Client, timeout_s: float) -> list[str]:
        """Wait until the provider has deleted the records of held deletions, which have no RecordSet to watch."""
        keys = {each.record.key for each in self.writes if each.record.is_held_deletion}
        if not keys:
            return []

        def check(unit: Manifest | None) -> WaitState:
            items = unit["spec"].get("recordSets", ()) if unit else ()
            deleting = (each for each in items if each.get("deletionRequested") or "held" in each.get("declared", {}))
            left = sum((each["recordSetNamespace"], each["recordSetName"]) in keys for each in deleting)
            return WaitState(not left, f"the provider has not deleted {pluralize(left, 'record set')} yet")

        return await wait_for(client, ZONE_UNITS, await list_units(client, self.zone.key), check, timeout_s)


@dataclass(frozen=True, slots=True)
class ConfirmRemoval(Step):
    """Let the manager delete the `records` of sources that a Zone's settings leave out, now or after a later step."""

    zone: StoredZone
    confirmation: str
    records: Sequence[Record]

    @property
    def _deletions(self) -> list[Change]:
        # Without the owner, because no source will undo these deletions.
        return [Change(replace(each, owner=None), None) for each in self.records]

    @override
    def deeds(self) -> Sequence[Deed]:
        return [Deed(Verb.CONFIRM, f"the change to {self.zone.domain}")]

    @override
    def effects(self) -> Sequence[Effect]:
        return [Effect(self.zone, self._deletions)]

    @override
    def sections(self) -> Sequence[Section]:
        return [Section(compare_changes(self._deletions), f"Left out of Zone {self.zone.key}")]

    @override
    async def preview_objects(self, client: Client) -> Sequence[Manifest]:
        return [_with_confirmation(self.zone, self.confirmation)]

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        return ()

    @override
    async def write(self, context: WriteContext) -> Wait:
        await _annotate(context.client, self.zone, self.confirmation)
        return as_wait(partial(self._wait, context.client))

    async def _wait(self, client: Client, timeout_s: float) -> list[str]:
        if problems := await wait_for(client, ZONES, [self.zone.manifest], self._is_recorded, timeout_s):
            return problems
        # The status has the confirmation now. A leftover would conflict with a later one from Git in server-side apply.
        path = f"/metadata/annotations/{CONFIRM_CHANGE.replace('/', '~1')}"
        removal = [{"op": "test", "path": path, "value": self.confirmation}, {"op": "remove", "path": path}]
        with suppress(Invalid, NotFound):  # Someone else has changed the annotation, or deleted the Zone.
            await client.patch_json(ZONES, removal, **self.zone.key._asdict())
        return await wait_for_changes(client, self._deletions, timeout_s)

    def _is_recorded(self, zone: Manifest | None) -> WaitState:
        has_counted = zone is None or _count_confirmations(StoredZone.parse(zone)) > _count_confirmations(self.zone)
        return WaitState(has_counted, "the manager has not seen the confirmation")


def _count_confirmations(zone: StoredZone) -> int:
    history = zone.status.source_history
    return (history.confirmations or 0) if history is not None else 0


def _with_confirmation(zone: StoredZone, confirmation: str) -> Manifest:
    annotations = {**zone.meta.annotations, CONFIRM_CHANGE: confirmation}
    return zone.manifest | {"metadata": zone.manifest["metadata"] | {"annotations": annotations}}


async def _annotate(client: Client, zone: StoredZone, confirmation: str) -> None:
    patch = {"metadata": {"annotations": {CONFIRM_CHANGE: confirmation}}}
    await client.patch_merge(ZONES, patch, **zone.key._asdict())


def guard_hash(zone: StoredZone) -> str:
    """Return the hash of the change that awaits confirmation, if any."""
    blocked = zone.status.blocked_change
    return blocked.confirmation if blocked is not None else ""


async def propose_approval(client: Client, zone: StoredZone, records: Sequence[Record]) -> Proposal:
    """Propose to confirm the change that the guard blocks. Raises KubeError, or CommandError for an invalid Zone."""
    zone.require_valid()
    blocked = zone.status.blocked_change
    if blocked is None or not blocked.confirmation:
        return Proposal(notes=[f"no change to {zone.domain} needs confirmation"])
    notes = [blocked.message]
    if hidden := sorted({each.key.namespace for each in records if is_partial(each.manifest)}):
        notes.append(f"This also approves any blocked changes in namespaces that you cannot read: {', '.join(hidden)}.")
    if has_frozen_names(zone.manifest):
        frozen = [each for each in records if FROZEN_BY_ANNOTATION in each.meta.annotations]
        # The hash does not depend on the names, so the user confirms the plan as it is shown.
        return Proposal([ConfirmRemoval(zone, guard_hash(zone), frozen)], notes=notes)
    return Proposal([await _build_approval(client, zone, records)], notes=notes, scope=guard_hash(zone))


async def _build_approval(client: Client, zone: StoredZone, records: Sequence[Record]) -> Approve:
    published = {}
    with suppress(Forbidden):
        for unit in await list_units(client, zone.key):
            for item in unit["spec"].get("recordSets", ()):
                published[item["recordSetNamespace"], item["recordSetName"]] = item
    blocked, writes = [], []
    for each in records:
        item = published.get(each.key)
        is_outdated = item and item["observedGeneration"] != each.meta.generation
        declared = format_content(each.type, each.manifest["spec"])
        if each.status is ObjectStatus.DELETING:
            blocked.append(Row(each.fqdn, each.type, declared, []))
            writes.append(Change(each, None))
        elif is_outdated or each.awaits_confirmation:
            blocked.append(Row(each.fqdn, each.type, format_content(each.type, item), declared))
            writes.append(Change(each, each))
    if zone.deleting:
        blocked += await describe_lost_records(client, zone, records) or ()
    return Approve(zone, blocked, [each for each in writes if not is_partial(each.record.manifest)])


def _is_released(approved: str, zone: Manifest | None) -> WaitState:
    if zone is None:  # The change was its deletion.
        return WaitState(True)
    pending = guard_hash(StoredZone.parse(zone))
    if pending not in ("", approved):
        return WaitState(False, "another change needs confirmation; review it too", terminal=True)
    return WaitState(not pending, "the manager has not seen the confirmation")
