"""Exponential backoff for single record changes that the DNS service rejected or did not carry out.

Suppose that the service rejects the `www CNAME` of `shop`. Resending that change in every sync would use up the
account's rate limit. So the change waits, and the RecordSet keeps reporting the rejection, while other changes in the
zone are sent. The change is retried early if `shop` edits the RecordSet, or if the records of other types at `www`
change.
"""

from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Final

from controllers.api.condition import ConditionResult, Reason
from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.shared.lifecycle.batch import History
from controllers.providers.shared.lifecycle.errors import Rejection
from controllers.providers.shared.lifecycle.model import Change, Listing
from controllers.providers.shared.lifecycle.peers import desired_members_of
from controllers.providers.shared.lifecycle.plan import Plan
from controllers.providers.shared.lifecycle.protocol import ApiProvider
from lib.base.text import format_list
from lib.kube.objects import ObjectKey
from ownership.member import Member
from ownership.naming import quote

MAX_BACKOFF_FACTOR: Final = 12
"""Cap on the retry delay, as a multiple of `Intervals.rejection_retry_s`."""
MAX_VALUES_IN_MESSAGE: Final = 3
MAX_INEFFECTIVE_DELAY_S: Final = 86_400.0
"""Cap on the retry delay of a change that the service accepts, but stores differently.

The cap is high because each retry rewrites records that are in use.
"""


@dataclass(frozen=True, slots=True)
class _RejectionContext:
    """The state of the zone when a change was rejected. If this state changes, the change is retried early.

    Attributes:
        neighbors: The IDs and fingerprints of the records of other types at the same name.
        zone_size: The zone's number of records, if the change exceeded a quota. Otherwise None.
    """

    neighbors: frozenset[str]
    zone_size: int | None


@dataclass(frozen=True, slots=True)
class _Failure:
    """A change that failed `count` times in a row. `retry_at` is in monotonic seconds.

    A change that the service accepted also counts as failed, with `Rejection.INEFFECTIVE`, until a listing confirms it.
    """

    change: Change
    kind: Rejection
    condition: ConditionResult
    context: _RejectionContext
    count: int
    retry_at: float


@dataclass(frozen=True, slots=True)
class _Interruptions:
    """A change whose last `count` requests all ended with an unknown outcome, such as a timeout."""

    change: Change
    count: int


class ChangeBackoff:
    """The failed changes of one zone, and the time at which each may be retried.

    A change is retried early if the cause of its failure may be gone, for example because a conflicting record was
    deleted.

    Attributes:
        postponed_creations: The RecordSets whose new records the last sync could not send, because the service was
            still busy with an earlier change to the zone.
        planned: Each item as it was when its records were last compared with the service's.
    """

    def __init__(self, provider: ApiProvider, clock: Callable[[], float]) -> None:
        self._provider = provider
        self._clock = clock
        self._failures: dict[ObjectKey, _Failure] = {}
        self._waiting: set[ObjectKey] = set()
        self._interruptions: dict[ObjectKey, _Interruptions] = {}
        self._unserved_since: dict[ObjectKey, float] = {}
        self._lost_until: dict[ObjectKey, float] = {}
        self.postponed_creations: set[ObjectKey] = set()
        self.planned: dict[ObjectKey, UnitRecordSet] = {}

    def hold_back(
        self, plans: Sequence[Plan], listing: Listing, is_propagating: Callable[[ObjectKey], bool] = lambda key: False
    ) -> list[Plan]:
        """Block the plans whose change must not be retried yet, and forget the changes that are no longer planned."""
        changes = {plan.key: plan.change for plan in plans if plan.change is not None}
        # Keep the entry of an accepted change while the change propagates. Only a listing after that shows whether the
        # service stored the records as requested.
        unconfirmed = {key: each for key, each in self._failures.items() if key not in changes and is_propagating(key)}
        repeated = {key: each for key, each in self._failures.items() if changes.get(key) == each.change}
        self._failures = unconfirmed | repeated
        self._lost_until = {key: until for key, until in self._lost_until.items() if until > self._clock()}
        self._interruptions = {
            key: each for key, each in self._interruptions.items() if changes.get(key) == each.change
        }
        self._waiting = {key for key, each in repeated.items() if self._must_wait(each, listing)}
        return [plan.block(self._explain(plan)) if plan.key in self._waiting else plan for plan in plans]

    def has_failed(self, key: ObjectKey) -> bool:
        return key in self._failures

    def history_of(self, key: ObjectKey) -> History:
        failure = self._failures.get(key)
        interruptions = self._interruptions.get(key)
        return History(failure.kind if failure else None, interruptions.count if interruptions else 0)

    def record_interruption(self, change: Change) -> None:
        """Note that the change was in a request whose outcome is unknown, for example because the request timed out."""
        key = change.item.key
        self._interruptions[key] = _Interruptions(change, self.history_of(key).interruptions + 1)

    def record_lost_response(self, key: ObjectKey) -> None:
        """Treat a RecordSet's change as propagating for `Intervals.grace_s`, because the response to it was lost.

        The response had the change ID, and without that ID the service cannot be polled.
        """
        self._lost_until[key] = self._clock() + self._provider.intervals.grace_s

    def forget_lost_response(self, key: ObjectKey) -> None:
        self._lost_until.pop(key, None)

    def has_lost_response(self, key: ObjectKey) -> bool:
        return key in self._lost_until

    def lost_response_waits_s(self) -> list[float]:
        """Return, for each change whose response was lost, the seconds until it is assumed to have propagated."""
        return [until - self._clock() for until in self._lost_until.values()]

    def awaits_room(self) -> bool:
        """Return whether a change was rejected because the zone is at its record quota.

        Such a change is retried when the zone's number of records changes, which only a complete listing shows.
        """
        return any(each.kind is Rejection.QUOTA for each in self._failures.values())

    def was_altered(self, change: Change, condition: ConditionResult) -> bool:
        """Return whether the service accepted an item's last change, but stored something other than was requested.

        `change` is the change that the current listing still calls for. `condition` is the condition with which
        accepted changes are passed to `record`.

        If `change` differs from the change that was sent, the service has stored something else. If the two are equal,
        the listing may only be out of date, so this returns True only after a second attempt.
        """
        failure = self._failures.get(change.item.key)
        if failure is None or failure.condition != condition or failure.change.item.desired != change.item.desired:
            return False
        return failure.change != change or failure.count > 1

    def record(self, change: Change, kind: Rejection, condition: ConditionResult, listing: Listing) -> None:
        """Delay the next attempt of a change, and report `condition` until then."""
        key = change.item.key
        previous = self._failures.get(key)
        count = previous.count + 1 if previous is not None else 1
        retry_at = self._clock() + self._delay_s(kind, condition.reason, count)
        self._interruptions.pop(key, None)
        context = self._rejection_context(change, kind, listing)
        self._failures[key] = _Failure(change, kind, condition, context, count, retry_at)
        self._waiting.add(key)

    def retry_now(self) -> None:
        """Allow one immediate retry of every failed change. If a change fails again, its delay keeps growing."""
        self._failures = {key: replace(each, retry_at=self._clock()) for key, each in self._failures.items()}

    def next_retry_s(self) -> float | None:
        """Return the seconds until the next retry of a failed change, or None. Negative means overdue."""
        if not self._waiting:
            return None
        return min(self._failures[key].retry_at for key in self._waiting) - self._clock()

    def record_unserved(self, keys: Iterable[ObjectKey]) -> None:
        """Note since when the name servers have not served the records of these RecordSets, and forget the rest."""
        self._unserved_since = {key: self._unserved_since.get(key, self._clock()) for key in keys}

    def next_served_check_s(self) -> float | None:
        """Return the seconds until the name servers are queried again for records that they do not serve yet, or None.

        The interval grows with the time already waited, because a name server that lags for long may be down.
        """
        if not self._unserved_since:
            return None
        intervals = self._provider.intervals
        waited_s = self._clock() - max(self._unserved_since.values())
        return min(max(waited_s / 2, intervals.change_poll_s), intervals.rejection_retry_s)

    def _explain(self, plan: Plan) -> ConditionResult:
        failure = self._failures[plan.key]
        if failure.kind is not Rejection.INEFFECTIVE or plan.item.removes_records:
            return failure.condition
        difference = _describe_difference(self._provider, plan)
        return replace(failure.condition, message=f"{failure.condition.message} {difference}")

    def _delay_s(self, kind: Rejection, reason: Reason, count: int) -> float:
        intervals = self._provider.intervals
        if kind is Rejection.STALE and count == 1:
            # Someone changed a record after it was listed. Retry soon, because a new listing usually resolves that.
            return intervals.retry_s
        if kind is Rejection.INEFFECTIVE:
            return min((1 << min(count - 1, 32)) * intervals.rejection_retry_s, MAX_INEFFECTIVE_DELAY_S)
        factor = min(1 << min(count - 1, MAX_BACKOFF_FACTOR), MAX_BACKOFF_FACTOR)
        if reason is Reason.PROVIDER_ACCESS_DENIED:
            # Keep the delay short after a denied permission. Granting the permission at the DNS service triggers no
            # reconcile, so only a retry can notice it.
            return min(factor * intervals.rejection_retry_s, intervals.max_retry_s)
        return factor * intervals.rejection_retry_s

    def _must_wait(self, failure: _Failure, listing: Listing) -> bool:
        if failure.retry_at <= self._clock():
            return False
        return failure.context == self._rejection_context(failure.change, failure.kind, listing)

    def _rejection_context(self, change: Change, kind: Rejection, listing: Listing) -> _RejectionContext:
        neighbors = set[str]()
        for record in listing.at_name(change.item.name):
            if record.type != change.item.source.type:
                neighbors.update((record.id, *self._provider.codec.fingerprints(record)))
        return _RejectionContext(frozenset(neighbors), len(listing.records) if kind is Rejection.QUOTA else None)


def _describe_difference(provider: ApiProvider, plan: Plan) -> str:
    """Return a sentence on how the listed records differ from those of a valid item."""
    desired = {member.identity for member in desired_members_of(provider.codec, plan.item)}
    listed = {member for record in plan.owned for member in provider.codec.members(record, desired)}
    differences = []
    if missing := desired - listed:
        differences.append(f"lacks {_format_values(missing)}")
    if extra := listed - desired:
        differences.append(f"also has {_format_values(extra)}")
    return f"{provider.title} {' and '.join(differences) or 'has another TTL or other settings'}."


def _format_values(members: Collection[Member | None]) -> str:
    texts = sorted("another value" if member is None else quote(member.text) for member in members)
    return format_list(texts, MAX_VALUES_IN_MESSAGE)
