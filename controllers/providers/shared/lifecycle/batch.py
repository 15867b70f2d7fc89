"""Packing of changes into batches, and their submission.

The unit of packing is a group: one RecordSet's change, or all changes of a replacement. A rejected batch is bisected
until the groups at fault are alone, so that one tenant's mistake does not block the others. The number of refused
requests is limited, because the service may be refusing everything. Edits and deletions of live records go first and
have a limit of their own, so that no number of refused new records or retries can delay them.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from itertools import zip_longest
from typing import Final

from controllers.providers.shared.lifecycle.errors import ChangeRejectedError, ProviderError, Rejection, as_rejection
from controllers.providers.shared.lifecycle.model import BatchLimits, BatchSize, Change, Receipt, RemoteZone
from controllers.providers.shared.lifecycle.plan import Plan, total_size
from controllers.providers.shared.lifecycle.protocol import Backend
from kube import system
from kube.objects import ObjectKey

MAX_RETRIES_PER_SYNC: Final = 1000
"""Bounds the requests and the saved intents of one sync."""
MAX_REJECTIONS_PER_SYNC: Final = 64
"""After this many refused requests in a `_Queue`, its rest waits for the next sync, which also picks up new edits."""
MAX_UNSPECIFIC_REJECTIONS_PER_SYNC: Final = 16
"""All that a revoked permission costs, apart from the first attempt at urgent changes."""
MAX_FRUITLESS_BISECTIONS: Final = 11
"""Enough to find one forbidden change in a full batch. More rejections without a success mean that many are forbidden."""
ALL_REFUSED: Final = (
    "The provider refused every request that contained this change, along with others. "
    "Check that the ZoneClass's credentials may change these records."
)


@dataclass(frozen=True, slots=True)
class History:
    """What became of the earlier attempts at a change.

    Attributes:
        rejection: Why the last one was rejected.
        interruptions: How many in a row were in a request with an unknown outcome.
    """

    rejection: Rejection | None = None
    interruptions: int = 0


@dataclass(frozen=True, slots=True)
class Group:
    """Changes that are sent in one request. `has_failed` is set if an earlier attempt at one of them did."""

    plans: tuple[Plan, ...]
    has_failed: bool

    @property
    def is_live(self) -> bool:
        """Whether it edits, replaces or deletes records that the service has accepted from us before."""
        return any(plan.item.deleting or (plan.owned and not plan.adopts) for plan in self.plans)

    @property
    def is_urgent(self) -> bool:
        return self.is_live and not self.has_failed


Batch = tuple[Group, ...]


def select_batches(
    plans: Iterable[Plan], limits: BatchLimits, history_of: Callable[[ObjectKey], History]
) -> list[Batch]:
    """Return the batches of one sync. Changes that are left out wait for the next.

    Groups that failed before follow the others, and share no batch with them.
    """
    first_attempts, rejected, suspected = [], [], []
    interrupted: dict[int, list[Group]] = defaultdict(list)
    for members in _group(plans):
        histories = [history_of(plan.key) for plan in members]
        rejections = {each.rejection for each in histories if each.rejection is not None}
        interruptions = max(each.interruptions for each in histories)
        group = Group(members, has_failed=bool(rejections or interruptions))
        if interruptions:
            interrupted[interruptions].append(group)
        elif Rejection.UNSPECIFIC in rejections:
            suspected.append(group)
        elif rejections:
            rejected.append(group)
        else:
            first_attempts.append(group)

    first_attempts.sort(key=lambda group: not group.is_live)
    batches = _pack(_take_turns(first_attempts), limits.target)[: limits.batches_per_sync]
    # A batch for each saves bisecting a shared one again.
    batches += [(group,) for group in rejected[:MAX_RETRIES_PER_SYNC]]
    # One sync may not get to try each of these alone. In a new order, the next one tries others.
    suspected.sort(key=lambda _: system.uniform(0.0, 1.0))
    batches += _pack(suspected, limits.target)[: limits.batches_per_sync]
    return batches + _separate_interrupted(interrupted, limits)


def _take_turns(groups: Iterable[Group]) -> list[Group]:
    """Interleave the tenants, so that the first batch has a change of each however many another one has."""
    by_tenant = defaultdict(list)
    for group in groups:
        by_tenant[group.plans[-1].item.source.tenant].append(group)
    return [group for turn in zip_longest(*by_tenant.values()) for group in turn if group is not None]


def _separate_interrupted(groups_by_count: dict[int, list[Group]], limits: BatchLimits) -> list[Batch]:
    """Bisect requests with an unknown outcome, in case one change makes the service fail.

    Such a failure ends the sync, so each sync takes one step. The part that was not sent then has the lower count.
    """
    batches: list[Batch] = []
    for _, groups in sorted(groups_by_count.items()):
        # Steps are slow, so separating the live records does not get one of its own.
        for part in _split_live(groups):
            for batch in _pack(part, limits.target)[: limits.batches_per_sync]:
                batches += _split_by_kind(batch) or _halve(batch)
    return batches


def _split_live(groups: Sequence[Group]) -> tuple[Batch, Batch]:
    """Return the groups with live records, and those with new ones."""
    return tuple(group for group in groups if group.is_live), tuple(group for group in groups if not group.is_live)


def _halve(batch: Batch) -> list[Batch]:
    middle = len(batch) // 2
    return [half for half in (batch[:middle], batch[middle:]) if half]


def _split_by_kind(batch: Batch) -> list[Batch]:
    """Divide a batch between live and new records, or else namespaces or types. Return no parts if it has one kind.

    Refused changes tend to be of one kind, so this frees the others in a few requests, however many are refused.
    """
    live, new = _split_live(batch)
    if live and new:
        return [live, new]
    namespaces = [group.plans[0].key.namespace for group in batch]
    types = [str(group.plans[0].item.source.type) for group in batch]
    mixed = [labels for labels in (namespaces, types) if len(set(labels)) > 1]
    if not mixed:
        return []
    labels = min(mixed, key=lambda each: len(set(each)))
    distinct = list(dict.fromkeys(labels))
    first_labels = set(distinct[: len(distinct) // 2])
    first = tuple(group for group, label in zip(batch, labels, strict=True) if label in first_labels)
    second = tuple(group for group, label in zip(batch, labels, strict=True) if label not in first_labels)
    return [first, second]


def plans_of(batches: Iterable[Batch]) -> list[Plan]:
    return [plan for batch in batches for group in batch for plan in group.plans]


def _group(plans: Iterable[Plan]) -> list[tuple[Plan, ...]]:
    """Group the plans that have a change. Deletions come first, because they make room in a zone at its quota."""
    changing = [plan for plan in plans if plan.change is not None]
    groups: dict[str | ObjectKey, list[Plan]] = {}
    for plan in sorted(changing, key=lambda plan: not plan.item.deleting):
        groups.setdefault(plan.item.name if plan.is_atomic else plan.key, []).append(plan)
    return [tuple(group) for group in groups.values()]


def _pack(groups: Iterable[Group], limit: BatchSize) -> list[Batch]:
    """Fill batches in order. A group over the limit gets a batch to itself."""
    batches: list[list[Group]] = []
    size = BatchSize()
    for group in groups:
        size += total_size(group.plans)
        if not batches or not size.fits(limit):
            batches.append([])
            size = total_size(group.plans)
        batches[-1].append(group)
    return [tuple(batch) for batch in batches]


@dataclass(slots=True)
class Submission:
    """What became of each RecordSet's change. One that is in none of the fields was not sent.

    Attributes:
        failure: The error that ended the submission early.
        interrupted: The RecordSets in the request that failed with it.
        possibly_applied: The RecordSets in a partly applied request that were not sent again.
    """

    accepted: dict[ObjectKey, Receipt] = field(default_factory=dict)
    rejected: dict[ObjectKey, ChangeRejectedError] = field(default_factory=dict)
    failure: ProviderError | None = None
    interrupted: set[ObjectKey] = field(default_factory=set)
    possibly_applied: set[ObjectKey] = field(default_factory=set)


@dataclass(frozen=True, slots=True)
class _QuotaLimit:
    """The smallest growth that the zone's quota is known to forbid, and the error that showed it."""

    growth: int
    error: ChangeRejectedError


class _Queue:
    """Batches that remain to be sent, and that share a limit on refused requests."""

    def __init__(self, max_unspecific_rejections: int) -> None:
        self.batches: deque[Batch] = deque()
        self.halves: list[Batch] = []
        """These go last, so that one tenant's many refused changes cannot use up the requests before the others' turn."""
        self.rejections: list[Rejection] = []
        self.has_succeeded = False
        self._max_unspecific_rejections = max_unspecific_rejections

    @property
    def may_refuse_everything(self) -> bool:
        return self.rejections.count(Rejection.UNSPECIFIC) >= self._max_unspecific_rejections

    def pop(self) -> Batch | None:
        """Return the next batch, or None if there is none or too many were refused."""
        if self.may_refuse_everything or len(self.rejections) >= MAX_REJECTIONS_PER_SYNC:
            return None
        if not self.batches and not self.halves:
            return None
        # Among many forbidden changes, an allowed one succeeds only alone. Bisection would not get that far.
        if len(self.rejections) >= MAX_FRUITLESS_BISECTIONS and not self.has_succeeded:
            return self._pop_one_group()
        return self.batches.popleft() if self.batches else self.halves.pop()

    def _pop_one_group(self) -> Batch:
        """Take a group from each of the remaining batches in turn."""
        self.batches += self.halves
        self.halves.clear()
        batch = self.batches.popleft()
        if len(batch) > 1:
            self.batches.append(batch[1:])
        return batch[:1]


class _Search:
    """The batches that remain to be sent, as rejections divide them."""

    def __init__(self, batches: Sequence[Batch]) -> None:
        self._urgent = _Queue(MAX_REJECTIONS_PER_SYNC)
        self._others = _Queue(MAX_UNSPECIFIC_REJECTIONS_PER_SYNC)
        for batch in batches:
            self._queue_of(batch).batches.append(batch)
        self.unresolved: dict[ObjectKey, ChangeRejectedError] = {}
        """The last rejection of each RecordSet that has not been sent again in a smaller batch."""

    def next_batch(self) -> Batch | None:
        return self._urgent.pop() or self._others.pop()

    def record_attempt(self, batch: Batch) -> None:
        for plan in plans_of([batch]):
            self.unresolved.pop(plan.key, None)

    def record_success(self, batch: Batch) -> None:
        self._queue_of(batch).has_succeeded = True

    def record_rejection(self, batch: Batch, rejection: ChangeRejectedError) -> None:
        queue = self._queue_of(batch)
        queue.rejections.append(rejection.kind)
        if len(batch) == 1:
            return
        self.unresolved.update({plan.key: rejection for plan in plans_of([batch])})
        parts = _split_by_kind(batch)
        for part in parts:
            self._queue_of(part).batches.append(part)
        if not parts:
            queue.halves += reversed(_halve(batch))

    def find_hopeless(self) -> set[ObjectKey]:
        """Return the RecordSets that are left in a queue of which the service has refused everything."""
        keys = set[ObjectKey]()
        for queue in (self._urgent, self._others):
            if queue.may_refuse_everything and not queue.has_succeeded:
                keys.update(plan.key for plan in plans_of([*queue.batches, *queue.halves]))
        return keys

    def _queue_of(self, batch: Batch) -> _Queue:
        return self._urgent if any(group.is_urgent for group in batch) else self._others


async def submit(backend: Backend, zone: RemoteZone, batches: Sequence[Batch]) -> Submission:
    """Send batches until one fails for a reason that is not its own. Errors are returned, to keep partial progress."""
    submission = Submission()
    quota: _QuotaLimit | None = None
    search = _Search(batches)
    while (batch := search.next_batch()) is not None:
        search.record_attempt(batch)
        if quota is not None:
            batch = _reject_over_quota(batch, quota, submission)
        if not batch:
            continue
        changes = _changes(batch)
        keys = [change.item.key for change in changes]
        try:
            receipt = await backend.apply(zone, changes)
        except ProviderError as error:
            rejection = as_rejection(error)
            if rejection is None:
                submission.failure = error
                submission.interrupted = set(keys)
                break
            search.record_rejection(batch, rejection)
            if len(batch) > 1:
                continue
            submission.rejected.update(dict.fromkeys(keys, rejection))
            if rejection.kind is Rejection.QUOTA and _growth(batch) > 0:
                quota = _QuotaLimit(_growth(batch), rejection)
        else:
            search.record_success(batch)
            submission.accepted.update(dict.fromkeys(keys, receipt))
    _record_unresolved(search, submission)
    return submission


def _record_unresolved(search: _Search, submission: Submission) -> None:
    """Record the changes that were refused only along with others.

    If the service accepted any change of their queue, the next sync continues the search. Otherwise they all back off.
    """
    hopeless = search.find_hopeless()
    for key, rejection in search.unresolved.items():
        if rejection.is_partial:
            submission.possibly_applied.add(key)
        if key in hopeless and rejection.kind is Rejection.UNSPECIFIC:
            # The service's own message may be about another tenant's record.
            submission.rejected[key] = ChangeRejectedError(rejection.kind, rejection.reason, ALL_REFUSED)


def _reject_over_quota(batch: Batch, quota: _QuotaLimit, submission: Submission) -> Batch:
    """Reject the groups that cannot fit without sending them, and return the others."""
    remaining = []
    for group in batch:
        if _growth((group,)) >= quota.growth:
            submission.rejected.update({plan.key: quota.error for plan in group.plans})
        else:
            remaining.append(group)
    return tuple(remaining)


def _changes(batch: Batch) -> list[Change]:
    changes = [plan.change for plan in plans_of([batch]) if plan.change is not None]
    return sorted(changes, key=lambda change: not change.item.deleting)


def _growth(batch: Batch) -> int:
    return sum(change.growth for change in _changes(batch))
