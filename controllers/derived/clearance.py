"""The order in which stand-ins and automatic records reach a ZoneUnit, passed in memory between two controllers.

Suppose that a zone has `* A`, and gets `_acme-challenge.shop TXT`. The challenge needs the stand-ins `shop` and `*.shop`.
Each of these three records makes `shop` exist, so publishing any one alone would take a name from the wildcard:

1. The core controller holds the challenge, and *requests* stand-ins for it.
2. The include controller creates both stand-ins. The core controller holds those too.
3. Once the informer cache has both, the include controller *clears* them, and they reach the ZoneUnit in one write.
4. Once the provider has taken them, or if they cannot be published, the include controller clears the challenge.

After the challenge has gone, the deletions of the stand-ins are cleared together in the same way. Nothing is stored: a
new leader's core controller holds the same RecordSets and requests again.
"""

from collections.abc import Set

from controllers.api.wildcards import Clearance
from controllers.runtime.controller import Channel
from lib.kube.objects import ObjectKey


class SetsByZone[T]:
    """A set for each Zone. The channel `changes` delivers the key of a Zone whose set has changed."""

    def __init__(self) -> None:
        self.changes: Channel[ObjectKey] = Channel()
        self._sets: dict[ObjectKey, frozenset[T]] = {}

    def get(self, zone: ObjectKey) -> frozenset[T]:
        return self._sets.get(zone, frozenset())

    def put(self, zone: ObjectKey, members: Set[T]) -> None:
        before = self._sets.pop(zone, frozenset())
        if members:
            self._sets[zone] = frozenset(members)
        if members != before:
            self.changes.publish(zone)

    def clear(self) -> None:
        self._sets.clear()


class Clearances:
    """The automatic RecordSets that the core controller has `requested` stand-ins for, and what is `cleared`."""

    def __init__(self) -> None:
        self.requested: SetsByZone[ObjectKey] = SetsByZone()
        self.cleared: SetsByZone[Clearance] = SetsByZone()

    def reset(self) -> None:
        """Forget everything, at the end of a leader's term."""
        self.requested.clear()
        self.cleared.clear()
