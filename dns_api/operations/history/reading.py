"""Reading a zone's stored revisions."""

import asyncio
from collections.abc import Container, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property, reduce
from operator import xor
from typing import Final

from controllers.api.group import RECORD_SETS, ZONES
from controllers.api.zone_history import (
    ZONE_HISTORIES,
    Content,
    RecordChange,
    Revision,
    ZoneHistorySpec,
    archive_name,
    content_of,
    parse_history,
    record_checksum,
)
from controllers.api.zone_settings import Settings
from controllers.api.zone_unit import UnitRecordSet, ZoneUnitSpec
from dns_api.operations.history.entries import Entry, group_entries
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.store import list_units
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound
from lib.kube.objects import Manifest, ObjectKey, ObjectMeta

CATCH_UP_DELAYS_S: Final = (0, 0.2, 0.2, 0.5, 1, 1, 2, 3)


@dataclass(frozen=True)
class History:
    """The stored revisions, oldest first. `is_current` is false if they lack the latest changes to `items`.

    `dropped` has the latest revision that lacks a namespace's manual changes because the history was full. `settings`
    are those after the latest revision, if the manager has stored them.
    """

    revisions: Sequence[Revision]
    latest: int
    items: Mapping[ObjectKey, UnitRecordSet]
    is_current: bool
    dropped: Mapping[str, int] = field(default_factory=dict)
    settings: Settings | None = None

    @property
    def earliest(self) -> int:
        """The oldest revision that a rollback can reach."""
        start = self.revisions[0].number - 1 if self.revisions else self.latest
        return max([start, *(each.number for each in self.revisions if each.incomplete)])

    @cached_property
    def entries(self) -> list[Entry]:
        """The actions, in the order in which they ended."""
        return group_entries(self.revisions)

    @cached_property
    def actions(self) -> set[str]:
        return {each.action for each in self.revisions if each.action}

    def entries_of(self, action: str) -> list[Entry]:
        return [each for each in self.entries if each.action == action]

    @cached_property
    def released(self) -> set[ObjectKey]:
        """The RecordSets whose latest change has released their records."""
        last = {change.key: change for each in self.revisions for change in each.changes if change.is_published}
        return {key for key, change in last.items() if change.released}

    def disabled_at(self, revision: int) -> set[ObjectKey]:
        """Return the RecordSets whose last change up to `revision` disabled them."""
        changes = (change for each in self.revisions if each.number <= revision for change in each.changes)
        last = {change.key: change for change in changes if change.is_published}
        return {key for key, change in last.items() if change.disabled}

    def adopted_after(self, revision: int) -> dict[ObjectKey, Content]:
        """Return the content with which RecordSets have adopted records in an edit after `revision`."""
        changes = (change for each in self.revisions if each.number > revision for change in each.changes)
        return {change.key: change.new for change in changes if change.adopts and change.old and change.new}

    def proxied_after(self, revision: int) -> dict[ObjectKey, bool | None]:
        """Return the provider's choice of the proxy that each RecordSet had before its first edit after `revision`."""
        changes = [change for each in self.revisions if each.number > revision for change in each.changes]
        return {change.key: change.proxied for change in reversed(changes) if change.old and not change.adopts}

    def sources_at(self, revision: int) -> dict[ObjectKey, str]:
        """Return the source or update key of each RecordSet that had one after `revision`, even if it was deleted."""
        # If a RecordSet's oldest stored change is automated and is no creation, the source's earlier changes may have
        # been dropped. The old content of that change is then the source's, and may be newer than `revision`.
        oldest = {change.key: change for each in reversed(self.revisions) for change in each.changes}
        sources = {key: change.source for key, change in oldest.items() if change.source and change.old}
        for change in (change for each in self.revisions if each.number <= revision for change in each.changes):
            if source := change.source or change.forced:
                sources[change.key] = source
            elif change.new is not None:
                # It is written by hand again, for example after a restore. A deletion may just not know its source.
                sources.pop(change.key, None)
        return sources


async def read_history(client: Client, zone: ObjectKey) -> History:
    """Read a Zone's history, waiting a few seconds for changes that are not recorded yet."""
    meta = ObjectMeta.parse(await client.get(ZONES, **zone._asdict()))
    items = index_items(await list_units(client, zone))
    checksum = checksum_of(items)
    spec, seen = ZoneHistorySpec(), set()
    for delay_s in CATCH_UP_DELAYS_S:
        await asyncio.sleep(delay_s)
        with suppress(NotFound):
            spec = parse_history(await client.get(ZONE_HISTORIES, **zone._asdict()), meta) or spec
        seen.add(spec.revision)
        if spec.checksum == checksum or len(seen) > 2:  # A busy zone may never match.
            break
    is_current = spec.checksum == checksum or len(seen) > 1
    if spec.archived is not None:
        with suppress(NotFound):
            archive = await client.get(ZONE_HISTORIES, namespace=zone.namespace, name=archive_name(zone.name))
            spec = spec.with_archive(parse_history(archive, meta))
    try:
        revisions = _mark_held(spec.decode(), items)
        return History(revisions, spec.revision, items, is_current, spec.dropped or {}, spec.read_settings())
    except ValueError as error:
        raise CommandError(f"ZoneHistory {zone} is corrupt; it starts again with the next change") from error


def index_items(units: Iterable[Manifest]) -> dict[ObjectKey, UnitRecordSet]:
    return {item.key: item for each in units for item in ZoneUnitSpec.model_validate(each["spec"]).record_sets}


def checksum_of(items: Mapping[ObjectKey, UnitRecordSet]) -> int:
    return reduce(xor, (record_checksum(key, content_of(item)) for key, item in items.items()), 0)


def _mark_held(revisions: list[Revision], items: Mapping[ObjectKey, UnitRecordSet]) -> list[Revision]:
    """Set `held` in the latest change of each RecordSet whose deletion waits for a confirmation."""
    held = {key for key, item in items.items() if item.is_held_deletion}
    marked = []
    for revision in reversed(revisions):
        latest = {each.key for each in revision.changes if each.is_published and each.key in held} if held else set()
        held -= latest
        changes = (each.model_copy(update={"held": True}) if each.key in latest else each for each in revision.changes)
        marked.append(revision.model_copy(update={"changes": tuple(changes)}) if latest else revision)
    return marked[::-1]


async def read_visible_history(client: Client, zone: ObjectKey) -> History:
    return await hide_notes(client, zone, await read_history(client, zone), {})


async def hide_notes(client: Client, zone: ObjectKey, history: History, readable: dict[str, bool]) -> History:
    """Remove the comments and messages of the namespaces whose RecordSets the user cannot read.

    `readable` has the namespaces that were checked already, and gets the others.
    """
    noted = {
        change.namespace for each in history.revisions for change in each.changes if each.message or _has_notes(change)
    }
    noted.discard(zone.namespace)
    for namespace in sorted(noted - readable.keys()):
        try:
            with suppress(NotFound):
                await client.get(RECORD_SETS, namespace=namespace, name=zone.name)
            readable[namespace] = True
        except Forbidden:
            readable[namespace] = False
    if hidden := {each for each in noted if not readable[each]}:
        return replace(history, revisions=[_without_notes(each, hidden) for each in history.revisions])
    return history


def _has_notes(change: RecordChange) -> bool:
    return any(each and each.notes for each in (change.before, change.after))


def _without_notes(revision: Revision, namespaces: Container[str]) -> Revision:
    changes = tuple(
        each.model_copy(update={"before": None, "after": None}) if each.namespace in namespaces else each
        for each in revision.changes
        if each.is_published or each.namespace not in namespaces
    )
    is_hidden = bool(revision.changes) and all(each.namespace in namespaces for each in revision.changes)
    return revision.model_copy(update={"changes": changes, "message": None if is_hidden else revision.message})
