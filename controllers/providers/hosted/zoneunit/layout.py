"""The division of a snapshot's entries into pages, so that an edit rewrites only a small part of a large zone.

A hash of the owner name selects a *bucket*, which is normally one page. A tenant can choose names that share a bucket, so
a bucket that outgrows MAX_PAGE_BYTES is stored as several pages. Name servers accept any division into pages.
"""

import hashlib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Final

from controllers.providers.hosted.parameters import ZoneHeader
from controllers.providers.hosted.zoneunit.snapshot import (
    RecordKey,
    SnapshotEntries,
    SnapshotEntry,
    changed_keys,
    stored_bytes,
)
from lib.zonemodel.hosted_zone import SIGNER_TYPES
from lib.zonemodel.name import APEX
from lib.zonemodel.snapshot import page_count_for, page_digest, page_index, page_name, snapshot_digest

MAX_PAGE_BYTES: Final = 256 * 1024
"""The limit on the stored size of a page with several entries. Managed fields can triple it, and etcd allows 1.5 MiB."""


@dataclass(frozen=True, slots=True)
class PagePlan:
    """The object name, digest and content of a snapshot page."""

    name: str
    digest: str
    bucket: int
    size_bytes: int
    entries: tuple[SnapshotEntry, ...]


@dataclass(frozen=True, slots=True)
class SnapshotLayout:
    """A snapshot whose entries are either in `pages` or, if `page_count` is 0, `inline`.

    `page_count` is the number of buckets. An empty bucket has no page.
    """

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

    if previous is not None and 0 < page_count == previous.page_count:
        pages = _update_pages(zone, previous.pages, page_count, changed_keys(previous.entries, entries), entries)
        count = _choose_page_count(entries, sum(page.size_bytes for page in pages), page_count)
        if count != page_count:
            pages = _update_pages(zone, (), count, entries, entries)
    else:
        count = _choose_page_count(entries, sum(len(entry.json) for entry in entries.values()), page_count)
        pages = _update_pages(zone, (), count, entries, entries)

    page_digests = [page.digest for page in pages]
    digest = snapshot_digest(header.domain_name, header.soa, header.name_servers, header.transfer, page_digests)
    if count:
        return SnapshotLayout(header, entries, digest, count, pages, inline=())
    inline = pages[0].entries if pages else ()  # An inline snapshot is far too small to be split.
    return SnapshotLayout(header, entries, digest, count, pages=(), inline=inline)


def _choose_page_count(entries: SnapshotEntries, size_bytes: int, current: int) -> int:
    is_signed = RecordKey(APEX, SIGNER_TYPES["RRSIG"]) in entries
    if not is_signed:
        return page_count_for(size_bytes, current)
    # Signatures count half towards the inline limit, so that signing a small zone does not need more objects.
    if page_count_for(size_bytes // 2, current) == 0:
        return 0
    # Adding or removing a name also changes the denial record of its neighbour. That is two pages, so each is half as large.
    return page_count_for(size_bytes * 2, current)


def infer_page_count(referenced_pages: int) -> int:
    """Round up to a power of two, to estimate the page count of a manifest that does not record it.

    If buckets were split, the result can be too high. The snapshot is then written once more, with the same records.
    """
    return 1 << (referenced_pages - 1).bit_length() if referenced_pages else 0


def _update_pages(
    zone: str, previous: Iterable[PagePlan], count: int, changed: Iterable[RecordKey], entries: SnapshotEntries
) -> tuple[PagePlan, ...]:
    """Rebuild the pages of the buckets that hold the `changed` keys."""
    changed_buckets: dict[int, set[RecordKey]] = {}
    for key in changed:
        changed_buckets.setdefault(page_index(key.name, count), set()).add(key)

    pages = []
    for page in previous:
        if page.bucket in changed_buckets:
            changed_buckets[page.bucket].update(entry.key for entry in page.entries)
        else:
            pages.append(page)
    for bucket, keys in changed_buckets.items():
        members = tuple(filter(None, map(entries.get, sorted(keys))))
        pages += (_build_page(zone, bucket, group) for group in _split_by_size(members))
    return tuple(sorted(pages, key=lambda page: page.bucket))


def _split_by_size(entries: tuple[SnapshotEntry, ...], depth: int = 0) -> Iterator[tuple[SnapshotEntry, ...]]:
    """Yield groups of entries that fit in MAX_PAGE_BYTES. A larger entry is alone in its group.

    A group is halved by a hash rather than by position, so that a new entry does not shift the others to new pages.
    """
    if not entries:
        return
    if len(entries) == 1 or stored_bytes(b"".join([entry.json for entry in entries])) <= MAX_PAGE_BYTES:
        yield entries
        return
    for half in (0, 1):
        members = tuple(entry for entry in entries if _choose_half(entry.key, depth) == half)
        yield from _split_by_size(members, depth + 1)


def _choose_half(key: RecordKey, depth: int) -> int:
    return hashlib.sha256(f"{depth} {key.name} {key.type}".encode()).digest()[0] % 2


def _build_page(zone: str, bucket: int, entries: tuple[SnapshotEntry, ...]) -> PagePlan:
    lines = [entry.json for entry in entries]
    digest = page_digest(lines)
    return PagePlan(page_name(zone, digest), digest, bucket, sum(map(len, lines)), entries)
