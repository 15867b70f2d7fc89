"""Manifests: one revision of one owner's claims, as the list of the pages that hold them.

Owns reading, writing and the bounds. Never reads a page.

Pages: some of an owner's claims, compressed.

Owns reading, writing and the bounds. Never knows which manifest wants it.

Which claims go into which page: as few new pages as a change allows, and few pages in all.

Pure. Pages that a change does not touch stay as they are, octet for octet, whoever wrote them.

Snapshots: a manifest together with its pages.

Owns what must hold between them, and how one snapshot follows another. Never reads or writes a zone.
"""

from __future__ import annotations

import itertools
import json
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import pairwise
from typing import Final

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
    """What one owner claims as of `revision`; `previous` is the digest of the manifest before, empty for revision 1."""

    owner: OwnerID
    revision: int
    previous: Digest
    pages: tuple[Digest, ...]
    entries: int


@dataclass(frozen=True, slots=True)
class EncodedManifest:
    """A manifest with the very octets that it was read from, or is written as."""

    manifest: Manifest
    value: bytes
    digest: Digest


def encode_manifest(manifest: Manifest) -> EncodedManifest:
    """Return a manifest with its octets; raises FormatError for one that could not be read back."""
    return decode_manifest(manifest_value(manifest))


def manifest_value(manifest: Manifest) -> bytes:
    """Return the TXT value of a manifest, however long it gets: fields sorted, no spaces."""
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
    """Return the manifest of a TXT value; raises FormatError."""
    found = require_fields(
        parse_json(unwrap(MANIFEST_PREFIX, value, "manifest"), "manifest"), _MANIFEST_FIELDS, "manifest"
    )
    require_integer(found["version"], VERSION, VERSION, "manifest.version")
    revision = require_integer(found["revision"], 1, MAX_REVISION, "manifest.revision")
    previous = require_string(found["previous"], "manifest.previous")
    if previous or revision > 1:
        _parse_digest(previous, "manifest.previous")
    if previous and revision == 1:
        raise FormatError("manifest.previous: found a digest in revision 1, allowed is none")
    pages = [require_string(each, "manifest.pages") for each in require_array(found["pages"], "manifest.pages")]
    entries = require_integer(found["entries"], 0, MAX_ENTRIES, "manifest.entries")
    owner = parse_owner_id(require_string(found["owner"], "manifest.owner"))
    manifest = Manifest(owner, revision, Digest(previous), _parse_page_digests(pages, entries), entries)
    return EncodedManifest(manifest, value, compute_digest(value))


def _parse_page_digests(pages: Sequence[str], entries: int) -> tuple[Digest, ...]:
    if len(pages) > MAX_PAGES:
        raise FormatError(f"manifest.pages: found {len(pages)} pages, allowed are {MAX_PAGES}")
    if len(set(pages)) < len(pages):
        raise FormatError("manifest.pages: found a page twice, allowed is once")
    if bool(pages) is not bool(entries):
        raise FormatError(f"manifest.entries: found {entries} entries in {len(pages)} pages")
    return tuple(_parse_digest(each, "manifest.pages") for each in pages)


def _parse_digest(digits: str, label: str) -> Digest:
    if len(digits) != DIGEST_DIGITS or digits.strip("0123456789abcdef"):
        raise FormatError(f"{label}: found {quote(digits)}, allowed are {DIGEST_DIGITS} lowercase hexadecimal digits")
    return Digest(digits)


PAGE_PREFIX: Final = b"dnsweaver-page=v1:"
MAX_DECOMPRESSED_BYTES: Final = 256 * 1024

_ENTRY_FIELDS: Final = frozenset({"name", "value"})


@dataclass(frozen=True, slots=True)
class Page:
    """Claims, sorted and each once, with the very octets that they were read from, or are written as."""

    entries: tuple[Entry, ...]
    value: bytes
    digest: Digest


def encode_page(entries: Sequence[Entry]) -> Page:
    """Return the page of sorted entries, however long it gets."""
    value = wrap(PAGE_PREFIX, compress(join_entries(map(entry_json, entries))))
    return Page(tuple(entries), value, compute_digest(value))


def entry_json(entry: Entry) -> bytes:
    """Return an entry as JSON."""
    return json.dumps({"name": entry.name, "value": entry.value}, ensure_ascii=False, separators=(",", ":")).encode()


def join_entries(texts: Iterable[bytes]) -> bytes:
    """Return the JSON of a page from the JSON of its entries."""
    return b"[%b]" % b",".join(texts)


@lru_cache(maxsize=256)  # every publish and resync reads the same immutable pages again
def decode_page(value: bytes) -> Page:
    """Return the page of a TXT value; raises FormatError."""
    content = decompress(unwrap(PAGE_PREFIX, value, "page"), MAX_DECOMPRESSED_BYTES, "page")
    found = require_array(parse_json(content, "page"), "page")
    if len(found) > MAX_ENTRIES:
        raise FormatError(f"page: found {len(found)} entries, allowed are {MAX_ENTRIES}")
    entries = tuple(_decode_entry(each, number) for number, each in enumerate(found))
    for before, entry in pairwise(entries):
        if before == entry:
            raise FormatError(f"page: found {quote(entry.name)} twice with the same value, allowed is once")
        if before > entry:
            raise FormatError(f"page: found {quote(entry.name)} after {quote(before.name)}, allowed is sorted")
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
"""How far pages are filled at first, so that an entry more seldom needs a page more."""


def repaginate(entries: Sequence[Entry], pages: Sequence[Page], limit_bytes: int) -> list[Page]:
    """Return pages of sorted `entries`, those of `pages` that can stay among them.

    Raises SnapshotTooLargeError for an entry that no page holds.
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
    """Return new pages of sorted `entries`, each as long as `fill` of the limit allows.

    Raises SnapshotTooLargeError for an entry that no page holds.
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
            raise SnapshotTooLargeError(f"the claim {name} takes more than the {limit_bytes} octets of a page")
        pages.append(encode_page(entries[start : start + guess]))
        start += guess
    return pages


def _distribute(entries: Sequence[Entry], pages: Sequence[Page]) -> list[list[Entry]]:
    """Return the entries by page: known ones where they are, new ones where the order has their place."""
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
    """Yield one page when they fit, else two halves when these do, so that both have room."""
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
    """Return how many of the first texts make the longest page within the limit, 0 when not even one does."""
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
    """Return how long the page is; more than any limit when its JSON passes the bound."""
    content = join_entries(texts)
    if len(content) > MAX_DECOMPRESSED_BYTES:
        return len(content)
    return wrapped_size(PAGE_PREFIX, GZIP_OVERHEAD_BYTES + len(deflate(content)))


@dataclass(frozen=True, slots=True)
class Snapshot:
    """All claims of one owner as of one revision; `entries` is sorted, `pages` in the manifest's order."""

    sealed: EncodedManifest
    pages: tuple[Page, ...]
    entries: tuple[Entry, ...]

    @property
    def owner(self) -> OwnerID:
        return self.sealed.manifest.owner


def assemble_snapshot(sealed: EncodedManifest, values: Mapping[Digest, bytes]) -> Snapshot:
    """Return the snapshot of a manifest from the TXT values of its pages; raises FormatError, also when one is missing."""
    manifest = sealed.manifest
    pages: list[Page] = []
    remaining = manifest.entries
    for digest in manifest.pages:
        value = values.get(digest)
        if value is None:
            raise FormatError(f"the page {digest} is missing")
        if (found := compute_digest(value)) != digest:
            raise FormatError(f"found a page with the digest {found}, allowed is {digest}")
        pages.append(decode_page(value))
        remaining -= len(pages[-1].entries)
        if remaining < 0:
            break
    if remaining:
        raise FormatError(f"found {manifest.entries - remaining} entries in its pages, allowed are {manifest.entries}")
    return Snapshot(sealed, tuple(pages), _merge_entries(pages, manifest.owner))


def next_snapshot(previous: Snapshot | None, owner: OwnerID, claims: Iterable[Entry], limit_bytes: int) -> Snapshot:
    """Return the snapshot that follows `previous`, or the first one, with exactly these claims.

    New pages and the manifest take at most `limit_bytes`. Raises SnapshotTooLargeError, and FormatError for claims that are
    not the owner's.
    """
    limit_bytes = min(limit_bytes, MAX_VALUE_BYTES)
    entries = sorted_entries(claims)
    if len(entries) > MAX_ENTRIES:
        raise SnapshotTooLargeError(f"{quote(owner)} has {len(entries)} claims, allowed are {MAX_ENTRIES}")
    _check_owner(entries, owner)
    pages = repaginate(entries, previous.pages if previous is not None else (), limit_bytes)
    manifest = _build_manifest(previous, owner, pages, len(entries))
    if not _fits(manifest, limit_bytes):
        pages = paginate(entries, limit_bytes, 1.0)
        manifest = _build_manifest(previous, owner, pages, len(entries))
    if not _fits(manifest, limit_bytes):
        needs = f"the {len(entries)} claims of {quote(owner)} take {len(pages)} pages of {limit_bytes} octets"
        raise SnapshotTooLargeError(f"{needs}, more than a manifest of {limit_bytes} octets names")
    return Snapshot(encode_manifest(manifest), tuple(pages), entries)


def _build_manifest(previous: Snapshot | None, owner: OwnerID, pages: Sequence[Page], entries: int) -> Manifest:
    digests = tuple(page.digest for page in pages)
    if previous is None:
        return Manifest(owner, 1, Digest(""), digests, entries)
    revision = previous.sealed.manifest.revision
    if revision == MAX_REVISION:
        raise SnapshotTooLargeError(f"{quote(owner)} has reached the last revision, {MAX_REVISION}")
    return Manifest(owner, revision + 1, previous.sealed.digest, digests, entries)


def _fits(manifest: Manifest, limit_bytes: int) -> bool:
    return len(manifest.pages) <= MAX_PAGES and len(manifest_value(manifest)) <= limit_bytes


def _merge_entries(pages: Sequence[Page], owner: OwnerID) -> tuple[Entry, ...]:
    all_entries = sorted(entry for page in pages for entry in page.entries)
    _check_owner(all_entries, owner)
    entries = sorted_entries(all_entries)
    if len(entries) < len(all_entries):
        duplicate = next(entry for entry, other in itertools.pairwise(all_entries) if entry == other)
        raise FormatError(f"found {quote(duplicate.name)} with the same value in two pages, allowed is once")
    return entries


def _check_owner(entries: Iterable[Entry], owner: OwnerID) -> None:
    for entry in entries:
        if entry.owner != owner:
            found = f"{quote(entry.name)}: found a marker of {quote(entry.owner)}"
            raise FormatError(f"{found} in a snapshot of {quote(owner)}")
