"""Maintenance of IXFR journals as served zones change.

Each change is first added to the in-memory journal, then announced with NOTIFY, then written to disk.
"""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from threading import Lock
from typing import Final

import structlog

from lib.kube.workqueue import WorkerPool
from lib.zonemodel.name import WireName
from lib.zonemodel.presentation import format_name
from lib.zonemodel.protocol.record import ZoneDiff, is_newer
from server.transfer.diff import diff_zones, update_fingerprint, zone_fingerprint
from server.transfer.journal import MAX_JOURNAL_BYTES, Journal, JournalEntry, TransferStorage
from server.transfer.record import zone_serial
from server.zone.catalog import Catalog
from server.zone.index import ZoneIndex
from server.zone.version import Zone

_MAX_FILE_BYTES: Final = 2 * MAX_JOURNAL_BYTES

log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class HistoryUpdate:
    """A prepared journal update. `entry` is None if the serial did not increase."""

    index: ZoneIndex
    fingerprint: int
    diff: ZoneDiff
    entry: JournalEntry | None = None


class ZoneHistory:
    """A zone's journal, which ends at version `index`."""

    def __init__(self, index: ZoneIndex, storage: TransferStorage | None = None) -> None:
        self.index = index
        self.journal = Journal()
        self._storage = storage
        self._fingerprint = 0
        self._unsaved: list[JournalEntry] = []
        self._must_rewrite = False
        self._save_lock = Lock()

    @classmethod
    def load(cls, index: ZoneIndex, storage: TransferStorage | None) -> ZoneHistory:
        """Load the stored journal, keeping only the entries that lead up to `index`."""
        history = cls(index, storage)
        if storage is None:
            return history
        fingerprint = history._fingerprint = zone_fingerprint(index)
        stored = storage.read_journal(index.origin)
        retained = entries_up_to(stored, zone_serial(index), fingerprint)
        history.journal = Journal(retained)
        history._must_rewrite = len(retained) != len(stored)
        return history

    @property
    def is_saved(self) -> bool:
        return self._storage is None or not (self._unsaved or self._must_rewrite)

    def prepare_update(self, index: ZoneIndex, owners: frozenset[WireName] | None) -> HistoryUpdate:
        """Compute the update to version `index`, comparing only `owners` if given.

        This does not modify the history, so it can run in a thread.
        """
        diff = diff_zones(self.index, index, owners)
        if diff.is_empty:
            return HistoryUpdate(index, self._fingerprint, diff)
        fingerprint = update_fingerprint(self._fingerprint, diff) if self._storage is not None else 0
        is_newer_serial = is_newer(diff.to_serial, diff.from_serial)
        return HistoryUpdate(
            index, fingerprint, diff, JournalEntry.from_diff(diff, fingerprint) if is_newer_serial else None
        )

    def advance(self, update: HistoryUpdate) -> bool:
        """Apply a prepared update and return whether the serial changed."""
        self.index, self._fingerprint = update.index, update.fingerprint
        diff = update.diff
        if update.entry is not None:
            self.journal.append(update.entry)
            if self.journal.last_serial is None:  # The entry alone exceeded the journal's size limit.
                self._unsaved.clear()
                self._must_rewrite = True
            else:
                self._unsaved.append(update.entry)
        elif not diff.is_empty:
            self._reset_journal(diff)
        return diff.to_serial != diff.from_serial

    def save(self) -> None:
        """Write unsaved changes to disk. After an OSError, it is safe to retry."""
        if self._storage is not None:
            with self._save_lock:  # At shutdown, a cancelled task's thread may still be saving.
                self._save(self._storage)

    def _save(self, storage: TransferStorage) -> None:
        unsaved, self._unsaved = self._unsaved, []
        must_rewrite, self._must_rewrite = self._must_rewrite, True  # Stays set if a write fails.
        if not must_rewrite:
            sizes = [storage.append(self.index.origin, entry) for entry in unsaved]
            must_rewrite = max(sizes, default=0) > _MAX_FILE_BYTES
        if must_rewrite:
            storage.rewrite(self.index.origin, self.journal)
        self._must_rewrite = False

    def _reset_journal(self, diff: ZoneDiff) -> None:
        """Clear the journal, because IXFR cannot express a change that does not increase the serial."""
        log.warning(
            "Zone changed without a serial increase; secondaries will not transfer it.",
            zone=format_name(self.index.origin),
            serial=diff.to_serial,
            before=diff.from_serial,
        )
        self.journal.clear()
        self._unsaved.clear()
        self._must_rewrite = True


def entries_up_to(entries: list[JournalEntry], serial: int, fingerprint: int) -> list[JournalEntry]:
    """Return the entries up to the version with this serial and fingerprint, or none if it is not found."""
    for number in range(len(entries), 0, -1):
        last = entries[number - 1]
        if (last.to_serial, last.fingerprint) == (serial, fingerprint):
            return entries[:number]
    return []


_MAX_INLINE_OWNERS: Final = 300
"""Changes to more owner names are diffed in a thread so that they do not block queries."""

_WORKERS: Final = 2


class HistoryManager:
    """The histories of all zones selected by `should_track`.

    `notify` is called when a new serial is ready for transfer.
    """

    def __init__(
        self,
        catalog: Catalog,
        storage: TransferStorage | None,
        should_track: Callable[[WireName], bool],
        notify: Callable[[WireName], None],
    ) -> None:
        self._catalog = catalog
        self._storage = storage
        self._should_track = should_track
        self._notify = notify
        self._by_apex: dict[WireName, ZoneHistory] = {}
        self._dirty_owners: dict[WireName, frozenset[WireName]] = {}
        self._pending: dict[WireName, asyncio.Future[None]] = {}
        self._queue: WorkerPool[WireName] = WorkerPool("history", self._sync, format_name)
        catalog.change_handlers.append(self._on_zone_change)

    async def run(self) -> None:
        """Process zone changes until cancelled."""
        await self._queue.run(_WORKERS)

    async def flush(self) -> None:
        """Write all pending changes at shutdown, after `run` has stopped. Errors are logged."""
        if self._storage is None:
            return
        pending = {apex for apex in self._pending if apex in self._by_apex}
        unsaved = {apex for apex, history in self._by_apex.items() if not history.is_saved}
        for apex in pending | unsaved:
            try:
                await self._sync(apex)
            except OSError as error:
                log.error("Cannot write the zone journal.", zone=format_name(apex), error=str(error))

    async def wait_until_synced(self, apex: WireName) -> None:
        """Wait until the journal has caught up with the served version."""
        while (pending := self._pending.get(apex)) is not None:
            await asyncio.shield(pending)

    def entries_since(self, index: ZoneIndex, serial: int) -> list[JournalEntry] | None:
        """Return the journal entries from `serial` to version `index`, or None if they are unavailable."""
        history = self._by_apex.get(index.origin)
        if history is None or history.index is not index:
            return None
        return history.journal.entries_since(serial)

    def _on_zone_change(self, apex: WireName, before: Zone | None, after: Zone | None) -> None:
        """Accumulate the changed owner names and enqueue the zone. No `_dirty_owners` entry means a full diff."""
        if apex not in self._by_apex and apex not in self._pending and not self._should_track(apex):
            return
        owners = None if before is None or after is None else _changed_owners(before, after)
        is_first = apex not in self._pending
        if is_first:
            self._pending[apex] = asyncio.get_running_loop().create_future()
        dirty = frozenset() if is_first else self._dirty_owners.get(apex)
        if owners is None or dirty is None:
            self._dirty_owners.pop(apex, None)
        else:
            self._dirty_owners[apex] = dirty | owners
        self._queue.add(apex)

    async def _sync(self, apex: WireName) -> None:
        owners = self._dirty_owners.pop(apex, None)
        zone = self._catalog.zones.get(apex)
        pending = self._pending.get(apex)
        if zone is None or not self._should_track(apex):
            await self._discard(apex)
        else:
            await self._advance_to(zone.index, owners)
        if pending is not None and self._catalog.zones.get(apex) is zone:
            del self._pending[apex]
            pending.set_result(None)
        history = self._by_apex.get(apex)
        if history is not None and not history.is_saved:
            await asyncio.to_thread(history.save)

    async def _advance_to(self, index: ZoneIndex, owners: frozenset[WireName] | None) -> None:
        history = self._by_apex.get(index.origin)
        if history is None:
            history = await asyncio.to_thread(ZoneHistory.load, index, self._storage)
            self._by_apex[index.origin] = history
            self._notify(index.origin)
        elif history.index is not index:
            if owners is not None and len(owners) <= _MAX_INLINE_OWNERS:
                change = history.prepare_update(index, owners)
            else:
                change = await asyncio.to_thread(history.prepare_update, index, owners)
            if history.advance(change):
                self._notify(index.origin)

    async def _discard(self, apex: WireName) -> None:
        """Delete the history of a removed or untracked zone. An expired secondary zone keeps its history."""
        if apex in self._catalog.apexes and self._should_track(apex):
            return
        if apex in self._by_apex and self._storage is not None:
            await asyncio.to_thread(self._storage.delete, apex)
        self._by_apex.pop(apex, None)


def _changed_owners(before: Zone, after: Zone) -> frozenset[WireName] | None:
    """Return the owner names that may differ between two versions, or None if unknown."""
    change = after.delta
    return change.owners if change is not None and change.base_version is before.version else None
