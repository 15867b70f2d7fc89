"""Ownership snapshots: a manifest and the compressed pages of entries that it lists.

A new revision reuses unchanged pages byte for byte, even if another program wrote them.
"""

import itertools
import json
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import pairwise
from typing import Final
from weakref import WeakValueDictionary

from ownership.codec.encoding import (
    DIGEST_DIGITS,
    GZIP_OVERHEAD_BYTES,
    MAX_VALUE_BYTES,
    Digest,
    compress,
    compute_digest,
    decompress,
    deflate,
    parse_json,
    require_array,
    require_fields,
    require_integer,
    require_string,
    unwrap,
    wrap,
    wrapped_size,
)
from ownership.entry import Entry, parse_entry, sorted_entries
from ownership.errors import FormatError, SnapshotTooLargeError
from ownership.naming import OwnerID, parse_owner_id, quote

MANIFEST_PREFIX: Final = b"dnsweaver-state=v1:"
VERSION: Final = 1
MAX_PAGES: Final = 64
MAX_ENTRIES: Final = 16_384
MAX_REVISION: Final = 2**63 - 1

_MANIFEST_FIELDS: Final = frozenset({"version", "owner", "revision", "previous", "pages", "entries"})


@dataclass(frozen=True, slots=True)
class Manifest:
    """The index of one snapshot revision. `previous` is the preceding manifest's digest, or empty for revision 1."""

    owner: OwnerID
    revision: int
    previous: Digest
    pages: tuple[Digest, ...]
    entries: int


@dataclass(frozen=True, slots=True)
class EncodedManifest:
    """A manifest with its exact TXT value and digest."""

    manifest: Manifest
    value: bytes
    digest: Digest


def encode_manifest(manifest: Manifest) -> EncodedManifest:
    """Encode a manifest. Raises FormatError if the result would not decode."""
    return decode_manifest(manifest_value(manifest))


def manifest_value(manifest: Manifest) -> bytes:
    """Serialize a manifest as a TXT value, without checking its size."""
    content = {
        "entries": manifest.entries,
        "owner": manifest.owner,
        "pages": manifest.pages,
        "previous": manifest.previous,
        "revision": manifest.revision,
        "version": VERSION,
    }
    return wrap(MANIFEST_PREFIX, json.dumps(content, ensure_ascii=False, separators=(",", ":")).encode())


def decode_manifest(value: bytes) -> EncodedManifest:
    """Decode and validate a manifest's TXT value. Raises FormatError."""
    found = require_fields(
        parse_json(unwrap(MANIFEST_PREFIX, value, "manifest"), "manifest"), _MANIFEST_FIELDS, "manifest"
    )
    require_integer(found["version"], VERSION, VERSION, "manifest.version")
    revision = require_integer(found["revision"], 1, MAX_REVISION, "manifest.revision")
    previous = require_string(found["previous"], "manifest.previous")
    if previous or revision > 1:
        _parse_digest(previous, "manifest.previous")
    if previous and revision == 1:
        raise FormatError("manifest.previous: must be empty in revision 1")
    pages = [require_string(each, "manifest.pages") for each in require_array(found["pages"], "manifest.pages")]
    entries = require_integer(found["entries"], 0, MAX_ENTRIES, "manifest.entries")
    owner = parse_owner_id(require_string(found["owner"], "manifest.owner"))
    manifest = Manifest(owner, revision, Digest(previous), _parse_page_digests(pages, entries), entries)
    return EncodedManifest(manifest, value, compute_digest(value))


def _parse_page_digests(pages: Sequence[str], entries: int) -> tuple[Digest, ...]:
    if len(pages) > MAX_PAGES:
        raise FormatError(f"manifest.pages: must have at most {MAX_PAGES} pages, got {len(pages)}")
    if len(set(pages)) < len(pages):
        raise FormatError("manifest.pages: duplicate page digest")
    if bool(pages) is not bool(entries):
        raise FormatError(f"manifest.entries: cannot have {entries} entries in {len(pages)} pages")
    return tuple(_parse_digest(each, "manifest.pages") for each in pages)


def _parse_digest(digits: str, label: str) -> Digest:
    if len(digits) != DIGEST_DIGITS or digits.strip("0123456789abcdef"):
        raise FormatError(f"{label}: must be {DIGEST_DIGITS} lowercase hexadecimal digits, got {quote(digits)}")
    return Digest(digits)


PAGE_PREFIX: Final = b"dnsweaver-page=v1:"
MAX_DECOMPRESSED_BYTES: Final = 256 * 1024

_ENTRY_FIELDS: Final = frozenset({"name", "value"})


@dataclass(frozen=True, slots=True, weakref_slot=True)
class Page:
    """A sorted group of unique entries, with its exact TXT value and digest."""

    entries: tuple[Entry, ...]
    value: bytes
    digest: Digest


def encode_page(entries: Sequence[Entry]) -> Page:
    """Encode sorted entries as a page, without checking its size."""
    value = wrap(PAGE_PREFIX, compress(join_entries(map(entry_json, entries))))
    return Page(tuple(entries), value, compute_digest(value))


def entry_json(entry: Entry) -> bytes:
    return json.dumps({"name": entry.name, "value": entry.value}, ensure_ascii=False, separators=(",", ":")).encode()


def join_entries(texts: Iterable[bytes]) -> bytes:
    """Join JSON-encoded entries into a JSON array."""
    return b"[%b]" % b",".join(texts)


_pages_in_use: Final[WeakValueDictionary[bytes, Page]] = WeakValueDictionary()
"""The decoded pages that some snapshot still refers to, by TXT value.

Every publish and drift check reads the unchanged pages again, and decoding them is slow. The references are weak
because each revision replaces a page, and a decoded page can take most of a megabyte.
"""


def decode_page(value: bytes) -> Page:
    """Decode and validate a page's TXT value. Raises FormatError."""
    page = _pages_in_use.get(value)
    if page is None:
        page = _pages_in_use[value] = _parse_page(value)
    return page


def _parse_page(value: bytes) -> Page:
    content = decompress(unwrap(PAGE_PREFIX, value, "page"), MAX_DECOMPRESSED_BYTES, "page")
    found = require_array(parse_json(content, "page"), "page")
    if len(found) > MAX_ENTRIES:
        raise FormatError(f"page: must have at most {MAX_ENTRIES} entries, got {len(found)}")
    entries = tuple(_decode_entry(each, number) for number, each in enumerate(found))
    for before, entry in pairwise(entries):
        if before == entry:
            raise FormatError(f"page: duplicate entry for {quote(entry.name)}")
        if before > entry:
            raise FormatError(f"page: entries must be sorted, got {quote(entry.name)} after {quote(before.name)}")
    return Page(entries, value, compute_digest(value))


def _decode_entry(item: object, number: int) -> Entry:
    label = f"page[{number}]"
    found = require_fields(item, _ENTRY_FIELDS, label)
    name, value = require_string(found["name"], f"{label}.name"), require_string(found["value"], f"{label}.value")
    try:
        return parse_entry(name, value)
    except FormatError as error:
        raise FormatError(f"{label}: {error}") from error


FILL_FACTOR: Final = 7 / 8
"""New pages keep some free space, so that adding an entry rarely splits a page."""


def repaginate(entries: Sequence[Entry], pages: Sequence[Page], limit_bytes: int) -> list[Page]:
    """Split sorted entries into pages, reusing those in `pages` that are unchanged.

    Raises SnapshotTooLargeError if an entry does not fit in a page.
    """
    if not pages:
        return paginate(entries, limit_bytes, FILL_FACTOR)
    revised: list[Page] = []
    for page, group in zip(pages, _distribute(entries, pages), strict=True):
        if tuple(group) == page.entries:
            revised.append(page)
        else:
            revised += _rewrite(group, limit_bytes)
    return revised


def paginate(entries: Sequence[Entry], limit_bytes: int, fill: float) -> list[Page]:
    """Split sorted entries into new pages, filling each to the fraction `fill` of `limit_bytes`.

    Raises SnapshotTooLargeError if an entry does not fit in a page.
    """
    texts = [entry_json(entry) for entry in entries]
    pages: list[Page] = []
    start, guess = 0, len(texts)
    while start < len(texts):
        guess = _max_fitting_entries(texts[start:], guess, int(limit_bytes * fill)) or _max_fitting_entries(
            texts[start:], 1, limit_bytes
        )
        if not guess:
            name = quote(entries[start].name)
            raise SnapshotTooLargeError(f"ownership entry {name} exceeds the page size of {limit_bytes} octets")
        pages.append(encode_page(entries[start : start + guess]))
        start += guess
    return pages


def _distribute(entries: Sequence[Entry], pages: Sequence[Page]) -> list[list[Entry]]:
    """Assign existing entries to their current pages, and new entries to pages by sort order."""
    page_index = {entry: index for index, page in enumerate(pages) for entry in page.entries}
    order = sorted((page.entries[0], index) for index, page in enumerate(pages) if page.entries)
    firsts = [first for first, _ in order]
    groups: list[list[Entry]] = [[] for _ in pages]
    for entry in entries:
        index = page_index.get(entry)
        if index is None:
            index = order[max(0, bisect_right(firsts, entry) - 1)][1] if order else 0
        groups[index].append(entry)
    return groups


def _rewrite(group: Sequence[Entry], limit_bytes: int) -> Iterator[Page]:
    """Re-encode a changed page. On overflow, prefer splitting it in half so that both pages have free space."""
    if not group:
        return
    texts = [entry_json(entry) for entry in group]
    if _page_bytes(texts) <= limit_bytes:
        yield encode_page(group)
        return
    middle = len(group) // 2
    if max(_page_bytes(texts[:middle]), _page_bytes(texts[middle:])) <= limit_bytes:
        yield encode_page(group[:middle])
        yield encode_page(group[middle:])
        return
    yield from paginate(group, limit_bytes, FILL_FACTOR)


def _max_fitting_entries(texts: Sequence[bytes], guess: int, limit_bytes: int) -> int:
    """Return the number of leading entries that fit in one page, starting the search at `guess`."""
    fitting, excessive = 0, len(texts) + 1
    trial = min(guess, len(texts))
    while excessive - fitting > 1:
        size = _page_bytes(texts[:trial])
        if size <= limit_bytes:
            fitting, trial = trial, max(trial + 1, int(trial * limit_bytes / size))
        else:
            excessive, trial = trial, (fitting + trial) // 2
        if not fitting < trial < excessive:
            trial = (fitting + excessive) // 2
    return fitting


def _page_bytes(texts: Sequence[bytes]) -> int:
    """Return the encoded page size, or a value above any limit if it exceeds MAX_DECOMPRESSED_BYTES."""
    content = join_entries(texts)
    if len(content) > MAX_DECOMPRESSED_BYTES:
        return len(content)
    return wrapped_size(PAGE_PREFIX, GZIP_OVERHEAD_BYTES + len(deflate(content)))


@dataclass(frozen=True, slots=True)
class Snapshot:
    """One owner's entries at one revision. `entries` is sorted and `pages` is in manifest order."""

    encoded: EncodedManifest
    pages: tuple[Page, ...]
    entries: tuple[Entry, ...]

    @property
    def owner(self) -> OwnerID:
        return self.encoded.manifest.owner


def assemble_snapshot(encoded: EncodedManifest, values: Mapping[Digest, bytes]) -> Snapshot:
    """Build a snapshot from a manifest and its page values. Raises FormatError if a page is missing or invalid."""
    manifest = encoded.manifest
    pages: list[Page] = []
    remaining = manifest.entries
    for digest in manifest.pages:
        value = values.get(digest)
        if value is None:
            raise FormatError(f"the page {digest} is missing")
        if (found := compute_digest(value)) != digest:
            raise FormatError(f"page digest mismatch: expected {digest}, got {found}")
        pages.append(decode_page(value))
        remaining -= len(pages[-1].entries)
        if remaining < 0:
            break
    if remaining:
        raise FormatError(
            f"manifest declares {manifest.entries} entries, but its pages have {manifest.entries - remaining}"
        )
    return Snapshot(encoded, tuple(pages), _merge_entries(pages, manifest.owner))


def next_snapshot(
    previous: Snapshot | None, owner: OwnerID, new_entries: Iterable[Entry], limit_bytes: int
) -> Snapshot:
    """Build the revision after `previous`, or revision 1, with exactly the given entries.

    Raises:
        SnapshotTooLargeError: The manifest or a page would exceed `limit_bytes`, or there are too many entries.
        FormatError: An entry belongs to another owner.
    """
    limit_bytes = min(limit_bytes, MAX_VALUE_BYTES)
    entries = sorted_entries(new_entries)
    if len(entries) > MAX_ENTRIES:
        raise SnapshotTooLargeError(f"owner {quote(owner)} has {len(entries)} entries; the maximum is {MAX_ENTRIES}")
    _check_owner(entries, owner)
    pages = repaginate(entries, previous.pages if previous is not None else (), limit_bytes)
    manifest = _build_manifest(previous, owner, pages, len(entries))
    if not _fits(manifest, limit_bytes):
        pages = paginate(entries, limit_bytes, 1.0)
        manifest = _build_manifest(previous, owner, pages, len(entries))
    if not _fits(manifest, limit_bytes):
        needs = f"the {len(entries)} entries of owner {quote(owner)} need {len(pages)} pages"
        raise SnapshotTooLargeError(f"{needs}, more than a manifest of {limit_bytes} octets can list")
    return Snapshot(encode_manifest(manifest), tuple(pages), entries)


def _build_manifest(previous: Snapshot | None, owner: OwnerID, pages: Sequence[Page], entries: int) -> Manifest:
    digests = tuple(page.digest for page in pages)
    if previous is None:
        return Manifest(owner, 1, Digest(""), digests, entries)
    revision = previous.encoded.manifest.revision
    if revision == MAX_REVISION:
        raise SnapshotTooLargeError(f"owner {quote(owner)} has reached the maximum revision, {MAX_REVISION}")
    return Manifest(owner, revision + 1, previous.encoded.digest, digests, entries)


@lru_cache(maxsize=16)
def count_listable_pages(owner: OwnerID, limit_bytes: int) -> int:
    """Return how many pages a manifest of `limit_bytes` can list, and at least 1."""
    digest = Digest("0" * DIGEST_DIGITS)
    manifests = (
        Manifest(owner, MAX_REVISION, digest, (digest,) * pages, MAX_ENTRIES) for pages in range(2, MAX_PAGES + 1)
    )
    return 1 + sum(_fits(manifest, limit_bytes) for manifest in manifests)


def _fits(manifest: Manifest, limit_bytes: int) -> bool:
    return len(manifest.pages) <= MAX_PAGES and len(manifest_value(manifest)) <= limit_bytes


def _merge_entries(pages: Sequence[Page], owner: OwnerID) -> tuple[Entry, ...]:
    all_entries = sorted(entry for page in pages for entry in page.entries)
    _check_owner(all_entries, owner)
    entries = sorted_entries(all_entries)
    if len(entries) < len(all_entries):
        duplicate = next(entry for entry, other in itertools.pairwise(all_entries) if entry == other)
        raise FormatError(f"the entry for {quote(duplicate.name)} appears in two pages")
    return entries


def _check_owner(entries: Iterable[Entry], owner: OwnerID) -> None:
    for entry in entries:
        if entry.owner != owner:
            raise FormatError(f"{quote(entry.name)}: entry must belong to {quote(owner)}, got {quote(entry.owner)}")
