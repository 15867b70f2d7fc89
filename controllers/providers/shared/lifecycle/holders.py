"""Who holds the records that no RecordSet has, and which requests may have them, without I/O. See ADR 0027.

A grant permits an adoption, and is never one itself:

| The records belong to | Their tenant | Another tenant | Another, whose grant lists the name | The same, adopting |
|---|---|---|---|---|
| a tenant | takes | refused | refused | adopts |
| this installation, tenant unknown | | refused | takes | adopts |
| this installation, released | takes | takes | takes | takes |
| someone else | | refused | refused | adopts |
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

from controllers.providers.shared.lifecycle.model import Item, Listing, RemoteRecord
from controllers.providers.shared.lifecycle.ownership.context import OwnershipContext
from controllers.providers.shared.lifecycle.peers import is_peer, is_routed, set_identifier_of, split_by_set_identifier
from controllers.providers.shared.lifecycle.plan import Plan
from controllers.providers.shared.lifecycle.protocol import Codec
from controllers.providers.shared.lifecycle.registry import HOST_TYPES, Heir
from ownership.entry import TENANT_KEY, Entry
from ownership.naming import tenant_tag
from ownership.policy import is_released
from ownership.view import RecordKey
from zonemodel.hostname import hostnames_of, is_challenge
from zonemodel.name import Fqdn, relative_to
from zonemodel.records import RecordType


@dataclass(frozen=True, slots=True)
class Holder:
    """The label of a record of this installation.

    Attributes:
        tenant_tags: Empty if the tenant is unknown.
        is_member: The record belongs to a routing policy.
        is_imported: The ZoneUnit's status is the evidence, and not the snapshot.
        is_doubtful: The record may be another cluster's, unless a request has its present targets.
    """

    tenant_tags: frozenset[str]
    is_released: bool
    is_member: bool
    is_imported: bool = False
    is_doubtful: bool = False

    @classmethod
    def from_entries(cls, entries: Collection[Entry]) -> Holder:
        tags = frozenset(filter(None, (each.get(TENANT_KEY) for each in entries)))
        return cls(tags, all(map(is_released, entries)), any(each.member.set_tag for each in entries))


@dataclass(frozen=True)
class Holders:
    """The holders of the records in one listing.

    Attributes:
        items: The items that get a plan.
        heirs: By ID, the imported and retained records that no item has yet. They precede the snapshot.
        takeovers: By absolute name, the namespace to which the Zone gives a hostname whatever records it has.
        ownership: None if the zone is not tracked, or its snapshot has not been read.
    """

    codec: Codec
    domain: Fqdn
    listing: Listing
    zone_namespace: str
    items: Sequence[Item] = ()
    heirs: Mapping[str, Heir] = field(default_factory=dict)
    takeovers: Mapping[str, str] = field(default_factory=dict)
    ownership: OwnershipContext | None = None

    def holder_of(self, record: RemoteRecord) -> Holder | None:
        """Return the label of a record, or None if it is someone else's."""
        if (heir := self.heirs.get(record.id)) is not None:
            tags = frozenset({tenant_tag(self.domain, heir.namespace)} if heir.namespace else ())
            is_member = bool(set_identifier_of(self.codec, record))
            return Holder(tags, heir.is_released, is_member, is_imported=True, is_doubtful=heir.is_doubtful)
        entries = self.find_entries(record)
        return Holder.from_entries(entries) if entries else None

    def find_entries(self, record: RemoteRecord) -> list[Entry]:
        """Return this owner's entries for a record, if they list all its values."""
        return self.ownership.find_entries(record) if self.ownership is not None else []

    # The table

    def _is_own(self, item: Item, holder: Holder) -> bool:
        """Return whether an item's tenant may do anything with a record, including deleting it for another type."""
        if holder.is_released or holder.tenant_tags == {tenant_tag(self.domain, item.source.tenant)}:
            return True
        return not holder.tenant_tags and item.source.may_adopt_in(self.zone_namespace)

    def _takes(self, item: Item, holder: Holder) -> bool:
        if self._is_own(item, holder):
            return True
        # The Zone's namespace recovers any record, but its Ingress must not win a name in a migration by asking first.
        if item.source.tenant == self.zone_namespace and not holder.is_imported:
            return True
        # One RecordSet publishes the members of all namespaces that share a name, and any of them can return first.
        return holder.is_member and item.source.may_adopt_in(self.zone_namespace) and is_routed(self.codec, item)

    def refuses(self, item: Item, holder: Holder) -> bool:
        """Return whether a record of this installation keeps an item from its hostname."""
        return not (self._takes(item, holder) or item.adopts_in(self.zone_namespace) or self._is_takeover(item))

    def _is_takeover(self, item: Item) -> bool:
        return item.source.type in HOST_TYPES and self.takeovers.get(item.name) == item.source.tenant

    def _takes_over(self, item: Item, record: RemoteRecord) -> bool:
        """Return whether the Zone gives a record to an item. Other writers' members of a routing policy stay theirs."""
        if not self._is_takeover(item) or record.type not in HOST_TYPES or record.name != item.name:
            return False
        return not is_peer(self.codec, item, record) and self.codec.abilities.unmanageable(record) is None

    # Records of the item's own type

    def select(self, plan: Plan, records: Sequence[RemoteRecord]) -> Sequence[RemoteRecord]:
        """Return those of the records with a plan's name and type that its item gets without `spec.adoption`."""
        item = plan.item
        identified = self.ownership.unlisted_units(plan, records) if self.ownership is not None else {}
        if item.deleting:
            return [each for each in records if each.id in identified and self._deletes(item, each)]
        # Another writer's values must not be mixed with ours, so it is all or nothing.
        doubtful = []
        for record in records:
            if self._takes_over(item, record):
                continue
            holder = self.holder_of(record) if record.id in identified or record.id in self.heirs else None
            if holder is None or not self._takes(item, holder) or self.codec.abilities.unmanageable(record):
                return []
            if holder.is_released and self.find_reserved(item):
                return []  # Another type of the hostname is still its tenant's.
            if holder.is_doubtful:
                doubtful.append(record)
        return records if not doubtful or self.codec.keeps_targets(item, doubtful) else []

    def _deletes(self, item: Item, record: RemoteRecord) -> bool:
        """Return whether a terminating item has lost track of a record, as opposed to having asked for it in vain."""
        if self.ownership is None or item.name_and_type in self.ownership.live_items:
            return False
        return self._is_listed_for(item, record)

    def _is_listed_for(self, item: Item, record: RemoteRecord) -> bool:
        holder = self.holder_of(record)
        if holder is None or holder.is_released:
            return False
        return bool(self.find_entries(record)) and self._takes(item, holder)

    def mark_unrecovered(self, plan: Plan) -> Plan:
        """Keep a blocked item from reporting that it has no records, if its deletion would remove some.

        After a rebuild, an item cannot recover its values while a hand-made one is beside them.
        """
        item = plan.item
        if plan.blocked is None or item.deleting or plan.state.has_had_records:
            return plan
        if any(self._is_listed_for(item, record) for record in self.listing.matching(item)):
            return replace(plan, state=replace(plan.state, has_lost_ids=True))
        return plan

    def is_declared(self, key: RecordKey, holder: Holder) -> bool:
        """Return whether an item has or would take the records with this name, type and holder."""
        return any(self._takes(item, holder) for item in self._items_by_key.get(key, ()))

    # Other records at the hostname

    def may_stand_beside(self, item: Item, record: RemoteRecord) -> bool:
        """Return whether a record at or above an item's name is certainly no reason to refuse the item."""
        if self._takes_over(item, record):
            return self.ownership is None or not self.ownership.may_be_shared(record)
        holder = self.holder_of(record)
        return holder is not None and not holder.is_doubtful and self._takes(item, holder)

    def find_leftovers(self, item: Item) -> list[RemoteRecord]:
        """Return the records of other types that an item's new targets replace, unless an item has them."""
        leftovers = []
        for record in (each for each in self.listing.at_name(item.name) if each.type != item.source.type):
            holder = self.holder_of(record)
            is_own = holder is not None and not holder.is_doubtful and self._is_own(item, holder)
            if not (is_own or self._takes_over(item, record)) or not self._displaces(item, record):
                continue
            if self.ownership is None or not self.ownership.may_be_shared(record):
                leftovers.append(record)
        return leftovers

    def _displaces(self, item: Item, record: RemoteRecord) -> bool:
        new_type, old_type = item.source.type, RecordType(record.type)
        if self.codec.abilities.types_conflict(new_type, old_type):
            return True
        is_other_family = {new_type, old_type} == {RecordType.A, RecordType.AAAA}
        if not is_other_family or (item.name, old_type) in self._items_by_key:
            return False
        return set_identifier_of(self.codec, record) in split_by_set_identifier(self.codec, item)

    def find_reserved(self, item: Item) -> RecordKey | None:
        """Return a record set whose holder would lose its hostname if this new item were published.

        The core gives a hostname to the first namespace that publishes any of its types.
        """
        source = item.source
        # The records of the item's own name and type are members of a routing policy that it joins, or its conflict.
        keys = [item.name_and_type] if self.listing.matching(item) else []
        # A grant that lists a challenge lets the namespace answer it for the hostname's holder.
        answers_for_holder = is_challenge(source.name) and source.may_adopt_in(self.zone_namespace)
        for hostname in () if answers_for_holder else hostnames_of(source.name, source.type):
            if (source.tenant, hostname) not in self._live_hostnames:
                keys += [key for key in self._keys_by_hostname.get(hostname, ()) if key != item.name_and_type]
        for key in keys:
            waiting = (holder for holder in self._holders_of(key) if not self.is_declared(key, holder))
            if any(self.refuses(item, holder) for holder in waiting):
                return key
        return None

    def _holders_of(self, key: RecordKey) -> Iterable[Holder]:
        if records := self.listing.with_key(key):
            return filter(None, map(self.holder_of, records))
        # The listing may be partial, or have missed the records.
        entries = self.ownership.memory.get_entries(key) if self.ownership is not None else ()
        return [Holder.from_entries([entry]) for entry in entries]

    @cached_property
    def _items_by_key(self) -> Mapping[RecordKey, list[Item]]:
        unlisted = self.ownership.live_items.values() if self.ownership is not None else ()
        by_key = defaultdict(list)
        for item in (*self.items, *unlisted):
            by_key[item.name_and_type].append(item)
        return dict(by_key)

    @cached_property
    def _keys_by_hostname(self) -> Mapping[str, list[RecordKey]]:
        """The record sets that may have a holder, by the relative hostname that they control."""
        keys = {(Fqdn(each.name), RecordType(each.type)) for each in self.listing.with_ids(self.heirs)}
        keys.update(self.ownership.memory.list_keys() if self.ownership is not None else ())
        by_hostname = defaultdict(list)
        for key in sorted(keys):
            name = relative_to(key[0], self.domain)
            for hostname in () if name is None or is_challenge(name) else hostnames_of(name, key[1]):
                by_hostname[hostname].append(key)
        return dict(by_hostname)

    @cached_property
    def _live_hostnames(self) -> set[tuple[str, str]]:
        """Each tenant with the relative hostnames at which the status lists its records."""
        live = (
            [each.source for each in self.ownership.items if self.ownership.is_in_status(each)]
            if self.ownership
            else []
        )
        hosts = (source for source in live if not is_challenge(source.name))
        return {(source.tenant, hostname) for source in hosts for hostname in hostnames_of(source.name, source.type)}
