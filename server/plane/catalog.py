"""The native zone catalog and bulk zone loading.

A bulk-loaded zone stays in native memory. Mapping views expose it as an ordinary `Zone`, with the names compiled
in Python as an overlay.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from operator import add
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar, Final, TypeVar

import dns.exception
import dns.name
import dns.rdatatype
import structlog

from server._native import BulkZone, BulkZoneBuilder, PreparedZone, Tables
from server.answer.compose import NOT_AUTHORITATIVE, NOT_READY, ErrorResponse
from server.answer.responder import COMPUTED_TYPES
from server.protocol.presentation import format_name
from server.zone.catalog import Catalog
from server.zone.compile import SIMPLE_NODE, DependencyIndex, TableBuilder, Zone
from server.zone.index import RRsetsByType, ZoneChanges, ZoneIndex, is_barrier
from server.zone.lookup import NXDOMAIN
from server.zone.persistent import OverlayMap
from server.zone.table import AUTHORITATIVE, COMPUTED, Answer, Cover, Node, Trim, ZoneTable, encode_headers
from server.zone.validation import InvalidZoneError, validate_changes
from zonemodel import rdtype
from zonemodel.name import WireName
from zonemodel.rrset import RRset
from zonemodel.zonefile.reader import Location, ZoneFileError, ZoneReader, parse_origin

if TYPE_CHECKING:
    from server._native import AnswerParts, Edit


Key = TypeVar("Key")
Value = TypeVar("Value")

log = structlog.get_logger(__name__)

_BATCH_SIZE: Final = 10_000
"""Records per native call, which bounds how long the GIL is held."""


def bulk_load_file(path: Path, origin: str | None) -> Zone | None:
    """Load a zone file natively, or return None if the Python parser is needed."""
    try:
        apex = None if origin is None else parse_origin(origin, Location(str(path), 1)).to_digestable()
    except ZoneFileError:
        return None
    bulk = BulkZone.read(path, apex, _parse_rdata)
    return None if bulk is None else _try_build_zone(bulk)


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
    return None if bulk is None else _try_build_zone(bulk)


def bulk_load_records(origin: WireName, records: Sequence[tuple[WireName, int, int, bytes]]) -> Zone | None:
    """Compile unordered records natively, or return None if the Python compiler is needed."""
    builder = BulkZoneBuilder(origin)
    for start in range(0, len(records), _BATCH_SIZE):
        if not builder.add_records(records[start : start + _BATCH_SIZE]):
            return None
    bulk = builder.finish()
    return None if bulk is None else _try_build_zone(bulk)


def _try_build_zone(bulk: BulkZone) -> Zone | None:
    try:
        return _build_zone(bulk)
    except InvalidZoneError:
        return None  # The Python loader reports the error with its source location.
    except RuntimeError as error:  # A Rust panic.
        log.error("Native zone compilation failed; falling back to Python.", reason=str(error))
        return None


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


def _build_zone(bulk: BulkZone) -> Zone:
    uncompiled: dict[WireName, dict[int, RRset]] = {}
    for owner, type_code, ttl_s, rdatas in bulk.uncompiled_rrsets():
        uncompiled.setdefault(WireName(owner), {})[type_code] = RRset(WireName(owner), type_code, ttl_s, rdatas)
    origin = WireName(bulk.apex)
    empty_non_terminals = [WireName(name) for name in bulk.uncompiled_empty_non_terminals()]
    children = {name: bulk.child_count(name) or 0 for name in uncompiled}
    barriers = {owner: None for owner, sets in uncompiled.items() if is_barrier(owner, sets, origin)}
    index = ZoneIndex(
        origin,
        OverlayMap.over(_RRsetView(bulk), uncompiled),
        OverlayMap.over(_ChildCountView(bulk), children),
        OverlayMap.over(_BarrierView(bulk), barriers),
    )
    validate_changes(index, ZoneChanges(tuple(rrset for sets in uncompiled.values() for rrset in sets.values())))
    builder = TableBuilder(
        index, OverlayMap.over(_AnswerView(bulk), {}).edit(), OverlayMap.over(_NodeView(bulk), {}).edit()
    )
    for name in (*uncompiled, *empty_non_terminals):
        builder.add_name(name)
    return builder.build(DependencyIndex(origin, partial(_dependents, bulk)))


def _dependents(bulk: BulkZone, name: WireName, exact: bool) -> Iterator[WireName]:
    return map(WireName, bulk.dependents(name, exact))


def get_bulk(mapping: Mapping[Key, Value]) -> BulkZone | None:
    """Return the bulk-loaded zone that backs a zone's mapping, if any."""
    return mapping.base.bulk if isinstance(mapping, OverlayMap) and isinstance(mapping.base, _BulkView) else None


class _BulkView(Mapping[Key, Value]):
    """A read-only view of a bulk-loaded zone. `kind` is the index of a Rust `NameKind`."""

    kind: ClassVar[int]

    def __init__(self, bulk: BulkZone) -> None:
        self.bulk = bulk

    def names(self) -> Iterator[WireName]:
        page = 0
        while (names := self.bulk.names(self.kind, page)) is not None:
            yield from map(WireName, names)
            page += 1


class _NodeView(_BulkView[bytes, Node]):
    """Compiled nodes by name."""

    kind = 0

    def __getitem__(self, name: bytes) -> Node:
        value = self.bulk.node(name)
        if value is None:
            raise KeyError(name)
        default, below, wildcard = value
        if not wildcard and (default, below) == (_NODATA_PARTS, _NXDOMAIN_PARTS):
            return SIMPLE_NODE
        return Node(_decode_answer(default), Cover(wildcard, _decode_answer(below)))

    def __contains__(self, name: object) -> bool:
        return isinstance(name, bytes) and self.bulk.is_compiled(name)

    def __iter__(self) -> Iterator[bytes]:
        return self.names()

    def __len__(self) -> int:
        return self.bulk.sizes[0]


class _AnswerView(_BulkView[bytes, Answer]):
    """Precompiled answers, keyed by the name followed by the two-byte QTYPE."""

    kind = 0

    def __getitem__(self, key: bytes) -> Answer:
        value = self.bulk.answer(key[:-2], int.from_bytes(key[-2:], "big"))
        if value is None:
            raise KeyError(key)
        return _decode_answer(value)

    def __iter__(self) -> Iterator[bytes]:
        for name in self.names():
            yield from (name + rdtype.to_bytes(2, "big") for rdtype in self.bulk.types(name))

    def __len__(self) -> int:
        return self.bulk.sizes[1]


class _RRsetView(_BulkView[WireName, RRsetsByType]):
    """RRsets by owner name."""

    kind = 1

    def __getitem__(self, name: WireName) -> RRsetsByType:
        value = self.bulk.rrsets(name)
        if value is None:
            raise KeyError(name)
        return {rdtype: RRset(name, rdtype, ttl_s, rdatas) for rdtype, ttl_s, rdatas in value}

    def __iter__(self) -> Iterator[WireName]:
        return self.names()

    def __len__(self) -> int:
        return self.bulk.sizes[2]


class _ChildCountView(_BulkView[WireName, int]):
    """The number of direct children of each name."""

    kind = 2

    def __getitem__(self, name: WireName) -> int:
        value = self.bulk.child_count(name)
        if value is None:
            raise KeyError(name)
        return value

    def __iter__(self) -> Iterator[WireName]:
        return self.names()

    def __len__(self) -> int:
        return self.bulk.sizes[3]


class _BarrierView(_BulkView[WireName, None]):
    """The set of zone cuts."""

    kind = 3

    def __getitem__(self, name: WireName) -> None:
        if not self.bulk.is_barrier(name):
            raise KeyError(name)

    def __contains__(self, name: object) -> bool:
        return isinstance(name, bytes) and self.bulk.is_barrier(name)

    def __iter__(self) -> Iterator[WireName]:
        return self.names()

    def __len__(self) -> int:
        return self.bulk.sizes[4]


_NODATA_PARTS: Final[AnswerParts] = (AUTHORITATIVE, (0, 1, 0), True, b"", [], [])
_NXDOMAIN_PARTS: Final[AnswerParts] = (AUTHORITATIVE | NXDOMAIN, (0, 1, 0), True, b"", [], [])
_COMPUTED_PARTS: Final[AnswerParts] = (0, (0, 0, 0), False, b"", [], [])


def _decode_answer(parts: AnswerParts) -> Answer:
    if parts == _COMPUTED_PARTS:
        return COMPUTED
    flags, counts, soa, body, relocations, trims = parts
    body_len = len(body)
    relocation_mask = sum(1 << 8 * (body_len - offset - 2) for offset in relocations)
    shorter = tuple(Trim(size, encode_headers(flags, *each)) for size, each in trims)
    return Answer(encode_headers(flags, *counts), body, relocation_mask, soa, shorter)


_MAX_PREPARED: Final = 4
"""Limit on prepared zone versions, so that those which are never published do not leak."""

_MAX_INLINE_NAMES: Final = 300
"""Largest patch, in names, to apply to a bulk-loaded zone on the event loop."""


class NativePanicError(InvalidZoneError):
    """A Rust panic during a zone update. The previous version is still served."""


class NativeCatalog(Catalog):
    """A catalog that synchronously mirrors every change to native tables, for `threads` UDP workers.

    If native code panics, an update raises NativePanicError and has no effect.
    """

    def __init__(
        self, payload_bytes: int, threads: int, *, minimal_responses: bool = False, rotate_addresses: bool = False
    ) -> None:
        self.native = Tables(
            payload_bytes,
            sorted(COMPUTED_TYPES),
            rdtype.COUNTED_TYPES,
            _encode_error(NOT_AUTHORITATIVE),
            _encode_error(NOT_READY),
            threads,
            COMPUTED,
            minimal_responses=minimal_responses,
            rotate_addresses=rotate_addresses,
        )
        self._prepared: dict[int, PreparedZone] = {}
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
            table = self.tables.get(apex)
            query_counts = self.out_of_zone_counts if table is None else table.query_counts
            query_counts[:] = map(add, query_counts, counts)

    def remove(self, apex: WireName) -> None:
        with _translate_errors(apex):
            self.sync_counters()
            self.native.remove(apex)
        super().remove(apex)

    def load_file(self, path: Path, origin: str | None) -> Zone | None:
        return self._prepare_bulk(bulk_load_file(path, origin))

    def load_snapshot(
        self,
        origin: WireName,
        synthesized: Iterable[RRset],
        pages: Iterable[bytes],
        read: Callable[[bytes], RRset],
    ) -> Zone | None:
        return self._prepare_bulk(bulk_load_snapshot(origin, synthesized, pages, read))

    def load_records(self, origin: WireName, records: Sequence[tuple[WireName, int, int, bytes]]) -> Zone | None:
        return self._prepare_bulk(bulk_load_records(origin, records))

    def _prepare_bulk(self, zone: Zone | None) -> Zone | None:
        """Prepare a bulk-loaded zone for publishing, or return None to fall back to Python."""
        if zone is None:
            return None
        try:
            self._cache_prepared(zone, self._build_content(zone.table))
        except NativePanicError as error:
            log.error("Native zone compilation failed; falling back to Python.", reason=str(error))
            return None
        return zone

    def prepare(self, zone: Zone) -> None:
        table = zone.table
        if table.version not in self._prepared and not self._can_patch_inline(table):
            self._cache_prepared(zone, self._build_content(table))

    def _can_patch_inline(self, table: ZoneTable) -> bool:
        """Return whether `replace` should patch the served version instead of using prepared content."""
        patch, served = table.patch, self.tables.get(table.apex)
        if patch is None or served is None or served.version != patch.base_version:
            return False
        return len(patch.names) <= _MAX_INLINE_NAMES or get_bulk(table.nodes) is None

    def _cache_prepared(self, zone: Zone, content: PreparedZone) -> None:
        self._prepared[zone.table.version] = content
        for version in list(self._prepared)[:-_MAX_PREPARED]:  # Other threads may evict concurrently.
            self._prepared.pop(version, None)

    def _put(self, table: ZoneTable) -> None:
        with _translate_errors(table.apex):
            # A same-version patch moves CNAME answers to the slow path. Prepared content does not include it.
            lacks_patch = table.patch is not None and table.patch.base_version == table.version
            content = None if lacks_patch else self._prepared.pop(table.version, None)
            if content is not None or not self._patch(table):
                content = content or self._build_content(table)
                self.native.put(table.apex, table.version, content, table.soa, table.signed)
        super()._put(table)

    def _build_content(self, table: ZoneTable) -> PreparedZone:
        answers, nodes = table.answers, table.nodes
        with _translate_errors(table.apex):
            if (
                isinstance(answers, OverlayMap)
                and isinstance(nodes, OverlayMap)
                and (bulk := get_bulk(nodes)) is not None
            ):
                return self.native.prepare_bulk(bulk, _overlay_edits(answers, nodes))
            return self.native.prepare(answers.pages, nodes.pages)

    def _patch(self, table: ZoneTable) -> bool:
        """Apply the table's patch. Return False if it has none or its base version is not being served."""
        if table.patch is None:
            return False
        edits = [(name, _node_entry(table, name, types)) for name, types in table.patch.names.items()]
        return self.native.patch(table.apex, table.patch.base_version, table.version, edits, table.soa, table.signed)


@contextmanager
def _translate_errors(apex: WireName) -> Iterator[None]:
    try:
        yield
    except RuntimeError as error:
        raise NativePanicError(f"native data plane failed to update zone {format_name(apex)}: {error}") from error


def _node_entry(table: ZoneTable, name: bytes, types: tuple[int, ...]) -> tuple[Node, list[tuple[int, Answer]]] | None:
    node = table.nodes.get(name)
    if node is None:
        return None
    return node, [(type_, table.answers[name + type_.to_bytes(2, "big")]) for type_ in types]


def _overlay_edits(answers: OverlayMap[bytes, Answer], nodes: OverlayMap[bytes, Node]) -> list[Edit]:
    """Return the overlay's changes to the bulk-loaded zone. A recompiled name has all its answers in the overlay."""
    answers_by_name: defaultdict[bytes, list[tuple[int, Answer]]] = defaultdict(list)
    for key, answer in answers.overlay_items():
        answers_by_name[key[:-2]].append((int.from_bytes(key[-2:], "big"), answer))
    overlay = dict(nodes.overlay_items())
    return [
        (name, (overlay[name], answers_by_name[name]) if name in overlay else None) for name in nodes.overridden_keys()
    ]


def _encode_error(error: ErrorResponse) -> tuple[int, bytes]:
    option = b"" if error.reason is None else error.reason.to_option()
    return error.rcode, option
