"""Gathering of generated changes that trickle in.

When a load balancer gets a new address, its Ingresses change one by one. Passing each on at once would cost a ZoneUnit
write, a history revision and several provider requests per hostname.
"""

from __future__ import annotations

from collections.abc import Callable
from collections.abc import Set as AbstractSet
from dataclasses import dataclass, field
from typing import Final

from controllers.api.derived import is_for_source
from controllers.api.endpoint_group import OWNER_NAME_LABEL
from controllers.api.record_set import RecordSet
from kube.objects import ObjectKey

LONE_SOURCES: Final = 3
"""The number of a tenant's sources that can change within MAX_GATHER_S before that is a burst."""
PAUSE_S: Final = 1.0
"""A pause of this length ends the wait of all zones."""
MAX_GATHER_S: Final = 5.0


@dataclass(slots=True)
class _Streak:
    """The sources of one tenant that changed last, oldest first, and when each of them did."""

    last_change: float = 0.0
    sources: dict[str, float] = field(default_factory=dict)

    def add(self, source: str, now: float) -> None:
        # Each source expires by itself. Otherwise, one that keeps changing would prolong a burst for ever.
        others = [(name, time) for name, time in self.sources.items() if name != source and time >= now - MAX_GATHER_S]
        self.sources = dict([*others[-LONE_SOURCES:], (source, now)])
        self.last_change = now


@dataclass(slots=True)
class _Batch:
    deadline: float
    keys: set[ObjectKey] = field(default_factory=set)


class Bursts:
    """The RecordSets of each zone that wait for the rest of their burst.

    A burst in `shop` delays no lone change in `blog`. If `blog` has a burst too, both end together, within MAX_GATHER_S.
    """

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._streaks: dict[str, _Streak] = {}
        self._batches: dict[ObjectKey, _Batch] = {}
        self._last_gathered = 0.0

    def try_gather(self, zone: ObjectKey, claim: RecordSet, tenant: str) -> bool:
        """Count a new or edited RecordSet, and return whether it has joined its zone's batch."""
        if not is_for_source(claim) or claim.deleting:
            return False
        now = self._clock()
        self._forget_streaks(before=now - MAX_GATHER_S)
        streak = self._streaks.pop(tenant, None) or _Streak()
        streak.add(claim.meta.labels[OWNER_NAME_LABEL], now)
        self._streaks[tenant] = streak  # The most recent streak is last.
        if len(streak.sources) <= LONE_SOURCES:
            return False
        self._batches.setdefault(zone, _Batch(now + MAX_GATHER_S)).keys.add(claim.key)
        self._last_gathered = now
        return True

    def remaining_s(self, zone: ObjectKey) -> float:
        """Return how long a zone's batch still waits if no more changes arrive, or 0."""
        batch = self._batches.get(zone)
        if batch is None:
            return 0.0
        return max(min(batch.deadline, self._last_gathered + PAUSE_S) - self._clock(), 0.0)

    def waiting(self, zone: ObjectKey) -> AbstractSet[ObjectKey]:
        """Return the RecordSets that a reconcile should leave for later. A batch that is due is released."""
        if self.remaining_s(zone):
            return self._batches[zone].keys
        self._batches.pop(zone, None)
        return frozenset()

    def _forget_streaks(self, *, before: float) -> None:
        while self._streaks:
            tenant, oldest = next(iter(self._streaks.items()))
            if oldest.last_change >= before:
                return
            del self._streaks[tenant]
