"""Migration between legacy markers (one TXT record per entry) and snapshots.

The new form is verified before the old one is deleted, so an interruption never loses ownership. Ambiguous
markers and those of other owners are left unchanged.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from lib.zonemodel.name import Fqdn, relative_to, to_wire
from ownership.backends.protocol import Backend, LegacyDiscovery, TxtRecord, add_and_verify, delete_and_verify
from ownership.entry import AmbiguousMarker, Entry, Marker, parse_entry, parse_marker
from ownership.errors import AmbiguousError, BackendError, ConflictError, FormatError
from ownership.naming import Layout, OwnerID, marker_name, quote
from ownership.publish import Publisher, remove_empty_manifests
from ownership.state import ZoneState, read_state

MAX_ATTEMPTS: Final = 4
"""Maximum attempts to write a marker when concurrent changes cause conflicts."""

type ProgressCallback = Callable[[str, int, int], None]
"""A callback that receives (label, completed count, total count)."""


@dataclass(frozen=True, slots=True)
class LegacyMarker:
    """A marker stored as its own TXT record, with the result of parsing it."""

    record: TxtRecord
    entry: Entry | AmbiguousMarker

    @property
    def owner(self) -> OwnerID:
        return self.entry.owner

    @property
    def covers_whole_name(self) -> bool:
        return isinstance(self.entry, AmbiguousMarker) and self.entry.covers_whole_name


@dataclass(frozen=True, slots=True)
class MigrationPlan:
    """The markers that a migration moves into the snapshot, and those that it leaves.

    Attributes:
        kept: Another program's markers that fit only the extended snapshot, which that program does not read.
    """

    moved: tuple[LegacyMarker, ...]
    ambiguous: tuple[LegacyMarker, ...]
    kept: tuple[LegacyMarker, ...] = ()


@dataclass(frozen=True, slots=True)
class MigrationResult:
    """The result of a migration. `incomplete_reason` is set if migrated markers could not be deleted."""

    migration: MigrationPlan
    deleted: int
    incomplete_reason: str = ""


@dataclass(frozen=True, slots=True)
class RestoreResult:
    """The result of a restore. `incomplete_reason` is set if the snapshot could not be deleted."""

    entries: tuple[Entry, ...]
    incomplete_reason: str = ""


def no_progress(_label: str, _done: int, _total: int) -> None: ...


def parse_markers(records: Iterable[TxtRecord]) -> tuple[LegacyMarker, ...]:
    """Parse and sort the markers in `records`, ignoring other TXT values."""
    return tuple(found for record in sorted(set(records)) if (found := _parse_legacy_marker(record)) is not None)


def name_markers(state: ZoneState) -> tuple[LegacyMarker, ...]:
    """Return the snapshot entries that identify only a name, as the ambiguous markers that they were copied from."""
    entries = (entry for each in state.snapshots.values() for entry in each.snapshot.entries if not entry.is_exact)
    return parse_markers(TxtRecord(Fqdn(entry.name), entry.value.encode()) for entry in entries)


async def fetch_markers(backend: Backend, names: Iterable[Fqdn]) -> tuple[LegacyMarker, ...]:
    """Read the legacy markers for the given record names. Raises BackendError."""
    records: list[TxtRecord] = []
    for fqdn in dict.fromkeys(names):
        name = Fqdn(marker_name(fqdn))
        if fits_zone(name, backend.zone):
            records += [TxtRecord(name, value) for value in await backend.read_txt(name)]
    return parse_markers(records)


def plan_migration(markers: Iterable[LegacyMarker], owner: OwnerID) -> MigrationPlan:
    """Split the owner's markers into those that can be migrated and those that must stay."""
    moved, ambiguous, kept = [], [], []
    for marker in (each for each in markers if each.owner == owner):
        if not isinstance(marker.entry, Entry):
            ambiguous.append(marker)
        elif marker.entry.layout is Layout.EXTENDED and not marker.entry.marker.is_from_dns_api:
            kept.append(marker)
        else:
            moved.append(marker)
    return MigrationPlan(tuple(moved), tuple(ambiguous), tuple(kept))


async def migrate(
    backend: Backend, owner: OwnerID, markers: Sequence[LegacyMarker], progress: ProgressCallback = no_progress
) -> MigrationResult:
    """Copy the owner's markers into its snapshot, verify the snapshot, then delete the markers.

    Errors from `Publisher.add` propagate before any marker is deleted.
    """
    migration = plan_migration(markers, owner)
    entries = [marker.entry for marker in migration.moved if isinstance(marker.entry, Entry)]
    publisher = Publisher(backend, owner)
    if (await publisher.add(entries)).state.needs_split(owner):
        await publisher.add(())  # Entries that have returned to the standard snapshot now leave the extended one.
    state = await read_state(backend, (owner,))
    if not state.may_delete:
        return MigrationResult(migration, 0, state.deletion_blocked_reason)
    if not set(entries).issubset(state.get_entries(owner)):
        return MigrationResult(migration, 0, "entries were concurrently removed from the snapshot")
    return MigrationResult(migration, *await delete_markers(backend, migration.moved, progress))


async def delete_markers(
    backend: Backend, markers: Sequence[LegacyMarker], progress: ProgressCallback = no_progress
) -> tuple[int, str]:
    """Delete markers until one fails. Return the number deleted and the error message, or "" on success."""
    for done, marker in enumerate(markers):
        try:
            await delete_and_verify(backend, *marker.record)
        except BackendError as error:
            return done, str(error)
        progress("markers deleted", done + 1, len(markers))
    return len(markers), ""


def plan_restoration(state: ZoneState, owner: OwnerID) -> tuple[TxtRecord, ...]:
    """Return the marker records for all of the owner's entries, including any that already exist.

    Raises AmbiguousError if deletions are blocked, or FormatError if a marker name is invalid in the zone.
    """
    if not state.may_delete:
        raise AmbiguousError(state.deletion_blocked_reason)
    entries = state.get_entries(owner)
    for entry in entries:
        if not fits_zone(Fqdn(entry.name), state.zone):
            raise FormatError(f"marker name {quote(entry.name)} is too long or outside zone {state.zone}")
    return tuple(TxtRecord(Fqdn(entry.name), entry.value.encode()) for entry in entries)


async def restore(backend: Backend, owner: OwnerID, progress: ProgressCallback = no_progress) -> RestoreResult:
    """Write a legacy marker for each of the owner's entries, verify the markers, then delete the snapshot.

    Raises BackendError, AmbiguousError or FormatError. No ownership is lost on failure.
    """
    state = await read_state(backend, (owner,))
    records = plan_restoration(state, owner)
    entries = state.get_entries(owner)
    for done, record in enumerate(records):
        await _put_marker(backend, record)
        progress("markers written", done + 1, len(records))
    if isinstance(backend, LegacyDiscovery):
        await backend.restore_legacy_discovery(entries)
    if missing := await _find_missing(backend, records):
        raise ConflictError(f"{missing[0].name}: a restored marker was deleted concurrently")
    # Publish an empty snapshot first, so that the normal, resumable cleanup deletes the old pages.
    commit = await Publisher(backend, owner).remove(entries)
    return RestoreResult(entries, commit.cleanup.incomplete_reason or await remove_empty_manifests(backend, owner))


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
    """Return whether `name` is a valid DNS name within `zone`."""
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
            raise FormatError("marker is not valid UTF-8")
        return LegacyMarker(record, parse_entry(record.name, value))
    except FormatError as error:
        return LegacyMarker(record, AmbiguousMarker(found.owner, str(error)))
