"""What a provider implements to use the lifecycle: a pure `Codec`, a `Backend` that sends requests, and an `ApiProvider`.

Everything optional is in `abilities.py`. See docs/development/writing-a-provider.md.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Protocol

from controllers.api.condition import ConditionResult, Reason
from controllers.api.meta import ApiObject
from controllers.api.routing import Routing
from controllers.api.zone_unit import UnitRecordSet, UnitZone
from controllers.providers.shared.api import CreationPolicy, DeletionPolicy
from controllers.providers.shared.lifecycle.abilities import BackendAbilities, CodecAbilities
from controllers.providers.shared.lifecycle.events import ZoneEvents
from controllers.providers.shared.lifecycle.model import Change, Item, Listing, Receipt, RemoteZone
from controllers.providers.shared.lifecycle.state import DefaultFormat, StateFormat
from controllers.providers.shared.ownership import ImportRegistry, OwnershipParameter
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn
from ownership.member import Member
from ownership.policy import Members


class Codec(Protocol):
    """Conversion and comparison of records, without I/O. Each `record` is one of the provider's `RemoteRecord`s."""

    abilities: CodecAbilities = CodecAbilities()

    def convert(self, source: UnitRecordSet, domain: Fqdn) -> Item:
        """Validate and convert a ZoneUnit item. An invalid item is returned with its `error` set."""

    def diff(self, item: Item, records: Sequence[Any]) -> Change | None:
        """Return the change that turns `records`, which may be empty, into the item's desired records.

        Return None if the records are already as desired.
        """

    def delete(self, item: Item, records: Sequence[Any]) -> Change:
        """Return the change that deletes `records`."""

    def fingerprints(self, record: Any) -> Sequence[str]:
        """Return the fingerprints that `Change.created` may contain for a change that created this record.

        If the response to a creation is lost, the planner compares these with the saved fingerprints to find the new
        record.
        """

    def cname_target(self, record: Any) -> str | None:
        """Return the target of a CNAME record without a trailing dot, or None for any other record."""

    def txt_values(self, record: Any) -> Iterable[bytes]:
        """Return the values of a TXT record, each with its character-strings joined."""

    def members(self, record: Any, candidates: Iterable[Member]) -> Members:
        """Return the values of a record, in the form in which ownership entries list them.

        If a listed record can be read in several ways, the codec prefers a reading that is among `candidates`.
        """

    def keeps_targets(self, item: Item, records: Sequence[Any]) -> bool:
        """Return whether updating `records` to the item's desired records would redirect no traffic.

        An adoption with `Adoption.may_update` but without `may_redirect` may make only such updates.
        """


class Backend(Protocol):
    """The requests to the DNS service for one Zone.

    Methods raise ProviderError, and never repeat a write that may have been applied.

    A manager that has lost the Lease must not write, so the lifecycle then cancels a running method at any `await`.
    That does not stop other tasks or threads. A method that writes from another task must wrap its work in
    `lib.kube.fencing.fenced`. A method that writes from a thread must call `assert_leading` in the thread.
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
        """Return all records of the zone, or raise an error. Never return an incomplete list.

        `expected_ids` has the record IDs of each RecordSet whose records are being removed. If the service's listings
        can miss records, also look up these IDs directly. Otherwise, a missed record would count as deleted, and would
        stay at the service without a RecordSet.
        """

    async def apply(self, zone: RemoteZone, changes: Sequence[Change]) -> Receipt:
        """Apply all changes or none. Deletions come first in `changes`.

        If this raises an error with `Scope.RECORD`, the lifecycle splits the batch to find the change at fault.
        """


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


type Identity = ApiObject[Any, Any]


@dataclass(frozen=True, slots=True)
class Identities:
    """A provider's identity resources.

    Attributes:
        get: Reads an identity from the informer's cache.
        credentials: Returns the value that `ApiProvider.connect` needs for a Ready identity, or None while the
            credentials are being verified. When the value changes, the zones that use the identity are reconciled
            again.
    """

    kind: str
    get: Callable[[ObjectKey], Identity | None]
    credentials: Callable[[Any], object | None]


@dataclass(frozen=True, slots=True)
class Intervals:
    """Requeue and retry intervals.

    Attributes:
        resync_s: Time between drift checks of a zone. Checks are rarer if the account's rate limit is too low for its
            number of zones.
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
    """The description of one DNS service, which a provider passes to `Lifecycle`.

    Attributes:
        name: The label in metrics and logs.
        title: The service's name in messages.
        identities: None if the provider has no identity resource.
        parse_parameters: Parses a ZoneClass's `spec.parameters`, or returns the condition that rejects them.
        adopted_zone_id: Returns the ID of the existing zone that a Zone's `spec.adoption` selects, or raises ValueError
            with a path relative to spec. The field is None if zones must already exist and are identified by domain.
            The zone ID is then `DOMAIN@ACCOUNT_ID`. A backend with `find_by_name` also allows the result `BY_NAME`.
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
        replaces_atomically: The Provider sets `zoneUnit.atomicReplacement`. When one RecordSet replaces another, the
            core controller then puts the deletion and the new item in the ZoneUnit together.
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
