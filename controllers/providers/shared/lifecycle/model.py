"""The values that the lifecycle exchanges with a provider's codec and backend.

Fields of type `Any` hold the provider's own types. The lifecycle only passes them back, and compares them.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from copy import copy
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Protocol

from controllers.api.condition import ConditionResult
from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.shared.api import AdoptionMatch
from controllers.providers.shared.status import ProviderFields
from kube.objects import ObjectKey
from ownership.view import RecordKey
from zonemodel.name import Fqdn


@dataclass(frozen=True, slots=True)
class Adoption:
    """A RecordSet's request to take over existing records.

    Attributes:
        ids: The records to adopt. If empty, they are found by name and type.
        may_update: Records that differ are adopted if `Codec.keeps_targets` holds, and absent ones are created.
        may_redirect: With `may_update`, records are adopted whatever their values are.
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
        adjusted_ttl_s: The TTL that the service uses instead of that of `source`. `desired` then has it too.
        is_ttl_shared: `adjusted_ttl_s` is the TTL of other writers' members of the item's routing policy.
        obstacle: Why a valid item cannot be written yet, such as an alias target that does not exist.
        is_omitted: Health checks keep `desired` out of the zone for now. The item keeps its ownership entries.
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

    @property
    def key(self) -> ObjectKey:
        return self.source.key

    @property
    def deleting(self) -> bool:
        return self.source.deletion_requested

    @property
    def removes_records(self) -> bool:
        return self.deleting or self.is_omitted

    @property
    def name_and_type(self) -> RecordKey:
        return self.name, self.source.type

    def adopts_in(self, zone_namespace: str) -> bool:
        """Return whether the item asks for an adoption, and may."""
        return self.adoption is not None and self.source.may_adopt_in(zone_namespace)

    @property
    def adopted_ids(self) -> tuple[str, ...]:
        return self.adoption.ids if self.adoption is not None else ()


class RemoteRecord(Protocol):
    """The smallest unit that the service can delete: one record at Cloudflare, or a whole record set at Route 53."""

    @property
    def id(self) -> str:
        """Unique within the zone. A service without IDs uses the name and type."""

    @property
    def name(self) -> str:
        """The absolute name, in lowercase and without a trailing dot."""

    @property
    def type(self) -> str: ...


class Listing:
    """All records of a zone, or all at the names that a sync needs.

    Attributes:
        listed_at: The service's time, if its requests can take effect after they time out.
        unverified_ids: IDs that are not listed, but that the backend has not yet confirmed to be gone.
        unverified_sets: The same for names and types. Their RecordSets neither create records nor finish deleting.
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
        """Return a view whose lookups omit these records."""
        view = copy(self)
        view._hidden_ids = self._hidden_ids.union(ids)
        return view


@dataclass(frozen=True, slots=True)
class BatchSize:
    """An amount of change, counted as the service counts it against its limits."""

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
        batches_per_sync: How many full requests are sent before their results are saved.
    """

    maximum: BatchSize
    target: BatchSize
    description: str
    batches_per_sync: int = 1


@dataclass(frozen=True, slots=True)
class Change:
    """Everything that one RecordSet needs changed. It is never split between requests.

    Attributes:
        request: The change in the provider's form.
        created: The fingerprint of each `RemoteRecord` that the change creates.
        deleted_ids: The records that no longer exist afterwards.
    """

    item: Item = field(compare=False)
    request: Any
    size: BatchSize
    created: tuple[str, ...] = ()
    deleted_ids: tuple[str, ...] = ()

    @property
    def growth(self) -> int:
        """The change in the zone's number of records."""
        return len(self.created) - len(self.deleted_ids)


@dataclass(frozen=True, slots=True)
class Receipt:
    """The response to an accepted batch.

    Attributes:
        created_ids: The IDs of each RecordSet's new records. If a RecordSet is omitted, the next listing finds them by fingerprint.
        change_id: The value for `Propagation.is_pending`, if the change takes time to propagate.
        is_proof: The changes are certain to take effect, although the service may alter or drop records that it adds.
            Otherwise, only the next listing shows whether they did.
    """

    created_ids: Mapping[ObjectKey, tuple[str, ...]] = field(default_factory=dict)
    change_id: str | None = None
    is_proof: bool = False


@dataclass(frozen=True, slots=True)
class RemoteZone:
    """A zone at the service.

    Attributes:
        public_data: The Zone's `status.provider.data`.
        mismatch: Why this cannot be the Zone's zone, such as a different name. It is then neither changed nor deleted.
        unusable: Why its records cannot be created or updated at present. Deletions are still sent.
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
    """What the service has under the domain of a Zone that has no zone ID yet.

    Attributes:
        new_token: The creation token to use if none is saved.
        created: The zone that an earlier request with the saved token created.
        conflict: Why other zones forbid creating one.
        may_appear: An earlier request with the saved token may still create a zone.
    """

    new_token: str
    created: RemoteZone | None = None
    conflict: str | None = None
    may_appear: bool = False
