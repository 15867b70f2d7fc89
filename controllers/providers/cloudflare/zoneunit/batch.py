"""Which changes go into which request.

Pure. A request never holds a part of one item's change; those of one name stay together, so that a CNAME can make room for addresses.

Sends planned changes to the API, request by request, and tells for each plan what became of it.

Owns what a refusal means for the requests around it: one that holds several items is sent again in parts until the refused one is
alone, so that nobody else waits for it. Before records are created an intent is noted; a request whose outcome is unknown ends the
submission, and the next look finds out.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from itertools import groupby
from typing import Final

from controllers.api.condition import ConditionResult, Reason, condition_false, condition_unknown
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
    """Changes that are made together or not at all."""

    plans: tuple[ItemPlan, ...]

    @property
    def change(self) -> Change:
        return merge_changes(plan.change for plan in self.plans)

    @property
    def size(self) -> int:
        """How many records it touches."""
        return sum(plan.change.size for plan in self.plans)


def build_batches(
    plans: Iterable[ItemPlan], limit: int, *, isolated: Iterable[ItemPlan] = ()
) -> Iterator[BatchRequest]:
    """Yield requests for plans that have a change of at most `limit` records each; those of `alone` come last, one by one."""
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
    yield from (BatchRequest((plan,)) for plan in sorted(isolated, key=_sort_key))


def split_batch(request: BatchRequest) -> tuple[BatchRequest, ...]:
    """Return a refused request in smaller ones, none when it is of one item alone; names stay together as long as possible."""
    groups = [tuple(group) for group in group_by_name(request.plans)]
    if len(groups) > 1:
        middle = len(groups) // 2
        return _merge_groups(groups[:middle]), _merge_groups(groups[middle:])
    if len(request.plans) > 1:
        return tuple(BatchRequest((plan,)) for plan in sorted(request.plans, key=_sort_key))
    return ()


def _merge_groups(groups: Iterable[Sequence[ItemPlan]]) -> BatchRequest:
    return BatchRequest(tuple(plan for group in groups for plan in group))


def _split_to_fit(group: Sequence[ItemPlan], limit: int) -> Iterator[list[ItemPlan]]:
    """Yield a name's plans together when they fit in one request, else each by itself, deletions first."""
    if sum(plan.change.size for plan in group) <= limit:
        yield list(group)
    else:
        yield from ([plan] for plan in sorted(group, key=_sort_key))


def group_by_name(plans: Iterable[ItemPlan]) -> Iterator[list[ItemPlan]]:
    """Yield the plans of each name, deletions first."""
    ordered = sorted(plans, key=lambda plan: (plan.item.name, *_sort_key(plan)))
    yield from (list(group) for _, group in groupby(ordered, key=lambda plan: plan.item.name))


def _sort_key(plan: ItemPlan) -> tuple[bool, str, str]:
    return not plan.item.source.deletion_requested, *plan.item.key


SUBMITTED: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING, "The change is made; it is confirmed at the next look."
)
RECORD_MISSING: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING, "A record was gone when it was to be changed; it is looked for again."
)
DEFERRED: Final = condition_false(Reason.PROVIDER_CHANGE_DEFERRED, "The change waits for others that come first.")

QUOTA_CODE: Final = 81045

SaveIntents = Callable[[Intents], Awaitable[None]]


@dataclass(frozen=True, slots=True)
class ChangeResult:
    """What became of one plan; `ids` are the item's records after it, None where that is not known."""

    condition: ConditionResult
    applied: bool = False
    rejected: bool = False
    ids: tuple[str, ...] | None = None


@dataclass(slots=True)
class BatchSubmitter:
    """Runs requests for one zone. `at` is when the zone was observed, by the clock of the API; `intents` are kept up to date."""

    client: CloudflareClient
    zone_id: str
    listed_at: datetime
    intents: Intents
    save_intents: SaveIntents
    outcomes: dict[ObjectKey, ChangeResult] = field(default_factory=dict)
    failure: CloudflareError | None = None
    quota_result: ChangeResult | None = None
    """Set once the zone has been found to hold as many records as its plan allows."""
    min_rejected_growth: int = 0
    """How many more records a full zone has no room for."""

    async def run(self, requests: Iterable[BatchRequest]) -> None:
        """Send requests until one fails in a way that concerns all. Raises KubeError from `note`."""
        pending = list(requests)
        while pending:
            request = pending.pop(0)
            if self.failure is not None:
                self._set_outcome(request, ChangeResult(DEFERRED))
            elif (within_quota := self._drop_over_quota(request)).plans:
                pending = [*await self._send(within_quota), *pending]

    def _drop_over_quota(self, request: BatchRequest) -> BatchRequest:
        """Return a request without what the zone is known to have no room for, which is settled: what is smaller may have."""
        if self.quota_result is None:
            return request
        over_quota = {
            plan.item.key
            for group in group_by_name(request.plans)
            if sum(each.change.net_added for each in group) >= self.min_rejected_growth
            for plan in group
            if plan.change.net_added >= self.min_rejected_growth
        }
        self._set_outcome(
            BatchRequest(tuple(each for each in request.plans if each.item.key in over_quota)), self.quota_result
        )
        return BatchRequest(tuple(each for each in request.plans if each.item.key not in over_quota))

    async def _send(self, request: BatchRequest) -> tuple[BatchRequest, ...]:
        """Send one request; returns what to send in its place."""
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
        """Note the records of a successful request. Raises BadAnswerError when it is not told which they are."""
        new: dict[tuple[str, str], list[str]] = {}
        for record in posted:
            new.setdefault((record.name, record.type), []).append(record.id)
        record_ids: dict[ObjectKey, tuple[str, ...]] = {}
        for plan in request.plans:
            created = new.get((plan.item.name, plan.item.source.type.value), []) if plan.to_create else []
            if len(created) != len(plan.to_create) or set(created) & set(plan.owned_ids):
                raise InvalidResponseError("Cloudflare API did not name the records of a batch")
            record_ids[plan.item.key] = tuple(sorted([*plan.remaining_ids, *plan.unlisted_ids, *created]))
        for plan in request.plans:
            self.outcomes[plan.item.key] = ChangeResult(SUBMITTED, applied=True, ids=record_ids[plan.item.key])
        self.intents = self.intents.without(plan.item.key for plan in request.plans if plan.outcome_known)

    def _record_failure(self, request: BatchRequest, error: CloudflareError) -> None:
        self.failure = error
        if isinstance(error, ThrottledError):
            condition = condition_false(
                Reason.PROVIDER_CHANGE_DEFERRED,
                "The account's requests are spread over time; it is this one's turn later.",
            )
        elif error.outcome_known:
            condition = condition_false(error.reason, f"{error.message}.")
        else:
            condition = condition_unknown(
                Reason.PROVIDER_UNAVAILABLE, f"It is not known whether the change was made: {error.message}."
            )
        self._set_outcome(request, ChangeResult(condition))

    def _set_outcome(self, request: BatchRequest, outcome: ChangeResult) -> None:
        for plan in request.plans:
            self.outcomes[plan.item.key] = outcome
