"""Desired records, creation intents and cached state of a Cloudflare zone.

An intent is saved in the main ZoneUnit's provider state before each create request. If the response is lost, the
intent identifies the new zone or records by content and creation time.
"""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Hashable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Any, Final

from controllers.api.condition import ConditionResult
from controllers.api.group import RECONCILE_REQUEST
from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.cloudflare.codec import (
    AUTO_TTL,
    FULL_ZONE_TYPE,
    Change,
    CloudflareRecord,
    CloudflareZone,
    RecordFields,
    format_records,
    normalize_tag,
)
from controllers.providers.cloudflare.contract import (
    PROXIABLE_TYPES,
    Options,
    parse_adopted_ids,
    parse_payload,
    validate_options,
)
from controllers.providers.cloudflare.identity.resource import CLOUDFLARE_IDENTITIES, CloudflareIdentity, parse_identity
from controllers.providers.cloudflare.session import Account, AccountRegistry, secret_informer
from controllers.providers.registration import ProviderContext
from controllers.providers.shared.api import identity_key
from controllers.providers.shared.context import ControllerContext
from controllers.providers.shared.view import ItemCache, ZoneUnitView, gather_zone_unit
from kube.informer import Informer
from kube.objects import ObjectKey, ObjectMeta
from kube.timestamp import format_micro_time, parse_time
from zonemodel.name import Fqdn, OwnerName, owner_fqdn, validate_name_length
from zonemodel.records import RecordType, body_field

_FINGERPRINT_DIGITS: Final = 16


@dataclass(frozen=True, slots=True)
class DesiredRecord:
    """A record's comparison value and API fields."""

    value: bytes
    fields: RecordFields


@dataclass(frozen=True, slots=True)
class DesiredRecords:
    """The records of a RecordSet. `ttl_s` is 1 for an automatic TTL. `comment` and `tags` are None if unmanaged."""

    name: Fqdn
    type: RecordType
    records: tuple[DesiredRecord, ...]
    ttl_s: int
    proxied: bool
    comment: str | None
    tags: tuple[str, ...] | None

    def body(self, record: DesiredRecord) -> RecordFields:
        """Build the API request body for a record."""
        body: RecordFields = {"type": self.type.value, "name": self.name, "ttl": self.ttl_s, **record.fields}
        if self.type in PROXIABLE_TYPES:
            body["proxied"] = self.proxied
        if self.comment is not None:
            body["comment"] = self.comment
        if self.tags is not None:
            body["tags"] = list(self.tags)
        return body

    def matches_settings(self, record: CloudflareRecord) -> bool:
        """Return whether a record has the desired name, type and settings."""
        return (
            (record.name, record.type, record.ttl_s, record.proxied) == (self.name, self.type, self.ttl_s, self.proxied)
            and self.comment in (None, record.comment)
            and self.tags in (None, record.tags)
        )

    def fingerprint(self, record: DesiredRecord) -> str:
        """Return the fingerprint that the record will have once created."""
        return fingerprint(record.value, self.ttl_s, self.proxied, self.comment or "", self.tags or ())


@dataclass(frozen=True, slots=True)
class DesiredRecordSet:
    """A ZoneUnit item with either its desired records or a validation error."""

    source: UnitRecordSet
    key: ObjectKey
    name: Fqdn
    desired: DesiredRecords | None
    adopted_ids: tuple[str, ...] = ()
    error: str = ""


DesiredRecordSets = tuple[DesiredRecordSet, ...]


def build_desired(source: UnitRecordSet, domain: Fqdn) -> DesiredRecordSet:
    """Validate a ZoneUnit item and convert it to Cloudflare records."""
    name = owner_fqdn(OwnerName(source.name), domain)
    adoption_ids = parse_adopted_ids(source)
    options = parse_payload(Options, source.options, "options")
    errors = [
        each
        for each in (adoption_ids, options, validate_name_length(OwnerName(source.name), domain))
        if isinstance(each, str)
    ]
    if isinstance(options, Options):
        errors += validate_options(source, options)
    records: tuple[DesiredRecord, ...] = ()
    try:
        records = tuple(DesiredRecord(value, fields) for value, fields in format_records(source.type, source).items())
    except ValueError as error:
        errors.append(f"{body_field(source.type, source)}: {error}")
    if isinstance(adoption_ids, str) or isinstance(options, str) or errors:
        return DesiredRecordSet(
            source, source.key, name, None, adoption_ids if isinstance(adoption_ids, tuple) else (), "; ".join(errors)
        )
    desired = DesiredRecords(
        name=name,
        type=source.type,
        records=records,
        ttl_s=AUTO_TTL if source.ttl is None else source.ttl,
        proxied=options.proxied is True,
        comment=options.comment,
        tags=None if options.tags is None else tuple(sorted(map(normalize_tag, options.tags))),
    )
    return DesiredRecordSet(source, source.key, name, desired, adoption_ids)


def fingerprint(value: bytes, ttl_s: int, proxied: bool, comment: str, tags: Iterable[str]) -> str:
    """Hash a record's value and settings."""
    content = "\0".join((value.hex(), str(ttl_s), str(proxied), comment, *tags))
    return hashlib.sha256(content.encode()).hexdigest()[:_FINGERPRINT_DIGITS]


def record_fingerprints(record: CloudflareRecord) -> tuple[str, ...]:
    """Return a fingerprint for each possible interpretation of the record's content."""
    return tuple(
        fingerprint(value, record.ttl_s, record.proxied, record.comment, record.tags) for value in record.values
    )


MAX_CLOCK_SKEW: Final = timedelta(seconds=5)


@dataclass(frozen=True, slots=True)
class RecordIntent:
    """Fingerprints of records being created, with the times of the first and latest attempts."""

    since: datetime
    last_attempt: datetime
    records: tuple[str, ...]

    def match_records(self, records: Iterable[CloudflareRecord]) -> tuple[CloudflareRecord, ...]:
        """Return the records that match a fingerprint and were created since the first attempt."""
        remaining = Counter(self.records)
        matched = []
        for record in records:
            digest = next((each for each in record_fingerprints(record) if remaining[each] > 0), None)
            if digest is not None and (record.created is None or record.created >= self.since - MAX_CLOCK_SKEW):
                remaining[digest] -= 1
                matched.append(record)
        return tuple(matched)


@dataclass(frozen=True, slots=True)
class Intents:
    """The creation intents of a ZoneUnit. `zone_since` is set while zone creation is unconfirmed."""

    zone_since: datetime | None = None
    records: Mapping[ObjectKey, RecordIntent] = field(default_factory=dict)

    def with_zone(self, since: datetime | None) -> Intents:
        return replace(self, zone_since=since)

    def with_records(self, key: ObjectKey, since: datetime, records: Iterable[str]) -> Intents:
        """Return a copy with an added intent, merged with any existing one for the RecordSet."""
        previous = self.records.get(key)
        intent = RecordIntent(since, since, tuple(records))
        if previous is not None:
            additional = Counter(intent.records) - Counter(previous.records)
            intent = RecordIntent(previous.since, since, (*previous.records, *additional.elements()))
        return replace(self, records={**self.records, key: intent})

    def without(self, keys: Iterable[ObjectKey]) -> Intents:
        dropped = set(keys)
        return replace(self, records={key: each for key, each in self.records.items() if key not in dropped})

    def matches_zone(self, zone: CloudflareZone) -> bool:
        """Return whether the unconfirmed create request could have produced this zone."""
        since = self.zone_since
        if since is None or zone.type != FULL_ZONE_TYPE:
            return False
        return zone.created is not None and zone.created >= since - MAX_CLOCK_SKEW

    def dump(self) -> dict[str, Any]:
        """Serialize the intents as provider state."""
        state: dict[str, Any] = {}
        if self.zone_since is not None:
            state["creatingZone"] = {"since": format_micro_time(self.zone_since)}
        if self.records:
            state["creatingRecords"] = [
                {
                    "recordSetNamespace": key.namespace,
                    "recordSetName": key.name,
                    "since": format_micro_time(each.since),
                    "last": format_micro_time(each.last_attempt),
                    "records": list(each.records),
                }
                for key, each in sorted(self.records.items())
            ]
        return state


def parse_intents(state: Mapping[str, Any] | None) -> Intents:
    """Parse intents from provider state, skipping malformed ones."""
    state = state or {}
    zone = state.get("creatingZone")
    records: dict[ObjectKey, RecordIntent] = {}
    for each in state.get("creatingRecords") or ():
        since, last = parse_time(each.get("since")), parse_time(each.get("last"))
        if since is not None and last is not None:
            key = ObjectKey(str(each.get("recordSetNamespace")), str(each.get("recordSetName")))
            records[key] = RecordIntent(since, last, tuple(map(str, each.get("records") or ())))
    return Intents(parse_time(zone.get("since")) if isinstance(zone, Mapping) else None, records)


IDENTITIES_BY_SECRET: Final = "cloudflare/secret"
"""Index of CloudflareIdentities by referenced Secret."""


@dataclass(frozen=True, slots=True)
class CloudflareInformers:
    """Provider-specific informers, run by the manager."""

    identities: Informer[CloudflareIdentity]
    secrets: Informer[ObjectMeta]

    @classmethod
    def create(cls, context: ProviderContext) -> CloudflareInformers:
        """Create the informers and their indexes."""
        identities = Informer(context.client, CLOUDFLARE_IDENTITIES, parse_identity)
        identities.add_index(IDENTITIES_BY_SECRET, _index_by_secret)
        return cls(identities, secret_informer(context.client))


def _index_by_secret(identity: CloudflareIdentity) -> Iterator[ObjectKey]:
    yield ObjectKey(identity.meta.namespace, identity.spec.access_token.secret_ref.name)


@dataclass(frozen=True, slots=True, kw_only=True)
class CloudflareView(ZoneUnitView):
    """A ZoneUnit view with its identity and, if the token is verified, its account."""

    identity: CloudflareIdentity | None
    account: Account | None


def gather(
    context: ControllerContext, informers: CloudflareInformers, accounts: AccountRegistry, key: ObjectKey
) -> CloudflareView:
    """Read a zone's reconcile inputs from the informer caches."""
    zone_unit = gather_zone_unit(context, key)
    name = identity_key(zone_unit.zone_class) if zone_unit.zone_class is not None else None
    return CloudflareView(
        key=zone_unit.key,
        parts=zone_unit.parts,
        zone_class=zone_unit.zone_class,
        provider=zone_unit.provider,
        stored_class=zone_unit.stored_class,
        identity=informers.identities.get(name) if name is not None else None,
        account=accounts.get(name) if name is not None else None,
    )


@dataclass(frozen=True, slots=True)
class RejectedChange:
    """A change that was rejected or had no visible effect. It is not retried before `until`."""

    change: Change
    condition: ConditionResult
    wait_s: float
    until: float


@dataclass(slots=True)
class ZoneCache:
    """Per-zone state kept between reconciles. It is safe to lose.

    Reconciles with the same `cache_key` are skipped until `due`. `request` is the last reconcile-request
    annotation.
    """

    items: ItemCache[DesiredRecordSet] = field(default_factory=lambda: ItemCache(build_desired))
    rejections: dict[ObjectKey, RejectedChange] = field(default_factory=dict)
    request: str | None = None
    cache_key: Hashable = None
    due: float = 0.0
    failures: int = 0

    def reset_backoff(self, request: str | None) -> None:
        """Allow rejected changes to be retried immediately if the reconcile-request annotation changed."""
        if request != self.request:
            self.request = request
            self.rejections = {key: replace(each, until=0.0) for key, each in self.rejections.items()}

    def wait_s(self, cache_key: Hashable, now: float) -> float:
        """Return the time until the next reconcile is due, or 0 if the inputs changed."""
        return max(self.due - now, 0.0) if cache_key == self.cache_key else 0.0


def reconcile_key(view: CloudflareView) -> Hashable:
    """Build a cache key from the Kubernetes inputs of a reconcile, excluding ZoneUnit status."""
    parts = tuple((part.meta.uid, part.meta.generation, part.deleting) for part in view.parts)
    main, zone_class, identity = view.main, view.zone_class, view.identity
    request = main.meta.annotations.get(RECONCILE_REQUEST) if main is not None else None
    class_version = (zone_class.meta.uid, zone_class.meta.generation) if zone_class is not None else None
    provider = (view.provider.meta.uid, view.provider.meta.generation) if view.provider is not None else None
    identity_version = None
    if identity is not None:
        conditions = tuple((each.type, each.status, each.observed_generation) for each in identity.status.conditions)
        identity_version = identity.meta.uid, identity.meta.generation, conditions
    account = view.account.token_generation if view.account is not None else None
    return parts, request, class_version, provider, identity_version, account
