"""The reconcile loop, its retry policy, and the watches that feed its work queue."""

import asyncio
import math
from collections.abc import Awaitable, Callable, Hashable, Iterable
from contextvars import ContextVar
from dataclasses import dataclass
from functools import partial
from typing import Final, Protocol

import structlog

from controllers.runtime import metrics
from lib.base.ratelimit import Backoff
from lib.kube import own_writes
from lib.kube.errors import (
    AlreadyExists,
    Conflict,
    Forbidden,
    KubeError,
    ResourceNotServed,
    RetryableError,
    Unauthorized,
    is_access_failure,
)
from lib.kube.fencing import writes_allowed
from lib.kube.informer import Change, Informer, ObjectCache
from lib.kube.objects import ObjectKey
from lib.kube.workqueue import DEFAULT_BACKOFF, WorkQueue

_log = structlog.get_logger(__name__)


BATCH_DELAY_S: Final = 0.05
"""The pause between two reconciles of a busy zone. It is short, because an edit can wait for it in each controller."""
FOLLOW_UPS: Final = 3
"""The further reconciles that one change needs in a controller, to see its own writes and the results of the next one."""
TOLERATED_ERRORS: Final = 2
"""So many unexpected exceptions in a row are only logged, because a retry often ends them."""
_SPARE_WORKERS: Final = 2
_MAX_RECONNECT_RETRY_S: Final = 10.0
"""No event shows that the API server is reachable again, so a reconcile tries as often as an informer does."""
_MAX_CONFLICT_RETRY_S: Final = 0.5
_TRANSIENT_ERRORS: Final = (Forbidden, ResourceNotServed, Unauthorized)
"""kube-apiserver returns these briefly after startup, until it has loaded RBAC rules, CRDs and tokens."""


@dataclass(frozen=True, slots=True)
class Requeue:
    """A request to reconcile the key again after `after_s` seconds."""

    after_s: float


@dataclass(frozen=True, slots=True)
class Blocked[K: Hashable]:
    """A key whose reconciles keep failing for lack of access to the API, so that no status can report it.

    `duration_s` ends at the latest failure. The backoff after it must not make a short outage look long.
    """

    key: K
    message: str
    since: float
    duration_s: float


def _longest_duration_s[K: Hashable](blocked: dict[K, Blocked[K]]) -> float:
    return max((each.duration_s for each in tuple(blocked.values())), default=0.0)


@dataclass(frozen=True, slots=True)
class UnexpectedErrors:
    """The unexpected exceptions of a key since its last successful reconcile. `kind` is the class of the latest."""

    count: int = 0
    kind: str = ""

    @property
    def message(self) -> str:
        """What the object's status must report, or an empty string while the errors are tolerated."""
        if self.count <= TOLERATED_ERRORS:
            return ""
        # Tenants read statuses, and the text of an exception can contain a credential.
        return f"Reconciliation keeps failing with an unexpected error ({self.kind}). See the manager logs."


_NO_ERRORS: Final = UnexpectedErrors()
_EARLIER_ERRORS: Final = ContextVar("earlier_errors", default=_NO_ERRORS)


def earlier_errors() -> UnexpectedErrors:
    """Return the errors of the key that the current task reconciles.

    A reconcile that can still fail after it has written a status must keep their `message` in that status. Otherwise,
    it and `report_error` would overwrite each other, and each write would trigger the next reconcile.
    """
    return _EARLIER_ERRORS.get()


class Controller[K: Hashable]:
    """A worker pool that calls `reconcile(key)` for each queued key, never concurrently for the same key.

    One namespace can occupy `workers` workers. A few more serve the other namespaces meanwhile.

    After a reconcile, its key waits until the informers show what it wrote (see `lib.kube.own_writes`).

    The key then waits `batch_delay_s`, so that the events of a burst share the next one. An idle key
    is reconciled at once, and so are its next `follow_ups` events. A lone change therefore never waits.

    Set `replaces_requeues` if every reconcile returns the time of all work that is still due. It then cancels the
    requeue of an earlier reconcile, whose work it has done.

    With `initial_cost`, the keys that are enqueued before `run` are reconciled in the background, the cheapest first.
    A change then does not wait for the initial pass over every object. `queue.add` exempts a key from this.

    While a key keeps raising unexpected exceptions, `report_error(key, message)` follows each, to write the message to
    the object's status. Write conflicts and API outages do not count. After a success, one more reconcile removes it.
    """

    def __init__(
        self,
        name: str,
        reconcile: Callable[[K], Awaitable[Requeue | None]],
        *,
        workers: int = 4,
        retry: Backoff = DEFAULT_BACKOFF,
        batch_delay_s: float = 0.0,
        follow_ups: int = 0,
        replaces_requeues: bool = False,
        initial_cost: Callable[[K], int] | None = None,
        on_blocked: Callable[[Blocked[K]], None] | None = None,
        report_error: Callable[[K, str], Awaitable[None]] | None = None,
        stop_grace_s: float = 3.0,
    ) -> None:
        if workers < 1:
            raise ValueError(f"workers must be at least 1, got {workers}")
        self.name = name
        self.queue: WorkQueue[K] = WorkQueue(retry, namespace_limit=workers, cooldown_skips=follow_ups)
        self._reconcile = reconcile
        self._workers = workers
        self._batch_delay_s = batch_delay_s
        self._replaces_requeues = replaces_requeues
        self._initial_cost = initial_cost
        self._initial_keys: dict[K, None] = {}
        self._on_blocked = on_blocked
        self._blocked: dict[K, Blocked[K]] = {}
        self._report_error = report_error
        self._errors: dict[K, UnexpectedErrors] = {}
        self._stop_grace_s = stop_grace_s
        self._stopping = False
        self._log = _log.bind(controller=name)
        self._duration = metrics.RECONCILE_SECONDS.labels(name)
        self._active = metrics.ACTIVE_WORKERS.labels(name)
        for kind in ("Forbidden", "Unavailable", "Unexpected"):
            metrics.RECONCILE_ERRORS.labels(name, kind)  # `rate` misses the first event of a series that had no zero.
        metrics.WORKQUEUE_DEPTH.labels(name).set_function(self.queue.__len__)
        # The registry outlives a leader term, so it must not refer to the controller and its caches.
        metrics.BLOCKED_SECONDS.labels(name).set_function(partial(_longest_duration_s, self._blocked))

    def enqueue(self, key: K) -> None:
        if self._initial_cost is not None:
            self._initial_keys[key] = None
        else:
            self.queue.add(key)

    def _start_initial_pass(self) -> None:
        if self._initial_cost is None:
            return
        for key in sorted(self._initial_keys, key=self._initial_cost):
            self.queue.add_background(key)
        self._initial_cost = None
        self._initial_keys.clear()

    async def run(self) -> None:
        """Process keys until cancelled, then give running reconciles `stop_grace_s` to finish."""
        self._stopping = False
        self._start_initial_pass()
        running: set[asyncio.Task[None]] = set()
        semaphore = asyncio.Semaphore(self._workers + _SPARE_WORKERS)
        try:
            while True:
                await semaphore.acquire()
                task = asyncio.create_task(self._process(await self.queue.get()))
                running.add(task)
                task.add_done_callback(running.discard)
                task.add_done_callback(lambda _: semaphore.release())
        finally:
            await self._drain(running)
            self._blocked.clear()

    async def _drain(self, running: set[asyncio.Task[None]]) -> None:
        if running:
            await asyncio.wait(running, timeout=self._stop_grace_s)
        self._stopping = True
        if unfinished := set(running):
            if self._stop_grace_s:  # Pollers have none, and expect to be cancelled.
                self._log.warning("shutdown grace period expired; cancelling reconciles", count=len(unfinished))
            for task in unfinished:
                task.cancel()
            await asyncio.wait(unfinished)

    async def _process(self, key: K) -> None:
        loop = asyncio.get_running_loop()
        started = loop.time()
        self._active.inc()
        if self._replaces_requeues:
            self.queue.cancel_delay(key)
        try:
            with own_writes.collect() as writes:
                await self._reconcile_once(key)
        finally:
            self._active.dec()
            self._duration.observe(loop.time() - started)
            self.queue.done(key, cooldown_s=self._batch_delay_s, writes=writes)

    async def _reconcile_once(self, key: K) -> None:
        """Reconcile a key, logging any error and scheduling its retry."""
        _EARLIER_ERRORS.set(self._errors.get(key, _NO_ERRORS))
        try:
            requeue = await self._reconcile(key)
        except (Conflict, AlreadyExists) as error:
            self._record_error(key, error)
            delay_s = self.queue.retry(key, max_delay_s=_MAX_CONFLICT_RETRY_S)
            self._log.debug("write conflict; retrying", key=str(key), message=error.message, delay_s=delay_s)
        except RetryableError as error:
            self._record_error(key, error)
            has_response = bool(error.code)
            max_delay_s = math.inf if has_response else _MAX_RECONNECT_RETRY_S
            delay_s = self.queue.retry(key, min_delay_s=error.retry_after_s or 0.0, max_delay_s=max_delay_s)
            self._log.warning(
                "API server unavailable; retrying", key=str(key), message=error.message, delay_s=round(delay_s, 3)
            )
        except _TRANSIENT_ERRORS as error:
            self._record_error(key, error)
            delay_s = self.queue.retry(key)
            self._log.warning(
                "API server rejected the request; retrying",
                key=str(key),
                message=error.message,
                delay_s=round(delay_s, 3),
            )
        except asyncio.CancelledError as error:
            if self._stopping or not writes_allowed():
                raise
            await self._retry_unexpected(key, error)  # An awaited future was cancelled, not this task.
        except Exception as error:  # noqa: BLE001 - one failing key must not stop the worker
            await self._retry_unexpected(key, error)
        else:
            self._blocked.pop(key, None)
            self.queue.forget(key)
            if self._errors.pop(key, _NO_ERRORS).message:
                self.queue.add(key)
            if requeue is not None:
                self.queue.add_after(key, requeue.after_s)

    async def _retry_unexpected(self, key: K, error: BaseException) -> None:
        self._record_error(key, error)
        delay_s = self.queue.retry(key)
        self._log.error("reconcile failed", key=str(key), delay_s=round(delay_s, 3), exc_info=error)
        if self._report_error is None:
            return
        errors = UnexpectedErrors(earlier_errors().count + 1, type(error).__name__)
        self._errors[key] = errors
        if not errors.message:
            return
        try:
            await self._report_error(key, errors.message)
        except Exception as failure:  # noqa: BLE001 - the next failed reconcile tries again
            self._log.warning("cannot report the failed reconcile", key=str(key), kind=type(failure).__name__)

    def _record_error(self, key: K, error: BaseException) -> None:
        kind = type(error).__name__ if isinstance(error, KubeError) else "Unexpected"
        metrics.RECONCILE_ERRORS.labels(self.name, kind).inc()
        if not is_access_failure(error):
            self._blocked.pop(key, None)
            return
        now = asyncio.get_running_loop().time()
        since = self._blocked[key].since if key in self._blocked else now
        self._blocked[key] = Blocked(key, str(error), since, now - since)
        if self._on_blocked is not None:
            self._on_blocked(self._blocked[key])


class EventSource[T](Protocol):
    """An informer or a channel."""

    def subscribe(self, handler: Callable[[T], None]) -> Callable[[], None]:
        """Call `handler` for every event, and return the function that unsubscribes it."""


class Channel[T]:
    """A source of events that originate in this process rather than in the API server."""

    def __init__(self) -> None:
        self._handlers: list[Callable[[T], None]] = []

    def subscribe(self, handler: Callable[[T], None]) -> Callable[[], None]:
        self._handlers.append(handler)
        return lambda: self._handlers.remove(handler)

    def publish(self, event: T) -> None:
        for handler in self._handlers:
            handler(event)


class Watches:
    """A group of event subscriptions that are closed together."""

    def __init__(self) -> None:
        self._unsubscribes: list[Callable[[], None]] = []

    def watch[T, K: Hashable](
        self,
        source: EventSource[T],
        keys: Callable[[T], Iterable[K]],
        controller: Controller[K],
        *,
        delay_s: float = 0.0,
    ) -> None:
        """Enqueue `keys(event)` on the controller for every event of the source. Events within `delay_s` share a reconcile."""
        self._unsubscribes.append(source.subscribe(_enqueuer(keys, controller, delay_s)))

    def watch_specs[T, K: Hashable](
        self, cache: ObjectCache[T], keys: Callable[[Change[T]], Iterable[K]], controller: Controller[K]
    ) -> None:
        """Like `watch`, for `keys` that need no event when only an object's status has changed."""
        self._unsubscribes.append(cache.subscribe(_enqueuer(keys, controller), reads_status=False))

    def on_delete[T](self, informer: Informer[T], handler: Callable[[ObjectKey], None]) -> None:
        """Call `handler` with the key of every object that is removed from the informer's cache."""
        self._unsubscribes.append(
            informer.subscribe(lambda change: handler(change.key) if change.new is None else None, reads_status=False)
        )

    def close(self) -> None:
        """Unsubscribe from all sources."""
        while self._unsubscribes:
            self._unsubscribes.pop()()


def _enqueuer[T, K: Hashable](
    keys: Callable[[T], Iterable[K]], controller: Controller[K], delay_s: float = 0.0
) -> Callable[[T], None]:
    def handle(event: T) -> None:
        for key in keys(event):
            if delay_s:
                controller.queue.add_after(key, delay_s)
            else:
                controller.enqueue(key)

    return handle


def same_cost(_: object) -> int:
    """The `initial_cost` of a controller whose keys need about the same work."""
    return 1


def own_key[T](change: Change[T]) -> tuple[ObjectKey]:
    """Map a change to the key of the changed object."""
    return (change.key,)


def old_and_new[T](change: Change[T]) -> list[T]:
    """Return the versions of the object before and after the change, omitting one that does not exist."""
    return [obj for obj in (change.old, change.new) if obj is not None]


def has_changed[T](change: Change[T], read: Callable[[T], object]) -> bool:
    """Return whether an event creates or deletes an object, or changes the fields that `read` returns."""
    return change.old is None or change.new is None or read(change.old) != read(change.new)
