"""What an item of the ledger wants at Cloudflare: its records in the form that the API takes.

Pure. Owns the conversion, with its cache, and the comparison of what is wanted with what is there. Settings that an item does not
declare are not compared and not sent: they belong to whoever made them.

What was about to be created when a request was sent, kept in the ledger until it is known what became of it.

Pure. Owns the form of these notes in part 0's private state, and the judgement which records and zones are the ones that were noted:
they were created since, they are what was asked for, and they were not there before. Without a note nothing is ever recognised.

Everything that the controllers of the provider look at, read from their caches at one moment.

Owns gathering and the indexes that it needs. Decides nothing.

What is remembered of a zone between two looks at it.

Losing it costs requests and patience, never correctness: everything here can be found out again.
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
    parse_time,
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
from kube.timestamp import format_micro_time
from zonemodel.name import Fqdn, OwnerName, owner_fqdn, validate_name_length
from zonemodel.records import RecordType

_FINGERPRINT_DIGITS: Final = 16


@dataclass(frozen=True, slots=True)
class DesiredRecord:
    """One record: its value as octets, and the fields that carry it."""

    value: bytes
    fields: RecordFields


@dataclass(frozen=True, slots=True)
class DesiredRecords:
    """All records of one item. `ttl_s` is 1 for the automatic one; `comment` and `tags` are None where nothing is declared."""

    name: Fqdn
    type: RecordType
    records: tuple[DesiredRecord, ...]
    ttl_s: int
    proxied: bool
    comment: str | None
    tags: tuple[str, ...] | None

    def body(self, record: DesiredRecord) -> RecordFields:
        """Return one record's fields as the API takes them."""
        body: RecordFields = {"type": self.type.value, "name": self.name, "ttl": self.ttl_s, **record.fields}
        if self.type in PROXIABLE_TYPES:
            body["proxied"] = self.proxied
        if self.comment is not None:
            body["comment"] = self.comment
        if self.tags is not None:
            body["tags"] = list(self.tags)
        return body

    def matches_settings(self, record: CloudflareRecord) -> bool:
        """Say whether a record has the name, type and settings that all records here have."""
        return (
            (record.name, record.type, record.ttl_s, record.proxied) == (self.name, self.type, self.ttl_s, self.proxied)
            and self.comment in (None, record.comment)
            and self.tags in (None, record.tags)
        )

    def fingerprint(self, record: DesiredRecord) -> str:
        """Return what a record that was just created from `wanted` can be told by."""
        return fingerprint(record.value, self.ttl_s, self.proxied, self.comment or "", self.tags or ())


@dataclass(frozen=True, slots=True)
class DesiredRecordSet:
    """One item of the ledger: what it wants, or the fault that keeps it from wanting anything; what it adopts."""

    source: UnitRecordSet
    key: ObjectKey
    name: Fqdn
    desired: DesiredRecords | None
    adopted_ids: tuple[str, ...] = ()
    error: str = ""


DesiredRecordSets = tuple[DesiredRecordSet, ...]


def build_desired(source: UnitRecordSet, domain: Fqdn) -> DesiredRecordSet:
    """Return an item of the ledger with what it wants."""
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
        errors.append(f"{source.type.field}: {error}")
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
    """Return a short text that is equal for records that say the same with the same settings."""
    content = "\0".join((value.hex(), str(ttl_s), str(proxied), comment, *tags))
    return hashlib.sha256(content.encode()).hexdigest()[:_FINGERPRINT_DIGITS]


def record_fingerprints(record: CloudflareRecord) -> tuple[str, ...]:
    """Return what a record can be told by, one text for each value that it may stand for."""
    return tuple(
        fingerprint(value, record.ttl_s, record.proxied, record.comment, record.tags) for value in record.values
    )


MAX_CLOCK_SKEW: Final = timedelta(seconds=5)


@dataclass(frozen=True, slots=True)
class RecordIntent:
    """Records that a RecordSet was about to have created since `since`, by their fingerprints; `last` is the last request's time."""

    since: datetime
    last_attempt: datetime
    records: tuple[str, ...]

    def match_records(self, records: Iterable[CloudflareRecord]) -> tuple[CloudflareRecord, ...]:
        """Return those of the records that are the noted ones."""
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
    """All notes of one ledger; `zone_since` is set while a zone may have been created."""

    zone_since: datetime | None = None
    records: Mapping[ObjectKey, RecordIntent] = field(default_factory=dict)

    def with_zone(self, since: datetime | None) -> Intents:
        """Return the notes with the zone's own replaced."""
        return replace(self, zone_since=since)

    def with_records(self, key: ObjectKey, since: datetime, records: Iterable[str]) -> Intents:
        """Return the notes with one more; of one that is there already the beginning and the records stay noted."""
        previous = self.records.get(key)
        intent = RecordIntent(since, since, tuple(records))
        if previous is not None:
            additional = Counter(intent.records) - Counter(previous.records)
            intent = RecordIntent(previous.since, since, (*previous.records, *additional.elements()))
        return replace(self, records={**self.records, key: intent})

    def without(self, keys: Iterable[ObjectKey]) -> Intents:
        """Return the notes without those of some RecordSets."""
        dropped = set(keys)
        return replace(self, records={key: each for key, each in self.records.items() if key not in dropped})

    def matches_zone(self, zone: CloudflareZone) -> bool:
        """Say whether a zone is the one that was noted."""
        since = self.zone_since
        if since is None or zone.type != FULL_ZONE_TYPE:
            return False
        return zone.created is not None and zone.created >= since - MAX_CLOCK_SKEW

    def dump(self) -> dict[str, Any]:
        """Return the private state of the ledger."""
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
    """Parse the private state of a ledger; a note that cannot be read is none."""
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
"""CloudflareIdentities by the key of the Secret that they name."""


@dataclass(frozen=True, slots=True)
class CloudflareInformers:
    """The provider's own caches; the manager runs them."""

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
    """One zone with the identity of its class, and the account when its token is known to work."""

    identity: CloudflareIdentity | None
    account: Account | None


def gather(
    context: ControllerContext, informers: CloudflareInformers, accounts: AccountRegistry, key: ObjectKey
) -> CloudflareView:
    """Return the view of one zone."""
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
    """A change that the API refused, or took and does not show: not to be tried again before `until`, which is `wait_s` after it was."""

    change: Change
    condition: ConditionResult
    wait_s: float
    until: float


@dataclass(slots=True)
class ZoneCache:
    """One zone's memory. `inputs` are what the last look was made for; it need not be repeated for the same before `due`.

    `request` is the last one that somebody made for a look.
    """

    items: ItemCache[DesiredRecordSet] = field(default_factory=lambda: ItemCache(build_desired))
    rejections: dict[ObjectKey, RejectedChange] = field(default_factory=dict)
    request: str | None = None
    cache_key: Hashable = None
    due: float = 0.0
    failures: int = 0

    def reset_backoff(self, request: str | None) -> None:
        """Have nothing wait that was refused before a new request for a look."""
        if request != self.request:
            self.request = request
            self.rejections = {key: replace(each, until=0.0) for key, each in self.rejections.items()}

    def wait_s(self, cache_key: Hashable, now: float) -> float:
        """Return how long a look can wait that nothing new asks for, 0 when it cannot."""
        return max(self.due - now, 0.0) if cache_key == self.cache_key else 0.0


def reconcile_key(view: CloudflareView) -> Hashable:
    """Return everything that a look at a zone depends on beside the API; statuses of its ledger are not among it."""
    parts = tuple((part.meta.uid, part.meta.generation, part.deleting) for part in view.parts)
    main, zone_class, identity = view.main, view.zone_class, view.identity
    request = main.meta.annotations.get(RECONCILE_REQUEST) if main is not None else None
    class_version = (zone_class.meta.uid, zone_class.meta.generation) if zone_class is not None else None
    provider = view.provider.meta.generation if view.provider is not None else None
    identity_version = None
    if identity is not None:
        conditions = tuple((each.type, each.status, each.observed_generation) for each in identity.status.conditions)
        identity_version = identity.meta.uid, identity.meta.generation, conditions
    account = view.account.token_generation if view.account is not None else None
    return parts, request, class_version, provider, identity_version, account
