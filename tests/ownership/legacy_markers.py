"""Read the legacy markers of a fake zone, alone or together with an owner's snapshot."""

from ownership.entry import Entry
from ownership.legacy import LegacyMarker, parse_markers
from ownership.naming import OwnerID
from ownership.state import read_state
from tests.ownership.fake_zone import FakeBackend, FakeZone, run

PROD, TEST = OwnerID("prod"), OwnerID("test")


def owned_entries(zone: FakeZone, owner: OwnerID = PROD) -> set[tuple[str, str]]:
    """Return the owner's entries from both its snapshot and its legacy markers."""
    backend = FakeBackend(zone)
    snapshot = run(read_state(backend, (owner,))).get_snapshot(owner)
    entries = list(snapshot.entries) if snapshot is not None else []
    entries += [each.entry for each in all_markers(zone) if each.owner == owner and isinstance(each.entry, Entry)]
    return {(entry.name, entry.value) for entry in entries}


def all_markers(zone: FakeZone) -> tuple[LegacyMarker, ...]:
    return parse_markers(run(FakeBackend(zone).list_markers()))
