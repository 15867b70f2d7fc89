"""Ownership policy for zones with several writers.

The policy does no I/O. Providers translate their records into members, apply the answers and order the writes. See ADR 0026.

Two owners share a value if both list it, which takes an adoption. No service changes a record and an entry
atomically, so an owner writes its entries for a shared value first, and reads the other's afterwards:

| To | An owner first | And then, unless another owner lists the value |
|---|---|---|
| delete it | removes its entry | deletes it |
| change it | marks its entry as withdrawn | changes it. An entry that is marked does not count. |

dnsweaver owns single values, and adds them to record sets that exist. So one record set can also have values that only
this owner lists beside values that only another owner lists. A deletion removes the former and leaves the latter.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Set
from dataclasses import dataclass
from typing import Final

from ownership.entry import ALIAS_KEY, RETAINED_KEY, TENANT_KEY, WITHDRAWN_KEY, Entry, build_entry
from ownership.member import Member
from ownership.naming import OwnerID, quote
from ownership.view import RecordKey, ZoneOwnership

type Members = Set[Member | None]
"""Observed records in canonical form. None represents a record that no ownership entry describes."""
type Units = Mapping[str, Members]
"""The members of each unit that the provider can delete, by its ID: a Cloudflare record or a whole Route 53 record set."""
_RELEASED: Final = "released"


@dataclass(frozen=True, slots=True)
class RecordSetPolicy:
    """The ownership rules for the records of one name and type.

    Attributes:
        own: This owner's entries, including those that its next revision will have.
        former_owners: This owner's earlier IDs. Their entries are not another owner's.
    """

    view: ZoneOwnership
    key: RecordKey
    own: frozenset[Entry]
    former_owners: Collection[OwnerID] = ()

    def find_entries(self, members: Members) -> list[Entry]:
        """Return this owner's entries for the members of one unit, or none unless it lists them all."""
        listed: dict[Member | None, Entry] = {
            each.member: each for each in (*self.view.own_markers(self.key), *self.own)
        }
        return [listed[member] for member in members] if members <= listed.keys() else []

    def find_own(self, units: Units) -> tuple[str, ...]:
        """Return the IDs of the units whose values are all listed by this owner."""
        return tuple(unit_id for unit_id, members in units.items() if self.find_entries(members))

    def find_shared(self, units: Units) -> tuple[str, ...]:
        """Return the IDs of the units that must not be deleted whole, because a value may be another owner's."""
        return tuple(unit_id for unit_id, members in units.items() if self._may_be_foreign(members))

    def find_exclusive(self, units: Units) -> set[Member]:
        """Return the values that this owner lists and no other owner does, and that this owner has to remove.

        A unit that another dns-api owner may share has none. That owner writes whole units, so it removes the values
        itself, and it could mistake what a partial removal leaves for the result of one of its own requests.
        """
        foreign = self._foreign_entries()
        whole_sets = {entry.member.set_tag for entry in foreign if entry.marker.is_from_dns_api}
        exclusive = {entry.member for entry in self.own}.difference(entry.member for entry in foreign)
        found: set[Member] = set()
        for members in units.values():
            own = exclusive.intersection(members)
            if not (self._may_be_foreign(members) and any(each.set_tag in whole_sets for each in own)):
                found |= own
        return found

    def _may_be_foreign(self, members: Members) -> bool:
        if self.owners_of(members):
            return True
        # A value that we did not write may be the edit of an owner whose entries have not followed it yet.
        unknown = members - {entry.member for entry in self.own}
        set_tags = {member.set_tag for member in unknown if member is not None}
        return any(entry.member.set_tag in set_tags for entry in self._foreign_entries())

    def owners_of(self, members: Members) -> list[OwnerID]:
        """Return the sorted IDs of the other owners that list any of these values."""
        return sorted({entry.owner for entry in self._foreign_entries() if entry.member in members})

    def find_opponents(self, existing: Members, desired: Set[Member]) -> list[OwnerID]:
        """Return the sorted IDs of the other owners that need the `existing` records to stay as they are."""
        needed: dict[OwnerID, set[Member]] = defaultdict(set)
        for entry in self._foreign_entries():
            if not entry.get(WITHDRAWN_KEY):
                needed[entry.owner].add(entry.member)
        opponents = []
        for owner, members in sorted(needed.items()):
            # Entries have no TTL or settings. A change of only those is not something that they can agree to.
            restores_their_values = members == desired and existing != desired
            if not members.isdisjoint(existing) and not restores_their_values:
                opponents.append(owner)
        return opponents

    def build_entries(self, members: Iterable[Member], tenant_tag: str) -> dict[Member, Entry]:
        """Return an unmarked entry for each value. Metadata of other programs is kept. Raises FormatError."""
        current = {entry.member: entry for entry in self.own}
        metadata = {TENANT_KEY: tenant_tag, WITHDRAWN_KEY: "", RETAINED_KEY: ""}
        entries = {}
        for member in members:
            entry = current.get(member)
            # Another program may have stored a value in full that is too long for this one's pages.
            if entry is None or entry.marker.member.substitute != member.substitute:
                entries[member] = self._build_entry(member, tenant_tag)
            else:
                entries[member] = entry.with_metadata(metadata)
        return entries

    def _build_entry(self, member: Member, tenant_tag: str) -> Entry:
        name, record_type = self.key
        metadata = {TENANT_KEY: tenant_tag}
        if member.type is not record_type:
            metadata[ALIAS_KEY] = record_type.value
        return build_entry(self.view.owner_id, name, member, metadata)

    def _foreign_entries(self) -> list[Entry]:
        return [entry for entry in self.view.foreign_entries(self.key) if entry.owner not in self.former_owners]


def mark_withdrawn(entry: Entry) -> Entry:
    return entry.with_metadata({WITHDRAWN_KEY: "true"})


def mark_retained(entry: Entry) -> Entry:
    return entry.with_metadata({RETAINED_KEY: entry.get(RETAINED_KEY) or "true"})


def mark_released(entry: Entry) -> Entry:
    return entry.with_metadata({RETAINED_KEY: _RELEASED})


def is_released(entry: Entry) -> bool:
    return entry.get(RETAINED_KEY) == _RELEASED


def check_zone_deletion(view: ZoneOwnership) -> str:
    """Return why the zone may not be deleted together with all of its records, or "" if it may."""
    if not view.state.may_delete:
        details = "; ".join(map(str, view.state.ambiguities))
        return f"Ownership is ambiguous, so the zone is not deleted: {details}. Run `dns-api ownership verify`."
    if owners := view.other_owners():
        return f"Cannot delete records of zone {view.state.zone} until they are released by {format_owners(owners)}."
    return ""


def format_owners(owners: Iterable[OwnerID]) -> str:
    return ", ".join(map(quote, owners))
