"""The short delay of guarded changes, with which changes that arrive one at a time are counted together."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Final

from controllers.core.zoneunit.guard import Changes, by_namespace
from lib.base import system
from lib.kube.objects import ObjectKey

QUIET_PERIOD_S: Final = 0.5
MAX_SHARED_WAIT_S: Final = 1.0
MAX_WINDOW_S: Final = 10.0


@dataclass(frozen=True, slots=True)
class _OpenWindow:
    changes: Changes
    opened_at: float
    changed_at: float


class BatchWindow:
    """The batches of all zones. Each namespace has its own batch in a zone.

    The batches close when the zone has had no new change for QUIET_PERIOD_S, so that a sync of several namespaces is
    counted together. Changes by `blog` keep the batch of `shop` open for at most MAX_SHARED_WAIT_S after the last change
    by `shop`. A batch closes after MAX_WINDOW_S, even if further edits arrive.
    """

    def __init__(self, clock: Callable[[], float] = system.monotonic) -> None:
        self._clock = clock
        self._windows: dict[ObjectKey, dict[str, _OpenWindow]] = {}

    def remaining_s(self, zone: ObjectKey, changes: Changes, unlimited: Changes = frozenset()) -> dict[str, float]:
        """Record a zone's waiting changes, and return the seconds until each namespace's batch closes.

        A namespace is left out of the result if its changes may be applied now. Each of the `unlimited` changes starts
        MAX_WINDOW_S again. A prune of a large zone takes longer than that, and its parts would each be within the limit.
        """
        now, groups = self._clock(), by_namespace(changes)
        # A batch stays open when its changes stop waiting because they are held, so that the final count is reported.
        previous = self._windows.pop(zone, {})
        windows = {namespace: replace(window, changes=frozenset()) for namespace, window in previous.items()}
        for namespace, group in groups.items():
            window = previous.get(namespace, _OpenWindow(frozenset(), now, now))
            # Restart the wait only if the namespace has a new change. A large batch is written over several reconciles,
            # so its set of changes shrinks, and that must not delay the remaining changes again.
            arrived = group - window.changes
            opened_at = window.opened_at if arrived.isdisjoint(unlimited) else now
            windows[namespace] = _OpenWindow(group, opened_at, now if arrived else window.changed_at)
        quiet_at = max((window.changed_at for window in windows.values()), default=now) + QUIET_PERIOD_S
        remaining = {}
        for namespace, window in windows.items():
            closes_at = min(quiet_at, window.changed_at + MAX_SHARED_WAIT_S, window.opened_at + MAX_WINDOW_S)
            if closes_at > now:
                remaining[namespace] = closes_at - now
        if needed := {name: window for name, window in windows.items() if window.changes or name in remaining}:
            self._windows[zone] = needed
        return remaining
