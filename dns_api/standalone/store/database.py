"""SQLite persistence with group commit on a dedicated thread."""

import asyncio
import re
import sqlite3
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from dataclasses import dataclass
from importlib import metadata
from pathlib import Path
from queue import SimpleQueue

import structlog

from dns_api.standalone.store.data_dir import find_disk_problem, restrict_to_owner
from dns_api.standalone.store.errors import (
    CommitError,
    DatabaseDamagedError,
    DataDirUnusableError,
    DataDirVersionError,
    describe_error,
    get_error_hint,
)
from dns_api.standalone.store.record import Event, EventType, Key, Record, decode
from lib.base import system
from lib.base.files import fsync_directory
from lib.base.paths import exists

FORMAT_VERSION = 3
"""Increase this when earlier builds of the same release would misread the stored objects."""
OLDEST_FORMAT_VERSION = 2
"""The oldest format that this version can read."""
FILE_NAME = "objects.sqlite"
LOCK_TIMEOUT_S = 1.0  # Only external tools, such as the sqlite3 shell, contend for the lock.
MAX_JOURNAL_BYTES = 16 * 1024 * 1024  # The WAL is truncated to this size after a checkpoint.
PROBE_BYTES = 64 * 1024  # More than a typical commit, so that a probe does not succeed where they fail.
APPLICATION_ID = 0x646E7361  # "dnsa", which identifies the file as a dns-api database.

_SCHEMA = """
CREATE TABLE objects (
    resource_group TEXT NOT NULL, plural TEXT NOT NULL, namespace TEXT NOT NULL, name TEXT NOT NULL,
    version INTEGER NOT NULL REFERENCES events (version),
    PRIMARY KEY (resource_group, plural, namespace, name)
) WITHOUT ROWID;
CREATE TABLE events (
    version INTEGER PRIMARY KEY, type TEXT NOT NULL,
    resource_group TEXT NOT NULL, plural TEXT NOT NULL, namespace TEXT NOT NULL, name TEXT NOT NULL,
    previous_version INTEGER, body BLOB NOT NULL
);
CREATE TABLE meta (name TEXT PRIMARY KEY, value INTEGER NOT NULL) WITHOUT ROWID;
"""

# Multi-row statements reduce the number of SQLite calls. Each call releases the GIL, and reacquiring it takes
# milliseconds when the event loop is busy.
_ROW_COUNTS = (256, 64, 16, 4, 1)


_KEY_COLUMNS = "resource_group, plural, namespace, name"
_UPSERT = (
    f"INSERT INTO objects ({_KEY_COLUMNS}, version) VALUES %s ON CONFLICT DO UPDATE SET version = excluded.version"
)
_REMOVE = f"DELETE FROM objects WHERE ({_KEY_COLUMNS}) IN (VALUES %s)"
_APPEND = f"INSERT INTO events ({_KEY_COLUMNS}, version, body, type, previous_version) VALUES %s"


@dataclass(frozen=True, slots=True)
class StoredState:
    """The database contents: latest resource version, current objects, and all events after `compacted_version`."""

    version: int
    compacted_version: int
    objects: list[Record]
    events: list[Event]


class Database:
    """An open SQLite database. Only one thread may use it at a time."""

    def __init__(self, connection: sqlite3.Connection, path: Path) -> None:
        self._connection = connection
        self._path = path
        self._file_id = _get_file_id(path)

    @classmethod
    def open(cls, directory: Path) -> Database:
        """Open or create the file. Raises DataDirUnusableError or DataDirVersionError."""
        path = directory / FILE_NAME
        _check_not_damaged(path)
        try:
            if not exists(path):
                _create_database(path)
            _check_version(path)
            # SQLite creates its journals beside the symlink target, with the mode of the database file.
            restrict_to_owner(*(Path(f"{path.resolve()}{suffix}") for suffix in ("", "-wal", "-shm", "-journal")))
            connection = sqlite3.connect(path, timeout=LOCK_TIMEOUT_S, isolation_level=None, check_same_thread=False)
            try:
                _configure_connection(connection, path)
                _record_writer(connection)
            except BaseException:
                connection.close()
                raise
        except (sqlite3.Error, OSError, ValueError) as error:
            raise _build_unusable_error(path, error) from error
        return cls(connection, path)

    def close(self) -> None:
        self._connection.close()

    def load(self) -> StoredState:
        """Load all objects and events. Raises DataDirUnusableError if the database is corrupt."""
        try:
            return self._load()
        except (sqlite3.Error, ValueError, LookupError, TypeError, AttributeError) as error:
            raise _build_unusable_error(self._path, error) from error

    def _load(self) -> StoredState:
        current = {version for (version,) in self._connection.execute("SELECT version FROM objects")}
        compacted_version = _read_meta(self._connection, "horizon")
        records: dict[int, Record] = {}
        events: list[Event] = []
        rows = self._connection.execute(
            "SELECT resource_group, plural, namespace, name, version, body, type, previous_version "
            "FROM events ORDER BY version"
        )
        for group, plural, namespace, name, version, body, event_type, previous_version in rows:
            record = records[version] = decode(Key(group, plural, namespace, name), version, body)
            if version > compacted_version:
                events.append(Event(EventType(event_type), record, records.get(previous_version)))
        if missing := current - records.keys():
            raise ValueError(f"the data for {len(missing)} objects is missing")
        return StoredState(
            _read_meta(self._connection, "version"),
            compacted_version,
            [records[version] for version in current],
            events,
        )

    def commit(self, events: Sequence[Event]) -> None:
        """Durably write events, which must have distinct keys, in one transaction.

        Raises sqlite3.Error on failure, including when the file has been removed or replaced.
        """
        self._check_not_replaced()
        written = [event.record for event in events if event.type is not EventType.DELETED]
        removed = [event.record.key for event in events if event.type is EventType.DELETED]
        with self._connection as connection:  # Commits on success and rolls back on any exception.
            connection.execute("BEGIN IMMEDIATE")
            self._execute_rows(_UPSERT, [(*record.key, record.version) for record in written])
            self._execute_rows(_REMOVE, removed)
            self._execute_rows(_APPEND, [_event_row(event) for event in events])
            connection.execute(
                "UPDATE meta SET value = ? WHERE name = 'version'", (max(event.record.version for event in events),)
            )

    def probe(self) -> None:
        """Write and remove some data, to learn whether a commit would succeed. Raises sqlite3.Error if not."""
        self._check_not_replaced()
        self._connection.execute("INSERT OR REPLACE INTO meta VALUES ('probe', randomblob(?))", (PROBE_BYTES,))
        self._connection.execute("DELETE FROM meta WHERE name = 'probe'")

    @property
    def is_replaced(self) -> bool:
        """Whether the file has been removed or replaced since it was opened."""
        return _get_file_id(self._path) != self._file_id

    def _check_not_replaced(self) -> None:
        if self.is_replaced:
            raise sqlite3.OperationalError(f"{self._path} has been removed or replaced; restore it or restart dns-api")

    def compact(self, compacted_version: int) -> None:
        """Delete events up to `compacted_version`, except those that current objects or later events refer to.

        Raises sqlite3.Error on failure.
        """
        with self._connection as connection:  # Commits on success and rolls back on any exception.
            connection.execute("BEGIN IMMEDIATE")
            connection.execute("UPDATE meta SET value = ? WHERE name = 'horizon'", (compacted_version,))
            connection.execute(
                "DELETE FROM events WHERE version <= ? AND version NOT IN (SELECT version FROM objects) AND version NOT IN "
                "(SELECT previous_version FROM events WHERE version > ? AND previous_version IS NOT NULL)",
                (compacted_version, compacted_version),
            )

    def _execute_rows(self, statement: str, rows: Sequence[Sequence[object]]) -> None:
        start = 0
        for count in _ROW_COUNTS:
            while len(rows) - start >= count:
                values = [value for row in rows[start : start + count] for value in row]
                placeholders = f"({','.join('?' * len(rows[0]))})"
                self._connection.execute(statement % ",".join([placeholders] * count), values)
                start += count


def _get_file_id(path: Path) -> tuple[int, int] | None:
    """Return the file's device and inode numbers, or None if it is inaccessible."""
    try:
        found = path.stat()
    except OSError:
        return None
    return found.st_dev, found.st_ino


def _event_row(event: Event) -> tuple[object, ...]:
    record = event.record
    return (
        *record.key,
        record.version,
        record.body,
        event.type.value,
        event.previous.version if event.previous else None,
    )


def _check_not_damaged(path: Path) -> None:
    """Detect signs of a lost database, which SQLite would otherwise silently replace with an empty one."""
    journal = path.with_name(f"{path.name}-wal")
    if path.is_symlink() and not exists(path):
        raise DataDirUnusableError(
            f"{path} is a broken symlink to {path.readlink()}; restore the target or remove the link"
        )
    if exists(path) and not path.stat().st_size:
        raise DatabaseDamagedError(f"{path} is corrupt: the file is empty; {_recovery_hint(path)}")
    if not exists(path) and exists(journal) and journal.stat().st_size:
        raise DatabaseDamagedError(f"{path} is missing, but its journal {journal.name} exists; {_recovery_hint(path)}")
    snapshots = path.with_name("snapshots")
    if not exists(path) and any(snapshots.glob("*.zone")):
        raise DatabaseDamagedError(
            f"{path} is missing, but {snapshots} contains zones that an empty database would erase; put the database "
            f"back, or move {snapshots} elsewhere to start empty and then run `dns-api restore` or apply the manifests"
        )


def _create_database(path: Path) -> None:
    """Atomically create an empty database.

    Resource versions start at the Unix time in microseconds, above any version of an earlier database. A client
    that resumes an old watch therefore gets 410 Gone instead of missing changes.
    """
    first = max(1, int(system.time() * 1e6))
    new = path.with_name(f"{path.name}.new")
    for stale_file in (new, new.with_name(f"{new.name}-journal")):
        stale_file.unlink(missing_ok=True)
    new.touch(mode=0o600, exist_ok=False)
    connection = sqlite3.connect(new, isolation_level=None)
    try:
        connection.executescript(
            f"BEGIN IMMEDIATE; {_SCHEMA}"
            f"INSERT INTO meta VALUES ('format', {FORMAT_VERSION}), ('version', {first}), ('horizon', {first});"
            f"PRAGMA application_id = {APPLICATION_ID}; COMMIT;"
        )
    finally:
        connection.close()
    new.rename(path)
    fsync_directory(path.parent)


def _configure_connection(connection: sqlite3.Connection, path: Path) -> None:
    """Set pragmas, and verify the application ID."""
    connection.execute("PRAGMA journal_mode = WAL")
    connection.execute("PRAGMA synchronous = FULL")
    connection.execute(f"PRAGMA journal_size_limit = {MAX_JOURNAL_BYTES}")
    connection.execute("PRAGMA secure_delete = FAST")  # Avoids rewriting each page that compaction frees.
    (application_id,) = connection.execute("PRAGMA application_id").fetchone()
    (tables,) = connection.execute("SELECT count(*) FROM sqlite_master").fetchone()
    if not application_id and not tables:
        raise DatabaseDamagedError(f"{path} is corrupt: it has no tables; {_recovery_hint(path)}")
    if application_id != APPLICATION_ID:
        raise DataDirUnusableError(f"{path} is another program's SQLite database; choose another --data-dir")


def _check_version(path: Path) -> None:
    """Raise DataDirVersionError if the database is too old or too new for this version. No file is changed."""
    with _open_read_only(path) as connection:
        if connection.execute("PRAGMA application_id").fetchone() != (APPLICATION_ID,):
            return  # `_configure_connection` explains what it is instead.
        found = _read_meta(connection, "format")
        (release,) = connection.execute("SELECT value FROM meta WHERE name = 'release'").fetchone() or ("",)
    ours = metadata.version("dns-api")
    if found < OLDEST_FORMAT_VERSION:
        raise DataDirVersionError(
            f"data directory {path.parent} was written by a development version (format {found}), which dns-api {ours} "
            "cannot read; run `dns-api zone export` with that version, and import the zones into another --data-dir"
        )
    if found > FORMAT_VERSION or _release_numbers(release) > _release_numbers(ours):
        raise DataDirVersionError(
            f"data directory {path.parent} was written by dns-api {release} (format {found}), which is newer than this "
            f"version, {ours} (format {FORMAT_VERSION}); run the newer version, or restore a copy from before the upgrade"
        )


def _release_numbers(release: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", release)[:3]]


def _record_writer(connection: sqlite3.Connection) -> None:
    """Record this version, unless it is recorded already, so that a full disk does not prevent a restart."""
    ours = {"format": FORMAT_VERSION, "release": metadata.version("dns-api")}
    if not ours.items() <= dict(connection.execute("SELECT name, value FROM meta")).items():
        connection.execute("INSERT OR REPLACE INTO meta VALUES ('format', :format), ('release', :release)", ours)


@contextmanager
def _open_read_only(path: Path) -> Iterator[sqlite3.Connection]:
    """Open a database that no other process writes, without needing disk space (https://sqlite.org/uri.html)."""
    path = path.resolve()
    journal, index = Path(f"{path}-wal"), Path(f"{path}-shm")
    if not exists(journal) or not journal.stat().st_size:
        options = "immutable=1"  # Otherwise SQLite would create both files.
    elif exists(index):
        options = "mode=ro&readonly_shm=1"
    else:
        options = "mode=ro"
    with closing(sqlite3.connect(f"{path.as_uri()}?{options}", uri=True, timeout=LOCK_TIMEOUT_S)) as connection:
        yield connection


def read_objects(directory: Path, group: str, plural: str) -> list[Record]:
    """Return the objects of one resource while no store is open. This works on a full or read-only disk.

    Raises:
        DataDirUnusableError: The database is missing or cannot be read.
    """
    path = directory / FILE_NAME
    _check_not_damaged(path)
    query = (
        "SELECT objects.namespace, objects.name, version, body FROM objects LEFT JOIN events USING (version) "
        "WHERE objects.resource_group = ? AND objects.plural = ?"
    )
    try:
        with _open_read_only(path) as connection:
            rows = connection.execute(query, (group, plural)).fetchall()
        return [decode(Key(group, plural, namespace, name), version, body) for namespace, name, version, body in rows]
    except (sqlite3.Error, OSError, ValueError, TypeError, AttributeError) as error:
        raise _build_unusable_error(path, error) from error


def _read_meta(connection: sqlite3.Connection, name: str) -> int:
    row = connection.execute("SELECT value FROM meta WHERE name = ?", (name,)).fetchone()
    if row is None:
        raise ValueError(f"the meta table has no {name!r} row")
    return int(row[0])


def _build_unusable_error(path: Path, error: Exception) -> DataDirUnusableError:
    """Build an error whose hint distinguishes access problems from corruption."""
    problem = f"{path} cannot be opened as a store: {error}"
    if not isinstance(error, sqlite3.OperationalError | OSError):
        return DatabaseDamagedError(f"{problem}; {_recovery_hint(path)}")
    # SQLite reports a full or read-only disk as a generic failure to open its journal.
    if disk_problem := find_disk_problem(path.parent):
        return DataDirUnusableError(disk_problem)
    hint = get_error_hint(error) or "make it readable and writable or choose another --data-dir"
    return DataDirUnusableError(f"{problem}; {hint}")


def _recovery_hint(path: Path) -> str:
    """Return recovery instructions. The WAL must be moved too, or SQLite would replay it into the replacement."""
    names = f"{path.name}, {path.name}-wal and {path.name}-shm"
    return f"move {names} elsewhere, then restore a backup or apply the manifests again"


log = structlog.get_logger()

type CommitCallback = Callable[[Sequence[Event], CommitError | None], None]

MAX_BATCH = 1_000


class Committer:
    """A thread that commits queued events in batches, and calls `on_commit` on the event loop after each batch."""

    def __init__(self, database: Database, loop: asyncio.AbstractEventLoop, on_commit: CommitCallback) -> None:
        self._database = database
        self._loop = loop
        self._on_commit = on_commit
        self._queue: SimpleQueue[list[Event] | int] = SimpleQueue()
        self._gathered: list[Event] = []
        self._failing = False
        self._thread = ThreadPoolExecutor(1, "store-committer")

    def submit(self, event: Event) -> None:
        """Queue an event. Events are committed in submission order."""
        # Waking the thread for each event would give the first of several concurrent writes a commit of its own.
        if not self._gathered:
            self._loop.call_soon(self._hand_over)
        self._gathered.append(event)

    def _hand_over(self) -> None:
        if self._gathered:
            self._enqueue(self._gathered)
            self._gathered = []

    def compact(self, compacted_version: int) -> None:
        """Queue a compaction up to `compacted_version`, to run after the pending commits."""
        self._hand_over()
        self._enqueue(compacted_version)

    def _enqueue(self, item: list[Event] | int) -> None:
        self._queue.put(item)
        self._loop.run_in_executor(self._thread, self._process_queue)

    async def find_write_problem(self) -> str | None:
        """Return why commits fail, or None if they succeed. This writes only while something is known to be wrong."""
        if not self._failing and not self._database.is_replaced:
            return None
        return await self._loop.run_in_executor(self._thread, self._probe)

    def _probe(self) -> str | None:
        try:
            self._database.probe()
        except sqlite3.Error as error:
            return describe_error(error)
        self._record_success()
        return None

    async def close(self) -> None:
        """Commit the queued events, stop the thread and wait for the remaining callbacks."""
        self._hand_over()
        # The result reaches the event loop after the last on_commit callback.
        await asyncio.shield(self._loop.run_in_executor(self._thread, self._process_queue))
        self._thread.shutdown()

    def _process_queue(self) -> None:
        while not self._queue.empty():
            batch, compact_to = self._next_batch()
            if batch:
                self._commit(batch)
            if compact_to is not None:
                self._compact(compact_to)

    def _next_batch(self) -> tuple[list[Event], int | None]:
        """Return the queued events, and the compaction request that follows them, if any."""
        batch: list[Event] = []
        while len(batch) < MAX_BATCH and not self._queue.empty():
            item = self._queue.get()
            if isinstance(item, int):
                return batch, item
            batch += item
        return batch, None

    def _commit(self, batch: list[Event]) -> None:
        failure = None
        try:
            self._database.commit(batch)
        except Exception as error:  # noqa: BLE001 - fail this batch, but keep the thread running
            failure = CommitError.from_exception(error)
            self._record_failure(failure, error)
        else:
            self._record_success()
        self._loop.call_soon_threadsafe(self._on_commit, batch, failure)

    def _record_failure(self, failure: CommitError, error: Exception) -> None:
        """Log a failed commit. Consecutive SQLite errors are logged only once, because clients keep retrying."""
        if not isinstance(error, sqlite3.Error):
            log.error("commit failed", exc_info=error)
        elif not self._failing:
            log.error("database commit failed; writes are rejected until it recovers", error=str(failure))
        self._failing = True

    def _record_success(self) -> None:
        if self._failing:
            log.warning("database commits recovered")
        self._failing = False

    def _compact(self, compacted_version: int) -> None:
        try:
            self._database.compact(compacted_version)
        except sqlite3.Error as error:
            log.warning("failed to compact event history", error=str(error))
