"""The values that the lifecycle exchanges with a provider's codec and backend.

Fields of type `Any` contain objects of a provider-specific type. The lifecycle never looks inside such an object. It
only compares the objects, and passes them back to the provider.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from copy import copy
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Protocol

from controllers.api.condition import ConditionResult
from controllers.api.proxy import ProxyDecision
from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.shared.api import AdoptionMatch
from controllers.providers.shared.status import ProviderFields
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn
from ownership.view import RecordKey


@dataclass(frozen=True, slots=True)
class Adoption:
    """A RecordSet's request to take over existing records.

    Attributes:
        ids: The IDs of the records to adopt. If empty, the records are found by name and type.
        may_update: Records that differ from the RecordSet are adopted and updated, provided that `Codec.keeps_targets`
            returns True. If there are no records to adopt, new records are created.
        may_redirect: With `may_update`, records are adopted even if the update sends clients to other targets.
    """

    ids: tuple[str, ...] = ()
    may_update: bool = False
    may_redirect: bool = False

    @classmethod
    def from_match(cls, match: AdoptionMatch | None) -> Adoption | None:
        if match is None:
            return None
        return cls(may_update=match is not AdoptionMatch.EXACT, may_redirect=match is AdoptionMatch.ANY)


@dataclass(frozen=True, slots=True)
class Item:
    """A ZoneUnit item as converted by the codec.

    Attributes:
        name: The absolute owner name, in the same form as `RemoteRecord.name`.
        desired: The records in the provider's form, or None if the item is invalid.
        error: Why the item is invalid, starting with a field path relative to spec.
        adjusted_ttl_s: The TTL that the service uses, if it differs from the TTL in `source`. `desired` then has the
            adjusted TTL too.
        is_ttl_shared: `adjusted_ttl_s` was copied from the members that other writers have in the same routing policy.
        obstacle: Why a valid item cannot be written yet, such as an alias target that does not exist.
        is_omitted: Failing health checks keep the records out of the zone for now. The item's ownership entries stay.
        proxy: The proxy setting that the provider has chosen, because `source` has none. `desired` has it too.
    """

    source: UnitRecordSet
    name: Fqdn
    desired: Any
    adoption: Adoption | None = None
    error: str = ""
    adjusted_ttl_s: int | None = None
    is_ttl_shared: bool = False
    obstacle: ConditionResult | None = None
    is_omitted: bool = False
    proxy: ProxyDecision | None = None

    @property
    def key(self) -> ObjectKey:
        return self.source.key

    @property
    def deleting(self) -> bool:
        return self.source.deletion_requested

    @property
    def is_released(self) -> bool:
        """Whether the RecordSet is being deleted, but its records are to stay without an owner."""
        return self.deleting and self.source.kept

    @property
    def removes_records(self) -> bool:
        return self.deleting or self.is_omitted

    @property
    def name_and_type(self) -> RecordKey:
        return self.name, self.source.type

    def adopts_in(self, zone_namespace: str) -> bool:
        """Return whether the item sets `spec.adoption`, and is from the Zone's namespace or has a listed grant."""
        return self.adoption is not None and self.source.may_adopt_in(zone_namespace)

    @property
    def adopted_ids(self) -> tuple[str, ...]:
        return self.adoption.ids if self.adoption is not None else ()


class RemoteRecord(Protocol):
    """The smallest unit that the service can delete: one record at Cloudflare, or a whole record set at Route 53."""

    @property
    def id(self) -> str:
        """An ID that is unique within the zone. If the service has no IDs, the codec builds one from name and type."""

    @property
    def name(self) -> str:
        """The absolute name, in lowercase and without a trailing dot."""

    @property
    def type(self) -> str: ...


def format_found(record: RemoteRecord) -> Sequence[str]:
    """Return the TTL and the text of each value of a record, if its class has the optional property `lines`."""
    return getattr(record, "lines", ("? (its provider does not show the value)",))


class Listing:
    """The records that were read from the DNS service: the whole zone, or all records at the requested names.

    Attributes:
        listed_at: The time of the read. It is set only for a service whose requests can take effect after they time
            out. If the codec has `created_at`, this must be the service's time, because the two are compared.
        unverified_ids: The IDs of records that are missing from the listing, but whose deletion the backend has not
            confirmed. A RecordSet with such an ID does not finish deleting.
        unverified_sets: The names and types of record sets that are missing but not confirmed to be gone. A RecordSet
            with such a name and type neither creates records nor finishes deleting.
    """

    def __init__(
        self,
        records: Sequence[RemoteRecord],
        listed_at: datetime | None = None,
        unverified_ids: Iterable[str] = (),
        unverified_sets: Iterable[tuple[str, str]] = (),
    ) -> None:
        self.records = records
        self.listed_at = listed_at
        self.unverified_ids = frozenset(unverified_ids)
        self.unverified_sets = frozenset(unverified_sets)
        self._hidden_ids: frozenset[str] = frozenset()
        self._by_id = {record.id: record for record in records}
        self._by_name: dict[str, list[RemoteRecord]] = defaultdict(list)
        for record in records:
            self._by_name[record.name].append(record)

    def with_ids(self, ids: Iterable[str]) -> list[RemoteRecord]:
        return [self._by_id[each] for each in ids if each in self._by_id and each not in self._hidden_ids]

    def at_name(self, name: str) -> list[RemoteRecord]:
        return [record for record in self._by_name.get(name, ()) if record.id not in self._hidden_ids]

    def matching(self, item: Item) -> list[RemoteRecord]:
        """Return the records that have the item's name and type."""
        return self.with_key(item.name_and_type)

    def with_key(self, key: RecordKey) -> list[RemoteRecord]:
        name, record_type = key
        return [record for record in self.at_name(name) if record.type == record_type]

    def without(self, ids: Iterable[str]) -> Listing:
        """Return a copy whose lookup methods skip the records with these IDs. `records` still has all records."""
        view = copy(self)
        view._hidden_ids = self._hidden_ids.union(ids)
        return view


@dataclass(frozen=True, slots=True)
class BatchSize:
    """The size of a change or request, in the units in which the DNS service limits one request."""

    records: int = 0
    characters: int = 0

    def __add__(self, other: BatchSize) -> BatchSize:
        return BatchSize(self.records + other.records, self.characters + other.characters)

    def fits(self, limit: BatchSize) -> bool:
        return self.records <= limit.records and self.characters <= limit.characters


@dataclass(frozen=True, slots=True)
class BatchLimits:
    """How changes are divided into requests.

    Attributes:
        maximum: The largest request that the service accepts.
        target: The size up to which independent changes share a request.
        description: `maximum` in words, for conditions.
        batches_per_sync: How many full requests are sent before the results are saved in the ZoneUnit's status.
    """

    maximum: BatchSize
    target: BatchSize
    description: str
    batches_per_sync: int = 1


@dataclass(frozen=True, slots=True)
class Change:
    """All record changes for one RecordSet. They are always sent in the same request.

    Attributes:
        request: The change in the provider's form.
        created: The fingerprint of each `RemoteRecord` that the change creates. If the response is lost, the planner
            recognizes the new records by these fingerprints.
        deleted_ids: The IDs of the records that no longer exist afterward.
    """

    item: Item = field(compare=False)
    request: Any
    size: BatchSize
    created: tuple[str, ...] = ()
    deleted_ids: tuple[str, ...] = ()

    @property
    def growth(self) -> int:
        """The number of records that the zone gains by this change. It is negative if the zone loses records."""
        return len(self.created) - len(self.deleted_ids)


@dataclass(frozen=True, slots=True)
class Receipt:
    """The DNS service's response to a batch of changes that it accepted.

    Attributes:
        created_ids: The IDs of each RecordSet's new records. If a RecordSet is omitted, the planner finds the new
            records in the next listing by their fingerprints.
        change_id: The value for `Propagation.is_pending`, if the change takes time to propagate.
        is_proof: The changes are certain to take effect, although the service may alter or drop the added records. If
            False, only the next listing shows whether the changes took effect.
    """

    created_ids: Mapping[ObjectKey, tuple[str, ...]] = field(default_factory=dict)
    change_id: str | None = None
    is_proof: bool = False


@dataclass(frozen=True, slots=True)
class RemoteZone:
    """A zone at the service.

    Attributes:
        public_data: The Zone's `status.provider.data`.
        mismatch: Why this zone does not fit the Zone object, for example because the domains differ. A zone with a
            mismatch is neither changed nor deleted.
        unusable: Why records cannot be created or updated in this zone at present. Deletions are still sent.
        requires_glue: The service refuses to delete the last address of a name server that is inside the zone.
    """

    id: str
    name_servers: tuple[str, ...]
    limits: BatchLimits
    public_data: ProviderFields = field(default_factory=dict)
    mismatch: str | None = None
    unusable: ConditionResult | None = None
    requires_glue: bool = False


@dataclass(frozen=True, slots=True)
class ZoneSearch:
    """The result of searching the DNS service for a Zone's domain, while the Zone has no zone ID yet.

    A creation token is a value that is saved in the ZoneUnit before a zone is created. If the response is lost, the
    backend uses the token to recognize the new zone.

    Attributes:
        new_token: The creation token to use if none is saved.
        created: The zone that an earlier request with the saved token created.
        conflict: Why existing zones at the service forbid creating this zone.
        may_appear: An earlier request with the saved token may still create a zone.
    """

    new_token: str
    created: RemoteZone | None = None
    conflict: str | None = None
    may_appear: bool = False
