"""The entries of a zone's snapshot, their conversion from ZoneUnit items, and the history of published snapshots."""

import weakref
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from itertools import takewhile
from typing import Final, NamedTuple

from controllers.api.condition import ConditionResult
from controllers.api.routing import ROUTING, WeightedRouting, build_policy, parse_routing
from controllers.api.zone_unit import UnitRecordSet
from lib.base.identity_map import IdentityMap
from lib.base.model import encode_canonical
from lib.base.overlay import OverlayDict
from lib.kube.objects import ObjectKey, ObjectMeta
from lib.zonemodel.hosted_zone import HostedRecordSet, Variant
from lib.zonemodel.name import Fqdn, OwnerName, to_wire, validate_name_length
from lib.zonemodel.records import RecordType, body_field, encode_bodies
from lib.zonemodel.rrset import MAX_ANSWER_OCTETS, answer_octets

DEFAULT_TTL_S: Final = 300
MAX_ENTRY_BYTES: Final = 512 * 1024
"""The limit on a record set's stored size. It needs a page of its own, and etcd stores objects of up to 1.5 MiB."""


class RecordKey(NamedTuple):
    """Identity of a record set inside its zone."""

    name: str
    type: RecordType


@dataclass(frozen=True, slots=True)
class SnapshotEntry:
    """A record set as canonical JSON, which determines equality."""

    key: RecordKey = field(compare=False)
    has_variants: bool = field(compare=False)
    json: bytes

    @classmethod
    def from_record(cls, record: HostedRecordSet) -> SnapshotEntry:
        return cls(RecordKey(record.name, record.type), bool(record.variants), encode_canonical(record.dump()))

    @property
    def record(self) -> HostedRecordSet:
        """The record set. It is parsed on each use, because it takes several times the memory of its JSON."""
        return HostedRecordSet.model_validate_json(self.json)


@dataclass(frozen=True, slots=True)
class DesiredRecordSet:
    """A ZoneUnit item with either its snapshot entry or an error. An item with no addresses to serve has neither."""

    source: UnitRecordSet
    key: ObjectKey
    record_key: RecordKey
    entry: SnapshotEntry | None
    error: str = ""
    unresolved: ConditionResult | None = None
    """The Programmed condition of an alias whose addresses are unknown."""


type DesiredRecordSets = tuple[DesiredRecordSet, ...]


class NameCache:
    """The non-empty results of `select` for each part's items. A part is scanned only if it is a new object."""

    def __init__(self, select: Callable[[DesiredRecordSet], str | None]) -> None:
        self._select = select
        self._names: IdentityMap[DesiredRecordSets, frozenset[str]] = IdentityMap()

    def get(self, parts: tuple[DesiredRecordSets, ...]) -> tuple[frozenset[str], ...]:
        self._names = self._names.updated(parts, self._scan)
        return self._names.results

    def _scan(self, items: DesiredRecordSets) -> frozenset[str]:
        return frozenset(filter(None, map(self._select, items))) or _NO_NAMES


_NO_NAMES: Final[frozenset[str]] = frozenset()


def weighted_name(item: DesiredRecordSet) -> str | None:
    """Return the name of an item that is published with weights."""
    return item.source.name if item.entry is not None and item.entry.has_variants else None


def stored_bytes(json: bytes) -> int:
    """Return the size of JSON in etcd. kube-apiserver writes `<`, `>`, `&`, U+2028 and U+2029 as six-byte escapes."""
    one_byte = json.count(b"<") + json.count(b">") + json.count(b"&")
    three_bytes = json.count(b"\xe2\x80\xa8") + json.count(b"\xe2\x80\xa9")
    return len(json) + 5 * one_byte + 3 * three_bytes


def build_desired(source: UnitRecordSet, domain: Fqdn) -> DesiredRecordSet:
    """Convert and validate a ZoneUnit item, since one invalid entry would make servers reject the whole snapshot."""
    record_key = RecordKey(source.name, source.type)

    def invalid(error: str) -> DesiredRecordSet:
        return DesiredRecordSet(source, source.key, record_key, None, error)

    body_key = body_field(source.type, source)
    body = getattr(source, body_key)
    if body is None:
        return invalid(f"{body_key} is missing")
    ttl = DEFAULT_TTL_S if source.ttl is None else source.ttl
    fields = {"name": source.name, "type": source.type, "ttl": ttl, body_key: body}
    if source.spelling:
        fields["spelling"] = source.spelling
    record = HostedRecordSet.model_validate(fields)
    try:
        to_wire(source.name.removeprefix("@"))
        octets = answer_octets(encode_bodies(record))
    except ValueError as error:
        return invalid(f"{body_key}: {error}")
    if octets > MAX_ANSWER_OCTETS:
        return invalid(f"{body_key}: must fit in {MAX_ANSWER_OCTETS} octets of a DNS message, got {octets}")
    if name_error := validate_name_length(OwnerName(source.name), domain):
        return invalid(name_error)
    try:
        entry = SnapshotEntry.from_record(_with_weights(record, source))
    except ValueError as error:
        return invalid(str(error))
    if (size_bytes := stored_bytes(entry.json)) > MAX_ENTRY_BYTES:
        return invalid(f"{body_key}: must fit in {MAX_ENTRY_BYTES} bytes of JSON, got {size_bytes}")
    return DesiredRecordSet(source, source.key, entry.key, entry)


def _with_weights(record: HostedRecordSet, source: UnitRecordSet) -> HostedRecordSet:
    """Add the variants of `options.routing.weighted`. Raises ValueError with a path relative to spec."""
    payload = (source.options or {}).get(ROUTING)
    if not payload:
        return record
    policy = build_policy(source.type, source, parse_routing(WeightedRouting, payload))
    if not policy.variants:
        return record
    members = [each for each in policy.variants if each.weight] or policy.variants  # If all are 0, they count as equal.
    variants = tuple(Variant(weight=each.weight or 1, values=each.values) for each in members)
    # Secondaries get the body, so it must not have the values that a weight of 0 has drained.
    body = {source.type.field: source.type.model.build_body(policy.primaries)}
    return record.model_copy(update={**body, "variants": variants if len(variants) > 1 else None})


type SnapshotEntries = Mapping[RecordKey, SnapshotEntry]


class DerivedEntries(OverlayDict[RecordKey, SnapshotEntry]):
    """A modified copy of `parent` that knows which keys differ, so that comparing the two needs no scan.

    It has the entries in `updates`, and lacks the other keys in `stale`.
    """

    def __init__(self, parent: SnapshotEntries, stale: set[RecordKey], updates: SnapshotEntries) -> None:
        super().__init__(parent)
        # A strong reference would keep every earlier version of the zone in memory.
        self.parent = weakref.ref(parent) if isinstance(parent, DerivedEntries) else lambda: None
        self.changed = [key for key in stale.union(updates) if parent.get(key) != updates.get(key)]
        for key in self.changed:
            if key in updates:
                self[key] = updates[key]
            else:
                del self[key]


def changed_keys(old: SnapshotEntries, new: SnapshotEntries) -> list[RecordKey]:
    """Return the record sets that were added, changed or removed."""
    if old is new:
        return []
    if isinstance(new, DerivedEntries) and new.parent() is old:
        return new.changed
    # Most entries are the same object, which is much cheaper to check than equality.
    changed = [key for key, entry in new.items() if (before := old.get(key)) is not entry and before != entry]
    return changed + [key for key in old if key not in new]


MAX_HISTORY: Final = 1024
MAX_REVISIONS_PER_DIGEST: Final = 8
NO_REVISION: Final = -1


class _Revision(NamedTuple):
    """A revision number and the manifest generation that published it."""

    generation: int
    number: int


@dataclass(slots=True)
class SnapshotHistory:
    """In-memory revision history, used to determine which changes a server's reported snapshot includes.

    After a restart, the existing snapshot becomes revision 0.

    Attributes:
        digest: Digest of the latest snapshot; empty before the first.
        entries: Content of the latest snapshot, or None if unknown.
        salvaged: If the content is unknown because pages are missing, the entries of the other pages.
        generation: Manifest generation verified to contain that snapshot, if any.
        uid: UID of that manifest. A re-created manifest can reach the same generation.
        seen_generation: Manifest generation at which revision 0 was found.
    """

    digest: str = ""
    serial: int | None = None
    generation: int | None = None
    uid: str = ""
    entries: SnapshotEntries | None = field(default_factory=dict)
    salvaged: SnapshotEntries = field(default_factory=dict)
    page_names: frozenset[str] = frozenset()
    revision: int = 0
    seen_generation: int = 0
    _min_revision: int = 0
    _revisions: dict[str, list[_Revision]] = field(default_factory=dict)
    _changed_in: dict[RecordKey, int] = field(default_factory=dict)
    _last_referenced: dict[str, int] = field(default_factory=dict)

    def __post_init__(self) -> None:
        if self.digest:
            self._revisions[self.digest] = [_Revision(self.seen_generation, self.revision)]

    def record_manifest(self, meta: ObjectMeta, serial: int | None) -> None:
        """Record the version of the manifest that this controller has written or verified."""
        self.uid, self.generation, self.serial = meta.uid, meta.generation, serial

    def advance(self, digest: str, serial: int, entries: SnapshotEntries, page_names: Iterable[str]) -> None:
        """Record a new snapshot, published at `self.generation`."""
        self.revision += 1
        if self.entries is None:
            self._min_revision = self.revision
        else:
            for key in changed_keys(self.entries, entries):
                self._changed_in.pop(key, None)  # `changed_after` needs the keys in the order of their revisions.
                self._changed_in[key] = self.revision
        named = frozenset(page_names)
        self._last_referenced.update(dict.fromkeys(self.page_names - named, self.revision - 1))
        published = [*self._revisions.pop(digest, ()), _Revision(self.generation or 0, self.revision)]
        self._revisions[digest] = published[-MAX_REVISIONS_PER_DIGEST:]
        if len(self._revisions) > MAX_HISTORY:
            del self._revisions[next(iter(self._revisions))]
        self.digest, self.serial, self.entries, self.page_names = digest, serial, entries, named
        self.salvaged = {}

    def record_rewrite(self) -> None:
        """Record that the manifest was repaired at `self.generation`, which invalidates earlier server reports."""
        if published := self._revisions.get(self.digest):
            published[-1] = _Revision(self.generation or 0, published[-1].number)

    def find_revision(self, digest: str, generation: int) -> int:
        """Return the revision for a server's reported digest and generation, or NO_REVISION if unknown.

        The digest alone is ambiguous because reverting a change restores an earlier digest.
        """
        numbers = (each.number for each in self._revisions.get(digest, ()) if each.generation <= generation)
        return max(numbers, default=NO_REVISION)

    def changed_in(self, key: RecordKey) -> int:
        """Return the revision in which a record set was last added, changed or removed."""
        return max(self._changed_in.get(key, 0), self._min_revision)

    def changed_after(self, revision: int) -> list[RecordKey] | None:
        """Return the record sets that changed after a revision, or None if any may have."""
        if revision < self._min_revision:
            return None
        return list(takewhile(lambda key: self._changed_in[key] > revision, reversed(self._changed_in)))

    def last_referenced(self, page: str) -> int | None:
        """Return the last revision that referenced a page, or None if unknown."""
        return self._last_referenced.get(page)

    def compact(self, served_revision: int, pages: Iterable[str]) -> None:
        """Prune fully rolled-out changes and deleted pages once the history is large.

        A server that later reports a revision before `served_revision` is treated as serving no records.
        """
        if len(self._changed_in) > 2 * len(self.entries or ()) + MAX_HISTORY:
            self._min_revision = max(self._min_revision, served_revision)
            self._changed_in = {key: number for key, number in self._changed_in.items() if number > self._min_revision}
        if len(self._last_referenced) > MAX_HISTORY:
            self._last_referenced = {
                page: self._last_referenced[page] for page in pages if page in self._last_referenced
            }
