"""An index of a zone's ownership entries by name and type, from the perspective of one owner."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from enum import StrEnum

from ownership.backends.protocol import Backend
from ownership.entry import Entry, sorted_entries
from ownership.legacy import LegacyMarker, fetch_markers, name_markers, parse_markers
from ownership.member import Member, MemberType
from ownership.naming import OwnerID, marker_name, quote
from ownership.state import ZoneState, read_state
from zonemodel.name import Fqdn


class OwnerKind(StrEnum):
    """A record set's ownership, relative to the current owner."""

    SELF = "Self"
    OTHER = "Other"
    UNOWNED = "Unowned"
    AMBIGUOUS = "Ambiguous"


@dataclass(frozen=True, slots=True)
class RecordSetOwnership:
    """The owners of one record set.

    `members` belong to this owner and `foreign_members` to `other_owners`; both are in canonical form. `ambiguity` explains why they
    may be incomplete, or is empty.
    """

    owner_kind: OwnerKind
    other_owners: tuple[OwnerID, ...] = ()
    members: frozenset[Member] = frozenset()
    foreign_members: frozenset[Member] = frozenset()
    ambiguity: str = ""


class ZoneOwnership:
    """A zone's ownership entries, from both snapshots and legacy markers."""

    def __init__(self, state: ZoneState, owner_id: OwnerID, markers: Iterable[LegacyMarker] = ()) -> None:
        """Build the index. `markers` must include the legacy markers of every name that will be looked up."""
        self.state = state
        self.owner_id = owner_id
        self._entries: dict[tuple[Fqdn, MemberType], list[Entry]] = defaultdict(list)
        self._ambiguous: dict[str, list[LegacyMarker]] = defaultdict(list)
        claims = state.claims
        self._in_snapshots = frozenset(claims)
        for entry in claims:
            self._entries[entry.fqdn, entry.type].append(entry)
        for marker in (*markers, *name_markers(state)):
            if isinstance(marker.entry, Entry):
                self._entries[marker.entry.fqdn, marker.entry.type].append(marker.entry)
            else:
                self._ambiguous[marker.record.name].append(marker)

    @property
    def may_delete(self) -> bool:
        """Whether anything may be deleted in the zone."""
        return self.state.may_delete

    def lookup(self, fqdn: Fqdn, kind: MemberType) -> RecordSetOwnership:
        """Return the ownership of a record set."""
        entries = self._entries.get((fqdn, kind), ())
        others = tuple(sorted({entry.owner for entry in entries if entry.owner != self.owner_id}))
        members = frozenset(entry.marker.member.identity for entry in entries if entry.owner == self.owner_id)
        foreign_members = frozenset(entry.marker.member.identity for entry in entries if entry.owner != self.owner_id)
        ambiguity = self._find_ambiguity(fqdn, entries)
        if entries:
            owner_kind = OwnerKind.SELF if members else OwnerKind.OTHER
        else:
            owner_kind = OwnerKind.AMBIGUOUS if ambiguity else OwnerKind.UNOWNED
        return RecordSetOwnership(owner_kind, others, members, foreign_members, ambiguity)

    def entries(self, fqdn: Fqdn, kind: MemberType) -> Sequence[Entry]:
        """Return the entries of all owners for a record set."""
        return self._entries.get((fqdn, kind), ())

    def is_in_snapshot(self, entry: Entry) -> bool:
        """Return whether an entry is in a snapshot, and not only a legacy marker."""
        return entry in self._in_snapshots

    def own_entries(self, fqdn: Fqdn, kind: MemberType) -> tuple[Entry, ...]:
        """Return this owner's sorted entries for a record set.

        This includes entries from legacy markers, which `Publisher.remove` does not delete.
        """
        return sorted_entries(entry for entry in self._entries.get((fqdn, kind), ()) if entry.owner == self.owner_id)

    def owned_keys(self) -> frozenset[tuple[Fqdn, MemberType]]:
        """Return the name and type of each record set for which this owner has entries."""
        return frozenset(
            key for key, found in self._entries.items() if any(each.owner == self.owner_id for each in found)
        )

    def other_owners(self) -> tuple[OwnerID, ...]:
        """Return the sorted IDs of other owners that have entries in the zone."""
        owners = {each.owner for found in self._entries.values() for each in found}
        return tuple(sorted(owners.union(each.owner for each in name_markers(self.state)) - {self.owner_id}))

    def other_owners_at(self, fqdn: Fqdn) -> tuple[OwnerID, ...]:
        """Return the sorted IDs of other owners that have entries of any type for a name."""
        owners = {entry.owner for kind in MemberType for entry in self.entries(fqdn, kind)}
        return tuple(sorted(owners - {self.owner_id}))

    def _find_ambiguity(self, fqdn: Fqdn, entries: Sequence[Entry]) -> str:
        """Return the reason why a record set's ownership is ambiguous, or "" if it is not."""
        if self.state.ambiguities:
            return "; ".join(map(str, self.state.ambiguities))
        markers = self._ambiguous.get(marker_name(fqdn), [])
        if any(entry.owner == self.owner_id for entry in entries):
            # This owner's claim to the whole name proves no record, but casts no doubt on those that it also lists.
            markers = [each for each in markers if not (each.claims_name and each.owner == self.owner_id)]
        if markers:
            owner = quote(markers[0].owner)
            return f"{markers[0].record.name}: a marker of {owner} does not identify a record"
        for entry in entries:
            if not entry.marker.member.is_valid:
                target = quote(entry.marker.member.target)
                return f"{entry.fqdn} {entry.type}: an entry of owner {quote(entry.owner)} has invalid data {target}"
        return ""


async def read_ownership(backend: Backend, owner_id: OwnerID, names: Collection[Fqdn] = ()) -> ZoneOwnership:
    """Read a zone's ownership. Raises BackendError.

    If the backend cannot list names, legacy markers are read only for `names`.
    """
    state = await read_state(backend, (owner_id,))
    markers = parse_markers(await backend.list_markers()) if backend.enumerates else await fetch_markers(backend, names)
    return ZoneOwnership(state, owner_id, markers)
