"""The native zone catalog and bulk zone loading."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from operator import add
from pathlib import Path
from typing import Final

import dns.exception
import dns.name
import dns.rdatatype

from server._native import BulkZone, BulkZoneBuilder, Tables
from server.answer.compose import NOT_AUTHORITATIVE, NOT_READY, ErrorResponse
from server.answer.responder import META_TYPES
from server.plane.index import NativeIndex
from server.zone.catalog import Catalog
from server.zone.compile import Zone
from zonemodel import rdtype
from zonemodel.name import WireName
from zonemodel.rrset import RRset
from zonemodel.zonefile.reader import Location, ZoneFileError, ZoneReader, parse_origin

_BATCH_SIZE: Final = 10_000
"""Records per native call, which bounds how long the GIL is held."""


def bulk_load_file(path: Path, origin: str | None) -> Zone | None:
    """Load a zone file natively, or return None if the Python parser is needed."""
    try:
        apex = None if origin is None else parse_origin(origin, Location(str(path), 1)).to_digestable()
    except ZoneFileError:
        return None
    bulk = BulkZone.read(path, apex, _parse_rdata)
    return None if bulk is None else Zone(NativeIndex(bulk))


def bulk_load_snapshot(
    origin: WireName, synthesized: Iterable[RRset], pages: Iterable[bytes], read: Callable[[bytes], RRset]
) -> Zone | None:
    """Load a HostedZone snapshot natively, or return None if the Python compiler is needed.

    `read` parses the JSON lines that the native parser does not support, and may raise ValueError.
    """
    builder = BulkZoneBuilder(origin)
    for rrset in synthesized:
        builder.add_rrset(rrset.owner, rrset.rdtype, rrset.ttl_s, rrset.rdatas)
    for page in pages:
        for rrset in map(read, builder.add_lines(page)):
            builder.add_rrset(rrset.owner, rrset.rdtype, rrset.ttl_s, rrset.rdatas)
    bulk = builder.finish()
    return None if bulk is None else Zone(NativeIndex(bulk))


def bulk_load_records(origin: WireName, records: Sequence[tuple[WireName, int, int, bytes]]) -> Zone | None:
    """Compile unordered records natively, or return None if the Python compiler is needed."""
    builder = BulkZoneBuilder(origin)
    for start in range(0, len(records), _BATCH_SIZE):
        if not builder.add_records(records[start : start + _BATCH_SIZE]):
            return None
    bulk = builder.finish()
    return None if bulk is None else Zone(NativeIndex(bulk))


def _parse_rdata(rdtype: int, text: str, origin: bytes) -> bytes | None:
    """Parse complex RDATA for the native parser. Return None if it is invalid or cannot be sorted natively."""
    kind = dns.rdatatype.to_text(dns.rdatatype.RdataType.make(rdtype))
    name = dns.name.from_wire(origin, 0)[0]
    try:
        (record,) = ZoneReader(f". 0 IN {kind}{text}\n", "", name, None).records()
    except (ZoneFileError, ValueError, dns.exception.DNSException):
        return None
    has_names = rdtype in _TYPES_WITH_NAMES
    return record.rdata if has_names or record.rdata == record.canonical else None


_TYPES_WITH_NAMES = frozenset({2, 5, 6, 12, 15, 33})
"""NS, CNAME, SOA, PTR, MX and SRV: the types that native code can canonicalize (RFC 4034 section 6.2)."""


class NativeCatalog(Catalog):
    """A catalog that synchronously mirrors every change to native tables, for `threads` UDP workers."""

    def __init__(
        self, payload_bytes: int, threads: int, *, minimal_responses: bool = False, rotate_addresses: bool = False
    ) -> None:
        self.native = Tables(
            payload_bytes,
            META_TYPES,
            rdtype.COUNTED_TYPES,
            _encode_error(NOT_AUTHORITATIVE),
            _encode_error(NOT_READY),
            threads,
            minimal_responses=minimal_responses,
            rotate_addresses=rotate_addresses,
        )
        self._complete = False
        super().__init__()

    @property
    def complete(self) -> bool:
        return self._complete

    @complete.setter
    def complete(self, complete: bool) -> None:
        if complete is not self._complete:
            self.native.set_complete(complete)
            self._complete = complete

    def sync_counters(self) -> None:
        out_of_zone, zones = self.native.take_query_counts()
        self.out_of_zone_counts[:] = map(add, self.out_of_zone_counts, out_of_zone)
        for apex, counts in zones:
            self.query_counts[apex][:] = map(add, self.query_counts[apex], counts)

    def remove(self, apex: WireName) -> None:
        if counts := self.native.remove(apex):
            self.out_of_zone_counts[:] = map(add, self.out_of_zone_counts, counts)
        super().remove(apex)

    def load_file(self, path: Path, origin: str | None) -> Zone | None:
        return bulk_load_file(path, origin)

    def load_snapshot(
        self,
        origin: WireName,
        synthesized: Iterable[RRset],
        pages: Iterable[bytes],
        read: Callable[[bytes], RRset],
    ) -> Zone | None:
        return bulk_load_snapshot(origin, synthesized, pages, read)

    def load_records(self, origin: WireName, records: Sequence[tuple[WireName, int, int, bytes]]) -> Zone | None:
        return bulk_load_records(origin, records)

    def prepare(self, zone: Zone) -> None:
        zone.index = NativeIndex.convert(zone.index)

    def _put(self, apex: WireName, zone: Zone | None, /) -> None:
        if zone is None:
            self.native.put(apex, None)
        else:
            zone.index = index = NativeIndex.convert(zone.index)
            self.native.put(apex, index.bulk)
        super()._put(apex, zone)


def _encode_error(error: ErrorResponse) -> tuple[int, bytes]:
    option = b"" if error.reason is None else error.reason.to_option()
    return error.rcode, option
