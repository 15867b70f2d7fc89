"""The changes that no status describes yet, and the time at which their progress must be written.

While a change is younger than ORDINARY_CHANGE_S, a controller may leave out a status that says only that it is in progress.
The outdated `observedGeneration` says the same. Drift leaves the generation as it is, so drift is never left out.
"""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime, timedelta

from controllers.api.condition import ORDINARY_CHANGE_S
from controllers.api.endpoint import EndpointRecordSet
from controllers.api.record_set import RecordSet
from lib.base.timestamp import parse_time
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey


@dataclass(frozen=True, slots=True)
class _Wait:
    began: datetime
    due: datetime


class UnreportedChanges:
    """The objects of one kind whose generation is ahead of their status. Create one for each leader term."""

    def __init__(self, wall_clock: Callable[[], datetime]) -> None:
        self._wall_clock = wall_clock
        self._waits: dict[ObjectKey, _Wait] = {}

    def __contains__(self, key: ObjectKey) -> bool:
        return key in self._waits

    def observe(self, change: Change[RecordSet] | Change[EndpointRecordSet]) -> None:
        """Handle an informer event. Further edits do not extend a wait, so frequent edits cannot hide a stuck object."""
        old, new = change.old, change.new
        if new is None or new.status.observed_generation == new.meta.generation:
            self._waits.pop(change.key, None)
            return
        if old is not None and change.key in self._waits:
            return
        now = self._wall_clock()
        ordinary = timedelta(seconds=ORDINARY_CHANGE_S)
        if not new.status.conditions:
            created = min(parse_time(new.meta.creation_timestamp) or now, now)
            self._waits[change.key] = _Wait(created, created + ordinary)
        elif old is None:
            # The edit is older than this leader's term. If the wait began again, a crash loop would hide it for ever.
            self._waits[change.key] = _Wait(now, now)
        else:
            self._waits[change.key] = _Wait(now, now + ordinary)

    def began(self, key: ObjectKey) -> datetime:
        """Return when an object's unreported change began, or the current time if it has none."""
        wait = self._waits.get(key)
        return wait.began if wait is not None else self._wall_clock()

    def remaining_s(self, key: ObjectKey) -> float:
        """Return for how much longer an object's progress may stay unwritten, or 0."""
        wait = self._waits.get(key)
        if wait is None:
            return 0.0
        remaining_s = (wait.due - self._wall_clock()).total_seconds()
        is_clock_set_back = remaining_s > ORDINARY_CHANGE_S
        return 0.0 if is_clock_set_back else max(remaining_s, 0.0)
