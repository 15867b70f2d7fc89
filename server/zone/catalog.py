"""The catalog of served zones.

Zones are replaced atomically, so a query sees exactly one version. If a CNAME points into a nested zone that is
also served, its precompiled answers would be wrong, so the catalog sends it to the slow path.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from operator import add
from pathlib import Path

from server.zone.compile import Zone, answered_types
from server.zone.index import WILDCARD_LABEL, parent
from server.zone.table import COMPUTED, Cover, Node, TablePatch, ZoneTable, servfail_table
from zonemodel import rdtype
from zonemodel.hosted_zone import Transfer
from zonemodel.name import WireName
from zonemodel.rdtype import OTHER_QTYPE_INDEX, QTYPE_INDEX, new_qtype_counts
from zonemodel.rrset import RRset

_COMPUTED_COVER = Cover(b"", COMPUTED)


class ZoneHierarchy:
    """An index from each name to the zone apexes below it."""

    def __init__(self) -> None:
        self._descendants: dict[WireName, set[WireName]] = {}

    def add(self, apex: WireName) -> None:
        for ancestor in _ancestors(apex):
            self._descendants.setdefault(ancestor, set()).add(apex)

    def discard(self, apex: WireName) -> None:
        for ancestor in _ancestors(apex):
            apexes = self._descendants.get(ancestor, set())
            apexes.discard(apex)
            if not apexes:
                self._descendants.pop(ancestor, None)

    def descendants(self, apex: WireName) -> Collection[WireName]:
        return self._descendants.get(apex, ())

    def ancestors(self, apex: WireName) -> Iterator[WireName]:
        """Yield all ancestor names, whether or not they are zone apexes."""
        return _ancestors(apex)


def find_aliases_into(zone: Zone, nested_apexes: Collection[WireName]) -> frozenset[WireName]:
    """Return the CNAME owners whose answers depend on names in the nested zones."""
    owners = {owner for apex in nested_apexes for owner in zone.dependencies.subtree_dependents(apex)}
    return frozenset(owner for owner in owners if rdtype.CNAME in zone.index.rrsets_at(owner))


def defer_aliases(zone: Zone, owners: Collection[WireName], restored: Collection[WireName]) -> ZoneTable:
    """Return a table that sends the CNAMEs at `owners` to the slow path and reverts those in `restored`."""
    answers, nodes = zone.table.answers.edit(), zone.table.nodes.edit()
    for owner in owners:
        if (node := nodes.get(owner)) is None:
            continue  # Occluded by a zone cut or DNAME.
        for type_ in answered_types(zone.index, owner):
            if type_ != rdtype.CNAME:
                answers[owner + type_.to_bytes(2, "big")] = COMPUTED
        nodes[owner] = Node(COMPUTED, node.below)
        if owner.startswith(WILDCARD_LABEL) and (covering := nodes.get(parent(owner))) is not None:
            nodes[parent(owner)] = Node(covering.default, _COMPUTED_COVER)
    touched = {name for owner in (*owners, *restored) for name in _affected_nodes(owner)}
    names = {name: tuple(answered_types(zone.index, name)) if name in nodes else () for name in touched}
    patch = TablePatch(zone.table.version, names)
    return replace(zone.table, answers=answers.finish(), nodes=nodes.finish(), patch=patch)


def _affected_nodes(owner: WireName) -> Iterator[WireName]:
    """Yield the names whose nodes store answers for the CNAME at `owner`."""
    yield owner
    if owner.startswith(WILDCARD_LABEL):
        yield parent(owner)


def _ancestors(apex: WireName) -> Iterator[WireName]:
    while len(apex) > 1:
        apex = parent(apex)
        yield apex


ZoneChangeHandler = Callable[[WireName, Zone | None, Zone | None], None]
"""A callback that receives the apex, the old zone and the new zone. Either zone can be None."""


class Catalog:
    """The served zones, keyed by apex.

    Attributes:
        tables: Answer tables for the fast path, including SERVFAIL tables for unavailable zones.
        transfers: Transfer settings provided by each zone's source.
        change_handlers: Callbacks that run after a change takes effect.
        complete: Whether the initial sync is done. Until then, unknown zones get SERVFAIL instead of REFUSED.
        out_of_zone_counts: Query counts for names outside all zones, and for removed zones.
    """

    def __init__(self) -> None:
        self.zones: dict[WireName, Zone] = {}
        self.tables: dict[bytes, ZoneTable] = {}
        self.transfers: dict[WireName, Transfer] = {}
        self.change_handlers: list[ZoneChangeHandler] = []
        self.complete = False
        self.out_of_zone_counts = new_qtype_counts()
        self._nesting = ZoneHierarchy()
        self._cross_zone_aliases: dict[WireName, frozenset[WireName]] = {}
        """For each apex, the CNAME owners that take the slow path because they point into a nested zone."""

    def replace(self, zone: Zone, transfer: Transfer | None = None) -> None:
        """Add or replace a zone, along with any transfer settings from its source."""
        apex = zone.index.origin
        before, is_new = self.zones.get(apex), apex not in self.tables
        self._put(zone.table)
        self.zones[apex] = zone
        self._cross_zone_aliases.pop(apex, None)
        self._update_nesting(apex, is_new=is_new)
        if transfer is None:
            self.transfers.pop(apex, None)
        else:
            self.transfers[apex] = transfer
        self._notify_handlers(apex, before, zone)

    def mark_unavailable(self, apex: WireName) -> None:
        """Answer SERVFAIL for a zone that has expired or is not loaded yet (RFC 1034 section 4.3.5)."""
        is_new = apex not in self.tables
        self._put(servfail_table(apex))
        self.zones.pop(apex, None)
        self._cross_zone_aliases.pop(apex, None)
        self._update_nesting(apex, is_new=is_new)

    def remove(self, apex: WireName) -> None:
        """Stop serving a zone."""
        before = self.zones.pop(apex, None)
        self.transfers.pop(apex, None)
        if (table := self.tables.pop(apex, None)) is not None:
            self.out_of_zone_counts[:] = map(add, self.out_of_zone_counts, table.query_counts)
            self._cross_zone_aliases.pop(apex, None)
            self._nesting.discard(apex)
            self._refresh_ancestor_aliases(apex)
            self._notify_handlers(apex, before, None)

    def _put(self, table: ZoneTable) -> None:
        if (before := self.tables.get(table.apex)) is not None:
            table.query_counts[:] = before.query_counts
        self.tables[table.apex] = table

    def _update_nesting(self, apex: WireName, *, is_new: bool) -> None:
        """Update cross-zone CNAMEs after a zone is added or replaced."""
        self._refresh_aliases(apex)
        if is_new:
            self._nesting.add(apex)
            self._refresh_ancestor_aliases(apex)

    def _refresh_ancestor_aliases(self, apex: WireName) -> None:
        """Update cross-zone CNAMEs in the zones above an added or removed apex."""
        for name in self._nesting.ancestors(apex):
            zone = self.zones.get(name)
            if zone is not None and (name in self._cross_zone_aliases or find_aliases_into(zone, (apex,))):
                self._refresh_aliases(name)

    def _refresh_aliases(self, apex: WireName) -> None:
        zone = self.zones.get(apex)
        if zone is None:
            return
        before = self._cross_zone_aliases.get(apex, frozenset())
        current = find_aliases_into(zone, self._nesting.descendants(apex))
        if current != before:
            self._put(defer_aliases(zone, current, before))
        if current:
            self._cross_zone_aliases[apex] = current
        else:
            self._cross_zone_aliases.pop(apex, None)

    def _notify_handlers(self, apex: WireName, before: Zone | None, after: Zone | None) -> None:
        for handler in self.change_handlers:
            handler(apex, before, after)

    def load_file(self, path: Path, origin: str | None) -> Zone | None:
        """Load a master file with native code, or return None to use the Python loader. Thread-safe."""

    def load_snapshot(
        self,
        origin: WireName,
        synthesized: Iterable[RRset],
        pages: Iterable[bytes],
        read: Callable[[bytes], RRset],
    ) -> Zone | None:
        """Load a snapshot with native code, or return None to use the Python loader. Thread-safe.

        The zone consists of `synthesized` and the lines of `pages`. `read` parses a line and may raise
        ValueError.
        """

    def load_records(self, origin: WireName, records: Sequence[tuple[WireName, int, int, bytes]]) -> Zone | None:
        """Load (owner, type, TTL, RDATA) records with native code, or return None to use the Python loader."""

    def prepare(self, zone: Zone) -> None:
        """Do the expensive part of `replace` in advance. Thread-safe."""

    def sync_counters(self) -> None:
        """Collect pending query counts from native code."""

    def count_out_of_zone(self, qtype: bytes) -> None:
        self.out_of_zone_counts[QTYPE_INDEX.get(qtype, OTHER_QTYPE_INDEX)] += 1

    def nested_zone_predicate(self, apex: WireName) -> Callable[[WireName, int], bool] | None:
        """Return a test for whether a nested zone answers (name, type), or None if there are no nested zones."""
        if not self._nesting.descendants(apex):
            return None

        def is_in_other_zone(name: WireName, qtype: int) -> bool:
            found = self.find(name)
            if qtype == rdtype.DS and found == name and len(name) > 1:
                found = self.find(name[name[0] + 1 :]) or found  # DS is in the parent (RFC 4035 section 3.1.4.1).
            return found != apex

        return is_in_other_zone

    def find(self, name: bytes) -> WireName | None:
        """Return the apex of the most specific zone that contains the lowercase `name`, or None."""
        while name not in self.tables:
            if len(name) == 1:
                return None
            name = name[name[0] + 1 :]
        return WireName(name)
