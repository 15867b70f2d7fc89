"""Zone versions, as the catalog serves them."""

from dataclasses import dataclass, field

from lib.zonemodel.name import WireName
from server.zone.index import ZoneChanges, ZoneIndex
from server.zone.weights import NO_WEIGHTS, Weights


@dataclass(frozen=True, slots=True)
class ZoneDelta:
    """The owner names that changed since `base_version`."""

    base_version: object
    owners: frozenset[WireName]


@dataclass(slots=True)
class Zone:
    """One version of a zone. `delta` is None unless this version was derived from a previous one.

    The content never changes, but the native catalog replaces `index` with an equivalent one in native memory.
    """

    index: ZoneIndex
    delta: ZoneDelta | None = None
    version: object = field(default_factory=object)
    weights: Weights = field(default_factory=lambda: NO_WEIGHTS)

    def next_version(self, index: ZoneIndex, changes: ZoneChanges) -> Zone:
        """Return the next version of the zone, whose `index` is the result of `changes`."""
        return Zone(index, ZoneDelta(self.version, frozenset(changes.owners)), weights=self.weights)
