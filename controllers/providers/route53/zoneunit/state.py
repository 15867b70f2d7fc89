"""What the ledger asks for: each item as a record set of Route 53, or the fault that keeps it from being one.

Pure. Owns the defensive checks before anything is sent, and the cache of what was made of an item. Never looks at what is there.

What the provider notes down for itself in the ledger: `status.provider.state`, and `state` beside each result.

Owns the JSON and its reading. A note that cannot be read counts as not there: then nothing is known, and nothing is taken for ours.

What is remembered of a zone between two looks at it, so that Route 53 is asked no more often than needed.

Losing it costs requests, never correctness: everything here can be found out again.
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
)
from controllers.providers.route53.contract import parse_alias_target
from controllers.providers.route53.zoneclass.rules import ResolvedZoneClass
from controllers.providers.route53.zoneunit.batch import RejectionBackoff
from kube.objects import ObjectKey
from zonemodel.name import Fqdn, OwnerName, owner_fqdn, validate_name_length
from zonemodel.records import RecordType, present_body_types


@dataclass(frozen=True, slots=True)
class DesiredRecordSet:
    """One item of the ledger; `record` is None exactly when there is a `fault`, which begins with the field below spec."""

    source: UnitRecordSet
    key: ObjectKey
    record_key: RecordKey
    record: Route53Record | None
    error: str = ""


DesiredRecordSets = tuple[DesiredRecordSet, ...]


class DesiredCache:
    """The items of one zone's parts, made anew for those that have changed."""

    def __init__(self) -> None:
        self._domain = Fqdn("")
        self._cached: dict[ObjectKey, DesiredRecordSet] = {}

    def get_items(self, parts: Iterable[ZoneUnit], domain: Fqdn) -> tuple[DesiredRecordSets, ...]:
        """Return each part's items in its order; the same objects as last time where nothing changed."""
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
    """Return an item as a record set."""
    key = RecordKey(owner_fqdn(OwnerName(source.name), domain), source.type.value)
    try:
        record = _to_record(source, key, domain)
    except ValueError as error:
        return DesiredRecordSet(source, source.key, key, None, str(error))
    return DesiredRecordSet(source, source.key, key, record)


def _to_record(source: UnitRecordSet, key: RecordKey, domain: Fqdn) -> Route53Record:
    """Raises ValueError, naming the field, for what must not be sent."""
    if name_error := validate_name_length(OwnerName(source.name), domain):
        raise ValueError(f"name: {name_error}")
    if source.type is RecordType.NS and (source.name == "@" or source.name.startswith("*")):
        raise ValueError(f'name: found "{source.name}", allowed for NS: the name of a child zone')
    target = parse_alias_target(source.options)
    if target is None:
        return _to_value_record(source, key)
    if source.type not in {RecordType.A, RecordType.AAAA}:
        raise ValueError(f"options.alias: found beside type {source.type}, allowed: types A and AAAA")
    for name in (*(each.field for each in present_body_types(source)), *(("ttl",) if source.ttl is not None else ())):
        raise ValueError(f"{name}: found beside options.alias, which allows neither TTL nor values")
    try:
        return build_alias_record(
            key, target.dns_name, target.hosted_zone_id, evaluate_target_health=target.evaluate_target_health
        )
    except ValueError as error:
        raise ValueError(f"options.alias.dnsName: {error}") from error


def _to_value_record(source: UnitRecordSet, key: RecordKey) -> Route53Record:
    if source.ttl is None:
        raise ValueError("ttl: found nothing, allowed: seconds from 0 to 2147483647")
    try:
        values = format_values(source.type, source)
    except ValueError as error:
        text = str(error)
        raise ValueError(
            text if ":" in text and text.startswith(source.type.field) else f"{source.type.field}: {text}"
        ) from error
    record = build_record(key, source.ttl, values)
    size = Change(ChangeAction.CREATE, record, source.key).size
    if not size.fits:
        raise ValueError(
            f"{source.type.field}: found {size.values} values of {size.characters} characters, "
            "Route 53 takes 1,000 values and 32,000 characters at a time"
        )
    return record


class ZoneOperation(StrEnum):
    """What is under way with a hosted zone."""

    CREATE = "CreateHostedZone"
    DELETE = "DeleteHostedZone"


@dataclass(frozen=True, slots=True)
class ZoneChange:
    """A hosted zone's change that Route 53 has not spread to all its servers yet."""

    operation: ZoneOperation
    hosted_zone_id: str
    change_id: str


@dataclass(frozen=True, slots=True)
class ProviderState:
    """About the ledger as a whole.

    `caller_reference` is what a hosted zone is, or is about to be, created with; it never leaves this state. `hosted_zone_id` is the
    one that the ledger is programmed in, `account` where, and `created` whether it is our making.
    """

    caller_reference: str | None = None
    hosted_zone_id: str | None = None
    account: str | None = None
    created: bool = False
    zone_change: ZoneChange | None = None
    record_changes: tuple[str, ...] = ()

    def dump(self) -> dict[str, Any]:
        """Return the JSON object."""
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
    """Return the notes in a part 0."""
    state = state or {}
    zone, change, records = (
        _as_mapping(state.get(name)) for name in ("hostedZone", "pendingHostedZoneChange", "pendingRecordSetChange")
    )
    ids = records.get("changeIDs")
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
    """About one record set: that it is ours in a hosted zone, by name and type.

    With an `intent` it is ours only if it is the record set with that fingerprint: it was about to be created when this was noted, and
    nothing more is known. `change` is the change that wrote it last, while it is under way.
    """

    hosted_zone_id: str
    key: RecordKey
    intent: str | None = None
    change_id: str | None = None

    def dump(self) -> dict[str, Any]:
        """Return the JSON object."""
        out: dict[str, Any] = {"hostedZoneID": self.hosted_zone_id, "name": self.key.name, "type": self.key.type}
        if self.intent is not None:
            out["intent"] = self.intent
        if self.change_id is not None:
            out["change"] = self.change_id
        return out


def parse_record_set_state(state: Mapping[str, Any] | None) -> RecordSetState | None:
    """Return the mark in an entry, None when it has none."""
    state = state or {}
    zone, name, kind = (_as_string(state.get(member)) for member in ("hostedZoneID", "name", "type"))
    if zone is None or name is None or kind is None:
        return None
    return RecordSetState(zone, RecordKey(name, kind), _as_string(state.get("intent")), _as_string(state.get("change")))


def _as_mapping(value: object) -> Mapping[str, Any]:
    return value if isinstance(value, Mapping) else {}


def _as_string(value: object) -> str | None:
    return value if isinstance(value, str) and value else None


MIN_REQUEUE_S: Final = 0.001

CacheKey = tuple[Any, ...]
"""Everything outside of Route 53 that a look depends on; two equal ones have nothing new in them."""


@dataclass(frozen=True, slots=True)
class CachedZone:
    """A hosted zone that was as it should be; it need not be looked at again before `until`, as long as `token` is the same."""

    zone: HostedZone
    cache_key: CacheKey
    until: float


@dataclass(slots=True)
class ZoneCache:
    """One zone's memory; `due` is the moment from which on a look is called for even though nothing is new.

    `terms` are those that the class had last, for deletions that outlive it. `request` is the last one that somebody made for a look.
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
        """Have nothing wait that was refused before a new request for a look."""
        if request != self.request:
            self.request = request
            self.rejections.reset()

    def is_current(self, cache_key: CacheKey, statuses: tuple[ZoneUnitStatus, ...], now: float) -> bool:
        """Say whether the last look still holds: nothing is new, nobody changed what was written, and it is not due."""
        return cache_key == self.cache_key and now < self.due and statuses == self.statuses

    def wait_s(self, now: float) -> float:
        """Return how long the last look holds still."""
        return max(self.due - now, MIN_REQUEUE_S)

    def record_reconcile(self, cache_key: CacheKey, statuses: tuple[ZoneUnitStatus, ...], due: float) -> None:
        """Note that everything was looked at."""
        self.cache_key, self.statuses, self.due = cache_key, statuses, due
