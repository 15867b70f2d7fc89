"""A zone that native code has read or gathered and, for the most part, finished: Python has no object for each of its names.

Owns how such a zone looks to the rest of the server: as any other. What native code does not finish is decided where it always is.

A catalog whose zones are answered by native code too.

Owns how compiled zones get there. Never compiles, and never decides what an answer contains.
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

from server._native import Bulk, BulkDraft, Content, Tables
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
"""Records that are handed over before other threads get their turn."""


def bulk_load_file(path: Path, origin: str | None) -> Zone | None:
    """Return a zone; None for a file, or a zone, that has to be read in the ordinary way."""
    try:
        apex = None if origin is None else parse_origin(origin, Location(str(path), 1)).to_digestable()
    except ZoneFileError:
        return None
    bulk = Bulk.read(path, apex, _parse_rdata)
    return None if bulk is None else _try_build_zone(bulk)


def bulk_load_snapshot(
    origin: WireName, synthesized: Iterable[RRset], pages: Iterable[bytes], read: Callable[[bytes], RRset]
) -> Zone | None:
    """Return the zone of a snapshot: of the sets that are `made`, and those of canonical lines, which `read` understands all.

    None for a zone that has to be compiled in the ordinary way. Raises ValueError as `read` does.
    """
    builder = BulkDraft(origin)
    for rrset in synthesized:
        builder.add_set(rrset.owner, rrset.rdtype, rrset.ttl_s, rrset.rdatas)
    for page in pages:
        for rrset in map(read, builder.add_lines(page)):
            builder.add_set(rrset.owner, rrset.rdtype, rrset.ttl_s, rrset.rdatas)
    bulk = builder.finish()
    return None if bulk is None else _try_build_zone(bulk)


def bulk_load_records(origin: WireName, records: Sequence[tuple[WireName, int, int, bytes]]) -> Zone | None:
    """Return the zone of records in any order; None for a zone that has to be compiled in the ordinary way."""
    builder = BulkDraft(origin)
    for start in range(0, len(records), _BATCH_SIZE):
        if not builder.add_records(records[start : start + _BATCH_SIZE]):
            return None
    bulk = builder.finish()
    return None if bulk is None else _try_build_zone(bulk)


def _try_build_zone(bulk: Bulk) -> Zone | None:
    try:
        return _build_zone(bulk)
    except InvalidZoneError:
        return None  # what is said about it names its source, which is not known here
    except RuntimeError as error:  # a fault of native code
        log.error("native code failed on a zone, Python compiles it", reason=str(error))
        return None


def _parse_rdata(rdtype: int, text: str, origin: bytes) -> bytes | None:
    """Return record data that are more than plain words; None where there is more to say about them than their octets."""
    kind = dns.rdatatype.to_text(dns.rdatatype.RdataType.make(rdtype))
    name = dns.name.from_wire(origin, 0)[0]
    try:
        (record,) = ZoneReader(f". 0 IN {kind}{text}\n", "", name, None).records()
    except (ZoneFileError, ValueError, dns.exception.DNSException):
        return None
    has_names = rdtype in _TYPES_WITH_NAMES
    return record.rdata if has_names or record.rdata == record.canonical else None


_TYPES_WITH_NAMES = frozenset({2, 5, 6, 12, 15, 33})
"""Types whose data native code compares as RFC 4034 section 6.2 has them."""


def _build_zone(bulk: Bulk) -> Zone:
    uncompiled: dict[WireName, dict[int, RRset]] = {}
    for owner, type_code, ttl_s, rdatas in bulk.others():
        uncompiled.setdefault(WireName(owner), {})[type_code] = RRset(WireName(owner), type_code, ttl_s, rdatas)
    origin = WireName(bulk.apex)
    bare = [WireName(name) for name in bulk.bare()]
    children = {name: bulk.children(name) or 0 for name in uncompiled}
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
    for name in (*uncompiled, *bare):
        builder.add_name(name)
    return builder.build(DependencyIndex(origin, partial(_dependents, bulk)))


def _dependents(bulk: Bulk, name: WireName, exact: bool) -> Iterator[WireName]:
    return map(WireName, bulk.dependents(name, exact))


def get_bulk(mapping: Mapping[Key, Value]) -> Bulk | None:
    """Return what native code holds of a zone, by one of the zone's maps; None for a zone that does not rest on it."""
    return mapping.base.bulk if isinstance(mapping, OverlayMap) and isinstance(mapping.base, _BulkView) else None


class _BulkView(Mapping[Key, Value]):
    """A map over the names of one kind."""

    kind: ClassVar[int]

    def __init__(self, bulk: Bulk) -> None:
        self.bulk = bulk

    def names(self) -> Iterator[WireName]:
        number = 0
        while (names := self.bulk.names(self.kind, number)) is not None:
            yield from map(WireName, names)
            number += 1


class _NodeView(_BulkView[bytes, Node]):
    """The nodes of names that are finished."""

    kind = 0

    def __getitem__(self, name: bytes) -> Node:
        value = self.bulk.node(name)
        if value is None:
            raise KeyError(name)
        other, below, source = value
        if not source and (other, below) == (_NODATA_PARTS, _NXDOMAIN_PARTS):
            return SIMPLE_NODE
        return Node(_decode_answer(other), Cover(source, _decode_answer(below)))

    def __contains__(self, name: object) -> bool:
        return isinstance(name, bytes) and self.bulk.has(name)

    def __iter__(self) -> Iterator[bytes]:
        return self.names()

    def __len__(self) -> int:
        return self.bulk.sizes[0]


class _AnswerView(_BulkView[bytes, Answer]):
    """Their answers by name and type, joined."""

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
    """The sets of names by type."""

    kind = 1

    def __getitem__(self, name: WireName) -> RRsetsByType:
        value = self.bulk.sets(name)
        if value is None:
            raise KeyError(name)
        return {rdtype: RRset(name, rdtype, ttl_s, rdatas) for rdtype, ttl_s, rdatas in value}

    def __iter__(self) -> Iterator[WireName]:
        return self.names()

    def __len__(self) -> int:
        return self.bulk.sizes[2]


class _ChildCountView(_BulkView[WireName, int]):
    """How many names exist directly below those that exist."""

    kind = 2

    def __getitem__(self, name: WireName) -> int:
        value = self.bulk.children(name)
        if value is None:
            raise KeyError(name)
        return value

    def __iter__(self) -> Iterator[WireName]:
        return self.names()

    def __len__(self) -> int:
        return self.bulk.sizes[3]


class _BarrierView(_BulkView[WireName, None]):
    """The names that hide what lies below them."""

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
    last = len(body)
    step = sum(1 << 8 * (last - offset - 2) for offset in relocations)
    shorter = tuple(Trim(size, encode_headers(flags, *each)) for size, each in trims)
    return Answer(encode_headers(flags, *counts), body, step, soa, shorter)


_MAX_PREPARED: Final = 4
"""Zones that were prepared and not served yet; one that is never served must not stay."""

_MAX_INLINE_NAMES: Final = 300
"""Names that are handed over on the event loop."""


class NativePanicError(InvalidZoneError):
    """Native code failed on a version of a zone, which is not served; the one before is, as it was."""


class NativeCatalog(Catalog):
    """`native` follows every change before it returns. So many `threads` answer beside the event loop.

    `replace`, `withhold`, `remove` and `prepare` raise NativeFaultError, and change nothing, when native code fails.
    """

    def __init__(self, payload_bytes: int, threads: int) -> None:
        self.native = Tables(
            payload_bytes,
            sorted(COMPUTED_TYPES),
            rdtype.COUNTED_TYPES,
            _encode_error(NOT_AUTHORITATIVE),
            _encode_error(NOT_READY),
            threads,
            COMPUTED,
        )
        self._prepared: dict[int, Content] = {}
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
        out_of_zone, zones = self.native.take_asked()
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
        """Have what native code read be complete before it is served; None for what is left to Python."""
        if zone is None:
            return None
        try:
            self._cache_prepared(zone, self._build_content(zone.table))
        except NativePanicError as error:
            log.error("native code failed on a zone, Python compiles it", reason=str(error))
            return None
        return zone

    def prepare(self, zone: Zone) -> None:
        table = zone.table
        if table.version not in self._prepared and not self._can_patch_inline(table):
            self._cache_prepared(zone, self._build_content(table))

    def _can_patch_inline(self, table: ZoneTable) -> bool:
        """Say whether `replace` has little to hand over, or no more than there would be to do ahead."""
        patch, served = table.patch, self.tables.get(table.apex)
        if patch is None or served is None or served.version != patch.base_version:
            return False
        return len(patch.names) <= _MAX_INLINE_NAMES or get_bulk(table.nodes) is None

    def _cache_prepared(self, zone: Zone, content: Content) -> None:
        self._prepared[zone.table.version] = content
        for version in list(self._prepared)[:-_MAX_PREPARED]:  # other threads do so, too
            self._prepared.pop(version, None)

    def _put(self, table: ZoneTable) -> None:
        with _translate_errors(table.apex):
            # What was prepared lacks a patch of the same version, which leaves aliases to the responder.
            lacks_patch = table.patch is not None and table.patch.base_version == table.version
            content = None if lacks_patch else self._prepared.pop(table.version, None)
            if content is not None or not self._patch(table):
                content = content or self._build_content(table)
                self.native.put(table.apex, table.version, content, table.soa, table.signed)
        super()._put(table)

    def _build_content(self, table: ZoneTable) -> Content:
        answers, nodes = table.answers, table.nodes
        with _translate_errors(table.apex):
            if (
                isinstance(answers, OverlayMap)
                and isinstance(nodes, OverlayMap)
                and (bulk := get_bulk(nodes)) is not None
            ):
                return self.native.complete(bulk, _overlay_edits(answers, nodes))
            return self.native.prepare(answers.pages, nodes.pages)

    def _patch(self, table: ZoneTable) -> bool:
        """Hand over what differs from the version that is served, if that is what the table was made from."""
        if table.patch is None:
            return False
        edits = [(name, _node_entry(table, name, types)) for name, types in table.patch.names.items()]
        return self.native.patch(table.apex, table.patch.base_version, table.version, edits, table.soa, table.signed)


@contextmanager
def _translate_errors(apex: WireName) -> Iterator[None]:
    try:
        yield
    except RuntimeError as error:
        raise NativePanicError(f"native code failed on the zone {format_name(apex)}: {error}") from error


def _node_entry(table: ZoneTable, name: bytes, types: tuple[int, ...]) -> tuple[Node, list[tuple[int, Answer]]] | None:
    node = table.nodes.get(name)
    if node is None:
        return None
    return node, [(type_, table.answers[name + type_.to_bytes(2, "big")]) for type_ in types]


def _overlay_edits(answers: OverlayMap[bytes, Answer], nodes: OverlayMap[bytes, Node]) -> list[Edit]:
    """Return the names that are not as the base has them; one that was compiled has all its answers beside its node."""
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
