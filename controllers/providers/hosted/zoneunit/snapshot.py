"""Content, page layout and revision history of zone snapshots.

A RecordSet that becomes invalid or disallowed keeps its last published records.
"""

from __future__ import annotations

import weakref
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from itertools import chain
from typing import Final, NamedTuple

from controllers.api.condition import ConditionResult
from controllers.api.replacement import find_replacements, involves_cname
from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.hosted.parameters import ZoneHeader
from controllers.providers.shared.dangling import DANGLING_TARGET, find_dangling
from controllers.providers.shared.reporter import Debouncer
from controllers.providers.shared.view import ItemCache
from kube.objects import ObjectKey
from zonemodel.hosted_zone import SIGNER_TYPES, HostedRecordSet
from zonemodel.model import encode_canonical
from zonemodel.name import APEX, Fqdn, OwnerName, ancestors, to_wire, validate_name_length
from zonemodel.records import RecordType, body_field, encode_bodies
from zonemodel.rrset import MAX_ANSWER_OCTETS, answer_octets
from zonemodel.snapshot import page_count_for, page_digest, page_index, page_name, snapshot_digest

DEFAULT_TTL_S: Final = 300


class RecordKey(NamedTuple):
    """Identity of a record set inside its zone."""

    name: str
    type: RecordType


@dataclass(frozen=True, slots=True)
class SnapshotEntry:
    """A record set and its canonical JSON, which determines equality."""

    record: HostedRecordSet = field(compare=False)
    json: bytes

    @classmethod
    def from_record(cls, record: HostedRecordSet) -> SnapshotEntry:
        return cls(record, encode_canonical(record.dump()))

    @property
    def key(self) -> RecordKey:
        return RecordKey(self.record.name, self.record.type)


@dataclass(frozen=True, slots=True)
class DesiredRecordSet:
    """A ZoneUnit item with either its snapshot entry or an error. An alias without addresses has neither."""

    source: UnitRecordSet
    key: ObjectKey
    record_key: RecordKey
    entry: SnapshotEntry | None
    error: str = ""
    unresolved: ConditionResult | None = None
    """The Programmed condition of an alias whose addresses are unknown."""


DesiredRecordSets = tuple[DesiredRecordSet, ...]


class NameCache:
    """The non-empty results of `select` for each part's items. A part is scanned only if it is a new object."""

    def __init__(self, select: Callable[[DesiredRecordSet], str | None]) -> None:
        self._select = select
        self._parts: dict[int, tuple[DesiredRecordSets, set[str]]] = {}

    def get(self, parts: tuple[DesiredRecordSets, ...]) -> list[set[str]]:
        self._parts = {
            id(items): self._parts.get(id(items)) or (items, set(filter(None, map(self._select, items))))
            for items in parts
        }
        return [self._parts[id(items)][1] for items in parts]


def build_desired(source: UnitRecordSet, domain: Fqdn) -> DesiredRecordSet:
    """Convert and validate a ZoneUnit item, since one invalid entry would make servers reject the whole snapshot."""
    record_key = RecordKey(source.name, source.type)
    body_key = body_field(source.type, source)
    body = getattr(source, body_key)
    if body is None:
        return DesiredRecordSet(source, source.key, record_key, None, f"{body_key} is missing")
    ttl = DEFAULT_TTL_S if source.ttl is None else source.ttl
    record = HostedRecordSet.model_validate({"name": source.name, "type": source.type, "ttl": ttl, body_key: body})
    try:
        to_wire(source.name.removeprefix("@"))
        octets = answer_octets(encode_bodies(record))
    except ValueError as error:
        return DesiredRecordSet(source, source.key, record_key, None, f"{body_key}: {error}")
    if octets > MAX_ANSWER_OCTETS:
        message = f"{body_key}: must fit in {MAX_ANSWER_OCTETS} octets of a DNS message, got {octets}"
        return DesiredRecordSet(source, source.key, record_key, None, message)
    if name_error := validate_name_length(OwnerName(source.name), domain):
        return DesiredRecordSet(source, source.key, record_key, None, name_error)
    return DesiredRecordSet(source, source.key, record_key, SnapshotEntry.from_record(record))


NameServerHosts = frozenset[OwnerName]
"""Relative names at which the ZoneClass defines name server addresses."""
SnapshotEntries = Mapping[RecordKey, SnapshotEntry]


class DerivedEntries(dict[RecordKey, SnapshotEntry]):
    """A modified copy of `parent` that knows which keys differ, so that comparing the two needs no scan."""

    def __init__(self, parent: SnapshotEntries, stale: set[RecordKey], updates: SnapshotEntries) -> None:
        super().__init__(parent)
        self.parent = weakref.ref(parent) if isinstance(parent, DerivedEntries) else lambda: None
        self.changed = [key for key in stale.union(updates) if parent.get(key) != updates.get(key)]
        for key in self.changed:
            if key in updates:
                self[key] = updates[key]
            else:
                del self[key]


class Disposition(Enum):
    """The treatment of a RecordSet in a snapshot."""

    SERVED = auto()  # included as desired
    DEFERRED = auto()  # may not be updated; keeps its published records
    INVALID = auto()  # failed validation or alias resolution; keeps its published records
    CNAME_AT_NAME_SERVER = auto()  # conflicts with a name server's addresses; keeps its published records
    DUPLICATE = auto()  # another item has the same owner name and type
    DELETING = auto()


@dataclass(frozen=True, slots=True)
class SnapshotContent:
    """The entries of a snapshot and each RecordSet's disposition, grouped by ZoneUnit part."""

    entries: SnapshotEntries
    dispositions: tuple[tuple[Disposition, ...], ...]
    blockers: Mapping[ObjectKey, ObjectKey] = field(default_factory=dict)
    """The invalid replacement of each terminating RecordSet whose records are kept."""
    names: tuple[frozenset[str], ...] = ()
    """The owner names in each part."""


def reject_dangling_replacements(
    parts: tuple[DesiredRecordSets, ...], base: SnapshotEntries, domain: Fqdn, hosts: NameServerHosts
) -> tuple[DesiredRecordSets, ...]:
    """Mark each CNAME that would replace working records but leads nowhere as invalid, which keeps those records."""
    sources = [item.source for items in parts for item in items if item.entry or item.source.deletion_requested]
    records = (
        (key.name, key.type, each.record.cname.target if each.record.cname else None) for key, each in base.items()
    )
    dangling = find_dangling(sources, chain(records, ((host, RecordType.A, None) for host in hosts)), domain)
    if not dangling:
        return parts
    return tuple(
        tuple(replace(item, entry=None, error=DANGLING_TARGET) if item.key in dangling else item for item in items)
        for items in parts
    )


def needs_base(parts: Iterable[DesiredRecordSets], frozen: bool, hosts: NameServerHosts = frozenset()) -> bool:
    """Return whether the next snapshot depends on the previous one."""
    return frozen or any(_is_blocked(item, hosts) for items in parts for item in items)


def build_content(
    parts: Iterable[DesiredRecordSets], base: SnapshotEntries, frozen: bool, hosts: NameServerHosts = frozenset()
) -> SnapshotContent:
    """Build the next snapshot's content from the previous entries in `base`. If `frozen`, only deletions apply.

    A deletion waits while its replacement cannot be published.
    """
    entries: dict[RecordKey, SnapshotEntry] = {}
    owners: set[RecordKey] = set()
    blockers: dict[ObjectKey, ObjectKey] = {}
    parts = tuple(parts)
    if replacements := find_replacements(item.source for items in parts for item in items):
        by_key = {item.key: item for items in parts for item in items}
        for replacement in replacements:
            new = [by_key[key] for key in replacement.new]
            for key in replacement.old:
                old = by_key[key].record_key
                successors = [
                    each for each in new if each.record_key == old or involves_cname(old.type, each.source.type)
                ]
                blocked = [
                    each
                    for each in successors
                    if _is_blocked(each, hosts) or (frozen and each.entry != base.get(each.record_key))
                ]
                if blocked and old in base and all(each in blocked or each.entry is None for each in successors):
                    entries[old], blockers[key] = base[old], blocked[0].key
    if vacated := {item.record_key for items in parts for item in items if item.source.deletion_requested}:
        # A successor that may not be published must not inherit its predecessor's records.
        vacated -= {
            item.record_key
            for item in _active_items(parts)
            if item.record_key in vacated and item.entry == base.get(item.record_key)
        }
        base = {key: entry for key, entry in base.items() if key not in vacated}
    dispositions = tuple(
        tuple(_add_item(item, base, frozen, hosts, entries, owners) for item in items) for items in parts
    )
    # A restore swaps a CNAME for an alias without a terminating item. Keep the CNAME until the alias resolves.
    if unresolved := {item.source.name for item in _active_items(parts) if item.unresolved and item.source.allowed}:
        cnames = [RecordKey(name, RecordType.CNAME) for name in unresolved - {key.name for key in entries}]
        entries.update({key: base[key] for key in cnames if key in base})
    names = tuple(frozenset(item.record_key.name for item in items) for items in parts)
    return SnapshotContent(entries, dispositions, blockers, names)


def desired_entries(parts: Iterable[DesiredRecordSets]) -> SnapshotEntries:
    """Return the entries that would be published if no RecordSet were blocked."""
    entries: dict[RecordKey, SnapshotEntry] = {}
    for item in _active_items(parts):
        if item.entry is not None:
            entries.setdefault(item.record_key, item.entry)
    return entries


def _add_item(
    item: DesiredRecordSet,
    base: SnapshotEntries,
    frozen: bool,
    hosts: NameServerHosts,
    entries: dict[RecordKey, SnapshotEntry],
    owners: set[RecordKey],
) -> Disposition:
    if item.source.deletion_requested:
        return Disposition.DELETING
    if item.record_key in owners:
        return Disposition.DUPLICATE
    owners.add(item.record_key)
    entry = item.entry
    if frozen or _is_blocked(item, hosts):
        entry = base.get(item.record_key)
    if entry is not None:
        entries[item.record_key] = entry
    if item.error:
        return Disposition.INVALID
    if _is_cname_at_name_server(item, hosts):
        return Disposition.CNAME_AT_NAME_SERVER
    return Disposition.SERVED if entry == item.entry else Disposition.DEFERRED


def _is_blocked(item: DesiredRecordSet, hosts: NameServerHosts) -> bool:
    if item.source.deletion_requested:
        return False
    return not item.source.allowed or bool(item.error) or _is_cname_at_name_server(item, hosts)


def _is_cname_at_name_server(item: DesiredRecordSet, hosts: NameServerHosts) -> bool:
    """Return whether the item makes a name server's name an alias, which RFC 2181 section 10.3 forbids."""
    key = item.record_key
    return key.type in (RecordType.CNAME, RecordType.DNAME) and any(key in aliasing_keys(host) for host in hosts)


def aliasing_keys(name: str) -> list[RecordKey]:
    """Return the record sets that would make a name an alias: a CNAME at the name, or a DNAME above it."""
    above = () if name == APEX else (*ancestors(name), APEX)
    return [RecordKey(name, RecordType.CNAME), *(RecordKey(each, RecordType.DNAME) for each in above)]


def _active_items(parts: Iterable[DesiredRecordSets]) -> Iterator[DesiredRecordSet]:
    return (item for items in parts for item in items if not item.source.deletion_requested)


@dataclass(frozen=True, slots=True)
class PagePlan:
    """The object name, digest and content of a snapshot page."""

    name: str
    digest: str
    index: int
    size_bytes: int
    entries: tuple[SnapshotEntry, ...]


@dataclass(frozen=True, slots=True)
class SnapshotLayout:
    """A snapshot whose entries are either in `pages` or, if `page_count` is 0, `inline`."""

    header: ZoneHeader
    entries: SnapshotEntries
    digest: str
    page_count: int
    pages: tuple[PagePlan, ...]
    inline: tuple[SnapshotEntry, ...]


def build_layout(
    zone: str, header: ZoneHeader, entries: SnapshotEntries, page_count: int, previous: SnapshotLayout | None
) -> SnapshotLayout:
    """Split entries into pages, reusing unchanged pages from `previous`. `page_count` is the current count."""
    if previous is not None and previous.entries is entries and previous.header == header:
        return previous
    pages: tuple[PagePlan, ...] = ()
    if previous is not None and 0 < page_count == previous.page_count:
        pages = _update_pages(zone, previous.pages, page_count, changed_keys(previous.entries, entries), entries)
    size_bytes = sum(page.size_bytes for page in pages) or sum(len(entry.json) for entry in entries.values())
    if RecordKey(APEX, SIGNER_TYPES["RRSIG"]) in entries:
        size_bytes //= 2  # Signatures are long but cheap to process, so a shorter page list makes edits faster.
    count = page_count_for(size_bytes, page_count)
    if count != page_count or not pages:
        pages = _update_pages(zone, (), count, entries, entries)
    digest = snapshot_digest(
        header.domain_name, header.soa, header.name_servers, header.transfer, [page.digest for page in pages]
    )
    if count:
        return SnapshotLayout(header, entries, digest, count, pages, ())
    return SnapshotLayout(header, entries, digest, 0, (), pages[0].entries if pages else ())


def infer_page_count(referenced_pages: int) -> int:
    """Round up to a power of two, recovering the page count of a manifest that omits empty pages."""
    return 1 << (referenced_pages - 1).bit_length() if referenced_pages else 0


def _update_pages(
    zone: str, previous: Iterable[PagePlan], count: int, changed: Iterable[RecordKey], entries: SnapshotEntries
) -> tuple[PagePlan, ...]:
    """Rebuild the pages that hold the `changed` keys. Empty pages are omitted."""
    pages = {page.index: page for page in previous}
    buckets: dict[int, set[RecordKey]] = {}
    for key in changed:
        buckets.setdefault(page_index(key.name, count), set()).add(key)
    for index, keys in buckets.items():
        if index in pages:
            keys.update(entry.key for entry in pages.pop(index).entries)
        if members := tuple(entries[key] for key in sorted(keys) if key in entries):
            lines = [entry.json for entry in members]
            digest = page_digest(lines)
            pages[index] = PagePlan(page_name(zone, digest), digest, index, sum(map(len, lines)), members)
    return tuple(pages[index] for index in sorted(pages))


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
        generation: Manifest generation verified to contain that snapshot, if any.
        uid: UID of that manifest. A re-created manifest can reach the same generation.
        seen_generation: Manifest generation at which revision 0 was found.
    """

    digest: str = ""
    serial: int | None = None
    generation: int | None = None
    uid: str = ""
    entries: SnapshotEntries | None = field(default_factory=dict)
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

    def advance(self, digest: str, serial: int, entries: SnapshotEntries, page_names: Iterable[str]) -> None:
        """Record a new snapshot, published at `self.generation`."""
        self.revision += 1
        if self.entries is None:
            self._min_revision = self.revision
        else:
            self._changed_in.update(dict.fromkeys(changed_keys(self.entries, entries), self.revision))
        named = frozenset(page_names)
        self._last_referenced.update(dict.fromkeys(self.page_names - named, self.revision - 1))
        published = [*self._revisions.pop(digest, ()), _Revision(self.generation or 0, self.revision)]
        self._revisions[digest] = published[-MAX_REVISIONS_PER_DIGEST:]
        if len(self._revisions) > MAX_HISTORY:
            del self._revisions[next(iter(self._revisions))]
        self.digest, self.serial, self.entries, self.page_names = digest, serial, entries, named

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
        return [key for key, number in self._changed_in.items() if number > revision]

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


def changed_keys(old: SnapshotEntries, new: SnapshotEntries) -> list[RecordKey]:
    """Return the record sets that were added, changed or removed."""
    if old is new:
        return []
    if isinstance(new, DerivedEntries) and new.parent() is old:
        return new.changed
    changed = [key for key, entry in new.items() if (before := old.get(key)) is not entry and before != entry]
    return changed + [key for key in old if key not in new]


PUBLISH_DEBOUNCE_FACTOR: Final = 4
MAX_PUBLISH_DEBOUNCE_S: Final = 0.5


@dataclass(slots=True)
class CachedContent:
    """The content for the last inputs. Names do not affect each other, so only those in changed parts are rebuilt."""

    frozen: bool
    hosts: NameServerHosts
    content: SnapshotContent = field(default_factory=lambda: SnapshotContent({}, ()))
    _parts: tuple[DesiredRecordSets, ...] = ()
    _base: SnapshotEntries | None = None
    _uses_base: set[str] = field(default_factory=set)

    def update(self, parts: tuple[DesiredRecordSets, ...], base: SnapshotEntries) -> None:
        """Make `content` equal to the result of `build_content`. Parts are cached, so they are compared by identity."""
        if list(map(id, parts)) == list(map(id, self._parts)) and (base is self._base or not self._uses_base):
            return
        old = self.content
        old_names = dict(zip(map(id, self._parts), old.names, strict=True))
        shared = old_names.keys() & map(id, parts)
        stale = [item for items in (*self._parts, *parts) if id(items) not in shared for item in items]
        dirty = self._uses_base.union(item.record_key.name for item in stale)
        selected = [
            ()
            if id(items) in shared and dirty.isdisjoint(old_names[id(items)])
            else tuple(item for item in items if item.record_key.name in dirty)
            for items in parts
        ]
        new = build_content(selected, base, self.frozen, self.hosts)
        rebuilt = [item for items in selected for item in items]
        keys = {item.record_key for item in (*stale, *rebuilt)}
        keys.update(RecordKey(name, RecordType.CNAME) for name in self._uses_base)  # Kept for an unresolved alias.
        entries = DerivedEntries(old.entries, keys, new.entries)
        self.content = SnapshotContent(
            entries if entries.changed else old.entries,
            tuple(self._merge_dispositions(parts, new, dirty)),
            new.blockers,
            tuple(old_names.get(id(items), names) for items, names in zip(parts, new.names, strict=True)),
        )
        self._parts, self._base = parts, base
        self._uses_base = {item.record_key.name for item in rebuilt if self.frozen or _is_blocked(item, self.hosts)}

    def _merge_dispositions(
        self, parts: tuple[DesiredRecordSets, ...], new: SnapshotContent, dirty: set[str]
    ) -> Iterator[tuple[Disposition, ...]]:
        known = dict(zip(map(id, self._parts), self.content.dispositions, strict=True))
        for items, rebuilt in zip(parts, new.dispositions, strict=True):
            before, updates = known.get(id(items), rebuilt), iter(rebuilt)
            pairs = zip(items, before, strict=True)
            yield (
                tuple(next(updates) if item.record_key.name in dirty else each for item, each in pairs)
                if rebuilt
                else before
            )


@dataclass(slots=True)
class ZoneCache:
    """Per-zone state kept between reconciles. It can be rebuilt from the API server."""

    items: ItemCache[DesiredRecordSet] = field(default_factory=lambda: ItemCache(build_desired))
    history: SnapshotHistory | None = None
    layout: SnapshotLayout | None = None
    served_revision: int = NO_REVISION
    unreferenced_since: dict[str, float] = field(default_factory=dict)
    cached_content: CachedContent | None = None
    debouncer: Debouncer = field(default_factory=lambda: Debouncer(PUBLISH_DEBOUNCE_FACTOR, MAX_PUBLISH_DEBOUNCE_S))
    _vacated: NameCache = field(
        default_factory=lambda: NameCache(lambda item: item.source.name if item.source.deletion_requested else None)
    )
    _cnames: NameCache = field(
        default_factory=lambda: NameCache(
            lambda item: item.source.name if item.source.cname and not item.source.deletion_requested else None
        )
    )

    def has_cname_replacement(self, parts: tuple[DesiredRecordSets, ...]) -> bool:
        """Return whether a CNAME shares its name with a terminating item."""
        vacated = set[str]().union(*self._vacated.get(parts))
        return not all(map(vacated.isdisjoint, self._cnames.get(parts)))

    def get_content(
        self, parts: tuple[DesiredRecordSets, ...], base: SnapshotEntries, frozen: bool, hosts: NameServerHosts
    ) -> SnapshotContent:
        """Return the next snapshot's content, rebuilding only what has changed."""
        cached = self.cached_content
        if cached is None or (cached.frozen, cached.hosts) != (frozen, hosts):
            cached = self.cached_content = CachedContent(frozen, hosts)
        cached.update(parts, base)
        return cached.content

    def forget_publication(self) -> None:
        self.history = self.layout = self.cached_content = None
        self.unreferenced_since.clear()
