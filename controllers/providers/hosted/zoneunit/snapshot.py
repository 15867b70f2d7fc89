"""Items of the ledger as lines of a snapshot.

Owns the conversion and its cache: an item that has not changed is not converted again. Never decides whether a line is served.

What a zone's snapshot holds, and what that means for each item of the ledger.

Pure. Owns the rule that in doubt a record stays served as it last was.

How a zone's content lies in HostedZone objects: inline or in pages, and under which digests.

Pure. Pages that an edit does not touch keep their digest without being read again.

The snapshots that a zone went through, as far as their order says what a server that reports one of them serves.

Owns the numbering. Kept in memory only: after a restart the first snapshot seen is number 0, and whatever is not known to be older
counts as part of it.

What is remembered of a zone between two looks at it.

Losing it costs work and patience, never correctness: everything here can be found out again from the API.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Final, NamedTuple

from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.hosted.parameters import ZoneHeader
from controllers.providers.shared.reporter import Debouncer
from controllers.providers.shared.view import ItemCache
from kube.objects import ObjectKey
from zonemodel.hosted_zone import HostedRecordSet
from zonemodel.model import encode_canonical
from zonemodel.name import Fqdn, OwnerName, to_wire, validate_name_length
from zonemodel.records import RecordType, encode_bodies
from zonemodel.rrset import MAX_ANSWER_OCTETS, answer_octets
from zonemodel.snapshot import page_count_for, page_name, paginate, record_sets_digest, snapshot_digest

DEFAULT_TTL_S: Final = 300


class RecordKey(NamedTuple):
    """Identity of a record set inside its zone."""

    name: str
    type: RecordType


@dataclass(frozen=True, slots=True)
class SnapshotEntry:
    """One record set of a snapshot and its JSON; two lines are equal when their JSON is."""

    record: HostedRecordSet = field(compare=False)
    json: bytes

    @classmethod
    def from_record(cls, record: HostedRecordSet) -> SnapshotEntry:
        """Return the line of a record set."""
        return cls(record, encode_canonical(record.dump()))

    @property
    def key(self) -> RecordKey:
        return RecordKey(self.record.name, self.record.type)


@dataclass(frozen=True, slots=True)
class DesiredRecordSet:
    """One item of the ledger: its line, or the fault that keeps it from having one."""

    source: UnitRecordSet
    key: ObjectKey
    record_key: RecordKey
    entry: SnapshotEntry | None
    error: str = ""


DesiredRecordSets = tuple[DesiredRecordSet, ...]


def build_desired(source: UnitRecordSet, domain: Fqdn) -> DesiredRecordSet:
    """Return an item of the ledger with its line; one that no message can hold would make servers refuse the whole snapshot."""
    record_key = RecordKey(source.name, source.type)
    body = getattr(source, source.type.field)
    if body is None:
        return DesiredRecordSet(source, source.key, record_key, None, f"{source.type.field} is missing")
    ttl = DEFAULT_TTL_S if source.ttl is None else source.ttl
    record = HostedRecordSet.model_validate(
        {"name": source.name, "type": source.type, "ttl": ttl, source.type.field: body}
    )
    try:
        to_wire(source.name.removeprefix("@"))
        octets = answer_octets(encode_bodies(record))
    except ValueError as error:
        return DesiredRecordSet(source, source.key, record_key, None, f"{source.type.field}: {error}")
    if octets > MAX_ANSWER_OCTETS:
        message = f"{source.type.field}: takes {octets} octets in a message, allowed are {MAX_ANSWER_OCTETS}"
        return DesiredRecordSet(source, source.key, record_key, None, message)
    if name_error := validate_name_length(OwnerName(source.name), domain):
        return DesiredRecordSet(source, source.key, record_key, None, name_error)
    return DesiredRecordSet(source, source.key, record_key, SnapshotEntry.from_record(record))


NameServerHosts = frozenset[OwnerName]
"""Owners of the addresses that the zone's name servers have by its class."""
SnapshotEntries = Mapping[RecordKey, SnapshotEntry]


class Disposition(Enum):
    """What becomes of an item in a snapshot."""

    SERVED = auto()  # its line stands in the snapshot
    DEFERRED = auto()  # its line must not be brought in; what was served of it before stays
    INVALID = auto()  # it has no line; what was served of it before stays
    CNAME_AT_NAME_SERVER = (
        auto()
    )  # it is an alias where a name server has its addresses; what was served of it before stays
    DUPLICATE = auto()  # another item has the same owner name and type
    DELETING = auto()  # its deletion was asked for


@dataclass(frozen=True, slots=True)
class SnapshotContent:
    """The record sets of a snapshot, and the fate of each item in the order of the parts."""

    entries: SnapshotEntries
    dispositions: tuple[tuple[Disposition, ...], ...]


def needs_base(parts: Iterable[DesiredRecordSets], frozen: bool, hosts: NameServerHosts = frozenset()) -> bool:
    """Say whether the content depends on what was served before."""
    return frozen or any(_is_blocked(item, hosts) for items in parts for item in items)


def build_content(
    parts: Iterable[DesiredRecordSets], base: SnapshotEntries, frozen: bool, hosts: NameServerHosts = frozenset()
) -> SnapshotContent:
    """Return the content of the next snapshot; `base` is that of the last one.

    `frozen` brings nothing in and changes nothing, for a zone whose class cannot be followed; deletions go on.
    """
    entries: dict[RecordKey, SnapshotEntry] = {}
    owners: set[RecordKey] = set()
    dispositions = tuple(
        tuple(_add_item(item, base, frozen, hosts, entries, owners) for item in items) for items in parts
    )
    return SnapshotContent(entries, dispositions)


def desired_entries(parts: Iterable[DesiredRecordSets]) -> SnapshotEntries:
    """Return the content as if every item were free to be served as the ledger has it."""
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
    if item.entry is None:
        return Disposition.INVALID
    if _is_cname_at_name_server(item, hosts):
        return Disposition.CNAME_AT_NAME_SERVER
    return Disposition.SERVED if entry == item.entry else Disposition.DEFERRED


def _is_blocked(item: DesiredRecordSet, hosts: NameServerHosts) -> bool:
    if item.source.deletion_requested:
        return False
    return not item.source.allowed or item.entry is None or _is_cname_at_name_server(item, hosts)


def _is_cname_at_name_server(item: DesiredRecordSet, hosts: NameServerHosts) -> bool:
    """RFC 2181 section 10.3: the name of a name server is no alias."""
    return item.record_key.type is RecordType.CNAME and item.record_key.name in hosts


def _active_items(parts: Iterable[DesiredRecordSets]) -> Iterator[DesiredRecordSet]:
    return (item for items in parts for item in items if not item.source.deletion_requested)


@dataclass(frozen=True, slots=True)
class PagePlan:
    """One page: the name and digest of its object, and its lines."""

    name: str
    digest: str
    records: tuple[HostedRecordSet, ...]
    entries: tuple[SnapshotEntry, ...]


@dataclass(frozen=True, slots=True)
class SnapshotLayout:
    """A whole snapshot; either `inline` or `pages` holds the lines. `page_count` is 0 for inline."""

    header: ZoneHeader
    entries: SnapshotEntries
    digest: str
    page_count: int
    pages: tuple[PagePlan, ...]
    inline: tuple[SnapshotEntry, ...]


def build_layout(
    zone: str, header: ZoneHeader, entries: SnapshotEntries, page_count: int, previous: SnapshotLayout | None
) -> SnapshotLayout:
    """Return the layout of a content; `page_count` is the count in use, `before` a former layout to take pages from."""
    if previous is not None and previous.entries is entries and previous.header == header:
        return previous
    size_bytes = sum(len(entry.json) for entry in entries.values())
    count = page_count_for(size_bytes, page_count)
    buckets = paginate((entry.record for entry in entries.values()), max(count, 1))
    pages = _build_pages(zone, buckets, entries, previous)
    digest = snapshot_digest(
        header.domain_name, header.soa, header.name_servers, header.transfer, [page.digest for page in pages]
    )
    if count:
        return SnapshotLayout(header, entries, digest, count, pages, ())
    return SnapshotLayout(header, entries, digest, 0, (), pages[0].entries if pages else ())


def infer_page_count(referenced_pages: int) -> int:
    """Return the page count that a manifest was laid out with; counts are powers of two and empty pages are left out."""
    return 1 << (referenced_pages - 1).bit_length() if referenced_pages else 0


def _build_pages(
    zone: str, buckets: Iterable[Sequence[HostedRecordSet]], entries: SnapshotEntries, previous: SnapshotLayout | None
) -> tuple[PagePlan, ...]:
    existing = {page.records[0].name: page for page in previous.pages} if previous is not None else {}
    pages = []
    for bucket in buckets:
        records = tuple(bucket)
        old = existing.get(records[0].name)
        if old is not None and old.records == records:
            pages.append(old)
            continue
        digest = record_sets_digest(records)
        page_entries = tuple(entries[RecordKey(record.name, record.type)] for record in records)
        pages.append(PagePlan(page_name(zone, digest), digest, records, page_entries))
    return tuple(pages)


MAX_HISTORY: Final = 1024
MAX_REVISIONS_PER_DIGEST: Final = 8
NO_REVISION: Final = -1


class _Revision(NamedTuple):
    """A snapshot's number, and the manifest's generation when it was published."""

    generation: int
    number: int


@dataclass(slots=True)
class SnapshotHistory:
    """`lines` is the content of the newest snapshot, None when it is not known; `digest` is empty before the first one.

    `generation` is the manifest's since we know it to hold that snapshot and nothing else, None until then. `seen_generation` is the one
    at which it was found with that snapshot, for a history that begins with a manifest that was there.
    """

    digest: str = ""
    serial: int | None = None
    generation: int | None = None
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
        """Note that a snapshot was published, which the manifest holds since `generation`."""
        self.revision += 1
        if self.entries is None:
            self._min_revision = self.revision
        else:
            self._changed_in.update(dict.fromkeys(_changed_keys(self.entries, entries), self.revision))
        named = frozenset(page_names)
        self._last_referenced.update(dict.fromkeys(self.page_names - named, self.revision - 1))
        published = [*self._revisions.pop(digest, ()), _Revision(self.generation or 0, self.revision)]
        self._revisions[digest] = published[-MAX_REVISIONS_PER_DIGEST:]
        if len(self._revisions) > MAX_HISTORY:
            del self._revisions[next(iter(self._revisions))]
        self.digest, self.serial, self.entries, self.page_names = digest, serial, entries, named

    def record_rewrite(self) -> None:
        """Note that the manifest had to be written again as of `generation`: what servers said before may no longer be so."""
        if published := self._revisions.get(self.digest):
            published[-1] = _Revision(self.generation or 0, published[-1].number)

    def find_revision(self, digest: str, generation: int) -> int:
        """Return the number of the snapshot with that digest that a server served which had seen this generation of the manifest;
        NEVER for one that is not known.

        A content that comes back has the digest that it had before, and a server that reported it then may serve what came between.
        """
        numbers = (each.number for each in self._revisions.get(digest, ()) if each.generation <= generation)
        return max(numbers, default=NO_REVISION)

    def changed_in(self, key: RecordKey) -> int:
        """Return the number of the snapshot that brought the record set to what it is, absent ones included."""
        return max(self._changed_in.get(key, 0), self._min_revision)

    def last_referenced(self, page: str) -> int | None:
        """Return the number of the last snapshot that named a page, None when that is not known."""
        return self._last_referenced.get(page)

    def compact(self, served_revision: int, pages: Iterable[str]) -> None:
        """Drop what all live servers are past and what concerns pages that are gone, once that has become much.

        A server that comes back from before `reached` then counts as serving nothing of the zone, which is the safe side.
        """
        if len(self._changed_in) > 2 * len(self.entries or ()) + MAX_HISTORY:
            self._min_revision = max(self._min_revision, served_revision)
            self._changed_in = {key: number for key, number in self._changed_in.items() if number > self._min_revision}
        if len(self._last_referenced) > MAX_HISTORY:
            self._last_referenced = {
                page: self._last_referenced[page] for page in pages if page in self._last_referenced
            }


def _changed_keys(old: SnapshotEntries, new: SnapshotEntries) -> list[RecordKey]:
    """Return the keys whose line differs, came or went."""
    changed = [key for key, entry in new.items() if old.get(key) != entry]
    return changed + [key for key in old if key not in new]


PUBLISH_DEBOUNCE_FACTOR: Final = 4
MAX_PUBLISH_DEBOUNCE_S: Final = 0.5


@dataclass(slots=True)
class CachedContent:
    """The last content and what it was chosen from."""

    parts: tuple[DesiredRecordSets, ...]
    base: SnapshotEntries
    frozen: bool
    hosts: NameServerHosts
    uses_base: bool
    content: SnapshotContent

    def matches(
        self, parts: tuple[DesiredRecordSets, ...], base: SnapshotEntries, frozen: bool, hosts: NameServerHosts
    ) -> bool:
        """Say whether the content would be chosen again. Items are the same objects where nothing changed."""
        if (frozen, hosts) != (self.frozen, self.hosts) or (self.uses_base and base is not self.base):
            return False
        return len(parts) == len(self.parts) and all(a is b for a, b in zip(parts, self.parts, strict=True))


@dataclass(slots=True)
class ZoneCache:
    """One zone's memory; `history` is None until the published snapshot has been looked at."""

    items: ItemCache[DesiredRecordSet] = field(default_factory=lambda: ItemCache(build_desired))
    history: SnapshotHistory | None = None
    layout: SnapshotLayout | None = None
    served_revision: int = NO_REVISION
    unreferenced_since: dict[str, float] = field(default_factory=dict)
    cached_content: CachedContent | None = None
    debouncer: Debouncer = field(default_factory=lambda: Debouncer(PUBLISH_DEBOUNCE_FACTOR, MAX_PUBLISH_DEBOUNCE_S))

    def get_content(
        self, parts: tuple[DesiredRecordSets, ...], base: SnapshotEntries, frozen: bool, hosts: NameServerHosts
    ) -> SnapshotContent:
        """Return the content of the next snapshot, chosen anew only when something that it depends on has changed."""
        if self.cached_content is None or not self.cached_content.matches(parts, base, frozen, hosts):
            content = build_content(parts, base, frozen, hosts)
            self.cached_content = CachedContent(parts, base, frozen, hosts, needs_base(parts, frozen, hosts), content)
        return self.cached_content.content

    def forget_publication(self) -> None:
        """Note that nothing is published any more."""
        self.history = self.layout = self.cached_content = None
        self.unreferenced_since.clear()
