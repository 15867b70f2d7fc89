"""A short delay that collects a burst of changes to generated RecordSets into few ZoneUnit writes.

Suppose that a load balancer gets a new address, and the 50 Ingresses of `shop` change one by one. Passing each change
on at once would cost a ZoneUnit write, a history revision and several provider requests per hostname. So the changes of
the first three Ingresses are written at once. The others are delayed until there is a pause of PAUSE_S, or for at most
MAX_GATHER_S.
"""

from collections.abc import Callable
from collections.abc import Set as AbstractSet
from dataclasses import dataclass, field
from typing import Final

from controllers.api.derived import is_for_source
from controllers.api.endpoint_group import OWNER_NAME_LABEL
from controllers.api.record_set import RecordSet
from lib.kube.objects import ObjectKey

LONE_SOURCES: Final = 3
"""The number of a tenant's sources that can change within MAX_GATHER_S before further changes are delayed."""
PAUSE_S: Final = 1.0
"""If no further change has been delayed for this many seconds, the delayed changes of all zones are written."""
MAX_GATHER_S: Final = 5.0


@dataclass(slots=True)
class _Streak:
    """The sources of one tenant that have changed most recently, oldest first, with the time of each change."""

    last_change: float = 0.0
    sources: dict[str, float] = field(default_factory=dict)

    def add(self, source: str, now: float) -> None:
        # Drop each source whose own last change is older than MAX_GATHER_S. If the sources expired only together, one
        # source that keeps changing would keep the tenant's changes delayed forever.
        others = [(name, time) for name, time in self.sources.items() if name != source and time >= now - MAX_GATHER_S]
        self.sources = dict([*others[-LONE_SOURCES:], (source, now)])
        self.last_change = now


@dataclass(slots=True)
class _Batch:
    deadline: float
    keys: set[ObjectKey] = field(default_factory=set)


class Bursts:
    """A tracker that delays changes to generated RecordSets while many sources of their tenant are changing.

    Such a burst in `shop` does not delay a single change in `blog`. If `blog` has a burst in the same zone, the changes
    of both tenants are written together, within MAX_GATHER_S.
    """

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._streaks: dict[str, _Streak] = {}
        self._batches: dict[ObjectKey, _Batch] = {}
        self._last_gathered = 0.0

    def try_gather(self, zone: ObjectKey, claim: RecordSet, tenant: str) -> bool:
        """Record that a RecordSet was created or edited, and return whether writing that change should be delayed."""
        if not is_for_source(claim) or claim.deleting:
            return False
        now = self._clock()
        self._forget_streaks(before=now - MAX_GATHER_S)
        streak = self._streaks.pop(tenant, None) or _Streak()
        streak.add(claim.meta.labels[OWNER_NAME_LABEL], now)
        # Insert the tenant again at the end, because `_forget_streaks` expects the oldest entry first.
        self._streaks[tenant] = streak
        if len(streak.sources) <= LONE_SOURCES:
            return False
        self._batches.setdefault(zone, _Batch(now + MAX_GATHER_S)).keys.add(claim.key)
        self._last_gathered = now
        return True

    def remaining_s(self, zone: ObjectKey) -> float:
        """Return the seconds until a zone's delayed changes are due if no more arrive, or 0 if none are delayed."""
        batch = self._batches.get(zone)
        if batch is None:
            return 0.0
        return max(min(batch.deadline, self._last_gathered + PAUSE_S) - self._clock(), 0.0)

    def waiting(self, zone: ObjectKey) -> AbstractSet[ObjectKey]:
        """Return the RecordSets whose changes a reconcile should not write yet. Once they are due, forget them."""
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
