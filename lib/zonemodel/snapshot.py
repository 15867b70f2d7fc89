"""Immutable snapshots of hosted zones: digests, pagination and conversion to wire-format RRsets."""

import hashlib
from base64 import b64decode
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from ipaddress import ip_address
from typing import Final

from lib.base.model import encode_canonical
from lib.zonemodel import rdtype
from lib.zonemodel.hosted_zone import SIGNER_TYPES, SOA, HostedRecordSet, HostedZoneSpec, NameServer, Page, Transfer
from lib.zonemodel.name import Fqdn, OwnerName, owner_fqdn, relative_to, to_wire
from lib.zonemodel.records import RecordType, body_field, encode_bodies, present_body_fields
from lib.zonemodel.rrset import RRset, RRsetVariant

MAX_INLINE_BYTES: Final = 16 * 1024
PAGE_TARGET_BYTES: Final = 8 * 1024
_PAGE_REF_BYTES: Final = 2 * 128
"""What an entry of the page list costs an edit. The manifest is stored again when a name server reports its status."""
_MIN_RDATA_OCTETS: Final = {each.code: 5 for each in SIGNER_TYPES.values()} | {rdtype.RRSIG: 20, rdtype.NSEC: 1}


class SnapshotError(ValueError):
    """A HostedZone manifest or page is incomplete or does not match its digest."""


@dataclass(frozen=True, slots=True)
class Snapshot:
    """The complete content of a hosted zone. `pages` maps each page's digest to its record sets."""

    domain_name: Fqdn
    serial: int
    soa: SOA
    name_servers: tuple[NameServer, ...]
    transfer: Transfer
    digest: str
    pages: Mapping[str, tuple[HostedRecordSet, ...]]

    @property
    def record_sets(self) -> Iterator[HostedRecordSet]:
        return (record_set for page in self.pages.values() for record_set in page)


@dataclass(frozen=True, slots=True)
class MissingPages:
    """The names of pages that a manifest references but that are not available yet."""

    names: tuple[str, ...]


def record_sets_digest(record_sets: Iterable[HostedRecordSet]) -> str:
    """Return an order-independent digest of a page's record sets."""
    return page_digest(encode_canonical(record_set.dump()) for record_set in record_sets)


def page_digest(lines: Iterable[bytes]) -> str:
    """Return the digest of a page, given the canonical JSON of each record set."""
    return _sha256(b"\n".join(sorted(lines)))


def snapshot_digest(
    domain_name: Fqdn, soa: SOA, name_servers: Sequence[NameServer], transfer: Transfer, page_digests: Iterable[str]
) -> str:
    """Return the digest of a zone's settings and pages, independent of page and name server order."""
    header = {
        "domainName": domain_name,
        "soa": soa.dump(),
        "nameServers": sorted((server.dump() for server in name_servers), key=lambda server: str(server["name"])),
        "transfer": transfer.dump(),
        "pages": sorted(page_digests),
    }
    return _sha256(encode_canonical(header))


def page_count_for(size_bytes: int, current: int) -> int:
    """Return the page count for `size_bytes` of JSON: 0 for inline storage, otherwise a power of two.

    The `current` count is kept while pages are between an eighth of and twice the target size. This hysteresis
    avoids repaginating a zone near a boundary on every edit.
    """
    if size_bytes <= (MAX_INLINE_BYTES if not current else MAX_INLINE_BYTES // 2):
        return 0
    if current and _target_bytes(current) // 8 <= size_bytes <= 2 * _target_bytes(current):
        return current
    count = 1
    while size_bytes > _target_bytes(count):
        count *= 2
    return count


def _target_bytes(count: int) -> int:
    """Return the capacity of `count` pages. An edit rewrites one page and the page list, so the two grow together."""
    return count * max(PAGE_TARGET_BYTES, count * _PAGE_REF_BYTES)


def assemble(manifest: HostedZoneSpec, pages: Mapping[str, Page]) -> Snapshot | MissingPages:
    """Build a snapshot from a manifest and its pages, which are keyed by object name.

    Raises SnapshotError if a required field is missing or a digest does not match.
    """
    domain_name, soa, serial, digest = manifest.domain_name, manifest.soa, manifest.serial, manifest.digest
    if domain_name is None or soa is None or serial is None or digest is None:
        raise SnapshotError("a manifest needs spec.domainName, spec.soa, spec.serial and spec.digest")
    missing = tuple(ref.name for ref in manifest.pages if ref.name not in pages)
    if missing:
        return MissingPages(missing)
    by_digest: dict[str, tuple[HostedRecordSet, ...]] = {}
    for ref in manifest.pages:
        if (actual := record_sets_digest(pages[ref.name].record_sets)) != ref.digest:
            raise SnapshotError(f"page {ref.name} has the digest {actual}, but the manifest specifies {ref.digest}")
        by_digest[ref.digest] = pages[ref.name].record_sets
    if manifest.record_sets:
        by_digest[record_sets_digest(manifest.record_sets)] = manifest.record_sets
    transfer = manifest.transfer or Transfer()
    actual = snapshot_digest(Fqdn(domain_name), soa, manifest.name_servers, transfer, by_digest)
    if actual != digest:
        raise SnapshotError(f"the snapshot has the digest {actual}, but the manifest specifies {digest}")
    return Snapshot(Fqdn(domain_name), serial, soa, manifest.name_servers, transfer, digest, by_digest)


def rrsets(snapshot: Snapshot) -> Iterator[RRset]:
    """Yield all RRsets of a snapshot, including the SOA, apex NS and in-zone name server addresses.

    Explicit record sets override generated address records. Raises ValueError if a value cannot be encoded.
    """
    yield apex_soa(snapshot)
    if snapshot.name_servers:
        names = tuple(sorted(to_wire(server.name) for server in snapshot.name_servers))
        ttl_s = snapshot.soa.ttl if snapshot.soa.ns_ttl is None else snapshot.soa.ns_ttl
        yield RRset(to_wire(snapshot.domain_name), RecordType.NS.code, ttl_s, names)
    synthesized = name_server_addresses(snapshot)
    for record_set in snapshot.record_sets:
        synthesized.pop((record_set.name, record_set.type), None)
        yield to_rrset(record_set, snapshot.domain_name)
    yield from synthesized.values()


def to_rrset(record_set: HostedRecordSet, domain: Fqdn) -> RRset:
    """Convert a record set to wire format. Raises ValueError if its body is invalid or does not match its type."""
    owner = to_wire(owner_fqdn(OwnerName(record_set.name), domain))
    if record_set.wire and not present_body_fields(record_set):
        return RRset(owner, record_set.type.code, record_set.ttl, decode_wire(record_set.type.code, record_set.wire))
    field = body_field(record_set.type, record_set)
    if (present := present_body_fields(record_set)) not in ((field,), (field, "spelling")):
        found = ", ".join(present) or "none"
        raise ValueError(f"{record_set.name} {record_set.type} must set only the field {field}, got {found}")
    return RRset(owner, record_set.type.code, record_set.ttl, encode_bodies(record_set))


def to_variants(record_set: HostedRecordSet, domain: Fqdn) -> list[RRsetVariant]:
    """Convert the variants of a record set to wire format. Raises ValueError if one is invalid."""
    kind, owner = record_set.type, to_wire(owner_fqdn(OwnerName(record_set.name), domain))
    variants = []
    for variant in record_set.variants or ():
        is_address = kind in (RecordType.A, RecordType.AAAA)
        if not is_address and (kind is not RecordType.CNAME or len(variant.values) > 1):
            raise ValueError(f"each variant of {record_set.name} {kind} must have addresses or one CNAME target")
        rrset = RRset(owner, kind.code, record_set.ttl, encode_values(kind, variant.values))
        variants.append(RRsetVariant(variant.weight, rrset, decode_wire(rdtype.RRSIG, variant.signatures or ())))
    return variants


def encode_values(record_type: RecordType, values: Iterable[str]) -> tuple[bytes, ...]:
    """Return the rdata of a variant's values in canonical order. Raises ValueError."""
    return tuple(sorted({record_type.model.to_rdata(value) for value in values}))


def decode_wire(code: int, texts: Iterable[str]) -> tuple[bytes, ...]:
    """Decode `wire` records. Raises ValueError if one is not base64, or is a DNSSEC record without its fixed fields."""
    rdatas = tuple(sorted({b64decode(text, validate=True) for text in texts}))
    if any(len(rdata) < _MIN_RDATA_OCTETS.get(code, 0) for rdata in rdatas):
        raise ValueError(f"a record of type {code} is truncated")
    return rdatas


def apex_soa(snapshot: Snapshot) -> RRset:
    """Build the SOA RRset (RFC 1035 section 3.3.13)."""
    soa = snapshot.soa
    numbers = (snapshot.serial, soa.refresh, soa.retry, soa.expire, soa.minimum)
    rdata = to_wire(soa.mname) + to_wire(soa.rname) + b"".join(number.to_bytes(4, "big") for number in numbers)
    return RRset(to_wire(snapshot.domain_name), rdtype.SOA, soa.ttl, (rdata,))


def name_server_addresses(snapshot: Snapshot) -> dict[tuple[str, RecordType], RRset]:
    """Build the A and AAAA RRsets of in-zone name servers, keyed by (owner name, type)."""
    by_key: dict[tuple[str, RecordType], RRset] = {}
    for server in snapshot.name_servers:
        owner = relative_to(Fqdn(server.name), snapshot.domain_name)
        if owner is None:
            continue
        packed = [ip_address(text) for text in server.addresses]
        for rtype, version in ((RecordType.A, 4), (RecordType.AAAA, 6)):
            rdatas = tuple(sorted(address.packed for address in packed if address.version == version))
            if rdatas:
                by_key[owner, rtype] = RRset(to_wire(server.name), rtype.code, snapshot.soa.ttl, rdatas)
    return by_key


def next_serial(previous: int | None, now_s: int) -> int:
    """Return the Unix time if it is greater than `previous` (RFC 1982), otherwise `previous` plus one."""
    if previous is None:
        return now_s % 2**32
    distance = (now_s - previous) % 2**32
    return now_s % 2**32 if 0 < distance < 2**31 else (previous + 1) % 2**32


def page_name(zone: str, digest: str) -> str:
    """Return the object name of a page: the manifest's name and the first 16 hex digits of the page's digest."""
    return f"{zone}.{digest.removeprefix('sha256:')[:16]}"


def page_index(owner: str, count: int) -> int:
    """Return which of `count` pages holds an owner name."""
    return 0 if count <= 1 else int.from_bytes(hashlib.sha256(owner.encode()).digest()[:4], "big") % count


def _sha256(data: bytes) -> str:
    return "sha256:" + hashlib.sha256(data).hexdigest()
