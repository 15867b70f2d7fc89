"""The bounded IXFR journal, and its storage on disk."""

import hashlib
import os
from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from struct import Struct
from typing import Final

import structlog

from lib.base.files import fsync_directory, replace_state_file
from lib.base.paths import exists
from lib.zonemodel.name import WireName
from lib.zonemodel.protocol.record import ZoneDiff
from server.storage import CacheDirectory
from server.transfer.diff import FINGERPRINT_BYTES, decode_diff, encode_diff

MAX_JOURNAL_BYTES: Final = 1024 * 1024
MAX_JOURNAL_ENTRIES: Final = 2000


@dataclass(frozen=True, slots=True)
class JournalEntry:
    """An encoded diff. `fingerprint` identifies the resulting zone, and is 0 if the journal is not persisted."""

    from_serial: int
    to_serial: int
    octets: bytes
    fingerprint: int = 0

    @classmethod
    def from_diff(cls, diff: ZoneDiff, fingerprint: int = 0) -> JournalEntry:
        return cls(diff.from_serial, diff.to_serial, encode_diff(diff), fingerprint)

    def to_diff(self) -> ZoneDiff:
        return decode_diff(self.octets)


class Journal:
    """A sequence of consecutive diffs. The oldest are dropped to stay within `limit_bytes`."""

    def __init__(self, entries: Iterable[JournalEntry] = (), limit_bytes: int = MAX_JOURNAL_BYTES) -> None:
        self._limit_bytes = limit_bytes
        self._entries: deque[JournalEntry] = deque()
        self._bytes = 0
        for entry in entries:
            self.append(entry)

    def __len__(self) -> int:
        return len(self._entries)

    def __iter__(self) -> Iterator[JournalEntry]:
        return iter(self._entries)

    @property
    def last_serial(self) -> int | None:
        """The newest serial, or None if the journal is empty."""
        return self._entries[-1].to_serial if self._entries else None

    def append(self, entry: JournalEntry) -> None:
        """Append an entry. A gap in serials discards earlier entries, and an oversized entry empties the journal."""
        if self.last_serial not in (None, entry.from_serial):
            self.clear()
        self._entries.append(entry)
        self._bytes += len(entry.octets)
        while self._entries and (self._bytes > self._limit_bytes or len(self._entries) > MAX_JOURNAL_ENTRIES):
            self._bytes -= len(self._entries.popleft().octets)

    def clear(self) -> None:
        self._entries.clear()
        self._bytes = 0

    def entries_since(self, serial: int) -> list[JournalEntry] | None:
        """Return the entries from `serial` onwards, or None if that serial is not in the journal."""
        entries: list[JournalEntry] = []
        for entry in reversed(self._entries):
            entries.append(entry)
            if entry.from_serial == serial:
                return entries[::-1]
        return None


_JOURNAL_MAGIC: Final = b"dns-api journal 1\n"
_CHECKSUM_BYTES: Final = 16
_ENTRY_HEADER: Final = Struct(f"!III{FINGERPRINT_BYTES}s{_CHECKSUM_BYTES}s")
"""Diff length, old serial, new serial, fingerprint and checksum."""

log = structlog.get_logger(__name__)


class TransferStorage(CacheDirectory):
    """A locked directory of journals. Methods block, so call them from a thread."""

    def read_journal(self, apex: WireName) -> list[JournalEntry]:
        """Read a zone's journal, oldest entry first, and truncate the file at the first corrupt entry."""
        path = self._path(apex)
        try:
            octets = path.read_bytes()
        except FileNotFoundError:
            return []
        header = _JOURNAL_MAGIC + apex
        if not octets.startswith(header):
            log.warning("Discarding invalid journal.", file=str(path), reason="unrecognized file header")
            path.unlink()
            return []
        entries = list(_decode_entries(octets, len(header)))
        valid_bytes = len(header) + sum(_ENTRY_HEADER.size + len(entry.octets) for entry in entries)
        if valid_bytes < len(octets):
            log.warning("Truncating journal at its first corrupt entry.", file=str(path), entries=len(entries))
            os.truncate(path, valid_bytes)
        return entries

    def append(self, apex: WireName, entry: JournalEntry) -> int:
        """Durably append an entry and return the new file size."""
        path = self._path(apex)
        is_new = not exists(path)
        with path.open("ab") as file:
            if is_new:
                file.write(_JOURNAL_MAGIC + apex)
            file.write(_encode_entry(entry))
            file.flush()
            os.fsync(file.fileno())
            size = file.tell()
        if is_new:
            fsync_directory(self.path)
        return size

    def rewrite(self, apex: WireName, entries: Iterable[JournalEntry]) -> None:
        """Atomically replace a zone's journal."""
        replace_state_file(
            self._path(apex), b"".join((_JOURNAL_MAGIC + apex, *(_encode_entry(entry) for entry in entries)))
        )
        fsync_directory(self.path)

    def delete(self, apex: WireName) -> None:
        """Delete a zone's journal."""
        self._path(apex).unlink(missing_ok=True)

    def _path(self, apex: WireName) -> Path:
        return self.path / f"{hashlib.sha256(apex).hexdigest()[:32]}.journal"


def _decode_entries(octets: bytes, position: int) -> Iterator[JournalEntry]:
    """Yield entries up to the first invalid one, such as one truncated by a crash."""
    while position + _ENTRY_HEADER.size <= len(octets):
        length, from_serial, to_serial, fingerprint, checksum = _ENTRY_HEADER.unpack_from(octets, position)
        position += _ENTRY_HEADER.size
        diff = octets[position : position + length]
        entry = JournalEntry(from_serial, to_serial, diff, int.from_bytes(fingerprint, "big"))
        if len(diff) != length or _entry_checksum(entry) != checksum:
            return
        position += length
        yield entry


def _encode_entry(entry: JournalEntry) -> bytes:
    fingerprint = entry.fingerprint.to_bytes(FINGERPRINT_BYTES, "big")
    return (
        _ENTRY_HEADER.pack(len(entry.octets), entry.from_serial, entry.to_serial, fingerprint, _entry_checksum(entry))
        + entry.octets
    )


def _entry_checksum(entry: JournalEntry) -> bytes:
    header = entry.from_serial.to_bytes(4, "big") + entry.to_serial.to_bytes(4, "big")
    octets = header + entry.fingerprint.to_bytes(FINGERPRINT_BYTES, "big") + entry.octets
    return hashlib.blake2b(octets, digest_size=_CHECKSUM_BYTES).digest()
