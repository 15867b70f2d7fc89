"""The state that the lifecycle saves in a ZoneUnit's status, and the JSON formats of that state.

The status proves which zone and records belong to this cluster. Usually it has their IDs. An ID is known only after a
creation, and the response can be lost. So the lifecycle first saves an intent, which describes what it is about to
create, and later treats a matching zone or record as its own.
"""

from collections import Counter
from dataclasses import dataclass, field
from datetime import datetime
from enum import StrEnum
from typing import Any, Final, Protocol, override

from pydantic import TypeAdapter, ValidationError

from controllers.providers.shared.lifecycle.model import Item
from controllers.providers.shared.status import ProviderFields


class ZoneOperation(StrEnum):
    CREATE = "Create"
    DELETE = "Delete"


@dataclass(frozen=True, slots=True)
class ZoneChange:
    """A zone creation or deletion that is still propagating."""

    operation: ZoneOperation
    change_id: str


@dataclass(frozen=True, slots=True)
class ZoneState:
    """The persisted state of a zone.

    Attributes:
        account: The account that has the zone. A "not found" from a different account does not mean that the zone is
            gone.
        recreate: The zone was created for this Zone, and is created again if it disappears.
        creation_token: Saved before the zone is created, to recognize it if the response is lost.
        record_changes: The IDs of record changes that are still propagating, oldest first.
    """

    zone_id: str | None = None
    account: str | None = None
    recreate: bool = False
    creation_token: str | None = None
    zone_change: ZoneChange | None = None
    record_changes: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Intent:
    """A description of new records that is saved before they are created, to recognize them if the response is lost.

    Attributes:
        fingerprints: One for each record that may have been created.
        first_attempt: The `Listing.listed_at` of the listing before the first request to create the records.
        last_attempt: The same for the latest request.
    """

    fingerprints: tuple[str, ...]
    first_attempt: datetime | None = None
    last_attempt: datetime | None = None

    def merge(self, later: Intent) -> Intent:
        """Return an intent that covers the records of this attempt to create them and of a `later` attempt."""
        additional = Counter(later.fingerprints) - Counter(self.fingerprints)
        return Intent((*self.fingerprints, *additional.elements()), self.first_attempt, later.last_attempt)


@dataclass(frozen=True, slots=True)
class RecordSetState:
    """The persisted state of a RecordSet.

    Attributes:
        zone_id: The zone to which the other fields apply. None if record IDs are unique across zones.
        ids: The records that the RecordSet owns.
        change_id: The change of these records that is still propagating.
        has_lost_ids: The RecordSet had records before, but has no IDs now, because of a restore, a rebuilt cluster or
            failing health checks. It does not count as new, so it may create the records again without an adoption.
            `StatusStore` saves this flag itself, and never passes it to a `StateFormat`.
    """

    zone_id: str | None = None
    ids: tuple[str, ...] = ()
    intent: Intent | None = None
    change_id: str | None = None
    has_lost_ids: bool = False

    @property
    def may_own_records(self) -> bool:
        return bool(self.ids) or self.intent is not None

    @property
    def is_empty(self) -> bool:
        return not self.may_own_records and self.change_id is None

    @property
    def has_had_records(self) -> bool:
        return self.has_lost_ids or not self.is_empty


NO_RECORDS: Final = RecordSetState()


@dataclass(frozen=True, slots=True)
class Stored:
    """The `provider.data` and `provider.state` of a zone or RecordSet. Users can see `data`."""

    data: ProviderFields = field(default_factory=dict)
    state: ProviderFields = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class StoredZone:
    """A zone's `status.zone.provider.data`, `status.zone.provider.state` and `status.provider.state`."""

    data: ProviderFields = field(default_factory=dict)
    state: ProviderFields = field(default_factory=dict)
    unit_state: ProviderFields = field(default_factory=dict)


class StateFormat(Protocol):
    """Conversion between the lifecycle's state and the JSON in a ZoneUnit's status.

    A saved ID allows the lifecycle to change and delete a zone or record. So malformed JSON must load as if nothing
    were saved.
    """

    def load_zone(self, stored: StoredZone) -> ZoneState: ...

    def dump_zone(self, state: ZoneState, public_data: ProviderFields) -> StoredZone:
        """Return the JSON for a zone's state. `public_data` is `RemoteZone.public_data` from the last read."""

    def load_record_set(self, item: Item, stored: Stored) -> RecordSetState: ...

    def dump_record_set(self, item: Item, state: RecordSetState) -> Stored:
        """Return the JSON for a RecordSet's state. The lifecycle does not call this if `state.is_empty`."""


_ZONE_STATE: Final = TypeAdapter(ZoneState)
_RECORD_SET_STATE: Final = TypeAdapter(RecordSetState)


class DefaultFormat(StateFormat):
    """The format for providers that need not read a status that the Go implementation of dns-api wrote.

    The JSON keys are the field names of `ZoneState` and `RecordSetState`.
    """

    @override
    def load_zone(self, stored: StoredZone) -> ZoneState:
        return _load(_ZONE_STATE, stored.unit_state, ZoneState())

    @override
    def dump_zone(self, state: ZoneState, public_data: ProviderFields) -> StoredZone:
        return StoredZone(public_data, unit_state=_dump(_ZONE_STATE, state))

    @override
    def load_record_set(self, item: Item, stored: Stored) -> RecordSetState:
        return _load(_RECORD_SET_STATE, stored.state, NO_RECORDS)

    @override
    def dump_record_set(self, item: Item, state: RecordSetState) -> Stored:
        return Stored(state=_dump(_RECORD_SET_STATE, state))


def _load[T](adapter: TypeAdapter[T], fields: ProviderFields, absent: T) -> T:
    try:
        return adapter.validate_python(fields)
    except ValidationError:
        return absent


def _dump[T](adapter: TypeAdapter[T], value: T) -> dict[str, Any]:
    return dict(adapter.dump_python(value, mode="json", exclude_defaults=True))
