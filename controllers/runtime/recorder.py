"""Best-effort recording of core/v1 Events.

Repeats increment an existing Event's count. Under load, Events are dropped instead of delaying reconciles or
flooding the API server.
"""

import asyncio
import socket
from collections import OrderedDict
from collections.abc import Callable, Hashable
from dataclasses import dataclass, replace
from datetime import datetime
from enum import StrEnum
from typing import Any, Final

import structlog
from cachetools import LRUCache

from controllers.runtime import metrics
from lib.base import system
from lib.base.ratelimit import Backoff, TokenBucket
from lib.base.timestamp import format_time, utc_now
from lib.kube.client import Client
from lib.kube.errors import KubeError, NotFound, RetryableError
from lib.kube.objects import ObjectKey, ObjectReference, ResourceRef

_log = structlog.get_logger(__name__)

EVENTS: Final = ResourceRef("", "v1", "events", "Event")

_CLUSTER_SCOPE_NAMESPACE: Final = "default"
_MAX_MESSAGE_CHARS: Final = 1024
_MAX_NAME_CHARS: Final = 253
_CACHE_SIZE: Final = 4096
_MAX_ATTEMPTS: Final = 5
_RETRY: Final = Backoff(first_s=0.5, base_s=1.0, cap_s=10.0)


class EventType(StrEnum):
    """The severity of an Event."""

    NORMAL = "Normal"
    WARNING = "Warning"


@dataclass(frozen=True, slots=True)
class EventPolicy:
    """Queue size, global and per-object rate limits, and the window for aggregating repeats.

    The `object_` limits apply to the Normal Events and the Warnings of an object separately, so that the steps of a few
    quick edits do not suppress a Warning.

    The `normal_` limits apply to the Normal Events of one reason and kind of object in one namespace. Without them, a
    bulk load writes more Events than RecordSets, and they delay every Warning. The `routine_` limits apply in the same way
    to `EventRecorder.routine_event`.
    """

    max_pending: int = 2000
    rate_per_s: float = 50.0
    burst: int = 200
    object_rate_per_s: float = 1 / 60
    object_burst: int = 25
    normal_rate_per_s: float = 2.0
    normal_burst: int = 200
    routine_rate_per_s: float = 0.1
    routine_burst: int = 10
    repeat_window_s: float = 600.0


@dataclass(frozen=True, slots=True)
class _EventKey:
    """The fields that identify repeats of an Event."""

    regarding: ObjectReference
    type: EventType
    reason: str
    message: str
    related: ObjectReference | None


@dataclass(slots=True)
class _PendingEvent:
    """Occurrences of an Event that have not been written yet."""

    first: datetime
    last: datetime
    count: int = 1


@dataclass(slots=True)
class _RecordedEvent:
    """An Event that has been written, and its stored count."""

    key: ObjectKey
    count: int
    recorded_at: float


class _KeyedRateLimit:
    """A token bucket for each key. Beyond _CACHE_SIZE keys, the least recently used one is forgotten."""

    def __init__(self, rate_per_s: float, burst: int) -> None:
        self._rate_per_s = rate_per_s
        self._burst = burst
        self._buckets: LRUCache[int, TokenBucket] = LRUCache(_CACHE_SIZE)

    def try_acquire(self, key: Hashable) -> bool:
        now = asyncio.get_running_loop().time()
        digest = hash(key)  # The keys would take more memory than their buckets. A collision only shares a limit.
        bucket = self._buckets.get(digest)
        if bucket is None:
            bucket = self._buckets[digest] = TokenBucket(self._rate_per_s, self._burst, now)
        return bucket.try_acquire(now)


class EventRecorder:
    """An asynchronous Event writer. `event` queues Events and `run` writes them.

    `find_uid` returns the UID of a referenced object, or "" if the object is unknown. `kubectl describe` selects Events
    by UID, but a provider knows only the names of Zones and RecordSets. The recorder adds the UID for such callers.
    """

    def __init__(
        self,
        client: Client,
        component: str,
        *,
        instance: str | None = None,
        policy: EventPolicy | None = None,
        clock: Callable[[], datetime] = utc_now,
        is_for_source: Callable[[ObjectKey], bool] = lambda _: False,
        find_uid: Callable[[ObjectReference], str] = lambda _: "",
    ) -> None:
        self._client = client
        self._component = component
        self._instance = instance or socket.gethostname()
        self._policy = policy or EventPolicy()
        self._clock = clock
        self._is_for_source = is_for_source
        self._find_uid = find_uid
        self._pending: OrderedDict[_EventKey, _PendingEvent] = OrderedDict()
        self._recorded: LRUCache[_EventKey, _RecordedEvent] = LRUCache(_CACHE_SIZE)
        self._object_limit = _KeyedRateLimit(self._policy.object_rate_per_s, self._policy.object_burst)
        self._normal_limit = _KeyedRateLimit(self._policy.normal_rate_per_s, self._policy.normal_burst)
        self._routine_limit = _KeyedRateLimit(self._policy.routine_rate_per_s, self._policy.routine_burst)
        self._wake = asyncio.Event()

    def event(
        self,
        regarding: ObjectReference,
        type: EventType | str,  # noqa: A002 - matches the Event field name
        reason: str,
        message: str,
        related: ObjectReference | None = None,
    ) -> None:
        """Queue an Event about `regarding`, optionally referencing a `related` object."""
        regarding = self._with_uid(regarding)
        if related is not None:
            related = self._with_uid(related)
        event_key = _EventKey(regarding, EventType(type), reason, message[:_MAX_MESSAGE_CHARS], related)
        now, group = self._clock(), (regarding.namespace, regarding.kind, reason)
        if (pending := self._pending.get(event_key)) is not None:
            pending.count += 1
            pending.last = now
        elif len(self._pending) >= self._policy.max_pending:
            metrics.EVENTS_DROPPED.labels("queue full").inc()
        elif not self._object_limit.try_acquire((regarding, event_key.type)):
            metrics.EVENTS_DROPPED.labels("too many about one object").inc()
        elif event_key.type is EventType.NORMAL and not self._normal_limit.try_acquire(group):
            metrics.EVENTS_DROPPED.labels("too many in one namespace").inc()
        else:
            self._pending[event_key] = _PendingEvent(now, now)
            self._wake.set()

    def routine_event(
        self,
        regarding: ObjectReference,
        reason: str,
        message: str,
        related: ObjectReference | None = None,
        severity: EventType = EventType.NORMAL,
    ) -> None:
        """Queue an Event that every object of a bulk change would get. Only a few of these are recorded."""
        if self._routine_limit.try_acquire((regarding.namespace, regarding.kind, reason, severity)):
            self.event(regarding, severity, reason, message, related)

    def step_event(self, record_set: ObjectReference, reason: str, message: str, zone: ObjectReference) -> None:
        """Queue a Normal Event about one step of a change, unless the RecordSet is generated and reports only outcomes."""
        if not self._is_for_source(ObjectKey(record_set.namespace, record_set.name)):
            self.event(record_set, EventType.NORMAL, reason, message, zone)

    async def run(self) -> None:
        """Write Events until cancelled. Events still queued at that point are dropped."""
        loop = asyncio.get_running_loop()
        bucket = TokenBucket(self._policy.rate_per_s, self._policy.burst, loop.time())
        while True:
            await self._wake.wait()
            while self._pending:
                await asyncio.sleep(bucket.reserve(loop.time()))
                event_key, pending = self._pending.popitem(last=False)
                await self._write_with_retry(event_key, pending)
            self._wake.clear()

    def _with_uid(self, reference: ObjectReference) -> ObjectReference:
        return reference if reference.uid else replace(reference, uid=self._find_uid(reference))

    async def _write_with_retry(self, event_key: _EventKey, pending: _PendingEvent) -> None:
        for attempt in range(_MAX_ATTEMPTS):
            try:
                await self._write(event_key, pending)
                return
            except RetryableError as error:
                await asyncio.sleep(max(_RETRY.delay_s(attempt), error.retry_after_s or 0.0))
            except KubeError as error:
                # The namespace may be terminating, or RBAC may forbid Events there.
                metrics.EVENTS_DROPPED.labels("refused").inc()
                _log.debug("event rejected", reason=event_key.reason, error=type(error).__name__, message=error.message)
                return
        metrics.EVENTS_DROPPED.labels("api unavailable").inc()

    async def _write(self, event_key: _EventKey, pending: _PendingEvent) -> None:
        now = asyncio.get_running_loop().time()
        cached = self._recorded.get(event_key)
        if cached is not None and now - cached.recorded_at <= self._policy.repeat_window_s:
            count = cached.count + pending.count
            patch = {"count": count, "lastTimestamp": format_time(pending.last)}
            try:
                await self._client.patch_merge(EVENTS, patch, namespace=cached.key.namespace, name=cached.key.name)
            except NotFound:
                pass  # The Event has expired; create a new one.
            else:
                self._recorded[event_key] = _RecordedEvent(cached.key, count, now)
                return
        manifest = self._build_event(event_key, pending)
        await self._client.create(EVENTS, manifest)
        self._recorded[event_key] = _RecordedEvent(ObjectKey.parse(manifest), pending.count, now)

    def _build_event(self, event_key: _EventKey, pending: _PendingEvent) -> dict[str, Any]:
        regarding = event_key.regarding
        suffix = f".{system.token_hex(8)}"
        name = regarding.name[: _MAX_NAME_CHARS - len(suffix)].rstrip(".-") + suffix
        manifest: dict[str, Any] = {
            "apiVersion": EVENTS.api_version,
            "kind": EVENTS.kind,
            "metadata": {"namespace": regarding.namespace or _CLUSTER_SCOPE_NAMESPACE, "name": name},
            "involvedObject": regarding.dump(),
            "type": event_key.type.value,
            "reason": event_key.reason,
            "message": event_key.message,
            "count": pending.count,
            "firstTimestamp": format_time(pending.first),
            "lastTimestamp": format_time(pending.last),
            "source": {"component": self._component},
            "reportingComponent": self._component,
            "reportingInstance": self._instance,
        }
        if event_key.related is not None:
            manifest["related"] = event_key.related.dump()
        return manifest
