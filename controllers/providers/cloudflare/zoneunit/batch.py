"""Batching and submission of record changes.

A RecordSet's change is never split, and changes to one name stay together so that replacing a CNAME is atomic. A
rejected batch is bisected to isolate the invalid change. Intents are persisted before records are created, and
submission stops at the first request with an unknown outcome.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from itertools import groupby
from typing import Final

from controllers.api.condition import ConditionResult, Reason, condition_false, condition_unknown
from controllers.api.replacement import replacement_blocked
from controllers.providers.cloudflare.client import CloudflareClient
from controllers.providers.cloudflare.codec import Change, CloudflareRecord, merge_changes
from controllers.providers.cloudflare.errors import (
    AccessDeniedError,
    CloudflareError,
    InvalidResponseError,
    NotFoundError,
    ThrottledError,
)
from controllers.providers.cloudflare.zoneunit.plan import ItemPlan
from controllers.providers.cloudflare.zoneunit.state import Intents
from kube.objects import ObjectKey


@dataclass(frozen=True, slots=True)
class BatchRequest:
    """Plans that are applied in one atomic request."""

    plans: tuple[ItemPlan, ...]

    @property
    def change(self) -> Change:
        return merge_changes(plan.change for plan in self.plans)

    @property
    def size(self) -> int:
        return sum(plan.change.size for plan in self.plans)


def build_batches(
    plans: Iterable[ItemPlan], limit: int, *, isolated: Iterable[ItemPlan] = ()
) -> Iterator[BatchRequest]:
    """Pack plans into batches of up to `limit` records, followed by a separate batch for each `isolated` plan.

    A plan is never split, and the atomic plans for one name always share a batch, even if isolated or over the limit.
    """
    pending: list[ItemPlan] = []
    size = 0
    for group in group_by_name(plans):
        for part in _split_to_fit(group, limit):
            part_size = sum(plan.change.size for plan in part)
            if pending and size + part_size > limit:
                yield BatchRequest(tuple(pending))
                pending, size = [], 0
            pending += part
            size += part_size
    if pending:
        yield BatchRequest(tuple(pending))
    yield from _indivisible(isolated)


def split_batch(request: BatchRequest) -> tuple[BatchRequest, ...]:
    """Split a rejected batch, by name where possible. A single plan or replacement yields no parts."""
    groups = [tuple(group) for group in group_by_name(request.plans)]
    if len(groups) > 1:
        middle = len(groups) // 2
        return _merge_groups(groups[:middle]), _merge_groups(groups[middle:])
    parts = _indivisible(request.plans)
    return parts if len(parts) > 1 else ()


def _indivisible(plans: Iterable[ItemPlan]) -> tuple[BatchRequest, ...]:
    """Return one batch per plan, deletions first. The atomic plans for one name share a batch."""
    groups: dict[str | ObjectKey, list[ItemPlan]] = {}
    for plan in sorted(plans, key=_sort_key):
        groups.setdefault(plan.item.name if plan.atomic else plan.item.key, []).append(plan)
    return tuple(BatchRequest(tuple(group)) for group in groups.values())


def _merge_groups(groups: Iterable[Sequence[ItemPlan]]) -> BatchRequest:
    return BatchRequest(tuple(plan for group in groups for plan in group))


def _split_to_fit(group: Sequence[ItemPlan], limit: int) -> Iterator[list[ItemPlan]]:
    """Yield the plans together if they fit in one batch, otherwise in the smallest possible groups, deletions first."""
    if sum(plan.change.size for plan in group) <= limit:
        yield list(group)
    else:
        yield from (list(part.plans) for part in _indivisible(group))


def group_by_name(plans: Iterable[ItemPlan]) -> Iterator[list[ItemPlan]]:
    """Group plans by record name, with deletions first in each group."""
    ordered = sorted(plans, key=lambda plan: (plan.item.name, *_sort_key(plan)))
    yield from (list(group) for _, group in groupby(ordered, key=lambda plan: plan.item.name))


def _sort_key(plan: ItemPlan) -> tuple[bool, str, str]:
    return not plan.item.source.deletion_requested, *plan.item.key


SUBMITTED: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING, "Cloudflare accepted the change; waiting to verify it."
)
RECORD_MISSING: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING, "A record was deleted at Cloudflare before it could be changed; retrying."
)
DEFERRED: Final = condition_false(Reason.PROVIDER_CHANGE_DEFERRED, "Waiting for earlier changes to be applied.")

QUOTA_CODE: Final = 81045

MAX_INTENTS: Final = 1000
"""A sync ends early to save record IDs once this many RecordSets have intents, which keeps the ZoneUnit small."""

SaveIntents = Callable[[Intents], Awaitable[None]]


@dataclass(frozen=True, slots=True)
class ChangeResult:
    """The outcome of one plan. `ids` holds the resulting record IDs, or None if they are unknown."""

    condition: ConditionResult
    applied: bool = False
    rejected: bool = False
    ids: tuple[str, ...] | None = None


@dataclass(slots=True)
class BatchSubmitter:
    """A sender of batches for one zone. `listed_at` is the server time at which its records were listed."""

    client: CloudflareClient
    zone_id: str
    listed_at: datetime
    intents: Intents
    save_intents: SaveIntents
    outcomes: dict[ObjectKey, ChangeResult] = field(default_factory=dict)
    confirmed: set[ObjectKey] = field(default_factory=set)
    """RecordSets whose intents can be removed when their record IDs are saved, but not before."""
    failure: CloudflareError | None = None
    quota_result: ChangeResult | None = None
    """Set once Cloudflare reports that the zone's record quota is exceeded."""
    min_rejected_growth: int = 0
    """The smallest number of additional records known to exceed the quota."""

    async def run(self, requests: Iterable[BatchRequest]) -> None:
        """Send batches, deferring the rest after a zone-wide failure. `save_intents` may raise KubeError."""
        pending = list(requests)
        while pending:
            request = pending.pop(0)
            if self.failure is not None or (self.confirmed and len(self.intents.records) >= MAX_INTENTS):
                self._set_outcome(request, ChangeResult(DEFERRED))
            elif (within_quota := self._drop_over_quota(request)).plans:
                pending = [*await self._send(within_quota), *pending]

    def _drop_over_quota(self, request: BatchRequest) -> BatchRequest:
        """Fail the plans that are known to exceed the quota and return the others."""
        if self.quota_result is None:
            return request
        over_quota = {
            plan.item.key
            for group in group_by_name(request.plans)
            if sum(each.change.net_added for each in group) >= self.min_rejected_growth
            for part in _indivisible(group)
            if part.change.net_added >= self.min_rejected_growth
            for plan in part.plans
        }
        self._set_outcome(
            BatchRequest(tuple(each for each in request.plans if each.item.key in over_quota)), self.quota_result
        )
        return BatchRequest(tuple(each for each in request.plans if each.item.key not in over_quota))

    async def _send(self, request: BatchRequest) -> tuple[BatchRequest, ...]:
        """Send a batch and return the smaller batches to retry if it is rejected."""
        previous = self.intents
        new_intents = self._add_intents(request)
        if new_intents is not previous:
            await self.save_intents(new_intents)
            self.intents = new_intents
        try:
            posted = await self.client.submit_batch(self.zone_id, request.change)
            self._record_success(request, posted)
        except AccessDeniedError as error:
            self.intents = previous
            self._record_failure(request, error)
        except CloudflareError as error:
            if not error.outcome_known or isinstance(error, ThrottledError):
                self.intents = previous if isinstance(error, ThrottledError) else new_intents
                self._record_failure(request, error)
                return ()
            self.intents = previous
            parts = split_batch(request)
            if not parts:
                not_found = isinstance(error, NotFoundError)
                condition = RECORD_MISSING if not_found else condition_false(error.reason, f"{error.message}.")
                outcome = ChangeResult(condition, rejected=True)
                if error.code == QUOTA_CODE and request.change.net_added > 0:
                    outcome = self.quota_result or outcome
                    self.quota_result, self.min_rejected_growth = outcome, request.change.net_added
                self._set_outcome(request, outcome)
            return parts
        return ()

    def _add_intents(self, request: BatchRequest) -> Intents:
        intents = self.intents
        for plan in request.plans:
            desired = plan.item.desired
            if plan.to_create and desired is not None:
                intents = intents.with_records(plan.item.key, self.listed_at, map(desired.fingerprint, plan.to_create))
        return intents

    def _record_success(self, request: BatchRequest, posted: Iterable[CloudflareRecord]) -> None:
        """Store the new record IDs. Raises InvalidResponseError if they do not match the request."""
        new: dict[tuple[str, str], list[str]] = {}
        for record in posted:
            new.setdefault((record.name, record.type), []).append(record.id)
        record_ids: dict[ObjectKey, tuple[str, ...]] = {}
        for plan in request.plans:
            created = new.get((plan.item.name, plan.item.source.type.value), []) if plan.to_create else []
            if len(created) != len(plan.to_create) or set(created) & set(plan.owned_ids):
                raise InvalidResponseError("Cloudflare API did not return the records that the batch created")
            record_ids[plan.item.key] = tuple(sorted([*plan.remaining_ids, *plan.unlisted_ids, *created]))
        for plan in request.plans:
            self.outcomes[plan.item.key] = ChangeResult(SUBMITTED, applied=True, ids=record_ids[plan.item.key])
        self.confirmed.update(plan.item.key for plan in request.plans if plan.outcome_known)

    def _record_failure(self, request: BatchRequest, error: CloudflareError) -> None:
        self.failure = error
        if isinstance(error, ThrottledError):
            condition = condition_false(
                Reason.PROVIDER_CHANGE_DEFERRED,
                "The change is delayed by the Cloudflare account's rate limit.",
            )
        elif error.outcome_known:
            condition = condition_false(error.reason, f"{error.message}.")
        else:
            condition = condition_unknown(
                Reason.PROVIDER_UNAVAILABLE, f"The outcome of the change is unknown: {error.message}."
            )
        self._set_outcome(request, ChangeResult(condition))

    def _set_outcome(self, request: BatchRequest, outcome: ChangeResult) -> None:
        for plan in request.plans:
            if outcome.rejected and plan.successor is not None:
                # Only the new side backs off, so correcting or deleting it takes effect at once.
                self.outcomes[plan.item.key] = ChangeResult(replacement_blocked(plan.successor))
            else:
                self.outcomes[plan.item.key] = outcome
