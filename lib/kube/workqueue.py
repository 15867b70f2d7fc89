"""A deduplicating work queue with delays and per-key backoff, modelled on client-go. Not thread-safe."""

import asyncio
import heapq
import math
from collections import Counter, OrderedDict, deque
from collections.abc import Awaitable, Callable, Hashable
from itertools import count
from typing import Final

import structlog

from lib.base.ratelimit import Backoff
from lib.kube import own_writes
from lib.kube.errors import KubeError
from lib.kube.objects import ObjectKey

_log = structlog.get_logger(__name__)


DEFAULT_BACKOFF: Final = Backoff(first_s=0.2, base_s=1.0, cap_s=300.0)
_POOL_BACKOFF: Final = Backoff(first_s=0.1, base_s=0.5, cap_s=60.0)
BACKGROUND_LIMIT: Final = 2
"""More background keys at once would slow every step of a change. With only one, a slow key would stop all others."""


def _namespace_of(key: Hashable) -> str:
    return key.namespace if isinstance(key, ObjectKey) else ""


class WorkQueue[K: Hashable]:
    """A FIFO queue of keys in which each key is processed by at most one worker at a time.

    A key that is added during processing is requeued by `done`. If a key is scheduled twice, the earlier time
    wins.

    At most `namespace_limit` ObjectKeys of one namespace are ready or being processed. The rest wait in that
    namespace's backlog, so they delay nobody else. Keys of other types count as one namespace.

    Adding a key ends its cooldown, up to `cooldown_skips` times. It regains them when a cooldown passes without an addition.
    """

    def __init__(
        self, retry: Backoff = DEFAULT_BACKOFF, namespace_limit: float = math.inf, cooldown_skips: int = 0
    ) -> None:
        self._retry = retry
        self._namespace_limit = namespace_limit
        self._admitted: Counter[str] = Counter()
        self._backlogs: dict[str, deque[K]] = {}
        self._ready: asyncio.Queue[K] = asyncio.Queue()
        self._queued: set[K] = set()
        self._processing: set[K] = set()
        self._dirty: set[K] = set()
        self._background: OrderedDict[K, None] = OrderedDict()
        self._started_background: set[K] = set()
        self._cooldown_skips = cooldown_skips
        self._cooldowns: dict[K, asyncio.TimerHandle] = {}
        self._skipped: Counter[K] = Counter()
        self._due: dict[K, float] = {}
        self._heap: list[tuple[float, int, K]] = []
        self._sequence = count()
        self._timer: asyncio.TimerHandle | None = None
        self._timer_due = math.inf
        self._failures: dict[K, int] = {}

    def __len__(self) -> int:
        """Return the number of keys awaiting processing, excluding delayed keys."""
        return len(self._queued) + len(self._dirty) + len(self._background)

    @property
    def idle(self) -> bool:
        """Whether no key is queued or being processed."""
        return not self._queued and not self._processing

    def is_waiting(self, key: K) -> bool:
        """Return whether a key was added since `get` last returned it. Delayed and background keys do not count."""
        return key in self._queued or key in self._dirty

    def add(self, key: K, *, is_urgent: bool = False) -> None:
        """Enqueue a key unless it is already queued. An urgent one goes to the front of its namespace's backlog."""
        self._background.pop(key, None)
        if key in self._processing:
            self._dirty.add(key)
            self._try_skip_cooldown(key)
        elif key not in self._queued:
            self._queued.add(key)
            self._admit(key, is_urgent=is_urgent)

    def add_background(self, key: K) -> None:
        """Enqueue a key that probably needs no work. Such keys enter the queue a few at a time, so `add` overtakes them."""
        if key not in self._queued:
            self._background[key] = None
            self._start_background()

    def _start_background(self) -> None:
        while self._background and len(self._started_background) < BACKGROUND_LIMIT:
            key = next(iter(self._background))
            self._started_background.add(key)
            self.add(key)

    def _admit(self, key: K, *, is_urgent: bool) -> None:
        namespace = _namespace_of(key)
        if self._admitted[namespace] < self._namespace_limit:
            self._admitted[namespace] += 1
            self._ready.put_nowait(key)
        elif is_urgent:
            self._backlogs.setdefault(namespace, deque()).appendleft(key)
        else:
            self._backlogs.setdefault(namespace, deque()).append(key)

    def _admit_next(self, namespace: str) -> None:
        """Give the place of a finished key to the next one in its namespace's backlog."""
        if backlog := self._backlogs.get(namespace):
            self._ready.put_nowait(backlog.popleft())
            return
        self._backlogs.pop(namespace, None)
        self._admitted[namespace] -= 1
        if not self._admitted[namespace]:
            del self._admitted[namespace]

    def add_after(self, key: K, delay_s: float) -> None:
        """Enqueue a key after `delay_s`, unless it is already scheduled earlier."""
        if delay_s <= 0:
            self.add(key)
            return
        due = asyncio.get_running_loop().time() + delay_s
        if due < self._due.get(key, math.inf):
            self._due[key] = due
            heapq.heappush(self._heap, (due, next(self._sequence), key))
            self._schedule_timer()

    def cancel_delay(self, key: K) -> None:
        """Undo `add_after`. A key that is already queued stays queued."""
        self._due.pop(key, None)

    def retry(self, key: K, *, min_delay_s: float = 0.0, max_delay_s: float = math.inf) -> float:
        """Record a failure and requeue the key with backoff, clamped to the given bounds. Return the delay."""
        failures = self._failures.get(key, 0)
        self._failures[key] = failures + 1
        delay_s = max(min(self._retry.delay_s(failures), max_delay_s), min_delay_s)
        self.add_after(key, delay_s)
        return delay_s

    def forget(self, key: K) -> None:
        """Reset the key's backoff."""
        self._failures.pop(key, None)

    async def get(self) -> K:
        """Wait for the next key. The caller must call `done` after processing it."""
        key = await self._ready.get()
        self._queued.discard(key)
        self._processing.add(key)
        return key

    def done(self, key: K, *, cooldown_s: float = 0.0, writes: own_writes.OwnWrites | None = None) -> None:
        """Finish processing a key, and give its place to the next one.

        `get` does not return it again until the informers show its `writes`, and for `cooldown_s` after that. Only the
        cooldown can be skipped.
        """
        self._admit_next(_namespace_of(key))
        self._started_background.discard(key)
        self._start_background()
        if writes is None:
            self._cool_down(key, cooldown_s)
        else:
            writes.call_when_cached(lambda: self._cool_down(key, cooldown_s))

    def _cool_down(self, key: K, cooldown_s: float) -> None:
        if cooldown_s > 0:
            self._cooldowns[key] = asyncio.get_running_loop().call_later(cooldown_s, self._release, key)
            self._try_skip_cooldown(key)
        else:
            self._release(key)

    def _try_skip_cooldown(self, key: K) -> None:
        is_waiting = key in self._dirty and key in self._cooldowns
        if is_waiting and self._skipped[key] < self._cooldown_skips:
            self._skipped[key] += 1
            self._cooldowns[key].cancel()
            self._release(key)

    def _release(self, key: K) -> None:
        self._cooldowns.pop(key, None)
        self._processing.discard(key)
        if key in self._dirty:
            self._dirty.discard(key)
            self.add(key)
        else:
            self._skipped.pop(key, None)
        self._ready.task_done()

    async def join(self) -> None:
        """Wait until no key is queued or being processed. Delayed keys do not count."""
        await self._ready.join()

    def _schedule_timer(self) -> None:
        """Keep one timer for the earliest delay."""
        due = self._heap[0][0]
        # Track the deadline here, because uvloop's handle for a past time has no `when()`.
        if due < self._timer_due:
            if self._timer is not None:
                self._timer.cancel()
            self._timer, self._timer_due = asyncio.get_running_loop().call_at(due, self._on_timer), due

    def _on_timer(self) -> None:
        self._timer, self._timer_due = None, math.inf
        now = asyncio.get_running_loop().time()
        while self._heap and self._heap[0][0] <= now:
            due, _, key = heapq.heappop(self._heap)
            if self._due.get(key) == due:  # Skip entries that were superseded by an earlier deadline.
                del self._due[key]
                self.add(key)
        if self._heap:
            self._schedule_timer()


class WorkerPool[K: Hashable](WorkQueue[K]):
    """A work queue that calls `handler` for each key and retries failures with backoff.

    A call sees the API writes of the previous one for its key (see `lib.kube.own_writes`).
    Exceptions other than `expected_errors` are logged with a traceback.
    """

    def __init__(
        self,
        name: str,
        handler: Callable[[K], Awaitable[None]],
        format_key: Callable[[K], str] = str,
        expected_errors: tuple[type[Exception], ...] = (KubeError, OSError),
    ) -> None:
        super().__init__(_POOL_BACKOFF)
        self._name = name
        self._handler = handler
        self._format_key = format_key
        self._expected_errors = expected_errors

    async def run(self, workers: int = 1) -> None:
        """Process keys until cancelled."""
        async with asyncio.TaskGroup() as group:
            for _ in range(workers):
                group.create_task(self._work())

    async def _work(self) -> None:
        while True:
            key = await self.get()
            try:
                with own_writes.collect() as writes:
                    await self._handler(key)
            except Exception as error:  # noqa: BLE001 - one failing key must not stop the others
                self._handle_error(key, error)
            else:
                self.forget(key)
            finally:
                self.done(key, writes=writes)
            await asyncio.sleep(0)  # get() does not yield to the event loop while there is a backlog

    def _handle_error(self, key: K, error: Exception) -> None:
        retry_after_s = error.retry_after_s if isinstance(error, KubeError) else None
        self.retry(key, min_delay_s=retry_after_s or 0.0)
        log = _log.bind(work=self._name, key=self._format_key(key))
        if isinstance(error, self._expected_errors):
            log.warning("work item failed; retrying", error=type(error).__name__, message=str(error))
        else:
            log.error("work item failed unexpectedly; retrying", exc_info=error)
