"""What a provider implements to use the lifecycle: a pure `Codec`, a `Backend` that sends requests, and an `ApiProvider`.

Everything optional is in `abilities.py`. See docs/development/writing-a-provider.md.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Protocol

from controllers.api.condition import ConditionResult, Reason
from controllers.api.meta import ApiObject
from controllers.api.routing import Routing
from controllers.api.zone_unit import UnitRecordSet, UnitZone
from controllers.providers.shared.api import CreationPolicy, DeletionPolicy
from controllers.providers.shared.lifecycle.abilities import (
    BackendAbilities,
    CodecAbilities,
)
from controllers.providers.shared.lifecycle.events import ZoneEvents
from controllers.providers.shared.lifecycle.model import (
    Change,
    Item,
    Listing,
    Receipt,
    RemoteZone,
)
from controllers.providers.shared.lifecycle.state import DefaultFormat, StateFormat
from controllers.providers.shared.ownership import ImportRegistry, OwnershipParameter
from kube.objects import ObjectKey
from ownership.member import Member
from ownership.policy import Members
from zonemodel.name import Fqdn


class Codec(Protocol):
    """Conversion and comparison of records, without I/O. Each `record` is one of the provider's `RemoteRecord`s."""

    abilities: CodecAbilities = CodecAbilities()

    def convert(self, source: UnitRecordSet, domain: Fqdn) -> Item:
        """Validate and convert a ZoneUnit item. An invalid one is returned with its `error` set."""

    def diff(self, item: Item, records: Sequence[Any]) -> Change | None:
        """Return the change that turns `records`, which may be empty, into the item's. None if they are equal."""

    def delete(self, item: Item, records: Sequence[Any]) -> Change:
        """Return the change that deletes `records`."""

    def fingerprints(self, record: Any) -> Sequence[str]:
        """Return the values in `Change.created` that could have produced this record."""

    def cname_target(self, record: Any) -> str | None:
        """Return the target of a CNAME record without a trailing dot, or None for any other record."""

    def txt_values(self, record: Any) -> Iterable[bytes]:
        """Return the values of a TXT record, each with its character-strings joined."""

    def members(self, record: Any, candidates: Iterable[Member]) -> Members:
        """Return the ownership members of a record. A codec whose records are ambiguous picks from any `candidates`."""

    def keeps_targets(self, item: Item, records: Sequence[Any]) -> bool:
        """Return whether updating `records` to the item redirects no traffic. Used with `Adoption.may_update`."""


class Backend(Protocol):
    """The requests for one Zone. Methods raise ProviderError and never repeat a write that may have been applied.

    The lifecycle cancels a method at any `await` once the Lease is lost. A method that writes from another task must
    wrap its work in `kube.fencing.fenced`, and one that writes from a thread must call `assert_leading` there.
    """

    @property
    def abilities(self) -> BackendAbilities:
        return BackendAbilities()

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

    async def apply(self, zone: RemoteZone, changes: Sequence[Change]) -> Receipt:
        """Apply all changes or none. Deletions come first. An error of the scope RECORD gets the batch narrowed down."""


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
        max_pending_changes: With `Propagation`, no sync begins while a zone has this many pending changes.
        checks_type_conflicts: Report conflicting types from the listing, instead of leaving that to the service.
        replaces_atomically: The Provider sets `zoneUnit.atomicReplacement`, so a deletion arrives with its replacement.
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
    max_pending_changes: int = 1
    checks_type_conflicts: bool = True
    replaces_atomically: bool = True
    routing: type[Routing] = Routing
