"""Assign existing records that no RecordSet owns to the RecordSets that may take them over. No I/O.

Such records remain after a cluster is rebuilt, after a migration from external-dns, and under
`recordDeletionPolicy: Retain`. Suppose that the ownership snapshot says that `www A` was published for namespace
`shop`. A new RecordSet of `shop` takes the record over. A RecordSet of `blog` is blocked, even if it arrives first.

Each cell gives the result for a new RecordSet, by the namespace that the RecordSet comes from:

| Records belong to | Same tenant | Other tenant | Other tenant, listed grant | Listed grant and `spec.adoption` |
|---|---|---|---|---|
| a known tenant | takes them | blocked | blocked | adopts them |
| this installation, but no known tenant | | blocked | takes them | adopts them |
| this installation, and are released | takes them | takes them | takes them | takes them |
| someone else | | blocked | blocked | adopts them |

For example, the first row says that a grant that lists `www` is not enough for `blog`, which must also set
`spec.adoption`. Records are *released* when their source, such as an Ingress, has given up the hostname. See ADR 0027.

The table leaves out the exceptions for the Zone's own namespace, for routing policies and for `spec.takeovers`. See
`Holders._takes` and `Holders._takes_over`.
"""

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
from lib.zonemodel.hostname import hostnames_of, is_proof
from lib.zonemodel.name import Fqdn, relative_to
from lib.zonemodel.records import RecordType
from ownership.entry import TENANT_KEY, Entry
from ownership.naming import tenant_tag
from ownership.policy import is_released
from ownership.view import RecordKey


@dataclass(frozen=True, slots=True)
class Holder:
    """What is known about the tenant of a record that this installation has published or imported.

    Attributes:
        tenant_tags: The hashes of the tenants' namespaces. Empty if the tenant is unknown.
        is_released: The record's source has given up the hostname, so any tenant may take the record.
        is_member: The record belongs to a routing policy.
        is_imported: The information comes from the imported and retained records in the ZoneUnit's status, and not from
            the ownership snapshot.
        is_doubtful: The record may belong to another cluster. A RecordSet takes it only if the RecordSet keeps its
            targets.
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
    """The rules for who gets the listed records that belong to no RecordSet.

    Attributes:
        items: The items that get a plan.
        heirs: By record ID, the namespace that gets each imported or retained record. This overrides the ownership
            snapshot.
        takeovers: By absolute name, the namespace to which the Zone gives a hostname whatever records it has.
        ownership: None if the zone does not track ownership, or the ownership snapshot has not been read.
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
        """Return what is known about a record's tenant, or None unless it is known to be this installation's."""
        if (heir := self.heirs.get(record.id)) is not None:
            tags = frozenset({tenant_tag(self.domain, heir.namespace)} if heir.namespace else ())
            is_member = bool(set_identifier_of(self.codec, record))
            return Holder(tags, heir.is_released, is_member, is_imported=True, is_doubtful=heir.is_doubtful)
        entries = self.find_entries(record)
        return Holder.from_entries(entries) if entries else None

    def find_entries(self, record: RemoteRecord) -> list[Entry]:
        """Return this owner ID's ownership entries for a record, or an empty list unless they cover all its values."""
        return self.ownership.find_entries(record) if self.ownership is not None else []

    # Whether an item may take a record

    def _is_own(self, item: Item, holder: Holder) -> bool:
        """Return whether an item may take a record, and may also delete the record to make way for another type.

        That is the case if the record is released, or was published for the item's tenant. If the record's tenant is
        unknown, the item must be from the Zone's namespace or have a grant that lists the name.
        """
        if holder.is_released or holder.tenant_tags == {tenant_tag(self.domain, item.source.tenant)}:
            return True
        return not holder.tenant_tags and item.source.may_adopt_in(self.zone_namespace)

    def _takes(self, item: Item, holder: Holder) -> bool:
        """Return whether an item may take over a record of this installation without `spec.adoption`."""
        if self._is_own(item, holder):
            return True
        # The Zone's namespace may recover any record in the ownership snapshot. That does not extend to imported or
        # retained records. Otherwise, in a migration from external-dns, an Ingress in the Zone's namespace could take
        # another tenant's hostname just by being reconciled first.
        if item.source.tenant == self.zone_namespace and not holder.is_imported:
            return True
        # If `shop` and `blog` share a name through a routing policy, one RecordSet publishes the members of both. After
        # a rebuild, that RecordSet can come from either namespace. So any tenant with a grant that lists the name may
        # take the members.
        return holder.is_member and item.source.may_adopt_in(self.zone_namespace) and is_routed(self.codec, item)

    def refuses(self, item: Item, holder: Holder) -> bool:
        """Return whether a record of this installation, described by `holder`, blocks an item at the same hostname.

        The item is not blocked if it may take the record, if it requests an adoption and is allowed to, or if the
        Zone's `spec.takeovers` gives the hostname to its tenant.
        """
        return not (self._takes(item, holder) or item.adopts_in(self.zone_namespace) or self._is_takeover(item))

    def _is_takeover(self, item: Item) -> bool:
        return item.source.type in HOST_TYPES and self.takeovers.get(item.name) == item.source.tenant

    def _takes_over(self, item: Item, record: RemoteRecord) -> bool:
        """Return whether the Zone's `spec.takeovers` gives an existing address or CNAME record to the item.

        A takeover never includes unmanageable records, or the members of a routing policy that have other set
        identifiers than the item.
        """
        if not self._is_takeover(item) or record.type not in HOST_TYPES or record.name != item.name:
            return False
        return not is_peer(self.codec, item, record) and self.codec.abilities.unmanageable(record) is None

    # Records of the item's own type

    def select(self, plan: Plan, records: Sequence[RemoteRecord]) -> Sequence[RemoteRecord]:
        """Return the `records` that the plan's item gets without `spec.adoption`. They have the item's name and type.

        A terminating item gets the records that it published before its status was lost, so that it can delete them.
        """
        item = plan.item
        identified = self.ownership.unlisted_units(plan, records) if self.ownership is not None else {}
        if item.deleting:
            return [each for each in records if each.id in identified and self._deletes(item, each)]
        # The item gets all of the records or none. If it took only some, the name would answer with a mix of the item's
        # values and another writer's values.
        doubtful = []
        for record in records:
            if self._takes_over(item, record):
                continue
            holder = self.holder_of(record) if record.id in identified or record.id in self.heirs else None
            if holder is None or not self._takes(item, holder) or self.codec.abilities.unmanageable(record):
                return []
            if holder.is_released and self.find_reserved(item):
                # This record is released, but a record of another type still reserves the hostname for its tenant.
                return []
            if holder.is_doubtful:
                doubtful.append(record)
        return records if not doubtful or self.codec.keeps_targets(item, doubtful) else []

    def _deletes(self, item: Item, record: RemoteRecord) -> bool:
        """Return whether a terminating item should delete a record whose ID is not in the item's status.

        After a rebuild, the item may have published the record and lost the ID. But the item may also have been blocked
        by someone else's record all along. So the ownership snapshot must list the record for a tenant whose records
        the item may take, and no other item may still declare the name and type.
        """
        if self.ownership is None or item.name_and_type in self.ownership.live_items:
            return False
        return self._is_listed_for(item, record)

    def _is_listed_for(self, item: Item, record: RemoteRecord) -> bool:
        holder = self.holder_of(record)
        if holder is None or holder.is_released:
            return False
        return bool(self.find_entries(record)) and self._takes(item, holder)

    def mark_unrecovered(self, plan: Plan) -> Plan:
        """Set `has_lost_ids` on a blocked plan if the ownership snapshot lists existing records that its item may take.

        Suppose that a cluster is rebuilt, and someone has added a separate A record by hand beside the `www A` of
        `shop`. The RecordSet cannot recover its record while the hand-made record exists, so it has no IDs. Deleting
        the RecordSet would still delete its record, so the status must not say that it never had any.
        """
        item = plan.item
        if plan.blocked is None or item.deleting or plan.state.has_had_records:
            return plan
        if any(self._is_listed_for(item, record) for record in self.listing.matching(item)):
            return replace(plan, state=replace(plan.state, has_lost_ids=True))
        return plan

    def is_declared(self, key: RecordKey, holder: Holder) -> bool:
        """Return whether the zone has an item with this name and type that may take the records of `holder`."""
        return any(self._takes(item, holder) for item in self._items_by_key.get(key, ()))

    # Other records at the hostname

    def may_stand_beside(self, item: Item, record: RemoteRecord) -> bool:
        """Return whether a new item may be published although this record exists at its hostname or above.

        That is so if the item could take the record, or if `spec.takeovers` gives the record to the item. Return False
        if the record may be another cluster's imported record, or if a takeover would affect another owner ID.
        """
        if self._takes_over(item, record):
            return self.ownership is None or not self.ownership.may_be_shared(record)
        holder = self.holder_of(record)
        return holder is not None and not holder.is_doubtful and self._takes(item, holder)

    def find_leftovers(self, item: Item) -> list[RemoteRecord]:
        """Return the records of other types at an item's name that the item may delete and replace.

        Suppose that a rebuilt cluster finds the old `www A` of `shop`, and `shop` now declares `www CNAME`. The A
        record is then a leftover. Records that another owner ID may share are left out. The caller must also leave out
        the records that belong to an item.
        """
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
        """Return the name and type of records that reserve this new item's hostname for another tenant, or None.

        Suppose that a rebuilt cluster finds the `www A` of `shop`, whose RecordSet has not been restored yet. The core
        controller gives a hostname to the first namespace that publishes any of its types. So if `blog` could publish
        `www AAAA` now, `shop` would lose `www`.
        """
        source = item.source
        # Also check the existing records of the item's own name and type. They either conflict with the item, or are
        # members of a routing policy that the item would join.
        keys = [item.name_and_type] if self.listing.matching(item) else []
        # A tenant whose grant lists `_acme-challenge.www` may answer ACME challenges on behalf of the holder of `www`.
        # So the records at `www` do not block such an item.
        answers_for_holder = is_proof(source.name) and source.may_adopt_in(self.zone_namespace)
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
        # The listing has no records of this name and type, but it may cover only some names, or may have missed the
        # records. So take the holders from the ownership entries.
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
        """The imported, retained and ownership-tracked record sets, by the relative hostname that each controls.

        ACME challenges are left out, so a challenge record never reserves a hostname.
        """
        keys = {(Fqdn(each.name), RecordType(each.type)) for each in self.listing.with_ids(self.heirs)}
        keys.update(self.ownership.memory.list_keys() if self.ownership is not None else ())
        by_hostname = defaultdict(list)
        for key in sorted(keys):
            name = relative_to(key[0], self.domain)
            for hostname in () if name is None or is_proof(name) else hostnames_of(name, key[1]):
                by_hostname[hostname].append(key)
        return dict(by_hostname)

    @cached_property
    def _live_hostnames(self) -> set[tuple[str, str]]:
        """The pairs of tenant and relative hostname for which the ZoneUnit's status has record IDs.

        ACME challenges do not count. The set is empty if no ownership snapshot has been read.
        """
        live = (
            [each.source for each in self.ownership.items if self.ownership.is_in_status(each)]
            if self.ownership
            else []
        )
        hosts = (source for source in live if not is_proof(source.name))
        return {(source.tenant, hostname) for source in hosts for hostname in hostnames_of(source.name, source.type)}
