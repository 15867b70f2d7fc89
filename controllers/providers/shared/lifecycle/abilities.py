"""Optional features that only some DNS services have. A provider without such features can ignore this module.

A codec or backend declares its features in its `abilities` attribute. Each feature can be declared independently.
"""

from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Protocol, runtime_checkable

from controllers.api.proxy import ProxyDecision
from controllers.api.replacement import involves_cname
from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.lifecycle.model import Change, Item, Listing, RemoteRecord, RemoteZone, ZoneSearch
from controllers.providers.shared.lifecycle.state import RecordSetState, Stored, ZoneChange
from lib.kube.objects import ObjectKey
from lib.zonemodel.records import RecordType
from ownership.backends.protocol import Backend as OwnershipBackend
from ownership.member import Member


class RoutingPeers(Protocol):
    """The codec methods for a service with routing policies, such as weighted routing.

    Several record sets can then have the same name and type, and differ in their set identifier. From the view of one
    item, the record sets with other set identifiers are *peers*. Another cluster may have written them.
    """

    def desired_records(self, item: Item) -> Sequence[RemoteRecord]:
        """Return the item's record sets as the service will list them, or an empty sequence if the item is invalid.

        There is one record set per set identifier, and each must be usable as an `Item.desired`.
        """

    def set_identifier(self, record: Any) -> str:
        """Return the identifier of a routing policy's member, or an empty string for any other record."""

    def find_conflict(self, item: Item, peers: Sequence[Any]) -> str | None:
        """Return why a valid item cannot be written beside `peers`, or None if it can.

        `peers` are existing record sets with the item's name and type, but with other set identifiers.
        """

    def with_shared_ttl(self, item: Item, peers: Sequence[Any]) -> Item:
        """Return a valid item with the TTL of `peers`, if the service requires one TTL for a whole routing policy.

        `peers` are the policy's other record sets. The result has their TTL as its `adjusted_ttl_s`. The lifecycle
        reports that TTL in the RecordSet's status, so the provider's schema for the status must include `ObservedRecords`.
        """


class Alterations(Protocol):
    """The codec methods for a service that may accept a change, but store a different TTL or only some values."""

    def is_part_of(self, record: Any, fingerprint: str) -> bool:
        """Return whether a listed record has all or some of the values that `fingerprint` describes, and no others.

        `fingerprint` comes from `Change.created`. The planner uses this to recognize a record that it created, even if
        the service dropped values.
        """

    def with_listed_ttl(self, item: Item, records: Sequence[Any]) -> Item | None:
        """Return a valid item with the TTL of the listed `records`, if only the TTL differs. Otherwise return None.

        The result has that TTL as its `adjusted_ttl_s`. The lifecycle reports the TTL in the RecordSet's status, so the
        provider's schema for the status must include `ObservedRecords`.
        """


class ProxyDefaults(Protocol):
    """The codec methods for a service with a proxy, which choose the setting for the items that declare none."""

    def names_to_read(self, item: Item) -> Collection[str]:
        """Return the other names that `decide` reads for an item that has never had records."""

    def needs_whole_zone(self, item: Item, listing: Listing) -> bool:
        """Return whether the records at `names_to_read` refer to further names."""

    def decide(
        self, items: Sequence[Item], listing: Listing, earlier: Mapping[ObjectKey, ProxyDecision | None]
    ) -> Sequence[Item]:
        """Return all items, with `proxy` and `desired` set to the choice.

        `earlier` has a key for each item that has had records, with the last choice for those records, if any.
        """


@dataclass(frozen=True, slots=True, kw_only=True)
class CodecAbilities:
    """How a service's records differ from standard DNS data.

    Attributes:
        resolve_targets: Checks the items that refer to other records, such as aliases, against the listing. Returns all
            items, with an `obstacle` on each item that cannot be written yet.
        target_names: Returns the other names that `resolve_targets` reads for an item. Only `PartialListing` needs it.
        keep_as_found: Lets the records of an item's name and type keep a difference that is no drift. It receives the
            item's state and what it returned in the last sync, and returns the item to plan and what to save. The saved
            `data` is a `controllers.api.observed.Observed`.
        types_conflict: Returns whether two different types cannot share a name.
        unmanageable: Returns why a record can never be adopted, such as a setting that a RecordSet cannot express.
        is_proxied: Returns whether the service hides the values of a record or an `Item.desired` from DNS clients.
        created_at: Returns a record's creation time. After a lost response, this keeps an equal but older record from
            being mistaken for the record that the request created.
        remove_values: Returns the change that removes the given values from each of the record sets that it gets, and
            keeps their other values for another owner. The service must refuse the change unless the record sets are
            still as listed. Without this, such values stay as orphans. A service with one value per record needs none.
    """

    peers: RoutingPeers | None = None
    alterations: Alterations | None = None
    proxy: ProxyDefaults | None = None
    resolve_targets: Callable[[Sequence[Item], str, Listing], Sequence[Item]] = lambda items, zone_id, listing: items
    target_names: Callable[[Item, str], Collection[str]] = lambda item, zone_id: ()
    keep_as_found: Callable[[Item, Sequence[Any], RecordSetState, Stored], tuple[Item, Stored]] | None = None
    types_conflict: Callable[[RecordType, RecordType], bool] = involves_cname
    unmanageable: Callable[[Any], str | None] = lambda record: None
    is_proxied: Callable[[Any], bool] = lambda records: False
    created_at: Callable[[Any], datetime | None] = lambda record: None
    remove_values: Callable[[Item, Sequence[tuple[Any, Collection[Member]]]], Change] | None = None


class ZoneAdministration(Protocol):
    """The service can create and delete zones."""

    async def find_zone(self, creation_token: str | None) -> ZoneSearch:
        """Search for zones with the Zone's domain, including a zone that a request with `creation_token` created."""

    async def create_zone(self, creation_token: str) -> tuple[RemoteZone, str | None]:
        """Create the zone, and return it with the ID of the pending change, if any. Raises CreationTokenUsedError."""

    async def delete_zone(self, zone: RemoteZone) -> str | None:
        """Delete the zone if it exists, and return the ID of the pending change, if any."""


class ZoneSettings(Protocol):
    """The ZoneClass has settings for the zone itself, such as tags."""

    async def configure_zone(self, zone: RemoteZone, *, created: bool, is_new: bool) -> None:
        """Apply the settings. `created` is False for an adopted zone. `is_new` is True while a creation propagates."""


class Propagation(Protocol):
    """The service gives each change an ID, and reports when the change has reached its name servers."""

    async def is_pending(self, change_id: str) -> bool:
        """Return whether a change is still propagating. Return False if the service does not know the ID."""

    def on_zone_change_done(self, zone_id: str, change: ZoneChange) -> None:
        """Emit the Event for a creation or deletion that has propagated."""

    def on_record_change_done(self, record_set: ObjectKey, change_id: str) -> None:
        """Emit the Event for a RecordSet's change that has propagated."""


@dataclass(frozen=True, slots=True)
class PartialListing:
    """The service can search by name, so an edit need not list the zone.

    Attributes:
        list_names: Like `Backend.list_records`, but returns only the records of all types at the given names.
        records_per_page: The page size of a complete listing. The lifecycle uses it to estimate whether listing the
            whole zone takes fewer requests than reading each name.
    """

    list_names: Callable[[RemoteZone, Collection[str], Sequence[tuple[str, ...]]], Awaitable[Listing]]
    records_per_page: int


@runtime_checkable
class ListingReuse(Protocol):
    """An ownership backend that can prepare its writes from a listing that the lifecycle has already taken.

    This is safe only if the backend's writes are conditional, so that a write based on an outdated listing fails.
    """

    def reuse_listing(self, listing: Listing) -> None:
        """Prepare the next write from this complete listing, instead of reading each manifest and page again."""


async def unadjusted(items: Sequence[Item]) -> Sequence[Item]:
    return items


def _refuse_ownership(zone: RemoteZone) -> OwnershipBackend:
    raise ProviderError(
        "This provider cannot track ownership. Remove ownership and importRegistries from the ZoneClass."
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class BackendAbilities:
    """The optional features of a backend, beyond listing and changing records.

    Like the methods of `Backend`, these functions raise ProviderError and never repeat a write that may have been
    applied.

    Attributes:
        ownership: Returns the storage for ownership records. Needed if a ZoneClass can set `ownership` or `importRegistries`.
        adjust: Returns the items as the service would store them, with an `error` for each one that it cannot store.
        find_unserved: Gets items whose records the service lists, and returns a message for each item that the zone's
            name servers do not serve yet.
        find_by_name: Returns the IDs of the zones that a Zone with the adoption `BY_NAME` could mean.
        on_failure: Called with the error that ended a reconcile.
    """

    zones: ZoneAdministration | None = None
    zone_settings: ZoneSettings | None = None
    propagation: Propagation | None = None
    partial_listing: PartialListing | None = None
    ownership: Callable[[RemoteZone], OwnershipBackend] = _refuse_ownership
    adjust: Callable[[Sequence[Item]], Awaitable[Sequence[Item]]] = unadjusted
    find_unserved: Callable[[RemoteZone, Sequence[Item]], Awaitable[Mapping[ObjectKey, str]]] | None = None
    find_by_name: Callable[[], Awaitable[Sequence[str]]] | None = None
    on_failure: Callable[[ProviderError], None] = lambda error: None
