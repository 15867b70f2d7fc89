"""A pause of a zone's reconciles while its owner creates, edits or deletes RecordSets in bulk.

Suppose that an import creates 3,000 RecordSets. A reconcile after every few of them would write the same ZoneUnit part
several times, and the provider would publish the zone again each time. So once more than LONE_CHANGES have arrived
without a gap, the zone is reconciled only every MAX_WAIT_S, and once more when the changes stop.
An edit counts only if it continues the command or click that made the previous change. Any other edit must not wait.

Only the Zone's own namespace can cause that pause. The changes of tenants are limited by `pacing`, and those of sources
are collected by `bursts`.
"""

import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Final

from controllers.api.action import read_stamp
from controllers.api.derived import is_for_source
from controllers.api.record_set import RecordSet
from controllers.api.update_key import DYNAMIC_LABEL
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey

LONE_CHANGES: Final = 64
GAP_S: Final = 0.25
"""A flood has ended if no further change arrives for this long."""
MAX_WAIT_S: Final = 3.0
MAX_EMPTYING_WAIT_S: Final = 15.0
"""The limit for a large, terminating zone. Nobody needs its intermediate versions, each of which would be signed."""
INTERRUPTION_S: Final = 1.0
"""After any other change of a RecordSet, no reconcile waits for this long. That change then gets its status too."""


@dataclass(slots=True)
class _Flood:
    latest: float
    reconciled: float
    changes: int = 0
    interrupted_until: float = -math.inf
    action: str | None = None


class Floods:
    """A tracker of the zones in which a bulk write is going on."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._floods: dict[ObjectKey, _Flood] = {}

    def observe(self, zone: ObjectKey, change: Change[RecordSet]) -> None:
        """Count an event of one of the zone's RecordSets."""
        old, new, now = change.old, change.new, self._clock()
        if new is None or (old is not None and old.meta.generation == new.meta.generation):
            return
        flood = self._floods.setdefault(zone, _Flood(latest=now, reconciled=now))
        is_created = old is None and not new.status.conditions
        stamp, earlier_action = read_stamp(new.meta.annotations), flood.action
        flood.action = stamp.action if stamp and stamp.write == str(new.meta.generation) else None
        continues_action = flood.action is not None and flood.action == earlier_action
        if not (is_created or new.deleting or continues_action) or not _is_from_owner(zone, new):
            flood.interrupted_until = now + INTERRUPTION_S
            return
        if now >= flood.latest + GAP_S:
            flood.changes, flood.reconciled = 0, now
        flood.changes, flood.latest = flood.changes + 1, now

    def delay_s(self, zone: ObjectKey, *, is_emptying: bool = False) -> float:
        """Return how long a reconcile must wait. If that is 0, the reconcile counts as started.

        `is_emptying` says that the Zone is terminating and has more than LONE_CHANGES RecordSets. Each reconcile then
        visits all of them, so the pause begins with the first deletion.
        """
        flood, now = self._floods.get(zone), self._clock()
        if flood is None:
            return 0.0
        due = min(flood.reconciled + (MAX_EMPTYING_WAIT_S if is_emptying else MAX_WAIT_S), flood.latest + GAP_S)
        if (is_emptying or flood.changes > LONE_CHANGES) and flood.interrupted_until <= now < due:
            return due - now
        flood.reconciled = now
        return 0.0

    def forget(self, zone: ObjectKey) -> None:
        self._floods.pop(zone, None)


def is_bulk_write(zone: ObjectKey, pending: Iterable[RecordSet]) -> bool:
    """Return whether the RecordSets that need work include those of a bulk write by the Zone's owner."""
    return sum(_is_from_owner(zone, claim) for claim in pending) > LONE_CHANGES


def _is_from_owner(zone: ObjectKey, claim: RecordSet) -> bool:
    is_hand_written = not is_for_source(claim) and DYNAMIC_LABEL not in claim.meta.labels
    return is_hand_written and claim.meta.namespace == zone.namespace
