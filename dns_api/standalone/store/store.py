"""The object store, which serves reads from memory and commits writes in resource version order.

A change becomes visible only after it is durable. Except for `get`, use the store from a single event loop.
"""

import asyncio
from bisect import bisect_left, bisect_right, insort
from collections import Counter, defaultdict
from collections.abc import AsyncIterator, Callable, Hashable, Iterator, Sequence
from contextlib import ExitStack, asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from weakref import WeakValueDictionary

import structlog

from dns_api.standalone.store.data_dir import DataDir, find_disk_problem
from dns_api.standalone.store.database import Committer, Database, StoredState
from dns_api.standalone.store.errors import CommitError, ObjectTooLargeError
from dns_api.standalone.store.field_index import FieldIndex
from dns_api.standalone.store.history import DEFAULT_LIMITS, EventHistory, StoreLimits, Subscription
from dns_api.standalone.store.record import Event, EventType, Key, Record, encode_at, read_selectable


@dataclass(slots=True)
class _Namespace:
    """The records of one namespace by name."""

    records: dict[str, Record] = field(default_factory=dict)
    order: list[str] | None = None
    """Sorted names, computed by the first list call and maintained afterwards."""

    def put(self, record: Record) -> None:
        name = record.key.name
        if self.order is not None and name not in self.records:
            insort(self.order, name)
        self.records[name] = record

    def remove(self, name: str) -> None:
        del self.records[name]
        if self.order is not None:
            del self.order[bisect_left(self.order, name)]

    def list(self, after: str = "") -> list[Record]:
        if self.order is None:
            self.order = sorted(self.records)
        names = self.order[bisect_right(self.order, after) :] if after else self.order
        return [self.records[name] for name in names]


class ResourceTable:
    """The records of one resource, indexed by namespace and name."""

    def __init__(self) -> None:
        self._namespaces: dict[str, _Namespace] = {}
        self.indexes: dict[Hashable, FieldIndex] = {}

    def __len__(self) -> int:
        return sum(len(item.records) for item in self._namespaces.values())

    def get(self, key: Key) -> Record | None:
        namespace = self._namespaces.get(key.namespace)
        return namespace.records.get(key.name) if namespace is not None else None

    def has(self, namespace: str) -> bool:
        return namespace in self._namespaces

    def put(self, record: Record) -> None:
        self._namespaces.setdefault(record.key.namespace, _Namespace()).put(record)
        for index in self.indexes.values():
            index.stale.add(record.key)

    def remove(self, key: Key) -> None:
        namespace = self._namespaces[key.namespace]
        namespace.remove(key.name)
        if not namespace.records:
            del self._namespaces[key.namespace]
        for index in self.indexes.values():
            index.remove(key)

    def list(self, namespace: str, after: tuple[str, str] = ("", "")) -> list[Record]:
        """Return the sorted records that follow (namespace, name) `after`. An empty `namespace` selects all."""
        first, name = after
        names = [namespace] if namespace in self._namespaces else [] if namespace else sorted(self._namespaces)
        return [
            record
            for item in names
            if item >= first
            for record in self._namespaces[item].list(name if item == first else "")
        ]


log = structlog.get_logger()

type Listener = Callable[[Event], None]


class Store:
    """The persistent store for all API objects. Create it with `Store.open`."""

    def __init__(self, directory: DataDir, database: Database, loaded: StoredState, limits: StoreLimits) -> None:
        self.version = loaded.version
        """The resource version of the latest committed change."""
        self.writes: Counter[tuple[str, str]] = Counter()
        """The number of committed writes since startup, by (group, plural)."""
        self._directory = directory
        self._database = database
        self._history = EventHistory(loaded.compacted_version, limits)
        self._limits = limits
        self._tables: defaultdict[tuple[str, str], ResourceTable] = defaultdict(ResourceTable)
        self._dependents: defaultdict[str, set[Key]] = defaultdict(set)
        self._locks: WeakValueDictionary[Key, asyncio.Lock] = WeakValueDictionary()  # Unused locks are discarded.
        self._listeners: list[Listener] = []
        self._subscriptions: defaultdict[tuple[str, str], list[Subscription]] = defaultdict(list)
        self._pending_commits: dict[int, list[asyncio.Future[CommitError | None]]] = {}
        self._next_version = self.version + 1
        self._events_since_compaction = 0
        self._bytes_since_compaction = 0
        for record in loaded.objects:
            self._index(record)
        for event in loaded.events:
            self._history.append(event)
        self._committer = Committer(database, asyncio.get_running_loop(), self._on_commit)

    @classmethod
    async def open(
        cls,
        path: Path,
        limits: StoreLimits = DEFAULT_LIMITS,
    ) -> Store:
        """Lock the data directory and load all objects. Raises DataDirError."""
        with ExitStack() as on_failure:
            directory = DataDir.open(path)
            on_failure.callback(directory.close)
            database = Database.open(path)
            on_failure.callback(database.close)
            directory.record_pid()  # Not earlier, so that a directory of another version stays unchanged.
            directory.clean_up()
            store = cls(directory, database, database.load(), limits)
            on_failure.pop_all()
        return store

    async def close(self) -> None:
        """Close subscriptions, commit pending writes and unlock the data directory."""
        for subscriptions in self._subscriptions.values():
            for subscription in subscriptions:
                subscription.close()
        await self._committer.close()
        self._database.close()
        self._directory.close()

    # Reads

    def get(self, key: Key) -> Record | None:
        """Return the record for `key`, or None. This is thread-safe because it never inserts into `_tables`."""
        table = self._tables.get((key.group, key.plural))
        return table.get(key) if table is not None else None

    def records(self, group: str, plural: str, namespace: str = "", after: tuple[str, str] = ("", "")) -> list[Record]:
        """Return the sorted records that follow (namespace, name) `after`. An empty `namespace` selects all."""
        return self._tables[group, plural].list(namespace, after)

    def field_index(self, group: str, plural: str, name: Hashable) -> FieldIndex:
        """Return an index of a resource, which follows all writes from the first call on."""
        table = self._tables[group, plural]
        if name not in table.indexes:
            table.indexes[name] = FieldIndex(each.key for each in table.list(""))
        return table.indexes[name]

    def records_at(
        self, group: str, plural: str, namespace: str, version: int, after: tuple[str, str] = ("", "")
    ) -> list[Record]:
        """Return the records as of `version`. Raises VersionTooOldError if that version has been compacted."""
        previous_records: dict[Key, Record | None] = {}
        for event in reversed(self._history.since(version)):
            key = event.record.key
            if (key.group, key.plural) == (group, plural) and key[2:] > after and namespace in ("", key.namespace):
                previous_records[key] = event.previous
        records = [
            record for record in self.records(group, plural, namespace, after) if record.key not in previous_records
        ]
        records += filter(None, previous_records.values())
        records.sort(key=lambda record: record.key)
        return records

    def list_namespace(self, namespace: str) -> Iterator[Record]:
        """Yield the records of all kinds in a namespace. An empty `namespace` selects all."""
        for table in self._tables.values():
            yield from table.list(namespace)

    def is_namespace_empty(self, namespace: str) -> bool:
        return not any(table.has(namespace) for table in self._tables.values())

    def list_dependents(self, uid: str) -> list[Record]:
        """Return the records that have an ownerReference to `uid`."""
        found = (self.get(key) for key in sorted(self._dependents.get(uid, ())))
        return [record for record in found if record is not None]

    def size(self, group: str, plural: str) -> int:
        return len(self._tables[group, plural])

    # Writes

    @asynccontextmanager
    async def locked(self, key: Key) -> AsyncIterator[Record | None]:
        """Lock `key` for a read-modify-write and yield its current record."""
        async with self._locks.setdefault(key, asyncio.Lock()):
            yield self.get(key)

    async def put(self, key: Key, obj: dict[str, Any], selectable_paths: tuple[str, ...] = ()) -> Record:
        """Create or replace an object and wait for the commit. The caller must lock `key`.

        Sets `metadata.resourceVersion` on `obj`. Raises ObjectTooLargeError or CommitError.
        """
        previous = self.get(key)
        selectable = read_selectable(obj, selectable_paths) if selectable_paths else None
        if previous is not None and previous.selectable == selectable:
            selectable = previous.selectable  # The versions in the history share it.
        record = encode_at(key, self._next_version, obj, selectable)
        if len(record.body) > self._limits.object_bytes:
            raise ObjectTooLargeError(len(record.body), self._limits.object_bytes)
        event_type = EventType.ADDED if previous is None else EventType.MODIFIED
        return await self._submit(Event(event_type, record, previous))

    async def remove(self, key: Key, last_state: dict[str, Any]) -> Record:
        """Delete an object, sending `last_state` to watchers. The caller must lock `key`."""
        record = encode_at(key, self._next_version, last_state)
        return await self._submit(Event(EventType.DELETED, record, self.get(key)))

    async def find_write_problem(self) -> str | None:
        """Return why writes fail or are about to, with a suggested fix. Return None if the store is healthy."""
        return find_disk_problem(self._directory.path) or await self._committer.find_write_problem()

    async def flush(self) -> None:
        """Wait until every change submitted before this call is visible or has failed."""
        if self._pending_commits:
            await self._wait_for_commit(next(reversed(self._pending_commits)))  # Commits keep their order.

    async def _submit(self, event: Event) -> Record:
        self._next_version += 1
        self._pending_commits[event.version] = []
        self._committer.submit(event)
        try:
            failure = await self._wait_for_commit(event.version)
        except asyncio.CancelledError:
            if event.version in self._pending_commits:
                await self._wait_for_commit(event.version)  # Keep the caller's lock until the change is visible.
            raise
        if failure is not None:
            raise failure
        return event.record

    def _wait_for_commit(self, version: int) -> asyncio.Future[CommitError | None]:
        """Return a future for the end of a pending commit. Each waiter has its own, and so cancels no other."""
        future: asyncio.Future[CommitError | None] = asyncio.get_running_loop().create_future()
        self._pending_commits[version].append(future)
        return future

    # Events

    def add_listener(self, listener: Listener) -> None:
        """Register a callback that receives every committed event in order. It must not block."""
        self._listeners.append(listener)

    def subscribe(
        self, group: str, plural: str, namespace: str, after_version: int
    ) -> tuple[list[Event], Subscription]:
        """Return past events after `after_version` and a subscription to future ones. Raises VersionTooOldError."""
        backlog = [
            event
            for event in self._history.since(after_version)
            if (event.record.key.group, event.record.key.plural) == (group, plural)
            and (not namespace or event.record.key.namespace == namespace)
        ]
        subscription = Subscription(namespace)
        self._subscriptions[group, plural].append(subscription)
        return backlog, subscription

    def unsubscribe(self, group: str, plural: str, subscription: Subscription) -> None:
        subscription.close()
        self._subscriptions[group, plural].remove(subscription)

    def _on_commit(self, batch: Sequence[Event], failure: CommitError | None) -> None:
        """Publish a batch if it was committed, then report the outcome to the waiting writers."""
        for event in batch:
            if failure is None:
                self._apply(event)
            for waiter in self._pending_commits.pop(event.version):
                if not waiter.cancelled():
                    waiter.set_result(failure)
        self._compact_when_due()

    def _compact_when_due(self) -> None:
        limits = self._limits
        if (
            self._events_since_compaction < limits.compact_every_events
            and self._bytes_since_compaction < limits.compact_every_bytes
        ):
            return
        self._events_since_compaction = self._bytes_since_compaction = 0
        self._committer.compact(self._history.compacted_version)

    def _apply(self, event: Event) -> None:
        key = event.record.key
        if event.previous is not None:
            self._unindex(event.previous)
        if event.type is not EventType.DELETED:
            self._index(event.record)
        self.version = event.record.version
        self.writes[key.group, key.plural] += 1
        self._events_since_compaction += 1
        self._bytes_since_compaction += event.size_bytes
        self._history.append(event)
        self._notify_listeners(event)
        for subscription in self._subscriptions.get((key.group, key.plural), ()):
            subscription.offer(event)

    def _notify_listeners(self, event: Event) -> None:
        for listener in self._listeners:
            try:
                listener(event)
            except Exception:  # A listener bug must not leave writers waiting.
                log.exception("listener failed", key=tuple(event.record.key), version=event.version)

    def _index(self, record: Record) -> None:
        self._tables[record.key.group, record.key.plural].put(record)
        for uid in record.owner_uids:
            self._dependents[uid].add(record.key)

    def _unindex(self, record: Record) -> None:
        self._tables[record.key.group, record.key.plural].remove(record.key)
        for uid in record.owner_uids:
            owned = self._dependents[uid]
            owned.discard(record.key)
            if not owned:
                del self._dependents[uid]
