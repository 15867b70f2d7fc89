"""Convert items and listed records to the terms of `ownership/policy.py`, so that they can be compared with entries.

A *member* is one value of a record set, such as one address, and each ownership entry lists one member. A *unit* is
what the DNS service can delete separately. So `www A` with two addresses is one unit with two members at Route 53, and
two units at Cloudflare. This module does no I/O.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Final

from controllers.providers.shared.lifecycle.model import Change, Item, Listing, RemoteRecord
from controllers.providers.shared.lifecycle.ownership.snapshot import SnapshotMemory
from controllers.providers.shared.lifecycle.peers import desired_members_of, set_identifier_of, split_by_set_identifier
from controllers.providers.shared.lifecycle.plan import Plan, States
from controllers.providers.shared.lifecycle.protocol import Codec
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordType
from ownership.entry import Entry
from ownership.member import Member, proxied_member
from ownership.naming import OwnerID
from ownership.policy import Members, RecordSetPolicy, Units
from ownership.view import RecordKey, ZoneOwnership

OTHER_FAMILY: Final = {RecordType.A: RecordType.AAAA, RecordType.AAAA: RecordType.A}


def merge(units: Units) -> Members:
    return {member for members in units.values() for member in members}


@dataclass(frozen=True)
class OwnershipContext:
    """The ownership entries, listed records and items that one sync uses to decide who owns a record.

    Attributes:
        view: The ownership entries of all owners, as last read from the zone.
        memory: This owner's entries, including changes that are not written yet.
        items: All items of the zone, including those whose names were not listed.
        saved: The state of each item in the ZoneUnit's status.
        former_owners: The owner IDs that this Zone used before its current ID.
    """

    view: ZoneOwnership
    memory: SnapshotMemory
    codec: Codec
    listing: Listing
    items: Sequence[Item]
    saved: States
    former_owners: Collection[OwnerID]

    @cached_property
    def live_items(self) -> Mapping[RecordKey, Item]:
        """The items that are not terminating."""
        return {item.name_and_type: item for item in self.items if not item.deleting}

    def is_in_status(self, item: Item) -> bool:
        """Return whether the ZoneUnit's status has record IDs for the item.

        Such records belong to the item even if the ownership snapshot does not list them.
        """
        return item.key in self.saved and bool(self.saved[item.key].ids)

    def may_have_records(self, item: Item) -> bool:
        """Return whether the status has record IDs for the item, or shows that records may have been created."""
        return item.key in self.saved and self.saved[item.key].may_own_records

    def find_entries(self, record: RemoteRecord) -> list[Entry]:
        """Return this owner ID's ownership entries for a record, or an empty list unless they cover all its values."""
        if (record_type := RecordType.parse(record.type)) is None:
            return []
        key = Fqdn(record.name), record_type
        return self.policy(key).find_entries(merge(self.units(key, [record])))

    def may_be_shared(self, record: RemoteRecord) -> bool:
        """Return whether another owner has an ownership entry for one of a record's values, or might have one.

        Another owner might have such an entry if ownership of the record's name and type is ambiguous. The same is true
        if an ownership snapshot is unreadable, and this owner has no entries for the record.
        """
        key = Fqdn(record.name), RecordType(record.type)
        if self.policy(key).owners_of(merge(self.units(key, [record]))) or self.view.find_doubt(key):
            return True
        return bool(self.describe_unreadable()) and not self.find_entries(record)

    def plan_removal(self, item: Item, records: Sequence[RemoteRecord], values: Members) -> Change | None:
        """Return a change that removes some of the `values` from the records, and no other value.

        Records that have only such values are deleted first, and the next sync edits the others. Return None if no
        record has any of the values, or if the service cannot remove single values.
        """
        units = self.units(item.name_and_type, records)
        if whole := [record for record in records if units[record.id] <= values]:
            return self.codec.delete(item, whole)
        removals = []
        for record in records:
            if removed := units[record.id] & values:
                removals.append((record, {replace(each, set_tag="") for each in removed if each is not None}))
        remove_values = self.codec.abilities.remove_values
        return remove_values(item, removals) if removals and remove_values is not None else None

    def describe_unreadable(self) -> str:
        """Describe the unreadable ownership snapshots that this owner cannot repair, or return "" if there are none.

        Such a snapshot could list any record of the zone.
        """
        view = self.view
        return "; ".join(str(each) for each in view.state.ambiguities if not each.is_repairable_by(view.owner_id))

    def policy(self, key: RecordKey) -> RecordSetPolicy:
        """Return the ownership rules for records of this name and type whose IDs are not in the ZoneUnit's status.

        The rules ignore this owner's entries for records that are not created yet or already deleted, because a record
        that matches such an entry is someone else's.
        """
        return RecordSetPolicy(self.view, key, self.memory.get_entries(key) - self.memory.unproven)

    def policy_of(self, item: Item) -> RecordSetPolicy:
        """Return the ownership rules for changing or deleting an item's own records."""
        # After a change of owner ID, entries under the old ID normally count as this cluster's. But a second cluster
        # may still use the old ID. So they count as this cluster's only if the status shows that the item may have
        # records.
        former_owners = self.former_owners if self.may_have_records(item) else ()
        return RecordSetPolicy(
            self.view, item.name_and_type, self.memory.get_entries(item.name_and_type), former_owners
        )

    def desired_members(self, item: Item) -> frozenset[Member]:
        """Return the values that the item's ownership entries should list. Raises FormatError.

        A terminating or invalid item has none. A proxied item has a single placeholder, which keeps its origin address
        secret.
        """
        if item.deleting or item.error:
            return frozenset()
        if self.codec.abilities.is_proxied(item.desired) or self._is_beside_proxied(item.name_and_type):
            return frozenset({proxied_member(item.source.type)})
        return frozenset(
            member.identity.in_set(set_identifier)
            for set_identifier, part in split_by_set_identifier(self.codec, item).items()
            for member in desired_members_of(self.codec, part)
        )

    def units(self, key: RecordKey, records: Sequence[RemoteRecord]) -> dict[str, Members]:
        """Return the values of each of these records by record ID, in the form in which ownership entries list them."""
        if not records:
            return {}
        entries = (*self.memory.get_entries(key), *self.view.own_markers(key), *self.view.foreign_entries(key))
        listed = {entry.member for entry in entries}
        live = self.live_items.get(key)
        candidates = listed | self.desired_members(live) if live is not None else listed
        units = {}
        for record in records:
            set_identifier = set_identifier_of(self.codec, record)
            found = self.codec.members(record, candidates)
            members: Members = {None if each is None else each.in_set(set_identifier) for each in found}
            # A proxied record is normally represented by a placeholder, to keep its origin secret. But another program
            # may have written an entry with the real value. Keep the real value then, so that the entry still matches
            # and protects the record.
            is_hidden = self.codec.abilities.is_proxied(record) or self._is_beside_proxied(key)
            units[record.id] = {proxied_member(key[1])} if is_hidden and not members <= listed else members
        return units

    def present_members(self, key: RecordKey, record: RemoteRecord) -> frozenset[Member]:
        """Return the values to list in the first ownership entries of an imported record, which has no item yet."""
        if self.codec.abilities.is_proxied(record) or self._is_beside_proxied(key):
            return frozenset({proxied_member(key[1])})
        set_identifier = set_identifier_of(self.codec, record)
        return frozenset(each.in_set(set_identifier) for each in self.codec.members(record, ()) if each is not None)

    def _is_beside_proxied(self, key: RecordKey) -> bool:
        """Return whether `key` is an A or AAAA record set whose name has a proxied record of the other address family.

        If one address of a name is proxied, Cloudflare proxies all addresses of that name. So the addresses of `key`
        are secret origins too, and must not appear in ownership entries.
        """
        name, record_type = key
        if record_type not in OTHER_FAMILY:
            return False
        other_key = name, OTHER_FAMILY[record_type]
        other = self.live_items.get(other_key)
        if other is not None and not other.error and self.codec.abilities.is_proxied(other.desired):
            return True
        return any(map(self.codec.abilities.is_proxied, self.listing.with_key(other_key)))

    def unlisted_units(self, plan: Plan, records: Sequence[RemoteRecord]) -> dict[str, Members]:
        """Return the values, by record ID, of records that have the plan's name and type but are not in its state.

        If the RecordSet already has known records, proxied records are left out, because an ownership entry cannot
        distinguish them from the RecordSet's own records.
        """
        units = self.units(plan.item.name_and_type, records)
        # The ownership entry of a proxied record has no value, so it also matches a proxied record that someone added
        # by hand. If the RecordSet's own records are known, the entry describes those, and proves nothing about further
        # records.
        has_records = any(record.id in plan.state.ids for record in plan.owned)
        has_known_records = has_records or (plan.item.deleting and self.is_in_status(plan.item))
        if not has_known_records:
            return units
        proxied = proxied_member(plan.item.source.type)
        return {record_id: members for record_id, members in units.items() if proxied not in members}
