"""A minimal codec and an in-memory DNS service, in which every record has its own ID."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import Any

import pytest

from controllers.api.condition import Reason
from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.shared.lifecycle.abilities import (
    BackendAbilities,
    CodecAbilities,
)
from controllers.providers.shared.lifecycle.errors import ChangeRejectedError, ProviderError, Rejection
from controllers.providers.shared.lifecycle.model import (
    Adoption,
    BatchLimits,
    BatchSize,
    Change,
    Item,
    Listing,
    Receipt,
    RemoteZone,
    ZoneSearch,
)
from controllers.providers.shared.lifecycle.plan import Plan
from controllers.providers.shared.lifecycle.protocol import Backend, Codec
from controllers.providers.shared.lifecycle.state import NO_RECORDS, RecordSetState, ZoneChange
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn, OwnerName, owner_fqdn
from lib.zonemodel.records import RecordType
from ownership.member import Member, members_of
from ownership.policy import Members
from tests.controllers.providers.shared.planning import ZONE, plan_all
from tests.ownership.fake_zone import FakeBackend

DOMAIN = Fqdn("example.com")
NOW = datetime(2026, 11, 30, 12, 0, tzinfo=UTC)
ADDRESS, OTHER_ADDRESS = "192.0.2.1", "192.0.2.2"
PROXIED_NETWORK = "203.0.113."
TARGET = "web.example.net"
INVALID = ChangeRejectedError(Rejection.INVALID, Reason.PROVIDER_INVALID_REQUEST, "The change is invalid.")
OVER_QUOTA = ChangeRejectedError(Rejection.QUOTA, Reason.PROVIDER_INVALID_REQUEST, "The zone is full.")


class LostResponseError(ProviderError):
    outcome_unknown = True


@dataclass(frozen=True)
class Record:
    id: str
    value: str = ADDRESS
    name: str = f"www.{DOMAIN}"
    type: str = "A"
    created: datetime | None = None


def _is_proxied(records: Record | tuple[str, ...]) -> bool:
    """Addresses in PROXIED_NETWORK are always proxied."""
    values = (records.value,) if isinstance(records, Record) else records
    return any(each.startswith(PROXIED_NETWORK) for each in values)


class FakeCodec(Codec):
    """Desired records, fingerprints and requests are all plain values. An item without a TTL is invalid."""

    abilities = CodecAbilities(is_proxied=_is_proxied, created_at=lambda record: record.created)

    def convert(self, source: UnitRecordSet, domain: Fqdn) -> Item:
        name = owner_fqdn(OwnerName(source.name), domain)
        adoption = Adoption(**source.adoption) if source.adoption is not None else None
        if source.ttl is None:
            return Item(source, name, None, adoption, "ttl: is required")
        return Item(source, name, tuple(member.target for member in members_of(source.type, source)), adoption)

    def diff(self, item: Item, records: Sequence[Record]) -> Change | None:
        existing = {record.value for record in records}
        created = tuple(value for value in item.desired if value not in existing)
        deleted = tuple(record.id for record in records if record.value not in item.desired)
        if not created and not deleted:
            return None
        return Change(item, created, BatchSize(len(created) + len(deleted)), created, deleted)

    def delete(self, item: Item, records: Sequence[Record]) -> Change:
        return Change(item, (), BatchSize(len(records)), deleted_ids=tuple(record.id for record in records))

    def fingerprints(self, record: Record) -> Sequence[str]:
        return [record.value]

    def cname_target(self, record: Record) -> str | None:
        return record.value if record.type == RecordType.CNAME else None

    def txt_values(self, record: Record) -> Iterable[bytes]:
        return [record.value.encode()]

    def members(self, record: Record, candidates: Iterable[Member]) -> Members:
        return {Member.from_text(RecordType(record.type), record.value).identity}

    def keeps_targets(self, item: Item, records: Sequence[Record]) -> bool:
        return all(record.value in item.desired for record in records)


CODEC = FakeCodec()


def mark_unmanageable(monkeypatch: pytest.MonkeyPatch, record: Record) -> None:
    abilities = replace(CODEC.abilities, unmanageable=lambda each: "It has other settings." if each == record else None)
    monkeypatch.setattr(FakeCodec, "abilities", abilities)


def item(claim: str, **fields: Any) -> Item:
    """Build the item of the RecordSet `claim`. `fields` are those of UnitRecordSet."""
    required = {"record_set_namespace": "team", "record_set_name": claim, "observed_generation": 1}
    return CODEC.convert(UnitRecordSet.model_validate({**required, "name": claim, "ttl": 60, **fields}), DOMAIN)


def a(claim: str = "www", *addresses: str, deleting: bool = False, **fields: Any) -> Item:
    return item(claim, type="A", a={"addresses": addresses or (ADDRESS,)}, deletion_requested=deleting, **fields)


def cname(claim: str = "www", *, deleting: bool = False, **fields: Any) -> Item:
    return item(claim, type="CNAME", cname={"target": TARGET}, deletion_requested=deleting, **fields)


def owns(*ids: str) -> RecordSetState:
    return RecordSetState(ZONE.id, ids)


def plan(of: Item, *records: Record, state: RecordSetState = NO_RECORDS, at: datetime = NOW) -> Plan:
    return plan_all(CODEC, [of], {of.key: state}, records, at)[0]


def plan_together(states: Sequence[tuple[Item, RecordSetState]], *records: Record) -> list[Plan]:
    return plan_all(CODEC, [each for each, _ in states], {each.key: state for each, state in states}, records, NOW)


def change_of(planned: Plan) -> Change:
    assert planned.change is not None, planned.blocked
    return planned.change


@dataclass
class FakeService(Backend):
    """An account with at most one zone.

    Attributes:
        rejections: The error for any batch that changes a RecordSet, by its name.
        failures: The error that the next call of a method raises. A LostResponseError is raised after it takes effect.
        change_id: Returned for each change of the zone or its records. It is pending until it is reset.
        batches: The RecordSet names of each call of `apply`.
    """

    account: str = "account"
    limits: BatchLimits = ZONE.limits
    zone: RemoteZone | None = None
    token: str | None = None
    created_zones: int = 0
    records: list[Record] = field(default_factory=list)
    ownership: FakeBackend = field(default_factory=FakeBackend)
    quota: int = 10_000
    rejections: Mapping[str, ProviderError] = field(default_factory=dict)
    failures: dict[str, ProviderError] = field(default_factory=dict)
    change_id: str | None = None
    more_abilities: dict[str, Any] = field(default_factory=dict)
    calls: list[str] = field(default_factory=list)
    batches: list[list[str]] = field(default_factory=list)

    @property
    def abilities(self) -> BackendAbilities:
        return BackendAbilities(zones=self, propagation=self, ownership=self.ownership_backend, **self.more_abilities)

    @property
    def account_id(self) -> str:
        return self.account

    async def get_zone(self, zone_id: str) -> RemoteZone | None:
        self._begin("get_zone")
        return self.zone if self.zone is not None and self.zone.id == zone_id else None

    async def find_zone(self, creation_token: str | None) -> ZoneSearch:
        self._begin("find_zone")
        return ZoneSearch(f"token-{len(self.calls)}", self.zone if creation_token == self.token else None)

    async def create_zone(self, creation_token: str) -> tuple[RemoteZone, str | None]:
        self._begin("create_zone")
        self.created_zones += 1
        self.zone, self.token = RemoteZone(f"Z{self.created_zones}", (), self.limits), creation_token
        self._end("create_zone")
        return self.zone, self.change_id

    async def delete_zone(self, zone: RemoteZone) -> str | None:
        self._begin("delete_zone")
        self.zone = None
        return self.change_id

    async def is_pending(self, change_id: str) -> bool:
        return change_id == self.change_id

    def on_zone_change_done(self, zone_id: str, change: ZoneChange) -> None:
        return

    def on_record_change_done(self, record_set: ObjectKey, change_id: str) -> None:
        return

    async def list_records(self, zone: RemoteZone, expected_ids: Sequence[tuple[str, ...]]) -> Listing:
        self._begin("list_records")
        ownership = [
            Record(f"{name}/{value.hex()}", value.decode(), name, "TXT")
            for name, values in self.ownership.content.texts.items()
            for value in values
        ]
        return Listing([*self.records, *ownership])

    async def apply(self, zone: RemoteZone, changes: Sequence[Change]) -> Receipt:
        self.batches.append([change.item.key.name for change in changes])
        self._begin("apply")
        for name in self.batches[-1]:
            if name in self.rejections:
                raise self.rejections[name]
        if len(self.records) + sum(change.growth for change in changes) > self.quota:
            raise OVER_QUOTA
        created_ids = {change.item.key: self._apply_change(change) for change in changes}
        self._end("apply")
        return Receipt(created_ids, self.change_id, is_proof=True)

    def ownership_backend(self, zone: RemoteZone) -> FakeBackend:
        return self.ownership

    def _apply_change(self, change: Change) -> tuple[str, ...]:
        of = change.item
        new = [
            Record(f"{of.key.name}/{value}/{len(self.batches)}", value, of.name, of.source.type)
            for value in change.created
        ]
        self.records = [record for record in self.records if record.id not in change.deleted_ids] + new
        return tuple(record.id for record in new)

    def _begin(self, method: str) -> None:
        self.calls.append(method)
        if not isinstance(self.failures.get(method), LostResponseError):
            self._end(method)

    def _end(self, method: str) -> None:
        if method in self.failures:
            raise self.failures.pop(method)
