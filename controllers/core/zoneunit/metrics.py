"""Gauges for the Zones and RecordSets that are not programmed, and for orphaned records. Only the leader exports them."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import datetime
from functools import partial
from typing import Final

from controllers.api.condition import AdvisoryType, ConditionStatus, ConditionType, Reason, find_condition
from controllers.api.endpoint_group import OWNER_NAME_LABEL
from controllers.api.group import RECORD_SETS, ZONES
from controllers.api.record_set import RecordSet
from controllers.api.zone import Zone
from controllers.core.state.inputs import CoreInformers
from controllers.runtime.metrics import ORPHANS
from controllers.runtime.unprogrammed import UnprogrammedGauges
from lib.base import system
from lib.kube.informer import Change, Informer

NO_CONDITION_REASON: Final = "NotJudged"
"""The `reason` label of an object that has no conditions yet."""
_COUNTED_CONDITIONS: Final = (*ConditionType, AdvisoryType.OWNERSHIP_TRACKED)


class UnprogrammedMetrics:
    """The gauges of Zones and RecordSets that are not programmed, by kind and reason. Informer events update them."""

    def __init__(self, clock: Callable[[], float] = system.time) -> None:
        self._clock = clock
        self._gauges = UnprogrammedGauges(clock)
        self._unsubscribes: list[Callable[[], None]] = []

    def watch(self, informers: CoreInformers) -> None:
        """Subscribe to Zones and RecordSets, including those already cached."""
        self._unsubscribes = [
            informers.zones.subscribe(partial(self.observe, ZONES.kind)),
            informers.record_sets.subscribe(partial(self.observe, RECORD_SETS.kind)),
        ]

    def observe(self, kind: str, change: Change[Zone] | Change[RecordSet]) -> None:
        """Move a changed Zone or RecordSet to the gauge of its new reason, or remove it if it is programmed or gone.

        If only the reason changes, the object keeps the time since which it has not been programmed.
        """
        now = self._clock()
        before, after = _pending_reason(change.old, now), _pending_reason(change.new, now)
        since = self._gauges.series(kind, before[0]).pop(change.key, None) if before is not None else None
        if after is not None:
            reason, started = after
            self._gauges.series(kind, reason)[change.key] = started if since is None else since

    def close(self) -> None:
        """Unsubscribe and remove the series when leadership ends."""
        while self._unsubscribes:
            self._unsubscribes.pop()()
        self._gauges.close()


def _pending_reason(claim: Zone | RecordSet | None, now: float) -> tuple[str, float] | None:
    """Return the reason and Unix start time for an unprogrammed object, or None if it is programmed or deleted."""
    if claim is None:
        return None
    # Count a Zone with OwnershipTracked=False as not programmed too, because most tracking problems keep new records
    # from being published.
    for kind in _COUNTED_CONDITIONS:
        condition = find_condition(claim.status.conditions, kind)
        if condition is None and isinstance(kind, ConditionType):
            return NO_CONDITION_REASON, datetime.fromisoformat(claim.meta.creation_timestamp).timestamp()
        if condition is not None and condition.status is not ConditionStatus.TRUE:
            if condition.reason == Reason.FALLBACK:
                return None
            if condition.reason == Reason.RECORD_SET_CONFLICT and OWNER_NAME_LABEL in claim.meta.labels:
                # Do not count the conflict of a generated RecordSet. Its source may ask for the same records that the
                # hostname's holder publishes, which is no problem. Otherwise, the gauges count the source's hostname
                # instead.
                return None
            since = condition.last_transition_time or claim.meta.creation_timestamp
            return condition.reason, datetime.fromisoformat(since).timestamp()
    is_edit_unreported = claim.status.observed_generation not in (None, claim.meta.generation)
    if is_edit_unreported:
        return Reason.RECONCILING.value, now
    return None


@contextmanager
def export_orphans(zones: Informer[Zone]) -> Iterator[None]:
    """Export a gauge of each Zone's orphaned records while the `with` block runs."""
    unsubscribe = zones.subscribe(_observe_orphans)
    try:
        yield
    finally:
        unsubscribe()
        ORPHANS.clear()


def _observe_orphans(change: Change[Zone]) -> None:
    if count := count_orphans(change.new):
        ORPHANS.labels(str(change.key)).set(count)
    elif count_orphans(change.old):
        ORPHANS.remove(str(change.key))


def count_orphans(zone: Zone | None) -> int:
    """Return the number of a Zone's orphaned record sets that need cleanup, at both places if the zone is moving."""
    if zone is None:
        return 0
    places = [zone.status.ownership]
    if zone.status.move is not None and zone.status.move.standby is not None:
        places.append(zone.status.move.standby.ownership)
    # Skip a place where a second cluster uses the same owner ID, because that cluster's live records look like orphans.
    return sum(each.unretained_orphan_count for each in places if each is not None and not each.has_duplicate_owner)
