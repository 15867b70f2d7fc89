"""The division of a snapshot's entries into pages, so that an edit rewrites only a small part of a large zone."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from controllers.providers.hosted.parameters import ZoneHeader
from controllers.providers.hosted.zoneunit.snapshot import RecordKey, SnapshotEntries, SnapshotEntry, changed_keys
from zonemodel.hosted_zone import SIGNER_TYPES
from zonemodel.name import APEX
from zonemodel.snapshot import page_count_for, page_digest, page_index, page_name, snapshot_digest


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
    inline = pages[0].entries if pages else ()
    return SnapshotLayout(header, entries, digest, count, pages=(), inline=inline)


def _choose_page_count(entries: SnapshotEntries, size_bytes: int, current: int) -> int:
    is_signed = RecordKey(APEX, SIGNER_TYPES["RRSIG"]) in entries
    if is_signed:
        size_bytes //= 2  # Signatures are long but cheap to process, so a shorter page list makes edits faster.
    return page_count_for(size_bytes, current)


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
