"""How many Zones and RecordSets are not programmed, why, and for how long already.

Owns these two series while the process leads. Never names an object: conditions do.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from datetime import datetime
from functools import partial
from typing import Final

from controllers.api.condition import ConditionStatus, ConditionType, find_condition
from controllers.api.group import RECORD_SETS, ZONES
from controllers.api.record_set import RecordSet
from controllers.api.zone import Zone
from controllers.core.zoneunit.inputs import CoreInformers
from controllers.runtime import metrics
from kube.informer import Change
from kube.objects import ObjectKey

NO_CONDITION_REASON: Final = "NotJudged"
"""Stands for the reason of an object that has no condition yet."""


class UnprogrammedMetrics:
    """Notes what caches tell of, by kind and reason; a scrape costs as much as there are objects that wait."""

    def __init__(self, clock: Callable[[], float] = time.time) -> None:
        self._clock = clock
        self._since: dict[tuple[str, str], dict[ObjectKey, float]] = {}
        self._unsubscribes: list[Callable[[], None]] = []

    def watch(self, informers: CoreInformers) -> None:
        """Begin with what is there."""
        self._unsubscribes = [
            informers.zones.subscribe(partial(self.observe, ZONES.kind)),
            informers.record_sets.subscribe(partial(self.observe, RECORD_SETS.kind)),
        ]

    def observe(self, kind: str, change: Change[Zone] | Change[RecordSet]) -> None:
        """Take a change of one object; what has waited for one reason goes on to wait for another."""
        before, after = _pending_reason(change.old), _pending_reason(change.new)
        since = self._get_series(kind, before[0]).pop(change.key, None) if before is not None else None
        if after is not None:
            reason, started = after
            self._get_series(kind, reason)[change.key] = started if since is None else since

    def close(self) -> None:
        """Show nothing any more: somebody else leads now."""
        while self._unsubscribes:
            self._unsubscribes.pop()()
        self._since.clear()
        metrics.UNPROGRAMMED.clear()
        metrics.UNPROGRAMMED_SECONDS.clear()

    def _get_series(self, kind: str, reason: str) -> dict[ObjectKey, float]:
        """Return who waits for a reason and since when; the series tell of it from now on."""
        series = self._since.get((kind, reason))
        if series is None:
            series = self._since[kind, reason] = {}
            metrics.UNPROGRAMMED.labels(kind, reason).set_function(series.__len__)
            metrics.UNPROGRAMMED_SECONDS.labels(kind, reason).set_function(partial(self._max_age_s, series))
        return series

    def _max_age_s(self, pending: dict[ObjectKey, float]) -> float:
        now = self._clock()
        return max(now - min(pending.values(), default=now), 0.0)


def _pending_reason(claim: Zone | RecordSet | None) -> tuple[str, float] | None:
    """Return why an object is not programmed, and since when as a Unix time; None when it is, or is gone."""
    if claim is None:
        return None
    for kind in ConditionType:
        condition = find_condition(claim.status.conditions, kind)
        if condition is None:
            return NO_CONDITION_REASON, datetime.fromisoformat(claim.meta.creation_timestamp).timestamp()
        if condition.status is not ConditionStatus.TRUE:
            since = condition.last_transition_time or claim.meta.creation_timestamp
            return condition.reason, datetime.fromisoformat(since).timestamp()
    return None
