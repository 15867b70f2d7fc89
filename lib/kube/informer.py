"""Informers: indexed in-memory caches that are kept current by list and watch.

An object that fails to decode is treated as unknown rather than deleted, and a failed list leaves the cache
unchanged.
"""

import asyncio
import math
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import aclosing
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from itertools import cycle
from typing import Any, Final, NamedTuple, override

from lib.base import system
from lib.base.fairness import TimeSlice
from lib.base.ratelimit import Backoff
from lib.kube.client import Client, WatchEvent, WatchEventType
from lib.kube.decoding import UNREADABLE_REASON, UnreadableObject
from lib.kube.errors import Forbidden, Gone, KubeError, NotFound, ResourceNotServed, Unavailable
from lib.kube.objects import ObjectKey, ResourceRef
from lib.kube.own_writes import UnseenWrites, Write

type IndexFunction[T] = Callable[[T], Iterable[Hashable]]


class ObjectVersion(NamedTuple):
    """A UID and resourceVersion. The UID is needed because versions can repeat after a restore from backup."""

    uid: str
    resource_version: str

    @classmethod
    def parse(cls, obj: Mapping[str, Any]) -> ObjectVersion:
        """Read an object's version. Raises KeyError if it has no resourceVersion."""
        metadata = obj["metadata"]
        return cls(metadata.get("uid") or "", metadata["resourceVersion"])


@dataclass(frozen=True, slots=True)
class Change[T]:
    """A cache update. `old` is None for an addition, and `new` is None for a deletion.

    `is_status_only` is set only by an informer that has an `UpdateDecoder`, and never for the changes that a list finds.
    """

    key: ObjectKey
    old: T | None
    new: T | None
    is_status_only: bool = field(default=False, compare=False)


@dataclass(frozen=True, slots=True)
class UpdateDecoder[T]:
    """A way to decode a watch event that reuses the unchanged parts of the cached version.

    A list never uses it. After a restore from backup, a list can show other content under a known generation.

    Attributes:
        decode: Takes the cached version and the new object.
        is_status_only: Takes two decoded versions. If it is true, the index values are reused too, so the index
            functions of the informer must not read the status.
    """

    decode: Callable[[T, Mapping[str, Any]], T]
    is_status_only: Callable[[T, T], bool]


@dataclass(frozen=True, slots=True)
class CacheEntry[T]:
    """A decoded object, the version it was decoded from, and its values in each index."""

    value: T
    version: ObjectVersion
    index_values: tuple[tuple[Hashable, ...], ...]


class _DecodedEvent[T](NamedTuple):
    """A watch event. `entry` is None for a deletion, and an error message if the object cannot be decoded."""

    key: ObjectKey
    version: ObjectVersion
    entry: CacheEntry[T] | str | None


class Indexer[T]:
    """An object store with secondary indexes."""

    def __init__(self) -> None:
        self._entries: dict[ObjectKey, CacheEntry[T]] = {}
        self._index_functions: dict[str, IndexFunction[T]] = {}
        self._indexes: dict[str, dict[Hashable, dict[ObjectKey, T]]] = {}
        self._latest_values: dict[str, tuple[Hashable, ...]] = {}

    def add_index(self, name: str, function: IndexFunction[T]) -> None:
        """Add an index. Raises ValueError if the name is in use or the store is not empty."""
        if name in self._indexes:
            raise ValueError(f"index {name!r} already exists")
        if self._entries:
            raise ValueError(f"index {name!r} must be added before the first object is stored")
        self._index_functions[name] = function
        self._indexes[name] = {}

    def __len__(self) -> int:
        return len(self._entries)

    def get(self, key: ObjectKey) -> T | None:
        entry = self._entries.get(key)
        return None if entry is None else entry.value

    def items(self) -> Iterator[tuple[ObjectKey, T]]:
        """Iterate over all objects. The store must not change during iteration."""
        return ((key, entry.value) for key, entry in self._entries.items())

    def keys_by_index(self, name: str, value: Hashable) -> list[ObjectKey]:
        return list(self._indexes[name].get(value, ()))

    def has_index_value(self, name: str, value: Hashable) -> bool:
        return bool(self._indexes[name].get(value))

    def by_index(self, name: str, value: Hashable) -> list[T]:
        found = self._indexes[name].get(value)
        return [] if found is None else list(found.values())

    def entry(self, key: ObjectKey) -> CacheEntry[T] | None:
        return self._entries.get(key)

    def version(self, key: ObjectKey) -> ObjectVersion | None:
        entry = self._entries.get(key)
        return None if entry is None else entry.version

    def build_entry(self, value: T, version: ObjectVersion) -> CacheEntry[T]:
        """Compute the index values up front, so that a failing index function cannot corrupt the store."""
        indexed = []
        for name, function in self._index_functions.items():
            values = tuple(function(value))
            if values:
                # Consecutive objects often have the same values, such as their zone. Sharing them saves memory.
                if values != self._latest_values.get(name):
                    self._latest_values[name] = values if len(values) == 1 else tuple(dict.fromkeys(values))
                values = self._latest_values[name]
            indexed.append(values)
        return CacheEntry(value, version, tuple(indexed))

    def put(self, key: ObjectKey, entry: CacheEntry[T], *, is_status_only: bool = False) -> Change[T]:
        old = self._entries.get(key)
        if old is not None and old.index_values is not entry.index_values:
            if old.index_values != entry.index_values:
                self._unindex(key, old)
            else:  # The indexes keep the old values as their keys, so the new ones would be second copies.
                entry = CacheEntry(entry.value, entry.version, old.index_values)
        for index, values in zip(self._indexes.values(), entry.index_values, strict=True):
            for value in values:
                index.setdefault(value, {})[key] = entry.value
        self._entries[key] = entry
        return Change(key, None if old is None else old.value, entry.value, is_status_only)

    def remove(self, key: ObjectKey) -> Change[T] | None:
        old = self._entries.pop(key, None)
        if old is None:
            return None
        self._unindex(key, old)
        return Change(key, old.value, None)

    def replace(self, listing: Mapping[ObjectKey, CacheEntry[T] | None]) -> list[Change[T]]:
        """Atomically replace the contents with a full list. An entry of None keeps the stored object.

        Returns the deletions, followed by the additions and updates.
        """
        removed = [self.remove(key) for key in [key for key in self._entries if key not in listing]]
        changes = [change for change in removed if change is not None]
        for key, entry in listing.items():
            if entry is not None and self.version(key) != entry.version:
                changes.append(self.put(key, entry))
        return changes

    def _unindex(self, key: ObjectKey, old: CacheEntry[T]) -> None:
        for index, values in zip(self._indexes.values(), old.index_values, strict=True):
            for value in values:
                keys = index[value]
                del keys[key]
                if not keys:
                    del index[value]


type EventHandler[T] = Callable[[Change[T]], None]
type DecoderWrapper[T] = Callable[[Callable[[Mapping[str, Any]], T], Mapping[str, Any]], T]

_BACKOFF: Final = Backoff(first_s=0.1, base_s=0.2, cap_s=10.0)
_MAX_BATCH: Final = 32
_MAX_PROBLEM_CHARS: Final = 500
_MIN_STABLE_WATCH_S: Final = 1.0
PERSISTENT_AFTER_S: Final = 10.0


@dataclass(frozen=True, slots=True)
class WatchPolicy:
    """Watch timeouts and retry backoff. Each watch uses a random timeout between the minimum and maximum.

    The server ends each watch before `idle_timeout_s`, so only a dead connection reaches it. Bookmarks would not be
    enough: for a resource that does not change, they depend on etcd's progress notifications, ten minutes apart by default.
    """

    min_timeout_s: float = 90.0
    max_timeout_s: float = 135.0
    idle_timeout_s: float = 150.0
    page_limit: int = 500
    backoff: Backoff = _BACKOFF


def is_older(version: str, other: str) -> bool:
    """Compare two resourceVersions. Those that are not numbers have no order, so neither is older."""
    return version.isdecimal() and other.isdecimal() and int(version) < int(other)


class ObjectCache[T]:
    """Objects that can be looked up and subscribed to. A subclass keeps them current."""

    def __init__(self, resource: str) -> None:
        self.resource = resource
        self._store: Indexer[T] = Indexer()
        # The tuples are replaced and never modified, so that a handler can unsubscribe during a delivery.
        self._handlers: tuple[EventHandler[T], ...] = ()
        self._status_handlers: tuple[EventHandler[T], ...] = ()

    @cached_property
    def _log(self) -> Any:
        import structlog  # Slow to import, and a command that waits for its change rarely logs.

        return structlog.get_logger(__name__).bind(resource=self.resource)

    @cached_property
    def _metrics(self) -> Any:
        from lib.kube import metrics  # Slow to import, and a command exports none.

        return metrics

    def __len__(self) -> int:
        return len(self._store)

    def add_index(self, name: str, function: IndexFunction[T]) -> None:
        """Add an index for `by_index`. Raises ValueError if the cache is not empty."""
        self._store.add_index(name, function)

    def subscribe(self, handler: EventHandler[T], *, reads_status: bool = True) -> Callable[[], None]:
        """Call `handler` for every cached object and every later change. Return a function that unsubscribes.

        Without `reads_status`, the handler does not get the changes that are known to affect only the status.
        """
        self._handlers += (handler,)
        if reads_status:
            self._status_handlers += (handler,)
        for key, value in list(self._store.items()):
            self._call_handlers((handler,), Change(key, None, value))
        return partial(self._unsubscribe, handler)

    def _unsubscribe(self, handler: EventHandler[T]) -> None:
        self._handlers = tuple(each for each in self._handlers if each is not handler)
        self._status_handlers = tuple(each for each in self._status_handlers if each is not handler)

    def get(self, key: ObjectKey) -> T | None:
        """Return the cached object, or None if it does not exist or has never been decoded (see `undecodable`)."""
        return self._store.get(key)

    def items(self) -> Iterator[tuple[ObjectKey, T]]:
        """Iterate over the cache in arbitrary order. Do not await during iteration."""
        return self._store.items()

    def values(self) -> Iterator[T]:
        return (value for _, value in self.items())

    def by_index(self, name: str, value: Hashable) -> list[T]:
        """Return the objects with the given index value, in arbitrary order."""
        return self._store.by_index(name, value)

    def keys_by_index(self, name: str, value: Hashable) -> list[ObjectKey]:
        return self._store.keys_by_index(name, value)

    def has_index_value(self, name: str, value: Hashable) -> bool:
        """Return whether any object has the given index value, in constant time."""
        return self._store.has_index_value(name, value)

    def _notify_handlers(self, change: Change[T]) -> None:
        self._call_handlers(self._status_handlers if change.is_status_only else self._handlers, change)

    def _call_handlers(self, handlers: Iterable[EventHandler[T]], change: Change[T]) -> None:
        for handler in handlers:
            try:
                handler(change)
            except Exception:  # noqa: BLE001 - a failing handler must not affect the others
                self._metrics.SUBSCRIBER_FAILURES.labels(self.resource).inc()
                self._log.exception("event handler failed", key=str(change.key))


class Informer[T](ObjectCache[T]):
    """A cache of one resource type that stores the result of `decode` for each object.

    Changes to a key are delivered in order but may be coalesced. Handlers run in the watch loop and must not
    block.
    """

    def __init__(
        self,
        client: Client,
        ref: ResourceRef,
        decode: Callable[[Mapping[str, Any]], T],
        *,
        updates: UpdateDecoder[T] | None = None,
        namespace: str | None = None,
        label_selector: str | None = None,
        allow_filtered: bool = False,
        field_selector: str | None = None,
        policy: WatchPolicy | None = None,
        on_status: Callable[[KubeError | None], None] | None = None,
        other_versions: Iterable[str] = (),
    ) -> None:
        """`on_status` replaces failure logging and the metrics of lists.

        It receives each error, or None on success, and may raise to stop `run`.
        `other_versions` are tried in turn when the server does not serve the version of `ref`.
        """
        super().__init__(f"{ref.plural}.{ref.group}" if ref.group else ref.plural)
        self._on_status = on_status
        self.synced = asyncio.Event()
        """Set once the initial list has been stored and delivered. Never cleared."""
        self.attempted = asyncio.Event()
        """Set once the initial list has succeeded or failed. Only `refresh` clears it, until the next attempt ends."""
        self.listed = asyncio.Event()
        """Like `synced`, but cleared from `invalidate` until the next list has been delivered."""
        self.on_rollback: Callable[[], None] = lambda: None
        """Called when a list shows that the API server was restored from a backup. Must not block."""
        self.is_optional = False
        """Whether the cluster may lack the kind. Its absence is then no failure, unless it has been listed before."""
        self._interrupt: asyncio.Timeout | None = None
        self._is_refresh_due = False
        self._waiting = False
        self._latest_version = ""
        self._unseen = UnseenWrites(self._shows)
        self._client = client
        self._ref = ref
        self._next_versions = cycle((*other_versions, ref.version))
        self._decode = decode
        self._updates = updates
        self._wrapper: DecoderWrapper[T] = lambda decode, obj: decode(obj)
        self._list_options: dict[str, Any] = {
            "namespace": namespace or "",
            "label_selector": label_selector,
            "field_selector": field_selector,
        }
        self._page_options: dict[str, Any] = self._list_options | {"allow_filtered": allow_filtered}
        self._policy = policy or WatchPolicy()
        self._undecodable: dict[ObjectKey, str] = {}
        self._resume_from: str | None = None
        self._last_contact: float | None = None
        self._failure_key = ""
        self._rejected_since: float | None = None
        self._persistent_error: KubeError | None = None
        self._unlistable_handlers: list[Callable[[], None]] = []
        self._loop: asyncio.AbstractEventLoop | None = None

    @property
    def ref(self) -> ResourceRef:
        return self._ref

    def wrap_decoder(self, wrapper: DecoderWrapper[T]) -> None:
        """Decode each object with `wrapper(decode, obj)`. Call this before the informer runs."""
        self._wrapper = wrapper

    @property
    def persistent_error(self) -> KubeError | None:
        """The latest error, if the API server has answered only with errors for PERSISTENT_AFTER_S."""
        return self._persistent_error

    @property
    def is_unlistable(self) -> bool:
        """Whether the objects are unknown until someone acts. A cache outlasts errors that usually end by themselves."""
        if self._persistent_error is None:
            return False
        return not self.synced.is_set() or isinstance(self._persistent_error, Forbidden | NotFound | ResourceNotServed)

    def subscribe_unlistable(self, handler: Callable[[], None]) -> Callable[[], None]:
        """Call `handler` whenever `is_unlistable` changes. Return a function that unsubscribes."""
        self._unlistable_handlers.append(handler)
        return lambda: self._unlistable_handlers.remove(handler)

    def _set_persistent_error(self, error: KubeError | None) -> None:
        was_unlistable = self.is_unlistable
        self._persistent_error = error
        if self.is_unlistable != was_unlistable:
            for handler in tuple(self._unlistable_handlers):
                handler()

    @property
    def undecodable(self) -> Mapping[ObjectKey, str]:
        """Decode errors by key. For these objects, `get` returns the last valid version, if any."""
        return self._undecodable

    @override
    def add_index(self, name: str, function: IndexFunction[T]) -> None:
        """Add an index for `by_index`. Raises ValueError if the informer has already synced."""
        if self._last_contact is not None:
            raise ValueError(f"index {name!r} must be added before the informer runs")
        self._store.add_index(name, function)

    def contact_age_s(self) -> float:
        """Return the seconds since the cache was last known to be current, or infinity before it syncs. Thread-safe."""
        if self._last_contact is None or self._loop is None:
            return math.inf
        return self._loop.time() - self._last_contact

    def _shows(self, write: Write) -> bool:
        """Return whether the cache includes a write, or cannot tell when it will."""
        options = self._list_options
        if options["namespace"] not in ("", write.key.namespace):
            return True
        cached = self._store.version(write.key)
        if write.version is None:
            return cached is None or cached.uid != write.uid
        has_selector = options["label_selector"] or options["field_selector"]
        if has_selector and cached is None:
            return True  # Only the server knows whether the object matches. If it does not, no event comes.
        return not is_older(self._latest_version, write.version)

    def invalidate(self) -> None:
        """End the current watch or backoff and list again. The cache stays readable."""
        self.listed.clear()
        self._interrupt_wait()

    async def refresh(self) -> None:
        """Wait for a list that begins after this call. If that list fails, the watch resumes with the old cache."""
        self._is_refresh_due = True
        while self._is_refresh_due:
            self.attempted.clear()
            self._interrupt_wait()
            await self.attempted.wait()

    def _interrupt_wait(self) -> None:
        # Other requests finish first, because uvloop logs an error if a TLS handshake is cancelled.
        if self._waiting and self._interrupt is not None and not self._interrupt.expired():
            self._interrupt.reschedule(0)

    async def list_once(self) -> None:
        """Fill the cache of an informer that does not run. A kind that is not served sets `persistent_error`.

        Raises KubeError for any other failure.
        """
        tried = set()
        while self._ref.version not in tried:
            tried.add(self._ref.version)
            try:
                return await self._relist()
            except ResourceNotServed as error:
                self._persistent_error = error
                self._ref = replace(self._ref, version=next(self._next_versions))
        return None

    def assume(self, values: Mapping[ObjectKey, T]) -> None:
        """Store decoded objects in an informer that does not run, to preview what its readers would do with them."""
        for key, value in values.items():
            self._notify_handlers(self._store.put(key, self._store.build_entry(value, ObjectVersion("", ""))))

    def assume_manifest(self, obj: Mapping[str, Any]) -> None:
        """Like `assume`, for a manifest. One of another kind is left out. Raises whatever `decode` does."""
        if (obj["apiVersion"].rpartition("/")[0], obj["kind"]) == (self._ref.group, self._ref.kind):
            self.assume({ObjectKey.parse(obj): self._wrapper(self._decode, obj)})

    async def run(self) -> None:
        """List and watch until cancelled, retrying API errors with backoff."""
        with self._client.reporting_writes(self._ref, self._unseen):
            while True:
                await self._run_until_invalidated()

    async def _run_until_invalidated(self) -> None:
        interrupt = asyncio.timeout(None)
        try:
            async with interrupt as self._interrupt:
                await self._run_with_backoff()
        except TimeoutError:
            if not interrupt.expired():
                raise
        finally:
            self._interrupt = None

    async def _run_with_backoff(self) -> None:
        loop = self._loop = asyncio.get_running_loop()
        failures = 0
        while True:
            started = loop.time()
            error = await self._list_and_watch()
            stable = loop.time() - started >= _MIN_STABLE_WATCH_S
            if error is not None or not stable:
                self._metrics.WATCH_RESTARTS.labels(self.resource).inc()
            failures = 0 if stable else failures + 1
            if error is None and stable:
                continue
            delay_s = self._policy.backoff.delay_s(max(failures - 1, 0))
            if error is not None:
                delay_s = max(delay_s, error.retry_after_s or 0.0)
                self._report_failure(error, delay_s)
            self._waiting = True
            await asyncio.sleep(delay_s)

    async def _list_and_watch(self) -> KubeError | None:
        """Run one watch, listing first if necessary. Return the error that ended it, if any."""
        self._waiting = False
        try:
            if self._resume_from is None or self._is_refresh_due or not self.listed.is_set():
                await self._relist()
            else:
                await self._check_resumable()
            await self._watch()
        except Gone as error:
            self._resume_from = None
            return error
        except KubeError as error:
            if isinstance(error, ResourceNotServed):
                self._ref = replace(self._ref, version=next(self._next_versions))
            return error
        return None

    async def _check_resumable(self) -> None:
        """Raise Gone if the server is behind the cache. It would accept the watch and then send nothing."""
        try:
            async with aclosing(self._client.list_pages(self._ref, limit=1, **self._page_options)) as pages:
                self._check_version_order((await anext(pages)).resource_version)
        except Unavailable:
            self._resume_from = None  # A restored server can overtake our version before we reconnect.
            raise

    def _report_failure(self, error: KubeError, delay_s: float) -> None:
        is_first_rejection = self._rejected_since is None
        self.attempted.set()
        if error.code and not isinstance(error, Gone):
            now = asyncio.get_running_loop().time()
            if self._rejected_since is None:
                self._rejected_since = now
            if now - self._rejected_since >= PERSISTENT_AFTER_S:
                self._set_persistent_error(error)
        if self.is_optional and isinstance(error, ResourceNotServed) and not self.synced.is_set():
            if is_first_rejection:
                self._log.info("kind is not installed; waiting for it")
            return
        self._metrics.WATCH_FAILURES.labels(self.resource, type(error).__name__).inc()
        if self._on_status is not None:
            self._on_status(error)
        elif isinstance(error, Gone):
            self._log.info("resourceVersion expired; relisting", delay_s=round(delay_s, 3))
        else:
            message = "watch failed; retrying"
            self._failure_key = self._client.failure_log.record_failure(
                self._log, message, self.resource, error, delay_s=round(delay_s, 3)
            )

    async def _relist(self) -> None:
        """Fetch a full list, then replace the cache atomically."""
        self._is_refresh_due = False
        earlier_writes = self._unseen.snapshot()
        listing, version, undecodable = await self._list_all(self._policy.page_limit)
        rolled_back = is_older(version, self._latest_version) or any(
            is_older(entry.version.resource_version, cached.resource_version)
            for key, entry in listing.items()
            if entry is not None and (cached := self._store.version(key)) is not None
        )
        if rolled_back:
            self._log.warning("resourceVersion went backwards; assuming a restore from backup")
            self.on_rollback()
        changes = self._store.replace(listing)
        self._undecodable = undecodable
        self._resume_from = self._latest_version = version
        self._record_contact()
        if self._on_status is None:
            self._metrics.UNDECODABLE_OBJECTS.labels(self.resource).set(len(undecodable))
            self._metrics.count_list(self.resource)
        for change in changes:
            self._notify_handlers(change)
        # A list has every write from before it began, except those that a restore has discarded for good.
        self._unseen.release(earlier_writes)
        self.synced.set()
        self.listed.set()
        self.attempted.set()

    async def _list_all(self, limit: int) -> tuple[dict[ObjectKey, CacheEntry[T] | None], str, dict[ObjectKey, str]]:
        """Return (entries, resourceVersion, decode errors). Unchanged and undecodable objects have the entry None."""
        listing: dict[ObjectKey, CacheEntry[T] | None] = {}
        undecodable: dict[ObjectKey, str] = {}
        version = ""
        time_slice = TimeSlice()
        async with aclosing(self._client.list_pages(self._ref, limit=limit, **self._page_options)) as pages:
            async for page in pages:
                for obj in (*page.items, *page.unreadable):
                    await time_slice.yield_if_spent()
                    key, object_version = self._identify(obj)
                    listing[key] = None
                    if self._store.version(key) == object_version:
                        continue
                    decoded = self._decode_entry(key, object_version, obj)
                    if isinstance(decoded, CacheEntry):
                        listing[key] = decoded
                    else:
                        undecodable[key] = decoded
                version = page.resource_version
        return listing, version, undecodable

    async def _watch(self) -> None:
        assert self._resume_from is not None
        policy = self._policy
        events = self._client.watch(
            self._ref,
            resource_version=self._resume_from,
            timeout_s=system.uniform(policy.min_timeout_s, policy.max_timeout_s),
            idle_timeout_s=policy.idle_timeout_s,
            on_open=self._on_watch_open,
            **self._list_options,
        )
        time_slice = TimeSlice()
        batch: list[WatchEvent] = []
        async with aclosing(events):
            try:
                async for event in events:
                    batch.append(event)
                    if not event.has_more or len(batch) == _MAX_BATCH:
                        arrived, batch = batch, []
                        self._handle_events(arrived)
                        await time_slice.yield_if_spent()
            except KubeError:
                self._handle_events(batch)  # These came before the error.
                raise

    def _handle_events(self, events: Sequence[WatchEvent]) -> None:
        """Decode all events, and then store and deliver each. That is cheaper than alternating (see `next_stage`)."""
        decoded_events = [self._decode_event(event) for event in events]
        for event, decoded in zip(events, decoded_events, strict=True):
            self._handle_event(event, decoded)

    def _decode_event(self, event: WatchEvent) -> _DecodedEvent[T] | None:
        """Return None for a bookmark."""
        if event.type is WatchEventType.BOOKMARK:
            return None
        key, version = self._identify(event.object)
        if event.type is WatchEventType.DELETED:
            return _DecodedEvent(key, version, None)
        cached = None if key in self._undecodable else self._store.entry(key)
        return _DecodedEvent(key, version, self._decode_entry(key, version, event.object, cached))

    def _on_watch_open(self) -> None:
        self._record_contact()
        self._waiting = True
        if self._is_refresh_due or not self.listed.is_set():
            self._interrupt_wait()

    def _handle_event(self, event: WatchEvent, decoded: _DecodedEvent[T] | None) -> None:
        version = event.resource_version
        self._check_version_order(version)
        self._record_contact()
        if decoded is not None:
            self._store_event(decoded)
        self._resume_from = self._latest_version = version
        if decoded is not None:
            self._unseen.check(decoded.key)

    def _check_version_order(self, version: str) -> None:
        """Raise Gone if the resourceVersion decreases, which happens when the server is restored from a backup."""
        resumed = self._resume_from or ""
        if is_older(version, resumed):
            raise Gone(f"{self.resource}: resourceVersion went backwards from {resumed} to {version}")

    def _store_event(self, event: _DecodedEvent[T]) -> None:
        key, version, entry = event
        previous_error = self._undecodable.pop(key, None)
        change: Change[T] | None = None
        if entry is None:
            change = self._store.remove(key)
        elif isinstance(entry, str):
            self._undecodable[key] = entry
        elif (cached := self._store.entry(key)) is None or cached.version != version:
            change = self._store.put(key, entry, is_status_only=self._is_status_only(cached, entry.value))
        if previous_error is not None or key in self._undecodable:
            self._metrics.UNDECODABLE_OBJECTS.labels(self.resource).set(len(self._undecodable))
        if change is not None:
            self._notify_handlers(change)

    def _is_status_only(self, cached: CacheEntry[T] | None, value: T) -> bool:
        return cached is not None and self._updates is not None and self._updates.is_status_only(cached.value, value)

    def _identify(self, obj: Mapping[str, Any]) -> tuple[ObjectKey, ObjectVersion]:
        try:
            return ObjectKey.parse(obj), ObjectVersion.parse(obj)
        except (ValueError, LookupError, TypeError, AttributeError) as error:
            raise Unavailable(f"{self.resource}: received an object with invalid metadata: {error}") from error

    def _decode_entry(
        self, key: ObjectKey, version: ObjectVersion, obj: Mapping[str, Any], cached: CacheEntry[T] | None = None
    ) -> CacheEntry[T] | str:
        """Return the decoded entry, or an error message. `cached` is passed only for a watch event."""
        if isinstance(obj, UnreadableObject):
            return self._report_undecodable(key, UNREADABLE_REASON)
        if cached is not None and cached.version == version:
            return cached
        try:
            if cached is None or self._updates is None:
                return self._store.build_entry(self._wrapper(self._decode, obj), version)
            value = self._wrapper(partial(self._updates.decode, cached.value), obj)
            if self._updates.is_status_only(cached.value, value):
                return CacheEntry(value, version, cached.index_values)
            return self._store.build_entry(value, version)
        except Exception as error:  # noqa: BLE001 - whatever one object provokes, it must not stop the watch
            return self._report_undecodable(key, str(error) or type(error).__name__)

    def _report_undecodable(self, key: ObjectKey, problem: str) -> str:
        problem = problem[:_MAX_PROBLEM_CHARS]
        self._metrics.DECODE_ERRORS.labels(self.resource).inc()
        self._log.error("cannot decode object; keeping its last valid version", key=str(key), error=problem)
        return problem

    def _record_contact(self) -> None:
        self._rejected_since = None
        if self._persistent_error is not None:
            self._set_persistent_error(None)
        self._last_contact = asyncio.get_running_loop().time()
        if self._on_status is not None:
            self._on_status(None)
        if self._failure_key:
            self._client.failure_log.record_recovery(self._log, self._failure_key)
            self._failure_key = ""
