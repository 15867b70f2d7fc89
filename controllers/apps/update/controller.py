"""The reconcile loop that applies queued updates, rolls back unfinished ones and expires challenge records."""

import asyncio
import math
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import groupby
from typing import Final

import structlog
from dns.rcode import Rcode

from controllers.api.group import RECORD_SETS
from controllers.api.record_set import RecordSet, parse_record_set
from controllers.api.update_key import DYNAMIC_LABEL, UNDO_ANNOTATION, UpdateKey
from controllers.api.zone_unit import ZoneUnit
from controllers.apps.update.keys import KeyStore
from controllers.apps.update.message import Record, RejectedError
from controllers.apps.update.notes import Comments
from controllers.apps.update.plan import (
    Changes,
    RRsetKey,
    check_prerequisites,
    plan_comments,
    plan_updates,
    require_exact_result,
)
from controllers.apps.update.publication import Progress, can_acknowledge, find_progress
from controllers.apps.update.timing import BRIEF_WAIT_S, PENDING_WAIT_S, RETRY_S, TIMEOUT_S
from controllers.apps.update.view import (
    SCOPE_INDEX,
    UNFINISHED_INDEX,
    Scope,
    UpdateContext,
    ZoneView,
    dynamic_scopes,
    is_unfinished,
    read_content,
    read_origins,
)
from controllers.apps.update.writer import PendingError, Transaction, read_undo_log
from controllers.runtime.controller import Controller, Requeue, Watches
from lib.base import system
from lib.base.fairness import TimeSlice
from lib.kube import own_writes
from lib.kube.errors import BadRequest, Forbidden, Invalid, KubeError, TooLarge
from lib.kube.informer import Change

WORKERS: Final = 64
WORKERS_PER_NAMESPACE: Final = 16
"""A worker waits for publication, so one tenant's stalled zones could otherwise occupy them all."""
_DENIALS: Final = (BadRequest, Forbidden, Invalid, TooLarge)

_log = structlog.get_logger(__name__)


@dataclass(slots=True, eq=False)
class Update:
    """An authorized update. `result` receives None on success.

    Attributes:
        exact: Whether the update fails instead of skipping records. See `require_exact_result`.
        comments: The new comments of RRsets. All others keep theirs.
    """

    key: UpdateKey
    prerequisites: list[Record]
    records: list[Record]
    exact: bool = False
    comments: Mapping[RRsetKey, Comments] = field(default_factory=dict)
    result: asyncio.Future[RejectedError | None] = field(default_factory=asyncio.Future)
    ignored: set[Record] = field(default_factory=set)
    received_at: float = field(default_factory=system.monotonic)

    @property
    def waits_until_served(self) -> bool:
        return self.key.spec.respond_when == "Served"

    def finish(self, result: RejectedError | None) -> None:
        """Deliver the first result, unless the task that waits for it was cancelled."""
        if not self.result.done():
            self.result.set_result(result)


class UpdateReconciler:
    """The only writer of dynamic RecordSets. Its queue key is a Scope."""

    def __init__(self, context: UpdateContext, keys: KeyStore) -> None:
        self._context = context
        self._keys = keys
        self._queues: dict[Scope, list[Update]] = {}
        self._stale: set[Scope] = set()
        """Scopes with a write that the cache may not show."""
        self._answered: dict[Scope, Collection[RRsetKey]] = {}
        """The RRsets of the last transaction that had an undo log and was answered once stored."""
        self._waiters: dict[Scope, asyncio.Event] = {}
        self._expiry_retry_at: dict[Scope, float] = {}
        self._busy: Counter[str] = Counter()
        self._postponed: dict[Scope, None] = {}
        """Scopes that wait for one of their namespace's workers, oldest first."""
        self.controller = Controller("update", self.reconcile, workers=WORKERS)
        self._watches = Watches()
        self._watches.watch(context.record_sets, self._scopes_for_record_set, self.controller)
        self._watches.watch(context.all_units, self._scopes_for_unit, self.controller)
        self._watches.watch(keys.informer, _scopes_for_key, self.controller)

    def close(self) -> None:
        self._watches.close()
        for batch in self._queues.values():
            _fail(batch, RejectedError("The gateway is stopping.", Rcode.SERVFAIL))

    def submit(self, update: Update) -> None:
        self._queues.setdefault(Scope.of(update.key), []).append(update)
        self.controller.enqueue(Scope.of(update.key))

    async def reconcile(self, scope: Scope) -> Requeue | None:
        if self._busy[scope.namespace] >= WORKERS_PER_NAMESPACE:
            self._postponed[scope] = None
            return None
        self._postponed.pop(scope, None)
        if not self._keys.informer.by_index(SCOPE_INDEX, scope):
            self._answered.pop(scope, None)
        self._busy[scope.namespace] += 1
        batch = self._queues.pop(scope, [])
        try:
            await self._recover(scope)
            # A failure to publish rolls back a whole transaction, so it must not contain updates that were answered.
            for _, updates in groupby(batch, key=lambda update: update.waits_until_served):
                await self._process(scope, list(updates))
            wait_s = min(await self._expire(scope), await self._keys.report(scope))
        except (TimeoutError, RejectedError, ValueError) as error:
            _log.warning(
                "cannot roll back an update; retrying",
                namespace=scope.namespace,
                zone=str(scope.zone),
                error=repr(error),
            )
            wait_s = TIMEOUT_S
        finally:
            self._release_worker(scope.namespace)
            _fail(batch, RejectedError("The update could not be stored. See the gateway's log.", Rcode.SERVFAIL))
        return Requeue(wait_s) if wait_s < math.inf else None

    def _release_worker(self, namespace: str) -> None:
        self._busy -= Counter([namespace])
        if successor := next((scope for scope in self._postponed if scope.namespace == namespace), None):
            del self._postponed[successor]
            self.controller.enqueue(successor)

    async def _process(self, scope: Scope, batch: list[Update]) -> None:
        """Apply updates in one transaction. If it is refused, bisect the batch so that only the cause fails."""
        try:
            view = ZoneView(self._context, scope)
            await view.load_header()
            changes: Changes = {}
            results: dict[Update, RejectedError | None] = {}
            time_slice = TimeSlice()
            for update in batch:
                await time_slice.yield_if_spent()
                results[update] = self._stage(view, update, changes)
            touched = _touched_by([update for update in batch if results[update] is None])
            claims = [*view.claims_at(name for name, _ in changes), *view.find_adopted(changes)]
            keys = [update.key for update in batch]
            transaction = Transaction(self._context, scope, view.zone.spec.provider, claims, changes, keys)
            await self._store(scope, transaction)
            if batch[0].waits_until_served:
                await self._publish(view, touched, transaction.before)
        except RejectedError as error:
            await self._retry_or_fail(scope, batch, error)
            return
        for update, result in results.items():
            update.finish(result)
        if transaction.needs_undo_log and not batch[0].waits_until_served:
            await self._wait_for_previous(scope, touched)

    async def _wait_for_previous(self, scope: Scope, touched: Collection[RRsetKey]) -> None:
        """Let the answered transaction before this one be composed.

        An undo log pauses composition, so an unbroken series of them would never be published.
        """
        previous = self._answered.get(scope, ())
        self._answered[scope] = touched
        with suppress(TimeoutError, RejectedError):
            await self._wait_for_progress(scope, previous, Progress.COMPOSED, BRIEF_WAIT_S)

    async def _retry_or_fail(self, scope: Scope, batch: list[Update], error: RejectedError) -> None:
        if isinstance(error, PendingError) and system.monotonic() - batch[0].received_at < PENDING_WAIT_S:
            await asyncio.sleep(RETRY_S)
            await self._process(scope, batch)
        elif len(batch) == 1 or error.rcode == Rcode.SERVFAIL:  # A server failure is no update's fault.
            _fail(batch, error)
        else:
            middle = len(batch) // 2
            await self._process(scope, batch[:middle])
            await self._process(scope, batch[middle:])

    def _stage(self, view: ZoneView, update: Update, changes: Changes) -> RejectedError | None:
        key = self._keys.informer.get(update.key.key)
        if key is None or key.deleting or key.meta.uid != update.key.meta.uid:
            return RejectedError("The key was deleted.")
        if system.monotonic() - update.received_at > TIMEOUT_S:
            return RejectedError("Timed out waiting for earlier updates.", Rcode.SERVFAIL)
        key = max(key, update.key, key=lambda each: each.meta.generation)
        try:
            check_prerequisites(update.prerequisites, view.node)
            if update.exact:
                # Repeating such records would change nothing. A success would confirm a guess, and imply ownership.
                for name, code in sorted(_touched_by([update])):
                    view.refuse_foreign(name, code)
            planned = plan_updates(update.records, view.node, key, math.ceil(system.time()), update.ignored.add)
            if update.exact:
                require_exact_result(update.records, view.node, planned)
            planned |= plan_comments(update.comments, view.node, planned, key, int(system.time()))
            view.stage(planned, key)
        except RejectedError as error:
            return error
        changes.update(planned)
        return None

    async def _store(self, scope: Scope, transaction: Transaction) -> None:
        """Check and write a transaction. Roll back before raising RejectedError."""
        try:
            await transaction.check()
            await self._commit(scope, transaction, transaction.before)
        except _DENIALS as error:
            await self._recover(scope)
            raise RejectedError(error.message) from error

    async def _publish(self, view: ZoneView, touched: Collection[RRsetKey], undo: Changes) -> None:
        """Wait until the `touched` RRsets are published. Apply `undo` before raising RejectedError."""
        scope, provider = view.scope, view.zone.spec.provider
        try:
            await self._wait_until_published(view, touched)
        except RejectedError:
            await self._commit(scope, Transaction(self._context, scope, provider, self._claims(scope), undo), undo)
            raise

    async def _wait_until_published(self, view: ZoneView, touched: Collection[RRsetKey]) -> None:
        """Wait until a hosted zone serves the RRsets, or another zone's ZoneUnit has them. Raises RejectedError."""
        scope = view.scope
        try:
            await self._wait(scope, lambda: can_acknowledge(ZoneView(self._context, scope), touched))
        except TimeoutError:
            raise RejectedError(f"Timed out. Check the conditions of Zone {scope.zone}.", Rcode.SERVFAIL) from None
        if not view.confirms_serving or view.standby_units:
            with suppress(TimeoutError):
                await self._wait_for_progress(scope, touched, Progress.CONFIRMED, BRIEF_WAIT_S)

    async def _wait_for_progress(
        self, scope: Scope, touched: Collection[RRsetKey], goal: Progress, timeout_s: float | None = None
    ) -> None:
        await self._wait(scope, lambda: find_progress(ZoneView(self._context, scope), touched) >= goal, timeout_s)

    async def _commit(self, scope: Scope, transaction: Transaction, undo: Changes) -> None:
        self._stale.add(scope)
        with own_writes.collect() as writes:
            await transaction.commit(undo)
        await self._wait(scope, lambda: writes.is_cached)
        self._stale.discard(scope)

    async def _recover(self, scope: Scope) -> None:
        """Bring the cache up to date after a failed write, and roll back an unfinished update."""
        while scope in self._stale or any(UNDO_ANNOTATION in each.meta.annotations for each in self._unfinished(scope)):
            self._stale.add(scope)
            listing = await self._context.client.list(
                RECORD_SETS, namespace=scope.namespace, label_selector=DYNAMIC_LABEL
            )
            claims = [each for each in map(parse_record_set, listing.items) if scope in dynamic_scopes(each)]
            await self._wait_for_cache(scope, claims)
            if holder := next((each for each in claims if UNDO_ANNOTATION in each.meta.annotations), None):
                undo = read_undo_log(holder)
                await Transaction(self._context, scope, holder.spec.provider, claims, undo).commit(undo, holder.meta)
                _log.warning("rolled back an unfinished update", namespace=scope.namespace, zone=str(scope.zone))
            else:
                self._stale.discard(scope)

    async def _wait_for_cache(self, scope: Scope, listed: list[RecordSet]) -> None:
        def summarize(claims: list[RecordSet]) -> object:
            metas = (each.meta for each in claims if not each.deleting or UNDO_ANNOTATION in each.meta.annotations)
            return {meta.uid: (meta.generation, meta.annotations) for meta in metas}

        await self._wait(scope, lambda: summarize(self._claims(scope)) == summarize(listed))

    async def _expire(self, scope: Scope) -> float:
        """Delete expired records, and return the seconds until more are due.

        Each pass changes one RecordSet, which stays below the change guard's limit and lets updates run in between.
        """
        now_s = system.time()
        if (retry_s := self._expiry_retry_at.pop(scope, 0) - now_s) > 0:
            self._expiry_retry_at[scope] = now_s + retry_s
            return retry_s
        wait_s = math.inf
        for claim in self._unfinished(scope):
            due_s = min((at for _, at in read_origins(claim).values() if at and not claim.deleting), default=math.inf)
            if due_s > now_s:
                wait_s = min(wait_s, due_s - now_s)
                continue
            content = read_content(claim)
            if not (expired := [rdata for rdata, value in content.values.items() if 0 < value.expires_at <= now_s]):
                continue
            changes = {(claim.spec.name, claim.spec.type.code): content.without(expired)}
            try:
                transaction = Transaction(self._context, scope, claim.spec.provider, [claim], changes)
                await transaction.check()
                await self._commit(scope, transaction, transaction.before)
            except (RejectedError, KubeError) as error:
                _log.warning("cannot expire challenge records", record_set=str(claim.key), error=str(error))
                self._expiry_retry_at[scope] = now_s + TIMEOUT_S
                wait_s = min(wait_s, TIMEOUT_S)
            else:
                _log.info("expired challenge records", record_set=str(claim.key), count=len(expired))
                self.controller.enqueue(scope)
                break
        return wait_s

    async def _wait(self, scope: Scope, predicate: Callable[[], bool], timeout_s: float | None = None) -> None:
        changed = self._waiters[scope] = asyncio.Event()
        try:
            async with asyncio.timeout(timeout_s or TIMEOUT_S):
                while not predicate():
                    await changed.wait()
                    changed.clear()
        finally:
            del self._waiters[scope]

    def _wake(self, scope: Scope) -> None:
        if scope in self._waiters:
            self._waiters[scope].set()

    def _claims(self, scope: Scope) -> list[RecordSet]:
        return self._context.record_sets.by_index(SCOPE_INDEX, scope)

    def _unfinished(self, scope: Scope) -> list[RecordSet]:
        return self._context.record_sets.by_index(UNFINISHED_INDEX, scope)

    def _scopes_for_record_set(self, change: Change[RecordSet]) -> Iterator[Scope]:
        old, new = change.old, change.new
        for scope in dynamic_scopes(new or old):
            self._wake(scope)
            if new is None or not is_unfinished(new):
                continue
            if old is None or old.meta.annotations != new.meta.annotations:
                yield scope

    def _scopes_for_unit(self, change: Change[ZoneUnit]) -> tuple[Scope, ...]:
        for scope, changed in self._waiters.items():
            if any(unit and unit.spec.zone.ref.key == scope.zone for unit in (change.old, change.new)):
                changed.set()
        return ()


def _scopes_for_key(change: Change[UpdateKey]) -> Iterator[Scope]:
    if change.new is not None and (
        change.old is None or change.new.status.observed_generation != change.new.meta.generation
    ):
        yield Scope.of(change.new)


def _touched_by(updates: list[Update]) -> set[RRsetKey]:
    written = {(record.name or "", record.rdtype) for update in updates for record in update.records}
    return written.union(*(update.comments for update in updates))


def _fail(batch: list[Update], error: RejectedError) -> None:
    for update in batch:
        update.finish(error)
