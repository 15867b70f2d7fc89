"""Markers that stand in the zone as TXT records of their own: into snapshots and back.

Owns what is moved and the order that keeps every claim told by one form or the other at all times. Never moves another owner's
markers, and never deletes a marker that does not tell its record.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from ownership.backends.protocol import Backend, LegacyDiscovery, TxtRecord, add_and_verify, delete_and_verify
from ownership.entry import AmbiguousMarker, Entry, Marker, parse_entry, parse_marker, sorted_entries
from ownership.errors import AmbiguousError, BackendError, ConflictError, FormatError
from ownership.naming import OwnerID, marker_name, quote
from ownership.publish import CleanupResult, CommitResult, Publisher, remove_manifest
from ownership.state import ZoneState, read_state
from zonemodel.name import Fqdn, relative_to, to_wire

MAX_ATTEMPTS: Final = 4
"""How often a marker is written while others change the markers of the same name."""

ProgressCallback = Callable[[str, int, int], None]
"""Told of what is done, how much of it, and how much there is."""


@dataclass(frozen=True, slots=True)
class LegacyMarker:
    """A marker in the zone; `claim` is what it says, or why that cannot be told."""

    record: TxtRecord
    entry: Entry | AmbiguousMarker

    @property
    def owner(self) -> OwnerID:
        return self.entry.owner


@dataclass(frozen=True, slots=True)
class MigrationPlan:
    """What moving an owner's markers does: `moved` become entries, `unclear` stay where they are."""

    moved: tuple[LegacyMarker, ...]
    ambiguous: tuple[LegacyMarker, ...]


@dataclass(frozen=True, slots=True)
class MigrationResult:
    """A migration that was made; `left` says why markers still stand that should not, empty when none do."""

    migration: MigrationPlan
    commit: CommitResult
    deleted: int
    incomplete_reason: str = ""


@dataclass(frozen=True, slots=True)
class RestoreResult:
    """A restoration that was made; `left` says why compact state still stands, empty when none does."""

    entries: tuple[Entry, ...]
    incomplete_reason: str = ""


def no_progress(_what: str, _done: int, _total: int) -> None:
    """Tell nobody."""


def parse_markers(records: Iterable[TxtRecord]) -> tuple[LegacyMarker, ...]:
    """Return the markers among TXT values, sorted; other values are none of our business."""
    return tuple(found for record in sorted(set(records)) if (found := _parse_legacy_marker(record)) is not None)


async def fetch_markers(backend: Backend, names: Iterable[Fqdn]) -> tuple[LegacyMarker, ...]:
    """Return the markers about these names, which need not be all of the zone; raises BackendError."""
    records: list[TxtRecord] = []
    for fqdn in dict.fromkeys(names):
        name = Fqdn(marker_name(fqdn))
        if fits_zone(name, backend.zone):
            records += [TxtRecord(name, value) for value in await backend.read_txt(name)]
    return parse_markers(records)


def plan_migration(markers: Iterable[LegacyMarker], owner: OwnerID) -> MigrationPlan:
    """Return what moving the owner's markers would do."""
    own = [marker for marker in markers if marker.owner == owner]
    moved = tuple(marker for marker in own if isinstance(marker.entry, Entry))
    return MigrationPlan(moved, tuple(marker for marker in own if not isinstance(marker.entry, Entry)))


async def migrate(
    backend: Backend, owner: OwnerID, markers: Sequence[LegacyMarker], progress: ProgressCallback = no_progress
) -> MigrationResult:
    """Copy the owner's markers into its snapshot, read that back, and only then delete exactly these markers.

    Raises what `Publisher.claim` raises, and then no marker is deleted.
    """
    migration = plan_migration(markers, owner)
    entries = [marker.entry for marker in migration.moved if isinstance(marker.entry, Entry)]
    commit = await Publisher(backend, owner).add(entries) if entries else CommitResult(None)
    state = await read_state(backend, (owner,))
    if not state.may_delete:
        return MigrationResult(migration, commit, 0, f"nothing is deleted in {state.zone} while {state.ambiguities[0]}")
    snapshot = state.get_snapshot(owner)
    published = frozenset(snapshot.entries) if snapshot is not None else frozenset()
    if not published.issuperset(entries):
        return MigrationResult(migration, commit, 0, "the snapshot lost claims again before their markers were deleted")
    return MigrationResult(migration, commit, *await delete_markers(backend, migration.moved, progress))


async def delete_markers(
    backend: Backend, markers: Sequence[LegacyMarker], progress: ProgressCallback = no_progress
) -> tuple[int, str]:
    """Delete exactly these markers; returns how many were, and why others are left, or nothing."""
    for done, marker in enumerate(markers):
        try:
            await delete_and_verify(backend, *marker.record)
        except BackendError as error:
            return done, str(error)
        progress("markers deleted", done + 1, len(markers))
    return len(markers), ""


def plan_restoration(state: ZoneState, owner: OwnerID) -> tuple[TxtRecord, ...]:
    """Return the markers that restoring writes, present ones too.

    Raises AmbiguousError when the zone does not allow deletions, and FormatError for a claim that no record of the zone can mark.
    """
    if not state.may_delete:
        raise AmbiguousError(f"nothing is deleted in {state.zone} while {state.ambiguities[0]}")
    snapshot = state.get_snapshot(owner)
    entries = snapshot.entries if snapshot is not None else ()
    for entry in entries:
        if not fits_zone(Fqdn(entry.name), state.zone):
            raise FormatError(f"found the claim {quote(entry.name)}, for which {state.zone} has no room for a marker")
    return tuple(TxtRecord(Fqdn(entry.name), entry.value.encode()) for entry in entries)


async def restore(backend: Backend, owner: OwnerID, progress: ProgressCallback = no_progress) -> RestoreResult:
    """Write a marker for each of the owner's claims, read all of them back, and only then remove the compact state.

    Raises BackendError, AmbiguousError and FormatError while the compact state still stands.
    """
    state = await read_state(backend, (owner,))
    records = plan_restoration(state, owner)
    snapshot = state.get_snapshot(owner)
    if snapshot is None:
        return RestoreResult(())
    for done, record in enumerate(records):
        await _put_marker(backend, record)
        progress("markers written", done + 1, len(records))
    if isinstance(backend, LegacyDiscovery):
        await backend.restore_legacy_discovery(snapshot.entries)
    if missing := await _find_missing(backend, records):
        raise ConflictError(f"{missing[0].name}: a marker that was written is gone again")
    # An empty snapshot makes what was there a predecessor, which clean-up removes however often it is interrupted.
    commit = await Publisher(backend, owner).remove(snapshot.entries)
    return RestoreResult(sorted_entries(snapshot.entries), await _remove_empty_manifest(backend, owner, commit.cleanup))


async def _remove_empty_manifest(backend: Backend, owner: OwnerID, cleaned: CleanupResult) -> str:
    """Delete the last manifest, of a snapshot without claims; returns why it still stands, or nothing."""
    if cleaned.incomplete_reason:
        return cleaned.incomplete_reason
    state = await read_state(backend, (owner,))
    snapshot = state.get_snapshot(owner)
    if snapshot is None:
        return ""
    if snapshot.entries or not state.may_delete:
        return f"{quote(owner)} has claims again, or nothing may be deleted in {state.zone}"
    try:
        await remove_manifest(backend, state, snapshot.sealed)
    except BackendError as error:
        return str(error)
    return ""


async def _put_marker(backend: Backend, record: TxtRecord) -> None:
    for attempt in range(MAX_ATTEMPTS):
        existing = await backend.read_txt(record.name)
        if record.value in existing:
            return
        try:
            await add_and_verify(backend, record.name, record.value, existing)
        except ConflictError:
            if attempt == MAX_ATTEMPTS - 1:
                raise
        else:
            return


async def _find_missing(backend: Backend, records: Sequence[TxtRecord]) -> list[TxtRecord]:
    values = {name: await backend.read_txt(name) for name in dict.fromkeys(record.name for record in records)}
    return [record for record in records if record.value not in values[record.name]]


def fits_zone(name: Fqdn, zone: Fqdn) -> bool:
    """Say whether a record of the zone can have this name."""
    try:
        to_wire(name)
    except ValueError:
        return False
    return relative_to(name, zone) is not None


def _parse_legacy_marker(record: TxtRecord) -> LegacyMarker | None:
    value = record.value.decode("utf-8", "replace")
    found = parse_marker(value)
    if not isinstance(found, Marker):
        return None if found is None else LegacyMarker(record, found)
    try:
        if value.encode() != record.value:
            raise FormatError("found octets that are not UTF-8")
        return LegacyMarker(record, parse_entry(record.name, value))
    except FormatError as error:
        return LegacyMarker(record, AmbiguousMarker(found.owner, str(error)))
