"""Packing of changes into batches, and their submission.

The unit of packing is a group: one RecordSet's change, or all changes of a replacement. A rejected batch is bisected
until the groups at fault are alone, so that one tenant's mistake does not block the others.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Final

from controllers.providers.shared.lifecycle.errors import ChangeRejectedError, ProviderError, Rejection
from controllers.providers.shared.lifecycle.model import BatchLimits, BatchSize, Change, Receipt, RemoteZone
from controllers.providers.shared.lifecycle.plan import Plan, total_size
from controllers.providers.shared.lifecycle.protocol import Backend
from kube.objects import ObjectKey

MAX_RETRIES_PER_SYNC: Final = 1000
"""Bounds the requests and the saved intents of one sync."""

Group = tuple[Plan, ...]
Batch = tuple[Group, ...]


def select_batches(plans: Iterable[Plan], limits: BatchLimits, has_failed: Callable[[ObjectKey], bool]) -> list[Batch]:
    """Return the batches of one sync. Changes that are left out wait for the next.

    A group that failed before gets its own batch, which saves bisecting a shared one again.
    """
    first_attempts, retries = [], []
    for group in _group(plans):
        if any(has_failed(plan.key) for plan in group):
            retries.append(group)
        else:
            first_attempts.append(group)
    shared = _pack(first_attempts, limits.target)[: limits.batches_per_sync]
    return [*shared, *((group,) for group in retries[:MAX_RETRIES_PER_SYNC])]


def plans_of(batches: Iterable[Batch]) -> list[Plan]:
    return [plan for batch in batches for group in batch for plan in group]


def _group(plans: Iterable[Plan]) -> list[Group]:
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
        size += total_size(group)
        if not batches or not size.fits(limit):
            batches.append([])
            size = total_size(group)
        batches[-1].append(group)
    return [tuple(batch) for batch in batches]


@dataclass(slots=True)
class Submission:
    """What became of each RecordSet's change. One that is in none of the fields was not sent.

    Attributes:
        failure: The error that ended the submission early.
        interrupted: The RecordSets in the request that failed with it.
    """

    accepted: dict[ObjectKey, Receipt] = field(default_factory=dict)
    rejected: dict[ObjectKey, ChangeRejectedError] = field(default_factory=dict)
    failure: ProviderError | None = None
    interrupted: set[ObjectKey] = field(default_factory=set)


@dataclass(frozen=True, slots=True)
class _QuotaLimit:
    """The smallest growth that the zone's quota is known to forbid, and the error that showed it."""

    growth: int
    error: ChangeRejectedError


async def submit(backend: Backend, zone: RemoteZone, batches: Sequence[Batch]) -> Submission:
    """Send batches until one fails for a reason that is not its own. Errors are returned, to keep partial progress."""
    submission = Submission()
    quota: _QuotaLimit | None = None
    queue = deque(batches)
    while queue:
        batch = queue.popleft()
        if quota is not None:
            batch = _reject_over_quota(batch, quota, submission)
        if not batch:
            continue
        changes = _changes(batch)
        keys = [change.item.key for change in changes]
        try:
            receipt = await backend.apply(zone, changes)
        except ChangeRejectedError as rejection:
            if len(batch) > 1:
                middle = len(batch) // 2
                queue.extendleft((batch[middle:], batch[:middle]))
                continue
            submission.rejected.update(dict.fromkeys(keys, rejection))
            if rejection.kind is Rejection.QUOTA and _growth(batch) > 0:
                quota = _QuotaLimit(_growth(batch), rejection)
        except ProviderError as failure:
            submission.failure = failure
            submission.interrupted = set(keys)
            break
        else:
            submission.accepted.update(dict.fromkeys(keys, receipt))
    return submission


def _reject_over_quota(batch: Batch, quota: _QuotaLimit, submission: Submission) -> Batch:
    """Reject the groups that cannot fit without sending them, and return the others."""
    remaining = []
    for group in batch:
        if _growth((group,)) >= quota.growth:
            submission.rejected.update({plan.key: quota.error for plan in group})
        else:
            remaining.append(group)
    return tuple(remaining)


def _changes(batch: Batch) -> list[Change]:
    changes = [plan.change for plan in plans_of([batch]) if plan.change is not None]
    return sorted(changes, key=lambda change: not change.item.deleting)


def _growth(batch: Batch) -> int:
    return sum(change.growth for change in _changes(batch))
