"""Versions of a zone for tests that need no snapshot."""

from server.zone.index import ZoneChanges
from server.zone.version import Zone


def with_changes(zone: Zone, changes: ZoneChanges) -> Zone:
    """Return the next version of the zone, without validating it."""
    return zone.next_version(zone.index.with_changes(changes), changes)
