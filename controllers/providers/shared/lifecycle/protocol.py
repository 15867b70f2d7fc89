"""What a provider implements to use the lifecycle: a pure `Codec`, a `Backend` that sends requests, and an `ApiProvider`.

Methods that have a body here are optional. See docs/development/writing-a-provider.md.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Protocol

from controllers.api.condition import ConditionResult, Reason
from controllers.api.meta import ApiObject
from controllers.api.replacement import involves_cname
from controllers.api.routing import Routing
from controllers.api.zone_unit import UnitRecordSet, UnitZone
from controllers.providers.shared.api import CreationPolicy, DeletionPolicy
from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.lifecycle.events import ZoneEvents
from controllers.providers.shared.lifecycle.model import (
    Change,
    Item,
    Listing,
    Receipt,
    RemoteZone,
    ZoneSearch,
)
from controllers.providers.shared.lifecycle.state import DefaultFormat, StateFormat, ZoneChange
from controllers.providers.shared.ownership import ImportRegistry, OwnershipParameter
from kube.objects import ObjectKey
from ownership.backends.protocol import Backend as OwnershipBackend
from ownership.member import Member, members_of
from ownership.policy import Members
from zonemodel.name import Fqdn
from zonemodel.records import RecordType


class Codec(Protocol):
    """Conversion and comparison of records, without I/O. Each `record` is one of the provider's `RemoteRecord`s."""

    def convert(self, source: UnitRecordSet, domain: Fqdn) -> Item:
        """Validate and convert a ZoneUnit item. An invalid one is returned with its `error` set."""

    def resolve_targets(self, items: Sequence[Item], zone_id: str, listing: Listing) -> Sequence[Item]:
        """Return the items as far as the records at other names allow them, with an `obstacle` for those that must wait."""
        return items

    def diff(self, item: Item, records: Sequence[Any]) -> Change | None:
        """Return the change that turns `records`, which may be empty, into the item's. None if they are equal."""

    def delete(self, item: Item, records: Sequence[Any]) -> Change:
        """Return the change that deletes `records`."""

    def fingerprints(self, record: Any) -> Sequence[str]:
        """Return the values in `Change.created` that could have produced this record."""

    def is_part_of(self, record: Any, fingerprint: str) -> bool:
        """Return whether a record is what remains of this value of `Change.created` if the service drops some data."""
        return False

    def cname_target(self, record: Any) -> str | None:
        """Return the target of a CNAME record without a trailing dot, or None for any other record."""

    def txt_values(self, record: Any) -> Iterable[bytes]:
        """Return the values of a TXT record, each with its character-strings joined."""

    def members(self, record: Any, candidates: Iterable[Member]) -> Members:
        """Return the ownership members of a record. A codec whose records are ambiguous picks from any `candidates`."""

    def desired_members(self, item: Item) -> Iterable[Member]:
        """Return the ownership members of a valid item. Raises FormatError."""
        return members_of(item.source.type, item.source)

    def is_proxied(self, records: Any) -> bool:
        """Return whether the service hides the values of a record or an `Item.desired` from those who query it."""
        return False

    def target_names(self, item: Item, zone_id: str) -> Collection[str]:
        """Return the other names in the zone whose records decide how an item is written. They are read with its own."""
        return ()

    def types_conflict(self, first: RecordType, second: RecordType) -> bool:
        """Return whether two different types cannot share a name."""
        return involves_cname(first, second)

    def created_at(self, record: Any) -> datetime | None:
        """Return the record's creation time, if the service reports it."""
        return None

    def unmanageable(self, record: Any) -> str | None:
        """Return why a record can never be adopted, such as a routing policy that a RecordSet cannot express."""
        return None

    def set_identifier(self, record: Any) -> str:
        """Return what tells a member of a routing policy from the others, or an empty string for any other record."""
        return ""

    def split_by_set_identifier(self, item: Item) -> Mapping[str, Item]:
        """Return a valid item as one item for each set identifier of its records."""
        return {"": item}

    def is_peer(self, item: Item, record: Any) -> bool:
        """Return whether a record with the item's name and type is a separate member of a routing policy.

        A peer that the RecordSet does not own belongs to another writer. It is neither adopted nor a conflict by itself.
        """
        return False

    def peer_conflict(self, item: Item, peers: Sequence[Any], *, is_joining: bool) -> str | None:
        """Return why a valid item cannot be written beside these peers. `is_joining` means that it has no records yet."""
        return None

    def with_listed_ttl(self, item: Item, records: Sequence[Any]) -> Item | None:
        """Return a valid item with the TTL of `records` as its `adjusted_ttl_s`, if only the TTL differs.

        A provider that implements this must have `TtlData` in the schema of its RecordSets' status.
        """
        return None

    def keeps_targets(self, item: Item, records: Sequence[Any]) -> bool:
        """Return whether updating `records` to the item redirects no traffic. Used with `Adoption.may_update`."""
        return False


class Backend(Protocol):
    """The requests for one Zone. Methods raise ProviderError and never repeat a write.

    The lifecycle cancels a method at any `await` once the Lease is lost. A method that writes from another task must
    wrap its work in `kube.fencing.fenced`, and one that writes from a thread must call `assert_leading` there.

    A service whose zones must already exist needs only `get_zone`, `list_records`, `apply` and `ownership_backend`.
    """

    @property
    def account_id(self) -> str:
        """The account or server that the credentials lead to."""

    async def get_zone(self, zone_id: str) -> RemoteZone | None:
        """Return a zone, or None only if the service says that it does not exist."""

    async def list_records(self, zone: RemoteZone, expected_ids: Sequence[tuple[str, ...]]) -> Listing:
        """Return all records, or raise an error; never return some of them.

        `expected_ids` has the IDs of each terminating RecordSet. If listings can miss records, look those up too,
        because a record is forgotten once its deletion is reported as complete.
        """

    async def list_names(
        self, zone: RemoteZone, names: Collection[str], expected_ids: Sequence[tuple[str, ...]]
    ) -> Listing:
        """Like `list_records`, but only the records of all types at these names are needed.

        It is called only if `ApiProvider.records_per_page` is set.
        """
        return await self.list_records(zone, expected_ids)

    async def apply(self, zone: RemoteZone, changes: Sequence[Change]) -> Receipt:
        """Apply all changes or none. Deletions come first. An error of the scope RECORD gets the batch narrowed down."""

    def ownership_backend(self, zone: RemoteZone) -> OwnershipBackend:
        """Return the storage for ownership records."""

    async def adjust(self, items: Sequence[Item]) -> Sequence[Item]:
        """Return the items as the service would store them, with an `error` for each one that it cannot store."""
        return items

    async def find_unserved(self, zone: RemoteZone, items: Sequence[Item]) -> Mapping[ObjectKey, str]:
        """Return a message for each of these listed items whose records the zone's name servers do not serve yet."""
        return {}

    async def find_zone(self, creation_token: str | None) -> ZoneSearch:
        """Look for zones with the Zone's domain, before one is created."""
        raise ProviderError("This provider cannot create zones.")

    async def create_zone(self, creation_token: str) -> tuple[RemoteZone, str | None]:
        """Create the zone, and return it with the ID of the pending change, if any. Raises CreationTokenUsedError."""
        raise ProviderError("This provider cannot create zones.")

    async def delete_zone(self, zone: RemoteZone) -> str | None:
        """Delete the zone if it exists, and return the ID of the pending change, if any."""
        raise ProviderError("This provider cannot delete zones.")

    async def configure_zone(self, zone: RemoteZone, *, created: bool) -> None:
        """Apply the ZoneClass's settings for the zone itself, such as tags."""
        return

    async def is_pending(self, change_id: str) -> bool:
        """Return whether a change is still propagating. An unknown change is not."""
        return False

    def on_zone_change_done(self, zone_id: str, change: ZoneChange) -> None:
        """Called when a creation or deletion has propagated."""
        return

    def on_record_change_done(self, record_set: ObjectKey, change_id: str) -> None:
        """Called when a RecordSet's change has propagated."""
        return

    def on_failure(self, error: ProviderError) -> None:
        """Called with the error that ended a reconcile."""
        return


class Parameters(Protocol):
    """The parsed parameters of a ZoneClass."""

    @property
    def zone_creation_policy(self) -> CreationPolicy: ...

    @property
    def zone_deletion_policy(self) -> DeletionPolicy: ...

    @property
    def record_deletion_policy(self) -> DeletionPolicy: ...

    @property
    def ownership(self) -> OwnershipParameter: ...

    @property
    def import_registries(self) -> Sequence[ImportRegistry]: ...


Identity = ApiObject[Any, Any]


@dataclass(frozen=True, slots=True)
class Identities:
    """A provider's identity resources.

    Attributes:
        get: Reads an identity from the informer's cache.
        credentials: Returns what `ApiProvider.connect` needs for a Ready identity, or None while they are being verified. A different
            value causes a reconcile.
    """

    kind: str
    get: Callable[[ObjectKey], Identity | None]
    credentials: Callable[[Any], object | None]


@dataclass(frozen=True, slots=True)
class Intervals:
    """Requeue and retry intervals.

    Attributes:
        resync_s: Time between drift checks of a zone, unless the account has too many zones for that.
        change_poll_s: Delay before checking whether a change has taken effect.
        rejection_retry_s: Initial delay before retrying a rejected change.
        retry_s: Initial backoff after a failed request. It doubles up to `max_retry_s`.
        outage_s: How long a Zone stays Programmed while the API is unavailable.
        grace_s: How long a request with an unknown outcome may still take effect.
    """

    resync_s: float = 600.0
    change_poll_s: float = 5.0
    rejection_retry_s: float = 300.0
    retry_s: float = 2.0
    max_retry_s: float = 300.0
    outage_s: float = 30.0
    grace_s: float = 60.0


@dataclass(frozen=True, slots=True, kw_only=True)
class ApiProvider:
    """A provider, as the lifecycle sees it.

    Attributes:
        name: The label in metrics and logs.
        title: The service's name in messages.
        identities: None if the provider has no identity resource.
        parse_parameters: Parses a ZoneClass's `spec.parameters`, or returns the condition that rejects them.
        adopted_zone_id: Returns the ID of the existing zone that a Zone asks for. Raises ValueError with a path relative to spec.
            None if zones must exist and the domain identifies them. The ID is then `DOMAIN@ACCOUNT_ID`.
        check_namespace: Returns the condition that rejects parsed parameters in a ZoneClass of this namespace, if any.
        connect: Returns the backend for credentials and parsed parameters. It sends no request.
        zone_adoption_field: The field that adopts a zone, for messages.
        record_adoption_field: The field that adopts records, for messages.
        unsaved_parameters: Parameters that deletions do not need, and that are therefore not saved in the ZoneUnit.
        mismatch_reason: The reason to report if a zone that was not adopted stops matching its Zone.
        caches_zone: Read the zone itself once per resync instead of in every reconcile.
        requests_per_s: The rate limit for an account, of which drift checks get a share. None if there is no limit.
        records_per_page: The page size of a listing, if the backend implements `list_names`.
        checks_type_conflicts: Report conflicting types from the listing, instead of leaving that to the service.
        routing: The model of `options.routing`. The lifecycle implements `healthCheck` and `backup`, and the codec the rest.
    """

    name: str
    title: str
    codec: Codec
    identities: Identities | None
    parse_parameters: Callable[[Mapping[str, Any] | None], Parameters | ConditionResult]
    adopted_zone_id: Callable[[UnitZone], str | None] | None
    connect: Callable[[Any, Any, UnitZone, ZoneEvents], Backend]
    check_namespace: Callable[[Any, str], ConditionResult | None] = lambda parameters, namespace: None
    intervals: Intervals = field(default_factory=Intervals)
    state_format: StateFormat = field(default_factory=DefaultFormat)
    zone_adoption_field: str = "spec.adoption"
    record_adoption_field: str = "spec.adoption"
    unsaved_parameters: frozenset[str] = frozenset()
    mismatch_reason: Reason = Reason.EXTERNAL_RESOURCE_MISMATCH
    caches_zone: bool = False
    requests_per_s: float | None = None
    records_per_page: int | None = None
    checks_type_conflicts: bool = True
    routing: type[Routing] = Routing
