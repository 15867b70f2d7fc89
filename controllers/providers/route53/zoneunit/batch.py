"""Submission of change batches. A rejected batch is bisected, and the invalid changes are retried with backoff."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Final

from controllers.providers.route53.client import Route53Api
from controllers.providers.route53.codec import (
    Change,
    ChangeAction,
    ChangeGroup,
    ObservedRecords,
    Route53Record,
    fingerprint,
    group_changes,
    split_batch,
    take_batch,
)
from controllers.providers.route53.errors import BatchErrorKind, BatchRejectedError, Route53Error
from kube.objects import ObjectKey


@dataclass(slots=True)
class BatchResult:
    """The change ID or rejection of each RecordSet, and any failure that stopped the submission.

    Once `quota_error` is set, batches that only create record sets are skipped.
    """

    accepted: dict[ObjectKey, str] = field(default_factory=dict)
    rejected: dict[ObjectKey, BatchRejectedError] = field(default_factory=dict)
    failure: Route53Error | None = None
    quota_error: BatchRejectedError | None = None

    @property
    def change_ids(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(self.accepted.values()))


@dataclass(frozen=True, slots=True)
class ChangeQueue:
    """The next batch and the changes deferred to later batches."""

    batch: tuple[ChangeGroup, ...]
    deferred: tuple[ChangeGroup, ...]

    @property
    def changes(self) -> list[Change]:
        return [change for group in self.batch for change in group]

    def without(self, items: Container[ObjectKey]) -> ChangeQueue:
        """Return a copy whose batch omits the groups that involve these RecordSets."""
        remaining = tuple(group for group in self.batch if not any(change.item in items for change in group))
        return ChangeQueue(remaining, self.deferred)


def build_queue(changes: Iterable[Change]) -> ChangeQueue:
    batch, deferred = take_batch(group_changes(changes))
    return ChangeQueue(tuple(batch), tuple(deferred))


async def submit(client: Route53Api, zone_id: str, queue: ChangeQueue) -> BatchResult:
    """Send the next batch. Errors are returned in the result so that partial progress is kept."""
    result = BatchResult()
    try:
        await _send(client, zone_id, list(queue.batch), result)
    except Route53Error as failure:
        result.failure = failure
    return result


async def _send(client: Route53Api, zone_id: str, groups: Sequence[ChangeGroup], result: BatchResult) -> None:
    changes = [change for group in groups for change in group]
    if not changes:
        return
    if result.quota_error is not None and all(change.action is ChangeAction.CREATE for change in changes):
        result.rejected.update({change.item: result.quota_error for change in changes})
        return
    try:
        change_id = await client.submit_batch(zone_id, changes)
    except BatchRejectedError as rejection:
        parts = split_batch(groups)
        if not parts:
            result.rejected.update({change.item: rejection for change in changes})
            result.quota_error = rejection if rejection.kind is BatchErrorKind.QUOTA_EXCEEDED else result.quota_error
            return
        for part in parts:
            await _send(client, zone_id, part, result)
        return
    result.accepted.update({change.item: change_id for change in changes})


MAX_BACKOFF_FACTOR: Final = 12
"""Cap on the retry delay of a rejected change, as a multiple of the initial delay."""

RejectionKey = tuple[tuple[tuple[str, str], ...], frozenset[str], int]
"""The rejected changes, the other record sets at their name and, for a quota error, the zone's size."""


@dataclass(frozen=True)
class ConflictIndex:
    """An index of the observed record sets that could cause a change to be rejected."""

    observed: ObservedRecords

    def sibling_fingerprints(self, changed: Route53Record) -> frozenset[str]:
        """Return the fingerprints of the other record sets with the same name."""
        return frozenset(
            fingerprint(each) for each in self._by_name.get(changed.key.name, ()) if each.key != changed.key
        )

    @cached_property
    def _by_name(self) -> Mapping[str, Sequence[Route53Record]]:
        by_name: dict[str, list[Route53Record]] = {}
        for key, records in self.observed.items():
            by_name.setdefault(key.name, []).extend(records)
        return by_name


@dataclass(frozen=True, slots=True)
class _RejectedChange:
    key: RejectionKey
    rejection: BatchRejectedError
    wait_s: float
    until: float


class RejectionBackoff:
    """Exponential backoff for rejected changes, which would otherwise exhaust the account's rate limit.

    A change is retried immediately when its `RejectionKey` changes, because the cause may be gone.
    """

    def __init__(self, rejection_retry_s: float, stale_s: float, clock: Callable[[], float]) -> None:
        self._rejection_retry_s = rejection_retry_s
        self._max_retry_s = MAX_BACKOFF_FACTOR * rejection_retry_s
        self._stale_retry_s = stale_s
        self._clock = clock
        self._rejected: dict[ObjectKey, _RejectedChange] = {}
        self._checked_at = clock()

    def reset(self) -> None:
        """Allow one immediate retry of every change without resetting its backoff delay."""
        self._rejected = {key: replace(entry, until=self._clock()) for key, entry in self._rejected.items()}

    def record(self, changes: Iterable[Change], result: BatchResult, conflicts: ConflictIndex) -> None:
        """Back off the rejected changes and clear the accepted ones."""
        rejected: dict[ObjectKey, list[Change]] = {}
        for change in changes:
            if change.item in result.rejected:
                rejected.setdefault(change.item, []).append(change)
            elif change.item in result.accepted:
                self._rejected.pop(change.item, None)
        for item, item_changes in rejected.items():
            rejection, previous = result.rejected[item], self._rejected.get(item)
            key = _rejection_key(item_changes, conflicts, rejection.kind)
            stale = rejection.kind is BatchErrorKind.STALE
            wait_s, limit_s = (
                (self._stale_retry_s, self._rejection_retry_s)
                if stale
                else (self._rejection_retry_s, self._max_retry_s)
            )
            if previous is not None and (previous.key, previous.rejection.kind) == (key, rejection.kind):
                wait_s = min(2 * previous.wait_s, limit_s)
            self._rejected[item] = _RejectedChange(key, rejection, wait_s, self._clock() + wait_s)

    def get_rejection(
        self, item: ObjectKey, changes: Sequence[Change], conflicts: ConflictIndex
    ) -> BatchRejectedError | None:
        """Return the previous rejection if the changes are still in backoff."""
        entry = self._rejected.get(item)
        if entry is None:
            return None
        if entry.key != _rejection_key(changes, conflicts, entry.rejection.kind):
            del self._rejected[item]
            return None
        self._checked_at = self._clock()
        return entry.rejection if entry.until > self._checked_at else None

    def next_retry_s(self) -> float | None:
        """Return the seconds until the next backoff expires, if any."""
        due = min((each.until for each in self._rejected.values() if each.until > self._checked_at), default=None)
        return max(due - self._clock(), 0.0) if due is not None else None

    def retain(self, items: Iterable[ObjectKey]) -> None:
        """Drop the entries of all RecordSets except `items`."""
        desired = set(items)
        self._rejected = {key: entry for key, entry in self._rejected.items() if key in desired}


def _rejection_key(changes: Sequence[Change], conflicts: ConflictIndex, kind: BatchErrorKind) -> RejectionKey:
    sent = tuple((change.action.value, fingerprint(change.record)) for change in changes)
    siblings = frozenset[str]().union(*(conflicts.sibling_fingerprints(change.record) for change in changes))
    return sent, siblings, len(conflicts.observed) if kind is BatchErrorKind.QUOTA_EXCEEDED else 0
