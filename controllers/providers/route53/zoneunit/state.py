"""Desired record sets, persisted provider state and cached state of a Route 53 zone.

Malformed provider state is treated as absent, so it never grants ownership.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, Final

from controllers.api.zone_unit import UnitRecordSet, ZoneUnit, ZoneUnitStatus
from controllers.providers.route53.client import HostedZone
from controllers.providers.route53.codec import (
    Change,
    ChangeAction,
    RecordKey,
    Route53Record,
    build_alias_record,
    build_record,
    format_values,
    strip_id_prefix,
)
from controllers.providers.route53.contract import parse_alias_target
from controllers.providers.route53.zoneclass.rules import ResolvedZoneClass
from controllers.providers.route53.zoneunit.batch import RejectionBackoff
from kube.objects import ObjectKey
from zonemodel.name import Fqdn, OwnerName, owner_fqdn, validate_name_length
from zonemodel.records import RecordType, body_field, present_body_fields


@dataclass(frozen=True, slots=True)
class DesiredRecordSet:
    """A ZoneUnit item with either a `record` or an `error` that starts with a field path relative to spec."""

    source: UnitRecordSet
    key: ObjectKey
    record_key: RecordKey
    record: Route53Record | None
    error: str = ""


DesiredRecordSets = tuple[DesiredRecordSet, ...]


class DesiredCache:
    """A cache of one zone's converted ZoneUnit items."""

    def __init__(self) -> None:
        self._domain = Fqdn("")
        self._cached: dict[ObjectKey, DesiredRecordSet] = {}

    def get_items(self, parts: Iterable[ZoneUnit], domain: Fqdn) -> tuple[DesiredRecordSets, ...]:
        """Return the converted items by part, reusing the objects for unchanged items."""
        cached = self._cached if domain == self._domain else {}
        converted: dict[ObjectKey, DesiredRecordSet] = {}
        out: list[DesiredRecordSets] = []
        for part in parts:
            part_items: list[DesiredRecordSet] = []
            for source in part.spec.record_sets:
                item = cached.get(source.key)
                if item is None or item.source is not source:
                    item = build_desired(source, domain)
                converted[source.key] = item
                part_items.append(item)
            out.append(tuple(part_items))
        self._domain, self._cached = domain, converted
        return tuple(out)


def build_desired(source: UnitRecordSet, domain: Fqdn) -> DesiredRecordSet:
    """Validate a ZoneUnit item and convert it to a Route 53 record set."""
    key = RecordKey(owner_fqdn(OwnerName(source.name), domain), source.type.value)
    try:
        record = _to_record(source, key, domain)
    except ValueError as error:
        return DesiredRecordSet(source, source.key, key, None, str(error))
    return DesiredRecordSet(source, source.key, key, record)


def _to_record(source: UnitRecordSet, key: RecordKey, domain: Fqdn) -> Route53Record:
    """Build the record set, or raise ValueError with the path of an invalid field."""
    if name_error := validate_name_length(OwnerName(source.name), domain):
        raise ValueError(f"name: {name_error}")
    if source.type is RecordType.NS and (source.name == "@" or source.name.startswith("*")):
        raise ValueError(f'name: must name a child zone for type NS, got "{source.name}"')
    target = parse_alias_target(source.options)
    if target is None:
        return _to_value_record(source, key)
    if source.type not in {RecordType.A, RecordType.AAAA}:
        raise ValueError(f"options.alias: requires type A or AAAA, got {source.type}")
    for name in (*present_body_fields(source), *(("ttl",) if source.ttl is not None else ())):
        raise ValueError(f"{name}: must not be set with options.alias")
    try:
        return build_alias_record(
            key, target.dns_name, target.hosted_zone_id, evaluate_target_health=target.evaluate_target_health
        )
    except ValueError as error:
        raise ValueError(f"options.alias.dnsName: {error}") from error


def _to_value_record(source: UnitRecordSet, key: RecordKey) -> Route53Record:
    if source.ttl is None:
        raise ValueError("ttl: is required unless options.alias is set")
    body = body_field(source.type, source)
    try:
        values = format_values(source.type, source)
    except ValueError as error:
        text = str(error)
        raise ValueError(text if ":" in text and text.startswith(body) else f"{body}: {text}") from error
    record = build_record(key, source.ttl, values)
    size = Change(ChangeAction.CREATE, record, source.key).size
    if not size.fits:
        raise ValueError(
            f"{body}: must fit the Route 53 limit of 1,000 values and 32,000 characters, "
            f"got {size.values} values and {size.characters} characters"
        )
    return record


class ZoneOperation(StrEnum):
    CREATE = "CreateHostedZone"
    DELETE = "DeleteHostedZone"


@dataclass(frozen=True, slots=True)
class ZoneChange:
    """A hosted zone creation or deletion that is not yet INSYNC."""

    operation: ZoneOperation
    hosted_zone_id: str
    change_id: str


@dataclass(frozen=True, slots=True)
class ProviderState:
    """The main ZoneUnit's `status.provider.state`.

    `caller_reference` is saved before CreateHostedZone to make it idempotent and is never exposed on the Zone.
    `created` is false for an adopted hosted zone.
    """

    caller_reference: str | None = None
    hosted_zone_id: str | None = None
    account: str | None = None
    created: bool = False
    zone_change: ZoneChange | None = None
    record_changes: tuple[str, ...] = ()

    def dump(self) -> dict[str, Any]:
        out: dict[str, Any] = {}
        if self.caller_reference is not None:
            out["callerReference"] = self.caller_reference
        if self.hosted_zone_id is not None:
            out["hostedZone"] = {"id": self.hosted_zone_id, "account": self.account, "created": self.created}
        if self.zone_change is not None:
            change = self.zone_change
            out["pendingHostedZoneChange"] = {
                "operation": change.operation.value,
                "hostedZoneID": change.hosted_zone_id,
                "changeID": change.change_id,
            }
        if self.record_changes:
            out["pendingRecordSetChange"] = {"changeIDs": list(self.record_changes)}
        return out


def parse_provider_state(state: Mapping[str, Any] | None) -> ProviderState:
    state = state or {}
    zone, change, records = (
        _as_mapping(state.get(name)) for name in ("hostedZone", "pendingHostedZoneChange", "pendingRecordSetChange")
    )
    ids = records.get("changeIDs", [strip_id_prefix(records["id"])] if _as_string(records.get("id")) else None)
    # The Go implementation stores one change ID, and the hosted zone ID at the top level.
    if not zone and "hostedZoneID" in state:
        zone = {"id": state["hostedZoneID"], "created": str(state.get("callerReference")).startswith("dns-api:")}
    return ProviderState(
        caller_reference=_as_string(state.get("callerReference")),
        hosted_zone_id=_as_string(zone.get("id")),
        account=_as_string(zone.get("account")),
        created=zone.get("created") is True,
        zone_change=_parse_zone_change(change),
        record_changes=tuple(each for each in ids if isinstance(each, str)) if isinstance(ids, list) else (),
    )


def _parse_zone_change(change: Mapping[str, Any]) -> ZoneChange | None:
    operation = next((each for each in ZoneOperation if each.value == change.get("operation")), None)
    zone_id, change_id = _as_string(change.get("hostedZoneID")), _as_string(change.get("changeID"))
    if operation is None or zone_id is None or change_id is None:
        return None
    return ZoneChange(operation, zone_id, change_id)


@dataclass(frozen=True, slots=True)
class RecordSetState:
    """The persisted record that a RecordSet owns a Route 53 record set.

    `intent` is set while a CREATE is unconfirmed, and limits ownership to a record set with that fingerprint.
    `change_id` is set while a change is pending.
    """

    hosted_zone_id: str
    key: RecordKey
    intent: str | None = None
    change_id: str | None = None

    def dump(self) -> dict[str, Any]:
        out: dict[str, Any] = {"hostedZoneID": self.hosted_zone_id, "name": self.key.name, "type": self.key.type}
        if self.intent is not None:
            out["intent"] = self.intent
        if self.change_id is not None:
            out["change"] = self.change_id
        return out


def parse_record_set_state(state: Mapping[str, Any] | None) -> RecordSetState | None:
    state = state or {}
    zone, name, kind = (_as_string(state.get(member)) for member in ("hostedZoneID", "name", "type"))
    if go_name := _as_string(state.get("recordName")):  # written by the Go implementation
        name, kind = go_name.replace(r"\052", "*").removesuffix("."), _as_string(state.get("recordType"))
    if zone is None or name is None or kind is None:
        return None
    return RecordSetState(zone, RecordKey(name, kind), _as_string(state.get("intent")), _as_string(state.get("change")))


def _as_mapping(value: object) -> Mapping[str, Any]:
    return value if isinstance(value, Mapping) else {}


def _as_string(value: object) -> str | None:
    return value if isinstance(value, str) and value else None


MIN_REQUEUE_S: Final = 0.001

CacheKey = tuple[Any, ...]
"""The Kubernetes inputs of a reconcile, compared to detect changes."""


@dataclass(frozen=True, slots=True)
class CachedZone:
    """A synced hosted zone, valid before `until` as long as `cache_key` is unchanged."""

    zone: HostedZone
    cache_key: CacheKey
    until: float


@dataclass(slots=True)
class ZoneCache:
    """Per-zone state that saves API calls between reconciles. It is safe to lose.

    `due` is the next resync time and `request` the last reconcile-request annotation. `resolved_class` allows
    cleanup after the ZoneClass is deleted.
    """

    rejections: RejectionBackoff
    items: DesiredCache = field(default_factory=DesiredCache)
    cache_key: CacheKey | None = None
    request: str | None = None
    statuses: tuple[ZoneUnitStatus, ...] = ()
    due: float = 0.0
    failures: int = 0
    resolved_class: ResolvedZoneClass | None = None
    zone: CachedZone | None = None

    def reset_backoff(self, request: str | None) -> None:
        """Allow rejected changes to be retried immediately if the reconcile-request annotation changed."""
        if request != self.request:
            self.request = request
            self.rejections.reset()

    def is_current(self, cache_key: CacheKey, statuses: tuple[ZoneUnitStatus, ...], now: float) -> bool:
        """Return whether the inputs and statuses are unchanged and no resync is due."""
        return cache_key == self.cache_key and now < self.due and statuses == self.statuses

    def wait_s(self, now: float) -> float:
        """Return the time until the next resync."""
        return max(self.due - now, MIN_REQUEUE_S)

    def record_reconcile(self, cache_key: CacheKey, statuses: tuple[ZoneUnitStatus, ...], due: float) -> None:
        self.cache_key, self.statuses, self.due = cache_key, statuses, due
