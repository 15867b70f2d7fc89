"""An index of a zone's ownership entries by name and type, from the perspective of one owner."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress

from lib.zonemodel.name import Fqdn
from ownership.backends.protocol import Backend, TxtRecord
from ownership.codec.snapshot import decode_page
from ownership.entry import Entry
from ownership.errors import FormatError
from ownership.legacy import LegacyMarker, fetch_markers, name_markers, parse_markers
from ownership.member import MemberType
from ownership.naming import MARKER_LABEL, OwnerID, is_marker_name, marker_name, page_name, quote, state_hash
from ownership.state import Chain, ZoneState, group_manifests, read_state, select_chain

type RecordKey = tuple[Fqdn, MemberType]
"""The name and type of a record set. For an alias, that is the type that it answers with."""


class ZoneOwnership:
    """A zone's ownership entries, from legacy markers and from snapshots, including what is known of damaged ones.

    Attributes:
        published: The exact entries in this owner's snapshots.
    """

    def __init__(self, state: ZoneState, owner_id: OwnerID, markers: Iterable[LegacyMarker] = ()) -> None:
        """Build the index. `markers` must include the legacy markers of every name that will be looked up."""
        self.state = state
        self.owner_id = owner_id
        self._foreign: dict[RecordKey, list[Entry]] = defaultdict(list)
        self._own_markers: dict[RecordKey, list[Entry]] = defaultdict(list)
        self._ambiguous: dict[str, list[LegacyMarker]] = defaultdict(list)
        own: dict[RecordKey, list[Entry]] = defaultdict(list)
        for each in state.all_snapshots.values():
            for entry in each.snapshot.entries:
                if entry.is_exact:
                    index = own if self.is_own(entry) else self._foreign
                    index[entry.fqdn, entry.record_type].append(entry)
        self.published = {key: frozenset(entries) for key, entries in own.items()}
        for marker in (*markers, *name_markers(state)):
            if isinstance(marker.entry, Entry):
                index = self._own_markers if self.is_own(marker.entry) else self._foreign
                index[marker.entry.fqdn, marker.entry.record_type].append(marker.entry)
            else:
                self._ambiguous[marker.record.name].append(marker)

    def is_own(self, entry: Entry) -> bool:
        return entry.owner == self.owner_id

    def own_markers(self, key: RecordKey) -> Sequence[Entry]:
        """Return this owner's legacy markers for a record set. They prove ownership, but are never rewritten."""
        return self._own_markers.get(key, ())

    def foreign_entries(self, key: RecordKey) -> Sequence[Entry]:
        """Return the other owners' entries for a record set."""
        return self._foreign.get(key, ())

    def other_owners(self) -> tuple[OwnerID, ...]:
        """Return the sorted IDs of other owners that have entries in the zone."""
        owners = {each.owner for found in self._foreign.values() for each in found}
        return tuple(sorted(owners.union(each.owner for each in name_markers(self.state)) - {self.owner_id}))

    def other_owners_at(self, fqdn: Fqdn) -> tuple[OwnerID, ...]:
        """Return the sorted IDs of other owners that have entries of any type for a name."""
        return tuple(sorted({entry.owner for kind in MemberType for entry in self.foreign_entries((fqdn, kind))}))

    def find_doubt(self, key: RecordKey) -> str:
        """Return why someone may own a value of this record set that no entry identifies, or "" if nobody can."""
        fqdn, kind = key
        markers = self._ambiguous.get(marker_name(fqdn), [])
        if key in self.published or self.own_markers(key):
            # This owner's marker for the whole name proves no record, but casts no doubt on those that it also lists.
            markers = [each for each in markers if not (each.covers_whole_name and each.owner == self.owner_id)]
        if markers:
            owner = quote(markers[0].owner)
            return f"{markers[0].record.name}: a marker of {owner} does not identify a record"
        for entry in self.foreign_entries(key):
            if not entry.marker.member.is_valid:
                target = quote(entry.marker.member.target)
                return f"{fqdn} {kind}: an entry of owner {quote(entry.owner)} has invalid data {target}"
        return ""


async def read_ownership(backend: Backend, owner_id: OwnerID, names: Collection[Fqdn] = ()) -> ZoneOwnership:
    """Read a zone's ownership. Raises BackendError.

    If the backend cannot list names, legacy markers are read only for `names`.
    """
    state = await read_state(backend, (owner_id,))
    markers = parse_markers(await backend.list_markers()) if backend.enumerates else await fetch_markers(backend, names)
    return ZoneOwnership(state, owner_id, markers)


def list_owned(zone: Fqdn, texts: Sequence[TxtRecord]) -> Iterator[tuple[OwnerID, str, str]]:
    """Yield the owner, name and type of each record set that the TXT records in a zone's listing give an owner.

    The type is empty if an entry covers a whole name. If an owner's history is broken, all of its revisions count.
    """
    values: dict[str, list[bytes]] = defaultdict(list)
    for name, value in texts:
        values[name].append(value)
    entries: list[Entry] = []
    listing = group_manifests(zone, [each for each in texts if state_hash(each.name, zone) is not None])
    for (owner, layout), manifests in listing.manifests.items():
        chain = select_chain(manifests)
        current = [chain.selected] if isinstance(chain, Chain) else manifests
        pages = (page_name(zone, owner, digest, layout) for each in current for digest in each.manifest.pages)
        for value in (value for name in pages for value in values[name]):
            with suppress(FormatError):
                entries += decode_page(value).entries
    for marker in parse_markers(each for each in texts if is_marker_name(each.name, zone)):
        if isinstance(marker.entry, Entry):
            entries.append(marker.entry)
        else:
            yield marker.owner, marker.record.name.removeprefix(f"{MARKER_LABEL}."), ""
    yield from ((each.owner, each.fqdn, each.record_type if each.is_exact else "") for each in entries)
