"""Items and listed records in the terms of the ownership policy, without I/O."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Final

from controllers.providers.shared.lifecycle.model import Item, Listing, RemoteRecord
from controllers.providers.shared.lifecycle.ownership.snapshot import SnapshotMemory
from controllers.providers.shared.lifecycle.peers import desired_members_of, set_identifier_of, split_by_set_identifier
from controllers.providers.shared.lifecycle.plan import Plan, States
from controllers.providers.shared.lifecycle.protocol import Codec
from ownership.entry import Entry
from ownership.member import Member, proxied_member
from ownership.naming import OwnerID
from ownership.policy import Members, RecordSetPolicy, Units
from ownership.view import RecordKey, ZoneOwnership
from zonemodel.name import Fqdn
from zonemodel.records import RecordType

OTHER_FAMILY: Final = {RecordType.A: RecordType.AAAA, RecordType.AAAA: RecordType.A}


def merge(units: Units) -> Members:
    return {member for members in units.values() for member in members}


@dataclass(frozen=True)
class OwnershipContext:
    """What one sync knows about who owns what.

    Attributes:
        items: All items of the zone, including those whose names were not listed.
        saved: What the status lists.
        former_owners: The IDs under which this zone was tracked before.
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
        """Return whether the status lists records of the item. They remain the item's whatever the snapshot says."""
        return item.key in self.saved and bool(self.saved[item.key].ids)

    def may_have_records(self, item: Item) -> bool:
        """Return whether the status lists records of the item, or a request that may have created some."""
        return item.key in self.saved and self.saved[item.key].may_own_records

    def find_entries(self, record: RemoteRecord) -> list[Entry]:
        """Return this owner's entries for a record, if they list all its values."""
        if (record_type := RecordType.parse(record.type)) is None:
            return []
        key = Fqdn(record.name), record_type
        return self.policy(key).find_entries(merge(self.units(key, [record])))

    def may_be_shared(self, record: RemoteRecord) -> bool:
        """Return whether another owner lists a record, or may."""
        key = Fqdn(record.name), RecordType(record.type)
        if self.policy(key).owners_of(merge(self.units(key, [record]))) or self.view.find_doubt(key):
            return True
        return bool(self.describe_unreadable()) and not self.find_entries(record)

    def describe_unreadable(self) -> str:
        """Return what is wrong with the snapshots that could list any record, or an empty string."""
        view = self.view
        return "; ".join(str(each) for each in view.state.ambiguities if not each.is_repairable_by(view.owner_id))

    def policy(self, key: RecordKey) -> RecordSetPolicy:
        """Return the rules for records that the status does not list."""
        return RecordSetPolicy(self.view, key, self.memory.get_entries(key) - self.memory.unproven)

    def policy_of(self, item: Item) -> RecordSetPolicy:
        """Return the rules for an item's own records."""
        # An earlier ID may also be that of a second cluster, so only its entries for our own records are ours.
        former_owners = self.former_owners if self.may_have_records(item) else ()
        return RecordSetPolicy(
            self.view, item.name_and_type, self.memory.get_entries(item.name_and_type), former_owners
        )

    def desired_members(self, item: Item) -> frozenset[Member]:
        """Return the canonical members of the records that an item asks for. Raises FormatError."""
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
        """Return the members of each of these records."""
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
            # Another program lists a proxied record with its value, and that entry must still protect it.
            is_hidden = self.codec.abilities.is_proxied(record) or self._is_beside_proxied(key)
            units[record.id] = {proxied_member(key[1])} if is_hidden and not members <= listed else members
        return units

    def present_members(self, key: RecordKey, record: RemoteRecord) -> frozenset[Member]:
        """Return the members for the first entries of a record that no item describes."""
        if self.codec.abilities.is_proxied(record) or self._is_beside_proxied(key):
            return frozenset({proxied_member(key[1])})
        set_identifier = set_identifier_of(self.codec, record)
        return frozenset(each.in_set(set_identifier) for each in self.codec.members(record, ()) if each is not None)

    def _is_beside_proxied(self, key: RecordKey) -> bool:
        """Cloudflare proxies all addresses of a name if it proxies one, so the other family is an origin too."""
        name, record_type = key
        if record_type not in OTHER_FAMILY:
            return False
        other_key = name, OTHER_FAMILY[record_type]
        other = self.live_items.get(other_key)
        if other is not None and not other.error and self.codec.abilities.is_proxied(other.desired):
            return True
        return any(map(self.codec.abilities.is_proxied, self.listing.with_key(other_key)))

    def unlisted_units(self, plan: Plan, records: Sequence[RemoteRecord]) -> dict[str, Members]:
        """Like `units`, for records beside the plan's own. It omits those that an entry cannot tell from the plan's."""
        units = self.units(plan.item.name_and_type, records)
        # An entry without a value matches every proxied record, including one that was added by hand.
        has_records = any(record.id in plan.state.ids for record in plan.owned)
        has_known_records = has_records or (plan.item.deleting and self.is_in_status(plan.item))
        if not has_known_records:
            return units
        proxied = proxied_member(plan.item.source.type)
        return {record_id: members for record_id, members in units.items() if proxied not in members}
