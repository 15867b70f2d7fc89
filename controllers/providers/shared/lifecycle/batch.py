"""Pack record changes into batches, send the batches, and find the changes that make a batch fail.

A service rejects a batch as a whole. Suppose that one batch has a valid `www` of `shop` and an invalid `api` of `blog`.
The rejected batch is split, and both parts are sent again. So `www` is published, and only `api` reports the error.

A batch consists of groups, which are never split. A group is the change of one RecordSet, a deletion together with
the creations that replace it, or generated NS records together with their glue.

The number of rejected requests per sync is limited, because the service may be rejecting everything. Edits and
deletions of existing records are sent first, and have a separate limit. So rejected creations and retries cannot delay
them.
"""

from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from itertools import zip_longest
from typing import Final

from controllers.providers.shared.lifecycle.errors import ChangeRejectedError, ProviderError, Rejection, as_rejection
from controllers.providers.shared.lifecycle.model import BatchLimits, BatchSize, Change, Receipt, RemoteZone
from controllers.providers.shared.lifecycle.plan import Plan, total_size
from controllers.providers.shared.lifecycle.protocol import Backend
from lib.base import system
from lib.kube.objects import ObjectKey

MAX_RETRIES_PER_SYNC: Final = 1000
"""The most rejected changes that one sync retries in separate requests.

This limits the number of requests, and the data that is saved in the ZoneUnit's status before they are sent.
"""
MAX_REJECTIONS_PER_SYNC: Final = 64
"""After this many rejected requests, a `_Queue` leaves its remaining batches to the next sync.

Ending the sync also lets the next sync pick up the edits that have arrived in the meantime.
"""
MAX_UNSPECIFIC_REJECTIONS_PER_SYNC: Final = 16
"""How many requests a sync may lose to errors that point at no particular change, such as a revoked permission.

First attempts to edit or delete existing records have the higher limit `MAX_REJECTIONS_PER_SYNC`.
"""
MAX_FRUITLESS_BISECTIONS: Final = 11
"""After this many rejected requests without a success, stop halving batches and send the changes one by one.

The number is enough to find a single forbidden change in a full batch. More rejections mean that many changes are
forbidden.
"""
ALL_REFUSED: Final = (
    "The provider refused every request that contained this change, along with others. "
    "Check that the ZoneClass's credentials may change these records."
)


@dataclass(frozen=True, slots=True)
class History:
    """The outcome of the earlier attempts to send one change.

    Attributes:
        rejection: Why the service rejected the last attempt, if it did.
        interruptions: How many attempts in a row ended with an unknown outcome, such as a timeout.
    """

    rejection: Rejection | None = None
    interruptions: int = 0


@dataclass(frozen=True, slots=True)
class Group:
    """Changes that must be sent in the same request, such as a deletion and the creation that replaces it.

    `has_failed` is True if an earlier attempt to send one of the changes failed.
    """

    plans: tuple[Plan, ...]
    has_failed: bool

    @property
    def is_live(self) -> bool:
        """Whether the group edits, replaces or deletes existing records, and does not only create or adopt."""
        return any(plan.item.deleting or (plan.owned and not plan.adopts) for plan in self.plans)

    @property
    def is_urgent(self) -> bool:
        return self.is_live and not self.has_failed


type Batch = tuple[Group, ...]


def select_batches(
    plans: Iterable[Plan], limits: BatchLimits, history_of: Callable[[ObjectKey], History]
) -> list[Batch]:
    """Pack the planned changes into the batches that this sync sends. Changes that do not fit are sent later.

    Changes that have failed before are sent after the first attempts and in separate batches, so that they cannot make
    a first attempt fail.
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
    # Retry each rejected group in a batch of its own. A shared batch would probably be rejected, and have to be split
    # again.
    batches += [(group,) for group in rejected[:MAX_RETRIES_PER_SYNC]]
    # These groups got an error that points at no particular change, so some of them may be allowed. One sync may reach
    # its limit of rejections before it has tried each group alone. Shuffle them, so that the next sync tries different
    # groups.
    suspected.sort(key=lambda _: system.uniform(0.0, 1.0))
    batches += _pack(suspected, limits.target)[: limits.batches_per_sync]
    return batches + _separate_interrupted(interrupted, limits)


def _take_turns(groups: Iterable[Group]) -> list[Group]:
    """Order the groups round-robin by tenant, so that a tenant with many changes cannot fill the first batch alone."""
    by_tenant = defaultdict(list)
    for group in groups:
        by_tenant[group.plans[-1].item.source.tenant].append(group)
    return [group for turn in zip_longest(*by_tenant.values()) for group in turn if group is not None]


def _separate_interrupted(groups_by_count: dict[int, list[Group]], limits: BatchLimits) -> list[Batch]:
    """Split the changes whose last request had an unknown outcome into smaller batches.

    A single change may be what makes the service time out or fail. Such a failure ends the sync, so each sync can split
    only once. `groups_by_count` has the groups by their number of consecutive failures. The part that failed again has
    a higher count than the part that was not sent, and lower counts are sent first.
    """
    batches: list[Batch] = []
    for _, groups in sorted(groups_by_count.items()):
        # Each split takes a whole sync. To save one sync, separate the changes of existing records from the creations,
        # and split both parts right away.
        for part in _split_live(groups):
            for batch in _pack(part, limits.target)[: limits.batches_per_sync]:
                batches += _split_by_kind(batch) or _halve(batch)
    return batches


def _split_live(groups: Sequence[Group]) -> tuple[Batch, Batch]:
    """Return the groups that change or delete existing records, and the groups that only create or adopt records."""
    return tuple(group for group in groups if group.is_live), tuple(group for group in groups if not group.is_live)


def _halve(batch: Batch) -> list[Batch]:
    middle = len(batch) // 2
    return [half for half in (batch[:middle], batch[middle:]) if half]


def _split_by_kind(batch: Batch) -> list[Batch]:
    """Split a batch in two along a property that may explain why it failed. Return [] if all groups are alike.

    First separate the changes of existing records from the creations. If the batch has only one of these, split by
    namespace or by record type. Rejected changes tend to be alike, for example when a policy forbids MX records. This
    split then frees the other changes in a few requests, however many MX records there are.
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
    """Group the changes that must share a request. A deletion and the creations that replace it form one group.

    Deletions come first, because they free room in a zone that is at its record quota.
    """
    changing = [plan for plan in plans if plan.change is not None]
    groups: dict[str | ObjectKey, list[Plan]] = {}
    for plan in sorted(changing, key=lambda plan: not plan.item.deleting):
        groups.setdefault(plan.item.name if plan.is_atomic else plan.sent_with or plan.key, []).append(plan)
    return [tuple(group) for group in groups.values()]


def _pack(groups: Iterable[Group], limit: BatchSize) -> list[Batch]:
    """Fill batches with the groups, in order, up to `limit`. A group that exceeds `limit` gets a batch of its own."""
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
    """The outcome of sending a sync's batches, by RecordSet.

    A RecordSet that is in none of the fields is left to the next sync.

    Attributes:
        failure: The error that ended the submission early.
        interrupted: The RecordSets in the request that raised `failure`.
        possibly_applied: The RecordSets in a rejected request that the service may have partly applied, unless they
            were sent again afterward.
    """

    accepted: dict[ObjectKey, Receipt] = field(default_factory=dict)
    rejected: dict[ObjectKey, ChangeRejectedError] = field(default_factory=dict)
    failure: ProviderError | None = None
    interrupted: set[ObjectKey] = field(default_factory=set)
    possibly_applied: set[ObjectKey] = field(default_factory=set)


@dataclass(frozen=True, slots=True)
class _QuotaLimit:
    """A number of additional records that the zone's quota was found to forbid, and the error that showed this."""

    growth: int
    error: ChangeRejectedError


class _Queue:
    """Batches that remain to be sent in this sync. The queue stops after too many of its requests were rejected."""

    def __init__(self, max_unspecific_rejections: int) -> None:
        self.batches: deque[Batch] = deque()
        self.halves: list[Batch] = []
        """The halves of rejected batches.

        They are sent after `batches`. Otherwise, searching through one tenant's many rejected changes could reach the
        limit of rejections before the other tenants' batches are sent.
        """
        self.rejections: list[Rejection] = []
        self.has_succeeded = False
        self._max_unspecific_rejections = max_unspecific_rejections

    @property
    def may_refuse_everything(self) -> bool:
        return self.rejections.count(Rejection.UNSPECIFIC) >= self._max_unspecific_rejections

    def pop(self) -> Batch | None:
        """Return the next batch to send, or None if the queue is empty or too many of its requests were rejected."""
        if self.may_refuse_everything or len(self.rejections) >= MAX_REJECTIONS_PER_SYNC:
            return None
        if not self.batches and not self.halves:
            return None
        # Many requests were rejected and none succeeded, so most changes are probably forbidden. An allowed change then
        # succeeds only if it is sent alone, and halving would reach the limit of rejections before that.
        if len(self.rejections) >= MAX_FRUITLESS_BISECTIONS and not self.has_succeeded:
            return self._pop_one_group()
        return self.batches.popleft() if self.batches else self.halves.pop()

    def _pop_one_group(self) -> Batch:
        """Return a batch with a single group. Successive calls take the group from each remaining batch in rotation."""
        self.batches += self.halves
        self.halves.clear()
        batch = self.batches.popleft()
        if len(batch) > 1:
            self.batches.append(batch[1:])
        return batch[:1]


class _Search:
    """The search for the changes that the service rejects. It splits each rejected batch, and queues the parts."""

    def __init__(self, batches: Sequence[Batch]) -> None:
        self._urgent = _Queue(MAX_REJECTIONS_PER_SYNC)
        self._others = _Queue(MAX_UNSPECIFIC_REJECTIONS_PER_SYNC)
        for batch in batches:
            self._queue_of(batch).batches.append(batch)
        self.unresolved: dict[ObjectKey, ChangeRejectedError] = {}
        """The RecordSets that were rejected in a batch with other changes and not sent again yet, with that rejection.
        """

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
        """Return the RecordSets left in each queue that stopped because the service seems to reject every request.

        Such a queue had no success, and reached its limit of errors that point at no particular change.
        """
        keys = set[ObjectKey]()
        for queue in (self._urgent, self._others):
            if queue.may_refuse_everything and not queue.has_succeeded:
                keys.update(plan.key for plan in plans_of([*queue.batches, *queue.halves]))
        return keys

    def _queue_of(self, batch: Batch) -> _Queue:
        return self._urgent if any(group.is_urgent for group in batch) else self._others


async def submit(backend: Backend, zone: RemoteZone, batches: Sequence[Batch]) -> Submission:
    """Send the batches, and split each rejected batch to find the changes at fault.

    An error that is not caused by the changes, such as an outage, stops the sending. That error is returned in the
    `Submission` instead of being raised, so that the caller can still save the results of the earlier batches.
    """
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
    """Add to `submission` the changes that were rejected in a batch with other changes, and never tried alone.

    Usually they get no result, and the next sync sends them again. If the service seems to reject every request, they
    count as rejected, so that they back off.
    """
    hopeless = search.find_hopeless()
    for key, rejection in search.unresolved.items():
        if rejection.is_partial:
            submission.possibly_applied.add(key)
        if key in hopeless and rejection.kind is Rejection.UNSPECIFIC:
            # Use a generic message. The service's message was about a whole batch, and may name another tenant's
            # record.
            submission.rejected[key] = ChangeRejectedError(rejection.kind, rejection.reason, ALL_REFUSED)


def _reject_over_quota(batch: Batch, quota: _QuotaLimit, submission: Submission) -> Batch:
    """Reject, without a request, each group that adds at least as many records as the zone's quota has just forbidden.

    Return the remaining groups.
    """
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
