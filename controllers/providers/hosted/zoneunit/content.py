"""The choice of the records in a zone's next snapshot.

A RecordSet that becomes invalid or disallowed is *blocked*, and keeps its last published records. A terminating RecordSet
is *replaced* if others take over its name. Its records stay published until one of its *replacements* can be published.

An *item* is a RecordSet's entry in the ZoneUnit. If several that are not terminating have the same name and type, the
first is the *winner*. An *owner name* is the DNS name of a record. An *alias* is a RecordSet whose addresses the controller
resolves from a target name. A CNAME or DNAME is instead said to *redirect* a name.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from itertools import chain
from typing import Final

from controllers.api.condition import Reason
from controllers.api.equal_requests import is_answered_by
from controllers.api.replacement import can_replace, find_replacements
from controllers.providers.hosted.zoneunit.name_servers import redirecting_keys
from controllers.providers.hosted.zoneunit.snapshot import (
    DerivedEntries,
    DesiredRecordSet,
    DesiredRecordSets,
    NameCache,
    RecordKey,
    SnapshotEntries,
    SnapshotEntry,
)
from controllers.providers.shared.dangling import DANGLING_TARGET, PublishedRecord, find_dangling
from lib.base.identity_map import IdentityMap
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn, OwnerName
from lib.zonemodel.records import RecordType

MAX_TYPES_PER_NAME: Final = 300
"""The signatures of a name are one entry, which must fit in a page."""


class Disposition(Enum):
    """The treatment of a RecordSet in a snapshot."""

    SERVED = auto()  # included as desired
    DEFERRED = auto()  # may not be updated; keeps its published records
    INVALID = auto()  # failed validation or alias resolution; keeps its published records
    CNAME_AT_NAME_SERVER = auto()  # conflicts with a name server's addresses; keeps its published records
    DUPLICATE = auto()  # another item has the same owner name and type
    TOO_MANY_TYPES = auto()  # exceeds MAX_TYPES_PER_NAME; not published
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


@dataclass(frozen=True, slots=True)
class Restrictions:
    """The limits that the state of a zone puts on its RecordSets.

    Attributes:
        frozen: Whether only deletions may be published.
        name_servers: The relative names at which the ZoneClass defines name server addresses.
    """

    frozen: bool = False
    name_servers: frozenset[OwnerName] = frozenset()
    zone_namespace: str = ""

    def may_delay(self, replacement: DesiredRecordSet, replaced: DesiredRecordSet) -> bool:
        """Return whether a deletion can wait for a replacement. Another tenant's unusable one needs a listed grant."""
        is_usable = not replacement.error or _is_heir_awaiting_lookup(replacement, replaced)
        is_same_tenant = replacement.source.tenant == replaced.source.tenant
        return is_usable or is_same_tenant or replacement.source.may_adopt_in(self.zone_namespace)

    def blocks(self, item: DesiredRecordSet) -> bool:
        """Return whether a problem of the RecordSet itself keeps it from being published. Nothing blocks a deletion."""
        if item.source.deletion_requested:
            return False
        return not item.source.allowed or bool(item.error) or self.redirects_name_server(item.record_key)

    def keeps_published(self, item: DesiredRecordSet) -> bool:
        """Return whether the RecordSet keeps its published records instead of getting the desired ones."""
        return self.frozen or self.blocks(item)

    def redirects_name_server(self, key: RecordKey) -> bool:
        """Return whether a record set redirects a name server's name, which RFC 2181 section 10.3 forbids."""
        if key.type not in (RecordType.CNAME, RecordType.DNAME):
            return False
        return any(key in redirecting_keys(name) for name in self.name_servers)


def _is_heir_awaiting_lookup(alias: DesiredRecordSet, replaced: DesiredRecordSet) -> bool:
    """Return whether an equal request awaits its first lookup. Any other could prolong that by changing its target."""
    is_pending = alias.unresolved is not None and alias.unresolved.reason is Reason.PROVIDER_CHANGE_PENDING
    return is_pending and is_answered_by(alias.source, replaced.source)


def needs_published(parts: Iterable[DesiredRecordSets], restrictions: Restrictions) -> bool:
    """Return whether the next snapshot depends on the previous one."""
    return restrictions.frozen or any(restrictions.blocks(item) for items in parts for item in items)


def desired_entries(parts: Iterable[DesiredRecordSets]) -> SnapshotEntries:
    """Return the entries that would be published if no RecordSet were blocked."""
    winners = _find_winners(chain.from_iterable(parts))
    return {key: item.entry for key, item in winners.items() if item.entry is not None}


def build_content(
    parts: Sequence[DesiredRecordSets], published: SnapshotEntries, restrictions: Restrictions
) -> SnapshotContent:
    """Build the next snapshot's content from the items of each ZoneUnit part and the `published` entries.

    The result for a name depends only on the items and entries at that name. `ContentCache` relies on this.
    """
    items = list(chain.from_iterable(parts))
    winners = _find_winners(items)
    terminating = {item.record_key for item in items if item.source.deletion_requested}

    entries: dict[RecordKey, SnapshotEntry] = {}
    for key, item in winners.items():
        entry = _select_entry(item, published, restrictions, is_replacement=key in terminating)
        if entry is not None:
            entries[key] = entry

    # Some published records stay although no RecordSet wants them any more, so that their name keeps resolving.
    # They stay on behalf of the replaced RecordSet, whose status then names the replacement in `blockers`.
    blockers: dict[ObjectKey, ObjectKey] = {}
    for replaced, blocker in _delayed_deletions(items, published, restrictions):
        entries[replaced.record_key] = published[replaced.record_key]
        blockers[replaced.key] = blocker.key
    cnames = _cnames_awaiting_aliases(winners.values(), published, entries)
    entries |= {key: entry for key, entry in cnames.items() if key not in terminating}

    excess = _excess_types(entries)
    for key in excess:
        del entries[key]

    def disposition(item: DesiredRecordSet) -> Disposition:
        if item.source.deletion_requested:
            return Disposition.DELETING
        if winners[item.record_key] is not item:
            return Disposition.DUPLICATE
        if item.record_key in excess:
            return Disposition.TOO_MANY_TYPES
        return _winner_disposition(item, entries.get(item.record_key), restrictions)

    dispositions = tuple(tuple(map(disposition, part)) for part in parts)
    return SnapshotContent(entries, dispositions, blockers, tuple(map(_owner_names, parts)))


def _find_winners(items: Iterable[DesiredRecordSet]) -> dict[RecordKey, DesiredRecordSet]:
    """Return the winner for each name and type: the first item that is not terminating."""
    winners: dict[RecordKey, DesiredRecordSet] = {}
    for item in items:
        if not item.source.deletion_requested:
            winners.setdefault(item.record_key, item)
    return winners


def _owner_names(items: Iterable[DesiredRecordSet]) -> frozenset[str]:
    return frozenset(item.record_key.name for item in items)


def _select_entry(
    item: DesiredRecordSet, published: SnapshotEntries, restrictions: Restrictions, *, is_replacement: bool
) -> SnapshotEntry | None:
    """Return the entry to publish for an item. `is_replacement` means that a terminating item has its name and type."""
    if not restrictions.keeps_published(item):
        return item.entry
    entry = published.get(item.record_key)
    if is_replacement and entry != item.entry:
        # The published records are the replaced RecordSet's, so this item has none of its own to keep.
        # `_delayed_deletions` alone decides whether they stay, because that depends on all of the replacements.
        return None
    return entry


def _winner_disposition(
    item: DesiredRecordSet, selected: SnapshotEntry | None, restrictions: Restrictions
) -> Disposition:
    if item.error:
        return Disposition.INVALID
    if restrictions.redirects_name_server(item.record_key):
        return Disposition.CNAME_AT_NAME_SERVER
    if selected != item.entry:
        return Disposition.DEFERRED
    return Disposition.SERVED


def _excess_types(entries: SnapshotEntries) -> set[RecordKey]:
    """Return the record sets beyond MAX_TYPES_PER_NAME at each name.

    The highest type codes are dropped. Every type in common use has a code below the limit, so it is never displaced.
    """
    counts = Counter(key.name for key in entries)
    crowded: dict[str, list[RecordKey]] = {name: [] for name, count in counts.items() if count > MAX_TYPES_PER_NAME}
    for key in entries:
        if key.name in crowded:
            crowded[key.name].append(key)
    excess: set[RecordKey] = set()
    for keys in crowded.values():
        keys.sort(key=lambda key: key.type.code)
        excess.update(keys[MAX_TYPES_PER_NAME:])
    return excess


def _delayed_deletions(
    items: Sequence[DesiredRecordSet], published: SnapshotEntries, restrictions: Restrictions
) -> Iterator[tuple[DesiredRecordSet, DesiredRecordSet]]:
    """Yield each replaced item whose records must stay published, with the replacement that it waits for."""
    for replaced, replacements in _pair_replacements(items):
        if replaced.record_key not in published:
            continue  # There is nothing to keep.
        awaited = (each for each in replacements if restrictions.may_delay(each, replaced))
        blocker = _blocking_replacement(awaited, published, restrictions)
        if blocker is not None:
            yield replaced, blocker


def _pair_replacements(items: Sequence[DesiredRecordSet]) -> Iterator[tuple[DesiredRecordSet, list[DesiredRecordSet]]]:
    """Yield each replaced item with its replacements, which are the items that it cannot coexist with."""
    groups = find_replacements(item.source for item in items)
    if not groups:
        return
    by_key = {item.key: item for item in items}
    for group in groups:
        candidates = [by_key[key] for key in group.new]
        for key in group.old:
            replaced = by_key[key]
            yield replaced, [each for each in candidates if can_replace(replaced.source.type, each.source.type)]


def _blocking_replacement(
    replacements: Iterable[DesiredRecordSet], published: SnapshotEntries, restrictions: Restrictions
) -> DesiredRecordSet | None:
    """Return the replacement that delays a deletion, or None if the replaced records can be removed."""
    blocked = []
    for item in replacements:
        is_paused = restrictions.frozen and item.entry != published.get(item.record_key)
        if is_paused or restrictions.blocks(item):
            blocked.append(item)
        elif item.entry is not None:
            # One published replacement keeps the name resolving. For example, a CNAME that is replaced by A and AAAA
            # can go even if the AAAA is blocked.
            return None
    return blocked[0] if blocked else None


def _cnames_awaiting_aliases(
    items: Iterable[DesiredRecordSet], published: SnapshotEntries, entries: SnapshotEntries
) -> SnapshotEntries:
    """Return the published CNAMEs at names that have no `entries` because their aliases are not resolved yet.

    Restoring a backup can swap a CNAME for an alias in one step, without a terminating item that keeps the CNAME.
    """
    waiting = {item.source.name for item in items if item.unresolved and item.source.allowed}
    if not waiting:
        return {}
    empty = waiting - {key.name for key in entries}
    cnames = (RecordKey(name, RecordType.CNAME) for name in empty)
    return {key: published[key] for key in cnames if key in published}


def reject_dangling_replacements(
    parts: tuple[DesiredRecordSets, ...], published: SnapshotEntries, domain: Fqdn, restrictions: Restrictions
) -> tuple[DesiredRecordSets, ...]:
    """Mark each CNAME that would replace working records but leads nowhere as invalid, which keeps those records."""
    # An item without an entry publishes nothing new, so it cannot make a target resolve.
    sources = [item.source for item in chain.from_iterable(parts) if item.entry or item.source.deletion_requested]
    dangling = find_dangling(sources, _published_records(published, restrictions), domain)
    if not dangling:
        return parts

    def check(item: DesiredRecordSet) -> DesiredRecordSet:
        return replace(item, entry=None, error=DANGLING_TARGET) if item.key in dangling else item

    return tuple(tuple(map(check, items)) for items in parts)


def _published_records(published: SnapshotEntries, restrictions: Restrictions) -> Iterator[PublishedRecord]:
    for key, entry in published.items():
        cname = entry.record.cname if key.type == RecordType.CNAME else None
        yield PublishedRecord(key.name, key.type, cname.target if cname else None)
    for name in restrictions.name_servers:
        yield PublishedRecord(name, RecordType.A, None)


@dataclass(slots=True, eq=False)
class _CachedPart:
    """The items of a ZoneUnit part with their share of a SnapshotContent."""

    items: DesiredRecordSets
    names: frozenset[str]
    dispositions: tuple[Disposition, ...] = ()

    @classmethod
    def scan(cls, items: DesiredRecordSets) -> _CachedPart:
        return cls(items, _owner_names(items))

    def items_at(self, names: set[str]) -> DesiredRecordSets:
        return tuple(item for item in self.items if item.record_key.name in names)

    def set_dispositions(self, names: set[str], rebuilt: tuple[Disposition, ...]) -> None:
        """Store the `rebuilt` dispositions for `items_at(names)`."""
        if len(rebuilt) == len(self.items):
            self.dispositions = rebuilt
            return
        updates = iter(rebuilt)
        pairs = zip(self.items, self.dispositions, strict=True)
        self.dispositions = tuple(next(updates) if item.record_key.name in names else old for item, old in pairs)


class ContentCache:
    """An incremental `build_content`. Names do not affect each other, so it rebuilds only those that may have changed.

    `ItemCache` returns the same tuple for an unchanged ZoneUnit part, so parts are compared by identity.
    """

    def __init__(self, restrictions: Restrictions) -> None:
        self.restrictions = restrictions
        self._content = SnapshotContent({}, ())
        self._parts: IdentityMap[DesiredRecordSets, _CachedPart] = IdentityMap()
        self._published: SnapshotEntries | None = None
        self._held_names: set[str] = set()  # The names whose content depends on the published entries.

    def update(self, parts: tuple[DesiredRecordSets, ...], published: SnapshotEntries) -> SnapshotContent:
        """Return the same content as `build_content`. If no entry has changed, `entries` is the same object as before."""
        cached = self._parts.updated(parts, _CachedPart.scan)
        if cached is self._parts and (not self._held_names or published is self._published):
            return self._content

        # An edited part is both removed and added.
        kept = set(self._parts.results).intersection(cached.results)
        changed_items = [
            item for part in (*self._parts.results, *cached.results) if part not in kept for item in part.items
        ]
        dirty_names = self._held_names | _owner_names(changed_items)
        # A name can have items in several parts, and must be rebuilt from all of them.
        affected = [part for part in cached.results if not dirty_names.isdisjoint(part.names)]
        selected = [part.items_at(dirty_names) for part in affected]
        rebuilt = build_content(selected, published, self.restrictions)
        rebuilt_items = list(chain.from_iterable(selected))

        entries = self._merge_entries(changed_items + rebuilt_items, rebuilt.entries)
        for part, dispositions in zip(affected, rebuilt.dispositions, strict=True):
            part.set_dispositions(dirty_names, dispositions)
        self._parts = cached
        self._published = published
        self._held_names = {item.record_key.name for item in rebuilt_items if self.restrictions.keeps_published(item)}
        self._content = SnapshotContent(
            entries,
            dispositions=tuple([part.dispositions for part in cached.results]),
            blockers=rebuilt.blockers,  # A name with a blocker is held, so all of them were rebuilt.
            names=tuple([part.names for part in cached.results]),
        )
        return self._content

    def _merge_entries(self, dirty_items: Iterable[DesiredRecordSet], rebuilt: SnapshotEntries) -> SnapshotEntries:
        """Return the previous entries, with `rebuilt` in place of those that `dirty_items` had."""
        stale = {item.record_key for item in dirty_items}
        # A CNAME that awaits an alias has no item.
        stale.update(RecordKey(name, RecordType.CNAME) for name in self._held_names)
        entries = DerivedEntries(self._content.entries, stale, rebuilt)
        return entries if entries.changed else self._content.entries


class CnameReplacementFinder:
    """A cheap check whether a zone needs `reject_dangling_replacements`, which reads all of its records."""

    def __init__(self) -> None:
        self._terminating = NameCache(_terminating_name)
        self._cnames = NameCache(_cname_owner)

    def has_any(self, parts: tuple[DesiredRecordSets, ...]) -> bool:
        """Return whether a CNAME shares its name with a terminating item."""
        terminating = set[str]().union(*self._terminating.get(parts))
        if not terminating:
            return False
        return any(not terminating.isdisjoint(names) for names in self._cnames.get(parts))


def _terminating_name(item: DesiredRecordSet) -> str | None:
    return item.source.name if item.source.deletion_requested else None


def _cname_owner(item: DesiredRecordSet) -> str | None:
    return item.source.name if item.source.cname and not item.source.deletion_requested else None
