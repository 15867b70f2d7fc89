"""Snapshot content, stored as one line of canonical JSON per record set.

Lines are compact and cheap to hash and compare, so an update parses only the lines that changed.
"""

import hashlib
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final, override

from lib.base.model import encode_canonical
from lib.zonemodel import rdtype
from lib.zonemodel.hosted_zone import SOA, HostedRecordSet, NameServer, SecondaryState, Transfer
from lib.zonemodel.name import Fqdn, WireName, to_wire
from lib.zonemodel.presentation import format_name, format_type
from lib.zonemodel.rrset import RRset, ZoneData
from lib.zonemodel.snapshot import Snapshot, decode_wire, rrsets, snapshot_digest, to_rrset, to_variants
from server.zone.index import ZoneChanges
from server.zone.weights import WeightedSet, Weights

Line = bytes
type RRsetKey = tuple[WireName, int]
"""Owner and type of an RRset."""
_VARIANTS_FIELD: Final = b'"variants":'
"""Finds the few lines with variants without parsing the others. Inside a JSON string, the quotes would be escaped."""


@dataclass(frozen=True, slots=True)
class PageLines(Collection[Line]):
    """The sorted lines of a page, joined into one bytes object to save memory."""

    text: bytes

    @classmethod
    def from_lines(cls, lines: Iterable[Line]) -> PageLines:
        """Build a page from lines that are already sorted."""
        return cls(b"\n".join(lines))

    @property
    def digest(self) -> str:
        """The page digest, equal to `lib.zonemodel.snapshot.record_sets_digest` of its record sets."""
        return "sha256:" + hashlib.sha256(self.text).hexdigest()

    @override
    def __iter__(self) -> Iterator[Line]:
        return iter(self.text.split(b"\n") if self.text else ())

    @override
    def __len__(self) -> int:
        return self.text.count(b"\n") + 1 if self.text else 0

    @override
    def __contains__(self, line: object) -> bool:
        return line in tuple(self)


@dataclass(frozen=True, slots=True)
class EncodedPage:
    """A page's lines with their computed digest."""

    digest: str
    lines: PageLines


def encode_page(record_sets: Sequence[Mapping[str, Any]], is_expected: Callable[[str], bool]) -> EncodedPage:
    """Encode the record sets of an API object as a page. Raises ValueError if they are invalid.

    If `is_expected` rejects the digest, the record sets are encoded again without null or unknown fields. The
    caller must verify the final digest.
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
    """The zone-level fields of a snapshot."""

    domain: Fqdn
    serial: int
    soa: SOA
    name_servers: tuple[NameServer, ...]
    transfer: Transfer
    soa_signatures: tuple[str, ...] | None = None
    secondary: SecondaryState | None = None

    def with_soa_signatures(self, rrset: RRset) -> RRset:
        """Replace the SOA's signatures in the apex RRSIG set. Other RRsets are returned unchanged."""
        if self.secondary is not None:  # The set has the primary's signatures of the SOA.
            return rrset
        if rrset.rdtype != rdtype.RRSIG or rrset.owner != to_wire(self.domain):
            return rrset
        others = (rdata for rdata in rrset.rdatas if int.from_bytes(rdata[:2]) != rdtype.SOA)
        return replace(rrset, rdatas=tuple(sorted({*others, *decode_wire(rdtype.RRSIG, self.soa_signatures or ())})))

    def digest_with(self, page_digests: Iterable[str]) -> str:
        """Compute the snapshot digest from this header and the page digests."""
        return snapshot_digest(self.domain, self.soa, self.name_servers, self.transfer, page_digests)

    def rrsets(self) -> dict[RRsetKey, RRset]:
        """Synthesize the SOA, the apex NS and the address records of in-zone name servers.

        Raises ValueError if a value cannot be encoded.
        """
        bare = Snapshot(self.domain, self.serial, self.soa, self.name_servers, self.transfer, "", {})
        return {(rrset.owner, rrset.rdtype): rrset for rrset in rrsets(bare)}


@dataclass(frozen=True, slots=True)
class SnapshotContent:
    """A complete snapshot with verified digests. `pages` is keyed by page digest."""

    header: SnapshotHeader
    digest: str
    pages: Mapping[str, PageLines]

    def zone_data(self) -> ZoneData:
        """Convert the zone to wire format. Raises ValueError for an invalid or duplicate record set."""
        sets: dict[RRsetKey, RRset] = {}
        for line in (line for lines in self.pages.values() for line in lines):
            _add_unique(sets, self.header.with_soa_signatures(parse_line(line, self.header.domain)))
        return ZoneData(to_wire(self.header.domain), tuple({**self.header.rrsets(), **sets}.values()))


@dataclass(frozen=True, slots=True)
class LineDiff:
    """The lines removed and added between two snapshots."""

    removed: frozenset[Line]
    added: frozenset[Line]

    def __len__(self) -> int:
        return len(self.removed) + len(self.added)


def diff_lines(old: SnapshotContent, new: SnapshotContent) -> LineDiff:
    """Compare two snapshots, skipping the pages that they share."""
    before = {line for digest, lines in old.pages.items() if digest not in new.pages for line in lines}
    after = {line for digest, lines in new.pages.items() if digest not in old.pages for line in lines}
    return LineDiff(frozenset(before - after), frozenset(after - before))


def same_synthesized_rrsets(old: SnapshotHeader, new: SnapshotHeader) -> bool:
    """Return whether two headers synthesize the same RRsets, ignoring the SOA. Raises ValueError if invalid."""
    soa = (to_wire(new.domain), rdtype.SOA)
    old_rrsets, new_rrsets = old.rrsets(), new.rrsets()
    return {**old_rrsets, soa: None} == {**new_rrsets, soa: None}


def compute_changes(
    header: SnapshotHeader, diff: LineDiff, get_rrset: Callable[[RRsetKey], RRset | None]
) -> ZoneChanges:
    """Convert a line diff to RRset changes. `header` is the new header; `get_rrset` reads the old version.

    The old and new headers must satisfy `same_synthesized_rrsets`. Raises ValueError for an invalid or duplicate
    record set.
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
    key = (soa.owner, rdtype.RRSIG)
    if signatures := upserted.get(key, None if key in removed else get_rrset(key)):
        upserted[key] = header.with_soa_signatures(signatures)
    restored = {key: synthesized[key] for key in removed - upserted.keys() if key in synthesized}
    return ZoneChanges(
        (soa, *upserted.values(), *restored.values()), tuple(removed - upserted.keys() - restored.keys())
    )


def read_weights(content: SnapshotContent) -> Weights:
    """Return the weighted RRsets of a snapshot. Raises ValueError for an invalid variant."""
    pages = (page for page in content.pages.values() if _VARIANTS_FIELD in page.text)
    return _parse_weights((line for page in pages for line in page), content.header.domain)


def update_weights(weights: Weights, diff: LineDiff, domain: Fqdn) -> Weights:
    """Apply a diff. If it affects no weighted RRset, the result is `weights` itself. Raises ValueError."""
    removed, added = _parse_weights(diff.removed, domain), _parse_weights(diff.added, domain)
    if not removed and not added:
        return weights
    return {key: each for key, each in weights.items() if key not in removed} | added


def _parse_weights(lines: Iterable[Line], domain: Fqdn) -> dict[RRsetKey, WeightedSet]:
    weights = {}
    for line in lines:
        if _VARIANTS_FIELD in line and (variants := to_variants(HostedRecordSet.model_validate_json(line), domain)):
            weights[variants[0].rrset.owner, variants[0].rrset.rdtype] = WeightedSet.build(variants)
    return weights


def _add_unique(sets: dict[RRsetKey, RRset], rrset: RRset) -> None:
    if sets.setdefault((rrset.owner, rrset.rdtype), rrset) is not rrset:
        raise _duplicate_error(rrset)


def _duplicate_error(rrset: RRset) -> ValueError:
    return ValueError(
        f"the record set {format_name(rrset.owner)} {format_type(rrset.rdtype)} appears twice in the snapshot"
    )


def parse_line(line: Line, domain: Fqdn) -> RRset:
    """Convert a line to a wire-format RRset. Raises ValueError if it is invalid."""
    return to_rrset(HostedRecordSet.model_validate_json(line), domain)
