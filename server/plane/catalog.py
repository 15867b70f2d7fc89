"""The native zone catalog and bulk zone loading."""

import os
from collections.abc import Callable, Iterable
from operator import add
from pathlib import Path
from typing import Final, override

import structlog

from lib.base.paths import is_file
from lib.zonemodel import rdtype
from lib.zonemodel.name import WireName, is_within
from lib.zonemodel.presentation import format_name
from lib.zonemodel.rrset import RRset
from lib.zonemodel.zonefile.budget import SERVER_LIMITS, ReadBudget, is_plain_file
from lib.zonemodel.zonefile.reader import parse_entry
from server._native import BulkZone, BulkZoneBuilder, Tables, ZoneWeights
from server.answer.responder import META_TYPES
from server.answer.response import NOT_AUTHORITATIVE, NOT_READY, NOTIMP, ErrorResponse
from server.plane.index import NativeIndex
from server.zone.catalog import Catalog
from server.zone.version import Zone
from server.zone.weights import WeightedSet, Weights

log = structlog.get_logger(__name__)

_SMALL_ZONE_NAMES: Final = 100
"""If a zone of up to this size needs corrections, Python loads it, because its warnings have line numbers."""


def bulk_load_file(path: Path, origin: str | None) -> Zone | None:
    """Load a zone file natively, or return None if the Python parser is needed. Raises LimitError."""
    try:
        if not is_plain_file(path):
            if not is_file(path):  # A pipe cannot be measured first and then read again.
                return None
            ReadBudget(SERVER_LIMITS).reserve_zone_file(path)
    except OSError:
        return None
    return _to_zone(BulkZone.read(path, None if origin is None else os.fsencode(origin), parse_entry))


def bulk_load_snapshot(
    origin: WireName, synthesized: Iterable[RRset], pages: Iterable[bytes], read: Callable[[bytes], RRset]
) -> Zone | None:
    """Load a HostedZone snapshot natively, or return None if the Python loader is needed.

    `read` parses the JSON lines that the native parser does not support, and may raise ValueError.
    """
    builder = BulkZoneBuilder(origin)
    records = [(rrset.owner, rrset.rdtype, rrset.ttl_s, rdata) for rrset in synthesized for rdata in rrset.rdatas]
    builder.add_synthesized(records)
    for page in pages:
        for rrset in map(read, builder.add_lines(page)):
            builder.add_rrset(rrset.owner, rrset.rdtype, rrset.ttl_s, rrset.rdatas)
    return _to_zone(builder.finish())


def _to_zone(loaded: tuple[BulkZone, list[WireName]] | None) -> Zone | None:
    if loaded is None:
        return None
    bulk, corrected = loaded
    index = NativeIndex(bulk)
    if corrected:
        if bulk.owner_count() <= _SMALL_ZONE_NAMES:
            return None
        outside = {owner for owner in corrected if not is_within(owner, index.origin)}
        zone = format_name(index.origin)
        if outside:
            log.warning("Ignoring out-of-zone records.", zone=zone, names=len(outside), first=format_name(min(outside)))
        if mixed := set(corrected) - outside:
            log.warning(
                "Using the lowest TTL of each RRset.", zone=zone, names=len(mixed), first=format_name(min(mixed))
            )
    return Zone(index)


class NativeCatalog(Catalog):
    """A catalog that synchronously mirrors every change to native tables, for `threads` UDP workers."""

    load_file = staticmethod(bulk_load_file)
    load_snapshot = staticmethod(bulk_load_snapshot)

    def __init__(
        self,
        payload_bytes: int,
        threads: int,
        *,
        minimal_responses: bool = False,
        rotate_addresses: bool = False,
        follow_cnames: bool = True,
    ) -> None:
        self.native = Tables(
            payload_bytes,
            META_TYPES,
            rdtype.COUNTED_TYPES,
            _encode_error(NOT_AUTHORITATIVE),
            _encode_error(NOT_READY),
            _encode_error(NOTIMP),
            threads,
            minimal_responses=minimal_responses,
            rotate_addresses=rotate_addresses,
            follow_cnames=follow_cnames,
        )
        self._complete = False
        self._weights: dict[WireName, tuple[Weights, ZoneWeights]] = {}
        super().__init__()

    @property  # type: ignore[explicit-override]  # mypy misses the decorator on a property with a setter.
    @override
    def complete(self) -> bool:
        return self._complete

    @complete.setter
    def complete(self, complete: bool) -> None:
        if complete is not self._complete:
            self.native.set_complete(complete)
            self._complete = complete

    @override
    def sync_counters(self) -> None:
        out_of_zone, zones = self.native.take_query_counts()
        self.out_of_zone_counts[:] = map(add, self.out_of_zone_counts, out_of_zone, strict=True)
        for apex, counts in zones:
            self.query_counts[apex][:] = map(add, self.query_counts[apex], counts, strict=True)

    @override
    def remove(self, apex: WireName) -> None:
        if counts := self.native.remove(apex):
            self.out_of_zone_counts[:] = map(add, self.out_of_zone_counts, counts, strict=True)
        self._weights.pop(apex, None)
        super().remove(apex)

    @override
    def prepare(self, zone: Zone) -> None:
        zone.index = NativeIndex.convert(zone.index)

    @override
    def _put(self, apex: WireName, zone: Zone | None, namespace: str | None = None, /) -> None:
        if zone is None:
            self.native.put(apex, None)
        else:
            zone.index = index = NativeIndex.convert(zone.index)
            self.native.put(apex, index.bulk, self._convert_weights(apex, zone.weights), namespace)
        super()._put(apex, zone, namespace)

    def _convert_weights(self, apex: WireName, weights: Weights) -> ZoneWeights | None:
        """Copy a zone's weights to native memory, unless they are those of its previous version."""
        if not weights:
            self._weights.pop(apex, None)
            return None
        if apex not in self._weights or self._weights[apex][0] is not weights:
            sets = [(owner, type_, _encode_variants(each)) for (owner, type_), each in weights.items()]
            self._weights[apex] = weights, ZoneWeights(sets)
        return self._weights[apex][1]


def _encode_variants(weighted: WeightedSet) -> list[tuple[int, list[tuple[int, int, tuple[bytes, ...]]]]]:
    encoded = []
    for end, variant in zip(weighted.ends, weighted.variants, strict=True):
        rrset = variant.rrset
        rrsets = [(rrset.rdtype, rrset.ttl_s, rrset.rdatas)]
        if variant.signatures:
            rrsets.append((rdtype.RRSIG, rrset.ttl_s, variant.signatures))
        encoded.append((end, rrsets))
    return encoded


def _encode_error(error: ErrorResponse) -> tuple[int, bytes]:
    option = b"" if error.reason is None else error.reason.to_option()
    return error.rcode, option
