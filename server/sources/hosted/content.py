"""The record sets of a snapshot as canonical lines of JSON: what digests cover, and what differs between two versions.

Owns the line form, which is small to keep, quick to compare, and read in full only where something changed. Never sees API objects.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from server.protocol.presentation import format_name, format_type
from server.zone.index import ZoneChanges
from zonemodel import rdtype
from zonemodel.hosted_zone import SOA, HostedRecordSet, NameServer, Transfer
from zonemodel.model import encode_canonical
from zonemodel.name import Fqdn, WireName, to_wire
from zonemodel.rrset import RRset, ZoneData
from zonemodel.snapshot import Snapshot, rrsets, snapshot_digest, to_rrset

Line = bytes
RRsetKey = tuple[WireName, int]
"""Owner and type of an RRset."""


@dataclass(frozen=True, slots=True)
class PageLines(Collection[Line]):
    """The sorted lines of one page, as the one piece of `text` that digests cover: a zone keeps them as long as it is served."""

    text: bytes

    @classmethod
    def from_lines(cls, lines: Iterable[Line]) -> PageLines:
        """Join sorted lines."""
        return cls(b"\n".join(lines))

    @property
    def digest(self) -> str:
        """The digest that `zonemodel.snapshot.record_sets_digest` gives for these record sets."""
        return "sha256:" + hashlib.sha256(self.text).hexdigest()

    def __iter__(self) -> Iterator[Line]:
        return iter(self.text.split(b"\n") if self.text else ())

    def __len__(self) -> int:
        return self.text.count(b"\n") + 1 if self.text else 0

    def __contains__(self, line: object) -> bool:
        return line in tuple(self)


@dataclass(frozen=True, slots=True)
class EncodedPage:
    """One page's record sets and the digest of them all."""

    digest: str
    lines: PageLines


def encode_page(record_sets: Sequence[Mapping[str, Any]], is_expected: Callable[[str], bool]) -> EncodedPage:
    """Return the lines of record sets as they stand in an API object; their order does not matter.

    Where `is_expected` does not know their digest, they are brought into the canonical form first, without fields that are null or
    that a server added; what digest comes out then is the caller's to judge. Raises ValueError for record sets that are none.
    """
    page = _build_page(encode_canonical(record_set) for record_set in record_sets)
    if not is_expected(page.digest):
        parsed = (HostedRecordSet.model_validate(record_set) for record_set in record_sets)
        page = _build_page(encode_canonical(record_set.dump()) for record_set in parsed)
    return page


def _build_page(lines: Iterable[Line]) -> EncodedPage:
    page = PageLines.from_lines(sorted(lines))
    return EncodedPage(page.digest, page)


@dataclass(frozen=True, slots=True)
class SnapshotHeader:
    """What a snapshot says about its zone beside the record sets."""

    domain: Fqdn
    serial: int
    soa: SOA
    name_servers: tuple[NameServer, ...]
    transfer: Transfer

    def digest_with(self, page_digests: Iterable[str]) -> str:
        """Return the digest that names the snapshot of this head and these pages."""
        return snapshot_digest(self.domain, self.soa, self.name_servers, self.transfer, page_digests)

    def rrsets(self) -> dict[RRsetKey, RRset]:
        """Return what the head itself makes: SOA, apex NS and the addresses of name servers inside the zone.

        Raises ValueError when a value has no wire form.
        """
        bare = Snapshot(self.domain, self.serial, self.soa, self.name_servers, self.transfer, "", {})
        return {(rrset.owner, rrset.rdtype): rrset for rrset in rrsets(bare)}


@dataclass(frozen=True, slots=True)
class SnapshotContent:
    """One whole snapshot, every digest checked; `pages` are its lines by digest."""

    header: SnapshotHeader
    digest: str
    pages: Mapping[str, PageLines]

    def zone_data(self) -> ZoneData:
        """Return the whole zone as wire data; raises ValueError when a value has no wire form or a set stands twice."""
        sets: dict[RRsetKey, RRset] = {}
        for line in (line for lines in self.pages.values() for line in lines):
            _add_unique(sets, parse_line(line, self.header.domain))
        return ZoneData(to_wire(self.header.domain), tuple({**self.header.rrsets(), **sets}.values()))


@dataclass(frozen=True, slots=True)
class LineDiff:
    """The lines that only one of two versions has."""

    removed: frozenset[Line]
    added: frozenset[Line]

    def __len__(self) -> int:
        return len(self.removed) + len(self.added)


def diff_lines(old: SnapshotContent, new: SnapshotContent) -> LineDiff:
    """Compare two versions; pages that both have are not looked into."""
    before = {line for digest, lines in old.pages.items() if digest not in new.pages for line in lines}
    after = {line for digest, lines in new.pages.items() if digest not in old.pages for line in lines}
    return LineDiff(frozenset(before - after), frozenset(after - before))


def same_synthesized_rrsets(old: SnapshotHeader, new: SnapshotHeader) -> bool:
    """Say whether two heads of one domain make the same RRsets save for the SOA; raises ValueError as `Head.rrsets` does."""
    soa = (to_wire(new.domain), rdtype.SOA)
    old_rrsets, new_rrsets = old.rrsets(), new.rrsets()
    return {**old_rrsets, soa: None} == {**new_rrsets, soa: None}


def compute_changes(
    header: SnapshotHeader, diff: LineDiff, get_rrset: Callable[[RRsetKey], RRset | None]
) -> ZoneChanges:
    """Return what turns the RRsets of the old version, which `present` finds, into those of the new one, whose head is given.

    The heads of both must be `made_alike`. Raises ValueError when a value has no wire form or a set stands twice.
    """
    synthesized = header.rrsets()
    soa = synthesized.pop((to_wire(header.domain), rdtype.SOA))
    removed = {(rrset.owner, rrset.rdtype) for rrset in (parse_line(line, header.domain) for line in diff.removed)}
    upserted: dict[RRsetKey, RRset] = {}
    for line in diff.added:
        rrset = parse_line(line, header.domain)
        key = (rrset.owner, rrset.rdtype)
        if key not in removed and get_rrset(key) != synthesized.get(key):
            raise _duplicate_error(rrset)
        _add_unique(upserted, rrset)
    restored = {key: synthesized[key] for key in removed - upserted.keys() if key in synthesized}
    return ZoneChanges(
        (soa, *upserted.values(), *restored.values()), tuple(removed - upserted.keys() - restored.keys())
    )


def _add_unique(sets: dict[RRsetKey, RRset], rrset: RRset) -> None:
    if sets.setdefault((rrset.owner, rrset.rdtype), rrset) is not rrset:
        raise _duplicate_error(rrset)


def _duplicate_error(rrset: RRset) -> ValueError:
    return ValueError(
        f"the record set {format_name(rrset.owner)} {format_type(rrset.rdtype)} stands twice in the snapshot"
    )


def parse_line(line: Line, domain: Fqdn) -> RRset:
    """Return a line's record set as wire data; raises ValueError when a value has no wire form."""
    return to_rrset(HostedRecordSet.model_validate_json(line), domain)
